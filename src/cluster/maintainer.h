/* maintainer: decides when a member defragments its database and when it makes a backup. Only one member of the
 * cluster does so at a time (cluster/schedule.h).
 *
 * This module only decides. The caller measures the member, carries questions and answers, and does the work:
 * server/maintenance/auto_maintenance.h in the server, sim/sim_maintainer.h in the simulator.
 *
 *     the leader                                       every member, the leader too
 *
 *     maintainer_step ───────── "who wants to?" ─────────▶ maintainer_handle_question
 *     maintainer_choose ◀────── answers ───────────────────────┘
 *          └─────────────── "m2 defragments" ────────▶ maintainer_handle_question ──▶ the work ──▶ maintainer_defragmented
 *
 * Orders expire. A process that hangs, or a broken connection, may deliver a question or an answer long
 * after it was sent, when other members have failed or somebody else has been chosen.
 *
 * A backup begins with a NODE_BACK_UP request, which a member answers only when its database is as new as a
 * linearizable read. A backup that makes no progress is given up, whether it waits for that or for its
 * directory. The member then leaves the backups to the others until the work has really ended.
 */
#ifndef CLUSTER_MAINTAINER_H
#define CLUSTER_MAINTAINER_H

#include "cluster/schedule.h"

struct maintainer_policy {
    int64_t step; /* nanoseconds between two calls of maintainer_step */
    /* A database is defragmented when its free space reaches both thresholds. A percentage of 0 turns this off. */
    uint64_t free_percent, free_bytes;
    int from, until;         /* the window for defragmenting, in minutes of the day; equal: any time */
    int64_t backup_interval; /* seconds between backups; 0: the member makes no backups */
};

/* The present state of the member. */
struct maintainer_view {
    int64_t clock;                /* monotonic, in nanoseconds */
    int64_t time;                 /* seconds since 1970 */
    int minute;                   /* minutes since local midnight */
    uint64_t leads;               /* the term, if this member is the leader; otherwise 0 */
    uint64_t size;                /* the database's size in bytes */
    uint64_t in_use;              /* the bytes that a defragmentation would not free */
    bool is_full;                 /* this member, or a former one, has raised the NOSPACE alarm */
    bool is_occupied;             /* a manual defragmentation is running */
    bool is_behind;               /* the member is still joining, or installing a snapshot */
    bool is_corrupt;              /* a CORRUPT alarm names this member, or no member */
    int64_t backup_progressed_at; /* the value of `clock` when a backup last made progress */
};

struct maintainer {
    struct maintainer_policy policy;
    uint64_t member_id;
    /* These are private. */
    struct schedule_member heard;
    int64_t heard_at;
    bool is_defragmenting, is_backing_up;
    int64_t defragment_started_at, next_defragment_at, backup_started_at, backs_up_until, backup_retry_at;
    const char *obstacle; /* why the present backup was given up */
    int64_t last_backup;  /* seconds since 1970; 0: none */
    struct schedule_leader leader;
    uint64_t led_term; /* the term that this member led at the last step; 0: none */
    int64_t asked_at;  /* when the leader sent its pending question; 0: none is pending */
};

/* Initialises the maintainer. `last_backup` is the time of the newest backup in seconds since 1970; 0:
 * none. */
void maintainer_init(struct maintainer *maintainer, uint64_t member_id,
                     const struct maintainer_policy *policy, int64_t last_backup);

/* ---- the leader ---- */

/* Call this at every step. If it returns true, send *question to all members. Then call maintainer_choose
 * within half a step, with SCHEDULE_SILENT for members that have not answered. */
bool maintainer_step(struct maintainer *maintainer, const struct maintainer_view *view,
                     struct schedule_question *question);
/* Chooses which members may start work. If it returns true, send *question to all members; their answers are
 * not needed. */
bool maintainer_choose(struct maintainer *maintainer, const struct maintainer_view *view,
                       const struct schedule_answer *answers, size_t count,
                       struct schedule_question *question);

/* ---- every member ---- */

/* The work that the member must start now. Report its end with maintainer_defragmented or
 * maintainer_backed_up. */
struct maintainer_work {
    bool defragment, back_up;
};

/* Handles the leader's question, and fills in *answer and *work. Returns false if no answer must be sent. */
bool maintainer_handle_question(struct maintainer *maintainer, const struct maintainer_view *view,
                                const struct schedule_question *question, struct schedule_answer *answer,
                                struct maintainer_work *work);
void maintainer_defragmented(struct maintainer *maintainer, int64_t clock);
/* Reports that the backup directory hangs at startup. The member makes no backups until it responds. */
void maintainer_directory_hangs(struct maintainer *maintainer);
void maintainer_directory_answers(struct maintainer *maintainer, int64_t last_backup);
/* Call this when a backup has ended, even an abandoned one. `time` is the time of the new backup, or 0 if it
 * failed. */
void maintainer_backed_up(struct maintainer *maintainer, int64_t clock, int64_t time);
/* Returns why the backup must be abandoned, as a static string; NULL if it may continue. Call it at every
 * step, and when the node has answered NODE_BACK_UP. */
const char *maintainer_backup_abandon_reason(struct maintainer *maintainer,
                                             const struct maintainer_view *view);
/* Returns the time at which the running backup must be abandoned, because another member may then start one.
 * Each question from the leader may extend this deadline. */
int64_t maintainer_backup_deadline(const struct maintainer *maintainer);

#endif
