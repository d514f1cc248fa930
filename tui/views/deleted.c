/* The deleted view lists the deleted keys of a prefix, the newest first, and restores them with `revert`. */
#include "tui/views/deleted.h"

#include "tui/app/sheet.h"
#include "tui/app/short_names.h"
#include "tui/data/deleted_keys.h"
#include "tui/data/fetch_status.h"
#include "tui/views/value_viewer.h"

#include <inttypes.h>

enum { REVISION_X = 2, REVISION_WIDTH = 13, LEASE_X = 17, KEY_X = 24 };

struct deleted {
    struct sheet sheet;
    struct deleted_keys keys;
    /* The selected key, so that the selection stays on it when new deletions move the rows. */
    struct buf key;
    int64_t revision; /* the revision of its deletion; 0: nothing is selected */
    size_t row;
};

void view_deleted_open(struct app *app, struct bytes prefix)
{
    struct deleted *deleted = (struct deleted *)app_view(app, &view_deleted);
    deleted_keys_open(&deleted->keys, prefix, app_feeds(app), &app_model(app)->access);
    deleted->revision = 0;
    deleted->sheet.selected = deleted->row = 0;
    app_open(app, &view_deleted);
}

static struct bytes name_at(const struct deleted *deleted, size_t row)
{
    return bytes_of(deleted->keys.rows[row]->name, deleted->keys.rows[row]->size);
}

static void deleted_layout(struct view *view, const struct model *model, int width, int height)
{
    struct deleted *deleted = (struct deleted *)view;
    struct sheet *sheet = &deleted->sheet;
    deleted_keys_update(&deleted->keys, view->filter, model->revision);
    bool stays = deleted->revision != 0 && sheet->selected == deleted->row && deleted->row > 0;
    for (size_t row = 0; stays && row < deleted->keys.count; row++)
        if (bytes_equal(name_at(deleted, row), buf_bytes(&deleted->key))) sheet->selected = row;
    sheet_layout(view, model, width, height);

    deleted->row = sheet->selected;
    deleted->revision = deleted->keys.count > 0 ? deleted->keys.rows[deleted->row]->revision : 0;
    buf_clear(&deleted->key);
    if (deleted->keys.count > 0) buf_append_bytes(&deleted->key, name_at(deleted, deleted->row));
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    return fetch_status_replicated(model, deleted_keys_completeness(&((const struct deleted *)view)->keys));
}

static void write_rows(const struct deleted *deleted, struct page *page)
{
    struct short_names names = {.count = 0};
    int first = -1;
    for (size_t row = 0; row < deleted->keys.count; row++) {
        int y = page_row(page, NULL);
        if (y < 0) continue;
        const struct deleted_key *key = deleted->keys.rows[row];
        canvas_right(page->canvas, REVISION_X, y, REVISION_WIDTH, STYLE_DIM,
                     units_grouped(key->revision).text);
        if (key->had_lease) canvas_text(page->canvas, LEASE_X, y, STYLE_DIM, "yes");
        short_names_add(&names, name_at(deleted, row));
        if (first < 0) first = y;
    }

    for (size_t i = 0; i < names.count; i++)
        short_names_draw(&names, i, page->canvas, KEY_X, first + (int)i, page->width - KEY_X, STYLE_NORMAL);
    short_names_deinit(&names);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct deleted *deleted = (const struct deleted *)sheet;
    page_note(page, STYLE_HEADING, "  AT REVISION  LEASE  KEY");
    write_rows(deleted, page);
    if (page->row_count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model), "no deleted keys in the retained history");
    if (deleted_keys_compacted(&deleted->keys) > 0)
        page_note(page, STYLE_DIM, "compacted up to rev %s; for older keys :revert KEY --from BACKUP",
                  units_grouped(deleted_keys_compacted(&deleted->keys)).text);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    const struct deleted_keys *keys = &((const struct deleted *)sheet)->keys;
    buf_append_bytes(out, keys->prefix.size > 0 ? buf_bytes(&keys->prefix) : BYTES_LITERAL("all"));
    if (completeness(&sheet->view, model).state == COMPLETENESS_COMPLETE)
        buf_printf(out, "  %s key%s", units_grouped((int64_t)keys->count).text, keys->count == 1 ? "" : "s");
}

static void choose(struct sheet *sheet, struct app *app)
{
    const struct deleted *deleted = (const struct deleted *)sheet;
    value_viewer_open(app, &(struct viewer_start){.key = buf_bytes(&deleted->key),
                                                  .revision = deleted->revision - 1,
                                                  .values = app_values(app)});
}

static void run_reload(struct view *view, struct app *app)
{
    view_deleted_open(app, buf_bytes(&((struct deleted *)view)->keys.prefix));
}

static void run_revert(struct view *view, struct app *app)
{
    const struct deleted *deleted = (const struct deleted *)view;
    if (deleted->revision == 0) {
        app_message(app, MODEL_NOTE, "select a key to restore it");
        return;
    }
    const char *key = app_word(app, buf_bytes(&deleted->key));
    app_command(app, app_format(app, "revert --rev=%" PRId64 " -- %s", deleted->revision - 1, key));
}

/* Ends the view's watches once the user has left it. */
static void note(struct view *view, const struct model *model)
{
    struct deleted *deleted = (struct deleted *)view;
    (void)model;
    if (deleted->keys.source != NULL && !app_has_open(view->app, &view_deleted))
        deleted_keys_close(&deleted->keys);
}

static void deinit(struct view *view)
{
    buf_deinit(&((struct deleted *)view)->key);
    deleted_keys_close(&((struct deleted *)view)->keys);
}

static const struct binding bindings[] = {
    {{'b'},
     "b",
     "bring back",
     "restore the key with its last value; asks first",
     BINDING_BOTTOM | BINDING_CHANGES,
     .run = run_revert},
    {{INPUT_ENTER},
     "Enter",
     "open",
     "show the key's last value, and step through its versions",
     BINDING_BOTTOM,
     .run = sheet_choose},
    {{INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read the history again", 0, .run = run_reload},
    SHEET_BINDINGS,
};

const struct view_type view_deleted = {
    .name = "deleted",
    .parent = &view_keys,
    .is_unlisted = true,
    .size = sizeof(struct deleted),
    VIEW_BINDINGS(bindings),
    .completeness = completeness,
    SHEET_FUNCTIONS,
    VIEW_FILTER,
    .deinit = deinit,
    .layout = deleted_layout,
    .draw = sheet_draw,
    .write = write_page,
    .headline = headline,
    .choose = choose,
    .note = note,
};
