#include "backend/backend_copy.h"

#include "backend/backend_internal.h"
#include "base/memory.h"
#include "base/prefetch.h"

#include <stdlib.h>

struct backend_copy {
    struct backend_copy *next;
    struct backend_reader reader;
    struct blob *piece;
    struct bytes frame; /* a copy of the frame, stored after `splices` */
    size_t count;
    struct backend_splice splices[]; /* row.data is NULL if that row was already copied into `piece` */
};

struct blob *backend_splice(struct backend *backend, struct bytes frame, const struct backend_splice *splices,
                            size_t count, struct backend_copy **list)
{
    size_t size = frame.size;
    for (size_t i = 0; i < count; i++) size += splices[i].row.size;
    struct blob *piece = blob_new(size);

    struct backend_copy *copy = mem_alloc(sizeof(*copy) + count * sizeof(*splices) + frame.size);
    uint8_t *own_frame = (uint8_t *)&copy->splices[count];
    *copy = (struct backend_copy){.piece = blob_ref(piece),
                                  .frame = bytes_of(own_frame, frame.size),
                                  .count = count};
    memcpy(copy->splices, splices, count * sizeof(*splices));
    bytes_copy(own_frame, frame);

    size_t rows_before = 0; /* the bytes of the rows that precede this splice */
    for (struct backend_splice *splice = copy->splices; splice < copy->splices + count; splice++) {
        if (!bolt_is_mapped(backend->view.tx, splice->row)) {
            /* Copy it now, because the row's batch may be freed soon. */
            bytes_copy(piece->data + rows_before + splice->offset, splice->row);
            splice->row.data = NULL;
        }
        rows_before += splice->row.size;
    }

    atomic_fetch_add(&backend->view.file->users, 1);
    copy->reader = (struct backend_reader){bolt_duplicate_read(backend->view.tx), backend->view.file};
    copy->next = *list;
    *list = copy;
    return piece;
}

static bool copy_and_check(uint8_t *to, const struct backend_splice *splice)
{
    bytes_copy(to, splice->row);
    return backend_checksum(bytes_of(to, splice->row.size)) == splice->checksum;
}

static struct error *fill_row(const struct backend_copy *copy, uint8_t *to,
                              const struct backend_splice *splice)
{
    if (splice->row.data == NULL || copy_and_check(to, splice)) return NULL;
    bolt_read_again(copy->reader.tx, splice->row);
    if (copy_and_check(to, splice)) return NULL;
    return bolt_note_damage(copy->reader.file->bolt,
                            error_new(ERROR_CORRUPT, "a row of %zu bytes is not what was written",
                                      splice->row.size));
}

static struct error *fill(const struct backend_copy *copy)
{
    enum { ROWS_AHEAD = 2, BYTES_AHEAD = 2048 };
    uint8_t *to = copy->piece->data;
    size_t offset = 0; /* how much of the frame has been copied */
    for (size_t i = 0; i < copy->count; i++) {
        if (i + ROWS_AHEAD < copy->count) {
            struct bytes next = copy->splices[i + ROWS_AHEAD].row;
            prefetch(next.data, next.size < BYTES_AHEAD ? next.size : BYTES_AHEAD);
        }
        const struct backend_splice *splice = &copy->splices[i];
        to = mempcpy(to, copy->frame.data + offset, splice->offset - offset);
        offset = splice->offset;
        TRY(fill_row(copy, to, splice));
        to += splice->row.size;
    }
    memcpy(to, copy->frame.data + offset, copy->frame.size - offset);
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
