#include "tui/lab/session/checkpoints.h"

#include "base/crc32c.h"
#include "tui/lab/stage/region.h"

enum { BYTES_MAX = 32 << 20 };

void checkpoints_deinit(struct checkpoints *checkpoints)
{
    while (checkpoints->count > 0) buf_deinit(&checkpoints->items[--checkpoints->count].image);
}

/* Returns what identifies the journal's checkpoint at this event, without the memory image. */
static struct checkpoint describe(const struct journal *journal, uint64_t event)
{
    struct checkpoint point = {.event = event,
                               .past = crc32c(0, &journal->options, sizeof(journal->options))};
    for (; point.actions < journal->count && journal->actions[point.actions].event < event; point.actions++) {
        const struct journal_action *action = &journal->actions[point.actions];
        point.past = crc32c(point.past, &action->event, sizeof(action->event));
        point.past = crc32c(point.past, action->line, strlen(action->line));
    }
    return point;
}

static bool is_on_timeline(const struct checkpoint *point, const struct journal *journal)
{
    struct checkpoint own = describe(journal, point->event);
    return point->actions == own.actions && point->past == own.past;
}

const struct checkpoint *checkpoints_find(const struct checkpoints *checkpoints,
                                          const struct journal *journal, uint64_t event)
{
    for (size_t i = checkpoints->count; i-- > 0;)
        if (checkpoints->items[i].event <= event && is_on_timeline(&checkpoints->items[i], journal))
            return &checkpoints->items[i];
    return NULL;
}

/* Chooses a checkpoint to evict: one from another branch, or else the one that leaves the smallest gap. */
static size_t least_useful(const struct checkpoints *checkpoints, const struct journal *journal)
{
    const struct checkpoint *items = checkpoints->items;
    size_t least = 0;
    uint64_t smallest = UINT64_MAX;
    for (size_t i = 0; i < checkpoints->count; i++) {
        if (!is_on_timeline(&items[i], journal)) return i;
        uint64_t gap =
            i + 1 == checkpoints->count ? UINT64_MAX : items[i + 1].event - (i > 0 ? items[i - 1].event : 0);
        if (gap >= smallest) continue;
        smallest = gap;
        least = i;
    }
    return least;
}

static bool is_full(const struct checkpoints *checkpoints)
{
    size_t bytes = 0;
    for (size_t i = 0; i < checkpoints->count; i++) bytes += checkpoints->items[i].image.size;
    return checkpoints->count == CHECKPOINTS_MAX || bytes > BYTES_MAX;
}

/* Inserts the new checkpoint so that the array stays sorted by event. */
void checkpoints_add(struct checkpoints *checkpoints, const struct journal *journal, uint64_t event)
{
    struct checkpoint *items = checkpoints->items;
    const struct checkpoint *known = checkpoints_find(checkpoints, journal, event);
    if (known != NULL && known->event == event) return;
    while (is_full(checkpoints)) {
        size_t least = least_useful(checkpoints, journal);
        buf_deinit(&items[least].image);
        memmove(&items[least], &items[least + 1], (--checkpoints->count - least) * sizeof(*items));
    }
    size_t at = checkpoints->count++;
    for (; at > 0 && items[at - 1].event > event; at--) items[at] = items[at - 1];
    items[at] = describe(journal, event);
    region_save(&items[at].image);
}
