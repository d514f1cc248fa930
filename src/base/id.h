/* id: the IDs of members and leases, as users type them.
 *
 * etcdctl shows an ID in hexadecimal, but in decimal with -w json. Whatever etcd reads as hexadecimal is read that
 * way, with any number of leading zeros. A number of 17 digits or more without a leading zero is too long for that,
 * and is read as decimal.
 */
#ifndef BASE_ID_H
#define BASE_ID_H

#include "base/buf.h"

/* These return false if the text is no ID, and set `reason` (may be NULL) to Go's text for a bad hexadecimal number. */
bool id_parse_member(const char *text, uint64_t *id, struct buf *reason);
/* A lease ID may be negative. It then has a sign, or is in two's complement, as in etcdtop and in export files. */
bool id_parse_lease(const char *text, int64_t *id, struct buf *reason);

struct id_text {
    char text[sizeof("-8000000000000000")];
};

/* A lease ID as etcdctl prints it: "694d8e0f3c2b1a05", "-000000000000005". */
struct id_text id_of_lease(int64_t id);

#endif
