/* What a proxy knows of the keys that it owns. Three proxies, simulated from their seeds, share a few keys by
 * the protocol of server/proxy/leasing.h. Messages arrive late and in any order, answers get lost, and a
 * proxy is cut off until its lease ends. No read may return an older value than one that was written or read
 * before it began. */
#include "base/list.h"
#include "base/rng.h"
#include "server/proxy/ownership.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { PROXIES = 3, KEYS = 3, SEEDS = 300, STEPS = 3000, TTL = 900, REST = 5, DELAY_MAX = 20 };

/* ---- the members ---- */

struct row {
    int64_t created, lease; /* 0: the key has no owner */
};

enum kind { READ, WRITE, ACQUIRE, REVOKE, GIVE_BACK, RENEW, ANSWER, EVENT };

struct message {
    LIST_ENTRY(message) all;
    int64_t due;
    enum kind kind, answers; /* answers: for ANSWER, the kind of the request */
    int proxy, key;
    int64_t floor;    /* the newest revision of the key that anybody knew when the operation began */
    int64_t lease;    /* of the proxy; of the owner in answers and events */
    int64_t revision; /* in a write its tenure, in others the bound for tenures */
    int64_t at;       /* the members' revision, in answers and events */
    int64_t value;    /* the revision at which the key was written */
    int64_t sent_at;
    bool succeeded, is_deletion, is_lost, is_ours;
};

struct proxy {
    struct ownership *ownership;
    int64_t lease, answers_until, last_event;
    bool is_cut_off, is_asking; /* asking: for its lease */
};

struct world {
    struct rng rng;
    int64_t now, revision, next_lease;
    int64_t values[KEYS], known[KEYS]; /* known: by somebody who can tell others */
    struct row rows[KEYS];
    int64_t lease_ends[PROXIES], leases[PROXIES];
    struct proxy proxies[PROXIES];
    LIST_HEAD(, message) messages;
    size_t hits, reads;
};

static struct bytes name_of(int key)
{
    static const char names[] = "abc";
    return bytes_of(names + key, 1);
}

static void post(struct world *world, struct message message, int64_t due)
{
    struct message *copy = mem_alloc(sizeof(*copy));
    *copy = message;
    copy->due = due;
    LIST_INSERT_HEAD(&world->messages, copy, all);
}

static int64_t soon(struct world *world)
{
    return world->now + 1 + (int64_t)rng_below(&world->rng, DELAY_MAX);
}

/* A request whose answer gets lost may still be executed, also after the proxy has given up. */
static void send(struct world *world, struct message message)
{
    message.sent_at = world->now;
    message.is_lost = rng_chance(&world->rng, 1, 50);
    post(world, message,
         soon(world) + (message.is_lost ? (int64_t)rng_below(&world->rng, 10 * DELAY_MAX) : 0));
    if (!message.is_lost) return;
    message.answers = message.kind;
    message.kind = ANSWER;
    post(world, message, soon(world));
}

/* Events arrive in order. */
static void tell_all(struct world *world, int key, bool is_deletion, bool revokes)
{
    struct message event = {.kind = EVENT, .key = key, .at = world->revision, .is_deletion = is_deletion};
    event.lease = is_deletion || revokes ? world->rows[key].lease : 0;
    for (event.proxy = 0; event.proxy < PROXIES; event.proxy++) {
        struct proxy *proxy = &world->proxies[event.proxy];
        int64_t due = soon(world);
        proxy->last_event = due > proxy->last_event ? due : proxy->last_event + 1;
        post(world, event, proxy->last_event);
    }
}

static void delete_row(struct world *world, int key)
{
    world->revision++;
    tell_all(world, key, true, false);
    world->rows[key] = (struct row){0};
}

static void end_leases(struct world *world)
{
    for (int i = 0; i < PROXIES; i++) {
        if (world->leases[i] == 0 || world->now < world->lease_ends[i]) continue;
        for (int key = 0; key < KEYS; key++)
            if (world->rows[key].lease == world->leases[i]) delete_row(world, key);
        world->leases[i] = 0;
    }
}

/* The members execute a request, and send the answer unless it gets lost. */
static void execute(struct world *world, const struct message *request)
{
    struct message answer = *request;
    struct row *row = &world->rows[request->key];
    bool has_lease = world->leases[request->proxy] == request->lease && request->lease != 0;
    if (request->kind == WRITE) {
        answer.succeeded = row->created < request->revision + 1;
        if (answer.succeeded) world->values[request->key] = ++world->revision;
    } else if (request->kind == ACQUIRE) {
        answer.succeeded = row->created == 0 && has_lease;
        answer.is_ours = row->lease == request->lease;
        if (answer.succeeded) *row = (struct row){.created = ++world->revision, .lease = request->lease};
    } else if (request->kind == REVOKE && row->created != 0 && row->created < request->revision) {
        world->revision++;
        tell_all(world, request->key, false, true);
    } else if (request->kind == GIVE_BACK && row->created != 0 && row->created < request->revision) {
        delete_row(world, request->key);
    } else if (request->kind == RENEW) {
        if (request->lease == 0) answer.lease = world->leases[request->proxy] = ++world->next_lease;
        answer.succeeded = request->lease == 0 || has_lease;
        if (answer.succeeded) world->lease_ends[request->proxy] = world->now + TTL;
    }
    answer.kind = ANSWER;
    answer.answers = request->kind;
    if (request->kind == WRITE && !answer.succeeded) answer.lease = row->lease;
    answer.value = world->values[request->key];
    answer.sent_at = request->sent_at;
    answer.at = world->revision;
    if (!request->is_lost) post(world, answer, soon(world));
}

/* ---- the proxies ---- */

static void give_back(struct world *world, int proxy, int key, int64_t revision)
{
    struct message request = {.kind = GIVE_BACK, .proxy = proxy, .key = key, .revision = revision};
    ownership_end(world->proxies[proxy].ownership, name_of(key), revision, world->now + REST);
    request.lease = world->proxies[proxy].lease;
    send(world, request);
}

static void has_read(struct world *world, int key, int64_t floor, int64_t value)
{
    if (value < floor)
        fail_msg("key %d: a read returns revision %ld after %ld was known", key, (long)value, (long)floor);
    if (value > world->known[key]) world->known[key] = value;
    world->reads++;
}

static void read_key(struct world *world, int index, int key)
{
    struct proxy *proxy = &world->proxies[index];
    struct message request = {
        .kind = READ, .proxy = index, .key = key, .floor = world->known[key], .lease = proxy->lease};
    const Mvccpb__KeyValue *kv = NULL;
    enum ownership_answer found = OWNERSHIP_NONE;
    if (proxy->lease != 0 && world->now < proxy->answers_until)
        found = ownership_read(proxy->ownership, name_of(key), world->now, &kv);
    if (found == OWNERSHIP_KNOWN) {
        has_read(world, key, request.floor, kv == NULL ? 0 : kv->mod_revision);
        world->hits++;
        return;
    }
    send(world, request);
    request.kind = ACQUIRE;
    if (found == OWNERSHIP_WANTED) send(world, request);
}

static void write_key(struct world *world, int index, int key)
{
    struct proxy *proxy = &world->proxies[index];
    send(world, (struct message){.kind = WRITE,
                                 .proxy = index,
                                 .key = key,
                                 .lease = proxy->lease,
                                 .revision = ownership_write(proxy->ownership, name_of(key))});
}

static void renew(struct world *world, int index)
{
    if (world->proxies[index].is_asking) return;
    world->proxies[index].is_asking = true;
    send(world, (struct message){.kind = RENEW, .proxy = index, .lease = world->proxies[index].lease});
}

static void on_written(struct world *world, const struct message *answer)
{
    struct ownership *ownership = world->proxies[answer->proxy].ownership;
    struct bytes name = name_of(answer->key);
    int64_t tenure = answer->revision;
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    kv.mod_revision = answer->value;
    if (answer->is_lost) {
        if (tenure != 0) give_back(world, answer->proxy, answer->key, tenure + 1);
    } else if (answer->succeeded) {
        if (tenure != 0) ownership_written(ownership, name, tenure, answer->value, &kv);
        if (answer->value > world->known[answer->key]) world->known[answer->key] = answer->value;
    } else {
        if (tenure != 0) ownership_unwritten(ownership, name, tenure);
        if (answer->lease == world->proxies[answer->proxy].lease)
            give_back(world, answer->proxy, answer->key, answer->at + 1);
        else
            send(world, (struct message){.kind = REVOKE,
                                         .proxy = answer->proxy,
                                         .key = answer->key,
                                         .revision = answer->at + 1});
    }
}

static void on_acquired(struct world *world, const struct message *answer)
{
    struct proxy *proxy = &world->proxies[answer->proxy];
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    kv.mod_revision = answer->value;
    if (answer->lease != proxy->lease) return;
    if (answer->is_lost || !answer->succeeded)
        ownership_refused(proxy->ownership, name_of(answer->key), world->now + REST);
    else if (!ownership_acquired(proxy->ownership, name_of(answer->key), answer->at,
                                 answer->value == 0 ? NULL : &kv, world->now + REST))
        give_back(world, answer->proxy, answer->key, answer->at + 1);
    if (!answer->is_lost && !answer->succeeded && answer->is_ours)
        give_back(world, answer->proxy, answer->key, answer->at + 1);
}

static void on_renewed(struct world *world, const struct message *answer)
{
    struct proxy *proxy = &world->proxies[answer->proxy];
    proxy->is_asking = false;
    if (answer->is_lost) return;
    if (!answer->succeeded) {
        ownership_end_all(proxy->ownership);
        proxy->lease = 0;
        return;
    }
    if (proxy->lease == 0) proxy->lease = answer->lease;
    if (proxy->lease == answer->lease && answer->sent_at + TTL / 3 * 2 > proxy->answers_until)
        proxy->answers_until = answer->sent_at + TTL / 3 * 2;
}

static void receive(struct world *world, const struct message *message)
{
    struct proxy *proxy = &world->proxies[message->proxy];
    if (message->kind == EVENT) {
        if (message->is_deletion)
            ownership_end(proxy->ownership, name_of(message->key), message->at, world->now + REST);
        else if (message->lease != 0 && message->lease == proxy->lease)
            give_back(world, message->proxy, message->key, message->at);
    } else if (message->answers == READ && !message->is_lost) {
        has_read(world, message->key, message->floor, message->value);
    } else if (message->answers == WRITE) {
        on_written(world, message);
    } else if (message->answers == ACQUIRE) {
        on_acquired(world, message);
    } else if (message->answers == GIVE_BACK && message->is_lost) {
        give_back(world, message->proxy, message->key, message->revision);
    } else if (message->answers == RENEW) {
        on_renewed(world, message);
    }
}

/* ---- a run ---- */

/* Nothing reaches a proxy that is cut off, and nothing leaves it, until that has passed. */
static void deliver(struct world *world)
{
    struct message *message, *next;
    for (message = LIST_FIRST(&world->messages); message != NULL; message = next) {
        next = LIST_NEXT(message, all);
        if (message->due > world->now || world->proxies[message->proxy].is_cut_off) continue;
        LIST_REMOVE(message, all);
        if (message->kind == ANSWER || message->kind == EVENT)
            receive(world, message);
        else
            execute(world, message);
        free(message);
        next = LIST_FIRST(&world->messages); /* there may be new ones */
    }
}

static void step(struct world *world)
{
    int proxy = (int)rng_below(&world->rng, PROXIES), key = (int)rng_below(&world->rng, KEYS);
    world->now++;
    end_leases(world);
    deliver(world);
    if (rng_chance(&world->rng, 1, 20) && !world->proxies[proxy].is_cut_off)
        write_key(world, proxy, key);
    else
        read_key(world, proxy, key);
    if (world->now % (TTL / 9) == 0)
        for (int i = 0; i < PROXIES; i++) renew(world, i);
    if (rng_chance(&world->rng, 1, world->proxies[proxy].is_cut_off ? TTL : TTL * 2))
        world->proxies[proxy].is_cut_off = !world->proxies[proxy].is_cut_off;
}

static size_t run(uint64_t seed)
{
    struct world world = {.revision = 1};
    rng_init(&world.rng, seed);
    LIST_INIT(&world.messages);
    for (int i = 0; i < PROXIES; i++) world.proxies[i].ownership = ownership_new();
    for (int i = 0; i < STEPS; i++) step(&world);
    while (!LIST_EMPTY(&world.messages)) {
        struct message *message = LIST_FIRST(&world.messages);
        LIST_REMOVE(message, all);
        free(message);
    }
    for (int i = 0; i < PROXIES; i++) ownership_free(world.proxies[i].ownership);
    return world.hits;
}

static void no_read_is_stale(void **state)
{
    const char *seed = getenv("SEED");
    size_t hits = 0;
    (void)state;
    for (uint64_t i = seed == NULL ? 1 : strtoull(seed, NULL, 10); i <= SEEDS || seed != NULL; i++) {
        print_message(seed == NULL ? "" : "seed %llu\n", (unsigned long long)i);
        hits += run(i);
        if (seed != NULL) break;
    }
    assert_true(hits > SEEDS || seed != NULL); /* owners have answered */
}

static void the_table_has_a_limit(void **state)
{
    struct ownership *ownership = ownership_new();
    struct buf key = {0};
    const Mvccpb__KeyValue *kv;
    (void)state;
    for (int i = 1; i <= OWNERSHIP_KEYS_MAX + 1; i++) {
        struct bytes name = bytes_of(&i, sizeof(i));
        assert_int_equal(ownership_evict(ownership, &key), 0);
        assert_int_equal(ownership_read(ownership, name, 0, &kv), OWNERSHIP_WANTED);
        assert_true(ownership_acquired(ownership, name, i, NULL, 0));
    }
    assert_int_equal(ownership_evict(ownership, &key), 1); /* the tenure of the first */
    assert_int_equal(ownership_evict(ownership, &key), 0);
    buf_deinit(&key);
    ownership_free(ownership);
}

/* Reads new keys whose acquisitions fail, until the table takes no more. */
static void fill(struct ownership *ownership)
{
    const Mvccpb__KeyValue *kv;
    for (int i = 0; i < 2 * OWNERSHIP_KEYS_MAX; i++) {
        struct bytes name = bytes_of(&i, sizeof(i));
        if (ownership_read(ownership, name, 0, &kv) != OWNERSHIP_WANTED) return;
        ownership_refused(ownership, name, 0);
    }
}

static void a_full_table_takes_no_keys(void **state)
{
    struct ownership *ownership = ownership_new();
    const Mvccpb__KeyValue *kv;
    (void)state;
    fill(ownership);
    assert_int_equal(ownership_read(ownership, name_of(0), 0, &kv), OWNERSHIP_NONE);
    ownership_free(ownership);
}

static void a_full_table_remembers_the_end_of_a_tenure(void **state)
{
    struct ownership *ownership = ownership_new();
    struct buf key = {0};
    const Mvccpb__KeyValue *kv;
    (void)state;
    assert_int_equal(ownership_read(ownership, name_of(0), 0, &kv), OWNERSHIP_WANTED);
    ownership_end(ownership, name_of(0), 6, 0);
    fill(ownership);
    assert_int_equal(ownership_evict(ownership, &key), 0);
    (void)ownership_read(ownership, name_of(0), 0, &kv);
    assert_false(ownership_acquired(ownership, name_of(0), 5, NULL, 0)); /* a late answer */
    buf_deinit(&key);
    ownership_free(ownership);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_read_is_stale),
        cmocka_unit_test(the_table_has_a_limit),
        cmocka_unit_test(a_full_table_takes_no_keys),
        cmocka_unit_test(a_full_table_remembers_the_end_of_a_tenure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
