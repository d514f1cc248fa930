/* highlight: colours a line while it is being typed.
 *
 * It follows the syntax of base/line.h, but accepts any bytes and validates only command names. It has no effect on
 * how the line is parsed. There is no I/O here. */
#ifndef SHELL_SCRIPT_HIGHLIGHT_H
#define SHELL_SCRIPT_HIGHLIGHT_H

#include "shell/base/line.h"
#include "shell/present/colour.h"

/* The syntactic position at the end of a text, for Tab completion. */
struct highlight_end {
    enum line_part_name part; /* the open part of a transaction, or LINE_PARTS */
    size_t item;              /* the offset of the comparison or operation that is being typed */
};

struct highlight_end highlight_statements(struct coloured *text);
/* Colours one comparison or operation in etcd's form, which has no keywords or shell operators. */
void highlight_item(struct coloured *text, enum line_part_name part);

#endif
