/* kill_target: parses the argument of `client kill` into addresses that connections are matched against. It accepts:
 *
 *     10.0.0.7  10.0.0.7:51234  ::ffff:10.0.0.7  http://10.0.0.7:51234/  localhost
 *     ::1  [::1]  [0:0:0:0:0:0:0:1]:51234  fe80::1%eth0
 *     unix:/run/etcd.sock  unix:///run/etcd.sock  /run/etcd.sock#12
 *
 * Other names of hosts are not looked up. Any thread.
 */
#ifndef ACCOUNTING_KILL_TARGET_H
#define ACCOUNTING_KILL_TARGET_H

#include "base/arena.h"

struct kill_target {
    const char *text; /* the argument without surrounding blanks */
    /* the addresses to match, in the form that caller_names uses; only localhost has two, for IPv4 and
     * IPv6 */
    struct bytes addresses[2];
};

/* Parses what the user typed. The result is allocated in `arena`. */
struct kill_target kill_target_parse(const char *typed, struct arena *arena);
/* Whether the target matches a caller's host or address. */
bool kill_target_matches(const struct kill_target *target, struct bytes address);

#endif
