/* run_history: records the member's last few starts and how each run ended, so that a diagnosis can see crash loops.
 *
 * The file member/runs does not exist in etcd, and is used only for diagnosis: it may be missing or damaged, is not
 * synced, and errors are ignored. Its size is fixed, so that the end of a run can be noted on a full disk. The
 * first line is the format's version, 1. Each other line is a run, newest first:
 *
 *     START OOM_KILLS END ERROR
 *
 * START is in seconds since 1970. OOM_KILLS is how many processes the host's kernel had killed for memory by then.
 * END is the number of a Cetcdpb__Run__End; a run is "killed" until it records how it ended.
 */
#ifndef SERVER_CONDITIONS_RUN_HISTORY_H
#define SERVER_CONDITIONS_RUN_HISTORY_H

#include "base/arena.h"

#include "conditions.pb-c.h"

enum { RUNS_MAX = 8 };

struct run_history {
    char path[4096]; /* the path of member/runs; "" before run_history_begin */
    struct run {
        long long started, oom_kills;
        Cetcdpb__Run__End end;
        char error[200];
    } rows[RUNS_MAX]; /* newest first, so [0] is the current run */
    size_t count;
};

/* Loads the earlier runs from `folder`/runs, adds the current run and saves the file. */
void run_history_begin(struct run_history *runs, const char *folder, int64_t started, long long oom_kills);
/* Records how this run ends. `error` is NULL after an orderly stop. */
void run_history_end(const struct run_history *runs, const char *error);
/* Adds the earlier runs to the report. */
void run_history_report(const struct run_history *runs, Cetcdpb__Report *report, struct arena *arena);

#endif
