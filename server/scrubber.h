/* scrubber: keeps rereading the member's files from the device, at --scrub-rate, so that damage is found
 * while the other members still have the lost data. A pass reads the database, and then the part of the WAL
 * that a restart needs. The scrubber runs on the control loop, and reads on libuv's pool. */
#ifndef SERVER_SCRUBBER_H
#define SERVER_SCRUBBER_H

#include <stdbool.h>

struct scrubber;
struct server;
struct wal;

/* Returns NULL if scrubbing is off. The scrubber lives in the server's arena. */
struct scrubber *scrubber_start(struct server *server, struct wal *wal) __attribute__((warn_unused_result));
/* Runs the loop until the current step has ended. Call it before the engine stops. Accepts NULL. */
void scrubber_stop(struct scrubber *scrubber);
/* Whether the scrub has found the WAL damaged, so that new entries go to a new segment. Accepts NULL. Any thread. */
bool scrubber_renews_log(const struct scrubber *scrubber);

#endif
