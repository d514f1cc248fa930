#include "tui/lab/session/session.h"

#include "base/duration.h"
#include "base/memory.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/live/live.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/session/guard.h"
#include "tui/lab/session/player.h"
#include "tui/lab/session/run_format.h"
#include "tui/lab/session/subprocess.h"
#include "tui/lab/words/words.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define REQUEST_TIMEOUT (30 * SECOND)

enum { REASON_MAX = 1024 };

enum request {
    REQUEST_OPEN,
    REQUEST_DO,
    REQUEST_LOOK_AHEAD,
    REQUEST_WOULD_REACH,
    REQUEST_GO_UNTIL,
    REQUEST_RECALL
};

/* A request, its result and the session's state. This is plain data, because a subprocess may share it. */
struct shared {
    char folder[PATH_MAX]; /* the data folder of real members; "": the cluster is simulated */
    struct lab_frame frame;
    struct history history;
    enum request request;
    char line[LAB_LINE_MAX];
    enum lab_language language;
    bool would_reach;
    struct lab_note note;
    /* an event number for REQUEST_OPEN and REQUEST_GO_UNTIL; a note number for REQUEST_RECALL */
    uint64_t target;
    bool failed;
    enum error_kind kind;
    char reason[REASON_MAX];
};

struct session {
    struct shared *shared;
    bool has_subprocess, is_gone;
    struct subprocess subprocess;
    struct player *player; /* either this or `live` is set, in the process that runs the cluster */
    struct live *live;
    uint64_t reading_limit; /* the most events that reading a file may play; 0: no limit */
};

/* ---- serving requests, in the process that runs the cluster ---- */

static struct error *open_cluster(struct session *session)
{
    struct shared *shared = session->shared;
    if (shared->folder[0] != 0) return live_new(shared->folder, &session->live);
    TRY(session->player != NULL ? player_restart(session->player)
                                : player_new(&shared->history, &session->player));
    return player_go(session->player, shared->target);
}

static struct error *carry_out(struct session *session)
{
    struct shared *shared = session->shared;
    const struct lab_command *command = NULL;
    if (shared->request == REQUEST_OPEN) return open_cluster(session);
    if (session->live != NULL) {
        TRY(lab_command_find(shared->line, &command));
        return live_do(session->live, command->name, shared->line);
    }
    if (shared->request == REQUEST_DO) return player_do(session->player, shared->line);
    if (shared->request == REQUEST_GO_UNTIL)
        return player_go_until(session->player, shared->target, shared->line);
    if (shared->request == REQUEST_LOOK_AHEAD)
        player_look_ahead(session->player);
    else if (shared->request == REQUEST_RECALL)
        shared->note = stage_note_at(player_stage(session->player), shared->target);
    else
        shared->would_reach = player_would_reach(session->player, shared->line);
    return NULL;
}

static void serve(void *context)
{
    struct session *session = context;
    struct shared *shared = session->shared;
    lab_set_language(shared->language);
    struct error *error = carry_out(session);
    shared->failed = error != NULL;
    if (error != NULL) {
        shared->kind = error->kind;
        snprintf(shared->reason, sizeof(shared->reason), "%s", error->text);
    }
    error_free(error);
    if (session->live != NULL) live_observe(session->live, &shared->frame);
    if (session->player != NULL) stage_observe(player_stage(session->player), &shared->frame);
}

static void release_processes(void *context)
{
    live_free(((struct session *)context)->live);
}

/* ---- making requests ---- */

/* Fails only if the request has crashed or timed out. Its ordinary result is in session->shared. */
static struct error *call(struct session *session, enum request request)
{
    session->shared->request = request;
    session->shared->language = lab_current_language();
    return session->has_subprocess ? subprocess_call(&session->subprocess, REQUEST_TIMEOUT)
                                   : guard_run(serve, session, REQUEST_TIMEOUT);
}

static struct error *result(const struct shared *shared)
{
    return shared->failed ? error_new(shared->kind, "%s", shared->reason) : NULL;
}

static struct error *open_at(struct session *session, uint64_t event)
{
    if (session->has_subprocess) subprocess_stop(&session->subprocess);
    session->shared->target = event;
    session->shared->history.wants_process = false;
    struct error *error = call(session, REQUEST_OPEN);
    if (error == NULL) error = result(session->shared);
    session->is_gone = error != NULL;
    return error;
}

static struct error *begin(const struct stage_external_run *external, const char *folder,
                           struct session **made)
{
    struct session *session = mem_zalloc(1, sizeof(*session));
    session->has_subprocess = external != NULL || folder[0] != 0;
    session->subprocess = (struct subprocess){.run = serve,
                                              .end = external == NULL ? release_processes : NULL,
                                              .context = session};
    struct shared *shared = session->shared =
        session->has_subprocess ? subprocess_share(sizeof(*shared)) : mem_zalloc(1, sizeof(*shared));
    history_init(&shared->history);
    shared->history.has_outcomes = true;
    shared->history.journal.options.external = external;
    snprintf(shared->folder, sizeof(shared->folder), "%s", folder);
    struct error *error = open_at(session, 0);
    if (error == NULL)
        *made = session;
    else
        session_free(session);
    return error;
}

struct error *session_new(const struct stage_external_run *external, struct session **session)
{
    return begin(external, "", session);
}

struct error *session_new_replay(struct session **session)
{
    TRY(session_new(NULL, session));
    (*session)->shared->history.is_replay = true;
    session_limit_reading(*session, SESSION_FILE_EVENTS);
    return NULL;
}

void session_limit_reading(struct session *session, uint64_t events)
{
    session->reading_limit = events;
}

struct error *session_attach(const char *folder, struct session **session)
{
    return begin(NULL, folder, session);
}

void session_free(struct session *session)
{
    if (session == NULL) return;
    if (session->has_subprocess) {
        subprocess_stop(&session->subprocess);
        subprocess_unshare(session->shared, sizeof(*session->shared));
    } else {
        player_free(session->player);
        history_deinit(&session->shared->history);
        free(session->shared);
    }
    free(session);
}

void session_watch_search(struct session *session, bool (*is_stopped)(void *context), void *context)
{
    session->shared->history.search.is_stopped = is_stopped;
    session->shared->history.search.context = context;
}

static struct error *request_with_recovery(struct session *session, enum request request, const char *line)
{
    struct shared *shared = session->shared;
    struct journal *journal = &shared->history.journal;
    const struct lab_command *command = NULL;
    size_t size = strlen(line), actions = journal->count;
    uint64_t event = shared->frame.event;
    if (size == 0 || size >= LAB_LINE_MAX)
        return lab_error(ERROR_LIMIT, SAY_LINE_SIZE, LAB_NUMBER(LAB_LINE_MAX - 1));
    if (session->is_gone) return lab_error(ERROR_UNAVAILABLE, SAY_CLUSTER_GONE);
    memcpy(shared->line, line, size + 1);
    if (request == REQUEST_DO) TRY(lab_command_find(line, &command));
    struct error *why = call(session, request);
    if (why == NULL)
        return shared->history.wants_process ? open_at(session, shared->history.reached) : result(shared);

    /* Recover from the crash: drop the failed action from the journal, and replay up to the last good event. After a
     * timeout, return to where the command began, because the replay would time out too. */
    bool was_time = command != NULL && command->kind == LAB_TIME && !error_is(why, ERROR_TIMEOUT);
    if (journal->count > actions) journal->count = actions;
    struct error *error = open_at(session, was_time ? shared->history.reached : event);
    error = error != NULL ? lab_error_in(error, SAY_NO_WAY_BACK)
                          : lab_error(ERROR_CORRUPT, SAY_ENDED_THE_PROCESS, line, why->text);
    error_free(why);
    return error;
}

struct error *session_do(struct session *session, const char *line)
{
    return request_with_recovery(session, REQUEST_DO, line);
}

struct error *session_go_until(struct session *session, uint64_t event, const char *condition)
{
    session->shared->target = event;
    return request_with_recovery(session, REQUEST_GO_UNTIL, condition);
}

void session_look_ahead(struct session *session)
{
    const struct lab_frame *frame = &session->shared->frame;
    bool is_known = true;
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        is_known = is_known && frame->messages[i].outcome.verdict != LAB_UNKNOWN;
    if (!is_known) error_free(request_with_recovery(session, REQUEST_LOOK_AHEAD, "foresee"));
}

struct lab_note session_note_at(struct session *session, uint64_t number)
{
    struct shared *shared = session->shared;
    uint64_t age = shared->frame.notes_in_all - 1 - number;
    if (age < shared->frame.note_count) return shared->frame.notes[age];
    shared->target = number;
    shared->note = (struct lab_note){.kind = LAB_NOTE_NONE};
    error_free(request_with_recovery(session, REQUEST_RECALL, "recall"));
    return shared->note;
}

bool session_would_reach(struct session *session, const char *condition)
{
    session->shared->would_reach = false;
    if (!session->shared->frame.is_live)
        error_free(request_with_recovery(session, REQUEST_WOULD_REACH, condition));
    return session->shared->would_reach;
}

const struct history *session_history(const struct session *session)
{
    return &session->shared->history;
}

const struct lab_frame *session_frame(const struct session *session)
{
    return &session->shared->frame;
}

const struct journal *session_journal(const struct session *session)
{
    return &session->shared->history.journal;
}

struct error *session_do_keeping_rules(struct session *session, const char *line)
{
    const struct lab_command *command = NULL;
    unsigned rules_off = session->shared->frame.rules_off;
    TRY(lab_command_find(line, &command));
    TRY(session_do(session, line));
    if (command->kind != LAB_SETUP || lab_command_is(command, "reset")) return NULL;
    enum lab_rule count = session_frame(session)->behaviour == LAB_PAPER ? LAB_RULES : LAB_COMMON_RULES;
    for (enum lab_rule i = 0; i < count; i++)
        if ((rules_off >> i & 1) != 0)
            TRY(session_do(session, lab_printf("rule %s off", lab_rule_name(i)).text));
    return NULL;
}

/* What the earlier lines of a file have done. */
struct reading {
    uint64_t format;
    bool has_rules;
    unsigned first_action; /* the first line that restarting the cluster would undo; 0: none */
};

static struct error *read_line(struct session *session, struct reading *reading, const char *line,
                               unsigned number, struct error **warning)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    *warning = grammar_check_command(line, session_frame(session));
    uint64_t before = session_frame(session)->event;
    size_t actions = session_journal(session)->count;
    struct error *error =
        reading->has_rules ? session_do_keeping_rules(session, line) : session_do(session, line);

    /* Warn if a command that restarts the cluster undoes an earlier line. There is no loss if the command has
     * kept the `state` actions, as some do. Others, such as `figure`, create such actions, which a later
     * restart could undo. */
    bool has_state = session_frame(session)->behaviour == LAB_PAPER &&
                     session_journal(session)->count > lab_count(session_frame(session)->rules_off);
    bool keeps_all = has_state && before == 0 && session_journal(session)->count == actions;
    if (command->kind == LAB_SETUP && *warning == NULL && reading->first_action != 0 && !keeps_all &&
        !lab_command_is(command, "reset"))
        *warning =
            lab_error(ERROR_INVALID, SAY_UNDOES_LINE, command->name, LAB_NUMBER(reading->first_action));
    if (command->kind == LAB_SETUP)
        reading->first_action = has_state ? number : 0;
    else if (lab_command_is(command, "rule"))
        reading->has_rules = true;
    else if (command->kind != LAB_OTHER && reading->first_action == 0)
        reading->first_action = number;

    if (error == NULL && *warning == NULL)
        *warning = grammar_check_time(line, before, session_frame(session));
    if (error == NULL || *warning == NULL) return error;
    /* The warning names the cause of the failure, so report it as the error. */
    error_free(error);
    error = *warning;
    *warning = NULL;
    return error;
}

/* A line's position relative to the saved run in a file. In a hand-written script, every line is PLACE_WITHIN. */
enum place { PLACE_WITHIN, PLACE_ABOVE, PLACE_BELOW, PLACE_LAST_OF_HOMEWORK };

/* Locates a line relative to the saved run, which extends from `run` to `bookmark`. Either may be NULL. Earlier
 * releases wrote no bookmark, so the end of their runs is not marked. */
static enum place place_of(const struct session *session, const char *line, const char *run,
                           const char *bookmark)
{
    if (run != NULL && line < run) return PLACE_ABOVE;
    if (bookmark != NULL) return line > bookmark ? PLACE_BELOW : PLACE_WITHIN;
    bool is_homework = run != NULL && session_history(session)->task[0] != 0;
    return is_homework && strstr(line, "\nto ") == NULL ? PLACE_LAST_OF_HOMEWORK : PLACE_WITHIN;
}

/* Whether the line is prose around a saved run, such as a name or a greeting. Prose may begin like a command. */
static bool is_surrounding_prose(const char *line, enum place place, bool is_paper)
{
    if (place == PLACE_WITHIN) return false;
    const struct lab_command *command = lab_command_of_line(line);
    /* Treat "figure 8" as prose, not as a command. Do the same for "S1 leads" if the run uses etcd's code. */
    if (command != NULL && command->needs_paper && (!is_paper || command->kind == LAB_SETUP)) return true;
    if (command == NULL || place == PLACE_LAST_OF_HOMEWORK) return command == NULL;
    bool is_text = !call_succeeds(grammar_check_command(line, NULL)) || lab_command_is(command, "task");
    return is_text ||
           (place == PLACE_ABOVE && command->kind != LAB_SETUP && !lab_command_is(command, "rule"));
}

struct error *session_read_with_warning(struct session *session, const char *text,
                                        struct error **first_warning)
{
    struct bookmark bookmark;
    const char *first = history_find_last_run(text), *last = bookmark_read(text, &bookmark);
    bool has_several = history_find_second_run(text) != NULL;
    struct reading reading = {.format = run_format_at_start(text)};
    struct error *error = reading.format == 1 ? session_do(session, "format 1") : NULL;
    *first_warning = NULL;
    guard_set_budget(session->reading_limit);

    for (unsigned number = 1; *text != 0 && error == NULL; number++) {
        size_t size = strcspn(text, "\n"), start = strspn(text, " \t");
        char *line = mem_printf("%.*s", (int)strcspn(text + start, "\r\n"), text + start);
        enum place place = place_of(session, text, first, last);
        struct error *warning = NULL;
        grammar_full_width_to_ascii(line);
        if (strncmp(line, "task ", strlen("task ")) != 0)
            grammar_strip_comment(line); /* a task's name may contain # */
        if (*line != 0 && has_several && place == PLACE_ABOVE)
            warning = lab_error(ERROR_INVALID, SAY_SEVERAL_RUNS);
        else if (*line != 0 &&
                 is_surrounding_prose(line, place, session_frame(session)->behaviour == LAB_PAPER))
            warning = lab_error(ERROR_INVALID, SAY_OUTSIDE_RUN);
        else if (*line != 0)
            error = read_line(session, &reading, run_format_upgrade_line(&reading.format, line).text, number,
                              &warning);
        if (guard_is_over_budget()) {
            error_free(error);
            error = lab_error(ERROR_LIMIT, SAY_RUN_TOO_LONG, LAB_NUMBER(session->reading_limit));
        } else if (error != NULL && (place == PLACE_ABOVE || place == PLACE_BELOW)) {
            warning = error;
            error = NULL;
        }
        if (error != NULL) error = lab_error_in(error, SAY_AT_LINE_WITH, LAB_NUMBER(number), line);
        /* Do not warn of redundant commands in a saved run. Lessons and earlier releases wrote them, not the user. */
        bool is_harmless = first != NULL && error_is(warning, ERROR_EXISTS);
        if (warning != NULL && *first_warning == NULL && !is_harmless)
            *first_warning = lab_error_in(warning, SAY_AT_LINE_WITH, LAB_NUMBER(number), line);
        else
            error_free(warning);
        free(line);
        text += size + (text[size] == '\n');
    }

    guard_set_budget(0);
    /* Only scripts are warned of unused settings, because a saved run may be unfinished. */
    if (error == NULL && *first_warning == NULL && first == NULL)
        *first_warning = grammar_check_settings(session_journal(session));
    return error;
}

struct error *session_read(struct session *session, const char *text)
{
    struct error *warning, *error = session_read_with_warning(session, text, &warning);
    error_free(warning);
    return error;
}
