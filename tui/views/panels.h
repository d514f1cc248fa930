/* panels: the framed charts, diagrams and lists that views show beside their tables. Each function draws from the model
 * into a rectangle (tui/screen/panel.h) of at least three rows. */
#ifndef TUI_VIEWS_PANELS_H
#define TUI_VIEWS_PANELS_H

#include "accounting/load.h"
#include "tools/triage/collect/model.h"
#include "tools/triage/units.h"
#include "tui/app/short_names.h"
#include "tui/data/latest_changes.h"
#include "tui/screen/panel.h"

/* ---- panel_charts.c ---- */

/* All charts. Those of the overview come first, in the order of their importance. */
enum panel_chart {
    CHART_READS,
    CHART_REQUESTS,
    CHART_WAITS,
    CHART_WRITES,
    CHART_FSYNC,
    CHART_COMMIT,
    CHART_PROPOSALS,
    CHART_LAG,
    CHART_DB,
    CHART_IN_USE,
    CHART_CPU,
    CHART_MEMORY,
    CHART_SENT,
    CHART_WATCHERS,
    CHART_EVENTS,
    CHART_LEASES,
    CHART_GRANTS,
    CHARTS
};

enum { CHARTS_OF_OVERVIEW = CHART_COMMIT + 1 };

/* The member's colour, in its row and in every chart. */
enum style panel_member_style(const struct model *model, const struct model_member *member);
/* Draws one chart. `only` is the serial of the member to show, or 0 for all members. */
void panel_draw_chart(struct canvas *canvas, struct panel panel, const struct model *model,
                      enum panel_chart which, uint64_t only);
/* Draws a chart of a view's own history, which has one value for each refresh. */
void panel_draw_history(struct canvas *canvas, struct panel panel, const struct model *model,
                        const char *title, const struct ring *ring, struct unit_text (*format)(double));
/* Draws as many of `charts`, a list that ends with CHARTS, as fit into the area. A chart whose values have
 * not changed takes only a single line. */
void panel_draw_charts(struct canvas *canvas, struct panel area, const struct model *model,
                       const enum panel_chart *charts, uint64_t only);
/* The most rows that panel_draw_charts uses at this width. */
int panel_charts_height(int width, const struct model *model, const enum panel_chart *charts, uint64_t only);

/* Draws the most written keys and the request rate. Draws nothing if the area is small. */
void panel_draw_activity(struct canvas *canvas, struct panel area, const struct model *model);
bool panel_shows_activity(struct panel area, const struct model *model);

/* ---- panel_links.c ---- */

/* The size that panel_draw_links needs, with the frame; 0 by 0 if there is one member, or too many. */
struct panel panel_links_size(const struct model *model);
void panel_draw_links(struct canvas *canvas, struct panel panel, const struct model *model);

/* ---- panel_lists.c ---- */

/* The height, with the frame, that shows all findings and the advice for the first. */
int panel_findings_height(const struct model *model, int width);
void panel_draw_findings(struct canvas *canvas, struct panel panel, const struct model *model);
void panel_draw_changes(struct canvas *canvas, struct panel panel, const struct model *model,
                        const struct latest_changes *changes);
void panel_draw_events(struct canvas *canvas, struct panel panel, const struct model *model);
void panel_draw_writers(struct canvas *canvas, struct panel panel, const struct model *model, bool of_keys);
/* Whether the client is an etcdtop that only polls. Its requests are not counted as load on the cluster. */
bool panel_client_only_polls(const Cetcdpb__Client *client, const Cetcdpb__ClientListResponse *list);
/* Adds the caller's name to `names`, or an empty name if `caller` is NULL. */
void panel_add_caller(struct short_names *names, const Cetcdpb__Caller *caller);
void panel_draw_clients(struct canvas *canvas, struct panel panel, const struct model *model);
void panel_draw_space(struct canvas *canvas, struct panel panel, const struct model *model);
/* Draws one event on a single row, without a frame. */
void panel_draw_event(struct canvas *canvas, struct panel row, const struct model_event *event);

#endif
