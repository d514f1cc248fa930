/* verdict: decides whether the cluster accepts writes and reads, and how many voters may fail. It goes by what
 * clients experience, and never concludes anything from members that could not be asked. */
#include "triage/links.h"
#include "triage/model_internal.h"
#include "triage/rules.h"

#include <math.h>

enum {
    YOUNG_SECONDS = 5,
    DISK_HANGS_SECONDS = 3,
    FILES_MISSED_SECONDS = 35,
    SYNC_TOO_SLOW_SECONDS = 1, /* for a vote to arrive within the usual election timeout */
};

const char *model_health_name(enum model_health health)
{
    static const char *const names[] = {"UNKNOWN", "HEALTHY", "DEGRADED", "CRITICAL"};
    return names[health];
}

const char *model_member_state(const struct model *model, const struct model_member *member)
{
    static const char *const troubles[] = {
        [MODEL_ANSWERS] = "asking",      [MODEL_REFUSED] = "down",        [MODEL_UNREACHABLE] = "away",
        [MODEL_HANGS] = "silent",        [MODEL_TLS] = "TLS refused",     [MODEL_LOGIN] = "login",
        [MODEL_OTHER_TROUBLE] = "fails", [MODEL_EXPIRED] = "TLS refused", [MODEL_LOGIN_REFUSED] = "login",
        [MODEL_FORBIDDEN] = "login",     [MODEL_LOGIN_SLOW] = "login",
    };
    if (member->is_foreign) return "foreign";
    if (member->is_up && member->leader == 0) return "no leader";
    if (member->is_up && member->id == member->leader && member->term < model->term) return "ex-leader";
    if (member->is_up)
        return member->is_learner ? "learner" : member->id == member->leader ? "leader" : "follower";
    for (size_t i = 0; i < model->finding_count; i++) {
        const struct model_finding *finding = &model->findings[i];
        if (finding->member == member->serial && finding->state[0] != 0) return finding->state;
    }
    if (member->endpoint[0] == 0) return "unstarted";
    if (model_member_waits(member)) return "waits";
    /* Another member answers at its address, which is that of a load balancer. */
    if (member->is_connected && member->advertised.good) return "away";
    return troubles[member->trouble];
}

enum model_trouble model_trouble_of(const struct model_member *member)
{
    if (member->is_fresh || member->is_foreign || !member->status.asked) return MODEL_ANSWERS;
    if (member->status.good) return MODEL_HANGS; /* it answered once and has been silent since */
    /* If the page of metrics, which needs no login, does not come either, the login is not to blame. */
    if (member->status.trouble == MODEL_LOGIN_SLOW && !member->metrics.good) return MODEL_HANGS;
    return member->status.trouble;
}

/* Once the member list is known, an endpoint that is not in it does not count. */
static bool is_member(const struct model *model, const struct model_member *member)
{
    return !member->is_foreign && (member->listed || model->member_list.answered == 0);
}

double model_log_wait(const struct model_member *member)
{
    if (member->report != NULL) return member->report->log_wait / 1e3;
    return member->has_metrics ? model_scrape(member, 0)->log_wait : NAN;
}

static void derive_connections(struct model *model)
{
    const struct model_member *leader = model_find(model, model->leader);
    for (size_t i = 0; i < model->member_count; i++) {
        struct model_member *member = model->members[i];
        bool was_isolated = member->is_isolated;
        /* A member that has just started may not know the leader yet. */
        member->is_isolated = member->is_up && member->leader == 0 && model->leader != 0 &&
                              !(model_uptime(model, member) < YOUNG_SECONDS);
        if (member->is_isolated && !was_isolated)
            model_add_event(model, MODEL_WARNING, "%s has lost the leader", model_member_label(member).text);
        if (was_isolated && member->is_up && member->leader != 0)
            model_add_event(model, MODEL_NOTE, "%s follows the leader again",
                            model_member_label(member).text);
        member->is_connected =
            member == leader || (leader != NULL && link_carries(link_of(model, leader, member).state));
        member->disk_hangs = model_log_wait(member) >= DISK_HANGS_SECONDS;
    }
}

/* The trouble for the top line. One that is an answer says most, since that member runs. */
static enum model_trouble telling_trouble(const struct model *model)
{
    enum model_trouble common = MODEL_ANSWERS;
    for (size_t i = 0; i < model->member_count; i++) {
        enum model_trouble trouble = model->members[i]->trouble;
        if (trouble == MODEL_ANSWERS) continue;
        if (trouble != MODEL_REFUSED && trouble != MODEL_UNREACHABLE && trouble != MODEL_HANGS &&
            trouble != MODEL_OTHER_TROUBLE)
            return trouble;
        common = common == MODEL_ANSWERS || trouble == common ? trouble : MODEL_HANGS;
    }
    return common;
}

static bool has_leader_by_metrics(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->has_metrics && model_scrape(model->members[i], 0)->has_leader > 0) return true;
    return false;
}

/* A login needs a quorum, but the metrics need no login. They also tell how many members there are. */
static bool lacks_leader_by_metrics(const struct model *model)
{
    size_t leaderless = 0, refused = 0, members = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        size_t known = 1;
        refused += member->trouble == MODEL_REFUSED;
        if (!member->has_metrics) continue;
        if (scrape->has_leader != 0) return false;
        leaderless++;
        for (size_t k = 0; k < scrape->peer_count; k++) known += scrape->peers[k].id != 0;
        if (known > members) members = known;
    }
    return leaderless > 0 && 2 * (leaderless + refused) >= (members > 3 ? members : 3);
}

/* Every endpoint is down, or it or its host tells that it waits for a majority. Then no client is served there. */
static bool all_wait(const struct model *model)
{
    bool any_waits = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        bool waits = model_member_waits(member) || strstr(member->local, MODEL_LOCAL_WAITS) != NULL;
        if (!waits && member->trouble != MODEL_REFUSED && member->endpoint[0] != 0) return false;
        any_waits |= waits;
    }
    return any_waits;
}

/* No member answers. Only if most of them refuse connections or wait is it certain that they do not serve; otherwise the
 * network may be the reason. */
static void judge_without_answers(struct model *model, size_t refused)
{
    static const char *const why[] = {
        [MODEL_ANSWERS] = "asking",
        [MODEL_REFUSED] = "nothing answers",
        [MODEL_UNREACHABLE] = "unreachable",
        [MODEL_HANGS] = "nothing answers",
        [MODEL_TLS] = "TLS refused",
        [MODEL_LOGIN] = "login needed",
        [MODEL_OTHER_TROUBLE] = "calls fail",
        [MODEL_EXPIRED] = "certificate expired",
        [MODEL_LOGIN_REFUSED] = "login refused",
        [MODEL_FORBIDDEN] = "login refused",
        [MODEL_LOGIN_SLOW] = "login is slow",
    };
    struct model_verdict *verdict = &model->verdict;
    if (lacks_leader_by_metrics(model) || all_wait(model) ||
        (model->member_list.answered != 0 && refused > model->voters - model->voters / 2 - 1 &&
         !has_leader_by_metrics(model))) {
        verdict->health = MODEL_CRITICAL;
        verdict->writes = verdict->reads = MODEL_NO;
        if (model->member_list.answered != 0 || !all_wait(model)) verdict->spare = 0;
    } else {
        verdict->why = why[telling_trouble(model)];
    }
}

/* Whether the member refuses us and the others have lost it, too. They notice that before a leader steps
 * down. */
static bool is_dead(const struct model *model, const struct model_member *member)
{
    bool is_lost = false;
    if (member->trouble != MODEL_REFUSED) return false;
    for (size_t i = 0; i < model->member_count; i++) {
        if (!model->members[i]->is_up) continue;
        enum link_state state = link_of(model, model->members[i], member).state;
        if (link_carries(state)) return false;
        is_lost |= state == LINK_CUT;
    }
    return is_lost;
}

/* Whether the voter would do its part if others failed. Of one that we cannot ask, the leader's connection
 * says nothing if it hangs: that of a stopped process stays open for a while. */
static bool is_dependable(const struct model_member *member)
{
    const struct experience *experience = &member->experience;
    if (member->disk_hangs || member->fsync > SYNC_TOO_SLOW_SECONDS || member->is_isolated) return false;
    if (model_member_waits(member) || (member->report != NULL && member->report->is_stopping)) return false;
    /* Such a member stops by itself within half a minute. */
    if (triage_logged(member, "cannot find the member's files", FILES_MISSED_SECONDS) != NULL) return false;
    if (!member->is_up) return member->is_connected && member->trouble != MODEL_HANGS;
    /* It takes no new connection, so a tool that is started now would find it hanging. */
    if (member->metrics.failures > 1 && member->metrics.trouble == MODEL_HANGS) return false;
    return !experience->cannot_read && !experience->writes_are_stuck &&
           !(experience->reads_are_bad && experience->reads_failed > 0);
}

/* Voters that all reach each other can elect a leader among themselves, whichever others fail. */
static int count_spare(const struct model *model, uint64_t dependable)
{
    int quorum = (int)(model->voters / 2 + 1);
    int certain = links_count_meshed(model, dependable, false) - quorum;
    int possible = links_count_meshed(model, dependable, true) - quorum;
    return certain > 0 ? certain : possible > 0 ? -1 : 0;
}

void verdict_derive(struct model *model)
{
    size_t refused = 0, hung = 0, dead = 0, unread = 0;
    uint64_t dependable = 0;
    struct model_verdict *verdict = &model->verdict;
    derive_connections(model);
    *verdict = (struct model_verdict){.health = MODEL_UNKNOWN, .spare = -1, .why = ""};
    model->voters = model->voters_up = model->members_up = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        model->members_up += member->is_up;
        if (member->is_learner || !is_member(model, member)) continue;
        model->voters++;
        model->voters_up += member->is_up;
        unread += member->is_up && member->experience.cannot_read;
        hung += member->disk_hangs;
        dead += is_dead(model, member);
        refused += member->trouble == MODEL_REFUSED || model_member_waits(member);
        if (is_dependable(member) && !triage_keeps_restarting(model, member)) dependable |= UINT64_C(1) << i;
    }
    size_t quorum = model->voters / 2 + 1;
    if (model->members_up == 0) {
        judge_without_answers(model, refused);
        return;
    }
    if (model->voters == 0 || (triage_lacks_members(model) && unread == 0 && model->alarm_count == 0)) {
        verdict->why = "members not known";
        return;
    }
    const struct model_member *leader = model_find(model, model->leader);
    bool has_quorum = model->leader != 0 && model->voters - dead >= quorum;
    verdict->writes = verdict->reads =
        has_quorum && (unread == 0 || unread < model->voters_up) ? MODEL_YES : MODEL_NO;
    if (model->alarm_count > 0 || triage_is_over_quota(model) || model->voters < quorum + dead + hung ||
        (leader != NULL && leader->experience.writes_are_stuck))
        verdict->writes = MODEL_NO;
    if (model->member_list.answered != 0) verdict->spare = count_spare(model, dependable);
    verdict->health = verdict->writes == MODEL_NO ? MODEL_CRITICAL : MODEL_HEALTHY;
}

void verdict_weigh(struct model *model)
{
    if (model->verdict.health == MODEL_UNKNOWN && model->finding_count > 0 &&
        model->findings[0].brief[0] != 0)
        model->verdict.why = model->findings[0].brief;
    if (model->verdict.health != MODEL_HEALTHY) return;
    bool is_bad = model->finding_count > 0 && model->findings[0].severity >= MODEL_WARNING;
    for (size_t i = 0; i < model->member_count; i++) is_bad |= model->members[i]->experience.is_bad;
    if (is_bad) model->verdict.health = MODEL_DEGRADED;
    for (size_t i = 0; i < model->finding_count; i++) {
        if (!model->findings[i].is_split) continue;
        model->verdict.health = MODEL_CRITICAL;
        model->verdict.spare = 0;
    }
}
