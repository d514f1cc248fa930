/* quantity: durations and sizes as people type them in our own options. doc/spellings.md lists the forms.
 *
 * Errors are ERROR_INVALID. They give the cause and an example, and leave it to the caller to quote the text. */
#ifndef BASE_QUANTITY_H
#define BASE_QUANTITY_H

#include "base/buf.h"
#include "base/error.h"

/* Parses "90s", "7d" or "1 hour 30 minutes", and all that Go accepts, so the result may be negative. A lone number counts
 * `bare_unit` nanoseconds; if that is 0, only "0" needs no unit. */
struct error *quantity_parse_duration(const char *text, int64_t bare_unit, int64_t *nanoseconds)
    __attribute__((warn_unused_result));
/* Parses "4096", "1.5GB", "8 GiB" or "8Gi". The result is below 2^63. */
struct error *quantity_parse_size(const char *text, uint64_t *bytes) __attribute__((warn_unused_result));
/* Appends a size exactly, in the largest unit that divides it. */
void quantity_write_size(struct buf *out, uint64_t bytes);

/* Moves *at past white space, including the no-break spaces that come with text from a browser. */
void quantity_skip_blanks(const char **at);

#endif
