/* contents: reads the keys of a database file, such as a backup, so that the simulator can compare them with its
 * model. */
#ifndef TESTS_SIM_CONTENTS_H
#define TESTS_SIM_CONTENTS_H

#include "base/buf.h"
#include "base/error.h"

struct fs;

/* Reads a database file without changing it. Sets *index to the index of its last applied entry. Appends all its keys
 * to `out`, formatted as the answer to a range (sim/answer.h). */
struct error *sim_contents_read(struct fs *fs, const char *path, uint64_t *index, struct buf *out)
    __attribute__((warn_unused_result));

#endif
