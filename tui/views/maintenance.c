/* Space and alarms, and the commands for them. */
#include "base/moment.h"
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/fetch_status.h"
#include "tui/data/hash_verdict.h"
#include "tui/screen/bar.h"
#include "tui/views/field.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

enum { MEMBER, DB, IN_USE, FREE, QUOTA, BAR, PART, FULL_IN };

static const struct table_column columns[] = {
    {"MEMBER", 12, 20, TABLE_LEFT, 0}, {"DB", 6, 0, TABLE_RIGHT, 1},      {"IN-USE", 6, 0, TABLE_RIGHT, 2},
    {"FREE", 5, 0, TABLE_RIGHT, 3},    {"QUOTA", 6, 0, TABLE_RIGHT, 5},   {"USED", 10, 24, TABLE_LEFT, 6},
    {"%", 4, 0, TABLE_RIGHT, 4},       {"FULL IN", 7, 0, TABLE_RIGHT, 7},
};

enum { COLUMNS = sizeof(columns) / sizeof(columns[0]) };

static double free_part(const struct model_member *member)
{
    if (!member->is_fresh || member->db_size <= 0) return NAN;
    return 1 - (double)member->db_in_use / (double)member->db_size;
}

static double bytes_of_member(const struct model_member *member, int64_t bytes)
{
    return member->is_fresh && bytes > 0 ? (double)bytes : NAN;
}

/* Releases before 3.6 report the quota only in their metrics. */
static double quota_of(const struct model_member *member)
{
    if (member->is_fresh && member->quota > 0) return (double)member->quota;
    if (!member->has_metrics) return NAN;
    return model_scrape(member, 0)->quota;
}

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct model *model = context;
    const struct model_member *member = model->members[item];
    int64_t left = model_quota_full_in(member);
    const double numbers[COLUMNS] = {0,
                                     bytes_of_member(member, member->db_size),
                                     bytes_of_member(member, member->db_in_use),
                                     free_part(member),
                                     quota_of(member),
                                     member->quota_used,
                                     member->quota_used,
                                     left > 0 ? (double)left : NAN};
    struct sheet_value value = {.number = numbers[column]};
    if (column == 0) snprintf(value.text, sizeof(value.text), "%s", model_member_label(member).text);
    return value;
}

static void write_row(struct page *page, const struct table_layout *layout, const struct model_member *member)
{
    const struct table_row row = {page->canvas, layout, page_row(page, NULL), .is_live = true};
    if (row.y < 0) return;

    int64_t left = model_quota_full_in(member);
    bool is_full = member->quota_used >= MODEL_QUOTA_HIGH;
    table_put(&row, MEMBER, STYLE_ACCENT, model_member_label(member).text);
    table_put(&row, DB, STYLE_NORMAL, units_bytes(bytes_of_member(member, member->db_size)).text);
    table_put(&row, IN_USE, STYLE_NORMAL, units_bytes(bytes_of_member(member, member->db_in_use)).text);
    table_put(&row, FREE, STYLE_NORMAL, units_percent(free_part(member)).text);
    table_put(&row, QUOTA, STYLE_NORMAL, units_bytes(quota_of(member)).text);
    table_put(&row, PART, is_full ? STYLE_WARNING : STYLE_NORMAL, units_percent(member->quota_used).text);
    table_put(&row, FULL_IN, STYLE_NORMAL, left > 0 ? units_age(left).text : page->glyphs->none);

    struct table_slot bar = table_slot(layout, BAR);
    bar_draw_gauge(page->canvas, bar.x, row.y, bar.width, is_full ? STYLE_WARNING : STYLE_GRAPH,
                   member->quota_used);
    canvas_live(page->canvas, bar.x, row.y, bar.width);
}

static void write_alarms(const struct sheet *sheet, struct page *page, const struct model *model)
{
    page_heading(page, "alarms");
    for (size_t i = 0; i < model->alarm_count; i++) {
        const struct model_member *member = model_member_by_id(model, model->alarms[i].member);
        const ProtobufCEnumValue *kind =
            protobuf_c_enum_descriptor_get_value(&etcdserverpb__alarm_type__descriptor,
                                                 model->alarms[i].kind);
        page_note(page, STYLE_BAD, "%s %s of %s", page->glyphs->bad, kind == NULL ? "unknown" : kind->name,
                  member == NULL ? "a removed member" : model_member_label(member).text);
    }
    if (model->alarm_count > 0) return;
    struct completeness alarms = model->alarms_are_known
                                     ? fetch_status_replicated(model, completeness_complete())
                                     : fetch_status_of(model, &(struct model_fetch){0}, "the alarms");
    if (alarms.state == COMPLETENESS_COMPLETE)
        page_note(page, STYLE_GOOD, "%s none", page->glyphs->good);
    else
        page_empty(page, sheet, alarms, "none");
}

/* Writes the member's newest backup, and what is wrong with its backups. Writes nothing if it has neither. */
static void write_backup(struct page *page, const struct model *model, const struct model_member *member)
{
    const struct scrape *scrape = model_scrape(member, 0);
    struct buf text = {0};
    if (scrape->backup_at > 0)
        buf_printf(&text, ", %s ago", units_age(model->wall - (int64_t)(scrape->backup_at * 1e9)).text);
    if (scrape->backup_failed == 1) buf_append_string(&text, ", the last attempt failed");
    buf_append_string(&text, scrape->ship_failing == 1        ? ", not shipped"
                             : scrape->ship_trial_failed == 1 ? ", the remote copy failed its test"
                             : scrape->ship_proved_at == 0    ? ", the remote copy is untested"
                                                              : "");
    if (text.size > 0) page_say(page, model_member_label(member).text, buf_string(&text) + strlen(", "));
    buf_deinit(&text);
}

/* Shows the automatic backups. Only one member makes each, so it is normal for the others to have none. */
static void write_backups(struct page *page, const struct model *model)
{
    bool has_backup = false, is_known = true;
    double interval = NAN, restorable_age = NAN;
    page_heading(page, "backups");
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        is_known &= member->has_metrics;
        if (!member->has_metrics || isnan(scrape->backup_interval)) continue;
        write_backup(page, model, member);
        has_backup |= scrape->backup_at > 0;
        interval = fmin(interval, scrape->backup_interval);
        restorable_age = fmin(restorable_age, scrape->restorable_age);
    }

    if (!is_known && !has_backup)
        page_note(page, STYLE_DIM, "? not all members answer");
    else if (view_lacks_our_server(model))
        page_note(page, STYLE_DIM, "%s", VIEW_NEEDS_OURS);
    else if (isnan(interval))
        page_note(page, STYLE_DIM, "No member makes automatic backups (--backup-dir).");
    else
        page_note(page, STYLE_DIM, "%sOne member backs up the cluster every %s.",
                  has_backup ? "" : "There is no backup yet. ", units_age((int64_t)(interval * 1e9)).text);
    if (isinf(restorable_age))
        page_note(page, STYLE_NORMAL, "Nothing can be restored.");
    else if (!isnan(restorable_age))
        page_note(page, STYLE_NORMAL, "The newest point that can be restored is %s old.",
                  units_age((int64_t)(restorable_age * 1e9)).text);
}

static void write_archives(struct page *page, const struct model *model)
{
    bool any = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        if (!member->has_metrics || isnan(scrape->archive_lag)) continue;
        char text[MODEL_TEXT];
        struct moment_text since = moment_brief((int64_t)(scrape->archive_since * 1e9), model->wall);
        snprintf(text, sizeof(text), "%s%s, lag %s, %s%s",
                 scrape->archive_since > 0 ? "restorable since " : "nothing restorable",
                 scrape->archive_since > 0 ? since.text : "",
                 units_age((int64_t)(scrape->archive_lag * 1e9)).text, units_bytes(scrape->archive_size).text,
                 scrape->archive_failing == 1 ? ", cannot be written" : "");
        if (!any) page_heading(page, "archive of changes");
        page_say(page, model_member_label(member).text, text);
        any = true;
    }
}

static void maintenance_layout(struct view *view, const struct model *model, int width, int height)
{
    sheet_order_members((struct sheet *)view, model, sort_value, model);
    sheet_layout(view, model, width, height);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    struct table_layout layout;
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < model->member_count; i++)
        write_row(page, &layout, model->members[sheet->order[i]]);
    write_alarms(sheet, page, model);
    write_backups(page, model);
    write_archives(page, model);
    page_heading(page, "history");
    page_say(page, "revision", model->revision == 0 ? "?" : units_grouped(model->revision).text);
    page_note(page, STYLE_DIM, "Compaction discards old revisions; defragmentation frees their disk space.");
}

/* ---- keys ---- */

/* Commands that lose data or stop a member ask for confirmation themselves. */
static void run_defragment(struct view *view, struct app *app)
{
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member != NULL) app_command(app, app_format(app, "--endpoints=%s defrag", member->endpoint));
}

static void compare_hashes(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    struct buf verdict = {0};
    (void)view;
    if (outcome->status == 0 && outcome->hashes != NULL) hash_verdict(outcome->hashes, &verdict);
    app_command_output(app, arena_take_bytes(app_scratch(app), &verdict));
}

static void run_hash(struct view *view, struct app *app)
{
    (void)view;
    app_run(app, &(struct app_job){.line = "endpoint hashkv --cluster",
                                   .is_for_programs = true,
                                   .has_page = true,
                                   .then = compare_hashes});
}

static void run_disarm(struct view *view, struct app *app)
{
    (void)view;
    if (app_model(app)->alarm_count == 0)
        app_message(app, MODEL_NOTE,
                    app_model(app)->alarms_are_known ? "there are no alarms" : "the alarms are not known");
    else
        app_command(app, "alarm disarm");
}

static void compact(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    app_command(app, app_format(app, "compaction -- %s", field_word(app, answers[0])));
}

static void run_compact(struct view *view, struct app *app)
{
    (void)view;
    const char *revision = app_format(app, "%" PRId64, app_model(app)->revision);
    app_prompt(app,
               &(struct app_field){.label = "compact up to revision", .text = bytes_from_string(revision)}, 1,
               compact);
}

static void save(struct view *view, struct app *app, const char *const *answers)
{
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member == NULL) return;
    if (app_file_exists(app, answers[0])) {
        app_message(app, MODEL_WARNING, "not done: %s already exists", answers[0]);
        return;
    }
    app_run(app, &(struct app_job){.line = app_format(app, "--endpoints=%s snapshot save -- %s",
                                                      member->endpoint, field_word(app, answers[0])),
                                   .done = app_format(app, "saved a snapshot of %s to %s",
                                                      model_member_label(member).text, answers[0])});
}

static void run_save(struct view *view, struct app *app)
{
    (void)view;
    const char *name = app_format(app, "snapshot-%" PRId64 ".db", app_model(app)->revision);
    app_prompt(app, &(struct app_field){.label = "save a snapshot to file", .text = bytes_from_string(name)},
               1, save);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    (void)view;
    return binding->run == run_disarm && model->alarm_count == 0 ? NULL : binding->label;
}

static const struct binding bindings[] = {
    {{'D'},
     "D",
     "defrag",
     "defragment the selected member",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT,
     .run = run_defragment},
    {{'H'},
     "H",
     "hash",
     "compare the members' hashes of the keys",
     BINDING_BOTTOM | BINDING_ANYWHERE | BINDING_ROOT,
     .run = run_hash},
    {{'c'},
     "c",
     "compact",
     "discard old revisions",
     BINDING_ANYWHERE | BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT,
     .run = run_compact},
    {{'f'},
     "f",
     "snapshot",
     "save a backup of the selected member to a file",
     BINDING_BOTTOM | BINDING_ROOT,
     .run = run_save},
    {{'x'},
     "x",
     "disarm",
     "disarm all alarms",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT,
     .run = run_disarm},
    SHEET_TABLE,
    SHEET_BINDINGS,
};

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const enum panel_chart charts[] = {CHART_DB, CHART_IN_USE, CHART_COMMIT, CHART_REQUESTS, CHARTS};
    panel_draw_sheet(view, model, canvas, charts, 0);
}

const struct view_type view_maintenance = {
    .name = "database",
    .aliases = {"maintenance", "db"},
    .keys = {'d'},
    .shown = "d",
    .help = "space, alarms, defragmentation",
    .size = sizeof(struct sheet),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    .completeness = view_members_completeness,
    .layout = maintenance_layout,
    .draw = draw,
    .write = write_page,
    .hint = hint,
};
