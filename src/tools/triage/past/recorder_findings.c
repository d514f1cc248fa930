/* recorder_findings: turns the diagnoses of a playback into timed facts. A finding or client symptom
 * that appears in consecutive models becomes one fact with a span. */
#include "tools/triage/past/history_internal.h"

#include "tools/triage/collect/model.h"
#include "tools/triage/judge/phrase.h"

#include <string.h>

enum { RECORDED_MAX = 20000 };

#define MERGE_GAP (5 * SECOND)

struct step {
    struct history *history;
    const struct model *model;
    struct span span;
};

static size_t subject_of(const struct step *step, size_t index)
{
    return index < step->model->member_count
               ? attribution_member(&step->history->writers, step->model->members[index]->id)
               : FACTS_CLUSTER;
}

/* Copies the texts and numbers of a fact and its finding into `timed`. `finding` is NULL for a symptom. */
static void describe(const struct step *step, const struct fact *fact, const struct model_finding *finding,
                     struct timed_fact *timed)
{
    struct arena *arena = step->history->arena;
    char sentence[MODEL_TEXT * 2];
    phrase_write_fact(sentence, sizeof(sentence), step->model->facts, fact);
    bool tells_age = fact_type(fact->kind)->unit == UNIT_AGE; /* "5s ago" would mislead in a timeline */
    timed->evidence =
        arena_strdup(arena, finding == NULL || (sentence[0] != 0 && !tells_age) ? sentence : finding->text);
    timed->fact.text = arena_strdup(arena, fact->text);
    timed->fact.value = fact->value;
    timed->names_client = fact->client.name[0] != 0;
    timed->fact.others = 0;
    EACH_BIT (member, fact->others) timed->fact.others |= facts_bit(subject_of(step, member));
    if (finding == NULL) return;

    timed->row = finding->row;
    timed->fact.sign = finding->sign;
    timed->title = arena_strdup(arena, finding->text);
    timed->cause = arena_strdup(arena, finding->cause);
    timed->advice = arena_printf(arena, "%s\n%s", finding->advice, finding->more);
}

static void record(const struct step *step, const struct fact *fact, const struct model_finding *finding)
{
    struct history *history = step->history;
    bool falls = (fact_type(fact->kind)->traits & FALLS) != 0;
    bool has_come_true = (falls && fact->degree > 0) || (finding != NULL && finding->hurts);
    int degree = fact_standing(fact->kind) == STANDING_FORECAST && !has_come_true ? -1 : 0;
    /* keep a mere forecast only if it names the client */
    if (degree < 0 && fact->client.name[0] == 0) return;

    size_t subject = subject_of(step, fact->subject), count = history->facts.count;
    for (size_t i = 0; i < history->ongoing_count; i++) {
        struct timed_fact *timed = &history->facts.items[history->ongoing[i]];
        if (timed->fact.kind != fact->kind || timed->fact.subject != subject || timed->fact.degree != degree)
            continue;
        /* a different length means a separate freeze */
        if (fact->kind == F_STOOD_STILL && fact->value != timed->fact.value) continue;
        timed->span.end = step->span.end;
        bool is_surer =
            finding != NULL && (timed->row == NULL || (timed->row->is_guess && !finding->is_guess));
        bool names_client = fact->client.name[0] != 0;
        bool is_worse = falls ? 1.5 * fact->value < timed->fact.value : fact->value > 1.5 * timed->fact.value;
        bool is_better = names_client != timed->names_client ? names_client : is_worse;
        if (is_surer || is_better) describe(step, fact, finding, timed);
        return;
    }
    if (count >= RECORDED_MAX) return;

    struct timed_fact timed = {.span = step->span,
                               .fact = {.kind = fact->kind, .subject = subject, .degree = degree}};
    timed.span.begin =
        min_int64(timed.span.begin, step->span.end - min_int64((int64_t)(fact->age * 1e9), 10 * SECOND));
    describe(step, fact, finding, &timed);
    ARRAY_ADD(history->facts.items, history->facts.count, timed);
    ARRAY_ADD(history->ongoing, history->ongoing_count, count);
    if (count + 1 == RECORDED_MAX)
        history_add_note(history,
                         "the recorders' later findings; choose a shorter span with --since and --until");
}

static void record_all(const struct step *step, enum fact_kind kind, const struct model_finding *finding)
{
    const struct model *model = step->model;
    for (size_t i = 0; i < FACTS_SUBJECTS; i++) {
        const struct fact *fact = facts_own(model->facts, i, kind);
        bool is_meant = finding == NULL || finding->member == 0 ||
                        (i < model->member_count && model->members[i]->serial == finding->member);
        if (fact != NULL && is_meant) record(step, fact, finding);
    }
}

void history_add_model(struct history *history, const struct model *model, int64_t step_length)
{
    const struct step step = {history, model, {model->wall - step_length, model->wall}};
    history_close(history);
    if (model->facts == NULL || model->wall < 0 || model->wall > history->wanted.end + HISTORY_LEAD_IN)
        return;

    history->has_models = true;
    size_t kept = 0;
    for (size_t i = 0; i < history->ongoing_count; i++)
        if (history->facts.items[history->ongoing[i]].span.end >= step.span.begin - MERGE_GAP)
            history->ongoing[kept++] = history->ongoing[i];
    history->ongoing_count = kept;

    EACH_OF (finding, model->findings, model->finding_count) {
        enum fact_kind lead = finding->row->needs[0];
        bool matters = finding->severity > MODEL_NOTE || fact_standing(lead) == STANDING_FORECAST;
        if (matters && (LAYERS_OF_EVENTS >> fact_type(lead)->layer & 1) == 0)
            record_all(&step, lead, finding);
    }
    record_all(&step, F_STOOD_STILL, NULL);
    record_all(&step, F_FAILING, NULL);
    record_all(&step, F_SLOW, NULL);
}
