/* Runs etcdctl commands for the app, and keeps them in its log (run.h). A command that only reads shows its
 * output in the pager. Any other command runs as a job (app.h), whose result appears in the status line. A
 * slow command of either kind also gets a progress panel. */
#include "tui/app/app_internal.h"

#include "base/duration.h"
#include "base/text.h"
#include "shell/base/shell.h"
#include "shell/present/value_text.h"
#include "shell/repl/repl_secret.h"
#include "tui/app/runner.h"

#include <stdio.h>
#include <stdlib.h>

/* A command that ends within this time gets no panel. */
#define PANEL_DELAY (300 * MILLISECOND)

enum { RESULT_LINES = 3 }; /* a job's result with more lines is shown in the pager */

static struct view *pager_of(struct app *app)
{
    return app_view(app, &view_pager);
}

/* ---- Finding runs in the log ---- */

const struct run_log *app_runs(const struct app *app)
{
    return &app->runs;
}

/* The run whose page is visible; or NULL. */
static struct run *paged_run(const struct app *app)
{
    return app_shows(app, &view_pager) ? run_log_find(&app->runs, view_pager_run(app_current(app))) : NULL;
}

const struct run *app_blocking_run(const struct app *app)
{
    for (size_t i = 0; i < app->runs.count; i++)
        if (app->runs.items[i]->state == RUN_ACTIVE && !app->runs.items[i]->is_apart)
            return app->runs.items[i];
    return NULL;
}

bool app_awaits_secret(const struct app *app)
{
    for (size_t i = 0; i < app->runs.count; i++) {
        const struct run *run = app->runs.items[i];
        /* A run with its own session may go on for hours after its question, so stop waiting once it has
         * asked. */
        if (run->state == RUN_ACTIVE && run->job.asks_secret && !(run->is_apart && run->has_asked))
            return true;
    }
    return false;
}

static struct run *foremost_run(const struct app *app, bool must_be_slow)
{
    struct run *paged = paged_run(app), *newest = NULL;
    for (size_t i = 0; i < app->runs.count; i++) {
        struct run *run = app->runs.items[i];
        if (run->state != RUN_ACTIVE || (must_be_slow && !run->is_slow)) continue;
        if (run == paged) return run;
        newest = run;
    }
    return newest;
}

struct run *app_foremost_run(const struct app *app)
{
    return foremost_run(app, false);
}

/* ---- The page and the panel ---- */

/* Opens the pager on the run's output from this offset on. */
static void open_page(struct app *app, struct run *run, size_t from)
{
    struct view *pager = pager_of(app);
    view_pager_start(pager, app_format(app, ":%s", run->job.title), true);
    view_pager_set_run(pager, run->number);
    if (!run->job.has_page) view_pager_wrap(pager, (size_t)app->width - 1, run->steps.count == 0);
    if (from < run->output.size) view_pager_append(pager, bytes_skip(buf_bytes(&run->output), from));
    app_open(app, &view_pager);
}

void app_show_run(struct app *app, struct run *run)
{
    run->owns_page = false;
    open_page(app, run, 0);
}

/* Returns the run shown in the panel, or else the run that ended last; or NULL. */
static struct run *latest_run(const struct app *app)
{
    struct run *run = foremost_run(app, true);
    return run != NULL ? run : run_log_find(&app->runs, app->ended_run);
}

const char *app_why_no_output(const struct view *view)
{
    const struct run *run = latest_run(view->app);
    if (run == NULL) return "no command has run yet";
    return run == paged_run(view->app) ? "it is on the screen" : NULL;
}

void app_show_output(struct view *view, struct app *app)
{
    (void)view;
    app_show_run(app, latest_run(app));
}

const char *app_why_no_settings(const struct view *view)
{
    const struct run *run = foremost_run(view->app, true);
    return run != NULL && run->steps.settings != NULL ? NULL : "no running command shows any";
}

void app_copy_settings(struct view *view, struct app *app)
{
    (void)view;
    app_copy(app, bytes_from_string(foremost_run(app, true)->steps.settings), "the settings");
}

struct run_panel app_run_panel(const struct app *app)
{
    const struct run *run = foremost_run(app, true);
    return (struct run_panel){.log = &app->runs,
                              .run = run,
                              .is_on_page = run == paged_run(app) || app_shows(app, &view_commands),
                              .glyphs = app->glyphs,
                              .width = app->width,
                              .height_most = app->height / 2};
}

int app_panel_rows(const struct app *app)
{
    const struct run_panel panel = app_run_panel(app);
    return run_panel_height(&panel);
}

int64_t app_time_runs(struct app *app, int64_t now, int64_t wall)
{
    int64_t next = 0;
    for (size_t i = 0; i < app->runs.count; i++) {
        struct run *run = app->runs.items[i];
        if (run->state != RUN_ACTIVE) continue;
        if (run->started == 0) {
            run->started = now;
            run->wall = wall;
        }
        run->elapsed = now - run->started;
        if (run == app->asking_run) continue;

        if (run->slow_at == 0) run->slow_at = now + PANEL_DELAY;
        run->is_slow = now >= run->slow_at;
        int64_t due = run->is_slow ? now + SECOND - run->elapsed % SECOND : run->slow_at;
        if (next == 0 || due < next) next = due;
    }
    return next;
}

/* ---- Starting and stopping ---- */

static bool may_start(struct app *app)
{
    const struct run *blocking = app_blocking_run(app);
    if (blocking != NULL) {
        app_message(app, MODEL_WARNING, "a command is still running: Ctrl-C stops it");
        return false;
    }
    if (run_log_count_active(&app->runs) < RUNS_ACTIVE_MAX) return true;

    app_message(app, MODEL_WARNING, "%d commands are running, which is the limit: stop one in :commands",
                RUNS_ACTIVE_MAX);
    return false;
}

bool app_run(struct app *app, const struct app_job *job)
{
    if (!job->restores && app_refuses_in_past(app, "a command")) return false;
    if (!may_start(app)) return false;
    /* The page of an earlier command would look like the result of this one. */
    if (!job->has_page && app_shows(app, &view_pager)) app_leave(app);

    struct app_job titled = *job;
    if (job->title == NULL)
        titled.title = job->is_typed ? repl_without_secret(job->line, app->scratch) : job->line;
    titled.asks_secret |= job->is_typed && repl_asks_secret(job->line);
    struct run *run = run_log_add(&app->runs, &titled);
    run->view = app_current(app);
    run->owns_page = job->has_page;
    if (run->owns_page) open_page(app, run, 0);

    /* The pager's text begins in the second column. */
    app->edges.command(app->edges.context, run, job->is_for_programs ? 0 : (size_t)app->width - 1);
    return true;
}

void app_command(struct app *app, const char *line)
{
    app_run(app, &(struct app_job){.line = line, .has_page = !runner_writes(line)});
}

static void end_early(struct app *app, struct run *run, enum run_state state)
{
    if (run == NULL || run->state != RUN_ACTIVE) return;
    run->ends_as = state;
    app->edges.stop_command(app->edges.context, run);
}

void app_stop_run(struct app *app, struct run *run)
{
    end_early(app, run, RUN_STOPPED);
}

/* Conceals the earlier runs that set a variable from which this line takes its password. */
static void conceal_sources(struct app *app, const char *line)
{
    struct buf secret = {0};
    buf_append_string(&secret, line);
    for (size_t i = app->runs.count; i-- > 0;)
        if (repl_secret_comes_from(&secret, app->runs.items[i]->job.line)) run_conceal(app->runs.items[i]);
    buf_deinit(&secret);
}

void app_remember_command(struct app *app, const char *line)
{
    struct prompt_history *history = &app->commands;
    if (!repl_is_secret(line)) {
        prompt_history_add(history, line);
        return;
    }

    /* Remove the lines that supply the password from the command history, as well as from the log of runs. */
    conceal_sources(app, line);
    struct buf secret = {0};
    buf_append_string(&secret, line);
    for (size_t i = history->count; i-- > 0;) {
        if (!repl_secret_comes_from(&secret, history->lines[i])) continue;
        free(history->lines[i]);
        memmove(&history->lines[i], &history->lines[i + 1],
                (--history->count - i) * sizeof(history->lines[0]));
    }
    buf_deinit(&secret);
}

/* ---- Typed lines ---- */

static void start_typed(struct app *app, const char *line)
{
    app_run(app, &(struct app_job){.line = line,
                                   .is_typed = true,
                                   .has_page = runner_wants_page(line),
                                   .shows_secret = repl_is_stray_text(line)});
}

static void enter_picture(struct app *app, const char *path)
{
    app->edges.picture(app->edges.context, path[0] == 0 ? "etcdtop.svg" : path);
}

static void enter_login(struct app *app, const char *user)
{
    (void)user;
    app_log_in(app_current(app), app);
}

static void enter_contexts(struct app *app, const char *name)
{
    (void)name;
    app_open_named(app, &view_contexts);
}

/* The commands of the `:` prompt that etcdtop handles itself, because etcdctl's shell does not have them. */
static const struct builtin_command {
    const char *name;
    void (*enter)(struct app *app, const char *rest);
    const char *in_shell; /* the shell command that runs instead if arguments follow; or NULL */
} builtin_commands[] = {
    {"theme", app_change_theme, NULL},
    {"picture", enter_picture, NULL},
    {"login", enter_login, "\\login"},
    {"ctx", enter_contexts, "\\connect"},
};

static const struct builtin_command *find_builtin(const char *line, const char **rest)
{
    struct bytes name = bytes_of(line, strcspn(line, " "));
    *rest = line + name.size + strspn(line + name.size, " ");
    for (size_t i = 0; i < sizeof(builtin_commands) / sizeof(builtin_commands[0]); i++)
        if (bytes_equal(name, bytes_from_string(builtin_commands[i].name))) return &builtin_commands[i];
    return NULL;
}

bool app_is_builtin_command(const char *line)
{
    const char *rest;
    const struct builtin_command *own = find_builtin(line, &rest);
    /* "theme NAME" counts as incomplete, so that the menu offers the matching themes first. */
    return own != NULL && (own->in_shell != NULL || rest[0] == 0);
}

static void open_form(struct app *app, const char *line)
{
    struct buf reason = {0};
    if (view_transaction_load(app_view(app, &view_transaction), line, &reason))
        app_open(app, &view_transaction);
    else
        app_message(app, MODEL_WARNING, "%s", buf_string(&reason));
    buf_deinit(&reason);
}

bool app_command_watches(struct app *app, const struct words *words)
{
    if (!script_is_builtin(words)) return app_watch_line(app, runner_quote(words, app->scratch)) != NULL;

    uint64_t number = 0;
    if (words->count > 1 &&
        (!text_parse_uint64(word_string(words, 1), 10, &number, NULL) || number - 1 >= app->streams.count)) {
        app_message(app, MODEL_WARNING, "there is no watch %s; \\watches lists them, and the first is 1",
                    word_string(words, 1));
        return false;
    }
    if (number == 0) {
        app_open(app, &view_stream);
        return true;
    }
    app_unwatch(app, app->streams.items[number - 1]);
    app_message(app, MODEL_NOTE, "watch %s has ended", word_string(words, 1));
    return true;
}

/* The transaction form and watch streams open immediately, so that they receive any keys typed ahead. */
void app_enter_line(struct app *app, const char *line)
{
    struct script script;
    const char *rest;
    const struct builtin_command *own = find_builtin(line, &rest);
    enum app_place place = runner_place(line);

    if (own != NULL && own->in_shell != NULL && rest[0] != 0)
        start_typed(app, app_format(app, "%s %s", own->in_shell, rest));
    else if (own != NULL)
        own->enter(app, rest);
    else if (place == APP_WATCH && repl_parse_ahead(line, app->scratch, &script) == LINE_COMPLETE)
        app_command_watches(app, &script.statements[0].line.words);
    else if (place != APP_FORM)
        start_typed(app, line);
    else if (app->read_only)
        app_message(app, MODEL_WARNING, REPL_READ_ONLY);
    else
        open_form(app, line);
}

/* ---- Output and questions of a running command ---- */

void app_run_prints(struct app *app, struct run *run, struct bytes text)
{
    run_add_output(run, text);
    if (view_pager_run(pager_of(app)) == run->number) view_pager_append(pager_of(app), text);
}

void app_command_output(struct app *app, struct bytes text)
{
    struct run *run = run_log_find(&app->runs, app->ended_run);
    if (run != NULL) app_run_prints(app, run, text);
}

/* Whether the command may ask a question now. If another prompt or menu is open, the command is stopped instead, so
 * that keys typed for that prompt cannot answer it by accident. */
static bool begin_question(struct app *app, struct run *run)
{
    if (app->mode != MODE_VIEW) {
        end_early(app, run, RUN_DECLINED);
        return false;
    }
    app->asking_run = run;
    run->has_asked = true;
    run->is_slow = false;
    run->slow_at = 0;
    return true;
}

/* Opens the pager on what the command has printed since its last question, because the new question refers to
 * that output. */
static void borrow_page(struct app *app, struct run *run)
{
    run->borrows_page = paged_run(app) != run && run->output.size > run->answered_at;
    if (run->borrows_page) open_page(app, run, run->answered_at);
    if (paged_run(app) == run) view_pager_set_asking(pager_of(app), true);
}

/* Closes the open question, and returns the run that asked it. */
static struct run *end_question(struct app *app)
{
    struct run *run = app->asking_run;
    app->asking_run = NULL;
    view_pager_set_asking(pager_of(app), false);
    if (run->borrows_page && paged_run(app) == run) app_leave(app);
    run->borrows_page = false;
    if (!run->job.has_page) run->answered_at = run->output.size;
    return run;
}

void app_run_asks(struct app *app, struct run *run, const char *question)
{
    if (!begin_question(app, run)) return;
    app_drop_held_input(app);
    borrow_page(app, run);
    snprintf(app->question, sizeof(app->question), "%s", question);
    app->question_is_command = true;
    app->message[0] = 0;
    app->mode = MODE_QUESTION;
}

void app_run_asks_secret(struct app *app, struct run *run, const char *prompt)
{
    if (!begin_question(app, run)) return;
    app_start_prompt(app, USE_SECRET, prompt, BYTES_EMPTY);
    app->prompt.is_hidden = true;
    app_process_held_input(app);
}

static void send_entered_value(struct view *view, struct app *app, const char *const *answers)
{
    struct buf value = {0};
    (void)view;
    value_parse_line(bytes_from_string(answers[0]), &value);
    app_send_text_to_run(app, buf_bytes(&value));
    buf_deinit(&value);
}

void app_run_asks_value(struct app *app, struct run *run, const char *prompt, struct bytes text)
{
    if (!begin_question(app, run)) return;
    borrow_page(app, run);

    const struct app_field field = {
        .label = prompt,
        .hint = "Enter goes on, Esc cancels. In quotes, \"\" is empty and \\n breaks a line.",
        .text = bytes_from_string(value_line_text(text, app->scratch)),
        .style = FIELD_TEXT,
        .takes_lines = true,
        .check = value_check_line};
    app_prompt(app, &field, 1, send_entered_value);
    app->form.is_for_command = true;
}

void app_answer_run(struct app *app, bool yes)
{
    struct run *run = end_question(app);
    run->ends_as = yes ? RUN_ACTIVE : RUN_DECLINED;
    app->edges.answer_command(app->edges.context, run, yes);
}

void app_send_text_to_run(struct app *app, struct bytes text)
{
    struct run *run = end_question(app);
    run->ends_as = RUN_ACTIVE;
    app->edges.send_text_to_command(app->edges.context, run, text);
}

void app_decline_run(struct app *app)
{
    end_early(app, end_question(app), RUN_DECLINED);
}

/* ---- Showing the result ---- */

static void end_page(struct app *app, struct run *run, const struct app_outcome *outcome)
{
    const char *ending = "";
    if (run->ends_as == RUN_DECLINED)
        ending = "(not done)\n";
    else if (run->ends_as == RUN_STOPPED)
        ending = "(stopped)\n";
    else if (outcome->status != SHELL_OK)
        ending = app_format(app, "(exit status %d)\n", outcome->status);
    else if (outcome->output.size == 0)
        ending = "(no output)\n";
    app_run_prints(app, run, bytes_from_string(ending));
}

/* Joins the non-empty lines into one. Returns false if the text is too long for the status line. */
static bool join_lines(struct bytes text, struct buf *out)
{
    size_t lines = 0;
    if (text.size > 3 * (size_t)MODEL_TEXT) return false;
    for (size_t i = 0; i < text.size; i++) {
        bool begins = text.data[i] != '\n' && (i == 0 || text.data[i - 1] == '\n');
        if (begins && lines++ > 0) buf_append_string(out, "  ");
        if (text.data[i] != '\n') buf_append_byte(out, text.data[i]);
    }
    return lines <= RESULT_LINES;
}

/* Reports in the status line that a run has ended whose output is not on the screen. Does not open the
 * pager. */
static void report_end_in_status(struct app *app, const struct run *run)
{
    /* While other commands run, Ctrl-O shows their output instead, so point the user to :commands. */
    const char *where = run_log_count_active(&app->runs) == 0 ? "Ctrl-O" : ":commands";
    struct bytes last = run_last_lines(run, 1);
    if (run->state == RUN_FAILED)
        app_message(app, MODEL_ALERT, "%.80s has failed; %s shows why", run->job.title, where);
    else if (run->state == RUN_STOPPED || run->state == RUN_DECLINED)
        app_message(app, MODEL_NOTE, "stopped %.80s", run->job.title);
    else if (run->job.has_page || last.size > MODEL_TEXT)
        app_message(app, MODEL_NOTE, "%.80s has ended; %s shows its output", run->job.title, where);
    else
        app_message(app, MODEL_NOTE, "%.*s  (%s shows all)", (int)last.size, (const char *)last.data, where);
}

static void end_job(struct app *app, struct run *run, const struct app_outcome *outcome)
{
    const char *undo = outcome->can_undo ? "  (Z undoes it)" : "";
    bool has_failed = outcome->status != SHELL_OK;
    struct buf text = {0};
    bool is_short = join_lines(outcome->output, &text);
    if (has_failed && !outcome->is_declined && run->job.retry != NULL)
        buf_printf(&text, "  (%s)", run->job.retry);

    if (run->state == RUN_DECLINED)
        app_message(app, MODEL_NOTE, "not done: %.80s  %s", run->job.title,
                    is_short ? buf_string(&text) : "");
    else if (run->state == RUN_STOPPED)
        app_message(app, MODEL_WARNING, "stopped %.80s; requests already sent may still take effect%s",
                    run->job.title, undo);
    else if (outcome->comparisons_failed && run->job.conflict != NULL)
        app_message(app, MODEL_WARNING, "not done: %s", run->job.conflict);
    else if (!has_failed && run->job.done != NULL)
        app_message(app, MODEL_NOTE, "%s%s", run->job.done, undo);
    else if (has_failed && outcome->output.size == 0 && app->message[0] != 0)
        app->message_severity = MODEL_ALERT; /* keep the message that already explains the failure */
    else if (is_short)
        app_message(app, has_failed ? MODEL_ALERT : MODEL_NOTE, "%s%s",
                    text.size > 0 ? buf_string(&text)
                    : has_failed  ? "failed"
                                  : "done",
                    undo);
    else if (run->is_apart && run->is_slow) /* the user may have turned to something else */
        report_end_in_status(app, run);
    else
        open_page(app, run, run->answered_at);
    buf_deinit(&text);
}

static enum run_state state_after(const struct run *run, const struct app_outcome *outcome)
{
    /* A command line may still succeed after one of its questions was declined. */
    if (run->ends_as == RUN_STOPPED || (run->ends_as == RUN_DECLINED && outcome->status != SHELL_OK))
        return run->ends_as;
    if (outcome->status != SHELL_OK) return RUN_FAILED;
    return outcome->comparisons_failed ? RUN_CONFLICT : RUN_DONE;
}

void app_run_ends(struct app *app, struct run *run, struct app_outcome outcome)
{
    if (app->asking_run == run) {
        end_question(app);
        app->mode = MODE_VIEW;
    }
    run->state = state_after(run, &outcome);
    app->ended_run = run->number;

    /* A copy, because the output may grow or be shortened before `then` reads it. */
    struct buf output = {0};
    if (run->answered_at < run->output.size)
        buf_append_bytes(&output, bytes_skip(buf_bytes(&run->output), run->answered_at));
    outcome.output = buf_bytes(&output);
    outcome.is_declined = run->ends_as == RUN_DECLINED;

    /* The undo journal and dry-run mode belong to the main session, so a run with its own session affects
     * neither. */
    outcome.can_undo = outcome.can_undo && !run->is_apart;
    if (!run->is_apart) {
        app->is_dry = outcome.is_dry;
        app_set_identity(app, app->identity);
    }

    if (!run->job.has_page)
        end_job(app, run, &outcome);
    else
        end_page(app, run, &outcome);
    if (run->job.has_page && paged_run(app) != run && run->is_slow) report_end_in_status(app, run);
    if (run->job.shows_secret) run_conceal(run);

    for (size_t i = 0; i < VIEW_COUNT; i++)
        if (view_types[i]->reload != NULL) view_types[i]->reload(app->views[i], app);
    if (run->job.then != NULL && run->view != NULL) run->job.then(run->view, app, &outcome);
    if (!app_awaits_secret(app)) app_drop_held_input(app);
    buf_deinit(&output);
}
