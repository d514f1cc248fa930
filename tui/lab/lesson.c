#include "tui/lab/lesson.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/cstring.h"
#include "base/error.h"
#include "base/memory.h"
#include "base/text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/installed.h"
#include "tui/lab/picture/parts.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/session/journal.h"
#include "tui/lab/session/session.h"
#include "tui/lab/words/words.h"

#include <ctype.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum {
    LESSON_FORMAT = 6, /* a lesson that names none has format 1 */
    LAST_WITH_JITTER = 5,
    LAST_WITH_ONLY_ETCD = 3,
    LAST_WITHOUT_ALLOW = 2,
    LAST_WITHOUT_WORDINGS = 2, /* {a|b} is plain text */
};

enum { FIRST_CHINESE = 0x2E80 /* the first code point of the scripts that need no spaces */ };

/* ---- parsing ---- */

enum line_kind {
    LINE_PHRASE,
    LINE_PHRASES,
    LINE_COMMAND,
    LINE_CONDITION,
    LINE_CONDITIONS,
    LINE_NUMBER,
    LINE_PICTURE,
    LINE_RULES,
    LINE_SWITCH
};

/* Maps each key of a lesson file to its field. lesson_keys apply before the first page, page_keys within a page. */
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
      {"allow", LINE_RULES, offsetof(struct lesson_page, allowed)},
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

/* Rejects unknown commands and user interface commands, so that a lesson cannot write files or quit the program. */
static struct error *check_command(const char *line)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    return command->kind == LAB_SCREEN ? lab_error(ERROR_INVALID, SAY_NOT_FOR_LESSONS, command->name) : NULL;
}

/* Checks only the syntax of a condition, by evaluating it on an empty cluster. */
static struct error *check_condition(const char *text)
{
    bool holds;
    return condition_test(text, &(const struct lab_frame){.members = 0}, &holds);
}

/* Adds a choice or hint in one language. The text goes into the last phrase, and earlier texts of that
 * language move up by one, into the last phrase that lacked the language. So translations may alternate with
 * the originals or follow as a block. If every phrase has the language already, a new phrase is added. */
static struct error *add_phrase(struct lesson_phrases *phrases, enum lab_language language, const char *text)
{
    size_t gap = phrases->count; /* the last phrase that lacks this language, from 1 */
    while (gap > 0 && phrases->items[gap - 1].text[language] != NULL) gap--;
    if (gap == 0) {
        if (phrases->count == LESSON_PHRASES_MAX)
            return lab_error(ERROR_LIMIT, SAY_TOO_MANY_LINES, LAB_NUMBER(LESSON_PHRASES_MAX));
        gap = ++phrases->count;
    }
    phrases->is_in_blocks |= gap < phrases->count;
    for (; gap < phrases->count; gap++)
        phrases->items[gap - 1].text[language] = phrases->items[gap].text[language];
    phrases->items[phrases->count - 1].text[language] = text;
    return NULL;
}

static struct error *add_rules(size_t *rules, const char *value)
{
    char line[LAB_LINE_MAX];
    struct lab_words words;
    snprintf(line, sizeof(line), "allow %s", value);
    for (char *comma; (comma = strchr(line, ',')) != NULL;) *comma = ' ';
    lab_words_split(line, &words);
    for (size_t i = 0; i < words.count; i++) {
        enum lab_rule rule = LAB_RULES;
        if (strcmp(words.items[i], "all") != 0) TRY(lab_parse_rule(&words, i, &rule));
        *rules |= rule == LAB_RULES ? SIZE_MAX : 1U << rule;
    }
    return NULL;
}

static struct error *store_value(enum line_kind kind, void *place, enum lab_language language,
                                 const char *value)
{
    static const char *const pictures[] = {"same",  "detailed",  "plain", "heartbeats",
                                           "large", "variables", NULL},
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
    case LINE_RULES:
        return add_rules(place, value);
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

static unsigned line_of(const struct lesson *lesson, const char *text)
{
    for (size_t i = 0; i < lesson->source_count; i++)
        if ((uintptr_t)text - (uintptr_t)lesson->sources[i].value <= strlen(lesson->sources[i].value))
            return lesson->sources[i].line;
    return 0;
}

static struct error *error_at_line(const struct lesson *lesson, unsigned line, struct error *error)
{
    if (line != 0) error = lab_error_in(error, SAY_AT_LINE, LAB_NUMBER(line));
    return lesson->path[0] == 0 ? error : lab_error_in(error, SAY_IN_LESSON, lesson->path);
}

struct error *lesson_error_at(const struct lesson *lesson, const struct lesson_page *page, const char *text,
                              struct error *error)
{
    unsigned line = line_of(lesson, text);
    if (page == NULL) return error_at_line(lesson, line, error);
    error = lab_error_in(error, SAY_AT_PAGE, LAB_NUMBER(page - lesson->pages + 1));
    return error_at_line(lesson, line != 0 ? line : page->line, error);
}

/* Stores the lesson's first warning, and frees later ones. `warning` may be NULL. */
static void note_warning(struct lesson *lesson, unsigned line, struct error *warning)
{
    if (lesson->warning == NULL && warning != NULL)
        lesson->warning = error_at_line(lesson, line, warning);
    else
        error_free(warning);
}

static struct error *no_such_part(const char *name)
{
    struct buf all = {0};
    for (enum lab_part i = 0; i < LAB_PARTS; i++)
        buf_printf(&all, "%s%s", i > 0 ? ", " : "", lab_part_value(i).name);

    return lab_error(ERROR_INVALID, SAY_NO_SUCH_PART, name, lab_string_take(&all).text);
}

/* Checks a text's placeholders. One word in braces counts as a placeholder; a set such as {S1, S2} does not. */
static struct error *check_names(const char *text, bool is_filled)
{
    for (const char *at = strchr(text, '{'); at != NULL; at = strchr(at + 1, '{')) {
        size_t size = 1 + (at[1] == '@');
        while (isalpha((unsigned char)at[size]) || at[size] == ' ') size++;
        char name[LAB_TEXT];
        snprintf(name, sizeof(name), "%.*s", (int)size + (at[size] == '}'), at);
        bool is_name =
            strcmp(name, "{leader}") == 0 || strcmp(name, "{candidate}") == 0 || lab_parts_in(name) != 0;
        if (at[1] == '@' && !is_name) return no_such_part(name);
        bool is_meant = (size > 2 && at[size] == '}') || strncmp(at, "{leader", strlen("{leader")) == 0;
        if (is_name && !is_filled) return lab_error(ERROR_INVALID, SAY_NAME_IN_TITLE, name);
        if (is_meant && !is_name)
            return lab_error(ERROR_INVALID, SAY_NO_SUCH_NAME, name, "{leader}", "{candidate}");
    }
    return NULL;
}

static const struct line_key *find_key(const struct line_key *keys, const char *name)
{
    for (const struct line_key *key = keys; key->name != NULL; key++)
        if (strcasecmp(key->name, name) == 0) return key;
    return NULL;
}

static struct error *no_such_key(const char *name, bool has_page)
{
    if (find_key(has_page ? lesson_keys : page_keys, name) != NULL)
        return lab_error(ERROR_INVALID, has_page ? SAY_NOT_ON_A_PAGE : SAY_NOT_BEFORE_PAGES, name);
    struct lab_guess guess = {.word = name};
    lab_guess_offer(&guess, "page");
    for (const struct line_key *key = has_page ? page_keys : lesson_keys; key->name != NULL; key++)
        lab_guess_offer(&guess, key->name);
    return lab_guess_error(&guess, guess.nearest == NULL && strchr(name, ' ') != NULL ? SAY_NO_KEY_AND_VALUE
                                                                                      : SAY_NO_KEY);
}

static bool is_phrase(const struct line_key *key)
{
    return key != NULL && (key->kind == LINE_PHRASE || key->kind == LINE_PHRASES);
}

static bool is_setup(const char *line)
{
    const struct lab_command *command = lab_command_of_line(line);
    return command != NULL && command->kind == LAB_SETUP;
}

/* Fails if `line` restarts the cluster, and so would undo one of the earlier commands. */
static struct error *check_order(const struct lesson *lesson, const struct lesson_lines *earlier,
                                 const char *line)
{
    for (size_t i = 0; i < earlier->count && is_setup(line); i++)
        if (!is_setup(earlier->lines[i]))
            return lab_error(ERROR_INVALID, SAY_UNDOES_LINE, line,
                             LAB_NUMBER(line_of(lesson, earlier->lines[i])));
    return NULL;
}

/* Returns a warning for a line that is valid, but probably not what its author meant. */
static struct error *find_warning(const struct lesson *lesson, const struct line_key *key, const void *place,
                                  enum lab_language language, const char *value)
{
    const struct lesson_page *page = lesson->page_count > 0 ? &lesson->pages[lesson->page_count - 1] : NULL;
    if (is_replaced(key->kind, place, language)) return lab_error(ERROR_INVALID, SAY_KEY_REPEATED);
    if (!text_is_utf8(bytes_from_string(value))) return lab_error(ERROR_INVALID, SAY_NOT_UTF8);
    if (*value == 0) return lab_error(ERROR_INVALID, SAY_NO_VALUE, key->name);
    if (is_phrase(key)) return check_names(value, page != NULL);
    if (language != LAB_ENGLISH) return lab_error(ERROR_INVALID, SAY_NOT_TRANSLATED, key->name);
    if (key->kind == LINE_CONDITION || key->kind == LINE_CONDITIONS)
        return grammar_check_condition(value, LAB_MEMBERS_MAX);
    if (key->kind != LINE_COMMAND) return NULL;
    if (page != NULL && lesson->is_homework && is_setup(value))
        return lab_error(ERROR_INVALID, SAY_HOMEWORK_STARTS_ONCE);
    if (page != NULL && place == &page->start && page->play != NULL)
        return lab_error(ERROR_INVALID, SAY_DO_AFTER_PLAY);
    TRY(grammar_check_command(value, NULL));
    return check_order(lesson, place, value);
}

static struct error *begin_page(struct lesson *lesson, unsigned line, const char *value)
{
    if (lesson->page_count == LESSON_PAGES_MAX)
        return lab_error(ERROR_LIMIT, SAY_TOO_MANY_PAGES, LAB_NUMBER(LESSON_PAGES_MAX));
    lesson->pages[lesson->page_count++].line = line;
    if (*value != 0 && strcmp(value, LAB_NUMBER(lesson->page_count)) != 0)
        note_warning(lesson, line, lab_error(ERROR_INVALID, SAY_PAGE_HAS_VALUE, value));
    return NULL;
}

/* Adds a line to the lesson's checksum. Skips solutions and texts, so that a handout or translation still matches. */
static void add_to_checksum(struct lesson *lesson, const struct line_key *key, const char *value)
{
    if (!comma_list_has("do,play,must,right,check,limit,lost", key->name)) return;
    lesson->checksum = crc32c(crc32c(lesson->checksum, key->name, strlen(key->name)), value, strlen(value));
}

static struct error *apply_line(struct lesson *lesson, unsigned line, char *name, char *value)
{
    enum lab_language language;
    /* A name with a space is a stray sentence, so a dot in it does not introduce a language. */
    if (strchr(name, ' ') != NULL) return no_such_key(name, lesson->page_count > 0);
    TRY(split_language(name, &language));

    bool has_page = lesson->page_count > 0;
    const struct line_key *key = find_key(has_page ? page_keys : lesson_keys, name);
    if (!is_phrase(key)) {
        grammar_full_width_to_ascii(value);
        grammar_strip_comment(value);
    } else if (lesson->format > LAST_WITHOUT_WORDINGS) {
        lab_choose_wording(value);
    }
    if (strcasecmp(name, "page") == 0) return begin_page(lesson, line, value);
    if (key == NULL) return no_such_key(name, has_page);

    char *owner = has_page ? (char *)&lesson->pages[lesson->page_count - 1] : (char *)lesson;
    note_warning(lesson, line, find_warning(lesson, key, owner + key->offset, language, value));
    TRY(store_value(key->kind, owner + key->offset, language, value));
    add_to_checksum(lesson, key, value);
    ARRAY_ADD_IN(lesson->arena, lesson->sources, lesson->source_count, (struct lesson_source){value, line});
    return lesson->format <= LESSON_FORMAT ? NULL : lab_error(ERROR_INVALID, SAY_NEWER_FORMAT, value);
}

/* Whether joining two lines needs a space. None goes after Chinese, or between a sign such as ” and Chinese. */
static bool needs_space(struct bytes before, struct bytes after)
{
    uint32_t last = 0, next = 0;
    if (before.size == 0 || after.size == 0) return false;
    size_t at = before.size - 1;
    while (at > 0 && (before.data[at] & 0xC0) == 0x80) at--;
    text_utf8_decode(bytes_skip(before, at), &last);
    text_utf8_decode(after, &next);
    return last < 0x80 || (last < FIRST_CHINESE && next < FIRST_CHINESE);
}

/* The parser's position in the file. */
struct reader {
    const char *rest;  /* the text after the current line */
    struct bytes text; /* the current line without indentation; empty: end of file */
    size_t indent;
    unsigned line;
    size_t comment_indent; /* the deepest indentation of the comments right before the line */
    unsigned comment_line;
    bool follows_empty_line;
};

/* Returns the size in bytes of the text's leading white space, including Chinese wide spaces. */
static size_t count_spaces(const char *text)
{
    static const char wide[] = "\u3000";
    size_t size = strspn(text, " \t");
    while (strncmp(text + size, wide, strlen(wide)) == 0)
        size += strlen(wide) + strspn(text + size + strlen(wide), " \t");
    return size;
}

/* Advances to the next line that is neither empty nor a comment. An indented "#1" is text, not a comment. */
static void next_line(struct reader *reader)
{
    reader->text = BYTES_EMPTY;
    reader->comment_indent = 0;
    reader->follows_empty_line = false;
    while (*reader->rest != 0 && reader->text.size == 0) {
        reader->indent = count_spaces(reader->rest);
        const char *text = reader->rest + reader->indent;
        bool is_comment = text[0] == '#' && (reader->indent == 0 || !isdigit((unsigned char)text[1]));
        reader->text = bytes_of(text, is_comment ? 0 : strcspn(text, "\r\n"));
        reader->rest = text + strcspn(text, "\n");
        reader->rest += *reader->rest == '\n';
        reader->line++;
        reader->follows_empty_line |= !is_comment && reader->text.size == 0;
        if (!is_comment || reader->indent <= reader->comment_indent) continue;
        reader->comment_indent = reader->indent;
        reader->comment_line = reader->line;
    }
}

/* Splits the line at its first colon, which may be a Chinese one. Returns the key; NULL: there is no colon. */
static char *split_key(struct arena *arena, struct bytes line, const char **value)
{
    static const char wide_colon[] = "：";
    char *key = arena_string(arena, line), *colon = strchr(key, ':'), *wide = strstr(key, wide_colon);
    bool is_wide = wide != NULL && (colon == NULL || wide < colon);
    if (is_wide) colon = wide;
    if (colon == NULL) return NULL;
    *value = colon + (is_wide ? strlen(wide_colon) : 1);
    *value += strspn(*value, " \t");
    while (colon > key && colon[-1] == ' ') colon--;
    *colon = 0;
    return key;
}

/* Removes "[paper]" or "[etcd]" from the line. Returns whether the line belongs to the edition that is being read. */
static bool strip_edition_mark(struct lesson *lesson, struct bytes *line)
{
    static const char *const marks[] = {[LAB_ETCD] = "[etcd]", [LAB_PAPER] = "[paper]"};
    for (enum lab_behaviour i = LAB_ETCD; i <= LAB_PAPER; i++) {
        if (!bytes_starts_with(*line, bytes_from_string(marks[i]))) continue;

        size_t size = strlen(marks[i]) + count_spaces((const char *)line->data + strlen(marks[i]));
        *line = bytes_of(line->data + size, line->size - size);
        lesson->has_editions = true;
        return i == lesson->edition;
    }
    return true;
}

/* Returns the key if a continuation line looks like "key: value", or else NULL. */
static const char *indented_key(struct lesson *lesson, struct bytes line)
{
    enum lab_language language;
    const char *value;
    strip_edition_mark(lesson, &line);
    char *name = split_key(lesson->arena, line, &value);
    if (name == NULL) return NULL;
    if (!call_succeeds(split_language(name, &language)) || !islower((unsigned char)*name)) return NULL;

    bool is_key =
        find_key(page_keys, name) != NULL || find_key(lesson_keys, name) != NULL || strcmp(name, "page") == 0;
    return is_key ? name : NULL;
}

/* Looks up a key, ignoring a language suffix as in "text.zh". Returns NULL for an unknown key. */
static const struct line_key *key_named(struct lesson *lesson, const char *name)
{
    const char *key = arena_string(lesson->arena, bytes_of(name, strcspn(name, ".")));
    return find_key(lesson->page_count > 0 ? page_keys : lesson_keys, key);
}

static bool may_have_paragraphs(const struct line_key *key)
{
    return is_phrase(key) && strcmp(key->name, "title") != 0 && strcmp(key->name, "choice") != 0;
}

/* Whether the line begins as an item of a list does: "- ", "• ", "1. ", "1) " or "1、". */
static bool looks_like_item(struct bytes line)
{
    static const char *const bullets[] = {"- ", "* ", "•", NULL}, *const after_number[] = {". ", ") ", "、",
                                                                                           "）", NULL};
    size_t digits = 0;
    while (digits < line.size && isdigit(line.data[digits])) digits++;
    struct bytes rest = bytes_skip(line, digits);
    for (const char *const *mark = digits == 0 ? bullets : after_number; *mark != NULL; mark++)
        if (bytes_starts_with(rest, bytes_from_string(*mark))) return true;
    return false;
}

/* Whether the text ends a sentence. A list may begin only there, so that a line break before the 2 in "in term 2.
 * It" does not start an item. */
static bool ends_sentence(struct bytes text)
{
    static const char *const marks[] = {".", ":", "?", "!", "。", "：", "？", "！", NULL};
    for (const char *const *mark = marks; *mark != NULL; mark++)
        if (bytes_ends_with(text, bytes_from_string(*mark))) return true;
    return false;
}

/* Appends a continuation line to the value. A new paragraph or list item is preceded by a newline. */
static void continue_value(struct buf *value, const struct line_key *key, const struct reader *reader,
                           bool *is_list)
{
    struct bytes before = bytes_trim_end(buf_bytes(value), " ");
    bool is_paragraph = reader->follows_empty_line || before.size == 0;
    bool is_item = looks_like_item(reader->text) && (*is_list || is_paragraph || ends_sentence(before));
    if (is_item || is_paragraph) *is_list = is_item;
    if ((is_item || is_paragraph) && before.size > 0 && may_have_paragraphs(key))
        buf_append_byte(value, '\n');
    else if (needs_space(buf_bytes(value), reader->text))
        buf_append_byte(value, ' ');
    buf_append_bytes(value, reader->text);
}

static void add_to_handout(struct lesson *lesson, const struct reader *reader)
{
    buf_printf(&lesson->handout, "%s%*s%.*s\n", reader->follows_empty_line ? "\n" : "", (int)reader->indent,
               "", (int)reader->text.size, (const char *)reader->text.data);
}

/* Reads a key and its value, including indented continuation lines. `page:` is never continued, so the keys below
 * it may be indented. */
static struct error *read_line(struct lesson *lesson, struct reader *reader)
{
    struct reader first = *reader;
    bool counts = strip_edition_mark(lesson, &first.text);
    const char *start = NULL;
    char *name = split_key(lesson->arena, first.text, &start);
    if (name == NULL)
        return lab_error(ERROR_INVALID, SAY_NO_KEY_AND_VALUE, arena_string(lesson->arena, first.text));

    const struct line_key *own_key = key_named(lesson, name);
    bool is_list = looks_like_item(bytes_from_string(start));
    struct buf value = {0};
    buf_append_string(&value, start);
    bool is_solution = strcasecmp(name, "show") == 0;
    for (;;) {
        if (!is_solution) add_to_handout(lesson, reader);
        next_line(reader);
        if (reader->comment_indent > first.indent && is_phrase(own_key))
            note_warning(lesson, reader->comment_line, lab_error(ERROR_INVALID, SAY_COMMENT_IN_TEXT));
        if (reader->text.size == 0 || reader->indent <= first.indent) break;
        const char *key = indented_key(lesson, reader->text);
        if (key != NULL && strcasecmp(name, "page") == 0) break;
        if (key != NULL) note_warning(lesson, first.line, lab_error(ERROR_INVALID, SAY_KEY_INDENTED, key));
        continue_value(&value, own_key, reader, &is_list);
    }

    char *text = arena_take_text(lesson->arena, &value);
    return counts ? apply_line(lesson, first.line, name, text) : NULL;
}

/* Whether a block of translations is incomplete, so that they cannot be matched to their originals. */
static bool lacks_translation(const struct lesson_phrases *phrases)
{
    for (size_t i = 0; i < phrases->count * LAB_LANGUAGES && phrases->is_in_blocks; i++)
        if (phrases->items[i / LAB_LANGUAGES].text[i % LAB_LANGUAGES] == NULL) return true;
    return false;
}

static struct error *find_warning_of_page(const struct lesson *lesson, const struct lesson_page *page)
{
    bool has_task = lesson_phrase_text(&page->task) != NULL,
         has_question = lesson_phrase_text(&page->ask) != NULL;
    if ((page->check != NULL) != has_task) return lab_error(ERROR_INVALID, SAY_TASK_NEEDS);
    if (!has_task && (page->hints.count + page->show.count + page->then.count > 0 ||
                      lesson_phrase_text(&page->done) != NULL))
        return lab_error(ERROR_INVALID, SAY_NEEDS_TASK);
    if (lesson_phrase_text(&page->answer) != NULL && !has_question)
        return lab_error(ERROR_INVALID, SAY_NEEDS_QUESTION);
    if (!has_task && !has_question && lesson_phrase_text(&page->text) == NULL && page->play == NULL &&
        page->start.count == 0)
        return lab_error(ERROR_INVALID, SAY_EMPTY_PAGE);
    if (!has_task && lesson->is_homework &&
        (page->limits.count > 0 || page->lost != NULL || page->allowed != 0))
        return lab_error(ERROR_INVALID, SAY_LIMIT_NOT_GRADED);

    if (page->choices.count == 1) return lab_error(ERROR_INVALID, SAY_ONE_CHOICE);
    if (lacks_translation(&page->choices) || lacks_translation(&page->hints))
        return lab_error(ERROR_INVALID, SAY_TRANSLATIONS_DIFFER);
    for (size_t i = 0; i < page->choices.count; i++) {
        const char *choice = lesson_phrase_text(&page->choices.items[i]);
        for (size_t earlier = 0; earlier < i; earlier++)
            if (strcmp(choice, lesson_phrase_text(&page->choices.items[earlier])) == 0)
                return lab_error(ERROR_INVALID, SAY_CHOICE_REPEATED, choice);
    }
    return NULL;
}

static struct error *check_page(const struct lesson *lesson, const struct lesson_page *page)
{
    bool is_last = page == &lesson->pages[lesson->page_count - 1];
    if (page->choices.count > 0
            ? page->right < 1 || page->right > page->choices.count || lesson_phrase_text(&page->ask) == NULL
            : page->right != 0)
        return lab_error(ERROR_INVALID, SAY_CHOICES_NEED);
    /* The pages of homework must not move the cluster, because a saved run does not record when they were turned. */
    if (lesson->is_homework &&
        (page->start.count > 0 || page->play != NULL || (page->check != NULL) != is_last))
        return lab_error(ERROR_INVALID, SAY_HOMEWORK_NEEDS);
    return NULL;
}

static struct error *check_whole(struct lesson *lesson)
{
    if (lesson->source_count + lesson->page_count == 0)
        return error_at_line(lesson, 0, lab_error(ERROR_INVALID, SAY_EMPTY_FILE));
    if (lesson_phrase_text(&lesson->title) == NULL)
        return error_at_line(lesson, 0, lab_error(ERROR_INVALID, SAY_NO_TITLE));
    if (lesson->page_count == 0) return error_at_line(lesson, 0, lab_error(ERROR_INVALID, SAY_NO_PAGE));
    for (size_t i = 0; i < lesson->start.count && lesson->is_homework; i++)
        if (strcmp(lesson->start.lines[i], "begin") == 0)
            return lesson_error_at(lesson, NULL, lesson->start.lines[i],
                                   lab_error(ERROR_INVALID, SAY_HOMEWORK_BEGINS));
    for (const struct lesson_page *page = lesson->pages; page < lesson->pages + lesson->page_count; page++) {
        struct error *error = check_page(lesson, page);
        if (error != NULL) return lesson_error_at(lesson, page, NULL, error);
        if (lesson->warning == NULL) error = find_warning_of_page(lesson, page);
        if (error != NULL) lesson->warning = lesson_error_at(lesson, page, NULL, error);
    }
    return NULL;
}

/* Whether one of the lines contains both `word` and `argument`. */
static bool any_line_contains(const struct lesson_lines *lines, const char *word, const char *argument)
{
    for (size_t i = 0; i < lines->count; i++)
        if (strstr(lines->lines[i], word) != NULL && strstr(lines->lines[i], argument) != NULL) return true;
    return false;
}

static void add_jitter(struct lesson *lesson, struct lesson_lines *commands)
{
    for (size_t i = 0; i < commands->count; i++) {
        struct lesson_source source = {.line = line_of(lesson, commands->lines[i])};
        source.value = arena_strdup(lesson->arena, journal_set_jitter(commands->lines[i], true).text);
        ARRAY_ADD_IN(lesson->arena, lesson->sources, lesson->source_count, source);
        commands->lines[i] = source.value;
    }
}

/* Spells out what a lesson of an older format leaves unsaid. The checksum stays that of the file. */
static void upgrade(struct lesson *lesson)
{
    if (lesson->format > LAST_WITH_JITTER) return;
    add_jitter(lesson, &lesson->start);
    for (size_t i = 0; i < lesson->page_count; i++) {
        add_jitter(lesson, &lesson->pages[i].start);
        add_jitter(lesson, &lesson->pages[i].show);
    }

    lesson->needs_etcd = lesson->format <= LAST_WITH_ONLY_ETCD;
    lesson->tolerates_rules_off = lesson->is_homework && lesson->format <= LAST_WITHOUT_ALLOW;

    /* If the solution switches a rule, allow all of them, so that the handout does not reveal which. */
    struct lesson_page *task = &lesson->pages[lesson->page_count - 1];
    if (lesson->tolerates_rules_off && any_line_contains(&task->show, "rule ", "")) {
        task->allowed = SIZE_MAX;
        buf_append_string(&lesson->handout, "allow: all\n");
    }
}

/* Adds limits that forbid switching Raft's rules off in homework. A rule is exempt if `allow`, the setup or the
 * goal names it. All rules are exempt if a limit already counts `rule` actions. */
static void limit_rules(struct lesson *homework)
{
    const struct lesson_page *page = &homework->pages[homework->page_count - 1];
    const struct lesson_lines goal = {.lines = {page->check}, .count = 1};
    if (any_line_contains(&page->limits, "actions", "rule")) return;
    for (enum lab_rule i = 0; i < LAB_RULES; i++) {
        const char *name = lab_rule_name(i);
        if ((page->allowed >> i & 1) == 0 && !any_line_contains(&homework->start, "rule", name) &&
            !any_line_contains(&goal, "off", name))
            homework->rule_limits[i] = arena_printf(homework->arena, "not off %s", name);
    }
}

static bool has_word(const struct lesson_lines *lines, const char *word)
{
    for (size_t i = 0; i < lines->count; i++)
        for (const char *at = lines->lines[i]; *at != 0; at += *at != 0) {
            size_t size = strcspn(at, " ,<=>");
            if (size == strlen(word) && strncmp(at, word, size) == 0) return true;
            at += size;
        }
    return false;
}

/* Forbids the actions that exist only in the paper's model, unless a limit names them. Otherwise a student could
 * bypass a limit by using `spoil` for `wipe`, `incr` for `put`, or `latency` for `slow`. */
static void limit_commands(struct lesson *homework)
{
    const struct lesson_page *page = &homework->pages[homework->page_count - 1];
    for (size_t i = 0; i < lab_command_count(); i++) {
        const struct lab_command *command = lab_command_at(i);
        if (command->needs_paper && command->kind == LAB_CHANGE && !has_word(&page->limits, command->name))
            homework->command_limits[homework->command_limit_count++] =
                arena_printf(homework->arena, "actions %s = 0", command->name);
    }
}

static struct error *parse(const char *text, const char *path, enum lab_behaviour edition,
                           struct lesson **made)
{
    struct lesson *lesson = mem_zalloc(1, sizeof(*lesson));
    struct reader reader = {.rest = text};
    struct error *error = NULL;
    lesson->arena = arena_new();
    lesson->name = "";
    lesson->edition = edition;
    lesson->text = arena_strdup(lesson->arena, text);
    lesson->path = arena_strdup(lesson->arena, path);

    for (next_line(&reader); reader.text.size > 0 && error == NULL;) {
        unsigned line = reader.line;
        error = read_line(lesson, &reader);
        if (error != NULL) error = error_at_line(lesson, line, error);
    }

    if (error == NULL) error = check_whole(lesson);
    if (error == NULL) upgrade(lesson);
    if (error == NULL && lesson->is_homework) limit_rules(lesson);
    if (error == NULL && lesson->is_homework) limit_commands(lesson);
    if (error == NULL)
        *made = lesson;
    else
        lesson_free(lesson);
    return error;
}

struct error *lesson_parse(const char *text, struct lesson **lesson)
{
    return parse(text, "", LAB_PAPER, lesson);
}

struct error *lesson_edition(const struct lesson *lesson, enum lab_behaviour edition, struct lesson **made)
{
    TRY(parse(lesson->text, lesson->path, edition, made));

    (*made)->name = arena_strdup((*made)->arena, lesson->name);
    (*made)->is_installed = lesson->is_installed;
    (*made)->number = lesson->number;
    (*made)->has_next = lesson->has_next;
    return NULL;
}

bool lesson_has_answer(const struct lesson_page *page)
{
    return lesson_phrase_text(&page->ask) != NULL &&
           (lesson_phrase_text(&page->answer) != NULL || page->choices.count > 0);
}

bool lesson_sets_up(const struct lesson *lesson)
{
    for (size_t i = 0; i < lesson->start.count; i++)
        if (is_setup(lesson->start.lines[i])) return true;
    return lesson->is_homework;
}

void lesson_free(struct lesson *lesson)
{
    if (lesson == NULL) return;
    error_free(lesson->warning);
    buf_deinit(&lesson->handout);
    arena_free(lesson->arena);
    free(lesson);
}

const char *lesson_unmet(const struct lesson_lines *conditions, const struct lab_frame *frame)
{
    for (size_t i = 0; i < conditions->count; i++)
        if (!condition_holds(frame, conditions->lines[i])) return conditions->lines[i];
    return NULL;
}

enum lab_rule lesson_forbidden_rule(const struct lesson *homework, const struct lab_frame *frame)
{
    enum lab_rule rule = 0;
    while (rule < LAB_RULES && (homework->rule_limits[rule] == NULL || (frame->rules_off >> rule & 1) == 0))
        rule++;
    return rule;
}

const char *lesson_forbidden_command(const struct lesson *lesson, const struct lab_frame *frame)
{
    for (size_t i = 0; i < lesson->command_limit_count && frame->tally.has_begun; i++)
        if (!condition_holds(frame, lesson->command_limits[i])) return lesson->command_limits[i];
    return NULL;
}

const char *lesson_broken_limit(const struct lesson *homework, const struct lab_frame *frame)
{
    const char *limit = lesson_unmet(&homework->pages[homework->page_count - 1].limits, frame);
    enum lab_rule rule = lesson_forbidden_rule(homework, frame);
    bool is_lenient = homework->tolerates_rules_off && lab_has(frame->quirks, LAB_QUIRK_LENIENT_RULES);
    if (limit == NULL && rule < LAB_RULES && !is_lenient) limit = homework->rule_limits[rule];
    if (limit == NULL) limit = lesson_forbidden_command(homework, frame);
    return limit != NULL ? limit : lesson_unmet(&homework->must, frame);
}

const char *lesson_lost(const struct lesson_page *page, const struct lab_frame *frame)
{
    return page->lost != NULL && condition_holds(frame, page->lost) ? page->lost : NULL;
}

/* Returns a command of the homework's setup as the run has it, if that differs only in the jitter of a delay. So a
 * run still counts after its teacher has changed the lesson's format. */
static const char *as_in_run(const char *line, const struct journal *run, size_t action)
{
    if (action >= run->count) return line;
    const char *own = run->actions[action].line;
    return strcmp(journal_set_jitter(own, false).text, journal_set_jitter(line, false).text) == 0 ? own
                                                                                                  : line;
}

struct error *lesson_begin_run(const struct lesson *homework, struct session *session, const char *task,
                               const struct journal *journal, uint64_t end)
{
    bool has_name = strcmp(homework->name, task) == 0;
    if (!homework->is_homework || *task == 0 || (homework->is_installed && !has_name))
        return lab_error(ERROR_INVALID, SAY_GRADE_OTHER_TASK);

    TRY(session_read(session, "members 3\nseed 1\nreset\n"));
    TRY(session_do(session, journal_quirks_line(journal->options.quirks).text));
    for (size_t i = 0; i < homework->start.count; i++)
        TRY(session_do(session,
                       as_in_run(homework->start.lines[i], journal, session_journal(session)->count)));
    TRY(session_do(session, "begin"));
    if (journal_begins_with(journal, session_journal(session)) && end >= session_frame(session)->event)
        return NULL;
    return lab_error(ERROR_INVALID, has_name ? SAY_GRADE_OTHER_START : SAY_GRADE_OTHER_TASK);
}

const char *lesson_phrase_text(const struct lab_phrase *phrase)
{
    const char *text = phrase->text[lab_current_language()];
    for (size_t i = 0; i < LAB_LANGUAGES && text == NULL; i++) text = phrase->text[i];
    return text;
}

/* ---- installed lessons ---- */

/* Returns the lesson's name within a file name: "election" for "01-election.lesson". */
static struct bytes name_of(const char *file)
{
    const char *name = file + strspn(file, "0123456789");
    name = name > file && *name == '-' ? name + 1 : file;
    return bytes_of(name, strcspn(name, "."));
}

static bool is_called(const char *file, const char *name)
{
    char *end;
    unsigned long wanted = strtoul(name, &end, 10);
    return (end != name && isdigit((unsigned char)*file) && *end == 0 && wanted == strtoul(file, NULL, 10)) ||
           bytes_equal(name_of(file), bytes_from_string(name)) ||
           bytes_equal(bytes_of(file, strcspn(file, ".")), bytes_from_string(name));
}

static struct error *open_file(const char *path, struct lesson **lesson)
{
    struct buf text = {0};
    struct error *error = installed_read(path, &text);
    if (error == NULL && history_find_last_run(buf_string(&text)) != NULL)
        error = lab_error(ERROR_INVALID, SAY_IS_A_RUN, path);
    if (error == NULL) error = parse(buf_string(&text), path, LAB_PAPER, lesson);
    if (error == NULL) (*lesson)->name = arena_string((*lesson)->arena, name_of(path_base_name(path)));
    buf_deinit(&text);
    return error;
}

struct error *lesson_open(const char *name, struct lesson **lesson)
{
    struct installed_lessons installed;
    char *path = NULL;
    if (strchr(name, '/') != NULL || strchr(name, '.') != NULL) return open_file(name, lesson);

    installed_lessons(&installed);
    unsigned long number = 0;
    bool has_next = false;
    for (size_t i = 0; i < installed.count; i++) {
        if (path == NULL && is_called(installed.files[i], name)) {
            path = mem_printf("%s/%s", installed.folder, installed.files[i]);
            number = strtoul(installed.files[i], NULL, 10);
        }
        has_next |= path != NULL && strtoul(installed.files[i], NULL, 10) == number + 1;
    }
    if (path == NULL) return lab_error(ERROR_NOT_FOUND, SAY_NO_LESSON, name);

    struct error *error = open_file(path, lesson);
    if (error == NULL) {
        (*lesson)->is_installed = true;
        (*lesson)->number = number;
        (*lesson)->has_next = has_next && !(*lesson)->is_homework;
    }
    free(path);
    return error;
}

struct error *lesson_open_installed(const char *name, struct lesson **lesson)
{
    return strpbrk(name, "/.") != NULL ? lab_error(ERROR_INVALID, SAY_GRADE_OTHER_TASK)
                                       : lesson_open(name, lesson);
}

void lesson_list(struct buf *out)
{
    struct buf homework = {0};
    struct installed_lessons installed;
    installed_lessons(&installed);
    for (size_t i = 0; i < installed.count; i++) {
        struct lesson *lesson = NULL;
        char *path = mem_printf("%s/%s", installed.folder, installed.files[i]);
        struct bytes name = name_of(installed.files[i]);
        struct error *error = open_file(path, &lesson);
        buf_printf(error == NULL && lesson->is_homework ? &homework : out, "  %2lu  %-17.*s %s\n",
                   strtoul(installed.files[i], NULL, 10), (int)name.size, (const char *)name.data,
                   error != NULL ? error->text : lesson_phrase_text(&lesson->title));
        error_free(error);
        lesson_free(lesson);
        free(path);
    }
    if (homework.size > 0) lab_say(out, SAY_HEADING_HOMEWORK);
    buf_append_bytes(out, buf_bytes(&homework));
    buf_deinit(&homework);
}
