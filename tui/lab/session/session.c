#include "tui/lab/session/session.h"

#include "base/duration.h"
#include "base/memory.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/live/live.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/session/player.h"
#include "tui/lab/words/words.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PATIENCE_MS = 30000, SEARCH_PATIENCE_MS = 600000, LOOK_MS = 100, REASON_MAX = 1024 };

/* What the child is to do with a line. */
enum request { REQUEST_DO, REQUEST_FORESEE, REQUEST_WOULD_REACH, REQUEST_GO_UNTIL, REQUEST_RECALL };

/* The memory that both processes share. */
struct shared {
    char folder[PATH_MAX]; /* of a running cluster; "": the cluster is simulated */
    struct lab_frame frame;
    struct history history;
    enum request request;
    enum lab_language language;
    bool would_reach;
    struct lab_note note;
    uint64_t target;     /* the event of REQUEST_GO_UNTIL, the note of REQUEST_RECALL */
    uint64_t safe_event; /* the event before the current command */
    size_t safe_count;
    bool failed;
    enum error_kind kind;
    char reason[REASON_MAX];
};

struct session {
    struct shared *shared;
    pid_t child;
    int channel; /* lines go out, and one byte comes back for each */
    int errors;  /* the child's stderr, which contains the text of a failed assertion */
    bool (*is_stopped)(void *context);
    void *context;
};

/* ---- the child ---- */

static void report(struct shared *shared, struct error *error)
{
    shared->failed = error != NULL;
    if (error != NULL) {
        shared->kind = error->kind;
        snprintf(shared->reason, sizeof(shared->reason), "%s", error->text);
    }
    error_free(error);
}

/* What the child runs: one of the two. */
struct show {
    struct player *player;
    struct live *live;
};

static struct error *open_show(struct shared *shared, struct show *show)
{
    if (shared->folder[0] != 0) return live_new(shared->folder, &show->live);
    TRY(player_new(&shared->history, &show->player));
    return player_go(show->player, shared->safe_event);
}

static struct error *carry_out(struct shared *shared, const struct show *show, const char *line)
{
    const struct lab_command *command = NULL;
    lab_speak(shared->language);
    if (show->live != NULL) {
        TRY(lab_command_find(line, &command));
        return live_do(show->live, command->name, line);
    }
    if (shared->request == REQUEST_DO) return player_do(show->player, line);
    if (shared->request == REQUEST_GO_UNTIL) return player_go_until(show->player, shared->target, line);
    if (shared->request == REQUEST_FORESEE)
        player_foresee(show->player);
    else if (shared->request == REQUEST_RECALL)
        shared->note = stage_recall(player_stage(show->player), shared->target);
    else
        shared->would_reach = player_would_reach(show->player, line);
    return NULL;
}

/* The first line is empty. Its answer shows that the start is complete. */
static void serve(struct shared *shared, int channel)
{
    struct show show = {.player = NULL};
    char line[LAB_LINE_MAX];
    ssize_t size = 0;
    struct error *error = open_show(shared, &show);
    do {
        line[size] = 0;
        if (size > 0) error = carry_out(shared, &show, line);
        if (show.live != NULL) live_observe(show.live, &shared->frame);
        if (show.player != NULL) stage_observe(player_stage(show.player), &shared->frame);
        report(shared, error);
        if (write(channel, "", 1) != 1) break;
        size = read(channel, line, sizeof(line) - 1);
    } while (size > 0 && (show.player != NULL || show.live != NULL));
    player_free(show.player);
    live_free(show.live);
}

static void become_child(struct shared *shared, int channel, int errors)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGWINCH, SIGCONT, SIGTSTP, SIGABRT};
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) signal(signals[i], SIG_DFL);
    signal(SIGINT, SIG_IGN); /* Ctrl-C is handled by the parent */
    /* A child that shows real processes must release them first. It notices the parent's end by the
     * channel. */
    if (shared->folder[0] == 0) prctl(PR_SET_PDEATHSIG, SIGKILL);
    int nowhere = open("/dev/null", O_RDWR);
    if (nowhere >= 0) {
        dup2(nowhere, STDIN_FILENO);
        dup2(nowhere, STDOUT_FILENO);
    }
    dup2(errors, STDERR_FILENO);
    serve(shared, channel);
    _exit(0);
}

/* ---- the parent ---- */

static struct error *wait_for_answer(const struct session *session, int patience_ms)
{
    struct pollfd ready = {.fd = session->channel, .events = POLLIN};
    int result;
    do result = poll(&ready, 1, patience_ms);
    while (result < 0 && errno == EINTR);
    char done;
    if (result == 0) return lab_error(ERROR_TIMEOUT, SAY_NO_ANSWER, LAB_NUMBER(patience_ms / 1000));
    if (read(session->channel, &done, 1) == 1) return NULL;
    return lab_error(ERROR_OTHER, SAY_PROCESS_ENDED);
}

static struct error *wait_for_search(const struct session *session)
{
    struct pollfd ready = {.fd = session->channel, .events = POLLIN};
    struct history *history = &session->shared->history;
    for (int waited = 0; session->is_stopped != NULL && waited < SEARCH_PATIENCE_MS; waited += LOOK_MS) {
        if (poll(&ready, 1, LOOK_MS) > 0) break;
        if (!history->stops_search) history->stops_search = session->is_stopped(session->context);
    }
    return wait_for_answer(session, SEARCH_PATIENCE_MS);
}

void session_watch_search(struct session *session, bool (*is_stopped)(void *context), void *context)
{
    session->is_stopped = is_stopped;
    session->context = context;
}

/* Waits up to two seconds. */
static bool has_ended(pid_t child)
{
    const struct timespec pause = {.tv_nsec = 10 * MILLISECOND};
    for (int i = 0; i < 200; i++) {
        if (waitpid(child, NULL, WNOHANG) != 0) return true;
        nanosleep(&pause, NULL);
    }
    return false;
}

static void end_child(struct session *session)
{
    if (session->child <= 0) return;
    close(session->channel);
    /* A child that shows real processes notices this and releases them. */
    bool is_gone = session->shared->folder[0] != 0 && has_ended(session->child);
    if (!is_gone) {
        kill(session->child, SIGKILL);
        waitpid(session->child, NULL, 0);
    }
    close(session->errors);
    session->child = 0;
}

static struct error *start_child(struct session *session)
{
    int channel[2], errors[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) != 0)
        return error_system(errno, "socketpair");
    if (pipe2(errors, O_CLOEXEC | O_NONBLOCK) != 0) {
        struct error *error = error_system(errno, "pipe");
        close(channel[0]);
        close(channel[1]);
        return error;
    }
    fflush(stdout);
    session->child = fork();
    if (session->child == 0) {
        close(channel[0]);
        become_child(session->shared, channel[1], errors[1]);
    }
    close(channel[1]);
    close(errors[1]);
    session->channel = channel[0];
    session->errors = errors[0];
    if (session->child < 0) {
        struct error *error = error_system(errno, "fork");
        close(channel[0]);
        close(errors[0]);
        return error;
    }
    return wait_for_answer(session, PATIENCE_MS);
}

/* Reads the last output of the child, where a failed assertion would be. */
static void read_last_words(const struct session *session, char *words, size_t size)
{
    static char said[1 << 16];
    ssize_t got = read(session->errors, said, sizeof(said) - 1);
    said[got > 0 ? got : 0] = 0;
    words[0] = 0;
    for (char *rest = said, *line; (line = strsep(&rest, "\n")) != NULL;)
        if (*line != 0) snprintf(words, size, "%s", line);
}

static struct error *start_again(struct session *session, uint64_t event)
{

    end_child(session);
    session->shared->safe_event = event;
    session->shared->history.wants_process = false;
    return start_child(session);
}

/* Either the command has ended the child; then it is not in the journal of the next one. Or the event after
 * the last one has. */
static struct error *recover(struct session *session, struct error *why, const char *line)
{
    char words[REASON_MAX];
    struct shared *shared = session->shared;
    const struct lab_command *command = NULL;
    error_free(lab_command_find(line, &command));
    /* A way that has taken too long would take as long again. */
    bool was_time = command != NULL && command->kind == LAB_TIME && !error_is(why, ERROR_TIMEOUT);
    read_last_words(session, words, sizeof(words));
    if (shared->history.journal.count > shared->safe_count)
        shared->history.journal.count = shared->safe_count;
    struct error *error = start_again(session, was_time ? shared->history.reached : shared->safe_event);
    if (error != NULL) {
        end_child(session); /* its late answer would be taken for that to the next line */
        error_free(why);
        return lab_error_in(error, SAY_NO_WAY_BACK);
    }
    struct error *told =
        lab_error(ERROR_CORRUPT, SAY_ENDED_THE_PROCESS, line, words[0] != 0 ? words : why->text);
    error_free(why);
    return told;
}

static struct error *begin(const struct stage_guest *guest, const char *folder, struct session **made)
{
    struct shared *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) return error_system(errno, "mmap");
    struct session *session = mem_zalloc(1, sizeof(*session));
    session->shared = shared;
    history_init(&shared->history);
    shared->history.has_outcomes = true;
    shared->history.journal.options.guest = guest;
    snprintf(shared->folder, sizeof(shared->folder), "%s", folder);
    struct error *error = start_child(session);
    if (error == NULL && shared->failed) error = error_new(shared->kind, "%s", shared->reason);
    if (error == NULL)
        *made = session;
    else
        session_free(session);
    return error;
}

struct error *session_new(const struct stage_guest *guest, struct session **session)
{
    return begin(guest, "", session);
}

struct error *session_attach(const char *folder, struct session **session)
{
    return begin(NULL, folder, session);
}

void session_free(struct session *session)
{
    if (session == NULL) return;
    end_child(session);
    munmap(session->shared, sizeof(*session->shared));
    free(session);
}

static struct error *ask(struct session *session, enum request request, const char *line)
{
    struct shared *shared = session->shared;
    size_t size = strlen(line);
    if (size == 0 || size >= LAB_LINE_MAX)
        return lab_error(ERROR_LIMIT, SAY_LINE_SIZE, LAB_NUMBER(LAB_LINE_MAX - 1));
    if (session->child <= 0) return lab_error(ERROR_UNAVAILABLE, SAY_CLUSTER_GONE);
    shared->request = request;
    shared->history.stops_search = false;
    shared->language = lab_spoken();
    shared->safe_event = shared->frame.event;
    shared->safe_count = shared->history.journal.count;
    struct error *error = NULL;
    if (send(session->channel, line, size, MSG_NOSIGNAL) != (ssize_t)size)
        error = lab_error(ERROR_OTHER, SAY_PROCESS_ENDED);
    if (error == NULL)
        error = strncmp(line + strspn(line, " "), "find", 4) == 0 ? wait_for_search(session)
                                                                  : wait_for_answer(session, PATIENCE_MS);
    if (error != NULL) return recover(session, error, line);
    if (shared->history.wants_process) return start_again(session, shared->history.reached);
    return shared->failed ? error_new(shared->kind, "%s", shared->reason) : NULL;
}

struct error *session_do(struct session *session, const char *line)
{
    return ask(session, REQUEST_DO, line);
}

struct error *session_go_until(struct session *session, uint64_t event, const char *condition)
{
    session->shared->target = event;
    return ask(session, REQUEST_GO_UNTIL, condition);
}

void session_foresee(struct session *session)
{
    const struct lab_frame *frame = &session->shared->frame;
    bool is_known = true;
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        is_known = is_known && frame->messages[i].outcome.verdict != LAB_UNKNOWN;
    if (!is_known) error_free(ask(session, REQUEST_FORESEE, "foresee"));
}

struct lab_note session_recall(struct session *session, uint64_t number)
{
    struct shared *shared = session->shared;
    uint64_t age = shared->frame.notes_in_all - 1 - number;
    if (age < shared->frame.note_count) return shared->frame.notes[age];
    shared->target = number;
    shared->note = (struct lab_note){.kind = LAB_NOTE_NONE};
    error_free(ask(session, REQUEST_RECALL, "recall"));
    return shared->note;
}

bool session_would_reach(struct session *session, const char *condition)
{
    session->shared->would_reach = false;
    if (!session->shared->frame.is_live) error_free(ask(session, REQUEST_WOULD_REACH, condition));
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
    if (command->kind != LAB_SETUP || strcmp(command->name, "reset") == 0) return NULL;
    for (enum lab_rule i = 0; i < LAB_RULES; i++) {
        char action[JOURNAL_LINE_MAX];
        snprintf(action, sizeof(action), "rule %s off", lab_rule_name(i));
        if ((rules_off >> i & 1) != 0) TRY(session_do(session, action));
    }
    return NULL;
}

/* What the earlier lines of a file have done. */
struct reading {
    bool has_rules;
    unsigned first_action; /* the number of the first line that a new start would undo; 0: none */
};

static struct error *read_line(struct session *session, struct reading *reading, const char *line,
                               unsigned number, struct error **slip)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    *slip = grammar_check_command(line, session_frame(session));
    uint64_t before = session_frame(session)->event;
    if (command->kind == LAB_SETUP && *slip == NULL && reading->first_action != 0 &&
        strcmp(command->name, "reset") != 0)
        *slip = lab_error(ERROR_INVALID, SAY_UNDOES_LINE, command->name, LAB_NUMBER(reading->first_action));
    if (command->kind == LAB_SETUP)
        reading->first_action = 0;
    else if (strcmp(command->name, "rule") == 0)
        reading->has_rules = true;
    else if (command->kind != LAB_OTHER && reading->first_action == 0)
        reading->first_action = number;
    struct error *error =
        reading->has_rules ? session_do_keeping_rules(session, line) : session_do(session, line);
    if (error == NULL && *slip == NULL) *slip = grammar_check_time(line, before, session_frame(session));
    if (error == NULL || *slip == NULL) return error;
    /* The slip is the cause. */
    error_free(error);
    error = *slip;
    *slip = NULL;
    return error;
}

/* Where a line stands in a file with a saved run. Every line of another file is within. */
enum place { PLACE_WITHIN, PLACE_ABOVE, PLACE_BELOW, PLACE_LAST_OF_HOMEWORK };

/* `run` and `bookmark` may be NULL. Earlier releases wrote no bookmark, so the end of their runs is not marked. */
static enum place place_of(const struct session *session, const char *line, const char *run,
                           const char *bookmark)
{
    if (run != NULL && line < run) return PLACE_ABOVE;
    if (bookmark != NULL) return line > bookmark ? PLACE_BELOW : PLACE_WITHIN;
    bool is_homework = run != NULL && session_history(session)->task[0] != 0;
    return is_homework && strstr(line, "\nto ") == NULL ? PLACE_LAST_OF_HOMEWORK : PLACE_WITHIN;
}

/* People write their name above a saved run, or a greeting below it. These may begin like a command. */
static bool is_remark(const char *line, enum place place)
{
    const struct lab_command *command = NULL;
    if (place == PLACE_WITHIN) return false;
    error_free(lab_command_find(line, &command));
    if (command == NULL || place == PLACE_LAST_OF_HOMEWORK) return command == NULL;
    struct error *malformed = grammar_check_command(line, NULL);
    bool is_text = malformed != NULL || strcmp(command->name, "task") == 0;
    error_free(malformed);
    return is_text ||
           (place == PLACE_ABOVE && command->kind != LAB_SETUP && strcmp(command->name, "rule") != 0);
}

struct error *session_read_with_slip(struct session *session, const char *text, struct error **first_slip)
{
    struct bookmark bookmark;
    const char *first = history_start_in(text), *last = bookmark_read(text, &bookmark);
    bool has_several = history_second_in(text) != NULL;
    struct reading reading = {.has_rules = false};
    struct error *error = history_has_first_format(text) ? session_do(session, "format 1") : NULL;
    *first_slip = NULL;
    for (unsigned number = 1; *text != 0 && error == NULL; number++) {
        size_t size = strcspn(text, "\n"), start = strspn(text, " \t");
        char *line = mem_printf("%.*s", (int)strcspn(text + start, "\r\n"), text + start);
        enum place place = place_of(session, text, first, last);
        struct error *slip = NULL;
        grammar_narrow(line);
        if (strncmp(line, "task ", strlen("task ")) != 0) grammar_strip_comment(line); /* that names a file */
        if (*line != 0 && has_several && place == PLACE_ABOVE)
            slip = lab_error(ERROR_INVALID, SAY_SEVERAL_RUNS);
        else if (*line != 0 && is_remark(line, place))
            slip = lab_error(ERROR_INVALID, SAY_OUTSIDE_RUN);
        else if (*line != 0)
            error = read_line(session, &reading, line, number, &slip);
        if (error != NULL && (place == PLACE_ABOVE || place == PLACE_BELOW)) {
            slip = error;
            error = NULL;
        }
        if (error != NULL) error = lab_error_in(error, SAY_AT_LINE_WITH, LAB_NUMBER(number), line);
        /* Lessons and earlier releases have saved such lines, which is no mistake of the user. */
        bool is_harmless = first != NULL && error_is(slip, ERROR_EXISTS);
        if (slip != NULL && *first_slip == NULL && !is_harmless)
            *first_slip = lab_error_in(slip, SAY_AT_LINE_WITH, LAB_NUMBER(number), line);
        else
            error_free(slip);
        free(line);
        text += size + (text[size] == '\n');
    }
    /* A run that was saved may be unfinished. */
    if (error == NULL && *first_slip == NULL && first == NULL)
        *first_slip = grammar_check_settings(session_journal(session));
    return error;
}

struct error *session_read(struct session *session, const char *text)
{
    struct error *slip, *error = session_read_with_slip(session, text, &slip);
    error_free(slip);
    return error;
}
