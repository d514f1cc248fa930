/* residency: lets a thread that must not wait for the disk read a mapped file, and reads no more of it than is needed.
 *
 * An access to a page that is not in the page cache stops the thread until the disk has read it, and with it up to
 * megabytes of its neighbors. A transaction with a `struct bolt_residency` first asks the kernel whether the page is
 * cached, and returns ERROR_WOULD_BLOCK instead:
 *
 *     read ─▶ ERROR_WOULD_BLOCK ─▶ bolt_fetch(missed), on another thread ─▶ bolt_residency_add ─▶ read again
 *
 * A miss asks for a few blocks. Only while misses follow each other in the file does the amount grow. A walk in key
 * order also asks for its next leaves, wherever updates have scattered them.
 *
 * Each transaction of a read-only file has a residency of its own, which waits. It leaves the reading to the kernel,
 * whose large reads are the fastest while the cache keeps them. Once it sees that a page was evicted, it reads as above.
 *
 * The kernel's answers are remembered, so most reads need no system call. They become wrong when pages are evicted or
 * the file is replaced. Then a read waits after all, but its result is still right. That a page is missing is remembered
 * only for one attempt, which may look for thousands of rows below that page.
 */
#ifndef BOLT_RESIDENCY_H
#define BOLT_RESIDENCY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct bolt_tx;

/* Adjacent blocks of the file, of FS_BLOCK bytes each. */
struct bolt_extent {
    uint64_t first, count;
};

/* A list of extents. Initialize it with zeros, and free `items`. */
struct bolt_extents {
    struct bolt_extent *items;
    size_t count;
};

/* Returns the sum of the extents' sizes. */
uint64_t bolt_extents_bytes(const struct bolt_extents *extents);

enum {
    BOLT_MISSED_MAX = 16384, /* the most extents in `missed`; further misses are not recorded */
    BOLT_RUNS = 16,          /* how many concurrent sequential scans are tracked for read-ahead */
};

/* What is known about which pages are cached. Initialize it with zeros; one thread at a time may use it. */
struct bolt_residency {
    /* the extents to fetch; each miss adds to the list, and the owner empties it */
    struct bolt_extents missed;
    bool waits; /* a miss is no error: the reader waits while the missed blocks are read */
    /* how many further pages a cursor asks for when it misses a leaf while moving forward */
    uint32_t pages_ahead;
    uint64_t questions; /* how often the kernel was asked since bolt_residency_expire */
    uint64_t waited;    /* how often a reader has waited */

    /* Private */
    struct bolt_section *sections;
    size_t section_count;
    uint32_t epoch, attempt;
    bool has_missed; /* the page that was opened last */
    bool has_seen_eviction;
    struct bolt_extents leaving;        /* see bolt_residency_expect_give_back */
    struct bolt_extent runs[BOLT_RUNS]; /* runs of sequential misses, the most recent first */
};

/* Makes a read transaction use `residency`. With NULL, the default, it uses its own, or else leaves the reading to the
 * kernel. Each call begins a new attempt. A cursor that has returned ERROR_WOULD_BLOCK must seek
 * again. */
void bolt_set_residency(struct bolt_tx *tx, struct bolt_residency *residency);
/* Marks the extent as cached without asking the kernel, so that a retried read makes progress. */
void bolt_residency_add(struct bolt_residency *residency, struct bolt_extent extent);
/* Announces that another thread is about to call bolt_give_back with these arguments. The blocks that it will
 * evict count as missing, whatever the kernel says, until bolt_residency_end_give_back. */
void bolt_residency_expect_give_back(struct bolt_residency *residency, const struct bolt_extents *borrowed,
                                     uint64_t kept);
void bolt_residency_end_give_back(struct bolt_residency *residency);
/* Forgets which pages are cached, in constant time. */
void bolt_residency_expire(struct bolt_residency *residency);
/* Frees its memory, and leaves it zeroed. */
void bolt_residency_clear(struct bolt_residency *residency);

/* Makes the transaction raise *progress whenever it has read or written a page, so that another thread can tell a slow
 * disk from one that hangs. Only one transaction at a time may use a counter. */
void bolt_report_progress(struct bolt_tx *tx, _Atomic uint64_t *progress);

/* Reads the extents into the page cache, many at a time, and waits for them. If an extent begins with a page
 * that is longer than it, the extent grows to hold that page. Parts beyond the transaction's last page are
 * ignored. If `borrowed` is not NULL, the blocks that were not cached before are appended to it, as far as
 * the kernel tells. */
void bolt_fetch(const struct bolt_tx *tx, struct bolt_extents *extents, struct bolt_extents *borrowed);
/* Evicts the oldest extents of `borrowed`, as filled by bolt_fetch, from the page cache and removes them from
 * the list, until at most `kept` bytes remain. So a reader of the whole file leaves the cache as it found
 * it. */
void bolt_give_back(const struct bolt_tx *tx, struct bolt_extents *borrowed, uint64_t kept);

#endif
