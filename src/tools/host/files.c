/* Reads the host's files and its journal. */
#include "tools/host/host_internal.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/utf8_text.h"
#include "net/loop.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILE_MAX = 1024 * 1024, CHUNK = 16 * 1024, JOURNAL_WORDS_MAX = 16 };

#define JOURNAL_TICK (25 * MILLISECOND)

struct words host_split(struct arena *arena, struct bytes text, char separator)
{
    struct words parts = {0};
    while (text.size > 0) {
        struct bytes part = bytes_trim(bytes_split(&text, separator), WHITE_SPACE);
        if (part.size > 0) words_add(&parts, arena, part);
    }
    return parts;
}

bool host_has_word(const struct words *words, const char *word)
{
    for (size_t i = 0; i < words->count; i++)
        if (strcmp(word_string(words, i), word) == 0) return true;
    return false;
}

const char *host_path(const struct host *host, struct arena *arena, const char *path)
{
    return arena_printf(arena, "%s%s", host->root, path);
}

struct words host_glob(const struct host *host, struct arena *arena, const char *pattern)
{
    struct words paths = {0};
    struct buf whole = {0};
    glob_t found;
    for (const char *at = host->root; *at != 0; at++)
        buf_printf(&whole, "%s%c", strchr("*?[\\", *at) != NULL ? "\\" : "", *at);
    buf_append_string(&whole, pattern);

    bool matches = glob(buf_string(&whole), 0, NULL, &found) == 0;
    for (size_t i = 0; matches && i < found.gl_pathc; i++)
        words_add(&paths, arena, bytes_from_string(found.gl_pathv[i]));
    globfree(&found);
    buf_deinit(&whole);
    return paths;
}

/* The file's type is checked through O_PATH, which does not open a device. Reopening the descriptor then reaches the
 * same file even if the path has changed. */
int host_open(const char *path)
{
    struct stat status;
    char again[sizeof("/proc/self/fd/2147483647")];
    int handle = open(path, O_PATH | O_CLOEXEC), file = -1;
    if (handle < 0) return -1;
    snprintf(again, sizeof(again), "/proc/self/fd/%d", handle);
    errno = EINVAL;
    if (fstat(handle, &status) == 0 && S_ISREG(status.st_mode))
        file = open(again, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int failure = errno;
    close(handle);
    errno = failure;
    return file;
}

int host_read_rest(int file, size_t most, struct buf *out)
{
    ssize_t size = 1;
    for (size_t end = out->size + most; size > 0 && out->size < end;) {
        size = read(file, buf_reserve(out, CHUNK), CHUNK);
        if (size > 0) out->size += (size_t)size;
    }
    int failure = size < 0 ? errno : 0;
    close(file);
    return failure;
}

struct bytes host_read(struct arena *arena, const char *path)
{
    return host_read_opened(arena, host_open(path));
}

struct bytes host_read_opened(struct arena *arena, int file)
{
    if (file < 0) return BYTES_EMPTY;
    struct buf text = {0};
    int failure = host_read_rest(file, FILE_MAX, &text);
    struct bytes content = buf_bytes(&text);
    (void)utf8_text_begin(&content); /* files of /proc have zero bytes, too */
    content = failure != 0 ? BYTES_EMPTY : bytes_of(arena_string(arena, content), content.size);
    buf_deinit(&text);
    errno = failure;
    return content;
}

const char *host_read_text(struct arena *arena, const char *path)
{
    struct bytes text = host_read(arena, path);
    return text.data == NULL ? "" : (const char *)text.data;
}

struct words host_read_lines(struct arena *arena, const char *path)
{
    return host_split(arena, host_read(arena, path), '\n');
}

const char *host_read_link(struct arena *arena, const char *path)
{
    char target[PATH_MAX];
    ssize_t size = readlink(path, target, sizeof(target));
    return size <= 0 ? "" : arena_string(arena, bytes_of(target, (size_t)size));
}

bool host_is_same_file(const char *path, const struct stat *wanted)
{
    struct stat status;
    return path != NULL && stat(path, &status) == 0 && status.st_dev == wanted->st_dev &&
           status.st_ino == wanted->st_ino;
}

void host_note_denied(struct host *host, const char *path)
{
    if (errno == EACCES && host->denied == NULL) host->denied = mem_strdup(path);
}

/* ---- YAML ---- */

const struct document_value *host_read_yaml(struct arena *arena, int file)
{
    const struct document_value *root;
    struct bytes text = host_read_opened(arena, file);
    if (text.data == NULL) return NULL;
    if (call_succeeds(document_read(arena, text, &root))) return root;
    errno = EINVAL;
    return NULL;
}

const char *host_config_error(struct arena *arena, const char *path, int file)
{
    const struct document_value *root;
    const char *fault = NULL;
    struct bytes text = host_read_opened(arena, file);
    if (text.data != NULL) {
        struct error *error = document_read(arena, text, &root);
        /* Quote the error from its line number on, which would otherwise be lost when a finding is truncated. */
        const char *place = error == NULL ? NULL : strstr(error->text, "line ");
        if (error != NULL)
            fault = arena_printf(arena, "is not valid: %s", place != NULL ? place : error->text);
        else if (root->kind != DOCUMENT_MAPPING && root->kind != DOCUMENT_NULL)
            fault = "is not valid: it has no lines of the form \"option: value\"";
        error_free(error);
    } else if (errno == ENOENT || errno == ENOTDIR) {
        fault = "is missing";
    }
    return fault == NULL ? "" : arena_printf(arena, "the configuration file %s %s", path, fault);
}

const struct document_value *host_yaml_entry(const struct document_value *block, const char *key)
{
    for (size_t i = 0; block != NULL && block->kind == DOCUMENT_MAPPING && i < block->count; i++)
        if (strcasecmp(block->entries[i].key, key) == 0) return block->entries[i].value;
    return NULL;
}

const char *host_yaml_text(const struct document_value *block, const char *key)
{
    const struct document_value *value = host_yaml_entry(block, key);
    bool is_scalar = value != NULL && value->kind != DOCUMENT_NULL && value->kind != DOCUMENT_LIST &&
                     value->kind != DOCUMENT_MAPPING;
    return !is_scalar ? "" : value->kind == DOCUMENT_BOOL ? value->plain : value->text;
}

/* ---- The journal ---- */

/* Returns the pid of journalctl, or 0 if it cannot be started. */
static pid_t start_journalctl(const struct host *host, const char *const *arguments, int output)
{
    struct buf root = {0};
    const char *words[JOURNAL_WORDS_MAX] = {"journalctl", "--no-pager", "--quiet",
                                            "--output=short-iso-precise"};
    size_t count = 4;
    buf_printf(&root, "--root=%s", host->root);
    if (host->root[0] != 0) words[count++] = buf_string(&root);
    while (*arguments != NULL && count + 1 < JOURNAL_WORDS_MAX) words[count++] = *arguments++;

    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);

    pid_t child;
    int failure = posix_spawnp(&child, words[0], &actions, NULL, (char *const *)(uintptr_t)words, environ);
    posix_spawn_file_actions_destroy(&actions);
    buf_deinit(&root);
    return failure == 0 ? child : 0;
}

bool host_journal(const struct host *host, const char *const *arguments, int64_t timeout,
                  bool (*on_text)(void *context, struct bytes text), void *context)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return false;
    pid_t child = start_journalctl(host, arguments, ends[1]);
    close(ends[1]);

    ssize_t size = 0;
    for (int64_t deadline = clock_monotonic() + timeout; child != 0;) {
        uint8_t text[CHUNK];
        struct pollfd readable = {.fd = ends[0], .events = POLLIN};
        int64_t left = deadline - clock_monotonic();
        int ready = left > 0 ? poll(&readable, 1, (int)(MIN(left, JOURNAL_TICK) / MILLISECOND) + 1) : 0;
        if (ready < 0 && errno == EINTR) continue;
        if (ready == 0 && left > 0 && on_text(context, BYTES_LITERAL(""))) continue;
        size = ready > 0 ? read(ends[0], text, sizeof(text)) : -1;
        if (size <= 0 || !on_text(context, bytes_of(text, (size_t)size))) break;
    }

    close(ends[0]);
    if (child == 0) return true;
    kill(child, SIGKILL);
    while (waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    return size == 0;
}

const char *host_beside(struct arena *arena, const char *path, const char *name)
{
    return path[0] == 0 ? "" : arena_printf(arena, "%.*s%s", (int)(path_base_name(path) - path), path, name);
}

const char *host_plain_path(const struct host *host, const char *path)
{
    size_t size = strlen(host->root);
    return string_starts_with(path, host->root) && path[size] == '/' ? path + size : path;
}
