/* Safe, undecided and doomed entries, against an exhaustive search of the futures of three members.
 * Arguments: the first seed, and the number of states. */
#include "base/array.h"
#include "base/crc32c.h"
#include "base/rng.h"
#include "tests/unit/lab_fixture.h"
#include "tui/lab/frame/state_analysis.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    MEMBERS = 3,
    TYPED_LENGTH = 4,
    ELECTIONS = 4,
    LENGTH = TYPED_LENGTH + ELECTIONS + MEMBERS + 1,
    SLOTS = 1 << 21
};

static uint64_t first_seed = 1, states = 60;

/* ---- a model of Raft in which a request and its reply are one step ---- */

struct server {
    char log[LENGTH]; /* a string with the term of each entry */
    char term;
    bool leads;
};

struct world {
    struct server servers[MEMBERS];
    char elections; /* since the start of the search */
};

static char last_term(const struct server *server)
{
    return (char)(server->log[0] == 0 ? 0 : server->log[strlen(server->log) - 1]);
}

static bool elect(struct server *candidate, struct server *voter)
{
    bool is_behind = last_term(candidate) != last_term(voter) ? last_term(candidate) < last_term(voter)
                                                              : strlen(candidate->log) < strlen(voter->log);
    if (is_behind) return false;

    candidate->term = voter->term = (char)(MAX(candidate->term, voter->term) + 1);
    candidate->leads = true;
    voter->leads = false;
    return true;
}

static void append(struct server *leader)
{
    leader->log[strlen(leader->log)] = leader->term;
}

/* The follower accepts the leader's first `length` entries. */
static bool replicate(const struct server *leader, struct server *follower, size_t length)
{
    if (!leader->leads || follower->term > leader->term) return false;

    follower->term = leader->term;
    follower->leads = false;
    if (strncmp(leader->log, follower->log, length) == 0) return true;
    memset(follower->log, 0, LENGTH);
    memcpy(follower->log, leader->log, length);
    return true;
}

/* ---- all futures ---- */

static struct {
    struct world start;
    bool can_be_committed[MEMBERS][LENGTH], can_be_lost[MEMBERS][LENGTH];
    uint32_t slots[SLOTS], count; /* a hash table of positions in `worlds`, from 1 */
} futures;
static struct world worlds[SLOTS / 2];

static void reach(const struct world *world)
{
    uint32_t slot = crc32c(0, world, sizeof(*world)) % SLOTS;
    for (; futures.slots[slot] != 0; slot = (slot + 1) % SLOTS)
        if (memcmp(&worlds[futures.slots[slot] - 1], world, sizeof(*world)) == 0) return;
    assert_true(futures.count < ARRAY_COUNT(worlds));
    worlds[futures.count++] = *world;
    futures.slots[slot] = futures.count;
}

/* The entries of the start that agree with a committed log are committed, and those that contradict it are lost. */
static void commit(const char *log, size_t length)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        const char *own = futures.start.servers[i].log;
        for (size_t k = 0; own[k] != 0; k++) {
            bool agrees = strncmp(own, log, MIN(k + 1, length)) == 0;
            futures.can_be_committed[i][k] |= agrees && k < length;
            futures.can_be_lost[i][k] |= !agrees;
        }
    }
}

static void take_steps(const struct world *world, size_t one, size_t other)
{
    const struct server *leader = &world->servers[one];
    struct world next = *world;
    if (next.elections++ < ELECTIONS && elect(&next.servers[one], &next.servers[other])) reach(&next);

    next = *world;
    if (leader->leads && last_term(leader) != leader->term) {
        append(&next.servers[one]);
        reach(&next);
    }

    for (size_t length = 0; length <= strlen(leader->log); length++) {
        next = *world;
        if (!replicate(leader, &next.servers[other], length)) return;
        if (length > 0 && leader->log[length - 1] == leader->term) commit(leader->log, length);
        reach(&next);
    }
}

static void explore(const struct world *start)
{
    memset(&futures, 0, sizeof(futures));
    futures.start = *start;
    reach(start);
    for (size_t i = 0; i < futures.count; i++)
        for (size_t one = 0; one < MEMBERS; one++) {
            take_steps(&worlds[i], one, (one + 1) % MEMBERS);
            take_steps(&worlds[i], one, (one + 2) % MEMBERS);
        }
}

/* ---- the comparison ---- */

static struct world draw_world(struct rng *rng)
{
    struct world world = {0};
    for (uint64_t steps = 4 + rng_below(rng, 30); steps > 0; steps--) {
        size_t number = (size_t)rng_below(rng, MEMBERS), kind = (size_t)rng_below(rng, 10);
        struct server *one = &world.servers[number],
                      *other = &world.servers[(number + 1 + rng_below(rng, 2)) % MEMBERS];
        if (kind == 0) {
            one->term++; /* an election that fails */
            one->leads = false;
        } else if (!one->leads) {
            if (elect(one, other) && kind > 3 && strlen(one->log) < TYPED_LENGTH) append(one);
        } else if (kind < 5 && strlen(one->log) < TYPED_LENGTH) {
            append(one);
        } else {
            replicate(one, other, (size_t)rng_below(rng, strlen(one->log) + 1));
        }
    }
    return world;
}

static struct lab_string command_for(const struct world *world)
{
    struct buf line = {0};
    for (size_t i = 0; i < MEMBERS; i++) {
        const struct server *server = &world->servers[i];
        buf_printf(&line, "%s%s", i == 0 ? "logs" : " /", server->log[0] == 0 ? " -" : "");
        for (const char *term = server->log; *term != 0; term++) buf_printf(&line, " t%d", *term);
        buf_printf(&line, " term %d%s", server->term, server->leads ? " leader" : "");
    }
    return lab_string_take(&line);
}

static void every_entry_has_the_fate_that_all_futures_show(void **state)
{
    unsigned seen[LAB_FATE_UNKNOWN] = {0};
    struct session *session = BEGIN("seed 1");
    (void)state;

    for (uint64_t seed = first_seed; seed < first_seed + states; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        struct world world = draw_world(&rng);
        explore(&world);
        must(session_do(session, command_for(&world).text));
        struct lab_fates fates = lab_entry_fates(session_frame(session));

        for (int i = 0; i < MEMBERS; i++)
            for (size_t k = 0; world.servers[i].log[k] != 0; k++) {
                enum lab_fate fate = futures.can_be_committed[i][k] ? LAB_FATE_UNDECIDED : LAB_FATE_DOOMED;
                if (!futures.can_be_lost[i][k]) fate = LAB_FATE_SAFE;
                if (lab_fate_of(&fates, i, k + 1) != fate)
                    fail_msg("%s: entry %zu of S%d has fate %d", command_for(&world).text, k + 1, i + 1,
                             fate);
                seen[fate]++;
            }
    }
    session_free(session);

    print_message("%u safe, %u undecided, %u doomed\n", seen[LAB_FATE_SAFE], seen[LAB_FATE_UNDECIDED],
                  seen[LAB_FATE_DOOMED]);
    for (size_t i = 0; i < ARRAY_COUNT(seen); i++) assert_true(seen[i] > 0);
}

/* ---- examples ---- */

static void an_entry_that_no_winner_has_now_may_still_be_committed(void **state)
{
    (void)state;
    /* S3 cannot win. But S1 may leave S2 with 1 1, and then it can. */
    struct session *session = BEGIN("logs 1 1 4 / 1 3 / 2");
    assert_true(holds(session, "not electable S3 and undecided 1 2 and not doomed 1 2"));
    must(session_do(session, "figure 8c"));
    assert_true(holds(session, "safe 1 and undecided 2 2 and undecided 2 3"));
    must(session_do(session, "figure 8e"));
    assert_true(holds(session, "safe 2 2 and doomed 2 3 and not doomed 4"));
    session_free(session);
}

static void the_answer_names_each_entry_of_figure_7_once(void **state)
{
    static const char *const lines[] = {"Entries 1 to 9 of S1 S2 S4 S5 are safe",
                                        "Entry 10 of term 6 (S1 S4 S5) is undecided",
                                        "Entry 11 of term 6 (S4) is undecided",
                                        "Entries 11 to 12 of term 7 (S5) are undecided",
                                        "Entries 6 to 7 of term 4 (S6) are doomed",
                                        "Entries 4 to 6 of term 2 (S7) are doomed",
                                        "Entries 7 to 11 of term 3 (S7) are doomed"};
    struct buf text = {0};
    struct session *session = BEGIN("figure 7");
    (void)state;

    lab_say_safe(session_frame(session), &text);
    const char *line = buf_string(&text);
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++, line = strchr(line, '\n') + 1)
        if (strncmp(line, lines[i], strlen(lines[i])) != 0) fail_msg("%s", buf_string(&text));
    assert_string_equal(line, "");
    buf_deinit(&text);
    session_free(session);
}

int main(int count, char **arguments)
{
    if (count > 1) first_seed = strtoull(arguments[1], NULL, 10);
    if (count > 2) states = strtoull(arguments[2], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_entry_has_the_fate_that_all_futures_show),
        cmocka_unit_test(an_entry_that_no_winner_has_now_may_still_be_committed),
        cmocka_unit_test(the_answer_names_each_entry_of_figure_7_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
