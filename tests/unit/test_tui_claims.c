/* Compares what the lists of keys, versions and events claim with the store, while a user acts at random and answers
 * are slow, refused or cut off. When the faults end, each list must become complete. The argument is the number of seeds. */
#include "base/array.h"
#include "base/duration.h"
#include "tests/unit/history_store.h"
#include "tui/data/key_changes.h"
#include "tui/data/keyspace.h"
#include "tui/data/stream.h"
#include "tui/data/version_cursor.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { STEPS = 250, HEIGHT = 20, ROUNDS_MAX = 5000 };

static uint64_t seeds = 12, seed;

#define CHECK(condition)                                                                                     \
    do {                                                                                                     \
        if (!(condition)) fail_msg("seed %" PRIu64 ": %s", seed, #condition);                                \
    } while (0)

static const struct choice {
    const char *typed, *with, *without;
} filters[] = {{"", "", "?"},          {"rare", "rare", "?"}, {"77", "77", "?"},
               {"/1/ !5", "/1/", "5"}, {"b/", "b/", "?"},     {"zzz", "zzz", "?"}};

static const struct choice *draw_filter(struct history_store *store)
{
    return &filters[rng_chance(&store->rng, 1, 3) ? 0 : rng_below(&store->rng, ARRAY_COUNT(filters))];
}

static bool passes(const struct choice *filter, int key, struct bytes value)
{
    const char *name = history_store_key(key);
    return strstr(name, filter->without) == NULL &&
           (strstr(name, filter->with) != NULL || bytes_find(value, bytes_from_string(filter->with)) != NULL);
}

static bool is_named(struct bytes name, int key)
{
    return bytes_equal(name, bytes_from_string(history_store_key(key)));
}

static void serve_all(struct history_store *store)
{
    for (size_t round = 0; history_store_serve(store); round++) CHECK(round < ROUNDS_MAX);
}

/* ---- Streams ---- */

enum { WATCHED_KEYS = 2500 };

/* A row of a stream also has the revision, the size and the old value. */
static bool row_matches(const struct choice *filter, const struct change *change)
{
    if (change->key >= WATCHED_KEYS) return false;
    struct buf row = {0};
    buf_printf(&row, "%s %" PRId64 " ", history_store_key(change->key), change->revision);
    if (change->version > 0) buf_printf(&row, "%s ", units_bytes((double)change->value.size).text);
    if (change->version > 0) buf_append_bytes(&row, change->value);
    buf_append_byte(&row, ' ');
    if (change->version != 1) buf_append_bytes(&row, change->before->value);

    bool is_in =
        strstr(buf_string(&row), filter->with) != NULL && strstr(buf_string(&row), filter->without) == NULL;
    buf_deinit(&row);
    return is_in;
}

/* Each row is judged once for each filter, because the whole window is checked after every step. */
static enum verdict { UNJUDGED, SHOWN, HIDDEN } verdicts[ARRAY_COUNT(filters)][STORE_CHANGES_MAX];

static bool is_shown(const struct history_store *store, const struct choice *filter,
                     const struct change *change)
{
    enum verdict *verdict = &verdicts[filter - filters][change - store->changes];
    if (*verdict == UNJUDGED) *verdict = row_matches(filter, change) ? SHOWN : HIDDEN;
    return *verdict == SHOWN;
}

/* Between its ends, the window has exactly the events that match, but for those that a gap stands for. */
static void check_window(const struct history_store *store, const struct stream *stream,
                         const struct choice *filter)
{
    const struct event_queue *events = &stream->window.events;
    struct position at = {0, 0}, from = events->begin;
    size_t row = 0;
    for (const struct change *change = store->changes; change < store->changes + store->count; change++) {
        if (change->key >= WATCHED_KEYS) continue;
        at = (struct position){change->revision, change->revision == at.revision ? at.event + 1 : 0};
        for (; row < events->count && event_queue_at(events, row)->kind == STREAM_GAP &&
               !position_is_before(at, event_queue_at(events, row)->at);
             row++) {
            from = event_queue_at(events, row)->end;
            CHECK(from.revision <= store->compacted);
        }
        if (position_is_before(at, from) || !position_is_before(at, events->end) ||
            !is_shown(store, filter, change))
            continue;

        CHECK(row < events->count);
        const struct stream_event *event = event_queue_at(events, row++);
        CHECK(event->after.mod_revision == change->revision && is_named(buf_bytes(&event->key), change->key));
    }
    for (; row < events->count; row++) CHECK(event_queue_at(events, row)->kind == STREAM_GAP);
    CHECK(events->count <= STREAM_EVENTS_MAX + 1 && events->bytes <= STREAM_BYTES_MAX + 5 * STREAM_VALUE_MAX);
    CHECK(events->end.revision <= store->revision + 1);

    /* Whoever says "no match" has searched all that the stream has covered. */
    if (stream_completeness(stream).state == COMPLETENESS_COMPLETE && events->count == 0)
        CHECK(events->begin.revision <= stream->window.origin || events->begin.revision <= store->compacted);
}

static void use_stream(struct history_store *store, struct stream *stream, const struct choice **filter)
{
    struct stream_window *window = &stream->window;
    uint64_t action = rng_below(&store->rng, 12);
    if (action < 5)
        stream_window_move(window, (long)rng_below(&store->rng, 3000) / (action < 2 ? 100 : 1) *
                                       (action % 2 ? 1 : -1));
    if (action == 5) stream_window_go_to_start(window);
    if (action == 6) stream_window_go_to_end(window);
    if (action == 7) stream_pause(stream, !window->is_paused);
    if (action == 8) *filter = draw_filter(store);
    if (action > 8) stream_retry(stream);
    stream_window_show(window, (*filter)->typed, HEIGHT);
}

static void disturb_stream(struct history_store *store, const struct stream_window *window)
{
    const struct stream_event *selected = stream_window_selected(window);
    bool stands = selected != NULL && (window->is_pinned || window->is_paused) && window->rows_to_climb == 0;
    struct position at = stands ? selected->at : (struct position){0, 0};
    if (rng_chance(&store->rng, 1, 4)) history_store_write(store);
    if (rng_chance(&store->rng, 1, 100)) history_store_compact(store);
    history_store_serve(store);

    if (stands)
        CHECK(window->events.count > 0 && memcmp(&stream_window_selected(window)->at, &at, sizeof(at)) == 0);
}

/* Scrolls until the selection stays where it is. */
static void scroll_through(struct history_store *store, struct stream *stream, const struct choice *filter,
                           long rows)
{
    struct stream_window *window = &stream->window;
    struct position at = {-1, 0};
    for (size_t rests = 0, round = 0; rests < 2; round++) {
        CHECK(round < ROUNDS_MAX);
        stream_window_move(window, rows);
        serve_all(store);
        check_window(store, stream, filter);
        CHECK(stream_completeness(stream).state == COMPLETENESS_COMPLETE);

        struct position now = window->events.count > 0 ? stream_window_selected(window)->at : at;
        rests = memcmp(&now, &at, sizeof(at)) == 0 ? rests + 1 : 0;
        at = now;
    }
}

static void a_stream_is_a_window_onto_the_history(void **state)
{
    (void)state;
    for (seed = 0; seed < seeds; seed++) {
        struct history_store *store = history_store_new(seed);
        const struct choice *filter = filters;
        memset(verdicts, 0, sizeof(verdicts));
        store->large_permille = seed % 3 == 0 ? 2 : seed % 25 == 1 ? 100 : 0;
        for (int i = 0; i < 10; i++) history_store_write(store);
        struct stream *stream =
            stream_new(BYTES_LITERAL("/"), bytes_from_string(history_store_key(WATCHED_KEYS)),
                       seed % 2 == 0 ? 0 : (int64_t)rng_below(&store->rng, (uint64_t)store->revision));
        stream_start(stream, &store->feeds);
        for (int step = 0; step < STEPS; step++) {
            if (rng_chance(&store->rng, 1, 3))
                use_stream(store, stream, &filter);
            else
                disturb_stream(store, &stream->window);
            check_window(store, stream, filter);
        }

        store->is_faulty = false;
        stream_retry(stream);
        stream_pause(stream, false);
        serve_all(store);
        scroll_through(store, stream, filter, -900);
        CHECK(stream->window.events.begin.revision <= (store->compacted > 1 ? store->compacted : 1));
        scroll_through(store, stream, filter, 900);
        CHECK(!stream->window.is_pinned && !position_is_before(stream->window.events.end, stream->feed.next));
        stream_free(stream);
        history_store_free(store);
    }
}

static void refresh(const struct history_store *store, struct stream *stream, bool is_seen)
{
    static struct model model;
    model.now = stream->budget->ticked + SECOND;
    model.revision = store->revision;
    watch_budget_tick(stream->budget, &model);
    stream_pace(stream, is_seen);
}

/* At any rate of writes, a stream that is held shows the complete history. One that is not ends at the last change. */
static void a_sampled_stream_is_complete_when_it_is_held(void **state)
{
    size_t samples = 0;
    (void)state;
    for (seed = 0; seed < seeds; seed++) {
        struct history_store *store = history_store_new(seed);
        struct watch_budget budget = {0};
        memset(verdicts, 0, sizeof(verdicts));
        store->large_permille = seed % 3 == 0 ? 20 : 0;
        store->is_faulty = false;
        struct stream *stream =
            stream_new(BYTES_LITERAL("/"), bytes_from_string(history_store_key(WATCHED_KEYS)), 0);
        struct stream_window *window = &stream->window;
        stream->budget = &budget;
        stream_start(stream, &store->feeds);
        stream_window_show(window, filters->typed, HEIGHT);

        for (int step = 0; step < STEPS; step++) {
            uint64_t action = rng_below(&store->rng, 20);
            struct position pause = window->paused_at;
            bool is_past_pause = window->is_paused && position_is_before(pause, stream->recent.end);
            if (action < 4) refresh(store, stream, action > 0);
            if (action == 4) stream_pause(stream, !window->is_paused);
            if (action == 5) stream_window_move(window, (long)rng_below(&store->rng, 60) - 30);
            if (action == 6 || action == 7) stream_window_go_to_end(window);
            if (action > 7) disturb_stream(store, window);
            if (stream_is_held(stream)) stream_make_whole(stream);
            if (!window->has_holes) check_window(store, stream, filters);
            if (is_past_pause && window->is_paused) CHECK(!position_is_before(pause, window->paused_at));
            samples += stream->feed.is_sample && window->has_holes;
        }

        stream_pause(stream, false);
        stream_window_go_to_end(window);
        for (int second = 0; second < 200; second++) {
            refresh(store, stream, true);
            serve_all(store);
        }
        CHECK(!stream->sampler.is_sampling && window->events.end.revision == store->revision + 1);
        stream_free(stream);
        history_store_free(store);
    }
    assert_true(samples > 0);
}

/* While the connection is broken, the changes pile up. Reading them would show old ones, and then none for a while. */
static void an_automatic_stream_goes_on_at_the_present_after_a_break(void **state)
{
    (void)state;
    struct history_store *store = history_store_new(1);
    struct watch_budget budget = {0};
    store->is_faulty = false;
    struct stream *stream = stream_new(BYTES_LITERAL("/"), BYTES_LITERAL("0"), 0);
    stream->budget = &budget;
    stream_start(stream, &store->feeds);
    refresh(store, stream, true);
    serve_all(store);

    store->watches[0].is_created = false;
    watch_feed_break(&stream->feed);
    for (int64_t broken_at = store->revision; store->revision < broken_at + 3000;) history_store_write(store);
    uint64_t before = stream->count;
    serve_all(store);
    assert_int_equal(stream->count, before);

    for (int64_t sampled_at = store->revision; store->revision == sampled_at;) history_store_write(store);
    serve_all(store);
    assert_true(stream->count > before);
    stream_free(stream);
    history_store_free(store);
}

static void a_late_status_does_not_make_a_busy_cluster_calm(void **state)
{
    (void)state;
    struct model *model = model_new(SECOND);
    struct watch_budget budget = {0};
    model_add_endpoint(model, "http://h:2379");
    for (int second = 1; second <= 5; second++) {
        model->now = second * SECOND;
        if (second != 2 && second != 4) {
            model->members[0]->status.answered = model->now;
            model->revision = 500 * second;
        }
        watch_budget_tick(&budget, model);
        assert_int_equal(budget.knows_rate, second > 2);
        assert_true(second <= 2 || budget.rate == 500);
    }
    model_free(model);
}

static void catching_up_does_not_count_as_a_rate(void **state)
{
    (void)state;
    struct history_store *store = history_store_new(1);
    store->is_faulty = false;
    for (int i = 0; i < 100; i++) history_store_write(store);
    struct stream *stream = stream_new(BYTES_LITERAL("/"), BYTES_LITERAL("0"), 1);
    stream_start(stream, &store->feeds);
    serve_all(store);
    stream_tick(stream, 1);
    assert_true(stream->count > 0 && stream_rate(stream) < 0);
    stream_tick(stream, 1);
    assert_true(stream_rate(stream) == 0);
    stream_free(stream);
    history_store_free(store);
}

/* ---- The tree and its searches ---- */

static enum completeness_state best_state(const struct history_store *store)
{
    return store->access.is_limited && store->access.range_count == 0 ? COMPLETENESS_REFUSED
                                                                      : COMPLETENESS_COMPLETE;
}

struct tree {
    struct history_store *store;
    struct keyspace *keyspace;
    const struct choice *filter;
    struct arena *arena;
    struct key_answer late[16]; /* answers on their way */
    size_t late_count;
    int64_t cursor; /* the revision that is shown; 0: the present */
};

static bool belongs_in_tree(const struct tree *tree, int key)
{
    const struct change *last =
        tree->cursor != 0 ? history_store_at(tree->store, key, tree->cursor) : tree->store->newest[key];
    return last != NULL && last->version > 0 && history_store_is_readable(tree->store, key) &&
           passes(tree->filter, key, keyspace_searches_values(tree->keyspace) ? last->value : BYTES_EMPTY);
}

/* Each key is a row, or is in a closed directory, and there are no other rows. */
static void check_tree(const struct tree *tree, bool with_counts)
{
    int key = 0;
    for (size_t row = 0; row < keyspace_row_count(tree->keyspace); row++) {
        CHECK(keyspace_row(tree->keyspace, row)->kind == KEY_ROW_NODE);
        const struct key_node *node = keyspace_row(tree->keyspace, row)->node;
        if (node->is_open) continue;
        int64_t count = 0;
        for (; key < STORE_KEYS; key++) {
            if (!belongs_in_tree(tree, key)) continue;
            if (!bytes_starts_with(bytes_from_string(history_store_key(key)), key_node_path(node))) break;
            count++;
        }
        CHECK(count > 0 && (!with_counts || !node->is_directory || node->count == count));
    }
    for (; key < STORE_KEYS; key++) CHECK(!belongs_in_tree(tree, key));
}

/* Returns false if nothing is asked. */
static bool answer_tree(struct tree *tree)
{
    struct key_request request;
    if (tree->late_count == 0) arena_reset(tree->arena);
    while (tree->late_count < 16 && keyspace_next(tree->keyspace, &request))
        tree->late[tree->late_count++] = history_store_read(tree->store, &request, tree->arena);
    if (tree->late_count == 0) return false;

    struct key_answer *answer = &tree->late[rng_below(&tree->store->rng, tree->late_count)];
    keyspace_answer(tree->keyspace, answer);
    *answer = tree->late[--tree->late_count];
    return true;
}

static void use_tree(struct tree *tree)
{
    struct history_store *store = tree->store;
    size_t rows = keyspace_row_count(tree->keyspace);
    uint64_t action = rng_below(&store->rng, 13);
    if (action == 12) {
        bool is_now = rng_chance(&store->rng, 1, 3);
        tree->cursor = is_now ? 0 : 1 + (int64_t)rng_below(&store->rng, (uint64_t)store->revision);
        keyspace_set_revision(tree->keyspace, tree->cursor);
    }
    if (action == 0) history_store_write(store);
    if (action == 1) history_store_limit(store);
    if (action == 1 || action == 2) keyspace_reload(tree->keyspace);
    if (action == 3) keyspace_retry(tree->keyspace);
    if (action == 4) {
        tree->filter = draw_filter(store);
        if (tree->filter == &filters[1])
            keyspace_search_values(tree->keyspace, tree->filter->typed, &(struct value_options){0});
        else
            keyspace_set_filter(tree->keyspace, tree->filter->typed);
    }
    if (action > 8) keyspace_set_visible(tree->keyspace, 0, STORE_KEYS, true);
    if (action < 5 || action > 8 || rows == 0) return;

    const struct key_row *row = keyspace_row(tree->keyspace, rng_below(&store->rng, rows));
    if (row->kind == KEY_ROW_NODE) keyspace_open(tree->keyspace, row->node, !row->node->is_open);
}

/* The time cursor moves at random, so this also checks that the tree equals `get --rev`. */
static void a_complete_tree_has_every_readable_key(void **state)
{
    (void)state;
    for (seed = 0; seed < seeds; seed++) {
        struct history_store *store = history_store_new(seed);
        struct tree tree = {.store = store,
                            .keyspace = keyspace_new(&store->access),
                            .filter = filters,
                            .arena = arena_new()};
        for (uint64_t i = 0; i < seed % 10; i++) history_store_write(store);
        for (int step = 0; step < STEPS; step++) {
            if (rng_chance(&store->rng, 1, 5) || !answer_tree(&tree)) use_tree(&tree);
            enum completeness_state claim = keyspace_completeness(tree.keyspace, store->revision, HOUR).state;
            if (claim == COMPLETENESS_COMPLETE) check_tree(&tree, false);
            /* "Reading" means that it goes on by itself. */
            if (claim == COMPLETENESS_READING && !answer_tree(&tree))
                CHECK(keyspace_completeness(tree.keyspace, store->revision, HOUR).state !=
                      COMPLETENESS_READING);
        }

        store->is_faulty = false;
        keyspace_reload(tree.keyspace);
        while (answer_tree(&tree) || keyspace_set_visible(tree.keyspace, 0, 2UL * STORE_KEYS, true) ||
               answer_tree(&tree))
            continue;
        CHECK(keyspace_completeness(tree.keyspace, store->revision, HOUR).state == best_state(store));
        check_tree(&tree, true);
        keyspace_free(tree.keyspace);
        arena_free(tree.arena);
        history_store_free(store);
    }
}

static struct key_change_counts changes_in(const struct history_store *store, struct bytes prefix,
                                           int64_t since)
{
    struct key_change_counts counts = {0};
    for (int key = 0; key < STORE_KEYS; key++) {
        const struct change *now = store->newest[key], *then = history_store_at(store, key, since);
        if (now == NULL || now->version == 0 || !history_store_is_readable(store, key)) continue;
        if (!bytes_starts_with(bytes_from_string(history_store_key(key)), prefix)) continue;

        bool has_survived = true;
        for (const struct change *change = now; change != then; change = change->before)
            has_survived &= change->version > 1;
        bool existed = then != NULL && then->version > 0;
        counts.added += !has_survived && !existed;
        counts.recreated += !has_survived && existed;
        counts.changed += has_survived && now != then;
        counts.unchanged += now == then;
    }
    return counts;
}

static void the_changes_since_a_revision_add_up(void **state)
{
    (void)state;
    for (seed = 0; seed < seeds; seed++) {
        struct history_store *store = history_store_new(seed);
        struct arena *arena = arena_new();
        struct key_changes changes = {0};
        store->is_faulty = false;
        for (int i = 0; i < 10; i++) history_store_write(store);
        if (seed % 2 == 0) history_store_limit(store);

        /* All keys, a directory, and one key. */
        const char *key = history_store_key((int)rng_below(&store->rng, (uint64_t)store->keys));
        const struct bytes paths[] = {BYTES_EMPTY, bytes_of(key, strlen("/a/")), bytes_from_string(key)};
        key_changes_reset(&changes, 1 + (int64_t)rng_below(&store->rng, (uint64_t)store->revision));
        for (size_t i = 0; i < 3; i++) key_changes_want(&changes, paths[i], i < 2);
        for (struct key_request request; key_changes_next(&changes, &store->access, &request);) {
            const struct key_answer answer = history_store_read(store, &request, arena);
            key_changes_answer(&changes, &store->access, &answer);
        }

        for (size_t i = 0; i < 3; i++) {
            const struct key_change *found = key_changes_find(&changes, paths[i], i < 2);
            struct key_change_counts expected = changes_in(store, paths[i], changes.revision);
            /* A single key is in the tree only if it existed, so its past is not read. */
            if (i == 2) expected.added += expected.recreated;
            CHECK(i == 2 || found->counts.recreated == expected.recreated);
            CHECK(found->state == KEY_CHANGE_KNOWN && found->counts.added == expected.added);
            CHECK(found->counts.changed == expected.changed && found->counts.unchanged == expected.unchanged);
        }
        key_changes_deinit(&changes);
        arena_free(arena);
        history_store_free(store);
    }
}

/* ---- Versions ---- */

static void answer_cursor(struct history_store *store, struct version_cursor *cursor)
{
    struct arena *arena = arena_new();
    struct key_request request;
    do {
        version_cursor_refresh(cursor);
        for (size_t round = 0; version_cursor_next(cursor, &request); round++) {
            struct key_answer answer = history_store_read(store, &request, arena);
            version_cursor_answer(cursor, &answer);
            CHECK(round < ROUNDS_MAX);
        }
    } while (cursor->has_failed);
    CHECK(version_cursor_completeness(cursor).state == COMPLETENESS_COMPLETE);
    arena_free(arena);
}

static void a_step_leads_to_the_neighbouring_version(void **state)
{
    (void)state;
    for (seed = 0; seed < seeds; seed++) {
        struct history_store *store = history_store_new(seed);
        struct version_cursor cursor = {.steps = 0};
        store->keys = 30;
        while (store->revision < 1000) history_store_write(store);
        const struct change *at = &store->changes[rng_below(&store->rng, store->count)];
        version_cursor_open(&cursor, bytes_from_string(history_store_key(at->key)), at->revision, NULL, NULL);
        answer_cursor(store, &cursor);

        for (int step = 0; step < 60; step++) {
            bool goes_back = rng_chance(&store->rng, 1, 2);
            version_cursor_step(&cursor, goes_back ? -1 : 1);
            answer_cursor(store, &cursor);
            const struct change *now = history_store_at(store, at->key, cursor.shown.mod_revision),
                                *newest = store->newest[at->key];
            CHECK(now->revision == cursor.shown.mod_revision && now->version == cursor.shown.version);
            CHECK(bytes_equal(now->value, buf_bytes(&cursor.shown.value)));
            CHECK(now->version == 1 || cursor.before.mod_revision == now->before->revision);

            if (goes_back)
                CHECK(now == (at->version == 1 ? at : at->before));
            else if (at->version > 0)
                CHECK(at == newest ? now == at : now->before == at);
            else
                CHECK(newest->version == 0 ? now == at : now->version == 1 && now->revision > at->revision);
            at = now;
        }
        version_cursor_deinit(&cursor);
        history_store_free(store);
    }
}

int main(int count, char **arguments)
{
    if (count > 1) seeds = strtoull(arguments[1], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stream_is_a_window_onto_the_history),
        cmocka_unit_test(a_sampled_stream_is_complete_when_it_is_held),
        cmocka_unit_test(an_automatic_stream_goes_on_at_the_present_after_a_break),
        cmocka_unit_test(a_complete_tree_has_every_readable_key),
        cmocka_unit_test(a_late_status_does_not_make_a_busy_cluster_calm),
        cmocka_unit_test(catching_up_does_not_count_as_a_rate),
        cmocka_unit_test(the_changes_since_a_revision_add_up),
        cmocka_unit_test(a_step_leads_to_the_neighbouring_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
