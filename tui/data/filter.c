#include "tui/data/filter.h"

#include "base/memory.h"
#include "base/text.h"

#include <regex.h>
#include <stdlib.h>
#include <wctype.h>

enum {
    LONG_TEXT = 1024,              /* a text with more bytes is bisected before regexec locates a match */
    OVERLAP_BYTES = LONG_TEXT / 4, /* bytes by which each half of a bisected text overlaps the other */
    REPETITIONS_MAX = 1000,        /* limits {n}, because regcomp makes n copies of the repeated part */
};

struct word {
    struct buf text;
    bool is_negated, has_capitals, is_regex;
    regex_t regex;
    /* `regex` with a prefix that matches any text, to test for a match in one pass. With plain `regex`, regexec
     * retries at every offset, which takes quadratic time in a long line. */
    regex_t anywhere;
};

struct filter {
    size_t count;
    struct word words[];
};

/* ---- Parsing ---- */

/* Returns the character at *at and moves past it. An invalid UTF-8 byte maps to a code above the Unicode range. */
static uint32_t next_character(struct bytes text, size_t *at)
{
    enum { BEYOND_UNICODE = 0x110000 };
    uint32_t code = text.data[*at];
    size_t size = code < 0x80 ? 1 : text_utf8_decode(bytes_of(text.data + *at, text.size - *at), &code);
    if (size == 0) return BEYOND_UNICODE + text.data[(*at)++];
    *at += size;
    return code;
}

static uint32_t lower(uint32_t code)
{
    if (code >= 0x80) return towlower(code);
    return code >= 'A' && code <= 'Z' ? code - 'A' + 'a' : code;
}

/* Translates the expression into regcomp's syntax. Returns false for back-references and large repetition counts,
 * which could take unbounded time or memory. */
static bool translate(const char *text, struct buf *out)
{
    unsigned long repetitions = 1;
    bool is_in_set = false;
    for (; *text != 0; text++) {
        if (text[0] == '\\' && text[1] != 0) {
            text++;
            if (*text >= '1' && *text <= '9') return false;
            if (*text == 'd')
                buf_append_string(out, is_in_set ? "0-9" : "[0-9]");
            else
                buf_append(out, text - 1, 2);
            continue;
        }

        unsigned long times = *text == '+' ? 2 : 1;
        if (*text == '{') {
            char *end;
            times = strtoul(text + 1, &end, 10);
            if (*end == ',') times = end[1] == '}' ? times + 1 : strtoul(end + 1, NULL, 10);
        }
        /* A repeated group may contain earlier repetitions, so their numbers multiply. */
        bool may_nest = out->size > 0 && strchr(")}+*?", out->data[out->size - 1]) != NULL;
        if (may_nest && times <= REPETITIONS_MAX) times *= repetitions;
        if (times > REPETITIONS_MAX) return false;
        if (times > repetitions) repetitions = times;

        if (*text == '[' || *text == ']') is_in_set = *text == '[';
        buf_append_byte(out, (uint8_t)*text);
    }
    return true;
}

static void compile(struct word *word)
{
    int flags = REG_EXTENDED | REG_NEWLINE | (word->has_capitals ? 0 : REG_ICASE);
    const char *text = buf_string(&word->text);
    struct buf pattern = {0};
    if (strpbrk(text, "^$*+?[({|\\") != NULL && translate(text, &pattern) &&
        regcomp(&word->regex, buf_string(&pattern), flags) == 0) {
        char *anywhere = mem_printf("\\`(.|\n)*(%s)", buf_string(&pattern));
        word->is_regex = regcomp(&word->anywhere, anywhere, flags | REG_NOSUB) == 0;
        if (!word->is_regex) regfree(&word->regex);
        free(anywhere);
    }
    buf_deinit(&pattern);
}

static struct word *add_word(struct filter *filter, struct bytes text, bool may_be_regex)
{
    struct word *word = &filter->words[filter->count++];
    buf_append_bytes(&word->text, text);
    for (size_t at = 0; at < text.size;) {
        uint32_t code = next_character(text, &at);
        word->has_capitals |= lower(code) != code;
    }
    if (may_be_regex) compile(word);
    return word;
}

static struct filter *allocate(size_t words)
{
    return mem_zalloc(1, sizeof(struct filter) + words * sizeof(struct word));
}

struct filter *filter_new(const char *text)
{
    size_t most = 1;
    for (const char *at = text; *at != 0; at++) most += *at == ' ';
    struct filter *filter = allocate(most);

    for (text += strspn(text, " "); *text != 0; text += strspn(text, " ")) {
        bool is_negated = *text == '!';
        text += is_negated;
        /* Quotes count only if they enclose a whole word. In "name":1 they are ordinary characters. */
        const char *closing = *text == '"' ? strchr(text + 1, '"') : NULL;
        bool is_quoted = closing != NULL && closing > text + 1 && (closing[1] == ' ' || closing[1] == 0);
        size_t size = is_quoted ? (size_t)(closing + 1 - text) : strcspn(text, " ");
        struct bytes word = is_quoted ? bytes_of(text + 1, size - 2) : bytes_of(text, size);
        if (size > 0) add_word(filter, word, !is_quoted)->is_negated = is_negated;
        text += size;
    }

    if (filter->count > 0) return filter;
    free(filter);
    return NULL;
}

struct filter *filter_new_phrase(const char *text)
{
    if (text[0] == 0) return NULL;
    struct filter *filter = allocate(1);
    add_word(filter, bytes_from_string(text), true);
    return filter;
}

void filter_free(struct filter *filter)
{
    for (size_t i = 0; filter != NULL && i < filter->count; i++) {
        buf_deinit(&filter->words[i].text);
        if (!filter->words[i].is_regex) continue;
        regfree(&filter->words[i].regex);
        regfree(&filter->words[i].anywhere);
    }
    free(filter);
}

/* ---- Matching ---- */

/* Finds the word as plain text. The match must start at or after `from`, and before `until`. */
static bool find_literal(const struct word *word, struct bytes text, size_t from, size_t until,
                         struct filter_match *match)
{
    struct bytes sought = buf_bytes(&word->text);
    for (size_t start = from; start < until; start++) {
        /* Skip quickly if the first byte differs. Bit 0x20 is ignored, because it is the case of an ASCII letter. */
        if (sought.data[0] < 0x80 && ((text.data[start] ^ sought.data[0]) & ~0x20) != 0) continue;

        size_t at = start, same = 0;
        bool agrees = true;
        while (agrees && same < sought.size && at < text.size) {
            uint32_t code = next_character(text, &at);
            agrees = (word->has_capitals ? code : lower(code)) == next_character(sought, &same);
        }
        if (!agrees || same < sought.size) continue;
        *match = (struct filter_match){start, at};
        return true;
    }
    return false;
}

static bool matches_between(const struct word *word, const struct buf *text, size_t start, size_t end)
{
    regmatch_t span = {0, (regoff_t)(end - start)};
    int flags = REG_STARTEND | (start > 0 && text->data[start - 1] != '\n' ? REG_NOTBOL : 0) |
                (end < text->size && text->data[end] != '\n' ? REG_NOTEOL : 0);
    return regexec(&word->anywhere, (const char *)text->data + start, 1, &span, flags) == 0;
}

static size_t character_start(const struct buf *text, size_t at)
{
    while (at > 0 && (text->data[at] & 0xc0) == 0x80) at--;
    return at;
}

/* Bisects a span that contains a match, down to LONG_TEXT bytes. Returns false if the match fits into neither half;
 * *span is then a part of the match. */
static bool narrow_span(const struct word *word, const struct buf *text, struct filter_match *span)
{
    while (span->end - span->start > LONG_TEXT) {
        size_t middle = (span->start + span->end) / 2;
        struct filter_match overlap = {character_start(text, middle - OVERLAP_BYTES),
                                       character_start(text, middle + OVERLAP_BYTES)};
        if (matches_between(word, text, span->start, overlap.end)) {
            span->end = overlap.end;
        } else if (matches_between(word, text, overlap.start, span->end)) {
            span->start = overlap.start;
        } else {
            *span = overlap;
            return false;
        }
    }
    return true;
}

/* Finds the word as a regular expression; the match may be empty. regexec needs a zero-terminated copy of the text. */
static bool find_regex(const struct word *word, struct bytes text, size_t from, struct filter_match *match)
{
    struct buf copy = {0};
    buf_append_bytes(&copy, text);
    const char *string = buf_string(&copy);
    *match = (struct filter_match){from, text.size};

    /* Bisect only valid UTF-8 without zero bytes, because the dot in `anywhere` matches nothing else. */
    bool is_long = text.size - from > LONG_TEXT && strlen(string) == text.size && text_is_utf8(text);
    bool is_found = !is_long || matches_between(word, &copy, from, text.size);
    if (is_found && (!is_long || narrow_span(word, &copy, match))) {
        size_t end = text.size - match->end > OVERLAP_BYTES
                         ? character_start(&copy, match->end + OVERLAP_BYTES)
                         : text.size;
        regmatch_t span = {(regoff_t)match->start, (regoff_t)end};
        is_found =
            regexec(&word->regex, string, 1, &span, REG_STARTEND | (end < text.size ? REG_NOTEOL : 0)) == 0;
        *match = (struct filter_match){(size_t)span.rm_so, (size_t)span.rm_eo};
    }
    buf_deinit(&copy);
    return is_found;
}

static bool contains(struct bytes text, const struct word *word)
{
    struct filter_match match;
    return find_literal(word, text, 0, text.size, &match) ||
           (word->is_regex && find_regex(word, text, 0, &match));
}

bool filter_passes_fields(const struct filter *filter, const struct bytes *fields, size_t count)
{
    for (size_t i = 0; filter != NULL && i < filter->count; i++) {
        bool is_there = false;
        for (size_t k = 0; k < count && !is_there; k++) is_there = contains(fields[k], &filter->words[i]);
        if (is_there == filter->words[i].is_negated) return false;
    }
    return true;
}

bool filter_passes(const struct filter *filter, struct bytes text)
{
    return filter_passes_fields(filter, &text, 1);
}

bool filter_passes_prefix(const struct filter *filter, struct bytes prefix)
{
    for (size_t i = 0; filter != NULL && i < filter->count; i++)
        if (filter->words[i].is_negated || filter->words[i].is_regex) return false;
    return filter_passes(filter, prefix);
}

static bool find_first(const struct filter *filter, struct bytes text, size_t from,
                       struct filter_match *match)
{
    *match = (struct filter_match){text.size, text.size};
    for (size_t i = 0; filter != NULL && i < filter->count; i++) {
        const struct word *word = &filter->words[i];
        struct filter_match found;
        if (word->is_negated) continue;
        if (word->is_regex && find_regex(word, text, from, &found) && found.start < found.end &&
            found.start < match->start)
            *match = found;
        find_literal(word, text, from, match->start, match);
    }
    return match->start < text.size;
}

/* Searches pieces of growing size. A search takes time in proportion to its text, so searching the whole rest for
 * each of many matches would be quadratic. */
bool filter_find(const struct filter *filter, struct bytes text, size_t from, struct filter_match *match)
{
    if (filter == NULL || from >= text.size) return false;
    /* Include the previous character, which decides whether ^ matches. */
    size_t start = from > 0 ? from - 1 : 0;
    while (start > 0 && (text.data[start] & 0xc0) == 0x80) start--;

    for (size_t reach = OVERLAP_BYTES;; reach *= 4) {
        size_t end = text.size - from > reach ? from + reach : text.size;
        while (end < text.size && (text.data[end] & 0xc0) == 0x80) end++;
        bool is_found = find_first(filter, bytes_of(text.data + start, end - start), from - start, match);
        *match = (struct filter_match){start + match->start, start + match->end};
        if (end == text.size || (is_found && match->end < end)) return is_found;
    }
}
