/* json_writer: appends compact JSON to a buffer, and takes care of commas and escaping.
 *
 *     json_open(out, NULL, '{');
 *     json_add_string(out, "name", name);
 *     json_add_hex(out, "id", id);
 *     json_close(out, '}');                      {"name":"a","id":"8e9e"}
 *
 * Each function adds the member `name` to the open object. If `name` is NULL, it adds an item to the open array, or a
 * value at the top level.
 *
 * The writer has no state: it puts a comma before a value unless the buffer is empty or ends with white space or one
 * of { [ : and the comma. So a caller that empties the buffer in the middle of a list must write the next comma itself.
 *
 * Protobuf messages are written by api/json.h, and documents that are parsed or indented by Jansson.
 */
#ifndef BASE_JSON_WRITER_H
#define BASE_JSON_WRITER_H

#include "base/buf.h"

/* Begins an object with '{' or an array with '['. */
void json_open(struct buf *out, const char *name, char bracket);
void json_close(struct buf *out, char bracket);
/* Closes the outermost object or array, and ends the line. */
void json_close_line(struct buf *out, char bracket);
/* Writes only the comma and the name, for a value that another function appends. Returns `out`. */
struct buf *json_key(struct buf *out, const char *name);

void json_add_null(struct buf *out, const char *name);
void json_add_bool(struct buf *out, const char *name, bool value);
void json_add_int(struct buf *out, const char *name, int64_t value);
void json_add_uint(struct buf *out, const char *name, uint64_t value);
/* Adds an id as a string of hexadecimal digits without leading zeros. */
void json_add_hex(struct buf *out, const char *name, uint64_t value);

/* These add strings, and escape only what JSON requires. Invalid UTF-8 becomes U+FFFD. */
void json_add_string(struct buf *out, const char *name, const char *text);
void json_add_text(struct buf *out, const char *name, struct bytes text);
void json_add_format(struct buf *out, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds `text` as a string if it is printable ASCII that needs no escape. Otherwise adds nothing and returns
 * false. */
bool json_add_plain(struct buf *out, const char *name, struct bytes text);
/* These also escape <, > and &, like Go's encoding/json. The result is safe inside an HTML page. */
void json_add_go_string(struct buf *out, const char *name, const char *text);
void json_add_go_strings(struct buf *out, const char *name, char *const *texts, size_t count);

void json_add_base64(struct buf *out, const char *name, struct bytes bytes);
/* Adds arbitrary bytes without loss: as text if they are UTF-8, otherwise in base64 as the member
 * NAME_base64. `name` must not be NULL. */
void json_add_bytes(struct buf *out, const char *name, struct bytes bytes);

#endif
