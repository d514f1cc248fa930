/* What members tell each other about their data: whether they are fit, how fast their database is, and its digests.
 *
 * A report is the context of a RAFT_NODE_REPORT, which only goes to members that have said that they take it. It
 * describes a state, so any report may be lost. They are rare, except while somebody is unfit or in doubt.
 */
#include "node/node_internal.h"

#include "base/wire.h"

enum { USUAL_ELECTIONS = 5, HURRY_ELECTIONS = 2 }; /* election timeouts between reports; of frequent ones */

/* Field numbers of the protobuf encoding. Each digest is a field of 16 bytes: index and value, big endian. */
enum { FITNESS = 1, WANTS_DATABASE, HAS_DATABASE, WANTS_ANSWER, INDEX, DATABASE_TICKS, IS_COPY, DIGEST };
enum { DIGEST_SIZE = 16 };

void node_report_encode(const struct node_report *report, struct buf *out)
{
    wire_uint_field_nonzero(out, FITNESS, report->fitness);
    wire_uint_field_nonzero(out, WANTS_DATABASE, report->wants_database);
    wire_uint_field_nonzero(out, HAS_DATABASE, report->has_database);
    wire_uint_field_nonzero(out, WANTS_ANSWER, report->wants_answer);
    wire_uint_field_nonzero(out, IS_COPY, report->is_copy);
    wire_uint_field_nonzero(out, INDEX, report->index);
    wire_uint_field_nonzero(out, DATABASE_TICKS, report->database_ticks);
    for (size_t i = 0; i < NODE_DIGESTS && report->digests[i].index != 0; i++) {
        uint8_t digest[DIGEST_SIZE];
        be64_put(digest, report->digests[i].index);
        be64_put(digest + 8, report->digests[i].value);
        wire_bytes_field(out, DIGEST, bytes_of(digest, sizeof(digest)));
    }
}

bool node_report_decode(struct bytes encoded, struct node_report *report)
{
    struct wire_reader reader = wire_reader_of(encoded);
    struct wire_field field;
    uint64_t numbers[DIGEST] = {0};
    size_t count = 0;
    *report = (struct node_report){0};
    while (wire_next(&reader, &field)) {
        if (field.type == WIRE_VARINT && field.number < DIGEST) numbers[field.number] = field.value;
        if (field.type != WIRE_LENGTH || field.number != DIGEST) continue;
        if (field.bytes.size == DIGEST_SIZE && count < NODE_DIGESTS)
            report->digests[count++] =
                (struct node_digest){be64_get(field.bytes.data), be64_get(field.bytes.data + 8)};
    }
    if (reader.failed || numbers[FITNESS] >= NODE_FITNESSES) return false;

    report->fitness = (enum node_fitness)numbers[FITNESS];
    report->wants_database = numbers[WANTS_DATABASE] != 0;
    report->has_database = numbers[HAS_DATABASE] != 0;
    report->wants_answer = numbers[WANTS_ANSWER] != 0;
    report->is_copy = numbers[IS_COPY] != 0;
    report->index = numbers[INDEX];
    report->database_ticks = numbers[DATABASE_TICKS];
    return true;
}

void node_peer_takes_reports(struct node *node, uint64_t id, bool takes_reports)
{
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer == NULL) return;
    peer->reports = takes_reports ? NODE_REPORTS_TAKEN : NODE_REPORTS_NOT_TAKEN;
    if (takes_reports) node_hurry_reports(node);

    /* It may be another process, with other data. */
    peer->report = (struct node_report){0};
    peer->reported_at = 0;
    peer->data = NODE_DATA_UNKNOWN;
}

/* ---- sending ---- */

void node_hurry_reports(struct node *node)
{
    struct node_reporting *reporting = &node->reporting;
    if (node->now >= reporting->hurry_until) reporting->next_at = node->now;
    reporting->hurry_until = node->now + HURRY_ELECTIONS * node_election_timeout(node);
}

static void send_report(struct node *node, uint64_t to, bool wants_answer)
{
    struct node_report report = {.fitness = node->condition.fitness,
                                 .wants_database = node_wants_database(node),
                                 .has_database = node->repair.received.index != 0 || node_is_installing(node),
                                 .wants_answer = wants_answer,
                                 .is_copy = node->marks[NODE_MARK_COPIED],
                                 .index = node_data_index(node),
                                 .database_ticks = node_database_ticks(node)};
    memcpy(report.digests, node->comparison.reported, sizeof(report.digests));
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
    struct node_reporting *reporting = &node->reporting;
    bool is_due = node->now >= reporting->next_at, hurries = node->now < reporting->hurry_until;
    if (is_due)
        reporting->next_at =
            node->now + (hurries ? node->config.tick : USUAL_ELECTIONS * node_election_timeout(node));

    for (struct node_peer *peer = node->peers; peer < node->peers + node->peer_count; peer++) {
        if (peer->reports != NODE_REPORTS_TAKEN || peer->active_since == 0) continue;
        if (is_due || (peer->report.wants_answer && !hurries)) send_report(node, peer->id, hurries);
        peer->report.wants_answer = false;
    }
}

/* ---- receiving ---- */

/* The stand-in may call this, so the report is only stored. */
void node_hear_report(struct node *node, const struct raft_message *message)
{
    struct node_peer *peer = node_find_peer(node, message->from);
    struct node_report report;
    if (peer == NULL || peer->reports == NODE_REPORTS_NOT_TAKEN ||
        !node_report_decode(blob_bytes(message->context), &report))
        return;
    peer->report = report;
    peer->reported_at = node->now;
    node->comparison.is_due = true;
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
