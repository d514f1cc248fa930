/* A member's life under random faults, from its dater through its file to the resolver. For any true time:
 *
 *     an exact answer is never a later state than the cluster had, nor more than TIME_PRECISION older
 *     bounds contain the state
 *     a time that no fault touches is exact
 *     a revision was made within its period, and a time within a range has bounds
 */
#include "api/time_message.h"
#include "archive/format/revision_dater.h"
#include "base/number.h"
#include "base/rng.h"
#include "tests/unit/expect.h"

#include <stdlib.h>

#define START         (INT64_C(1800000000) * SECOND)
#define TICK          (200 * MILLISECOND)
#define SAVE_INTERVAL (10 * SECOND)
#define SYNC_INTERVAL (30 * SECOND)

enum { SEEDS = 400, FAULTS = 4, QUESTIONS = 40, REVISIONS_MAX = 20000 };

/* The member's times, and the date of its log. */
struct files {
    struct buf times;
    int64_t date;
};

/* Each entry of the log makes one revision, which equals its index. */
struct life {
    uint64_t seed;
    struct rng rng;
    int64_t now, error; /* the true time, and how far the clock is ahead */
    int64_t made[REVISIONS_MAX], revision;
    uint64_t pace; /* ticks for each write */
    struct time_period calm[FAULTS + 1];
    size_t calm_count;

    struct revision_dater dater;
    int64_t applied;
    uint32_t boot;
    struct files cached, durable;
    int64_t saved_at, synced_at;
};

static int64_t draw(struct life *life, int64_t least, int64_t most)
{
    return least + (int64_t)rng_below(&life->rng, (uint64_t)(most - least));
}

static struct dater_view view_of(const struct life *life, bool is_published)
{
    return (struct dater_view){life->now + life->error, life->now, is_published, .has_leader = true};
}

/* ---- what happens ---- */

static void commit(struct life *life)
{
    assert_true(life->revision + 1 < REVISIONS_MAX);
    life->made[++life->revision] = life->now;
}

static void apply(struct life *life)
{
    while (life->applied < life->revision) {
        life->applied++;
        revision_dater_stamp(&life->dater, view_of(life, false), life->applied, (uint64_t)life->applied);
        life->cached.date = life->now + life->error;
    }
}

static void copy_files(struct files *to, const struct files *from)
{
    buf_clear(&to->times);
    buf_append_bytes(&to->times, buf_bytes(&from->times));
    to->date = from->date;
}

static void save(struct life *life)
{
    buf_clear(&life->cached.times);
    revision_times_write_header(&life->dater.times, 0, &life->cached.times);
    revision_times_write(&life->dater.times, 0, &life->cached.times);
    life->saved_at = life->now;
}

static void run_for(struct life *life, int64_t length, bool has_writes)
{
    for (int64_t end = life->now + length; life->now < end;) {
        life->now += TICK;
        if (has_writes && rng_chance(&life->rng, 1, life->pace)) commit(life);
        apply(life);
        revision_dater_on_read(&life->dater, view_of(life, true), life->now);
        if (life->now - life->saved_at >= SAVE_INTERVAL) save(life);
        if (life->now - life->synced_at < SYNC_INTERVAL) continue;
        copy_files(&life->durable, &life->cached);
        life->synced_at = life->now;
    }
}

/* The log has all revisions, and `waiting` further entries, which are committed after the start. */
static void start(struct life *life, int64_t waiting)
{
    revision_times_deinit(&life->dater.times);
    life->dater = (struct revision_dater){0};
    revision_times_read(&life->dater.times, 0, buf_bytes(&life->cached.times));
    revision_dater_start(&life->dater, (struct dater_log){(uint64_t)life->revision, life->cached.date},
                         life->boot);

    life->applied = max_int64(life->revision - draw(life, 1, 4), 0);
    for (; waiting > 0; waiting--) commit(life);
    apply(life);
    life->cached.date = life->now + life->error;
    revision_dater_tick(&life->dater, view_of(life, true));
    save(life);
}

/* The member dies just after a write, which may follow a quiet time. Returns from when it is known to be down. */
static int64_t crash(struct life *life, bool loses_power)
{
    run_for(life, draw(life, 0, 2 * MINUTE), false);
    life->now += TICK;
    commit(life);
    apply(life);
    if (!loses_power) return life->now;

    /* The disk may have the newest header without the periods that came with it. */
    uint8_t header[2 * REVISION_TIMES_RECORD_SIZE];
    bool is_torn = rng_chance(&life->rng, 1, 3);
    memcpy(header, life->cached.times.data, sizeof(header));
    copy_files(&life->cached, &life->durable);
    if (is_torn) {
        memcpy(life->cached.times.data, header, sizeof(header));
        life->calm_count = 0; /* the file no longer says that nothing followed its last change */
    }
    life->boot++;
    return is_torn ? INT64_MAX : life->now + DATER_LOSS_MAX;
}

static void have_outage(struct life *life)
{
    int64_t down_from = crash(life, rng_chance(&life->rng, 1, 2)), waiting = draw(life, 0, 2);
    life->now += draw(life, SECOND, 3 * MINUTE);
    if (waiting == 0 && down_from < life->now)
        life->calm[life->calm_count++] = (struct time_period){down_from, life->now};
    start(life, waiting);
}

/* The others go on while the member is paused. */
static void have_pause(struct life *life)
{
    life->now += MILLISECOND;
    commit(life);
    life->now += draw(life, 0, rng_chance(&life->rng, 1, 2) ? 3 * SECOND : MINUTE);
    apply(life);
}

/* The member's disk or link stalls. It runs and has a leader, but learns of no commit, and no read succeeds. */
static void have_stall(struct life *life)
{
    for (int64_t end = life->now + draw(life, SECOND, 20 * SECOND); life->now < end;) {
        life->now += TICK;
        if (rng_chance(&life->rng, 1, life->pace)) commit(life);
        revision_dater_tick(&life->dater, view_of(life, true));
    }
    apply(life);
}

static int64_t draw_error(struct life *life)
{
    int64_t error = draw(life, 6 * SECOND, (10 * SECOND) << draw(life, 0, 20));
    return rng_chance(&life->rng, 1, 2) ? error : -error;
}

/* The clock has been wrong from a boot or a step on, and a step corrects it. */
static void correct_clock(struct life *life)
{
    run_for(life, draw(life, SECOND, (5 * SECOND) << draw(life, 0, 6)), true);
    life->error = 0;
    life->now += TICK;
    commit(life); /* otherwise the log keeps its wrong date */
    apply(life);
}

static void have_wrong_clock(struct life *life)
{
    bool is_boot = rng_chance(&life->rng, 1, 2);
    if (is_boot) {
        save(life);
        /* The pause must not look like none. */
        int64_t error = draw_error(life), length = draw(life, 6 * SECOND, 3 * MINUTE);
        life->now +=
            llabs(length + error) <= TIME_READING_GAP_MAX ? length + 3 * TIME_READING_GAP_MAX : length;
        life->error = error;
        start(life, 0);
    } else {
        life->error = draw_error(life);
    }
    correct_clock(life);
}

static void live(struct life *life)
{
    bool starts_wrong = rng_chance(&life->rng, 1, 8);
    int64_t wrong_in = starts_wrong ? FAULTS : draw(life, 0, FAULTS + 2);
    life->error = starts_wrong ? llabs(draw_error(life)) : 0;
    commit(life);
    start(life, 0);
    if (starts_wrong) correct_clock(life);

    for (int64_t i = 0; i < FAULTS; i++) {
        run_for(life, 6 * MINUTE, false);
        run_for(life, 20 * SECOND, true);
        if (i == wrong_in)
            have_wrong_clock(life);
        else if (rng_chance(&life->rng, 1, 4))
            have_stall(life);
        else if (rng_chance(&life->rng, 1, 3))
            have_pause(life);
        else
            have_outage(life);
    }
    run_for(life, 6 * MINUTE, false);
    int64_t from = life->now;
    run_for(life, 20 * SECOND, true);
    life->calm[life->calm_count++] = (struct time_period){from, life->now};
}

/* ---- the checks ---- */

static int64_t revision_at(const struct life *life, int64_t time)
{
    int64_t revision = life->revision;
    while (revision > 0 && life->made[revision] > time) revision--;
    return revision;
}

static const Cetcdpb__RevisionTimesResponse *ask(const struct revision_times *times, int64_t time,
                                                 int64_t revision, struct arena *arena)
{
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    request.time = time;
    request.revisions = &revision;
    request.n_revisions = 1;
    return revision_times_answer(times, &request, time, arena);
}

static struct time_answer resolve(const struct revision_times *times, int64_t time)
{
    struct arena *arena = arena_new();
    const struct time_answer answer = time_message_answer(ask(times, time, 0, arena), time);
    arena_free(arena);
    return answer;
}

static void check_time(const struct life *life, int64_t time, bool must_be_exact)
{
    const struct time_answer answer = resolve(&life->dater.times, time);
    bool is_exact = time_answer_is_exact(&answer);
    int64_t upper = is_exact ? answer.lower.revision : answer.upper.revision;
    if (answer.lower.revision > revision_at(life, time) ||
        (upper != 0 && upper < revision_at(life, time - TIME_PRECISION)) || (must_be_exact && !is_exact))
        fail_msg("seed %d: at %.3f s the revision was %d, but the answer is %d to %d with doubt %d",
                 (int)life->seed, (double)(time - START) / SECOND, (int)revision_at(life, time),
                 (int)answer.lower.revision, (int)upper, (int)answer.doubt);
}

static void check_revision(const struct life *life, int64_t revision)
{
    struct arena *arena = arena_new();
    const struct time_period period = time_message_period(ask(&life->dater.times, 0, revision, arena), 0);
    arena_free(arena);

    int64_t made = life->made[revision], shown = time_period_moment(period);
    if (made > period.latest || made < (shown != 0 ? shown - TIME_PRECISION : period.earliest))
        fail_msg("seed %d: revision %d was not made within its period", (int)life->seed, (int)revision);
    if (shown == 0 && resolve(&life->dater.times, period.latest - 1).doubt == TIME_EXACT)
        fail_msg("seed %d: revision %d has a range with exact times", (int)life->seed, (int)revision);
}

static void every_answer_holds_the_truth(void **unused)
{
    (void)unused;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct life *life = calloc(1, sizeof(*life));
        *life = (struct life){seed, .now = START, .boot = 1};
        rng_init(&life->rng, seed);
        life->pace = (uint64_t)draw(life, 1, 30);
        live(life);

        for (int i = 0; i < QUESTIONS; i++) {
            int64_t revision = draw(life, 1, life->revision + 1);
            const struct time_period *calm = &life->calm[rng_below(&life->rng, life->calm_count)];
            check_revision(life, revision);
            check_time(life, life->made[revision] + draw(life, -3 * SECOND, 3 * SECOND), false);
            check_time(life, draw(life, START, life->now), false);
            check_time(life, draw(life, calm->earliest, calm->latest), true);
        }
        revision_times_deinit(&life->dater.times);
        buf_deinit(&life->cached.times);
        buf_deinit(&life->durable.times);
        free(life);
    }
}

/* ---- what a step leaves exact ---- */

/* After a restart the member makes a revision each second, and then its clock jumps. */
static enum time_doubt doubt_before_jump(int64_t length, int64_t jump, bool is_suspended)
{
    struct revision_times times = {0};
    revision_times_add(&times, (struct revision_period){1, START - DAY, .latest = START - DAY});
    revision_times_read_clock(&times, START - DAY, 0);
    for (int64_t i = 0; i <= length / SECOND + 100; i++) {
        int64_t steady = START + i * SECOND, now = steady + (i > length / SECOND ? jump : 0);
        revision_times_read_clock(&times, now, is_suspended ? now : steady);
        if (i % (length / SECOND / 600) == 0)
            revision_times_add(&times, (struct revision_period){i + 2, now, .latest = now});
        revision_times_confirm(&times, now);
    }
    enum time_doubt doubt = resolve(&times, START + length / 2 + (jump < 0 ? -SECOND : SECOND)).doubt;
    revision_times_deinit(&times);
    return doubt;
}

static void any_step_casts_doubt_but_a_suspended_host_does_not(void **unused)
{
    (void)unused;
    assert_int_equal(doubt_before_jump(5 * HOUR, -2 * HOUR, false), TIME_WRONG_CLOCK);
    assert_int_equal(doubt_before_jump(5 * HOUR, 2 * HOUR, false), TIME_WRONG_CLOCK);
    assert_int_equal(doubt_before_jump(5 * HOUR, 2 * HOUR, true), TIME_EXACT);
    assert_int_equal(doubt_before_jump(5 * HOUR, -8 * SECOND, false), TIME_WRONG_CLOCK);
    assert_int_equal(doubt_before_jump(5 * HOUR, 8 * SECOND, false), TIME_WRONG_CLOCK);
    assert_int_equal(doubt_before_jump(8 * DAY, 2 * HOUR, false), TIME_WRONG_CLOCK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_answer_holds_the_truth),
        cmocka_unit_test(any_step_casts_doubt_but_a_suspended_host_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
