#include "shell/base/completions.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"

enum { KEYS_PER_PAGE = 64 };

void completions_init(struct completions *completions, struct arena *arena, struct bytes typed)
{
    *completions = (struct completions){.arena = arena, .typed = typed, .from = typed};
}

struct completion_extras *completions_add(struct completions *completions, struct bytes word)
{
    if (!bytes_starts_with(word, completions->typed)) return NULL;
    if (completions->count == COMPLETIONS_MAX) {
        completions->is_cut = true;
        completions->common.size = bytes_common_prefix(completions->common, word);
        return NULL;
    }
    struct bytes copy = bytes_of(arena_string(completions->arena, word), word.size);
    completions->words[completions->count++] = copy;
    completions->common =
        completions->count == 1 ? copy : bytes_of(copy.data, bytes_common_prefix(completions->common, copy));
    return &completions->extras[completions->count - 1];
}

void completions_add_choices(struct completions *completions, const char *choices)
{
    for (struct bytes rest = choices != NULL ? bytes_from_string(choices) : BYTES_EMPTY; rest.size > 0;)
        completions_add(completions, bytes_split(&rest, ' '));
}

/* ---- the next word of a command ---- */

size_t completions_value_offset(struct bytes word)
{
    const uint8_t *sign = bytes_starts_with(word, BYTES_LITERAL("--")) ? bytes_find_byte(word, '=') : NULL;
    return sign != NULL ? (size_t)(sign - word.data) + 1 : 0;
}

/* The flag whose value is being typed in the same word, as in `--flag=va`. */
static const struct flag *flag_with_value(const struct flag_set *flags, struct bytes typed)
{
    if (completions_value_offset(typed) == 0) return NULL;
    const struct flag_value *value =
        flag_find(flags, arena_string(flags->arena, bytes_before(bytes_skip(typed, 2), '=')));
    return value != NULL ? value->flag : NULL;
}

static enum word_kind kind_of_value(const struct flag *flag)
{
    static const struct {
        const char *name;
        enum word_kind kind;
    } kinds[] = {{"lease", WORD_LEASE},
                 {"user", WORD_USER},
                 {"cert", WORD_FILE},
                 {"key", WORD_FILE},
                 {"cacert", WORD_FILE}};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        if (strcmp(kinds[i].name, flag->name) == 0) return kinds[i].kind;
    return WORD_TEXT;
}

/* The flag whose value is being typed, because the previous word is `--flag` or `-f`. */
static const struct flag *flag_awaiting_value(const struct flag_set *flags, const struct words *words)
{
    if (words->count == 0) return NULL;
    const char *last = word_string(words, words->count - 1);
    const struct flag_value *value = NULL;
    if (last[0] == '-' && last[1] == '-')
        value = flag_find(flags, last + 2);
    else if (last[0] == '-' && last[1] != 0 && last[2] == 0)
        value = flag_find_shorthand(flags, last[1]);
    return value != NULL && value->flag->type != FLAG_BOOL ? value->flag : NULL;
}

static enum word_kind kind_of_next_word(const struct command *command, struct flag_set *flags,
                                        const struct words *rest, struct words *operands)
{
    struct buf reason = {0};
    enum flag_outcome outcome = flag_set_parse(flags, rest, operands, &reason);
    buf_deinit(&reason);
    return outcome == FLAG_PARSED && operands->count < COMMAND_WORDS_MAX ? command->takes[operands->count]
                                                                         : WORD_TEXT;
}

static bool is_set(const struct flag_set *flags, const char *name)
{
    const struct flag_value *value = flag_find(flags, name);
    return value != NULL && value->boolean;
}

/* Returns the command's own flags if one of them fits, so that the many global ones do not hide it; else `all`. */
static const struct flag_set *flags_to_offer(const struct command_path *path, const struct flag_set *all,
                                             struct bytes typed)
{
    struct flag_set *own = arena_alloc(all->arena, sizeof(*own));
    command_flags(path, all->arena, false, own);
    for (size_t i = 0; path->depth > 1 && i < own->count; i++) {
        const char *option = arena_printf(all->arena, "--%s", own->values[i].flag->name);
        if (strcmp(option, "--help") != 0 && bytes_starts_with(bytes_from_string(option), typed)) return own;
    }
    return all;
}

struct next_word completions_next_word(const struct words *before, struct bytes typed, struct arena *arena)
{
    struct next_word next = {.kind = WORD_TEXT};
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    if (!command_find(&command_root, before, arena, &path, &rest, &unknown)) return next;

    struct flag_set *flags = arena_alloc(arena, sizeof(*flags));
    command_flags(&path, arena, true, flags);
    next.value_of = flag_awaiting_value(flags, before);
    if (next.value_of == NULL) next.value_of = flag_with_value(flags, typed);

    if (next.value_of != NULL)
        next.kind = kind_of_value(next.value_of);
    else if (bytes_starts_with(typed, BYTES_LITERAL("-")))
        next.flags = flags_to_offer(&path, flags, typed);
    else if (command_of(&path)->children != NULL)
        next.child_of = command_of(&path);
    else
        next.kind = kind_of_next_word(command_of(&path), flags, &rest, &next.operands);

    size_t index = next.operands.count;
    next.follows_key =
        index > 0 && index < COMMAND_WORDS_MAX && command_of(&path)->takes[index - 1] == WORD_KEY;
    next.ends_range = next.follows_key && index == command_of(&path)->range_end;
    if (next.ends_range && (is_set(flags, "prefix") || is_set(flags, "from-key"))) next.kind = WORD_TEXT;
    if (next.kind != WORD_TEXT) next.given = flags;
    return next;
}

enum word_kind completions_wider_kind(enum word_kind kind)
{
    if (kind == WORD_LEARNER || kind == WORD_VOTER) return WORD_MEMBER;
    if (kind == WORD_HELD_ROLE) return WORD_ROLE;
    return kind == WORD_GRANT ? WORD_KEY : kind;
}

/* ---- completing keys ---- */

/* The key up to the first slash after the typed text, or all of it. */
static struct bytes segment_of(const struct completions *completions, struct bytes key)
{
    size_t typed = completions->typed.size;
    const uint8_t *slash = key.size <= typed ? NULL : memchr(key.data + typed, '/', key.size - typed);
    /* A leading slash does not end a segment. */
    while (slash != NULL && slash == key.data && key.size > 1) slash = memchr(slash + 1, '/', key.size - 1);
    return slash == NULL ? key : bytes_of(key.data, (size_t)(slash - key.data) + 1);
}

/* Returns the key at which the search continues. It skips all keys under a segment that ends in a slash, and
 * otherwise just the one key. */
static struct bytes key_after(struct completions *completions, struct bytes segment)
{
    if (bytes_ends_with(segment, BYTES_LITERAL("/")) && segment.size > completions->typed.size)
        return key_prefix_end(segment, completions->arena);
    /* The next possible key is this one followed by a zero byte. */
    return bytes_of(arena_string(completions->arena, segment), segment.size + 1);
}

void completions_narrow_keys(struct completions *completions, const struct next_word *next)
{
    if (next->kind != WORD_KEY || !next->follows_key) return;
    struct bytes before = next->operands.items[next->operands.count - 1];
    bool is_folder = bytes_ends_with(before, BYTES_LITERAL("/"));
    if (!is_folder) completions->taken = arena_copy(completions->arena, before);

    struct bytes after = bytes_of(arena_string(completions->arena, before), before.size + 1);
    if (next->ends_range && bytes_compare(completions->from, after) < 0) completions->from = after;
}

bool completions_want_keys(struct completions *completions, const struct access *access,
                           Etcdserverpb__RangeRequest *request)
{
    static const struct access unlimited;
    if (completions->has_all_keys ||
        (completions->is_cut && completions->common.size <= completions->typed.size))
        return false;
    /* Once the list is full, only the common prefix is still needed. The first key beyond that prefix shortens it. */
    struct bytes from =
        completions->is_cut ? key_prefix_end(completions->common, completions->arena) : completions->from;
    if (bytes_compare(from, completions->searched) < 0) from = completions->searched;
    struct access_range part;
    completions->has_all_keys =
        !access_first_readable(access != NULL ? access : &unlimited, from,
                               key_prefix_end(completions->typed, completions->arena), &part);
    if (completions->has_all_keys) return false;

    completions->part_end = arena_copy(completions->arena, part.end);
    *request = (Etcdserverpb__RangeRequest)ETCDSERVERPB__RANGE_REQUEST__INIT;
    request->key = message_binary(arena_copy(completions->arena, part.key));
    request->range_end = message_binary(completions->part_end);
    request->keys_only = true;
    request->serializable = true;
    request->limit = completions->is_cut ? 1 : KEYS_PER_PAGE;
    return true;
}

static void add_segments(struct completions *completions, const Etcdserverpb__RangeResponse *page)
{
    for (size_t i = 0; i < page->n_kvs && completions->count < COMPLETIONS_MAX; i++) {
        struct bytes segment = segment_of(completions, message_bytes(page->kvs[i]->key));
        if (completions->count > 0 && bytes_equal(segment, completions->words[completions->count - 1]))
            continue;
        if (!bytes_equal(segment, completions->taken)) completions_add(completions, segment);
        completions->from = key_after(completions, segment);
    }
    completions->is_cut = completions->count == COMPLETIONS_MAX;
    if (completions->is_cut || (page->more && page->n_kvs > 0)) return;

    /* Continue in the next readable range, unless the last segment reaches into it. */
    completions->has_all_keys = key_is_open_end(completions->part_end);
    if (bytes_compare(completions->from, completions->part_end) < 0)
        completions->from = completions->part_end;
}

void completions_add_page(struct completions *completions, const Etcdserverpb__RangeResponse *page)
{
    if (page == NULL) {
        completions->is_cut = completions->count > 0;
        completions->common = completions->typed;
        completions->has_all_keys = true;
    } else if (!completions->is_cut) {
        add_segments(completions, page);
    } else if (page->n_kvs == 0) {
        completions->searched = completions->part_end;
        completions->has_all_keys = key_is_open_end(completions->part_end);
    } else {
        size_t shared = bytes_common_prefix(completions->common, message_bytes(page->kvs[0]->key));
        completions->has_all_keys = shared == completions->common.size;
        completions->common.size = shared;
    }
}
