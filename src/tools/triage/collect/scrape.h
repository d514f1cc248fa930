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
    double probes;         /* counter: round-trip measurements to this peer */
    double probe_seconds;  /* counter: the sum of those round trips */
    double snapshots;      /* snapshots that are being sent to this peer */
};

/* Values missing from the page are NAN. Counters count from the member's start. */
struct scrape {
    int64_t at;                        /* arrival time; ns, monotonic */
    uint64_t server_id;                /* 0: not reported */
    double puts;                       /* counter: keys written, also in transactions */
    double removals;                   /* counter: keys deleted, in any way */
    struct call_counts calls;          /* counters; 0 if they are missing */
    bool has_calls;                    /* whether the page has any call counters */
    double refused_writes[GRPC_CODES]; /* counters: writes of keys that have ended with each code but OK */
    double apply_seconds;              /* counter: seconds spent applying entries */
    /* counters: the reads, failures and watch events that the collector itself caused; set by the model */
    double own_reads, own_failures, own_events;
    double own_entries; /* counter: the collector's test entries; set by the model */
    double own_sent;    /* counter: the part of `sent` that went to the collector */
    double rule_delays; /* counter: calls that the operator's rules have delayed; set by the model */
    /* 1 while a defragmentation runs; counter of the seconds spent defragmenting */
    double defragmenting, defragmented;
    double rpc_failures;        /* counter: RPCs that did not end with OK */
    double proposals_committed; /* counter */
    double proposals_applied;   /* counter */
    double proposals_failed;    /* counter */
    double proposals_pending;
    double has_leader;
    double leader_changes;                  /* counter */
    double leader_moves;                    /* counter: calls of MoveLeader that succeeded */
    double slow_applies, slow_read_indexes; /* counters */
    double watchers, watch_streams, slow_watchers, pending_events;
    double watch_events;       /* counter: events sent to watchers */
    double heartbeat_failures; /* counter: heartbeats that a leader sent late */
    double keys;
    double quota, db_size, db_in_use; /* bytes */
    double resident;                  /* resident memory in bytes */
    double cpu;                       /* counter: CPU seconds */
    double open_files, open_files_limit;
    /* seconds for which pending WAL writes have made no progress; NAN with the original etcd */
    double log_wait;
    double disk_space;     /* bytes left on the disk; NAN with the original etcd */
    double started;        /* the process's start time, in seconds since 1970 */
    double sent, received; /* counters: bytes sent to and received from clients */
    double leases_granted, leases_revoked, leases_expired; /* counters */
    double compact_revision;                               /* -1: no compaction since the start */
    double auth_revision;                                  /* counter: changes of users and roles */
    double backup_interval;   /* seconds between backups; NAN: the member makes no backups */
    double backup_at;         /* when the newest backup was made, seconds since 1970; 0: there is none */
    double backup_failed;     /* 1: the last attempt failed */
    double restorable_age;    /* age in seconds of the newest restorable state; INFINITY: there is none */
    double ship_failing;      /* 1: the --backup-ship-command fails; NAN: the member has none */
    double ship_waiting;      /* seconds for which backup files have been waiting to be shipped */
    double unshipped_removed; /* counter: backup files removed before they were shipped */
    double ship_proved_at;    /* when the shipped copy passed a trial restore; 0: it has not */
    double ship_trial_failed;
    double archive_trial_failed; /* 1: the last trial restore of the archive failed */
    double archive_lag;     /* seconds by which the archive is behind; NAN: the member writes no archive */
    double archive_since;   /* every moment since then can be restored, seconds since 1970; 0: none can */
    double archive_size;    /* bytes */
    double archive_failing; /* 1: the archive cannot be written */
    double archive_gaps;    /* counter */
    double archive_gaps_filled; /* counter */
    double archive_series_lost; /* 1: a series has vanished from the archive's directory */
    double clock_ahead; /* seconds by which the member's clock is ahead of ours; accurate to half a second */
    double certificate_begins, certificate_ends; /* of the member's certificate; seconds since 1970 */
    double file_days; /* whole days until the member's first certificate file expires, ignoring young_files */
    uint32_t young_files[10]; /* CRCs of the paths of certificate files with much of their lifetime left */
    size_t young_count;
    char expiring_file[96]; /* the end of the path of the file that file_days refers to */
    int cluster_version;    /* major * 1000 + minor; 0: not reported */
    char release[16];       /* cetcd's release number; empty for the original etcd */
    bool is_written_in_go;  /* the member is the original etcd, not cetcd */
    struct scrape_rotation {
        uint64_t newest; /* identifies the newest CA that the member trusts; 0: not reported */
        bool trusts_older, is_reissued;
    } rotations[2]; /* the state of a CA rotation: [0] for peer connections, [1] for client connections */
    struct scrape_peer peers[SCRAPE_PEERS_MAX];
    size_t peer_count;
    struct histogram fsync, commit, range;
    /* write latency from request to answer; etcd 3.5 needs --metrics=extensive for it */
    struct histogram write;
    bool write_is_of_grpc;
    struct wait_sample waits;
};

/* Returns NULL if the page does not mention the peer. */
const struct scrape_peer *scrape_peer(const struct scrape *scrape, uint64_t id);
/* How many calls of the class have ended; NAN if the page has no counters of calls. */
double scrape_ended(const struct scrape *scrape, enum api_class class_id);
/* How many calls of the class have begun but not ended. */
double scrape_open(const struct scrape *scrape, enum api_class class_id);
/* Parses a whole page. Safe with any input. */
void scrape_read(struct scrape *scrape, struct bytes page, int64_t at);
/* The counter's increase per second between two scrapes; a counter that went backwards was reset. NAN if
 * either value is unknown. */
double scrape_rate(double before, double now, int64_t nanoseconds);

#endif
