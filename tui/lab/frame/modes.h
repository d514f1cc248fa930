/* modes: lists the settings in which a run differs from the default, such as stopped timers or a rule that is off. The
 * picture of the cluster does not reveal them, so the terminal and the browser show this list above it. */
#ifndef TUI_LAB_FRAME_MODES_H
#define TUI_LAB_FRAME_MODES_H

#include "tui/lab/frame/frame.h"

enum { LAB_MODES_MAX = LAB_RULES + 16 };

/* The default settings. The timers are etcd's. Messages are slow enough to be seen in flight, and fast enough for
 * elections to succeed. */
extern const struct lab_settings lab_default_settings;

struct lab_modes {
    struct lab_mode {
        char text[2 * LAB_TEXT]; /* the label, with a space at each end */
        char undo[2 * LAB_TEXT]; /* the command that restores the default; it may restart the run */
        const char *rule;        /* the name of the rule that is off; NULL: the mode is not about a rule */
    } items[LAB_MODES_MAX];
    size_t count;
};

void lab_find_modes(const struct lab_frame *frame, struct lab_modes *modes);

#endif
