#include "config.h"

#include "tui/lab/lesson.h"

#include "base/error.h"
#include "base/memory.h"
#include "base/text.h"
#include "tui/app/plain_text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/journal.h"
#include "tui/lab/words/words.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LESSONS_MAX = 100, FIRST_CHINESE = 0x2E80 /* of the scripts and signs that need no blanks */ };

/* ---- reading one ---- */

enum line_kind {
    LINE_PHRASE,
    LINE_PHRASES,
    LINE_COMMAND,
    LINE_CONDITION,
    LINE_CONDITIONS,
    LINE_NUMBER,
    LINE_PICTURE,
    LINE_SWITCH
};

/* The field for the value of each key: before the first page, and on a page. */
static const struct line_key {
    const char *name;
    enum line_kind kind;
    size_t offset;
} lesson_keys[] =
    {
        {"title", LINE_PHRASE, offsetof(struct lesson, title)},
        {"format", LINE_NUMBER, offsetof(struct lesson, format)},
        {"picture", LINE_PICTURE, offsetof(struct lesson, picture)},
        {"homework", LINE_SWITCH, offsetof(struct lesson, is_homework)},
        {"do", LINE_COMMAND, offsetof(struct lesson, start)},
        {"must", LINE_CONDITIONS, offsetof(struct lesson, must)},
        {NULL},
},
  page_keys[] = {
      {"picture", LINE_PICTURE, offsetof(struct lesson_page, picture)},
      {"do", LINE_COMMAND, offsetof(struct lesson_page, start)},
      {"play", LINE_CONDITION, offsetof(struct lesson_page, play)},
      {"must", LINE_CONDITIONS, offsetof(struct lesson_page, must)},
      {"text", LINE_PHRASE, offsetof(struct lesson_page, text)},
      {"ask", LINE_PHRASE, offsetof(struct lesson_page, ask)},
      {"choice", LINE_PHRASES, offsetof(struct lesson_page, choices)},
      {"right", LINE_NUMBER, offsetof(struct lesson_page, right)},
      {"answer", LINE_PHRASE, offsetof(struct lesson_page, answer)},
      {"task", LINE_PHRASE, offsetof(struct lesson_page, task)},
      {"hint", LINE_PHRASES, offsetof(struct lesson_page, hints)},
      {"check", LINE_CONDITION, offsetof(struct lesson_page, check)},
      {"limit", LINE_CONDITIONS, offsetof(struct lesson_page, limits)},
      {"lost", LINE_CONDITION, offsetof(struct lesson_page, lost)},
      {"show", LINE_COMMAND, offsetof(struct lesson_page, show)},
      {"then", LINE_CONDITIONS, offsetof(struct lesson_page, then)},
      {"done", LINE_PHRASE, offsetof(struct lesson_page, done)},
      {NULL},
};

static struct error *add_line(struct lesson_lines *lines, const char *line)
{
    if (lines->count == LESSON_LINES_MAX)
        return lab_error(ERROR_LIMIT, SAY_TOO_MANY_LINES, LAB_NUMBER(LESSON_LINES_MAX));
    lines->lines[lines->count++] = line;
    return NULL;
}

/* A lesson can only control the cluster. It can neither write files nor quit the program. */
static struct error *check_command(const char *line)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    return command->kind == LAB_SCREEN ? lab_error(ERROR_INVALID, SAY_NOT_FOR_LESSONS, command->name) : NULL;
}

/* The text only needs to be valid; the result does not matter yet. */
static struct error *check_condition(const char *text)
{
    bool holds;
    return condition_test(text, &(const struct lab_frame){.members = 0}, &holds);
}

/* A text belongs to the last phrase. Earlier ones of its language move up to make room, so translations may follow
 * one by one or all together. If every phrase has that language, it begins a new one. */
static struct error *add_phrase(struct lesson_phrases *phrases, enum lab_language language, const char *text)
{
    size_t gap = phrases->count; /* from 1 */
    while (gap > 0 && phrases->items[gap - 1].text[language] != NULL) gap--;
    if (gap == 0) {
        if (phrases->count == LESSON_PHRASES_MAX)
            return lab_error(ERROR_LIMIT, SAY_TOO_MANY_LINES, LAB_NUMBER(LESSON_PHRASES_MAX));
        gap = ++phrases->count;
    }
    for (; gap < phrases->count; gap++)
        phrases->items[gap - 1].text[language] = phrases->items[gap].text[language];
    phrases->items[phrases->count - 1].text[language] = text;
    return NULL;
}

static struct error *take_value(enum line_kind kind, void *place, enum lab_language language,
                                const char *value)
{
    static const char *const pictures[] = {"same", "detailed", "plain", "heartbeats", NULL},
                             *const switches[] = {"no", "yes", NULL};
    uint64_t number;
    switch (kind) {
    case LINE_PHRASE:
        ((struct lab_phrase *)place)->text[language] = value;
        return NULL;
    case LINE_PHRASES:
        return add_phrase(place, language, value);
    case LINE_COMMAND:
        TRY(check_command(value));
        return add_line(place, value);
    case LINE_CONDITION:
        *(const char **)place = value;
        return check_condition(value);
    case LINE_CONDITIONS:
        TRY(check_condition(value));
        return add_line(place, value);
    case LINE_NUMBER:
        TRY(lab_parse_number(value, 0, &number));
        *(size_t *)place = (size_t)number;
        return NULL;
    default:
        return lab_parse_choice(value, kind == LINE_PICTURE ? pictures : switches, place);
    }
}

/* Splits "text.zh" into the name and the language. */
static struct error *split_language(char *name, enum lab_language *language)
{
    char *dot = strchr(name, '.');
    *language = LAB_ENGLISH;
    if (dot == NULL) return NULL;
    *dot = 0;
    if (lab_language_parse(dot + 1, language)) return NULL;
    return lab_error(ERROR_INVALID, SAY_NO_LANGUAGE, dot + 1);
}

static bool is_replaced(enum line_kind kind, const void *place, enum lab_language language)
{
    if (kind == LINE_PHRASE) return ((const struct lab_phrase *)place)->text[language] != NULL;
    if (kind == LINE_CONDITION) return *(const char *const *)place != NULL;
    return (kind == LINE_NUMBER || kind == LINE_PICTURE || kind == LINE_SWITCH) &&
           *(const size_t *)place != 0;
}

/* Keeps the first, and takes ownership. */
static void note_slip(struct lesson *lesson, struct error *slip)
{
    if (lesson->slip == NULL)
        lesson->slip = slip;
    else
        error_free(slip);
}

/* One word in braces is meant as a name; {S1, S2} is a set. */
static void look_at_names(struct lesson *lesson, const char *text)
{
    for (const char *at = strchr(text, '{'); at != NULL; at = strchr(at + 1, '{')) {
        size_t size = 1;
        while (isalpha((unsigned char)at[size])) size++;
        if (size <= 2 || at[size] != '}') continue;
        const char *name = arena_string(lesson->arena, bytes_of(at, size + 1));
        if (strcmp(name, "{leader}") != 0 && strcmp(name, "{candidate}") != 0)
            note_slip(lesson, lab_error(ERROR_INVALID, SAY_NO_SUCH_NAME, name, "{leader}", "{candidate}"));
    }
}

static const struct line_key *find_key(const struct line_key *keys, struct bytes name)
{
    for (const struct line_key *key = keys; key->name != NULL; key++)
        if (bytes_equal(bytes_from_string(key->name), name)) return key;
    return NULL;
}

static struct error *take_line(struct lesson *lesson, char *name, const char *value)
{
    enum lab_language language;
    TRY(split_language(name, &language));
    if (strcmp(name, "page") == 0) {
        if (lesson->page_count == LESSON_PAGES_MAX)
            return lab_error(ERROR_LIMIT, SAY_TOO_MANY_PAGES, LAB_NUMBER(LESSON_PAGES_MAX));
        lesson->page_count++;
        return NULL;
    }
    bool has_page = lesson->page_count > 0;
    const struct line_key *key = find_key(has_page ? page_keys : lesson_keys, bytes_from_string(name));
    if (key == NULL) return lab_error(ERROR_INVALID, has_page ? SAY_NO_KEY : SAY_NOT_BEFORE_PAGES, name);
    char *owner = has_page ? (char *)&lesson->pages[lesson->page_count - 1] : (char *)lesson;
    if (is_replaced(key->kind, owner + key->offset, language))
        note_slip(lesson, lab_error(ERROR_INVALID, SAY_KEY_REPEATED));
    if (key->kind == LINE_PHRASE || key->kind == LINE_PHRASES) look_at_names(lesson, value);
    if (!text_is_utf8(bytes_from_string(value))) note_slip(lesson, lab_error(ERROR_INVALID, SAY_NOT_UTF8));
    TRY(take_value(key->kind, owner + key->offset, language, value));
    return lesson->format <= JOURNAL_FORMAT ? NULL : lab_error(ERROR_INVALID, SAY_NEWER_FORMAT, value);
}

/* Lines are joined by a blank, except after Chinese, and between a sign such as ” and Chinese. */
static bool needs_blank(struct bytes before, struct bytes after)
{
    uint32_t last = 0, next = 0;
    if (before.size == 0 || after.size == 0) return false;
    size_t at = before.size - 1;
    while (at > 0 && (before.data[at] & 0xC0) == 0x80) at--;
    text_utf8_decode(bytes_of(before.data + at, before.size - at), &last);
    text_utf8_decode(after, &next);
    return last < 0x80 || (last < FIRST_CHINESE && next < FIRST_CHINESE);
}

static void look_at_continuation(struct lesson *lesson, const char *line)
{
    size_t size = strcspn(line, ".:\r\n");
    bool has_colon = line[size] == ':' || strncmp(line + size, ".zh:", strlen(".zh:")) == 0;
    struct bytes name = bytes_of(line, size);
    if (has_colon && (find_key(page_keys, name) != NULL || find_key(lesson_keys, name) != NULL ||
                      bytes_equal(name, BYTES_LITERAL("page"))))
        note_slip(lesson, lab_error(ERROR_INVALID, SAY_KEY_INDENTED, arena_string(lesson->arena, name)));
}

/* Reads a value with its continuation lines. */
static void read_value(struct lesson *lesson, const char **text, struct buf *value)
{
    for (;;) {
        *text += strspn(*text, " \t");
        size_t size = strcspn(*text, "\r\n");
        if (needs_blank(buf_bytes(value), bytes_of(*text, size))) buf_append_byte(value, ' ');
        buf_append(value, *text, size);
        *text += size;
        *text += strspn(*text, "\r");
        if (**text == '\n') (*text)++;
        if (**text != ' ' && **text != '\t') return;
        look_at_continuation(lesson, *text + strspn(*text, " \t"));
    }
}

static struct error *read_line(struct lesson *lesson, const char **text)
{
    size_t size = strcspn(*text, ":\r\n");
    if ((*text)[size] != ':')
        return lab_error(ERROR_INVALID, SAY_NO_KEY_AND_VALUE,
                         arena_string(lesson->arena, bytes_of(*text, size)));
    char *name = arena_string(lesson->arena, bytes_of(*text, size));
    struct buf value = {0};
    *text += size + 1;
    read_value(lesson, text, &value);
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

static struct error *check_page(const struct lesson *lesson, const struct lesson_page *page)
{
    bool is_last = page == &lesson->pages[lesson->page_count - 1];
    if (page->choices.count > 0
            ? page->right < 1 || page->right > page->choices.count || lesson_say(&page->ask) == NULL
            : page->right != 0)
        return lab_error(ERROR_INVALID, SAY_CHOICES_NEED);
    /* A saved run does not say when a page was turned. */
    if (lesson->is_homework &&
        (page->start.count > 0 || page->play != NULL || (page->check != NULL) != is_last))
        return lab_error(ERROR_INVALID, SAY_HOMEWORK_NEEDS);
    return NULL;
}

static struct error *check_whole(const struct lesson *lesson)
{
    if (lesson_say(&lesson->title) == NULL) return lab_error(ERROR_INVALID, SAY_NO_TITLE);
    if (lesson->page_count == 0) return lab_error(ERROR_INVALID, SAY_NO_PAGE);
    for (size_t i = 0; i < lesson->start.count && lesson->is_homework; i++)
        if (strcmp(lesson->start.lines[i], "begin") == 0)
            return lab_error(ERROR_INVALID, SAY_HOMEWORK_BEGINS);
    for (size_t i = 0; i < lesson->page_count; i++) {
        struct error *error = check_page(lesson, &lesson->pages[i]);
        if (error != NULL) return lab_error_in(error, SAY_AT_PAGE, LAB_NUMBER(i + 1));
    }
    return NULL;
}

struct error *lesson_parse(const char *text, struct lesson **made)
{
    struct lesson *lesson = mem_zalloc(1, sizeof(*lesson));
    const char *at = text;
    struct error *error = NULL;
    lesson->arena = arena_new();
    lesson->name = "";
    while (*at != 0 && error == NULL) {
        const char *start = at;
        if (*at == '\n' || *at == '#' || *at == '\r') {
            at += strcspn(at, "\n");
            at += *at == '\n';
            continue;
        }
        bool had_slip = lesson->slip != NULL;
        error = read_line(lesson, &at);
        if (!had_slip && lesson->slip != NULL)
            lesson->slip = lab_error_in(lesson->slip, SAY_AT_LINE, LAB_NUMBER(line_number(text, start)));
        if (error != NULL) error = lab_error_in(error, SAY_AT_LINE, LAB_NUMBER(line_number(text, start)));
    }
    if (error == NULL) error = check_whole(lesson);
    if (error == NULL)
        *made = lesson;
    else
        lesson_free(lesson);
    return error;
}

void lesson_free(struct lesson *lesson)
{
    if (lesson == NULL) return;
    error_free(lesson->slip);
    arena_free(lesson->arena);
    free(lesson);
}

const char *lesson_unmet(const struct lesson_lines *conditions, const struct lab_frame *frame)
{
    for (size_t i = 0; i < conditions->count; i++) {
        bool holds = false;
        error_free(condition_test(conditions->lines[i], frame, &holds));
        if (!holds) return conditions->lines[i];
    }
    return NULL;
}

const char *lesson_say(const struct lab_phrase *phrase)
{
    const char *text = phrase->text[lab_spoken()];
    for (size_t i = 0; i < LAB_LANGUAGES && text == NULL; i++) text = phrase->text[i];
    return text;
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
    return *folder != NULL ? NULL : lab_error(ERROR_NOT_FOUND, SAY_LESSONS_MISSING, path);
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
static struct bytes name_of(const char *file)
{
    const char *name = file + strspn(file, "0123456789");
    name = name > file && *name == '-' ? name + 1 : file;
    return bytes_of(name, strcspn(name, "."));
}

static bool is_called(const char *file, const char *name)
{
    unsigned long wanted = strtoul(name, NULL, 10);
    return (wanted != 0 && wanted == strtoul(file, NULL, 10)) ||
           bytes_equal(name_of(file), bytes_from_string(name));
}

static struct error *open_file(const char *path, struct lesson **lesson)
{
    struct buf text = {0};
    struct error *error = plain_text_read(path, &text);
    if (error == NULL) error = lesson_parse(buf_string(&text), lesson);
    if (error == NULL)
        (*lesson)->name = arena_string((*lesson)->arena,
                                       name_of(strchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path));
    else
        error = lab_error_in(error, SAY_IN_LESSON, path);
    buf_deinit(&text);
    return error;
}

struct error *lesson_open(const char *name, struct lesson **lesson)
{
    char folder[PATH_MAX], *names[LESSONS_MAX], *path = NULL;
    if (strchr(name, '/') != NULL || strchr(name, '.') != NULL) return open_file(name, lesson);
    size_t count;
    TRY(find_files(folder, names, &count));
    unsigned long number = 0;
    bool has_next = false;
    for (size_t i = 0; i < count; i++) {
        if (path == NULL && is_called(names[i], name)) {
            path = mem_printf("%s/%s", folder, names[i]);
            number = strtoul(names[i], NULL, 10);
        }
        has_next |= number != 0 && strtoul(names[i], NULL, 10) == number + 1;
        free(names[i]);
    }
    if (path == NULL) return lab_error(ERROR_NOT_FOUND, SAY_NO_LESSON, name);
    struct error *error = open_file(path, lesson);
    if (error == NULL) {
        (*lesson)->number = number;
        (*lesson)->has_next = has_next && !(*lesson)->is_homework;
    }
    free(path);
    return error;
}

void lesson_list(struct buf *out)
{
    struct buf homework = {0};
    char folder[PATH_MAX], *names[LESSONS_MAX];
    size_t count;
    struct error *missing = find_files(folder, names, &count);
    if (missing != NULL) buf_printf(out, "  %s\n", missing->text);
    error_free(missing);
    for (size_t i = 0; i < count; i++) {
        struct lesson *lesson = NULL;
        char *path = mem_printf("%s/%s", folder, names[i]);
        struct bytes name = name_of(names[i]);
        struct error *error = open_file(path, &lesson);
        buf_printf(error == NULL && lesson->is_homework ? &homework : out, "  %2lu  %-14.*s %s\n",
                   strtoul(names[i], NULL, 10), (int)name.size, (const char *)name.data,
                   error != NULL ? error->text : lesson_say(&lesson->title));
        error_free(error);
        lesson_free(lesson);
        free(path);
        free(names[i]);
    }
    if (homework.size > 0) lab_say(out, SAY_HEADING_HOMEWORK);
    buf_append_bytes(out, buf_bytes(&homework));
    buf_deinit(&homework);
}
