#include "tools/host/run_end.h"

#include "base/cstring.h"
#include "base/duration.h"

/* Lines that are further apart than this are not about the same event. */
#define SAME_EVENT (2 * SECOND)

const char *run_end_quote(struct arena *arena, const struct member_log_line *line)
{
    if (line->error[0] == 0) return line->message;
    /* etcd uses one message for every failure to start, so only the error is informative. */
    if (sign_of(AT_LINE, line->message) == SIGN_RUN_FAILS_TO_START) return line->error;
    return arena_printf(arena, "%s: %s", line->message, line->error);
}

/* ---- Runs ---- */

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

/* ---- Evidence about the end ---- */

/* Whether `line` tells more about the end than the earlier line `best`, which may be NULL. */
static bool tells_more(const struct member_log_line *line, const struct member_log_line *best)
{
    int weight = line->event.peer_id == 0 ? event_end_weight(&line->event) : 0;
    if (weight == 0 || best == NULL) return weight > 0;
    /* Of two errors the later one counts, unless it is Go's copy of a logged panic, which lacks the fields. */
    if (line->event.kind == EVENT_FAILS && best->event.kind == EVENT_FAILS)
        return line->author == MEMBER_LOG_LOGGED || strstr(line->message, best->message) == NULL;
    if (best->event.kind == EVENT_STOPS && line->event.sign == SIGN_CRASHED) return true;
    /* Among equals, the earlier row of error_signatures.def is the more specific. */
    int other = event_end_weight(&best->event);
    return weight != other ? weight > other : line->event.sign < best->event.sign;
}

static struct run_end end_at(const struct member_log_line *line, enum sign sign, struct arena *arena)
{
    struct run_end ending = {RUN_END_ERROR, sign, run_end_quote(arena, line), .line = line};
    bool is_status = line->event.kind == EVENT_EXITS && (sign == SIGN_SIGNALED || sign == SIGN_EXIT_FAILURE);
    if (is_status || sign == SIGN_PRINTED) ending.kind = RUN_END_ABRUPT;
    if (sign == SIGN_STOPPED || sign == SIGN_EXIT_SUCCESS)
        ending.kind = RUN_END_STOP;
    else if (line->error[0] == 0 && line->details[0] != 0) /* the other fields may say what it is about */
        ending.cause = arena_printf(arena, "%s (%s)", line->message, line->details);
    return ending;
}

/* Takes a line as the member's last words. If they are unknown, they get the sign `otherwise`, and come with the
 * warning just before them, which is looked for back to `first`. */
static struct run_end end_with_words(const struct member_log_line *first, const struct member_log_line *last,
                                     enum sign otherwise, struct arena *arena)
{
    enum sign sign = sign_of(AT_SYSTEM | AT_END, run_end_quote(arena, last));
    struct run_end ending = end_at(last, sign != SIGN_NONE ? sign : otherwise, arena);
    for (const struct member_log_line *line = first; sign == SIGN_NONE && line < last; line++)
        if (line->level >= LOG_WARN && last->wall - line->wall <= SAME_EVENT &&
            strstr(last->error, line->error) == NULL)
            ending.prelude = line;
    return ending;
}

struct run_end run_end_of(const struct member_log *log, size_t start, size_t end, struct arena *arena)
{
    const struct member_log_line *best = NULL, *last = NULL;
    bool has_exited = false, has_failed = false;
    for (size_t i = start; i < end; i++) {
        const struct member_log_line *line = &log->lines[i];
        if (tells_more(line, best)) best = line;
        if (line->author != MEMBER_LOG_SYSTEMD) last = line;
        has_exited |= line->event.kind == EVENT_EXITS;
        has_failed |= line->event.sign == SIGN_EXIT_FAILURE || line->event.sign == SIGN_CONTROL_FAILED;
    }
    const struct event event = best != NULL ? best->event : (struct event){0};
    if (event.kind == EVENT_EXITS && (sign_entry(event.sign)->places & AT_UNIT) != 0)
        return end_at(best, event.sign, arena);

    /* Output that follows an error at once is only its stack trace or the usage text. */
    bool is_printed = last != NULL && last->author == MEMBER_LOG_PRINTED;
    if (event.kind == EVENT_FAILS && (!is_printed || last->wall - best->wall <= SAME_EVENT))
        return end_with_words(log->lines + start, best, SIGN_FAILED, arena);

    /* A last warning explains the exit only if the member never served; after that, warnings are common. */
    bool is_refusal = last != NULL && last->level >= LOG_WARN && !run_has_served(log, start, end);
    if (has_failed ? is_printed || is_refusal : is_printed && !has_exited)
        return end_with_words(log->lines + start, last, has_failed ? SIGN_FAILED : SIGN_PRINTED, arena);
    if (event.kind == EVENT_STOPS) return end_at(best, SIGN_STOPPED, arena);

    struct run_end ending = best != NULL ? end_at(best, event.sign, arena)
                                         : (struct run_end){.sign = SIGN_SILENT_END, .cause = ""};
    ending.prelude = last;
    return ending;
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
