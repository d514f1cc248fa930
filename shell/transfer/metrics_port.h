/* metrics_port: serves /metrics over plain HTTP, on its own thread, for a long-running command. */
#ifndef SHELL_TRANSFER_METRICS_PORT_H
#define SHELL_TRANSFER_METRICS_PORT_H

#include "base/error.h"
#include "base/metrics_writer.h"

struct metrics_port;

/* Listens on host:port. `write` is called for each scrape, on the port's thread. */
struct error *metrics_port_open(const char *address,
                                void (*write)(void *context, struct metrics_writer *writer), void *context,
                                struct metrics_port **port) __attribute__((warn_unused_result));
/* Accepts NULL. */
void metrics_port_close(struct metrics_port *port);

#endif
