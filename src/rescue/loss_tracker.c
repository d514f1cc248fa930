#include "rescue/loss_tracker.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/list.h"

#include <stdlib.h>

#define SETTLED RESCUE_DOUBTS

struct loss_tracker_key {
    struct bytes key;
    enum rescue_doubt doubt;
    bool is_alive;
    UT_hash_handle hh;
};

void loss_tracker_deinit(struct loss_tracker *tracker)
{
    HASH_CLEAR(hh, tracker->keys);
}

static struct loss_tracker_key *find(const struct loss_tracker *tracker, struct bytes key)
{
    struct loss_tracker_key *found;
    HASH_FIND(hh, tracker->keys, key.data, key.size, found);
    return found;
}

void loss_tracker_mark(struct loss_tracker *tracker, struct bytes key, enum rescue_doubt doubt)
{
    if (key.size == 0) return;
    struct loss_tracker_key *marked = find(tracker, key);
    if (marked == NULL) {
        marked = arena_zalloc(tracker->outcome->arena, sizeof(*marked));
        marked->key = arena_copy(tracker->outcome->arena, key);
        HASH_ADD_KEYPTR(hh, tracker->keys, marked->key.data, marked->key.size, marked);
    }
    marked->doubt = doubt;
}

bool loss_tracker_is_untouched(const struct loss_tracker *tracker, struct bytes key)
{
    return find(tracker, key) == NULL;
}

bool loss_tracker_is_guessed(const struct loss_tracker *tracker, struct bytes key)
{
    const struct loss_tracker_key *marked = find(tracker, key);
    return marked != NULL && marked->doubt == RESCUE_KEY_GUESSED;
}

void loss_tracker_add_loss(struct loss_tracker *tracker, enum rescue_loss_kind kind, uint64_t first,
                           uint64_t last)
{
    struct rescue_outcome *outcome = tracker->outcome;
    ARRAY_ADD_IN(outcome->arena, outcome->losses.items, outcome->losses.count,
                 (struct rescue_loss){kind, first, last});
}

void loss_tracker_note(struct loss_tracker *tracker, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);

    struct rescue_outcome *outcome = tracker->outcome;
    ARRAY_ADD_IN(outcome->arena, outcome->notes.items, outcome->notes.count,
                 arena_take_text(outcome->arena, &text));
}

/* ---- marking the keys that replayed entries write ---- */

struct marking {
    struct loss_tracker *tracker;
    enum rescue_doubt doubt;
};

static bool mark_row(void *context, const struct mvcc_row *row)
{
    const struct marking *marking = context;
    loss_tracker_mark(marking->tracker, row->key, marking->doubt);
    return true;
}

/* Marks the keys that survive in a deletion's range, because the deletion was refused or its branch was not
 * taken. */
static void mark_survivors(struct loss_tracker *tracker, const struct mvcc_store *store,
                           const struct write *write)
{
    struct buf scratch = {0};
    struct mvcc_span span = mvcc_span_of(write->key, write->range_end, &scratch);
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(store), span.from, false);
    struct mvcc_entry entry;
    for (int alive; (alive = mvcc_index_next(&cursor, INT64_MAX, &entry)) >= 0;) {
        if (!span.open && bytes_compare(entry.key, span.to) >= 0) break;
        if (alive == 1) loss_tracker_mark(tracker, entry.key, RESCUE_KEY_REPLAYED);
    }
    buf_deinit(&scratch);
}

/* Whether the write has the same effect on any database that accepts it. */
static bool is_unconditional(const struct write *write)
{
    return write->condition == WRITE_ALWAYS && write->lease == 0;
}

struct error *loss_tracker_follow_entry(struct loss_tracker *tracker, struct mvcc_store *store,
                                        int64_t before, const struct write *writes, size_t count,
                                        bool is_sure)
{
    bool settles = is_sure && !tracker->follows_gap && !tracker->has_lost_rules;
    for (size_t i = 0; i < count; i++) {
        settles = settles && is_unconditional(&writes[i]);
        if (writes[i].kind == WRITE_PUT) loss_tracker_mark(tracker, writes[i].key, RESCUE_KEY_REPLAYED);
        if (writes[i].kind == WRITE_DELETE) mark_survivors(tracker, store, &writes[i]);
    }
    struct marking marking = {tracker, settles ? SETTLED : RESCUE_KEY_REPLAYED};
    return mvcc_scan(store, (struct mvcc_revision){before + 1, 0}, mvcc_revision(store), mark_row, &marking);
}

/* ---- the final list of uncertain keys ---- */

static enum rescue_doubt doubt_about(const struct loss_tracker *tracker, const struct mvcc_entry *entry)
{
    struct loss_tracker_key *marked = find(tracker, entry->key);
    if (marked != NULL) marked->is_alive = true;
    if (marked != NULL && marked->doubt != SETTLED) return marked->doubt;
    if (marked != NULL) return tracker->follows_gap ? RESCUE_KEY_OUTDATED : SETTLED;
    if (tracker->follows_gap || entry->modified.main < tracker->outdated_before) return RESCUE_KEY_OUTDATED;
    return tracker->is_unverified ? RESCUE_KEY_UNVERIFIED : SETTLED;
}

static int compare_keys(const void *a, const void *b)
{
    const struct rescue_key *first = a, *second = b;
    if (first->doubt != second->doubt) return first->doubt < second->doubt ? -1 : 1;
    return bytes_compare(first->key, second->key);
}

void loss_tracker_list(struct loss_tracker *tracker, const struct mvcc_store *store)
{
    struct rescue_outcome *outcome = tracker->outcome;
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(store), BYTES_EMPTY, true);
    struct mvcc_entry entry;
    for (int alive; (alive = mvcc_index_next(&cursor, INT64_MAX, &entry)) >= 0;) {
        enum rescue_doubt doubt = alive == 1 ? doubt_about(tracker, &entry) : SETTLED;
        if (doubt == SETTLED) continue;
        const struct rescue_key listed = {arena_copy(outcome->arena, entry.key), doubt};
        ARRAY_ADD(outcome->keys.items, outcome->keys.count, listed);
    }
    for (const struct loss_tracker_key *marked = tracker->keys; marked != NULL; marked = marked->hh.next)
        if (!marked->is_alive && marked->doubt != SETTLED)
            ARRAY_ADD(outcome->keys.items, outcome->keys.count,
                      ((struct rescue_key){marked->key, RESCUE_KEY_MISSING}));
    if (outcome->keys.count > 0)
        qsort(outcome->keys.items, outcome->keys.count, sizeof(outcome->keys.items[0]), compare_keys);
}
