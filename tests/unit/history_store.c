#include "tests/unit/history_store.h"

#include "api/message.h"
#include "base/memory.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

static void start_watch(void *context, struct feed *feed)
{
    struct history_store *store = context;
    struct store_watch *watch = store->watches;
    assert(access_covers(&store->access, feed->key, feed->range_end));
    while (watch->feed != NULL) watch++;
    assert(watch < store->watches + STORE_WATCHES_MAX - 1);
    *watch = (struct store_watch){.feed = feed};
    feed->watch = watch;
}

static void stop_watch(void *context, struct feed *feed)
{
    (void)context;
    ((struct store_watch *)feed->watch)->feed = NULL;
}

struct history_store *history_store_new(uint64_t seed)
{
    struct history_store *store = mem_zalloc(1, sizeof(*store));
    rng_init(&store->rng, seed);
    store->revision = 1;
    store->keys = STORE_KEYS;
    store->is_faulty = true;
    store->feeds = (struct feed_source){store, start_watch, stop_watch};
    access_reset(&store->access, ACCESS_ALL, NULL);
    return store;
}

void history_store_free(struct history_store *store)
{
    for (size_t i = 0; i < STORE_WATCHES_MAX; i++) assert(store->watches[i].feed == NULL);
    access_deinit(&store->access);
    free(store);
}

const char *history_store_key(int key)
{
    static char names[STORE_KEYS][32];
    if (names[key][0] == 0)
        snprintf(names[key], sizeof(names[key]), "/%c/%d/%04d", 'a' + key / 1000, key % 1000 / 250, key);
    return names[key];
}

static struct bytes name_of(int key)
{
    return bytes_from_string(history_store_key(key));
}

bool history_store_is_readable(const struct history_store *store, int key)
{
    return access_covers(&store->access, name_of(key), BYTES_EMPTY);
}

const struct change *history_store_at(const struct history_store *store, int key, int64_t revision)
{
    const struct change *change = store->newest[key];
    while (change != NULL && change->revision > revision) change = change->before;
    return change;
}

/* ---- Changes ---- */

/* A large value has its word beyond what a stream keeps. */
static struct bytes draw_value(struct history_store *store)
{
    static char large[20000];
    if (large[0] == 0) snprintf(large, sizeof(large), "%*s", (int)sizeof(large) - 1, "rare");
    if (rng_chance(&store->rng, store->large_permille, 1000)) return bytes_from_string(large);
    return bytes_from_string(rng_chance(&store->rng, 1, 1000) ? "rare"
                             : rng_chance(&store->rng, 1, 2)  ? "red"
                                                              : "blue");
}

static void change_key(struct history_store *store, int key)
{
    const struct change *before = store->newest[key];
    bool exists = before != NULL && before->version > 0;
    struct change change = {.key = key, .revision = store->revision, .before = before};
    if (!exists || rng_chance(&store->rng, 4, 5)) {
        change.version = 1;
        if (exists) change.version += before->version;
        change.created = exists ? before->created : store->revision;
        change.value = draw_value(store);
    }
    store->changes[store->count] = change;
    store->newest[key] = &store->changes[store->count++];
}

void history_store_write(struct history_store *store)
{
    if (store->count + STORE_KEYS > STORE_CHANGES_MAX) return;
    if (rng_chance(&store->rng, 1, 25)) {
        store->revision++;
        for (int key = 0; key < store->keys; key++) change_key(store, key);
        return;
    }
    for (uint64_t left = rng_below(&store->rng, rng_chance(&store->rng, 1, 5) ? 2500 : 5); left > 0; left--) {
        store->revision++;
        change_key(store, (int)rng_below(&store->rng, (uint64_t)store->keys));
    }
}

void history_store_compact(struct history_store *store)
{
    store->compacted += (int64_t)rng_below(&store->rng, (uint64_t)(store->revision - store->compacted + 1));
}

void history_store_limit(struct history_store *store)
{
    access_reset(&store->access, rng_chance(&store->rng, 1, 3) ? ACCESS_ALL : ACCESS_BY_ROLES, "alice");
    for (uint64_t left = store->access.is_limited ? rng_below(&store->rng, 5) : 0; left > 0; left--) {
        int first = (int)rng_below(&store->rng, STORE_KEYS),
            last = first + 1 + (int)rng_below(&store->rng, 600);
        struct bytes end = last < STORE_KEYS ? name_of(last) : bytes_of("", 1);
        access_allow(&store->access, name_of(first), rng_chance(&store->rng, 1, 3) ? BYTES_EMPTY : end);
    }
}

/* ---- Answers ---- */

static bool is_in(int key, struct bytes first, struct bytes end)
{
    if (end.size == 0) return bytes_equal(name_of(key), first);
    return bytes_compare(name_of(key), first) >= 0 &&
           (end.data[0] == 0 || bytes_compare(name_of(key), end) < 0);
}

static Mvccpb__KeyValue *kv_of(const struct change *change, struct arena *arena)
{
    Mvccpb__KeyValue *kv = arena_alloc(arena, sizeof(*kv));
    mvccpb__key_value__init(kv);
    kv->key = message_binary(name_of(change->key));
    kv->value = message_binary(change->value);
    kv->create_revision = change->created;
    kv->mod_revision = change->revision;
    kv->version = change->version;
    return kv;
}

static void add_events(struct history_store *store, struct store_watch *watch,
                       Etcdserverpb__WatchResponse *response, struct arena *arena)
{
    size_t most = 1 + rng_below(&store->rng, 1500);
    response->events = arena_alloc(arena, most * sizeof(*response->events));
    for (; watch->next < store->count; watch->next++) {
        const struct change *change = &store->changes[watch->next];
        if (!is_in(change->key, watch->feed->key, watch->feed->range_end)) continue;
        if (response->n_events == most) {
            response->fragment = response->events[most - 1]->kv->mod_revision == change->revision;
            return;
        }

        Mvccpb__Event *event = response->events[response->n_events++] = arena_alloc(arena, sizeof(*event));
        mvccpb__event__init(event);
        event->type =
            change->version > 0 ? MVCCPB__EVENT__EVENT_TYPE__PUT : MVCCPB__EVENT__EVENT_TYPE__DELETE;
        event->kv = kv_of(change, arena);
        if (change->version != 1) event->prev_kv = kv_of(change->before, arena);
    }
}

static void respond(struct history_store *store, struct store_watch *watch)
{
    struct arena *arena = arena_new();
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    header.revision = store->revision;
    response.header = &header;
    response.created = !watch->is_created;

    int64_t from = watch->feed->next.revision;
    if (response.created)
        for (watch->next = store->count;
             from > 0 && watch->next > 0 && store->changes[watch->next - 1].revision >= from;)
            watch->next--;
    else
        add_events(store, watch, &response, arena);
    watch->is_created = true;
    watch_feed_handle_response(watch->feed, &response, 1);
    arena_free(arena);
}

bool history_store_serve(struct history_store *store)
{
    bool is_busy = false;
    for (struct store_watch *watch = store->watches; watch < store->watches + STORE_WATCHES_MAX; watch++) {
        struct feed *feed = watch->feed;
        if (feed == NULL || watch_feed_has_failed(feed) ||
            (feed->state == FEED_LIVE && watch->next == store->count))
            continue;
        is_busy = true;
        uint64_t luck = store->is_faulty ? rng_below(&store->rng, 100) : 100;
        if (luck < 2) {
            watch_feed_end(feed, luck == 0 ? FEED_REFUSED : FEED_ENDED, "no");
        } else if (luck < 8) {
            watch->is_created = false;
            watch_feed_break(feed);
        } else if (watch->is_created && feed->next.revision < store->compacted) {
            watch->is_created = false;
            watch_feed_skip(feed, store->compacted);
        } else if (luck > 25) {
            respond(store, watch);
        }
    }
    return is_busy;
}

struct key_answer history_store_read(struct history_store *store, const struct key_request *request,
                                     struct arena *arena)
{
    struct key_answer answer = {.id = request->id,
                                .kind = request->kind,
                                .revision = store->revision,
                                .now = 1};
    int64_t revision = request->revision != 0 ? request->revision : store->revision;
    assert(request->kind == KEY_REQUEST_CALL ||
           access_covers(&store->access, request->key, request->range_end));
    assert(revision > 0 && revision <= store->revision);
    answer.is_compacted = revision < store->compacted;
    if (answer.is_compacted || request->kind == KEY_REQUEST_CALL ||
        (store->is_faulty && rng_chance(&store->rng, 1, 15))) {
        answer.error = "no";
        answer.is_refused = !answer.is_compacted && rng_chance(&store->rng, 1, 4);
        return answer;
    }

    Mvccpb__KeyValue **kvs = arena_alloc(arena, (size_t)store->keys * sizeof(*kvs));
    for (int key = 0; key < store->keys; key++) {
        const struct change *change = history_store_at(store, key, revision);
        if (change == NULL || change->version == 0 || !is_in(key, request->key, request->range_end)) continue;
        answer.count++;
        answer.more = request->limit > 0 && answer.count > request->limit;
        if (!answer.more && request->kind != KEY_REQUEST_COUNT) kvs[answer.kv_count++] = kv_of(change, arena);
    }
    answer.kvs = kvs;
    return answer;
}
