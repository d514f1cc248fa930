#include "backend/backend_copy.h"

#include "backend/backend_internal.h"
#include "base/memory.h"
#include "base/prefetch.h"

#include <stdlib.h>

struct part {
    uint8_t *to;
    struct bytes from;
    bool is_row;
    uint32_t checksum;
};

struct backend_copy {
    struct backend_copy *next;
    struct backend_reader reader;
    struct blob *piece;
    size_t count;
    struct part parts[]; /* followed by a copy of the frame */
};

static uint8_t *add_part(struct backend_copy *copy, uint8_t *to, struct bytes from)
{
    copy->parts[copy->count++] = (struct part){.to = to, .from = from};
    return to + from.size;
}

struct blob *backend_splice(struct backend *backend, struct bytes frame, const struct backend_splice *splices,
                            size_t count, struct backend_copy **list)
{
    size_t size = frame.size, parts_max = 2 * count + 1;
    for (size_t i = 0; i < count; i++) size += splices[i].row.size;
    struct blob *piece = blob_new(size);

    struct backend_copy *copy = mem_alloc(sizeof(*copy) + parts_max * sizeof(struct part) + frame.size);
    *copy = (struct backend_copy){.piece = blob_ref(piece)};
    uint8_t *own_frame = (uint8_t *)&copy->parts[parts_max], *to = piece->data;
    bytes_copy(own_frame, frame);

    size_t offset = 0;
    for (const struct backend_splice *splice = splices; splice < splices + count; splice++) {
        to = add_part(copy, to, bytes_of(own_frame + offset, splice->offset - offset));
        offset = splice->offset;
        if (bolt_is_mapped(backend->view.tx, splice->row))
            copy->parts[copy->count++] = (struct part){to, splice->row, true, splice->checksum};
        else
            bytes_copy(to, splice->row); /* copy now: the row's batch may be freed soon */
        to += splice->row.size;
    }
    add_part(copy, to, bytes_of(own_frame + offset, frame.size - offset));

    atomic_fetch_add(&backend->view.file->users, 1);
    copy->reader = (struct backend_reader){bolt_duplicate_read(backend->view.tx), backend->view.file};
    copy->next = *list;
    *list = copy;
    return piece;
}

static bool copy_and_check(const struct part *part)
{
    bytes_copy(part->to, part->from);
    return !part->is_row || backend_checksum(bytes_of(part->to, part->from.size)) == part->checksum;
}

static struct error *fill(const struct backend_copy *copy)
{
    enum { PARTS_AHEAD = 4, BYTES_AHEAD = 2048 };
    for (size_t i = 0; i < copy->count; i++) {
        if (i + PARTS_AHEAD < copy->count) {
            struct bytes next = copy->parts[i + PARTS_AHEAD].from;
            prefetch(next.data, next.size < BYTES_AHEAD ? next.size : BYTES_AHEAD);
        }
        const struct part *part = &copy->parts[i];
        if (copy_and_check(part)) continue;
        bolt_read_again(copy->reader.tx, part->from);
        if (!copy_and_check(part))
            return bolt_note_damage(copy->reader.file->bolt,
                                    error_new(ERROR_CORRUPT, "a row of %zu bytes is not what was written",
                                              part->from.size));
    }
    return NULL;
}

static void drop_first(struct backend_copy **list)
{
    struct backend_copy *copy = *list;
    *list = copy->next;
    backend_read_end(&copy->reader);
    blob_unref(copy->piece);
    free(copy);
}

struct error *backend_copies_run_one(struct backend_copy **list)
{
    if (*list == NULL) return NULL;
    struct error *error = fill(*list);
    drop_first(list);
    return error;
}

struct error *backend_copies_run(struct backend_copy **list)
{
    struct error *error = NULL;
    while (*list != NULL && error == NULL) error = backend_copies_run_one(list);
    backend_copies_drop(list);
    return error;
}

void backend_copies_drop(struct backend_copy **list)
{
    while (*list != NULL) drop_first(list);
}
