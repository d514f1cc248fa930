#include "shell/offline/rescue_report.h"

#include "base/text.h"
#include "base/wrap.h"

#include <inttypes.h>

enum { LINE_WIDTH = 100 };

static const char *const part_names[] = {[RESCUE_DATABASE] = "database",
                                         [RESCUE_LOG] = "log",
                                         [RESCUE_SNAP_FILE] = ".snap file",
                                         [RESCUE_SNAPSHOT] = "snapshot",
                                         [RESCUE_ARCHIVE] = "archive"};
static const char *const condition_names[] = {
    [RESCUE_INTACT] = "intact", [RESCUE_DAMAGED] = "damaged", [RESCUE_MISSING] = "missing"};

static const struct {
    const char *name, *meaning;
} doubts[RESCUE_DOUBTS] = {
    [RESCUE_KEY_MISSING] = {"missing", "not in the result, but may have existed"},
    [RESCUE_KEY_GUESSED] = {"guessed", "taken from the log or from old pages, and not confirmed"},
    [RESCUE_KEY_REPLAYED] = {"replayed", "written by entries that were applied after a loss"},
    [RESCUE_KEY_OUTDATED] = {"outdated", "lost changes may have replaced or deleted them"},
    [RESCUE_KEY_UNVERIFIED] = {"unverified",
                               "probably right, but from a damaged file, and no checksum covers them"},
};

static const struct {
    const char *name, *what, *meaning;
} losses[] = {
    [RESCUE_LOST_REVISIONS] = {"lost-revisions", "Revisions",
                               "are lost, in whole or in part. Keys that only they wrote may be missing."},
    [RESCUE_REFILLED_REVISIONS] =
        {"refilled-revisions", "Revisions",
         "were damaged. Rows from elsewhere take their place, but are not confirmed."},
    [RESCUE_LOST_ENTRIES] = {"lost-entries", "Log entries",
                             "are lost, with whatever they did to keys, leases and users."},
};

void rescue_report_paragraph(struct buf *out, const char *indent, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    int blanks = (int)strlen(indent);
    if (text.size > 0) buf_append_string(out, indent);
    wrap_append(out, buf_string(&text), blanks, (struct wrap){LINE_WIDTH - blanks, .keeps_long_words = true});
    buf_append_byte(out, '\n');
    buf_deinit(&text);
}

/* ---- the sources and the condition of their files ---- */

static void report_identity(struct buf *out, const struct rescue_source *source)
{
    buf_append_string(out, source->path);
    if (source->log.member_id != 0) {
        buf_append_string(out, ": member ");
        if (source->name != NULL) buf_printf(out, "%s, id ", source->name);
        buf_printf(out, "%" PRIx64 ", of cluster %" PRIx64, source->log.member_id, source->log.cluster_id);
        if (source->voters > 1) buf_printf(out, " with %zu voting members", source->voters);
    }
    buf_append_byte(out, '\n');
}

/* Returns the part's revision. A log's revision is known only from an exact replay up to its end. */
static int64_t revision_of(const struct rescue_part *part, const struct rescue_outcome *outcome)
{
    bool is_applied = outcome != NULL && outcome->is_exact && outcome->index == part->index;
    return part->kind == RESCUE_LOG && is_applied ? outcome->revision : part->revision;
}

static void report_part(struct buf *out, const struct rescue_part *part, const struct rescue_outcome *outcome)
{
    bool is_disproved =
        outcome != NULL && outcome->disproved != NULL && strcmp(outcome->disproved, part->path) == 0;
    const char *name = strrchr(part->path, '/');
    int64_t revision = revision_of(part, outcome);
    struct buf extent = {0};

    if (part->first_index != 0)
        buf_printf(&extent, "entries %" PRIu64 " to %" PRIu64, part->first_index, part->index);
    else if (part->index != 0)
        buf_printf(&extent, "up to entry %" PRIu64, part->index);
    if (revision != 0) buf_printf(&extent, "%srevision %" PRId64, extent.size > 0 ? ", " : "", revision);
    if (part->kind == RESCUE_SNAPSHOT || part->condition == RESCUE_MISSING ||
        (part->kind == RESCUE_SNAP_FILE && part->condition == RESCUE_DAMAGED))
        buf_printf(&extent, "%s(%s)", extent.size > 0 ? " " : "",
                   part->condition == RESCUE_MISSING || name == NULL ? part->path : name + 1);
    buf_printf(out, "  %-11s %-8s %s\n", part_names[part->kind],
               is_disproved || part->condition == RESCUE_DAMAGED ? "DAMAGED"
               : part->condition == RESCUE_MISSING               ? "MISSING"
                                                                 : "intact",
               buf_string(&extent));

    const char *detail = is_disproved ? "its content does not match the log" : part->detail;
    if (detail != NULL) rescue_report_paragraph(out, "                       ", "%s", detail);
    buf_deinit(&extent);
}

void rescue_report_source(struct buf *out, const struct rescue_source *source,
                          const struct rescue_outcome *outcome)
{
    report_identity(out, source);
    for (size_t i = 0; i < source->parts.count; i++) report_part(out, &source->parts.items[i], outcome);
    if (source->has_v2_keys)
        rescue_report_paragraph(out, "  ",
                                "It has v2 API keys. A rescue leaves them out, and this server starts on "
                                "them only with --v2-deprecation=write-only-skip-check, which drops them.");
}

/* ---- losses ---- */

static void report_loss(struct buf *out, const struct rescue_loss *loss)
{
    struct buf last = {0};
    if (loss->last == 0)
        buf_append_string(&last, "and later");
    else
        buf_printf(&last, "to %" PRIu64, loss->last);
    rescue_report_paragraph(out, "  ", "%s %" PRIu64 " %s %s", losses[loss->kind].what, loss->first,
                            buf_string(&last), losses[loss->kind].meaning);
    buf_deinit(&last);
}

/* Reports the run of keys, starting at index `first`, that are uncertain for the same reason. Lists at most
 * `most` of them, and returns the length of the run. */
static size_t report_keys(struct buf *out, const struct rescue_outcome *outcome, size_t first, size_t most)
{
    const struct rescue_key *keys = outcome->keys.items + first;
    size_t count = 0;
    while (first + count < outcome->keys.count && keys[count].doubt == keys[0].doubt) count++;
    buf_printf(out, "  %zu %s %s: %s\n", count, doubts[keys[0].doubt].name, count == 1 ? "key" : "keys",
               doubts[keys[0].doubt].meaning);
    if (keys[0].doubt == RESCUE_KEY_UNVERIFIED && count > most) return count;
    for (size_t i = 0; i < count && i < most; i++) {
        buf_append_string(out, "      ");
        text_go_quote(out, keys[i].key);
        buf_append_byte(out, '\n');
    }
    if (count > most) buf_printf(out, "      and %zu more\n", count - most);
    return count;
}

void rescue_report_losses(struct buf *out, const struct rescue_outcome *outcome, size_t most)
{
    for (size_t i = 0; i < outcome->losses.count && i < most; i++)
        report_loss(out, &outcome->losses.items[i]);
    if (outcome->losses.count > most)
        buf_printf(out, "  There are %zu more such ranges.\n", outcome->losses.count - most);
    for (size_t i = 0; i < outcome->keys.count;) i += report_keys(out, outcome, i, most);
    for (size_t i = 0; i < outcome->notes.count; i++)
        rescue_report_paragraph(out, "  ", "%s", outcome->notes.items[i]);
}

/* ---- JSON ---- */

json_t *rescue_report_string(const char *text)
{
    struct buf quoted = {0};
    if (text == NULL) return json_null();
    text_json_quote(&quoted, bytes_from_string(text), false);
    json_t *string = json_loads(buf_string(&quoted), JSON_DECODE_ANY, NULL);
    buf_deinit(&quoted);
    return string;
}

json_t *rescue_report_source_json(const struct rescue_source *source)
{
    json_t *parts = json_array();
    for (size_t i = 0; i < source->parts.count; i++) {
        const struct rescue_part *part = &source->parts.items[i];
        json_array_append_new(parts,
                              json_pack("{s:s,s:s,s:o,s:o,s:I,s:I,s:I}", "kind", part_names[part->kind],
                                        "condition", condition_names[part->condition], "path",
                                        rescue_report_string(part->path), "detail",
                                        rescue_report_string(part->detail), "firstIndex",
                                        (json_int_t)part->first_index, "index", (json_int_t)part->index,
                                        "revision", (json_int_t)part->revision));
    }
    return json_pack("{s:o,s:o,s:o,s:o,s:o}", "path", rescue_report_string(source->path), "name",
                     rescue_report_string(source->name), "memberId",
                     json_sprintf("%" PRIx64, source->log.member_id), "clusterId",
                     json_sprintf("%" PRIx64, source->log.cluster_id), "parts", parts);
}

/* A key that is not UTF-8 becomes "key_base64", as in etcdctl's readable JSON. */
static json_t *key_json(const struct rescue_key *key)
{
    struct buf encoded = {0};
    const char *doubt = doubts[key->doubt].name;
    if (text_is_utf8(key->key))
        return json_pack("{s:s%,s:s}", "key", (const char *)key->key.data, key->key.size, "doubt", doubt);
    text_base64(&encoded, key->key);
    json_t *object = json_pack("{s:s,s:s}", "key_base64", buf_string(&encoded), "doubt", doubt);
    buf_deinit(&encoded);
    return object;
}

json_t *rescue_report_outcome_json(const struct rescue_outcome *outcome)
{
    json_t *ranges = json_array(), *keys = json_array(), *notes = json_array();
    for (size_t i = 0; i < outcome->losses.count; i++) {
        const struct rescue_loss *loss = &outcome->losses.items[i];
        json_array_append_new(ranges, json_pack("{s:s,s:I,s:o}", "kind", losses[loss->kind].name, "first",
                                                (json_int_t)loss->first, "last",
                                                loss->last == 0 ? json_null()
                                                                : json_integer((json_int_t)loss->last)));
    }
    for (size_t i = 0; i < outcome->keys.count; i++)
        json_array_append_new(keys, key_json(&outcome->keys.items[i]));
    for (size_t i = 0; i < outcome->notes.count; i++)
        json_array_append_new(notes, rescue_report_string(outcome->notes.items[i]));
    return json_pack("{s:I,s:I,s:I,s:b,s:b,s:o,s:o,s:o,s:o}", "index", (json_int_t)outcome->index, "revision",
                     (json_int_t)outcome->revision, "totalKeys", (json_int_t)outcome->key_count, "exact",
                     outcome->is_exact, "latest", outcome->is_latest, "contradictedFile",
                     rescue_report_string(outcome->disproved), "losses", ranges, "doubtfulKeys", keys,
                     "notes", notes);
}
