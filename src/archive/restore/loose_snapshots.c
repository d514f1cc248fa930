#include "archive/restore/loose_snapshots.h"

#include "archive/format/rows.h"
#include "archive/restore/other_histories.h"
#include "base/moment.h"
#include "member/backup.h"

#include <assert.h>
#include <inttypes.h>

/* How a snapshot relates to the planned state. */
enum standing { UNREADABLE, SAME, OLDER, NEWER, OTHER_HISTORY, OTHER_CLUSTER };

static bool is_usable(const struct inventory_loose *loose)
{
    return loose->file.position.revision != 0 && loose->found.member == NULL && !loose->is_dropped;
}

static const char *name_of(const struct inventory_loose *loose)
{
    return loose->found.member != NULL ? loose->found.member : loose->file.path;
}

static int64_t revision_of(const struct inventory_loose *loose)
{
    return loose->found.member_revision != 0 ? loose->found.member_revision : loose->file.position.revision;
}

static bool has_archive(const struct inventory *inventory)
{
    return inventory->count + inventory->backup_count > 0;
}

/* ---- comparing a snapshot with the planned state ---- */

static bool shares_member(struct fs *fs, const struct restore_plan *plan, const char *path)
{
    if (plan->base->path != NULL && backup_shares_member(fs, plan->base->path, path)) return true;
    const struct archive_series *series = plan->series;
    return series != NULL && series->change_count > 0 &&
           backup_has_member(fs, path, series->changes[series->change_count - 1].writer);
}

static uint32_t digest_in(struct fs *fs, const struct series_file *file, int64_t revision)
{
    return file->position.revision == revision ? file->digest
                                               : other_histories_digest_in(fs, file->path, revision);
}

/* Whether a restore has raised the revision of `later` past that of `earlier`. Otherwise each revision needs
 * a log entry, so the difference could not exceed the raft index. */
static bool was_raised_past(struct changes_position later, struct changes_position earlier)
{
    return later.index > 0 && (uint64_t)(later.revision - earlier.revision) > later.index;
}

static bool keys_contradict(struct fs *fs, const struct series_file *one, const struct series_file *other)
{
    if (changes_compare(one->position, other->position) > 0) return keys_contradict(fs, other, one);
    return one->path != NULL && other->path != NULL &&
           rows_lack_oldest_key(fs, one->path, one->position.revision, other->path);
}

static enum standing compare_with_plan(const struct inventory *inventory, const struct restore_plan *plan,
                                       const struct inventory_loose *loose)
{
    const struct series_file *file = &loose->file;
    if (file->position.revision == 0 || loose->is_dropped) return UNREADABLE;
    bool is_ahead = changes_compare(file->position, plan->at.position) > 0;
    const struct changes_position low = is_ahead ? plan->at.position : file->position,
                                  high = is_ahead ? file->position : plan->at.position;

    uint32_t its = digest_in(inventory->fs, file, low.revision);
    uint32_t planned = plan->series != NULL ? restore_plan_digest_at(inventory, plan->series, low.revision)
                                            : digest_in(inventory->fs, plan->base, low.revision);
    bool is_proven = its != 0 && its == planned,
         has_indexes = plan->series == NULL || !plan->series->is_from_api;
    /* another cluster, unless a restore replaced the members */
    if (!shares_member(inventory->fs, plan, file->path))
        return is_ahead && (is_proven || was_raised_past(high, low)) ? OTHER_HISTORY : OTHER_CLUSTER;

    bool fits_log = has_indexes ? changes_may_precede(low, high) : !was_raised_past(high, low);
    if (changes_digests_differ(its, planned) || (!is_proven && !fits_log)) return OTHER_HISTORY;
    if (!is_proven && keys_contradict(inventory->fs, file, plan->base)) return OTHER_HISTORY;

    if (revision_of(loose) != plan->at.position.revision)
        return revision_of(loose) > plan->at.position.revision ? NEWER : OLDER;
    return is_ahead && has_indexes && loose->found.member == NULL
               ? NEWER
               : SAME; /* changes to users and leases raise only the index */
}

/* ---- choosing a snapshot to restore ---- */

static void plan_from_snapshot(const struct inventory_loose *loose, struct restore_plan *plan)
{
    assert(is_usable(loose));
    *plan = (struct restore_plan){.base = &loose->file,
                                  .at = {loose->file.position, .time = loose->file.time},
                                  .is_loose = true,
                                  .notes = plan->notes,
                                  .rivals = plan->rivals};
}

static void add_rival(const struct series_file *file, struct archive_rivals *rivals)
{
    if (rivals->count < ARCHIVE_RIVALS_MAX)
        rivals->points[rivals->count++] = series_point(NULL, file->position);
}

void loose_snapshots_find(const struct inventory *inventory, struct archive_target target,
                          struct restore_plan *plan)
{
    for (size_t i = 0; i < inventory->loose_count && plan->base == NULL; i++) {
        const struct changes_position at = inventory->loose[i].file.position, point = target.point.position;
        bool fits = point.revision != 0 ? target.point.series == 0 && changes_compare(at, point) == 0
                                        : target.revision == 0 || target.revision == at.revision;
        if (fits && is_usable(&inventory->loose[i])) plan_from_snapshot(&inventory->loose[i], plan);
    }
}

void loose_snapshots_offer(const struct inventory *inventory, struct restore_plan *plan)
{
    struct restore_plan best = {0};
    loose_snapshots_find(inventory, (struct archive_target){0}, &best);
    if (best.base != NULL) add_rival(best.base, &plan->rivals);
}

/* ---- reporting the snapshots that are not used ---- */

/* Returns the archive_doubt bits for not using this snapshot, or 0 if there is no doubt. If there is an
 * archive, it tells which cluster is meant, so snapshots of other clusters do not matter. A data directory
 * matters only if it is newer. */
static unsigned doubt_if_unused(const struct inventory *inventory, const struct restore_plan *plan,
                                const struct inventory_loose *loose, enum standing standing)
{
    const unsigned grave = ARCHIVE_DOUBT_CHOICE | ARCHIVE_DOUBT_PASSED_OVER,
                   slight = ARCHIVE_DOUBT_CHOICE | ARCHIVE_DOUBT_STRAY;
    bool is_ahead = revision_of(loose) > plan->at.position.revision &&
                    !was_raised_past(loose->file.position, plan->at.position);
    if (loose->is_dropped) return 0; /* a restore has tried and rejected it */
    if (loose->found.member != NULL)
        return standing == NEWER && loose->found.member_revision != 0 ? grave : 0;

    switch (standing) {
    case UNREADABLE:
        return has_archive(inventory) ? ARCHIVE_DOUBT_MOMENT : ARCHIVE_DOUBT_CHOICE;
    case OTHER_HISTORY:
        return has_archive(inventory) && !is_ahead ? slight : grave | ARCHIVE_DOUBT_RIVAL;
    case OTHER_CLUSTER:
        return has_archive(inventory) ? 0 : grave | ARCHIVE_DOUBT_RIVAL;
    default:
        return standing == NEWER ? grave : 0;
    }
}

static const char *passed_over_reason(const struct inventory_loose *loose, enum standing standing,
                                      struct arena *arena)
{
    static const char *const texts[] = {[SAME] = "has the same keys",
                                        [OLDER] = "is older",
                                        [NEWER] = "is newer",
                                        [OTHER_HISTORY] = "is from another history",
                                        [OTHER_CLUSTER] = "is from another cluster"};
    if (loose->found.problem != NULL) return loose->found.problem;
    if (loose->is_dropped)
        return arena_printf(arena,
                            "it has failed its check, at revision %" PRId64
                            ". A copy of a member's db needs --skip-hash-check",
                            revision_of(loose));
    if (loose->file.position.revision == 0) return "it is damaged or in use, so its revision is unknown";
    return arena_printf(arena, "%s %s, at revision %" PRId64,
                        loose->found.member != NULL ? "this data directory" : "it", texts[standing],
                        revision_of(loose));
}

/* Whether the archive is clearly newer than the snapshot, by both revision and date. That avoids a full
 * comparison, which reads the archive. */
static bool is_clearly_older(const struct restore_plan *plan, const struct inventory_loose *loose)
{
    return !plan->is_loose && revision_of(loose) < plan->at.position.revision &&
           archive_is_dated_before(loose->found.time, plan->at.time);
}

void loose_snapshots_compare(const struct inventory *inventory, struct archive_target target, bool is_newest,
                             struct restore_plan *plan)
{
    assert(plan->base != NULL);
    const struct inventory_loose *end = inventory->loose + inventory->loose_count;
    for (const struct inventory_loose *loose = inventory->loose; is_newest && loose < end; loose++) {
        if (changes_compare(loose->file.position, plan->at.position) <= 0) break;
        if (is_usable(loose) && compare_with_plan(inventory, plan, loose) == NEWER)
            plan_from_snapshot(loose, plan);
    }

    struct buf passed = {0};
    for (const struct inventory_loose *loose = inventory->loose; loose < end; loose++) {
        if (&loose->file == plan->base) continue;
        enum standing standing =
            is_clearly_older(plan, loose) ? OLDER : compare_with_plan(inventory, plan, loose);
        const char *reason = passed_over_reason(loose, standing, inventory->arena);
        archive_describe_passed_over(&passed, name_of(loose), reason);

        bool competes =
            is_newest || (target.revision != 0 && target.revision == revision_of(loose) && standing != NEWER);
        unsigned doubt = competes ? doubt_if_unused(inventory, plan, loose, standing) : 0;
        if (doubt == 0) continue;
        restore_plan_note(&plan->notes, inventory->arena, doubt, "%s is passed over: %s. %s", name_of(loose),
                          reason, standing == UNREADABLE ? "It may be newer" : "To use it, name it alone");
        if (is_usable(loose)) add_rival(&loose->file, &plan->rivals);
    }
    plan->passed = arena_take_text(inventory->arena, &passed);
}

void loose_snapshots_list(const struct inventory *inventory, struct buf *text)
{
    if (inventory->loose_count > 0)
        buf_append_string(text, "\nA snapshot holds one state; name the file that you want:");
    for (const struct inventory_loose *loose = inventory->loose;
         loose < inventory->loose + inventory->loose_count; loose++) {
        buf_printf(text, "\n  %s: ", name_of(loose));
        if (revision_of(loose) == 0 || loose->is_dropped)
            buf_append_string(text, passed_over_reason(loose, UNREADABLE, inventory->arena));
        else
            buf_printf(text, "revision %" PRId64, revision_of(loose));
        if (loose->file.time != 0) buf_printf(text, ", modified at %s", moment_text(loose->file.time).text);
    }
}
