/* profiles: /debug/pprof/. Go's profiles describe Go's runtime, which this program does not have. A request
 * for one explains how to get the same information. Similar data is available as text: allocator statistics,
 * threads with their CPU times, queue lengths, and build information. Loop thread. */
#ifndef SERVER_HTTP_PROFILES_H
#define SERVER_HTTP_PROFILES_H

#include "http/http.h"

struct buf;

/* The handler for the prefix "/debug/pprof/". The router's context must be a struct http_endpoints; if its
 * enable_pprof is not set, the handler responds with 404. */
extern const struct http_handler profiles_handler;

/* Appends the words of the command line, each followed by a zero byte. Secrets and names are masked. */
void profiles_command_line(struct buf *words);

#endif
