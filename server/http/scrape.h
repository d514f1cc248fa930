/* scrape: answers GET /metrics in the format and encoding that the client prefers. */
#ifndef SERVER_HTTP_SCRAPE_H
#define SERVER_HTTP_SCRAPE_H

#include "http/http.h"
#include "server/http/metrics.h"

void scrape_serve(struct http_exchange *exchange, struct metrics_sources *sources);

#endif
