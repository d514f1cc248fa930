#include "server/conditions/disclosure.h"

#include "api/message.h"
#include "base/array.h"

#include <errno.h>
#include <strings.h>

#define WITHHELD "(details need the root role)"

/* For each message type, `shown` names the fields that any user may see, and `errors` names the fields whose
 * error texts are replaced by WITHHELD. */
static const struct policy {
    const ProtobufCMessageDescriptor *message;
    const char *shown, *errors;
} policies[] = {
    {&cetcdpb__report__descriptor,
     "member_id name age started uptime runs conditions links settings stalls log_wait is_serving "
     "is_stopping is_fenced configured_quota stored_index vitals "
     "refusals has_authentication slow_calls fitness never_heals heals advertise_client_urls "
     "advertise_peer_urls "
     /* /metrics shows these three fields to everyone anyway */
     "disk_available descriptors_used descriptors_limit",
     "last_words"},
    {&cetcdpb__condition__descriptor, "message resource peer count recent is_effect kind", "detail"},
    {&cetcdpb__link__descriptor,
     "peer silence unacknowledged round_trip_us packets packets_lost age handshake_age",
     "dial_error send_error handshake_error"},
    {&cetcdpb__run__descriptor, "started end", "error"},
    {&cetcdpb__refusal__descriptor, "method code error weight span", ""},
    {&cetcdpb__occurrence__descriptor, "age took span", ""},
    /* /metrics shows these to everyone, too */
    {&cetcdpb__vitals__descriptor, "syncs database_size client_certificate peer_certificate", ""},
    {&cetcdpb__syncs__descriptor, "age took_us", ""},
    {&cetcdpb__validity__descriptor, "begins ends", ""},
    {&cetcdpb__setting__descriptor, "name value", ""},
};

static bool is_listed(const char *names, const char *name)
{
    for (struct bytes rest = bytes_from_string(names); rest.size > 0;)
        if (bytes_equal(bytes_split(&rest, ' '), bytes_from_string(name))) return true;
    return false;
}

/* Replaces an error text with WITHHELD. A system error at its end, such as "connection refused", is kept: it
 * gives the cause without revealing any path or address. */
static const char *withhold(const char *error, struct arena *arena)
{
    const char *last = strrchr(error, ':');
    /* Keep the name of a failed socket call, or "permission denied" would read like a file error. */
    const char *call = strstr(error, "bind: ") != NULL      ? ": bind"
                       : strstr(error, "connect: ") != NULL ? ": connect"
                                                            : "";
    for (int number = 1; last != NULL && last[1] == ' ' && number <= EDQUOT; number++) {
        char text[128];
        if (strcasecmp(last + 2, strerror_r(number, text, sizeof(text))) == 0)
            return arena_printf(arena, WITHHELD "%s%s", call, last);
    }
    return *error == '\0' ? "" : WITHHELD;
}

static ProtobufCMessage *copy_public_fields(const ProtobufCMessage *whole, struct arena *arena);

/* Copies a field from one message's struct to another's, and strips nested messages to their public
 * fields. */
static void copy_field(const ProtobufCFieldDescriptor *field, const char *from, char *to, struct arena *arena)
{
    size_t count = 1, size = message_element_size(field->type);
    void *values = to + field->offset;
    const void *originals = from + field->offset;
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        memcpy(&count, from + field->quantifier_offset, sizeof(count));
        if (count == 0) return;
        memcpy(to + field->quantifier_offset, &count, sizeof(count));
        originals = *(void *const *)originals;
        void **array = values;
        values = *array = arena_alloc(arena, count * size);
    }
    memcpy(values, originals, count * size);
    if (field->type != PROTOBUF_C_TYPE_MESSAGE) return;

    ProtobufCMessage **inner = values;
    for (size_t i = 0; i < count && inner[i] != NULL; i++) inner[i] = copy_public_fields(inner[i], arena);
}

static ProtobufCMessage *copy_public_fields(const ProtobufCMessage *whole, struct arena *arena)
{
    const ProtobufCMessageDescriptor *type = whole->descriptor;
    struct policy policy = {type, "", ""};
    for (size_t i = 0; i < ARRAY_COUNT(policies); i++)
        if (policies[i].message == type) policy = policies[i];

    ProtobufCMessage *limited = message_new(type, arena);
    for (const ProtobufCFieldDescriptor *field = type->fields; field < type->fields + type->n_fields;
         field++) {
        bool is_error = is_listed(policy.errors, field->name);
        if (is_error || is_listed(policy.shown, field->name))
            copy_field(field, (const char *)whole, (char *)limited, arena);
        if (!is_error) continue;
        const char **text = (void *)((char *)limited + field->offset);
        *text = withhold(*text, arena);
    }
    return limited;
}

Cetcdpb__Report *disclosure_limit(const Cetcdpb__Report *report, struct arena *arena)
{
    Cetcdpb__Report *limited = (Cetcdpb__Report *)copy_public_fields(&report->base, arena);
    limited->is_limited = true;
    return limited;
}
