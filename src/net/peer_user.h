/* peer_user: finds the local user who owns the other end of a connection, so that a tool sends no credentials to
 * another user's process. It asks the kernel, and trusts nothing that the peer says. Any thread may use it. */
#ifndef NET_PEER_USER_H
#define NET_PEER_USER_H

#include "base/error.h"

#include <sys/types.h>

enum peer_place {
    PEER_ELSEWHERE, /* on another host, or in another network namespace */
    PEER_HERE,
    PEER_UNPROVED, /* the address is this host's, but the kernel lists no socket for it */
};

/* Locates the peer of a connected TCP or unix socket. Sets `user` only for PEER_HERE. */
enum peer_place peer_user_of(int socket, uid_t *user);

enum { PEER_USERS_MAX = 16 };

/* The local users whose sockets may receive credentials. An empty, zero-initialised set admits everybody. */
struct peer_users {
    uid_t ids[PEER_USERS_MAX];
    size_t count;
};

/* Does nothing if the set is full. */
void peer_users_add(struct peer_users *users, uid_t user);
bool peer_users_has(const struct peer_users *users, uid_t user);
/* Succeeds if the socket's peer is remote or belongs to one of `users`. Otherwise the error names the peer's
 * owner. */
struct error *peer_users_admit(const struct peer_users *users, int socket)
    __attribute__((warn_unused_result));
/* Returns the error for refusing an endpoint because `user` owns it. */
struct error *peer_users_refuse(uid_t user) __attribute__((returns_nonnull, warn_unused_result));

#endif
