/* dependents: records which clients have connected with a certificate of which CA, so that the operator can
 * be told whom the CA's retirement would shut out. That includes clients that connect only now and then.
 *
 * A client is a common name on a host. It depends on a CA until it has connected with a certificate of
 * another CA, and has closed its earlier connections. One thread at a time. */
#ifndef TLS_DEPENDENTS_H
#define TLS_DEPENDENTS_H

#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

/* The most clients that are remembered. Beyond this, the client that has been away longest is forgotten. */
enum { DEPENDENTS_MAX = 1024 };

/* Zero-initialised means empty. */
struct dependents {
    struct dependent *items;
    size_t count;
    uint64_t arrivals;
    bool has_forgotten;
};

/* Notes a new connection. `name` may be NULL. Returns a ticket for dependents_leave; 0: there was no room. */
size_t dependents_arrive(struct dependents *dependents, uint64_t authority, const char *name,
                         const char *address);
void dependents_leave(struct dependents *dependents, size_t ticket);
/* Adds the clients of a CA to a list such as "web at 10.0.0.1, root at 10.0.0.2", the connected ones first. Once the
 * list has `size_max` bytes, the rest is only counted. */
void dependents_list(const struct dependents *dependents, uint64_t authority, size_t size_max,
                     struct buf *list);
void dependents_deinit(struct dependents *dependents);

#endif
