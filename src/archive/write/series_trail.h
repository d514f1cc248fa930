/* series_trail: decides which series in the directory a writer must go on with, when series vanish and return. Members
 * (member_archive.h) and `etcdctl backup follow` (client_archive.h) both use it. It reads no clock.
 *
 * A writer cannot tell a volume that is unmounted from one that was emptied on purpose. So it begins a new series, but
 * keeps the vanished one in its *trail*: the series that it has written, and has found no reason to give up. Whenever one
 * of them is in the directory, the writer continues it from its end there, as after a restart. If several are, it brings
 * the older one up to date first, which closes the gap between them.
 *
 * A writer whose series has vanished, and that finds no other of its cluster either, leaves a *note* in the directory,
 * unless retention has made room there. All writers warn while they see the note. That ends when a mount hides it,
 * when the series that it names is back, or when the operator deletes it.
 */
#ifndef ARCHIVE_WRITE_SERIES_TRAIL_H
#define ARCHIVE_WRITE_SERIES_TRAIL_H

#include "archive/write/series_manager.h"

#define SERIES_TRAIL_NOTE "series-lost"

enum { SERIES_TRAIL_MAX = 8 };

/* The part of a trail that a member keeps over a restart. */
struct series_memory {
    uint64_t ids[SERIES_TRAIL_MAX]; /* the one that was written last comes first; 0 ends the list */
};

/* Zero-initialize it, and set the public fields. The pointers are borrowed. */
struct series_trail {
    const struct writer_config *place;
    struct archive_health *health;
    void (*tell)(void *context, enum archive_event event, const char *text);
    void *context;
    struct series_memory memory;
    uint64_t expected; /* the series that the directory should have; 0: none */
    /* These are private. */
    uint64_t up_to_date;    /* the expected series, once it has reached the cluster's state */
    uint64_t unfilled_gaps; /* the notes that this writer has left since the directory last returned */
    bool is_missing; /* at the last look, neither the expected series nor another of the cluster was there */
    bool has_returned; /* the expected series was found again, and is not up to date yet */
};

/* Call this about once a second, and before beginning a series, with the result of series_list. Updates the warning.
 * Returns the series to write, or NULL if the directory has none of the trail. */
const struct archive_series *series_trail_look(struct series_trail *trail, const struct archive_series *all,
                                               size_t count);
/* Records that the writer goes on with this series. */
void series_trail_enter(struct series_trail *trail, const struct archive_series *series);
/* Records that the writer's series has reached the cluster's state. */
void series_trail_note_up_to_date(struct series_trail *trail);
/* Forgets a series that cannot or need not be continued. */
void series_trail_forget(struct series_trail *trail, uint64_t id);
/* Call this before beginning a series. Leaves the note if the new series replaces one that has vanished. */
struct error *series_trail_note_loss(struct series_trail *trail) __attribute__((warn_unused_result));

#endif
