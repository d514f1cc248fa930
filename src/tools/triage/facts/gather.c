#include "base/cstring.h"
#include "tools/triage/facts/gather_internal.h"

#include <stdlib.h>

/* Sets on->recent, the source of the member's recent warnings and slow calls: its own report, or else its log
 * on this host. */
static void find_recent(struct gathering *on)
{
    const struct model_host *host = on->model->host;
    for (size_t i = 0; host != NULL && i < host->member_count; i++)
        if (host->members[i].serial == on->member->serial && !on->member->is_foreign)
            on->local = &host->members[i];

    const Cetcdpb__Report *log = on->local != NULL ? on->local->log : NULL;
    on->recent = on->report != NULL ? on->report : log != NULL ? log : on->cluster->recent;
    on->recent_age =
        on->recent == log ? fmax(0, on->wall - (double)on->local->log_read / 1e9) : on->report_age;
}

struct facts *gather_facts(const struct model *model, struct arena *arena)
{
    static gather_fn *const of_members[] = {gather_identity,   gather_certificates, gather_survey,
                                            gather_experience, gather_reachability, gather_replication,
                                            gather_process,    gather_log,          gather_disk,
                                            gather_member_load};
    static gather_fn *const of_cluster[] = {
        gather_membership, gather_access,   gather_links,           gather_slow_periods,
        gather_data,       gather_settings, gather_shared_slowness, gather_client_load,
        gather_rules,      gather_host,     gather_vital_signs};

    static const Cetcdpb__Report nothing = CETCDPB__REPORT__INIT;
    struct gathering *all = arena_zalloc(arena, (model->member_count + 1) * sizeof(*all)),
                     *cluster = &all[model->member_count];
    *cluster = (struct gathering){.model = model,
                                  .facts = facts_new(arena),
                                  .arena = arena,
                                  .subject = FACTS_CLUSTER,
                                  .wall = (double)model->wall / 1e9,
                                  .all = all,
                                  .cluster = cluster,
                                  .recent = &nothing};

    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        all[i] = *cluster;
        all[i].subject = i;
        all[i].member = member;
        all[i].report = member->report;
        all[i].report_age = (double)(model->now - member->reported) / 1e9;
        find_recent(&all[i]);
        if (!member->has_metrics || member->is_foreign) continue;
        all[i].now = model_scrape(member, 0);
        all[i].first = model_scrape(member, member->scrape_count - 1);
    }

    for (size_t k = 0; k < ARRAY_COUNT(of_members); k++)
        EACH_MEMBER (each, cluster)
            if (!each->member->is_foreign || of_members[k] == gather_identity) of_members[k](each);
    for (size_t k = 0; k < ARRAY_COUNT(of_cluster); k++) of_cluster[k](cluster);
    return cluster->facts;
}

const struct gathering *gather_by_id(const struct gathering *on, uint64_t id)
{
    EACH_MEMBER (each, on)
        if (each->member->has_id && each->member->id == id) return each;
    return on->cluster;
}

double gather_span(const struct gathering *on)
{
    return on->now == NULL ? 0 : (double)(on->now->at - on->first->at) / 1e9;
}

const char *gather_age(const struct gathering *on, double seconds)
{
    return TEXT("%s", units_age((int64_t)(fmax(0, fmin(seconds, 1e9)) * 1e9)).text);
}

const char *gather_join(const struct gathering *on, const char *list, const char *separator, const char *part)
{
    return list == NULL ? TEXT("%s", part) : TEXT("%s%s%s", list, separator, part);
}

const char *gather_initial_cluster(const struct gathering *on, const char *unnamed)
{
    const char *list = NULL;
    EACH_MEMBER (each, on)
        if (each->member->listed)
            list = gather_join(on, list, ",",
                               TEXT("%s=%s", each->member->name[0] != 0 ? each->member->name : unnamed,
                                    each->member->peer_url));
    return list;
}

const char *gather_setting(const struct gathering *on, const char *name)
{
    return on->member == NULL ? NULL : model_setting(on->member, name);
}

enum sign gather_sign(const Cetcdpb__Condition *condition)
{
    const ProtobufCEnumValue *kind =
        protobuf_c_enum_descriptor_get_value(&cetcdpb__condition__kind__descriptor, (int)condition->kind);
    return kind != NULL && condition->kind != CETCDPB__CONDITION__KIND__OTHER
               ? sign_named(kind->name)
               : sign_of(AT_MESSAGE, condition->message);
}

/* Classifies the request in a slow-apply warning, whose detail names its kind. */
static enum sign request_of(const Cetcdpb__Condition *condition)
{
    return gather_sign(condition) == SIGN_SLOW_APPLY ? sign_of(AT_MESSAGE, condition->detail) : SIGN_NONE;
}

const Cetcdpb__Condition *gather_logged(const struct gathering *on, enum sign sign, double seconds)
{
    const Cetcdpb__Condition *newest = NULL;
    EACH_LISTED (condition, on->recent, conditions)
        if (gather_tally(condition->recent, condition->n_recent, seconds, 0).count > 0 &&
            (newest == NULL || condition->recent[0]->age < newest->recent[0]->age) &&
            (gather_sign(condition) == sign || request_of(condition) == sign))
            newest = condition;
    return newest;
}

const char *gather_logged_detail(const struct gathering *on, enum sign sign)
{
    const Cetcdpb__Condition *condition = gather_logged(on, sign, INFINITY);
    return condition == NULL ? NULL : condition->detail;
}

bool gather_has_symptoms(const struct gathering *on)
{
    return (MEMBERS_WITH(on, SLOW) | MEMBERS_WITH(on, FAILING)) != 0;
}

struct tally gather_tally(Cetcdpb__Occurrence *const *recent, size_t count, double window, double least)
{
    enum { FULL = 16 }; /* a member keeps only this many occurrences, which may not cover the window */
    struct tally tally = {.count = 0};
    double covered = 0;
    for (size_t i = 0; i < count && recent[i]->age / 1e3 <= window; i++) {
        double took = recent[i]->took / 1e3;
        covered = recent[i]->age / 1e3 + took;
        if (took < least) continue;
        tally.count++;
        tally.seconds += took;
        tally.longest = fmax(tally.longest, took);
    }
    tally.share = fmin(1, tally.seconds / (tally.count >= FULL && covered > 0 ? covered : window));
    return tally;
}

struct tally gather_stalls(const struct gathering *on, double window, double least)
{
    return gather_tally(on->recent->stalls, on->recent->n_stalls, window, least);
}
