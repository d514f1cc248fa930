/* failure: classifies the errors of requests to a member, by what the client knows about them. */
#ifndef TOOLS_TRIAGE_COLLECT_FAILURE_H
#define TOOLS_TRIAGE_COLLECT_FAILURE_H

#include "base/error.h"
#include "client/error.h"
#include "tools/triage/collect/model.h"

enum model_trouble failure_of_call(const struct client_error *error);
/* Classifies the error of a connection, or of a request to the member's HTTP server. */
enum model_trouble failure_of_kind(enum error_kind kind);
/* Whether there was no connection, so that every other request to that address fails as well. */
bool failure_is_of_connection(enum model_trouble trouble);
/* Whether the member answered, but refused this user. */
bool failure_is_refusal(enum model_trouble trouble);

/* Returns the text to display: why there was no connection, or else the server's message. */
const char *failure_words(const struct client_error *error);

#endif
