#include "shell/script/script_internal.h"

#include "base/array.h"
#include "base/cstring.h"
#include "shell/base/advice.h"
#include "shell/base/typo.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"

bool script_refuse(struct script_parser *parser, int status, size_t at, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    parser->script->mistake = (struct script_message){at, arena_take_text(parser->arena, &text)};
    parser->script->status = status;
    return false;
}

const char *script_explain_unknown(struct bytes name, struct arena *arena)
{
    return arena_printf(arena, "there is no variable $%s; use '...' for a literal $",
                        arena_string(arena, name));
}

bool script_next_line(struct script_parser *parser, struct bytes *line)
{
    struct bytes rest = bytes_skip(parser->script->text, parser->at);
    bool has_line = rest.size > 0;
    *line = bytes_trim(bytes_split(&rest, '\n'), WHITE_SPACE);
    parser->at = parser->script->text.size - rest.size;
    return has_line;
}

bool script_is_builtin_name(struct bytes name)
{
    return word_is_listed("? ls exit quit", name, false) || bytes_starts_with(name, BYTES_LITERAL("\\"));
}

bool script_is_builtin(const struct words *words)
{
    return script_is_builtin_name(words->items[0]);
}

/* ---- Normalising commands ---- */

/* Removes a prefix such as "$ ETCDCTL_API=3 ./etcdctl", with which lines copied from a manual begin. */
static void drop_program_name(struct line_statement *statement)
{
    struct words *words = &statement->words;
    size_t at = 0;
    while (at < words->count && (strcmp(word_string(words, at), "$") == 0 ||
                                 strncmp(word_string(words, at), "ETCDCTL_API=", 12) == 0))
        at++;
    if (at == words->count) {
        words->count = 0;
        return;
    }
    if (strcmp(path_base_name(word_string(words, at)), "etcdctl") != 0) return;
    *words = (struct words){words->items + at + 1, words->count - at - 1};
    statement->marks += at + 1;
}

/* Converts a command name in capitals, as users of SQL and Redis write it, to lower case. */
static void lower_name(struct words *words, struct arena *arena)
{
    struct bytes name = words->items[0];
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] < 'A' || name.data[i] > 'Z') return;
    char *lower = arena_string(arena, name);
    for (size_t i = 0; i < name.size; i++) lower[i] = (char)(lower[i] - 'A' + 'a');
    words->items[0] = bytes_of(lower, name.size);
}

/* Rewrites sh's `export NAME=VALUE`, as copied from a manual, to \set, so that it does not export keys. */
static void turn_export_into_set(struct line_statement *statement, struct arena *arena)
{
    size_t at = statement->words.count == 3 && strcmp(word_string(&statement->words, 0), "$") == 0;
    if (statement->words.count != at + 2 || strcmp(word_string(&statement->words, at), "export") != 0 ||
        statement->marks[at + 1].quote != 0 || statement->output_file != NULL || statement->program != NULL)
        return;
    struct bytes word = statement->words.items[at + 1];
    struct line_mark mark = statement->marks[at + 1];
    size_t size = line_name_size(word);
    if (size == 0 || word.data[size] != '=' ||
        strspn((const char *)word.data, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789") != size)
        return;
    struct bytes value = bytes_of(word.data + size + 1, word.size - size - 1);
    if (value.size > 1 && (value.data[0] == '"' || value.data[0] == '\'') &&
        value.data[value.size - 1] == value.data[0])
        value = bytes_of(value.data + 1, value.size - 2);
    statement->words = (struct words){0};
    statement->marks = NULL;
    line_add_word(statement, arena, BYTES_LITERAL("\\set"), (struct line_mark){statement->at, 0});
    line_add_word(statement, arena, bytes_of(word.data, size), mark);
    line_add_word(statement, arena, value, mark);
}

static void normalize(struct line_statement *statement, struct arena *arena)
{
    turn_export_into_set(statement, arena);
    drop_program_name(statement);
    if (statement->words.count > 0) lower_name(&statement->words, arena);
    for (size_t part = LINE_THEN; statement->parts != NULL && part < LINE_PARTS; part++)
        for (size_t i = 0; i < statement->parts[part].count; i++)
            lower_name(&statement->parts[part].items[i].words, arena);
}

/* ---- Answering password prompts from the lines of a script file ---- */

/* Whether logging in as NAME or NAME:PASSWORD prompts for a password. A script file gives it once per user. */
static bool asks_to_log_in(struct script_parser *parser, const char *user, bool has_password)
{
    struct bytes name = bytes_of(user, strcspn(user, ":"));
    bool asks = !has_password && user[name.size] == 0;
    if (parser->context->is_typed) return asks;
    for (const struct shell_login *login = parser->context->logins; login != NULL; login = login->next)
        asks = asks && !bytes_equal(bytes_from_string(login->user), name);
    for (size_t i = 0; i < parser->users.count; i++)
        if (bytes_equal(parser->users.items[i], name)) return false;
    words_add(&parser->users, parser->arena, name);
    return asks;
}

static size_t count_logins(struct script_parser *parser, const struct words *words,
                           const struct invocation *line)
{
    if (line->command == NULL) {
        bool logs_in = words->count > 1 && words->items[0].size > 3 &&
                       bytes_starts_with(BYTES_LITERAL("\\login"), words->items[0]);
        return logs_in && asks_to_log_in(parser, word_string(words, 1), false);
    }
    struct command_traits traits = invocation_traits(line);
    if ((traits.properties & COMMAND_IS_LOCAL) != 0) return 0;
    const struct flag_set *flags = &line->flags;
    return traits.logins +
           (flag_changed(flags, "user") && flag_string(flags, "user")[0] != 0 &&
            asks_to_log_in(parser, flag_string(flags, "user"), flag_changed(flags, "password")));
}

/* Reads the lines after a command in a file as the answers to its password prompts. Refuses a line that is
 * blank or looks like a command, since the author has probably forgotten the password. */
static bool read_passwords(struct script_parser *parser, struct script_statement *statement,
                           const struct invocation *line)
{
    size_t start = parser->at;
    size_t logins = count_logins(parser, &statement->line.words, line);
    size_t count = logins + (statement->line.input_file == NULL ? invocation_traits(line).new_passwords : 0);
    struct bytes password = BYTES_EMPTY;
    for (size_t i = 0; i < count; i++) {
        struct bytes before = password;
        script_next_line(parser, &password);
        if (password.size == 0 || typo_is_command(password))
            return script_refuse(parser, SHELL_BAD_ARGUMENTS, statement->line.at,
                                 "%s must be the password, not a command or a blank line; %s",
                                 count == 1 ? "the next line" : "the next lines",
                                 i < logins ? "or write NAME:PASSWORD" : "< FILE reads it from a file");
        if (i > logins && !bytes_equal(password, before))
            return script_refuse(parser, SHELL_BAD_ARGUMENTS, statement->line.at,
                                 "the next two lines must both be the password, but they differ");
    }
    statement->answers = bytes_of(parser->script->text.data + start, parser->at - start);
    return true;
}

/* ---- Statements ---- */

static void note_variables(struct script_parser *parser, const struct line_statement *statement)
{
    const char *name = word_string(&statement->words, 0);
    if (statement->variable != NULL)
        variables_declare(&parser->variables, statement->variable)->is_set = false;
    if (strcmp(name, "\\set") == 0 && statement->words.count > 2) {
        const char *variable = word_string(&statement->words, 1), *text = word_string(&statement->words, 2);
        /* Remember a constant value for checking later statements. A value that starts with a dash is left
         * for script_expand to report. */
        variables_set(&parser->variables, variable, statement->words.items[2]);
        variables_declare(&parser->variables, variable)->is_set =
            statement->link == LINE_ALWAYS && strchr(text, '$') == NULL && text[0] != '-';
    }
    parser->includes = parser->includes || strcmp(name, "\\i") == 0;
}

static bool complete_statement(struct script_parser *parser, struct script_statement *statement)
{
    struct line_statement *typed = &statement->line;
    struct invocation line;
    arena_reset(parser->scratch);
    if (!script_check_command(parser, typed, &line)) return false;
    if (!parser->context->is_typed && !read_passwords(parser, statement, &line)) return false;
    parser->asks = parser->context->is_typed &&
                   count_logins(parser, &typed->words, &line) + invocation_traits(&line).new_passwords > 0;
    bool is_edited = parser->context->is_typed && parser->script->is_one_line;
    if (line.command == &command_txn && typed->parts == NULL && typed->input_file == NULL && !is_edited &&
        !script_read_blocks(parser, typed))
        return false;
    if (typed->parts != NULL && !script_check_transaction(parser, typed)) return false;
    statement->needs = typed->input_file;
    if (line.command == &command_import && strcmp(word_string(&line.words, 0), "-") != 0)
        statement->needs = arena_string(parser->arena, line.words.items[0]);
    note_variables(parser, typed);
    return true;
}

static bool is_exit(const struct line_statement *statement)
{
    const char *name = word_string(&statement->words, 0);
    return statement->link == LINE_ALWAYS &&
           (strcmp(name, "exit") == 0 || strcmp(name, "quit") == 0 || strcmp(name, "\\q") == 0);
}

static bool add_statements(struct script_parser *parser, struct line *line, size_t number)
{
    struct script *script = parser->script;
    size_t first = script->count;
    for (size_t i = 0; i < line->count; i++) {
        normalize(&line->statements[i], parser->arena);
        if (line->statements[i].words.count == 0) continue;
        struct script_statement statement = {.line = line->statements[i],
                                             .number = number,
                                             .begins_line = script->count == first};
        ARRAY_ADD_IN(parser->arena, script->statements, script->count, statement);
    }
    struct bytes rest = bytes_skip(script->text, parser->at);
    if (script->count > first) script->is_one_line = first == 0 && bytes_trim(rest, WHITE_SPACE).size == 0;
    for (size_t i = first; i < script->count; i++) {
        if (!complete_statement(parser, &script->statements[i])) return false;
        /* Skip the text after an exit: it never runs, and need not be valid commands. */
        if (is_exit(&script->statements[i].line)) parser->at = script->text.size;
    }
    return true;
}

static const char *explain_open(char open)
{
    switch (open) {
    case 't':
        return "this transaction has no `end`";
    case '{':
        return "this JSON value is never closed";
    case '\\':
        return "the line is continued, but nothing follows";
    default:
        return "this quote is never closed";
    }
}

static enum line_outcome read_lines(struct script_parser *parser, struct buf *reason)
{
    struct script *script = parser->script;
    struct line *line = arena_alloc(parser->arena, sizeof(*line));
    for (size_t number = 1, counted = 0; parser->at < script->text.size;) {
        for (; counted < parser->at; counted++) number += script->text.data[counted] == '\n';
        enum line_outcome outcome = line_parse_at(script->text, parser->at, parser->arena, line, reason);
        if (outcome != LINE_COMPLETE) {
            script->open = line->open;
            script->is_one_line = memchr(script->text.data, '\n', script->text.size - 1) == NULL;
            script_refuse(parser, SHELL_FAILED, line->at, "%s",
                          outcome == LINE_OPEN ? explain_open(line->open) : buf_string(reason));
            return outcome;
        }
        parser->at = line->at;
        if (!add_statements(parser, line, number)) return LINE_MISTAKE;
    }
    return LINE_COMPLETE;
}

static struct bytes without_carriage_returns(struct bytes text, struct arena *arena)
{
    uint8_t *copy = arena_alloc(arena, text.size + 1);
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] != '\r' || (i + 1 < text.size && text.data[i + 1] != '\n'))
            copy[size++] = text.data[i];
    return bytes_of(copy, size);
}

static bool begin(struct script_parser *parser, struct bytes text)
{
    bool fits = text.size <= SCRIPT_SIZE_MAX;
    *parser->script =
        (struct script){.text = without_carriage_returns(fits ? text : BYTES_EMPTY, parser->arena)};
    parser->scratch = arena_new();
    if (parser->context->variables != NULL) variables_copy(&parser->variables, parser->context->variables);
    parser->includes = parser->context->lacks_variables;
    size_t end = parser->script->text.size;
    while (end > 0 && parser->script->text.data[end - 1] == 0) end--;
    if (parser->script->text.size - end > 1)
        return script_refuse(parser, SHELL_FAILED, end,
                             "it ends in NUL bytes, like a file that was only partly written");
    return fits ||
           script_refuse(parser, SHELL_FAILED, 0, "it is larger than 256 MiB: split it, or use import");
}

static enum line_outcome finish(struct script_parser *parser, enum line_outcome outcome)
{
    variables_deinit(&parser->variables);
    arena_free(parser->scratch);
    return outcome;
}

enum line_outcome script_parse(struct bytes text, const struct script_context *context, struct arena *arena,
                               struct script *script)
{
    struct script_parser parser = {.script = script,
                                   .context = context,
                                   .arena = arena,
                                   .form = context->is_typed ? LINE_BLOCKS : LINE_BLOCKS_OF_FILE};
    struct buf reason = {0};
    enum line_outcome outcome = begin(&parser, text) ? read_lines(&parser, &reason) : LINE_MISTAKE;
    buf_deinit(&reason);
    return finish(&parser, outcome);
}

enum line_outcome script_parse_blocks(struct bytes text, struct arena *arena, struct script *script)
{
    struct script_parser parser = {.script = script,
                                   .context = &(struct script_context){0},
                                   .arena = arena,
                                   .form = LINE_BLOCKS_OF_FILE};
    bool good = begin(&parser, text);
    script->statements = arena_zalloc(arena, sizeof(*script->statements));
    script->count = 1;
    struct line_statement *statement = &script->statements[0].line;
    good = good && script_read_blocks(&parser, statement) && script_check_transaction(&parser, statement);
    struct bytes rest = bytes_trim(bytes_skip(script->text, parser.at), WHITE_SPACE);
    if (good && rest.size > 0)
        good = script_refuse(&parser, SHELL_BAD_INPUT, (size_t)(rest.data - script->text.data),
                             "this comes after the transaction's three parts: is there an extra blank line?");
    return finish(&parser, good ? LINE_COMPLETE : LINE_MISTAKE);
}

void script_explain(struct buf *out, const struct script *script, const char *name,
                    struct script_message message)
{
    enum { SHOWN_MAX = 160 };
    const uint8_t *text = script->text.data;
    size_t number = 1, start = 0, end = message.at, column = 1;
    for (size_t i = 0; i < message.at; i++) {
        column = text[i] == '\n' ? 1 : column + ((text[i] & 0xc0) != 0x80);
        if (text[i] != '\n') continue;
        number++;
        start = i + 1;
    }
    while (end < script->text.size && text[end] != '\n') end++;
    buf_printf(out, "%s, line %zu, column %zu: %s\n", name, number, column, message.text);
    if (end == start || end - start > SHOWN_MAX) return;
    buf_append_string(out, "    ");
    for (size_t i = start; i < end; i++) buf_append_byte(out, text[i] < ' ' ? ' ' : text[i]);
    buf_printf(out, "\n    %*s\n", (int)column, "^");
}

/* ---- Expanding variables before a statement runs ---- */

/* Expands the variables in a statement's words. Returns NULL, or an error message if a variable is unknown or unset, is
 * empty (which could widen a prefix), or would turn its word into an option. */
static const char *expand_words(struct line_statement *statement, bool allows_empty, bool has_options,
                                const struct variables *variables, struct arena *arena)
{
    struct words words = {0};
    struct buf word = {0};
    const char *refusal = NULL;
    for (size_t i = 0; i < statement->words.count && refusal == NULL; i++) {
        struct bytes typed = statement->words.items[i];
        struct expansion expansion = {0};
        buf_clear(&word);
        if (statement->marks[i].quote != '\'') expansion = variables_expand(variables, typed, &word);
        words_add(&words, arena, expansion.count > 0 ? buf_bytes(&word) : typed);
        if (expansion.unknown.size > 0)
            refusal = script_explain_unknown(expansion.unknown, arena);
        else if (expansion.unset.size > 0)
            refusal = arena_printf(arena, "$%s has no value: the command that sets it failed or has not run",
                                   arena_string(arena, expansion.unset));
        else if (expansion.empty.size > 0 && !(allows_empty && i > 1 && word.size == 0))
            refusal = arena_printf(arena, "$%s is empty", arena_string(arena, expansion.empty));
        else if (has_options && expansion.count > 0 && typed.data[0] != '-' && word.size > 1 &&
                 word.data[0] == '-')
            refusal =
                arena_printf(arena, "%s starts with a dash, like an option: put -- before it", typed.data);
        if (bytes_equal(typed, BYTES_LITERAL("--"))) has_options = false;
    }

    buf_deinit(&word);
    statement->words = words;
    return refusal;
}

static const char *expand_command(struct line_statement *statement, const struct variables *variables,
                                  struct arena *arena)
{
    if (statement->words.count == 0) return NULL;
    const struct command *command = command_child(&command_root, statement->words.items[0]);
    bool takes_value = command != NULL ? command->takes[1] == WORD_VALUE
                                       : strcmp(word_string(&statement->words, 0), "\\set") == 0;
    return expand_words(statement, takes_value, !script_is_builtin(&statement->words), variables, arena);
}

static const char *expand_item(struct line_statement *item, enum line_part_name part,
                               const struct variables *variables, struct arena *arena)
{
    return part == LINE_IF ? expand_words(item, true, false, variables, arena)
                           : expand_command(item, variables, arena);
}

static const char *expand_path(const char **path, const struct variables *variables, struct arena *arena)
{
    if (*path == NULL) return NULL;
    struct line_statement file = {0};
    line_add_word(&file, arena, bytes_from_string(*path), (struct line_mark){0});
    const char *refusal = expand_words(&file, false, false, variables, arena);
    *path = word_string(&file.words, 0);
    return refusal;
}

const char *script_expand(struct line_statement *statement, const struct variables *variables,
                          struct arena *arena, struct buf *input)
{
    const char *refusal = expand_command(statement, variables, arena);
    if (refusal == NULL) refusal = expand_path(&statement->input_file, variables, arena);
    if (refusal == NULL) refusal = expand_path(&statement->output_file, variables, arena);
    for (enum line_part_name part = LINE_IF; statement->parts != NULL && part < LINE_PARTS; part++) {
        for (size_t i = 0; i < statement->parts[part].count && refusal == NULL; i++) {
            struct line_statement item = statement->parts[part].items[i];
            refusal = expand_item(&item, part, variables, arena);
            if (refusal == NULL) script_write_item(input, part, &item.words);
            buf_append_byte(input, '\n');
        }
        buf_append_byte(input, '\n');
    }
    return refusal;
}

/* ---- One line from the transaction editor ---- */

bool script_parse_item(struct bytes text, enum line_part_name part, enum line_form form,
                       const struct variables *variables, struct arena *arena, struct script *script,
                       struct words *words)
{
    struct script_parser parser = {.script = script,
                                   .context =
                                       &(struct script_context){.is_typed = true, .variables = variables},
                                   .arena = arena,
                                   .form = form,
                                   .is_editor = true};
    struct line_part parts[LINE_PARTS] = {0};
    bool good = begin(&parser, text) &&
                script_read_item(&parser, bytes_trim(script->text, WHITE_SPACE), part, &parts[part]);
    if (good && bytes_trim(bytes_skip(script->text, parser.at), WHITE_SPACE).size > 0)
        good = script_refuse(&parser, SHELL_BAD_INPUT, parser.at, "this line is outside the quotes");
    if (good && part != LINE_IF) lower_name(&parts[part].items[0].words, arena);
    good = good && script_check_transaction(&parser, &(struct line_statement){.parts = parts});
    bool expands = good && form != LINE_BLOCKS_OF_ONE_SHOT;
    const char *refusal = expands ? expand_item(&parts[part].items[0], part, &parser.variables, arena) : NULL;
    if (refusal != NULL) good = script_refuse(&parser, SHELL_BAD_INPUT, 0, "%s", refusal);
    if (good) *words = parts[part].items[0].words;
    return finish(&parser, good ? LINE_COMPLETE : LINE_MISTAKE) == LINE_COMPLETE;
}
