#include "tui/lab/picture/ring_order.h"

#define NO_GROUP SIZE_MAX

/* Adds the member to the newest group, together with all who are connected to it, directly or through others. */
static void join_group(const struct lab_frame *frame, size_t member, struct ring_order *order)
{
    order->group[member] = order->groups;
    for (size_t other = 0; other < frame->members; other++)
        if (order->group[other] == NO_GROUP && !lab_is_cut_both_ways(frame, member, other))
            join_group(frame, other, order);
}

/* Whether a group would be in several pieces if all members kept their usual positions. */
static bool is_scattered(const struct ring_order *order, size_t members)
{
    size_t borders = 0;
    for (size_t i = 0; i < members; i++) borders += order->group[i] != order->group[(i + 1) % members];
    return borders > order->groups;
}

struct ring_order ring_order_of(const struct lab_frame *frame)
{
    struct ring_order order = {.groups = 0};
    for (size_t i = 0; i < frame->members; i++) {
        order.position[i] = i;
        order.group[i] = NO_GROUP;
    }

    for (size_t i = 0; i < frame->members; i++) {
        if (order.group[i] != NO_GROUP) continue;
        join_group(frame, i, &order);
        order.groups++;
    }
    if (!is_scattered(&order, frame->members)) return order;

    size_t next_position = 0;
    for (size_t group = 0; group < order.groups; group++)
        for (size_t i = 0; i < frame->members; i++)
            if (order.group[i] == group) order.position[i] = next_position++;
    return order;
}
