/* json_fields: reads the small JSON objects that members send each other, by a table of the wanted fields.
 *
 *     const struct json_field fields[] = {{"OK", .boolean = &ok}, {"Now", .string = &now}, {0}};
 *     if (!json_fields_read(body, fields)) ...
 *
 * As in Go, other fields are skipped, and a field that is missing or null leaves its variable unchanged.
 */
#ifndef SERVER_PEER_JSON_FIELDS_H
#define SERVER_PEER_JSON_FIELDS_H

#include "base/buf.h"

/* A field, and the variable for its value. Set exactly one of the pointers after the name. */
struct json_field {
    const char *name; /* NULL ends a table */
    int64_t *integer;
    uint64_t *unsigned_integer;
    bool *boolean;
    struct buf *string;
    const struct json_field *object; /* the table for a nested object */
};

/* Returns false if the text is neither an object nor null, or if a value has the wrong type. */
bool json_fields_read(struct bytes text, const struct json_field *fields);

#endif
