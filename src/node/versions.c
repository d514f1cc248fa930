/* The cluster version, which the leader proposes according to its members' releases, and the schema version
 * of this member's database, which follows it.
 *
 * An etcd refuses a data directory if the stored cluster version, or one in the log that it replays, is
 * higher than its own release. So a cluster stays at an older version until its operator raises it
 * (node_config.max_cluster_version), and a downgrade takes three steps on every member:
 *
 *     the lower version is applied ─▶ a snapshot covers all entries up to it ─▶ the schema version is
 *     lowered, which shows that an older etcd may take over the directory
 *
 * etcd 3.4 knows no downgrades and would never end one, so a downgrade to it ends with the first step. That is
 * possible only if all members are cetcd processes, which do not raise the version again.
 *
 * In the other direction, etcd 3.7 stops at a request of the v2 API in a log. So once a cluster has a version
 * at which it can meet that release, a snapshot covers these entries, and they are sent to nobody. The same
 * holds for entries of later releases in a cluster that can meet etcd 3.4.
 */
#include "node/versions.h"

#include "base/duration.h"
#include "base/wire.h"
#include "node/log_memory.h"
#include "node/peers.h"
#include "node/propose.h"

#include <stdio.h>

struct node_versions {
    int64_t check_at; /* when the leader checks the cluster version again */
    /* The version from which a cancelled downgrade began, if all members still run it; otherwise zero. */
    struct version returns_to;
    struct version schema; /* last known schema version of the database; zero: unknown */
    /* a copy of the row storageVersion, so that no call has to wait for its page */
    char stored[NODE_VERSION_SIZE];
    bool is_stored_known;
    /* if not 0: a lowered schema version is stored, and takes effect once this batch is committed */
    uint64_t schema_batch;
    /* A snapshot must cover this index, because an etcd of the cluster's version may fail to replay up to it. */
    uint64_t must_cover_index;
    uint64_t v2_index;         /* last entry with a request of the v2 API that was applied or skipped */
    uint64_t bare_v2_index;    /* last v2 request that is not inside an InternalRaftRequest */
    uint64_t after_3_4_index;  /* last entry that etcd 3.4 cannot apply */
    uint64_t unreadable_index; /* an etcd that may join the cluster cannot read the log up to here */
};

void node_versions_init(struct node *node)
{
    node->versions = arena_zalloc(node->parts, sizeof(*node->versions));
    /* Entries that were not loaded may be of any version. */
    node->versions->must_cover_index = node->log->compacted_index;
}

#define VERSION_INTERVAL (4 * SECOND)
#define VERSION_PATIENCE SECOND
#define RELEASE_PATIENCE (5 * SECOND) /* how long to wait for a connected member to report its release */

static const struct {
    struct version unsettled;     /* version of a cluster in which some members have not reported theirs */
    struct version last_unstored; /* last version that stores no storageVersion in the database */
} versions = {.unsettled = {.major = 3}, .last_unstored = {.major = 3, .minor = 5}};

static bool is_oldest_supported(struct version version)
{
    return version_compare_minor(version, CLUSTER_OLDEST_VERSION) == 0;
}

bool node_settled_version(const struct node *node, struct version *version)
{
    return cluster_version(node->cluster, version) && version_compare(*version, versions.unsettled) != 0;
}

/* ---- the database's schema ---- */

void node_format_version(char text[NODE_VERSION_SIZE], struct version version)
{
    snprintf(text, NODE_VERSION_SIZE, "%u.%u.%u", version.major, version.minor, version.patch);
}

static void read_stored_version(struct node *node)
{
    char *stored = node->versions->stored;
    bool found = false;
    struct bytes value = BYTES_EMPTY;
    node->versions->is_stored_known = call_succeeds(
        backend_get(node->backend, BUCKET_META, BYTES_LITERAL("storageVersion"), &found, &value));
    stored[0] = '\0';
    if (node->versions->is_stored_known && found && value.size < NODE_VERSION_SIZE) {
        bytes_copy(stored, value);
        stored[value.size] = '\0';
    }
}

char *node_stored_version(struct node *node, char text[NODE_VERSION_SIZE])
{
    if (!node->versions->is_stored_known) read_stored_version(node);
    return memcpy(text, node->versions->stored, NODE_VERSION_SIZE);
}

char *node_storage_version(struct node *node, char text[NODE_VERSION_SIZE])
{
    struct version cluster;
    if (!version_is_zero(node->versions->schema)) {
        node_format_version(text, node->versions->schema);
        return text;
    }
    node_stored_version(node, text);
    if (text[0] != '\0' || !node_settled_version(node, &cluster)) return text;
    /* Schema versions up to 3.5 are not stored. An offline node derives one without examining the log. */
    node_format_version(text, node->config.is_offline && is_oldest_supported(cluster)
                                  ? cluster
                                  : versions.last_unstored);
    return text;
}

/* Stores the schema version. Returns false if it was already stored. */
static bool store_version(struct node *node, struct version version)
{
    char stored[NODE_VERSION_SIZE], text[NODE_VERSION_SIZE];
    bool is_stored_version = version_compare_minor(version, versions.last_unstored) > 0;
    node_format_version(text, version_of(version.major, version.minor));
    if (strcmp(node_stored_version(node, stored), is_stored_version ? text : "") == 0) return false;
    if (is_stored_version)
        backend_put(node->backend, BUCKET_META, BYTES_LITERAL("storageVersion"), bytes_from_string(text));
    else
        backend_delete(node->backend, BUCKET_META, BYTES_LITERAL("storageVersion"));
    read_stored_version(node);
    log_info(node->logger, "updated storage version", LOG_STRING("new-storage-version", text));
    return true;
}

void node_note_v2_entry(struct node *node, const struct raft_entry *entry)
{
    node->versions->v2_index = entry->index;
    if (cluster_is_v2_request(blob_bytes(entry->data))) node->versions->bare_v2_index = entry->index;
}

/* Requests a snapshot that covers `index`, so that an etcd which takes over this directory does not replay it. */
static void cover_by_snapshot(struct node *node, uint64_t index)
{
    if (index > node->versions->must_cover_index) node->versions->must_cover_index = index;
}

/* Drops the entries up to `index` from memory, so that a member that lacks them gets a snapshot instead. */
static void stop_sending(struct node *node, uint64_t index)
{
    if (index <= node->versions->unreadable_index) return;
    node->versions->unreadable_index = index;
    node_compact_log_soon(node);
}

void node_cover_entry(struct node *node, uint64_t index)
{
    cover_by_snapshot(node, index);
    stop_sending(node, index);
}

void node_note_entry(struct node *node, const struct node_entry_view *view, uint64_t index)
{
    struct version first = node_first_release(view->field, view->message);
    if (!version_is_zero(first)) node->versions->after_3_4_index = index;
    if (first.major == NODE_NO_RELEASE.major) node_cover_entry(node, index);
}

void node_note_member_change(struct node *node, uint64_t index)
{
    struct version cluster;
    if (node->config.max_learners <= 1 || !node_settled_version(node, &cluster)) return;
    if (version_compare_minor(cluster, version_of(3, 6)) < 0) node_cover_entry(node, index);
}

/* Whether an initial member has neither connected nor reported its release, and so may be any release. */
static bool lacks_initial_member(struct node *node)
{
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        uint64_t id = cluster_member_at(node->cluster, i)->id;
        if (version_is_zero(node_release_of(node, id)) && node_connected_for(node, id) < 0) return true;
    }
    return false;
}

/* From cluster version 3.6 on, keeps v2 entries from being sent or replayed, because etcd 3.7 may join the cluster or
 * take over a data directory. It cannot apply any v2 entry, and cannot even skip a "bare" one, which is not wrapped
 * in an InternalRaftRequest. */
static void leave_v2_entries_behind(struct node *node, struct version cluster)
{
    int order = version_compare_minor(cluster, version_of(3, 6));
    if (order < 0) return;
    cover_by_snapshot(node, order == 0 ? node->versions->bare_v2_index : node->versions->v2_index);
    stop_sending(node, node->versions->v2_index);
}

/* Updates the schema version. It is not lowered while the log holds entries that an etcd of the cluster's
 * version would refuse. */
void node_follow_cluster_version(struct node *node)
{
    struct version cluster;
    char text[NODE_VERSION_SIZE];
    if (!node_settled_version(node, &cluster)) {
        if (lacks_initial_member(node)) stop_sending(node, node->versions->after_3_4_index);
        return;
    }

    leave_v2_entries_behind(node, cluster);
    if (is_oldest_supported(cluster)) {
        cover_by_snapshot(node, node->versions->after_3_4_index);
        stop_sending(node, node->versions->after_3_4_index);
    }

    if (version_is_zero(node->versions->schema) &&
        !version_parse(bytes_from_string(node_storage_version(node, text)), &node->versions->schema))
        node->versions->schema = versions.last_unstored;
    int order = version_compare_minor(cluster, node->versions->schema);
    if ((order == 0 && node->versions->schema_batch == 0) ||
        node->versions->must_cover_index > node->snapshot_index)
        return;
    if (order < 0 && node->applied < backend_consistent_index(node->backend))
        return; /* the replay has not yet seen all entries that may need a snapshot */

    /* Commit the lower version before reporting it, because the operator may then kill this member at once. */
    if (store_version(node, cluster) && order < 0) {
        node->versions->schema_batch = node->batches_sealed + 1;
        node->seal_now = true;
    }
    if (node->batches_committed < node->versions->schema_batch) return;
    node->versions->schema_batch = 0;
    node->versions->schema = cluster;

    if (order >= 0) return;
    node_format_version(text, cluster);
    log_info(node->logger, "The server is ready to downgrade", LOG_STRING("target-version", text),
             LOG_STRING("server-version", node->config.version));
}

/* ---- the cluster's version ---- */

bool node_is_release(const struct node *node, struct version release)
{
    struct version own;
    return version_parse(bytes_from_string(node->config.version), &own) &&
           version_compare_minor(own, release) >= 0;
}

bool node_accepts_version(const struct node *node, struct version version)
{
    const char *latest =
        node->config.latest_version == NULL ? node->config.version : node->config.latest_version;
    struct version highest;
    return !version_parse(bytes_from_string(latest), &highest) ||
           version_compare_minor(highest, version) >= 0;
}

struct error *node_check_cluster_version(const struct node *node, struct version version)
{
    if (node_accepts_version(node, version)) return NULL;
    return error_new(
        ERROR_INVALID,
        "invalid downgrade; server version is lower than determined cluster version: this is %s, the "
        "cluster is at %u.%u",
        node->config.version, version.major, version.minor);
}

void node_note_version_entry(struct node *node, struct version version, uint64_t index)
{
    struct version present;
    if (!cluster_version(node->cluster, &present)) return;
    /* If the entry lowered the version, the last snapshot still has the higher one. */
    if (version_compare_minor(present, version) < 0 || cluster_downgrade(node->cluster).enabled)
        cover_by_snapshot(node, index);
}

struct error *node_set_cluster_version(struct node *node, struct version version, uint64_t index)
{
    struct version before;
    char text[NODE_VERSION_SIZE], former[NODE_VERSION_SIZE];
    TRY(node_check_cluster_version(node, version));
    bool had = cluster_version(node->cluster, &before);
    cluster_set_version(node->cluster, node->backend, version);
    node->membership_changed = true;

    snprintf(text, sizeof(text), "%u.%u", version.major, version.minor);
    log_info(node->logger, had ? "updated cluster version" : "set initial cluster version",
             LOG_HEX("cluster-id", node->config.cluster_id),
             LOG_HEX("local-member-id", node->config.member_id), LOG_STRING("cluster-version", text));
    log_info(node->logger, "enabled capabilities for version", LOG_STRING("cluster-version", text));
    log_info(node->logger, "cluster version is updated", LOG_STRING("cluster-version", text));

    if (!had || version_compare_minor(version, before) >= 0) return NULL;
    cover_by_snapshot(node, index);
    stop_sending(node, index - 1);
    if (is_oldest_supported(version))
        cluster_set_downgrade(node->cluster, node->backend, (struct cluster_downgrade){0});
    node_format_version(former, before);
    node_format_version(text, version);
    log_info(node->logger, "Cluster version downgrade detected, forcing snapshot",
             LOG_STRING("prev-cluster-version", former), LOG_STRING("new-cluster-version", text));
    return NULL;
}

void node_log_version(struct node *node)
{
    struct version cluster, own;
    char present[NODE_VERSION_SIZE], flag[64];
    if (node->config.max_cluster_version != NULL || !node_settled_version(node, &cluster)) return;
    if (!version_parse(bytes_from_string(node->config.version), &own)) return;
    if (version_compare_minor(cluster, own) >= 0 || cluster_downgrade(node->cluster).enabled ||
        !version_is_zero(node->versions->returns_to))
        return;

    if (version_compare_minor(cluster, CLUSTER_OLDEST_VERSION) < 0)
        cluster = CLUSTER_OLDEST_VERSION; /* the cluster reaches this version without the flag */
    snprintf(present, sizeof(present), "%u.%u", cluster.major, cluster.minor);
    snprintf(flag, sizeof(flag), "--max-cluster-version=%u.%u", own.major, own.minor);
    log_info(node->logger,
             "the cluster stays at its version, so that an etcd of that version can take over its data; to "
             "raise it, start every member with the option below",
             LOG_STRING("cluster-version", present), LOG_STRING("server-version", node->config.version),
             LOG_STRING("option", flag));
}

/* ---- the releases and version limits of other members ---- */

struct version node_release_of(const struct node *node, uint64_t id)
{
    struct version own;
    if (id == node->config.member_id && version_parse(bytes_from_string(node->config.version), &own))
        return own;
    for (size_t i = 0; i < node->peer_count; i++)
        if (node->peers[i].id == id) return node->peers[i].version;
    return (struct version){0};
}

/* Whether a member is known to be up, but has not reported its release. A leader's first messages can arrive before
 * the transport reports a connection to it. */
static bool hears_unknown_release(const struct node *node)
{
    for (size_t i = 0; i < node->peer_count; i++)
        if (node->peers[i].active_since != 0 && version_is_zero(node->peers[i].version)) return true;
    return node->soft.lead != RAFT_NONE && version_is_zero(node_release_of(node, node->soft.lead));
}

bool node_awaits_releases(const struct node *node)
{
    struct version cluster;
    if (node_settled_version(node, &cluster) && version_compare_minor(cluster, versions.last_unstored) > 0)
        return false;
    return node->now < node->leader_since + RELEASE_PATIENCE && hears_unknown_release(node);
}

/* The lowest server version among the members; zero if any of them is unknown. */
static struct version lowest_version(const struct node *node)
{
    struct version lowest = node_release_of(node, node->config.member_id);
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        struct version release = node_release_of(node, cluster_member_at(node->cluster, i)->id);
        if (version_compare(release, lowest) < 0) lowest = release;
    }
    return lowest;
}

struct version node_version_limit(const char *max_cluster_version)
{
    struct version limit;
    bool is_set =
        max_cluster_version != NULL && version_parse_target(bytes_from_string(max_cluster_version), &limit);
    return is_set ? limit : CLUSTER_OLDEST_VERSION;
}

void node_peer_version_limit(struct node *node, uint64_t id, struct version limit)
{
    struct node_peer *peer = node_find_peer(node, id);
    if (peer != NULL) peer->version_limit = limit;
}

/* Limits the version that the leader may propose. Unless --max-cluster-version is set, the version rises only in a
 * new cluster, and after a cancelled downgrade. During a downgrade, only the members' versions count. */
static struct version not_above_limit(struct node *node, struct version lowest)
{
    const char *setting = node->config.max_cluster_version;
    struct version present, highest = node_version_limit(setting);
    if (cluster_downgrade(node->cluster).enabled) return lowest;
    if (setting == NULL && !node_settled_version(node, &present)) return lowest;
    if (setting == NULL && !version_is_zero(node->versions->returns_to)) highest = node->versions->returns_to;
    return version_compare_minor(highest, lowest) < 0 ? highest : lowest;
}

void node_downgrade_changes(struct node *node, bool enabled)
{
    struct cluster_downgrade former = cluster_downgrade(node->cluster);
    if (former.enabled == enabled) return;
    struct version from = version_of(former.target.major, former.target.minor + 1);
    bool returns = !enabled && version_compare_minor(from, lowest_version(node)) <= 0;
    node->versions->returns_to = returns ? from : (struct version){0};
}

/* Returns API_OK if member `id`, as the leader, would keep the cluster version at 3.4. */
static enum api_error check_stays_at_oldest(struct node *node, uint64_t id)
{
    if (version_is_zero(node_release_of(node, id))) return API_ERROR_DOWNGRADE_MEMBER_SILENT;
    struct version limit = id == node->config.member_id ? node_version_limit(node->config.max_cluster_version)
                                                        : node_find_peer(node, id)->version_limit;
    if (version_is_zero(limit)) return API_ERROR_DOWNGRADE_MEMBER_RELEASE;
    return is_oldest_supported(limit) ? API_OK : API_ERROR_DOWNGRADE_MEMBER_RAISES;
}

enum api_error node_check_downgrade_members(struct node *node, struct version target)
{
    if (!is_oldest_supported(target)) {
        /* As in etcd, a downgrade goes one release down, and waits for members that are away. */
        struct version lowest = lowest_version(node);
        bool fits = lowest.minor <= target.minor + 1;
        return fits ? API_OK : API_ERROR_INVALID_DOWNGRADE_TARGET_VERSION;
    }

    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        uint64_t id = cluster_member_at(node->cluster, i)->id;
        enum api_error error = check_stays_at_oldest(node, id);
        if (error == API_OK) continue;
        log_info(node->logger, "a member prevents the downgrade", LOG_HEX("member-id", id),
                 LOG_STRING("error", api_error_text(error)));
        return error;
    }
    return API_OK;
}

/* ---- what the leader proposes ---- */

static int64_t version_interval(const struct node *node)
{
    bool by_downgrade = cluster_downgrade(node->cluster).enabled && node->config.downgrade_check_interval > 0;
    return by_downgrade ? node->config.downgrade_check_interval : VERSION_INTERVAL;
}

void node_check_version_soon(struct node *node)
{
    bool at_once = is_oldest_supported(cluster_downgrade(node->cluster).target);
    int64_t due = node->now + (at_once ? 0 : version_interval(node));
    if (due < node->versions->check_at) node->versions->check_at = due;
}

/* Whether every member is known to run a release with this major and minor version. */
static bool all_members_run(struct node *node, struct version version)
{
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++)
        if (version_compare_minor(node_release_of(node, cluster_member_at(node->cluster, i)->id), version) !=
            0)
            return false;
    return true;
}

/* Proposes the end of a downgrade once all members run its target release. Until then, the cluster cannot be
 * upgraded again. */
static void end_downgrade(struct node *node)
{
    struct cluster_downgrade downgrade = cluster_downgrade(node->cluster);
    if (!downgrade.enabled || node->config.downgrade_check_interval == 0) return;
    if (!all_members_run(node, downgrade.target)) return;
    char text[NODE_VERSION_SIZE];
    node_format_version(text, downgrade.target);
    log_info(node->logger, "the cluster has been downgraded", LOG_STRING("cluster-version", text));
    node_propose_internal(node, NODE_FIELD_DOWNGRADE_INFO_SET, BYTES_EMPTY);
}

void node_agree_on_version(struct node *node)
{
    struct version decided, before;
    /* The leader's view of the cluster is complete only after it has applied the first entry of its term. */
    if (node->now < node->versions->check_at || !lessor_is_primary(node->lessor)) return;
    struct version lowest = not_above_limit(node, lowest_version(node));
    bool has_version = cluster_version(node->cluster, &before);
    /* Give members that have just started a moment to report their version before assuming the lowest. */
    if (!has_version && version_is_zero(lowest) && node->now < node->leader_since + VERSION_PATIENCE) return;
    if (node_awaits_releases(node)) return;

    node->versions->check_at = node->now + version_interval(node);
    end_downgrade(node);
    if (!cluster_decide_version(node->cluster, lowest, &decided)) return;
    if (cluster_downgrade(node->cluster).enabled && node_check_downgrade_members(node, decided) != API_OK)
        return;

    char text[NODE_VERSION_SIZE];
    snprintf(text, sizeof(text), "%u.%u", decided.major, decided.minor);
    log_info(node->logger,
             has_version ? "updating cluster version using v3 API"
                         : "setting up initial cluster version using v3 API",
             LOG_STRING("cluster-version", text));

    node_format_version(text, decided);
    buf_clear(&node->scratch);
    if (version_compare_minor(decided, CLUSTER_OLDEST_VERSION) <= 0 && node_logs_v2_requests(node)) {
        cluster_v2_version_write(&node->scratch, text);
        node_propose_internal(node, NODE_FIELD_V2, buf_bytes(&node->scratch));
        return;
    }
    wire_bytes_field(&node->scratch, 1, bytes_from_string(text));
    node_propose_internal(node, NODE_FIELD_CLUSTER_VERSION_SET, buf_bytes(&node->scratch));
}

uint64_t node_unreadable_index(const struct node *node)
{
    return node->versions->unreadable_index;
}

void node_check_version_now(struct node *node)
{
    node->versions->check_at = node->now;
}

bool node_must_snapshot(const struct node *node)
{
    return node->versions->must_cover_index > node->snapshot_index;
}

void node_forget_schema(struct node *node)
{
    node->versions->schema = node->versions->returns_to = (struct version){0};
    node->versions->is_stored_known = false;
}

struct version node_schema(const struct node *node)
{
    return node->versions->schema;
}
