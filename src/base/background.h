/* background: lowers the priority of threads that compute or copy for a long time.
 *
 * On a machine with few processors, a backup would otherwise delay the threads that answer requests by several
 * milliseconds at a time. It is only for work that nobody waits for, since a busy host makes it three times slower.
 * Never use it in libuv's pool, whose threads also transfer snapshots and convert responses.
 *
 * A low priority counts only among the threads of one processor. So on a machine with two, such a thread can keep
 * one for itself while all other threads share the second. SCHED_IDLE avoids that, but a busy machine would then
 * hardly finish a backup.
 */
#ifndef BASE_BACKGROUND_H
#define BASE_BACKGROUND_H

/* Lowers the priority of the calling thread, permanently. It gets about a quarter of a processor while other
 * threads need it, and a whole one otherwise. Repeated calls have no effect. */
void background_thread(void);

#endif
