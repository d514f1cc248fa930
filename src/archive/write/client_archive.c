#include "archive/write/client_archive.h"

#include "api/message.h"
#include "api/time_record.h"
#include "archive/format/rows.h"
#include "archive/write/live_keys.h"
#include "archive/write/series_trail.h"
#include "base/error_combine.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/rng.h"
#include "fs/files.h"
#include "lease/lessor.h"
#include "member/backup.h"
#include "member/datadir.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define SLOW_POLL_INTERVAL (5 * SECOND) /* how often leases, users and the database size are polled */
#define CHECKSUM_INTERVAL  (10 * MINUTE)
/* An outage longer than this ends the session: the cluster may have been restored while a proxy kept the
 * watch open. No restore fits into a shorter outage. */
#define OUTAGE_MIN (2 * SECOND)
/* A watch that is behind, or a snapshot, is given up after this long without data. */
#define SILENCE_MAX (30 * SECOND)
#define PAUSE_MAX   (8 * SECOND)

enum { REMEMBERED_REVISIONS = 1000, COMPARED_REVISIONS_MIN = 100 };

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
    struct poll complete;            /* the last poll whose revision the watch has reached */
    /* The next revision expected from the watch. Those up to `mark` are only compared with the series. */
    int64_t next_revision;
    struct poll poll;
    /* monotonic times; flushed_at is complete.clock as of the last write */
    int64_t last_data_at, slow_poll_at, flushed_at;
    int64_t compacted;
    struct known_lease *leases;
    bool has_listed_leases;
    struct fs_output base; /* the base snapshot being received; its file is NULL if none is */
    /* The index at which the base was requested, and the times at which it began to arrive. */
    struct changes_mark base_at;
};

struct client_archive {
    struct client_archive_config config;
    struct client_archive_source cluster;
    struct series_manager_view view;
    struct rng rng;
    struct arena *arena; /* reset after each call from the owner */
    struct series_manager *manager;
    struct series_trail trail;
    struct writer *writer; /* NULL: there is no series */
    struct fs_file *lock;
    uint64_t abandoned_series_id; /* the id of a series that cannot be continued */
    int64_t vanished_after;       /* the last revision of a series that has vanished, until another is open */
    uint64_t announced_series_id;
    /* Hashes of the series' last revisions, by which a new session recognizes the same history. */
    struct remembered {
        int64_t revision;
        uint32_t digest, sum; /* hashes of the revision's last row and of all its rows; 0: unknown */
    } remembered[REMEMBERED_REVISIONS];
    uint64_t auth_revision, raft_index; /* the cluster's auth revision and raft index at the last poll */
    /* When the next hash and the next retry are due, by the monotonic clock, and the current delay between
     * retries. */
    int64_t checksum_at, retry_at, pause;
    int64_t returned_at;    /* when the last call from the owner returned */
    int64_t restored_until; /* until this monotonic time, the cluster counts as newly restored */
    int64_t gap_at;         /* the monotonic time of the last gap, or of the start */
    bool has_new_users, has_begun, has_failed, has_reported_base_failure;
    struct error *failure; /* why following could not begin; client_archive_step returns it */
    struct session session;
};

static void tell(struct client_archive *archive, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static void tell(struct client_archive *archive, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    archive->cluster.tell(archive->cluster.context, buf_string(&text));
    buf_deinit(&text);
}

static void report_event(void *archive, enum archive_event event, const char *text)
{
    if (event == ARCHIVE_POINTS_REMOVED) tell(archive, "disk space is low: %s", text);
    if (event == ARCHIVE_LOST_UNSHIPPED)
        tell(archive, "LOST before they were shipped, because disk space is low: %s", text);
    if (event == ARCHIVE_TRIAL_POSTPONED)
        tell(archive, "could not finish a trial restore, and will try again: %s", text);
    if (event == ARCHIVE_TRIAL_FAILED)
        tell(archive, "DAMAGED: a trial restore failed, so a new base snapshot will be made: %s", text);
    if (event == ARCHIVE_SERIES_LOST)
        tell(
            archive,
            "WARNING: the directory has lost its series. If its volume is not mounted, mount it; if the loss "
            "was intended, delete %s",
            text);
    if (event == ARCHIVE_LOSS_ENDED) tell(archive, "the lost series is back, or its loss was accepted");
    if (event == ARCHIVE_GAP_FILLED) tell(archive, "filled the gap in the series that has returned");
}

static void read_clocks(struct client_archive *archive)
{
    archive->cluster.read_clocks(archive->cluster.context, &archive->view.clock, &archive->view.time);
    if (archive->gap_at == 0) archive->gap_at = archive->view.clock;
    /* A restore may hide in any gap. The doubt ends with time, so that a full disk cannot stop the archive for good. */
    archive->config.writer.may_follow_restore =
        archive->view.clock - archive->gap_at < retention_grace(&archive->config.retention);
}

static struct error *poll_at(struct client_archive *archive, int64_t revision, struct poll *poll)
{
    read_clocks(archive);
    struct poll found = {.clock = archive->view.clock, .time = archive->view.time};
    TRY(archive->cluster.poll(archive->cluster.context, revision, &found.revision, &found.cluster));
    read_clocks(archive);
    *poll = found;
    archive->view.position.revision = found.revision;
    return NULL;
}

/* ---- recognizing whether the cluster still has the series' history ---- */

static void drop_writer(struct client_archive *archive)
{
    if (archive->writer != NULL) error_free(writer_finish(archive->writer));
    writer_free(archive->writer);
    archive->writer = NULL;
    series_manager_forget_series(archive->manager);
    memset(archive->remembered, 0, sizeof(archive->remembered));
}

static void note_restore(struct client_archive *archive)
{
    archive->restored_until = archive->view.clock + retention_grace(&archive->config.retention);
}

static void report_gap(struct client_archive *archive, int64_t revision, const char *why)
{
    archive->gap_at = archive->view.clock;
    metric_add(&archive->config.health->gaps, 1);
    tell(archive, "GAP: the archive ends at revision %" PRId64 " and starts again, because %s", revision,
         why);
}

/* Reports a gap and gives up the series. The returned error ends the session, and the next session begins a
 * new series. */
static struct error *abandon_series(struct client_archive *archive, const char *why)
{
    assert(archive->writer != NULL);
    archive->abandoned_series_id = archive->writer->series.id;
    if (archive->view.position.index < archive->raft_index) note_restore(archive);
    series_trail_forget(&archive->trail, archive->abandoned_series_id);
    report_gap(archive, archive->writer->tail.position.revision, why);
    return error_new(ERROR_EXISTS, "%s", why);
}

static struct error *leave_history(struct client_archive *archive)
{
    note_restore(archive);
    return abandon_series(archive, "the cluster has a different history");
}

static bool remembers(const struct client_archive *archive, int64_t revision)
{
    return archive->remembered[revision % REMEMBERED_REVISIONS].revision == revision;
}

/* Remembers a revision's hashes. Returns false if they differ from those seen before. */
static bool remember(struct client_archive *archive, int64_t revision, uint32_t digest, uint32_t sum)
{
    struct remembered *slot = &archive->remembered[revision % REMEMBERED_REVISIONS];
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

static bool remember_block(void *archive, struct bytes entries, const struct changes_mark *mark)
{
    for (struct changes_entry entry; changes_next_entry(&entries, &entry);)
        if (entry.last_row_key.size > 0)
            remember(archive, entry.position.revision,
                     changes_digest(entry.last_row_key, entry.last_row_value), sum_of_rows(entry.operations));
    remember(archive, mark->position.revision, mark->digest, 0);
    return true;
}

static void remember_series(struct client_archive *archive)
{
    const struct writer *writer = archive->writer;
    const struct archive_series *series = &writer->series;
    struct changes_mark base = {0};
    for (const struct series_file *file = series->changes; file < series->changes + series->change_count;
         file++)
        if (file->end.revision > writer->tail.position.revision - REMEMBERED_REVISIONS &&
            changes_compare(file->end, file->position) > 0)
            error_free(series_read_file(writer->config.fs, series, file, &(struct changes_file){0},
                                        remember_block, archive));
    if (series->base_count > 0 && series->bases[series->base_count - 1].path != NULL)
        error_free(rows_read_file_mark(writer->config.fs, series->bases[series->base_count - 1].path, &base));
    remember(archive, base.position.revision, base.digest, 0);
}

/* ---- writing entries ---- */

static void end_entry(struct session *session, int64_t earliest, int64_t time)
{
    session->mark.position.index++;
    session->mark.time = time;
    changes_end_entry(&session->entries,
                      &(const struct changes_entry){session->mark.position,
                                                    time_period_since(earliest, time).earliest,
                                                    .time = time});
}

static struct error *flush(struct client_archive *archive)
{
    assert(archive->session.is_open && archive->writer != NULL);
    struct session *session = &archive->session;
    struct writer *writer = archive->writer;
    bool is_complete = session->complete.revision == session->mark.position.revision &&
                       session->complete.clock > session->flushed_at;
    if (session->entries.size == 0 && !is_complete) return NULL;
    if (is_complete && (session->entries.size == 0 || session->mark.time < session->complete.time))
        session->mark.time = session->complete.time;
    if (session->entries.size > 0)
        TRY(series_manager_make_room_for_changes(archive->manager, writer, &archive->view,
                                                 session->entries.size));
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

static struct error *record_lease_if_new(struct client_archive *archive, int64_t id,
                                         struct known_lease **known)
{
    int64_t ttl;
    struct session *session = &archive->session;
    HASH_FIND(hh, session->leases, &id, sizeof(id), *known);
    if (*known != NULL) return NULL;
    TRY(archive->cluster.lease_ttl(archive->cluster.context, id, &ttl));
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
static struct error *list_leases(struct client_archive *archive)
{
    int64_t *ids;
    size_t count;
    struct session *session = &archive->session;
    struct known_lease *lease;
    TRY(archive->cluster.list_leases(archive->cluster.context, archive->arena, &ids, &count));
    if (!session->has_listed_leases) {
        forget_unlisted_leases(session);
        changes_add_operation(&session->entries, &(const struct changes_operation){.kind = CHANGES_CLEAR,
                                                                                   .bucket = BUCKET_LEASE});
    }
    session->has_listed_leases = true;
    for (size_t i = 0; i < count; i++) {
        TRY(record_lease_if_new(archive, ids[i], &lease));
        lease->is_listed = true;
    }
    forget_unlisted_leases(session);
    return NULL;
}

/* ---- turning watch events into rows ---- */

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

static bool is_verifying_history(const struct session *session)
{
    return session->next_revision <= session->mark.position.revision;
}

/* Handles the watch events of one revision. `time` is when it was made, or 0 if the cluster did not say. */
static struct error *add_revision(struct client_archive *archive, Mvccpb__Event *const *events, size_t count,
                                  int64_t time)
{
    assert(count > 0);
    struct session *session = &archive->session;
    int64_t revision = events[0]->kv->mod_revision;
    bool is_repeated = is_verifying_history(session);
    size_t size = session->entries.size;
    struct known_lease *lease;
    uint32_t digest = 0;
    if (revision != session->next_revision++) return abandon_series(archive, "the watch skipped a revision");
    for (size_t i = 0; i < count; i++) {
        if (events[i]->kv->lease != 0 && !is_repeated)
            TRY(record_lease_if_new(archive, events[i]->kv->lease, &lease));
        digest = add_row(&session->entries, events[i], (int64_t)i);
    }

    uint32_t sum = sum_of_rows(bytes_skip(buf_bytes(&session->entries), size));
    if (!remember(archive, revision, digest, sum)) return leave_history(archive);
    if (is_repeated) {
        session->entries.size = size;
        return NULL;
    }

    session->mark.position.revision = revision;
    session->mark.digest = digest;
    end_entry(session, time != 0 ? time : session->complete.time, time != 0 ? time : archive->view.time);
    if (revision == session->poll.revision) session->complete = session->poll;
    return NULL;
}

static struct error *add_events(struct client_archive *archive, const Etcdserverpb__WatchResponse *response)
{
    struct session *session = &archive->session;
    size_t count = response->n_events;
    int64_t *revisions = arena_alloc(archive->arena, (count + 1) * sizeof(int64_t));
    int64_t *times = arena_zalloc(archive->arena, (count + 1) * sizeof(int64_t));
    for (size_t i = 0; i < count; i++) {
        if (response->events[i]->kv == NULL) return error_new(ERROR_INVALID, "an event has no key");
        revisions[i] = response->events[i]->kv->mod_revision;
    }
    if (!time_period_is_precise((struct time_period){session->complete.time, archive->view.time}))
        archive->cluster.times_of(archive->cluster.context, revisions, count, times);
    for (size_t first = 0, end; first < count; first = end) {
        for (end = first + 1; end < count && revisions[end] == revisions[first];) end++;
        TRY(add_revision(archive, response->events + first, end - first, times[first]));
    }
    return session->entries.size >= writer_block_size(archive->writer) ? flush(archive) : NULL;
}

/* Finds the oldest revision from `low` to `high` that is not compacted; `high` if all are. */
static struct error *find_oldest(struct client_archive *archive, int64_t low, int64_t high, int64_t *oldest)
{
    struct poll poll;
    for (int64_t tried = low; low < high; tried = low + (high - low) / 2) {
        struct error *error = poll_at(archive, tried, &poll);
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

static struct error *find_compaction(struct client_archive *archive)
{
    struct session *session = &archive->session;
    int64_t oldest;
    TRY(find_oldest(archive, session->compacted, session->mark.position.revision, &oldest));
    if (oldest == session->compacted) return NULL;
    struct mvcc_row_key row = mvcc_row_key_of((struct mvcc_revision){.main = oldest}, false);
    changes_add_operation(&session->entries,
                          &(const struct changes_operation){CHANGES_PUT, BUCKET_META, MVCC_META_SCHEDULED,
                                                            mvcc_row_key_bytes(&row)});
    session->compacted = oldest;
    /* Hashes from before the compaction cannot be compared any more, so take a new one soon. */
    if (archive->checksum_at > session->slow_poll_at) archive->checksum_at = session->slow_poll_at;
    return NULL;
}

/* ---- making base snapshots ---- */

/* Whether the directory seems to hold snapshot files, compressed or not, besides the archive. */
static bool has_full_backups(const struct writer_config *place, struct arena *arena)
{
    struct fs_listing files;
    error_free(fs_list_in(place->fs, place->directory, arena, &files));
    for (size_t i = 0; i < files.count; i++)
        if (strstr(files.names[i], ".db") != NULL || strstr(files.names[i], "snap") != NULL) return true;
    return false;
}

static struct error *poll_database_size(struct client_archive *archive)
{
    TRY(archive->cluster.status(archive->cluster.context, &archive->view.database,
                                &archive->view.position.index));
    archive->view.reserve = has_full_backups(&archive->config.writer, archive->arena)
                                ? backup_space_needed(archive->view.database)
                                : 0;
    return NULL;
}

static struct error *begin_base(struct client_archive *archive)
{
    assert(archive->session.is_open && archive->session.base.file == NULL);
    struct session *session = &archive->session;
    TRY(poll_database_size(archive));
    TRY(series_manager_make_room_for_base(archive->manager, archive->writer, &archive->view));
    session->base = (struct fs_output){.is_uncached = true};
    TRY(writer_begin_base(archive->writer, &session->base.file));
    session->base_at = (struct changes_mark){.position.index = session->mark.position.index};
    session->last_data_at = archive->view.clock;
    archive->cluster.snapshot(archive->cluster.context);
    return NULL;
}

/* Handles a failed base snapshot, and takes ownership of the error. Only a failure of the first base is
 * fatal; later bases are retried. */
static struct error *fail_base(struct client_archive *archive, struct error *error)
{
    if (!archive->has_begun) return error_wrap(error, "make a base");
    if (!archive->has_reported_base_failure)
        tell(archive, "failed to make a base snapshot, and will try again: %s", error->text);
    archive->has_reported_base_failure = true;
    series_manager_end_base(archive->manager, &archive->view, error);
    return NULL;
}

/* Completes the base snapshot that was being received, or discards it after an error. Takes ownership of the
 * error. */
static struct error *end_base(struct client_archive *archive, struct error *error)
{
    struct session *session = &archive->session;
    struct fs_file *file = session->base.file;
    session->base.file = NULL;
    if (error == NULL) error = fs_file_sync(file);
    error = writer_end_base(archive->writer, file, error, &session->base_at);
    if (error != NULL) return fail_base(archive, error);
    series_manager_end_base(archive->manager, &archive->view, NULL);
    tell(archive, "made a base at revision %" PRId64, session->base_at.position.revision);
    archive->has_begun = true;
    archive->has_new_users = archive->has_reported_base_failure = false;
    archive->checksum_at = 0;
    return remember(archive, session->base_at.position.revision, session->base_at.digest, 0)
               ? NULL
               : leave_history(archive);
}

/* Notices changes of users and roles, which need a new base. etcd 3.4 lacks the AuthStatus call. */
static void poll_auth_changes(struct client_archive *archive)
{
    uint64_t changes = 0;
    bool is_enabled = false;
    struct error *error = archive->cluster.auth_status(archive->cluster.context, &changes, &is_enabled);
    uint64_t revision = error != NULL ? archive->auth_revision : 2 * changes + (is_enabled ? 1 : 0);
    error_free(error);
    /* The first reading also counts as a change if the cluster has users, because they may have changed while
     * nobody was following it. */
    if (revision != archive->auth_revision && (archive->auth_revision != 0 || changes > 1))
        archive->has_new_users = true;
    archive->auth_revision = revision;
}

/* Runs retention and starts a base when one is due. Nothing is removed until the cluster has confirmed the series'
 * history, because it may have been restored from this series. */
static struct error *manage_series(struct client_archive *archive, bool is_confirmed)
{
    struct session *session = &archive->session;
    struct series_manager_view view = archive->view;
    view.is_in_doubt = !is_confirmed;
    struct error *error = series_manager_step(archive->manager, archive->writer, &view);
    metric_set(&archive->config.health->has_failed, error != NULL || archive->has_failed);
    error_free(error);
    if (session->flushed_at != 0)
        series_manager_note_tail(archive->manager, archive->writer, session->flushed_at);
    if (!is_confirmed || session->base.file != NULL ||
        !series_manager_is_base_due(archive->manager, &archive->view, archive->has_new_users))
        return NULL;
    error = begin_base(archive);
    return error == NULL ? NULL : fail_base(archive, error);
}

/* ---- beginning, polling and ending a session ---- */

/* Polls what a watch does not show: compactions, leases, the hash, users and the size. */
static struct error *poll_unwatched_state(struct client_archive *archive)
{
    struct session *session = &archive->session;
    size_t size = session->entries.size;
    bool is_slow_poll = archive->view.clock >= session->slow_poll_at;
    TRY(find_compaction(archive));
    if (is_slow_poll) TRY(list_leases(archive));
    if (session->entries.size > size) end_entry(session, session->complete.time, session->poll.time);
    if (archive->view.clock >= archive->checksum_at && session->base.file == NULL) {
        archive->checksum_at = archive->view.clock + CHECKSUM_INTERVAL;
        error_free(archive->cluster.hash(archive->cluster.context, session->mark.position.revision,
                                         &archive->writer->checksum));
    }
    if (!is_slow_poll) return NULL;
    session->slow_poll_at = archive->view.clock + SLOW_POLL_INTERVAL;
    if (session->base.file == NULL) poll_auth_changes(archive);
    TRY(poll_database_size(archive));
    archive->raft_index = archive->view.position.index;
    return NULL;
}

static void save_trail(struct client_archive *archive)
{
    struct series_memory *saved = &archive->config.memory;
    if (memcmp(saved, &archive->trail.memory, sizeof(*saved)) == 0) return;
    *saved = archive->trail.memory;
    archive->cluster.remember(archive->cluster.context, saved);
}

/* Finds the series to continue: the one that series_trail chooses, or else the cluster's newest. Sets *found
 * to NULL if there is none. */
static struct error *find_series(struct client_archive *archive, const struct archive_series **found)
{
    const struct writer_config *place = &archive->config.writer;
    struct archive_series *all;
    size_t count;
    TRY(series_list(place->fs, place->directory, archive->arena, &all, &count));
    TRY(series_trail_choose(&archive->trail, all, count, found));
    save_trail(archive);
    if (*found != NULL) return NULL;

    for (size_t i = 0; i < count; i++)
        if (all[i].cluster == place->cluster && all[i].is_from_api) *found = &all[i];
    if (*found != NULL && (*found)->id == archive->abandoned_series_id) *found = NULL;
    return NULL;
}

/* Refreshes the writer's view of where its series ends. Returns ERROR_NOT_FOUND if the directory has lost
 * that series, or has another one that should be continued. */
static struct error *refresh_series(struct client_archive *archive)
{
    const struct archive_series *series;
    TRY(find_series(archive, &series));
    if (series == NULL || series->id != archive->writer->series.id)
        return error_new(ERROR_NOT_FOUND, "the series in %s have changed", archive->config.writer.directory);
    return writer_refresh(archive->writer, archive->view.clock);
}

static struct error *poll_cluster(struct client_archive *archive)
{
    struct session *session = &archive->session;
    struct poll before = session->poll;
    struct error *error = refresh_series(archive);
    bool has_lost_series = error_is(error, ERROR_NOT_FOUND);
    TRY(error_ignore(ERROR_NOT_FOUND, error));
    if (has_lost_series || changes_compare(archive->writer->tail.position, session->written) != 0)
        return error_new(ERROR_EXISTS, "the files have changed");
    TRY(flush(archive));
    TRY(poll_at(archive, 0, &session->poll));
    if (session->poll.cluster != before.cluster || session->poll.revision < session->mark.position.revision ||
        archive->view.clock - session->poll.clock > OUTAGE_MIN)
        return error_new(ERROR_EXISTS, "the cluster may have been replaced");

    bool is_behind = is_verifying_history(session) || session->mark.position.revision < before.revision;
    if ((is_behind || session->base.file != NULL) &&
        archive->view.clock - session->last_data_at > SILENCE_MAX)
        return is_verifying_history(session)
                   ? abandon_series(archive, "the cluster does not return that revision")
                   : error_new(ERROR_TIMEOUT, "the cluster is not sending its data");
    if (is_verifying_history(session)) return manage_series(archive, false);

    if (session->mark.position.revision == session->poll.revision) session->complete = session->poll;
    if (!is_behind && session->flushed_at != 0) {
        if (archive->has_failed) tell(archive, "following again");
        archive->has_failed = false;
        archive->pause = 0;
        series_trail_note_up_to_date(&archive->trail);
    }
    if (!is_behind) TRY(poll_unwatched_state(archive));
    return manage_series(archive, true);
}

/* Keeps a second process from following the same cluster into this directory, if the file system has locks. */
static struct error *lock_directory(struct client_archive *archive)
{
    const struct writer_config *place = &archive->config.writer;
    const char *folder = arena_printf(archive->arena, "%s/" SERIES_FOLDER, place->directory);
    if (archive->lock != NULL) error_free(fs_file_close(archive->lock));
    archive->lock = NULL;
    TRY(datadir_make_folder(place->fs, folder));
    TRY(fs_open(place->fs,
                arena_printf(archive->arena, "%s/%" PRIx64 SERIES_LOCK_SUFFIX, folder, place->cluster),
                FS_WRITE | FS_CREATE, &archive->lock));
    if (fs_file_try_lock(archive->lock, FS_LOCK_EXCLUSIVE)) return NULL;
    return error_new(ERROR_LOCKED, "another process is already following this cluster into %s",
                     place->directory);
}

/* Opens the series to continue. The writer stays NULL if there is none. */
static struct error *open_series(struct client_archive *archive)
{
    assert(archive->writer == NULL);
    const struct writer_config *place = &archive->config.writer;
    const struct archive_series *series;
    TRY(lock_directory(archive));
    TRY(find_series(archive, &series));
    if (series == NULL) return NULL;
    TRY(series_trail_note_loss(&archive->trail));
    struct error *error = writer_open(place, series, archive->view.clock, &archive->writer);
    if (error != NULL) return error_ignore(ERROR_NOT_FOUND, error);

    series_trail_enter(&archive->trail, series);
    save_trail(archive);
    remember_series(archive);
    archive->vanished_after = 0;
    if (archive->writer->series.base_count > 0) archive->has_begun = true;
    return NULL;
}

static struct error *create_series(struct client_archive *archive)
{
    assert(archive->writer == NULL);
    const struct poll *poll = &archive->session.poll;
    const struct changes_mark start = {{poll->revision, 1}, .time = poll->time};
    TRY(series_manager_make_room_for_base(archive->manager, NULL, &archive->view));
    archive->session.next_revision = poll->revision + 1;
    TRY(series_trail_note_loss(&archive->trail));
    TRY(writer_create(&archive->config.writer, (uint32_t)rng_next(&archive->rng) | 1, &start,
                      archive->view.clock, &archive->writer));

    series_trail_enter(&archive->trail, &archive->writer->series);
    save_trail(archive);
    if (archive->vanished_after != 0) report_gap(archive, archive->vanished_after, "its files were removed");
    archive->vanished_after = 0;
    return NULL;
}

/* Compares the keys of the cluster and the series at revision `last`. Gives up the series unless they
 * match. */
static struct error *compare_keys(struct client_archive *archive, int64_t last)
{
    uint32_t theirs = 0, ours = 0;
    struct error *error = archive->cluster.hash_keys(archive->cluster.context, last, &theirs);
    if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;

    bool is_compacted = error != NULL;
    if (!is_compacted)
        error = live_keys_of_series(archive->config.writer.fs, &archive->writer->series, last, &ours);
    read_clocks(archive);
    if (error == NULL) return ours == theirs ? NULL : leave_history(archive);

    error_free(error);
    return abandon_series(archive, is_compacted ? "the cluster has compacted its history past that point"
                                                : "its files cannot be compared with the cluster");
}

/* Chooses where the watch starts. It fetches the series' last revisions again, to confirm that the history is
 * the same. The compacted revision is not compared, because it may have lost rows. */
static struct error *plan_history_check(struct client_archive *archive)
{
    struct session *session = &archive->session;
    const struct changes_mark *tail = &archive->writer->tail;
    struct changes_checksum now = {0};
    int64_t last = tail->position.revision, first = last;
    session->next_revision = last + 1;
    if (session->poll.revision < last) return leave_history(archive);

    if (tail->checksum.position.revision > 0)
        error_free(archive->cluster.hash(archive->cluster.context, tail->checksum.position.revision, &now));
    bool is_comparable = now.position.revision > (int64_t)now.position.index &&
                         changes_compare(now.position, tail->checksum.position) == 0;
    if (is_comparable && now.hash != tail->checksum.hash) return leave_history(archive);
    if (last == 1 || (!remembers(archive, last) && is_comparable && now.position.revision == last))
        return NULL;
    if (!remembers(archive, last)) return compare_keys(archive, last);

    while (first > 2 && remembers(archive, first - 1)) first--;
    int64_t wanted = first;
    TRY(find_oldest(archive, first - 1, last, &first));
    if (!is_comparable && first >= wanted && first > 1 && last - first < COMPARED_REVISIONS_MIN) {
        session->next_revision = first + 1;
        return compare_keys(archive, last);
    }
    session->next_revision = first < last ? first + 1 : last;
    return NULL;
}

static struct error *begin_session(struct client_archive *archive)
{
    assert(!archive->session.is_open && archive->session.entries.size == 0);
    struct session *session = &archive->session;
    TRY(poll_at(archive, 0, &session->poll));
    if (archive->writer != NULL && (archive->config.writer.cluster != session->poll.cluster ||
                                    archive->writer->series.id == archive->abandoned_series_id))
        drop_writer(archive);
    archive->config.writer.cluster = session->poll.cluster;
    archive->config.writer.has_other_history = archive->view.clock < archive->restored_until;
    struct error *error = archive->writer == NULL ? NULL : refresh_series(archive);
    if (error_is(error, ERROR_NOT_FOUND)) {
        archive->vanished_after = archive->writer->tail.position.revision;
        drop_writer(archive);
    }
    TRY(error_ignore(ERROR_NOT_FOUND, error));
    if (archive->writer == NULL) TRY(open_series(archive));
    TRY(poll_database_size(archive));
    TRY(archive->writer == NULL ? create_series(archive) : plan_history_check(archive));
    session->mark = archive->writer->tail;
    session->written = session->mark.position;
    session->complete.time = session->mark.time;
    session->compacted = 1;
    session->last_data_at = archive->view.clock;
    if (archive->announced_series_id != archive->writer->series.id)
        tell(archive, "following cluster %" PRIx64 " after revision %" PRId64 " into %s",
             session->poll.cluster, session->mark.position.revision, archive->writer->series.path);
    archive->announced_series_id = archive->writer->series.id;

    session->is_open = true;
    archive->cluster.watch(archive->cluster.context, session->next_revision);
    return NULL;
}

/* Drops the changes that were not written. The next session requests them again. */
static void end_session(struct client_archive *archive)
{
    struct session *session = &archive->session;
    if (session->is_open) archive->cluster.hang_up(archive->cluster.context);
    if (session->base.file != NULL) {
        struct error *error = error_new(ERROR_CANCELED, "it was interrupted");
        series_manager_end_base(archive->manager, &archive->view,
                                writer_end_base(archive->writer, session->base.file, error,
                                                &session->base_at));
    }
    for (struct known_lease *lease = session->leases; lease != NULL; lease = lease->hh.next)
        lease->is_listed = false;
    forget_unlisted_leases(session);
    buf_deinit(&session->entries);
    *session = (struct session){0};
}

/* Ends a call from the owner, and takes ownership of the error. Any error ends the session. ERROR_EXISTS,
 * from abandon_series, does not count as a failure. */
static void end_call(struct client_archive *archive, struct error *error)
{
    arena_reset(archive->arena);
    read_clocks(archive);
    archive->returned_at = archive->view.clock;
    if (error == NULL) return;
    end_session(archive);
    if (!error_is(error, ERROR_EXISTS)) {
        if (archive->has_begun && !archive->has_failed)
            tell(archive, "interrupted, trying again: %s", error->text);
        archive->has_failed = true;
        archive->pause = archive->pause == 0          ? CLIENT_ARCHIVE_INTERVAL
                         : archive->pause < PAUSE_MAX ? 2 * archive->pause
                                                      : PAUSE_MAX;
        archive->retry_at = archive->view.clock + archive->pause;
        metric_set(&archive->config.health->has_failed, true);
    }
    if (error_is(error, ERROR_EXISTS) || archive->has_begun || archive->failure != NULL)
        error_free(error);
    else
        archive->failure = error;
}

/* ---- the interface ---- */

/* Begins a call from the owner, and returns whether a session is open. Ends the session if this process was
 * paused for too long. */
static bool begin_call(struct client_archive *archive, bool is_from_stream)
{
    read_clocks(archive);
    if (archive->view.clock - archive->returned_at > OUTAGE_MIN) end_session(archive);
    if (is_from_stream) archive->session.last_data_at = archive->view.clock;
    return archive->session.is_open;
}

/* Updates the series' health between sessions, since its files may disappear meanwhile. Retention removes
 * nothing. */
static void update_health_between_sessions(struct client_archive *archive)
{
    error_free(writer_refresh(archive->writer, archive->view.clock));
    error_free(manage_series(archive, false));
}

struct error *client_archive_step(struct client_archive *archive)
{
    if (begin_call(archive, false))
        end_call(archive, poll_cluster(archive));
    else if (archive->view.clock >= archive->retry_at && archive->failure == NULL)
        end_call(archive, begin_session(archive));
    if (!archive->session.is_open && archive->writer != NULL) update_health_between_sessions(archive);
    struct error *failure = archive->failure;
    archive->failure = NULL;
    return failure;
}

void client_archive_add_events(struct client_archive *archive, const Etcdserverpb__WatchResponse *response)
{
    if (begin_call(archive, true)) end_call(archive, add_events(archive, response));
}

void client_archive_write_snapshot(struct client_archive *archive, struct bytes part)
{
    struct session *session = &archive->session;
    if (!begin_call(archive, true)) return;
    if (session->base_at.time == 0) {
        session->base_at.time = archive->view.time;
        session->base_at.steady = ++archive->writer->steady;
    }
    end_call(archive, fs_output_write(&session->base, part.data, part.size));
}

void client_archive_end_snapshot(struct client_archive *archive, struct error *error)
{
    if (begin_call(archive, true))
        end_call(archive, end_base(archive, error));
    else
        error_free(error);
}

void client_archive_end_watch(struct client_archive *archive, struct error *error)
{
    if (!begin_call(archive, true)) {
        error_free(error);
        return;
    }
    if (error_is(error, ERROR_NOT_FOUND)) {
        bool is_gap = archive->session.next_revision >= archive->session.mark.position.revision;
        error_free(error);
        error_free(flush(archive));
        error = is_gap ? abandon_series(archive, "the cluster has compacted its history past that point")
                       : error_new(ERROR_EXISTS, "compacted");
    }
    end_call(archive, error != NULL ? error : error_new(ERROR_OTHER, "the watch has ended"));
}

struct client_archive *client_archive_new(const struct client_archive_config *config)
{
    struct client_archive *archive = mem_zalloc(1, sizeof(*archive));
    archive->config = *config;
    archive->config.writer.is_from_api = true;
    archive->cluster = config->cluster;
    archive->arena = arena_new();
    archive->trail = (struct series_trail){&archive->config.writer, config->health, report_event, archive,
                                           .memory = config->memory};
    rng_init(&archive->rng, config->seed);
    archive->manager = series_manager_new(
        &(const struct series_manager_config){&archive->config.writer, config->health, config->retention,
                                              config->has_inline_trials, report_event, archive});
    return archive;
}

void client_archive_stop(struct client_archive *archive)
{
    if (archive->session.is_open) error_free(flush(archive));
    end_session(archive);
    drop_writer(archive);
}

void client_archive_free(struct client_archive *archive)
{
    end_session(archive);
    writer_free(archive->writer);
    series_manager_free(archive->manager);
    if (archive->lock != NULL) error_free(fs_file_close(archive->lock));
    error_free(archive->failure);
    arena_free(archive->arena);
    free(archive);
}
