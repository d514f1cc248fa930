/* Space and alarms, and the commands for them. */
#include "base/moment.h"
#include "tools/triage/units.h"
#include "tui/data/fetch_status.h"
#include "tui/data/hash_verdict.h"
#include "tui/views/field.h"
#include "tui/views/member_actions.h"
#include "tui/views/member_rows.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

enum { MEMBER, DB, IN_USE, FREE, QUOTA, USED, FULL_IN };

static const struct column columns[] = {
    [MEMBER] = {"MEMBER", COLUMN_NAME, .help = "its name"},
    [DB] = {"DB", COLUMN_NUMBER, 1, "the size of its database file"},
    [IN_USE] = {"IN-USE", COLUMN_NUMBER, 2, "the part of the file that holds data; compaction lowers it"},
    [FREE] = {"FREE", COLUMN_NUMBER, 3, "the share of the file that defragmentation would give back"},
    [QUOTA] = {"QUOTA", COLUMN_NUMBER, 5, "the size at which the cluster refuses writes"},
    [USED] = {"USED", COLUMN_GAUGE, 4, "the file as a share of the quota; yellow from 80%"},
    [FULL_IN] = {"FULL IN", COLUMN_NUMBER, 6,
                 "when the quota is reached, if the file goes on growing as it does"},
};

static double free_part(const struct model_member *member)
{
    if (!member->is_fresh || member->db_size <= 0) return NAN;
    return 1 - (double)member->db_in_use / (double)member->db_size;
}

/* Releases before 3.6 report the quota only in their metrics. */
static double quota_of(const struct model_member *member)
{
    if (member->is_fresh && member->quota > 0) return (double)member->quota;
    if (!member->has_metrics) return NAN;
    return model_scrape(member, 0)->quota;
}

static void write_cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct model_member *member = item;
    int64_t left = model_quota_full_in(member);
    if (column == MEMBER) member_cell_name(list->model, member, cell);
    if (column == DB) member_cell_size(member, member->db_size, cell);
    if (column == IN_USE) member_cell_size(member, member->db_in_use, cell);
    if (column == FREE) cell_number(cell, free_part(member), units_percent(free_part(member)));
    if (column == QUOTA) cell_number(cell, quota_of(member), units_bytes(quota_of(member)));
    if (column == USED) member_cell_quota(member, cell);
    if (column != FULL_IN) return;

    if (!member->is_fresh)
        cell_unknown(cell);
    else if (left > 0)
        cell_number(cell, (double)left, units_age(left));
    else
        cell_text(cell, STYLE_NORMAL, "%s", app_glyphs(list->view.app)->none);
}

/* ---- What holds for the whole cluster ---- */

static void note_alarms(struct list *list, const struct model *model)
{
    const struct glyphs *glyphs = app_glyphs(list->view.app);
    struct completeness known = model->alarms_are_known
                                    ? fetch_status_replicated(model, completeness_complete())
                                    : fetch_status_of(model, &(struct model_fetch){0}, "the alarms");
    struct buf text = {0};
    for (size_t i = 0; i < model->alarm_count; i++) {
        const struct model_member *member = model_member_by_id(model, model->alarms[i].member);
        const ProtobufCEnumValue *kind =
            protobuf_c_enum_descriptor_get_value(&etcdserverpb__alarm_type__descriptor,
                                                 model->alarms[i].kind);
        buf_printf(&text, "%s%s of %s", i > 0 ? ", " : "", kind == NULL ? "unknown" : kind->name,
                   member == NULL ? "a removed member" : model_member_label(member).text);
    }

    if (model->alarm_count > 0) {
        list_note(list, STYLE_BAD, "alarms: %s %s", glyphs->bad, buf_string(&text));
    } else if (known.state == COMPLETENESS_COMPLETE) {
        list_note(list, STYLE_GOOD, "alarms: %s none", glyphs->good);
    } else {
        completeness_write(&known, &text);
        list_note(list, STYLE_WARNING, "alarms: %s", buf_string(&text));
    }
    buf_deinit(&text);
}

/* The age of the member's newest backup, and what is wrong with its backups; "" if it has neither. */
static const char *backup_text(const struct model *model, const struct model_member *member,
                               struct arena *arena)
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
    const char *whole = arena_take_text(arena, &text);
    return whole[0] != 0 ? whole + strlen(", ") : whole;
}

/* Only one member makes each automatic backup, so it is normal for the others to have none. */
static void note_backups(struct list *list, const struct model *model)
{
    bool has_backup = false, is_known = true;
    double interval = NAN, restorable_age = NAN;
    struct buf each = {0};
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        is_known &= member->has_metrics;
        if (!member->has_metrics || isnan(scrape->backup_interval)) continue;
        const char *own = backup_text(model, member, list->arena);
        if (own[0] != 0) buf_printf(&each, " %s: %s.", model_member_label(member).text, own);
        has_backup |= scrape->backup_at > 0;
        interval = fmin(interval, scrape->backup_interval);
        restorable_age = fmin(restorable_age, scrape->restorable_age);
    }

    if (!is_known && !has_backup)
        list_note(list, STYLE_DIM, "backups: ? not all members answer.%s", buf_string(&each));
    else if (view_lacks_our_server(model))
        list_note(list, STYLE_DIM, "backups: the original etcd makes none by itself; f saves one.");
    else if (isnan(interval))
        list_note(list, STYLE_DIM, "backups: No member makes automatic backups (--backup-dir); f saves one.");
    else
        list_note(list, STYLE_NORMAL, "backups: %sOne member backs up the cluster every %s.%s",
                  has_backup ? "" : "There is no backup yet. ", units_age((int64_t)(interval * 1e9)).text,
                  buf_string(&each));
    buf_deinit(&each);

    if (isinf(restorable_age))
        list_note(list, STYLE_NORMAL, "Nothing can be restored.");
    else if (!isnan(restorable_age))
        list_note(list, STYLE_NORMAL, "The newest point that can be restored is %s old.",
                  units_age((int64_t)(restorable_age * 1e9)).text);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    list_remark(list, "revision %s", model->revision == 0 ? "?" : units_grouped(model->revision).text);
    note_alarms(list, model);
    note_backups(list, model);
    return member_rows_fill(list, model);
}

/* ---- The selected member ---- */

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model_member *member = item;
    const struct scrape *scrape = model_scrape(member, 0);
    member_describe(member, pane);
    if (!isnan(free_part(member))) {
        pane_say(pane, "in use", STYLE_NORMAL, "%s; compaction (c) discards the old revisions in it",
                 units_bytes((double)member->db_in_use).text);
        pane_say(pane, "free", STYLE_NORMAL, "%s; defragmentation (D) gives it back to the disk",
                 units_bytes(fdim((double)member->db_size, (double)member->db_in_use)).text);
    }
    if (!member->has_metrics || isnan(scrape->archive_lag)) return;

    struct moment_text since = moment_brief((int64_t)(scrape->archive_since * 1e9), list->model->wall);
    pane_say(pane, "archive of changes", scrape->archive_failing == 1 ? STYLE_WARNING : STYLE_NORMAL,
             "%s%s, lag %s, %s%s", scrape->archive_since > 0 ? "restorable since " : "nothing restorable",
             scrape->archive_since > 0 ? since.text : "",
             units_age((int64_t)(scrape->archive_lag * 1e9)).text, units_bytes(scrape->archive_size).text,
             scrape->archive_failing == 1 ? ", cannot be written" : "");
}

static const enum panel_chart charts[] = {CHART_DB, CHART_IN_USE, CHART_COMMIT, CHART_REQUESTS, CHARTS};

static int measure_charts(const struct list *list, int width)
{
    return panel_charts_height(width, list->model, charts, 0);
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type database_list = {
    .none = "no member is known",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = write_cell,
    .describe = describe,
    .draw_figure = draw_charts,
    .measure_figure = measure_charts,
};

/* ---- keys ---- */

static const char *why_not_at_cluster(const struct view *view)
{
    if (!app_accepts_commands(view->app)) return "no command runs in the past";
    return app_model(view->app)->members_up == 0 ? "no member answers" : NULL;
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

static const char *why_not_disarm(const struct view *view)
{
    const struct model *model = app_model(view->app);
    if (model->alarm_count > 0) return NULL;
    return model->alarms_are_known ? "there are no alarms" : "the alarms are not known";
}

static void run_disarm(struct view *view, struct app *app)
{
    (void)view;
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
    uint64_t id = strtoull(buf_string(&((struct list *)view)->subject), NULL, 16);
    const struct model_member *member = model_member_by_id(app_model(app), id);
    if (member == NULL) {
        app_message(app, MODEL_WARNING, "not done: that member has left the cluster");
        return;
    }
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

static const struct binding bindings[] = {
    MEMBER_DEFRAGMENT(BINDING_BOTTOM),
    {{'c'},
     "c",
     "compact",
     "discard old revisions (compaction); defragmentation then frees their disk space",
     BINDING_ANYWHERE | BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT,
     run_compact,
     .why_not = why_not_at_cluster},
    {{'f'},
     "f",
     "snapshot",
     "save a backup of the selected member to a file",
     BINDING_BOTTOM | BINDING_ROOT | BINDING_ROW,
     run_save,
     .why_not = member_why_no_answer},
    {{'x'},
     "x",
     "disarm",
     "disarm all alarms",
     BINDING_BOTTOM | BINDING_ANYWHERE | BINDING_CHANGES | BINDING_ROOT,
     run_disarm,
     .why_not = why_not_disarm},
    {{'H'},
     "H",
     "hash",
     "compare the members' hashes of the keys",
     BINDING_BOTTOM | BINDING_ANYWHERE | BINDING_ROOT,
     run_hash,
     .why_not = why_not_at_cluster},
};

const struct view_type view_maintenance = {
    .name = "database",
    .aliases = {"maintenance", "db"},
    .help = "space, alarms, defragmentation",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(database_list),
    .legend = MEMBER_LEGEND,
};
