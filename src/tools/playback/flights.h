/* flights: holds the flight recordings of any number of members, read from files or from the members themselves
 * (fetch.h). Events come out as lines of a log, and playback.h turns the samples into the ordinary model.
 *
 * The same record may be added any number of times, and in any order. Times are nanoseconds since 1970. Safe with
 * any input. One thread at a time.
 */
#ifndef TOOLS_PLAYBACK_FLIGHTS_H
#define TOOLS_PLAYBACK_FLIGHTS_H

#include "base/buf.h"
#include "base/error.h"

struct flights;
struct log_sink;

/* A period in which a member ran, and for which there are samples. */
struct flight_span {
    int64_t since, until;
};

/* A member that has a recording. Valid until more is added to the flights. */
struct flight_member {
    uint64_t id, cluster_id;
    const char *name;                /* printable */
    const struct flight_span *spans; /* the oldest first; a restart begins a new one */
    size_t span_count;
};

struct flights *flights_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* NULL is allowed. */
void flights_free(struct flights *flights);

/* Whether a file with these first bytes is a recording, of any version. It needs 16 bytes. */
bool flight_is_file(struct bytes head);
/* Adds a copy of a recorder's file. The intact part is added even on an error. The error names the file and the
 * position, and is ERROR_CORRUPT for damage or ERROR_INVALID for a newer format. */
struct error *flights_add_file(struct flights *flights, const char *name, struct bytes content)
    __attribute__((warn_unused_result));
/* Adds all recorder files of a data directory, whether its member runs or not. ERROR_NOT_FOUND if there are none. */
struct error *flights_add_directory(struct flights *flights, const char *data_directory)
    __attribute__((warn_unused_result));

size_t flights_count(const struct flights *flights);
const struct flight_member *flights_member(struct flights *flights, size_t index)
    __attribute__((returns_nonnull));
/* Returns the time from the first sample of any member to the last; all zeros if there are none. */
struct flight_span flights_span(struct flights *flights);
/* Appends all that is known of one member, as one file for flights_add_file. */
void flights_export(struct flights *flights, size_t index, struct buf *out);

/* Calls on_line for each event, member by member, oldest first. The line's `file` is "recorder of NAME", and its
 * fields include local-member-id. The field "repeated" counts the repetitions omitted before the event. */
void flights_emit_events(struct flights *flights, int64_t since, int64_t until, const struct log_sink *sink);

#endif
