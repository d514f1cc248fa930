#include "tools/value/object.h"

#include "base/array.h"
#include "base/wire.h"
#include "tools/value/keyring.h"
#include "tools/value/kubernetes.h"
#include "tools/value/value_internal.h"

#include <arpa/inet.h>
#include <stdlib.h>

static const char *const types[] = {
    [OBJECT_NAMESPACE] = "Namespace.v1", /* the core group has no name, so its version stands for it */
    [OBJECT_SERVICE] = "Service.v1",
    [OBJECT_ENDPOINT_SLICE] = "EndpointSlice.discovery.k8s.io",
    [OBJECT_IP_ADDRESS] = "IPAddress.networking.k8s.io",
    [OBJECT_RANGE_ALLOCATION] = "RangeAllocation.v1",
    [OBJECT_VOLUME] = "PersistentVolume.v1",
    [OBJECT_DEFINITION] = "CustomResourceDefinition.apiextensions.k8s.io",
};

static struct bytes text_of(const json_t *parent, const char *name)
{
    return tree_text(json_object_get(parent, name));
}

static struct bytes join(struct bytes left, char separator, struct bytes right, struct arena *arena)
{
    return bytes_from_string(
        arena_printf(arena, "%s%c%s", arena_string(arena, left), separator, arena_string(arena, right)));
}

static void add_text(struct words *words, struct bytes text, struct arena *arena)
{
    if (text.size > 0) words_add(words, arena, arena_copy(arena, text));
}

static void add_port(struct words *addresses, const json_t *parent, const char *name, struct arena *arena)
{
    long long port = json_integer_value(json_object_get(parent, name));
    if (port > 0) words_add(addresses, arena, bytes_from_string(arena_printf(arena, ":%lld", port)));
}

static void read_addresses(struct words *addresses, const json_t *spec, struct arena *arena)
{
    const json_t *ports = json_object_get(spec, "ports");
    if (tree_is(json_object_get(spec, "clusterIP"), "None")) return;
    add_text(addresses, text_of(spec, "clusterIP"), arena);
    add_text(addresses, tree_text(json_array_get(json_object_get(spec, "clusterIPs"), 1)),
             arena); /* dual stack */
    for (size_t i = 0; i < json_array_size(ports); i++)
        add_port(addresses, json_array_get(ports, i), "nodePort", arena);
    add_port(addresses, spec, "healthCheckNodePort", arena);
}

static void read_references(struct object *object, const json_t *metadata, const json_t *spec,
                            struct arena *arena)
{
    const json_t *parent = json_object_get(spec, "parentRef"),
                 *owners = json_object_get(metadata, "ownerReferences");
    for (size_t i = 0; i < json_array_size(owners); i++)
        add_text(&object->owners, text_of(json_array_get(owners, i), "uid"), arena);
    add_text(&object->owners,
             text_of(json_object_get(metadata, "annotations"), "kubernetes.io/service-account.uid"), arena);

    if (object->kind == OBJECT_NAMESPACE) {
        object->alias = arena_copy(arena, text_of(metadata, "name"));
    } else if (object->kind == OBJECT_SERVICE) {
        object->alias = join(object->space, '/', text_of(metadata, "name"), arena);
        read_addresses(&object->addresses, spec, arena);
    } else if (object->kind == OBJECT_IP_ADDRESS &&
               tree_is(json_object_get(parent, "resource"), "services")) {
        object->holder = join(text_of(parent, "namespace"), '/', text_of(parent, "name"), arena);
    } else if (object->kind == OBJECT_VOLUME) {
        object->holder = arena_copy(arena, text_of(json_object_get(spec, "claimRef"), "uid"));
        object->is_retained = tree_is(json_object_get(spec, "persistentVolumeReclaimPolicy"), "Retain");
    } else if (object->kind == OBJECT_DEFINITION) {
        object->alias =
            join(text_of(json_object_get(spec, "names"), "kind"), '.', text_of(spec, "group"), arena);
    }
    add_text(&object->owners, object->holder, arena);
}

static struct object object_from_tree(const json_t *tree, struct arena *arena)
{
    const json_t *metadata = json_object_get(tree, "metadata");
    struct object object = {
        .kind = OBJECT_OTHER,
        .is_terminating = text_of(metadata, "deletionTimestamp").size > 0,
        .space = arena_copy(arena, text_of(metadata, "namespace")),
        .uid = arena_copy(arena, text_of(metadata, "uid")),
        .type = join(text_of(tree, "kind"), '.', bytes_before(text_of(tree, "apiVersion"), '/'), arena),
    };
    for (enum object_kind kind = OBJECT_NAMESPACE; kind < ARRAY_COUNT(types); kind++)
        if (bytes_equal(object.type, bytes_from_string(types[kind]))) object.kind = kind;
    read_references(&object, metadata, json_object_get(tree, "spec"), arena);
    return object;
}

/* A key is PREFIX/[GROUP/]RESOURCE/[NAMESPACE/]NAME, in
 * which GROUP has a dot and RESOURCE has none. */
struct object object_from_key(struct bytes key)
{
    struct object object = {.kind = OBJECT_OTHER, .is_unreadable = true};
    struct bytes outer = BYTES_EMPTY, folder = BYTES_EMPTY, name = key;
    while (bytes_contains_byte(name, '/')) {
        outer = folder;
        folder = bytes_split(&name, '/');
    }
    if (bytes_count(key, '/') < 3) return (struct object){.kind = OBJECT_NONE};
    if (bytes_equal(folder, BYTES_LITERAL("namespaces"))) {
        object.kind = OBJECT_NAMESPACE;
        object.alias = name;
    } else if (bytes_count(key, '/') > 3 && !bytes_contains_byte(outer, '.')) {
        object.space = folder;
    }
    return object;
}

struct object object_read(struct bytes key, struct bytes stored, const struct keyring *keyring,
                          struct arena *arena)
{
    struct object object = {.kind = OBJECT_NONE};
    if (value_is_plain(key, stored)) return object;

    const struct value_options options = {.shows_secrets = true, .keyring = keyring};
    struct value *value = value_decode(key, stored, 0, &options);
    bool is_like_object = bytes_starts_with(value->content, KUBERNETES_MAGIC) ||
                          kubernetes_mentions_api_version(value->content);
    if (value->form == VALUE_KUBERNETES && !value->is_damaged)
        object = object_from_tree(value->tree, arena);
    else if (value->is_damaged || ciphertext_parse(stored, &(struct ciphertext){0}) ||
             (is_like_object && value->remark != NULL))
        object = object_from_key(key);
    object.is_damaged = value->is_damaged;
    value_free(value);
    return object;
}

/* ---- RangeAllocation { 2 range, 3 data }: `data` is a big-endian number with a bit for each address ---- */

enum { ALLOCATION_BITS_MAX = 1 << 20 }; /* an API server accepts no larger range */

/* Returns the position of an address in the bitmap of `range`, such as ":30080" in "30000-32767", or
 * "10.96.0.7" in "10.96.0.0/12". Negative if the address has no bit there. */
static int64_t address_bit_index(const char *address, struct bytes range, struct arena *arena)
{
    bool is_port = address[0] == ':';
    const char *first = arena_string(arena, bytes_split(&range, is_port ? '-' : '/'));
    unsigned long extent = strtoul(arena_string(arena, range), NULL, 10);
    if (is_port) {
        unsigned long port = strtoul(address + 1, NULL, 10), lowest = strtoul(first, NULL, 10);
        return lowest <= port && port <= extent && port <= UINT16_MAX ? (int64_t)(port - lowest) : -1;
    }

    uint8_t network[16], host[16];
    int family = strchr(address, ':') != NULL ? AF_INET6 : AF_INET;
    if (inet_pton(family, first, network) != 1 || inet_pton(family, address, host) != 1) return -1;
    int64_t offset = 0;
    for (unsigned bit = 0; bit < (family == AF_INET ? 32 : 128); bit++) {
        offset = 2 * offset + (((network[bit / 8] ^ host[bit / 8]) >> (7 - bit % 8)) & 1);
        if (offset >= (bit < extent ? 1 : ALLOCATION_BITS_MAX)) return -1;
    }
    return offset - 1; /* the network's own address has no bit */
}

static struct bytes field_of(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    for (struct wire_field field; wire_next(&reader, &field);)
        if (field.number == number && field.type == WIRE_LENGTH) return field.bytes;
    return BYTES_EMPTY;
}

/* Returns the value without its compression frame, which an API server does not require. Empty if that is damaged. */
static struct bytes without_frame(struct bytes stored, struct arena *arena)
{
    if (!bytes_starts_with(stored, KUBERNETES_FRAME_MAGIC)) return stored;
    struct buf plain = {0};
    if (kubernetes_unframe(stored, &plain) != NULL) buf_clear(&plain);
    return arena_take_bytes(arena, &plain);
}

struct bytes object_reserve(struct bytes stored, const struct words *addresses, struct arena *arena)
{
    struct bytes plain = without_frame(stored, arena);
    if (!bytes_starts_with(plain, KUBERNETES_MAGIC)) return stored;
    struct bytes envelope = bytes_skip(plain, KUBERNETES_MAGIC.size), raw = field_of(envelope, 2);
    struct bytes range = field_of(raw, 2), used = field_of(raw, 3);
    size_t room = used.size + ALLOCATION_BITS_MAX / 8;
    uint8_t *end = (uint8_t *)arena_zalloc(arena, room) + room, *start = end - used.size;
    bytes_copy(start, used);

    for (size_t i = 0; i < addresses->count; i++) {
        int64_t bit = address_bit_index(arena_string(arena, addresses->items[i]), range, arena);
        if (bit < 0) continue;
        uint8_t *byte = end - 1 - bit / 8;
        *byte |= (uint8_t)(1 << bit % 8);
        if (byte < start) start = byte;
    }
    if (bytes_equal(used, bytes_between(start, end))) return stored;

    struct buf out = {0};
    buf_append_bytes(&out, KUBERNETES_MAGIC);
    wire_bytes_field(&out, 1, field_of(envelope, 1));
    size_t mark = wire_message_begin(&out, 2);
    wire_bytes_field(&out, 1, field_of(raw, 1));
    wire_bytes_field(&out, 2, range);
    wire_bytes_field(&out, 3, bytes_between(start, end));
    wire_message_end(&out, mark);
    return arena_take_bytes(arena, &out);
}

bool object_has_reserved(struct bytes key, struct bytes stored, const struct keyring *keyring,
                         const struct words *addresses, struct arena *arena)
{
    struct value *value = value_decode(key, stored, 0, &(struct value_options){.keyring = keyring});
    bool is_readable = !value->is_damaged && bytes_starts_with(value->content, KUBERNETES_MAGIC);
    bool has_all =
        is_readable && bytes_equal(object_reserve(value->content, addresses, arena), value->content);
    value_free(value);
    return has_all;
}
