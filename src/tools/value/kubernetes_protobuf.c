/* Decodes the protobuf of a built-in Kubernetes kind into the JSON that Go's encoding/json writes for that object. */
#include "tools/value/kubernetes.h"

#include "base/iso_time.h"
#include "base/text.h"
#include "base/wire.h"
#include "tools/value/kubernetes_schema.h"

/* The readers below return NULL or false if their input is malformed or exceeds the budget. */
static json_t *read_message(const struct schema_message *message, struct bytes bytes,
                            struct tree_budget *budget);

/* Returns the last field of `message` with this number, or a zeroed field if there is none. */
static struct wire_field field_of(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field, found = {0};
    while (wire_next(&reader, &field))
        if (field.number == number) found = field;
    if (found.type != WIRE_LENGTH) found.bytes = BYTES_EMPTY;
    return found;
}

static bool is_well_formed(struct bytes message)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    while (wire_next(&reader, &field)) continue;
    return !reader.failed;
}

/* Whether the message is well formed, and its first fields have these wire types: `types` has 'v' for a varint, and 'l'
 * for a length-delimited field. */
static bool has_types(struct bytes message, const char *types)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    while (wire_next(&reader, &field)) {
        if (field.number == 0 || field.number > strlen(types)) continue;
        if (field.type != (types[field.number - 1] == 'v' ? WIRE_VARINT : WIRE_LENGTH)) return false;
    }
    return !reader.failed;
}

/* ---- messages whose JSON is not an object ---- */

static json_t *time_of(struct bytes bytes, bool with_microseconds)
{
    if (bytes.size == 0) return json_null();
    int64_t seconds = (int64_t)field_of(bytes, 1).value;
    int64_t microseconds = (uint32_t)(field_of(bytes, 2).value / 1000);
    struct iso_time time =
        iso_time_of_seconds(seconds, microseconds * 1000, with_microseconds ? ISO_MICROSECONDS : ISO_UTC);
    return time.text[0] == 0 ? json_integer(seconds) : json_string(time.text);
}

static json_t *duration_of(struct bytes bytes)
{
    struct buf text = {0};
    text_go_duration(&text, (int64_t)field_of(bytes, 1).value);
    json_t *string = tree_string(buf_bytes(&text));
    buf_deinit(&text);
    return string;
}

static json_t *decode_embedded_object(struct bytes raw, struct tree_budget *budget)
{
    if (raw.size == 0) return json_null();
    json_t *tree = bytes_starts_with(raw, KUBERNETES_MAGIC)  ? kubernetes_from_protobuf(raw, budget)
                   : bytes_starts_with(raw, TREE_CBOR_MAGIC) ? tree_from_cbor(raw, budget)
                                                             : tree_from_json(raw, budget);
    return tree != NULL || budget->is_exceeded ? tree : tree_base64(raw);
}

/* Returns the last field of a union that is set, and releases `object`. */
static json_t *union_of(const struct schema_message *message, json_t *object)
{
    json_t *chosen = json_null();
    for (const struct schema_field *field = message->fields; field->number != 0; field++) {
        json_t *member = json_object_get(object, field->name);
        if (member != NULL && !json_is_null(member)) chosen = member;
    }
    json_incref(chosen);
    json_decref(object);
    return chosen;
}

/* ---- fields ---- */

static enum wire_type wire_type_of(const struct schema_field *field)
{
    if (field->type == SCHEMA_BOOL || field->type == SCHEMA_INTEGER) return WIRE_VARINT;
    return field->type == SCHEMA_DOUBLE ? WIRE_FIXED64 : WIRE_LENGTH;
}

static json_t *content_of(const struct schema_field *field, const struct wire_field *wire,
                          struct tree_budget *budget)
{
    double number;
    switch (field->type) {
    case SCHEMA_BOOL:
        return json_boolean(wire->value != 0);
    case SCHEMA_INTEGER:
        return json_integer((json_int_t)wire->value);
    case SCHEMA_DOUBLE:
        memcpy(&number, &wire->value, sizeof(number));
        return tree_real(number);
    case SCHEMA_STRING:
        return tree_string(wire->bytes);
    case SCHEMA_BYTES:
        return tree_base64(wire->bytes);
    default:
        return read_message(schema_of_field(field), wire->bytes, budget);
    }
}

/* Returns the list or map that holds a repeated field, and adds it to `object` on first use. */
static json_t *collection_of(json_t *object, const struct schema_field *field)
{
    bool is_map = (field->flags & SCHEMA_MAP) != 0;
    json_t *collection = json_object_get(object, field->name);
    if (is_map ? json_is_object(collection) : json_is_array(collection)) return collection;
    collection = is_map ? json_object() : json_array();
    json_object_set_new_nocheck(object, field->name, collection);
    return collection;
}

static bool read_entry(json_t *map, const struct schema_field *field, struct bytes entry,
                       struct tree_budget *budget)
{
    struct wire_field wire = field_of(entry, 2);
    if (!has_types(entry, "l") || (wire.number != 0 && wire.type != wire_type_of(field))) return false;
    bool is_nil = wire.number == 0 && field->type == SCHEMA_BYTES;
    json_t *content = is_nil ? json_null() : content_of(field, &wire, budget);
    if (content != NULL) tree_set(map, field_of(entry, 1).bytes, content);
    return content != NULL;
}

static bool read_packed(json_t *list, const struct schema_field *field, struct bytes bytes,
                        struct tree_budget *budget)
{
    struct wire_reader reader = wire_reader_of(bytes);
    struct wire_field element = {0};
    while (reader.rest.size > 0) {
        if (!wire_next_varint(&reader, &element.value) || !tree_enter(budget)) return false;
        json_array_append_new(list, content_of(field, &element, budget));
        tree_leave(budget);
    }
    return true;
}

static bool read_fields(json_t *object, const struct schema_message *message, struct bytes bytes,
                        struct tree_budget *budget);

static bool read_field(json_t *object, const struct schema_field *field, const struct wire_field *wire,
                       struct tree_budget *budget)
{
    if ((field->flags & SCHEMA_INLINE) != 0)
        return read_fields(object, schema_of_field(field), wire->bytes, budget);
    if ((field->flags & SCHEMA_MAP) != 0)
        return read_entry(collection_of(object, field), field, wire->bytes, budget);
    if (wire->type != wire_type_of(field))
        return read_packed(collection_of(object, field), field, wire->bytes, budget);

    bool is_empty = wire->type == WIRE_LENGTH ? wire->bytes.size == 0 : wire->value == 0;
    if (is_empty && (field->flags & SCHEMA_OMIT_EMPTY) != 0) return true;
    json_t *content = content_of(field, wire, budget);
    if ((field->flags & SCHEMA_LIST) != 0)
        return json_array_append_new(collection_of(object, field), content) == 0;
    return json_object_set_new_nocheck(object, field->name, content) == 0;
}

/* Looks up a field in the schema. Returns NULL if its number is unknown. */
static const struct schema_field *find_field(const struct schema_message *message, uint32_t number)
{
    const struct schema_field *field = message->fields;
    while (field->number != 0 && field->number != number) field++;
    return field->number != 0 ? field : NULL;
}

static bool has_wire_type_of(const struct wire_field *wire, const struct schema_field *field)
{
    if ((field->flags & SCHEMA_MAP) != 0) return wire->type == WIRE_LENGTH;
    bool may_be_packed = (field->flags & SCHEMA_LIST) != 0 && wire_type_of(field) == WIRE_VARINT;
    return wire->type == wire_type_of(field) || (may_be_packed && wire->type == WIRE_LENGTH);
}

static bool read_fields(json_t *object, const struct schema_message *message, struct bytes bytes,
                        struct tree_budget *budget)
{
    struct wire_reader reader = wire_reader_of(bytes);
    struct wire_field wire;
    if (!is_well_formed(bytes)) return false;

    while (wire_next(&reader, &wire)) {
        const struct schema_field *field = find_field(message, wire.number);
        if (!tree_enter(budget)) return false;
        bool is_read =
            field != NULL && has_wire_type_of(&wire, field) && read_field(object, field, &wire, budget);
        if (!is_read) tree_add_numbered(object, &wire, budget);
        /* Another Kubernetes release may add fields, but never changes the type of one. */
        if (!is_read && field != NULL) budget->has_malformed_part = true;
        tree_leave(budget);
    }

    for (const struct schema_field *field = message->fields; field->number != 0; field++)
        if ((field->flags & SCHEMA_OR_NULL) != 0 && json_object_get(object, field->name) == NULL)
            json_object_set_new_nocheck(object, field->name, json_null());
    return !budget->is_exceeded;
}

static json_t *read_object(const struct schema_message *message, struct bytes bytes,
                           struct tree_budget *budget)
{
    json_t *object = json_object();
    if (read_fields(object, message, bytes, budget))
        return message->form == SCHEMA_UNION ? union_of(message, object) : object;
    json_decref(object);
    return NULL;
}

static json_t *read_message(const struct schema_message *message, struct bytes bytes,
                            struct tree_budget *budget)
{
    if (message->form == SCHEMA_OBJECT || message->form == SCHEMA_UNION)
        return read_object(message, bytes, budget);

    static const char *const types[] = {
        [SCHEMA_TIME] = "vv",    [SCHEMA_MICRO_TIME] = "vv",     [SCHEMA_DURATION] = "v",
        [SCHEMA_QUANTITY] = "l", [SCHEMA_INT_OR_STRING] = "vvl", [SCHEMA_EMBEDDED] = "l",
    };
    if (!has_types(bytes, types[message->form])) return NULL;
    struct wire_field first = field_of(bytes, 1);
    switch (message->form) {
    case SCHEMA_TIME:
    case SCHEMA_MICRO_TIME:
        return time_of(bytes, message->form == SCHEMA_MICRO_TIME);
    case SCHEMA_DURATION:
        return duration_of(bytes);
    case SCHEMA_QUANTITY:
        return tree_string(first.bytes.size == 0 ? BYTES_LITERAL("0") : first.bytes);
    case SCHEMA_INT_OR_STRING:
        return first.value == 0 ? json_integer((json_int_t)field_of(bytes, 2).value)
                                : tree_string(field_of(bytes, 3).bytes);
    default:
        return decode_embedded_object(first.bytes, budget);
    }
}

json_t *kubernetes_from_protobuf(struct bytes value, struct tree_budget *budget)
{
    struct bytes envelope = bytes_skip(value, KUBERNETES_MAGIC.size);
    struct bytes type = field_of(envelope, 1).bytes, raw = field_of(envelope, 2).bytes;
    struct bytes api_version = field_of(type, 1).bytes, kind = field_of(type, 2).bytes;
    if (!has_types(envelope, "llll") || !has_types(type, "ll")) return NULL;
    if (api_version.size == 0 || kind.size == 0 || field_of(envelope, 2).number == 0) return NULL;
    /* The envelope may hold JSON instead of protobuf. No protobuf message begins with "{". */
    json_t *object = bytes_starts_with(raw, BYTES_LITERAL("{"))
                         ? tree_from_json(raw, budget)
                         : read_object(schema_of_kind(api_version, kind), raw, budget);
    if (object == NULL) return NULL;
    json_object_set_new(object, "apiVersion", tree_string(api_version));
    json_object_set_new(object, "kind", tree_string(kind));
    return object;
}
