#include "shell/transfer/archive_follow.h"

#include "api/message.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/moment.h"
#include "client/times.h"
#include "lease/lessor.h"
#include "member/datadir.h"
#include "net/loop.h"

#include <inttypes.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

#define POLL_INTERVAL      (500 * MILLISECOND)
#define SLOW_POLL_INTERVAL (5 * SECOND) /* for leases, users and old files */
/* In less time than this, no cluster is stopped, restored and written to. */
#define OUTAGE_MIN (2 * SECOND)
/* A watch or a snapshot that owes something is given up after this time of silence. */
#define SILENCE_MAX (30 * SECOND)

enum { BLOCK_SIZE = 4 << 20 };

struct known_lease {
    int64_t id;
    bool is_listed;
    UT_hash_handle hh;
};

/* What the cluster had at one time. */
struct poll {
    int64_t time, revision;
    uint64_t cluster;
};

/* From one look at the directory to the next interruption. */
struct session {
    struct writer *writer;
    struct blocking_inbox *inbox;
    struct buf entries;       /* that follow the writer's tail */
    struct changes_mark mark; /* after them */
    int64_t complete_until;   /* all changes before this time have arrived */
    bool is_checking;         /* the watch repeats the tail's revision first, to compare it */
    struct poll poll;
    int64_t heard_at, slow_poll_at; /* monotonic */
    int64_t compacted;
    struct known_lease *leases;
    bool has_listed_leases;
    struct fs_output base;       /* its file is NULL unless one is being received */
    struct changes_mark base_at; /* the mark when it was asked for, and the time when it began to arrive */
};

struct following {
    struct shell *shell;
    const char *directory;
    const struct retention_policy *policy;
    struct arena *arena; /* for responses */
    struct fs_file *lock;
    uint64_t locked_cluster;
    uint64_t left_series; /* the id of one that cannot be continued */
    uint64_t auth_revision;
    bool has_new_users, has_begun, has_failed;
    struct session session;
};

static void tell(struct following *following, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void tell(struct following *following, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    shell_print_error(following->shell, "%s %s\n", moment_text(clock_wall()).text, buf_string(&text));
    buf_deinit(&text);
}

/* ---- calls ---- */

/* Frees the failure. ERROR_NOT_FOUND stands for a compacted revision. */
static struct error *error_of(struct client_error *failure)
{
    struct buf text = {0};
    if (failure == NULL) return NULL;
    client_error_format(&text, failure);
    struct error *error =
        error_new(client_error_is(failure, API_ERROR_COMPACTED) ? ERROR_NOT_FOUND : ERROR_UNAVAILABLE, "%s",
                  buf_string(&text));
    buf_deinit(&text);
    client_error_free(failure);
    return error;
}

static struct error *call(struct following *following, enum client_rpc rpc, const ProtobufCMessage *request,
                          void *response)
{
    const struct client_call_options options = {.deadline =
                                                    client_deadline_after(following->shell->command_timeout)};
    return error_of(
        blocking_call_into(following->shell->client, rpc, request, &options, following->arena, response));
}

static struct error *poll_at(struct following *following, int64_t revision, struct poll *poll)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response;
    int64_t time = clock_wall();
    request.key = message_binary(BYTES_LITERAL("\0"));
    request.count_only = true;
    request.revision = revision;
    TRY(call(following, CLIENT_RANGE, &request.base, &response));
    if (response->header == NULL || response->header->revision < 1)
        return error_new(ERROR_INVALID, "the answer has no revision");
    *poll = (struct poll){time, response->header->revision, response->header->cluster_id};
    return NULL;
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

static struct error *flush(struct session *session)
{
    if (session->mark.time < session->complete_until) session->mark.time = session->complete_until;
    if (series_compare_marks(&session->mark, &session->writer->tail) <= 0) return NULL;
    TRY(writer_append(session->writer, buf_bytes(&session->entries), &session->mark));
    buf_clear(&session->entries);
    return NULL;
}

/* ---- leases ---- */

/* A ttl of 0 removes it. */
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

static struct error *know_lease(struct following *following, int64_t id, struct known_lease **known)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const Etcdserverpb__LeaseTimeToLiveResponse *response;
    struct session *session = &following->session;
    HASH_FIND(hh, session->leases, &id, sizeof(id), *known);
    if (*known != NULL) return NULL;
    request.id = id;
    TRY(call(following, CLIENT_LEASE_TIME_TO_LIVE, &request.base, &response));
    if (response->grantedttl > 0) add_lease_row(session, id, response->grantedttl);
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

/* The first list replaces whatever the series had. */
static struct error *list_leases(struct following *following)
{
    const Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    const Etcdserverpb__LeaseLeasesResponse *response;
    struct session *session = &following->session;
    struct known_lease *lease;
    TRY(call(following, CLIENT_LEASE_LEASES, &request.base, &response));
    if (!session->has_listed_leases) {
        forget_unlisted_leases(session);
        changes_add_operation(&session->entries, &(const struct changes_operation){.kind = CHANGES_CLEAR,
                                                                                   .bucket = BUCKET_LEASE});
    }
    session->has_listed_leases = true;
    for (size_t i = 0; i < response->n_leases; i++) {
        TRY(know_lease(following, response->leases[i]->id, &lease));
        lease->is_listed = true;
    }
    forget_unlisted_leases(session);
    return NULL;
}

/* ---- keys ---- */

/* Returns the digest of the row. */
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

/* The error makes the next session begin a new series. */
static struct error *leave_series(struct following *following, const char *why)
{
    const struct session *session = &following->session;
    following->left_series = session->writer->series.id;
    tell(following, "GAP: the archive ends at revision %" PRId64 " and begins anew, because %s",
         session->mark.position.revision, why);
    return error_new(ERROR_EXISTS, "%s", why);
}

/* Takes the events of one revision. `time` is 0 unless the cluster has told it. */
static struct error *take_revision(struct following *following, Mvccpb__Event *const *events, size_t count,
                                   int64_t time)
{
    struct session *session = &following->session;
    int64_t revision = events[0]->kv->mod_revision;
    struct known_lease *lease;
    uint32_t digest = 0;
    if (revision != session->mark.position.revision + !session->is_checking)
        return leave_series(following, "the watch has left out a revision");
    for (size_t i = 0; i < count; i++) {
        if (events[i]->kv->lease != 0 && !session->is_checking)
            TRY(know_lease(following, events[i]->kv->lease, &lease));
        digest = add_row(&session->entries, events[i], (int64_t)i);
    }
    if (session->is_checking) {
        buf_clear(&session->entries);
        session->is_checking = false;
        return digest == session->mark.digest ? NULL
                                              : leave_series(following, "the cluster has another history");
    }
    session->mark.position.revision = revision;
    session->mark.digest = digest;
    end_entry(session, time != 0 ? time : session->complete_until, time != 0 ? time : clock_wall());
    if (revision == session->poll.revision) session->complete_until = session->poll.time;
    return NULL;
}

static struct error *take_events(struct following *following, const Etcdserverpb__WatchResponse *response)
{
    struct session *session = &following->session;
    size_t count = response->n_events;
    int64_t *revisions = arena_alloc(following->arena, (count + 1) * sizeof(int64_t));
    int64_t *times = arena_zalloc(following->arena, (count + 1) * sizeof(int64_t));
    for (size_t i = 0; i < count; i++) {
        if (response->events[i]->kv == NULL) return error_new(ERROR_INVALID, "an event has no key");
        revisions[i] = response->events[i]->kv->mod_revision;
    }
    if (!moment_is_precise(session->complete_until, clock_wall(), 0))
        times_of_revisions(following->shell->client, revisions, count, following->shell->command_timeout,
                           times);
    for (size_t first = 0, end; first < count; first = end) {
        for (end = first + 1; end < count && revisions[end] == revisions[first];) end++;
        TRY(take_revision(following, response->events + first, end - first, times[first]));
    }
    return session->entries.size >= BLOCK_SIZE ? flush(session) : NULL;
}

/* Finds the oldest revision that can be read. */
static struct error *find_compaction(struct following *following)
{
    struct session *session = &following->session;
    int64_t low = session->compacted, high = session->mark.position.revision;
    struct poll poll;
    for (int64_t tried = low; low < high; tried = low + (high - low) / 2) {
        struct error *error = poll_at(following, tried, &poll);
        if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;
        if (error == NULL)
            high = tried;
        else
            low = tried + 1;
        error_free(error);
    }
    if (low == session->compacted) return NULL;
    struct mvcc_row_key row = mvcc_row_key_of((struct mvcc_revision){.main = low}, false);
    changes_add_operation(&session->entries,
                          &(const struct changes_operation){CHANGES_PUT, BUCKET_META, MVCC_META_SCHEDULED,
                                                            mvcc_row_key_bytes(&row)});
    session->compacted = low;
    return NULL;
}

/* ---- bases ---- */

static struct error *begin_base(struct following *following)
{
    const Etcdserverpb__SnapshotRequest request = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    struct session *session = &following->session;
    session->base = (struct fs_output){.is_uncached = true};
    TRY(writer_begin_base(session->writer, 0, 0, &session->base.file));
    session->base_at = (struct changes_mark){.position.index = session->mark.position.index};
    session->heard_at = clock_monotonic();
    blocking_stream(session->inbox, CLIENT_SNAPSHOT, &request.base, NULL, &session->base);
    return NULL;
}

/* Takes over the error. */
static struct error *end_base(struct following *following, struct error *error)
{
    struct session *session = &following->session;
    struct fs_file *file = session->base.file;
    session->base.file = NULL;
    if (error == NULL) error = fs_file_sync(file);
    error = writer_end_base(session->writer, file, error, &session->base_at.position, session->base_at.time);
    if (error != NULL) return error_wrap(error, "make a base");
    tell(following, "made a base at revision %" PRId64, session->base_at.position.revision);
    following->has_begun = true;
    following->has_new_users = false;
    return NULL;
}

/* etcd 3.4 does not have the call. */
static void look_at_users(struct following *following)
{
    const Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const Etcdserverpb__AuthStatusResponse *response = NULL;
    error_free(call(following, CLIENT_AUTH_STATUS, &request.base, &response));
    if (response == NULL) return;
    uint64_t revision = 2 * response->authrevision + (response->enabled ? 1 : 0);
    /* Who has users may have changed them while nobody was following. */
    if (revision != following->auth_revision && (following->auth_revision != 0 || response->authrevision > 1))
        following->has_new_users = true;
    following->auth_revision = revision;
}

static struct error *tidy(struct following *following)
{
    struct session *session = &following->session;
    struct retention_state state;
    if (session->base.file != NULL) return NULL;
    look_at_users(following);
    TRY(retention_apply(session->writer, following->policy, clock_wall(), &state));
    if (state.since != 0) following->has_begun = true;
    return state.is_base_due || following->has_new_users ? begin_base(following) : NULL;
}

/* ---- a session ---- */

static struct error *take_event(struct following *following, struct blocking_event *event)
{
    struct session *session = &following->session;
    bool is_base = event->tag == &session->base;
    session->heard_at = clock_monotonic();
    if (event->kind == CLIENT_EVENT_MESSAGE && !is_base)
        return take_events(following, (const void *)event->response);
    if (event->kind == CLIENT_EVENT_MESSAGE) {
        struct bytes part = message_bytes(((const Etcdserverpb__SnapshotResponse *)event->response)->blob);
        if (session->base_at.time == 0) session->base_at.time = clock_wall();
        return fs_output_write(&session->base, part.data, part.size);
    }
    struct error *error = error_of(client_error_copy(event->error));
    if (is_base) return end_base(following, error);
    if (!error_is(error, ERROR_NOT_FOUND))
        return error != NULL ? error : error_new(ERROR_OTHER, "the watch has ended");
    error_free(error);
    TRY(flush(session));
    return leave_series(following, "the cluster has compacted its history beyond that");
}

static struct error *poll_cluster(struct following *following)
{
    struct session *session = &following->session;
    struct poll before = session->poll;
    TRY(writer_look(session->writer));
    TRY(flush(session));
    TRY(poll_at(following, 0, &session->poll));
    if (session->poll.cluster != before.cluster || session->poll.revision < session->mark.position.revision ||
        clock_wall() - session->poll.time > OUTAGE_MIN)
        return error_new(ERROR_EXISTS, "the cluster may have been replaced");
    bool is_behind = session->is_checking || session->mark.position.revision < before.revision;
    if ((is_behind || session->base.file != NULL) && clock_monotonic() - session->heard_at > SILENCE_MAX)
        return session->is_checking ? leave_series(following, "the cluster does not show that revision")
                                    : error_new(ERROR_TIMEOUT, "the cluster does not send its data");
    if (session->is_checking) return NULL;
    if (session->mark.position.revision == session->poll.revision)
        session->complete_until = session->poll.time;
    if (following->has_failed && !is_behind) tell(following, "following again");
    following->has_failed = following->has_failed && is_behind;
    bool is_slow_poll = clock_monotonic() >= session->slow_poll_at;
    size_t size = session->entries.size;
    if (!is_behind) TRY(find_compaction(following));
    if (!is_behind && is_slow_poll) TRY(list_leases(following));
    if (session->entries.size > size) end_entry(session, session->poll.time, session->poll.time);
    if (!is_slow_poll) return NULL;
    session->slow_poll_at = clock_monotonic() + SLOW_POLL_INTERVAL;
    return tidy(following);
}

/* Not every file system has locks. */
static struct error *lock_directory(struct following *following, uint64_t cluster)
{
    if (following->lock != NULL && following->locked_cluster == cluster) return NULL;
    if (following->lock != NULL) error_free(fs_file_close(following->lock));
    following->lock = NULL;
    const char *folder = arena_printf(following->arena, "%s/" SERIES_FOLDER, following->directory);
    TRY(datadir_make_folder(fs_real(), folder));
    TRY(fs_open(fs_real(), arena_printf(following->arena, "%s/%" PRIx64 ".lock", folder, cluster),
                FS_WRITE | FS_CREATE, &following->lock));
    struct error *error = fs_file_lock(following->lock, FS_LOCK_EXCLUSIVE);
    bool is_taken = error_is(error, ERROR_LOCKED);
    error_free(error);
    following->locked_cluster = is_taken ? ~cluster : cluster;
    return is_taken
               ? error_new(ERROR_LOCKED, "another process follows this cluster into %s", following->directory)
               : NULL;
}

static struct error *open_series(struct following *following)
{
    struct session *session = &following->session;
    const struct writer_config config = {fs_real(), following->directory, session->poll.cluster,
                                         .is_from_api = true, .bytes_max = following->policy->bytes_max};
    const struct archive_series *newest = NULL;
    struct archive_series *all;
    size_t count;
    TRY(lock_directory(following, config.cluster));
    TRY(series_list(config.fs, config.directory, following->arena, &all, &count));
    for (size_t i = 0; i < count; i++)
        if (all[i].cluster == config.cluster && all[i].is_from_api) newest = &all[i];
    if (newest != NULL && newest->id != following->left_series) {
        struct error *error = writer_open(&config, newest, &session->writer);
        if (!error_is(error, ERROR_NOT_FOUND)) return error;
        error_free(error);
    }
    /* Within a second, the ids order the series. */
    const struct changes_mark start = {{session->poll.revision, 1}, session->poll.time, 0};
    return writer_create(&config, (uint32_t)(start.time % SECOND) + 1, &start, &session->writer);
}

static struct error *begin_session(struct following *following)
{
    struct session *session = &following->session;
    TRY(poll_at(following, 0, &session->poll));
    TRY(open_series(following));
    session->mark = session->writer->tail;
    session->complete_until = session->mark.time;
    session->compacted = 1;
    session->is_checking = session->mark.digest != 0;
    session->heard_at = clock_monotonic();
    if (session->poll.revision < session->mark.position.revision)
        return leave_series(following, "the cluster's revision has gone back");
    if (!following->has_begun)
        tell(following, "following cluster %" PRIx64 " after revision %" PRId64 " into %s",
             session->poll.cluster, session->mark.position.revision, session->writer->series.path);
    const struct client_watch_options options = {
        .range_end = BYTES_LITERAL("\0"),
        .start_revision = session->mark.position.revision + !session->is_checking,
        .fragment = true,
    };
    blocking_watch(session->inbox, &options, NULL);
    return NULL;
}

static struct error *run_session(struct following *following)
{
    struct session *session = &following->session;
    TRY(begin_session(following));
    for (int64_t next_poll = clock_monotonic();; arena_reset(following->arena)) {
        struct blocking_event event;
        if (clock_monotonic() >= next_poll) {
            TRY(poll_cluster(following));
            next_poll = clock_monotonic() + POLL_INTERVAL;
        }
        enum blocking_wait wait = blocking_next(session->inbox, next_poll, &event);
        if (wait == BLOCKING_INTERRUPTED) return flush(session);
        if (wait != BLOCKING_EVENT) continue;
        struct error *error = take_event(following, &event);
        blocking_event_deinit(&event);
        if (error != NULL) return error;
    }
}

/* What has not been written is asked for again. */
static void end_session(struct following *following)
{
    struct session *session = &following->session;
    blocking_inbox_free(session->inbox);
    if (session->base.file != NULL)
        error_free(end_base(following, error_new(ERROR_CANCELED, "it was canceled")));
    for (struct known_lease *lease = session->leases; lease != NULL; lease = lease->hh.next)
        lease->is_listed = false;
    forget_unlisted_leases(session);
    writer_free(session->writer);
    buf_deinit(&session->entries);
    arena_reset(following->arena);
}

struct error *archive_follow(struct shell *shell, const char *directory,
                             const struct retention_policy *policy)
{
    struct following following = {.shell = shell,
                                  .directory = directory,
                                  .policy = policy,
                                  .arena = arena_new()};
    struct error *error = NULL;
    while (error == NULL && !shell->interrupted) {
        following.session = (struct session){.inbox = blocking_inbox_new(shell->client)};
        error = run_session(&following);
        end_session(&following);
        bool is_trouble = error != NULL && !error_is(error, ERROR_EXISTS) && !shell->interrupted;
        if (is_trouble && !following.has_begun) break;
        if (is_trouble && !following.has_failed)
            tell(&following, "interrupted, trying again: %s", error->text);
        following.has_failed = following.has_failed || is_trouble;
        error_free(error);
        error = NULL;
        shell_sleep(shell, is_trouble ? SECOND : POLL_INTERVAL);
    }
    if (following.lock != NULL) error_free(fs_file_close(following.lock));
    arena_free(following.arena);
    return error;
}
