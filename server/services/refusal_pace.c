#include "server/services/refusal_pace.h"

#include "base/crc32c.h"
#include "base/duration.h"
#include "base/number.h"
#include "server/services/service.h"

enum { ROWS = 1024, FREE_REFUSALS = 100, DELAYED_PER_SECOND_MAX = 4096 };
/* Attempts of one read that are refused without delay. After this many at one member, a client that had
 * another endpoint would almost surely have tried it. */
enum { FREE_ATTEMPTS = 6 };

#define INTERVAL  (10 * MILLISECOND)
#define DELAY_MAX SECOND

struct pace {
    struct row {
        uint32_t kind;
        /* When the next refusal of this kind may be sent. It lies in the past while undelayed refusals are
         * left. */
        int64_t next_at;
    } rows[ROWS];
    struct read {
        uint32_t kind, attempts;
    } reads[ROWS];
    /* The current second, for limiting delayed calls to DELAYED_PER_SECOND_MAX. A delayed call takes memory,
     * and a client that does not wait for answers is not slowed anyway. */
    int64_t second;
    size_t delayed; /* calls delayed in that second */
};

uint32_t refusal_kind(const struct grpc_call *call, enum grpc_code code)
{
    const char *peer = grpc_call_peer(call), *port = strrchr(peer, ':');
    struct bytes token = BYTES_EMPTY, agent = grpc_call_agent(call);
    if (!grpc_call_metadata(call, "token", &token)) grpc_call_metadata(call, "authorization", &token);

    uint32_t kind = (uint32_t)grpc_call_method_index(call) * GRPC_CODES + code + grpc_call_request_hash(call);
    if (port != NULL) kind = crc32c(kind, peer, (size_t)(port - peer));
    if (agent.size > 0) kind = crc32c(kind, agent.data, agent.size);
    return token.size > 0 ? crc32c(kind, token.data, token.size) : kind;
}

/* Returns the delay for a read that an unfit member refuses. Attempts of the same read are recognized by
 * their deadline, which differs only by the jitter of the network. */
static int64_t pace_read(struct pace *pace, const struct grpc_call *call, enum grpc_code code)
{
    enum { SHARE_OF_TIME_LEFT = 20 };
    int64_t deadline = grpc_call_deadline(call), rough_deadline = deadline / (100 * MILLISECOND);
    uint32_t kind = crc32c(refusal_kind(call, code), &rough_deadline, sizeof(rough_deadline));
    struct read *read = &pace->reads[kind % ROWS];
    *read = (struct read){kind, read->kind == kind ? read->attempts + 1 : 1};
    if (read->attempts <= FREE_ATTEMPTS) return 0;
    return min_int64((deadline - clock_monotonic()) / SHARE_OF_TIME_LEFT, DELAY_MAX);
}

static bool is_read_of_unfit_member(const struct grpc_call *call, struct bytes text)
{
    return service_method_of(call)->id == API_METHOD_RANGE && grpc_call_deadline(call) != INT64_MAX &&
           api_error_by_text(text) == API_ERROR_UNFIT;
}

int64_t refusal_pace(struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    static const char key;
    if (grpc_call_is_for_another(call)) return 0;
    struct pace *pace = loop_local(grpc_call_loop(call), &key, sizeof(*pace));
    if (code == GRPC_UNAVAILABLE && is_read_of_unfit_member(call, text)) return pace_read(pace, call, code);
    /* Do not delay these codes: the client goes to another member, or has waited already. */
    if (code == GRPC_UNAVAILABLE || code == GRPC_DEADLINE_EXCEEDED || code == GRPC_CANCELED) return 0;

    uint32_t kind = refusal_kind(call, code);
    struct row *row = &pace->rows[kind % ROWS];
    int64_t now = clock_monotonic();
    /* the row is in use for another repeated refusal */
    if (row->kind != kind && row->next_at > now) return 0;
    int64_t at = clamp_int64(row->kind == kind ? row->next_at : INT64_MIN, now - FREE_REFUSALS * INTERVAL,
                             now + DELAY_MAX);
    *row = (struct row){.kind = kind, .next_at = at + INTERVAL};

    if (pace->second != now / SECOND) pace->delayed = 0;
    pace->second = now / SECOND;
    if (at <= now || ++pace->delayed > DELAYED_PER_SECOND_MAX) return 0;
    return min_int64(at - now, (grpc_call_deadline(call) - now) / 2);
}
