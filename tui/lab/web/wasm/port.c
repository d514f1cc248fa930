/* Replaces the operating system in the WebAssembly build: files that the page has handed over, downloads, and memory. */
#include "base/array.h"
#include "base/memory.h"
#include "base/parallel.h"
#include "fs/output_file.h"
#include "tui/app/plain_text.h"
#include "tui/lab/installed.h"
#include "tui/lab/web/browser.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* live.js implements this function. */
void page_download(const char *name, const void *data, size_t size);
/* live.js calls these. It allocates their arguments with mem_alloc, and the functions take ownership. */
const char *port_call(char *call);
void port_add_file(char *path, const void *data, size_t size);

/* ---- functions that the page's JavaScript calls ---- */

static struct file {
    char *path;
    struct bytes content;
    size_t position;
} * files;
static size_t file_count;

const char *port_call(char *call)
{
    const char *answer = browser_call(call);
    free(call);
    return answer;
}

static size_t find_file(const char *path)
{
    size_t at = 0;
    while (at < file_count && strcmp(files[at].path, path) != 0) at++;
    return at;
}

void port_add_file(char *path, const void *data, size_t size)
{
    size_t at = find_file(path);
    if (at == file_count) {
        ARRAY_ADD(files, file_count, (struct file){0});
    } else {
        free(files[at].path);
        free((void *)files[at].content.data);
    }
    files[at] = (struct file){.path = path, .content = bytes_of(data, size)};
}

/* ---- files ---- */

int open(const char *path, int flags, ...)
{
    (void)flags;
    size_t at = find_file(path);
    errno = ENOENT;
    if (at == file_count) return -1;
    files[at].position = 0;
    return (int)at;
}

ssize_t read(int descriptor, void *to, size_t most)
{
    struct file *file = &files[descriptor];
    size_t left = file->content.size - file->position, size = left < most ? left : most;
    memcpy(to, file->content.data + file->position, size);
    file->position += size;
    return (ssize_t)size;
}

int close(int descriptor)
{
    (void)descriptor;
    return 0;
}

void installed_lessons(struct installed_lessons *lessons)
{
    static const char folder[] = "lessons/";
    *lessons = (struct installed_lessons){.folder = "lessons"};
    for (size_t i = 0; i < file_count && lessons->count < INSTALLED_LESSONS_MAX; i++)
        if (strncmp(files[i].path, folder, strlen(folder)) == 0)
            snprintf(lessons->files[lessons->count++], NAME_MAX + 1, "%s", files[i].path + strlen(folder));
}

struct error *installed_read(const char *path, struct buf *text)
{
    return plain_text_read(path, text);
}

struct error *output_file_write(const char *path, unsigned flags, struct bytes content)
{
    (void)flags;
    page_download(path, content.data, content.size);
    return NULL;
}

/* ---- base/parallel.h on a single thread ---- */

size_t parallel_threads(uint64_t work, uint64_t least)
{
    (void)work, (void)least;
    return 1;
}

void parallel_run(void *(*run)(void *task), void *tasks, size_t size, size_t count)
{
    for (size_t i = 0; i < count; i++) run((char *)tasks + i * size);
}

/* ---- anonymous mmap on top of malloc; the callers do not need zeroed memory ---- */

void *mmap(void *address, size_t size, int access, int flags, int descriptor, off_t offset)
{
    (void)address, (void)access, (void)flags, (void)descriptor, (void)offset;
    return mem_alloc(size);
}

void *mremap(void *old, size_t old_size, size_t size, int flags, ...)
{
    (void)old_size, (void)flags;
    return mem_realloc(old, size);
}

int munmap(void *address, size_t size)
{
    (void)size;
    free(address);
    return 0;
}
