/* Rebuilds the cluster's membership from the .snap file and the log entries after it. */
#include "api/message.h"
#include "base/arena.h"
#include "base/wire.h"
#include "cluster/cluster_internal.h"
#include "raft/codec.h"

#include "membership.pb-c.h"

/* Fields of InternalRaftRequest that replaced v2 Requests in 3.5 (membershippb). */
enum {
    VERSION_SET_TAG = 1300,
    ATTRIBUTES_SET_TAG = 1301,
};

/* ---- the snapshot ---- */

void cluster_set_votes(struct cluster *cluster, const struct raft_ids *ids, bool may_vote)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (raft_ids_contain(ids, cluster->members[i].id)) cluster->members[i].is_learner = !may_vote;
}

struct error *cluster_snapshot_read(struct cluster *cluster, const struct raft_snapshot *snapshot,
                                    bool *found)
{
    cluster_forget(cluster);
    *found = snapshot->index == 0;
    if (snapshot->data == NULL || snapshot->data->size == 0) return NULL;
    TRY(cluster_v2_snapshot_read(cluster, blob_bytes(snapshot->data)));
    /* Raft's configuration decides who votes: in 3.5, a learner whose address was changed appears as a voter
     * in the v2 store. */
    cluster_set_votes(cluster, &snapshot->conf_state.voters, true);
    cluster_set_votes(cluster, &snapshot->conf_state.learners, false);
    *found = cluster->count > 0;
    return NULL;
}

/* ---- conf changes ---- */

static void write_list(struct buf *out, const struct cluster_urls *urls)
{
    for (size_t i = 0; i < urls->count; i++) buf_printf(out, "%s%s", i == 0 ? "" : " ", urls->items[i]);
}

void cluster_log_member(const struct logger *logger, enum log_level level, const char *message,
                        const struct cluster_member *member)
{
    struct buf text = {0};
    buf_printf(&text, "{ID:%llx RaftAttributes:{PeerURLs:[", (unsigned long long)member->id);
    write_list(&text, &member->peer_urls);
    buf_printf(&text, "] IsLearner:%s} Attributes:{Name:%s ClientURLs:[",
               member->is_learner ? "true" : "false", member->name);
    write_list(&text, &member->client_urls);
    buf_append_string(&text, "]}}");
    LOG_AT(logger, level, message, LOG_STRING("member", buf_string(&text)));
    buf_deinit(&text);
}

/* Logs etcd's messages, which tools search for. */
static void log_promotion(const struct cluster_replay *replay, uint64_t id)
{
    const struct cluster_member *row = cluster_find(replay->rows, id);
    if (row != NULL && row->is_learner)
        cluster_log_member(replay->logger, LOG_INFO, "Forcibly apply member promotion request in v3store",
                           cluster_find(replay->cluster, id));
    else if (row != NULL)
        log_info(replay->logger, "ignore already promoted member in v3store",
                 LOG_HEX("promoted-member-id", id));
}

/*
 * Whether the change was accepted when it was first applied. Checking it again is not enough: servers may disagree
 * on valid addresses and on the learner limit, which may also have changed. In those cases the member's database
 * row decides, because a refused member has none.
 */
static bool was_allowed(const struct cluster_replay *replay, const struct cluster_change *change)
{
    uint64_t id = change->member.id;
    bool has_row = cluster_find(replay->rows, id) != NULL || cluster_is_removed(replay->rows, id);
    enum api_error status = cluster_check_change(replay->cluster, change);
    if (status == API_OK) return has_row || cluster_change_has_good_urls(change);
    return has_row && status == API_ERROR_TOO_MANY_LEARNERS;
}

static struct error *replay_change(struct cluster_replay *replay, struct bytes data)
{
    struct raft_conf_change conf_change = {.type = RAFT_CONF_CHANGE_UPDATE_NODE};
    struct cluster_change change = {0};
    TRY(raft_decode_conf_change(&conf_change, data));
    struct error *error = cluster_change_read(&conf_change, &change);
    if (error == NULL && was_allowed(replay, &change)) {
        cluster_apply_change(replay->cluster, NULL, &change);
        if (change.kind == CLUSTER_PROMOTE) log_promotion(replay, change.member.id);
    }
    error_free(error); /* skip an invalid change, which was also refused when first applied */
    cluster_change_deinit(&change);
    return NULL;
}

/* ---- names, client addresses, versions ---- */

static struct error *replay_v2(struct cluster_replay *replay, struct bytes data)
{
    struct cluster_v2_request request = {0};
    struct error *error = cluster_v2_request_parse(data, &request);
    if (error == NULL && request.kind == CLUSTER_V2_ATTRIBUTES)
        cluster_set_attributes(replay->cluster, NULL, request.member.id, request.member.name,
                               &request.member.client_urls);
    if (error == NULL && request.kind == CLUSTER_V2_VERSION)
        cluster_set_version(replay->cluster, NULL, request.version);
    cluster_v2_request_deinit(&request);
    return error;
}

static void replay_version(struct cluster_replay *replay, struct bytes message)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    struct version version;
    while (wire_next(&reader, &field))
        if (field.number == 1 && field.type == WIRE_LENGTH && version_parse(field.bytes, &version))
            cluster_set_version(replay->cluster, NULL, version);
}

static struct error *replay_attributes(struct cluster_replay *replay, struct bytes message)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    const Membershippb__ClusterMemberAttrSetRequest *request =
        (const void *)message_unpack(&membershippb__cluster_member_attr_set_request__descriptor, message,
                                     arena, &error);
    if (request != NULL && request->member_attributes != NULL) {
        const Membershippb__Attributes *attributes = request->member_attributes;
        const struct cluster_urls urls = {.items = attributes->client_urls,
                                          .count = attributes->n_client_urls};
        cluster_set_attributes(replay->cluster, NULL, request->member_id, attributes->name, &urls);
    }
    arena_free(arena);
    return error;
}

static struct error *replay_request(struct cluster_replay *replay, struct bytes data)
{
    struct wire_reader reader = wire_reader_of(data);
    struct wire_field field;
    struct bytes v2;
    if (cluster_find_v2_request(data, &v2)) return replay_v2(replay, v2);
    while (wire_next(&reader, &field)) {
        if (field.type != WIRE_LENGTH) continue;
        if (field.number == VERSION_SET_TAG) replay_version(replay, field.bytes);
        if (field.number == ATTRIBUTES_SET_TAG) TRY(replay_attributes(replay, field.bytes));
    }
    return NULL;
}

bool cluster_replays_entry(const struct raft_entry *entry)
{
    struct bytes data = blob_bytes(entry->data), v2;
    struct wire_reader reader = wire_reader_of(data);
    struct wire_field field;
    if (entry->type != RAFT_ENTRY_NORMAL || cluster_find_v2_request(data, &v2)) return true;
    while (wire_next(&reader, &field))
        if (field.number == VERSION_SET_TAG || field.number == ATTRIBUTES_SET_TAG) return true;
    return false;
}

struct error *cluster_replay_entry(struct cluster_replay *replay, const struct raft_entry *entry)
{
    struct bytes data = blob_bytes(entry->data);
    struct error *error =
        entry->type == RAFT_ENTRY_NORMAL ? replay_request(replay, data) : replay_change(replay, data);
    return error == NULL ? NULL : error_wrap(error, "entry %llu", (unsigned long long)entry->index);
}
