/* member_archive: decides what one member writes to the archive, and writes it. It reads no clock and starts no thread.
 *
 * Members agree through the directory alone, so it does not matter whether they share one. Each looks at the tail
 * of its series, and drops from its backlog what is there. The leader writes the rest at once, and so does the
 * member that wrote the tail. The others wait a second, and then take over with their own backlog. So a shared
 * directory gets each change once, and a directory of one member gets all.
 *
 *     the tail and the backlog       what the member does
 *     fit                            appends the backlog
 *     have entries between them      reads these revisions from the database; if they are compacted, there is a gap
 *     differ                         begins a new series
 *
 * A member continues a series only if it remembers it, or if it has seen the series grow to a state that it has
 * been in itself. It never trusts names or ids alone: a restored cluster may have the same. Every two seconds it
 * hashes its database for the marks. series_manager.h does the rest.
 */
#ifndef ARCHIVE_WRITE_MEMBER_ARCHIVE_H
#define ARCHIVE_WRITE_MEMBER_ARCHIVE_H

#include "archive/format/revision_times.h"
#include "archive/write/backlog.h"
#include "archive/write/series_manager.h"

/* In the folder `member`: the series that it continues after a restart. Whoever changes the database behind the
 * member's back removes it. etcd ignores it. */
#define MEMBER_ARCHIVE_SERIES_FILE "archive"

/* The member at one moment. */
struct member_archive_view {
    int64_t clock, time; /* monotonic; since 1970 */
    bool is_leader;
    bool is_current;   /* it has applied what its cluster has committed */
    bool is_corrupt;   /* it writes nothing */
    bool is_in_doubt;  /* another member is corrupt, or this one is; it removes nothing */
    bool keeps_former; /* as in retention_policy */
    bool is_stopping;
    uint64_t database; /* its size */
    uint64_t reserve;  /* bytes that must stay free in the directory */
};

/* How a duty reaches its member. */
struct member_archive_source {
    /* Moves what the member has applied to the backlog. Returns false if the member has gone. */
    bool (*look)(void *context, struct backlog *backlog, struct member_archive_view *view);
    /* Runs `read` on one state of the database, which stays the same until `end_reading`. `read` does not wait
     * for the directory. */
    struct error *(*read)(void *context,
                          struct error *(*read)(const struct backend_reader *reader, void *job), void *job);
    void (*end_reading)(void *context);
    /* Only within `read`. */
    struct revision_period (*period_of)(void *context, int64_t revision);
    /* From now on, and after a restart, this is duty_config.series. `why` is static text if the member has begun
     * the series, and NULL if it has joined it. `lost_after` is the last revision before a gap; 0: none. */
    void (*has_series)(void *context, const struct archive_series *series, const char *why,
                       int64_t lost_after);
    void (*tell)(void *context, enum archive_event event, const char *text);
    void *context;
};

struct member_archive_config {
    struct writer_config writer;
    struct retention_policy retention;
    uint64_t series; /* the id of the one that the member remembers; 0: none */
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
/* Call this at every interval, also after an error. A step that makes a base takes long, but goes on appending. */
struct error *member_archive_step(struct member_archive *archive) __attribute__((warn_unused_result));

#endif
