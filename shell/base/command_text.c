#include "shell/base/command_text.h"

#include "base/arena_text.h"
#include "base/secret.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "shell/base/line.h"

/* ---- flags ---- */

/* Whether this flag's value holds a secret, judged by the flag's name. Values of other flags may be keys, and
 * are never masked. */
static bool has_secret(const char *option, struct arena *arena)
{
    const char *const sample = "name:word word";
    return strcmp(secret_mask_word(arena, option, sample), sample) != 0;
}

/* Whether `name` is --user or --password, perhaps with a prefix such as "dest-", and the password flag must
 * stay in the text. That is so if the user's name has a colon: without a password flag, the colon would be
 * read as the start of a password. */
static bool must_keep_password_flag(const struct flag_set *flags, const char *name, struct arena *arena)
{
    const char *dash = strrchr(name, '-');
    int size = dash != NULL ? (int)(dash + 1 - name) : 0;
    const struct flag_value *user = flag_find(flags, arena_printf(arena, "%.*suser", size, name)),
                            *password = flag_find(flags, arena_printf(arena, "%.*spassword", size, name));
    return user != NULL && password != NULL && (user->flag->name == name || password->flag->name == name) &&
           password->string[0] != 0 && strchr(user->string, ':') != NULL;
}

/* Returns a flag's value with its secret removed or masked, or NULL if the flag is to be left out
 * entirely. */
static const char *without_secret(const struct flag_set *flags, const struct flag_value *value,
                                  const char *option, struct arena *arena)
{
    const char *masked = secret_mask_word(arena, option, value->string);
    if (must_keep_password_flag(flags, value->flag->name, arena)) return masked;
    if (strcmp(masked, SECRET_MASK) == 0) return NULL;

    const struct bytes text = bytes_from_string(masked);
    return bytes_ends_with(text, BYTES_LITERAL(":" SECRET_MASK))
               ? arena_string(arena, bytes_before(text, ':'))
               : masked;
}

/* Writes a list as comma-separated values. Its items are endpoints and paths; a login within a URL is
 * masked. */
static void append_list(struct buf *out, const struct flag_value *value, struct arena *arena)
{
    for (size_t i = 0; i < value->list_size; i++) {
        const char *item = secret_mask_word(arena, "", value->list[i]);
        const char *quote = item[0] == 0 || strpbrk(item, ",\"") != NULL ? "\"" : "";
        buf_printf(out, "%s%s", i > 0 ? "," : "", quote);
        for (; *item != 0; item++) {
            if (*item == '"') buf_append_byte(out, '"');
            buf_append_byte(out, (uint8_t)*item);
        }
        buf_append_string(out, quote);
    }
}

const char *command_text_flag(const struct flag_set *flags, const struct flag_value *value,
                              struct arena *arena)
{
    const char *option = arena_printf(arena, "--%s", value->flag->name);
    if (value->flag->type == FLAG_BOOL && value->boolean) return option;
    if (value->flag->type == FLAG_STRING && has_secret(option, arena)) {
        const char *rest = without_secret(flags, value, option, arena);
        return rest != NULL ? arena_printf(arena, "%s=%s", option, rest) : NULL;
    }

    struct buf word = {0};
    buf_printf(&word, "%s=", option);
    if (value->flag->type == FLAG_STRINGS)
        append_list(&word, value, arena);
    else
        flag_value_text(&word, value);
    return arena_take_text(arena, &word);
}

/* ---- positional words ---- */

struct bytes command_text_word(const struct invocation *line, size_t index, struct arena *arena)
{
    const struct words *words = &line->words;
    /* Cut the password off a NAME:PASSWORD word. Test the command's own properties and not the line's traits:
     * if a flag adds this property, the secret is in that flag. */
    if ((line->command->properties & COMMAND_TAKES_SECRETS) != 0)
        return bytes_before(words->items[index], ':');
    if ((invocation_traits(line).properties & COMMAND_NEEDS_TERMINAL) == 0) return words->items[index];

    /* The line may run a program, whose arguments can hold any secret, so mask what looks like one. */
    const char *word = word_string(words, index);
    const char *masked = secret_mask_word(arena, index > 0 ? word_string(words, index - 1) : "", word);
    return strcmp(masked, word) == 0 ? words->items[index] : bytes_from_string(masked);
}

static bool is_like_flag(const char *word)
{
    return word[0] == '-' && word[1] != 0;
}

size_t command_text_separator(const struct invocation *line)
{
    /* There may be fewer words than followed "--", because operand.h may have moved one of them to a flag. */
    size_t count = 0, separated = line->flags.separated.count;
    size_t own = line->words.count > separated ? line->words.count - separated : 0;
    while (count < own && !is_like_flag(word_string(&line->words, count))) count++;
    return count;
}

/* ---- the whole line ---- */

static void append_word(struct buf *out, struct bytes word, enum command_reader reader, struct arena *arena)
{
    const char *for_bash = arena_shell_word(arena, arena_string(arena, word));
    buf_append_byte(out, ' ');
    if (reader == COMMAND_FOR_BASH || bytes_equal(bytes_from_string(for_bash), word))
        buf_append_string(out, for_bash);
    else
        line_quote_literal(out, word);
}

void command_text_append(struct buf *out, const struct invocation *line, enum command_reader reader)
{
    struct arena *arena = arena_new();
    const struct flag_set *flags = &line->flags;
    size_t separator = command_text_separator(line);
    if (reader == COMMAND_FOR_BASH) buf_printf(out, "%s ", line->route.steps[0]->name);
    buf_append_string(out, line->path);

    for (size_t i = 0; i < separator; i++) append_word(out, command_text_word(line, i, arena), reader, arena);
    for (size_t i = 0; i < flags->count; i++) {
        const char *word =
            flags->values[i].changed ? command_text_flag(flags, &flags->values[i], arena) : NULL;
        if (word != NULL) append_word(out, bytes_from_string(word), reader, arena);
    }
    if (flags->has_separator || separator < line->words.count) buf_append_string(out, " --");
    for (size_t i = separator; i < line->words.count; i++)
        append_word(out, command_text_word(line, i, arena), reader, arena);
    arena_free(arena);
}
