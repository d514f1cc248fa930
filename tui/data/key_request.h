/* key_request: requests about keys, and about other things that are too many to fetch at every refresh, with
 * their answers.
 *
 * The key tree and the value pane say what they need next (keyspace_next, key_detail_next). The requester
 * (tui/app/requester.h) sends the request to the cluster and returns the answer by its id. Nothing here does
 * I/O. */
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
    KEY_REQUEST_RAFT,    /* the member's /debug/vars page, which includes raft's state */
    KEY_REQUEST_ACCESS,  /* what the user may read and write; it goes through the raft log */
    /* calls `method` with `message` at `member`. If that is 0, any member answers, and the call may take
     * long */
    KEY_REQUEST_CALL,
    KEY_REQUEST_AUTH,  /* whether authentication is enabled */
    KEY_REQUEST_USERS, /* the names of all users */
    KEY_REQUEST_ROLES,
    KEY_REQUEST_USER, /* the user named `key`; the next kind does the same for a role */
    KEY_REQUEST_ROLE,
};

/* A request. What it points to is valid until the next call to the module that made it. */
struct key_request {
    uint64_t id;
    enum key_request_kind kind;
    struct bytes key;
    struct bytes range_end; /* empty: one key */
    bool with_values;       /* for LIST: fetch the values, too */
    int64_t limit;
    int64_t revision;
    int64_t lease;
    uint64_t member; /* the member's serial in the model */
    enum api_method_id method;
    const ProtobufCMessage *message;
};

/* The answer to a key_request. What it points to is valid only during the call that delivers it. */
struct key_answer {
    uint64_t id;
    enum key_request_kind kind;
    const char *error; /* NULL: the request succeeded */
    bool is_refused;   /* the error is that the user lacks a permission or a valid login */
    bool is_compacted; /* the error is that the revision was compacted */
    bool is_archived;  /* the backup archive has answered, because the revision was compacted */
    /* With is_compacted: where the backup archive is, and why it was not read. NULL if there is none. */
    const char *archive_problem;
    Mvccpb__KeyValue *const *kvs;
    size_t kv_count;
    bool more;
    int64_t count;
    int64_t revision; /* revision of the cluster */
    int64_t now;
    /* For KEY_REQUEST_LEASE: */
    int64_t lease, left, granted; /* `left` and `granted` are seconds; `left` is -1 if the lease is gone */
    uint64_t term;                /* the Raft term of the member that answered */
    int64_t took;                 /* nanoseconds from the request to the answer */
    const ProtobufCBinaryData *keys;
    size_t key_count;
    struct bytes page;           /* the HTTP body, for METRICS and RAFT */
    const struct access *access; /* the user's permissions, for ACCESS */
    /* CALL: the member that was asked, and the code of the error. */
    uint64_t member;
    enum grpc_code code;
    /* For CALL and the kinds from AUTH to ROLE: the response, and the name of the user or role that was asked
     * about. */
    const ProtobufCMessage *message;
    struct bytes name;
};

/* Appends the end of the range that contains all keys with this prefix, as used in RangeRequest.range_end. */
void key_request_prefix_end(struct bytes prefix, struct buf *end);
/* Builds a request for the times at which these revisions were written. The request borrows `message`, and
 * `message` borrows `revisions`. */
struct key_request key_request_times(uint64_t id, Cetcdpb__RevisionTimesRequest *message, int64_t *revisions,
                                     size_t count);
/* Converts an answer's error into the completeness of the list that made the request. */
struct completeness key_answer_failure(const struct key_answer *answer);

#endif
