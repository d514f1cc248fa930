/* Gathers facts on disks, database space, whether all members have the same data, and backups. */
#include "base/duration.h"
#include "base/number.h"
#include "tools/triage/facts/gather_internal.h"

#define MIB             (1024.0 * 1024)
#define WRITE_VERY_SLOW 0.25 /* a sync or commit of more seconds than this is very slow */
/* seconds without a sync after which a disk hangs; must not exceed the silence after which a link is
 * blamed */
#define DISK_HANG_SECONDS        1.5
#define BUSY_SHARE               0.2 /* the share of time spent defragmenting that matters */
#define QUOTA_NEARLY_FULL        0.95
#define QUOTA_HALF               0.5
#define REQUEST_LARGEST          (1.5 * MIB)
#define FREE_SHARE_HIGH          0.30 /* the free share of the file that is worth a finding */
#define FREE_WORTH_DEFRAG        0.10 /* the free share at which defragmenting helps without a compaction */
#define COPY_SHARE               1.125 /* the disk space that defragmenting needs, relative to the size in use */
#define LIVE_MOSTLY              0.75        /* the share of the data at which live keys are the cause */
#define HISTORY_WORTH_COMPACTING 0.10        /* the share of the data at which a compaction helps */
#define HISTORY_LARGE            0.25        /* the share of the quota at which a long history is reported */
#define SPACE_LOW                (256 * MIB) /* less free disk space than this, four WAL segments, is reported */
#define SPACE_CRITICAL           (64 * MIB)
enum {
    /* a disk is singled out if it is this many times slower than the fastest member's */
    SLOWER_THAN_OTHERS = 3,
    HISTORY_LONG = 10000, /* more uncompacted revisions than this are a long history */
    RECORD_BYTES = 48,    /* what a version of a key takes in the file, besides key and value */
    INODES_LOW = 10000, /* fewer free inodes are low, provided that they are also under a twentieth of all */
    INODES_CRITICAL = 10,
    /* The remaining limits are in seconds. */
    BULK_LOAD_LONGEST = 300,
    FULL_SOON = 600,
    ARCHIVE_LAG_MAX = 30,
    ARCHIVE_GAP_REPORT_TIME = 3600,
    SHIP_WAIT_MAX = 900,
};

/* ---- Disk speed and free disk space ---- */

/* Infers a hanging disk at the original etcd, which does not report one: it receives entries, syncs none, and lags. */
static double seconds_without_sync(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct gathering *leader = gather_by_id(on, on->model->leader);
    const struct scrape *since = on->now;
    if (!HAS(on, ORIGINAL) || on->now == NULL || leader->now == NULL ||
        (member->is_up && !member->experience.is_bad))
        return 0;

    for (size_t age = 1; age < member->scrape_count &&
                         histogram_observed(&model_scrape(member, age)->fsync, &on->now->fsync) == 0;
         age++)
        since = model_scrape(member, age);

    const struct scrape_peer *last = scrape_peer(on->now, leader->member->id),
                             *first = scrape_peer(since, leader->member->id);
    bool is_behind =
        on->now->proposals_pending > 0 || leader->now->proposals_committed > on->now->proposals_applied;
    /* Tell a hanging disk from a bad link: with a hanging disk a follower sends only keepalives, whereas on a
     * bad link it answers every message that gets through. */
    bool receives = leader == on ? on->model->voters == 1
                                 : first != NULL && link_has_traffic(leader->member, member) &&
                                       link_may_be_stalled(on->model, member) &&
                                       !(last->sent - first->sent >= last->received - first->received);
    return is_behind && receives ? (double)(on->now->at - since->at) / 1e9 : 0;
}

static bool has_slow_syncs(const struct model_member *member)
{
    return member->vitals[VITAL_SYNC].state == VITAL_BAD && !member->disk_hangs;
}

/* A histogram gives only the bounds of a sync time. This is their middle, for comparisons. */
static double sync_time(const struct model_member *member)
{
    const struct vital *sync = &member->vitals[VITAL_SYNC];
    return isinf(sync->high) ? sync->low : (sync->low + sync->high) / 2;
}

static const char *time_between(const struct gathering *on, double low, double high)
{
    if (isinf(high)) return TEXT("over %s", units_seconds(low).text);
    if (low == high) return TEXT("%s", units_seconds(low).text);
    if (low == 0) return TEXT("under %s", units_seconds(high).text);
    return TEXT("%s to %s", units_seconds(low).text, units_seconds(high).text);
}

/* Blames the slow disks: all of them together if none is fast and they are alike, and otherwise each by itself. */
static void gather_slow_disks(const struct gathering *on)
{
    double quickest = NAN, slowest = NAN, low = NAN, high = NAN;
    size_t slow = 0, known = 0;
    EACH_MEMBER (each, on) {
        const struct vital *sync = &each->member->vitals[VITAL_SYNC];
        if (isnan(sync->low) || HAS(each, DISK_HANGS) || each->member->is_foreign) continue;
        known++;
        slow += has_slow_syncs(each->member);
        quickest = fmin(quickest, sync_time(each->member));
        slowest = fmax(slowest, sync_time(each->member));
        low = fmin(low, sync->low);
        high = fmax(high, sync->high);
    }

    if (slow > 1 && slow == known && slowest < SLOWER_THAN_OTHERS * quickest) {
        ADD_FACT(on, DISKS_SLOW, .value = slowest,
                 .text = TEXT("a sync takes %s", time_between(on, low, high)));
        return;
    }
    EACH_MEMBER (each, on) {
        const struct vital *sync = &each->member->vitals[VITAL_SYNC];
        if (has_slow_syncs(each->member) && !HAS(each, DISK_HANGS) && !each->member->is_foreign)
            ADD_FACT(each, DISK_SLOW, .value = sync_time(each->member),
                     .text = TEXT("a sync takes %s", time_between(on, sync->low, sync->high)));
    }
}

/* If most syncs are fast, checks for a few very slow ones that clients feel and no process stall explains, and then
 * the database, which may be on another disk. */
static void gather_speed(const struct gathering *on)
{
    const struct model_member *member = on->member;
    double commit = histogram_observed(&on->first->commit, &on->now->commit) >= 2
                        ? histogram_quantile(&on->first->commit, &on->now->commit, 0.5)
                        : NAN;
    double stall = gather_stalls(on, 15, 0).longest;

    /* syncs this slow make votes miss the default election timeout */
    if (member->fsync > 1) ADD_FACT(on, SYNC_TOO_SLOW);
    if (has_slow_syncs(member)) return;
    if (gather_has_symptoms(on) && member->fsync > WRITE_VERY_SLOW && stall < member->fsync / 4 &&
        (on->report != NULL || !HAS(on, STATUS_SLOW))) {
        const struct histogram_bucket worst = histogram_bucket_of(&on->first->fsync, &on->now->fsync, 0.99);
        ADD_FACT(on, DISK_SLOW, .value = member->fsync,
                 .text = TEXT("some syncs take %s", time_between(on, worst.low, worst.high)));
    } else if (commit > WRITE_VERY_SLOW) {
        const struct histogram_bucket median = histogram_median_bucket(&on->first->commit, &on->now->commit);
        ADD_FACT(on, DISK_SLOW, .value = commit,
                 .text =
                     TEXT("a commit of the database takes %s", time_between(on, median.low, median.high)));
    }
}

static void gather_free_space(const struct gathering *on)
{
    const Cetcdpb__Report *report = on->report;
    const char *path = gather_logged_detail(on, SIGN_DISK_FILLS);
    double space = on->now != NULL  ? on->now->disk_space
                   : report != NULL ? (double)report->disk_available
                                    : NAN;
    uint64_t inodes = report == NULL || report->inodes_total == 0 ? UINT64_MAX : report->inodes_available;
    if (space < SPACE_LOW)
        ADD_FACT(on, DISK_LOW, .value = space, .text = path, .degree = space < SPACE_CRITICAL);
    else if (inodes < INODES_CRITICAL || (inodes < INODES_LOW && inodes < report->inodes_total / 20))
        ADD_FACT(on, INODES_LOW, .value = (double)inodes, .text = path, .degree = inodes < INODES_CRITICAL);

    /* The copy goes to the database's disk, which may not be the fuller one. */
    if (report != NULL && report->database_available > 0) space = (double)report->database_available;
    if (on->member->is_up && space < COPY_SHARE * (double)on->member->db_in_use)
        ADD_FACT(on, NO_ROOM_FOR_COPY, .value = space, .text = LABEL(on->member));
}

void gather_disk(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct scrape *now = on->now;
    double waited = member->disk_hangs ? model_log_wait(member) : seconds_without_sync(on);
    if (on->report == NULL && HAS(on, HOST_SYNC_STUCK))
        waited = fmax(waited, FACT_OF(on, HOST_SYNC_STUCK)->value);
    if (waited >= DISK_HANG_SECONDS) ADD_FACT(on, DISK_HANGS, .value = waited, .age = waited);
    gather_free_space(on);

    if (now == NULL) return;
    if (member->is_up && !HAS(on, DISK_HANGS)) gather_speed(on);
    /* Without a report or a log, only the fsync histogram since the member's start shows stalls that happened
     * while we were not watching. */
    double stalls = histogram_above(NULL, &now->fsync, 1);
    if (stalls >= RECURRENCE_TIMES && on->recent == on->cluster->recent)
        ADD_FACT(on, HAS_STALLED, .value = stalls, .text = gather_age(on, model_uptime(on->model, member)));
    /* Report a defragmentation only if the member is silent or slow, since cetcd members keep serving during
     * it. */
    if ((now->defragmenting > 0 || RATE(on, defragmented) >= BUSY_SHARE) && !member->disk_hangs &&
        (!member->is_up || HAS(on, SLOW)))
        ADD_FACT(on, DEFRAGMENTS);

    if (now->ship_failing == 1 || now->ship_waiting > SHIP_WAIT_MAX)
        ADD_FACT(on, UNSHIPPED, .value = now->ship_waiting, .degree = now->unshipped_removed > 0);
    if (now->ship_failing == 1)
        ADD_FACT(on, SHIPPING_FAILS, .text = gather_logged_detail(on, SIGN_SHIPPING_FAILS));
    if (now->ship_trial_failed == 1) ADD_FACT(on, COPY_FAILED);
    if (now->ship_trial_failed == 0 && now->ship_proved_at == 0) ADD_FACT(on, COPY_UNPROVED);
    if (now->archive_series_lost == 1) ADD_FACT(on, ARCHIVE_LOST);
    if (now->archive_gaps > fmax(now->archive_gaps_filled, 0) &&
        on->wall - now->archive_since <= ARCHIVE_GAP_REPORT_TIME)
        ADD_FACT(on, ARCHIVE_GAP, .text = units_clock((int64_t)(fmin(now->archive_since, 9e9) * 1e9)).text);
}

/* ---- Alarms and hashes ---- */

/* Returns the member that raised the alarm, the cluster if that member is unknown, or NULL without such an alarm. */
static const struct gathering *alarm_of(const struct gathering *on, int kind)
{
    EACH_OF (alarm, on->model->alarms, on->model->alarm_count)
        if (alarm->kind == kind) return gather_by_id(on, alarm->member);
    return NULL;
}

/* Whether two members have the same data. The hash is taken at a revision that both have, so it misses writes lost
 * after that revision. Those show as different revisions at the same applied index. */
static enum model_answer have_same_data(const struct model_member *a, const struct model_member *b)
{
    bool lacks_writes = a->applied == b->applied && a->revision != b->revision;
    bool both_answer = a->is_up && b->is_up, both_rest = a->is_at_rest && b->is_at_rest;
    if (lacks_writes && both_answer && both_rest) return MODEL_NO;

    bool hashes_are_comparable = a->hash.revision > 0 && a->hash.revision == b->hash.revision &&
                                 a->hash.compact_revision == b->hash.compact_revision;
    if (!hashes_are_comparable) return MODEL_NOT_KNOWN;
    if (a->hash.hash != b->hash.hash) return MODEL_NO;
    return lacks_writes ? MODEL_NOT_KNOWN : MODEL_YES;
}

static void gather_hashes(const struct gathering *on)
{
    const struct gathering *corrupt = alarm_of(on, ETCDSERVERPB__ALARM_TYPE__CORRUPT), *odd = NULL;
    const char *hashes = NULL;
    size_t listed = (size_t)mask_count(MEMBERS_WITH(on, LISTED)), outvoted = 0;
    int64_t common = on->model->revision;
    bool is_at_rest = true, differ = false, is_split = HAS(on, SPLIT) || MEMBERS_WITH(on, SPLIT) != 0;

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        size_t answers[3] = {0};
        if (!member->listed || !member->is_up || HAS(each, UNFIT)) continue;
        EACH_MEMBER (peer, on)
            if (peer->member->listed && !HAS(peer, UNFIT)) answers[have_same_data(member, peer->member)]++;
        hashes =
            gather_join(on, hashes, ", ",
                        TEXT("%s is at revision %" PRId64 "%s", LABEL(member), member->revision,
                             member->hash.revision <= 0 ? ""
                                                        : TEXT(" (hash %08" PRIx32 " at %" PRId64 ")",
                                                               member->hash.hash, member->hash.revision)));
        common = min_int64(common, member->revision);
        is_at_rest &= member->is_at_rest;
        differ |= answers[MODEL_NO] > 0;
        if (2 * answers[MODEL_NO] > listed) odd = outvoted++ == 0 ? each : NULL;
        if (listed > 1 && answers[MODEL_YES] == listed) ADD_FACT(on, HASHES_AGREE);
    }

    /* Advise hashing at a fixed revision unless nobody writes: members are hashed one after another, so
     * writes in between would make equal data look different. */
    ADD_FACT(on, HASH_REVISION, .text = TEXT("%" PRId64, is_at_rest ? 0 : common));
    if (differ) ADD_FACT(on, HASHES, .text = hashes);
    if (corrupt != NULL)
        ADD_FACT(corrupt, CORRUPT, .others = UINT64_MAX);
    else if (differ && !is_split) /* the sides of a split brain always differ */
        ADD_FACT(odd != NULL ? odd : on, HASH_ODD);
}

/* ---- Database size and quota ---- */

static double quota_of(const struct model_member *member)
{
    return (double)member->db_size / member->quota_used;
}

static double free_part(const struct model_member *member)
{
    return member->db_in_use <= 0 || member->db_size <= 0
               ? 0
               : 1 - (double)member->db_in_use / (double)member->db_size;
}

/* The number of revisions that can still be read; NAN: unknown. */
static double retained_revisions(const struct gathering *on)
{
    double history = NAN;
    EACH_MEMBER (each, on)
        if (each->member->is_up && each->now != NULL)
            history = fmin(history, (double)each->member->revision - fmax(0, each->now->compact_revision));
    return history;
}

/* Adds the fact that names what keeps the size in use above `room` bytes: leases, history, freed pages or live keys.
 * Adds no such fact if the measurements do not tell. `grows_by` is what the client statistics show to be growing,
 * or MEASURES if unknown. Returns the bytes that old revisions take. */
static double gather_contents(const struct gathering *on, double room, enum measure_id grows_by)
{
    const struct model_usage *usage = &on->model->usage;
    double in_use = (1 - free_part(on->member)) * (double)on->member->db_size,
           history = retained_revisions(on);
    double live = (double)(usage->total.bytes + RECORD_BYTES * usage->total.keys),
           old = (double)(usage->total.history_bytes + RECORD_BYTES * usage->total.history);
    double whole = fmax(live + old, (double)usage->sampled), live_share = live / whole,
           old_share = old / whole;
    ADD_FACT(on, CONTENTS, .value = in_use,
             .text = live + old == 0
                         ? "the share of live keys is not measured"
                         : TEXT("%slive keys take %s and old revisions %s",
                                usage->sampled > 0 ? "a sample shows that " : "", units_bytes(live).text,
                                units_bytes(history == 0 ? 0 : old).text));

    bool old_fills = old_share > HISTORY_WORTH_COMPACTING && (1 - old_share) * in_use < room;
    bool history_fills = grows_by != MEASURES ? grows_by == MEASURE_HISTORY : old_fills && history != 0;
    /* Pages freed by a compaction count as free only after the next write, which the quota may block. */
    bool has_uncounted_free_pages =
        usage->sampled > 0 ? old_fills : whole > 0 && whole < fmin(room, in_use) / 2;

    if (grows_by == MEASURE_LEASES) {
        ADD_FACT(on, LEASES_FILL);
    } else if (history_fills) {
        ADD_FACT(on, HISTORY_FILLS, .value = history, .text = units_count(on->model->keys).text);
    } else if (has_uncounted_free_pages) {
        if (!HAS(on, FILLS)) ADD_FACT(on, DEFRAG_HELPS); /* a growing database would soon fill them */
    } else if (live_share >= fmin(room / in_use, LIVE_MOSTLY)) {
        ADD_FACT(on, LIVE_KEYS_FILL);
    }
    return whole > 0 ? old_share * in_use : 0;
}

/* Adds facts on what would shrink the database below the fraction `goal` of its quota, such as a compaction. */
static void gather_remedies(const struct gathering *on, double goal, enum measure_id held)
{
    const struct model_member *member = on->member;
    double room = goal * quota_of(member), others = NAN, largest = 0;

    EACH_MEMBER (each, on) {
        const struct model_member *other = each->member;
        if (each == on || !(other->quota_used > 0) || other->is_learner) continue;
        others = fmax(others, (double)other->db_size);
        largest = fmax(largest, quota_of(other));
    }

    bool is_smaller = (double)member->db_size < goal * largest && largest > 1.1 * quota_of(member);
    double raised = is_smaller ? largest : fmax(MIB, 2 * fmax(quota_of(member), (double)member->db_size));
    if (is_smaller) ADD_FACT(on, QUOTA_SMALLER, .text = TEXT("%.0f", raised));
    ADD_FACT(on, QUOTA_RAISED, .text = TEXT("%.0f", raised));
    if ((double)member->db_size > 1.5 * others + MIB) {
        ADD_FACT(on, GROWS_ALONE, .value = (double)member->db_size, .text = units_bytes(others).text);
        ADD_FACT(on, DEFRAG_HELPS);
        ADD_FACT(on->cluster, DEFRAG_ENDPOINTS, .text = member->endpoint);
    }
    if (on->now != NULL && scrape_open(on->now, API_CLASS_SNAPSHOT) > 0 &&
        scrape_open(on->first, API_CLASS_SNAPSHOT) > 0)
        ADD_FACT(on, SNAPSHOT_OPEN);

    double old_bytes = gather_contents(on, room, HAS(on, FILLS) || held == MEASURE_LEASES ? held : MEASURES);
    /* A large history is compacted first, since defragmenting keeps it. With a smaller one, a few free pages would
     * soon be used up again. */
    bool must_compact = HAS(on, HISTORY_FILLS) && old_bytes >= HISTORY_LARGE * quota_of(member);
    bool has_free_pages = free_part(member) >= (HAS(on, HISTORY_FILLS) ? FREE_SHARE_HIGH : FREE_WORTH_DEFRAG);
    bool fits_without_them = FACT_OF(on, CONTENTS)->value < room;
    if (has_free_pages && fits_without_them && !must_compact) ADD_FACT(on, DEFRAG_HELPS);
    if (retained_revisions(on) == 0) ADD_FACT(on, HISTORY_SHORT);
}

static void gather_largest(const struct gathering *on)
{
    const struct model_usage *usage = &on->model->usage;
    const struct traffic *traffic = &on->model->traffic;
    const struct traffic_row *prefix = traffic_most(traffic->prefixes, traffic->prefix_count);
    double total = (double)usage_size(&usage->total);
    bool is_one_key = (double)usage_size(&usage->key.usage) > total / 2;
    const struct model_share *share = is_one_key ? &usage->key : &usage->prefixes[0];
    char text[TRAFFIC_KEY_MAX + 1];
    if (total > 0 && usage->sampled == 0)
        ADD_FACT(on, LARGEST, .value = (double)usage_size(&share->usage) / total,
                 .text = TEXT("%s%s: %s now, %s of history", is_one_key ? "the key " : "", share->name,
                              units_bytes((double)share->usage.bytes).text,
                              units_bytes((double)share->usage.history_bytes).text));
    if (prefix != NULL)
        ADD_FACT(on, MOST_WRITTEN, .value = prefix->bytes / traffic->bytes,
                 .text = traffic_row_text(prefix, text));
}

/* Gathers the facts about the quota. `on` is the member that is closest to its quota. */
static void gather_quota(const struct gathering *on, bool is_refusing)
{
    const struct model *model = on->model;
    const struct model_member *member = on->member;
    const char *sizes = TEXT("%s of %s, %s of it free pages", units_bytes((double)member->db_size).text,
                             units_bytes(quota_of(member)).text, units_percent(free_part(member)).text);
    double used = member->quota_used, history = retained_revisions(on);
    double with_room =
        fmax(0.75, fmin(0.9, 1 - REQUEST_LARGEST / quota_of(member))); /* one request must still fit */
    int64_t left = model_quota_full_in(member);
    bool is_soon = left > 0 && left < 24 * HOUR;
    bool is_history_long = history > HISTORY_LONG && history >= 10 * model->keys;

    if (is_refusing && used < with_room) {
        /* `alarm disarm` would also lift a CORRUPT alarm, so do not suggest it then. */
        if (alarm_of(on, ETCDSERVERPB__ALARM_TYPE__CORRUPT) == NULL)
            ADD_FACT(on, ALARM_LEFT, .value = used, .text = LABEL(member));
    } else if (is_refusing) {
        const struct filler filler = gather_filler(on, false);
        ADD_FACT(on, QUOTA_FULL, .value = used, .text = sizes, .client = filler.client);
        gather_remedies(on, fmin(with_room, MODEL_QUOTA_HIGH), filler.held);
    } else if (used >= MODEL_QUOTA_HIGH || is_soon) {
        const struct filler filler = gather_filler(on, is_soon);
        /* Fast growth may be a bulk load that ends by itself, so it is only a note until it has lasted long,
         * or the quota is getting close. */
        double short_from = left < BULK_LOAD_LONGEST * SECOND ? QUOTA_HALF : MODEL_QUOTA_HIGH;
        bool may_end = used < short_from && member->growth_span < BULK_LOAD_LONGEST * SECOND;
        if (may_end) ADD_FACT(on, AWAIT_GROWTH, .value = PATIENCE_MOST);
        bool is_urgent = used >= QUOTA_NEARLY_FULL || (is_soon && left < HOUR);
        ADD_FACT(on, QUOTA_HIGH, .value = used, .text = sizes, .degree = may_end ? -1 : is_urgent,
                 .client = filler.client);
        if (is_soon) ADD_FACT(on, FILLS, .text = units_bytes(member->growth * 60).text);
        /* While the database grows, a remedy helps only if it frees a large part of the database. */
        gather_remedies(on, is_soon ? used / 2 : MODEL_QUOTA_HIGH, filler.held);
    } else if (is_history_long && used * (1 - free_part(member)) >= HISTORY_LARGE) {
        gather_contents(on, (1 - free_part(member)) * (double)member->db_size / 2, MEASURES);
        if (!HAS(on, LIVE_KEYS_FILL))
            ADD_FACT(on, HISTORY_LONG, .value = used * (1 - free_part(member)),
                     .text = TEXT("%s revisions of %s keys", units_count(history).text,
                                  units_count(model->keys).text));
    }

    if (left != 0 || on->now == NULL) return;
    /* Also check the average growth since the start: a writer may be idle during our first scrapes. */
    double fast = (quota_of(member) - (double)member->db_size) / FULL_SOON;
    bool grows_fast = on->now->db_size > on->first->db_size && RATE(on, db_size) > fast;
    bool has_grown_fast = on->now->puts > 0 && (double)member->db_size / model_uptime(model, member) > fast;
    if (grows_fast)
        ADD_FACT(on, AWAIT_GROWTH, .value = PATIENCE_MOST);
    else if (has_grown_fast && !is_refusing)
        ADD_FACT(on, AWAIT_GROWTH, .value = PATIENCE_LOAD);
}

static void gather_space(const struct gathering *on)
{
    const struct gathering *fullest = NULL, *emptiest = NULL;
    const char *answering = NULL;
    bool is_over = on->model->voters_up > 0, misses_one = false;

    EACH_MEMBER (each, on) {
        const struct model_member *member = each->member;
        /* `defrag --cluster` goes to the advertised URLs, and fails at each one where nobody answers. */
        bool is_url_dead = !member->is_up || (member->advertised.asked && !member->advertised.good);
        misses_one |= member->client_url[0] != 0 && is_url_dead;
        if (!member->is_up) continue;
        answering = gather_join(on, answering, ",", member->endpoint);
        /* The NOSPACE alarm is raised only by the next write, so check the sizes, too. */
        is_over &= member->is_learner || member->quota_used >= 1;
        if (member->quota_used > (fullest == NULL ? 0 : fullest->member->quota_used)) fullest = each;
        if (free_part(member) >= FREE_SHARE_HIGH && free_part(member) * (double)member->db_size >= 16 * MIB)
            emptiest = each;
    }

    /* Note the members whose size is unknown: one that runs but does not answer here may be full. Dead
     * members are left out, since they cannot raise the alarm again. */
    uint64_t unseen = MEMBERS_WITH(on, LISTED) &
                      ~(MEMBERS_WITH(on, ANSWERS) | MEMBERS_WITH(on, DEAD) | MEMBERS_WITH(on, UNSTARTED));
    if (unseen != 0) ADD_FACT(on, UNMEASURED, .others = unseen);
    EACH_OF (alarm, on->model->alarms, on->model->alarm_count)
        if ((unseen & facts_bit(gather_by_id(on, alarm->member)->subject)) != 0)
            ADD_FACT(on, ALARM_UNSEEN, .text = LABEL(gather_by_id(on, alarm->member)->member));

    bool is_refusing = is_over || alarm_of(on, ETCDSERVERPB__ALARM_TYPE__NOSPACE) != NULL;
    if (is_refusing || on->model->alarm_count > 0) ADD_FACT(on, ALARMED);
    if (misses_one && answering != NULL) ADD_FACT(on, DEFRAG_ENDPOINTS, .text = answering);
    if (emptiest != NULL)
        ADD_FACT(on, FRAGMENTED, .value = (double)emptiest->member->db_size,
                 .text = units_bytes((double)emptiest->member->db_in_use).text);

    gather_largest(on);
    if (fullest != NULL)
        gather_quota(fullest, is_refusing);
    else if (is_refusing)
        ADD_FACT(on, QUOTA_FULL, .value = NAN, .text = "it does not tell its quota");
}

/* ---- Backups ---- */

/* Checks the newest backup of any member, since only one member makes each backup. The first backup is due one
 * interval after the start. */
static void gather_backups(const struct gathering *on)
{
    const struct gathering *at = on;
    double interval = NAN, newest = 0, since = NAN, now = on->wall;
    bool is_known = true;
    EACH_MEMBER (each, on) {
        is_known &= !each->member->listed || each->now != NULL;
        if (each->now == NULL || isnan(each->now->backup_interval)) continue;
        interval = fmin(interval, each->now->backup_interval);
        newest = fmax(newest, each->now->backup_at);
        since = fmin(since, each->now->started);
        if (each->now->backup_failed == 1) at = each;
    }

    bool is_late = is_known && now - (newest > 0 ? newest : since) > 2 * interval;
    if (at != on) ADD_FACT(at, BACKUP_FAILS, .text = gather_logged_detail(at, SIGN_BACKUP_FAILS));
    if (is_late || at != on)
        ADD_FACT(at, BACKUP_LATE, .value = interval, .degree = is_late || newest == 0 ? 0 : -1,
                 .text = newest > 0 ? TEXT("the newest backup is %s old", gather_age(on, now - newest))
                                    : "there is no backup");
}

/* Reports archives that lag or fail. Members without a leader have nothing to archive, and the problem is mild while
 * another member's archive is current. */
static void gather_archives(const struct gathering *on)
{
    double least_lag = NAN, least_age = NAN;
    uint64_t late = 0;
    EACH_MEMBER (each, on) {
        const struct scrape *now = each->now;
        if (now == NULL || isnan(now->archive_lag) || each->member->leader == 0) continue;
        bool is_broken = now->archive_failing == 1 || now->archive_trial_failed == 1;
        least_lag = fmin(least_lag, is_broken && now->archive_since == 0 ? INFINITY : now->archive_lag);
        least_age = fmin(least_age, isnan(now->restorable_age) ? now->archive_lag : now->restorable_age);
        if (is_broken) ADD_FACT(each, ARCHIVE_FAILS, .text = gather_logged_detail(each, SIGN_ARCHIVE_FAILS));
        if (is_broken || now->archive_lag > ARCHIVE_LAG_MAX) late |= facts_bit(each->subject);
    }
    EACH_BIT (member, late)
        ADD_FACT(&on->all[member], ARCHIVE_LATE, .value = least_age,
                 .degree = least_lag > ARCHIVE_LAG_MAX ? 0 : -1);
}

void gather_data(const struct gathering *on)
{
    gather_slow_disks(on);
    gather_hashes(on);
    gather_space(on);
    gather_backups(on);
    gather_archives(on);
}
