#include "archive/format/backup_base.h"

#include "archive/format/rows.h"
#include "member/backup.h"

/* ---- whether the series already reaches a backup's state ---- */

/* Compares a position with the backup's. A series that a client writes has no raft indexes, so only its
 * revisions are compared. */
static int compare_with_backup(const struct archive_series *series, struct changes_position position,
                               const struct series_file *backup)
{
    if (series->is_from_api) position.index = backup->position.index;
    return changes_compare(position, backup->position);
}

static bool spans(const struct archive_series *series, const struct series_file *file,
                  const struct series_file *backup)
{
    return compare_with_backup(series, file->position, backup) <= 0 &&
           compare_with_backup(series, file->end, backup) >= 0;
}

/* Whether readable changes lead from a base to the backup's position. `ends` caches how far each file can be read. */
static bool is_reached(struct fs *fs, const struct archive_series *series, const struct series_file *backup,
                       struct series_end *ends)
{
    struct changes_position reach = {0};
    for (size_t i = 0; i < series->base_count; i++)
        if (compare_with_backup(series, series->bases[i].position, backup) <= 0)
            reach = series->bases[i].position;

    for (size_t i = 0; i < series->change_count && compare_with_backup(series, reach, backup) < 0; i++) {
        const struct series_file *file = &series->changes[i];
        if (changes_compare(file->position, reach) > 0 || changes_compare(file->end, reach) <= 0) continue;
        if (ends[i].mark.position.revision == 0) error_free(series_read_end(fs, series, file, &ends[i]));
        if (changes_compare(ends[i].mark.position, reach) > 0) reach = ends[i].mark.position;
    }
    return compare_with_backup(series, reach, backup) >= 0;
}

/* ---- whether a backup belongs to the series ---- */

/* What one change file says about a backup. */
struct evidence {
    const struct archive_series *series;
    const struct series_file *backup;
    struct rows_sums sums; /* the hashes of the backup's rows */
    uint32_t digest;       /* changes_digest of the backup's newest revision, unless that is compacted */
    struct changes_mark before, after; /* the recorded states just before and after the backup */
    bool agrees, differs;
};

static struct error *read_backup(const struct backend_reader *reader, void *job)
{
    struct evidence *evidence = job;
    TRY(rows_read_digest(reader, evidence->backup->position.revision, &evidence->digest));
    return rows_read_sums(reader, &evidence->sums);
}

static void note_state(struct evidence *evidence, const struct changes_mark *state)
{
    const struct series_file *backup = evidence->backup;
    if (compare_with_backup(evidence->series, state->position, backup) > 0) {
        if (evidence->after.time == 0) evidence->after = *state;
    } else if (evidence->before.time == 0 ||
               changes_compare(state->position, evidence->before.position) > 0) {
        evidence->before = *state;
    }

    if (state->position.revision != backup->position.revision || state->digest == 0) return;
    evidence->agrees |= state->digest == evidence->digest;
    evidence->differs |= changes_digests_differ(state->digest, backup->digest);
}

static bool visit_block(void *context, struct bytes entries, const struct changes_mark *mark)
{
    struct evidence *evidence = context;
    for (struct changes_entry entry; changes_next_entry(&entries, &entry);) {
        struct changes_mark state = {entry.position, .time = entry.time};
        if (entry.last_row_key.size > 0)
            state.digest = changes_digest(entry.last_row_key, entry.last_row_value);
        note_state(evidence, &state);
    }
    note_state(evidence, mark);

    if (!evidence->series->is_from_api && !evidence->sums.is_compacting &&
        changes_compare(mark->checksum.position, evidence->backup->position) == 0) {
        evidence->agrees |= mark->checksum.hash == evidence->sums.shared;
        evidence->differs |= mark->checksum.hash != evidence->sums.shared;
    }
    return true;
}

static bool fits_raft_log(const struct evidence *evidence)
{
    const struct archive_series *series = evidence->series;
    const struct changes_position at = evidence->backup->position, before = evidence->before.position;
    if (before.revision != at.revision) return false;
    if (series->is_from_api) return true;

    /* Reject a backup that has the series' first position but is older than the series. An offline edit, such
     * as a new password, begins a series without changing the position. */
    if (changes_compare(at, series->changes[0].position) == 0 && evidence->backup->time < series->created)
        return false;
    return before.index == at.index ||
           (!changes_is_partial(before) && changes_may_precede(at, evidence->after.position));
}

/* Whether the change file proves that the series had the backup's state. If so, *base describes the backup as
 * a base, with its time taken from the series. */
static bool prove_backup_in_series(struct fs *fs, const struct archive_series *series,
                                   const struct series_file *file, const struct series_file *backup,
                                   struct series_file *base)
{
    struct evidence evidence = {.series = series, .backup = backup};
    if (!series->is_from_api && !backup_has_member(fs, backup->path, file->writer)) return false;

    struct error *error = buckets_read_file(fs, backup->path, read_backup, &evidence);
    if (error == NULL)
        error = series_read_file(fs, series, file, &(struct changes_file){0}, visit_block, &evidence);
    error_free(error); /* blocks read before any damage still count */

    *base = (struct series_file){
        .path = backup->path,
        .position = series->is_from_api ? evidence.before.position : backup->position,
        .steady = file->steady,
        .time = evidence.before.time != 0 ? evidence.before.time : evidence.after.time,
        .is_full_backup = true,
    };
    return evidence.agrees && !evidence.differs && base->time != 0 && fits_raft_log(&evidence);
}

bool backup_base_is_covered(struct fs *fs, const struct archive_series *series,
                            const struct series_file *backup, struct arena *arena)
{
    struct series_end *ends = arena_zalloc(arena, (series->change_count + 1) * sizeof(*ends));
    struct series_file base;
    for (size_t i = 0; i < series->change_count; i++)
        if (spans(series, &series->changes[i], backup) &&
            prove_backup_in_series(fs, series, &series->changes[i], backup, &base))
            return is_reached(fs, series, backup, ends);
    return false;
}

void backup_base_add_all(struct fs *fs, struct archive_series *series, const struct series_file *backups,
                         size_t count, struct arena *arena)
{
    struct series_end *ends = arena_zalloc(arena, (series->change_count + 1) * sizeof(*ends));
    for (const struct series_file *backup = backups; backup < backups + count; backup++) {
        for (size_t i = 0; i < series->change_count; i++) {
            const struct series_file *file = &series->changes[i];
            struct series_file base;
            if (!spans(series, file, backup)) continue;
            if (is_reached(fs, series, backup, ends)) break;
            if (prove_backup_in_series(fs, series, file, backup, &base))
                series_add_base(series, &base, arena);
        }
    }
}
