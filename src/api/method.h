/* method: the table of methods in etcd's v3 API. Client, server and JSON gateway share it.
 *
 * methods.def has a row for each method. A new method needs a row there and a handler in server/services/;
 * doc/CONTRIBUTING.md shows a complete example.
 *
 * Code that treats several methods alike asks for their class or for a trait of it, and keeps no list of its own.
 */
#ifndef API_METHOD_H
#define API_METHOD_H

#include "base/bytes.h"
#include "base/grpc_code.h"

#include <protobuf-c/protobuf-c.h>

enum api_method_id {
#define METHOD(id, ...) API_METHOD_##id,
#include "api/methods.def"
#undef METHOD
    API_METHOD_COUNT,
};

/* What a method does. Methods of one class are counted together. */
enum api_class {
#define CLASS(id, ...) API_CLASS_##id,
#include "api/classes.def"
#undef CLASS
    API_CLASSES,
};

/* The traits of a class of methods, as bits. classes.def assigns them. */
enum api_trait {
    /* applications use it to store or read data; the other methods are maintenance */
    API_OF_APPLICATIONS = 1 << 0,
    API_READS_KEYS = 1 << 1,    /* the call may read ranges of keys */
    API_WRITES_KEYS = 1 << 2,   /* the call may put or delete the keys that it names */
    API_ADDS_KEYS = 1 << 3,     /* the call may put the keys that it names */
    API_IS_WRITE = 1 << 4,      /* an everyday change of keys or leases, which goes through the log */
    API_IS_QUICK = 1 << 5,      /* a healthy member answers at once, unless the answer is large */
    API_MAY_TAKE_LONG = 1 << 6, /* a long call is no sign of trouble */
    API_QUEUES = 1 << 7,     /* the call waits in a queue behind other clients, for a lock or an election */
    API_IS_ENDLESS = 1 << 8, /* a stream that lasts until its client ends it */
    API_FOLLOWS_CLUSTER = 1 << 9, /* a stream that would fall silent without a leader */
};

/* When the client library may retry a request whose outcome is unknown. */
enum api_repeat {
    API_REPEAT_IF_UNSENT, /* The request changes something: repeat it only if it was certainly never sent. */
    /* Repeat it while the answer is Unavailable. As in etcd's client, this includes LeaseGrant. A second
     * lease may remain, but it expires. */
    API_REPEAT_ANY_TIME,
};

/* Which calls of a method a learner answers. A learner has no vote, and its data may be out of date. */
enum api_learner {
    API_LEARNER_NOTHING,
    API_LEARNER_SERIALIZABLE, /* only serializable requests, which accept the member's local data */
    API_LEARNER_ALL,
};

/* What the audit log records of a successful call. A refused call of any method is recorded as a refusal. */
enum api_audit {
    /* only refusals, because the method is routine or makes other calls that are audited */
    API_AUDIT_REFUSALS,
    API_AUDIT_READ,   /* recorded as a read, whatever --audit-log-prefixes says */
    API_AUDIT_CHANGE, /* recorded as a change, whatever --audit-log-prefixes says */
    API_AUDIT_KEYS,   /* as a change if keys have changed, else as a read; --audit-log-prefixes applies */
    API_AUDIT_LEASE,  /* as a change; with --audit-log-prefixes, only if it deletes a key under them */
    API_AUDIT_ACTION, /* as a change, unless the request's field 1 is 0, which marks a query */
};

/* Who reports the outcome of a call to the accounting and the audit log. A call that never reaches the node
 * is always reported by its I/O loop. */
enum api_accounting {
    API_ACCOUNTED_BY_NODE, /* the node reports it, because the node's answer is final */
    /* the I/O loop: the call may fail after the node's answer, or goes to the leader */
    API_ACCOUNTED_BY_LOOP,
};

/* How grpc-proxy treats a call. With --namespace, it rewrites the fields that server/proxy/keyspace.c lists. */
enum api_proxy {
    API_PROXY_PLAIN,   /* the call does not affect the proxy's caches */
    API_PROXY_KEYS,    /* the call reads or changes keys, so the read cache must see it */
    API_PROXY_GUARDED, /* like KEYS, and with leasing it is wrapped in a transaction (guarded_write.c) */
    API_PROXY_AUTH,    /* the call clears the caches, and is never re-encoded: names may have zero bytes */
    API_PROXY_GLOBAL,  /* not offered with --namespace, because it would reveal other namespaces */
};

struct api_method {
    const char *service; /* such as "etcdserverpb.KV" */
    const char *name;    /* such as "Range" */
    const char *path;    /* such as "/etcdserverpb.KV/Range" */
    enum grpc_kind kind;
    enum api_class class_id;
    const ProtobufCMessageDescriptor *request, *response;
    enum api_repeat repeat;
    enum api_learner learner;
    enum api_audit audit;
    enum api_accounting accounting;
    enum api_proxy proxy;
    uint32_t list_field;    /* the number of the response's field that holds an unbounded list; 0: none */
    const char *json_paths; /* paths in the JSON gateway after "/v3/", separated by blanks: "kv/range" */
};

const struct api_method *api_method(enum api_method_id id) __attribute__((returns_nonnull));
/* Finds a method by its path in the JSON gateway, such as "kv/range". Returns NULL if there is none. */
const struct api_method *api_method_of_json_path(struct bytes path);
/* Finds a method by its short name, as used in metrics, traffic rules and client lists. "Watch" means etcd's
 * method, not that of the health service. Returns NULL for a name that this release does not know. */
const struct api_method *api_method_named(struct bytes name);
/* Finds the method whose path occurs in the text, such as a line of a log. Returns NULL if there is none. */
const struct api_method *api_method_in_text(const char *text);
/* For the streaming variant of a unary method, returns the unary one, such as Range for RangeStream. The two
 * have the same class and request type. For any other method, returns the method itself. */
const struct api_method *api_method_unstreamed(const struct api_method *method)
    __attribute__((returns_nonnull));

/* Whether the class has any of the traits. */
bool api_class_has(enum api_class class_id, unsigned traits);
/* Whether the method's class has any of the traits. NULL, for an unknown method, has none. */
bool api_method_has(const struct api_method *method, unsigned traits);

#endif
