#include "wal/wal_record.h"

#include "base/crc32c.h"
#include "base/wire.h"

#include <assert.h>
#include <endian.h>
#include <inttypes.h>

enum {
    CRC_VARINT_MAX = 5,
    HEAD_MAX = 20,       /* maximum size of a body before its data */
    READ_SIZE = 1 << 20, /* bytes read at a time */
    NOTE_FIELD = 4,
};

/* Set in a note's number, so that its last byte is never zero. */
static const uint32_t NOTE_MARK = UINT32_C(1) << 31;

/* --- frames --- */

static uint64_t padding_of(uint64_t body)
{
    return (8 - body % 8) % 8;
}

static uint64_t header_of(uint64_t body)
{
    uint64_t padding = padding_of(body);
    return padding == 0 ? body : body | (0x80 | padding) << 56;
}

static bool is_zero(struct bytes bytes)
{
    return bytes.size == 0 || (bytes.data[0] == 0 && memcmp(bytes.data, bytes.data + 1, bytes.size - 1) == 0);
}

/* The part of `bytes` that is in the same sector as their first. `offset` is their position in the file. */
static struct bytes first_piece(struct bytes bytes, uint64_t offset)
{
    size_t size = (size_t)(WAL_SECTOR - offset % WAL_SECTOR);
    return bytes_of(bytes.data, size < bytes.size ? size : bytes.size);
}

/* The number of sectors in which `bytes` are all zero. */
static size_t count_blanks(struct bytes bytes, uint64_t offset)
{
    size_t count = 0;
    for (size_t at = 0; at < bytes.size;) {
        struct bytes piece = first_piece(bytes_skip(bytes, at), offset + at);
        count += is_zero(piece);
        at += piece.size;
    }
    return count;
}

void wal_digest_add(struct wal_digest *digest, struct bytes bytes)
{
    digest->crc = crc32c(digest->crc, bytes.data, bytes.size);
    digest->size += bytes.size;
}

/* --- writing --- */

/* The size of the body before the data: type, CRC, and tag and size of the data. All types are below 128. */
static size_t head_size(size_t data_size, uint32_t crc, bool has_data)
{
    size_t size = 2 + 1 + wire_varint_size(crc);
    return has_data ? size + 1 + wire_varint_size(data_size) : size;
}

static uint8_t *put_head(uint8_t *at, enum wal_record_type type, uint32_t crc, size_t data_size,
                         bool has_data)
{
    *at++ = 1 << 3 | WIRE_VARINT;
    at = wire_varint_put(at, (uint64_t)type);
    *at++ = 2 << 3 | WIRE_VARINT;
    at = wire_varint_put(at, crc);
    if (!has_data) return at;
    *at++ = 3 << 3 | WIRE_LENGTH;
    return wire_varint_put(at, data_size);
}

static void finish_frame(struct buf *out, size_t mark, size_t body_size)
{
    static const uint8_t zeros[8];
    le64_put(out->data + mark, header_of(body_size));
    buf_append(out, zeros, (size_t)padding_of(body_size));
}

/* The position of the data if its CRC needs the maximum number of bytes. */
static size_t data_gap(size_t size)
{
    return WAL_FRAME_HEADER + 2 + 1 + CRC_VARINT_MAX + 1 + wire_varint_size(size);
}

size_t wal_record_begin(struct buf *out, size_t size)
{
    size_t mark = out->size;
    buf_reserve(out, data_gap(size) + size + 8);
    out->size += data_gap(size);
    return mark;
}

void wal_record_end(struct buf *out, size_t mark, size_t size, enum wal_record_type type, uint32_t *chain)
{
    size_t gap = data_gap(size);
    assert(out->size == mark + gap + size);
    uint8_t *data = out->data + mark + gap;
    *chain = crc32c(*chain, data, size);
    size_t head = head_size(size, *chain, true);
    if (WAL_FRAME_HEADER + head < gap) {
        size_t surplus = gap - WAL_FRAME_HEADER - head;
        memmove(data - surplus, data, size);
        out->size -= surplus;
    }
    put_head(out->data + mark + WAL_FRAME_HEADER, type, *chain, size, true);
    finish_frame(out, mark, head + size);
}

void wal_record_append(struct buf *out, enum wal_record_type type, struct bytes data, uint32_t *chain)
{
    if (data.data != NULL) {
        assert(type != WAL_CRC);
        size_t mark = wal_record_begin(out, data.size);
        buf_append_bytes(out, data);
        wal_record_end(out, mark, data.size, type, chain);
        return;
    }
    size_t mark = out->size, head = head_size(0, *chain, false);
    buf_reserve(out, WAL_FRAME_HEADER + head + 8);
    put_head(out->data + mark + WAL_FRAME_HEADER, type, *chain, 0, false);
    out->size += WAL_FRAME_HEADER + head;
    finish_frame(out, mark, head);
}

static size_t blanks_of_last(const struct buf *out, size_t mark, uint64_t offset)
{
    size_t begin = mark + WAL_FRAME_HEADER;
    return count_blanks(bytes_of(out->data + begin, out->size - begin), offset + WAL_FRAME_HEADER);
}

void wal_record_note_blanks(struct buf *out, size_t mark, uint64_t offset)
{
    if (blanks_of_last(out, mark, offset) == 0) return;
    size_t body = (size_t)(le64_get(out->data + mark) & WAL_FRAME_SIZE_MASK),
           end = mark + WAL_FRAME_HEADER + body;
    uint32_t number = htole32(NOTE_MARK);
    out->size = end;
    wire_tag(out, NOTE_FIELD, WIRE_FIXED32);
    buf_append(out, &number, sizeof(number));
    finish_frame(out, mark, body + WAL_NOTE_SIZE);
    /* The note itself may have filled one. */
    number = htole32(NOTE_MARK | (uint32_t)blanks_of_last(out, mark, offset));
    memcpy(out->data + end + 1, &number, sizeof(number));
}

/* --- reading --- */

void wal_decoder_deinit(struct wal_decoder *decoder)
{
    buf_deinit(&decoder->window);
}

static const struct wal_source *current_source(const struct wal_decoder *decoder)
{
    return &decoder->sources[decoder->current];
}

static bool in_last_source(const struct wal_decoder *decoder)
{
    return decoder->current + 1 == decoder->count;
}

/* An incomplete record. If it is not in the last file, this is not a torn write, because the next file was
 * started after a sync. */
static struct error *torn(const struct wal_decoder *decoder, const char *what)
{
    return error_new(in_last_source(decoder) ? ERROR_TORN : ERROR_CORRUPT,
                     "unexpected EOF: in file '%s' at position: %" PRIu64 ": %s",
                     current_source(decoder)->path, decoder->offset, what);
}

static struct error *corrupt(const struct wal_decoder *decoder, const char *what)
{
    return error_new(ERROR_CORRUPT, "%s: in file '%s' at position: %" PRIu64, what,
                     current_source(decoder)->path, decoder->offset);
}

/* Reads the bytes [offset, offset + size) of the current file, which must be within it. *data is valid until
 * the next call, and NULL if the file has been truncated meanwhile. */
static struct error *look_at(struct wal_decoder *decoder, uint64_t offset, size_t size, const uint8_t **data)
{
    *data = NULL;
    struct buf *window = &decoder->window;
    uint64_t start = decoder->window_offset;
    if (offset < start || offset + size > start + window->size) {
        const struct wal_source *source = current_source(decoder);
        uint64_t rest = source->size - offset;
        size_t wanted = size > READ_SIZE ? size : READ_SIZE;
        if (wanted > rest) wanted = (size_t)rest;
        buf_clear(window);
        decoder->window_offset = offset;
        uint8_t *room = buf_reserve(window, wanted);
        size_t got = 0;
        TRY(fs_file_pread(source->file, room, wanted, offset, &got));
        window->size = got;
        if (got < size) return NULL;
        start = offset;
    }
    *data = window->data + (offset - start);
    return NULL;
}

static bool parse_record(struct wal_record *record, struct bytes body)
{
    *record = (struct wal_record){0};
    struct wire_reader reader = wire_reader_of(body);
    struct wire_field field;
    while (wire_next(&reader, &field)) {
        static const enum wire_type types[] = {0, WIRE_VARINT, WIRE_VARINT, WIRE_LENGTH};
        if (field.number == 0) return false;
        if (field.number > 3) continue;
        if (field.type != types[field.number]) return false;
        if (field.number == 1) record->type = (int64_t)field.value;
        if (field.number == 2) record->crc = (uint32_t)field.value;
        if (field.number == 3) record->data = field.bytes;
    }
    return !reader.failed;
}

/* ---- torn or damaged (wal_record.h) ---- */

/* What the start of a body says about the size in its frame. */
enum head { HEAD_LOST, HEAD_AGREES, HEAD_AGREES_WITH_NOTE, HEAD_DISAGREES };

/* Reads type, CRC and the size of the data from `bytes`, the part of a body that has reached the disk. */
static enum head judge_head(struct bytes bytes, uint64_t size)
{
    static const uint8_t tags[] = {1 << 3 | WIRE_VARINT, 2 << 3 | WIRE_VARINT, 3 << 3 | WIRE_LENGTH};
    size_t at = 0;
    uint64_t value = 0;
    for (size_t i = 0; i < sizeof(tags); i++) {
        if (at == bytes.size) return HEAD_LOST;
        if (bytes.data[at++] != tags[i]) return HEAD_DISAGREES;
        value = 0;
        for (unsigned shift = 0, more = 1; more != 0; shift += 7) {
            if (at == HEAD_MAX || shift >= 64) return HEAD_DISAGREES;
            if (at == bytes.size) return HEAD_LOST;
            value |= (uint64_t)(bytes.data[at] & 0x7f) << shift;
            more = bytes.data[at++] & 0x80;
        }
    }
    if (at + value == size) return HEAD_AGREES;
    return at + value + WAL_NOTE_SIZE == size ? HEAD_AGREES_WITH_NOTE : HEAD_DISAGREES;
}

/* Judges the frame at the decoder's offset. It is read from the file, since its size is in doubt. */
static struct error *check_head(struct wal_decoder *decoder, uint64_t header, enum head *head)
{
    const uint8_t *at = NULL;
    uint64_t begin = decoder->offset + WAL_FRAME_HEADER, size = header & WAL_FRAME_SIZE_MASK;
    uint64_t end = (begin / WAL_SECTOR + 2) * WAL_SECTOR, file_size = current_source(decoder)->size;
    size_t rest = (size_t)((end < file_size ? end : file_size) - begin), written = 0;
    TRY(look_at(decoder, begin, rest, &at));
    while (at != NULL && written < rest) {
        struct bytes piece = first_piece(bytes_of(at + written, rest - written), begin + written);
        if (is_zero(piece)) break;
        written += piece.size;
    }
    *head = header == header_of(size) ? judge_head(bytes_of(at, written), size) : HEAD_DISAGREES;
    return NULL;
}

static struct error *damaged_size(const struct wal_decoder *decoder)
{
    return corrupt(decoder, "wal: the size of a record is damaged, not truncated: nothing was removed");
}

/* At the end of the log, the size is zero and so is the rest of the sector. */
static struct error *check_end(struct wal_decoder *decoder)
{
    const uint8_t *at = NULL;
    uint64_t size = current_source(decoder)->size;
    uint64_t end = (decoder->offset / WAL_SECTOR + 1) * WAL_SECTOR;
    if (end > size) end = size;
    size_t left = (size_t)(end - decoder->offset);
    TRY(look_at(decoder, decoder->offset, left, &at));
    return at == NULL || is_zero(bytes_of(at, left)) ? NULL : damaged_size(decoder);
}

/* Chooses the error for an invalid frame: torn if it has more blank sectors than were written, corrupt
 * otherwise. Of a note that is itself torn, a part reads as zeros, which can only lower its number. */
static struct error *bad_frame(struct wal_decoder *decoder, struct bytes frame, uint64_t header,
                               const char *what)
{
    enum head head;
    size_t size = (size_t)(header & WAL_FRAME_SIZE_MASK);
    size_t blanks = count_blanks(frame, decoder->offset + WAL_FRAME_HEADER);
    if (!in_last_source(decoder) || blanks == 0) return corrupt(decoder, what);
    uint32_t note = 0;
    if (size >= WAL_NOTE_SIZE) memcpy(&note, frame.data + size - sizeof(note), sizeof(note));
    TRY(check_head(decoder, header, &head)); /* `frame` becomes invalid */
    if (head == HEAD_DISAGREES) return damaged_size(decoder);
    if (head == HEAD_AGREES_WITH_NOTE && blanks <= (le32toh(note) & ~NOTE_MARK))
        return corrupt(decoder, what);
    return torn(decoder, "a record has sectors that were not written");
}

static struct error *too_long(struct wal_decoder *decoder, uint64_t header)
{
    enum head head;
    TRY(check_head(decoder, header, &head));
    return head == HEAD_DISAGREES ? damaged_size(decoder) : torn(decoder, "a record is longer than the file");
}

static struct error *check_chain(struct wal_decoder *decoder, const struct wal_record *record,
                                 struct bytes frame, uint64_t header)
{
    if (record->type == WAL_CRC) {
        if (decoder->chain != 0 && record->crc != decoder->chain)
            return corrupt(decoder, "wal: crc mismatch");
        decoder->chain = record->crc;
        return NULL;
    }
    uint32_t chain = crc32c(decoder->chain, record->data.data, record->data.size);
    if (chain != record->crc) return bad_frame(decoder, frame, header, "walpb: crc mismatch");
    decoder->chain = chain;
    return NULL;
}

static struct error *next_in_source(struct wal_decoder *decoder, struct wal_record *record, bool *end)
{
    uint64_t size = current_source(decoder)->size;
    uint64_t rest = size - decoder->offset;
    const uint8_t *at = NULL;
    *end = rest == 0;
    if (*end) return NULL;
    if (rest < WAL_FRAME_HEADER) return torn(decoder, "a record's size is truncated");
    TRY(look_at(decoder, decoder->offset, WAL_FRAME_HEADER, &at));
    if (at == NULL) return torn(decoder, "the file was truncated while being read");
    uint64_t header = le64_get(at);
    *end = header == 0;
    if (*end) return check_end(decoder);
    uint64_t padding = header >> 63 != 0 ? header >> 56 & 7 : 0, body = header & WAL_FRAME_SIZE_MASK;
    rest -= WAL_FRAME_HEADER;
    if (body > rest || padding > rest - body) return too_long(decoder, header);
    /* Cannot exceed the size of the file, so it is safe to allocate. */
    TRY(look_at(decoder, decoder->offset + WAL_FRAME_HEADER, (size_t)(body + padding), &at));
    if (at == NULL) return torn(decoder, "the file was truncated while being read");
    struct bytes frame = bytes_of(at, (size_t)(body + padding));
    if ((body + padding) % 8 != 0 || !parse_record(record, bytes_of(at, (size_t)body)))
        return bad_frame(decoder, frame, header, "wal: a record is malformed");
    TRY(check_chain(decoder, record, frame, header));
    struct wal_digest *digest = current_source(decoder)->digest;
    if (digest != NULL) {
        wal_digest_add(digest, bytes_of(&(const uint64_t){htole64(header)}, WAL_FRAME_HEADER));
        wal_digest_add(digest, frame);
    }
    decoder->offset += WAL_FRAME_HEADER + body + padding;
    decoder->place++;
    return NULL;
}

struct error *wal_decoder_next(struct wal_decoder *decoder, struct wal_record *record, bool *end)
{
    assert(decoder->count > 0 && decoder->current < decoder->count);
    for (;;) {
        TRY(next_in_source(decoder, record, end));
        if (!*end || in_last_source(decoder)) return NULL;
        decoder->current++;
        decoder->offset = 0;
        decoder->place = 0;
        buf_clear(&decoder->window);
        decoder->window_offset = 0;
    }
}
