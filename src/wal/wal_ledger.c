#include "wal/wal_ledger.h"

void wal_ledger_init(struct wal_ledger *ledger, struct fs *fs, const char *directory)
{
    *ledger = (struct wal_ledger){.fs = fs, .directory = directory};
    pthread_mutex_init(&ledger->lock, NULL);
}

void wal_ledger_deinit(struct wal_ledger *ledger)
{
    wal_segments_deinit(&ledger->segments);
    pthread_mutex_destroy(&ledger->lock);
}

void wal_ledger_note(struct wal_ledger *ledger, const struct wal_segment *segment)
{
    struct wal_segments *all = &ledger->segments;
    pthread_mutex_lock(&ledger->lock);
    if (all->count == 0 || all->items[all->count - 1].sequence != segment->sequence)
        wal_segments_add(all, (struct wal_segment){.sequence = segment->sequence, .index = segment->index});
    all->items[all->count - 1].digest = segment->digest;
    ledger->newest = segment->sequence;
    pthread_mutex_unlock(&ledger->lock);
}

static size_t count_before(const struct wal_segments *segments, uint64_t sequence)
{
    size_t count = 0;
    while (count < segments->count && segments->items[count].sequence < sequence) count++;
    return count;
}

void wal_ledger_release(struct wal_ledger *ledger, uint64_t sequence, struct wal_position snapshot)
{
    pthread_mutex_lock(&ledger->lock);
    error_free(wal_segments_drop_front(&ledger->segments, count_before(&ledger->segments, sequence)));
    ledger->snapshot = snapshot;
    pthread_mutex_unlock(&ledger->lock);
}

struct wal_segment wal_ledger_segment(struct wal_ledger *ledger, uint64_t sequence)
{
    struct wal_segment segment = {.sequence = WAL_NO_SEGMENT};
    pthread_mutex_lock(&ledger->lock);
    size_t position = count_before(&ledger->segments, sequence);
    if (position < ledger->segments.count) segment = ledger->segments.items[position];
    pthread_mutex_unlock(&ledger->lock);
    return segment;
}

struct wal_position wal_ledger_snapshot(struct wal_ledger *ledger)
{
    pthread_mutex_lock(&ledger->lock);
    struct wal_position snapshot = ledger->snapshot;
    pthread_mutex_unlock(&ledger->lock);
    return snapshot;
}
