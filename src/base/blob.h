/* blob: immutable bytes with a reference count.
 *
 * Blobs allow sharing without copying: the log, the applier and the peers share an entry's data, and all
 * watchers share an encoded event. The count is atomic, so references may be dropped on any thread. The bytes
 * must not change once there is a second reference.
 */
#ifndef BASE_BLOB_H
#define BASE_BLOB_H

#include "base/bytes.h"

#include <stdatomic.h>

struct blob {
    atomic_uint references;
    size_t size;
    uint8_t data[];
};

/* Allocates `size` bytes, which the caller fills. The caller has one reference. */
struct blob *blob_new(size_t size) __attribute__((returns_nonnull, warn_unused_result));
struct blob *blob_from(struct bytes bytes) __attribute__((returns_nonnull, warn_unused_result));
/* Adds a reference and returns `blob`, which may be NULL. */
struct blob *blob_ref(struct blob *blob);
/* Like blob_ref, but without a locked instruction, for a blob that has not left the calling thread yet. */
static inline struct blob *blob_ref_local(struct blob *blob)
{
    unsigned references = atomic_load_explicit(&blob->references, memory_order_relaxed);
    atomic_store_explicit(&blob->references, references + 1, memory_order_relaxed);
    return blob;
}
/* Drops a reference. Accepts NULL. */
void blob_unref(struct blob *blob);

/* A message in several pieces, because it is too large for a single allocation. Zero-initialised means
 * empty. */
struct blob_list {
    struct blob **items;
    size_t count, capacity;
    size_t size; /* total size in bytes */
};

/* Takes over the reference. */
void blob_list_add(struct blob_list *list, struct blob *blob);
/* Appends all blobs of `from`, which becomes empty. */
void blob_list_move(struct blob_list *list, struct blob_list *from);
/* Removes the first blob and returns its reference. The list must not be empty. Once it becomes empty, it
 * uses no memory. */
struct blob *blob_list_take_first(struct blob_list *list) __attribute__((returns_nonnull));
void blob_list_deinit(struct blob_list *list);

static inline struct bytes blob_bytes(const struct blob *blob)
{
    return blob == NULL ? BYTES_EMPTY : bytes_of(blob->data, blob->size);
}

#endif
