/* clients: the heaviest clients of the cluster, from the accounts that our members keep. */
#ifndef TOOLS_TRIAGE_COLLECT_CLIENTS_H
#define TOOLS_TRIAGE_COLLECT_CLIENTS_H

#include "base/arena.h"

#include "clients.pb-c.h"

enum { CLIENTS_ASKED = 16 }; /* of each member, in each round */

struct model;
struct model_member;

/* The sums over the members that have answered (accounting/summary.h); NULL: none has. */
struct model_clients {
    const Cetcdpb__ClientListResponse *now, *before; /* at the last two refreshes */
    struct arena *now_arena, *before_arena;
    const Cetcdpb__Client *most_connected; /* in `now`; NULL: none has many connections */
    uint8_t gains; /* bit i: i refreshes ago it had more than before; all are cleared when it has fewer */
};

void clients_apply(struct model *model, uint64_t serial, const Cetcdpb__ClientListResponse *response,
                   int64_t now);
/* Bytes per second; 0 if the member does not tell. */
double clients_sent_to_dashboards(const struct model_member *member);
/* For model_derive. */
void clients_derive(struct model *model);

#endif
