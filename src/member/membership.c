#include "member/membership.h"

#include "backend/backend.h"
#include "base/buf.h"
#include "cluster/cluster.h"
#include "member/image.h"
#include "mvcc/revision.h"
#include "mvcc/store.h"

/* How far before the snapshot, in entries, to search the log for earlier snapshots. More would take too
 * long. */
enum { LOOK_BACK_ENTRIES = 200000 };
/* How many of the newest revisions are compared with the log. Damage may alter some of them, but not all. */
enum { REVISIONS_COMPARED = 16 };

/* ---- comparing two member lists ---- */

static void write_membership(struct buf *out, const struct cluster *cluster)
{
    struct version version = {0};
    (void)cluster_version(cluster, &version);
    cluster_members_write(out, cluster);
    for (size_t i = 0; i < cluster_removed_count(cluster); i++)
        buf_printf(out, " %llx", (unsigned long long)cluster_removed_at(cluster, i));
    version_format(out, version);
}

static bool are_same(const struct cluster *a, const struct cluster *b)
{
    struct buf first = {0}, second = {0};
    write_membership(&first, a);
    write_membership(&second, b);
    bool same = bytes_equal(buf_bytes(&first), buf_bytes(&second));
    buf_deinit(&first);
    buf_deinit(&second);
    return same;
}

/* ---- voters that were wrongly demoted to learners ---- */

/* Restores lost votes. A voter never becomes a learner again. If `logged` has a learner that was a voter in
 * an earlier snapshot, then a server that relied on the rows written by etcd 3.5 has demoted it and
 * passed this on. */
static void restore_votes(const struct membership_sources *sources, struct cluster *logged)
{
    struct wal_snapshots past = {0};
    uint64_t index = sources->snapshot->index,
             since = index > LOOK_BACK_ENTRIES ? index - LOOK_BACK_ENTRIES : 0;
    if (sources->wal == NULL || cluster_voter_count(logged) == cluster_member_count(logged)) return;
    /* The older segments are not needed otherwise, so errors in them are ignored. */
    error_free(wal_valid_snapshots(sources->wal, sources->wal_directory, since, &past));
    for (size_t i = 0; i < past.count; i++) cluster_set_votes(logged, &past.items[i].conf_state.voters, true);
    wal_snapshots_deinit(&past);
}

/* Logs each member that is a learner in the database but a voter according to the log. The message is etcd's,
 * because tools search for it. */
static void log_promoted(const struct cluster *rows, const struct cluster *logged,
                         const struct logger *logger)
{
    for (size_t i = 0; i < cluster_member_count(logged); i++) {
        const struct cluster_member *member = cluster_member_at(logged, i);
        const struct cluster_member *row = cluster_member(rows, member->id);
        if (row != NULL && row->is_learner && !member->is_learner)
            cluster_log_member(logger, LOG_WARN, "Syncing member in v3store", member);
    }
}

/* Logs members that are only in the database. For example, etcdctl 3.4 also restores the members of the
 * cluster in which the snapshot was taken. */
static void log_stale_members(const struct cluster *rows, const struct cluster *logged,
                              const struct logger *logger)
{
    for (size_t i = 0; i < cluster_member_count(rows); i++) {
        const struct cluster_member *row = cluster_member_at(rows, i);
        if (cluster_member(logged, row->id) == NULL)
            cluster_log_member(logger, LOG_WARN, "Removing zombie member from v3store", row);
    }
}

/* ---- correcting the members in the database ---- */

static struct error *replay(const struct membership_sources *sources, uint64_t up_to,
                            const struct cluster *rows, struct cluster *logged)
{
    struct cluster_replay replay = {.cluster = logged, .rows = rows, .logger = sources->logger};
    const struct raft_entries *entries = sources->entries;
    for (size_t i = 0; entries != NULL && i < entries->count && entries->items[i].index <= up_to; i++)
        TRY(cluster_replay_entry(&replay, &entries->items[i]));
    return NULL;
}

static struct error *store(struct backend *backend, const struct cluster *rows, struct cluster *logged,
                           const struct logger *logger)
{
    struct version version;
    /* Take the cluster version from the database if the snapshot has none: in a restored directory, the
     * snapshot contains only the members. */
    if (!cluster_version(logged, &version) && cluster_version(rows, &version))
        cluster_set_version(logged, NULL, version);
    cluster_set_downgrade(logged, NULL, cluster_downgrade(rows));
    if (are_same(rows, logged)) return NULL;
    log_stale_members(rows, logged, logger);
    log_info(logger,
             "the members in the database differ from those in the snapshot and the log; correcting them",
             LOG_STRING("path", backend_path(backend)));
    return cluster_store(logged, backend);
}

/* Reads the snapshot's members into `logged`. Returns false if it has none; the database's members are then
 * used. */
static bool read_snapshot_members(const struct membership_sources *sources, struct cluster *logged)
{
    bool found = false;
    struct error *error = cluster_snapshot_read(logged, sources->snapshot, &found);
    if (error != NULL)
        log_warn(sources->logger, "cannot read the snapshot's members; using those in the database",
                 LOG_UINT("snapshot-index", sources->snapshot->index), LOG_STRING("error", error->text));
    error_free(error);
    return found;
}

struct error *membership_correct(struct backend *backend, const struct membership_sources *sources)
{
    const struct cluster_options options = {.logger = NULL};
    struct cluster *rows = cluster_new(&options), *logged = cluster_new(&options);
    struct error *error = cluster_load(rows, backend);
    if (error == NULL && read_snapshot_members(sources, logged)) {
        restore_votes(sources, logged);
        log_promoted(rows, logged, sources->logger);
        error = replay(sources, backend_consistent_index(backend), rows, logged);
        if (error == NULL) error = store(backend, rows, logged, sources->logger);
    } else if (error == NULL) {
        error = cluster_load(logged, backend);
        cluster_set_votes(logged, &sources->snapshot->conf_state.voters, true);
        if (error == NULL) error = store(backend, rows, logged, sources->logger);
    }
    cluster_free(rows);
    cluster_free(logged);
    return error;
}

/* ---- do database and log belong together? ---- */

static bool knows(const struct cluster *cluster, uint64_t id)
{
    return cluster_member(cluster, id) != NULL || cluster_is_removed(cluster, id);
}

static bool knows_any(const struct cluster *cluster, const struct cluster *others)
{
    for (size_t i = 0; i < cluster_member_count(others); i++)
        if (knows(cluster, cluster_member_at(others, i)->id)) return true;
    return false;
}

static bool are_disjoint(const struct cluster *a, const struct cluster *b)
{
    return cluster_member_count(a) > 0 && cluster_member_count(b) > 0 && !knows_any(a, b) && !knows_any(b, a);
}

static bool note_row(void *context, struct bytes key, struct bytes value)
{
    (void)key;
    (void)value;
    *(bool *)context = true;
    return false;
}

/* Whether the database is fresh from a restore. A cluster's first entries only add its members, so keys at
 * such a low index must have been restored. */
static bool is_just_restored(struct backend *backend, const struct cluster *rows)
{
    uint64_t index = backend_consistent_index(backend);
    bool has_keys = false;
    if (index > 0 && index <= cluster_member_count(rows))
        error_free(backend_scan(backend, BUCKET_KEY, BYTES_EMPTY, BYTES_EMPTY, note_row, &has_keys));
    return has_keys;
}

/* Whether the log begins with a restore. Also true if it cannot be read. */
static bool may_begin_with_restore(const struct membership_sources *sources)
{
    struct wal_snapshots all = {0};
    struct error *error = wal_valid_snapshots(sources->wal, sources->wal_directory, 0, &all);
    bool found = error != NULL;
    for (size_t i = 0; i < all.count; i++) found = found || all.items[i].term == CLUSTER_FIRST_TERM;
    wal_snapshots_deinit(&all);
    error_free(error);
    return found;
}

static bool has_published(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster_member_count(cluster); i++)
        if (cluster_member_at(cluster, i)->client_urls.count > 0) return true;
    return false;
}

/* Whether the database may still list the members from before a restore. etcdctl 3.4 keeps them, and stores
 * no term. The new members get their rows only when they publish their client URLs. */
static bool may_have_former_members(struct backend *backend, const struct membership_sources *sources,
                                    const struct cluster *rows)
{
    struct cluster *logged = cluster_new(&(const struct cluster_options){.logger = NULL});
    if (read_snapshot_members(sources, logged))
        error_free(replay(sources, backend_consistent_index(backend), rows, logged));
    bool is_early = !has_published(logged) && backend_consistent_term(backend) != CLUSTER_FIRST_TERM;
    cluster_free(logged);
    return is_early && may_begin_with_restore(sources);
}

static bool contains(struct bytes data, struct bytes part)
{
    return part.size == 0 || bytes_find(data, part) != NULL;
}

/* Whether one of the first `count` entries may have written the row. False positives are possible. */
static bool may_have_put(const struct raft_entries *entries, size_t count, const struct mvcc_key_value *row)
{
    const struct bytes ignore_value = BYTES_LITERAL("\x28\x01"); /* PutRequest.ignore_value = true, encoded */
    for (size_t i = count; i > 0; i--) {
        struct bytes data = blob_bytes(entries->items[i - 1].data);
        if (contains(data, row->key) &&
            (contains(data, row->value) || (row->version > 1 && contains(data, ignore_value))))
            return true;
    }
    return false;
}

/* Returns the row's value, or nothing after an error. Whoever loads the database later reports the damage. */
static struct bytes row_or_empty(struct backend *backend, enum backend_bucket bucket, struct bytes key)
{
    struct bytes value = BYTES_EMPTY;
    bool found = false;
    error_free(backend_get(backend, bucket, key, &found, &value));
    return found ? value : BYTES_EMPTY;
}

/* Whether the database is from another history than the log. Ids cannot show that, since they are derived
 * from addresses. So test two rules: a database is never older than its cluster's origin, and a complete log
 * must contain the puts of the rows written since the origin. */
static bool has_other_history(struct backend *backend, const struct membership_sources *sources)
{
    const struct raft_snapshot *snapshot = sources->snapshot;
    const struct raft_entries *entries = sources->entries;
    uint64_t index = backend_consistent_index(backend);
    struct mvcc_revision compacted = {0};
    int64_t newest = 0;
    size_t unexplained_rows = 0;
    if (sources->origin == 0 || index < snapshot->index || index - snapshot->index > entries->count)
        return false;
    /* member/origin is written at the first start. Until then, the file may be left from an earlier
     * member. */
    if (entries->count == 0 || (snapshot->index > 0 && sources->origin == 1)) return false;

    if (!call_succeeds(member_newest_revision(backend, &newest))) return false;
    (void)mvcc_row_key_parse(row_or_empty(backend, BUCKET_META, MVCC_META_SCHEDULED), &compacted, NULL);
    if (newest < sources->origin && compacted.main < sources->origin) return true;
    if (snapshot->term > CLUSTER_FIRST_TERM || !sources->compares_rows) return false;

    for (int64_t main = newest; main > sources->origin && main > newest - REVISIONS_COMPARED; main--) {
        const struct mvcc_row_key key = mvcc_row_key_of((struct mvcc_revision){.main = main}, false);
        struct mvcc_key_value row;
        if (!mvcc_key_value_parse(row_or_empty(backend, BUCKET_KEY, mvcc_row_key_bytes(&key)), &row) ||
            row.key.size == 0)
            continue;
        if (may_have_put(entries, index - snapshot->index, &row)) return false;
        unexplained_rows++;
    }
    return unexplained_rows > 0;
}

static bool database_matches_log(struct backend *backend, uint64_t id,
                                 const struct membership_sources *sources, const struct cluster *rows,
                                 const struct cluster *logged)
{
    if (are_disjoint(rows, logged) && !may_have_former_members(backend, sources, rows)) return false;
    if (has_other_history(backend, sources)) return false;
    if (!is_just_restored(backend, rows)) return true;
    /* The database is fresh from a restore, so check that the log is from the same restore. The .snap file
     * cannot prove that: those of two restores have the same name, so each log accepts both. */
    return sources->snapshot->term == CLUSTER_FIRST_TERM ? knows(logged, id)
                                                         : may_begin_with_restore(sources);
}

struct error *membership_check_pair(struct backend *backend, uint64_t id,
                                    const struct membership_sources *sources)
{
    const struct cluster_options options = {.logger = NULL};
    struct cluster *rows = cluster_new(&options), *logged = cluster_new(&options);
    struct membership_sources quiet = *sources;
    quiet.logger = &log_discard;
    bool has_members = read_snapshot_members(&quiet, logged);
    struct error *error = cluster_load(rows, backend);
    if (error == NULL && has_members) error = replay(&quiet, UINT64_MAX, rows, logged);
    bool fits = error != NULL || !has_members || database_matches_log(backend, id, &quiet, rows, logged);
    error_free(error); /* damage is reported later, when the rows are used */
    cluster_free(rows);
    cluster_free(logged);
    if (fits) return NULL;
    return error_new(
        ERROR_INVALID,
        "the database %s and the log in %s do not belong together: one is from another cluster, or from a "
        "restore or rescue. Check --wal-dir: a restored or rescued directory has a log of its own. If the "
        "database was copied there, move it away: `etcdutl doctor` then shows what can be recovered from the "
        "log, and `etcdutl rescue FILE --output NEW` makes a cluster from the database",
        backend_path(backend), sources->wal_directory);
}

/* ---- keys of the v2 API ---- */

/* Whether a committed entry writes keys through the v2 API. */
static bool find_v2_write(const struct membership_sources *sources, uint64_t committed)
{
    const struct raft_entries *entries = sources->entries;
    bool found = false;
    for (size_t i = 0; !found && i < entries->count && entries->items[i].index <= committed; i++) {
        struct cluster_v2_request request = {0};
        struct bytes data;
        if (entries->items[i].type != RAFT_ENTRY_NORMAL) continue;
        if (!cluster_find_v2_request(blob_bytes(entries->items[i].data), &data)) continue;
        error_free(cluster_v2_request_parse(data, &request));
        found = request.kind == CLUSTER_V2_KEYS;
        cluster_v2_request_deinit(&request);
    }
    return found;
}

struct error *membership_check_v2_keys(const struct membership_sources *sources, uint64_t committed,
                                       bool pass_over)
{
    const struct blob *store = sources->snapshot->data;
    const char *where = NULL;
    if (store != NULL && cluster_v2_snapshot_has_keys(blob_bytes(store)))
        where = "custom content in v2store";
    else if (sources->entries != NULL && find_v2_write(sources, committed))
        where = "v2 WAL";
    if (where == NULL) return NULL;
    if (!pass_over) return cluster_refuse_v2_keys(where);
    log_warn(sources->logger, "WARNING: --v2-deprecation=write-only-skip-check is enabled; v2 content "
                              "detected, but validation check is being bypassed");
    return NULL;
}
