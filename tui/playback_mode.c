#include "tui/playback_mode.h"

#include "base/container.h"
#include "base/number.h"
#include "tools/incident/incident.h"
#include "tools/playback/recorder_data.h"
#include "tools/triage/units.h"
#include "tui/data/recording.h"
#include "tui/frontend.h"
#include "tui/rewind.h"

#include <stdio.h>

struct playback_mode {
    struct frontend frontend; /* must be first: callbacks cast its address to struct playback_mode */
    struct recording *recording;
    struct loop_timer play_timer;
    size_t at; /* the index of the recorded refresh that is shown */
    bool is_paused;
};

static const char unavailable_message[] = "this is a recording: queries and actions are not available";

static void draw(void *context)
{
    struct playback_mode *mode = context;
    struct key_request request;
    frontend_draw(&mode->frontend, &mode->frontend.canvas);
    /* There is no cluster to ask, so fail the views' requests at once, and draw again to show that. */
    bool refused = false;
    while (app_next_request(mode->frontend.app, &request)) {
        const struct key_answer answer = {.id = request.id,
                                          .kind = request.kind,
                                          .error = unavailable_message};
        app_answer(mode->frontend.app, &answer);
        refused = true;
    }
    if (refused) frontend_draw(&mode->frontend, &mode->frontend.canvas);
    terminal_show(&mode->frontend.terminal, &mode->frontend.canvas);
}

static void show(struct playback_mode *mode)
{
    char place[96];
    size_t count = recording_refreshes(mode->recording);
    snprintf(place, sizeof(place), "%s %zu/%zu %s",
             units_clock(recording_wall(mode->recording, mode->at)).text, mode->at + 1, count,
             mode->is_paused ? "z play , . step" : "z pause");
    app_set_place(mode->frontend.app, place, mode->is_paused);
    app_tick(mode->frontend.app);
}

/* ---- stepping through the recording ---- */

/* Schedules the next recorded refresh after the delay that it had in the recording, but at most two refresh
 * intervals. */
static void schedule_next_refresh(struct playback_mode *mode)
{
    loop_timer_clear(mode->frontend.loop, &mode->play_timer);
    if (mode->is_paused || mode->at + 1 >= recording_refreshes(mode->recording)) return;
    int64_t gap = recording_wall(mode->recording, mode->at + 1) - recording_wall(mode->recording, mode->at);
    int64_t most = 2 * mode->frontend.options->interval;
    if (gap < 0 || gap > most) gap = most;
    loop_timer_set(mode->frontend.loop, &mode->play_timer, clock_monotonic() + gap);
}

static void move_by(struct playback_mode *mode, long refreshes)
{
    int64_t last = (int64_t)recording_refreshes(mode->recording) - 1;
    mode->at = (size_t)clamp_int64((int64_t)mode->at + refreshes, 0, last);
    recording_go(mode->recording, mode->at);
    show(mode);
    schedule_next_refresh(mode);
}

static void on_play_timer(struct loop *loop, struct loop_timer *timer)
{
    struct playback_mode *mode = CONTAINER(timer, struct playback_mode, play_timer);
    (void)loop;
    move_by(mode, 1);
    draw(mode);
}

/* ---- Callbacks of the app ---- */

static void edge_command(void *context, struct run *run, size_t columns)
{
    struct playback_mode *mode = context;
    (void)columns;
    app_run_prints(mode->frontend.app, run, bytes_from_string(unavailable_message));
    app_run_ends(mode->frontend.app, run, (struct app_outcome){.status = SHELL_OK});
}

static void edge_follow(void *context, struct feed *feed)
{
    (void)context;
    watch_feed_end(feed, FEED_ENDED, unavailable_message);
}

static bool edge_save(void *context, struct stream *stream, const char *path)
{
    (void)context;
    (void)stream;
    (void)path;
    return false;
}

static void edge_set_interval(void *context, int64_t interval)
{
    struct playback_mode *mode = context;
    mode->frontend.options->interval = interval;
}

static void edge_pause(void *context, bool paused)
{
    struct playback_mode *mode = context;
    mode->is_paused = paused;
    /* Resuming at the end of the recording restarts it from the beginning. */
    if (!paused && mode->at + 1 == recording_refreshes(mode->recording))
        move_by(mode, -(long)recording_refreshes(mode->recording));
    show(mode);
    schedule_next_refresh(mode);
}

static void edge_step(void *context, long refreshes)
{
    struct playback_mode *mode = context;
    mode->is_paused = true;
    move_by(mode, refreshes);
}

struct error *playback_mode_run(struct options *options, int *status)
{
    struct playback_mode mode = {.play_timer.run = on_play_timer, .is_paused = true};
    const struct app_edges edges = {.command = edge_command,
                                    .follow = edge_follow,
                                    .save = edge_save,
                                    .set_interval = edge_set_interval,
                                    .pause = edge_pause,
                                    .step = edge_step};

    TRY(recording_open(options->replay, &mode.recording));
    const struct model *model = recording_model(mode.recording);
    struct loop *loop = loop_new();
    struct error *error = frontend_open(&mode.frontend, options, loop, model, &edges, draw, NULL);
    if (error == NULL) {
        /* Skip ahead to the first refresh in which a member is up. */
        do move_by(&mode, 1);
        while (model->members_up == 0 && mode.at + 1 < recording_refreshes(mode.recording));
        draw(&mode);
        *status = frontend_run(&mode.frontend);
        loop_timer_clear(loop, &mode.play_timer);
        frontend_close(&mode.frontend);
    }

    loop_free(loop);
    recording_free(mode.recording);
    return error;
}

/* ---- Flight recorders and logs ---- */

static struct error *show_history(struct options *options, const struct app_history *history, int *status)
{
    struct playback_mode mode = {.recording = NULL};
    const struct app_edges edges = {.follow = edge_follow, .save = edge_save, .has_no_present = true};
    struct loop *loop = loop_new();
    struct model *empty = model_new(SECOND);
    empty->is_playback = true;
    empty->intent = options->intent;
    empty->wall = recorder_data_span(history->recorders).end;

    struct error *error = frontend_open(&mode.frontend, options, loop, empty, &edges, draw, NULL);
    if (error == NULL) {
        mode.frontend.rewind = rewind_of_files(mode.frontend.app, history);
        if (history->timeline->incident_count > 0 || empty->wall == 0)
            app_open(mode.frontend.app, &view_timeline);
        draw(&mode);
        *status = frontend_run(&mode.frontend);
        rewind_free(mode.frontend.rewind);
        frontend_close(&mode.frontend);
    }
    loop_free(loop);
    model_free(empty);
    return error;
}

/* Prints how much has been read, four times a second. `context` points to the time of the next update. */
static bool show_progress(void *context, uint64_t done, uint64_t total)
{
    int64_t *due = context;
    if (done == 0 || clock_monotonic() < *due) return true;
    *due = clock_monotonic() + SECOND / 4;
    fprintf(stderr, "Reading %s%s%s   \r", units_bytes((double)done).text, total > 0 ? " of " : "",
            total > 0 ? units_bytes((double)total).text : "");
    return true;
}

struct error *playback_mode_run_paths(struct options *options, int *status)
{
    int64_t due = clock_monotonic() + SECOND / 2;
    struct incident *incident = incident_new((struct span){0, INT64_MAX}, show_progress, &due);
    struct error *error = incident_read_files(incident, options->paths, options->path_count);
    if (error == NULL) {
        const struct timeline *timeline = incident_timeline(incident);
        /* The notes on logs that were read whole do not say why there is no recorder. */
        bool has_only_logs = timeline->has_seen && timeline->reading.problems == 0 &&
                             recorder_data_count(incident_recorders(incident)) == 0;
        const char *lacks = timeline->note_count > 0 && !has_only_logs ? timeline->notes[0] : "";
        const struct app_history history = {.recorders = incident_recorders(incident),
                                            .lacks = lacks,
                                            .timeline = timeline,
                                            .is_of_files = true};
        error = timeline->has_seen
                    ? show_history(options, &history, status)
                    : error_new(ERROR_NOT_FOUND,
                                "%s has no flight recorder and no log; --from shows the keys of stored data, "
                                "and --replay a recording%s%s",
                                options->paths[0], history.lacks[0] != 0 ? ". " : "", history.lacks);
    }
    incident_free(incident);
    return error;
}
