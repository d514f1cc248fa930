/* log_events: selects the log records for the flight recorder, and converts them to its events. Numbers, ids and
 * times are always included, but text fields only if they are on a list, so a new field cannot leak a key, a value
 * or a password. Any thread. */
#ifndef SERVER_RECORDER_LOG_EVENTS_H
#define SERVER_RECORDER_LOG_EVENTS_H

#include "base/arena.h"
#include "base/log.h"

#include "flight.pb-c.h"

/* Whether to record this: true for warnings, errors, and milestones such as starts, elections and membership
 * changes. */
bool log_events_wants(const struct log_record *record);
/* Returns a hash that groups similar records for rate limiting. It ignores the numbers in the message, but separates
 * records that have a duration of a second or more. */
uint32_t log_events_topic(const struct log_record *record);
/* Converts a log record to an event in `arena`. `repeated` is the number of similar records that were
 * dropped; it is added as a field unless it is 0. */
Cetcdpb__FlightEvent *log_events_convert(const struct log_record *record, uint64_t repeated,
                                         struct arena *arena) __attribute__((returns_nonnull));

#endif
