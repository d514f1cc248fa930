#include "tools/triage/collect/traffic.h"

#include <string.h>

struct bytes traffic_row_key(const struct traffic_row *row)
{
    return bytes_of(row->key, row->key_size);
}

static struct traffic_row *find_row(struct traffic_row *rows, size_t *count, struct bytes key)
{
    size_t least = 0;
    for (size_t i = 0; i < *count; i++) {
        if (bytes_equal(traffic_row_key(&rows[i]), key)) return &rows[i];
        if (rows[i].bytes < rows[least].bytes) least = i;
    }
    struct traffic_row *row = *count < TRAFFIC_ROWS_MAX ? &rows[(*count)++] : &rows[least];
    *row = (struct traffic_row){.key_size = key.size};
    bytes_copy(row->key, key);
    return row;
}

static void count_row(struct traffic_row *rows, size_t *row_count, struct bytes key, double writes,
                      double bytes)
{
    if (key.size > TRAFFIC_KEY_MAX) key.size = TRAFFIC_KEY_MAX;
    struct traffic_row *row = find_row(rows, row_count, key);
    row->writes += writes;
    row->bytes += bytes;
}

void traffic_add(struct traffic *traffic, struct bytes key, size_t value_size)
{
    traffic_add_sum(traffic, key, true, 1, (double)(key.size + value_size));
}

void traffic_add_sum(struct traffic *traffic, struct bytes key, bool is_whole, double writes, double bytes)
{
    traffic->writes += writes;
    traffic->bytes += bytes;
    if (is_whole) count_row(traffic->keys, &traffic->key_count, key, writes, bytes);
    size_t end = key.size;
    while (end > 0 && key.data[end - 1] != '/') end--;
    count_row(traffic->prefixes, &traffic->prefix_count, end > 0 ? bytes_of(key.data, end) : key, writes,
              bytes);
}

const struct traffic_row *traffic_most(const struct traffic_row *rows, size_t row_count)
{
    const struct traffic_row *most = NULL;
    traffic_top(rows, row_count, &most, 1);
    return most;
}

size_t traffic_top(const struct traffic_row *rows, size_t count, const struct traffic_row **top,
                   size_t wanted)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        size_t place = found;
        while (place > 0 && rows[i].bytes > top[place - 1]->bytes) place--;
        if (place == wanted) continue;
        if (found < wanted) found++;
        memmove(&top[place + 1], &top[place], (found - place - 1) * sizeof(*top));
        top[place] = &rows[i];
    }
    return found;
}

double traffic_seconds(const struct traffic *traffic)
{
    return (double)(traffic->ended - traffic->begun) / 1e9;
}

const char *traffic_row_text(const struct traffic_row *row, char out[TRAFFIC_KEY_MAX + 1])
{
    for (size_t i = 0; i < row->key_size; i++)
        out[i] = row->key[i] < ' ' || row->key[i] >= 0x7f ? '.' : (char)row->key[i];
    out[row->key_size] = 0;
    return out;
}
