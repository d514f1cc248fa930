/* inspection: the first step of `diagnose`, `bundle` and the commands that stop or remove a member. It connects,
 * observes the cluster for a few seconds, and scans this host for members. */
#ifndef SHELL_COMMANDS_INSPECTION_H
#define SHELL_COMMANDS_INSPECTION_H

#include "shell/base/shell.h"
#include "tools/host/postmortem.h"
#include "tools/incident/incident.h"
#include "tools/triage/judge/examine.h"
#include "tools/triage/judge/tolerance.h"
#include "tools/triage/report/report.h"

struct inspection {
    struct postmortem postmortem; /* must be first: hooks cast one context pointer to both structs */
    struct shell *shell;
    struct examination *examination;
    struct report_program program;
    int64_t begun; /* monotonic */
};

/* Returns the etcdctl command and connection options with which suggested commands begin. Passwords are left
 * out. */
struct report_program inspection_program(struct shell *shell, const struct invocation *line);
/* Returns an exit code. Call inspection_close only after SHELL_OK. */
int inspection_open(struct inspection *inspection, struct shell *shell, const struct invocation *line);
/* Observes the cluster for up to ten seconds, and scans this host. */
void inspection_observe(struct inspection *inspection);

/* Like inspection_open, for a command that is about to stop or remove a voter. It also tests the members' disks. */
int inspection_open_testing_disks(struct inspection *inspection, struct shell *shell,
                                  const struct invocation *line);
/* Returns the bit (facts_bit) of the member with this id; 0 if it is not known. Valid until the next poll. */
uint64_t inspection_member_bit(const struct inspection *inspection, uint64_t id);
/* Answers from what has been seen so far whether these members may be stopped. The answer is in the shell's arena. */
struct tolerance_answer inspection_may_stop(const struct inspection *inspection, uint64_t stopped);
/* Whether there is time to poll again for the result of a test, and the user has not interrupted. */
bool inspection_may_wait(const struct inspection *inspection);

void inspection_close(struct inspection *inspection);

#endif
