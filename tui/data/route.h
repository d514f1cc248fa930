/* route: chooses the endpoints that get the requests, watches and commands of the user.
 *
 * The route uses the endpoints that the user gave, because commands such as defrag act on every endpoint. If none
 * of them serves clients, one other member is used. A member of another cluster is never chosen. */
#ifndef TUI_DATA_ROUTE_H
#define TUI_DATA_ROUTE_H

#include "tools/triage/collect/model.h"

struct route {
    const char *endpoints[MODEL_MEMBERS_MAX]; /* borrowed until the model changes */
    size_t count;
    /* The first `serving` endpoints get requests. The others are listed only for `endpoint health` to report. */
    size_t serving;
    const char *refusal; /* why no endpoint may be used, or NULL */
};

struct route route_choose(const struct model *model);
/* Writes the first `count` endpoints as an option of etcdctl. */
void route_write(const struct route *route, size_t count, struct buf *out);

#endif
