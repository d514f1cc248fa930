/* kubernetes_schema: the messages of Kubernetes' built-in kinds, from kubernetes.def. Its rows are
 *
 *     MESSAGE(name, form, F(number, "name in JSON", type or message, flags)...)
 *     API_VERSION("apiVersion", K(kind, message)...)
 *
 * kubernetes_table.py writes that file, and tells how to add a new release. Private to src/tools/value. */
#ifndef TOOLS_VALUE_KUBERNETES_SCHEMA_H
#define TOOLS_VALUE_KUBERNETES_SCHEMA_H

#include "base/bytes.h"

/* How a message appears in JSON. */
enum schema_form {
    SCHEMA_OBJECT,
    SCHEMA_TIME,          /* a timestamp string, in whole seconds */
    SCHEMA_MICRO_TIME,    /* a timestamp string with microseconds */
    SCHEMA_DURATION,      /* a string, as Go writes it */
    SCHEMA_QUANTITY,      /* the string in field 1 */
    SCHEMA_INT_OR_STRING, /* field 2 or field 3, as field 1 selects */
    SCHEMA_EMBEDDED,      /* the object that is encoded in field 1 */
    SCHEMA_UNION,         /* the last of the message's fields that is set */
};

/* The scalar values of schema_field.type. Values from SCHEMA_SCALARS on stand for messages. */
enum { SCHEMA_BOOL, SCHEMA_INTEGER, SCHEMA_DOUBLE, SCHEMA_STRING, SCHEMA_BYTES, SCHEMA_SCALARS };

enum schema_flag {
    SCHEMA_LIST = 1,
    SCHEMA_MAP = 2,        /* a map from strings to the field's type */
    SCHEMA_INLINE = 4,     /* JSON puts the nested fields into the enclosing object */
    SCHEMA_OMIT_EMPTY = 8, /* JSON omits the field if it is zero, false or empty */
    SCHEMA_OR_NULL = 16,   /* JSON has null if the field is absent */
};

struct schema_field {
    /* Not a pointer, because the loader would have to relocate thousands of them at each start of a tool. */
    char name[58];
    uint16_t number; /* 0 ends the fields of a message */
    uint16_t type;
    uint8_t flags;
};

struct schema_message {
    enum schema_form form;
    const struct schema_field *fields;
};

/* The message of a field; NULL if it is a scalar. */
const struct schema_message *schema_of_field(const struct schema_field *field);
/* Returns the schema of a kind. An unknown kind gets a schema with only `metadata`. */
const struct schema_message *schema_of_kind(struct bytes api_version, struct bytes kind);

#endif
