/* object: extracts the identity of a stored Kubernetes object, and its references to other objects, from any
 * encoding.
 *
 * Any input is safe. The strings come from user data, so escape them before printing. */
#ifndef TOOLS_VALUE_OBJECT_H
#define TOOLS_VALUE_OBJECT_H

#include "base/flag.h"

struct keyring;

/* The kinds of object that have dependencies other than ownerReferences, and so need special handling. */
enum object_kind {
    OBJECT_NONE, /* the value is not a Kubernetes object */
    OBJECT_OTHER,
    OBJECT_NAMESPACE,
    OBJECT_SERVICE,
    OBJECT_ENDPOINT_SLICE,
    OBJECT_IP_ADDRESS,
    OBJECT_RANGE_ALLOCATION, /* the bitmap of the node ports, or cluster IPs, that are in use */
    OBJECT_VOLUME,
    OBJECT_DEFINITION, /* a CustomResourceDefinition */
};

struct object {
    enum object_kind kind;
    bool is_unreadable;  /* encrypted or damaged: only what its key tells is known */
    bool is_damaged;     /* unreadable, and not because of encryption or size */
    bool is_terminating; /* its deletion has begun */
    bool is_retained;    /* a volume whose storage outlives its claim */
    struct bytes space;  /* its namespace; empty if it is cluster-wide */
    struct bytes uid;
    struct bytes type; /* "Kind.group" */
    /* The name by which other objects refer to this one without a UID: a Namespace's name, a Service's
     * "namespace/name", or the type that a CustomResourceDefinition defines. */
    struct bytes alias;
    struct bytes holder; /* the alias of an IPAddress's Service, or the UID of a volume's claim */
    /* The UIDs or aliases of the objects without which Kubernetes deletes or releases this one: its ownerReferences,
     * its holder, and a token's ServiceAccount. */
    struct words owners;
    struct words addresses; /* a Service's cluster IPs and node ports, such as "10.96.0.7" and ":30080" */
};

/* Describes the value that is stored under `key`. The result is in `arena`, and borrows the key. `keyring` may be
 * NULL. */
struct object object_read(struct bytes key, struct bytes stored, const struct keyring *keyring,
                          struct arena *arena);

/* Describes an unreadable object from its key alone. The result borrows the key. */
struct object object_from_key(struct bytes key);

/* Returns a copy of the RangeAllocation `stored` in which those `addresses` that lie in its range are marked
 * as used. Returns `stored` itself if all are marked already, or if `stored` is encrypted or not protobuf. */
struct bytes object_reserve(struct bytes stored, const struct words *addresses, struct arena *arena);
/* Whether the RangeAllocation `stored` is known to mark those `addresses` that lie in its range as used. False if it
 * cannot be decrypted, or is not protobuf. `keyring` may be NULL. */
bool object_has_reserved(struct bytes key, struct bytes stored, const struct keyring *keyring,
                         const struct words *addresses, struct arena *arena);

#endif
