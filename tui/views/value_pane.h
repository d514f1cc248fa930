/* value_pane: the value of a key, or its history, for the pane of the keys view. The lines are rebuilt when their
 * content has changed. */
#ifndef TUI_VIEWS_VALUE_PANE_H
#define TUI_VIEWS_VALUE_PANE_H

#include "tui/data/key_detail.h"
#include "tui/data/value_paint.h"
#include "tui/views/text_box.h"

/* The formatted text, and what it was built from. A zeroed struct is empty. */
struct value_pane {
    struct text_box box;
    /* In a history: where the heading of each version is in the text, the newest first. */
    size_t version_at[1 + KEY_DETAIL_HISTORY_MAX];
    /* The format of the key's current value, whether it is a masked Secret, and whether it is a Kubernetes object. */
    struct buf label;
    bool is_masked, is_object;
    struct {
        int64_t revision, timed_at;
        int64_t compared_revision; /* of the present version, if the text is a diff to it; otherwise 0 */
        struct value_look look;
        size_t versions;
        bool with_history;
        enum key_history_state history_state;
        enum key_detail_state state;
        struct buf key;
    } built_from;
};

void value_pane_deinit(struct value_pane *pane);
void value_pane_update(struct value_pane *pane, const struct key_detail *detail,
                       const struct value_look *look);

#endif
