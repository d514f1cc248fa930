#include "shell/repl/repl_secret.h"

#include "base/secret.h"
#include "shell/base/advice.h"
#include "shell/repl/repl_internal.h"
#include "tools/value/value.h"

#include <ctype.h>

/* ---- Finding commands that take a password, with the parser ---- */

/* What the parser makes of a line, from harmless to certainly secret. */
enum verdict { UNDERSTOOD, UNKNOWN, TAKES_SECRET };

static enum verdict classify_statement(const struct line_statement *statement, struct arena *arena)
{
    const struct words *words = &statement->words;
    if (script_is_builtin(words)) {
        if (strcmp(repl_meta_full_name(word_string(words, 0)), "\\login") == 0) return TAKES_SECRET;
        return repl_meta_check(words, arena) == NULL ? UNDERSTOOD : UNKNOWN;
    }

    struct invocation line;
    if (!command_parse(words, arena, &line)) return UNKNOWN;
    if ((invocation_traits(&line).properties & COMMAND_TAKES_SECRETS) != 0) return TAKES_SECRET;
    return line.words.count <= command_words_most(line.command) ? UNDERSTOOD : UNKNOWN;
}

static enum verdict classify_line(const char *line, struct arena *arena)
{
    /* After a syntax error in a text of several lines, the remaining words are unknown. */
    struct script script;
    bool is_whole = repl_parse_ahead(line, arena, &script) == LINE_COMPLETE || script.is_one_line;
    enum verdict worst = is_whole && script.count > 0 ? UNDERSTOOD : UNKNOWN;
    for (size_t i = 0; i < script.count; i++) {
        enum verdict verdict = classify_statement(&script.statements[i].line, arena);
        if (verdict > worst) worst = verdict;
    }
    return worst;
}

static bool lacks_password(struct bytes login)
{
    return login.size > 0 && bytes_find_byte(login, ':') == NULL;
}

static bool meta_asks_secret(const struct words *words)
{
    const char *name = repl_meta_full_name(word_string(words, 0));
    if (strcmp(name, "\\login") == 0) return words->count > 1 && lacks_password(words->items[1]);
    /* \connect may prompt if it names a context, since that can have a user. An argument with a colon is an
     * endpoint instead. */
    return strcmp(name, "\\connect") == 0 &&
           (words->count < 2 || bytes_find_byte(words->items[1], ':') == NULL);
}

static bool statement_asks_secret(const struct words *words, struct arena *arena)
{
    struct invocation line;
    if (script_is_builtin(words)) return meta_asks_secret(words);
    if (!command_parse(words, arena, &line)) return false;

    const struct flag_set *flags = &line.flags;
    if (flag_find(flags, "user") != NULL && !flag_changed(flags, "password") &&
        lacks_password(bytes_from_string(flag_string(flags, "user"))))
        return true;
    if (strcmp(line.path, "user passwd") == 0) return true;
    return strcmp(line.path, "user add") == 0 && line.words.count > 0 &&
           lacks_password(line.words.items[0]) && !flag_bool(flags, "no-password") &&
           !flag_changed(flags, "new-user-password");
}

bool repl_asks_secret(const char *line)
{
    struct arena *arena = arena_new();
    struct script script;
    bool asks = false;
    (void)repl_parse_ahead(line, arena, &script);
    for (size_t i = 0; i < script.count && !asks; i++)
        asks = statement_asks_secret(&script.statements[i].line.words, arena);
    arena_free(arena);
    return asks;
}

/* ---- Scanning the words for signs of a password, regardless of syntax ---- */

#define SEPARATORS " \t\r\n;|&<>()=`#"

/* Returns the line in lower case, without quotes, backslashes and line continuations. */
static char *flatten(const char *line, struct arena *arena)
{
    char *flat = arena_zalloc(arena, strlen(line) + 1), *end = flat;
    for (; *line != 0; line++) {
        if (line[0] == '\\' && line[1] == '\n')
            line++;
        else if (strchr("\"'\\", *line) == NULL)
            *end++ = (char)tolower((unsigned char)*line);
    }
    return flat;
}

/* Whether the word is `name` with at most one typo, or a prefix of it with `least` letters or more. */
static bool resembles(const char *word, const char *name, size_t least)
{
    size_t same = 0;
    while (word[same] != 0 && word[same] == name[same]) same++;
    if (word[same] == 0 && same >= least) return true;

    bool is_swapped = word[same] != 0 && name[same] != 0 && word[same] == name[same + 1] &&
                      word[same + 1] == name[same] && strcmp(word + same + 2, name + same + 2) == 0;
    return is_swapped || command_distance(name, bytes_from_string(word)) <= 1;
}

/* Whether the word looks like NAME:PASSWORD, and not like a key or JSON. */
static bool is_login(const char *word)
{
    return strchr("/{[", word[0]) == NULL && strchr(word, ':') != NULL;
}

static bool is_secret_option(const char *word, bool is_understood)
{
    if (word[0] != '-') return false;
    const char *last = strrchr(word, '-') + 1;
    return resembles(last, "user", 2) || resembles(last, "password", is_understood ? 3 : 1) ||
           resembles(last, "token", 3);
}

static bool has_suspicious_words(char *flat, bool is_understood)
{
    /* Count the words since the first "user", "login" or account command; -1 until it is seen. */
    long after_user = -1, after_login = -1, after_account = -1;
    char *rest = NULL;
    for (char *word = strtok_r(flat, SEPARATORS, &rest); word != NULL;
         word = strtok_r(NULL, SEPARATORS, &rest)) {
        word += strspn(word, ":"); /* etcdtop's commands may be written with a leading colon */
        after_user += after_user >= 0;
        after_login += after_login >= 0;
        after_account += after_account >= 0;

        if (is_secret_option(word, is_understood)) return true;
        if (after_user > 0 && (resembles(word, "add", 2) || resembles(word, "passwd", 2))) return true;
        if (is_login(word) && (!is_understood || after_login > 0 || after_account > 1)) return true;
        if (after_login > 1 || (!is_understood && after_account > 1)) return true;

        bool is_user = resembles(word, "user", 2);
        if (after_user < 0 && is_user) after_user = 0;
        if (after_login < 0 && resembles(word, "login", is_understood ? 4 : 2)) after_login = 0;
        /* Also catch other programs' syntax, such as useradd NAME PASSWORD and AUTH NAME PASSWORD. */
        if (after_account < 0 &&
            (is_user || strcmp(word, "auth") == 0 ||
             (word[0] != '/' && strchr(word, ':') == NULL && strstr(word, "user") != NULL)))
            after_account = 0;
    }
    return false;
}

/* Whether the line is exactly `user add NAME` or `user passwd NAME`, which prompt for the password. */
static bool only_names_user(const char *line)
{
    char verb[8] = "";
    int end = 0;
    return sscanf(line, "user %7s %*[a-zA-Z0-9_.@-]%n", verb, &end) == 1 && end > 0 && line[end] == 0 &&
           (strcmp(verb, "add") == 0 || strcmp(verb, "passwd") == 0);
}

/* ---- Finding values that are masked on a screen ---- */

/* What the words of a line have, in all its statements and transactions. */
struct values_found {
    bool has_masked_word; /* a word is a Secret under any key */
    bool has_secret_key;  /* a word is a key whose every value is masked */
    bool has_value;       /* a word is stored or compared as a value */
};

static void examine_text(struct values_found *found, struct bytes text)
{
    found->has_masked_word |= value_holds_secret(BYTES_EMPTY, text);
    found->has_secret_key |= value_holds_secret(text, BYTES_LITERAL("any value"));
}

static bool passes_value(const struct words *words, struct arena *arena)
{
    struct invocation line;
    if (!command_parse(words, arena, &line)) return false;
    const struct flag_value *option = flag_find(&line.flags, "value");
    return (option != NULL && option->changed) ||
           (line.command->takes[1] == WORD_VALUE && line.words.count > 1) ||
           line.words.count > command_words_most(line.command) || line.flags.has_separator;
}

static void examine_statement(struct values_found *found, const struct line_statement *statement,
                              struct arena *arena)
{
    for (size_t i = 0; i < statement->words.count; i++) examine_text(found, statement->words.items[i]);
    found->has_value |= passes_value(&statement->words, arena);

    for (enum line_part_name part = LINE_IF; statement->parts != NULL && part < LINE_PARTS; part++)
        for (size_t i = 0; i < statement->parts[part].count; i++) {
            const struct line_statement *item = &statement->parts[part].items[i];
            examine_statement(found, item, arena);
            found->has_value |=
                part == LINE_IF && bytes_starts_with(item->words.items[LINE_TARGET], BYTES_LITERAL("val"));
        }
}

bool repl_has_masked_value(const char *line)
{
    struct arena *arena = arena_new();
    struct script script;
    struct values_found found = {0};
    /* In a line with a mistake, any word may be a value. */
    found.has_value = repl_parse_ahead(line, arena, &script) != LINE_COMPLETE || script.count == 0;
    bool is_understood = !found.has_value;
    examine_text(&found, bytes_from_string(line));
    for (size_t i = 0; is_understood && i < script.count; i++)
        examine_statement(&found, &script.statements[i].line, arena);
    arena_free(arena);
    return found.has_masked_word || (found.has_secret_key && found.has_value);
}

/* ---- The whole line ---- */

bool repl_is_secret(const char *line)
{
    if (only_names_user(line)) return false;

    struct arena *arena = arena_new();
    char *flat = flatten(line, arena);
    enum verdict verdict = classify_line(line, arena);
    bool is_secret = verdict == TAKES_SECRET || strstr(flat, "passw") != NULL ||
                     strstr(flat, "--user") != NULL || strstr(flat, "--auth-jwt") != NULL ||
                     secret_is_in(bytes_from_string(line)) || repl_has_masked_value(line) ||
                     has_suspicious_words(flat, verdict == UNDERSTOOD);
    arena_free(arena);
    return is_secret;
}

const char *repl_without_secret(const char *line, struct arena *arena)
{
    if (!repl_is_secret(line)) return line;

    struct script script;
    struct invocation first;
    (void)repl_parse_ahead(line, arena, &script);
    if (script.count == 0) return SECRET_MASK;
    const struct words *words = &script.statements[0].line.words;
    const char *name =
        command_parse(words, arena, &first) ? first.path : repl_meta_full_name(word_string(words, 0));
    return arena_printf(arena, "%s%s" SECRET_MASK, name, name[0] != 0 ? " " : "");
}

/* ---- Recognizing a password that was typed on its own ---- */

static bool may_begin_command(struct bytes word)
{
    if (strchr("\\#$-", word.data[0]) != NULL || bytes_find_byte(word, '=') != NULL) return true;
    for (const struct command *const *child = command_root.children; *child != NULL; child++)
        if (advice_is_near((*child)->name, word)) return true;
    return advice_is_near(command_root.name, word) || advice_on_foreign_command(word) != NULL;
}

bool repl_is_stray_text(const char *line)
{
    struct bytes first_line = bytes_before(bytes_trim(bytes_from_string(line), WHITE_SPACE), '\n');
    struct bytes word = bytes_before(first_line, ' ');
    if (word.size == 0 || command_child(&command_root, word) != NULL) return false;
    bool is_alone = word.size == first_line.size;
    /* A lone word that ends in = parses as an assignment, but is more likely a base64 password with
     * padding. */
    if (is_alone && word.data[word.size - 1] == '=') return true;

    struct arena *arena = arena_new();
    bool is_unknown =
        classify_line(line, arena) == UNKNOWN && repl_meta_full_name(arena_string(arena, word))[0] == 0;
    arena_free(arena);
    return is_unknown && (is_alone || !may_begin_command(word));
}

/* ---- Following a password through variables ---- */

static bool uses(const char *text, const char *variable)
{
    for (const char *at = strchr(text, '$'); at != NULL; at = strchr(at + 1, '$')) {
        struct bytes name = bytes_from_string(at + 1 + (at[1] == '{'));
        if (bytes_equal(bytes_of(name.data, line_name_size(name)), bytes_from_string(variable))) return true;
    }
    return false;
}

bool repl_secret_comes_from(struct buf *secret, const char *earlier)
{
    if (strchr(buf_string(secret), '$') == NULL) return false;

    struct arena *arena = arena_new();
    struct script script;
    bool sets = false;
    (void)repl_parse_ahead(earlier, arena, &script);
    for (size_t i = 0; i < script.count && !sets; i++) {
        const struct words *words = &script.statements[i].line.words;
        sets = words->count > 2 && strcmp(repl_meta_full_name(word_string(words, 0)), "\\set") == 0 &&
               uses(buf_string(secret), word_string(words, 1));
    }
    arena_free(arena);

    if (sets) buf_printf(secret, "\n%s", earlier);
    return sets;
}
