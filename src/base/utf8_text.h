/* utf8_text: the one rule for text that users give us. It is UTF-8, and may begin with a byte order mark. */
#ifndef BASE_UTF8_TEXT_H
#define BASE_UTF8_TEXT_H

#include "base/bytes.h"

/* What to tell the user about a text for which utf8_text_begin fails. It follows a subject, such as a file's name. */
#define UTF8_TEXT_REFUSAL "is not UTF-8: save it as UTF-8, or convert it with iconv"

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

#endif
