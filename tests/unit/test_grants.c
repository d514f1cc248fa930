/* The tools' answer to "may this user write these keys?", against the server's own check. */
#include "api/keys.h"
#include "api/message.h"
#include "auth/store.h"
#include "base/rng.h"
#include "client/grants.h"
#include "memory_backend.h"
#include "tests/unit/expect.h"

#include <stdlib.h>

enum { RUNS = 400, ROLES = 3, GRANTS_MAX = 6, QUESTIONS = 40 };

#define USER BYTES_LITERAL("ann")

static const char *const role_names[ROLES] = {"first", "second", GRANTS_ROOT};

struct world {
    struct rng rng;
    struct arena *arena;
    struct backend *backend;
    struct auth_store *store;
};

struct question {
    enum grant_rights right;
    struct bytes key, end;
};

/* Few letters make keys collide and adjoin. The first and the last byte have special meanings in ranges. */
static struct bytes random_key(struct world *world)
{
    static const uint8_t letters[] = {0, 'a', 'b', 0xff};
    size_t size = 1 + rng_below(&world->rng, 2);
    uint8_t *key = arena_alloc(world->arena, size);
    for (size_t i = 0; i < size; i++) key[i] = letters[rng_below(&world->rng, sizeof(letters))];
    return bytes_of(key, size);
}

/* One key, a prefix, all from a key on, or a range. */
static struct question random_question(struct world *world)
{
    struct question question = {.right = rng_chance(&world->rng, 1, 2) ? GRANT_READ : GRANT_WRITE};
    do {
        question.key = random_key(world);
        const struct bytes ends[] = {BYTES_EMPTY, key_prefix_end(question.key, world->arena), KEY_OPEN_END,
                                     random_key(world)};
        question.end = ends[rng_below(&world->rng, 4)];
    } while (!auth_is_range(question.key, question.end));
    return question;
}

static void grant_at_server(struct world *world, struct grant grant)
{
    const struct auth_permission permission = {.type = grant.rights == GRANT_READ ? AUTH_PERMISSION_READ
                                                       : grant.rights == GRANT_WRITE
                                                           ? AUTH_PERMISSION_WRITE
                                                           : AUTH_PERMISSION_READWRITE,
                                               .key = grant.key,
                                               .range_end = grant.end};
    assert_int_equal(auth_role_grant_permission(world->store, bytes_from_string(grant.role), &permission,
                                                AUTH_ORDER_ETCD),
                     API_OK);
}

static void begin(struct world *world, uint64_t seed)
{
    const struct bytes root = BYTES_LITERAL(GRANTS_ROOT);
    *world = (struct world){.arena = arena_new(), .backend = memory_backend_new()};
    rng_init(&world->rng, seed);
    must(auth_store_open(world->backend, &log_discard, &world->store));
    assert_int_equal(auth_user_add(world->store, &(struct auth_new_user){root, .no_password = true}), API_OK);
    assert_int_equal(auth_user_add(world->store, &(struct auth_new_user){USER, .no_password = true}), API_OK);
    assert_int_equal(auth_user_grant_role(world->store, root, root), API_OK);
    assert_int_equal(auth_enable(world->store), API_OK);

    for (size_t i = 0; i < ROLES; i++) {
        struct bytes role = bytes_from_string(role_names[i]);
        assert_int_equal(auth_role_add(world->store, role), API_OK);
        if (rng_chance(&world->rng, bytes_equal(role, root) ? 1 : 16, 20))
            assert_int_equal(auth_user_grant_role(world->store, USER, role), API_OK);

        for (size_t left = rng_below(&world->rng, GRANTS_MAX); left > 0; left--) {
            struct question keys = random_question(world);
            enum grant_rights rights = rng_chance(&world->rng, 1, 3) ? GRANT_READWRITE : keys.right;
            grant_at_server(world, (struct grant){role_names[i], rights, keys.key, keys.end});
        }
    }
}

static void end(struct world *world)
{
    auth_store_close(world->store);
    memory_backend_free(world->backend);
    arena_free(world->arena);
}

/* What a tool gets from UserGet and RoleGet. */
static struct grants grants_of_user(struct world *world)
{
    const struct auth_user *user = auth_find_user(world->store, USER);
    struct grants grants = {0};
    for (size_t i = 0; i < user->role_count; i++) {
        const struct auth_role *role = auth_find_role(world->store, user->roles[i]);
        Authpb__Permission **all = arena_alloc(world->arena, role->permission_count * sizeof(void *));
        for (size_t k = 0; k < role->permission_count; k++) {
            all[k] = (void *)message_new(&authpb__permission__descriptor, world->arena);
            all[k]->permtype = (Authpb__Permission__Type)role->permissions[k].type;
            all[k]->key = message_binary(role->permissions[k].key);
            all[k]->range_end = message_binary(role->permissions[k].range_end);
        }
        grants_add_role(&grants, arena_string(world->arena, role->name), all, role->permission_count,
                        world->arena);
    }
    return grants;
}

static bool server_allows(struct world *world, struct question question)
{
    const struct auth_identity identity = {USER, auth_revision(world->store)};
    return auth_check_keys(world->store, &identity, question.right == GRANT_READ ? AUTH_READ : AUTH_WRITE,
                           question.key, question.end) == API_OK;
}

/* Returns what is wrong with the answer, or NULL. */
static const char *judge(struct world *world, struct question question, size_t *refusals)
{
    struct grants grants = grants_of_user(world);
    struct grant_answer answer =
        grants_check(&grants, question.right, question.key, question.end, world->arena);
    if (answer.is_allowed != server_allows(world, question)) return "the server decides otherwise";
    if (answer.is_allowed && answer.giving.count == 0) return "no grant is named";
    if (answer.is_allowed || answer.missing.role == NULL) return NULL;

    ++*refusals;
    if (!rng_chance(&world->rng, 1, 4)) return NULL;
    struct question other = {GRANT_READWRITE & ~question.right, question.key, question.end};
    bool had_other = server_allows(world, other);
    grant_at_server(world, answer.missing);
    if (!server_allows(world, question)) return "the missing grant does not allow it";
    return had_other && !server_allows(world, other) ? "the missing grant takes the other right away" : NULL;
}

static void the_answer_is_the_servers_and_the_missing_grant_only_adds(void **state)
{
    const char *text = getenv("TEST_SEED");
    uint64_t first = text == NULL ? 1 : strtoull(text, NULL, 10);
    size_t refusals = 0;
    (void)state;
    for (uint64_t seed = first; seed < first + RUNS; seed++) {
        struct world world;
        begin(&world, seed);
        for (size_t i = 0; i < QUESTIONS; i++) {
            const char *fault = judge(&world, random_question(&world), &refusals);
            if (fault != NULL) fail_msg("TEST_SEED=%llu: %s", (unsigned long long)seed, fault);
        }
        end(&world);
    }
    assert_in_range(refusals, RUNS * QUESTIONS / 10, RUNS * QUESTIONS * 9 / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_answer_is_the_servers_and_the_missing_grant_only_adds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
