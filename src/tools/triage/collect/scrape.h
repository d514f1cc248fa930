/* scrape: the values that the dashboard uses from a member's /metrics page. */
#ifndef TOOLS_TRIAGE_COLLECT_SCRAPE_H
#define TOOLS_TRIAGE_COLLECT_SCRAPE_H

#include "accounting/waits.h"
#include "api/call_counts.h"
#include "base/bytes.h"
#include "tools/triage/collect/histogram.h"

#include <stdbool.h>

enum { SCRAPE_PEERS_MAX = 16 };

/* Lines that the collector adds to the page, with facts about the connection. */
#define SCRAPE_CLOCK_AHEAD        "etcdtop_clock_ahead_seconds"
#define SCRAPE_CERTIFICATE_BEGINS "etcdtop_certificate_begins_seconds"
#define SCRAPE_CERTIFICATE_ENDS   "etcdtop_certificate_ends_seconds"

/* What a member reports about its connection to another member. */
struct scrape_peer {
    uint64_t id;
    double active;         /* 1: connected, 0: not */
    double sent_failures;  /* counter */
    double received, sent; /* counters: bytes */
    double probes;         /* counter: how often the round trip was noted */
    double probe_seconds;  /* counter: the sum of those round trips */
    double snapshots;      /* on their way to it */
};

/* Values missing from the page are NAN. Counters count from the member's start. */
struct scrape {
    int64_t at;                        /* arrival time; ns, monotonic */
    uint64_t server_id;                /* 0: not reported */
    double puts;                       /* counter: keys written, also in transactions */
    double removals;                   /* counter: keys deleted, in any way */
    struct call_counts calls;          /* counters; 0 if they are missing */
    bool has_calls;                    /* whether the page has any of them */
    double refused_writes[GRPC_CODES]; /* counters: writes of keys that have ended with each code but OK */
    double apply_seconds;              /* counter */
    double own_reads, own_failures, own_events; /* counters: the collector's among those; set by the model */
    double own_sent;                            /* the same for `sent` */
    double rule_delays; /* counter: calls that the operator's rules have delayed; set by the model */
    double defragmenting, defragmented; /* 1: at the moment; counter: seconds */
    double rpc_failures;                /* counter: RPCs that did not end with OK */
    double proposals_committed;         /* counter */
    double proposals_applied;           /* counter */
    double proposals_failed;            /* counter */
    double proposals_pending;
    double has_leader;
    double leader_changes;                  /* counter */
    double leader_moves;                    /* counter: calls of MoveLeader that succeeded */
    double slow_applies, slow_read_indexes; /* counters */
    double watchers, watch_streams, slow_watchers, pending_events;
    double watch_events;       /* counter: sent to watchers */
    double heartbeat_failures; /* counter: heartbeats that a leader sent late */
    double keys;
    double quota, db_size, db_in_use; /* bytes */
    double resident;                  /* bytes */
    double cpu;                       /* counter: seconds */
    double open_files, open_files_limit;
    double log_wait;       /* seconds without a finished write, while some wait; NAN with etcd itself */
    double disk_space;     /* bytes left on the disk; NAN with etcd itself, which does not say */
    double started;        /* seconds since 1970 */
    double sent, received; /* counters: bytes sent to and received from clients */
    double leases_granted, leases_revoked, leases_expired; /* counters */
    double compact_revision;                               /* -1: no compaction since the start */
    double auth_revision;                                  /* counter: changes of users and roles */
    double backup_interval;                                /* seconds; NAN: the member makes no backups */
    double backup_at;      /* when the newest backup was made, seconds since 1970; 0: there is none */
    double backup_failed;  /* 1: the last attempt failed */
    double restorable_age; /* of the newest point that can be restored, in seconds; INFINITY: there is none */
    double ship_failing;   /* 1: the command fails; NAN: the member has none */
    double ship_waiting;   /* seconds for which files have been waiting */
    double unshipped_removed; /* counter */
    double ship_proved_at;    /* when the shipped copy passed a trial restore; 0: it has not */
    double ship_trial_failed;
    double archive_trial_failed; /* 1: the last trial restore has */
    double archive_lag;          /* seconds; NAN: the member writes no archive */
    double archive_since;       /* every moment since then can be restored, seconds since 1970; 0: none can */
    double archive_size;        /* bytes */
    double archive_failing;     /* 1: it cannot be written */
    double archive_gaps;        /* counter */
    double archive_gaps_filled; /* counter */
    double archive_series_lost; /* 1: its directory lacks a series that has vanished */
    double clock_ahead;         /* of this machine's clock, in seconds; accurate to half a second */
    double certificate_begins, certificate_ends; /* of the member's certificate; seconds since 1970 */
    double file_days; /* whole days until the first of its certificate files expires, except young ones */
    uint32_t young_files[10]; /* checksums of the paths of those that have much of their lifetime left */
    size_t young_count;
    char expiring_file[96]; /* the end of that file's path */
    int cluster_version;    /* major * 1000 + minor; 0: not reported */
    char release[16];       /* of cetcd; empty before 0.6.0 */
    bool is_written_in_go;  /* etcd itself, not this program */
    struct scrape_rotation {
        uint64_t newest; /* the newest CA that it trusts; 0: not reported */
        bool trusts_older, is_reissued;
    } rotations[2]; /* for peers, and for clients */
    struct scrape_peer peers[SCRAPE_PEERS_MAX];
    size_t peer_count;
    struct histogram fsync, commit, range;
    struct histogram write; /* from request to answer; etcd 3.5 needs --metrics=extensive for it */
    bool write_is_of_grpc;
    struct wait_sample waits;
};

/* Returns NULL if the page does not mention the peer. */
const struct scrape_peer *scrape_peer(const struct scrape *scrape, uint64_t id);
/* How many calls of the class have ended; NAN if the page has no counters of calls. */
double scrape_ended(const struct scrape *scrape, enum api_class class_id);
/* How many have begun and not ended. */
double scrape_open(const struct scrape *scrape, enum api_class class_id);
/* Parses a whole page. Safe with any input. */
void scrape_read(struct scrape *scrape, struct bytes page, int64_t at);
/* The counter's increase per second between two scrapes; a counter that went backwards was reset. NAN if
 * either value is unknown. */
double scrape_rate(double before, double now, int64_t nanoseconds);

#endif
