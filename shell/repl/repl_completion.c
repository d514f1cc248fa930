/* Tab in the interactive shell: determines the kind of the current word and passes the candidates to
 * readline, quoted as they must be typed. */
#include "shell/repl/repl_internal.h"

#include "base/arena_text.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/text.h"
#include "shell/script/highlight.h"
#include "shell/txn/completion.h"

#include <stdlib.h>
#include <string.h>

#include <readline/readline.h>

#define WORD_BREAKS " \t\n"

static struct repl *completing_repl;

static void offer_children(struct completions *completions, const struct command *command)
{
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++)
        completions_add_string(completions, command->children[i]->name);
}

static void offer_flags(struct completions *completions, const struct flag_set *flags)
{
    for (size_t i = 0; i < flags->count; i++)
        completions_add_string(completions,
                               arena_printf(completions->arena, "--%s", flags->values[i].flag->name));
}

/* Adds the candidates for the next word of a command, which begins with `typed`. Returns WORD_FILE if readline should
 * complete file names. */
static enum word_kind offer_for_command(struct completions *completions, const struct words *words,
                                        struct bytes typed)
{
    struct next_word next = completions_next_word(words, typed, completions->arena);
    if (next.value_of == NULL && completions_value_offset(typed) > 0) return WORD_TEXT;
    if (next.value_of != NULL) completions_add_choices(completions, next.value_of->choices);
    if (next.flags != NULL) offer_flags(completions, next.flags);
    if (next.child_of != NULL) offer_children(completions, next.child_of);
    if (next.kind == WORD_COMMAND) {
        struct command_path path;
        struct words rest;
        struct bytes unknown;
        struct words names = {words->items + 1, words->count - 1};
        if (command_find(&command_root, &names, completions->arena, &path, &rest, &unknown))
            offer_children(completions, command_of(&path));
    }
    repl_add_names(completing_repl, completions, &next);
    return next.kind;
}

static enum word_kind offer_for_meta(struct completions *completions, const struct words *words)
{
    bool has_operand = words->count > 1 && strcmp(word_string(words, words->count - 1), "-l") != 0;
    enum word_kind kind = !has_operand ? repl_meta_argument_kind(word_string(words, 0)) : WORD_TEXT;
    if (kind == WORD_TEXT) completions_add_choices(completions, repl_meta_choices(word_string(words, 0)));
    repl_add_names(completing_repl, completions, &(struct next_word){.kind = kind});
    return kind;
}

static enum word_kind offer(struct completions *completions, const struct words *words, struct bytes typed)
{
    if (words->count > 0 && (word_string(words, 0)[0] == '\\' || strcmp(word_string(words, 0), "ls") == 0))
        return offer_for_meta(completions, words);
    if (words->count > 0) return offer_for_command(completions, words, typed);
    if (completions->typed.size > 0 && completions->typed.data[0] == '\\')
        for (size_t i = 0; repl_meta_name(i) != NULL; i++)
            completions_add_string(completions, repl_meta_name(i));
    else
        offer_children(completions, &command_root);
    return WORD_TEXT;
}

/* ---- Converting words to and from readline ---- */

/* The partial word without quotes and escapes. */
static struct bytes decode(const char *text, char quote, struct arena *arena)
{
    struct bytes raw = bytes_from_string(text);
    if (quote != '"' || strchr(text, '\\') == NULL) return raw;
    const char *literal = arena_printf(arena, "\"%s\"", text);
    struct buf value = {0};
    struct bytes decoded = raw;
    if (text_go_unquote(bytes_from_string(literal), &value) > 0)
        decoded = arena_copy(arena, buf_bytes(&value));
    buf_deinit(&value);
    return decoded;
}

/* Returns the word, quoted as it must be typed. If `goes_on`, the word may be continued, so its closing quote
 * is left out. */
static char *encode(struct bytes word, char quote, bool goes_on)
{
    struct buf text = {0};
    if (word.size == 0) return mem_strdup("");
    line_quote_word(&text, word, quote);
    bool was_quoted = quote == 0 && text.size > 1 && text.data[0] == '"' && word.size + 1 < text.size;
    if (goes_on && was_quoted) text.size--;
    char *copy = mem_strdup(buf_string(&text));
    buf_deinit(&text);
    return copy;
}

static char *escaped_copy(struct bytes word)
{
    struct buf text = {0};
    escape_text(&text, word);
    char *copy = mem_strdup(buf_string(&text));
    buf_deinit(&text);
    return copy;
}

/* Returns a candidate as it must be typed, with the further words that go with it. */
static const char *phrase_of(const struct completions *completions, size_t index, char quote)
{
    const struct completion_extras *extras = &completions->extras[index];
    struct buf text = {0};
    if (extras->before != NULL && quote == 0) buf_append_string(&text, extras->before);
    line_quote_word(&text, completions->words[index], quote);
    if (quote != 0) buf_append_byte(&text, (uint8_t)quote);
    if (extras->after != NULL) buf_append_string(&text, extras->after);
    return arena_take_text(completions->arena, &text);
}

/* Returns a candidate as the list shows it. */
static char *entry_of(const struct completions *completions, size_t index)
{
    const char *note = completions->extras[index].note;
    if (note == NULL) return escaped_copy(completions->words[index]);
    return escaped_copy(bytes_from_string(
        arena_printf(completions->arena, "%s (%s)", phrase_of(completions, index, 0), note)));
}

/* Builds readline's array of matches: element 0 is the text to insert, and the other elements are the
 * candidates to list. */
static char **matches_of(const struct completions *completions, char quote)
{
    if (completions->count == 0) return NULL;
    char **matches = mem_zalloc(completions->count + 3, sizeof(*matches));
    bool is_object = completions->count == 1 && completions->extras[0].note != NULL;
    bool is_folder =
        completions->count == 1 && !is_object && bytes_ends_with(completions->common, BYTES_LITERAL("/"));
    matches[0] = is_object ? mem_strdup(phrase_of(completions, 0, quote))
                           : encode(completions->common, quote, completions->count > 1 || is_folder);
    rl_completion_append_character = is_folder ? '\0' : ' ';
    rl_completion_suppress_quote = is_folder || is_object;
    if (completions->count == 1) return matches;
    for (size_t i = 0; i < completions->count; i++) matches[1 + i] = entry_of(completions, i);
    if (completions->is_cut)
        matches[1 + completions->count] = mem_strdup(completing_repl->utf8 ? "…and more" : "~and more");
    return matches;
}

/* Returns the word in readline's line that ends at `end`, whatever its quotes. */
static struct bytes text_before(size_t end)
{
    size_t start = end;
    while (start > 0 && strchr(WORD_BREAKS, rl_line_buffer[start - 1]) == NULL) start--;
    return bytes_of(rl_line_buffer + start, end - start);
}

/* Makes readline take the value in --flag=VALUE for a word, so that it is completed as after `--flag `. */
static char *choose_word_breaks(void)
{
    static char with_sign[] = WORD_BREAKS "=";
    return completions_value_offset(text_before((size_t)rl_point)) > 0 ? with_sign : NULL;
}

static char **complete(const char *text, int start, int end)
{
    (void)end;
    struct arena *arena = arena_new();
    struct completions *completions = arena_alloc(arena, sizeof(*completions));
    struct words words;
    bool in_file;
    char quote = (char)rl_completion_quote_character;
    size_t before = (size_t)start - (quote != 0 && start > 0 ? 1 : 0);
    completions_init(completions, arena, decode(text, quote, arena));
    struct bytes option = text_before(before);
    if (completions_value_offset(option) == 0) option = BYTES_EMPTY;
    bool completes =
        line_words_before(bytes_of(rl_line_buffer, before - option.size), arena, &words, &in_file);
    struct bytes typed = option.size > 0 ? option : completions->typed;
    /* If the value has a sign of its own, readline has passed only the text after that. */
    bool is_whole_value = option.size == completions_value_offset(option);
    enum word_kind kind = !completes || in_file ? WORD_FILE
                          : is_whole_value      ? offer(completions, &words, typed)
                                                : WORD_TEXT;
    char **matches = matches_of(completions, quote);
    /* readline lists neither a single candidate, whose note would be lost, nor why there is none. */
    const char *remark = completions->count == 0   ? completions->gap
                         : completions->count == 1 ? completions->extras[0].note
                                                   : NULL;
    if (remark != NULL) {
        char *shown = escaped_copy(bytes_from_string(remark));
        rl_clear_visible_line();
        repl_say(completing_repl, "(%s)\n", shown);
        rl_forced_update_display();
        free(shown);
    }
    /* readline completes file names itself. */
    rl_attempted_completion_over = kind != WORD_FILE;
    arena_free(arena);
    return matches;
}

/* ---- Completion inside `txn if ... end`, where words also end at parentheses and operators ---- */

static void complete_item(enum line_part_name part, size_t start)
{
    struct txn_completion *completion =
        txn_completion_new(part, bytes_of(rl_line_buffer + start, (size_t)rl_point - start));
    struct arena *arena = arena_new();
    int64_t deadline = client_now() + REPL_TAB_TIMEOUT;
    for (struct shell_read read; txn_completion_next_read(completion, repl_access(completing_repl), &read);) {
        const ProtobufCMessage *response = NULL;
        client_error_free(repl_read_for_tab(completing_repl, &read, deadline, arena, &response));
        txn_completion_handle_response(completion, response);
    }
    struct buf completed = {0}, choices = {0};
    txn_completion_finish(completion, &completed, &choices);
    rl_delete_text((int)start, rl_point);
    rl_point = (int)start;
    rl_insert_text(buf_string(&completed));
    if (choices.size > 0) {
        rl_clear_visible_line();
        repl_say(completing_repl, "%s\n", buf_string(&choices));
        rl_forced_update_display();
    }
    buf_deinit(&completed);
    buf_deinit(&choices);
    arena_free(arena);
    txn_completion_free(completion);
}

static int on_tab(int count, int key)
{
    struct coloured text = {0};
    if (completing_repl->statement != NULL)
        coloured_add(&text, COLOUR_PLAIN, buf_bytes(completing_repl->statement));
    size_t earlier = text.text.size;
    coloured_add(&text, COLOUR_PLAIN, bytes_of(rl_line_buffer, (size_t)rl_point));
    struct highlight_end end = highlight_statements(&text);
    coloured_deinit(&text);
    if (end.part == LINE_PARTS || end.item < earlier) return rl_complete(count, key);
    complete_item(end.part, end.item - earlier);
    return 0;
}

void repl_completion_install(struct repl *repl)
{
    completing_repl = repl;
    rl_attempted_completion_function = complete;
    rl_bind_key('\t', on_tab);
    rl_completer_word_break_characters = WORD_BREAKS;
    rl_completion_word_break_hook = choose_word_breaks;
    rl_completer_quote_characters = "\"'";
    rl_filename_quote_characters = " \t\n\"'\\|<>;&{[";
    rl_ignore_completion_duplicates = 1;
    /* One Tab lists the candidates. The user's inputrc can override this. */
    rl_variable_bind("show-all-if-ambiguous", "on");
    /* Turn off readline's paging and its question before long lists: the list never exceeds a screen. */
    rl_variable_bind("page-completions", "off");
    rl_completion_query_items = 0;
}
