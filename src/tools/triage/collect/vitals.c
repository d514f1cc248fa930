#include "tools/triage/collect/vitals.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"

#include <math.h>
#include <stdlib.h>

/* How long a measurement stands: until the next probe is overdue. */
#define MEASUREMENT_LIFETIME (2 * PROBE_PERIOD_SECONDS * SECOND)
/* How long after a write probe its syncs may take to show in the metrics or in a relayed report. */
#define SYNCS_SHOW_WITHIN (2 * SECOND)
/* Seconds of a round trip from which the way to a member stands out from the noise of a busy host. */
#define PATH_LONG 0.020
/* Seconds by which our idea of the members' clocks may be off. They tell their time only in whole seconds. */
#define CLOCK_UNCERTAINTY 3.0

enum {
    SYNCS_MIN = 3, /* fewer say nothing about a disk */
    /* A dashboard waits for so many scrapes before it calls a disk slow, so that one bad second does not count. */
    SCRAPES_FOR_SLOW_DISK = 4,
    REPORTED_SYNCS_MAX = 32,
    REPORTED_SYNCS_WINDOW_MS = 5000,
    LAG_HIGH = 1000, /* entries, beyond those that the cluster commits in LAG_SECONDS */
    LAG_SECONDS = 2,
};

/* A majority of slow syncs proves a slow disk if, `after` so long a doubt, it is no likelier than `chance`. The first
 * stage is strict, because the syncs of one moment are not independent: another program's burst of writes slows them
 * all. In the last one, the median decides. */
static const struct stage {
    int64_t after;
    double chance;
} stages[] = {{0, 1e-4}, {3 * SECOND, 0.05}, {6 * SECOND, 1}};

static struct vital unknown(enum vital_gap gap)
{
    return (struct vital){.state = VITAL_UNKNOWN, .gap = gap, .low = NAN, .high = NAN};
}

static struct vital between(bool is_good, enum vital_source source, double low, double high)
{
    return (
        struct vital){.state = is_good ? VITAL_GOOD : VITAL_BAD, .source = source, .low = low, .high = high};
}

static struct vital measured(bool is_good, enum vital_source source, double value)
{
    return between(is_good, source, value, value);
}

static struct vital not_applicable(void)
{
    return measured(true, VITAL_NO_SOURCE, NAN);
}

/* Why nothing is known of a member that does not answer us. */
static struct vital unreached(const struct model_member *member)
{
    enum model_trouble trouble = member->trouble;
    if (member->endpoint[0] != 0 && !member->status.asked) return unknown(VITAL_GAP_PENDING);
    if (trouble == MODEL_PROXY) return unknown(VITAL_GAP_PROXY);
    return unknown(failure_is_refusal(trouble) ? VITAL_GAP_LOGIN : VITAL_GAP_CLIENT_PORT);
}

/* Returns NULL unless the member has a current report that includes its signs. */
static const Cetcdpb__Vitals *reported_vitals(const struct model_member *member)
{
    return member->report != NULL ? member->report->vitals : NULL;
}

static double report_age(const struct model *model, const struct model_member *member)
{
    return (double)(model->now - member->reported) / 1e9;
}

/* ---- Answer ---- */

static struct vital answer_of(const struct model *model, const struct model_member *member)
{
    if (member->is_up) return measured(true, VITAL_FROM_STATUS, (double)member->round_trip / 1e9);

    const Cetcdpb__Report *report = member->report;
    const struct vital missing = unreached(member);
    if (missing.gap == VITAL_GAP_PENDING && report == NULL) return missing;
    /* A member that has stopped leaves a report behind, which stays current for some seconds. */
    if (report != NULL && member->is_connected) {
        bool serves =
            report->is_serving && !report->is_stopping && report->fitness == CETCDPB__REPORT__FITNESS__FIT;
        return measured(serves, VITAL_FROM_REPORT, NAN);
    }

    /* The fault may lie between here and the member, unless the other members miss it, too. */
    bool is_missed = false;
    EACH_ROW (other, model) is_missed |= link_of(model, other, member).state == LINK_CUT;
    return is_missed && !member->is_connected ? measured(false, VITAL_FROM_STATUS, NAN) : missing;
}

/* ---- Sync time ---- */

static bool is_probe_current(const struct model *model, const struct probes *probes)
{
    return probes->outcome != PROBE_UNSENT && model->now - probes->ended_at <= MEASUREMENT_LIFETIME;
}

/* Why no entry has been seen to reach a member's disk. `otherwise` is the reason if test entries were committed. */
static enum vital_gap gap_without_entries(const struct model *model, enum vital_gap otherwise)
{
    bool is_denied = false, has_ended = false;
    EACH_ROW (member, model) {
        const struct probes *probes = &member->probes;
        if (!member->is_up || member->leader == 0 || !model_member_is_voter(model, member)) continue;
        if (!is_probe_current(model, probes) || !probes_have_ended(probes)) {
            if (model->may_probe) return VITAL_GAP_PENDING;
            continue;
        }
        if (probes->answered > 0 && model->now - probes->ended_at < SYNCS_SHOW_WITHIN)
            return VITAL_GAP_PENDING;
        is_denied |= probes->outcome == PROBE_DENIED;
        has_ended |= probes->answered > 0;
    }
    return has_ended ? otherwise : is_denied ? VITAL_GAP_LOGIN : VITAL_GAP_NO_PROBE;
}

/* An upper bound on the chance that so many of the syncs are slow although the disk's median is not. This is the sign
 * test, with Hoeffding's inequality. */
static double chance_of(double slow, double count)
{
    double excess = fmax(0, slow - count / 2);
    return exp(-2 * excess * excess / count);
}

/* Decides on a sample whose median is slow. A healthy disk that is busy for a moment gives such samples, too. So a
 * small one only raises a doubt, and the collector sends more entries until it passes one of the stages or is slow
 * no more. */
static struct vital confirm_slow(const struct model *model, struct probes *probes, struct vital sync,
                                 double slow, double count)
{
    if (probes->doubted_since == 0) probes->doubted_since = model->now;
    bool was_slow = probes->sync.state == VITAL_BAD && model->now - probes->synced_at <= MEASUREMENT_LIFETIME;
    if (was_slow || model->is_playback) return sync;
    EACH_OF (stage, stages, ARRAY_COUNT(stages))
        if (model->now - probes->doubted_since >= stage->after && chance_of(slow, count) <= stage->chance)
            return sync;

    probes->is_in_doubt = true;
    return unknown(VITAL_GAP_PENDING);
}

/* Rates the syncs of the last scrapes. Earlier ones do not count, since the disk may have changed. */
static struct vital sync_from_metrics(const struct model *model, struct model_member *member)
{
    if (!member->has_metrics) return unknown(VITAL_GAP_METRICS);
    const struct histogram *now = &model_scrape(member, 0)->fsync,
                           *first = &model_scrape(member, member->scrape_count - 1)->fsync;
    double count = histogram_observed(first, now);
    if (count < SYNCS_MIN) return unknown(VITAL_GAP_METRICS);

    const struct histogram_bucket median = histogram_median_bucket(first, now);
    bool is_slow = median.low >= SYNC_SURELY_SLOW;
    bool is_early = !model->is_glance && member->scrape_count < SCRAPES_FOR_SLOW_DISK;
    if (is_slow && is_early) return unknown(VITAL_GAP_PENDING);

    const struct vital sync = between(!is_slow, VITAL_FROM_METRICS, median.low, median.high);
    if (!is_slow) return sync;
    return confirm_slow(model, &member->probes, sync, histogram_above(first, now, SYNC_SURELY_SLOW), count);
}

static int compare_doubles(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static struct vital sync_from_report(const struct model *model, struct model_member *member)
{
    double took[REPORTED_SYNCS_MAX];
    size_t count = 0;
    EACH_LISTED (syncs, reported_vitals(member), syncs)
        if (syncs->age <= REPORTED_SYNCS_WINDOW_MS && count < REPORTED_SYNCS_MAX)
            took[count++] = syncs->took_us / 1e6;
    if (count < SYNCS_MIN) return unknown(VITAL_GAP_CLIENT_PORT);

    qsort(took, count, sizeof(took[0]), compare_doubles);
    double median = took[(count - 1) / 2];
    const struct vital sync = measured(median <= SYNC_SURELY_SLOW, VITAL_FROM_REPORT, median);
    if (sync.state == VITAL_GOOD) return sync;

    double slow = 0;
    EACH_OF (one, took, count) slow += *one > SYNC_SURELY_SLOW;
    return confirm_slow(model, &member->probes, sync, slow, (double)count);
}

/* A large bound proves nothing about this member, since it includes the way from here, and the disks of others. */
static struct vital sync_from_probe(const struct model *model, const struct model_member *member)
{
    if (!is_probe_current(model, &member->probes)) return unknown(VITAL_GAP_METRICS);
    double bound = fmax(probes_sync_bound(&member->probes), 0.001);
    return bound <= SYNC_SURELY_SLOW ? between(true, VITAL_FROM_PROBE, 0, bound) : unknown(VITAL_GAP_METRICS);
}

static bool syncs_nothing(const struct model_member *member)
{
    const char *setting = model_setting(member, "unsafe-no-fsync");
    if (setting != NULL) return strcmp(setting, "true") == 0;

    /* The original etcd does not tell its flags. But it then syncs only as it creates its log, and never for our
     * entries. */
    const struct scrape *scrape = model_scrape(member, 0);
    bool has_stored = member->has_metrics && member->is_up && scrape->own_entries >= PROBE_ENTRIES;
    return has_stored && scrape->fsync.size > 0 && histogram_observed(NULL, &scrape->fsync) < SYNCS_MIN;
}

static struct vital sync_of(const struct model *model, struct model_member *member)
{
    struct probes *probes = &member->probes;
    if (member->disk_hangs) return between(false, VITAL_FROM_REPORT, model_log_wait(member), INFINITY);
    if (syncs_nothing(member)) return not_applicable();

    struct vital sync = sync_from_metrics(model, member);
    if (!member->has_metrics) sync = sync_from_report(model, member);
    if (sync.gap == VITAL_GAP_PENDING) return sync;
    if (sync.state == VITAL_UNKNOWN && !member->has_metrics && probes_have_ended(probes) && member->is_up) {
        sync = sync_from_probe(model, member);
        /* Slow writes withdraw what an earlier probe has shown. */
        if (probes->sync.source == VITAL_FROM_PROBE) probes->synced_at = 0;
    }
    if (sync.state != VITAL_UNKNOWN) {
        probes->sync = sync;
        probes->synced_at = model->now;
        return sync;
    }

    if (!member->is_up && reported_vitals(member) == NULL) return unreached(member);
    if (probes->synced_at != 0 && model->now - probes->synced_at <= MEASUREMENT_LIFETIME) return probes->sync;

    return unknown(gap_without_entries(model, member->is_up ? VITAL_GAP_METRICS : VITAL_GAP_CLIENT_PORT));
}

/* ---- Write time ---- */

/* The way from here is no part of the write. Its time is an estimate, so a short way is left in. */
static struct vital write_from_probe(const struct model_member *member)
{
    const struct probes *probes = &member->probes;
    double median = probes->took[(probes->answered - 1) / 2], path = member->experience.distance.path;
    bool is_good = median <= experience_limit(&member->experience, EXPERIENCE_READ);

    if (isnan(path) || path < PATH_LONG) return measured(is_good, VITAL_FROM_PROBE, median);
    if (median > path) return measured(is_good, VITAL_FROM_PROBE, median - path);
    return between(is_good, VITAL_FROM_PROBE, 0, median);
}

/* Needs the member's sync sign. */
static struct vital write_of(const struct model *model, const struct model_member *member)
{
    const struct experience *experience = &member->experience;
    const struct probes *probes = &member->probes;
    if (member->is_up && member->leader == 0) return measured(false, VITAL_FROM_STATUS, NAN);
    if (member->is_up && experience->writes_are_stuck) return measured(false, VITAL_FROM_METRICS, NAN);

    if (member->is_up && is_probe_current(model, probes)) {
        /* One failure may be an election. */
        if (probes->outcome == PROBE_FAILED && probes->failed > 1)
            return measured(false, VITAL_FROM_PROBE, NAN);
        if (probes->answered >= SYNCS_MIN) return write_from_probe(member);
        if (model->is_glance && model->may_probe && !probes_have_ended(probes))
            return unknown(VITAL_GAP_PENDING);
    }

    /* Without a time of our own, it must do that the member stores what others write. */
    const struct vital *sync = &member->vitals[VITAL_SYNC];
    if (sync->state == VITAL_UNKNOWN) return unknown(sync->gap);
    if (sync->source != VITAL_NO_SOURCE)
        return measured(!member->disk_hangs && !experience->writes_are_slow, sync->source, NAN);
    if (member->proposal_rate > 0) return measured(!experience->writes_are_slow, VITAL_FROM_METRICS, NAN);

    /* It makes no syncs, so only its index shows that it stores entries. */
    bool has_entries =
        member->vitals[VITAL_LAG].low == 0 && (model->own_entries > 0 || model->proposal_rate > 0);
    if (has_entries) return measured(true, member->vitals[VITAL_LAG].source, NAN);
    return unknown(gap_without_entries(model, VITAL_GAP_CLIENT_PORT));
}

/* ---- Lag, links and space ---- */

static struct vital lag_of(const struct model *model, const struct model_member *member)
{
    double newest = NAN, rate = fmax(0, model->proposal_rate);
    EACH_ROW (other, model)
        if (other->is_up) newest = fmax(newest, (double)other->index);
    double limit = LAG_HIGH + LAG_SECONDS * rate;

    if (member->is_up) {
        double lag = isnan(member->lag) ? fmax(0, newest - (double)member->applied) : member->lag;
        return measured(lag <= limit, VITAL_FROM_STATUS, lag);
    }
    if (member->report == NULL || member->report->stored_index == 0 || isnan(newest))
        return unreached(member);

    /* The index was read up to a second before the report was made, and entries have been committed since. */
    double most = fmax(0, newest - (double)member->report->stored_index);
    double since = rate * (report_age(model, member) + 1) + (double)(PROBE_ENTRIES * model->member_count);
    double least = fmax(0, most - since);
    return between(least <= limit, VITAL_FROM_REPORT, least, most);
}

/* Whether the metrics of an original etcd show a connection, even if it is too early to judge its traffic. */
static bool is_connected_to(const struct model_member *member, const struct model_member *other)
{
    const struct scrape_peer *peer =
        member->has_metrics ? scrape_peer(model_scrape(member, 0), other->id) : NULL;
    return peer != NULL && peer->active > 0;
}

static bool tells_links(const struct model_member *member)
{
    return member->report != NULL || member->has_metrics;
}

/* The link as `from` tells it in its report or its metrics. */
static struct vital told_link(const struct model *model, const struct model_member *from,
                              const struct model_member *to)
{
    const struct link link = link_of(model, from, to);
    enum vital_source source = from->report != NULL ? VITAL_FROM_REPORT : VITAL_FROM_METRICS;
    if (link.state != LINK_UNKNOWN) return measured(link.state == LINK_WHOLE, source, link.round_trip);

    bool is_open = is_connected_to(from, to) && !links_lack_keepalives(model, from);
    return is_open ? measured(true, source, link.round_trip) : unknown(VITAL_GAP_PENDING);
}

/* A linearizable read or a write through a follower has crossed its link to the leader, and no other for sure. */
static bool has_reached_leader(const struct model *model, const struct model_member *follower,
                               const struct model_member *leader)
{
    const struct probes *probes = &follower->probes;
    bool has_written = is_probe_current(model, probes) && probes->outcome == PROBE_ANSWERED;
    bool follows = follower->is_up && follower->leader == leader->id;
    return follows && (model_is_fresh(model, &follower->read) || has_written);
}

/* Either end may tell about a link. */
static struct vital link_between(const struct model *model, const struct model_member *member,
                                 const struct model_member *other)
{
    if (tells_links(member)) return told_link(model, member, other);
    if (tells_links(other)) return told_link(model, other, member);
    if (has_reached_leader(model, member, other) || has_reached_leader(model, other, member))
        return measured(true, VITAL_FROM_PROBE, NAN);

    bool may_tell_soon = !member->metrics.asked || (other->is_up && !other->metrics.asked);
    return unknown(may_tell_soon ? VITAL_GAP_PENDING : VITAL_GAP_METRICS);
}

static struct vital links_of(const struct model *model, const struct model_member *member)
{
    if (model->voters == 1 && model->member_list.answered != 0) return not_applicable();
    if (!member->is_up && !tells_links(member)) return unreached(member);

    enum vital_source source = member->report != NULL ? VITAL_FROM_REPORT
                               : member->has_metrics  ? VITAL_FROM_METRICS
                                                      : VITAL_FROM_PROBE;
    struct vital worst = measured(true, source, NAN);
    double slowest = NAN;
    EACH_ROW (other, model) {
        if (other == member || !model_member_is_voter(model, other)) continue;
        const struct vital link = link_between(model, member, other);
        slowest = fmax(slowest, link.high);
        if (link.state != VITAL_GOOD && worst.state != VITAL_BAD) worst = link;
    }

    if (worst.state == VITAL_UNKNOWN) return member->is_up ? worst : unreached(member);
    return measured(worst.state == VITAL_GOOD, worst.source, slowest);
}

static bool has_space_alarm(const struct model *model, const struct model_member *member)
{
    EACH_OF (alarm, model->alarms, model->alarm_count)
        if (alarm->kind == ETCDSERVERPB__ALARM_TYPE__NOSPACE && alarm->member == member->id) return true;
    return false;
}

/* Where the quota is not reported or is switched off, only the alarm tells. */
static struct vital space_of(const struct model *model, const struct model_member *member)
{
    const Cetcdpb__Vitals *reported = reported_vitals(member);
    double used = member->quota_used;
    if (!member->is_up) {
        const char *setting = model_setting(member, "quota-backend-bytes");
        if (reported == NULL || setting == NULL) return unreached(member);
        double quota = strtod(setting, NULL);
        used = quota > 0 ? (double)reported->database_size / quota : NAN;
    }

    bool is_short = used >= MODEL_QUOTA_HIGH || has_space_alarm(model, member);
    return measured(!is_short, member->is_up ? VITAL_FROM_STATUS : VITAL_FROM_REPORT, used);
}

/* ---- Certificates ---- */

/* Seconds until a certificate that `begins` then is valid, or 0. The members' clocks decide, where they are known. */
static double valid_in(const struct model *model, double begins)
{
    double ahead = NAN;
    EACH_ROW (member, model)
        if (member->has_metrics) ahead = fmax(ahead, model_scrape(member, 0)->clock_ahead);

    double wait = begins - (double)model->wall / 1e9 - (isnan(ahead) ? 0 : ahead);
    return wait > CLOCK_UNCERTAINTY ? wait : 0;
}

static struct vital certificate(const struct model *model, enum vital_source source, double begins,
                                double ends)
{
    double now = (double)model->wall / 1e9;
    if (ends == 0) return not_applicable();

    enum validity_urgency urgency = validity_urgency_of(begins, ends, now);
    double wait = ends > now ? valid_in(model, begins) : 0;
    struct vital vital = measured(urgency == VALIDITY_FRESH && wait == 0, source, ends - now);
    vital.valid_in = wait;
    vital.is_urgent = urgency == VALIDITY_ENDING;
    return vital;
}

static struct vital reported_certificate(const struct model *model, const Cetcdpb__Validity *validity)
{
    if (validity == NULL) return not_applicable();
    return certificate(model, VITAL_FROM_REPORT, (double)validity->begins, (double)validity->ends);
}

static struct vital shown_certificate(const struct model *model, struct validity validity)
{
    return certificate(model, VITAL_FROM_HANDSHAKE, (double)validity.begins, (double)validity.ends);
}

/* Returns the member's certificate file of this role that ends first, if the member runs on this host. */
static struct vital certificate_file(const struct model *model, const struct model_member *member,
                                     enum certificate_role role, struct vital otherwise)
{
    const struct model_certificate *first = NULL;
    if (model->host == NULL) return otherwise;
    EACH_OF (file, model->host->certificates, model->host->certificate_count) {
        if (file->member != member->serial || file->role != role || file->ends == 0) continue;
        if (first == NULL || file->ends < first->ends) first = file;
    }
    return first == NULL ? otherwise
                         : certificate(model, VITAL_FROM_HOST, (double)first->begins, (double)first->ends);
}

static bool awaits_handshake(const struct model *model, const struct model_member *member,
                             enum probe_port port)
{
    if (member->probes.certificates[port].outcome != PROBE_UNSENT || model->is_playback) return false;
    bool is_too_early = member->endpoint[0] != 0 && !(member->status.asked && member->metrics.asked);
    is_too_early |= member->is_up && member->metrics.answered == 0 && !member->conditions.asked;
    return is_too_early || probes_want_handshake(model, member, port, model->now);
}

static bool is_plain(const char *url)
{
    return string_starts_with(url, "http://") || string_starts_with(url, "unix:");
}

/* A member that has never started has published no client URL. Its port is then taken to be like the others'. */
static bool serves_without_tls(const struct model *model, const struct model_member *member)
{
    if (member->client_url[0] != 0) return is_plain(member->client_url);

    size_t published = 0, plain = 0;
    EACH_ROW (other, model) {
        published += other->client_url[0] != 0;
        plain += is_plain(other->client_url);
    }
    return published > 0 ? plain == published : is_plain(member->endpoint);
}

static struct vital client_certificate_of(const struct model *model, const struct model_member *member)
{
    const struct probe_certificate *probe = &member->probes.certificates[PROBE_CLIENT_PORT];
    const struct scrape *scrape = model_scrape(member, 0);
    const Cetcdpb__Vitals *reported = reported_vitals(member);
    bool has_page_of_port = member->has_metrics && member->metrics_endpoint[0] == 0;

    if (has_page_of_port && !isnan(scrape->certificate_ends))
        return certificate(model, VITAL_FROM_HANDSHAKE, scrape->certificate_begins, scrape->certificate_ends);
    if (reported != NULL) return reported_certificate(model, reported->client_certificate);
    if (probe->outcome == PROBE_ANSWERED) return shown_certificate(model, probe->validity);
    if (serves_without_tls(model, member) || (has_page_of_port && member->client_url[0] == 0))
        return not_applicable();

    if (member->status.sign == SIGN_SERVER_EXPIRED) return measured(false, VITAL_FROM_HANDSHAKE, NAN);

    bool has_proxy_failed = probe->has_proxy_failed || member->trouble == MODEL_PROXY;
    enum vital_gap gap = has_proxy_failed ? VITAL_GAP_PROXY : VITAL_GAP_CLIENT_PORT;
    if (awaits_handshake(model, member, PROBE_CLIENT_PORT)) gap = VITAL_GAP_PENDING;
    return certificate_file(model, member, CERTIFICATE_OF_SERVER, unknown(gap));
}

/* Whether a failure to connect to a peer shows that its certificate is not accepted. Its dates are rated apart. */
static bool is_refusal_of_certificate(const char *error)
{
    enum sign sign = sign_of(AT_PEER, error);
    return sign == SIGN_PEER_UNTRUSTED || sign == SIGN_PEER_REVOKED || sign == SIGN_PEER_NAME_MISSING ||
           sign == SIGN_PEER_USAGE;
}

/* It takes most of the others, since a member that trusts the wrong CA refuses good certificates, too. */
static bool is_refused_by_peers(const struct model *model, const struct model_member *member)
{
    size_t reporting = 0, refusing = 0;
    EACH_ROW (other, model) {
        if (other == member || other->report == NULL) continue;
        reporting++;
        refusing += is_refusal_of_certificate(link_of(model, other, member).error);
    }
    return 2 * refusing > reporting;
}

static bool has_unfit_peer_file(const struct model *model, const struct model_member *member)
{
    if (model->host == NULL) return false;
    EACH_OF (file, model->host->certificates, model->host->certificate_count) {
        bool is_unfit = file->state >= CERTIFICATE_WRONG_ISSUER && file->state <= CERTIFICATE_WRONG_NAME;
        if (file->member == member->serial && file->role == CERTIFICATE_OF_PEER && is_unfit) return true;
    }
    return false;
}

static struct vital refused(enum vital_source source)
{
    struct vital vital = measured(false, source, NAN);
    vital.is_refused = true;
    return vital;
}

static struct vital peer_certificate_of(const struct model *model, const struct model_member *member)
{
    const struct probe_certificate *probe = &member->probes.certificates[PROBE_PEER_PORT];
    const Cetcdpb__Vitals *reported = reported_vitals(member);
    if (is_plain(member->peer_url)) return not_applicable();
    if (is_refused_by_peers(model, member)) return refused(VITAL_FROM_REPORT);
    if (model->voters > 1 && has_unfit_peer_file(model, member)) return refused(VITAL_FROM_HOST);
    if (reported != NULL) return reported_certificate(model, reported->peer_certificate);
    if (probe->outcome == PROBE_ANSWERED) return shown_certificate(model, probe->validity);

    /* The metrics of cetcd tell whether any of its certificates is overdue, but not what that one is for. */
    if (member->has_metrics && !model_member_is_original(member)) {
        bool is_overdue = model_scrape(member, 0)->file_days < VALIDITY_OVERDUE_DAYS;
        bool is_for_clients = member->vitals[VITAL_CLIENT_CERTIFICATE].state == VITAL_BAD;
        return is_overdue && is_for_clients ? unknown(VITAL_GAP_PEER_PORT)
                                            : measured(!is_overdue, VITAL_FROM_METRICS, NAN);
    }

    bool has_no_peers = model->member_list.answered != 0 && model->member_count == 1;
    if (awaits_handshake(model, member, PROBE_PEER_PORT)) return unknown(VITAL_GAP_PENDING);
    enum vital_gap gap = probe->has_proxy_failed ? VITAL_GAP_PROXY : VITAL_GAP_PEER_PORT;
    return certificate_file(model, member, CERTIFICATE_OF_PEER,
                            has_no_peers ? not_applicable() : unknown(gap));
}

void vitals_derive(struct model *model)
{
    EACH_ROW (member, model) {
        struct vital *vitals = member->vitals;
        vitals[VITAL_ANSWER] = answer_of(model, member);
        vitals[VITAL_LAG] = lag_of(model, member);
        member->probes.is_in_doubt = false;
        vitals[VITAL_SYNC] = sync_of(model, member);
        if (!member->probes.is_in_doubt) member->probes.doubted_since = 0;
        vitals[VITAL_WRITE] = write_of(model, member);
        vitals[VITAL_LINKS] = links_of(model, member);
        vitals[VITAL_SPACE] = space_of(model, member);
        vitals[VITAL_CLIENT_CERTIFICATE] = client_certificate_of(model, member);
        vitals[VITAL_PEER_CERTIFICATE] = peer_certificate_of(model, member);
    }
}

bool vitals_are_pending(const struct model *model)
{
    EACH_ROW (member, model)
        EACH_OF (vital, member->vitals, VITAL_KINDS)
            if (vital->gap == VITAL_GAP_PENDING && model_member_is_voter(model, member)) return true;
    return false;
}

bool vitals_doubt_a_disk(const struct model *model)
{
    EACH_ROW (member, model)
        if (member->probes.is_in_doubt && !member->is_foreign) return true;
    return false;
}
