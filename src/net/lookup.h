/* lookup: asks the system's resolver without blocking a loop.
 *
 * The resolver may hang for a long time and cannot be interrupted. So each question gets its own thread. Concurrent
 * lookups of the same question share that thread, even across loops. Neither other questions, nor loop_free, nor the
 * end of the process wait for that thread. Beyond LOOKUP_THREADS_MAX different questions, new ones wait for their turn.
 * Answers are not cached.
 */
#ifndef NET_LOOKUP_H
#define NET_LOOKUP_H

#include "base/arena.h"
#include "net/dns.h"
#include "net/loop.h"

#include <netdb.h>

enum { LOOKUP_THREADS_MAX = 256 };

struct lookup_answer {
    int status;                 /* 0, or an error of getaddrinfo; EAI_AGAIN if no thread could be started */
    struct addrinfo *addresses; /* from getaddrinfo, or NULL */
    struct dns_names names;     /* in `arena` */
    struct arena *arena;
};

/* Like getaddrinfo, but also resolves a non-ASCII name by its punycode. It blocks. */
int lookup_host(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found);

/* Queries the resolver and fills in `answer`, in which only the arena is set beforehand. Runs on a lookup
 * thread. */
typedef void lookup_function(const char *subject, struct lookup_answer *answer);

/* lookup_start runs `function` on another thread, with a copy of `subject`. It calls `done` once, later, on
 * the loop. The answer is valid only during `done`. The returned handle is invalid once `done` is called. */
struct lookup;
struct lookup *lookup_start(struct loop *loop, lookup_function *function, const char *subject,
                            void (*done)(void *context, const struct lookup_answer *answer), void *context)
    __attribute__((returns_nonnull));
/* Ends the lookup at once; `done` is not called. NULL is allowed. */
void lookup_cancel(struct lookup *lookup);

#endif
