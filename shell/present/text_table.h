/* text_table: collects the cells of a table, row after row, and prints them in one of three layouts.
 *
 *     struct text_table table = TEXT_TABLE("NAME", ">SIZE");
 *     text_table_add(&table, name);
 *     text_table_printf(&table, "%zu", size);
 *     text_table_print(&table, target, TEXT_TABLE_ALIGNED);
 *
 * Cells are UTF-8, and are copied. The caller escapes control characters. */
#ifndef SHELL_PRESENT_TEXT_TABLE_H
#define SHELL_PRESENT_TEXT_TABLE_H

#include "base/arena.h"
#include "shell/present/printer.h"

enum { TEXT_TABLE_COLUMNS_MAX = 32 };

enum text_table_layout {
    TEXT_TABLE_BOXED,   /* etcdctl's -w table; see print_table */
    TEXT_TABLE_JOINED,  /* cells separated by ", ", without the titles */
    TEXT_TABLE_ALIGNED, /* padded columns without borders */
};

struct text_table {
    struct arena *arena; /* holds the cells; callers may use it, too */
    const char **cells;  /* the first row has the titles */
    size_t count, columns;
    bool is_right[TEXT_TABLE_COLUMNS_MAX];
    struct buf text; /* write a cell here, then call text_table_end_cell */
};

/* Creates a table from a NULL-terminated list of titles. A leading ">" aligns that column to the right. */
struct text_table text_table_of(const char *const *titles);
#define TEXT_TABLE(...) text_table_of((const char *const[]){__VA_ARGS__, NULL})
/* Adds a column to a table that has no rows yet. */
void text_table_add_title(struct text_table *table, const char *title);

void text_table_add(struct text_table *table, const char *cell);
#define text_table_printf(table, ...) (buf_printf(&(table)->text, __VA_ARGS__), text_table_end_cell(table))
void text_table_end_cell(struct text_table *table);

/* Prints and frees the table. */
void text_table_print(struct text_table *table, struct print_target *target, enum text_table_layout layout);
/* Chooses between the boxed and the joined layout, for a print_fn that serves both -w table and -w simple. */
enum text_table_layout text_table_layout_for(const struct output_style *style);

#endif
