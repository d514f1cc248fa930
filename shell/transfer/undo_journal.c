#include "shell/transfer/undo_journal.h"

#include "api/message.h"
#include "api/response.h"
#include "base/array.h"
#include "base/list.h"
#include "shell/transfer/key_reader.h"

#include <stdlib.h>

enum { NAME_SHOWN_MAX = 70 };

struct journal_change {
    struct bytes key;            /* must be first, for compare_keys */
    const struct record *before; /* NULL: the key did not exist */
    int64_t revision;            /* the key's mod_revision after the change; 0: deleted */
};

/* The changes that one command made. */
struct entry {
    struct arena *arena; /* holds the entry and its records */
    const char *name;
    const char *no_undo_reason; /* why the command cannot be undone, or NULL */
    int64_t revoked_ttl; /* if the command revoked a lease, the seconds for which that was granted; else 0 */
    uint64_t cluster;
    const char *context; /* the name of the context (saved cluster settings) that the command ran in, or "" */
    struct journal_change *changes; /* sorted by key */
    size_t count;
    TAILQ_ENTRY(entry) link;
};

struct undo_journal {
    const struct shell *shell;
    TAILQ_HEAD(entries, entry) entries; /* the newest first */
    size_t bytes;
    bool has_evicted_entries, has_last_command;
    struct buf name;
};

/* ---- Entries ---- */

static const char *context_of(const struct shell *shell)
{
    return shell->session != NULL ? flag_string(&shell->session_flags, "context") : "";
}

static struct entry *entry_new(struct undo_journal *journal, uint64_t cluster)
{
    struct arena *arena = arena_new();
    struct entry *entry = arena_alloc(arena, sizeof(*entry));
    *entry = (struct entry){.arena = arena,
                            .name = arena_string(arena, buf_bytes(&journal->name)),
                            .cluster = cluster,
                            .context = arena_strdup(arena, context_of(journal->shell))};
    return entry;
}

/* Records the change of one key. `before` must be in the entry's arena. */
static void entry_add(struct entry *entry, struct bytes key, const struct record *before, int64_t revision)
{
    ARRAY_ADD_IN(entry->arena, entry->changes, entry->count,
                 (struct journal_change){before != NULL ? before->key : arena_copy(entry->arena, key), before,
                                         revision});
}

static void drop(struct undo_journal *journal, struct entry *entry)
{
    TAILQ_REMOVE(&journal->entries, entry, link);
    journal->bytes -= arena_footprint(entry->arena);
    arena_free(entry->arena);
}

/* Sorts the changes by key and removes duplicates, which arise if a transaction deletes overlapping
 * ranges. */
static void sort_without_repetitions(struct entry *entry)
{
    if (entry->count == 0) return;
    qsort(entry->changes, entry->count, sizeof(*entry->changes), compare_keys);
    size_t unique = 1;
    for (size_t i = 1; i < entry->count; i++)
        if (compare_keys(&entry->changes[i], &entry->changes[unique - 1]) != 0)
            entry->changes[unique++] = entry->changes[i];
    entry->count = unique;
}

/* Adds the entry to the journal, evicting old entries if necessary. If `error` is set, records only that the
 * command cannot be undone. Takes ownership of `entry` and `error`. */
static void store_entry(struct undo_journal *journal, struct entry *entry, struct error *error)
{
    if (error != NULL) {
        struct entry *empty = entry_new(journal, entry->cluster);
        empty->no_undo_reason = arena_strdup(empty->arena, error->kind == ERROR_LIMIT
                                                               ? "it changed more than the shell can remember"
                                                               : error->text);
        error_free(error);
        arena_free(entry->arena);
        entry = empty;
    } else if (entry->count == 0) {
        arena_free(entry->arena);
        return;
    }

    sort_without_repetitions(entry);
    size_t size = arena_footprint(entry->arena);
    while (journal->bytes + size > JOURNAL_BYTES_MAX && !TAILQ_EMPTY(&journal->entries)) {
        drop(journal, TAILQ_LAST(&journal->entries, entries));
        journal->has_evicted_entries = true;
    }
    journal->bytes += size;
    journal->has_last_command = entry->no_undo_reason == NULL && entry->revoked_ttl == 0;
    TAILQ_INSERT_HEAD(&journal->entries, entry, link);
}

void undo_journal_name(struct undo_journal *journal, const char *command)
{
    size_t size = strcspn(command, "\n");
    if (size > NAME_SHOWN_MAX) size = NAME_SHOWN_MAX;
    while (size > 0 && ((uint8_t)command[size] & 0xc0) == 0x80) size--;
    journal->has_last_command = false;
    buf_clear(&journal->name);
    buf_printf(&journal->name, "%.*s%s", (int)size, command, command[size] != 0 ? " ..." : "");
}

bool undo_journal_has_last_command(const struct undo_journal *journal)
{
    return journal->has_last_command;
}

void undo_journal_add_plan(struct undo_journal *journal, const struct plan *plan, uint64_t cluster)
{
    struct entry *entry = entry_new(journal, cluster);
    struct error *error = NULL;
    for (size_t i = 0; i < plan->count && error == NULL; i++) {
        const struct plan_change *change = &plan->changes[i];
        if (change->state == PLAN_APPLIED && change->before != change->after)
            entry_add(entry, change->key, record_copy(change->before, entry->arena), change->revision);
        if (arena_footprint(entry->arena) > JOURNAL_BYTES_MAX) error = error_new(ERROR_LIMIT, "too large");
    }
    store_entry(journal, entry, error);
}

/* ---- Recording the writes of RPCs ---- */

/* Collects the keys that one put, delete or transaction wrote, all at the same revision. */
struct writes {
    struct entry *entry;
    struct bulk_client bulk;
    int64_t revision;
    struct words puts;
};

static struct error *add_deletion(struct writes *writes, const Etcdserverpb__DeleteRangeRequest *request,
                                  const Etcdserverpb__DeleteRangeResponse *response)
{
    if (response->deleted == 0) return NULL;
    struct records deleted = {0};
    TRY(keys_read_range(writes->bulk, message_bytes(request->key), message_bytes(request->range_end),
                        writes->revision - 1, JOURNAL_BYTES_MAX, writes->entry->arena, &deleted));
    for (size_t i = 0; i < deleted.count; i++)
        entry_add(writes->entry, deleted.items[i].key, &deleted.items[i], 0);
    return NULL;
}

static struct error *add_transaction(struct writes *writes, const Etcdserverpb__TxnRequest *request,
                                     const Etcdserverpb__TxnResponse *response)
{
    Etcdserverpb__RequestOp *const *operations = response->succeeded ? request->success : request->failure;
    size_t count = response->succeeded ? request->n_success : request->n_failure;
    for (size_t i = 0; i < count && i < response->n_responses; i++) {
        const Etcdserverpb__ResponseOp *answer = response->responses[i];
        if (operations[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            words_add(&writes->puts, writes->entry->arena, message_bytes(operations[i]->request_put->key));
        if (operations[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
            answer->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE)
            TRY(add_deletion(writes, operations[i]->request_delete_range, answer->response_delete_range));
    }
    return NULL;
}

static void add_put(void *context, size_t index, const struct record *before)
{
    struct writes *writes = context;
    entry_add(writes->entry, writes->puts.items[index], record_copy(before, writes->entry->arena),
              writes->revision);
}

/* Records a successful put, delete or transaction. */
static void add_call(struct undo_journal *journal, struct bulk_client bulk, const ProtobufCMessage *request,
                     const ProtobufCMessage *response)
{
    const Etcdserverpb__ResponseHeader *header = response_header(response);
    struct writes writes = {entry_new(journal, header->cluster_id), bulk, header->revision, {0}};
    struct error *error = NULL;
    if (request->descriptor == &etcdserverpb__put_request__descriptor)
        words_add(&writes.puts, writes.entry->arena,
                  message_bytes(((const Etcdserverpb__PutRequest *)request)->key));
    else if (request->descriptor == &etcdserverpb__txn_request__descriptor)
        error = add_transaction(&writes, (const Etcdserverpb__TxnRequest *)request,
                                (const Etcdserverpb__TxnResponse *)response);
    else
        error = add_deletion(&writes, (const Etcdserverpb__DeleteRangeRequest *)request,
                             (const Etcdserverpb__DeleteRangeResponse *)response);
    if (error == NULL)
        error = bulk_error(
            bulk_look_up(bulk, writes.puts.items, writes.puts.count, writes.revision - 1, add_put, &writes));
    if (error != NULL) error = error_wrap(error, "the earlier values could not be read");
    store_entry(journal, writes.entry, error);
}

static void add_leased_key(void *context, size_t index, const struct record *before)
{
    struct entry *entry = context;
    (void)index;
    if (before == NULL) return;
    struct record *copy = record_copy(before, entry->arena);
    copy->ttl = entry->revoked_ttl;
    entry_add(entry, copy->key, copy, 0);
}

/* Revokes a lease. Its keys and TTL are read first, because they cannot be read afterwards. */
static struct client_error *revoke_lease(struct shell *shell, const Etcdserverpb__LeaseRevokeRequest *request,
                                         enum shell_call_timeout patience, ProtobufCMessage **response)
{
    struct entry *entry = entry_new(shell->journal, 0);
    struct words keys = {0};
    struct error *read_error = keys_of_lease(plan_client(shell), request->id, shell->arena, &keys, NULL);
    if (read_error == NULL)
        read_error = keys_granted_ttl(plan_client(shell), request->id, &entry->revoked_ttl);
    if (read_error == NULL)
        read_error =
            bulk_error(bulk_look_up(plan_client(shell), keys.items, keys.count, 0, add_leased_key, entry));
    struct client_error *error =
        shell_send(shell, CLIENT_LEASE_REVOKE, &request->base, patience, NULL, response);
    if (error != NULL) {
        error_free(read_error);
        arena_free(entry->arena);
        return error;
    }
    entry->cluster = response_header(*response)->cluster_id;
    store_entry(shell->journal, entry, read_error);
    return NULL;
}

static struct client_error *call(struct shell *shell, enum client_rpc rpc, const ProtobufCMessage *request,
                                 enum shell_call_timeout patience, const char *endpoint,
                                 ProtobufCMessage **response)
{
    if (rpc == CLIENT_LEASE_REVOKE)
        return revoke_lease(shell, (const Etcdserverpb__LeaseRevokeRequest *)request, patience, response);
    struct client_error *error = shell_send(shell, rpc, request, patience, endpoint, response);
    if (rpc != CLIENT_PUT && rpc != CLIENT_DELETE_RANGE && rpc != CLIENT_TXN) return error;
    if (error == NULL)
        add_call(shell->journal, plan_client(shell), request, *response);
    else if (bulk_is_uncertain(error) || error->code == GRPC_CANCELED)
        store_entry(shell->journal, entry_new(shell->journal, 0),
                    error_new(ERROR_OTHER,
                              "it got no response, so it is not known whether it changed anything"));
    return error;
}

void undo_journal_begin(struct shell *shell)
{
    shell->journal = mem_zalloc(1, sizeof(*shell->journal));
    shell->journal->shell = shell;
    TAILQ_INIT(&shell->journal->entries);
    shell->call = call;
}

void undo_journal_forget(struct undo_journal *journal)
{
    while (!TAILQ_EMPTY(&journal->entries)) drop(journal, TAILQ_FIRST(&journal->entries));
    journal->has_last_command = false;
}

void undo_journal_end(struct shell *shell)
{
    struct undo_journal *journal = shell->journal;
    if (journal == NULL) return;
    undo_journal_forget(journal);
    buf_deinit(&journal->name);
    free(journal);
    shell->journal = NULL;
    shell->call = NULL;
}

/* ---- Undoing ---- */

static struct error *check_cluster(struct shell *shell, const struct entry *entry)
{
    ProtobufCMessage *response = NULL;
    TRY(bulk_error(
        bulk_call(plan_client(shell), CLIENT_MEMBER_LIST, EMPTY_REQUEST, shell->arena, &response)));
    if (entry->cluster != 0 && response_header(response)->cluster_id != entry->cluster)
        return error_new(ERROR_OTHER,
                         "`%s` went to another cluster (%llx): switch to it with \\endpoints to undo it",
                         entry->name, (unsigned long long)entry->cluster);

    /* Compare the contexts too, because clusters with the same initial configuration have the same ID. */
    const char *context = context_of(shell);
    if (context[0] == 0 || entry->context[0] == 0 || strcmp(context, entry->context) == 0) return NULL;
    return error_new(ERROR_OTHER, "`%s` was run in another context: \\connect %s to undo it", entry->name,
                     entry->context);
}

/* Builds the plan that undoes an entry. plan->changes[i] corresponds to entry->changes[i]. */
static struct error *plan_undo(struct plan *plan, const struct entry *entry)
{
    TRY(check_cluster(plan->shell, entry));
    for (size_t i = 0; i < entry->count; i++)
        plan_add(plan, entry->changes[i].key, NULL, entry->changes[i].before);
    TRY(plan_look_up(plan));
    for (size_t i = 0; i < plan->count; i++) {
        struct plan_change *change = &plan->changes[i];
        change->revision = change->before != NULL ? change->before->mod_revision : 0;
        if (plan_is_same(change->before, change->after))
            change->state = PLAN_ALREADY_DONE;
        else if (change->revision != entry->changes[i].revision)
            change->state = PLAN_CONFLICT;
    }
    return entry->revoked_ttl > 0 ? NULL : plan_check_leases(plan);
}

/* Updates older entries with the new revisions that an undo gave the restored keys. Otherwise undoing those
 * entries would report a conflict. */
static void update_older_revisions(const struct entry *undone, const struct plan *plan)
{
    for (struct entry *older = TAILQ_NEXT(undone, link); older != NULL; older = TAILQ_NEXT(older, link))
        for (size_t i = 0; i < older->count; i++) {
            struct journal_change *change = &older->changes[i];
            const struct journal_change *later =
                bsearch(change, undone->changes, undone->count, sizeof(*change), compare_keys);
            if (later == NULL || later->before == NULL || later->before->mod_revision != change->revision)
                continue;
            const struct plan_change *back = &plan->changes[later - undone->changes];
            if (back->state == PLAN_APPLIED || back->state == PLAN_ALREADY_DONE)
                change->revision = back->revision;
        }
}

/* Applies the plan's pending changes, and copies their results back into the plan. */
static int apply_pending(struct plan *plan, const struct entry *entry)
{
    struct plan pending = plan_of(plan->shell);
    pending.conflicts = PLAN_SKIP;
    pending.is_undo = true;
    pending.grants_leases = entry->revoked_ttl > 0;
    pending.extent = PLAN_ATOMIC_IF_IT_FITS;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->changes[i].state == PLAN_PENDING)
            *plan_add(&pending, BYTES_EMPTY, NULL, NULL) = plan->changes[i];
    int status =
        plan_confirm_and_apply(&pending, arena_printf(plan->shell->arena, "Undo `%s`?", entry->name));
    for (size_t i = 0, at = 0; i < plan->count; i++)
        if (plan->changes[i].state == PLAN_PENDING) plan->changes[i] = pending.changes[at++];
    return status;
}

int undo_journal_undo(struct shell *shell, bool only_shows)
{
    struct undo_journal *journal = shell->journal;
    struct entry *entry = TAILQ_FIRST(&journal->entries);
    if (entry == NULL)
        return shell_fail(shell, SHELL_FAILED, "there is nothing to undo%s",
                          journal->has_evicted_entries ? ": older changes are no longer remembered" : "");
    const char *next =
        only_shows || TAILQ_NEXT(entry, link) == NULL ? "" : "; the next undo goes further back";
    if (entry->no_undo_reason != NULL) {
        shell_fail(shell, SHELL_FAILED, "`%s` cannot be undone: %s%s", entry->name, entry->no_undo_reason,
                   next);
        if (!only_shows) drop(journal, entry);
        return SHELL_FAILED;
    }

    struct plan plan = plan_of(shell);
    struct error *error = plan_undo(&plan, entry);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error);
    size_t expired = plan_show_ended_leases(&plan);
    if (expired > 0)
        shell_print_error(shell, "revert --without-leases restores such keys, so that they never expire\n");
    size_t left_alone = expired + plan_show_conflicts(&plan);
    if (only_shows) {
        plan_show(&plan, SIZE_MAX);
        shell_print(shell, "%s by undoing `%s`\n", plan_summary(&plan, PLAN_PENDING), entry->name);
        return SHELL_OK;
    }

    int status = SHELL_OK;
    if (plan_total(plan_count(&plan, PLAN_PENDING)) > 0)
        status = apply_pending(&plan, entry);
    else if (left_alone == 0)
        shell_print(shell, "the keys are already as they were before `%s`\n", entry->name);
    update_older_revisions(entry, &plan);

    /* Keep the entry if the user declined the undo, or if it failed halfway. */
    if (plan_total(plan_count(&plan, PLAN_PENDING)) > 0) return SHELL_FAILED;
    if (left_alone > 0)
        status = shell_fail(shell, SHELL_FAILED, "`%s` was not undone for %zu key%s%s", entry->name,
                            left_alone, left_alone == 1 ? "" : "s", next);
    drop(journal, entry);
    return status;
}
