/* pthread: WebAssembly in a page has one thread. Locks do nothing, and no thread can be started. */
#ifndef TUI_LAB_WEB_WASM_PTHREAD_H
#define TUI_LAB_WEB_WASM_PTHREAD_H

#include <errno.h>
#include <sys/types.h>

#define PTHREAD_MUTEX_INITIALIZER                                                                            \
    {                                                                                                        \
        0                                                                                                    \
    }
#define PTHREAD_MUTEX_RECURSIVE 1

static inline int pthread_no_op(const void *object, ...)
{
    (void)object;
    return 0;
}

#define pthread_mutex_init        pthread_no_op
#define pthread_mutex_destroy     pthread_no_op
#define pthread_mutex_lock        pthread_no_op
#define pthread_mutex_unlock      pthread_no_op
#define pthread_mutexattr_init    pthread_no_op
#define pthread_mutexattr_settype pthread_no_op
#define pthread_mutexattr_destroy pthread_no_op
#define pthread_setname_np(...)   ((void)0)
#define pthread_create(...)       (pthread_no_op(__VA_ARGS__) + EAGAIN)
#define pthread_join(thread, to)  pthread_no_op(&(thread), to)

#endif
