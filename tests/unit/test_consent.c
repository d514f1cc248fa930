/* Changes of rules and settings among members that restart, and that hear of each other and of the users only now and
 * then. None spreads without permission, and none that was permitted is lost or comes back. */
#include "api/message.h"
#include "base/rng.h"
#include "rules/rulebook.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MEMBERS = 5, STEPS = 64, SEEDS = 3000, CLUSTER_ID = 7 };

enum caller { ANONYMOUS, WITH_CERTIFICATE, WITH_TOKEN, CALLERS };

struct users {
    struct auth_state state;
    bool has_root_role; /* the one user that callers log in as */
};

struct subject {
    struct rulebook book;
    struct users users;
    uint64_t has, has_lost;
};

/* Step N sets the name N, or removes an earlier one. Bit N stands for that name. */
struct world {
    struct rng rng;
    struct users truth;
    struct subject members[MEMBERS];
    uint64_t set, removed; /* by anybody */
    uint64_t rightly_set, rightly_removed;
    uint64_t finally_set, finally_removed;
    unsigned settled, dropped;
};

struct name {
    char text[2];
};

static struct name name_of(uint64_t step)
{
    return (struct name){{(char)('0' + step), 0}};
}

static uint64_t names_in(const struct registers *registers)
{
    uint64_t names = 0;
    for (size_t i = 0; i < registers->count; i++)
        names |= UINT64_C(1) << (registers->values[i].name[0] - '0');
    return names;
}

static bool allows(struct users users, enum caller caller)
{
    return !users.state.is_enabled || (caller != ANONYMOUS && users.has_root_role);
}

static void change_users(struct world *world)
{
    struct users *truth = &world->truth;
    if (rng_chance(&world->rng, 1, 2)) {
        truth->has_root_role = !truth->has_root_role;
        truth->state.revision++;
        return;
    }
    truth->state.revision += truth->state.is_enabled; /* only `auth disable` raises it */
    truth->state.is_enabled = !truth->state.is_enabled;
}

static void catch_up(struct world *world, struct subject *member)
{
    bool has_provisional = member->book.has_provisional;
    member->users = world->truth;
    bool is_kept = rulebook_settle(&member->book, member->users.state, 0);
    world->settled += has_provisional && is_kept;
    world->dropped += !is_kept;
}

static void edit(struct world *world, struct subject *member, enum consent consent, bool is_right,
                 uint64_t step)
{
    struct rulebook *book = &member->book;
    bool is_final = consent == CONSENT_FINAL;
    struct registers *copy = is_final ? &book->shared : rulebook_provisional(book, member->users.state, 0);

    uint64_t name = rng_below(&world->rng, 2 * step + 1);
    if (name < step) {
        uint64_t bit = names_in(copy) & UINT64_C(1) << name;
        world->removed |= bit;
        world->rightly_removed |= is_right ? bit : 0;
        world->finally_removed |= is_final ? bit : 0;
        registers_remove(copy, name_of(name).text);
    } else {
        uint64_t bit = UINT64_C(1) << step;
        world->set |= bit;
        world->rightly_set |= is_right ? bit : 0;
        world->finally_set |= is_final ? bit : 0;
        registers_set(copy, name_of(step).text, BYTES_LITERAL("value"), 0, 0);
    }
}

static void call(struct world *world, struct subject *member, uint64_t step)
{
    enum caller caller = (enum caller)rng_below(&world->rng, CALLERS);
    bool is_current = rng_chance(&world->rng, 1, 3);
    if (is_current) catch_up(world, member);
    if (!allows(member->users, caller)) return;

    enum consent consent =
        consent_to_call((struct consent_call){.is_current = is_current,
                                              .has_authentication = member->users.state.is_enabled,
                                              .has_certificate = caller == WITH_CERTIFICATE});
    assert_int_equal(consent == CONSENT_FINAL, is_current);
    if (caller == ANONYMOUS && !is_current) assert_int_equal(consent, CONSENT_REFUSED);
    if (caller == WITH_CERTIFICATE) assert_int_not_equal(consent, CONSENT_REFUSED);

    if (consent != CONSENT_REFUSED) edit(world, member, consent, allows(world->truth, caller), step);
}

/* The member then has all that it had. */
static void restart(struct world *world, struct subject *member)
{
    struct buf file = {0};
    uint64_t in_force = names_in(rulebook_in_force(&member->book));
    rulebook_encode_file(&member->book, 0, 0, &file);

    rulebook_deinit(&member->book);
    rulebook_init(&member->book, CLUSTER_ID, rng_next(&world->rng));
    assert_null(rulebook_read_file(&member->book, buf_bytes(&file), 0, 0));
    assert_int_equal(names_in(rulebook_in_force(&member->book)), in_force);
    buf_deinit(&file);
}

static void tell(const struct subject *from, struct subject *to)
{
    struct arena *arena = arena_new();
    assert_null(rulebook_hear(&to->book, rulebook_tell(&from->book, 0, arena), 0));
    arena_free(arena);
}

static void check_member(struct world *world, struct subject *member)
{
    rulebook_update(&member->book, 0);
    uint64_t has = names_in(&member->book.shared);
    assert_int_equal(has & ~world->rightly_set, 0);

    member->has_lost |= member->has & ~has;
    assert_int_equal(member->has_lost & ~world->rightly_removed, 0);
    assert_int_equal(member->has_lost & has, 0);
    member->has = has;
}

static void random_step(struct world *world, uint64_t step, bool users_change)
{
    struct subject *member = &world->members[rng_below(&world->rng, MEMBERS)];
    uint64_t choice = rng_below(&world->rng, 16);
    if (choice < 1 && users_change)
        change_users(world);
    else if (choice < 2)
        catch_up(world, member);
    else if (choice < 4)
        restart(world, member);
    else if (choice < 11)
        tell(&world->members[rng_below(&world->rng, MEMBERS)], member);
    else
        call(world, member, step);

    /* While authentication is off, anybody could make the same changes again. */
    if (!world->truth.state.is_enabled) {
        world->rightly_set = world->set;
        world->rightly_removed = world->removed;
    }
    check_member(world, member);
}

/* Lets all members hear each other. */
static void check_end(struct world *world)
{
    for (struct subject *member = world->members; member < world->members + MEMBERS; member++)
        catch_up(world, member);
    for (size_t i = 0; i < (size_t)MEMBERS * MEMBERS; i++)
        tell(&world->members[i / MEMBERS], &world->members[i % MEMBERS]);

    uint64_t due = world->finally_set & ~world->removed;
    for (struct subject *member = world->members; member < world->members + MEMBERS; member++) {
        check_member(world, member);
        assert_int_equal(due & ~member->has, 0);
        assert_int_equal(world->finally_removed & member->has, 0);
        rulebook_deinit(&member->book);
    }
}

static void only_permitted_changes_spread_and_none_is_lost(void **state)
{
    unsigned settled = 0, dropped = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.truth = {.state.is_enabled = seed % 2 == 0, .has_root_role = true}};
        rng_init(&world.rng, seed);
        for (struct subject *member = world.members; member < world.members + MEMBERS; member++) {
            *member = (struct subject){.users = world.truth};
            rulebook_init(&member->book, CLUSTER_ID, rng_next(&world.rng));
        }
        for (uint64_t step = 0; step < STEPS; step++) random_step(&world, step, seed % 3 != 0);

        check_end(&world);
        settled += world.settled;
        dropped += world.dropped;
    }
    assert_true(settled > SEEDS / 10 && dropped > SEEDS / 10);
}

/* ---- the files of earlier releases ---- */

enum { FIRST_NAME = 1, BOTH_NAMES = 3 };

/* Reads a file with two values, of which the annex vouches for the first. Returns the names that the book passes on. */
static uint64_t read_half_checked_file(struct rulebook *book, bool has_annex, bool was_open)
{
    struct registers stored = {.cluster_id = CLUSTER_ID, .writer = 1};
    struct buf checked = {0}, file = {0};
    registers_set(&stored, name_of(0).text, BYTES_LITERAL("value"), 0, 0);
    registers_encode_file(&stored, 0, 0, &checked);
    registers_set(&stored, name_of(1).text, BYTES_LITERAL("value"), 0, 0);
    registers_set_note(&stored, "note");

    Cetcdpb__Annex annex = CETCDPB__ANNEX__INIT;
    annex.was_open = was_open;
    annex.checked = message_binary(buf_bytes(&checked));
    if (has_annex) message_pack(&stored.annex, &annex.base);
    registers_encode_file(&stored, 0, 0, &file);

    rulebook_init(book, CLUSTER_ID, 2);
    assert_null(rulebook_read_file(book, buf_bytes(&file), 0, 0));
    assert_int_equal(names_in(rulebook_in_force(book)), BOTH_NAMES);
    assert_string_equal(buf_string(&book->shared.note), "note");
    registers_deinit(&stored);
    buf_deinit(&checked);
    buf_deinit(&file);
    return names_in(&book->shared);
}

static void what_an_earlier_release_has_passed_on_is_final(void **state)
{
    (void)state;
    for (int has_annex = 0; has_annex <= 1; has_annex++) {
        struct rulebook book;
        assert_int_equal(read_half_checked_file(&book, has_annex, false), BOTH_NAMES);
        assert_false(book.has_provisional);
        rulebook_deinit(&book);
    }
}

static void what_the_last_release_has_withheld_never_spreads(void **state)
{
    struct rulebook book;
    (void)state;
    assert_int_equal(read_half_checked_file(&book, true, true), FIRST_NAME);
    assert_false(rulebook_settle(&book, (struct auth_state){.is_enabled = true, .revision = 3}, 0));
    assert_int_equal(names_in(rulebook_in_force(&book)), FIRST_NAME);
    rulebook_deinit(&book);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_permitted_changes_spread_and_none_is_lost),
        cmocka_unit_test(what_an_earlier_release_has_passed_on_is_final),
        cmocka_unit_test(what_the_last_release_has_withheld_never_spreads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
