/* listening: compares the addresses on which a member listens with the one at which it is called. */
#ifndef TOOLS_TRIAGE_COLLECT_LISTENING_H
#define TOOLS_TRIAGE_COLLECT_LISTENING_H

#include "tools/triage/collect/model.h"

/* `listeners` are URLs, separated by commas. MODEL_NO: none of them takes a connection to `url`, unless something
 * forwards it. MODEL_NOT_KNOWN: there are none, or it depends on what a name resolves to. */
enum model_answer listening_at(const char *listeners, const char *url);
/* Whether both are addresses of the network, and name their host alike. */
bool listening_same_host(const char *a, const char *b);
bool listening_is_loopback(const char *url);

#endif
