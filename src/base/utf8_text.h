/* utf8_text: the rules for text that users give us. It is UTF-8, may begin with a byte order mark, and its lines end in
 * LF or CRLF. */
#ifndef BASE_UTF8_TEXT_H
#define BASE_UTF8_TEXT_H

#include "base/bytes.h"

/* What to tell the user about a text for which utf8_text_begin fails. It follows a subject, such as a file's name. */
#define UTF8_TEXT_REFUSAL "is not UTF-8: save it as UTF-8, or convert it with iconv"
/* Likewise if utf8_text_find_bare_cr finds something. Its subject is a line. */
#define UTF8_TEXT_BARE_CR_REFUSAL "ends in a bare CR: save the text with LF or CRLF"

/* Call this with the first bytes of a text. It removes a byte order mark from them. Returns false if the text begins
 * like UTF-16 or UTF-32, which is with another mark or with a zero byte in its first character. */
static inline bool utf8_text_begin(struct bytes *text)
{
    const struct bytes mark = BYTES_LITERAL("\xef\xbb\xbf");
    if (bytes_starts_with(*text, mark)) *text = bytes_skip(*text, mark.size);

    bool has_other_mark = bytes_starts_with(*text, BYTES_LITERAL("\xff\xfe")) ||
                          bytes_starts_with(*text, BYTES_LITERAL("\xfe\xff"));
    bool has_zero = text->size >= 2 && (text->data[0] == 0 || text->data[1] == 0);
    return !has_other_mark && !has_zero;
}

/* Returns the first carriage return that more text follows before the next LF, or NULL. An editor shows a line break
 * there, but a reader that splits at LF would join the lines. */
static inline const uint8_t *utf8_text_find_bare_cr(struct bytes text)
{
    for (const uint8_t *found; (found = bytes_find_byte(text, '\r')) != NULL;) {
        text = bytes_trim_start(bytes_skip(text, (size_t)(found - text.data)), "\r \t");
        if (text.size > 0 && text.data[0] != '\n') return found;
    }
    return NULL;
}

#endif
