/* Rules about disks, speed, and the clients that cause load. */
#include "base/duration.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define SLOWER_THAN_OTHERS 3     /* times */
#define WITHOUT_SYNC       2     /* seconds */
#define BUSY_SHARE         0.2   /* of the time */
#define LAG_HIGH           5000  /* entries */
#define ELECTIONS_MANY     4     /* within ELECTIONS_WINDOW */
#define ELECTIONS_WINDOW   600   /* seconds */
#define CLOCK_OFF          2.0   /* seconds; the Date header has only whole seconds */
#define HOT_BYTES          500e3 /* per second, written to one key */
#define HOT_PART           0.5   /* of all written bytes */
#define SENT_HIGH          20e6  /* bytes per second to clients */
#define ANSWER_LARGE       500e3 /* bytes */
#define SLOW_WATCHERS_MANY 100
#define WATCHERS_MANY      2000
#define WATCHERS_GAINED    50   /* per second */
#define WRITE_VERY_SLOW    0.25 /* seconds */
#define STALLS_WINDOW      15   /* seconds */
#define GRANTS_MANY        100  /* leases per second */

/* ---- Disks ---- */

struct disks {
    size_t known, slow;
    double best, worst;
    size_t worst_at; /* in model->members */
};

/* How long writes take; the time is NAN if that is unknown. */
struct write_time {
    double seconds;
    const char *words; /* that go before the time */
    bool is_log;
};

/* The typical sync of the log counts, unless something else is much slower. That may be the database, which can have
 * its own disk; or a few syncs, if clients feel them and the member itself has not stood still for so long. */
static struct write_time write_time(const struct model_member *member)
{
    const struct write_time typical = {member->fsync_typical, "a write takes", true};
    if (!member->has_metrics || member->scrape_count < 2 || typical.seconds > FINDINGS_FSYNC_SLOW)
        return typical;
    const Cetcdpb__Report *report = member->report;
    const struct histogram *first = &model_scrape(member, member->scrape_count - 1)->commit,
                           *now = &model_scrape(member, 0)->commit;
    double commit = histogram_observed(first, now) >= 2 ? histogram_quantile(first, now, 0.5) : NAN;
    if (report != NULL && member->experience.is_bad && member->fsync > WRITE_VERY_SLOW &&
        triage_tally(report->stalls, report->n_stalls, STALLS_WINDOW, 0).longest < member->fsync / 4)
        return (struct write_time){member->fsync, "some writes take up to", true};
    return commit > WRITE_VERY_SLOW ? (struct write_time){commit, "a write to the database takes", false}
                                    : typical;
}

/* A process that stands still takes long for a sync, too. */
static void look_at_disks(const struct triage *triage, struct disks *disks)
{
    const struct model *model = triage->model;
    *disks = (struct disks){.best = NAN, .worst = NAN};
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        double time = write_time(member).seconds;
        if (!member->is_up || isnan(time) || triage_is_explained(triage, i)) continue;
        disks->known++;
        disks->best = fmin(disks->best, time);
        if (!(time > FINDINGS_FSYNC_SLOW)) continue;
        disks->slow++;
        if (time <= disks->worst) continue;
        disks->worst = time;
        disks->worst_at = i;
    }
}

static void show_disks(const struct model *model, struct model_finding *finding)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_up && !isnan(member->fsync))
            triage_show(finding, "%s: WAL fsync typically %s, p99 %s; commit of the database p99 %s",
                        LABEL(member), units_seconds(member->fsync_typical).text,
                        units_seconds(member->fsync).text, units_seconds(member->commit).text);
    }
}

/* etcd itself does not say that it waits for its disk. But then it receives entries and syncs none, and falls
 * behind. Returns for how many seconds that has been seen. */
static double seconds_without_sync(const struct model *model, const struct model_member *member)
{
    const struct scrape *now = model_scrape(member, 0), *since = now;
    bool is_behind = now->proposals_pending > 0, receives = false;
    if (!model_member_is_original(member) || !member->has_metrics ||
        (member->is_up && !member->experience.is_bad))
        return 0;
    for (size_t age = 1; age < member->scrape_count; age++) {
        if (histogram_observed(&model_scrape(member, age)->fsync, &now->fsync) > 0) break;
        since = model_scrape(member, age);
    }
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        const struct scrape_peer *last = scrape_peer(now, other->id), *first = scrape_peer(since, other->id);
        if (other->id != model->leader || !other->has_metrics) continue;
        is_behind |= model_scrape(other, 0)->proposals_committed > now->proposals_applied;
        receives = other == member ? model->voters == 1
                                   : first != NULL && last != NULL && last->received > first->received;
    }
    return is_behind && receives ? (double)(now->at - since->at) / 1e9 : 0;
}

void rule_disk_hangs(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        double waited = member->disk_hangs ? model_log_wait(member) : seconds_without_sync(model, member);
        if (waited < WITHOUT_SYNC || triage_is_explained(triage, i)) continue;
        triage_explain(triage, i);
        struct model_finding *finding =
            triage_add(triage, model->verdict.writes == MODEL_NO ? MODEL_ALERT : MODEL_WARNING,
                       member->serial, "the disk of %s%s hangs: no write has finished for %s",
                       member->is_learner ? "the learner " : "", LABEL(member),
                       units_age((int64_t)(fmin(waited, 1e9) * 1e9)).text);
        triage_show(finding, "%s applies nothing, so %s", LABEL(member),
                    member->is_learner ? "it falls behind" : "writes sent to it time out");
        SAY(finding, cause,
            "a volume that is stalled, detached or failing, or network storage that cannot be reached");
        SAY(finding, advice, "run dmesg and iostat -x 1 on its host%s",
            model->voters < 3 || member->is_learner ? ""
            : model->verdict.writes == MODEL_NO
                ? ". Writes need a majority of the disks; bring back any member that is down, and stop no "
                  "member, since the quorum needs it"
                : ". If the disk does not recover, stop the member, so that its clients turn to the others");
        triage_command_to(finding, member, "endpoint health");
        SAY(finding, check, "this finding disappears");
    }
}

static void report_slow_disk(struct triage *triage, const struct model_member *member)
{
    const struct write_time time = write_time(member);
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, member->serial, "the disk of %s is slow: %s %s", LABEL(member),
                   time.words, units_seconds(time.seconds).text);
    show_disks(triage->model, finding);
    SAY(finding, cause,
        "another program writes to the same disk, the volume is throttled, or the disk is failing");
    SAY(finding, advice, "run iostat -x 1 on its host; move other writers away%s%s",
        time.is_log ? ", or give the WAL a disk of its own (--wal-dir)" : " from the disk of --data-dir",
        member->id == triage->model->leader && triage->model->voters_up > triage->model->voters / 2 + 1
            ? ". It is the leader: move the leadership to another member meanwhile"
            : "");
    triage_command_to(finding, member, "endpoint status -w table");
    SAY(finding, check, "%s", time.is_log ? "WAL fsync is below 10 ms again" : "this finding disappears");
}

/* The slowest comes first. If all are alike, rule_disks_slow says so. */
void rule_disk_slow(struct triage *triage)
{
    struct disks disks;
    uint64_t explained = triage->explained;
    look_at_disks(triage, &disks);
    double least = disks.known > 1 ? SLOWER_THAN_OTHERS * disks.best : 0;
    for (; disks.slow > 0 && disks.worst >= least; look_at_disks(triage, &disks)) {
        report_slow_disk(triage, triage->model->members[disks.worst_at]);
        triage_explain(triage, disks.worst_at);
    }
    triage->explained = explained; /* a slow disk does not account for all that is wrong with a member */
}

void rule_disks_slow(struct triage *triage)
{
    struct disks disks;
    look_at_disks(triage, &disks);
    if (disks.slow < 2 || disks.slow < disks.known || disks.worst >= SLOWER_THAN_OTHERS * disks.best) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "the disks of %s are slow: a write takes %s",
                   disks.known < triage->model->voters ? "all members that can be measured" : "all members",
                   units_seconds(disks.worst).text);
    show_disks(triage->model, finding);
    SAY(finding, cause,
        "shared or network storage that is busy or throttled, or disks that are too slow for etcd");
    SAY(finding, advice, "etcd needs disks that sync within 10 ms: local SSDs, or volumes with more IOPS");
    triage_command(triage, finding, "endpoint status --cluster -w table");
    SAY(finding, check, "WAL fsync is below 10 ms on all members");
}

/* Our members serve meanwhile, so there it is a finding only if their clients suffer. */
void rule_defragmenting(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->has_metrics || triage_is_explained(triage, i) || member->disk_hangs) continue;
        const struct scrape *now = model_scrape(member, 0),
                            *first = model_scrape(member, member->scrape_count - 1);
        double share = scrape_rate(first->defragmented, now->defragmented, now->at - first->at);
        if (!(now->defragmenting > 0 || share >= BUSY_SHARE) ||
            (member->is_up && !experience_has_waits(&member->experience)))
            continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial, "%s defragments its database", LABEL(member));
        if (share > 0)
            triage_show(finding, "defragmentations that have ended took %s of the last seconds",
                        units_percent(fmin(1, share)).text);
        SAY(finding, state, "busy");
        SAY(finding, cause, "%s",
            model_member_is_original(member) ? "etcd serves no reads or writes while it defragments"
                                             : "the copy of the database competes with the log for the disk");
        SAY(finding, advice,
            "let it finish. If it begins again and again, find the job that runs defrag, and stop that");
        triage_command_to(finding, member, "endpoint status -w table");
        SAY(finding, check, "this finding disappears");
        triage_explain(triage, i);
    }
}

/* ---- Replication ---- */

void rule_behind(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!(member->lag > LAG_HIGH) || triage_is_explained(triage, i)) continue;
        struct model_finding *finding =
            triage_add(triage, member->is_learner ? MODEL_NOTE : MODEL_WARNING, member->serial,
                       "%s is %s entries behind the leader", LABEL(member), units_count(member->lag).text);
        triage_show(finding, "applied %s, the leader has %s", units_grouped((int64_t)member->applied).text,
                    units_grouped((int64_t)((double)member->applied + member->lag)).text);
        triage_show(finding, "WAL fsync %s, round trip %s from here",
                    units_seconds(member->fsync_typical).text,
                    units_seconds((double)member->round_trip / 1e9).text);
        SAY(finding, cause,
            "it was down and is catching up, or its disk, CPU or network is slower than the writes");
        SAY(finding, advice,
            "wait if the lag shrinks; otherwise check its disk and its network to the leader. Serializable "
            "reads from it return old data");
        triage_command_to(finding, member, "endpoint status -w table");
        SAY(finding, check, "its lag drops to 0");
    }
}

static size_t count_recent(const struct model *model, const int64_t ring[MODEL_ELECTIONS_MAX], size_t count)
{
    size_t recent = 0;
    for (size_t i = 0; i < count && i < MODEL_ELECTIONS_MAX; i++)
        recent += model->wall - ring[i] < ELECTIONS_WINDOW * SECOND;
    return recent;
}

/* The most leader changes that another member has counted since its start; NAN: none tells. */
static double changes_elsewhere(const struct model *model, const struct model_member *member)
{
    double most = NAN;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i] != member && model->members[i]->has_metrics)
            most = fmax(most, model_scrape(model->members[i], 0)->leader_changes);
    return most;
}

/* The number of recent leader changes: those seen here, or those that a member has counted since its start if
 * that was recent. A member also counts when it finds the same leader again, so another must have as many. */
static double count_elections(const struct model *model, double *minutes)
{
    size_t seen = count_recent(model, model->elections, model->election_count);
    double most = 0;
    *minutes = ELECTIONS_WINDOW / 60.0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->has_metrics || !member->is_up) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        double uptime = (double)model->wall / 1e9 - scrape->started;
        /* The first one is the member's own start. */
        double changes = fmin(scrape->leader_changes, changes_elsewhere(model, member)) - 1;
        if (!(uptime > 0) || !(uptime < ELECTIONS_WINDOW) || !(changes > most)) continue;
        most = changes;
        if (changes > (double)seen) *minutes = uptime / 60;
    }
    return fmax(most, (double)seen);
}

/* Each may have cost an election, as in a rolling restart. */
static double count_restarts(const struct model *model)
{
    double count = 0, now = (double)model->wall / 1e9;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Report *report = member->report;
        for (size_t k = 0; report != NULL && k < report->n_runs; k++)
            count +=
                now - (double)(k == 0 ? report->started : report->runs[k - 1]->started) < ELECTIONS_WINDOW;
        for (size_t k = 0; report == NULL && k + 1 < member->start_count; k++)
            count += now - member->starts[k] < ELECTIONS_WINDOW;
    }
    return count;
}

/* The recent calls of move-leader, found in the same two ways as the leader changes. */
static double count_moves(const struct model *model)
{
    double counted = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->has_metrics && model_uptime(model, member) < ELECTIONS_WINDOW)
            counted += model_scrape(member, 0)->leader_moves;
    }
    return fmax(counted, (double)count_recent(model, model->moves, model->move_count));
}

void rule_leader_flaps(struct triage *triage)
{
    const struct model *model = triage->model;
    double minutes, count = count_elections(model, &minutes);
    if (count - count_restarts(model) < ELECTIONS_MANY) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "the leader keeps changing: %s times in %.0f min",
                   units_count(count).text, ceil(minutes));
    triage_command(triage, finding, "endpoint status --cluster -w table");
    SAY(finding, check, "the term stays the same for ten minutes");
    double moves = count_moves(model);
    if (moves > 0) triage_show(finding, "calls of move-leader: %s", units_count(moves).text);
    if (2 * moves > count - count_restarts(model)) {
        finding->resource = RESOURCE(CLIENTS);
        SAY(finding, cause, "a script, a controller or a person keeps running move-leader");
        SAY(finding, advice,
            "find out who, and stop it. If the leader still changes then, look at the disks and the network");
        return;
    }
    triage_show(finding, "term %" PRIu64 " now; each change stops writes for a second or more", model->term);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_up && member->has_metrics)
            triage_show(finding, "%s: WAL fsync %s, late heartbeats: %s", LABEL(member),
                        units_seconds(member->fsync_typical).text,
                        units_count(model_scrape(member, 0)->heartbeat_failures).text);
    }
    SAY(finding, cause,
        "heartbeats arrive too late: the leader has a slow disk or too little CPU, or the network between "
        "members loses or delays packets");
    SAY(finding, advice,
        "fix the slowest of these first; if the members are far apart, raise --heartbeat-interval and "
        "--election-timeout on all of them");
    if (count_restarts(model) == 0) return;
    SAY(finding, cause,
        "one of: calls of move-leader, which a member forgets when it restarts; heartbeats that arrive too "
        "late because of a slow disk, too little CPU or the network");
    SAY(finding, advice,
        "if the term still grows and nobody runs move-leader, fix the slowest disk, CPU or network first");
}

/* NAN: unknown. */
static double clock_ahead(const struct model_member *member)
{
    return member->is_up && member->has_metrics ? model_scrape(member, 0)->clock_ahead : NAN;
}

/* If all members' clocks are off alike, it is this machine's clock that is wrong. */
void rule_clock_off(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names names = {.count = 0};
    const struct model_member *worst = NULL;
    size_t known = 0;
    double least = NAN, most = NAN;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!isnan(clock_ahead(member))) known++;
        if (!(fabs(clock_ahead(member)) >= CLOCK_OFF)) continue;
        least = fmin(least, clock_ahead(member));
        most = fmax(most, clock_ahead(member));
        triage_name(&names, member);
        if (worst == NULL || fabs(clock_ahead(member)) > fabs(clock_ahead(worst))) worst = member;
    }
    if (worst == NULL) return;
    bool is_here = names.count == known && known > 1 && most - least < CLOCK_OFF;
    bool is_ahead = clock_ahead(worst) > 0;
    struct unit_text offset = triage_age(fabs(clock_ahead(worst)));
    if (fabs(clock_ahead(worst)) < 1000)
        triage_write(offset.text, sizeof(offset.text), "%.0f s", fabs(clock_ahead(worst)));
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, is_here ? 0 : worst->serial, "the clock of %s is %s %s %s",
                   is_here ? "this machine" : names.text, offset.text,
                   is_ahead != is_here ? "ahead of" : "behind", is_here ? "the members'" : "this machine's");
    for (size_t i = 0; i < model->member_count; i++)
        if (!isnan(clock_ahead(model->members[i])))
            triage_show(finding, "%s: %+.1f s compared with this machine", LABEL(model->members[i]),
                        clock_ahead(model->members[i]));
    SAY(finding, cause, "%s",
        known > 1 ? "its time is not synchronized" : "one of the two is not synchronized");
    SAY(finding, advice,
        "run chronyc tracking or timedatectl there. Raft does not depend on clocks, but certificates, tokens "
        "and log timestamps do. If the offset keeps growing, leases end at the wrong time while that member "
        "leads");
    triage_command_to(finding, worst, "endpoint status -w table");
    SAY(finding, check, "the offset is below a second");
}

/* ---- Load from clients ---- */

static double per_second(const struct traffic *traffic, double count)
{
    double seconds = traffic_seconds(traffic);
    return seconds > 0 ? count / seconds : NAN;
}

void rule_hot_key(struct triage *triage)
{
    char text[TRAFFIC_KEY_MAX + 1];
    const struct traffic *traffic = &triage->model->traffic;
    const struct traffic_row *key = traffic_most(traffic->keys, traffic->key_count),
                             *prefix = traffic_most(traffic->prefixes, traffic->prefix_count);
    if (key == NULL || !(per_second(traffic, key->bytes) > HOT_BYTES) ||
        key->bytes < HOT_PART * traffic->bytes)
        return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "one key takes %s of all written bytes: %.70s",
                   units_percent(key->bytes / traffic->bytes).text, traffic_row_text(key, text));
    triage_show(finding, "%s writes/s of %s each: %s/s into every member's log",
                units_count(per_second(traffic, key->writes)).text,
                units_bytes(key->bytes / key->writes).text,
                units_bytes(per_second(traffic, key->bytes)).text);
    if (prefix != NULL)
        triage_show(finding, "the busiest prefix: %s/s to %.90s",
                    units_bytes(per_second(traffic, prefix->bytes)).text, traffic_row_text(prefix, text));
    triage_say_error(finding, "",
                     "a large state in one value that is rewritten for every change, a client in a loop");
    SAY(finding, advice,
        "find the writer by the key's lease or by the users that may write the key; split the value, or "
        "write it less often");
    if (key->key_size < TRAFFIC_KEY_MAX && triage_is_word(traffic_row_key(key)))
        triage_command(triage, finding, "get --keys-only -w fields %s", traffic_row_text(key, text));
    SAY(finding, check, "the key's write rate goes down");
    if (triage_blame(triage, finding, MEASURE_IN))
        SAY(finding, advice, "split the value, or write it less often");
}

static struct model_finding *find_reads_in_metrics(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *most = NULL;
    double sent = 0, answers = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || isnan(member->sent_rate)) continue;
        sent += member->sent_rate;
        if (member->range_rate > 0) answers += member->range_rate;
        if (most == NULL || member->sent_rate > most->sent_rate) most = member;
    }
    if (!(sent > SENT_HIGH) || !(answers > 0) || sent / answers < ANSWER_LARGE) return NULL;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "clients read everything: %s/s in answers of %s each",
                   units_bytes(sent).text, units_bytes(sent / answers).text);
    if (most->sent_rate > sent / 2) finding->member = most->serial;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->sent_rate > 0)
            triage_show(finding, "%s sends %s/s, %s range requests/s", LABEL(model->members[i]),
                        units_bytes(model->members[i]->sent_rate).text,
                        units_count(model->members[i]->range_rate).text);
    SAY(finding, advice,
        "the log of %s names slow requests and their ranges (\"apply request took too long\"); let the "
        "client watch the keys, or read them in pages (--limit)",
        LABEL(most));
    triage_command(triage, finding, "get --prefix --count-only -w fields /");
    return finding;
}

void rule_reads_everything(struct triage *triage)
{
    struct model_finding *finding = triage_find_reader(triage);
    if (finding != NULL)
        SAY(finding, advice,
            "let the client watch the keys, or read them in pages (--limit); --max-client-bytes-per-second "
            "slows it down");
    else
        finding = find_reads_in_metrics(triage);
    if (finding == NULL) return;
    triage_say_error(
        finding, "",
        "a client that lists a large prefix again and again instead of watching it, an export or a copy");
    SAY(finding, check, "the bytes sent to clients go down");
}

/* The member has the processor, or an earlier rule would have said so, and spends it on a few requests. */
void rule_slow_requests(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *busiest = NULL;
    struct triage_tally most = {.share = BUSY_SHARE};
    for (size_t i = 0; i < model->member_count; i++) {
        const Cetcdpb__Report *report = triage_is_explained(triage, i) ? NULL : model->members[i]->report;
        for (size_t k = 0; report != NULL && k < report->n_conditions; k++) {
            const Cetcdpb__Condition *condition = report->conditions[k];
            struct triage_tally tally = triage_tally(condition->recent, condition->n_recent, 5, 0);
            if (strstr(condition->message, "apply request took too long") == NULL ||
                tally.share < most.share || !(model->members[i]->cpu >= BUSY_SHARE))
                continue;
            most = tally;
            busiest = model->members[i];
        }
    }
    if (busiest == NULL || !triage_has_symptoms(model)) return;
    struct model_finding *finding = triage_add(triage, MODEL_WARNING, busiest->serial,
                                               "expensive requests keep %s busy: one takes up to %s",
                                               LABEL(busiest), units_seconds(most.longest).text);
    triage_show(finding, "%zu slow requests in the last seconds; it uses %s of a processor", most.count,
                units_percent(busiest->cpu).text);
    SAY(finding, cause, "a client reads, sorts or deletes very many keys at once");
    SAY(finding, advice,
        "its log names them (\"apply request took too long\"); let the client work in pages");
    triage_command_to(finding, busiest, "endpoint status -w table");
    if (triage_blame(triage, finding, MEASURE_TIME))
        SAY(finding, advice, "`slowlog` lists its slowest requests; let the client work in pages");
    SAY(finding, check, "this finding disappears");
}

static struct model_finding *find_slow_watchers_in_metrics(struct triage *triage)
{
    const struct model *model = triage->model;
    double slow = 0, pending = 0, all = 0;
    const struct model_member *most = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || !member->has_metrics) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        if (!(scrape->slow_watchers > 0)) continue;
        slow += scrape->slow_watchers;
        all += scrape->watchers;
        pending += scrape->pending_events > 0 ? scrape->pending_events : 0;
        if (most == NULL || scrape->slow_watchers > model_scrape(most, 0)->slow_watchers) most = member;
    }
    if (slow < SLOW_WATCHERS_MANY) return NULL;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "%s watchers do not keep up, most of them at %s",
                   units_count(slow).text, LABEL(most));
    finding->member = most->serial;
    triage_show(finding, "%s of %s watchers are behind; %s events are pending", units_count(slow).text,
                units_count(all).text, units_count(pending).text);
    SAY(finding, advice,
        "on the host of %s, ss -tn state established shows their connections: those with a full Send-Q; "
        "restart or fix these clients",
        LABEL(most));
    triage_command_to(finding, most, "endpoint status -w table");
    return finding;
}

void rule_slow_watchers(struct triage *triage)
{
    struct model_finding *finding = triage_find_slow_watcher(triage);
    if (finding != NULL)
        SAY(finding, advice,
            "restart or fix the client; `client kill` closes its connections, so that it watches anew");
    else
        finding = find_slow_watchers_in_metrics(triage);
    if (finding == NULL) return;
    SAY(finding, cause, "clients do not read their watch events, or have too many watches on one connection");
    SAY(finding, check, "etcd_debugging_mvcc_slow_watcher_total drops to 0");
}

size_t triage_watchers_grow(const struct model_member *member)
{
    size_t age = 0;
    for (; member->has_metrics && age + 1 < member->scrape_count; age++) {
        const struct scrape *now = model_scrape(member, age), *before = model_scrape(member, age + 1);
        if (!(now->watchers - before->watchers > WATCHERS_GAINED * (double)(now->at - before->at) / 1e9))
            break;
    }
    return age;
}

/* Clients that come back after a restart bring their watchers within a few seconds. */
void rule_watch_leak(struct triage *triage)
{
    enum { STEPS_LEAST = 5 };
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        size_t steps = triage_watchers_grow(member);
        const struct scrape *now = model_scrape(member, 0), *first = model_scrape(member, steps);
        if (steps < STEPS_LEAST || now->watchers < WATCHERS_MANY) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial,
                       "watchers pile up at %s: %s, and %s more each second", LABEL(member),
                       units_count(now->watchers).text,
                       units_count(scrape_rate(first->watchers, now->watchers, now->at - first->at)).text);
        triage_show(finding, "they are on %s streams; %s uses %s of memory",
                    units_count(now->watch_streams).text, LABEL(member), units_bytes(now->resident).text);
        triage_say_error(finding, "",
                         "watches that are never canceled, clients that are starting or moving here");
        SAY(finding, advice, "restart or fix the client: its watchers end with its connection");
        triage_command_to(finding, member, "endpoint status -w table");
        triage_blame(triage, finding, MEASURE_WATCHERS);
        SAY(finding, check, "the number of watchers stays the same");
    }
}

static struct model_finding *find_lease_storm_in_metrics(struct triage *triage)
{
    const struct model *model = triage->model;
    double rate = NAN, ended = NAN;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || !member->has_metrics || isnan(member->grant_rate)) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        if (!(member->grant_rate <= rate)) {
            rate = member->grant_rate;
            ended = scrape->leases_revoked / scrape->leases_granted;
        }
    }
    if (!(rate > GRANTS_MANY)) return NULL;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "too many new leases: %s per second", units_count(rate).text);
    triage_show(finding, "%s leases exist; %s of those granted have ended", units_count(model->leases).text,
                units_percent(ended).text);
    SAY(finding, advice,
        "find the client by the keys of some leases (lease timetolive --keys); let it use one lease and keep "
        "it alive");
    if (model->lease_id_count > 0)
        triage_command(triage, finding, "lease timetolive --keys %" PRIx64, (uint64_t)model->lease_ids[0]);
    return finding;
}

void rule_lease_storm(struct triage *triage)
{
    struct model_finding *finding = triage_find_lease_storm(triage);
    if (finding != NULL)
        SAY(finding, advice, "let the client use one lease and keep it alive");
    else
        finding = find_lease_storm_in_metrics(triage);
    if (finding == NULL) return;
    triage_say_error(finding, "",
                     "a new lease for every key or attempt instead of one that is kept alive, many clients "
                     "that start at once");
    SAY(finding, check, "the number of leases stays the same");
}
