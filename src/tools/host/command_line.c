/* Reads command lines and environment files as systemd and shells do, as far as they can be read without
 * running anything, and finds the etcd server in a command. */
#include "base/cstring.h"
#include "tools/host/host_internal.h"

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

const char *host_variable(const struct words *variables, const char *name)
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
static size_t take_plain(struct splitter *splitter, const char *at)
{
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
static size_t take_variable(struct splitter *splitter, const char *at)
{
    bool is_shell = splitter->syntax == SYNTAX_SHELL, has_braces = at[1] == '{';
    if (is_shell && at[1] == '(') return strcspn(at, ")") + (strchr(at, ')') != NULL);
    struct bytes name = bytes_of(at + 1 + has_braces, name_size(at + 1 + has_braces));
    size_t size = has_braces ? strcspn(at, "}") + 1 : name.size + 1;
    if (name.size == 0 || at[size - 1] == 0) return 0;
    /* systemd replaces a name without braces only if it is a whole word. */
    if (!is_shell && !has_braces && (splitter->quote != 0 || splitter->has_word)) return 0;

    const char *value = host_variable(splitter->variables, arena_string(splitter->arena, name));
    const char *rest = (const char *)name.data + name.size;
    if (has_braces && string_starts_with(rest, ":-") && !string_is_set(value))
        value = arena_string(splitter->arena, bytes_of(rest + 2, strcspn(rest + 2, "}")));
    if (value == NULL) return size;

    if (splitter->quote != 0 || (has_braces && !is_shell)) {
        add_text(splitter, bytes_from_string(value));
        return size;
    }
    while (*value != 0 && splitter->words->count < WORDS_MAX) value += take_plain(splitter, value);
    splitter->quote = 0;
    return size;
}

static size_t take_next(struct splitter *splitter, const char *at)
{
    bool is_shell = splitter->syntax == SYNTAX_SHELL;
    if (splitter->syntax == SYNTAX_SYSTEMD && string_starts_with(at, "$$"))
        return 1 + take_plain(splitter, at);
    if (at[0] == '$' && splitter->syntax != SYNTAX_WORDS && !(is_shell && splitter->quote == '\'')) {
        size_t size = take_variable(splitter, at);
        if (size > 0) return size;
    }
    if (!is_shell || splitter->quote != 0) return take_plain(splitter, at);
    if (at[0] == '#' && !splitter->has_word) return strcspn(at, "\n");
    if (strchr(";&|\n", at[0]) == NULL) return take_plain(splitter, at);
    end_word(splitter);
    add_text(splitter, BYTES_LITERAL(";"));
    end_word(splitter);
    return 1;
}

void host_split_command(struct arena *arena, const char *text, enum command_syntax syntax,
                        const struct words *variables, struct words *words)
{
    struct splitter splitter = {.arena = arena, .syntax = syntax, .variables = variables, .words = words};
    while (*text != 0) text += take_next(&splitter, text);
    end_word(&splitter);
    buf_deinit(&splitter.word);
}

/* ---- Environment files ---- */

#define LINE_ENDS "\r\n"

/* Appends a value, which may go on in the next line after a backslash or in quotes. Returns its end. */
static const char *read_value(const char *at, struct buf *out)
{
    char quote = 0;
    size_t start = out->size, kept = start; /* the size without blanks at the end */

    for (at += strspn(at, " \t"); *at != 0 && (quote != 0 || strchr(LINE_ENDS, *at) == NULL); at++) {
        if (*at == '\\' && quote != '\'' && at[1] != 0) {
            at += string_starts_with(at + 1, "\r\n") ? 2 : 1;
            if (strchr(LINE_ENDS, *at) == NULL) buf_append_byte(out, (uint8_t)*at);
        } else if (*at == quote) {
            quote = 0;
        } else if (quote == 0 && out->size == start && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else if (quote == 0 && *at == '#' && out->size > kept) {
            at += strcspn(at, LINE_ENDS) - 1;
            continue;
        } else {
            buf_append_byte(out, (uint8_t)*at);
            if (quote == 0 && strchr(BLANKS, *at) != NULL) continue;
        }
        kept = out->size;
    }

    out->size = kept;
    return at;
}

void host_read_variables(struct arena *arena, const char *text, struct words *variables)
{
    struct buf item = {0};
    for (text += strspn(text, BLANKS); *text != 0 && variables->count < WORDS_MAX;
         text += strspn(text, BLANKS)) {
        if (string_starts_with(text, "export "))
            text += strlen("export") + strspn(text + strlen("export"), " ");
        size_t size = name_size(text);
        const char *equals = text + size + strspn(text + size, " \t");
        if (size == 0 || *equals != '=') {
            text += strcspn(text, LINE_ENDS);
            continue;
        }
        buf_clear(&item);
        buf_printf(&item, "%.*s=", (int)size, text);
        text = read_value(equals + 1, &item);
        words_add(variables, arena, buf_bytes(&item));
    }
    buf_deinit(&item);
}

/* ---- Finding the server in a command ---- */

/* Matches "etcd", also with a version behind it, or a short --program-prefix such as "c-" before it. */
bool host_is_server(const char *program)
{
    const char *name = path_base_name(program), *at = strstr(name, "etcd");
    if (at == NULL || at - name > 2) return false;
    at += strlen("etcd");
    at += strspn(at, "-_:");
    return at[0] == 0 || isdigit((unsigned char)at[at[0] == 'v']) || strcmp(at, "latest") == 0;
}

static struct words words_after(const struct words *words, size_t index)
{
    return (struct words){words->items + index + 1, words->count - index - 1};
}

static void add_volume(struct launch *launch, struct arena *arena, const char *volume)
{
    struct words parts = host_split(arena, bytes_from_string(volume), ':');
    if (parts.count < 2) return;
    words_add(&launch->mounts, arena, parts.items[1]);
    words_add(&launch->mounts, arena, parts.items[0].data[0] == '/' ? parts.items[0] : BYTES_EMPTY);
}

/* Handles "type=bind,source=/a,target=/b". */
static void add_mount(struct launch *launch, struct arena *arena, const char *mount)
{
    const char *source = "", *target = "";
    struct words fields = host_split(arena, bytes_from_string(mount), ',');
    for (size_t i = 0; i < fields.count; i++) {
        struct words pair = host_split(arena, fields.items[i], '=');
        if (pair.count != 2) continue;
        if (comma_list_has("source,src", word_string(&pair, 0))) source = word_string(&pair, 1);
        if (comma_list_has("target,destination,dst", word_string(&pair, 0))) target = word_string(&pair, 1);
    }
    add_volume(launch, arena, arena_printf(arena, "%s:%s", source, target));
}

/* Handles `docker run [OPTIONS] IMAGE [PROGRAM] ARGUMENTS`. */
static bool take_container(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char switches[] = "--rm,-d,--detach,-i,-t,-it,--privileged,--replace,--init,--read-only";
    size_t at = 2;
    if (command->count < 3 || strcmp(word_string(command, 1), "run") != 0) return false;

    for (; at < command->count && word_string(command, at)[0] == '-'; at++) {
        const char *option = word_string(command, at), *value = strchr(option, '=');
        if (comma_list_has(switches, option)) continue;
        /* An option followed by another option takes no value. A negative number is a value, though. */
        const char *next = at + 1 < command->count ? word_string(command, at + 1) : "";
        if (value == NULL && next[0] == '-' && !isdigit((unsigned char)next[1])) continue;
        if (value == NULL && ++at == command->count) return false;
        value = value != NULL ? value + 1 : word_string(command, at);
        if (string_starts_with(option, "-v") || string_starts_with(option, "--volume"))
            add_volume(launch, arena, value);
        else if (string_starts_with(option, "--mount"))
            add_mount(launch, arena, value);
        else if (string_starts_with(option, "--env-file"))
            words_add(&launch->variable_files, arena, bytes_from_string(value));
        else if (string_starts_with(option, "-e") || string_starts_with(option, "--env"))
            words_add(&launch->variables, arena, bytes_from_string(value));
    }

    if (at == command->count) return false;
    bool names_program = at + 1 < command->count && word_string(command, at + 1)[0] != '-';
    launch->is_contained = true;
    launch->arguments = words_after(command, at + names_program);
    return host_is_server(word_string(command, at + names_program));
}

static bool take_simple_command(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char wrappers[] = "exec,env,nice,ionice,chrt,taskset,numactl,nohup";
    bool is_wrapped = false;

    for (size_t i = 0; i < command->count; i++) {
        const char *word = word_string(command, i);
        struct words rest = {command->items + i, command->count - i};
        if (word[0] != '-' && strchr(word, '=') != NULL) {
            words_add(&launch->variables, arena, command->items[i]);
        } else if (i == 0 && rest.count > 1 && (strcmp(word, ".") == 0 || strcmp(word, "source") == 0)) {
            words_add(&launch->variable_files, arena, rest.items[1]);
            return false;
        } else if (host_is_server(word)) {
            launch->arguments = words_after(command, i);
            return true;
        } else if (comma_list_has("docker,podman,nerdctl", path_base_name(word))) {
            return take_container(launch, arena, &rest);
        } else if (comma_list_has(wrappers, path_base_name(word)) || strcmp(word, "export") == 0) {
            is_wrapped = true;
        } else if (!is_wrapped) {
            return false;
        }
    }
    return false;
}

bool launch_take_command(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char shells[] = "sh,bash,dash,ash";
    if (command->count < 3 || !comma_list_has(shells, path_base_name(word_string(command, 0))))
        return take_simple_command(launch, arena, command);

    struct words script = {0};
    host_split_command(arena, word_string(command, command->count - 1), SYNTAX_SHELL, &launch->variables,
                       &script);
    for (size_t start = 0, end = 0; end < script.count; start = ++end) {
        while (end < script.count && strcmp(word_string(&script, end), ";") != 0) end++;
        if (take_simple_command(launch, arena, &(struct words){script.items + start, end - start}))
            return true;
    }
    return false;
}
