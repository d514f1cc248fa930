/* arena_text: moves a text that was built in a buffer into an arena. */
#ifndef BASE_ARENA_TEXT_H
#define BASE_ARENA_TEXT_H

#include "base/arena.h"
#include "base/buf.h"

/* Returns a zero-terminated copy of the text, and frees the buffer. */
static inline char *arena_take_text(struct arena *arena, struct buf *text)
{
    char *copy = arena_string(arena, buf_bytes(text));
    buf_deinit(text);
    return copy;
}

#endif
