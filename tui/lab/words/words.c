#include "tui/lab/words/words.h"

#include "base/array.h"
#include "shell/base/command.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { VALUES_MAX = 8, NAME_SIZE = 16 };

#define TEXT(name, text) [SAY_##name] = (text),
static const char *const english[LAB_TEXTS] = {
    [SAY_NOTHING] = "",
#include "tui/lab/words/en.def"
#include "tui/lab/words/en_page.def"
};
static const char *const chinese[LAB_TEXTS] = {
    [SAY_NOTHING] = "",
#include "tui/lab/words/zh.def"
#include "tui/lab/words/zh_page.def"
};

static const char *const in_browser[LAB_LANGUAGES][LAB_TEXTS] = {
    {
#include "tui/lab/words/en_browser.def"
    },
    {
#include "tui/lab/words/zh_browser.def"
    },
};

static enum lab_language current_language;
static enum lab_frontend current_frontend;

bool lab_language_parse(const char *name, enum lab_language *language)
{
    bool is_chinese = strncmp(name, "zh", 2) == 0, is_english = strncmp(name, "en", 2) == 0;
    *language = is_chinese ? LAB_CHINESE : LAB_ENGLISH;
    return is_chinese || is_english;
}

void lab_set_language(enum lab_language language)
{
    current_language = language;
}

enum lab_language lab_current_language(void)
{
    return current_language;
}

void lab_set_frontend(enum lab_frontend frontend)
{
    current_frontend = frontend;
}

void lab_choose_wording(char *text)
{
    for (char *open = strchr(text, '{'); open != NULL; open = strchr(open + 1, '{')) {
        char *bar = open + 1 + strcspn(open + 1, "{|}"),
             *close = *bar == '|' ? bar + 1 + strcspn(bar + 1, "{|}") : bar;
        if (*bar != '|' || *close != '}') continue;
        const char *chosen = current_frontend == LAB_TERMINAL ? open + 1 : bar + 1;
        size_t size = (size_t)((current_frontend == LAB_TERMINAL ? bar : close) - chosen);
        memmove(open, chosen, size);
        memmove(open + size, close + 1, strlen(close + 1) + 1);
        lab_choose_wording(open + size);
        return;
    }
}

/* Returns the English text. The order of its {names} sets the order of the values in all languages. */
static const char *english_text(enum lab_text text)
{
    return current_frontend == LAB_BROWSER && in_browser[LAB_ENGLISH][text] != NULL
               ? in_browser[LAB_ENGLISH][text]
               : english[text];
}

const char *lab_text(enum lab_text text)
{
    if (current_frontend == LAB_BROWSER && in_browser[current_language][text] != NULL)
        return in_browser[current_language][text];
    return (current_language == LAB_CHINESE ? chinese : english)[text];
}

const char *lab_digits(char digits[LAB_DIGITS], uint64_t number)
{
    snprintf(digits, LAB_DIGITS, "%" PRIu64, number);
    return digits;
}

const char *lab_name(int member)
{
    static const char *const names[] = {"S1", "S2", "S3", "S4", "S5", "S6", "S7"};
    return member >= 0 && member < (int)(ARRAY_COUNT(names)) ? names[member] : "?";
}

/* The value for the "{name}" with which the text begins; NULL: none. */
static const struct lab_value *value_at(const char *text, const struct lab_value *values, size_t count)
{
    for (size_t i = 0; i < count && *text == '{'; i++) {
        size_t size = strlen(values[i].name);
        if (strncmp(text + 1, values[i].name, size) == 0 && text[size + 1] == '}') return &values[i];
    }
    return NULL;
}

/* Whether the byte begins a character from U+4000 to U+9FFF. Chinese punctuation is not among them. */
static bool begins_ideograph(uint8_t byte)
{
    return byte >= 0xe4 && byte <= 0xe9;
}

/* Appends a space if the byte `next` would join Chinese and Latin text. The catalogue cannot contain this space,
 * because a value may be in either script: "S1", or a translated role. */
static void separate_scripts(struct buf *out, uint8_t next)
{
    if (current_language != LAB_CHINESE || out->size == 0) return;
    bool ends_in_ideograph = out->size >= 3 && begins_ideograph(out->data[out->size - 3]);
    if ((ends_in_ideograph && isalnum(next)) || (isalnum(out->data[out->size - 1]) && begins_ideograph(next)))
        buf_append_byte(out, ' ');
}

void lab_fill(struct buf *out, const char *phrase, const struct lab_value *values, size_t count)
{
    while (*phrase != 0) {
        const struct lab_value *value = value_at(phrase, values, count);
        if (value == NULL) {
            buf_append_byte(out, (uint8_t)*phrase++);
            continue;
        }
        separate_scripts(out, (uint8_t)value->text[0]);
        buf_append_string(out, value->text);
        phrase += strlen(value->name) + 2;
        separate_scripts(out, (uint8_t)*phrase);
    }
}

void lab_say_list(struct buf *out, enum lab_text text, const char *const *values)
{
    char names[VALUES_MAX][NAME_SIZE];
    struct lab_value named[VALUES_MAX];
    size_t count = 0;
    for (const char *at = strchr(english_text(text), '{'); at != NULL; at = strchr(at + 1, '{')) {
        if (count == VALUES_MAX || values[count] == NULL || value_at(at, named, count) != NULL) continue;
        snprintf(names[count], NAME_SIZE, "%.*s", (int)strcspn(at + 1, "}"), at + 1);
        named[count] = (struct lab_value){.name = names[count], .text = values[count]};
        count++;
    }
    lab_fill(out, lab_text(text), named, count);
}

struct lab_string lab_printf(const char *format, ...)
{
    struct lab_string string;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(string.text, sizeof(string.text), format, arguments);
    va_end(arguments);
    return string;
}

struct lab_string lab_string_take(struct buf *text)
{
    struct lab_string string = lab_printf("%s", buf_string(text));
    buf_deinit(text);
    return string;
}

struct lab_string lab_format_list(enum lab_text text, const char *const *values)
{
    struct buf said = {0};
    lab_say_list(&said, text, values);
    return lab_string_take(&said);
}

struct error *lab_error_list(enum error_kind kind, enum lab_text text, const char *const *values)
{
    struct buf said = {0};
    lab_say_list(&said, text, values);
    struct error *error = error_new(kind, "%s", buf_string(&said));
    buf_deinit(&said);
    return error;
}

struct error *lab_error_in_list(struct error *error, enum lab_text place, const char *const *values)
{
    struct buf said = {0};
    lab_say_list(&said, place, values);
    error = error_wrap(error, "%s", buf_string(&said));
    buf_deinit(&said);
    return error;
}

static int fold_case_and_hyphen(char letter)
{
    return letter == '-' ? ' ' : tolower((unsigned char)letter);
}

bool lab_begins_with_name(const char *phrase, const char *name)
{
    for (; *name != 0; name++, phrase++)
        if (fold_case_and_hyphen(*phrase) != fold_case_and_hyphen(*name)) return false;
    return *phrase == 0 || *phrase == ' ';
}

void lab_guess_offer(struct lab_guess *guess, const char *name)
{
    if (guess->is_sure) return;
    guess->is_sure = guess->phrase != NULL && lab_begins_with_name(guess->phrase, name);
    struct bytes word = bytes_from_string(guess->word);
    size_t too_far = guess->nearest != NULL ? command_distance(guess->nearest, word) : word.size > 4 ? 3 : 2;
    if (guess->is_sure || command_distance(name, word) < too_far) guess->nearest = name;
}

struct error *lab_guess_error(const struct lab_guess *guess, enum lab_text unknown)
{
    struct buf said = {0};
    lab_say(&said, unknown, guess->word);
    if (guess->nearest != NULL) lab_say(&said, SAY_DID_YOU_MEAN, guess->nearest);
    struct error *error = error_new(ERROR_INVALID, "%s", buf_string(&said));
    buf_deinit(&said);
    return error;
}
