/* symptoms: the last step of a diagnosis. Each member whose clients suffer is given to the first finding that can
 * explain it. What is left is a finding by itself, with the candidates and with the metrics that stand out. */
#include "base/duration.h"
#include "triage/links.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <math.h>
#include <string.h>

#define AFTER_ELECTION (15 * SECOND) /* in which the fault of any member may have reached all clients */

enum { OUTLIERS = 3, SYMPTOMS_SHOWN = 2 };

bool triage_has_symptoms(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->experience.is_bad) return true;
    return false;
}

static void describe(char *out, size_t size, const struct model_member *member)
{
    struct buf text = {0};
    experience_describe(&text, &member->experience, LABEL(member));
    triage_write(out, size, "%s", buf_string(&text));
    buf_deinit(&text);
}

/* The members whose clients suffer, as a bit mask. */
static uint64_t sufferers(const struct model *model)
{
    uint64_t found = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->experience.is_bad && !model->members[i]->is_foreign) found |= UINT64_C(1) << i;
    return found;
}

/* ---- Symptoms with a cause ---- */

static bool is_blamed(const struct triage *triage, const struct model_member *member)
{
    for (const struct model_finding *found = triage->found; found < triage->found + triage->count; found++)
        if (found->member == member->serial && found->can_explain && found->resource != RESOURCE(CLIENTS))
            return true;
    return false;
}

/* A follower's fault stays with its own clients, as long as the others make a quorum. */
static bool reaches_all_clients(const struct triage *triage, const struct model_member *culprit)
{
    const struct model *model = triage->model;
    bool is_elected = model->leader_since_is_known && model->wall - model->leader_since < AFTER_ELECTION;
    size_t faulty = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        faulty += !member->is_learner && (triage_is_explained(triage, i) || is_blamed(triage, member));
        is_elected |= member->has_metrics && member->scrape_count > 1 &&
                      model_scrape(member, 0)->leader_changes >
                          model_scrape(member, member->scrape_count - 1)->leader_changes;
    }
    return culprit == NULL || culprit->id == model->leader || model->leader == 0 || is_elected ||
           2 * faulty >= model->voters;
}

/* The order in which findings get a symptom. A member that is down makes nothing slow by itself. */
enum pass { OWN, OF_RUNNING, OF_ANY, PASSES };

static bool explains(const struct triage *triage, const struct model_finding *finding,
                     const struct model_member *member, enum pass pass)
{
    const struct model_member *culprit = model_member_by_serial(triage->model, finding->member);
    if (!finding->can_explain || (finding->only_refuses && experience_has_waits(&member->experience)))
        return false;
    if (culprit == member) return true;
    if (pass == OWN ||
        (pass == OF_RUNNING && culprit != NULL && !culprit->is_up && !member->experience.cannot_read))
        return false;
    bool is_link = culprit != NULL && finding->resource == RESOURCE(LINK) &&
                   link_of(triage->model, member, culprit).state > LINK_WHOLE && culprit->is_up;
    return is_link || reaches_all_clients(triage, culprit);
}

/* Shown first, since it is what the reader has come for. */
static void give_symptom(const struct model *model, struct model_finding *finding,
                         const struct model_member *member, size_t shown)
{
    enum model_severity least = model->verdict.writes == MODEL_NO ? MODEL_ALERT : MODEL_WARNING;
    if (finding->severity < least) finding->severity = least;
    finding->explains_symptoms = true;
    if (shown >= SYMPTOMS_SHOWN) return;
    if (finding->evidence_count < MODEL_EVIDENCE_MAX) finding->evidence_count++;
    memmove(finding->evidence[shown + 1], finding->evidence[shown],
            (MODEL_EVIDENCE_MAX - 1 - shown) * sizeof(finding->evidence[0]));
    describe(finding->evidence[shown], MODEL_TEXT, member);
}

/* Returns those that no finding explains. */
static uint64_t give_symptoms(struct triage *triage, uint64_t left)
{
    const struct model *model = triage->model;
    size_t shown[MODEL_FINDINGS_MAX] = {0};
    for (enum pass pass = OWN; pass < PASSES; pass++)
        for (size_t k = 0; k < triage->count; k++)
            for (size_t i = 0; i < model->member_count; i++) {
                if ((left >> i & 1) == 0 || !explains(triage, &triage->found[k], model->members[i], pass))
                    continue;
                give_symptom(model, &triage->found[k], model->members[i], shown[k]++);
                left &= ~(UINT64_C(1) << i);
            }
    return left;
}

/* ---- Symptoms without a cause ---- */

/* A status needs no other member and no disk. The slowest of the last ones may be an accident. */
static double local_time(const struct model_member *member)
{
    double slowest = NAN, second = NAN;
    for (size_t age = 0; age < 6; age++) {
        double time = ring_at(&member->round_trip_history, age);
        if (isnan(time)) continue;
        second = isnan(slowest) ? NAN : fmax(second, fmin(slowest, time));
        slowest = fmax(slowest, time);
    }
    return !member->is_up ? INFINITY : isnan(second) ? slowest : second;
}

/* Every call passes the leader, so it is the suspect if clients suffer everywhere. */
static const struct model_member *find_suspect(const struct model *model, uint64_t left)
{
    const struct model_member *leader = model_member_by_id(model, model->leader), *worst = NULL;
    size_t count = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((left >> i & 1) == 0) continue;
        count++;
        if (worst == NULL || member->experience.reads_failed > worst->experience.reads_failed ||
            (member->experience.reads_failed == worst->experience.reads_failed &&
             member->experience.read_worst > worst->experience.read_worst))
            worst = member;
    }
    bool is_apart =
        leader != NULL && worst != NULL && worst->experience.cannot_read && !leader->experience.cannot_read;
    return leader != NULL && count > 1 && 2 * count > model->voters && !is_apart ? leader : worst;
}

static void show_outliers(struct model_finding *finding, const struct model_member *member,
                          const struct series_levels *const *usual, size_t usual_count, const char *where,
                          size_t wanted)
{
    struct series_outlier outliers[OUTLIERS];
    size_t count =
        member->has_metrics ? series_outliers(&member->levels.now, usual, usual_count, outliers, wanted) : 0;
    for (size_t i = 0; i < count; i++)
        triage_show(finding, "%s is %.3g%s at %s, %.3g%s %s", outliers[i].name, outliers[i].level,
                    outliers[i].unit, LABEL(member), outliers[i].usual, outliers[i].unit, where);
}

static void show_differences(const struct model *model, struct model_finding *finding,
                             const struct model_member *suspect)
{
    const struct series_levels *others[MODEL_MEMBERS_MAX], *earlier = &suspect->levels.earlier;
    size_t count = 0;
    triage_quote_log(model, finding);
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i] != suspect && model->members[i]->has_metrics && !model->members[i]->is_foreign)
            others[count++] = &model->members[i]->levels.now;
    show_outliers(finding, suspect, others, count, "elsewhere", OUTLIERS);
    show_outliers(finding, suspect, &earlier, 1, "a minute ago", OUTLIERS - 1);
}

/* Leaves out what the member's own report rules out. */
static void list_candidates(const struct model *model, struct model_finding *finding,
                            const struct model_member *suspect)
{
    const struct model_label name = model_member_label(suspect);
    const char *role = suspect->id == model->leader ? "the leader " : "";
    const struct experience *experience = &suspect->experience;
    /* A status that is a little slow does not account for reads that take far longer. */
    if (experience->reads_failed > 0 && experience->read_worst < EXPERIENCE_SLOW) {
        triage_say_error(
            finding, experience->read_error,
            "the member refuses the reads at once; a proxy or firewall before it does, or ends connections");
        SAY(finding, advice,
            "search the log of %s for these words; if it lacks them, look at what lies between here and it",
            name.text);
    } else if (local_time(suspect) > fmax(EXPERIENCE_SLOW, suspect->experience.read_typical / 4)) {
        SAY(finding, cause,
            "even the status of %s%s is slow, which needs no other member: %sa request that keeps it busy, "
            "something that holds its process up (a tracer, a blocked log), or the network between here and "
            "it",
            role, name.text, suspect->report == NULL ? "too little CPU or memory, a defragmentation, " : "");
        SAY(finding, advice,
            "run endpoint health on the host of %s: if it is quick there, it is the network. Otherwise top "
            "shows whether etcd is busy or kept waiting, and its log names slow requests",
            name.text);
    } else if (!experience_has_waits(experience)) {
        triage_say_error(finding, "the member answers our reads quickly",
                         "clients that give up or hang up early, a few expensive requests or logins, a proxy "
                         "that ends calls");
        SAY(finding, advice,
            "compare the clients' timeouts with the times that calls take at %s. A write that has timed out "
            "may still be applied",
            name.text);
    } else if (!suspect->experience.reads_are_bad) {
        SAY(finding, cause,
            "reads are quick, and writes differ from them by the disks: slow syncs on the leader or on most "
            "members, large writes, or clients that give up early");
        SAY(finding, advice,
            "run iostat -x 1 on the members' hosts; their logs name slow requests and syncs");
    } else {
        SAY(finding, cause,
            "the status of %s%s is quicker than its reads, which wait for the others and for its log; "
            "candidates: the network between members, its disk, entries that take long to apply",
            role, name.text);
        SAY(finding, advice,
            "on the host of %s, ping the other members, and run iostat -x 1; its log names slow requests",
            name.text);
    }
}

void rule_unexplained(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t left = give_symptoms(triage, sufferers(model));
    if (left == 0) return;
    const struct model_member *suspect = find_suspect(model, left);
    char symptom[MODEL_TEXT];
    struct model_finding *finding =
        triage_add(triage, model->verdict.writes == MODEL_NO ? MODEL_ALERT : MODEL_WARNING, suspect->serial,
                   "%s", "");
    finding->explains_symptoms = true;
    if (suspect->experience.is_bad)
        describe(symptom, sizeof(symptom), suspect);
    else
        triage_write(symptom, sizeof(symptom), "clients suffer at the followers of %s", LABEL(suspect));
    SAY(finding, text, "%s; cause not identified", symptom);
    for (size_t i = 0; i < model->member_count && finding->evidence_count < SYMPTOMS_SHOWN; i++) {
        if ((left >> i & 1) == 0 || model->members[i] == suspect) continue;
        describe(symptom, sizeof(symptom), model->members[i]);
        triage_show(finding, "%s", symptom);
    }
    if (suspect->experience.reads_failed > 0)
        triage_show(finding, "the last error: %s", suspect->experience.read_error);
    show_differences(model, finding, suspect);
    list_candidates(model, finding, suspect);
    if (suspect->is_up && suspect->report != NULL && suspect->report->n_slow_calls > 0)
        triage_command(triage, finding, "slowlog");
    else
        triage_command_to(finding, suspect, "endpoint health");
    SAY(finding, check, "calls succeed, and take less than %s", units_seconds(EXPERIENCE_SLOW).text);
    if (suspect->experience.calls_fail && !experience_has_waits(&suspect->experience))
        triage_blame(triage, finding, MEASURE_ERRORS);
}
