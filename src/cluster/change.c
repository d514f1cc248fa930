/* Configuration changes, which add, promote, remove and update members. */
#include "base/json_writer.h"
#include "base/log_code.h"
#include "base/memory.h"
#include "cluster/cluster_internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define LONG_ENOUGH INT64_C(5000000000) /* nanoseconds; a connection must be up this long to count */

static const enum raft_conf_change_type raft_types[] = {
    [CLUSTER_ADD] = RAFT_CONF_CHANGE_ADD_NODE,
    [CLUSTER_ADD_LEARNER] = RAFT_CONF_CHANGE_ADD_LEARNER_NODE,
    [CLUSTER_PROMOTE] = RAFT_CONF_CHANGE_ADD_NODE,
    [CLUSTER_REMOVE] = RAFT_CONF_CHANGE_REMOVE_NODE,
    [CLUSTER_UPDATE] = RAFT_CONF_CHANGE_UPDATE_NODE,
};

void cluster_change_deinit(struct cluster_change *change)
{
    cluster_member_deinit(&change->member);
    *change = (struct cluster_change){0};
}

/* ---- parsing and formatting ---- */

static enum cluster_change_kind kind_of(enum raft_conf_change_type type, bool is_promote)
{
    switch (type) {
    case RAFT_CONF_CHANGE_REMOVE_NODE:
        return CLUSTER_REMOVE;
    case RAFT_CONF_CHANGE_UPDATE_NODE:
        return CLUSTER_UPDATE;
    case RAFT_CONF_CHANGE_ADD_LEARNER_NODE:
        return is_promote ? CLUSTER_PROMOTE : CLUSTER_ADD_LEARNER;
    case RAFT_CONF_CHANGE_ADD_NODE:
        break;
    }
    return is_promote ? CLUSTER_PROMOTE : CLUSTER_ADD;
}

static struct error *check_urls(const struct cluster_change *change)
{
    const struct cluster_member *member = &change->member;
    if (change->kind == CLUSTER_REMOVE || change->kind == CLUSTER_PROMOTE) return NULL;
    if (member->peer_urls.count == 0) return error_new(ERROR_INVALID, "no valid URLs given");
    for (size_t i = 0; i < member->peer_urls.count; i++) {
        struct cluster_url url;
        TRY(cluster_url_parse(bytes_from_string(member->peer_urls.items[i]), &url));
    }
    return NULL;
}

static struct error *read_context(const struct raft_conf_change *conf_change, struct cluster_change *change)
{
    bool is_promote = false;
    TRY(cluster_parse_member_fields(conf_change->context, &change->member, &is_promote));
    change->kind = kind_of(conf_change->type, is_promote);
    if (change->member.id != conf_change->node_id)
        return error_new(ERROR_INVALID, "it is for member %" PRIx64, change->member.id);
    /* Raft's type of change determines whether the member is a learner, not the context. */
    change->member.is_learner = change->kind == CLUSTER_ADD_LEARNER;
    return NULL;
}

struct error *cluster_change_read(const struct raft_conf_change *conf_change, struct cluster_change *change)
{
    struct cluster_change parsed = {.kind = CLUSTER_REMOVE, .member = {.id = conf_change->node_id}};
    struct error *error = NULL;
    if (conf_change->node_id == RAFT_NONE)
        error = error_new(ERROR_INVALID, "0 is not a valid member id");
    else if (conf_change->type == RAFT_CONF_CHANGE_REMOVE_NODE)
        parsed.member.name = mem_strdup("");
    else
        error = read_context(conf_change, &parsed);
    if (error != NULL) {
        cluster_change_deinit(&parsed);
        return error_wrap(error, "conf change of member %" PRIx64, conf_change->node_id);
    }
    cluster_change_deinit(change);
    *change = parsed;
    return NULL;
}

struct error *cluster_change_parse(const struct raft_conf_change *conf_change, struct cluster_change *change)
{
    TRY(cluster_change_read(conf_change, change));
    struct error *error = check_urls(change);
    if (error == NULL) return NULL;
    cluster_change_deinit(change);
    return error_wrap(error, "conf change of member %" PRIx64, conf_change->node_id);
}

bool cluster_change_has_good_urls(const struct cluster_change *change)
{
    return call_succeeds(check_urls(change));
}

void cluster_change_write(const struct cluster_change *change, struct buf *out,
                          struct raft_conf_change *conf_change)
{
    buf_clear(out);
    if (change->kind == CLUSTER_PROMOTE) {
        json_open(out, NULL, '{');
        json_add_uint(out, "id", change->member.id);
        json_add_null(out, "peerURLs");
        json_add_bool(out, "isPromote", true);
        json_close(out, '}');
    } else if (change->kind != CLUSTER_REMOVE) {
        cluster_member_write(out, &change->member);
    }
    *conf_change = (struct raft_conf_change){
        .type = raft_types[change->kind],
        .node_id = change->member.id,
        .context = out->size == 0 ? BYTES_EMPTY : buf_bytes(out),
    };
}

/* ---- checking ---- */

static bool url_in_use(const struct cluster *cluster, const struct cluster_member *by)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (cluster->members[i].id == by->id) continue;
        for (size_t j = 0; j < by->peer_urls.count; j++)
            if (cluster_urls_contain(&cluster->members[i].peer_urls, by->peer_urls.items[j])) return true;
    }
    return false;
}

static enum api_error check_add(const struct cluster *cluster, const struct cluster_change *change)
{
    if (cluster_find(cluster, change->member.id) != NULL) return API_ERROR_MEMBER_EXIST;
    if (url_in_use(cluster, &change->member)) return API_ERROR_PEER_URL_EXIST;
    size_t learners = cluster->count - cluster_voter_count(cluster);
    if (change->kind == CLUSTER_ADD_LEARNER && learners >= cluster->options.max_learners)
        return API_ERROR_TOO_MANY_LEARNERS;
    return cluster->count < CLUSTER_MEMBERS_MAX ? API_OK : API_ERROR_TOO_MANY_REQUESTS;
}

enum api_error cluster_check_change(const struct cluster *cluster, const struct cluster_change *change)
{
    if (cluster_is_removed(cluster, change->member.id)) return API_ERROR_MEMBER_NOT_FOUND;
    if (change->kind == CLUSTER_ADD || change->kind == CLUSTER_ADD_LEARNER) return check_add(cluster, change);
    const struct cluster_member *member = cluster_find(cluster, change->member.id);
    if (member == NULL) return API_ERROR_MEMBER_NOT_FOUND;
    if (change->kind == CLUSTER_PROMOTE && !member->is_learner) return API_ERROR_MEMBER_NOT_LEARNER;
    if (change->kind == CLUSTER_UPDATE && url_in_use(cluster, &change->member))
        return API_ERROR_PEER_URL_EXIST;
    return API_OK;
}

/* ---- applying ---- */

static void note(const struct cluster *cluster, const struct cluster_change *change,
                 const struct cluster_member *member)
{
    const struct logger *logger = cluster->options.logger;
    struct log_field cluster_id = LOG_HEX("cluster-id", cluster->options.cluster_id);
    struct log_field local_id = LOG_HEX("local-member-id", cluster->options.local_id);
    const char *const *urls = (const char *const *)member->peer_urls.items;
    size_t count = member->peer_urls.count;
    switch (change->kind) {
    case CLUSTER_ADD:
    case CLUSTER_ADD_LEARNER:
        log_info(logger, "added member", cluster_id, local_id, LOG_HEX("added-peer-id", member->id),
                 LOG_STRINGS("added-peer-peer-urls", urls, count),
                 LOG_BOOL("added-peer-is-learner", member->is_learner), LOG_CODE(MEMBER_ADDED));
        break;
    case CLUSTER_PROMOTE:
        log_info(logger, "promote member", cluster_id, local_id, LOG_HEX("promoted-member-id", member->id));
        break;
    case CLUSTER_REMOVE:
        log_info(logger, "removed member", cluster_id, local_id,
                 LOG_HEX("removed-remote-peer-id", member->id),
                 LOG_STRINGS("removed-remote-peer-urls", urls, count),
                 LOG_BOOL("removed-remote-peer-is-learner", member->is_learner), LOG_CODE(MEMBER_REMOVED));
        break;
    case CLUSTER_UPDATE:
        log_info(logger, "updated member", cluster_id, local_id,
                 LOG_HEX("updated-remote-peer-id", member->id),
                 LOG_STRINGS("updated-remote-peer-urls", urls, count),
                 LOG_BOOL("updated-remote-peer-is-learner", member->is_learner), LOG_CODE(PEER_URL));
        break;
    }
}

static void remove_member(struct cluster *cluster, struct backend *backend,
                          const struct cluster_change *change)
{
    uint64_t id = change->member.id;
    const struct cluster_member *member = cluster_find(cluster, id);
    if (member != NULL) note(cluster, change, member);
    cluster_drop(cluster, id);
    raft_ids_insert(&cluster->removed, id);
    if (backend != NULL) cluster_store_removed(backend, id);
}

void cluster_apply_change(struct cluster *cluster, struct backend *backend,
                          const struct cluster_change *change)
{
    if (change->kind == CLUSTER_REMOVE) {
        remove_member(cluster, backend, change);
        return;
    }
    bool adds = change->kind == CLUSTER_ADD || change->kind == CLUSTER_ADD_LEARNER;
    struct cluster_member *member =
        adds ? cluster_find_or_add(cluster, change->member.id) : cluster_find(cluster, change->member.id);
    if (member == NULL) {
        assert(backend == NULL); /* a checked change refers to an existing member */
        return;
    }
    if (adds) {
        cluster_member_copy(member, &change->member);
    } else if (change->kind == CLUSTER_PROMOTE) {
        member->is_learner = false;
    } else {
        /* Copy only the addresses. The change does not say whether the member is a learner, so copying all of
         * it would turn a learner into a voter. */
        cluster_urls_copy(&member->peer_urls, &change->member.peer_urls);
    }
    if (backend != NULL) cluster_store_member(backend, member);
    note(cluster, change, member);
}

/* ---- --strict-reconfig-check ---- */

/* The number of voters, except `except`: all of them, those that have a name, those that are connected, and
 * those that have been connected for long enough. */
struct tally {
    size_t voters;
    size_t started;
    size_t reachable;
    size_t connected;
};

static struct tally count_voters(const struct cluster *cluster, uint64_t except,
                                 cluster_connected_for *connected_for, void *context)
{
    struct tally tally = {0};
    for (size_t i = 0; i < cluster->count; i++) {
        const struct cluster_member *member = &cluster->members[i];
        if (member->is_learner || member->id == except) continue;
        tally.voters++;
        tally.started += cluster_member_has_started(member);
        int64_t time =
            member->id == cluster->options.local_id ? LONG_ENOUGH : connected_for(context, member->id);
        tally.reachable += time >= 0;
        tally.connected += time >= LONG_ENOUGH;
    }
    return tally;
}

static size_t quorum_of(size_t voters)
{
    return voters / 2 + 1;
}

static enum api_error check_strict_add(struct tally now, bool is_learner)
{
    /* A single member may always add a second one, because there is nobody else to ask. */
    bool first_of_two = now.voters == 1 && now.started == 1;
    if (!is_learner && !first_of_two && now.started < quorum_of(now.voters + 1))
        return API_ERROR_MEMBER_NOT_ENOUGH_STARTED;
    if (now.voters > 1 && now.connected < quorum_of(now.voters + 1)) return API_ERROR_UNHEALTHY;
    return API_OK;
}

static enum api_error check_strict_remove(const struct cluster *cluster, uint64_t id,
                                          cluster_connected_for *connected_for, void *context)
{
    const struct cluster_member *member = cluster_find(cluster, id);
    if (member != NULL && member->is_learner) return API_OK;
    struct tally others = count_voters(cluster, id, connected_for, context);
    if (others.started < quorum_of(others.voters)) return API_ERROR_MEMBER_NOT_ENOUGH_STARTED;
    if (member == NULL) return API_OK; /* refused later, with the reason */
    /* Removing a member that is down loses nothing. But it may only seem so from here, and be needed. */
    if (id != cluster->options.local_id && connected_for(context, id) < 0)
        return others.reachable < quorum_of(others.voters) ? API_ERROR_UNHEALTHY : API_OK;
    struct tally all = count_voters(cluster, RAFT_NONE, connected_for, context);
    size_t needed = 2 + (all.voters - 1) / 2;
    return all.connected < needed ? API_ERROR_UNHEALTHY : API_OK;
}

/* A learner's log may be complete although the learner is down. As a voter it would raise the quorum and not
 * add to it. Young connections count, because a learner is promoted as soon as it has caught up. */
static enum api_error check_strict_promote(const struct cluster *cluster, struct tally now, uint64_t id,
                                           cluster_connected_for *connected_for, void *context)
{
    size_t needed = quorum_of(now.voters + 1);
    if (now.started + 1 < needed) return API_ERROR_MEMBER_NOT_ENOUGH_STARTED;
    const struct cluster_member *member = cluster_find(cluster, id);
    if (member == NULL || !member->is_learner || connected_for(context, id) >= 0) return API_OK;
    return now.reachable < needed ? API_ERROR_LEARNER_NOT_READY : API_OK;
}

/* A voter that keeps none of its URLs may be out of reach afterwards, and to undo that takes a quorum. If all
 * other voters answer, the cluster is as strong as it can be, so even one of two members may move. */
static enum api_error check_strict_update(const struct cluster *cluster, const struct cluster_member *updated,
                                          cluster_connected_for *connected_for, void *context)
{
    const struct cluster_member *member = cluster_find(cluster, updated->id);
    if (member == NULL || member->is_learner) return API_OK;
    for (size_t i = 0; i < updated->peer_urls.count; i++)
        if (cluster_urls_contain(&member->peer_urls, updated->peer_urls.items[i])) return API_OK;
    struct tally others = count_voters(cluster, member->id, connected_for, context);
    bool is_safe = others.reachable == others.voters || others.reachable >= quorum_of(others.voters + 1);
    return is_safe ? API_OK : API_ERROR_UNHEALTHY;
}

enum api_error cluster_check_strict(const struct cluster *cluster, const struct cluster_change *change,
                                    cluster_connected_for *connected_for, void *context)
{
    struct tally now = count_voters(cluster, RAFT_NONE, connected_for, context);
    switch (change->kind) {
    case CLUSTER_ADD:
    case CLUSTER_ADD_LEARNER:
        return check_strict_add(now, change->kind == CLUSTER_ADD_LEARNER);
    case CLUSTER_REMOVE:
        return check_strict_remove(cluster, change->member.id, connected_for, context);
    case CLUSTER_PROMOTE:
        return check_strict_promote(cluster, now, change->member.id, connected_for, context);
    case CLUSTER_UPDATE:
        return check_strict_update(cluster, &change->member, connected_for, context);
    }
    return API_OK;
}

struct error *cluster_refuse_published(uint64_t id)
{
    return error_new(ERROR_FENCED,
                     "member %llx has already been bootstrapped, but its log does not show it: the data "
                     "directory was emptied, or restored from a snapshot while the cluster kept running",
                     (unsigned long long)id);
}
