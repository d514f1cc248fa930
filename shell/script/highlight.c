#include "shell/script/highlight.h"

#include "base/array.h"
#include "shell/base/advice.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"
#include "shell/script/script.h"

struct lexer {
    struct coloured *coloured;
    struct bytes text;
    size_t at;
    bool has_operators;
    const struct command *command; /* the command named so far; NULL: only arguments follow */
    struct highlight_end end;
};

static bool is_at(const struct lexer *lexer, const char *set)
{
    return lexer->at < lexer->text.size && lexer->text.data[lexer->at] != 0 &&
           strchr(set, lexer->text.data[lexer->at]) != NULL;
}

static struct bytes since(const struct lexer *lexer, size_t start)
{
    return bytes_of(lexer->text.data + start, lexer->at - start);
}

static struct bytes rest_of(const struct lexer *lexer)
{
    return bytes_skip(lexer->text, lexer->at);
}

static void lex_while(struct lexer *lexer, const char *set, enum colour colour)
{
    size_t start = lexer->at;
    while (is_at(lexer, set)) lexer->at++;
    coloured_paint(lexer->coloured, start, lexer->at, colour);
}

static void lex_until(struct lexer *lexer, const char *set, enum colour colour)
{
    size_t start = lexer->at;
    while (lexer->at < lexer->text.size && !is_at(lexer, set)) lexer->at++;
    coloured_paint(lexer->coloured, start, lexer->at, colour);
}

/* Colours one word and advances past it. The word ends at white space or at a character in `ends`. */
static void lex_word(struct lexer *lexer, const char *ends)
{
    size_t start = lexer->at;
    lexer->at = coloured_paint_json(lexer->coloured, start);
    enum colour colour = is_at(lexer, "-$") ? COLOUR_NAME : COLOUR_PLAIN;
    for (bool may_open_quote = true;
         lexer->at < lexer->text.size && !is_at(lexer, " \t\n") && !is_at(lexer, ends);) {
        bool is_quoted = may_open_quote && is_at(lexer, "\"'");
        size_t size = is_quoted ? line_quoted_size(rest_of(lexer)) : is_at(lexer, "\\") ? 2 : 1;
        if (size == 0 || size > rest_of(lexer).size) size = rest_of(lexer).size;
        may_open_quote = is_quoted || (lexer->text.data[start] == '-' && is_at(lexer, "="));
        coloured_paint(lexer->coloured, lexer->at, lexer->at + size, is_quoted ? COLOUR_STRING : colour);
        if (may_open_quote || is_at(lexer, "/")) colour = COLOUR_PLAIN;
        lexer->at += size;
    }
}

static const char *word_ends(const struct lexer *lexer)
{
    return lexer->has_operators ? ";" : "";
}

static void lex_comparison(struct lexer *lexer)
{
    lex_until(lexer, "( \t\n", COLOUR_KEYWORD);
    if (!is_at(lexer, "(")) return;
    lex_while(lexer, "( ", COLOUR_PLAIN);
    lex_word(lexer, ")");
    lex_while(lexer, ") ", COLOUR_PLAIN);
    lex_while(lexer, "=!<>", COLOUR_KEYWORD);
    lex_while(lexer, " ", COLOUR_PLAIN);
    lex_word(lexer, word_ends(lexer));
}

static bool begins_a_name(const struct command *group, struct bytes word)
{
    for (size_t i = 0; group->children[i] != NULL; i++)
        if (bytes_starts_with(bytes_from_string(group->children[i]->name), word)) return true;
    return false;
}

/* Colours the word from `start` as a known or unknown command name. */
static void paint_command_name(struct lexer *lexer, size_t start)
{
    const struct command *group = lexer->command;
    struct bytes word = since(lexer, start);
    if (word_is_listed("$ etcdctl", word, false)) return;
    lexer->command = command_child(group, word);
    bool is_known = lexer->command != NULL || (group == &command_root && script_is_builtin_name(word));
    bool may_be_known = lexer->at == lexer->text.size && begins_a_name(group, word);
    /* Do not mark the word as unknown if it may be a variable, a name in capitals or an option's value. */
    for (size_t i = 0; i < word.size; i++)
        may_be_known =
            may_be_known || ((word.data[i] < 'a' || word.data[i] > 'z') && (i == 0 || word.data[i] != '-'));
    if (is_known || !may_be_known)
        coloured_paint(lexer->coloured, start, lexer->at, is_known ? COLOUR_KEYWORD : COLOUR_BAD);
}

static void begin_item(struct lexer *lexer)
{
    lexer->command = lexer->end.part == LINE_PARTS ? &command_root : &command_transaction_root;
    lexer->end.item = lexer->at;
}

static bool lex_keyword(struct lexer *lexer)
{
    static const struct {
        const char *names;
        enum line_part_name opens;
    } keywords[] = {{"if and &&", LINE_IF}, {"then", LINE_THEN}, {"else", LINE_ELSE}, {"end", LINE_PARTS}};
    if (!lexer->has_operators || (lexer->end.part == LINE_PARTS && lexer->command != &command_txn))
        return false;
    struct lexer ahead = *lexer;
    while (ahead.at < ahead.text.size && !is_at(&ahead, " \t\n;")) ahead.at++;
    for (size_t i = 0; i < ARRAY_COUNT(keywords); i++) {
        bool fits = i > 0 || lexer->end.part == LINE_IF || lexer->end.part == LINE_PARTS;
        if (!fits || !word_is_listed(keywords[i].names, since(&ahead, lexer->at), true)) continue;
        lex_until(lexer, " \t\n;", COLOUR_KEYWORD);
        lexer->end.part = keywords[i].opens;
        begin_item(lexer);
        if (lexer->end.part == LINE_PARTS) lexer->command = NULL;
        return true;
    }
    return false;
}

static bool lex_operator(struct lexer *lexer)
{
    if (!lexer->has_operators || !is_at(lexer, ";&|<>\n")) return false;
    size_t start = lexer->at;
    bool redirects = is_at(lexer, "<>");
    lex_while(lexer, ";&|<>\n", COLOUR_KEYWORD);
    if (!redirects) begin_item(lexer);
    if (bytes_equal(since(lexer, start), BYTES_LITERAL("|"))) lexer->command = NULL;
    return true;
}

static void lex_next(struct lexer *lexer)
{
    size_t start = lexer->at;
    bool is_name = lexer->command != NULL && lexer->command->children != NULL;
    if (is_at(lexer, "#") && (is_name || bytes_starts_with(rest_of(lexer), BYTES_LITERAL("# ")))) {
        lex_until(lexer, "\n", COLOUR_DIM);
    } else if (lexer->end.part == LINE_IF) {
        lexer->end.item = start;
        lex_comparison(lexer);
    } else {
        lex_word(lexer, word_ends(lexer));
        if (is_name) paint_command_name(lexer, start);
    }
}

static struct highlight_end highlight(struct coloured *text, enum line_part_name part, bool has_operators)
{
    struct lexer lexer = {text, buf_bytes(&text->text), 0, has_operators, NULL, {part, 0}};
    begin_item(&lexer);
    while (lexer.at < lexer.text.size) {
        size_t start = lexer.at;
        if (!is_at(&lexer, " \t") && !lex_keyword(&lexer) && !lex_operator(&lexer)) lex_next(&lexer);
        if (lexer.at == start) lexer.at++;
    }
    return lexer.end;
}

struct highlight_end highlight_statements(struct coloured *text)
{
    return highlight(text, LINE_PARTS, true);
}

void highlight_item(struct coloured *text, enum line_part_name part)
{
    (void)highlight(text, part, false);
}
