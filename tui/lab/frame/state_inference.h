/* state_inference: fills in the terms, votes and commit indexes that the user left out when typing a cluster's state.
 * It searches for values with which Raft could have reached that state. */
#ifndef TUI_LAB_FRAME_STATE_INFERENCE_H
#define TUI_LAB_FRAME_STATE_INFERENCE_H

#include "tui/lab/frame/frame.h"

/* For each variable, a bit for each member whose value the user has typed. */
struct lab_given {
    unsigned terms, votes, commits;
};

/* Fills in the missing values so that the frame has no flaw (state_analysis.h), trying the likeliest first. If
 * none fit, picks values with few flaws. Returns false if the search gave up, so better values may exist. */
bool lab_infer_state(struct lab_frame *frame, struct lab_given given);

#endif
