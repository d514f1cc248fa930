/* Compares this member's data with the others'. Checksums show that a database is what this member wrote; only the
 * others can tell whether it wrote the right thing. It may have run as an etcd, been edited, or have a bug.
 *
 * Keys, leases and users each keep a digest up to date, so comparing reads nothing. Digests can be compared only at
 * the same index, and busy members are never at the same one. So each reports those at its last multiple of 1, 4, 16
 * and so on: however fast they go and however far apart they are, two members soon have one of these in common.
 *
 * Each member judges only itself. It has diverged if a majority of the voters agree with each other, and not with it.
 */
#include "node/node_internal.h"

#include "base/digest.h"

#include <inttypes.h>
#include <stdio.h>

void node_record_digest(struct node *node)
{
    struct node_comparison *comparison = &node->comparison;
    struct node_digest digest = {.index = node->applied};
    if (node_needs_repair(node) || node->applied < node_data_index(node)) return;
    if (!mvcc_digest(node->store, &digest.value)) return;
    digest.value =
        digest_of_pair(digest_of_pair(digest.value, lessor_digest(node->lessor)), auth_digest(node->auth));

    comparison->recent[digest.index % NODE_RECENT_DIGESTS] = digest;
    for (size_t n = 0; n < NODE_DIGESTS && digest.index % (UINT64_C(1) << 2 * n) == 0; n++)
        comparison->reported[n] = digest;
    comparison->is_due =
        comparison->is_due || !node->published; /* if possible, before the first client is served */
}

void node_forget_digests(struct node *node)
{
    node->comparison = (struct node_comparison){0};
    for (size_t i = 0; i < node->peer_count; i++) node->peers[i].data = NODE_DATA_UNKNOWN;
}

void node_tolerate_divergence(struct node *node, bool tolerates)
{
    node->config.tolerates_divergence = tolerates;
}

static const struct node_digest *find(const struct node_digest digests[NODE_DIGESTS], uint64_t index)
{
    for (size_t n = 0; n < NODE_DIGESTS; n++)
        if (digests[n].index == index) return &digests[n];
    return NULL;
}

static const struct node_digest *find_own(const struct node *node, uint64_t index)
{
    const struct node_digest *recent = &node->comparison.recent[index % NODE_RECENT_DIGESTS];
    if (index == 0) return NULL;
    return recent->index == index ? recent : find(node->comparison.reported, index);
}

static bool is_majority(const struct node *node, size_t voters)
{
    return voters > cluster_voter_count(node->cluster) / 2;
}

static bool majority_has(const struct node *node, struct node_digest digest)
{
    size_t voters = 0;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        const struct node_digest *theirs = find(peer->report.digests, digest.index);
        voters += node_is_other_voter(node, peer->id) && theirs != NULL && theirs->value == digest.value;
    }
    return is_majority(node, voters);
}

/* The newest common index says whether the two differ. The others may have only an older one in common with both. */
static void compare_with(struct node *node, struct node_peer *peer)
{
    for (size_t n = 0, differences = 0; n < NODE_DIGESTS; n++) {
        const struct node_digest *theirs = &peer->report.digests[n], *own = find_own(node, theirs->index);
        if (own == NULL) continue;
        if (own->value == theirs->value) {
            if (differences == 0) peer->data = NODE_DATA_EQUAL;
            return;
        }

        if (peer->data != NODE_DATA_DIFFERENT) {
            node_hurry_reports(node);
            node->comparison.warn_at =
                node->reporting.hurry_until; /* by then, a majority has usually decided */
        }
        differences++;
        peer->data = NODE_DATA_DIFFERENT;
        if (majority_has(node, *theirs)) node->comparison.outvoted_at = theirs->index;
    }
}

bool node_is_disputed(struct node *node)
{
    size_t equal = !raft_status(node->raft).is_learner, different = 0;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (!node_is_other_voter(node, peer->id)) continue;
        equal += peer->data == NODE_DATA_EQUAL;
        different += peer->data == NODE_DATA_DIFFERENT;
    }
    return different > 0 && !is_majority(node, equal);
}

static void compare_with_all(struct node *node)
{
    struct node_comparison *comparison = &node->comparison;
    node_record_digest(node); /* a compaction may have ended since the last entry */
    comparison->is_due = false;
    for (struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (peer->report.fitness == NODE_DIVERGED)
            peer->data = NODE_DATA_UNKNOWN; /* it has given in */
        else
            compare_with(node, peer);
    }

    if (node->now < comparison->warn_at || !node_is_disputed(node)) return;
    comparison->warn_at = node->now + MINUTE;
    log_warn(node->logger, "this member's data differ from another member's",
             LOG_STRING("reason",
                        comparison->outvoted_at != 0
                            ? "a majority disagrees with it, and etcd's corruption checks are in charge"
                            : "no majority shows which is right"),
             LOG_STRING("advice", "save a snapshot of each member, and compare them with \"etcdctl diff\""));
}

void node_compare(struct node *node)
{
    struct node_comparison *comparison = &node->comparison;
    if (comparison->was_outvoted) {
        node_become_unfit(node, NODE_DIVERGED, "the file member/diverged in its data directory says so");
        return;
    }
    if (comparison->is_due) compare_with_all(node);
    if (comparison->outvoted_at == 0 || node->config.tolerates_divergence) return;
    /* Until it has followed a leader, its log may turn out to be of another history, with the only copy of some writes (fence.c). */
    if (!node->published || node_is_healing(node)) return;

    char evidence[128];
    snprintf(evidence, sizeof(evidence),
             "a majority of the members has other keys, leases or users at index %" PRIu64,
             comparison->outvoted_at);
    node_become_unfit(node, NODE_DIVERGED, evidence);
}
