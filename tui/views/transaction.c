/* A form for a transaction: the comparisons, the operations if they hold, and the operations if they do not.
 * Lines are edited in place. What is wrong with one is shown when the cursor has left it. */
#include "tui/app/app.h"
#include "tui/data/txn_form.h"

#include <stdio.h>

enum {
    HEADER = 2,
    FOOTER = 2, /* the error, and an example line */
    INDENT = 5,
    CHOICES_MAX = 50,
    FILL_MAX = 100,
};

static const struct {
    const char *heading, *hint;
} blocks[TXN_BLOCKS] = {
    {"if all of these hold",
     "value(\"KEY\") = \"TEXT\"   also mod, create, version, lease; = != < >; numbers in quotes, too"},
    {"then", "put KEY VALUE   get KEY   del KEY   --prefix and other flags as in etcdctl"},
    {"else", "put KEY VALUE   get KEY   del KEY   or nothing"},
};

/* The position of the cursor: a line, the empty line at the end of a block, or the button. */
struct place {
    enum txn_block block; /* TXN_BLOCKS: the button */
    size_t line;
};

struct transaction {
    struct view view;
    struct txn_form form;
    struct place at;
    struct prompt line; /* the line under the cursor */
    size_t top, height;
    bool is_typing; /* the line under the cursor has changed since the cursor came there */
    bool is_sent;   /* the form has not changed since it was sent */
    /* Keys whose values are being read to fill the form. */
    struct buf wanted[FILL_MAX];
    size_t wanted_count, wanted_asked;
    /* The key that is being completed. Its id is that of the request. */
    struct buf partial, range_end, choices;
    size_t partial_start;
    bool completes;
    uint64_t next_id, completion_id;
};

static struct transaction *transaction_of(struct view *view)
{
    return (struct transaction *)view;
}

/* ---- The line under the cursor ---- */

static bool is_on_button(const struct transaction *transaction)
{
    return transaction->at.block == TXN_BLOCKS;
}

static void load_line(struct transaction *transaction)
{
    const struct place *at = &transaction->at;
    struct buf text = {0};
    if (!is_on_button(transaction) && at->line < transaction->form.counts[at->block])
        buf_append_bytes(&text, buf_bytes(&transaction->form.lines[at->block][at->line].text));
    transaction->is_typing = false;
    prompt_start(&transaction->line, "     ", buf_bytes(&text));
    buf_clear(&transaction->choices);
    buf_deinit(&text);
}

static void store_line(struct transaction *transaction)
{
    const struct place *at = &transaction->at;
    if (is_on_button(transaction)) return;
    transaction->is_sent = false;
    transaction->is_typing = true;
    if (at->line < transaction->form.counts[at->block])
        txn_form_set(&transaction->form, at->block, at->line, buf_bytes(&transaction->line.text));
    else
        (void)txn_form_insert(&transaction->form, at->block, at->line, buf_bytes(&transaction->line.text));
}

/* Each block has an empty line at its end. */
static void go_down(struct transaction *transaction)
{
    struct place *at = &transaction->at;
    if (is_on_button(transaction)) return;
    if (at->line < transaction->form.counts[at->block])
        at->line++;
    else
        *at = (struct place){.block = at->block + 1};
    load_line(transaction);
}

static void go_up(struct transaction *transaction)
{
    struct place *at = &transaction->at;
    if (at->line > 0)
        at->line--;
    else if (at->block != TXN_IF)
        *at = (struct place){.block = at->block - 1, .line = transaction->form.counts[at->block - 1]};
    load_line(transaction);
}

static void remove_line(struct transaction *transaction)
{
    struct place *at = &transaction->at;
    if (at->line < transaction->form.counts[at->block])
        txn_form_remove(&transaction->form, at->block, at->line);
    go_up(transaction);
}

/* ---- Completion ---- */

static void insert_text(struct transaction *transaction, struct bytes text)
{
    prompt_insert(&transaction->line, text);
    if (text.size > 0) store_line(transaction);
}

static void complete_name(struct transaction *transaction, struct bytes partial)
{
    const char *only = NULL;
    size_t count = 0;
    for (const char *const *name = txn_form_names(transaction->at.block); *name != NULL; name++) {
        if (!bytes_starts_with(bytes_from_string(*name), partial)) continue;
        buf_printf(&transaction->choices, "%s  ", *name);
        only = *name;
        count++;
    }
    if (count != 1) return;
    buf_clear(&transaction->choices);
    insert_text(transaction, bytes_from_string(only + partial.size));
}

static void run_complete(struct view *view, struct app *app)
{
    struct transaction *transaction = transaction_of(view);
    (void)app;
    if (is_on_button(transaction)) return;
    struct bytes before = bytes_of(transaction->line.text.data, transaction->line.cursor);
    size_t start;
    buf_clear(&transaction->choices);
    enum txn_word word = txn_form_word(transaction->at.block, before, &start, &transaction->partial);
    if (word == TXN_WORD_NAME) complete_name(transaction, bytes_of(before.data + start, before.size - start));
    transaction->partial_start = start;
    transaction->completes = word == TXN_WORD_KEY;
}

static size_t common_size(struct bytes a, struct bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) size++;
    return size;
}

static void take_choices(struct transaction *transaction, const struct key_answer *answer)
{
    buf_clear(&transaction->choices);
    if (answer->error != NULL) {
        buf_append_string(&transaction->choices, answer->error);
        return;
    }
    if (answer->kv_count == 0) {
        buf_append_string(&transaction->choices, "no key begins so");
        return;
    }
    struct bytes common = bytes_of(answer->kvs[0]->key.data, answer->kvs[0]->key.len);
    for (size_t i = 0; i < answer->kv_count; i++) {
        struct bytes key = bytes_of(answer->kvs[i]->key.data, answer->kvs[i]->key.len);
        common.size = common_size(common, key);
        if (answer->kv_count > 1) buf_append_bytes(&transaction->choices, key);
        if (answer->kv_count > 1) buf_append_string(&transaction->choices, "  ");
    }
    /* More keys exist than were returned, so their common beginning is not known. */
    if (answer->more || common.size <= transaction->partial.size) return;
    struct buf more = {0};
    struct bytes before = bytes_of(transaction->line.text.data, transaction->line.cursor);
    common = bytes_of(common.data + transaction->partial.size, common.size - transaction->partial.size);
    if (txn_form_write_key(before, transaction->partial_start, common, &more))
        insert_text(transaction, buf_bytes(&more));
    else
        buf_append_string(&transaction->choices, "(this key needs quotes: begin it with \")");
    buf_deinit(&more);
}

/* ---- Requests ---- */

static bool next_request(struct view *view, struct key_request *request)
{
    struct transaction *transaction = transaction_of(view);
    if (transaction->wanted_asked < transaction->wanted_count) {
        struct bytes key = buf_bytes(&transaction->wanted[transaction->wanted_asked++]);
        *request = (struct key_request){.id = ++transaction->next_id, .kind = KEY_REQUEST_VALUE, .key = key};
        return true;
    }
    if (!transaction->completes) return false;
    transaction->completes = false;
    transaction->completion_id = ++transaction->next_id;
    key_request_prefix_end(buf_bytes(&transaction->partial), &transaction->range_end);
    *request = (struct key_request){.id = transaction->completion_id,
                                    .kind = KEY_REQUEST_LIST,
                                    .key = transaction->partial.size == 0 ? bytes_of("", 1)
                                                                          : buf_bytes(&transaction->partial),
                                    .range_end = buf_bytes(&transaction->range_end),
                                    .limit = CHOICES_MAX};
    return true;
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct transaction *transaction = transaction_of(view);
    if (answer->kind == KEY_REQUEST_LIST) {
        if (answer->id == transaction->completion_id) take_choices(transaction, answer);
        return;
    }
    if (answer->kv_count == 0) return; /* the key was deleted meanwhile */
    const Mvccpb__KeyValue *kv = answer->kvs[0];
    txn_form_add_key(&transaction->form, bytes_of(kv->key.data, kv->key.len), kv->mod_revision,
                     bytes_of(kv->value.data, kv->value.len), kv->lease != 0);
    load_line(transaction);
}

static void forget_wanted(struct transaction *transaction)
{
    for (size_t i = 0; i < transaction->wanted_count; i++) buf_deinit(&transaction->wanted[i]);
    memset(transaction->wanted, 0, sizeof(transaction->wanted));
    transaction->wanted_count = transaction->wanted_asked = 0;
}

static void clear_form(struct transaction *transaction)
{
    txn_form_clear(&transaction->form);
    forget_wanted(transaction);
    transaction->at = (struct place){.block = TXN_IF};
    transaction->is_sent = false;
    load_line(transaction);
}

void view_transaction_clear(struct view *view)
{
    clear_form(transaction_of(view));
}

bool view_transaction_add(struct view *view, struct bytes key, bool is_prefix)
{
    struct transaction *transaction = transaction_of(view);
    if (is_prefix) {
        txn_form_add_prefix(&transaction->form, key);
        load_line(transaction);
        return true;
    }
    if (transaction->wanted_count == FILL_MAX) return false;
    buf_append_bytes(&transaction->wanted[transaction->wanted_count++], key);
    return true;
}

/* ---- Keys ---- */

static void run_send(struct view *view, struct app *app)
{
    struct transaction *transaction = transaction_of(view);
    const char *problem = txn_form_problem(&transaction->form);
    transaction->is_typing = false;
    if (problem != NULL) {
        app_message(app, MODEL_WARNING, "not sent: %s", problem);
        return;
    }
    struct buf text = {0};
    txn_form_text(&transaction->form, &text);
    transaction->is_sent = true;
    app_run(app, &(struct app_job){.line = "txn", .input = buf_bytes(&text)});
    buf_deinit(&text);
}

static void run_enter(struct view *view, struct app *app)
{
    struct transaction *transaction = transaction_of(view);
    if (is_on_button(transaction)) {
        run_send(view, app);
        return;
    }
    struct place *at = &transaction->at;
    bool writes = transaction->line.text.size > 0;
    go_down(transaction);
    /* Adds a line after a written one; otherwise moves to the next block. */
    if (writes && at->line < transaction->form.counts[at->block])
        txn_form_insert(&transaction->form, at->block, at->line, BYTES_EMPTY);
    load_line(transaction);
}

static void run_clear(struct view *view, struct app *app)
{
    (void)app;
    clear_form(transaction_of(view));
}

static void move_by(struct view *view, long rows)
{
    for (; rows > 0 && !is_on_button(transaction_of(view)); rows--) go_down(transaction_of(view));
    struct transaction *transaction = transaction_of(view);
    for (; rows < 0 && (transaction->at.line > 0 || transaction->at.block != TXN_IF); rows++)
        go_up(transaction);
}

/* All keys that write text change the current line. */
static bool take_key(struct view *view, struct app *app, uint32_t key)
{
    struct transaction *transaction = transaction_of(view);
    (void)app;
    if (is_on_button(transaction)) return false;
    bool erases = key == INPUT_BACKSPACE || key == INPUT_CONTROL('H');
    if (erases && transaction->line.text.size == 0) {
        remove_line(transaction);
        return true;
    }
    switch (key) {
    case INPUT_ESCAPE:
    case INPUT_ENTER:
    case INPUT_TAB:
    case INPUT_CONTROL('C'):
    case INPUT_CONTROL('G'):
        return false;
    default:
        break;
    }
    struct buf before = {0};
    buf_append_bytes(&before, buf_bytes(&transaction->line.text));
    bool taken = prompt_key(&transaction->line, key) == PROMPT_CHANGED;
    if (taken) buf_clear(&transaction->choices);
    if (!bytes_equal(buf_bytes(&before), buf_bytes(&transaction->line.text))) store_line(transaction);
    buf_deinit(&before);
    return taken;
}

static bool paste_line(struct transaction *transaction, struct bytes line)
{
    if (line.size == 0) return true;
    if (is_on_button(transaction) || transaction->form.counts[transaction->at.block] == TXN_FORM_LINES_MAX ||
        !prompt_insert(&transaction->line, line))
        return false;
    store_line(transaction);
    return true;
}

/* Line ends move on as Enter does, so an empty line begins the next block. They never press the button. */
static void take_paste(struct view *view, struct app *app, const char *text)
{
    struct transaction *transaction = transaction_of(view);
    buf_clear(&transaction->choices);
    for (size_t number = 1;; number++) {
        size_t size = strcspn(text, "\n");
        if (!paste_line(transaction, bytes_of(text, size))) {
            app_message(app, MODEL_WARNING, "not pasted from line %zu on: the form has no room there",
                        number);
            return;
        }
        if (text[size] == 0) return;
        if (!is_on_button(transaction)) run_enter(view, app);
        text += size + 1;
    }
}

static const struct binding bindings[] = {
    {{INPUT_CONTROL('X')}, "^X", "send", "send the transaction", BINDING_BOTTOM | BINDING_CHANGES, run_send},
    {{INPUT_TAB},
     "Tab",
     "complete",
     "complete what is being written: names and keys",
     BINDING_BOTTOM,
     run_complete},
    {{INPUT_ENTER}, "Enter", "next", "on to the next line", BINDING_BOTTOM, run_enter},
    {{INPUT_CONTROL('N')}, "^N", "new", "begin again with an empty one", BINDING_BOTTOM, run_clear},
    {{INPUT_ESCAPE},
     "Esc",
     "back",
     "back to the view before; the form stays as it is",
     BINDING_BOTTOM,
     view_leave},
    {{INPUT_UP}, "Up", "up", "to the line above", 0, view_up},
    {{INPUT_DOWN}, "Down", "down", "to the line below", 0, view_down},
};

/* ---- Drawing ---- */

/* The rows in order: for each block a heading, its lines and an empty line; then the button. */
static size_t row_of(const struct transaction *transaction, struct place place)
{
    size_t row = 0;
    for (size_t block = 0; block < place.block; block++) row += transaction->form.counts[block] + 3;
    return place.block == TXN_BLOCKS ? row : row + 1 + place.line;
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    (void)model;
    (void)width;
    struct transaction *transaction = transaction_of(view);
    int room = height - HEADER - FOOTER;
    transaction->height = room > 0 ? (size_t)room : 1;
    size_t row = row_of(transaction, transaction->at);
    if (row < transaction->top + 1) transaction->top = row > 0 ? row - 1 : 0;
    if (row >= transaction->top + transaction->height) transaction->top = row - transaction->height + 1;
}

/* The row on the canvas; -1 if it is outside the window. */
static int y_of(const struct transaction *transaction, size_t row)
{
    bool is_shown = row >= transaction->top && row < transaction->top + transaction->height;
    return is_shown ? HEADER + (int)(row - transaction->top) : -1;
}

static void draw_line(const struct transaction *transaction, struct canvas *canvas, struct place place)
{
    const struct txn_form *form = &transaction->form;
    const struct txn_line *line =
        place.line < form->counts[place.block] ? &form->lines[place.block][place.line] : NULL;
    bool is_here = place.block == transaction->at.block && place.line == transaction->at.line;
    int y = y_of(transaction, row_of(transaction, place));
    if (y < 0) return;
    if (is_here) {
        prompt_draw(&transaction->line, canvas, y);
        canvas_text(canvas, 1, y, STYLE_ACCENT, canvas->glyphs->cursor);
    } else if (line != NULL) {
        canvas_put(canvas, INDENT, y, canvas->width - INDENT, STYLE_NORMAL, buf_bytes(&line->text));
    }
    if (line != NULL && line->problem != NULL && !(is_here && transaction->is_typing))
        canvas_text(canvas, 3, y, STYLE_BAD, canvas->glyphs->bad);
}

static void draw_button(const struct transaction *transaction, struct canvas *canvas)
{
    int y = y_of(transaction, row_of(transaction, (struct place){.block = TXN_BLOCKS}));
    if (y < 0) return;
    bool is_here = is_on_button(transaction);
    if (is_here) canvas_text(canvas, 1, y, STYLE_ACCENT, canvas->glyphs->cursor);
    canvas_text(canvas, 3, y, is_here ? STYLE_SELECTED : STYLE_KEY, "[ send ]");
}

/* Shows the error in the current line, or an example. */
static void draw_footer(const struct transaction *transaction, struct canvas *canvas, int y)
{
    const struct place *at = &transaction->at;
    const char *problem = is_on_button(transaction) ? txn_form_problem(&transaction->form) : NULL;
    const char *hint = is_on_button(transaction) ? "Enter sends it" : blocks[at->block].hint;
    if (!is_on_button(transaction) && !transaction->is_typing &&
        at->line < transaction->form.counts[at->block])
        problem = transaction->form.lines[at->block][at->line].problem;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_BORDER, canvas->glyphs->horizontal);
    y++;
    if (transaction->choices.size > 0)
        canvas_put(canvas, 1, y, canvas->width - 1, STYLE_ACCENT, buf_bytes(&transaction->choices));
    else if (problem != NULL)
        canvas_printf(canvas, 1, y, STYLE_BAD, "%s %s", canvas->glyphs->bad, problem);
    else
        canvas_text(canvas, 1, y, STYLE_DIM, hint);
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct transaction *transaction = (const struct transaction *)view;
    const char *problem = txn_form_problem(&transaction->form);
    (void)model;
    for (size_t block = 0; block < TXN_BLOCKS; block++) {
        struct place place = {.block = (enum txn_block)block};
        int y = y_of(transaction, row_of(transaction, place) - 1);
        if (y >= 0) canvas_text(canvas, 1, y, STYLE_HEADING, blocks[block].heading);
        for (; place.line <= transaction->form.counts[block]; place.line++)
            draw_line(transaction, canvas, place);
    }
    draw_button(transaction, canvas);
    canvas_text(canvas, 1, 0, STYLE_TITLE, "transaction");
    if (problem != NULL)
        canvas_printf(canvas, 15, 0, STYLE_DIM, "%s", "not complete");
    else
        canvas_printf(canvas, 15, 0, STYLE_GOOD, "%s %s", canvas->glyphs->good,
                      transaction->is_sent ? "was sent" : "can be sent");
    if (canvas->height > HEADER + FOOTER + 1) draw_footer(transaction, canvas, canvas->height - 1 - FOOTER);
}

static void click(struct view *view, struct app *app, int x, int y)
{
    struct transaction *transaction = transaction_of(view);
    (void)x;
    if (y < HEADER || y >= HEADER + (int)transaction->height) return;
    size_t row = transaction->top + (size_t)(y - HEADER);
    if (row == row_of(transaction, (struct place){.block = TXN_BLOCKS})) run_send(view, app);
    for (size_t block = 0; block < TXN_BLOCKS; block++) {
        size_t first = row_of(transaction, (struct place){.block = (enum txn_block)block});
        if (row < first || row > first + transaction->form.counts[block]) continue;
        transaction->at = (struct place){.block = (enum txn_block)block, .line = row - first};
        load_line(transaction);
    }
}

static void deinit(struct view *view)
{
    struct transaction *transaction = transaction_of(view);
    txn_form_clear(&transaction->form);
    forget_wanted(transaction);
    prompt_deinit(&transaction->line);
    buf_deinit(&transaction->partial);
    buf_deinit(&transaction->range_end);
    buf_deinit(&transaction->choices);
}

static void init(struct view *view, struct app *app)
{
    (void)app;
    load_line(transaction_of(view));
}

const struct view_type view_transaction = {
    .name = "transaction",
    .is_unlisted = true,
    .size = sizeof(struct transaction),
    VIEW_BINDINGS(bindings),
    .init = init,
    .deinit = deinit,
    .layout = layout,
    .draw = draw,
    .click = click,
    .take_key = take_key,
    .take_paste = take_paste,
    .move = move_by,
    .wheel_rows = 1,
    .next_request = next_request,
    .answer = answer,
};
