#include "server/file_watch.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "server/scrubber.h"
#include "server/server_internal.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#define CHECK_INTERVAL (300 * MILLISECOND)
#define WARN_INTERVAL  (30 * SECOND)

struct identity {
    dev_t device;
    ino_t inode;
};

struct file_watch {
    struct server *server;
    struct wal *wal;
    struct identity snap_folder, wal_folder; /* at the start */

    struct loop_timer timer;
    uv_work_t work;
    bool is_checking;                  /* libuv's pool then owns the next three lines */
    struct identity database, segment; /* as last seen open in this process */
    bool has_missed_file;              /* at the previous check */
    struct error *loss;

    int64_t warn_at;
    atomic_bool are_gone, is_posted;
    struct engine_task news;
};

/* ---- checking, on libuv's pool ---- */

static bool is_same(const struct stat *status, struct identity identity)
{
    return status->st_dev == identity.device && status->st_ino == identity.inode;
}

static struct identity identity_of(const struct stat *status)
{
    return (struct identity){status->st_dev, status->st_ino};
}

/* Takes the errno of a failed stat. Other failures, such as a lack of permission, say nothing about the file. */
static struct error *error_if_missing(const char *path, int system)
{
    if (system != ENOENT && system != ENOTDIR && system != ESTALE) return NULL;
    return error_new(ERROR_NOT_FOUND, "%s was removed or moved while the member was running", path);
}

static struct error *error_replaced(const char *path)
{
    return error_new(ERROR_NOT_FOUND,
                     "%s was replaced while the member was running; it still uses the old files", path);
}

static struct error *check_folder(const char *path, struct identity first)
{
    struct stat status;
    if (stat(path, &status) != 0) return error_if_missing(path, errno);
    return is_same(&status, first) ? NULL : error_replaced(path);
}

static struct error *check_folders(const struct file_watch *watch)
{
    const struct datadir *directory = &watch->server->member.directory;
    TRY(check_folder(directory->snap, watch->snap_folder));
    return check_folder(directory->wal, watch->wal_folder);
}

bool file_watch_is_in_place(void *context)
{
    const struct file_watch *watch = ((const struct server *)context)->file_watch;
    return watch == NULL || call_succeeds(check_folders(watch));
}

/* Whether this process has the file open. Also returns true if /proc/self/fd cannot be read. */
static bool may_be_open(struct identity file)
{
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL) return true;

    bool is_open = false;
    for (const struct dirent *entry; !is_open && (entry = readdir(folder)) != NULL;) {
        struct stat status;
        is_open = fstatat(dirfd(folder), entry->d_name, &status, 0) == 0 && is_same(&status, file);
    }
    closedir(folder);
    return is_open;
}

/* For a file that the member itself replaces from time to time. */
static struct error *check_file(const char *path, struct identity *known)
{
    struct stat status;
    if (stat(path, &status) != 0) return error_if_missing(path, errno);
    if (is_same(&status, *known)) return NULL;
    if (!may_be_open(identity_of(&status))) return error_replaced(path);

    *known = identity_of(&status);
    return NULL;
}

/* Skips a file that is being repaired, because the repair needs entries or a database from the leader. */
static struct error *check_files(struct file_watch *watch)
{
    struct server *server = watch->server;
    if (fitness_allows(engine_fitness(server->engine), MAY_APPLY))
        TRY(check_file(server->member.directory.database, &watch->database));
    if (scrubber_renews_log(server->scrubber)) return NULL;

    char *path = wal_current_path(watch->wal);
    struct error *error = check_file(path, &watch->segment);
    free(path);
    return error;
}

/* A file counts as gone only at the second check in a row, because the member may just be replacing it. */
static void check(uv_work_t *work)
{
    struct file_watch *watch = CONTAINER(work, struct file_watch, work);
    watch->loss = check_folders(watch);
    if (watch->loss != NULL) return;

    struct error *error = check_files(watch);
    bool is_confirmed = watch->has_missed_file || watch->are_gone;
    watch->has_missed_file = error != NULL;
    if (is_confirmed)
        watch->loss = error;
    else
        error_free(error);
}

/* ---- acting, on the control loop ---- */

static void tell_node(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct file_watch *watch = CONTAINER(task, struct file_watch, news);
    (void)engine;
    watch->is_posted = false;
    node_set_files_gone(node, watch->are_gone);
}

static void log_state(struct file_watch *watch)
{
    const struct logger *logger = watch->server->logger;
    if (watch->loss == NULL) {
        if (watch->are_gone) log_info(logger, "the member's files are back");
        watch->warn_at = 0;
        return;
    }

    if (clock_monotonic() < watch->warn_at) return;
    watch->warn_at = clock_monotonic() + WARN_INTERVAL;
    log_error(logger, "cannot find the member's files; refusing writes",
              LOG_STRING("error", watch->loss->text),
              LOG_STRING("advice", "move the files back if they still exist. Otherwise run `etcdctl snapshot "
                                   "save` before you stop this member, unless other members have the data"),
              LOG_CODE(FILES_GONE));
}

static void on_checked(uv_work_t *work, int status)
{
    struct file_watch *watch = CONTAINER(work, struct file_watch, work);
    bool are_gone = watch->loss != NULL;
    (void)status;

    log_state(watch);
    bool has_changed = atomic_exchange(&watch->are_gone, are_gone) != are_gone;
    if (has_changed && !atomic_exchange(&watch->is_posted, true))
        engine_post(watch->server->engine, &watch->news);

    error_free(watch->loss);
    watch->loss = NULL;
    watch->is_checking = false;
    loop_timer_set(watch->server->control, &watch->timer, clock_next_multiple(CHECK_INTERVAL));
}

static void on_check_due(struct loop *loop, struct loop_timer *timer)
{
    struct file_watch *watch = CONTAINER(timer, struct file_watch, timer);
    watch->is_checking = uv_queue_work(loop_uv(loop), &watch->work, check, on_checked) == 0;
}

struct file_watch *file_watch_start(struct server *server, struct wal *wal)
{
    struct file_watch *watch = arena_zalloc(server->memory, sizeof(*watch));
    struct stat status;
    watch->server = server;
    watch->wal = wal;
    watch->timer.run = on_check_due;
    watch->news.run = tell_node;
    if (stat(server->member.directory.snap, &status) == 0) watch->snap_folder = identity_of(&status);
    if (stat(server->member.directory.wal, &status) == 0) watch->wal_folder = identity_of(&status);

    loop_timer_set(server->control, &watch->timer, clock_next_multiple(CHECK_INTERVAL));
    return watch;
}

void file_watch_stop(struct file_watch *watch)
{
    while (watch->is_checking) loop_run_once(watch->server->control, 10 * MILLISECOND);
    loop_timer_clear(watch->server->control, &watch->timer);
}
