/* client_archive: writes a continuous archive (series.h) of any etcd since 3.4, through its API. It is the core
 * of `etcdctl backup follow`. It reads no clock and has no connection: its owner makes the calls, and passes on what
 * the streams bring.
 *
 *     keys          a watch shows every change, and the rows are the same as in the members' databases
 *     bases         Maintenance.Snapshot
 *     leases        are asked for when a key first names one, and listed every few seconds
 *     compactions   are noticed within a second, because a read of an old revision fails
 *     users         the API hides passwords, so a change of users or roles makes a new base (from etcd 3.5 on)
 *     checksums     HashKV, after each base and every ten minutes
 *
 * A *session* lasts as long as one watch on one connection, since the cluster may have been restored whenever the
 * connection breaks. The next session continues the series only if the cluster still has the series' last hash and its
 * last thousand revisions, as far as those are not compacted. If the hash cannot be compared, at least a hundred
 * revisions must match, and if a compaction has left too few, all keys are compared. If the check fails, the session
 * reports the gap and begins a new series. After a failure it waits, twice as long each time.
 *
 * series_trail.h handles series that vanish and return; series_manager.h handles bases, retention and trial restores.
 */
#ifndef ARCHIVE_WRITE_CLIENT_ARCHIVE_H
#define ARCHIVE_WRITE_CLIENT_ARCHIVE_H

#include "archive/write/series_manager.h"
#include "archive/write/series_memory.h"

#include "rpc.pb-c.h"

/* The calls to the cluster, which the owner implements. They block. ERROR_NOT_FOUND means a compacted revision. */
struct client_archive_source {
    void (*read_clocks)(void *context, int64_t *monotonic, int64_t *time);
    /* Makes a linearizable read at revision `at` (0: the newest), and reports the cluster's revision and id. */
    struct error *(*poll)(void *context, int64_t at, int64_t *revision, uint64_t *cluster);
    struct error *(*status)(void *context, uint64_t *database_size, uint64_t *raft_index);
    struct error *(*hash)(void *context, int64_t revision, struct changes_checksum *checksum);
    /* Reads all keys at the revision, for the hash of live_keys.h. */
    struct error *(*hash_keys)(void *context, int64_t revision, uint32_t *hash);
    /* Gets a lease's granted TTL, which is 0 or less if the lease is gone. */
    struct error *(*lease_ttl)(void *context, int64_t id, int64_t *ttl);
    struct error *(*list_leases)(void *context, struct arena *arena, int64_t **ids, size_t *count);
    struct error *(*auth_status)(void *context, uint64_t *revision, bool *is_enabled);
    /* Looks up when each revision was made. Leaves a time at 0 if the cluster does not know it. */
    void (*times_of)(void *context, const int64_t *revisions, size_t count, int64_t *times);
    /* Starts a watch on all keys. The watch must end when its connection does. */
    void (*watch)(void *context, int64_t from);

    /* Starts streaming a snapshot. */
    void (*snapshot)(void *context);
    /* Ends both streams. The owner must deliver no more of their messages. */
    void (*hang_up)(void *context);
    /* Persists `memory`. The owner passes it back in client_archive_config after a restart. */
    void (*remember)(void *context, const struct series_memory *memory);
    /* Shows a message to the operator. */
    void (*tell)(void *context, const char *text);
    void *context;
};

struct client_archive_config {
    struct writer_config writer; /* leave writer.cluster and writer.id unset */
    struct retention_policy retention;
    struct client_archive_source cluster;
    struct archive_health *health; /* borrowed */
    struct series_memory memory;
    uint64_t seed;
    bool has_inline_trials;
};

struct client_archive;

struct client_archive *client_archive_new(const struct client_archive_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Writes what has arrived, and finishes the open file. */
void client_archive_stop(struct client_archive *archive);
void client_archive_free(struct client_archive *archive);

#define CLIENT_ARCHIVE_INTERVAL (500 * MILLISECOND)
/* Call this every CLIENT_ARCHIVE_INTERVAL. It returns an error only if following could not begin. */
struct error *client_archive_step(struct client_archive *archive) __attribute__((warn_unused_result));

void client_archive_add_events(struct client_archive *archive, const Etcdserverpb__WatchResponse *response);
void client_archive_write_snapshot(struct client_archive *archive, struct bytes part);
/* These report the end of a stream. They take ownership of the error, which may be NULL. */
void client_archive_end_watch(struct client_archive *archive, struct error *error);
void client_archive_end_snapshot(struct client_archive *archive, struct error *error);

#endif
