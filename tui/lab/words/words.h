/* words: all wording of the laboratory, in one catalogue for each language: en.def and zh.def.
 *
 * A text has {names} for its values. The language is that of the whole process. */
#ifndef TUI_LAB_WORDS_WORDS_H
#define TUI_LAB_WORDS_WORDS_H

#include "base/buf.h"
#include "base/error.h"

enum lab_language { LAB_ENGLISH, LAB_CHINESE, LAB_LANGUAGES };

/* Where the laboratory is shown. A text that tells the user what to press depends on it. */
enum lab_frontend { LAB_TERMINAL, LAB_BROWSER };

enum lab_text {
    SAY_NOTHING,
#define TEXT(name, text) SAY_##name,
#include "tui/lab/words/en.def"
#include "tui/lab/words/en_page.def"
#undef TEXT
    LAB_TEXTS
};

/* Accepts "en", "zh" or the name of a locale. Returns false for others. */
bool lab_language_parse(const char *name, enum lab_language *language);
/* Sets the language of all texts. The default is English. */
void lab_set_language(enum lab_language language);
enum lab_language lab_current_language(void);
/* Selects the wording for a frontend. The default is the terminal. */
void lab_set_frontend(enum lab_frontend frontend);
/* Replaces each "{terminal wording|browser wording}" in the text with the wording for the current frontend. */
void lab_choose_wording(char *text);

/* Returns the text in the current language; "" for SAY_NOTHING. */
const char *lab_text(enum lab_text text);

/* lab_say appends a translated text, lab_error makes an error of it, and lab_error_in wraps an error in it.
 * Each takes one string for each {name}, in the order in which the English text first uses the names. */
#define lab_say(out, text, ...)         lab_say_list(out, text, LAB_LIST(__VA_ARGS__))
#define lab_error(kind, text, ...)      lab_error_list(kind, text, LAB_LIST(__VA_ARGS__))
#define lab_error_in(error, place, ...) lab_error_in_list(error, place, LAB_LIST(__VA_ARGS__))
#define LAB_LIST(...)                   ((const char *const[]){"", __VA_ARGS__ __VA_OPT__(, ) NULL} + 1)
void lab_say_list(struct buf *out, enum lab_text text, const char *const *values);
struct error *lab_error_list(enum error_kind kind, enum lab_text text, const char *const *values)
    __attribute__((returns_nonnull, warn_unused_result));
/* Puts a translated context before an error, like error_wrap. */
struct error *lab_error_in_list(struct error *error, enum lab_text place, const char *const *values)
    __attribute__((returns_nonnull, warn_unused_result));

/* The state of a search for the name closest to a misspelt word. */
struct lab_guess {
    const char *word;
    /* the input from `word` on, to match names typed with spaces for hyphens; may be NULL */
    const char *phrase;
    const char *nearest; /* the best suggestion so far; NULL: no name is similar */
    bool is_sure;        /* the phrase begins with `nearest`, so no other name can be better */
};
/* Makes `name` the suggestion if it is closer to the word than the names offered before. */
void lab_guess_offer(struct lab_guess *guess, const char *name);
/* Whether the phrase begins with the name, in any case and with spaces or hyphens between its words. */
bool lab_begins_with_name(const char *phrase, const char *name);
/* Returns an error with the text `unknown` about the misspelt word, followed by a suggestion of the nearest
 * name if there is one. */
struct error *lab_guess_error(const struct lab_guess *guess, enum lab_text unknown)
    __attribute__((returns_nonnull, warn_unused_result));

/* LAB_NUMBER formats a number as a string, which is valid until the end of the enclosing block. */
enum { LAB_DIGITS = 24 };
#define LAB_NUMBER(number) lab_digits((char[LAB_DIGITS]){0}, (uint64_t)(number))
const char *lab_digits(char digits[LAB_DIGITS], uint64_t number);
/* Returns the member's name: "S1" for member 0, and so on, or "?" if the number is out of range. */
const char *lab_name(int member);

struct lab_value {
    const char *name, *text;
};
/* Appends the phrase with its {names} replaced. Unknown names are copied unchanged. In Chinese, adds a space where
 * an inserted value would put an ideograph next to a letter or digit. */
void lab_fill(struct buf *out, const char *phrase, const struct lab_value *values, size_t count);

/* A short text that is returned by value, and needs no freeing. Longer text is cut off, so use a struct buf for paths
 * and for a lesson's words. `f().text` is valid only until the end of the statement. */
struct lab_string {
    char text[1024];
};
struct lab_string lab_printf(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns the buffer's content, and frees the buffer. */
struct lab_string lab_string_take(struct buf *text);
/* Like lab_say, but returns the text. */
#define lab_format(text, ...) lab_format_list(text, LAB_LIST(__VA_ARGS__))
struct lab_string lab_format_list(enum lab_text text, const char *const *values);

#endif
