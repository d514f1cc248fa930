/* Changes of rules and settings by members whose users are current or out of date: none spreads without permission. */
#include "base/rng.h"
#include "rules/rulebook.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { MEMBERS = 3, STEPS = 60, SEEDS = 2000, CLUSTER_ID = 7 };

enum caller { ANONYMOUS, WITH_CERTIFICATE, WITH_TOKEN, CALLERS };

struct users {
    struct auth_state state;
    bool has_root_role; /* the one user that callers log in as */
};

struct subject {
    struct rulebook book;
    struct users users;
};

/* Step N sets the name N, or removes an earlier one. Bit N stands for that name. */
struct world {
    struct rng rng;
    struct users truth;
    struct subject members[MEMBERS];
    uint64_t rightly_set, rightly_removed;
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
    if (consent == CONSENT_REFUSED) return;

    struct registers *copy = consent == CONSENT_FINAL
                                 ? &member->book.shared
                                 : rulebook_provisional(&member->book, member->users.state, 0);
    uint64_t is_right = allows(world->truth, caller), removed = rng_below(&world->rng, 2 * step + 1);
    if (removed < step) {
        registers_remove(copy, name_of(removed).text);
        world->rightly_removed |= is_right << removed;
    } else {
        registers_set(copy, name_of(step).text, BYTES_LITERAL("value"), 0, 0);
        world->rightly_set |= is_right << step;
    }
}

static void restart(struct world *world, struct subject *member)
{
    struct buf file = {0};
    uint64_t in_force = names_in(rulebook_in_force(&member->book));
    rulebook_encode_file(&member->book, 0, 0, &file);
    rulebook_deinit(&member->book);
    member->book = (struct rulebook){.shared = {.cluster_id = CLUSTER_ID, .writer = rng_next(&world->rng)}};
    assert_null(rulebook_read_file(&member->book, buf_bytes(&file), 0, 0));
    assert_int_equal(names_in(rulebook_in_force(&member->book)), in_force);
    buf_deinit(&file);
}

static void merge(struct registers *into, const struct registers *from)
{
    struct arena *arena = arena_new();
    assert_null(registers_merge(into, registers_to_message(from, 0, arena), 0));
    arena_free(arena);
}

static void take_step(struct world *world, uint64_t step)
{
    struct subject *member = &world->members[rng_below(&world->rng, MEMBERS)];
    uint64_t choice = rng_below(&world->rng, 10), before = names_in(&member->book.shared);
    if (choice < 1)
        change_users(world);
    else if (choice < 2)
        catch_up(world, member);
    else if (choice < 3)
        restart(world, member);
    else if (choice < 6)
        merge(&member->book.shared, &world->members[rng_below(&world->rng, MEMBERS)].book.shared);
    else
        call(world, member, step);
    rulebook_update(&member->book, 0);

    uint64_t after = names_in(&member->book.shared);
    assert_int_equal(after & ~world->rightly_set, 0);
    assert_int_equal(before & ~after & ~world->rightly_removed, 0);
}

static void only_what_the_true_users_allow_is_shared(void **state)
{
    unsigned settled = 0, dropped = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {0};
        rng_init(&world.rng, seed);
        for (size_t i = 0; i < MEMBERS; i++)
            world.members[i].book.shared =
                (struct registers){.cluster_id = CLUSTER_ID, .writer = rng_next(&world.rng)};
        for (uint64_t step = 0; step < STEPS; step++) take_step(&world, step);

        for (size_t i = 0; i < MEMBERS; i++) rulebook_deinit(&world.members[i].book);
        settled += world.settled;
        dropped += world.dropped;
    }
    assert_true(settled > SEEDS / 10 && dropped > SEEDS / 10);
}

static void check_verdict(struct consent_news news)
{
    enum consent_verdict verdict = consent_to_news(news);
    bool is_quorum_without_them = 2 * (news.voters - news.unchecked_voters) > news.voters;
    bool may_be_forbidden = news.has_authentication && !news.is_sender_in_step;
    if (!news.is_current)
        assert_int_equal(verdict, CONSENT_WAIT);
    else
        assert_int_equal(verdict != CONSENT_TAKE, may_be_forbidden && is_quorum_without_them);
    if (verdict == CONSENT_OVERRULE) assert_true(2 * news.checking_voters > news.voters);
}

static void unchecked_news_are_neither_taken_nor_undone_without_knowing(void **state)
{
    (void)state;
    for (size_t voters = 1; voters <= 7; voters++)
        for (size_t unchecked = 0; unchecked <= voters; unchecked++)
            for (size_t checking = 0; unchecked + checking <= voters; checking++)
                for (unsigned bits = 0; bits < 8; bits++)
                    check_verdict((struct consent_news){.is_current = (bits & 1) != 0,
                                                        .has_authentication = (bits & 2) != 0,
                                                        .is_sender_in_step = (bits & 4) != 0,
                                                        .voters = voters,
                                                        .unchecked_voters = unchecked,
                                                        .checking_voters = checking});
}

static void assert_value(const struct registers *registers, const char *name, const char *value)
{
    const struct register_value *found = registers_find(registers, name);
    assert_non_null(found);
    assert_true(bytes_equal(buf_bytes(&found->value), bytes_from_string(value)));
}

static void overruled_changes_are_undone_where_they_were_made(void **state)
{
    struct registers ours = {.writer = 1}, theirs = {.writer = 2};
    struct arena *arena = arena_new();
    (void)state;
    registers_set(&ours, "removed", BYTES_LITERAL("right"), 0, 0);
    registers_set(&ours, "replaced", BYTES_LITERAL("right"), 0, 0);
    merge(&theirs, &ours);
    registers_remove(&theirs, "removed");
    assert_true(registers_would_change(&ours, registers_to_message(&theirs, 0, arena)));
    registers_set(&theirs, "replaced", BYTES_LITERAL("wrong"), 0, 0);
    registers_set(&theirs, "added", BYTES_LITERAL("wrong"), 0, 0);
    registers_set(&theirs, "own/mark", BYTES_LITERAL("right"), 0, 0);

    assert_null(registers_overrule(&ours, registers_to_message(&theirs, 0, arena), "own/", 0));
    merge(&theirs, &ours);
    assert_int_equal(theirs.count, 3);
    assert_value(&theirs, "removed", "right");
    assert_value(&theirs, "replaced", "right");
    assert_value(&theirs, "own/mark", "right");
    assert_false(registers_would_change(&ours, registers_to_message(&theirs, 0, arena)));
    registers_deinit(&ours);
    registers_deinit(&theirs);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_what_the_true_users_allow_is_shared),
        cmocka_unit_test(unchecked_news_are_neither_taken_nor_undone_without_knowing),
        cmocka_unit_test(overruled_changes_are_undone_where_they_were_made),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
