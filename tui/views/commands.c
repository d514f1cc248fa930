/* The commands view lists what etcdtop has run, the newest first, as lines that can be copied to bash. */
#include "tui/app/list.h"
#include "tui/app/run.h"

#include <inttypes.h>

enum { PANE_LINES = 40 };

enum { TIME, TOOK, RESULT, COMMAND };

static const struct column columns[] = {
    [TIME] = {"TIME", COLUMN_NUMBER, 1, .help = "when the command began"},
    [TOOK] = {"TOOK", COLUMN_NUMBER, 2, .help = "how long it ran, or has been running"},
    [RESULT] = {"RESULT", COLUMN_TEXT,
                .help = "how it has ended; \"else\" is a transaction whose comparisons failed"},
    [COMMAND] = {"COMMAND", COLUMN_TEXT,
                 .help = "what was typed or chosen; the details have the line for bash"},
};

static const struct result {
    const char *word;
    enum style style;
} results[] = {
    [RUN_ACTIVE] = {"running", STYLE_ACCENT},   [RUN_DONE] = {"done", STYLE_GOOD},
    [RUN_CONFLICT] = {"else", STYLE_WARNING},   [RUN_FAILED] = {"failed", STYLE_BAD},
    [RUN_STOPPED] = {"stopped", STYLE_WARNING}, [RUN_DECLINED] = {"not done", STYLE_DIM},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    const struct run_log *log = app_runs(list->view.app);
    (void)model;
    for (size_t i = log->count; i-- > 0;) {
        const struct run *run = log->items[i];
        list_add(list,
                 (struct row){.id = bytes_from_string(arena_printf(list->arena, "%" PRIu64, run->number)),
                              .item = run,
                              .name = bytes_from_string(run->job.title),
                              .more = buf_bytes(&run->bash)});
    }
    if (log->last_number > log->count) list_remark(list, "older ones are not kept");
    return completeness_complete();
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct run *run = item;
    (void)list;
    if (column == TIME) cell_number(cell, (double)run->number, units_clock(run->wall));
    if (column == TOOK) cell_number(cell, (double)run->elapsed, run_elapsed_text(run));
    if (column == RESULT) cell_text(cell, results[run->state].style, "%s", results[run->state].word);
    if (column == COMMAND) cell_text(cell, STYLE_NORMAL, "%s", run->job.title);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct run *run = item;
    struct bytes last = run_last_lines(run, PANE_LINES);
    (void)list;
    pane_title(pane, "%s", run->job.title);
    if (last.size > 0 && last.data > run->output.data) pane_remark(pane, "its last %d lines", PANE_LINES);
    if (run->bash.size > 0)
        pane_say(pane, NULL, STYLE_ACCENT, "%.*s", (int)run->bash.size, (const char *)run->bash.data);
    if (last.size > 0) pane_say(pane, NULL, STYLE_NORMAL, "%.*s", (int)last.size, (const char *)last.data);
}

static const struct list_type commands_list = {
    .none = "no commands yet: what you run with : or with a view's keys is listed here",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- key bindings ---- */

static struct run *selected_run(const struct view *view)
{
    const struct run *run = list_item(view);
    return run_log_find(app_runs(view->app), run->number);
}

static void run_show(struct view *view, struct app *app)
{
    app_show_run(app, selected_run(view));
}

static const char *why_not_copy(const struct view *view)
{
    return selected_run(view)->bash.size > 0 ? NULL : "there is no line for bash that does the same";
}

static void run_copy(struct view *view, struct app *app)
{
    app_copy(app, buf_bytes(&selected_run(view)->bash), "the line for bash");
}

static const char *why_not_stop(const struct view *view)
{
    return selected_run(view)->state == RUN_ACTIVE ? NULL : "this command has ended";
}

static void run_stop(struct view *view, struct app *app)
{
    app_stop_run(app, selected_run(view));
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "open",
     "show all output of the command",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_show},
    {{'y'},
     "y",
     "copy",
     "copy the command as an etcdctl line for bash, without passwords",
     BINDING_BOTTOM | BINDING_ROW,
     run_copy,
     .why_not = why_not_copy},
    LIST_DELETE("stop", "stop the selected command", BINDING_ROW, run_stop, .why_not = why_not_stop),
};

const struct view_type view_commands = {
    .name = "commands",
    .help = "the commands that etcdtop has run",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(commands_list),
};
