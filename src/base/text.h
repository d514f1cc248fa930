/* text: text formats that etcd's programs share with Go: %q, durations, go-humanize's sizes, hexadecimal and
 * base64. Logs, printers, flags and tests use these functions. */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H

#include "base/buf.h"

/* Appends `bytes` like Go's %q: in quotes, with \a\b\f\n\r\t\v\\\" escaped, other control bytes and invalid
 * UTF-8 as \xNN, unprintable characters as \uNNNN or \UNNNNNNNN, and printable ones unchanged. */
void text_go_quote(struct buf *out, struct bytes bytes);
/* Appends `bytes` as a JSON string in quotes. With `go_html`, also escapes <, >, &, U+2028 and U+2029, like
 * encoding/json but unlike zap. As in Go, invalid UTF-8 becomes U+FFFD. */
void text_json_quote(struct buf *out, struct bytes bytes, bool go_html);
/* Reads a Go string literal ("..." or `...`) at the start of `text` and appends its value to `out`. Returns
 * the size of the literal; 0 if it is malformed. */
size_t text_go_unquote(struct bytes text, struct buf *out);

/* Formats a duration like Go's Duration.String: "1m2.5s", "870.222µs", "0s". */
void text_go_duration(struct buf *out, int64_t nanoseconds);
/* Parses a duration like Go's time.ParseDuration. Returns false if it is malformed or out of range, and sets
 * `reason` (may be NULL) to Go's text, such as `time: missing unit in duration "5"`. */
bool text_parse_go_duration(const char *text, int64_t *nanoseconds, struct buf *reason);

/* Formats nanoseconds since 1970 like the times in etcd's log, in local time:
 * "2021-05-07T12:38:52.527567+0800". */
void text_local_time(struct buf *out, int64_t wall_nanoseconds);

/* Formats a size like go-humanize's Bytes: 20480 is "20 kB". */
void text_humanize_bytes(struct buf *out, uint64_t size);

/* In lower case. */
void text_hex(struct buf *out, struct bytes bytes);
/* The value of a hexadecimal digit in either case; -1 for any other byte. */
int text_hex_digit(uint8_t byte);
/* Parses 1 to 16 hexadecimal digits, such as a member ID. Returns false for any other text. */
bool text_parse_hex(struct bytes text, uint64_t *value);
/* Appends standard base64 with padding. */
void text_base64(struct buf *out, struct bytes bytes);
/* Decodes standard or URL-safe base64; padding is optional. Returns false if it is malformed. */
bool text_parse_base64(struct bytes text, struct buf *out);

/* Parse numbers like Go's strconv.ParseInt and ParseUint. Base 0 accepts the prefixes 0x, 0o, 0b and 0, and
 * underscores. They return false if the text is malformed or out of range, and set `reason` (may be NULL) to
 * Go's text, such as `strconv.ParseInt: parsing "abc": invalid syntax`. */
bool text_parse_int64(const char *text, int base, int64_t *value, struct buf *reason);
bool text_parse_uint64(const char *text, int base, uint64_t *value, struct buf *reason);
/* Whether the text is written like a number in base 0, however large. */
bool text_is_integer(const char *text, bool is_signed);
/* Like Go's strconv.ParseBool. */
bool text_parse_bool(const char *text, bool *value, struct buf *reason);

/* Decodes the UTF-8 character at the start of `text` and returns its length; 0 if it is invalid. */
size_t text_utf8_decode(struct bytes text, uint32_t *code_point);
void text_utf8_encode(struct buf *out, uint32_t code_point);
bool text_is_utf8(struct bytes text);

#endif
