#include "tui/lab/stage/stage_internal.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tui/lab/stage/region.h"
#include "tui/lab/words/words.h"

#include <stdio.h>
#include <stdlib.h>

#define WAIT_MAX (60000 * MILLISECOND)
/* how long a highlight lasts: enough for a member to write a message to disk and answer it */
#define HIGHLIGHT_TIME (4 * MILLISECOND)
/* how long to wait for the next highlight; exceeds a client's request timeout */
#define IDLE_TIME (10 * SECOND)

/* ---- creating a stage ---- */

static struct error *create_cluster(const struct stage_options *options, struct stage **made)
{
    struct stage *stage = mem_zalloc(1, sizeof(*stage));
    stage->options = *options;
    stage->engine = options->behaviour == LAB_PAPER ? &paper_engine : &etcd_engine;
    stage->latency = lab_default_settings.latency;
    stage->jitter = lab_default_settings.jitter;
    stage->highlight_ends = -1;
    stage->fired.member = LAB_NOBODY;
    if (options->external == NULL) stage->safety = safety_new();
    stage_use(stage);

    TRY(stage->engine->bootstrap(stage));
    stage_detect_changes(stage);
    stage->is_notable = false;
    *made = stage;
    return NULL;
}

struct error *stage_new(const struct stage_options *options, struct stage **made)
{
    if (options->external != NULL) return create_cluster(options, made);
    if (options->members < 1 || options->members > LAB_MEMBERS_MAX)
        return lab_error(ERROR_INVALID, SAY_MEMBERS_RANGE, LAB_NUMBER(LAB_MEMBERS_MAX));
    region_clear();
    bool was_inside = region_enter();
    struct error *error = create_cluster(options, made);
    region_leave(was_inside);
    return region_take_error(error);
}

void stage_use(struct stage *stage)
{
    hooks_use(stage != NULL ? &stage->hooks : NULL);
}

/* ---- advancing time ---- */

uint64_t stage_event(const struct stage *stage)
{
    return stage->engine->event(stage);
}

int64_t stage_now(const struct stage *stage)
{
    return stage->engine->now(stage);
}

static void add_stop(struct stage_stops *stops, uint64_t event)
{
    while (stops->size <= event / 8) ARRAY_ADD(stops->bits, stops->size, 0);
    stops->bits[event / 8] |= (uint8_t)(1U << event % 8);
    stops->last = event;
    stops->count++;
}

static void move_last_stop(struct stage_stops *stops, uint64_t event)
{
    stops->bits[stops->last / 8] &= (uint8_t) ~(1U << stops->last % 8);
    stops->count--;
    add_stop(stops, event);
}

/* Records where stage_step_highlight stops. A highlight is a notable event plus the events right after it, up to
 * the next arrival of a message. */
static void remember_highlight(struct stage *stage)
{
    if (stage_now(stage) <= stage->highlight_ends && !stage->has_arrival) {
        move_last_stop(&stage->highlights, stage_event(stage));
    } else if (stage->is_notable) {
        add_stop(&stage->highlights, stage_event(stage));
        stage->highlight_ends = stage_now(stage) + HIGHLIGHT_TIME;
    }
    stage->is_notable = stage->has_arrival = false;
}

static bool run_event(struct stage *stage, int64_t until, bool *is_new)
{
    if (stage->engine->next(stage) > until) return false;
    stage->outcome = (struct lab_outcome){.verdict = LAB_FINDS_FROZEN}; /* kept if the receiver is frozen */
    stage->firing.steps = 0;
    /* The effects of the setup commands are on the screen already, so the first step does not stop for them. */
    if (stage->paper != NULL && stage_event(stage) == 0) stage->is_notable = false;
    if (!stage->engine->step(stage, until)) return false;

    bool has_changed = stage_detect_changes(stage);
    /* Update the rules that the screen shows as applied, unless this event is only a heartbeat in the middle
     * of a highlight. */
    if (stage->firing.steps != 0 && (stage->is_notable || stage_now(stage) > stage->highlight_ends))
        stage->fired = stage->firing;
    else if (stage->has_arrival)
        stage->fired.steps = 0;
    if (has_changed) add_stop(&stage->stops, stage_event(stage));
    remember_highlight(stage);
    if (is_new != NULL) *is_new = has_changed;
    return true;
}

bool stage_next(struct stage *stage, int64_t until, bool *is_new)
{
    if (stage->options.before_event != NULL) stage->options.before_event(stage->options.context);
    bool was_inside = stage->options.external == NULL && region_enter();
    bool happened = run_event(stage, until, is_new);
    region_leave(was_inside);
    return happened;
}

bool stage_step(struct stage *stage)
{
    int64_t until = stage_now(stage) + WAIT_MAX;
    bool is_new = false;
    while (!is_new)
        if (!stage_next(stage, until, &is_new)) return false;
    return true;
}

static bool has_arrival_at(const struct stage *stage, int64_t time)
{
    const struct sim_network *network = stage->network;
    for (size_t i = 0; i < sim_network_count(network); i++) {
        int64_t arrives;
        const struct stage_flight *flight = stage_flight(stage, sim_network_at(network, i, &arrives)->number);
        if (arrives == time && flight != NULL && !flight->is_routine) return true;
    }
    return false;
}

static bool awaits_arrival(const struct stage *stage)
{
    for (size_t i = 0; i < stage->flight_count; i++)
        if (!stage->flights[i].is_routine) return true;
    return false;
}

void stage_finish_highlight(struct stage *stage)
{
    while (!has_arrival_at(stage, stage->engine->next(stage)) &&
           stage_next(stage, stage->highlight_ends, NULL)) {
    }
}

bool stage_step_highlight(struct stage *stage)
{
    int64_t until =
        stage_now(stage) + IDLE_TIME + (stage->paper != NULL ? stage_settings(stage).timeout_max : 0);
    size_t seen = stage->highlights.count;
    while (stage->highlights.count == seen)
        if (!stage_next(stage, awaits_arrival(stage) ? INT64_MAX - 1 : until, NULL)) return false;
    stage_finish_highlight(stage);
    return true;
}

bool stage_step_message(struct stage *stage)
{
    int64_t until = stage_now(stage) + WAIT_MAX;
    stage->has_delivered = false;
    while (!stage->has_delivered)
        if (!stage_next(stage, until, NULL)) return false;
    return true;
}

bool stage_step_change(struct stage *stage)
{
    int64_t until = stage_now(stage) + WAIT_MAX;
    uint64_t noted = stage->notes.changes;
    while (stage->notes.changes == noted)
        if (!stage_next(stage, until, NULL)) return false;
    return true;
}

bool stage_is_quiet(const struct stage *stage)
{
    return sim_network_count(stage->network) == 0;
}

uint64_t stage_stop_before(const struct stage *stage, size_t count, bool by_highlights)
{
    const struct stage_stops *stops = by_highlights ? &stage->highlights : &stage->stops;
    uint64_t event = stage_event(stage);
    while (count > 0 && event > 0) {
        event--;
        count -= event / 8 < stops->size && (stops->bits[event / 8] >> event % 8 & 1) != 0;
    }
    return event;
}

const struct stage_member *stage_member(const struct stage *stage, size_t member)
{
    return &stage->known[member];
}

bool stage_is_safe(const struct stage *stage)
{
    return stage->noted_violations == 0;
}

/* ---- members ---- */

static struct error *check_exists(const struct stage *stage, size_t member)
{
    if (member < stage->engine->members(stage)) return NULL;
    return lab_error(ERROR_INVALID, SAY_NO_SUCH_MEMBER, lab_name((int)member));
}

static struct error *check_not_removed(const struct stage *stage, size_t member)
{
    TRY(check_exists(stage, member));
    if (stage->engine->life(stage, member) != LAB_REMOVED) return NULL;
    return lab_error(ERROR_INVALID, SAY_WAS_REMOVED, lab_name((int)member));
}

struct error *stage_check_up(const struct stage *stage, size_t member, enum lab_text if_down)
{
    TRY(check_exists(stage, member));
    if (stage->known[member].is_up) return NULL;
    TRY(check_not_removed(stage, member));
    return lab_error(ERROR_INVALID, stage->is_fenced[member] ? SAY_IS_FENCED : if_down,
                     lab_name((int)member));
}

struct error *stage_crash(struct stage *stage, size_t member)
{
    TRY(stage_check_up(stage, member, SAY_IS_DOWN));
    stage->engine->crash(stage, member);
    stage_detect_changes(stage);
    return NULL;
}

struct error *stage_restart(struct stage *stage, size_t member)
{
    TRY(check_not_removed(stage, member));
    if (stage->is_fenced[member]) return lab_error(ERROR_INVALID, SAY_IS_FENCED, lab_name((int)member));

    bool is_frozen = stage->engine->life(stage, member) == LAB_FROZEN;
    if (!stage->known[member].is_up)
        TRY(stage->engine->start(stage, member));
    else if (is_frozen)
        stage->engine->freeze(stage, member, false);
    else
        return lab_error(ERROR_INVALID, SAY_IS_UP, lab_name((int)member));
    stage_detect_changes(stage);
    return NULL;
}

/* Ignores an error from the restart, which fails if no running peer knows the member. The disk is wiped anyway. */
struct error *stage_wipe(struct stage *stage, size_t member)
{
    TRY(check_not_removed(stage, member));
    stage->engine->wipe(stage, member);
    stage->may_commit_twice = true;
    stage_detect_changes(stage);
    error_free(stage_restart(stage, member));
    return NULL;
}

struct error *stage_freeze(struct stage *stage, size_t member)
{
    TRY(stage_check_up(stage, member, SAY_IS_DOWN));
    stage->engine->freeze(stage, member, true);
    return NULL;
}

struct error *stage_time_out(struct stage *stage, size_t member)
{
    TRY(stage_check_up(stage, member, SAY_IS_DOWN));
    if (stage->engine->member(stage, member).role == RAFT_LEADER)
        return lab_error(ERROR_INVALID, SAY_LEADS_ALREADY, lab_name((int)member));
    return stage->engine->time_out(stage, member);
}

void stage_set_rule(struct stage *stage, enum lab_rule rule, bool on)
{
    stage->may_commit_twice |= !on;
    stage->hooks.rules_off =
        on ? stage->hooks.rules_off & ~(1u << rule) : stage->hooks.rules_off | 1u << rule;
}

struct error *stage_begin(struct stage *stage)
{
    if (stage->tally.has_begun) return lab_error(ERROR_INVALID, SAY_HAS_BEGUN);
    memset(&stage->tally, 0, sizeof(stage->tally));
    stage->tally.has_begun = true;
    stage->tally.since = stage_now(stage);
    return NULL;
}

/* ---- links ---- */

void stage_cut(struct stage *stage, struct lab_groups groups, bool cut)
{
    for (size_t a = 0; a < LAB_MEMBERS_MAX; a++)
        for (size_t b = 0; b < LAB_MEMBERS_MAX; b++)
            if (lab_groups_have_link(groups, a, b)) sim_network_link(stage->network, a, b)->cut = cut;
}

void stage_slow(struct stage *stage, struct lab_groups groups, int64_t delay, bool is_exact)
{
    for (size_t a = 0; a < LAB_MEMBERS_MAX; a++)
        for (size_t b = 0; b < LAB_MEMBERS_MAX; b++) {
            if (!lab_groups_have_link(groups, a, b)) continue;
            struct sim_link *link = sim_network_link(stage->network, a, b);
            link->delay = delay;
            link->jitter = is_exact ? 0 : stage->jitter;
            stage->has_exact_delay[a][b] = is_exact;
        }
}

void stage_heal(struct stage *stage)
{
    stage_cut(stage, LAB_ALL_LINKS, false);
    stage_slow(stage, LAB_ALL_LINKS, stage->latency, false);
}

static struct error *no_message(uint64_t message)
{
    return lab_error(ERROR_INVALID, SAY_NOT_UNDER_WAY, LAB_NUMBER(message));
}

struct error *stage_drop(struct stage *stage, uint64_t message)
{
    if (!stage->engine->drop(stage, message)) return no_message(message);
    stage->outcome = (struct lab_outcome){.verdict = LAB_DROPPED};
    stage_detect_changes(stage);
    return NULL;
}

void stage_drop_all(struct stage *stage)
{
    const struct sim_network *network = stage->network;
    while (sim_network_count(network) > 0)
        error_free(stage_drop(stage, sim_network_at(network, 0, NULL)->number));
}

struct error *stage_duplicate(struct stage *stage, uint64_t message)
{
    if (!stage_is_in_flight(stage, message)) return no_message(message);
    if (!sim_network_duplicate(stage->network, message))
        return lab_error(ERROR_INVALID, SAY_TRAVELS_ONCE, LAB_NUMBER(message));
    stage_detect_changes(stage);
    return NULL;
}

struct error *stage_delay(struct stage *stage, uint64_t message, int64_t time)
{
    return sim_network_delay(stage->network, message, time) ? NULL : no_message(message);
}
