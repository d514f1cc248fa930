/* postmortem: collects local evidence on why a member does not serve: the end of its log, the kernel's OOM kills,
 * its ports, its disk and its data directory. Only the member's last run counts. It draws no conclusions: the result
 * is the HOST_ facts of tools/triage/facts/facts.def, as text so that it can be recorded. */
#ifndef TOOLS_HOST_POSTMORTEM_H
#define TOOLS_HOST_POSTMORTEM_H

#include "base/buf.h"
#include "tools/host/host.h"
#include "tools/triage/collect/model.h"

/* A copy of what the model knows about one member, so that another thread can work on it. */
struct postmortem_subject {
    uint64_t serial, cluster_id;
    char endpoint[MODEL_TEXT], peer_url[MODEL_TEXT];
    char name[MODEL_TEXT]; /* set only if other members advertise the same endpoint */
    bool is_silent;        /* the member does not answer, so it needs a postmortem */
    bool is_refused;       /* nothing listens at the endpoint */
    bool is_mute;          /* something listens, but has never answered like a member */
    bool is_late;          /* requests to the endpoint time out */
    bool lacks_login;      /* the member is up, but refuses this user */
    bool is_unstarted;     /* the member is listed, but has never served */
    bool is_learner;       /* a learner may answer, yet refuse to list the members */
    bool is_guess;         /* the endpoint is from the command line, and no member answers */
    bool is_found;         /* set by the caller: host_choose found the endpoint earlier */
};

struct postmortem_subject postmortem_subject_of(const struct model *model, const struct model_member *member);
/* Appends the facts about a member that does not answer. Appends nothing if the host shows no more than a
 * remote client can see. `obstacle` says why no way to connect to a local member was found
 * (host_access.note), or is NULL. This may take seconds. */
void postmortem_write(const struct host *host, const struct postmortem_subject *subject, const char *obstacle,
                      struct buf *out);
/* The context of postmortem_explain, a hook for examine_look. The hook adds the postmortems of all silent members,
 * and the survey (survey.h), to the model. */
struct postmortem {
    struct host host; /* scanned on first use */
    bool is_scanned;
    const char *obstacle;
    uint64_t fingerprint; /* survey_fingerprint at the last survey */
    /* The time that all surveys together may spend on the logs of answering members. With 0, each may take seconds. */
    int64_t log_budget;
    int64_t log_spent;
};
int64_t postmortem_explain(void *context, struct model *model);

/* Appends the member's settings, its process, disk and data directory, a line for each. */
void postmortem_describe(const struct host_member *member, struct buf *out);

#endif
