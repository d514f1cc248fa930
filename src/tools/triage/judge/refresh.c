#include "tools/triage/judge/refresh.h"

#include "base/duration.h"
#include "base/memory.h"
#include "tools/triage/each.h"
#include "tools/triage/facts/gather.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/judge.h"
#include "tools/triage/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EPISODE_KEPT (3 * MINUTE) /* how long a finding is remembered after it was last seen */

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
    EACH_OF (episode, model->episodes, MODEL_EPISODES_MAX) {
        if (episode->times > 0 && model->wall - episode->last <= EPISODE_KEPT &&
            is_same(&episode->finding, finding))
            return episode;
        if (episode->last < quietest->last) quietest = episode;
    }
    *quietest = (struct model_episode){.first = model->wall};
    return quietest;
}

static void count_episode(struct model *model, const struct model_finding *finding)
{
    struct model_episode *episode = episode_of(model, finding);
    bool is_back = episode->generation + 1 != model->generation || episode->times == 0;
    episode->times += is_back;
    recurrence_add(&episode->seen, (double)(is_back ? model->wall : episode->last) / 1e9,
                   (double)model->wall / 1e9);
    episode->generation = model->generation;
    episode->last = model->wall;
    episode->finding = *finding;
}

static enum layer layer_of(const struct model_finding *finding)
{
    return fact_type(finding->row->needs[0])->layer;
}

/* Whether the remembered, intermittent `cause` ranks above the current `finding`. It does if `finding` is a
 * note, or a guess about a symptom that `cause` explains. */
static bool goes_before(const struct model_finding *cause, const struct model_finding *finding)
{
    if (finding->severity == MODEL_NOTE) return true;
    bool is_guess_at_symptom =
        finding->severity == MODEL_WARNING && finding->is_guess && layer_of(finding) >= LAYER_BUSY;
    return is_guess_at_symptom && !cause->is_guess && catalogue_explains(cause->row, layer_of(finding));
}

/* Returns the model's finding for an episode, and inserts it if the fault is absent at the moment. Returns
 * NULL instead if another warning about that member explains it or concerns the same resource, since one
 * fault can show in several ways: a lossy link looks cut at times. */
static struct model_finding *finding_of(struct model *model, const struct model_episode *episode)
{
    struct model_finding *finding = model->findings, *end = finding + model->finding_count;
    for (struct model_finding *present = finding; present < end; present++)
        if (is_same(present, &episode->finding)) return present;
    for (; finding < end && !goes_before(&episode->finding, finding); finding++)
        if (finding->member == episode->finding.member &&
            (finding->resource == episode->finding.resource ||
             catalogue_explains(finding->row, layer_of(&episode->finding))))
            return NULL;
    if (model->finding_count == MODEL_FINDINGS_MAX) return NULL;

    model->finding_count++;
    memmove(finding + 1, finding, (size_t)(end - finding) * sizeof(*finding));
    *finding = episode->finding;
    finding->severity = MODEL_WARNING;
    /* Clear the fields that apply only while the fault is present. */
    finding->hurts = false;
    finding->command[0] = 0;
    finding->brief = finding->state = NULL;
    snprintf(finding->text, sizeof(finding->text), "now and then, %.*s", MODEL_TEXT - 16,
             episode->finding.text);
    if (model_sees_no_fault(&model->verdict)) {
        model->verdict.health = MODEL_DEGRADED;
        model->verdict.lacks_only_vitals = false;
        model->verdict.why = "";
    }
    return finding;
}

static void show_if_intermittent(struct model *model, const struct model_episode *episode)
{
    double lasts = recurrence_lasts(&episode->seen, (double)model->wall / 1e9);
    struct model_finding *finding =
        episode->times >= RECURRENCE_TIMES && lasts > 0 ? finding_of(model, episode) : NULL;
    if (finding == NULL || finding->is_intermittent) return;

    finding->is_intermittent = true;
    finding->since = episode->first;
    if (finding->evidence_count == MODEL_EVIDENCE_MAX) finding->evidence_count--;
    snprintf(finding->evidence[finding->evidence_count++], sizeof(finding->evidence[0]),
             "it comes and goes: %zu times in %s, last at %s", episode->times,
             units_age(model->wall - episode->first).text, units_clock(episode->last).text);
}

void model_recall(struct model *model, const struct model_episode *episode)
{
    /* Ignore guesses, and findings such as restarts and elections. The members' reports count those exactly,
     * and tell the planned ones from the others. */
    if ((LAYERS_OF_EVENTS >> layer_of(&episode->finding) & 1) != 0 || episode->finding.is_guess) return;
    struct model_episode *own = episode_of(model, &episode->finding);
    *own = *episode;
    own->generation = 0;
    show_if_intermittent(model, own);
}

void model_refresh(struct model *model, int64_t now, int64_t wall)
{
    struct judgement *judgement = mem_zalloc(1, sizeof(*judgement));
    model_derive(model, now, wall);
    arena_free(model->facts_arena);
    model->facts_arena = arena_new();
    struct facts *facts = gather_facts(model, model->facts_arena);
    judge(facts, judgement);

    EACH_OF (finding, judgement->findings, judgement->finding_count) {
        resolve_member_and_time(model, finding);
        if (finding->hurts) count_episode(model, finding);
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

    for (size_t i = 0; i < MODEL_EPISODES_MAX; i++) show_if_intermittent(model, &model->episodes[i]);
    free(judgement);
}
