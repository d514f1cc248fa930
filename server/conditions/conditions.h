/* conditions: collects this member's current problems into a report (proto/conditions.proto), and stores the latest
 * reports of the other members. `etcdctl diagnose` and etcdtop fetch these reports, so they need no access to logs.
 *
 * A condition is a logged warning or error with its recent occurrences; warnings.def exempts some messages. The
 * rest of a report is measured by server/self_monitor.c and server/peer/peer_conditions.c. All tables have a size
 * limit. A process has one set of conditions, as it has one log. Any thread.
 */
#ifndef SERVER_CONDITIONS_CONDITIONS_H
#define SERVER_CONDITIONS_CONDITIONS_H

#include "base/arena.h"
#include "base/log.h"

#include "conditions.pb-c.h"

struct tcp_counters;

enum {
    /* the table's size; a new condition replaces the one that has been quiet for longest */
    CONDITIONS_MAX = 32,
    CONDITIONS_RECENT_MAX = 16,    /* occurrences that are stored for each condition */
    CONDITIONS_REPORT_MAX = 65536, /* the most bytes in an encoded report */
};

/* Returns a logger that wraps `log` and records warnings and errors as conditions, even those that the level
 * of `log` filters out. */
const struct logger *conditions_open(const struct logger *log) __attribute__((returns_nonnull));
/* A logger that records conditions but writes nothing to the log. Use it for problems with the log itself. */
extern const struct logger conditions_unlogged;
/* Clears all conditions and reports. The logger from conditions_open stays usable. */
void conditions_close(void);

/* Records that the process was not scheduled during the last `took` nanoseconds. */
void conditions_add_stall(int64_t took);
/* Records that the log was synced since the last call, which took `took` nanoseconds on average. */
void conditions_add_syncs(int64_t took);
/* Records a slow client read or write that has just ended after `took` nanoseconds. */
void conditions_add_slow_call(int64_t took);
/* Records the change in the TCP counters of a connection from the client at `host`. */
void conditions_add_client_packets(struct bytes host, const struct tcp_counters *before,
                                   const struct tcp_counters *after);
/* Records that a client's call was refused. `method` and `error` must be static strings. */
void conditions_add_refusal(const char *method, unsigned code, const char *error);
/* Records that an HTTP request was refused before it became a gRPC call. `why` must be a static string. */
void conditions_add_http_refusal(const char *why);
/* Stores a copy of the measurements from server/self_monitor.c, which form the base of each report. */
void conditions_set_measurements(const Cetcdpb__Report *measurements);
/* Stores a copy of the state of the links to other members. `listeners` lists the peer URLs of the members that
 * accept reports, separated by commas. */
void conditions_set_links(Cetcdpb__Link **links, size_t count, const char *listeners);
/* Sets Report.is_fenced. */
void conditions_set_fenced(bool is_fenced);
/* Asks this member to test its links with new connections. Later reports have the results. */
void conditions_request_handshakes(void);
/* Whether conditions_request_handshakes was called since the last call of this function. */
bool conditions_take_handshake_request(void);
/* Sets the fatal error with which this member ends, for its final report. "" clears it. */
void conditions_set_fatal_error(const char *error);
/* Stores a copy of another member's report, in place of its previous one. */
void conditions_store_peer_report(const Cetcdpb__Report *report);

/* Returns this member's report, allocated in `arena`. */
Cetcdpb__Report *conditions_report(struct arena *arena) __attribute__((returns_nonnull));
/* Returns a copy of another member's latest report in `arena`, or NULL if none has arrived. */
Cetcdpb__Report *conditions_peer_report(uint64_t member_id, struct arena *arena);
/* Returns the comma-separated peer URLs of the members that accept reports, allocated in `arena`. */
const char *conditions_listeners(struct arena *arena) __attribute__((returns_nonnull));

/* Whether another member seems to be in trouble: its report is overdue, or says that the member is not
 * serving or that its disk hangs. */
bool conditions_peer_has_trouble(uint64_t member_id);
/* Whether this member has lost its users: it runs without its database, and so would treat every caller as an
 * administrator, while another member reports that authentication is enabled. */
bool conditions_has_lost_users(void);

/* Converts a duration for a field of a report, clamped to the field's range. */
uint32_t conditions_milliseconds(int64_t nanoseconds);

#endif
