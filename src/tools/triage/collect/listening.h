/* listening: checks whether a member listens on the address at which others try to reach it. It only compares the
 * URLs as text, and resolves no names. */
#ifndef TOOLS_TRIAGE_COLLECT_LISTENING_H
#define TOOLS_TRIAGE_COLLECT_LISTENING_H

#include "tools/triage/collect/model.h"

/* Whether one of the comma-separated `listeners` accepts connections to `url`, without forwarding. Returns
 * MODEL_NOT_KNOWN if the list is empty, or if the answer depends on what a name resolves to. */
enum model_answer listening_at(const char *listeners, const char *url);
/* Whether both URLs are network addresses with the same host name. */
bool listening_same_host(const char *a, const char *b);
bool listening_is_loopback(const char *url);

#endif
