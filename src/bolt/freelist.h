/* freelist: the pages of the file that may be written.
 *
 * A page is used, free, or pending: a transaction has freed it, but an older one may still read it. The
 * free and the pending pages are bitmaps over all pages below the high-water mark (256 KiB each for an 8 GiB
 * file). This makes it cheap to free a page, to test whether it is free and to find the lowest free page,
 * however scattered the free pages are.
 *
 *      used ── freelist_free_pages ──▶ pending ── freelist_release, when no reader sees it ──▶ free
 *        ▲                                                                                      │
 *        └───────────────────────────────── freelist_allocate ──────────────────────────────────┘
 *
 * Pages freed by the current transaction are pending at once. freelist_commit combines them into a batch,
 * freelist_forget makes them used again. Only the writer's thread may use a freelist.
 *
 * A page that transaction W wrote and transaction F freed is seen by the readers of W to F - 1, and by no
 * older one. So a reader keeps only the pages of its own state, however long it stays. A batch waits for the
 * newest reader that sees its pages. When that has ended, each page passes to the next older reader if that
 * sees it too, and is free otherwise.
 */
#ifndef BOLT_FREELIST_H
#define BOLT_FREELIST_H

#include "base/bytes.h"

#include <sys/queue.h>

struct span {
    uint64_t page;
    uint64_t count;
};

struct spans {
    struct span *items;
    size_t count;
    size_t capacity;
};

void spans_deinit(struct spans *spans);
void spans_add(struct spans *spans, uint64_t page, uint64_t count);

/* Pending pages that the state `txid` contains, and no later one that is being read. */
struct freelist_batch {
    SLIST_ENTRY(freelist_batch) link;
    uint64_t txid;
    struct spans spans;
};

struct freelist {
    uint64_t *free; /* one bit per page */
    /* One bit per page. */
    uint64_t *pending;
    uint64_t *written; /* for each page, the txid that wrote it; 0: before the file was opened */
    size_t words;
    uint64_t limit; /* number of pages covered by the bitmaps */
    uint64_t free_count;
    uint64_t pending_count;
    size_t first_word;                    /* there is no free page in earlier words */
    uint64_t hopeless;                    /* there is no run of free pages of this length or longer */
    struct spans current;                 /* freed by the current transaction */
    SLIST_HEAD(, freelist_batch) batches; /* newest first */
};

void freelist_init(struct freelist *list);
void freelist_deinit(struct freelist *list);

/* Adds the pages up to `high_water`, as used pages. */
void freelist_extend(struct freelist *list, uint64_t high_water);
/* Makes used pages free: those found when opening the file, or those of a cancelled allocation. Returns false
 * if one of them is not used. */
bool freelist_add(struct freelist *list, uint64_t page, uint64_t count) __attribute__((warn_unused_result));
/* Allocates the lowest run of `count` free pages. Returns false if there is none. */
bool freelist_allocate(struct freelist *list, uint64_t count, uint64_t *page)
    __attribute__((warn_unused_result));

/* The committed transaction `txid` has written these pages. */
void freelist_written(struct freelist *list, uint64_t page, uint64_t count, uint64_t txid);

/* Makes used pages pending. Returns false if one of them is not used. */
bool freelist_free_pages(struct freelist *list, uint64_t page, uint64_t count)
    __attribute__((warn_unused_result));
void freelist_commit(struct freelist *list, uint64_t txid);
void freelist_forget(struct freelist *list);
/* Makes the pending pages free that none of the open readers sees. `readers` are their txids, ascending. */
void freelist_release(struct freelist *list, const uint64_t *readers, size_t count);

bool freelist_is_free(const struct freelist *list, uint64_t page);
bool freelist_is_pending(const struct freelist *list, uint64_t page);
/* Returns a bitmap of the first `count` pages, in which those are set that the state `txid` contains. That state must
 * have an open reader, and no transaction may be under way. The caller frees the bitmap. */
uint64_t *freelist_pages_of_state(const struct freelist *list, uint64_t txid, uint64_t count)
    __attribute__((returns_nonnull, warn_unused_result));
bool freelist_bitmap_has(const uint64_t *bitmap, uint64_t page);

#endif
