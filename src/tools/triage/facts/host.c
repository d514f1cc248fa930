/* Gathers facts by comparing the survey of local members with what they show over the network. */
#include "base/cstring.h"
#include "base/validity.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/facts/gather_internal.h"

#include <string.h>

static const char *describe(const struct gathering *on, const struct model_certificate *row)
{
    static const char *const roles[CERTIFICATE_ROLES] = {"the CA", "the server certificate",
                                                         "the peer certificate",
                                                         "the API server's client certificate",
                                                         "a client certificate"};
    static const char *const faults[CERTIFICATE_STATES] = {
        [CERTIFICATE_NOT_YET_VALID] = "is not valid yet",
        [CERTIFICATE_WRONG_KEY] = "has no matching key",
        [CERTIFICATE_WRONG_ISSUER] = "is not from the trusted CA",
        [CERTIFICATE_WRONG_USE] = "lacks a key usage",
        [CERTIFICATE_WRONG_NAME] = "does not name the member's address",
        [CERTIFICATE_DAMAGED] = "is damaged",
        [CERTIFICATE_MISSING] = "is missing",
    };
    const char *age = gather_age(on, fabs((double)row->ends - on->wall));

    if (row->state == CERTIFICATE_EXPIRED) return TEXT("%s expired %s ago", roles[row->role], age);
    if (row->state == CERTIFICATE_ENDS_SOON) return TEXT("%s expires in %s", roles[row->role], age);
    return TEXT("%s %s", roles[row->role], faults[row->state]);
}

/* Returns the class of the error that a faulty certificate causes at the other end of a connection. */
static enum sign sign_of_fault(const struct model_certificate *row)
{
    bool is_peer = row->role == CERTIFICATE_OF_PEER;
    if (row->state == CERTIFICATE_EXPIRED) return is_peer ? SIGN_PEER_EXPIRED : SIGN_SERVER_EXPIRED;
    if (row->state == CERTIFICATE_NOT_YET_VALID)
        return is_peer ? SIGN_PEER_NOT_YET_VALID : SIGN_SERVER_NOT_YET_VALID;
    return SIGN_OWN_CERTIFICATE;
}

/* Whether `a` has the worse fault. The roles are declared in the order of the harm that their faults do. */
static bool is_worse(const struct model_certificate *a, const struct model_certificate *b)
{
    if (b == NULL) return true;
    if (b->state == CERTIFICATE_ENDS_SOON) return a->state > b->state || a->ends < b->ends;
    return a->state > CERTIFICATE_ENDS_SOON && a->role < b->role;
}

/* Reports all faulty certificates in one fact, since they are renewed together. Returns whether there are any. */
static bool gather_certificate_faults(const struct gathering *on)
{
    const struct model_host *host = on->model->host;
    const struct model_certificate *worst = NULL;
    const char *files = NULL;
    size_t count = 0;
    EACH_OF (row, host->certificates, host->certificate_count) {
        if (row->member != on->member->serial || !row->is_needed || row->state < CERTIFICATE_ENDS_SOON)
            continue;
        files = gather_join(on, files, ", ",
                            TEXT("%s (%s)", path_base_name(row->path), certificate_state_name(row->state)));
        count++;
        if (is_worse(row, worst)) worst = row;
        if (row->state == CERTIFICATE_NOT_YET_VALID)
            ADD_FACT(on, HOST_CERTS_EARLY, .value = (double)row->begins - on->wall);
    }
    if (worst == NULL) return false;

    const char *text = count == 1 ? describe(on, worst)
                                  : TEXT("%s, and %zu more must be renewed", describe(on, worst), count - 1);
    ADD_FACT(on, HOST_CERT_FILES, .text = files);
    if (worst->state == CERTIFICATE_ENDS_SOON) {
        ADD_FACT(on, HOST_CERTS_END, .text = text,
                 .degree = validity_urgency_of((double)worst->begins, (double)worst->ends, on->wall) ==
                           VALIDITY_ENDING);
        return true;
    }

    /* Treat the fault as mild if some clients may still get in. With a wrong name, they may use another name
     * than the one that the member advertises. */
    bool spares_some = worst->role == CERTIFICATE_OF_CLIENT ||
                       (worst->role == CERTIFICATE_OF_SERVER && worst->state == CERTIFICATE_WRONG_NAME);
    ADD_FACT(on, HOST_CERTS_BAD, .text = text, .degree = spares_some ? -1 : 0,
             .others = MEMBERS_WITH(on, TLS_FAILS) | MEMBERS_WITH(on, TLS_EXPIRED));
    if (worst->role <= CERTIFICATE_OF_PEER) ADD_FACT(on, HOST_CERTS_OWN, .sign = sign_of_fault(worst));
    return true;
}

/* Detects renewed certificates that the process has not loaded. The original etcd reads its CAs only at its start,
 * and any member misses a new file if the old one is mounted into its container. */
static void gather_unloaded_certificates(const struct gathering *on)
{
    const struct model_host *host = on->model->host;
    const struct fact *started = FACT_OF(on, HOST_STARTED);
    const struct fact *refusal = FACT_OF(on, TLS_EXPIRED);
    const struct fact *unfit = FACT_OF(on, HOST_CA_UNFIT);
    if (started == NULL) return;
    /* the process still has the old CA, but a restart would load the changed file */
    if (unfit != NULL && unfit->value > started->value) {
        if (!HAS(on, CA_DROPPED))
            ADD_FACT(on, CA_DROPPED,
                     .text =
                         TEXT("%s has changed since its start, and refuses its certificate", unfit->text));
        return;
    }

    bool fails_handshakes = refusal != NULL || HAS(on, TLS_FAILS);
    bool may_keep_ca = HAS(on, ORIGINAL) || (on->member->last_report == NULL && fails_handshakes);
    bool serves_expired = refusal != NULL && refusal->sign == SIGN_SERVER_EXPIRED;

    EACH_OF (row, host->certificates, host->certificate_count) {
        if (row->member != on->member->serial || !row->is_needed || row->state > CERTIFICATE_NOT_CHECKED)
            continue;
        bool is_newer = (double)row->begins > started->value;
        bool serves_older =
            HAS(on, CERTIFICATE_ENDS) && on->now != NULL && on->now->certificate_ends < (double)row->ends;
        bool is_unloaded_ca = row->role == CERTIFICATE_OF_CA && is_newer && may_keep_ca;
        bool is_unloaded_server = row->role == CERTIFICATE_OF_SERVER && (serves_expired || serves_older);
        if (is_unloaded_ca || is_unloaded_server)
            ADD_FACT(on, HOST_CERTS_UNUSED, .text = row->path, .degree = !on->member->is_up);
    }
}

static void copy_fact(const struct gathering *from, enum fact_kind kind, const struct gathering *to,
                      enum fact_kind as)
{
    const struct fact *fact = facts_own(from->facts, from->subject, kind);
    if (fact != NULL) ADD_FACT_OF_KIND(to, as, .text = fact->text, .sign = fact->sign);
}

/* Offers this host's renewal commands for the other members, assuming that one installer set up all hosts. */
static void gather_other_hosts(const struct gathering *on)
{
    EACH_MEMBER (each, on) {
        if (!HAS(on, HOST_RENEW_ALL) || HAS(each, HOST_INSTALLER)) continue;
        copy_fact(on, F_HOST_RENEW_ALL, each, F_RENEW_THERE);
        copy_fact(on, F_HOST_RESTART_CLIENTS, each, F_HOST_RESTART_CLIENTS);
    }
}

/* ---- Replacing this host's member ---- */

/* Finds the listed member with this local member's peer URL, or NULL. A member that has never started lists no
 * client URL, so it may differ from the one found by endpoint. */
static const struct gathering *listed_row(const struct gathering *on)
{
    const struct fact *url = FACT_OF(on, HOST_PEER_URL);
    EACH_MEMBER (each, on)
        if (url != NULL && each->member->listed && model_same_endpoint(each->member->peer_url, url->text))
            return each;
    return NULL;
}

/* Gathers the remaining steps of replacing this member. The member list and the host's files show which steps are
 * already done. */
static void gather_replacement(const struct gathering *on)
{
    static const enum fact_kind steps[] = {F_HOST_STOP,      F_HOST_REPLACE, F_HOST_SETTINGS_IN,
                                           F_HOST_SET_ASIDE, F_HOST_START,   F_HOST_DATA_ALONE};
    enum { LIST_MAX = 250 }; /* a fact with a longer text may be shortened */
    const struct gathering *listed = listed_row(on);
    uint64_t serving = MEMBERS_WITH(on, VOTER) & MEMBERS_WITH(on, ANSWERS) &
                       ~(MEMBERS_WITH(on, KNOWS_NO_LEADER) | MEMBERS_WITH(on, CANNOT_READ));
    if (listed == NULL || !HAS(on, HOST_REPLACE)) return;
    bool is_running = on->member->is_up || HAS(listed, HOST_PROCESS);
    if (is_running || serving == 0) return;

    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) copy_fact(on, steps[i], listed, steps[i]);
    ADD_FACT(listed, REPLACE_AT, .text = LABEL(on->all[mask_first(serving)].member));

    const struct fact *error = FACT_OF(listed, HOST_ERROR);
    if (error != NULL && sign_entry(error->sign)->resource == CETCDPB__RESOURCE__DATA)
        copy_fact(listed, F_HOST_ERROR, listed, F_HOST_DATA_BAD);
    bool has_other_fault = error != NULL && !HAS(listed, HOST_DATA_BAD) && error->sign != SIGN_REMOVED;

    const struct fact *name = FACT_OF(on, HOST_NAME);
    const char *list = name == NULL ? NULL : gather_initial_cluster(on, name->text);
    bool are_all_named = (MEMBERS_WITH(on, UNSTARTED) & ~facts_bit(listed->subject)) == 0;
    if (list != NULL && strlen(list) <= LIST_MAX && are_all_named)
        ADD_FACT(listed, INITIAL_CLUSTER, .text = list);
    if (!HAS(listed, UNSTARTED) || !HAS(listed, LEARNER) || has_other_fault) return;
    copy_fact(on, F_HOST_NAME, listed, F_HOST_NAME);
    ADD_FACT(listed, HOST_JOINS, .text = listed->member->peer_url, .others = facts_bit(on->subject));
}

/* etcd takes any status 403 from a peer URL for its removal, and exits, even if a proxy has sent it. So the member list
 * decides whether a member was removed. One that was removed and added again is listed as never started. */
static void gather_false_removal(const struct gathering *on)
{
    const struct fact *error = HAS(on, HOST_ERROR) ? FACT_OF(on, HOST_ERROR) : FACT_OF(on, LAST_WORDS);
    bool is_member = HAS(on, LISTED) && !HAS(on, UNSTARTED);
    if (error != NULL && error->sign == SIGN_REMOVED && is_member)
        ADD_FACT(on, NOT_REMOVED, .text = error->text);
}

/* ---- Entry points ---- */

void gather_survey(const struct gathering *on)
{
    if (on->local != NULL) facts_read(on->facts, on->local->lines, on->subject);
}

void gather_host(const struct gathering *on)
{
    EACH_MEMBER (each, on) {
        const struct fact *refusal = FACT_OF(each, TLS_EXPIRED);
        if (refusal != NULL && refusal->sign == SIGN_SERVER_EXPIRED)
            ADD_FACT(each, SERVES_EXPIRED, .sign = refusal->sign);
        gather_false_removal(each);
        if (each->local == NULL) continue;

        if (each->report != NULL) ADD_FACT(each, REPORTS);
        if (!gather_certificate_faults(each)) gather_unloaded_certificates(each);
        gather_other_hosts(each);
        gather_replacement(each);
    }
}
