/* archive_world: members (archive/write/member_archive.h) or a client (archive/write/client_archive.h) that archive a model cluster on a simulated
 * volume, each with a calendar of its own. */
#ifndef SIM_ARCHIVE_WORLD_H
#define SIM_ARCHIVE_WORLD_H

#include "archive/format/revision_dater.h"
#include "archive/restore/restore.h"
#include "archive/write/client_archive.h"
#include "archive/write/member_archive.h"
#include "tests/sim/archive_model.h"

enum { WORLD_WRITERS_MAX = 3 };

struct archive_writer {
    struct archive_world *world;
    uint64_t id;
    char directory[8], series_path[128];
    int64_t skew; /* of its calendar */
    bool is_running, is_stopping, is_stalled;
    struct archive_health health;
    bool is_unmounted; /* its directory shows the disk beneath the volume */
    unsigned begun, gaps, failed_trials;
    struct series_memory memory;
    /* A member. */
    struct member_archive *archive;
    size_t applied;                     /* states of the model */
    int64_t times[MODEL_STATES_MAX][2]; /* between which it knows that each state began */
    struct revision_dater dater;        /* the same, as the member keeps it for --at */
    struct dater_log log;               /* with has_real_starts, these are what its next start finds */
    struct buf times_file;
    uint32_t boot;
    int64_t saved_at, saved_revision;
    bool is_starting; /* it replays a few entries in each step, and is not current */
    struct backlog fresh;
    struct backend_reader reader;
    /* A client. */
    struct client_archive *follow;
    int64_t watched;  /* the next revision of its watch; 0: there is none */
    unsigned history; /* of the watch's connection */
    bool wants_snapshot;
    int64_t stepped_at, snapshot_failed_at;
};

struct archive_setup {
    size_t writers;
    bool shares_directory, follows;
    struct retention_policy policy;
};

struct archive_world {
    struct archive_setup setup;
    struct rng rng;
    struct archive_model model;
    uint64_t cluster; /* its id */
    struct fs_sim *volume;
    struct fs *fs;
    uint64_t capacity; /* 0: no limit */
    int64_t now;       /* true, and monotonic */
    struct archive_writer writers[WORLD_WRITERS_MAX];
    size_t leader;
    bool fails_snapshots, tells;
    bool has_real_starts; /* a member saves its times only now and then, and replays its log when it starts */
    void (*meddle)(struct archive_world *world); /* called in the middle of steps; may be NULL */
};

struct archive_world *archive_world_new(uint64_t seed, const struct archive_setup *setup);
void archive_world_free(struct archive_world *world);
void archive_world_tell(const struct archive_world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Each takes a millisecond. */
void archive_world_commit(struct archive_world *world, uint64_t entries);
/* So many intervals without a fault, with so many entries in each. */
void archive_world_pass(struct archive_world *world, int steps, uint64_t entries);

void archive_writer_start(struct archive_writer *writer);
void archive_writer_stop(struct archive_writer *writer, bool is_orderly);
void archive_writer_save_times(struct archive_writer *writer);
/* Takes the new entries at once. A member that has not called this since the last ones doubts their times. */
void archive_writer_apply(struct archive_writer *writer);
struct error *archive_writer_step(struct archive_writer *writer) __attribute__((warn_unused_result));

/* In archive_client.c. */
struct client_archive *archive_client_new(struct archive_writer *writer);
struct error *archive_client_step(struct archive_writer *writer) __attribute__((warn_unused_result));

struct archive_result {
    struct archive_restored restored; /* only the kinds of its notes are valid */
    struct model_content content;
};

/* Restores on a volume without a limit. With `database`, the result is copied there. */
struct error *archive_world_restore(struct archive_world *world, const char *directories,
                                    struct archive_target target, struct archive_result *result,
                                    struct buf *database) __attribute__((warn_unused_result));
/* Unmounts the volume of this writer's directory, or mounts it again. Open files stay usable, as after `umount -l`. */
void archive_writer_toggle_mount(struct archive_writer *writer);
void archive_world_set_capacity(struct archive_world *world, uint64_t capacity);

#endif
