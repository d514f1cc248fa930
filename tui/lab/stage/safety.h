/* safety: checks the five properties in figure 3 of the Raft paper, and that reads are linearizable.
 *
 * It knows nothing of the rules that should ensure them: it only compares logs, roles and answers. Unlike the
 * simulator's checker it goes on after a violation, and keeps the first one of each property.
 *
 * A typed state has a past that nobody has watched. The checker uses what the state proves about that past. Where the
 * answer depends on more, it records a doubt (frame/doubts.def) instead of letting the property pass. */
#ifndef TUI_LAB_STAGE_SAFETY_H
#define TUI_LAB_STAGE_SAFETY_H

#include "tui/lab/stage/call_history.h"
#include "tui/lab/stage/stage.h"

struct safety;

/* The callbacks through which the checker reads a member's log. */
struct safety_source {
    const struct stage *stage;
    uint64_t (*term_at)(const struct stage *stage, size_t member, uint64_t index);
    uint32_t (*checksum_at)(const struct stage *stage, size_t member, uint64_t index);
    bool keeps_committed; /* committed entries never change, so the checker need not reread them */
    bool has_terms;       /* false while Raft is off; Log Matching is then not checked */
    /* For a typed state, the newest term that has an entry or a leader: only that leader can have sent its entries. */
    uint64_t typed_term;
    uint64_t
        commit_term; /* the latest term in which the entry at the member's commit index can have been committed */
};

struct safety *safety_new(void) __attribute__((returns_nonnull, warn_unused_result));
void safety_free(struct safety *safety); /* Accepts NULL. */

/* Call this whenever a member's role, term, log, commit index or applied index has changed, and after its start. */
void safety_check_member(struct safety *safety, int member, const struct stage_member *state,
                         const struct safety_source *source);
void safety_member_down(struct safety *safety, int member);
/* By §5.3, an entry and all before it are committed once the leader that created it has put it on a majority. */
uint64_t safety_last_committed(const struct safety *safety);
bool safety_is_committed(const struct safety *safety, uint64_t index, uint64_t term);

/* ---- typed states ---- */

/* Forgets all findings, and all of the past but the unanswered calls. Call this before a typed state is applied. */
void safety_restart(struct safety *safety);
/* Call this for each member of a typed state, once all are checked. Its first `safe` entries may have been committed. */
void safety_accept_typed(struct safety *safety, int member, uint64_t term, uint64_t safe);
/* Reports that Raft cannot have led to the typed state. */
void safety_impossible_state(struct safety *safety);

/* ---- clients ---- */

/* The number for a request that neither reads nor writes a key. safety_answer ignores it. */
#define SAFETY_UNCHECKED SIZE_MAX

/* Records the start of a call, and returns its number. A retry keeps the number of the first attempt. */
size_t safety_call(struct safety *safety, struct call_request request);
/* Records that a call has succeeded. `value` is what a get has read; NULL: no such key. */
void safety_answer(struct safety *safety, size_t call, const char *value);
/* Records that a member has applied a write, which the call `call` has sent. A write of a typed state has no call that
 * the checker knows. It counts as begun and answered when the first member applies it. `index` and `term` identify it:
 * they say where it was first logged, even if a faulty follower has put it elsewhere. */
void safety_applied_write(struct safety *safety, size_t call, struct call_request write, uint64_t index,
                          uint64_t term);
/* Reports that a request has taken effect twice, which violates linearizability. */
void safety_applied_twice(struct safety *safety, int member, uint64_t index, const char *key);
void safety_no_progress(struct safety *safety);

/* Returns an array that is indexed by enum lab_property. */
const struct lab_violation *safety_violations(const struct safety *safety);

#endif
