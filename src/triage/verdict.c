/* verdict: counts the members that answer, and decides whether the cluster accepts writes and reads. It never
 * concludes anything from members that could not be asked. */
#include "triage/model_internal.h"

#include <math.h>

enum {
    YOUNG_SECONDS = 5,
    DISK_HANGS_SECONDS = 3,
};

const char *model_health_name(enum model_health health)
{
    static const char *const names[] = {"UNKNOWN", "HEALTHY", "DEGRADED", "CRITICAL"};
    return names[health];
}

const char *model_trouble_name(enum model_trouble trouble)
{
    static const char *const names[] = {
        [MODEL_ANSWERS] = "asking",      [MODEL_REFUSED] = "down",    [MODEL_UNREACHABLE] = "away",
        [MODEL_HANGS] = "hangs",         [MODEL_TLS] = "TLS refused", [MODEL_LOGIN] = "login",
        [MODEL_OTHER_TROUBLE] = "fails", [MODEL_EXPIRED] = "expired", [MODEL_LOGIN_REFUSED] = "login",
        [MODEL_FORBIDDEN] = "login",
    };
    return names[trouble];
}

enum model_trouble model_trouble_of(const struct model_member *member)
{
    if (member->is_fresh || member->is_foreign || !member->status.asked) return MODEL_ANSWERS;
    if (member->status.good) return MODEL_HANGS; /* it answered once and has been silent since */
    return member->status.trouble;
}

/* Once the member list is known, an endpoint that is not in it does not count. */
static bool is_member(const struct model *model, const struct model_member *member)
{
    return !member->is_foreign && (member->listed || model->member_list.answered == 0);
}

/* A member that has just started may not know the leader yet. */
static bool is_young(const struct model *model, const struct model_member *member)
{
    double started = member->has_metrics ? model_scrape(member, 0)->started : NAN;
    return (double)model->wall / 1e9 - started < YOUNG_SECONDS;
}

static void derive_connections(struct model *model)
{
    const struct model_member *leader = model_find(model, model->leader);
    for (size_t i = 0; i < model->member_count; i++) {
        struct model_member *member = model->members[i];
        const struct scrape_peer *peer = leader == NULL || !leader->has_metrics || !member->has_id
                                             ? NULL
                                             : scrape_peer(model_scrape(leader, 0), member->id);
        bool was_isolated = member->is_isolated;
        member->is_isolated =
            member->is_up && member->leader == 0 && model->leader != 0 && !is_young(model, member);
        if (member->is_isolated && !was_isolated)
            model_add_event(model, MODEL_WARNING, "%s has lost the leader", model_member_label(member).text);
        if (was_isolated && member->is_up && member->leader != 0)
            model_add_event(model, MODEL_NOTE, "%s follows the leader again",
                            model_member_label(member).text);
        member->is_connected = member == leader || (peer != NULL && peer->active > 0);
        member->disk_hangs =
            member->is_up && member->has_metrics && model_scrape(member, 0)->log_wait >= DISK_HANGS_SECONDS;
    }
}

/* The trouble that all silent members share; MODEL_OTHER_TROUBLE if they differ. */
static enum model_trouble common_trouble(const struct model *model)
{
    enum model_trouble common = MODEL_ANSWERS;
    for (size_t i = 0; i < model->member_count; i++) {
        enum model_trouble trouble = model->members[i]->trouble;
        if (trouble == MODEL_ANSWERS) continue;
        if (common != MODEL_ANSWERS && trouble != common) return MODEL_OTHER_TROUBLE;
        common = trouble;
    }
    return common;
}

/* No member answers. Only if most of them refuse connections is it certain that they are down; otherwise the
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
        [MODEL_OTHER_TROUBLE] = "nothing answers",
        [MODEL_EXPIRED] = "certificate expired",
        [MODEL_LOGIN_REFUSED] = "login refused",
        [MODEL_FORBIDDEN] = "login refused",
    };
    struct model_verdict *verdict = &model->verdict;
    if (model->member_list.answered != 0 && refused > model->voters - model->voters / 2 - 1) {
        verdict->health = MODEL_CRITICAL;
        verdict->writes = verdict->reads = MODEL_NO;
        verdict->spare = 0;
    } else {
        verdict->why = why[common_trouble(model)];
    }
}

/* Whether the member refuses us and the others have lost it, too. They notice that before a leader steps
 * down. */
static bool is_dead(const struct model *model, const struct model_member *member)
{
    bool is_lost = false;
    if (member->trouble != MODEL_REFUSED || !member->has_id) return false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *witness = model->members[i];
        if (!witness->is_up || !witness->has_metrics) continue;
        const struct scrape_peer *peer = scrape_peer(model_scrape(witness, 0), member->id);
        if (peer != NULL && peer->active > 0) return false;
        is_lost |= peer != NULL && peer->active == 0;
    }
    return is_lost;
}

void verdict_derive(struct model *model)
{
    size_t refused = 0, alive = 0, hung = 0, dead = 0;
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
        /* The connection of a stopped process stays open for a while. */
        hung += member->disk_hangs;
        alive += !member->is_isolated && !member->disk_hangs &&
                 (member->is_up || (member->is_connected && member->trouble != MODEL_HANGS));
        dead += is_dead(model, member);
        refused += member->trouble == MODEL_REFUSED;
    }
    size_t quorum = model->voters / 2 + 1;
    if (model->members_up == 0) {
        judge_without_answers(model, refused);
        return;
    }
    verdict->writes = verdict->reads =
        model->leader == 0 || model->voters - dead < quorum ? MODEL_NO : MODEL_YES;
    if (model->alarm_count > 0 || model->voters - dead - hung < quorum) verdict->writes = MODEL_NO;
    if (model->member_list.answered != 0) verdict->spare = alive > quorum ? (int)(alive - quorum) : 0;
    verdict->health = verdict->writes == MODEL_NO ? MODEL_CRITICAL : MODEL_HEALTHY;
}

void verdict_weigh(struct model *model)
{
    if (model->verdict.health != MODEL_HEALTHY) return;
    if (model->finding_count > 0 && model->findings[0].severity >= MODEL_WARNING)
        model->verdict.health = MODEL_DEGRADED;
}
