#include "accounting/locks.h"

#include "accounting/load.h"
#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct lock_key {
    struct lock *lock;
    struct caller *caller;
    int64_t lease, since; /* `since`: when the contender began to wait for the lock, or to hold it */
    TAILQ_ENTRY(lock_key) link;
    UT_hash_handle hh;
    uint8_t key[];
};

struct lock {
    TAILQ_HEAD(, lock_key) queue; /* the holder is first */
    size_t waiters;
    LIST_ENTRY(lock) link; /* in locks.contended while the lock has waiters */
    UT_hash_handle hh;
    uint8_t name[];
};

bool locks_key_matches_lease(struct bytes key, int64_t lease)
{
    if (lease == 0 || key.size > LOCKS_KEY_SIZE_MAX) return false;
    char end[24];
    uint64_t magnitude = lease < 0 ? -(uint64_t)lease : (uint64_t)lease;

    snprintf(end, sizeof(end), "/%s%" PRIx64, lease < 0 ? "-" : "", magnitude); /* etcd's client libraries */
    if (bytes_ends_with(key, bytes_from_string(end))) return true;
    snprintf(end, sizeof(end), "/%" PRId64, lease); /* Vitess */
    if (bytes_ends_with(key, bytes_from_string(end))) return true;
    snprintf(end, sizeof(end), "/%016" PRIx64, (uint64_t)lease); /* scripts, from `lease grant` */
    return bytes_ends_with(key, bytes_from_string(end));
}

static struct lock *lock_of(struct locks *locks, struct bytes key)
{
    struct lock *lock = NULL;
    unsigned size = (unsigned)((const uint8_t *)memrchr(key.data, '/', key.size) - key.data);
    HASH_FIND(hh, locks->locks, key.data, size, lock);
    if (lock != NULL) return lock;
    lock = mem_zalloc(1, sizeof(*lock) + size);
    memcpy(lock->name, key.data, size);
    TAILQ_INIT(&lock->queue);
    HASH_ADD_KEYPTR(hh, locks->locks, lock->name, size, lock);
    return lock;
}

void locks_add(struct locks *locks, struct bytes key, int64_t lease, struct caller *caller, int64_t now)
{
    locks_remove(locks, key, now);
    if (HASH_COUNT(locks->keys) >= LOCKS_KEYS_MAX) return;
    struct lock *lock = lock_of(locks, key);
    struct lock_key *added = mem_alloc(sizeof(*added) + key.size);
    *added = (struct lock_key){.lock = lock, .caller = caller_ref(caller), .lease = lease, .since = now};
    bytes_copy(added->key, key);
    HASH_ADD_KEYPTR(hh, locks->keys, added->key, (unsigned)key.size, added);
    if (!TAILQ_EMPTY(&lock->queue)) {
        if (lock->waiters++ == 0) LIST_INSERT_HEAD(&locks->contended, lock, link);
        locks->own_waiters += caller != NULL;
    }
    TAILQ_INSERT_TAIL(&lock->queue, added, link);
}

static void remove_key(struct locks *locks, struct lock_key *removed, int64_t now)
{
    struct lock *lock = removed->lock;
    struct lock_key *waiter = removed == TAILQ_FIRST(&lock->queue) ? TAILQ_NEXT(removed, link) : removed;
    TAILQ_REMOVE(&lock->queue, removed, link);
    HASH_DEL(locks->keys, removed);
    if (waiter == NULL) {
        HASH_DEL(locks->locks, lock); /* NOLINT(clang-analyzer-core.NullDereference): it is in the table */
        free(lock);
    } else { /* the waiter has got the lock, or has given up */
        waiter->since = now;
        locks->own_waiters -= waiter->caller != NULL;
        if (--lock->waiters == 0) LIST_REMOVE(lock, link);
    }
    caller_unref(removed->caller);
    free(removed);
}

void locks_remove(struct locks *locks, struct bytes key, int64_t now)
{
    struct lock_key *found = NULL;
    if (key.size <= LOCKS_KEY_SIZE_MAX) HASH_FIND(hh, locks->keys, key.data, (unsigned)key.size, found);
    if (found != NULL) remove_key(locks, found, now);
}

void locks_clear(struct locks *locks)
{
    struct lock_key *key, *next;
    HASH_ITER (hh, locks->keys, key, next) remove_key(locks, key, 0);
}

static uint64_t age_in_milliseconds(const struct lock_key *key, int64_t now)
{
    return now > key->since ? (uint64_t)((now - key->since) / MILLISECOND) : 0;
}

static Cetcdpb__Lock *to_message(const struct lock *lock, int64_t now, struct arena *arena)
{
    const struct lock_key *holder = TAILQ_FIRST(&lock->queue);
    Cetcdpb__Lock *message = (void *)message_new(&cetcdpb__lock__descriptor, arena);
    message->name = caller_printable(caller_truncate_name(bytes_of(lock->name, lock->hh.keylen)), arena);
    message->waiters = lock->waiters;
    message->longest_wait_milliseconds = age_in_milliseconds(TAILQ_NEXT(holder, link), now);
    message->held_milliseconds = age_in_milliseconds(holder, now);
    message->lease = holder->lease;
    if (holder->caller == NULL) return message;
    message->holder = caller_to_message(holder->caller, arena);
    message->holder_id = arena_alloc(arena, CALLER_ID_SIZE);
    caller_id(holder->caller, message->holder_id);
    return message;
}

void locks_list(const struct locks *locks, int64_t now, struct arena *arena,
                Cetcdpb__ClientListResponse *response)
{
    struct weighed *ranked = mem_alloc((HASH_COUNT(locks->locks) + 1) * sizeof(*ranked));
    struct lock *lock;
    size_t count = 0;
    LIST_FOREACH (lock, &locks->contended, link) {
        double longest = (double)age_in_milliseconds(TAILQ_NEXT(TAILQ_FIRST(&lock->queue), link), now);
        ranked[count++] = (struct weighed){.weight = (double)lock->waiters * longest, .item = lock};
    }
    weighed_sort(ranked, count);
    response->n_locks = count < LOCKS_LISTED ? count : LOCKS_LISTED;
    response->locks = arena_alloc(arena, response->n_locks * sizeof(void *));
    for (size_t i = 0; i < response->n_locks; i++)
        response->locks[i] = to_message(ranked[i].item, now, arena);
    free(ranked);
}
