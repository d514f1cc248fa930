#include "shell/repl/repl_bash.h"

#include "base/arena_text.h"
#include "base/secret.h"
#include "shell/base/advice.h"
#include "shell/base/command_text.h"
#include "shell/base/environment.h"
#include "shell/commands/kv_request.h"

#include <inttypes.h>

struct bash_line {
    const struct shell *shell;
    const struct invocation *invocation;
    unsigned properties;
    struct arena *arena;
    struct buf unset; /* the -u options for env(1), which unset variables that would conflict with a flag */
    struct buf words;
};

static void append_word(struct buf *out, const char *word)
{
    buf_append_byte(out, ' ');
    shell_word_append(out, word);
}

/* ---- Flags ---- */

static const char *text_of(const struct flag_value *value, struct arena *arena)
{
    if (value->flag->type == FLAG_STRINGS) return arena_join(arena, value->list, value->list_size, ",");
    struct buf text = {0};
    flag_value_text(&text, value);
    return arena_take_text(arena, &text);
}

static void add_flag(struct bash_line *line, const struct flag_set *flags, const struct flag_value *value)
{
    const char *word = command_text_flag(flags, value, line->arena);
    if (word == NULL) return;
    append_word(&line->words, word);

    const char *variable = environment_name(value->flag, line->arena);
    if (value->inherited && environment_get(line->shell->environment, variable) != NULL)
        buf_printf(&line->unset, " -u %s", variable);
}

/* Whether the bash line must repeat the session's option `name`. If the session has a context, --context
 * replaces the other connection options. */
static bool needs_option(const struct bash_line *line, const char *name)
{
    const struct flag_set *own = &line->invocation->flags;
    struct bytes word = bytes_from_string(name);
    if (flag_find(own, name) == NULL || !flag_find(own, name)->inherited || flag_changed(own, name))
        return false;
    if (word_is_listed("write-out hex", word, false)) return true;
    if ((line->properties & COMMAND_IS_LOCAL) != 0 || flag_changed(own, "context")) return false;

    bool has_context = flag_string(&line->shell->session_flags, "context")[0] != 0;
    if (flag_changed(own, "from") && flag_find(own, "from")->inherited) return false;
    if (has_context && !flag_changed(own, "endpoints")) return word_is_listed("context user", word, false);
    return !word_is_listed("context local", word, false);
}

static void add_session_options(struct bash_line *line)
{
    const struct flag_set *session = &line->shell->session_flags;
    const struct flag_set usual = command_root_flags(&command_root, line->arena);
    for (const struct flag *flag = command_global_flags; flag->name != NULL; flag++) {
        const struct flag_value *value = flag_find(session, flag->name);
        const char *initial = text_of(flag_find(&usual, flag->name), line->arena);
        if (strcmp(text_of(value, line->arena), initial) != 0 && needs_option(line, flag->name))
            add_flag(line, session, value);
    }
}

/* ---- Words ---- */

static const char *positional_word(const struct bash_line *line, size_t index)
{
    const struct command *command = line->invocation->command;
    const char *word = arena_string(line->arena, command_text_word(line->invocation, index, line->arena));
    int64_t seconds;
    /* Convert a TTL such as 1h to seconds, because one-shot commands do not accept units. */
    if (index < COMMAND_WORDS_MAX && command->takes[index] == WORD_TTL && kv_parse_ttl(word, &seconds))
        return arena_printf(line->arena, "%" PRId64, seconds);
    return word;
}

static void add_command(struct bash_line *line)
{
    const struct invocation *invocation = line->invocation;
    const struct flag_set *flags = &invocation->flags;
    buf_printf(&line->words, " %s", invocation->path);
    for (size_t i = 0; i < flags->count; i++)
        if (flags->values[i].changed) add_flag(line, flags, &flags->values[i]);

    size_t separator = command_text_separator(invocation);
    for (size_t i = 0; i < invocation->words.count; i++) {
        if (i == separator) append_word(&line->words, "--");
        append_word(&line->words, positional_word(line, i));
    }
}

/* ---- Input and output ---- */

static void append_input(struct buf *out, struct bytes input, struct arena *arena)
{
    if (input.data[input.size - 1] != '\n') {
        buf_append_string(out, "printf %s");
        append_word(out, arena_string(arena, input));
    } else {
        buf_append_string(out, "printf '%s\\n'");
        for (size_t size; input.size > 0; input = bytes_skip(input, size + 1)) {
            size = (size_t)(bytes_find_byte(input, '\n') - input.data);
            append_word(out, arena_string(arena, bytes_of(input.data, size)));
        }
    }
    buf_append_string(out, " | ");
}

static void append_redirections(struct buf *out, const struct line_statement *statement)
{
    if (statement->input_file != NULL) {
        buf_append_string(out, " <");
        append_word(out, statement->input_file);
    }
    if (statement->output_file != NULL) {
        buf_append_string(out, statement->appends ? " >>" : " >");
        append_word(out, statement->output_file);
    }
    if (statement->program != NULL) {
        buf_append_string(out, " | ");
        secret_mask_text(out, bytes_trim(bytes_from_string(statement->program), WHITE_SPACE));
    }
}

/* ---- The whole line ---- */

static bool has_zero_byte(struct bytes text)
{
    return text.size > 0 && bytes_find_byte(text, 0) != NULL;
}

static bool can_be_written(const struct bash_line *line, struct bytes input)
{
    const struct invocation *invocation = line->invocation;
    for (size_t i = 0; i < invocation->words.count; i++)
        if (has_zero_byte(invocation->words.items[i])) return false;

    /* Refuse a command that takes secrets and has extra arguments: one of them may be a misplaced
     * password. */
    bool may_leak = (line->properties & COMMAND_TAKES_SECRETS) != 0 &&
                    invocation->words.count > command_words_most(invocation->command);
    return !may_leak && !has_zero_byte(input) && (line->properties & COMMAND_NEEDS_JOURNAL) == 0;
}

bool repl_bash_append(struct buf *out, const struct shell *shell, const struct line_statement *statement,
                      struct bytes input)
{
    struct invocation invocation;
    struct bash_line line = {.shell = shell, .invocation = &invocation, .arena = arena_new()};
    bool is_written = command_parse(&statement->words, line.arena, &invocation);
    if (is_written) {
        line.properties = invocation_traits(&invocation).properties;
        is_written = can_be_written(&line, input);
    }

    if (is_written) {
        add_session_options(&line);
        add_command(&line);
        if (input.size > 0 && (line.properties & COMMAND_TAKES_SECRETS) == 0)
            append_input(out, input, line.arena);
        if (line.unset.size > 0) buf_printf(out, "env%s ", buf_string(&line.unset));
        buf_printf(out, "etcdctl%s", buf_string(&line.words));
        append_redirections(out, statement);
    }

    buf_deinit(&line.unset);
    buf_deinit(&line.words);
    arena_free(line.arena);
    return is_written;
}
