#include "flight/chunk.h"

#include "base/crc32c.h"
#include "base/duration.h"
#include "base/wire.h"
#include "flight/delta.h"

#include <assert.h>

#define MAGIC      BYTES_LITERAL("\0cetcd-flight\0")
#define WALL_LIMIT (INT64_MAX / 2) /* the year 2116; sums of times cannot overflow */

enum { FORMAT = 1, CHUNK_PREAMBLE_SIZE = 16, FRAME_SIZE = 7 };

static void make_frame(uint8_t frame[FRAME_SIZE], struct bytes payload)
{
    uint32_t sum = crc32c(0, payload.data, payload.size);
    frame[0] = (uint8_t)payload.size;
    frame[1] = (uint8_t)(payload.size >> 8);
    frame[2] = (uint8_t) ~(frame[0] ^ frame[1]);
    for (int i = 0; i < 4; i++) frame[3 + i] = (uint8_t)(sum >> 8 * i);
}

void chunk_append(struct buf *out, const struct chunk_record *record, int64_t previous)
{
    assert(record->body.size <= CHUNK_BODY_MAX);
    if (record->kind == CHUNK_HEAD) {
        buf_append_bytes(out, MAGIC);
        buf_append_byte(out, FORMAT);
        buf_append_byte(out, '\n');
        previous = 0;
    }

    size_t frame = out->size;
    buf_reserve(out, FRAME_SIZE);
    out->size += FRAME_SIZE;
    wire_varint(out, record->kind);
    wire_varint(out, delta_zigzag((uint64_t)(record->wall / MICROSECOND - previous / MICROSECOND)));
    wire_varint(out, record->number);
    buf_append_bytes(out, record->body);
    make_frame(out->data + frame, bytes_skip(buf_bytes(out), frame + FRAME_SIZE));
}

bool chunk_begins(struct bytes data)
{
    return data.size >= CHUNK_PREAMBLE_SIZE && bytes_starts_with(data, MAGIC);
}

struct chunk_reader chunk_reader_of(struct bytes data)
{
    return (struct chunk_reader){.rest = bytes_skip(data, CHUNK_PREAMBLE_SIZE)};
}

static size_t payload_size(struct bytes record)
{
    return record.data[0] | (size_t)record.data[1] << 8;
}

static bool is_whole(struct bytes record)
{
    return record.size >= FRAME_SIZE && payload_size(record) <= record.size - FRAME_SIZE;
}

static bool has_valid_size(struct bytes record)
{
    return (record.data[0] ^ record.data[1] ^ record.data[2]) == UINT8_MAX;
}

bool chunk_read(struct chunk_reader *reader, struct chunk_record *record)
{
    if (!is_whole(reader->rest)) return false;
    size_t size = payload_size(reader->rest);
    struct wire_reader payload = wire_reader_of(bytes_of(reader->rest.data + FRAME_SIZE, size));
    uint64_t kind, passed, number;
    if (!wire_next_varint(&payload, &kind) || !wire_next_varint(&payload, &passed) ||
        !wire_next_varint(&payload, &number))
        return false;
    uint64_t wall = (uint64_t)reader->wall + delta_unzigzag(passed) * MICROSECOND;
    if (wall > WALL_LIMIT) return false;

    *reader = (struct chunk_reader){bytes_skip(reader->rest, FRAME_SIZE + size), (int64_t)wall};
    *record = (struct chunk_record){kind < CHUNK_UNKNOWN ? (enum chunk_kind)kind : CHUNK_UNKNOWN,
                                    reader->wall, (uint32_t)number, payload.rest};
    return true;
}

static bool read_checked(struct chunk_reader *reader, struct chunk_record *record)
{
    uint8_t frame[FRAME_SIZE];
    if (!is_whole(reader->rest) || !has_valid_size(reader->rest)) return false;
    make_frame(frame, bytes_of(reader->rest.data + FRAME_SIZE, payload_size(reader->rest)));
    return memcmp(frame, reader->rest.data, FRAME_SIZE) == 0 && chunk_read(reader, record);
}

static bool parse_chunk(struct bytes data, struct chunk *chunk)
{
    if (!chunk_begins(data) || data.data[MAGIC.size] != FORMAT || data.data[MAGIC.size + 1] != '\n')
        return false;
    struct chunk_reader reader = chunk_reader_of(data);
    struct chunk_record record;
    if (!read_checked(&reader, &record) || record.kind != CHUNK_HEAD) return false;

    *chunk = (struct chunk){.since = record.wall, .until = record.wall};
    while (read_checked(&reader, &record)) {
        if (record.wall < chunk->since) chunk->since = record.wall;
        if (record.wall > chunk->until) chunk->until = record.wall;
    }
    chunk->data = bytes_of(data.data, data.size - reader.rest.size);
    return true;
}

/* Whether the file's tail looks like a partial write, as left by a crash or a full disk. */
static bool is_torn(struct bytes tail)
{
    while (tail.size > 0 && tail.data[tail.size - 1] == 0) tail.size--;
    if (chunk_begins(tail)) tail = bytes_skip(tail, CHUNK_PREAMBLE_SIZE);
    if (tail.size < FRAME_SIZE || bytes_starts_with(MAGIC, bytes_of(tail.data, tail.size - 1))) return true;
    return has_valid_size(tail) && !is_whole(tail);
}

/* Returns the error for `size` bytes that the scan skips; NULL if they are only a torn write at the end. */
static struct error *explain_gap(const struct chunk_scan *scan, size_t size)
{
    struct bytes rest = bytes_skip(scan->file, scan->offset);
    if (chunk_begins(rest) && rest.data[MAGIC.size] > FORMAT)
        return error_new(ERROR_INVALID,
                         "%s has format %d of the flight recorder; read it with a later release", scan->name,
                         rest.data[MAGIC.size]);
    if (size == rest.size && is_torn(rest)) return NULL;
    return error_new(ERROR_CORRUPT, "%s is damaged at byte %zu, so %zu bytes are left out", scan->name,
                     scan->offset, size);
}

bool chunk_next(struct chunk_scan *scan, struct chunk *chunk)
{
    while (scan->offset < scan->file.size) {
        struct bytes rest = bytes_skip(scan->file, scan->offset);
        if (parse_chunk(rest, chunk)) {
            scan->intact = scan->offset += chunk->data.size;
            return true;
        }

        const uint8_t *next = bytes_find(bytes_skip(rest, 1), MAGIC);
        size_t size = next == NULL ? rest.size : (size_t)(next - rest.data);
        if (scan->error == NULL) scan->error = explain_gap(scan, size);
        scan->offset += size;
    }
    return false;
}
