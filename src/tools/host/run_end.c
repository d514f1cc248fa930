#include "tools/host/run_end.h"

#include "base/cstring.h"
#include "base/duration.h"

/* Lines that are further apart than this are not about the same event. */
#define SAME_EVENT (2 * SECOND)

static enum sign step_of(const struct member_log_line *line)
{
    return line->author == MEMBER_LOG_SYSTEMD ? SIGN_NONE : sign_of(AT_LINE, line->message);
}

const char *run_end_quote(struct arena *arena, const struct member_log_line *line)
{
    if (line->error[0] == 0) return line->message;
    /* etcd uses one message for every failure to start, so only the error is informative. */
    if (step_of(line) == SIGN_RUN_FAILS_TO_START) return line->error;
    return arena_printf(arena, "%s: %s", line->message, line->error);
}

/* ---- Runs ---- */

static bool begins_run(const struct member_log *log, size_t index)
{
    const struct member_log_line *line = &log->lines[index];
    if (line->begins_container) return true;
    if (line->author != MEMBER_LOG_SYSTEMD) return step_of(line) == SIGN_RUN_BEGINS;
    /* "Started" does not always begin a run: for a unit that reports readiness, systemd logs "Starting" first and
     * "Started" in the middle of the run. */
    if (string_starts_with(line->message, "Started "))
        return line[-1].author == MEMBER_LOG_SYSTEMD && !string_starts_with(line[-1].message, "Starting ");
    enum sign sign = sign_of(AT_UNIT, line->message);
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
    while (start < end && step_of(&log->lines[start]) != SIGN_RUN_SERVES) start++;
    return start < end;
}

/* ---- Evidence about the end ---- */

struct run {
    const struct member_log_line *lines;
    size_t count;
    struct arena *arena;
};

static struct run_end end_from_line(const struct run *run, enum run_end_kind kind, enum sign sign,
                                    const struct member_log_line *line)
{
    /* If the line has no error field, quote its other fields, which may say what the message is about. */
    bool needs_details = kind != RUN_END_STOP && line->error[0] == 0 && line->details[0] != 0;
    return (struct run_end){.kind = kind,
                            .sign = sign,
                            .cause = needs_details
                                         ? arena_printf(run->arena, "%s (%s)", line->message, line->details)
                                         : run_end_quote(run->arena, line),
                            .line = line};
}

/* Returns how the run ended according to systemd's lines. If several lines match, the earliest row of error_signatures.def
 * wins. */
static struct run_end ask_systemd(const struct run *run, enum sign_place place)
{
    struct run_end best = {.sign = SIGN_NONE};
    for (const struct member_log_line *line = run->lines; line != NULL && line < run->lines + run->count;
         line++) {
        enum sign sign = line->author == MEMBER_LOG_SYSTEMD ? sign_of(place, line->message) : SIGN_NONE;
        bool is_stop = sign == SIGN_STOPPED || sign == SIGN_EXIT_SUCCESS,
             is_abrupt = sign == SIGN_SIGNALED || sign == SIGN_EXIT_FAILURE;
        if (sign != SIGN_NONE && (best.sign == SIGN_NONE || sign < best.sign))
            best = end_from_line(run,
                                 is_stop     ? RUN_END_STOP
                                 : is_abrupt ? RUN_END_ABRUPT
                                             : RUN_END_ERROR,
                                 sign, line);
    }
    return best;
}

/* Whether the line can have ended the process. Ordinary warnings and errors are common in a running member. */
static bool is_fatal(const struct member_log_line *line)
{
    return line->level == LOG_FATAL || sign_of(AT_END, line->error) == SIGN_REMOVED ||
           step_of(line) == SIGN_RUN_IS_DOOMED;
}

/* Returns the newest fatal line, or NULL. Go repeats a logged panic on stderr without its fields, so the logged copy
 * is preferred. */
static const struct member_log_line *find_error(const struct run *run)
{
    const struct member_log_line *found = NULL;
    for (size_t i = run->count; i-- > 0;) {
        const struct member_log_line *line = &run->lines[i];
        if (line->author == MEMBER_LOG_SYSTEMD || (found != NULL && line->author != MEMBER_LOG_LOGGED))
            continue;
        if (found != NULL)
            return is_fatal(line) && strstr(found->message, line->message) != NULL ? line : found;
        if (is_fatal(line)) found = line;
        if (found != NULL && found->author == MEMBER_LOG_LOGGED) break;
    }
    return found;
}

/* Returns the last line that is not from systemd, or NULL. */
static const struct member_log_line *find_last(const struct run *run)
{
    size_t end = run->count;
    while (end > 0 && run->lines[end - 1].author == MEMBER_LOG_SYSTEMD) end--;
    return end > 0 ? &run->lines[end - 1] : NULL;
}

static const struct member_log_line *find_stop(const struct run *run)
{
    for (size_t i = run->count; i-- > 0;)
        if (run->lines[i].author == MEMBER_LOG_LOGGED && step_of(&run->lines[i]) == SIGN_RUN_STOPS)
            return &run->lines[i];
    return NULL;
}

/* Returns a warning shortly before `last` whose error `last` does not repeat, or NULL. */
static const struct member_log_line *find_prelude(const struct run *run, const struct member_log_line *last)
{
    for (const struct member_log_line *line = last;
         line-- > run->lines && last->wall - line->wall <= SAME_EVENT;)
        if (line->level >= LOG_WARN && line->error[0] != 0 && strstr(last->error, line->error) == NULL)
            return line;
    return NULL;
}

/* Classifies a line. Unknown text gets `otherwise`: SIGN_FAILED, or SIGN_PRINTED if it need not be an error. */
static struct run_end classify_line(const struct run *run, const struct member_log_line *line,
                                    enum sign otherwise)
{
    enum sign sign = sign_of(AT_SYSTEM | AT_END, run_end_quote(run->arena, line));
    if (sign != SIGN_NONE) return end_from_line(run, RUN_END_ERROR, sign, line);
    struct run_end ending =
        end_from_line(run, otherwise == SIGN_FAILED ? RUN_END_ERROR : RUN_END_ABRUPT, otherwise, line);
    ending.prelude = find_prelude(run, line);
    return ending;
}

struct run_end run_end_of(const struct member_log *log, size_t start, size_t end, struct arena *arena)
{
    const struct run run = {start < end ? log->lines + start : NULL, end - start, arena};
    struct run_end imposed = ask_systemd(&run, AT_UNIT), seen = ask_systemd(&run, AT_EXIT);
    if (imposed.line != NULL) return imposed;

    const struct member_log_line *error = find_error(&run), *last = find_last(&run), *stop = find_stop(&run);
    bool is_printed = last != NULL && last->author == MEMBER_LOG_PRINTED;
    /* Output that follows an error at once is only its stack trace or the usage text. */
    if (error != NULL && (!is_printed || last->wall - error->wall <= SAME_EVENT))
        return classify_line(&run, error, SIGN_FAILED);

    bool has_failed = seen.sign == SIGN_EXIT_FAILURE || seen.sign == SIGN_CONTROL_FAILED;
    /* A last warning explains the exit only if the member never served; after that, warnings are common. */
    bool is_refusal = last != NULL && last->level >= LOG_WARN && !run_has_served(log, start, end);
    if (has_failed && (is_printed || is_refusal)) return classify_line(&run, last, SIGN_FAILED);
    if (is_printed && seen.line == NULL) return classify_line(&run, last, SIGN_PRINTED);
    if (stop != NULL && seen.kind != RUN_END_ERROR)
        return end_from_line(&run, RUN_END_STOP, SIGN_STOPPED, stop);

    seen.prelude = last;
    if (seen.line != NULL) return seen;
    return (struct run_end){.sign = SIGN_SILENT_END, .cause = "", .prelude = last};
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
