#include "tools/triage/load_text.h"

#include "accounting/summary.h"
#include "base/duration.h"
#include "tools/triage/each.h"

struct unit_text load_text(const Cetcdpb__Load *load, enum measure_id id)
{
    double value = measure_of(load, id);
    if (value <= 0) return (struct unit_text){"0"};
    if (measures[id].unit == MEASURE_COUNT) return units_count(value);
    return measures[id].unit == MEASURE_BYTES ? units_bytes(value) : units_percent(value);
}

struct unit_text load_text_age(uint64_t seconds)
{
    return units_age(seconds < INT64_MAX / SECOND ? (int64_t)seconds * SECOND : INT64_MAX);
}

static struct unit_text duration(uint64_t nanoseconds)
{
    return units_seconds((double)nanoseconds / (double)SECOND);
}

void load_text_totals(struct buf *out, const Cetcdpb__Load *load)
{
    struct cost total = load_of_message(load).total;
    buf_printf(out, "%s call%s, %s failed, %s in, %s out, %s of the node's time",
               units_count((double)total.of[COST_CALLS]).text, total.of[COST_CALLS] == 1 ? "" : "s",
               units_count((double)total.of[COST_ERRORS]).text,
               units_bytes((double)total.of[COST_BYTES_IN]).text,
               units_bytes((double)total.of[COST_BYTES_OUT]).text, duration(total.of[COST_NODE_TIME]).text);
    if (total.of[COST_STORED_BYTES] > 0)
        buf_printf(out, "; stored: %s live, %s of history", load_text(load, MEASURE_LIVE).text,
                   load_text(load, MEASURE_HISTORY).text);
}

void load_text_request(struct buf *out, const Cetcdpb__SlowRequest *request, const char *ellipsis)
{
    buf_append_string(out, request->method);
    if (*request->key == '\0' && *request->range_end == '\0') return;
    buf_append_byte(out, ' ');
    summary_write_keys(out, request->key, request->range_end, ellipsis);
}

void load_text_steps(struct buf *out, const Cetcdpb__SlowRequest *request)
{
    const char *separator = "";
    EACH_LISTED (step, request, steps) {
        if (step->nanoseconds < request->nanoseconds / 10) continue;
        buf_printf(out, "%s%s %s", separator, step->name, duration(step->nanoseconds).text);
        separator = ", ";
    }
    if (*request->error != '\0') buf_printf(out, "%sfailed: %s", separator, request->error);
}
