#include "tools/playback/recall.h"

#include "base/duration.h"
#include "base/memory.h"
#include "net/loop.h"
#include "tools/playback/fetch.h"
#include "tools/playback/playback.h"
#include "tools/triage/judge/examine.h"
#include "tools/triage/judge/refresh.h"

#include <stdlib.h>

#define LOOK_BACK                                                                                            \
    (8 * MINUTE) /* covers three occurrences of a fault at the longest interval that counts (recurrence.h) */
#define TIME_BUDGET SECOND

struct recall {
    const struct model *live;
    int64_t deadline;
    bool missed_deadline;
    struct model_episode episodes[MODEL_EPISODES_MAX]; /* member serials in these refer to `live` */
};

static bool copy_episodes(void *context, const struct model *past, int64_t step)
{
    struct recall *recall = context;
    (void)step;
    for (size_t i = 0; i < MODEL_EPISODES_MAX; i++) {
        if (past->episodes[i].times == 0 || past->episodes[i].generation != past->generation) continue;
        struct model_episode *episode = &recall->episodes[i];
        *episode = past->episodes[i];
        if (episode->finding.member == 0) continue;

        const struct model_member *then = model_member_by_serial(past, episode->finding.member);
        const struct model_member *now = then == NULL ? NULL : model_member_by_id(recall->live, then->id);
        if (now == NULL)
            episode->times = 0;
        else
            episode->finding.subject = episode->finding.member = now->serial;
    }
    recall->missed_deadline = clock_monotonic() >= recall->deadline;
    return !recall->missed_deadline;
}

bool recall_findings(struct recorder_data *recorders, struct model *model, int64_t deadline)
{
    struct recall *recall = mem_zalloc(1, sizeof(*recall));
    recall->live = model;
    recall->deadline = deadline;
    playback_run(recorders, (struct span){model->wall - LOOK_BACK, model->wall}, &model->intent,
                 copy_episodes, recall);
    for (size_t i = 0; i < MODEL_EPISODES_MAX; i++)
        if (recall->episodes[i].times >= RECURRENCE_TIMES) model_recall(model, &recall->episodes[i]);

    bool is_whole = !recall->missed_deadline;
    free(recall);
    return is_whole;
}

void recall_examined(struct examination *examination)
{
    struct model *model = examine_model(examination);
    struct recorder_data *recorders = recorder_data_new();
    int64_t timeout = model->intent.command_timeout, begun = clock_monotonic();
    int64_t budget = (timeout > 0 && timeout < TIME_BUDGET ? timeout : TIME_BUDGET) + model->own_delay;

    bool is_whole = flight_fetch_examined(recorders, examination, model->wall - LOOK_BACK, begun + budget / 2,
                                          &(struct flight_fetch_handler){0});
    if (!recall_findings(recorders, model, begun + budget) || !is_whole)
        model->past_limit =
            "a part of the past, since the flight recorders took too long to read; --since 1h waits for them";
    recorder_data_free(recorders);
}
