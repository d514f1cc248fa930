#include "cluster/maintainer.h"

#include "base/duration.h"

#define BACKUP_RETRY (60 * SECOND)
#define BACKUP_STALL (10 * SECOND) /* the least time without progress after which a backup is given up */

/* The pause after a defragmentation, as a multiple of its duration. This limits the cost of runs that do not
 * help. */
enum { DEFRAGMENT_PAUSE_FACTOR = 10 };

void maintainer_init(struct maintainer *maintainer, uint64_t member_id,
                     const struct maintainer_policy *policy, int64_t last_backup)
{
    *maintainer = (struct maintainer){.policy = *policy, .member_id = member_id, .last_backup = last_backup};
}

/* ---- the leader ---- */

bool maintainer_step(struct maintainer *maintainer, const struct maintainer_view *view,
                     struct schedule_question *question)
{
    const struct maintainer_policy *policy = &maintainer->policy;
    /* Act as leader only after seeing the same term at two steps in a row. This also guards against a caller
     * that read the role and the term at different times. */
    bool leads = view->leads != 0 && view->leads == maintainer->led_term;
    maintainer->led_term = view->leads;
    if (!leads || (policy->free_percent == 0 && policy->backup_interval == 0)) return false;
    if (maintainer->asked_at != 0) return false; /* the previous round is still unfinished */
    maintainer->asked_at = view->clock;
    *question = schedule_ask(&maintainer->leader, view->leads);
    return true;
}

bool maintainer_choose(struct maintainer *maintainer, const struct maintainer_view *view,
                       const struct schedule_answer *answers, size_t count,
                       struct schedule_question *question)
{
    int64_t asked_at = maintainer->asked_at;
    maintainer->asked_at = 0;
    /* If the answers took longer than a step, this process was hanging, and they are out of date. */
    if (asked_at == 0 || view->clock - asked_at > maintainer->policy.step) return false;
    if (view->leads != maintainer->leader.term) return false;
    return schedule_choose(&maintainer->leader, maintainer->member_id, answers, count, question);
}

/* ---- every member ---- */

static bool is_in_window(const struct maintainer_policy *policy, int minute)
{
    if (policy->from == policy->until) return true;
    bool is_after = minute >= policy->from, is_before = minute < policy->until;
    return policy->from < policy->until ? is_after && is_before : is_after || is_before;
}

/* Returns the bytes that a defragmentation would free, or 0 if none is due. A member whose database is full
 * ignores the time window. */
static uint64_t bytes_to_free(const struct maintainer *maintainer, const struct maintainer_view *view)
{
    const struct maintainer_policy *policy = &maintainer->policy;
    uint64_t unused = view->size > view->in_use ? view->size - view->in_use : 0;
    if (policy->free_percent == 0 || maintainer->is_defragmenting) return 0;
    if (unused < policy->free_bytes || unused < view->size / 100 * policy->free_percent) return 0;
    if (view->clock < maintainer->next_defragment_at) return 0;
    return view->is_full || is_in_window(policy, view->minute) ? unused : 0;
}

static int64_t backup_interval(const struct maintainer *maintainer, const struct maintainer_view *view)
{
    if (view->is_behind || view->is_corrupt || maintainer->is_backing_up) return 0;
    return view->clock >= maintainer->backup_retry_at ? maintainer->policy.backup_interval : 0;
}

static int64_t backup_age(const struct maintainer *maintainer, const struct maintainer_view *view)
{
    int64_t age = view->time - maintainer->last_backup;
    /* A backup dated far in the future was made while the clock was wrong. It must not prevent new ones. */
    if (maintainer->last_backup == 0 || age < -maintainer->policy.backup_interval) return -1;
    return age > 0 ? age : 0;
}

/* Whether the backup has made no progress for too long. The timeout grows with the time that the backup has
 * worked, because verifying the new file reports no progress and takes longer for a larger file. */
static bool has_stalled(const struct maintainer *maintainer, const struct maintainer_view *view)
{
    int64_t since = maintainer->backup_started_at, patience = SCHEDULE_ABANDONED * maintainer->policy.step;
    int64_t moved_at = view->backup_progressed_at > since ? view->backup_progressed_at : since;
    if (patience < BACKUP_STALL) patience = BACKUP_STALL;
    return view->clock - moved_at > patience + 2 * (moved_at - since);
}

const char *maintainer_backup_abandon_reason(struct maintainer *maintainer,
                                             const struct maintainer_view *view)
{
    if (!maintainer->is_backing_up || maintainer->obstacle != NULL) return maintainer->obstacle;
    if (view->is_corrupt)
        maintainer->obstacle = "this member has a CORRUPT alarm";
    else if (has_stalled(maintainer, view))
        maintainer->obstacle = "it is making no progress";
    else if (view->clock >= maintainer->backs_up_until)
        return "no leader has requested it for too long, so another member may be making one";
    if (maintainer->obstacle != NULL) maintainer->backs_up_until = 0;
    return maintainer->obstacle;
}

static void begin(struct maintainer *maintainer, const struct maintainer_view *view,
                  const struct schedule_question *question, struct maintainer_work *work)
{
    /* Check again that the work is due. Since the member's last answer, the time window may have closed, or
     * somebody may have defragmented by hand. */
    if (question->defragment == maintainer->member_id && bytes_to_free(maintainer, view) > 0) {
        work->defragment = maintainer->is_defragmenting = true;
        maintainer->defragment_started_at = view->clock;
    }
    if (question->backup == maintainer->member_id && backup_interval(maintainer, view) > 0) {
        work->back_up = maintainer->is_backing_up = true;
        maintainer->backup_started_at = view->clock;
        maintainer->backs_up_until = INT64_MAX;
    }
}

bool maintainer_handle_question(struct maintainer *maintainer, const struct maintainer_view *view,
                                const struct schedule_question *question, struct schedule_answer *answer,
                                struct maintainer_work *work)
{
    int64_t patience = SCHEDULE_ABANDONED * maintainer->policy.step;
    bool is_abandoned = maintainer->heard.term == 0 || view->clock - maintainer->heard_at > patience;
    enum schedule_heard heard = schedule_hear(&maintainer->heard, question);
    *work = (struct maintainer_work){0};
    if (heard == SCHEDULE_OBSOLETE) return false;
    if (heard == SCHEDULE_NEWEST && !is_abandoned) begin(maintainer, view, question, work);
    /* A backup that was abandoned stays so. */
    if (!maintainer->is_backing_up || view->clock < maintainer->backs_up_until)
        maintainer->backs_up_until = view->clock + patience;
    maintainer->heard_at = view->clock;

    *answer = (struct schedule_answer){
        .member_id = maintainer->member_id,
        .reply = SCHEDULE_ANSWERED,
        .is_defragmenting = maintainer->is_defragmenting || view->is_occupied,
        .is_backing_up =
            maintainer->is_backing_up && maintainer_backup_abandon_reason(maintainer, view) == NULL,
        .free_bytes = bytes_to_free(maintainer, view),
        .backup_interval = backup_interval(maintainer, view),
        .backup_age = backup_age(maintainer, view),
    };
    return true;
}

void maintainer_defragmented(struct maintainer *maintainer, int64_t clock)
{
    int64_t took = clock - maintainer->defragment_started_at, step = maintainer->policy.step;
    maintainer->is_defragmenting = false;
    maintainer->next_defragment_at = clock + DEFRAGMENT_PAUSE_FACTOR * (took > step ? took : step);
}

void maintainer_directory_hangs(struct maintainer *maintainer)
{
    maintainer->is_backing_up = true;
    maintainer->backs_up_until = 0;
}

void maintainer_directory_answers(struct maintainer *maintainer, int64_t last_backup)
{
    maintainer->obstacle = NULL;
    maintainer->is_backing_up = false;
    maintainer->last_backup = last_backup;
}

void maintainer_backed_up(struct maintainer *maintainer, int64_t clock, int64_t time)
{
    maintainer->obstacle = NULL;
    maintainer->is_backing_up = false;
    if (time != 0)
        maintainer->last_backup = time;
    else
        maintainer->backup_retry_at = clock + BACKUP_RETRY;
}

int64_t maintainer_backup_deadline(const struct maintainer *maintainer)
{
    return maintainer->backs_up_until;
}
