#include "tui/lab/picture/seating.h"

#define NO_GROUP SIZE_MAX

/* Adds the member to the newest group, together with all who are connected to it, directly or through others. */
static void join_group(const struct lab_frame *frame, size_t member, struct seating *seating)
{
    seating->group[member] = seating->groups;
    for (size_t other = 0; other < frame->members; other++)
        if (seating->group[other] == NO_GROUP && !lab_is_cut_both_ways(frame, member, other))
            join_group(frame, other, seating);
}

/* Whether a group would be in several pieces if all members kept their usual seats. */
static bool is_scattered(const struct seating *seating, size_t members)
{
    size_t borders = 0;
    for (size_t i = 0; i < members; i++) borders += seating->group[i] != seating->group[(i + 1) % members];
    return borders > seating->groups;
}

struct seating seating_of(const struct lab_frame *frame)
{
    struct seating seating = {.groups = 0};
    for (size_t i = 0; i < frame->members; i++) {
        seating.seat[i] = i;
        seating.group[i] = NO_GROUP;
    }

    for (size_t i = 0; i < frame->members; i++) {
        if (seating.group[i] != NO_GROUP) continue;
        join_group(frame, i, &seating);
        seating.groups++;
    }
    if (!is_scattered(&seating, frame->members)) return seating;

    size_t next_seat = 0;
    for (size_t group = 0; group < seating.groups; group++)
        for (size_t i = 0; i < frame->members; i++)
            if (seating.group[i] == group) seating.seat[i] = next_seat++;
    return seating;
}
