#include "config.h"

#include "tui/lab/installed.h"

#include "base/array.h"
#include "base/embed.h"
#include "tui/app/plain_text.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define BUILT_IN_FOLDER "(built in)"

/* The pack has two zero-terminated strings for each lesson: its file name and its text. */
EMBED(built_in_lessons, "tui/lab/lessons.pack");
EMBED(web_assembly, "tui/lab/laboratory.wasm");

static const char *next_string(const char *string)
{
    return string + strlen(string) + 1;
}

/* Finds an installed file or folder. Looks relative to the executable first, and then in DATA_FOLDER. */
static bool find(const char *name, char path[PATH_MAX])
{
    static const char *const places[] = {("../share/" PACKAGE), "Documentation"};
    char program[PATH_MAX];
    ssize_t size = readlink("/proc/self/exe", program, sizeof(program) - 1);
    program[size > 0 ? size : 0] = 0;
    char *slash = strrchr(program, '/');
    if (slash != NULL) *slash = 0;
    for (size_t i = 0; i < ARRAY_COUNT(places); i++)
        if ((size_t)snprintf(path, PATH_MAX, "%s/%s/%s", program, places[i], name) < PATH_MAX &&
            access(path, R_OK) == 0)
            return true;
    snprintf(path, PATH_MAX, "%s/%s", DATA_FOLDER, name);
    return access(path, R_OK) == 0;
}

static int by_name(const void *left, const void *right)
{
    return strcmp(left, right);
}

static void list_built_in(struct installed_lessons *lessons)
{
    snprintf(lessons->folder, sizeof(lessons->folder), BUILT_IN_FOLDER);
    for (const char *file = built_in_lessons; *file != 0 && lessons->count < INSTALLED_LESSONS_MAX;
         file = next_string(next_string(file)))
        snprintf(lessons->files[lessons->count++], NAME_MAX + 1, "%s", file);
}

void installed_lessons(struct installed_lessons *lessons)
{
    DIR *folder = find("lessons", lessons->folder) ? opendir(lessons->folder) : NULL;
    lessons->count = 0;
    if (folder == NULL) {
        list_built_in(lessons);
        return;
    }

    for (const struct dirent *entry;
         lessons->count < INSTALLED_LESSONS_MAX && (entry = readdir(folder)) != NULL;) {
        const char *dot = strrchr(entry->d_name, '.');
        if (dot != NULL && strcmp(dot, ".lesson") == 0)
            snprintf(lessons->files[lessons->count++], NAME_MAX + 1, "%s", entry->d_name);
    }
    closedir(folder);
    qsort(lessons->files, lessons->count, sizeof(lessons->files[0]), by_name);
}

struct error *installed_read(const char *path, struct buf *text)
{
    static const char folder[] = BUILT_IN_FOLDER "/";
    const char *wanted = strncmp(path, folder, strlen(folder)) == 0 ? path + strlen(folder) : "";

    for (const char *file = built_in_lessons; *file != 0; file = next_string(next_string(file))) {
        if (strcmp(file, wanted) != 0) continue;
        buf_append_string(text, next_string(file));
        return NULL;
    }
    return plain_text_read(path, text);
}

struct bytes installed_web_assembly(void)
{
    return EMBEDDED(web_assembly);
}
