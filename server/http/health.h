/* health: /health, /livez and /readyz.
 *
 * /health works as it always has in etcd: it checks alarms, then the leader, then a read, and reports the
 * first failure. /livez and /readyz run named checks, either all of them or one (/readyz/NAME). Restart a
 * process that fails /livez; send no requests to one that fails /readyz.
 *
 * Handlers run on their loop's thread. Reads go to the node and return to the loop.
 */
#ifndef SERVER_HTTP_HEALTH_H
#define SERVER_HTTP_HEALTH_H

#include "base/metrics.h"
#include "http/http.h"

enum health_check {
    HEALTH_DATA_CORRUPTION,
    HEALTH_SERIALIZABLE_READ,
    HEALTH_LINEARIZABLE_READ,
    HEALTH_NON_LEARNER,
    HEALTH_CHECKS,
};
extern const char *const health_check_names[HEALTH_CHECKS];

enum health_kind { HEALTH_LIVEZ, HEALTH_READYZ, HEALTH_KINDS };

struct health_metrics {
    metric_counter success, failures;                      /* numbers of requests to /health, by result */
    metric_counter checks[HEALTH_KINDS][HEALTH_CHECKS][2]; /* [0]: failures, [1]: successes */
    metric_gauge latest[HEALTH_KINDS][HEALTH_CHECKS];
};

/* Handlers for routers whose context is a struct http_endpoints. The last two also handle the paths below
 * their own, as separate routes with `prefix`. */
extern const struct http_handler health_handler, livez_handler, readyz_handler;

#endif
