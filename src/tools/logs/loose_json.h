/* loose_json: walks over the members of a JSON object, without allocating.
 *
 * Unlike jansson, it takes objects as they are found in logs and tickets: cut off, overwritten by the next record, or
 * with quotes that have lost their backslashes. */
#ifndef TOOLS_LOGS_LOOSE_JSON_H
#define TOOLS_LOGS_LOOSE_JSON_H

#include "base/buf.h"

struct loose_value {
    struct bytes text; /* for a string: the text between the quotes, still escaped */
    bool is_string, is_cut;
};

enum loose_state {
    LOOSE_READING,
    LOOSE_CLOSED,
    LOOSE_CUT,    /* the text ends within the object */
    LOOSE_BROKEN, /* the object goes on with invalid syntax */
};

struct loose_json {
    const uint8_t *at, *end; /* what is not read yet */
    enum loose_state state;
    struct bytes key;
    struct loose_value value;
};

/* Starts reading the object at the start of `text`; more text may follow it. A non-object yields no members. */
struct loose_json loose_json_open(struct bytes text);
/* Sets `key` and `value`. Returns false after the last member. */
bool loose_json_next(struct loose_json *json);
/* Appends a string without its escapes, and anything else as it is. \u0000 becomes U+FFFD. */
void loose_json_append(struct buf *out, struct loose_value value);
/* The first quote that is not escaped, or `end`. */
const uint8_t *loose_json_find_quote(const uint8_t *at, const uint8_t *end);

#endif
