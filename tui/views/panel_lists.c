/* The panels of the overview that are lists: findings, events, the most written keys, clients, and space. */
#include "tui/views/panels.h"

#include "accounting/caller.h"
#include "accounting/summary.h"
#include "base/wrap.h"
#include "tools/triage/load_text.h"
#include "tools/triage/report/report.h"
#include "tui/app/view.h"
#include "tui/data/fetch_status.h"
#include "tui/screen/bar.h"

#include <math.h>
#include <stdio.h>

enum { LABEL_WIDTH = 9, CLOCK_WIDTH = 8, FINDINGS_BEFORE_ADVICE = 3 };

#define POLLING_WEIGHT 0.25 /* an etcdtop below this load_weight (about 70 calls/s) is only polling */

/* ---- Findings ---- */

/* Writes a label and wrapped text, and removes the used rows from *area. Pass a NULL canvas to measure the height. */
static void write_wrapped(struct canvas *canvas, struct panel *area, const char *label, enum style style,
                          const char *text)
{
    int width = area->width - LABEL_WIDTH;
    for (; text[0] != 0 && width >= LABEL_WIDTH && area->height > 0; label = "") {
        struct panel row = panel_cut_rows(area, 1);
        struct bytes line =
            area->height == 0 ? bytes_from_string(text) : wrap_next(&text, (struct wrap){.columns = width});
        if (canvas != NULL) canvas_text(canvas, row.x, row.y, STYLE_DIM, label);
        if (canvas != NULL) canvas_put(canvas, row.x + LABEL_WIDTH, row.y, width, style, line);
    }
}

/* Writes the cause and the advice of the first finding, so that the user need not open the triage view. */
static void write_advice(struct canvas *canvas, struct panel *area, const struct model *model)
{
    const struct model_finding *finding = &model->findings[0];
    struct buf next = {0};
    if (finding->command[0] != 0) report_command(finding->command, model->program, &next);
    struct panel row = panel_cut_rows(area, 1);
    if (canvas != NULL) canvas_text(canvas, row.x, row.y, STYLE_HEADING, "what to do first");
    write_wrapped(canvas, area, finding->is_guess ? "maybe" : "likely", STYLE_NORMAL, finding->cause);
    write_wrapped(canvas, area, "do", STYLE_NORMAL, finding->advice);
    write_wrapped(canvas, area, "next", STYLE_ACCENT, buf_string(&next));
    buf_deinit(&next);
}

static int advice_height(const struct model *model, int width)
{
    struct panel area = {.width = width, .height = CANVAS_SIZE_MAX};
    write_advice(NULL, &area, model);
    return area.y;
}

/* How many bytes of a finding's text fit in its first row. Only the first finding gets a second row. */
static size_t first_row_size(const struct model_finding *finding, int width)
{
    int room = width - 3 - CLOCK_WIDTH;
    const char *text = finding->text;
    return room < LABEL_WIDTH ? strlen(text) : wrap_next(&text, (struct wrap){.columns = room}).size;
}

static bool has_second_row(const struct model *model, int width)
{
    return model->findings[0].text[first_row_size(&model->findings[0], width)] != 0;
}

int panel_findings_height(const struct model *model, int width)
{
    int inside = panel_inside((struct panel){.width = width}).width;
    if (model->finding_count == 0) return 1 + PANEL_FRAME;
    /* If the first finding is only a note, reserve no rows for its advice, so that the charts keep their space. */
    int advice = model->findings[0].severity == MODEL_NOTE ? 0 : advice_height(model, inside);
    return (int)model->finding_count + has_second_row(model, inside) + advice + PANEL_FRAME;
}

static void draw_finding(struct canvas *canvas, struct panel row, const struct model *model,
                         const struct model_finding *finding, size_t size)
{
    enum style style = view_severity_style(finding->severity);
    canvas_text(canvas, row.x, row.y, style, view_severity_glyph(canvas->glyphs, finding->severity));
    canvas_put(canvas, row.x + 2, row.y, row.width - 3 - CLOCK_WIDTH, style, bytes_of(finding->text, size));
    if (row.width > 2 * CLOCK_WIDTH)
        canvas_right(canvas, row.x + row.width - CLOCK_WIDTH, row.y, CLOCK_WIDTH, STYLE_DIM,
                     view_since(model, finding->since).text);
}

__attribute__((format(printf, 4, 5))) static void write_fact(struct canvas *canvas, struct panel *area,
                                                             const char *label, const char *format, ...)
{
    char text[MODEL_TEXT];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    write_wrapped(canvas, area, label, STYLE_NORMAL, text);
}

/* Writes the figures behind the cluster's health: latency, quorum, elections and space. */
static void write_facts(struct canvas *canvas, struct panel *area, const struct model *model)
{
    double read = NAN, write = NAN, lag = NAN, used = NAN;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up) continue;
        read = fmax(read, member->experience.read_worst);
        write = fmax(write, member->experience.write_p99);
        lag = fmax(lag, member->lag);
        used = fmax(used, member->quota_used);
    }

    if (isnan(write))
        write_fact(canvas, area, "clients", "reads take up to %s; %s", units_seconds(read).text,
                   model->put_rate == 0 ? "no writes" : "write latency is not known");
    else
        write_fact(canvas, area, "clients", "reads take up to %s, writes up to %s", units_seconds(read).text,
                   units_seconds(write).text);
    write_fact(canvas, area, "quorum", "%zu of %zu %s; a write needs %zu", model->voters_up, model->voters,
               model->voters == 1 ? "voter answers" : "voters answer", model->voters / 2 + 1);
    write_fact(canvas, area, "raft", "%zu %s since start; the slowest member is %s behind",
               model->election_count, model->election_count == 1 ? "election" : "elections",
               units_count(lag).text);
    write_fact(canvas, area, "space", "%s of the quota is used", units_percent(used).text);
}

static const char *words_without_findings(const struct model_verdict *verdict)
{
    if (verdict->health == MODEL_HEALTHY) return "all is well";
    if (verdict->health == MODEL_DEGRADED) return "a vital sign is out of line; 2 shows it";
    return verdict->lacks_only_vitals ? "none; 2 shows what is not measured" : "none so far";
}

void panel_draw_findings(struct canvas *canvas, struct panel panel, const struct model *model)
{
    struct panel area = panel_inside(panel);
    int count = (int)model->finding_count;
    char title[32];
    snprintf(title, sizeof(title), "findings (%d)", count);
    int x = panel_draw(canvas, panel, STYLE_TITLE, title);
    if (count == 0) {
        bool is_well = model->verdict.health == MODEL_HEALTHY;
        canvas_put(canvas, area.x, panel_cut_rows(&area, 1).y, area.width, is_well ? STYLE_GOOD : STYLE_DIM,
                   bytes_from_string(words_without_findings(&model->verdict)));
        if (model->voters_up > 0) write_facts(canvas, &area, model);
        return;
    }

    panel_remark(canvas, panel, x, STYLE_DIM, "2 shows the evidence");
    bool wraps = has_second_row(model, area.width) && area.height > (count > 1 ? 2 : 1);
    /* Divide the rows by priority: the first few findings, then the advice, and then the remaining
     * findings. */
    int rows = area.height - wraps, shown = rows - advice_height(model, area.width);
    if (shown < FINDINGS_BEFORE_ADVICE) shown = FINDINGS_BEFORE_ADVICE;
    if (shown > count) shown = count;
    if (rows - shown < 2) shown = rows < count ? rows : count;

    for (int i = 0; i < shown; i++) {
        const struct model_finding *finding = &model->findings[i];
        struct panel row = panel_cut_rows(&area, 1);
        size_t size = i == 0 && wraps ? first_row_size(finding, row.width) : strlen(finding->text);
        if (i > 0 && i + 1 == shown && shown < count)
            canvas_printf(canvas, row.x, row.y, STYLE_DIM, "%s and %d more", canvas->glyphs->ellipsis,
                          count - i);
        else
            draw_finding(canvas, row, model, finding, size);
        const char *rest = finding->text + size + strspn(finding->text + size, " ");
        if (i == 0 && wraps)
            canvas_left(canvas, row.x + 2, panel_cut_rows(&area, 1).y, row.width - 2,
                        view_severity_style(finding->severity), rest);
    }
    if (area.height >= 2) write_advice(canvas, &area, model);
}

/* ---- Events ---- */

void panel_draw_event(struct canvas *canvas, struct panel row, const struct model_event *event)
{
    enum style style = view_severity_style(event->severity);
    canvas_left(canvas, row.x, row.y, row.width, STYLE_DIM, units_clock(event->wall).text);
    canvas_left(canvas, row.x + CLOCK_WIDTH + 1, row.y, row.width - CLOCK_WIDTH - 1, style,
                event->is_election ? canvas->glyphs->leader
                                   : view_severity_glyph(canvas->glyphs, event->severity));
    canvas_left(canvas, row.x + CLOCK_WIDTH + 3, row.y, row.width - CLOCK_WIDTH - 3, style, event->text);
}

void panel_draw_changes(struct canvas *canvas, struct panel panel, const struct model *model,
                        const struct latest_changes *changes)
{
    struct panel area = panel_inside(panel);
    const char *problem = latest_changes_problem(changes, model);
    struct buf state = {0};
    latest_changes_write_share(changes, &state);
    if (problem != NULL) buf_printf(&state, "%s%s", state.size > 0 ? ", " : "", problem);
    panel_remark(canvas, panel, panel_draw(canvas, panel, STYLE_TITLE, "latest changes"), STYLE_DIM,
                 state.size > 0 ? buf_string(&state) : "live watch");
    buf_deinit(&state);
    if (changes->count == 0) {
        canvas_left(canvas, area.x, area.y, area.width, STYLE_DIM, "none seen yet");
        return;
    }

    int digits = (int)strlen(units_grouped(changes->items[0].revision).text);
    for (const struct latest_change *item = changes->items;
         item < changes->items + changes->count && area.height > 0; item++) {
        struct panel row = panel_cut_rows(&area, 1);
        int x = canvas_printf(canvas, row.x, row.y, STYLE_DIM, "rev %*s  ", digits,
                              units_grouped(item->revision).text);
        x += canvas_text(canvas, row.x + x, row.y, item->is_deletion ? STYLE_WARNING : STYLE_GOOD,
                         item->is_deletion ? "del  " : "put  ");
        canvas_middle(canvas, row.x + x, row.y, row.width - x, STYLE_NORMAL, buf_bytes(&item->key));
    }
}

void panel_draw_events(struct canvas *canvas, struct panel panel, const struct model *model)
{
    struct panel area = panel_inside(panel);
    panel_draw(canvas, panel, STYLE_TITLE, "events");
    if (model->event_count == 0)
        canvas_left(canvas, area.x, area.y, area.width, STYLE_DIM, "none since the start");
    for (size_t i = 0; i < model->event_count && area.height > 0; i++)
        panel_draw_event(canvas, panel_cut_rows(&area, 1), model_event_at(model, i));
}

/* ---- most written keys, busiest clients and quota use ---- */

void panel_draw_writers(struct canvas *canvas, struct panel panel, const struct model *model, bool of_keys)
{
    enum { NUMBERS_WIDTH = 17 };
    const struct traffic *traffic = &model->traffic;
    const struct traffic_row *top[TRAFFIC_ROWS_MAX];
    struct panel area = panel_inside(panel);
    double seconds = traffic_seconds(traffic);
    size_t count = of_keys ? traffic_top(traffic->keys, traffic->key_count, top, TRAFFIC_ROWS_MAX)
                           : traffic_top(traffic->prefixes, traffic->prefix_count, top, TRAFFIC_ROWS_MAX);
    int x = panel_draw(canvas, panel, STYLE_TITLE, of_keys ? "most written keys" : "most written prefixes");
    if (count == 0) {
        canvas_left(canvas, area.x, area.y, area.width, STYLE_DIM,
                    model->put_rate == 0       ? "no writes right now"
                    : model->access.is_limited ? "needs a user who may read all keys"
                                               : "no writes sampled yet");
        return;
    }

    char text[64];
    snprintf(text, sizeof(text), "%s ago", units_age(model->now - traffic->ended).text);
    panel_remark(canvas, panel, x, STYLE_DIM, text);
    for (size_t i = 0; i < count && area.height > 0 && area.width > NUMBERS_WIDTH; i++) {
        struct panel row = panel_cut_rows(&area, 1);
        canvas_middle(canvas, row.x, row.y, row.width - NUMBERS_WIDTH, STYLE_ACCENT, traffic_row_key(top[i]));
        canvas_printf(canvas, row.x + row.width - NUMBERS_WIDTH, row.y, STYLE_NORMAL, " %5s/s  %5s/s",
                      units_whole(top[i]->writes / seconds).text, units_bytes(top[i]->bytes / seconds).text);
    }
}

bool panel_client_only_polls(const Cetcdpb__Client *client, const Cetcdpb__ClientListResponse *list)
{
    struct load own = load_of_message(client->load), all = load_of_message(list->load);
    return caller_is_dashboard(bytes_from_string(client->caller->agent)) &&
           load_weight(&own, &all) < POLLING_WEIGHT;
}

static const struct model_fetch *clients_of(const void *context, const struct model_member *member)
{
    (void)context;
    return model_member_is_original(member) ? NULL : &member->clients;
}

void panel_add_caller(struct short_names *names, const Cetcdpb__Caller *caller)
{
    struct buf name = {0};
    if (caller != NULL) summary_write_caller(&name, caller);
    short_names_add(names, buf_bytes(&name));
    buf_deinit(&name);
}

void panel_draw_clients(struct canvas *canvas, struct panel panel, const struct model *model)
{
    enum { NUMBERS_WIDTH = 33 };
    const Cetcdpb__ClientListResponse *list = model->clients.now;
    struct panel area = panel_inside(panel);
    struct short_names names = {.cuts_ends = true};
    struct completeness completeness = fetch_status_of_members(model, clients_of, NULL, "the clients");
    if (list == NULL) completeness = completeness_worse(completeness, completeness_reading(0, "the clients"));
    int x = panel_draw(canvas, panel, STYLE_TITLE, "busiest clients");

    int first = area.y;
    for (size_t i = 0; list != NULL && i < list->n_clients && area.height > 0 && area.width > NUMBERS_WIDTH;
         i++) {
        const Cetcdpb__Client *client = list->clients[i];
        if (panel_client_only_polls(client, list)) continue;
        const Cetcdpb__Load *load = client->load;
        struct panel row = panel_cut_rows(&area, 1);
        panel_add_caller(&names, client->caller);
        canvas_printf(canvas, row.x + row.width - NUMBERS_WIDTH, row.y, STYLE_NORMAL,
                      " %5s/s  %5s/s out %6s node", load_text(load, MEASURE_CALLS).text,
                      load_text(load, MEASURE_OUT).text, load_text(load, MEASURE_TIME).text);
    }
    for (size_t i = 0; i < names.count; i++)
        short_names_draw(&names, i, canvas, area.x, first + (int)i, area.width - NUMBERS_WIDTH, STYLE_ACCENT);

    if (names.count == 0)
        view_draw_empty(canvas, area.x, area.y, area.width, &completeness,
                        list != NULL && list->clients_left_out > 0 ? "the busiest are dashboards"
                                                                   : "no other client has made a request");
    else if (completeness.state == COMPLETENESS_STOPPED)
        panel_remark(canvas, panel, x, STYLE_WARNING, completeness.text);
    short_names_deinit(&names);
}

void panel_draw_space(struct canvas *canvas, struct panel panel, const struct model *model)
{
    enum { NAME = 10, NUMBERS_WIDTH = 15 };
    struct panel area = panel_inside(panel);
    int64_t soonest = 0;
    int x = panel_draw(canvas, panel, STYLE_TITLE, "quota used"), width = area.width - NAME - NUMBERS_WIDTH;

    for (size_t i = 0; i < model->member_count && area.height > 0 && width > 0; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_foreign || !member->has_id) continue;
        int y = panel_cut_rows(&area, 1).y;
        double used = member->is_fresh ? member->quota_used : NAN,
               size = member->is_fresh ? (double)member->db_size : NAN;
        int64_t left = isnan(used) ? 0 : model_quota_full_in(member);
        if (left > 0 && (soonest == 0 || left < soonest)) soonest = left;
        canvas_middle(canvas, area.x, y, NAME - 1, panel_member_style(model, member),
                      bytes_from_string(model_member_label(member).text));
        bar_draw_gauge(canvas, area.x + NAME, y, width,
                       used >= MODEL_QUOTA_HIGH ? STYLE_WARNING : STYLE_GRAPH, used);
        canvas_printf(canvas, area.x + NAME + width, y, STYLE_NORMAL, " %5s of %5s", units_bytes(size).text,
                      units_bytes(size / used).text);
    }

    char text[64];
    snprintf(text, sizeof(text), "full in %s", units_age(soonest).text);
    if (soonest > 0) panel_remark(canvas, panel, x, STYLE_WARNING, text);
}
