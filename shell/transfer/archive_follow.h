/* archive_follow: runs archive/write/follow.h on the cluster of the shell's client, with its shipper and its metrics. */
#ifndef SHELL_TRANSFER_ARCHIVE_FOLLOW_H
#define SHELL_TRANSFER_ARCHIVE_FOLLOW_H

#include "archive/retain/retention.h"
#include "archive/ship/ship_command.h"
#include "shell/base/shell.h"

struct archive_follow_options {
    const char *directory;
    struct retention_policy policy;
    struct ship_command *ship_command; /* taken over; NULL: none */
    int64_t ship_interval;
    const char *metrics_address; /* "host:port"; "": none */
};

/* Follows until it is interrupted, and tells on the error stream what happens. Returns an error only if it could
 * not begin. */
struct error *archive_follow(struct shell *shell, const struct archive_follow_options *options)
    __attribute__((warn_unused_result));

#endif
