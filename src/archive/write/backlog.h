/* backlog: buffers the changes that a member has applied until they are in the archive. It does no I/O.
 *
 * The node's thread fills one backlog, and the archiver's thread regularly moves its content to a second one. There it is
 * compared with the end of the archive, because another member may have written the same changes already.
 */
#ifndef ARCHIVE_WRITE_BACKLOG_H
#define ARCHIVE_WRITE_BACKLOG_H

#include "archive/format/changes.h"

/* If a backlog exceeds this many bytes, its entries are dropped. Their revisions can still be read from the
 * database. */
enum { BACKLOG_SIZE_MAX = 64 << 20 };

/* Zero-initialize it, then call backlog_begin_at. */
struct backlog {
    struct changes_mark from, to; /* the states before and after the entries; `to` has no digest */
    /* These are private. */
    struct buf bytes;
    size_t head, tail; /* offsets of the complete entries; the unfinished entry follows */
    /* the distance from the start of the last entry that made a revision to `tail`; 0: no such entry */
    uint32_t since_revision;
    bool is_dropping; /* the unfinished entry has exceeded BACKLOG_SIZE_MAX */
    /* after backlog_hold: dropped entries, before `head`, are kept; they start at `held_from` */
    bool is_holding;
    struct changes_mark held_from;
};

void backlog_deinit(struct backlog *backlog);
/* Drops all entries, and makes `mark` the state before the next entry. */
void backlog_begin_at(struct backlog *backlog, const struct changes_mark *mark);
void backlog_add_operation(struct backlog *backlog, const struct changes_operation *operation);
/* Completes the entry whose operations were just added. An entry without operations only advances backlog.to. */
void backlog_end_entry(struct backlog *backlog, const struct changes_entry *entry);
/* Moves the entries of `newer` to the end of `backlog`. If there is a gap between the two, drops the old
 * entries first. */
void backlog_take(struct backlog *backlog, struct backlog *newer);

static inline size_t backlog_size(const struct backlog *backlog)
{
    return backlog->tail - backlog->head;
}

/* How the tail of a series relates to a backlog. */
enum backlog_fit {
    BACKLOG_FITS,              /* the member has been in the tail's state, and has all entries since */
    BACKLOG_STARTS_AFTER_TAIL, /* entries between the tail and the backlog are missing */
    BACKLOG_ENDS_BEFORE_TAIL,  /* the member has not reached the tail yet */
    BACKLOG_DIFFERS,           /* the member has another history */
};
/* Compares the backlog with a series' tail. If it fits and `drops` is set, the entries up to the tail are dropped. */
enum backlog_fit backlog_fit(struct backlog *backlog, const struct changes_mark *tail, bool drops);

/* Returns about `size` bytes of the oldest entries, and sets *mark to the state after them. The bytes are
 * valid until the backlog changes. */
struct bytes backlog_peek(const struct backlog *backlog, size_t size, struct changes_mark *mark);
/* Drops what backlog_peek has returned. */
void backlog_drop(struct backlog *backlog, struct bytes entries, const struct changes_mark *mark);

/* Makes the backlog keep the entries that are dropped from now on, so that backlog_rewind can bring them
 * back, as long as everything fits into BACKLOG_SIZE_MAX. Does nothing if the backlog is holding already. */
void backlog_hold(struct backlog *backlog);
/* Puts the held entries back into the backlog, and goes on holding. */
void backlog_rewind(struct backlog *backlog);
void backlog_release(struct backlog *backlog);

#endif
