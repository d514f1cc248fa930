/* Rules about space, history, and whether all members have the same data. */
#include "base/buf.h"
#include "base/duration.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define QUOTA_FULL       0.95
#define REQUEST_LARGEST  (1.5 * 1024 * 1024)
#define FREE_LEAST       0.30 /* of the file, to be worth a finding */
#define COPY_SHARE       1.125 /* of the part in use: what a defragmentation needs on the disk, with its reserve */
#define FREE_WORTH       0.10 /* of the file, for defragmenting to help before compaction */
#define FREE_SOME        0.01 /* of the file: it has not been defragmented since its last write */
#define SHRINKABLE_BYTES (16.0 * 1024 * 1024)
#define HISTORY_MANY     3     /* revisions of each key, for the history to be what takes the space */
#define HISTORY_LONG     10000 /* revisions */
#define HISTORY_LARGE    0.25  /* of the quota */
#define SPACE_LOW        (256.0 * 1024 * 1024) /* of the disk: four segments of the log */
#define SPACE_LAST       (64.0 * 1024 * 1024)
#define INODES_LOW       10000 /* if that is also less than a twentieth of all */
#define INODES_LAST      10
#define ARCHIVE_LAG_MAX  30   /* seconds */
#define SHIP_WAIT_MAX    900  /* seconds */
#define ARCHIVE_GAP_NEWS 3600 /* seconds for which a gap is reported */
#define BACKUPS_MISSED   2
#define HORIZON          60 /* predict at most this many times the observed period */

static bool has_alarm(const struct model *model, int kind, const struct model_member **raised_by)
{
    for (size_t i = 0; i < model->alarm_count; i++) {
        if (model->alarms[i].kind != kind) continue;
        *raised_by = model_member_by_id(model, model->alarms[i].member);
        return true;
    }
    return false;
}

/* ---- Differing data ---- */

static void add_difference_details(struct triage *triage, struct model_finding *finding,
                                   const struct model_member *member)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_hash *hash = &model->members[i]->hash;
        if (hash->revision > 0)
            triage_show(finding, "%s: hash %08" PRIx32 " of revision %" PRId64, LABEL(model->members[i]),
                        hash->hash, hash->revision);
    }
    if (member != NULL) finding->member = member->serial;
    SAY(finding, cause,
        "one of: a disk, memory or a network without TLS that corrupted data, a data directory that was "
        "copied or restored, or a bug; what a client "
        "reads depends on the member it asks");
    if (member != NULL)
        SAY(finding, advice,
            "keep a copy of every data directory. Then run member remove %" PRIx64
            " and member add, move its data directory away, start it with the settings that member add "
            "prints%s",
            member->id, model->alarm_count > 0 ? ", and finally run alarm disarm" : "");
    else
        SAY(finding, advice,
            "keep a copy of every data directory, then find out which member has the correct data");
    triage_command(triage, finding, "endpoint hashkv --cluster -w table");
    SAY(finding, check, "all members report the same hash");
}

static bool are_comparable(const struct model_hash *a, const struct model_hash *b)
{
    return a->revision > 0 && a->revision == b->revision && a->compact_revision == b->compact_revision;
}

/* Counts the members with the same data as this one, and those with other data. */
static void count_same_data(const struct model *model, const struct model_member *member, size_t *same,
                            size_t *other)
{
    *same = *other = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_hash *hash = &model->members[i]->hash;
        if (!are_comparable(&member->hash, hash)) continue;
        *(hash->hash == member->hash.hash ? same : other) += 1;
    }
}

static bool have_same_data(const struct model *model)
{
    size_t listed = 0, same = 0, other = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        if (model->members[i]->listed && listed++ == 0)
            count_same_data(model, model->members[i], &same, &other);
    }
    return listed > 1 && same == listed;
}

void rule_corrupt(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *member = NULL;
    if (!has_alarm(model, ETCDSERVERPB__ALARM_TYPE__CORRUPT, &member)) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "alarm CORRUPT: the data of %s differs; writes are refused",
                   member == NULL ? "a member" : LABEL(member));
    add_difference_details(triage, finding, member);
    if (!have_same_data(model)) return;
    SAY(finding, text, "all members have the same keys now, but the alarm CORRUPT still refuses writes");
    SAY(finding, cause, "an alarm stays active until it is disarmed: %s",
        member == NULL
            ? "it was raised for a member that has been removed"
            : "the member's data was replaced, the difference is compacted, or the alarm was set by hand");
    SAY(finding, advice, "save a snapshot, then disarm it");
    triage_command(triage, finding, "alarm disarm");
    SAY(finding, check, TRIAGE_WRITES_AGAIN ", and the alarm does not come back");
}

void rule_hashes_differ(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *corrupt = NULL, *odd = NULL;
    bool differ = false, is_clear = true;
    if (has_alarm(model, ETCDSERVERPB__ALARM_TYPE__CORRUPT, &corrupt)) return;
    for (size_t i = 0; i < model->member_count; i++) {
        size_t same, other;
        count_same_data(model, model->members[i], &same, &other);
        if (other == 0) continue;
        differ = true;
        if (same >= other) continue;
        is_clear = is_clear && odd == NULL;
        odd = model->members[i];
    }
    if (!differ) return;
    if (!is_clear) odd = NULL;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0,
                   "the data of %s differs from the other members', and no alarm says so",
                   odd == NULL ? "some members" : LABEL(odd));
    add_difference_details(triage, finding, odd);
}

/* ---- Space ---- */

static const struct model_member *fullest_member(const struct model *model)
{
    const struct model_member *most = NULL;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!isnan(member->quota_used) && (most == NULL || member->quota_used > most->quota_used))
            most = member;
    }
    return most;
}

/* The number of revisions that can still be read; NAN: unknown. */
static double history_of(const struct model *model)
{
    double kept = NAN;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || !member->has_metrics) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        double compacted = scrape->compact_revision > 0 ? scrape->compact_revision : 0;
        kept = fmin(kept, (double)member->revision - compacted);
    }
    return kept;
}

static double free_part(const struct model_member *member)
{
    return member->db_in_use <= 0 || member->db_size <= 0
               ? 0
               : 1 - (double)member->db_in_use / (double)member->db_size;
}

static double quota_of(const struct model_member *member)
{
    return (double)member->db_size / member->quota_used;
}

/* The share of its quota below which the member no longer justifies a NOSPACE alarm. One request must still fit. */
static double share_with_room(const struct model_member *member)
{
    return fmax(0.75, fmin(0.9, 1 - REQUEST_LARGEST / quota_of(member)));
}

static const char *while_defragmenting(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model_member_is_original(model->members[i]))
            return "a member does not answer while it defragments";
    return "the members keep serving meanwhile";
}

/* `defrag --cluster` goes to the advertised URLs, and fails at each one where nobody answers. */
static void command_defrag(struct triage *triage, struct model_finding *finding)
{
    struct buf answering = {0};
    bool would_fail = false;
    for (size_t i = 0; i < triage->model->member_count; i++) {
        const struct model_member *member = triage->model->members[i];
        if (!member->listed || member->client_url[0] == 0) continue;
        would_fail |= !member->is_up || (member->advertised.asked && !member->advertised.good);
        if (member->is_up && triage_is_word(bytes_from_string(member->endpoint)))
            buf_printf(&answering, "%s%s", answering.size > 0 ? "," : "", member->endpoint);
    }
    if (would_fail && answering.size > 0 &&
        answering.size + sizeof("--endpoints= defrag") <= sizeof(finding->command))
        SAY(finding, command, "--endpoints=%s defrag", buf_string(&answering));
    else
        triage_command(triage, finding, "defrag --cluster");
    buf_deinit(&answering);
}

/* NAN: unknown. The first releases tell only the fuller of a member's two disks. */
static double space_for_database(const struct model_member *member)
{
    if (member->report != NULL && member->report->database_available > 0)
        return (double)member->report->database_available;
    return member->has_metrics ? model_scrape(member, 0)->disk_space : NAN;
}

/* A member whose disk has no room for the copy that a defragmentation writes; NULL: there is none. */
static const struct model_member *cramped_member(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->is_up && space_for_database(member) < COPY_SHARE * (double)member->db_in_use)
            return member;
    }
    return NULL;
}

static void advise_defrag(struct triage *triage, struct model_finding *finding, const char *advice)
{
    const struct model_member *cramped = cramped_member(triage->model);
    if (cramped == NULL) {
        SAY(finding, advice, "%s%s", advice, while_defragmenting(triage->model));
        command_defrag(triage, finding);
        return;
    }
    SAY(finding, advice,
        "make room on the disk of %s, then run defrag --cluster: it writes a copy of about %s beside the "
        "database, and %s are left",
        LABEL(cramped), units_bytes((double)cramped->db_in_use).text,
        units_bytes(space_for_database(cramped)).text);
    triage_command_to(finding, cramped, "endpoint status -w table");
}

static void show_share(struct model_finding *finding, const char *what, const struct model_share *share,
                       const struct usage *total)
{
    triage_show(finding, "%s is in %s%s: %s now, %s of history",
                units_percent((double)usage_size(&share->usage) / (double)usage_size(total)).text, what,
                share->name, units_bytes((double)share->usage.bytes).text,
                units_bytes((double)share->usage.history_bytes).text);
}

/* Names the prefixes that take a tenth or more, and a key that takes a quarter. */
static void show_largest(const struct model *model, struct model_finding *finding)
{
    const struct model_usage *usage = &model->usage;
    uint64_t total = usage_size(&usage->total);
    if (total == 0) {
        triage_show(finding, "etcdctl du shows which prefixes take the space");
        return;
    }
    bool is_one_key = usage_size(&usage->key.usage) > total - total / 20;
    for (size_t i = 0; i < MODEL_SHARES && !is_one_key; i++)
        if (i == 0 || usage_size(&usage->prefixes[i].usage) > total / 10)
            show_share(finding, "", &usage->prefixes[i], &usage->total);
    if (usage_size(&usage->key.usage) > total / 4)
        show_share(finding, "the key ", &usage->key, &usage->total);
}

/* A member with a larger quota, which has room; NULL: there is none. */
static const struct model_member *roomier_member(const struct model *model, const struct model_member *member,
                                                 double goal)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (other->quota_used > 0 && (double)member->db_size < goal * quota_of(other) &&
            quota_of(other) > 1.1 * quota_of(member))
            return other;
    }
    return NULL;
}

static void show_space(const struct model *model, struct model_finding *finding,
                       const struct model_member *member)
{
    double kept = history_of(model);
    triage_show(finding, "%s: %s of %s, %s of it free pages", LABEL(member),
                units_bytes((double)member->db_size).text, units_bytes(quota_of(member)).text,
                units_percent(free_part(member)).text);
    if (kept == 0)
        triage_show(finding, "the history is compacted: only current values are left; keys: %s",
                    units_count(model->keys).text);
    else
        triage_show(finding, "revisions since the last compaction: %s; keys: %s", units_count(kept).text,
                    units_count(model->keys).text);
    show_largest(model, finding);
}

/* Guesses from the counts alone whether the history may take `bytes`. Before the first compaction, each key has taken
 * one revision, and the store began at revision 1; only the rest is history. */
static bool history_may_take(const struct model *model, double bytes)
{
    double kept = history_of(model);
    if (kept < (double)model->revision) return kept > model->keys;
    return (kept - 1 - model->keys) * REQUEST_LARGEST > fmax(bytes, 0);
}

static bool has_deleted(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->has_metrics && model_scrape(model->members[i], 0)->removals > 0) return true;
    return false;
}

/* Advises the first step that gets the member below the share `goal` of its quota: defragment, else compact, else
 * the user must decide. Our members tell what their keys and their history take; of etcd, that is guessed. */
static void advise_space(struct triage *triage, struct model_finding *finding,
                         const struct model_member *member, double goal)
{
    const struct model *model = triage->model;
    const struct model_member *roomier = roomier_member(model, member, goal);
    const struct usage *usage = &model->usage.total;
    double kept = history_of(model), room = goal * quota_of(member),
           in_use = (1 - free_part(member)) * (double)member->db_size;
    double size = (double)usage_size(usage);
    bool compaction_helps =
        size > 0 ? usage->history_bytes > usage->bytes / 10 && in_use * (double)usage->bytes / size < room
                 : history_may_take(model, in_use - room);
    /* Pages that a compaction has freed count as free only after the next write, and that may be refused. */
    bool may_be_free =
        !compaction_helps && (size > 0 ? size < room / 2 : kept < 1 && free_part(member) >= FREE_SOME);
    show_space(model, finding, member);
    triage->space_is_said = true;
    if (roomier != NULL) {
        finding->member = member->serial;
        finding->resource = RESOURCE(SETTINGS);
        SAY(finding, cause, "the quota of %s is %s, and that of %s is %s", LABEL(member),
            units_bytes(quota_of(member)).text, LABEL(roomier), units_bytes(quota_of(roomier)).text);
        SAY(finding, advice, "restart %s with --quota-backend-bytes=%.0f", LABEL(member), quota_of(roomier));
        triage_command(triage, finding, "endpoint status --cluster -w table");
    } else if (in_use < room && free_part(member) >= FREE_WORTH) {
        SAY(finding, cause, "free pages: they count until the database is defragmented");
        advise_defrag(triage, finding, "defragment to return the free pages to the file system; ");
    } else if (compaction_helps && kept > 0) {
        SAY(finding, cause, "%s",
            size > 0 || kept > HISTORY_MANY * model->keys
                ? "old revisions that are never compacted"
                : "old revisions, and maybe more data than the quota was sized for");
        SAY(finding, advice,
            "compact the history, then defragment. Watchers that are behind must read again. Set "
            "--auto-compaction-retention so that this does not happen again");
        triage_command(triage, finding, "compaction %" PRId64, model->revision);
    } else {
        SAY(finding, cause, "more data than the quota was sized for");
        SAY(finding, advice,
            "restart the members one by one with a higher --quota-backend-bytes; or delete keys that nobody "
            "needs, then compact and defragment%s",
            may_be_free ? ". If you have just compacted, defragment now: freed pages are counted late" : "");
        if (may_be_free && cramped_member(model) == NULL)
            command_defrag(triage, finding);
        else if (size > 0)
            triage_command(triage, finding, "du");
        else if (kept > 0 &&
                 has_deleted(
                     model)) /* one revision can delete many keys, and only a compaction frees their space */
            triage_command(triage, finding, "compaction %" PRId64, model->revision);
        else
            triage_command(triage, finding, "endpoint status --cluster -w table");
    }
}

void rule_alarm_left(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *raised_by = NULL, *most = fullest_member(model);
    if (!has_alarm(model, ETCDSERVERPB__ALARM_TYPE__NOSPACE, &raised_by)) return;
    const struct model_member *corrupt = NULL;
    if (most == NULL || most->quota_used >= share_with_room(most)) return;
    if (has_alarm(model, ETCDSERVERPB__ALARM_TYPE__CORRUPT,
                  &corrupt)) { /* alarm disarm would lift that one, too */
        triage->space_is_said = true;
        return;
    }
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0,
                   "there is space again, but the alarm NOSPACE still refuses writes");
    triage_show(finding, "the fullest member, %s, uses %s of its quota", LABEL(most),
                units_percent(most->quota_used).text);
    if (raised_by != NULL) triage_show(finding, "the alarm was raised by %s", LABEL(raised_by));
    SAY(finding, cause, "an alarm stays active until it is disarmed");
    SAY(finding, advice, "disarm it");
    triage_command(triage, finding, "alarm disarm");
    SAY(finding, check, TRIAGE_WRITES_AGAIN);
    triage->space_is_said = true;
}

bool triage_is_over_quota(const struct model *model)
{
    bool is_over = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || member->is_learner) continue;
        if (!(member->quota_used >= 1)) return false;
        is_over = true;
    }
    return is_over;
}

void rule_no_space(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *raised_by = NULL, *most = fullest_member(model);
    bool is_raised = has_alarm(model, ETCDSERVERPB__ALARM_TYPE__NOSPACE, &raised_by);
    if (triage->space_is_said || !(is_raised || triage_is_over_quota(model))) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_ALERT, 0, "the quota is used up: writes are refused%s",
                   is_raised ? " (alarm NOSPACE)" : "");
    if (!is_raised)
        triage_show(finding, "no alarm is active, but the next write raises it; to disarm it does not help "
                             "before there is room");
    if (most != NULL) advise_space(triage, finding, most, share_with_room(most));
    SAY(finding, check, "there is room in the quota again; then run alarm disarm");
    triage->space_is_said = true;
}

int64_t findings_quota_full_in(const struct model *model, const struct model_member *member)
{
    (void)model;
    if (!(member->growth > 0) || !(member->quota_used > 0)) return 0;
    double room = quota_of(member) - (double)member->db_size;
    double left = room / member->growth * 1e9;
    return left < HORIZON * (double)member->growth_span ? (int64_t)left : 0;
}

static void show_busiest_prefix(const struct traffic *traffic, struct model_finding *finding)
{
    char text[TRAFFIC_KEY_MAX + 1];
    const struct traffic_row *prefix = traffic_most(traffic->prefixes, traffic->prefix_count);
    if (prefix != NULL)
        triage_show(finding, "%s of the written bytes go to %s",
                    units_percent(prefix->bytes / traffic->bytes).text, traffic_row_text(prefix, text));
}

/* There is still room, so the first question is whether these writes are wanted. */
static void blame_growth(struct triage *triage, struct model_finding *finding)
{
    char advice[sizeof(finding->advice)], command[sizeof(finding->command)];
    if (finding->resource != RESOURCE(CLIENTS)) return;
    memcpy(advice, finding->advice, sizeof(advice));
    memcpy(command, finding->command, sizeof(command));
    SAY(finding, advice, "stop the client that writes so much, unless that is intended. Then %s", advice);
    triage_blame(triage, finding, MEASURE_IN);
    if (strstr(command, "endpoint status") == NULL) memcpy(finding->command, command, sizeof(command));
}

void rule_quota_high(struct triage *triage)
{
    const struct model_member *most = fullest_member(triage->model);
    if (triage->space_is_said || most == NULL) return;
    int64_t left = findings_quota_full_in(triage->model, most);
    bool is_soon = left > 0 && left < 24 * HOUR;
    if (most->quota_used < FINDINGS_QUOTA_HIGH && !is_soon) return;
    struct model_finding *finding =
        triage_add(triage,
                   most->quota_used >= QUOTA_FULL || (left > 0 && left < HOUR) ? MODEL_ALERT : MODEL_WARNING,
                   0, "%s uses %s of its quota", LABEL(most), units_percent(most->quota_used).text);
    if (left > 0)
        triage_show(finding, "it grows by %s a minute: full in about %s", units_bytes(most->growth * 60).text,
                    units_age(left).text);
    if (is_soon)
        SAY(finding, text, "%s uses %s of its quota, which is full in about %s", LABEL(most),
            units_percent(most->quota_used).text, units_age(left).text);
    if (is_soon) show_busiest_prefix(&triage->model->traffic, finding);
    /* While it grows towards the quota, a step helps only if it frees a good part of the database. */
    advise_space(triage, finding, most, is_soon ? most->quota_used / 2 : FINDINGS_QUOTA_HIGH);
    if (is_soon && most->quota_used < FINDINGS_QUOTA_HIGH) blame_growth(triage, finding);
    SAY(finding, check, "less than 80%% of the quota is used");
}

/* One finding for all members, since they are usually alike. */
void rule_fragmented(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names names = {.count = 0};
    double size = 0, in_use = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        double whole = (double)member->db_size, needed = (double)member->db_in_use;
        if (!member->is_up || whole - needed < SHRINKABLE_BYTES || free_part(member) < FREE_LEAST) continue;
        triage_name(&names, member);
        size = fmax(size, whole);
        in_use = fmax(in_use, needed);
    }
    if (size <= 0 || triage->space_is_said) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_NOTE, 0, "defragmenting would shrink the database from %s to %s",
                   units_bytes(size).text, units_bytes(in_use).text);
    triage_show(finding, "free pages on %s", names.text);
    SAY(finding, cause,
        "keys or old revisions were deleted; the file keeps its size and reuses its free pages");
    advise_defrag(triage, finding, "defragment at a quiet time, one member after another: ");
    SAY(finding, check, "the database is hardly larger than its part in use");
}

/* A long history is no fault while there is room for it. */
void rule_no_compaction(struct triage *triage)
{
    const struct model *model = triage->model;
    const struct model_member *most = fullest_member(model);
    double kept = history_of(model);
    if (triage->space_is_said || most == NULL || !(kept > HISTORY_LONG) || kept < 10 * model->keys) return;
    double part = most->quota_used * (1 - free_part(most));
    if (part < HISTORY_LARGE) return;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0,
                   "history is not compacted: %s revisions of %s keys fill %s of the quota",
                   units_count(kept).text, units_count(model->keys).text, units_percent(part).text);
    triage_show(finding, "the newest revision is %s", units_grouped(model->revision).text);
    show_largest(model, finding);
    SAY(finding, cause,
        "--auto-compaction-retention is 0 or long for so many writes, and no client compacts");
    SAY(finding, advice,
        "compact now, and restart the members with --auto-compaction-retention=1h; otherwise history fills "
        "the quota");
    triage_command(triage, finding, "compaction %" PRId64, model->revision);
    SAY(finding, check, "this finding disappears, and the database's part in use shrinks");
}

/* ---- Disks ---- */

/* NAN: unknown. A member that serves no metrics may still send its report to the others. */
static double disk_space(const struct model_member *member)
{
    if (member->has_metrics) return model_scrape(member, 0)->disk_space;
    return member->report != NULL ? (double)member->report->disk_available : NAN;
}

/* The log and the database may be on different volumes. The member's warning names the fullest. */
static void show_fullest(struct model_finding *finding, const Cetcdpb__Report *report, const char *warning)
{
    for (size_t i = 0; report != NULL && i < report->n_conditions; i++)
        if (strstr(report->conditions[i]->message, warning) != NULL)
            triage_show(finding, "it is the disk of %s", report->conditions[i]->detail);
}

static void warn_of_inodes(struct triage *triage, const struct model_member *member)
{
    const Cetcdpb__Report *report = member->report;
    if (report == NULL || report->inodes_total == 0) return;
    uint64_t left = report->inodes_available;
    if (left >= INODES_LAST && (left >= INODES_LOW || left >= report->inodes_total / 20)) return;
    struct model_finding *finding =
        triage_add(triage, left < INODES_LAST ? MODEL_ALERT : MODEL_WARNING, member->serial,
                   "the disk of %s runs out of inodes: %" PRIu64 " are left", LABEL(member), left);
    triage_show(finding, "it has %" PRIu64 " inodes in all, and %s of free space", report->inodes_total,
                units_bytes(disk_space(member)).text);
    show_fullest(finding, report, "the disk has few inodes left");
    SAY(finding, cause, "many small files on the same disk");
    SAY(finding, advice,
        "find the files on that disk with du --inodes -x, and remove what is not etcd's. When the member "
        "cannot create a file, it stops");
    triage_command_to(finding, member, "endpoint status -w table");
    SAY(finding, check, "this finding disappears");
}

/* A member whose disk is full stops, and the others are likely to follow: they store the same data. */
void rule_disk_full(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        double space = disk_space(member);
        bool makes_backups = member->has_metrics && !isnan(model_scrape(member, 0)->backup_interval);
        if (!(space < SPACE_LOW)) {
            warn_of_inodes(triage, member);
            continue;
        }
        struct model_finding *finding =
            triage_add(triage, space < SPACE_LAST ? MODEL_ALERT : MODEL_WARNING, member->serial,
                       "the disk of %s is %sfull: %s are left", LABEL(member), space > 0 ? "nearly " : "",
                       units_bytes(space).text);
        show_fullest(finding, member->report, "the disk is nearly full");
        if (member->has_metrics)
            triage_show(finding, "the database has %s, the log up to 64M times --max-wals",
                        units_bytes(model_scrape(member, 0)->db_size).text);
        SAY(finding, cause,
            "other files on the same disk, such as logs or %sbackups, or a disk smaller than the quota",
            makes_backups ? "its own " : "");
        SAY(finding, advice,
            "find the largest files on its host with du -x, then remove or move what is not etcd's, or "
            "enlarge the disk. %sWhen a write fails, the member stops, and cannot start until there is space",
            makes_backups
                ? "If --backup-dir is on it, move that, or lower --backup-keep and --archive-retention. "
                : "");
        triage_command_to(finding, member, "endpoint status -w table");
        SAY(finding, check, "this finding disappears");
    }
}

/* ---- Backups ---- */

/* The member's log has the reason, for as long as its report keeps the message. */
static void say_why_unwritten(struct model_finding *finding, const struct model_member *member,
                              const char *message)
{
    const char *error = triage_logged(member, message, INFINITY);
    if (error != NULL)
        SAY(finding, cause, "%s", error);
    else
        triage_say_error(finding, "", "--backup-dir is full, is not writable or does not answer");
}

/* Only one member makes backups, so the newest of all members counts. The first one is due one interval after
 * the start. */
void rule_backup_late(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names failing = {.count = 0};
    bool is_known = true;
    uint64_t failed = 0;
    double interval = NAN, newest = 0, since = NAN, now = (double)model->wall / 1e9;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        if (member->listed && !member->has_metrics) is_known = false; /* it may have the newest one */
        if (!member->has_metrics || isnan(scrape->backup_interval)) continue;
        interval = fmin(interval, scrape->backup_interval);
        newest = fmax(newest, scrape->backup_at);
        since = fmin(since, scrape->started);
        if (scrape->backup_failed != 1) continue;
        triage_name(&failing, member);
        failed = member->serial;
    }
    bool is_late = is_known && now - (newest > 0 ? newest : since) > BACKUPS_MISSED * interval;
    if (isnan(interval) || (!is_late && failing.count == 0)) return;
    struct model_finding *finding = newest > 0 ? triage_add(triage, is_late ? MODEL_WARNING : MODEL_NOTE, 0,
                                                            "the newest backup is %s old",
                                                            units_age((int64_t)((now - newest) * 1e9)).text)
                                               : triage_add(triage, MODEL_WARNING, 0, "there is no backup");
    triage_show(finding, "--backup-interval is %s", units_age((int64_t)(interval * 1e9)).text);
    finding->member = failed;
    if (failing.count > 0) triage_show(finding, "the last attempt failed: %s", failing.text);
    if (failing.count > 0)
        say_why_unwritten(finding, model_member_by_serial(model, failed), "failed to make a backup");
    else
        triage_say_error(
            finding, "",
            "no leader assigns the next backup, the members with --backup-dir were down, a backup hangs");
    SAY(finding, advice, "search the members' logs for \"backup\"; meanwhile, make a backup by hand");
    triage_command(triage, finding, "snapshot save backup.db");
    SAY(finding, check, "the maintenance page of etcdtop shows a new backup");
}

/* Without a leader nothing changes, and other rules say so. As long as one archive is whole, nothing is at risk. */
void rule_archive_late(struct triage *triage)
{
    const struct model *model = triage->model;
    struct triage_names late = {.count = 0};
    double least_lag = NAN, least_age = NAN;
    uint64_t failed = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        if (!member->has_metrics || isnan(scrape->archive_lag) || member->leader == 0) continue;
        bool is_broken = scrape->archive_failing == 1 || scrape->archive_trial_failed == 1;
        least_lag = fmin(least_lag, is_broken && scrape->archive_since == 0 ? INFINITY : scrape->archive_lag);
        least_age =
            fmin(least_age, isnan(scrape->restorable_age) ? scrape->archive_lag : scrape->restorable_age);
        if (!is_broken && scrape->archive_lag <= ARCHIVE_LAG_MAX) continue;
        triage_name(&late, member);
        failed = member->serial;
    }
    if (late.count == 0) return;
    struct model_finding *finding =
        triage_add(triage, least_lag > ARCHIVE_LAG_MAX ? MODEL_WARNING : MODEL_NOTE, 0,
                   "the archive of changes is not being written by %s", late.text);
    finding->member = failed;
    if (isinf(least_age))
        triage_show(finding, "nothing can be restored, from an archive or a full backup");
    else
        triage_show(finding, "the newest point that can be restored is %s old",
                    units_age((int64_t)(least_age * 1e9)).text);
    const struct model_member *member = model_member_by_serial(model, failed);
    if (model_scrape(member, 0)->archive_failing == 1)
        say_why_unwritten(finding, member, "failed to write the archive");
    else if (model_scrape(member, 0)->archive_trial_failed == 1)
        say_why_unwritten(finding, member, "failed a trial restore");
    else
        triage_say_error(finding, "",
                         "a --backup-dir that is slow or does not answer, more changes than it takes");
    SAY(finding, advice,
        "search the log for \"archive\" and repair the directory or make room in it; the member then fills "
        "in what is not compacted by then");
    SAY(finding, check, "this finding disappears");
}

void rule_backup_unshipped(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        if (!member->has_metrics || (scrape->ship_failing != 1 && !(scrape->ship_waiting > SHIP_WAIT_MAX)))
            continue;
        bool has_lost = scrape->unshipped_removed > 0;
        struct model_finding *finding =
            triage_add(triage, has_lost ? MODEL_ALERT : MODEL_WARNING, 0,
                       "the backups of %s do not leave its host", model_member_label(member).text);
        finding->member = member->serial;
        triage_show(finding, "files have been waiting for %s",
                    units_age((int64_t)(scrape->ship_waiting * 1e9)).text);
        if (has_lost)
            triage_show(finding, "%.0f were removed for lack of space before they were shipped",
                        scrape->unshipped_removed);
        if (scrape->ship_failing == 1)
            say_why_unwritten(finding, member, "failed to ship a backup");
        else
            triage_say_error(finding, "",
                             "--backup-ship-command is slower than the files are made, or hangs");
        SAY(finding, advice,
            "run the member's --backup-ship-command by hand, as its user, and fix what it reports; the "
            "member tries again by itself");
        SAY(finding, check, "this finding disappears");
    }
}

void rule_archive_gap(struct triage *triage)
{
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const struct scrape *scrape = model_scrape(member, 0);
        if (!member->has_metrics || !(scrape->archive_gaps > 0) ||
            (double)model->wall / 1e9 - scrape->archive_since > ARCHIVE_GAP_NEWS)
            continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_NOTE, 0, "the archive of %s has a gap before %s",
                       model_member_label(member).text,
                       units_clock((int64_t)(scrape->archive_since * 1e9)).text);
        SAY(finding, cause,
            "files were removed, or changes were compacted while the member or its directory was down");
        SAY(finding, advice,
            "`etcdutl snapshot verify` on its --backup-dir names the gap; another member's directory may "
            "have those moments");
        SAY(finding, check, "this finding disappears after an hour");
    }
}
