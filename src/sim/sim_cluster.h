/* sim_cluster: runs a whole cluster of 1 to 7 members, with the production code, in a single thread. Time,
 * network and disks are simulated.
 *
 * Nothing happens by itself. sim_cluster_step carries out the next event (a member runs, a message arrives)
 * and advances the time to it. Between events the caller can submit requests, cut links, and kill, pause or
 * restart members. The same seed and the same calls at the same times lead to the same run, event by event.
 * sim_cluster_trace is a hash of all events, which shows whether two runs are equal. To go back in time, run
 * again from the seed.
 *
 *     cluster = sim_cluster_new(&options);          all members are down, their disks empty
 *     sim_cluster_start(cluster, i) for each
 *     while (sim_cluster_step(cluster, until)) ...  observe, check, interfere
 *
 * Clocks. `now` is the simulated time in nanoseconds. Each member has its own clock, which may run faster or
 * slower. Everything inside a member (ticks, leases, disks) uses that clock.
 *
 * A member is up, paused or down. While it is paused, messages wait for it, as in the buffers of its sockets.
 * While it is down, they are refused and the sender is told. A member whose storage fails goes down by itself
 * (SIM_EVENT_FAIL), like the real process. To use it again, call sim_cluster_crash, which makes its disk
 * available, and start it.
 *
 * When a member goes down, pending requests are returned with API_ERROR_STOPPED. It is unknown whether they
 * were carried out.
 *
 * To add a member, submit a MemberAdd with the address of the next place, call sim_cluster_add, and start it.
 * A member that learns of its own removal stops, unless `keeps_removed` is set, and the others ignore it.
 *
 * A snapshot for another member is sent together with its database, which takes a random time. The sender is
 * told whether it arrived.
 */
#ifndef SIM_SIM_CLUSTER_H
#define SIM_SIM_CLUSTER_H

#include "sim/sim_member.h"
#include "sim/sim_network.h"

enum { SIM_CLUSTER_MEMBERS_MAX = SIM_NETWORK_PLACES_MAX, SIM_CLOCK_RATE_ONE = 1000 };

struct sim_cluster;

enum sim_event_kind {
    SIM_EVENT_RUN,     /* the member did the work that was due */
    SIM_EVENT_SEND,    /* it sent a message to `peer`, or tried to */
    SIM_EVENT_DELIVER, /* it received a message from `peer` */
    SIM_EVENT_REFUSE,  /* it was down when a message from `peer` arrived */
    SIM_EVENT_START,
    SIM_EVENT_STOP,
    SIM_EVENT_CRASH,
    SIM_EVENT_PAUSE,
    SIM_EVENT_RESUME,
    SIM_EVENT_FAIL,    /* its storage failed, so it is down */
    SIM_EVENT_RECEIVE, /* it received a database from `peer`, valid or not */
};

struct sim_event {
    int64_t at;
    enum sim_event_kind kind;
    size_t member;
    size_t peer;
    const struct raft_message *message; /* SEND, DELIVER and RECEIVE; otherwise NULL. Borrowed */
    const char *text; /* FAIL: the error; RECEIVE: why it was refused, or NULL; otherwise NULL */
    bool is_damaged;  /* RECEIVE: the database arrived complete but is invalid, so it was sent like that */
    bool is_fenced;   /* FAIL: not its storage, but it does not share the cluster's past (ERROR_FENCED) */
};

struct sim_cluster_options {
    uint64_t seed;
    size_t members;
    struct sim_link link;    /* initial settings of all links */
    uint64_t snapshot_count; /* for this and the next fields see struct sim_member_options */
    uint64_t wal_segment_size;
    uint64_t backend_batch_limit;
    uint64_t catch_up_entries; /* 0: all that fit in memory */
    int64_t lease_checkpoint_interval;
    bool
        keeps_removed; /* a removed member runs on until the caller stops it, as a server does for a moment */
    const struct node_limits *limits;
    int64_t watch_progress_interval;
    int64_t write_time, read_time, install_time;
    uint64_t evicts_one_in;          /* fs_sim_evict, for all disks */
    uint64_t long_one_in;            /* see sim_member_options */
    uint64_t plain_one_in;           /* the same */
    bool imitates_etcd, never_heals; /* the same */
    bool repairs;                    /* the same */
    bool has_disks_on_heap;          /* see fs_sim_options; a file may then have 32 MiB */
    bool shortcuts;                  /* the same; members are then also told when a connection is refused */
    uint64_t
        reconnects_one_in; /* of so many proposals, one is under way when its connection is replaced; 0: none */
    const struct logger *logger;
    const struct node_observer *observers; /* one for each place; may be NULL */
    /* As in struct sim_member_options, with the number of the member. */
    void (*on_reply)(void *context, size_t member, struct node_request *request);
    void (*on_watch)(void *context, size_t member, struct watch_message *message);
    void (*on_event)(void *context, const struct sim_event *event); /* may be NULL */
    /* Sees each message that arrives at a place, and returns true to take it away. May be NULL. */
    bool (*intercept)(void *context, size_t member, const struct raft_message *message);
    void *context;
};

struct sim_cluster *sim_cluster_new(const struct sim_cluster_options *options)
    __attribute__((returns_nonnull, warn_unused_result));
/* Members that are up lose power first. Accepts NULL. */
void sim_cluster_free(struct sim_cluster *cluster);

/* ---- time ---- */

int64_t sim_cluster_now(const struct sim_cluster *cluster);
/* The time of the next event; INT64_MAX: none. */
int64_t sim_cluster_next(const struct sim_cluster *cluster);
/* Carries out the next event if it is due by `until`. Otherwise sets the time to `until` and returns
 * false. */
bool sim_cluster_step(struct sim_cluster *cluster, int64_t until);
uint64_t sim_cluster_events(const struct sim_cluster *cluster); /* number of events so far */
uint64_t sim_cluster_trace(const struct sim_cluster *cluster);
/* Number of received databases that were installed. */
uint64_t sim_cluster_installs(const struct sim_cluster *cluster);

/* ---- members ---- */

/* An empty disk of the kind that its members have. */
struct fs_sim *sim_cluster_new_disk(const struct sim_cluster *cluster, uint64_t seed);
size_t sim_cluster_members(const struct sim_cluster *cluster);
struct sim_member *sim_cluster_member(struct sim_cluster *cluster, size_t member);
bool sim_cluster_is_up(const struct sim_cluster *cluster, size_t member); /* true for a paused member too */
bool sim_cluster_is_paused(const struct sim_cluster *cluster, size_t member);
/* The number of the member with this raft id; sim_cluster_members if there is none. */
size_t sim_cluster_find(const struct sim_cluster *cluster, uint64_t id);

/* The peer address of a member, or of the one that sim_cluster_add will add next. */
const char *sim_cluster_url(const struct sim_cluster *cluster, size_t member);
/* Adds a place whose member joins the cluster when it is first started. By then, a running member must know
 * its address. */
size_t sim_cluster_add(struct sim_cluster *cluster);
/* The member must be down. Returns an error if it cannot start from what is on its disk. */
struct error *sim_cluster_start(struct sim_cluster *cluster, size_t member)
    __attribute__((warn_unused_result));
/* If the member is already down, this only restores power to its disk. */
void sim_cluster_crash(struct sim_cluster *cluster, size_t member, enum fs_sim_crash_mode mode);
void sim_cluster_kill(struct sim_cluster *cluster, size_t member);
/* Stops the member in an orderly way. */
struct error *sim_cluster_stop(struct sim_cluster *cluster, size_t member)
    __attribute__((warn_unused_result));
/* The member must be up. With `clock_stops`, its clock stops too, like that of a suspended machine. Otherwise
 * it notices the delay when it continues, like a stopped process. */
void sim_cluster_pause(struct sim_cluster *cluster, size_t member, bool clock_stops);
/* Does nothing if the member is not paused. */
void sim_cluster_resume(struct sim_cluster *cluster, size_t member);
/* What the member's clock shows. */
int64_t sim_cluster_clock(const struct sim_cluster *cluster, size_t member);
/* The earliest time at which it shows `clock`, if it runs on as it does now. */
int64_t sim_cluster_clock_shows(const struct sim_cluster *cluster, size_t member, int64_t clock);
/* Changes the rate of the member's clock; SIM_CLOCK_RATE_ONE is correct. */
void sim_cluster_set_clock_rate(struct sim_cluster *cluster, size_t member, int64_t rate);
struct sim_network *sim_cluster_network(struct sim_cluster *cluster);
/* Loses a message in transit, identified by the number in its struct sim_packet. Returns false if there is no
 * such message. */
bool sim_cluster_drop(struct sim_cluster *cluster, uint64_t number);

/* Passes a message to a process that is up, which need not be one of the cluster's. If it needs the sender's view, the
 * sender answers at once, unless it is down. */
void sim_cluster_pass(struct sim_cluster *cluster, struct sim_member *receiver,
                      const struct raft_message *message);

/* Submits a request to a member that is up. The member then runs as the next event, or after it is
 * resumed. */
void sim_cluster_submit(struct sim_cluster *cluster, size_t member, struct node_request *request);

#endif
