/* residency: lets a thread that must not wait for the disk read a mapped file.
 *
 * An access to a page that is not in the page cache stops the thread until the disk has read it. A transaction with a
 * `struct bolt_residency` first asks the kernel whether the page is cached, and returns ERROR_WOULD_BLOCK instead:
 *
 *     read ─▶ ERROR_WOULD_BLOCK ─▶ bolt_fetch(missed), on another thread ─▶ bolt_residency_add ─▶ read again
 *
 * The kernel's answers are remembered, so most reads need no system call. They become wrong when pages are evicted or
 * the file is replaced. Then a read waits after all, but its result is still right.
 */
#ifndef BOLT_RESIDENCY_H
#define BOLT_RESIDENCY_H

#include <stddef.h>
#include <stdint.h>

struct bolt_tx;

/* Adjacent sections of the file. Each has 128 KiB, as much as Linux usually reads for a page fault. */
struct bolt_extent {
    uint64_t first, count;
};

/* What is known about which pages are cached. Initialize it with zeros; one thread at a time may use it. */
struct bolt_residency {
    struct bolt_extent missed; /* the sections whose absence caused the last ERROR_WOULD_BLOCK */
    uint32_t *cached;          /* private: for each section, the blocks that were seen in the page cache */
    size_t count;
};

/* Makes a read transaction fail instead of waiting for the disk; NULL restores waiting, which is the default. A
 * cursor that has returned ERROR_WOULD_BLOCK must seek again. */
void bolt_set_residency(struct bolt_tx *tx, struct bolt_residency *residency);
/* Marks the extent as cached without asking the kernel, so that a retried read always makes progress. */
void bolt_residency_add(struct bolt_residency *residency, struct bolt_extent extent);
/* Forgets which pages are cached, and frees the bitmap that recorded them. */
void bolt_residency_clear(struct bolt_residency *residency);

/* Reads the extents into the page cache, all in parallel, and waits for them. Parts beyond the transaction's last
 * page are ignored. */
void bolt_fetch(const struct bolt_tx *tx, const struct bolt_extent *extents, size_t count);

#endif
