/* series_trail: decides which series in the directory a writer must go on with, when series vanish and return. Members
 * (member_archive.h) and `etcdctl backup follow` (client_archive.h) both use it. It reads no clock.
 *
 * A writer *expects* one series in its directory, normally the one that it writes. That series is *lost* if it is not
 * there and retention has not removed it (retain/gone_series.h). Other series in the directory make no difference.
 *
 * A writer cannot tell a volume that is unmounted from one that was emptied on purpose. So it leaves a *note* that names
 * the lost series, and writes another, but goes on expecting the lost one. So does every writer that sees the note, and
 * all of them warn. That ends when the series is back, or when the operator accepts the loss by deleting the note.
 *
 * The *trail* lists the series that the writer has written, and has found no reason to give up. Whenever one of them is
 * in the directory, the writer continues it from its end there, as after a restart. If several are, it brings the older
 * one up to date first, which closes the gap between them.
 */
#ifndef ARCHIVE_WRITE_SERIES_TRAIL_H
#define ARCHIVE_WRITE_SERIES_TRAIL_H

#include "archive/write/series_manager.h"
#include "archive/write/series_memory.h"

/* Zero-initialize it, and set the public fields. The pointers are borrowed. */
struct series_trail {
    const struct writer_config *place;
    struct archive_health *health;
    void (*tell)(void *context, enum archive_event event, const char *text);
    void *context;
    struct series_memory memory;
    /* These are private. */
    uint64_t up_to_date; /* the series that was entered last, once it has reached the cluster's state */
    uint64_t unfilled;   /* a lost series, until it has returned and is up to date again; 0: none */
    uint64_t other_gaps; /* how many gaps were open before that loss */
    bool owes_note;      /* the last series_trail_choose found a loss that has no note file yet */
};

/* Call this about once a second, and before beginning a series, with the result of series_list. Updates the
 * warning and the memory. Sets *chosen to the series to write, or to NULL if the directory has none of the trail. After
 * an error, the writer must not enter a series. */
struct error *series_trail_choose(struct series_trail *trail, const struct archive_series *all, size_t count,
                                  const struct archive_series **chosen) __attribute__((warn_unused_result));
/* Writes the note file if the last series_trail_choose has found a loss. Call this before beginning a series,
 * or resuming one that nobody writes. It is not needed when joining another writer's series: that writer has
 * written the note, or the loss was accepted. */
struct error *series_trail_note_loss(struct series_trail *trail) __attribute__((warn_unused_result));
/* Records that the writer goes on with this series. */
void series_trail_enter(struct series_trail *trail, const struct archive_series *series);
/* Records that the writer's series has reached the cluster's state. */
void series_trail_note_up_to_date(struct series_trail *trail);
/* Forgets a series that cannot or need not be continued. */
void series_trail_forget(struct series_trail *trail, uint64_t id);

#endif
