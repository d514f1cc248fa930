/* member_actions: the key bindings that run etcdctl's member commands. Both the list of members and a
 * member's page have these bindings, which act on member_rows_selected. */
#ifndef TUI_VIEWS_MEMBER_ACTIONS_H
#define TUI_VIEWS_MEMBER_ACTIONS_H

#include "tui/app/view.h"

enum { MEMBER_ACTIONS = 7 };
extern const struct binding member_actions[MEMBER_ACTIONS];

/* What the database view shares with them. */
const char *member_why_no_answer(const struct view *view);
void member_defragment(struct view *view, struct app *app);
#define MEMBER_DEFRAGMENT(flags)                                                                             \
    {                                                                                                        \
        {'D'}, "D", "defrag", "defragment the selected member, or the marked ones in turn",                  \
            BINDING_CHANGES | BINDING_ROOT | BINDING_MARKS | (flags), member_defragment,                     \
            .why_not = member_why_no_answer                                                                  \
    }

#endif
