#include "tui/data/status_log.h"

#include "base/array.h"
#include "base/memory.h"

#include <stdlib.h>

struct logged_status {
    uint64_t member_id;
    int64_t wall, valid_until;
    uint8_t *packed;
    size_t size;
};

static void drop_oldest(struct status_log *log, size_t count)
{
    for (size_t i = 0; i < count; i++) free(log->items[i].packed);
    log->count -= count;
    if (log->count > 0) memmove(log->items, log->items + count, log->count * sizeof(*log->items));
}

void status_log_deinit(struct status_log *log)
{
    drop_oldest(log, log->count);
    free(log->items);
}

void status_log_add(struct status_log *log, const Etcdserverpb__StatusResponse *status, int64_t wall,
                    int64_t valid_until)
{
    if (status->header == NULL) return;
    if (log->count == STATUS_LOG_MAX) drop_oldest(log, STATUS_LOG_MAX / 2);

    size_t size = protobuf_c_message_get_packed_size(&status->base);
    uint8_t *packed = mem_alloc(size);
    protobuf_c_message_pack(&status->base, packed);
    ARRAY_RESERVE(log->items, log->capacity, log->count + 1);
    log->items[log->count++] =
        (struct logged_status){status->header->member_id, wall, valid_until, packed, size};
}

/* The number of answers that arrived up to `wall`. */
static size_t count_until(const struct status_log *log, int64_t wall)
{
    size_t low = 0, high = log->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (log->items[middle].wall <= wall)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

Etcdserverpb__StatusResponse *status_log_find(const struct status_log *log, uint64_t member_id, int64_t wall)
{
    for (size_t i = count_until(log, wall); i-- > 0 && log->items[i].valid_until >= wall;)
        if (log->items[i].member_id == member_id)
            return etcdserverpb__status_response__unpack(NULL, log->items[i].size, log->items[i].packed);
    return NULL;
}
