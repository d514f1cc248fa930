#include "tui/data/fetch_status.h"

#include "tools/triage/collect/failure.h"
#include "tools/triage/units.h"

void fetch_status_record(struct model_fetch *fetch, const struct key_answer *answer)
{
    if (answer->error == NULL)
        *fetch = (struct model_fetch){.asked = true, .good = true, .answered = answer->now};
    else
        model_fail(fetch, (struct model_failure){answer->is_refused ? MODEL_FORBIDDEN : MODEL_OTHER_TROUBLE,
                                                 answer->error});
}

static bool is_refused(const struct model_fetch *fetch)
{
    return fetch->asked && !fetch->good && failure_is_refusal(fetch->trouble);
}

/* Whether no member answers. Only the status is requested then, so the outcomes of other requests are outdated. */
static bool is_cut_off(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model_member_is_ours(model, model->members[i])) return false;
    return !model_waits_for_endpoints(model);
}

struct completeness fetch_status_of(const struct model *model, const struct model_fetch *fetch,
                                    const char *what)
{
    bool is_alone = is_cut_off(model), is_denied = is_refused(fetch);
    if (fetch->good && (!is_alone || fetch->answered >= model->now - model->interval))
        return completeness_complete();
    for (size_t i = 0; is_alone && i < model->member_count; i++)
        is_denied |= is_refused(&model->members[i]->status);
    if (is_denied && access_needs_login(&model->access))
        return completeness_of_prefix(&model->access, BYTES_EMPTY);
    if (is_denied) return completeness_refused("only a user with the root role may see %s", what);

    if (!fetch->asked && model->is_playback)
        return completeness_stopped(NULL, "the recording lacks %s", what);
    if (!fetch->asked && !is_alone) return completeness_reading(0, "%s", what);

    const char *why = is_alone ? "no member answers" : fetch->why;
    if (fetch->answered == 0) return completeness_stopped(NULL, "%s cannot be read: %s", what, why);
    int64_t age = model->now > fetch->answered ? model->now - fetch->answered : 0;
    return completeness_stale(NULL, "%s as of %s ago: %s", what, units_age(age).text, why);
}

struct completeness fetch_status_replicated(const struct model *model, struct completeness list)
{
    bool is_alone = model->members_up == 0 && model->finding_count > 0;
    const char *why = is_alone                           ? "no connection"
                      : model->verdict.reads == MODEL_NO ? "reads are failing"
                                                         : NULL;
    if (why != NULL && list.state == COMPLETENESS_COMPLETE)
        return completeness_stale("2 shows why", "%s", why);
    if (is_alone && list.state == COMPLETENESS_READING) return completeness_stopped("2 shows why", "%s", why);
    return list;
}

struct completeness fetch_status_of_leases(const struct model *model)
{
    struct completeness list = fetch_status_of(model, &model->lease_list, "the leases");
    if (is_refused(&model->lease_list) && !access_needs_login(&model->access))
        return completeness_refused("some leases hold keys that this user may not read; " COMPLETENESS_RETRY);
    if (model->leases > 0 && model->lease_id_count == 0)
        return completeness_stopped(NULL, "a flight recorder keeps only the number of leases");
    if (list.state == COMPLETENESS_COMPLETE && model->leases > MODEL_LEASE_IDS_MAX)
        return completeness_stopped(":lease list shows all", "only the first %d leases", MODEL_LEASE_IDS_MAX);
    return fetch_status_replicated(model, list);
}

struct completeness fetch_status_of_members(const struct model *model, member_fetch_fn *fetch_of,
                                            const void *context, const char *what)
{
    if (is_cut_off(model) || !model->member_list.asked)
        return fetch_status_of(model, &(struct model_fetch){0}, what);

    struct completeness all = fetch_status_of(model, &model->member_list, "the members");
    struct buf missing = {0};
    const char *why = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct model_fetch *fetch = fetch_of(context, member);
        bool is_silent =
            member->endpoint[0] == 0 || (member->status.asked && !model_member_is_ours(model, member));
        if (!member->listed) continue;
        if (!is_silent && fetch != NULL && (fetch->good || !fetch->asked || is_refused(fetch))) {
            all = completeness_worse(all, fetch_status_of(model, fetch, what));
            continue;
        }

        const char *reason = is_silent       ? "no answer"
                             : fetch == NULL ? "upstream etcd does not track this"
                                             : fetch->why;
        if (why != NULL && strcmp(why, reason) != 0) buf_printf(&missing, " (%s)", why);
        buf_printf(&missing, "%s%s", why != NULL ? ", " : "", model_member_label(member).text);
        why = reason;
    }

    if (why != NULL)
        all =
            completeness_worse(completeness_stopped(NULL, "without %s (%s)", buf_string(&missing), why), all);
    buf_deinit(&missing);
    return all;
}
