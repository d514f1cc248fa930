#include "server/services/refusal_pace.h"

#include "base/crc32c.h"
#include "base/duration.h"
#include "base/number.h"

enum { ROWS = 1024, FREE_REFUSALS = 100, DELAYED_PER_SECOND_MAX = 4096 };

#define INTERVAL  (10 * MILLISECOND)
#define DELAY_MAX SECOND

struct pace {
    struct row {
        uint32_t kind;
        int64_t next_at; /* when the next refusal may be sent; in the past by those that are still free */
    } rows[ROWS];
    /* A delayed call takes memory, and a client that does not wait for answers is not slowed anyway. */
    int64_t second;
    size_t delayed; /* in that second */
};

static uint32_t kind_of(const struct grpc_call *call, enum grpc_code code)
{
    const char *peer = grpc_call_peer(call), *port = strrchr(peer, ':');
    struct bytes token = BYTES_EMPTY, agent = grpc_call_agent(call);
    if (!grpc_call_metadata(call, "token", &token)) grpc_call_metadata(call, "authorization", &token);

    uint32_t kind = (uint32_t)grpc_call_method_index(call) * GRPC_CODES + code + grpc_call_request_hash(call);
    if (port != NULL) kind = crc32c(kind, peer, (size_t)(port - peer));
    if (agent.size > 0) kind = crc32c(kind, agent.data, agent.size);
    return token.size > 0 ? crc32c(kind, token.data, token.size) : kind;
}

int64_t refusal_pace(struct grpc_call *call, enum grpc_code code)
{
    static const char key;
    /* After these codes a client goes to another member, or has waited already. */
    bool is_refusal = code != GRPC_UNAVAILABLE && code != GRPC_DEADLINE_EXCEEDED && code != GRPC_CANCELED;
    if (!is_refusal || grpc_call_is_for_another(call)) return 0;

    struct pace *pace = loop_local(grpc_call_loop(call), &key, sizeof(*pace));
    uint32_t kind = kind_of(call, code);
    struct row *row = &pace->rows[kind % ROWS];
    int64_t now = clock_monotonic();
    if (row->kind != kind && row->next_at > now) return 0; /* the row belongs to a loop */
    int64_t at = clamp_int64(row->kind == kind ? row->next_at : INT64_MIN, now - FREE_REFUSALS * INTERVAL,
                             now + DELAY_MAX);
    *row = (struct row){.kind = kind, .next_at = at + INTERVAL};

    if (pace->second != now / SECOND) pace->delayed = 0;
    pace->second = now / SECOND;
    if (at <= now || ++pace->delayed > DELAYED_PER_SECOND_MAX) return 0;
    return min_int64(at - now, (grpc_call_deadline(call) - now) / 2);
}
