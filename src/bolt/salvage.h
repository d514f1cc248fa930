/* salvage: reads what can be read of a damaged bolt file.
 *
 * bolt.h stops at the first fault. These functions go on, and say where something is missing. They work on the
 * bytes of the file, to which all returned keys and values point. A value directly follows its key.
 *
 * Pages are never changed in place, so a file holds more than its newest state: the state of the other meta
 * page, and free pages with rows of still older ones.
 */
#ifndef BOLT_SALVAGE_H
#define BOLT_SALVAGE_H

#include "base/bytes.h"

/* The root of one committed state of the file, as a meta page describes it. */
struct bolt_salvage_root {
    uint64_t page;
    bool has_checksum;
    uint32_t checksum; /* the checksum of all rows in this state */
};

struct bolt_salvage {
    struct bytes file;
    uint32_t page_size; /* guessed if there is no valid meta page */
    /* The roots that the valid meta pages name. The first is the one that bolt_open would use. */
    struct bolt_salvage_root roots[2];
    size_t root_count;
    const char *refusal; /* why bolt_open would fail even if all rows are right, or NULL; static */
};

void bolt_salvage_init(struct bolt_salvage *salvage, struct bytes file);

/* The callbacks of a walk or scan. Their argument `bucket` is the name of a top-level bucket. It is empty for
 * the list of buckets itself, and where it is unknown. Nested buckets are left out. */
struct bolt_salvage_visitor {
    void (*row)(void *context, struct bytes bucket, struct bytes key, struct bytes value);
    /* Reports damage. Rows may be missing after the last row that was visited. */
    void (*fault)(void *context, struct bytes bucket, const char *reason);
    /* Returns whether to walk this bucket. A skipped bucket's rows do not count for the checksum. */
    bool (*bucket)(void *context, struct bytes bucket);
    void *context;
};

/* Visits the rows of the tree under page `root`, in order. Returns their checksum. */
uint32_t bolt_salvage_walk(const struct bolt_salvage *salvage, uint64_t root,
                           const struct bolt_salvage_visitor *visitor);
/* Calls visitor->row for the rows of every page that looks like a leaf, even a free page. Calls `root` for each leaf
 * that lists buckets, so that a state can be walked without its meta page. */
void bolt_salvage_scan(const struct bolt_salvage *salvage, const struct bolt_salvage_visitor *visitor,
                       void (*root)(void *context, uint64_t page));

/* These return the contribution of one row, and of one bucket name, to the file's checksum. */
uint32_t bolt_salvage_row_checksum(struct bytes key, struct bytes value);
uint32_t bolt_salvage_bucket_checksum(struct bytes name);

#endif
