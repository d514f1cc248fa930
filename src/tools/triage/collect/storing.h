/* storing: whether a member can store a new entry in its Raft log now.
 *
 * Watching a quiet cluster cannot tell: a member whose disk hangs answers, reads and reports like any other until it
 * has something to write. So while model.tests_disks is set, the collector sends a few test entries (probes.h) every
 * few seconds. A member that we cannot test directly is judged by its reports, or else by its metrics.
 *
 * Whatever stops or removes a voter counts only on members that are seen to store (judge/tolerance.h). */
#ifndef TOOLS_TRIAGE_COLLECT_STORING_H
#define TOOLS_TRIAGE_COLLECT_STORING_H

#include <stdbool.h>
#include <stdint.h>

struct model;
struct model_member;

enum storing_state {
    STORING_UNSEEN,  /* it has not been seen to store lately; its disk may hang */
    STORING_AWAITED, /* the same, but its test has only just begun */
    STORING_SEEN,
};

/* All zeros means that nothing is known. Times are monotonic, and 0 is never. */
struct storing {
    enum storing_state state;
    int64_t stored_at;     /* it has stored an entry at about this time, or later */
    int64_t applied_at;    /* when it last answered a test entry */
    int64_t awaited_since; /* since when it is being tested without a result */
    /* For its reports: at the time `unstored_at`, it had stored nothing beyond this index. */
    uint64_t index;
    int64_t unstored_at;
};

/* Record that the member has applied a test entry, or has failed to. */
void storing_note_applied(struct storing *storing, int64_t now);
void storing_note_failure(struct storing *storing);
/* Whether model.tests_disks calls for another test entry through this member. */
bool storing_wants_entry(const struct model *model, const struct model_member *member, int64_t now);
/* Sets the state of each row of the model. */
void storing_derive(struct model *model);

#endif
