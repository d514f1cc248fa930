/* failure: classifies the errors of requests to a member, by what the client knows about them. */
#ifndef TRIAGE_FAILURE_H
#define TRIAGE_FAILURE_H

#include "base/error.h"
#include "client/error.h"
#include "triage/model.h"

enum model_trouble failure_of_call(const struct client_error *error);
/* For requests to the member's HTTP server. */
enum model_trouble failure_of_request(const struct error *error);
/* For recordings of the first releases, which contain only the text. */
enum model_trouble failure_of_words(const char *text);
/* Whether there was no connection, so that every other request to that address fails as well. */
bool failure_is_of_connection(enum model_trouble trouble);

/* The text for people: why there was no connection, else the server's message. */
const char *failure_words(const struct client_error *error);

/* A member's words when a peer URL answers HTTP, but takes no stream. */
#define FAILURE_PEER_STATUS "answered with status"
/* And when another member has not called it since its start. */
#define FAILURE_PEER_NEVER "it has not connected"

/* The collector's words for what it has found at a port. */
#define FAILURE_HTTP_STATUS       "HTTP status"
#define FAILURE_WAITS             "it runs, and waits for a quorum"
#define FAILURE_LACKS_TLS         "the port does not speak TLS"
#define FAILURE_WANTS_TLS         "the port wants TLS"
#define FAILURE_WANTS_CERTIFICATE FAILURE_WANTS_TLS " and a client certificate"

#endif
