/* value_paint: a value, or a change of one, as coloured lines. All functions append. */
#ifndef TUI_DATA_VALUE_PAINT_H
#define TUI_DATA_VALUE_PAINT_H

#include "shell/present/colour.h"
#include "tools/value/value.h"
#include "tui/screen/glyphs.h"

struct value_look {
    int columns;
    struct value_options options;
    const struct glyphs *glyphs;
};

bool value_looks_alike(const struct value_look *a, const struct value_look *b);

/* JSON and YAML get colours. */
void value_paint(struct coloured *out, const struct value *value, int columns);
/* All lines of both values, with - and + before those that differ. In these, tabs, carriage returns and trailing
 * spaces are made visible, and the part that differs has COLOUR_DANGER. */
void value_paint_diff(struct coloured *out, struct bytes key, struct bytes before, struct bytes after,
                      const struct value_look *look);
/* The same for a small pane: only the changed fields, or the changed lines with so many around them. A long line
 * begins shortly before its change. */
void value_paint_change(struct coloured *out, struct bytes key, struct bytes before, struct bytes after,
                        size_t context, const struct value_look *look);

/* What a search looks at: the value as it is shown, and the text in its stored bytes. */
void value_searched_text(struct bytes key, struct bytes stored, int64_t revision,
                         const struct value_options *options, struct buf *out);
/* What the user gets who copies a value: its bytes, or what they say if they have to be decoded or masked.
 * Returns what to call it, such as "the value". */
const char *value_copied_text(struct bytes key, struct bytes stored, int64_t revision,
                              const struct value_options *options, struct buf *out);

#endif
