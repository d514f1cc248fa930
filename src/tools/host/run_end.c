#include "tools/host/run_end.h"

#include "base/cstring.h"
#include "tools/triage/past/ending.h"

const char *run_end_quote(struct arena *arena, const struct member_log_line *line)
{
    if (line->error[0] == 0) return line->message;
    /* etcd uses one message for every failure to start, so only the error is informative. */
    if (sign_of(AT_LINE, line->message) == SIGN_RUN_FAILS_TO_START) return line->error;
    return arena_printf(arena, "%s: %s", line->message, line->error);
}

static bool begins_run(const struct member_log *log, size_t index)
{
    const struct member_log_line *line = &log->lines[index];
    if (line->begins_container) return true;
    if (line->author != MEMBER_LOG_SYSTEMD) return line->event.kind == EVENT_STARTS;
    /* "Started" does not always begin a run: for a unit that reports readiness, systemd logs "Starting" first and
     * "Started" in the middle of the run. */
    if (string_starts_with(line->message, "Started "))
        return line[-1].author == MEMBER_LOG_SYSTEMD && !string_starts_with(line[-1].message, "Starting ");
    enum sign sign = line->event.sign;
    return string_starts_with(line->message, "Starting ") || sign == SIGN_NOT_STARTED ||
           sign == SIGN_DEPENDENCY;
}

size_t run_first_line(const struct member_log *log, size_t end)
{
    while (end > 1 && !begins_run(log, end - 1)) end--;
    return end > 0 ? end - 1 : 0;
}

bool run_has_served(const struct member_log *log, size_t start, size_t end)
{
    while (start < end && log->lines[start].event.kind != EVENT_SERVES) start++;
    return start < end;
}

/* Returns the event of a run's last line. The process is known to be gone, so that line may be the reason
 * even if it was not recognized as an error. */
static struct event last_event_of(const struct member_log_line *line, bool has_exit)
{
    struct event event = line->event;
    bool is_step = event.kind >= EVENT_STARTS && event.kind <= EVENT_EXITS;
    if (is_step || (!event.is_printed && line->level < LOG_WARN)) return event;
    event.kind = event.is_printed && !has_exit ? EVENT_PANICS : EVENT_OTHER_ERROR;
    event.sign = sign_of(AT_SYSTEM | AT_END, line->error[0] != 0 ? line->error : line->message);
    if (event.sign == SIGN_NONE) event.sign = event.kind == EVENT_PANICS ? SIGN_PRINTED : SIGN_FAILED;
    return event;
}

struct run_end run_end_of(const struct member_log *log, size_t start, size_t end, struct arena *arena)
{
    const struct member_log_line *last = NULL;
    struct event *events = arena_alloc(arena, (end - start + 1) * sizeof(*events));
    struct ending ending = {0};
    for (size_t i = start; i < end; i++)
        if (log->lines[i].author != MEMBER_LOG_SYSTEMD) last = &log->lines[i];
    for (size_t i = start; i < end; i++) {
        struct event *event = &events[i - start];
        *event = &log->lines[i] == last ? last_event_of(last, i + 1 < end) : log->lines[i].event;
        event->begin = event->end = log->lines[i].wall;
        if (event->peer_id == 0) ending_add(&ending, event);
    }
    const struct event *cause = ending_cause(&ending, INT64_MAX);
    if (cause == NULL) return (struct run_end){.sign = SIGN_SILENT_END, .cause = "", .prelude = last};

    const struct member_log_line *line = &log->lines[start] + (cause - events);
    enum sign sign = cause->kind == EVENT_STOPS ? SIGN_STOPPED : cause->sign;
    bool is_status = cause->kind == EVENT_EXITS && (sign_entry(sign)->places & AT_EXIT) != 0;
    struct run_end result = {RUN_END_ERROR, sign, run_end_quote(arena, line), line, is_status ? last : NULL};
    if (is_status ? sign == SIGN_SIGNALED || sign == SIGN_EXIT_FAILURE : sign == SIGN_PRINTED)
        result.kind = RUN_END_ABRUPT;
    if (sign == SIGN_STOPPED || sign == SIGN_EXIT_SUCCESS) result.kind = RUN_END_STOP;
    /* without an error field, quote the other fields */
    else if (line->error[0] == 0 && line->details[0] != 0)
        result.cause = arena_printf(arena, "%s (%s)", line->message, line->details);

    for (const struct member_log_line *other = &log->lines[start]; sign == SIGN_FAILED && other < line;
         other++)
        if (other->level >= LOG_WARN && line->wall - other->wall <= ENDING_DURATION_MAX &&
            strstr(line->error, other->error) == NULL)
            result.prelude = other;
    return result;
}

struct run_end run_end_before(const struct member_log *log, size_t start, struct arena *arena)
{
    /* A start logs several lines that each look like the beginning of a run, so skip the empty runs between them. */
    for (size_t end = start;; end = start) {
        start = run_first_line(log, end);
        struct run_end ending = run_end_of(log, start, end, arena);
        if (ending.line != NULL || start == 0 || run_has_served(log, start, end)) return ending;
    }
}
