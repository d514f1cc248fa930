/* derive: computes the model's derived values from the members' answers: rates, the leader, alarms and
 * cluster totals. */
#include "base/duration.h"
#include "tools/triage/collect/distance.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/collect/model_internal.h"
#include "tools/triage/collect/trend.h"
#include "tools/triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define TRAFFIC_SAMPLE_LIFETIME (30 * SECOND) /* how long a sample of written keys stays valid */

/* An answer counts as fresh for two intervals plus the time that a slow answer may take. */
enum { FRESH_SLACK_SECONDS = 2 };
/* A new model needs two more refreshes: one to ask the members found in the member list, and one to get rates. */
enum { START_REFRESHES = 2 };
enum { JUST_STARTED_SECONDS = 5, DISK_HANGS_SECONDS = 3 };
enum { MEDIAN_SYNCS_MIN = 3, MEDIAN_SCRAPES_MIN = 4, GROWTH_LEAST_SECONDS = 60, GROWTH_STEPS_LEAST = 3 };

bool model_is_fresh(const struct model *model, const struct model_fetch *fetch)
{
    int64_t period = fetch->period > 0 ? fetch->period : model->interval;
    return fetch->good &&
           model->now - fetch->answered <= 2 * period + FRESH_SLACK_SECONDS * SECOND + model->slack;
}

bool model_is_from_start(const struct model *model, int64_t wall)
{
    return model->begun == 0 || wall <= model->begun + START_REFRESHES * model->interval;
}

int64_t model_age(const struct model *model, const struct model_fetch *fetch)
{
    if (fetch->answered == 0) return -1;
    return model->now > fetch->answered ? model->now - fetch->answered : 0;
}

const struct scrape *model_scrape(const struct model_member *member, size_t age)
{
    return &member->scrapes[(member->scrape_next + MODEL_WINDOW - 1 - age) % MODEL_WINDOW];
}

bool model_member_is_original(const struct model_member *member)
{
    return member->metrics.answered != 0 && model_scrape(member, 0)->is_written_in_go;
}

const char *model_setting(const struct model_member *member, const char *name)
{
    EACH_LISTED (setting, member->report, settings)
        if (strcmp(setting->name, name) == 0) return setting->value;
    return NULL;
}

double model_uptime(const struct model *model, const struct model_member *member)
{
    if (member->report != NULL)
        return (double)member->report->uptime / 1e3 + (double)(model->now - member->reported) / 1e9;
    if (!member->has_metrics) return NAN;
    const struct scrape *scrape = model_scrape(member, 0);
    double ahead = fabs(scrape->clock_ahead) > 1 ? scrape->clock_ahead : 0;
    return (double)model->wall / 1e9 + ahead - scrape->started;
}

const char *model_member_state(const struct model *model, const struct model_member *member)
{
    static const char *const troubles[] = {
        [MODEL_ANSWERS] = "asking",      [MODEL_REFUSED] = "down",        [MODEL_UNREACHABLE] = "away",
        [MODEL_HANGS] = "silent",        [MODEL_TLS] = "TLS refused",     [MODEL_LOGIN] = "login",
        [MODEL_OTHER_TROUBLE] = "fails", [MODEL_EXPIRED] = "TLS refused", [MODEL_LOGIN_REFUSED] = "login",
        [MODEL_FORBIDDEN] = "login",     [MODEL_LOGIN_SLOW] = "login",    [MODEL_PROXY] = "away",
    };

    if (member->is_foreign) return "foreign";
    if (member->is_unseen) return "not seen";
    if (member->is_up && member->leader == 0) return "no leader";
    if (member->is_up && member->id == member->leader && member->term < model->term) return "ex-leader";
    if (member->is_up)
        return member->is_learner ? "learner" : member->id == member->leader ? "leader" : "follower";

    EACH_OF (finding, model->findings, model->finding_count)
        if (finding->member == member->serial && finding->state != NULL) return finding->state;

    if (member->endpoint[0] == 0) return "unstarted";
    if (model_member_waits(member)) return "waits";
    /* The member runs, but its address leads to another member, as at a load balancer, or is unreachable from
     * here. */
    if (member->is_connected && (member->advertised.good || member->trouble == MODEL_REFUSED)) return "away";
    return troubles[member->trouble];
}

/* Why the member does not answer, according to its last failure. */
static enum model_trouble trouble_of(const struct model_member *member)
{
    if (member->is_fresh || member->is_foreign || !member->status.asked) return MODEL_ANSWERS;
    if (member->status.good) return MODEL_HANGS; /* it answered once and has been silent since */
    /* A call that waits for a silent proxy only runs into its deadline, whereas the metrics request names it. */
    bool has_timed_out = member->status.trouble == MODEL_HANGS || member->status.trouble == MODEL_LOGIN_SLOW;
    if (has_timed_out && model_proxy_fails(&member->metrics)) return MODEL_PROXY;
    /* The metrics page needs no login. If it fails too, the whole member hangs, not just the login. */
    if (member->status.trouble == MODEL_LOGIN_SLOW && !member->metrics.good) return MODEL_HANGS;
    return member->status.trouble;
}

double model_log_wait(const struct model_member *member)
{
    if (member->report != NULL) return member->report->log_wait / 1e3;
    return member->has_metrics ? model_scrape(member, 0)->log_wait : NAN;
}

bool model_member_is_voter(const struct model *model, const struct model_member *member)
{
    return !member->is_foreign && !member->is_learner && (member->listed || model->member_list.answered == 0);
}

int64_t model_quota_full_in(const struct model_member *member)
{
    enum { HORIZON = 60 }; /* predict at most this multiple of the observed period */
    if (!(member->growth > 0) || !(member->quota_used > 0)) return 0;
    double left =
        ((double)member->db_size / member->quota_used - (double)member->db_size) / member->growth * 1e9;
    return left > 0 && left < HORIZON * (double)member->growth_span ? (int64_t)left : 0;
}

static double clients_read_rate(const struct scrape *before, const struct scrape *now, int64_t span)
{
    return scrape_rate(scrape_ended(before, API_CLASS_READ), scrape_ended(now, API_CLASS_READ), span) -
           scrape_rate(before->own_reads, now->own_reads, span);
}

static void derive_metrics(struct model *model, struct model_member *member)
{
    member->put_rate = member->range_rate = member->delete_rate = member->txn_rate = NAN;
    member->failure_rate = member->proposal_rate = member->cpu = member->event_rate = NAN;
    member->fsync = member->commit = member->range = member->fsync_typical = NAN;
    member->sent_rate = member->grant_rate = NAN;
    member->has_metrics = member->scrape_count > 0 && model_is_fresh(model, &member->metrics);
    if (!member->has_metrics || member->scrape_count < 2) return;

    const struct scrape *now = model_scrape(member, 0);
    const struct scrape *last = model_scrape(member, 1),
                        *first = model_scrape(member, member->scrape_count - 1);
    int64_t span = now->at - last->at;

    member->put_rate = scrape_rate(last->puts, now->puts, span);
    /* Also compute the rate over two intervals, and use the lower one. We may count one of our own reads a
     * scrape earlier than the member does, which evens out over two intervals. */
    const struct scrape *before_last = model_scrape(member, member->scrape_count > 2 ? 2 : 1);
    member->range_rate = clients_read_rate(last, now, span);
    if (scrape_ended(before_last, API_CLASS_READ) <= scrape_ended(last, API_CLASS_READ) &&
        clients_read_rate(before_last, now, span) < member->range_rate)
        member->range_rate = clients_read_rate(before_last, now, span);
    if (member->range_rate < 0) member->range_rate = 0;

    member->delete_rate =
        scrape_rate(scrape_ended(last, API_CLASS_DELETE), scrape_ended(now, API_CLASS_DELETE), span);
    member->txn_rate = scrape_rate(scrape_ended(last, API_CLASS_TXN), scrape_ended(now, API_CLASS_TXN), span);
    member->failure_rate = scrape_rate(last->rpc_failures, now->rpc_failures, span);
    member->event_rate = scrape_rate(last->watch_events, now->watch_events, span) -
                         scrape_rate(last->own_events, now->own_events, span);
    if (member->event_rate < 0) member->event_rate = 0;
    member->proposal_rate = scrape_rate(last->proposals_committed, now->proposals_committed, span) -
                            scrape_rate(last->own_entries, now->own_entries, span);
    if (member->proposal_rate < 0) member->proposal_rate = 0;
    member->cpu = scrape_rate(last->cpu, now->cpu, span);

    member->sent_rate = scrape_rate(first->sent, now->sent, now->at - first->at) -
                        scrape_rate(first->own_sent, now->own_sent, now->at - first->at);
    if (member->sent_rate < 0) member->sent_rate = 0;
    member->grant_rate = scrape_rate(first->leases_granted, now->leases_granted, now->at - first->at);

    /* Compute the median only from several scrapes, so that one bad second is not reported as a slow disk. */
    bool is_long = member->scrape_count >= MEDIAN_SCRAPES_MIN || model->is_glance;
    if (is_long && histogram_observed(&first->fsync, &now->fsync) >= MEDIAN_SYNCS_MIN)
        member->fsync_typical = histogram_quantile(&first->fsync, &now->fsync, 0.5);
    member->fsync = histogram_quantile(&first->fsync, &now->fsync, 0.99);
    member->commit = histogram_quantile(&first->commit, &now->commit, 0.99);
    member->range = histogram_quantile(&first->range, &now->range, 0.99);
}

static struct waits waits_since(const struct model_member *member, size_t age)
{
    if (!member->has_metrics || member->scrape_count < 2) return (struct waits){0};
    const struct scrape *then = model_scrape(member, age), *now = model_scrape(member, 0);
    return waits_between(&then->waits, &now->waits, now->at - then->at, now->own_reads - then->own_reads);
}

static void derive_waits(struct model_member *member)
{
    struct waits last = waits_since(member, 1);
    member->waits = waits_since(member, member->scrape_count - 1);
    for (enum wait wait = 0; wait < WAITS; wait++)
        ring_push(&member->wait_history[wait], last.source == WAITS_UNKNOWN ? NAN : last.of[wait]);
}

static void add_change_events(struct model *model, struct model_member *member)
{
    const struct model_label named = model_member_label(member);
    const char *label = named.text;
    if (member->is_unseen) return;

    if (member->was_up && !member->is_up) {
        bool is_silent = member->trouble == MODEL_REFUSED || member->trouble == MODEL_UNREACHABLE ||
                         member->trouble == MODEL_HANGS || member->status.good;
        if (is_silent)
            model_add_event(model, MODEL_ALERT, "%s does not answer", label);
        else
            model_add_event(model, MODEL_ALERT, "%s cannot be asked: %s", label, member->status.why);
        member->down_since = model->wall;
    }

    if (!member->was_up && member->is_up && member->down_since != 0) {
        model_add_event(model, MODEL_NOTE, "%s answers again, after %s", label,
                        units_age(model->wall - member->down_since).text);
        member->down_since = 0;
    }
    member->was_up = member->is_up;

    /* The lower threshold for recovery avoids a series of events when the latency stays near the limit. */
    double threshold = member->was_slow ? MODEL_FSYNC_SLOW * 0.8 : MODEL_FSYNC_SLOW;
    if (isnan(member->fsync_typical)) return;
    bool is_slow = member->fsync_typical > threshold;
    if (is_slow && !member->was_slow)
        model_add_event(model, MODEL_WARNING, "%s WAL fsync takes more than %s now", label,
                        units_seconds(MODEL_FSYNC_SLOW).text);
    member->was_slow = is_slow;
}

/* Computes the database's growth rate since it last shrank. The rate is unknown if the size has been constant
 * for longer than it grew, as after a bulk load. If the last scrapes show much faster growth, their rate is
 * used instead. */
static void derive_growth(struct model *model, struct model_member *member)
{
    if (!member->is_fresh) return;
    if (member->db_size > member->grown_to) member->grown_at = model->now;
    if (member->grown_since == 0 || member->db_size < member->grown_to ||
        member->db_size == member->grown_from) {
        member->grown_since = member->grown_at = model->now;
        member->grown_from = member->db_size;
    }
    member->grown_to = member->db_size;
    member->growth_span = model->now - member->grown_since;

    int64_t grew_for = member->grown_at - member->grown_since;
    bool goes_on = grew_for >= GROWTH_LEAST_SECONDS * SECOND && model->now - member->grown_at < grew_for;
    member->growth =
        goes_on ? scrape_rate((double)member->grown_from, (double)member->grown_to, member->growth_span)
                : NAN;

    const struct trend recent = TREND(member, db_size, 0);
    if (recent.steps < GROWTH_STEPS_LEAST || recent.rate <= 2 * member->growth) return;
    member->growth = recent.rate;
    member->growth_span = recent.span;
}

/* Decides whether the last report is current. The limit allows an extra second for reports relayed by a peer. */
static void derive_report(const struct model *model, struct model_member *member)
{
    int64_t limit = model->interval + (FRESH_SLACK_SECONDS + 1) * SECOND +
                    (member->is_up ? model->slack : model->own_delay);
    bool is_current = member->last_report != NULL && model->now - member->reported <= limit &&
                      member->last_report->last_words[0] == 0 && !member->is_foreign;
    member->report = is_current ? member->last_report : NULL;
    /* An old report is kept only to explain why a member is silent, so drop it once the member answers. */
    if (!is_current && member->is_up && member->status.answered > member->reported + limit)
        model_drop_report(member);
}

/* Returns a bit mask of the gRPC codes whose failures at this member are attributed to traffic rules. Metrics
 * do not separate a rule's refusals from other errors with the same code. The member's report lists only
 * those other errors, so a code that recurs there is left out of the mask. */
static unsigned ruled_codes(const struct model *model, const struct model_member *member)
{
    const Cetcdpb__Report *report = member->report;
    if (report == NULL || (model->clients.supports_rules && model->clients.rule_count == 0)) return 0;

    unsigned codes = 1U << GRPC_PERMISSION_DENIED | 1U << GRPC_RESOURCE_EXHAUSTED;
    EACH_LISTED (refusal, report, refusals)
        if (refusal->weight > 1 && refusal->code < GRPC_CODES) codes &= ~(1U << refusal->code);
    return codes;
}

static void derive_experience(const struct model *model, struct model_member *member)
{
    struct experience *experience = &member->experience;
    const struct scrape *scrapes[MODEL_WINDOW];
    /* Ignore the metrics while our login is refused: they count our own attempts as failed calls. */
    bool counts = member->has_metrics && !member->is_foreign && member->trouble != MODEL_LOGIN_REFUSED;
    size_t count = counts ? member->scrape_count : 0;
    for (size_t age = 0; age < count; age++) scrapes[age] = model_scrape(member, age);
    experience->ruled_codes = ruled_codes(model, member);
    experience_derive(experience, scrapes, count, model->now, model->interval);
    ring_push(&member->read_history, experience->read_peak);
    ring_push(&member->write_history, experience->write_p99);
}

static void derive_member(struct model *model, struct model_member *member)
{
    member->is_foreign = model_member_is_foreign(model, member);
    member->is_fresh = !member->is_foreign && model_is_fresh(model, &member->status);
    if (model_member_by_id(model, member->intruder) != NULL) member->intruder = 0;
    member->is_up = member->is_fresh;
    member->trouble = trouble_of(member);

    derive_metrics(model, member);
    derive_waits(member);
    double quota = (double)member->quota;
    if (quota <= 0 && member->has_metrics) quota = model_scrape(member, 0)->quota;
    member->quota_used = member->is_fresh && quota > 0 ? (double)member->db_size / quota : NAN;
    derive_growth(model, member);
    derive_report(model, member);

    ring_push(&member->fsync_history, member->fsync);
    ring_push(&member->commit_history, member->commit);
    ring_push(&member->round_trip_history, member->is_fresh ? (double)member->round_trip / 1e9 : NAN);
    add_change_events(model, member);
}

/* Finds the leader named by the members with the highest term. Members that know no leader do not count: one
 * that is cut off may have a higher term. */
static void find_leader(const struct model *model, uint64_t *term, uint64_t *leader)
{
    *term = *leader = 0;
    EACH_ROW (member, model) {
        if (!member->is_up || member->leader == 0 || member->term < *term) continue;
        *term = member->term;
        *leader = member->leader;
    }
}

/* Whether there may be a leader that we cannot see. Members that refuse our login or are out of reach may have one,
 * if they are a majority or if no other member answers. */
static bool is_leader_hidden(const struct model *model)
{
    size_t voters = 0, may_run = 0, leaderless = 0;
    if (model->leader != 0) return false;
    EACH_ROW (member, model) {
        if (!model_member_is_voter(model, member)) continue;
        bool tells = member->is_up || (member->has_metrics && model_scrape(member, 0)->has_leader == 0);
        voters++;
        leaderless += tells;
        may_run += !tells && member->trouble != MODEL_REFUSED && member->endpoint[0] != 0;
    }
    return may_run > (leaderless == 0 ? 0 : voters / 2);
}

static void derive_leader(struct model *model)
{
    uint64_t term, leader, before = model->last_leader;
    find_leader(model, &term, &leader);
    if (leader != 0) model->term = term;
    EACH_ROW (member, model)
        if (leader == 0 && member->is_up && member->term > model->term) model->term = member->term;
    model->leader = leader;

    if (is_leader_hidden(model)) {
        model->leaderless_since = 0;
        return;
    }
    if (leader == 0 && model->leader_since != 0 && model->leaderless_since == 0)
        model->leaderless_since = model->wall;
    if (leader == before) return;

    const struct model_member *new = model_member_by_id(model, leader),
                              *old = model_member_by_id(model, before);
    struct model_label new_label = {"?"}, old_label = {"none"};
    if (new != NULL) new_label = model_member_label(new);
    if (old != NULL) old_label = model_member_label(old);

    model->last_leader = leader;
    if (leader == 0) {
        model_add_event(model, MODEL_ALERT, "leader %s lost", old_label.text)->is_election = true;
        return;
    }

    bool is_first = model->leader_since == 0;
    model->leader_since = model->wall;
    model->leader_since_is_known = !is_first;
    if (!is_first) {
        model->elections[model->election_count++ % MODEL_ELECTIONS_MAX] = model->wall;
        model_add_event(model, MODEL_WARNING, "leader %s (term %" PRIu64 "), before %s", new_label.text, term,
                        old_label.text)
            ->is_election = true;
    }
    model->leaderless_since = 0;
}

/* Updates the cluster's revision. Only the leader can lower it, as after a restore; a lagging member cannot. */
static void derive_revision(struct model *model)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    if (leader != NULL && leader->is_fresh) model->revision = leader->revision;
    EACH_ROW (member, model)
        if (member->is_fresh && member->revision > model->revision) model->revision = member->revision;
}

static void add_known(double *sum, double value)
{
    if (isnan(value)) return;
    *sum = isnan(*sum) ? value : *sum + value;
}

static void derive_sums(struct model *model)
{
    model->put_rate = model->range_rate = model->txn_rate = model->watchers = NAN;
    model->proposal_rate = model->commit = model->range = model->fsync_worst = model->keys = NAN;
    model->fsync_worst_member = NULL;

    EACH_ROW (member, model) {
        if (!member->has_metrics || member->is_foreign) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        model->put_rate = fmax(model->put_rate, member->put_rate);
        add_known(&model->range_rate, member->range_rate);
        add_known(&model->txn_rate, member->txn_rate);
        add_known(&model->watchers, scrape->watchers);
        model->keys = fmax(model->keys, scrape->keys);
        model->proposal_rate = fmax(model->proposal_rate, member->proposal_rate);
        model->commit = fmax(model->commit, member->commit);
        model->range = fmax(model->range, member->range);
        if (isnan(member->fsync) || member->fsync <= model->fsync_worst) continue;
        model->fsync_worst = member->fsync;
        model->fsync_worst_member = member;
    }

    /* Prefer the leader's rates: a member that catches up applies more than clients write. */
    const struct model_member *leader = model_member_by_id(model, model->leader);
    if (leader != NULL && !isnan(leader->put_rate)) {
        model->put_rate = leader->put_rate;
        model->proposal_rate = leader->proposal_rate;
    }

    ring_push(&model->put_history, model->put_rate);
    ring_push(&model->range_rate_history, model->range_rate);
    ring_push(&model->proposal_history, model->proposal_rate);
    ring_push(&model->commit_history, model->commit);
    ring_push(&model->range_history, model->range);
    ring_push(&model->fsync_history, model->fsync_worst);
}

static void derive_lag(struct model *model)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    EACH_ROW (member, model) {
        member->lag = NAN;
        if (!member->is_fresh || leader == NULL || !leader->is_fresh) continue;
        member->lag = leader->index > member->applied ? (double)(leader->index - member->applied) : 0;
    }
}

/* ---- Deriving the alarms ---- */

static const char *alarm_name(int kind)
{
    return kind == ETCDSERVERPB__ALARM_TYPE__NOSPACE   ? "NOSPACE"
           : kind == ETCDSERVERPB__ALARM_TYPE__CORRUPT ? "CORRUPT"
                                                       : "alarm";
}

static bool has_alarm(const struct model_alarm *alarms, size_t count, struct model_alarm wanted)
{
    for (size_t i = 0; i < count; i++)
        if (alarms[i].member == wanted.member && alarms[i].kind == wanted.kind) return true;
    return false;
}

static void add_alarm_event(struct model *model, enum model_severity severity, struct model_alarm alarm,
                            const char *change)
{
    const struct model_member *member = model_member_by_id(model, alarm.member);
    if (member == NULL)
        model_add_event(model, severity, "%s alarm of member %" PRIx64 " %s", alarm_name(alarm.kind),
                        alarm.member, change);
    else
        model_add_event(model, severity, "%s %s alarm %s", model_member_label(member).text,
                        alarm_name(alarm.kind), change);
}

/* Takes the alarms from the status of the member with the highest applied index. The Alarm RPC is avoided, because each
 * call of it writes to the raft log. */
static void derive_alarms(struct model *model)
{
    const struct model_member *best = NULL;
    struct model_alarm before[MODEL_ALARMS_MAX];
    size_t before_count = model->alarm_count;
    bool were_known = model->alarms_are_known;
    EACH_ROW (member, model)
        if (member->is_up && (best == NULL || member->applied > best->applied)) best = member;
    model->alarms_are_known = best != NULL;
    if (best == NULL) return;

    memcpy(before, model->alarms, sizeof(before));
    memcpy(model->alarms, best->alarms, sizeof(best->alarms));
    model->alarm_count = best->alarm_count;

    for (size_t i = 0; i < model->alarm_count; i++)
        if (!has_alarm(before, before_count, model->alarms[i]))
            add_alarm_event(model, MODEL_ALERT, model->alarms[i], were_known ? "raised" : "is active");
    for (size_t i = 0; i < before_count; i++)
        if (!has_alarm(model->alarms, model->alarm_count, before[i]))
            add_alarm_event(model, MODEL_NOTE, before[i], "cleared");
}

static void extend_histories(struct model *model)
{
    ring_push(&model->lease_history, model_is_fresh(model, &model->lease_list) ? model->leases : NAN);
    EACH_ROW (member, model) {
        const struct scrape *scrape = model_scrape(member, 0);
        ring_push(&member->lag_history, member->lag);
        ring_push(&member->db_history, member->is_fresh ? (double)member->db_size : NAN);
        ring_push(&member->in_use_history, member->is_fresh ? (double)member->db_in_use : NAN);
        ring_push(&member->memory_history, member->has_metrics ? scrape->resident : NAN);
        ring_push(&member->watcher_history, member->has_metrics ? scrape->watchers : NAN);
        ring_push(&member->cpu_history, member->cpu);
        ring_push(&member->event_history, member->event_rate);
        double sent = member->sent_rate - clients_sent_to_dashboards(member);
        ring_push(&member->sent_history, sent < 0 ? 0 : sent);
        ring_push(&member->grant_history, member->grant_rate);
    }
}

/* Whether the member is the leader, or the leader can reach it. If the leader does not answer us, the links
 * that its followers report are used instead. */
static bool is_connected(const struct model *model, const struct model_member *member,
                         const struct model_member *leader)
{
    enum link_state state = link_of(model, leader, member).state;
    EACH_ROW (follower, model) {
        if (state != LINK_UNKNOWN || leader->is_up) break;
        if (follower->leader == leader->id) state = link_of(model, follower, member).state;
    }
    return member == leader || link_carries(state);
}

static void derive_connections(struct model *model)
{
    const struct model_member *leader = model_member_by_id(model, model->leader);
    model->voters = model->voters_up = model->members_up = 0;

    EACH_ROW (member, model) {
        model->members_up += member->is_up;
        model->voters += model_member_is_voter(model, member);
        model->voters_up += member->is_up && model_member_is_voter(model, member);

        bool was_isolated = member->is_isolated;
        /* A member that has just started may not know the leader yet. */
        member->is_isolated = member->is_up && member->leader == 0 && model->leader != 0 &&
                              !(model_uptime(model, member) < JUST_STARTED_SECONDS);
        if (member->is_isolated && !was_isolated)
            model_add_event(model, MODEL_WARNING, "%s has lost the leader", model_member_label(member).text);
        if (was_isolated && member->is_up && member->leader != 0)
            model_add_event(model, MODEL_NOTE, "%s follows the leader again",
                            model_member_label(member).text);

        member->is_connected = leader != NULL && is_connected(model, member, leader);
        member->disk_hangs = model_log_wait(member) >= DISK_HANGS_SECONDS;
    }
}

void model_derive(struct model *model, int64_t now, int64_t wall)
{
    model->now = now;
    model->wall = wall;
    if (model->generation++ == 0) model->watched_since = now;

    model_follow_endpoints(model);
    if (model->traffic.ended != 0 && now - model->traffic.ended > TRAFFIC_SAMPLE_LIFETIME)
        model->traffic = (struct traffic){0};
    ring_push(&model->wall_history, (double)wall / 1e9);

    EACH_ROW (member, model) {
        derive_member(model, member);
        if (member->is_fresh && model->begun == 0) model->begun = wall;
    }

    derive_leader(model);
    distance_derive(model);
    EACH_ROW (member, model) derive_experience(model, member);
    derive_revision(model);
    derive_lag(model);
    derive_alarms(model);
    derive_sums(model);
    extend_histories(model);
    clients_derive(model);
    derive_connections(model);
    storing_derive(model);
    vitals_derive(model);
}
