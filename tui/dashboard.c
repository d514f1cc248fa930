#include "tui/dashboard.h"

#include "base/container.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/memory.h"
#include "net/loop.h"
#include "shell/base/context.h"
#include "shell/base/denial.h"
#include "shell/repl/repl_secret.h"
#include "tools/host/postmortem.h"
#include "tools/playback/recall.h"
#include "tools/source/source.h"
#include "tools/triage/judge/examine.h"
#include "tools/triage/judge/refresh.h"
#include "tools/triage/report/report.h"
#include "tui/app/requester.h"
#include "tui/app/runner.h"
#include "tui/archive_reader.h"
#include "tui/data/feed_client.h"
#include "tui/data/host_reader.h"
#include "tui/data/recording.h"
#include "tui/data/stream_file.h"
#include "tui/frontend.h"
#include "tui/rewind.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* If a round of requests takes longer, what has arrived is drawn. */
#define FRAME_PATIENCE (300 * MILLISECOND)
/* Answers about keys arrive in bursts. All that arrive within this time share one frame. */
#define FRAME_GATHER (15 * MILLISECOND)
/* Events of watches may arrive without end. */
#define STREAM_GATHER (150 * MILLISECOND)

/* A timer that is later shows that this process was stopped. */
#define TIMER_LATE (1500 * MILLISECOND)

/* What belongs to one cluster and user, besides the loop and the interval. */
struct core {
    struct loop *loop;
    struct source *source; /* of stored data; or NULL */
    struct client *client;
    struct model *model;
    struct collector *collector;
    struct requester *requester;
    struct archive_reader *archive_reader;
    int64_t interval;
};

struct dashboard {
    struct frontend frontend; /* first */
    struct core core;
    struct runner *runner;
    struct feed_client *feed_client;
    struct recorder *recorder;       /* or NULL */
    struct host_reader *host_reader; /* NULL for stored data */
    char *stored;                    /* their title; NULL: a cluster */
    struct loop_timer round_timer, refresh_timer, frame_timer, route_timer, command_timer;
    int64_t patient_until; /* after a stop or a pause: so long, a frame waits for the whole round */
    struct error *failure; /* that has ended the program; or NULL */
    struct run *waiting;   /* for the program that has the terminal; or NULL */
    struct buf route;      /* the endpoints that the clients have; empty: nothing may be sent */
};

static struct error *core_open(struct core *core, const struct options *options,
                               const struct collect_handler *handler, const struct requester_handler *answers)
{
    if (options->client.dial_file != NULL)
        TRY(source_open(endpoint_file(options->client.endpoints[0]), "", &core->source));
    struct error *error = client_new(core->loop, &options->client, &core->client);
    if (error != NULL) {
        source_close(core->source);
        return error;
    }
    core->model = model_new(core->interval);
    core->model->program = &options->program;
    core->model->intent = options->intent;
    core->model->login = collect_login(&options->client);
    core->model->may_probe = !options_forbid_changes(options);
    for (size_t i = 0; i < options->client.endpoint_count; i++)
        model_add_endpoint(core->model, options->client.endpoints[i]);
    host_set_metrics_endpoints(getenv(HOST_ROOT_VARIABLE), core->model);
    core->collector = collector_new(core->loop, core->client, core->model, handler);
    core->requester = requester_new(core->client, core->model, core->collector, answers);
    core->archive_reader = archive_reader_new(core->loop, core->client, getenv(HOST_ROOT_VARIABLE),
                                              answers->on_answer, answers->context);
    return NULL;
}

static void core_close(struct core *core)
{
    requester_close(core->requester);
    collector_close(core->collector);
    archive_reader_close(core->archive_reader);
    client_free(core->client);
    archive_reader_free(core->archive_reader);
    requester_free(core->requester);
    collector_free(core->collector);
    model_free(core->model);
    source_close(core->source);
}

/* ---- Requests ---- */

/* Requests what has just become visible. */
static void send_requests(struct dashboard *dashboard)
{
    struct key_request request;
    archive_reader_set_cursor(dashboard->core.archive_reader, app_cursor_revision(dashboard->frontend.app));
    if (dashboard->route.size == 0) return;
    while (app_next_request(dashboard->frontend.app, &request))
        requester_send(dashboard->core.requester, &request);
}

static void on_route_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct dashboard *dashboard = CONTAINER(timer, struct dashboard, route_timer);
    struct route route = route_choose(dashboard->core.model);
    struct buf text = {0};
    route_write(&route, route.serving, &text);
    bool is_same = bytes_equal(buf_bytes(&text), buf_bytes(&dashboard->route));
    buf_deinit(&dashboard->route);
    dashboard->route = text;
    if (is_same) return;
    client_set_endpoints(dashboard->core.client, route.endpoints, route.serving);
    feed_client_set_route(dashboard->feed_client, &route);
    send_requests(dashboard);
}

/* A new route closes connections, which must not happen inside their callbacks. */
static void route_soon(struct dashboard *dashboard)
{
    loop_timer_set(dashboard->core.loop, &dashboard->route_timer, clock_monotonic());
}

/* ---- Frames ---- */

/* The panel of a running command appears and counts on time, also while the display is paused. */
static void time_commands(struct dashboard *dashboard)
{
    int64_t next = app_time_runs(dashboard->frontend.app, clock_monotonic(), clock_wall());
    if (next == 0)
        loop_timer_clear(dashboard->core.loop, &dashboard->command_timer);
    else
        loop_timer_set(dashboard->core.loop, &dashboard->command_timer, next);
}

static void draw(void *context)
{
    struct dashboard *dashboard = context;
    time_commands(dashboard);
    loop_timer_clear(dashboard->core.loop, &dashboard->frame_timer);
    frontend_draw(&dashboard->frontend, &dashboard->frontend.canvas);
    terminal_show(&dashboard->frontend.terminal, &dashboard->frontend.canvas);
    send_requests(dashboard);
    struct app *app = dashboard->frontend.app;
    dashboard->core.model->tests_disks = app_tests_disks(app);
    if (dashboard->host_reader != NULL)
        host_reader_poll(dashboard->host_reader, dashboard->core.model,
                         app_shows(app, &view_log) ? view_log_wanted(app_view(app, &view_log)) : SIZE_MAX);
}

static void draw_soon(void *context)
{
    struct dashboard *dashboard = context;
    int64_t at = clock_monotonic() + FRAME_GATHER;
    if (loop_timer_is_set(&dashboard->frame_timer) && dashboard->frame_timer.at <= at) return;
    loop_timer_set(dashboard->core.loop, &dashboard->frame_timer, at);
}

static void refresh_model(struct dashboard *dashboard)
{
    int64_t now = clock_monotonic(), wall = clock_wall();
    if (dashboard->recorder != NULL) recorder_refresh(dashboard->recorder, now, wall);
    model_refresh(dashboard->core.model, now, wall);
    route_soon(dashboard);
}

/* After a stop, all that is known is old, and the members would seem to have been silent. So a new round comes
 * first, as soon as the requests of the last one have ended. Returns whether that is so. */
static bool begins_anew(struct dashboard *dashboard, const struct loop_timer *due)
{
    int64_t now = clock_monotonic();
    if (due->at == 0 || now - due->at < TIMER_LATE) return false;
    loop_timer_clear(dashboard->core.loop, &dashboard->refresh_timer);
    loop_timer_set(dashboard->core.loop, &dashboard->round_timer, now + FRAME_PATIENCE);
    dashboard->patient_until = now + TIMER_LATE;
    return true;
}

static void refresh(struct dashboard *dashboard)
{
    if (begins_anew(dashboard, &dashboard->refresh_timer)) return;
    loop_timer_clear(dashboard->core.loop, &dashboard->refresh_timer);
    refresh_model(dashboard);
    if (dashboard->frontend.rewind != NULL) rewind_fill_charts(dashboard->frontend.rewind);
    app_tick(dashboard->frontend.app);
    draw(dashboard);
}

static void on_refresh_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    refresh(CONTAINER(timer, struct dashboard, refresh_timer));
}

static void on_frame_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    draw(CONTAINER(timer, struct dashboard, frame_timer));
}

static void on_command_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    draw(CONTAINER(timer, struct dashboard, command_timer));
}

static void on_round_timer(struct loop *loop, struct loop_timer *timer)
{
    struct dashboard *dashboard = CONTAINER(timer, struct dashboard, round_timer);
    if (begins_anew(dashboard, timer)) return;
    int64_t now = clock_monotonic(), interval = dashboard->core.interval;
    loop_timer_set(loop, timer, now + interval);
    int64_t patience = interval / 2 < FRAME_PATIENCE ? interval / 2 : FRAME_PATIENCE;
    if (patience < dashboard->patient_until - now) patience = dashboard->patient_until - now;
    loop_timer_set(loop, &dashboard->refresh_timer, now + patience);
    if (dashboard->stored == NULL) collector_round(dashboard->core.collector);
}

/* ---- From the collector and the runner ---- */

static void on_round(void *context)
{
    struct dashboard *dashboard = context;
    if (loop_timer_is_set(&dashboard->refresh_timer)) refresh(dashboard);
}

static void on_answer(void *context, const struct answer *answer)
{
    struct dashboard *dashboard = context;
    if (dashboard->recorder != NULL) recorder_answer(dashboard->recorder, answer);
    if (answer->kind == ANSWER_STATUS) route_soon(dashboard);
    if (dashboard->frontend.rewind != NULL) rewind_note_answer(dashboard->frontend.rewind, answer);
    if (answer->kind == ANSWER_LEASES) draw_soon(dashboard);
}

static void on_account(void *context, uint64_t serial, struct bytes text)
{
    struct dashboard *dashboard = context;
    struct buf account = {0};
    buf_append_bytes(&account, text);
    const struct answer answer = {.kind = ANSWER_LOCAL,
                                  .serial = serial,
                                  .failure = {MODEL_REFUSED, buf_string(&account)},
                                  .now = clock_monotonic(),
                                  .wall = clock_wall()};
    on_answer(dashboard, &answer);
    answer_apply(&answer, dashboard->core.model);
    buf_deinit(&account);
}

static void on_log(void *context, struct local_log *log)
{
    struct dashboard *dashboard = context;
    view_log_take(app_view(dashboard->frontend.app, &view_log), log);
    draw_soon(dashboard);
}

static void on_key_answer(void *context, const struct key_answer *answer)
{
    struct dashboard *dashboard = context;
    app_answer(dashboard->frontend.app, answer);
    draw_soon(dashboard);
}

static bool on_compacted(void *context, const Etcdserverpb__RangeRequest *range,
                         const struct key_answer *refusal)
{
    struct core *core = &((struct dashboard *)context)->core;
    return core->source == NULL && archive_reader_take(core->archive_reader, range, refusal);
}

static void on_command_end(void *context, struct run *run, struct repl_outcome outcome)
{
    struct dashboard *dashboard = context;
    if (outcome.quits) loop_stop(dashboard->core.loop);
    if (dashboard->waiting == run) dashboard->waiting = NULL;
    time_commands(dashboard);
    app_run_ends(dashboard->frontend.app, run,
                 (struct app_outcome){.status = outcome.status,
                                      .comparisons_failed = outcome.comparisons_failed,
                                      .can_undo = outcome.can_undo,
                                      .is_dry = outcome.is_dry,
                                      .hashes = outcome.hashes});
    if (dashboard->stored == NULL) collector_ask_lists(dashboard->core.collector);
    draw_soon(dashboard);
}

static void on_editor(void *context, struct run *run, char **arguments)
{
    struct dashboard *dashboard = context;
    struct error *error = terminal_lend(&dashboard->frontend.terminal, arguments,
                                        dashboard->frontend.options->environment, NULL);
    dashboard->waiting = error == NULL ? run : NULL;
    if (error != NULL) runner_answer(dashboard->runner, run, false);
    error_free(error);
}

static void on_job_end(void *context, int status)
{
    struct dashboard *dashboard = context;
    if (dashboard->waiting != NULL) runner_answer(dashboard->runner, dashboard->waiting, status == 0);
    dashboard->waiting = NULL;
}

/* May be called thousands of times per second. */
static void on_stream_news(void *context)
{
    struct dashboard *dashboard = context;
    const struct app *app = dashboard->frontend.app;
    if (app_shows(app, &view_stream) && !loop_timer_is_set(&dashboard->frame_timer))
        loop_timer_set(dashboard->core.loop, &dashboard->frame_timer, clock_monotonic() + STREAM_GATHER);
}

/* ---- The app's edges ---- */

static void edge_command(void *context, struct run *run, size_t columns)
{
    struct dashboard *dashboard = context;
    const struct app_job *job = &run->job;
    struct route route = route_choose(dashboard->core.model);
    struct buf endpoints = {0};
    for (size_t i = 0; i < route.count; i++)
        buf_printf(&endpoints, "%s%s", i > 0 ? "," : "", route.endpoints[i]);

    const struct repl_line line = {.text = job->line,
                                   .title = job->is_typed ? NULL : job->title,
                                   .input = job->input,
                                   .columns = columns,
                                   .is_read_only = options_forbid_changes(dashboard->frontend.options),
                                   .route = buf_string(&endpoints),
                                   .refusal = route.refusal};
    time_commands(dashboard);
    runner_start(dashboard->runner, run, &line);
    buf_deinit(&endpoints);
}

static void edge_stop_command(void *context, const struct run *run)
{
    struct dashboard *dashboard = context;
    runner_stop(dashboard->runner, run);
}

static void edge_answer_command(void *context, const struct run *run, bool yes)
{
    struct dashboard *dashboard = context;
    runner_answer(dashboard->runner, run, yes);
}

static void edge_give_command(void *context, const struct run *run, struct bytes secret)
{
    struct dashboard *dashboard = context;
    runner_send_text(dashboard->runner, run, secret);
}

static bool names_endpoints(const struct words *words)
{
    for (size_t i = 0; i < words->count && strcmp(word_string(words, i), "--") != 0; i++)
        if (bytes_starts_with(words->items[i], BYTES_LITERAL("--endpoints"))) return true;
    return false;
}

/* Runs etcdctl with our connection options and the statement, which may be empty. Returns false after showing the reason. */
static bool lend_to_etcdctl(struct dashboard *dashboard, const struct line_statement *statement)
{
    enum { OWN_ARGUMENTS = 3 }; /* the name, the endpoints and NULL */
    const struct options *options = dashboard->frontend.options;
    const struct words *words = &statement->words;
    struct route route = route_choose(dashboard->core.model);
    if (route.refusal != NULL) {
        app_message(dashboard->frontend.app, MODEL_WARNING, "%s", route.refusal);
        return false;
    }

    struct arena *arena = arena_new();
    const char **arguments =
        arena_zalloc(arena, (options->connection_count + words->count + OWN_ARGUMENTS) * sizeof(char *));
    size_t count = 0;
    arguments[count++] = "etcdctl";
    struct buf endpoints = {0};
    route_write(&route, route.count, &endpoints);
    if (!names_endpoints(words)) arguments[count++] = arena_string(arena, buf_bytes(&endpoints));
    buf_deinit(&endpoints);
    for (size_t i = 0; i < options->connection_count; i++) arguments[count++] = options->connection[i];
    for (size_t i = 0; i < words->count; i++) arguments[count++] = word_string(words, i);

    const char *title = words->count == 0
                            ? NULL
                            : arena_printf(arena, "etcdctl %s", repl_without_secret(statement->text, arena));
    struct error *error = terminal_lend(&dashboard->frontend.terminal, (char **)(uintptr_t)arguments,
                                        options->environment, title);
    arena_free(arena);
    return app_succeeds(dashboard->frontend.app, MODEL_ALERT, error);
}

static void on_terminal(void *context, struct run *run, const struct line_statement *statement)
{
    struct dashboard *dashboard = context;
    dashboard->waiting = lend_to_etcdctl(dashboard, statement) ? run : NULL;
    if (dashboard->waiting == NULL) runner_answer(dashboard->runner, run, false);
}

static void edge_terminal(void *context)
{
    (void)lend_to_etcdctl(context, &(struct line_statement){0});
}

static struct error *edge_read_contexts(struct contexts *contexts, struct arena *arena)
{
    return contexts_read(contexts, arena, environ);
}

static void edge_follow(void *context, struct feed *feed)
{
    struct dashboard *dashboard = context;
    struct route route = route_choose(dashboard->core.model);
    feed_client_add(dashboard->feed_client, feed, &route);
}

static void edge_drop(void *context, struct feed *feed)
{
    struct dashboard *dashboard = context;
    /* A sample begins with a refresh, so it would be a whole interval old at the next one. */
    if (feed->is_sample && app_note_sample(dashboard->frontend.app)) draw_soon(dashboard);
    feed_client_drop(feed);
}

static bool edge_save(void *context, struct stream *stream, const char *path)
{
    struct app *app = ((struct dashboard *)context)->frontend.app;
    return app_succeeds(app, MODEL_ALERT, stream_file_save(stream, repl_expand_home(path, app_scratch(app))));
}

static void edge_reload(void *context)
{
    struct dashboard *dashboard = context;
    if (dashboard->stored == NULL) collector_ask_lists(dashboard->core.collector);
}

static void edge_set_interval(void *context, int64_t interval)
{
    struct dashboard *dashboard = context;
    dashboard->core.interval = dashboard->core.model->interval = interval;
    if (loop_timer_is_set(&dashboard->round_timer))
        loop_timer_set(dashboard->core.loop, &dashboard->round_timer, clock_monotonic() + interval);
}

static void edge_pause(void *context, bool paused)
{
    struct dashboard *dashboard = context;
    struct loop *loop = dashboard->core.loop;
    if (paused) {
        loop_timer_clear(loop, &dashboard->round_timer);
        loop_timer_clear(loop, &dashboard->refresh_timer);
    } else {
        dashboard->patient_until = clock_monotonic() + TIMER_LATE;
        loop_timer_set(loop, &dashboard->round_timer, clock_monotonic());
    }
}

/* ---- Beginning ---- */

static void begin_with_cluster(struct dashboard *dashboard, const struct shell_found *found)
{
    struct app *app = dashboard->frontend.app;
    bool is_local =
        found->obstacle != NULL || (found->option != NULL && strcmp(found->option, "--local") == 0);
    dashboard->host_reader =
        host_reader_new(dashboard->core.loop, getenv(HOST_ROOT_VARIABLE), found->obstacle, is_local,
                        &(struct host_reader_handler){dashboard, on_account, on_log});
    dashboard->frontend.rewind =
        rewind_of_cluster(app, dashboard->core.client, dashboard->core.model, draw_soon, dashboard);
    view_log_await(app_view(app, &view_log));
    view_overview_set_origin(app_view(app, &view_overview), found->note);
}

static void on_stored_leases(void *context, struct client_reply *reply)
{
    struct model *model = context;
    if (reply->error == NULL) model_apply_leases(model, (const void *)reply->response, clock_monotonic());
}

/* Stored data do not change, and the members that they list are none of our business. So nothing is collected. */
static void begin_with_stored(struct dashboard *dashboard, const struct options *options)
{
    int64_t oldest, newest;
    source_revisions(dashboard->core.source, &oldest, &newest);
    const char *path = endpoint_file(options->client.endpoints[0]);
    dashboard->stored = oldest == 0 ? mem_printf("%s  up to revision %s", path, units_grouped(newest).text)
                                    : mem_printf("%s  revisions %s to %s", path, units_grouped(oldest).text,
                                                 units_grouped(newest).text);
    dashboard->core.model->revision = newest;
    access_reset(&dashboard->core.model->access, ACCESS_ALL, NULL);
    app_set_stored(dashboard->frontend.app, dashboard->stored);
    dashboard->frontend.rewind = rewind_of_stored(dashboard->frontend.app, dashboard->core.client,
                                                  dashboard->core.model, draw_soon, dashboard);
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    client_call(dashboard->core.client, CLIENT_LEASE_LEASES, &request.base, &(struct client_call_options){0},
                on_stored_leases, dashboard->core.model);
}

static struct error *open_core(struct dashboard *dashboard, const struct options *options, struct core *core)
{
    const struct collect_handler collect = {dashboard, on_round, on_answer};
    const struct requester_handler answers = {dashboard, on_key_answer, on_compacted};
    return core_open(core, options, &collect, &answers);
}

static const char *explain_denial(void *context, const struct feed *feed, struct arena *arena)
{
    const struct dashboard *dashboard = context;
    const struct access *access = &dashboard->core.model->access;
    return denial_text(denial_of_watch(access, feed->key, feed->range_end, arena), arena);
}

/* Starts all that works on the core. */
static void begin(struct dashboard *dashboard)
{
    const struct options *options = dashboard->frontend.options;
    const char *first = options->shell.options.endpoints[0];
    app_set_identity(
        dashboard->frontend.app,
        (struct app_identity){.context = options->found.context,
                              .user = string_is_set(options->client.password) ? options->client.user : NULL,
                              .first_endpoint = options->shell.found.context == NULL ? first : NULL,
                              .is_at_first = strcmp(first, options->client.endpoints[0]) == 0});

    dashboard->feed_client =
        feed_client_new(dashboard->core.loop, &options->client, explain_denial, on_stream_news, dashboard);
    if (dashboard->core.source != NULL)
        begin_with_stored(dashboard, options);
    else
        begin_with_cluster(dashboard, &options->found);
    refresh_model(dashboard);
    draw(dashboard); /* the first frame does not wait for answers */
    on_round_timer(dashboard->core.loop, &dashboard->round_timer);
}

static void end(struct dashboard *dashboard)
{
    rewind_free(dashboard->frontend.rewind);
    dashboard->frontend.rewind = NULL;
    loop_timer_clear(dashboard->core.loop, &dashboard->round_timer);
    loop_timer_clear(dashboard->core.loop, &dashboard->refresh_timer);
    loop_timer_clear(dashboard->core.loop, &dashboard->frame_timer);
    loop_timer_clear(dashboard->core.loop, &dashboard->route_timer);
    loop_timer_clear(dashboard->core.loop, &dashboard->command_timer);
    buf_deinit(&dashboard->route);
    host_reader_free(dashboard->host_reader);
    free(dashboard->stored);
    feed_client_free(dashboard->feed_client);
    dashboard->host_reader = NULL;
    dashboard->stored = NULL;
}

/* ---- Another cluster or user ---- */

/* A recording rebuilds one model, so the next one gets a file of its own: FILE.2, FILE.3 and so on. */
static void record_anew(struct dashboard *dashboard, struct run *run, const char *first)
{
    struct buf path = {0}, note = {0};
    for (unsigned number = 2; path.size == 0 || access(buf_string(&path), F_OK) == 0; number++) {
        buf_clear(&path);
        buf_printf(&path, "%s.%u", first, number);
    }

    struct error *error = recorder_close(dashboard->recorder);
    dashboard->recorder = NULL;
    if (error == NULL) error = recorder_open(buf_string(&path), dashboard->core.model, &dashboard->recorder);
    if (error == NULL)
        buf_printf(&note, "(recording to %s)\n", buf_string(&path));
    else
        buf_printf(&note, "Warning: the recording has ended: %s\n", error->text);
    app_run_prints(dashboard->frontend.app, run, buf_bytes(&note));

    error_free(error);
    buf_deinit(&note);
    buf_deinit(&path);
}

/* The session is connected already, so little can fail here. If it does, the program ends: it must not show one cluster
 * and command another. */
static void on_switch(void *context, struct run *run, const struct shell *session)
{
    struct dashboard *dashboard = context;
    struct options *options = dashboard->frontend.options;
    struct core old = dashboard->core, fresh = {.loop = old.loop, .interval = old.interval};
    options_follow(options, session);
    dashboard->failure = open_core(dashboard, options, &fresh);
    if (dashboard->failure != NULL) {
        runner_stop(dashboard->runner, run);
        loop_stop(old.loop);
        return;
    }

    end(dashboard);
    app_reset(dashboard->frontend.app, fresh.model, options_forbid_changes(options));
    core_close(&old);
    dashboard->core = fresh;
    if (options->record != NULL) record_anew(dashboard, run, options->record);
    begin(dashboard);
}

/* ---- Running ---- */

struct error *dashboard_run(struct options *options, int *status)
{
    struct dashboard dashboard = {.core = {.loop = loop_new(), .interval = options->interval},
                                  .round_timer.run = on_round_timer,
                                  .refresh_timer.run = on_refresh_timer,
                                  .frame_timer.run = on_frame_timer,
                                  .route_timer.run = on_route_timer,
                                  .command_timer.run = on_command_timer};
    const struct app_edges edges = {.command = edge_command,
                                    .stop_command = edge_stop_command,
                                    .answer_command = edge_answer_command,
                                    .send_text_to_command = edge_give_command,
                                    .terminal = edge_terminal,
                                    .read_contexts = edge_read_contexts,
                                    .follow = edge_follow,
                                    .drop = edge_drop,
                                    .save = edge_save,
                                    .reload = edge_reload,
                                    .set_interval = edge_set_interval,
                                    .pause = edge_pause};
    struct error *error = open_core(&dashboard, options, &dashboard.core);
    if (error != NULL) {
        loop_free(dashboard.core.loop);
        return error;
    }

    if (options->record != NULL)
        error = recorder_open(options->record, dashboard.core.model, &dashboard.recorder);
    if (error == NULL)
        error = frontend_open(&dashboard.frontend, options, dashboard.core.loop, dashboard.core.model, &edges,
                              draw, on_job_end);
    if (error != NULL) {
        core_close(&dashboard.core);
        loop_free(dashboard.core.loop);
        error_free(recorder_close(dashboard.recorder));
        return error;
    }

    const struct runner_handler runner = {.context = &dashboard,
                                          .app = dashboard.frontend.app,
                                          .on_change = draw_soon,
                                          .on_end = on_command_end,
                                          .on_editor = on_editor,
                                          .on_terminal = on_terminal,
                                          .on_switch = on_switch};
    dashboard.runner =
        runner_new(dashboard.core.loop, &options->shell, &options->flags, !options->glyphs->ascii, &runner);
    begin(&dashboard);
    *status = frontend_run(&dashboard.frontend);

    end(&dashboard);
    frontend_close(&dashboard.frontend);
    core_close(&dashboard.core);
    runner_free(dashboard.runner); /* last, because the clients borrow their options from its session */
    loop_free(dashboard.core.loop);

    error = recorder_close(dashboard.recorder);
    if (dashboard.failure == NULL) return error;
    error_free(error);
    return dashboard.failure;
}

/* ---- Once ---- */

static void tell_awaited(void *context, const char *awaited)
{
    (void)context;
    struct buf line = {0};
    escape_line(&line, bytes_from_string(awaited));
    fprintf(stderr, "Waiting for %s (usually under ten seconds)\n", buf_string(&line));
    buf_deinit(&line);
}

struct error *dashboard_once(const struct options *options, int *status)
{
    struct examination *examination;
    struct error *error = examine_open(&options->client, options->interval, &examination);
    if (error != NULL) return error;
    examine_model(examination)->intent = options->intent;
    examine_model(examination)->may_probe = !options_forbid_changes(options);
    host_set_metrics_endpoints(getenv(HOST_ROOT_VARIABLE), examine_model(examination));
    struct postmortem postmortem = {.obstacle = options->shell.found.obstacle};
    host_init(&postmortem.host, getenv(HOST_ROOT_VARIABLE));
    examine_look(examination, &(struct examine_hooks){&postmortem, postmortem_explain,
                                                      isatty(STDERR_FILENO) ? tell_awaited : NULL});
    recall_examined(examination);
    host_deinit(&postmortem.host);
    struct model *model = examine_model(examination);
    model->program = &options->program;
    struct buf out = {0};
    if (options->json)
        report_json(model, &out);
    else
        report_text(model, model->program, &out);
    struct buf shown = {0};
    escape_json(&shown, buf_bytes(&out)); /* changes nothing in the text, which is escaped already */
    bool written = fwrite(shown.data, 1, shown.size, stdout) == shown.size && fflush(stdout) == 0;
    buf_deinit(&shown);
    buf_deinit(&out);
    *status = report_status(model);
    examine_close(examination);
    return written ? NULL : error_new(ERROR_IO, "write to standard output failed");
}
