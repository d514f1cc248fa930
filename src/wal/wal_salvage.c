#include "wal/wal_salvage.h"

#include "base/crc32c.h"
#include "base/wire.h"

enum { FIELDS = 5 };

/* A WAL frame, parsed from its body alone, because its length header may be damaged. */
struct frame {
    uint64_t type;
    uint32_t crc;
    struct bytes data;
    size_t end;       /* the offset of the next frame */
    bool size_agrees; /* the body is as long as the header says */
};

static bool expect_field(struct wire_reader *reader, uint32_t number, enum wire_type type,
                         struct wire_field *field)
{
    return wire_next(reader, field) && field->number == number && field->type == type;
}

static bool parse_frame(struct bytes segment, size_t offset, struct frame *frame)
{
    size_t begin = offset + WAL_FRAME_HEADER;
    if (begin >= segment.size) return false;

    struct wire_reader reader = wire_reader_of(bytes_skip(segment, begin));
    struct wire_field type, crc, data = {0};
    if (!expect_field(&reader, 1, WIRE_VARINT, &type) || !expect_field(&reader, 2, WIRE_VARINT, &crc))
        return false;
    if (type.value != WAL_CRC && !expect_field(&reader, 3, WIRE_LENGTH, &data)) return false;

    uint64_t size = segment.size - begin - reader.rest.size;
    uint64_t header_size = le64_get(segment.data + offset) & WAL_FRAME_SIZE_MASK;
    if (header_size == size + WAL_NOTE_SIZE) size = header_size;
    *frame = (struct frame){.type = type.value,
                            .crc = (uint32_t)crc.value,
                            .data = data.bytes,
                            .end = begin + (size_t)(size + 7) / 8 * 8,
                            .size_agrees = header_size == size};
    return true;
}

/* Whether the CRC of the frame at `offset` follows from the running CRC `chain`. */
static bool continues_crc_chain(struct bytes segment, size_t offset, uint32_t chain)
{
    struct frame frame;
    return parse_frame(segment, offset, &frame) &&
           crc32c(chain, frame.data.data, frame.data.size) == frame.crc;
}

/* Decodes a record, inferring its type from its fields: an entry and a hard state begin with three numbers
 * (wal_files.c), a snapshot's position with two. */
static bool decode(const struct frame *frame, bool is_second, struct wal_salvaged *record)
{
    struct wire_reader reader = wire_reader_of(frame->data);
    struct wire_field field, fields[FIELDS] = {0};
    while (wire_next(&reader, &field))
        if (field.number < FIELDS) fields[field.number] = field;
    if (reader.failed) return false;

    if (fields[3].number == 0 || fields[3].type != WIRE_VARINT) {
        record->type = is_second || frame->type == WAL_METADATA ? WAL_METADATA : WAL_SNAPSHOT;
        record->index = fields[1].value;
        record->term = fields[2].value;
        record->data = frame->data;
    } else if (fields[4].number == 0 && fields[1].value > 0) {
        record->type = WAL_STATE;
        record->term = fields[1].value;
        record->vote = fields[2].value;
        record->index = fields[3].value;
    } else {
        record->type = WAL_ENTRY;
        record->entry_type = (enum raft_entry_type)fields[1].value;
        record->term = fields[2].value;
        record->index = fields[3].value;
        record->data = fields[4].bytes;
    }
    return true;
}

/* Returns the segment's size without its trailing zeros, which fill most of the newest segment. */
static size_t used_size(struct bytes segment)
{
    static const uint8_t zeros[4096];
    size_t size = segment.size;
    while (size >= sizeof(zeros) && memcmp(segment.data + size - sizeof(zeros), zeros, sizeof(zeros)) == 0)
        size -= sizeof(zeros);
    while (size > 0 && segment.data[size - 1] == 0) size--;
    return size;
}

struct salvage {
    struct bytes segment;
    size_t used;
    const struct wal_salvage_visitor *visitor;
    uint32_t chain;
    bool has_chain;
    bool is_in_fault;
    size_t second; /* the offset of the second record, which holds the metadata */
};

static void note_fault(struct salvage *salvage, size_t offset)
{
    if (!salvage->is_in_fault) salvage->visitor->fault(salvage->visitor->context, offset);
    salvage->is_in_fault = true;
}

static void report_record(struct salvage *salvage, const struct frame *frame, size_t offset, bool is_checked)
{
    struct wal_salvaged record = {.is_checked = is_checked};
    if (!decode(frame, offset == salvage->second, &record)) {
        note_fault(salvage, offset);
        return;
    }
    salvage->is_in_fault = false;
    salvage->visitor->record(salvage->visitor->context, &record);
}

/* Salvages the frame at `offset`, and sets *next to the offset after it. Returns false if there is no frame. */
static bool salvage_frame(struct salvage *salvage, size_t offset, size_t *next)
{
    struct frame frame;
    if (!parse_frame(salvage->segment, offset, &frame)) return false;

    uint32_t computed = crc32c(salvage->chain, frame.data.data, frame.data.size);
    bool is_right = salvage->has_chain && frame.data.size > 0 &&
                    (computed == frame.crc || continues_crc_chain(salvage->segment, frame.end, computed));
    if (!is_right && !frame.size_agrees) return false;

    bool is_continued = is_right || continues_crc_chain(salvage->segment, frame.end, frame.crc);
    if (offset == 0)
        salvage->second = frame.end;
    else if (is_right || (!salvage->has_chain && (is_continued || frame.end >= salvage->used)))
        report_record(salvage, &frame, offset, is_right);
    else
        note_fault(salvage, offset);

    salvage->chain = is_right ? computed : frame.crc;
    salvage->has_chain = is_continued;
    *next = frame.end;
    return true;
}

bool wal_salvage(struct bytes segment, const struct wal_salvage_visitor *visitor)
{
    struct salvage salvage = {.segment = segment, .used = used_size(segment), .visitor = visitor};
    size_t offset = 0;
    while (offset < salvage.used) {
        if (salvage_frame(&salvage, offset, &offset)) continue;
        note_fault(&salvage, offset);
        salvage.has_chain = false;
        offset += WAL_FRAME_HEADER;
    }
    return offset + WAL_FRAME_HEADER <= segment.size;
}
