/* survey: what this host shows about the cluster's members on it, whether they answer or not: their installer, all
 * certificates, the last minute of their logs, and what the peers in their configuration say. Strangers' members are left
 * out. The result is the text of tools/triage/collect/host_account.h, so that it can be recorded. */
#ifndef TOOLS_HOST_SURVEY_H
#define TOOLS_HOST_SURVEY_H

#include "tools/host/postmortem.h"

/* Changes when the model has learnt something that calls for a new survey. 0: it is too early for one. */
uint64_t survey_occasion(const struct model *model);

/* Times are nanoseconds. */
struct survey_terms {
    /* For each of two attempts to ask peers: if the member is silent, if it lists only itself, and if it lists others. */
    int64_t timeout_if_silent, timeout_if_alone, timeout_in_cluster;
    int64_t log_budget; /* for the logs of members that answer; the survey subtracts what it uses */
    enum model_login login;
};

struct survey_terms survey_terms_of(const struct model *model);

/* `subjects` are all rows of the model. It may take seconds, and may connect to the peers. It shows them the member's
 * certificates, but sends no password or token. If there is one, it passes on only endpoints that TLS vouches for. */
void survey_write(struct host *host, const struct postmortem_subject *subjects, size_t count,
                  struct survey_terms *terms, struct buf *out);

#endif
