#include "tui/data/diff.h"

#include <ctype.h>
#include <string.h>

/* Whether the byte belongs to a word. All non-ASCII bytes do, so that no UTF-8 character is split. */
static bool is_word(uint8_t byte)
{
    return isalnum(byte) || byte >= 0x80;
}

/* Whether `at` splits a word. A diff avoids that, to show that 800 became 500 and not that 8 became 5. */
static bool is_inside_word(struct bytes text, size_t at)
{
    return at > 0 && at < text.size && is_word(text.data[at - 1]) && is_word(text.data[at]);
}

struct diff_ends diff_common_ends(struct bytes before, struct bytes after)
{
    struct diff_ends ends = {.head = bytes_common_prefix(before, after)};
    size_t least = before.size < after.size ? before.size : after.size;
    while (ends.head > 0 && (is_inside_word(before, ends.head) || is_inside_word(after, ends.head)))
        ends.head--;
    while (ends.tail < least - ends.head &&
           before.data[before.size - ends.tail - 1] == after.data[after.size - ends.tail - 1])
        ends.tail++;
    while (ends.tail > 0 &&
           (is_inside_word(before, before.size - ends.tail) || is_inside_word(after, after.size - ends.tail)))
        ends.tail--;
    return ends;
}

enum { WORDWISE_MAX = 4096 }; /* in bytes; longer texts are only compared from both ends */

/* The size of the word at the start. A character outside a word counts as a word of its own. */
static size_t word_size(struct bytes text)
{
    size_t size = 0;
    while (size < text.size && is_word(text.data[size])) size++;
    return size == 0 && text.size > 0 ? 1 : size;
}

/* Whether both texts have the same number of words, with identical separators between them. */
static bool are_built_alike(struct bytes before, struct bytes after)
{
    if (before.size > WORDWISE_MAX || after.size > WORDWISE_MAX) return false;
    while (before.size > 0 && after.size > 0) {
        bool are_words = is_word(before.data[0]) && is_word(after.data[0]);
        if (!are_words && before.data[0] != after.data[0]) return false;
        before = bytes_skip(before, word_size(before));
        after = bytes_skip(after, word_size(after));
    }
    return before.size == after.size;
}

struct diff_change diff_next(struct bytes *before, struct bytes *after)
{
    struct bytes old = *before, new = *after;
    size_t same = 0, old_size, new_size;
    if (are_built_alike(old, new)) {
        size_t word = 0;
        do {
            same += word;
            word = word_size(bytes_skip(old, same));
        } while (word > 0 && word == word_size(bytes_skip(new, same)) &&
                 memcmp(old.data + same, new.data + same, word) == 0);
        old_size = word;
        new_size = word_size(bytes_skip(new, same));
    } else {
        struct diff_ends ends = diff_common_ends(old, new);
        same = ends.head;
        old_size = old.size - ends.head - ends.tail;
        new_size = new.size - ends.head - ends.tail;
    }

    *before = bytes_skip(old, same + old_size);
    *after = bytes_skip(new, same + new_size);
    return (struct diff_change){bytes_of(new.data, same), bytes_of(old.data + same, old_size),
                                bytes_of(new.data + same, new_size)};
}
