/* log_clock: parses the timestamps in a log. Many formats lack a time zone or a year, so a clock for each file
 * infers them from other lines, from the frame (the prefix that the journal or a container runtime adds), or from
 * the file's modification time. */
#ifndef TOOLS_LOGS_LOG_CLOCK_H
#define TOOLS_LOGS_LOG_CLOCK_H

#include "tools/logs/log_line.h"

enum log_stamp_form {
    LOG_STAMP_NONE,
    LOG_STAMP_ISO,    /* 2026-01-02T03:04:05.678+01:00, 2026-01-02 03:04:05 CET */
    LOG_STAMP_GO,     /* 2026/01/02 03:04:05 */
    LOG_STAMP_SYSLOG, /* Jan  2 03:04:05, also in other languages, or followed by the year */
    LOG_STAMP_KLOG,   /* 0102 03:04:05.678901 */
    LOG_STAMP_EPOCH,  /* 1767323045.678, 1.767323045678e+09, or milli-, micro- or nanoseconds */
};

/* A timestamp as the log has it, possibly incomplete. */
struct log_stamp {
    enum log_stamp_form form;
    int year, month, day; /* 0: the year or month is not known */
    bool has_zone, has_fraction;
    int64_t time;   /* nanoseconds since the start of that day */
    int64_t offset; /* nanoseconds east of UTC */
};

/* Parses a timestamp at the start of `text` and returns its end. On failure, returns NULL and leaves `stamp` alone. */
const char *log_stamp_read(const char *text, struct log_stamp *stamp);

struct log_zone {
    bool is_known;
    int64_t offset;
};

/* What is known about the year and zones of one file. Zero it, and set `modified` to the file's time. */
struct log_clock {
    int64_t modified;
    /* wall time of a nearby line, from which a missing year or month is inferred; 0 if none */
    int64_t recent;
    bool knows_year;
    struct log_zone own, frame;
    /* caches the local zone's UTC offset for the quarter of an hour with this number */
    int64_t local_quarter, local_offset;
};

/* Sets the line's wall, lacks_zone and lacks_year from the timestamps of the record (`own`) and of its frame. Leaves
 * these fields unchanged if both timestamps are missing. */
void log_clock_resolve(struct log_clock *clock, const struct log_stamp *own, const struct log_stamp *frame,
                       struct log_line *line);
/* Fills in what `clock` does not know yet from `later`, a clock that has read further in the file. */
void log_clock_learn(struct log_clock *clock, const struct log_clock *later);

#endif
