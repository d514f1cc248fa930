/* tally: counts the actions of a run by their kinds. */
#ifndef TUI_LAB_FRAME_TALLY_H
#define TUI_LAB_FRAME_TALLY_H

#include "tui/lab/frame/frame.h"

/* `text` is the line of the action. */
void lab_tally_count(struct lab_tally *tally, const char *text);

#endif
