/* Requests a hash from all other members with GET /members/hashkv. */
#include "server/peer/peer_internal.h"

#include "server/peer/json_fields.h"

#include <inttypes.h>
#include <stdlib.h>

struct hash_round {
    int64_t revision;
    peers_hashes_done *done;
    void *context;
    size_t count;
    struct corruption_answer answers[CLUSTER_MEMBERS_MAX];
};

/* Parses a member's JSON answer into *hash. The sender omits fields whose value is zero. */
static bool parse_answer(struct bytes body, struct corruption_hash *hash)
{
    int64_t value = 0;
    const struct json_field header[] = {{"revision", .integer = &hash->current_revision}, {0}};
    const struct json_field fields[] = {{"header", .object = header},
                                        {"hash", .integer = &value},
                                        {"compact_revision", .integer = &hash->compact_revision},
                                        {0}};
    bool is_valid = json_fields_read(body, fields);
    hash->hash = (uint32_t)value;
    return is_valid && value >= 0 && value <= UINT32_MAX;
}

/* Records a member's answer. Returns false if another URL of that member should be tried. */
static bool handle_answer(void *context, uint64_t member_id, int status, struct bytes body)
{
    struct hash_round *round = context;
    struct corruption_answer answer = {.member_id = member_id,
                                       .reply = CORRUPTION_SILENT,
                                       .hash = {.revision = round->revision}};
    if (status == 200 && parse_answer(body, &answer.hash))
        answer.reply = CORRUPTION_ANSWERED;
    else if (status == 412)
        answer.reply = CORRUPTION_OTHER_CLUSTER;
    else if (bytes_contains(body, "mvcc: required revision has been compacted"))
        answer.reply = CORRUPTION_HAS_COMPACTED;
    else if (bytes_contains(body, "mvcc: required revision is a future revision"))
        answer.reply = CORRUPTION_IS_BEHIND;
    else if (status != 0)
        return false;
    round->answers[round->count++] = answer;
    return true;
}

static void done(void *context)
{
    struct hash_round *round = context;
    round->done(round->context, round->answers, round->count);
    free(round);
}

void peers_ask_hashes(struct peers *peers, int64_t revision, peers_hashes_done *on_done, void *context)
{
    static const struct peer_round_kind kind = {"/members/hashkv", handle_answer, done};
    struct hash_round *round = mem_zalloc(1, sizeof(*round));
    struct buf body = {0};
    *round = (struct hash_round){.revision = revision, .done = on_done, .context = context};
    buf_printf(&body, "{\"revision\":%" PRId64 "}", revision);
    peer_round_begin(peers, &kind, buf_bytes(&body), clock_monotonic() + peers->config.request_timeout,
                     round);
    buf_deinit(&body);
}
