#include "tui/data/hash_verdict.h"

#include <inttypes.h>

/* Counts the members whose hash equals hashes[with], including that member itself. */
static size_t count_agreeing(const struct endpoint_hash *hashes, size_t count, size_t with)
{
    size_t same = 0;
    for (size_t i = 0; i < count; i++) same += hashes[i].hash == hashes[with].hash;
    return same;
}

void hash_verdict(const struct endpoint_hashes *members, struct buf *verdict)
{
    const struct endpoint_hash *hashes = members->items;
    size_t count = members->count, most = 0;
    if (count < 2) return;

    buf_append_byte(verdict, '\n');
    for (size_t i = 1; i < count; i++)
        if (hashes[i].revision != hashes[0].revision) {
            buf_append_string(verdict, "The members were queried at different revisions, so their hashes "
                                       "cannot be compared: try again, or choose one with --rev.\n");
            return;
        }

    for (size_t i = 1; i < count; i++)
        if (count_agreeing(hashes, count, i) > count_agreeing(hashes, count, most)) most = i;
    if (count_agreeing(hashes, count, most) == count) {
        buf_printf(verdict, "All %zu members have the same data at revision %" PRId64 ".\n", count,
                   hashes[0].revision);
        return;
    }

    bool has_majority = count_agreeing(hashes, count, most) * 2 > count;
    for (size_t i = 0; i < count; i++)
        if (!has_majority || hashes[i].hash != hashes[most].hash)
            buf_printf(verdict, "%s %s\n", hashes[i].endpoint,
                       has_majority ? "DIFFERS from the others" : "has different data: no majority agrees");
    if (has_majority)
        buf_append_string(
            verdict,
            "Its data is corrupt: remove that member, clear its data directory, and add it again.\n");
}
