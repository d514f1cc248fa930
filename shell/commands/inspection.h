/* inspection: the first step of `diagnose` and `bundle`. It connects, observes the cluster for a few seconds, and
 * scans this host for members. */
#ifndef SHELL_COMMANDS_INSPECTION_H
#define SHELL_COMMANDS_INSPECTION_H

#include "shell/base/shell.h"
#include "tools/host/postmortem.h"
#include "tools/incident/incident.h"
#include "tools/triage/judge/examine.h"
#include "tools/triage/report/report.h"

struct inspection {
    struct postmortem postmortem; /* must be first: hooks cast one context pointer to both structs */
    struct shell *shell;
    struct examination *examination;
    struct report_program program;
};

/* Returns the etcdctl command and connection options with which suggested commands begin. Passwords are left
 * out. */
struct report_program inspection_program(struct shell *shell, const struct invocation *line);
/* Returns an exit code. Call inspection_close only after SHELL_OK. */
int inspection_open(struct inspection *inspection, struct shell *shell, const struct invocation *line);
/* Observes the cluster for up to ten seconds, and scans this host. */
void inspection_observe(struct inspection *inspection);
void inspection_close(struct inspection *inspection);

#endif
