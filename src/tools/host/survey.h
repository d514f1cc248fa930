/* survey: checks the installation of the cluster's members on this host, whether they answer or not: their
 * installer, all certificates, the last minutes of their logs, and what their configured peers say. Untrusted members
 * are left out. The result is text in the format of tools/triage/collect/host_report.h, so that it can be recorded. */
#ifndef TOOLS_HOST_SURVEY_H
#define TOOLS_HOST_SURVEY_H

#include "tools/host/postmortem.h"

/* Returns a hash of the model's members and of whether each answers; when it changes, a new survey is due.
 * Returns 0 while it is too early for a survey. */
uint64_t survey_fingerprint(const struct model *model);

/* The limits of a survey. Times are nanoseconds. */
struct survey_options {
    /* The timeout for each of the two attempts to ask the peers. Which field applies depends on whether the local
     * member is silent, lists only itself, or lists other members. */
    int64_t timeout_if_silent, timeout_if_alone, timeout_in_cluster;
    int64_t log_budget; /* time left for the logs of answering members; the survey reduces it */
    enum model_login login;
};

struct survey_options survey_options_of(const struct model *model);

/* Runs the survey. `subjects` are all members of the model. It may take seconds, and may connect to the peers, with
 * the member's certificates but without a password or token. If the user logs in with a password or token, only
 * endpoints that TLS has verified are reported. */
void survey_write(struct host *host, const struct postmortem_subject *subjects, size_t count,
                  struct survey_options *options, struct buf *out);

#endif
