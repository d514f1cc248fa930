#include "cluster/schedule.h"

#include <string.h>

enum schedule_heard schedule_hear(struct schedule_member *member, const struct schedule_question *question)
{
    if (question->term < member->term) return SCHEDULE_OBSOLETE;
    if (question->term == member->term && question->round < member->round) return SCHEDULE_OBSOLETE;
    if (question->term == member->term && question->round == member->round) return SCHEDULE_AGAIN;
    member->term = question->term;
    member->round = question->round;
    return SCHEDULE_NEWEST;
}

/* Returns for how many steps the member had not answered, not counting the latest step. */
static unsigned silent_before(const struct schedule_leader *leader, uint64_t member_id)
{
    for (size_t i = 0; i < leader->silent_count; i++)
        if (leader->silent[i].member_id == member_id) return leader->silent[i].steps;
    return 0;
}

static void count_silence(struct schedule_leader *leader, const struct schedule_answer *answers, size_t count)
{
    struct schedule_silence silent[CLUSTER_MEMBERS_MAX];
    size_t silent_count = 0;
    for (size_t i = 0; i < count && silent_count < CLUSTER_MEMBERS_MAX; i++)
        if (answers[i].reply == SCHEDULE_SILENT)
            silent[silent_count++] =
                (struct schedule_silence){answers[i].member_id,
                                          silent_before(leader, answers[i].member_id) + 1};
    memcpy(leader->silent, silent, silent_count * sizeof(silent[0]));
    leader->silent_count = silent_count;
}

/* Prefers followers to the leader, and then the member that would free the most space. */
static uint64_t choose_defragment(const struct schedule_leader *leader, uint64_t leader_id,
                                  const struct schedule_answer *answers, size_t count)
{
    const struct schedule_answer *best = NULL;
    if (leader->silent_count > 0) return 0;
    for (size_t i = 0; i < count; i++) {
        const struct schedule_answer *answer = &answers[i];
        if (answer->is_defragmenting) return 0;
        if (answer->reply != SCHEDULE_ANSWERED || answer->free_bytes == 0) continue;
        bool leads = answer->member_id == leader_id;
        if (best == NULL || best->member_id == leader_id || (!leads && answer->free_bytes > best->free_bytes))
            best = answer;
    }
    return best == NULL ? 0 : best->member_id;
}

static bool has_backup(const struct schedule_answer *answer)
{
    return answer->reply == SCHEDULE_ANSWERED && answer->backup_age >= 0;
}

/* Whether the member of `answer` should make the next backup instead of that of `best`. The member that made
 * the last one continues, so that backups stay in one place. Otherwise followers are preferred. */
static bool is_better_backup_member(const struct schedule_answer *answer, const struct schedule_answer *best,
                                    uint64_t leader_id)
{
    if (best == NULL) return true;
    if (has_backup(answer) != has_backup(best)) return has_backup(answer);
    if (has_backup(answer) && answer->backup_age != best->backup_age)
        return answer->backup_age < best->backup_age;
    return best->member_id == leader_id;
}

static uint64_t choose_backup(const struct schedule_leader *leader, uint64_t leader_id,
                              const struct schedule_answer *answers, size_t count)
{
    const struct schedule_answer *best = NULL;
    int64_t youngest = INT64_MAX;
    for (size_t i = 0; i < leader->silent_count; i++)
        if (leader->silent[i].steps < SCHEDULE_PATIENCE) return 0;
    for (size_t i = 0; i < count; i++) {
        if (answers[i].is_backing_up) return 0;
        if (has_backup(&answers[i]) && answers[i].backup_age < youngest) youngest = answers[i].backup_age;
    }
    for (size_t i = 0; i < count; i++) {
        const struct schedule_answer *answer = &answers[i];
        bool is_due = answer->backup_interval > 0 && youngest >= answer->backup_interval;
        if (answer->reply == SCHEDULE_ANSWERED && is_due && is_better_backup_member(answer, best, leader_id))
            best = answer;
    }
    return best == NULL ? 0 : best->member_id;
}

struct schedule_question schedule_ask(struct schedule_leader *leader, uint64_t term)
{
    if (leader->term != term) *leader = (struct schedule_leader){.term = term};
    return (struct schedule_question){.term = term, .round = ++leader->round};
}

bool schedule_choose(struct schedule_leader *leader, uint64_t leader_id,
                     const struct schedule_answer *answers, size_t count, struct schedule_question *question)
{
    count_silence(leader, answers, count);
    *question = (struct schedule_question){
        .term = leader->term,
        .defragment = choose_defragment(leader, leader_id, answers, count),
        .backup = choose_backup(leader, leader_id, answers, count),
    };
    if (question->defragment == 0 && question->backup == 0) return false;
    question->round = ++leader->round;
    return true;
}
