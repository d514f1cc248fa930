/* Checks a statement against the command table, without running it. */
#include "shell/script/script_internal.h"

#include "api/keys.h"
#include "base/array.h"
#include "base/id.h"
#include "base/text.h"
#include "mvcc/kv_check.h"
#include "shell/base/advice.h"
#include "shell/base/grant_text.h"
#include "shell/base/leases.h"
#include "shell/base/typo.h"
#include "shell/commands/commands.h"
#include "shell/commands/kv_request.h"
#include "shell/commands/txn_grammar.h"

#include <ctype.h>

enum { WARNINGS_MAX = 20 };

/* The state of checking one statement, or one line of a transaction. */
struct check {
    struct script_parser *parser;
    const struct line_statement *statement;
    struct words words;     /* the words, with the known variables expanded */
    bool has_unknown_value; /* a word uses a variable whose value is known only when the script runs */
    bool in_transaction;
    struct invocation line;
};

/* Returns the index of the last word equal to `word`. It compares text, not pointers, because the flag parser
 * copies the words. */
static size_t index_of(const struct check *check, struct bytes word)
{
    size_t index = check->words.count - 1;
    while (index > 0 && !bytes_equal(check->words.items[index], word)) index--;
    return index;
}

static bool refuse(const struct check *check, int status, size_t index, const char *reason)
{
    return script_refuse(check->parser, check->in_transaction ? SHELL_BAD_INPUT : status,
                         check->statement->marks[index].at, "%s", reason);
}

static bool is_bare(const struct check *check, size_t index)
{
    return check->statement->marks[index].quote == 0 &&
           bytes_equal(check->words.items[index], check->statement->words.items[index]);
}

static void warn(const struct check *check, size_t index, const char *text)
{
    struct script *script = check->parser->script;
    if (script->warning_count == WARNINGS_MAX) return;
    ARRAY_ADD_IN(check->parser->arena, script->warnings, script->warning_count,
                 (struct script_message){check->statement->marks[index].at,
                                         arena_strdup(check->parser->arena, text)});
}

/* Whether the word is unquoted JSON, which the parser marks as single-quoted. */
static bool is_json(const struct check *check, size_t index)
{
    struct line_mark mark = check->statement->marks[index];
    uint8_t first = check->parser->script->text.data[mark.at];
    return mark.quote == '\'' && (first == '{' || first == '[');
}

/* ---- Variables ---- */

/* Whether sh would replace a part of the word by the output of a command. */
static bool has_substitution(const char *word)
{
    for (const char *at = word; (at = strstr(at, "$(")) != NULL; at++)
        if (islower((uint8_t)at[2])) return true;
    if (word[0] == '-' && strchr(word, '=') != NULL) word = strchr(word, '=') + 1;
    return word[0] == '`' && islower((uint8_t)word[1]);
}

/* Whether the word has a ${ that does not begin ${NAME}. */
static bool has_other_braces(const char *word)
{
    for (const char *at = word; (at = strstr(at, "${")) != NULL;) {
        at += strlen("${");
        size_t size = line_name_size(bytes_from_string(at));
        if (size == 0 || at[size] != '}') return true;
    }
    return false;
}

/* Finds an expansion that sh would make, but that would stay literal text here. Returns NULL if there is none. */
static const char *find_unexpanded(const struct check *check, size_t index, struct expansion expansion)
{
    const char *word = word_string(&check->statement->words, index);
    if (has_substitution(word))
        return "a command's output is captured only by NAME=$(COMMAND); use '...' for literal text";
    if (expansion.count > 0 && check->statement->marks[index].quote == 0 && word[0] != '{' &&
        word[0] != '[' && strstr(word, "\"$") != NULL)
        return "quotes inside a word are literal: remove them, or quote the whole word";
    if (has_other_braces(word)) return "only $NAME and ${NAME} are expanded; use '...' for literal text";
    if (expansion.unknown.size == 0 || check->parser->includes) return NULL;
    return script_explain_unknown(expansion.unknown, check->parser->scratch);
}

/* Finds a variable in unquoted JSON. The name of a member, such as "$ref", is not taken for one. */
static const char *find_variable_in_json(const struct check *check, size_t index)
{
    struct bytes json = check->statement->words.items[index];
    for (const uint8_t *dollar; (dollar = bytes_find_byte(json, '$')) != NULL;) {
        json = bytes_between(dollar + 1, json.data + json.size);
        size_t size = line_name_size(bytes_trim_start(json, "{"));
        if (size > 0 && !bytes_starts_with(bytes_skip(json, size), BYTES_LITERAL("\":")))
            return "variables are not expanded in JSON: use \"...\" to expand them, or '...' for literal "
                   "text";
    }
    return NULL;
}

static bool replace_variables(struct check *check)
{
    struct script_parser *parser = check->parser;
    const struct line_statement *statement = check->statement;
    for (size_t i = 0; i < statement->words.count; i++) {
        struct buf word = {0};
        struct expansion expansion = {0};
        bool expands = statement->marks[i].quote != '\'';
        if (expands) expansion = variables_expand(&parser->variables, statement->words.items[i], &word);
        words_add(&check->words, parser->scratch, expands ? buf_bytes(&word) : statement->words.items[i]);
        buf_deinit(&word);
        check->has_unknown_value |=
            expansion.unset.size > 0 || (parser->includes && expansion.unknown.size > 0);

        const char *mistake = expands             ? find_unexpanded(check, i, expansion)
                              : is_json(check, i) ? find_variable_in_json(check, i)
                                                  : NULL;
        /* As in etcd, $ is ordinary text for a one-shot `txn -i`, which has no variables. */
        if (mistake != NULL && parser->form == LINE_BLOCKS_OF_ONE_SHOT)
            warn(check, i, mistake);
        else if (mistake != NULL)
            return refuse(check, SHELL_FAILED, i, mistake);
    }
    return true;
}

/* ---- The command and its options ---- */

static bool refuse_name(struct check *check, struct bytes name, struct buf *reason)
{
    struct arena *arena = check->parser->scratch;
    const char *typo = typo_in_word(name, NULL, arena), *word = arena_string(arena, name);
    bool is_keyword = word_is_listed("if then else end", bytes_from_string(word), false);

    if (check->parser->asks)
        buf_append_string(
            reason, "pasted text cannot answer a prompt: leave the password out, and type it when prompted");
    else if (typo != NULL)
        buf_append_string(reason, typo);
    else if (check->in_transaction)
        buf_printf(reason, "a transaction allows only put, get and del, not \"%s\"%s", word,
                   check->parser->is_editor ? "" : "; is `end` missing above?");
    else if (is_keyword || (line_name_size(name) > 0 && word[line_name_size(name)] == '('))
        buf_append_string(reason, "this belongs to a transaction, but none is open here");
    else if (strncmp(word, "ETCDCTL_", 8) == 0)
        buf_append_string(reason, "this would not change the connection; \\endpoints and \\login do");
    else if (check->words.count > 1 && word_string(&check->words, 1)[0] == '=')
        buf_printf(reason, "set a variable without spaces: %s=TEXT", word);
    else
        advice_on_command(reason, &command_root, name);
    return refuse(check, SHELL_FAILED, index_of(check, name), buf_string(reason));
}

static bool refuse_flag(struct check *check)
{
    const struct flag_set *flags = &check->line.flags;
    const char *name = flags->unread != NULL ? flags->unread->name : flags->unknown;
    size_t index = check->words.count - 1;
    for (size_t i = check->words.count; name != NULL && i-- > 0;) {
        const char *word = word_string(&check->words, i);
        if (word[0] == '-' && strncmp(word + strspn(word, "-"), name, strlen(name)) == 0) index = i;
    }
    struct buf advice = {0};
    advice_on_flag(&advice, &check->line.route, flags, check->line.mistake, check->parser->scratch);
    return refuse(check, SHELL_FAILED, index, arena_take_text(check->parser->scratch, &advice));
}

/* Finds the command and parses its flags into check->line. Leaves line.command NULL if there is nothing more
 * to check, as for --help. */
static bool parse_command(struct check *check, struct buf *reason)
{
    struct arena *arena = check->parser->scratch;
    struct invocation *line = &check->line;
    const struct command *root = check->in_transaction ? &command_transaction_root : &command_root;
    struct bytes first = check->words.items[0];
    /* A "-" pasted from a bulleted list is not a command. */
    if (first.size == 0 || bytes_equal(first, BYTES_LITERAL("-"))) return refuse_name(check, first, reason);
    enum command_outcome outcome = command_read(root, &check->words, NULL, arena, line);
    if (outcome == COMMAND_UNKNOWN) return refuse_name(check, line->mistake, reason);
    if (outcome == COMMAND_PARSED && line->command->run != NULL) return true;

    bool is_root = line->command == root;
    line->command = NULL;
    if (is_root && check->in_transaction) return refuse_name(check, first, reason);
    if (outcome == COMMAND_WANTS_HELP) return true;
    if (outcome == COMMAND_BAD_FLAG)
        return (check->has_unknown_value && line->flags.unread != NULL) || refuse_flag(check);
    if (!is_root) {
        struct bytes name = line->words.count > 0 ? line->words.items[0] : BYTES_EMPTY;
        advice_on_group(reason, &line->route, name, arena);
        return refuse(check, SHELL_FAILED, index_of(check, name), buf_string(reason));
    }
    if (line->words.count > 0) return refuse_name(check, first, reason);
    return flag_changed(&line->flags, "version") ||
           refuse(check, SHELL_FAILED, 0,
                  "these options have no command; if they belong to the line above, end that line with \\");
}

/* ---- Typos ---- */

/* Warns of suspicious characters in a value. They are not errors, since a value may be any text. */
static void warn_of_value(struct check *check, size_t index)
{
    struct bytes word = check->words.items[index];
    if (typo_begins_with_quote(word))
        warn(check, index, "typographic quotes become part of the value; \" and ' do not");
    else if (typo_in_whitespace(word, check->parser->scratch) != NULL)
        warn(check, index, typo_in_whitespace(word, check->parser->scratch));
}

/* Counts the positional arguments, without those of a program that the command runs. */
static size_t count_own_words(const struct invocation *line)
{
    for (size_t i = 0; i < line->words.count && i < COMMAND_WORDS_MAX; i++)
        if (line->command->takes[i] == WORD_PROGRAM) return i;
    return line->words.count - (line->command == &command_watch ? line->flags.separated.count : 0);
}

/* Returns the position of the range end among the arguments. Returns 0 if there is none, or if --range says
 * that it is intended and needs no typo check. */
static size_t range_end_of(const struct invocation *line)
{
    const struct flag_value *range_flag = flag_find(&line->flags, "range");
    if (range_flag != NULL && range_flag->boolean) return 0;
    return line->command->range_end < count_own_words(line) ? line->command->range_end : 0;
}

/* Refuses `--prev-kv true` and the like. A boolean flag takes no separate value, so "true" would become a key
 * or a range end. */
static bool check_switches(const struct check *check)
{
    for (size_t i = 1; i < check->words.count; i++) {
        const char *before = word_string(&check->words, i - 1);
        const struct flag_value *value =
            strncmp(before, "--", 2) == 0 ? flag_find(&check->line.flags, before + 2) : NULL;
        if (value != NULL && value->flag->type == FLAG_BOOL && is_bare(check, i) &&
            word_is_listed("true false", check->words.items[i], true))
            return refuse(
                check, SHELL_BAD_ARGUMENTS, i,
                arena_printf(check->parser->scratch,
                             "this word would make a range: write %s=%s, or quote the word if it is a key",
                             before, word_string(&check->words, i)));
    }
    return true;
}

static bool check_range_end(struct check *check, size_t end)
{
    const struct invocation *line = &check->line;
    struct arena *arena = check->parser->scratch;
    struct bytes key = line->words.items[end - 1], word = line->words.items[end];
    size_t index = index_of(check, word);
    bool deletes = line->command == &command_del;
    const char *likely = is_bare(check, index) ? typo_in_range_end(key, word, &line->flags, arena) : NULL;
    if (likely == NULL && is_bare(check, index) && line->flags.separated.count == line->words.count - end)
        likely = "a comment starts with # and a space, not with --.";
    if (likely != NULL)
        return refuse(check, SHELL_BAD_ARGUMENTS, index,
                      arena_printf(arena,
                                   "this word would be the end of a range; %s If a range is intended, %s",
                                   likely, deletes ? "add --range" : "quote the word"));

    /* build_request checks a deletion, but only if all values are known. So if the key may contain an unknown variable,
     * check the end against its leading slash. */
    bool is_as_typed = bytes_equal(word, check->statement->words.items[index]);
    bool is_below_root = bytes_starts_with(key, BYTES_LITERAL("/"));
    if (!deletes || !check->has_unknown_value || !is_as_typed || !is_below_root) return true;
    const char *typo = typo_in_deletion_end(BYTES_LITERAL("/"), word, &line->flags, arena);
    return typo == NULL || refuse(check, SHELL_BAD_ARGUMENTS, index, typo);
}

/* Warns of a key that ends in a slash but lacks --prefix, since the user probably means the keys below it.
 * get and del are exempt, because they give that hint themselves if they find nothing. */
static void warn_of_missing_prefix_flag(const struct check *check)
{
    const struct invocation *line = &check->line;
    if (!check->parser->context->is_typed || line->command->range_end == 0 || line->command == &command_get ||
        line->command == &command_del || count_own_words(line) != line->command->range_end)
        return;
    struct bytes key = line->words.items[line->command->range_end - 1];
    const struct flag_value *from_key = flag_find(&line->flags, "from-key");
    if (key.size > 0 && key.data[key.size - 1] == '/' && !flag_bool(&line->flags, "prefix") &&
        (from_key == NULL || !from_key->boolean))
        warn(check, index_of(check, key), "this means one key; --prefix selects all keys with that prefix");
}

static bool check_typos(struct check *check)
{
    const struct invocation *line = &check->line;
    struct arena *arena = check->parser->scratch;
    warn_of_missing_prefix_flag(check);
    size_t end = range_end_of(line), count = count_own_words(line);
    for (size_t i = 0; i < count && i < COMMAND_WORDS_MAX; i++) {
        struct bytes word = line->words.items[i];
        size_t index = index_of(check, word);
        if (!is_bare(check, index)) continue;
        bool is_value = line->command->takes[i] == WORD_VALUE;
        if (is_value && line->words.count == 2) warn_of_value(check, index);
        const char *typo = is_value && line->words.count == 2 ? typo_in_value(word, &line->flags, arena)
                                                              : typo_in_word(word, &line->flags, arena);
        if (typo != NULL) return refuse(check, SHELL_BAD_ARGUMENTS, index, typo);
    }
    return end == 0 || (check_switches(check) && check_range_end(check, end));
}

/* ---- Checking the arguments, and the request that they make ---- */

/* Refuses a value of --write-out or --format that is not among the option's choices. */
static bool check_choices(const struct check *check)
{
    const struct flag_set *flags = &check->line.flags;
    for (size_t i = 0; i < flags->count && !check->has_unknown_value; i++) {
        const struct flag_value *value = &flags->values[i];
        const struct flag *flag = value->flag;
        if (!value->changed || !word_is_listed("write-out format", bytes_from_string(flag->name), false) ||
            flag->choices == NULL || word_is_listed(flag->choices, bytes_from_string(value->string), false))
            continue;
        return refuse(check, SHELL_BAD_FEATURE, index_of(check, bytes_from_string(value->string)),
                      arena_printf(check->parser->scratch, "--%s takes one of: %s", flag->name,
                                   flag->choices));
    }
    return true;
}

static bool has_own_flag(const struct flag_set *flags)
{
    for (size_t i = 0; i < flags->count; i++)
        if (flags->values[i].changed && !flags->values[i].inherited) return true;
    return false;
}

static int build_request(struct check *check, struct buf *reason)
{
    struct invocation *line = &check->line;
    struct arena *arena = check->parser->scratch;
    Etcdserverpb__PutRequest put;
    Etcdserverpb__RangeRequest range;
    Etcdserverpb__DeleteRangeRequest deletion;
    bool warns = false;
    bool takes_key =
        line->command == &command_put || line->command == &command_del || line->command == &command_get;
    if (takes_key && line->words.count > 0 && line->words.items[0].size == 0 &&
        (line->command == &command_put ||
         !(flag_bool(&line->flags, "prefix") || flag_bool(&line->flags, "from-key")))) {
        buf_append_string(reason, "a key cannot be empty");
        return SHELL_FAILED;
    }
    if (line->command == &command_put)
        return kv_put_request(line, BYTES_LITERAL("input"), true, &put, reason);
    if (line->command == &command_del) return kv_del_request(line, arena, &deletion, &warns, reason);
    return line->command == &command_get && line->words.count > 0
               ? kv_get_request(line, arena, &range, reason)
               : SHELL_OK;
}

/* Checks a word that names a lease. A key can do so. But in a script, a word of only letters and digits counts as a
 * mistyped id. */
static const char *check_lease(const struct check *check, const char *word)
{
    const struct script_parser *parser = check->parser;
    bool is_typed_alone = parser->is_editor || (parser->context->is_typed && parser->script->is_one_line);
    size_t plain = 0;
    while (isalnum((unsigned char)word[plain])) plain++;
    bool is_key = leases_is_key(bytes_from_string(word));
    if (word[0] != 0 && (!is_key || is_typed_alone || word[plain] != 0)) return NULL;
    return arena_printf(parser->scratch,
                        "bad lease ID \"%s\": expected a hexadecimal number, as shown by lease list", word);
}

/* Checks a TTL, lease or revision, with a clearer message than etcd's. */
static const char *check_number(const struct check *check)
{
    const struct invocation *line = &check->line;
    struct arena *arena = check->parser->scratch;
    if (line->command == &command_put) return check_lease(check, flag_string(&line->flags, "lease"));
    if (line->words.count == 0) return NULL;
    const char *word = word_string(&line->words, 0);
    int64_t number = 0;
    if (line->command->takes[0] == WORD_TTL && !kv_parse_ttl(word, &number))
        return arena_printf(arena, KV_NO_TTL, word);
    if (line->command->takes[0] == WORD_LEASE) return check_lease(check, word);
    if (line->command->takes[0] == WORD_REVISION && !text_parse_int64(word, 10, &number, NULL))
        return arena_printf(arena, "bad revision \"%s\": expected a decimal number", word);
    return NULL;
}

/* Finds read, write or readwrite before the keys of a permission to revoke, unless the word may begin a range. */
static const char *check_revoked_rights(const struct check *check)
{
    const struct invocation *line = &check->line;
    if (line->command->takes[1] != WORD_GRANT || line->words.count < 3) return NULL;
    const struct bytes *words = line->words.items;
    bool may_be_range =
        line->words.count == 3 && line->command->check(line) == NULL &&
        (!is_bare(check, index_of(check, words[1])) || key_in_range(words[1], words[1], words[2]));
    return may_be_range ? NULL : grant_text_needless_rights(words[1], check->parser->scratch);
}

/* Runs the command's own check. For a permission it adds the usage, because etcd's message omits the order of the
 * arguments. */
static const char *check_own_rules(const struct invocation *line, struct arena *arena)
{
    const char *mistake = line->command->check(line);
    if (mistake == NULL || line->command->takes[1] != WORD_PERMISSION) return mistake;
    return arena_printf(arena, "%s (%s %s)", mistake, line->path, line->command->usage);
}

static bool check_words(struct check *check, struct buf *reason)
{
    const struct invocation *line = &check->line;
    struct script_parser *parser = check->parser;
    bool is_alone = parser->context->is_typed && parser->script->is_one_line && !check->in_transaction;
    size_t last = line->words.count > 0 ? index_of(check, line->words.items[line->words.count - 1]) : 0;

    const char *mistake = kv_check_words(line);
    if (mistake == NULL && line->command == &command_put && kv_put_wants_input(line) &&
        check->statement->input_file == NULL && !is_alone)
        mistake = parser->is_editor       ? "put needs a value; use \"\" for an empty one"
                  : check->in_transaction ? "put needs a value; quote then, else or end to use it as a value"
                                          : "put needs a value: put KEY VALUE, or put KEY < FILE";
    if (mistake == NULL && line->command == &command_put && !kv_put_wants_input(line) &&
        check->statement->input_file != NULL)
        mistake = "put has both a value and a file: remove one, or quote a value that starts with <";
    if (mistake == NULL && line->command == &command_txn && line->words.count > 0)
        mistake =
            "write a transaction as txn if ... then ... else ... end, with no other arguments except options";
    if (mistake == NULL) mistake = check_revoked_rights(check);
    if (mistake == NULL && line->command->check != NULL && !check->has_unknown_value)
        mistake = check_own_rules(line, parser->scratch);
    if (mistake == NULL && !is_alone && line->words.count < command_words_least(line->command) &&
        !has_own_flag(&line->flags))
        mistake = arena_printf(parser->scratch, "missing argument: %s %s", line->path, line->command->usage);
    if (mistake == NULL && line->command != &command_help &&
        line->words.count > command_words_most(line->command))
        mistake = arena_printf(parser->scratch, "too many arguments: %s %s", line->path,
                               line->command->usage[0] != 0 ? line->command->usage : "takes only options");
    if (mistake == NULL && !check->has_unknown_value) mistake = check_number(check);
    if (mistake == NULL && check->statement->in_background && line->command != &command_watch)
        mistake = "only watch runs in the background; && and ; chain commands";

    if (mistake != NULL) return refuse(check, SHELL_BAD_ARGUMENTS, last, mistake);
    int status = check->has_unknown_value ? SHELL_OK : build_request(check, reason);
    return status == SHELL_OK || refuse(check, status, last, buf_string(reason));
}

static bool check_command(struct check *check)
{
    struct buf reason = {0};
    bool good = parse_command(check, &reason) &&
                (check->line.command == NULL ||
                 (check_typos(check) && check_choices(check) && check_words(check, &reason)));
    /* Commands of other programs, such as use and move, may parse as abbreviations of etcdctl's commands. If
     * such a line is invalid, suggest the etcdctl equivalent instead. */
    if (!good && !check->in_transaction && advice_on_foreign_command(check->words.items[0]) != NULL) {
        buf_clear(&reason);
        refuse_name(check, check->words.items[0], &reason);
    }
    buf_deinit(&reason);
    return good;
}

bool script_check_command(struct script_parser *parser, const struct line_statement *statement,
                          struct invocation *line)
{
    struct check check = {.parser = parser, .statement = statement};
    *line = check.line;
    if (strncmp(statement->text, "> ", 2) == 0 && typo_is_command(bytes_from_string(statement->text + 2)))
        return script_refuse(
            parser, SHELL_FAILED, statement->at,
            "this > would write a file named %s; remove it if it is a prompt or marks a quotation",
            statement->output_file);
    if (!replace_variables(&check)) return false;
    if (statement->in_background && (statement->output_file != NULL || statement->input_file != NULL))
        return refuse(&check, SHELL_FAILED, 0,
                      "a command with > or < cannot run in the background: remove the &");

    if (script_is_builtin(&statement->words)) {
        if (statement->variable != NULL)
            return refuse(&check, SHELL_FAILED, 0, "$( ) takes a command such as get or lease grant");
        const char *mistake = parser->context->check_own != NULL
                                  ? parser->context->check_own(&statement->words, parser->scratch)
                                  : NULL;
        return mistake == NULL || refuse(&check, SHELL_FAILED, 0, mistake);
    }

    bool good = check_command(&check);
    *line = check.line;
    return good;
}

/* ---- Transactions ---- */

void script_write_item(struct buf *out, enum line_part_name part, const struct words *words)
{
    if (part == LINE_IF) {
        const char *sign = word_string(words, LINE_OPERATOR);
        buf_printf(out, "%s(", word_string(words, LINE_TARGET));
        text_go_quote(out, words->items[LINE_KEY]);
        buf_printf(out, ") %s ", strcmp(sign, "==") == 0 ? "=" : sign);
        text_go_quote(out, words->items[LINE_VALUE]);
        return;
    }
    for (size_t i = 0; i < words->count; i++) {
        if (i > 0) buf_append_byte(out, ' ');
        text_go_quote(out, words->items[i]);
    }
}

/* Whether text directly follows the word's closing single quote, in the transaction editor. A script may join
 * words that way, as sh does, but in the editor it indicates a paste at the wrong position. */
static bool has_text_after_quote(const struct check *check, size_t index)
{
    struct bytes text = check->parser->script->text;
    size_t at = check->statement->marks[index].at;
    return check->parser->is_editor && text.data[at] == '\'' &&
           line_quoted_size(bytes_skip(text, at)) != check->words.items[index].size + 2;
}

static bool check_comparison(struct check *check)
{
    struct arena *arena = check->parser->scratch;
    for (size_t i = LINE_KEY; i <= LINE_VALUE; i += LINE_VALUE - LINE_KEY) {
        const char *typo = is_bare(check, i) ? typo_in_word(check->words.items[i], NULL, arena) : NULL;
        if (typo != NULL) return refuse(check, SHELL_BAD_INPUT, i, typo);
        if (has_text_after_quote(check, i))
            return refuse(check, SHELL_BAD_INPUT, i, "unexpected text after the closing quote");
    }
    if (check->words.items[LINE_KEY].size == 0)
        return refuse(check, SHELL_BAD_INPUT, LINE_KEY, "the key is empty");
    if (check->has_unknown_value) return true;

    size_t wrong = 0;
    const char *mistake = txn_check_comparison(&check->words, arena, &wrong);
    if (mistake == NULL &&
        txn_target_named(check->words.items[LINE_TARGET]) == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE)
        mistake = check_lease(check, word_string(&check->words, LINE_VALUE));
    return mistake == NULL || refuse(check, SHELL_BAD_INPUT, wrong, mistake);
}

/* Checks one operation of a transaction. Adds it to `request`, unless it uses a variable whose value is known
 * only at run time. */
static bool check_operation(struct check *check, struct bytes text, Etcdserverpb__TxnRequest *request,
                            struct buf *reason)
{
    struct arena *arena = check->parser->scratch;
    if (!check_command(check)) return false;
    if (check->has_unknown_value) return true;
    Etcdserverpb__RequestOp *operation = arena_alloc(arena, sizeof(*operation));
    struct txn_operation parsed;
    struct buf usage = {0};
    int status = txn_parse_operation(text, true, arena, operation, &parsed, &usage, reason);
    buf_deinit(&usage);
    if (status != SHELL_OK) return refuse(check, status, 0, buf_string(reason));
    request->success[request->n_success++] = operation;
    return true;
}

static bool check_part(struct script_parser *parser, enum line_part_name name, const struct line_part *part)
{
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    request.success = arena_alloc(parser->scratch, (part->count + 1) * sizeof(*request.success));
    struct buf text = {0}, reason = {0};
    bool good = true;
    for (size_t i = 0; i < part->count && good; i++) {
        struct check check = {.parser = parser, .statement = &part->items[i], .in_transaction = true};
        good = replace_variables(&check);
        if (!good) break;
        buf_clear(&text);
        script_write_item(&text, name, &check.words);
        good = name == LINE_IF ? check_comparison(&check)
                               : check_operation(&check, buf_bytes(&text), &request, &reason);
    }
    buf_deinit(&text);
    buf_deinit(&reason);

    enum api_error error = good ? kv_check_txn(&request, UINT64_MAX) : API_OK;
    if (error == API_OK) return good;
    return script_refuse(parser, SHELL_BAD_INPUT, part->items[0].at, "%s",
                         error == API_ERROR_DUPLICATE_KEY ? "this part of the transaction changes a key twice"
                                                          : api_error_text(error));
}

bool script_check_transaction(struct script_parser *parser, const struct line_statement *statement)
{
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        if (!check_part(parser, part, &statement->parts[part])) return false;
    return true;
}
