/* self_monitor: measures once a second the resources that the member can run out of: processor time, disk space, memory
 * and file descriptors. The results go into its report of problems (server/conditions/conditions.h). It also tells
 * the other members and the run history why the process ends. On the control loop, unless noted. */
#ifndef SERVER_SELF_MONITOR_H
#define SERVER_SELF_MONITOR_H

#include "base/error.h"
#include "base/validity.h"
#include "net/loop.h"
#include "server/conditions/run_history.h"
#include "server/restart_check.h"

struct options;
struct server;
struct tls;

struct self_monitor {
    struct loop_timer tick; /* fires every 100 ms; a delay shows that the process was stalled */
    int64_t tick_due, measured_at, warned_at;
    long page_faults;
    uint64_t overflows; /* overflows of listen queues, at the last reading */
    int64_t group_read_at;
    uint64_t memory_limit, throttled; /* the cgroup's values at group_read_at */
    uint32_t throttled_percent;
    uint64_t lost_lines;       /* lines that the log has lost, at the last reading */
    uint64_t syncs, sync_time; /* how often and how long the log had been synced, at the last tick */
    struct run_history runs;
    struct restart_check restart_check; /* owned by libuv's pool during disk_work */
    uv_work_t disk_work;                /* checks the disks on libuv's pool, because a disk may hang */
    bool is_checking_disks;
    struct self_monitor_disks {
        struct self_monitor_inodes {
            uint64_t available, total;
        } inodes;
        uint64_t database_space;
        struct validity client_certificate, peer_certificate; /* the one of each that needs renewal first */
    } disks, disks_seen; /* the pool fills disks_seen, and the loop then copies it to disks */
    bool is_serving;
};

/* Records the start in the run history, and begins to measure. Call it once the data directory may be changed. */
void self_monitor_start(struct server *server);
/* Updates the report now. Call it when the member begins to serve clients, or to stop. */
void self_monitor_measure(struct server *server);
/* Tells the other members of an orderly stop. Call it before anything waits for a disk, which may hang. */
void self_monitor_announce_stop(struct server *server);
/* Stops measuring, waits for a disk check in progress, and records an orderly stop in the run history. */
void self_monitor_stop(struct server *server);
/* Reports a fatal error to the other members, and records it in the run history. Any thread. */
void self_monitor_fail(struct server *server, const struct error *error);
/* Tells the other members why this one cannot start. If `dial` is NULL, only peers without TLS are reached. */
void self_monitor_fail_to_start(const struct options *options, const struct tls *dial,
                                const struct error *error);
/* Tells the other members that the start is waiting for a file lock, and may still succeed. */
void self_monitor_announce_wait(const struct options *options, const struct tls *dial,
                                const struct error *error);

#endif
