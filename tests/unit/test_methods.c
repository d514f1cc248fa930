/* Checks each row of api/methods.def against the code that must know of its method. A failure names the file in which
 * a new method is missing. */
#include "api/message.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/read_cache.h"
#include "server/services/service.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void every_method_has_a_handler(void **state)
{
    (void)state;
    size_t count;
    const struct grpc_method *const *served = service_methods(&count);
    for (unsigned id = 0; id < API_METHOD_COUNT; id++)
        if (id >= count || ((const struct service_method *)served[id]->extra)->id != id)
            fail_msg("%s has no handler in server/services/", api_method(id)->path);
}

static void a_list_is_a_repeated_field_of_a_repeatable_method(void **state)
{
    (void)state;
    for (unsigned id = 0; id < API_METHOD_COUNT; id++) {
        const struct api_method *method = api_method(id);
        if (method->list_field == 0) continue;
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(method->response, method->list_field);
        assert_true(field != NULL && field->label == PROTOBUF_C_LABEL_REPEATED);
        assert_int_equal(method->repeat, API_REPEAT_ANY_TIME);
    }
}

/* In a request, every field of bytes counts as a key unless it is named here. */
static bool is_key(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_BYTES && field->label != PROTOBUF_C_LABEL_REPEATED &&
           strcmp(field->name, "value") != 0 && strcmp(field->name, "range_end") != 0;
}

static ProtobufCBinaryData *set_key(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    ProtobufCBinaryData *key = (void *)((char *)message + field->offset);
    *key = message_binary(BYTES_LITERAL("a"));
    return key;
}

static void expect_prefixed_keys(const ProtobufCMessageDescriptor *type, int depth, struct arena *arena)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        if (field->type == PROTOBUF_C_TYPE_MESSAGE && depth > 0)
            expect_prefixed_keys(field->descriptor, depth - 1, arena);
        if (!is_key(field)) continue;

        ProtobufCMessage *message = message_new(type, arena);
        const ProtobufCBinaryData *key = set_key(message, field);
        keyspace_add_prefix(BYTES_LITERAL("tenant/"), message, arena);
        if (!bytes_equal(message_bytes(*key), BYTES_LITERAL("tenant/a")))
            fail_msg("%s.%s is missing in server/proxy/keyspace.c", type->name, field->name);
    }
}

static void no_key_of_a_request_escapes_the_namespace_of_a_proxy(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    for (unsigned id = 0; id < API_METHOD_COUNT; id++) {
        const struct api_method *method = api_method(id);
        if (method->proxy != API_PROXY_AUTH && method->proxy != API_PROXY_GLOBAL)
            expect_prefixed_keys(method->request, 4, arena);
    }
    arena_free(arena);
}

static bool evicts_cached_read(const ProtobufCMessage *write)
{
    struct read_cache *cache = read_cache_new();
    Etcdserverpb__RangeRequest read = ETCDSERVERPB__RANGE_REQUEST__INIT;
    read.key = message_binary(BYTES_LITERAL("a"));
    read_cache_keep(cache, &read, BYTES_EMPTY, 0);
    assert_int_equal(metric_gauge_read(&read_cache_metrics(cache)->entries), 1);

    read_cache_on_write(cache, write);
    bool is_empty = metric_gauge_read(&read_cache_metrics(cache)->entries) == 0;
    read_cache_free(cache);
    return is_empty;
}

static void every_write_of_a_key_reaches_the_cache_of_a_proxy(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    for (unsigned id = 0; id < API_METHOD_COUNT; id++) {
        const struct api_method *method = api_method(id);
        bool uses_cache = method->proxy == API_PROXY_KEYS || method->proxy == API_PROXY_GUARDED;
        if (!uses_cache || method->repeat == API_REPEAT_ANY_TIME) continue;

        for (unsigned i = 0; i < method->request->n_fields; i++) {
            if (!is_key(&method->request->fields[i])) continue;
            ProtobufCMessage *write = message_new(method->request, arena);
            set_key(write, &method->request->fields[i]);
            if (!evicts_cached_read(write))
                fail_msg("%s is missing in server/proxy/read_cache.c", method->path);
        }
    }
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_method_has_a_handler),
        cmocka_unit_test(a_list_is_a_repeated_field_of_a_repeatable_method),
        cmocka_unit_test(no_key_of_a_request_escapes_the_namespace_of_a_proxy),
        cmocka_unit_test(every_write_of_a_key_reaches_the_cache_of_a_proxy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
