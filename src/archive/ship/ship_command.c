#include "archive/ship/ship_command.h"

#include "base/arena.h"
#include "base/buf.h"
#include "base/child.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/secret.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* The protocol between the parent and the helper process: a request is one packet with a serial number byte
 * and a file name. The answer is that byte and '+', or '-' and an error text. A request stays in the socket
 * until it is answered, so if the helper is killed, its spare process runs the request again. */
enum {
    OUTPUT_KEPT_BYTES = 1 << 16,
    OUTPUT_SHOWN_BYTES = 600,
    ANSWER_MAX = 2048,
    POLL_MILLISECONDS = 20,
    STATUS_NOT_STARTED = 127
};

struct ship_command {
    int socket;
    pid_t process; /* the helper process; 0 once it has ended and its spare has taken over */
    uint8_t serial;
    uint32_t checksum;
    bool lacks_placeholder;
};

struct runner {
    char **words;
    size_t count;
    const char *directory;
    int64_t timeout;
    int socket;
    bool lacks_placeholder; /* the command has arguments, but no placeholder */
};

/* ---- parsing the command ---- */

/* Appends the character at *at, or the short form (such as %p) of a placeholder that begins there. Leaves *at
 * on the last character consumed. */
static void parse_character(const char **at, struct buf *word)
{
    static const char *const forms[][2] = {{"{path}", "%p"}, {"{name}", "%f"}, {"{dir}", "%d"}, {"${", "${"}};
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        if (strncmp(*at, forms[i][0], strlen(forms[i][0])) != 0) continue;
        buf_append_string(word, forms[i][1]);
        *at += strlen(forms[i][0]) - 1;
        return;
    }
    buf_append(word, *at, 1);
}

static struct error *parse_word(const char **at, struct buf *word, bool *names_file)
{
    char quote = '\0';
    for (; **at != '\0' && (quote != '\0' || !isspace((unsigned char)**at)); ++*at) {
        if (**at == quote || (quote == '\0' && (**at == '\'' || **at == '"')))
            quote = quote == '\0' ? **at : '\0';
        else if (quote == '\0' && strchr("|&;<>`$", **at) != NULL)
            return error_new(
                ERROR_INVALID,
                "the command is not run by a shell, so it cannot use %c: quote it, or use a script", **at);
        else
            parse_character(at, word);
    }
    if (quote != '\0') return error_new(ERROR_INVALID, "a %c is not closed", quote);
    for (const char *mark = buf_string(word); (mark = strchr(mark, '%')) != NULL; mark += 2) {
        if (mark[1] == '\0' || strchr("pfd%", mark[1]) == NULL)
            return error_new(ERROR_INVALID, "%% must be followed by p (path), f (name), d (directory) or %%");
        *names_file = *names_file || mark[1] != '%';
    }
    return NULL;
}

static struct error *split(const char *text, struct arena *arena, struct runner *runner)
{
    bool names_file = false;
    runner->words = arena_alloc(arena, (strlen(text) + 1) * sizeof(char *));
    for (; *text != '\0'; text += *text != '\0') {
        if (isspace((unsigned char)*text)) continue;
        struct buf word = {0};
        struct error *error = parse_word(&text, &word, &names_file);
        runner->words[runner->count++] = arena_take_text(arena, &word);
        if (error != NULL) return error;
    }
    if (runner->count == 0 || strchr(runner->words[0], '%') != NULL)
        return error_new(ERROR_INVALID, "it must begin with a program");
    runner->lacks_placeholder = !names_file && runner->count > 1;
    if (!names_file) runner->words[runner->count++] = arena_printf(arena, "%%p");
    return NULL;
}

static char *expand(const struct runner *runner, const char *at, const char *name, struct arena *arena)
{
    struct buf word = {0};
    for (; *at != '\0'; at++) {
        if (*at != '%' || *++at == '%')
            buf_append_byte(&word, (uint8_t)*at);
        else
            buf_printf(&word, "%s%s%s", *at == 'f' ? "" : runner->directory, *at == 'p' ? "/" : "",
                       *at == 'd' ? "" : name);
    }
    return arena_take_text(arena, &word);
}

static char **expand_all(const struct runner *runner, const char *name, struct arena *arena)
{
    assert(runner->count > 0);
    char **words = arena_zalloc(arena, (runner->count + 1) * sizeof(char *));
    for (size_t i = 0; i < runner->count; i++) words[i] = expand(runner, runner->words[i], name, arena);
    return words;
}

struct error *ship_command_words(const char *text, const char *directory, struct arena *arena, char ***words)
{
    struct runner runner = {.directory = directory};
    TRY(split(text, arena, &runner));
    *words = expand_all(&runner, "", arena);
    return NULL;
}

/* ---- the helper process, which runs the command ---- */

/* Checks that `name` is a regular file inside the directory, and that no part of it could be mistaken for an
 * option. */
static struct error *check_name(const struct runner *runner, const char *name, struct arena *arena)
{
    bool is_plain = true;
    for (const char *at = name; *at != '\0'; at++)
        is_plain = is_plain && (isalnum((unsigned char)*at) ||
                                (at > name && at[-1] != '/' && strchr("/.-_", *at) != NULL));
    char root[PATH_MAX], real[PATH_MAX];
    struct stat status;
    if (!is_plain) return error_new(ERROR_INVALID, "that is not the name of a backup file");
    if (realpath(runner->directory, root) == NULL ||
        realpath(arena_printf(arena, "%s/%s", root, name), real) == NULL || stat(real, &status) != 0)
        return error_system(errno, "open it");
    if (S_ISREG(status.st_mode) && bytes_starts_with(bytes_from_string(real), bytes_from_string(root)) &&
        real[strlen(root)] == '/')
        return NULL;
    return error_new(ERROR_INVALID, "it is not a regular file within %s", root);
}

/* Starts the command in its own process group. It is killed if this process dies, since nothing would enforce
 * its timeout. */
static struct error *spawn(char *const *words, int output, pid_t *process)
{
    sigset_t none;
    *process = fork();
    if (*process < 0) return error_system(errno, "start %s", words[0]);
    setpgid(*process, *process);
    if (*process > 0) return NULL;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(output, STDOUT_FILENO);
    dup2(output, STDERR_FILENO);
    for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execvp(words[0], words);
    perror("it cannot be started");
    _exit(STATUS_NOT_STARTED);
}

/* Reads the command's output, and keeps the last part. Returns false once the pipe is closed. */
static bool read_output(int pipe, struct buf *output)
{
    uint8_t part[1 << 16];
    ssize_t size = read(pipe, part, sizeof(part));
    for (ssize_t i = 0; i < size; i++) buf_append_byte(output, part[i] == '\0' ? ' ' : part[i]);
    if (output->size > OUTPUT_KEPT_BYTES) buf_consume(output, output->size - OUTPUT_KEPT_BYTES);
    return size != 0;
}

/* Returns the end of the command's output as one line. Secrets are masked before the text is truncated,
 * because truncation could separate a secret from the name that identifies it. */
static const char *shown_output(struct buf *output, struct arena *arena)
{
    char *text = secret_mask_foreign(arena, buf_string(output)), *end = text;
    for (char *at = text; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') *at = ' ';
        if (*at != ' ') end = at + 1;
    }
    *end = '\0';
    return end - text > OUTPUT_SHOWN_BYTES ? end - OUTPUT_SHOWN_BYTES : text;
}

static struct error *wait_for_command(const struct runner *runner, pid_t process, int pipe,
                                      struct buf *output)
{
    struct pollfd watched[] = {{runner->socket, POLLRDHUP, 0}, {pipe, POLLIN, 0}};
    int64_t start = clock_read(CLOCK_MONOTONIC);
    int status = 0;
    while (waitpid(process, &status, WNOHANG) == 0) {
        poll(watched, 2, POLL_MILLISECONDS);
        if (watched[1].revents != 0 && !read_output(pipe, output)) watched[1].fd = -1;
        if (watched[0].revents == 0 && clock_read(CLOCK_MONOTONIC) - start < runner->timeout) continue;
        kill(-process, SIGKILL);
        waitpid(process, &status, 0);
        struct buf limit = {0};
        text_go_duration(&limit, runner->timeout);
        struct error *error = error_new(ERROR_TIMEOUT, "%s was killed after its time limit of %s",
                                        runner->words[0], buf_string(&limit));
        buf_deinit(&limit);
        return error;
    }

    if (poll(&watched[1], 1, 0) > 0) read_output(pipe, output);
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return NULL;
    return error_new(ERROR_OTHER, "%s ended with %s %d", runner->words[0],
                     WIFEXITED(status) ? "status" : "signal",
                     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

static struct error *run(const struct runner *runner, const char *name, struct arena *arena,
                         struct buf *output)
{
    int ends[2];
    pid_t process;
    TRY(check_name(runner, name, arena));
    if (pipe2(ends, O_CLOEXEC) != 0) return error_system(errno, "create a pipe");
    struct error *error = spawn(expand_all(runner, name, arena), ends[1], &process);
    close(ends[1]);
    if (error == NULL) error = wait_for_command(runner, process, ends[0], output);
    close(ends[0]);
    return error;
}

static bool send_packet(int socket, uint8_t serial, const char *text)
{
    struct buf packet = {0};
    buf_append_byte(&packet, serial);
    buf_append_string(&packet, text);
    bool is_sent = send(socket, packet.data, packet.size, MSG_NOSIGNAL) > 0;
    buf_deinit(&packet);
    return is_sent;
}

static void serve(int socket, void *context)
{
    struct runner *runner = context;
    char request[PATH_MAX];
    struct arena *words = arena_new();
    secret_remember(expand_all(runner, "", words));
    arena_free(words);

    runner->socket = socket;
    for (ssize_t size; (size = recv(runner->socket, request, sizeof(request) - 1, MSG_PEEK)) > 0;) {
        struct arena *arena = arena_new();
        struct buf output = {0};
        request[size] = '\0';
        struct error *error = secret_mask_error(run(runner, request + 1, arena, &output));
        const char *shown = error == NULL ? "" : shown_output(&output, arena);
        const char *answer =
            error == NULL ? "+"
                          : arena_printf(arena, "-%s%s%s", error->text, *shown != '\0' ? ": " : "", shown);
        send_packet(socket, (uint8_t)request[0], answer);
        recv(socket, request, sizeof(request), 0);
        error_free(error);
        buf_deinit(&output);
        arena_free(arena);
    }
}

/* ---- functions for the parent process ---- */

static struct error *start(struct runner *runner, const char *directory, struct arena *arena,
                           struct ship_command **command)
{
    char here[PATH_MAX] = "";
    struct ship_command started = {.lacks_placeholder = runner->lacks_placeholder};
    if (directory[0] != '/' && getcwd(here, sizeof(here)) == NULL) return error_system(errno, "getcwd");
    runner->directory = arena_printf(arena, "%s%s%s", here, here[0] != 0 ? "/" : "", directory);
    TRY(child_start("etcd-ship", serve, runner, &started.socket, &started.process));
    *command = mem_dup(&started, sizeof(started));
    return NULL;
}

struct error *ship_command_start(const char *text, const char *directory, int64_t timeout,
                                 struct ship_command **command)
{
    struct arena *arena = arena_new();
    struct runner runner = {.timeout = timeout};
    struct error *error = split(text, arena, &runner);
    if (error == NULL) error = start(&runner, directory, arena, command);
    if (error == NULL) (*command)->checksum = crc32c(0, text, strlen(text)) | 1;
    arena_free(arena);
    return error;
}

struct error *ship_command_run(struct ship_command *command, const char *name)
{
    char answer[ANSWER_MAX];
    ssize_t size = 0;
    if (send_packet(command->socket, ++command->serial, name)) {
        do size = TEMP_FAILURE_RETRY(recv(command->socket, answer, sizeof(answer), 0));
        while (size > 0 && (uint8_t)answer[0] != command->serial);
    }
    if (command->process != 0 && waitpid(command->process, NULL, WNOHANG) != 0) command->process = 0;

    if (size < 2)
        return error_new(ERROR_UNAVAILABLE,
                         "the etcd-ship process and its spare have both exited: restart this program");
    return answer[1] == '+' ? NULL : error_new(ERROR_OTHER, "%.*s", (int)size - 2, answer + 2);
}

const char *ship_command_warning(const struct ship_command *command)
{
    if (!command->lacks_placeholder) return NULL;
    return "the ship command has no placeholder, so each file's path is added as its last word; systemd and "
           "cron consume %p, %f and %d, so write {path}, {name} and {dir}";
}

uint32_t ship_command_checksum(const struct ship_command *command)
{
    return command->checksum;
}

void ship_command_stop(struct ship_command *command)
{
    shutdown(command->socket, SHUT_RDWR);
}

void ship_command_free(struct ship_command *command)
{
    if (command == NULL) return;
    close(command->socket);
    if (command->process != 0) waitpid(command->process, NULL, 0);
    free(command);
}
