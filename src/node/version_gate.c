#include "node/version_gate.h"

#include "api/canonical.h"
#include "api/keys.h"
#include "api/message.h"
#include "auth/permission_order.h"
#include "base/wire.h"
#include "node/node_internal.h"
#include "node/peers.h"
#include "node/versions.h"

/* ---- the first release that can apply an entry: the last column of entries.def ---- */

static struct version any_release(struct bytes message)
{
    (void)message;
    return version_of(0, 0);
}

static struct version since_3_5(struct bytes message)
{
    (void)message;
    return version_of(3, 5);
}

/* Protobuf field numbers, from rpc.proto. */
enum { TXN_SUCCESS = 2, TXN_FAILURE = 3, OP_PUT = 2, OP_DELETE = 3, OP_TXN = 4 };
enum { KEY = 1, RANGE_END = 2, PUT_IGNORE_VALUE = 5, PUT_IGNORE_LEASE = 6 };

static bool needs_old_row(struct bytes put)
{
    struct wire_reader reader = wire_reader_of(put);
    for (struct wire_field field; wire_next(&reader, &field);)
        if (field.number == PUT_IGNORE_VALUE || field.number == PUT_IGNORE_LEASE) return true;
    return false;
}

static void lower_to(struct bytes *from, struct bytes key)
{
    if (key.size > 0 && (from->size == 0 || bytes_compare(key, *from) < 0)) *from = key;
}

/* Whether the transaction may delete a key and then put it with ignore_value or ignore_lease. Only open-ended deletes
 * matter, because the check for duplicate keys rejects the others. *deleted is the lowest key from which such a
 * delete starts; empty if there is none so far. */
static bool reuses_deleted_row(struct bytes txn, struct bytes *deleted, unsigned depth)
{
    struct bytes in_branch[2] = {*deleted, *deleted};
    struct wire_reader reader = wire_reader_of(txn);
    for (struct wire_field item, operation; depth < MESSAGE_DEPTH_MAX && wire_next(&reader, &item);) {
        if (item.type != WIRE_LENGTH || (item.number != TXN_SUCCESS && item.number != TXN_FAILURE)) continue;
        struct wire_reader inner = wire_reader_of(item.bytes);
        if (!wire_next(&inner, &operation) || operation.type != WIRE_LENGTH) continue;

        struct bytes *from = &in_branch[item.number == TXN_FAILURE], request = operation.bytes;
        if (operation.number == OP_DELETE && key_is_open_end(canonical_field(request, RANGE_END)))
            lower_to(from, canonical_field(request, KEY));
        if (operation.number == OP_TXN && reuses_deleted_row(request, from, depth + 1)) return true;
        if (operation.number == OP_PUT && from->size > 0 && needs_old_row(request) &&
            bytes_compare(canonical_field(request, KEY), *from) >= 0)
            return true;
        lower_to(deleted, *from);
    }
    return false;
}

/* No etcd can apply a transaction that reuses a row which it has deleted: etcd panics where we answer "key not
 * found". */
static struct version release_for_txn(struct bytes message)
{
    return reuses_deleted_row(message, &(struct bytes){0}, 0) ? NODE_NO_RELEASE : version_of(0, 0);
}

static const struct {
    uint32_t field;
    const char *name;
    struct version (*first_release)(struct bytes message);
} kinds[] = {
#define ENTRY(id, field, field_name, name, message, apply, check, when_corrupt, cost, first_release)         \
    {field, #name, first_release},
#include "node/entries.def"
#undef ENTRY
    {NODE_FIELD_NONE, "v2", any_release},
};

static size_t kind_of(uint32_t field)
{
    size_t kind = 0;
    while (kinds[kind].field != field && kinds[kind].field != NODE_FIELD_NONE) kind++;
    return kind;
}

struct version node_first_release(uint32_t field, struct bytes message)
{
    return kinds[kind_of(field)].first_release(message);
}

/* ---- which releases may have to read the log ---- */

static struct version older_version(struct version one, struct version other)
{
    return version_compare(one, other) < 0 ? one : other;
}

/* Returns the release to assume for a peer; zero if unknown. For a disconnected peer, that is its last known release:
 * if it comes back with an older one, it gets a snapshot instead of the entries that it cannot apply. A connected
 * peer gets every entry, so only its current release is used. */
static struct version release_of(const struct node *node, const struct node_peer *peer)
{
    if (cluster_is_removed(node->cluster, peer->id)) return version_of(0, 0);
    return version_is_zero(peer->version) && peer->active_since == 0 ? peer->last_version : peer->version;
}

/* Whether a started member has not reported its release. The member list is used only to find missing reports.
 * Reports from unlisted peers still count, because a joining member hears from peers before it has applied the
 * entries that add them. */
static bool has_unknown_member(const struct node *node)
{
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        const struct cluster_member *member = cluster_member_at(node->cluster, i);
        bool is_known = member->id == node->config.member_id || !cluster_member_is_published(member);
        for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++)
            is_known = is_known || (peer->id == member->id && !version_is_zero(release_of(node, peer)));
        if (!is_known) return true;
    }
    return false;
}

/* Whether a peer runs the original etcd, of release `first` or later. Only cetcd reports a version limit. */
static bool has_etcd_since(const struct node *node, struct version first)
{
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++)
        if (version_is_zero(peer->version_limit) && version_compare_minor(release_of(node, peer), first) >= 0)
            return true;
    return false;
}

struct version node_oldest_member(const struct node *node)
{
    struct version oldest = node_release_of(node, node->config.member_id), cluster;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++)
        if (!version_is_zero(release_of(node, peer))) oldest = older_version(oldest, release_of(node, peer));

    return has_unknown_member(node) && node_settled_version(node, &cluster) ? older_version(oldest, cluster)
                                                                            : oldest;
}

struct version node_oldest_reader(const struct node *node)
{
    struct version oldest = node_oldest_member(node), cluster;
    return node_settled_version(node, &cluster) ? older_version(oldest, cluster) : oldest;
}

bool node_logs_for_3_4(const struct node *node)
{
    return version_compare_minor(node_oldest_reader(node), version_of(3, 5)) < 0;
}

static bool all_read_v2_requests(const struct node *node)
{
    return !has_etcd_since(node, version_of(3, 7));
}

bool node_logs_v2_requests(const struct node *node)
{
    /* Until the cluster version is known, a cluster with an etcd 3.5 may also have a 3.4 member, so use v2
     * requests up to 3.5. etcd 3.5 itself logs this form for that reason. */
    struct version cluster;
    struct version newest = node_settled_version(node, &cluster) ? version_of(3, 4) : version_of(3, 5);
    return version_compare_minor(node_oldest_reader(node), newest) <= 0 && all_read_v2_requests(node);
}

/* ---- refusing entries that some member could not apply ---- */

static bool all_members_can_apply(const struct node *node, const struct node_entry_view *view)
{
    if (view->field == NODE_FIELD_NONE) return all_read_v2_requests(node);
    struct version first = node_first_release(view->field, view->message);
    if (first.major == NODE_NO_RELEASE.major)
        return !has_unknown_member(node) && !has_etcd_since(node, version_of(3, 0));
    return version_is_zero(first) || version_compare(node_oldest_member(node), first) >= 0;
}

static void log_refusal(const struct node *node, uint32_t field)
{
    char oldest[NODE_VERSION_SIZE];
    node_format_version(oldest, node_oldest_member(node));
    log_warn(node->logger,
             "refused a request that not every member can apply; repeat it when all are up and run the same "
             "release",
             LOG_STRING("request", kinds[kind_of(field)].name), LOG_STRING("oldest-release", oldest));
}

bool node_gate_admits(const struct node *node, struct bytes entry)
{
    struct node_entry_view view;
    if (entry.size == 0 || !node_view_entry(entry, &view) || all_members_can_apply(node, &view)) return true;
    log_refusal(node, view.field);
    return false;
}

static bool adds_learner(struct bytes conf_change)
{
    enum { CHANGE_TYPE = 2 };
    struct wire_reader reader = wire_reader_of(conf_change);
    for (struct wire_field field; wire_next(&reader, &field);)
        if (field.number == CHANGE_TYPE && field.type == WIRE_VARINT)
            return field.value == RAFT_CONF_CHANGE_ADD_LEARNER_NODE;
    return false;
}

bool node_gate_admits_message(const struct node *node, const struct raft_message *message)
{
    for (size_t i = 0; message->type == RAFT_PROP && i < message->entries.count; i++) {
        const struct raft_entry *entry = &message->entries.items[i];
        struct bytes data = blob_bytes(entry->data);
        bool passes = entry->type == RAFT_ENTRY_NORMAL
                          ? node_gate_admits(node, data)
                          : !adds_learner(data) || node_gate_admits_learner(node);
        if (!passes) return false;
    }
    return true;
}

/* etcd before 3.6 allows only one learner. If it refused a second learner that the other members accept, their
 * configurations would diverge. */
bool node_gate_admits_learner(const struct node *node)
{
    bool refuses_too = node->config.max_learners <= 1;
    return refuses_too || cluster_voter_count(node->cluster) == cluster_member_count(node->cluster) ||
           version_compare_minor(node_oldest_member(node), version_of(3, 6)) >= 0;
}

/* ---- the order in which members sort a role's permissions ---- */

/* Whether a peer runs an original etcd whose Go sorted by another algorithm than today's. */
static bool has_etcd_with_old_go(const struct node *node)
{
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        struct version release = release_of(node, peer);
        if (version_is_zero(release) || !version_is_zero(peer->version_limit)) continue;
        if (release.minor <= 5 && release.patch < (release.minor == 5 ? 8 : 25)) return true;
    }
    return false;
}

bool node_gate_admits_grant(const struct node *node, const struct node_request *request)
{
    enum { ROLE_NAME = 1 };
    const Etcdserverpb__AuthRoleGrantPermissionRequest *grant = request->message;
    const struct auth_role *role = auth_find_role(node->auth, canonical_field(request->raw, ROLE_NAME));
    if (!has_etcd_since(node, version_of(3, 0)) || role == NULL || grant->perm == NULL) return true;
    const struct auth_permission granted = {.type = (uint64_t)grant->perm->permtype,
                                            .key = message_bytes(grant->perm->key),
                                            .range_end = message_bytes(grant->perm->range_end)};

    const struct permission_order_doubts doubts = permission_order_doubts(role, &granted);
    bool may_differ = doubts.any_go || (doubts.old_go && has_etcd_with_old_go(node));
    if (!may_differ) return true;
    log_refusal(node, NODE_FIELD_AUTH_ROLE_GRANT_PERMISSION);
    return false;
}
