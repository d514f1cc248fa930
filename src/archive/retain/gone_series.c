#include "archive/retain/gone_series.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "fs/files.h"

#include <inttypes.h>

enum { RECORDS_MAX = 64 };

static const char *folder_of(const struct writer_config *place, struct arena *arena)
{
    return arena_printf(arena, "%s/" SERIES_FOLDER, place->directory);
}

static bool is_record(const char *name)
{
    return strncmp(name, SERIES_GONE_PREFIX, strlen(SERIES_GONE_PREFIX)) == 0;
}

void gone_series_add(const struct writer_config *place, const struct archive_series *series)
{
    struct arena *arena = arena_new();
    const char *folder = folder_of(place, arena);
    struct fs_listing files = {0};
    size_t kept = 0;
    error_free(fs_list_in(place->fs, folder, arena, &files));
    for (size_t i = files.count; i-- > 0;)
        if (is_record(files.names[i]) && ++kept >= RECORDS_MAX)
            error_free(fs_remove(place->fs, files.paths[i]));

    /* The name has the second in which the series began, so that the oldest sorts first. */
    error_free(
        fs_create_file(place->fs, arena_printf(arena, "%s/" SERIES_GONE_PREFIX "%012" PRId64 "-%" PRIx64,
                                               folder, series->created / SECOND, series->id)));
    arena_free(arena);
}

bool gone_series_has(const struct writer_config *place, uint64_t id)
{
    struct arena *arena = arena_new();
    const char *suffix = arena_printf(arena, "-%" PRIx64, id);
    struct fs_listing files = {0};
    bool has = false;
    error_free(fs_list_in(place->fs, folder_of(place, arena), arena, &files));
    for (size_t i = 0; i < files.count && !has; i++)
        has = is_record(files.names[i]) && string_ends_with(files.names[i], suffix);
    arena_free(arena);
    return has;
}
