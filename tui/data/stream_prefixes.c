#include "tui/data/stream_prefixes.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>

enum { KEYS_MAX = 200, HOT_KEY_PERCENT = 20, PREFIX_PERCENT = 5 };

struct sample {
    struct bytes keys[KEYS_MAX];
    size_t count;
};

struct group {
    struct bytes name;
    bool is_key;
    size_t count;
};

static struct group group_named(const struct sample *sample, struct bytes name, bool is_key)
{
    struct group group = {name, is_key, 0};
    for (size_t i = 0; i < sample->count; i++)
        group.count += is_key ? bytes_equal(sample->keys[i], name) : bytes_starts_with(sample->keys[i], name);
    return group;
}

static bool has_share(const struct sample *sample, struct group group, size_t percent)
{
    return group.count > 1 && 100 * group.count >= percent * sample->count;
}

/* Returns the key itself if it is hot, or else its longest directory that has a fair share of the sample, or else its
 * top directory. A key outside any directory is cut before its first digit, which usually begins a serial number. */
static struct group group_of(const struct sample *sample, struct bytes key)
{
    struct group group = group_named(sample, key, true);
    if (has_share(sample, group, HOT_KEY_PERCENT)) return group;

    for (size_t size = key.size; size > 1; size--) {
        if (key.data[size - 1] != '/') continue;
        group = group_named(sample, bytes_of(key.data, size), false);
        if (has_share(sample, group, PREFIX_PERCENT)) break;
    }
    if (!group.is_key) return group;

    size_t size = MIN(key.size, 1);
    while (size < key.size && !isdigit(key.data[size])) size++;
    return group_named(sample, bytes_of(key.data, size), false);
}

static int by_count(const void *left, const void *right)
{
    const struct group *a = left, *b = right;
    if (a->count != b->count) return a->count > b->count ? -1 : 1;
    return bytes_compare(a->name, b->name);
}

/* Returns the index of the group with this name, or `count`. */
static size_t find(const struct group *groups, size_t count, struct bytes name)
{
    size_t at = 0;
    while (at < count && !bytes_equal(groups[at].name, name)) at++;
    return at;
}

void stream_prefixes_update(struct stream_prefixes *prefixes, const struct event_queue *events, int64_t since)
{
    struct sample sample = {.count = 0};
    for (size_t i = events->count; i-- > 0 && sample.count < KEYS_MAX;) {
        const struct stream_event *event = event_queue_at(events, i);
        if (event->wall > since) sample.keys[sample.count++] = buf_bytes(&event->key);
    }
    if (sample.count == 0) return;

    struct group groups[KEYS_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < sample.count; i++) {
        groups[count] = group_of(&sample, sample.keys[i]);
        count += find(groups, count, groups[count].name) == count;
    }
    qsort(groups, count, sizeof(groups[0]), by_count);
    count = MIN(count, STREAM_PREFIXES_MAX);

    /* The chosen prefix stays in the list, so that Enter never follows another one. */
    struct stream_prefixes next = {.is_chosen = prefixes->is_chosen};
    if (prefixes->is_chosen) {
        const struct stream_prefix *chosen = &prefixes->items[prefixes->selected];
        next.selected = find(groups, count, buf_bytes(&chosen->name));
        if (next.selected == count) {
            count = MIN(count + 1, STREAM_PREFIXES_MAX);
            next.selected = count - 1;
            groups[next.selected] = group_named(&sample, buf_bytes(&chosen->name), chosen->is_key);
        }
    }
    for (const struct group *group = groups; group < groups + count; group++) {
        struct stream_prefix *item = &next.items[next.count++];
        buf_append_bytes(&item->name, group->name);
        item->is_key = group->is_key;
        item->share = (double)group->count / (double)sample.count;
    }
    stream_prefixes_clear(prefixes);
    *prefixes = next;
}

void stream_prefixes_move(struct stream_prefixes *prefixes, long rows)
{
    if (prefixes->count == 0) return;
    long selected = (long)prefixes->selected, last = (long)prefixes->count - 1;
    prefixes->selected = (size_t)(selected + MAX(MIN(rows, last - selected), -selected));
    prefixes->is_chosen = true;
}

void stream_prefixes_clear(struct stream_prefixes *prefixes)
{
    for (size_t i = 0; i < prefixes->count; i++) buf_deinit(&prefixes->items[i].name);
    *prefixes = (struct stream_prefixes){.count = 0};
}
