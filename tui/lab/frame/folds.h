/* folds: finds the neighbouring log indexes that look alike in all logs. A projector cannot scroll, so when the logs
 * are too long it draws each such run as one column. */
#ifndef TUI_LAB_FRAME_FOLDS_H
#define TUI_LAB_FRAME_FOLDS_H

#include "tui/lab/frame/frame.h"

/* Returns the last index of the run that begins at `first`. Within a run, no log changes its term or ends,
 * and no marker such as commitIndex or matchIndex is drawn. An index that is a member's nextIndex, or that no
 * log has, is a run of its own. */
uint64_t folds_end_of_run(const struct lab_frame *frame, uint64_t first);

#endif
