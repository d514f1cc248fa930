/* postmortem: why a member of this host does not serve, from the end of its log, the kernel's record of
 * processes that it has killed, its disk and its data directory.
 *
 * A cause is named only if the member's last run shows it. The result is text, so that it can be recorded and
 * packed as it is: a line "text: ...", then any of "evidence: ...", "cause: ...", "advice: ...",
 * "check: ...", "brief: ..." and "state: ...", for the fields of a finding with these names. */
#ifndef HOST_POSTMORTEM_H
#define HOST_POSTMORTEM_H

#include "base/buf.h"
#include "host/host.h"
#include "triage/model.h"

/* A row of the model, copied, so that another thread can work on it. */
struct postmortem_subject {
    uint64_t serial;
    char endpoint[MODEL_TEXT], peer_url[MODEL_TEXT];
    char name[MODEL_TEXT]; /* if other members advertise the endpoint, too; otherwise "" */
    bool is_silent;        /* otherwise there is nothing to explain */
    bool is_refused;       /* nothing listens there */
    bool is_mute;          /* something does, but it has never answered as a member does */
    bool is_unreachable;   /* no connection comes about, and none is refused */
    bool lacks_witness;    /* no member answers, and the error tells no cause */
    bool is_late;          /* what listens there says nothing at all */
    bool may_wait;         /* no member answers, and this one may be waiting for the others after its start */
    bool is_unstarted;     /* it is in the member list, and has never served */
    bool is_guess;         /* it is an endpoint from the command line, and no member answers */
    bool is_found;         /* for the caller to set: that endpoint was taken from this host, some time ago */
};

struct postmortem_subject postmortem_subject_of(const struct model *model, const struct model_member *member);
/* Appends nothing if the host cannot tell more than the network. `obstacle` is the note of the host_access if
 * that was not complete, else NULL. It may take seconds. */
void postmortem_write(const struct host *host, const struct postmortem_subject *subject, const char *obstacle,
                      struct buf *out);
/* For examine_set_explainer: puts the accounts of all silent members into the model. */
struct postmortem {
    struct host host; /* is scanned when that is first needed */
    bool is_scanned;
    const char *obstacle;
};
void postmortem_explain(void *context, struct model *model);

/* The member's settings, its process, disk and data directory, a line for each. */
void postmortem_write_facts(const struct host_member *member, struct buf *out);

#endif
