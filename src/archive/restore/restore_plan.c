#include "archive/restore/restore_plan.h"

#include "archive/format/series_reader.h"
#include "archive/restore/loose_snapshots.h"
#include "archive/restore/other_histories.h"
#include "archive/restore/time_evidence.h"
#include "base/duration.h"
#include "base/moment.h"
#include "member/backup.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { SERIES_SHOWN = 8 };

/* Returns the index of a note that can be overwritten when the list is full: the last one with the same kinds
 * as an earlier note, so that losing it changes no decision. Such a note exists, because the list has more
 * places than there are combinations of kinds in use. */
static size_t find_redundant_note(const struct archive_notes *notes)
{
    for (size_t spare = notes->count - 1;; spare--) {
        assert(spare > 0);
        for (size_t i = 0; i < spare; i++)
            if (notes->kinds[i] == notes->kinds[spare]) return spare;
    }
}

void restore_plan_note(struct archive_notes *notes, struct arena *arena, unsigned kinds, const char *format,
                       ...)
{
    assert(notes->count <= ARCHIVE_NOTES_MAX);
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    size_t at = notes->count < ARCHIVE_NOTES_MAX ? notes->count++ : find_redundant_note(notes);
    notes->texts[at] = arena_take_text(arena, &text);
    notes->kinds[at] = kinds;
}

#define NOTE(inventory, plan, kind, ...)                                                                     \
    restore_plan_note(&(plan)->notes, (inventory)->arena, ARCHIVE_DOUBT_##kind, __VA_ARGS__)

/* Like NOTE, but a checked restore then stops and asks the operator to choose a point. */
#define NOTE_NEEDING_CHOICE(inventory, plan, kind, ...)                                                      \
    restore_plan_note(&(plan)->notes, (inventory)->arena, ARCHIVE_DOUBT_##kind | ARCHIVE_DOUBT_CHOICE,       \
                      __VA_ARGS__)

static void add_rival(struct restore_plan *plan, const struct archive_series *series,
                      struct changes_position position)
{
    if (plan->rivals.count < ARCHIVE_RIVALS_MAX)
        plan->rivals.points[plan->rivals.count++] = series_point(series, position);
}

static bool has_point(struct archive_target target)
{
    return target.point.position.revision != 0;
}

static bool wants_newest_state(struct archive_target target)
{
    return target.revision == 0 && target.time == 0 && !has_point(target) && target.name == NULL;
}

/* ---- planning a replay to a position or a revision within one series ---- */

struct search {
    struct series_reader reader;
    struct archive_target target; /* a revision or a point, never a time */
    uint64_t entries, made_by;
    int64_t made_at;
};

static bool is_included(struct archive_target target, struct changes_position before,
                        struct changes_position entry)
{
    if (has_point(target)) return changes_compare(entry, target.point.position) <= 0;
    if (target.revision == 0 || before.revision < target.revision) return true;
    return changes_is_partial(before) && entry.revision <= target.revision;
}

static bool try_entry(void *context, const struct changes_entry *entry)
{
    struct search *search = context;
    bool is_wanted = is_included(search->target, search->reader.at.position, entry->position);
    search->entries += is_wanted;
    if (is_wanted && entry->position.revision > search->reader.at.position.revision) {
        search->made_by = entry->position.index;
        search->made_at = entry->time;
    }
    return is_wanted;
}

static bool is_reached(const struct search *search)
{
    const struct changes_position at = search->reader.at.position, point = search->target.point.position;
    if (!has_point(search->target))
        return search->target.revision != 0 && at.revision >= search->target.revision;

    /* At the right revision, a lower index may be enough: another member's archive may lack the last entries,
     * such as an election. The point's hash shows later whether they mattered. */
    return changes_compare(at, point) >= 0 ||
           (at.revision == point.revision && (search->reader.is_stopped || search->target.point.has_check));
}

static struct error *describe_readable_limit(struct error *error, const struct changes_mark *at)
{
    return error_wrap(error, "the changes can be read only up to revision %" PRId64 " at %s",
                      at->position.revision, moment_text(at->time).text);
}

/* Plans a replay from `base` to the target. Leaves plan->base unset if the series ends too early. */
static struct error *try_base(const struct inventory *inventory, const struct archive_series *series,
                              const struct series_file *base, struct archive_target target,
                              struct restore_plan *plan)
{
    assert(series->bases <= base && base < series->bases + series->base_count);
    assert(target.time == 0);
    struct search search = {{inventory->fs, series, try_entry, .context = &search}, .target = target};
    struct error *error = series_reader_run(&search.reader, base);
    const struct changes_mark *at = &search.reader.at;
    if (error != NULL && !is_reached(&search)) {
        error = describe_readable_limit(error, at);
        if (!target.stops_at_damage || !wants_newest_state(target)) {
            add_rival(plan, series, at->position);
            return error;
        }
        NOTE(inventory, plan, DAMAGE, "%s", error->text);
    }
    error_free(error);
    if (!is_reached(&search) && !wants_newest_state(target)) return NULL;

    plan->series = series;
    plan->base = base;
    plan->at = *at;
    if (target.revision != 0) plan->at.time = search.made_at != 0 ? search.made_at : base->time;
    if (has_point(target) && !changes_is_partial(at->position)) plan->at.position = target.point.position;
    plan->bytes = search.reader.bytes;
    plan->entries = search.entries;
    plan->made_by = series->is_from_api ? 0 : search.made_by;

    if (search.reader.foreign_file != NULL)
        NOTE_NEEDING_CHOICE(
            inventory, plan, DAMAGE,
            "%s was skipped because it has a different history: two copies of a host have continued this "
            "series",
            search.reader.foreign_file);
    if (changes_is_partial(at->position))
        NOTE_NEEDING_CHOICE(
            inventory, plan, NON_KEY_DATA,
            "the keys are exact, but leases, users and the compaction are from an earlier time: the archive "
            "writer was interrupted at that point");
    if (series->is_from_api && plan->entries > 0)
        NOTE(inventory, plan, NON_KEY_DATA,
             "the keys are exact; users are as of %s, and leases may be a few seconds off: this archive was "
             "written by a client",
             moment_text(base->time).text);
    return NULL;
}

/* Plans a replay to target.point from the nearest base. In a client's series, it avoids bases made after the
 * target time, because users come only from the base. */
static struct error *try_position(const struct inventory *inventory, const struct archive_series *series,
                                  struct archive_target target, struct restore_plan *plan)
{
    const struct series_file *best = NULL;
    for (const struct series_file *base = series->bases; base < series->bases + series->base_count; base++)
        if (changes_compare(base->position, target.point.position) <= 0 &&
            (best == NULL || !series->is_from_api || target.time == 0 || base->time <= target.time))
            best = base;
    return best == NULL
               ? NULL
               : try_base(inventory, series, best, (struct archive_target){.point = target.point}, plan);
}

/* Plans a replay to target.revision, preferably from a base with a lower revision. A base at the target
 * revision may already have later changes to leases and users. */
static struct error *try_revision(const struct inventory *inventory, const struct archive_series *series,
                                  struct archive_target target, struct restore_plan *plan)
{
    const struct series_file *base = series->bases, *end = base + series->base_count;
    struct error *error = NULL;
    while (base < end && (target.revision == 0 || base->position.revision < target.revision)) base++;
    if (base > series->bases) error = try_base(inventory, series, base - 1, target, plan);
    if (plan->base != NULL || base == end || base->position.revision != target.revision) return error;
    error_free(error);
    return try_base(inventory, series, base, target, plan);
}

/* ---- planning a replay to a time within one series ---- */

static void add_time_notes(const struct inventory *inventory, const struct archive_series *series,
                           struct changes_position filled_in, struct restore_plan *plan)
{
    const struct time_answer *answer = &plan->answer;
    const struct changes_position position = {answer->lower.revision, answer->lower.index};
    if (changes_compare(position, filled_in) == 0 && !changes_is_partial(filled_in) && !series->is_from_api)
        NOTE(inventory, plan, NON_KEY_DATA,
             "the keys are exact, but leases, users and the compaction may be from a later time: the archive "
             "writer was interrupted at that point");
    if (answer->upper.index > answer->lower.index)
        NOTE(inventory, plan, NON_KEY_DATA,
             "the keys are exact, but leases, users and the compaction may be from an earlier time: the "
             "archive "
             "writer learned of a change to them only at %s",
             moment_text(answer->upper.time).text);
    if (answer->pause.latest != 0)
        NOTE(inventory, plan, MOMENT,
             "the archive has nothing between %s and %s: its writer was stopped, or its clock jumped",
             moment_text(answer->pause.earliest).text, moment_text(answer->pause.latest).text);
}

/* Resolves `time` in the series into plan->answer, and plans a replay if the answer is exact. Returns an
 * error if a damaged file prevents an exact answer. */
static struct error *try_time(const struct inventory *inventory, const struct archive_series *series,
                              int64_t time, struct restore_plan *plan)
{
    struct series_evidence evidence = time_evidence_of_series(inventory->fs, series, time);
    const struct time_answer answer = plan->answer = time_resolve(evidence.resolver, time);
    time_resolver_free(evidence.resolver);
    if (evidence.damage != NULL && (answer.doubt == TIME_AFTER_END || answer.doubt == TIME_NOT_RECORDED)) {
        add_rival(plan, series, evidence.readable.position);
        return describe_readable_limit(evidence.damage, &evidence.readable);
    }
    error_free(evidence.damage);
    if (!time_answer_is_exact(&answer)) return NULL;

    add_time_notes(inventory, series, evidence.filled_in, plan);
    const struct archive_target target = {.time = time,
                                          .point.position = {answer.lower.revision, answer.lower.index}};
    TRY(try_position(inventory, series, target, plan));
    plan->at.time = time;
    return NULL;
}

/* Whether to search this series for the point. If the series that the point names is missing, another member's series
 * will do, since positions are the same on all members. The point must then have a hash to verify the result. */
static bool may_have_point(const struct inventory *inventory, const struct archive_series *series,
                           struct archive_point point)
{
    for (size_t i = 0; i < inventory->count; i++)
        if (series_point_id(&inventory->series[i]) == point.series)
            return series_point_id(series) == point.series;
    return point.has_check && point.series != 0 && !series->is_from_api;
}

static struct error *try_series(const struct inventory *inventory, const struct archive_series *series,
                                struct archive_target target, struct restore_plan *plan)
{
    *plan = (struct restore_plan){0};
    if (series->is_abandoned && wants_newest_state(target)) return NULL;
    if (has_point(target))
        return may_have_point(inventory, series, target.point) ? try_position(inventory, series, target, plan)
                                                               : NULL;
    return target.time != 0 ? try_time(inventory, series, target.time, plan)
                            : try_revision(inventory, series, target, plan);
}

uint32_t restore_plan_digest_at(const struct inventory *inventory, const struct archive_series *series,
                                int64_t revision)
{
    struct restore_plan plan;
    error_free(try_series(inventory, series, (struct archive_target){.revision = revision}, &plan));
    return plan.base != NULL && plan.at.position.revision == revision ? plan.at.digest : 0;
}

/* ---- choosing a series ---- */

int64_t restore_plan_start_time(const struct archive_series *series)
{
    return series->base_count > 0 ? series->bases[0].time : series->created;
}

static bool overlap(const struct inventory *inventory, const struct archive_series *a,
                    const struct archive_series *b)
{
    return restore_plan_start_time(a) < inventory_end(inventory, b)->time &&
           restore_plan_start_time(b) < inventory_end(inventory, a)->time &&
           !inventory_is_successor(inventory, a, b) && !inventory_is_successor(inventory, b, a);
}

static bool is_later(const struct inventory *inventory, const struct archive_series *a,
                     const struct archive_series *b)
{
    if (inventory_is_successor(inventory, a, b) || inventory_is_successor(inventory, b, a))
        return inventory_is_successor(inventory, a, b);
    return inventory_end(inventory, a)->time > inventory_end(inventory, b)->time;
}

/* Whether plan `a` beats plan `b`. */
static bool is_better(const struct inventory *inventory, struct archive_target target,
                      const struct restore_plan *a, const struct restore_plan *b)
{
    assert(a->series != NULL && b->series != NULL);
    if (a->answer.doubt != b->answer.doubt) return a->answer.doubt == TIME_EXACT;
    bool is_same_answer = target.time == 0 || a->at.position.revision == b->at.position.revision;
    if (target.revision == 0 && is_same_answer && !overlap(inventory, a->series, b->series))
        return is_later(inventory, a->series, b->series);
    if (a->at.position.revision != b->at.position.revision)
        return a->at.position.revision > b->at.position.revision;
    if (changes_is_partial(a->at.position) != changes_is_partial(b->at.position))
        return changes_is_partial(b->at.position);
    if (a->series->is_from_api != b->series->is_from_api) return b->series->is_from_api;
    int order = changes_compare(a->at.position, b->at.position);
    return target.revision != 0 ? order < 0 : order > 0;
}

static bool are_rivals(const struct inventory *inventory, struct archive_target target,
                       const struct restore_plan *a, const struct restore_plan *b)
{
    bool are_contemporary = overlap(inventory, a->series, b->series),
         is_one_cluster = a->series->cluster == b->series->cluster;
    if (!is_one_cluster && are_contemporary) return true;
    if (wants_newest_state(target) || a->at.position.revision != b->at.position.revision) return false;
    if (changes_digests_differ(a->at.digest, b->at.digest)) return true;
    if (target.revision == 0 || a->at.digest == 0 || b->at.digest == 0) return false;
    return (a->made_by != 0 && b->made_by != 0 && a->made_by != b->made_by) ||
           (!is_one_cluster && llabs(a->at.time - b->at.time) > RESTORE_PLAN_CLOCK_TOLERANCE);
}

static struct error *refuse_rivals(const struct restore_plan *a, const struct restore_plan *b,
                                   struct arena *arena)
{
    struct buf text = {0};
    for (const struct restore_plan *plan = a; plan != NULL; plan = plan == a ? b : NULL)
        buf_printf(&text, "\n  %s: cluster %" PRIx64 ", revision %" PRId64 " at %s, --point %s",
                   plan->series->path, plan->series->cluster, plan->at.position.revision,
                   moment_text(plan->at.time).text,
                   point_text(series_point(plan->series, plan->at.position)).text);
    return error_new(
        ERROR_INVALID,
        "two histories have such a state; choose a point, or specify the subdirectory of one history:%s",
        arena_take_text(arena, &text));
}

/* Whether the damaged series `failed` is newer than the plan. The plan must then not be offered as the newest
 * state. */
static bool damaged_series_is_newer(const struct inventory *inventory, const struct restore_plan *plan,
                                    const struct archive_series *failed)
{
    return overlap(inventory, failed, plan->series)
               ? inventory_end(inventory, failed)->position.revision > plan->at.position.revision
               : is_later(inventory, failed, plan->series);
}

/* Tries each series and keeps the best plan. Leaves plan->base unset if no series has the target. */
static struct error *choose_series(const struct inventory *inventory, struct archive_target target,
                                   struct restore_plan *plan)
{
    struct restore_plan *plans = arena_alloc(inventory->arena, (inventory->count + 1) * sizeof(*plans)),
                        *best = NULL;
    const struct archive_series *failed = NULL;
    struct error *failure = NULL;
    struct time_answer answer = {.time = target.time};

    for (size_t i = 0; i < inventory->count; i++) {
        struct error *error = try_series(inventory, &inventory->series[i], target, &plans[i]);
        answer = time_answer_join(answer, plans[i].answer);
        bool is_kept =
            error != NULL && (failed == NULL || is_later(inventory, &inventory->series[i], failed));
        error_free(is_kept ? failure : error);
        if (is_kept) failure = error;
        if (is_kept) failed = &inventory->series[i];
        if (plans[i].base != NULL && (best == NULL || is_better(inventory, target, &plans[i], best)))
            best = &plans[i];
    }

    bool is_undated = answer.doubt == TIME_NOT_DATED || answer.doubt == TIME_WRONG_CLOCK;
    if (failure != NULL && !is_undated &&
        (best == NULL || (wants_newest_state(target) && damaged_series_is_newer(inventory, best, failed)))) {
        plan->rivals = plans[failed - inventory->series].rivals;
        if (best != NULL) add_rival(plan, best->series, best->at.position);
        return failure;
    }
    error_free(failure);

    for (const struct restore_plan *other = plans; best != NULL && other < plans + inventory->count;
         other++) {
        if (other->base == NULL || other == best || has_point(target)) continue;
        if (are_rivals(inventory, target, best, other)) {
            add_rival(plan, best->series, best->at.position);
            add_rival(plan, other->series, other->at.position);
            return refuse_rivals(best, other, inventory->arena);
        }
    }

    plan->answer = answer;
    if (best == NULL || (target.time != 0 && !time_answer_is_exact(&answer))) return NULL;
    *plan = *best;
    plan->rivals.count = 0; /* drop the rivals from damage that a later base has bypassed */
    const char *fork = inventory->forks[best->series - inventory->series];
    if (fork != NULL) NOTE(inventory, plan, MOMENT, "%s", fork);
    return NULL;
}

/* ---- snapshot files ---- */

static void use_snapshot(const struct series_file *file, struct restore_plan *plan)
{
    *plan = (struct restore_plan){.base = file, .at = {file->position, .time = file->time}};
}

static void find_snapshot(const struct series_file *files, size_t count, struct archive_target target,
                          struct restore_plan *plan)
{
    for (size_t i = count; i-- > 0 && plan->base == NULL;)
        if (has_point(target)
                ? target.point.series == 0 && changes_compare(files[i].position, target.point.position) == 0
                : target.revision != 0 && files[i].position.revision == target.revision)
            use_snapshot(&files[i], plan);
}

static struct error *find_named_point(const struct inventory *inventory, const char *name,
                                      struct restore_plan *plan)
{
    struct buf names = {0};
    struct error *error = NULL;
    for (size_t i = 0; i < inventory->named_count && error == NULL; i++) {
        const struct named_point *named = &inventory->named[i];
        buf_printf(&names, "%s%s", i == 0 ? "; the names are " : ", ", named->name);
        if (strcmp(named->name, name) != 0) continue;
        if (plan->base != NULL && plan->base->time != named->time)
            error = error_new(ERROR_INVALID, "two points have this name; restore one as a file:\n  %s\n  %s",
                              plan->base->path, named->path);
        use_snapshot(&inventory->named_files[i], plan);
    }
    if (plan->base == NULL)
        error = error_new(ERROR_NOT_FOUND,
                          "that is neither a restore point, as printed by a restore, nor the name of one%s",
                          buf_string(&names));
    buf_deinit(&names);
    return error;
}

/* Whether the full backup may be a later state of the cluster that wrote the plan's series. A backup has no
 * cluster id. So this checks that it lists the member that wrote the series' last file, whose id is in that
 * file's name. */
static bool backup_continues_series(const struct inventory *inventory, const struct series_file *backup,
                                    const struct restore_plan *plan)
{
    const struct archive_series *series = plan->series;
    return series != NULL && !series->is_from_api && series->change_count > 0 &&
           changes_may_precede(plan->at.position, backup->position) &&
           backup_has_member(inventory->fs, backup->path, series->changes[series->change_count - 1].writer);
}

/* Switches the plan to the newest full backup if there is no plan, or if the backup is a later state of the
 * same cluster. A backup's time comes from its name, and is accurate only to a second. */
static void prefer_newer_backup(const struct inventory *inventory, struct archive_target target,
                                struct restore_plan *plan)
{
    assert(inventory->backup_count > 0 && wants_newest_state(target));
    const struct series_file *last = &inventory->backups[inventory->backup_count - 1];
    bool is_later =
        last->time > plan->at.time + TIME_TOLERANCE ||
        (last->position.revision > plan->at.position.revision && last->time + SECOND > plan->at.time);
    if (plan->base == NULL) {
        use_snapshot(last, plan);
    } else if (is_later && !target.leaves_out_backups && backup_continues_series(inventory, last, plan)) {
        const struct changes_mark end = plan->at;
        use_snapshot(last, plan);
        NOTE(inventory, plan, MOMENT,
             "this is a full backup, because the archive ends earlier, with revision %" PRId64 " at %s",
             end.position.revision, moment_text(end.time).text);
    }
}

static struct error *check_rival_backups(const struct inventory *inventory, const struct series_file *chosen)
{
    for (const struct series_file *other = inventory->backups;
         other < inventory->backups + inventory->backup_count; other++)
        if (other->position.revision == chosen->position.revision &&
            changes_digests_differ(other->digest, chosen->digest))
            return error_new(ERROR_INVALID,
                             "two histories have this revision; restore one of these as a file:\n  %s\n  %s",
                             other->path, chosen->path);
    return NULL;
}

/* ---- choosing the plan ---- */

static void describe_inventory(struct buf *text, const struct inventory *inventory,
                               struct archive_target target)
{
    size_t shown = 0;
    for (size_t i = inventory->count; i-- > 0 && shown < SERIES_SHOWN;) {
        const struct series_file *base = inventory->series[i].bases;
        if (inventory->series[i].base_count == 0) continue;
        buf_printf(text, "%s\n  revisions %" PRId64 " to %" PRId64 ", from %s to %s",
                   shown++ == 0 ? "; it has" : "", base->position.revision,
                   inventory->ends[i].position.revision, moment_text(base->time).text,
                   moment_text(inventory->ends[i].time).text);
    }
    if (shown > 0 && !has_point(target))
        buf_append_string(text, "\nWithout a time or a revision, you get its last state.");
    for (size_t i = inventory->backup_count; i-- > 0;) {
        if (target.time != 0 && inventory->backups[i].time > target.time) continue;
        buf_printf(text, "\nThe last full backup%s is %s.", target.time != 0 ? " before that time" : "",
                   inventory->backups[i].path);
        break;
    }
    for (size_t i = 0; i < inventory->named_count && i < SERIES_SHOWN; i++)
        buf_printf(text, "\n--point %s has revision %" PRId64 ".", inventory->named[i].name,
                   inventory->named[i].revision);
}

static struct error *refuse_target(const struct inventory *inventory, struct archive_target target)
{
    struct buf text = {0};
    if (target.time != 0)
        buf_printf(&text, "the archive does not cover the time %s", moment_text(target.time).text);
    else if (target.revision != 0)
        buf_printf(&text, "the archive does not have revision %" PRId64, target.revision);
    else if (has_point(target))
        buf_printf(&text,
                   "these files do not contain the point %s: use the same files as for the first restore",
                   point_text(target.point).text);
    else
        buf_append_string(&text, "the archive has no base snapshot to start from");
    describe_inventory(&text, inventory, target);
    loose_snapshots_list(inventory, &text);
    return error_new(ERROR_NOT_FOUND, "%s", arena_take_text(inventory->arena, &text));
}

static struct archive_point point_of(struct time_bound bound)
{
    return series_point(bound.source, (struct changes_position){bound.revision, bound.index});
}

/* Refuses a time to which the series give no exact answer, and sets its bounds. */
static struct error *refuse_time(const struct inventory *inventory, struct archive_target target,
                                 struct restore_plan *plan)
{
    struct time_answer answer = plan->answer;
    bool is_covered = answer.doubt == TIME_NOT_DATED || answer.doubt == TIME_WRONG_CLOCK;
    if (!is_covered) answer = time_answer_join(answer, time_evidence_of_snapshots(inventory, target.time));
    /* The answer can be exact and still be refused, if its base snapshot is missing. It then gets no
     * bounds. */
    if (!time_answer_is_exact(&answer))
        plan->bounds = (struct archive_bounds){answer, point_of(answer.lower), point_of(answer.upper)};
    if (!is_covered) return refuse_target(inventory, target);
    return error_new(ERROR_NOT_FOUND, "the revision at %s is not known", moment_text(target.time).text);
}

struct error *restore_plan_choose(const struct inventory *inventory, struct archive_target target,
                                  struct restore_plan *plan)
{
    *plan = (struct restore_plan){0};
    if (target.name != NULL) return find_named_point(inventory, target.name, plan);
    struct error *error = choose_series(inventory, target, plan);
    if (error != NULL) {
        loose_snapshots_offer(inventory, plan);
        return error;
    }
    find_snapshot(inventory->backups, inventory->backup_count, target, plan);
    if (has_point(target)) find_snapshot(inventory->named_files, inventory->named_count, target, plan);
    if (wants_newest_state(target) && inventory->backup_count > 0)
        prefer_newer_backup(inventory, target, plan);
    if (plan->base == NULL && target.time != 0) return refuse_time(inventory, target, plan);
    if (plan->base == NULL) loose_snapshots_find(inventory, target, plan);
    if (plan->base == NULL) return refuse_target(inventory, target);
    if (target.revision != 0 && plan->series == NULL) TRY(check_rival_backups(inventory, plan->base));
    if (wants_newest_state(target) || (target.reports_other_histories && !has_point(target)))
        other_histories_find(inventory, plan, wants_newest_state(target));
    loose_snapshots_compare(inventory, target, wants_newest_state(target), plan);
    return NULL;
}
