/* Facts about the vital signs (collect/vitals.h) as a whole, on which HEALTHY and ok-to-stop rest. The cause of a bad
 * sign is stated by the file of its topic. */
#include "tools/triage/facts/gather_internal.h"

/* The reasons for which a sign may be unknown, with the one to deal with first at the top. The words are for
 * etcdtop's top line. */
static const struct gap_brief {
    enum vital_gap gap;
    const char *words;
} gaps[] = {
    /* The proxy comes first, since it may be what hides a port. */
    {VITAL_GAP_PROXY, "the proxy fails"},
    {VITAL_GAP_CLIENT_PORT, "port out of reach"},
    {VITAL_GAP_LOGIN, "not allowed to ask"},
    /* A follower's host gives the metrics and the peer ports alike. */
    {VITAL_GAP_METRICS, "no metrics"},
    {VITAL_GAP_PEER_PORT, "port out of reach"},
    {VITAL_GAP_NO_PROBE, "read-only"},
    {VITAL_GAP_PENDING, "measuring"},
    {VITAL_NO_GAP, "measuring"},
};

/* Returns the voters with a sign in this state, and for this reason. */
static uint64_t voters_with(const struct gathering *on, enum vital_state state, enum vital_gap gap)
{
    uint64_t voters = 0;
    EACH_BIT (voter, MEMBERS_WITH(on, VOTER))
        EACH_OF (vital, on->model->members[voter]->vitals, VITAL_KINDS)
            if (vital->state == state && (state != VITAL_UNKNOWN || vital->gap == gap))
                voters |= facts_bit(voter);
    return voters;
}

static void gather_missing(const struct gathering *on)
{
    EACH_OF (brief, gaps, ARRAY_COUNT(gaps)) {
        uint64_t voters = voters_with(on, VITAL_UNKNOWN, brief->gap);
        if (voters == 0) continue;
        ADD_FACT(on, VITALS_MISSING, .value = brief->gap, .others = voters,
                 .text =
                     TEXT("no fault seen; %s", on->model->is_playback ? "not all recorded" : brief->words));
        return;
    }
}

static void gather_single_signs(const struct gathering *on)
{
    const struct vital *write = &on->member->vitals[VITAL_WRITE];
    /* Over a slow way, the look may end before there are enough test entries for the sign. */
    bool has_written = on->member->is_up && on->member->probes.outcome == PROBE_ANSWERED;
    if (has_written || write->state == VITAL_GOOD || !isnan(write->low)) ADD_FACT(on, WRITE_TIMED);
    if (on->member->storing.state == STORING_SEEN) ADD_FACT(on, STORES);
    if (on->member->storing.state == STORING_AWAITED) ADD_FACT(on, STORE_AWAITED);
    if (on->member->vitals[VITAL_SYNC].state == VITAL_UNKNOWN) ADD_FACT(on, SYNC_UNREAD);
    if (on->member->vitals[VITAL_PEER_CERTIFICATE].state == VITAL_UNKNOWN) ADD_FACT(on, PEER_CERT_UNREAD);
}

void gather_vital_signs(const struct gathering *on)
{
    EACH_BIT (member, MEMBERS_WITH(on, VOTER) | MEMBERS_WITH(on, LEARNER))
        gather_single_signs(&on->all[member]);

    /* A planned restart spoils the member's signs and the others' links to it, but is no fault. */
    if (MEMBERS_WITH(on, RESTARTING) != 0) {
        ADD_FACT(on, VITALS_MISSING, .value = VITAL_NO_GAP, .others = MEMBERS_WITH(on, RESTARTING),
                 .text = "no fault seen; a member restarts");
        return;
    }

    uint64_t bad = voters_with(on, VITAL_BAD, VITAL_NO_GAP);
    if (bad != 0) ADD_FACT(on, VITALS_BAD, .others = bad);
    gather_missing(on);
}
