/* time_resolver: turns a time into a revision, and a revision into a time, for every command. It does no I/O.
 *
 *     time_record ── time_resolver_new ── time_resolve ── time_answer ── time_answer_join ── time_answer_is_exact
 *     one recorder                                                        several recorders
 *
 * An answer is either one exact revision, or a lower and an upper bound with the reason for the uncertainty. A "break"
 * is a pause of the recorder, a loss of readings or a step (setting) of its clock. All rules about times are here:
 *
 * - Each change gets the period in which it may have been made. The lower bound for a time includes the changes whose
 *   periods have ended by then, and the upper bound also those whose periods have begun. A period no longer than
 *   TIME_PRECISION counts as the instant of its end.
 * - A clock that jumped forward and later back over the same time, or the reverse, was wrong in between. The changes
 *   of that interval get the period between the good readings on both sides. If the jumps fit either reading, the periods
 *   cover both.
 * - Any other step of a clock may have corrected an error that began at an earlier break. The periods since that break
 *   are widened by the error.
 * - If a clock showed a time twice, the bounds cover both occurrences. A clock may have run on for TIME_TOLERANCE after
 *   its last reading.
 * - A time after the end of all records has no upper bound, because the cluster may have gone on without the recorders.
 */
#ifndef API_TIME_RESOLVER_H
#define API_TIME_RESOLVER_H

#include "api/time_record.h"

/* Whether an answer is exact, and if not, why it has only bounds. The numbers are those of
 * RevisionTimesResponse.reason. */
enum time_doubt {
    TIME_NO_EVIDENCE,
    TIME_EXACT,
    TIME_BEFORE_START, /* the time precedes all readings, so there is no lower bound */
    TIME_AFTER_END,    /* the time follows all readings, so there is no upper bound */
    TIME_NOT_DATED,    /* the changes are known, but not their exact times */
    TIME_NOT_RECORDED, /* the changes between the bounds are missing */
    TIME_WRONG_CLOCK,
};

/* One bound of an answer: the cluster had this revision and index at `time`. */
struct time_bound {
    int64_t revision; /* 0: there is no bound */
    uint64_t index;
    int64_t time;
    const void *source; /* the recorder that supplied this bound, as given to time_resolver_new */
};

/* The state of the cluster at `time`, exact or as two bounds. A zeroed struct means that there is no
 * evidence. */
struct time_answer {
    int64_t time;
    enum time_doubt doubt;
    /* If the answer is exact, `lower` is the state. `upper` then has the same revision, but a higher index if
     * the time of a change to leases or users is unclear. */
    struct time_bound lower, upper;
    struct time_period pause; /* the break between two readings, if `time` falls into one; otherwise zero */
    /* These are private. */
    int64_t soon;     /* the revision at time + TIME_TOLERANCE, to detect clocks that disagree; 0: unknown */
    bool is_disputed; /* the bounds are the exact answers of clocks that disagree */
};

struct time_resolver;

/* Creates a resolver, and takes ownership of the record's readings. `source` is any pointer that identifies
 * the recorder to the caller. */
struct time_resolver *time_resolver_new(struct time_record *record, const void *source)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void time_resolver_free(struct time_resolver *resolver);

/* ---- from a time to a revision ---- */

/* Finds the state of the cluster at `time`. Unless `time` is the record's focus, only the answer's `doubt` is
 * reliable, not its revisions. */
struct time_answer time_resolve(const struct time_resolver *resolver, int64_t time);
/* Builds the answer for `time` from a single state with an approximate time, such as a backup. The state
 * becomes the upper bound if it is later than `time`, and otherwise the lower bound. */
struct time_answer time_answer_from_bound(struct time_bound state, int64_t time);
/* Combines the answers of two recorders for one time. */
struct time_answer time_answer_join(struct time_answer a, struct time_answer b);
/* Whether answer->lower is the state at that time. Ask this after joining all answers. */
bool time_answer_is_exact(const struct time_answer *answer);

/* Calls `visit` for each period, between the first and the last reading, whose times have no exact answer. */
void time_resolver_visit_doubts(const struct time_resolver *resolver,
                                void (*visit)(void *context, const struct time_answer *bounds),
                                void *context);

/* ---- from a revision to a time ---- */

/* Returns when a revision was made, allowing for a wrong clock. `recorded` is the period that the recorder
 * has stored for that revision. */
struct time_period time_resolver_date(const struct time_resolver *resolver, int64_t revision,
                                      struct time_period recorded);
/* Combines two recorders' periods for one change: their overlap, or the gap between them if they do not
 * overlap. */
struct time_period time_period_join(struct time_period a, struct time_period b);
/* Returns the single time to show for a change: the end of its period, which is at most a second after the
 * change. Returns 0 if the period is unknown, or so long that it has to be shown as a range. */
int64_t time_period_moment(struct time_period period);

#endif
