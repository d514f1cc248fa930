/* guard: runs a function that may fail an assertion, or may never end.
 *
 * With a rule of Raft switched off, the production code can reach states that it asserts to be impossible. The
 * function is then abandoned where it stands. That is safe because all its state is in one region (stage/region.h),
 * which the caller replaces. Guards may be nested. For one thread only. */
#ifndef TUI_LAB_SESSION_GUARD_H
#define TUI_LAB_SESSION_GUARD_H

#include "base/error.h"

#include <stdint.h>

/* Fails with ERROR_CORRUPT and the text of the assertion, or with ERROR_TIMEOUT. */
struct error *guard_run(void (*run)(void *context), void *context, int64_t timeout)
    __attribute__((warn_unused_result));
/* Abandons the guarded function if its timeout has passed. Long loops call this now and then. */
void guard_check_timeout(void);
/* Limits the work of all guarded functions from now on, counted in events; 0: no limit. The function that exceeds the
 * budget is abandoned, which lifts the limit. Unlike a timeout, this is the same on every machine. */
void guard_set_budget(uint64_t events);
void guard_spend(uint64_t events);
bool guard_is_over_budget(void);

#endif
