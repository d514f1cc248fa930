#include "tools/triage/collect/probes.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/collect/answer.h"
#include "tools/triage/collect/listening.h"

#include <math.h>

#define PERIOD (PROBE_PERIOD_SECONDS * SECOND)
/* A dashboard probes sooner after a bad result, so that it does not go on blaming a disk that has recovered. */
#define PERIOD_WHILE_BAD (15 * SECOND)
/* Each handshake may leave a line in etcd's log, and certificates change seldom. */
#define HANDSHAKE_PERIOD (10 * MINUTE)
/* Between a member's test entries. With pauses, each one gets a sync of its own on every disk, and a hiccup hits
 * only one. */
#define ENTRY_PAUSE (110 * MILLISECOND)
/* Before an extra entry, if the member has not applied the last one. */
#define RETRY_PAUSE SECOND

enum { REPEATS_MAX = 3 };

const Etcdserverpb__AlarmRequest probes_entry = ETCDSERVERPB__ALARM_REQUEST__INIT;

/* Whether this member has applied the entry itself, rather than one to which a load balancer has sent it. */
static bool is_applied_by(const Etcdserverpb__AlarmResponse *response, uint64_t member_id)
{
    /* etcd 3.4 does not say who answers. */
    uint64_t answerer = response->header != NULL ? response->header->member_id : 0;
    return answerer == 0 || answerer == member_id;
}

bool probes_have_ended(const struct probes *probes)
{
    return probes->entries == PROBE_ENTRIES || probes->outcome == PROBE_DENIED;
}

/* No single write bounds the sync time: an etcd may answer an entry while it is still syncing it. But it handles the
 * next one only after that sync. So the probe has lasted at least as long as the syncs of all entries but the last. */
double probes_sync_bound(const struct probes *probes)
{
    if (probes->answered < PROBE_ENTRIES - 1) return INFINITY;
    return (double)(probes->ended_at - probes->begun_at) / 1e9 / (double)(probes->answered - 1);
}

/* ---- When to probe ---- */

/* Whether the last write probe has not shown the sync time, but another may: the metrics have appeared since, or a
 * hiccup has spoiled its bound. */
static bool needs_repeat(const struct model_member *member)
{
    const struct probes *probes = &member->probes;
    if (probes->outcome != PROBE_ANSWERED || probes->repeats == REPEATS_MAX || member->last_report != NULL)
        return false;
    if (member->metrics.good) return probes->lacked_metrics;
    return probes->took[0] <= SYNC_SURELY_SLOW && probes_sync_bound(probes) > SYNC_SURELY_SLOW;
}

static bool is_next_probe_due(const struct model *model, const struct model_member *member, int64_t now)
{
    bool is_bad =
        member->vitals[VITAL_WRITE].state == VITAL_BAD || member->vitals[VITAL_SYNC].state == VITAL_BAD;
    if (needs_repeat(member)) return true;
    return !model->is_glance && now - member->probes.ended_at >= (is_bad ? PERIOD_WHILE_BAD : PERIOD);
}

static bool wants_extra_entry(const struct model *model, const struct model_member *member, int64_t now)
{
    /* A dashboard that went on trying would look like a failing client. */
    if (member->probes.last_outcome == PROBE_DENIED && !model->is_glance) return false;
    return vitals_doubt_a_disk(model) || storing_wants_entry(model, member, now);
}

bool probes_want_entry(const struct model *model, const struct model_member *member, int64_t now)
{
    bool can_write = model_member_is_ours(model, member) && !member->is_learner && member->leader != 0;
    /* The metrics must be read first, or they could not show which syncs are new. */
    if (!model->may_probe || !can_write || !member->metrics.asked) return false;
    return !probes_have_ended(&member->probes) || is_next_probe_due(model, member, now) ||
           wants_extra_entry(model, member, now);
}

int64_t probes_pause_end(const struct model_member *member)
{
    const struct probes *probes = &member->probes;
    /* Where nothing else shows the syncs, the probe's total time must bound them, so it has no pauses. */
    bool tells_syncs = member->metrics.good || member->last_report != NULL;
    if (!tells_syncs && !probes_have_ended(probes)) return probes->last_ended_at;

    bool is_retry = probes_have_ended(probes) && probes->last_outcome != PROBE_ANSWERED;
    return probes->last_ended_at + (is_retry ? RETRY_PAUSE : ENTRY_PAUSE);
}

/* The connection for the metrics shows the certificate, unless they are served elsewhere or not at all. */
static bool needs_client_handshake(const struct model *model, const struct model_member *member)
{
    bool lacks_page = member->metrics_endpoint[0] != 0 || member->metrics.failures > 0;
    return lacks_page && model_member_is_ours(model, member);
}

/* Whether the member is known to make no reports, or runs beside an original etcd and cannot be asked. */
static bool seems_original(const struct model *model, const struct model_member *member)
{
    if (member->metrics.answered != 0) return model_member_is_original(member);
    if (member->status.good) return member->conditions.failures > 0;
    EACH_ROW (other, model)
        if (model_member_is_original(other)) return member->metrics.asked;
    return false;
}

/* Only the original etcd needs one. cetcd tells about its certificates, and would count us as a rejected peer. */
static bool needs_peer_handshake(const struct model *model, const struct model_member *member)
{
    bool uses_tls =
        string_starts_with(member->peer_url, "https:") || string_starts_with(member->peer_url, "unixs:");
    /* On another host, localhost is not that member. */
    bool leads_there = !listening_is_loopback(member->peer_url) || listening_is_loopback(member->endpoint);
    return member->listed && uses_tls && leads_there && seems_original(model, member);
}

bool probes_want_handshake(const struct model *model, const struct model_member *member, enum probe_port port,
                           int64_t now)
{
    const struct probe_certificate *last = &member->probes.certificates[port];
    bool is_needed = port == PROBE_CLIENT_PORT ? needs_client_handshake(model, member)
                                               : needs_peer_handshake(model, member);
    if (!is_needed || member->last_report != NULL || member->is_foreign || model->is_playback) return false;
    if (last->outcome == PROBE_UNSENT) return true;

    enum vital_kind kind = port == PROBE_CLIENT_PORT ? VITAL_CLIENT_CERTIFICATE : VITAL_PEER_CERTIFICATE;
    int64_t period = member->vitals[kind].state == VITAL_GOOD ? HANDSHAKE_PERIOD : PERIOD_WHILE_BAD;
    return !model->is_glance && now - last->ended_at >= period;
}

/* ---- Recording the answers ---- */

static enum probe_outcome outcome_of_entry(const struct model_member *member, const struct answer *answer)
{
    if (answer->failure.why != NULL) {
        enum model_trouble trouble = answer->failure.trouble;
        bool is_denied =
            trouble == MODEL_FORBIDDEN || trouble == MODEL_LOGIN || trouble == MODEL_LOGIN_REFUSED;
        /* A limit on this host's calls says nothing about the member. */
        is_denied |= sign_of(AT_ENDPOINT, answer->failure.why) == SIGN_OWN_RATE;
        return is_denied ? PROBE_DENIED : PROBE_FAILED;
    }

    return is_applied_by((const void *)answer->message, member->id) ? PROBE_ANSWERED : PROBE_MISDIRECTED;
}

static void insert_time(struct probes *probes, double took)
{
    size_t at = probes->answered++;
    for (; at > 0 && probes->took[at - 1] > took; at--) probes->took[at] = probes->took[at - 1];
    probes->took[at] = took;
}

static void add_to_write_probe(struct model_member *member, const struct answer *answer)
{
    struct probes *probes = &member->probes;
    if (probes_have_ended(probes)) {
        probes->repeats = needs_repeat(member) ? probes->repeats + 1 : 0;
        probes->entries = probes->answered = probes->failed = 0;
    }
    if (probes->entries == 0) {
        probes->begun_at = answer->now - answer->round_trip;
        probes->lacked_metrics = !member->metrics.good;
    }

    probes->entries++;
    probes->ended_at = answer->now;
    probes->outcome = probes->last_outcome;
    if (probes->outcome == PROBE_ANSWERED) insert_time(probes, (double)answer->round_trip / 1e9);
    probes->failed += probes->outcome == PROBE_FAILED;
}

void probes_apply_entry(struct model *model, const struct answer *answer)
{
    struct model_member *member = model_member_by_serial(model, answer->serial);
    model->own_entries += answer->failure.why == NULL;
    if (member == NULL) return;

    struct probes *probes = &member->probes;
    member->own.refusals += answer->failure.why != NULL;
    probes->last_outcome = outcome_of_entry(member, answer);
    probes->last_ended_at = answer->now;
    if (probes->last_outcome == PROBE_ANSWERED) storing_note_applied(&member->storing, answer->now);
    if (probes->last_outcome == PROBE_FAILED) storing_note_failure(&member->storing);

    bool is_extra = probes_have_ended(probes) && !is_next_probe_due(model, member, answer->now);
    if (!is_extra) add_to_write_probe(member, answer);
}

void probes_apply_certificate(struct model *model, const struct answer *answer)
{
    struct model_member *member = model_member_by_serial(model, answer->serial);
    if (member == NULL) return;

    const Cetcdpb__Validity *shown = (const void *)answer->message;
    enum probe_port port = answer->kind == ANSWER_PEER_CERTIFICATE ? PROBE_PEER_PORT : PROBE_CLIENT_PORT;
    struct probe_certificate *probe = &member->probes.certificates[port];
    *probe = (struct probe_certificate){.outcome = PROBE_FAILED,
                                        .ended_at = answer->now,
                                        .has_proxy_failed = answer->failure.trouble == MODEL_PROXY};
    if (answer->failure.why != NULL) return;
    probe->outcome = PROBE_ANSWERED;
    probe->validity = (struct validity){shown->begins, shown->ends};
}
