#include "server/services/leader_monitor.h"

#include "base/container.h"
#include "base/list.h"
#include "server/services/service.h"

#include <stdlib.h>

enum { MISSES_MAX = 3 };

struct monitored {
    struct grpc_call *call;
    UT_hash_handle hh;
};

/* The monitored streams of one I/O loop. */
struct leader_monitor {
    const struct service_context *context;
    struct monitored *calls;
    struct loop_timer timer; /* set while there are calls */
    unsigned misses;         /* consecutive checks that have found no leader */
};

static struct leader_monitor *monitor_of(const struct grpc_call *call)
{
    static const char key;
    return loop_local(grpc_call_loop(call), &key, sizeof(struct leader_monitor));
}

static void check_later(struct loop *loop, struct leader_monitor *monitor)
{
    loop_timer_set(loop, &monitor->timer, clock_monotonic() + monitor->context->election_timeout);
}

static void check(struct loop *loop, struct loop_timer *timer)
{
    struct leader_monitor *monitor = CONTAINER(timer, struct leader_monitor, timer);
    bool has_leader = metric_gauge_read(&engine_node_metrics(monitor->context->engine)->has_leader) != 0;
    monitor->misses = has_leader ? 0 : monitor->misses + 1;
    check_later(loop, monitor);
    while (monitor->misses >= MISSES_MAX) { /* removing the last call resets the count */
        struct grpc_call *call = monitor->calls->call;
        leader_monitor_remove(call);
        service_refuse(call, API_ERROR_NO_LEADER);
    }
}

void leader_monitor_add(struct grpc_call *call)
{
    struct leader_monitor *monitor = monitor_of(call);
    if (monitor->calls == NULL) {
        monitor->context = grpc_call_server_context(call);
        monitor->timer.run = check;
        check_later(grpc_call_loop(call), monitor);
    }
    struct monitored *entry = mem_zalloc(1, sizeof(*entry));
    entry->call = call;
    HASH_ADD_PTR(monitor->calls, call, entry);
}

void leader_monitor_remove(struct grpc_call *call)
{
    struct leader_monitor *monitor = monitor_of(call);
    struct monitored *entry;
    HASH_FIND_PTR(monitor->calls, &call, entry);
    if (entry == NULL) return;
    HASH_DEL(monitor->calls, entry);
    free(entry);
    if (monitor->calls != NULL) return;
    loop_timer_clear(grpc_call_loop(call), &monitor->timer);
    monitor->misses = 0;
}
