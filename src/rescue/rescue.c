#include "rescue/rescue.h"

#include "base/array.h"
#include "fs/files.h"
#include "rescue/mend.h"
#include "rescue/password_resets.h"
#include "rescue/replay.h"
#include "rescue/selection.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* If a replay differs from a damaged state in more rows than this, they have different histories. */
enum { DAMAGED_ROWS_MAX = 8 };

static const struct state empty_state = {.proof = STATE_PROVEN, .revision = 1};

struct rebuild {
    const struct rescue_options *options;
    const char *path;
    struct rescue_outcome *outcome;
    struct arena *arena;
    struct loss_tracker tracker;
    struct selection selection;
    const struct state *newest; /* the database state with the highest raft index; NULL: there is none */
    uint64_t until;             /* the last entry that may be applied */
    /* The results of the exact replay and of build_rewound, which donate rows to a damaged state. Their files
     * may be unlinked already. */
    struct state_file reference, rewound;
};

static struct replay replay_of(struct rebuild *rebuild, uint64_t until)
{
    return (struct replay){.options = rebuild->options,
                           .entries = &rebuild->selection.entries,
                           .path = rebuild->path,
                           .until = until < rebuild->until ? until : rebuild->until};
}

static struct error *write_state(const struct rebuild *rebuild, const struct state *state)
{
    const struct backend_options options = replay_backend_options(rebuild->options);
    return state_write(state, rebuild->options->fs, rebuild->path, &options);
}

static void copy_results(struct rescue_outcome *outcome, const struct replay *replay)
{
    outcome->index = replay->index;
    outcome->revision = replay->revision;
    outcome->key_count = replay->key_count;
    outcome->replayed += replay->applied;
}

static uint64_t reach_of(const struct rebuild *rebuild, const struct state *state)
{
    return salvaged_reach(&rebuild->selection.entries, state->index);
}

/* ---- exact replay ---- */

/* Chooses the intact database that the log can bring furthest. On a tie, it prefers a verified one, then one of the
 * leading source, then the shorter replay. */
static const struct state *choose_base(const struct rebuild *rebuild, const bool *is_rejected)
{
    const struct selection *selection = &rebuild->selection;
    const struct state *best = NULL;
    uint64_t best_reach = 0;
    int best_rank = 0;
    for (size_t i = 0; i <= selection->states.count; i++) {
        bool is_empty = i == selection->states.count;
        const struct state *state = is_empty ? &empty_state : &selection->states.items[i];
        uint64_t reach = reach_of(rebuild, state);
        if (is_rejected[i] || !state_is_whole(state)) continue;
        if (is_empty && (!selection->begins_empty || reach == 0)) continue;
        int rank = 2 * (state->proof == STATE_PROVEN) + (is_empty || i < selection->own_states);
        bool is_better = reach != best_reach ? reach > best_reach
                         : rank != best_rank ? rank > best_rank
                                             : best != NULL && state->index > best->index;
        if (best != NULL && !is_better) continue;
        best = state;
        best_reach = reach;
        best_rank = rank;
    }
    return best;
}

/* Applies the entries that follow a whole state without a gap. */
static struct error *replay_exactly(struct rebuild *rebuild, const struct state *base, struct replay *replay)
{
    const struct selection *selection = &rebuild->selection;
    assert(state_is_whole(base) || base->proof == STATE_PROVEN);
    *replay = replay_of(rebuild, reach_of(rebuild, base));
    replay->noted_index = rebuild->newest == NULL ? 0 : rebuild->newest->index;
    replay->is_read_only = rebuild->options->is_trial && base == rebuild->newest &&
                           base == &selection->states.items[0] && base->is_current &&
                           selection->loose.count == 0 &&
                           replay->until >= salvaged_last_index(&selection->entries);
    if (replay->is_read_only)
        replay->path = base->path;
    else
        TRY(write_state(rebuild, base));
    return replay_run(replay);
}

static struct error *read_back(struct rebuild *rebuild, struct state_file *file)
{
    state_file_deinit(file);
    return state_file_read(rebuild->options->fs, rebuild->path, rebuild->arena, file);
}

/* Returns the revision of the newest put. A put stores its revision twice, unlike a deletion, so damage cannot change it
 * unnoticed. */
static int64_t last_put_revision(const struct state *state)
{
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    for (size_t i = rows->count; i > 0; i--) {
        int64_t revision = state_row_change(&rows->items[i - 1]).key_value.modified;
        if (revision != 0) return revision;
    }
    return 0;
}

/* Whether the replay agrees with the newest database. etcd's databases have no checksum, so the log wins if a few rows
 * are altered. If the database has other changes, the replay is wrong. */
static bool fits_newest(struct rebuild *rebuild, const struct replay *replay)
{
    const struct state *newest = rebuild->newest;
    const struct state_difference difference = state_compare(&rebuild->reference.states[0], newest);
    if (difference.altered + difference.foreign > DAMAGED_ROWS_MAX) return false;
    if (replay->index < newest->index) return true;
    if (newest->proof != STATE_DISPROVEN && replay->revision < last_put_revision(newest)) return false;
    if (!state_is_whole(newest)) return true;
    bool has_other_end = replay->noted_revision != 0 && replay->noted_revision != newest->revision;
    bool is_compacted_alike =
        !newest->is_compacting && rebuild->reference.states[0].compacted == newest->compacted;
    bool has_other_rows = difference.only_in_a > 0 || (is_compacted_alike && difference.only_in_b > 0);
    if (difference.altered + difference.foreign == 0 && !has_other_end && !has_other_rows) return true;
    if (difference.foreign > 1 || newest->proof == STATE_PROVEN) return false;
    rebuild->outcome->disproved = newest->path;
    loss_tracker_note(&rebuild->tracker,
                      "%s differs from the log. The log has checksums, so it takes precedence.",
                      newest->path);
    return true;
}

/* Builds the furthest exact state, and sets *base to the state it started from, or NULL if there is none.
 * Unless *base is the newest state, the result is also read into rebuild->reference. */
static struct error *build_reference(struct rebuild *rebuild, const struct state **base,
                                     struct replay *replay)
{
    const struct selection *selection = &rebuild->selection;
    bool *is_rejected = arena_zalloc(rebuild->arena, (selection->states.count + 1) * sizeof(bool));
    while ((*base = choose_base(rebuild, is_rejected)) != NULL) {
        struct error *error = replay_exactly(rebuild, *base, replay);
        bool is_bad_base = error_is(error, ERROR_CORRUPT) && (*base)->proof != STATE_PROVEN;
        if (error != NULL && !is_bad_base) return error;
        if (is_bad_base) rebuild->outcome->disproved = (*base)->path;
        error_free(error);
        if (!is_bad_base && (rebuild->newest == NULL || *base == rebuild->newest)) return NULL;
        if (!is_bad_base) TRY(read_back(rebuild, &rebuild->reference));
        if (!is_bad_base && fits_newest(rebuild, replay)) return NULL;
        state_file_deinit(&rebuild->reference);
        is_rejected[*base == &empty_state ? selection->states.count
                                          : (size_t)(*base - selection->states.items)] = true;
    }
    return NULL;
}

/* Whether the replay got as far as the newest state. An unverified state's index may itself be damaged, so
 * reaching its revision and the end of the log is enough. */
static bool reaches_newest(const struct rebuild *rebuild, const struct replay *replay)
{
    const struct state *newest = rebuild->newest;
    if (newest == NULL || replay->index >= newest->index || replay->index == rebuild->until) return true;
    return newest->proof != STATE_PROVEN && replay->revision >= newest->revision &&
           replay->index >= salvaged_last_index(&rebuild->selection.entries);
}

/* ---- mending a damaged state with rows from other sources ---- */

/* Finds a revision and an index to rewind to: the log must be complete after it, and the state must have all earlier rows
 * that later entries can have seen. Returns false if there is none. */
static bool find_rewind_point(struct rebuild *rebuild, const struct state *state, struct state *moment)
{
    const struct selection *selection = &rebuild->selection;
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    moment->index = selection->entries.restored_index;
    moment->revision = selection->leading->origin;
    if (moment->index > 0 && moment->revision > 0 && moment->revision >= state->compacted &&
        reach_of(rebuild, moment) >= state->index)
        return true;
    uint64_t gap = 0; /* the log has a gap after this index, so a usable moment must be later */
    for (size_t i = 0; i < rows->count; i++) {
        const struct state_change change = state_row_change(&rows->items[i]);
        if (change.is_deletion || change.revision.main < state->compacted) continue;
        struct write_span span = writes_find_put(selection_writes(&rebuild->selection), change.key_value.key,
                                                 change.key_value.value);
        if (span.first <= gap || span.first != span.last || span.first > state->index) continue;
        moment->index = span.first;
        moment->revision = change.revision.main;
        gap = reach_of(rebuild, moment);
        if (gap >= state->index) return true;
    }
    return false;
}

/* Rewinds the damaged state to where the log begins, and applies the log again. Leases and users cannot be rewound, so
 * the result only donates rows, and only if it also reproduces the surviving ones. */
static struct error *build_rewound(struct rebuild *rebuild, const struct state *damaged)
{
    struct state moment = {0};
    if (damaged->caveat != NULL || !find_rewind_point(rebuild, damaged, &moment)) return NULL;
    struct state_rows *rows = &moment.buckets[BUCKET_KEY];
    *rows = damaged->buckets[BUCKET_KEY];
    while (rows->count > 0 && state_row_change(&rows->items[rows->count - 1]).revision.main > moment.revision)
        rows->count--;
    const struct state_change mark = {.revision = {moment.revision, MVCC_SUB_MAX}};
    struct state start;
    state_copy(&start, &moment);

    /* Add an empty row to set the store's revision, since that revision's real rows may be lost. */
    const struct state_row row = state_row_of(&mark, 0, rebuild->arena);
    ARRAY_ADD(start.buckets[BUCKET_KEY].items, start.buckets[BUCKET_KEY].count, row);
    struct error *error = write_state(rebuild, &start);
    state_deinit(&start);

    struct replay replay = replay_of(rebuild, 0);
    replay.until = damaged->index;
    replay.writes = selection_writes(&rebuild->selection);
    replay.keeps_rows = true;
    if (error == NULL) error = replay_run(&replay);
    if (error == NULL) error = read_back(rebuild, &rebuild->rewound);
    if (error != NULL) return error;

    struct state_rows *made = &rebuild->rewound.states[0].buckets[BUCKET_KEY];
    made->count -= rows->count + 1;
    memmove(made->items, made->items + rows->count + 1, made->count * sizeof(made->items[0]));
    const struct state_difference difference = state_compare(&rebuild->rewound.states[0], damaged);
    if (difference.altered + difference.foreign > 2) state_file_deinit(&rebuild->rewound);
    return NULL;
}

struct donors {
    struct mend_donor *items;
    size_t count;
};

static void add_donor(struct donors *donors, const struct state *state, bool donates_all)
{
    const struct mend_donor donor = {&state->buckets[BUCKET_KEY], donates_all ? state : NULL};
    ARRAY_ADD(donors->items, donors->count, donor);
}

static void mend(struct rebuild *rebuild, const struct state *damaged, struct state *mended)
{
    const struct selection *selection = &rebuild->selection;
    struct donors donors = {0};
    if (rebuild->reference.state_count > 0) add_donor(&donors, &rebuild->reference.states[0], true);
    for (size_t i = 0; i < selection->states.count; i++)
        if (&selection->states.items[i] != damaged) add_donor(&donors, &selection->states.items[i], true);
    for (size_t i = 0; i < selection->loose.count; i++)
        ARRAY_ADD(donors.items, donors.count, ((struct mend_donor){.keys = selection->loose.items[i]}));
    if (rebuild->rewound.state_count > 0) add_donor(&donors, &rebuild->rewound.states[0], false);
    const struct mending mending = {
        .damaged = damaged,
        .donors = donors.items,
        .donor_count = donors.count,
        .is_end_donated = rebuild->rewound.state_count > 0,
        .writes = selection_writes(&rebuild->selection),
        .unbroken_from = salvaged_reach_back(&selection->entries, damaged->index),
        .arena = rebuild->arena,
        .tracker = &rebuild->tracker,
    };
    mend_state(&mending, mended);
    free(donors.items);
}

static struct error *write_mended(struct rebuild *rebuild, const struct state *damaged, struct replay *replay)
{
    struct state mended;
    mend(rebuild, damaged, &mended);
    rebuild->outcome->base = damaged->path;
    rebuild->outcome->is_exact = mended.proof == STATE_PROVEN;
    *replay = (struct replay){.index = mended.index};
    if (damaged->caveat != NULL) loss_tracker_note(&rebuild->tracker, "%s", damaged->caveat);
    struct error *error = NULL;
    if (mended.proof == STATE_PROVEN)
        error = replay_exactly(rebuild, &mended, replay);
    else if (!rebuild->options->is_repair)
        error = write_state(rebuild, &mended);
    state_deinit(&mended);
    return error;
}

/* ---- rows from loose pages, which no database tree refers to ---- */

/* The rows of a damaged file that are newer than `revision`, or NULL. */
static const struct state_rows *find_later_rows(const struct selection *selection, int64_t revision)
{
    for (size_t i = 0; i < selection->loose.count; i++)
        for (size_t k = 0; k < selection->loose.items[i]->count; k++)
            if ((int64_t)be64_get(selection->loose.items[i]->items[k].data) > revision)
                return selection->loose.items[i];
    return NULL;
}

/* Mends `base` with newer rows from loose pages. It is unknown how far those rows should go, so `base` is
 * treated as having lost its end. */
static struct error *add_later_rows(struct rebuild *rebuild, const struct state *base,
                                    const struct state_rows *later, struct replay *replay)
{
    struct state_hole end = {.after = {base->revision, MVCC_SUB_MAX}, .before = STATE_END};
    struct state damaged = *base;
    const struct state_rows *rows = &base->buckets[BUCKET_KEY];
    if (rows->count > 0) end.after = state_row_change(&rows->items[rows->count - 1]).revision;

    damaged.holes = (struct state_holes){&end, 1};
    damaged.has_checksum = false;
    rebuild->tracker.has_lost_leases = rebuild->tracker.has_lost_rules = true;
    damaged.path = rebuild->outcome->base;
    for (size_t i = 0; i < later->count; i++) {
        const struct mvcc_key_value row = state_row_change(&later->items[i]).key_value;
        uint64_t index = writes_find_put(selection_writes(&rebuild->selection), row.key, row.value).first;
        if (index > damaged.index) damaged.index = index;
    }
    loss_tracker_note(&rebuild->tracker,
                      "Keys after revision %" PRId64
                      " were salvaged from individual pages. Leases and users from "
                      "that time may be missing, and authentication may be off.",
                      base->revision);
    return write_mended(rebuild, &damaged, replay);
}

/* ---- building the result ---- */

static const struct state *find_newest(const struct selection *selection)
{
    const struct state *newest = NULL;
    for (size_t i = 0; i < selection->states.count; i++) {
        const struct state *state = &selection->states.items[i];
        if (state->is_incomplete[BUCKET_META] && state->index == 0) continue;
        if (newest == NULL || state->index > newest->index ||
            (state->index == newest->index && state_is_whole(state) && !state_is_whole(newest)))
            newest = state;
    }
    return newest;
}

/* Writes the best state to rebuild->path, and its position to *replay. */
static struct error *build_state(struct rebuild *rebuild, struct replay *replay)
{
    struct rescue_outcome *outcome = rebuild->outcome;
    const struct selection *selection = &rebuild->selection;
    const struct state *base;
    TRY(build_reference(rebuild, &base, replay));
    if (rebuild->newest != NULL && (base == NULL || !reaches_newest(rebuild, replay))) {
        TRY(build_rewound(rebuild, rebuild->newest));
        return write_mended(rebuild, rebuild->newest, replay);
    }

    outcome->is_exact = base != NULL;
    outcome->base = base == NULL ? NULL : base->path;
    if (base == NULL) *replay = (struct replay){.revision = 1};
    bool is_at_end = base != NULL && selection->leading->log.has_sound_end &&
                     replay->index >= salvaged_last_index(&selection->entries);
    const struct state_rows *later =
        is_at_end || rebuild->options->is_repair ? NULL : find_later_rows(selection, replay->revision);
    if (later != NULL && base != NULL) TRY(read_back(rebuild, &rebuild->reference));
    if (later != NULL)
        return add_later_rows(rebuild, base == NULL ? &empty_state : &rebuild->reference.states[0], later,
                              replay);
    if (base != NULL) return NULL;
    if (selection->entries.count == 0)
        return error_new(ERROR_NOT_FOUND, "nothing in %s can be read: restore a backup",
                         selection->leading->path);

    if (!selection->begins_empty) {
        int64_t origin = selection->leading->origin;
        loss_tracker_add_loss(&rebuild->tracker, RESCUE_LOST_REVISIONS, 2, origin > 1 ? (uint64_t)origin : 0);
        loss_tracker_note(&rebuild->tracker,
                          "The cluster began with a restored snapshot, whose keys, leases and users "
                          "are missing. Give that snapshot, or a later one, as another source.");
        rebuild->tracker.follows_gap = rebuild->tracker.has_lost_leases = true;
    }
    return write_state(rebuild, &empty_state);
}

/* Builds the best result from the logs, and from the databases whose raft index is known. */
static struct error *build_placed(struct rebuild *rebuild)
{
    const struct rescue_options *options = rebuild->options;
    const struct selection *selection = &rebuild->selection;
    struct rescue_outcome *outcome = rebuild->outcome;
    uint64_t last = salvaged_last_index(&selection->entries);
    struct replay replay;
    rebuild->newest = find_newest(selection);
    rebuild->until = options->is_repair ? selection->entries.commit : UINT64_MAX;
    TRY(build_state(rebuild, &replay));
    copy_results(outcome, &replay);
    state_file_deinit(&rebuild->reference); /* release its lock on rebuild->path */
    if (replay.index < last && replay.index < rebuild->until) outcome->is_exact = false;
    if (!outcome->is_exact && options->is_repair) return NULL;

    if (!outcome->is_exact) {
        replay = replay_of(rebuild, last);
        replay.writes = selection_writes(&rebuild->selection);
        replay.tracker = &rebuild->tracker;
        TRY(replay_run(&replay));
        copy_results(outcome, &replay);
    }
    if (selection->entries.commit > outcome->index)
        loss_tracker_add_loss(&rebuild->tracker, RESCUE_LOST_ENTRIES, outcome->index + 1, 0);

    /* If a backup is ahead of the logs, the logs are old copies, and cannot show that the result is the
     * latest. */
    outcome->is_latest = selection->has_last_entry && outcome->index == last;
    return NULL;
}

/* Replaces the result by the state that has no raft index. No entry can be applied to that state, but its
 * keys are exact. Drops the notes about the previous result. */
static struct error *use_unplaced(struct rebuild *rebuild, size_t notes)
{
    const struct state *state = rebuild->selection.unplaced;
    struct rescue_outcome *outcome = rebuild->outcome;
    struct replay replay = replay_of(rebuild, 0);
    assert(state->is_unplaced && notes <= outcome->notes.count);
    outcome->losses.count = outcome->keys.count = outcome->replayed = 0;
    outcome->notes.count = notes;
    outcome->base = state->path;
    outcome->is_exact = true;
    outcome->is_latest = false;
    TRY(write_state(rebuild, state));
    TRY(replay_run(&replay));
    copy_results(outcome, &replay);
    return NULL;
}

static struct error *build(struct rebuild *rebuild)
{
    const struct rescue_options *options = rebuild->options;
    const struct selection *selection = &rebuild->selection;
    const struct rescue_outcome *outcome = rebuild->outcome;
    size_t alarms = 0, notes = outcome->notes.count;
    if (selection->unplaced == NULL || selection->states.count > 0 || selection->entries.count > 0)
        TRY(build_placed(rebuild));
    if (!outcome->is_exact && options->is_repair) return NULL;
    if (selection->unplaced != NULL && selection->unplaced->revision >= outcome->revision + outcome->is_exact)
        TRY(use_unplaced(rebuild, notes));
    if (options->is_trial) return NULL;
    assert(outcome->is_exact || !options->is_repair); /* a member never goes on with guessed data */
    if (!options->is_repair) TRY(replay_drop_alarms(options, rebuild->path, &alarms));
    if (alarms > 0) loss_tracker_note(&rebuild->tracker, "The alarms of the former members were dropped.");
    return fs_sync_file(options->fs, rebuild->path);
}

struct error *rescue_build(const struct rescue_options *options, struct rescue_source *const *sources,
                           size_t count, const char *path, struct rescue_outcome *outcome)
{
    assert(count > 0);
    for (size_t i = 0; i < count; i++) /* `path` is overwritten, and a source must never be */
        for (size_t k = 0; k < sources[i]->files.count; k++)
            assert(strcmp(sources[i]->files.items[k]->path, path) != 0);

    struct rebuild rebuild = {.options = options,
                              .path = path,
                              .outcome = outcome,
                              .arena = arena_new(),
                              .tracker.outcome = outcome};
    *outcome = (struct rescue_outcome){.arena = arena_new()};
    struct error *error = selection_init(&rebuild.selection, sources, count, &rebuild.tracker);
    if (error == NULL) error = build(&rebuild);
    bool has_result = !options->is_trial && (outcome->is_exact || !options->is_repair);
    for (size_t i = 0; i < count && error == NULL && has_result; i++)
        if (sources[i]->is_directory)
            error = password_resets_repeat(options->fs, sources[i]->member_folder, path, options->map_size);
    state_file_deinit(&rebuild.reference);
    state_file_deinit(&rebuild.rewound);
    selection_deinit(&rebuild.selection);
    loss_tracker_deinit(&rebuild.tracker);
    arena_free(rebuild.arena);
    if (error != NULL || options->is_trial) error_free(fs_remove_tree(options->fs, path));
    return error;
}

void rescue_outcome_deinit(struct rescue_outcome *outcome)
{
    free(outcome->keys.items);
    arena_free(outcome->arena);
    *outcome = (struct rescue_outcome){0};
}

enum rescue_verdict rescue_judge(const struct rescue_source *source, const struct rescue_outcome *outcome)
{
    if (outcome->disproved != NULL) return RESCUE_NEEDED;
    if (!source->is_directory)
        return source->parts.items[0].condition == RESCUE_INTACT && source->files.items[0]->fault == NULL
                   ? RESCUE_USABLE
                   : RESCUE_NEEDED;
    if (source->log_refusal != NULL) return RESCUE_NEEDED;
    if (source->has_usable_database) return source->fence != NULL ? RESCUE_FENCED : RESCUE_USABLE;
    bool would_try =
        source->fence == NULL && !source->lacks_volume && !source->hides_damage && !source->has_old_database;
    return would_try && outcome->is_exact ? RESCUE_REPAIRABLE : RESCUE_NEEDED;
}
