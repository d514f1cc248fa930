/* member_rows: what all lists share whose rows are the members: the rows themselves, common cells, and lines of a pane.
 *
 * A row's item is a `const struct model_member *`, its id is the member's serial, and its name is the member's id. */
#ifndef TUI_VIEWS_MEMBER_ROWS_H
#define TUI_VIEWS_MEMBER_ROWS_H

#include "tools/triage/judge/tolerance.h"
#include "tui/app/list.h"

/* For view_type.legend. */
#define MEMBER_LEGEND                                                                                        \
    "a name's colour\tthe colour of that member in all charts\n"                                             \
    "a chart\thas a lane for each member, with the newest value at its right. The scale is in its top "      \
    "edge, "                                                                                                 \
    "and events are marked in its bottom edge\n"

/* ---- Rows ---- */

/* A list's `fill`. The filter also finds a member by its id and its endpoint. */
struct completeness member_rows_fill(struct list *list, const struct model *model);
/* The member's row in such a list. */
struct place member_rows_place(const struct view_type *list, const struct model_member *member,
                               struct arena *arena);
/* The member of the selected row or, on a page, the one that the page is about; or NULL. */
const struct model_member *member_rows_selected(const struct view *view);
/* For a binding: why commands cannot refer to that member, or NULL. */
const char *member_rows_why_not(const struct view *view);

/* ---- What is known about a member ---- */

bool member_is_leader(const struct model *model, const struct model_member *member);
/* It has been added, but has never run, so the cluster does not know its name. */
bool member_is_unstarted(const struct model_member *member);
/* It was in the cluster's list, and no longer is. It keeps its row only because the user has named its endpoint. */
bool member_was_removed(const struct model_member *member);
/* It has run, but now answers neither us nor the leader. */
bool member_seems_lost(const struct model_member *member);
/* Whether it is worth suggesting a change of the members: there is a quorum, and the user has the right. */
bool member_may_change(const struct app *app);
/* The answer of `member ok-to-stop`, except that disks are not tested and reservations are not read. */
struct tolerance_answer member_may_stop(const struct model *model, const struct model_member *member,
                                        struct arena *arena);

/* ---- Cells ---- */

/* Its name, in the colour that it has in charts. */
void member_cell_name(const struct model *model, const struct model_member *member, struct cell *cell);
/* The entries by which it is behind the leader. */
void member_cell_lag(const struct list *list, const struct model_member *member, struct cell *cell);
/* A size from its status, which is unknown unless that is fresh. */
void member_cell_size(const struct model_member *member, int64_t bytes, struct cell *cell);
/* The share of the quota that its database takes, as a gauge. */
void member_cell_quota(const struct model_member *member, struct cell *cell);

/* ---- Lines of a pane ---- */

/* Gives the pane its title, and the reference to the member's page. */
void member_describe(const struct model_member *member, struct pane *pane);
/* Its id, version and URLs. */
void member_describe_identity(const struct model_member *member, struct pane *pane);
/* Names the key % if the member seems lost and can be replaced. The view must have that key. */
void member_describe_replacing(const struct model_member *member, struct pane *pane);
/* Its findings, and the key that helps if it is lost or has not started. */
void member_describe_trouble(const struct model *model, const struct model_member *member, struct pane *pane);
/* Whether it may be stopped, with all reasons. */
void member_describe_stopping(const struct model *model, const struct model_member *member,
                              struct pane *pane);

#endif
