/* present_lease: the output of the lease commands. */
#ifndef SHELL_PRESENT_PRESENT_LEASE_H
#define SHELL_PRESENT_PRESENT_LEASE_H

#include "base/arena.h"
#include "shell/present/printer.h"

/* The print_target.detail of all lease commands. */
struct lease_detail {
    int64_t lease;
    bool keys; /* timetolive --keys */
};

/* For Etcdserverpb__LeaseGrantResponse, LeaseRevokeResponse, LeaseTimeToLiveResponse, LeaseLeasesResponse and
 * LeaseKeepAliveResponse. detail: struct lease_detail. */
extern const struct presentation present_lease_grant, present_lease_revoke, present_lease_time_to_live,
    present_lease_list, present_lease_keep_alive;

/* For a LeaseLeasesResponse on a terminal. detail: for each lease its LeaseTimeToLiveResponse, or NULL. */
extern const struct presentation present_lease_table;

/* Returns "59m58s left" or "ended". */
const char *present_lease_left(const Etcdserverpb__LeaseTimeToLiveResponse *lease, struct arena *arena);
/* Returns "/a and 2 more, 59m58s left", for a lease that was read with its keys. */
const char *present_lease_summary(const Etcdserverpb__LeaseTimeToLiveResponse *lease, struct arena *arena);

#endif
