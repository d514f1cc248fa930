/* Random mixes of live data, history and free pages at an original etcd, from the sample to the finding. */
#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/number.h"
#include "base/rng.h"
#include "client/usage_sample.h"
#include "tests/unit/triage_cluster.h"
#include "tools/triage/facts/facts.h"

enum { SEEDS = 400, KEYS_MAX = 40000, MIB = 1 << 20, FILE_MIB = 101, VALUE_MAX = MIB };

/* How the old versions of a key compare with its current one. */
enum past { SAME, GROWN, GROWN_EARLIER, SHRUNK, DIPPED, PASTS };

/* Version N of every key was written at revision N * STRIDE. */
enum { STRIDE = 10, PLACEHOLDER = 1 };

struct key {
    char name[48];
    size_t size;
    int64_t version;
    enum past past;
};

static struct store {
    struct rng rng;
    struct key keys[KEYS_MAX]; /* sorted */
    size_t count;
    double live, history; /* bytes in the file */
    int64_t compacted;
    bool is_skewed;
} store;

static size_t size_at(const struct key *key, int64_t version)
{
    if (version == key->version) return key->size;
    switch (key->past) {
    case GROWN:
        return PLACEHOLDER;
    case GROWN_EARLIER:
        return version > 1 && version == key->version - 1 ? key->size : PLACEHOLDER;
    case SHRUNK:
        return 4 * key->size < VALUE_MAX ? 4 * key->size : VALUE_MAX;
    case DIPPED:
        return version == 1 ? key->size : PLACEHOLDER;
    default:
        return key->size;
    }
}

static double file_bytes(const struct key *key, int64_t version)
{
    double size = (double)(strlen(key->name) + size_at(key, version) + 50);
    return size < 1000 ? size / 0.85 : size + 1000;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct key *)a)->name, ((const struct key *)b)->name);
}

/* Adds keys of about this size until they take so many bytes. Groups with the same prefix are interleaved. */
static void add_group(const char *prefix, size_t size, double bytes, size_t most)
{
    for (double end = store.live + bytes; store.live < end && most > 0 && store.count < KEYS_MAX; most--) {
        struct key *key = &store.keys[store.count++];
        *key = (struct key){.size = size - rng_below(&store.rng, size / 4), .version = 1};
        snprintf(key->name, sizeof(key->name), "%s%09u-%zu", prefix,
                 (unsigned)rng_below(&store.rng, 1000000000), store.count);
        store.live += file_bytes(key, 1);
    }
}

/* The first version that the compaction has left. */
static int64_t oldest_version(const struct key *key)
{
    return clamp_int64(store.compacted / STRIDE, 1, key->version);
}

static double history_of(const struct key *key)
{
    double bytes = 0;
    for (int64_t version = oldest_version(key); version < key->version; version++)
        bytes += file_bytes(key, version);
    return bytes;
}

/* Gives keys old versions of other sizes than their current ones, as long as these fit into so many bytes. */
static void add_changed_values(double bytes)
{
    enum past past = (enum past)rng_below(&store.rng, PASTS);
    size_t least_size = rng_chance(&store.rng, 1, 2) ? 0 : 1000;
    bool is_mixed = rng_chance(&store.rng, 1, 4);
    int64_t versions = 3 + (int64_t)rng_below(&store.rng, 30);
    for (struct key *key = store.keys; key < store.keys + store.count; key++) {
        struct key changed = *key;
        changed.past = is_mixed ? (enum past)rng_below(&store.rng, PASTS) : past;
        changed.version = versions;
        if (key->size < least_size || store.history + history_of(&changed) > bytes) continue;
        *key = changed;
        store.history += history_of(key);
    }
}

static void draw_store(double live, double history)
{
    static const char *const prefixes[] = {"/a/", "/registry/events/", "/registry/secrets/", "zz"};
    static const size_t sizes[] = {3000, 20000, 200000, VALUE_MAX};
    struct rng *rng = &store.rng;
    store.count = 0;
    store.live = store.history = 0;
    store.is_skewed = rng_chance(rng, 1, 2);
    const char *first = prefixes[rng_below(rng, 4)];
    if (store.is_skewed)
        add_group(first, 100, live / 2, 1 + rng_below(rng, (KEYS_MAX / 2) >> rng_below(rng, 5)));
    add_group(rng_chance(rng, 1, 2) ? first : prefixes[rng_below(rng, 4)],
              sizes[store.is_skewed ? 2 + rng_below(rng, 2) : rng_below(rng, 4)], live - store.live,
              KEYS_MAX);
    qsort(store.keys, store.count, sizeof(*store.keys), compare_keys);

    store.compacted = rng_chance(rng, 1, 4) ? 2 * STRIDE : 0;
    if (rng_chance(rng, 1, 2)) add_changed_values(history);

    /* The rest of the history is of deleted keys, or of rewrites of one key or of any. */
    bool has_deleted = rng_chance(rng, 1, 3);
    size_t hot = rng_chance(rng, 1, 2) ? rng_below(rng, store.count) : SIZE_MAX;
    while (store.history < history) {
        struct key *key = &store.keys[hot != SIZE_MAX ? hot : rng_below(rng, store.count)];
        key->version += !has_deleted && key->past == SAME;
        store.history += file_bytes(key, key->version);
    }
}

/* Returns the index of the first key that is not below this one. */
static size_t position_of(struct bytes key)
{
    size_t low = 0, high = store.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(bytes_from_string(store.keys[middle].name), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Answers the request, and returns the bytes of the values. */
static size_t serve(struct usage_sample *sample, const Etcdserverpb__RangeRequest *request)
{
    Mvccpb__KeyValue kvs[USAGE_SAMPLE_PAGE_KEYS], *list[USAGE_SAMPLE_PAGE_KEYS];
    Etcdserverpb__RangeResponse page = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    const struct bytes end = message_bytes(request->range_end);
    size_t first = position_of(message_bytes(request->key)), bytes = 0;
    assert_in_range(request->limit, 1, USAGE_SAMPLE_PAGE_KEYS);
    assert_true(request->serializable);

    assert_true(request->revision == 0 || request->revision >= store.compacted);

    page.count =
        end.size == 0 ? 1 : (int64_t)((key_is_open_end(end) ? store.count : position_of(end)) - first);
    page.kvs = list;
    for (; (int64_t)page.n_kvs < page.count && (int64_t)page.n_kvs < request->limit; page.n_kvs++) {
        const struct key *key = &store.keys[first + page.n_kvs];
        Mvccpb__KeyValue *kv = list[page.n_kvs] = &kvs[page.n_kvs];
        mvccpb__key_value__init(kv);
        kv->key = message_binary(bytes_from_string(key->name));
        kv->version =
            request->revision == 0 ? key->version : min_int64(key->version, request->revision / STRIDE);
        kv->create_revision = STRIDE;
        kv->mod_revision = kv->version * STRIDE;
        bytes += kv->value.len = size_at(key, kv->version);
    }
    usage_sample_add(sample, &page);
    return bytes;
}

/* Returns the finding for the store in a file that fills the quota, after at most so many requests. */
static struct model_finding diagnose(size_t requests)
{
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].size = FILE_MIB;
        told[i].in_use = (int64_t)((store.live + store.history) / MIB);
    }
    refresh(model);
    assert_true(model->wants_usage);

    struct usage_sample *sample = usage_sample_new((uint64_t)told[0].in_use * MIB, store.compacted);
    size_t bytes = 0, last = 0;
    for (const Etcdserverpb__RangeRequest *request;
         requests-- > 0 && (request = usage_sample_next(sample)) != NULL;)
        bytes += last = serve(sample, request);
    assert_true(bytes - last < USAGE_SAMPLE_BYTES_MAX);
    const struct usage usage = usage_sample_result(sample);
    usage_sample_free(sample);

    tell_usage(model, usage.bytes, usage.history_bytes);
    refresh(model);
    const struct model_finding finding = model->findings[0];
    model_free(model);
    return finding;
}

static bool is(const struct model_finding *finding, const char *code)
{
    return strcmp(finding->code, code) == 0;
}

/* Whatever the sample has seen, the finding is true or a guess, and only a true one discards history. */
static void check_truth(uint64_t seed, const struct model_finding *finding)
{
    double free_pages = FILE_MIB * (double)MIB - store.live - store.history;
    bool is_true = is(finding, "no-space.history")      ? store.history > 5 * MIB
                   : is(finding, "no-space.free-pages") ? free_pages > 9 * MIB
                   : is(finding, "no-space")            ? store.live > 40 * MIB
                                             : is(finding, "no-space.unmeasured") && finding->is_guess &&
                                                   strcmp(finding->command, "du") == 0;
    if (!is_true)
        fail_msg("seed %d: %s, with %.0f bytes live and %.0f of history", (int)seed, finding->code,
                 store.live, store.history);
}

static void the_cause_of_a_full_quota_is_measured_or_left_open(void **state)
{
    (void)state;
    static const double live_parts[] = {0.02, 0.1, 0.3, 0.6, 0.97, 0.999}, free_parts[] = {0, 0, 0.05, 0.5};
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        rng_init(&store.rng, seed);
        double free_part = free_parts[rng_below(&store.rng, ARRAY_COUNT(free_parts))],
               in_use = (1 - free_part) * 99 * MIB;
        double live_part = live_parts[rng_below(&store.rng, ARRAY_COUNT(live_parts))];
        draw_store(live_part * in_use, (1 - live_part) * in_use);

        const struct model_finding hasty = diagnose(rng_below(&store.rng, 2) * 40),
                                   finding = diagnose(SIZE_MAX);
        check_truth(seed, &hasty);
        check_truth(seed, &finding);

        /* Where a sample can tell, it must. */
        const char *expected = live_part <= 0.1                      ? "no-space.history"
                               : free_part > 0.3 && live_part >= 0.6 ? "no-space.free-pages"
                               : live_part > 0.9 && !store.is_skewed ? "no-space"
                                                                     : finding.code;
        if (!is(&finding, expected)) fail_msg("seed %d: %s instead of %s", (int)seed, finding.code, expected);
    }
}

/* Each member is full or has room, may hold the alarm, and may be out of reach, as behind a tunnel. */
static void an_alarm_is_judged_by_the_member_that_holds_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        rng_init(&store.rng, seed);
        struct model *model = new_cluster();
        size_t holder = rng_below(&store.rng, MEMBERS);
        bool is_tunnel = rng_chance(&store.rng, 2, 3), sees_full = false;
        size_t reached = rng_below(&store.rng, MEMBERS);
        char alarm[64];
        snprintf(alarm, sizeof(alarm), "memberID:%zu alarm:NOSPACE ", holder + 1);
        for (size_t i = 0; i < MEMBERS; i++) {
            told[i].error = alarm;
            told[i].read = MILLISECOND;
            told[i].size = rng_chance(&store.rng, 1, 3) ? FILE_MIB : 4;
            told[i].in_use = 3;
            if (is_tunnel && i != reached) {
                told[i].failure = MODEL_OTHER_TROUBLE;
                told[i].read = 0;
            } else {
                sees_full |= told[i].size == FILE_MIB;
            }
        }
        for (int i = 0; i < 3; i++) refresh(model);

        const struct model_finding *finding = &model->findings[0];
        assert_null(model->broken);
        if (sees_full) {
            assert_string_equal(finding->id, "no-space");
            assert_non_null(strstr(finding->command, "defrag"));
        } else {
            assert_first(model, !is_tunnel || holder == reached ? "alarm-left" : "no-space.unseen");
            assert_int_equal(strstr(finding->text, "was not checked") != NULL,
                             is_tunnel && holder == reached);
        }
        bool may_disarm = !sees_full && (!is_tunnel || holder == reached);
        assert_int_equal(strstr(finding->command, "alarm disarm") != NULL, may_disarm);
        assert_int_equal(strstr(finding->advice, "--local defrag") != NULL, is_tunnel && !may_disarm);
        model_free(model);
    }
}

static void history_is_read_where_the_live_keys_are_too_many_to_read(void **state)
{
    (void)state;
    rng_init(&store.rng, 1);
    store.count = 0;
    store.live = store.history = 0;
    store.compacted = 0;
    add_group("/pods/", 3000, 30.0 * MIB, KEYS_MAX);
    qsort(store.keys, store.count, sizeof(*store.keys), compare_keys);
    for (struct key *key = store.keys; key < store.keys + store.count; key++) {
        key->version = 3;
        store.history += history_of(key);
    }
    const struct model_finding finding = diagnose(1000);
    assert_string_equal(finding.code, "no-space.history");
}

static void hashes_are_compared_at_one_revision_while_clients_write(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].lost_writes = 3;
    told[1].applied -= 3;
    refresh(model);
    assert_string_equal(facts_own(model->facts, FACTS_CLUSTER, F_HASH_REVISION)->text, "997");
    refresh(model);
    assert_string_equal(facts_own(model->facts, FACTS_CLUSTER, F_HASH_REVISION)->text, "0");
    model_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cause_of_a_full_quota_is_measured_or_left_open),
        cmocka_unit_test(an_alarm_is_judged_by_the_member_that_holds_it),
        cmocka_unit_test(history_is_read_where_the_live_keys_are_too_many_to_read),
        cmocka_unit_test(hashes_are_compared_at_one_revision_while_clients_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
