/* Gathers facts on who the members are: roles, foreign members and duplicates, versions, clocks and certificates. */
#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/listening.h"
#include "tools/triage/facts/gather_internal.h"

#include <stdio.h>

#define CLOCK_OFF      2.0           /* seconds; the Date header has a resolution of one second */
#define AFTER_ELECTION (15 * SECOND) /* for this long, any member's fault may have affected all clients */
#define SUCCESSOR_NEWS (10 * MINUTE)
enum { LEARNER_CLOSE = 1000 };

/* Reports expiring certificates. cetcd members also report those that clients never see: peer certificates and CAs. */
static void gather_certificates(const struct gathering *on)
{
    double left = on->now->certificate_ends - on->wall, days = on->now->file_days;
    if (days < CERTIFICATE_SOON_DAYS && !(left < (days + 2) * DAY_SECONDS))
        ADD_FACT(on, CERTIFICATE_ENDS,
                 .text = days < 0 ? TEXT("has expired: %s", on->now->expiring_file)
                                  : TEXT("expires within %.0f day%s: %s", days + 1, days > 0 ? "s" : "",
                                         on->now->expiring_file));
    else if (left <= CERTIFICATE_SOON_DAYS * DAY_SECONDS)
        ADD_FACT(on, CERTIFICATE_ENDS, .degree = left < CERTIFICATE_AT_ONCE_DAYS * DAY_SECONDS,
                 .text = left < 0                 ? TEXT("expired %s ago", gather_age(on, -left))
                         : left < 2 * DAY_SECONDS ? TEXT("expires in %s", gather_age(on, left))
                                                  : TEXT("expires in %.0f days", floor(left / DAY_SECONDS)));
}

void gather_identity(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_member *member = on->member;

    ADD_FACT(on, NAME, .text = member->is_foreign ? member->endpoint : TEXT("%s", LABEL(member)));
    ADD_FACT(on, ENDPOINT, .text = member->endpoint);
    if (member->from_user) ADD_FACT(on, GIVEN);
    if (member->is_foreign || member->metrics_endpoint[0] != 0 || (member->from_user && member->is_isolated))
        ADD_FACT(on, MISLEADS);
    if (member->is_foreign) return;

    if (member->has_id) ADD_FACT(on, ID, .text = TEXT("%" PRIx64, member->id));
    if (member->peer_url[0] != 0) ADD_FACT(on, PEER_URL, .text = member->peer_url);
    if (member->listed) ADD_FACT(on, LISTED);
    if (model_member_is_voter(model, member)) ADD_FACT(on, VOTER);
    if (member->is_learner) ADD_FACT(on, LEARNER);
    if (model->leader != 0 && member->id == model->leader) ADD_FACT(on, LEADER);
    if (model_member_is_original(member)) ADD_FACT(on, ORIGINAL);
    if (RATE(on, leader_changes) > 0) ADD_FACT(on, ELECTED);

    if (!member->is_up) return;
    if (on->now != NULL) gather_certificates(on);
    if (member->listed && member->intruder != 0 && model->now - member->intruded_at <= MINUTE)
        ADD_FACT(on, INTRUDED, .text = TEXT("%" PRIx64, member->intruder));
    /* Require a leader, too: while nothing is written, even a learner that is cut off does not lag. */
    if (member->is_learner && member->lag < LEARNER_CLOSE && member->leader != 0 &&
        !comma_list_has(model->intent.standby, member->name))
        ADD_FACT(on, LEARNER_READY, .value = member->lag);
}

/* Returns the listed member at whose address a foreign one answers, or NULL. A member that has never served is
 * matched by its peer URL. */
static const struct gathering *displaced_by(const struct gathering *foreign)
{
    EACH_MEMBER (each, foreign) {
        const struct model_member *member = each->member;
        if (!member->listed || member->is_up || each == foreign) continue;
        if (member->client_url[0] != 0 ? model_same_endpoint(member->client_url, foreign->member->endpoint)
                                       : listening_same_host(member->peer_url, foreign->member->endpoint))
            return each;
    }
    return NULL;
}

static void gather_foreign_members(const struct gathering *on)
{
    const struct model *model = on->model;
    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        bool is_leaderless =
            member->is_up ? member->leader == 0 : member->has_id && model_member_waits(member);
        if (is_leaderless && !member->listed && model->member_list.good && model->leader != 0)
            ADD_FACT(each, OUTCAST);
        if (!member->is_foreign) continue;

        const struct gathering *displaced = member->listed ? each : displaced_by(each);
        if (displaced != NULL)
            ADD_FACT(displaced, USURPED, .text = member->endpoint);
        else
            ADD_FACT(each, FOREIGN,
                     .text = TEXT("%" PRIx64 ", and the others are in %" PRIx64, member->cluster_id,
                                  model->cluster_id));
    }

    if (model_is_successor(model) && model->has_cluster_id && model->wall - model->renewed <= SUCCESSOR_NEWS)
        ADD_FACT(on, SUCCESSOR, .text = units_clock(model->renewed).text);

    for (size_t i = 0; i < model->alias_count; i++) {
        const struct model_member *member = model_member_by_id(model, model->aliases[i].id);
        if (!model->aliases[i].is_checked && HAS(on, MEMBERS_KNOWN))
            ADD_FACT(on, AWAIT_ANSWER, .value = PATIENCE_MOST);
        if (model->aliases[i].is_twin && member != NULL)
            ADD_FACT(on, TWINS, .text = TEXT("%s and %s", member->endpoint, model->aliases[i].endpoint));
    }

    for (size_t i = 1; i < model->member_count; i++) {
        const struct model_member *a = model->members[i - 1], *b = model->members[i]; /* sorted by name */
        const struct gathering *at = &on->all[a->is_up ? i : i - 1];
        if (!a->listed || !b->listed || a->name[0] == 0 || strcmp(a->name, b->name) != 0) continue;
        ADD_FACT(at, SAME_NAME, .text = TEXT("%s and %s", a->peer_url, b->peer_url));
        if (a->client_url[0] != 0 && strcmp(a->client_url, b->client_url) == 0 && !(a->is_up && b->is_up))
            ADD_FACT(at, SAME_URL, .text = a->client_url);
    }
}

/* Detects a split brain. A second quorum is proved by a read that began after the leader was known and succeeded
 * without that leader. A merely deposed leader cannot answer such a read. */
static void gather_split(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_member *leader = model_member_by_id(model, model->leader);
    uint64_t sides[2] = {0, 0};
    const char *names[2] = {NULL, NULL};

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        if (leader == NULL || !member->is_up || member->leader == 0) continue;
        bool is_apart = member->leader != leader->id;
        if (is_apart && (!experience_has_read_since(&member->experience,
                                                    model->now - (model->wall - model->leader_since)) ||
                         link_carries(link_of(model, member, leader).state) ||
                         link_carries(link_of(model, leader, member).state)))
            continue;
        sides[is_apart] |= facts_bit(each->subject);
        names[is_apart] = gather_join(on, names[is_apart], ", ", LABEL(member));
    }
    if (sides[0] == 0 || sides[1] == 0) return;

    int counts[2] = {mask_count(sides[0]), mask_count(sides[1])}, fewer = counts[1] < counts[0];
    ADD_FACT(counts[fewer] == 1 && counts[!fewer] > 1 ? &on->all[mask_first(sides[fewer])] : on, SPLIT,
             .others = UINT64_MAX, .text = TEXT("one side is %s, and the other is %s", names[0], names[1]));
}

static int minor_of(const char *version)
{
    int major, minor;
    return sscanf(version, "%4d.%3d", &major, &minor) == 2 ? major * 1000 + minor : 0;
}

static void gather_versions(const struct gathering *on)
{
    const char *oldest = NULL, *newest = NULL;
    int cluster = 0;
    bool is_whole = true, has_ours = false;
    uint64_t behind = 0;

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        is_whole &= member->is_up || !member->listed;
        if (!member->is_up) continue;
        if (oldest == NULL || strverscmp(member->version, oldest) < 0) oldest = member->version;
        if (newest == NULL || strverscmp(member->version, newest) > 0) newest = member->version;
        if (member->downgrade_to[0] != 0) ADD_FACT(on, DOWNGRADE, .text = member->downgrade_to);
        if (each->now != NULL && cluster == 0) cluster = each->now->cluster_version;
        has_ours |= each->now != NULL && !each->now->is_written_in_go;
    }
    if (oldest == NULL) return;

    EACH_MEMBER (each, on)
        if (each->member->is_up && strcmp(each->member->version, oldest) == 0)
            behind |= facts_bit(each->subject);
    if (strcmp(oldest, newest) != 0)
        ADD_FACT(on, VERSIONS_MIXED, .text = TEXT("%s and %s", oldest, newest), .others = behind);

    /* cetcd keeps the cluster version after taking over from etcd, so that a return to etcd stays possible. */
    bool is_on_purpose = has_ours && (cluster == 3004 || cluster == 3005) && !HAS(on, DOWNGRADE);
    if (is_whole && cluster != 0 && cluster < minor_of(oldest) && !is_on_purpose)
        ADD_FACT(on, VERSION_HELD, .text = TEXT("%d.%d", cluster / 1000, cluster % 1000));
}

static const char *offset_text(const struct gathering *on, double ahead)
{
    return TEXT("%s %s", fabs(ahead) < 1000 ? TEXT("%.0f s", fabs(ahead)) : gather_age(on, fabs(ahead)),
                ahead > 0 ? "ahead of" : "behind");
}

/* Reports clock offsets. If all members have about the same offset, it blames this machine's clock. */
static void gather_clocks(const struct gathering *on)
{
    size_t known = 0;
    double least = NAN, most = NAN;
    EACH_MEMBER (each, on) {
        if (!each->member->is_up || each->now == NULL || isnan(each->now->clock_ahead)) continue;
        known++;
        least = fmin(least, each->now->clock_ahead);
        most = fmax(most, each->now->clock_ahead);
    }
    if (known > 1 && most - least < CLOCK_OFF && fmin(fabs(least), fabs(most)) >= CLOCK_OFF) {
        ADD_FACT(on, OWN_CLOCK_OFF, .text = offset_text(on, -most));
        return;
    }
    EACH_MEMBER (each, on)
        if (each->member->is_up && each->now != NULL && fabs(each->now->clock_ahead) >= CLOCK_OFF)
            ADD_FACT(each, CLOCK_OFF, .text = offset_text(on, each->now->clock_ahead));
}

void gather_membership(const struct gathering *on)
{
    const struct model *model = on->model;
    if (model->member_list.answered != 0) ADD_FACT(on, MEMBERS_KNOWN);
    if (model->leader != 0) ADD_FACT(on, HAS_LEADER);
    if (model->leader_since_is_known && model->wall - model->leader_since < AFTER_ELECTION)
        ADD_FACT(on, ELECTED);
    if (model_has_witness(model)) ADD_FACT(on, WITNESSED);
    if (model->revision > 0) ADD_FACT(on, REVISION, .text = TEXT("%" PRId64, model->revision));
    if (model->endpoints_dropped > 0) ADD_FACT(on, TOO_MANY_MEMBERS);
    gather_foreign_members(on);
    gather_split(on);
    gather_versions(on);
    gather_clocks(on);
}
