/* The cluster at a glance: its members and leader, load, space, findings and recent events. */
#include "triage/findings.h"
#include "triage/units.h"
#include "tui/app/sheet.h"
#include "tui/screen/bar.h"
#include "tui/screen/sparkline.h"
#include "tui/views/member_table.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

enum {
    HEADER_ROWS = 3,
    TABLE_X = 2,
    GRAPH_LABEL = 14,
    GRAPH_VALUE = 7,
    GRAPH_ROWS = 3,
    FINDINGS_SHOWN = 6,
    EVENTS_SHOWN = 10,
    EVENTS_PRINTED = 20,
    SPLIT_WIDTH = 160,
    MEMBER_LABEL = 10,
    QUOTA_TEXT = 12, /* "100% of 2.0G" */
    GRAPH_HEIGHT_MAX = 6,
    MEMBER_GRAPH_HEIGHT_MAX = 3,
    /* Rows that stay free for findings and events, so that the first ones do not move everything. */
    FINDINGS_RESERVED = 3,
    EVENTS_RESERVED = 5,
    ADVICE_LABEL = 8,
    WRITERS_SHOWN = 5,
};

/* Only the table functions of the sheet are used, for sorting and for selecting columns. */
struct overview {
    struct sheet sheet;
    struct selection members;
    uint64_t shown[MODEL_MEMBERS_MAX]; /* serials of the rows that match the filter */
    size_t shown_count;
    uint64_t selected; /* serial of the selected member */
    /* The position of each section in the last layout. 0 rows: hidden. */
    struct place {
        int x, width, y, rows;
        int height; /* rows of one graph */
    } table, graphs, members_graphs, findings, advice, writers, events;
    int width;
    bool is_report; /* as long as needed, instead of filling a screen */
};

/* The rows from one graph to the next: only tall ones need a blank line between them. */
static int step_of(int height)
{
    return height > 1 ? height + 1 : 1;
}

/* ---- Drawing ---- */

static int draw_value(struct canvas *canvas, int x, int y, const char *label, const char *value,
                      int columns_wide)
{
    x += canvas_printf(canvas, x, y, STYLE_DIM, "%s ", label);
    canvas_left(canvas, x, y, columns_wide, STYLE_NORMAL, value);
    canvas_live(canvas, x, y, columns_wide);
    return x + columns_wide + 1;
}

/* The verdict takes the end of the line. */
static void draw_title(const struct model *model, struct canvas *canvas)
{
    int right = canvas->width - VIEW_VERDICT_WIDTH, x = 10;
    if (x <= right) canvas_text(canvas, 1, 0, STYLE_TITLE, "etcdtop");
    if (model->revision > 0 && x + 25 <= right) {
        int start = x;
        x += canvas_printf(canvas, x, 0, STYLE_NORMAL, "rev %s  term %s", units_grouped(model->revision).text,
                           units_grouped((int64_t)model->term).text);
        canvas_live(canvas, start, 0, x - start);
    }
    if (model->has_cluster_id && x + 26 <= right)
        canvas_printf(canvas, x + 2, 0, STYLE_DIM, "cluster %016" PRIx64, model->cluster_id);
}

static void say_leader(const struct model *model, const struct glyphs *glyphs, struct buf *out)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    if (model->leader != 0)
        buf_printf(out, "%s (%s%s)", leader == NULL ? "?" : model_member_label(leader).text,
                   model->leader_since_is_known ? "" : ">",
                   units_age(model->wall - model->leader_since).text);
    else if (model->leaderless_since != 0)
        buf_printf(out, "%s NONE (%s)", glyphs->bad, units_age(model->wall - model->leaderless_since).text);
    else
        buf_append_string(out, "?");
}

static void draw_activity(const struct model *model, struct canvas *canvas)
{
    struct buf leader = {0};
    say_leader(model, canvas->glyphs, &leader);
    int x = 1 + canvas_text(canvas, 1, 1, STYLE_DIM, "leader ");
    bool is_lost = model->leader == 0 && model->leaderless_since != 0;
    int right = canvas->width - 9;
    x += canvas_put(canvas, x, 1, right - 1 - x, is_lost ? STYLE_BAD : STYLE_ACCENT, buf_bytes(&leader)) + 2;
    buf_deinit(&leader);
    const struct {
        const char *label;
        double value;
        const char *unit;
    } values[] = {{"put", model->put_rate, "/s"},
                  {"range", model->range_rate, "/s"},
                  {"watch", model->watchers, ""},
                  {"leases", model_is_fresh(model, &model->lease_list) ? model->leases : NAN, ""},
                  {"txn", model->txn_rate, "/s"},
                  {"keys", model->keys, ""}};
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        int field = 5 + (int)strlen(values[i].unit);
        if (x + (int)strlen(values[i].label) + 1 + field >= right) continue;
        char text[48];
        snprintf(text, sizeof(text), "%s%s", units_count(values[i].value).text, values[i].unit);
        x = draw_value(canvas, x, 1, values[i].label, text, field);
    }
    if (right > 0) canvas_text(canvas, right, 1, STYLE_NORMAL, units_clock(model->wall).text);
}

static void draw_member(const struct model *model, const struct model_member *member,
                        const struct table_layout *layout, struct canvas *canvas, int y, bool is_selected)
{
    member_table_draw(model, member, layout, canvas, y);
    if (!is_selected) return;
    canvas_text(canvas, 0, y, STYLE_ACCENT, " ");
    canvas_restyle(canvas, 0, y, canvas->width, STYLE_SELECTED);
    canvas_text(canvas, 0, y, STYLE_SELECTED, canvas->glyphs->cursor);
}

static void draw_members(const struct overview *overview, const struct model *model, struct canvas *canvas,
                         bool with_cursor)
{
    struct table_layout layout;
    table_layout_without(&layout, member_table_columns, MEMBER_TABLE_COLUMNS, overview->sheet.hidden, TABLE_X,
                         canvas->width - TABLE_X);
    int y = overview->table.y;
    sheet_draw_header(&overview->sheet, &layout, canvas, y++);
    for (size_t i = 0; i < overview->members.height; i++, y++) {
        size_t at = overview->members.top + i;
        if (at >= overview->shown_count) break;
        for (size_t k = 0; k < model->member_count; k++)
            if (model->members[k]->serial == overview->shown[at])
                draw_member(model, model->members[k], &layout, canvas, y,
                            with_cursor && at == overview->members.selected);
    }
    if (overview->sheet.view.filter[0] != 0)
        canvas_printf(canvas, TABLE_X + 9, overview->table.y, STYLE_WARNING, "/%s: %zu of %zu ",
                      overview->sheet.view.filter, overview->shown_count, model->member_count);
    else if (overview->shown_count > overview->members.height)
        canvas_printf(canvas, TABLE_X + 9, overview->table.y, STYLE_WARNING, "%zu-%zu of %zu ",
                      overview->members.top + 1, overview->members.top + overview->members.height,
                      overview->shown_count);
}

struct graph {
    const char *label;
    const struct ring *ring;
    double floor, value;
    struct unit_text (*format)(double);
};

/* The next of 1, 2, 5, 10, 20, ... A scale that ends there stays the same for a while. */
static double round_up(double value)
{
    double step = pow(10, floor(log10(value)));
    return value <= step ? step : value <= 2 * step ? 2 * step : value <= 5 * step ? 5 * step : 10 * step;
}

/* Below the label of a tall graph stands the largest value that is visible. */
static void draw_graph(struct canvas *canvas, int x, int y, int width, int rows, const struct graph *graph)
{
    int columns_wide = width - GRAPH_LABEL - GRAPH_VALUE - 1;
    double scale = graph->floor, most = ring_max(graph->ring, columns_wide < 0 ? 0 : (size_t)columns_wide);
    const char *none = canvas->glyphs->none;
    if (rows > 1 && most > scale) scale = round_up(most);
    canvas_left(canvas, x, y, GRAPH_LABEL - 1, STYLE_DIM, graph->label);
    sparkline_draw(canvas, x + GRAPH_LABEL, y, columns_wide, rows, graph->ring, scale);
    canvas_right(canvas, x + width - GRAPH_VALUE, y, GRAPH_VALUE, STYLE_NORMAL,
                 isnan(graph->value) ? none : graph->format(graph->value).text);
    canvas_live(canvas, x + width - GRAPH_VALUE, y, GRAPH_VALUE);
    if (rows > 1 && most > 0) canvas_printf(canvas, x, y + 1, STYLE_DIM, "peak %s", graph->format(most).text);
}

static void draw_quota(const struct model *model, struct canvas *canvas, int x, int y, int width)
{
    const struct model_member *most = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (isnan(member->quota_used) || (most != NULL && member->quota_used <= most->quota_used)) continue;
        most = member;
    }
    double used = most == NULL ? NAN : most->quota_used;
    int64_t left = most == NULL ? 0 : findings_quota_full_in(model, most);
    canvas_left(canvas, x, y, GRAPH_LABEL - 1, STYLE_DIM, "quota used");
    enum style style = used >= FINDINGS_QUOTA_HIGH ? STYLE_WARNING : STYLE_GRAPH;
    char text[120];
    snprintf(text, sizeof(text), "%s of %s%s%s", units_percent(used).text,
             units_bytes(most == NULL ? NAN : (double)most->db_size / used).text,
             left > 0 ? ", full in " : "", left > 0 ? units_age(left).text : "");
    int room = (int)strlen(text) > QUOTA_TEXT ? (int)strlen(text) : QUOTA_TEXT;
    bar_draw(canvas, x + GRAPH_LABEL, y, width - GRAPH_LABEL - room - 1, style, used);
    canvas_right(canvas, x + width - room, y, room, left > 0 ? STYLE_WARNING : STYLE_NORMAL, text);
}

/* Graphs that compare the members, a line of them for each. */
static void draw_members_graphs(const struct model *model, struct canvas *canvas, struct place place)
{
    int width = (place.width - MEMBER_LABEL) / 3, step = step_of(place.height);
    canvas_text(canvas, place.x, place.y, STYLE_HEADING, "each member");
    for (int i = 0; 1 + i * step < place.rows && (size_t)i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        double round_trip = member->is_fresh ? (double)member->round_trip / 1e9 : NAN;
        const struct graph graphs[] = {
            {"round trip", &member->round_trip_history, 0.001, round_trip, units_seconds},
            {"fsync p99", &member->fsync_history, 0.001, member->fsync, units_seconds},
            {"commit p99", &member->commit_history, 0.001, member->commit, units_seconds}};
        int y = place.y + 1 + i * step;
        canvas_left(canvas, place.x + 1, y, MEMBER_LABEL - 2, STYLE_ACCENT, model_member_label(member).text);
        for (int k = 0; k < 3; k++)
            draw_graph(canvas, place.x + MEMBER_LABEL + k * width, y, width - 2, place.height, &graphs[k]);
    }
}

static void draw_graphs(const struct model *model, struct canvas *canvas, struct place place)
{
    int width = (place.width - 2) / 2, right = place.x + width + 2, step = step_of(place.height);
    char worst[48] = "fsync p99";
    if (model->fsync_worst_member != NULL)
        snprintf(worst, sizeof(worst), "fsync %.7s", model_member_label(model->fsync_worst_member).text);
    const struct graph graphs[] = {
        {"proposals/s", &model->proposal_history, 1, model->proposal_rate, units_count},
        {worst, &model->fsync_history, 0.001, model->fsync_worst, units_seconds},
        {"commit p99", &model->commit_history, 0.001, model->commit, units_seconds},
        {"range/s", &model->range_rate_history, 1, model->range_rate, units_count},
        {"put/s", &model->put_history, 1, model->put_rate, units_count},
        {NULL, NULL, 0, 0, NULL}, /* the quota */
        {"range p99", &model->range_history, 0.001, model->range, units_seconds},
    };
    for (size_t i = 0; i < sizeof(graphs) / sizeof(graphs[0]); i++) {
        int y = place.y + (int)(i / 2) * step, x = i % 2 == 0 ? place.x : right;
        if (y >= place.y + place.rows) break;
        if (graphs[i].label == NULL)
            draw_quota(model, canvas, x, y, width);
        else
            draw_graph(canvas, x, y, width, place.height, &graphs[i]);
    }
}

/* Writes a text on as many rows as it needs and returns the next row. Without a canvas, it only counts.
 * Writes nothing on a terminal that is too narrow for sentences. */
static int write_wrapped(struct canvas *canvas, struct place place, int y, const char *label,
                         enum style style, const char *text)
{
    int x = place.x + 1 + ADVICE_LABEL, width = place.width - 1 - ADVICE_LABEL;
    if (width < ADVICE_LABEL) return y;
    if (canvas != NULL && text[0] != 0) canvas_left(canvas, place.x + 1, y, ADVICE_LABEL, STYLE_DIM, label);
    for (; text[0] != 0; y++) {
        size_t size = canvas_line_size(text, (size_t)width);
        if (canvas != NULL) canvas_put(canvas, x, y, width, style, bytes_of(text, size));
        text += size;
        while (text[0] == ' ') text++;
    }
    return y;
}

/* What to do about the first finding, so that nobody has to know where that stands. Returns the number of
 * rows. Without a canvas, it only counts. */
static int write_advice(const struct model *model, struct canvas *canvas, struct place place)
{
    const struct model_finding *finding = &model->findings[0];
    char next[MODEL_TEXT * 2 + 16] = "";
    if (finding->command[0] != 0) snprintf(next, sizeof(next), "etcdctl %s", finding->command);
    if (canvas != NULL) canvas_text(canvas, place.x, place.y, STYLE_HEADING, "what to do first");
    int y = write_wrapped(canvas, place, place.y + 1, "likely", STYLE_NORMAL, finding->cause);
    y = write_wrapped(canvas, place, y, "do", STYLE_NORMAL, finding->advice);
    return write_wrapped(canvas, place, y, "next", STYLE_ACCENT, next) - place.y;
}

/* The most written prefixes. */
static void draw_writers(const struct model *model, struct canvas *canvas, struct place place)
{
    const struct traffic *traffic = &model->traffic;
    const struct traffic_row *top[WRITERS_SHOWN];
    double seconds = traffic_seconds(traffic);
    size_t count = traffic_top(traffic->prefixes, traffic->prefix_count, top, WRITERS_SHOWN);
    canvas_text(canvas, place.x, place.y, STYLE_HEADING, "most written");
    for (int i = 0; i + 1 < place.rows && (size_t)i < count; i++) {
        int y = place.y + 1 + i;
        canvas_printf(canvas, place.x + 1, y, STYLE_NORMAL, "%5s/s  %5s writes/s",
                      units_bytes(top[i]->bytes / seconds).text, units_count(top[i]->writes / seconds).text);
        canvas_put(canvas, place.x + 25, y, place.width - 25, STYLE_ACCENT, traffic_row_key(top[i]));
    }
}

static void draw_findings(const struct model *model, struct canvas *canvas, struct place place)
{
    int end = place.x + place.width;
    canvas_printf(canvas, place.x, place.y, STYLE_HEADING, "findings (%zu)", model->finding_count);
    if (model->finding_count > 0)
        canvas_text(canvas, place.x + 14, place.y, STYLE_DIM, "t shows what to do");
    else
        canvas_text(canvas, place.x + 13, place.y, STYLE_GOOD,
                    model->verdict.health == MODEL_HEALTHY ? "all is well" : "");
    for (int i = 0; i + 1 < place.rows && (size_t)i < model->finding_count; i++) {
        const struct model_finding *finding = &model->findings[i];
        int y = place.y + 1 + i;
        bool is_cut = i + 2 == place.rows && (size_t)i + 1 < model->finding_count;
        if (is_cut) {
            canvas_printf(canvas, place.x + 1, y, STYLE_DIM, "%s and %zu more", canvas->glyphs->ellipsis,
                          model->finding_count - (size_t)i);
            break;
        }
        enum style style = view_severity_style(finding->severity);
        canvas_text(canvas, place.x + 1, y, style, view_severity_glyph(canvas->glyphs, finding->severity));
        canvas_put(canvas, place.x + 3, y, place.width - 12, style, bytes_from_string(finding->text));
        canvas_right(canvas, end - 8, y, 8, STYLE_DIM, view_since(model, finding->since).text);
    }
}

static void draw_events(const struct model *model, struct canvas *canvas, struct place place)
{
    canvas_text(canvas, place.x, place.y, STYLE_HEADING, "events");
    if (model->event_count == 0) canvas_text(canvas, place.x + 7, place.y, STYLE_DIM, "none since the start");
    for (int i = 0; i + 1 < place.rows && (size_t)i < model->event_count; i++) {
        const struct model_event *event = model_event_at(model, (size_t)i);
        int y = place.y + 1 + i;
        enum style style = view_severity_style(event->severity);
        canvas_text(canvas, place.x + 1, y, STYLE_DIM, units_clock(event->wall).text);
        canvas_text(canvas, place.x + 10, y, style, view_severity_glyph(canvas->glyphs, event->severity));
        canvas_put(canvas, place.x + 12, y, place.width - 12, style, bytes_from_string(event->text));
    }
}

static void draw_all(const struct overview *overview, const struct model *model, struct canvas *canvas,
                     bool with_cursor)
{
    draw_title(model, canvas);
    draw_activity(model, canvas);
    view_draw_rule(canvas, 2);
    draw_members(overview, model, canvas, with_cursor);
    if (overview->graphs.rows > 0) draw_graphs(model, canvas, overview->graphs);
    if (overview->members_graphs.rows > 0) draw_members_graphs(model, canvas, overview->members_graphs);
    if (overview->findings.rows > 0) draw_findings(model, canvas, overview->findings);
    if (overview->advice.rows > 0) write_advice(model, canvas, overview->advice);
    if (overview->writers.rows > 0) draw_writers(model, canvas, overview->writers);
    if (overview->events.rows > 0) draw_events(model, canvas, overview->events);
}

/* ---- Layout ---- */

static struct overview *overview_of(struct view *view)
{
    return (struct overview *)view;
}

static bool passes(const struct overview *overview, const struct model_member *member)
{
    const char *text = overview->sheet.view.filter;
    return text[0] == 0 || strcasestr(model_member_label(member).text, text) != NULL ||
           strcasestr(member->endpoint, text) != NULL;
}

static void choose_members(struct overview *overview, const struct model *model)
{
    overview->shown_count = 0;
    bool is_there = false;
    size_t order[MODEL_MEMBERS_MAX];
    sheet_order(&overview->sheet, order, model->member_count, member_table_value, model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[order[i]];
        if (!passes(overview, member)) continue;
        if (member->serial == overview->selected) {
            overview->members.selected = overview->shown_count;
            is_there = true;
        }
        overview->shown[overview->shown_count++] = member->serial;
    }
    if (!is_there) overview->members.selected = 0;
}

/* The part of the screen below the table. Sections take rows from it. */
struct area {
    int x, width, y, end;
};

/* Takes rows for a section and a blank line before it, or none if `least` rows do not fit. */
static struct place take_place(struct area *area, int least, int wanted)
{
    int room = area->end - area->y - 1;
    if (room < least || wanted <= 0) return (struct place){.rows = 0};
    struct place place = {.x = area->x,
                          .width = area->width,
                          .y = area->y + 1,
                          .rows = wanted < room ? wanted : room,
                          .height = 1};
    area->y = place.y + place.rows;
    return place;
}

/* The height of `lines` graphs one below the other that uses up to `spare` more rows than flat ones. */
static int height_of(int lines, int spare, int most)
{
    int height = 1;
    while (height < most && lines * step_of(height + 1) - 1 <= lines + spare) height++;
    return height;
}

/* Graphs above, and on a narrow terminal also findings and events below them. */
static void arrange_graphs(struct overview *overview, const struct model *model, struct area *left, int width,
                           int below)
{
    int room = left->end - left->y, members = (int)model->member_count;
    /* Most servers do not tell how long a range takes. */
    bool has_range = !isnan(ring_max(&model->range_history, RING_SIZE));
    int graphs = has_range && (room >= 30 || width >= 120) ? GRAPH_ROWS + 1 : GRAPH_ROWS;
    /* If there is little room, findings come before the graphs. */
    if (below > 0 && room < graphs + below + 2) graphs = room - below - 2;
    if (width < 60) graphs = 0;
    bool has_members = width >= 100 && room > graphs + members + 3 + below + (below > 0 ? EVENTS_SHOWN : 0);
    int spare = room - graphs - 1 - (has_members ? members + 2 : 0);
    if (overview->is_report) spare = 0;
    if (below > 0) spare -= (below > FINDINGS_RESERVED ? below : FINDINGS_RESERVED) + EVENTS_RESERVED + 3;
    int height = graphs > 0 ? height_of(graphs, spare, GRAPH_HEIGHT_MAX) : 1;
    int rows = height > 1 ? graphs * step_of(height) - 1 : graphs;
    overview->graphs = take_place(left, 1, rows);
    overview->graphs.height = height;
    spare -= rows - graphs;
    height = height_of(members, spare, MEMBER_GRAPH_HEIGHT_MAX);
    rows = height > 1 ? members * step_of(height) : members + 1;
    overview->members_graphs = take_place(left, members + 1, has_members ? rows : 0);
    overview->members_graphs.height = height;
}

static void arrange(struct overview *overview, const struct model *model, int width, int end,
                    int findings_shown, int events_shown)
{
    int member_rows = (int)overview->shown_count > 0 ? (int)overview->shown_count : 1;
    int room = end - HEADER_ROWS - 1;
    /* With many members, a third of the rows is left for the other sections, and the table scrolls. */
    int most = room > 12 ? room - room / 3 : room > 4 ? room - 2 : room;
    if (member_rows > most) member_rows = most < 1 ? 1 : most;
    overview->table = (struct place){.y = HEADER_ROWS, .rows = member_rows + 1};
    selection_fit(&overview->members, overview->shown_count, (size_t)member_rows);
    int y = HEADER_ROWS + 1 + member_rows;
    struct area left = {.x = 1, .width = width - 2, .y = y, .end = end}, right = left, *log = &left;
    /* On a wide terminal, findings and events are beside the graphs. */
    if (width >= SPLIT_WIDTH) {
        left.width = (width - 5) / 2;
        right.x = left.x + left.width + 3;
        right.width = width - right.x - 1;
        log = &right;
    }
    int findings = 1 + (int)model->finding_count, advice = 0;
    if (findings > 1 + findings_shown) findings = 1 + findings_shown;
    if (model->finding_count > 0 && !overview->is_report)
        advice = write_advice(model, NULL, (struct place){.x = log->x, .width = log->width});
    if (log->end - log->y < findings + advice + 2 + (log == &left ? GRAPH_ROWS + 1 : 0)) advice = 0;
    arrange_graphs(overview, model, &left, width,
                   log == &left ? findings + (advice > 0 ? advice + 1 : 0) : 0);
    overview->findings = take_place(log, 1, findings);
    overview->advice = take_place(log, 1, advice);
    int writers =
        model->traffic.prefix_count < WRITERS_SHOWN ? (int)model->traffic.prefix_count : WRITERS_SHOWN;
    writers = writers == 0 || overview->is_report ? 0 : 1 + writers;
    bool has_room = log == &right && log->end - log->y > writers + EVENTS_RESERVED + 3;
    overview->writers = take_place(log, 1, has_room ? writers : 0);
    overview->events = take_place(log, 2, 1 + events_shown);
}

static void overview_layout(struct view *view, const struct model *model, int width, int height)
{
    struct overview *overview = overview_of(view);
    overview->width = width;
    choose_members(overview, model);
    int free_rows = height - HEADER_ROWS - 1 - (int)overview->shown_count;
    int findings = free_rows > 24 ? FINDINGS_SHOWN * 2 : FINDINGS_SHOWN;
    arrange(overview, model, width, height, findings, MODEL_EVENTS_MAX);
    if (overview->shown_count > 0) overview->selected = overview->shown[overview->members.selected];
}

static void overview_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    draw_all((const struct overview *)view, model, canvas, true);
}

void view_overview_print(const struct model *model, struct canvas *canvas, int width,
                         const struct glyphs *glyphs)
{
    struct overview overview = {.sheet.view = {.type = &view_overview, .filter = (char[]){""}},
                                .is_report = true};
    choose_members(&overview, model);
    int events = model->event_count < EVENTS_PRINTED ? (int)model->event_count : EVENTS_PRINTED;
    arrange(&overview, model, width, CANVAS_SIZE_MAX, MODEL_FINDINGS_MAX, events);
    const struct place *places[] = {&overview.graphs, &overview.members_graphs, &overview.findings,
                                    &overview.events};
    int last = 0;
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
        if (places[i]->y + places[i]->rows > last) last = places[i]->y + places[i]->rows;
    canvas_resize(canvas, width, last, glyphs);
    draw_all(&overview, model, canvas, false);
    view_draw_verdict(canvas, model);
}

/* ---- Keys ---- */

static void move_by(struct view *view, long rows)
{
    struct overview *overview = overview_of(view);
    selection_move(&overview->members, rows);
    if (overview->shown_count > 0) overview->selected = overview->shown[overview->members.selected];
}

static void run_member(struct view *view, struct app *app)
{
    if (overview_of(view)->shown_count == 0) return;
    view_member_set(app_view(app, &view_member), overview_of(view)->selected);
    app_open(app, &view_member);
}

static void run_copy(struct view *view, struct app *app)
{
    const struct model *model = app_model(app);
    for (size_t i = 0; i < model->member_count; i++) {
        if (model->members[i]->serial != overview_of(view)->selected) continue;
        app_copy(app, bytes_from_string(model->members[i]->endpoint), "%s", model->members[i]->endpoint);
    }
}

static const struct binding bindings[] = {
    VIEW_SIBLINGS,
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter",
     "member",
     "open the page of the selected member",
     BINDING_BOTTOM,
     run_member},
    {{'y'}, "y", "copy", "copy the selected member's endpoint to the terminal's clipboard", 0, run_copy},
    SHEET_TABLE,
    {{INPUT_UP, 'k', INPUT_CONTROL('P')}, "Up k ^P", "up", "select the member above", 0, view_up},
    {{INPUT_DOWN, 'j', INPUT_CONTROL('N')}, "Down j ^N", "down", "select the member below", 0, view_down},
    {{INPUT_PAGE_UP}, "PgUp", "page up", "select the first member", 0, view_first},
    {{INPUT_PAGE_DOWN}, "PgDn", "page down", "select the last member", 0, view_last},
    {{INPUT_HOME, 'g'}, "Home g", "first", "select the first member", 0, view_first},
    {{INPUT_END, 'G'}, "End G", "last", "select the last member", 0, view_last},
};

static void overview_click(struct view *view, struct app *app, int x, int y)
{
    (void)x;
    struct overview *overview = overview_of(view);
    int row = y - overview->table.y - 1;
    if (row < 0 || row >= overview->table.rows - 1) return;
    size_t at = overview->members.top + (size_t)row;
    if (at >= overview->shown_count) return;
    if (overview->selected == overview->shown[at]) run_member(view, app);
    overview->members.selected = at;
    overview->selected = overview->shown[at];
}

const struct view_type view_overview = {
    .name = "overview",
    .size = sizeof(struct overview),
    VIEW_BINDINGS(bindings),
    VIEW_FILTER,
    SHEET_COLUMNS(member_table_columns),
    .layout = overview_layout,
    .draw = overview_draw,
    .click = overview_click,
    .move = move_by,
    .wheel_rows = 1,
};
