#include "server/peer/json_fields.h"

#include "cluster/json_reader.h"

/* Reads an object into the variables that `fields` names. The nesting of the field tables bounds the
 * recursion. */
static void read_object(struct json_reader *reader, const struct json_field *fields)
{
    struct buf key = {0};
    if (!json_enter(reader, '{')) return;

    while (json_next_key(reader, &key)) {
        const struct json_field *field = fields;
        while (field->name != NULL && !bytes_equal(buf_bytes(&key), bytes_from_string(field->name))) field++;

        if (field->name == NULL) json_skip(reader);
        if (field->integer != NULL) json_read_int64(reader, field->integer);
        if (field->unsigned_integer != NULL) json_read_uint64(reader, field->unsigned_integer);
        if (field->boolean != NULL) json_read_bool(reader, field->boolean);
        if (field->string != NULL) json_read_string(reader, field->string);
        if (field->object != NULL) read_object(reader, field->object);
    }
    buf_deinit(&key);
}

bool json_fields_read(struct bytes text, const struct json_field *fields)
{
    struct json_reader reader = json_reader_of(text);
    read_object(&reader, fields);
    return !reader.failed;
}
