#include "shell/offline/remote_copy.h"

#include "archive/format/series.h"
#include "archive/ship/ship_command.h"
#include "archive/ship/ship_queue.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "base/moment.h"
#include "base/secret.h"
#include "base/temporary.h"
#include "member/backup.h"
#include "net/loop.h"
#include "shell/offline/etcdutl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { DEPTH_MAX = 32, DIRECTORIES_MAX = 64, LINE_SIZE_MAX = 1 << 16, PAUSE_MILLISECONDS = 200 };

struct copy {
    struct arena *arena;
    const char *directories[DIRECTORIES_MAX];
    size_t count;
};

/* The names of the files that one backup directory had shipped before the fetch began. */
struct shipped {
    const char **names;
    size_t count;
};

/* ---- fetching ---- */

static void show_masked(struct buf *line)
{
    struct arena *arena = arena_new();
    (void)fputs(secret_mask_foreign(arena, buf_string(line)), stderr);
    arena_free(arena);
    buf_clear(line);
}

/* Copies the command's output to stderr, since stdout is for the report, and returns its wait status. Secrets are masked
 * line by line. On a terminal, a pause ends a line, too: it may be a prompt. */
static int relay_output(pid_t process, int pipe)
{
    struct buf line = {0};
    char part[4096];
    int status = -1;
    for (;;) {
        if (poll(&(struct pollfd){pipe, POLLIN, 0}, 1, PAUSE_MILLISECONDS) <= 0) {
            if (isatty(STDERR_FILENO)) show_masked(&line);
            /* stop once the command has exited, even if a child of it keeps the pipe open */
            if (waitpid(process, &status, WNOHANG) != 0) break;
            continue;
        }
        ssize_t size = read(pipe, part, sizeof(part));
        if (size <= 0) break;
        for (ssize_t i = 0; i < size; i++) {
            buf_append(&line, &part[i], 1);
            if (strchr("\r\n", part[i]) != NULL || line.size == LINE_SIZE_MAX) show_masked(&line);
        }
    }

    show_masked(&line);
    buf_deinit(&line);
    if (status == -1) TEMP_FAILURE_RETRY(waitpid(process, &status, 0));
    return status;
}

/* Runs the fetch command. It keeps the terminal as its input, so that it can ask for a password. */
static struct error *run_command(char *const *words)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return error_system(errno, "create a pipe");
    secret_remember(words);

    posix_spawn_file_actions_t actions;
    pid_t process;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
    int failure = posix_spawnp(&process, words[0], &actions, NULL, words, environ);
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    int status = failure == 0 ? relay_output(process, ends[0]) : 0;
    close(ends[0]);

    if (failure != 0) return secret_mask_error(error_system(failure, "start %s", words[0]));
    if (status == 0) return NULL;
    return error_new(ERROR_OTHER, "%s ended with %s %d", words[0], WIFEXITED(status) ? "status" : "signal",
                     WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
}

static bool has_series(const char *path, struct arena *arena)
{
    struct archive_series *all;
    size_t count;
    error_free(series_list(fs_real(), path, arena, &all, &count));
    return count > 0;
}

/* Searches recursively for backup directories, because restic and tar restore a directory under its full
 * path. Skips symbolic links, which may lead to the original. */
static void find_directories(struct copy *copy, const char *path, unsigned depth)
{
    struct stat status;
    if (depth == DEPTH_MAX || copy->count == DIRECTORIES_MAX || lstat(path, &status) != 0 ||
        !S_ISDIR(status.st_mode))
        return;

    struct fs_listing files;
    bool is_found = has_series(path, copy->arena);
    error_free(fs_list_in(fs_real(), path, copy->arena, &files));
    for (size_t i = 0; i < files.count; i++) is_found = is_found || backup_time(files.names[i]) != 0;

    if (is_found) copy->directories[copy->count++] = path;
    for (size_t i = 0; i < files.count && !is_found; i++) find_directories(copy, files.paths[i], depth + 1);
}

/* ---- comparing with the original ---- */

static bool has_file(const char *directory, const char *name, struct arena *arena)
{
    return access(arena_printf(arena, "%s/%s", directory, name), F_OK) == 0;
}

static bool is_copied(const struct copy *copy, const char *name)
{
    for (size_t i = 0; i < copy->count; i++)
        if (has_file(copy->directories[i], name, copy->arena)) return true;
    return false;
}

/* Whether the copy has any series or backup of the original. This is the only check if something else, such as cron, does
 * the copying. */
static bool shares_files(const struct copy *copy, const char *original)
{
    struct archive_series *all;
    struct fs_listing backups;
    size_t count;
    error_free(series_list(fs_real(), original, copy->arena, &all, &count));
    for (size_t i = 0; i < count; i++)
        if (is_copied(copy, arena_printf(copy->arena, SERIES_FOLDER "/%s", basename(all[i].path))))
            return true;

    error_free(backup_list(fs_real(), original, copy->arena, &backups));
    for (size_t i = 0; i < backups.count; i++)
        if (is_copied(copy, backups.names[i])) return true;
    return false;
}

/* Checks that the copy has every shipped file. A test restore alone would also pass on one old backup, or on another
 * cluster's files. */
static struct error *check_copy_is_complete(const struct copy *copy, const char *original,
                                            const struct shipped *shipped)
{
    const char *example = NULL;
    size_t missing = 0;
    for (size_t i = 0; i < shipped->count; i++) {
        if (is_copied(copy, shipped->names[i]) || !has_file(original, shipped->names[i], copy->arena))
            continue;
        if (missing++ == 0) example = shipped->names[i];
    }

    if (missing > 0)
        return error_new(
            ERROR_NOT_FOUND,
            "it lacks %zu of the %zu files that were shipped, such as %s. The ship command must keep each "
            "file under its {name}, or copy the whole {dir}. Correct it, then remove %s/" SHIPPING_FOLDER
            " to ship everything again",
            missing, shipped->count, example, original);
    if (shares_files(copy, original)) return NULL;
    return error_new(ERROR_NOT_FOUND, "it has none of the files of %s: check where the command fetches from",
                     original);
}

static struct error *fetch(struct copy *copy, char *const *words, const char *folder,
                           const struct archive_place *originals)
{
    struct shipped *shipped = arena_zalloc(copy->arena, (originals->count + 1) * sizeof(*shipped));
    for (size_t i = 0; i < originals->count; i++) {
        TRY(error_ignore(ERROR_NOT_FOUND,
                         ship_queue_list_shipped(fs_real(), originals->directories[i], copy->arena,
                                                 &shipped[i].names, &shipped[i].count)));
    }

    TRY(run_command(words));
    find_directories(copy, folder, 0);

    for (size_t i = 0; i < originals->count; i++)
        TRY(check_copy_is_complete(copy, originals->directories[i], &shipped[i]));
    return copy->count > 0 ? NULL : error_new(ERROR_NOT_FOUND, "the command put no backups into {dir}");
}

/* ---- recording and printing the result of the test ---- */

static struct error *note_result(const char *original, int64_t result, struct arena *arena)
{
    const char *folder = arena_printf(arena, "%s/" SHIPPING_FOLDER, original);
    if (!has_file(original, SHIPPING_FOLDER, arena)) return NULL;
    TRY(ship_queue_write_trial(fs_real(), original, result));
    return etcdutl_chown_like(folder, folder);
}

int remote_copy_verify(struct shell *shell, const struct invocation *line,
                       const struct archive_place *originals, remote_copy_check *check)
{
    char **words;
    const char *folder;
    struct error *error = temporary_make_scratch(shell->arena, &folder);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);

    /* Fetch into a subfolder of the private folder, because the command may change its target's
     * permissions. */
    const char *target = arena_printf(shell->arena, "%s/copy", folder);
    error = ship_command_words(flag_string(&line->flags, "fetch-command"), target, shell->arena, &words);
    if (error != NULL) {
        rmdir(folder);
        return etcdutl_fail(shell, SHELL_BAD_ARGUMENTS, error_wrap(error, "--fetch-command"));
    }

    struct copy copy = {.arena = shell->arena};
    error = fs_make_directory(fs_real(), target);
    if (error == NULL) error = fetch(&copy, words, target, originals);
    int status = error != NULL
                     ? etcdutl_fail(shell, SHELL_FAILED, error_wrap(error, "the remote copy failed its test"))
                     : check(shell, line,
                             &(const struct archive_place){fs_real(), copy.directories, .count = copy.count});
    error_free(fs_remove_tree(fs_real(), folder));

    for (size_t i = 0; i < originals->count && !shell->interrupted; i++) {
        error = note_result(originals->directories[i],
                            status == SHELL_OK ? clock_wall() / SECOND : SHIPPING_TRIAL_FAILED, shell->arena);
        if (error != NULL)
            shell_print_error(shell, "Warning: the member will not learn of this result: %s\n", error->text);
        error_free(error);
    }
    return status;
}

void remote_copy_print_status(struct shell *shell, const struct archive_place *originals)
{
    for (size_t i = 0; i < originals->count; i++) {
        const char *original = originals->directories[i];
        if (!has_file(original, SHIPPING_FOLDER, shell->arena)) continue;

        int64_t result = ship_queue_read_trial(fs_real(), original);
        if (result > 0 && result < INT64_MAX / SECOND)
            shell_print_error(shell, "The remote copy of %s last passed a test restore at %s\n", original,
                              moment_text(result * SECOND).text);
        else
            shell_print_error(shell, "The remote copy of %s %s: test it with --fetch-command\n", original,
                              result == SHIPPING_TRIAL_FAILED ? "failed its last test restore"
                                                              : "is untested");
    }
}
