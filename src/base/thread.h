/* thread: starts a named thread. The new thread names itself, because naming another thread writes to /proc,
 * which the sandbox forbids. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>

/* Like pthread_create: returns 0 or an errno. The name is copied, and cut to 15 bytes. With a NULL name, the thread
 * inherits that of its creator. */
int thread_start(pthread_t *thread, const char *name, void *(*run)(void *context), void *context);

#endif
