#include "archive/write/series_memory.h"

#include "base/arena.h"
#include "fs/files.h"
#include "fs/output_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define HEADER_FORMAT "archive 1\nmember %" PRIx64 "\nseries"
#define EXPECTS       "\nexpects "
#define DIRECTORY     "\ndirectory "

enum { FILE_SIZE_MAX = 8192 };

/* Compares directories by inode, because a path has many spellings. Falls back to comparing the paths if one
 * is missing, as when its volume is not mounted. */
static bool is_same_directory(const char *one, const char *other)
{
    struct stat first, second;
    if (stat(one, &first) != 0 || stat(other, &second) != 0) return strcmp(one, other) == 0;
    return first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

static bool skip(char **at, const char *text)
{
    if (strncmp(*at, text, strlen(text)) != 0) return false;
    *at += strlen(text);
    return true;
}

struct series_memory series_memory_parse(char *text, uint64_t owner, const char **directory)
{
    struct series_memory memory = {0};
    char head[sizeof(HEADER_FORMAT) + 16], *at = text;
    snprintf(head, sizeof(head), HEADER_FORMAT, owner);
    *directory = NULL;
    if (!skip(&at, head)) return memory;

    for (size_t i = 0; i < SERIES_TRAIL_MAX && *at == ' '; i++) memory.ids[i] = strtoull(at, &at, 16);
    memory.expected = skip(&at, EXPECTS) ? strtoull(at, &at, 16) : memory.ids[0];
    if (!skip(&at, DIRECTORY)) return memory;

    char *end = strrchr(at, '\n');
    if (end != NULL) *end = '\0';
    *directory = at;
    return memory;
}

void series_memory_format(const struct series_memory *memory, uint64_t owner, const char *directory,
                          struct buf *out)
{
    buf_printf(out, HEADER_FORMAT, owner);
    for (size_t i = 0; i < SERIES_TRAIL_MAX && memory->ids[i] != 0; i++)
        buf_printf(out, " %" PRIx64, memory->ids[i]);
    buf_printf(out, EXPECTS "%" PRIx64 DIRECTORY "%s\n", memory->expected, directory);
}

struct series_memory series_memory_read(const struct series_memory_file *file)
{
    struct arena *arena = arena_new();
    struct buf content = {0};
    const char *directory;
    error_free(fs_read_file(fs_real(), file->path, FILE_SIZE_MAX, &content));
    struct series_memory memory =
        series_memory_parse(arena_take_text(arena, &content), file->owner, &directory);
    if (directory != NULL && !is_same_directory(directory, file->directory)) memory.expected = 0;
    arena_free(arena);
    return memory;
}

struct error *series_memory_write(const struct series_memory_file *file, const struct series_memory *memory)
{
    struct buf text = {0};
    series_memory_format(memory, file->owner, file->directory, &text);
    struct error *error = output_file_write(file->path, OUTPUT_FILE_PRIVATE, buf_bytes(&text));
    buf_deinit(&text);
    return error;
}
