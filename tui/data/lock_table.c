#include "tui/data/lock_table.h"

#include "accounting/locks.h"
#include "base/memory.h"

#include <stdlib.h>
#include <string.h>

static void free_lock(struct lock_queue *lock)
{
    arena_free(lock->arena);
    buf_deinit(&lock->value);
    free(lock);
}

void lock_table_deinit(struct lock_table *table)
{
    for (size_t i = 0; i < table->count; i++) free_lock(table->locks[i]);
    buf_deinit(&table->key);
    buf_deinit(&table->range_end);
}

bool lock_name_of(struct bytes key, int64_t lease, struct bytes *name)
{
    if (!locks_key_matches_lease(key, lease)) return false;
    *name = bytes_between(key.data, memrchr(key.data, '/', key.size));
    return name->size > 0;
}

/* Returns the index of the lock with this name, or the index at which to insert it. */
static size_t index_of(const struct lock_table *table, struct bytes name)
{
    size_t low = 0, high = table->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(table->locks[middle]->name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct lock_queue *lock_table_find(const struct lock_table *table, struct bytes name)
{
    size_t at = index_of(table, name);
    return at < table->count && bytes_equal(table->locks[at]->name, name) ? table->locks[at] : NULL;
}

void lock_table_want(struct lock_table *table, struct bytes name)
{
    struct lock_queue *lock = lock_table_find(table, name);
    if (lock == NULL && table->count == LOCKS_MAX) {
        table->is_full = true;
        return;
    }
    if (lock == NULL) {
        size_t at = index_of(table, name);
        lock = mem_zalloc(1, sizeof(*lock) + name.size);
        bytes_copy(lock->name_bytes, name);
        lock->name = bytes_of(lock->name_bytes, name.size);
        lock->serial = ++table->serials;
        lock->state = completeness_reading(0, "its keys");
        memmove(&table->locks[at + 1], &table->locks[at],
                (table->count++ - at) * sizeof(struct lock_queue *));
        table->locks[at] = lock;
    }
    lock->is_wanted = true;
}

void lock_table_refresh(struct lock_table *table)
{
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++) {
        if (table->locks[i]->is_wanted)
            table->locks[kept++] = table->locks[i];
        else
            free_lock(table->locks[i]);
    }
    for (size_t i = 0; i < kept; i++) table->locks[i]->is_wanted = false;
    table->count = kept;
    table->is_full &= kept == LOCKS_MAX;
    table->refreshes++;
    table->reads = 0;
}

/* ---- Asking ---- */

static struct key_request request_queue(struct lock_table *table, struct lock_queue *lock)
{
    table->reads++;
    lock->read_in = table->refreshes + 1;
    lock->is_asked = true;
    buf_clear(&table->key);
    buf_clear(&table->range_end);
    buf_append_bytes(&table->key, lock->name);
    buf_append_byte(&table->key, '/');
    key_request_prefix_end(buf_bytes(&table->key), &table->range_end);
    return (struct key_request){lock->serial, KEY_REQUEST_LIST, buf_bytes(&table->key),
                                buf_bytes(&table->range_end), .limit = LOCK_QUEUE_MAX};
}

bool lock_table_next(struct lock_table *table, struct key_request *request)
{
    struct lock_queue *oldest = NULL;
    for (size_t i = 0; i < table->count; i++) {
        struct lock_queue *lock = table->locks[i];
        if (lock->is_asked || lock->state.state == COMPLETENESS_REFUSED) continue;
        if (lock->needs_value) {
            lock->is_asked = true;
            *request = (struct key_request){lock->serial, KEY_REQUEST_VALUE, .key = lock->keys[0].key};
            return true;
        }
        if (oldest == NULL || lock->read_in < oldest->read_in) oldest = lock;
    }
    if (oldest == NULL || oldest->read_in > table->refreshes || table->reads == LOCK_READS_MAX) return false;
    *request = request_queue(table, oldest);
    return true;
}

static int compare_ages(const void *a, const void *b)
{
    int64_t first = ((const struct lock_key *)a)->created, second = ((const struct lock_key *)b)->created;
    return (first > second) - (first < second);
}

static void handle_queue(struct lock_queue *lock, const struct key_answer *answer)
{
    int64_t valued = lock->has_value ? lock->keys[0].modified : 0;
    lock->state = answer->error != NULL ? key_answer_failure(answer)
                  : answer->more ? completeness_stopped(NULL, "it has more than %d keys", LOCK_QUEUE_MAX)
                                 : completeness_complete();
    arena_free(lock->arena);
    lock->arena = arena_new_sized(256);
    lock->count = lock->state.state == COMPLETENESS_COMPLETE ? answer->kv_count : 0;
    lock->keys = arena_alloc(lock->arena, lock->count * sizeof(*lock->keys));
    for (size_t i = 0; i < lock->count; i++) {
        const Mvccpb__KeyValue *kv = answer->kvs[i];
        lock->keys[i] = (struct lock_key){arena_copy(lock->arena, bytes_of(kv->key.data, kv->key.len)),
                                          kv->lease, kv->create_revision, kv->mod_revision};
    }
    if (lock->count > 1) qsort(lock->keys, lock->count, sizeof(*lock->keys), compare_ages);
    lock->has_value = lock->count > 0 && lock->keys[0].modified == valued;
    lock->needs_value = lock->count > 0 && !lock->has_value;
}

static void handle_value(struct lock_queue *lock, const struct key_answer *answer)
{
    enum { VALUE_KEPT = 256 };
    lock->needs_value = false;
    lock->has_value = answer->error == NULL && answer->kv_count > 0;
    if (answer->error == NULL && answer->kv_count == 0 && lock->count > 0) {
        /* The holder has released the lock since its keys were listed. */
        lock->keys++;
        lock->count--;
        lock->needs_value = lock->count > 0;
    }
    if (!lock->has_value) return;

    const ProtobufCBinaryData *value = &answer->kvs[0]->value;
    lock->kind = value->len > 0 ? LOCK_KIND_ELECTION : LOCK_KIND_LOCK;
    buf_clear(&lock->value);
    buf_append_bytes(&lock->value, bytes_of(value->data, value->len < VALUE_KEPT ? value->len : VALUE_KEPT));
}

void lock_table_answer(struct lock_table *table, const struct key_answer *answer)
{
    for (size_t i = 0; i < table->count; i++) {
        struct lock_queue *lock = table->locks[i];
        if (lock->serial != answer->id) continue;
        lock->is_asked = false;
        if (answer->kind == KEY_REQUEST_LIST)
            handle_queue(lock, answer);
        else
            handle_value(lock, answer);
    }
}
