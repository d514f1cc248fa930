#include "sim/sim_member.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "bolt/bolt.h"
#include "member/image.h"
#include "member/log.h"
#include "member/marker_files.h"
#include "member/member.h"
#include "member/repair.h"
#include "member/restore.h"
#include "mvcc/stored_keys.h"
#include "wal/snap.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#define DATA_DIRECTORY "/member"
#define CLUSTER_TOKEN  "sim"
#define TOKEN_TTL      (100000000 * MILLISECOND) /* longer than any run */

enum { LONG_WRITES = 4 /* an operation on the whole database takes as long as this many writes */ };

/* A database that is read for another member, while this one keeps running. */
struct reading {
    struct reading *next;
    struct raft_message message;
    struct backend_reader reader;
    int64_t done;
};

struct sim_member {
    struct sim_member_options options;
    struct node_limits limits;
    struct rng rng;
    struct fs_sim *disk;
    struct member member; /* valid while it is up */
    uint64_t id, cluster_id;
    struct member_log log;
    struct node_config config;
    struct node *node;
    struct node_ready ready;
    int64_t now;

    struct {
        struct mail *oldest, **end;
    } writes;                           /* waiting log writes */
    int64_t writes_done;                /* when the current batch is durable; INT64_MAX: none */
    struct mail *writing;               /* current batch of log writes */
    struct backend_batch *batch;        /* current commit */
    struct raft_snapshot snapshot_file; /* saved after it; index 0: none */
    int64_t batch_done;
    struct {
        struct node_fetch *fetch; /* NULL: none with this number is running */
        int64_t done;
    } fetches[NODE_FETCHES];
    int64_t stalled_until;
    bool crawls; /* see sim_member_slow_down_database */

    const struct node_rebuild *part; /* entries that are being applied to `rebuild` */
    struct member_rebuild rebuild;
    int64_t part_done;

    /* Installing a received database: first the file is put in place, then the state is built from it. */
    uint64_t installing; /* index of the database; 0: none */
    bool is_in_place;
    struct mvcc_stored_keys *installed_keys; /* between the two steps */
    int64_t install_step;                    /* when the current one of these two steps is done */
    uint64_t index_before; /* the backend's previous index, which the state in memory still has */
    uint64_t installs, lives;
    bool no_pre_vote, no_check_quorum;

    struct reading *readings;

    /* Long runs */
    int64_t prolongs_next;               /* the time that the next work takes; 0: none was ordered */
    int64_t busy_until;                  /* the results of the last run wait until then; 0: they do not */
    struct node_request_queue held;      /* requests that were submitted meanwhile */
    struct raft_messages held_snapshots; /* the same for received snapshots */
};

/* Not a secure hash, but it depends on all bytes. Ids only need to be distinct and stable. */
static void digest(struct bytes data, uint8_t out[20])
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (size_t i = 0; i < data.size; i++) hash = (hash ^ data.data[i]) * UINT64_C(1099511628211);
    memset(out, 0, 20);
    be64_put(out, hash);
}

struct sim_member *sim_member_new(const struct sim_member_options *options, struct fs_sim *disk)
{
    struct sim_member *member = mem_zalloc(1, sizeof(*member));
    member->options = *options;
    member->limits = options->limits != NULL ? *options->limits : node_limits_default();
    member->disk = disk;
    TAILQ_INIT(&member->held);
    rng_init(&member->rng, options->seed);
    return member;
}

void sim_member_free(struct sim_member *member)
{
    if (member == NULL) return;
    assert(member->node == NULL);
    free(member);
}

bool sim_member_is_up(const struct sim_member *member)
{
    return member->node != NULL;
}

struct node *sim_member_node(struct sim_member *member)
{
    return member->node;
}

struct backend *sim_member_backend(struct sim_member *member)
{
    return member->node == NULL ? NULL : member->member.backend;
}

uint64_t sim_member_id(const struct sim_member *member)
{
    return member->id;
}

uint64_t sim_member_cluster_id(const struct sim_member *member)
{
    return member->cluster_id;
}

int64_t sim_member_origin(const struct sim_member *member)
{
    return member->member.recovery.origin;
}

const struct sim_member_options *sim_member_options(const struct sim_member *member)
{
    return &member->options;
}

bool sim_member_imitates_etcd(const struct sim_member *member)
{
    return member->config.imitates_etcd;
}

bool sim_member_is_removed(const struct sim_member *member)
{
    return member->node != NULL && member->ready.removed;
}

bool sim_member_was_removed(const struct sim_member *member)
{
    return member->ready.removed;
}

struct fs_sim *sim_member_disk(struct sim_member *member)
{
    return member->disk;
}

int64_t sim_member_now(const struct sim_member *member)
{
    return member->now;
}

uint64_t sim_member_consistent_index(const struct sim_member *member)
{
    return member->installing != 0 ? member->index_before : backend_consistent_index(member->member.backend);
}

uint64_t sim_member_installs(const struct sim_member *member)
{
    return member->installs;
}

bool sim_member_is_installing(const struct sim_member *member)
{
    return member->installing != 0;
}

bool sim_member_is_reading(const struct sim_member *member)
{
    return member->readings != NULL;
}

uint64_t sim_member_lives(const struct sim_member *member)
{
    return member->lives;
}

/* ---- start ---- */

static uint64_t wall_ms(int64_t now)
{
    return UINT64_C(1700000000000) + (uint64_t)(now / MILLISECOND);
}

static bool reclaim_raft(void *context)
{
    struct sim_member *member = context;
    uint64_t one_in = member->options.long_one_in;
    int64_t time = member->prolongs_next;
    if (time == 0 && one_in != 0 && rng_chance(&member->rng, 1, one_in))
        time = 1 + (int64_t)rng_below(&member->rng, (uint64_t)(3 * SECOND) >> rng_below(&member->rng, 6));
    member->prolongs_next = 0;
    if (time != 0) member->busy_until = member->now + time;
    return member->busy_until != 0;
}

static uint64_t standing_clock(void *context)
{
    (void)context;
    return 1;
}

static void configure(struct sim_member *member, struct node_config *config)
{
    static const char *const client_urls[] = {"http://127.0.0.1:2379"};
    *config = (struct node_config){
        .member_id = member->member.id,
        .cluster_id = member->member.cluster_id,
        .tick = 100 * MILLISECOND,
        .election_ticks = 10,
        .pre_vote = !member->no_pre_vote,
        .no_check_quorum = member->no_check_quorum,
        .repairs = member->options.repairs,
        .asks_peer_views = true,
        .snapshot_count = member->options.snapshot_count != 0 ? member->options.snapshot_count : 10000,
        .catch_up_entries = member->options.catch_up_entries != 0 ? member->options.catch_up_entries : 50,
        .backend_batch_interval = 100 * MILLISECOND,
        .backend_batch_limit =
            member->options.backend_batch_limit != 0 ? member->options.backend_batch_limit : 10000,
        .watch_progress_interval = member->options.watch_progress_interval != 0
                                       ? member->options.watch_progress_interval
                                       : 600000 * MILLISECOND,
        .limits = member->limits,
        .name = member->options.name,
        .client_urls = client_urls,
        .client_url_count = 1,
        .version = SIM_MEMBER_VERSION,
        .sha1 = digest,
        .simple_tokens = true,
        .token_ttl = TOKEN_TTL,
        .seed = rng_next(&member->rng),
        .lease_checkpoint_interval = member->options.lease_checkpoint_interval,
        .logger = member->options.logger,
        .observer = member->options.observer,
        .now = member->options.observer != NULL ? standing_clock : NULL,
        .reclaim_raft = reclaim_raft,
        .stand_in_context = member,
    };
}

static struct error *load(void *context, const struct member_options *options)
{
    struct sim_member *member = context;
    TRY(member_open(options, &member->member));
    member->id = member->member.id;
    member->cluster_id = member->member.cluster_id;
    configure(member, &member->config);
    uint64_t plain_one_in = member->options.plain_one_in;
    member->config.shortcuts =
        member->options.shortcuts && (plain_one_in == 0 || !rng_chance(&member->rng, 1, plain_one_in));
    member->config.fast_election = member->config.shortcuts;
    if (member->config.shortcuts && member->config.seed % 2 == 0) {
        member->config.small_batch_bytes = 256 << 10;
        member->config.small_batch_delay = 900 * MILLISECOND;
    }
    member->config.imitates_etcd = member->options.imitates_etcd && !member->config.shortcuts;
    return node_new(&member->config, &member->member.recovery, member->now, wall_ms(member->now),
                    &member->node);
}

struct error *sim_member_start(struct sim_member *member, int64_t now)
{
    struct fs *fs = fs_sim_fs(member->disk);
    struct member_options open = {
        .name = member->options.name,
        .data_directory = DATA_DIRECTORY,
        .wal_directory = "",
        .initial_cluster = member->options.initial_cluster,
        .initial_cluster_token = CLUSTER_TOKEN,
        .initial_advertise_peer_urls = member->options.peer_urls,
        .initial_cluster_exists = member->options.bootstrap != NULL,
        .bootstrap = member->options.bootstrap,
        .force_new_cluster = member->options.force_new_cluster,
        .fs = fs,
        .logger = member->options.logger,
        .sha1 = digest,
        .wal_segment_size = member->options.wal_segment_size,
        .log_bytes = member->limits.log_memory_bytes,
    };
    assert(member->node == NULL);
    member->now = now;
    struct error *error = load(member, &open);
    if (member->options.repairs && member_is_damage(error))
        error = member_load_damaged(&open, &member->member, error, load, member);
    if (error == NULL) error = member_begin(&member->member);
    if (error != NULL) {
        node_free(member->node);
        member->node = NULL;
        error_free(member_close(&member->member));
        return error;
    }
    member->log = (struct member_log){
        .member = &member->member,
        .wal = member->member.wal,
        .snap = {.fs = fs, .logger = member->options.logger},
        .snap_directory = member->member.directory.snap,
    };
    member->writes.oldest = NULL;
    member->writing = NULL;
    member->batch = NULL;
    member->writes_done = member->batch_done = member->install_step = INT64_MAX;
    memset(member->fetches, 0, sizeof(member->fetches));
    member->part_done = INT64_MAX;
    member->stalled_until = 0;
    member->installing = 0;
    member->lives++;
    member->ready = (struct node_ready){.wake_at = now};
    return NULL;
}

/* ---- the disks ---- */

static int64_t some_time(struct sim_member *member, int64_t average)
{
    return 1 + (int64_t)rng_below(&member->rng, (uint64_t)average * 2);
}

static int64_t write_time(struct sim_member *member)
{
    return some_time(member, member->options.write_time != 0 ? member->options.write_time : MILLISECOND);
}

static int64_t long_time(struct sim_member *member, int64_t average)
{
    return average == 0 ? write_time(member) * LONG_WRITES : some_time(member, average);
}

/* The node deals with damage. */
static struct error *unless_damage(const struct sim_member *member, struct error *error)
{
    return member->options.repairs ? error_ignore(ERROR_CORRUPT, error) : error;
}

static void begin_writing(struct sim_member *member)
{
    if (member->writing != NULL || member->writes.oldest == NULL) return;
    member->writing = member->writes.oldest;
    member->writes.oldest = NULL;
    member->writes_done = member->now + write_time(member);
}

/* The data reaches the disk only at the end of the write's duration. After a crash before that, nothing was
 * written; after it, the disk decides what survives. If the write fails, the member goes down, and only then
 * are the writes returned, so that nobody can mistake them for durable. */
static struct error *end_writing(struct sim_member *member)
{
    member->writes_done = INT64_MAX;
    TRY(member_log_write(&member->log, member->writing));
    struct mail *mail = member->writing;
    member->writing = NULL;
    while (mail != NULL) {
        struct node_log_write *write = (struct node_log_write *)(void *)mail;
        mail = mail->next;
        node_log_persisted(member->node, write);
    }
    return NULL;
}

static struct error *end_commit(struct sim_member *member)
{
    struct backend_batch *batch = member->batch;
    member->batch = NULL;
    member->batch_done = INT64_MAX;
    struct error *error = backend_commit(member->member.backend, batch);
    if (error == NULL)
        error = snap_save(&member->log.snap, member->log.snap_directory, &member->snapshot_file);
    raft_snapshot_deinit(&member->snapshot_file);
    return error_first(unless_damage(member, error), node_backend_committed(member->node, batch));
}

static void begin_fetches(struct sim_member *member)
{
    for (struct mail *mail = member->ready.fetches; mail != NULL; mail = mail->next) {
        struct node_fetch *fetch = CONTAINER(mail, struct node_fetch, mail);
        assert(member->fetches[fetch->number].fetch == NULL);
        member->fetches[fetch->number].fetch = fetch;
        member->fetches[fetch->number].done =
            MAX(member->now, member->stalled_until) + long_time(member, member->options.fetch_time);
    }
}

static struct error *end_fetches(struct sim_member *member)
{
    for (size_t i = 0; i < NODE_FETCHES; i++) {
        struct node_fetch *fetch = member->fetches[i].fetch;
        if (fetch != NULL && member->crawls) fetch->pages.progress++;
        if (fetch == NULL || member->fetches[i].done > member->now) continue;
        member->fetches[i].fetch = NULL;
        TRY(backend_fetch(member->member.backend, &fetch->pages));
        node_fetched(member->node, fetch);
    }
    return NULL;
}

static struct error *end_part(struct sim_member *member)
{
    member->part_done = INT64_MAX;
    struct error *error = member_rebuild(&member->rebuild, &member->member, &member->config, member->part);
    node_rebuilt(member->node, error == NULL);
    return unless_damage(member, error);
}

static void begin_install(struct sim_member *member)
{
    assert(member->batch == NULL && member->installing == 0);
    member->installing = member->ready.install;
    member->index_before = backend_consistent_index(member->member.backend);
    member->is_in_place = false;
    member->install_step = member->now + long_time(member, member->options.install_time);
}

static struct error *put_in_place(struct sim_member *member)
{
    if (member->part_done != INT64_MAX) TRY(end_part(member)); /* one thread does both */
    member_rebuild_abandon(&member->rebuild, &member->member);
    struct error *error = member_install(&member->member, member->installing, &member->installed_keys);
    member->is_in_place = true;
    member->install_step = member->now + long_time(member, member->options.install_time);
    return error;
}

static struct error *continue_install(struct sim_member *member)
{
    struct node_state *state = NULL;
    struct mvcc_stored_keys *keys = member->installed_keys;
    member->installed_keys = NULL;
    struct error *error = member->is_in_place
                              ? node_state_open(&member->config, member->member.backend, keys, &state)
                              : put_in_place(member);
    if (error_is(error, ERROR_CORRUPT))
        node_install_failed(member->node, error);
    else if (error == NULL && state != NULL)
        node_installed(member->node, state);
    else
        return error;

    node_state_free(state);
    member->installing = 0;
    member->install_step = INT64_MAX;
    member->installs += error == NULL;
    return unless_damage(member, error);
}

static struct error *write_file(struct fs *fs, const char *path, struct bytes content)
{
    struct fs_file *file = NULL;
    TRY(fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file));
    struct error *error = fs_file_pwrite(file, content.data, content.size, 0);
    return error_first(error, fs_file_close(file));
}

struct error *sim_member_receive(struct sim_member *member, const struct raft_message *message,
                                 struct blob *image)
{
    const char *directory = member->member.directory.snap;
    struct fs *fs = member->log.snap.fs;
    char *path = mem_printf("%s/tmp%llu", directory, (unsigned long long)message->snapshot->index);
    struct error *error = write_file(fs, path, blob_bytes(image));
    if (error == NULL) error = member_check_image(fs, path, message->snapshot, false, member->options.logger);
    if (error == NULL)
        error = snap_receive_database(&member->log.snap, directory, path, message->snapshot->index);
    if (error != NULL) error_free(fs_remove(fs, path));
    free(path);
    if (error == NULL && member->busy_until != 0) {
        struct raft_message copy = {0};
        raft_message_copy(&copy, message);
        raft_messages_append(&member->held_snapshots, copy);
    } else if (error == NULL) {
        error = node_message(member->node, message);
    }
    member->ready.more = true;
    return error;
}

/* ---- running ---- */

static void take_replies(struct sim_member *member)
{
    for (struct mail *mail = member->ready.replies; mail != NULL;) {
        struct node_request *request = (struct node_request *)(void *)mail;
        mail = mail->next;
        member->options.on_reply(member->options.context, request);
    }
    for (struct mail *mail = member->ready.watch_messages; mail != NULL;) {
        struct watch_message *message = (struct watch_message *)(void *)mail;
        mail = mail->next;
        member->options.on_watch(member->options.context, message);
    }
    member->ready.replies = member->ready.watch_messages = NULL;
}

static void take_peer_messages(struct sim_member *member, bool send)
{
    for (struct mail *mail = member->ready.peer_messages; mail != NULL;) {
        struct node_peer_message *out = (struct node_peer_message *)(void *)mail;
        mail = mail->next;
        if (send) member->options.on_peer_message(member->options.context, &out->message);
        raft_message_deinit(&out->message);
        free(out);
    }
    member->ready.peer_messages = NULL;
}

static struct error *append_chunk(void *context, struct bytes chunk)
{
    buf_append_bytes(context, chunk);
    return NULL;
}

/* Reads the current state, however long it takes. */
static struct error *begin_reading(struct sim_member *member, struct raft_message *message, int64_t done)
{
    struct reading *reading = mem_zalloc(1, sizeof(*reading));
    uint64_t index = message->snapshot->index, found = 0;
    struct error *error = backend_read_begin(member->member.backend, &reading->reader);
    if (error == NULL) error = backend_reader_index(&reading->reader, &found);
    if (error != NULL) {
        backend_read_end(&reading->reader);
        free(reading);
        node_snapshot_reported(member->node, message->to, false);
        return unless_damage(member, error);
    }
    reading->message = raft_message_take(message);
    reading->done = done;
    reading->next = member->readings;
    member->readings = reading;
    if (found == index) return NULL;
    return error_new(ERROR_CORRUPT, "a snapshot at index %llu is to be sent with an image at %llu",
                     (unsigned long long)index, (unsigned long long)found);
}

static void reading_free(struct reading *reading)
{
    backend_read_end(&reading->reader);
    raft_message_deinit(&reading->message);
    free(reading);
}

static struct error *end_reading(struct sim_member *member, struct reading *reading)
{
    struct buf content = {0};
    struct error *error = bolt_write_to(reading->reader.tx, append_chunk, &content);
    if (error == NULL) {
        struct blob *image = blob_from(buf_bytes(&content));
        member->options.on_snapshot(member->options.context, &reading->message, image);
        blob_unref(image);
    } else {
        node_snapshot_reported(member->node, reading->message.to, false);
    }
    buf_deinit(&content);
    reading_free(reading);
    return unless_damage(member, error);
}

static struct error *end_readings(struct sim_member *member)
{
    for (struct reading **at = &member->readings; *at != NULL;) {
        struct reading *reading = *at;
        if (reading->done > member->now) {
            at = &reading->next;
            continue;
        }
        *at = reading->next;
        TRY(end_reading(member, reading));
    }
    return NULL;
}

static void drop_readings(struct sim_member *member)
{
    struct reading *reading;
    while ((reading = member->readings) != NULL) {
        member->readings = reading->next;
        reading_free(reading);
    }
}

static struct error *take_snapshots(struct sim_member *member, bool send)
{
    struct error *error = NULL;
    if (member->ready.snapshots == NULL) return NULL;
    int64_t done = member->now + long_time(member, member->options.read_time);
    for (struct mail *mail = member->ready.snapshots; mail != NULL;) {
        struct node_peer_message *out = (struct node_peer_message *)(void *)mail;
        mail = mail->next;
        if (send && error == NULL) error = begin_reading(member, &out->message, done);
        raft_message_deinit(&out->message);
        free(out);
    }
    member->ready.snapshots = NULL;
    return error;
}

static void append_writes(struct sim_member *member, struct mail *mail)
{
    if (mail == NULL) return;
    if (member->writes.oldest == NULL) member->writes.end = &member->writes.oldest;
    *member->writes.end = mail;
    while (mail->next != NULL) mail = mail->next;
    member->writes.end = &mail->next;
}

static struct error *collect(struct sim_member *member)
{
    node_collect(member->node, &member->ready);
    take_replies(member);
    append_writes(member, member->ready.log_writes);
    assert(member->ready.peer_messages == NULL || member->options.on_peer_message != NULL);
    take_peer_messages(member, true);
    TRY(take_snapshots(member, true));
    if (member->ready.batch != NULL) {
        member->batch = member->ready.batch;
        member->batch_done = MAX(member->now, member->stalled_until) + write_time(member);
    }
    if (member->ready.snapshot_file != NULL)
        raft_snapshot_copy(&member->snapshot_file, member->ready.snapshot_file);
    begin_fetches(member);
    if (member->ready.rebuild != NULL) {
        member->part = member->ready.rebuild;
        member->part_done = member->now + write_time(member);
    }
    if (member->ready.install != 0) begin_install(member);
    return NULL;
}

/* ---- long runs ---- */

static void submit_held(struct sim_member *member)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&member->held)) != NULL) {
        TAILQ_REMOVE(&member->held, request, node.link);
        node_submit(member->node, request);
    }
}

static void refer_held(struct sim_member *member)
{
    struct node_request_queue requests = TAILQ_HEAD_INITIALIZER(requests);
    struct node_request *request;
    TAILQ_CONCAT(&requests, &member->held, node.link);
    while ((request = TAILQ_FIRST(&requests)) != NULL) {
        TAILQ_REMOVE(&requests, request, node.link);
        if (node_stand_in_refers(member->node, request, member->now))
            member->options.on_reply(member->options.context, request);
        else
            TAILQ_INSERT_TAIL(&member->held, request, node.link);
    }
}

static struct error *stand_in(struct sim_member *member)
{
    struct node_ready ready;
    member->ready.more = false;
    node_stand_in_begin(member->node, member->now);
    if (member->writes_done <= member->now) TRY(end_writing(member));
    refer_held(member);
    TRY(node_stand_in_end(member->node, &ready));
    member->ready.wake_at = ready.wake_at;
    member->ready.peer_messages = ready.peer_messages;
    append_writes(member, ready.log_writes);
    take_peer_messages(member, true);
    begin_writing(member);
    return end_readings(member);
}

/* The run returns, and the next one begins with what has waited. */
static struct error *end_long_run(struct sim_member *member)
{
    member->busy_until = 0;
    TRY(collect(member));
    node_tick(member->node, member->now, wall_ms(member->now));
    for (size_t i = 0; i < member->held_snapshots.count; i++)
        error_free(node_message(member->node, &member->held_snapshots.items[i]));
    raft_messages_deinit(&member->held_snapshots);
    submit_held(member);
    return NULL;
}

void sim_member_prolong_next(struct sim_member *member, int64_t time)
{
    member->prolongs_next = time;
}

bool sim_member_is_busy(const struct sim_member *member)
{
    return member->busy_until != 0;
}

/* ---- runs and requests ---- */

/* Releases everything in memory. Unfinished writes are dropped: their data was never written. */
static void fall(struct sim_member *member)
{
    member->busy_until = 0;
    raft_messages_deinit(&member->held_snapshots);
    node_stop(member->node);
    submit_held(member);
    node_collect(member->node, &member->ready);
    take_replies(member);
    take_peer_messages(member, false);
    error_free(take_snapshots(member, false));
    append_writes(member, member->ready.log_writes);
    struct mail *lists[] = {member->writing, member->writes.oldest};
    for (size_t i = 0; i < 2; i++)
        for (struct mail *mail = lists[i]; mail != NULL;) {
            struct node_log_write *write = (struct node_log_write *)(void *)mail;
            mail = mail->next;
            node_log_persisted(member->node, write);
        }
    member->writing = member->writes.oldest = NULL;
    if (member->ready.batch != NULL) member->batch = member->ready.batch;
    if (member->batch != NULL) error_free(node_backend_committed(member->node, member->batch));
    /* Returning the writes may have produced replies to them. */
    node_collect(member->node, &member->ready);
    assert(member->ready.replies == NULL);
    /* Streams end if the batch has revealed damage. No callback may see a node that takes lost writes for durable. */
    for (struct mail *mail = member->ready.watch_messages, *next; mail != NULL; mail = next) {
        next = mail->next;
        watch_message_free((struct watch_message *)(void *)mail);
    }
    take_peer_messages(member, false);
    error_free(take_snapshots(member, false));
    drop_readings(member);
    member_rebuild_abandon(&member->rebuild, &member->member);
    raft_snapshot_deinit(&member->snapshot_file);
    mvcc_stored_keys_free(member->installed_keys);
    member->installed_keys = NULL;
    node_free(member->node);
    member->node = NULL;
    member->member.recovery.log = NULL;
    error_free(member_close(&member->member));
}

static void power_off(struct sim_member *member)
{
    if (member->node == NULL) return;
    fs_sim_power_off(member->disk);
    fall(member);
}

int64_t sim_member_next(const struct sim_member *member)
{
    if (member->node == NULL) return INT64_MAX;
    if (member->ready.more) return member->now;
    int64_t next = member->ready.wake_at;
    if (member->writes_done < next) next = member->writes_done;
    for (const struct reading *reading = member->readings; reading != NULL; reading = reading->next)
        if (reading->done < next) next = reading->done;
    if (member->busy_until != 0) return member->busy_until < next ? member->busy_until : next;
    if (member->batch_done < next) next = member->batch_done;
    for (size_t i = 0; i < NODE_FETCHES; i++)
        if (member->fetches[i].fetch != NULL) next = MIN(next, member->fetches[i].done);
    if (member->part_done < next) next = member->part_done;
    if (member->install_step < next) next = member->install_step;
    return next;
}

static struct error *run(struct sim_member *member)
{
    if (member->options.never_heals && node_is_rejoining(member->node))
        return error_new(ERROR_FENCED, "it has lost entries that it had acknowledged");
    if (member->busy_until > member->now) return stand_in(member);
    if (member->busy_until != 0)
        TRY(end_long_run(member));
    else
        node_tick(member->node, member->now, wall_ms(member->now));
    if (member->writes_done <= member->now) TRY(end_writing(member));
    if (member->batch_done <= member->now) TRY(end_commit(member));
    TRY(end_fetches(member));
    if (member->part_done <= member->now) TRY(end_part(member));
    if (member->install_step <= member->now) TRY(continue_install(member));
    TRY(end_readings(member));
    bool is_brief = member->options.long_one_in != 0 && rng_chance(&member->rng, 1, 2);
    TRY(is_brief ? node_run_briefly(member->node) : node_run(member->node));
    if (!member->options.repairs && member->installing == 0 && backend_damage(member->member.backend) != NULL)
        return error_new(ERROR_CORRUPT, "%s", backend_damage(member->member.backend));
    if (node_unforeseen_pages(member->node) > 0)
        return error_new(ERROR_INVALID, "it has waited for a page that no dry run had asked for");
    if (member->busy_until != 0) return stand_in(member);
    TRY(collect(member));
    begin_writing(member);
    return NULL;
}

struct error *sim_member_run(struct sim_member *member, int64_t now)
{
    assert(member->node != NULL && now >= member->now);
    member->now = now;
    struct error *error = run(member);
    if (error_is(error, ERROR_FENCED)) {
        struct error *reason = error;
        error = marker_fence(&member->member, reason->text);
        error_free(reason);
    }
    if (error != NULL) power_off(member);
    return error;
}

struct error *sim_member_defragment(struct sim_member *member)
{
    bool is_fatal;
    struct error *error = backend_defragment(member->member.backend, &is_fatal);
    if (error == NULL) {
        error = node_backend_replaced(member->node);
        is_fatal = error != NULL;
    }
    if (is_fatal) power_off(member);
    return error;
}

void sim_member_submit(struct sim_member *member, struct node_request *request)
{
    if (member->busy_until != 0)
        TAILQ_INSERT_TAIL(&member->held, request, node.link);
    else
        node_submit(member->node, request);
    member->ready.more = true;
}

/* A request that is held is canceled as soon as it is submitted. */
void sim_member_cancel(struct sim_member *member, struct node_request *request)
{
    struct node_request *held = TAILQ_FIRST(&member->held);
    while (held != NULL && held != request) held = TAILQ_NEXT(held, node.link);
    if (held != NULL) {
        TAILQ_REMOVE(&member->held, request, node.link);
        node_submit(member->node, request);
    }
    node_cancel(member->node, request);
    member->ready.more = true;
}

void sim_member_message(struct sim_member *member, const struct raft_message *message)
{
    error_free(node_message(member->node, message));
    member->ready.more = true;
}

void sim_member_wake(struct sim_member *member)
{
    member->ready.more = true;
}

void sim_member_set_safeguards(struct sim_member *member, bool pre_vote, bool check_quorum)
{
    member->no_pre_vote = !pre_vote;
    member->no_check_quorum = !check_quorum;
}

void sim_member_set_write_time(struct sim_member *member, int64_t write_time)
{
    member->options.write_time = write_time;
}

void sim_member_stall_database(struct sim_member *member, int64_t until)
{
    member->stalled_until = until;
    member->crawls = false;
}

void sim_member_slow_down_database(struct sim_member *member, int64_t until)
{
    member->stalled_until = until;
    member->crawls = true;
}

void sim_member_set_plain(struct sim_member *member, uint64_t one_in)
{
    member->options.plain_one_in = one_in;
}

struct error *sim_member_purge(struct sim_member *member)
{
    enum { MAX_WALS = 2, MAX_SNAPSHOTS = 2 };
    struct node_status status;
    node_status(member->node, &status);
    int64_t saved = metric_gauge_read(&node_metrics(member->node)->saved_snapshot);
    return member_purge(&member->member, MAX_WALS, MAX_SNAPSHOTS, (uint64_t)saved, status.applied);
}

/* ---- other data directories ---- */

struct fs_sim *sim_member_set_disk(struct sim_member *member, struct fs_sim *disk)
{
    struct fs_sim *former = member->disk;
    assert(member->node == NULL);
    member->disk = disk;
    return former;
}

void sim_member_swap_disks(struct sim_member *one, struct sim_member *other)
{
    uint64_t id = one->id;
    one->id = other->id;
    other->id = id;
    sim_member_set_disk(one, sim_member_set_disk(other, one->disk));
}

struct error *sim_member_restore(struct sim_member *member, struct sim_member *source)
{
    const struct restore_options options = {
        .snapshot = "/snapshot.db",
        .name = member->options.name,
        .data_directory = DATA_DIRECTORY,
        .wal_directory = "",
        .initial_cluster = member->options.initial_cluster,
        .initial_cluster_token = CLUSTER_TOKEN,
        .initial_advertise_peer_urls = member->options.peer_urls,
        .skip_hash_check = true,
        .fs = fs_sim_fs(member->disk),
        .logger = member->options.logger,
        .sha1 = digest,
    };
    struct backend_reader reader;
    struct buf content = {0};
    TRY(backend_read_begin(source->member.backend, &reader));
    struct error *error = bolt_write_to(reader.tx, append_chunk, &content);
    backend_read_end(&reader);
    if (error == NULL) error = write_file(options.fs, options.snapshot, buf_bytes(&content));
    buf_deinit(&content);
    return error != NULL ? error : member_restore(&options);
}

/* ---- stopping and crashing ---- */

void sim_member_crash(struct sim_member *member, enum fs_sim_crash_mode mode)
{
    power_off(member);
    fs_sim_crash(member->disk, mode);
}

void sim_member_kill(struct sim_member *member)
{
    power_off(member);
    fs_sim_kill(member->disk);
}

void sim_member_begin_stop(struct sim_member *member)
{
    node_stop(member->node);
}

bool sim_member_is_settled(struct sim_member *member)
{
    if (member->busy_until != 0 || member->writing != NULL || member->writes.oldest != NULL ||
        member->batch != NULL)
        return false;
    /* As in the server, nothing more is committed to a database that needs repair. */
    return !fitness_allows(node_fitness(member->node), MAY_APPLY) ||
           backend_pending_operations(member->member.backend) == 0;
}

struct error *sim_member_stop(struct sim_member *member, int64_t now)
{
    sim_member_begin_stop(member);
    while (!sim_member_is_settled(member)) {
        TRY(sim_member_run(member, now));
        int64_t next = sim_member_next(member);
        if (next > now) now = next;
    }
    fall(member);
    return NULL;
}
