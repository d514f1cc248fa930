/* arena_text: joins, quotes and escapes text, and returns the result as a string in an arena. This suits the parts of
 * a message, which need no buffer of their own then. */
#ifndef BASE_ARENA_TEXT_H
#define BASE_ARENA_TEXT_H

#include "base/arena.h"
#include "base/escape.h"
#include "base/shell_word.h"

static inline char *arena_join(struct arena *arena, const char *const *items, size_t count,
                               const char *separator)
{
    struct buf text = {0};
    for (size_t i = 0; i < count; i++) buf_printf(&text, "%s%s", i > 0 ? separator : "", items[i]);
    return arena_take_text(arena, &text);
}

/* Escapes the text with escape_line. */
static inline char *arena_escape_line(struct arena *arena, const char *text)
{
    struct buf line = {0};
    escape_line(&line, bytes_from_string(text));
    return arena_take_text(arena, &line);
}

/* Quotes the text with shell_word_append. */
static inline char *arena_shell_word(struct arena *arena, const char *text)
{
    struct buf word = {0};
    shell_word_append(&word, text);
    return arena_take_text(arena, &word);
}

#endif
