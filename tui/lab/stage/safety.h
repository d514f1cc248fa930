/* safety: checks the five properties in figure 3 of the Raft paper, and that reads are linearizable.
 *
 * It knows nothing of the rules that should ensure them: it only compares logs, roles and answers. Unlike the
 * simulator's checker it goes on after a violation, and keeps the first one of each property. */
#ifndef TUI_LAB_STAGE_SAFETY_H
#define TUI_LAB_STAGE_SAFETY_H

#include "tui/lab/frame/frame.h"

struct safety;

struct safety *safety_new(void) __attribute__((returns_nonnull, warn_unused_result));
void safety_free(struct safety *safety); /* Accepts NULL. */

/* Call this whenever a member's role, term, log, commit index or applied index has changed, and after its start. */
void safety_look(struct safety *safety, int member, const struct raft *raft);
void safety_member_down(struct safety *safety, int member);

/* A client begins a put, or with `value` NULL a linearizable get. Returns the number of the call. */
size_t safety_call(struct safety *safety, int member, const char *key, const char *value);
/* Only for calls that have succeeded. `value` is what a get has read; NULL: no such key. */
void safety_answer(struct safety *safety, size_t call, const char *value);

/* LAB_PROPERTIES of them. */
const struct lab_violation *safety_violations(const struct safety *safety);

#endif
