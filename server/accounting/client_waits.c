/* Measures the waits that clients cause themselves: time spent queuing for a lock, and time that watch events wait
 * for a slow reader. Lock queues are recognized by their keys, which end in a lease id. Node thread. */
#include "server/accounting/accounting_internal.h"

#include "base/array.h"
#include "mvcc/store.h"

#include <ctype.h>
#include <stdlib.h>

/* ---- locks ---- */

/* Whether the key ends like a lock key: '/' or '-', then a lease id in hex. This cheap test rules out most
 * keys without decoding their stored values. */
static bool ends_like_a_lease(struct bytes key)
{
    size_t at = key.size;
    while (at > 0 && isxdigit(key.data[at - 1])) at--;
    return at > 0 && at < key.size && (key.data[at - 1] == '/' || key.data[at - 1] == '-');
}

static bool parse_lock_contender(struct bytes encoded, struct mvcc_key_value *row)
{
    return mvcc_key_value_parse(encoded, row) && row->value.size == 0 &&
           locks_key_matches_lease(row->key, row->lease);
}

void client_waits_apply_changes(struct accounting *accounting, const struct node_effect *effect,
                                struct caller *author)
{
    for (size_t i = 0; i < effect->change_count; i++) {
        const struct mvcc_change *change = &effect->changes[i];
        struct mvcc_key_value row;
        if (!ends_like_a_lease(change->key)) continue;
        if (change->deleted)
            locks_remove(&accounting->locks, change->key, effect->at);
        else if (change->created == change->revision.main &&
                 parse_lock_contender(blob_bytes(change->key_value), &row))
            locks_add(&accounting->locks, change->key, row.lease, author, effect->at);
    }
}

struct contender {
    struct bytes key;
    int64_t lease, created;
};

struct search {
    struct mvcc_store *store;
    struct contender *found;
    size_t count;
};

static void find_contender(void *context, struct bytes key, int64_t lease)
{
    struct search *search = context;
    struct mvcc_entry entry;
    struct mvcc_key_value row;
    struct bytes encoded;
    bool exists = false;
    if (!ends_like_a_lease(key) || !locks_key_matches_lease(key, lease)) return;

    /* A read error is ignored here; the first request for that key reports it. */
    struct error *error =
        mvcc_get(search->store, key, mvcc_revision(search->store), &exists, &entry, &encoded);
    if (error == NULL && exists && parse_lock_contender(encoded, &row))
        ARRAY_ADD(search->found, search->count, (struct contender){key, lease, entry.created});
    error_free(error);
}

static int by_creation(const void *left, const void *right)
{
    const struct contender *a = left, *b = right;
    return (a->created > b->created) - (a->created < b->created);
}

void client_waits_find_locks(struct accounting *accounting, struct node *node)
{
    struct search search = {.store = node_store(node)};
    node_visit_leased_keys(node, find_contender, &search);
    if (search.count > 0) qsort(search.found, search.count, sizeof(*search.found), by_creation);

    locks_clear(&accounting->locks);
    for (size_t i = 0; i < search.count; i++)
        locks_add(&accounting->locks, search.found[i].key, search.found[i].lease, NULL, node_now(node));
    free(search.found);
}

/* ---- time spent waiting ---- */

void client_waits_on_tick(void *context, struct node *node)
{
    struct accounting *accounting = context;
    struct node_metrics *metrics = node_metrics(node);
    int64_t now = node_now(node);
    uint64_t passed = accounting->ticked_at == 0 ? 0 : (uint64_t)(now - accounting->ticked_at);
    if (metric_gauge_read(&metrics->slow_watchers) == 0)
        accounting->slow_streams = 0;
    else if (now / SECOND != accounting->ticked_at / SECOND)
        accounting->slow_streams = ledger_slow_streams(accounting->ledger);
    accounting->ticked_at = now;
    metric_add(&metrics->waited[WAIT_LOCK], passed * accounting->locks.own_waiters);
    metric_add(&metrics->waited[WAIT_READER], passed * accounting->slow_streams);
}
