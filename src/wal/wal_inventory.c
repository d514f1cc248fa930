#include "wal/wal_inventory.h"

void wal_inventory_init(struct wal_inventory *inventory, struct fs *fs, const char *directory)
{
    *inventory = (struct wal_inventory){.fs = fs, .directory = directory};
    pthread_mutex_init(&inventory->lock, NULL);
}

void wal_inventory_deinit(struct wal_inventory *inventory)
{
    wal_segments_deinit(&inventory->segments);
    pthread_mutex_destroy(&inventory->lock);
}

void wal_inventory_note(struct wal_inventory *inventory, const struct wal_segment *segment)
{
    struct wal_segments *all = &inventory->segments;
    pthread_mutex_lock(&inventory->lock);
    if (all->count == 0 || all->items[all->count - 1].sequence != segment->sequence)
        wal_segments_add(all, (struct wal_segment){.sequence = segment->sequence, .index = segment->index});
    all->items[all->count - 1].digest = segment->digest;
    inventory->newest = segment->sequence;
    pthread_mutex_unlock(&inventory->lock);
}

static size_t count_before(const struct wal_segments *segments, uint64_t sequence)
{
    size_t count = 0;
    while (count < segments->count && segments->items[count].sequence < sequence) count++;
    return count;
}

void wal_inventory_release(struct wal_inventory *inventory, uint64_t sequence, struct wal_position snapshot)
{
    pthread_mutex_lock(&inventory->lock);
    error_free(wal_segments_drop_front(&inventory->segments, count_before(&inventory->segments, sequence)));
    inventory->snapshot = snapshot;
    pthread_mutex_unlock(&inventory->lock);
}

struct wal_segment wal_inventory_segment(struct wal_inventory *inventory, uint64_t sequence)
{
    struct wal_segment segment = {.sequence = WAL_NO_SEGMENT};
    pthread_mutex_lock(&inventory->lock);
    size_t position = count_before(&inventory->segments, sequence);
    if (position < inventory->segments.count) segment = inventory->segments.items[position];
    pthread_mutex_unlock(&inventory->lock);
    return segment;
}

struct wal_position wal_inventory_snapshot(struct wal_inventory *inventory)
{
    pthread_mutex_lock(&inventory->lock);
    struct wal_position snapshot = inventory->snapshot;
    pthread_mutex_unlock(&inventory->lock);
    return snapshot;
}
