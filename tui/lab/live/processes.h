/* processes: the members of a cluster on this machine, as processes with data below one folder.
 *
 * Only these processes are found, so only they can be killed, stopped and started again. This needs Linux
 * (/proc). */
#ifndef TUI_LAB_LIVE_PROCESSES_H
#define TUI_LAB_LIVE_PROCESSES_H

#include "base/error.h"
#include "tui/lab/frame/frame.h"

#include <limits.h>
#include <sys/types.h>

enum { PROCESS_ARGUMENTS_MAX = 8192, PROCESS_TEXT = 256 };

struct process {
    pid_t pid;
    char name[LAB_TEXT];
    char client_url[PROCESS_TEXT];
    unsigned peer_port;            /* 0: the port is unknown */
    char data_directory[PATH_MAX]; /* absolute path */
    /* These fields are needed to restart the process. */
    char program[PATH_MAX], working_directory[PATH_MAX], log[PATH_MAX];
    char arguments[PROCESS_ARGUMENTS_MAX]; /* the command line, with a zero byte after each argument */
    size_t arguments_size;
};

/* Finds at most LAB_MEMBERS_MAX members, sorted by name. Fails if there are none. */
struct error *processes_find(const char *folder, struct process *processes, size_t *count)
    __attribute__((warn_unused_result));
/* Returns LAB_UP, LAB_FROZEN or LAB_DOWN. */
enum lab_life process_life(const struct process *process);
struct error *process_signal(const struct process *process, int number) __attribute__((warn_unused_result));
/* Restarts a member that is down. The new process ends when the calling process does. */
struct error *process_start(struct process *process) __attribute__((warn_unused_result));

#endif
