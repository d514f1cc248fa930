/* Decodes protobuf without a schema, guessing whether each length-delimited field is text, a message or bytes. */
#include "tools/value/tree.h"

#include "base/wire.h"

#include <stdio.h>

/* Guesses whether the bytes are a message: real messages have small field numbers, in ascending order. */
static bool is_message(struct bytes bytes)
{
    enum { NUMBER_MAX = 2047 };
    struct wire_reader reader = wire_reader_of(bytes);
    struct wire_field field;
    uint32_t last = 1;
    for (; wire_next(&reader, &field); last = field.number)
        if (field.number < last || field.number > NUMBER_MAX) return false;
    return !reader.failed && bytes.size > 0;
}

/* Guesses whether the bytes are text. Being printable is not enough: a message with one long string in field 1 is
 * printable, too, because its tag byte is a newline. */
static bool is_text(struct bytes bytes)
{
    return tree_is_printable(bytes) && (bytes.size == 0 || bytes.data[0] != '\n' || !is_message(bytes));
}

static json_t *content_of(const struct wire_field *field, struct tree_budget *budget)
{
    if (field->type != WIRE_LENGTH) return json_integer((json_int_t)field->value);
    if (is_text(field->bytes)) return tree_string(field->bytes);
    json_t *message = tree_from_protobuf(field->bytes, budget);
    return message != NULL || budget->is_exceeded ? message : tree_base64(field->bytes);
}

void tree_add_numbered(json_t *object, const struct wire_field *field, struct tree_budget *budget)
{
    if (!tree_enter(budget)) return;
    char name[16];
    snprintf(name, sizeof(name), "%u", field->number);
    json_t *content = content_of(field, budget), *earlier = json_object_get(object, name);
    if (json_is_array(earlier))
        json_array_append_new(earlier, content);
    else if (content != NULL)
        json_object_set_new(object, name, earlier == NULL ? content : json_pack("[Oo]", earlier, content));
    tree_leave(budget);
}

json_t *tree_from_protobuf(struct bytes bytes, struct tree_budget *budget)
{
    if (!is_message(bytes)) return NULL;
    json_t *object = json_object();
    struct wire_reader reader = wire_reader_of(bytes);
    struct wire_field field;
    while (!budget->is_exceeded && wire_next(&reader, &field)) tree_add_numbered(object, &field, budget);
    if (!budget->is_exceeded) return object;
    json_decref(object);
    return NULL;
}
