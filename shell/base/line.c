#include "shell/base/line.h"

#include "api/json.h"
#include "base/array.h"
#include "base/text.h"

#include <ctype.h>
#include <strings.h>

/* The position of the parser, and its result. */
struct reader {
    struct bytes text;
    size_t at;
    struct arena *arena;
    struct line *line;
    struct line_statement *statement; /* the statement being read, or NULL */
    enum line_link link;              /* the operator before the next statement */
    struct buf *reason;
    struct line_mark mark; /* position and quoting of the last word */
    bool in_parentheses;   /* inside ( ), where ")" ends a word */
    bool in_quotes;        /* the parentheses are quoted, as in NAME="$(COMMAND)" */
    enum line_form form;
    bool keeps_backslashes; /* a backslash outside quotes is ordinary text, not an escape */
};

static bool is_blank(int byte)
{
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

/* The byte at distance `ahead`; -1 at the end. */
static int peek(const struct reader *reader, size_t ahead)
{
    size_t at = reader->at + ahead;
    return at < reader->text.size ? reader->text.data[at] : -1;
}

/* The text from offset `start` up to the parser's position. */
static struct bytes text_since(const struct reader *reader, size_t start)
{
    return bytes_of(reader->text.data + start, reader->at - start);
}

static bool ends_word(int byte)
{
    return byte < 0 || is_blank(byte);
}

static enum line_outcome mistake(struct reader *reader, const char *reason)
{
    buf_append_string(reader->reason, reason);
    return LINE_MISTAKE;
}

static enum line_outcome mistake_at(struct reader *reader, size_t at, const char *reason)
{
    reader->at = at;
    return mistake(reader, reason);
}

static enum line_outcome report_unclosed(struct reader *reader, char open, size_t at)
{
    reader->at = at;
    reader->line->open = open;
    return LINE_OPEN;
}

/* ---- Words ---- */

/* Replaces Go's escapes. Unlike in Go, the text may span several lines. */
static bool unescape(struct bytes text, struct buf *word)
{
    bool good = true;
    struct buf literal = {0};
    while (good) {
        struct bytes part = bytes_before(text, '\n');
        buf_clear(&literal);
        buf_append_byte(&literal, '"');
        buf_append_bytes(&literal, part);
        buf_append_byte(&literal, '"');
        good = text_go_unquote(buf_bytes(&literal), word) == literal.size;
        if (part.size == text.size) break;
        buf_append_byte(word, '\n');
        text = bytes_skip(text, part.size + 1);
    }
    buf_deinit(&literal);
    return good;
}

static bool has_dollar(struct bytes text)
{
    return bytes_contains_byte(text, '$') || bytes_contains_byte(text, '`');
}

/* Whether `word` contains $ or ` only because `typed`, its source text, has escapes such as "\x24". Such a
 * word is treated as single-quoted, so it is not expanded. */
static bool escapes_dollars(struct bytes typed, struct bytes word)
{
    return has_dollar(word) && !has_dollar(typed);
}

size_t line_quoted_size(struct bytes text)
{
    uint8_t quote = text.data[0];
    for (size_t i = 1; i < text.size; i++) {
        if (text.data[i] == quote) return i + 1;
        if (quote == '"' && text.data[i] == '\\') i++;
    }
    return 0;
}

static enum line_outcome read_quoted(struct reader *reader, struct buf *word)
{
    uint8_t quote = reader->text.data[reader->at++];
    size_t start = reader->at;
    for (; peek(reader, 0) >= 0 && peek(reader, 0) != quote; reader->at++)
        if (quote == '"' && peek(reader, 0) == '\\' && peek(reader, 1) >= 0) reader->at++;
    if (peek(reader, 0) < 0) return report_unclosed(reader, (char)quote, start - 1);
    struct bytes inside = bytes_of(reader->text.data + start, reader->at++ - start);
    /* If the closing quote is on a later line and text follows it directly, it probably opens another string,
     * and the real closing quote is missing. */
    if (!ends_word(peek(reader, 0)) && strchr("\"'\\;)", peek(reader, 0)) == NULL &&
        bytes_find_byte(inside, '\n') != NULL)
        return mistake_at(reader, start - 1, "this quote does not seem to be closed on this line");

    if (reader->mark.quote != '\'') reader->mark.quote = quote == '"' ? '"' : '\'';
    if (quote != '"') {
        buf_append_bytes(word, inside);
        return LINE_COMPLETE;
    }
    size_t before = word->size;
    if (unescape(inside, word)) {
        if (before == 0 && escapes_dollars(inside, buf_bytes(word))) reader->mark.quote = '\'';
        return LINE_COMPLETE;
    }
    return mistake_at(reader, start - 1,
                      "unknown escape inside \"...\": write \\\\ for a backslash, or use '...'");
}

/* Reads an unquoted JSON value such as `{"a": 1}` as one word. LINE_MISTAKE without a reason means that it is
 * not JSON. */
static enum line_outcome read_json(struct reader *reader, struct buf *word)
{
    struct json_scanner *scanner = arena_zalloc(reader->arena, sizeof(*scanner));
    struct bytes rest = bytes_skip(reader->text, reader->at);
    size_t used = 0;
    enum json_scan end = json_scan(scanner, rest, &used);
    if (end == JSON_SCAN_MORE) return report_unclosed(reader, '{', reader->at);
    if (end == JSON_SCAN_ERROR) return LINE_MISTAKE;
    int next = peek(reader, used);
    if (!ends_word(next) && (next != ';' || reader->form != LINE_STATEMENTS)) return LINE_MISTAKE;
    buf_append(word, rest.data, used);
    reader->at += used;
    reader->mark.quote = '\'';
    return LINE_COMPLETE;
}

/* The bytes that a backslash can escape. */
static bool is_escapable(int byte)
{
    return is_blank(byte) || (byte != 0 && strchr("\\\"'|<>;&#", byte) != NULL);
}

static enum line_outcome read_backslash(struct reader *reader, struct buf *word)
{
    int next = peek(reader, 1);
    bool is_last = next < 0 || (next == '\n' && peek(reader, 2) < 0);
    if (is_last && word->size + reader->at > 0) return report_unclosed(reader, '\\', reader->at);
    bool special = next >= 0 && is_escapable(next);
    if (next == '\n') {
        reader->at += 2;
        return LINE_COMPLETE;
    }
    buf_append_byte(word, (uint8_t)(special ? next : '\\'));
    reader->at += special ? 2 : 1;
    return LINE_COMPLETE;
}

/* Whether an operator in the middle of a word may be meant as an operator. */
static bool is_ambiguous(const struct reader *reader)
{
    int byte = peek(reader, 0);
    if (byte == '|' || byte == '<' || byte == '>' || byte == ';') return true;
    return byte == '&' && (ends_word(peek(reader, 1)) || peek(reader, 1) == '&');
}

static enum line_outcome refuse_operator(struct reader *reader)
{
    buf_printf(reader->reason,
               "%c is inside a word: quote the word to use it as text, or put spaces around %c",
               peek(reader, 0), peek(reader, 0));
    return LINE_MISTAKE;
}

static bool may_open_quote(const struct buf *word, bool after_quoted)
{
    if (word->size == 0 || after_quoted) return true;
    return word->data[0] == '-' && word->data[word->size - 1] == '=';
}

/* Reads a word as etcd does, but keeps JSON together where etcd would split it. */
static enum line_outcome read_word_of_file(struct reader *reader, struct buf *word)
{
    const struct reader start = *reader;
    int first = peek(reader, 0);
    if (first == '"' || first == '\'') return read_quoted(reader, word);
    if ((first == '{' || first == '[') && read_json(reader, word) == LINE_COMPLETE &&
        strpbrk(buf_string(word), " \n") != NULL)
        return LINE_COMPLETE;

    *reader = start;
    buf_clear(word);
    while (!ends_word(peek(reader, 0))) buf_append_byte(word, reader->text.data[reader->at++]);
    return LINE_COMPLETE;
}

/* Reads one word, whose first byte is the current one. */
static enum line_outcome read_word(struct reader *reader, struct buf *word)
{
    enum line_outcome outcome = LINE_COMPLETE;
    bool after_quoted = false;
    buf_clear(word);
    reader->mark = (struct line_mark){.at = reader->at};
    if (reader->form == LINE_BLOCKS_OF_FILE || reader->form == LINE_BLOCKS_OF_ONE_SHOT)
        return read_word_of_file(reader, word);
    if (peek(reader, 0) == '{' || peek(reader, 0) == '[') {
        outcome = read_json(reader, word);
        if (outcome != LINE_MISTAKE) return outcome;
        outcome = LINE_COMPLETE;
    }

    while (outcome == LINE_COMPLETE && !ends_word(peek(reader, 0))) {
        int byte = peek(reader, 0);
        bool quotes = (byte == '"' || byte == '\'') && may_open_quote(word, after_quoted);
        bool has_operators = reader->form == LINE_STATEMENTS;
        if ((has_operators && byte == ';' && ends_word(peek(reader, 1))) ||
            (byte == ')' && reader->in_parentheses))
            break;
        if (has_operators && is_ambiguous(reader)) return refuse_operator(reader);
        after_quoted = quotes;
        if (quotes) {
            outcome = read_quoted(reader, word);
        } else if (byte == '\\' && !reader->keeps_backslashes) {
            outcome = read_backslash(reader, word);
        } else {
            buf_append_byte(word, (uint8_t)byte);
            reader->at++;
        }
    }
    return outcome;
}

void line_add_word(struct line_statement *statement, struct arena *arena, struct bytes word,
                   struct line_mark mark)
{
    statement->marks = array_grow(arena, statement->marks, statement->words.count, sizeof(mark));
    statement->marks[statement->words.count] = mark;
    words_add(&statement->words, arena, word);
}

static enum line_outcome add_word(struct reader *reader, struct line_statement *statement, struct buf *word)
{
    bool is_backslash = peek(reader, 0) == '\\';
    enum line_outcome outcome = read_word(reader, word);
    /* A backslash that only joins two lines is not a word. */
    if (outcome == LINE_COMPLETE && !(is_backslash && word->size == 0))
        line_add_word(statement, reader->arena, buf_bytes(word), reader->mark);
    return outcome;
}

static void skip_blanks(struct reader *reader)
{
    while (is_blank(peek(reader, 0)) && peek(reader, 0) != '\n') reader->at++;
}

static void skip_comment(struct reader *reader)
{
    while (peek(reader, 0) >= 0 && peek(reader, 0) != '\n') reader->at++;
}

/* Whether a comment starts here. Within a statement, # is ordinary text if it begins a word such as #fff, or
 * if it is the value of a put. */
static bool at_comment(const struct reader *reader, const struct line_statement *statement)
{
    if (peek(reader, 0) != '#') return false;
    if (statement == NULL) return true;
    size_t positional = 0;
    bool puts = false;
    for (size_t i = 0; i < statement->words.count; i++) {
        const char *word = word_string(&statement->words, i);
        if (puts && word[0] != '-') positional++;
        puts = puts || strcasecmp(word, "put") == 0;
    }
    return ends_word(peek(reader, 1)) && !(puts && positional == 1);
}

/* ---- Transactions ---- */

static bool at_keyword(const struct reader *reader, const char *keyword)
{
    size_t size = strlen(keyword);
    int behind = peek(reader, size);
    return reader->text.size - reader->at >= size &&
           strncasecmp((const char *)reader->text.data + reader->at, keyword, size) == 0 &&
           (ends_word(behind) || behind == ';');
}

static bool accept_keyword(struct reader *reader, const char *keyword)
{
    bool found = at_keyword(reader, keyword);
    if (found) reader->at += strlen(keyword);
    return found;
}

static bool at_any_keyword(const struct reader *reader)
{
    return at_keyword(reader, "then") || at_keyword(reader, "else") || at_keyword(reader, "end");
}

/* Skips spaces, newlines, comments and semicolons. */
static void skip_space(struct reader *reader)
{
    for (int byte = peek(reader, 0);
         is_blank(byte) || byte == ';' || byte == '#' || (byte == '\\' && peek(reader, 1) == '\n');
         byte = peek(reader, 0))
        if (byte == '#')
            skip_comment(reader);
        else
            reader->at++;
}

struct line_statement *line_add_item(struct line_part *part, struct arena *arena, size_t at)
{
    part->items = array_grow(arena, part->items, part->count, sizeof(*part->items));
    part->items[part->count] = (struct line_statement){.at = at, .text = ""};
    return &part->items[part->count++];
}

/* Reads a run of bytes from `set`, and adds it as a word. Returns false if the run is empty. */
static bool add_span(struct reader *reader, struct line_statement *item, const char *set)
{
    size_t start = reader->at;
    while (peek(reader, 0) > 0 && strchr(set, peek(reader, 0)) != NULL) reader->at++;
    line_add_word(item, reader->arena, text_since(reader, start), (struct line_mark){.at = start});
    bool found = reader->at > start;
    skip_blanks(reader);
    return found;
}

/* Reads the key or the value of a comparison. Like etcd, it also accepts Go's raw strings, `...`. */
static enum line_outcome add_operand(struct reader *reader, struct line_statement *item, struct buf *word)
{
    skip_blanks(reader);
    if (peek(reader, 0) != '`') return add_word(reader, item, word);
    buf_clear(word);
    reader->mark = (struct line_mark){.at = reader->at};
    enum line_outcome outcome = read_quoted(reader, word);
    line_add_word(item, reader->arena, buf_bytes(word), reader->mark);
    return outcome;
}

/* Reads TARGET(KEY) OPERATOR VALUE. */
static enum line_outcome read_comparison(struct reader *reader, struct line_part *part, struct buf *word)
{
    struct line_statement *item = line_add_item(part, reader->arena, reader->at);
    if (!add_span(reader, item, "abcdefghijklmnopqrstuvwxyz") || peek(reader, 0) != '(')
        return mistake_at(reader, item->at, "expected a comparison such as value(\"key\") = \"text\"");

    reader->at++;
    reader->in_parentheses = true;
    enum line_outcome outcome = add_operand(reader, item, word);
    reader->in_parentheses = false;
    if (outcome != LINE_COMPLETE) return outcome;
    skip_blanks(reader);
    if (peek(reader, 0) != ')') return mistake(reader, "expected ) after the key");
    reader->at++;
    skip_blanks(reader);

    if (!add_span(reader, item, "=!<>")) return mistake(reader, "expected one of = != < >");
    bool has_value = !ends_word(peek(reader, 0)) && peek(reader, 0) != ';' && !at_any_keyword(reader);
    outcome = has_value ? add_operand(reader, item, word) : LINE_COMPLETE;
    if (outcome == LINE_COMPLETE && item->words.count <= LINE_VALUE)
        return mistake(reader, "the comparison has no value");
    /* Refuse text directly after the closing quote, as in "a"b, which read_word has joined to the value. */
    bool is_joined = outcome == LINE_COMPLETE && reader->text.data[reader->mark.at] == '"' &&
                     line_quoted_size(text_since(reader, reader->mark.at)) != reader->at - reader->mark.at;
    return is_joined ? mistake_at(reader, reader->mark.at,
                                  "unexpected text after the value: use \\\" inside quotes")
                     : outcome;
}

/* Whether a trailing comment starts here, in etcd's form of a transaction. Both # and // are accepted,
 * because tutorials use both. After an unquoted word, # needs a space: `put title issue #5` has no comment. */
static bool at_trailing_comment(const struct reader *reader)
{
    if (peek(reader, 0) == '#') return reader->mark.quote != 0 || ends_word(peek(reader, 1));
    return bytes_starts_with(bytes_skip(reader->text, reader->at), BYTES_LITERAL("// "));
}

static bool ends_operation(const struct reader *reader, const struct line_statement *item)
{
    if (ends_word(peek(reader, 0)) || at_comment(reader, item)) return true;
    if (reader->form == LINE_STATEMENTS) return peek(reader, 0) == ';' || at_any_keyword(reader);
    if (!at_trailing_comment(reader) || item->words.count < 2) return false;
    if (word_string(&item->words, 0)[0] == 'p') return item->words.count >= 3;
    /* otherwise the # or // is the range_end argument of a get or del */
    return reader->form != LINE_BLOCKS_OF_FILE && peek(reader, 0) != '#';
}

static enum line_outcome read_operation(struct reader *reader, struct line_part *part, struct buf *word)
{
    struct line_statement *item = line_add_item(part, reader->arena, reader->at);
    enum line_outcome outcome = LINE_COMPLETE;
    while (outcome == LINE_COMPLETE && !ends_operation(reader, item)) {
        if (reader->form == LINE_STATEMENTS && peek(reader, 0) > 0 && strchr("|&<>", peek(reader, 0)) != NULL)
            return mistake(
                reader,
                "operations in a transaction are separated only by ; or a newline; is `end` missing?");
        outcome = add_word(reader, item, word);
        if (outcome == LINE_COMPLETE) skip_blanks(reader);
    }
    if (item->words.count == 0) part->count--;
    return outcome;
}

enum line_outcome line_parse_item(struct bytes text, size_t *at, enum line_part_name name,
                                  enum line_form form, struct arena *arena, struct line_part *part,
                                  struct buf *reason)
{
    struct line line;
    struct reader reader = {text,
                            *at,
                            arena,
                            &line,
                            .reason = reason,
                            .form = name == LINE_IF ? LINE_STATEMENTS : form,
                            .keeps_backslashes = form == LINE_BLOCKS_OF_ONE_SHOT};
    struct buf word = {0};
    size_t count = part->count;
    skip_blanks(&reader);
    enum line_outcome outcome = (name == LINE_IF ? read_comparison : read_operation)(&reader, part, &word);
    buf_deinit(&word);
    if (outcome == LINE_OPEN) buf_append_string(reason, "this is not closed");
    if (outcome == LINE_COMPLETE) {
        skip_blanks(&reader);
        if (at_trailing_comment(&reader)) skip_comment(&reader);
        if (part->count == count)
            outcome = mistake(&reader, "expected put, get or del");
        else if (!ends_word(peek(&reader, 0)))
            outcome =
                mistake(&reader, "unexpected text after the value: put each comparison on its own line");
    }
    *at = reader.at;
    return outcome;
}

static enum line_outcome read_comparisons(struct reader *reader, struct line_part *part, struct buf *word)
{
    for (skip_space(reader); peek(reader, 0) >= 0; skip_space(reader)) {
        if (part->count > 0 && at_keyword(reader, "then")) break;
        if (part->count > 0 && (accept_keyword(reader, "and") || accept_keyword(reader, "&&")))
            skip_space(reader);
        if (peek(reader, 0) < 0) break;
        if (part->count > 0 && (at_keyword(reader, "or") || at_keyword(reader, "||")))
            return mistake(reader, "etcd has no `or`: all comparisons must hold");
        size_t start = reader->at;
        enum line_outcome outcome = read_comparison(reader, part, word);
        if (outcome == LINE_MISTAKE && reader->at == start && part->count > 1)
            buf_append_string(reader->reason, ", or `then`");
        if (outcome != LINE_COMPLETE) return outcome;
    }
    return LINE_COMPLETE;
}

/* Reads from `if` or `then` up to `end`. */
static enum line_outcome read_transaction(struct reader *reader, struct buf *word)
{
    struct line_part *parts = arena_zalloc(reader->arena, LINE_PARTS * sizeof(*parts));
    reader->statement->parts = parts;
    enum line_outcome outcome =
        accept_keyword(reader, "if") ? read_comparisons(reader, &parts[LINE_IF], word) : LINE_COMPLETE;
    for (enum line_part_name part = LINE_IF; outcome == LINE_COMPLETE;) {
        skip_space(reader);
        if (peek(reader, 0) < 0) return report_unclosed(reader, 't', reader->statement->at);
        if (accept_keyword(reader, "end")) break;
        if (part != LINE_ELSE && accept_keyword(reader, part == LINE_IF ? "then" : "else"))
            part++;
        else if (at_any_keyword(reader))
            outcome = mistake(reader, "a transaction has one `then`, and after it at most one `else`");
        else
            outcome = read_operation(reader, &parts[part], word);
    }
    return outcome;
}

/* Whether the statement so far is `txn` with options, and `if` or `then` follows. If so, advances to that keyword. */
static bool advance_to_transaction(struct reader *reader)
{
    const struct line_statement *statement = reader->statement;
    if (statement == NULL || statement->parts != NULL || statement->input_file != NULL ||
        statement->variable != NULL)
        return false;
    size_t at = 0;
    for (; at < statement->words.count && strcasecmp(word_string(&statement->words, at), "txn") != 0; at++) {
        const char *word = word_string(&statement->words, at);
        if (word[0] != '-' && word[0] != '$' && strncasecmp(word, "etcdctl", 7) != 0) return false;
    }
    if (at == statement->words.count) return false;
    if (at_keyword(reader, "then")) return true;
    struct reader ahead = *reader;
    skip_space(&ahead);
    if (!at_keyword(&ahead, "if")) return false;
    reader->at = ahead.at;
    return true;
}

/* ---- Statements ---- */

static struct line_statement *open_statement(struct reader *reader)
{
    if (reader->statement != NULL) return reader->statement;
    struct line *line = reader->line;
    if (line->count == LINE_STATEMENTS_MAX) return NULL;
    reader->statement = &line->statements[line->count++];
    *reader->statement = (struct line_statement){.link = reader->link, .at = reader->at};
    line->ended = false;
    return reader->statement;
}

/* Ends the open statement, if any, at the parser's position. `next` links the following statement to it. */
static void close_statement(struct reader *reader, enum line_link next)
{
    if (reader->statement != NULL) {
        struct bytes text = bytes_trim_end(text_since(reader, reader->statement->at), WHITE_SPACE);
        reader->statement->text = arena_string(reader->arena, text);
    }
    reader->statement = NULL;
    reader->line->ended = true;
    reader->link = next;
}

/* Whether the parser is at `;`, `&&`, `||` or the end of a line. */
static bool at_separator(const struct reader *reader)
{
    int byte = peek(reader, 0);
    return byte == ';' || byte == '\n' || ((byte == '&' || byte == '|') && peek(reader, 1) == byte);
}

/* Reads a separator, or the `&` that ends a background statement. */
static enum line_outcome read_separator(struct reader *reader)
{
    int byte = peek(reader, 0), next = peek(reader, 1);
    bool doubled = (byte == '&' || byte == '|') && next == byte;
    bool background = byte == '&' && !doubled;
    if (reader->statement == NULL && (doubled || background)) {
        buf_printf(reader->reason, "a command is missing before %s",
                   background    ? "&"
                   : byte == '&' ? "&&"
                                 : "||");
        return LINE_MISTAKE;
    }
    if (byte == ';' && reader->line->count == 0 && next >= 0 && next != '\n')
        return mistake(reader, "a command is missing before ; (a comment starts with #)");
    if (reader->in_parentheses) return mistake(reader, "$( ) takes one command");

    /* Of the separators, only a single & belongs to the statement's text. */
    if (background) {
        reader->statement->in_background = true;
        reader->at++;
    }
    close_statement(reader, !doubled ? LINE_ALWAYS : byte == '&' ? LINE_AFTER_SUCCESS : LINE_AFTER_FAILURE);
    if (!background) reader->at += doubled ? 2 : 1;
    return LINE_COMPLETE;
}

/* Reads the text after `|` up to the next unquoted separator. /bin/sh interprets it. */
static enum line_outcome read_program(struct reader *reader)
{
    reader->at++;
    size_t start = reader->at;
    char quote = 0;
    for (int byte = peek(reader, 0); byte >= 0; byte = peek(reader, 0)) {
        if (quote == 0 && at_separator(reader)) break;
        if (byte == '\\' && quote != '\'' && peek(reader, 1) >= 0)
            reader->at++;
        else if (quote == byte)
            quote = 0;
        else if (quote == 0 && (byte == '"' || byte == '\''))
            quote = (char)byte;
        reader->at++;
    }
    if (quote != 0) return report_unclosed(reader, quote, start);

    struct bytes program = bytes_trim(text_since(reader, start), WHITE_SPACE);
    if (program.size == 0) return mistake(reader, "a program is missing after |");
    if (program.data[program.size - 1] == '&')
        return mistake(reader, "a pipeline cannot run in the background");
    reader->statement->program = arena_string(reader->arena, program);
    return LINE_COMPLETE;
}

static enum line_outcome read_redirection(struct reader *reader, struct buf *word)
{
    bool writes = peek(reader, 0) == '>';
    bool appends = writes && peek(reader, 1) == '>';
    reader->at += appends ? 2 : 1;
    if (!writes && peek(reader, 0) == '<')
        return mistake(
            reader,
            "<< is not supported: a value in '...' can span several lines, and so can txn if ... end");
    skip_blanks(reader);
    if (ends_word(peek(reader, 0)) || strchr("|<>;&", peek(reader, 0)) != NULL)
        return mistake(reader, writes ? "a file is missing after >" : "a file is missing after <");
    enum line_outcome outcome = read_word(reader, word);
    if (outcome != LINE_COMPLETE) return outcome;
    const char *file = arena_string(reader->arena, buf_bytes(word));
    if (writes)
        reader->statement->output_file = file;
    else
        reader->statement->input_file = file;
    reader->statement->appends = reader->statement->appends || appends;
    return LINE_COMPLETE;
}

size_t line_name_size(struct bytes text)
{
    size_t size = 0;
    while (size < text.size && text.data[size] < 0x80 && (isalnum(text.data[size]) || text.data[size] == '_'))
        size++;
    return size > 0 && isdigit(text.data[0]) ? 0 : size;
}

/* Reads NAME=$( or NAME= at the start of a statement. ETCDCTL_API=3, as in commands copied from a manual, is not an
 * assignment. */
static bool read_assignment(struct reader *reader)
{
    struct line_statement *statement = reader->statement;
    struct bytes rest = bytes_skip(reader->text, reader->at);
    struct bytes name = bytes_of(rest.data, line_name_size(rest));
    if (reader->at != statement->at || name.size == 0 || peek(reader, name.size) != '=' ||
        bytes_starts_with(name, BYTES_LITERAL("ETCDCTL_")))
        return false;
    reader->at += name.size + 1;
    reader->in_quotes = peek(reader, 0) == '"' && peek(reader, 1) == '$' && peek(reader, 2) == '(';
    reader->at += reader->in_quotes;
    reader->in_parentheses = peek(reader, 0) == '$' && peek(reader, 1) == '(';
    if (reader->in_parentheses) {
        statement->variable = arena_string(reader->arena, name);
        reader->at += 2;
    } else {
        line_add_word(statement, reader->arena, BYTES_LITERAL("\\set"),
                      (struct line_mark){.at = statement->at});
        line_add_word(statement, reader->arena, name, (struct line_mark){.at = statement->at});
    }
    return true;
}

static enum line_outcome close_parentheses(struct reader *reader)
{
    reader->at += 1 + (size_t)(reader->in_quotes && peek(reader, 1) == '"');
    reader->in_parentheses = false;
    skip_blanks(reader);
    int byte = peek(reader, 0);
    bool ends = byte <= 0 || strchr("\n;&#", byte) != NULL || (byte == '|' && peek(reader, 1) == '|');
    return ends ? LINE_COMPLETE : mistake(reader, "unexpected text after $( )");
}

/* Reads one operator or word. */
static enum line_outcome read_next(struct reader *reader, struct buf *word)
{
    int byte = peek(reader, 0);
    if (at_separator(reader) || (byte == '&' && ends_word(peek(reader, 1)))) return read_separator(reader);
    if (at_comment(reader, reader->statement)) {
        if (reader->statement != NULL) close_statement(reader, LINE_ALWAYS);
        skip_comment(reader);
        return LINE_COMPLETE;
    }
    if (byte == '|' && reader->statement == NULL) return mistake(reader, "a command is missing before |");
    if (open_statement(reader) == NULL) return mistake(reader, "there are too many commands on one line");
    if (reader->in_parentheses && byte == ')') return close_parentheses(reader);
    if (reader->in_parentheses && (byte == '|' || byte == '>'))
        return mistake(reader, "$( ) takes one command, without | or >");
    if (byte == '|') return read_program(reader);
    if (byte == '<' || byte == '>') return read_redirection(reader, word);
    return read_assignment(reader) ? LINE_COMPLETE : add_word(reader, reader->statement, word);
}

static enum line_outcome read_statements(struct reader *reader, bool ends_with_line)
{
    struct line *line = reader->line;
    struct buf word = {0};
    enum line_outcome outcome = LINE_COMPLETE;
    while (outcome == LINE_COMPLETE) {
        skip_blanks(reader);
        if (advance_to_transaction(reader))
            outcome = read_transaction(reader, &word);
        else if (peek(reader, 0) < 0 || (ends_with_line && peek(reader, 0) == '\n'))
            break;
        else
            outcome = read_next(reader, &word);
    }
    buf_deinit(&word);
    if (outcome != LINE_COMPLETE) return outcome;

    bool ended = line->ended;
    if (reader->in_parentheses) return mistake(reader, "a ) is missing");
    if (reader->statement == NULL && line->count > 0 && reader->link != LINE_ALWAYS)
        return mistake(reader, "a command is missing at the end");
    if (reader->statement != NULL) close_statement(reader, LINE_ALWAYS);
    line->ended = ended;
    for (size_t i = 0; i < line->count; i++)
        if (line->statements[i].words.count == 0)
            return mistake_at(reader, line->statements[i].at, "a command is missing");
    if (peek(reader, 0) == '\n') reader->at++;
    return LINE_COMPLETE;
}

static enum line_outcome parse(struct reader reader, bool ends_with_line)
{
    *reader.line = (struct line){.ended = true};
    enum line_outcome outcome = read_statements(&reader, ends_with_line);
    reader.line->at = reader.at;
    return outcome;
}

enum line_outcome line_parse(struct bytes text, struct arena *arena, struct line *line, struct buf *reason)
{
    return parse((struct reader){.text = text, .arena = arena, .line = line, .reason = reason}, false);
}

enum line_outcome line_parse_at(struct bytes text, size_t at, struct arena *arena, struct line *line,
                                struct buf *reason)
{
    return parse((struct reader){.text = text, .at = at, .arena = arena, .line = line, .reason = reason},
                 true);
}

bool line_words_before(struct bytes text, struct arena *arena, struct words *words, bool *in_file)
{
    struct line *line = arena_alloc(arena, sizeof(*line));
    struct buf reason = {0};
    *words = (struct words){0};
    text = bytes_trim_end(text, WHITE_SPACE);
    *in_file = text.size > 0 && (text.data[text.size - 1] == '<' || text.data[text.size - 1] == '>');
    /* Ignore syntax errors: completion needs only the words that were parsed before the error. */
    enum line_outcome outcome = line_parse(text, arena, line, &reason);
    buf_deinit(&reason);
    (void)outcome;
    if (line->count == 0 || line->ended) return true;
    const struct line_statement *last = &line->statements[line->count - 1];
    *words = last->words;
    return last->program == NULL && (text.size == 0 || text.data[text.size - 1] != '|');
}

/* ---- Quoting ---- */

static bool needs_no_quotes(struct bytes word)
{
    static const char special[] = "\"'|<>;&#{[$`";
    if (word.size == 0 || !text_is_utf8(word)) return false;
    for (size_t i = 0; i < word.size; i++) {
        uint8_t byte = word.data[i];
        if (byte <= ' ' || byte == 0x7f || strchr(special, byte) != NULL) return false;
        /* A backslash needs quoting only at the end of the word, or before a byte that it would escape. */
        if (byte == '\\' && (i + 1 == word.size || is_escapable(word.data[i + 1]))) return false;
    }
    return true;
}

void line_quote_literal(struct buf *out, struct bytes word)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, word);
    for (size_t i = 0; i < quoted.size; i++) {
        if (quoted.data[i] == '$' || quoted.data[i] == '`')
            buf_printf(out, "\\x%02x", quoted.data[i]);
        else
            buf_append_byte(out, quoted.data[i]);
    }
    buf_deinit(&quoted);
}

void line_quote_word(struct buf *out, struct bytes word, char quote)
{
    if (quote == '\'' || (quote == 0 && needs_no_quotes(word))) {
        buf_append_bytes(out, word);
        return;
    }
    struct buf quoted = {0};
    line_quote_literal(&quoted, word);
    /* If the user has typed the opening quote, leave out both quotes: readline adds the closing one. */
    size_t cut = quote == '"' ? 1 : 0;
    buf_append(out, quoted.data + cut, quoted.size - 2 * cut);
    buf_deinit(&quoted);
}
