#include "archive/write/member_archive.h"

#include "archive/format/rows.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/rng.h"
#include "bolt/bolt.h"
#include "member/snapshot_file.h"

#include <assert.h>
#include <stdlib.h>

/* How often an idle writer records that nothing has changed. */
#define MARK_INTERVAL SECOND
/* How long a member waits for the usual writer to append a change, before it does so itself. */
#define TAKE_OVER_AFTER SECOND
/* How long a member leaves the work to others, before it reads missed changes from its database or begins a new series. */
#define WAIT_FOR_OTHERS   (5 * MARK_INTERVAL / 2)
#define CHECKSUM_INTERVAL (2 * SECOND)

struct member_archive {
    struct member_archive_config config;
    struct series_manager *manager;
    struct series_trail trail;
    struct member_archive_view view;
    struct backlog backlog;
    struct rng rng;
    struct writer *writer;        /* NULL: the member has no series */
    const char *no_series_reason; /* why the last series ended, for the log message of the next one */
    int64_t lost_after;
    uint64_t abandoned_series_id; /* the id of the last series that could not be continued */
    bool fits;                    /* in this step, the series' tail was a state of this member */
    bool was_behind_at_last_mark; /* the member was catching up with its cluster when it last appended */
    /* A newer series, which another member may be writing, and its tail when it was first seen. */
    struct writer *candidate;
    struct changes_mark candidate_tail;
    struct changes_mark seen_tail;
    /* Readings of the monotonic clock. */
    int64_t tail_moved_at; /* when the tail's position last moved, or had no need to */
    int64_t marked_at;     /* when the tail last got a new mark */
    int64_t caught_up_at;  /* when the member caught up with its cluster; 0: it is behind */
    /* when the candidate appeared; 0 if it was there at the start, or this member has abandoned it */
    int64_t candidate_found_at;
    int64_t listed_at, checksummed_at;
    uint64_t divergences; /* view.divergences as of the last new series that a divergence caused */
};

static struct error *refresh_member_view(struct member_archive *archive)
{
    const struct member_archive_source *member = &archive->config.member;
    if (!member->look(member->context, &archive->backlog, &archive->view))
        return error_new(ERROR_CANCELED, "the member has stopped");
    series_manager_keep_former(archive->manager, archive->view.keeps_former);
    if (!archive->view.is_current)
        archive->caught_up_at = 0;
    else if (archive->caught_up_at == 0)
        archive->caught_up_at = archive->view.clock;
    return NULL;
}

static struct series_manager_view manager_view_of(const struct member_archive *archive)
{
    const struct member_archive_view *view = &archive->view;
    return (struct series_manager_view){view->clock,    view->time,    archive->backlog.to.position,
                                        view->database, view->reserve, view->is_in_doubt};
}

static bool has_waited(const struct member_archive *archive, int64_t since, int64_t time)
{
    return archive->view.clock - since >= time;
}

static struct error *read_database(struct member_archive *archive,
                                   struct error *(*read)(const struct backend_reader *, void *), void *job)
{
    return archive->config.member.read(archive->config.member.context, read, job);
}

static struct error *end_reading(struct member_archive *archive, struct error *error)
{
    archive->config.member.end_reading(archive->config.member.context);
    return error;
}

/* ---- choosing a series ---- */

static void remember_trail(const struct member_archive *archive)
{
    const struct member_archive_source *member = &archive->config.member;
    member->remember(member->context, &archive->writer->series, &archive->trail.memory);
}

static void use_series(struct member_archive *archive, struct writer *writer)
{
    assert(writer == NULL || (writer != archive->writer && writer != archive->candidate));
    assert(writer == NULL || writer->series.cluster == archive->config.writer.cluster);
    assert(writer == NULL || !writer->series.is_from_api);
    if (archive->writer != NULL) {
        error_free(writer_finish(archive->writer));
        backlog_hold(&archive->backlog); /* keep the entries, because the series may return */
    }
    writer_free(archive->writer);
    series_manager_forget_series(archive->manager);
    archive->writer = writer;
    archive->tail_moved_at = archive->marked_at = archive->view.clock;
    archive->seen_tail = writer == NULL ? (struct changes_mark){0} : writer->tail;
    if (writer == NULL) return;

    series_trail_enter(&archive->trail, &writer->series);
    remember_trail(archive);
}

/* Stops writing the series, but keeps it in the trail (series_trail.h), so that it can be continued later. */
static void suspend_series(struct member_archive *archive, const char *why, bool is_gap)
{
    assert(archive->writer != NULL && why != NULL);
    archive->lost_after = is_gap ? archive->writer->tail.position.revision : 0;
    archive->no_series_reason = why;
    use_series(archive, NULL);
}

static void abandon_series(struct member_archive *archive, const char *why, bool is_gap)
{
    archive->abandoned_series_id = archive->writer->series.id;
    series_trail_forget(&archive->trail, archive->abandoned_series_id);
    suspend_series(archive, why, is_gap);
}

static void drop_candidate(struct member_archive *archive)
{
    writer_free(archive->candidate);
    archive->candidate = NULL;
}

static bool is_writing(const struct member_archive *archive, const struct archive_series *series)
{
    return archive->writer != NULL && archive->writer->series.id == series->id;
}

/* Opens a series that the member has written before. continue_series finds out whether it still fits. */
static struct error *reopen_series(struct member_archive *archive, const struct archive_series *series)
{
    struct writer *writer;
    TRY(series_trail_note_loss(&archive->trail));
    struct error *error = writer_open(&archive->config.writer, series, archive->view.clock, &writer);
    if (error == NULL) {
        use_series(archive, writer);
        backlog_rewind(&archive->backlog);
    }
    if (error_is(error, ERROR_INVALID)) series_trail_forget(&archive->trail, series->id);
    return error_ignore(ERROR_NOT_FOUND, error_ignore(ERROR_INVALID, error));
}

static struct error *open_series(struct member_archive *archive, const struct archive_series *all,
                                 size_t count)
{
    const struct writer_config *config = &archive->config.writer;
    const struct archive_series *own, *newest = NULL;
    uint64_t expected = archive->trail.memory.expected;
    TRY(series_trail_choose(&archive->trail, all, count, &own));
    if (archive->writer != NULL && archive->trail.memory.expected != expected) remember_trail(archive);
    if (own != NULL && !is_writing(archive, own)) TRY(reopen_series(archive, own));

    for (const struct archive_series *series = all; series < all + count; series++)
        if (series->cluster == config->cluster && !series->is_from_api)
            newest = is_writing(archive, series) ? NULL : series;
    if (archive->candidate != NULL && (newest == NULL || newest->id != archive->candidate->series.id))
        drop_candidate(archive);
    if (newest == NULL || archive->candidate != NULL) return NULL;
    error_free(writer_open(config, newest, archive->view.clock, &archive->candidate));
    if (archive->candidate == NULL) return NULL;
    archive->candidate_tail = archive->candidate->tail;
    archive->candidate_found_at =
        archive->listed_at == 0 || newest->id == archive->abandoned_series_id ? 0 : archive->view.clock;
    return NULL;
}

static struct error *list_series(struct member_archive *archive)
{
    struct archive_series *all;
    size_t count;
    if (archive->writer != NULL && !has_waited(archive, archive->listed_at, MARK_INTERVAL)) return NULL;
    struct arena *arena = arena_new();
    struct error *error =
        series_list(archive->config.writer.fs, archive->config.writer.directory, arena, &all, &count);
    if (error == NULL) error = open_series(archive, all, count);
    arena_free(arena);
    if (error == NULL) archive->listed_at = archive->view.clock;
    return error;
}

/* Whether there are revisions between the end of the member's series and the start of the candidate. */
static bool has_gap_to_candidate(const struct member_archive *archive)
{
    return archive->writer != NULL &&
           archive->writer->tail.position.revision < archive->candidate->series.changes[0].position.revision;
}

/* Switches to the candidate series once it has grown to a state that this member has had. So two members that each
 * began a series end up in the newer one. A member that is writing waits until the candidate has a base, and any
 * member first fills the gap before it. */
static void try_candidate(struct member_archive *archive)
{
    struct writer *candidate = archive->candidate;
    struct error *error = candidate == NULL ? NULL : writer_refresh(candidate, archive->view.clock);
    if (error != NULL) drop_candidate(archive);
    error_free(error);
    if (archive->candidate == NULL || series_compare_marks(&candidate->tail, &archive->candidate_tail) == 0 ||
        (archive->writer != NULL && archive->writer->has_tail && candidate->series.base_count == 0) ||
        has_gap_to_candidate(archive) ||
        backlog_fit(&archive->backlog, &candidate->tail, false) != BACKLOG_FITS)
        return;
    if (archive->writer != NULL) series_trail_forget(&archive->trail, archive->writer->series.id);
    archive->candidate = NULL;
    use_series(archive, candidate);
    archive->config.member.has_series(archive->config.member.context, &candidate->series, NULL, 0);
}

/* ---- appending changes ---- */

static struct error *append(struct member_archive *archive, struct bytes entries,
                            const struct changes_mark *mark)
{
    assert(archive->writer != NULL && !archive->view.is_corrupt);
    struct writer *writer = archive->writer;
    const struct series_manager_view view = manager_view_of(archive);
    if (entries.size > 0)
        TRY(series_manager_make_room_for_changes(archive->manager, writer, &view, entries.size));

    /* Record a jump in time as a pause if the member was catching up. Its marks then showed when the changes
     * were made, so the jump is not a step of its clock. */
    if (archive->was_behind_at_last_mark && time_is_break(writer->tail.time, mark->time))
        writer_pause(writer);
    TRY(writer_append(writer, entries, mark));
    archive->was_behind_at_last_mark = !archive->view.is_current;
    archive->seen_tail = writer->tail;
    archive->tail_moved_at = archive->marked_at = archive->view.clock;
    return NULL;
}

static struct error *read_checksum(const struct backend_reader *reader, void *job)
{
    struct changes_checksum *checksum = job;
    struct changes_mark mark;
    struct rows_sums sums;
    TRY(rows_read_mark(reader, &mark, NULL));
    if (changes_compare(mark.position, checksum->position) == 0) return NULL;
    TRY(rows_read_sums(reader, &sums));
    if (!sums.is_compacting) *checksum = (struct changes_checksum){mark.position, sums.shared};
    return NULL;
}

/* Reports to the health metrics how fresh the archive is. The tail was the cluster's state until the
 * backlog's first entry was made, by this member's clock, or still is if the backlog is empty. */
static void report_freshness(struct member_archive *archive)
{
    struct changes_mark mark;
    struct changes_entry first;
    struct bytes entries = backlog_peek(&archive->backlog, 1, &mark);
    int64_t until = changes_next_entry(&entries, &first) ? first.earliest : archive->view.time,
            age = archive->view.time - until;
    if (archive->view.is_current && archive->marked_at == archive->view.clock && until != 0 && age >= 0)
        series_manager_note_tail(archive->manager, archive->writer, archive->view.clock - age);
}

/* Returns the time for the mark after `entries`: now, if they bring the archive up to date. Their last entry
 * may have arrived just after the clock was read; its time, `last`, is then used. */
static int64_t time_of_mark(const struct member_archive *archive, struct bytes entries, int64_t last)
{
    const struct member_archive_view *view = &archive->view;
    if (!view->is_current || entries.size < backlog_size(&archive->backlog))
        return entries.size > 0 ? last : archive->writer->tail.time;
    return view->time < last && last - view->time < MARK_INTERVAL ? last : view->time;
}

static struct error *write_backlog(struct member_archive *archive)
{
    const struct member_archive_view *view = &archive->view;
    bool is_first = archive->writer->has_tail || (view->is_leader && view->is_current);
    bool has_entries = backlog_size(&archive->backlog) > 0;
    if (!has_entries) archive->tail_moved_at = view->clock;
    bool is_due =
        has_entries
            ? is_first || view->is_stopping || has_waited(archive, archive->tail_moved_at, TAKE_OVER_AFTER)
            : (view->is_stopping && is_first) ||
                  (view->is_current &&
                   has_waited(archive, archive->marked_at, is_first ? MARK_INTERVAL : WAIT_FOR_OTHERS));
    for (; is_due; is_due = backlog_size(&archive->backlog) > 0) {
        struct changes_mark mark;
        struct bytes entries = backlog_peek(&archive->backlog, writer_block_size(archive->writer), &mark);
        mark.time = time_of_mark(archive, entries, mark.time);
        TRY(append(archive, entries, &mark));
        backlog_drop(&archive->backlog, entries, &mark);
    }
    return NULL;
}

/* The state for reading missed changes, between the series' tail and the backlog, from the database. */
struct catching_up {
    struct member_archive *archive;
    struct changes_mark mark, goal;
    int64_t compacted;
    uint32_t digest; /* the database's digest of the tail's revision */
    struct buf entries;
};

static struct error *read_goal(const struct backend_reader *reader, void *job)
{
    struct catching_up *catching = job;
    TRY(rows_read_mark(reader, &catching->goal, &catching->compacted));
    return rows_read_digest(reader, catching->mark.position.revision, &catching->digest);
}

static struct error *read_block(const struct backend_reader *reader, void *job)
{
    struct catching_up *catching = job;
    const struct member_archive_source *member = &catching->archive->config.member;
    struct changes_mark *mark = &catching->mark;
    buf_clear(&catching->entries);
    while (catching->entries.size < writer_block_size(catching->archive->writer) &&
           changes_compare(mark->position, catching->goal.position) < 0) {
        struct revision_period period = {.earliest = mark->time, .latest = mark->time};
        if (mark->position.revision < catching->goal.position.revision) {
            TRY(rows_add_revision(reader, &catching->entries, mark));
            period = member->period_of(member->context, mark->position.revision);
        } else {
            TRY(rows_add_other_buckets(reader, &catching->entries));
            mark->position = catching->goal.position;
        }
        if (period.latest == 0) period.latest = catching->archive->view.time;
        mark->time = period.latest;
        changes_end_entry(&catching->entries, &(const struct changes_entry){mark->position, period.earliest,
                                                                            .time = period.latest});
    }
    return NULL;
}

static struct error *catch_up(struct member_archive *archive, struct catching_up *catching)
{
    const struct changes_mark tail = catching->mark;
    TRY(read_database(archive, read_goal, catching));
    if (catching->compacted > tail.position.revision)
        abandon_series(archive, "the changes after its end were compacted before they could be written",
                       true);
    else if (changes_digests_differ(catching->digest, tail.digest) ||
             (!changes_is_partial(tail.position) &&
              !changes_may_precede(tail.position, archive->backlog.from.position)))
        abandon_series(archive, "it has a different history", false);
    /* If the database has not been committed up to the start of the backlog yet, retry in a later step. */
    if (archive->writer == NULL ||
        changes_compare(catching->goal.position, archive->backlog.from.position) < 0)
        return NULL;
    while (changes_compare(catching->mark.position, catching->goal.position) < 0) {
        struct error *error = read_database(archive, read_block, catching);
        if (error_is(error, ERROR_NOT_FOUND))
            abandon_series(archive, "the database lacks the changes after its end", true);
        if (error != NULL) return error;
        TRY(append(archive, buf_bytes(&catching->entries), &catching->mark));
    }
    return NULL;
}

static struct error *refresh_series(struct member_archive *archive)
{
    const struct changes_mark *tail = &archive->writer->tail;
    TRY(writer_refresh(archive->writer, archive->view.clock));
    if (changes_compare(tail->position, archive->seen_tail.position) != 0)
        archive->tail_moved_at = archive->view.clock;
    if (series_compare_marks(tail, &archive->seen_tail) != 0) archive->marked_at = archive->view.clock;
    archive->seen_tail = *tail;
    return NULL;
}

static struct error *checksum_if_due(struct member_archive *archive)
{
    if (!archive->writer->has_tail ||
        (!archive->view.is_stopping && !has_waited(archive, archive->checksummed_at, CHECKSUM_INTERVAL)))
        return NULL;
    archive->checksummed_at = archive->view.clock;
    return end_reading(archive, read_database(archive, read_checksum, &archive->writer->checksum));
}

/* Records that the series has reached the cluster's state, and releases the backlog's held entries, unless a
 * lost series or a candidate series may still need them. */
static void note_up_to_date(struct member_archive *archive)
{
    series_trail_note_up_to_date(&archive->trail);
    if (metric_gauge_read(&archive->config.health->has_lost_series) == 0 && archive->candidate == NULL)
        backlog_release(&archive->backlog);
}

static struct error *continue_series(struct member_archive *archive)
{
    struct error *error = refresh_series(archive);
    if (error_is(error, ERROR_NOT_FOUND)) suspend_series(archive, "it was removed", true);
    if (error != NULL) return error_ignore(ERROR_NOT_FOUND, error);
    enum backlog_fit fit = backlog_fit(&archive->backlog, &archive->writer->tail, true);
    bool is_abandoned = has_waited(archive, archive->tail_moved_at, WAIT_FOR_OTHERS);
    if (fit == BACKLOG_STARTS_AFTER_TAIL && (archive->writer->has_tail || is_abandoned)) {
        struct catching_up catching = {.archive = archive, .mark = archive->writer->tail};
        error = end_reading(archive, catch_up(archive, &catching));
        buf_deinit(&catching.entries);
        if (error != NULL || archive->writer == NULL) return error;
        fit = backlog_fit(&archive->backlog, &archive->writer->tail, true);
    }

    if (fit == BACKLOG_FITS) {
        error_free(checksum_if_due(archive)); /* a missing hash must not hold up the changes */
        TRY(write_backlog(archive));
        archive->fits = true;
        if (archive->view.is_current && archive->marked_at == archive->view.clock) note_up_to_date(archive);
    }

    if (fit == BACKLOG_DIFFERS) abandon_series(archive, "it has a different history", false);
    if (fit == BACKLOG_ENDS_BEFORE_TAIL && is_abandoned && archive->caught_up_at != 0 &&
        has_waited(archive, archive->caught_up_at, WAIT_FOR_OTHERS))
        abandon_series(archive, "it has changes that the cluster has lost", false);
    return NULL;
}

/* ---- writing base snapshots ---- */

struct base {
    struct member_archive *archive;
    struct changes_mark mark;
    uint64_t size;
    int64_t appended_at;
    /* The arguments of the current read_image call, for read_base_part. */
    uint64_t offset;
    void *data;
    size_t part_size;
};

static struct error *read_base_mark(const struct backend_reader *reader, void *job)
{
    struct base *base = job;
    base->size = bolt_size(reader->tx);
    return rows_read_mark(reader, &base->mark, NULL);
}

static struct error *read_base_part(const struct backend_reader *reader, void *job)
{
    const struct base *base = job;
    size_t read;
    return bolt_image_read(reader->tx, base->offset, base->data, base->part_size, &read);
}

static struct error *read_image(void *context, uint64_t offset, void *data, size_t size)
{
    struct base *base = context;
    base->offset = offset;
    base->data = data;
    base->part_size = size;
    return read_database(base->archive, read_base_part, base);
}

/* Keeps appending changes while a base is written. Any other problem with the series is left to the next step. */
static bool append_meanwhile(void *context)
{
    struct base *base = context;
    struct member_archive *archive = base->archive;
    struct error *error = refresh_member_view(archive);
    bool goes_on = error == NULL && !archive->view.is_stopping && !archive->view.is_corrupt;
    if (goes_on && has_waited(archive, base->appended_at, MEMBER_ARCHIVE_INTERVAL)) {
        base->appended_at = archive->view.clock;
        error = refresh_series(archive);
        if (error == NULL && backlog_fit(&archive->backlog, &archive->writer->tail, true) == BACKLOG_FITS)
            error = write_backlog(archive);
        if (error == NULL && backlog_size(&archive->backlog) == 0) report_freshness(archive);
    }
    error_free(error);
    return goes_on;
}

/* Opens the database state for a base, and makes disk space for it. Reads the clock after the database, so
 * that all changes in the base precede its time. */
static struct error *begin_base(struct member_archive *archive, struct base *base)
{
    *base = (struct base){.archive = archive};
    TRY(read_database(archive, read_base_mark, base));
    TRY(refresh_member_view(archive));
    const struct series_manager_view view = manager_view_of(archive);
    base->mark.time = archive->view.time;
    return series_manager_make_room_for_base(archive->manager, archive->writer, &view);
}

static struct error *write_base(struct member_archive *archive, struct base *base)
{
    const struct snapshot_source source = {base->size, read_image, append_meanwhile, base};
    uint8_t digest[SNAPSHOT_DIGEST_SIZE];
    struct fs_file *file;
    base->mark.steady = ++archive->writer->steady;
    TRY(read_database(archive, read_checksum, &archive->writer->checksum));
    TRY(writer_begin_base(archive->writer, &file));
    struct error *error = end_reading(archive, snapshot_file_save(file, &source, digest));
    return writer_end_base(archive->writer, file, error, &base->mark);
}

/* Ends the read transaction and reports the base's result. Takes ownership of the error. */
static void end_base(struct member_archive *archive, struct error *error)
{
    const struct series_manager_view view = manager_view_of(archive);
    series_manager_end_base(archive->manager, &view, end_reading(archive, error));
}

/* Whether this member may begin a new series now. The leader may do so first, and the other members only
 * after a wait. If another member has just begun a series, every member waits to see whether it can join that
 * one. */
static bool may_begin_series(const struct member_archive *archive)
{
    if (archive->caught_up_at == 0 || archive->view.is_stopping) return false;
    if (archive->candidate_found_at != 0 &&
        !has_waited(archive, archive->candidate_found_at, WAIT_FOR_OTHERS))
        return false;
    return archive->view.is_leader || (has_waited(archive, archive->caught_up_at, WAIT_FOR_OTHERS) &&
                                       has_waited(archive, archive->tail_moved_at, WAIT_FOR_OTHERS));
}

static struct error *begin_series(struct member_archive *archive)
{
    assert(archive->writer == NULL && archive->view.is_current);
    struct base base = {.mark = {CHANGES_EMPTY, .time = archive->view.time}};
    struct writer *writer;
    bool needs_base = changes_compare(archive->backlog.from.position, CHANGES_EMPTY) != 0;
    if (needs_base) TRY(begin_base(archive, &base));
    TRY(series_trail_note_loss(&archive->trail));
    TRY(writer_create(&archive->config.writer, (uint32_t)rng_next(&archive->rng) | 1, &base.mark,
                      archive->view.clock, &writer));
    use_series(archive, writer);
    archive->config.member.has_series(archive->config.member.context, &writer->series,
                                      archive->no_series_reason, archive->lost_after);
    if (needs_base) end_base(archive, write_base(archive, &base));
    return NULL;
}

static struct error *manage_series(struct member_archive *archive)
{
    const struct series_manager_view view = manager_view_of(archive);
    struct error *error = series_manager_step(archive->manager, archive->writer, &view);
    struct base base;
    if (archive->fits) report_freshness(archive);
    if (!archive->view.is_current || !series_manager_is_base_due(archive->manager, &view, false))
        return error;
    struct error *failure = begin_base(archive, &base);
    end_base(archive, failure != NULL ? failure : write_base(archive, &base));
    return error;
}

/* Begins a new series after this member's data has diverged. The old series may hold wrong rows, even if its
 * end matches the repaired database. The other members then switch to the new series. */
static struct error *begin_after_divergence(struct member_archive *archive)
{
    uint64_t divergences = archive->view.divergences;
    if (archive->writer != NULL)
        abandon_series(archive, "this member's data had diverged, and may have reached it", false);
    while (archive->trail.memory.ids[0] != 0)
        series_trail_forget(&archive->trail, archive->trail.memory.ids[0]);
    if (!archive->view.is_current || archive->view.is_stopping) return NULL;
    TRY(end_reading(archive, begin_series(archive)));
    archive->divergences = divergences;
    return NULL;
}

/* ---- a step ---- */

struct error *member_archive_step(struct member_archive *archive)
{
    const struct member_archive_view *view = &archive->view;
    archive->fits = false;
    TRY(refresh_member_view(archive));
    if (view->is_corrupt) return error_new(ERROR_CORRUPT, "this member has a CORRUPT alarm, or is unfit");
    TRY(list_series(archive));
    if (view->divergences != archive->divergences) return begin_after_divergence(archive);
    try_candidate(archive);
    bool had_series = archive->writer != NULL;
    struct error *error = had_series ? continue_series(archive) : NULL;
    /* If the series was just given up, look for another one in the directory to continue. */
    if (had_series && archive->writer == NULL && error == NULL) error = list_series(archive);
    if (archive->writer == NULL && error == NULL && may_begin_series(archive))
        error = end_reading(archive, begin_series(archive));
    if (archive->writer == NULL) return error;
    /* Retention also runs after an error, because old files may be what fills the disk. */
    return error_first(error, view->is_stopping ? writer_finish(archive->writer) : manage_series(archive));
}

struct member_archive *member_archive_new(const struct member_archive_config *config)
{
    struct member_archive *archive = mem_zalloc(1, sizeof(*archive));
    archive->config = *config;
    archive->trail = (struct series_trail){&archive->config.writer, config->health, config->member.tell,
                                           config->member.context, .memory = config->memory};
    archive->no_series_reason = config->memory.expected == 0
                                    ? "this member knows of no series that it could continue"
                                    : "it was removed";
    rng_init(&archive->rng, config->seed);
    archive->manager = series_manager_new(
        &(const struct series_manager_config){&archive->config.writer, config->health, config->retention,
                                              config->has_inline_trials, config->member.tell,
                                              config->member.context});
    return archive;
}

void member_archive_free(struct member_archive *archive)
{
    writer_free(archive->writer);
    writer_free(archive->candidate);
    backlog_deinit(&archive->backlog);
    series_manager_free(archive->manager);
    free(archive);
}
