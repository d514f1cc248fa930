#include "archive/restore/other_histories.h"

#include "archive/format/backup_base.h"
#include "archive/format/rows.h"
#include "base/moment.h"

#include <assert.h>
#include <inttypes.h>

/* One copy of a cluster's data in the backup directories: a series or a full backup. */
struct copy {
    const struct archive_series *series; /* NULL for a full backup */
    const char *path;
    int64_t began;
    struct changes_mark end;
};

/* Returns the copy with this number. The series come first, then the full backups, each from newest to
 * oldest. */
static struct copy copy_at(const struct inventory *inventory, size_t number)
{
    assert(number < inventory->count + inventory->backup_count);
    if (number >= inventory->count) {
        const struct series_file *file =
            &inventory->backups[inventory->backup_count - 1 - (number - inventory->count)];
        return (
            struct copy){NULL, file->path, file->time, {file->position, file->time, .digest = file->digest}};
    }
    const struct archive_series *series = &inventory->series[inventory->count - 1 - number];
    return (struct copy){series, series->path, restore_plan_start_time(series),
                         *inventory_end(inventory, series)};
}

static struct copy chosen_copy(const struct restore_plan *plan)
{
    if (plan->series != NULL)
        return (struct copy){plan->series, plan->series->path, restore_plan_start_time(plan->series),
                             plan->at};
    return (struct copy){NULL,
                         plan->base->path,
                         plan->at.time,
                         {plan->at.position, plan->at.time, .digest = plan->base->digest}};
}

/* ---- comparing two copies ---- */

/* Whether `later` began after `earlier` had ended. A link between series is trusted over their clocks. */
static bool began_after_end_of(const struct inventory *inventory, const struct copy *later,
                               const struct copy *earlier)
{
    bool are_series = later->series != NULL && earlier->series != NULL;
    if (are_series && inventory_is_successor(inventory, later->series, earlier->series)) return true;
    if (are_series && inventory_is_successor(inventory, earlier->series, later->series)) return false;
    return later->began > earlier->end.time;
}

/* Reads the digest of the revision in the mark `job`. A compacted revision has none: its last row may be gone. */
static struct error *read_digest(const struct backend_reader *reader, void *job)
{
    struct changes_mark *wanted = job, newest;
    int64_t compacted;
    TRY(rows_read_mark(reader, &newest, &compacted));
    if (wanted->position.revision <= compacted) return NULL;
    return rows_read_digest(reader, wanted->position.revision, &wanted->digest);
}

uint32_t other_histories_digest_in(struct fs *fs, const char *path, int64_t revision)
{
    struct changes_mark wanted = {.position.revision = revision};
    error_free(buckets_read_file(fs, path, read_digest, &wanted));
    return wanted.digest;
}

enum relation { UNKNOWN, CONTINUES, CONTRADICTS };

/* Whether `later` continues or contradicts the last state of `earlier`. */
static enum relation relation_of(const struct inventory *inventory, const struct copy *later,
                                 const struct copy *earlier)
{
    int64_t revision = earlier->end.position.revision;
    if (later->end.position.revision < revision) return CONTRADICTS;

    uint32_t digest = later->end.digest;
    if (later->end.position.revision > revision)
        digest = later->series != NULL ? restore_plan_digest_at(inventory, later->series, revision)
                                       : other_histories_digest_in(inventory->fs, later->path, revision);
    if (digest != 0 && earlier->end.digest != 0)
        return digest == earlier->end.digest ? CONTINUES : CONTRADICTS;

    const struct series_link *link = later->series != NULL && earlier->series != NULL
                                         ? series_link_to(later->series, earlier->series)
                                         : NULL;
    return link != NULL && link->is_other_history ? CONTRADICTS : UNKNOWN;
}

/* ---- deciding whether a copy is a rival of the chosen one ---- */

/* Whether `chosen` was restored with its revision bumped past the end of `other`. Each revision needs a log
 * entry, so revision minus index is a lower bound for the restored revision. A client's series has no raft
 * index, so its first base is used instead. */
static bool was_superseded_by_restore(const struct copy *chosen, const struct copy *other)
{
    const struct changes_position end = chosen->end.position;
    int64_t origin =
        end.index > 0 && end.index < (uint64_t)end.revision ? end.revision - (int64_t)end.index : 0;
    if (chosen->series != NULL && chosen->series->is_from_api)
        origin = chosen->series->bases[0].position.revision;
    return other->end.position.revision < origin;
}

static bool was_restored(const struct copy *copy)
{
    const struct changes_position start =
        copy->series != NULL ? copy->series->bases[0].position : copy->end.position;
    return (copy->series == NULL || !copy->series->is_from_api) && !changes_may_precede(CHANGES_EMPTY, start);
}

/* Whether `other` may be more recent than `chosen`, even though its revision is not higher. */
static bool may_be_newer(const struct inventory *inventory, const struct copy *chosen,
                         const struct copy *other)
{
    if (chosen->series != NULL && other->series != NULL) {
        if (inventory_is_successor(inventory, chosen->series, other->series)) return false;
        if (series_link_to(other->series, chosen->series) != NULL) return true;
    }
    return other->end.time > chosen->end.time + TIME_TOLERANCE;
}

/* Returns the first copy that began after `earlier` ended. Its path is NULL if there is none. */
static struct copy next_after(const struct inventory *inventory, const struct copy *earlier)
{
    struct copy next = {0};
    for (size_t i = 0; i < inventory->count + inventory->backup_count; i++) {
        const struct copy copy = copy_at(inventory, i);
        bool is_later = copy.path != earlier->path && copy.end.position.revision != 0 &&
                        began_after_end_of(inventory, &copy, earlier);
        if (is_later && (next.path == NULL || copy.began < next.began)) next = copy;
    }
    return next;
}

/* Whether `copy` is a full backup of a state that `series` passed through, whatever the backup's date says.
 * Equal keys do not prove that, because a cluster may have been restored to them later. The raft index does,
 * but a series written by a client has none. */
static bool is_backup_within(const struct inventory *inventory, const struct copy *copy,
                             const struct copy *series)
{
    const struct series_file backup = {copy->path, .position = copy->end.position, .time = copy->began,
                                       .digest = copy->end.digest};
    return copy->series == NULL && series->series != NULL && !series->series->is_from_api &&
           backup_base_is_covered(inventory->fs, series->series, &backup, inventory->arena);
}

static bool is_rival(const struct inventory *inventory, const struct copy *chosen, const struct copy *other)
{
    bool is_same_state = other->end.position.revision == chosen->end.position.revision &&
                         !changes_digests_differ(other->end.digest, chosen->end.digest);
    if (is_same_state || other->end.position.revision <= 1) return false;
    if (other->end.position.revision > chosen->end.position.revision) return true;
    if (may_be_newer(inventory, chosen, other))
        return began_after_end_of(inventory, other, chosen)
                   ? !is_backup_within(inventory, other, chosen)
                   : relation_of(inventory, chosen, other) != CONTINUES;
    if (was_superseded_by_restore(chosen, other)) return false;

    /* Compare `other` with the copy that follows it first, because comparing with a series means reading the
     * series. If that copy continues `other`, then `other` is no separate history, and checking that copy is
     * enough. */
    const struct copy next = next_after(inventory, other);
    enum relation to_next = next.path == NULL ? UNKNOWN : relation_of(inventory, &next, other);
    if (to_next == CONTINUES) return false;
    bool is_routine = other->series == NULL && next.path != NULL && to_next == UNKNOWN &&
                      !began_after_end_of(inventory, chosen, other);
    enum relation to_chosen = is_routine ? UNKNOWN : relation_of(inventory, chosen, other);
    return (to_chosen != UNKNOWN ? to_chosen : to_next) == CONTRADICTS;
}

/* ---- listing the other histories ---- */

/* Whether the history of `other` is listed already. Each history is reported once, although it may have many
 * backups and a series for each member. */
static bool is_listed(const struct inventory *inventory, const struct copy *listed, size_t count,
                      const struct copy *other)
{
    for (const struct copy *rival = listed; rival < listed + count; rival++) {
        if (rival->series != NULL && rival->series->base_count == 0) continue;
        enum relation relation = relation_of(inventory, rival, other);
        if (relation == CONTINUES ||
            (relation == UNKNOWN && changes_may_precede(other->end.position, rival->end.position)))
            return true;
    }
    return false;
}

void other_histories_find(const struct inventory *inventory, struct restore_plan *plan, bool is_newest)
{
    struct copy chosen = chosen_copy(plan);
    if (!is_newest && plan->series != NULL) chosen.end = *inventory_end(inventory, plan->series);
    struct copy listed[ARCHIVE_RIVALS_MAX];
    struct archive_rivals *rivals = &plan->rivals;

    for (size_t i = 0; i < inventory->count + inventory->backup_count && rivals->count < ARCHIVE_RIVALS_MAX;
         i++) {
        const struct copy other = copy_at(inventory, i);
        bool is_earlier = began_after_end_of(inventory, &chosen, &other),
             is_given_up = is_earlier && was_restored(&chosen);
        if (!is_newest && (!is_earlier || is_given_up)) continue;
        if (other.path == chosen.path || !is_rival(inventory, &chosen, &other) ||
            is_listed(inventory, listed, rivals->count, &other))
            continue;

        listed[rivals->count] = other;
        rivals->points[rivals->count++] = series_point(other.series, other.end.position);
        bool lacks_base = other.series != NULL && other.series->base_count == 0;
        restore_plan_note(&plan->notes, inventory->arena,
                          ARCHIVE_DOUBT_MOMENT | ARCHIVE_DOUBT_CHOICE |
                              (is_given_up ? ARCHIVE_DOUBT_GIVEN_UP : ARCHIVE_DOUBT_RIVAL),
                          "%s reaches revision %" PRId64 ", at %s, %s", other.path,
                          other.end.position.revision, moment_text(other.end.time).text,
                          lacks_base ? "but its base snapshot is missing or damaged"
                                     : "but the cluster went on without that data");
    }
}
