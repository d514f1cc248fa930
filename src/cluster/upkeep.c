#include "cluster/upkeep.h"

#include "base/duration.h"

#define BACKUP_RETRY (60 * SECOND)
#define BACKUP_STALL (10 * SECOND) /* the least time without progress after which a backup is given up */

/* Limits a member to one tenth of the time, in case defragmentation does not help. */
enum { RESTS_PER_RUN = 10 };

void upkeep_init(struct upkeep *upkeep, uint64_t member_id, const struct upkeep_policy *policy,
                 int64_t last_backup)
{
    *upkeep = (struct upkeep){.policy = *policy, .member_id = member_id, .last_backup = last_backup};
}

/* ---- the leader ---- */

bool upkeep_step(struct upkeep *upkeep, const struct upkeep_view *view, struct schedule_question *question)
{
    const struct upkeep_policy *policy = &upkeep->policy;
    /* A new leader waits for a step. Callers may also read a role and a term that do not belong together. */
    bool leads = view->leads != 0 && view->leads == upkeep->led;
    upkeep->led = view->leads;
    if (!leads || (policy->free_percent == 0 && policy->backup_interval == 0)) return false;
    if (upkeep->asked_at != 0) return false; /* this process is hanging */
    upkeep->asked_at = view->clock;
    *question = schedule_ask(&upkeep->leader, view->leads);
    return true;
}

bool upkeep_choose(struct upkeep *upkeep, const struct upkeep_view *view,
                   const struct schedule_answer *answers, size_t count, struct schedule_question *question)
{
    int64_t asked_at = upkeep->asked_at;
    upkeep->asked_at = 0;
    /* If the answers took longer than a step, this process was hanging, and they are out of date. */
    if (asked_at == 0 || view->clock - asked_at > upkeep->policy.step) return false;
    if (view->leads != upkeep->leader.term) return false;
    return schedule_choose(&upkeep->leader, upkeep->member_id, answers, count, question);
}

/* ---- every member ---- */

static bool is_in_window(const struct upkeep_policy *policy, int minute)
{
    if (policy->from == policy->until) return true;
    bool is_after = minute >= policy->from, is_before = minute < policy->until;
    return policy->from < policy->until ? is_after && is_before : is_after || is_before;
}

/* The number of bytes that a defragmentation would free; 0: not needed now. A member whose database is full
 * does not wait for the time of the day. */
static uint64_t bytes_to_free(const struct upkeep *upkeep, const struct upkeep_view *view)
{
    const struct upkeep_policy *policy = &upkeep->policy;
    uint64_t unused = view->size > view->in_use ? view->size - view->in_use : 0;
    if (policy->free_percent == 0 || upkeep->is_defragmenting) return 0;
    if (unused < policy->free_bytes || unused < view->size / 100 * policy->free_percent) return 0;
    if (view->clock < upkeep->defragments_after) return 0;
    return view->is_full || is_in_window(policy, view->minute) ? unused : 0;
}

static int64_t backup_interval(const struct upkeep *upkeep, const struct upkeep_view *view)
{
    if (view->is_behind || view->is_corrupt || upkeep->is_backing_up) return 0;
    return view->clock >= upkeep->backs_up_after ? upkeep->policy.backup_interval : 0;
}

static int64_t backup_age(const struct upkeep *upkeep, const struct upkeep_view *view)
{
    int64_t age = view->time - upkeep->last_backup;
    /* One from the distant future was made while the clock was wrong. It must not prevent new ones. */
    if (upkeep->last_backup == 0 || age < -upkeep->policy.backup_interval) return -1;
    return age > 0 ? age : 0;
}

/* A new file is verified without a sign of progress, in a time that grows with its size. So the longer a
 * backup has worked, the longer it may be silent. */
static bool has_stalled(const struct upkeep *upkeep, const struct upkeep_view *view)
{
    int64_t since = upkeep->backs_up_since, patience = SCHEDULE_ABANDONED * upkeep->policy.step;
    int64_t moved_at = view->backup_moved_at > since ? view->backup_moved_at : since;
    if (patience < BACKUP_STALL) patience = BACKUP_STALL;
    return view->clock - moved_at > patience + 2 * (moved_at - since);
}

const char *upkeep_backup_obstacle(struct upkeep *upkeep, const struct upkeep_view *view)
{
    if (!upkeep->is_backing_up || upkeep->obstacle != NULL) return upkeep->obstacle;
    if (view->is_corrupt)
        upkeep->obstacle = "this member has a CORRUPT alarm";
    else if (has_stalled(upkeep, view))
        upkeep->obstacle = "it makes no progress";
    else if (view->clock >= upkeep->backs_up_until)
        return "no leader has asked for it for too long, so another member may be making one";
    if (upkeep->obstacle != NULL) upkeep->backs_up_until = 0;
    return upkeep->obstacle;
}

static void begin(struct upkeep *upkeep, const struct upkeep_view *view,
                  const struct schedule_question *question, struct upkeep_work *work)
{
    /* Things may have changed since the member has answered the question before: the time of the day, or
     * somebody has defragmented by hand. */
    if (question->defragment == upkeep->member_id && bytes_to_free(upkeep, view) > 0) {
        work->defragment = upkeep->is_defragmenting = true;
        upkeep->defragments_since = view->clock;
    }
    if (question->backup == upkeep->member_id && backup_interval(upkeep, view) > 0) {
        work->back_up = upkeep->is_backing_up = true;
        upkeep->backs_up_since = view->clock;
        upkeep->backs_up_until = INT64_MAX;
    }
}

bool upkeep_hear(struct upkeep *upkeep, const struct upkeep_view *view,
                 const struct schedule_question *question, struct schedule_answer *answer,
                 struct upkeep_work *work)
{
    int64_t patience = SCHEDULE_ABANDONED * upkeep->policy.step;
    bool is_abandoned = upkeep->heard.term == 0 || view->clock - upkeep->heard_at > patience;
    enum schedule_heard heard = schedule_hear(&upkeep->heard, question);
    *work = (struct upkeep_work){0};
    if (heard == SCHEDULE_OBSOLETE) return false;
    if (heard == SCHEDULE_NEWEST && !is_abandoned) begin(upkeep, view, question, work);
    /* A backup that was abandoned stays so. */
    if (!upkeep->is_backing_up || view->clock < upkeep->backs_up_until)
        upkeep->backs_up_until = view->clock + patience;
    upkeep->heard_at = view->clock;
    *answer = (struct schedule_answer){
        .member_id = upkeep->member_id,
        .reply = SCHEDULE_ANSWERED,
        .is_defragmenting = upkeep->is_defragmenting || view->is_occupied,
        .is_backing_up = upkeep->is_backing_up && upkeep_backup_obstacle(upkeep, view) == NULL,
        .free_bytes = bytes_to_free(upkeep, view),
        .backup_interval = backup_interval(upkeep, view),
        .backup_age = backup_age(upkeep, view),
    };
    return true;
}

void upkeep_defragmented(struct upkeep *upkeep, int64_t clock)
{
    int64_t took = clock - upkeep->defragments_since, step = upkeep->policy.step;
    upkeep->is_defragmenting = false;
    upkeep->defragments_after = clock + RESTS_PER_RUN * (took > step ? took : step);
}

void upkeep_directory_hangs(struct upkeep *upkeep)
{
    upkeep->is_backing_up = true;
    upkeep->backs_up_until = 0;
}

void upkeep_directory_answers(struct upkeep *upkeep, int64_t last_backup)
{
    upkeep->obstacle = NULL;
    upkeep->is_backing_up = false;
    upkeep->last_backup = last_backup;
}

void upkeep_backed_up(struct upkeep *upkeep, int64_t clock, int64_t time)
{
    upkeep->obstacle = NULL;
    upkeep->is_backing_up = false;
    if (time != 0)
        upkeep->last_backup = time;
    else
        upkeep->backs_up_after = clock + BACKUP_RETRY;
}

int64_t upkeep_backup_deadline(const struct upkeep *upkeep)
{
    return upkeep->backs_up_until;
}
