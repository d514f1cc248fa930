/* story: a simulated cluster that a test drives step by step, with one request at a time.
 *
 * A test fails (cmocka) if what it waits for does not happen within STORY_PATIENCE of simulated time.
 */
#ifndef TESTS_SIM_STORY_H
#define TESTS_SIM_STORY_H

#include "base/duration.h"
#include "sim/sim_cluster.h"

#include "rpc.pb-c.h"

#define STORY_PATIENCE (60 * SECOND)

enum { STORY_EVENTS_MAX = 4096 };

/* What a watcher has received. */
struct story_watch {
    struct watch_stream *stream;
    size_t member;
    int64_t created_at; /* revision of the store when it was created; 0: not created yet */
    int64_t compacted;  /* the compact revision with which it was canceled; 0: it was not */
    bool is_aborted;    /* its member has ended the stream */
    int64_t revisions[STORY_EVENTS_MAX];
    size_t count;
    int64_t bookmark; /* revision of the last response without events */
};

struct story {
    struct sim_cluster *cluster;
    struct arena *arena;             /* holds the last response */
    struct node_identity identity;   /* shown by the next requests */
    struct node_origin aside_origin; /* of the next requests of story_submit_aside */
    /* The current request. */
    struct node_request request;
    struct buf raw;
    bool asked, answered;
    const void *response;       /* NULL: it failed */
    uint64_t received, refused; /* databases that members have accepted and refused */
    uint64_t entries_sent;      /* by all members */
    bool fell[SIM_CLUSTER_MEMBERS_MAX];
};

/* Starts a cluster and waits until all members are up and have a leader. The story replaces the callbacks,
 * the links, the logger and the size of log segments in the options. */
struct story *story_of(const struct sim_cluster_options *options);
/* Starts members that keep at most `catch_up` old log entries. */
struct story *story_new(uint64_t seed, size_t members, uint64_t snapshot_count, uint64_t catch_up);
void story_free(struct story *story);

/* ---- time ---- */
void story_run(struct story *story, int64_t time);
/* Runs until `is_so` returns true; the test fails if it never does. */
void story_until(struct story *story, bool (*is_so)(struct story *story, void *context), void *context);

/* ---- members ---- */
/* Waits until all members that are up and connected follow one leader. */
size_t story_leader(struct story *story);
struct node *story_node(struct story *story, size_t member);
struct node_status story_status(struct story *story, size_t member);
/* Cuts the member off from all others, or reconnects it. */
void story_isolate(struct story *story, size_t member, bool isolated);
/* Waits until both members have applied the same entries. */
void story_wait_equal(struct story *story, size_t a, size_t b);
void story_start(struct story *story, size_t member);

/* ---- requests ---- */
/* Submits a request without running the cluster. `message` must stay valid until the answer. */
void story_submit(struct story *story, size_t member, enum node_operation operation,
                  const ProtobufCMessage *message);
/* The same for the request of another client, beside the current one. It must succeed before the story
 * ends. */
void story_submit_aside(struct story *story, size_t member, enum node_operation operation,
                        const ProtobufCMessage *message);
/* Waits for the response, which stays valid until the next request. NULL: the request failed; story->request
 * has the error. */
const void *story_answer(struct story *story);
const void *story_ask(struct story *story, size_t member, enum node_operation operation,
                      const ProtobufCMessage *message);
/* The test fails if one of these does. */
int64_t story_put(struct story *story, size_t member, const char *key, const char *value, int64_t lease);
/* Keys k00000, k00001, ... */
void story_fill(struct story *story, size_t member, unsigned from, unsigned count);
void story_compact(struct story *story, size_t member, int64_t revision);
/* Returns the value, in the arena; NULL: no such key. The member answers a serializable read from
 * its own data. */
const char *story_get(struct story *story, size_t member, const char *key, bool serializable);
/* Returns HashKV at the current revision. */
uint32_t story_hash(struct story *story, size_t member);

/* Watches all keys. */
void story_watch(struct story *story, struct story_watch *watch, size_t member, int64_t from);

/* Waits until a member sends a database to `to`, and intercepts it. The caller frees the message with
 * raft_message_deinit and the image with blob_unref. */
void story_catch_image(struct story *story, size_t to, struct raft_message *message, struct blob **image);

#endif
