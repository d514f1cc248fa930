/* member_rows: code shared by all lists that have one row per member: the rows themselves, common cells, and
 * lines of the details pane.
 *
 * A row's item is a `const struct model_member *`, its id is the member's serial, and its name is the
 * member's id. */
#ifndef TUI_VIEWS_MEMBER_ROWS_H
#define TUI_VIEWS_MEMBER_ROWS_H

#include "tools/triage/judge/tolerance.h"
#include "tui/app/list.h"

/* The legend entries on members' colours and charts, for view_type.legend. */
#define MEMBER_LEGEND                                                                                        \
    "a name's colour\tthe colour of that member in all charts\n"                                             \
    "a chart\thas a lane for each member, with the newest value at its right. The scale is in its top "      \
    "edge, "                                                                                                 \
    "and events are marked in its bottom edge\n"

/* ---- Rows ---- */

/* Adds a row for each member; use it as list_type.fill. The list's filter also matches a member's id and
 * endpoint. */
struct completeness member_rows_fill(struct list *list, const struct model *model);
/* Returns the place (place.h) of the member's row in the view `list`. */
struct place member_rows_place(const struct view_type *list, const struct model_member *member,
                               struct arena *arena);
/* The member of the selected row or, on a page, the one that the page is about; or NULL. */
const struct model_member *member_rows_selected(const struct view *view);
/* Returns why no command can be run on the selected member, or NULL if one can. Use it as a binding's
 * `why_not`. */
const char *member_rows_why_not(const struct view *view);

/* ---- What is known about a member ---- */

bool member_is_leader(const struct model *model, const struct model_member *member);
/* Whether the member has been added but has never run, so that the cluster does not know its name. */
bool member_is_unstarted(const struct model_member *member);
/* Whether the member has disappeared from the cluster's member list. Such a member keeps its row only because
 * the user has named its endpoint. */
bool member_was_removed(const struct model_member *member);
/* Whether the member has run before, but now answers neither etcdtop nor the leader. */
bool member_seems_lost(const struct model_member *member);
/* Whether a membership change is worth suggesting: there is a quorum, and the user has the permission. */
bool member_may_change(const struct app *app);
/* Judges whether the member may be stopped, as `member ok-to-stop` does, but without testing disks or reading
 * reservations. */
struct tolerance_answer member_may_stop(const struct model *model, const struct model_member *member,
                                        struct arena *arena);

/* ---- Cells ---- */

/* Fills the cell with the member's name, in the colour that the member has in charts. */
void member_cell_name(const struct model *model, const struct model_member *member, struct cell *cell);
/* Fills the cell with the number of entries by which the member is behind the leader. */
void member_cell_lag(const struct list *list, const struct model_member *member, struct cell *cell);
/* Fills the cell with `bytes`, a size from the member's status. It shows as unknown if that status is out of
 * date. */
void member_cell_size(const struct model_member *member, int64_t bytes, struct cell *cell);
/* Fills the cell with a gauge of the share of the quota that the member's database uses. */
void member_cell_quota(const struct model_member *member, struct cell *cell);

/* ---- lines of the details pane ---- */

/* Titles the pane with the member's name, and adds a link to the member's page. */
void member_describe(const struct model_member *member, struct pane *pane);
/* Adds lines with the member's id, version and URLs. */
void member_describe_identity(const struct model_member *member, struct pane *pane);
/* Adds a hint to press % if the member seems lost and can be replaced. The view must have that key
 * binding. */
void member_describe_replacing(const struct model_member *member, struct pane *pane);
/* Adds the findings about the member, and a hint on which key to press if it is lost or has not started. */
void member_describe_trouble(const struct model *model, const struct model_member *member, struct pane *pane);
/* Adds whether the member may be stopped safely, with all the reasons. */
void member_describe_stopping(const struct model *model, const struct model_member *member,
                              struct pane *pane);

#endif
