/* sim_member: runs one member with the production node, log and backend, on a simulated disk and with
 * simulated time.
 *
 * Nothing happens by itself: sim_member_run(now) does the work that is due. Each log write and each backend
 * commit takes a random time, during which the member may be killed or lose power. The seed determines all
 * random decisions.
 *
 * Several members form a cluster (sim/sim_cluster.h): messages to others go to on_peer_message, and
 * those from others are passed to sim_member_message. The node itself holds back messages that must wait
 * for a log write.
 *
 * Long work (node.h) is simulated, too. The run does its work at once, but its results are held back for a
 * while. Meanwhile only the stand-in takes steps, and requests and completions wait as they do in the server.
 *
 * After a crash, pending requests are returned with API_ERROR_STOPPED. As after a lost connection, the client
 * does not know whether they were carried out.
 */
#ifndef SIM_SIM_MEMBER_H
#define SIM_SIM_MEMBER_H

#include "base/rng.h"
#include "fs/fs_sim.h"
#include "node/node.h"
#include "watch/watch.h"

struct backend;
struct member_bootstrap;
struct sim_member;

/* The etcd release that the members report. */
#define SIM_MEMBER_VERSION "3.6.14"

struct sim_member_options {
    uint64_t seed;
    const char *name;
    const char *initial_cluster; /* such as "m=http://..." */
    const char *peer_urls;
    const struct member_bootstrap *bootstrap; /* not NULL: the member joins a running cluster; borrowed */
    bool force_new_cluster;
    uint64_t snapshot_count; /* 0: etcd's default */
    /* 0: etcd's default. */
    uint64_t wal_segment_size;
    /* 0: etcd's default. */
    uint64_t backend_batch_limit;
    uint64_t catch_up_entries;         /* 0: only a few */
    int64_t lease_checkpoint_interval; /* nanoseconds; 0: no checkpoints */
    const struct node_limits *limits;  /* copied; NULL: etcd's defaults */
    int64_t watch_progress_interval;   /* nanoseconds; 0: etcd's default */
    int64_t write_time; /* average duration of a log write or a commit, in nanoseconds; 0: 1 ms */
    /* Average durations in nanoseconds; 0: four writes. */
    int64_t read_time;    /* reading the database for another member */
    int64_t fetch_time;   /* reading pages that are not cached (fs_sim_evict) */
    int64_t install_time; /* each of the two steps of installing a database */
    /* One in this many entries and reads makes its run long, by up to three seconds; 0: none. If it is set, half
     * of all runs are brief ones. */
    uint64_t long_one_in;
    bool shortcuts;        /* as in node_config */
    uint64_t plain_one_in; /* at one of this many starts it has none after all, like an etcd; 0: never */
    bool imitates_etcd;    /* at those starts, as in node_config */
    bool never_heals;      /* it fails with ERROR_FENCED instead, as the laboratory teaches */
    bool repairs;          /* as the server does; otherwise it exchanges no reports, and damage ends it */
    const struct logger *logger;
    const struct node_observer *observer; /* borrowed; may be NULL. To it, nothing takes any time */
    /* Receive returned requests and watch responses. Called inside sim_member_run, _crash and _stop. */
    void (*on_reply)(void *context, struct node_request *request);
    void (*on_watch)(void *context, struct watch_message *message);
    /* Sends a message to another member. The message is borrowed. May be NULL for a single member. */
    void (*on_peer_message)(void *context, const struct raft_message *message);
    /* Sends a RAFT_SNAP with its database; both are borrowed. Call node_snapshot_reported later, unless the
     * member has gone down. May be NULL for a single member. */
    void (*on_snapshot)(void *context, const struct raft_message *message, struct blob *image);
    void *context;
};

struct sim_member *sim_member_new(const struct sim_member_options *options, struct fs_sim *disk)
    __attribute__((returns_nonnull, warn_unused_result));
/* The member must be stopped or crashed. Accepts NULL. */
void sim_member_free(struct sim_member *member);

const struct sim_member_options *sim_member_options(const struct sim_member *member);
/* For these three the member must be down. The first one returns the disk that it had. */
struct fs_sim *sim_member_set_disk(struct sim_member *member, struct fs_sim *disk);
void sim_member_swap_disks(struct sim_member *one, struct sim_member *other);
/* Restores a snapshot of `source`, which is up, to the member's empty disk, with the member's own flags. */
struct error *sim_member_restore(struct sim_member *member, struct sim_member *source)
    __attribute__((warn_unused_result));

/* Starts the member from what is on its disk. */
struct error *sim_member_start(struct sim_member *member, int64_t now) __attribute__((warn_unused_result));
bool sim_member_is_up(const struct sim_member *member);
/* These two are NULL if it is down. */
struct node *sim_member_node(struct sim_member *member);
struct backend *sim_member_backend(struct sim_member *member);
uint64_t sim_member_id(const struct sim_member *member); /* 0 before the first start */
uint64_t sim_member_cluster_id(const struct sim_member *member);
int64_t sim_member_origin(const struct sim_member *member);     /* it must be up */
bool sim_member_imitates_etcd(const struct sim_member *member); /* since its last start */
/* Whether it knows that it was removed from the cluster and must be stopped. */
bool sim_member_is_removed(const struct sim_member *member);
/* The same, even if it is down. */
bool sim_member_was_removed(const struct sim_member *member);
struct fs_sim *sim_member_disk(struct sim_member *member);
/* The time of its last run. */
int64_t sim_member_now(const struct sim_member *member);
/* The index of the last entry whose effects are in its state. The member must be up. */
uint64_t sim_member_consistent_index(const struct sim_member *member);

/* The next time at which there is work to do. */
int64_t sim_member_next(const struct sim_member *member);
/* Does all work that is due at `now`. An error means that the storage failed, or that the member is fenced. The member is then down, like
 * the real process. */
struct error *sim_member_run(struct sim_member *member, int64_t now) __attribute__((warn_unused_result));
/* Defragments the backend at once. After an error the member may still be up: see sim_member_is_up. */
struct error *sim_member_defragment(struct sim_member *member) __attribute__((warn_unused_result));
/* Submits a request, which is handled in the next run. */
void sim_member_submit(struct sim_member *member, struct node_request *request);
/* The client gives up a request that has not come back. */
void sim_member_cancel(struct sim_member *member, struct node_request *request);
/* Passes on a message from another member, which is borrowed. Like the real transport, drops it if the
 * node refuses it. */
void sim_member_message(struct sim_member *member, const struct raft_message *message);
/* Saves and checks a database received with a RAFT_SNAP, and passes the message to the node. The error says
 * why it was refused. */
struct error *sim_member_receive(struct sim_member *member, const struct raft_message *message,
                                 struct blob *image) __attribute__((warn_unused_result));
/* The number of received databases that it has installed while it was up. */
uint64_t sim_member_installs(const struct sim_member *member);
/* Whether it is replacing its state by a received one. Do not use node_store meanwhile. */
bool sim_member_is_installing(const struct sim_member *member);
/* Whether it is reading its database for another member. */
bool sim_member_is_reading(const struct sim_member *member);
/* The number of times it was started. Reports about earlier requests must be ignored. */
uint64_t sim_member_lives(const struct sim_member *member);
/* Makes the member run at once, after something was passed directly to its node, such as a watch request
 * or a report. */
void sim_member_wake(struct sim_member *member);
/* Takes effect at the next start. etcd enables both by default, and always check_quorum. */
void sim_member_set_safeguards(struct sim_member *member, bool pre_vote, bool check_quorum);
/* Changes the average duration of writes, to simulate a slow disk. */
void sim_member_set_write_time(struct sim_member *member, int64_t write_time);
/* No commit or fetch that begins from now on ends before this time, unless the member is restarted. */
void sim_member_stall_database(struct sim_member *member, int64_t until);
/* The same, but the fetches keep getting blocks meanwhile. */
void sim_member_slow_down_database(struct sim_member *member, int64_t until);
/* Changes sim_member_options.plain_one_in. */
void sim_member_set_plain(struct sim_member *member, uint64_t one_in);

/* The next entry or read for which the node lends raft takes this long. */
void sim_member_prolong_next(struct sim_member *member, int64_t time);
/* Whether a long run has not ended yet. */
bool sim_member_is_busy(const struct sim_member *member);

/* Removes old files, as the server does every 30 seconds. */
struct error *sim_member_purge(struct sim_member *member) __attribute__((warn_unused_result));

/* Stops the member without warning. sim_member_crash also loses data on the disk, according to `mode`;
 * sim_member_kill loses nothing that was written. */
void sim_member_crash(struct sim_member *member, enum fs_sim_crash_mode mode);
void sim_member_kill(struct sim_member *member);
/* An orderly stop in steps: call begin_stop, run the member until it is settled, then call
 * sim_member_stop. */
void sim_member_begin_stop(struct sim_member *member);
bool sim_member_is_settled(struct sim_member *member);
/* Stops the member in an orderly way. On its clock this takes as long as the unfinished writes. */
struct error *sim_member_stop(struct sim_member *member, int64_t now) __attribute__((warn_unused_result));

#endif
