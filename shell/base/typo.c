#include "shell/base/typo.h"

#include "base/array.h"
#include "base/text.h"
#include "shell/base/advice.h"

#include <ctype.h>

/* The kind of ASCII character that another character may be mistaken for. */
enum lookalike { LOOKALIKE_NONE, LOOKALIKE_DASH, LOOKALIKE_QUOTE, LOOKALIKE_BLANK, LOOKALIKE_PUNCTUATION };

/* Unicode characters that resemble ASCII punctuation. The first matching row wins. */
static const struct {
    uint32_t first, last;
    enum lookalike lookalike;
} lookalikes[] = {
    {0x2010, 0x2015, LOOKALIKE_DASH},        {0x2212, 0x2212, LOOKALIKE_DASH},
    {0x2e3a, 0x2e3b, LOOKALIKE_DASH},        {0xfe58, 0xfe58, LOOKALIKE_DASH},
    {0xfe63, 0xfe63, LOOKALIKE_DASH},        {0xff0d, 0xff0d, LOOKALIKE_DASH},
    {0x2018, 0x201f, LOOKALIKE_QUOTE},       {0x00ab, 0x00ab, LOOKALIKE_QUOTE},
    {0x00bb, 0x00bb, LOOKALIKE_QUOTE},       {0x00b4, 0x00b4, LOOKALIKE_QUOTE},
    {0x2032, 0x2033, LOOKALIKE_QUOTE},       {0x2039, 0x203a, LOOKALIKE_QUOTE},
    {0xff02, 0xff02, LOOKALIKE_QUOTE},       {0xff07, 0xff07, LOOKALIKE_QUOTE},
    {0x00a0, 0x00a0, LOOKALIKE_BLANK},       {0x00ad, 0x00ad, LOOKALIKE_BLANK},
    {0x2000, 0x200b, LOOKALIKE_BLANK},       {0x200e, 0x200f, LOOKALIKE_BLANK},
    {0x2028, 0x202f, LOOKALIKE_BLANK},       {0x205f, 0x2060, LOOKALIKE_BLANK},
    {0x3000, 0x3000, LOOKALIKE_BLANK},       {0xfeff, 0xfeff, LOOKALIKE_BLANK},
    {0x00a1, 0x00bf, LOOKALIKE_PUNCTUATION}, {0x2000, 0x2bff, LOOKALIKE_PUNCTUATION},
    {0x3001, 0x303f, LOOKALIKE_PUNCTUATION}, {0xff01, 0xff20, LOOKALIKE_PUNCTUATION},
    {0xfffd, 0xfffd, LOOKALIKE_PUNCTUATION},
};

struct character {
    enum lookalike lookalike;
    uint32_t code_point;
    size_t size; /* in bytes; 0 at the end of the word */
};

static struct character character_at(struct bytes word, size_t at)
{
    struct character character = {LOOKALIKE_NONE, 0, 0};
    if (at >= word.size) return character;
    character.size = text_utf8_decode(bytes_skip(word, at), &character.code_point);
    if (character.size == 0) return (struct character){LOOKALIKE_NONE, word.data[at], 1};
    for (size_t i = 0; character.code_point >= 0x80 && i < ARRAY_COUNT(lookalikes); i++)
        if (character.code_point >= lookalikes[i].first && character.code_point <= lookalikes[i].last)
            return (struct character){lookalikes[i].lookalike, character.code_point, character.size};
    return character;
}

bool typo_begins_with_quote(struct bytes word)
{
    return character_at(word, 0).lookalike == LOOKALIKE_QUOTE;
}

static struct bytes without_dashes(struct bytes word)
{
    for (struct character first = character_at(word, 0);
         first.lookalike == LOOKALIKE_DASH || first.code_point == '-'; first = character_at(word, 0))
        word = bytes_skip(word, first.size);
    return word;
}

/* Returns the option that the word resembles, ignoring its dashes and up to `distance` typos; or NULL. */
static const char *option_like(struct bytes word, const struct flag_set *flags, size_t distance,
                               struct arena *arena)
{
    struct bytes name = bytes_before(without_dashes(word), '=');
    bool has_dash = name.data != word.data;
    for (size_t i = 0; flags != NULL && i < flags->count; i++) {
        const struct flag *flag = flags->values[i].flag;
        if (!has_dash && flags->values[i].inherited) continue;
        if (command_distance(flag->name, name) <= distance) return arena_printf(arena, "--%s", flag->name);
        if (has_dash && name.size == 1 && name.data[0] == (uint8_t)flag->shorthand)
            return arena_printf(arena, "-%c", flag->shorthand);
    }
    return NULL;
}

const char *typo_in_value(struct bytes word, const struct flag_set *flags, struct arena *arena)
{
    const char *option =
        character_at(word, 0).lookalike == LOOKALIKE_DASH ? option_like(word, flags, 0, arena) : NULL;
    if (option == NULL) return NULL;
    return arena_printf(arena, "this is a typographic dash; did you mean %s?", option);
}

const char *typo_in_whitespace(struct bytes word, struct arena *arena)
{
    struct character character = character_at(word, 0);
    for (size_t at = 0; character.size > 0; at += character.size, character = character_at(word, at))
        if (character.lookalike == LOOKALIKE_BLANK)
            return arena_printf(arena,
                                "this word contains an invisible character (U+%04X): retype it, or quote it "
                                "if that is intended",
                                (unsigned)character.code_point);
    return NULL;
}

const char *typo_in_word(struct bytes word, const struct flag_set *flags, struct arena *arena)
{
    const char *typo = typo_in_value(word, flags, arena);
    if (typo != NULL) return typo;
    struct character character = character_at(word, 0);
    if (character.lookalike == LOOKALIKE_DASH)
        return "this is a typographic dash: use - or --, or quote the word if it is intended";
    if (character.lookalike == LOOKALIKE_QUOTE)
        return "this is a typographic quote: use \" or ', or put those around the word if it is intended";
    return typo_in_whitespace(word, arena);
}

const char *typo_in_range_end(struct bytes key, struct bytes word, const struct flag_set *flags,
                              struct arena *arena)
{
    /* Accept a range end that matches the key up to its last byte, as in `prefix1 prefix5` or `order
     * order0`. */
    if (word.size > 2 && bytes_starts_with(key, bytes_of(word.data, word.size - 1))) return NULL;
    static const char *const comments[] = {"#", "//", "/*", "(", "%", "<"};
    const char *option = option_like(word, flags, word.size >= 5 ? 1 : 0, arena), *likely = NULL;
    if (option != NULL) likely = arena_printf(arena, "did you mean %s?", option);
    for (size_t i = 0; i < ARRAY_COUNT(comments); i++)
        if (bytes_starts_with(word, bytes_from_string(comments[i])) &&
            !bytes_starts_with(key, bytes_from_string(comments[i])))
            likely = "a comment starts with # and a space.";
    struct character first = character_at(word, 0);
    bool is_sign =
        first.size > 0 && (first.code_point <= ' ' || strchr("-*`\\=,.:!?&", word.data[0]) != NULL);
    bool begins_alike = first.code_point == character_at(key, 0).code_point;
    if (likely == NULL && !begins_alike && (first.lookalike != LOOKALIKE_NONE || (is_sign && word.size <= 2)))
        likely = "it does not look like a key.";
    return likely;
}

/* Whether the word is a customary upper bound for all keys, such as z, zzz or ~. */
static bool is_customary_upper_bound(struct bytes word)
{
    struct character first = character_at(word, 0);
    if (first.code_point == 'z' || first.code_point == 'Z')
        return word.size == 1 || word.data[1] == word.data[0];
    return first.code_point == 0 || (first.code_point > 'z' && first.size == 1 && word.size <= 3);
}

/* Whether the word leaves the key's first directory only by its last character, or not at all, as apq and app0 do for
 * app/mode. */
static bool stays_near_directory(struct bytes key, struct bytes word)
{
    struct bytes stem = bytes_of(word.data, word.size - 1), directory = bytes_before(key, '/');
    if (directory.size == 0 || stem.size == 0) return false;
    return bytes_starts_with(key, stem) || bytes_starts_with(word, directory);
}

/* Returns why the word is unlikely to end a deletion that begins at `key`, or NULL. */
static const char *doubt_deletion_end(struct bytes key, struct bytes word, const struct flag_set *flags,
                                      struct arena *arena)
{
    if (is_customary_upper_bound(word) || bytes_equal(word, key)) return NULL;
    const char *likely = typo_in_range_end(key, word, flags, arena);
    if (likely != NULL) return likely;
    if (word_is_listed("true false", word, true)) return "an option takes it after =, as in --prev-kv=true.";
    if (key.size == 0) return NULL;
    if (bytes_compare(word, key) < 0)
        return "it sorts before the key, so nothing would be deleted. To delete two keys, use two del "
               "commands.";
    uint8_t start = key.data[0], end = word.data[0];
    struct character first = character_at(word, 0);
    /* A single character is a plausible range end, as in "/app/ 0". But after a full path such as /count, it
     * is more likely a value typed by mistake. */
    bool is_path = bytes_contains_byte(key, '/');
    bool is_bound = word.size == 1 && (!is_path || key.data[key.size - 1] == '/');
    bool leaves_paths = is_path && !bytes_contains_byte(word, '/') && !stays_near_directory(key, word);
    if (is_bound || (start == end && !leaves_paths)) return NULL;
    bool leaves_ascii = start < 0x80 && first.size > 1 && word.size > first.size;
    if (!leaves_paths && !leaves_ascii && (start >= 0x80 || !ispunct(start))) return NULL;
    return "it sorts far after the key. del takes no value, and a key with a space needs quotes.";
}

const char *typo_in_deletion_end(struct bytes key, struct bytes word, const struct flag_set *flags,
                                 struct arena *arena)
{
    const char *doubt = doubt_deletion_end(key, word, flags, arena);
    if (doubt == NULL) return NULL;
    return arena_printf(arena,
                        "the second word would be the end of a range; %s If a range is intended, add --range",
                        doubt);
}

bool typo_is_command(struct bytes line)
{
    struct bytes name = bytes_before(bytes_before(line, ' '), '\t');
    /* Only these commands are recognised without arguments. Any other single word could be a password. */
    if (word_is_listed("txn defrag ls exit quit undo \\q \\undo", name, false)) return true;
    if (name.size == line.size) return false;
    for (size_t i = 0; command_root.children[i] != NULL; i++)
        if (word_is_listed(command_root.children[i]->name, name, true)) return true;
    return word_is_listed("etcdctl $ #", name, false) || line.data[0] == '\\' ||
           bytes_find(name, BYTES_LITERAL("=$(")) != NULL;
}
