/* playback_mode: runs etcdtop on files instead of a cluster: on a recording, or on flight recorders and logs. The usual
 * views draw a model that is rebuilt from the files, and their requests are refused. */
#ifndef TUI_PLAYBACK_MODE_H
#define TUI_PLAYBACK_MODE_H

#include "tui/options.h"

/* Shows the recording options->replay until the user quits. *status is the exit code. */
struct error *playback_mode_run(struct options *options, int *status) __attribute__((warn_unused_result));
/* Like playback_mode_run, for the flight recorders and logs in options->paths. */
struct error *playback_mode_run_paths(struct options *options, int *status)
    __attribute__((warn_unused_result));

#endif
