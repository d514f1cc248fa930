#include "shell/base/program.h"

#include "base/memory.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ENVIRONMENT_MAX = 65536 };

/* Searches PATH as the shell does. NULL if the program is not found. Free the result with free(). */
static char *find_program(const char *name)
{
    if (strchr(name, '/') != NULL) return mem_strdup(name);
    const char *path = getenv("PATH");
    while (path != NULL && *name != 0) {
        size_t size = strcspn(path, ":");
        char *file = mem_printf("%.*s%s%s", (int)size, path, size > 0 ? "/" : "./", name);
        if (access(file, X_OK) == 0) return file;
        free(file);
        path = path[size] == ':' ? path + size + 1 : NULL;
    }
    return NULL;
}

bool program_exists(const char *name)
{
    char *file = find_program(name);
    bool exists = file != NULL && access(file, X_OK) == 0;
    free(file);
    return exists;
}

static char **join_environment(char **environment, const char *const *variables)
{
    size_t old = 0, added = 0;
    while (environment != NULL && environment[old] != NULL && old < ENVIRONMENT_MAX) old++;
    while (variables != NULL && variables[added] != NULL) added++;
    char **joined = mem_zalloc(old + added + 1, sizeof(*joined));
    size_t count = 0;
    for (size_t i = 0; i < old; i++) {
        size_t name = strcspn(environment[i], "=") + 1;
        bool replaced = false;
        for (size_t j = 0; j < added && !replaced; j++)
            replaced = strncmp(environment[i], variables[j], name) == 0;
        if (!replaced) joined[count++] = environment[i];
    }
    for (size_t i = 0; i < added; i++) joined[count++] = (char *)(uintptr_t)variables[i];
    return joined;
}

int program_start(pid_t *child, const char *file, char **arguments, char **environment, int input, int output)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults, none;
    sigemptyset(&none);
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGINT);
    sigaddset(&defaults, SIGTERM);
    sigaddset(&defaults, SIGPIPE);
    posix_spawn_file_actions_init(&actions);
    if (input >= 0)
        posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    else
        posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    short flags = POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK;
    if (output >= 0) {
        posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
        posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
        flags |= input >= 0 ? POSIX_SPAWN_SETSID : POSIX_SPAWN_SETPGROUP;
    }
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, flags);
    int failure = posix_spawn(child, file, &actions, &attributes, arguments, environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return failure;
}

int program_explain_end(int status, struct buf *reason)
{
    enum { BY_SIGNAL = 255 };
    if (WIFEXITED(status)) {
        if (WEXITSTATUS(status) != 0) buf_printf(reason, "exit status %d", WEXITSTATUS(status));
        return WEXITSTATUS(status);
    }
    buf_append_string(reason, "signal: ");
    const char *name = strsignal(WTERMSIG(status));
    for (; *name != 0; name++) buf_append_byte(reason, (uint8_t)tolower((unsigned char)*name));
    if (WCOREDUMP(status)) buf_append_string(reason, " (core dumped)");
    return BY_SIGNAL;
}

int program_explain_failure(const struct program_call *call, int failure, struct buf *reason)
{
    const char *why = strerror(failure);
    buf_printf(reason, "fork/exec %s: %c%s", call->arguments[0], tolower((unsigned char)why[0]), why + 1);
    return 1;
}

bool program_call_init(struct program_call *call, const struct words *words, char **environment,
                       const char *const *variables, struct buf *reason)
{
    assert(words->count > 0);
    const char *name = word_string(words, 0);
    call->file = find_program(name);
    if (call->file == NULL) {
        buf_append_string(reason, "exec: ");
        text_go_quote(reason, bytes_from_string(name));
        buf_append_string(reason, ": executable file not found in $PATH");
        return false;
    }

    call->arguments = mem_zalloc(words->count + 1, sizeof(*call->arguments));
    for (size_t i = 0; i < words->count; i++) call->arguments[i] = (char *)(uintptr_t)word_string(words, i);
    call->environment = join_environment(environment, variables);
    return true;
}

void program_call_deinit(struct program_call *call)
{
    free(call->environment);
    free(call->arguments);
    free(call->file);
}

int program_run(const struct words *words, char **environment, const char *const *variables,
                struct program_background *place, struct buf *reason)
{
    struct program_call call;
    if (!program_call_init(&call, words, environment, variables, reason)) return 1;
    pid_t child;
    int status = 0, failure = program_start(&child, call.file, call.arguments, call.environment, -1,
                                            place == NULL ? -1 : place->output);
    if (failure == 0) {
        if (place != NULL) place->process = child;
        while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
        }
        if (place != NULL) place->process = 0;
    }

    int result =
        failure != 0 ? program_explain_failure(&call, failure, reason) : program_explain_end(status, reason);
    program_call_deinit(&call);
    return result;
}
