#include "tools/triage/collect/probes.h"

#include "tools/triage/collect/answer.h"

bool probes_have_ended(const struct probes *probes)
{
    return probes->entries == PROBE_ENTRIES || probes->outcome == PROBE_FAILED ||
           probes->outcome == PROBE_DENIED;
}

static enum probe_outcome outcome_of_entry(const struct model_member *member, const struct answer *answer)
{
    if (answer->failure.why != NULL) {
        enum model_trouble trouble = answer->failure.trouble;
        bool is_denied =
            trouble == MODEL_FORBIDDEN || trouble == MODEL_LOGIN || trouble == MODEL_LOGIN_REFUSED;
        return is_denied ? PROBE_DENIED : PROBE_FAILED;
    }

    /* etcd 3.4 does not say who answers. */
    const Etcdserverpb__AlarmResponse *response = (const void *)answer->message;
    uint64_t answerer = response->header != NULL ? response->header->member_id : 0;
    return answerer == 0 || answerer == member->id ? PROBE_ANSWERED : PROBE_MISDIRECTED;
}

static void insert_time(struct probes *probes, double took)
{
    size_t at = probes->answered++;
    for (; at > 0 && probes->took[at - 1] > took; at--) probes->took[at] = probes->took[at - 1];
    probes->took[at] = took;
}

void probes_apply_entry(struct model *model, const struct answer *answer)
{
    struct model_member *member = model_member_by_serial(model, answer->serial);
    model->own_entries += answer->failure.why == NULL;
    if (member == NULL) return;

    struct probes *probes = &member->probes;
    if (probes_have_ended(probes)) probes->entries = probes->answered = 0;
    probes->entries++;
    probes->ended_at = answer->now;
    probes->outcome = outcome_of_entry(member, answer);
    if (probes->outcome == PROBE_ANSWERED) insert_time(probes, (double)answer->round_trip / 1e9);
    member->own.refusals += answer->failure.why != NULL;
}

void probes_apply_certificate(struct model *model, const struct answer *answer)
{
    struct model_member *member = model_member_by_serial(model, answer->serial);
    if (member == NULL) return;

    const Cetcdpb__Validity *shown = (const void *)answer->message;
    enum probe_port port = answer->kind == ANSWER_PEER_CERTIFICATE ? PROBE_PEER_PORT : PROBE_CLIENT_PORT;
    member->probes.certificates[port] =
        answer->failure.why != NULL
            ? (struct probe_certificate){.outcome = PROBE_FAILED}
            : (struct probe_certificate){PROBE_ANSWERED, {shown->begins, shown->ends}};
}
