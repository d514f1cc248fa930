/* archive_follow: the I/O of `etcdctl backup follow`, which archives a cluster's changes from outside.
 * archive/write/client_archive.h decides what to do; this module makes its calls, starts the shipper and serves metrics. */
#ifndef SHELL_TRANSFER_ARCHIVE_FOLLOW_H
#define SHELL_TRANSFER_ARCHIVE_FOLLOW_H

#include "archive/retain/retention.h"
#include "archive/ship/ship_command.h"
#include "shell/base/shell.h"

struct archive_follow_options {
    const char *directory;
    struct retention_policy policy;
    struct ship_command *ship_command; /* archive_follow frees it; NULL: no shipping */
    int64_t ship_interval;
    const char *metrics_address; /* "host:port"; "": none */
};

/* Archives the cluster's changes until interrupted, and logs to the error stream. Returns an error only if it
 * could not start. */
struct error *archive_follow(struct shell *shell, const struct archive_follow_options *options)
    __attribute__((warn_unused_result));

#endif
