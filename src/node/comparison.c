/* Compares this member's data with those of the other members. Checksums show that a database is what this
 * member wrote; only other members can tell whether it wrote the right thing. The member may have run as an
 * etcd, been edited, or have a bug.
 *
 * Keys, leases and users each keep a digest up to date, so comparing reads nothing. Digests can be compared
 * only at the same raft index, and busy members are never at the same index. So each member reports its
 * digests at the last index that is a multiple of 1, of 4, of 16 and so on: however fast two members go and
 * however far apart they are, they soon have one of these indexes in common.
 *
 * Each member judges only itself. It has diverged if a majority of the voters agree with each other, and not
 * with it.
 *
 * Two members may agree only because one has copied the other's database, here or under etcd, and they would
 * outvote the last good copy. So a member counts toward that majority only after its data were confirmed: by
 * all voters, or by a majority that counts. It stops counting when it installs a copy, or when etcd has
 * written its database. */
#include "node/comparison.h"

#include "base/digest.h"
#include "base/log_code.h"
#include "node/gossip.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/relist.h"
#include "node/snapshot.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { NODE_RECENT_DIGESTS = 64 };

struct node_comparison {
    bool marks[NODE_MARKS];
    struct node_digest reported[NODE_DIGESTS];      /* [n]: at the last index that is a multiple of 4^n */
    struct node_digest recent[NODE_RECENT_DIGESTS]; /* the latest digests, as a ring by raft index */
    uint64_t outvoted_at; /* an index at which a majority agrees on other data; 0: none */
    bool is_due;
    bool is_disputed, has_warned;
    int64_t warn_at;
};

void node_comparison_init(struct node *node)
{
    node->comparison = arena_zalloc(node->parts, sizeof(*node->comparison));
}

void node_recover_marks(struct node *node, const struct node_recovery *recovery)
{
    memcpy(node->comparison->marks, recovery->marks, sizeof(recovery->marks));
}

bool node_has_agreed(const struct node *node)
{
    return node->comparison->marks[NODE_MARK_AGREED] && !node->comparison->marks[NODE_MARK_COPIED];
}

const struct node_digest *node_digests(const struct node *node)
{
    return node->comparison->reported;
}

void node_compare_soon(struct node *node)
{
    node->comparison->is_due = true;
}

void node_set_mark(struct node *node, enum node_mark mark, bool is_set)
{
    if (node->comparison->marks[mark] == is_set) return;
    node->comparison->marks[mark] = is_set;
    struct node_log_write *write = mem_zalloc(1, sizeof(*write));
    write->marks[mark] = is_set ? NODE_MARK_SET : NODE_MARK_CLEAR;
    node_write_log(node, write);
}

void node_record_digest(struct node *node)
{
    struct node_comparison *comparison = node->comparison;
    struct node_digest digest = {.index = node->applied};
    if (node_needs_repair(node) || node->applied < node_data_index(node)) return;
    if (!mvcc_digest(node->store, &digest.value)) return;
    digest.value =
        digest_of_pair(digest_of_pair(digest.value, lessor_digest(node->lessor)), auth_digest(node->auth));

    comparison->recent[digest.index % NODE_RECENT_DIGESTS] = digest;
    for (size_t n = 0; n < NODE_DIGESTS && digest.index % (UINT64_C(1) << 2 * n) == 0; n++)
        comparison->reported[n] = digest;
    /* Until the member is published, compare after each entry, to find a difference before clients are
     * served. */
    comparison->is_due = comparison->is_due || !node->published;
}

static bool has_differed(const struct node *node)
{
    return node->comparison->marks[NODE_MARK_DIVERGED] || node->comparison->marks[NODE_MARK_DISPUTED];
}

void node_comparison_before_install(struct node *node)
{
    if (has_differed(node)) backend_preserve(node->backend);
    node_set_mark(node, NODE_MARK_AGREED, false);
    if (node->config.repairs) node_set_mark(node, NODE_MARK_COPIED, true);
}

void node_comparison_after_install(struct node *node)
{
    if (has_differed(node)) node_void_watches(node);
    node_set_mark(node, NODE_MARK_DIVERGED, false);
    node_set_mark(node, NODE_MARK_DISPUTED, false);

    struct node_comparison *comparison = node->comparison;
    memset(comparison->reported, 0, sizeof(comparison->reported));
    memset(comparison->recent, 0, sizeof(comparison->recent));
    comparison->outvoted_at = 0;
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
    const struct node_digest *recent = &node->comparison->recent[index % NODE_RECENT_DIGESTS];
    if (index == 0) return NULL;
    return recent->index == index ? recent : find(node->comparison->reported, index);
}

static bool is_majority(const struct node *node, size_t voters)
{
    return voters > cluster_voter_count(node->cluster) / 2;
}

static bool counts_toward_majority(const struct node *node, const struct node_peer *peer)
{
    return node_is_other_voter(node, peer->id) && peer->report.has_agreed;
}

static bool majority_has(const struct node *node, struct node_digest digest)
{
    size_t voters = 0;
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        const struct node_digest *theirs = find(peer->report.digests, digest.index);
        voters += counts_toward_majority(node, peer) && theirs != NULL && theirs->value == digest.value;
    }
    return is_majority(node, voters);
}

/* Compares digests with one peer. The newest index that both have decides whether they differ. If so, also
 * look for a majority at older indexes, because the other voters may have only an older index in common with
 * both. */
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
            node->comparison->warn_at =
                /* Delay the warning until a majority has usually decided who is right. */
                node->now + NODE_HURRY_ELECTIONS * node_election_timeout(node);
        }
        differences++;
        peer->data = NODE_DATA_DIFFERENT;
        if (majority_has(node, *theirs)) node->comparison->outvoted_at = theirs->index;
    }
}

/* How the voters' data compare with this member's, itself included. */
struct tally {
    size_t equal, equal_and_counted, different;
};

static struct tally tally_voters(const struct node *node)
{
    bool is_voter = !raft_status(node->raft).is_learner;
    struct tally tally = {.equal = is_voter, .equal_and_counted = is_voter && node_has_agreed(node)};
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (!node_is_other_voter(node, peer->id)) continue;
        tally.equal += peer->data == NODE_DATA_EQUAL;
        tally.equal_and_counted += peer->data == NODE_DATA_EQUAL && counts_toward_majority(node, peer);
        /* Ignore peers that are disconnected or need a repair, so that an operator can end a dispute by
         * stopping the wrong member. */
        bool is_active_and_intact = peer->active_since != 0 && !node_report_needs_repair(&peer->report);
        tally.different += peer->data == NODE_DATA_DIFFERENT && is_active_and_intact;
    }
    return tally;
}

static bool is_confirmed(const struct node *node)
{
    struct tally tally = tally_voters(node);
    return is_majority(node, tally.equal_and_counted) || tally.equal == cluster_voter_count(node->cluster);
}

static void compare_with_all(struct node *node)
{
    struct node_comparison *comparison = node->comparison;
    node_record_digest(node); /* a compaction may have ended since the last entry */
    comparison->is_due = false;
    for (struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++)
        compare_with(node, peer);

    if (is_confirmed(node)) {
        node_set_mark(node, NODE_MARK_COPIED, false);
        node_set_mark(node, NODE_MARK_DISPUTED, false);
        if (tally_voters(node).equal > 1) node_set_mark(node, NODE_MARK_AGREED, true);
    }
    comparison->is_disputed = tally_voters(node).different > 0 && !is_confirmed(node);

    if (comparison->has_warned && !comparison->is_disputed) {
        comparison->has_warned = false;
        log_info(node->logger, "no running member disputes this member's data any more");
    }
    if (node->now < comparison->warn_at || !comparison->is_disputed) return;
    comparison->warn_at = node->now + MINUTE;
    comparison->has_warned = true;
    node_set_mark(node, NODE_MARK_DISPUTED, true);
    log_warn(node->logger, "this member's data differ from another member's",
             LOG_STRING("reason",
                        comparison->outvoted_at != 0
                            ? "a majority disagrees with it, and etcd's corruption checks are in charge"
                            : "no majority shows which is right"),
             LOG_STRING("advice", "save a snapshot of each member, and compare them with \"etcdctl diff\". "
                                  "Then stop the wrong one, move its member/snap/db away, start it, and "
                                  "restart the clients that cache keys"),
             LOG_CODE(DATA_DIFFER));
}

enum fitness_state node_compare(struct node *node, char evidence[NODE_EVIDENCE_SIZE])
{
    struct node_comparison *comparison = node->comparison;
    assert(node_may(node, MAY_APPLY) && !node_is_installing(node));
    if (comparison->marks[NODE_MARK_DIVERGED]) {
        snprintf(evidence, NODE_EVIDENCE_SIZE, "the file member/diverged in its data directory says so");
        return FITNESS_DATA_DIVERGED;
    }
    if (comparison->is_due) compare_with_all(node);

    /* Do not declare the data diverged before the member has followed a leader: its log may turn out to be of
     * another history, with the only copy of some writes (fence.c). */
    if (comparison->outvoted_at == 0 || node->config.tolerates_divergence || !node->published ||
        node_is_rejoining(node))
        return comparison->is_disputed ? FITNESS_DATA_DISPUTED : FITNESS_DATA_SOUND;
    snprintf(evidence, NODE_EVIDENCE_SIZE,
             "a majority of the members has other keys, leases or users at index %" PRIu64,
             comparison->outvoted_at);
    return FITNESS_DATA_DIVERGED;
}
