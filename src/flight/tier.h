/* tier: a rotating series of flight recorder files, NAME-00000001 and so on. The oldest file is removed when the total
 * size would exceed a limit, never because of its age. Nothing is synced. One thread at a time may use a tier. */
#ifndef FLIGHT_TIER_H
#define FLIGHT_TIER_H

#include "flight/chunk.h"
#include "fs/fs.h"

#include "flight.pb-c.h"

enum { TIER_FILES_MAX = 64 };

struct tier {
    /* The caller sets these, and leaves the others zero. All are borrowed. */
    struct fs *fs;
    const char *folder, *name;
    uint64_t limit;     /* the most bytes in all files together */
    bool must_not_grow; /* each new file replaces an old one */

    struct tier_file {
        uint32_t number;
        uint64_t size;
        int64_t since, until; /* the time span of the records; unknown if `until` is 0 */
    } files[TIER_FILES_MAX];  /* the oldest first */
    size_t count;
    struct fs_file *newest; /* the file that is open for appending, or NULL */
};

typedef void tier_record_fn(void *context, const struct chunk_record *record);

/* Finds the files of earlier runs. The records of the newest few are passed to `visit`, which may be NULL. */
struct error *tier_open(struct tier *tier, tier_record_fn *visit, void *context)
    __attribute__((warn_unused_result));
void tier_close(struct tier *tier);
/* Whether the tier's oldest or newest file was deleted from outside. If so, reopen the tier. */
bool tier_has_lost_files(const struct tier *tier);
/* Appends encoded records. They must begin a new chunk in the first call, and in the first call after an
 * error. */
struct error *tier_append(struct tier *tier, struct bytes records) __attribute__((warn_unused_result));
/* Removes all files but the newest `count`. */
void tier_shrink(struct tier *tier, size_t count);

/*
 * Reads the first file, from file *number on, that may have chunks matching the request, and appends those chunks
 * to `out`. Sets *number to the next file to read, or to 0 at the end. `out` and *number are updated even after an
 * error.
 */
struct error *tier_read(struct tier *tier, const Cetcdpb__FlightReadRequest *request, uint32_t *number,
                        struct buf *out) __attribute__((warn_unused_result));

#endif
