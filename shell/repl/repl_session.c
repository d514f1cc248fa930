#include "shell/repl/repl_internal.h"

#include "base/memory.h"
#include "shell/transfer/undo_journal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* ---- Interrupts ---- */

bool repl_interrupts_open(struct repl *repl)
{
    return pipe2(repl->interrupt_pipe, O_CLOEXEC | O_NONBLOCK) == 0;
}

void repl_interrupts_close(struct repl *repl)
{
    close(repl->interrupt_pipe[0]);
    close(repl->interrupt_pipe[1]);
    repl->interrupt_pipe[0] = repl->interrupt_pipe[1] = -1;
}

void repl_interrupt(struct repl *repl)
{
    int before = errno;
    repl->interrupted = 1;
    ssize_t written = write(repl->interrupt_pipe[1], "", 1);
    (void)written; /* if the pipe is full, the waiting thread is woken anyway */

    pid_t group = repl->filter_group;
    if (group != 0) kill(-group, SIGKILL);
    shell_interrupt(repl->shell);
    errno = before;
}

bool repl_was_interrupted(const struct repl *repl)
{
    return repl->interrupted != 0;
}

void repl_forget_interrupt(struct repl *repl)
{
    char drained[64];
    while (read(repl->interrupt_pipe[0], drained, sizeof(drained)) > 0) {
    }
    repl->interrupted = 0;
}

int repl_interrupt_descriptor(const struct repl *repl)
{
    return repl->interrupt_pipe[0];
}

bool repl_pause(const struct repl *repl, int64_t nanoseconds)
{
    struct pollfd ready = {.fd = repl->interrupt_pipe[0], .events = POLLIN};
    int64_t end = client_now() + nanoseconds;
    for (int64_t left = nanoseconds; left > 0 && !repl->interrupted; left = end - client_now())
        poll(&ready, 1, (int)(left / MILLISECOND) + 1);
    return !repl->interrupted;
}

/* ---- The size of the terminal ---- */

static struct winsize terminal_size(void)
{
    struct winsize size = {0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return (struct winsize){0};
    return size;
}

size_t repl_columns(void)
{
    return terminal_size().ws_col;
}

size_t repl_rows(void)
{
    return terminal_size().ws_row > 0 ? terminal_size().ws_row : 24;
}

/* ---- The cluster ---- */

struct client_error *repl_call(struct repl *repl, enum client_rpc rpc, const ProtobufCMessage *request,
                               int64_t patience, struct arena *arena, void *response)
{
    struct shell *shell = repl->shell;
    bool is_automatic = patience != 0; /* a call for the prompt or Tab, not for a command */
    if (patience == 0) patience = flag_int(&shell->session_flags, "command-timeout");
    const struct client_call_options options = {.deadline = client_deadline_after(patience),
                                                .is_automatic = is_automatic};
    return blocking_call(shell->session, rpc, request, &options, arena, response);
}

int repl_follow_route(struct repl *repl)
{
    const struct repl_line *line = &repl->line;
    if (line->refusal != NULL) return repl_fail(repl, "%s", line->refusal);
    if (line->route == NULL || strcmp(line->route, buf_string(&repl->route)) == 0) return SHELL_OK;

    int status = shell_route(repl->shell, line->route);
    buf_clear(&repl->route);
    if (status == SHELL_OK) buf_append_string(&repl->route, line->route);
    return status;
}

/* ---- Beginning and end ---- */

void repl_redirect_streams(struct repl *repl)
{
    const struct repl_frontend *frontend = repl->frontend;
    bool owns_terminal = frontend->write == NULL;
    repl->shell->streams = (struct shell_streams){
        .out = {repl_write_out, repl},
        .err = {repl_write_err, repl},
        .progress = {repl->has_terminal ? repl_show_progress : NULL, repl},
        .steps = {repl_show_steps, repl},
        .in = {repl_read_input, repl, owns_terminal ? STDIN_FILENO : -1},
        .failure = {repl_write_failure, repl},
        .write_checked = repl_write_checked,
        .confirm = frontend->confirm,
        .ask = frontend->ask,
        .run_editor = frontend->run_editor,
        .context = frontend->context,
        .manner = repl->has_terminal ? SHELL_INTERACTIVE : SHELL_SCRIPTED,
        .follows_context = true,
    };
    repl->input = repl->shell->streams.in.descriptor;
}

void repl_deinit(struct repl *repl)
{
    buf_deinit(&repl->route);
    repl_prompt_deinit(repl);
    buf_deinit(&repl->last_line);
    buf_deinit(&repl->pasted);
    variables_deinit(&repl->variables);
    arena_free(repl->arena);
}

struct repl *repl_new(struct shell *shell, const struct repl_frontend *frontend, bool utf8)
{
    struct repl *repl = mem_zalloc(1, sizeof(*repl));
    *repl = (struct repl){
        .shell = shell, .frontend = frontend, .arena = arena_new(), .has_terminal = true, .utf8 = utf8};
    if (!repl_interrupts_open(repl)) {
        repl_deinit(repl);
        free(repl);
        return NULL;
    }

    shell->needs_contact = frontend->on_switch != NULL;
    repl_redirect_streams(repl);
    undo_journal_begin(shell);
    return repl;
}

void repl_free(struct repl *repl)
{
    if (repl == NULL) return;
    undo_journal_end(repl->shell);
    repl_watch_stop_all(repl, NULL);
    repl_interrupts_close(repl);
    repl_deinit(repl);
    free(repl);
}

struct repl_outcome repl_enter(struct repl *repl, const struct repl_line *line)
{
    struct shell *shell = repl->shell;
    repl->line = *line;
    repl->has_logged = repl->has_failed_switch = shell->comparisons_failed = false;
    shell->hashes.count = 0;
    repl_redirect_streams(repl);
    if (line->columns == 0) shell->streams.confirm = NULL;
    undo_journal_name(shell->journal, "");

    char *text = mem_printf("%s\n", line->text);
    int status =
        line->title != NULL ? repl_run_generated(repl, line) : repl_run_text(repl, bytes_from_string(text));
    free(text);

    repl->line = (struct repl_line){0};
    return (struct repl_outcome){.status = status,
                                 .comparisons_failed = shell->comparisons_failed,
                                 .can_undo = undo_journal_has_last_command(shell->journal),
                                 .is_dry = repl->is_dry,
                                 .quits = repl->quits,
                                 .hashes = &shell->hashes};
}
