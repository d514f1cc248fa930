/* Compares this member's data with the others'. Checksums show that a database is what this member wrote; only the
 * others can tell whether it wrote the right thing. It may have run as an etcd, been edited, or have a bug.
 *
 * Keys, leases and users each keep a digest up to date, so comparing reads nothing. Digests can be compared only at
 * the same index, and busy members are never at the same one. So each reports those at its last multiple of 1, 4, 16
 * and so on: however fast they go and however far apart they are, two members soon have one of these in common.
 *
 * Each member judges only itself. It has diverged if a majority of the voters agree with each other, and not with it.
 *
 * A copy is no witness. A member that has installed another's database agrees with that one whether it is right or not,
 * and the two would outvote the last good copy. So it counts again only when the others have confirmed its data.
 */
#include "node/node_internal.h"

#include "base/digest.h"
#include "base/log_code.h"

#include <inttypes.h>
#include <stdio.h>

void node_set_mark(struct node *node, enum node_mark mark, bool is_set)
{
    if (node->marks[mark] == is_set) return;
    node->marks[mark] = is_set;
    struct node_log_write *write = mem_zalloc(1, sizeof(*write));
    write->marks[mark] = is_set ? NODE_MARK_SET : NODE_MARK_CLEAR;
    node_write_log(node, write);
}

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
    node_hurry_reports(node);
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

static bool is_witness(const struct node *node, const struct node_peer *peer)
{
    return node_is_other_voter(node, peer->id) && !peer->report.is_copy;
}

static bool majority_has(const struct node *node, struct node_digest digest)
{
    size_t voters = 0;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        const struct node_digest *theirs = find(peer->report.digests, digest.index);
        voters += is_witness(node, peer) && theirs != NULL && theirs->value == digest.value;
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

/* How the voters' data compare with this member's, itself included. */
struct tally {
    size_t equal, equal_witnesses, different;
};

static struct tally take_tally(const struct node *node)
{
    bool is_voter = !raft_status(node->raft).is_learner;
    struct tally tally = {.equal = is_voter, .equal_witnesses = is_voter && !node->marks[NODE_MARK_COPIED]};
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (!node_is_other_voter(node, peer->id)) continue;
        tally.equal += peer->data == NODE_DATA_EQUAL;
        tally.equal_witnesses += peer->data == NODE_DATA_EQUAL && is_witness(node, peer);
        /* An operator ends a dispute by stopping the wrong member. */
        bool insists = peer->active_since != 0 && !node_fitness_needs_repair(peer->report.fitness);
        tally.different += peer->data == NODE_DATA_DIFFERENT && insists;
    }
    return tally;
}

static bool is_confirmed(const struct node *node)
{
    struct tally tally = take_tally(node);
    return is_majority(node, tally.equal_witnesses) || tally.equal == cluster_voter_count(node->cluster);
}

bool node_is_disputed(struct node *node)
{
    return take_tally(node).different > 0 && !is_confirmed(node);
}

static void compare_with_all(struct node *node)
{
    struct node_comparison *comparison = &node->comparison;
    node_record_digest(node); /* a compaction may have ended since the last entry */
    comparison->is_due = false;
    for (struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++)
        compare_with(node, peer);

    if (is_confirmed(node)) node_set_mark(node, NODE_MARK_COPIED, false);

    if (node->now < comparison->warn_at || !node_is_disputed(node)) return;
    comparison->warn_at = node->now + MINUTE;
    log_warn(node->logger, "this member's data differ from another member's",
             LOG_STRING("reason",
                        comparison->outvoted_at != 0
                            ? "a majority disagrees with it, and etcd's corruption checks are in charge"
                            : "no majority shows which is right"),
             LOG_STRING("advice", "save a snapshot of each member, and compare them with \"etcdctl diff\". "
                                  "Then stop the wrong one, move its member/snap/db away, and start it"),
             LOG_CODE(DATA_DIFFER));
}

void node_compare(struct node *node)
{
    struct node_comparison *comparison = &node->comparison;
    if (node->marks[NODE_MARK_DIVERGED]) {
        node_become_unfit(node, NODE_DIVERGED, "the file member/diverged in its data directory says so");
        return;
    }
    if (comparison->is_due) compare_with_all(node);
    if (comparison->outvoted_at == 0 || node->config.tolerates_divergence) return;
    /* Until it has followed a leader, its log may turn out to be of another history, with the only copy
     * of some writes (fence.c). */
    if (!node->published || node_is_healing(node)) return;

    char evidence[128];
    snprintf(evidence, sizeof(evidence),
             "a majority of the members has other keys, leases or users at index %" PRIu64,
             comparison->outvoted_at);
    node_become_unfit(node, NODE_DIVERGED, evidence);
}
