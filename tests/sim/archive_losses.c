#include "tests/sim/archive_losses.h"

#include "base/memory.h"
#include "fs/files.h"
#include "member/datadir.h"
#include "tests/sim/archive_world.h"

#include <stdlib.h>

/* How long a writer may take to see a change in its directory, and to leave the work to others first. */
#define NOTICE (5 * SECOND)

/* After SETTLING steps, every running writer has a series in its directory. */
enum { EVENTS = 14, SETTLING = 28 };

enum side { VOLUME, DISK, NOWHERE };

struct run {
    struct archive_world *world;
    struct rng rng;
    struct operator_view {
        enum side home;
        int64_t changed_at; /* the home, or the side that is shown */
        int64_t started_at;
    } views[WORLD_WRITERS_MAX]; /* of each writer's directory */
    char directory_letter;
};

static enum side side_of(const struct archive_writer *writer)
{
    return writer->is_unmounted ? DISK : VOLUME;
}

static bool is_home(const struct run *run, const struct archive_writer *writer)
{
    return run->views[writer->id - 1].home == side_of(writer);
}

static void set_home(struct run *run, const struct archive_writer *writer, enum side home)
{
    for (size_t i = 0; i < run->world->setup.writers; i++) {
        if (strcmp(run->world->writers[i].directory, writer->directory) != 0) continue;
        run->views[i].home = home;
        run->views[i].changed_at = run->world->now;
    }
}

static void check(const struct run *run, struct archive_writer *writer)
{
    const struct operator_view *view = &run->views[writer->id - 1];
    bool warns = metric_gauge_read(&writer->health.has_lost_series) != 0;
    if (run->world->now < view->changed_at + NOTICE) return;
    if (warns && is_home(run, writer)) archive_fail("m%d warns, although nothing is lost", (int)writer->id);
    if (!warns && !is_home(run, writer) && run->world->now >= view->started_at + NOTICE)
        archive_fail("m%d does not warn of its lost series", (int)writer->id);
}

static void pass(struct run *run, uint64_t steps)
{
    struct archive_world *world = run->world;
    for (; steps > 0; steps--) {
        archive_world_commit(world, rng_chance(&run->rng, 1, 2));
        archive_model_commit(&world->model);
        world->now += MEMBER_ARCHIVE_INTERVAL;
        for (size_t i = 0; i < world->setup.writers; i++) {
            if (!world->writers[i].is_running) continue;
            error_free(archive_writer_step(&world->writers[i]));
            check(run, &world->writers[i]);
        }
    }
}

static void start(struct run *run, struct archive_writer *writer)
{
    if (!writer->is_running) run->views[writer->id - 1].started_at = run->world->now;
    archive_writer_start(writer);
}

static void stop_all(struct run *run)
{
    for (size_t i = 0; i < run->world->setup.writers; i++)
        archive_writer_stop(&run->world->writers[i], rng_chance(&run->rng, 1, 2));
}

static void settle(struct run *run)
{
    for (size_t i = 0; i < run->world->setup.writers; i++) start(run, &run->world->writers[i]);
    pass(run, SETTLING);
}

/* ---- what changes the warning ---- */

static void toggle_mount(struct run *run, struct archive_writer *writer)
{
    archive_writer_toggle_mount(writer);
    set_home(run, writer, run->views[writer->id - 1].home);
}

static void remove_path(struct run *run, const struct archive_writer *writer, const char *name)
{
    char *path = mem_printf("%s/%s", writer->directory, name);
    archive_world_tell(run->world, "%s is deleted", path);
    archive_must(fs_remove_tree(run->world->fs, path));
    free(path);
}

/* The operator deletes the series, and leaves the other files. */
static void delete_series(struct run *run, struct archive_writer *writer)
{
    struct arena *arena = arena_new();
    struct archive_series *all;
    size_t count;
    settle(run);
    archive_must(series_list(run->world->fs, writer->directory, arena, &all, &count));
    for (size_t i = 0; i < count; i++) remove_path(run, writer, all[i].path + strlen(writer->directory) + 1);
    if (is_home(run, writer)) set_home(run, writer, NOWHERE);
    arena_free(arena);
}

/* A writer that is down for the whole loss may report it again. */
static void accept_loss(struct run *run, struct archive_writer *writer)
{
    if (is_home(run, writer)) return;
    settle(run);
    remove_path(run, writer, SERIES_LOST_NOTE);
    set_home(run, writer, side_of(writer));
    pass(run, SETTLING);
}

/* ---- what must not change it ---- */

static void stop_or_start(struct run *run, struct archive_writer *writer)
{
    if (writer->is_running)
        archive_writer_stop(writer, rng_chance(&run->rng, 1, 2));
    else
        start(run, writer);
}

static void lead(struct run *run, struct archive_writer *writer)
{
    run->world->leader = writer->id - 1;
}

/* Only this writer returns, after a compaction. A short retention then removes the series that the others expect. */
static void make_gap(struct run *run, struct archive_writer *writer)
{
    stop_all(run);
    run->world->model.compacts = true;
    archive_world_commit(run->world, 40);
    start(run, writer);
    pass(run, 2 * SETTLING);
}

static bool are_all_home(const struct run *run)
{
    for (size_t i = 0; i < run->world->setup.writers; i++)
        if (!is_home(run, &run->world->writers[i])) return false;
    return true;
}

/* Restored members remember nothing, so they would not miss a volume that is away. */
static void restore_cluster(struct run *run, struct archive_writer *writer)
{
    struct archive_world *world = run->world;
    struct archive_result result;
    struct buf database = {0};
    if (!are_all_home(run)) return;
    settle(run);
    if (call_succeeds(archive_world_restore(world, writer->directory, (struct archive_target){0}, &result,
                                            &database)) &&
        result.restored.index + world->setup.follows > 0) {
        stop_all(run);
        archive_world_tell(world, "the cluster is restored");
        archive_model_restore(&world->model, buf_bytes(&database), rng_chance(&run->rng, 1, 2), world->now);
        world->cluster += rng_chance(&run->rng, 1, 3);
        for (size_t i = 0; i < world->setup.writers && !world->setup.follows; i++)
            world->writers[i].memory = (struct series_memory){0};
        settle(run);
    }
    buf_deinit(&database);
}

static void change_directories(struct run *run, struct archive_writer *writer)
{
    struct archive_world *world = run->world;
    stop_all(run);
    archive_world_tell(world, "the writers get other directories");
    run->directory_letter++;
    for (writer = world->writers; writer < world->writers + world->setup.writers; writer++) {
        writer->directory[1] = run->directory_letter;
        archive_must(datadir_make_folder(world->fs, writer->directory));
        writer->is_unmounted = false;
        writer->memory.expected = 0; /* as series_memory_read does */
        run->views[writer->id - 1].home = VOLUME;
    }
    settle(run);
}

void archive_losses_run(uint64_t seed, bool tells)
{
    static void (*const events[])(struct run *, struct archive_writer *) = {
        toggle_mount, toggle_mount,    toggle_mount,      toggle_mount,  delete_series,
        accept_loss,  accept_loss,     stop_or_start,     stop_or_start, lead,
        make_gap,     restore_cluster, change_directories};
    struct run run = {.directory_letter = 'd'};
    struct archive_setup setup = {.policy.bytes_max = UINT64_MAX};
    rng_init(&run.rng, seed * 5);
    setup.follows = rng_chance(&run.rng, 1, 4);
    setup.writers = setup.follows || rng_chance(&run.rng, 1, 3) ? 1 : WORLD_WRITERS_MAX;
    setup.shares_directory = rng_chance(&run.rng, 2, 3);
    setup.policy.age = rng_chance(&run.rng, 2, 3) ? 6 * SECOND : DAY;
    run.world = archive_world_new(seed, &setup);
    run.world->tells = tells;
    archive_world_tell(run.world, "losses, %zu %s", setup.writers, setup.follows ? "client" : "members");

    settle(&run);
    for (int i = 0; i < EVENTS; i++) {
        struct archive_writer *writer = &run.world->writers[rng_below(&run.rng, setup.writers)];
        events[rng_below(&run.rng, sizeof(events) / sizeof(events[0]))](&run, writer);
        pass(&run, rng_below(&run.rng, 2 * SETTLING));
    }
    settle(&run);
    archive_world_free(run.world);
}
