/* grpc.health.v1.Health, which works without the node. The only known service is "". It is SERVING as soon as
 * the port is open. With the gate StopGRPCServiceOnDefrag it is NOT_SERVING during a defragmentation, so that
 * clients can prefer another member; calls are still served. It is also NOT_SERVING while the member is unfit. */
#include "base/duration.h"
#include "server/services/service.h"

#include "api/message.h"
#include "base/container.h"
#include "base/memory.h"

#include <stdlib.h>

#include "health.pb-c.h"

static void send_status(struct grpc_call *call, Grpc__Health__V1__HealthCheckResponse__ServingStatus status)
{
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    response.status = status;
    grpc_call_send_blob(call, message_blob(&response.base));
}

static Grpc__Health__V1__HealthCheckResponse__ServingStatus status_now(const struct grpc_call *call)
{
    struct service_context *service = grpc_call_server_context(call);
    bool pauses = service->stop_on_defragment && atomic_load(&service->defragments) > 0;
    return pauses || !fitness_allows(engine_fitness(service->engine), MAY_SERVE)
               ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING
               : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
}

static void check(struct grpc_call *call, struct bytes message)
{
    const Grpc__Health__V1__HealthCheckRequest *request =
        service_decode(call, &grpc__health__v1__health_check_request__descriptor, message);
    if (request == NULL) return;
    if (request->service[0] != '\0') {
        grpc_call_fail(call, GRPC_NOT_FOUND, "unknown service");
        return;
    }
    send_status(call, status_now(call));
    grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
}

/* A defragmentation may be over in a moment. */
static int64_t next_look(const struct grpc_call *call)
{
    const struct service_context *service = grpc_call_server_context(call);
    return clock_monotonic() + (service->stop_on_defragment ? 20 : 250) * MILLISECOND;
}

/* A Watch stream, whose status is polled by a timer. */
struct health_watch {
    struct grpc_call *call;
    struct loop_timer timer;
    Grpc__Health__V1__HealthCheckResponse__ServingStatus told;
};

static void poll_status(struct loop *loop, struct loop_timer *timer)
{
    struct health_watch *watched = CONTAINER(timer, struct health_watch, timer);
    Grpc__Health__V1__HealthCheckResponse__ServingStatus now = status_now(watched->call);
    loop_timer_set(loop, timer, next_look(watched->call));
    if (now == watched->told) return;
    watched->told = now;
    send_status(watched->call, now);
}

static void end_watch(struct grpc_call *call)
{
    struct health_watch *watched = grpc_call_context(call);
    if (watched == NULL) return;
    loop_timer_clear(grpc_call_loop(call), &watched->timer);
    free(watched);
}

/* Sends the current status at once. */
static void watch(struct grpc_call *call, struct bytes message)
{
    const Grpc__Health__V1__HealthCheckRequest *request =
        service_decode(call, &grpc__health__v1__health_check_request__descriptor, message);
    if (request == NULL) return;
    if (request->service[0] != '\0') {
        send_status(call, GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN);
        return;
    }
    Grpc__Health__V1__HealthCheckResponse__ServingStatus now = status_now(call);
    if (grpc_call_context(call) == NULL) {
        struct health_watch *watched = mem_zalloc(1, sizeof(*watched));
        *watched = (struct health_watch){.call = call, .timer.run = poll_status, .told = now};
        grpc_call_set_context(call, watched);
        loop_timer_set(grpc_call_loop(call), &watched->timer, next_look(watched->call));
    }
    send_status(call, now);
}

static void list(struct grpc_call *call, struct bytes message)
{
    if (service_decode(call, &grpc__health__v1__health_list_request__descriptor, message) == NULL) return;
    Grpc__Health__V1__HealthCheckResponse serving = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    serving.status = status_now(call);
    Grpc__Health__V1__HealthListResponse__StatusesEntry entry =
        GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__STATUSES_ENTRY__INIT;
    entry.value = &serving;
    Grpc__Health__V1__HealthListResponse__StatusesEntry *entries[] = {&entry};
    Grpc__Health__V1__HealthListResponse response = GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__INIT;
    response.statuses = entries;
    response.n_statuses = 1;
    grpc_call_send_blob(call, message_blob(&response.base));
    grpc_call_finish(call, GRPC_OK, BYTES_EMPTY);
}

const struct service_method service_health_methods[] = {
    {.id = API_METHOD_HEALTH_CHECK, .answers_while_unfit = true, .callbacks = {.on_message = check}},
    {.id = API_METHOD_HEALTH_WATCH,
     .answers_while_unfit = true,
     .callbacks = {.on_message = watch, .on_close = end_watch}},
    {.id = API_METHOD_HEALTH_LIST, .answers_while_unfit = true, .callbacks = {.on_message = list}},
    {0},
};
