/* caller: the identity behind a request: user, certificate, user agent and network address.
 *
 * A caller is immutable and reference-counted. Its texts come from clients, so they may be any bytes. Only one thread
 * at a time may use callers. */
#ifndef ACCOUNTING_CALLER_H
#define ACCOUNTING_CALLER_H

#include "base/arena.h"
#include "base/buf.h"

#include "clients.pb-c.h"

enum {
    CALLER_TEXT_MAX = 128, /* longer names are truncated to this many bytes */
    CALLER_ID_SIZE = 13,   /* the size of a client id, including the terminating zero */
};

struct caller_names {
    struct bytes user, certificate, agent;
    struct bytes host;    /* the IP address, such as "10.0.0.7" */
    struct bytes address; /* the host with the port, such as "10.0.0.7:51234" */
};

struct caller {
    size_t references;
    struct caller_names names;
    struct bytes client; /* all names except the address, encoded; identifies the client */
    uint8_t memory[];
};

static inline struct bytes caller_truncate_name(struct bytes text)
{
    return bytes_of(text.data, text.size < CALLER_TEXT_MAX ? text.size : CALLER_TEXT_MAX);
}

/* Whether the user agent is one of our monitoring tools, which poll all the time. Any client can claim to be one. */
static inline bool caller_is_dashboard(struct bytes agent)
{
    return bytes_starts_with(agent, BYTES_LITERAL("etcdtop/")) ||
           bytes_starts_with(agent, BYTES_LITERAL("etcdctl-diagnose/"));
}

/* Whether two callers differ at most in their connection's address. `other` may be NULL. */
static inline bool caller_is_same_client(const struct caller *caller, const struct caller *other)
{
    return other != NULL && bytes_equal(caller->client, other->client);
}

/* Copies the names, truncated to CALLER_TEXT_MAX. */
struct caller *caller_new(const struct caller_names *names)
    __attribute__((returns_nonnull, warn_unused_result));
/* caller_ref and caller_unref accept NULL. */
struct caller *caller_ref(struct caller *caller);
void caller_unref(struct caller *caller);

/* Writes the client id: a hash that all connections of a client share. */
void caller_id(const struct caller *caller, char id[CALLER_ID_SIZE]);
Cetcdpb__Caller *caller_to_message(const struct caller *caller, struct arena *arena)
    __attribute__((returns_nonnull));
/* Escapes arbitrary bytes like Go's %q, without the quotes, because proto/clients.proto promises printable
 * strings. */
char *caller_printable(struct bytes text, struct arena *arena) __attribute__((returns_nonnull));

#endif
