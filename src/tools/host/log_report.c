#include "tools/host/log_report.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/number.h"
#include "tools/host/run_end.h"

#include <math.h>
#include <string.h>

/* These limits match those of the report that a member makes itself. */
#define RETENTION         (10 * MINUTE)
#define SLOW_CALL_SECONDS 0.5 /* seconds from which a call counts as slow */
enum { RUNS_MAX = 16 };

enum { OCCURRENCES_MAX = 64 };

/* ---- Warnings ---- */

/* What a line means, in the terms of a Condition. */
struct warning {
    enum { IGNORED, EFFECT, CAUSE } role;
    Cetcdpb__Resource resource;
    uint64_t peer;
};

static struct warning warning_of(const struct event *event, bool is_serving)
{
    const struct sign_entry *sign = sign_entry(event->sign);
    switch (event->kind) {
    case EVENT_REJECTS:
    case EVENT_REJECTS_PEER:
    case EVENT_REJECTS_CLIENT: {
        bool is_client = !event->is_mild && event->kind != EVENT_REJECTS_PEER;
        return (struct warning){CAUSE, .resource = is_client ? CETCDPB__RESOURCE__CERTIFICATES
                                                             : CETCDPB__RESOURCE__CLIENTS};
    }
    case EVENT_REFUSED_CALL: {
        bool is_routine =
            event->sign == SIGN_BAD_TOKEN || event->sign == SIGN_LEASE_GONE || event->sign == SIGN_COMPACTED;
        return (struct warning){is_routine ? IGNORED : CAUSE, .resource = CETCDPB__RESOURCE__CLIENTS};
    }
    case EVENT_ERROR: {
        /* Errors during a start or a change of members usually pass by themselves, so they count as effects,
         * not as causes. */
        bool passes = !is_serving || event->sign == SIGN_PEER_UNLISTED || event->sign == SIGN_CHANGE_REFUSED;
        return (struct warning){passes && (sign->places & AT_SYSTEM) == 0 ? EFFECT : CAUSE,
                                .resource = sign->resource};
    }
    case EVENT_PEER_SILENT:
    case EVENT_DIAL_FAILS: {
        /* The member logs this line once for each outage. A refused connection is not an outage: it means
         * that the peer restarts, which is no fault of the link. */
        bool is_outage = is_serving && event->code == LOG_CODE_PEER_DOWN && event->begin < event->end;
        return (struct warning){is_outage ? CAUSE : IGNORED, CETCDPB__RESOURCE__LINK, event->peer_id};
    }
    case EVENT_PEER_REFUSES:
        return (struct warning){EFFECT, .peer = event->peer_id};
    case EVENT_SLOW_SYNC:
    case EVENT_LARGE_READ:
        return (struct warning){.role = EFFECT};
    case EVENT_DEFRAGMENTS:
        return (struct warning){.role = event->value > 0 ? EFFECT : IGNORED};
    default:
        return (struct warning){.role = IGNORED};
    }
}

static bool is_slow_call(const struct event *event)
{
    if (event->kind == EVENT_LATE_HEARTBEAT) return !event->is_mild;
    return event->value >= SLOW_CALL_SECONDS &&
           (event->kind == EVENT_SLOW_CALL || event->kind == EVENT_FAILED_CALL ||
            event->kind == EVENT_LARGE_READ);
}

/* Adds a line to a list of occurrences, newest first. At most three are kept per second, so that a flood of
 * lines does not push out the earlier times. */
static void add_occurrence(Cetcdpb__Occurrence ***list, size_t *count, const struct member_log_line *line,
                           int64_t now, struct arena *arena)
{
    uint32_t age = (uint32_t)(max_int64(0, now - line->wall) / MILLISECOND),
             took = (uint32_t)fmin(line->event.value * 1e3, UINT32_MAX);
    if (*count >= 3 && age < (*list)[*count - 3]->age + 1000) {
        if (took > (*list)[*count - 1]->took) (*list)[*count - 1]->took = took;
    } else if (*count < OCCURRENCES_MAX) {
        Cetcdpb__Occurrence *occurrence = arena_alloc(arena, sizeof(*occurrence));
        cetcdpb__occurrence__init(occurrence);
        occurrence->age = age;
        occurrence->took = took;
        ARRAY_ADD_IN(arena, *list, *count, occurrence);
    }
}

static Cetcdpb__Condition *new_condition(const struct member_log_line *line, struct warning warning,
                                         struct arena *arena)
{
    static const char label[] = "remote-addr=";
    Cetcdpb__Condition *condition = arena_alloc(arena, sizeof(*condition));
    cetcdpb__condition__init(condition);
    const char *address = strstr(line->details, label), *error = line->error;
    char *message = arena_strdup(arena, line->message), *colon = strstr(message, ": ");
    if (error[0] == 0 && colon != NULL) { /* etcd 3.4 has the error in the message */
        *colon = 0;
        error = colon + 2;
    }
    if (address != NULL) address += strlen(label);

    condition->message = message;
    condition->detail = address == NULL
                            ? arena_strdup(arena, error)
                            : arena_printf(arena, "%.*s: %s", (int)strcspn(address, " "), address, error);
    condition->resource = warning.resource;
    condition->peer = warning.peer;
    condition->is_effect = warning.role == EFFECT;
    return condition;
}

/* Whether an event belongs to a condition. Outages of one link are one condition, whatever their errors. */
static bool repeats(const struct event *event, struct warning warning, const struct event *newest,
                    const Cetcdpb__Condition *condition)
{
    if (warning.peer != condition->peer || warning.resource != condition->resource) return false;
    return warning.peer != 0 || (event->kind == newest->kind && event->sign == newest->sign);
}

static void add_warnings(Cetcdpb__Report *report, const struct member_log *log, int64_t now,
                         struct arena *arena)
{
    const struct event **newest = NULL; /* the newest event of each condition */
    size_t count = 0;
    for (size_t i = log->count, first = run_first_line(log, log->count); i-- > first;) {
        const struct member_log_line *line = &log->lines[i];
        const struct event *event = &line->event;
        const struct warning warning = warning_of(event, report->is_serving);
        if (line->wall < now - RETENTION || line->wall > now + MINUTE) continue;
        if (is_slow_call(event)) add_occurrence(&report->slow_calls, &report->n_slow_calls, line, now, arena);
        if (warning.role == IGNORED) continue;

        size_t at = 0;
        while (at < count && !repeats(event, warning, newest[at], report->conditions[at])) at++;
        if (at == count) {
            ARRAY_ADD_IN(arena, newest, count, event);
            ARRAY_ADD_IN(arena, report->conditions, report->n_conditions,
                         new_condition(line, warning, arena));
        }
        Cetcdpb__Condition *condition = report->conditions[at];
        condition->count++;
        add_occurrence(&condition->recent, &condition->n_recent, line, now, arena);
    }
}

/* ---- Runs of the member's process ---- */

/* Returns the run that ended before the line `next`. */
static Cetcdpb__Run *run_before(const struct member_log *log, size_t next, struct arena *arena)
{
    const struct run_end end = run_end_before(log, next, arena);
    Cetcdpb__Run *run = arena_alloc(arena, sizeof(*run));
    cetcdpb__run__init(run);
    run->end = end.kind == RUN_END_STOP     ? CETCDPB__RUN__END__STOPPED
               : end.sign == SIGN_NO_MEMORY ? CETCDPB__RUN__END__OUT_OF_MEMORY
               : end.kind == RUN_END_ERROR  ? CETCDPB__RUN__END__FAILED
                                            : CETCDPB__RUN__END__KILLED;
    if (end.kind == RUN_END_ERROR) run->error = arena_strdup(arena, end.cause);
    return run;
}

/* Adds an earlier run to the report for each start that has older records of the member before it. The oldest
 * run may have begun before the log does. */
static void add_runs(Cetcdpb__Report *report, const struct member_log *log, int64_t now, struct arena *arena)
{
    size_t next = SIZE_MAX; /* the index of the next start after line i; SIZE_MAX: none */
    for (size_t i = log->count; i-- > 0 && report->n_runs < RUNS_MAX;) {
        const struct member_log_line *line = &log->lines[i];
        bool starts = line->event.kind == EVENT_STARTS && line->wall <= now + MINUTE;
        /* A start logs several lines, some of them before the first line that is recognized as a start. So an
         * ordinary record belongs to an earlier run only if it is at least a second older than that line. */
        bool is_earlier_run =
            next != SIZE_MAX &&
            (line->event.kind == EVENT_SERVES || line->event.kind == EVENT_STOPS ||
             (line->author == MEMBER_LOG_LOGGED && log->lines[next].wall - line->wall >= SECOND));
        if (is_earlier_run) {
            ARRAY_ADD_IN(arena, report->runs, report->n_runs, run_before(log, next, arena));
            next = SIZE_MAX;
        }
        if (!starts) continue;
        next = i;
        *(report->n_runs == 0 ? &report->started : &report->runs[report->n_runs - 1]->started) =
            line->wall / SECOND;
        if (report->n_runs == 0) report->uptime = (uint64_t)(max_int64(0, now - line->wall) / MILLISECOND);
    }
}

Cetcdpb__Report *log_report_of(const struct member_log *log, bool is_serving, int64_t now,
                               struct arena *arena)
{
    Cetcdpb__Report *report = arena_alloc(arena, sizeof(*report));
    cetcdpb__report__init(report);
    report->is_serving = is_serving;
    add_warnings(report, log, now, arena);
    add_runs(report, log, now, arena);
    return report;
}
