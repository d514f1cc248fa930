/* tally: counts how often the user has run each command, so that homework can limit the actions. */
#ifndef TUI_LAB_FRAME_TALLY_H
#define TUI_LAB_FRAME_TALLY_H

#include "tui/lab/frame/frame.h"

/* Counts one action. `text` is its command line, such as "crash S1". */
void lab_tally_count(struct lab_tally *tally, const char *text);

#endif
