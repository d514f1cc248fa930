/* recording: plays a lesson or a run, and keeps its scenes (scene.h) for recording.js. The recording of a
 * homework lesson stops at the task, so that it does not show the solution. */
#ifndef TUI_LAB_WEB_RECORDING_H
#define TUI_LAB_WEB_RECORDING_H

#include "tui/lab/controller.h"

/* Adds the recording's data to an open JSON object. */
struct error *recording_write(struct session *session, struct controller *controller, struct buf *out)
    __attribute__((warn_unused_result));

#endif
