#include "tools/value/kubernetes_schema.h"

#include "base/array.h"

enum {
    LAST_SCALAR = SCHEMA_SCALARS - 1, /* the messages are numbered after the scalar types */
#define MESSAGE(name, form, fields) SCHEMA_##name,
#define API_VERSION(api_version, kinds)
#include "tools/value/kubernetes.def"
#undef MESSAGE
};

enum {
    LIST = SCHEMA_LIST,
    MAP = SCHEMA_MAP,
    INLINE = SCHEMA_INLINE,
    OMIT_EMPTY = SCHEMA_OMIT_EMPTY,
    OR_NULL = SCHEMA_OR_NULL,
};

static const struct schema_message messages[] = {
/* With the explicit zero, the compiler warns of a name that leaves no room for its end. */
#define F(number, name, type, flags) {name "\0", number, SCHEMA_##type, flags},
#define MESSAGE(name, form, fields)                                                                          \
    [SCHEMA_##name] = {SCHEMA_##form, (const struct schema_field[]){fields{.number = 0}}},
#include "tools/value/kubernetes.def"
#undef MESSAGE
#undef API_VERSION
};

struct kind {
    const char *name;
    uint16_t type;
};

static const struct {
    const char *name;
    const struct kind *kinds;
} versions[] = {
#define MESSAGE(name, form, fields)
#define K(kind, type)                   {#kind, SCHEMA_##type},
#define API_VERSION(api_version, kinds) {api_version, (const struct kind[]){kinds{0}}},
#include "tools/value/kubernetes.def"
};

const struct schema_message *schema_of_field(const struct schema_field *field)
{
    return field->type < SCHEMA_SCALARS ? NULL : &messages[field->type];
}

const struct schema_message *schema_of_kind(struct bytes api_version, struct bytes kind)
{
    static const struct schema_field metadata[] = {F(1, "metadata", ObjectMeta, 0){.number = 0}};
    static const struct schema_message unknown = {SCHEMA_OBJECT, metadata};
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++) {
        if (!bytes_equal(api_version, bytes_from_string(versions[i].name))) continue;
        for (const struct kind *each = versions[i].kinds; each->name != NULL; each++)
            if (bytes_equal(kind, bytes_from_string(each->name))) return &messages[each->type];
    }
    return &unknown;
}
