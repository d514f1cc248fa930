/* The leases with their remaining time and their keys. A lease is requested when it first becomes visible,
 * and the selected one at every refresh. */
#include "base/duration.h"
#include "base/memory.h"
#include "base/text.h"
#include "triage/units.h"
#include "tui/app/sheet.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEYS_SHOWN = 200, KNOWN_MAX = 512 };

struct lease {
    int64_t id;
    bool asked, answered;
    int64_t left, granted, at; /* seconds; at: monotonic time of the answer */
    size_t key_count;
    struct buf keys; /* as written by write_key */
    char why[MODEL_TEXT];
};

struct leases {
    struct sheet sheet;
    struct lease known[KNOWN_MAX]; /* a ring: the oldest entries are dropped */
    size_t known_count, next;
    uint64_t next_id;
    int64_t rows[MODEL_LEASE_IDS_MAX]; /* the ids that pass the filter, in order */
    size_t row_count;
    bool refresh;
    struct panel pane;
};

static struct leases *leases_of(struct view *view)
{
    return (struct leases *)view;
}

/* The index in `known`; SIZE_MAX: it is not there. */
static size_t index_of(const struct leases *leases, int64_t id)
{
    for (size_t i = 0; i < leases->known_count; i++)
        if (leases->known[i].id == id) return i;
    return SIZE_MAX;
}

static const struct lease *find(const struct leases *leases, int64_t id)
{
    size_t at = index_of(leases, id);
    return at == SIZE_MAX ? NULL : &leases->known[at];
}

/* 0: none is selected. */
static int64_t selected_id(const struct leases *leases)
{
    return leases->sheet.selected < leases->row_count ? leases->rows[leases->sheet.selected] : 0;
}

static struct lease *find_or_make(struct leases *leases, int64_t id)
{
    size_t at = index_of(leases, id);
    if (at != SIZE_MAX) return &leases->known[at];
    struct lease *lease = &leases->known[leases->next];
    leases->next = (leases->next + 1) % KNOWN_MAX;
    if (leases->known_count < KNOWN_MAX) leases->known_count++;
    buf_deinit(&lease->keys);
    *lease = (struct lease){.id = id};
    return lease;
}

/* ---- asking ---- */

static bool next_request(struct view *view, struct key_request *request)
{
    struct leases *leases = leases_of(view);
    int64_t wanted = 0;
    /* Rows beyond KNOWN_MAX would drop visible ones from the ring, which would then be asked for without
     * end. */
    for (size_t line = 0; line < leases->sheet.height && line < KNOWN_MAX && wanted == 0; line++) {
        size_t row = leases->sheet.row_at[line];
        if (row != SIZE_MAX && !find_or_make(leases, leases->rows[row])->asked) wanted = leases->rows[row];
    }
    if (wanted == 0 && leases->refresh) wanted = selected_id(leases);
    if (wanted == 0) return false;
    if (wanted == selected_id(leases)) leases->refresh = false;
    find_or_make(leases, wanted)->asked = true;
    *request = (struct key_request){.id = ++leases->next_id, .kind = KEY_REQUEST_LEASE, .lease = wanted};
    return true;
}

/* Writes one key per line, quoted if it is not plain text. */
static void write_key(struct bytes key, struct buf *out)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, key);
    buf_append_bytes(out, quoted.size == key.size + 2 ? key : buf_bytes(&quoted));
    buf_append_byte(out, '\n');
    buf_deinit(&quoted);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    size_t at = index_of(leases_of(view), answer->lease);
    if (at == SIZE_MAX || answer->error != NULL) return;
    struct lease *lease = &leases_of(view)->known[at];
    lease->answered = true;
    lease->left = answer->left;
    lease->granted = answer->granted;
    lease->at = answer->now;
    lease->key_count = answer->key_count;
    buf_clear(&lease->keys);
    for (size_t i = 0; i < answer->key_count && i < KEYS_SHOWN; i++)
        write_key(bytes_of(answer->keys[i].data, answer->keys[i].len), &lease->keys);
}

static void tick(struct view *view, struct app *app)
{
    (void)app;
    leases_of(view)->refresh = true;
}

/* ---- the page ---- */

static int64_t left_now(const struct lease *lease, const struct model *model)
{
    int64_t passed = (model->now - lease->at) / SECOND;
    return lease->left - (passed > 0 ? passed : 0);
}

static struct bytes first_line(struct bytes text)
{
    const uint8_t *end = text.size == 0 ? NULL : memchr(text.data, '\n', text.size);
    return end == NULL ? text : bytes_of(text.data, (size_t)(end - text.data));
}

static void write_lease(const struct leases *leases, struct page *page, const struct model *model, int64_t id)
{
    int y = page_row(page, NULL);
    if (y < 0) return;
    const struct lease *lease = find(leases, id);
    canvas_printf(page->canvas, 2, y, STYLE_ACCENT, "%016" PRIx64, (uint64_t)id);
    if (lease == NULL || !lease->answered) {
        canvas_right(page->canvas, 20, y, 8, STYLE_DIM, "?");
    } else if (lease->left < 0) {
        canvas_text(page->canvas, 20, y, STYLE_WARNING, "has ended");
    } else {
        char text[64];
        canvas_right(page->canvas, 20, y, 8, STYLE_NORMAL, units_age(left_now(lease, model) * SECOND).text);
        canvas_right(page->canvas, 29, y, 8, STYLE_DIM, units_age(lease->granted * SECOND).text);
        snprintf(text, sizeof(text), "%zu", lease->key_count);
        canvas_right(page->canvas, 38, y, 6, STYLE_NORMAL, text);
        canvas_put(page->canvas, 45, y, page->width - 46, STYLE_DIM, first_line(buf_bytes(&lease->keys)));
    }
}

static const struct table_column columns[] = {{"LEASE", 16, 0, TABLE_LEFT, 0},
                                              {"LEFT", 9, 0, TABLE_RIGHT, 0},
                                              {"GRANTED", 8, 0, TABLE_RIGHT, 0},
                                              {"KEYS", 6, 0, TABLE_RIGHT, 0},
                                              {"FIRST KEY", 10, 1000, TABLE_LEFT, 0}};

enum { COLUMNS = sizeof(columns) / sizeof(columns[0]) };

/* Leases without an answer are sorted to the end. */
struct lease_source {
    const struct leases *leases;
    const struct model *model;
};

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct lease_source *source = context;
    int64_t id = source->model->lease_ids[item];
    const struct lease *lease = find(source->leases, id);
    struct sheet_value value = {.number = NAN};
    if (column == 0) {
        snprintf(value.text, sizeof(value.text), "%016" PRIx64, (uint64_t)id);
    } else if (lease != NULL && lease->answered) {
        const double numbers[] = {NAN, (double)lease->left, (double)lease->granted, (double)lease->key_count,
                                  NAN};
        struct bytes first = first_line(buf_bytes(&lease->keys));
        value.number = numbers[column];
        if (column == 4)
            snprintf(value.text, sizeof(value.text), "%.*s", (int)first.size, (const char *)first.data);
    }
    return value;
}

static void leases_layout(struct view *view, const struct model *model, int width, int height)
{
    struct leases *leases = leases_of(view);
    size_t *order = mem_alloc((model->lease_id_count + 1) * sizeof(*order));
    sheet_order(&leases->sheet, order, model->lease_id_count, sort_value,
                &(struct lease_source){leases, model});
    leases->row_count = 0;
    for (size_t i = 0; i < model->lease_id_count; i++) {
        char text[24];
        int64_t id = model->lease_ids[order[i]];
        snprintf(text, sizeof(text), "%016" PRIx64, (uint64_t)id);
        if (sheet_passes(&leases->sheet, text)) leases->rows[leases->row_count++] = id;
    }
    free(order);
    leases->pane = panel_layout_sheet(view, model, width, height);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct leases *leases = (const struct leases *)sheet;
    struct table_layout layout;
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < leases->row_count; i++) write_lease(leases, page, model, leases->rows[i]);
    if (model->lease_list.asked && !model->lease_list.good)
        page_note(page, STYLE_WARNING, "the leases cannot be read: %s", model->lease_list.why);
    else if (page->row_count == 0)
        page_note(page, STYLE_DIM,
                  model->lease_list.asked ? "no leases" : "? no member has answered this yet");
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    enum { CHARTS_LEAST = 15 };
    static const enum panel_chart charts[] = {CHART_LEASES, CHART_GRANTS, CHARTS};
    const struct leases *leases = (const struct leases *)view;
    const struct lease *lease = find(leases, selected_id(leases));
    struct panel rest = leases->pane;
    sheet_draw(view, model, canvas);
    bool has_charts = model->begun != 0 && rest.height >= CHARTS_LEAST,
         has_keys = lease != NULL && lease->key_count > 0;
    if (rest.height == 0) return;
    if (leases->row_count > 0)
        panel_draw_lines(canvas, panel_take_rows(&rest, has_charts ? rest.height / 3 : rest.height),
                         "keys of the selected lease",
                         has_keys ? buf_bytes(&lease->keys)
                                  : bytes_from_string(lease != NULL && lease->answered ? "none\n" : "?\n"),
                         has_keys && lease->key_count > KEYS_SHOWN ? lease->key_count - KEYS_SHOWN : 0);
    if (has_charts) panel_draw_charts(canvas, rest, model, charts, 0);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    (void)sheet;
    buf_printf(out, "%s in all", units_count(model->leases).text);
    if (model->lease_list.answered != 0)
        buf_printf(out, ", asked %s ago", units_age(model_age(model, &model->lease_list)).text);
    if (model->leases > MODEL_LEASE_IDS_MAX) buf_printf(out, ", the first %d are shown", MODEL_LEASE_IDS_MAX);
}

/* ---- keys ---- */

/* Runs an etcdctl command for the selected lease. Commands that lose data ask for confirmation themselves. */
static void command_on_selected(struct view *view, struct app *app, const char *command)
{
    char line[64];
    if (selected_id(leases_of(view)) == 0) return;
    snprintf(line, sizeof(line), "%s %" PRIx64, command, (uint64_t)selected_id(leases_of(view)));
    app_command(app, line);
}

static void run_revoke(struct view *view, struct app *app)
{
    command_on_selected(view, app, "lease revoke");
}

static void run_keep_alive(struct view *view, struct app *app)
{
    command_on_selected(view, app, "lease keep-alive --once");
}

static void run_copy(struct view *view, struct app *app)
{
    char text[24];
    if (selected_id(leases_of(view)) == 0) return;
    snprintf(text, sizeof(text), "%" PRIx64, (uint64_t)selected_id(leases_of(view)));
    app_copy(app, bytes_from_string(text), "%s", text);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    (void)model;
    bool needs_lease = binding->run == run_revoke || binding->run == run_keep_alive;
    return needs_lease && selected_id((const struct leases *)view) == 0 ? NULL : binding->label;
}

static const struct binding bindings[] = {
    {{'x', INPUT_DELETE},
     "x Del",
     "revoke",
     "revoke the selected lease, with its keys",
     BINDING_BOTTOM | BINDING_CHANGES,
     run_revoke},
    {{'R'}, "R", "renew", "renew the selected lease once", BINDING_BOTTOM | BINDING_CHANGES, run_keep_alive},
    {{'y'}, "y", "copy", "copy its id", 0, run_copy},
    VIEW_SIBLINGS,
    {{'s'}, "s", "sort", "sort by the next column", 0, sheet_sort_next},
    {{'S'}, "S", "reverse", "sort the other way round", 0, sheet_sort_reverse},
    SHEET_BINDINGS,
};

static void deinit(struct view *view)
{
    struct leases *leases = leases_of(view);
    for (size_t i = 0; i < KNOWN_MAX; i++) buf_deinit(&leases->known[i].keys);
}

const struct view_type view_leases = {
    .name = "leases",
    .keys = {'l'},
    .shown = "l",
    .help = "the leases and their keys",
    .size = sizeof(struct leases),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    VIEW_FILTER,
    .deinit = deinit,
    .tick = tick,
    .layout = leases_layout,
    .draw = draw,
    .write = write_page,
    .headline = headline,
    .hint = hint,
    .next_request = next_request,
    .answer = answer,
};
