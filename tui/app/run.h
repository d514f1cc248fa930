/* run: one command that etcdtop runs or has run, and the log of them. It is only data: app_command.c fills it in, and
 * the panel (run_panel.h), the pager and the commands view show it. It belongs to the loop's thread. */
#ifndef TUI_APP_RUN_H
#define TUI_APP_RUN_H

#include "shell/base/shell.h"
#include "tui/app/app.h"

enum {
    RUNS_MAX = 100,       /* the most runs that the log keeps */
    RUNS_ACTIVE_MAX = 16, /* the most commands that may run at the same time */
};

enum run_state {
    RUN_ACTIVE,
    RUN_DONE,
    RUN_CONFLICT, /* a transaction whose comparisons failed */
    RUN_FAILED,
    RUN_STOPPED,
    RUN_DECLINED, /* the user has not confirmed it */
};

struct run {
    uint64_t number;    /* counts from 1 */
    struct app_job job; /* a copy of the job, always with a title. Its strings are in `arena` */
    struct arena *arena;
    struct view *view; /* the view that started the run; NULL after a change of the cluster or user */

    enum run_state state;
    enum run_state ends_as; /* RUN_STOPPED or RUN_DECLINED if the user has ended it; else RUN_ACTIVE */
    bool is_apart;          /* the run has its own session, so other commands can run meanwhile */
    bool is_slow;           /* the run has taken long enough to be shown in the panel */
    bool has_asked;         /* the run has asked the user a question */
    bool owns_page; /* the run was started to show its output in the pager, so leaving the pager stops it */
    bool borrows_page; /* the pager is open only to show what a question is about */

    /* Times in nanoseconds. `wall` and `started` are 0 until app_time_runs first sees the run. */
    int64_t wall;    /* start time, since 1970 */
    int64_t started; /* start time on the monotonic clock */
    int64_t slow_at; /* when is_slow becomes true; 0: the next app_time_runs sets it */
    int64_t elapsed;

    struct buf bash;          /* the equivalent command line for bash; may be empty */
    struct buf output;        /* the oldest lines are dropped if it grows large */
    size_t answered_at;       /* the size of the output when the user last answered a question */
    struct buf progress;      /* one line, or empty */
    struct shell_steps steps; /* the command's steps, if it reports any; their texts are in `steps_arena` */
    struct arena *steps_arena;
};

/* A zeroed log is empty. */
struct run_log {
    struct run *items[RUNS_MAX]; /* the oldest first */
    size_t count;
    uint64_t last_number;
};

void run_log_deinit(struct run_log *log);
/* Adds an active run with a copy of the job. To make room, it drops the oldest run that has ended, and shortens the
 * output of older ones. */
struct run *run_log_add(struct run_log *log, const struct app_job *job) __attribute__((returns_nonnull));
/* Returns the run with this number, or NULL if the log does not have it. */
struct run *run_log_find(const struct run_log *log, uint64_t number);
size_t run_log_count_active(const struct run_log *log);

void run_add_output(struct run *run, struct bytes text);
/* Removes what may reveal a secret: the output, the line for bash, and the title of a typed command. */
void run_conceal(struct run *run);
/* Copies the steps. */
void run_set_steps(struct run *run, const struct shell_steps *steps);
/* The last `count` lines of the output, without the newline at their end. */
struct bytes run_last_lines(const struct run *run, size_t count);
/* "0:41", or "1:02:41". */
struct unit_text run_elapsed_text(const struct run *run);

#endif
