/* member_table: the columns of the overview's table of members, and what they show. */
#ifndef TUI_VIEWS_MEMBER_TABLE_H
#define TUI_VIEWS_MEMBER_TABLE_H

#include "tui/app/sheet.h"

enum { MEMBER_TABLE_COLUMNS = 26 };
extern const struct table_column member_table_columns[MEMBER_TABLE_COLUMNS];

/* Chooses and sizes the columns that fit into `width`. `hidden` has a bit for each column to leave out. */
void member_table_layout(struct table_layout *layout, const struct model *model, const struct canvas *canvas,
                         uint32_t hidden, int x, int width);
/* Lays out the table for --once. Scripts select its columns by position, so new columns must come last. */
void member_table_layout_report(struct table_layout *layout, int x, int width);
void member_table_draw(const struct model *model, const struct model_member *member,
                       const struct table_layout *layout, struct canvas *canvas, int y, bool is_report);
/* Gives sheet_order the value to sort a cell by. The context is the model, and the item a member's index. */
sheet_value_fn member_table_value;

#endif
