#include "archive/format/rule_copies.h"

#include "archive/format/series.h"
#include "base/crc32c.h"
#include "base/cstring.h"

#include <inttypes.h>

#define PREFIX "rules-"

struct fs_listing rule_copies_list(struct fs *fs, const char *series, struct arena *arena)
{
    struct fs_listing files;
    size_t count = 0;
    error_free(fs_list_in(fs, series, arena, &files));
    for (size_t i = 0; i < files.count; i++) {
        bool is_temporary = strchr(files.names[i], '.') != NULL;
        if (!string_starts_with(files.names[i], PREFIX) || is_temporary) continue;
        files.names[count] = files.names[i];
        files.paths[count++] = files.paths[i];
    }
    files.count = count;
    return files;
}

static struct error *add(struct fs *fs, const char *series, uint64_t member, struct bytes content,
                         struct arena *arena)
{
    const char *own = arena_printf(arena, PREFIX "%" PRIx64 "-", member);
    const char *name = arena_printf(arena, "%s%08" PRIx32, own, crc32c(0, content.data, content.size));
    const char *part = arena_printf(arena, "%s/%snew" SERIES_PART_SUFFIX, series, own);
    TRY(fs_write_file(fs, part, FS_CREATE | FS_TRUNCATE, content));
    TRY(fs_rename(fs, part, arena_printf(arena, "%s/%s", series, name)));
    TRY(fs_sync_directory(fs, series));

    const struct fs_listing copies = rule_copies_list(fs, series, arena);
    for (size_t i = 0; i < copies.count; i++)
        if (string_starts_with(copies.names[i], own) && strcmp(copies.names[i], name) != 0)
            TRY(fs_remove(fs, copies.paths[i]));
    return NULL;
}

struct error *rule_copies_add(struct fs *fs, const char *series, uint64_t member, struct bytes content)
{
    struct arena *arena = arena_new();
    struct error *error = add(fs, series, member, content, arena);
    arena_free(arena);
    return error;
}
