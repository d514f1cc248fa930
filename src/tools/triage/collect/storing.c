#include "tools/triage/collect/storing.h"

#include "base/duration.h"
#include "tools/triage/collect/model.h"

#include <sys/param.h>

#define TEST_PERIOD (3 * SECOND)
/* How often a member measures itself and sends its report. Even a new report may hold figures of this age. */
#define REPORT_INTERVAL SECOND
/* The longest that the next result takes to arrive: it may have to be measured, reported and relayed. */
#define RESULT_TIME_MAX (TEST_PERIOD + 3 * REPORT_INTERVAL)

/* An answer proves only that the entry before it was stored. The original etcd may apply an entry while it is still
 * writing it, but handles no later one until that write has finished. */
void storing_note_applied(struct storing *storing, int64_t now)
{
    storing->stored_at = MAX(storing->stored_at, storing->applied_at);
    storing->applied_at = now;
}

void storing_note_failure(struct storing *storing)
{
    storing->stored_at = storing->applied_at = 0;
}

bool storing_wants_entry(const struct model *model, const struct model_member *member, int64_t now)
{
    const struct storing *storing = &member->storing;
    return model->tests_disks && (storing->stored_at == 0 || now - storing->stored_at >= TEST_PERIOD);
}

static bool is_tested_directly(const struct model *model, const struct model_member *member)
{
    enum probe_outcome last = member->probes.last_outcome;
    return model->may_probe && member->is_up && last != PROBE_DENIED && last != PROBE_MISDIRECTED;
}

/* An index beyond all that were known at some time must have been stored since then. */
static void read_report(const struct model *model, struct model_member *member)
{
    struct storing *storing = &member->storing;
    if (storing->index != 0 && member->report->stored_index <= storing->index) {
        storing->unstored_at = MAX(storing->unstored_at, member->reported - REPORT_INTERVAL);
        return;
    }
    if (storing->index != 0) storing->stored_at = MAX(storing->stored_at, storing->unstored_at);

    uint64_t newest = 0;
    EACH_ROW (other, model)
        if (other->is_up) newest = MAX(newest, other->index);
    storing->index = newest == 0 ? 0 : MAX(newest, member->report->stored_index);
    storing->unstored_at = model->now;
}

static void read_metrics(struct model_member *member)
{
    const struct scrape *now = model_scrape(member, 0), *before = model_scrape(member, 1);
    if (histogram_observed(&before->fsync, &now->fsync) > 0)
        member->storing.stored_at = MAX(member->storing.stored_at, before->at);
}

static enum storing_state state_of(const struct model *model, const struct storing *storing)
{
    int64_t lifetime = RESULT_TIME_MAX + 2 * model->interval;
    if (storing->stored_at != 0 && model->now - storing->stored_at <= lifetime) return STORING_SEEN;
    if (!model->tests_disks || !model->may_probe) return STORING_UNSEEN;

    bool is_overdue =
        storing->awaited_since != 0 && model->now - storing->awaited_since > RESULT_TIME_MAX + model->slack;
    return is_overdue ? STORING_UNSEEN : STORING_AWAITED;
}

void storing_derive(struct model *model)
{
    EACH_ROW (member, model) {
        struct storing *storing = &member->storing;
        bool is_only_watched = !is_tested_directly(model, member);
        if (is_only_watched && member->report != NULL)
            read_report(model, member);
        else if (is_only_watched && member->has_metrics && member->scrape_count > 1)
            read_metrics(member);

        storing->state = state_of(model, storing);
        if (storing->state == STORING_SEEN || !model->tests_disks)
            storing->awaited_since = 0;
        else if (storing->awaited_since == 0)
            storing->awaited_since = model->now;
    }
}
