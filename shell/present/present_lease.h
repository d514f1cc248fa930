/* present_lease: the output of the lease commands. */
#ifndef SHELL_PRESENT_PRESENT_LEASE_H
#define SHELL_PRESENT_PRESENT_LEASE_H

#include "base/arena.h"
#include "base/id.h"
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

/* For a LeaseLeasesResponse on a terminal, which lists first the lease that ends first. detail: for each lease its
 * LeaseTimeToLiveResponse, or NULL. */
extern const struct presentation present_lease_table;

/* ---- How the shell, the transaction editor and etcdtop describe a lease ---- */

/* Returns the id without a sign, so that it is never taken for an option. */
struct id_text present_lease_id(int64_t id);
/* Returns "59m left", or "ended" for a negative number of seconds. */
const char *present_lease_left(int64_t seconds, struct arena *arena);
/* Returns the first `most` keys in byte order, as in "/a, /b and 2 more", or "no keys". */
const char *present_lease_keys(const Etcdserverpb__LeaseTimeToLiveResponse *lease, size_t most,
                               struct arena *arena);
/* Returns "/a and 2 more, 59m left", for a lease that was read with its keys. */
const char *present_lease_summary(const Etcdserverpb__LeaseTimeToLiveResponse *lease, struct arena *arena);

#endif
