/* record: one key in a text file for people and programs, written by `export` and read by `import`.
 *
 * The file contains JSON lines, one object per line:
 *
 *     {"key":"/a","value":"text","lease":"2d87a28a4dd2c61e","ttl":3600}
 *     {"key":"/b","value_base64":"//8="}
 *
 * or the same members as a YAML sequence, in which text of several lines keeps its lines. A key or value that
 * is not UTF-8 is written in base64 as key_base64 or value_base64. A missing value is empty. With revisions,
 * there are also version, create_revision and mod_revision, which `import` ignores.
 *
 * A decoded value has the members `form` and `decoded` instead. They do not give the bytes back, so `import`
 * refuses them. */
#ifndef SHELL_TRANSFER_RECORD_H
#define SHELL_TRANSFER_RECORD_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

struct record {
    struct bytes key, value;
    int64_t lease; /* 0: none */
    int64_t ttl;   /* granted time of the lease in seconds; 0: unknown */
    int64_t version, create_revision, mod_revision;
    const struct value *decoded; /* written instead of `value`; NULL: none */
};

enum record_form { RECORD_JSON, RECORD_YAML };

void record_write(struct buf *out, const struct record *record, enum record_form form, bool revisions);

struct record_reader;

/* Recognises the format by the first character that is not blank. "-" is standard input. */
struct error *record_reader_new(const char *path, struct record_reader **reader)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void record_reader_free(struct record_reader *reader);
/* Reads the next record into the arena. *any is false at the end. Errors contain the line number. */
struct error *record_read(struct record_reader *reader, struct arena *arena, struct record *record, bool *any)
    __attribute__((warn_unused_result));

#endif
