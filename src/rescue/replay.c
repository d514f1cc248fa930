#include "rescue/replay.h"

#include "api/message.h"
#include "auth/store.h"
#include "base/array.h"
#include "base/list.h"
#include "lease/lessor.h"
#include "member/restore.h"
#include "node/replay.h"

#include "raft_internal.pb-c.h"

#include <assert.h>
#include <stdlib.h>

enum {
    BATCH_BYTES = 32 << 20,
    COMPACTION_ROWS = 10000,
    LOST_LEASE_TTL = 3600, /* seconds; the TTL with which a lost lease is granted again */
};

struct backend_options replay_backend_options(const struct rescue_options *options)
{
    return (struct backend_options){.initial_map_size = options->map_size, .no_sync = true};
}

/* ---- leases, users and alarms ---- */

static bool count_row(void *count, struct bytes key, struct bytes value)
{
    (void)key, (void)value;
    ++*(size_t *)count;
    return true;
}

static struct error *drop_unreadable_users(struct backend *backend, struct loss_tracker *tracker)
{
    struct auth_store *auth = NULL;
    struct error *error = auth_store_open(backend, &log_discard, &auth);
    if (error == NULL) {
        auth_store_close(auth);
        return NULL;
    }
    if (tracker != NULL) {
        loss_tracker_note(tracker, "Users and roles are lost (%s), and authentication is OFF.", error->text);
        tracker->has_lost_rules = tracker->outcome->needs_consent = true;
    }
    error_free(error);
    TRY(member_clear_bucket(backend, BUCKET_AUTH));
    TRY(member_clear_bucket(backend, BUCKET_AUTH_USERS));
    return member_clear_bucket(backend, BUCKET_AUTH_ROLES);
}

struct lease_ids {
    int64_t *items;
    size_t count;
};

/* Grants the leases that do not exist, and adds their number to *granted. Unreadable leases count as lost. */
static struct error *grant_leases(struct backend *backend, const struct lease_ids *ids, size_t *granted)
{
    const struct lessor_options options = {.min_ttl = 1};
    struct lessor *lessor = NULL;
    if (!call_succeeds(lessor_open(backend, &options, &lessor))) {
        TRY(member_clear_bucket(backend, BUCKET_LEASE));
        TRY(lessor_open(backend, &options, &lessor));
    }
    for (size_t i = 0; i < ids->count; i++)
        *granted += lessor_grant(lessor, ids->items[i], LOST_LEASE_TTL, 0, NULL) == API_OK;
    lessor_close(lessor);
    return NULL;
}

struct seen_lease {
    int64_t id;
    UT_hash_handle hh;
};

/* Finds the leases that later entries use and whose grant may be lost. A lease that is missing while the data is still
 * complete did not exist, and is skipped. */
static void find_used_leases(const struct replay *replay, struct lease_ids *ids)
{
    const struct writes *writes = replay->writes;
    const uint64_t index = replay->index;
    const bool are_known = replay->tracker != NULL && !replay->tracker->has_lost_leases;
    const uint64_t known_until = are_known ? salvaged_reach(replay->entries, index) : index;
    struct arena *arena = arena_new();
    struct seen_lease *leases = NULL, *seen;
    for (size_t i = 0; i < writes->count; i++) {
        const struct write *write = &writes->items[i];
        if (write->lease == 0 || (!are_known && write->index <= index && write->kind != WRITE_REVOKE))
            continue;
        HASH_FIND(hh, leases, &write->lease, sizeof(write->lease), seen);
        if (seen != NULL) continue;
        seen = arena_zalloc(arena, sizeof(*seen));
        seen->id = write->lease;
        HASH_ADD(hh, leases, id, sizeof(seen->id), seen);
        if (write->index > known_until && write->kind != WRITE_GRANT)
            ARRAY_ADD(ids->items, ids->count, write->lease);
    }
    HASH_CLEAR(hh, leases);
    arena_free(arena);
}

/* Finds the missing leases of existing keys. Without them, these keys would never expire. */
static struct error *find_attached_leases(struct mvcc_store *store, struct lease_ids *ids)
{
    const struct mvcc_leases *leases = mvcc_leases(store);
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(store), BYTES_EMPTY, true);
    struct mvcc_entry entry;
    for (int alive; (alive = mvcc_index_next(&cursor, INT64_MAX, &entry)) >= 0;) {
        struct mvcc_key_value key_value;
        struct bytes row;
        if (alive == 0) continue;
        TRY(mvcc_read(store, &entry, &row));
        if (mvcc_key_value_parse(row, &key_value) && key_value.lease != 0 &&
            !leases->exists(leases->context, key_value.lease))
            ARRAY_ADD(ids->items, ids->count, key_value.lease);
    }
    return NULL;
}

/* ---- applying entries ---- */

struct run {
    struct replay *replay;
    struct backend *backend;
    struct node *node;
    size_t next_write;
    size_t granted;
};

static struct error *commit_and_compact(struct run *run)
{
    struct mvcc_store *store = node_store(run->node);
    int64_t finished = 0;
    if (run->replay->is_read_only) return NULL;
    for (;;) {
        if (backend_pending_bytes(run->backend) >= BATCH_BYTES) TRY(backend_commit_active(run->backend));
        if (run->replay->keeps_rows || !mvcc_compact_pending(store)) return NULL;
        TRY(mvcc_compact_step(store, COMPACTION_ROWS, &finished));
    }
}

/* Returns the number of the entry's writes, which begin at run->next_write. */
static size_t find_writes(struct run *run, uint64_t index)
{
    const struct writes *writes = run->replay->writes;
    size_t count = 0;
    while (run->next_write < writes->count && writes->items[run->next_write].index < index) run->next_write++;
    while (run->next_write + count < writes->count && writes->items[run->next_write + count].index == index)
        count++;
    return count;
}

/* Whether to skip a transaction's revision comparison (its guard). After a loss, keys no longer have the
 * revisions that clients had read, and nearly every Kubernetes update would fail. So a guard counts as met
 * unless there is evidence that it failed. */
static bool should_waive_guard(const struct run *run, const struct write *write)
{
    struct mvcc_entry entry;
    if (write->guard == 0 || write->condition != WRITE_ON_SUCCESS) return false;
    const struct loss_tracker *tracker = run->replay->tracker;
    bool exists = mvcc_find(node_store(run->node), write->guard_key, INT64_MAX, &entry);
    if (exists && entry.modified.main < write->guard) return true;
    if (tracker->has_true_revisions && !tracker->follows_gap)
        return loss_tracker_is_guessed(tracker, write->guard_key);
    return !exists || !loss_tracker_is_untouched(tracker, write->guard_key);
}

static void waive_guard(struct raft_entry *entry)
{
    struct arena *arena = arena_new();
    struct buf data = {0};
    Etcdserverpb__InternalRaftRequest *request =
        (void *)message_unpack(&etcdserverpb__internal_raft_request__descriptor, blob_bytes(entry->data),
                               arena, NULL);
    if (request != NULL && request->txn != NULL && request->txn->n_compare == 1) {
        request->txn->n_compare = 0;
        message_pack(&data, &request->base);
        blob_unref(entry->data);
        entry->data = blob_from(buf_bytes(&data));
    }
    buf_deinit(&data);
    arena_free(arena);
}

static struct error *apply(struct run *run, const struct salvaged_entry *entry)
{
    struct replay *replay = run->replay;
    assert(entry->index <= replay->until);
    assert(replay->applied == 0 || entry->index > replay->index); /* in order, and each entry once */
    struct raft_entry copy = salvaged_raft_entry(entry);
    int64_t before = mvcc_revision(node_store(run->node));
    size_t count = replay->tracker == NULL ? 0 : find_writes(run, entry->index);
    const struct write *writes = count == 0 ? NULL : &replay->writes->items[run->next_write];
    if (entry->index > replay->index + 1 && replay->tracker != NULL) {
        loss_tracker_add_loss(replay->tracker, RESCUE_LOST_ENTRIES, replay->index + 1, entry->index - 1);
        replay->tracker->follows_gap = true;
    }

    if (count > 0 && should_waive_guard(run, writes)) waive_guard(&copy);
    struct error *error = node_replay_entry(run->node, &copy);
    blob_unref(copy.data);
    if (error != NULL && entry->is_sure) return error;
    error_free(error);

    if (count > 0)
        TRY(loss_tracker_follow_entry(replay->tracker, node_store(run->node), before, writes, count,
                                      entry->is_sure));
    assert(mvcc_revision(node_store(run->node)) >= before);
    replay->index = entry->index;
    replay->applied++;
    if (entry->index == replay->noted_index) replay->noted_revision = mvcc_revision(node_store(run->node));
    return commit_and_compact(run);
}

static struct error *apply_all(struct run *run, struct lease_ids *attached)
{
    struct replay *replay = run->replay;
    const struct salvaged_entries *entries = replay->entries;
    struct mvcc_store *store = node_store(run->node);
    for (size_t at = salvaged_position(entries, replay->index + 1);
         at < entries->count && entries->items[at].index <= replay->until; at++)
        TRY(apply(run, &entries->items[at]));
    replay->revision = mvcc_revision(store);
    replay->key_count =
        mvcc_index_count(mvcc_index(store), &(const struct mvcc_span){BYTES_LITERAL("\0"), .open = true},
                         INT64_MAX);
    if (replay->tracker == NULL) return NULL;
    loss_tracker_list(replay->tracker, store);
    return find_attached_leases(store, attached);
}

static struct error *prepare(struct run *run)
{
    struct lease_ids used = {0};
    TRY(drop_unreadable_users(run->backend, run->replay->tracker));
    find_used_leases(run->replay, &used);
    struct error *error = grant_leases(run->backend, &used, &run->granted);
    free(used.items);
    return error;
}

static struct error *run_on(struct run *run)
{
    struct replay *replay = run->replay;
    struct lease_ids attached = {0};
    assert(replay->tracker == NULL || replay->writes != NULL);
    assert(!replay->is_read_only || replay->writes == NULL);
    replay->index = backend_consistent_index(run->backend);
    if (replay->writes != NULL) TRY(prepare(run));
    TRY(node_replay_new(&replay->options->node, run->backend, &run->node));
    struct error *error = apply_all(run, &attached);
    node_free(run->node);
    if (error == NULL && attached.count > 0) error = grant_leases(run->backend, &attached, &run->granted);
    free(attached.items);
    if (replay->tracker != NULL && run->granted > 0)
        loss_tracker_note(replay->tracker, "%zu lost leases were granted again, with a TTL of %d s.",
                          run->granted, LOST_LEASE_TTL);
    return error != NULL || replay->is_read_only ? error : backend_commit_active(run->backend);
}

struct error *replay_run(struct replay *replay)
{
    struct backend_options options = replay_backend_options(replay->options);
    struct run run = {.replay = replay};
    options.read_only = replay->is_read_only;
    TRY(backend_open(replay->options->fs, replay->path, &options, &run.backend));
    return state_close_backend(run.backend, run_on(&run));
}

struct error *replay_drop_alarms(const struct rescue_options *options, const char *path, size_t *count)
{
    struct backend_options opening = replay_backend_options(options);
    struct backend *backend;
    TRY(backend_open(options->fs, path, &opening, &backend));
    *count = 0;
    struct error *error = backend_scan(backend, BUCKET_ALARM, BYTES_EMPTY, BYTES_EMPTY, count_row, count);
    if (error == NULL) error = member_clear_bucket(backend, BUCKET_ALARM);
    return state_close_backend(backend, error == NULL ? backend_commit_active(backend) : error);
}
