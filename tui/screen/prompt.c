#include "tui/screen/prompt.h"

#include "base/memory.h"
#include "base/text.h"

#include <stdlib.h>

/* Stands in the line for input that was not UTF-8. No character has this byte, and it is drawn as ?. */
enum { NOT_UTF8_MARK = 0xff };

void prompt_start(struct prompt *prompt, const char *label, struct bytes initial)
{
    prompt->label = label;
    buf_clear(&prompt->text);
    buf_append_bytes(&prompt->text, initial);
    prompt->cursor = initial.size;
    prompt->is_hidden = prompt->is_suggested = prompt->is_field = prompt->is_path = false;
    prompt->was_marked = false;
    prompt->history = NULL;
    prompt->history_at = 0;
    prompt->complete = NULL;
    buf_clear(&prompt->choices);
}

void prompt_deinit(struct prompt *prompt)
{
    buf_deinit(&prompt->text);
    buf_deinit(&prompt->choices);
}

static bool is_middle_of_character(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

static size_t before(const struct prompt *prompt, size_t at)
{
    if (at == 0) return 0;
    at--;
    while (at > 0 && is_middle_of_character(prompt->text.data[at])) at--;
    return at;
}

static size_t behind(const struct prompt *prompt, size_t at)
{
    if (at >= prompt->text.size) return prompt->text.size;
    at++;
    while (at < prompt->text.size && is_middle_of_character(prompt->text.data[at])) at++;
    return at;
}

static size_t word_before(const struct prompt *prompt)
{
    size_t at = prompt->cursor;
    while (at > 0 && prompt->text.data[at - 1] == ' ') at--;
    while (at > 0 && prompt->text.data[at - 1] != ' ') at--;
    return at;
}

static void erase(struct prompt *prompt, size_t from, size_t to)
{
    if (from == to) return;
    memmove(prompt->text.data + from, prompt->text.data + to, prompt->text.size - to);
    prompt->text.size -= to - from;
    prompt->cursor = from;
}

bool prompt_insert(struct prompt *prompt, struct bytes text)
{
    if (prompt->text.size + text.size > PROMPT_SIZE_MAX) return false;
    if (text.size == 0) return true;
    if (prompt->is_suggested && (!prompt->is_path || text.data[0] == '/' || text.data[0] == '"'))
        erase(prompt, 0, prompt->text.size);
    prompt->is_suggested = false;
    buf_reserve(&prompt->text, text.size);
    uint8_t *at = prompt->text.data + prompt->cursor;
    memmove(at + text.size, at, prompt->text.size - prompt->cursor);
    bytes_copy(at, text);
    prompt->text.size += text.size;
    prompt->cursor += text.size;
    return true;
}

bool prompt_pasted_line(const char *pasted, struct bytes *line)
{
    pasted += strspn(pasted, "\n");
    size_t size = strcspn(pasted, "\n");
    *line = bytes_of(pasted, size);
    return pasted[size + strspn(pasted + size, " \t\n")] == 0;
}

static void insert_character(struct prompt *prompt, uint32_t code)
{
    struct buf bytes = {0};
    text_utf8_encode(&bytes, code);
    prompt_insert(prompt, buf_bytes(&bytes));
    buf_deinit(&bytes);
}

static void show_history(struct prompt *prompt, size_t at)
{
    prompt->history_at = at;
    const char *line = at < prompt->history->count ? prompt->history->lines[at] : "";
    buf_clear(&prompt->text);
    buf_append_string(&prompt->text, line);
    prompt->cursor = prompt->text.size;
}

static void complete(struct prompt *prompt)
{
    struct buf addition = {0};
    buf_clear(&prompt->choices);
    prompt->complete(bytes_of(prompt->text.data, prompt->cursor), &addition, &prompt->choices);
    prompt_insert(prompt, buf_bytes(&addition));
    buf_deinit(&addition);
}

/* Handles keys that move the cursor. Returns false for other keys. */
static bool move(struct prompt *prompt, uint32_t key)
{
    switch (key) {
    case INPUT_LEFT:
    case INPUT_CONTROL('B'):
        prompt->cursor = before(prompt, prompt->cursor);
        return true;
    case INPUT_RIGHT:
    case INPUT_CONTROL('F'):
        prompt->cursor = behind(prompt, prompt->cursor);
        return true;
    case INPUT_HOME:
    case INPUT_CONTROL('A'):
        prompt->cursor = 0;
        return true;
    case INPUT_END:
    case INPUT_CONTROL('E'):
        prompt->cursor = prompt->text.size;
        return true;
    default:
        return false;
    }
}

/* Handles keys that change the text. Returns false for other keys. */
static bool change(struct prompt *prompt, uint32_t key)
{
    switch (key) {
    case INPUT_BACKSPACE:
    case INPUT_CONTROL('H'):
    case 0x7f:
        erase(prompt, before(prompt, prompt->cursor), prompt->cursor);
        return true;
    case INPUT_DELETE:
    case INPUT_CONTROL('D'):
        erase(prompt, prompt->cursor, behind(prompt, prompt->cursor));
        return true;
    case INPUT_CONTROL('U'):
        erase(prompt, 0, prompt->cursor);
        return true;
    case INPUT_CONTROL('K'):
        erase(prompt, prompt->cursor, prompt->text.size);
        return true;
    case INPUT_CONTROL('W'):
        erase(prompt, word_before(prompt), prompt->cursor);
        return true;
    case INPUT_NOT_UTF8:
        prompt_insert(prompt, bytes_of(&(uint8_t){NOT_UTF8_MARK}, 1));
        prompt->was_marked = true;
        return true;
    default:
        if (key < 0x20 || key > 0x10ffff) return false;
        insert_character(prompt, key);
        return true;
    }
}

static bool has_mark(const struct prompt *prompt)
{
    return prompt->was_marked && bytes_find_byte(buf_bytes(&prompt->text), NOT_UTF8_MARK) != NULL;
}

enum prompt_outcome prompt_key(struct prompt *prompt, uint32_t key)
{
    if (key < ' ' || key == 0x7f || (key >= INPUT_UP && key != INPUT_NOT_UTF8)) prompt->is_suggested = false;
    if (key == INPUT_TAB && prompt->complete != NULL) {
        complete(prompt);
        return PROMPT_CHANGED;
    }
    buf_clear(&prompt->choices);
    if (key == INPUT_ENTER) return has_mark(prompt) ? PROMPT_GOES_ON : PROMPT_DONE;
    if (key == INPUT_ESCAPE || key == INPUT_CONTROL('C') || key == INPUT_CONTROL('G')) return PROMPT_LEFT;
    if (key == INPUT_BACKSPACE && prompt->text.size == 0 && !prompt->is_field) return PROMPT_LEFT;
    if (prompt->history != NULL && key == INPUT_UP && prompt->history_at > 0)
        show_history(prompt, prompt->history_at - 1);
    else if (prompt->history != NULL && key == INPUT_DOWN && prompt->history_at < prompt->history->count)
        show_history(prompt, prompt->history_at + 1);
    else if (!move(prompt, key) && !change(prompt, key))
        return PROMPT_GOES_ON;
    return PROMPT_CHANGED;
}

/* The number of bytes that fill one row, up to a blank if there is one; at least those of one character. */
static size_t row_size(const struct canvas *canvas, struct bytes text)
{
    size_t fits = canvas_fitting_size(canvas->glyphs, text, canvas->width);
    const uint8_t *blank = fits < text.size ? memrchr(text.data, ' ', fits) : NULL;
    return blank == NULL ? fits : (size_t)(blank + 1 - text.data);
}

int prompt_draw_above(struct canvas *canvas, int y, enum style style, struct bytes text)
{
    for (size_t at = 0; at < text.size; y--) at += row_size(canvas, bytes_skip(text, at));
    int first = y;
    for (; text.size > 0; y++) {
        size_t size = row_size(canvas, text);
        if (y >= 0) {
            canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
            canvas_put(canvas, 0, y, canvas->width, style, bytes_of(text.data, size));
        }
        text = bytes_skip(text, size);
    }
    return first;
}

int prompt_draw_label(struct canvas *canvas, int *y, enum style style, const char *label, int room)
{
    int row = *y;
    if (canvas_text_width(canvas, bytes_from_string(label)) + room > canvas->width) {
        const char *mark = strrchr(label, '?');
        size_t size = mark == NULL ? strlen(label) : (size_t)(mark + 1 - label);
        for (size_t at = 2; at < size; at++) {
            bool begins_sentence = label[at - 2] == '.' && label[at - 1] == ' ';
            if (begins_sentence &&
                canvas_text_width(canvas, bytes_from_string(label + at)) + room <= canvas->width)
                size = at;
        }
        *y = prompt_draw_above(canvas, row, style, bytes_of(label, size));
        label += size + strspn(label + size, " ");
    }
    return canvas_put(canvas, 0, row, canvas->width - room, style, bytes_from_string(label));
}

int prompt_draw(const struct prompt *prompt, struct canvas *canvas, int y)
{
    enum { INPUT_ROOM = 10 };
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    int first = y, x = prompt_draw_label(canvas, &first, STYLE_KEY, prompt->label, INPUT_ROOM);
    if (has_mark(prompt)) {
        first = prompt_draw_above(
            canvas, first, STYLE_WARNING,
            prompt->is_hidden
                ? BYTES_LITERAL("the input is not UTF-8: press Ctrl-U, and set your terminal to UTF-8")
                : BYTES_LITERAL("the input at ? is not UTF-8: delete it, and set your terminal to UTF-8"));
    } else if (prompt->choices.size > 0) {
        canvas_fill(canvas, 0, --first, canvas->width, STYLE_NORMAL, " ");
        canvas_put(canvas, 1, first, canvas->width - 1, STYLE_DIM, buf_bytes(&prompt->choices));
    }
    canvas->cursor_x = x < canvas->width ? x : canvas->width - 1;
    canvas->cursor_y = y;
    if (prompt->is_hidden) return first;
    /* Scrolls so that the cursor stays visible. */
    size_t from = 0;
    int room = canvas->width - x - 1;
    while (from < prompt->cursor &&
           canvas_text_width(canvas, bytes_of(prompt->text.data + from, prompt->cursor - from)) > room)
        from = behind(prompt, from);
    struct bytes ahead = bytes_of(prompt->text.data + from, prompt->cursor - from);
    canvas_put(canvas, x, y, room + 1,
               prompt->is_suggested && !prompt->is_path ? STYLE_SELECTED : STYLE_NORMAL,
               bytes_skip(buf_bytes(&prompt->text), from));
    canvas->cursor_x = x + canvas_text_width(canvas, ahead);
    return first;
}

void prompt_history_add(struct prompt_history *history, const char *line)
{
    if (line[0] == 0) return;
    if (history->count > 0 && strcmp(history->lines[history->count - 1], line) == 0) return;
    if (history->count == PROMPT_HISTORY_MAX) {
        free(history->lines[0]);
        memmove(&history->lines[0], &history->lines[1], (PROMPT_HISTORY_MAX - 1) * sizeof(history->lines[0]));
        history->count--;
    }
    history->lines[history->count++] = mem_strdup(line);
}

void prompt_history_deinit(struct prompt_history *history)
{
    for (size_t i = 0; i < history->count; i++) free(history->lines[i]);
    history->count = 0;
}
