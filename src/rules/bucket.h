/* bucket: a token bucket that holds one second's worth of its rate, and refills continuously.
 *
 * A charge always succeeds, and may leave a debt. So a request of any size gets through, and later requests
 * wait until the debt is paid. Amounts are kept as the time that the rate needs to refill them. Times are
 * monotonic, in nanoseconds. */
#ifndef RULES_BUCKET_H
#define RULES_BUCKET_H

#include "base/duration.h"
#include "base/number.h"

/* All zeros is a full bucket. */
struct bucket {
    int64_t full_at;
};

#define BUCKET_DEBT_MAX (365 * DAY)

/* Returns the nanoseconds in which `rate` refills `amount`. `rate` is per second, and positive. */
static inline int64_t bucket_price(uint64_t amount, int64_t rate)
{
    double price = (double)amount / (double)rate * (double)SECOND;
    return price < (double)BUCKET_DEBT_MAX ? (int64_t)price : BUCKET_DEBT_MAX;
}

static inline void bucket_charge(struct bucket *bucket, int64_t price, int64_t now)
{
    bucket->full_at = clamp_int64(bucket->full_at, now, now + BUCKET_DEBT_MAX) + price;
}

/* How long it takes until the debt is paid; 0: there is none. */
static inline int64_t bucket_debt(const struct bucket *bucket, int64_t now)
{
    return max_int64(0, bucket->full_at - SECOND - now);
}

#endif
