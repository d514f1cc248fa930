#include "base/command_line.h"

#include "base/cstring.h"
#include "base/text.h"

#include <ctype.h>

/* These limits stop variables that refer to each other from expanding without end. */
enum { WORD_MAX = 64 * 1024, WORDS_MAX = 4096 };

#define BLANKS " \t\r\n"

static size_t name_size(const char *text)
{
    size_t size = 0;
    while (isalnum((unsigned char)text[size]) || text[size] == '_') size++;
    return size;
}

const char *command_line_variable(const struct words *variables, const char *name)
{
    for (size_t i = variables->count; i-- > 0;) {
        const char *item = word_string(variables, i);
        if (string_starts_with(item, name) && item[strlen(name)] == '=') return item + strlen(name) + 1;
    }
    return NULL;
}

struct splitter {
    struct arena *arena;
    enum command_syntax syntax;
    const struct words *variables;
    struct words *words;
    struct buf word;
    bool has_word;
    char quote;
};

static void end_word(struct splitter *splitter)
{
    if (splitter->has_word && splitter->words->count < WORDS_MAX)
        words_add(splitter->words, splitter->arena, buf_bytes(&splitter->word));
    buf_clear(&splitter->word);
    splitter->has_word = false;
}

static void add_text(struct splitter *splitter, struct bytes text)
{
    if (splitter->word.size + text.size <= WORD_MAX) buf_append_bytes(&splitter->word, text);
    splitter->has_word = true;
}

/* Handles quotes, backslashes and blanks, which all syntaxes share. Returns the number of bytes consumed. */
static size_t scan_plain(struct splitter *splitter, const char *at)
{
    /* For systemd, a backslash never joins lines here, and is dropped at the very end. */
    if (at[0] == '\\' && splitter->syntax == SYNTAX_SYSTEMD) {
        struct bytes escaped = bytes_of(at + 1, at[1] != 0);
        add_text(splitter, escaped);
        return 1 + escaped.size;
    }

    bool escapes =
        at[0] == '\\' && at[1] != 0 && (splitter->quote != '\'' || splitter->syntax != SYNTAX_SHELL);
    if (escapes) {
        if (at[1] != '\n') add_text(splitter, bytes_of(at + 1, 1));
        return 2;
    }
    if (at[0] == splitter->quote) {
        splitter->quote = 0;
    } else if (splitter->quote == 0 && (at[0] == '"' || at[0] == '\'')) {
        splitter->quote = at[0];
        splitter->has_word = true;
    } else if (splitter->quote == 0 && strchr(BLANKS, at[0]) != NULL) {
        end_word(splitter);
    } else {
        add_text(splitter, bytes_of(at, 1));
    }
    return 1;
}

/* Handles $NAME, ${NAME} and ${NAME:-DEFAULT}. Returns the number of bytes consumed, or 0 if the $ is literal. */
static size_t scan_variable(struct splitter *splitter, const char *at)
{
    bool is_shell = splitter->syntax == SYNTAX_SHELL, has_braces = at[1] == '{';
    if (is_shell && at[1] == '(') return strcspn(at, ")") + (strchr(at, ')') != NULL);
    struct bytes name = bytes_of(at + 1 + has_braces, name_size(at + 1 + has_braces));
    size_t size = has_braces ? strcspn(at, "}") + 1 : name.size + 1;
    if (name.size == 0 || at[size - 1] == 0) return 0;
    /* systemd replaces a name without braces only if it is a whole word. */
    if (!is_shell && !has_braces && (splitter->quote != 0 || splitter->has_word)) return 0;

    const char *value = command_line_variable(splitter->variables, arena_string(splitter->arena, name));
    const char *rest = (const char *)name.data + name.size;
    if (has_braces && string_starts_with(rest, ":-") && !string_is_set(value))
        value = arena_string(splitter->arena, bytes_of(rest + 2, strcspn(rest + 2, "}")));
    if (value == NULL) return size;

    if (splitter->quote != 0 || (has_braces && !is_shell)) {
        add_text(splitter, bytes_from_string(value));
        return size;
    }
    while (*value != 0 && splitter->words->count < WORDS_MAX) value += scan_plain(splitter, value);
    splitter->quote = 0;
    return size;
}

static size_t scan_next(struct splitter *splitter, const char *at)
{
    bool is_shell = splitter->syntax == SYNTAX_SHELL;
    if (splitter->syntax == SYNTAX_SYSTEMD && string_starts_with(at, "$$"))
        return 1 + scan_plain(splitter, at);
    if (at[0] == '$' && splitter->syntax != SYNTAX_WORDS && !(is_shell && splitter->quote == '\'')) {
        size_t size = scan_variable(splitter, at);
        if (size > 0) return size;
    }
    if (!is_shell || splitter->quote != 0) return scan_plain(splitter, at);
    if (at[0] == '#' && !splitter->has_word) return strcspn(at, "\n");
    if (strchr(";&|\n", at[0]) == NULL) return scan_plain(splitter, at);
    end_word(splitter);
    add_text(splitter, BYTES_LITERAL(";"));
    end_word(splitter);
    return 1;
}

void command_line_split(struct arena *arena, const char *text, enum command_syntax syntax,
                        const struct words *variables, struct words *words)
{
    struct splitter splitter = {.arena = arena, .syntax = syntax, .variables = variables, .words = words};
    while (*text != 0) text += scan_next(&splitter, text);
    end_word(&splitter);
    buf_deinit(&splitter.word);
}

/* ---- Environment files ---- */

#define LINE_ENDS       "\r\n"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

enum {
    VARIABLE_MAX = 128 * 1024
}; /* Linux's MAX_ARG_STRLEN with pages of 4 KiB; it includes the final zero */

/* Appends the text between the quote at `at` and its closing quote. Returns the position after that. */
static const char *read_quoted(const char *at, struct buf *out, const char **advice)
{
    char quote = *at++;
    for (; *at != 0 && *at != quote; at++) {
        bool escapes = quote == '"' && *at == '\\' && at[1] != 0 && strchr("\"\\`$\n", at[1]) != NULL;
        at += escapes;
        if (!escapes || *at != '\n') buf_append_byte(out, (uint8_t)*at);
    }
    if (*at == 0) *advice = "close the quote";
    return at + (*at != 0);
}

/* Appends a value: any number of quoted parts, and then a plain one, in which quotes are ordinary characters.
 * Returns the position after it. Sets *advice only if systemd might misread the value. */
static const char *read_value(const char *at, struct buf *out, const char **advice)
{
    for (at += strspn(at, " \t"); *at == '"' || *at == '\''; at += strspn(at, " \t"))
        at = read_quoted(at, out, advice);

    size_t kept = out->size; /* the size without blanks at the end */
    for (; *at != 0 && strchr(LINE_ENDS, *at) == NULL; at++) {
        if (*at == '#' && isblank((unsigned char)at[-1]) && at[-2] != '\\') {
            *advice = "move the comment to a line of its own, or systemd takes it for a part of the value";
            at += strcspn(at, LINE_ENDS);
            break;
        }
        bool escapes = *at == '\\';
        if (escapes && *++at == 0) return at;
        if (strchr(LINE_ENDS, *at) == NULL) buf_append_byte(out, (uint8_t)*at);
        if (escapes || !isblank((unsigned char)*at)) kept = out->size;
    }
    out->size = kept;
    return at;
}

/* systemd's UTF-8 also excludes the noncharacters of Unicode. */
static bool is_utf8_for_systemd(struct bytes text)
{
    while (text.size > 0) {
        uint32_t code_point;
        size_t size = text_utf8_decode(text, &code_point);
        if (size == 0) return false;
        if ((code_point >= 0xfdd0 && code_point <= 0xfdef) || (code_point & 0xfffe) == 0xfffe) return false;
        bytes_take(&text, size);
    }
    return true;
}

static bool is_blank_or_comment(const char *line)
{
    line += strspn(line, " \t");
    return *line == 0 || strchr("#;" LINE_ENDS, *line) != NULL;
}

/* Returns the end of the comment. Sets *advice if it ends in a backslash, because systemd before version 254
 * then continues the comment on the next line. */
static const char *skip_comment(const char *at, const char **advice)
{
    bool is_escaped = false;
    for (; *at != 0 && strchr(LINE_ENDS, *at) == NULL; at++) is_escaped = *at == '\\' && !is_escaped;
    if (is_escaped && *at != 0 && !is_blank_or_comment(at + 1))
        *advice = "remove the backslash, or systemd before version 254 takes the next line for a comment";
    return at;
}

/* Parses one line of an environment file, and returns its end. If the line is an assignment, appends
 * NAME=VALUE to `item`. */
static const char *read_line(const char *at, struct buf *item, const char **advice)
{
    if (*at == '#' || *at == ';') return skip_comment(at, advice);
    if (string_starts_with(at, "export ")) {
        *advice = "remove \"export\", or systemd ignores the line";
        at += strlen("export") + strspn(at + strlen("export"), " ");
    }
    size_t size = name_size(at);
    const char *equals = at + size + strspn(at + size, " \t");
    if (size == 0 || isdigit((unsigned char)*at) || *equals != '=') {
        *advice = "write NAME=VALUE, or systemd ignores the line";
        return at + strcspn(at, LINE_ENDS);
    }

    buf_printf(item, "%.*s=", (int)size, at);
    const char *end = read_value(equals + 1, item, advice);
    if (item->size >= VARIABLE_MAX) *advice = "shorten the value, or Linux refuses to start the program";
    if (!is_utf8_for_systemd(buf_bytes(item)))
        *advice = "write the value in UTF-8, or systemd rejects the whole file";
    return end;
}

/* Skips the byte order mark at the start of the file, and returns where to read on. systemd treats the mark
 * as the start of a name, and ignores that variable. So the mark is harmless before a comment, unless the
 * comment has a "=" and the supposed value continues on the next line or is not UTF-8. Sets *advice if the
 * mark does harm. */
static const char *skip_byte_order_mark(const char *text, const char **advice)
{
    static const char remove_it[] = "save the file without a byte order mark, or systemd misreads this line";
    const char *line = text + strlen(BYTE_ORDER_MARK), *end = line + strcspn(line, LINE_ENDS);
    if (!is_blank_or_comment(line)) {
        *advice = remove_it;
        return line;
    }

    const char *equals = line + strcspn(line, "=" LINE_ENDS), *unused;
    if (*equals != '=') return end;
    struct buf value = {0};
    bool is_continued = *end != 0 && end[-1] == '\\';
    if (read_value(equals + 1, &value, &unused) != end || is_continued) *advice = remove_it;
    if (!is_utf8_for_systemd(bytes_between(line, end))) *advice = remove_it;
    buf_deinit(&value);
    return end;
}

static size_t line_number(const char *text, const char *at)
{
    size_t number = 1;
    for (; text < at; text++) number += *text == '\n';
    return number;
}

struct command_line_doubt command_line_read_variables(struct arena *arena, const char *text,
                                                      struct words *variables)
{
    struct command_line_doubt doubt = {0};
    struct buf item = {0};
    const char *at = text + strspn(text, BLANKS);
    while (*at != 0 && variables->count < WORDS_MAX) {
        const char *advice = NULL;
        bool is_marked = at == text && string_starts_with(text, BYTE_ORDER_MARK);
        const char *end = is_marked ? skip_byte_order_mark(text, &advice) : read_line(at, &item, &advice);
        if (item.size > 0) words_add(variables, arena, buf_bytes(&item));
        if (advice != NULL && doubt.advice == NULL)
            doubt = (struct command_line_doubt){line_number(text, at), advice};
        buf_clear(&item);
        at = end + strspn(end, BLANKS);
    }
    if (*at != 0 && doubt.advice == NULL)
        doubt = (struct command_line_doubt){line_number(text, at), "there are too many variables to check"};
    buf_deinit(&item);
    return doubt;
}
