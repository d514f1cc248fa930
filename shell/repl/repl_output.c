/* The output of the interactive shell. Control characters are made visible before text reaches the terminal:
 * a value must not be able to move the cursor, change colours or type commands. Files and programs get the
 * bytes unchanged. */
#include "shell/repl/repl_internal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static bool to_terminal(const struct repl *repl)
{
    return repl->output.file == NULL && (repl->frontend->write != NULL || isatty(STDOUT_FILENO));
}

static bool write_to(const struct repl *repl, FILE *file, enum colour colour, struct bytes bytes)
{
    if (file != repl->output.file && repl->frontend->write != NULL) {
        repl->frontend->write(repl->frontend->context, bytes);
        return true;
    }
    if (file == repl->output.file || !isatty(fileno(file)))
        return fwrite(bytes.data, 1, bytes.size, file) == bytes.size && fflush(file) == 0;
    struct coloured text = {0};
    coloured_add(&text, colour, bytes);
    bool is_written = repl_pager_write(file, &text, repl->has_terminal && colour_is_wanted(fileno(file)));
    coloured_deinit(&text);
    return is_written;
}

void repl_write_out(void *context, struct bytes bytes)
{
    struct repl *repl = context;
    struct repl_output *output = &repl->output;
    bool is_broken = output->file != NULL && output->failure != 0;
    if (output->pager != NULL) {
        repl_pager_add(output->pager, COLOUR_PLAIN, bytes);
    } else if (!is_broken &&
               !write_to(repl, output->file != NULL ? output->file : stdout, COLOUR_PLAIN, bytes)) {
        output->failure = errno;
        /* Stop the command, or a watch would run on without a reader. */
        shell_interrupt(repl->shell);
    }
}

int repl_write_checked(void *context, struct bytes bytes)
{
    struct repl *repl = context;
    repl_write_out(repl, bytes);
    return repl->output.failure;
}

void repl_show_progress(void *context, struct bytes line)
{
    struct repl *repl = context;
    const struct shell_sink terminal = shell_standard_streams().progress;
    if (repl->frontend->show_progress != NULL)
        repl->frontend->show_progress(repl->frontend->context, line);
    else if (repl->output.pager != NULL)
        repl_pager_show_progress(repl->output.pager, line);
    else if (terminal.write != NULL)
        terminal.write(terminal.context, line);
}

void repl_show_steps(void *context, const struct shell_steps *steps)
{
    struct repl *repl = context;
    /* Bypass the pager: the user follows a command with steps while it runs, and a pager would hide its
     * progress. */
    repl_pager_bypass(repl->output.pager);
    if (repl->frontend->show_steps != NULL) repl->frontend->show_steps(repl->frontend->context, steps);
}

static void write_notice(struct repl *repl, enum colour colour, struct bytes bytes)
{
    /* While output is buffered for the pager, buffer notices too, so that both stay in order. */
    if (repl->output.pager != NULL) {
        repl_pager_add(repl->output.pager, colour, bytes);
        return;
    }
    if (repl->frontend->write == NULL) fflush(stdout);
    (void)write_to(repl, stderr, colour, bytes);
}

void repl_write_err(void *context, struct bytes bytes)
{
    write_notice(context, COLOUR_PLAIN, bytes);
}

void repl_write_failure(void *context, struct bytes bytes)
{
    write_notice(context, COLOUR_BAD, bytes);
}

void repl_print(struct repl *repl, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    repl_write_out(repl, buf_bytes(&text));
    buf_deinit(&text);
}

void repl_say(struct repl *repl, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    repl_write_err(repl, buf_bytes(&text));
    repl_pager_release(repl->output.pager);
    buf_deinit(&text);
}

int repl_fail(struct repl *repl, const char *format, ...)
{
    struct buf text = {0};
    buf_append_string(&text, "Error: ");
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    buf_append_byte(&text, '\n');
    repl_write_failure(repl, buf_bytes(&text));
    buf_deinit(&text);
    return SHELL_FAILED;
}

int repl_fail_call(struct repl *repl, struct client_error *error)
{
    repl->shell->has_timed_out = false;
    shell_fail_call(repl->shell, SHELL_FAILED, error);
    shell_explain_timeout(repl->shell, repl->shell->session);
    return SHELL_FAILED;
}

/* ---- Opening a statement's output ---- */

/* Opens the file or program that the statement is redirected to. A file is replaced atomically, except after >> or
 * for an endless command such as watch. */
static bool open_target(struct repl *repl, const struct line_statement *statement, bool endless)
{
    struct repl_output *output = &repl->output;
    const char *path = statement->output_file;
    if (path == NULL && statement->program == NULL) return true;
    if (statement->program != NULL && path != NULL) {
        repl_fail(repl, "cannot use > before |: put > after the program to redirect its output");
        return false;
    }

    output->replacement = (struct output_file){0};
    struct error *error = NULL;
    if (path == NULL && repl->frontend->write != NULL) {
        error = repl_filter_open(repl, statement->program, endless);
    } else if (path == NULL) {
        output->file = popen(statement->program, "we");
        if (output->file == NULL) error = error_system(errno, "/bin/sh");
    } else if (statement->appends || endless) {
        error = output_file_open_growing(path, statement->appends, &output->file);
    } else {
        error = output_file_open(&output->replacement, path, 0);
        output->file = output->replacement.stream;
    }

    output->path = path;
    output->is_program = path == NULL;
    output->is_own = error == NULL;
    if (error != NULL) shell_fail_error(repl->shell, SHELL_FAILED, error);
    return output->is_own;
}

bool repl_output_open(struct repl *repl, const struct line_statement *statement, enum repl_pace pace,
                      struct repl_output *outer)
{
    bool may_be_endless = pace != REPL_ENDS;
    struct repl_output *output = &repl->output;
    *outer = *output;
    output->is_own = false;
    output->failure = 0;
    if (!open_target(repl, statement, pace == REPL_ENDLESS)) {
        *output = *outer;
        return false;
    }
    /* Only a possibly endless command is interrupted when the program after | exits (see on_child_end). Other
     * commands must run to completion. */
    output->pipe = may_be_endless && output->is_program ? fileno(output->file) : 0;

    bool owns_terminal = repl->frontend->write == NULL;
    bool for_people = owns_terminal ? repl->has_terminal : repl->line.columns > 0;
    size_t columns = owns_terminal ? repl_columns() : repl->line.columns;
    bool shown = for_people && to_terminal(repl);
    bool pages = shown && owns_terminal && repl->pager && !may_be_endless && repl->depth == 0;
    output->pager = pages ? repl_pager_open() : NULL;
    repl->shell->streams.style = (struct output_style){
        .readable = for_people,
        .for_people = for_people,
        .on_terminal = shown,
        .expanded = repl->expanded == REPL_EXPANDED_ON,
        .columns = shown && repl->expanded == REPL_EXPANDED_AUTO ? columns : 0,
    };
    return true;
}

/* ---- Closing a statement's output ---- */

static void close_file(struct repl *repl, bool is_whole)
{
    struct repl_output *output = &repl->output;
    struct error *error = NULL;
    if (output->replacement.stream == NULL) {
        error = output_file_sync_and_close(output->file, output->path);
    } else if (is_whole && output->failure == 0) {
        error = output_file_close(&output->replacement, NULL);
    } else {
        if (output->replacement.part != NULL && ftello(output->file) > 0)
            repl_say(repl, "(the output is incomplete, so %s was left unchanged)\n", output->path);
        error_free(output_file_close(&output->replacement, error_new(ERROR_CANCELED, "incomplete")));
    }
    if (error != NULL && output->failure == 0) output->failure = error->system != 0 ? error->system : EIO;
    error_free(error);
}

/* Returns the exit code of the program as /bin/sh would. */
static int close_program(struct repl *repl)
{
    enum { BY_SIGNAL = 128 };
    int end = repl->output.filter != NULL ? repl_filter_close(repl) : pclose(repl->output.file);
    if (end < 0) return SHELL_FAILED;
    return WIFEXITED(end) ? WEXITSTATUS(end) : BY_SIGNAL + WTERMSIG(end);
}

int repl_output_close(struct repl *repl, const struct repl_output *outer, int status, bool is_whole)
{
    struct repl_output *output = &repl->output;
    repl_pager_close(output->pager);
    output->pager = NULL;
    output->pipe = 0;
    if (output->is_own && !output->is_program) close_file(repl, is_whole);
    int program_status = output->is_own && output->is_program ? close_program(repl) : SHELL_OK;
    if (program_status != SHELL_OK) status = program_status;
    /* EPIPE is not an error: a reader such as head may exit early. */
    if (status == SHELL_OK && output->failure != 0 && output->failure != EPIPE && !repl_was_interrupted(repl))
        status = repl_fail(repl, "the output is incomplete: %s", strerror(output->failure));
    *output = *outer;
    return status;
}
