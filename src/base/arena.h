/* arena: short-lived memory that is freed all at once.
 *
 * Everything needed to decode, check and answer a request is allocated from one arena and freed with it,
 * never individually. Not thread-safe; an arena may move to another thread together with its request.
 */
#ifndef BASE_ARENA_H
#define BASE_ARENA_H

#include "base/buf.h"

struct arena;

struct arena *arena_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* With a first chunk of this size instead of 2 KiB, for when thousands of small arenas exist at once. */
struct arena *arena_new_sized(size_t capacity) __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void arena_free(struct arena *arena);
/* Frees everything, but keeps the first chunk for the next use. */
void arena_reset(struct arena *arena);
/* Aligned for any type; not cleared. */
void *arena_alloc(struct arena *arena, size_t size) __attribute__((returns_nonnull, warn_unused_result));
void *arena_zalloc(struct arena *arena, size_t size) __attribute__((returns_nonnull, warn_unused_result));
struct bytes arena_copy(struct arena *arena, struct bytes bytes);
/* Returns a zero-terminated copy. */
char *arena_string(struct arena *arena, struct bytes bytes)
    __attribute__((returns_nonnull, warn_unused_result));
char *arena_printf(struct arena *arena, const char *format, ...)
    __attribute__((format(printf, 2, 3), nonnull(2), returns_nonnull));
/* Moves everything in `child` to `arena` and frees the child itself. `child` may be NULL. */
void arena_adopt(struct arena *arena, struct arena *child);
/* Bytes allocated from the system, for limits and statistics. */
size_t arena_footprint(const struct arena *arena);

static inline char *arena_strdup(struct arena *arena, const char *string)
{
    return arena_string(arena, bytes_from_string(string));
}

/* Copies the content of a buffer into the arena, and frees the buffer. */
static inline struct bytes arena_take_bytes(struct arena *arena, struct buf *buf)
{
    struct bytes copy = arena_copy(arena, buf_bytes(buf));
    buf_deinit(buf);
    return copy;
}

/* Like arena_take_bytes, but the copy is a zero-terminated string. */
static inline char *arena_take_text(struct arena *arena, struct buf *text)
{
    char *copy = arena_string(arena, buf_bytes(text));
    buf_deinit(text);
    return copy;
}

#endif
