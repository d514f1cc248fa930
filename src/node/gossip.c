/* What members tell each other about their data: whether they are fit, and their digests.
 *
 * A report is the context of a RAFT_NODE_REPORT, which only goes to members that have said that they accept
 * such messages. A report describes a state, so any report may be lost. Reports are rare, except while a
 * member is unfit or its data are in doubt. */
#include "node/gossip.h"

#include "base/wire.h"
#include "node/comparison.h"
#include "node/peers.h"
#include "node/repair.h"
#include "node/snapshot.h"
#include "node/stall.h"
#include "node/stand_in.h"

struct node_gossip {
    int64_t next_at;
    int64_t hurry_until;
};

void node_gossip_init(struct node *node)
{
    node->gossip = arena_zalloc(node->parts, sizeof(*node->gossip));
}

enum { REPORT_INTERVAL_ELECTIONS = 5 }; /* election timeouts between reports */

/* Field numbers of the protobuf encoding. Each digest is a field of 16 bytes: index and value, big endian. */
enum {
    FITNESS_TAG = 1,
    WANTS_DATABASE_TAG,
    HAS_DATABASE_TAG,
    WANTS_ANSWER_TAG,
    INDEX_TAG,
    DIGEST_TAG = 8, /* 6 and 7 are reserved */
    HAS_AGREED_TAG,
    CANNOT_DONATE_TAG,
    HOLDS_WRITES_BACK_TAG,
    TAG_COUNT
};
enum { DIGEST_SIZE = 16 };

void node_report_encode(const struct node_report *report, struct buf *out)
{
    wire_uint_field_nonzero(out, FITNESS_TAG, report->fitness);
    wire_uint_field_nonzero(out, WANTS_DATABASE_TAG, report->wants_database);
    wire_uint_field_nonzero(out, HAS_DATABASE_TAG, report->has_database);
    wire_uint_field_nonzero(out, WANTS_ANSWER_TAG, report->wants_answer);
    wire_uint_field_nonzero(out, HAS_AGREED_TAG, report->has_agreed);
    wire_uint_field_nonzero(out, CANNOT_DONATE_TAG, report->cannot_donate);
    wire_uint_field_nonzero(out, HOLDS_WRITES_BACK_TAG, report->holds_writes_back);
    wire_uint_field_nonzero(out, INDEX_TAG, report->index);
    for (size_t i = 0; i < NODE_DIGESTS && report->digests[i].index != 0; i++) {
        uint8_t digest[DIGEST_SIZE];
        be64_put(digest, report->digests[i].index);
        be64_put(digest + 8, report->digests[i].value);
        wire_bytes_field(out, DIGEST_TAG, bytes_of(digest, sizeof(digest)));
    }
}

bool node_report_decode(struct bytes encoded, struct node_report *report)
{
    struct wire_reader reader = wire_reader_of(encoded);
    struct wire_field field;
    uint64_t numbers[TAG_COUNT] = {0};
    size_t count = 0;
    *report = (struct node_report){0};
    while (wire_next(&reader, &field)) {
        if (field.type == WIRE_VARINT && field.number < TAG_COUNT) numbers[field.number] = field.value;
        if (field.type != WIRE_LENGTH || field.number != DIGEST_TAG) continue;
        if (field.bytes.size == DIGEST_SIZE && count < NODE_DIGESTS)
            report->digests[count++] =
                (struct node_digest){be64_get(field.bytes.data), be64_get(field.bytes.data + 8)};
    }
    if (reader.failed || numbers[FITNESS_TAG] >= NODE_FITNESSES) return false;

    report->fitness = (enum node_fitness)numbers[FITNESS_TAG];
    report->wants_database = numbers[WANTS_DATABASE_TAG] != 0;
    report->has_database = numbers[HAS_DATABASE_TAG] != 0;
    report->wants_answer = numbers[WANTS_ANSWER_TAG] != 0;
    report->has_agreed = numbers[HAS_AGREED_TAG] != 0;
    report->cannot_donate = numbers[CANNOT_DONATE_TAG] != 0;
    report->holds_writes_back = numbers[HOLDS_WRITES_BACK_TAG] != 0;
    report->index = numbers[INDEX_TAG];
    return true;
}

void node_peer_takes_reports(struct node *node, uint64_t id, bool takes_reports)
{
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer == NULL) return;
    peer->reports = takes_reports ? NODE_REPORTS_TAKEN : NODE_REPORTS_NOT_TAKEN;
    if (takes_reports) node_hurry_reports(node);

    /* Forget the peer's last report: the peer may now be another process, with other data. */
    peer->report = (struct node_report){0};
    peer->reported_at = 0;
    peer->data = NODE_DATA_UNKNOWN;
}

/* ---- sending ---- */

void node_hurry_reports(struct node *node)
{
    struct node_gossip *gossip = node->gossip;
    if (node->now >= gossip->hurry_until) gossip->next_at = node->now;
    gossip->hurry_until = node->now + NODE_HURRY_ELECTIONS * node_election_timeout(node);
}

static void send_report(struct node *node, uint64_t to, bool wants_answer)
{
    struct node_report report = {.fitness = fitness_cause(&node->fitness),
                                 .cannot_donate = !node_may(node, MAY_DONATE),
                                 .holds_writes_back = node_holds_writes_back(node),
                                 .wants_database = node_wants_database(node),
                                 .has_database =
                                     node_is(node, FITNESS_REPAIR_RECEIVED) || node_is_installing(node),
                                 .wants_answer = wants_answer,
                                 .has_agreed = node_has_agreed(node),
                                 .index = node_data_index(node)};
    if (report.fitness == NODE_FIT && node_is_held_up(node)) report.fitness = NODE_HUNG;
    memcpy(report.digests, node_digests(node), sizeof(report.digests));
    struct buf *out = &node->scratch;
    buf_clear(out);
    node_report_encode(&report, out);
    node_send(node, (struct raft_message){.type = RAFT_NODE_REPORT,
                                          .from = node->config.member_id,
                                          .to = to,
                                          .context = blob_from(buf_bytes(out))});
}

void node_report_when_due(struct node *node)
{
    struct node_gossip *gossip = node->gossip;
    bool is_due = node->now >= gossip->next_at, hurries = node->now < gossip->hurry_until;
    if (is_due)
        gossip->next_at = node->now + (hurries ? node->config.tick
                                               : REPORT_INTERVAL_ELECTIONS * node_election_timeout(node));

    for (struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (peer->reports != NODE_REPORTS_TAKEN || peer->active_since == 0) continue;
        if (is_due || (peer->report.wants_answer && !hurries)) send_report(node, peer->id, hurries);
        peer->report.wants_answer = false;
    }
}

/* ---- receiving ---- */

/* Only stores the report, because the stand-in thread may call this. */
void node_hear_report(struct node *node, const struct raft_message *message)
{
    struct node_peer *peer = node_find_peer(node, message->from);
    struct node_report report;
    if (peer == NULL || peer->reports == NODE_REPORTS_NOT_TAKEN ||
        !node_report_decode(blob_bytes(message->context), &report))
        return;
    peer->report = report;
    peer->reported_at = node->now;
    node_compare_soon(node);
}

const struct node_report *node_fresh_report(struct node *node, uint64_t id, int64_t elections)
{
    const struct node_peer *peer = node_find_peer(node, id);
    if (peer == NULL || peer->reported_at == 0) return NULL;
    return node->now - peer->reported_at <= elections * node_election_timeout(node) ? &peer->report : NULL;
}

bool node_peer_is_unfit(struct node *node, uint64_t id)
{
    const struct node_peer *peer = node_find_peer(node, id);
    return peer != NULL && peer->report.fitness != NODE_FIT;
}

static bool is_connected_voter(const struct node *node, const struct node_peer *peer)
{
    return peer->active_since != 0 && node_is_other_voter(node, peer->id);
}

/* While the stand-in thread runs, this member is busy with one long entry, which may keep the peers just as
 * busy. So a peer then counts only if it has reported an index past this member's. */
bool node_peer_serves(struct node *node, const struct node_peer *peer)
{
    if (!is_connected_voter(node, peer) || peer->report.fitness != NODE_FIT) return false;
    if (node_stands_in(node)) return peer->report.index > node->applied;
    return peer->reports == NODE_REPORTS_NOT_TAKEN ||
           node_fresh_report(node, peer->id, REPORT_INTERVAL_ELECTIONS + 1) != NULL;
}

size_t node_serving_peers(struct node *node)
{
    size_t count = 0;
    for (size_t i = 0; i < node->peer_count; i++) count += node_peer_serves(node, &node->peers[i]);
    return count;
}

bool node_majority_serves(struct node *node)
{
    return node_serving_peers(node) > cluster_voter_count(node->cluster) / 2;
}

bool node_has_donor(const struct node *node, uint64_t index)
{
    for (const struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        bool is_far_enough = peer->reports == NODE_REPORTS_NOT_TAKEN ||
                             (peer->reported_at != 0 && peer->report.index >= index);
        if (is_far_enough && is_connected_voter(node, peer) && !node_report_needs_repair(&peer->report) &&
            !peer->report.cannot_donate)
            return true;
    }
    return false;
}
