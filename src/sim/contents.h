/* contents: reads the keys of a database file, such as a backup, so that the simulator can compare them with its
 * model. */
#ifndef SIM_CONTENTS_H
#define SIM_CONTENTS_H

#include "base/buf.h"
#include "base/error.h"

struct fs;

/* Opens the file without changing it. Sets *index to that of the last entry whose effects it contains, and
 * appends all its keys to `out`, as the answer to a range (sim/answer.h). */
struct error *sim_contents_read(struct fs *fs, const char *path, uint64_t *index, struct buf *out)
    __attribute__((warn_unused_result));

#endif
