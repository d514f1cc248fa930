/* Gathers facts about a member's process: missing resources, crashes and restarts, and settings. */
#include "tools/triage/facts/gather_internal.h"

#include "base/cstring.h"

#include <stdlib.h>

/* Times are in seconds. */
#define NEARLY_ALL       0.9 /* the share of the descriptor or memory limit that counts as full */
#define STARTED_TOGETHER 1.0
#define STALLED_SHARE    0.25
/* share of time stalled that counts as starvation if clients suffer and other members stall much less */
#define STALLED_SUSPECT 0.08
enum {
    RESTARTS_RAPID = 120,         /* two restarts of unknown reason within this time count as a loop */
    FAILURE_WARNING_SECONDS = 60, /* how long a repeated failure remains a warning */
    JUST_STARTED_SECONDS = 10,
    PLANNED_RESTART_SECONDS = 10,
    RUN_SHORT = 20,
    CRASHES_MANY = 3,
    STOPS_MANY = 4,
    STALLS_WINDOW = 10,
    FREEZES_WINDOW = 60,
    THROTTLED_PERCENT = 50,
    PAGE_FAULTS_MANY = 100,          /* page faults per second that count as paging */
    ETCD_RESERVED_DESCRIPTORS = 150, /* descriptors that etcd keeps from its clients */
    ELECTION_LEAST_MS = 250,
    LOG_WAIT_LONG_MS = 3000,
};

static bool lacks_memory(const Cetcdpb__Report *report)
{
    return report->memory_limit > 0 &&
           (double)report->memory_used >= NEARLY_ALL * (double)report->memory_limit;
}

static enum sign sign_of_end(const char *words)
{
    enum sign sign = sign_of(AT_SYSTEM | AT_END, words);
    return sign == SIGN_NONE ? SIGN_FAILED : sign;
}

/* ---- Exits and restarts ---- */

/* Reports the fatal error that the member sent to its peers. If its ports are open, the error is normally outdated
 * and is ignored. */
static void gather_last_words(const struct gathering *on, const char *words)
{
    const struct fact *dead = FACT_OF(on, DEAD);
    enum sign sign = sign_of_end(words);
    bool is_closed = !HAS(on, HANGS) && !HAS(on, UNREACHABLE);
    bool refuses_peers = dead != NULL && sign_of(AT_PEER, dead->text) == SIGN_PEER_REFUSES;
    bool is_locked_out = HAS(on, HANGS) && sign == SIGN_LOCKED;
    if (!is_closed && !refuses_peers && !is_locked_out) return;

    ADD_FACT(on, LAST_WORDS, .value = on->report_age, .age = on->report_age, .text = words, .sign = sign);
    if ((sign_entry(sign)->effects & NO_START) != 0 && !HAS(on, HOST_ERROR))
        ADD_FACT(on, START_FUTILE);
    else if ((sign_entry(sign)->effects & NO_START) == 0 &&
             !HAS(on, START_HINT)) /* this host's hint is more specific */
        ADD_FACT(on, START_HINT, .text = "start it again");
    const char *list = sign == SIGN_WRONG_PEERS ? gather_initial_cluster(on, "ITS-NAME") : NULL;
    if (list != NULL) ADD_FACT(on, INITIAL_CLUSTER, .text = list);
}

/* Gathers facts from the last report that a silent member sent to its peers. */
static void gather_end(const struct gathering *on, const Cetcdpb__Report *last)
{
    if (last->last_words[0] != 0) {
        gather_last_words(on, last->last_words);
        return;
    }
    if (last->is_stopping) ADD_FACT(on, STOPPING, .value = on->report_age);
    if (!HAS(on, DOWN)) return;
    if (last->log_wait >= LOG_WAIT_LONG_MS)
        ADD_FACT(on, ENDED_ON_DISK, .value = last->log_wait / 1e3);
    else if (!last->is_stopping && lacks_memory(last))
        ADD_FACT(on, ENDED_AT_LIMIT, .value = (double)last->memory_used,
                 .text = units_bytes((double)last->memory_limit).text);
    if (!last->is_stopping) ADD_FACT(on, ENDED_SILENTLY, .value = on->report_age);
}

/* Asks to keep watching if a member has only just stopped answering, since it may be in a planned restart.
 * Only cetcd members announce their stop, but an original etcd also gets a short wait. */
static void gather_absence(const struct gathering *on)
{
    const struct model *model = on->model;
    const Cetcdpb__Report *last = on->member->last_report;
    int64_t since = on->member->down_since;
    double away = (double)(since != 0 ? model->wall - since : model->now - model->watched_since) / 1e9;
    const struct fact *end = FACT_OF(on, HOST_END);
    bool was_told_to_stop = HAS(on, STOPPING) || (end != NULL && end->sign == SIGN_STOPPED);
    bool has_died_here = HAS(on, HOST_GONE) && !was_told_to_stop;
    bool has_failed = has_died_here || HAS(on, LAST_WORDS) || HAS(on, RESTART_LOOP);
    if (has_failed || 2 * model->voters_up <= model->voters) return;

    if (last != NULL) {
        bool is_back =
            !last->is_serving && last->n_runs > 0 && last->runs[0]->end == CETCDPB__RUN__END__STOPPED;
        away = fmax(away, on->report_age + (last->is_stopping ? 0 : (double)last->uptime / 1e3));
        if (!(last->is_stopping || is_back) || away >= PLANNED_RESTART_SECONDS) return;
        ADD_FACT(on, RESTARTING);
    } else if (MEMBERS_WITH(on, ORIGINAL) == 0 || !HAS(on, DOWN) || away >= LINKS_WATCH_SECONDS) {
        return;
    }
    ADD_FACT(on, AWAIT_RETURN, .value = PATIENCE_MOST);
}

struct restarts {
    size_t all, crashes, rapid;
    double span; /* seconds since the first restart that was counted */
    double uptime;
    const Cetcdpb__Run *last; /* how the previous run has ended; NULL: not known */
};

/* Counts one more restart, `age` seconds ago and older than those counted so far. Returns false, without
 * counting it, if the gap to them exceeds MODEL_RESTART_PERIOD_MAX. */
static bool count_restart(struct restarts *restarts, double age, bool is_crash)
{
    if (age - restarts->span > MODEL_RESTART_PERIOD_MAX) return false;
    restarts->all++;
    restarts->crashes += is_crash;
    restarts->rapid += age <= RESTARTS_RAPID;
    restarts->span = age;
    return true;
}

/* Counts the restarts in a report that was made `age` seconds ago, by the member or from its log. */
static struct restarts reported_restarts(const Cetcdpb__Report *report, double age)
{
    struct restarts restarts = {.uptime = (double)report->uptime / 1e3 + age,
                                .last = report->n_runs > 0 ? report->runs[0] : NULL};
    for (size_t i = 0; i < report->n_runs; i++) {
        double earlier = i == 0 ? 0 : (double)report->started - (double)report->runs[i - 1]->started;
        if (!count_restart(&restarts, restarts.uptime + earlier,
                           report->runs[i]->end != CETCDPB__RUN__END__STOPPED))
            break;
    }
    return restarts;
}

/* Counts restarts from the start times in the metrics. The earliest start also counts as a restart if another member
 * was already running then, and that run was short. */
static struct restarts seen_restarts(const struct gathering *on)
{
    const struct model_member *member = on->member;
    struct restarts restarts = {.uptime = model_uptime(on->model, member)};
    double oldest = INFINITY;
    EACH_MEMBER (each, on)
        if (each->member->start_count > 0)
            oldest = fmin(oldest, each->member->starts[each->member->start_count - 1]);
    for (size_t i = 0; i < member->start_count; i++) {
        bool is_ordinary = member->starts[i] < oldest + 3 ||
                           (i > 0 && member->starts[i - 1] - member->starts[i] > RUN_SHORT);
        if ((i + 1 == member->start_count && is_ordinary) ||
            !count_restart(&restarts, on->wall - member->starts[i], false))
            break;
    }
    return restarts;
}

/* Counts the member's restarts from the best source: its report, or else its log or its metrics, whichever
 * shows more. */
static struct restarts restarts_of(const struct gathering *on)
{
    if (on->member->last_report != NULL) return reported_restarts(on->member->last_report, on->report_age);
    const struct restarts logged = reported_restarts(on->recent, on->recent_age), seen = seen_restarts(on);
    return logged.all > 0 && logged.all >= seen.all ? logged : seen;
}

/* Returns why the run ended; SIGN_NONE if `run` is NULL, or has an end that a later release has added. */
static enum sign sign_of_run(const Cetcdpb__Run *run)
{
    static const enum sign ends[] = {[CETCDPB__RUN__END__KILLED] = SIGN_SILENT_END,
                                     [CETCDPB__RUN__END__STOPPED] = SIGN_STOPPED,
                                     [CETCDPB__RUN__END__FAILED] = SIGN_FAILED,
                                     [CETCDPB__RUN__END__OUT_OF_MEMORY] = SIGN_NO_MEMORY};
    if (run == NULL || (size_t)run->end >= ARRAY_COUNT(ends)) return SIGN_NONE;
    return run->end == CETCDPB__RUN__END__FAILED ? sign_of_end(run->error) : ends[run->end];
}

/* Whether the member has crashed again and again. Clean stops never count, since planned work causes any number of
 * them. Without a record of how the runs ended, two rapid restarts that we have watched count as crashes. */
static bool has_crashed_often(const struct gathering *on, const struct restarts *restarts)
{
    if (restarts->last != NULL) return restarts->crashes >= CRASHES_MANY;
    return restarts->rapid >= 2 && on->member->start_count >= 2;
}

/* Whether the member has crashed repeatedly, the last time a moment ago and with an error. */
static bool has_just_failed_again(const struct restarts *restarts)
{
    bool has_error = restarts->last != NULL && restarts->last->end >= CETCDPB__RUN__END__FAILED;
    return has_error && restarts->crashes >= 2 && restarts->uptime < FAILURE_WARNING_SECONDS;
}

static void gather_restarts(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct restarts restarts = restarts_of(on);
    const enum sign end = sign_of_run(restarts.last);
    double count = (double)restarts.all, uptime = restarts.uptime;
    bool are_ends_known = restarts.last != NULL;

    /* The original etcd does not report earlier runs, so wait to see a second restart. */
    bool has_just_restarted = restarts.rapid == 1 && uptime < JUST_STARTED_SECONDS;
    if (model_member_is_original(member) && !are_ends_known && has_just_restarted)
        ADD_FACT(on, AWAIT_RESTART, .value = PATIENCE_MOST);

    /* A series of restarts is over once a run has lasted much longer than those before. */
    double loop_lasts = 30 + 3 * (restarts.span - uptime) / fmax(1, count) - uptime,
           stops_last = 30 + (restarts.span - uptime) / fmax(1, count - 1) - uptime;
    bool is_loop_over = loop_lasts <= 0, are_stops_over = stops_last <= 0;
    bool is_loop = has_crashed_often(on, &restarts);
    bool is_often_stopped =
        restarts.all - restarts.crashes >= STOPS_MANY && !has_just_failed_again(&restarts);

    if (is_loop && !is_loop_over)
        ADD_FACT(on, RESTART_LOOP, .value = count, .text = gather_age(on, restarts.span), .sign = end,
                 .age = restarts.span);
    else if (is_often_stopped && !are_stops_over)
        /* Only stops that are known to be clean are a mere note. */
        ADD_FACT(on, OFTEN_STOPPED, .value = count, .text = gather_age(on, restarts.span),
                 .degree = !are_ends_known, .age = restarts.span);
    else if (is_loop || (member->is_up && restarts.crashes > 0))
        ADD_FACT(on, RESTARTED, .value = count, .text = gather_age(on, restarts.span), .sign = end,
                 .degree = has_just_failed_again(&restarts));
    else
        return;

    if (!isnan(uptime)) ADD_FACT(on, JUST_STARTED, .value = uptime);
    if (end != SIGN_NONE) ADD_FACT(on, LAST_END, .text = restarts.last->error, .sign = end);
}

/* ---- Shortages of descriptors, memory and CPU ---- */

/* A member's open files and client connections, each with its limit. All zeros if unknown. */
struct descriptors {
    double used, limit, clients, allowed;
};

static struct descriptors descriptors_of(const struct gathering *on)
{
    const Cetcdpb__Report *report = on->report;
    if (report != NULL)
        return (struct descriptors){(double)report->descriptors_used, (double)report->descriptors_limit,
                                    (double)report->connections, (double)report->connection_limit};

    const struct fact *counted = FACT_OF(on, HOST_OPEN_FILES), *most = FACT_OF(on, HOST_FILE_LIMIT);
    bool is_counted_here = counted != NULL && most != NULL;
    if (on->now == NULL && !is_counted_here) return (struct descriptors){0};
    double used = on->now != NULL ? on->now->open_files : counted->value;
    double limit = on->now != NULL ? on->now->open_files_limit : most->value;
    return (struct descriptors){used, limit, used, limit - ETCD_RESERVED_DESCRIPTORS};
}

static void gather_descriptors(const struct gathering *on)
{
    const struct descriptors open = descriptors_of(on);
    bool is_full = open.limit > 0 && open.used >= NEARLY_ALL * open.limit;
    bool takes_no_clients = open.allowed > 0 && open.clients >= NEARLY_ALL * open.allowed;
    if (!is_full && !takes_no_clients) return;

    const struct suspect holder =
        suspect_find(on->model->clients.now, MEASURE_OPEN_CONNECTIONS,
                     SUSPECT_SHARE * (is_full ? open.used : open.clients), on->arena);
    ADD_FACT(on, DESCRIPTORS_LOW, .value = open.used,
             .client = gather_blamed(on, holder, MEASURE_OPEN_CONNECTIONS),
             .text = is_full
                         ? TEXT("and its limit is %.0f", open.limit)
                         : TEXT("and its limit of %.0f lets clients have %.0f", open.limit, open.allowed));
}

static bool is_starved(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct tally stalls = gather_stalls(on, STALLS_WINDOW, 0);
    double others = 0, longest = gather_stalls(on, FREEZES_WINDOW, 0).longest;
    bool is_delayed = stalls.count >= 2 || HAS(on, SLOW);
    if (HAS(on, THROTTLED) && is_delayed && !member->disk_hangs) return true;

    /* Stalls cannot explain a sync or a read that takes much longer than the longest stall. */
    bool is_disk_slower = model_log_wait(member) > 2 * longest || member->fsync_typical > longest;
    if (is_disk_slower || member->experience.read_typical > 4 * longest) return false;
    bool keeps_freezing = gather_stalls(on, FREEZES_WINDOW, 1).count >= 2 &&
                          gather_stalls(on, FREEZES_WINDOW / 2.0, 1).count > 0;
    if (keeps_freezing) return true;

    /* A single stall is not starvation: it is over once the member answers. */
    if (stalls.count < 2 || stalls.seconds - stalls.longest < stalls.longest / 2) return false;
    EACH_MEMBER (each, on)
        if (each != on) others = fmax(others, gather_stalls(each, STALLS_WINDOW, 0).share);
    if (stalls.share >= STALLED_SHARE) return true;

    bool stands_out = stalls.share >= STALLED_SUSPECT && stalls.share >= 3 * others;
    bool has_longer_syncs = member->fsync > 2 * stalls.longest;
    return stands_out && !has_longer_syncs && gather_has_symptoms(on);
}

/* The original etcd shows stalls only indirectly: a slow Status with little CPU use, and late heartbeats. */
static void gather_inferred_stalls(const struct gathering *on)
{
    const struct fact *status = FACT_OF(on, STATUS_SLOW);
    if (status == NULL) return;
    bool is_disk_slow = on->member->fsync_typical > status->value / 4;
    if (HAS(on, CPU_LOW) && HAS(on, LATE_HEARTBEATS) && !is_disk_slow)
        ADD_FACT(on, HELD_UP, .value = status->value, .text = units_percent(RATE(on, cpu)).text);
}

void gather_process(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const Cetcdpb__Report *report = on->report;
    bool is_member = member->listed || on->model->member_list.answered == 0;
    bool may_have_ended = !member->is_up && !HAS(on, WAITING);

    if (is_member && may_have_ended && member->last_report != NULL) gather_end(on, member->last_report);
    if (report != NULL && report->is_stopping) ADD_FACT(on, NOT_SERVING);
    if (model_uptime(on->model, member) < JUST_STARTED_SECONDS) ADD_FACT(on, YOUNG);
    gather_restarts(on);
    if (!member->is_up && member->listed) gather_absence(on);
    gather_descriptors(on);

    if (report == NULL) {
        gather_inferred_stalls(on);
        return;
    }

    const char *limit =
        report->memory_limit == 0 ? NULL : TEXT("%s", units_bytes((double)report->memory_limit).text);
    if (lacks_memory(report))
        ADD_FACT(on, MEMORY_FULL, .value = (double)report->memory_used, .text = limit);
    else if (report->page_faults >= PAGE_FAULTS_MANY && gather_has_symptoms(on))
        ADD_FACT(on, PAGING, .value = report->page_faults, .text = limit);

    if (report->throttled_percent >= THROTTLED_PERCENT)
        ADD_FACT(on, THROTTLED, .value = report->throttled_percent / 100.0);
    if (is_starved(on))
        ADD_FACT(on, STARVED, .value = gather_stalls(on, FREEZES_WINDOW, 0).longest,
                 .text = units_percent(gather_stalls(on, FREEZES_WINDOW, 0).share).text);
}

/* ---- Settings that differ between members ---- */

/* The members that have the same value of a setting, and their shortest and longest uptime. */
struct setting_group {
    const char *value;
    uint64_t members;
    double newest, oldest;
};

static struct setting_group setting_group_of(const struct gathering *on, const char *name)
{
    struct setting_group setting_group = {.value = gather_setting(on, name), .newest = INFINITY};
    EACH_MEMBER (each, on) {
        const char *value = gather_setting(each, name);
        if (value == NULL || setting_group.value == NULL || strcmp(value, setting_group.value) != 0) continue;
        setting_group.members |= facts_bit(each->subject);
        setting_group.newest = fmin(setting_group.newest, model_uptime(on->model, each->member));
        setting_group.oldest = fmax(setting_group.oldest, model_uptime(on->model, each->member));
    }
    return setting_group;
}

/* Returns the largest group of members that share a value of the setting; on a tie, the first such group. */
static struct setting_group largest_group(const struct gathering *on, const char *name)
{
    struct setting_group usual = {.members = 0};
    EACH_MEMBER (each, on)
        if (mask_count(setting_group_of(each, name).members) > mask_count(usual.members))
            usual = setting_group_of(each, name);
    return usual;
}

/* Whether `value` is so low, compared with the other members' `usual`, that it is more likely a typo or a
 * missed increase than the start of a rollout, and would harm the others if copied. */
static bool is_too_low(const char *name, double value, double usual)
{
    if (strcmp(name, "election-timeout") == 0) return value < fmin(usual, ELECTION_LEAST_MS);
    return (string_starts_with(name, "max-") || string_starts_with(name, "quota-")) && value < usual;
}

/* Reports the settings in which this member differs from most others, and which side should change. Members
 * that were started last are assumed to be ahead in a rollout. All differing flags are advised together,
 * since changing only one of the two timers may be refused. */
static void gather_differences(const struct gathering *on)
{
    const char *values = NULL, *forward = NULL, *back = NULL;
    struct setting_group own = {0}, usual = {0};
    bool is_ahead = true, lowers = false;
    EACH_LISTED (setting, on->report, settings) {
        const char *name = setting->name;
        if (strcmp(name, "unsafe-no-fsync") == 0 ||
            (largest_group(on, name).members & facts_bit(on->subject)) != 0)
            continue;
        own = setting_group_of(on, name);
        usual = largest_group(on, name);
        is_ahead &= own.oldest + STARTED_TOGETHER < usual.newest &&
                    !is_too_low(name, strtod(own.value, NULL), strtod(usual.value, NULL));
        lowers |= is_too_low(name, strtod(usual.value, NULL), strtod(own.value, NULL));

        if (values == NULL) ADD_FACT(on, SETTING_DIFFERS, .text = name);
        if (strcmp(name, "election-timeout") == 0 || strcmp(name, "heartbeat-interval") == 0)
            ADD_FACT(on, TIMER_DIFFERS);
        values = gather_join(on, values, "; ",
                             TEXT("--%s is %s there, and %s elsewhere", name, own.value, usual.value));
        const char *rest =
            strcmp(name, "auth-token") == 0 ? " (with the same options)" : ""; /* reports omit the options */
        forward = gather_join(on, forward, " ", TEXT("--%s=%s%s", name, own.value, rest));
        back = gather_join(on, back, " ", TEXT("--%s=%s%s", name, usual.value, rest));
    }
    if (values == NULL) return;

    uint64_t done = is_ahead ? own.members : usual.members, left = is_ahead ? usual.members : own.members;
    ADD_FACT(on, SETTING_VALUES, .text = values);
    /* Do not advise copying a lower limit that may already be causing trouble, even if most members have
     * it. */
    bool hurts = HAS(on->cluster, ALARMED) || MEMBERS_WITH(on, QUOTA_HIGH) != 0 || gather_has_symptoms(on);
    if (!is_ahead && lowers && hurts) return;
    ADD_FACT(on, SETTING_TO_DO, .text = is_ahead ? forward : back, .others = left);
    uint64_t here = left & MEMBERS_WITH(on, HOST_CHANGE_FLAG);
    if (here != 0)
        ADD_FACT(on, SETTING_HERE, .text = FACT_OF(&on->all[mask_first(here)], HOST_CHANGE_FLAG)->text);
    if (is_ahead || usual.oldest + STARTED_TOGETHER < own.newest)
        ADD_FACT(on, SETTING_ROLLOUT, .text = TEXT("%d of %zu", mask_count(done), on->model->member_count));
}

static void gather_unsaved_quota(const struct gathering *on)
{
    const char *quota = gather_setting(on, "quota-backend-bytes");
    double configured = (double)on->report->configured_quota;
    if (quota == NULL || configured == 0 || strtod(quota, NULL) <= configured) return;
    if ((double)on->member->db_size >= MODEL_QUOTA_HIGH * configured)
        ADD_FACT(on, QUOTA_UNSAVED, .text = quota);
}

void gather_settings(const struct gathering *on)
{
    EACH_MEMBER (each, on) {
        const char *no_sync = gather_setting(each, "unsafe-no-fsync");
        if (no_sync != NULL && strcmp(no_sync, "true") == 0) ADD_FACT(each, SYNCS_OFF);
        if (each->report == NULL) continue;
        gather_differences(each);
        gather_unsaved_quota(each);
    }

    /* Raise the severity if only some members have fsync off, which suggests a forgotten setting. Test clusters turn
     * it off on all members. */
    if ((size_t)mask_count(MEMBERS_WITH(on, SYNCS_OFF)) >= on->model->voters_up) return;
    EACH_MEMBER (each, on)
        if (HAS(each, SYNCS_OFF)) ADD_FACT(each, SYNCS_OFF, .degree = 1);
}
