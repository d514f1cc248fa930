/* colour: text with a semantic colour, such as keyword or error, for each byte.
 *
 * Colours are stored apart from the text, so a value cannot inject escape sequences. colour_write converts them to
 * terminal codes; etcdtop maps them to its theme. */
#ifndef SHELL_PRESENT_COLOUR_H
#define SHELL_PRESENT_COLOUR_H

#include "base/buf.h"

enum colour {
    COLOUR_PLAIN,
    COLOUR_DIM,
    COLOUR_KEYWORD, /* keywords and command names */
    COLOUR_NAME,    /* names of options, variables and JSON fields */
    COLOUR_STRING,
    COLOUR_NUMBER,
    COLOUR_GOOD,
    COLOUR_BAD,
    COLOUR_DANGER,
    COLOUR_MISTAKE, /* the place in a line that is wrong */
    COLOURS,
};

/* A text and its colours. A zeroed struct is empty. */
struct coloured {
    struct buf text;
    struct buf colours; /* one for each byte of the text */
};

void coloured_deinit(struct coloured *coloured);
void coloured_clear(struct coloured *coloured);
void coloured_add(struct coloured *coloured, enum colour colour, struct bytes text);
void coloured_printf(struct coloured *coloured, enum colour colour, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Colours the bytes from `start` up to `end`. */
void coloured_paint(struct coloured *coloured, size_t start, size_t end, enum colour colour);
/* Returns the offset at which the run of one colour that begins at `start` ends. */
size_t coloured_run_end(const struct coloured *coloured, size_t start);

/* If a JSON object or array begins at `start`, colours it and returns its end. Else returns `start`. */
size_t coloured_paint_json(struct coloured *coloured, size_t start);
/* Colours the text from `start` on, as far as it is YAML. */
void coloured_paint_yaml(struct coloured *coloured, size_t start);

/* Whether the descriptor is a terminal that has colours, and NO_COLOR is not set. */
bool colour_is_wanted(int descriptor);
/* Appends the text for a terminal, with control characters made visible. */
void colour_write(struct buf *out, const struct coloured *coloured, bool has_colours);

#endif
