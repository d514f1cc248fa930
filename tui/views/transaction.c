/* The transaction view shows the shell's transaction editor (shell/txn/editor.h) as a form with a send button. */
#include "api/message.h"
#include "shell/commands/txn_text.h"
#include "shell/txn/layout.h"
#include "shell/txn/preview.h"
#include "tui/app/app.h"
#include "tui/app/frame.h"
#include "tui/views/text_box.h"

#include <stdio.h>
#include <sys/param.h>

enum {
    HEADER = FRAME_TOP + 1, /* rows above the form, with the top edge of its frame */
    FOOTER = 2,             /* rows for the bottom edge and the hint */
    MARGIN = 2,
    INDENT = 4,
    PREFILL_KEYS_MAX = 100,
    PREFILL_VALUE_BYTES_MAX = 4096, /* larger values, and Secrets, are not filled in */
};

/* Request ids. ID_FILL and above are for reading the values that prefill a form. Each new form uses the next
 * PREFILL_KEYS_MAX ids, so that answers for an older form are dropped. */
enum { ID_EDITOR, ID_ACCESS, ID_FILL };

struct transaction {
    struct view view;
    struct txn_editor editor;
    struct txn_layout rows;
    size_t button_row, top, height;
    struct prompt line; /* the editor of the line under the cursor */
    /* After the transaction was sent, the view shows its result until the user asks for the editor. */
    enum { EDITING, SENDING, RAN_THEN, RAN_ELSE, UNANSWERED } state;
    struct buf result;
    bool is_dry;
    /* Counts calls of `layout` since the last Enter, to tell whether the user has seen the form. Handling a
     * key makes one call, so a higher count means that a frame was drawn in between. */
    size_t layouts_since_enter;
    struct shell_read read;
    /* The user's write permissions. For a user who may read all keys, the model does not know which keys are
     * writable, so the form fetches that when it opens, and after each command. */
    struct access access;
    bool wants_access;
    /* Keys whose values are being read to fill the form. */
    struct arena *arena;
    struct words wanted;
    size_t wanted_asked;
    uint64_t fill_id;
};

static struct transaction *transaction_of(struct view *view)
{
    return (struct transaction *)view;
}

static struct txn_editor *editor_of(struct view *view)
{
    return &transaction_of(view)->editor;
}

/* ---- prefilling the form ---- */

static void clear_form(struct view *view)
{
    struct transaction *transaction = transaction_of(view);
    transaction->state = EDITING;
    txn_editor_clear(&transaction->editor);
    arena_reset(transaction->arena);
    transaction->wanted = (struct words){0};
    transaction->wanted_asked = 0;
    transaction->fill_id += PREFILL_KEYS_MAX;
}

static void add_line(struct transaction *transaction, enum line_part_name part, const struct words *words)
{
    struct buf text = {0};
    txn_text_item(&text, part, words, NULL);
    /* The cursor may be on the empty line that gets this text, so resync the editor before and after the insert. */
    txn_editor_go(&transaction->editor, transaction->editor.at);
    (void)txn_draft_insert(&transaction->editor.draft, (struct txn_place){part, SIZE_MAX}, buf_bytes(&text));
    txn_editor_go(&transaction->editor, transaction->editor.at);
    buf_deinit(&text);
}

/* Adds an operation, with "--" if an argument looks like an option. `option` may be NULL. */
static void add_operation(struct transaction *transaction, enum line_part_name part, const char *name,
                          const char *option, const struct bytes *arguments, size_t count)
{
    struct words words = {0};
    bool separates = false;
    for (size_t i = 0; i < count; i++) separates |= bytes_starts_with(arguments[i], BYTES_LITERAL("-"));
    words_add(&words, transaction->arena, bytes_from_string(name));
    if (option != NULL) words_add(&words, transaction->arena, bytes_from_string(option));
    if (separates) words_add(&words, transaction->arena, BYTES_LITERAL("--"));
    for (size_t i = 0; i < count; i++) words_add(&words, transaction->arena, arguments[i]);
    add_line(transaction, part, &words);
}

/* Adds a template for the user to edit: if the key has not changed, put the same value, else get it. */
static void add_key(struct transaction *transaction, const Mvccpb__KeyValue *kv)
{
    struct bytes pair[] = {message_bytes(kv->key), message_bytes(kv->value)};
    const char *revision = arena_printf(transaction->arena, "%lld", (long long)kv->mod_revision);
    struct bytes guard[] = {BYTES_LITERAL("mod"), pair[0], BYTES_LITERAL("="), bytes_from_string(revision)};
    add_line(transaction, LINE_IF, &(struct words){guard, LINE_VALUE + 1});
    if (pair[1].size <= PREFILL_VALUE_BYTES_MAX && !value_holds_secret(pair[0], pair[1]))
        add_operation(transaction, LINE_THEN, "put", kv->lease != 0 ? "--ignore-lease" : NULL, pair, 2);
    add_operation(transaction, LINE_ELSE, "get", NULL, pair, 1);
}

/* Adds a template that creates the key if it still does not exist, and otherwise gets it. */
static void add_missing_key(struct transaction *transaction, struct bytes key)
{
    struct bytes guard[] = {BYTES_LITERAL("create"), key, BYTES_LITERAL("="), BYTES_LITERAL("0")};
    add_line(transaction, LINE_IF, &(struct words){guard, LINE_VALUE + 1});
    add_operation(transaction, LINE_THEN, "put", NULL, (struct bytes[]){key, BYTES_EMPTY}, 2);
    add_operation(transaction, LINE_ELSE, "get", NULL, &key, 1);
}

/* Types the start of a put with this lease, and leaves the cursor where its key goes. */
static void add_lease(struct transaction *transaction, struct bytes id)
{
    const char *line =
        arena_printf(transaction->arena, "put --lease=%s ", arena_string(transaction->arena, id));
    txn_editor_go(&transaction->editor, (struct txn_place){LINE_THEN, SIZE_MAX});
    txn_editor_type(&transaction->editor, bytes_from_string(line), strlen(line));
}

static bool is_subject(struct place place)
{
    if (place.view == &view_keys) return place.id.size > 0 || place.scope.size > 0;
    return (place.view == &view_value || place.view == &view_leases) && place.id.size > 0;
}

static void add_subject(struct transaction *transaction, struct place place)
{
    if (place.view == &view_leases)
        add_lease(transaction, place.id);
    else if (place.is_prefix || place.id.size == 0)
        add_operation(transaction, LINE_THEN, "get", "--prefix", place.id.size > 0 ? &place.id : &place.scope,
                      1);
    else
        words_add(&transaction->wanted, transaction->arena, place.id);
}

/* Finds the keys, prefixes or leases to prefill the form with, and returns their number. In order of
 * preference: the link that has the focus in the pane, the marked rows, the selected row, or the link in that
 * row's details. */
static size_t find_subjects(struct view *from, struct place subjects[PREFILL_KEYS_MAX])
{
    const struct pane_line *line = from->pane != NULL ? pane_current(from->pane) : NULL;
    struct place here = app_place(from->app);
    bool has_link = line != NULL && is_subject(line->target);
    if (view_count_marked(from) > 0 && !(has_link && from->pane->at.has_focus)) {
        size_t marked = from->type->marked(from, subjects, PREFILL_KEYS_MAX);
        return is_subject(subjects[0]) ? MIN(marked, (size_t)PREFILL_KEYS_MAX) : 0;
    }
    if (has_link && (from->pane->at.has_focus || !is_subject(here))) {
        subjects[0] = line->target;
        return 1;
    }
    subjects[0] = here;
    return is_subject(here);
}

void view_transaction_open(struct view *from, struct app *app)
{
    struct view *form = app_view(app, &view_transaction);
    struct place subjects[PREFILL_KEYS_MAX];
    size_t count = find_subjects(from, subjects);
    if (count > 0 || transaction_of(form)->state != EDITING) clear_form(form);
    for (size_t i = 0; i < count; i++) add_subject(transaction_of(form), subjects[i]);
    app_open(app, &view_transaction);
}

bool view_transaction_load(struct view *view, const char *line, struct buf *reason)
{
    if (transaction_of(view)->state != EDITING) clear_form(view);
    transaction_of(view)->fill_id += PREFILL_KEYS_MAX;
    return txn_editor_load(editor_of(view), bytes_from_string(line), reason);
}

bool view_transaction_is_unsent(struct view *view)
{
    return transaction_of(view)->state == EDITING && !txn_draft_is_empty(&editor_of(view)->draft);
}

/* ---- Requests ---- */

static bool next_request(struct view *view, struct key_request *request)
{
    struct transaction *transaction = transaction_of(view);
    if (transaction->wants_access && transaction->editor.draft.access == &transaction->access) {
        transaction->wants_access = false;
        *request = (struct key_request){.id = ID_ACCESS, .kind = KEY_REQUEST_ACCESS};
        return true;
    }
    if (transaction->wanted_asked < transaction->wanted.count) {
        *request = (struct key_request){.id = transaction->fill_id + transaction->wanted_asked,
                                        .kind = KEY_REQUEST_VALUE,
                                        .key = transaction->wanted.items[transaction->wanted_asked]};
        transaction->wanted_asked++;
        return true;
    }
    if (transaction->state != EDITING || !txn_editor_next_read(&transaction->editor, &transaction->read))
        return false;
    *request = (struct key_request){.id = ID_EDITOR,
                                    .kind = KEY_REQUEST_CALL,
                                    .method = transaction->read.method,
                                    .message = &transaction->read.message};
    return true;
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct transaction *transaction = transaction_of(view);
    if (answer->id == ID_EDITOR)
        txn_editor_handle_response(&transaction->editor, answer->message, answer->error);
    else if (answer->access != NULL)
        (void)access_update(&transaction->access, answer->access);
    else if (answer->id >= transaction->fill_id && answer->kv_count > 0)
        add_key(transaction, answer->kvs[0]);
    else if (answer->id >= transaction->fill_id && answer->error == NULL)
        add_missing_key(transaction, transaction->wanted.items[answer->id - transaction->fill_id]);
}

static void tick(struct view *view, struct app *app)
{
    (void)app;
    txn_editor_refresh(editor_of(view), false);
}

static void reload(struct view *view, struct app *app)
{
    (void)app;
    transaction_of(view)->wants_access = true;
    txn_editor_refresh(editor_of(view), true);
}

/* ---- Key bindings ---- */

static void on_sent(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    struct transaction *transaction = transaction_of(view);
    (void)app;
    if (transaction->state != SENDING) return;
    transaction->state = outcome->is_declined          ? EDITING
                         : outcome->status != SHELL_OK ? UNANSWERED
                         : outcome->comparisons_failed ? RAN_ELSE
                                                       : RAN_THEN;
    transaction->is_dry = outcome->is_dry;
    transaction->top = 0;
    buf_append_bytes(&transaction->result, outcome->output);
}

static void run_edit(struct view *view, struct app *app)
{
    transaction_of(view)->state = EDITING;
    txn_editor_go(editor_of(view), (struct txn_place){LINE_IF, 0});
    reload(view, app);
}

static void run_send(struct view *view, struct app *app)
{
    struct txn_editor *editor = editor_of(view);
    if (!txn_editor_finish(editor)) return;
    struct buf blocks = {0}, statement = {0};
    txn_draft_write_blocks(&editor->draft, &blocks);
    txn_editor_write_entry(editor, false, "", &statement);
    txn_editor_save_draft(editor);
    buf_clear(&transaction_of(view)->result);
    app_remember_command(app, buf_string(&statement));
    const struct app_job job = {.line = "txn",
                                .title = "transaction",
                                .input = buf_bytes(&blocks),
                                .done = "answered",
                                .then = on_sent};
    if (app_run(app, &job)) transaction_of(view)->state = SENDING;
    buf_deinit(&blocks);
    buf_deinit(&statement);
}

static void run_enter(struct view *view, struct app *app)
{
    struct txn_editor *editor = editor_of(view);
    bool was_shown = transaction_of(view)->layouts_since_enter > 1;
    transaction_of(view)->layouts_since_enter = 0;
    if (txn_editor_is_at_end(editor)) {
        /* Send only if the user has seen the form: an unbracketed paste may end in an extra Enter. */
        if (was_shown) app_press(app, INPUT_CONTROL('X'));
        return;
    }
    txn_editor_enter(editor, false);
    if (txn_editor_is_at_end(editor)) txn_editor_refresh(editor, true);
}

static void run_complete(struct view *view, struct app *app)
{
    (void)app;
    txn_editor_complete(editor_of(view));
}

static void run_clear(struct view *view, struct app *app)
{
    clear_form(view);
    app_message(app, MODEL_NOTE, "a new transaction; Ctrl-R brings the last one back");
}

static void run_older(struct view *view, struct app *app)
{
    if (transaction_of(view)->state != EDITING) run_edit(view, app);
    txn_editor_recall(editor_of(view), -1);
}

static void move_by(struct view *view, long rows)
{
    struct transaction *transaction = transaction_of(view);
    if (transaction->state != EDITING) {
        transaction->top = (size_t)MAX((long)transaction->top + rows, 0);
        return;
    }
    for (; rows > 0; rows--) txn_editor_down(editor_of(view));
    for (; rows < 0; rows++) txn_editor_up(editor_of(view));
}

static long page_size(const struct view *view)
{
    const struct transaction *transaction = (const struct transaction *)view;
    return transaction->state == EDITING ? 0 : (long)transaction->height;
}

/* Applies a typing or editing key to the line under the cursor. Returns false if the key was not used. */
static bool on_typed_key(struct view *view, struct app *app, uint32_t key)
{
    struct txn_editor *editor = editor_of(view);
    struct prompt *line = &transaction_of(view)->line;
    if (transaction_of(view)->state == SENDING) return key != INPUT_CONTROL('C') && key != INPUT_ESCAPE;
    (void)app;
    if (transaction_of(view)->state != EDITING || txn_editor_is_at_end(editor)) return false;
    prompt_start(line, "", buf_bytes(&editor->line));
    line->cursor = editor->cursor;
    line->is_field = true;
    if (prompt_key(line, key) != PROMPT_CHANGED) return key == INPUT_BACKSPACE;
    txn_editor_type(editor, buf_bytes(&line->text), line->cursor);
    return true;
}

static void on_paste(struct view *view, struct app *app, const char *text)
{
    if (transaction_of(view)->state == SENDING) return;
    if (transaction_of(view)->state != EDITING) clear_form(view);
    txn_editor_paste(editor_of(view), bytes_from_string(text));
    if (editor_of(view)->notice.size > 0)
        app_message(app, MODEL_WARNING, "%s", buf_string(&editor_of(view)->notice));
}

static const char *why_not_type(const struct view *view)
{
    bool is_editing = ((const struct transaction *)view)->state == EDITING;
    return is_editing ? NULL : "it was already sent; to send it again, press e and then Ctrl-X";
}

static const char *why_not_send(const struct view *view)
{
    bool is_empty = txn_draft_is_empty(&((const struct transaction *)view)->editor.draft);
    return is_empty ? "the transaction is empty" : why_not_type(view);
}

static const char *why_not_complete(const struct view *view)
{
    bool is_at_end = txn_editor_is_at_end(&((const struct transaction *)view)->editor);
    return why_not_type(view) == NULL && is_at_end ? "the cursor is on no line" : why_not_type(view);
}

static const char *why_not_older(const struct view *view)
{
    const struct txn_editor *editor = &((const struct transaction *)view)->editor;
    bool is_sent =
        ((const struct transaction *)view)->state != EDITING; /* a sent transaction can itself be recalled */
    return is_sent || editor->history.count > editor->recalled ? NULL : "there is no earlier transaction";
}

static const char *why_not_edit(const struct view *view)
{
    return why_not_type(view) == NULL ? "it is being edited" : NULL;
}

static const struct binding bindings[] = {
    {{INPUT_CONTROL('X')},
     "^X",
     "send",
     "send the transaction",
     BINDING_BOTTOM | BINDING_CHANGES,
     run_send,
     .why_not = why_not_send},
    {{INPUT_TAB},
     "Tab",
     "complete",
     "complete a name, an option, a key or a lease, or insert the key's value",
     BINDING_BOTTOM,
     run_complete,
     .why_not = why_not_complete},
    {{INPUT_ENTER},
     "Enter",
     "next",
     "go to the next line; on an empty line, to the next part",
     BINDING_BOTTOM,
     run_enter,
     .why_not = why_not_type},
    {{INPUT_CONTROL('N')},
     "^N",
     "new",
     "start over with an empty one; ^R brings this one back",
     BINDING_BOTTOM,
     .run = run_clear},
    {{INPUT_CONTROL('R')},
     "^R",
     "earlier",
     "the previous transaction",
     BINDING_BOTTOM,
     run_older,
     .why_not = why_not_older},
    {{INPUT_ESCAPE},
     "Esc",
     "back",
     "back to the previous view; the form is kept",
     BINDING_BOTTOM,
     .run = view_leave},
    {{'e'},
     "e",
     "edit",
     "after it was sent: open it in the editor again",
     BINDING_BOTTOM,
     run_edit,
     .why_not = why_not_edit},
    {{INPUT_UP}, "Up", "up", "to the line above", 0, .run = view_up},
    {{INPUT_DOWN}, "Down", "down", "to the line below", 0, .run = view_down},
    {{INPUT_PAGE_UP}, "PgUp", "page up", "a page up in the result", 0, .run = view_page_up},
    {{INPUT_PAGE_DOWN}, "PgDn", "page down", "a page down in the result", 0, .run = view_page_down},
};

/* ---- Drawing ---- */

static void lay_out_result(struct transaction *transaction)
{
    enum { LINES_MAX = 2000 };
    struct txn_layout *rows = &transaction->rows;
    struct coloured text = {0};
    struct bytes rest = buf_bytes(&transaction->result);
    while (rest.size > 0 && rows->count < LINES_MAX) {
        coloured_add(&text, COLOUR_PLAIN, bytes_split(&rest, '\n'));
        if (text.text.size > 0) txn_layout_add(rows, &text, SIZE_MAX);
        coloured_clear(&text);
    }
    if (rest.size > 0) coloured_printf(&text, COLOUR_DIM, "the rest is left out");
    txn_layout_add(rows, &text, SIZE_MAX);
    coloured_deinit(&text);

    rows->is_sent = true;
    txn_layout_add_draft(rows, &transaction->editor);
    transaction->button_row = rows->cursor_row = SIZE_MAX;
    transaction->top = MIN(transaction->top, rows->count - MIN(rows->count, transaction->height));
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    static const char *const headings[LINE_PARTS] = {"if all of these hold", "then", "else"};
    struct transaction *transaction = transaction_of(view);
    struct txn_layout *rows = &transaction->rows;
    bool lacks_writes = model->access.kind == ACCESS_ALL && model->access.user != NULL;
    transaction->editor.draft.access = lacks_writes ? &transaction->access : &model->access;
    transaction->layouts_since_enter++;
    txn_layout_clear(rows);
    *rows = (struct txn_layout){.columns = width > 2 * MARGIN ? (size_t)width - 2 * MARGIN : 0,
                                .indent = INDENT,
                                .is_ascii = app_glyphs(view->app)->ascii,
                                .headings = headings};
    transaction->editor.reached = LINE_ELSE;
    transaction->height = (size_t)MAX(height - HEADER - FOOTER, 1);
    if (transaction->state != EDITING) {
        lay_out_result(transaction);
        return;
    }

    txn_layout_add_draft(rows, &transaction->editor);
    transaction->button_row = rows->count;
    struct coloured button = {0};
    coloured_printf(&button, COLOUR_PLAIN, "  [ send ]  ");
    txn_preview_draft(&button, &transaction->editor.draft);
    txn_layout_add(rows, &button, txn_editor_is_at_end(&transaction->editor) ? 0 : SIZE_MAX);
    coloured_deinit(&button);

    /* Scroll so that the cursor's row is visible, together with the heading above it and the remark below it. */
    size_t row = rows->cursor_row, below = transaction->height > 4 ? 2 : 0;
    if (row < transaction->top + 1) transaction->top = row > 0 ? row - 1 : 0;
    if (row + below >= transaction->top + transaction->height)
        transaction->top = row + below + 1 - transaction->height;
    if (rows->count <= transaction->height) transaction->top = 0;
}

static void draw_coloured(struct canvas *canvas, int y, const struct coloured *text)
{
    int x = MARGIN;
    for (size_t at = 0, end = 0; at < text->text.size; at = end) {
        end = coloured_run_end(text, at);
        x += canvas_put(canvas, x, y, canvas->width - MARGIN - x, text_box_style(text->colours.data[at]),
                        bytes_of(text->text.data + at, end - at));
    }
}

static void draw_row(const struct transaction *transaction, struct canvas *canvas, size_t index, int y)
{
    const struct txn_layout *rows = &transaction->rows;
    bool is_here = index == rows->cursor_row;
    draw_coloured(canvas, y, &rows->rows[index].text);
    if (rows->rows[index].kind == TXN_ROW_HEADING)
        canvas_restyle(canvas, MARGIN, y, canvas->width - 2 * MARGIN, STYLE_HEADING);
    if (index == transaction->button_row)
        canvas_restyle(canvas, MARGIN + 2, y, (int)strlen("[ send ]"), is_here ? STYLE_SELECTED : STYLE_KEY);
    if (is_here) canvas_text(canvas, MARGIN, y, STYLE_ACCENT, canvas->glyphs->cursor);
    if (!is_here || index == transaction->button_row) return;
    canvas->cursor_x = MARGIN + (int)rows->cursor_column;
    canvas->cursor_y = y;
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const char *const results[] = {[SENDING] = "is being sent",
                                          [RAN_THEN] = "was sent: the then part ran",
                                          [RAN_ELSE] = "was sent: the else part ran",
                                          [UNANSWERED] = "ended with an error"};
    const struct transaction *transaction = (const struct transaction *)view;
    const struct txn_editor *editor = &transaction->editor;
    const struct panel frame = {0, FRAME_TOP, canvas->width, (int)transaction->height + PANEL_FRAME};
    int x = panel_draw(canvas, frame, STYLE_TITLE, "transaction");
    (void)model;
    for (size_t i = 0; i < transaction->height && transaction->top + i < transaction->rows.count; i++)
        draw_row(transaction, canvas, transaction->top + i, HEADER + (int)i);
    struct txn_place wrong;
    char ready[32];
    snprintf(ready, sizeof(ready), "%s can be sent", canvas->glyphs->good);
    canvas_text(canvas, 1, 0, STYLE_TITLE, "transaction");
    if (transaction->state != EDITING)
        panel_remark(canvas, frame, x, transaction->state == RAN_THEN ? STYLE_GOOD : STYLE_WARNING,
                     transaction->is_dry ? "a dry run" : results[transaction->state]);
    else if (txn_draft_is_empty(&editor->draft) || txn_draft_find_mistake(&editor->draft, &wrong))
        panel_remark(canvas, frame, x, STYLE_DIM, "not complete");
    else
        panel_remark(canvas, frame, x, STYLE_GOOD, ready);
    if (canvas->height <= HEADER + FOOTER + 1) return;
    struct coloured hint = {0};
    if (transaction->state == EDITING)
        txn_layout_hint(&hint, editor);
    else if (transaction->state == SENDING)
        coloured_printf(&hint, COLOUR_DIM, "Ctrl-C stops waiting");
    else if (transaction->top + transaction->height < transaction->rows.count)
        coloured_printf(&hint, COLOUR_KEYWORD, "PgDn shows more: %zu lines follow",
                        transaction->rows.count - transaction->top - transaction->height);
    else
        coloured_printf(&hint, COLOUR_DIM, "e edits it again; Ctrl-N begins a new one");
    if (hint.text.size == 0) coloured_printf(&hint, COLOUR_DIM, "Enter sends it");
    draw_coloured(canvas, frame.y + frame.height, &hint);
    coloured_deinit(&hint);
}

static void click(struct view *view, struct app *app, int x, int y)
{
    struct transaction *transaction = transaction_of(view);
    size_t row = transaction->top + (size_t)(y - HEADER);
    if (y < HEADER || y >= HEADER + (int)transaction->height || row >= transaction->rows.count) return;
    if (row == transaction->button_row && x < MARGIN + (int)strlen("  [ send ]"))
        app_press(app, INPUT_CONTROL('X'));
    else if (transaction->rows.rows[row].kind == TXN_ROW_LINE)
        txn_editor_go(&transaction->editor, transaction->rows.rows[row].place);
}

static void enter(struct view *view, struct app *app)
{
    editor_of(view)->values = app_values(app);
    reload(view, app);
}

static void init(struct view *view, struct app *app)
{
    (void)app;
    transaction_of(view)->arena = arena_new();
    transaction_of(view)->fill_id = ID_FILL;
}

static void deinit(struct view *view)
{
    struct transaction *transaction = transaction_of(view);
    txn_editor_deinit(&transaction->editor);
    txn_layout_clear(&transaction->rows);
    access_deinit(&transaction->access);
    buf_deinit(&transaction->result);
    prompt_deinit(&transaction->line);
    arena_free(transaction->arena);
}

const struct view_type view_transaction = {
    .name = "transaction",
    .is_unlisted = true,
    .size = sizeof(struct transaction),
    VIEW_BINDINGS(bindings),
    .init = init,
    .deinit = deinit,
    .enter = enter,
    .tick = tick,
    .reload = reload,
    .completeness = view_always_complete,
    .layout = layout,
    .draw = draw,
    .click = click,
    .on_typed_key = on_typed_key,
    .on_paste = on_paste,
    .move = move_by,
    .page = page_size,
    .wheel_rows = 1,
    .next_request = next_request,
    .answer = answer,
};
