/* The triage view lists the findings, one for each cause. The selected one is shown in full, with its cause, what to do,
 * and the evidence. Below are the certificates, the links and the load, each folded into a line unless it matters. */
#include "base/array.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/report/report.h"
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/fetch_status.h"
#include "tui/views/panels.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

enum { TRAFFIC_SHOWN = 3, EVENTS_SHOWN = 12 };

struct triage_view {
    struct sheet sheet;
    /* Identifies the selected finding. Its row number would change when other findings appear above it. */
    char id[sizeof(((struct model_finding *)NULL)->id)]; /* "" if nothing is selected */
    uint64_t subject;
    bool is_unfolded;
};

static void write_folded(struct page *page, const char *title, const char *summary)
{
    page_note(page, STYLE_DIM, "%s %s: %s", page->glyphs->closed, title, summary);
}

static bool has_finding_about(const struct model *model, Cetcdpb__Resource resource)
{
    for (size_t i = 0; i < model->finding_count; i++)
        if (model->findings[i].resource == resource) return true;
    return false;
}

/* ---- Findings ---- */

static void write_finding(struct page *page, const struct model *model, const struct model_finding *finding)
{
    bool is_selected;
    int y = page_row(page, &is_selected);
    if (y >= 0)
        panel_draw_finding(page->canvas, (struct panel){page->x + 2, y, page->width - 3, 1}, model, finding);
    if (!is_selected) return;

    struct buf next = {0};
    if (finding->command[0] != 0) report_command(finding->command, model->program, &next);
    /* If the finding's text was cut off in its row, repeat it in full. */
    if (strlen(finding->text) + 14 > (size_t)page->width)
        page_paragraph(page, "", STYLE_NORMAL, finding->text);
    page_paragraph(page, finding->is_guess ? "maybe" : "likely", STYLE_NORMAL, finding->cause);
    page_paragraph(page, "do", STYLE_NORMAL, finding->advice);
    page_paragraph(page, "next", STYLE_ACCENT, buf_string(&next));
    buf_deinit(&next);
    page_paragraph(page, "then", STYLE_DIM, finding->check);
    for (size_t i = 0; i < finding->evidence_count; i++)
        page_paragraph(page, i == 0 ? "evidence" : "", STYLE_NORMAL, finding->evidence[i]);
}

static void write_host(struct page *page, const struct model *model)
{
    struct buf line = {0};
    report_own_delay(model, &line);
    if (line.size > 0) page_note(page, STYLE_DIM, "%s", buf_string(&line));
    const char *withheld = report_withheld(model);
    if (withheld != NULL) page_note(page, STYLE_DIM, "%s", withheld);
    buf_deinit(&line);
}

static bool certificates_matter(const struct model *model)
{
    for (size_t i = 0; model->host != NULL && i < model->host->certificate_count; i++)
        if (model->host->certificates[i].is_needed &&
            model->host->certificates[i].state > CERTIFICATE_NOT_CHECKED)
            return true;
    return has_finding_about(model, CETCDPB__RESOURCE__CERTIFICATES);
}

static void write_certificates(struct page *page, const struct model *model)
{
    struct buf line = {0};
    for (size_t i = 0; model->host != NULL && i < model->host->certificate_count; i++) {
        const struct model_certificate *row = &model->host->certificates[i];
        enum style style = !row->is_needed                         ? STYLE_DIM
                           : row->state > CERTIFICATE_ENDS_SOON    ? STYLE_BAD
                           : row->state <= CERTIFICATE_NOT_CHECKED ? STYLE_NORMAL
                                                                   : STYLE_WARNING;
        if (i == 0) page_heading(page, REPORT_CERTIFICATES);
        buf_clear(&line);
        size_t path = report_certificate(row, &line);
        int y = page_line(page);
        if (y < 0) continue;

        int x = page->x + 2, room = page->width - 3;
        canvas_put(page->canvas, x, y, room, style, bytes_of(line.data, path));
        if (room > (int)path)
            canvas_middle(page->canvas, x + (int)path, y, room - (int)path, style,
                          bytes_skip(buf_bytes(&line), path));
    }
    buf_deinit(&line);
}

static void write_all_findings(struct page *page, const struct model *model)
{
    page_heading(page, "what to do");
    for (size_t i = 0; i < model->finding_count; i++) {
        page->selected = page->row_count; /* select each finding in turn, so that it is written in full */
        write_finding(page, model, &model->findings[i]);
    }
    write_host(page, model);
    write_certificates(page, model);
}

void view_triage_print(const struct model *model, struct canvas *canvas, int width,
                       const struct glyphs *glyphs)
{
    struct page page = {.glyphs = glyphs, .width = width};
    write_all_findings(&page, model);
    size_t lines = page.at;
    canvas_resize(canvas, width, (int)lines + SHEET_HEADER, glyphs);
    page = (struct page){.canvas = canvas, .glyphs = glyphs, .width = canvas->width, .height = lines};
    write_all_findings(&page, model);
    /* Erase the selection's cursor, which a printed report does not need. */
    for (int y = 0; y < canvas->height; y++) canvas_text(canvas, 0, y, STYLE_NORMAL, " ");
}

/* ---- Who reaches whom ---- */

/* Appends the state of the member's link to each peer, as that member sees it. Returns whether a link is lost. */
static bool say_peers(const struct model *model, const struct model_member *member, struct buf *out)
{
    if (member->report == NULL && !member->has_metrics) {
        buf_append_string(out, "?");
        return false;
    }
    bool any_is_lost = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (other == member || !other->listed) continue;
        enum link_state state = link_of(model, member, other).state;
        bool is_lost = state > LINK_WHOLE;
        any_is_lost |= is_lost;
        buf_printf(out, "%s%s %s", out->size > 0 ? "  " : "", model_member_label(other).text,
                   state == LINK_CUT     ? "LOST"
                   : state == LINK_WHOLE ? "ok"
                                         : link_state_name(state));
    }
    if (out->size == 0) buf_append_string(out, model->member_list.answered != 0 ? "none" : "?");
    return any_is_lost;
}

/* A link whose state is not known is not taken for whole. */
static bool links_matter(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || member->is_foreign) return true;
        for (size_t k = 0; k < model->member_count; k++)
            if (k != i && link_of(model, member, model->members[k]).state != LINK_WHOLE) return true;
    }
    return model->member_count == 0 || has_finding_about(model, CETCDPB__RESOURCE__LINK);
}

static void write_reachability(struct page *page, const struct model *model)
{
    page_heading(page, "who reaches whom");
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        struct buf here = {0}, peers = {0};
        if (member->is_up && !member->is_foreign)
            buf_printf(&here, "ok %s", units_seconds((double)member->round_trip / 1e9).text);
        else
            buf_append_string(&here,
                              member->is_foreign ? "other cluster" : model_member_state(model, member));
        bool any_is_lost = say_peers(model, member, &peers);

        int y = page_line(page);
        if (y >= 0) {
            int x = page->x + 2;
            canvas_left(page->canvas, x, y, 16, STYLE_ACCENT, model_member_label(member).text);
            canvas_printf(page->canvas, x + 17, y, member->is_up ? STYLE_NORMAL : view_absence_style(member),
                          "from here %s", buf_string(&here));
            canvas_printf(page->canvas, x + 41, y, any_is_lost ? STYLE_WARNING : STYLE_NORMAL,
                          "its peers: %s", buf_string(&peers));
        }
        buf_deinit(&here);
        buf_deinit(&peers);
    }
}

/* ---- Sources of load ---- */

/* Shows the rows with the most bytes, largest first. */
static void write_rows(struct page *page, const char *label, const struct traffic *traffic,
                       const struct traffic_row *rows, size_t count)
{
    const struct traffic_row *top[TRAFFIC_SHOWN];
    double seconds = traffic_seconds(traffic);
    count = traffic_top(rows, count, top, TRAFFIC_SHOWN);
    for (size_t i = 0; i < count; i++) {
        int x = page->x + 2, y = page_line(page);
        if (y < 0) continue;
        canvas_left(page->canvas, x, y, 16, STYLE_DIM, i == 0 ? label : "");
        canvas_printf(page->canvas, x + 17, y, STYLE_NORMAL, "%5s/s  %5s writes/s",
                      units_bytes(top[i]->bytes / seconds).text, units_whole(top[i]->writes / seconds).text);
        canvas_middle(page->canvas, x + 41, y, page->width - 44, STYLE_ACCENT, traffic_row_key(top[i]));
    }
}

/* Load may also be behind a finding whose resource is not known, such as slow calls. */
static bool load_matters(const struct model *model)
{
    static const Cetcdpb__Resource strained[] = {
        CETCDPB__RESOURCE__CLIENTS,    CETCDPB__RESOURCE__DISK, CETCDPB__RESOURCE__PROCESSOR,
        CETCDPB__RESOURCE__MEMORY,     CETCDPB__RESOURCE__DATA, CETCDPB__RESOURCE__DESCRIPTORS,
        CETCDPB__RESOURCE__UNSPECIFIED};
    for (size_t i = 0; i < ARRAY_COUNT(strained); i++)
        if (has_finding_about(model, strained[i])) return true;
    return false;
}

static void write_load(struct page *page, const struct model *model)
{
    const struct traffic *traffic = &model->traffic;
    page_heading(page, "who causes the load");
    size_t first = page->at;
    if (traffic->writes > 0) {
        write_rows(page, "prefixes written", traffic, traffic->prefixes, traffic->prefix_count);
        write_rows(page, "keys written", traffic, traffic->keys, traffic->key_count);
    }
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        int y = member->is_up && member->has_metrics ? page_line(page) : -1;
        if (y < 0) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        int x = page->x + 2;
        canvas_left(page->canvas, x, y, 16, STYLE_ACCENT, model_member_label(member).text);
        canvas_printf(page->canvas, x + 17, y, STYLE_NORMAL,
                      "%5s/s sent %5s %-8s %5s behind %4s new leases/s",
                      units_bytes(ring_at(&member->sent_history, 0)).text, units_whole(scrape->watchers).text,
                      scrape->watchers == 1 ? "watcher" : "watchers", units_whole(scrape->slow_watchers).text,
                      units_whole(member->grant_rate).text);
        canvas_live(page->canvas, x + 17, y, page->width - 19);
    }
    if (page->at == first) page_note(page, STYLE_DIM, "not known: no member has sent its metrics");
}

static void write_events(struct page *page, const struct model *model)
{
    if (model->event_count > 0) page_heading(page, "events");
    for (size_t i = 0; i < model->event_count && i < EVENTS_SHOWN; i++) {
        const struct model_event *event = model_event_at(model, i);
        page_note(page, view_severity_style(event->severity), "%s  %s", units_clock(event->wall).text,
                  event->text);
    }
    if (model->event_count > EVENTS_SHOWN) page_note(page, STYLE_DIM, "and earlier ones");
}

/* ---- The page ---- */

/* Keeps the selection on its finding when others appear or disappear. */
static void tick(struct view *view, struct app *app)
{
    struct triage_view *own = (struct triage_view *)view;
    const struct model *model = app_model(app);
    for (size_t i = 0; own->id[0] != 0 && i < model->finding_count; i++)
        if (strcmp(model->findings[i].id, own->id) == 0 && model->findings[i].subject == own->subject)
            own->sheet.selected = i;
}

/* Lays out the sheet, and notes which finding is selected. */
static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct triage_view *own = (struct triage_view *)view;
    sheet_layout(view, model, width, height);

    own->id[0] = 0;
    if (own->sheet.selected >= model->finding_count) return;
    memcpy(own->id, model->findings[own->sheet.selected].id, sizeof(own->id));
    own->subject = model->findings[own->sheet.selected].subject;
}

/* A member that does not answer is itself a finding, so it does not make this list incomplete. */
static struct completeness completeness(const struct view *view, const struct model *model)
{
    (void)view;
    if (model->finding_count == 0 && model->verdict.health != MODEL_HEALTHY)
        return completeness_reading(0, "the members' answers");
    if (model->finding_count == MODEL_FINDINGS_MAX)
        return completeness_stopped(NULL, "only the %d most severe findings", MODEL_FINDINGS_MAX);
    if (model->access.kind == ACCESS_BY_ROLES)
        return completeness_within("without the root role, clients and hashes are not checked");
    return completeness_complete();
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    enum { SPLIT_WIDTH = 150 };
    page_split(page, SPLIT_WIDTH);
    struct completeness findings = completeness(&sheet->view, model);
    if (findings.state == COMPLETENESS_READING)
        page_empty(page, sheet, findings, "");
    else if (model->finding_count == 0)
        page_note(page, STYLE_GOOD, "%s nothing is wrong that can be seen from here", page->glyphs->good);
    for (size_t i = 0; i < model->finding_count; i++) write_finding(page, model, &model->findings[i]);
    write_host(page, model);
    page_aside(page);

    bool all = ((const struct triage_view *)sheet)->is_unfolded;
    bool shows_certificates = all || certificates_matter(model), shows_links = all || links_matter(model),
         shows_load = all || load_matters(model);
    if (shows_certificates) write_certificates(page, model);
    if (shows_links) write_reachability(page, model);
    if (shows_load) write_load(page, model);

    if (page->at > 0) (void)page_line(page);
    if (!shows_certificates && model->host != NULL && model->host->certificate_count > 0)
        write_folded(page, "certificates on this host", "none in use ends soon");
    if (!shows_links) write_folded(page, "who reaches whom", "every member answers, and no link is lost");
    if (!shows_load) write_folded(page, "who causes the load", "no finding points to it");
    page_note(page, STYLE_DIM, "H shows the timeline of what has happened before");
    write_events(page, model);
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const enum panel_chart charts[] = {CHART_READS, CHART_WRITES, CHART_REQUESTS, CHART_FSYNC,
                                              CHART_LAG,   CHART_CPU,    CHARTS};
    panel_draw_sheet(view, model, canvas, charts, 0);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    if (completeness(&sheet->view, model).state == COMPLETENESS_READING) return;
    buf_printf(out, "%zu finding%s", model->finding_count, model->finding_count == 1 ? "" : "s");
}

/* ---- Key bindings ---- */

static void run_next(struct view *view, struct app *app)
{
    const struct model *model = app_model(app);
    const struct sheet *sheet = (const struct sheet *)view;
    if (sheet->selected >= model->finding_count)
        app_message(app, MODEL_NOTE, "there is nothing to be done");
    else if (model->findings[sheet->selected].command[0] == 0)
        app_message(app, MODEL_NOTE, "no command helps here: see what to do");
    else
        app_command(app, model->findings[sheet->selected].command);
}

static void choose(struct sheet *sheet, struct app *app)
{
    run_next(&sheet->view, app);
}

static void run_copy(struct view *view, struct app *app)
{
    (void)view;
    struct buf text = {0};
    report_text(app_model(app), app_model(app)->program, &text);
    app_copy(app, buf_bytes(&text), "the whole report, for a ticket");
    buf_deinit(&text);
}

static void run_fold(struct view *view, struct app *app)
{
    (void)app;
    ((struct triage_view *)view)->is_unfolded ^= true;
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    size_t selected = ((const struct sheet *)view)->selected;
    bool has_next = selected < model->finding_count && model->findings[selected].command[0] != 0;
    if (binding->run == run_fold && !((const struct triage_view *)view)->is_unfolded) return "unfold";
    return binding->run == run_next && !has_next ? NULL : binding->label;
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "next",
     "run the next command of the selected finding; what changes something asks first",
     BINDING_BOTTOM,
     .run = run_next},
    {{'F'},
     "F",
     "fold",
     "show or fold what is healthy: certificates, links and load",
     BINDING_BOTTOM,
     .run = run_fold},
    LIST_COPY("copy the whole report as text for a ticket", run_copy),
    SHEET_BINDINGS,
};

const struct view_type view_triage = {
    .name = "triage",
    .keys = {'t'},
    .shown = "t",
    .help = "what is wrong, and what to do",
    .size = sizeof(struct triage_view),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    .tick = tick,
    .completeness = completeness,
    .layout = layout,
    .draw = draw,
    .write = write_page,
    .headline = headline,
    .choose = choose,
    .hint = hint,
};
