/* record: one key in a text file for people and programs, written by `export` and read by `import`.
 *
 * The file contains JSON lines, one object per line:
 *
 *     {"key":"/a","value":"text","lease":"2d87a28a4dd2c61e","ttl":3600,"count":2,"more":true}
 *     {"key":"/b","value_base64":"//8=","more":false}
 *
 * or the same fields as a YAML sequence, with multi-line text as block scalars. A key or value that is not UTF-8 is
 * written in base64 as key_base64 or value_base64. With revisions, there are also version, create_revision and
 * mod_revision, which `import` ignores. record_file.h reads such files.
 *
 * An export shows whether it is complete. YAML has a comment at each end. In JSON, the marks are fields, so that every
 * line is a record and the marks pass through jq, grep and sort: the first record has the `count` of keys, and `more`
 * is false only in the last.
 *
 * A decoded value has the fields `form` and `decoded` instead. The original bytes cannot be recovered from these, so
 * `import` refuses them. */
#ifndef SHELL_TRANSFER_RECORD_H
#define SHELL_TRANSFER_RECORD_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

#include "rpc.pb-c.h"

struct record {
    struct bytes key, value;
    int64_t lease; /* the id of the key's lease; 0: none */
    int64_t ttl;   /* granted time of the lease in seconds; 0: unknown */
    int64_t version, create_revision, mod_revision;
    size_t line_without_value;   /* if the record in the file has no value field, its line number; else 0 */
    const struct value *decoded; /* if not NULL, the decoded value, which is written instead of `value` */
};

enum record_form { RECORD_JSON, RECORD_YAML };

/* Writes one export. Set the first three fields, and zero the rest. */
struct record_writer {
    enum record_form form;
    bool has_revisions;
    uint64_t total; /* the number of records that the export will have */
    uint64_t count; /* the number written so far */
};

/* Appends a record. In JSON, it stays open until the next call, so output that breaks off is not even valid JSON. */
void record_writer_add(struct record_writer *writer, const struct record *record, struct buf *out);
/* Marks the export as complete. An export without records is empty. */
void record_writer_finish(const struct record_writer *writer, struct buf *out);

/* The comment lines that begin and end a YAML export. Without the end marker, a file truncated between two
 * lines of a value would look complete. */
#define RECORD_YAML_FIRST "# begin of export"
#define RECORD_YAML_LAST  "# end of export"

/* Returns the version, revision or lease that a comparison tests; 0 if `record` is NULL, for a missing key. */
int64_t record_number(const struct record *record, Etcdserverpb__Compare__CompareTarget target);
/* Whether the comparison holds for a key in this state. NULL: the key does not exist. */
bool record_satisfies(const struct record *state, const Etcdserverpb__Compare *compare);
/* Whether the comparison's operator holds for two operands whose `order` is negative, zero or positive, as
 * from strcmp. */
bool record_order_satisfies(int order, const Etcdserverpb__Compare *compare);

/* Converts a key-value message to a record, which borrows its bytes. */
struct record record_of(const Mvccpb__KeyValue *kv);
/* Copies the record with its key and value. Returns NULL for NULL. */
struct record *record_copy(const struct record *record, struct arena *arena);

/* A qsort comparator for records, and for other structs whose first field is a key. */
int compare_keys(const void *a, const void *b);

/* A list of records in an arena. A zeroed struct is empty. */
struct records {
    struct record *items;
    size_t count;
};

/* Appends the record, borrowing its key and value. */
void records_add(struct records *records, struct arena *arena, const struct record *record);
/* Sorts by key, and keeps only the last record of a duplicate key. */
void records_sort(struct records *records);
/* Searches sorted records. NULL if the key is not there. */
const struct record *records_find(const struct records *records, struct bytes key);

#endif
