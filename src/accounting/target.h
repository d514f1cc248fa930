/* target: whom `client kill` means, however people write it.
 *
 *     10.0.0.7  10.0.0.7:51234  ::ffff:10.0.0.7  http://10.0.0.7:51234/  localhost
 *     ::1  [::1]  [0:0:0:0:0:0:0:1]:51234  fe80::1%eth0
 *     unix:/run/etcd.sock  unix:///run/etcd.sock  /run/etcd.sock#12
 *
 * Other names of hosts are not looked up. Any thread.
 */
#ifndef ACCOUNTING_TARGET_H
#define ACCOUNTING_TARGET_H

#include "base/arena.h"

struct target {
    const char *text;          /* without the blanks around it */
    struct bytes addresses[2]; /* as a caller has them; the second one is mostly empty */
};

/* The result lies in `arena`. */
struct target target_parse(const char *typed, struct arena *arena);
/* For the host or the address of a caller. */
bool target_means(const struct target *target, struct bytes address);

#endif
