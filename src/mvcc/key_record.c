#include "mvcc/key_record.h"

#include "base/arena.h"
#include "base/memory.h"

#include <stdlib.h>

struct history {
    uint32_t count;
    uint32_t capacity;
    /* Values at moments[0]. Earlier puts of its generation may be compacted. */
    int64_t created;
    int64_t version;
    struct key_moment moments[];
};

static struct history *record_history(const struct key_record *record)
{
    assert(key_record_kind(record) == KEY_RECORD_HISTORY);
    struct history *history;
    memcpy(&history, key_record_tail(record), sizeof(history));
    return history;
}

static struct key_record *allocate(struct arena *arena, enum key_record_kind kind, struct bytes key,
                                   struct key_moment newest)
{
    enum { NARROW_MAX = (1 << KEY_RECORD_NARROW_BITS) - 1 };
    assert(key.size <= MVCC_KEY_MAX);
    const struct key_record_wide wide = {newest.sub & ~KEY_TOMBSTONE, (uint32_t)key.size};
    bool is_wide = wide.sub > NARROW_MAX || wide.key_size > NARROW_MAX;

    size_t size = sizeof(struct key_record) + is_wide * sizeof(wide) + key_record_tail_size(kind) + key.size;
    struct key_record *record = arena == NULL ? mem_alloc(size) : arena_alloc(arena, size);
    *record = (struct key_record){.main = newest.main,
                                  .kind = kind & 3,
                                  .is_tombstone = key_moment_tombstone(&newest),
                                  .is_wide = is_wide,
                                  .sub = wide.sub & NARROW_MAX,
                                  .key_size = wide.key_size & NARROW_MAX};
    if (is_wide) *record->wide = wide;
    bytes_copy(key_record_tail(record) + key_record_tail_size(kind), key);
    return record;
}

struct key_record *key_record_new(struct arena *arena, struct bytes key, struct key_moment moment,
                                  int64_t created, int64_t version)
{
    bool fresh = (moment.sub & KEY_TOMBSTONE) != 0 || (version == 1 && created == moment.main);
    struct key_record *record = allocate(arena, fresh ? KEY_RECORD_FRESH : KEY_RECORD_AGED, key, moment);
    if (!fresh) {
        memcpy(key_record_tail(record), &created, sizeof(created));
        memcpy(key_record_tail(record) + sizeof(created), &version, sizeof(version));
    }
    return record;
}

struct key_record *key_record_copy(const struct key_record *record)
{
    assert(key_record_kind(record) != KEY_RECORD_HISTORY);
    struct bytes key = key_record_key(record);
    return mem_dup(record, (size_t)(key.data + key.size - (const uint8_t *)record));
}

static size_t history_size(uint32_t capacity)
{
    return sizeof(struct history) + capacity * sizeof(struct key_moment);
}

/* Accepts NULL. */
static struct history *resize_history(struct history *history, uint32_t capacity)
{
    history =
        mem_resize(history, history == NULL ? 0 : history_size(history->capacity), history_size(capacity));
    history->capacity = capacity;
    return history;
}

void key_record_free(struct key_record *record)
{
    if (key_record_kind(record) == KEY_RECORD_HISTORY)
        mem_release(record_history(record), history_size(record_history(record)->capacity));
    free(record);
}

void key_record_past(const struct key_record *record, struct key_past *past)
{
    if (key_record_kind(record) == KEY_RECORD_HISTORY) {
        const struct history *history = record_history(record);
        *past = (struct key_past){
            history->moments, history->count, history->created, history->version, {0, 0, 0}};
        return;
    }
    uint32_t sub = record->is_wide ? record->wide->sub : record->sub;
    past->single = (struct key_moment){record->main, sub | (record->is_tombstone ? KEY_TOMBSTONE : 0), 0};
    past->moments = &past->single;
    past->count = 1;
    past->created = record->main;
    past->version = 1;
    if (key_record_kind(record) == KEY_RECORD_AGED) {
        memcpy(&past->created, key_record_tail(record), sizeof(past->created));
        memcpy(&past->version, key_record_tail(record) + sizeof(past->created), sizeof(past->version));
    }
}

struct mvcc_revision key_record_newest(const struct key_record *record)
{
    struct key_past past;
    key_record_past(record, &past);
    return key_moment_revision(&past.moments[past.count - 1]);
}

uint32_t key_past_until(const struct key_past *past, int64_t at)
{
    uint32_t low = 0, high = past->count;
    if (past->moments[high - 1].main <= at) return high;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (past->moments[middle].main <= at)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int64_t key_past_created(const struct key_past *past, uint32_t i)
{
    uint32_t start = past->moments[i].start;
    return start == 0 ? past->created : past->moments[start].main;
}

static int64_t key_past_version(const struct key_past *past, uint32_t i)
{
    uint32_t start = past->moments[i].start;
    return (int64_t)(i - start) + (start == 0 ? past->version : 1);
}

uint32_t key_past_kept(const struct key_past *past, int64_t at, uint32_t *first)
{
    uint32_t end = key_past_until(past, at);
    *first = end;
    if (end == 0) return end;
    const struct key_moment *newest = &past->moments[end - 1];
    if (key_moment_tombstone(newest) && newest->main < at) return end;
    *first = end - 1;
    /* The transaction at `at` deleted the key and put it again. A watch that starts there needs both. */
    if (end >= 2 && !key_moment_tombstone(newest) && key_moment_tombstone(newest - 1) &&
        newest[-1].main == at)
        *first = end - 2;
    return end;
}

bool key_record_find(const struct key_record *record, int64_t at, struct mvcc_entry *entry)
{
    entry->key = key_record_key(record);
    if (record->main <= at && !key_record_alive(record)) return false;
    struct key_past past;
    key_record_past(record, &past);
    uint32_t end = key_past_until(&past, at);
    if (end == 0 || key_moment_tombstone(&past.moments[end - 1])) return false;
    entry->modified = key_moment_revision(&past.moments[end - 1]);
    entry->created = key_past_created(&past, end - 1);
    entry->version = key_past_version(&past, end - 1);
    entry->is_superseded = record->main > at;
    entry->checksum = record->checksum;
    return true;
}

/* Converts the record to KEY_RECORD_HISTORY, with room for one more moment. The record may move. */
static struct history *record_grow(struct key_record **slot)
{
    struct key_record *record = *slot;
    struct history *history;
    if (key_record_kind(record) != KEY_RECORD_HISTORY) {
        struct key_past past;
        key_record_past(record, &past);
        history = resize_history(NULL, 2);
        history->count = 1;
        history->created = past.created;
        history->version = past.version;
        history->moments[0] = past.single;
        *slot = allocate(NULL, KEY_RECORD_HISTORY, key_record_key(record), past.single);
        key_record_free(record);
    } else {
        history = record_history(record);
        if (history->count < history->capacity) return history;
        assert(history->capacity < UINT32_MAX / 2);
        history = resize_history(history, history->capacity * 2);
    }
    memcpy(key_record_tail(*slot), &history, sizeof(history));
    return history;
}

uint32_t key_moment_pack(struct mvcc_revision revision, bool tombstone)
{
    assert(revision.main > 0 && revision.sub >= 0 && revision.sub <= MVCC_SUB_MAX);
    return (uint32_t)revision.sub | (tombstone ? KEY_TOMBSTONE : 0);
}

void key_record_append(struct key_record **slot, struct mvcc_revision revision, bool tombstone)
{
    assert(mvcc_revision_compare(key_record_newest(*slot), revision) < 0);
    struct history *history = record_grow(slot);
    const struct key_moment *last = &history->moments[history->count - 1];
    uint32_t start = key_moment_tombstone(last) ? history->count : last->start;
    history->moments[history->count++] =
        (struct key_moment){revision.main, key_moment_pack(revision, tombstone), start};
    (*slot)->main = revision.main;
    (*slot)->is_tombstone = tombstone;
}

void key_record_trim(struct key_record **slot, uint32_t drop)
{
    struct key_past past;
    key_record_past(*slot, &past);
    assert(drop > 0 && drop < past.count);
    int64_t created = key_past_created(&past, drop), version = key_past_version(&past, drop);
    if (past.count - drop == 1) {
        struct key_record *record =
            key_record_new(NULL, key_record_key(*slot), past.moments[drop], created, version);
        record->checksum = (*slot)->checksum;
        key_record_free(*slot);
        *slot = record;
        return;
    }
    struct history *history = record_history(*slot);
    history->count -= drop;
    history->created = created;
    history->version = version;
    memmove(history->moments, history->moments + drop, history->count * sizeof(history->moments[0]));
    for (uint32_t i = 0; i < history->count; i++) {
        struct key_moment *moment = &history->moments[i];
        moment->start = moment->start > drop ? moment->start - drop : 0;
    }
    if (history->capacity / 2 >= history->count) {
        history = resize_history(history, history->count);
        memcpy(key_record_tail(*slot), &history, sizeof(history));
    }
}

uint64_t key_record_verify(const struct key_record *record)
{
    struct key_past past;
    key_record_past(record, &past);
    assert(past.count >= 1);
    if (key_record_kind(record) == KEY_RECORD_HISTORY) {
        assert(past.count >= 2 && record_history(record)->capacity >= past.count);
        assert(past.moments[past.count - 1].main == record->main &&
               key_moment_tombstone(&past.moments[past.count - 1]) == record->is_tombstone);
    }
    assert(past.moments[0].start == 0);
    for (uint32_t i = 1; i < past.count; i++) {
        const struct key_moment *moment = &past.moments[i];
        assert(mvcc_revision_compare(key_moment_revision(moment - 1), key_moment_revision(moment)) < 0);
        assert(moment->start == (key_moment_tombstone(moment - 1) ? i : moment[-1].start));
    }
    return past.count;
}
