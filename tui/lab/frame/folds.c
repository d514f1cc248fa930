#include "tui/lab/frame/folds.h"

#include "tui/lab/frame/condition.h"

/* Whether the member's log changes term or commit state between this index and the next, or has a marker such
 * as commitIndex there. */
static bool has_border(const struct lab_frame *frame, size_t number, uint64_t index)
{
    const struct lab_member *member = &frame->member[number];
    const struct lab_entry *entry = &member->entries[index - frame->first_entry], *next = entry + 1;
    if (entry->term != next->term || entry->is_committed != next->is_committed) return true;
    if (index == member->commit || index == member->stored || index + 1 == member->first) return true;

    int leader = condition_newest_leader(frame);
    if (leader == LAB_NOBODY || leader == (int)number) return false;

    uint64_t match_index = frame->member[leader].progress[number].match;
    uint64_t next_index = frame->member[leader].progress[number].next;
    return index == match_index || index == next_index || index + 1 == next_index;
}

static bool is_like_next(const struct lab_frame *frame, uint64_t index)
{
    bool is_in_frame = index >= frame->first_entry && index + 1 < frame->first_entry + LAB_ENTRIES_MAX;
    if (!is_in_frame || index == frame->committed) return false;

    for (size_t i = 0; i < frame->flaw_count; i++)
        if (frame->flaws[i].index == index || frame->flaws[i].index == index + 1) return false;

    bool has_next = false;
    for (size_t i = 0; i < frame->members; i++) {
        if (has_border(frame, i, index)) return false;
        has_next |= frame->member[i].last > index;
    }
    return has_next;
}

uint64_t folds_end_of_run(const struct lab_frame *frame, uint64_t first)
{
    uint64_t last = first;
    while (is_like_next(frame, last)) last++;
    return last;
}
