/* revision_dater: decides when a member's revisions were made, and enters that in its revision_times. It does
 * no I/O.
 *
 * A revision is applied at about the time of its write only while the member is *current*. A member cannot see that by
 * itself: while its disk or its link is slow, it still hears from the leader, but not of new commits. So it counts as
 * current only for TIME_PRECISION after the start of a linearizable read that has succeeded. A revision that is applied
 * at any other time gets a period that begins with the last such read.
 *
 * The period normally ends when the revision is applied, because an entry may have been committed only after
 * the member's restart. The exception is an entry that the previous process already knew to be committed.
 * Such an entry is older than the last write to the log, so its period ends before the outage. */
#ifndef ARCHIVE_FORMAT_REVISION_DATER_H
#define ARCHIVE_FORMAT_REVISION_DATER_H

#include "archive/format/revision_times.h"

/* A power cut loses no more than this of what was written without a sync. */
#define DATER_LOSS_MAX MINUTE
/* The times are saved this often even without new revisions, so that a change just before a crash is dated precisely. */
#define DATER_SAVE_INTERVAL (TIME_PRECISION / 2)
/* A linearizable read begins this often. The rest of TIME_PRECISION is the time that it may take. */
#define DATER_READ_INTERVAL (TIME_PRECISION / 3)

/* What the member's previous process has left on disk. */
struct dater_log {
    uint64_t committed; /* the stored commit index, or the end of a sole voter's log */
    int64_t date;       /* the modification time of the newest log or database file; 0: unknown */
};

/* The member's clocks and state at one moment. */
struct dater_view {
    int64_t now;
    int64_t steady; /* a clock that is never set, and runs on while the host is suspended */
    bool is_published, has_leader;
};

/* To initialise a dater, zero it, read `times` from their file, and call revision_dater_start. */
struct revision_dater {
    struct revision_times times;
    bool needs_rewrite; /* the file of `times` must be rewritten, not appended to; the caller clears this */
    enum { DATER_STARTING, DATER_CURRENT, DATER_BEHIND } state;

    /* These are private. */
    uint32_t boot;
    uint64_t committed;
    int64_t committed_by; /* the entries up to `committed` were committed by this time; 0: unknown */
    /* By the steady clock: the member has applied all that was committed before `proved_at`, and has last moved
     * times.known_until at `assumed_at`. */
    int64_t proved_at, assumed_at;
    int64_t stamped;   /* the revision that was applied last */
    bool is_replaying; /* the revision `stamped` was committed before this process started */
};

/* Starts the dater. `boot` identifies this boot of this host, or is 0 if unknown. */
void revision_dater_start(struct revision_dater *dater, struct dater_log log, uint32_t boot);
/* Call this several times a second. Returns whether the member is current. */
bool revision_dater_tick(struct revision_dater *dater, struct dater_view view);
/* Reports that a linearizable read, which began at `began` by the steady clock, has succeeded. */
void revision_dater_on_read(struct revision_dater *dater, struct dater_view view, int64_t began);
/* Reports that the member is about to apply changes that were made some time ago, such as a snapshot. */
void revision_dater_fall_behind(struct revision_dater *dater);
/* Reports that the member has applied the log up to `index`, and is at `revision`. Returns when that change
 * was made. */
struct revision_period revision_dater_stamp(struct revision_dater *dater, struct dater_view view,
                                            int64_t revision, uint64_t index);

#endif
