/* One member with everything known about it. */
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { SPLIT_WIDTH = 110 };

struct member_view {
    struct sheet sheet;
    uint64_t serial;
};

static struct member_view *member_view_of(struct view *view)
{
    return (struct member_view *)view;
}

static struct place where(const struct view *view)
{
    return place_of_member(((const struct member_view *)view)->serial, app_scratch(view->app));
}

static void go(struct view *view, struct app *app, struct place place)
{
    member_view_of(view)->serial = strtoull(arena_string(app_scratch(app), place.scope), NULL, 10);
    member_view_of(view)->sheet.top = 0;
}

static void say_identity(struct page *page, const struct model_member *member)
{
    char id[24] = "?";
    if (member->has_id) snprintf(id, sizeof(id), "%" PRIx64, member->id);
    page_say(page, "name", member->name[0] == 0 ? "?" : member->name);
    page_say(page, "id", id);
    page_say(page, "endpoint", member->endpoint[0] == 0 ? "none" : member->endpoint);
    page_say(page, "peer URL", member->peer_url[0] == 0 ? "?" : member->peer_url);
}

/* If the last answer is too old, its values are shown as "?". */
static void say_status(struct page *page, const struct model *model, const struct model_member *member)
{
    bool fresh = member->is_fresh;
    page_heading(page, "status");
    page_since(page, model, "answered", &member->status);
    page_say(page, "role", fresh ? model_member_state(model, member) : "?");
    page_say(page, "version", fresh ? member->version : "?");
    page_say(page, "raft term", fresh ? units_grouped((int64_t)member->term).text : "?");
    page_say(page, "raft index", fresh ? units_grouped((int64_t)member->index).text : "?");
    page_say(page, "applied index", fresh ? units_grouped((int64_t)member->applied).text : "?");
    page_say(page, "behind the leader", units_whole(member->lag).text);
    page_say(page, "revision", fresh ? units_grouped(member->revision).text : "?");
    page_say(page, "database", fresh ? units_bytes((double)member->db_size).text : "?");
    page_say(page, "in use", fresh ? units_bytes((double)member->db_in_use).text : "?");
    page_say(page, "quota used", units_percent(member->quota_used).text);
    page_say(page, "round trip", fresh ? units_seconds((double)member->round_trip / 1e9).text : "?");
    page_say(page, "errors in status", !fresh ? "?" : member->errors[0] == 0 ? "none" : member->errors);
}

static void say_metrics(struct page *page, const struct model *model, const struct model_member *member)
{
    page_heading(page, "metrics");
    page_since(page, model, "read", &member->metrics);
    if (!member->has_metrics) return;
    const struct scrape *scrape = model_scrape(member, 0);
    page_say(page, "WAL fsync p99",
             isnan(member->fsync) ? page->glyphs->none : units_seconds(member->fsync).text);
    page_say(page, "commit p99",
             isnan(member->commit) ? page->glyphs->none : units_seconds(member->commit).text);
    page_say(page, "put/s", units_whole(member->put_rate).text);
    page_say(page, "range/s", units_whole(member->range_rate).text);
    page_say(page, "delete/s", units_whole(member->delete_rate).text);
    page_say(page, "txn/s", units_whole(member->txn_rate).text);
    page_say(page, "failed calls/s", units_whole(member->failure_rate).text);
    page_say(page, "proposals pending", units_whole(scrape->proposals_pending).text);
    page_say(page, "proposals failed", units_whole(scrape->proposals_failed).text);
    page_say(page, "leader changes", units_whole(scrape->leader_changes).text);
    page_say(page, "slow applies", units_whole(scrape->slow_applies).text);
    page_say(page, "watchers", units_whole(scrape->watchers).text);
    page_say(page, "slow watchers", units_whole(scrape->slow_watchers).text);
    page_say(page, "open files", units_whole(scrape->open_files).text);
    page_say(page, "resident memory", units_bytes(scrape->resident).text);
    page_say(page, "CPU", units_percent(member->cpu).text);
}

static void say_all(struct page *page, const struct model *model, const struct model_member *member)
{
    const char *none = page->glyphs->none;
    double round_trip = member->is_fresh ? (double)member->round_trip / 1e9 : NAN;
    page_split(page, SPLIT_WIDTH);
    say_identity(page, member);
    say_status(page, model, member);
    page_aside(page);
    say_metrics(page, model, member);
    page_join(page);
    if (panel_fits_below(page)) return; /* charts show the rest */
    page_heading(page, "history");
    page_graph(page, "read latency", &member->read_history, 0.01,
               units_seconds(member->experience.read_last).text);
    page_graph(page, "write latency p99", &member->write_history, 0.01,
               isnan(member->experience.write_p99) ? none : units_seconds(member->experience.write_p99).text);
    page_graph(page, "round trip", &member->round_trip_history, 0.01, units_seconds(round_trip).text);
    page_graph(page, "WAL fsync p99", &member->fsync_history, 0.01,
               isnan(member->fsync) ? none : units_seconds(member->fsync).text);
    page_graph(page, "commit p99", &member->commit_history, 0.01,
               isnan(member->commit) ? none : units_seconds(member->commit).text);
}

static const struct model_member *shown_member(const struct sheet *sheet, const struct model *model)
{
    return model_member_by_serial(model, ((const struct member_view *)sheet)->serial);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct model_member *member = shown_member(sheet, model);
    if (member == NULL)
        page_note(page, STYLE_WARNING, "this member has left the cluster");
    else
        say_all(page, model, member);
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct model_member *member = shown_member((const struct sheet *)view, model);
    static const enum panel_chart charts[] = {CHART_WAITS,  CHART_READS, CHART_WRITES, CHART_FSYNC,
                                              CHART_COMMIT, CHART_CPU,   CHART_MEMORY, CHARTS};
    panel_draw_sheet(view, model, canvas, charts, ((const struct member_view *)view)->serial);
    if (member == NULL) return;
    const char *state = member->is_up ? "answers" : member->is_unseen ? "not seen" : "does not answer";
    int x = 11 + canvas_text(canvas, 9, 0, STYLE_ACCENT, model_member_label(member).text);
    canvas_printf(canvas, x, 0, member->is_up ? STYLE_GOOD : view_absence_style(member), "%s %s",
                  member->is_up ? canvas->glyphs->good : view_absence_glyph(canvas->glyphs, member), state);
}

static const struct binding bindings[] = {SHEET_BINDINGS};

const struct view_type view_member = {
    .name = "member",
    .is_unlisted = true,
    .size = sizeof(struct member_view),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    .completeness = view_members_completeness,
    .layout = sheet_layout,
    .draw = draw,
    .where = where,
    .go = go,
    .write = write_page,
};
