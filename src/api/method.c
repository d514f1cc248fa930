#include "api/method.h"

#include <assert.h>
#include <string.h>

#include "clients.pb-c.h"
#include "conditions.pb-c.h"
#include "flight.pb-c.h"
#include "health.pb-c.h"
#include "rpc.pb-c.h"
#include "rules.pb-c.h"
#include "times.pb-c.h"
#include "usage.pb-c.h"
#include "v3election.pb-c.h"
#include "v3lock.pb-c.h"

static const struct api_method methods[API_METHOD_COUNT] = {
#define METHOD(id_, service_, name_, kind_, class_, package_, request_, response_, repeat_, learner_,        \
               audit_, accounting_, proxy_, list_field_, json_paths_)                                        \
    [API_METHOD_##id_] = {                                                                                   \
        .service = service_,                                                                                 \
        .name = name_,                                                                                       \
        .path = "/" service_ "/" name_,                                                                      \
        .kind = GRPC_##kind_,                                                                                \
        .class_id = API_CLASS_##class_,                                                                      \
        .request = &package_##__##request_##__descriptor,                                                    \
        .response = &package_##__##response_##__descriptor,                                                  \
        .repeat = API_REPEAT_##repeat_,                                                                      \
        .learner = API_LEARNER_##learner_,                                                                   \
        .audit = API_AUDIT_##audit_,                                                                         \
        .accounting = API_ACCOUNTED_BY_##accounting_,                                                        \
        .proxy = API_PROXY_##proxy_,                                                                         \
        .list_field = list_field_,                                                                           \
        .json_paths = json_paths_,                                                                           \
    },
#include "api/methods.def"
#undef METHOD
};

const struct api_method *api_method(enum api_method_id id)
{
    assert((unsigned)id < API_METHOD_COUNT);
    return &methods[id];
}

static bool has_json_path(const struct api_method *method, struct bytes path)
{
    for (const char *at = method->json_paths; *at != '\0'; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        if (bytes_equal(path, bytes_of(at, size))) return true;
        at += size;
    }
    return false;
}

const struct api_method *api_method_of_json_path(struct bytes path)
{
    for (size_t i = 0; i < API_METHOD_COUNT; i++)
        if (has_json_path(&methods[i], path)) return &methods[i];
    return NULL;
}

const struct api_method *api_method_named(struct bytes name)
{
    for (size_t i = 0; i < API_METHOD_COUNT; i++)
        if (bytes_equal(name, bytes_from_string(methods[i].name))) return &methods[i];
    return NULL;
}

const struct api_method *api_method_in_text(const char *text)
{
    /* Prefer the longest match, because one path can be a prefix of another, as with Range and
     * RangeStream. */
    const struct api_method *longest = NULL;
    for (size_t i = 0; i < API_METHOD_COUNT; i++) {
        if (strstr(text, methods[i].path) == NULL) continue;
        if (longest == NULL || strlen(methods[i].path) > strlen(longest->path)) longest = &methods[i];
    }
    return longest;
}

const struct api_method *api_method_unstreamed(const struct api_method *method)
{
    if (method->kind != GRPC_SERVER_STREAM) return method;
    for (size_t i = 0; i < API_METHOD_COUNT; i++) {
        bool asks_the_same = methods[i].class_id == method->class_id && methods[i].request == method->request;
        if (asks_the_same && methods[i].kind == GRPC_UNARY) return &methods[i];
    }
    return method;
}

bool api_class_has(enum api_class class_id, unsigned traits)
{
    static const unsigned traits_of[API_CLASSES] = {
#define CLASS(id, traits_) [API_CLASS_##id] = (traits_),
#include "api/classes.def"
#undef CLASS
    };
    assert((unsigned)class_id < API_CLASSES);
    return (traits_of[class_id] & traits) != 0;
}

bool api_method_has(const struct api_method *method, unsigned traits)
{
    return method != NULL && api_class_has(method->class_id, traits);
}
