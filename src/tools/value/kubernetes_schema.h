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
    SCHEMA_TIME,          /* a string, in seconds */
    SCHEMA_MICRO_TIME,    /* a string, in microseconds */
    SCHEMA_DURATION,      /* a string, as Go writes it */
    SCHEMA_QUANTITY,      /* its string */
    SCHEMA_INT_OR_STRING, /* the field that its first one selects */
    SCHEMA_EMBEDDED,      /* the JSON in its bytes */
    SCHEMA_UNION,         /* its last field that is set */
};

/* Greater numbers are messages. */
enum { SCHEMA_BOOL, SCHEMA_INTEGER, SCHEMA_DOUBLE, SCHEMA_STRING, SCHEMA_BYTES, SCHEMA_SCALARS };

enum schema_flag {
    SCHEMA_LIST = 1,
    SCHEMA_MAP = 2,        /* from strings to the field's type */
    SCHEMA_INLINE = 4,     /* its fields count as those of the message around it */
    SCHEMA_OMIT_EMPTY = 8, /* protobuf has it always, JSON not if it is zero, false or empty */
    SCHEMA_OR_NULL = 16,   /* JSON has null if protobuf lacks it */
};

struct schema_field {
    const char *name;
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
/* A kind that is not known gets a message with only its metadata. */
const struct schema_message *schema_of_kind(struct bytes api_version, struct bytes kind);

#endif
