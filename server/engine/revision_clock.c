#include "server/engine/revision_clock.h"

#include "archive/format/rows.h"
#include "backend/observer.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/number.h"
#include "member/member.h"
#include "mvcc/revision.h"
#include "server/engine/rpc.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "rpc.pb-c.h"

#define TICK_INTERVAL (200 * MILLISECOND)
/* How long to wait after a save has failed. */
#define RETRY_INTERVAL (10 * SECOND)
#define BOOT_ID        "/proc/sys/kernel/random/boot_id"
/* The clock may rest after this long without a revision or a question. */
#define REST_AFTER MINUTE

/* The state of a write to member/times, which runs on libuv's thread pool. */
struct saving {
    uv_work_t work;
    bool is_under_way, has_failed;
    struct buf header, periods;
    uint64_t offset;  /* where the periods go in the file; 0: the file is replaced */
    int64_t revision; /* the newest revision in the file */
    int64_t at;       /* monotonic time of the last save */
    struct error *error;
};

struct revision_clock {
    struct revision_clock_config config;
    char *path;
    struct node_metrics *node;
    struct revision_listener listener;
    struct changes_mark start;
    int64_t revision; /* the newest revision seen; node thread only */

    struct loop_timer timer;
    struct rpc read;
    Etcdserverpb__MemberListRequest read_request;
    bool is_reading;
    int64_t read_at;        /* when the last linearizable read began, by the dater's steady clock */
    int64_t may_rest_until; /* TIME_REST_MAX after the member was last current, by the same clock */
    struct saving saving;

    pthread_mutex_t mutex; /* guards what follows */
    struct revision_dater dater;
    int64_t awake_until; /* by the dater's steady clock */
};

/* Returns the current time and raft role, as input for the dater. The caller holds the mutex, so that the
 * dater gets these inputs in chronological order. */
static struct dater_view view_of(struct revision_clock *clock)
{
    return (struct dater_view){
        .now = clock_wall(),
        .steady = clock_read(CLOCK_BOOTTIME),
        .is_published = metric_gauge_read(&clock->node->published) != 0,
        .has_leader = metric_gauge_read(&clock->node->has_leader) != 0,
    };
}

/* Puts off the next rest. The caller holds the mutex. */
static void stay_awake(struct revision_clock *clock, struct dater_view view)
{
    clock->awake_until = view.steady + REST_AFTER;
}

/* Whether the next read can wait. The caller holds the mutex. */
static bool is_resting(const struct revision_clock *clock, struct dater_view view)
{
    bool has_rare_heartbeats = clock->config.heartbeat_interval >= TIME_PRECISION;
    return has_rare_heartbeats && view.steady >= clock->awake_until && view.steady < clock->may_rest_until;
}

/* ---- observing the backend ---- */

static void row_changed(void *context, enum backend_bucket bucket, struct bytes key,
                        const struct bytes *value)
{
    struct revision_clock *clock = context;
    if (bucket == BUCKET_KEY && value != NULL) clock->revision = (int64_t)be64_get(key.data);
    if (clock->listener.row_changed == NULL || !changes_is_row_recorded(bucket, key, value == NULL)) return;
    const struct changes_operation operation = {value == NULL ? CHANGES_DELETE : CHANGES_PUT, bucket, key,
                                                value == NULL ? BYTES_EMPTY : *value};
    clock->listener.row_changed(clock->listener.context, &operation);
}

static void entry_applied(void *context, uint64_t index)
{
    struct revision_clock *clock = context;
    pthread_mutex_lock(&clock->mutex);
    const struct dater_view view = view_of(clock);
    if (clock->revision > revision_times_newest(&clock->dater.times)) stay_awake(clock, view);
    struct revision_period period = revision_dater_stamp(&clock->dater, view, clock->revision, index);
    pthread_mutex_unlock(&clock->mutex);
    const struct changes_entry entry = {{clock->revision, index}, period.earliest, .time = period.latest};
    if (clock->listener.entry_applied != NULL) clock->listener.entry_applied(clock->listener.context, &entry);
}

static struct error *restart_from_database(void *context)
{
    struct revision_clock *clock = context;
    struct backend_reader reader;
    int64_t compacted;
    TRY(backend_read_begin(clock->config.backend, &reader));
    struct error *error = rows_read_mark(&reader, &clock->start, &compacted);
    backend_read_end(&reader);
    if (error != NULL) return error;

    clock->revision = clock->start.position.revision;
    pthread_mutex_lock(&clock->mutex);
    revision_dater_fall_behind(&clock->dater);
    revision_dater_stamp(&clock->dater, view_of(clock), clock->revision, clock->start.position.index);
    pthread_mutex_unlock(&clock->mutex);
    if (clock->listener.begins_at != NULL) clock->listener.begins_at(clock->listener.context, &clock->start);
    return NULL;
}

/* ---- saving member/times ---- */

/* Encodes the next write to the file. Returns false if none is due. */
static bool prepare_saving(struct revision_clock *clock, bool is_last)
{
    struct saving *saving = &clock->saving;
    pthread_mutex_lock(&clock->mutex);
    if (clock->dater.needs_rewrite || saving->offset > REVISION_TIMES_FILE_SIZE) saving->offset = 0;
    if (saving->offset == 0 && !saving->has_failed) saving->revision = 0;

    bool has_news = revision_times_newest(&clock->dater.times) > saving->revision;
    int64_t interval = saving->has_failed ? RETRY_INTERVAL : has_news ? 0 : DATER_SAVE_INTERVAL;
    bool is_due = is_last || clock_monotonic() - saving->at >= interval;
    if (is_due) {
        buf_clear(&saving->header);
        buf_clear(&saving->periods);
        revision_times_write_header(&clock->dater.times, clock->config.member->cluster_id, &saving->header);
        revision_times_write(&clock->dater.times, saving->offset == 0 ? 0 : saving->revision,
                             &saving->periods);
        saving->revision = revision_times_newest(&clock->dater.times);
        saving->at = clock_monotonic();
        clock->dater.needs_rewrite = false;
    }
    pthread_mutex_unlock(&clock->mutex);
    return is_due;
}

/* Writes the periods first and the header last, because the header states the time up to which the periods
 * are complete. */
static struct error *write_file(struct saving *saving, const char *path)
{
    struct fs_file *file;
    bool is_new = saving->offset == 0;
    uint64_t offset = is_new ? saving->header.size : saving->offset;
    TRY(fs_open(fs_real(), path, is_new ? FS_WRITE | FS_CREATE | FS_TRUNCATE : FS_WRITE, &file));
    struct error *error = fs_file_pwrite(file, saving->periods.data, saving->periods.size, offset);
    if (error == NULL) error = fs_file_pwrite(file, saving->header.data, saving->header.size, 0);
    error_free(fs_file_close(file));
    saving->offset = offset + saving->periods.size;
    return error;
}

static void save(uv_work_t *work)
{
    struct revision_clock *clock = work->data;
    struct saving *saving = &clock->saving;
    saving->error = member_require_in_place(clock->config.member);
    if (saving->error != NULL) return;

    char *temporary = saving->offset == 0 ? mem_printf("%s.tmp", clock->path) : NULL;
    saving->error = write_file(saving, temporary != NULL ? temporary : clock->path);
    if (temporary != NULL && saving->error == NULL)
        saving->error = fs_rename(fs_real(), temporary, clock->path);
    free(temporary);
}

static void on_saved(uv_work_t *work, int status)
{
    struct revision_clock *clock = work->data;
    struct saving *saving = &clock->saving;
    (void)status;
    if (saving->error != NULL && !saving->has_failed)
        log_warn(clock->config.logger, "failed to save the times of revisions",
                 LOG_STRING("error", saving->error->text));
    saving->has_failed = saving->error != NULL;
    if (saving->has_failed) saving->offset = 0;
    error_free(saving->error);
    saving->is_under_way = false;
}

/* ---- the timer ---- */

static void on_read_done(struct rpc *rpc)
{
    struct revision_clock *clock = rpc->context;
    blob_unref(rpc->request.response);
    pthread_mutex_lock(&clock->mutex);
    if (rpc->request.error == API_OK) revision_dater_on_read(&clock->dater, view_of(clock), clock->read_at);
    pthread_mutex_unlock(&clock->mutex);
    clock->is_reading = false;
}

static void begin_read(struct revision_clock *clock, int64_t steady)
{
    clock->read = (struct rpc){
        .request = {.operation = NODE_MEMBER_LIST, .message = &clock->read_request, .internal = true},
        .loop = clock->config.loop,
        .done = on_read_done,
        .context = clock,
    };
    clock->is_reading = true;
    clock->read_at = steady;
    rpc_start(&clock->read, clock->config.engine);
}

static void on_clock_tick(struct loop *loop, struct loop_timer *timer)
{
    struct revision_clock *clock = CONTAINER(timer, struct revision_clock, timer);
    pthread_mutex_lock(&clock->mutex);
    const struct dater_view view = view_of(clock);
    bool is_current = revision_dater_tick(&clock->dater, view);
    if (is_current) clock->may_rest_until = view.steady + TIME_REST_MAX;
    bool needs_reads = view.is_published && !is_resting(clock, view);
    pthread_mutex_unlock(&clock->mutex);

    bool is_behind = needs_reads && !is_current;
    bool is_read_due = is_behind || (needs_reads && view.steady - clock->read_at >= DATER_READ_INTERVAL);
    if (is_read_due && !clock->is_reading && view.has_leader) begin_read(clock, view.steady);
    if (!clock->saving.is_under_way && prepare_saving(clock, false))
        clock->saving.is_under_way = uv_queue_work(loop_uv(loop), &clock->saving.work, save, on_saved) == 0;
    loop_timer_set(loop, timer, clock_next_multiple(is_behind ? TICK_INTERVAL / 10 : TICK_INTERVAL));
}

/* ---- the interface ---- */

/* Returns when the file last changed, or 0. Uses the later of mtime and ctime, because tools can set mtime
 * back, but not ctime. */
static int64_t file_change_time(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0) return 0;
    return max_int64(status.st_mtim.tv_sec * SECOND + status.st_mtim.tv_nsec,
                     status.st_ctim.tv_sec * SECOND + status.st_ctim.tv_nsec);
}

/* Returns a checksum of the host's boot id, or 0 if that cannot be read. */
static uint32_t read_boot(void)
{
    char id[40];
    FILE *file = fopen(BOOT_ID, "re");
    if (file == NULL) return 0;
    size_t size = fread(id, 1, sizeof(id), file);
    (void)fclose(file);
    return crc32c(0, id, size);
}

int64_t revision_clock_last_write(const char *data_directory, const char *wal_directory)
{
    struct datadir directory;
    char **names = NULL;
    size_t count = 0;
    datadir_init(&directory, data_directory, wal_directory);
    int64_t date = file_change_time(directory.database);
    error_free(fs_list(fs_real(), directory.wal, &names, &count));
    for (size_t i = 0; i < count; i++) {
        char *path = mem_printf("%s/%s", directory.wal, names[i]);
        date = max_int64(date, file_change_time(path));
        free(path);
    }
    fs_names_free(names, count);
    datadir_deinit(&directory);
    return count == 0 ? 0 : date;
}

struct error *revision_clock_new(const struct revision_clock_config *config, struct revision_clock **out)
{
    struct revision_clock *clock = mem_zalloc(1, sizeof(*clock));
    clock->config = *config;
    clock->path = mem_printf("%s/" REVISION_TIMES_FILE, config->member->directory.member);
    clock->node = engine_node_metrics(config->engine);
    clock->timer.run = on_clock_tick;
    clock->saving.work.data = clock;
    etcdserverpb__member_list_request__init(&clock->read_request);
    clock->read_request.linearizable = true;
    pthread_mutex_init(&clock->mutex, NULL);
    *out = clock;

    revision_times_load(&clock->dater.times, config->member->cluster_id, fs_real(), clock->path);
    revision_dater_start(&clock->dater, config->log, read_boot());
    /* for a damaged database, this happens once it is replaced */
    if (backend_damage(config->backend) == NULL) TRY(restart_from_database(clock));
    backend_observe(config->backend, &(const struct backend_observer){row_changed, entry_applied,
                                                                      restart_from_database, clock});
    loop_timer_set(config->loop, &clock->timer, clock_monotonic() + TICK_INTERVAL);
    return NULL;
}

void revision_clock_listen(struct revision_clock *clock, const struct revision_listener *listener)
{
    clock->listener = *listener;
    listener->begins_at(listener->context, &clock->start);
}

void revision_clock_stop(struct revision_clock *clock)
{
    loop_timer_clear(clock->config.loop, &clock->timer);
    while (clock->saving.is_under_way) loop_run_once(clock->config.loop, 10 * MILLISECOND);
}

void revision_clock_free(struct revision_clock *clock)
{
    backend_observe(clock->config.backend, NULL);
    prepare_saving(clock, true);
    save(&clock->saving.work);
    on_saved(&clock->saving.work, 0);
    buf_deinit(&clock->saving.header);
    buf_deinit(&clock->saving.periods);
    revision_times_deinit(&clock->dater.times);
    pthread_mutex_destroy(&clock->mutex);
    free(clock->path);
    free(clock);
}

bool revision_clock_is_current(struct revision_clock *clock)
{
    pthread_mutex_lock(&clock->mutex);
    const struct dater_view view = view_of(clock);
    stay_awake(clock, view);
    bool is_current = revision_dater_tick(&clock->dater, view);
    pthread_mutex_unlock(&clock->mutex);
    return is_current;
}

struct revision_period revision_clock_find(struct revision_clock *clock, int64_t revision)
{
    pthread_mutex_lock(&clock->mutex);
    struct revision_period period = revision_times_find(&clock->dater.times, revision);
    pthread_mutex_unlock(&clock->mutex);
    return period;
}

Cetcdpb__RevisionTimesResponse *revision_clock_answer(struct revision_clock *clock,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      struct arena *arena)
{
    pthread_mutex_lock(&clock->mutex);
    const struct dater_view view = view_of(clock);
    stay_awake(clock, view);
    revision_dater_tick(&clock->dater, view);
    /* Answer from a copy: this reads all periods, and the node's thread must not wait that long for the
     * mutex. */
    struct revision_times copy = clock->dater.times;
    copy.periods = mem_alloc((copy.count + 1) * sizeof(*copy.periods));
    if (copy.count > 0) memcpy(copy.periods, clock->dater.times.periods, copy.count * sizeof(*copy.periods));
    pthread_mutex_unlock(&clock->mutex);

    Cetcdpb__RevisionTimesResponse *response = revision_times_answer(&copy, request, view.now, arena);
    revision_times_deinit(&copy);
    return response;
}
