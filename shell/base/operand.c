#include "shell/base/operand.h"

#include "base/text.h"

#include <sys/stat.h>

struct words operand_prepare(const struct command *command, const struct words *words, struct arena *arena)
{
    if (command->operand != OPERAND_PREFIX_WORD) return *words;
    const struct bytes option = BYTES_LITERAL("--prefix=");
    struct words prepared = {0};
    bool are_options = true, truth;
    for (size_t i = 0; i < words->count; i++) {
        struct bytes word = words->items[i];
        are_options = are_options && !bytes_equal(word, BYTES_LITERAL("--"));
        const char *value =
            are_options && bytes_starts_with(word, option) ? word_string(words, i) + option.size : "";
        /* An empty value stays a mistake: it may come from an unset variable, and would mean all keys. */
        if (value[0] != 0 && value[0] != '-' && !text_parse_bool(value, &truth, NULL)) {
            words_add(&prepared, arena, BYTES_LITERAL("--prefix"));
            word = bytes_skip(word, option.size);
        }
        words_add(&prepared, arena, word);
    }
    return prepared;
}

/* Makes words of the values of a flag, if the line has it. A flag that is no list has a meaning of its own, as
 * `log --from INDEX` has, so it only takes the place of a missing word. */
static void move_to_words(struct invocation *line, const char *flag, const char *before)
{
    struct arena *arena = line->flags.arena;
    struct flag_value *value = flag_find(&line->flags, flag);
    if (value == NULL || !value->changed) return;

    for (size_t i = 0; i < value->list_size; i++)
        words_add(&line->words, arena,
                  bytes_from_string(arena_printf(arena, "%s%s", before, value->list[i])));
    if (value->flag->type == FLAG_STRING && line->words.count == 0) {
        words_add(&line->words, arena, bytes_from_string(value->string));
        value->string = value->flag->initial;
        value->changed = false;
    }
}

/* If the line lacks the flag, the last word that names a directory becomes its value. */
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

static const char *settle_data_directory(struct invocation *line)
{
    const struct flag_value *from = flag_find(&line->flags, "from");
    struct flag_value *directory = flag_find(&line->flags, "data-dir");
    if (from->list_size + directory->changed > 1) return "name only one data directory";
    if (from->list_size == 1) (void)flag_set_assign(&line->flags, directory, from->list[0], NULL);
    move_to_flag(line, "data-dir");
    return NULL;
}

const char *operand_settle(struct invocation *line)
{
    switch (line->command->operand) {
    case OPERAND_NONE:
    case OPERAND_PREFIX_WORD:
        break;
    case OPERAND_PREFIX_TARGET:
        if (flag_changed(&line->flags, "prefix") && flag_find(&line->flags, "prefix")->list_size != 1)
            return "--prefix takes one prefix; write one that has a comma as prefix:KEY";
        move_to_words(line, "prefix", "prefix:");
        break;
    case OPERAND_SOURCE_WORD:
        move_to_words(line, "data-dir", "");
        move_to_words(line, "from", "");
        break;
    case OPERAND_SOURCE_FROM:
        move_to_flag(line, "from");
        break;
    case OPERAND_SOURCE_DATA_DIR:
        return settle_data_directory(line);
    }
    return NULL;
}
