#include "tests/sim/archive_world.h"

#include "archive/format/rows.h"
#include "base/memory.h"
#include "member/backup.h"
#include "member/datadir.h"

#include <stdio.h>
#include <stdlib.h>

#define START  (INT64_C(1800000000) * SECOND)
#define OUTPUT "/restored"

void archive_world_tell(const struct archive_world *world, const char *format, ...)
{
    if (!world->tells) return;
    va_list arguments;
    va_start(arguments, format);
    printf("t=%.3f revision %lld: ", (double)(world->now - START) / SECOND,
           (long long)world->model.content.revision);
    vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
}

/* ---- a member ---- */

static bool look(void *context, struct backlog *backlog, struct member_archive_view *view)
{
    struct archive_writer *writer = context;
    struct archive_world *world = writer->world;
    uint64_t size = backend_size(world->model.backend);
    if (world->meddle != NULL) world->meddle(world);
    backlog_take(backlog, &writer->fresh);
    *view = (struct member_archive_view){
        .clock = world->now,
        .time = world->now + writer->skew,
        .is_leader = writer == &world->writers[world->leader],
        .is_current = !writer->is_starting,
        .is_stopping = writer->is_stopping,
        .database = size,
        .reserve = backup_space_needed(size),
    };
    return true;
}

static struct error *read_database(void *context,
                                   struct error *(*read)(const struct backend_reader *, void *), void *job)
{
    struct archive_writer *writer = context;
    if (writer->reader.tx == NULL)
        archive_must(backend_read_begin(writer->world->model.backend, &writer->reader));
    return read(&writer->reader, job);
}

static void end_reading(void *context)
{
    backend_read_end(&((struct archive_writer *)context)->reader);
}

static void remember(void *context, const struct archive_series *series, const struct series_memory *memory)
{
    struct archive_writer *writer = context;
    snprintf(writer->series_path, sizeof(writer->series_path), "%s", series->path);
    writer->memory = *memory;
}

static void has_series(void *context, const struct archive_series *series, const char *why,
                       int64_t lost_after)
{
    struct archive_writer *writer = context;
    archive_world_tell(writer->world, "m%d goes on with %s: %s", (int)writer->id, series->path,
                       why != NULL ? why : "joined");
    writer->begun += why != NULL;
    writer->gaps += lost_after != 0;
}

static void tell(void *context, enum archive_event event, const char *text)
{
    struct archive_writer *writer = context;
    archive_world_tell(writer->world, "m%d: event %d %s", (int)writer->id, (int)event,
                       text != NULL ? text : "");
    writer->failed_trials += event == ARCHIVE_TRIAL_FAILED;
}

static struct dater_view view_of(const struct archive_writer *writer, bool is_published)
{
    int64_t now = writer->world->now;
    return (struct dater_view){now + writer->skew, now, is_published, .has_leader = true};
}

void archive_writer_save_times(struct archive_writer *writer)
{
    buf_clear(&writer->times_file);
    revision_times_write_header(&writer->dater.times, 0, &writer->times_file);
    revision_times_write(&writer->dater.times, 0, &writer->times_file);
    writer->saved_at = writer->world->now;
    writer->saved_revision = revision_times_newest(&writer->dater.times);
}

static void apply_next(struct archive_writer *writer)
{
    const struct archive_model *model = &writer->world->model;
    const struct model_state *state = &model->states[writer->applied];
    int64_t *times = writer->times[writer->applied++];
    struct bytes rest = bytes_of(model->operations.data + state->operations, state->size);
    const struct dater_view view = view_of(writer, false);
    const struct revision_period period =
        revision_dater_stamp(&writer->dater, view, state->content.revision, state->index);
    times[0] = period.earliest;
    times[1] = period.latest;
    if (state->index > writer->log.committed) writer->log = (struct dater_log){state->index, view.now};

    for (struct changes_operation operation; changes_next_operation(&rest, &operation);)
        backlog_add_operation(&writer->fresh, &operation);
    backlog_end_entry(&writer->fresh, &(const struct changes_entry){{state->content.revision, state->index},
                                                                    times[0],
                                                                    .time = times[1]});
}

static struct revision_period period_of(void *context, int64_t revision)
{
    struct archive_writer *writer = context;
    const struct archive_model *model = &writer->world->model;
    size_t i = model->first;
    while (model->states[i].content.revision < revision) i++;
    if (!writer->world->has_real_starts)
        return (struct revision_period){revision, writer->times[i][0], .latest = writer->times[i][1]};

    /* All members read one database, which is ahead of a member that is still replaying. */
    while (writer->applied <= i) apply_next(writer);
    return revision_times_find(&writer->dater.times, revision);
}

void archive_writer_apply(struct archive_writer *writer)
{
    const struct archive_model *model = &writer->world->model;
    const struct dater_view view = view_of(writer, true);
    if (writer->archive == NULL) return;
    if (writer->is_starting && writer->applied < model->count) {
        do apply_next(writer);
        while (writer->applied < model->count && rng_chance(&writer->world->rng, 2, 3));
        return;
    }

    if (writer->is_starting) writer->log.date = view.now; /* an election writes to the log */
    writer->is_starting = false;
    if (writer->applied + 1 == model->count && archive_model_last(model)->time == writer->world->now)
        revision_dater_on_read(&writer->dater, view, view.steady);
    else if (writer->applied < model->count)
        revision_dater_fall_behind(&writer->dater);

    while (writer->applied < model->count) apply_next(writer);
    revision_dater_on_read(&writer->dater, view, view.steady);
}

/* The member's times go through their file, and get one period for a snapshot from the others. */
static void start_dater(struct archive_writer *writer, struct changes_position position)
{
    struct revision_dater *dater = &writer->dater;
    if (!writer->world->has_real_starts) archive_writer_save_times(writer);
    revision_times_deinit(&dater->times);
    *dater = (struct revision_dater){0};
    revision_times_read(&dater->times, 0, buf_bytes(&writer->times_file));

    revision_dater_start(dater, writer->world->has_real_starts ? writer->log : (struct dater_log){0},
                         writer->boot);
    revision_dater_stamp(dater, view_of(writer, false), position.revision, position.index);
}

/* Its database has what it had applied, or a snapshot from the others. */
static void start_member(struct archive_writer *writer, const struct writer_config *config)
{
    struct archive_world *world = writer->world;
    const struct archive_model *model = &world->model;
    archive_model_commit(&world->model);
    if (writer->applied <= model->first) writer->applied = model->first + 1;
    if (rng_chance(&world->rng, 1, 4)) writer->applied = model->count;
    const struct model_state *state = &model->states[writer->applied - 1];
    struct changes_mark mark = {.position = {state->content.revision, state->index}};
    archive_must(backend_read_begin(model->backend, &writer->reader));
    if (mark.position.revision > model->content.compacted)
        archive_must(rows_read_digest(&writer->reader, mark.position.revision, &mark.digest));
    end_reading(writer);
    start_dater(writer, mark.position);
    backlog_begin_at(&writer->fresh, &mark);
    writer->archive = member_archive_new(&(const struct member_archive_config){
        .writer = *config,
        .retention = world->setup.policy,
        .memory = writer->memory,
        .seed = rng_next(&world->rng),
        .member = {look, read_database, end_reading, period_of, remember, has_series, tell, writer},
        .health = &writer->health,
        .has_inline_trials = true,
    });
}

/* ---- either kind ---- */

void archive_writer_start(struct archive_writer *writer)
{
    struct archive_world *world = writer->world;
    if (writer->is_running) return;
    archive_world_tell(world, "m%d starts", (int)writer->id);
    writer->is_running = true;
    writer->health =
        (struct archive_health){.unshipped_losses = metric_read(&writer->health.unshipped_losses),
                                .yields = metric_read(&writer->health.yields)};
    if (world->setup.follows)
        writer->follow = archive_client_new(writer);
    else
        start_member(writer,
                     &(const struct writer_config){world->fs, writer->directory, world->cluster, writer->id,
                                                   .file_age =
                                                       world->setup.policy.awaits_shipping ? SECOND : 0});
}

void archive_writer_stop(struct archive_writer *writer, bool is_orderly)
{
    if (!writer->is_running) return;
    archive_world_tell(writer->world, "m%d %s", (int)writer->id, is_orderly ? "stops" : "is killed");
    writer->is_stopping = true;
    if (is_orderly && writer->archive != NULL) error_free(archive_writer_step(writer));
    if (is_orderly && writer->follow != NULL) client_archive_stop(writer->follow);
    if (writer->archive != NULL) member_archive_free(writer->archive);
    if (writer->follow != NULL) client_archive_free(writer->follow);
    backlog_deinit(&writer->fresh);
    writer->archive = NULL;
    writer->follow = NULL;
    writer->is_running = writer->is_stopping = false;
}

struct error *archive_writer_step(struct archive_writer *writer)
{
    writer->world->now += 1 + (int64_t)rng_below(&writer->world->rng, MILLISECOND);
    archive_writer_apply(writer);
    if (writer->world->has_real_starts &&
        (writer->saved_revision < revision_times_newest(&writer->dater.times) ||
         writer->world->now - writer->saved_at >= DATER_SAVE_INTERVAL))
        archive_writer_save_times(writer);
    return writer->archive != NULL ? member_archive_step(writer->archive) : archive_client_step(writer);
}

/* ---- the world ---- */

struct archive_world *archive_world_new(uint64_t seed, const struct archive_setup *setup)
{
    struct archive_world *world = mem_zalloc(1, sizeof(*world));
    archive_seed = seed;
    world->setup = *setup;
    world->now = START;
    world->cluster = 7;
    rng_init(&world->rng, ~seed);
    archive_model_init(&world->model, seed, START);
    world->volume = fs_sim_new(&(const struct fs_sim_options){.seed = seed});
    world->fs = fs_sim_fs(world->volume);
    for (size_t i = 0; i < setup->writers; i++) {
        struct archive_writer *writer = &world->writers[i];
        writer->world = world;
        writer->id = i + 1;
        writer->boot = 1;
        snprintf(writer->directory, sizeof(writer->directory), "/dir%d",
                 setup->shares_directory ? 0 : (int)(i % 10));
        archive_must(datadir_make_folder(world->fs, writer->directory));
        archive_writer_start(writer);
    }
    return world;
}

void archive_world_free(struct archive_world *world)
{
    for (size_t i = 0; i < world->setup.writers; i++) archive_writer_stop(&world->writers[i], false);
    for (size_t i = 0; i < world->setup.writers; i++) {
        revision_times_deinit(&world->writers[i].dater.times);
        buf_deinit(&world->writers[i].times_file);
    }
    archive_model_deinit(&world->model);
    fs_sim_free(world->volume);
    free(world);
}

void archive_world_commit(struct archive_world *world, uint64_t entries)
{
    for (; entries > 0; entries--) {
        archive_model_apply(&world->model, world->now += MILLISECOND);
        for (size_t i = 0; i < world->setup.writers; i++)
            if (world->writers[i].applied + 1 == world->model.count && !world->writers[i].is_stalled)
                archive_writer_apply(&world->writers[i]);
    }
}

void archive_world_pass(struct archive_world *world, int steps, uint64_t entries)
{
    for (; steps > 0; steps--) {
        archive_world_commit(world, entries);
        archive_model_commit(&world->model);
        world->now += MEMBER_ARCHIVE_INTERVAL;
        for (size_t i = 0; i < world->setup.writers; i++)
            if (world->writers[i].is_running) archive_must(archive_writer_step(&world->writers[i]));
    }
}

void archive_writer_toggle_mount(struct archive_writer *writer)
{
    struct archive_world *world = writer->world;
    bool mounts = writer->is_unmounted;
    char *volume = mem_printf("%s.volume", writer->directory),
         *disk = mem_printf("%s.disk", writer->directory);
    archive_world_tell(world, "%s is %s", writer->directory, mounts ? "mounted" : "unmounted");
    archive_must(datadir_make_folder(world->fs, mounts ? volume : disk));
    archive_must(fs_rename(world->fs, writer->directory, mounts ? disk : volume));
    archive_must(fs_rename(world->fs, mounts ? volume : disk, writer->directory));
    archive_must(fs_sync_directory(world->fs, "/"));

    for (struct archive_writer *each = world->writers; each < world->writers + world->setup.writers; each++)
        if (strcmp(each->directory, writer->directory) == 0) each->is_unmounted = !mounts;
    free(volume);
    free(disk);
}

void archive_world_set_capacity(struct archive_world *world, uint64_t capacity)
{
    fs_sim_set_capacity(world->volume, world->capacity = capacity);
}

struct error *archive_world_restore(struct archive_world *world, const char *directories,
                                    struct archive_target target, struct archive_result *result,
                                    struct buf *database)
{
    struct arena *arena = arena_new();
    const struct archive_restore restore = {archive_place_of(world->fs, directories, arena), target, OUTPUT,
                                            .purpose = ARCHIVE_FOR_TRIAL};
    fs_sim_set_capacity(world->volume, 0);
    struct error *error = archive_restore(&restore, arena, &result->restored);
    if (error == NULL) {
        archive_world_tell(world, "%s gives %s", directories, point_text(result->restored.point).text);
        for (size_t i = 0; i < result->restored.notes.count; i++)
            archive_world_tell(world, "  note: %s", result->restored.notes.texts[i]);
        result->content = model_content_of_file(world->fs, OUTPUT);
        if (database != NULL) archive_must(fs_read_file(world->fs, OUTPUT, MODEL_MAP_SIZE, database));
        archive_must(fs_remove(world->fs, OUTPUT));
        archive_must(fs_sync_directory(world->fs, "/"));
    } else {
        archive_world_tell(world, "%s refuses: %s", directories, error->text);
    }
    fs_sim_set_capacity(world->volume, world->capacity);
    arena_free(arena);
    return error;
}
