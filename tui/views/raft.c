/* The position of each member in the log, as it reports it and as the leader knows it, the leaders over time,
 * and the end of the log. */
#include "tools/triage/units.h"
#include "tui/data/page_poll.h"
#include "tui/data/raft_vars.h"
#include "tui/screen/chart.h"
#include "tui/screen/entry_box.h"
#include "tui/screen/leader_chart.h"
#include "tui/views/member_rows.h"
#include "tui/views/panels.h"

#include <math.h>
#include <sys/param.h>

enum {
    BAR_WIDTH = 14,
    SPAN_LEAST = 20, /* minimum number of entries in a bar */
    ENTRY_WIDTH = 12,
    TERMS_HEIGHT = LEADER_CHART_ROWS + PANEL_FRAME,
    LOG_END_HEIGHT = 2 + PANEL_FRAME,
};

enum { MEMBER, LOG, TERM, MATCH, INDEX, APPLIED, LAG, STATE, PENDING, LATE, HEARD };

static const struct column columns[] = {
    [MEMBER] = {"MEMBER", COLUMN_NAME, .help = "its name; a star marks the leader"},
    [LOG] =
        {"LOG", COLUMN_TEXT, 4,
         "the end of the log, from before the slowest member: solid as far as it has applied, shaded as far "
         "as it has committed, and dotted as far as it has stored"},
    [TERM] = {"TERM", COLUMN_NUMBER, 3, "its raft term, which each election raises"},
    [MATCH] = {"MATCH", COLUMN_NUMBER, 5, "the last entry that the leader knows it to have stored"},
    [INDEX] = {"INDEX", COLUMN_NUMBER, 1, "the last entry that it knows to be committed"},
    [APPLIED] = {"APPLIED", COLUMN_NUMBER, 6, "the last entry that it has applied to its database"},
    [LAG] = {"LAG", COLUMN_NUMBER, 2, "the entries by which it is behind the leader"},
    [STATE] =
        {"STATE", COLUMN_TEXT, 8,
         "how the leader feeds it: replicate is normal, probe seeks its position, and snapshot sends the "
         "whole database"},
    [PENDING] = {"PENDING", COLUMN_NUMBER, 9, "its proposals that wait to be committed"},
    [LATE] = {"LATE", COLUMN_NUMBER, 10, "the heartbeats that it has sent late as a leader, since its start"},
    [HEARD] = {"HEARD", COLUMN_NUMBER, 7, "the time since it last answered etcdtop"},
};

struct raft_view {
    struct list list;
    struct raft_vars vars; /* from the leader */
    struct page_poll poll; /* for `vars` */
    struct leader_chart terms;
    const struct model *noted; /* that the terms belong to; in the past, another is shown */
};

static struct raft_view *raft_of(struct view *view)
{
    return (struct raft_view *)view;
}

/* ---- What is known ---- */

static uint64_t furthest(const struct model *model)
{
    uint64_t most = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_fresh && model->members[i]->index > most) most = model->members[i]->index;
    return most;
}

/* The index of the member in the leader's progress list; SIZE_MAX: not listed. */
static size_t progress_of(const struct raft_view *raft, const struct model_member *member)
{
    for (size_t i = 0; i < raft->vars.member_count; i++)
        if (member->has_id && raft->vars.members[i].id == member->id) return i;
    return SIZE_MAX;
}

static double number_of(const struct raft_view *raft, const struct model_member *member, size_t column)
{
    const struct scrape *scrape = model_scrape(member, 0);
    size_t progress = progress_of(raft, member);
    int64_t age = model_age(raft->list.model, &member->status);
    switch (column) {
    case TERM:
        return member->is_fresh ? (double)member->term : NAN;
    case INDEX:
        return member->is_fresh ? (double)member->index : NAN;
    case MATCH:
        return progress != SIZE_MAX ? (double)raft->vars.members[progress].match : NAN;
    case APPLIED:
        return member->is_fresh ? (double)member->applied : NAN;
    case PENDING:
        return member->has_metrics ? scrape->proposals_pending : NAN;
    case LATE:
        return member->has_metrics ? scrape->heartbeat_failures : NAN;
    default:
        return age >= 0 ? (double)age : NAN;
    }
}

/* ---- The bars ---- */

/* The part of the log that the bars show: it includes the slowest member, and is no wider than needed, so
 * that differences stay visible. */
struct stretch {
    uint64_t from, to;
};

static struct stretch stretch_of(const struct raft_view *raft, const struct model *model)
{
    struct stretch stretch = {.from = UINT64_MAX, .to = furthest(model)};
    for (size_t i = 0; i < raft->vars.member_count; i++)
        if (raft->vars.members[i].match > stretch.to) stretch.to = raft->vars.members[i].match;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_fresh && member->applied < stretch.from) stretch.from = member->applied;
    }
    if (stretch.from > stretch.to) stretch.from = stretch.to;
    uint64_t span = (stretch.to - stretch.from) * 3 / 2;
    if (span < SPAN_LEAST) span = SPAN_LEAST;
    stretch.from = stretch.to > span ? stretch.to - span : 0;
    return stretch;
}

static int column_of(const struct stretch *stretch, uint64_t index)
{
    if (index <= stretch->from || stretch->to == stretch->from) return 0;
    double part = (double)(index - stretch->from) / (double)(stretch->to - stretch->from);
    return part >= 1 ? BAR_WIDTH : (int)(part * BAR_WIDTH);
}

static void cell_log(const struct raft_view *raft, const struct model_member *member, struct cell *cell)
{
    const struct glyphs *glyphs = app_glyphs(raft->list.view.app);
    struct stretch stretch = stretch_of(raft, raft->list.model);
    size_t progress = progress_of(raft, member);
    int applied = column_of(&stretch, member->applied), committed = column_of(&stretch, member->index);
    int stored = progress == SIZE_MAX ? 0 : column_of(&stretch, raft->vars.members[progress].match);
    for (int x = 0; x < BAR_WIDTH; x++)
        buf_append_string(&cell->text, x < applied     ? glyphs->eighths[GLYPHS_LEVELS]
                                       : x < committed ? glyphs->shade
                                       : x < stored    ? glyphs->track
                                                       : " ");
    cell->style = STYLE_GRAPH;
    cell->number = (double)member->index;
}

/* ---- The list ---- */

static void cell_state(const struct raft_view *raft, const struct model_member *member, struct cell *cell)
{
    size_t progress = progress_of(raft, member);
    const char *state = progress != SIZE_MAX ? raft->vars.members[progress].state : NULL;
    if (member_is_leader(raft->list.model, member))
        cell_text(cell, STYLE_NORMAL, "leader");
    else if (state == NULL)
        cell_unknown(cell);
    else
        cell_text(cell, strcmp(state, "replicate") == 0 ? STYLE_NORMAL : STYLE_WARNING, "%s", state);
}

static void cell_measure(const struct raft_view *raft, const struct model_member *member, size_t column,
                         struct cell *cell)
{
    double number = number_of(raft, member, column);
    if (isnan(number))
        cell_unknown(cell);
    else if (column == HEARD)
        cell_number(cell, number, units_age((int64_t)number));
    else if (column == PENDING || column == LATE)
        cell_number(cell, number, units_count(number));
    else
        cell_number(cell, number, units_grouped((int64_t)number));
}

static void write_cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct raft_view *raft = (const struct raft_view *)list;
    const struct model_member *member = item;
    if (column == MEMBER) {
        member_cell_name(list->model, member, cell);
        if (member_is_leader(list->model, member))
            buf_printf(&cell->text, " %s", app_glyphs(list->view.app)->leader);
        return;
    }

    if (column == LOG && member->is_fresh)
        cell_log(raft, member, cell);
    else if (column == LOG)
        cell_unknown(cell);
    else if (column == LAG)
        member_cell_lag(list, member, cell);
    else if (column == STATE)
        cell_state(raft, member, cell);
    else
        cell_measure(raft, member, column, cell);
    if (!member->is_up) cell->style = view_absence_style(member);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    if (model->is_playback) raft_of(&list->view)->vars = (struct raft_vars){.is_known = false};
    list_remark(list, "term %s  leader %s  committed %s  %s entries/s",
                model->term == 0 ? "?" : units_grouped((int64_t)model->term).text,
                leader == NULL ? "?" : model_member_label(leader).text,
                furthest(model) == 0 ? "?" : units_grouped((int64_t)furthest(model)).text,
                units_whole(model->proposal_rate).text);
    return member_rows_fill(list, model);
}

/* The nth election, counted from the newest; or NULL. */
static const struct model_event *election_at(const struct model *model, size_t nth)
{
    for (size_t i = 0; i < model->event_count; i++)
        if (model_event_at(model, i)->is_election && nth-- == 0) return model_event_at(model, i);
    return NULL;
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model_member *member = item;
    const struct model_event *election = election_at(list->model, 0);
    const char *none = member->has_metrics ? app_glyphs(pane->app)->none : "?";
    member_describe(member, pane);
    pane_say(pane, "disk", STYLE_NORMAL, "WAL fsync p99 %s, backend commit p99 %s",
             isnan(member->fsync) ? none : units_seconds(member->fsync).text,
             isnan(member->commit) ? none : units_seconds(member->commit).text);
    if (election != NULL)
        pane_link(pane, "last election", place_in(&view_timeline, ""), "%s %s",
                  units_clock(election->wall).text, election->text);
}

/* ---- Below the list ---- */

static void draw_terms(const struct raft_view *raft, struct canvas *canvas, struct panel panel)
{
    struct panel inside = panel_inside(panel);
    panel_draw(canvas, panel, STYLE_TITLE, "terms and their leaders, since etcdtop started");
    leader_chart_draw(&raft->terms, canvas, inside.x, inside.y, inside.width);
}

static void draw_log_end(const struct raft_view *raft, struct canvas *canvas, struct panel panel)
{
    const struct raft_vars *vars = &raft->vars;
    const struct model_member *leader = model_member_by_serial(raft->list.model, raft->poll.serial);
    struct panel inside = panel_inside(panel);
    int x = panel_draw(canvas, panel, STYLE_TITLE, "the end of the log");
    if (leader != NULL)
        panel_remark(canvas, panel, x, STYLE_DIM,
                     arena_printf(raft->list.arena, "according to the leader: %s",
                                  model_member_label(leader).text));
    if (vars->entry_count == 0)
        canvas_left(canvas, inside.x, inside.y, inside.width, STYLE_DIM,
                    vars->is_known ? "this server does not show its log" : "not known");

    size_t room = (size_t)inside.width / ENTRY_WIDTH;
    x = inside.x;
    for (size_t i = vars->entry_count - MIN(vars->entry_count, room); i < vars->entry_count; i++) {
        canvas_left(canvas, x, inside.y, ENTRY_WIDTH - 1, STYLE_DIM,
                    units_grouped((int64_t)vars->entries[i].index).text);
        entry_box_draw(canvas, x, inside.y + 1, ENTRY_WIDTH, vars->entries[i].term, vars->entries[i].kind,
                       vars->entries[i].index <= vars->commit ? LOG_CELL_COMMITTED : LOG_CELL_STORED);
        x += ENTRY_WIDTH;
    }
}

static const enum panel_chart charts[] = {CHART_PROPOSALS, CHART_LAG, CHART_FSYNC, CHART_COMMIT, CHARTS};

/* Takes up to half of the area, or what the charts leave. The pane already names the last election, so one alone gets
 * no panel. */
static void draw_elections(const struct model *model, struct canvas *canvas, struct panel *area)
{
    int count = 0,
        room = MAX(area->height / 2, area->height - panel_charts_height(area->width, model, charts, 0));
    while (election_at(model, (size_t)count) != NULL && count < room - PANEL_FRAME) count++;
    if (count < 2) return;

    struct panel panel = panel_cut_rows(area, count + PANEL_FRAME), rest = panel_inside(panel);
    panel_draw(canvas, panel, STYLE_TITLE, "elections");
    for (int i = 0; i < count; i++)
        panel_draw_event(canvas, panel_cut_rows(&rest, 1), election_at(model, (size_t)i));
}

/* In the past, the terms and the end of the log are known only for the moment at which they were noted. */
static bool is_noted(const struct raft_view *raft)
{
    return !raft->list.model->is_playback || raft->list.model == raft->noted;
}

static int measure_figure(const struct list *list, int width)
{
    int elections = 0;
    while (election_at(list->model, (size_t)elections) != NULL) elections++;
    return (is_noted((const struct raft_view *)list) ? TERMS_HEIGHT + LOG_END_HEIGHT : 0) +
           (elections > 1 ? elections + PANEL_FRAME : 0) + panel_charts_height(width, list->model, charts, 0);
}

static void draw_figure(const struct list *list, struct canvas *canvas, struct panel area)
{
    const struct raft_view *raft = (const struct raft_view *)list;
    if (is_noted(raft) && area.height >= TERMS_HEIGHT)
        draw_terms(raft, canvas, panel_cut_rows(&area, TERMS_HEIGHT));
    int charts_least = MIN(panel_charts_height(area.width, list->model, charts, 0), CHART_HEIGHT_LEAST);
    bool is_last = area.height < LOG_END_HEIGHT + charts_least;
    if (is_noted(raft) && area.height >= LOG_END_HEIGHT)
        draw_log_end(raft, canvas, panel_cut_rows(&area, is_last ? area.height : LOG_END_HEIGHT));
    draw_elections(list->model, canvas, &area);
    panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type raft_list = {
    .none = "no member is known",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = write_cell,
    .describe = describe,
    .draw_figure = draw_figure,
    .measure_figure = measure_figure,
};

/* ---- Asking the leader ---- */

static void note(struct view *view, const struct model *model)
{
    struct raft_view *raft = raft_of(view);
    const struct model_member *leader = model_member_by_id(model, model->leader);
    bool has_none = model->leader == 0 && (model->members_up > 0 || model->leaderless_since != 0);
    bool is_known = leader != NULL || has_none; /* at the start, the leader may not be listed yet */
    if (model->term > 0 && is_known)
        leader_chart_note(&raft->terms, model->wall, model->term,
                          leader == NULL ? "" : model_member_label(leader).text);
    uint64_t serial = leader == NULL ? 0 : leader->serial;
    if (serial != raft->poll.serial) raft->vars = (struct raft_vars){.is_known = false};
    page_poll_refresh(&raft->poll, serial);
    raft->noted = model;
}

static bool next_request(struct view *view, struct key_request *request)
{
    return page_poll_next(&raft_of(view)->poll, KEY_REQUEST_RAFT, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct raft_view *raft = raft_of(view);
    if (!page_poll_answer(&raft->poll, answer)) return;
    if (answer->error == NULL)
        raft_vars_read(&raft->vars, answer->page);
    else
        raft->vars = (struct raft_vars){.is_known = false};
}

const struct view_type view_raft = {
    .name = "raft",
    .help = "each member's progress in the log",
    .size = sizeof(struct raft_view),
    LIST(raft_list),
    .legend =
        "terms\teach tick is a new term or leader, with the term above it and the leader below; a cross: "
        "none\n"
        "the log's end\teach box is an entry, with its term and its kind, below its index\n" MEMBER_LEGEND,
    .note = note,
    .next_request = next_request,
    .answer = answer,
};
