/* recorder_data: holds the flight recordings of any number of members, read from files or from the members themselves
 * (fetch.h). Events come out as lines of a log, and playback.h turns the samples into the ordinary model.
 *
 * The same record may be added any number of times, and in any order. Times are nanoseconds since 1970. Safe with
 * any input. One thread at a time.
 */
#ifndef TOOLS_PLAYBACK_RECORDER_DATA_H
#define TOOLS_PLAYBACK_RECORDER_DATA_H

#include "base/buf.h"
#include "base/error.h"
#include "tools/triage/time_span.h"

struct recorder_data;
struct log_sink;

/* A member that has a recording. Valid until another file is added. */
struct flight_member {
    uint64_t id, cluster_id;
    const char *name;         /* escaped, so it is safe to print */
    const struct span *spans; /* the periods with samples, oldest first; a restart begins a new one */
    size_t span_count;
};

struct recorder_data *recorder_data_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* Frees the recordings. `recorders` may be NULL. */
void recorder_data_free(struct recorder_data *recorders);

/* Adds a copy of a recorder's file. The intact part is added even on an error. The error names the file and the
 * position, and is ERROR_CORRUPT for damage or ERROR_INVALID for a newer format. */
struct error *recorder_data_add_file(struct recorder_data *recorders, const char *name, struct bytes content)
    __attribute__((warn_unused_result));

/* Returns the number of members that have a recording. */
size_t recorder_data_count(const struct recorder_data *recorders);
const struct flight_member *recorder_data_member(struct recorder_data *recorders, size_t index)
    __attribute__((returns_nonnull));
/* Returns the time from the first sample of any member to the last; all zeros if there are none. */
struct span recorder_data_span(struct recorder_data *recorders);
/* Appends all that is known of one member, as one file for recorder_data_add_file. */
void recorder_data_export(struct recorder_data *recorders, size_t index, struct buf *out);

/* Calls on_line for each event, member by member, oldest first. The line's `file` is "recorder of NAME", and its
 * fields include local-member-id. The field "repeated" counts the repetitions omitted before the event. */
void recorder_data_emit_events(struct recorder_data *recorders, const struct log_sink *sink);

#endif
