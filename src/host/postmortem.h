/* postmortem: why a member of this host does not serve, from the end of its log, the kernel's record of
 * processes that it has killed, its disk and its data directory.
 *
 * A cause is named only if the member's last run shows it. The result is text, so that it can be recorded and
 * packed as it is: a line "text: ...", then any of "evidence: ...", "cause: ..." and "advice: ...". */
#ifndef HOST_POSTMORTEM_H
#define HOST_POSTMORTEM_H

#include "base/buf.h"
#include "host/host.h"

/* An endpoint that does not answer. */
struct postmortem_subject {
    const char *endpoint, *peer_url; /* "": not known */
    bool is_refused;                 /* nothing listens there */
    const char *obstacle;            /* the note of a host_access for it that is not complete; or NULL */
};

/* Appends nothing if the host cannot tell more than the network. It may take seconds. */
void postmortem_write(const struct host *host, const struct postmortem_subject *subject, struct buf *out);
/* The member's settings, its process, disk and data directory, a line for each. */
void postmortem_write_facts(const struct host_member *member, struct buf *out);

#endif
