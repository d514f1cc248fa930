#include "shell/base/completions.h"

#include "api/keys.h"
#include "api/message.h"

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

/* ---- the next word of a command ---- */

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
    if (next.value_of != NULL) return next;

    if (bytes_starts_with(typed, BYTES_LITERAL("-")))
        next.flags = flags;
    else if (command_of(&path)->children != NULL)
        next.child_of = command_of(&path);
    else
        next.kind = kind_of_next_word(command_of(&path), flags, &rest, &next.operands);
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
        completions_add(completions, segment);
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
