/* background: lowers the priority of threads that compute or copy for a long time.
 *
 * On a machine with few processors, a snapshot, a defragmentation or many logins would otherwise delay the
 * threads that answer requests by several milliseconds at a time.
 */
#ifndef BASE_BACKGROUND_H
#define BASE_BACKGROUND_H

/* Lowers the priority of the calling thread, permanently. It gets about a quarter of a processor while other
 * threads need it, and a whole one otherwise. Repeated calls have no effect. */
void background_thread(void);

#endif
