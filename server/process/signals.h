/* signals: makes signals end the process, even if it is process 1 of a container.
 *
 * The kernel drops a signal for which process 1 has no handler, and makes that process the parent of all
 * orphans. */
#ifndef SERVER_PROCESS_SIGNALS_H
#define SERVER_PROCESS_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* Does nothing unless this is process 1. There, it makes unhandled signals such as SIGTERM end the process.
 * It also lets the kernel reap children, so waitpid reports no status. Call it first in main, and again after
 * removing a handler. */
void signals_prepare(void);
/* Sets a handler, unless the signal is ignored or has one already, such as a sanitizer's. */
void signals_catch(int number, void (*handler)(int number, siginfo_t *info, void *context));

/* ---- safe in a signal handler ---- */

/* Whether the signal comes from a fault or an abort in this process, and not from outside. */
bool signals_is_own_fault(int number, const siginfo_t *info);
/* Ends the process by this signal. Process 1 cannot do that, and exits with status 2, as etcd does. */
void signals_end_by(int number) __attribute__((noreturn));

#endif
