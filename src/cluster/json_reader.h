/* json_reader: reads the JSON that Go programs store about members.
 *
 * Member ids use all 64 bits, which JSON libraries for C do not support, so these small documents are read
 * value by value, from the tokens of api/json_scan.h. Like Go's decoder, null leaves a value unchanged and invalid UTF-8 is kept. The caller
 * skips unknown fields.
 *
 *     json_enter(&reader, '{');
 *     while (json_next_key(&reader, &key)) ... read or skip exactly one value ...
 *     if (reader.failed) ...
 *
 * After a failure all calls return false, so it is sufficient to check at the end.
 */
#ifndef CLUSTER_JSON_READER_H
#define CLUSTER_JSON_READER_H

#include "base/buf.h"

enum { JSON_READER_DEPTH_MAX = 256 }; /* keys of the v2 API may be deeply nested */

struct json_reader {
    struct bytes rest;
    unsigned depth;
    bool first; /* no element of the innermost object or array was read yet */
    bool failed;
};

static inline struct json_reader json_reader_of(struct bytes text)
{
    return (struct json_reader){.rest = text};
}

/* Enters an object ('{') or array ('['). Returns false for null, which is skipped, and for anything else,
 * which is a failure. */
bool json_enter(struct json_reader *reader, char open);
/* Reads the next key of the object. Read its value next. Returns false at the end of the object. */
bool json_next_key(struct json_reader *reader, struct buf *key);
/* Whether the array has another item. If so, read it next. */
bool json_next_item(struct json_reader *reader);

/* Each of these reads one value. For null they return false without failing and leave the result
 * unchanged. */
bool json_read_string(struct json_reader *reader, struct buf *value);
bool json_read_uint64(struct json_reader *reader, uint64_t *value);
bool json_read_int64(struct json_reader *reader, int64_t *value);
bool json_read_bool(struct json_reader *reader, bool *value);
void json_skip(struct json_reader *reader);
/* Whether only white space follows. */
bool json_at_end(struct json_reader *reader);

#endif
