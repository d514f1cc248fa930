/* The position of each member in the log, as it reports it and as the leader knows it, the leaders over time,
 * and the end of the log. */
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/raft_vars.h"
#include "tui/screen/entry_box.h"
#include "tui/screen/leader_timeline.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

enum {
    EVENTS_SHOWN = 50,
    CELL = 96,
    SPAN_LEAST = 20, /* minimum number of entries in a bar */
    ENTRY_WIDTH = 12,
};

enum column {
    COLUMN_MEMBER,
    COLUMN_LOG,
    COLUMN_TERM,
    COLUMN_MATCH,
    COLUMN_INDEX,
    COLUMN_APPLIED,
    COLUMN_LAG,
    COLUMN_STATE,
    COLUMN_PENDING,
    COLUMN_LATE,
    COLUMN_HEARD,
    COLUMNS
};

static const struct table_column columns[COLUMNS] = {
    [COLUMN_MEMBER] = {"MEMBER", 10, 20, TABLE_LEFT, 0},
    [COLUMN_LOG] = {"LOG", 14, 90, TABLE_LEFT, 4},
    [COLUMN_TERM] = {"TERM", 4, 0, TABLE_RIGHT, 3},
    [COLUMN_MATCH] = {"MATCH", 9, 13, TABLE_RIGHT, 5},
    [COLUMN_INDEX] = {"INDEX", 9, 13, TABLE_RIGHT, 1},
    [COLUMN_APPLIED] = {"APPLIED", 9, 13, TABLE_RIGHT, 6},
    [COLUMN_LAG] = {"LAG", 5, 0, TABLE_RIGHT, 2},
    [COLUMN_STATE] = {"STATE", 9, 0, TABLE_LEFT, 8},
    [COLUMN_PENDING] = {"PENDING", 7, 0, TABLE_RIGHT, 9},
    [COLUMN_LATE] = {"LATE", 5, 0, TABLE_RIGHT, 10},
    [COLUMN_HEARD] = {"HEARD", 5, 0, TABLE_RIGHT, 7},
};

struct raft_view {
    struct sheet sheet;
    struct raft_vars vars; /* from the leader */
    uint64_t vars_of;      /* serial of that member */
    struct leader_timeline terms;
    const struct model *noted; /* that the terms belong to; in the past, another is shown */
    bool wanted;
    uint64_t next_id;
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

static double number_of(const struct raft_view *raft, const struct model *model,
                        const struct model_member *member, enum column column)
{
    const struct scrape *scrape = model_scrape(member, 0);
    size_t progress = progress_of(raft, member);
    int64_t age = model_age(model, &member->status);
    bool fresh = member->is_fresh;
    switch (column) {
    case COLUMN_TERM:
        return fresh ? (double)member->term : NAN;
    case COLUMN_LOG:
    case COLUMN_INDEX:
        return fresh ? (double)member->index : NAN;
    case COLUMN_MATCH:
        return progress != SIZE_MAX ? (double)raft->vars.members[progress].match : NAN;
    case COLUMN_APPLIED:
        return fresh ? (double)member->applied : NAN;
    case COLUMN_LAG:
        return fresh ? member->lag : NAN;
    case COLUMN_PENDING:
        return member->has_metrics ? scrape->proposals_pending : NAN;
    case COLUMN_LATE:
        return member->has_metrics ? scrape->heartbeat_failures : NAN;
    case COLUMN_HEARD:
        return age >= 0 ? (double)age : NAN;
    default:
        return NAN;
    }
}

static void cell_text(const struct raft_view *raft, const struct model *model,
                      const struct model_member *member, const struct glyphs *glyphs, enum column column,
                      char text[CELL])
{
    bool leads = member->has_id && member->id == model->leader;
    double number = number_of(raft, model, member, column);
    size_t progress = progress_of(raft, member);
    const char *shown = "?";
    struct unit_text unit;
    if (column == COLUMN_MEMBER) {
        snprintf(text, CELL, "%s %s", leads ? glyphs->leader : " ", model_member_label(member).text);
        return;
    }
    if (column == COLUMN_STATE)
        shown = leads ? "leader" : progress == SIZE_MAX ? "?" : raft->vars.members[progress].state;
    else if (column == COLUMN_LAG && leads)
        shown = glyphs->none;
    else if (!isnan(number)) {
        bool is_index = column == COLUMN_INDEX || column == COLUMN_MATCH || column == COLUMN_APPLIED;
        unit = is_index                 ? units_grouped((int64_t)number)
               : column == COLUMN_HEARD ? units_age((int64_t)number)
                                        : units_count(number);
        shown = unit.text;
    }
    snprintf(text, CELL, "%s", shown);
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

static int column_of(const struct stretch *stretch, uint64_t index, int width)
{
    if (index <= stretch->from || stretch->to == stretch->from) return 0;
    double part = (double)(index - stretch->from) / (double)(stretch->to - stretch->from);
    return part >= 1 ? width : (int)(part * width);
}

/* Draws the entries that are applied, committed but not applied, and stored but not committed. */
static void draw_log(const struct raft_view *raft, const struct model *model,
                     const struct model_member *member, struct canvas *canvas, int x, int y, int width)
{
    struct stretch stretch = stretch_of(raft, model);
    size_t progress = progress_of(raft, member);
    uint64_t match = progress == SIZE_MAX ? 0 : raft->vars.members[progress].match;
    if (!member->is_fresh) return;
    int applied = column_of(&stretch, member->applied, width),
        index = column_of(&stretch, member->index, width);
    int stored = column_of(&stretch, match, width);
    canvas_fill(canvas, x, y, applied, STYLE_GRAPH, canvas->glyphs->eighths[GLYPHS_LEVELS]);
    if (index > applied)
        canvas_fill(canvas, x + applied, y, index - applied, STYLE_WARNING, canvas->glyphs->shade);
    if (index < applied) index = applied;
    if (stored > index) canvas_fill(canvas, x + index, y, stored - index, STYLE_DIM, canvas->glyphs->shade);
}

/* ---- The page ---- */

static void write_member(struct page *page, const struct raft_view *raft, const struct table_layout *layout,
                         const struct model *model, const struct model_member *member)
{
    const struct table_row row = {page->canvas, layout, page_row(page, NULL), .is_live = true};
    if (row.y < 0) return;

    struct table_slot bar = table_slot(layout, COLUMN_LOG);
    draw_log(raft, model, member, page->canvas, bar.x, row.y, bar.width);
    for (enum column column = 0; column < COLUMNS; column++) {
        char text[CELL];
        cell_text(raft, model, member, page->glyphs, column, text);
        bool lags = column == COLUMN_STATE && strcmp(text, "leader") != 0 && strcmp(text, "replicate") != 0;
        enum style style = column == COLUMN_MEMBER ? STYLE_ACCENT
                           : !member->is_up        ? view_absence_style(member)
                           : lags                  ? STYLE_WARNING
                                                   : STYLE_NORMAL;
        if (column != COLUMN_LOG) table_put(&row, column, style, text);
    }
}

/* Marks the index that a majority has reached, below the bars. */
static void write_commit(struct page *page, const struct raft_view *raft, const struct table_layout *layout,
                         const struct model *model)
{
    int y = page_line(page);
    uint64_t commit = furthest(model);
    struct table_slot bar = table_slot(layout, COLUMN_LOG);
    if (y < 0 || commit == 0 || bar.width == 0) return;

    struct stretch stretch = stretch_of(raft, model);
    int at = column_of(&stretch, commit, bar.width);
    char text[64];
    int size = snprintf(text, sizeof(text), "committed %s", units_grouped((int64_t)commit).text);
    if (at > 0) at--;
    canvas_text(page->canvas, bar.x + at, y, STYLE_GOOD, page->glyphs->rising);
    canvas_text(page->canvas, bar.x + (at > size ? at - size - 1 : at + 2), y, STYLE_DIM, text);
}

static void write_terms(struct page *page, const struct raft_view *raft)
{
    page_heading(page, "terms and their leaders, since etcdtop started");
    int rows[LEADER_TIMELINE_ROWS];
    for (int i = 0; i < LEADER_TIMELINE_ROWS; i++) rows[i] = page_line(page);
    if (rows[0] >= 0 && rows[LEADER_TIMELINE_ROWS - 1] >= 0)
        leader_timeline_draw(&raft->terms, page->canvas, 2, rows[0], page->canvas->width - 4);
}

static void write_log_end(struct page *page, const struct raft_view *raft, const struct model *model)
{
    const struct raft_vars *vars = &raft->vars;
    const struct model_member *member = model_member_by_serial(model, raft->vars_of);
    struct buf heading = {0};
    buf_printf(&heading, "the end of the log%s%s", member == NULL ? "" : ", according to the leader: ",
               member == NULL ? "" : model_member_label(member).text);
    page_heading(page, buf_string(&heading));
    buf_deinit(&heading);
    if (vars->entry_count == 0) {
        page_note(page, STYLE_DIM, vars->is_known ? "this server does not show its log" : "not known");
        return;
    }
    int indexes = page_line(page), cells = page_line(page);
    if (indexes < 0 || cells < 0) return;
    size_t room = (size_t)(page->canvas->width - 3) / ENTRY_WIDTH;
    size_t first = vars->entry_count > room ? vars->entry_count - room : 0;
    for (size_t i = first; i < vars->entry_count; i++) {
        int x = 2 + (int)(i - first) * ENTRY_WIDTH;
        canvas_left(page->canvas, x, indexes, ENTRY_WIDTH - 1, STYLE_DIM,
                    units_grouped((int64_t)vars->entries[i].index).text);
        entry_box_draw(page->canvas, x, cells, ENTRY_WIDTH, vars->entries[i].term, vars->entries[i].kind,
                       vars->entries[i].index <= vars->commit ? LOG_CELL_COMMITTED : LOG_CELL_STORED);
    }
}

static void write_events(struct page *page, const struct model *model)
{
    size_t shown = 0;
    for (size_t i = 0; i < model->event_count && shown < EVENTS_SHOWN; i++) {
        const struct model_event *event = model_event_at(model, i);
        if (!event->is_election) continue;
        if (shown++ == 0) page_heading(page, "elections");
        page_note(page, view_severity_style(event->severity), "%s  %s", units_clock(event->wall).text,
                  event->text);
    }
}

/* Context for sorting. */
struct source {
    const struct raft_view *raft;
    const struct model *model;
};

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct source *source = context;
    const struct model_member *member = source->model->members[item];
    struct sheet_value value = {.number =
                                    number_of(source->raft, source->model, member, (enum column)column)};
    if (column == COLUMN_MEMBER)
        snprintf(value.text, sizeof(value.text), "%s", model_member_label(member).text);
    size_t progress = progress_of(source->raft, member);
    if (column == COLUMN_STATE && progress != SIZE_MAX)
        snprintf(value.text, sizeof(value.text), "%s", source->raft->vars.members[progress].state);
    return value;
}

static void raft_layout(struct view *view, const struct model *model, int width, int height)
{
    struct raft_view *raft = raft_of(view);
    if (model->is_replayed) raft->vars = (struct raft_vars){.is_known = false};
    sheet_order_members(&raft->sheet, model, sort_value, &(struct source){raft, model});
    sheet_layout(view, model, width, height);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct raft_view *raft = (const struct raft_view *)sheet;
    struct table_layout layout;
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < model->member_count; i++)
        write_member(page, raft, &layout, model, model->members[sheet->order[i]]);
    write_commit(page, raft, &layout, model);
    if (!model->is_replayed || model == raft->noted) {
        write_terms(page, raft);
        write_log_end(page, raft, model);
    }
    write_events(page, model);
    if (panel_fits_below(page)) return; /* charts show the rest */
    page_heading(page, "proposals");
    const char *none = page->glyphs->none;
    page_graph(page, "committed/s", &model->proposal_history, 1, units_whole(model->proposal_rate).text);
    page_graph(page, "worst WAL fsync p99", &model->fsync_history, 0.01,
               isnan(model->fsync_worst) ? none : units_seconds(model->fsync_worst).text);
    page_graph(page, "backend commit p99", &model->commit_history, 0.01,
               isnan(model->commit) ? none : units_seconds(model->commit).text);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    (void)sheet;
    const struct model_member *leader = model_member_by_id(model, model->leader);
    buf_printf(out, "term %s  leader %s", model->term == 0 ? "?" : units_grouped((int64_t)model->term).text,
               leader == NULL ? "?" : model_member_label(leader).text);
}

/* ---- Asking the leader ---- */

static void note(struct view *view, const struct model *model)
{
    struct raft_view *raft = raft_of(view);
    const struct model_member *leader = model_member_by_id(model, model->leader);
    bool has_none = model->leader == 0 && (model->members_up > 0 || model->leaderless_since != 0);
    bool is_known = leader != NULL || has_none; /* at the start, the leader may not be listed yet */
    if (model->term > 0 && is_known)
        leader_timeline_note(&raft->terms, model->wall, model->term,
                             leader == NULL ? "" : model_member_label(leader).text);
    uint64_t serial = leader == NULL ? 0 : leader->serial;
    if (serial != raft->vars_of) raft->vars = (struct raft_vars){.is_known = false};
    raft->vars_of = serial;
    raft->noted = model;
    raft->wanted = true;
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct raft_view *raft = raft_of(view);
    if (!raft->wanted || raft->vars_of == 0) return false;
    raft->wanted = false;
    *request = (struct key_request){.id = ++raft->next_id, .kind = KEY_REQUEST_RAFT, .member = raft->vars_of};
    return true;
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct raft_view *raft = raft_of(view);
    if (answer->id != raft->next_id) return; /* answer of a previous leader, or an outdated one */
    if (answer->error == NULL)
        raft_vars_read(&raft->vars, answer->page);
    else
        raft->vars = (struct raft_vars){.is_known = false};
}

static const struct binding bindings[] = {
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter",
     "member",
     "open the member's page",
     BINDING_BOTTOM,
     .run = sheet_choose},
    SHEET_TABLE,
    SHEET_BINDINGS,
};

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const enum panel_chart charts[] = {CHART_PROPOSALS, CHART_LAG, CHART_FSYNC, CHART_COMMIT, CHARTS};
    panel_draw_sheet(view, model, canvas, charts, 0);
}

const struct view_type view_raft = {
    .name = "raft",
    .keys = {'r'},
    .shown = "r",
    .help = "each member's progress in the log",
    .size = sizeof(struct raft_view),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    .note = note,
    .completeness = view_members_completeness,
    .layout = raft_layout,
    .draw = draw,
    .write = write_page,
    .headline = headline,
    .choose = sheet_open_member,
    .next_request = next_request,
    .answer = answer,
};
