#include "triage/silent.h"

#include "triage/error_signs.h"
#include "triage/failure.h"
#include "triage/units.h"

#include <string.h>

bool silent_is_asked(const struct model_member *member)
{
    return member->status.asked && !member->is_foreign;
}

void silent_show(struct model_finding *finding, const struct model_member *member)
{
    const char *why = error_sign_words(member);
    if (member->listed && member->endpoint[0] == 0)
        why = member->name[0] == 0 ? "it was added and has never started to serve"
                                   : "it has never joined the others";
    if (member->down_since == 0)
        triage_show(finding, "%s: %s", LABEL(member), why);
    else
        triage_show(finding, "%s: %.90s, since %s", LABEL(member), why, units_clock(member->down_since).text);
    if (member->trouble == MODEL_OTHER_TROUBLE && strstr(member->metrics.why, FAILURE_HTTP_STATUS) != NULL)
        triage_show(finding, "%s: /metrics gives %s", LABEL(member), member->metrics.why);
}

bool silent_say_cause(struct model_finding *finding, const struct model_member *member)
{
    const struct error_sign *sign = error_sign_of(member);
    if (sign->text == NULL) return false;
    SAY(finding, brief, "%s", sign->brief);
    SAY(finding, cause, "%s", sign->cause != NULL ? sign->cause : error_sign_words(member));
    SAY(finding, advice, "%s", sign->advice);
    return true;
}

uint64_t silent_members(const struct triage *triage, enum model_trouble trouble)
{
    uint64_t found = 0;
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (triage_is_explained(triage, i) || member->is_up || member->trouble != trouble) continue;
        found |= UINT64_C(1) << i;
    }
    return found;
}

void silent_name_all(const struct triage *triage, uint64_t which, struct triage_names *names)
{
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((which >> i & 1) != 0) triage_name(names, triage->model->members[i]);
}

void silent_show_all(const struct triage *triage, uint64_t which, struct model_finding *finding)
{
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((which >> i & 1) != 0) silent_show(finding, triage->model->members[i]);
}

uint64_t silent_take_alike(const struct model *model, uint64_t *which)
{
    const struct error_sign *first = error_sign_of(model->members[__builtin_ctzll(*which)]);
    uint64_t alike = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if ((*which >> i & 1) != 0 && error_sign_of(model->members[i]) == first) alike |= UINT64_C(1) << i;
    *which &= ~alike;
    return alike;
}

struct model_finding *silent_report_alike(struct triage *triage, uint64_t alike)
{
    const struct model_member *first = triage->model->members[__builtin_ctzll(alike)];
    struct triage_names names = {.count = 0};
    silent_name_all(triage, alike, &names);
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, first->serial, "%s: %s", error_sign_of(first)->text, names.text);
    if (names.count > 1) finding->member = 0;
    silent_show_all(triage, alike, finding);
    silent_say_cause(finding, first);
    SAY(finding, check, "the member answers");
    triage->explained |= alike;
    return finding;
}
