/* member_archive: decides what one member writes to the continuous archive, and writes it. It reads no clock and starts
 * no thread.
 *
 * Members coordinate through the directory alone, so it does not matter whether they share one. Each compares the end of
 * its series, the tail, with the changes that it has applied (backlog.h), and drops those that are archived. The leader
 * writes the rest at once, and so does the member that wrote the tail. The others wait a second before they take over. So
 * a shared directory gets each change once, and a private one gets all.
 *
 *     the tail and the backlog       what the member does
 *     fit                            appends the backlog
 *     have entries between them      reads these revisions from the database; if they are compacted, there is a gap
 *     differ                         begins a new series
 *
 * While a series is lost, the backlog holds on to its entries, because the database has only the keys of the past.
 *
 * A member continues a series only if it remembers it, or has seen it grow to a state that the member has had, too. Names
 * and ids are not enough: a restored cluster may have the same ones. Every two seconds, the member records a hash of its
 * database. series_trail.h handles series that vanish and return; series_manager.h, space, base snapshots and retention.
 */
#ifndef ARCHIVE_WRITE_MEMBER_ARCHIVE_H
#define ARCHIVE_WRITE_MEMBER_ARCHIVE_H

#include "archive/format/revision_times.h"
#include "archive/write/backlog.h"
#include "archive/write/series_trail.h"

/* This file in the folder `member` names the series to continue after a restart. An offline edit of the database must
 * remove it. etcd ignores it. */
#define MEMBER_ARCHIVE_SERIES_FILE "archive"

/* The member's clocks and state at one moment. */
struct member_archive_view {
    int64_t clock, time; /* the monotonic clock and the wall clock */
    bool is_leader;
    bool is_current;      /* the member has applied all that its cluster has committed */
    bool is_corrupt;      /* this member is unfit or has a CORRUPT alarm, so nothing is written */
    uint64_t divergences; /* how often the member's data were found wrong, possibly after being archived */
    bool is_in_doubt;     /* some member has a CORRUPT alarm, so nothing is removed */
    bool keeps_former;    /* the cluster has lost its data, so earlier series must stay */
    bool is_stopping;
    uint64_t database; /* the database's size in bytes */
    uint64_t reserve;  /* bytes that must stay free in the directory */
};

/* The callbacks through which the archive reads its member. */
struct member_archive_source {
    /* Moves what the member has applied to the backlog. Returns false if the member has gone. */
    bool (*look)(void *context, struct backlog *backlog, struct member_archive_view *view);
    /* Runs `read` in a read transaction that lasts until `end_reading`, so successive calls see the same
     * data. `read` does no I/O in the backup directory. */
    struct error *(*read)(void *context,
                          struct error *(*read)(const struct backend_reader *reader, void *job), void *job);
    void (*end_reading)(void *context);
    /* Returns when a revision was made. It is called only from within `read`. */
    struct revision_period (*period_of)(void *context, int64_t revision);
    /* Reports the series that is written from now on. Pass `memory` in member_archive_config after a restart. */
    void (*remember)(void *context, const struct archive_series *series, const struct series_memory *memory);
    /* Reports a series that is new to the member. `why` is static text if the member has begun the series, and NULL if it
     * has joined it. `lost_after` is the last revision before a gap, or 0. */
    void (*has_series)(void *context, const struct archive_series *series, const char *why,
                       int64_t lost_after);
    void (*tell)(void *context, enum archive_event event, const char *text);
    void *context;
};

struct member_archive_config {
    struct writer_config writer;
    struct retention_policy retention;
    struct series_memory memory;
    uint64_t seed;
    struct member_archive_source member;
    struct archive_health *health; /* borrowed */
    bool has_inline_trials;
};

struct member_archive;

struct member_archive *member_archive_new(const struct member_archive_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
void member_archive_free(struct member_archive *archive);

#define MEMBER_ARCHIVE_INTERVAL (250 * MILLISECOND)
/* Call this every MEMBER_ARCHIVE_INTERVAL, also after an error. A step that makes a base snapshot takes long,
 * but keeps appending changes meanwhile. */
struct error *member_archive_step(struct member_archive *archive) __attribute__((warn_unused_result));

#endif
