/* number: compares and limits times, revisions and other signed numbers. Unlike MIN and MAX, these functions
 * evaluate each argument once. */
#ifndef BASE_NUMBER_H
#define BASE_NUMBER_H

#include <stdint.h>

static inline int64_t min_int64(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t max_int64(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static inline int64_t clamp_int64(int64_t value, int64_t least, int64_t most)
{
    return value < least ? least : value > most ? most : value;
}

/* Returns -1, 0 or 1 if `a` is less than, equal to or greater than `b`. */
static inline int compare_int64(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

#endif
