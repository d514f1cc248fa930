#include "tests/sim/archive_times.h"

#include "api/time_message.h"
#include "archive/restore/verify.h"
#include "base/array.h"
#include "tests/sim/archive_world.h"

#include <inttypes.h>
#include <stdlib.h>

enum { PHASES = 7, QUESTIONS = 12, CALM_STEPS = 24, STEPS_IN_SECOND = SECOND / MEMBER_ARCHIVE_INTERVAL };

/* A period of true time. */
struct phase {
    int64_t from, until;
    bool must_be_exact;
};

/* The member lost the times of the changes from one revision to another, while its archive kept them. */
struct loss {
    int64_t saved, reached;
};

struct run {
    struct archive_world *world;
    struct rng rng;
    struct arena *arena;
    struct phase *phases;
    size_t phase_count;
    int64_t set_at[2]; /* when the last right reading was taken, and the first one after the correction */
    struct time_period unread; /* where a recorder's last wrong reading decides which times have bounds */
    struct loss *losses;
    size_t loss_count;
    const char *directories;
    struct archive_place place;
    struct archive_report report;
    struct archive_times_totals *totals;
};

/* ---- what happens ---- */

static void add_phase(struct run *run, int64_t from, bool must_be_exact)
{
    ARRAY_ADD_IN(run->arena, run->phases, run->phase_count,
                 (struct phase){from, run->world->now, must_be_exact});
}

static void pass(struct run *run, uint64_t steps, bool is_calm)
{
    int64_t from = run->world->now;
    uint64_t load = 1 + rng_below(&run->rng, 3);
    for (; steps > 0; steps--) archive_world_pass(run->world, 1, rng_below(&run->rng, load));
    add_phase(run, from, is_calm);
}

static void pass_some(struct run *run, bool is_calm)
{
    pass(run, (3 + rng_below(&run->rng, 10)) * STEPS_IN_SECOND, is_calm);
}

/* The clock is set for one writer, or for all. */
static void set_clocks(struct run *run, size_t first, int64_t skew)
{
    archive_world_tell(run->world, "the clocks from m%zu on are off by %" PRId64 " s", first + 1,
                       skew / SECOND);
    for (size_t i = first; i < run->world->setup.writers; i++) run->world->writers[i].skew = skew;
}

/* The hosts lose their power, and with it the last saves of their times. */
static void lose_saves(struct run *run)
{
    struct archive_world *world = run->world;
    struct buf synced[WORLD_WRITERS_MAX] = {0};
    int64_t saved = world->writers[0].saved_revision;
    for (size_t i = 0; i < world->setup.writers; i++)
        buf_append_bytes(&synced[i], buf_bytes(&world->writers[i].times_file));
    pass(run, 1 + rng_below(&run->rng, 8), false);

    for (size_t i = 0; i < world->setup.writers; i++) {
        buf_deinit(&world->writers[i].times_file);
        world->writers[i].times_file = synced[i];
        world->writers[i].boot++;
    }
    int64_t reached = archive_model_last(&world->model)->content.revision;
    ARRAY_ADD_IN(run->arena, run->losses, run->loss_count, (struct loss){saved, reached});
}

static bool is_any_starting(const struct archive_world *world)
{
    for (size_t i = 0; i < world->setup.writers; i++)
        if (world->writers[i].is_starting) return true;
    return false;
}

/* The databases lack the last entries, and the archive is written while those are replayed. */
static void start_all(struct run *run)
{
    struct archive_world *world = run->world;
    for (struct archive_writer *writer = world->writers; writer < world->writers + world->setup.writers;
         writer++) {
        writer->is_starting = !world->setup.follows;
        if (writer->is_starting)
            writer->applied -= rng_below(&run->rng, writer->applied < 12 ? writer->applied : 12);
        archive_writer_start(writer);
    }
    do archive_world_pass(world, 1, 0);
    while (is_any_starting(world));
}

/* All members die just after a write, and start with these clocks. */
static void have_outage(struct run *run, size_t first, int64_t skew, bool must_be_exact)
{
    struct archive_world *world = run->world;
    bool loses_power = rng_chance(&run->rng, 1, 2);
    if (loses_power) {
        lose_saves(run);
    } else if (rng_chance(&run->rng, 1, 2)) {
        int64_t quiet_from = world->now;
        archive_world_pass(world, 1 + (int)rng_below(&run->rng, 8 * STEPS_IN_SECOND), 0);
        add_phase(run, quiet_from, must_be_exact && !world->setup.follows);
    }
    archive_world_commit(world, rng_below(&run->rng, 4));
    for (size_t i = 0; i < world->setup.writers && !loses_power; i++)
        if (rng_chance(&run->rng, 1, 2)) archive_writer_save_times(&world->writers[i]);
    archive_world_commit(world, rng_below(&run->rng, 4));
    for (size_t i = 0; i < world->setup.writers; i++) archive_writer_stop(&world->writers[i], false);

    int64_t from = world->now, known_from = loses_power ? from + DATER_LOSS_MAX + SECOND : from;
    world->now +=
        6 * SECOND + (int64_t)rng_below(&run->rng, rng_chance(&run->rng, 1, 2) ? MINUTE : 20 * MINUTE);
    /* A wrong clock must not hide the outage, or it would cast doubt on all that came before. */
    if (skew < 0 && llabs(world->now + skew - from) < 2 * TIME_READING_GAP_MAX)
        world->now += 4 * TIME_READING_GAP_MAX;
    add_phase(run, from, false);
    if (known_from < world->now) add_phase(run, known_from, must_be_exact && !world->setup.follows);
    set_clocks(run, first, skew);
    start_all(run);
}

/* The cluster goes on without one writer. */
static void crash_writer(struct run *run)
{
    struct archive_world *world = run->world;
    struct archive_writer *writer = &world->writers[rng_below(&run->rng, world->setup.writers)];
    archive_writer_stop(writer, false);
    pass_some(run, false);
    archive_writer_start(writer);
}

static void remount(struct run *run)
{
    struct archive_writer *writer = &run->world->writers[rng_below(&run->rng, run->world->setup.writers)];
    archive_writer_toggle_mount(writer);
    pass_some(run, true);
    archive_writer_toggle_mount(writer);
}

static void move_clocks(struct run *run, size_t first, int64_t skew, bool is_boot)
{
    if (is_boot)
        have_outage(run, first, skew, false);
    else
        set_clocks(run, first, skew);
}

/* The error and its duration are independent, so the clock may show the same times as the right one. */
static void have_wrong_clock(struct run *run)
{
    static const int64_t errors[] = {7 * SECOND, 12 * SECOND, 2 * HOUR, 400 * DAY};
    size_t first = rng_below(&run->rng, run->world->setup.writers);
    int64_t error = errors[rng_below(&run->rng, ARRAY_COUNT(errors))];
    bool is_small = error < MINUTE, is_boot = rng_chance(&run->rng, 1, 2);

    /* With these writes the leader takes over the archive. A step passes for an outage if the writer changes at it. */
    archive_world_pass(run->world, 2, 3);
    run->set_at[0] = run->world->now;
    move_clocks(run, first, rng_chance(&run->rng, 1, 2) ? error : -error, is_boot);
    int64_t started = run->world->now;
    pass(run, (3 + rng_below(&run->rng, 20)) * STEPS_IN_SECOND, false);
    /* Whether the clock then returns to a time that it has shown would depend on each recorder's first reading. */
    if (is_boot && llabs(run->world->now - started - error) < 2 * TIME_TOLERANCE)
        pass(run, 8 * STEPS_IN_SECOND, false);
    int64_t skew = run->world->writers[first].skew, last = run->world->now + skew;
    run->unread = skew > 0 ? (struct time_period){last, last + TIME_TOLERANCE}
                           : (struct time_period){last - TIME_TOLERANCE, last};
    /* An outage would hide a small correction, as it would one that followed at once. */
    bool ends_in_outage = !is_small && rng_chance(&run->rng, 1, 2);
    /* The step back may then as well have corrected a clock that was ahead from the start. */
    for (size_t i = 0; ends_in_outage && !is_boot && skew < 0 && i < run->phase_count; i++)
        run->phases[i].must_be_exact = false;
    move_clocks(run, first, 0, ends_in_outage);
    run->set_at[1] = run->world->now;
    if (is_small) pass(run, (uint64_t)(error / MEMBER_ARCHIVE_INTERVAL), false);
}

static void live(struct run *run)
{
    const struct archive_setup *setup = &run->world->setup;
    uint64_t wrong_in = rng_below(&run->rng, PHASES + 2);
    pass(run, CALM_STEPS, false);
    for (uint64_t i = 0; i < PHASES; i++) {
        if (i == wrong_in)
            have_wrong_clock(run);
        else if (rng_chance(&run->rng, 1, 3))
            have_outage(run, 0, 0, true);
        else if ((setup->writers > 1 || setup->follows) && rng_chance(&run->rng, 1, 2))
            crash_writer(run);
        else if (!setup->follows && rng_chance(&run->rng, 1, 2))
            remount(run);
        pass(run, CALM_STEPS, false);
        pass(run, STEPS_IN_SECOND * 2, true);
        pass(run, STEPS_IN_SECOND * 2, false);
    }
}

/* ---- the sources ---- */

static Cetcdpb__RevisionTimesResponse *ask_member(struct run *run, size_t i, int64_t time, int64_t revision)
{
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    request.time = time;
    request.revisions = &revision;
    request.n_revisions = 1;
    return revision_times_answer(&run->world->writers[i].dater.times, &request, run->world->now, run->arena);
}

/* As `get --at` does. */
static struct time_answer ask_members(struct run *run, int64_t time)
{
    struct time_answer answer = {0};
    for (size_t i = 0; i < run->world->setup.writers && answer.doubt != TIME_EXACT; i++)
        answer = time_answer_join(answer, time_message_answer(ask_member(run, i, time, 0), time));
    return answer;
}

static struct time_answer answer_of(struct error *error, const struct archive_restored *restored,
                                    int64_t time)
{
    if (error == NULL) return (struct time_answer){time, TIME_EXACT, .lower.revision = restored->revision};
    if (restored->bounds.answer.doubt == TIME_NO_EVIDENCE)
        archive_fail("a refusal has no bounds: %s", error->text);
    error_free(error);
    return restored->bounds.answer;
}

/* As `get --from --at` does. */
static struct time_answer ask_archive(struct run *run, int64_t time)
{
    struct archive_restored found;
    struct error *error =
        archive_locate(&run->place, (struct archive_target){.time = time}, run->arena, &found);
    return answer_of(error, &found, time);
}

static struct time_answer restore(struct run *run, int64_t time)
{
    const struct archive_model *model = &run->world->model;
    struct archive_result result;
    struct error *error = archive_world_restore(run->world, run->directories,
                                                (struct archive_target){.time = time}, &result, NULL);
    const struct model_state *state = archive_model_at(model, time);
    while (error == NULL && state > model->states && state->content.revision > result.restored.revision)
        state--;
    if (error == NULL && !model_has_same_keys(&result.content, &state->content))
        archive_fail("a restore gives keys that the cluster did not have by then");
    return answer_of(error, &result.restored, time);
}

/* ---- the checks ---- */

static int64_t revision_at(const struct run *run, int64_t time)
{
    return archive_model_at(&run->world->model, time)->content.revision;
}

static void check_answer(const struct run *run, const char *source, struct time_answer answer,
                         bool must_be_exact)
{
    int64_t truth = revision_at(run, answer.time), before = revision_at(run, answer.time - TIME_PRECISION);
    bool is_exact = time_answer_is_exact(&answer);
    int64_t upper = is_exact ? answer.lower.revision : answer.upper.revision;
    archive_world_tell(run->world, "%s: doubt %d, %" PRId64 " to %" PRId64, source, (int)answer.doubt,
                       answer.lower.revision, upper);

    if (answer.lower.revision > truth || (upper != 0 && upper < before))
        archive_fail("%s gives %" PRId64 " to %" PRId64 ", but clients saw %" PRId64, source,
                     answer.lower.revision, upper, truth);
    /* Only a client learns of changes late when nothing is wrong. */
    if (must_be_exact && (!is_exact || (upper != truth && !run->world->setup.follows)))
        archive_fail("%s does not give revision %" PRId64 ", although it has the evidence", source, truth);
}

static bool are_same(struct time_answer a, struct time_answer b)
{
    return time_answer_is_exact(&a) == time_answer_is_exact(&b) && a.lower.revision == b.lower.revision &&
           (time_answer_is_exact(&a) || a.upper.revision == b.upper.revision);
}

static void check_is_listed(const struct run *run, int64_t time)
{
    for (size_t i = 0; i < run->report.undated_count; i++)
        if (run->report.undated[i].bounds.lower.time <= time &&
            time <= run->report.undated[i].bounds.upper.time)
            return;
    archive_fail("a time has only bounds, but the verification does not list it");
}

/* Whether the member gives wider bounds than its archive, around changes whose times it has lost. */
static bool is_wider_by_loss(const struct run *run, struct time_answer live, struct time_answer read)
{
    int64_t read_upper = time_answer_is_exact(&read) ? read.lower.revision : read.upper.revision;
    if (time_answer_is_exact(&live) || live.lower.revision > read.lower.revision ||
        live.upper.revision < read_upper)
        return false;

    for (size_t i = 0; i < run->loss_count; i++)
        if (live.lower.revision <= run->losses[i].reached && live.upper.revision >= run->losses[i].saved)
            return true;
    return false;
}

static void check_time(struct run *run)
{
    const struct archive_setup *setup = &run->world->setup;
    const struct phase *phase = &run->phases[1 + rng_below(&run->rng, run->phase_count - 1)];
    int64_t time = phase->from + (int64_t)rng_below(&run->rng, (uint64_t)(phase->until - phase->from));
    /* A member's file joins changes that are a few milliseconds apart. */
    if (revision_at(run, time - 10 * MILLISECOND) != revision_at(run, time + 10 * MILLISECOND)) return;
    archive_world_tell(run->world, "asking for %.3f s ago", (double)(run->world->now - time) / SECOND);

    const struct time_answer read = ask_archive(run, time);
    check_answer(run, "the archive", read, phase->must_be_exact);
    *(time_answer_is_exact(&read) ? &run->totals->exact : &run->totals->bounded) += 1;
    if (read.doubt == TIME_NOT_DATED || read.doubt == TIME_WRONG_CLOCK) check_is_listed(run, time);
    if (rng_chance(&run->rng, 1, 4) && !are_same(read, restore(run, time)))
        archive_fail("a restore and a read give different answers");
    if (setup->follows) return;

    const struct time_answer live = ask_members(run, time);
    check_answer(run, "the cluster", live, phase->must_be_exact);
    /* A member reads its clock more often than it marks its archive, so their bounds end at different times. */
    bool is_near_step = run->unread.earliest < time && time <= run->unread.latest;
    for (size_t i = 0; i < ARRAY_COUNT(run->set_at); i++)
        is_near_step = is_near_step || llabs(time - run->set_at[i]) < TIME_TOLERANCE;
    if (setup->writers == 1 && !is_near_step && !are_same(read, live) && !is_wider_by_loss(run, live, read))
        archive_fail("a member and its archive give different answers");
}

static void check_period(struct run *run, const struct model_state *made, struct time_period period,
                         struct time_answer (*ask)(struct run *, int64_t))
{
    archive_world_tell(run->world, "revision %" PRId64 " is dated %.3f to %.3f s from its true time",
                       made->content.revision, (double)(period.earliest - made->time) / SECOND,
                       (double)(period.latest - made->time) / SECOND);
    if (made->time < period.earliest || made->time > period.latest)
        archive_fail("revision %" PRId64 " was not made within its period", made->content.revision);
    if (period.earliest == 0) return;

    int64_t shown = time_period_moment(period) != 0 ? time_period_moment(period) : period.earliest;
    if (ask(run, shown - SECOND).lower.revision >= made->content.revision)
        archive_fail("a second before its shown time, revision %" PRId64 " is there", made->content.revision);
}

static void check_revision(struct run *run)
{
    const struct archive_model *model = &run->world->model;
    const struct phase *phase = &run->phases[1 + rng_below(&run->rng, run->phase_count - 2)];
    const struct model_state *made = archive_model_at(model, phase->until);
    int64_t revision = made->content.revision;
    while (made > model->states && made[-1].content.revision == revision) made--;
    if (made->time < run->phases[1].from) return;

    struct time_period period;
    archive_date_revisions(&run->place, &revision, &(uint32_t){0}, 1, &period);
    check_period(run, made, period, ask_archive);
    if (!run->world->setup.follows)
        check_period(run, made, time_message_period(ask_member(run, 0, 0, revision), 0), ask_members);
}

void archive_times_run(uint64_t seed, bool tells, struct archive_times_totals *totals)
{
    struct run run = {.arena = arena_new(), .totals = totals};
    struct archive_setup setup = {.policy = {DAY, .bytes_max = UINT64_MAX}};
    rng_init(&run.rng, seed * 5);
    /* Files for shipping are short, so clocks are often set between two of them. */
    setup.policy.awaits_shipping = seed % 3 == 0;
    setup.follows = rng_chance(&run.rng, 1, 5);
    setup.writers = setup.follows || rng_chance(&run.rng, 1, 2) ? 1 : WORLD_WRITERS_MAX;
    setup.shares_directory = setup.writers == 1 || rng_chance(&run.rng, 1, 2);
    run.world = archive_world_new(seed, &setup);
    run.world->tells = tells;
    run.world->has_real_starts = true;
    run.world->model.compacts = false;
    archive_world_tell(run.world, "times: %zu %s", setup.writers, setup.follows ? "client" : "members");
    live(&run);

    run.directories = setup.shares_directory ? "/dir0" : "/dir0,/dir1,/dir2";
    run.place = archive_place_of(run.world->fs, run.directories, run.arena);
    archive_must(
        archive_verify(&run.place, &(const struct archive_progress){NULL, NULL}, run.arena, &run.report));
    for (int i = 0; i < QUESTIONS; i++) check_time(&run);
    for (int i = 0; i < QUESTIONS / 3; i++) check_revision(&run);
    archive_world_free(run.world);
    arena_free(run.arena);
}
