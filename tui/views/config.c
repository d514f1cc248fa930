/* The config view shows the members' settings side by side, and changes them after asking. */
#include "rules/setting_table.h"
#include "tui/app/list.h"
#include "tui/data/member_poll.h"

#include <sys/param.h>

struct config {
    struct list list;
    struct member_poll poll;
    struct buf before; /* the current value of the setting being edited, for the confirmation */
    /* The members that have answered, in the order of a row's cells. `fill` sets them. */
    struct config_member {
        const char *name;
        uint64_t serial;
    } members[MODEL_MEMBERS_MAX];
    size_t count;
};

static void tick(struct view *view, struct app *app)
{
    member_poll_refresh(&((struct config *)view)->poll, app_model(app));
}

static bool next_request(struct view *view, struct key_request *request)
{
    static const Cetcdpb__SettingListRequest list = CETCDPB__SETTING_LIST_REQUEST__INIT;
    return member_poll_next(&((struct config *)view)->poll, API_METHOD_SETTING_LIST, &list.base, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    member_poll_answer(&((struct config *)view)->poll, answer);
}

static void deinit(struct view *view)
{
    member_poll_clear(&((struct config *)view)->poll);
    buf_deinit(&((struct config *)view)->before);
}

/* ---- The list ---- */

enum { SETTING, VALUE, FIRST_MEMBER };

static const struct column columns[FIRST_MEMBER] = {
    [SETTING] = {"SETTING", COLUMN_NAME, .help = "the name of its flag"},
    [VALUE] = {"VALUE", COLUMN_TEXT, .help = "the value that all members share, and where it comes from"},
};

/* Adds a column for each member. A narrow screen leaves out the last columns, but the details pane shows all
 * members. The first two have one rank, because a single member's column would compare nothing. */
static void add_columns(struct config *own)
{
    size_t count = MIN(FIRST_MEMBER + own->count, TABLE_COLUMNS_MAX);
    struct column *all = arena_alloc(own->list.arena, count * sizeof(*all));
    memcpy(all, columns, sizeof(columns));
    for (size_t i = FIRST_MEMBER; i < count; i++)
        all[i] =
            (struct column){own->members[i - FIRST_MEMBER].name, COLUMN_TEXT, (int)MAX(i, FIRST_MEMBER + 1),
                            .help = "the value at this member, if the members differ"};
    own->list.columns = all;
    own->list.column_count = own->count > 1 ? count : FIRST_MEMBER;
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct config *own = (struct config *)list;
    void *responses[MODEL_MEMBERS_MAX];
    own->count = 0;
    for (const struct polled_member *each = own->poll.members; each < own->poll.members + own->poll.count;
         each++) {
        if (each->response == NULL) continue;
        const Cetcdpb__SettingStatus *name = setting_find(each->response, "name");
        responses[own->count] = each->response;
        own->members[own->count++] =
            (struct config_member){arena_strdup(list->arena, name == NULL ? "?" : name->value), each->serial};
    }
    add_columns(own);

    const struct setting_table table = setting_table_of(responses, own->count, list->arena);
    for (size_t i = 0; i < table.count; i++) {
        const struct setting_row *row = &table.rows[i];
        list_add(list, (struct row){bytes_from_string(row->name), .item = row});
        for (size_t k = 0; k < own->count; k++)
            if (row->cells[k] != NULL && row->cells[k]->ignored[0] != 0)
                list_note(list, STYLE_WARNING, "%s, %s: %s", own->members[k].name, row->name,
                          row->cells[k]->ignored);
    }
    if (view_lacks_our_server(model)) return completeness_stopped(NULL, VIEW_NEEDS_OURS);
    return member_poll_completeness(&own->poll, model, "the settings");
}

static const char *text_at(const struct config *own, const struct setting_row *row, size_t member)
{
    return setting_cell_text(row->cells[member], own->list.arena);
}

static bool is_same_everywhere(const struct config *own, const struct setting_row *row)
{
    for (size_t i = 1; i < own->count; i++)
        if (strcmp(text_at(own, row, i), text_at(own, row, 0)) != 0) return false;
    return true;
}

/* Fills one cell. A value that all members share appears only in the VALUE column, so that differences stand
 * out. */
static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct config *own = (const struct config *)list;
    const struct setting_row *row = item;
    enum style style = row->differs ? STYLE_ACCENT : row->is_notable ? STYLE_NORMAL : STYLE_DIM;
    bool is_shared = is_same_everywhere(own, row);
    if (column == SETTING)
        cell_text(cell, style, "%s", row->name);
    else if (column == VALUE)
        cell_text(cell, style, "%s", is_shared ? text_at(own, row, 0) : "differs");
    else if (row->cells[column - FIRST_MEMBER] == NULL)
        cell_unknown(cell);
    else if (!is_shared)
        cell_text(cell, style, "%s", text_at(own, row, column - FIRST_MEMBER));
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct config *own = (const struct config *)list;
    const struct setting_row *row = item;
    pane->keeps_enter = true;
    pane_title(pane, "%s", row->name);
    pane_remark(pane, row->is_changeable ? "can be changed while running" : "a change needs a restart");
    for (size_t i = 0; i < own->count; i++) {
        const Cetcdpb__SettingStatus *status = row->cells[i];
        pane_link(pane, NULL, place_of_member(own->members[i].serial, pane->arena), "%s: %s",
                  own->members[i].name, text_at(own, row, i));
        if (status == NULL) continue;
        pane_say(pane, "   its own value", STYLE_NORMAL, "%s", status->configured);
        pane_say(pane, "   override ignored", STYLE_WARNING, "%s", status->ignored);
    }
}

static const struct list_type config_list = {
    .title = "settings",
    .none = "no member lists its settings",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- key bindings ---- */

/* Runs `config VERB` on list->subject, which is a setting's NAME, or NAME=VALUE once the user has typed a
 * value. */
static void run_on_subject(struct view *view, struct app *app, const char *verb)
{
    app_command(app, app_format(app, "config %s %s", verb,
                                app_word(app, buf_bytes(&((struct list *)view)->subject))));
}

static void run_show(struct view *view, struct app *app)
{
    run_on_subject(view, app, "show");
}

static void set(struct view *view, struct app *app)
{
    run_on_subject(view, app, "set");
}

static void confirm_value(struct view *view, struct app *app, const char *const *answers)
{
    struct config *own = (struct config *)view;
    buf_append_byte(&own->list.subject, '=');
    buf_append_bytes(&own->list.subject, bytes_trim(bytes_from_string(answers[0]), " "));
    app_ask(app, set, "set %s at all members? Now it is %s.", buf_string(&own->list.subject),
            buf_string(&own->before));
}

static void run_set(struct view *view, struct app *app)
{
    struct config *own = (struct config *)view;
    const struct setting_row *row = list_item(view);
    const struct app_field field = {.label = row->name,
                                    .hint = "For a limited time, use :config set NAME=VALUE --for 15m.",
                                    .may_be_empty = true};
    buf_clear(&own->before);
    buf_append_string(&own->before,
                      is_same_everywhere(own, row) ? text_at(own, row, 0) : "not the same everywhere");
    app_prompt(app, &field, 1, confirm_value);
}

static const char *why_not_set(const struct view *view)
{
    const struct setting_row *row = list_item(view);
    return row->is_changeable ? NULL : "to change this, edit each member's configuration and restart it";
}

static void reset(struct view *view, struct app *app)
{
    run_on_subject(view, app, "reset");
}

static void run_reset(struct view *view, struct app *app)
{
    app_ask(app, reset, "return %s to each member's own configuration?",
            buf_string(&((struct list *)view)->subject));
}

static const char *why_not_reset(const struct view *view)
{
    const struct setting_row *row = list_item(view);
    for (size_t i = 0; i < ((const struct config *)view)->count; i++) {
        const Cetcdpb__SettingStatus *status = row->cells[i];
        if (status == NULL) continue;
        if (status->source == CETCDPB__SETTING_STATUS__SOURCE__OVERRIDE || status->ignored[0] != 0)
            return NULL;
    }
    return "this setting has no override";
}

enum { CHANGES = BINDING_CHANGES | BINDING_ROOT | BINDING_ROW };

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "open",
     "show the values in full",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_show},
    LIST_EDIT("set or change the setting at all members; asks first", CHANGES, run_set,
              .why_not = why_not_set),
    LIST_DELETE("remove", "reset the setting: remove its override; asks first", CHANGES, run_reset,
                .why_not = why_not_reset),
};

const struct view_type view_config = {
    .name = "config",
    .help = "the members' settings, and where they come from",
    .size = sizeof(struct config),
    .legend = "colour\tthe members have different values; a dim setting has its default everywhere\n",
    VIEW_BINDINGS(bindings),
    LIST(config_list),
    .deinit = deinit,
    .enter = tick,
    .tick = tick,
    .next_request = next_request,
    .answer = answer,
};
