/* Rules about endpoints that are no member's, and client URLs that do not lead to their member. */
#include "triage/error_signs.h"
#include "triage/listening.h"
#include "triage/silent.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

/* The silent endpoints from the command line that are no member's, as a bit mask. */
static uint64_t dead_endpoints(const struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t dead = 0, hidden = silent_hidden_members(model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((hidden >> i & 1) != 0 && !member->is_connected) return 0; /* it may be that one's */
        if (!member->listed && !member->is_up && silent_is_asked(member) && !triage_is_explained(triage, i))
            dead |= UINT64_C(1) << i;
    }
    return dead;
}

/* Our members tell of a forced start. Otherwise its sign is one voter where the user expects several. */
void rule_left_out(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *forced = NULL, *voter = NULL;
    uint64_t dead = dead_endpoints(triage);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (triage_setting(member, "force-new-cluster") != NULL) forced = member;
        if (member->listed && !member->is_learner) voter = member;
    }
    if (dead == 0 ||
        (forced == NULL && (voter == NULL || model->voters > 1 || __builtin_popcountll(dead) < 2)))
        return;
    const struct triage_names names = triage_names_of(triage->model, dead);
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, (forced != NULL ? forced : voter)->serial,
                   forced != NULL
                       ? "%s was started with --force-new-cluster, which has left out all other members"
                       : "%s is the only member: the other endpoints were left out, or never belonged to it",
                   LABEL(forced != NULL ? forced : voter));
    triage_show(finding, "not in the member list: %s", names.text);
    silent_show_all(triage, dead, finding);
    SAY(finding, cause, "%s",
        forced != NULL
            ? "a forced start removes the other members; they exit as soon as they reach it"
            : "a start with --force-new-cluster, a restore or member remove; or the endpoints are mistyped");
    SAY(finding, advice,
        "keep the old data directories, which may have newer writes. Take --force-new-cluster out of its "
        "configuration; then add the others again with member add, one at a time, each with an empty "
        "directory (operator.md)");
    triage_command(triage, finding, "member list -w table");
    SAY(finding, check, "member list shows all members");
    triage->explained |= dead;
}

/* A member may be given under another address than it advertises, such as localhost. So while one is silent that
 * has no endpoint of the user's, a dead endpoint is evidence in the finding about it. Returns whether that is so. */
static bool give_to_silent(struct triage *triage, const struct model_member *row, size_t *next)
{
    while (*next < triage->count && !row->has_id) {
        struct model_finding *found = &triage->found[(*next)++];
        const struct model_member *member = model_member_by_serial(triage->model, found->member);
        if (member == NULL || member->is_up || !member->listed || member->from_user || member->is_connected ||
            !found->can_explain)
            continue;
        triage_show(found, "%s may be its address: %s", row->endpoint, error_sign_words(row));
        return true;
    }
    return false;
}

/* A removed member calls the others once more, which refuse it and log its address. */
static void blame_removal(const struct model *model, struct model_finding *finding,
                          const struct model_member *row)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const char *refusal =
            triage_logged(model->members[i], "refused a request from a remote peer", INFINITY);
        char caller[MODEL_TEXT];
        if (refusal == NULL || strstr(refusal, "removed member") == NULL) continue;
        triage_write(caller, sizeof(caller), "%.*s", (int)strcspn(refusal, " ") - 1, refusal);
        if (!listening_same_host(caller, row->endpoint)) continue;
        triage_show(finding, "%s has refused a removed member that called from that host",
                    LABEL(model->members[i]));
        SAY(finding, cause, "the member there was removed from the cluster");
        return;
    }
}

void rule_endpoint_dead(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t dead = dead_endpoints(triage);
    size_t next = 0; /* each finding takes one */
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((dead >> i & 1) == 0 || give_to_silent(triage, member, &next)) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "no member is known at %.100s, and none answers", member->endpoint);
        silent_show(finding, member);
        triage_say_error(
            finding, error_sign_words(member),
            "a mistyped address, a member that was removed or has moved, or a proxy or tunnel that is down");
        SAY(finding, advice,
            "remove it from --endpoints: clients lose time trying it. If it should be a member, add it again "
            "with member add and an empty data directory");
        if (member->trouble == MODEL_HANGS) {
            triage_say_error(
                finding, "it takes connections",
                "a proxy that is stuck, full or reaches no member; an etcd that waits for another cluster");
            SAY(finding, advice, "ss -ltnp on that host names the program; read its log");
        }
        if (model->member_list.answered == 0) {
            SAY(finding, text, "nothing answers at %.100s", member->endpoint);
            SAY(finding, cause, "%s: the member list could not be read",
                member->has_id ? "a member that has just stopped answering, or the way to it"
                               : "a member that is down, or a mistyped address");
            SAY(finding, advice, "check etcd on that host");
        }
        blame_removal(model, finding, member);
        if (silent_say_cause(finding, member))
            SAY(finding, text, "%s: %s", error_sign_of(member)->text, member->endpoint);
        for (size_t k = 0; k < model->member_count; k++) {
            const struct model_member *owner = model->members[k];
            if (owner->peer_url[0] == 0 || owner->client_url[0] == 0 ||
                !model_same_endpoint(owner->peer_url, member->endpoint))
                continue;
            SAY(finding, text, "%s is the peer port of %s, not its client port", member->endpoint,
                LABEL(owner));
            SAY(finding, cause, "the endpoints were taken from the peer URLs");
            SAY(finding, advice, "put %s in its place", owner->client_url);
        }
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "every endpoint is a member's client URL");
        triage_explain(triage, i);
    }
}

/* Whether the member runs, but its advertised client URL leads nowhere or to another member. */
static bool has_wrong_client_url(const struct model *model, const struct model_member *member)
{
    bool is_other = member->advertised.good && member->advertised_id != member->id;
    if (member->is_up) return is_other || (member->advertised.asked && !member->advertised.good);
    return is_other || (silent_runs(model, member) && !member->from_user && member->trouble != MODEL_HANGS &&
                        member->trouble != MODEL_TLS && member->trouble != MODEL_LOGIN);
}

/* If an address merely times out here it may still work for other clients (port forwarding, internal names),
 * so that is only a note. */
static enum model_severity wrong_client_url_severity(const struct model_member *member)
{
    enum model_trouble trouble = member->is_up ? member->advertised.trouble : member->status.trouble;
    return member->advertised.good || trouble == MODEL_REFUSED ? MODEL_WARNING : MODEL_NOTE;
}

static void suspect_forwarding(struct model_finding *finding, const struct model_member *member)
{
    triage_say_error(finding, "",
                     "a wrong --advertise-client-urls, or a name, a proxy or a rule for forwarding that "
                     "leads to the wrong member");
    SAY(finding, advice,
        "if that is not the address of %s, restart it with the right --advertise-client-urls. Otherwise look "
        "at getent hosts, and at what forwards that address",
        LABEL(member));
}

/* A member publishes its flag before it serves, so another URL in the list comes from another process with its id. */
static void suspect_copy(struct model_finding *finding, const struct model_member *member)
{
    const Cetcdpb__Report *report = member->report;
    if (report == NULL || !report->is_serving || report->advertise_client_urls[0] == 0 ||
        strcasestr(report->advertise_client_urls, member->client_url) != NULL)
        return;
    finding->resource = RESOURCE(DATA);
    triage_show(finding, "its --advertise-client-urls are %s", report->advertise_client_urls);
    SAY(finding, cause,
        "a second process was started on a copy of its data directory, as on a cloned machine, and has "
        "published that URL");
    SAY(finding, advice,
        "stop etcd at %.80s for good; then restart %s, so that it publishes its own URL again",
        member->client_url, LABEL(member));
}

void rule_client_url_wrong(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->listed || member->client_url[0] == 0 || triage_is_explained(triage, i)) continue;
        if ((silent_hidden_members(model) >> i & 1) != 0 && member->is_connected) triage_explain(triage, i);
        if (silent_is_balanced(model, member) || !has_wrong_client_url(model, member)) continue;
        struct model_finding *finding =
            triage_add(triage, wrong_client_url_severity(member), member->serial,
                       "%s cannot be reached from here at the client URL that it advertises: %.70s",
                       LABEL(member), member->client_url);
        SAY(finding, state, "away");
        if (member->advertised.good)
            triage_show(finding, "member %" PRIx64 " answers there, not %" PRIx64, member->advertised_id,
                        member->id);
        else
            triage_show(finding, "error: %.120s",
                        member->is_up ? member->advertised.why : member->status.why);
        if (member->is_up)
            triage_show(finding, "%s itself answers at %.80s", LABEL(member), member->endpoint);
        else if (silent_runs(model, member))
            triage_show(finding, "other members are connected to %s, so it is running", LABEL(member));
        SAY(finding, cause,
            "--advertise-client-urls is wrong or does not fit --listen-client-urls, or the address cannot be "
            "reached from here. Clients that take their endpoints from the member list do not find this "
            "member");
        SAY(finding, advice,
            "if the clients do not reach it there either, restart %s with an --advertise-client-urls that "
            "they can reach",
            LABEL(member));
        if (!member->advertised.good)
            silent_compare_listeners(finding, member, member->client_url,
                                     member->is_up ? member->advertised.trouble : member->trouble);
        if (member->advertised.good) suspect_forwarding(finding, member);
        suspect_copy(finding, member);
        triage_command(triage, finding, "member list -w table");
        SAY(finding, check, "endpoint status --cluster shows each member's id once");
        if (!member->is_up && silent_runs(model, member)) triage_explain(triage, i);
    }
}
