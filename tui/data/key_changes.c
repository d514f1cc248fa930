#include "tui/data/key_changes.h"

#include "api/message.h"
#include "base/arena.h"
#include "base/array.h"
#include "base/number.h"
#include "tools/triage/units.h"

#include <stdlib.h>

enum { PAGE_KEYS = 2000, REQUESTS_MAX = 4 };

/* ---- Rows ---- */

void key_changes_drop_unwanted(struct key_changes *changes)
{
    size_t kept = 0;
    for (size_t i = 0; i < changes->count; i++) {
        struct key_change *change = &changes->items[i];
        if (change->is_wanted) {
            change->is_wanted = false;
            changes->items[kept++] = *change;
        } else {
            buf_deinit(&change->path);
            buf_deinit(&change->resume);
            arena_free(change->arena);
        }
    }
    changes->count = kept;
}

void key_changes_reset(struct key_changes *changes, int64_t revision)
{
    for (size_t i = 0; i < changes->count; i++) changes->items[i].is_wanted = false;
    key_changes_drop_unwanted(changes);
    changes->revision = revision;
}

void key_changes_deinit(struct key_changes *changes)
{
    key_changes_reset(changes, 0);
    free(changes->items);
    buf_deinit(&changes->range_end);
}

void key_changes_refresh(struct key_changes *changes)
{
    for (size_t i = 0; i < changes->count; i++) {
        changes->items[i].is_due = true;
        changes->items[i].id = 0;
        changes->items[i].newer_count = 0;
        buf_clear(&changes->items[i].resume);
    }
}

static struct key_change *find(const struct key_changes *changes, struct bytes path, bool is_prefix)
{
    for (size_t i = 0; i < changes->count; i++)
        if (changes->items[i].is_prefix == is_prefix && bytes_equal(buf_bytes(&changes->items[i].path), path))
            return &changes->items[i];
    return NULL;
}

const struct key_change *key_changes_find(const struct key_changes *changes, struct bytes path,
                                          bool is_prefix)
{
    return find(changes, path, is_prefix);
}

void key_changes_want(struct key_changes *changes, struct bytes path, bool is_prefix)
{
    struct key_change *change = find(changes, path, is_prefix);
    if (change == NULL) {
        ARRAY_RESERVE(changes->items, changes->capacity, changes->count + 1);
        change = &changes->items[changes->count++];
        *change = (struct key_change){.is_prefix = is_prefix, .is_due = true};
        buf_append_bytes(&change->path, path);
    }
    change->is_wanted = true;
}

/* ---- Words ---- */

static void write_key(const struct key_change_counts *counts, struct buf *out)
{
    if (counts->changed > 0)
        buf_printf(out, "changed at rev %s", units_grouped(counts->last_revision).text);
    else if (counts->added > 0)
        buf_append_string(out, "created again");
    else if (counts->unchanged == 0)
        buf_append_string(out, "deleted");
}

static void write_prefix(const struct key_change_counts *counts, int64_t count_then, struct buf *out)
{
    int64_t deleted = count_then - counts->changed - counts->unchanged - counts->recreated;
    if (deleted > 0 && deleted == count_then && counts->added == 0) {
        buf_append_string(out, "all deleted");
        return;
    }

    const struct {
        int64_t count;
        const char *word;
    } parts[] = {{counts->added, "added"},
                 {counts->changed, "changed"},
                 {counts->recreated, "created again"},
                 {deleted, "deleted"}};
    size_t start = out->size;
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        if (parts[i].count > 0)
            buf_printf(out, "%s%s %s", out->size > start ? ", " : "", units_grouped(parts[i].count).text,
                       parts[i].word);
}

void key_change_write(const struct key_change *change, int64_t count_then, struct buf *out)
{
    if (change->state == KEY_CHANGE_TOO_MANY)
        buf_append_string(out, "too many to compare");
    else if (change->state != KEY_CHANGE_KNOWN || (change->is_prefix && count_then < 0))
        buf_append_string(out, "?");
    else if (change->is_prefix)
        write_prefix(&change->counts, count_then, out);
    else
        write_key(&change->counts, out);
}

/* ---- Requests ---- */

/* Finds the next range of the listing that the user may read. Returns false if there is none. */
static bool find_readable(struct key_changes *changes, const struct access *access,
                          const struct key_change *change, struct access_range *part)
{
    buf_clear(&changes->range_end);
    if (change->is_prefix) key_request_prefix_end(buf_bytes(&change->path), &changes->range_end);
    return access_first_readable(access, buf_bytes(&change->resume), buf_bytes(&changes->range_end), part);
}

static void begin_listing(struct key_change *change)
{
    change->counted = (struct key_change_counts){0};
    buf_append_bytes(&change->resume, buf_bytes(&change->path));
    if (change->resume.size == 0) buf_append_byte(&change->resume, 0); /* the smallest key */
}

static void end_listing(struct key_change *change, int state)
{
    change->state = state;
    change->counts = change->counted;
    change->is_due = false;
}

static struct key_request request_newer_keys(struct key_changes *changes, struct key_change *change)
{
    buf_clear(&changes->range_end);
    buf_append_bytes(&changes->range_end, change->newer[change->newer_count - 1]);
    buf_append_byte(&changes->range_end, 0);
    change->id = ++changes->next_id;
    return (struct key_request){.id = change->id,
                                .kind = KEY_REQUEST_LIST,
                                .key = change->newer[0],
                                .range_end = buf_bytes(&changes->range_end),
                                .limit = PAGE_KEYS,
                                .revision = changes->revision};
}

bool key_changes_next(struct key_changes *changes, const struct access *access, struct key_request *request)
{
    size_t in_flight = 0;
    for (size_t i = 0; i < changes->count; i++) in_flight += changes->items[i].id != 0;

    for (size_t i = 0; i < changes->count && in_flight < REQUESTS_MAX; i++) {
        struct key_change *change = &changes->items[i];
        struct access_range part;
        if (!change->is_due || change->id != 0) continue;
        if (change->newer_count > 0) {
            *request = request_newer_keys(changes, change);
            return true;
        }
        if (change->resume.size == 0) begin_listing(change);
        if (!find_readable(changes, access, change, &part)) {
            end_listing(change, KEY_CHANGE_KNOWN);
            continue;
        }
        change->id = ++changes->next_id;
        *request = (struct key_request){.id = change->id,
                                        .kind = KEY_REQUEST_LIST,
                                        .key = part.key,
                                        .range_end = part.end,
                                        .limit = PAGE_KEYS};
        return true;
    }
    return false;
}

static void count_key(struct key_change_counts *counts, const Mvccpb__KeyValue *kv, int64_t revision)
{
    if (kv->create_revision > revision)
        counts->added++;
    else if (kv->mod_revision > revision)
        counts->changed++;
    else
        counts->unchanged++;
    counts->last_revision = max_int64(counts->last_revision, kv->mod_revision);
}

/* Moves the listing past an answer. Returns false if it has ended. */
static bool advance(struct key_changes *changes, const struct access *access, struct key_change *change,
                    const struct key_answer *answer)
{
    struct access_range part;
    if (answer->more && answer->kv_count > 0) {
        buf_clear(&change->resume);
        buf_append_bytes(&change->resume, message_bytes(answer->kvs[answer->kv_count - 1]->key));
        buf_append_byte(&change->resume, 0);
        return true;
    }

    if (!change->is_prefix || !find_readable(changes, access, change, &part)) return false;
    if (!access_next_readable(access, buf_bytes(&changes->range_end), &part)) return false;
    buf_clear(&change->resume);
    buf_append_bytes(&change->resume, part.key);
    return true;
}

static void collect_newer_keys(struct key_change *change, const struct key_answer *answer, int64_t revision)
{
    arena_free(change->arena);
    change->arena = arena_new();
    change->newer = arena_alloc(change->arena, answer->kv_count * sizeof(*change->newer));
    for (size_t i = 0; i < answer->kv_count; i++)
        if (answer->kvs[i]->create_revision > revision)
            change->newer[change->newer_count++] =
                arena_copy(change->arena, message_bytes(answer->kvs[i]->key));
}

/* Takes a page of the past. If that cannot be read any more, the newer keys count as added. */
static void count_recreated(struct key_change *change, const struct key_answer *answer)
{
    for (size_t i = 0; i < answer->kv_count; i++) {
        struct bytes old = message_bytes(answer->kvs[i]->key);
        for (; change->newer_count > 0 && bytes_compare(change->newer[0], old) <= 0; change->newer_count--) {
            bool existed = bytes_equal(*change->newer++, old);
            change->counted.added -= existed;
            change->counted.recreated += existed;
        }
    }
    if (!answer->more || answer->kv_count == 0) change->newer_count = 0;
    if (change->newer_count == 0 && !change->has_more) end_listing(change, KEY_CHANGE_KNOWN);
}

void key_changes_answer(struct key_changes *changes, const struct access *access,
                        const struct key_answer *answer)
{
    size_t at = 0;
    while (at < changes->count && changes->items[at].id != answer->id) at++;
    if (at == changes->count) return;

    struct key_change *change = &changes->items[at];
    struct key_change_counts *counted = &change->counted;
    change->id = 0;
    if (change->newer_count > 0) {
        count_recreated(change, answer);
        return;
    }

    int64_t total =
        counted->added + counted->recreated + counted->changed + counted->unchanged + answer->count;
    for (size_t i = 0; i < answer->kv_count; i++) count_key(counted, answer->kvs[i], changes->revision);

    if (answer->error != NULL || total > KEY_CHANGES_KEYS_MAX) {
        end_listing(change, answer->error != NULL ? KEY_CHANGE_FAILED : KEY_CHANGE_TOO_MANY);
        return;
    }

    change->has_more = advance(changes, access, change, answer);
    if (change->is_prefix) collect_newer_keys(change, answer, changes->revision);
    if (change->newer_count == 0 && !change->has_more) end_listing(change, KEY_CHANGE_KNOWN);
}
