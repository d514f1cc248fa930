/* The triage view shows the vital signs, and lists the findings, one for each cause, the worst first. The pane says
 * what is wrong and what to do, and then gives the evidence. */
#include "tools/triage/report/report.h"
#include "tools/triage/report/vitals_table.h"
#include "tui/views/member_rows.h"
#include "tui/views/panels.h"
#include "tui/views/triage_checks.h"

#include <inttypes.h>
#include <sys/param.h>

enum { FINDING, SINCE };

static const struct column columns[] = {
    [FINDING] = {"FINDING", COLUMN_TEXT, .help = "what is wrong; there is one finding for each cause"},
    [SINCE] = {"SINCE", COLUMN_NUMBER, .help = "when it began; \"at start\": before this program did"},
};

/* A member that does not answer is itself a finding, so it does not make this list incomplete. */
static struct completeness completeness(const struct model *model)
{
    bool has_verdict = model->verdict.health != MODEL_UNKNOWN || model->verdict.lacks_only_vitals;
    if (model->finding_count == 0 && !has_verdict) return completeness_reading(0, "the members' answers");
    if (model->finding_count == MODEL_FINDINGS_MAX)
        return completeness_stopped(NULL, "only the %d most severe findings", MODEL_FINDINGS_MAX);
    if (model->access.kind == ACCESS_BY_ROLES)
        return completeness_within("without the root role, clients and hashes are not checked");
    return completeness_complete();
}

static void note_blind_spots(struct list *list, const struct model *model)
{
    struct buf remark = {0};
    report_vitals_remark(model, &remark);
    if (remark.size > 0) list_note(list, STYLE_NORMAL, "%s", buf_string(&remark));
    buf_deinit(&remark);

    struct buf delay = {0};
    report_own_delay(model, &delay);
    if (delay.size > 0) list_note(list, STYLE_DIM, "%s", buf_string(&delay));
    if (report_withheld(model) != NULL) list_note(list, STYLE_DIM, "%s", report_withheld(model));
    buf_deinit(&delay);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct completeness state = completeness(model);
    for (size_t i = 0; i < model->finding_count; i++) {
        const struct model_finding *finding = &model->findings[i];
        struct bytes id = place_of_finding(finding, list->arena).id;
        list_add(list, (struct row){id, finding, .name = bytes_from_string(finding->text),
                                    .more = bytes_from_string(finding->cause)});
    }
    if (!model_sees_no_fault(&model->verdict)) list->none = "no finding fits";
    note_blind_spots(list, model);
    if (state.state == COMPLETENESS_READING) return state;

    list_remark(list, "%zu finding%s", model->finding_count, model->finding_count == 1 ? "" : "s");
    if (model->finding_count > 0) return state;
    triage_checks_note(list);
    list_note(list, STYLE_DIM, "] shows the timeline of what has happened before");
    return state;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct model_finding *finding = item;
    if (column == SINCE) {
        cell_number(cell, (double)finding->since, view_since(list->model, finding->since));
        cell->style = STYLE_DIM;
        return;
    }
    cell_text(cell, view_severity_style(finding->severity), "%s %s",
              view_severity_glyph(app_glyphs(list->view.app), finding->severity), finding->text);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model *model = list->model;
    const struct model_finding *finding = item;
    const struct model_member *member = model_member_by_serial(model, finding->member);
    pane_title(pane, "%s", finding->id);
    pane_remark(pane, "%s", finding_severity_name(finding->severity));
    pane_say(pane, "what", view_severity_style(finding->severity), "%s", finding->text);
    pane_say(pane, finding->is_guess ? "maybe" : "likely", STYLE_NORMAL, "%s", finding->cause);
    pane_say(pane, "do", STYLE_NORMAL, "%s", finding->advice);
    if (member != NULL) member_describe_replacing(member, pane);
    if (finding->command[0] != 0) {
        struct buf next = {0};
        report_command(finding->command, model->program, &next);
        pane_command(pane, "next", arena_take_text(pane->arena, &next));
    }
    pane_say(pane, "more", STYLE_NORMAL, "%s", finding->more);
    pane_say(pane, "done when", STYLE_DIM, "%s", finding->check);

    if (finding->client[0] != 0)
        pane_link(pane, "client", place_of_client(finding->client), "%s", finding->client);
    if (member != NULL)
        pane_link(pane, "member", place_of_member(member->serial, pane->arena), "%s",
                  model_member_label(member).text);
    for (size_t i = 0; i < finding->evidence_count; i++)
        pane_say(pane, i == 0 ? "evidence" : "", STYLE_NORMAL, "%s", finding->evidence[i]);
    triage_checks_describe(model, pane);
}

static int measure_vitals(const struct list *list, int width)
{
    struct panel inside = panel_inside((struct panel){.width = width});
    return vitals_table_of(list->model, inside.width, list->arena).line_count + PANEL_FRAME;
}

static void draw_vitals(const struct list *list, struct canvas *canvas, struct panel area)
{
    static const enum style styles[] = {
        [VITAL_UNKNOWN] = STYLE_DIM, [VITAL_GOOD] = STYLE_NORMAL, [VITAL_BAD] = STYLE_WARNING};
    struct panel inside = panel_inside(area);
    const struct vitals_table table = vitals_table_of(list->model, inside.width, list->arena);
    panel_draw(canvas, area, STYLE_TITLE, "vital signs");
    EACH_OF (sign, table.cells, table.cell_count) {
        struct bytes text = bytes_from_string(sign->text);
        int room = inside.width - sign->column;
        /* A number that is cut off would be misread. */
        if (sign->column > 0 && canvas_measure(text) > room) continue;
        canvas_put(canvas, inside.x + sign->column, inside.y + sign->line, room,
                   sign->line == 0 ? STYLE_HEADING : styles[sign->state], text);
    }
}

static const enum panel_chart charts[] = {CHART_READS, CHART_WRITES, CHART_REQUESTS, CHART_FSYNC,
                                          CHART_LAG,   CHART_CPU,    CHARTS};

static int measure_figure(const struct list *list, int width)
{
    int events = list->model->event_count > 0 ? (int)list->model->event_count + PANEL_FRAME : 0;
    return events + panel_charts_height(width, list->model, charts, 0);
}

static void draw_figure(const struct list *list, struct canvas *canvas, struct panel area)
{
    int events = (int)list->model->event_count + PANEL_FRAME;
    int room = MAX(area.height / 2, area.height - panel_charts_height(area.width, list->model, charts, 0));
    if (events > PANEL_FRAME)
        panel_draw_events(canvas, panel_cut_rows(&area, MIN(events, MAX(room, 6))), list->model);
    if (area.height > PANEL_FRAME) panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type findings_list = {
    .none = "nothing is wrong that can be seen from here",
    LIST_COLUMNS(columns),
    .favours_pane = true,
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_figure,
    .measure_figure = measure_figure,
    .draw_summary = draw_vitals,
    .measure_summary = measure_vitals,
};

/* ---- Actions ---- */

/* Returns the command that the selected finding suggests running next, or NULL if it has none or commands
 * cannot run. */
static const char *next_command(const struct view *view)
{
    const struct model_finding *finding = list_item(view);
    return finding != NULL && finding->command[0] != 0 && app_accepts_commands(view->app) ? finding->command
                                                                                          : NULL;
}

static const char *why_no_next(const struct view *view)
{
    if (list_item(view) == NULL) return "there is nothing to be done";
    if (next_command(view) != NULL || pane_current(view->pane) != NULL) return NULL;
    return "no command helps here: see what to do";
}

static const char *next_label(const struct view *view)
{
    return next_command(view) != NULL ? "next" : "open";
}

static void run_next(struct view *view, struct app *app)
{
    const struct model_finding *finding = list_item(view);
    if (next_command(view) == NULL)
        app_follow(app, pane_current(view->pane)->target);
    else if ((finding->command_effects & CHANGES_CLUSTER) != 0)
        app_begin_command(app, bytes_from_string(finding->command)); /* let the user confirm it with Enter */
    else
        app_command(app, finding->command);
}

static const struct model_member *selected_member(const struct view *view)
{
    const struct model_finding *finding = list_item(view);
    return finding != NULL ? model_member_by_serial(app_model(view->app), finding->member) : NULL;
}

static const char *why_not_replace(const struct view *view)
{
    const struct model_member *member = selected_member(view);
    if (member == NULL || !member_seems_lost(member)) return "no finding about a lost member is selected";
    return member_may_change(view->app) ? NULL : "the members cannot be changed now";
}

/* Replaces the finding's member by opening the members view on it and pressing %. That view then shows the
 * new member's progress. */
static void run_replace(struct view *view, struct app *app)
{
    app_follow(app, member_rows_place(&view_members, selected_member(view), app_scratch(app)));
    list_arrange((struct list *)app_view(app, &view_members), app_model(app));
    list_unmark(app_view(app, &view_members));
    app_press(app, '%');
}

static void run_copy(struct view *view, struct app *app)
{
    struct buf text = {0};
    (void)view;
    report_text(app_model(app), app_model(app)->program, &text);
    app_copy(app, buf_bytes(&text), "the whole report, for a ticket");
    buf_deinit(&text);
}

static void run_checks(struct view *view, struct app *app)
{
    (void)view;
    app_open(app, &view_checks);
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "next",
     "run the finding's next command, or else open its client or member; a change waits for a second Enter",
     BINDING_BOTTOM,
     run_next,
     why_no_next,
     next_label},
    {{'%'},
     "%",
     "replace",
     "replace the finding's member if it is dead or has lost its data, step by step",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT,
     run_replace,
     .why_not = why_not_replace},
    {{'F'},
     "F",
     "checks",
     "show all that is checked: certificates, links, load and events",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     .run = run_checks},
    LIST_COPY("copy the whole report as text for a ticket", run_copy),
};

const struct view_type view_triage = {
    .name = "triage",
    .help = "what is wrong, and what to do",
    .legend = "<, ?\ta vital sign that is out of line, or was not measured\n"
              "red\ta critical finding\n"
              "yellow\ta warning; other findings are notes\n"
              "likely, maybe\tthe cause that the facts point to, or candidates if they do not decide\n"
              "done when\thow to see that the advice has worked\n",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(findings_list),
};
