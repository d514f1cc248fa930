/* Gathers facts on who the members are: roles, foreign members and duplicates, versions, clocks and certificates. */
#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/validity.h"
#include "tools/triage/collect/listening.h"
#include "tools/triage/facts/gather_internal.h"

#include <stdio.h>

/* a clock offset of this many seconds is reported; the Date header's resolution is one second */
#define CLOCK_OFF 2.0
/* for this long after an election, any member's fault may have affected all clients */
#define AFTER_ELECTION        (15 * SECOND)
#define SUCCESSOR_REPORT_TIME (10 * MINUTE)
enum { LEARNER_READY_LAG = 1000 };

void gather_identity(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_member *member = on->member;

    bool is_stranger = member->is_foreign && !member->listed;
    ADD_FACT(on, NAME, .text = is_stranger ? member->endpoint : TEXT("%s", LABEL(member)));
    ADD_FACT(on, ENDPOINT, .text = member->endpoint);
    if (member->from_user) ADD_FACT(on, GIVEN);
    bool is_given_but_cut_off = member->from_user && member->is_isolated;
    if (member->is_foreign || member->metrics_endpoint[0] != 0 || is_given_but_cut_off)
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
    if (member->listed && member->intruder != 0 && model->now - member->intruded_at <= MINUTE)
        ADD_FACT(on, INTRUDED, .text = TEXT("%" PRIx64, member->intruder));
    /* Require a leader, too: while nothing is written, even a learner that is cut off does not lag. */
    bool has_caught_up = member->lag < LEARNER_READY_LAG && member->leader != 0;
    if (member->is_learner && has_caught_up && !comma_list_has(model->intent.standby, member->name))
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

/* Whether clients of this cluster also write into the cluster of the foreign member. A loopback address that only the
 * member list names may lead to an unrelated etcd on this machine. */
static bool takes_our_writes(const struct model *model, const struct model_member *foreign)
{
    bool both_have_leaders = model->leader != 0 && foreign->status.good && foreign->leader != 0;
    bool is_used_by_clients = foreign->from_user || !listening_is_loopback(foreign->endpoint);
    return both_have_leaders && is_used_by_clients;
}

static const char *names_of(const struct gathering *on, uint64_t members)
{
    const char *names = NULL;
    EACH_BIT (index, members) names = gather_join(on, names, ", ", LABEL(on->all[index].member));
    return names;
}

/* Compares the foreign etcd with the member `on`, at whose address it answers. It counts as a stray only if stopping it
 * harms no other cluster, and does not take away the side that is further on. */
static void gather_usurper(const struct gathering *on, const struct model_member *usurper)
{
    const struct model *model = on->model;
    bool is_asked = usurper->foreign.cluster_id == usurper->cluster_id;
    const struct model_foreign foreign = is_asked ? usurper->foreign : (struct model_foreign){0};
    ADD_FACT(on, USURPED, .text = usurper->endpoint);
    if (!is_asked && usurper->status.good) ADD_FACT(on, AWAIT_ANSWER, .value = PATIENCE_SOME);

    uint64_t ours = 0;
    EACH_MEMBER (each, on)
        if (each->member->is_up) ours |= facts_bit(each->subject);
    bool has_name = foreign.name[0] != 0;
    const char *name = has_name ? TEXT(", named %s in a cluster of %zu,", foreign.name, foreign.members) : "";
    if (ours != 0)
        ADD_FACT(on, SIDES,
                 .text =
                     TEXT("that etcd%s is at revision %" PRId64 "; the cluster of %s is at revision %" PRId64,
                          name, usurper->revision, names_of(on, ours), model->revision));

    bool has_same_name = has_name && strcmp(foreign.name, on->member->name) == 0;
    if (has_name && !has_same_name) ADD_FACT(on, OTHER_NAME, .text = foreign.name);
    if (has_same_name && foreign.members == 1 && usurper->revision <= model->revision) ADD_FACT(on, STRAYED);
}

static void gather_foreign_member(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct gathering *displaced = member->listed ? on : displaced_by(on);
    if (displaced != NULL)
        gather_usurper(displaced, member);
    else
        ADD_FACT(on, FOREIGN,
                 .text = TEXT("%" PRIx64 ", and the others are in %" PRIx64, member->cluster_id,
                              on->model->cluster_id));
    if (takes_our_writes(on->model, member)) ADD_FACT(displaced != NULL ? displaced : on, SPLIT);
}

/* Whether the member was removed, but has not learned of it and waits for a leader. */
static bool is_outcast(const struct model *model, const struct model_member *member)
{
    bool is_leaderless = member->is_up ? member->leader == 0 : member->has_id && model_member_waits(member);
    bool is_list_current = model->member_list.good && model->leader != 0;
    return is_leaderless && !member->listed && is_list_current;
}

static void gather_foreign_members(const struct gathering *on)
{
    const struct model *model = on->model;
    EACH_MEMBER (each, on) {
        if (is_outcast(model, each->member)) ADD_FACT(each, OUTCAST);
        if (each->member->is_foreign) gather_foreign_member(each);
    }

    bool is_new_cluster = model->has_cluster_id && model->wall - model->renewed <= SUCCESSOR_REPORT_TIME;
    if (model_is_successor(model) && is_new_cluster)
        ADD_FACT(on, SUCCESSOR, .text = units_clock(model->renewed).text);

    EACH_OF (alias, model->aliases, model->alias_count) {
        const struct model_member *member = model_member_by_id(model, alias->id);
        if (!alias->is_checked && HAS(on, MEMBERS_KNOWN)) ADD_FACT(on, AWAIT_ANSWER, .value = PATIENCE_MOST);
        if (alias->is_twin && member != NULL)
            ADD_FACT(on, TWINS, .text = TEXT("%s and %s", member->endpoint, alias->endpoint));
    }
}

static void gather_same_names(const struct gathering *on)
{
    for (size_t i = 1; i < on->model->member_count; i++) {
        /* rows are sorted by name, so duplicates are adjacent */
        const struct model_member *a = on->model->members[i - 1], *b = on->model->members[i];
        bool has_same_name = a->name[0] != 0 && strcmp(a->name, b->name) == 0;
        if (!a->listed || !b->listed || !has_same_name) continue;

        const struct gathering *at = &on->all[a->is_up ? i : i - 1];
        bool has_same_url = a->client_url[0] != 0 && strcmp(a->client_url, b->client_url) == 0;
        bool both_answer = a->is_up && b->is_up;
        ADD_FACT(at, SAME_NAME, .text = TEXT("%s and %s", a->peer_url, b->peer_url));
        if (has_same_url && !both_answer) ADD_FACT(at, SAME_URL, .text = a->client_url);
    }
}

/* Whether the member has a quorum without `leader`. The proof is a read that began after that leader was known, and
 * succeeded while the two had no link. A merely deposed leader cannot answer such a read. */
static bool has_own_quorum(const struct model *model, const struct model_member *member,
                           const struct model_member *leader)
{
    int64_t leader_known = model->now - (model->wall - model->leader_since);
    bool is_linked = link_carries(link_of(model, member, leader).state) ||
                     link_carries(link_of(model, leader, member).state);
    return !is_linked && experience_has_read_since(&member->experience, leader_known);
}

/* Detects a split brain: two leaders in one cluster, each with a quorum. */
static void gather_split(const struct gathering *on)
{
    const struct model *model = on->model;
    const struct model_member *leader = model_member_by_id(model, model->leader);
    uint64_t with_leader = 0, apart = 0;
    if (leader == NULL) return;

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        if (!member->is_up || member->leader == 0) continue;
        if (member->leader == leader->id)
            with_leader |= facts_bit(each->subject);
        else if (has_own_quorum(model, member, leader))
            apart |= facts_bit(each->subject);
    }
    if (with_leader == 0 || apart == 0) return;

    /* Name a member only if it stands alone against several. */
    uint64_t smaller = mask_count(apart) < mask_count(with_leader) ? apart : with_leader;
    bool is_one_against_many = mask_count(smaller) == 1 && mask_count(with_leader | apart) > 2;
    const struct gathering *blamed = is_one_against_many ? &on->all[mask_first(smaller)] : on;
    ADD_FACT(blamed, SPLIT);
    ADD_FACT(blamed, TWO_LEADERS, .others = UINT64_MAX,
             .text =
                 TEXT("one side is %s, and the other is %s", names_of(on, with_leader), names_of(on, apart)));
}

/* Returns a text such as "1 of 3 done", for a change that is made on one member after another. */
static const char *progress_text(const struct gathering *on, size_t done)
{
    size_t all = 0;
    EACH_MEMBER (each, on) all += each->member->listed || each->member->is_up;
    return TEXT("%zu of %zu done", done, all);
}

static struct scrape_rotation rotation_of(const struct gathering *on, size_t side)
{
    return on->member->is_up && on->now != NULL ? on->now->rotations[side] : (struct scrape_rotation){0};
}

/* Reports the first step of a CA rotation that only some members have taken. Reports nothing if all members
 * are at the same step, since they may trust several CAs on purpose. */
static bool gather_rotation(const struct gathering *on, size_t side)
{
    static const char *const steps[] = {"trust the new CA", "reissue the certificates", "drop the old CA"};
    uint64_t target = 0, known = 0, waiting[ARRAY_COUNT(steps) + 1] = {0};
    EACH_MEMBER (each, on)
        if (rotation_of(each, side).trusts_older) target = rotation_of(each, side).newest;

    EACH_MEMBER (each, on) {
        const struct scrape_rotation rotation = rotation_of(each, side);
        if (target == 0 || rotation.newest == 0) continue;
        int taken = rotation.newest != target ? 0 : 1 + rotation.is_reissued + !rotation.trusts_older;
        waiting[taken] |= facts_bit(each->subject);
        known |= facts_bit(each->subject);
    }

    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        if (waiting[i] == 0 || waiting[i] == known) continue;
        ADD_FACT(on, CA_ROTATING, .others = waiting[i],
                 .text =
                     TEXT("%s, %s", steps[i], progress_text(on, (size_t)mask_count(known & ~waiting[i]))));
        return true;
    }
    return false;
}

static int minor_of(const char *version)
{
    int major, minor;
    return sscanf(version, "%4d.%3d", &major, &minor) == 2 ? major * 1000 + minor : 0;
}

/* Returns the member's cetcd release, or NULL if that is unknown or the member is the original etcd. */
static const char *release_of(const struct gathering *on)
{
    return on->member->is_up && on->now != NULL && !on->now->is_written_in_go ? on->now->release : NULL;
}

/* All releases of cetcd report the same version of etcd, so an upgrade between them shows only in a metric. */
static void gather_releases(const struct gathering *on)
{
    const char *newest = "";
    uint64_t behind = 0;
    size_t done = 0;
    EACH_MEMBER (each, on)
        if (release_of(each) != NULL && strverscmp(release_of(each), newest) > 0) newest = release_of(each);
    EACH_MEMBER (each, on) {
        if (release_of(each) == NULL) continue;
        if (strcmp(release_of(each), newest) == 0)
            done++;
        else
            behind |= facts_bit(each->subject);
    }
    if (behind != 0)
        ADD_FACT(on, VERSIONS_MIXED,
                 .text = TEXT("cetcd %s and earlier, %s", newest, progress_text(on, done)), .others = behind);
}

static void gather_versions(const struct gathering *on)
{
    const char *oldest = NULL, *newest = NULL;
    int cluster = 0;
    bool is_whole = true, has_cetcd = false;
    uint64_t behind = 0;

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        is_whole &= member->is_up || !member->listed;
        if (!member->is_up) continue;
        if (oldest == NULL || strverscmp(member->version, oldest) < 0) oldest = member->version;
        if (newest == NULL || strverscmp(member->version, newest) > 0) newest = member->version;
        if (member->downgrade_to[0] != 0) ADD_FACT(on, DOWNGRADE, .text = member->downgrade_to);
        if (each->now != NULL && cluster == 0) cluster = each->now->cluster_version;
        has_cetcd |= each->now != NULL && !each->now->is_written_in_go;
    }
    if (oldest == NULL) return;

    size_t done = 0;
    EACH_MEMBER (each, on) {
        if (!each->member->is_up) continue;
        if (strcmp(each->member->version, oldest) == 0) behind |= facts_bit(each->subject);
        done += strcmp(each->member->version, HAS(on, DOWNGRADE) ? oldest : newest) == 0;
    }
    if (strcmp(oldest, newest) != 0)
        ADD_FACT(on, VERSIONS_MIXED, .text = TEXT("%s and %s, %s", oldest, newest, progress_text(on, done)),
                 .others = behind);
    else
        gather_releases(on);

    /* cetcd keeps the cluster version after taking over from etcd, so that a return to etcd stays possible. */
    bool is_taken_over = has_cetcd && (cluster == 3004 || cluster == 3005);
    bool is_on_purpose = is_taken_over && !HAS(on, DOWNGRADE);
    bool is_held = cluster != 0 && cluster < minor_of(oldest);
    if (is_whole && is_held && !is_on_purpose)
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
    if (model_has_informant(model)) ADD_FACT(on, WITNESSED);
    if (model->revision > 0) ADD_FACT(on, REVISION, .text = TEXT("%" PRId64, model->revision));
    if (model->endpoints_dropped > 0) ADD_FACT(on, TOO_MANY_MEMBERS);
    gather_foreign_members(on);
    gather_same_names(on);
    gather_split(on);
    gather_versions(on);
    if (!gather_rotation(on, 0)) gather_rotation(on, 1);
    gather_clocks(on);
}
