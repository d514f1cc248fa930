#include "archive/write/backlog.h"

#include <assert.h>

enum { CAPACITY_KEPT = BACKLOG_SIZE_MAX / 4 }; /* in bytes; an emptied buffer that is larger is freed */

void backlog_deinit(struct backlog *backlog)
{
    buf_deinit(&backlog->bytes);
}

void backlog_begin_at(struct backlog *backlog, const struct changes_mark *mark)
{
    const struct changes_mark start = *mark;
    buf_deinit(&backlog->bytes);
    *backlog = (struct backlog){.from = start, .to = {start.position, .time = start.time}};
}

void backlog_add_operation(struct backlog *backlog, const struct changes_operation *operation)
{
    if (backlog->bytes.size + operation->value.size > BACKLOG_SIZE_MAX) backlog->is_dropping = true;
    if (!backlog->is_dropping) changes_add_operation(&backlog->bytes, operation);
}

void backlog_end_entry(struct backlog *backlog, const struct changes_entry *entry)
{
    bool makes_revision = entry->position.revision > backlog->to.position.revision;
    backlog->to = (struct changes_mark){entry->position, .time = entry->time};
    if (backlog->is_dropping) backlog_begin_at(backlog, &backlog->to);
    if (backlog->bytes.size > backlog->tail) changes_end_entry(&backlog->bytes, entry);
    if (makes_revision) backlog->since_revision = 0;
    if (makes_revision || backlog->since_revision > 0)
        backlog->since_revision += (uint32_t)(backlog->bytes.size - backlog->tail);
    backlog->tail = backlog->bytes.size;
}

static struct bytes entries_of(const struct backlog *backlog)
{
    assert(backlog->head <= backlog->tail && backlog->tail <= backlog->bytes.size);
    return backlog_size(backlog) == 0 ? BYTES_EMPTY
                                      : bytes_of(backlog->bytes.data + backlog->head, backlog_size(backlog));
}

/* If `backlog` is empty, swaps buffers instead of copying, because the node's thread is blocked meanwhile. */
void backlog_take(struct backlog *backlog, struct backlog *newer)
{
    assert(backlog != newer && newer->head == 0);
    assert(backlog->tail == backlog->bytes.size); /* only `newer` may have an unfinished entry */
    if (changes_compare(backlog->to.position, newer->from.position) != 0 ||
        backlog_size(backlog) + backlog_size(newer) > BACKLOG_SIZE_MAX)
        backlog_begin_at(backlog, &newer->from);
    if (backlog->tail + backlog_size(newer) > BACKLOG_SIZE_MAX) backlog_release(backlog);

    size_t unneeded = backlog->is_holding ? 0 : backlog->head;
    if (newer->since_revision > 0 || backlog->since_revision > backlog->tail - unneeded)
        backlog->since_revision = newer->since_revision;
    else if (backlog->since_revision > 0)
        backlog->since_revision += (uint32_t)backlog_size(newer);
    if (backlog->tail > unneeded) {
        buf_consume(&backlog->bytes, unneeded);
        buf_append_bytes(&backlog->bytes, entries_of(newer));
        buf_consume(&newer->bytes, newer->tail);
    } else if (newer->tail > 0) {
        struct buf spare = backlog->bytes;
        if (spare.capacity > CAPACITY_KEPT) buf_deinit(&spare);
        buf_clear(&spare);
        buf_append(&spare, newer->bytes.data + newer->tail, newer->bytes.size - newer->tail);
        backlog->bytes = newer->bytes;
        backlog->bytes.size = newer->tail;
        newer->bytes = spare;
    } else {
        buf_clear(&backlog->bytes);
    }

    backlog->head -= unneeded;
    backlog->tail = backlog->bytes.size;
    backlog->to = newer->from = newer->to;
    newer->tail = newer->since_revision = 0;
}

/* Returns the oldest entries, up to a raft index or a size, and sets *mark to the state after them. */
static struct bytes first_entries(const struct backlog *backlog, uint64_t index, size_t size,
                                  struct changes_mark *mark)
{
    struct bytes all = entries_of(backlog), rest = all, row_key = BYTES_EMPTY, row_value = BYTES_EMPTY;
    size_t taken = 0;
    *mark = backlog->from;
    for (struct changes_entry entry;
         taken < size && changes_next_entry(&rest, &entry) && entry.position.index <= index;) {
        taken = all.size - rest.size;
        mark->position = entry.position;
        mark->time = entry.time;
        if (entry.last_row_key.size == 0) continue;
        row_key = entry.last_row_key;
        row_value = entry.last_row_value;
    }
    if (row_key.size > 0) mark->digest = changes_digest(row_key, row_value);
    return bytes_of(all.data, taken);
}

enum backlog_fit backlog_fit(struct backlog *backlog, const struct changes_mark *tail, bool drops)
{
    struct changes_position position = tail->position;
    struct changes_mark mark;
    if (changes_compare(position, backlog->to.position) > 0) return BACKLOG_ENDS_BEFORE_TAIL;
    if (changes_is_partial(position) || changes_compare(position, backlog->from.position) < 0)
        return BACKLOG_STARTS_AFTER_TAIL;
    if (position.index < backlog->from.position.index || position.index > backlog->to.position.index)
        return BACKLOG_DIFFERS;
    struct bytes entries = first_entries(backlog, position.index, SIZE_MAX, &mark);
    if (mark.position.revision != position.revision || changes_digests_differ(mark.digest, tail->digest))
        return BACKLOG_DIFFERS;
    mark.position = position;
    if (mark.digest == 0) mark.digest = tail->digest;
    if (drops) backlog_drop(backlog, entries, &mark);
    return BACKLOG_FITS;
}

/* Avoids parsing the entries in the usual case that all of them fit into `size`. */
struct bytes backlog_peek(const struct backlog *backlog, size_t size, struct changes_mark *mark)
{
    assert(size > 0);
    struct bytes all = entries_of(backlog);
    struct changes_entry entry;
    if (all.size > size) {
        struct bytes first = first_entries(backlog, UINT64_MAX, size, mark);
        if (first.size < all.size) return first;
    }
    *mark = (struct changes_mark){backlog->to.position, backlog->to.time, .digest = backlog->from.digest};
    if (backlog->since_revision == 0 || backlog->since_revision > all.size) return all;
    struct bytes last = bytes_of(all.data + all.size - backlog->since_revision, backlog->since_revision);
    mark->digest =
        changes_next_entry(&last, &entry) ? changes_digest(entry.last_row_key, entry.last_row_value) : 0;
    return all;
}

void backlog_drop(struct backlog *backlog, struct bytes entries, const struct changes_mark *mark)
{
    assert(entries.size <= backlog_size(backlog));
    assert(entries.size == 0 || entries.data == backlog->bytes.data + backlog->head);
    backlog->head += entries.size;
    backlog->from = *mark;
}

void backlog_hold(struct backlog *backlog)
{
    if (backlog->is_holding) return;

    if (backlog->head > 0) buf_consume(&backlog->bytes, backlog->head);
    backlog->tail -= backlog->head;
    backlog->head = 0;
    backlog->held_from = backlog->from;
    backlog->is_holding = true;
}

void backlog_rewind(struct backlog *backlog)
{
    if (!backlog->is_holding) return;

    backlog->head = 0;
    backlog->from = backlog->held_from;
}

void backlog_release(struct backlog *backlog)
{
    backlog->is_holding = false;
}
