#include "tui/lab/grade_folder.h"

#include "base/memory.h"
#include "tui/lab/grade.h"
#include "tui/screen/canvas.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Prints the table by way of a canvas, which measures wide characters and makes control characters harmless. */
static void print_table(struct grade_row *rows, size_t count, FILE *out)
{
    enum { CELL_MAX = 120, GAP = 2 };
    struct canvas canvas = {.cells = NULL};
    struct buf line = {0};
    int widths[GRADE_COLUMNS] = {0};
    canvas_resize(&canvas, CANVAS_SIZE_MAX, 1, glyphs_get(false));

    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < GRADE_COLUMNS; k++) {
            int width = canvas_text_width(&canvas, buf_bytes(&rows[i].cells[k]));
            if (width > widths[k]) widths[k] = width > CELL_MAX && k != GRADE_COMMENT ? CELL_MAX : width;
        }

    for (size_t i = 0; i < count; i++) {
        canvas_resize(&canvas, CANVAS_SIZE_MAX, 1, glyphs_get(false));
        for (int k = 0, x = 0; k < GRADE_COLUMNS; x += widths[k++] + GAP) {
            canvas_put(&canvas, x, 0, widths[k], STYLE_NORMAL, buf_bytes(&rows[i].cells[k]));
        }
        buf_clear(&line);
        canvas_row_text(&canvas, 0, &line);
        fprintf(out, "%s\n", buf_string(&line));
    }
    buf_deinit(&line);
    canvas_deinit(&canvas);
}

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && strcmp(entry->d_name, "__MACOSX") != 0;
}

/* The files to grade. In `paths`, a zero byte ends each path. */
struct listing {
    struct buf paths;
    size_t count;
    const char *folder; /* the only folder given, which the table leaves out of the paths; NULL: none */
    struct buf places;  /* the canonical paths, each between zero bytes, to detect duplicates */
    size_t earlier;     /* the size of `places` before the current command-line argument */
    struct stat homework, table; /* the lesson file and the output file; zeroed if absent */
};

static bool is_same_file(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino;
}

/* Whether the path is the homework's lesson file or the output file. Both may be among the students' files. */
static bool is_teachers_own(const struct listing *listing, const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 &&
           (is_same_file(&status, &listing->homework) || is_same_file(&status, &listing->table));
}

/* Adds the path unless an earlier argument has listed it, as with "class" and "class/ada". Only the folder is
 * resolved, so a symbolic link to another student's file keeps its own row. */
static void add_once(struct listing *listing, const char *path)
{
    char *outer = mem_strdup(path), *inner = mem_strdup(path), *folder = realpath(dirname(outer), NULL);
    size_t start = listing->places.size;
    buf_append_byte(&listing->places, 0);
    buf_printf(&listing->places, "%s/%s", folder != NULL ? folder : path, basename(inner));
    buf_append_byte(&listing->places, 0);
    const uint8_t *places = listing->places.data;
    if (memmem(places, listing->earlier, places + start, listing->places.size - start) == NULL) {
        buf_append_bytes(&listing->paths, bytes_of(path, strlen(path) + 1));
        listing->count++;
    }
    free(folder);
    free(inner);
    free(outer);
}

/* The chain of folders that are being listed, to detect cycles of symbolic links. */
struct visit {
    struct stat status;
    const struct visit *outer;
};

static const char *separator_after(const char *folder)
{
    return folder[0] != 0 && folder[strlen(folder) - 1] == '/' ? "" : "/";
}

/* Lists files recursively. Course platforms make a folder for each student, so an empty folder gets a row, too. */
static struct error *list_files(const char *path, const struct visit *outer, struct listing *listing)
{
    struct visit visit = {.outer = outer};
    struct dirent **entries = NULL;
    bool exists = stat(path, &visit.status) == 0;
    for (const struct visit *at = outer; exists && at != NULL; at = at->outer)
        if (is_same_file(&at->status, &visit.status)) return NULL;
    bool is_folder = exists && S_ISDIR(visit.status.st_mode);
    int found = is_folder ? scandir(path, &entries, is_visible, alphasort) : 0;
    bool is_whole_class = path == listing->folder;
    struct error *error = found < 0 && is_whole_class ? error_system(errno, "%s", path) : NULL;
    if (found <= 0 && !is_whole_class && !is_teachers_own(listing, path)) add_once(listing, path);
    for (int i = 0; i < found; i++) {
        char *inner = mem_printf("%s%s%s", path, separator_after(path), entries[i]->d_name);
        if (error == NULL) error = list_files(inner, &visit, listing);
        free(inner);
        free(entries[i]);
    }
    free(entries);
    return error;
}

static struct error *list_all(const struct words *paths, struct listing *listing)
{
    for (size_t i = 0; i < paths->count; i++) {
        const char *path = word_string(paths, i);
        struct stat status;
        /* With several paths, use lstat, so that a dangling link gets a row instead of failing the command. */
        if ((paths->count == 1 ? stat : lstat)(path, &status) != 0) return error_system(errno, "%s", path);
        if (paths->count == 1 && S_ISDIR(status.st_mode)) listing->folder = path;
        listing->earlier = listing->places.size;
        TRY(list_files(path, NULL, listing));
    }
    return NULL;
}

static struct error *check_file(const char *path)
{
    struct stat status;
    if (access(path, R_OK) != 0) return error_system(errno, "%s", path);
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode))
        return lab_error(ERROR_INVALID, S_ISDIR(status.st_mode) ? SAY_GRADE_EMPTY_FOLDER : SAY_GRADE_NO_FILE);
    return NULL;
}

static void grade_all(struct listing *listing, const struct grade_lessons *given, FILE *out)
{
    const char *paths = buf_string(&listing->paths), *folder = listing->folder;
    size_t common = folder == NULL ? 0 : strlen(folder) + strlen(separator_after(folder)), passed = 0;
    struct grade_table table = {.count = 0};
    struct grade_row *head = grade_add_row(&table, "");
    for (enum grade_column k = 0; k < GRADE_COLUMNS; k++)
        buf_append_string(&head->cells[k], grade_heading(k));

    for (size_t i = 0; i < listing->count; i++, paths += strlen(paths) + 1) {
        struct error *error = check_file(paths);
        if (error == NULL)
            grade_file(paths, paths + common, given, &table);
        else
            grade_write_result(error, grade_add_row(&table, paths + common));
    }

    for (size_t i = 0; i < table.count; i++) passed += table.rows[i].has_passed;
    print_table(table.rows, table.count, out);
    fprintf(out, "\n%s\n", lab_format(SAY_GRADE_SUM, LAB_NUMBER(passed), LAB_NUMBER(table.count - 1)).text);
    grade_table_deinit(&table);
}

struct error *grade_runs(const struct words *paths, const char *name, FILE *out)
{
    struct lesson *given = NULL;
    if (name[0] != 0) TRY(lesson_open(name, &given));
    struct listing listing = {.count = 0};
    if (given != NULL) (void)stat(given->path, &listing.homework);
    (void)fstat(fileno(out), &listing.table);
    struct error *error = given != NULL && !given->is_homework
                              ? lab_error(ERROR_INVALID, SAY_NO_HOMEWORK, name)
                              : list_all(paths, &listing);
    if (error == NULL) grade_all(&listing, &(const struct grade_lessons){.chosen = given}, out);
    buf_deinit(&listing.paths);
    buf_deinit(&listing.places);
    lesson_free(given);
    return error;
}
