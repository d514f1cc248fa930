#include "shell/present/colour.h"

#include "api/json_scan.h"
#include "base/cstring.h"
#include "base/escape.h"
#include "shell/present/printer.h"

#include <stdlib.h>
#include <unistd.h>
#include <yaml.h>

void coloured_deinit(struct coloured *coloured)
{
    buf_deinit(&coloured->text);
    buf_deinit(&coloured->colours);
}

void coloured_clear(struct coloured *coloured)
{
    buf_clear(&coloured->text);
    buf_clear(&coloured->colours);
}

static void colour_new_text(struct coloured *coloured, enum colour colour)
{
    size_t size = coloured->text.size - coloured->colours.size;
    if (size > 0) memset(buf_reserve(&coloured->colours, size), (int)colour, size);
    coloured->colours.size += size;
}

void coloured_add(struct coloured *coloured, enum colour colour, struct bytes text)
{
    buf_append_bytes(&coloured->text, text);
    colour_new_text(coloured, colour);
}

void coloured_printf(struct coloured *coloured, enum colour colour, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&coloured->text, format, arguments);
    va_end(arguments);
    colour_new_text(coloured, colour);
}

void coloured_paint(struct coloured *coloured, size_t start, size_t end, enum colour colour)
{
    for (size_t i = start; i < end && i < coloured->colours.size; i++)
        coloured->colours.data[i] = (uint8_t)colour;
}

size_t coloured_run_end(const struct coloured *coloured, size_t start)
{
    size_t end = start;
    while (end < coloured->colours.size && coloured->colours.data[end] == coloured->colours.data[start])
        end++;
    return end;
}

/* ---- JSON ---- */

/* Colours the tokens between the offsets, which must be valid JSON. */
static void paint_json_tokens(struct coloured *coloured, size_t start, size_t end)
{
    struct bytes rest = bytes_of(coloured->text.data + start, end - start);
    for (struct bytes token = json_token(&rest); token.size > 0; token = json_token(&rest)) {
        size_t at = (size_t)(token.data - coloured->text.data);
        bool is_name = bytes_starts_with(json_skip_blanks(rest), BYTES_LITERAL(":"));
        if (strchr("{}[],:", token.data[0]) == NULL)
            coloured_paint(coloured, at, at + token.size,
                           is_name                ? COLOUR_NAME
                           : token.data[0] == '"' ? COLOUR_STRING
                                                  : COLOUR_NUMBER);
    }
}

size_t coloured_paint_json(struct coloured *coloured, size_t start)
{
    const uint8_t *text = coloured->text.data;
    if (start == coloured->text.size || (text[start] != '{' && text[start] != '[')) return start;
    struct json_scanner scanner = {0};
    size_t size = 0;
    enum json_scan outcome = json_scan(&scanner, bytes_of(text + start, coloured->text.size - start), &size);
    if (outcome != JSON_SCAN_VALUE) return start;
    paint_json_tokens(coloured, start, start + size);
    return start + size;
}

/* ---- YAML ---- */

/* Converts libyaml's line and column to a byte offset, scanning on from `reached`. */
static size_t offset_of(struct bytes text, yaml_mark_t *reached, yaml_mark_t mark)
{
    while (reached->index < text.size &&
           (reached->line < mark.line || (reached->line == mark.line && reached->column < mark.column))) {
        bool ends_line = text.data[reached->index++] == '\n';
        reached->line += ends_line;
        reached->column = ends_line ? 0 : reached->column + 1;
        while (reached->index < text.size && (text.data[reached->index] & 0xc0) == 0x80) reached->index++;
    }
    return reached->index;
}

static enum colour colour_of_scalar(const yaml_token_t *token)
{
    const char *text = (const char *)token->data.scalar.value;
    char *end;
    if (token->data.scalar.style != YAML_PLAIN_SCALAR_STYLE) return COLOUR_STRING;
    (void)strtod(text, &end);
    bool is_constant = strcmp(text, "true") == 0 || strcmp(text, "false") == 0 || strcmp(text, "null") == 0;
    return *end == 0 || is_constant ? COLOUR_NUMBER : COLOUR_STRING;
}

void coloured_paint_yaml(struct coloured *coloured, size_t start)
{
    enum { DEPTH_MAX = 64 }; /* stop at this nesting depth, because libyaml's time is quadratic in it */
    struct bytes text = buf_bytes(&coloured->text);
    yaml_parser_t parser;
    if (start == text.size || !yaml_parser_initialize(&parser)) return;
    yaml_parser_set_input_string(&parser, text.data + start, text.size - start);

    yaml_mark_t reached = {.index = start};
    yaml_token_t token;
    yaml_token_type_t last = YAML_NO_TOKEN;
    while (last != YAML_STREAM_END_TOKEN && parser.flow_level < DEPTH_MAX &&
           yaml_parser_scan(&parser, &token)) {
        size_t comment = reached.index, from = offset_of(text, &reached, token.start_mark);
        size_t to = offset_of(text, &reached, token.end_mark);
        coloured_paint(coloured, comment, from, COLOUR_DIM);
        if (token.type == YAML_SCALAR_TOKEN)
            coloured_paint(coloured, from, to,
                           last == YAML_KEY_TOKEN ? COLOUR_NAME : colour_of_scalar(&token));
        last = token.type;
        yaml_token_delete(&token);
    }
    yaml_parser_delete(&parser);
}

/* ---- Terminals ---- */

bool colour_is_wanted(int descriptor)
{
    const char *terminal = getenv("TERM"), *refused = getenv("NO_COLOR");
    return isatty(descriptor) && string_is_set(terminal) && strcmp(terminal, "dumb") != 0 &&
           !string_is_set(refused);
}

void colour_write(struct buf *out, const struct coloured *coloured, bool has_colours)
{
    /* The terminal's SGR codes. Yellow is avoided as hard to read on white, and blue on black. */
    static const char *const codes[COLOURS] = {
        [COLOUR_DIM] = "2",     [COLOUR_KEYWORD] = "1",   [COLOUR_NAME] = "36",
        [COLOUR_STRING] = "32", [COLOUR_NUMBER] = "35",   [COLOUR_GOOD] = "32",
        [COLOUR_BAD] = "31",    [COLOUR_DANGER] = "1;31", [COLOUR_MISTAKE] = "4;31",
    };
    /* Draw dim text in grey where possible, because more terminals support that than the "faint"
     * attribute. */
    const char *terminal = getenv("TERM");
    bool has_grey = terminal != NULL && strstr(terminal, "256color") != NULL;
    for (size_t at = 0, end = 0; at < coloured->text.size; at = end) {
        end = has_colours ? coloured_run_end(coloured, at) : coloured->text.size;
        const char *code = has_colours ? codes[coloured->colours.data[at]] : NULL;
        if (code == codes[COLOUR_DIM] && has_grey) code = "38;5;244";
        if (code != NULL) buf_printf(out, "\x1b[%sm", code);
        escape_text(out, bytes_of(coloured->text.data + at, end - at));
        if (code != NULL) buf_append_string(out, "\x1b[m");
    }
}
