/* filter: what the user types to narrow a list or to search a text.
 *
 *     web prod        both words, in any order
 *     !canary         not this word
 *     "two words"     this text with its blanks; never a regular expression
 *     web-[0-9]+$     an extended regular expression (regex(7)), with \d for a digit
 *
 * Every word is matched as literal text. If it has one of ^ $ * + ? [ ( { | \ and is a valid regular expression, it
 * is also matched as one. So every input is valid, and a pasted name always matches itself. A word without capitals
 * ignores case. */
#ifndef TUI_DATA_FILTER_H
#define TUI_DATA_FILTER_H

#include "base/bytes.h"

struct filter;

/* Parses a filter. Returns NULL if the text has no word; all functions take NULL as a filter that passes everything. */
struct filter *filter_new(const char *text) __attribute__((warn_unused_result));
/* Like filter_new, but treats the whole text as one pattern, as grep and less do. */
struct filter *filter_new_phrase(const char *text) __attribute__((warn_unused_result));
void filter_free(struct filter *filter);

/* Whether the text passes the filter. ^ and $ match at the ends of each line. */
bool filter_passes(const struct filter *filter, struct bytes text);
/* Whether a row passes: each word must be in one of its fields, and no negated word in any. */
bool filter_passes_fields(const struct filter *filter, const struct bytes *fields, size_t count);
/* Whether every text with this prefix is sure to pass. Always false if a word is negated or a regular expression. */
bool filter_passes_prefix(const struct filter *filter, struct bytes prefix);

struct filter_match {
    size_t start, end;
};

/* Finds the first match of any word at or after the offset `from`. The match is never empty. */
bool filter_find(const struct filter *filter, struct bytes text, size_t from, struct filter_match *match);

#endif
