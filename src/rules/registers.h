/* registers: a replicated map of named values. Every member may change its copy, and all copies come to agree
 * without a log, a quorum or synchronized clocks. This module knows nothing of what a value means.
 *
 * This is an observed-remove map without tombstones (Bieniusa et al., "An optimized conflict-free replicated
 * set"). Each value carries the edit that made it: a writer and a number. A copy also remembers the last edit
 * that it has seen of each writer. If a copy has seen an edit but lacks its value, the value was removed or
 * replaced, so a merge drops it. A removal therefore takes no room, and does not affect edits that the
 * remover has not seen. Concurrent values of one name are all kept, and the same one of them counts in every
 * copy.
 *
 * A writer is one run of a process, with a random id, so a lost or outdated file cannot make it use a number
 * twice. Beyond REGISTERS_WRITERS_MAX, the writers that have been without values longest are forgotten. A
 * removed value can therefore come back only through a copy that was away while that many runs made edits.
 *
 * A value may expire. It is sent with the time that it has left, so only the rates of the clocks matter.
 * `now` is monotonic, in nanoseconds. One thread at a time may use a copy. */
#ifndef RULES_REGISTERS_H
#define RULES_REGISTERS_H

#include "base/arena.h"
#include "base/error.h"

#include "rules.pb-c.h"

enum { REGISTERS_WRITERS_MAX = 1024, REGISTERS_VALUES_MAX = 1024, REGISTERS_BYTES_MAX = 4 << 20 };

#define REGISTERS_NEVER INT64_MAX

struct register_edit {
    uint64_t writer, number;
};

static inline bool register_edit_equal(struct register_edit a, struct register_edit b)
{
    return a.writer == b.writer && a.number == b.number;
}

struct register_value {
    char *name;
    struct buf value;
    struct register_edit edit;
    int64_t expires_at;
};

/* One copy of the map. To initialize it, set cluster_id and writer, and leave the rest zero. Callers may read
 * all fields. */
struct registers {
    uint64_t cluster_id, writer;
    struct register_value *values; /* sorted by name; of several with one name, the first counts */
    size_t count;
    struct register_writer {
        struct register_edit last;
        /* Decides which writers are forgotten first: the number of `last`, or a higher number from when
         * one of this writer's values was removed. */
        uint64_t rank;
    } * seen;
    size_t seen_count;
    struct buf note;  /* a text that is saved in this copy's file, but is not sent to other members */
    struct buf annex; /* bytes that are saved like `note`; changing them does not change `version` */
    uint64_t version; /* grows whenever this copy changes */
};

void registers_deinit(struct registers *registers);

/* Returns the value that counts for this name, or NULL. The pointer is valid until the next change. */
const struct register_value *registers_find(const struct registers *registers, const char *name);
/* Sets a value that expires after `milliseconds`; 0: never. Copies name and value. */
void registers_set(struct registers *registers, const char *name, struct bytes value, uint64_t milliseconds,
                   int64_t now);
void registers_remove(struct registers *registers, const char *name);
void registers_expire(struct registers *registers, int64_t now);
void registers_set_note(struct registers *registers, const char *note);
/* The milliseconds until `expires_at`: at least 1, or 0 for REGISTERS_NEVER. */
uint64_t registers_milliseconds_left(int64_t expires_at, int64_t now);

Cetcdpb__Edit *register_edit_to_message(struct register_edit edit, struct arena *arena)
    __attribute__((returns_nonnull));
Cetcdpb__Registers *registers_to_message(const struct registers *registers, int64_t now, struct arena *arena)
    __attribute__((returns_nonnull));
/* Merges another copy into this one. Fails and changes nothing if the other copy is NULL, malformed, too
 * large, or of another cluster. */
struct error *registers_merge(struct registers *registers, const Cetcdpb__Registers *other, int64_t now)
    __attribute__((warn_unused_result));
/* Whether the other copy has an edit or a removal that this one lacks. False if a merge would fail. */
bool registers_would_change(const struct registers *registers, const Cetcdpb__Registers *other);

/* ---- the file ----
 *
 *     "1\n"     the version of the format
 *     8 bytes   the CRC-32C of the rest, big endian
 *     8 bytes   the wall clock in nanoseconds, by which a restart tells how long the values have aged
 *     the rest  a cetcdpb.Registers
 */

void registers_encode_file(const struct registers *registers, int64_t now, int64_t wall, struct buf *out);
/* Checks a file of any cluster, and sets *message to what it holds. */
struct error *registers_unpack_file(struct bytes file, struct arena *arena,
                                    const Cetcdpb__Registers **message) __attribute__((warn_unused_result));
/* Merges the content of a file. Changes nothing if it fails. */
struct error *registers_merge_file(struct registers *registers, struct bytes file, int64_t now, int64_t wall)
    __attribute__((warn_unused_result));

#endif
