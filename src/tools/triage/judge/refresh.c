#include "tools/triage/judge/refresh.h"

#include "base/duration.h"
#include "base/memory.h"
#include "tools/triage/facts/gather.h"
#include "tools/triage/judge/judge.h"
#include "tools/triage/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EPISODE_KEPT  (3 * MINUTE) /* how long a finding is remembered after it was last seen */
#define EPISODE_SHOWN MINUTE       /* how long an intermittent finding is still shown after it has gone */
enum { EPISODES_MANY = 3 };        /* a finding that has appeared this often is intermittent */

static bool is_same(const struct model_finding *a, const struct model_finding *b)
{
    return strcmp(a->id, b->id) == 0 && a->subject == b->subject;
}

/* Makes a new finding comparable across refreshes. judge() knows no model and no clock, so it names the member by its
 * position in the member list and gives the start as an offset from now. This function replaces them with the member's
 * permanent serial number and a wall-clock time. A finding that the last refresh also had keeps its start time. */
static void resolve_member_and_time(const struct model *model, struct model_finding *finding)
{
    if (finding->member != 0)
        finding->subject = finding->member = model->members[finding->member - 1]->serial;
    finding->since += model->wall;
    for (size_t i = 0; i < model->finding_count; i++)
        if (is_same(finding, &model->findings[i])) finding->since = model->findings[i].since;
}

/* Returns the record of a recurring finding. A new record replaces the one that has been quiet longest. */
static struct model_episode *episode_of(struct model *model, const struct model_finding *finding)
{
    struct model_episode *quietest = model->episodes;
    for (struct model_episode *episode = model->episodes; episode < model->episodes + MODEL_EPISODES_MAX;
         episode++) {
        if (episode->times > 0 && model->wall - episode->last <= EPISODE_KEPT &&
            is_same(&episode->finding, finding))
            return episode;
        if (episode->last < quietest->last) quietest = episode;
    }
    *quietest = (struct model_episode){.first = model->wall};
    return quietest;
}

static void mark_intermittent(struct model_finding *finding, const struct model_episode *episode,
                              int64_t wall)
{
    finding->is_intermittent = true;
    finding->since = episode->first;
    if (finding->evidence_count == MODEL_EVIDENCE_MAX) finding->evidence_count--;
    snprintf(finding->evidence[finding->evidence_count++], sizeof(finding->evidence[0]),
             "it comes and goes: %zu times in %s, last at %s", episode->times,
             units_age(wall - episode->first).text, units_clock(episode->last).text);
}

static void count_episode(struct model *model, struct model_finding *finding)
{
    struct model_episode *episode = episode_of(model, finding);
    episode->times += episode->generation + 1 != model->generation || episode->times == 0;
    episode->generation = model->generation;
    episode->last = model->wall;
    episode->finding = *finding;
    if (episode->times >= EPISODES_MANY) mark_intermittent(finding, episode, model->wall);
}

/* Inserts a currently absent intermittent finding after the warnings. Skips it if a warning has the same member and
 * resource, since one fault can show in several ways: a lossy link looks cut at times. */
static void insert_intermittent(struct model *model, const struct model_episode *episode)
{
    size_t at = 0;
    for (; at < model->finding_count && model->findings[at].severity >= MODEL_WARNING; at++)
        if (model->findings[at].member == episode->finding.member &&
            model->findings[at].resource == episode->finding.resource)
            return;

    struct model_finding *finding = &model->findings[at];
    memmove(finding + 1, finding, (model->finding_count++ - at) * sizeof(*finding));
    *finding = episode->finding;
    finding->severity = MODEL_WARNING;
    /* Clear the fields that apply only while the fault is present. */
    finding->hurts = false;
    finding->command[0] = 0;
    finding->brief = finding->state = NULL;
    snprintf(finding->text, sizeof(finding->text), "now and then, %.*s", MODEL_TEXT - 16,
             episode->finding.text);
    mark_intermittent(finding, episode, model->wall);
    if (model->verdict.health == MODEL_HEALTHY) model->verdict.health = MODEL_DEGRADED;
}

void model_refresh(struct model *model, int64_t now, int64_t wall)
{
    struct judgement *judgement = mem_zalloc(1, sizeof(*judgement));
    model_derive(model, now, wall);
    arena_free(model->facts_arena);
    model->facts_arena = arena_new();
    struct facts *facts = gather_facts(model, model->facts_arena);
    judge(facts, judgement);

    for (size_t i = 0; i < judgement->finding_count; i++) {
        resolve_member_and_time(model, &judgement->findings[i]);
        if (judgement->findings[i].hurts) count_episode(model, &judgement->findings[i]);
    }

    model->facts = facts;
    model->verdict = judgement->verdict;
    model->finding_count = judgement->finding_count;
    memcpy(model->findings, judgement->findings, judgement->finding_count * sizeof(model->findings[0]));
    model->wants_usage = facts_having(facts, F_CONTENTS) != 0;
    model->patience = judgement->is_decided ? 0 : judgement->patience;
    model->is_decided = judgement->is_decided;
    model->broken = judgement->broken;
    memcpy(model->awaited, judgement->awaited, sizeof(model->awaited));

    for (const struct model_episode *episode = model->episodes;
         episode < model->episodes + MODEL_EPISODES_MAX; episode++)
        if (episode->times >= EPISODES_MANY && episode->generation != model->generation &&
            model->wall - episode->last <= EPISODE_SHOWN && model->finding_count < MODEL_FINDINGS_MAX)
            insert_intermittent(model, episode);
    free(judgement);
}
