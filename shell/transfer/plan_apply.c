/* Applies a plan's changes in batches. Each batch is a transaction that is guarded by the revisions of its
 * keys. */
#include "shell/transfer/plan.h"

#include "api/message.h"
#include "api/txn.h"
#include "base/duration.h"
#include "base/list.h"
#include "shell/base/progress.h"
#include "shell/present/value_text.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/undo_journal.h"

enum {
    BATCH_BYTES = 1024 * 1024, /* etcd refuses requests of more than 1.5 MiB */
    /* estimated bytes for the tags, lengths, revision and lease of one compare and one put */
    CHANGE_OVERHEAD = 64,
    /* A larger plan is not even tried as one transaction. */
    ATOMIC_OPERATIONS_MAX = 10000,
    ATOMIC_BYTES_MAX = 16 * 1024 * 1024,
    ATTEMPTS_MAX = 20, /* retries of one batch */
};

struct held_lease {
    int64_t id;
    UT_hash_handle hh;
};

struct run {
    struct plan *plan;
    struct bulk_client bulk;
    struct blocking_client *unlimited_client; /* a client without a send limit, opened on demand */
    struct arena *arena;                      /* reset for each attempt */
    size_t operations_max, bytes_max;
    /* the server refused the first group of changes joined by with_next as too large, so split that group */
    bool splits_groups;
    uint64_t cluster;

    size_t at; /* index into plan->changes; no earlier change is pending */
    struct plan_change **batch;
    size_t count, bytes; /* the number of changes in the batch, and their estimated size */
    int attempts;
    bool is_uncertain; /* the answer to an earlier attempt was lost */
    bool stops;

    struct held_lease *leases;
    struct blocking_inbox *renewals;
};

static int64_t revision_of(const struct record *state)
{
    return state != NULL ? state->mod_revision : 0;
}

/* ---- Leases ---- */

/* Grants the record's lease unless it already exists, and keeps it alive while the plan is applied. */
static struct client_error *hold_lease(struct run *run, const struct record *record)
{
    struct held_lease *held;
    HASH_FIND(hh, run->leases, &record->lease, sizeof(record->lease), held);
    if (held != NULL) return NULL;
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = record->lease;
    /* A lease that had already ended when its key was exported gets the minimum TTL. */
    request.ttl = record->ttl > 0 ? record->ttl : 1;
    struct client_error *error = bulk_call(run->bulk, CLIENT_LEASE_GRANT, &request.base, run->arena, NULL);
    if (error != NULL && !client_error_is(error, API_ERROR_LEASE_EXIST)) return error;
    client_error_free(error);
    held = arena_zalloc(run->plan->shell->arena, sizeof(*held));
    held->id = record->lease;
    HASH_ADD(hh, run->leases, id, sizeof(held->id), held);
    if (run->renewals == NULL) run->renewals = blocking_inbox_new(run->plan->shell->client);
    blocking_keep_alive(run->renewals, held->id, held);
    return NULL;
}

/* Drains the queue of keep-alive responses, which would pause the renewals when full. Fails if a lease has
 * expired or was revoked. */
static struct error *check_renewals(struct run *run)
{
    struct blocking_event event;
    while (run->renewals != NULL && blocking_next(run->renewals, client_now(), &event) == BLOCKING_EVENT) {
        const struct held_lease *held = event.tag;
        bool has_ended =
            event.kind == CLIENT_EVENT_END && client_error_is(event.error, API_ERROR_LEASE_NOT_FOUND);
        blocking_event_deinit(&event);
        if (has_ended)
            return error_new(ERROR_OTHER,
                             "lease %llx expired or was revoked in the meantime, along with its keys: run "
                             "the command again",
                             (unsigned long long)held->id);
    }
    return NULL;
}

/* ---- Choosing and sending one batch ---- */

static size_t estimate_change_size(const struct plan_change *change)
{
    bool puts = change->after != NULL && change->after != change->before;
    return 2 * change->key.size + (puts ? change->after->value.size : 0) + CHANGE_OVERHEAD;
}

/* Fills the batch with pending changes. Changes joined by with_next stay together, and at least one such group is
 * taken. */
static void choose_batch(struct run *run)
{
    const struct plan *plan = run->plan;
    while (run->at < plan->count && plan->changes[run->at].state != PLAN_PENDING) run->at++;
    run->count = run->bytes = 0;
    size_t count = 0, bytes = 0;
    for (size_t i = run->at; i < plan->count; i++) {
        struct plan_change *change = &plan->changes[i];
        if (run->count > 0 && change->pause > 0) return;
        if (change->state == PLAN_PENDING) {
            run->batch[count++] = change;
            bytes += estimate_change_size(change);
        }
        if (run->count > 0 && (count > run->operations_max || bytes > run->bytes_max)) return;
        if (change->with_next && !run->splits_groups) continue;
        run->count = count;
        run->bytes = bytes;
        if (run->splits_groups && !change->with_next) return;
    }
}

static Etcdserverpb__PutRequest *add_put(struct txn_builder *txn, const struct plan_change *change)
{
    return txn_put(txn, TXN_THEN, change->key, change->after->value, change->after->lease);
}

static void note_applied(struct run *run, const Etcdserverpb__ResponseHeader *header)
{
    for (size_t i = 0; i < run->count; i++) {
        run->batch[i]->state = PLAN_APPLIED;
        run->batch[i]->revision = run->batch[i]->after != NULL && header != NULL ? header->revision : 0;
    }
    if (header != NULL) run->cluster = header->cluster_id;
    run->plan->transactions++;
    if (!run->batch[run->count - 1]->with_next) run->splits_groups = false; /* the next group may fit */
    run->attempts = 0;
    run->is_uncertain = false;
}

static struct client_error *send_batch(struct run *run, bool *succeeded)
{
    struct txn_builder txn = txn_builder_in(run->arena);
    for (size_t i = 0; i < run->count; i++) {
        const struct plan_change *change = run->batch[i];
        if (run->plan->grants_leases && change->after != NULL && change->after->lease != 0) {
            struct client_error *error = hold_lease(run, change->after);
            if (error != NULL) return error;
        }

        txn_if_modified_at(&txn, change->key, revision_of(change->before));
        if (change->after == change->before) continue;
        if (change->after == NULL)
            txn_delete(&txn, TXN_THEN, change->key);
        else
            add_put(&txn, change);
    }

    Etcdserverpb__TxnResponse *response = NULL;
    struct client_error *error = bulk_call(run->bulk, CLIENT_TXN, &txn.request.base, run->arena, &response);
    *succeeded = error == NULL && response->succeeded;
    if (*succeeded) note_applied(run, response->header);
    return error;
}

/* ---- Handling conflicts, lost answers and oversized batches ---- */

static void resolve_conflict(void *context, size_t index, const struct record *now)
{
    struct run *run = context;
    struct plan_change *change = run->batch[index];
    enum plan_conflicts conflicts = run->plan->conflicts;
    if (revision_of(now) == revision_of(change->before)) return;
    bool is_as_wanted = change->after != change->before && plan_is_same(now, change->after);
    if (is_as_wanted && (run->is_uncertain || conflicts != PLAN_STOP)) {
        change->state = run->is_uncertain ? PLAN_APPLIED : PLAN_ALREADY_DONE;
        change->revision = revision_of(now);
    } else if (change->yields) {
        change->state = PLAN_ALREADY_DONE;
    } else if (conflicts == PLAN_OVERWRITE && change->after != NULL) {
        change->before = record_copy(now, run->plan->shell->arena);
    } else {
        change->state = PLAN_CONFLICT;
        run->stops = conflicts == PLAN_STOP;
    }
}

static struct client_error *reread_batch(struct run *run)
{
    struct bytes *keys = arena_alloc(run->arena, run->count * sizeof(*keys));
    for (size_t i = 0; i < run->count; i++) keys[i] = run->batch[i]->key;
    struct client_error *error = bulk_look_up(run->bulk, keys, run->count, 0, resolve_conflict, run);
    bool is_applied = false, is_settled = true;
    for (size_t i = 0; i < run->count; i++) {
        const struct plan_change *change = run->batch[i];
        is_applied = is_applied || change->state == PLAN_APPLIED;
        is_settled = is_settled && (change->state != PLAN_PENDING || change->after == change->before);
    }
    run->plan->transactions += is_applied;
    if (is_settled) run->attempts = 0;
    return error;
}

/* Writes a value that is too large for a guarded transaction: checks the key's revision, then sends a plain put. */
static struct client_error *put_alone(struct run *run)
{
    struct client_error *error = reread_batch(run);
    if (error != NULL || run->batch[0]->state != PLAN_PENDING) return error;

    struct txn_builder txn = txn_builder_in(run->arena);
    const Etcdserverpb__PutRequest *put = add_put(&txn, run->batch[0]);
    Etcdserverpb__PutResponse *response = NULL;
    error = bulk_call(run->bulk, CLIENT_PUT, &put->base, run->arena, &response);
    if (error == NULL) note_applied(run, response->header);
    return error;
}

/* If the client's own send limit refused the request, reconnects without that limit, because the server may
 * accept more. Returns true if it has reconnected. */
static bool lift_send_limit(struct run *run, const struct client_error *error)
{
    struct shell *shell = run->plan->shell;
    struct client_options options = shell->options;
    if (run->unlimited_client != NULL || options.max_send_bytes != 0 ||
        strstr(error->message, "to send") == NULL)
        return false;
    options.max_send_bytes = INT32_MAX;
    if (shell_dial(shell, &options, &run->unlimited_client) != SHELL_OK) return false;
    run->bulk.client = run->unlimited_client;
    return true;
}

static void cap_batch_limits(struct run *run)
{
    if (run->operations_max > run->plan->operations_max) run->operations_max = run->plan->operations_max;
    if (run->bytes_max > BATCH_BYTES) run->bytes_max = BATCH_BYTES;
}

/* Lowers the batch limits after the server has refused a batch of several changes as too large. */
static void shrink_batch_limits(struct run *run, const struct client_error *error)
{
    size_t count = run->count;
    cap_batch_limits(run);
    if (error->known == API_ERROR_TOO_MANY_OPS && count <= run->operations_max)
        run->operations_max = count / 2;
    if (error->known != API_ERROR_TOO_MANY_OPS && run->bytes <= run->bytes_max)
        run->bytes_max = run->bytes / 2;
    choose_batch(run);
    if (run->count == count) run->splits_groups = true;
}

static struct error *does_not_fit(void)
{
    return error_new(ERROR_LIMIT, "this does not fit in one transaction (the server's --max-txn-ops and "
                                  "--max-request-bytes), so nothing was changed");
}

static struct error *prefix_error_with_key(struct run *run, struct error *error)
{
    return error_wrap(error, "%s", value_line_text(run->batch[0]->key, run->arena));
}

/* Sends the batch once, and prepares the next attempt if that fails. */
static struct error *attempt(struct run *run)
{
    bool succeeded = false;
    struct client_error *error = send_batch(run, &succeeded);
    if (succeeded) return NULL;

    if (bulk_is_too_large(error)) {
        bool repeats = lift_send_limit(run, error);
        bool is_refused = !repeats && run->plan->extent == PLAN_ATOMIC;
        bool is_alone = !repeats && run->count == 1;
        if (!repeats && !is_alone) shrink_batch_limits(run, error);
        if (is_alone && run->batch[0]->after == NULL) return prefix_error_with_key(run, bulk_error(error));
        client_error_free(error);
        if (is_refused) return does_not_fit();
        if (!is_alone) return NULL;
        error = put_alone(run);
        if (!bulk_is_uncertain(error))
            return error == NULL ? NULL : prefix_error_with_key(run, bulk_error(error));
    }

    while (error == NULL || bulk_is_uncertain(error)) {
        if (++run->attempts > ATTEMPTS_MAX)
            return error != NULL
                       ? bulk_error(error)
                       : prefix_error_with_key(run, error_new(ERROR_OTHER,
                                                              "this key or one after it keeps changing"));
        run->is_uncertain = run->is_uncertain || error != NULL;
        bool goes_on = error == NULL || bulk_pause(run->bulk, SECOND / 8 * run->attempts);
        client_error_free(error);
        error = goes_on ? reread_batch(run) : client_error_canceled();
        if (error == NULL) break;
    }
    return bulk_error(error);
}

static struct error *apply_all(struct run *run)
{
    struct plan *plan = run->plan;
    if (plan->extent == PLAN_IN_BATCHES) cap_batch_limits(run);
    choose_batch(run);
    if (plan->extent != PLAN_IN_BATCHES && run->count < plan->count) {
        if (plan->extent == PLAN_ATOMIC) return does_not_fit();
        cap_batch_limits(run);
    }
    for (choose_batch(run); run->count > 0 && !run->stops; choose_batch(run)) {
        int64_t pause = run->batch[0]->pause;
        run->batch[0]->pause = 0; /* a retry of this batch does not pause again */
        if (pause > 0) bulk_pause(run->bulk, pause);
        if (plan->shell->interrupted) return error_new(ERROR_CANCELED, "context canceled");
        progress_set(&plan->progress, run->at, plan->count);
        arena_reset(run->arena);
        TRY(attempt(run));
        TRY(check_renewals(run));
    }
    return NULL;
}

struct error *plan_apply(struct plan *plan)
{
    struct shell *shell = plan->shell;
    if (shell->dry_run != NULL) {
        dry_run_apply(shell->dry_run, plan);
        return NULL;
    }
    struct run run = {
        .plan = plan,
        .bulk = plan_client(shell),
        .arena = arena_new(),
        .operations_max = plan->extent == PLAN_IN_BATCHES ? plan->operations_max : ATOMIC_OPERATIONS_MAX,
        .bytes_max = ATOMIC_BYTES_MAX,
        .batch = arena_alloc(shell->arena, (plan->count + 1) * sizeof(*run.batch)),
    };
    struct error *error = apply_all(&run);
    if (shell->journal != NULL && !plan->is_undo) undo_journal_add_plan(shell->journal, plan, run.cluster);
    HASH_CLEAR(hh, run.leases);
    blocking_inbox_free(run.renewals);
    blocking_free(run.unlimited_client);
    arena_free(run.arena);
    return error;
}
