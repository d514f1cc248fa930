/* inspection: one look at the cluster and at this host, with which diagnose and bundle both begin. */
#ifndef SHELL_COMMANDS_INSPECTION_H
#define SHELL_COMMANDS_INSPECTION_H

#include "shell/base/shell.h"
#include "tools/host/postmortem.h"
#include "tools/incident/incident.h"
#include "tools/triage/judge/examine.h"
#include "tools/triage/report/report.h"

struct inspection {
    struct postmortem postmortem; /* first, so that both hooks have one context */
    struct shell *shell;
    struct examination *examination;
    struct report_program program;
};

/* Returns a shell status. Only after SHELL_OK does it need inspection_close. */
int inspection_open(struct inspection *inspection, struct shell *shell, const struct invocation *line);
/* Takes up to ten seconds. Afterwards the host is scanned. */
void inspection_look(struct inspection *inspection);
void inspection_close(struct inspection *inspection);

/* Reads a flag such as --since, and leaves *time alone if it is empty. Returns a shell status. */
int inspection_time(struct shell *shell, const struct invocation *line, const char *flag, int64_t *time);

#endif
