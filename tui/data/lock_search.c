#include "tui/data/lock_search.h"

#include "base/duration.h"

#include <sys/param.h>

enum {
    FIRST_READS_MAX = 300, /* the most leases that are read for the first time in one refresh */
    READS_AGAIN_MAX = 50,
    READ_AGAIN_SECONDS = 2,
    SCAN_ID = 0, /* request id of the key scan; the lock table never uses it */
    SCAN_KEYS_MAX = 2000,
    SCAN_RANGES_MAX = 16,
    SCAN_SECONDS = 5,
};

void lock_search_deinit(struct lock_search *search)
{
    lock_table_deinit(&search->locks);
    lease_table_deinit(&search->leases);
}

static void want_lock_of(struct lock_search *search, struct bytes key, int64_t lease)
{
    struct bytes name;
    if (lock_name_of(key, lease, &name)) lock_table_want(&search->locks, name);
}

static void begin_scan(struct lock_search *search, int64_t now)
{
    if (search->is_scanning || (search->scanned_at != 0 && now - search->scanned_at < SCAN_SECONDS * SECOND))
        return;
    search->scanned_at = now;
    search->next_range = 0;
    search->scan = completeness_within("among the keys that this user may read");
}

void lock_search_refresh(struct lock_search *search, const struct model *model)
{
    struct lock_table *locks = &search->locks;
    const Cetcdpb__ClientListResponse *clients = model->clients.now;
    for (size_t i = 0; i < locks->count; i++)
        if (locks->locks[i]->count > 0 || locks->locks[i]->state.state != COMPLETENESS_COMPLETE)
            lock_table_want(locks, locks->locks[i]->name);
    for (size_t i = 0; clients != NULL && i < clients->n_locks; i++)
        lock_table_want(locks, bytes_from_string(clients->locks[i]->name));
    lock_table_refresh(locks);

    search->access = model->access.is_limited ? &model->access : NULL;
    if (search->access != NULL) begin_scan(search, model->now);
    lease_table_follow(&search->leases, model, 0);
    search->reads_left = FIRST_READS_MAX;
    search->turns_left = MIN(search->leases.count, READS_AGAIN_MAX);
}

void lock_search_reload(struct lock_search *search)
{
    lease_table_reload(&search->leases);
    search->scanned_at = 0;
    for (size_t i = 0; i < search->locks.count; i++)
        if (search->locks.locks[i]->state.state == COMPLETENESS_REFUSED)
            search->locks.locks[i]->state = completeness_reading(0, "its keys");
}

/* ---- Asking ---- */

static bool next_scan(struct lock_search *search, struct key_request *request)
{
    const struct bytes all = bytes_of("", 1); /* "\0" as both ends of a range means all keys */
    struct access_range range;
    if (search->is_scanning || search->next_range > SCAN_RANGES_MAX) return false;
    bool has_range = access_first_readable(search->access, all, all, &range);
    for (size_t i = 0; has_range && i < search->next_range; i++)
        has_range = access_next_readable(search->access, all, &range);

    if (has_range && search->next_range < SCAN_RANGES_MAX) {
        search->next_range++;
        search->is_scanning = true;
        *request =
            (struct key_request){SCAN_ID, KEY_REQUEST_LIST, range.key, range.end, .limit = SCAN_KEYS_MAX};
        return true;
    }
    search->next_range = SCAN_RANGES_MAX + 1;
    search->last_scan =
        has_range ? completeness_stopped(NULL, "only %d ranges of keys are searched", SCAN_RANGES_MAX)
                  : search->scan;
    return false;
}

/* Requests the next lease to be reread, in round-robin order. Skips leases with very many keys, which are
 * costly to read and do not belong to a lock's session. */
static bool next_reread(struct lock_search *search, struct key_request *request)
{
    struct lease_table *table = &search->leases;
    while (search->turns_left > 0) {
        struct lease *lease = &table->leases[search->turn++ % table->count];
        search->turns_left--;
        lease->is_due =
            lease->key_count <= LEASE_KEYS_KEPT && table->now - lease->at >= READ_AGAIN_SECONDS * SECOND;
        if (lease_table_ask(table, lease->id, request)) return true;
    }
    return false;
}

bool lock_search_next(struct lock_search *search, struct key_request *request)
{
    if (lock_table_next(&search->locks, request)) return true;
    if (search->access != NULL) return next_scan(search, request);
    if (search->reads_left == 0 || !lease_table_search(&search->leases, request))
        return next_reread(search, request);
    search->reads_left--;
    return true;
}

static void handle_scan(struct lock_search *search, const struct key_answer *answer)
{
    search->is_scanning = false;
    if (answer->error != NULL) search->scan = key_answer_failure(answer);
    if (answer->more)
        search->scan =
            completeness_stopped(NULL, "only %d keys of each readable range are searched", SCAN_KEYS_MAX);
    for (size_t i = 0; i < answer->kv_count; i++)
        want_lock_of(search, bytes_of(answer->kvs[i]->key.data, answer->kvs[i]->key.len),
                     answer->kvs[i]->lease);
}

void lock_search_answer(struct lock_search *search, const struct key_answer *answer)
{
    if (answer->kind == KEY_REQUEST_LEASE) {
        lease_table_answer(&search->leases, answer);
        for (size_t i = 0; i < answer->key_count; i++)
            want_lock_of(search, bytes_of(answer->keys[i].data, answer->keys[i].len), answer->lease);
    } else if (answer->id == SCAN_ID) {
        handle_scan(search, answer);
    } else {
        lock_table_answer(&search->locks, answer);
    }
}

/* ---- How much is known ---- */

static struct completeness completeness_of_names(const struct lock_search *search, const struct model *model)
{
    if (search->access == NULL) return lease_table_search_completeness(&search->leases, model);
    return search->last_scan.state == COMPLETENESS_READING ? completeness_reading(0, "the keys")
                                                           : search->last_scan;
}

struct completeness lock_search_completeness(const struct lock_search *search, const struct model *model)
{
    struct completeness all = completeness_of_names(search, model);
    if (search->locks.is_full) return completeness_stopped(NULL, "only %d locks are shown", LOCKS_MAX);
    for (size_t i = 0; i < search->locks.count; i++)
        if (search->locks.locks[i]->state.state == COMPLETENESS_READING)
            return completeness_worse(all, completeness_reading(0, "the keys of the locks"));
    return all;
}
