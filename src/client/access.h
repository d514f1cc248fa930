/* access: which keys the current user may read, so that a tool asks only for those.
 *
 * This is plain data; client/access_query.h learns it from a cluster. It enforces nothing: the server still decides,
 * and the permissions may have changed since. A zeroed struct means "not known yet", and restricts no request.
 *
 * To build one by hand:
 *
 *     struct access access = {0};
 *     access_reset(&access, ACCESS_BY_ROLES, "alice");
 *     access_allow(&access, BYTES_LITERAL("/app/"), BYTES_LITERAL("/app0"));
 *     access_deinit(&access);
 */
#ifndef CLIENT_ACCESS_H
#define CLIENT_ACCESS_H

#include "base/arena.h"
#include "base/buf.h"
#include "client/grants.h"

/* [key, end). An end of "\0" means no upper bound, and the single key k is [k, k + "\0"). */
struct access_range {
    struct bytes key, end;
};

enum access_kind {
    ACCESS_UNDETERMINED,  /* the permissions could not be read, so a tool must simply try */
    ACCESS_ALL,           /* authentication is off, or the user may read every key */
    ACCESS_BY_ROLES,      /* the user may read only `ranges` */
    ACCESS_NO_LOGIN,      /* no key is readable: the cluster requires a login */
    ACCESS_LOGIN_REFUSED, /* no key is readable: the name, password or token is wrong */
};

struct access {
    bool is_known;       /* a query has finished, even if with ACCESS_UNDETERMINED */
    bool is_limited;     /* only `ranges` may be read. Such a user is not root either */
    uint64_t generation; /* increases whenever another field changes */
    enum access_kind kind;
    const char *user;            /* the user's name; NULL if it is unknown */
    struct access_range *ranges; /* sorted; they neither overlap nor adjoin */
    size_t range_count;
    struct access *writes; /* the keys that the user may write, in the same form; NULL: all, or not known */
    struct grants grants;  /* the roles' permissions behind `ranges`, if access_query has read the roles */
    struct arena *arena;
};

void access_deinit(struct access *access);
/* Sets the kind, removes all ranges, and marks the access as known. `user` is copied, and may be NULL. */
void access_reset(struct access *access, enum access_kind kind, const char *user);
/* Adds a permission to ACCESS_BY_ROLES, with `end` as in a RangeRequest. */
void access_allow(struct access *access, struct bytes key, struct bytes end);
/* Creates `writes` with no keys in it. Calling access_allow on access->writes then adds writable keys. */
void access_limit_writes(struct access *access);
/* Copies the result of a query, and returns whether anything changed. ACCESS_UNDETERMINED never replaces an earlier
 * result. */
bool access_update(struct access *access, const struct access *learnt);

/*
 * Finds the first readable part of [key, end), with `end` as in a RangeRequest. Returns false if there is none.
 * `part` points into the arguments or `access`, and every etcd accepts it in a Range and in a Watch. part->end is
 * empty only if `end` is empty, which means a single key.
 */
bool access_first_readable(const struct access *access, struct bytes key, struct bytes end,
                           struct access_range *part);
/* Advances `part` to the next readable range before `end`. Returns false if there is none. */
bool access_next_readable(const struct access *access, struct bytes end, struct access_range *part);
/* Whether all of [key, end) is readable. */
bool access_covers(const struct access *access, struct bytes key, struct bytes end);

enum access_share { ACCESS_TO_NONE, ACCESS_TO_SOME, ACCESS_TO_ALL };
/* Returns whether none, some or all of the possible keys with this prefix are readable. */
enum access_share access_to_prefix(const struct access *access, struct bytes prefix);
/* Whether nothing can be done before a new login. */
bool access_needs_login(const struct access *access);

/* Appends a range in a few words that are safe to show: "/app/", "app*", "a up to c", "a onwards". */
void access_describe_range(struct access_range range, struct buf *out);
/* Appends one line that is safe to show, such as "alice may read /app/ and /shared/config". */
void access_describe(const struct access *access, struct buf *out);
/* Returns the line of access_describe as a string in the arena. */
const char *access_text(const struct access *access, struct arena *arena);

#endif
