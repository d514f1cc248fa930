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

/* What several classes have in common, as bits. */
enum api_trait {
    API_OF_APPLICATIONS = 1 << 0, /* applications store or read data with it; the rest is maintenance */
    API_READS_KEYS = 1 << 1,      /* it may read ranges of keys */
    API_WRITES_KEYS = 1 << 2,     /* it may put or delete the keys that it names */
    API_ADDS_KEYS = 1 << 3,       /* it may put them */
    API_IS_WRITE = 1 << 4,        /* an everyday change of keys or leases, which goes through the log */
    API_IS_QUICK = 1 << 5,        /* a healthy member answers at once, unless the answer is large */
    API_MAY_TAKE_LONG = 1 << 6,   /* a long call is no sign of trouble */
    API_QUEUES = 1 << 7,          /* it waits until other clients have had their turn */
    API_IS_ENDLESS = 1 << 8,      /* a stream that lasts until its client ends it */
    API_FOLLOWS_CLUSTER = 1 << 9, /* a stream that would fall silent without a leader */
};

/* When the client library may retry a request whose outcome is unknown. */
enum api_repeat {
    API_REPEAT_IF_UNSENT, /* The request changes something: repeat it only if it was certainly never sent. */
    /* Repeat it while the answer is Unavailable. As in etcd's client, this includes LeaseGrant. A second
     * lease may remain, but it expires. */
    API_REPEAT_ANY_TIME,
};

/* What a learner answers. It has no vote, and its data may be out of date. */
enum api_learner {
    API_LEARNER_NOTHING,
    API_LEARNER_SERIALIZABLE, /* requests that accept the member's local data */
    API_LEARNER_ALL,
};

/* What the audit log records of a successful call. A refused call of any method is recorded as a refusal. */
enum api_audit {
    API_AUDIT_REFUSALS, /* nothing: the method is routine, or makes other calls that are audited */
    API_AUDIT_READ,     /* a read, whatever --audit-log-prefixes says */
    API_AUDIT_CHANGE,   /* a change, whatever --audit-log-prefixes says */
    API_AUDIT_KEYS,     /* a change if keys have changed, otherwise a read; the prefixes apply */
    API_AUDIT_LEASE,    /* a change; with prefixes, only if it deletes one of their keys */
    API_AUDIT_ACTION,   /* a change, unless the request's field 1 is 0, which marks a query */
};

/* Who reports the outcome of a call. A call that never reaches the node is always reported by its I/O loop. */
enum api_accounting {
    API_ACCOUNTED_BY_NODE, /* the node's answer is the outcome */
    API_ACCOUNTED_BY_LOOP, /* the call may still fail after the node's answer, or is passed to the leader */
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
    uint32_t list_field;    /* the number of the response's field with a list of any length; 0: none */
    const char *json_paths; /* paths in the JSON gateway after "/v3/", separated by blanks: "kv/range" */
};

const struct api_method *api_method(enum api_method_id id) __attribute__((returns_nonnull));
/* Finds a method by its path in the JSON gateway, such as "kv/range". Returns NULL if there is none. */
const struct api_method *api_method_of_json_path(struct bytes path);
/* Finds a method by the name that metrics, rules and lists of clients have for it. "Watch" is etcd's, not that of the
 * health service. Returns NULL for a name that this release does not know. */
const struct api_method *api_method_named(struct bytes name);
/* Finds the method whose path occurs in the text, such as a line of a log. Returns NULL if there is none. */
const struct api_method *api_method_in_text(const char *text);
/* For a method that streams the answer of another one, returns that one: Range for RangeStream. It has the same class and
 * the same request. For any other method, returns the method itself. */
const struct api_method *api_method_unstreamed(const struct api_method *method)
    __attribute__((returns_nonnull));

/* Whether the class has any of the traits. */
bool api_class_has(enum api_class class_id, unsigned traits);
/* The same for a method's class. NULL, an unknown method, has no traits. */
bool api_method_has(const struct api_method *method, unsigned traits);

#endif
