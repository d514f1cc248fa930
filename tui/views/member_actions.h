/* member_actions: the key bindings that run etcdctl's member commands. Both the list of members and a
 * member's page have these bindings, which act on member_rows_selected. */
#ifndef TUI_VIEWS_MEMBER_ACTIONS_H
#define TUI_VIEWS_MEMBER_ACTIONS_H

#include "tui/app/view.h"

enum { MEMBER_ACTIONS = 10 };
extern const struct binding member_actions[MEMBER_ACTIONS];

#endif
