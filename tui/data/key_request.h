/* key_request: requests about keys, and about other things that are too many to fetch at every refresh, with
 * their answers.
 *
 * The key tree and the value pane say what they need next (keyspace_next, key_detail_next). The collector
 * sends the request to the cluster and returns the answer by its id. Nothing here does I/O. */
#ifndef TUI_DATA_KEY_REQUEST_H
#define TUI_DATA_KEY_REQUEST_H

#include "api/method.h"
#include "tui/data/completeness.h"

#include "kv.pb-c.h"
#include "times.pb-c.h"

enum key_request_kind {
    KEY_REQUEST_LIST,    /* keys with their leases but without values, ascending, at most `limit` */
    KEY_REQUEST_COUNT,   /* the number of keys */
    KEY_REQUEST_VALUE,   /* one key with its value, at `revision` (0: now) */
    KEY_REQUEST_LEASE,   /* the remaining time of the lease `lease`, and its keys */
    KEY_REQUEST_METRICS, /* the metrics page of the member `member` */
    KEY_REQUEST_RAFT,    /* its variables, which include the state of raft */
    KEY_REQUEST_ACCESS,  /* what the user may read and write; it goes through the raft log */
    KEY_REQUEST_CALL,  /* any call of `method` with `message` at `member`; 0: at any, and it may take long */
    KEY_REQUEST_AUTH,  /* whether authentication is enabled */
    KEY_REQUEST_USERS, /* the names of all users */
    KEY_REQUEST_ROLES,
    KEY_REQUEST_USER, /* the role named `key` */
    KEY_REQUEST_ROLE,
};

/* Borrowed until the next call to the module that made it. */
struct key_request {
    uint64_t id;
    enum key_request_kind kind;
    struct bytes key;
    struct bytes range_end; /* empty: one key */
    bool with_values;       /* LIST */
    int64_t limit;
    int64_t revision;
    int64_t lease;
    uint64_t member; /* the member's serial in the model */
    enum api_method_id method;
    const ProtobufCMessage *message;
};

/* Borrowed for the call. */
struct key_answer {
    uint64_t id;
    enum key_request_kind kind;
    const char *error; /* NULL: the request succeeded */
    bool is_refused;   /* the error is that the user lacks a permission or a valid login */
    bool is_compacted; /* the error is that the revision was compacted */
    Mvccpb__KeyValue *const *kvs;
    size_t kv_count;
    bool more;
    int64_t count;
    int64_t revision; /* revision of the cluster */
    int64_t now;
    /* LEASE: */
    int64_t lease, left, granted; /* seconds; left: -1 when it is gone */
    uint64_t term;                /* of the member that answered */
    int64_t took;                 /* from the request to the answer */
    const ProtobufCBinaryData *keys;
    size_t key_count;
    struct bytes page;           /* METRICS, RAFT */
    const struct access *access; /* ACCESS */
    /* CALL: the member that was asked, and the code of the error. */
    uint64_t member;
    enum grpc_code code;
    /* For CALL and AUTH to ROLE: the response and the request that it answers. */
    const ProtobufCMessage *message;
    struct bytes name;
};

/* Appends the end of the range that contains all keys with this prefix, as used in RangeRequest.range_end. */
void key_request_prefix_end(struct bytes prefix, struct buf *end);
/* Asks when these revisions were made. The request borrows `message`, and that borrows the revisions. */
struct key_request key_request_times(uint64_t id, Cetcdpb__RevisionTimesRequest *message, int64_t *revisions,
                                     size_t count);
/* The state of a list whose request has had this error. */
struct completeness key_answer_failure(const struct key_answer *answer);

#endif
