/* Rules about this machine: its limits, its way to the members, and the member that runs on it. */
#include "triage/error_signs.h"
#include "triage/silent.h"

#include <string.h>

/* A connection that this program cannot even try says nothing about the member. */
void rule_own_limit(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if ((member->is_up && member->metrics.good) ||
            !error_sign_matches(error_sign_words(member), ERROR_SIGN_OWN_LIMIT))
            continue;
        which |= UINT64_C(1) << i;
    }
    if (which == 0) return;
    const struct triage_names names = triage_names_of(triage->model, which);
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "this program has no file descriptors left to examine %s",
                   names.text);
    silent_show_all(triage, which, finding);
    SAY(finding, brief, "too many open files");
    SAY(finding, cause,
        "the limit of open files on this machine is too low, or used up; the members may be well");
    SAY(finding, advice,
        "raise ulimit -n, and run this again; if that is high already, look at sysctl fs.file-nr");
    SAY(finding, check, "this finding disappears");
    triage->explained |= which;
}

/* A status fits into one packet, and a page of metrics does not. That all members fail alike points to this side. */
void rule_large_answers_lost(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t which = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->metrics.answered != 0) return;
        if (member->status.answered != 0 && member->metrics.failures > 0 &&
            member->metrics.trouble == MODEL_HANGS && !model_member_waits(member))
            which |= UINT64_C(1) << i;
    }
    if (__builtin_popcountll(which) < 2) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "small answers of the members arrive here, but no large ones");
    for (size_t i = 0; i < model->member_count; i++)
        if ((which >> i & 1) != 0)
            triage_show(finding, "%s has told its status, but /metrics never comes",
                        model->members[i]->endpoint);
    SAY(finding, brief, "large packets lost");
    triage_say_error(finding, "",
                     "the way from them to this machine drops large packets (MTU), as a VPN or an overlay "
                     "may; all members are out of file descriptors");
    SAY(finding, advice,
        "run ping -M do -s 1472 to a member's host. If only a plain ping works, lower the MTU here, or let "
        "ICMP pass. diagnose on a member's host tells how the cluster is");
    SAY(finding, check, "this finding disappears");
    triage->explained |= which;
}

/* Whether a silent endpoint can be no member's: its member has left the list, or all of the list answer elsewhere. */
static bool is_outsider(const struct model *model, const struct model_member *row)
{
    if (row->listed || model->member_list.answered == 0) return false;
    for (size_t i = 0; i < model->member_count && !row->has_id; i++)
        if (model->members[i]->listed && !model->members[i]->is_up) return false;
    return true;
}

/* The host does not know the member list, and would advise a start. */
static void say_outsider(struct model_finding *finding, const struct model_member *row)
{
    if (row->has_id) SAY(finding, text, "%s was removed from the cluster, and is down", LABEL(row));
    SAY(finding, advice,
        "it is not in the member list, so a start on its old data does not bring it back. Take it out of the "
        "endpoints, or add it again with member add and an empty data directory");
    SAY(finding, check, "every endpoint is a member's client URL");
}

void triage_tell_local(struct triage *triage, size_t index)
{
    const struct model *model = triage->model;
    const struct model_member *member = model->members[index];
    if (member->is_up || member->local[0] == 0) return;
    bool is_grave = model->members_up == 0 || (!member->is_learner && model->verdict.spare <= 0);
    struct model_finding *finding =
        triage_add(triage, is_grave ? MODEL_ALERT : MODEL_WARNING, member->serial, "?");
    finding->id = "local-member";
    SAY(finding, check, "%s answers", LABEL(member));
    for (const char *line = member->local; *line != 0; line += strspn(line, "\n")) {
        size_t size = strcspn(line, "\n"), label = strcspn(line, " \n") + 1;
        int rest = size > label ? (int)(size - label) : 0;
        if (strncmp(line, "text: ", label) == 0) SAY(finding, text, "%.*s", rest, line + label);
        if (strncmp(line, "evidence: ", label) == 0) triage_show(finding, "%.*s", rest, line + label);
        if (strncmp(line, "cause: ", label) == 0) SAY(finding, cause, "%.*s", rest, line + label);
        if (strncmp(line, "advice: ", label) == 0) SAY(finding, advice, "%.*s", rest, line + label);
        if (strncmp(line, "check: ", label) == 0) SAY(finding, check, "%.*s", rest, line + label);
        if (strncmp(line, "brief: ", label) == 0) SAY(finding, brief, "%.*s", rest, line + label);
        if (strncmp(line, "state: ", label) == 0) SAY(finding, state, "%.*s", rest, line + label);
        line += size;
    }
    if (model->member_list.answered == 0 && strstr(member->local, MODEL_LOCAL_WAITS) != NULL)
        triage_show(
            finding,
            "the others were not asked: if they are a majority and reach each other, they still serve");
    if (is_outsider(model, member)) say_outsider(finding, member);
    if (member->endpoint[0] != 0) silent_show(finding, member);
    finding->resource = triage_resource_of(finding->cause);
    if (finding->resource == RESOURCE(UNSPECIFIED)) finding->resource = RESOURCE(PROCESS);
    triage_explain(triage, index);
}

/* If a member tells what it sees, it may know better: then rule_quorum_lost or rule_member_unreachable tells this. */
void rule_local_member(struct triage *triage)
{
    for (size_t i = 0; i < triage->model->member_count && !model_has_witness(triage->model); i++)
        if (!triage_is_explained(triage, i)) triage_tell_local(triage, i);
}
