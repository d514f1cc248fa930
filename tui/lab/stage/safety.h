/* safety: checks the five properties in figure 3 of the Raft paper, and that reads are linearizable.
 *
 * The checker knows nothing of the rules that should ensure these properties: it only compares logs, roles
 * and answers. Unlike the simulator's checker, it goes on after a violation, and keeps the first violation of
 * each property.
 *
 * A "typed state" is one that the user has typed in, so the checker has not seen how it came about. The
 * checker uses what that state proves about the past. Where the answer depends on more, it records a doubt
 * (frame/doubts.def) instead of letting the property pass. */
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
    /* For a state that the user has typed in: the newest term that has an entry or a leader; otherwise 0.
     * Entries of that term count as sent by their creator, because no other leader can have sent them. */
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
/* Returns the highest committed index, even if no member knows of the commit yet. By §5.3 of the Raft paper,
 * an entry and all before it are committed once the leader that created it has put it on a majority. */
uint64_t safety_last_committed(const struct safety *safety);
bool safety_is_committed(const struct safety *safety, uint64_t index, uint64_t term);

/* ---- states that the user has typed in ---- */

/* Forgets all violations, logs and leaders, and all client calls except the unanswered ones. Call this before
 * applying a state that the user has typed in. */
void safety_restart(struct safety *safety);
/* Derives the past leaders from a member's typed-in log. Call this for each member, after safety_check_member
 * has run for all of them. `term` is the member's term, and its first `safe` entries may have been
 * committed. */
void safety_accept_typed(struct safety *safety, int member, uint64_t term, uint64_t safe);
/* Records that Raft cannot have led to the typed-in state, which puts the properties about the past in
 * doubt. */
void safety_impossible_state(struct safety *safety);

/* ---- clients ---- */

/* The call number for a request that neither reads nor writes a key. safety_answer ignores it. */
#define SAFETY_UNCHECKED SIZE_MAX

/* Records the start of a call, and returns its number. A retry keeps the number of the first attempt. */
size_t safety_call(struct safety *safety, struct call_request request);
/* Records that a call has succeeded. `value` is what a get has read; NULL: no such key. */
void safety_answer(struct safety *safety, size_t call, const char *value);
/* Records that a member has applied a write. `call` is the number of the client call that sent it. A write
 * from a typed-in log has no known call, so it counts as begun and answered when the first member applies it.
 * Such a write is identified by `index` and `term`, the place where it was first logged, even if a faulty
 * follower has put it elsewhere. */
void safety_applied_write(struct safety *safety, size_t call, struct call_request write, uint64_t index,
                          uint64_t term);
/* Reports that a request has taken effect twice, which violates linearizability. */
void safety_applied_twice(struct safety *safety, int member, uint64_t index, const char *key);
void safety_no_progress(struct safety *safety);

/* Returns an array that is indexed by enum lab_property. */
const struct lab_violation *safety_violations(const struct safety *safety);

#endif
