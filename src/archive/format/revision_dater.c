#include "archive/format/revision_dater.h"

#include "base/number.h"

void revision_dater_start(struct revision_dater *dater, struct dater_log log, uint32_t boot)
{
    dater->boot = boot;
    dater->committed = log.committed;

    if (boot == 0 || dater->times.boot == 0 || log.date == 0) return;

    /* Syncing the log does not sync its modification time. After a reboot that time may be the one of any
     * earlier write, and all that is known is that the member stopped soon after it last saved its revision
     * times. */
    if (boot == dater->times.boot)
        dater->committed_by = log.date;
    else if (dater->times.was_whole)
        dater->committed_by = max_int64(log.date, dater->times.reading) + DATER_LOSS_MAX;
}

void revision_dater_fall_behind(struct revision_dater *dater)
{
    if (dater->state != DATER_CURRENT) return;
    dater->state = DATER_BEHIND;

    /* Since the last read, it was only assumed that nothing else had changed. Take that back. */
    struct revision_times *times = &dater->times;
    int64_t last_change = revision_times_find(times, revision_times_newest(times)).latest;
    int64_t proved_until = times->known_until - (dater->assumed_at - dater->proved_at);
    times->known_until = clamp_int64(last_change, proved_until, times->known_until);
}

static bool has_recent_proof(const struct revision_dater *dater, struct dater_view view)
{
    return view.steady - dater->proved_at <= TIME_PRECISION;
}

/* Publishing itself proves as much as a read does. The member cannot have begun it before it had a leader. */
static void follow_start(struct revision_dater *dater, struct dater_view view)
{
    if (dater->proved_at == 0 || !view.has_leader) dater->proved_at = view.steady;
    if (!view.is_published) return;

    if (dater->stamped < revision_times_newest(&dater->times)) dater->needs_rewrite = true;
    revision_times_cut(&dater->times, dater->stamped);
    dater->times.boot = dater->boot; /* by now the log has been written in this boot */
    dater->state = has_recent_proof(dater, view) ? DATER_CURRENT : DATER_BEHIND;
    dater->is_replaying = false;
}

bool revision_dater_tick(struct revision_dater *dater, struct dater_view view)
{
    if (!has_recent_proof(dater, view)) revision_dater_fall_behind(dater);
    if (dater->state == DATER_STARTING) follow_start(dater, view);
    /* Record no clock reading during replay, because the replayed entries must come before the outage. */
    if (!dater->is_replaying && revision_times_read_clock(&dater->times, view.now, view.steady))
        dater->needs_rewrite = true;
    if (dater->state != DATER_CURRENT) return false;

    revision_times_confirm(&dater->times, view.now);
    dater->assumed_at = view.steady;
    return true;
}

void revision_dater_on_read(struct revision_dater *dater, struct dater_view view, int64_t began)
{
    revision_dater_tick(dater, view);
    if (dater->state == DATER_STARTING) return;
    dater->proved_at = max_int64(dater->proved_at, began);
    if (has_recent_proof(dater, view)) dater->state = DATER_CURRENT;
    revision_dater_tick(dater, view);
}

/* The period of a replayed entry that came after `revision`, and before the next one. */
static struct revision_period between_revisions(const struct revision_times *times, int64_t revision)
{
    const struct time_period made = time_period_since(revision_times_find(times, revision).earliest,
                                                      revision_times_find(times, revision + 1).latest);
    return (struct revision_period){revision, made.earliest, .latest = made.latest};
}

struct revision_period revision_dater_stamp(struct revision_dater *dater, struct dater_view view,
                                            int64_t revision, uint64_t index)
{
    struct revision_times *times = &dater->times;
    /* Discard `committed_by` if it precedes the recorded times: it cannot date a new revision, so it is stale
     * or from another clock. */
    bool is_new = revision > revision_times_newest(times);
    if (is_new && dater->committed_by < times->known_until - TIME_TOLERANCE) dater->committed_by = 0;

    /* Date a replayed entry before the outage only if `committed_by` is in the past by the present clock, or
     * if the clock was set back during the outage. */
    int64_t committed_by = max_int64(dater->committed_by, times->known_until);
    dater->is_replaying = dater->state == DATER_STARTING && dater->committed_by != 0 &&
                          index <= dater->committed &&
                          (committed_by <= view.now || view.now < times->known_until);
    revision_dater_tick(dater, view);
    bool makes_revision = revision > dater->stamped;
    dater->stamped = revision;
    if (!is_new && makes_revision) return revision_times_find(times, revision);
    if (revision < revision_times_newest(times)) return between_revisions(times, revision);

    int64_t latest = dater->is_replaying ? committed_by : view.now;
    if (dater->is_replaying && is_new) times->reading = latest;
    const struct revision_period period = {revision, time_period_since(times->known_until, latest).earliest,
                                           .latest = latest};
    revision_times_add(times, period);
    return period;
}
