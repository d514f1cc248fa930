/* links: derives the state of the network link between two members. A cetcd member reports on each of its
 * connections. The original etcd offers only metrics, which show a cut after some seconds, but no losses or errors. */
#ifndef TOOLS_TRIAGE_COLLECT_LINKS_H
#define TOOLS_TRIAGE_COLLECT_LINKS_H

#include "tools/triage/collect/model.h"

enum { LINKS_WATCH_SECONDS = 5 }; /* how long a cut between two etcd followers takes to show */

enum link_state {
    LINK_UNKNOWN,
    LINK_WHOLE,
    LINK_SLOW,    /* a round trip takes longer than distance explains (distance.h) */
    LINK_LOSSY,   /* many packets are lost, or the connections keep breaking */
    LINK_ONE_WAY, /* the member cannot connect to its peer, but hears from it */
    LINK_CUT,
};

struct link {
    enum link_state state;
    double round_trip; /* seconds; NAN: unknown */
    double loss;       /* fraction of packets; NAN: unknown */
    size_t breaks;     /* established connections that broke in the last half minute */
    /* Whether packets go unacknowledged by the peer's host. If the host acknowledges them while the peer is silent,
     * the peer's process is at fault and not the network. */
    enum model_answer host_is_silent;
    const char *error; /* why connecting fails, or ""; valid until the model changes */
    const char *proxy; /* the proxy that is used, or ""; valid until the model changes */
};

/* The link as `from` sees it. */
struct link link_of(const struct model *model, const struct model_member *from,
                    const struct model_member *to);
/* Whether `to` has received messages from `from` between its last two scrapes. */
bool link_has_traffic(const struct model_member *from, const struct model_member *to);
/* Whether a follower keeps answering the leader, while none of the leader's new entries reach it. */
bool link_withholds_entries(const struct model *model, const struct model_member *follower);
/* Whether a cut between this original etcd and another follower cannot be ruled out before LINKS_WATCH_SECONDS. */
bool links_need_watching(const struct model *model, const struct model_member *member);
/* Whether that watch has shown too few keepalives. The link stays LINK_UNKNOWN until etcd's probes confirm a cut. */
bool links_lack_keepalives(const struct model *model, const struct model_member *member);
/* Returns the monotonic time at which a further scrape can rule out such cuts early; 0 if none is needed. */
int64_t links_best_look(const struct model *model);
/* Whether messages pass, however badly. */
bool link_carries(enum link_state state);
/* Returns the state's name for display, such as "one-way". */
const char *link_state_name(enum link_state state);
/* Whether an original etcd keeps its connections alive, but finishes no sync and sends nobody a Raft message. */
bool link_may_be_stalled(const struct model *model, const struct model_member *member);

#endif
