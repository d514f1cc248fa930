/* keyspace: the prefix of --namespace, which is added to keys in requests and removed from responses.
 *
 * A table lists the message fields that hold keys, so the same code rewrites the messages of every method. A
 * range without an upper bound ends at the end of the prefix.
 *
 * The prefix also applies to the Lock and Election services. etcd's own proxy forwards these unchanged, which
 * lets a client delete any key of the cluster with Unlock.
 */
#ifndef SERVER_PROXY_KEYSPACE_H
#define SERVER_PROXY_KEYSPACE_H

#include "base/arena.h"

#include <protobuf-c/protobuf-c.h>

/* Returns the key with the prefix in front, in `arena`. */
struct bytes keyspace_key(struct bytes prefix, struct bytes key, struct arena *arena);
/* Returns the range end (api/keys.h) for a range whose keys get the prefix. An open end becomes the end of
 * the prefix. */
struct bytes keyspace_range_end(struct bytes prefix, struct bytes range_end, struct arena *arena);

/* Adds the prefix; the new keys are allocated in `arena`. An empty key that a method does not allow stays
 * empty, so that the member refuses it. */
void keyspace_add_prefix(struct bytes prefix, ProtobufCMessage *request, struct arena *arena);
/* Removes the prefix from the response's keys. Keys of a lease that lack the prefix are left out. */
void keyspace_remove_prefix(struct bytes prefix, ProtobufCMessage *response);

#endif
