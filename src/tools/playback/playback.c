#include "tools/playback/playback.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"
#include "tools/playback/sample_to_model.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/judge/refresh.h"

#include <math.h>
#include <stdlib.h>

/* Members take a sample at each full second. A "tick" is a refresh of the model, and comes TICK_DELAY after
 * the full second. */
#define TICK_DELAY (250 * MILLISECOND)
/* a sample this old is overdue; a live collector waits equally long for an answer */
#define OVERDUE  (2 * SECOND)
#define LEAD_IN  (MODEL_WINDOW * SECOND)
#define TIME_MAX (INT64_MAX / 2)

enum {
    NEW_MEMBER_START_MS = 15000, /* how long a new member may take to start */
    CALM_STEPS = 240, /* a span without problems is played in at least this many steps, of a second or more */
    JUDGED_STEPS = 20, /* playback_at diagnoses this many final steps; earlier steps only fill the charts */
};

/* The state of a member at a tick, according to its own recording. From STALLED on, its process is running. */
enum presence {
    ABSENT,        /* the recording does not cover the tick */
    STOPPED,       /* the member was between two runs */
    STALLED,       /* the process stood still: its next sample is overdue */
    SAMPLE_REUSED, /* there is no sample for this second, so the previous sample is reused */
    SAMPLED,       /* the member took a sample in the last second */
};

/* A cursor in one member's recording. seek_player moves it to the tick, which is the time being played. */
struct player {
    struct track *track;
    enum presence presence;
    const struct track_point *point;     /* locates the member's newest sample up to the tick */
    const struct track_point *last_fed;  /* the last `point` fed to the model, to avoid feeding it twice */
    const Cetcdpb__FlightSample *sample; /* `point` decoded; NULL if damaged, stale or from start-up */
    bool keeps_running;                  /* the recording has a later sample from the same process */
};

struct playback {
    struct model *model;
    struct player *players;
    size_t count;
    int64_t tick;
    const struct playback_witness *witness; /* or NULL */
};

#define EACH_PLAYER(player, playback)                                                                        \
    for (struct player *player = (playback)->players; player < (playback)->players + (playback)->count;      \
         player++)

/* Returns the first tick at or after `wall`. */
static int64_t tick_of(int64_t wall)
{
    return (wall - TICK_DELAY + SECOND - 1) / SECOND * SECOND + TICK_DELAY;
}

static struct model *new_model(int64_t interval, const struct model_intent *intent)
{
    struct model *model = model_new(interval);
    model->is_playback = true;
    if (intent != NULL) model->intent = *intent;
    return model;
}

static struct playback playback_of(struct recorder_data *recorders, int64_t interval,
                                   const struct model_intent *intent)
{
    struct playback playback = {.model = new_model(interval, intent),
                                .count = recorder_data_count(recorders)};
    playback.players = mem_zalloc(playback.count, sizeof(*playback.players));
    for (size_t i = 0; i < playback.count; i++) playback.players[i].track = recorder_data_track(recorders, i);
    return playback;
}

/* ---- Finding each member's sample at a tick ---- */

static void seek_player(struct player *player, int64_t tick)
{
    const struct track_point *last = track_until(player->track, tick),
                             *next = track_after(player->track, tick);
    *player = (struct player){.track = player->track, .last_fed = player->last_fed, .point = last};
    if (last == NULL) return;

    int64_t age = tick - last->record.wall;
    player->keeps_running = next != NULL && track_continues(last, next);
    if (age < SECOND)
        player->presence = SAMPLED;
    else if (player->keeps_running)
        player->presence = age >= OVERDUE && track_is_next(last, next) ? STALLED : SAMPLE_REUSED;
    else if (next != NULL && next->record.number == 0)
        player->presence = STOPPED;
    else
        player->presence = age < OVERDUE ? SAMPLE_REUSED : ABSENT;

    if (player->keeps_running || age < LEAD_IN) player->sample = track_sample(player->track, last);
    if (player->presence < STALLED) return;
    const Cetcdpb__Report *report = player->sample == NULL ? NULL : player->sample->report;
    if (report == NULL || sample_to_model_is_starting(report)) {
        player->presence = ABSENT;
        player->sample = NULL;
    }
}

static size_t count_present(const struct playback *playback, uint64_t cluster_id)
{
    size_t count = 0;
    EACH_PLAYER (player, playback)
        count += player->presence >= STALLED && player->track->member.cluster_id == cluster_id;
    return count;
}

/* Follows the cluster that has the most running members. Switching to another cluster starts a new model. */
static void choose_cluster(struct playback *playback)
{
    struct model *old = playback->model;
    uint64_t chosen = old->cluster_id;
    EACH_PLAYER (player, playback)
        if (count_present(playback, player->track->member.cluster_id) > count_present(playback, chosen))
            chosen = player->track->member.cluster_id;

    if (chosen != old->cluster_id && old->has_cluster_id) {
        playback->model = new_model(old->interval, &old->intent);
        model_free(old);
    }
    playback->model->cluster_id = chosen;
    playback->model->has_cluster_id = chosen != 0;
    EACH_PLAYER (player, playback)
        if (player->track->member.cluster_id != chosen) *player = (struct player){.track = player->track};
}

/* Returns the sample with the highest applied index among those that have a member list, or NULL. */
static const Cetcdpb__FlightSample *most_advanced_sample(const struct playback *playback)
{
    const Cetcdpb__FlightSample *best = NULL;
    EACH_PLAYER (player, playback) {
        const Cetcdpb__FlightSample *sample = player->sample;
        if (player->presence < STALLED || sample->lists == NULL || sample->lists->members == NULL ||
            sample->lists->members->n_members == 0)
            continue;
        if (best == NULL || sample->status->raftappliedindex > best->status->raftappliedindex) best = sample;
    }
    return best;
}

/* Returns the player of the member's recording, or NULL if it has no sample up to this tick. */
static struct player *player_of(const struct playback *playback, const struct model_member *member)
{
    EACH_PLAYER (player, playback)
        if (player->point != NULL && player->track->member.id == member->id) return player;
    return NULL;
}

/* ---- Inferring the state of members that have no sample ---- */

/* What the recorded members' connections show about another member. */
struct peer_view {
    bool is_reached;
    bool is_new;                  /* the member was just added, and may not have started yet */
    struct model_failure failure; /* `why` is NULL if the connections prove no failure */
};

/* Combines the peers' reports about `member`. A peer without a leader may be cut off itself, so its view counts only
 * if its connection was refused. */
static struct peer_view peer_view_of(const struct playback *playback, const struct model_member *member)
{
    struct peer_view view = {.is_reached = false};
    EACH_PLAYER (player, playback) {
        const struct model_member *peer = model_member_by_id(playback->model, player->track->member.id);
        if (player->presence < SAMPLE_REUSED || peer == NULL || peer == member) continue;
        const Cetcdpb__Report *report = player->sample->report;
        if (report->is_stopping || (player->presence == SAMPLE_REUSED && !player->keeps_running)) continue;

        const struct link link = link_of(playback->model, peer, member);
        view.is_reached |= link_carries(link.state);
        for (size_t i = 0; i < report->n_links; i++)
            view.is_new |= report->links[i]->peer == member->id &&
                           report->links[i]->age < NEW_MEMBER_START_MS && member->client_url[0] == 0;
        if (link.state != LINK_CUT || view.failure.trouble == MODEL_REFUSED) continue;

        if (sign_of(AT_PEER, link.error) == SIGN_PEER_REFUSES)
            view.failure = (struct model_failure){MODEL_REFUSED, link.error};
        else if (player->sample->status->leader != 0 && player->sample->status->leader != member->id)
            view.failure =
                (struct model_failure){link.host_is_silent == MODEL_YES ? MODEL_UNREACHABLE : MODEL_HANGS,
                                       "the other members hear nothing from it"};
    }
    return view;
}

/* Returns the failure that a live collector would have seen on asking this member; `why` is NULL if the
 * member would have answered. Also sets member->is_unseen. */
static struct model_failure failure_of(const struct playback *playback, struct model_member *member,
                                       const struct player *player)
{
    enum presence presence = player == NULL ? ABSENT : player->presence;
    member->is_unseen = false;
    if (presence == STALLED) return (struct model_failure){MODEL_HANGS, "its process stands still"};
    if (presence >= SAMPLE_REUSED && player->sample->report->is_stopping)
        return (struct model_failure){MODEL_REFUSED, "it is stopping"};
    if (presence >= SAMPLE_REUSED && !player->sample->report->is_serving)
        return (struct model_failure){MODEL_HANGS, WORDS_WAITS};
    if (presence >= SAMPLE_REUSED && player->keeps_running) return (struct model_failure){0};

    const struct peer_view view = peer_view_of(playback, member);
    /* Without the member's own recorder, a dead host looks the same as a cut link. */
    bool is_proved =
        view.failure.why != NULL && (player != NULL || view.failure.trouble != MODEL_UNREACHABLE);
    if (is_proved && !view.is_reached && !view.is_new && presence != SAMPLED) return view.failure;
    if (presence >= SAMPLE_REUSED) return (struct model_failure){0};
    if (presence == STOPPED && !view.is_reached)
        return (struct model_failure){MODEL_REFUSED, "it does not run"};

    member->is_unseen = true;
    return (struct model_failure){MODEL_ANSWERS, "no recorder has it at this time"};
}

/* ---- Feeding one tick into the model ---- */

static void feed_reports(struct playback *playback, struct model_member *member)
{
    const struct player *player = player_of(playback, member);
    if (player == NULL || player->sample == NULL) return;
    const struct member_sample from = {playback->model, member, player->point, player->sample};
    int64_t wall = player->point->record.wall;
    if (player->presence < SAMPLE_REUSED) {
        sample_to_model_reports(&from, playback->tick, playback->tick - wall);
        return;
    }

    /* Backdate a reused report, so that it does not override newer ones that the peers have received. */
    sample_to_model_reports(&from, playback->tick - wall < OVERDUE ? wall : playback->tick - SECOND, 0);
    member->report = member->last_report;
}

/* Feeds the status that the witness saw. Returns false if there is none. */
static bool feed_witnessed_status(struct playback *playback, struct model_member *member)
{
    const struct playback_witness *witness = playback->witness;
    Etcdserverpb__StatusResponse *status =
        witness == NULL ? NULL : witness->status_at(witness->context, member->id, playback->tick);
    if (status == NULL) return false;
    member->is_unseen = false;
    model_apply_status(playback->model, member->serial, status, 0, playback->tick);
    protobuf_c_message_free_unpacked(&status->base, NULL);
    return true;
}

static void feed_status_and_metrics(struct playback *playback, struct model_member *member,
                                    const Cetcdpb__FlightSample *ahead)
{
    struct model *model = playback->model;
    struct player *player = player_of(playback, member);
    const struct model_failure failure = failure_of(playback, member, player);
    if (player == NULL || ahead == NULL || failure.why != NULL) {
        model_fail_metrics(model, member->serial, failure);
        if (!member->is_unseen || !feed_witnessed_status(playback, member))
            model_fail_status(model, member->serial, failure);
        return;
    }

    /* For a reused sample, take the raft indexes from `ahead`, the most advanced member's sample. Otherwise
     * this member would seem to lag. */
    const struct member_sample from = {model, member, player->point, player->sample};
    bool is_held = player->presence == SAMPLE_REUSED;
    if (player->sample->node_wait * MILLISECOND >= OVERDUE)
        model_fail_status(model, member->serial,
                          (struct model_failure){MODEL_HANGS, "it is busy with one long step"});
    else
        sample_to_model_status(&from, (is_held ? ahead : player->sample)->status,
                               is_held ? playback->tick : player->point->record.wall);

    /* Drop the earlier scrapes if the clock has jumped, since rates across the jump would be wrong. */
    if (player->last_fed != NULL &&
        player->last_fed->chunk->head->clock_steps != player->point->chunk->head->clock_steps)
        member->scrape_count = 0;
    if (player->point != player->last_fed || member->scrape_count == 0) sample_to_model_metrics(&from);
    member->metrics.answered = playback->tick;
    player->last_fed = player->point;
}

/* Moves the model to this tick. Returns whether any member has a sample. */
static bool advance(struct playback *playback, int64_t tick)
{
    playback->tick = tick;
    EACH_PLAYER (player, playback) seek_player(player, tick);
    choose_cluster(playback);

    struct model *model = playback->model;
    const Cetcdpb__FlightSample *ahead = most_advanced_sample(playback);
    model->now = tick;
    if (ahead != NULL) model_apply_members(model, ahead->lists->members, tick, tick);
    EACH_PLAYER (player, playback)
        if (ahead == NULL && player->presence >= STALLED) player->presence = ABSENT;

    for (size_t i = 0; i < model->member_count; i++) feed_reports(playback, model->members[i]);
    for (size_t i = 0; i < model->member_count; i++)
        feed_status_and_metrics(playback, model->members[i], ahead);
    sample_to_model_traffic(model);
    return ahead != NULL;
}

/* ---- Playing back a span ---- */

/* Returns the next tick to play for this member, or INT64_MAX if there is none. `calm_step` is the step
 * length while there is no problem. Steps end at multiples of their length, so that all members' ticks
 * coincide. */
static int64_t next_tick_of(const struct track *track, int64_t tick, int64_t calm_step)
{
    const struct track_point *point = track_after(track, tick);
    if (point == NULL) return INT64_MAX;
    int64_t left = point->record.wall - tick;
    if (point > track->points && track_is_next(point - 1, point) && left > SECOND) {
        int64_t stalled = tick - point[-1].record.wall;
        return tick_of(tick + (stalled < LEAD_IN ? 1 : clamp_int64(stalled, 1, left - SECOND)));
    }

    for (; point > track->points && point + 1 < track->points + track->point_count; point++) {
        int64_t step =
            point->record.kind == CHUNK_NORMAL ? calm_step : clamp_int64(calm_step / 5, SECOND, MINUTE);
        if (point->record.kind == CHUNK_TRANSITION || point[1].record.kind == CHUNK_TRANSITION ||
            !track_continues(point, point + 1) || point->record.wall / step != tick / step)
            break;
    }
    return tick_of(point->record.wall);
}

static int64_t next_tick(const struct playback *playback, int64_t calm_step)
{
    int64_t next = INT64_MAX;
    EACH_PLAYER (player, playback)
        next = clamp_int64(next_tick_of(player->track, playback->tick, calm_step), 0, next);
    return next;
}

static int64_t calm_step_of(struct span span)
{
    static const int64_t steps[] = {5 * MINUTE, MINUTE, 10 * SECOND, 5 * SECOND};
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++)
        if (span.end - span.begin >= CALM_STEPS * steps[i]) return steps[i];
    return SECOND;
}

/* Returns how long before the tick at least one member is known to have been running, up to `most`. */
static int64_t covered_duration(const struct playback *playback, int64_t most)
{
    int64_t longest = SECOND;
    EACH_PLAYER (player, playback) {
        const struct track_point *point = player->point;
        if (player->presence < STALLED) continue;
        while (point > player->track->points && playback->tick - point->record.wall < most &&
               track_continues(point - 1, point))
            point--;
        longest = clamp_int64(playback->tick - point->record.wall, longest, most);
    }
    return longest;
}

/* Adds a fact for each member whose next sample is overdue. A live diagnosis could only infer this. */
static void note_freezes(const struct playback *playback)
{
    for (size_t i = 0; i < playback->model->member_count; i++) {
        const struct player *player = player_of(playback, playback->model->members[i]);
        if (player == NULL || player->presence != STALLED || player->sample->report->is_stopping) continue;
        int64_t due = player->point->record.wall + SECOND, late = player->point[1].record.wall - due;
        const struct fact freeze = {F_STOOD_STILL, i, (double)late / 1e9,
                                    .age = (double)(playback->tick - due) / 1e9};
        if (late >= OVERDUE) facts_add((struct facts *)playback->model->facts, freeze);
    }
}

void playback_run(struct recorder_data *recorders, struct span span, const struct model_intent *intent,
                  playback_fn *take, void *context)
{
    struct playback playback = playback_of(recorders, SECOND, intent);
    const struct span all = recorder_data_span(recorders);
    span = (struct span){clamp_int64(span.begin, all.begin, TIME_MAX), clamp_int64(span.end, 0, all.end)};
    playback.tick = span.begin - LEAD_IN;

    for (int64_t tick; (tick = next_tick(&playback, calm_step_of(span))) <= tick_of(span.end);) {
        int64_t step = tick - playback.tick;
        if (!advance(&playback, tick)) continue;
        model_refresh(playback.model, tick, tick);
        note_freezes(&playback);
        if (tick >= span.begin && !take(context, playback.model, covered_duration(&playback, step))) break;
    }
    model_free(playback.model);
    free(playback.players);
}

/* ---- Playing back one moment ---- */

bool playback_has_seconds(struct recorder_data *recorders, int64_t wall)
{
    for (size_t i = 0; i < recorder_data_count(recorders); i++) {
        const struct track *track = recorder_data_track(recorders, i);
        const struct track_point *last = track_until(track, wall), *next = track_after(track, wall);
        if (last == NULL) continue;
        if (next != NULL && track_is_next(last, next)) return true;
        if (!last->chunk->head->is_thinned && wall - last->record.wall < RING_SIZE * SECOND) return true;
    }
    return false;
}

static void raise_newest(struct ring *ring, double value)
{
    double *newest = &ring->values[(ring->next + RING_SIZE - 1) % RING_SIZE];
    *newest = fmax(*newest, value);
}

/* Charts the peak latencies of a long step, since the 99th percentile of a minute would hide a stall. */
static void show_peaks(struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        struct model_member *member = model->members[i];
        if (!member->has_metrics || member->scrape_count < 2) continue;
        const struct scrape *now = model_scrape(member, 0), *before = model_scrape(member, 1);
        raise_newest(&member->fsync_history, histogram_quantile(&before->fsync, &now->fsync, 1));
        raise_newest(&member->commit_history, histogram_quantile(&before->commit, &now->commit, 1));
        raise_newest(&member->write_history, histogram_quantile(&before->write, &now->write, 1));
        raise_newest(&member->read_history, histogram_quantile(&before->range, &now->range, 1));
        raise_newest(&model->fsync_history, ring_at(&member->fsync_history, 0));
        raise_newest(&model->commit_history, ring_at(&member->commit_history, 0));
    }
}

static struct model *play_until(struct recorder_data *recorders, int64_t last, int64_t step,
                                const struct model_intent *intent, const struct playback_witness *witness,
                                int judged_steps)
{
    struct playback playback = playback_of(recorders, SECOND, intent);
    playback.witness = witness;
    for (int64_t left = RING_SIZE; left >= 0; left--) {
        int64_t tick = last - left * step;
        if (!advance(&playback, tick) && playback.model->generation == 0 && left > 0) continue;
        (left < judged_steps ? model_refresh : model_derive)(playback.model, tick, tick);
        if (step > LEAD_IN) show_peaks(playback.model);
    }
    free(playback.players);
    playback.model->interval = step;
    return playback.model;
}

struct model *playback_at_with_witness(struct recorder_data *recorders, int64_t wall, int64_t step,
                                       const struct model_intent *intent,
                                       const struct playback_witness *witness)
{
    return play_until(recorders, clamp_int64(wall, 0, TIME_MAX) / SECOND * SECOND + TICK_DELAY, step, intent,
                      witness, JUDGED_STEPS);
}

struct model *playback_at(struct recorder_data *recorders, int64_t wall, int64_t step,
                          const struct model_intent *intent)
{
    return playback_at_with_witness(recorders, wall, step, intent, NULL);
}

/* ---- Filling a live model's charts with recorded values ---- */

static void fill_ring(struct ring *ring, const struct ring *recorded)
{
    struct ring filled = {.count = 0};
    for (size_t age = ring->count > recorded->count ? ring->count : recorded->count; age-- > 0;)
        ring_push(&filled, ring_at(isnan(ring_at(ring, age)) ? recorded : ring, age));
    *ring = filled;
}

#define FILL(name) fill_ring(&to->name##_history, &from->name##_history)

/* Fills the gaps in a member's charts with recorded values. Leaves the chart of round-trip times alone,
 * because the live diagnosis reads it. */
static void fill_member(struct model_member *to, const struct model_member *from)
{
    FILL(fsync), FILL(commit), FILL(read), FILL(write), FILL(lag), FILL(db), FILL(in_use);
    FILL(memory), FILL(cpu), FILL(watcher), FILL(event), FILL(sent), FILL(grant);
    for (enum wait wait = 0; wait < WAITS; wait++)
        fill_ring(&to->wait_history[wait], &from->wait_history[wait]);
}

static void fill_model(struct model *to, const struct model *from)
{
    FILL(wall), FILL(put), FILL(range_rate), FILL(proposal), FILL(commit), FILL(range), FILL(fsync),
        FILL(lease);
    for (size_t i = 0; i < to->member_count; i++) {
        const struct model_member *recorded = model_member_by_id(from, to->members[i]->id);
        if (recorded != NULL) fill_member(to->members[i], recorded);
    }

    for (size_t age = 0; age < from->event_count && to->event_count < MODEL_EVENTS_MAX; age++) {
        const struct model_event *event = model_event_at(from, age);
        if (event->is_election && event->wall < to->begun)
            to->events[(to->event_next + MODEL_EVENTS_MAX - ++to->event_count) % MODEL_EVENTS_MAX] = *event;
    }
}

void playback_fill_charts(struct recorder_data *recorders, struct model *model)
{
    struct model *recorded = play_until(recorders, model->wall, model->interval, NULL, NULL, 0);
    if (recorded->cluster_id == model->cluster_id) fill_model(model, recorded);
    model_free(recorded);
}
