#include "rules/registers.h"

#include "api/message.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/number.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#define LIFETIME_MAX (36500 * DAY)
#define FILE_VERSION "1\n"

enum { CHECKSUM_OFFSET = 2, WALL_CLOCK_OFFSET = 10, MESSAGE_OFFSET = 18 };

/* ---- edits ---- */

/* Orders edits by number, then by writer. A new edit has a higher number than any that its writer has
 * seen. */
static bool is_later(struct register_edit a, struct register_edit b)
{
    return a.number != b.number ? a.number > b.number : a.writer > b.writer;
}

static struct register_edit edit_of(const Cetcdpb__Edit *edit)
{
    return (struct register_edit){edit->writer, edit->number};
}

static struct register_writer *find_writer(const struct registers *registers, uint64_t id)
{
    for (size_t i = 0; i < registers->seen_count; i++)
        if (registers->seen[i].last.writer == id) return &registers->seen[i];
    return NULL;
}

static bool has_seen(const struct registers *registers, struct register_edit edit)
{
    const struct register_writer *writer = find_writer(registers, edit.writer);
    return writer != NULL && writer->last.number >= edit.number;
}

static void mark_seen(struct registers *registers, struct register_edit edit, uint64_t rank)
{
    struct register_writer *writer = find_writer(registers, edit.writer);
    registers->version += !has_seen(registers, edit);
    if (writer == NULL) {
        ARRAY_ADD(registers->seen, registers->seen_count, (struct register_writer){edit, rank});
        return;
    }
    if (edit.number > writer->last.number) writer->last = edit;
    if (rank > writer->rank) writer->rank = rank;
}

static uint64_t next_number(const struct registers *registers)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < registers->seen_count; i++)
        if (registers->seen[i].rank > highest) highest = registers->seen[i].rank;
    return highest + 1;
}

static bool has_value_of(const struct registers *registers, uint64_t writer)
{
    for (size_t i = 0; i < registers->count; i++)
        if (registers->values[i].edit.writer == writer) return true;
    return false;
}

static int latest_first(const void *one, const void *other)
{
    const struct register_writer *a = one, *b = other;
    if (a->rank != b->rank) return a->rank > b->rank ? -1 : 1;
    return is_later(b->last, a->last) - is_later(a->last, b->last);
}

static void forget_early_writers(struct registers *registers)
{
    size_t kept = REGISTERS_WRITERS_MAX;
    if (registers->seen_count <= kept) return;
    qsort(registers->seen, registers->seen_count, sizeof(*registers->seen), latest_first);
    for (size_t i = kept; i < registers->seen_count; i++)
        if (has_value_of(registers, registers->seen[i].last.writer))
            registers->seen[kept++] = registers->seen[i];
    registers->seen_count = kept;
}

/* ---- values ---- */

static bool precedes(const struct register_value *a, const struct register_value *b)
{
    int order = strcmp(a->name, b->name);
    return order != 0 ? order < 0 : is_later(a->edit, b->edit);
}

static int64_t expiry_after(uint64_t milliseconds, int64_t now)
{
    if (milliseconds == 0) return REGISTERS_NEVER;
    return now +
           (milliseconds < LIFETIME_MAX / MILLISECOND ? (int64_t)milliseconds * MILLISECOND : LIFETIME_MAX);
}

static void insert(struct registers *registers, const char *name, struct bytes value,
                   struct register_edit edit, int64_t expires_at)
{
    struct register_value added = {.name = mem_strdup(name), .edit = edit, .expires_at = expires_at};
    size_t at = registers->count;
    buf_append_bytes(&added.value, value);
    ARRAY_ADD(registers->values, registers->count, added);
    for (; at > 0 && precedes(&added, &registers->values[at - 1]); at--)
        registers->values[at] = registers->values[at - 1];
    registers->values[at] = added;
    registers->version++;
}

static void drop(struct registers *registers, size_t at)
{
    struct register_value *value = &registers->values[at];
    assert(has_seen(registers, value->edit)); /* otherwise a merge would bring the value back */
    mark_seen(registers, value->edit, next_number(registers));
    free(value->name);
    buf_deinit(&value->value);
    registers->count--;
    memmove(value, value + 1, (registers->count - at) * sizeof(*value));
    registers->version++;
}

void registers_deinit(struct registers *registers)
{
    while (registers->count > 0) drop(registers, registers->count - 1);
    free(registers->values);
    free(registers->seen);
    buf_deinit(&registers->note);
    buf_deinit(&registers->annex);
}

const struct register_value *registers_find(const struct registers *registers, const char *name)
{
    for (size_t i = 0; i < registers->count; i++)
        if (strcmp(registers->values[i].name, name) == 0) return &registers->values[i];
    return NULL;
}

void registers_set(struct registers *registers, const char *name, struct bytes value, uint64_t milliseconds,
                   int64_t now)
{
    registers_remove(registers, name);
    const struct register_edit edit = {registers->writer, next_number(registers)};
    insert(registers, name, value, edit, expiry_after(milliseconds, now));
    mark_seen(registers, edit, edit.number);
    forget_early_writers(registers);
}

void registers_remove(struct registers *registers, const char *name)
{
    for (size_t i = registers->count; i-- > 0;)
        if (strcmp(registers->values[i].name, name) == 0) drop(registers, i);
}

void registers_expire(struct registers *registers, int64_t now)
{
    for (size_t i = registers->count; i-- > 0;)
        if (registers->values[i].expires_at <= now) drop(registers, i);
}

void registers_set_note(struct registers *registers, const char *note)
{
    if (bytes_equal(buf_bytes(&registers->note), bytes_from_string(note))) return;
    buf_clear(&registers->note);
    buf_append_string(&registers->note, note);
    registers->version++;
}

uint64_t registers_milliseconds_left(int64_t expires_at, int64_t now)
{
    if (expires_at == REGISTERS_NEVER) return 0;
    return (uint64_t)max_int64(1, (expires_at - now) / MILLISECOND);
}

/* ---- exchanging and merging copies ---- */

Cetcdpb__Edit *register_edit_to_message(struct register_edit edit, struct arena *arena)
{
    Cetcdpb__Edit *message = (void *)message_new(&cetcdpb__edit__descriptor, arena);
    message->writer = edit.writer;
    message->number = edit.number;
    return message;
}

Cetcdpb__Registers *registers_to_message(const struct registers *registers, int64_t now, struct arena *arena)
{
    Cetcdpb__Registers *message = (void *)message_new(&cetcdpb__registers__descriptor, arena);
    message->cluster_id = registers->cluster_id;
    for (size_t i = 0; i < registers->seen_count; i++) {
        Cetcdpb__Writer *writer = (void *)message_new(&cetcdpb__writer__descriptor, arena);
        writer->last = register_edit_to_message(registers->seen[i].last, arena);
        writer->rank = registers->seen[i].rank;
        ARRAY_ADD_IN(arena, message->seen, message->n_seen, writer);
    }

    for (size_t i = 0; i < registers->count; i++) {
        const struct register_value *value = &registers->values[i];
        Cetcdpb__Register *one = (void *)message_new(&cetcdpb__register__descriptor, arena);
        one->name = arena_strdup(arena, value->name);
        one->value = message_binary(arena_copy(arena, buf_bytes(&value->value)));
        one->edit = register_edit_to_message(value->edit, arena);
        one->milliseconds_left = registers_milliseconds_left(value->expires_at, now);
        ARRAY_ADD_IN(arena, message->registers, message->n_registers, one);
    }
    return message;
}

static bool other_has_seen(const Cetcdpb__Registers *other, struct register_edit edit)
{
    for (size_t i = 0; i < other->n_seen; i++)
        if (other->seen[i]->last->writer == edit.writer && other->seen[i]->last->number >= edit.number)
            return true;
    return false;
}

static const Cetcdpb__Register *other_value(const Cetcdpb__Registers *other, struct register_edit edit)
{
    for (size_t i = 0; i < other->n_registers; i++)
        if (register_edit_equal(edit_of(other->registers[i]->edit), edit)) return other->registers[i];
    return NULL;
}

static bool is_well_formed(const Cetcdpb__Registers *other)
{
    if (other->n_registers > REGISTERS_VALUES_MAX) return false;
    if (other->n_seen > REGISTERS_WRITERS_MAX + REGISTERS_VALUES_MAX) return false;
    for (size_t i = 0; i < other->n_seen; i++) {
        const Cetcdpb__Writer *writer = other->seen[i];
        if (writer->last == NULL || writer->last->number > writer->rank || writer->rank > INT64_MAX)
            return false;
    }
    for (size_t i = 0; i < other->n_registers; i++) {
        const Cetcdpb__Register *one = other->registers[i];
        if (one->edit == NULL || !other_has_seen(other, edit_of(one->edit))) return false;
        if (other_value(other, edit_of(one->edit)) != one) return false;
    }
    return true;
}

static bool was_removed_by(const Cetcdpb__Registers *other, struct register_edit edit)
{
    return other_has_seen(other, edit) && other_value(other, edit) == NULL;
}

static struct error *check_other(const struct registers *registers, const Cetcdpb__Registers *other)
{
    if (other == NULL || !is_well_formed(other)) return error_new(ERROR_INVALID, "the content is malformed");
    if (other->cluster_id != registers->cluster_id)
        return error_new(ERROR_INVALID, "the content belongs to another cluster, %" PRIx64,
                         other->cluster_id);

    size_t count = 0;
    for (size_t i = 0; i < registers->count; i++) count += !was_removed_by(other, registers->values[i].edit);
    for (size_t i = 0; i < other->n_registers; i++)
        count += !has_seen(registers, edit_of(other->registers[i]->edit));
    if (count <= REGISTERS_VALUES_MAX) return NULL;
    return error_new(ERROR_LIMIT, "there would be more than %d values; remove some", REGISTERS_VALUES_MAX);
}

struct error *registers_merge(struct registers *registers, const Cetcdpb__Registers *other, int64_t now)
{
    TRY(check_other(registers, other));
    for (size_t i = registers->count; i-- > 0;)
        if (was_removed_by(other, registers->values[i].edit)) drop(registers, i);

    for (size_t i = 0; i < other->n_registers; i++) {
        const Cetcdpb__Register *one = other->registers[i];
        if (has_seen(registers, edit_of(one->edit))) continue;
        insert(registers, one->name, message_bytes(one->value), edit_of(one->edit),
               expiry_after(one->milliseconds_left, now));
    }

    for (size_t i = 0; i < other->n_seen; i++)
        mark_seen(registers, edit_of(other->seen[i]->last), other->seen[i]->rank);
    forget_early_writers(registers);
    return NULL;
}

bool registers_would_change(const struct registers *registers, const Cetcdpb__Registers *other)
{
    if (!call_succeeds(check_other(registers, other))) return false;
    for (size_t i = 0; i < other->n_seen; i++)
        if (!has_seen(registers, edit_of(other->seen[i]->last))) return true;
    for (size_t i = 0; i < registers->count; i++)
        if (was_removed_by(other, registers->values[i].edit)) return true;
    return false;
}

/* ---- the file ---- */

static uint64_t checksum_of(struct bytes file)
{
    return crc32c(0, file.data + WALL_CLOCK_OFFSET, file.size - WALL_CLOCK_OFFSET);
}

void registers_encode_file(const struct registers *registers, int64_t now, int64_t wall, struct buf *out)
{
    struct arena *arena = arena_new();
    uint8_t header[MESSAGE_OFFSET] = FILE_VERSION;
    be64_put(header + WALL_CLOCK_OFFSET, (uint64_t)wall);
    buf_clear(out);
    buf_append(out, header, sizeof(header));
    Cetcdpb__Registers *message = registers_to_message(registers, now, arena);
    message->note = arena_string(arena, buf_bytes(&registers->note));
    message->annex = message_binary(buf_bytes(&registers->annex));
    message_pack(out, &message->base);
    be64_put(out->data + CHECKSUM_OFFSET, checksum_of(buf_bytes(out)));
    arena_free(arena);
}

struct error *registers_unpack_file(struct bytes file, struct arena *arena,
                                    const Cetcdpb__Registers **message)
{
    if (!bytes_starts_with(file, BYTES_LITERAL(FILE_VERSION)))
        return error_new(ERROR_CORRUPT, "it is damaged, or in the format of a later release");
    if (file.size < MESSAGE_OFFSET || be64_get(file.data + CHECKSUM_OFFSET) != checksum_of(file))
        return error_new(ERROR_CORRUPT, "it is damaged: its checksum is wrong");
    *message = (void *)message_unpack(&cetcdpb__registers__descriptor, bytes_skip(file, MESSAGE_OFFSET),
                                      arena, NULL);
    return *message != NULL ? NULL : error_new(ERROR_CORRUPT, "it is damaged: its content is malformed");
}

struct error *registers_merge_file(struct registers *registers, struct bytes file, int64_t now, int64_t wall)
{
    struct arena *arena = arena_new();
    const Cetcdpb__Registers *other;
    struct error *error = registers_unpack_file(file, arena, &other);
    if (error != NULL) {
        arena_free(arena);
        return error;
    }

    int64_t saved_at = clamp_int64((int64_t)be64_get(file.data + WALL_CLOCK_OFFSET), 0, wall);
    /* Do not refuse a file without values or writers for being from another cluster: it holds at most a
     * note. */
    bool is_empty = other->n_seen + other->n_registers == 0;
    error = is_empty ? NULL : registers_merge(registers, other, now - (wall - saved_at));
    if (error == NULL && other->cluster_id == registers->cluster_id) {
        registers_set_note(registers, other->note);
        buf_clear(&registers->annex);
        buf_append_bytes(&registers->annex, message_bytes(other->annex));
    }
    arena_free(arena);
    if (error == NULL) registers_expire(registers, now);
    return error;
}
