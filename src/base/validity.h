/* validity: decides whether a certificate's renewal is overdue.
 *
 * People renew a long-lived certificate some weeks before its end. Issuers renew a short-lived one after half
 * to nine tenths of its lifetime. So a renewal is overdue only if both the remaining time and the remaining
 * share of the lifetime are small. */
#ifndef BASE_VALIDITY_H
#define BASE_VALIDITY_H

#include <stdint.h>

/* The period in which a certificate is valid, in seconds since 1970; 0: unknown. */
struct validity {
    int64_t begins, ends;
};

enum validity_urgency { VALIDITY_FRESH, VALIDITY_OVERDUE, VALIDITY_ENDING };

enum { VALIDITY_OVERDUE_DAYS = 21, VALIDITY_ENDING_DAYS = 3 };
#define VALIDITY_OVERDUE_SHARE 0.1
#define VALIDITY_ENDING_SHARE  0.02

static inline double validity_share_left(struct validity validity, int64_t now)
{
    double left = (double)validity.ends - (double)now,
           lifetime = (double)validity.ends - (double)validity.begins;
    return left > 0 && lifetime > 0 ? left / lifetime : 0;
}

/* Returns how urgent the renewal is. Times are seconds since 1970, as in metrics. If `begins` is NAN, only
 * the remaining days count. */
static inline enum validity_urgency validity_urgency_of(double begins, double ends, double now)
{
    double days = (ends - now) / (24 * 3600), share = ends > begins ? (ends - now) / (ends - begins) : 0;
    if (days < VALIDITY_ENDING_DAYS && share < VALIDITY_ENDING_SHARE) return VALIDITY_ENDING;
    return days < VALIDITY_OVERDUE_DAYS && share < VALIDITY_OVERDUE_SHARE ? VALIDITY_OVERDUE : VALIDITY_FRESH;
}

static inline enum validity_urgency validity_urgency(struct validity validity, int64_t now)
{
    return validity_urgency_of((double)validity.begins, (double)validity.ends, (double)now);
}

#endif
