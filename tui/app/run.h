/* run: one command that etcdtop runs or has run, and the log of them. It is only data: app_command.c fills it in, and
 * the panel (run_panel.h), the pager and the commands view show it. It belongs to the loop's thread. */
#ifndef TUI_APP_RUN_H
#define TUI_APP_RUN_H

#include "shell/base/shell.h"
#include "tui/app/app.h"

enum {
    RUNS_MAX = 100,       /* in the log */
    RUNS_ACTIVE_MAX = 16, /* at the same time */
};

enum run_state {
    RUN_ACTIVE,
    RUN_DONE,
    RUN_CONFLICT, /* it was a transaction whose comparisons failed */
    RUN_FAILED,
    RUN_STOPPED,
    RUN_DECLINED, /* the user has not confirmed it */
};

struct run {
    uint64_t number;    /* counts from 1 */
    struct app_job job; /* it has a title. Its strings are in `arena` */
    struct arena *arena;
    struct view *view; /* that has started it; NULL after a change of the cluster or user */

    enum run_state state;
    enum run_state ends_as; /* RUN_STOPPED or RUN_DECLINED if the user has ended it; else RUN_ACTIVE */
    bool is_apart;          /* it has a session of its own, so other commands can run meanwhile */
    bool is_slow;           /* it has been working for more than a moment, so it gets the panel */
    bool has_asked;         /* it has put a question to the user */
    bool owns_page;         /* it was started for its page, so leaving that page stops it */
    bool borrows_page;      /* its page is open only to show what a question is about */

    /* In nanoseconds. The first two are 0 until the run is timed. */
    int64_t wall;    /* its start, since 1970 */
    int64_t started; /* on the monotonic clock */
    int64_t slow_at; /* 0: to be set when it is timed next */
    int64_t elapsed;

    struct buf bash;          /* what it has run, as a line for bash; empty: there is none */
    struct buf output;        /* the oldest lines are dropped if it grows large */
    size_t answered_at;       /* the size of the output when the user last answered a question */
    struct buf progress;      /* one line, or empty */
    struct shell_steps steps; /* their count is 0 if it has none. They are in `steps_arena` */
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
/* NULL if the log does not have it. */
struct run *run_log_find(const struct run_log *log, uint64_t number);
size_t run_log_count_active(const struct run_log *log);

void run_add_output(struct run *run, struct bytes text);
/* Drops the output and the line for bash, and the title if that was typed. */
void run_conceal(struct run *run);
/* Copies the steps. */
void run_set_steps(struct run *run, const struct shell_steps *steps);
/* The last `count` lines of the output, without the newline at their end. */
struct bytes run_last_lines(const struct run *run, size_t count);
/* "0:41", or "1:02:41". */
struct unit_text run_elapsed_text(const struct run *run);

#endif
