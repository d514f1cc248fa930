/* debug_vars: serves /debug/vars in the format of Go's expvar: the command line, memory, and raft's state as in etcd.
 *
 * In addition to etcd's variables there is "raft.log", for programs that draw the log. It lists the last
 * entries with their terms and kinds of requests, without keys and values. The node thread reads this state.
 */
#ifndef SERVER_HTTP_DEBUG_VARS_H
#define SERVER_HTTP_DEBUG_VARS_H

#include "http/http.h"

/* The router's context must be a struct http_endpoints. */
extern const struct http_handler debug_vars_handler;

#endif
