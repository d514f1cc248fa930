#include "shell/present/text_table.h"

#include "base/array.h"

#include <assert.h>

struct text_table text_table_of(const char *const *titles)
{
    struct text_table table = {.arena = arena_new()};
    for (; *titles != NULL; titles++) text_table_add_title(&table, *titles);
    return table;
}

void text_table_add_title(struct text_table *table, const char *title)
{
    assert(table->count == table->columns && table->columns < TEXT_TABLE_COLUMNS_MAX);
    table->is_right[table->columns++] = title[0] == '>';
    text_table_add(table, title + (title[0] == '>'));
}

void text_table_add(struct text_table *table, const char *cell)
{
    buf_append_string(&table->text, cell);
    text_table_end_cell(table);
}

void text_table_end_cell(struct text_table *table)
{
    ARRAY_ADD_IN(table->arena, table->cells, table->count,
                 arena_string(table->arena, buf_bytes(&table->text)));
    buf_clear(&table->text);
}

static void write_aligned(struct buf *out, const struct text_table *table)
{
    size_t widths[TEXT_TABLE_COLUMNS_MAX] = {0};
    for (size_t i = 0; i < table->count; i++) {
        size_t width = print_text_width(bytes_from_string(table->cells[i]));
        if (width > widths[i % table->columns]) widths[i % table->columns] = width;
    }

    for (size_t i = 0; i < table->count; i++) {
        size_t column = i % table->columns;
        int space = (int)(widths[column] - print_text_width(bytes_from_string(table->cells[i])));
        bool is_last = column + 1 == table->columns, is_right = table->is_right[column];
        buf_printf(out, "%*s%s%*s%s", is_right ? space : 0, "", table->cells[i],
                   is_right || is_last ? 0 : space, "", is_last ? "\n" : "  ");
    }
}

void text_table_print(struct text_table *table, struct print_target *target, enum text_table_layout layout)
{
    assert(table->columns > 0 && table->count % table->columns == 0);
    size_t columns = table->columns, rows = table->count / columns - 1;
    if (layout == TEXT_TABLE_BOXED) print_table(target, columns, table->cells, table->cells + columns, rows);
    for (size_t i = columns; layout == TEXT_TABLE_JOINED && i < table->count; i++)
        buf_printf(target->out, "%s%s", table->cells[i], (i + 1) % columns != 0 ? ", " : "\n");
    if (layout == TEXT_TABLE_ALIGNED) write_aligned(target->out, table);

    buf_deinit(&table->text);
    arena_free(table->arena);
}

enum text_table_layout text_table_layout_for(const struct output_style *style)
{
    bool is_boxed = style->format == OUTPUT_TABLE || (style->format == OUTPUT_SIMPLE && style->on_terminal);
    return is_boxed ? TEXT_TABLE_BOXED : TEXT_TABLE_JOINED;
}
