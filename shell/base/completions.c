#include "shell/base/completions.h"

#include "api/keys.h"
#include "api/message.h"

enum { PAGE = 64 };

static size_t shared_size(struct bytes a, struct bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) size++;
    return size;
}

void completions_init(struct completions *completions, struct arena *arena, struct bytes typed)
{
    *completions = (struct completions){.arena = arena, .typed = typed, .from = typed};
}

void completions_add(struct completions *completions, struct bytes word)
{
    if (!bytes_starts_with(word, completions->typed)) return;
    if (completions->count == COMPLETIONS_MAX) {
        completions->is_cut = true;
        return;
    }
    struct bytes copy = bytes_of(arena_string(completions->arena, word), word.size);
    completions->words[completions->count++] = copy;
    completions->common =
        completions->count == 1 ? copy : bytes_of(copy.data, shared_size(completions->common, copy));
}

/* ---- Keys ---- */

/* The key up to the first slash after the typed text, or all of it. */
static struct bytes segment_of(const struct completions *completions, struct bytes key)
{
    size_t typed = completions->typed.size;
    const uint8_t *slash = key.size <= typed ? NULL : memchr(key.data + typed, '/', key.size - typed);
    /* A leading slash does not end a segment. */
    while (slash != NULL && slash == key.data && key.size > 1) slash = memchr(slash + 1, '/', key.size - 1);
    return slash == NULL ? key : bytes_of(key.data, (size_t)(slash - key.data) + 1);
}

static bool ends_in_slash(struct bytes word)
{
    return word.size > 0 && word.data[word.size - 1] == '/';
}

/* Where the search continues: after everything below the segment, or after this one key. */
static struct bytes behind(struct completions *completions, struct bytes segment)
{
    if (ends_in_slash(segment) && segment.size > completions->typed.size)
        return key_prefix_end(segment, completions->arena);
    /* The next possible key is this one followed by a zero byte. */
    return bytes_of(arena_string(completions->arena, segment), segment.size + 1);
}

bool completions_want_keys(struct completions *completions, Etcdserverpb__RangeRequest *request)
{
    if (completions->has_all_keys ||
        (completions->is_cut && completions->common.size <= completions->typed.size))
        return false;
    /* After a cut, the first key beyond the common beginning shows how much of it the rest shares. */
    struct bytes from =
        completions->is_cut ? key_prefix_end(completions->common, completions->arena) : completions->from;
    *request = (Etcdserverpb__RangeRequest)ETCDSERVERPB__RANGE_REQUEST__INIT;
    request->key = message_binary(from.size > 0 ? from : KEY_OPEN_END);
    request->range_end = message_binary(key_prefix_end(completions->typed, completions->arena));
    request->keys_only = true;
    request->serializable = true;
    request->limit = completions->is_cut ? 1 : PAGE;
    return true;
}

static void add_segments(struct completions *completions, const Etcdserverpb__RangeResponse *page)
{
    for (size_t i = 0; i < page->n_kvs && completions->count < COMPLETIONS_MAX; i++) {
        struct bytes segment = segment_of(completions, message_bytes(page->kvs[i]->key));
        if (completions->count > 0 && bytes_equal(segment, completions->words[completions->count - 1]))
            continue;
        completions_add(completions, segment);
        completions->from = behind(completions, segment);
    }
    completions->is_cut = completions->count == COMPLETIONS_MAX;
    completions->has_all_keys = !completions->is_cut && !(page->more && page->n_kvs > 0);
}

void completions_take_keys(struct completions *completions, const Etcdserverpb__RangeResponse *page)
{
    if (page == NULL) {
        completions->is_cut = completions->count > 0;
        completions->common = completions->typed;
        completions->has_all_keys = true;
    } else if (!completions->is_cut) {
        add_segments(completions, page);
    } else {
        size_t shared = page->n_kvs == 0 ? completions->common.size
                                         : shared_size(completions->common, message_bytes(page->kvs[0]->key));
        completions->has_all_keys = shared == completions->common.size;
        completions->common.size = shared;
    }
}
