#include "archive/write/follow.h"

#include "api/message.h"
#include "archive/format/rows.h"
#include "archive/write/live_keys.h"
#include "base/error_combine.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/rng.h"
#include "lease/lessor.h"
#include "member/backup.h"
#include "member/datadir.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define SLOW_POLL_INTERVAL (5 * SECOND) /* for leases, users and the size */
#define CHECKSUM_INTERVAL  (10 * MINUTE)
/* An outage longer than this ends the session: the cluster may have been restored while a proxy kept the
 * watch open. No restore fits into a shorter outage. */
#define OUTAGE_MIN (2 * SECOND)
/* A watch that is behind, or a snapshot, is given up after this long without data. */
#define SILENCE_MAX (30 * SECOND)
#define PAUSE_MAX   (8 * SECOND)

enum { REMEMBERED = 1000, REPEATED_MIN = 100 };

struct known_lease {
    int64_t id;
    bool is_listed;
    UT_hash_handle hh;
};

/* The cluster's revision and id, and when they were polled. */
struct poll {
    int64_t clock, time, revision;
    uint64_t cluster;
};

struct session {
    bool is_open;
    struct buf entries;              /* received, but not yet written */
    struct changes_mark mark;        /* the state after `entries` */
    struct changes_position written; /* the state before `entries`: the writer's tail */
    struct poll complete;            /* the last poll up to which all changes have arrived */
    /* The next revision expected from the watch. Those up to `mark` are only compared with the series. */
    int64_t next_revision;
    struct poll poll;
    int64_t heard_at, slow_poll_at, flushed_at; /* monotonic; flushed_at is `complete` at the last write */
    int64_t compacted;
    struct known_lease *leases;
    bool has_listed_leases;
    struct fs_output base; /* the base snapshot being received; its file is NULL if none is */
    /* The index at which the base was requested, and the times at which it began to arrive. */
    struct changes_mark base_at;
};

struct follow {
    struct follow_config config;
    struct follow_cluster cluster;
    struct series_manager_view view;
    struct rng rng;
    struct arena *arena; /* reset after each call from the owner */
    struct series_manager *manager;
    struct writer *writer; /* NULL: there is no series */
    struct fs_file *lock;
    uint64_t left_series; /* the id of a series that cannot be continued */
    uint64_t told_series;
    /* The last revisions of the series. */
    struct remembered {
        int64_t revision;
        uint32_t digest, sum; /* hashes of the revision's last row and of all its rows; 0: unknown */
    } remembered[REMEMBERED];
    uint64_t auth_revision, raft_index; /* as a session last saw them */
    /* Readings of the monotonic clock, and the pause before the next retry. */
    int64_t checksum_at, retry_at, pause;
    int64_t returned_at;    /* when the last call from the owner returned */
    int64_t restored_until; /* until then, the cluster counts as newly restored */
    bool has_new_users, has_begun, has_failed, has_told_base;
    struct error *failure; /* why following could not begin; follow_step returns it */
    struct session session;
};

static void tell(struct follow *follow, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void tell(struct follow *follow, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    follow->cluster.tell(follow->cluster.context, buf_string(&text));
    buf_deinit(&text);
}

static void tell_event(void *follow, enum archive_event event, const char *text)
{
    if (event == ARCHIVE_POINTS_REMOVED) tell(follow, "disk space is low: %s", text);
    if (event == ARCHIVE_LOST_UNSHIPPED)
        tell(follow, "LOST before they were shipped, because disk space is low: %s", text);
    if (event == ARCHIVE_TRIAL_POSTPONED)
        tell(follow, "could not finish a trial restore, and will try again: %s", text);
    if (event == ARCHIVE_TRIAL_FAILED)
        tell(follow, "DAMAGED: a trial restore failed, so a new base snapshot will be made: %s", text);
}

static void read_clocks(struct follow *follow)
{
    follow->cluster.read_clocks(follow->cluster.context, &follow->view.clock, &follow->view.time);
}

static struct error *poll_at(struct follow *follow, int64_t revision, struct poll *poll)
{
    read_clocks(follow);
    struct poll found = {.clock = follow->view.clock, .time = follow->view.time};
    TRY(follow->cluster.poll(follow->cluster.context, revision, &found.revision, &found.cluster));
    read_clocks(follow);
    *poll = found;
    follow->view.position.revision = found.revision;
    return NULL;
}

/* ---- the history ---- */

static void drop_writer(struct follow *follow)
{
    if (follow->writer != NULL) error_free(writer_finish(follow->writer));
    writer_free(follow->writer);
    follow->writer = NULL;
    series_manager_forget_series(follow->manager);
    memset(follow->remembered, 0, sizeof(follow->remembered));
}

static void note_restore(struct follow *follow)
{
    follow->restored_until = follow->view.clock + retention_grace(&follow->config.retention);
}

/* Reports a gap and gives up the series. The returned error ends the session, and the next session begins a
 * new series. */
static struct error *leave_series(struct follow *follow, const char *why)
{
    assert(follow->writer != NULL);
    follow->left_series = follow->writer->series.id;
    if (follow->view.position.index < follow->raft_index) note_restore(follow);
    metric_add(&follow->config.health->gaps, 1);
    tell(follow, "GAP: the archive ends at revision %" PRId64 " and starts again, because %s",
         follow->writer->tail.position.revision, why);
    return error_new(ERROR_EXISTS, "%s", why);
}

static struct error *leave_history(struct follow *follow)
{
    note_restore(follow);
    return leave_series(follow, "the cluster has a different history");
}

static bool remembers(const struct follow *follow, int64_t revision)
{
    return follow->remembered[revision % REMEMBERED].revision == revision;
}

/* Remembers a revision's hashes. Returns false if they differ from those seen before. */
static bool remember(struct follow *follow, int64_t revision, uint32_t digest, uint32_t sum)
{
    struct remembered *slot = &follow->remembered[revision % REMEMBERED];
    if (slot->revision == revision) {
        if (slot->sum == 0) slot->sum = sum;
        return !changes_digests_differ(slot->digest, digest) && !changes_digests_differ(slot->sum, sum);
    }
    if (digest != 0 && revision > slot->revision) *slot = (struct remembered){revision, digest, sum};
    return true;
}

static uint32_t sum_of_rows(struct bytes operations)
{
    uint32_t sum = 0;
    for (struct changes_operation operation; changes_next_operation(&operations, &operation);)
        if (operation.bucket == BUCKET_KEY) sum += changes_digest(operation.key, operation.value);
    return sum;
}

static bool remember_block(void *follow, struct bytes entries, const struct changes_mark *mark)
{
    for (struct changes_entry entry; changes_next_entry(&entries, &entry);)
        if (entry.last_row_key.size > 0)
            remember(follow, entry.position.revision,
                     changes_digest(entry.last_row_key, entry.last_row_value), sum_of_rows(entry.operations));
    remember(follow, mark->position.revision, mark->digest, 0);
    return true;
}

static void remember_series(struct follow *follow)
{
    const struct writer *writer = follow->writer;
    const struct archive_series *series = &writer->series;
    struct changes_mark base = {0};
    for (const struct series_file *file = series->changes; file < series->changes + series->change_count;
         file++)
        if (file->end.revision > writer->tail.position.revision - REMEMBERED &&
            changes_compare(file->end, file->position) > 0)
            error_free(series_read_file(writer->config.fs, series, file, &(struct changes_file){0},
                                        remember_block, follow));
    if (series->base_count > 0 && series->bases[series->base_count - 1].path != NULL)
        error_free(rows_read_file_mark(writer->config.fs, series->bases[series->base_count - 1].path, &base));
    remember(follow, base.position.revision, base.digest, 0);
}

/* ---- entries ---- */

static void end_entry(struct session *session, int64_t earliest, int64_t time)
{
    session->mark.position.index++;
    session->mark.time = time;
    changes_end_entry(&session->entries,
                      &(const struct changes_entry){session->mark.position, earliest < time ? earliest : time,
                                                    .time = time});
}

static struct error *flush(struct follow *follow)
{
    assert(follow->session.is_open && follow->writer != NULL);
    struct session *session = &follow->session;
    struct writer *writer = follow->writer;
    bool is_complete = session->complete.revision == session->mark.position.revision &&
                       session->complete.clock > session->flushed_at;
    if (session->entries.size == 0 && !is_complete) return NULL;
    if (is_complete && (session->entries.size == 0 || session->mark.time < session->complete.time))
        session->mark.time = session->complete.time;
    if (session->entries.size > 0)
        TRY(series_manager_room_for_changes(follow->manager, writer, &follow->view, session->entries.size));
    TRY(writer_append(writer, buf_bytes(&session->entries), &session->mark));
    buf_clear(&session->entries);
    session->written = session->mark.position;
    session->flushed_at = session->complete.clock;
    return NULL;
}

/* ---- leases ---- */

/* Records a lease, or its removal if `ttl` is 0. */
static void add_lease_row(struct session *session, int64_t id, int64_t ttl)
{
    struct buf row = {0};
    uint8_t key[8];
    be64_put(key, (uint64_t)id);
    lessor_encode_row(&row, id, ttl, 0);
    changes_add_operation(&session->entries,
                          &(const struct changes_operation){ttl > 0 ? CHANGES_PUT : CHANGES_DELETE,
                                                            BUCKET_LEASE, bytes_of(key, sizeof(key)),
                                                            buf_bytes(&row)});
    buf_deinit(&row);
}

static struct error *know_lease(struct follow *follow, int64_t id, struct known_lease **known)
{
    int64_t ttl;
    struct session *session = &follow->session;
    HASH_FIND(hh, session->leases, &id, sizeof(id), *known);
    if (*known != NULL) return NULL;
    TRY(follow->cluster.lease_ttl(follow->cluster.context, id, &ttl));
    if (ttl > 0) add_lease_row(session, id, ttl);
    *known = mem_zalloc(1, sizeof(**known));
    (*known)->id = id;
    HASH_ADD(hh, session->leases, id, sizeof(id), *known);
    return NULL;
}

static void forget_unlisted_leases(struct session *session)
{
    struct known_lease *lease, *next;
    HASH_ITER (hh, session->leases, lease, next) {
        bool stays = lease->is_listed;
        lease->is_listed = false;
        if (stays) continue;
        add_lease_row(session, lease->id, 0);
        HASH_DEL(session->leases, lease);
        free(lease);
    }
}

/* Records the leases granted or revoked since the last call. A session's first call replaces all leases in
 * the series. */
static struct error *list_leases(struct follow *follow)
{
    int64_t *ids;
    size_t count;
    struct session *session = &follow->session;
    struct known_lease *lease;
    TRY(follow->cluster.list_leases(follow->cluster.context, follow->arena, &ids, &count));
    if (!session->has_listed_leases) {
        forget_unlisted_leases(session);
        changes_add_operation(&session->entries, &(const struct changes_operation){.kind = CHANGES_CLEAR,
                                                                                   .bucket = BUCKET_LEASE});
    }
    session->has_listed_leases = true;
    for (size_t i = 0; i < count; i++) {
        TRY(know_lease(follow, ids[i], &lease));
        lease->is_listed = true;
    }
    forget_unlisted_leases(session);
    return NULL;
}

/* ---- keys ---- */

/* Appends the database row for a watch event, and returns the row's digest. */
static uint32_t add_row(struct buf *entries, const Mvccpb__Event *event, int64_t sub)
{
    const Mvccpb__KeyValue *kv = event->kv;
    bool is_deleted = event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
    struct mvcc_row_key key = mvcc_row_key_of((struct mvcc_revision){kv->mod_revision, sub}, is_deleted);
    struct mvcc_key_value row = {.key = message_bytes(kv->key)};
    if (!is_deleted)
        row = (struct mvcc_key_value){row.key,     kv->create_revision,      kv->mod_revision,
                                      kv->version, message_bytes(kv->value), kv->lease};
    size_t size = mvcc_key_value_size(&row);
    uint8_t *value = mem_alloc(size);
    mvcc_key_value_put(value, &row);
    const struct changes_operation put = {CHANGES_PUT, BUCKET_KEY, mvcc_row_key_bytes(&key),
                                          bytes_of(value, size)};
    changes_add_operation(entries, &put);
    uint32_t digest = changes_digest(put.key, put.value);
    free(value);
    return digest;
}

static bool is_checking(const struct session *session)
{
    return session->next_revision <= session->mark.position.revision;
}

/* Handles the watch events of one revision. `time` is when it was made, or 0 if the cluster did not say. */
static struct error *take_revision(struct follow *follow, Mvccpb__Event *const *events, size_t count,
                                   int64_t time)
{
    assert(count > 0);
    struct session *session = &follow->session;
    int64_t revision = events[0]->kv->mod_revision;
    bool is_repeated = is_checking(session);
    size_t size = session->entries.size;
    struct known_lease *lease;
    uint32_t digest = 0;
    if (revision != session->next_revision++) return leave_series(follow, "the watch skipped a revision");
    for (size_t i = 0; i < count; i++) {
        if (events[i]->kv->lease != 0 && !is_repeated) TRY(know_lease(follow, events[i]->kv->lease, &lease));
        digest = add_row(&session->entries, events[i], (int64_t)i);
    }

    uint32_t sum = sum_of_rows(bytes_skip(buf_bytes(&session->entries), size));
    if (!remember(follow, revision, digest, sum)) return leave_history(follow);
    if (is_repeated) {
        session->entries.size = size;
        return NULL;
    }

    session->mark.position.revision = revision;
    session->mark.digest = digest;
    end_entry(session, time != 0 ? time : session->complete.time, time != 0 ? time : follow->view.time);
    if (revision == session->poll.revision) session->complete = session->poll;
    return NULL;
}

static struct error *take_events(struct follow *follow, const Etcdserverpb__WatchResponse *response)
{
    struct session *session = &follow->session;
    size_t count = response->n_events;
    int64_t *revisions = arena_alloc(follow->arena, (count + 1) * sizeof(int64_t));
    int64_t *times = arena_zalloc(follow->arena, (count + 1) * sizeof(int64_t));
    for (size_t i = 0; i < count; i++) {
        if (response->events[i]->kv == NULL) return error_new(ERROR_INVALID, "an event has no key");
        revisions[i] = response->events[i]->kv->mod_revision;
    }
    if (!moment_is_precise(session->complete.time, follow->view.time, 0))
        follow->cluster.times_of(follow->cluster.context, revisions, count, times);
    for (size_t first = 0, end; first < count; first = end) {
        for (end = first + 1; end < count && revisions[end] == revisions[first];) end++;
        TRY(take_revision(follow, response->events + first, end - first, times[first]));
    }
    return session->entries.size >= writer_block_size(follow->writer) ? flush(follow) : NULL;
}

/* The oldest revision from `low` to `high` that can be read; `high` if none can. */
static struct error *find_oldest(struct follow *follow, int64_t low, int64_t high, int64_t *oldest)
{
    struct poll poll;
    for (int64_t tried = low; low < high; tried = low + (high - low) / 2) {
        struct error *error = poll_at(follow, tried, &poll);
        if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;
        if (error == NULL)
            high = tried;
        else
            low = tried + 1;
        error_free(error);
    }
    *oldest = low;
    return NULL;
}

static struct error *find_compaction(struct follow *follow)
{
    struct session *session = &follow->session;
    int64_t oldest;
    TRY(find_oldest(follow, session->compacted, session->mark.position.revision, &oldest));
    if (oldest == session->compacted) return NULL;
    struct mvcc_row_key row = mvcc_row_key_of((struct mvcc_revision){.main = oldest}, false);
    changes_add_operation(&session->entries,
                          &(const struct changes_operation){CHANGES_PUT, BUCKET_META, MVCC_META_SCHEDULED,
                                                            mvcc_row_key_bytes(&row)});
    session->compacted = oldest;
    /* Hashes from before the compaction cannot be compared any more, so take a new one soon. */
    if (follow->checksum_at > session->slow_poll_at) follow->checksum_at = session->slow_poll_at;
    return NULL;
}

/* ---- bases ---- */

/* Whether the directory seems to hold snapshot files, compressed or not, besides the archive. */
static bool has_full_backups(const struct writer_config *place)
{
    char **names;
    size_t count;
    bool has_one = false;
    error_free(fs_list(place->fs, place->directory, &names, &count));
    for (size_t i = 0; i < count; i++)
        has_one = has_one || strstr(names[i], ".db") != NULL || strstr(names[i], "snap") != NULL;
    fs_names_free(names, count);
    return has_one;
}

static struct error *ask_size(struct follow *follow)
{
    TRY(follow->cluster.status(follow->cluster.context, &follow->view.database,
                               &follow->view.position.index));
    follow->view.reserve = has_full_backups(&follow->config.writer) ? backup_room(follow->view.database) : 0;
    return NULL;
}

static struct error *begin_base(struct follow *follow)
{
    assert(follow->session.is_open && follow->session.base.file == NULL);
    struct session *session = &follow->session;
    TRY(ask_size(follow));
    TRY(series_manager_room_for_base(follow->manager, follow->writer, &follow->view));
    session->base = (struct fs_output){.is_uncached = true};
    TRY(writer_begin_base(follow->writer, &session->base.file));
    session->base_at = (struct changes_mark){.position.index = session->mark.position.index};
    session->heard_at = follow->view.clock;
    follow->cluster.snapshot(follow->cluster.context);
    return NULL;
}

/* Handles a failed base snapshot, and takes ownership of the error. Only a failure of the first base is
 * fatal; later bases are retried. */
static struct error *fail_base(struct follow *follow, struct error *error)
{
    if (!follow->has_begun) return error_wrap(error, "make a base");
    if (!follow->has_told_base)
        tell(follow, "failed to make a base snapshot, and will try again: %s", error->text);
    follow->has_told_base = true;
    series_manager_end_base(follow->manager, &follow->view, error);
    return NULL;
}

/* Completes the base snapshot that was being received, or discards it after an error. Takes ownership of the
 * error. */
static struct error *end_base(struct follow *follow, struct error *error)
{
    struct session *session = &follow->session;
    struct fs_file *file = session->base.file;
    session->base.file = NULL;
    if (error == NULL) error = fs_file_sync(file);
    error = writer_end_base(follow->writer, file, error, &session->base_at);
    if (error != NULL) return fail_base(follow, error);
    series_manager_end_base(follow->manager, &follow->view, NULL);
    tell(follow, "made a base at revision %" PRId64, session->base_at.position.revision);
    follow->has_begun = true;
    follow->has_new_users = follow->has_told_base = false;
    follow->checksum_at = 0;
    return remember(follow, session->base_at.position.revision, session->base_at.digest, 0)
               ? NULL
               : leave_history(follow);
}

/* Notices changes of users and roles, which need a new base. etcd 3.4 lacks the AuthStatus call. */
static void look_at_users(struct follow *follow)
{
    uint64_t changes = 0;
    bool is_enabled = false;
    struct error *error = follow->cluster.auth_status(follow->cluster.context, &changes, &is_enabled);
    uint64_t revision = error != NULL ? follow->auth_revision : 2 * changes + (is_enabled ? 1 : 0);
    error_free(error);
    /* A cluster that has users may have changed them while nobody was following it. */
    if (revision != follow->auth_revision && (follow->auth_revision != 0 || changes > 1))
        follow->has_new_users = true;
    follow->auth_revision = revision;
}

/* Runs retention and starts a base when one is due. Nothing is removed until the cluster has confirmed the series'
 * history, because it may have been restored from this series. */
static struct error *manage_series(struct follow *follow, bool is_confirmed)
{
    struct session *session = &follow->session;
    struct series_manager_view view = follow->view;
    view.is_in_doubt = !is_confirmed;
    struct error *error = series_manager_step(follow->manager, follow->writer, &view);
    metric_set(&follow->config.health->has_failed, error != NULL || follow->has_failed);
    error_free(error);
    if (session->flushed_at != 0)
        series_manager_note_tail(follow->manager, follow->writer, session->flushed_at);
    if (!is_confirmed || session->base.file != NULL ||
        !series_manager_is_base_due(follow->manager, &follow->view, follow->has_new_users))
        return NULL;
    error = begin_base(follow);
    return error == NULL ? NULL : fail_base(follow, error);
}

/* ---- a session ---- */

/* Polls what a watch does not show: compactions, leases, the hash, users and the size. */
static struct error *poll_rest(struct follow *follow)
{
    struct session *session = &follow->session;
    size_t size = session->entries.size;
    bool is_slow_poll = follow->view.clock >= session->slow_poll_at;
    TRY(find_compaction(follow));
    if (is_slow_poll) TRY(list_leases(follow));
    if (session->entries.size > size) end_entry(session, session->complete.time, session->poll.time);
    if (follow->view.clock >= follow->checksum_at && session->base.file == NULL) {
        follow->checksum_at = follow->view.clock + CHECKSUM_INTERVAL;
        error_free(follow->cluster.hash(follow->cluster.context, session->mark.position.revision,
                                        &follow->writer->checksum));
    }
    if (!is_slow_poll) return NULL;
    session->slow_poll_at = follow->view.clock + SLOW_POLL_INTERVAL;
    if (session->base.file == NULL) look_at_users(follow);
    TRY(ask_size(follow));
    follow->raft_index = follow->view.position.index;
    return NULL;
}

static struct error *poll_cluster(struct follow *follow)
{
    struct session *session = &follow->session;
    struct poll before = session->poll;
    TRY(writer_refresh(follow->writer, follow->view.clock));
    if (changes_compare(follow->writer->tail.position, session->written) != 0)
        return error_new(ERROR_EXISTS, "the files have changed");
    TRY(flush(follow));
    TRY(poll_at(follow, 0, &session->poll));
    if (session->poll.cluster != before.cluster || session->poll.revision < session->mark.position.revision ||
        follow->view.clock - session->poll.clock > OUTAGE_MIN)
        return error_new(ERROR_EXISTS, "the cluster may have been replaced");

    bool is_behind = is_checking(session) || session->mark.position.revision < before.revision;
    if ((is_behind || session->base.file != NULL) && follow->view.clock - session->heard_at > SILENCE_MAX)
        return is_checking(session) ? leave_series(follow, "the cluster does not return that revision")
                                    : error_new(ERROR_TIMEOUT, "the cluster is not sending its data");
    if (is_checking(session)) return manage_series(follow, false);

    if (session->mark.position.revision == session->poll.revision) session->complete = session->poll;
    if (!is_behind && session->flushed_at != 0) {
        if (follow->has_failed) tell(follow, "following again");
        follow->has_failed = false;
        follow->pause = 0;
    }
    if (!is_behind) TRY(poll_rest(follow));
    return manage_series(follow, true);
}

/* Keeps a second process from following the same cluster into this directory, if the file system has locks. */
static struct error *lock_directory(struct follow *follow)
{
    const struct writer_config *place = &follow->config.writer;
    const char *folder = arena_printf(follow->arena, "%s/" SERIES_FOLDER, place->directory);
    if (follow->lock != NULL) error_free(fs_file_close(follow->lock));
    follow->lock = NULL;
    TRY(datadir_make_folder(place->fs, folder));
    TRY(fs_open(place->fs, arena_printf(follow->arena, "%s/%" PRIx64 ".lock", folder, place->cluster),
                FS_WRITE | FS_CREATE, &follow->lock));
    struct error *error = fs_file_lock(follow->lock, FS_LOCK_EXCLUSIVE);
    bool is_taken = error_is(error, ERROR_LOCKED);
    error_free(error);
    return is_taken ? error_new(ERROR_LOCKED, "another process is already following this cluster into %s",
                                place->directory)
                    : NULL;
}

/* Opens the cluster's newest series. The writer stays NULL if there is none to continue. */
static struct error *open_series(struct follow *follow)
{
    assert(follow->writer == NULL);
    const struct writer_config *place = &follow->config.writer;
    const struct archive_series *newest = NULL;
    struct archive_series *all;
    size_t count;
    TRY(lock_directory(follow));
    TRY(series_list(place->fs, place->directory, follow->arena, &all, &count));
    for (size_t i = 0; i < count; i++)
        if (all[i].cluster == place->cluster && all[i].is_from_api) newest = &all[i];
    if (newest == NULL || newest->id == follow->left_series) return NULL;
    struct error *error = writer_open(place, newest, follow->view.clock, &follow->writer);
    if (error == NULL) remember_series(follow);
    if (error == NULL && follow->writer->series.base_count > 0) follow->has_begun = true;
    return error_ignore(ERROR_NOT_FOUND, error);
}

static struct error *create_series(struct follow *follow)
{
    assert(follow->writer == NULL);
    const struct poll *poll = &follow->session.poll;
    const struct changes_mark start = {{poll->revision, 1}, .time = poll->time};
    TRY(series_manager_room_for_base(follow->manager, NULL, &follow->view));
    follow->session.next_revision = poll->revision + 1;
    return writer_create(&follow->config.writer, (uint32_t)rng_next(&follow->rng) | 1, &start,
                         follow->view.clock, &follow->writer);
}

/* Compares the keys of the cluster and the series at revision `last`. Gives up the series unless they
 * match. */
static struct error *compare_keys(struct follow *follow, int64_t last)
{
    uint32_t theirs = 0, ours = 0;
    struct error *error = follow->cluster.hash_keys(follow->cluster.context, last, &theirs);
    if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;

    bool is_compacted = error != NULL;
    if (!is_compacted)
        error = live_keys_of_series(follow->config.writer.fs, &follow->writer->series, last, &ours);
    read_clocks(follow);
    if (error == NULL) return ours == theirs ? NULL : leave_history(follow);

    error_free(error);
    return leave_series(follow, is_compacted ? "the cluster has compacted its history past that point"
                                             : "its files cannot be compared with the cluster");
}

/* Chooses where the watch starts. It fetches the series' last revisions again, to confirm that the history is
 * the same. The compacted revision is not compared, because it may have lost rows. */
static struct error *plan_check(struct follow *follow)
{
    struct session *session = &follow->session;
    const struct changes_mark *tail = &follow->writer->tail;
    struct changes_checksum now = {0};
    int64_t last = tail->position.revision, first = last;
    session->next_revision = last + 1;
    if (session->poll.revision < last) return leave_history(follow);

    if (tail->checksum.position.revision > 0)
        error_free(follow->cluster.hash(follow->cluster.context, tail->checksum.position.revision, &now));
    bool is_comparable = now.position.revision > (int64_t)now.position.index &&
                         changes_compare(now.position, tail->checksum.position) == 0;
    if (is_comparable && now.hash != tail->checksum.hash) return leave_history(follow);
    if (last == 1 || (!remembers(follow, last) && is_comparable && now.position.revision == last))
        return NULL;
    if (!remembers(follow, last)) return compare_keys(follow, last);

    while (first > 2 && remembers(follow, first - 1)) first--;
    int64_t wanted = first;
    TRY(find_oldest(follow, first - 1, last, &first));
    if (!is_comparable && first >= wanted && first > 1 && last - first < REPEATED_MIN) {
        session->next_revision = first + 1;
        return compare_keys(follow, last);
    }
    session->next_revision = first < last ? first + 1 : last;
    return NULL;
}

static struct error *begin_session(struct follow *follow)
{
    assert(!follow->session.is_open && follow->session.entries.size == 0);
    struct session *session = &follow->session;
    TRY(poll_at(follow, 0, &session->poll));
    if (follow->writer != NULL && (follow->config.writer.cluster != session->poll.cluster ||
                                   follow->writer->series.id == follow->left_series))
        drop_writer(follow);
    follow->config.writer.cluster = session->poll.cluster;
    follow->config.writer.has_other_history = follow->view.clock < follow->restored_until;
    struct error *error =
        follow->writer == NULL ? open_series(follow) : writer_refresh(follow->writer, follow->view.clock);
    if (error_is(error, ERROR_NOT_FOUND) && follow->writer != NULL) {
        error_free(error);
        return leave_series(follow, "its files were removed");
    }
    if (error != NULL) return error;
    TRY(ask_size(follow));
    TRY(follow->writer == NULL ? create_series(follow) : plan_check(follow));
    session->mark = follow->writer->tail;
    session->written = session->mark.position;
    session->complete.time = session->mark.time;
    session->compacted = 1;
    session->heard_at = follow->view.clock;
    if (follow->told_series != follow->writer->series.id)
        tell(follow, "following cluster %" PRIx64 " after revision %" PRId64 " into %s",
             session->poll.cluster, session->mark.position.revision, follow->writer->series.path);
    follow->told_series = follow->writer->series.id;

    session->is_open = true;
    follow->cluster.watch(follow->cluster.context, session->next_revision);
    return NULL;
}

/* Drops the changes that were not written. The next session requests them again. */
static void end_session(struct follow *follow)
{
    struct session *session = &follow->session;
    if (session->is_open) follow->cluster.hang_up(follow->cluster.context);
    if (session->base.file != NULL) {
        struct error *error = error_new(ERROR_CANCELED, "it was interrupted");
        series_manager_end_base(follow->manager, &follow->view,
                                writer_end_base(follow->writer, session->base.file, error,
                                                &session->base_at));
    }
    for (struct known_lease *lease = session->leases; lease != NULL; lease = lease->hh.next)
        lease->is_listed = false;
    forget_unlisted_leases(session);
    buf_deinit(&session->entries);
    *session = (struct session){0};
}

/* Ends a call from the owner, and takes ownership of the error. Any error ends the session. ERROR_EXISTS,
 * from leave_series, does not count as a failure. */
static void end_call(struct follow *follow, struct error *error)
{
    arena_reset(follow->arena);
    read_clocks(follow);
    follow->returned_at = follow->view.clock;
    if (error == NULL) return;
    end_session(follow);
    if (!error_is(error, ERROR_EXISTS)) {
        if (follow->has_begun && !follow->has_failed)
            tell(follow, "interrupted, trying again: %s", error->text);
        follow->has_failed = true;
        follow->pause = follow->pause == 0          ? FOLLOW_INTERVAL
                        : follow->pause < PAUSE_MAX ? 2 * follow->pause
                                                    : PAUSE_MAX;
        follow->retry_at = follow->view.clock + follow->pause;
        metric_set(&follow->config.health->has_failed, true);
    }
    if (error_is(error, ERROR_EXISTS) || follow->has_begun || follow->failure != NULL)
        error_free(error);
    else
        follow->failure = error;
}

/* ---- the interface ---- */

/* Begins a call from the owner, and returns whether a session is open. Ends the session if this process was
 * paused for too long. */
static bool begin_call(struct follow *follow, bool is_from_stream)
{
    read_clocks(follow);
    if (follow->view.clock - follow->returned_at > OUTAGE_MIN) end_session(follow);
    if (is_from_stream) follow->session.heard_at = follow->view.clock;
    return follow->session.is_open;
}

/* Updates the series' health between sessions, since its files may disappear meanwhile. Retention removes
 * nothing. */
static void look_meanwhile(struct follow *follow)
{
    error_free(writer_refresh(follow->writer, follow->view.clock));
    error_free(manage_series(follow, false));
}

struct error *follow_step(struct follow *follow)
{
    if (begin_call(follow, false))
        end_call(follow, poll_cluster(follow));
    else if (follow->view.clock >= follow->retry_at && follow->failure == NULL)
        end_call(follow, begin_session(follow));
    if (!follow->session.is_open && follow->writer != NULL) look_meanwhile(follow);
    struct error *failure = follow->failure;
    follow->failure = NULL;
    return failure;
}

void follow_take_events(struct follow *follow, const Etcdserverpb__WatchResponse *response)
{
    if (begin_call(follow, true)) end_call(follow, take_events(follow, response));
}

void follow_take_snapshot(struct follow *follow, struct bytes part)
{
    struct session *session = &follow->session;
    if (!begin_call(follow, true)) return;
    if (session->base_at.time == 0) {
        session->base_at.time = follow->view.time;
        session->base_at.steady = ++follow->writer->steady;
    }
    end_call(follow, fs_output_write(&session->base, part.data, part.size));
}

void follow_end_snapshot(struct follow *follow, struct error *error)
{
    if (begin_call(follow, true))
        end_call(follow, end_base(follow, error));
    else
        error_free(error);
}

void follow_end_watch(struct follow *follow, struct error *error)
{
    if (!begin_call(follow, true)) {
        error_free(error);
        return;
    }
    if (error_is(error, ERROR_NOT_FOUND)) {
        bool is_gap = follow->session.next_revision >= follow->session.mark.position.revision;
        error_free(error);
        error_free(flush(follow));
        error = is_gap ? leave_series(follow, "the cluster has compacted its history past that point")
                       : error_new(ERROR_EXISTS, "compacted");
    }
    end_call(follow, error != NULL ? error : error_new(ERROR_OTHER, "the watch has ended"));
}

struct follow *follow_new(const struct follow_config *config)
{
    struct follow *follow = mem_zalloc(1, sizeof(*follow));
    follow->config = *config;
    follow->config.writer.is_from_api = true;
    follow->cluster = config->cluster;
    follow->arena = arena_new();
    rng_init(&follow->rng, config->seed);
    follow->manager = series_manager_new(
        &(const struct series_manager_config){&follow->config.writer, config->health, config->retention,
                                              config->has_inline_trials, tell_event, follow});
    return follow;
}

void follow_stop(struct follow *follow)
{
    if (follow->session.is_open) error_free(flush(follow));
    end_session(follow);
    drop_writer(follow);
}

void follow_free(struct follow *follow)
{
    end_session(follow);
    writer_free(follow->writer);
    series_manager_free(follow->manager);
    if (follow->lock != NULL) error_free(fs_file_close(follow->lock));
    error_free(follow->failure);
    arena_free(follow->arena);
    free(follow);
}
