#include "tui/app/view.h"

#include "base/buf.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/wrap.h"
#include "tui/app/list.h"
#include "tui/data/fetch_status.h"
#include "tui/screen/bar.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum {
    ALL_ROWS = 1 << 24,   /* more rows than any view has */
    TITLE_WIDTH_MIN = 24, /* columns of the top line that a long verdict leaves to the view */
    GAP = 2,              /* blank columns between the view's title and the verdict */
};

const struct view_type *const view_types[VIEW_COUNT] = {
#define VIEW(table, sources) &(table),
#include "tui/app/views.def"
#undef VIEW
};

struct view *view_new(const struct view_type *type, struct app *app)
{
    assert(type->completeness != NULL && type->layout != NULL && type->draw != NULL);
    assert(type->size >= (type->list != NULL ? sizeof(struct list) : sizeof(struct view)));
    assert((type->where == NULL) == (type->go == NULL));
    assert(type->is_unlisted || type->help != NULL);
    for (size_t i = 0; type->list != NULL && type->list->follows_top && i < type->binding_count; i++)
        assert((type->bindings[i].flags & BINDING_CHANGES) == 0);

    struct view *view = mem_zalloc(1, type->size);
    view->type = type;
    view->app = app;
    view->filter = mem_strdup("");
    if (type->init != NULL) type->init(view, app);
    return view;
}

void view_free(struct view *view)
{
    if (view == NULL) return;
    if (view->type->deinit != NULL) view->type->deinit(view);
    if (view->type->list != NULL) list_deinit((struct list *)view);
    free(view->filter);
    filter_free(view->matcher);
    free(view);
}

void view_set_filter(struct view *view, const char *text)
{
    char *copy = mem_strdup(text);
    free(view->filter);
    view->filter = copy;
    filter_free(view->matcher);
    view->matcher = filter_new(copy);
}

const char *view_filter_text(const struct view *view)
{
    return view->filter;
}

size_t view_count_marked(const struct view *view)
{
    return view->type->marked != NULL ? view->type->marked(view, NULL, 0) : 0;
}

/* ---- Completeness ---- */

struct completeness view_always_complete(const struct view *view, const struct model *model)
{
    (void)view;
    (void)model;
    return completeness_complete();
}

bool view_lacks_our_server(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up && !model_member_is_original(model->members[i])) return false;
    return model->members_up > 0;
}

struct completeness view_members_completeness(const struct view *view, const struct model *model)
{
    (void)view;
    struct completeness list = fetch_status_of(model, &model->member_list, "the members");
    if (model->endpoints_dropped == 0) return list;
    return completeness_worse(list,
                              completeness_stopped(NULL, "only the first %d members", MODEL_MEMBERS_MAX));
}

void view_reload(struct view *view, struct app *app)
{
    if (view->type->reload != NULL) view->type->reload(view, app);
}

/* Draws a completeness text with its progress bar, and frees `text`. The key hint at the end always stays
 * visible, so a long text is cut before the hint. */
static void draw_state(struct canvas *canvas, int x, int y, int width,
                       const struct completeness *completeness, struct buf *text)
{
    enum { BAR_WIDTH = 12 };
    bool is_calm =
        completeness->state == COMPLETENESS_COMPLETE || completeness->state == COMPLETENESS_READING;
    int used = canvas_text_width(canvas, buf_bytes(text)) + GAP;
    enum style style = is_calm ? STYLE_DIM : STYLE_WARNING;
    size_t kept = completeness->key != NULL ? strlen("; ") + strlen(completeness->key) : 0;
    int reason = canvas_put(canvas, x, y, width - (int)kept, style, bytes_of(text->data, text->size - kept));
    if (kept > 0)
        canvas_put(canvas, x + reason, y, width - reason, style,
                   bytes_of(text->data + text->size - kept, kept));
    if (completeness->fraction > 0 && used + BAR_WIDTH <= width)
        bar_draw_gauge(canvas, x + used, y, BAR_WIDTH, STYLE_GRAPH, completeness->fraction);
    buf_deinit(text);
}

void view_draw_completeness(struct canvas *canvas, int x, int y, int width,
                            const struct completeness *completeness)
{
    struct buf text = {0};
    completeness_write(completeness, &text);
    draw_state(canvas, x, y, width, completeness, &text);
}

void view_draw_empty(struct canvas *canvas, int x, int y, int width, const struct completeness *completeness,
                     const char *none)
{
    struct buf text = {0};
    completeness_write_empty(completeness, none, &text);
    draw_state(canvas, x, y, width, completeness, &text);
}

void view_draw_empty_wrapped(struct canvas *canvas, int x, int y, int width, int height,
                             const struct completeness *completeness, const char *none)
{
    bool is_long_failure =
        completeness->state == COMPLETENESS_STOPPED && (int)strlen(completeness->text) > width;
    if (completeness->state != COMPLETENESS_REFUSED && !is_long_failure) {
        view_draw_empty(canvas, x, y, width, completeness, none);
        return;
    }

    struct buf text = {0};
    completeness_write(completeness, &text);
    const char *rest = buf_string(&text);
    for (int row = 0; row < height && *rest != 0; row++) {
        struct bytes line =
            row + 1 < height ? wrap_next(&rest, (struct wrap){.columns = width}) : bytes_from_string(rest);
        canvas_put(canvas, x, y + row, width, STYLE_WARNING, line);
    }
    buf_deinit(&text);
}

/* ---- Moving ---- */

void view_leave(struct view *view, struct app *app)
{
    (void)view;
    app_leave(app);
}

static bool is_in_pane(const struct view *view)
{
    return view->pane != NULL && view->pane->at.has_focus;
}

void view_move(struct view *view, long rows)
{
    if (is_in_pane(view))
        selection_move(&view->pane->at.rows, rows);
    else
        view->type->move(view, rows);
}

static long page_of(const struct view *view)
{
    return is_in_pane(view) ? (long)view->pane->at.rows.height : view->type->page(view);
}

void view_up(struct view *view, struct app *app)
{
    (void)app;
    view_move(view, -1);
}

void view_down(struct view *view, struct app *app)
{
    (void)app;
    view_move(view, 1);
}

void view_page_up(struct view *view, struct app *app)
{
    (void)app;
    view_move(view, -page_of(view));
}

void view_page_down(struct view *view, struct app *app)
{
    (void)app;
    view_move(view, page_of(view));
}

void view_first(struct view *view, struct app *app)
{
    (void)app;
    view_move(view, -ALL_ROWS);
}

void view_last(struct view *view, struct app *app)
{
    (void)app;
    view_move(view, ALL_ROWS);
}

void selection_fit(struct selection *selection, size_t count, size_t height)
{
    selection->count = count;
    selection->height = height == 0 ? 1 : height;
    if (selection->selected >= count) selection->selected = count == 0 ? 0 : count - 1;
    size_t last_top = count > selection->height ? count - selection->height : 0;
    if (selection->top > last_top) selection->top = last_top;
    if (selection->selected < selection->top) selection->top = selection->selected;
    if (selection->selected >= selection->top + selection->height)
        selection->top = selection->selected - selection->height + 1;
}

void selection_move(struct selection *selection, long rows)
{
    selection->selected = (size_t)max_int64((int64_t)selection->selected + rows, 0);
    selection_fit(selection, selection->count, selection->height);
}

/* ---- The verdict ---- */

static const char *answer_name(enum model_answer answer)
{
    static const char *const names[] = {"?", "ok", "NO"};
    return names[answer];
}

/* Whether both reads and writes work, outside a report. The verdict then stresses the failure tolerance, and
 * is shortened rather than cut into the view's title. */
static bool reads_and_writes_work(const struct model_verdict *verdict)
{
    return verdict->writes == MODEL_YES && verdict->reads == MODEL_YES;
}

/* Writes the verdict. `words` is the level of detail, from 0 (health only) to 2 (everything). */
static void say_verdict(const struct model_verdict *verdict, const struct glyphs *glyphs, int words,
                        struct buf *out)
{
    const char *const signs[] = {glyphs->unknown, glyphs->good, glyphs->warning, glyphs->bad};
    buf_printf(out, "%s %s", signs[verdict->health], model_health_name(verdict->health));
    if (verdict->health == MODEL_UNKNOWN) {
        if (words > 0) buf_printf(out, "  %s", verdict->why);
        return;
    }
    bool works = reads_and_writes_work(verdict);
    if (works ? words == 2 && verdict->health != MODEL_HEALTHY : words > 0)
        buf_printf(out, "  write %s  read %s", answer_name(verdict->writes), answer_name(verdict->reads));
    if (words < (works ? 1 : 2) || verdict->spare < 0) return;
    if (verdict->spare == 0)
        buf_append_string(out, "  tolerates no failure");
    else
        buf_printf(out, "  tolerates %d failure%s", verdict->spare, verdict->spare == 1 ? "" : "s");
}

static bool is_blank(const struct canvas *canvas, int x)
{
    uint32_t first = canvas_cell(canvas, x, 0)->characters[0];
    return first == 0 || first == ' ';
}

/* The column at which the view's own text in the top line ends. */
static int title_end(const struct canvas *canvas)
{
    int x = canvas->width;
    while (x > 0 && is_blank(canvas, x - 1) && canvas_cell(canvas, x - 1, 0)->width == 1) x--;
    return x;
}

void view_draw_verdict(struct canvas *canvas, const struct model *model)
{
    static const enum style styles[] = {STYLE_DIM, STYLE_GOOD, STYLE_WARNING, STYLE_BAD};
    int title = title_end(canvas), width = 0;
    int least = title < TITLE_WIDTH_MIN ? title : TITLE_WIDTH_MIN;
    struct buf text = {0};
    for (int words = 2; words >= 0; words--) {
        buf_clear(&text);
        say_verdict(&model->verdict, canvas->glyphs, words, &text);
        width = canvas_text_width(canvas, buf_bytes(&text)) + 1;
        if ((words == 2 && reads_and_writes_work(&model->verdict) ? title : least) + GAP + width <=
            canvas->width)
            break;
    }
    int x = width < canvas->width ? canvas->width - width : 0;
    if (title + GAP > x && x > GAP) {
        canvas_fill(canvas, x - GAP, 0, GAP + width, STYLE_NORMAL, " ");
        canvas_text(canvas, x - GAP - 1, 0, STYLE_DIM, canvas->glyphs->ellipsis);
    }
    canvas_text(canvas, x, 0, styles[model->verdict.health], buf_string(&text));
    buf_deinit(&text);
}

void view_draw_stored(struct canvas *canvas, const char *title)
{
    int width = canvas_text_width(canvas, bytes_from_string(title)),
        room = canvas->width - 1 - GAP - title_end(canvas);
    if (room < canvas->width / 2) room = canvas->width / 2;
    if (width > room) width = room;
    canvas_fill(canvas, canvas->width - 1 - width - GAP, 0, width + GAP + 1, STYLE_NORMAL, " ");
    canvas_middle(canvas, canvas->width - 1 - width, 0, width, STYLE_WARNING, bytes_from_string(title));
}

struct unit_text view_since(const struct model *model, int64_t wall)
{
    return model_is_from_start(model, wall) ? (struct unit_text){"at start"} : units_clock(wall);
}

void view_draw_cursor(struct canvas *canvas, int x, int y, int width)
{
    canvas_text(canvas, x, y, STYLE_ACCENT, canvas->glyphs->cursor);
    canvas_band(canvas, x + 1, y, width - 1, GROUND_SELECTED);
}

void view_draw_rule(struct canvas *canvas, int y)
{
    canvas_fill(canvas, 0, y, canvas->width, STYLE_BORDER, canvas->glyphs->horizontal);
}

const char *view_severity_glyph(const struct glyphs *glyphs, enum model_severity severity)
{
    return severity == MODEL_ALERT ? glyphs->bad : severity == MODEL_WARNING ? glyphs->warning : glyphs->note;
}

enum style view_severity_style(enum model_severity severity)
{
    return severity == MODEL_ALERT ? STYLE_BAD : severity == MODEL_WARNING ? STYLE_WARNING : STYLE_NORMAL;
}

const char *view_absence_glyph(const struct glyphs *glyphs, const struct model_member *member)
{
    return member->is_unseen ? glyphs->unknown : glyphs->bad;
}

enum style view_absence_style(const struct model_member *member)
{
    return member->is_unseen ? STYLE_DIM : STYLE_BAD;
}
