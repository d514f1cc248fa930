/* load: many clients that put random keys at a given rate, for `check`. */
#ifndef SHELL_COMMANDS_LOAD_H
#define SHELL_COMMANDS_LOAD_H

#include "client/client.h"

enum { LOAD_ERRORS_MAX = 16 };

struct load_plan {
    const char *prefix; /* the prefix of all keys */
    uint64_t puts;      /* the total number of puts */
    uint64_t rate;      /* puts per second; 0: as fast as possible */
    size_t clients;     /* number of connections, each with one put at a time */
    size_t key_size;    /* random bytes after the prefix */
    size_t value_size;
    int64_t duration; /* no put is sent later than this after the start; 0: no limit */
};

struct load_error {
    char *text;
    uint64_t count;
};

struct load_result {
    uint64_t answered; /* successful puts */
    double seconds;
    double slowest, deviation; /* the maximum and the standard deviation of a put's latency, in seconds */
    /* counts by error text; the last entry counts the texts that do not fit */
    struct load_error errors[LOAD_ERRORS_MAX];
    size_t error_count;
};

/* Runs the plan on the calling thread until it is complete or `stop` returns true. Calls `progress` about
 * once per second with the completed fraction. An error means that the options are invalid. */
struct error *load_run(const struct load_plan *plan, const struct client_options *options,
                       bool (*stop)(void *context), void (*progress)(void *context, double share),
                       void *context, struct load_result *result) __attribute__((warn_unused_result));
void load_result_deinit(struct load_result *result);

/* Appends the page `target` of the first endpoint to `body`, by HTTP or by HTTPS with the TLS options. Any status
 * but 200 is an error. Blocks. */
struct error *load_read_page(const struct client_options *options, const char *target, int64_t timeout,
                             struct buf *body) __attribute__((warn_unused_result));
/* Reads the sample `name` from that endpoint's /metrics page. */
struct error *load_read_metric(const struct client_options *options, const char *name, int64_t timeout,
                               double *value) __attribute__((warn_unused_result));

#endif
