/* One member with everything known about it. list.scope has its serial. */
#include "tui/screen/sparkline.h"
#include "tui/views/member_actions.h"
#include "tui/views/member_rows.h"
#include "tui/views/panels.h"

#include <math.h>

enum { GRAPH_WIDTH = 24 };

static void say_since(struct pane *pane, const struct model *model, const char *label,
                      const struct model_fetch *fetch)
{
    int64_t age = model_age(model, fetch);
    if (model_is_fresh(model, fetch))
        pane_say(pane, label, STYLE_NORMAL, "now");
    else if (age >= 0)
        pane_say(pane, label, STYLE_WARNING, "%s ago (%s)", units_age(age).text,
                 fetch->why[0] == 0 ? "no answer" : fetch->why);
    else
        pane_say(pane, label, STYLE_WARNING, "never (%s)", fetch->why[0] == 0 ? "not asked yet" : fetch->why);
}

/* The newest value, and a graph of the last ones. */
static void say_history(struct pane *pane, const char *label, const struct ring *ring, double value)
{
    const struct glyphs *glyphs = app_glyphs(pane->app);
    int levels[GRAPH_WIDTH];
    struct buf graph = {0};
    sparkline_levels(ring, GRAPH_WIDTH, 0.01, GLYPHS_LEVELS, levels);
    for (int i = 0; i < GRAPH_WIDTH; i++)
        buf_append_string(&graph, levels[i] < 0 ? glyphs->no_value : glyphs->levels[levels[i]]);
    pane_say(pane, label, STYLE_NORMAL, "%s %s", buf_string(&graph),
             isnan(value) ? glyphs->none : units_seconds(value).text);
    buf_deinit(&graph);
}

static void say_status(struct pane *pane, const struct model *model, const struct model_member *member)
{
    const struct model_member *leader = model_member_by_id(model, member->leader);
    pane_heading(pane, "status");
    say_since(pane, model, "answered", &member->status);
    if (!member->is_fresh) return;

    pane_say(pane, "errors", STYLE_WARNING, "%s", member->errors);
    if (leader != NULL && leader != member)
        pane_link(pane, "follows", place_of_member(leader->serial, pane->arena), "%s, %s entries behind",
                  model_member_label(leader).text, units_whole(member->lag).text);
    pane_say(pane, "raft term", STYLE_NORMAL, "%s", units_grouped((int64_t)member->term).text);
    pane_link(pane, "raft index", member_rows_place(&view_raft, member, pane->arena), "%s, applied %s",
              units_grouped((int64_t)member->index).text, units_grouped((int64_t)member->applied).text);
    pane_say(pane, "revision", STYLE_NORMAL, "%s", units_grouped(member->revision).text);
    pane_link(pane, "database", member_rows_place(&view_maintenance, member, pane->arena),
              "%s, %s in use, %s of the quota", units_bytes((double)member->db_size).text,
              units_bytes((double)member->db_in_use).text, units_percent(member->quota_used).text);
}

static void say_metrics(struct pane *pane, const struct model *model, const struct model_member *member)
{
    const struct scrape *scrape = model_scrape(member, 0);
    pane_heading(pane, "metrics");
    say_since(pane, model, "read", &member->metrics);
    if (!member->has_metrics) return;

    pane_say(pane, "per second", STYLE_NORMAL, "put %s, range %s, delete %s, txn %s, failed %s",
             units_whole(member->put_rate).text, units_whole(member->range_rate).text,
             units_whole(member->delete_rate).text, units_whole(member->txn_rate).text,
             units_whole(member->failure_rate).text);
    pane_say(pane, "proposals", STYLE_NORMAL, "%s pending, %s failed",
             units_whole(scrape->proposals_pending).text, units_whole(scrape->proposals_failed).text);
    pane_say(pane, "since its start", STYLE_NORMAL, "leader changes %s, slow applies %s",
             units_whole(scrape->leader_changes).text, units_whole(scrape->slow_applies).text);
    pane_say(pane, "watchers", STYLE_NORMAL, "%s, of which %s are slow", units_whole(scrape->watchers).text,
             units_whole(scrape->slow_watchers).text);
    pane_say(pane, "process", STYLE_NORMAL, "CPU %s, memory %s, %s open files",
             units_percent(member->cpu).text, units_bytes(scrape->resident).text,
             units_whole(scrape->open_files).text);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model_member *member = member_rows_selected(&list->view);
    const struct glyphs *glyphs = app_glyphs(pane->app);
    (void)item;
    pane_title(pane, "%s", member != NULL ? model_member_label(member).text : "member");
    if (member == NULL) {
        pane_say(pane, NULL, STYLE_WARNING, "this member has left the cluster");
        return;
    }

    pane_remark(pane, "%s %s", member->is_up ? glyphs->good : view_absence_glyph(glyphs, member),
                member->is_up       ? "answers"
                : member->is_unseen ? "not seen"
                                    : "does not answer");
    pane_link(pane, member->is_up ? "role" : "state", member_rows_place(&view_members, member, pane->arena),
              "%s", model_member_state(list->model, member));
    member_describe_trouble(list->model, member, pane);
    member_describe_identity(member, pane);
    pane_say(pane, "endpoint", STYLE_NORMAL, "%s", member->endpoint[0] == 0 ? "none" : member->endpoint);
    member_describe_stopping(list->model, member, pane);
    say_status(pane, list->model, member);
    say_metrics(pane, list->model, member);

    pane_heading(pane, "history");
    say_history(pane, "read latency", &member->read_history, member->experience.read_last);
    say_history(pane, "write p99", &member->write_history, member->experience.write_p99);
    say_history(pane, "round trip", &member->round_trip_history,
                member->is_fresh ? (double)member->round_trip / 1e9 : NAN);
    say_history(pane, "WAL fsync p99", &member->fsync_history, member->fsync);
    say_history(pane, "commit p99", &member->commit_history, member->commit);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    return view_members_completeness(&list->view, model);
}

static const enum panel_chart charts[] = {CHART_WAITS,  CHART_READS, CHART_WRITES, CHART_FSYNC,
                                          CHART_COMMIT, CHART_CPU,   CHART_MEMORY, CHARTS};

static int measure_charts(const struct list *list, int width)
{
    const struct model_member *member = member_rows_selected(&list->view);
    return member != NULL ? panel_charts_height(width, list->model, charts, member->serial) : 0;
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    const struct model_member *member = member_rows_selected(&list->view);
    if (member != NULL) panel_draw_charts(canvas, area, list->model, charts, member->serial);
}

static const struct list_type member_page = {.fill = fill,
                                             .describe = describe,
                                             .draw_figure = draw_charts,
                                             .measure_figure = measure_charts};

const struct view_type view_member = {
    .name = "member",
    .is_unlisted = true,
    .size = sizeof(struct list),
    VIEW_BINDINGS(member_actions),
    LIST(member_page),
    .tests_disks = true,
    .legend = "history\tthe last refreshes, the newest at the right; a dot: nothing was measured\n"
              "p99\tthe time that 99 of 100 calls stay below\n",
};
