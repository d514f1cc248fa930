/* value_paint: formats a value, or the difference between two, as coloured text. All functions append to `out`. */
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

bool value_look_equal(const struct value_look *a, const struct value_look *b);

/* Writes the value, with syntax colours for JSON and YAML. */
void value_paint(struct coloured *out, const struct value *value, int columns);
/* Writes a full diff of two values, with - and + before the changed lines. In those lines, tabs, carriage returns
 * and trailing spaces are made visible, and the changed part has COLOUR_DANGER. */
void value_paint_diff(struct coloured *out, struct bytes key, struct bytes before, struct bytes after,
                      const struct value_look *look);
/* Like value_paint_diff, for a small pane: writes only the changed fields, or the changed lines with `context` lines
 * around them. A long line begins shortly before its change. */
void value_paint_change(struct coloured *out, struct bytes key, struct bytes before, struct bytes after,
                        size_t context, const struct value_look *look);

/* Writes the text that a search looks at: the decoded value, and the readable parts of its stored bytes. */
void value_searched_text(struct bytes key, struct bytes stored, int64_t revision,
                         const struct value_options *options, struct buf *out);
/* Writes the text for the clipboard: the stored bytes, or the decoded or masked value if the screen shows that. Returns
 * a name for it, such as "the masked value". */
const char *value_copied_text(struct bytes key, struct bytes stored, int64_t revision,
                              const struct value_options *options, struct buf *out);

#endif
