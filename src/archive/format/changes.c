#include "archive/format/changes.h"

#include "base/crc32c.h"
#include "base/wire.h"
#include "bolt/bolt.h"
#include "mvcc/revision.h"

#include <assert.h>
#include <inttypes.h>

#define FORMAT_NAME "etcd changes "
#define FORMAT      FORMAT_NAME "2\n"

enum { ENTRY_END_TAG = 'E', SECTOR = 512, CURRENT_FORMAT = 2 };

/* The sizes of a file's header and of a block's head in each format version, including their checksums. */
static const size_t header_sizes[] = {[1] = 44, [2] = 48}, head_sizes[] = {[1] = 40, [2] = 68};

static const uint8_t bucket_letters[BUCKET_COUNT] = {
    [BUCKET_ALARM] = '!',           [BUCKET_AUTH] = 'a', [BUCKET_AUTH_ROLES] = 'r', [BUCKET_AUTH_USERS] = 'u',
    [BUCKET_CLUSTER] = 'c',         [BUCKET_KEY] = 'k',  [BUCKET_LEASE] = 'l',      [BUCKET_MEMBERS] = 'm',
    [BUCKET_MEMBERS_REMOVED] = 'x', [BUCKET_META] = 'i',
};

uint32_t changes_digest(struct bytes row_key, struct bytes row_value)
{
    return crc32c(crc32c(0, row_key.data, row_key.size), row_value.data, row_value.size);
}

/* ---- entries ---- */

bool changes_is_row_recorded(enum backend_bucket bucket, struct bytes key, bool is_deletion)
{
    if (bucket == BUCKET_KEY) return !is_deletion;
    return bucket != BUCKET_META || (bytes_equal(key, MVCC_META_SCHEDULED) && !is_deletion);
}

static uint8_t *put_bytes(uint8_t *at, struct bytes bytes)
{
    at = wire_varint_put(at, bytes.size);
    bytes_copy(at, bytes);
    return at + bytes.size;
}

void changes_add_operation(struct buf *entries, const struct changes_operation *operation)
{
    assert(operation->bucket < BUCKET_COUNT);
    uint8_t *at = buf_reserve(entries, 2 + 2 * WIRE_VARINT_MAX + operation->key.size + operation->value.size);
    *at++ = (uint8_t)operation->kind;
    *at++ = bucket_letters[operation->bucket];
    if (operation->kind != CHANGES_CLEAR) at = put_bytes(at, operation->key);
    if (operation->kind == CHANGES_PUT) at = put_bytes(at, operation->value);
    entries->size = (size_t)(at - entries->data);
}

void changes_end_entry(struct buf *entries, const struct changes_entry *entry)
{
    assert(0 <= entry->earliest && entry->earliest <= entry->time);
    uint8_t *at = buf_reserve(entries, 1 + 4 * WIRE_VARINT_MAX);
    *at++ = ENTRY_END_TAG;
    at = wire_varint_put(at, (uint64_t)entry->position.revision);
    at = wire_varint_put(at, entry->position.index);
    at = wire_varint_put(at, (uint64_t)entry->time);
    at = wire_varint_put(at, (uint64_t)(entry->time - entry->earliest));
    entries->size = (size_t)(at - entries->data);
}

static struct bytes after(struct bytes bytes, size_t size)
{
    assert(size <= bytes.size);
    return bytes_skip(bytes, size);
}

static bool read_bytes(struct wire_reader *reader, struct bytes *bytes)
{
    uint64_t size;
    if (!wire_next_varint(reader, &size) || size > reader->rest.size) return false;
    *bytes = bytes_of(reader->rest.data, size);
    reader->rest = after(reader->rest, size);
    return true;
}

static bool is_allowed(const struct changes_operation *operation)
{
    if (operation->kind == CHANGES_CLEAR)
        return operation->bucket != BUCKET_KEY && operation->bucket != BUCKET_META;
    return operation->key.size > 0 && operation->key.size <= BOLT_KEY_MAX &&
           changes_is_row_recorded(operation->bucket, operation->key, operation->kind == CHANGES_DELETE);
}

bool changes_next_operation(struct bytes *operations, struct changes_operation *operation)
{
    if (operations->size < 2) return false;
    uint8_t kind = operations->data[0];
    if (kind != CHANGES_PUT && kind != CHANGES_DELETE && kind != CHANGES_CLEAR) return false;
    const uint8_t *letter = memchr(bucket_letters, operations->data[1], BUCKET_COUNT);
    if (letter == NULL) return false;
    struct wire_reader reader = wire_reader_of(after(*operations, 2));
    *operation =
        (struct changes_operation){.kind = kind, .bucket = (enum backend_bucket)(letter - bucket_letters)};
    if (kind != CHANGES_CLEAR && !read_bytes(&reader, &operation->key)) return false;
    if (kind == CHANGES_PUT && !read_bytes(&reader, &operation->value)) return false;
    if (!is_allowed(operation)) return false;
    *operations = reader.rest;
    return true;
}

static bool read_end(struct bytes *rest, struct changes_entry *entry)
{
    uint64_t revision, time, doubt;
    if (rest->size == 0 || rest->data[0] != ENTRY_END_TAG) return false;
    struct wire_reader reader = wire_reader_of(after(*rest, 1));
    if (!wire_next_varint(&reader, &revision) || !wire_next_varint(&reader, &entry->position.index) ||
        !wire_next_varint(&reader, &time) || !wire_next_varint(&reader, &doubt))
        return false;
    if (revision == 0 || revision > MVCC_MAIN_MAX || time > INT64_MAX || doubt > time) return false;
    entry->position.revision = (int64_t)revision;
    entry->time = (int64_t)time;
    entry->earliest = (int64_t)(time - doubt);
    *rest = reader.rest;
    return true;
}

bool changes_next_entry(struct bytes *entries, struct changes_entry *entry)
{
    struct bytes rest = *entries;
    struct changes_operation operation;
    struct mvcc_revision row, last = {0};
    *entry = (struct changes_entry){0};
    while (changes_next_operation(&rest, &operation)) {
        if (operation.bucket != BUCKET_KEY) continue;
        if (!mvcc_row_key_parse(operation.key, &row, NULL) || row.main == 0) return false;
        if (last.main != 0 && (row.main != last.main || row.sub <= last.sub)) return false;
        last = row;
        entry->last_row_key = operation.key;
        entry->last_row_value = operation.value;
    }
    entry->operations = bytes_of(entries->data, entries->size - rest.size);
    if (!read_end(&rest, entry) || (last.main != 0 && last.main != entry->position.revision)) return false;
    *entries = rest;
    return true;
}

bool changes_affects_restore(const struct changes_entry *entry)
{
    struct bytes rest = entry->operations;
    for (struct changes_operation operation; changes_next_operation(&rest, &operation);)
        if (operation.bucket != BUCKET_MEMBERS && operation.bucket != BUCKET_MEMBERS_REMOVED &&
            operation.bucket != BUCKET_CLUSTER)
            return true;
    return false;
}

bool changes_is_backfilled(const struct changes_entry *entry)
{
    return changes_is_partial(entry->position) ||
           (entry->operations.size > 0 && entry->operations.data[0] == CHANGES_CLEAR);
}

/* ---- files ---- */

static void append_number(struct buf *out, uint64_t number, size_t size)
{
    uint8_t bytes[8];
    le64_put(bytes, number);
    buf_append(out, bytes, size);
}

static uint32_t le32_at(const uint8_t *at)
{
    return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

/* Appends the checksum that ends a file header or block head. `size` is the head's size with the checksum. */
static void append_head_checksum(struct buf *out, size_t size, struct changes_file *file)
{
    assert(out->size >= size - 4);
    file->crc = crc32c(file->crc, out->data + out->size - (size - 4), size - 4);
    file->offset += size;
    append_number(out, file->crc, 4);
}

static void append_position(struct buf *out, struct changes_position position)
{
    append_number(out, (uint64_t)position.revision, 8);
    append_number(out, position.index, 8);
}

static struct changes_position position_at(const uint8_t *at)
{
    return (struct changes_position){(int64_t)le64_get(at), le64_get(at + 8)};
}

void changes_write_header(struct buf *out, uint64_t series, const struct changes_mark *start,
                          struct changes_file *file)
{
    *file = (struct changes_file){.format = CURRENT_FORMAT};
    buf_append(out, FORMAT, sizeof(FORMAT));
    append_number(out, series, 8);
    append_position(out, start->position);
    append_number(out, start->digest, 4);
    append_head_checksum(out, header_sizes[CURRENT_FORMAT], file);
}

void changes_write_block(struct buf *out, struct bytes entries, const struct changes_mark *mark,
                         struct changes_file *file)
{
    assert(file->format == CURRENT_FORMAT);
    assert(entries.size <= UINT32_MAX);
    append_number(out, entries.size, 4);
    append_number(out, crc32c(0, entries.data, entries.size), 4);
    append_position(out, mark->position);
    append_number(out, (uint64_t)mark->time, 8);
    append_number(out, mark->digest, 4);
    append_number(out, (uint64_t)mark->steady, 8);
    append_position(out, mark->checksum.position);
    append_number(out, mark->checksum.hash, 4);
    append_head_checksum(out, head_sizes[CURRENT_FORMAT], file);
    buf_append_bytes(out, entries);
    file->offset += entries.size;
}

static struct error *torn_write_error(const struct changes_file *file)
{
    return error_new(ERROR_TORN, "it ends with an incomplete write at byte %" PRIu64, file->offset);
}

/* Returns the error for a wrong checksum over the first `size` bytes: a torn write or corruption. After a
 * power failure, a file may have its new size but only zeros from its old end, or from a sector boundary.
 * That is a torn write. */
static struct error *checksum_error(struct bytes rest, size_t size, const struct changes_file *file)
{
    size_t written = rest.size;
    while (written > 0 && rest.data[written - 1] == 0) written--;
    uint64_t sector_end = (file->offset + written + SECTOR - 1) / SECTOR * SECTOR;
    if (written == 0 || sector_end < file->offset + size) return torn_write_error(file);
    return error_new(ERROR_CORRUPT, "wrong checksum at byte %" PRIu64, file->offset);
}

struct error *changes_read_header(struct bytes *rest, uint64_t series, struct changes_mark *start,
                                  struct changes_file *file)
{
    const uint8_t *at = rest->data;
    *file = (struct changes_file){0};
    if (rest->size < sizeof(FORMAT)) return torn_write_error(file);
    unsigned format =
        bytes_starts_with(*rest, BYTES_LITERAL(FORMAT_NAME)) ? at[strlen(FORMAT_NAME)] - (unsigned)'0' : 0;
    if (format > CURRENT_FORMAT && format <= 9)
        return error_new(ERROR_INVALID, "it was written in a newer format: use a newer release");
    if (format != 1) format = CURRENT_FORMAT;
    const size_t size = header_sizes[format], checked = size - 4;
    if (rest->size < size) return torn_write_error(file);
    if (crc32c(0, at, checked) != le32_at(at + checked)) return checksum_error(*rest, size, file);
    if (le64_get(at + 16) != series) return error_new(ERROR_CORRUPT, "it belongs in another directory");
    if (changes_compare(position_at(at + 24), start->position) != 0)
        return error_new(ERROR_CORRUPT, "it was renamed");
    start->digest = format == 1 ? 0 : le32_at(at + 40);
    *file = (struct changes_file){size, le32_at(at + checked), format};
    *rest = after(*rest, size);
    return NULL;
}

static struct changes_mark mark_at(const uint8_t *at, unsigned format)
{
    struct changes_mark mark = {position_at(at), (int64_t)le64_get(at + 16), .digest = le32_at(at + 24)};
    mark.steady = format == 1 ? mark.time : (int64_t)le64_get(at + 28);
    if (format > 1) mark.checksum = (struct changes_checksum){position_at(at + 36), le32_at(at + 52)};
    return mark;
}

struct error *changes_read_block(struct bytes *rest, struct bytes *entries, struct changes_mark *mark,
                                 struct changes_file *file)
{
    assert(file->format == 1 || file->format == CURRENT_FORMAT);
    const size_t head = head_sizes[file->format], checked = head - 4;
    const uint8_t *at = rest->data;
    if (rest->size < head) return torn_write_error(file);
    uint32_t crc = crc32c(file->crc, at, checked);
    if (crc != le32_at(at + checked)) return checksum_error(*rest, head, file);
    size_t size = head + le32_at(at);
    if (rest->size < size) return torn_write_error(file);
    *entries = bytes_of(at + head, le32_at(at));
    if (crc32c(0, entries->data, entries->size) != le32_at(at + 4)) return checksum_error(*rest, size, file);
    const struct changes_mark found = mark_at(at + 8, file->format);
    if ((uint64_t)found.position.revision > MVCC_MAIN_MAX || found.time < 0 || found.steady < 0)
        return error_new(ERROR_CORRUPT, "malformed block at byte %" PRIu64, file->offset);
    *mark = found;
    file->offset += size;
    file->crc = crc;
    *rest = after(*rest, size);
    return NULL;
}
