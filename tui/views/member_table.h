/* member_table: the columns of the overview's table of members, and what they show. */
#ifndef TUI_VIEWS_MEMBER_TABLE_H
#define TUI_VIEWS_MEMBER_TABLE_H

#include "tui/app/list.h"

enum { MEMBER_TABLE_COLUMNS = 26 };
extern const struct column member_table_columns[MEMBER_TABLE_COLUMNS];

/* Chooses and sizes the columns that fit into `width`. `hidden` has a bit for each column to leave out. */
void member_table_layout(struct table_layout *layout, const struct model *model, const struct canvas *canvas,
                         uint32_t hidden, int x, int width);
void member_table_draw(const struct model *model, const struct model_member *member,
                       const struct table_layout *layout, struct canvas *canvas, int y);
/* The table's list_type.cell callback. The list uses these cells to filter and sort the members. */
void member_table_cell(const struct list *list, const void *item, size_t column, struct cell *cell);

#endif
