/* Parses etcd's form of a transaction: comparisons, success operations and failure operations, each ended by
 * a blank line. A missing or extra blank line changes the meaning of other lines, so ambiguous input is
 * refused. */
#include "shell/script/script_internal.h"

#include "shell/base/advice.h"
#include "shell/commands/txn_grammar.h"

#define EXPLICIT_FORM "txn if ... then ... else ... end"

static size_t offset_of(const struct script_parser *parser, struct bytes part)
{
    return (size_t)(part.data - parser->script->text.data);
}

/* Reads the item that begins with this line, and moves the parser past its last line. */
static bool read_item(struct script_parser *parser, struct bytes line, enum line_part_name name,
                      struct line_part *part)
{
    struct bytes text = parser->script->text;
    struct buf reason = {0};
    size_t at = offset_of(parser, line);
    bool good =
        line_parse_item(text, &at, name, parser->form, parser->arena, part, &reason) == LINE_COMPLETE ||
        script_refuse(parser, SHELL_BAD_INPUT, at, "%s", buf_string(&reason));
    parser->at = at + (at < text.size);
    buf_deinit(&reason);
    return good;
}

/* Whether the line begins with put, get or del, followed by a blank. */
static bool is_operation(struct bytes line)
{
    return line.size > 3 && (line.data[3] == ' ' || line.data[3] == '\t') &&
           word_is_listed("put get del", bytes_of(line.data, 3), false);
}

bool script_read_item(struct script_parser *parser, struct bytes line, enum line_part_name name,
                      struct line_part *part)
{
    size_t at = offset_of(parser, line);
    const uint8_t *parenthesis = bytes_find_byte(line, '(');
    bool compares = parenthesis != NULL && line_name_size(line) == (size_t)(parenthesis - line.data);
    if (line.data[0] == '#')
        return script_refuse(
            parser, SHELL_BAD_INPUT, at,
            "this comment is inside a transaction: is a blank line missing? Comments are allowed in %s",
            EXPLICIT_FORM);
    if (name != LINE_IF && compares)
        return script_refuse(parser, SHELL_BAD_INPUT, at, "found a comparison among the operations: %s",
                             parser->is_editor ? "Up goes back to the comparisons"
                                               : "is there an extra blank line above?");

    if (name == LINE_IF && is_operation(line))
        return script_refuse(parser, SHELL_BAD_INPUT, at, "found an operation among the comparisons: %s",
                             parser->is_editor ? "an empty line ends them"
                                               : "is a blank line missing above?");
    return read_item(parser, line, name, part);
}

/* Skips the `txn -i` prompt for this part, which text copied from a manual may include. Returns whether the
 * prompt was there. */
static bool skip_prompt(struct script_parser *parser, enum line_part_name part)
{
    struct script_parser ahead = *parser;
    struct bytes line = BYTES_EMPTY;
    while (script_next_line(&ahead, &line) && part == LINE_IF && line.size == 0) {
    }
    if (!txn_is_prompt(line, part)) return false;
    parser->at = ahead.at;
    return true;
}

static struct bytes key_of(enum line_part_name part, const struct line_statement *item)
{
    for (size_t i = 1; i < item->words.count; i++)
        if (part == LINE_IF || word_string(&item->words, i)[0] != '-') return item->words.items[i];
    return BYTES_EMPTY;
}

/* Counts the writes among the operations. *related counts those whose key also appears in the comparisons or the
 * success branch. */
static size_t count_writes(const struct line_part *parts, const struct line_part *operations, size_t *related)
{
    enum { COMPARED_MAX = 1000 };
    size_t writes = 0;
    *related = 0;
    for (size_t i = 0; i < operations->count && i < COMPARED_MAX; i++) {
        if (word_string(&operations->items[i].words, 0)[0] == 'g') continue;
        struct bytes key = key_of(LINE_ELSE, &operations->items[i]);
        bool is_named = false;
        for (enum line_part_name part = LINE_IF; part < LINE_ELSE; part++)
            for (size_t j = 0; j < parts[part].count && j < COMPARED_MAX; j++)
                is_named = is_named || bytes_equal(key_of(part, &parts[part].items[j]), key);
        writes++;
        *related += is_named;
    }
    return writes;
}

/* Checks a transaction whose text ends within `part`. Editors drop a final blank line, so the failure branch may
 * lack it, unless its lines could be separate commands. Without comparisons, no failure branch is needed. */
static bool check_early_end(struct script_parser *parser, const struct line_statement *statement,
                            enum line_part_name part)
{
    const struct line_part *last = &statement->parts[LINE_ELSE];
    size_t related = 0;
    if (part == LINE_ELSE && last->count == 0 && statement->parts[LINE_IF].count == 0) return true;
    if (part != LINE_ELSE || last->count == 0)
        return script_refuse(parser, SHELL_BAD_INPUT, statement->at,
                             "this transaction is missing its %s part. Each of its three parts ends with a "
                             "blank line, even an empty one; or write %s",
                             part == LINE_IF ? "success" : "failure", EXPLICIT_FORM);
    if (count_writes(statement->parts, last, &related) == related) return true;
    return script_refuse(
        parser, SHELL_BAD_INPUT, last->items[0].at,
        "the transaction is missing its final blank line. If this line is a failure "
        "operation, add one at the end; if it is a new command, add one above it. Or write %s",
        EXPLICIT_FORM);
}

/* Handles text that ends inside a transaction, and returns whether it is acceptable. If not, notes whether
 * the user can finish it in the transaction editor. That is not offered for text with etcd's prompts. */
static bool end_early(struct script_parser *parser, const struct line_statement *statement,
                      enum line_part_name part, bool has_prompt)
{
    if (check_early_end(parser, statement, part)) return true;
    struct script *script = parser->script;
    script->is_unfinished_transaction = script_check_transaction(parser, statement) && !has_prompt &&
                                        memchr(script->text.data, '\n', statement->at) == NULL;
    return false;
}

/* If a branch is empty, checks that the next lines are not a failure branch that an extra blank line has cut off. */
static bool check_following_lines(struct script_parser *parser, const struct line_part *parts)
{
    if (parts[LINE_IF].count == 0 || (parts[LINE_THEN].count > 0 && parts[LINE_ELSE].count > 0)) return true;
    struct script ignored = *parser->script;
    struct script_parser ahead = *parser;
    struct line_part following = {0};
    struct bytes line;
    bool is_closed = false;
    ahead.script = &ignored;
    ahead.arena = parser->scratch;
    while (!is_closed && script_next_line(&ahead, &line)) {
        is_closed = line.size == 0;
        if (!is_closed && (!is_operation(line) || !read_item(&ahead, line, LINE_ELSE, &following)))
            return true;
    }

    size_t related = 0, unused = 0, writes = count_writes(parts, &following, &related);
    if (is_closed && parts[LINE_ELSE].count > 0 &&
        writes + count_writes(parts, &parts[LINE_ELSE], &unused) > 0)
        return script_refuse(parser, SHELL_BAD_INPUT, parts[LINE_ELSE].items[0].at,
                             "this would run if the comparisons fail, and nothing if they hold: is there an "
                             "extra blank line above? If not, write %s",
                             EXPLICIT_FORM);
    if (writes == 0 || (!is_closed && related < following.count)) return true;
    return script_refuse(parser, SHELL_BAD_INPUT, parser->at,
                         "this would run after the transaction, whatever its outcome: is there an extra "
                         "blank line above? If not, put a comment above this line, or write %s",
                         EXPLICIT_FORM);
}

bool script_read_blocks(struct script_parser *parser, struct line_statement *statement)
{
    statement->parts = arena_zalloc(parser->arena, LINE_PARTS * sizeof(*statement->parts));
    bool has_prompt = false;
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        bool is_labelled = skip_prompt(parser, part);
        has_prompt = has_prompt || is_labelled;
        for (struct bytes line;;) {
            if (!script_next_line(parser, &line))
                return (is_labelled && part == LINE_ELSE) || end_early(parser, statement, part, has_prompt);
            if (line.size == 0) break;
            if (!script_read_item(parser, line, part, &statement->parts[part])) return false;
        }
    }
    return check_following_lines(parser, statement->parts);
}
