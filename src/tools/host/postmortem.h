/* postmortem: what this host shows about a member that does not serve: the end of its log, the kernel's record of
 * processes that it has killed, its ports, its disk and its data directory. It concludes nothing. The result is the
 * HOST_ facts of tools/triage/facts/facts.def, as text, so that it can be recorded. Only the member's last run counts. */
#ifndef TOOLS_HOST_POSTMORTEM_H
#define TOOLS_HOST_POSTMORTEM_H

#include "base/buf.h"
#include "tools/host/host.h"
#include "tools/triage/collect/model.h"

/* A row of the model, copied, so that another thread can work on it. */
struct postmortem_subject {
    uint64_t serial, cluster_id;
    char endpoint[MODEL_TEXT], peer_url[MODEL_TEXT];
    char name[MODEL_TEXT]; /* if other members advertise the endpoint, too; otherwise "" */
    bool is_silent;        /* otherwise there is nothing to explain */
    bool is_refused;       /* nothing listens there */
    bool is_mute;          /* something does, but it has never answered as a member does */
    bool is_late;          /* what listens there says nothing at all */
    bool lacks_login;      /* it is silent only for this user */
    bool is_unstarted;     /* it is in the member list, and has never served */
    bool is_learner;       /* it may answer, and still refuse to list the members */
    bool is_guess;         /* it is an endpoint from the command line, and no member answers */
    bool is_found;         /* for the caller to set: that endpoint was taken from this host, some time ago */
};

struct postmortem_subject postmortem_subject_of(const struct model *model, const struct model_member *member);
/* Appends nothing if the host cannot tell more than the network. `obstacle` is the note of the host_access if
 * that was not complete, else NULL. It may take seconds. */
void postmortem_write(const struct host *host, const struct postmortem_subject *subject, const char *obstacle,
                      struct buf *out);
/* For examine_hooks: puts the accounts of all silent members, and the survey (survey.h), into the model. */
struct postmortem {
    struct host host; /* is scanned when that is first needed */
    bool is_scanned;
    const char *obstacle;
    uint64_t occasion; /* of the last survey */
    /* For the logs of members that answer, in all surveys together. 0: each survey may take seconds. */
    int64_t log_budget;
    int64_t log_spent;
};
int64_t postmortem_explain(void *context, struct model *model);

/* The member's settings, its process, disk and data directory, a line for each. */
void postmortem_describe(const struct host_member *member, struct buf *out);

#endif
