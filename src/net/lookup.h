/* lookup: asks the system's resolver without blocking a loop.
 *
 * The resolver may hang for a long time and cannot be interrupted. So each question has a thread of its own,
 * which all who ask the same at that time share, on any loop. Neither other questions, nor loop_free, nor the
 * end of the process wait for that thread. Beyond LOOKUP_THREADS_MAX different questions, new ones wait for
 * their turn. Answers are not cached.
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

/* getaddrinfo, which also finds a name that is not ASCII by its punycode. It blocks. */
int lookup_host(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found);

/* Asks the resolver and fills in an answer that is empty but for its arena. Runs on another thread. */
typedef void lookup_function(const char *subject, struct lookup_answer *answer);

/* A question is a function and its subject, which is copied. Calls `done` once, later, on the loop. The
 * answer is valid during that call, and the lookup until it begins. */
struct lookup;
struct lookup *lookup_start(struct loop *loop, lookup_function *function, const char *subject,
                            void (*done)(void *context, const struct lookup_answer *answer), void *context)
    __attribute__((returns_nonnull));
/* Ends the lookup at once; `done` is not called. NULL is allowed. */
void lookup_cancel(struct lookup *lookup);

#endif
