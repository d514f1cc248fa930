#include "client/grants.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "client/access.h"

static void add(struct grants *grants, struct grant grant, struct arena *arena)
{
    ARRAY_ADD_IN(arena, grants->items, grants->count, grant);
}

void grants_add_role(struct grants *grants, const char *role, Authpb__Permission *const *permissions,
                     size_t count, struct arena *arena)
{
    static const enum grant_rights rights[] = {[AUTHPB__PERMISSION__TYPE__READ] = GRANT_READ,
                                               [AUTHPB__PERMISSION__TYPE__WRITE] = GRANT_WRITE,
                                               [AUTHPB__PERMISSION__TYPE__READWRITE] = GRANT_READWRITE};
    role = arena_strdup(arena, role);
    if (grants->first_role == NULL) grants->first_role = role;
    if (strcmp(role, GRANTS_ROOT) == 0) {
        add(grants, (struct grant){role, GRANT_READWRITE, KEY_OPEN_END, KEY_OPEN_END}, arena);
        return;
    }

    for (size_t i = 0; i < count; i++) {
        const Authpb__Permission *permission = permissions[i];
        /* an unknown type permits nothing */
        if ((size_t)permission->permtype >= ARRAY_COUNT(rights)) continue;
        add(grants,
            (struct grant){role, rights[permission->permtype],
                           arena_copy(arena, message_bytes(permission->key)),
                           arena_copy(arena, message_bytes(permission->range_end))},
            arena);
    }
}

struct grants grants_copy(const struct grants *grants, struct arena *arena)
{
    struct grants copy = {0};
    if (grants->first_role != NULL) copy.first_role = arena_strdup(arena, grants->first_role);
    for (const struct grant *grant = grants->items; copy.count < grants->count; grant++)
        add(&copy,
            (struct grant){arena_strdup(arena, grant->role), grant->rights, arena_copy(arena, grant->key),
                           arena_copy(arena, grant->end)},
            arena);
    return copy;
}

bool grants_are_equal(const struct grants *a, const struct grants *b)
{
    if (a->first_role == NULL || b->first_role == NULL) return a->first_role == b->first_role;
    if (a->count != b->count || strcmp(a->first_role, b->first_role) != 0) return false;
    for (size_t i = 0; i < a->count; i++) {
        const struct grant *one = &a->items[i], *other = &b->items[i];
        if (strcmp(one->role, other->role) != 0 || one->rights != other->rights) return false;
        if (!bytes_equal(one->key, other->key) || !bytes_equal(one->end, other->end)) return false;
    }
    return true;
}

/* Whether the grant gives this right. Old releases of etcd have stored permissions with an empty key, which
 * allow nothing. */
static bool gives(const struct grant *grant, enum grant_rights right)
{
    return (grant->rights & right) != 0 && grant->key.size > 0;
}

void grants_merge(const struct grants *grants, enum grant_rights right, struct access *access)
{
    access_reset(access, ACCESS_BY_ROLES, NULL);
    for (size_t i = 0; i < grants->count; i++)
        if (gives(&grants->items[i], right)) access_allow(access, grants->items[i].key, grants->items[i].end);
}

/* Two ranges share a key only if they share the later of their first keys. */
static bool overlaps(const struct grant *grant, struct bytes key, struct bytes end)
{
    struct bytes later = bytes_compare(grant->key, key) > 0 ? grant->key : key;
    return key_in_range(later, grant->key, grant->end) && key_in_range(later, key, end);
}

struct grants grants_overlapping(const struct grants *grants, struct bytes key, struct bytes end,
                                 struct arena *arena)
{
    struct grants found = {.first_role = grants->first_role};
    for (size_t i = 0; i < grants->count; i++) {
        const struct grant *grant = &grants->items[i];
        if (gives(grant, GRANT_READWRITE) && overlaps(grant, key, end)) add(&found, *grant, arena);
    }
    return found;
}

struct grant_answer grants_check(const struct grants *grants, enum grant_rights right, struct bytes key,
                                 struct bytes end, struct arena *arena)
{
    if (key.size == 0) key = KEY_OPEN_END;
    struct grant_answer answer = {.missing = {grants->first_role, right, key, end}};
    const struct grants overlapping = grants_overlapping(grants, key, end, arena);
    for (size_t i = 0; i < overlapping.count; i++) {
        const struct grant *grant = &overlapping.items[i];
        add(gives(grant, right) ? &answer.giving : &answer.others, *grant, arena);

        /* A new grant replaces the role's old one on the same keys, so it must include that one's right. */
        bool has_same_keys = bytes_equal(grant->key, key) && bytes_equal(grant->end, end);
        if (has_same_keys && strcmp(grant->role, answer.missing.role) == 0)
            answer.missing.rights |= grant->rights;
    }

    struct access merged = {0};
    grants_merge(&answer.giving, right, &merged);
    answer.is_allowed = access_covers(&merged, key, end);
    access_deinit(&merged);
    return answer;
}

const char *grant_rights_name(enum grant_rights rights)
{
    return rights == GRANT_READ ? "read" : rights == GRANT_WRITE ? "write" : "readwrite";
}
