/* archive_follow: writes a continuous archive (archive/series.h) of any etcd since 3.4, through its API.
 *
 *     keys          a watch shows every change, and the rows are the same as in the members' databases
 *     bases         Maintenance.Snapshot
 *     leases        are asked for when a key first names one, and listed every few seconds
 *     compactions   are noticed within a second, because a read of an old revision fails
 *     users         the API hides passwords, so a change of users or roles makes a new base (from etcd 3.5 on)
 *
 * After any interruption it continues its series only if the cluster still has the series' last revision, with the
 * same content. Otherwise it names the gap and begins a new one.
 */
#ifndef SHELL_TRANSFER_ARCHIVE_FOLLOW_H
#define SHELL_TRANSFER_ARCHIVE_FOLLOW_H

#include "archive/retention.h"
#include "shell/base/shell.h"

/* Follows the cluster of the shell's client until it is interrupted, and tells on the error stream what happens.
 * Returns an error only if it could not begin. Later, it tries again every second. */
struct error *archive_follow(struct shell *shell, const char *directory,
                             const struct retention_policy *policy) __attribute__((warn_unused_result));

#endif
