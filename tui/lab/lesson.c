#include "config.h"

#include "tui/lab/lesson.h"

#include "base/error.h"
#include "base/memory.h"
#include "tui/app/plain_text.h"
#include "tui/lab/command.h"
#include "tui/lab/condition.h"
#include "tui/lab/words.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LESSONS_MAX = 100 };

/* ---- reading one ---- */

enum line_kind { LINE_PHRASE, LINE_COMMAND, LINE_CONDITION };

/* The field for the value of each key. */
static const struct line_key {
    const char *name;
    enum line_kind kind;
    size_t offset; /* offset in a page */
} keys[] = {
    {"text", LINE_PHRASE, offsetof(struct lesson_page, text)},
    {"ask", LINE_PHRASE, offsetof(struct lesson_page, ask)},
    {"answer", LINE_PHRASE, offsetof(struct lesson_page, answer)},
    {"task", LINE_PHRASE, offsetof(struct lesson_page, task)},
    {"done", LINE_PHRASE, offsetof(struct lesson_page, done)},
    {"do", LINE_COMMAND, offsetof(struct lesson_page, start)},
    {"show", LINE_COMMAND, offsetof(struct lesson_page, show)},
    {"play", LINE_CONDITION, offsetof(struct lesson_page, play)},
    {"must", LINE_CONDITION, offsetof(struct lesson_page, must)},
    {"check", LINE_CONDITION, offsetof(struct lesson_page, check)},
};

static const struct line_key *find_key(const char *name)
{
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        if (strcmp(keys[i].name, name) == 0) return &keys[i];
    return NULL;
}

/* A lesson can only control the cluster. It can neither write files nor quit the program. */
static struct error *add_command(struct lesson_commands *commands, const char *line)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    if (command->kind == LAB_SCREEN)
        return lab_error(ERROR_INVALID, "a lesson cannot use \"%s\": it is for the screen",
                         "课程里不能用 \"%s\"：它只用于屏幕", command->name);
    if (commands->count == LESSON_COMMANDS_MAX)
        return lab_error(ERROR_LIMIT, "a page may have %d commands of a kind", "一页中每类命令最多 %d 条",
                         LESSON_COMMANDS_MAX);
    commands->lines[commands->count++] = line;
    return NULL;
}

/* Splits "text.zh" into the name and the language. */
static struct error *split_language(char *name, enum lab_language *language)
{
    char *dot = strchr(name, '.');
    *language = LAB_ENGLISH;
    if (dot == NULL) return NULL;
    *dot = 0;
    if (lab_language_parse(dot + 1, language)) return NULL;
    return lab_error(ERROR_INVALID, "the language \"%s\" is neither en nor zh",
                     "语言 \"%s\" 既不是 en 也不是 zh", dot + 1);
}

static struct error *take_line(struct lesson *lesson, char *name, const char *value)
{
    enum lab_language language;
    TRY(split_language(name, &language));
    if (strcmp(name, "page") == 0) {
        if (lesson->page_count == LESSON_PAGES_MAX)
            return lab_error(ERROR_LIMIT, "a lesson may have %d pages", "一课最多 %d 页", LESSON_PAGES_MAX);
        lesson->page_count++;
        return NULL;
    }
    if (lesson->page_count == 0) {
        if (strcmp(name, "do") == 0) return add_command(&lesson->start, value);
        if (strcmp(name, "title") != 0)
            return lab_error(ERROR_INVALID, "before the first page there is title and do, not \"%s\"",
                             "第一页之前只能有 title 和 do，不能有 \"%s\"", name);
        lesson->title.text[language] = value;
        return NULL;
    }
    const struct line_key *key = find_key(name);
    if (key == NULL) return lab_error(ERROR_INVALID, "there is no key \"%s\"", "没有关键字 \"%s\"", name);
    void *place = (char *)&lesson->pages[lesson->page_count - 1] + key->offset;
    if (key->kind == LINE_COMMAND) return add_command(place, value);
    if (key->kind == LINE_PHRASE) {
        ((struct lab_phrase *)place)->text[language] = value;
        return NULL;
    }
    *(const char **)place = value;
    /* The text only needs to be valid; the result does not matter yet. */
    bool holds;
    return condition_test(value, &(const struct lab_frame){.members = 0}, &holds);
}

/* Reads a value with its continuation lines. They are joined by a blank, except after a character of a script
 * without blanks, which has three bytes or more in UTF-8. */
static void read_value(const char **text, struct buf *value)
{
    for (;;) {
        *text += strspn(*text, " \t");
        size_t size = strcspn(*text, "\r\n");
        if (value->size > 0 && value->data[value->size - 1] < 0x80) buf_append_byte(value, ' ');
        buf_append(value, *text, size);
        *text += size;
        *text += strspn(*text, "\r");
        if (**text == '\n') (*text)++;
        if (**text != ' ' && **text != '\t') return;
    }
}

static struct error *read_line(struct lesson *lesson, const char **text)
{
    size_t size = strcspn(*text, ":\r\n");
    if ((*text)[size] != ':')
        return lab_error(ERROR_INVALID, "\"%.*s\" is no \"key: value\"", "\"%.*s\" 不是“关键字: 内容”的形式",
                         (int)size, *text);
    char *name = arena_string(lesson->arena, bytes_of(*text, size));
    struct buf value = {0};
    *text += size + 1;
    read_value(text, &value);
    struct error *error = take_line(lesson, name, arena_string(lesson->arena, buf_bytes(&value)));
    buf_deinit(&value);
    return error;
}

static unsigned line_number(const char *text, const char *at)
{
    unsigned number = 1;
    for (; text < at; text++) number += *text == '\n';
    return number;
}

struct error *lesson_parse(const char *text, struct lesson **made)
{
    struct lesson *lesson = mem_zalloc(1, sizeof(*lesson));
    const char *at = text;
    struct error *error = NULL;
    lesson->arena = arena_new();
    while (*at != 0 && error == NULL) {
        const char *start = at;
        if (*at == '\n' || *at == '#' || *at == '\r') {
            at += strcspn(at, "\n");
            at += *at == '\n';
            continue;
        }
        error = read_line(lesson, &at);
        if (error != NULL) error = error_wrap(error, "line %u", line_number(text, start));
    }
    if (error == NULL && lesson_say(&lesson->title, LAB_ENGLISH) == NULL)
        error = lab_error(ERROR_INVALID, "it has no title", "它没有标题");
    if (error == NULL && lesson->page_count == 0)
        error = lab_error(ERROR_INVALID, "it has no page", "它没有任何一页");
    if (error == NULL)
        *made = lesson;
    else
        lesson_free(lesson);
    return error;
}

void lesson_free(struct lesson *lesson)
{
    if (lesson == NULL) return;
    arena_free(lesson->arena);
    free(lesson);
}

const char *lesson_say(const struct lab_phrase *phrase, enum lab_language language)
{
    return phrase->text[language] != NULL ? phrase->text[language] : phrase->text[LAB_ENGLISH];
}

/* ---- the installed ones ---- */

/* Finds the lessons of an installed program, of a release archive, or of a build. */
static struct error *open_folder(char path[PATH_MAX], DIR **folder)
{
    static const char *const places[] = {"../share/" PACKAGE "/lessons", "Documentation/lessons",
                                         "../tui/lab/lessons", "tui/lab/lessons"};
    char program[PATH_MAX];
    ssize_t size = readlink("/proc/self/exe", program, sizeof(program) - 1);
    program[size > 0 ? size : 0] = 0;
    char *slash = strrchr(program, '/');
    if (slash != NULL) *slash = 0;
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        if ((size_t)snprintf(path, PATH_MAX, "%s/%s", program, places[i]) >= PATH_MAX) continue;
        *folder = opendir(path);
        if (*folder != NULL) return NULL;
    }
    snprintf(path, PATH_MAX, "%s", LESSONS_FOLDER);
    *folder = opendir(path);
    return *folder != NULL
               ? NULL
               : lab_error(ERROR_NOT_FOUND, "the lessons are not installed: there is no folder %s",
                           "没有安装课程：找不到文件夹 %s", path);
}

static int by_name(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

/* Returns the sorted file names, to be freed. */
static struct error *find_files(char path[PATH_MAX], char *names[LESSONS_MAX], size_t *found)
{
    DIR *folder = NULL;
    size_t count = 0;
    const struct dirent *entry;
    *found = 0;
    TRY(open_folder(path, &folder));
    while (count < LESSONS_MAX && (entry = readdir(folder)) != NULL) {
        const char *dot = strrchr(entry->d_name, '.');
        if (dot != NULL && strcmp(dot, ".lesson") == 0) names[count++] = mem_strdup(entry->d_name);
    }
    closedir(folder);
    qsort(names, count, sizeof(*names), by_name);
    *found = count;
    return NULL;
}

/* The file "01-election.lesson" is the lesson "election", and number 1. */
static bool is_called(const char *file, const char *name)
{
    char *end;
    unsigned long number = strtoul(file, &end, 10), wanted = strtoul(name, NULL, 10);
    if (*end == '-') end++;
    size_t size = strcspn(end, ".");
    return (wanted != 0 && wanted == number) || (strlen(name) == size && strncmp(end, name, size) == 0);
}

static struct error *open_file(const char *path, struct lesson **lesson)
{
    struct buf text = {0};
    struct error *error = plain_text_read(path, &text);
    if (error == NULL) error = lesson_parse(buf_string(&text), lesson);
    if (error != NULL) error = error_wrap(error, "lesson %s", path);
    buf_deinit(&text);
    return error;
}

struct error *lesson_open(const char *name, struct lesson **lesson)
{
    char folder[PATH_MAX], *names[LESSONS_MAX], *path = NULL;
    if (strchr(name, '/') != NULL || strchr(name, '.') != NULL) return open_file(name, lesson);
    size_t count;
    TRY(find_files(folder, names, &count));
    for (size_t i = 0; i < count; i++) {
        if (path == NULL && is_called(names[i], name)) path = mem_printf("%s/%s", folder, names[i]);
        free(names[i]);
    }
    if (path == NULL)
        return lab_error(ERROR_NOT_FOUND, "there is no lesson \"%s\": etcdtop lab --help lists them",
                         "没有课程 \"%s\"：etcdtop lab --help 列出全部课程", name);
    struct error *error = open_file(path, lesson);
    if (error == NULL) (*lesson)->number = strtoul(strrchr(path, '/') + 1, NULL, 10);
    free(path);
    return error;
}

void lesson_list(enum lab_language language, struct buf *out)
{
    char folder[PATH_MAX], *names[LESSONS_MAX];
    size_t count;
    struct error *missing = find_files(folder, names, &count);
    if (missing != NULL) buf_printf(out, "  %s\n", missing->text);
    error_free(missing);
    for (size_t i = 0; i < count; i++) {
        struct lesson *lesson = NULL;
        char *path = mem_printf("%s/%s", folder, names[i]), *end;
        unsigned long number = strtoul(names[i], &end, 10);
        if (*end == '-') end++;
        struct error *error = open_file(path, &lesson);
        const char *title = error != NULL ? error->text : lesson_say(&lesson->title, language);
        buf_printf(out, "  %2lu  %-14.*s %s\n", number, (int)strcspn(end, "."), end,
                   title == NULL ? "" : title);
        error_free(error);
        lesson_free(lesson);
        free(path);
        free(names[i]);
    }
}
