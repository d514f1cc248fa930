#include "rescue/selection.h"

#include "base/array.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* A damaged region alters the rows at its two ends. More differences than this mean another history. */
enum { DAMAGED_ROWS_MAX = 4 };

const struct writes *selection_writes(struct selection *selection)
{
    if (selection->writes.arena == NULL)
        writes_init(&selection->writes, &selection->entries, selection->leading->origin);
    return &selection->writes;
}

/* ---- comparing the sources' logs ---- */

static int64_t revision_of(const struct rescue_source *source)
{
    int64_t revision = 0;
    for (size_t i = 0; i < source->parts.count; i++)
        if (source->parts.items[i].revision > revision) revision = source->parts.items[i].revision;
    return revision;
}

static const struct rescue_source *find_leading(struct rescue_source *const *sources, size_t count)
{
    const struct rescue_source *leading = sources[0];
    for (size_t i = 1; i < count; i++) {
        bool is_not_behind = !rescue_source_is_further(leading, sources[i]);
        if (rescue_source_is_further(sources[i], leading) ||
            (is_not_behind && revision_of(sources[i]) > revision_of(leading)))
            leading = sources[i];
    }
    return leading;
}

static struct error *check_cluster(const struct rescue_source *leading, const struct rescue_source *other)
{
    uint64_t id = leading->log.cluster_id, other_id = other->log.cluster_id;
    if (id == 0 || other_id == 0 || id == other_id) return NULL;
    bool is_any_restored = leading->log.entries.restored_index > 0 || other->log.entries.restored_index > 0;
    return error_new(ERROR_INVALID,
                     "%s is from cluster %" PRIx64 ", but %s from cluster %" PRIx64 ": leave one out%s",
                     leading->path, id, other->path, other_id,
                     is_any_restored
                         ? ". If one was rescued from the other, repeat that rescue into a new directory, "
                           "and give its member/snap/db in place of the older one"
                         : "");
}

static bool has_whole_end(const struct rescue_source *source)
{
    uint64_t last = salvaged_last_index(&source->log.entries);
    for (size_t i = 0; i < source->files.count; i++)
        if (source->files.items[i]->state_count > 0 && source->files.items[i]->states[0].index > last)
            return false;
    return source->log.has_sound_end && source->snap_index <= last;
}

/* Whether the logs of at least half the voters have an intact end. Every acknowledged entry is on a majority,
 * so one of these logs must have it. */
static bool has_enough_logs(struct rescue_source *const *sources, size_t count)
{
    size_t logs = 0, voters = 0;
    for (size_t i = 0; i < count; i++) {
        size_t first = 0;
        if (sources[i]->voters > voters) voters = sources[i]->voters;
        while (sources[first]->log.member_id != sources[i]->log.member_id) first++;
        logs += first == i && has_whole_end(sources[i]);
    }
    return voters > 0 && logs >= (voters + 1) / 2;
}

/* ---- deciding which database states belong to the leading source's history ---- */

static bool lists_member(const struct state *state, struct bytes id)
{
    return state_find(&state->buckets[BUCKET_MEMBERS], id) != NULL ||
           state_find(&state->buckets[BUCKET_MEMBERS_REMOVED], id) != NULL;
}

static bool shares_member(const struct selection *selection, const struct state *state)
{
    char id[sizeof(uint64_t) * 2 + 1];
    snprintf(id, sizeof(id), "%" PRIx64, selection->leading->log.member_id);
    if (lists_member(state, bytes_from_string(id))) return true;
    const struct state_rows *members = &state->buckets[BUCKET_MEMBERS];
    for (size_t i = 0; i < selection->own_states; i++)
        for (size_t k = 0; k < members->count; k++)
            if (lists_member(&selection->states.items[i], state_row_key(&members->items[k]))) return true;
    return false;
}

static bool has_other_rows(const struct selection *selection, const struct state *state)
{
    for (size_t i = 0; i < selection->own_states; i++) {
        const struct state *own = &selection->states.items[i];
        struct state_difference difference = state_compare(own, state);
        bool are_proven = own->proof == STATE_PROVEN && state->proof == STATE_PROVEN;
        if (difference.altered + difference.foreign > (are_proven ? 0 : DAMAGED_ROWS_MAX)) return true;
    }
    return false;
}

/* Whether the log has an unconditional put at or before `index`. */
static bool has_put(struct selection *selection, uint64_t index)
{
    const struct writes *writes = selection_writes(selection);
    for (size_t i = 0; i < writes->count && writes->items[i].index <= index; i++)
        if (writes->items[i].kind == WRITE_PUT && writes->items[i].condition == WRITE_ALWAYS) return true;
    return false;
}

/* Whether the cluster was restored from this state. Its raft index is then that of the former cluster. */
static bool is_origin(struct selection *selection, const struct state *state)
{
    const struct salvaged_entry *entry = salvaged_find(&selection->entries, state->index);
    if (selection->entries.restored_index == 0 || state->revision != selection->leading->origin) return false;
    return entry == NULL || entry->term != state->term || !shares_member(selection, state) ||
           has_put(selection, state->index);
}

/* Returns a copy of a state from before the last restore, changed as a restore with a bumped revision would
 * have changed it. This is a guess, which only another state's checksum can confirm. */
static struct state raise_to_origin(const struct selection *selection, const struct state *state,
                                    struct arena *arena)
{
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    const struct state_change mark = {.revision.main = selection->leading->origin};
    struct state raised = *state;
    struct state_row *items = arena_alloc(arena, (rows->count + 1) * sizeof(*items));
    struct state_hole *hole = arena_alloc(arena, sizeof(*hole));

    if (rows->count > 0) memcpy(items, rows->items, rows->count * sizeof(*items));
    items[rows->count] = state_row_of(&mark, 0, arena);
    *hole = (struct state_hole){.after = {state->revision + 1, 0}, .before = mark.revision};
    raised.buckets[BUCKET_KEY] = (struct state_rows){items, rows->count + 1};
    raised.holes = (struct state_holes){hole, 1};
    raised.index = selection->entries.restored_index;
    raised.term = CLUSTER_FIRST_TERM;
    raised.revision = mark.revision.main;
    raised.compacted = 0;
    raised.has_checksum = false;
    raised.proof = STATE_UNCHECKED;
    raised.fault = "it is older than the last restore";
    raised.caveat =
        arena_printf(arena,
                     "%s is older than the last restore. If the cluster was restored from this very file, "
                     "with a bumped revision, the revisions reported as lost never existed.",
                     state->path);
    return raised;
}

/* The entries that may have made the newest put of a state. */
static struct write_span find_newest_put(struct selection *selection, const struct state *state)
{
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    for (size_t i = rows->count; i > 0; i--) {
        const struct state_change change = state_row_change(&rows->items[i - 1]);
        if (!change.is_deletion && change.key_value.key.size > 0)
            return writes_find_put(selection_writes(selection), change.key_value.key, change.key_value.value);
    }
    return (struct write_span){0};
}

/* Whether the state's first put after the cluster's beginning is missing in a log that must have it. */
static bool first_put_is_not_logged(struct selection *selection, const struct state *state)
{
    const struct salvaged_entries *entries = &selection->entries;
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    int64_t origin = selection->begins_empty ? 1 : selection->leading->origin;
    if (origin == 0 || entries->count == 0 ||
        salvaged_reach(entries, entries->restored_index) < salvaged_last_index(entries))
        return false;
    const struct writes *writes = selection_writes(selection);
    for (size_t i = 0; i < rows->count; i++) {
        const struct state_change change = state_row_change(&rows->items[i]);
        if (change.revision.main > writes->revision) break;
        if (change.revision.main > origin && !change.is_deletion && change.key_value.key.size > 0)
            return writes_find_put(writes, change.key_value.key, change.key_value.value).first == 0;
    }
    return false;
}

/* Why the state is not from the history of the leading source; NULL if it is. */
static const char *find_misfit(struct selection *selection, const struct state *state)
{
    const struct salvaged_entries *entries = &selection->entries;
    const struct salvaged_entry *entry = salvaged_find(entries, state->index);
    struct write_span span = find_newest_put(selection, state);
    bool is_logged = span.first != 0 && span.first <= state->index;
    bool is_all_logged = selection->begins_empty && salvaged_reach(entries, 0) >= state->index;
    if (has_other_rows(selection, state)) return "it has different changes at the same revisions";
    if (state->revision < selection->leading->origin) return "it is older than the last restore";
    if (entry != NULL && state->term != 0 && entry->term != state->term)
        return "the log has different entries";
    if (is_all_logged && !is_logged && state->buckets[BUCKET_KEY].count > 1)
        return "the log has different entries";
    /* A restore resets the raft index, so a backup from before the restore only seems to be ahead of the
     * log. */
    if (state->index > salvaged_last_index(entries) && state_is_whole(state) &&
        first_put_is_not_logged(selection, state))
        return "the log has different entries";
    return is_logged || shares_member(selection, state) ? NULL : "it is from another cluster";
}

static bool is_ahead_of_restored_log(const struct selection *selection, const struct state *state)
{
    return !selection->begins_empty && selection->leading->log.has_sound_end && !state->is_unplaced &&
           state->index > salvaged_last_index(&selection->entries);
}

static void add_unplaced(struct selection *selection, const struct state *state)
{
    ARRAY_ADD(selection->loose.items, selection->loose.count, &state->buckets[BUCKET_KEY]);
    if (selection->unplaced == NULL || state->revision > selection->unplaced->revision)
        selection->unplaced = state;
}

static void add_file(struct selection *selection, const struct state_file *file, bool is_own,
                     struct loss_tracker *tracker)
{
    for (size_t i = 0; i < file->state_count; i++) {
        struct state state = file->states[i];
        /* the state's index is unknown, so any entry may have made its rows */
        if (state.is_unplaced) state.index = UINT64_MAX;
        if (!is_own && i == 0 && is_origin(selection, &state) && !has_other_rows(selection, &state)) {
            state.index = selection->entries.restored_index;
            state.term = CLUSTER_FIRST_TERM;
            ARRAY_ADD(selection->states.items, selection->states.count, state);
            return;
        }
        if (!is_own && i == 0 && selection->entries.restored_index > 0 && state_is_whole(&state) &&
            state.revision + 1 < selection->leading->origin && !has_other_rows(selection, &state)) {
            state = raise_to_origin(selection, &state, tracker->outcome->arena);
            ARRAY_ADD(selection->states.items, selection->states.count, state);
            return;
        }
        const char *misfit = is_own || i > 0 ? NULL : find_misfit(selection, &state);
        if (misfit != NULL) {
            loss_tracker_note(tracker, "%s was left out, because it does not match %s: %s.", file->path,
                              selection->leading->path, misfit);
            return;
        }
        if (!is_own && i == 0 && is_ahead_of_restored_log(selection, &state))
            loss_tracker_note(
                tracker,
                "%s is ahead of the log of %s, whose cluster was once restored. If it is from before "
                "that restore, leave it out.",
                file->path, selection->leading->path);
        if (state.is_unplaced)
            add_unplaced(selection, &file->states[i]);
        else if (state.index > 0 || state.revision > 1 || !state_is_whole(&state))
            ARRAY_ADD(selection->states.items, selection->states.count, state);
    }
    if (file->loose.count > 0) ARRAY_ADD(selection->loose.items, selection->loose.count, &file->loose);
}

/* Adds the source's database files. If the leading source is a folder of backups, only its newest file is
 * trusted without a check of its history. */
static void add_files(struct selection *selection, const struct rescue_source *source,
                      struct loss_tracker *tracker)
{
    for (size_t i = 0; i < source->files.count; i++) {
        bool is_own = source == selection->leading && (source->is_directory || selection->own_states == 0);
        add_file(selection, source->files.items[i], is_own, tracker);
        if (is_own) selection->own_states = selection->states.count;
    }
}

struct error *selection_init(struct selection *selection, struct rescue_source *const *sources, size_t count,
                             struct loss_tracker *tracker)
{
    const struct rescue_source *leading = find_leading(sources, count);
    bool *has_diverged_log = arena_zalloc(tracker->outcome->arena, count * sizeof(bool));
    *selection = (struct selection){.leading = leading};
    (void)salvaged_merge(&selection->entries, &leading->log.entries);
    for (size_t i = 0; i < count; i++) {
        TRY(check_cluster(leading, sources[i]));
        has_diverged_log[i] =
            sources[i] != leading && !salvaged_merge(&selection->entries, &sources[i]->log.entries);
        if (has_diverged_log[i])
            loss_tracker_note(
                tracker,
                "%s was left out, because it has committed different entries from %s. Keep it: it "
                "may hold the only copy of some writes.",
                sources[i]->path, leading->path);
    }
    selection->begins_empty = selection->entries.restored_index == 0 && leading->origin <= 1;
    selection->has_last_entry = has_enough_logs(sources, count);
    add_files(selection, leading, tracker);
    for (size_t i = 0; i < count; i++)
        if (sources[i] != leading && !has_diverged_log[i]) add_files(selection, sources[i], tracker);

    for (size_t i = 0; i < count; i++)
        if (sources[i]->skipped_snapshot_warning != NULL)
            loss_tracker_note(tracker, "%s.", sources[i]->skipped_snapshot_warning);
    if (leading->has_rivals)
        loss_tracker_note(
            tracker,
            "%s has several histories, and the newest was taken. `etcdutl restore` lists them, and "
            "restores any.",
            leading->path);
    tracker->outcome->needs_consent = tracker->outcome->notes.count > 0;
    return NULL;
}

void selection_deinit(struct selection *selection)
{
    free(selection->entries.items);
    free(selection->states.items);
    free(selection->loose.items);
    writes_deinit(&selection->writes);
}
