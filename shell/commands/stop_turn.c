#include "shell/commands/stop_turn.h"

#include "api/message.h"
#include "base/duration.h"
#include "tools/triage/facts/facts.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#define START_JITTER 1.5 /* seconds by which two readings of one start time may differ */

#define CANCEL_ADVICE "If that is called off, run `etcdctl del " STOP_TURN_KEY "`"

/* Returns when the member's current process was started, or NAN if unknown. cetcd members relay each other's
 * reports, so one reachable endpoint is enough to learn this for all of them. */
static double process_start_time(const struct model_member *member)
{
    if (member->has_metrics && member->start_count > 0) return member->starts[0];
    return member->report != NULL && member->report->started > 0 ? (double)member->report->started : NAN;
}

/* The time after which a process must have been started to count as the member's restart; NAN: unknown. */
static double restart_after(const struct model *model, size_t index)
{
    const struct model_member *member = model->members[index];
    if (!isnan(process_start_time(member))) return ceil(process_start_time(member));

    /* Count the member as down only if it also refuses connections. A member that is merely silent may be cut
     * off, and come back without a restart. */
    bool is_down =
        facts_own(model->facts, index, F_DEAD) != NULL && facts_own(model->facts, index, F_REFUSES) != NULL;
    if (!is_down) return NAN;
    return member->last_report != NULL ? (double)member->last_report->started : 0;
}

static bool has_restarted(const struct stop_turn *turn, size_t index, double after)
{
    const struct model_member *member = turn->model->members[index];
    bool says_it_serves = member->is_up || (member->report != NULL && member->report->is_serving);
    bool serves = member->is_learner ? says_it_serves : (turn->sound & facts_bit(index)) != 0;
    return serves && (after == 0 || process_start_time(member) > after + START_JITTER);
}

struct error *stop_turn_check(const struct stop_turn *turn, struct bytes value, struct arena *arena)
{
    while (value.size > 0) {
        char *time, *end;
        uint64_t id = strtoull(arena_string(arena, bytes_split(&value, '\n')), &time, 16);
        double after = strtod(time, &end);
        if (id == 0 || end == time)
            return error_new(ERROR_LOCKED, "the turn is reserved in an unknown form. " CANCEL_ADVICE);

        for (size_t i = 0; i < turn->model->member_count; i++) {
            const struct model_member *member = turn->model->members[i];
            if (!member->listed || member->id != id) continue;
            if ((turn->stopped & facts_bit(i)) != 0 || has_restarted(turn, i, after)) continue;
            return error_new(ERROR_LOCKED,
                             "%s has reserved the turn, and is not back from its restart. " CANCEL_ADVICE,
                             model_member_label(member).text);
        }
    }
    return NULL;
}

struct bytes stop_turn_value(const struct stop_turn *turn, struct arena *arena)
{
    const char *lines = "";
    for (uint64_t left = turn->stopped; left != 0; left &= left - 1) {
        size_t index = mask_first(left);
        lines = arena_printf(arena, "%s%" PRIx64 " %.0f\n", lines, turn->model->members[index]->id,
                             restart_after(turn->model, index));
    }
    return bytes_from_string(lines);
}

uint64_t stop_turn_untraceable(const struct stop_turn *turn)
{
    uint64_t members = 0;
    for (uint64_t left = turn->stopped; left != 0; left &= left - 1)
        if (isnan(restart_after(turn->model, mask_first(left)))) members |= facts_bit(mask_first(left));
    return members;
}

static struct error *write_error(struct client_error *error)
{
    bool is_full = error != NULL && error->known == API_ERROR_NO_SPACE;
    return is_full ? client_error_convert(error, ERROR_NO_SPACE) : bulk_error(error);
}

/* Writes the key, unless it has changed since it was read at `mod_revision`. */
static struct error *reserve(const struct stop_turn *turn, int64_t mod_revision, struct arena *arena)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseGrantResponse *granted;
    grant.ttl = turn->reserve_for / SECOND;
    TRY(write_error(bulk_call(turn->bulk, CLIENT_LEASE_GRANT, &grant.base, arena, &granted)));

    Etcdserverpb__Compare unchanged = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    unchanged.key = put.key = message_binary(BYTES_LITERAL(STOP_TURN_KEY));
    unchanged.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    unchanged.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    unchanged.mod_revision = mod_revision;
    put.value = message_binary(stop_turn_value(turn, arena));
    put.lease = granted->id;

    Etcdserverpb__RequestOp operation = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__TxnResponse *done;
    operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    operation.request_put = &put;
    txn.n_compare = txn.n_success = 1;
    txn.compare = (Etcdserverpb__Compare *[]){&unchanged};
    txn.success = (Etcdserverpb__RequestOp *[]){&operation};
    TRY(write_error(bulk_call(turn->bulk, CLIENT_TXN, &txn.base, arena, &done)));
    return done->succeeded ? NULL : error_new(ERROR_LOCKED, "another host has just reserved the turn");
}

/* Whether the cluster has no leases at all. Every reservation has a lease, so this tells a caller who may not
 * read the key that there is no reservation. */
static bool has_no_leases(const struct stop_turn *turn, struct arena *arena)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *list;
    return call_succeeds(
               bulk_error(bulk_call(turn->bulk, CLIENT_LEASE_LEASES, &request.base, arena, &list))) &&
           list->n_leases == 0;
}

struct error *stop_turn_acquire(const struct stop_turn *turn, struct arena *arena)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *found;
    request.key = message_binary(BYTES_LITERAL(STOP_TURN_KEY));
    struct error *error = bulk_error(bulk_range(turn->bulk, &request, arena, &found));
    if (error != NULL) {
        bool is_refused = !error_is(error, ERROR_UNAVAILABLE);
        if (turn->reserve_for != 0 || !is_refused || !has_no_leases(turn, arena)) return error;
        error_free(error);
        return NULL;
    }

    if (found->n_kvs > 0) TRY(stop_turn_check(turn, message_bytes(found->kvs[0]->value), arena));
    return turn->reserve_for == 0 ? NULL
                                  : reserve(turn, found->n_kvs > 0 ? found->kvs[0]->mod_revision : 0, arena);
}
