/* recording: saves what etcdtop receives from a cluster to a file, so that it can be played back without the cluster.
 *
 * Each answer that the collector received (tools/triage/collect/answer.h) is written with its time, and so is each refresh.
 * Applied in the same order to an empty model, they rebuild the same model. So every view that draws from the
 * model shows what it showed then, and a newer program may find more in it.
 *
 * The file is a sequence of length-delimited protobuf fields with number 1, one for each record
 * (base/wire.h). recording.c lists the fields of a record. Of a metrics page, only the lines that differ from
 * the previous page are written. A file that ends in the middle of a record, because the program was killed,
 * is valid up to there. */
#ifndef TUI_DATA_RECORDING_H
#define TUI_DATA_RECORDING_H

#include "base/error.h"
#include "tools/triage/collect/answer.h"

/* ---- Writing ---- */

struct recorder;

/* Creates the file; fails if it exists and is not empty. The model must be new, and have only its endpoints. */
struct error *recorder_open(const char *path, const struct model *model, struct recorder **recorder)
    __attribute__((warn_unused_result));
void recorder_answer(struct recorder *recorder, const struct answer *answer);
void recorder_refresh(struct recorder *recorder, int64_t now, int64_t wall);
/* Closes the file and frees the recorder. Fails if any write has failed. Accepts NULL. */
struct error *recorder_close(struct recorder *recorder) __attribute__((warn_unused_result));

/* ---- Reading ---- */

struct recording;

struct error *recording_open(const char *path, struct recording **recording)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void recording_free(struct recording *recording);
/* The number of refreshes in the recording, which is at least 1. */
size_t recording_refreshes(const struct recording *recording);
/* The time of the refresh in nanoseconds since 1970. */
int64_t recording_wall(const struct recording *recording, size_t refresh);
/* The model that is played back. The pointer stays valid; recording_go changes its content. */
struct model *recording_model(struct recording *recording) __attribute__((returns_nonnull));
/* Sets the model to its state at that refresh. Going back takes as long as playing everything before it. */
void recording_go(struct recording *recording, size_t refresh);

#endif
