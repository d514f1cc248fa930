#include "shell/base/whole_file.h"

#include "base/cgroup.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8_text.h"
#include "shell/base/text_file.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#define TEXT_SIZE_MAX ((uint64_t)16 << 30)

/* The size of the pieces in which a text is read. It is large enough for the allocator to return each freed
 * piece to the system. */
enum { PIECE_SIZE = 32 << 20 };
enum { CHECKED_SIZE = 1 << 20 };

uint64_t whole_file_size_max(void)
{
    struct sysinfo host;
    struct rlimit space;
    uint64_t memory = UINT64_MAX;
    if (sysinfo(&host) == 0) {
        uint64_t group = cgroup_memory(""), ram = (uint64_t)host.totalram * host.mem_unit;
        memory = (group < ram ? group : ram) + (uint64_t)host.totalswap * host.mem_unit;
    }
    if (getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur < memory) memory = space.rlim_cur;
    if (getrlimit(RLIMIT_DATA, &space) == 0 && space.rlim_cur < memory) memory = space.rlim_cur;
    return memory / 2 < TEXT_SIZE_MAX ? memory / 2 : TEXT_SIZE_MAX;
}

/* A text that is being read. It is kept in pieces, so that neither growing it nor the final copy into the
 * arena needs twice its size in memory. */
struct whole {
    struct buf *pieces;
    size_t count;
    uint64_t size;
};

static void append(struct whole *whole, struct bytes text)
{
    if (whole->count == 0 || whole->pieces[whole->count - 1].size + text.size > PIECE_SIZE) {
        whole->pieces = mem_realloc(whole->pieces, (whole->count + 1) * sizeof(*whole->pieces));
        whole->pieces[whole->count++] = (struct buf){0};
    }
    buf_append_bytes(&whole->pieces[whole->count - 1], text);
    whole->size += text.size;
}

/* Copies the pieces to `to`, unless that is NULL, and frees them. */
static void drain(struct whole *whole, uint8_t *to)
{
    for (size_t i = 0; i < whole->count; i++) {
        if (to != NULL) to = mempcpy(to, whole->pieces[i].data, whole->pieces[i].size);
        buf_deinit(&whole->pieces[i]);
    }
    free(whole->pieces);
}

/* Returns a lower bound on the bytes of text that remain to be read from the file. Returns 0 for a pipe,
 * whose size is unknown. */
static uint64_t remaining_size_min(const struct text_file *file)
{
    struct stat status;
    off_t at = lseek(file->descriptor, 0, SEEK_CUR);
    if (at < 0 || fstat(file->descriptor, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size < at)
        return 0;
    return (uint64_t)(status.st_size - at);
}

struct error *whole_file_refuse(const char *what, uint64_t limit)
{
    if (limit == TEXT_SIZE_MAX) return error_new(ERROR_LIMIT, "%s is larger than 16 GiB: split it", what);
    return error_new(ERROR_LIMIT,
                     "%s is larger than %" PRIu64
                     " MiB, half of the memory that this process may use: split it, "
                     "or allow more memory",
                     what, limit >> 20);
}

/* Fails if the line that the file has just counted would be misread. */
static struct error *check_line(const struct text_file *file, struct bytes line)
{
    if (!text_is_utf8(line))
        return error_new(ERROR_INVALID, "%s, line %zu: the text " UTF8_TEXT_REFUSAL, file->name, file->line);
    if (utf8_text_find_bare_cr(line) != NULL)
        return error_new(ERROR_INVALID, "%s, line %zu: the line " UTF8_TEXT_BARE_CR_REFUSAL, file->name,
                         file->line);
    return NULL;
}

/* Like text_file_read_line, but returns all complete lines that are already in the buffer, and checks them. */
static struct error *read_lines(struct text_file *file, struct bytes *lines)
{
    TRY(text_file_read_line(file, lines));
    TRY(check_line(file, *lines));
    struct bytes rest = bytes_skip(buf_bytes(&file->text), file->used);
    while (rest.size > 0 && rest.data[rest.size - 1] != '\n') rest.size--;
    lines->size += rest.size;
    file->used += rest.size;

    while (rest.size > 0) {
        file->line++;
        TRY(check_line(file, bytes_split(&rest, '\n')));
    }
    return NULL;
}

static struct error *read_whole(struct text_file *file, whole_file_check_fn *check, struct whole *whole)
{
    uint64_t limit = whole_file_size_max();
    for (;;) {
        struct bytes lines;
        TRY(read_lines(file, &lines));
        if (lines.size == 0) return NULL;
        if (whole->size + lines.size + remaining_size_min(file) > limit)
            return whole_file_refuse(file->name, limit);
        append(whole, lines);
        if (check != NULL && whole->size >= CHECKED_SIZE) {
            TRY(check(file->name, buf_bytes(&whole->pieces[0])));
            check = NULL;
        }
    }
}

struct error *whole_file_read(const char *path, struct bytes start, whole_file_check_fn *check,
                              struct arena *arena, struct bytes *text)
{
    struct text_file file;
    struct whole whole = {0};
    TRY(text_file_open(&file, path, start));
    struct error *error = read_whole(&file, check, &whole);
    text_file_close(&file);

    uint8_t *content = error == NULL ? arena_alloc(arena, whole.size + 1) : NULL;
    drain(&whole, content);
    if (error != NULL) return error;
    content[whole.size] = '\0';
    *text = bytes_of(content, whole.size);
    return NULL;
}
