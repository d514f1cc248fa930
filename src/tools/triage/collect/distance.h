/* distance: measures how much of a call's time is network latency, from this program to a member and from
 * there to a quorum. That latency is added to every latency threshold (experience_limit), so that no member
 * is blamed merely for being far from its peers or from this program. */
#ifndef TOOLS_TRIAGE_COLLECT_DISTANCE_H
#define TOOLS_TRIAGE_COLLECT_DISTANCE_H

#include "tools/triage/collect/model.h"

/* A page of metrics takes up to this many round trips: the handshakes, and TCP's slow start. */
enum { DISTANCE_TRIPS_PER_PAGE = 8 };

/* Sets model.spacing, model.detour, and each member's experience.distance. Call it after model.leader has
 * been derived. */
void distance_derive(struct model *model);
/* Whether the operator expects this round trip, in seconds: the member is in --far-members, or its heartbeat was
 * raised to suit it. */
bool distance_is_intended(const struct model *model, const struct model_member *member, double round_trip);
/* Whether this round trip between two members is a fault, and not merely the distance between their sites. */
bool distance_is_excessive(const struct model *model, const struct model_member *a,
                           const struct model_member *b, double round_trip);

#endif
