#include "flight/tier.h"
#include "base/error_combine.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILE_ROTATE_SIZE = 190000, FILE_MAX = 1 << 20, FILES_VISITED = 3, DIGITS = 8 };

struct path {
    char text[PATH_MAX];
};

static struct path path_of(const struct tier *tier, uint32_t number)
{
    struct path path;
    (void)snprintf(path.text, sizeof(path.text), "%s/%s-%0*u", tier->folder, tier->name, DIGITS, number);
    return path;
}

/* Returns the sequence number in a file name; 0 if the file does not belong to this tier. */
static uint32_t number_of(const struct tier *tier, const char *name)
{
    size_t size = strlen(tier->name);
    if (strncmp(name, tier->name, size) != 0 || name[size] != '-') return 0;
    const char *digits = name + size + 1;
    return strspn(digits, "0123456789") == DIGITS && digits[DIGITS] == 0 ? (uint32_t)strtoul(digits, NULL, 10)
                                                                         : 0;
}

static struct error *remove_oldest(struct tier *tier)
{
    TRY(error_ignore(ERROR_NOT_FOUND, fs_remove(tier->fs, path_of(tier, tier->files[0].number).text)));
    memmove(tier->files, tier->files + 1, --tier->count * sizeof(tier->files[0]));
    return NULL;
}

void tier_shrink(struct tier *tier, size_t count)
{
    while (tier->count > count)
        if (!call_succeeds(remove_oldest(tier))) return;
}

void tier_close(struct tier *tier)
{
    if (tier->newest != NULL) error_free(fs_file_close(tier->newest));
    tier->newest = NULL;
}

static struct error *begin_file(struct tier *tier)
{
    uint32_t number = tier->count == 0 ? 1 : tier->files[tier->count - 1].number + 1;
    tier_close(tier);
    if (tier->count == TIER_FILES_MAX) TRY(remove_oldest(tier));
    TRY(fs_open(tier->fs, path_of(tier, number).text, FS_WRITE | FS_CREATE | FS_TRUNCATE, &tier->newest));
    tier->files[tier->count++] = (struct tier_file){.number = number};
    return tier->must_not_grow && tier->count > 2 ? remove_oldest(tier) : NULL;
}

/* ---- Opening ---- */

static struct error *adopt_file(struct tier *tier, uint32_t number)
{
    if (tier->count == TIER_FILES_MAX) TRY(remove_oldest(tier));
    struct tier_file *file = &tier->files[tier->count++];
    *file = (struct tier_file){.number = number, .size = FILE_ROTATE_SIZE};

    /* An unreadable file stays in the list, and is removed when it is the oldest. */
    struct fs_file *opened = NULL;
    error_free(fs_open(tier->fs, path_of(tier, number).text, FS_READ, &opened));
    if (opened == NULL) return NULL;
    error_free(fs_file_size(opened, &file->size));
    return fs_file_close(opened);
}

/* Passes a file's records to `visit`, and sets *intact to its size without a torn last write. */
static struct error *visit_file(const struct tier *tier, uint32_t number, tier_record_fn *visit,
                                void *context, size_t *intact)
{
    struct buf content = {0};
    struct error *error = fs_read_file(tier->fs, path_of(tier, number).text, FILE_MAX, &content);
    struct chunk_scan scan = {.name = tier->name, .file = buf_bytes(&content), .error = error};
    for (struct chunk chunk; chunk_next(&scan, &chunk);) {
        struct chunk_reader reader = chunk_reader_of(chunk.data);
        for (struct chunk_record record; visit != NULL && chunk_read(&reader, &record);)
            visit(context, &record);
    }

    *intact = scan.intact;
    buf_deinit(&content);
    return scan.error;
}

/* Reopens the newest file for appending, so that a crash loop does not rotate the older files away. */
static struct error *resume(struct tier *tier, tier_record_fn *visit, void *context)
{
    size_t intact, visited = visit == NULL ? 1 : FILES_VISITED;
    for (size_t i = tier->count > visited ? tier->count - visited : 0; i + 1 < tier->count; i++)
        error_free(visit_file(tier, tier->files[i].number, visit, context, &intact));

    struct tier_file *file = &tier->files[tier->count - 1];
    TRY(visit_file(tier, file->number, visit, context, &intact));
    TRY(fs_open(tier->fs, path_of(tier, file->number).text, FS_WRITE, &tier->newest));
    if (intact < file->size) TRY(fs_file_truncate(tier->newest, intact));
    file->size = intact;
    return NULL;
}

struct error *tier_open(struct tier *tier, tier_record_fn *visit, void *context)
{
    char **names;
    size_t count;
    struct error *error = NULL;
    tier_close(tier);
    tier->count = 0;
    TRY(fs_list(tier->fs, tier->folder, &names, &count));
    for (size_t i = 0; i < count && error == NULL; i++)
        if (number_of(tier, names[i]) != 0) error = adopt_file(tier, number_of(tier, names[i]));
    fs_names_free(names, count);
    if (error != NULL) return error;

    /* A damaged file is left untouched, so that readers can report it. */
    if (tier->count > 0 && !call_succeeds(resume(tier, visit, context))) tier_close(tier);
    return tier->newest == NULL ? begin_file(tier) : NULL;
}

static bool is_removed(const struct tier *tier, size_t index)
{
    bool exists = true;
    return call_succeeds(fs_exists(tier->fs, path_of(tier, tier->files[index].number).text, &exists)) &&
           !exists;
}

bool tier_has_lost_files(const struct tier *tier)
{
    return tier->count > 0 && (is_removed(tier, 0) || is_removed(tier, tier->count - 1));
}

/* ---- Writing and reading ---- */

static uint64_t total_size(const struct tier *tier)
{
    uint64_t size = 0;
    for (size_t i = 0; i < tier->count; i++) size += tier->files[i].size;
    return size;
}

struct error *tier_append(struct tier *tier, struct bytes records)
{
    if (chunk_begins(records) &&
        (tier->newest == NULL || tier->files[tier->count - 1].size >= FILE_ROTATE_SIZE))
        TRY(begin_file(tier));
    assert(tier->newest != NULL);
    while (tier->count > 1 && total_size(tier) + records.size > tier->limit) TRY(remove_oldest(tier));

    struct tier_file *file = &tier->files[tier->count - 1];
    struct error *error = fs_file_pwrite(tier->newest, records.data, records.size, file->size);
    if (error == NULL)
        file->size += records.size;
    else
        error_free(fs_file_truncate(tier->newest, file->size));
    file->until = 0;
    return error;
}

static bool is_wanted(const Cetcdpb__FlightReadRequest *request, int64_t since, int64_t until)
{
    return until >= request->since && (request->until == 0 || since <= request->until);
}

static struct error *read_file(const struct tier *tier, struct tier_file *file,
                               const Cetcdpb__FlightReadRequest *request, struct buf *out)
{
    const struct path path = path_of(tier, file->number);
    struct buf content = {0};
    struct error *error = fs_read_file(tier->fs, path.text, FILE_MAX, &content);
    struct chunk_scan scan = {.name = path.text, .file = buf_bytes(&content), .error = error};

    file->since = INT64_MAX;
    for (struct chunk chunk; chunk_next(&scan, &chunk);) {
        if (chunk.since < file->since) file->since = chunk.since;
        if (chunk.until > file->until) file->until = chunk.until;
        if (is_wanted(request, chunk.since, chunk.until)) buf_append_bytes(out, chunk.data);
    }
    if (scan.error != NULL) file->until = 0; /* the time span of a damaged file is unknown */
    buf_deinit(&content);
    return scan.error;
}

struct error *tier_read(struct tier *tier, const Cetcdpb__FlightReadRequest *request, uint32_t *number,
                        struct buf *out)
{
    for (size_t i = 0; i < tier->count; i++) {
        struct tier_file *file = &tier->files[i];
        if (file->number < *number || (file->until != 0 && !is_wanted(request, file->since, file->until)))
            continue;
        *number = i + 1 < tier->count ? file->number + 1 : 0;
        return read_file(tier, file, request, out);
    }
    *number = 0;
    return NULL;
}
