/* The members in the cluster's own list: how each is doing, and whether it may be stopped. */
#include "base/cstring.h"
#include "tui/views/member_actions.h"
#include "tui/views/member_rows.h"
#include "tui/views/panels.h"

#include <inttypes.h>

enum { NAME, ROLE, STATE, LAG, DB, OF_QUOTA, MAY_STOP, PEER, RELEASE, ID, CLIENT };

static const struct column columns[] = {
    [NAME] = {"NAME", COLUMN_NAME, .help = "its name or, until it has started, its id"},
    [ROLE] = {"ROLE", COLUMN_TEXT, 1, "leader, follower or learner; voter, if it does not answer"},
    [STATE] = {"STATE", COLUMN_TEXT,
               .help = "ok, its worst finding, or why it does not answer and since when"},
    [LAG] = {"LAG", COLUMN_NUMBER, 3, "the entries by which its log is behind the leader's"},
    [DB] = {"DB", COLUMN_NUMBER, 4, "the size of its database file"},
    [OF_QUOTA] = {"%QUOTA", COLUMN_GAUGE, 5,
                  "that size as a share of the quota, at which writes are refused"},
    [MAY_STOP] = {"MAY STOP", COLUMN_TEXT, 2,
                  "whether it may be stopped or restarted now, by the rules of `member ok-to-stop`. That "
                  "command also looks for another host's reservation"},
    [PEER] = {"ADDRESS", COLUMN_NAME, 1, "where the other members reach it; unlike its name, it is unique"},
    [RELEASE] = {"VERSION", COLUMN_TEXT, 6, "the version of etcd that it reports"},
    [ID] = {"ID", COLUMN_NAME, 7, "its id, which y copies"},
    [CLIENT] = {"CLIENT", COLUMN_NAME, 9, "the URL that it advertises to clients"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    size_t learners = 0;
    EACH_ROW (member, model) learners += member->is_learner;
    if (model->member_list.answered != 0)
        list_remark(list, "voters %zu, answering %zu; learners %zu; quorum %zu", model->voters,
                    model->voters_up, learners, model->voters / 2 + 1);

    EACH_ROW (member, model)
        if (member_may_change(list->view.app) && member_seems_lost(member))
            list_note(list, STYLE_WARNING,
                      "%s does not answer. If it is lost, select it and press %% to replace it.",
                      member->name);
    return member_rows_fill(list, model);
}

static void cell_role(const struct list *list, const struct model_member *member, struct cell *cell)
{
    if (member_is_leader(list->model, member))
        cell_text(cell, STYLE_ACCENT, "%s leader", app_glyphs(list->view.app)->leader);
    else if (member_was_removed(member))
        cell_text(cell, STYLE_DIM, "%s", app_glyphs(list->view.app)->none);
    else if (!member->listed)
        cell_unknown(cell);
    else
        cell_text(cell, STYLE_NORMAL, "%s",
                  member->is_learner                     ? "learner"
                  : member->is_up && member->leader != 0 ? "follower"
                                                         : "voter");
}

static void cell_state(const struct list *list, const struct model_member *member, struct cell *cell)
{
    const struct model *model = list->model;
    const struct glyphs *glyphs = app_glyphs(list->view.app);
    const struct model_finding *worst = model->findings, *end = model->findings + model->finding_count;
    while (worst < end && (worst->member != member->serial || worst->severity == MODEL_NOTE)) worst++;
    bool is_deposed = member->leader == member->id && member->term < model->term;
    int64_t age = model_age(model, &member->status);

    if (member_was_removed(member))
        cell_text(cell, STYLE_DIM, "removed");
    else if (member_is_unstarted(member))
        cell_text(cell, STYLE_WARNING, "not started");
    else if (!member->is_up)
        cell_text(cell, view_absence_style(member), "%s %s%s%s", view_absence_glyph(glyphs, member),
                  model_member_state(model, member), age < 0 ? "" : " ", age < 0 ? "" : units_age(age).text);
    else if (member->leader == 0 || is_deposed)
        cell_text(cell, STYLE_BAD, "%s %s", glyphs->warning, model_member_state(model, member));
    else if (worst < end)
        cell_text(cell, view_severity_style(worst->severity), "%s %s",
                  view_severity_glyph(glyphs, worst->severity), worst->id);
    else
        cell_text(cell, STYLE_GOOD, "ok");
}

static void cell_may_stop(const struct list *list, const struct model_member *member, struct cell *cell)
{
    struct tolerance_answer answer = member_may_stop(list->model, member, list->arena);
    if (answer.may_stop == MODEL_NOT_KNOWN)
        cell_unknown(cell);
    else if (answer.may_stop == MODEL_YES)
        cell_text(cell, STYLE_NORMAL, "yes");
    else if (answer.quorum == 0)
        cell_text(cell, STYLE_WARNING, "no: no quorum now");
    else if (mask_count(answer.remaining) < answer.quorum)
        cell_text(cell, STYLE_WARNING, "no: quorum needs it");
    else
        cell_text(cell, STYLE_WARNING, "no: cannot come back");
}

static void cell_if_known(struct cell *cell, bool is_known, const char *text)
{
    if (is_known)
        cell_text(cell, STYLE_NORMAL, "%s", text);
    else
        cell_unknown(cell);
}

static void write_cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct model_member *member = item;
    if (column == NAME) member_cell_name(list->model, member, cell);
    if (column == ROLE) cell_role(list, member, cell);
    if (column == STATE) cell_state(list, member, cell);
    if (column == LAG) member_cell_lag(list, member, cell);
    if (column == DB) member_cell_size(member, member->db_size, cell);
    if (column == OF_QUOTA) member_cell_quota(member, cell);
    if (column == MAY_STOP) cell_may_stop(list, member, cell);
    if (column == RELEASE) cell_if_known(cell, member->is_fresh, member->version);
    if (column == ID) cell_if_known(cell, member->has_id, arena_printf(list->arena, "%" PRIx64, member->id));
    if (column == PEER) cell_if_known(cell, member->listed, url_without_scheme(member->peer_url));
    if (column == CLIENT) cell_if_known(cell, member->listed, member->client_url);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    member_describe(item, pane);
    member_describe_trouble(list->model, item, pane);
    member_describe_identity(item, pane);
    member_describe_stopping(list->model, item, pane);
}

static const enum panel_chart charts[] = {CHART_LAG, CHART_CPU, CHART_DB, CHART_MEMORY, CHARTS};

static int measure_charts(const struct list *list, int width)
{
    return panel_charts_height(width, list->model, charts, 0);
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    panel_draw_charts(canvas, area, list->model, charts, 0);
}

/* A narrow footer has more use for moving the leader than for filtering a few members. */
static const char *foremost_keys(const struct view *view)
{
    (void)view;
    return "\naexL";
}

static const struct list_type members_list = {
    .none = "no member is known",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = write_cell,
    .describe = describe,
    .draw_figure = draw_charts,
    .measure_figure = measure_charts,
};

const struct view_type view_members = {
    .name = "members",
    .help = "view and change the members",
    .size = sizeof(struct list),
    VIEW_BINDINGS(member_actions),
    LIST(members_list),
    .legend = MEMBER_LEGEND,
    .foremost_keys = foremost_keys,
    .tests_disks = true,
};
