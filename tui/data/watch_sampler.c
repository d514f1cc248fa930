#include "tui/data/watch_sampler.h"

#include "tools/triage/units.h"

#include <math.h>
#include <sys/param.h>

enum {
    PAST_REVISIONS = 16, /* a watch begins this far back, so that a quiet cluster shows something */
    SAMPLE_EVENTS = 40,  /* well below the budget, because more arrive before the server sees the cut */
    SMALL_VALUE = 1024,  /* a sample of larger values does without the previous ones */
};

/* ---- Measuring ---- */

static void estimate_rate(struct watch_sampler *sampler)
{
    const struct watch_budget *budget = sampler->budget;
    sampler->shows_part = sampler->is_cut;
    sampler->taken = (double)sampler->period.events / budget->seconds;
    sampler->rate = MAX(sampler->taken, sampler->is_cut ? sampler->density * budget->rate : 0);
}

static void begin_period(struct watch_sampler *sampler)
{
    estimate_rate(sampler);
    if (sampler->period.events > 0) sampler->value_size = MAX(sampler->period.largest_value, 1);
    sampler->period = (struct sampler_period){0};
    sampler->ticked = sampler->budget->ticked;
    sampler->revision = sampler->budget->revision;
}

/* An event carries both the new and the previous value. */
static double event_cost(const struct watch_sampler *sampler)
{
    return WATCH_BUDGET_OVERHEAD + (sampler->wants_only_newest ? 1 : 2) * (double)sampler->value_size;
}

static bool can_follow(const struct watch_sampler *sampler, double rate)
{
    return rate <= WATCH_BUDGET_REVISIONS && rate * event_cost(sampler) <= WATCH_BUDGET_BYTES;
}

/* The database's growth reveals large values before any is fetched. */
static bool is_cluster_calm(const struct watch_sampler *sampler)
{
    return can_follow(sampler, sampler->budget->rate) && sampler->budget->growth <= WATCH_BUDGET_BYTES;
}

/* ---- Starting the feed ---- */

static void skip_to(struct watch_sampler *sampler, struct position to)
{
    bool leaves_hole = sampler->end.revision != 0 && position_is_before(sampler->end, to);
    sampler->end = to;
    if (leaves_hole && sampler->on_skip != NULL) sampler->on_skip(sampler, to);
}

static bool can_catch_up(const struct watch_sampler *sampler)
{
    const struct watch_budget *budget = sampler->budget;
    if (sampler->wants_only_newest || sampler->end.revision == 0) return false;
    double revisions = (double)(budget->revision + 1 - sampler->end.revision);
    double growth = (double)(budget->size - sampler->size_at_end);
    return MAX(revisions * event_cost(sampler), revisions * WATCH_BUDGET_OVERHEAD + 2 * growth) <=
           budget->credit;
}

static struct position where_to_resume(const struct watch_sampler *sampler)
{
    /* Leave out the rest of a revision that was cut, because the server would send all of it again. */
    struct position end = {sampler->end.revision + (sampler->end.event > 0), 0};
    if (can_catch_up(sampler)) return end;
    int64_t affordable = (int64_t)(sampler->budget->credit / event_cost(sampler));
    int64_t past = MAX(MIN(affordable, PAST_REVISIONS), 1);
    struct position from = {MAX(sampler->budget->revision + 1 - past, 1), 0};
    return position_is_before(from, end) ? end : from;
}

static void follow(struct watch_sampler *sampler, struct position from)
{
    if (sampler->value_size == 0) sampler->free_until = sampler->budget->revision;
    sampler->is_sampling = sampler->awaits_sample = sampler->is_cut = sampler->shows_part = false;
    skip_to(sampler, from);
    sampler->feed->is_sample = sampler->value_size > SMALL_VALUE; /* a few such events use up the credit */
    sampler->feed->omits_previous = sampler->wants_only_newest;
    watch_feed_start(sampler->feed, from);
}

static void take_sample(struct watch_sampler *sampler)
{
    bool are_values_small = sampler->value_size > 0 && sampler->value_size <= SMALL_VALUE;
    sampler->is_sampling = sampler->awaits_sample = true;
    sampler->is_cut = false;
    sampler->feed->is_sample = true;
    sampler->feed->omits_previous = sampler->wants_only_newest || !are_values_small;
    watch_feed_start(sampler->feed, (struct position){0, 0});
}

/* Ends the sampling if a sample has run for a whole period without being cut. The range is then quiet, though the
 * rest of the cluster need not be. If the sample is empty, the end of the last burst is still to be shown. */
static void review_sample(struct watch_sampler *sampler)
{
    if (sampler->feed->state != FEED_LIVE || !can_follow(sampler, sampler->rate)) return;
    bool is_lull = sampler->awaits_sample && sampler->value_size > SMALL_VALUE && !is_cluster_calm(sampler);
    if (is_lull) return;
    follow(sampler, sampler->awaits_sample ? where_to_resume(sampler) : sampler->feed->next);
}

void watch_sampler_pace(struct watch_sampler *sampler, bool is_seen)
{
    struct feed *feed = sampler->feed;
    bool is_new_period = sampler->ticked != sampler->budget->ticked;
    if (watch_feed_has_failed(feed)) return;
    if (is_new_period) begin_period(sampler);
    if (feed->state == FEED_LIVE) sampler->live_until = sampler->budget->revision;

    if (!is_seen) {
        watch_feed_stop(feed);
        sampler->is_cut = false;
    } else if (feed->state != FEED_IDLE) {
        if (sampler->is_sampling && is_new_period) review_sample(sampler);
    } else if (watch_budget_would_overdraw(sampler->budget, 0)) {
        sampler->is_sampling = sampler->is_cut = true;
    } else if (!sampler->is_cut && is_cluster_calm(sampler)) {
        follow(sampler, where_to_resume(sampler));
    } else {
        take_sample(sampler);
    }
    if (feed->state != FEED_IDLE && !sampler->is_sampling) sampler->size_at_end = sampler->budget->size;
}

/* ---- Cutting the feed ---- */

void watch_sampler_count(struct watch_sampler *sampler, const Mvccpb__Event *event)
{
    struct sampler_period *period = &sampler->period;
    int64_t revision = event->kv->mod_revision;
    size_t value = event->kv->value.len, previous = event->prev_kv != NULL ? event->prev_kv->value.len : 0;
    if (sampler->awaits_sample) skip_to(sampler, (struct position){sampler->feed->first, 0});
    sampler->awaits_sample = false;

    if (revision > sampler->free_until)
        watch_budget_charge(sampler->budget, event->kv->key.len + value + previous);
    period->largest_value = MAX(period->largest_value, MAX(value, previous));
    if (revision <= sampler->feed->present) return;
    period->events++;
    period->revisions += revision != period->last_revision;
    period->last_revision = revision;
}

static bool has_had_enough(const struct watch_sampler *sampler)
{
    const struct sampler_period *period = &sampler->period;
    double seconds = sampler->budget->seconds;
    if (sampler->budget->credit < 0) return period->events > 0 || sampler->feed->state != FEED_LIVE;
    if (sampler->is_sampling) return (double)period->events >= SAMPLE_EVENTS * MIN(seconds, 1);
    return (double)period->revisions > WATCH_BUDGET_REVISIONS * MAX(seconds, 1);
}

/* A new watch tells how far behind it really is. After a broken connection or a late refresh, that is much further
 * than the budget knew. The server would send the backlog in one message, and no sample could follow until that is
 * paid for. */
static bool is_too_far_behind(const struct watch_sampler *sampler)
{
    const struct feed *feed = sampler->feed;
    if (feed->state != FEED_CATCHING_UP || feed->sent.revision != 0) return false;
    int64_t paid_until = MAX(feed->next.revision - 1, MAX(sampler->free_until, sampler->live_until));
    int64_t backlog = feed->present - paid_until;
    /* Before either the rate or a value has been seen, assume large values. */
    bool is_blind = sampler->value_size == 0 && !sampler->budget->knows_rate;
    double cost = is_blind ? 2.0 * WATCH_BUDGET_BYTES : event_cost(sampler);
    return backlog > 1 && watch_budget_would_overdraw(sampler->budget, (double)backlog * cost);
}

void watch_sampler_progress(struct watch_sampler *sampler)
{
    struct feed *feed = sampler->feed;
    if (is_too_far_behind(sampler)) {
        watch_budget_charge(sampler->budget, FEED_SAMPLE_WINDOW);
        take_sample(sampler);
    }
    if (sampler->awaits_sample) return;
    sampler->end = feed->next;
    bool has_delivered = feed->sent.revision != 0;
    if (!has_delivered || !has_had_enough(sampler)) return;

    int64_t covered = sampler->period.last_revision - MAX(feed->present, sampler->revision);
    if (covered > 0) sampler->density = (double)sampler->period.events / (double)covered;
    watch_feed_stop(feed);
    watch_budget_charge(sampler->budget, FEED_SAMPLE_WINDOW);
    sampler->is_cut = true;
    /* The cluster's rate is known already if the watch began as a sample. Otherwise it is from before the burst. */
    if (sampler->is_sampling) estimate_rate(sampler);
    sampler->is_sampling = true;
}

void watch_sampler_write_share(double taken, double rate, struct buf *out)
{
    /* The rate is not known while the members' answers are late. */
    if (llround(rate) <= llround(taken))
        buf_append_string(out, "a sample");
    else
        buf_printf(out, "%s of %s a second", units_grouped(llround(taken)).text,
                   units_grouped(llround(rate)).text);
}
