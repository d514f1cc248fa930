#include "server/maintenance/archiver.h"

#include "archive/format/rule_copies.h"
#include "archive/ship/shipper.h"
#include "archive/write/member_archive.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/detached_thread.h"
#include "base/memory.h"
#include "member/backup.h"
#include "net/loop.h"
#include "rules/registers.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

/* The directory counts as hanging if the archiver's thread has not called enter() for this long. */
#define HANGS_AFTER (30 * SECOND)
/* How often a lasting warning is repeated for the member's report. */
#define REMINDER_INTERVAL (30 * SECOND)
/* How long shutdown waits for the last changes to be written. */
#define STOP_WAIT (2 * SECOND)
/* --archive-max-bytes defaults to QUOTAS_PER_ARCHIVE times the backend quota. OWN_DISK_RESERVE bytes stay
 * free if the archive shares a disk with the member's data. */
enum { QUOTAS_PER_ARCHIVE = 4, OWN_DISK_RESERVE = 4 * WAL_SEGMENT_SIZE };

enum { CORRUPT = 1 }; /* index of the CORRUPT alarms in node_metrics.alarm_members */

static struct ship_command *prepared_command; /* forked by archiver_prepare, taken by archiver_new */

struct archiver {
    /* the archiver's thread may use it only between enter() and detached_leave() */
    struct archiver_config config;
    struct arena *arena;
    const char *directory, *data_directory, *wal_directory, *note_path, *rules_path;
    struct series_memory_file memory_file;
    struct shipper *shipper;
    /* Only the archiver's thread uses this and `shares_disk`. NULL: archiving is off, and there is no thread. */
    struct member_archive *archive;
    bool shares_disk; /* --backup-dir is on the disk of the data or the log */
    /* For the archiver's thread: its series, and when the file of rules that it has copied there was written. */
    char *series_path;
    struct timespec copied_rules;
    struct loop_timer timer;
    int64_t reminded_at; /* when remind_of_loss last repeated its warning; loop thread only */
    struct archive_health health;
    int64_t suspended; /* how long the host has been suspended in all; only the archiver's thread uses it */
    metric_gauge skipped; /* how far the archive's clock is ahead of the monotonic clock; see read_clock */

    /* guards `fresh`, the changes not yet collected by the archiver's thread; the node locks it for each
     * row */
    pthread_mutex_t fresh_mutex;
    struct backlog fresh;

    struct detached_thread detached; /* its mutex guards the fields below */
    struct backend_reader reader;
    int64_t seen_at; /* when the thread last called enter() */
    bool is_reading_canceled;
};

static void free_archiver(void *context)
{
    struct archiver *archiver = context;
    if (archiver->archive != NULL) member_archive_free(archiver->archive);
    backlog_deinit(&archiver->fresh);
    free(archiver->series_path);
    arena_free(archiver->arena);
    pthread_mutex_destroy(&archiver->fresh_mutex);
    free(archiver);
}

/* Ends the archiver's read transaction, if one is open, so that its next read fails. Requires the mutex,
 * unless the thread was abandoned. */
static void cancel_reading(struct archiver *archiver)
{
    if (archiver->reader.tx == NULL) return;
    backend_read_end(&archiver->reader);
    archiver->is_reading_canceled = true;
}

/* Logs when writing begins to fail, and when it works again (`trouble` NULL). Requires the mutex. */
static void set_write_failure(struct archiver *archiver, const char *trouble)
{
    bool had_failed = metric_gauge_read(&archiver->health.has_failed) != 0;
    metric_set(&archiver->health.has_failed, trouble != NULL);
    if (trouble != NULL && !had_failed)
        log_error(archiver->config.logger, "failed to write the archive",
                  LOG_STRING("backup-dir", archiver->directory), LOG_STRING("error", trouble));
    if (trouble == NULL && had_failed)
        log_info(archiver->config.logger, "the archive can be written again",
                 LOG_STRING("backup-dir", archiver->directory));
}

/* ---- the node's thread ---- */

static void row_changed(void *context, const struct changes_operation *operation)
{
    struct archiver *archiver = context;
    pthread_mutex_lock(&archiver->fresh_mutex);
    backlog_add_operation(&archiver->fresh, operation);
    pthread_mutex_unlock(&archiver->fresh_mutex);
}

static void entry_applied(void *context, const struct changes_entry *entry)
{
    struct archiver *archiver = context;
    pthread_mutex_lock(&archiver->fresh_mutex);
    backlog_end_entry(&archiver->fresh, entry);
    pthread_mutex_unlock(&archiver->fresh_mutex);
}

static void begins_at(void *context, const struct changes_mark *mark)
{
    struct archiver *archiver = context;
    pthread_mutex_lock(&archiver->fresh_mutex);
    backlog_begin_at(&archiver->fresh, mark);
    pthread_mutex_unlock(&archiver->fresh_mutex);
}

/* ---- the archiver's thread ---- */

/* Like detached_enter, and also records that the thread does not hang. Returns false if the member has stopped. */
static bool enter(struct archiver *archiver)
{
    if (!detached_enter(&archiver->detached)) return false;
    archiver->seen_at = clock_monotonic();
    return true;
}

bool archiver_is_member_corrupt(struct engine *engine, uint64_t member_id)
{
    struct node_metrics *node = engine_node_metrics(engine);
    if (!fitness_allows(engine_fitness(engine), MAY_ARCHIVE)) return true;
    int64_t count = metric_gauge_read(&node->alarm_corrupt);
    for (int64_t i = 0; i < count && i < NODE_ALARMS_SHOWN; i++) {
        uint64_t id = metric_read(&node->alarm_members[CORRUPT][i]);
        if (id == member_id || id == 0) return true;
    }
    return false;
}

/* Returns the archive's clock: monotonic time, plus TIME_READING_GAP_MAX for each suspension of the host. The monotonic
 * clock stands still during a suspension, which would otherwise look like a step of the wall clock instead of
 * a pause. Adding the suspension's whole length would make files expire. */
static int64_t read_clock(struct archiver *archiver)
{
    int64_t suspended = clock_read(CLOCK_BOOTTIME) - clock_read(CLOCK_MONOTONIC);
    if (suspended - archiver->suspended > TIME_TOLERANCE)
        metric_set(&archiver->skipped, metric_gauge_read(&archiver->skipped) + TIME_READING_GAP_MAX);
    archiver->suspended = suspended;
    return clock_monotonic() + metric_gauge_read(&archiver->skipped);
}

static bool collect_view_and_changes(void *context, struct backlog *backlog, struct member_archive_view *view)
{
    struct archiver *archiver = context;
    if (!enter(archiver)) return false;
    struct node_metrics *node = engine_node_metrics(archiver->config.engine);
    uint64_t size = (uint64_t)metric_gauge_read(&node->db_size);
    *view = (struct member_archive_view){
        .clock = read_clock(archiver),
        .time = clock_wall(),
        .is_leader = metric_gauge_read(&node->is_leader) != 0,
        .is_current = revision_clock_is_current(archiver->config.clock) &&
                      metric_gauge_read(archiver->config.is_held) == 0,
        .divergences = metric_read(&node->divergences),
        .is_corrupt = archiver_is_member_corrupt(archiver->config.engine, archiver->config.member_id),
        .is_in_doubt = metric_gauge_read(&node->alarm_corrupt) != 0,
        .keeps_former = metric_gauge_read(archiver->config.former_until) != 0,
        .is_stopping = archiver->detached.is_stopping,
        .database = size,
        /* Leave disk space for the next full backup and, on a shared disk, for the member's own files. */
        .reserve = archiver->shares_disk ? 2 * size + OWN_DISK_RESERVE : backup_space_needed(size),
    };

    pthread_mutex_lock(&archiver->fresh_mutex);
    backlog_take(backlog, &archiver->fresh);
    pthread_mutex_unlock(&archiver->fresh_mutex);
    detached_leave(&archiver->detached);
    return true;
}

static struct error *read_database(void *context,
                                   struct error *(*read)(const struct backend_reader *, void *), void *job)
{
    struct archiver *archiver = context;
    struct error *error = NULL;
    if (!enter(archiver)) return error_new(ERROR_CANCELED, "the member has stopped");
    if (archiver->is_reading_canceled)
        error = error_new(ERROR_TIMEOUT, "the directory did not respond");
    else if (archiver->reader.tx == NULL)
        error = backend_read_begin(archiver->config.backend, &archiver->reader);
    if (error == NULL) error = read(&archiver->reader, job);
    detached_leave(&archiver->detached);
    return error;
}

static void end_reading(void *context)
{
    struct archiver *archiver = context;
    if (!enter(archiver)) return;
    cancel_reading(archiver);
    archiver->is_reading_canceled = false;
    detached_leave(&archiver->detached);
}

static struct revision_period period_of(void *context, int64_t revision)
{
    return revision_clock_find(((struct archiver *)context)->config.clock, revision);
}

static void on_series_begun(void *context, const struct archive_series *series, const char *why,
                            int64_t lost_after)
{
    struct archiver *archiver = context;
    if (!enter(archiver)) return;
    const struct logger *logger = archiver->config.logger;
    if (why == NULL)
        log_info(logger, "continuing another member's archive series", LOG_STRING("path", series->path));
    else if (lost_after == 0)
        log_info(logger, "started a new archive series", LOG_STRING("path", series->path),
                 LOG_STRING("previous-series", why));
    else
        log_warn(logger, "the archive has a gap; started a new series", LOG_STRING("path", series->path),
                 LOG_INT("last-revision-before-gap", lost_after),
                 LOG_INT("first-revision-after-gap", series->changes[0].position.revision),
                 LOG_STRING("previous-series", why));
    metric_add(&archiver->health.gaps, lost_after != 0);
    detached_leave(&archiver->detached);
}

static void save_series_memory(void *context, const struct archive_series *series,
                               const struct series_memory *memory)
{
    struct archiver *archiver = context;
    free(archiver->series_path);
    archiver->series_path = mem_strdup(series->path);
    archiver->copied_rules = (struct timespec){0};
    if (!enter(archiver)) return;
    /* If this file cannot be written, a restart merely needs a new base snapshot. */
    if (member_is_in_place(archiver->config.member))
        error_free(series_memory_write(&archiver->memory_file, memory));
    detached_leave(&archiver->detached);
}

static void warn_of_loss(const struct logger *logger, const char *directory, const char *note_path)
{
    char *advice =
        mem_printf("if its volume is not mounted, mount it; if the loss was intended, delete %s", note_path);
    log_warn(logger, "the backup directory has lost its archive series", LOG_STRING("backup-dir", directory),
             LOG_STRING("advice", advice));
    free(advice);
}

void archiver_log_event(const struct logger *logger, const char *directory, enum archive_event event,
                        const char *text)
{
    switch (event) {
    case ARCHIVE_POINTS_REMOVED:
        log_warn(logger, "the archive gave up moments (restore points) to free disk space",
                 LOG_STRING("backup-dir", directory), LOG_STRING("detail", text));
        break;
    case ARCHIVE_LOST_UNSHIPPED:
        log_error(logger, "removed backups that were not shipped, to free disk space",
                  LOG_STRING("backup-dir", directory), LOG_STRING("error", text));
        break;
    case ARCHIVE_BACKUPS_REMOVED:
        log_info(logger, "removed redundant full backups to free disk space",
                 LOG_STRING("backup-dir", directory));
        break;
    case ARCHIVE_TRIAL_PASSED:
        log_info(logger, "the archive passed a trial restore", LOG_STRING("backup-dir", directory));
        break;
    case ARCHIVE_TRIAL_POSTPONED:
        log_info(logger, "could not finish a trial restore of the archive; will try again",
                 LOG_STRING("backup-dir", directory), LOG_STRING("error", text));
        break;
    case ARCHIVE_TRIAL_FAILED:
        log_error(logger, "the archive failed a trial restore; making a new base snapshot",
                  LOG_STRING("backup-dir", directory), LOG_STRING("error", text));
        break;
    case ARCHIVE_SERIES_LOST:
        warn_of_loss(logger, directory, text);
        break;
    case ARCHIVE_LOSS_ENDED:
        log_info(logger, "the lost archive series is back, or its loss was accepted",
                 LOG_STRING("backup-dir", directory));
        break;
    case ARCHIVE_GAP_FILLED:
        log_info(logger, "filled the gap in the archive series that has returned",
                 LOG_STRING("backup-dir", directory));
        break;
    }
}

static void log_archive_event(void *context, enum archive_event event, const char *text)
{
    struct archiver *archiver = context;
    if (!enter(archiver)) return;
    archiver_log_event(archiver->config.logger, archiver->directory, event, text);
    detached_leave(&archiver->detached);
}

bool archiver_is_same_disk(const char *one, const char *other)
{
    struct stat first, second;
    return stat(one, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev;
}

static bool are_files_in_place(struct archiver *archiver)
{
    if (!enter(archiver)) return false;
    bool are_in_place = member_is_in_place(archiver->config.member);
    detached_leave(&archiver->detached);
    return are_in_place;
}

/* Copies the member's file of rules and overrides into its series, if it has changed and ever had any. */
static struct error *copy_rules(struct archiver *archiver)
{
    struct stat status;
    if (archiver->series_path == NULL || stat(archiver->rules_path, &status) != 0) return NULL;
    if (memcmp(&status.st_mtim, &archiver->copied_rules, sizeof(status.st_mtim)) == 0) return NULL;
    if (!are_files_in_place(archiver)) return NULL;

    struct arena *arena = arena_new();
    struct buf content = {0};
    const Cetcdpb__Registers *rules;
    struct error *error = fs_read_file(fs_real(), archiver->rules_path, REGISTERS_BYTES_MAX, &content);
    if (error == NULL) error = registers_unpack_file(buf_bytes(&content), arena, &rules);
    if (error == NULL && rules->n_seen > 0)
        error = rule_copies_add(fs_real(), archiver->series_path, archiver->config.member_id,
                                buf_bytes(&content));
    if (error == NULL) archiver->copied_rules = status.st_mtim;
    buf_deinit(&content);
    arena_free(arena);
    return error;
}

static void run(void *context)
{
    struct archiver *archiver = context;
    for (bool is_last = false;;) {
        int64_t next = clock_monotonic() + MEMBER_ARCHIVE_INTERVAL;
        archiver->shares_disk = archiver_is_same_disk(archiver->directory, archiver->data_directory) ||
                                archiver_is_same_disk(archiver->directory, archiver->wal_directory);
        struct error *error = member_archive_step(archiver->archive);
        if (error == NULL) error_free(copy_rules(archiver)); /* after a failure, the next step tries again */
        if (!enter(archiver)) {
            error_free(error);
            return;
        }
        if (!error_is(error, ERROR_CANCELED)) set_write_failure(archiver, error == NULL ? NULL : error->text);
        detached_leave(&archiver->detached);
        error_free(error);

        if (is_last) return;
        is_last = detached_sleep(&archiver->detached, next - clock_monotonic());
    }
}

/* ---- the shipper's thread ---- */

static void log_shipping_state(void *context, const char *trouble)
{
    const struct archiver *archiver = context;
    if (trouble != NULL)
        log_error(archiver->config.logger, "failed to ship a backup",
                  LOG_STRING("backup-dir", archiver->directory), LOG_STRING("error", trouble));
    else
        log_info(archiver->config.logger, "shipping of backups has resumed",
                 LOG_STRING("backup-dir", archiver->directory));
}

/* ---- the loop's thread ---- */

/* Repeats the warning about a lost archive series, so that it stays in the member's report. Requires the
 * mutex, so that no reminder can follow the message that the loss has ended. */
static void remind_of_loss(struct archiver *archiver)
{
    if (metric_gauge_read(&archiver->health.has_lost_series) == 0 ||
        clock_monotonic() - archiver->reminded_at < REMINDER_INTERVAL)
        return;
    archiver->reminded_at = clock_monotonic();
    warn_of_loss(archiver->config.reminder, archiver->directory, archiver->note_path);
}

/* If the archiver's thread hangs in directory I/O, ends its read transaction, which keeps the database from
 * reusing pages. A busy mutex means that the thread is not in such I/O. */
static void watch_thread(struct loop *loop, struct loop_timer *timer)
{
    struct archiver *archiver = CONTAINER(timer, struct archiver, timer);
    loop_timer_set(loop, timer, clock_monotonic() + HANGS_AFTER / 10);
    if (pthread_mutex_trylock(&archiver->detached.mutex) != 0) return;
    if (clock_monotonic() - archiver->seen_at > HANGS_AFTER) {
        cancel_reading(archiver);
        set_write_failure(archiver, "the directory is not responding");
    }
    remind_of_loss(archiver);
    pthread_mutex_unlock(&archiver->detached.mutex);
}

uint64_t archiver_remembered_series(const char *member_directory, uint64_t member_id)
{
    char *path = mem_printf("%s/" MEMBER_ARCHIVE_SERIES_FILE, member_directory);
    uint64_t id = series_memory_read(&(const struct series_memory_file){path, member_id, ""}).ids[0];
    free(path);
    return id;
}

static struct member_archive *make_archive(struct archiver *archiver)
{
    const struct archiver_config *config = &archiver->config;
    uint64_t bytes_max = config->options->archive_max_bytes, quota = options_quota(config->options);
    if (bytes_max == 0)
        bytes_max =
            quota == 0 || quota > UINT64_MAX / QUOTAS_PER_ARCHIVE ? UINT64_MAX : QUOTAS_PER_ARCHIVE * quota;
    bool ships = archiver->shipper != NULL;
    return member_archive_new(&(const struct member_archive_config){
        .writer = {fs_real(), archiver->directory, config->cluster_id, config->member_id,
                   .file_age = ships ? config->options->backup_ship_interval : 0,
                   .replaced = archiver->config.restore.replaced,
                   .replaced_count = config->restore.replaced_count},
        .retention = {config->options->archive_retention, bytes_max, .awaits_shipping = ships},
        .memory = series_memory_read(&archiver->memory_file),
        .seed = (uint64_t)clock_wall() ^ config->member_id,
        .member = {collect_view_and_changes, read_database, end_reading, period_of, save_series_memory,
                   on_series_begun, log_archive_event, archiver},
        .health = &archiver->health,
    });
}

struct error *archiver_prepare(const struct options *options)
{
    if (*options->backup_ship_command == '\0') return NULL;
    struct error *error = ship_command_start(options->backup_ship_command, options->backup_dir,
                                             options->backup_ship_timeout, &prepared_command);
    return error == NULL ? NULL : error_wrap(error, "--backup-ship-command");
}

struct error *archiver_new(const struct archiver_config *config, struct archiver **out)
{
    const struct options *options = config->options;
    *out = NULL;
    if (*options->backup_dir == '\0') return NULL;

    struct archiver *archiver = mem_zalloc(1, sizeof(*archiver));
    archiver->config = *config;
    archiver->arena = arena_new();
    archiver->directory = arena_strdup(archiver->arena, options->backup_dir);
    archiver->data_directory = arena_strdup(archiver->arena, options->data_dir);
    archiver->wal_directory = arena_strdup(archiver->arena, options->wal_dir);
    archiver->memory_file =
        (struct series_memory_file){arena_printf(archiver->arena, "%s/" MEMBER_ARCHIVE_SERIES_FILE,
                                                 config->member->directory.member),
                                    config->member_id, archiver->directory};
    archiver->rules_path = arena_printf(archiver->arena, "%s/rules", config->member->directory.member);
    archiver->note_path = arena_printf(archiver->arena, "%s/" SERIES_LOST_NOTE, archiver->directory);
    metric_set(&archiver->health.fresh_at, read_clock(archiver));
    archiver->seen_at = clock_monotonic();
    archiver->timer.run = watch_thread;
    pthread_mutex_init(&archiver->fresh_mutex, NULL);
    detached_init(&archiver->detached, free_archiver, archiver);
    *out = archiver;

    if (prepared_command != NULL && ship_command_warning(prepared_command) != NULL)
        log_warn(config->logger, "--backup-ship-command may have lost its placeholder",
                 LOG_STRING("error", ship_command_warning(prepared_command)));
    if (prepared_command != NULL)
        TRY(shipper_new(prepared_command, archiver->directory, log_shipping_state, archiver,
                        &archiver->shipper));
    prepared_command = NULL;
    if (options->archive_retention == 0) return NULL;

    archiver->archive = make_archive(archiver);
    revision_clock_listen(config->clock,
                          &(const struct revision_listener){row_changed, entry_applied, begins_at, archiver});
    TRY(detached_start(&archiver->detached, "etcd-archive", run));
    loop_timer_set(config->loop, &archiver->timer, clock_monotonic());
    return NULL;
}

void archiver_free(struct archiver *archiver)
{
    if (archiver == NULL) return;
    loop_timer_clear(archiver->config.loop, &archiver->timer);
    detached_stop(&archiver->detached);
    detached_wait(&archiver->detached, STOP_WAIT);
    shipper_free(archiver->shipper);

    detached_abandon(&archiver->detached);
    cancel_reading(archiver);
    detached_release(&archiver->detached);
}

/* ---- metrics ---- */

void archiver_write_metrics(struct archiver *archiver, struct health_backups backups,
                            struct metrics_writer *writer)
{
    if (archiver == NULL) return;
    int64_t clock = clock_monotonic() + metric_gauge_read(&archiver->skipped);
    health_write_metrics(&archiver->health, archiver->archive != NULL, clock, backups, writer);
    shipper_write_metrics(archiver->shipper, writer);
}
