/* Applies membership changes, publishes this member's name, and transfers leadership. */
#include "node/node_internal.h"

#include "api/message.h"
#include "base/log_code.h"
#include "base/wire.h"
#include "node/gossip.h"
#include "node/peers.h"
#include "node/propose.h"
#include "node/versions.h"
#include "raft/codec.h"

#include "membership.pb-c.h"

#include <assert.h>
#include <stdio.h>

enum { HAND_OVER_LAG_MAX = 1000 }; /* entries */

/* ---- configuration changes ---- */

static struct error *tell_raft(struct node *node, const struct raft_conf_change *change)
{
    struct raft_conf_change_v2 v2 = {0};
    struct raft_conf_state state = {0};
    struct error *error = NULL;
    raft_conf_change_v2_from_v1(&v2, change);
    if (node->raft != NULL)
        error = raft_apply_conf_change(node->raft, &v2, &state);
    else
        cluster_conf_state(node->cluster, &state); /* replay.h */
    if (error == NULL) cluster_conf_state_store(node->backend, &state);
    raft_conf_change_v2_deinit(&v2);
    raft_conf_state_deinit(&state);
    return error;
}

static void answer(struct node *node, uint64_t id, enum api_error status)
{
    struct node_request *request = node_take_waiter(node, id);
    if (request == NULL) return;
    if (status == API_OK)
        node_answer_member_change(node, request);
    else
        node_reply(node, request, status);
}

/* A change that cannot be parsed is refused like one that breaks a rule. Every member does the same. */
static enum api_error check_change(struct node *node, const struct raft_conf_change *conf_change,
                                   struct cluster_change *change)
{
    struct error *error = cluster_change_parse(conf_change, change);
    if (error == NULL) return cluster_check_change(node->cluster, change);
    log_warn(node->logger, "refused a malformed configuration change", LOG_STRING("error", error->text));
    error_free(error);
    return API_ERROR_MEMBER_BAD_URLS;
}

struct error *node_apply_conf_change(struct node *node, const struct raft_entry *entry)
{
    if (entry->type != RAFT_ENTRY_CONF_CHANGE)
        return error_new(ERROR_INVALID, "entry %llu is a joint configuration change, which etcd never writes",
                         (unsigned long long)entry->index);
    struct raft_conf_change conf_change;
    struct cluster_change change = {0};
    memset(&conf_change, 0, sizeof(conf_change));
    struct error *error = raft_decode_conf_change(&conf_change, blob_bytes(entry->data));
    if (error != NULL) return error_wrap(error, "entry %llu", (unsigned long long)entry->index);
    enum api_error status = check_change(node, &conf_change, &change);
    if (status == API_OK)
        cluster_apply_change(node->cluster, node->backend, &change);
    else
        conf_change.node_id = RAFT_NONE; /* tells raft that no change is pending */
    node->membership_changed = node->membership_changed || status == API_OK;
    error = tell_raft(node, &conf_change);
    if (status == API_OK && change.kind == CLUSTER_REMOVE && change.member.id == node->config.member_id) {
        node->removed = true;
        (void)node_hand_over(node); /* otherwise the others would have to wait for an election timeout */
    }
    const struct node_observer *observer = node->config.observer;
    if (status == API_OK && observer != NULL)
        observer->on_member_change(observer->context, conf_change.id, entry->index, &change);
    cluster_change_deinit(&change);
    if (error == NULL) answer(node, conf_change.id, status);
    return error;
}

/* ---- attributes ---- */

/* An earlier run may have acknowledged any entry of the log that it left, also one after its publication. */
static bool follows_recovered_log(const struct node *node, const struct raft_entry *entry)
{
    return entry->term > node->recovered.term || entry->index > node->recovered.index;
}

void node_set_attributes(struct node *node, const struct raft_entry *entry, uint64_t id, const char *name,
                         const struct cluster_urls *client_urls)
{
    enum api_error status = cluster_set_attributes(node->cluster, node->backend, id, name, client_urls);
    if (status != API_OK) {
        log_warn(node->logger, "ignored attributes of an unknown member", LOG_HEX("member-id", id));
        return;
    }
    node->membership_changed = true;
    if (id != node->config.member_id || node->published || !follows_recovered_log(node, entry)) return;
    node->published = true;
    struct buf attributes = {0};
    buf_printf(&attributes, "{Name:%s ClientURLs:[", name);
    for (size_t i = 0; i < client_urls->count; i++)
        buf_printf(&attributes, "%s%s", i == 0 ? "" : " ", client_urls->items[i]);
    buf_append_string(&attributes, "]}");
    log_info(node->logger, "published local member to cluster through raft", LOG_HEX("local-member-id", id),
             LOG_STRING("local-member-attributes", buf_string(&attributes)),
             LOG_HEX("cluster-id", node->config.cluster_id),
             LOG_DURATION("publish-timeout", node->request_timeout), LOG_CODE(SETTINGS));
    buf_deinit(&attributes);
}

struct error *node_apply_v2_request(struct node *node, const struct raft_entry *entry)
{
    struct bytes data;
    if (!cluster_find_v2_request(blob_bytes(entry->data), &data))
        return error_new(ERROR_CORRUPT, "entry %llu has no request that this server knows",
                         (unsigned long long)entry->index);
    node_note_v2_entry(node, entry);
    struct cluster_v2_request request = {0};
    struct error *error = cluster_v2_request_parse(data, &request);
    if (error != NULL) return error_wrap(error, "entry %llu", (unsigned long long)entry->index);
    if (request.kind == CLUSTER_V2_ATTRIBUTES)
        node_set_attributes(node, entry, request.member.id, request.member.name, &request.member.client_urls);
    else if (request.kind == CLUSTER_V2_VERSION)
        error = node_set_cluster_version(node, request.version, entry->index);
    else if (request.kind == CLUSTER_V2_KEYS && !node->config.pass_over_v2_keys)
        error = cluster_refuse_v2_keys("v2 WAL");
    cluster_v2_request_deinit(&request);
    return error;
}

/* ---- publishing, leadership, the list of members ---- */

static void publish_to_3_4(struct node *node)
{
    const struct cluster_member own = {
        .id = node->config.member_id,
        .name = (char *)(uintptr_t)node->config.name,
        .client_urls = {.items = (char **)(uintptr_t)node->config.client_urls,
                        .count = node->config.client_url_count},
    };
    cluster_v2_attributes_write(&node->scratch, &own);
    node_propose_internal(node, NODE_FIELD_V2, buf_bytes(&node->scratch));
}

static void publish_to_all(struct node *node)
{
    Membershippb__ClusterMemberAttrSetRequest request = MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Membershippb__Attributes attributes = MEMBERSHIPPB__ATTRIBUTES__INIT;
    attributes.name = (char *)(uintptr_t)node->config.name;
    attributes.client_urls = (char **)(uintptr_t)node->config.client_urls;
    attributes.n_client_urls = node->config.client_url_count;
    request.member_id = node->config.member_id;
    request.member_attributes = &attributes;
    message_pack(&node->scratch, &request.base);
    node_propose_internal(node, NODE_FIELD_CLUSTER_MEMBER_ATTR_SET, buf_bytes(&node->scratch));
}

bool node_knows_its_users(const struct node *node)
{
    const struct cluster_member *self = cluster_local_member(node_cluster(node));
    bool has_served = self != NULL && cluster_member_is_published(self) && !node_is_rejoining(node);
    return node->published || (has_served && node->soft.lead == RAFT_NONE);
}

void node_publish(struct node *node)
{
    if (node->published || node->stopped || node->removed || node->soft.lead == RAFT_NONE) return;
    if (node->publishing && node->now < node->publish_retry) return;
    /* Or a crash could leave it published without a past, like a member whose directory was emptied. */
    if (!node_has_past(node) && !node->config.imitates_etcd) return;
    if (node_is_rejoining(node) || node_needs_repair(node)) return;
    if (node->applied == 0) return; /* a new member learns the cluster version from the first entries */
    if (node_awaits_releases(node)) return;
    buf_clear(&node->scratch);
    if (node_logs_v2_requests(node))
        publish_to_3_4(node);
    else
        publish_to_all(node);
    node->publishing = true;
    /* The proposal may be lost in a stream that the leader has given up. Repeating it does no harm, so a long election
 * timeout need not keep the member from serving. */
    const int64_t default_timeout = 7 * SECOND;
    node->publish_retry =
        node->now + (node->request_timeout < default_timeout ? node->request_timeout : default_timeout);
}

void node_write_members(struct node *node, struct buf *out, uint32_t field)
{
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++)
        cluster_member_encode(out, field, cluster_member_at(node->cluster, i));
}

bool node_is_other_voter(const struct node *node, uint64_t id)
{
    const struct cluster_member *member = cluster_member(node->cluster, id);
    return member != NULL && !member->is_learner && id != node->config.member_id;
}

/* Asks raft, because the database lists no members if a new member could not install the one that it received. */
static bool has_other_voter(const struct node *node)
{
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        struct raft_progress_status other = raft_progress_at(node->raft, i);
        if (other.voter && other.id != node->config.member_id) return true;
    }
    return false;
}

/* Prefers the member that has been connected for longer. A member that has just restarted may be about to
 * stop again, or may run an older release, which would end a downgrade too early. A member that is far behind
 * could not take over in time. */
static bool is_better_leader(struct node *node, struct raft_progress_status one,
                             struct raft_progress_status other)
{
    uint64_t ahead = one.match > other.match ? one.match - other.match : other.match - one.match;
    int64_t connected = node_connected_for(node, one.id),
            other_connected = node_connected_for(node, other.id);
    if (ahead > HAND_OVER_LAG_MAX || connected == other_connected) return one.match > other.match;
    return connected > other_connected;
}

enum node_hand_over node_hand_over(struct node *node)
{
    struct raft_progress_status best = {0};
    if (!has_other_voter(node)) return NODE_HAND_OVER_ALONE;
    if (node->soft.role != RAFT_LEADER) return NODE_HAND_OVER_NOT_LEADER;
    for (size_t i = 0; i < raft_progress_count(node->raft); i++) {
        struct raft_progress_status other = raft_progress_at(node->raft, i);
        if (!other.voter || other.id == node->config.member_id || node_peer_is_unfit(node, other.id))
            continue;
        const struct node_peer *peer = node_find_peer(node, other.id);
        bool is_active = other.recent_active || (peer != NULL && node->now < peer->counts_until);
        if (!is_active || (peer != NULL && peer->is_lost)) continue;
        if (best.id == RAFT_NONE || is_better_leader(node, other, best)) best = other;
    }
    if (best.id == RAFT_NONE) return NODE_HAND_OVER_NOBODY;
    log_info(node->logger, "leadership transfer starting", LOG_HEX("local-member-id", node->config.member_id),
             LOG_HEX("current-leader-member-id", node->config.member_id),
             LOG_HEX("transferee-member-id", best.id), LOG_CODE(TRANSFER));
    raft_transfer_leader(node->raft, best.id);
    return NODE_HANDING_OVER;
}

void node_member_list(struct node *node, struct node_request *request)
{
    struct kv_header header = node_kv_header(node);
    buf_clear(&node->scratch);
    kv_header_write(&node->scratch, &header, 0); /* membership responses carry no revision */
    node_write_members(node, &node->scratch, 2);
    node_reply(node, request, API_OK);
}
