/* The archive under random faults. Each seed draws a setup, and some of these:
 *
 *     clocks that jump and differ; writers that are killed, stopped or stalled; power failures; a small volume, which
 *     others fill; directories that are copied at any moment; restores, also with a new cluster id; offline edits;
 *     a shipping command that fails; files that are lost or damaged; another cluster in the same directory;
 *     volumes that are unmounted for a while, or replaced by an older copy
 *
 * What must hold:
 *
 *     a restore gives a state that the cluster had, and the one that was asked for, or it says what is in doubt
 *     its point gives the same state again
 *     what a writer reports as restorable is, and is as new as reported
 *     retention keeps its window whatever the clocks do, the source of a restore, and what is not shipped
 *     a finished file never changes
 *     the files of another cluster stay
 *     a full backup succeeds whenever it would without its member's series, and stands in for the files before it
 *     when the faults end, the archive becomes healthy by itself, and has no gap that the cluster's history could fill
 *     a writer warns of a lost series only while its volume is away, and then it does
 *
 * Every fourth seed also has a run that loses series again and again (archive_losses.h).
 * Every other seed also has a run that asks for times (archive_times.h).
 *
 *     test_sim_archive [FIRST COUNT]      test_sim_archive tell SEED
 */
#include "archive/retain/full_backup.h"
#include "archive/ship/ship_queue.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "member/datadir.h"
#include "tests/sim/archive_losses.h"
#include "tests/sim/archive_times.h"
#include "tests/sim/archive_world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LITTER             "/litter"
#define NEIGHBOUR_CLUSTER  0xabc
#define NEIGHBOUR_IN_NAMES "Z-abc-"
/* A writer that was out of touch for less than two seconds counts as precise. */
#define PRECISION (2500 * MILLISECOND)

enum { STEPS = 60, CALM_STEPS_MAX = 400, FILES_MAX = 1500, SEEDS_IN_CHECK = 100, PAGE = 4096 };

enum fault {
    CLOCKS = 1,
    STOPS = 2,
    POWER = 4,
    SPACE = 8,
    COPIES = 16,
    RESTORES = 32,
    SHIPPING = 64,
    LOSSES = 128,
    NEIGHBOUR = 256,
    ALL_FAULTS = 511,
    MOUNTS = 512 /* drawn apart from the others; see draw_faults */
};

struct file {
    char *name; /* below its directory */
    struct buf content;
    uint32_t sum;
    bool is_shipped, is_there;
};

struct files {
    struct file items[FILES_MAX];
    size_t count;
};

struct run {
    struct archive_world *world;
    struct rng rng;
    unsigned faults;
    struct files copy, finished, neighbour;
    /* The calendars, from each time on. */
    struct {
        int64_t since, skews[WORLD_WRITERS_MAX];
    } clocks[STEPS + 2];
    size_t clock_count;
    int64_t stalls_until[WORLD_WRITERS_MAX];
    struct archive_point source; /* of the last restore; its revision is 0 if it need not stay */
    int64_t restored_at;
    struct changes_position
        backed_up; /* by the last full backup; 0: a compaction has left no key to prove it */
    /* For each directory, the lowest revision at which its volume has ended when it was changed. */
    int64_t reached[WORLD_WRITERS_MAX];
    bool was_put_back, fails_shipping, is_calm, has_lost_unshipped;
};

static struct {
    uint64_t exact, with_notes, refused, backups, yields, bridges, fills;
} totals;

static struct run *running;

static bool happens(struct run *run, enum fault fault, uint64_t one_in)
{
    return (run->faults & fault) != 0 && !run->is_calm && rng_chance(&run->rng, 1, one_in);
}

static struct archive_writer *any_writer(struct run *run)
{
    return &run->world->writers[rng_below(&run->rng, run->world->setup.writers)];
}

/* ---- files ---- */

static void clear_files(struct files *files)
{
    for (; files->count > 0; files->count--) {
        free(files->items[files->count - 1].name);
        buf_deinit(&files->items[files->count - 1].content);
    }
}

static struct file *find_file(struct files *files, const char *name)
{
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->items[i].name, name) == 0) return &files->items[i];
    if (files->count == FILES_MAX) archive_fail("there are too many files");
    files->items[files->count] = (struct file){.name = mem_strdup(name)};
    return &files->items[files->count++];
}

typedef void visit_file(struct run *run, const char *path, const char *name);

static void walk_archive(struct run *run, const char *directory, visit_file *visit)
{
    struct arena *arena = arena_new();
    struct archive_series *all;
    size_t series_count, count;
    char **names;
    error_free(series_list(run->world->fs, directory, arena, &all, &series_count));
    for (size_t i = 0; i < series_count; i++) {
        error_free(fs_list(run->world->fs, all[i].path, &names, &count));
        for (size_t k = 0; k < count; k++) {
            const char *path = arena_printf(arena, "%s/%s", all[i].path, names[k]);
            visit(run, path, path + strlen(directory) + 1);
        }
        fs_names_free(names, count);
    }
    arena_free(arena);
}

static bool ends_with(const char *name, const char *end)
{
    return strlen(name) >= strlen(end) && strcmp(name + strlen(name) - strlen(end), end) == 0;
}

static void take_copy(struct run *run, const char *path, const char *name)
{
    error_free(fs_read_file(run->world->fs, path, MODEL_MAP_SIZE, &find_file(&run->copy, name)->content));
}

/* As cp does, in place, or as tar and rsync do, under a new inode. */
static void put_copy(struct run *run, const char *directory, bool is_in_place)
{
    struct archive_world *world = run->world;
    archive_world_tell(world, "the copy goes to %s%s", directory, is_in_place ? ", in place" : "");
    for (const struct file *file = run->copy.items; file < run->copy.items + run->copy.count; file++) {
        uint64_t room;
        archive_must(fs_space(world->fs, directory, &room));
        if (room < file->content.size + PAGE) continue;
        char *path = mem_printf("%s/%s", directory, file->name), *folder = fs_parent(path);
        archive_must(datadir_make_folder(world->fs, folder));
        if (!is_in_place) error_free(fs_remove(world->fs, path));
        archive_write_file(world->fs, path, buf_bytes(&file->content));
        archive_must(fs_sync_directory(world->fs, folder));
        free(folder);
        free(path);
    }
}

static void copy_about(struct run *run, uint64_t one_in)
{
    if (happens(run, COPIES, one_in)) {
        const char *directory = any_writer(run)->directory;
        archive_world_tell(run->world, "%s is copied", directory);
        clear_files(&run->copy);
        walk_archive(run, directory, take_copy);
    }
    if (happens(run, COPIES, one_in)) put_copy(run, any_writer(run)->directory, rng_chance(&run->rng, 1, 2));
}

static void meddle(struct archive_world *world)
{
    (void)world;
    copy_about(running, 60);
}

/* ---- finished files, and shipping ---- */

static void check_finished(struct run *run, const char *path, const char *name)
{
    struct buf content = {0};
    if (!ends_with(name, ".zst") && !ends_with(name, ".db")) return;
    struct file *file = find_file(&run->finished, name);
    file->is_there = true;
    if (file->sum != 0 && !run->is_calm) return;
    archive_must(fs_read_file(run->world->fs, path, MODEL_MAP_SIZE, &content));
    uint32_t sum = crc32c(0, content.data, content.size) | 1;
    buf_deinit(&content);
    if (file->sum != 0 && file->sum != sum) archive_fail("the finished file %s has changed", path);
    file->sum = sum;
}

static struct error *ship(void *context, const char *name, size_t waiting)
{
    struct run *run = context;
    (void)waiting;
    if (run->fails_shipping) return error_new(ERROR_OTHER, "the command fails");
    find_file(&run->finished, name)->is_shipped = true;
    return NULL;
}

static void watch_files(struct run *run)
{
    struct archive_world *world = run->world;
    for (size_t i = 0; i < run->finished.count; i++) run->finished.items[i].is_there = false;
    for (size_t i = 0; i < world->setup.writers; i++) {
        if (i == 0 || !world->setup.shares_directory)
            walk_archive(run, world->writers[i].directory, check_finished);
        run->has_lost_unshipped =
            run->has_lost_unshipped || metric_read(&world->writers[i].health.unshipped_losses) > 0;
    }
    if ((run->faults & SHIPPING) == 0) return;
    for (const struct file *file = run->finished.items; file < run->finished.items + run->finished.count;
         file++)
        if (file->sum != 0 && !file->is_there && !file->is_shipped && !run->has_lost_unshipped &&
            (run->faults & POWER) == 0)
            archive_fail("%s has gone before it was shipped, without an alarm", file->name);
    if (happens(run, SHIPPING, 15)) run->fails_shipping = !run->fails_shipping;
    for (size_t i = 0; i < world->setup.writers; i++)
        if (rng_chance(&run->rng, 1, 4))
            error_free(ship_queue_run(&(const struct shipping_round){world->fs, world->writers[i].directory,
                                                                     ship, .context = run}));
}

/* ---- restores ---- */

static bool doubts(const struct archive_result *result, unsigned kinds)
{
    return archive_find_note(&result->restored.notes, kinds) != NULL;
}

/* A client learns of users and compactions late, and says so unless it has only its base. */
static bool fits(const struct archive_result *result, const struct model_state *state)
{
    return doubts(result, ARCHIVE_DOUBT_NON_KEY_DATA) ? model_has_same_keys(&result->content, &state->content)
                                                      : model_is_same(&result->content, &state->content);
}

static bool was_between(const struct run *run, const struct archive_result *result, int64_t from,
                        int64_t until)
{
    const struct archive_model *model = &run->world->model;
    for (const struct model_state *state = archive_model_at(model, from);
         state <= archive_model_at(model, until); state++)
        if (fits(result, state)) return true;
    return false;
}

/* Returns false if it was refused. */
static bool restore(struct run *run, const char *directories, struct archive_target target,
                    struct archive_result *result, struct buf *database)
{
    struct error *error = archive_world_restore(run->world, directories, target, result, database);
    bool is_restored = error == NULL;
    error_free(error);
    *(!is_restored                       ? &totals.refused
      : result->restored.notes.count > 0 ? &totals.with_notes
                                         : &totals.exact) += 1;
    if (!is_restored) return false;
    if (doubts(result, ARCHIVE_DOUBT_DAMAGE))
        archive_fail("a restore finds damage or a wrong hash, although no file was damaged");
    if (result->restored.revision != result->content.revision ||
        !was_between(run, result, 0, run->world->now))
        archive_fail("a restore gives a state that the cluster never had, at revision %" PRId64,
                     result->content.revision);
    return true;
}

static const char *any_directories(struct run *run)
{
    const struct archive_setup *setup = &run->world->setup;
    return setup->shares_directory || setup->writers == 1 || rng_chance(&run->rng, 1, 2)
               ? any_writer(run)->directory
               : "/dir0,/dir1,/dir2";
}

/* Whether the cluster had it when some calendar showed the time. */
static bool was_shown(const struct run *run, const struct archive_result *result, int64_t time)
{
    for (size_t i = 0; i < run->clock_count; i++) {
        int64_t until = i + 1 < run->clock_count ? run->clocks[i + 1].since : run->world->now;
        for (size_t k = 0; k < run->world->setup.writers; k++) {
            int64_t then = time - run->clocks[i].skews[k];
            if (then + PRECISION >= run->clocks[i].since && then <= until + 2 * PRECISION &&
                was_between(run, result, then - PRECISION - (then > until ? 2 * PRECISION : 0),
                            then + (then < run->clocks[i].since ? PRECISION : MILLISECOND)))
                return true;
        }
    }
    return false;
}

static void check_any_target(struct run *run)
{
    const struct archive_model *model = &run->world->model;
    const struct model_state *state = &model->states[rng_below(&run->rng, model->count)];
    const char *directories = any_directories(run);
    struct archive_target target = {0};
    struct archive_result result, again;
    if (rng_chance(&run->rng, 1, 3))
        target.revision = state->content.revision;
    else if (rng_chance(&run->rng, 3, 4))
        target.time = state->time + (int64_t)rng_below(&run->rng, MEMBER_ARCHIVE_INTERVAL);
    archive_world_tell(run->world, "restoring revision %" PRId64 ", time %" PRId64, target.revision,
                       target.time);
    if (!restore(run, directories, target, &result, NULL)) return;
    if (target.revision != 0 && result.content.revision != target.revision)
        archive_fail("a restore gives another revision");
    if (target.time != 0 && !doubts(&result, ARCHIVE_DOUBT_MOMENT) && !was_shown(run, &result, target.time))
        archive_fail("a restore gives the state of another time, revision %" PRId64 ", without a word",
                     result.content.revision);
    if (rng_chance(&run->rng, 1, 2)) return;
    const char *others = any_directories(run);
    bool is_restored =
        restore(run, others, (struct archive_target){.point = result.restored.point}, &again, NULL);
    if (is_restored ? !model_is_same(&result.content, &again.content) : strcmp(others, directories) == 0)
        archive_fail("the point %s does not give the same state again",
                     point_text(result.restored.point).text);
}

/* Right after a step of the writer. */
static void check_claim(struct run *run, struct archive_writer *writer)
{
    const struct archive_model *model = &run->world->model;
    struct archive_result result;
    int64_t fresh_at = metric_gauge_read(&writer->health.fresh_at);
    if (metric_gauge_read(&writer->health.is_restorable) == 0) return;
    const char *folder = run->world->setup.follows ? writer->directory : writer->series_path;
    if (!restore(run, folder, (struct archive_target){.leaves_out_backups = true}, &result, NULL))
        archive_fail("m%d reports a restorable point, but there is none", (int)writer->id);
    if (!was_between(run, &result, fresh_at - PRECISION, run->world->now) ||
        result.content.revision < metric_gauge_read(&writer->health.last_revision))
        archive_fail("m%d reports a newer point than revision %" PRId64, (int)writer->id,
                     result.content.revision);
    if (fresh_at > model->states[model->first].time + PRECISION &&
        restore(run, writer->directory, (struct archive_target){0}, &result, NULL) &&
        !doubts(&result, ARCHIVE_DOUBT_MOMENT) &&
        !was_between(run, &result, fresh_at - 2 * PRECISION, run->world->now))
        archive_fail("the newest point of %s is not the cluster's, and nothing says so", writer->directory);
}

/* Only a loss of changes or of space may shorten it. */
static void check_window(struct run *run)
{
    struct archive_world *world = run->world;
    struct archive_result result;
    if ((run->faults & (STOPS | POWER | SPACE | RESTORES | MOUNTS)) != 0 ||
        world->setup.policy.bytes_max != UINT64_MAX)
        return;
    int64_t start = world->model.states[0].time + 2 * PRECISION,
            oldest = world->now - world->setup.policy.age + PRECISION;
    int64_t revision = archive_model_at(&world->model, oldest > start ? oldest : start)->content.revision + 1;
    if (revision <= archive_model_at(&world->model, world->now - PRECISION)->content.revision &&
        !restore(run, any_writer(run)->directory, (struct archive_target){.revision = revision}, &result,
                 NULL))
        archive_fail("revision %" PRId64 " is within the window, but cannot be restored", revision);
}

static void check_source(struct run *run)
{
    struct archive_result result;
    if (run->source.position.revision == 0 ||
        run->world->now > run->restored_at + run->world->setup.policy.age - SECOND)
        return;
    if (!restore(run, "/dir0", (struct archive_target){.point = run->source}, &result, NULL))
        archive_fail("the source of the restore has gone before a second try");
}

/* A client may sleep through it. */
static void replace_cluster(struct run *run, bool is_restore)
{
    struct archive_world *world = run->world;
    struct archive_result last, chosen;
    struct buf database = {0};
    const struct archive_target target = {
        .revision = world->model.states[rng_below(&run->rng, world->model.count)].content.revision};
    for (size_t i = 0; i < world->setup.writers && !world->setup.follows; i++)
        archive_writer_stop(&world->writers[i], rng_chance(&run->rng, 1, 2));
    world->now += rng_chance(&run->rng, 1, 3) ? 2 * DAY : 3 * SECOND;
    run->source.position.revision = 0;
    if (!is_restore && archive_model_last(&world->model)->index > 0) {
        archive_world_tell(world, "the password is reset");
        archive_model_reset_password(&world->model, world->now);
    } else if (restore(run, "/dir0", target, &chosen, &database) &&
               chosen.restored.index + world->setup.follows > 0) {
        bool bumps = rng_chance(&run->rng, 1, 2);
        if (restore(run, "/dir0", (struct archive_target){.leaves_out_backups = true}, &last, NULL) &&
            last.restored.point.series == chosen.restored.point.series &&
            chosen.restored.point.position.index > 20 && (run->faults & (POWER | COPIES)) == 0)
            run->source = chosen.restored.point;
        /* To a client, a restore of the last revision is no new history, so the usual retention applies. */
        if (world->setup.follows && !bumps && chosen.content.revision == world->model.content.revision)
            run->source.position.revision = 0;
        archive_world_tell(world, "the cluster is restored%s", bumps ? " and bumped" : "");
        archive_model_restore(&world->model, buf_bytes(&database), bumps, world->now);
        world->cluster += rng_chance(&run->rng, 1, 3);
        run->restored_at = world->now;
    }
    buf_deinit(&database);
    bool has_new_members = !world->setup.follows && archive_model_last(&world->model)->time == world->now;
    for (size_t i = 0; i < world->setup.writers && has_new_members; i++)
        world->writers[i].memory = (struct series_memory){0};
    if (world->setup.follows) archive_world_commit(world, rng_below(&run->rng, 60));
    for (size_t i = 0; i < world->setup.writers; i++) archive_writer_start(&world->writers[i]);
}

/* ---- space ---- */

static uint64_t archive_bytes;

static void add_size(struct run *run, const char *path, const char *name)
{
    if (strstr(name, NEIGHBOUR_IN_NAMES) == NULL)
        archive_bytes += series_size_of(run->world->fs, &(const struct series_file){.path = path}, 1);
}

static void add_own_size(struct run *run, const char *path, const char *name)
{
    if (bytes_starts_with(bytes_from_string(path), bytes_from_string(run->world->writers[0].series_path)))
        add_size(run, path, name);
}

static void back_up(struct run *run)
{
    struct archive_world *world = run->world;
    bool is_second_try = world->now < run->restored_at + RETENTION_GRACE_PERIOD;
    const struct full_backup backup = {{world->fs, "/dir0", .keep = 1,
                                        .spares_former_history = is_second_try},
                                       world->cluster,
                                       (run->faults & SHIPPING) != 0,
                                       .member = 1,
                                       .series = world->setup.follows ? 0 : world->writers[0].memory.ids[0],
                                       .position = {world->model.content.revision,
                                                    archive_model_last(&world->model)->index}};
    struct backend_reader reader;
    struct backup_made made;
    struct retention_loss loss = {0};
    uint64_t room;
    const struct snapshot_source source = archive_model_image(&world->model, &reader);
    archive_must(fs_space(world->fs, "/dir0", &room));
    archive_bytes = 0;
    if (backup.series != 0) walk_archive(run, "/dir0", add_own_size);
    struct error *error =
        full_backup_make(&backup, &source, (world->now + world->writers[0].skew) / SECOND, &made, &loss);
    backend_read_end(&reader);
    archive_world_tell(world, "a full backup: %s; the archive gave %" PRIu64 " bytes",
                       error != NULL ? error->text : made.name, loss.bytes);
    if (error != NULL && fs_sim_used(world->volume) <= world->capacity &&
        room + archive_bytes >= backup_space_needed(source.size))
        archive_fail("a full backup fails, but would fit without the archive: %s", error->text);
    totals.backups += error == NULL;
    totals.yields += loss.bytes > 0;
    if (error == NULL)
        run->backed_up = backup.position.revision > world->model.content.compacted
                             ? backup.position
                             : (struct changes_position){0};
    run->has_lost_unshipped = run->has_lost_unshipped || loss.unshipped > 0;
    error_free(error);
    error_free(made.cleanup_error);
}

static void change_litter(struct run *run)
{
    struct archive_world *world = run->world;
    struct buf litter = {0};
    uint64_t room;
    error_free(fs_remove(world->fs, LITTER));
    archive_must(fs_sync_directory(world->fs, "/"));
    archive_must(fs_space(world->fs, "/", &room));
    litter.size = run->is_calm || rng_chance(&run->rng, 1, 2)
                      ? 0
                      : room / PAGE * (2 + rng_below(&run->rng, 3)) / 4 * PAGE;
    archive_world_tell(world, "others take %zu bytes", litter.size);
    litter.data = mem_zalloc(1, litter.size + 1);
    archive_write_file(world->fs, LITTER, buf_bytes(&litter));
    buf_deinit(&litter);
}

/* ---- another cluster ---- */

static void take_neighbour(struct run *run, const char *path, const char *name)
{
    take_copy(run, path, name);
    find_file(&run->neighbour, name);
}

/* It has stopped before this cluster began, without a key, so no restore can be taken for one of its states. */
static void add_neighbour(struct run *run, uint64_t seed)
{
    struct archive_world *world = run->world;
    struct archive_world *other = run->world =
        archive_world_new(seed + 1,
                          &(const struct archive_setup){1, true, world->setup.follows, world->setup.policy});
    archive_writer_stop(other->writers, false);
    other->cluster = NEIGHBOUR_CLUSTER;
    other->writers[0].skew = -HOUR;
    archive_writer_start(other->writers);
    archive_world_pass(other, 6, 0);
    archive_writer_stop(other->writers, true);
    walk_archive(run, "/dir0", take_neighbour);
    archive_world_free(other);

    run->world = world;
    archive_seed = seed;
    put_copy(run, "/dir0", false);
}

static void check_neighbour(struct run *run)
{
    for (size_t i = 0; i < run->neighbour.count; i++) {
        char *path = mem_printf("/dir0/%s", run->neighbour.items[i].name);
        bool exists;
        archive_must(fs_exists(run->world->fs, path, &exists));
        if (!exists) archive_fail("%s of another cluster was removed", path);
        free(path);
    }
}

/* ---- lost files ---- */

/* Removes a file or damages it. A second call undoes that. */
static void toggle_loss(struct archive_world *world, const char *path, bool is_damage)
{
    char *hidden = mem_printf("%s.lost", path), *folder = fs_parent(path);
    bool exists;
    archive_must(fs_exists(world->fs, path, &exists));
    if (is_damage)
        fs_sim_flip_bit(world->volume, path, 0, 6);
    else
        archive_must(fs_rename(world->fs, exists ? path : hidden, exists ? hidden : path));

    archive_must(fs_sync_directory(world->fs, folder));
    free(folder);
    free(hidden);
}

/* For one restore, a series loses its bases, and the changes before the last full backup. */
static void toggle_losses(struct run *run, const struct archive_series *series, bool is_damage)
{
    for (size_t i = 0; i < series->base_count; i++)
        if (series->bases[i].path != NULL) toggle_loss(run->world, series->bases[i].path, false);
    for (size_t i = 0; i < series->change_count; i++)
        if (series->changes[i].kind == SERIES_FINISHED &&
            series->changes[i].end.revision < run->backed_up.revision)
            toggle_loss(run->world, series->changes[i].path, is_damage);
}

static void check_loss(struct run *run)
{
    struct archive_world *world = run->world;
    struct arena *arena = arena_new();
    struct archive_series *all;
    size_t count;
    archive_must(series_list(world->fs, "/dir0", arena, &all, &count));

    for (struct archive_series *series = all; series < all + count; series++) {
        struct changes_mark end;
        struct archive_result result;
        archive_must(series_list_files(world->fs, arena, series));
        archive_must(series_find_end(world->fs, series, &end));
        if (end.position.revision <= 1) continue;

        bool is_damage = rng_chance(&run->rng, 1, 2);
        toggle_losses(run, series, is_damage);
        bool is_restored =
            restore(run, "/dir0", (struct archive_target){.point = {series->id, .position = end.position}},
                    &result, NULL);
        toggle_losses(run, series, is_damage);

        /* Other faults may leave the series without a proof that the backup belongs to it. */
        bool is_owed = (run->faults & (STOPS | POWER | SPACE | RESTORES | COPIES)) == 0 &&
                       series->changes[0].position.revision < run->backed_up.revision &&
                       run->backed_up.revision < end.position.revision;
        if (is_owed && !is_restored)
            archive_fail("the changes after a full backup are lost with an earlier file");
        totals.bridges += is_owed;
        totals.refused -= !is_restored;
    }
    arena_free(arena);
}

/* ---- volumes that go away ---- */

static size_t directory_of(const struct archive_writer *writer)
{
    return writer->world->setup.shares_directory ? 0 : writer->id - 1;
}

/* Returns the last revision in the directory's newest series, or 0 if that cannot be restored. */
static int64_t newest_revision(struct run *run, const char *directory)
{
    struct arena *arena = arena_new();
    struct archive_series *all;
    struct changes_mark end = {0};
    size_t count;
    archive_must(series_list(run->world->fs, directory, arena, &all, &count));
    if (count > 0) {
        struct archive_series *series = &all[count - 1];
        archive_must(series_list_files(run->world->fs, arena, series));
        if (series->base_count > 0) archive_must(series_find_end(run->world->fs, series, &end));
    }
    arena_free(arena);
    return end.position.revision;
}

static void remove_uncopied(struct run *run, const char *path, const char *name)
{
    for (size_t i = 0; i < run->copy.count; i++)
        if (strcmp(run->copy.items[i].name, name) == 0) return;
    archive_must(fs_remove(run->world->fs, path));
}

static void note_reach(struct run *run, const struct archive_writer *writer)
{
    int64_t *reached = &run->reached[directory_of(writer)];
    int64_t revision = newest_revision(run, writer->directory);
    if (revision < *reached) *reached = revision;
}

static void change_volume(struct run *run, struct archive_writer *writer)
{
    /* A writer that begins on the disk beneath must take that for the volume. */
    if (happens(run, MOUNTS, 12) && (writer->is_unmounted || newest_revision(run, writer->directory) != 0)) {
        if (!writer->is_unmounted) note_reach(run, writer);
        archive_writer_toggle_mount(writer);
    }
    if (writer->id != 1 || writer->is_unmounted) return;

    if (run->copy.count == 0 && happens(run, MOUNTS, 10)) walk_archive(run, writer->directory, take_copy);
    if (run->copy.count > 0 && happens(run, MOUNTS, 15)) {
        walk_archive(run, writer->directory, remove_uncopied);
        put_copy(run, writer->directory, rng_chance(&run->rng, 1, 2));
        clear_files(&run->copy);
        run->was_put_back = true;
        note_reach(run, writer);
    }
}

/* Right after a step of the writer. */
static void check_warning(struct run *run, struct archive_writer *writer)
{
    bool warns = metric_gauge_read(&writer->health.has_lost_series) != 0;
    if (warns && (run->faults & (MOUNTS | POWER)) == 0)
        archive_fail("m%d warns of a lost series without a cause", (int)writer->id);
}

/* A member that was down may not have known the series. */
static void check_lasting_unmount(struct run *run, struct archive_writer *writer)
{
    struct archive_world *world = run->world;
    if (!writer->is_unmounted || (run->faults & (STOPS | POWER)) != 0) return;
    for (int i = 0; metric_gauge_read(&writer->health.has_lost_series) == 0; i++) {
        if (i == STEPS) archive_fail("m%d does not warn that its volume is away", (int)writer->id);
        world->now += MEMBER_ARCHIVE_INTERVAL;
        for (size_t k = 0; k < world->setup.writers; k++) error_free(archive_writer_step(&world->writers[k]));
    }
}

/* Every revision since a volume went away can be restored, unless a compaction or retention has passed that point. */
static void check_filled(struct run *run, struct archive_writer *writer)
{
    struct archive_world *world = run->world;
    struct archive_result result;
    int64_t reached = run->reached[directory_of(writer)],
            last = metric_gauge_read(&writer->health.last_revision);
    if (reached > last || reached <= world->model.content.compacted || world->setup.policy.age < DAY ||
        world->setup.policy.bytes_max != UINT64_MAX)
        return;

    if (metric_gauge_read(&writer->health.has_lost_series) != 0)
        archive_fail("m%d still warns, although its series is back", (int)writer->id);
    /* Members that keep running have every entry, unless the volume has gone back. */
    bool is_exact = !world->setup.follows && (run->faults & (STOPS | POWER)) == 0 && !run->was_put_back;
    for (int64_t revision = reached; revision <= last; revision += 1 + (int64_t)rng_below(&run->rng, 20)) {
        if (!restore(run, writer->directory, (struct archive_target){.revision = revision}, &result, NULL))
            archive_fail("%s has a gap at revision %" PRId64 ", which the cluster still has",
                         writer->directory, revision);
        if (is_exact && doubts(&result, ARCHIVE_DOUBT_NON_KEY_DATA))
            archive_fail("%s has only the keys of revision %" PRId64, writer->directory, revision);
    }
    totals.fills++;
}

/* ---- a run ---- */

static void set_clock(struct run *run, struct archive_writer *writer, int64_t skew)
{
    archive_world_tell(run->world, "the clock of m%d is off by %" PRId64 " s", (int)writer->id,
                       skew / SECOND);
    writer->skew = skew;
    run->clocks[run->clock_count].since = run->world->now;
    for (size_t i = 0; i < WORLD_WRITERS_MAX; i++)
        run->clocks[run->clock_count].skews[i] = run->world->writers[i].skew;
    run->clock_count++;
}

static void strike(struct run *run)
{
    static const int64_t skews[] = {0,           0,        0,         0,         8 * SECOND,
                                    -8 * SECOND, 2 * HOUR, -2 * HOUR, 400 * DAY, -400 * DAY};
    struct archive_world *world = run->world;
    struct archive_writer *writer = any_writer(run);
    if (happens(run, CLOCKS, 7))
        set_clock(run, writer, skews[rng_below(&run->rng, sizeof(skews) / sizeof(skews[0]))]);
    if (happens(run, STOPS, 12)) archive_writer_stop(writer, rng_chance(&run->rng, 1, 3));
    if (happens(run, STOPS, 20))
        run->stalls_until[writer->id - 1] = world->now + (int64_t)rng_below(&run->rng, 6 * SECOND);
    if (happens(run, STOPS, 15)) world->leader = writer->id - 1;
    if (happens(run, SPACE, 15)) change_litter(run);
    if (happens(run, SPACE | LOSSES, 10)) back_up(run);
    if (happens(run, SPACE, 20)) world->model.value_size = 64 << rng_below(&run->rng, 7);
    if (happens(run, SPACE, 25)) world->fails_snapshots = !world->fails_snapshots;
    if (happens(run, RESTORES, 35)) replace_cluster(run, world->setup.follows || rng_chance(&run->rng, 3, 4));
    if (happens(run, LOSSES, 10)) check_loss(run);
    copy_about(run, 12);
    change_volume(run, writer);
}

/* The power of a volume that is not the members' own may fail alone. */
static void step(struct run *run)
{
    struct archive_world *world = run->world;
    bool loses_power = happens(run, POWER, 20);
    strike(run);
    archive_world_commit(world, rng_below(&run->rng, run->is_calm ? 2 : 5));
    if (rng_chance(&run->rng, 1, 3)) archive_model_commit(&world->model);
    world->now += MEMBER_ARCHIVE_INTERVAL;
    if (loses_power) archive_world_tell(world, "the power fails");
    if (loses_power) fs_sim_cut_power_after(world->volume, rng_below(&run->rng, 10));
    world->meddle = loses_power ? NULL : meddle;
    for (struct archive_writer *writer = world->writers; writer < world->writers + world->setup.writers;
         writer++) {
        writer->is_stalled = !run->is_calm && world->now < run->stalls_until[writer->id - 1];
        if (run->is_calm || rng_chance(&run->rng, 1, 6)) archive_writer_start(writer);
        if (!writer->is_running || writer->is_stalled) continue;
        bool is_checked = !loses_power && rng_chance(&run->rng, 1, 20 * world->setup.writers);
        if (is_checked) world->meddle = NULL;
        struct error *error = archive_writer_step(writer);
        if (error != NULL) archive_world_tell(world, "m%d fails: %s", (int)writer->id, error->text);
        error_free(error);
        if (writer->failed_trials > 0 && (run->faults & (POWER | COPIES)) == 0)
            archive_fail("a trial has failed without a cause");
        check_warning(run, writer);
        if (is_checked && (writer->archive != NULL || writer->stepped_at + 10 * MILLISECOND > world->now))
            check_claim(run, writer);
    }
    world->meddle = NULL;
    if (loses_power) fs_sim_crash(world->volume, FS_SIM_RANDOM);
    if (loses_power && rng_chance(&run->rng, 1, 2)) archive_writer_stop(any_writer(run), false);
    if ((run->faults & SHIPPING) != 0 || rng_chance(&run->rng, 1, 10)) watch_files(run);
    if (rng_chance(&run->rng, 1, 30)) check_any_target(run);
    if (rng_chance(&run->rng, 1, 40)) check_window(run);
    if (rng_chance(&run->rng, 1, 10)) check_source(run);
}

static bool is_healthy(const struct run *run, int64_t since)
{
    struct archive_world *world = run->world;
    for (struct archive_writer *writer = world->writers; writer < world->writers + world->setup.writers;
         writer++)
        if (metric_gauge_read(&writer->health.is_restorable) == 0 ||
            metric_gauge_read(&writer->health.fresh_at) <= since)
            return false;
    return true;
}

/* On a larger volume, the changes since the last base grow to several times the size of the database. */
static void outgrow_volume(struct run *run)
{
    struct archive_world *world = run->world;
    fs_sim_set_capacity(world->volume, 0);
    world->model.compacts = true;
    world->model.value_size = 1024;

    for (int i = 0; i < STEPS; i++) {
        archive_world_commit(world, 10);
        archive_model_commit(&world->model);
        world->now += MEMBER_ARCHIVE_INTERVAL;
        for (size_t k = 0; k < world->setup.writers; k++)
            if (world->writers[k].is_running) error_free(archive_writer_step(&world->writers[k]));
    }
    archive_world_set_capacity(world, world->capacity);
}

/* The simulated volume frees a removed file only when its directory is synced. A real one does that by itself. */
static void sync_parent(struct run *run, const char *path, const char *name)
{
    char *folder = fs_parent(path);
    (void)name;
    archive_must(fs_sync_directory(run->world->fs, folder));
    free(folder);
}

/* The volume may have just enough room for a base and a full backup, beside what cannot go. */
static void calm_down(struct run *run)
{
    struct archive_world *world = run->world;
    if ((run->faults & SHIPPING) == 0 && happens(run, SPACE, 4)) outgrow_volume(run);

    for (struct archive_writer *writer = world->writers; writer < world->writers + world->setup.writers;
         writer++) {
        check_lasting_unmount(run, writer);
        if (writer->is_unmounted) archive_writer_toggle_mount(writer);
    }

    int64_t since = world->now;
    run->is_calm = true;
    run->fails_shipping = world->fails_snapshots = false;
    world->model.value_size = 8;
    world->model.compacts = world->model.compacts && rng_chance(&run->rng, 1, 2);
    archive_world_tell(world, "the faults end");
    if (world->capacity != 0) {
        change_litter(run);
        archive_model_commit(&world->model);
        archive_bytes = 0;
        if ((run->faults & RESTORES) == 0) walk_archive(run, "/dir0", add_size);
        uint64_t needed = fs_sim_used(world->volume) - archive_bytes +
                          3 * backup_space_needed(backend_size(world->model.backend));
        if (needed > world->capacity || rng_chance(&run->rng, 1, 2))
            archive_world_set_capacity(world, needed);
    }
    for (int i = 0; !is_healthy(run, since); i++) {
        if (i == CALM_STEPS_MAX) archive_fail("the archive does not become healthy");
        walk_archive(run, "/dir0", sync_parent);
        step(run);
    }
    check_any_target(run);
    check_window(run);
    for (size_t i = 0; i < world->setup.writers; i++) check_filled(run, &world->writers[i]);
    watch_files(run);
}

/* Every eighth seed has volumes that go away, and leaves out the faults whose checks count on the files staying. */
static unsigned draw_faults(struct run *run, uint64_t seed)
{
    unsigned faults = (unsigned)rng_below(&run->rng, ALL_FAULTS + 1);
    if (rng_chance(&run->rng, 1, 2)) faults &= (unsigned)rng_below(&run->rng, ALL_FAULTS + 1);
    return seed % 8 == 7 ? MOUNTS | (faults & (CLOCKS | STOPS | POWER)) : faults;
}

static void run_seed(uint64_t seed, bool tells)
{
    static const int64_t ages[] = {6 * SECOND, 10 * SECOND, DAY};
    struct run *run = running = mem_zalloc(1, sizeof(*run));
    struct archive_setup setup = {0};
    rng_init(&run->rng, seed * 3);
    for (size_t i = 0; i < WORLD_WRITERS_MAX; i++) run->reached[i] = INT64_MAX;
    run->faults = draw_faults(run, seed);
    setup.follows = rng_chance(&run->rng, 1, 4);
    setup.writers = setup.follows || rng_chance(&run->rng, 1, 2) ? 1 : WORLD_WRITERS_MAX;
    setup.shares_directory = (run->faults & SPACE) != 0 || rng_chance(&run->rng, 1, 2);
    setup.policy.age = ages[rng_below(&run->rng, 3)];
    if ((run->faults & MOUNTS) != 0 && rng_chance(&run->rng, 2, 3)) setup.policy.age = DAY;
    setup.policy.bytes_max = rng_chance(&run->rng, 1, 5) ? 60000 : UINT64_MAX;
    setup.policy.awaits_shipping = (run->faults & SHIPPING) != 0;
    run->world = archive_world_new(seed, &setup);
    run->world->tells = tells;
    run->world->model.compacts = rng_chance(&run->rng, (run->faults & MOUNTS) != 0 ? 1 : 3, 4);
    archive_world_tell(run->world, "faults %u, %zu %s, retention %" PRId64 " s", run->faults, setup.writers,
                       setup.follows ? "client" : "members", setup.policy.age / SECOND);
    if ((run->faults & SPACE) != 0)
        archive_world_set_capacity(run->world, (30 + rng_below(&run->rng, 100)) * PAGE);
    if ((run->faults & (NEIGHBOUR | SPACE | COPIES)) == (NEIGHBOUR | SPACE)) add_neighbour(run, seed);
    set_clock(run, run->world->writers, 0);
    for (int i = 0; i < STEPS; i++) step(run);
    calm_down(run);
    check_neighbour(run);
    for (size_t i = 0; i < setup.writers; i++)
        totals.yields += metric_read(&run->world->writers[i].health.yields);
    archive_world_free(run->world);
    clear_files(&run->copy);
    clear_files(&run->finished);
    clear_files(&run->neighbour);
    free(run);
}

int main(int count, char **words)
{
    bool tells = count == 3 && strcmp(words[1], "tell") == 0;
    uint64_t first = count >= 3 ? strtoull(words[1 + tells], NULL, 10) : 1;
    uint64_t seeds = tells ? 1 : count >= 3 ? strtoull(words[2], NULL, 10) : SEEDS_IN_CHECK;
    struct archive_times_totals times = {0};
    for (uint64_t seed = first; seed < first + seeds; seed++) {
        run_seed(seed, tells);
        if (seed % 4 == 1) archive_losses_run(seed, tells);
        if (seed % 2 == 0) archive_times_run(seed, tells, &times);
    }
    printf("%" PRIu64 " times exact, %" PRIu64 " with bounds\n", times.exact, times.bounded);
    printf("%" PRIu64 " seeds: %" PRIu64 " restores exact, %" PRIu64 " with notes, %" PRIu64
           " refused; %" PRIu64 " full backups, %" PRIu64
           " in place of lost files; the archive yielded %" PRIu64 " times, and was filled in %" PRIu64
           " times\n",
           seeds, totals.exact, totals.with_notes, totals.refused, totals.backups, totals.bridges,
           totals.yields, totals.fills);
    /* An archive that refuses or doubts everything would pass all other checks. */
    return seeds >= SEEDS_IN_CHECK && (totals.exact < totals.with_notes || totals.exact < 3 * totals.refused);
}
