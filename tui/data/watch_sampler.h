/* watch_sampler: starts and stops a feed so that it stays within a budget (watch_budget.h) at any rate of writes.
 *
 * While the budget allows, the feed delivers every event. Above it, the feed takes a sample at each refresh: it
 * watches from the present, and is cut after a few events. A watch from the present is also the cheapest for the
 * server, which reads no history for it. When the writes calm down, the feed continues where it was cut or, if that
 * costs too much, with the last few revisions. There is no I/O here. */
#ifndef TUI_DATA_WATCH_SAMPLER_H
#define TUI_DATA_WATCH_SAMPLER_H

#include "tui/data/watch_budget.h"
#include "tui/data/watch_feed.h"

struct watch_sampler {
    /* The owner sets this first group of fields and zeroes the rest. The pointers are borrowed. */
    struct feed *feed;
    struct watch_budget *budget;
    bool wants_only_newest; /* the owner needs no previous values, and no catching up */
    /* Called before the feed goes on at `to`, if that leaves out revisions. Optional. */
    void (*on_skip)(struct watch_sampler *sampler, struct position to);

    struct position end; /* how far the owner has been served; revision 0: not at all */
    int64_t size_at_end; /* the budget's `size` when the feed last ran without sampling */
    int64_t free_until;  /* the revisions up to here fill the first screen, and are not charged */
    int64_t live_until;  /* the cluster's revision at the last refresh that found the feed live */
    bool is_sampling;
    bool awaits_sample; /* a sample has been started, and has no event yet */
    bool is_cut;        /* the feed was stopped to keep the budget */

    /* What has arrived since the last refresh. */
    struct sampler_period {
        size_t events, revisions, largest_value;
        int64_t last_revision;
    } period;
    int64_t ticked;     /* the budget's `ticked` when the period began */
    int64_t revision;   /* likewise, its `revision` */
    size_t value_size;  /* of the largest value in the last period that had events; 0: not known */
    double density;     /* events in the range per revision of the cluster, in the last sample */
    bool shows_part;    /* events were left out in the last period, so `rate` is an estimate */
    double taken, rate; /* events per second: those delivered, and all in the range */
};

/* Starts, restarts or stops the feed. Call this after each watch_budget_tick, and when `is_seen` changes. */
void watch_sampler_pace(struct watch_sampler *sampler, bool is_seen);
/* The feed's reader calls these two first in its on_event, and last in its on_progress. */
void watch_sampler_count(struct watch_sampler *sampler, const Mvccpb__Event *event);
void watch_sampler_progress(struct watch_sampler *sampler);

/* Appends "20 of 3,100 a second", or "a sample" if the rate is not known to be higher. */
void watch_sampler_write_share(double taken, double rate, struct buf *out);

#endif
