/* links: who reaches whom. Our members report each of their connections; of etcd itself, only the metrics are
 * known, which show a cut after some seconds, and neither losses nor errors. */
#ifndef TOOLS_TRIAGE_COLLECT_LINKS_H
#define TOOLS_TRIAGE_COLLECT_LINKS_H

#include "tools/triage/collect/model.h"

enum { LINKS_WATCH_SECONDS = 5 }; /* until a cut between two followers of etcd itself shows */

enum link_state {
    LINK_UNKNOWN,
    LINK_WHOLE,
    LINK_SLOW,    /* a round trip takes about as long as a good read may */
    LINK_LOSSY,   /* many packets are lost, or the connections keep breaking */
    LINK_ONE_WAY, /* it cannot connect to the other member, but hears it */
    LINK_CUT,
};

struct link {
    enum link_state state;
    double round_trip; /* seconds; NAN: unknown */
    double loss;       /* fraction of packets; NAN: unknown */
    size_t breaks;     /* of established connections, in the last half minute */
    /* Packets get no answer from the other's host. If they do while the other is silent, its process is
     * the reason, and not the network. */
    enum model_answer host_is_silent;
    const char *error; /* why it cannot connect; "": none is known. Valid until the model changes */
    const char *proxy; /* through which it tries; "": none. Likewise */
};

/* The link as `from` sees it. */
struct link link_of(const struct model *model, const struct model_member *from,
                    const struct model_member *to);
/* Whether `to` has received messages from the other between its last two pages of metrics. */
bool link_has_traffic(const struct model_member *from, const struct model_member *to);
/* Whether messages pass, however badly. */
bool link_carries(enum link_state state);
/* One or two words. */
const char *link_state_name(enum link_state state);

#endif
