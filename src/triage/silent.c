#include "triage/silent.h"

#include "triage/error_signs.h"
#include "triage/failure.h"
#include "triage/links.h"
#include "triage/listening.h"
#include "triage/units.h"

#include <string.h>

#define REPORT_LATE 1500 /* ms; members tell each other every second */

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
    const struct triage_names names = triage_names_of(triage->model, alike);
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, first->serial, "%s: %s", error_sign_of(first)->text, names.text);
    if (names.count > 1) finding->member = 0;
    silent_show_all(triage, alike, finding);
    silent_say_cause(finding, first);
    SAY(finding, check, "the member answers");
    triage->explained |= alike;
    return finding;
}

bool silent_runs(const struct model *model, const struct model_member *member)
{
    bool is_reached = false;
    for (size_t i = 0; i < model->member_count; i++)
        is_reached |= model_member_is_witness(model->members[i]) &&
                      link_carries(link_of(model, model->members[i], member).state);
    if (member->last_report == NULL)
        return is_reached && member->is_connected && member->trouble != MODEL_HANGS;
    return is_reached && member->report != NULL && member->report->age < REPORT_LATE &&
           !member->report->is_stopping;
}

bool silent_is_balanced(const struct model *model, const struct model_member *member)
{
    bool is_shared = false, leads_to_one = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (member->client_url[0] == 0 || strcmp(other->client_url, member->client_url) != 0) continue;
        is_shared |= other != member;
        leads_to_one |= other->advertised.good && model_member_by_id(model, other->advertised_id) != NULL;
    }
    return is_shared && leads_to_one;
}

uint64_t silent_hidden_members(const struct model *model)
{
    uint64_t hidden = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->listed && !member->is_up && !member->from_user && silent_is_balanced(model, member))
            hidden |= UINT64_C(1) << i;
    }
    return hidden;
}

const char *silent_peer_error(const struct model *model, const struct model_member *member)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const char *error = link_of(model, model->members[i], member).error;
        if (model_member_is_witness(model->members[i]) && error[0] != 0) return error;
    }
    return "";
}

enum model_answer silent_host_is_silent(const struct model *model, const struct model_member *member)
{
    enum model_answer answer = MODEL_NOT_KNOWN;
    for (size_t i = 0; i < model->member_count && answer != MODEL_YES; i++) {
        enum model_answer told = link_of(model, model->members[i], member).host_is_silent;
        if (model_member_is_witness(model->members[i]) && told != MODEL_NOT_KNOWN) answer = told;
    }
    return answer;
}

void silent_claim_endpoint(struct triage *triage, struct model_finding *finding)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *row = model->members[i];
        if (row->listed || row->is_up || !silent_is_asked(row) || triage_is_explained(triage, i)) continue;
        triage_show(finding, "%s may be its address: %s", row->endpoint, error_sign_words(row));
        if (strcmp(finding->id, "local-member") != 0) triage_tell_local(triage, i);
        triage_explain(triage, i);
        return;
    }
}

void silent_compare_listeners(struct model_finding *finding, const struct model_member *member,
                              const char *url, enum model_trouble trouble)
{
    const char *listeners = member->report == NULL ? "" : member->report->listen_client_urls;
    enum model_answer listens = listening_at(listeners, url);
    if (listeners[0] != 0) triage_show(finding, "its --listen-client-urls are %s", listeners);
    if (listens == MODEL_YES) {
        finding->resource = RESOURCE(LINK);
        finding->is_guess = true;
        SAY(finding, cause,
            "it listens on that port, so a firewall or the network stops the connections from here, or the "
            "address leads to another host");
        SAY(finding, advice,
            "run endpoint health on its own host; if it answers there, look at the firewalls and routes "
            "between here and it");
    } else if (listens == MODEL_NO && trouble == MODEL_REFUSED) {
        finding->resource = RESOURCE(SETTINGS);
        SAY(finding, cause, "it does not listen at %s, but at %s", url, listeners);
        SAY(finding, advice,
            "restart it with --listen-client-urls and --advertise-client-urls that fit each other and the "
            "clients' endpoints; or mend whatever should forward that address to it");
    }
}
