/* json_fields: fills a JSON object from a table of its fields, in their order. */
#ifndef TOOLS_TRIAGE_REPORT_JSON_FIELDS_H
#define TOOLS_TRIAGE_REPORT_JSON_FIELDS_H

#include "base/array.h"

#include <jansson.h>

struct json_field {
    const char *name;
    json_t *value; /* ownership passes to the object */
};

/* Adds an array of fields to the object, and returns the object. */
#define JSON_WITH_FIELDS(object, fields) json_with_fields(object, fields, ARRAY_COUNT(fields))

static inline json_t *json_with_fields(json_t *object, const struct json_field *fields, size_t count)
{
    for (size_t i = 0; i < count; i++) json_object_set_new(object, fields[i].name, fields[i].value);
    return object;
}

#endif
