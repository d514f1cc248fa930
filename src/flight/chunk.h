/* chunk: the format of the flight recorder's files, version 1.
 *
 * A file is any number of chunks, each of which can be read alone. So files can be joined, and after damage a reader
 * goes on at the next chunk.
 *
 *     chunk    "\0cetcd-flight\0", the version as a byte, "\n"; a record with a FlightHead; further records
 *     record   size of the payload (2 bytes), the complement of those two bytes' XOR, CRC-32C of the payload (4 bytes)
 *     payload  three varints: kind; microseconds since the previous record or 1970, in zigzag coding; number. The body
 *
 * Fixed numbers are little-endian. The body of a sample is the delta (delta.h) from the chunk's previous FlightSample,
 * and the others are plain protobuf (proto/flight.proto). Readers skip kinds that they do not know. Nothing is synced,
 * so a file may end in a part of a record, or in zeros: that is no damage. */
#ifndef FLIGHT_CHUNK_H
#define FLIGHT_CHUNK_H

#include "base/buf.h"
#include "base/error.h"

#define FLIGHT_FOLDER "flight" /* in the folder `member` of a data directory */

enum { CHUNK_BODY_MAX = 65000 };

enum chunk_kind {
    CHUNK_HEAD,
    CHUNK_EVENT,
    /* The next three are samples. Their kind lets a reader skip uneventful ones without decoding them. */
    CHUNK_NORMAL,
    CHUNK_TROUBLED,   /* a sample with signs of trouble that have not changed for a while */
    CHUNK_TRANSITION, /* a sample in which signs of trouble have just begun, changed or ended */
    CHUNK_UNKNOWN,
};

struct chunk_record {
    enum chunk_kind kind;
    int64_t wall;    /* nanoseconds since 1970 */
    uint32_t number; /* a sample's sequence number in its process, or an event's topic (token_bucket.h) */
    struct bytes body;
};

static inline bool chunk_is_sample(enum chunk_kind kind)
{
    return kind >= CHUNK_NORMAL && kind <= CHUNK_TRANSITION;
}

/* Encodes a record. One of kind CHUNK_HEAD begins a new chunk. `previous` is the time of the chunk's last record. */
void chunk_append(struct buf *out, const struct chunk_record *record, int64_t previous);

/* Whether a chunk of any version begins here. */
bool chunk_begins(struct bytes data);

/* The intact part of a chunk. */
struct chunk {
    struct bytes data;
    int64_t since, until; /* the times of the earliest and the latest record */
};

/* Iterates over the chunks of a file. Set `name` and `file`, and leave the rest zero. */
struct chunk_scan {
    const char *name;
    struct bytes file;
    size_t offset;
    size_t intact; /* the offset at which the last intact record ends */
    /* The first error, which the caller frees: ERROR_CORRUPT, or ERROR_INVALID for a later format. */
    struct error *error;
};

/* Finds the next chunk, and checks it. Returns false at the end. Safe with any input. */
bool chunk_next(struct chunk_scan *scan, struct chunk *chunk);

struct chunk_reader {
    struct bytes rest;
    int64_t wall;
};

/* Starts reading the records of a chunk, whose `data` comes from chunk_next. The first record is the head. */
struct chunk_reader chunk_reader_of(struct bytes data);
bool chunk_read(struct chunk_reader *reader, struct chunk_record *record);

#endif
