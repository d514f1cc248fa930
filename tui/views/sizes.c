/* The sizes view shows what fills the database, one directory at a time and the largest first, as ncdu shows a disk.
 * The keys view opens it, and shows its numbers, too. */
#include "tui/views/sizes.h"
#include "base/memory.h"
#include "shell/present/value_text.h"
#include "tui/app/sheet.h"
#include "tui/data/fetch_status.h"
#include "tui/screen/bar.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { SIZE_COLUMN = 6, BAR_COLUMN = 10 };

enum column {
    COLUMN_TOTAL,
    COLUMN_SHARE,
    COLUMN_NOW,
    COLUMN_HISTORY,
    COLUMN_GROWTH,
    COLUMN_KEYS,
    COLUMN_NAME,
    COLUMNS
};

static const struct table_column columns[COLUMNS] = {
    [COLUMN_TOTAL] = {"TOTAL", 7, 0, TABLE_RIGHT, 0},   [COLUMN_SHARE] = {"SHARE", 15, 0, TABLE_LEFT, 2},
    [COLUMN_NOW] = {"NOW", 7, 0, TABLE_RIGHT, 1},       [COLUMN_HISTORY] = {"HISTORY", 8, 0, TABLE_RIGHT, 1},
    [COLUMN_GROWTH] = {"GROWTH", 7, 0, TABLE_RIGHT, 3}, [COLUMN_KEYS] = {"KEYS", 6, 0, TABLE_RIGHT, 1},
    [COLUMN_NAME] = {"NAME", 20, 1000, TABLE_LEFT, 0},
};

struct sizes_view {
    struct sheet sheet;
    struct key_sizes sizes;
    struct buf path; /* the directory that is shown */
    struct buf left; /* the directory to select, because the user has just left it */
    enum key_sizes_listing listing;
    /* list_rows rebuilds these fields from `sizes`. */
    const struct size_row *directory; /* the row of `path`; NULL if the last result lacks it */
    const struct size_row **rows;
    size_t count;
    struct usage rest;
};

static struct sizes_view *own_of(struct view *view)
{
    return (struct sizes_view *)view;
}

struct key_sizes *view_sizes_data(struct view *view)
{
    return &own_of(view)->sizes;
}

/* ---- Numbers ---- */

static struct unit_text growth_text(const struct usage *usage)
{
    struct unit_text text;
    int64_t growth = usage_growth(usage);
    snprintf(text.text, sizeof(text.text), "%s%.12s",
             growth > 0   ? "+"
             : growth < 0 ? "-"
                          : "",
             units_bytes(fabs((double)growth)).text);
    return text;
}

static struct bytes name_in(const struct size_row *directory, const struct size_row *row)
{
    return bytes_skip(row->path, directory->path.size);
}

static void draw_name(struct canvas *canvas, int x, int y, int width, const struct size_row *directory,
                      const struct size_row *row)
{
    struct buf text = {0};
    value_format_line(name_in(directory, row), &text);
    if (text.size == 0) buf_append_string(&text, "(the prefix itself)");
    if (row->usage.keys == 0) buf_append_string(&text, " (deleted)");
    canvas_middle(canvas, x, y, width,
                  row->usage.keys == 0 ? STYLE_DIM
                  : row->is_directory  ? STYLE_ACCENT
                                       : STYLE_NORMAL,
                  buf_bytes(&text));
    buf_deinit(&text);
}

static double share_of(const struct usage *part, const struct usage *whole)
{
    return usage_size(whole) == 0 ? 0 : (double)usage_size(part) / (double)usage_size(whole);
}

/* ---- Within the keys view ---- */

static int draw_largest(const struct key_sizes *sizes, const struct size_row *directory,
                        enum key_sizes_listing listing, struct canvas *canvas, int x, int y, int width,
                        int rows_max)
{
    size_t count;
    struct usage rest;
    const struct size_row **rows = key_sizes_list(sizes, directory, listing, &count, &rest);
    int name_x = x + SIZE_COLUMN + BAR_COLUMN + 2;
    if (count > 0 && rows_max > 0)
        canvas_put(canvas, x, ++y, width, STYLE_TITLE,
                   bytes_from_string(listing == KEY_SIZES_KEYS ? "largest keys" : "largest keys in it"));
    for (size_t i = 0; i < count && (int)i < rows_max; i++) {
        canvas_right(canvas, x, ++y, SIZE_COLUMN, STYLE_NORMAL,
                     units_bytes((double)usage_size(&rows[i]->usage)).text);
        bar_draw(canvas, x + SIZE_COLUMN + 1, y, BAR_COLUMN, STYLE_ACCENT,
                 share_of(&rows[i]->usage, &directory->usage));
        draw_name(canvas, name_x, y, x + width - name_x, directory, rows[i]);
    }
    free(rows);
    return y + 1;
}

void view_sizes_draw_directory(const struct key_sizes *sizes, struct bytes path, struct canvas *canvas, int x,
                               int y, int width, int height)
{
    const struct size_row *directory = key_sizes_find(sizes, path, true);
    struct buf text = {0};
    if (directory == NULL)
        buf_append_string(&text, "U adds up their sizes");
    else
        buf_printf(&text, "%s now", units_bytes((double)directory->usage.bytes).text);
    if (directory != NULL && sizes->since != 0)
        buf_printf(&text, ", %s history, %s growth", units_bytes((double)directory->usage.history_bytes).text,
                   growth_text(&directory->usage).text);
    canvas_put(canvas, x, y++, width, directory == NULL ? STYLE_DIM : STYLE_NORMAL, buf_bytes(&text));
    buf_deinit(&text);
    if (directory == NULL) return;
    int rows = (height - 1) / 2 - 2;
    bool has_directories = false;
    for (const struct size_row *row = directory + 1;
         row < sizes->rows + sizes->count && bytes_starts_with(row->path, path); row++)
        has_directories |= row->is_directory;
    if (has_directories) y = draw_largest(sizes, directory, KEY_SIZES_CHILDREN, canvas, x, y, width, rows);
    draw_largest(sizes, directory, KEY_SIZES_KEYS, canvas, x, y, width, has_directories ? rows : height - 3);
}

/* ---- The page ---- */

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct sizes_view *own = context;
    const struct usage *usage = &own->rows[item]->usage;
    const double numbers[COLUMNS] = {(double)usage_size(usage),
                                     (double)usage_size(usage),
                                     (double)usage->bytes,
                                     (double)usage->history_bytes,
                                     (double)usage_growth(usage),
                                     (double)usage->keys,
                                     NAN};
    struct sheet_value value = {.number = numbers[column]};
    struct bytes name = name_in(own->directory, own->rows[item]);
    if (column == COLUMN_NAME)
        snprintf(value.text, sizeof(value.text), "%.*s", (int)name.size, (const char *)name.data);
    return value;
}

static bool passes(const struct sizes_view *own, const struct size_row *row)
{
    return filter_passes(own->sheet.view.matcher, name_in(own->directory, row));
}

static void list_rows(struct sizes_view *own)
{
    free(own->rows);
    own->rows = NULL;
    own->count = 0;
    own->directory = key_sizes_find(&own->sizes, buf_bytes(&own->path), true);
    if (own->directory == NULL) return;
    size_t all;
    const struct size_row **rows = own->rows =
        key_sizes_list(&own->sizes, own->directory, own->listing, &all, &own->rest);
    size_t *order = mem_zalloc(all + 1, sizeof(*order));
    sheet_order(&own->sheet, order, all, sort_value, own);
    own->rows = mem_zalloc(all + 1, sizeof(const struct size_row *));
    for (size_t i = 0; i < all; i++)
        if (passes(own, rows[order[i]])) own->rows[own->count++] = rows[order[i]];
    free(order);
    free(rows);
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct sizes_view *own = own_of(view);
    list_rows(own);
    for (size_t i = 0; i < own->count; i++)
        if (own->rows[i]->is_directory && bytes_equal(own->rows[i]->path, buf_bytes(&own->left)))
            own->sheet.selected = i;
    if (own->directory != NULL) buf_clear(&own->left);
    sheet_layout(view, model, width, height);
}

/* Draws one row of the table or, if `row` is NULL, the sum of the entries that are too small to list. */
static void draw_row(const struct sizes_view *own, struct canvas *canvas, const struct table_layout *table,
                     int y, const struct size_row *row)
{
    if (y < 0) return;
    const struct table_row line = {canvas, table, .y = y};
    const struct usage *usage = row != NULL ? &row->usage : &own->rest;
    enum style style = row != NULL ? STYLE_NORMAL : STYLE_DIM;
    bool has_history = own->sizes.since != 0;
    table_put(&line, COLUMN_TOTAL, style, units_bytes((double)usage_size(usage)).text);
    table_put(&line, COLUMN_NOW, style, units_bytes((double)usage->bytes).text);
    table_put(&line, COLUMN_HISTORY, style,
              has_history ? units_bytes((double)usage->history_bytes).text : "?");
    table_put(&line, COLUMN_GROWTH, style, has_history ? growth_text(usage).text : "?");
    table_put(&line, COLUMN_KEYS, style, units_count((double)usage->keys).text);

    struct table_slot name = table_slot(table, COLUMN_NAME), bar = table_slot(table, COLUMN_SHARE);
    if (row != NULL)
        draw_name(canvas, name.x, y, name.width, own->directory, row);
    else
        table_put(&line, COLUMN_NAME, style, "(smaller ones)");

    if (bar.width == 0) return;
    double share = share_of(usage, &own->directory->usage);
    bar_draw(canvas, bar.x, y, BAR_COLUMN, STYLE_ACCENT, share);
    canvas_right(canvas, bar.x + BAR_COLUMN, y, bar.width - BAR_COLUMN, STYLE_DIM, units_percent(share).text);
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct sizes_view *own = (const struct sizes_view *)view;
    const struct key_sizes *sizes = &own->sizes;
    struct completeness readable = completeness_of_prefix(&model->access, buf_bytes(&own->path));
    if (readable.state == COMPLETENESS_REFUSED) return readable;
    if (sizes->failure != NULL && sizes->is_refused) return completeness_refused("%s", sizes->failure);
    if (sizes->failure != NULL)
        return completeness_stopped(COMPLETENESS_RETRY, "the sizes cannot be read: %s", sizes->failure);

    if (sizes->keys_in_all > 0)
        return completeness_reading((double)sizes->keys_read / (double)sizes->keys_in_all,
                                    "all values: %s of %s keys",
                                    units_grouped((int64_t)sizes->keys_read).text,
                                    units_grouped((int64_t)sizes->keys_in_all).text);
    if (sizes->is_wanted || own->directory == NULL)
        return fetch_status_of(model, &(struct model_fetch){0}, "the sizes");
    if (view->matcher != NULL && usage_size(&own->rest) > 0)
        return completeness_stopped(NULL, "the smaller ones are not searched");
    return readable;
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct sizes_view *own = (const struct sizes_view *)sheet;
    struct table_layout table;
    if (own->directory == NULL) {
        page_empty(page, sheet, completeness(&sheet->view, model), "");
        return;
    }

    const struct unit_text age =
        units_age(model->now > own->sizes.answered ? model->now - own->sizes.answered : 0);
    if (own->sizes.since != 0)
        page_note(page, STYLE_DIM, "at rev %s, %s ago; growth since rev %s",
                  units_grouped(own->sizes.revision).text, age.text, units_grouped(own->sizes.since).text);
    else
        page_note(page, STYLE_DIM, "at rev %s, %s ago; %s", units_grouped(own->sizes.revision).text, age.text,
                  own->sizes.is_upstream ? "upstream etcd does not report history" : "without history");
    page_own_table(page, sheet, &table);
    for (size_t i = 0; i < own->count; i++)
        draw_row(own, page->canvas, &table, page_row(page, NULL), own->rows[i]);
    if (usage_size(&own->rest) > 0) draw_row(own, page->canvas, &table, page_line(page), NULL);
    if (own->count == 0 && usage_size(&own->rest) == 0)
        page_empty(page, sheet, completeness(&sheet->view, model),
                   model->access.is_limited ? "no readable key has this prefix" : "no key has this prefix");
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    const struct sizes_view *own = (const struct sizes_view *)sheet;
    (void)model;
    if (own->path.size == 0) buf_append_string(out, "all");
    value_format_line(buf_bytes(&own->path), out);
    if (own->directory != NULL)
        buf_printf(out, "  %s", units_bytes((double)usage_size(&own->directory->usage)).text);
    if (own->listing == KEY_SIZES_KEYS) buf_append_string(out, "  largest keys");
}

/* ---- Key bindings ---- */

static void run_reload(struct view *view, struct app *app)
{
    struct sizes_view *own = own_of(view);
    key_sizes_want(&own->sizes, buf_bytes(&own->path), true, app_model(app)->now);
}

/* Requests the sizes of the shown directory in two cases: the last result lacks some of its rows, or a pending
 * request for another prefix is about to replace that result. */
static void complete_rows(struct sizes_view *own, struct app *app)
{
    const struct key_sizes *sizes = &own->sizes;
    list_rows(own);
    if (own->directory == NULL || (own->directory != sizes->rows && usage_size(&own->rest) > 0) ||
        (sizes->is_wanted && !bytes_equal(buf_bytes(&sizes->prefix), buf_bytes(&own->path))))
        run_reload(&own->sheet.view, app);
}

void view_sizes_show(struct view *view, struct app *app, struct bytes path)
{
    struct sizes_view *own = own_of(view);
    struct buf copy = {0};
    buf_append_bytes(&copy, path);
    buf_deinit(&own->path);
    own->path = copy;
    own->listing = KEY_SIZES_CHILDREN;
    own->sheet.selected = own->sheet.top = 0;
    view_set_filter(view, "");
    complete_rows(own, app);
}

static void choose(struct sheet *sheet, struct app *app)
{
    struct sizes_view *own = own_of(&sheet->view);
    list_rows(own);
    if (sheet->selected >= own->count) return;
    const struct size_row *row = own->rows[sheet->selected];
    if (row->is_directory) {
        view_sizes_show(&sheet->view, app, row->path);
    } else if (row->usage.keys == 0) {
        app_message(app, MODEL_NOTE, "this key is deleted: a compaction frees its history");
    } else {
        view_keys_show(app_view(app, &view_keys), row->path);
        app_open(app, &view_keys);
    }
}

static void run_up(struct view *view, struct app *app)
{
    struct sizes_view *own = own_of(view);
    struct bytes path = buf_bytes(&own->path);
    if (path.size == 0) {
        app_leave(app);
        return;
    }
    buf_clear(&own->left);
    buf_append_bytes(&own->left, path);
    do path.size--;
    while (path.size > 0 && (path.size == 1 || path.data[path.size - 1] != '/'));
    view_sizes_show(view, app, path);
}

static void run_largest(struct view *view, struct app *app)
{
    struct sizes_view *own = own_of(view);
    own->listing = own->listing == KEY_SIZES_KEYS ? KEY_SIZES_CHILDREN : KEY_SIZES_KEYS;
    own->sheet.selected = own->sheet.top = 0;
    complete_rows(own, app);
}

static const struct binding bindings[] = {
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter Right",
     "open",
     "go into the prefix, or to the key's value",
     BINDING_BOTTOM,
     .run = sheet_choose},
    {{INPUT_LEFT}, "Left", "back", "go to the parent prefix", BINDING_BOTTOM, .run = run_up},
    {{'B'},
     "B",
     "biggest keys",
     "toggle between prefixes and the largest keys at any depth",
     BINDING_BOTTOM,
     .run = run_largest},
    {{INPUT_F(5), INPUT_CONTROL('R')},
     "F5 ^R",
     "reload",
     "recalculate the sizes for this prefix",
     BINDING_BOTTOM,
     .run = run_reload},
    SHEET_TABLE,
    VIEW_MOVES,
};

/* ---- Requests ---- */

static void enter(struct view *view, struct app *app)
{
    struct sizes_view *own = own_of(view);
    if (key_sizes_find(&own->sizes, buf_bytes(&own->path), true) == NULL) run_reload(view, app);
}

/* Requests the sizes again if a change of the user's permissions has dropped them. */
static void tick(struct view *view, struct app *app)
{
    if (own_of(view)->sizes.failure == NULL) enter(view, app);
}

static void note(struct view *view, const struct model *model)
{
    key_sizes_tick(&own_of(view)->sizes, &model->access, model->now);
}

static bool next_request(struct view *view, struct key_request *request)
{
    return key_sizes_next(&own_of(view)->sizes, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    key_sizes_answer(&own_of(view)->sizes, answer);
    list_rows(own_of(view));
}

static void deinit(struct view *view)
{
    struct sizes_view *own = own_of(view);
    key_sizes_deinit(&own->sizes);
    buf_deinit(&own->path);
    buf_deinit(&own->left);
    free(own->rows);
}

const struct view_type view_sizes = {
    .name = "du",
    .aliases = {"sizes"},
    .saved_name = "sizes",
    .help = "what takes up space in the database",
    .size = sizeof(struct sizes_view),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    VIEW_FILTER,
    .deinit = deinit,
    .enter = enter,
    .tick = tick,
    .note = note,
    .completeness = completeness,
    .layout = layout,
    .draw = sheet_draw,
    .write = write_page,
    .headline = headline,
    .choose = choose,
    .next_request = next_request,
    .answer = answer,
    .asks_while_hidden = true, /* the keys view shows the sizes, too */
};
