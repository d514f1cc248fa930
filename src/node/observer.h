/* observer: callbacks through which the node reports what it does and for which client. The server uses them for
 * accounting and the audit log; no decision of the node depends on them.
 *
 * They run on the node's thread and must return quickly. All arguments are borrowed for the call. Times come from
 * the clock node_config.now.
 */
#ifndef NODE_OBSERVER_H
#define NODE_OBSERVER_H

#include "node/node.h"

struct cluster_change;
struct lessor;
struct mvcc_change;

/* A request is leaving the node, with its result. */
struct node_outcome {
    const struct node_request *request;
    int64_t began; /* when the node first worked on the request, after consensus; 0: never */
    int64_t ended;
    int64_t worked;    /* nanoseconds that the node worked on the request */
    int64_t page_time; /* nanoseconds that the request waited for pages from the disk */
    uint64_t proposal; /* the id of the request's log entry; 0: none */
    bool is_applied;   /* false: the request's entry may still be applied later */
    int64_t revision;  /* the revision that the request read; 0: none */
};

/* Describes an applied entry, whichever member proposed it. Membership changes go to on_member_change instead. */
struct node_effect {
    uint64_t proposal, index;
    enum node_apply_kind kind;
    const struct node_request *request; /* the request that waits for the entry on this member, or NULL */
    struct bytes user;
    struct bytes encoded; /* the message in the entry */
    int64_t lease;        /* the lease that the entry granted or revoked; 0: none */
    enum api_error status;
    int64_t at;
    int64_t revision; /* the store's revision after the entry */
    const struct mvcc_change *changes;
    size_t change_count;
};

/* The node's position in the log at a point where the sequence of on_effect calls begins, jumps or ends. */
struct node_position {
    enum node_position_event {
        NODE_STARTED,   /* the node has opened its data */
        NODE_INSTALLED, /* a received snapshot has replaced the state */
        NODE_STOPPING,  /* may be reported several times; the last report counts */
    } event;
    uint64_t index; /* the index of the last applied entry */
    int64_t revision;
    uint64_t next_proposal;
};

/* Whether this member made the proposal. A proposal's id begins with the low 16 bits of the member's id, across
 * restarts and in etcd, too. */
static inline bool node_proposal_is_of(uint64_t proposal, uint64_t member_id)
{
    return proposal != 0 && proposal >> 48 == (member_id & 0xffff);
}

struct node_observer {
    void (*on_outcome)(void *context, struct node *node, const struct node_outcome *outcome);
    void (*on_effect)(void *context, struct node *node, const struct node_effect *effect);
    /* Reports that the proposal with this id revokes an expired lease. */
    void (*on_expiry)(void *context, uint64_t proposal);
    /* A WatchRequest was handled. `refusal`: NULL, or why the user may not create the watcher. */
    void (*on_watch_request)(void *context, struct node *node, const struct node_identity *identity,
                             const void *watch_request, const char *refusal);
    /* A change of members was applied, whichever member has proposed it. */
    void (*on_member_change)(void *context, uint64_t proposal, uint64_t index,
                             const struct cluster_change *change);
    void (*on_position)(void *context, struct node *node, const struct node_position *position);
    void (*on_tick)(void *context, struct node *node); /* once in a heartbeat interval */
    /* Answers a NODE_ASK_OBSERVER request: appends the response's fields that follow the header. */
    void (*answer)(void *context, struct node *node, const struct node_request *request,
                   struct buf *response);
    /* Appends the name of the request's client for a log message, if it is known. */
    void (*name_caller)(void *context, struct node *node, const struct node_request *request,
                        struct buf *out);
    void *context;
};

int64_t node_now(const struct node *node); /* the time at which the node's current run began */
/* Returns NULL while the database is being replaced. */
const struct lessor *node_lessor(const struct node *node);
/* Calls `visit` for each key that has a lease. The keys stay valid until the node applies an entry. */
void node_visit_leased_keys(const struct node *node,
                            void (*visit)(void *context, struct bytes key, int64_t lease), void *context);

#endif
