/* time_resolver: turns a time into a revision, and a revision into a time, for every command. It does no I/O.
 *
 *     time_record ── time_resolver_new ── time_resolve ── time_answer ── time_answer_join ── time_answer_is_exact
 *     one recorder                                                        several recorders
 *
 * An answer is one revision, or the two that bound the time and the reason. All rules about times are here:
 *
 * - Each change gets the period in which it may have been made. The lower bound of a time has the changes whose periods have
 *   ended by then, and the upper bound also has those whose periods have begun. A precise period counts as its end.
 * - A clock that jumped over a time and came back to it, or the reverse, was wrong in between. Those changes get the period
 *   between the readings on both sides.
 * - Any other setting of a clock may have corrected an error, which began at an earlier break. The periods since then grow by
 *   that error, unless the clock ran for so long that drift or a suspended host explains the setting better.
 * - A time that a clock showed twice is bounded by both places. It may have run on for TIME_TOLERANCE after its last reading.
 * - A time that is no more than TIME_TOLERANCE after the end of all records gets their last revision.
 */
#ifndef API_TIME_RESOLVER_H
#define API_TIME_RESOLVER_H

#include "api/time_record.h"

/* Why a time has bounds. The numbers are those of RevisionTimesResponse.reason. */
enum time_doubt {
    TIME_NO_EVIDENCE,
    TIME_EXACT,
    TIME_BEFORE_START, /* there is no lower bound */
    TIME_AFTER_END,    /* there is no upper bound */
    TIME_NOT_DATED,    /* the changes are known, but not their exact times */
    TIME_NOT_RECORDED, /* the changes between the bounds are missing */
    TIME_WRONG_CLOCK,
};

/* The cluster had this state at this time. */
struct time_bound {
    int64_t revision; /* 0: there is no bound */
    uint64_t index;
    int64_t time;
    const void *source; /* as given to time_resolver_new */
};

/* Zero-initialised, it is the answer without any evidence. */
struct time_answer {
    int64_t time;
    enum time_doubt doubt;
    /* An exact answer is `lower`. Its `upper` has a higher index if the time of a change to leases or users is unclear. */
    struct time_bound lower, upper;
    struct time_period pause; /* if the time lies between two readings that are far apart; otherwise zero */
    /* These are private. */
    int64_t soon;     /* the revision at time + TIME_TOLERANCE, by which clocks are compared; 0: unknown */
    bool is_disputed; /* the bounds are the exact answers of clocks that disagree */
    bool is_single;   /* the lower bound is no end of a running record */
};

struct time_resolver;

/* Takes over the record's readings. `source` is any pointer by which the caller knows the recorder. */
struct time_resolver *time_resolver_new(struct time_record *record, const void *source)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void time_resolver_free(struct time_resolver *resolver);

/* ---- from a time to a revision ---- */

/* For any time but the record's focus, only the doubt of the answer is reliable, not its revisions. */
struct time_answer time_resolve(const struct time_resolver *resolver, int64_t time);
/* The answer of a single state with an approximate time, such as a backup: it is one bound. */
struct time_answer time_answer_beside(struct time_bound state, int64_t time);
/* Combines the answers of two recorders for one time. */
struct time_answer time_answer_join(struct time_answer a, struct time_answer b);
/* Whether answer->lower is the state at that time. Ask this after joining all answers. */
bool time_answer_is_exact(const struct time_answer *answer);

/* Calls `visit` for each period, between the first and the last reading, whose times have no exact answer. */
void time_resolver_visit_doubts(const struct time_resolver *resolver,
                                void (*visit)(void *context, const struct time_answer *bounds),
                                void *context);

/* ---- from a revision to a time ---- */

/* Returns when a revision was made. `recorded` is the period that the recorder has for it. */
struct time_period time_resolver_date(const struct time_resolver *resolver, int64_t revision,
                                      struct time_period recorded);
/* Combines what two recorders say of one change. */
struct time_period time_period_join(struct time_period a, struct time_period b);
/* Returns the one time to show for a change, such that it had not been made a second earlier. Returns 0 if the period
 * has to be shown as a range, or is unknown. */
int64_t time_period_moment(struct time_period period);

#endif
