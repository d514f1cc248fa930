/* row: what bolt_scan gives to its visitor. */
#ifndef BOLT_ROW_H
#define BOLT_ROW_H

#include "base/bytes.h"

/* A scan meets the rows in *pieces* of adjacent ones. One thread visits all rows of a piece, in order and in one go. */
struct bolt_row {
    struct bytes key, value; /* valid during the visit */
    uint32_t value_crc;      /* the crc32c of the value */
    size_t thread;           /* which thread visits it; less than PARALLEL_MAX */
    size_t piece; /* pieces with higher numbers have higher keys; at most the file's number of pages */
};

#endif
