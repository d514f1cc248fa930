/* guard: runs a function that may fail an assertion, or may never end.
 *
 * With a rule of Raft switched off, the production code can reach states that it asserts to be impossible.
 * The function is then abandoned with longjmp. That is safe because all its state is in one memory region
 * (stage/region.h), which the caller then replaces. Guards may be nested. Only one thread may use this
 * module. */
#ifndef TUI_LAB_SESSION_GUARD_H
#define TUI_LAB_SESSION_GUARD_H

#include "base/error.h"

#include <stdint.h>

/* Calls `run`. Returns ERROR_CORRUPT with the assertion's text if one fails, or ERROR_TIMEOUT after `timeout`. */
struct error *guard_run(void (*run)(void *context), void *context, int64_t timeout)
    __attribute__((warn_unused_result));
/* Abandons the guarded function if its timeout has passed. Long loops call this now and then. */
void guard_check_timeout(void);
/* Sets the total number of events that guarded functions may run; 0: no limit. A function that exceeds this budget
 * is abandoned, and the limit is removed. Unlike a timeout, a budget behaves the same on every machine. */
void guard_set_budget(uint64_t events);
/* Subtracts `events` from the budget (guard_set_budget), and abandons the guarded function if none is
 * left. */
void guard_spend(uint64_t events);
bool guard_is_over_budget(void);

#endif
