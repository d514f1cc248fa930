#include "tools/logs/unpack.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tools/logs/libarchive.h"

#include <stdlib.h>

enum { NESTING_MAX = 8 };

int64_t unpack_time(int64_t seconds)
{
    return seconds > 0 && seconds <= UINT32_MAX ? seconds * SECOND : 0;
}

static char *entry_name(const struct unpack_visitor *visitor, struct unpack_item archive, const char *path)
{
    return mem_printf("%s%c%s", archive.name, visitor->separator,
                      string_starts_with(path, "./") ? path + 2 : path);
}

/* Visits each entry of the archive `input`, and then frees `input`. Returns what went wrong, or NULL. */
static const char *visit_archive(const struct unpack_visitor *visitor, struct unpack_item archive,
                                 struct log_input *input)
{
    for (struct archive_entry *entry; (entry = log_input_next_entry(input)) != NULL;) {
        const char *path =
            libarchive()->entry_pathname(entry) != NULL ? libarchive()->entry_pathname(entry) : "?";
        const char *link = libarchive()->entry_hardlink(entry);
        char *name = entry_name(visitor, archive, path);
        char *original = link != NULL ? entry_name(visitor, archive, link) : NULL;
        const struct unpack_item item = {name, unpack_time(libarchive()->entry_mtime(entry)),
                                         .nesting = archive.nesting + 1};

        if (libarchive()->entry_filetype(entry) == AE_IFREG && link == NULL)
            unpack_visit(visitor, item, input);
        else if (libarchive()->entry_filetype(entry) != AE_IFDIR && visitor->on_special != NULL)
            visitor->on_special(visitor->context, name, original);
        free(original);
        free(name);
    }
    const char *problem = log_input_problem(input);
    log_input_free(input);
    return problem;
}

/* Returns the modification time from a gzip header if that is earlier than `modified`, and otherwise
 * `modified`. Unlike the file's own time, the time in the header survives copying. */
static int64_t original_time(struct log_input *input, int64_t modified)
{
    enum { TIME_END = 8 }; /* the time is in bytes 4 to 7 of a gzip header */
    if (log_input_compression(input) != LOG_GZIP) return modified;
    struct bytes head = log_input_peek(input, TIME_END);
    int64_t stored = head.size >= TIME_END ? unpack_time((int64_t)(le64_get(head.data) >> 32)) : 0;
    return stored != 0 && stored < modified ? stored : modified;
}

static void visit_compressed(const struct unpack_visitor *visitor, struct unpack_item item,
                             struct log_input *input)
{
    item.modified = original_time(input, item.modified);
    struct log_input *unpacked = log_input_unpack(input, log_input_compression(input));
    item.nesting++;
    unpack_visit(visitor, item, unpacked);

    /* Plain text may follow the compressed data, as after `cat etcd.log.1.gz etcd.log`. */
    bool has_ended = log_input_peek(unpacked, 1).size == 0 && log_input_problem(unpacked) == NULL;
    log_input_free(unpacked);
    struct bytes rest = has_ended ? log_input_peek(input, 1) : BYTES_EMPTY;
    item.is_trailer = true;
    if (rest.size > 0 && rest.data[0] != 0) unpack_visit(visitor, item, input);
}

void unpack_visit(const struct unpack_visitor *visitor, struct unpack_item item, struct log_input *input)
{
    bool stays_packed = visitor->packed_suffix != NULL && string_ends_with(item.name, visitor->packed_suffix);
    const char *problem = NULL;
    struct log_input *archive;

    if (item.nesting > NESTING_MAX)
        problem = "it is packed more than 8 times over: unpack it first";
    else if (!stays_packed && log_input_compression(input) != LOG_UNCOMPRESSED)
        visit_compressed(visitor, item, input);
    else if ((archive = log_input_of_archive(input)) != NULL)
        problem = visit_archive(visitor, item, archive);
    else
        problem = visitor->on_file(visitor->context, item, input);

    if (problem != NULL && visitor->on_problem != NULL)
        visitor->on_problem(visitor->context, item.name, problem);
}
