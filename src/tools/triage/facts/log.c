/* Gathers facts from a member's recent warnings and slow calls, which reveal intermittent problems that a few
 * seconds of observation would miss. They come from the member's report or from its log, and this file treats
 * both alike (gathering.recent). Times are in seconds, and ages count back from the last refresh. */
#include "base/duration.h"
#include "tools/triage/facts/gather_internal.h"

#include <stdlib.h>

enum {
    REPORTED_WINDOW = 60,
    REPEATED_WINDOW = 10,
    SYNC_LATE = 1,           /* a sync this long counts as slow; etcd logs no shorter one */
    FILES_GONE_WINDOW = 35,  /* a member whose files are gone says so again within this time */
    JUST_HEALED_WINDOW = 30, /* failed calls are remembered this long after a repair */
    /* an outvoted member repeats its warning within this time, as long as it keeps its former database */
    OUTVOTED_REPEATS = 4,
    DISPUTE_REPEATS = 70, /* a member whose data still differs warns again within this time */
};

static size_t times_within(const Cetcdpb__Condition *condition, double seconds)
{
    return gather_tally(condition->recent, condition->n_recent, seconds, 0).count;
}

/* Returns the seconds for which a recurring warning still counts as ongoing if it does not recur
 * (recurrence.h). */
static double seconds_until_over(const Cetcdpb__Condition *condition)
{
    struct recurrence times = {0};
    for (size_t i = condition->n_recent; i-- > 0;)
        recurrence_add(&times, condition->recent[i]->age / -1e3, condition->recent[i]->age / -1e3);
    return recurrence_lasts(&times, 0);
}

static const char *warning_text(const struct gathering *on, const Cetcdpb__Condition *condition)
{
    return TEXT("%s%s%s", condition->message, condition->detail[0] != 0 ? ": " : "", condition->detail);
}

/* Classifies a warning. Its message says what the member was doing, but its error may name the missing resource. */
static enum sign sign_of_condition(const Cetcdpb__Condition *condition, const char *words)
{
    enum sign message = gather_sign(condition), error = sign_of(AT_SYSTEM, condition->detail);
    if (message == SIGN_REJECTS_CLIENT && sign_of(AT_MESSAGE, condition->detail) == SIGN_TLS_VERSIONS)
        return SIGN_TLS_VERSIONS;
    /* A certificate error proves a real client, since a port scanner presents no certificate. */
    if (message == SIGN_REJECTS_CLIENT && sign_of(AT_CALLER, words) != SIGN_NONE)
        return sign_of(AT_CALLER, words);
    if (message == SIGN_NONE && condition->resource == CETCDPB__RESOURCE__CLIENTS)
        return sign_of(AT_CALL, words);
    if (sign_entry(message)->remedy[0] != 0) return message;
    if (error != SIGN_NONE && condition->resource != CETCDPB__RESOURCE__LINK) return error;
    return condition->resource == CETCDPB__RESOURCE__DATA   ? SIGN_OF_DATA
           : condition->resource == CETCDPB__RESOURCE__DISK ? SIGN_OF_DISK
                                                            : SIGN_NONE;
}

static bool is_of_storage(enum sign sign)
{
    return sign_entry(sign)->resource == CETCDPB__RESOURCE__DATA ||
           sign_entry(sign)->resource == CETCDPB__RESOURCE__DISK;
}

static bool is_rejection(enum sign sign)
{
    return sign == SIGN_REJECTS_CLIENT || sign == SIGN_REJECTS_PEER;
}

/* Chooses the fact for a warning. F_LOGGED is only evidence for other findings. */
static enum fact_kind kind_of(const Cetcdpb__Condition *condition, enum sign sign)
{
    Cetcdpb__Resource resource = sign_entry(sign)->resource != CETCDPB__RESOURCE__UNSPECIFIED
                                     ? sign_entry(sign)->resource
                                     : condition->resource;
    bool is_recent = times_within(condition, REPORTED_WINDOW) > 0,
         goes_on = seconds_until_over(condition) > 0;

    if (condition->is_effect)
        return condition->peer == 0 && times_within(condition, REPEATED_WINDOW) > 0 ? F_LOGGED : F_NONE;
    if (sign == SIGN_FILES_GONE && times_within(condition, FILES_GONE_WINDOW) > 0) return F_FILES_GONE;

    /* Storage errors do not fix themselves, so they count for as long as the member remembers them. */
    if (is_of_storage(sign)) return is_recent || goes_on ? F_LOGS_DAMAGE : F_LOGS_NOTE;
    bool is_shortage = resource == CETCDPB__RESOURCE__DESCRIPTORS || sign == SIGN_NO_MEMORY;
    if (is_shortage && times_within(condition, REPEATED_WINDOW) > 0) return F_LOGS_DAMAGE;

    /* These warnings need no age limit: the member withdraws them once they are fixed. */
    if (sign == SIGN_NEW_CERTIFICATE || sign == SIGN_CONFIGURATION_REFUSED) return F_START_WILL_FAIL;
    if (sign == SIGN_CA_DROPPED) return F_CA_DROPPED;
    if (sign == SIGN_PEER_CERTIFICATE_REFUSED) return F_PEERS_WILL_REFUSE;
    if (sign == SIGN_LOG_DROPS) return is_recent ? F_LOG_DROPS : F_LOGGED;

    /* A port scanner or a health check triggers the same message as a misconfigured client. */
    bool may_be_stranger = resource == CETCDPB__RESOURCE__CLIENTS && is_rejection(sign);
    if (goes_on && (sign_entry(sign)->places & AT_CALLER) != 0) return F_HOST_REJECTS;
    if (goes_on && resource == CETCDPB__RESOURCE__LINK && condition->peer != 0) return F_LOSES_PEER;
    if (goes_on) return may_be_stranger ? F_LOGS_NOTE : F_LOGS_ERROR;
    /* A typo causes a single refusal, so only repeated ones count. An expired certificate is no typo. */
    if (sign == SIGN_CALLER_EXPIRED && is_recent) return F_LOGS_NOTE;
    if (resource == CETCDPB__RESOURCE__CLIENTS || resource == CETCDPB__RESOURCE__CERTIFICATES)
        return times_within(condition, REPEATED_WINDOW) >= RECURRENCE_TIMES ? F_LOGS_NOTE : F_LOGGED;
    return is_recent ? F_LOGS_NOTE : F_LOGGED;
}

/* Adds the facts on a member that refuses its clients because of its database, or that has done so. */
static void gather_fitness(const struct gathering *on)
{
    const Cetcdpb__Report *report = on->report;
    const char *evidence = gather_logged_detail(on, SIGN_UNFIT);
    const Cetcdpb__Condition *outvoted = gather_logged(on, SIGN_OUTVOTED, OUTVOTED_REPEATS);
    bool recurs = gather_logged(on, SIGN_DAMAGE_RECURS, INFINITY) != NULL;

    if (report->disk[0] != 0) ADD_FACT(on, DEVICE, .text = report->disk);
    if (report->heals > 0) ADD_FACT(on, HEALED, .value = (double)report->heals, .text = evidence);
    if (outvoted != NULL) ADD_FACT(on, OUTVOTED, .text = outvoted->detail);
    if (recurs) ADD_FACT(on, DAMAGE_RECURS);
    if (gather_logged(on, SIGN_HEALED, JUST_HEALED_WINDOW) != NULL) ADD_FACT(on, JUST_HEALED);
    if (gather_logged(on, SIGN_DATA_DISPUTED, DISPUTE_REPEATS) != NULL) ADD_FACT(on, DISPUTED);
    if (report->fitness == CETCDPB__REPORT__FITNESS__FIT || HAS(on, DOWN)) return;

    enum sign cause = report->fitness == CETCDPB__REPORT__FITNESS__HUNG       ? SIGN_UNFIT_HUNG
                      : report->fitness == CETCDPB__REPORT__FITNESS__DIVERGED ? SIGN_UNFIT_DIVERGED
                                                                              : SIGN_UNFIT_DAMAGED;
    ADD_FACT(on, UNFIT, .sign = cause, .text = evidence, .degree = recurs);
    if (cause == SIGN_UNFIT_HUNG)
        ADD_FACT(on, DATABASE_HANGS);
    else if (report->never_heals)
        ADD_FACT(on, NEVER_HEALS);
}

/* Whether the sign describes the state of a member's data. Such signs have their own facts, and are not
 * treated as warnings. */
static bool is_of_data(enum sign sign)
{
    return sign == SIGN_UNFIT || sign == SIGN_HEALED || sign == SIGN_DAMAGE_RECURS ||
           sign == SIGN_DATA_DISPUTED || sign == SIGN_OUTVOTED || sign == SIGN_RESTORED_APART ||
           sign == SIGN_STARTED_EMPTY || sign == SIGN_FOUNDED_TWICE;
}

/* Whether a TLS error is outdated, because the certificates were renewed after it. */
static bool predates_renewal(const struct gathering *on, double age)
{
    return HAS(on, HOST_RENEWED) && on->wall - age < FACT_OF(on, HOST_RENEWED)->value;
}

/* Whether a known fact matters more than another warning of its kind. A warning about storage wins, and
 * otherwise the newer one. */
static bool outweighs(const struct fact *known, enum sign sign, double age)
{
    if (is_of_storage(known->sign) != is_of_storage(sign)) return is_of_storage(known->sign);
    return known->value <= age;
}

static void add_warning(const struct gathering *on, enum fact_kind kind, enum sign sign,
                        const Cetcdpb__Condition *condition, double age)
{
    const struct fact *known = facts_own(on->facts, on->subject, kind);
    uint64_t peers = facts_bit(gather_by_id(on, condition->peer)->subject);
    if (known != NULL && kind == F_LOSES_PEER)
        peers |= known->others;
    else if (known != NULL && outweighs(known, sign, age))
        return;
    ADD_FACT_OF_KIND(on, kind, .value = age, .sign = sign, .text = warning_text(on, condition),
                     .others = peers);
}

static void gather_warning(const struct gathering *on, const Cetcdpb__Condition *condition)
{
    enum sign message = gather_sign(condition),
              sign = sign_of_condition(condition, warning_text(on, condition));
    /* A member reports these conditions until they are resolved, so their age is irrelevant. */
    if (message == SIGN_RESTORED_APART || message == SIGN_STARTED_EMPTY)
        ADD_FACT_OF_KIND(on, message == SIGN_STARTED_EMPTY ? F_STARTED_EMPTY : F_RESTORED_APART,
                         .text = condition->detail);
    if (message == SIGN_FOUNDED_TWICE) ADD_FACT(on, FOUNDED_TWICE, .text = condition->detail);
    if (is_of_data(message) || condition->n_recent == 0) return;
    if (sign == SIGN_LOG_LOST && gather_logged(on, SIGN_LOG_DAMAGED, INFINITY) != NULL)
        return; /* the member has dropped its damaged log itself, which is reported separately */

    enum fact_kind kind = kind_of(condition, sign);
    double age = on->recent_age + condition->recent[0]->age / 1e3;
    bool is_outdated = is_rejection(message) && predates_renewal(on, age);
    if (kind == F_CA_DROPPED) {
        ADD_FACT(on, CA_DROPPED, .sign = sign, .text = condition->detail);
        ADD_FACT(on, CA_KEPT);
    } else if (kind != F_NONE && !is_outdated) {
        add_warning(on, kind, sign, condition, age);
    }
}

static double logged_age(const struct gathering *on, const Cetcdpb__Condition *condition)
{
    return on->wall - (double)on->local->log_read / 1e9 + condition->recent[0]->age / 1e3;
}

/* Whether a warning of the log says that a certificate keeps being refused between members. */
static bool is_peer_refusal(const struct gathering *on, const Cetcdpb__Condition *condition)
{
    enum sign sign = sign_of(AT_PEER, warning_text(on, condition));
    bool is_between_members =
        gather_sign(condition) == SIGN_REJECTS_PEER || sign_of(AT_LINE, condition->message) == SIGN_RUN_WAITS;
    bool is_of_certificate =
        sign != SIGN_PEER_SCHEME && sign_entry(sign)->resource == CETCDPB__RESOURCE__CERTIFICATES;
    if (!is_between_members || !is_of_certificate) return false;
    return seconds_until_over(condition) > 0 && !predates_renewal(on, logged_age(on, condition));
}

/* Returns the set of members that a warning may be about, identified by the peer id, or else by the caller's
 * address at the start of the warning's detail. */
static uint64_t peers_in(const struct gathering *on, const Cetcdpb__Condition *condition)
{
    const char *detail = condition->detail,
               *host = TEXT("//%.*s", (int)strcspn(detail, detail[0] == '[' ? "]" : ":") + 1, detail);
    uint64_t peers = 0;
    EACH_MEMBER (each, on) {
        bool is_on_host = detail[0] != 0 && strstr(each->member->peer_url, host) != NULL;
        bool is_meant = condition->peer != 0 ? condition->peer == each->member->id : is_on_host;
        if (each->member->listed && is_meant) peers |= facts_bit(each->subject);
    }
    return peers == facts_bit(on->subject) ? 0 : peers;
}

/* Whether the peer's certificate was renewed after the member refused it: its files are newer, or it was refused as
 * expired, and now the peer shows a valid one and their link works. */
static bool has_peer_renewed(const struct gathering *on, const struct gathering *peer,
                             const Cetcdpb__Condition *refusal)
{
    const struct vital *shown = &peer->member->vitals[VITAL_PEER_CERTIFICATE];
    bool shows_valid_one = shown->state == VITAL_GOOD && shown->source == VITAL_FROM_HANDSHAKE;
    bool was_expired = sign_of(AT_PEER, refusal->detail) == SIGN_PEER_EXPIRED;
    bool is_connected = link_of(on->model, on->member, peer->member).state != LINK_CUT;
    return predates_renewal(peer, logged_age(on, refusal)) ||
           (was_expired && shows_valid_one && is_connected);
}

const char *gather_logged_refusal(const struct gathering *on, const struct gathering *peer)
{
    EACH_LISTED (condition, on->report == NULL ? on->recent : NULL, conditions) {
        bool is_about_peer =
            is_peer_refusal(on, condition) && peers_in(on, condition) == facts_bit(peer->subject);
        if (is_about_peer && !has_peer_renewed(on, peer, condition)) return condition->detail;
    }
    return "";
}

/* Adds the facts about peers that only a log shows. A TLS refusal that identifies exactly one member is
 * skipped here, since it becomes the error of the link to that member. */
static void gather_peer_warning(const struct gathering *on, const Cetcdpb__Condition *condition)
{
    const char *words = warning_text(on, condition);
    bool is_alone = on->member->is_up && MEMBERS_WITH(on, LISTED) == facts_bit(on->subject);

    if (sign_of(AT_CALLER, words) == SIGN_CALLER_UNKNOWN && is_alone && seconds_until_over(condition) > 0)
        add_warning(on, F_HOST_CALLED, SIGN_NONE, condition, logged_age(on, condition));
    else if (is_peer_refusal(on, condition) && mask_count(peers_in(on, condition)) != 1)
        add_warning(on, F_HOST_PEER_TLS, sign_of(AT_PEER, words), condition, logged_age(on, condition));
}

/* Finds a disk that stalls again and again, even if it is fast in between. Slow syncs during which the whole
 * process stood still are not the disk's fault, and do not count. */
static void gather_slow_syncs(const struct gathering *on)
{
    const Cetcdpb__Condition *slow = gather_logged(on, SIGN_SLOW_SYNC, INFINITY);
    struct recurrence times = {0};
    double longest = 0, first = 0;
    for (size_t i = slow == NULL ? 0 : slow->n_recent; i-- > 0;) {
        double age = slow->recent[i]->age / 1e3, took = slow->recent[i]->took / 1e3;
        double stalled =
            gather_stalls(on, age + took, 0).seconds - gather_stalls(on, age - SYNC_LATE, 0).seconds;
        if (took < SYNC_LATE || stalled > took / 2) continue;
        recurrence_add(&times, -age - took, -age);
        longest = fmax(longest, took);
        first = fmax(first, age + took);
    }
    /* Require several separate bursts. A single burst means a slow disk, which the metrics show while it
     * lasts. */
    if (times.bursts >= RECURRENCE_TIMES && recurrence_lasts(&times, 0) > 0)
        ADD_FACT(on, DISK_STALLS, .value = longest, .age = first, .sign = SIGN_SLOW_SYNC,
                 .text = TEXT("%zu times in %s, last %s ago", times.bursts, gather_age(on, first),
                              gather_age(on, on->recent_age - times.ends[0])));
}

/* Finds stalls of the disk in the last report of a member that is down. On its host, the postmortem finds them in
 * its log. */
static void gather_stalls_at_end(const struct gathering *on)
{
    if (!HAS(on, DOWN) || HAS(on, STALLED_AT_END)) return;
    EACH_LISTED (condition, on->member->last_report, conditions) {
        if (gather_sign(condition) != SIGN_SLOW_SYNC) continue;
        const struct tally stalls =
            gather_tally(condition->recent, condition->n_recent, END_STALLS_WINDOW, SYNC_LATE);
        if (stalls.seconds >= END_STALLS_MIN)
            ADD_FACT(on, STALLED_AT_END, .value = stalls.longest,
                     .text = stalls.count == 1 ? "one fsync" : TEXT("%zu fsyncs", stalls.count));
    }
}

void gather_log(const struct gathering *on)
{
    const Cetcdpb__Report *log = on->local != NULL ? on->local->log : NULL;
    if (on->report != NULL) gather_fitness(on);
    EACH_LISTED (condition, on->recent, conditions) gather_warning(on, condition);
    EACH_LISTED (condition, log, conditions) gather_peer_warning(on, condition);
    gather_slow_syncs(on);
    gather_stalls_at_end(on);
    if (on->member->is_up && on->member->errors[0] != 0) ADD_FACT(on, LOGS_ERROR, .text = on->member->errors);
}

/* ---- Periods of slow calls ---- */

enum {
    PERIODS_WINDOW = 300,
    PERIOD_GAP = 1,   /* slow calls closer than this belong to one period */
    NOTABLE_WAIT = 1, /* a single wait of this length is worth a note */
    LONG_PERIOD = 5,  /* one period of this length is as bad as many */
    AFTER_START = 5,  /* slowness this soon after any member's start may be a planned restart */
    PERIODS_MAX = 256,
    PERIODS_SHOWN = 3,
};

/* A period in which clients had to wait. */
struct period {
    double began, ended; /* seconds before the last refresh */
    double longest;
    uint64_t members;
};

static struct period period_of(const struct gathering *on, const Cetcdpb__Occurrence *occurrence)
{
    double ended = on->recent_age + occurrence->age / 1e3;
    return (struct period){ended + fmax(occurrence->span, occurrence->took) / 1e3, ended,
                           occurrence->took / 1e3, facts_bit(on->subject)};
}

static void join(struct period *newer, const struct period *older)
{
    newer->began = fmax(newer->began, older->began);
    newer->longest = fmax(newer->longest, older->longest);
    newer->members |= older->members;
}

static int compare_ends(const void *a, const void *b)
{
    double first = ((const struct period *)a)->ended, second = ((const struct period *)b)->ended;
    return (first > second) - (first < second);
}

/* Merges the slow calls of all voters into periods, newest first. Returns their number. */
static size_t find_slow_periods(const struct gathering *on, struct period periods[PERIODS_MAX])
{
    size_t count = 0, kept = 0;
    EACH_MEMBER (each, on)
        for (size_t k = 0; k < each->recent->n_slow_calls && !each->member->is_learner && count < PERIODS_MAX;
             k++) {
            periods[count] = period_of(each, each->recent->slow_calls[k]);
            count += periods[count].ended < PERIODS_WINDOW &&
                     periods[count].longest > experience_limit(&each->member->experience, EXPERIENCE_CALL);
        }
    qsort(periods, count, sizeof(periods[0]), compare_ends);
    for (size_t i = 0; i < count; i++) {
        if (kept > 0 && periods[i].ended < periods[kept - 1].began + PERIOD_GAP)
            join(&periods[kept - 1], &periods[i]);
        else
            periods[kept++] = periods[i];
    }
    return kept;
}

/* Returns the seconds for which the slow periods still count as an ongoing problem if no further one
 * occurs. */
static double periods_seconds_until_over(const struct gathering *on, const struct period *periods,
                                         size_t count)
{
    struct recurrence times = {0};
    double settled = INFINITY;
    EACH_MEMBER (each, on) settled = fmin(settled, model_uptime(on->model, each->member) - AFTER_START);
    for (size_t i = count; i-- > 0;)
        if (periods[i].ended < settled) recurrence_add(&times, -periods[i].began, -periods[i].ended);

    bool is_long =
        count > 0 && fmin(periods->began, settled) - periods->ended >= LONG_PERIOD + periods->longest;
    return fmax(recurrence_lasts(&times, 0), is_long ? PERIOD_GAP + periods->longest - periods->ended : 0);
}

/* Whether the member noted `sign` during most of the slow periods, and for about as long. */
static bool coincides(const struct gathering *on, enum sign sign, const struct period *periods, size_t count)
{
    const Cetcdpb__Condition *logged = gather_logged(on, sign, PERIODS_WINDOW);
    if (logged == NULL && sign != SIGN_STOOD_STILL) return false;
    Cetcdpb__Occurrence *const *recent = logged != NULL ? logged->recent : on->recent->stalls;
    size_t fitting = 0;
    EACH_OF (period, periods, count)
        for (size_t i = 0; i < (logged != NULL ? logged->n_recent : on->recent->n_stalls); i++) {
            const struct period noted = period_of(on, recent[i]);
            if (fmin(noted.began, period->began) - fmax(noted.ended, period->ended) < period->longest / 2)
                continue;
            fitting++;
            break;
        }
    return 2 * fitting > count;
}

/* Blames a slow request, and not a host, if most members were slow to apply it. Every member applies each write. */
static bool gather_long_request(const struct gathering *on, enum sign sign)
{
    enum { CURRENT = 30 };
    size_t count = 0;
    EACH_MEMBER (each, on) count += gather_logged(each, sign, PERIODS_WINDOW) != NULL;
    if (2 * count <= on->model->voters) return false;

    EACH_MEMBER (each, on) {
        const Cetcdpb__Condition *slow = gather_logged(each, sign, CURRENT);
        double took = slow == NULL ? 0 : gather_tally(slow->recent, slow->n_recent, CURRENT, 0).longest;
        if (took > 2 * EXPERIENCE_SLOW)
            ADD_FACT(each, LONG_REQUEST, .value = took, .text = slow->detail, .sign = sign);
    }
    return true;
}

void gather_slow_periods(const struct gathering *on)
{
    /* The order of `signs` matters: a stalled process also has slow syncs and slow requests. */
    enum sign request = gather_long_request(on, SIGN_SLOW_REVOKE) ? SIGN_SLOW_REVOKE : SIGN_NONE;
    if (gather_long_request(on, SIGN_SLOW_DELETE)) request = SIGN_SLOW_DELETE;
    const enum sign signs[] = {request, SIGN_STOOD_STILL, SIGN_DEFRAGMENTED, SIGN_SLOW_SYNC, SIGN_SLOW_APPLY};

    struct period periods[PERIODS_MAX];
    size_t found = find_slow_periods(on, periods), count = 0;
    double lasts = periods_seconds_until_over(on, periods, found);
    for (size_t i = 0; i < found && count < PERIODS_SHOWN; i++)
        if (lasts > 0 || periods[i].longest >= NOTABLE_WAIT) periods[count++] = periods[i];
    if (count == 0) return;

    struct period all = periods[0];
    const char *times = NULL, *names = NULL;
    for (size_t i = 0; i < count; i++) {
        join(&all, &periods[i]);
        times = gather_join(on, times, ", ",
                            TEXT("%s for %s",
                                 units_clock(on->model->wall - (int64_t)(periods[i].began * SECOND)).text,
                                 units_seconds(periods[i].began - periods[i].ended).text));
    }

    const struct gathering *at = mask_count(all.members) == 1 ? &on->all[mask_first(all.members)] : on;
    for (size_t k = 0; k < ARRAY_COUNT(signs) && names == NULL; k++) {
        EACH_MEMBER (each, on) {
            if (signs[k] == SIGN_NONE || !coincides(each, signs[k], periods, count)) continue;
            at = names == NULL ? each : on;
            names = gather_join(on, names, ", ", LABEL(each->member));
        }
        if (names != NULL) ADD_FACT(at, SPELL_SIGN, .text = names, .sign = signs[k]);
    }

    /* Without another known cause, do not treat the slow periods as ongoing while a throttle is active:
     * members also count the calls that a rule has delayed. */
    if (names == NULL && gather_is_throttled(on, NULL)) lasts = 0;
    ADD_FACT(at, SPELLS, .value = all.longest, .others = all.members, .age = all.began, .degree = lasts > 0,
             .text = TEXT("calls were slow from %s", times));
}
