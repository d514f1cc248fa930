/* value_lines: the value of a key, or its history, as lines with a scroll position. The lines are rebuilt
 * when their content has changed. */
#ifndef TUI_DATA_VALUE_LINES_H
#define TUI_DATA_VALUE_LINES_H

#include "tui/data/key_detail.h"
#include "tui/screen/glyphs.h"
#include "value/value.h"

/* How the lines are wanted. */
struct value_look {
    bool with_history;
    int columns;
    struct value_options options;
    const struct glyphs *glyphs;
};

/* Zero-initialised is empty. */
struct value_lines {
    struct buf text;
    size_t *starts;
    size_t count, capacity, top, height;
    size_t last_version_at; /* in the text of a history */
    /* Of the present value: */
    struct buf label;
    bool is_masked;
    struct {
        int64_t revision, timed_at;
        struct value_look look;
        size_t versions;
        bool ended;
        enum key_detail_state state;
        struct buf key;
    } made_of;
};

void value_lines_deinit(struct value_lines *lines);
void value_lines_make(struct value_lines *lines, const struct key_detail *detail,
                      const struct value_look *look);
/* Sets the number of visible lines, and keeps the scroll position within the text. */
void value_lines_fit(struct value_lines *lines, size_t height);
void value_lines_scroll(struct value_lines *lines, long rows);
struct bytes value_lines_at(const struct value_lines *lines, size_t line);

/* Appends what the user gets who copies a value: its bytes, or what they say if they have to be decoded or
 * masked. Returns what to call it, such as "the value". */
const char *value_lines_copy(struct bytes key, struct bytes stored, int64_t revision,
                             const struct value_options *options, struct buf *out);

#endif
