/* The terminal of the interactive shell: edited lines, Ctrl-C, questions. readline's callbacks have no
 * context argument, so a static pointer refers to the one running shell. */
#include "shell/repl/repl_internal.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/terminfo.h"
#include "base/text.h"
#include "base/utf8_locale.h"
#include "shell/base/advice.h"
#include "shell/commands/txn_grammar.h"
#include "shell/repl/repl_input.h"
#include "shell/script/highlight.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>
#include <wchar.h>

#include <readline/history.h>
#include <readline/readline.h>

static struct repl *running_repl;
static struct sigaction interrupt_before, pipe_before, child_before;

/* ---- Ctrl-C ---- */

static void on_interrupt(int number)
{
    (void)number;
    if (running_repl != NULL) repl_interrupt(running_repl);
}

/* Ignores SIGPIPE. An empty handler, unlike SIG_IGN, is not inherited by the programs that the shell runs. */
static void on_broken_pipe(int number)
{
    (void)number;
}

/* Handles SIGCHLD: interrupts the command if the program after | has closed its end of the pipe. Otherwise a
 * watch would notice only at its next write, which may never come. */
static void on_child_end(int number)
{
    (void)number;
    int before = errno;
    struct pollfd pipe = {.fd = running_repl == NULL ? -1 : running_repl->output.pipe, .events = 0};
    if (pipe.fd > 0 && poll(&pipe, 1, 0) == 1 && (pipe.revents & POLLERR) != 0)
        shell_interrupt(running_repl->shell);
    errno = before;
}

static const int fatal_signals[] = {SIGTERM, SIGQUIT, SIGHUP};
enum { FATAL_SIGNALS = ARRAY_COUNT(fatal_signals) };
static struct sigaction fatal_before[FATAL_SIGNALS];
static struct termios terminal_before;

/* Leaves the terminal as it was found, and ends the process with the same signal. */
static void on_fatal_signal(int number)
{
    static const char no_marked_pastes[] = "\x1b[?2004l";
    if (RL_ISSTATE(RL_STATE_TERMPREPPED)) {
        ssize_t written = write(STDOUT_FILENO, no_marked_pastes, sizeof(no_marked_pastes) - 1);
        (void)written;
        tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before);
    }
    signal(number, SIG_DFL);
    raise(number);
}

static void guard_terminal(void)
{
    bool is_known = tcgetattr(STDIN_FILENO, &terminal_before) == 0;
    for (size_t i = 0; i < FATAL_SIGNALS; i++) {
        sigaction(fatal_signals[i], NULL, &fatal_before[i]);
        if (is_known && fatal_before[i].sa_handler == SIG_DFL)
            sigaction(fatal_signals[i], &(struct sigaction){.sa_handler = on_fatal_signal}, NULL);
    }
}

/* ---- Reading a line ---- */

static char *finished_line;
static bool line_is_finished;

static void on_line(char *line)
{
    finished_line = line;
    line_is_finished = true;
    /* Remove the handler, or readline would immediately print its prompt again. */
    rl_callback_handler_remove();
}

/* Prepares the terminal for readline, and sets NOFLSH so that Ctrl-C does not flush the kernel's input queue.
 * Otherwise readline could block on input that poll() has already reported. The shell discards the input
 * itself when it handles the interrupt. */
static void prepare_terminal(int meta)
{
    struct termios settings;
    rl_prep_terminal(meta);
    if (tcgetattr(STDIN_FILENO, &settings) != 0) return;
    settings.c_lflag |= NOFLSH;
    tcsetattr(STDIN_FILENO, TCSADRAIN, &settings);
}

static int insert_prefill(void)
{
    if (running_repl->prefill != NULL) rl_insert_text(running_repl->prefill);
    return 0;
}

/* Clears the edited line, so that text can be printed above it. */
static void clear_edited_line(void)
{
    rl_clear_visible_line();
    fflush(rl_outstream);
}

/* Advances *row and *column over the text. Returns false if readline would display it specially, as it does
 * control characters. */
static bool advance(struct bytes text, size_t columns, size_t *row, size_t *column)
{
    for (size_t at = 0, size = 0; at < text.size; at += size) {
        uint32_t code = 0;
        size = text_utf8_decode(bytes_skip(text, at), &code);
        int width = size == 0 ? -1 : code == '\n' ? 0 : wcwidth((wchar_t)code);
        if (width < 0 || (width == 0 && code != '\n') || *column + (size_t)width > columns) return false;
        *column += (size_t)width;
        if (code != '\n' && *column < columns) continue;
        *column = 0;
        ++*row;
    }
    return true;
}

/* readline cannot colour its line, so this overwrites the line with the same text in colour. */
static void colour_edited_line(void)
{
    int rows = 0, columns = 0;
    rl_get_screen_size(&rows, &columns);
    bool is_plain = rl_display_prompt == rl_prompt && !rl_mark_active_p() &&
                    (size_t)columns == repl_columns() && !RL_ISSTATE(RL_STATE_ISEARCH | RL_STATE_NSEARCH) &&
                    rl_end < rows * columns;
    if (running_repl->statement == NULL || rl_end == 0 || !is_plain || !colour_is_wanted(STDOUT_FILENO))
        return;

    size_t start_row = 0, start = 0;
    if (!advance(bytes_from_string(rl_prompt), (size_t)columns, &start_row, &start)) return;
    size_t row = 0, column = start, earlier = running_repl->statement->size;
    bool fits = advance(bytes_of(rl_line_buffer, (size_t)rl_point), (size_t)columns, &row, &column);
    size_t up = row;
    fits = fits && advance(bytes_of(rl_line_buffer + rl_point, (size_t)(rl_end - rl_point)), (size_t)columns,
                           &row, &column);
    if (!fits || row + 1 >= (size_t)rows) return;

    struct coloured text = {0};
    coloured_add(&text, COLOUR_PLAIN, buf_bytes(running_repl->statement));
    coloured_add(&text, COLOUR_PLAIN, bytes_of(rl_line_buffer, (size_t)rl_end));
    (void)highlight_statements(&text);
    buf_consume(&text.text, earlier);
    buf_consume(&text.colours, earlier);

    struct buf out = {0};
    buf_append_string(&out, "\x1b"
                            "7");
    if (up > 0) buf_printf(&out, "\x1b[%zuA", up);
    buf_printf(&out, "\x1b[%zuG", start + 1);
    colour_write(&out, &text, true);
    buf_append_string(&out, "\x1b"
                            "8");
    fwrite(out.data, 1, out.size, rl_outstream);
    fflush(rl_outstream);
    buf_deinit(&out);
    coloured_deinit(&text);
}

static void wait_for_input(struct repl *repl)
{
    int watches[REPL_WATCHES_MAX + 1];
    struct pollfd ready[REPL_WATCHES_MAX + 3] = {{.fd = STDIN_FILENO, .events = POLLIN},
                                                 {.fd = repl_interrupt_descriptor(repl), .events = POLLIN}};
    size_t count = repl_watch_descriptors(repl, watches, REPL_WATCHES_MAX + 1);
    for (size_t i = 0; i < count; i++) ready[2 + i] = (struct pollfd){.fd = watches[i], .events = POLLIN};
    if (!repl_input_is_waiting() || repl_input_ends_line()) colour_edited_line();
    if (poll(ready, (nfds_t)(2 + count), repl_input_is_waiting() ? 0 : -1) < 0) return;
    bool any = false;
    for (size_t i = 0; i < count; i++) any = any || ready[2 + i].revents != 0;
    if (any && repl_watch_show(repl, clear_edited_line)) rl_forced_update_display();
    if (ready[0].revents != 0 || repl_input_is_waiting()) repl_input_feed();
}

static enum repl_answer abandon_line(void)
{
    repl_input_drop();
    /* Print ^C now, before readline moves the cursor to the start of the line. */
    fputs("^C", stdout);
    fflush(stdout);
    rl_free_line_state();
    rl_callback_sigcleanup();
    rl_callback_handler_remove();
    fputc('\n', stdout);
    fflush(stdout);
    return REPL_INTERRUPTED;
}

enum repl_answer repl_read_text(struct repl *repl, const char *prompt, const char *prefill, struct buf *line)
{
    buf_clear(line);
    repl_pager_release(repl->output.pager);
    if (repl_was_interrupted(repl)) repl_input_drop();
    repl_forget_interrupt(repl);

    line_is_finished = false;
    finished_line = NULL;
    repl->prefill = prefill;
    repl_input_begin_line();
    rl_callback_handler_install(prompt, on_line);
    while (!line_is_finished && !repl_was_interrupted(repl)) wait_for_input(repl);
    repl->prefill = NULL;
    if (!line_is_finished) return abandon_line();
    if (finished_line == NULL) {
        fputc('\n', stdout);
        fflush(stdout);
        return repl_was_interrupted(repl) ? REPL_INTERRUPTED : REPL_END;
    }

    buf_append_string(line, finished_line);
    free(finished_line);
    if (!text_is_utf8(buf_bytes(line))) {
        repl_say(
            repl,
            "not done: the input is not UTF-8. Set your terminal to UTF-8, or write bytes as \"\\xfc\"\n");
        repl_drop_input(repl);
        buf_clear(line);
        return REPL_INTERRUPTED;
    }
    return repl_was_interrupted(repl) ? REPL_INTERRUPTED : REPL_LINE;
}

void repl_drop_input(struct repl *repl)
{
    if (repl_input_drop()) repl_say(repl, "(%s)\n", REPL_DROPPED);
}

const char *repl_ask(struct repl *repl, const char *prompt, struct buf *line)
{
    for (;;) {
        repl_drop_input(repl);
        if (repl_read_text(repl, prompt, NULL, line) != REPL_LINE) return "no";
        if (!repl_input_has_paste()) break;
        repl_say(repl, "(pasted text is not accepted as an answer: type it)\n");
    }
    struct bytes answer = bytes_trim(bytes_from_string(buf_string(line)), WHITE_SPACE);
    if (answer.size == 0) return "";
    line->data[(size_t)(answer.data - line->data) + answer.size] = 0;
    return (const char *)answer.data;
}

bool repl_is_yes(const char *answer)
{
    return strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0;
}

void repl_write_question(const struct repl *repl, const char *question, struct buf *prompt)
{
    struct buf text = {0};
    repl_write_target(repl, &text);
    buf_printf(&text, ": %s ", question);
    escape_text(prompt, buf_bytes(&text));
    buf_deinit(&text);
}

bool repl_confirm(void *context, const char *question)
{
    struct repl *repl = context;
    if (repl->shell->dry_run != NULL) return true;
    struct buf line = {0}, prompt = {0};
    repl_write_question(repl, question, &prompt);
    buf_append_string(&prompt, "[y/N] ");
    bool yes = repl_is_yes(repl_ask(repl, buf_string(&prompt), &line));
    if (!yes) repl_write_err(repl, BYTES_LITERAL("not done\n"));
    buf_deinit(&prompt);
    buf_deinit(&line);
    return yes;
}

/* ---- History ---- */

/* `line` contains a secret, possibly in a variable. Removes this session's history entries that set the
 * variables it uses. */
static void forget_secret_assignments(struct repl *repl, const char *line)
{
    struct buf secret = {0};
    buf_append_string(&secret, line);
    for (int i = history_length - 1, first = history_length - repl->remembered; i >= first && i >= 0; i--) {
        if (!repl_secret_comes_from(&secret, history_get(history_base + i)->line)) continue;
        free_history_entry(remove_history(i));
        repl->remembered--;
    }
    using_history();
    buf_deinit(&secret);
}

/* Whether a line of the text is the password of this login, which may look like a command. */
static bool has_own_password(const struct shell *shell, struct bytes text)
{
    const char *password = shell->session != NULL ? shell->session_options.password : shell->options.password;
    while (password != NULL && password[0] != 0 && text.size > 0)
        if (bytes_equal(bytes_trim(bytes_split(&text, '\n'), WHITE_SPACE), bytes_from_string(password)))
            return true;
    return false;
}

/* Whether the line has a Secret once its variables are replaced, as `put $key VALUE` may. */
static bool expands_to_masked_value(const struct repl *repl, const char *line)
{
    struct buf expanded = {0};
    bool has_variables = variables_expand(&repl->variables, bytes_from_string(line), &expanded).count > 0;
    bool is_masked = has_variables && repl_has_masked_value(buf_string(&expanded));
    buf_deinit(&expanded);
    return is_masked;
}

void repl_remember(struct repl *repl, const char *line)
{
    if (!repl->has_terminal) return;
    if (repl_is_secret(line) || repl_is_stray_text(line) || expands_to_masked_value(repl, line) ||
        has_own_password(repl->shell, bytes_from_string(line))) {
        forget_secret_assignments(repl, line);
        return;
    }

    HIST_ENTRY *last = history_length > 0 ? history_get(history_base + history_length - 1) : NULL;
    if (line[strspn(line, " \t\n")] == 0 || (last != NULL && strcmp(last->line, line) == 0)) return;
    add_history(line);
    repl->remembered++;
}

static void open_history(struct repl *repl)
{
    const char *home = getenv("HOME");
    using_history();
    stifle_history(REPL_HISTORY_LINES);
    /* With timestamps in the history file, entries can have several lines. */
    history_comment_char = '#';
    history_write_timestamps = 1;
    if (home == NULL || home[0] == 0) return;
    repl->history_file = mem_printf("%s/.etcdctl_history", home);
    read_history(repl->history_file);
}

/* Merges this session's history with the file, to which other shells may have added meanwhile. */
static void merge_history(struct repl *repl)
{
    struct arena *arena = arena_new();
    struct words own = {0};
    for (int i = repl->remembered < history_length ? history_length - repl->remembered : 0;
         i < history_length; i++)
        words_add(&own, arena, bytes_from_string(history_get(history_base + i)->line));
    clear_history();
    read_history(repl->history_file);
    for (size_t i = 0; i < own.count; i++) add_history(word_string(&own, i));
    arena_free(arena);
}

static void save_history(struct repl *repl)
{
    if (repl->history_file == NULL) return;
    if (repl->remembered > 0) {
        merge_history(repl);
        mode_t before = umask(077);
        write_history(repl->history_file);
        umask(before);
    }
    free(repl->history_file);
    repl->history_file = NULL;
}

/* ---- Beginning and end ---- */

static void make_readline_use_utf8(void)
{
    utf8_locale_export();
    /* Enable 8-bit input and output, which readline does by itself only if the host has the locale. */
    rl_variable_bind("input-meta", "on");
    rl_variable_bind("output-meta", "on");
    rl_variable_bind("convert-meta", "off");
}

bool repl_terminal_open(struct repl *repl)
{
    assert(running_repl == NULL && "one interactive shell at a time");
    if (!repl_interrupts_open(repl)) {
        shell_fail(repl->shell, SHELL_FAILED, "pipe: %s", strerror(errno));
        return false;
    }
    running_repl = repl;
    repl->utf8 = utf8_locale_is_announced();

    const struct sigaction interrupt = {.sa_handler = on_interrupt}, broken = {.sa_handler = on_broken_pipe},
                           child = {.sa_handler = on_child_end, .sa_flags = SA_RESTART};
    sigaction(SIGINT, &interrupt, &interrupt_before);
    sigaction(SIGPIPE, &broken, &pipe_before);
    sigaction(SIGCHLD, &child, &child_before);
    if (!repl->has_terminal) return true;

    guard_terminal();
    terminfo_provide();
    make_readline_use_utf8();
    rl_readline_name = "etcdctl";
    rl_catch_signals = 0;
    rl_startup_hook = insert_prefill;
    rl_prep_term_function = prepare_terminal;
    repl_input_open(repl_interrupt_descriptor(repl));
    repl_completion_install(repl);
    open_history(repl);
    return true;
}

void repl_terminal_close(struct repl *repl)
{
    save_history(repl);
    repl_input_close();
    for (size_t i = 0; repl->has_terminal && i < FATAL_SIGNALS; i++)
        sigaction(fatal_signals[i], &fatal_before[i], NULL);
    sigaction(SIGINT, &interrupt_before, NULL);
    sigaction(SIGPIPE, &pipe_before, NULL);
    sigaction(SIGCHLD, &child_before, NULL);
    repl_interrupts_close(repl);
    running_repl = NULL;
}

bool repl_terminal_is_capable(void)
{
    enum { COLUMNS_LEAST = 20 };
    const char *type = getenv("TERM");
    return isatty(STDIN_FILENO) && repl_columns() >= COLUMNS_LEAST && type != NULL &&
           !word_is_listed("dumb unknown", bytes_from_string(type), false) && type[0] != 0;
}
