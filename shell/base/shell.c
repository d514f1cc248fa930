#include "shell/base/shell.h"
#include "base/utf8_text.h"
#include "client/access_query.h"
#include "shell/base/denial.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/iso_time.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "net/loop.h"
#include "shell/base/advice.h"
#include "shell/base/help.h"
#include "shell/base/typo.h"
#include "tools/source/source.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#define RATE_LIMIT_RETRY_PAUSE (100 * MILLISECOND)

enum {
    INPUT_MAX = 64 * 1024 * 1024, /* more than any server accepts in a request */
    READ_SIZE = 64 * 1024,
};

void shell_init(struct shell *shell, struct shell_streams streams, char **environment)
{
    *shell = (struct shell){.streams = streams, .environment = environment, .arena = arena_new()};
}

void shell_deinit(struct shell *shell)
{
    free(shell->hashes.items);
    shell->hashes = (struct endpoint_hashes){0};
    assert(shell->client == NULL && "a command's client goes with the command");
    shell->interruptible = NULL;
    blocking_free(shell->session);
    source_close(shell->session_source);
    source_close(shell->source);
    arena_free(shell->session_arena);
    arena_free(shell->arena);
    buf_deinit(&shell->input);
}

void shell_interrupt(struct shell *shell)
{
    shell->interrupted = 1;
    struct blocking_client *client = shell->interruptible;
    if (client != NULL) blocking_interrupt(client);
}

/* ---- Running a line ---- */

int shell_show_help(struct shell *shell, const struct command_path *path)
{
    struct buf page = {0};
    help_page(help_text_for(&page, shell->style.columns), path, shell->streams.manner != SHELL_ONE_SHOT,
              shell->arena);
    shell_print_bytes(shell, buf_bytes(&page));
    buf_deinit(&page);
    return SHELL_OK;
}

static int refuse_name(struct shell *shell, struct bytes name)
{
    struct buf reason = {0};
    if (shell->streams.manner == SHELL_ONE_SHOT)
        command_explain_unknown(&reason, &command_root, name);
    else
        advice_on_command(&reason, &command_root, name);
    return shell_fail(shell, SHELL_FAILED, "%s", arena_take_text(shell->arena, &reason));
}

static int refuse_flag(struct shell *shell, const struct invocation *line)
{
    if (shell->streams.manner != SHELL_ONE_SHOT) {
        struct buf advice = {0};
        advice_on_flag(&advice, &line->route, &line->flags, line->mistake, shell->arena);
        return shell_fail(shell, SHELL_FAILED, "%s", arena_take_text(shell->arena, &advice));
    }
    shell_print_error(shell, "Error: %s\n\n", (const char *)line->mistake.data);
    shell_show_help(shell, &line->route);
    return SHELL_FAILED;
}

/* For a line that names a group but none of its commands. */
static int run_group(struct shell *shell, const struct invocation *line)
{
    bool helps = shell->streams.manner == SHELL_ONE_SHOT &&
                 (line->command->properties & COMMAND_DEFAULTS_TO_HELP) != 0;
    if (helps || line->route.depth == 1) return shell_show_help(shell, &line->route);
    struct buf advice = {0};
    advice_on_group(&advice, &line->route, line->words.count > 0 ? line->words.items[0] : BYTES_EMPTY,
                    shell->arena);
    return shell_fail(shell, SHELL_FAILED, "%s", arena_take_text(shell->arena, &advice));
}

/* Whether the word was typed after an option that takes no value, as in `--cluster true`. */
static bool follows_switch(const struct invocation *line, struct bytes word)
{
    for (size_t i = 1; i < line->typed.count; i++) {
        const char *before = word_string(&line->typed, i - 1);
        const struct flag_value *value =
            strncmp(before, "--", 2) == 0 ? flag_find(&line->flags, before + 2) : NULL;
        if (value != NULL && value->flag->type == FLAG_BOOL && bytes_equal(line->typed.items[i], word))
            return true;
    }
    return false;
}

/* Whether the line would lose something without the words after the first `most`. An empty word, as from an unset
 * variable, and "true" after a switch change nothing. */
static bool has_surplus(const struct invocation *line, size_t most)
{
    for (size_t i = most; i < line->words.count; i++) {
        struct bytes word = line->words.items[i];
        bool confirms_switch = bytes_equal(word, BYTES_LITERAL("true")) && follows_switch(line, word);
        if (word.size > 0 && !confirms_switch) return true;
    }
    return false;
}

/* The error does not repeat the words, because they may be the rest of a secret value. */
static int refuse_surplus(struct shell *shell, const struct invocation *line)
{
    const struct command *command = line->command;
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "too many arguments: %s takes %s%s", line->path,
                      command_words_most(command) > 0 ? command->usage : "only options",
                      command->takes[1] == WORD_VALUE ? "; quote a value that has spaces" : "");
}

/* Finds a part of an option that would be taken for the end of a range. A script was checked before it began, where
 * quotes can show that the word is meant; in bash, only -- can. */
static const char *check_range_end(struct shell *shell, const struct invocation *line)
{
    size_t end = line->command->range_end;
    if (shell->streams.manner != SHELL_ONE_SHOT || end == 0 ||
        end + line->flags.separated.count >= line->words.count)
        return NULL;

    struct bytes word = line->words.items[end];
    if (!word_is_listed("true false", word, true) || !follows_switch(line, word))
        return typo_in_value(word, &line->flags, shell->arena);
    return arena_printf(shell->arena,
                        "%s would be the end of a range: write --OPTION=%s, or put -- before a key",
                        word.data, word.data);
}

static int run_command(struct shell *shell, const struct invocation *line)
{
    int status = line->command->run(shell, line);
    bool has_lost_result = shell->has_lost_output && (line->command->properties & COMMAND_ONLY_READS) != 0;
    return status == SHELL_OK && has_lost_result ? SHELL_FAILED : status;
}

int shell_invoke(struct shell *shell, const struct invocation *line)
{
    const struct command *command = line->command;
    if (command->run == NULL) return run_group(shell, line);
    const char *mistake = check_range_end(shell, line);
    if (mistake == NULL && command->check != NULL) mistake = command->check(line);
    if (mistake != NULL) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", mistake);

    size_t most = command_words_most(command), count = line->words.count;
    if (command->wrong_count != NULL && (count > most || count < command_words_least(command)))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", command->wrong_count);
    if (count <= most || command->surplus == SURPLUS_LEFT_TO_RUN) return run_command(shell, line);
    if (has_surplus(line, most)) return refuse_surplus(shell, line);

    struct invocation trimmed = *line;
    trimmed.words.count = most;
    return run_command(shell, &trimmed);
}

static int run_words(struct shell *shell, const struct words *words)
{
    struct invocation line;
    const struct flag_set *defaults = shell->session != NULL ? &shell->session_flags : NULL;
    enum command_outcome outcome = command_read(&command_root, words, defaults, shell->arena, &line);
    if (outcome == COMMAND_UNKNOWN) return refuse_name(shell, line.mistake);
    if (outcome == COMMAND_BAD_FLAG) return refuse_flag(shell, &line);
    if (outcome == COMMAND_WANTS_HELP) return shell_show_help(shell, &line.route);

    const struct flag_value *readable = flag_find(&line.flags, "readable");
    if (readable != NULL && readable->boolean) shell->style.readable = true;
    const struct flag_value *decode = flag_find(&line.flags, "decode");
    shell->style.decodes = decode != NULL && decode->boolean;
    shell->is_of_etcd = line.route.depth > 1 && command_is_of_etcd(&command_root, line.route.steps[1]);
    const struct flag_value *endpoints = flag_find(&line.flags, "endpoints");
    shell->own_endpoints = endpoints != NULL && endpoints->changed ? endpoints : NULL;
    return shell_invoke(shell, &line);
}

/* Uses the Status call, because a member answers it even without a quorum. */
void shell_explain_timeout(struct shell *shell, struct blocking_client *client)
{
    if (!shell->has_timed_out || client == NULL) return;
    bool has_short_timeout = shell->command_timeout > 0 && shell->command_timeout < SECOND;
    const Etcdserverpb__StatusResponse *status =
        blocking_status(client, NULL, has_short_timeout ? shell->command_timeout : SECOND, shell->arena);
    if (status != NULL && status->leader == 0)
        shell_hint(shell,
                   "the member has no leader: the cluster has lost its quorum, or this member is cut off "
                   "from it. `diagnose` shows which members are missing; `get --consistency=s` still works");
}

static void close_client(struct shell *shell)
{
    shell->interruptible = NULL;
    if (shell->client_is_own)
        blocking_free(shell->client);
    else if (shell->client != NULL)
        blocking_clear_interrupt(shell->client);
    shell->client = NULL;
    shell->denied = NULL;
    shell->client_is_own = false;
    source_close(shell->source);
    shell->source = NULL;
}

int shell_run(struct shell *shell, const struct words *words)
{
    arena_reset(shell->arena);
    shell->denied = NULL;
    /* Clear an earlier interrupt, except in a one-shot process, where it can only be meant for this
     * command. */
    if (shell->streams.manner != SHELL_ONE_SHOT) shell->interrupted = 0;
    shell->input_ended = false;
    buf_clear(&shell->input);
    shell->is_prepared = shell->has_timed_out = shell->comparisons_failed = shell->has_reported = false;
    shell->style = shell->streams.style;
    int status = run_words(shell, words);
    if (status != SHELL_OK) shell_explain_timeout(shell, shell->client);
    close_client(shell);
    return status;
}

/* ---- Output ---- */

static void write_sink(const struct shell_sink *sink, struct bytes bytes)
{
    if (bytes.size > 0) sink->write(sink->context, bytes);
}

/* Writes to the output, and returns 0 or an errno. On a terminal, a one-shot command escapes control
 * characters, unless it is one of etcd's commands and must print stored bytes unchanged. */
static int write_escaped_if_needed(struct shell *shell, struct bytes bytes)
{
    struct buf visible = {0};
    bool prints_as_etcd = shell->is_of_etcd && !shell->style.decodes && !shell->style.readable;
    if (shell->streams.manner == SHELL_ONE_SHOT && !prints_as_etcd && isatty(STDOUT_FILENO)) {
        (shell->style.format == OUTPUT_JSON ? escape_json : escape_text)(&visible, bytes);
        bytes = buf_bytes(&visible);
    }
    int failure = shell->streams.write_checked(shell->streams.out.context, bytes);
    buf_deinit(&visible);
    return failure;
}

/* Writes to the output. After a failed write, a command that only reads fails. One that has changed the cluster
 * only warns, so that nobody repeats it. In a session, the frontend that owns the output handles its failures. */
static void write_output(struct shell *shell, struct bytes bytes)
{
    const struct shell_streams *streams = &shell->streams;
    if (streams->manner != SHELL_ONE_SHOT || streams->write_checked == NULL) {
        write_sink(&streams->out, bytes);
        return;
    }
    int failure = write_escaped_if_needed(shell, bytes);
    bool is_unwanted = failure == EPIPE || failure == EBADF;
    if (failure == 0 || is_unwanted || shell->has_lost_output) return;
    shell->has_lost_output = true;
    shell_print_error(shell, "Warning: the output is incomplete: %s\n", strerror(failure));
}

static void vprint(const struct shell_sink *sink, const char *format, va_list arguments)
{
    struct buf text = {0};
    buf_vprintf(&text, format, arguments);
    write_sink(sink, buf_bytes(&text));
    buf_deinit(&text);
}

void shell_print(struct shell *shell, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    write_output(shell, buf_bytes(&text));
    buf_deinit(&text);
}

void shell_print_bytes(struct shell *shell, struct bytes bytes)
{
    write_output(shell, bytes);
}

struct error *shell_print_checked(struct shell *shell, struct bytes bytes)
{
    if (shell->streams.write_checked == NULL || bytes.size == 0) {
        shell_print_bytes(shell, bytes);
        return NULL;
    }
    int failure = write_escaped_if_needed(shell, bytes);
    return failure == 0 ? NULL : error_system(failure, "write the output");
}

void shell_print_error(struct shell *shell, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vprint(&shell->streams.err, format, arguments);
    va_end(arguments);
}

/* Copies an error text, and rewords Go's `strconv.ParseInt: parsing "x": invalid syntax` as `"x" is not a
 * valid number`. One-shot commands keep Go's wording. */
static void reword_go_number_error(struct buf *out, struct bytes text)
{
    static const char begins[] = "strconv.Parse", parsing[] = ": parsing ", wrong[] = ": invalid syntax",
                      large[] = ": value out of range";
    const uint8_t *end = text.data + text.size;
    const uint8_t *start = bytes_find(text, bytes_of(begins, sizeof(begins) - 1));
    const uint8_t *value =
        start == NULL ? NULL : memmem(start, (size_t)(end - start), parsing, sizeof(parsing) - 1);
    if (value == NULL) {
        buf_append_bytes(out, text);
        return;
    }
    value += sizeof(parsing) - 1;
    const uint8_t *syntax = memmem(value, (size_t)(end - value), wrong, sizeof(wrong) - 1);
    const uint8_t *range =
        syntax != NULL ? NULL : memmem(value, (size_t)(end - value), large, sizeof(large) - 1);
    const uint8_t *stop = syntax != NULL ? syntax : range != NULL ? range : end;
    buf_append(out, text.data, (size_t)(start - text.data));
    buf_append(out, value, (size_t)(stop - value));
    buf_append_string(out, range != NULL ? " is too large" : " is not a valid number");
    if (stop != end) stop += syntax != NULL ? sizeof(wrong) - 1 : sizeof(large) - 1;
    buf_append(out, stop, (size_t)(end - stop));
}

/* Recognizes the server's error by searching the text, because commands wrap errors in many ways. */
void shell_explain_refusal(struct shell *shell, const char *text)
{
    if (shell->streams.manner == SHELL_ONE_SHOT) return;
    if (strstr(text, api_error_text(API_ERROR_USER_EMPTY)) != NULL)
        shell_hint(shell, "authentication is enabled: log in with \\login USER, or start with --user");
    else if (strstr(text, api_error_text(API_ERROR_ROOT_USER_NOT_EXIST)) != NULL)
        shell_hint(shell, "`user add root` creates it");
}

void shell_note_denial(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                       const struct client_error *error)
{
    bool is_about_keys = rpc == CLIENT_RANGE || rpc == CLIENT_RANGE_STREAM || rpc == CLIENT_PUT ||
                         rpc == CLIENT_DELETE_RANGE || rpc == CLIENT_TXN;
    bool is_denied = is_about_keys && client_error_is(error, API_ERROR_PERMISSION_DENIED);
    shell->denied = is_denied ? message_copy(request, shell->arena) : NULL;
}

void shell_explain_denial(struct shell *shell)
{
    const ProtobufCMessage *request = shell->denied;
    shell->denied = NULL;
    if (request == NULL) return;

    struct denial denial = denial_of(access_query_wait_for_writes(shell->client), request, shell->arena);
    if (shell->streams.manner != SHELL_INTERACTIVE) denial.remedy = NULL;
    if (denial.reason != NULL) shell_hint(shell, denial_text(denial, shell->arena));
}

int shell_fail(struct shell *shell, int code, const char *format, ...)
{
    struct buf text = {0}, line = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    buf_append_string(&line, "Error: ");
    if (shell->streams.manner == SHELL_ONE_SHOT || text.size == 0)
        buf_append_bytes(&line, buf_bytes(&text));
    else
        reword_go_number_error(&line, buf_bytes(&text));
    buf_append_byte(&line, '\n');
    write_sink(shell->streams.failure.write != NULL ? &shell->streams.failure : &shell->streams.err,
               buf_bytes(&line));
    shell_explain_refusal(shell, buf_string(&text));
    if (shell->streams.manner == SHELL_INTERACTIVE) shell_explain_denial(shell);
    buf_deinit(&text);
    buf_deinit(&line);
    return code;
}

void shell_note(struct shell *shell, const char *format, ...)
{
    if (shell->streams.manner != SHELL_INTERACTIVE) return;
    struct buf text = {0};
    buf_append_byte(&text, '(');
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    buf_append_string(&text, ")\n");
    write_sink(&shell->streams.err, buf_bytes(&text));
    buf_deinit(&text);
}

bool shell_is_read_by_person(const struct shell *shell)
{
    return shell->style.on_terminal &&
           (shell->style.format == OUTPUT_SIMPLE || shell->style.format == OUTPUT_TABLE);
}

void shell_show_steps(struct shell *shell, const struct shell_steps *steps)
{
    assert(steps->current < steps->count);
    if (shell->streams.steps.show != NULL) shell->streams.steps.show(shell->streams.steps.context, steps);
}

void shell_hint(struct shell *shell, const char *hint)
{
    /* progress.write is set only if the error stream is a terminal, so it serves as the test for one. */
    if (shell->streams.manner == SHELL_ONE_SHOT && shell->streams.progress.write == NULL)
        shell_log(shell, LOG_WARN, hint, NULL, 0);
    else
        shell_print_error(shell, "Hint: %s\n", hint);
}

static void note_timeout(struct shell *shell, const struct client_error *error)
{
    /* An error with a cause means that no member was reached at all, which is not counted as a timeout. */
    if (error != NULL && error->cause == NULL &&
        (error->code == GRPC_DEADLINE_EXCEEDED || error->code == GRPC_UNAVAILABLE))
        shell->has_timed_out = true;
}

int shell_fail_error(struct shell *shell, int code, struct error *error)
{
    if (error->kind == ERROR_UNAVAILABLE) shell->has_timed_out = true;
    return shell_status_of(shell, code, error);
}

int shell_status_of(struct shell *shell, int code, struct error *error)
{
    if (error == NULL) return SHELL_OK;
    shell_fail(shell, code, "%s", error->text);
    error_free(error);
    return code;
}

int shell_fail_call(struct shell *shell, int code, struct client_error *error)
{
    note_timeout(shell, error);
    return shell_fail(shell, code, "%s", client_error_take_text(error, shell->arena));
}

static void show_text(void *context, struct bytes text)
{
    struct shell *shell = context;
    if (text.size > 0) shell->showed_nothing = false;
    write_output(shell, text);
}

int shell_show(struct shell *shell, const struct presentation *presentation, const void *response,
               const void *detail)
{
    print_fn *print = presentation->by_format[shell->style.format];
    /* On a terminal, columns with headings are easier to read than fields separated by commas. */
    if (shell->style.on_terminal && shell->style.format == OUTPUT_SIMPLE &&
        presentation->by_format[OUTPUT_TABLE] != NULL)
        print = presentation->by_format[OUTPUT_TABLE];
    /* A format that was selected for the session must not break commands that do not support it. */
    if (print == NULL && shell->style.for_people && shell->style.format == OUTPUT_TABLE)
        print = presentation->by_format[OUTPUT_TABLE_FOR_PEOPLE];
    if (print == NULL && shell->style.for_people) print = presentation->by_format[OUTPUT_SIMPLE];
    if (print == NULL)
        return shell_fail(shell, SHELL_BAD_FEATURE, "%s not supported as output format",
                          output_format_name(shell->style.format));
    struct buf text = {0};
    struct print_target target = {.out = &text, .style = shell->style, .detail = detail};
    if (shell->streams.manner == SHELL_ONE_SHOT) {
        target.flush = show_text;
        target.flush_context = shell;
    }

    shell->showed_nothing = shell->has_reported = true;
    print(&target, response);
    show_text(shell, buf_bytes(&text));
    buf_deinit(&text);
    return SHELL_OK;
}

/* ---- Calls ---- */

struct client_error *shell_send(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                                enum shell_call_timeout patience, const char *endpoint,
                                ProtobufCMessage **response)
{
    assert(shell->client != NULL && "shell_open comes first");
    struct client_call_options options = {.endpoint = endpoint};
    if (patience == SHELL_BOUNDED) options.deadline = client_deadline_after(shell->command_timeout);
    /* In a session, retry a rate-limited call until the timeout, because earlier commands may have used up
     * the client's allowance. */
    for (int64_t end = client_now() + shell->command_timeout;;) {
        struct client_error *error =
            blocking_call(shell->client, rpc, request, &options, shell->arena, response);
        if (shell->streams.manner == SHELL_ONE_SHOT || !client_error_is(error, API_ERROR_RATE_LIMITED) ||
            client_now() + RATE_LIMIT_RETRY_PAUSE >= end || !shell_sleep(shell, RATE_LIMIT_RETRY_PAUSE))
            return error;
        client_error_free(error);
    }
}

struct client_error *shell_call(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                                enum shell_call_timeout patience, const char *endpoint, void *response)
{
    shell_call_fn *call = shell->call != NULL ? shell->call : shell_send;
    ProtobufCMessage *message = NULL;
    struct client_error *error = call(shell, rpc, request, patience, endpoint, &message);
    if (response != NULL) memcpy(response, &message, sizeof(void *));
    note_timeout(shell, error);
    shell_note_denial(shell, rpc, request, error);
    return error;
}

int shell_call_and_show(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                        const ProtobufCMessage *request, enum shell_call_timeout patience,
                        const struct presentation *presentation, const void *detail)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    ProtobufCMessage *response;
    struct client_error *error = shell_call(shell, rpc, request, patience, NULL, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    status = shell_show(shell, presentation, response, detail);
    if (status == SHELL_OK && shell->showed_nothing) shell_note(shell, "none");
    return status;
}

/* ---- Input ---- */

const char *shell_input_path(struct shell *shell, const char *path)
{
    int descriptor = shell->streams.in.descriptor;
    if (strcmp(path, "-") != 0 || descriptor <= STDIN_FILENO) return path;
    return arena_printf(shell->arena, "/dev/fd/%d", descriptor);
}

/* Reads more into shell->input. Returns false at the end of the input, at the limit, or after an interrupt. */
static bool read_more(struct shell *shell)
{
    const struct shell_source *in = &shell->streams.in;
    if (shell->input.size > INPUT_MAX)
        shell->input_problem =
            "the input is larger than 64 MiB, the limit for one value or line: check what is "
            "sent to standard input, or split it among several keys";
    if (shell->input_ended || in->read == NULL || shell->input_problem != NULL) return false;
    uint8_t *at = buf_reserve(&shell->input, READ_SIZE);
    long size = in->read(in->context, at, READ_SIZE);
    if (size <= 0) {
        shell->input_ended = size == 0;
        return false;
    }
    shell->input.size += (size_t)size;
    return true;
}

bool shell_read_all(struct shell *shell, struct buf *content)
{
    shell->input_problem = NULL;
    while (read_more(shell)) {
    }
    buf_append_bytes(content, buf_bytes(&shell->input));
    buf_clear(&shell->input);
    bool ended = shell->input_ended || shell->streams.in.read == NULL;
    return ended && !shell->interrupted;
}

static bool take_line(struct shell *shell, struct buf *line)
{
    buf_clear(line);
    for (size_t searched = 0;;) {
        const uint8_t *end = bytes_find_byte(bytes_skip(buf_bytes(&shell->input), searched), '\n');
        if (end != NULL) {
            size_t size = (size_t)(end - shell->input.data) + 1;
            buf_append(line, shell->input.data, size);
            buf_consume(&shell->input, size);
            return true;
        }
        searched = shell->input.size;
        if (!read_more(shell)) break;
    }
    buf_append_bytes(line, buf_bytes(&shell->input));
    buf_clear(&shell->input);
    return false;
}

bool shell_read_line(struct shell *shell, struct buf *line)
{
    shell->input_problem = NULL;
    bool is_complete = take_line(shell, line);

    struct bytes text = buf_bytes(line);
    const char *refusal = NULL;
    /* As in etcd, a line that ends in LF may have a carriage return in a value. */
    if (!is_complete && utf8_text_find_bare_cr(text) != NULL) refusal = "a line " UTF8_TEXT_BARE_CR_REFUSAL;
    if (!utf8_text_begin(&text)) refusal = "the input " UTF8_TEXT_REFUSAL;
    if (refusal != NULL && shell->input_problem == NULL) {
        shell->input_problem = refusal;
        buf_clear(line);
        return false;
    }
    if (text.size < line->size) buf_consume(line, line->size - text.size);
    return is_complete;
}

int shell_fail_input(struct shell *shell, int status, const char *message)
{
    return shell_fail(shell, status, "%s", shell->input_problem != NULL ? shell->input_problem : message);
}

static void trim_secret(struct buf *secret)
{
    buf_consume(secret, strspn(buf_string(secret), " \t\r\n\v\f"));
    while (secret->size > 0 && isspace(secret->data[secret->size - 1])) secret->size--;
}

int shell_read_secret(struct shell *shell, const char *prompt, struct buf *secret)
{
    if (shell->streams.ask != NULL) {
        buf_clear(secret);
        if (!shell->streams.ask(shell->streams.context, SHELL_ASKS_SECRET, prompt, secret))
            shell_interrupt(shell);
        trim_secret(secret);
        return SHELL_OK;
    }

    /* In the interactive shell, prompt on the error stream, because the output may go to a pipe or a file. */
    bool is_interactive = shell->streams.manner == SHELL_INTERACTIVE;
    struct termios before;
    int descriptor = shell->streams.in.descriptor;
    bool hidden = descriptor >= 0 && tcgetattr(descriptor, &before) == 0;
    if (hidden) {
        struct termios silent = before;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        /* In the interactive shell, discard what was typed or pasted before the prompt. */
        tcsetattr(descriptor, is_interactive ? TCSAFLUSH : TCSANOW, &silent);
    }
    /* Print the prompt only after echo is off, so that not even the quickest answer is echoed. */
    write_sink(is_interactive ? &shell->streams.err : &shell->streams.out, bytes_from_string(prompt));
    struct buf line = {0};
    shell_read_line(shell, &line);
    shell->has_read_secret = true;
    if (hidden) tcsetattr(descriptor, TCSANOW, &before);
    write_sink(is_interactive ? &shell->streams.err : &shell->streams.out, BYTES_LITERAL("\n"));
    buf_clear(secret);
    buf_append_bytes(secret, buf_bytes(&line));
    trim_secret(secret);
    buf_deinit(&line);
    return shell->input_problem == NULL ? SHELL_OK
                                        : shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", shell->input_problem);
}

bool shell_ask_terminal(void *context, const char *question)
{
    struct shell *shell = context;
    struct buf answer = {0};
    if (shell->interrupted) return false;
    tcflush(shell->streams.in.descriptor, TCIFLUSH); /* discard what was typed before the question */
    /* Ask on /dev/tty, because the error stream may be redirected. */
    int terminal = open("/dev/tty", O_WRONLY | O_CLOEXEC);
    struct buf visible = {0};
    escape_text(&visible, bytes_from_string(question));
    dprintf(terminal >= 0 ? terminal : STDERR_FILENO, "%s [y/N] ", arena_take_text(shell->arena, &visible));
    if (terminal >= 0) close(terminal);
    bool yes = shell_read_line(shell, &answer) && word_is_listed("y\n yes\n", buf_bytes(&answer), true);
    if (!yes) shell_print_error(shell, "not done\n");
    buf_deinit(&answer);
    return yes;
}

void shell_confirm_on_terminal(struct shell *shell)
{
    if (!isatty(shell->streams.in.descriptor) || !isatty(STDOUT_FILENO)) return;
    shell->streams.confirm = shell_ask_terminal;
    shell->streams.context = shell;
}

bool shell_confirm(struct shell *shell, const char *format, ...)
{
    if (shell->streams.confirm == NULL) return true;
    struct buf question = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&question, format, arguments);
    va_end(arguments);
    bool yes = shell->streams.confirm(shell->streams.context, buf_string(&question));
    buf_deinit(&question);
    return yes;
}

bool shell_sleep(struct shell *shell, int64_t nanoseconds)
{
    int64_t end = client_now() + nanoseconds;
    for (int64_t now = client_now(); now < end && !shell->interrupted; now = client_now()) {
        /* Sleeps in short intervals, because an interrupt from another thread does not end a sleep. */
        int64_t nap = end - now < 50 * MILLISECOND ? end - now : 50 * MILLISECOND;
        nanosleep(&(struct timespec){.tv_sec = 0, .tv_nsec = (long)nap}, NULL);
    }
    return !shell->interrupted;
}

/* ---- Logging ---- */

void shell_log(struct shell *shell, enum log_level level, const char *message, const struct log_field *fields,
               size_t field_count)
{
    /* Drop info messages in the interactive shell, where the user sees what happens anyway, and all messages
     * while an editor has the terminal. */
    if ((shell->streams.manner == SHELL_INTERACTIVE && level == LOG_INFO) || shell->is_drawing) return;
    struct buf line = {0};
    json_open(&line, NULL, '{');
    json_add_string(&line, "level", log_level_name(level));
    json_add_string(&line, "ts", iso_time(clock_wall(), ISO_MICROSECONDS).text);
    json_add_string(&line, "logger", "etcd-client");
    json_add_string(&line, "msg", message);
    for (size_t i = 0; i < field_count; i++)
        if (fields[i].kind != LOG_FIELD_ABSENT)
            log_field_write(json_key(&line, fields[i].key), &fields[i], ",");
    json_close_line(&line, '}');
    write_sink(&shell->streams.err, buf_bytes(&line));
    buf_deinit(&line);
}

/* ---- The process's own streams ---- */

static int write_descriptor_checked(void *context, struct bytes bytes)
{
    int descriptor = *(const int *)context;
    while (bytes.size > 0) {
        ssize_t size = write(descriptor, bytes.data, bytes.size);
        if (size < 0 && errno == EINTR) continue;
        if (size < 0 && errno == EAGAIN) { /* another process has made it non-blocking */
            (void)poll(&(struct pollfd){.fd = descriptor, .events = POLLOUT}, 1, -1);
            continue;
        }
        if (size <= 0) return size < 0 ? errno : EIO;
        bytes = bytes_of(bytes.data + (size_t)size, bytes.size - (size_t)size);
    }
    return 0;
}

static void write_descriptor(void *context, struct bytes bytes)
{
    (void)write_descriptor_checked(context, bytes);
}

/* Writes to the error stream. Escapes control characters on a terminal, because error messages quote text
 * from servers and files. */
static void write_error(void *context, struct bytes bytes)
{
    struct buf visible = {0};
    if (isatty(*(const int *)context)) escape_text(&visible, bytes);
    write_descriptor(context, visible.size > 0 ? buf_bytes(&visible) : bytes);
    buf_deinit(&visible);
}

static void write_progress(void *context, struct bytes line)
{
    struct buf text = {0};
    buf_append_byte(&text, '\r');
    escape_line(&text, line);
    buf_append_string(&text, "\x1b[K");
    write_descriptor(context, buf_bytes(&text));
    buf_deinit(&text);
}

static long read_descriptor(void *context, void *at, size_t size)
{
    return read(*(const int *)context, at, size);
}

struct shell_streams shell_standard_streams(void)
{
    static const int in = STDIN_FILENO, out = STDOUT_FILENO, err = STDERR_FILENO;
    return (struct shell_streams){
        .progress = {isatty(err) ? write_progress : NULL, (void *)(uintptr_t)&err},
        .out = {write_descriptor, (void *)(uintptr_t)&out},
        .err = {write_error, (void *)(uintptr_t)&err},
        .in = {read_descriptor, (void *)(uintptr_t)&in, STDIN_FILENO},
        .write_checked = write_descriptor_checked,
        .style = {.escapes_names = isatty(out)},
    };
}
