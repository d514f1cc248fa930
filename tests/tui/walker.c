/* walker: etcdtop, but instead of waiting for a user it visits every view, row and action, and checks what must hold
 * for all of them. test_top_walk.py gives it a terminal and a cluster.
 *
 * It knows no view by name, so a new view needs no code here. It writes each view that it has visited and each fault to
 * the file $WALK_REPORT, a line for each.
 *
 * The event loop only runs in `await`, so nothing else changes the screen between a key and the look at it. A key that
 * is offered is pressed in a child process, in which the app's edges only note that they were called. */
#include "base/duration.h"
#include "base/memory.h"
#include "net/loop.h"
#include "tui/app/app_internal.h"
#include "tui/app/list.h"
#include "tui/app/requester.h"
#include "tui/frontend.h"
#include "tui/lab/stage/linker_wrap.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    ROWS_MAX = 12, /* of a view; only lists such as the metrics have more */
    PENDING_MAX = 1024,
    LINKS_MAX = 6,   /* of a row */
    EMPTY_WIDTH = 8, /* so many blank columns in a table are room that a key could have had */
};

static struct frontend *frontend;
static struct app *app;
static FILE *report;
static bool visited[VIEW_COUNT];
static struct canvas screen;
static int64_t patience =
    20 * SECOND; /* less after the first fault, so that a broken view is reported soon */

static struct view *view(void)
{
    return app_current(app);
}

static size_t index_of(const struct view_type *type)
{
    size_t index = 0;
    while (view_types[index] != type) index++;
    return index;
}

static void draw(void)
{
    frontend_draw(frontend, &screen);
}

static void press(uint32_t key)
{
    app_handle(app, &(struct input){.key = key});
}

/* The screen without a message, which the next key would remove. The caller frees it. */
static char *picture(void)
{
    struct buf text = {0};
    app->message[0] = 0;
    draw();
    for (int y = 0; y < screen.height; y++) {
        canvas_row_text(&screen, y, &text);
        buf_append_string(&text, "\n");
    }
    char *copy = mem_strdup(buf_string(&text));
    buf_deinit(&text);
    return copy;
}

__attribute__((format(printf, 1, 2))) static void fault(const char *format, ...)
{
    va_list arguments;
    char *shown = picture();
    va_start(arguments, format);
    fprintf(report, "fault in %s: ", view()->type->name);
    vfprintf(report, format, arguments);
    fprintf(report, "\n%s", shown);
    va_end(arguments);
    fflush(report);
    free(shown);
    patience = SECOND;
}

/* ---- Waiting ---- */

static void run_for(int64_t time)
{
    for (int64_t end = clock_monotonic() + time, now; (now = clock_monotonic()) < end;)
        loop_run_once(frontend->loop, end - now);
}

/* Lets etcdtop work until the condition holds. Returns false if it never does. */
static bool await(bool (*holds)(const void *context), const void *context)
{
    for (int64_t end = clock_monotonic() + patience; clock_monotonic() < end; run_for(10 * MILLISECOND)) {
        frontend->terminal.handler.draw(frontend); /* this also sends the view's requests */
        if (holds(context)) return true;
    }
    return false;
}

static bool is_read(const void *context)
{
    (void)context;
    return view()->type->completeness(view(), app->model).state != COMPLETENESS_READING;
}

/* The views' requests that have no answer yet, with the round of `settle` in which each was sent. */
static struct pending {
    uint64_t id, round;
} pending[PENDING_MAX];
static size_t pending_count;
static uint64_t round_now;

HOOK(requester_send);
HOOK(app_answer);

void hook_requester_send(struct requester *requester, const struct key_request *request)
{
    if (pending_count == PENDING_MAX) abort();
    pending[pending_count++] = (struct pending){request->id, round_now};
    real_requester_send(requester, request);
}

void hook_app_answer(struct app *answered, const struct key_answer *answer)
{
    size_t at = 0;
    while (at < pending_count && pending[at].id != answer->id) at++;
    if (at < pending_count)
        memmove(&pending[at], &pending[at + 1], (--pending_count - at) * sizeof(pending[0]));
    real_app_answer(answered, answer);
}

static bool has_earlier_answers(const void *context)
{
    (void)context;
    return pending_count == 0 || pending[0].round == round_now;
}

/* Waits for the view's answers. Some requests are only sent when another has been answered. */
static void await_answers(void)
{
    enum { ROUNDS = 3 };
    for (int i = 0; i < ROUNDS; i++) {
        frontend->terminal.handler.draw(frontend);
        round_now++;
        if (!await(has_earlier_answers, NULL)) fault("a request gets no answer");
    }
    if (!await(is_read, NULL)) fault("it is read for ever");
}

/* Waits for a refresh, and then for the view's answers. */
static void settle(void)
{
    for (int64_t ticked = app->ticked; app->ticked == ticked;) run_for(5 * MILLISECOND);
    await_answers();
}

static bool is_at(const void *context)
{
    const struct place *wanted = context;
    struct place place = app_place(app);
    bool is_awaited = view()->type->list != NULL && ((const struct list *)view())->is_awaited;
    if (place.view != wanted->view || is_awaited) return false;
    return wanted->id.size > 0 ? bytes_equal(place.id, wanted->id) : bytes_equal(place.scope, wanted->scope);
}

static bool lists_row(const void *context)
{
    const struct place *row = context;
    view()->type->move(view(), -CANVAS_SIZE_MAX * 100L);
    for (size_t i = 0; i < CANVAS_SIZE_MAX; i++) {
        struct arena *arena = arena_new();
        app_layout(app);
        struct place here = place_copy(app_place(app), arena);
        bool is_found = bytes_equal(here.id, row->id);
        if (!is_found) view()->type->move(view(), 1);
        bool is_last = bytes_equal(app_place(app).id, here.id);
        arena_free(arena);
        if (is_last) return is_found;
    }
    return false;
}

/* Set when the row that is being checked has left its list, as a finding or a logged request does in time. */
static bool has_row_expired;

/* The row that is being checked, and whether it has left its list while it was selected. It may have returned since, but
 * the selection has then passed to its successor. */
static const struct place *checked_row;
static bool was_row_unlisted;
/* Whether the list said then that it was incomplete, as it does after a member has missed a poll. */
static bool was_list_incomplete;

/* For each list, whether its last checked row was a child, such as a connection below its client. */
static bool is_at_child[VIEW_COUNT];

HOOK(list_arrange);

static bool has_checked_row(const struct list *list)
{
    for (size_t i = 0; i < list->row_count; i++)
        if (bytes_equal(list->rows[i].id, checked_row->id)) return true;
    return false;
}

void hook_list_arrange(struct list *list, const struct model *model)
{
    bool is_selected =
        checked_row != NULL && &list->view == view() && list->view.matcher == NULL && is_at(checked_row);
    real_list_arrange(list, model);
    if (!is_selected || has_checked_row(list)) return;
    was_row_unlisted = true;
    was_list_incomplete = list->completeness.state == COMPLETENESS_STOPPED;
}

/* Whether a row that was not reached has left its list. That is reported, because only some lists may lose rows
 * without saying that they are incomplete. */
static bool has_expired(const struct place *row)
{
    if (view()->type != row->view || row->view->list == NULL || row->id.size == 0) return false;
    view()->type->filter(view(), "");
    if (!was_row_unlisted && lists_row(row)) return false;
    bool is_explained = was_row_unlisted && was_list_incomplete;
    fprintf(report, "%s in %s%s: %.*s\n", is_explained ? "left out" : "expired", row->view->name,
            is_at_child[index_of(row->view)] ? " (child)" : "", (int)row->id.size, row->id.data);
    has_row_expired = true;
    return true;
}

/* ---- Each offered key acts, and each other key changes nothing ---- */

static bool has_reached_edge;
static struct buf named; /* the commands, copied texts and questions that an action has produced */

static void note(void *context)
{
    (void)context;
    has_reached_edge = true;
}

static void note_flag(void *context, bool flag)
{
    (void)flag;
    note(context);
}

static const char *note_copy(struct bytes text, const char **condition)
{
    (void)condition;
    buf_append_bytes(&named, text);
    note(NULL);
    return NULL;
}

static void note_redraw(void)
{
    note(NULL);
}

static void note_stop(void *context, const struct run *run)
{
    (void)run;
    note(context);
}

static void note_command(void *context, struct run *run, size_t columns)
{
    (void)columns;
    if (app_is_past(app) && strncmp(run->job.line, "revert ", strlen("revert ")) != 0) abort();
    buf_printf(&named, "%s %.*s\n", run->job.line, (int)run->job.input.size, run->job.input.data);
    note(context);
}

static void note_time(void *context, struct app_moment moment, int64_t step)
{
    (void)moment, (void)step;
    note(context);
}

static void note_feed(void *context, struct feed *feed)
{
    (void)context, (void)feed;
}

static bool note_file(void *context, struct stream *stream, const char *path)
{
    (void)stream, (void)path;
    note(context);
    return true;
}

static void cut_edges(void)
{
    struct app_edges *edges = &app->edges;
    edges->quit = edges->terminal = edges->reload = edges->keep_settings = note;
    edges->pause = note_flag;
    edges->copy = note_copy;
    edges->redraw = note_redraw;
    edges->command = note_command;
    edges->stop_command = note_stop;
    edges->go_back = note_time;
    edges->save = note_file;
    edges->follow = edges->drop = note_feed;
    app->feeds = (struct feed_source){NULL, note_feed, note_feed};
    has_reached_edge = false;
}

/* The footer alone does not show an effect: whether it has room for a key's label depends on the row. */
static char *picture_above_footer(void)
{
    char *shown = picture();
    *strrchr(shown, '\n') = 0;
    *strrchr(shown, '\n') = 0;
    return shown;
}

enum { NO_EFFECT = 100, EFFECT, OPENS_VIEW /* plus the view's index */ };

/* Some views open only after a prompt. Any prompt gets a key as its answer. */
static void answer_prompt(void)
{
    if (app->mode != MODE_PROMPT || app->prompt_use != USE_FIELD) return;
    press(INPUT_CONTROL('U'));
    for (const char *letter = "/app/color"; *letter != 0; letter++) press((uint32_t)*letter);
    press(INPUT_ENTER);
}

static int effect_of(const struct binding *binding, uint32_t key)
{
    const struct view *from = view();
    struct key_request request;
    char *before = picture_above_footer();
    cut_edges();
    while (app_next_request(app, &request)) continue;
    if (key != INPUT_NONE)
        press(key);
    else
        app_run_binding(app, binding);

    bool asks = app->mode != MODE_VIEW;
    answer_prompt();
    if (has_reached_edge || app->mode != MODE_VIEW) return EFFECT;
    if (view() != from) return OPENS_VIEW + (int)index_of(view()->type);
    if (asks) return EFFECT;
    bool has_changed = strcmp(before, picture_above_footer()) != 0;
    return has_changed || app_next_request(app, &request) ? EFFECT : NO_EFFECT;
}

static int effect_in_child(const struct binding *binding, uint32_t key)
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) _exit(effect_of(binding, key));
    if (child < 0 || waitpid(child, &status, 0) != child) abort();
    return WIFEXITED(status) ? WEXITSTATUS(status) : 0;
}

/* A key that runs the binding; INPUT_NONE if only the menus have it. */
static uint32_t key_of(const struct binding *binding)
{
    for (size_t k = 0; k < BINDING_KEYS_MAX && binding->keys[k] != INPUT_NONE; k++) {
        bool is_text =
            view()->type->on_typed_key != NULL && binding->keys[k] >= ' ' && binding->keys[k] < INPUT_UP;
        if (!is_text && app_binding_of(app, binding->keys[k]) == binding) return binding->keys[k];
    }
    return INPUT_NONE;
}

static void walk_view(void);

/* Views that no tab lists are found behind keys and references. */
static bool is_new(const struct view_type *type)
{
    return type->is_unlisted && !visited[index_of(type)];
}

static void return_to(size_t depth, const struct place *place)
{
    while (app->depth > depth) app_leave(app);
    if (!has_row_expired && !await(is_at, place) && !has_expired(place))
        fault("going back does not lead to %.*s", (int)place->id.size, place->id.data);
}

static void check_offered_key(const struct binding *binding)
{
    uint32_t key = key_of(binding);
    int effect = effect_in_child(binding, key);
    if (effect < NO_EFFECT) fault("%s crashes", binding->label);
    if (effect == NO_EFFECT) fault("%s is offered, but does nothing", binding->label);
    if (effect < OPENS_VIEW || !is_new(view_types[effect - OPENS_VIEW])) return;

    struct arena *arena = arena_new();
    struct place place = place_copy(app_place(app), arena);
    size_t depth = app->depth;
    app_run_binding(app, binding);
    answer_prompt();
    walk_view();
    return_to(depth, &place);
    arena_free(arena);
}

/* Moving stops at the ends, and Esc at the start of the trail. */
static bool may_be_idle(const struct binding *binding)
{
    uint32_t key = binding->keys[0];
    return (key >= INPUT_UP && key <= INPUT_PAGE_DOWN) || key == INPUT_ESCAPE;
}

static void check_offered_keys(bool with_common)
{
    const struct binding *bindings[APP_BINDINGS_MAX];
    draw();
    for (size_t i = 0, count = app_bindings(app, bindings); i < count; i++) {
        draw();
        bool depends_on_row = !app_is_common(bindings[i]) || bindings[i]->why_not != NULL;
        if ((with_common || depends_on_row) && app_can_run(app, bindings[i]) && !may_be_idle(bindings[i]))
            check_offered_key(bindings[i]);
    }
}

static void check_other_keys(void)
{
    const struct app_edges edges = app->edges;
    const struct feed_source feeds = app->feeds;
    struct buf pressed = {0};
    if (view()->type->on_typed_key != NULL) return; /* they are text there */

    char *before = picture();
    cut_edges();
    for (uint32_t key = 1; key <= INPUT_F12; key = key == '~' ? INPUT_UP : key + 1) {
        const struct binding *binding = app_binding_of(app, key);
        if (binding != NULL ? app_can_run(app, binding) : app_view_of_digit(app, key) != NULL) continue;
        press(key);
        if (binding != NULL && app->message[0] == 0)
            fault("%s does not say why it cannot run", binding->label);
        if (binding != NULL) buf_printf(&pressed, " %s", binding->label);
    }

    char *after = picture();
    if (has_reached_edge || strcmp(before, after) != 0)
        fault("a key that is not offered has changed something, perhaps:%s. Before:\n%s",
              buf_string(&pressed), before);
    app->edges = edges;
    app->feeds = feeds;
    buf_deinit(&pressed);
    free(before);
    free(after);
}

static void check_footer(void)
{
    draw();
    for (size_t i = 0; i < app->button_count; i++)
        if (!app_can_run(app, app->buttons[i].binding))
            fault("the footer has %s, which cannot run", app->buttons[i].label);
}

/* ---- An action on marked rows does not depend on the cursor ---- */

/* Runs the action, and writes all that it says about its objects to the descriptor. */
static void tell_objects(const struct binding *binding, int descriptor)
{
    struct key_request request;
    cut_edges();
    buf_clear(&named);
    while (app_next_request(app, &request)) continue;
    app_run_binding(app, binding);
    if (app->mode == MODE_PROMPT)
        buf_printf(&named, "%s%s\n", app->prompt_label, buf_string(&app->prompt.text));
    answer_prompt();
    if (app->mode == MODE_QUESTION) buf_append_string(&named, app->question);
    buf_append_string(&named, app->message);
    if (write(descriptor, named.data, named.size) < 0) abort();
}

/* What the action says about its objects when the cursor is on this row. */
static const char *objects_with_cursor_at(const struct binding *binding, long row, struct arena *arena)
{
    enum { TOLD_MAX = 4096 };
    int ends[2], status = 0;
    if (pipe(ends) != 0) abort();
    pid_t child = fork();
    if (child == 0) {
        view()->type->move(view(), -CANVAS_SIZE_MAX * 100L);
        view()->type->move(view(), row);
        draw();
        tell_objects(binding, ends[1]);
        _exit(0);
    }
    close(ends[1]);
    if (child < 0 || waitpid(child, &status, 0) != child) abort();
    if (status != 0) fault("%s crashes on marked rows", binding->label);

    char told[TOLD_MAX];
    ssize_t size = read(ends[0], told, sizeof(told));
    if (size < 0) abort();
    close(ends[0]);
    return arena_string(arena, bytes_of(told, (size_t)size));
}

/* Enter and the keys that only show something, such as a key's history, stay with the cursor. This does not ask the app
 * which actions are about rows, because that is what is being checked. */
static bool acts_on_objects(const struct binding *binding)
{
    if (binding->keys[0] == INPUT_ENTER || binding->run == NULL) return false;
    bool suggests_from_cursor = binding->keys[0] == 'a'; /* such as the prefix for a new key */
    return !suggests_from_cursor &&
           (binding->flags & (BINDING_CHANGES | BINDING_ROW | BINDING_EDITS | BINDING_MARKS)) != 0;
}

/* An action that names the row under the cursor says something else when the cursor is elsewhere. */
static void check_marked_actions(struct arena *arena)
{
    const struct binding *bindings[APP_BINDINGS_MAX];
    for (size_t i = 0, count = app_bindings(app, bindings); i < count; i++) {
        if (!acts_on_objects(bindings[i])) continue;
        const char *on_mark = objects_with_cursor_at(bindings[i], 0, arena);
        const char *elsewhere = objects_with_cursor_at(bindings[i], CANVAS_SIZE_MAX, arena);
        if (strcmp(on_mark, elsewhere) != 0)
            fault("%s ignores the marks: it says \"%s\" or \"%s\"", bindings[i]->label, on_mark, elsewhere);
    }
}

/* Marks the first row, and then the second one too. */
static void check_marks(struct arena *arena)
{
    if (view()->type->marked == NULL) return;
    view()->type->move(view(), -CANVAS_SIZE_MAX * 100L);
    for (size_t marks = 1; marks <= 2; marks++) {
        press(' ');
        draw();
        if (view_count_marked(view()) != marks) break;
        check_footer();
        check_marked_actions(arena);
        fprintf(report, "marked %zu in %s\n", marks, view()->type->name);
    }
    if (view_count_marked(view()) > 0) press(INPUT_ESCAPE);
    if (view_count_marked(view()) > 0) fault("Esc does not clear the marks");
}

/* ---- The selected row on the screen ---- */

/* The band of the first selected row; its height is 0 if there is none. */
static struct panel selected_band(void)
{
    struct panel band = {0};
    for (int y = 0; y < screen.height && band.height == 0; y++)
        for (int x = 0; x < screen.width; x++) {
            if (canvas_cell(&screen, x, y)->ground != GROUND_SELECTED) continue;
            if (band.height == 0) band = (struct panel){x, y, 0, 1};
            band.width = x + 1 - band.x;
        }
    return band;
}

static bool is_chart(const struct canvas_cell *cell)
{
    return (cell->style == STYLE_GRAPH || cell->style >= STYLE_AREA) && cell->characters[0] >= U'▁' &&
           cell->characters[0] <= U'▏';
}

static const char *text_of(struct panel band, struct arena *arena)
{
    struct buf text = {0};
    for (int x = band.x; x < band.x + band.width; x++)
        canvas_cell_text(canvas_cell(&screen, x, band.y), &text);
    return arena_take_text(arena, &text);
}

static bool is_edge(int x, int y)
{
    return canvas_cell(&screen, x, y)->style == STYLE_BORDER;
}

/* The widest run of columns that are blank in all rows of the band's table. */
static int empty_columns(struct panel band)
{
    int top = band.y, bottom = band.y, run = 0, most = 0;
    while (top > 0 && !is_edge(band.x - 1, top - 1)) top--;
    while (bottom + 2 < screen.height && !is_edge(band.x - 1, bottom + 1)) bottom++;
    for (int x = band.x; x < band.x + band.width; x++) {
        bool is_blank = true;
        for (int y = top; y <= bottom; y++) is_blank &= canvas_cell(&screen, x, y)->characters[0] == ' ';
        run = is_blank ? run + 1 : 0;
        if (run > most) most = run;
    }
    return most;
}

static void check_cut_key(const char *word, struct panel band)
{
    bool has_chart = false;
    for (int x = 0; x < screen.width; x++) has_chart |= is_chart(canvas_cell(&screen, x, band.y));
    if (has_chart) fault("%s is cut beside a chart", word);
    if (empty_columns(band) >= EMPTY_WIDTH) fault("%s is cut beside empty columns", word);
}

/* ---- Each visible cell can be found by the filter ---- */

static void return_to_row(const struct place *row)
{
    view()->type->filter(view(), "");
    view()->type->go(view(), app, *row);
    if (!has_row_expired && !await(is_at, row) && !has_expired(row))
        fault("the row %.*s is gone", (int)row->id.size, row->id.data);
    draw();
}

static bool has_letter_or_digit(const char *word)
{
    while (*word != 0 && !isalnum((unsigned char)*word)) word++;
    return *word != 0;
}

/* Takes the nth word of the selected row as it is now, since a cell such as the time left keeps changing. Returns false if
 * there is no such word. */
static bool check_word(const struct place *row, size_t nth, struct arena *arena)
{
    draw();
    struct panel band = selected_band();
    char *rest = arena_strdup(arena, text_of(band, arena)), *word = NULL;
    for (size_t i = 0; i <= nth; i++) word = strtok_r(i == 0 ? rest : NULL, " \"", &rest);
    if (word == NULL) return false;

    bool is_cut = strstr(word, screen.glyphs->ellipsis) != NULL;
    if (is_cut && strchr(word, '/') != NULL) check_cut_key(word, band);
    if (is_cut || !has_letter_or_digit(word) || view()->type->filter == NULL) return true;

    view()->type->filter(view(), arena_printf(arena, "\"%s\"", word));
    if (!lists_row(row) && !await(lists_row, row) && !has_expired(row))
        fault("the filter does not find %s in %.*s", word, (int)row->id.size, row->id.data);
    return_to_row(row);
    return !has_row_expired;
}

/* ---- Each reference opens its object and leads back ---- */

/* Moves to the nth reference of the pane and presses Enter. Returns false if there is no such reference. */
static bool follow(size_t nth, struct arena *arena)
{
    draw();
    const struct pane *pane = view()->pane;
    if (pane == NULL || pane->rows == NULL || pane->panel.height <= PANEL_FRAME) return false;
    size_t row = 0;
    for (; row < pane->at.rows.count; row++) {
        const struct pane_line *line = pane->rows[row].line;
        if (line->target.view != NULL && (row == 0 || pane->rows[row - 1].line != line) && nth-- == 0) break;
    }
    if (row == pane->at.rows.count) return false;

    struct place target = place_copy(pane->rows[row].line->target, arena);
    if (!pane->at.has_focus) press(INPUT_BACK_TAB);
    press(INPUT_HOME);
    while (row-- > 0) press(INPUT_DOWN);
    press(INPUT_ENTER);
    /* A limited user is told that an object cannot be read, instead of seeing it. */
    if (app->model->access.is_limited && app_shows(app, target.view))
        settle();
    else if (!await(is_at, &target))
        fault("a reference does not lead to %.*s%.*s in %s", (int)target.scope.size, target.scope.data,
              (int)target.id.size, target.id.data, target.view->name);
    return true;
}

static void go_back(const struct place *place, size_t depth)
{
    app_leave_pane(view());
    if (app->depth > depth) press('q');
    if (app->depth != depth) fault("q does not go one step back");
    return_to(depth, place);
    app_leave_pane(view());
}

/* The second step often leads to the first view again, which is then on the trail twice. */
static void check_references(const struct place *row, struct arena *arena)
{
    size_t depth = app->depth;
    for (size_t nth = 0; nth < LINKS_MAX && !has_row_expired && follow(nth, arena); nth++) {
        if (is_new(view()->type)) walk_view();
        settle();
        struct place between = place_copy(app_place(app), arena);
        if (is_at(&between) && follow(0, arena)) go_back(&between, depth + 1);
        go_back(row, depth);
    }
}

/* ---- The time cursor keeps the view and the selection ---- */

static bool has_cursor(const void *wanted)
{
    return app->has_cursor == *(const bool *)wanted;
}

/* Presses a key that moves the cursor, and waits for the cursor to be set or cleared. */
static void move_cursor(const char *typed, bool is_set)
{
    for (; *typed != 0; typed++) press((uint32_t)*typed);
    if (is_set) press(INPUT_ENTER);
    if (!await(has_cursor, &is_set)) fault("the time cursor does not move");
    settle();
}

/* Goes to the newest revision, which has the selected row too. In the past, note_command lets only `revert` start. */
static void check_cursor(struct arena *arena)
{
    const struct view_type *opened = view()->type;
    if (opened->on_typed_key != NULL) return; /* @ is text there */
    settle();
    const struct place place = place_copy(app_place(app), arena);
    move_cursor(arena_printf(arena, "@%lld", (long long)app->present->revision), true);

    visited[index_of(view()->type)] = true;
    if (app_opened_view(app) != opened) fault("@ leaves %s", opened->name);
    if (app_reads_history(opened) && !bytes_equal(app_place(app).id, place.id))
        fault("@ loses the selection of %.*s", (int)place.id.size, place.id.data);
    check_footer();
    check_other_keys();
    const struct binding *bindings[APP_BINDINGS_MAX];
    for (size_t i = 0, count = app_bindings(app, bindings); i < count; i++) {
        draw();
        if (app_can_run(app, bindings[i]) && effect_in_child(bindings[i], key_of(bindings[i])) < NO_EFFECT)
            fault("%s crashes in the past, or changes the present", bindings[i]->label);
    }

    move_cursor("z", false);
    if (view()->type != opened) fault("z does not return to %s", opened->name);
}

/* ---- The walk ---- */

static void check_row(bool is_first, struct arena *arena)
{
    struct place row = place_copy(app_place(app), arena);
    const struct place *outer_row = checked_row;
    const struct row *listed = view()->type->list != NULL ? list_selected(view()) : NULL;
    is_at_child[index_of(view()->type)] = listed != NULL && listed->is_child;
    checked_row = &row;
    has_row_expired = was_row_unlisted = false;
    check_footer();
    check_other_keys();
    check_offered_keys(is_first);
    for (size_t nth = 0; row.id.size > 0 && check_word(&row, nth, arena); nth++) continue;
    check_references(&row, arena);
    checked_row = outer_row;
    was_row_unlisted = false;
}

static void walk_view(void)
{
    struct arena *arena = arena_new();
    size_t rows = 0;
    visited[index_of(view()->type)] = true;
    settle();
    if (view()->type->move != NULL) view()->type->move(view(), -CANVAS_SIZE_MAX * 100L);

    for (bool has_moved = true; has_moved && rows < ROWS_MAX; rows++) {
        settle();
        check_row(rows == 0, arena);
        await_answers(); /* after a filter, the next row may not be listed yet */
        struct place before = place_copy(app_place(app), arena);
        if (before.id.size == 0) break;
        press(INPUT_DOWN);
        draw();
        has_moved = !bytes_equal(app_place(app).id, before.id);
    }
    check_cursor(arena);
    has_row_expired = false;
    check_marks(arena);
    fprintf(report, "visited %s, %zu rows\n", view()->type->name, rows);
    fflush(report);
    arena_free(arena);
}

static bool has_verdict(const void *context)
{
    (void)context;
    return app->model->verdict.health != MODEL_UNKNOWN || app->model->verdict.lacks_only_vitals;
}

static bool command_has_ended(const void *context)
{
    (void)context;
    return app->runs.items[0]->state == RUN_DONE && app->runs.items[0]->output.size > 0;
}

static void walk(void)
{
    if (!await(has_verdict, NULL)) fault("the cluster does not answer");
    app_enter_line(app, "version");
    if (!await(command_has_ended, NULL)) fault("a command prints nothing");
    walk_view();

    const char *only = getenv("WALK_VIEW");
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        if (view_types[i]->is_unlisted || (only != NULL && strcmp(only, view_types[i]->name) != 0)) continue;
        app_switch(app, view_types[i]);
        walk_view();
    }
    for (size_t i = 0; i < VIEW_COUNT; i++)
        if (!visited[i]) fprintf(report, "missed %s\n", view_types[i]->name);
}

HOOK(frontend_run);

int hook_frontend_run(struct frontend *running)
{
    frontend = running;
    app = running->app;
    report = fopen(getenv("WALK_REPORT"), "we");
    if (report == NULL) abort();
    walk();
    if (fclose(report) != 0) abort();
    canvas_deinit(&screen);
    buf_deinit(&named);
    loop_stop(running->loop);
    return real_frontend_run(running);
}
