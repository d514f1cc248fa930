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
#define METHOD(id_, service_, name_, kind_, package_, request_, response_, repeat_, learner_, audit_,        \
               accounting_, proxy_, list_field_, json_paths_)                                                \
    [API_METHOD_##id_] = {                                                                                   \
        .service = service_,                                                                                 \
        .name = name_,                                                                                       \
        .path = "/" service_ "/" name_,                                                                      \
        .kind = GRPC_##kind_,                                                                                \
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
