#include "tools/triage/report/timeline_report.h"

#include "base/escape.h"
#include "base/iso_time.h"
#include "tools/triage/each.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/report/json_fields.h"

#include <inttypes.h>
#include <jansson.h>

/* Returns the text as a JSON string with invalid UTF-8 escaped, or JSON null if it is empty. */
static json_t *text_of(const char *text)
{
    struct buf valid = {0};
    escape_text(&valid, bytes_from_string(text));
    json_t *value = valid.size > 0 ? json_string(buf_string(&valid)) : json_null();
    buf_deinit(&valid);
    return value;
}

/* Turns the buffer into a JSON string, and empties it. */
static json_t *json_from_buffer(struct buf *text)
{
    json_t *value = text_of(buf_string(text));
    buf_deinit(text);
    return value;
}

static json_t *span_object(struct span span)
{
    if (span.begin <= 0 || span.end < span.begin) return json_pack("{snsn}", "begin", "end");
    return json_pack("{ssss}", "begin", iso_time(span.begin, ISO_UTC).text, "end",
                     iso_time(span.end, ISO_UTC).text);
}

static json_t *names_of(const struct timeline *timeline, uint64_t members)
{
    json_t *names = json_array();
    EACH_BIT (member, members) json_array_append_new(names, text_of(timeline->members[member].name));
    return names;
}

static json_t *step_json(const struct episode_step *step)
{

    const struct json_field fields[] = {
        {"text", text_of(step->text)},
        {"is_cause", json_boolean(step->is_cause)},
        {"count", json_integer((json_int_t)step->count)},
        {"file", text_of(step->file)},
        {"line", step->line != 0 ? json_integer((json_int_t)step->line) : json_null()},
        {"quote", text_of(step->quote)},
    };
    return JSON_WITH_FIELDS(span_object(step->span), fields);
}

static json_t *episode_json(const struct timeline *timeline, const struct episode *episode)
{
    json_t *steps = json_array();
    struct buf harm = {0}, advice = {0};
    finding_join_steps(&advice, episode->is_advice_for_later ? "if it happens again: " : "", episode->advice);
    timeline_write_impact(timeline, episode, &harm);
    EACH_OF (step, episode->steps, episode->step_count) json_array_append_new(steps, step_json(step));

    const struct json_field fields[] = {
        {"goes_on", json_boolean(episode->goes_on)},
        {"id", json_stringn(episode->code, (size_t)catalogue_id_size(episode->code))},
        {"code", json_string(episode->code)},
        {"severity", json_string(finding_severity_name(episode->severity))},
        {"resource", text_of(finding_resource_name(episode->resource))},
        {"members", names_of(timeline, episode->members)},
        {"other_ends", names_of(timeline, episode->others)},
        {"is_guess", json_boolean(episode->is_guess)},
        {"text", text_of(episode->title)},
        {"cause", text_of(episode->cause)},
        {"advice", json_from_buffer(&advice)},
        {"clients", json_from_buffer(&harm)},
        {"failed_seconds", json_real((double)episode->failed_for / 1e9)},
        {"steps", steps},
    };
    return JSON_WITH_FIELDS(span_object(episode->span), fields);
}

json_t *timeline_report_json(const struct timeline *timeline)
{
    json_t *episodes = json_array(), *members = json_array(), *limits = json_array();
    struct buf text = {0};
    EACH_OF (episode, timeline->episodes, timeline->episode_count)
        json_array_append_new(episodes, episode_json(timeline, episode));
    EACH_OF (member, timeline->members, timeline->member_count) {
        json_t *item = span_object(member->seen);
        if (member->id != 0) buf_printf(&text, "%" PRIx64, member->id);
        json_object_set_new(item, "name", text_of(member->name));
        json_object_set_new(item, "id", json_from_buffer(&text));
        json_array_append_new(members, item);
    }
    for (size_t i = 0; timeline_write_limit(timeline, i, &text); i++)
        json_array_append_new(limits, json_from_buffer(&text));

    const struct json_field fields[] = {
        {"incidents", timeline->has_seen ? json_integer((json_int_t)timeline->incident_count) : json_null()},
        {"episodes", episodes},
        {"members", members},
        {"not_seen", limits},
        {"lines", json_integer((json_int_t)timeline->reading.lines)},
        {"lines_not_understood", json_integer((json_int_t)timeline->reading.unknown)},
    };
    return JSON_WITH_FIELDS(span_object(timeline->span), fields);
}
