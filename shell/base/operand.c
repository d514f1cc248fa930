#include "shell/base/operand.h"

#include "base/arena_text.h"
#include "fs/path_list.h"

#include <sys/stat.h>

/* ---- Converting the spellings of a key prefix ---- */

/* Whether `words` already parse as a complete command, with all its arguments. Then `--prefix=1` sets the
 * boolean flag, and does not name the key "1". */
static bool is_complete_command(const struct invocation *line, const struct words *words)
{
    struct flag_set flags;
    struct words operands;
    struct buf reason = {0};
    command_flags(&line->route, line->flags.arena, true, &flags);
    bool is_parsed = flag_set_parse(&flags, words, &operands, &reason) == FLAG_PARSED;
    buf_deinit(&reason);
    return is_parsed && operands.count > 0 && operands.count >= command_words_least(line->command);
}

/* Returns KEY if the word is --prefix=KEY, and otherwise an empty string. So a bare --prefix= is not
 * converted and stays an error: it may come from an unset variable, and would mean all keys. */
static struct bytes joined_prefix(struct bytes word)
{
    const struct bytes option = BYTES_LITERAL("--prefix=");
    return bytes_starts_with(word, option) ? bytes_skip(word, option.size) : BYTES_EMPTY;
}

static bool is_operand(struct bytes word)
{
    return word.size > 0 && word.data[0] != '-';
}

/* convert_to_prefix_switch and convert_to_prefix_target convert the words at `index`, append the result to `out`, and return how many words
 * they consumed. convert_to_prefix_switch turns --prefix=KEY into --prefix KEY; convert_to_prefix_target turns both into prefix:KEY. */
static size_t convert_to_prefix_switch(const struct words *words, size_t index, struct words *out,
                                       struct arena *arena)
{
    struct bytes key = joined_prefix(words->items[index]);
    bool is_key = is_operand(key) && !bytes_equal(key, BYTES_LITERAL("true")) &&
                  !bytes_equal(key, BYTES_LITERAL("false"));
    if (is_key) words_add(out, arena, BYTES_LITERAL("--prefix"));
    words_add(out, arena, is_key ? key : words->items[index]);
    return 1;
}

static size_t convert_to_prefix_target(const struct words *words, size_t index, struct words *out,
                                       struct arena *arena)
{
    struct bytes word = words->items[index];
    bool is_apart = bytes_equal(word, BYTES_LITERAL("--prefix")) && index + 1 < words->count &&
                    is_operand(words->items[index + 1]);
    struct bytes key = is_apart ? words->items[index + 1] : joined_prefix(word);

    struct buf target = {0};
    buf_append_string(&target, "prefix:");
    buf_append_bytes(&target, key);
    words_add(out, arena, key.size > 0 ? buf_bytes(&target) : word);
    buf_deinit(&target);
    return is_apart ? 2 : 1;
}

struct words operand_prepare(const struct invocation *line, const struct words *words)
{
    bool is_target = line->command->operand == OPERAND_PREFIX_TARGET;
    if (!is_target && (line->command->operand != OPERAND_PREFIX_WORD || is_complete_command(line, words)))
        return *words;

    struct arena *arena = line->flags.arena;
    struct words prepared = {0};
    size_t i = 0;
    while (i < words->count && !bytes_equal(words->items[i], BYTES_LITERAL("--")))
        i += (is_target ? convert_to_prefix_target : convert_to_prefix_switch)(words, i, &prepared, arena);
    while (i < words->count) words_add(&prepared, arena, words->items[i++]);
    return prepared;
}

/* ---- Converting the spellings of a data source ---- */

/* Returns the paths in a list flag. The list is joined and split again, because the flag parser has split it
 * at every comma, even inside a file name. */
static struct path_list paths_in(const struct flag_value *value, struct arena *arena)
{
    const char *list = arena_join(arena, (const char *const *)value->list, value->list_size, ",");
    return path_list_split(fs_real(), list, arena);
}

/* Resets a flag whose value has been moved elsewhere, so that the command line names its source only once
 * when it is turned back into text (command_text.h). */
static void reset_flag(struct flag_value *value)
{
    value->string = value->flag->initial;
    value->list_size = 0;
    value->changed = false;
}

/* Turns the values of `flag`, if it was given, into positional arguments. A plain string flag can also have
 * another meaning, as in `log --from INDEX`, so it is moved only if the command has no argument yet. */
static void move_to_words(struct invocation *line, const char *flag)
{
    struct arena *arena = line->flags.arena;
    struct flag_value *value = flag_find(&line->flags, flag);
    if (value == NULL || !value->changed) return;

    const struct path_list list = paths_in(value, arena);
    for (size_t i = 0; i < list.count; i++) words_add(&line->words, arena, bytes_from_string(list.paths[i]));
    if (value->flag->type == FLAG_STRING) {
        if (line->words.count > 0) return;
        words_add(&line->words, arena, bytes_from_string(value->string));
    }
    reset_flag(value);
}

/* If `flag` was not given, makes the last positional argument that names a directory its value. */
static void move_to_flag(struct invocation *line, const char *flag)
{
    struct words *words = &line->words;
    struct flag_value *value = flag_find(&line->flags, flag);
    for (size_t i = words->count; i-- > 0 && !value->changed;) {
        struct stat status;
        if (stat(word_string(words, i), &status) != 0 || !S_ISDIR(status.st_mode)) continue;
        if (flag_set_assign(&line->flags, value, word_string(words, i), NULL))
            memmove(&words->items[i], &words->items[i + 1], (--words->count - i) * sizeof(words->items[0]));
    }
}

/* Moves a directory given with --from or as an argument to --data-dir. Returns an error message if it is
 * ambiguous which directory the command should change. */
static const char *move_to_data_dir_flag(struct invocation *line)
{
    const char *const mistake = "name only one data directory";
    const struct path_list from = paths_in(flag_find(&line->flags, "from"), line->flags.arena);
    struct flag_value *directory = flag_find(&line->flags, "data-dir");
    if (from.count + directory->changed > 1) return mistake;
    reset_flag(flag_find(&line->flags, "from"));
    if (directory->changed) return NULL;

    if (from.count == 1) (void)flag_set_assign(&line->flags, directory, from.paths[0], NULL);
    move_to_flag(line, "data-dir");
    return directory->changed && line->words.count > command_words_most(line->command) ? mistake : NULL;
}

const char *operand_normalize(struct invocation *line)
{
    switch (line->command->operand) {
    case OPERAND_NONE:
    case OPERAND_PREFIX_WORD:
        break;
    case OPERAND_PREFIX_TARGET: /* operand_prepare has converted each --prefix that had a key */
        return flag_changed(&line->flags, "prefix") ? "--prefix needs a key after it, such as --prefix /app/"
                                                    : NULL;
    case OPERAND_SOURCE_WORD:
        move_to_words(line, "data-dir");
        move_to_words(line, "from");
        break;
    case OPERAND_SOURCE_FROM:
        move_to_flag(line, "from");
        break;
    case OPERAND_SOURCE_DATA_DIR:
        return move_to_data_dir_flag(line);
    }
    return NULL;
}
