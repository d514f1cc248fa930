/* grants: the permissions of a user's roles, and the answer to "may this user write these keys?".
 *
 * access.h has the merged ranges, which is all that a tool needs to stay within them. Here each permission keeps its
 * role, so that an answer can name it. This is plain data and enforces nothing; src/auth has the server's rules. */
#ifndef CLIENT_GRANTS_H
#define CLIENT_GRANTS_H

#include "base/arena.h"

#include "auth.pb-c.h"

struct access;

#define GRANTS_ROOT "root" /* the role that allows everything */

enum grant_rights { GRANT_READ = 1, GRANT_WRITE = 2, GRANT_READWRITE = GRANT_READ | GRANT_WRITE };

struct grant {
    const char *role;
    enum grant_rights rights;
    struct bytes key, end; /* `end` is as in a RangeRequest */
};

/* The permissions of all of a user's roles. A zeroed struct is a user without roles. */
struct grants {
    const char *first_role; /* the name of the user's first role, or NULL */
    struct grant *items;
    size_t count;
};

/* Adds a role with its permissions, which are copied. The role root gets one grant, for all keys. */
void grants_add_role(struct grants *grants, const char *role, Authpb__Permission *const *permissions,
                     size_t count, struct arena *arena);
struct grants grants_copy(const struct grants *grants, struct arena *arena);
bool grants_are_equal(const struct grants *a, const struct grants *b);
/* Resets `access` to the keys for which the grants give this right. */
void grants_merge(const struct grants *grants, enum grant_rights right, struct access *access);
/* Returns the grants that give any right for some keys of the range. They borrow from `grants`. */
struct grants grants_overlapping(const struct grants *grants, struct bytes key, struct bytes end,
                                 struct arena *arena);

struct grant_answer {
    bool is_allowed;
    /* The grants that give the right for some of the keys. If `is_allowed`, they together cover all the
     * keys. */
    struct grants giving;
    struct grants others; /* the grants that give only the other right (write or read) for some of the keys */
    /* If not `is_allowed`: a grant that would allow the access, without taking any right away. Its role is
     * NULL if the user has none. */
    struct grant missing;
};

/* Whether the server gives the right, GRANT_READ or GRANT_WRITE, for all keys of a range that is not empty. The
 * answer borrows from the arguments. */
struct grant_answer grants_check(const struct grants *grants, enum grant_rights right, struct bytes key,
                                 struct bytes end, struct arena *arena);

/* "read", "write" or "readwrite", as etcdctl takes them. */
const char *grant_rights_name(enum grant_rights rights);

#endif
