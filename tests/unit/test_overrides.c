/* Members set, reset, edit, stop, start and hear of each other in random orders. A model that keeps the whole history says
 * which value each must have. */
#include "base/rng.h"
#include "server/settings/overrides.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum {
    MEMBERS = 3,
    STEPS = 64,
    SEEDS = 500,
    OWN_VALUE = 90 /* an override's value is the number of its step */
};

#define SETTING "auto-defrag-threshold"

typedef uint64_t steps; /* a bit for each */

struct subject {
    struct options options;
    struct overrides *overrides; /* NULL: it is down */
    struct registers registers;
    struct buf file;
    uint64_t id, configured;

    /* The model. */
    steps known, last_edit;
};

struct history {
    steps sets;
    steps past[STEPS]; /* of a set or reset: what its member knew */
};

static struct options_parsed defaults;

/* Returns whether the file must be written. */
static bool start(struct subject *member)
{
    static uint64_t runs;
    member->options = defaults.options;
    member->options.auto_defrag_threshold = member->configured;
    member->overrides = overrides_new(&member->options, &log_discard);
    member->registers = (struct registers){.cluster_id = 1, .writer = ++runs};
    if (member->file.size > 0)
        assert_null(registers_merge_file(&member->registers, buf_bytes(&member->file), 0, 0));
    uint64_t saved = member->registers.version;
    overrides_mark_edits(member->overrides, &member->registers, member->id);
    return member->registers.version != saved;
}

static void stop(struct subject *member)
{
    if (member->overrides == NULL) return;
    registers_encode_file(&member->registers, 0, 0, &member->file);
    registers_deinit(&member->registers);
    overrides_free(member->overrides);
    member->overrides = NULL;
}

static void change(struct subject *member, struct history *history, int step, bool resets,
                   struct arena *arena)
{
    Cetcdpb__SettingChange one = {.name = arena_strdup(arena, SETTING),
                                  .value = arena_printf(arena, "%d", step),
                                  .reset = resets};
    Cetcdpb__SettingChange *changes[] = {&one};
    const Cetcdpb__SettingSetRequest request = {.changes = changes, .n_changes = 1};
    assert_null(overrides_set(member->overrides, &request, 0, &member->registers, arena));
    history->past[step] = member->known;
    history->sets |= (steps)!resets << step;
    member->known |= (steps)1 << step;
}

/* Of sets that knew nothing of each other, any may count. */
static bool is_allowed(const struct subject *member, const struct history *history, uint64_t value)
{
    steps live = member->known & history->sets, edit = member->last_edit;
    for (int step = 0; step < STEPS; step++) {
        if ((member->known >> step & 1) == 0) continue;
        live &= ~history->past[step];
        if (history->sets >> step & 1) edit &= ~history->past[step];
    }
    if (live == 0 || edit != 0) return value == member->options.auto_defrag_threshold;
    return value < STEPS && (live >> value & 1);
}

static struct subject *random_step(struct subject *members, struct history *history, int step,
                                   struct rng *rng, struct arena *arena)
{
    struct subject *member = &members[rng_below(rng, MEMBERS)], *other = &members[rng_below(rng, MEMBERS)];
    if (rng_chance(rng, 1, 4)) member->configured = OWN_VALUE + rng_below(rng, 3);

    if (member->overrides == NULL) {
        bool is_edited = member->configured != member->options.auto_defrag_threshold;
        assert_int_equal(start(member), is_edited);
        if (is_edited) member->last_edit = (steps)1 << step;
        member->known |= member->last_edit;
    } else if (rng_chance(rng, 1, 4)) {
        stop(member);
    } else if (rng_chance(rng, 1, 3)) {
        change(member, history, step, rng_chance(rng, 1, 4), arena);
    } else if (other->overrides != NULL) {
        assert_null(
            registers_merge(&member->registers, registers_to_message(&other->registers, 0, arena), 0));
        member->known |= other->known;
    }
    return member;
}

static void run_seed(uint64_t seed)
{
    struct arena *arena = arena_new();
    struct subject members[MEMBERS];
    struct history history = {0};
    struct rng rng;
    rng_init(&rng, seed);
    for (size_t i = 0; i < MEMBERS; i++) {
        members[i] = (struct subject){.id = i + 1, .configured = OWN_VALUE};
        start(&members[i]);
    }

    for (int step = 0; step < STEPS; step++) {
        struct subject *member = random_step(members, &history, step, &rng, arena);
        if (member->overrides == NULL) continue;
        overrides_read(member->overrides, &member->registers);
        overrides_apply(member->overrides);
        uint64_t value = overrides_current(member->overrides).auto_defrag_threshold;
        if (!is_allowed(member, &history, value))
            fail_msg("seed %" PRIu64 ", step %d: it has %" PRIu64, seed, step, value);
    }

    for (size_t i = 0; i < MEMBERS; i++) {
        stop(&members[i]);
        buf_deinit(&members[i].file);
    }
    arena_free(arena);
}

static void an_edit_wins_until_an_override_knows_of_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed);
}

static void the_edits_of_many_former_members_take_bounded_room(void **state)
{
    (void)state;
    struct subject member = {0};
    for (member.id = 1; member.id <= 200; member.id++) {
        member.configured = member.id % 2;
        assert_true(start(&member));
        assert_true(member.registers.count <= 32);
        stop(&member);
    }
    buf_deinit(&member.file);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_edit_wins_until_an_override_knows_of_it),
        cmocka_unit_test(the_edits_of_many_former_members_take_bounded_room),
    };
    (void)argc;
    if (!call_succeeds(options_parse(1, argv, (char *[]){NULL}, &defaults)) ||
        !call_succeeds(options_complete(&defaults)))
        return 1;
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    options_deinit(&defaults);
    return failures;
}
