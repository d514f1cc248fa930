/* denial: finds out for which keys of a request the user lacks a permission, which the server never says.
 *
 * A request is a range, put, delete or transaction, or one comparison or operation of a transaction. There is no I/O
 * here. */
#ifndef SHELL_BASE_DENIAL_H
#define SHELL_BASE_DENIAL_H

#include "client/access.h"

struct denial {
    const char
        *reason; /* such as "web may not write /a"; NULL: the request is allowed, or that is not known */
    const char *remedy; /* the commands with which root can allow these keys; or NULL */
};

/* Explains the first range of keys in `request` for which the user lacks a permission. `access` may be NULL,
 * and the request may be any message. */
struct denial denial_of(const struct access *access, const ProtobufCMessage *request, struct arena *arena);
/* Like denial_of, for a watch on `key` up to `end`, which has the meaning of a RangeRequest's range_end. */
struct denial denial_of_watch(const struct access *access, struct bytes key, struct bytes end,
                              struct arena *arena);
/* The reason and the remedy as one sentence; NULL if there is no reason. */
const char *denial_text(struct denial denial, struct arena *arena);

#endif
