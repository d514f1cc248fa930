/* The words of a rule, and the registers in which rules travel and last. */
#include "base/array.h"
#include "base/duration.h"
#include "base/rng.h"
#include "rules/registers.h"
#include "rules/rule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

/* -1: it is refused. */
static int64_t size_of(const char *text)
{
    struct arena *arena = arena_new();
    Cetcdpb__Rule *rule = rule_new(RULE_CAP, arena);
    int64_t size =
        call_succeeds(rule_parse_limit(rule, RULE_BYTES, text, arena)) ? rule_limit(rule, RULE_BYTES) : -1;
    arena_free(arena);
    return size;
}

static void sizes_are_read_as_people_and_we_write_them(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t size;
    } rows[] = {{"0", 0},           {"1.5GB", 1500000000},
                {"64Mi", 64 << 20}, {"20 kB", 20000},
                {"2m", 2000000},    {"", -1},
                {"-1", -1},         {"1.000", -1},
                {"1,500MB", -1},    {"1e3", -1},
                {"MB", -1},         {"5MBit", -1},
                {"99999999TB", -1}};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) assert_int_equal(size_of(rows[i].text), rows[i].size);

    struct arena *arena = arena_new();
    struct rng rng;
    rng_init(&rng, 1);
    for (int i = 0; i < 2000; i++) {
        uint64_t size = rng_below(&rng, 5000);
        for (uint64_t k = rng_below(&rng, 5); k > 0; k--) size *= rng_chance(&rng, 1, 2) ? 1000 : 1024;
        Cetcdpb__Rule *rule = rule_new(RULE_CAP, arena);
        struct buf words = {0};
        rule_add_amount(&rule->limits, &rule->n_limits, RULE_BYTES, size, arena);
        rule_write(&words, rule);
        assert_int_equal(size_of(strchr(arena_take_text(arena, &words), '=') + 1), size);
    }
    arena_free(arena);
}

static bool is_in(const char *host, const char *network)
{
    Cetcdpb__Rule rule = CETCDPB__RULE__INIT;
    rule.address = (char *)(uintptr_t)network;
    return rule_matches_client(&rule, &(struct rule_client){.host = bytes_from_string(host)});
}

static void a_network_has_the_addresses_that_share_its_first_bits(void **state)
{
    (void)state;
    assert_true(is_in("[::ffff:10.0.0.7]", "10.0.0.7") && is_in("[fe80::1%eth0]", "FE80::/10"));
    assert_true(is_in("unix:/run/a", "unix:/run/a") && is_in("[::1]", "[0::1]/128"));
    assert_false(is_in("[::1]", "0.0.0.0/0") || is_in("unix:/run/a", "::/0") ||
                 is_in("10.0.0.7", "10.0.0.7/"));
    for (unsigned bit = 0; bit < 32; bit++) {
        for (unsigned bits = 0; bits <= 32; bits++) {
            char host[32], network[32];
            uint32_t a = 0x0a141e28u ^ 1u << (31 - bit);
            snprintf(host, sizeof(host), "%u.%u.%u.%u", a >> 24, a >> 16 & 255, a >> 8 & 255, a & 255);
            snprintf(network, sizeof(network), "10.20.30.40/%u", bits);
            assert_int_equal(is_in(host, network), bit >= bits);
        }
    }
}

/* ---- registers ---- */

static void merge(struct registers *to, const struct registers *from)
{
    struct buf file = {0};
    registers_encode_file(from, 0, 0, &file);
    assert_null(registers_merge_file(to, buf_bytes(&file), 0, 0));
    buf_deinit(&file);
}

/* The oracle keeps a tombstone for ever. Step N makes the value N, and bit N stands for it. */
struct copy {
    struct registers registers;
    uint64_t known, removed;
};

enum { COPIES = 4, NAMES = 3 };

static void merge_copies(struct copy *to, const struct copy *from)
{
    merge(&to->registers, &from->registers);
    to->known |= from->known;
    to->removed |= from->removed;
}

static void random_step(struct copy *copies, uint64_t *of_name, uint8_t step, struct rng *rng)
{
    struct copy *copy = &copies[rng_below(rng, COPIES)];
    uint64_t choice = rng_below(rng, 12), number = rng_below(rng, NAMES), live = 0;
    const char name[] = {(char)('a' + number), 0};
    if (choice < 5) copy->removed |= copy->known & of_name[number];
    if (choice < 3) {
        registers_set(&copy->registers, name, bytes_of(&step, 1), 0, 0);
        copy->known |= UINT64_C(1) << step;
        of_name[number] |= UINT64_C(1) << step;
    } else if (choice < 5) {
        registers_remove(&copy->registers, name);
    } else if (choice == 5) { /* it restarts without its file */
        registers_deinit(&copy->registers);
        *copy = (struct copy){.registers.writer = rng_next(rng)};
    } else {
        merge_copies(copy, &copies[rng_below(rng, COPIES)]);
    }

    for (size_t i = 0; i < copy->registers.count; i++)
        live |= UINT64_C(1) << copy->registers.values[i].value.data[0];
    assert_int_equal(live, copy->known & ~copy->removed);
}

static void copies_behave_as_with_tombstones_and_come_to_agree(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct copy copies[COPIES];
        uint64_t of_name[NAMES] = {0};
        struct rng rng;
        rng_init(&rng, seed);
        for (size_t i = 0; i < COPIES; i++) copies[i] = (struct copy){.registers.writer = rng_next(&rng)};
        for (uint8_t step = 0; step < 64; step++) random_step(copies, of_name, step, &rng);

        for (size_t i = 1; i < 2 * (size_t)COPIES; i++)
            merge_copies(&copies[i % COPIES], &copies[(i - 1) % COPIES]);
        for (size_t i = COPIES; i-- > 0;) {
            const struct registers *first = &copies[0].registers, *other = &copies[i].registers;
            assert_int_equal(other->count, first->count);
            for (size_t k = 0; k < first->count; k++)
                assert_true(register_edit_equal(other->values[k].edit, first->values[k].edit));
            registers_deinit(&copies[i].registers);
        }
    }
}

static void many_writers_take_bounded_room_and_lose_no_value(void **state)
{
    (void)state;
    struct registers registers = {0}, away = {0};
    registers_set(&registers, "early", BYTES_EMPTY, 0, 0);
    merge(&away, &registers);
    while (++registers.writer < REGISTERS_WRITERS_MAX + 50)
        registers_set(&registers, "busy", BYTES_EMPTY, 0, 0);
    assert_int_equal(registers.seen_count, REGISTERS_WRITERS_MAX + 1);
    merge(&away, &registers);
    assert_non_null(registers_find(&away, "early"));

    registers_remove(&registers, "early");
    for (int i = 0; i < 2; i++) merge(&registers, &away);
    assert_null(registers_find(&registers, "early"));
    registers_deinit(&registers);
    registers_deinit(&away);
}

static uint64_t left_after(struct bytes file, int64_t wall)
{
    struct registers read = {.cluster_id = 5};
    assert_null(registers_merge_file(&read, file, 7 * SECOND, wall));
    uint64_t left = read.count == 0 ? 0 : registers_milliseconds_left(read.values[0].expires_at, 7 * SECOND);
    registers_deinit(&read);
    return left;
}

static void a_file_ages_and_any_damage_is_noticed(void **state)
{
    (void)state;
    struct registers registers = {.cluster_id = 5}, read = {.cluster_id = 5}, foreign = {.cluster_id = 6};
    struct buf file = {0};
    registers_set(&registers, "a", BYTES_LITERAL("value"), 60000, HOUR);
    registers_encode_file(&registers, HOUR, DAY, &file);
    assert_int_equal(left_after(buf_bytes(&file), DAY + SECOND), 59000);
    assert_int_equal(left_after(buf_bytes(&file), DAY - HOUR), 60000);
    assert_int_equal(left_after(buf_bytes(&file), DAY + HOUR), 0);
    assert_false(call_succeeds(registers_merge_file(&foreign, buf_bytes(&file), 0, DAY)));

    for (size_t i = 0; i < file.size; i++) {
        assert_false(call_succeeds(registers_merge_file(&read, bytes_of(file.data, i), 0, DAY)));
        file.data[i] ^= 4;
        assert_false(call_succeeds(registers_merge_file(&read, buf_bytes(&file), 0, DAY)));
        file.data[i] ^= 4;
    }
    assert_int_equal(read.version, 0);
    buf_deinit(&file);
    registers_deinit(&registers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sizes_are_read_as_people_and_we_write_them),
        cmocka_unit_test(a_network_has_the_addresses_that_share_its_first_bits),
        cmocka_unit_test(copies_behave_as_with_tombstones_and_come_to_agree),
        cmocka_unit_test(many_writers_take_bounded_room_and_lose_no_value),
        cmocka_unit_test(a_file_ages_and_any_damage_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
