/* Changes of rules and settings among etcd, earlier releases and this one, with upgrades in any order, restarts, and
 * members that hear of each other and of the users only now and then. None spreads without permission, and none that
 * was permitted is lost or comes back. */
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

enum release { ETCD, EARLIER, OURS, RELEASES };

struct subject {
    enum release release;
    struct rulebook book; /* an earlier release has only `shared` */
    struct users users;
    bool was_open; /* it has run this release without authentication */
    uint64_t has, has_checked, has_lost;
};

/* Step N sets the name N, or removes an earlier one. Bit N stands for that name. */
struct world {
    struct rng rng;
    struct users truth;
    struct subject members[MEMBERS];
    uint64_t set, removed; /* by anybody */
    uint64_t rightly_set, rightly_removed;
    uint64_t finally_set, finally_removed;
    uint64_t set_by_earlier;
    unsigned settled, dropped, withheld;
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

static void note_users(struct subject *member)
{
    if (member->release != OURS || member->users.state.is_enabled) return;
    member->was_open = true;
    rulebook_note_open(&member->book);
}

static void catch_up(struct world *world, struct subject *member)
{
    bool has_provisional = member->book.has_provisional;
    member->users = world->truth;
    note_users(member);
    if (member->release != OURS) return;

    bool is_kept = rulebook_settle(&member->book, member->users.state, 0);
    world->settled += has_provisional && is_kept;
    world->dropped += !is_kept;
}

static void edit(struct world *world, struct subject *member, enum consent consent, bool is_right,
                 uint64_t step)
{
    struct arena *arena = arena_new();
    struct rulebook *book = &member->book;
    const Cetcdpb__Registers *before = registers_to_message(&book->shared, 0, arena);
    struct registers *copy =
        consent == CONSENT_FINAL ? &book->shared : rulebook_provisional(book, member->users.state, 0);
    bool is_final = member->release == OURS && consent == CONSENT_FINAL;

    uint64_t name = rng_below(&world->rng, 2 * step + 1);
    if (name < step) {
        uint64_t bit = names_in(copy) & UINT64_C(1) << name;
        world->removed |= bit;
        world->rightly_removed |= is_right ? bit : 0;
        world->finally_removed |= is_final ? bit & names_in(&book->checked) : 0;
        registers_remove(copy, name_of(name).text);
    } else {
        uint64_t bit = UINT64_C(1) << step;
        world->set |= bit;
        world->rightly_set |= is_right ? bit : 0;
        world->finally_set |= is_final ? bit : 0;
        world->set_by_earlier |= member->release == EARLIER ? bit : 0;
        registers_set(copy, name_of(step).text, BYTES_LITERAL("value"), 0, 0);
    }
    if (is_final) rulebook_confirm(book, before, 0);
    arena_free(arena);
}

static void call(struct world *world, struct subject *member, uint64_t step)
{
    enum caller caller = (enum caller)rng_below(&world->rng, CALLERS);
    bool is_current = rng_chance(&world->rng, 1, 3);
    if (is_current) catch_up(world, member);
    if (member->release == ETCD || !allows(member->users, caller)) return;

    enum consent consent =
        consent_to_call((struct consent_call){.is_current = is_current,
                                              .has_authentication = member->users.state.is_enabled,
                                              .has_certificate = caller == WITH_CERTIFICATE});
    assert_int_equal(consent == CONSENT_FINAL, is_current);
    if (caller == ANONYMOUS && !is_current) assert_int_equal(consent, CONSENT_REFUSED);
    if (caller == WITH_CERTIFICATE) assert_int_not_equal(consent, CONSENT_REFUSED);

    if (member->release == EARLIER) consent = CONSENT_FINAL;
    if (consent != CONSENT_REFUSED) edit(world, member, consent, allows(world->truth, caller), step);
}

/* Whatever the release, the member then has all that it had. */
static void restart(struct world *world, struct subject *member, enum release release)
{
    struct buf file = {0};
    uint64_t in_force = names_in(rulebook_in_force(&member->book));
    if (member->release == OURS)
        rulebook_encode_file(&member->book, 0, 0, &file);
    else
        registers_encode_file(&member->book.shared, 0, 0, &file);

    rulebook_deinit(&member->book);
    rulebook_init(&member->book, CLUSTER_ID, rng_next(&world->rng));
    member->release = release;
    assert_null(rulebook_read_file(&member->book, buf_bytes(&file), 0, 0));
    note_users(member);
    assert_int_equal(names_in(rulebook_in_force(&member->book)), in_force);
    buf_deinit(&file);
}

static void tell(struct world *world, const struct subject *from, struct subject *to, bool has_quorum)
{
    if (from->release == ETCD || to->release == ETCD) return;
    struct arena *arena = arena_new();
    const Cetcdpb__Registers *news = from->release == OURS
                                         ? rulebook_tell(&from->book, 0, arena)
                                         : registers_to_message(&from->book.shared, 0, arena);
    uint64_t before = names_in(&to->book.shared);
    if (to->release == OURS) {
        bool is_doubted = rulebook_doubts(&to->book, news);
        bool is_open = is_doubted && has_quorum && !world->truth.state.is_enabled;
        world->withheld += is_doubted && !is_open;
        assert_null(rulebook_hear(&to->book, news, is_open, 0));
    } else {
        assert_null(registers_merge(&to->book.shared, news, 0));
    }

    uint64_t after = names_in(&to->book.shared);
    if (from->was_open || to->was_open) {
        assert_int_equal(after & ~before & ~world->rightly_set, 0);
        assert_int_equal(before & ~after & ~world->rightly_removed, 0);
    }
    arena_free(arena);
}

static void check_member(struct world *world, struct subject *member)
{
    rulebook_update(&member->book, 0);
    uint64_t has = names_in(&member->book.shared), has_checked = names_in(&member->book.checked);
    assert_int_equal(has_checked & ~world->rightly_set, 0);
    assert_int_equal(member->has_checked & ~has_checked & ~world->rightly_removed, 0);

    member->has_lost |= member->has & ~has;
    assert_int_equal(member->has_lost & ~world->removed, 0);
    assert_int_equal(member->has_lost & has, 0);
    member->has = has;
    member->has_checked = has_checked;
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
        restart(world, member, choice == 2 ? member->release : OURS);
    else if (choice < 11)
        tell(world, &world->members[rng_below(&world->rng, MEMBERS)], member, rng_chance(&world->rng, 1, 2));
    else
        call(world, member, step);

    /* While authentication is off, anybody could make the same changes again. */
    if (!world->truth.state.is_enabled) {
        world->rightly_set = world->set;
        world->rightly_removed = world->removed;
    }
    check_member(world, member);
}

/* Upgrades all, and lets them hear each other. */
static void check_end(struct world *world)
{
    bool was_any_open = false;
    for (struct subject *member = world->members; member < world->members + MEMBERS; member++) {
        restart(world, member, OURS);
        catch_up(world, member);
        was_any_open |= member->was_open;
    }
    for (size_t i = 0; i < (size_t)MEMBERS * MEMBERS; i++)
        tell(world, &world->members[i / MEMBERS], &world->members[i % MEMBERS], true);

    bool all_spread = !was_any_open || !world->truth.state.is_enabled;
    uint64_t due = (world->finally_set | (all_spread ? world->set_by_earlier : 0)) & ~world->removed;
    for (struct subject *member = world->members; member < world->members + MEMBERS; member++) {
        check_member(world, member);
        assert_int_equal(due & ~member->has, 0);
        assert_int_equal(world->finally_removed & member->has, 0);
        rulebook_deinit(&member->book);
    }
}

static void only_permitted_changes_spread_and_none_is_lost(void **state)
{
    unsigned settled = 0, dropped = 0, withheld = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.truth = {.state.is_enabled = seed % 2 == 0, .has_root_role = true}};
        rng_init(&world.rng, seed);
        for (struct subject *member = world.members; member < world.members + MEMBERS; member++) {
            *member = (struct subject){.release = (enum release)rng_below(&world.rng, RELEASES),
                                       .users = world.truth};
            rulebook_init(&member->book, CLUSTER_ID, rng_next(&world.rng));
            note_users(member);
        }
        for (uint64_t step = 0; step < STEPS; step++) random_step(&world, step, seed % 3 != 0);

        check_end(&world);
        settled += world.settled;
        dropped += world.dropped;
        withheld += world.withheld;
    }
    assert_true(settled > SEEDS / 10 && dropped > SEEDS / 10 && withheld > SEEDS / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_permitted_changes_spread_and_none_is_lost)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
