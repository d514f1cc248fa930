#include "damage.h"

#include "base/duration.h"
#include "base/error_combine.h"
#include "base/wire.h"
#include "fs/files.h"
#include "lease/lessor.h"
#include "mvcc/store.h"
#include "old_rows.h"
#include "wal/snap.h"
#include "world.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define FOLDER   "/member/member/snap"
#define DATABASE FOLDER "/db"
#define EDIT_TAG BYTES_LITERAL("edited") /* a row of the bucket meta, which the product ignores */

enum { LINE_HARMS = 1 << 20, LINE_DISTURBANCES }; /* of the plan */
enum { PAGE = 4096, FILE_MAX = 1 << 26 };

static const char *const names[DAMAGE_COUNTS] = {
    [DAMAGE_FLIPPED] = "bit flipped",
    [DAMAGE_ZEROED] = "zeroed",
    [DAMAGE_MISDIRECTED] = "write misdirected",
    [DAMAGE_LOST] = "writes lost",
    [DAMAGE_TRUNCATED] = "truncated",
    [DAMAGE_REMOVED] = "removed",
    [DAMAGE_KEY_EDITED] = "key edited",
    [DAMAGE_LEASE_ADDED] = "lease added",
    [DAMAGE_USER_ADDED] = "user added",
    [DAMAGE_OF_STOPPED] = "harmed while stopped",
    [DAMAGE_OF_UNFIT] = "harmed while unfit",
    [DAMAGE_OF_RECEIVED] = "harmed in a received or rebuilt file",
    [DAMAGE_OF_SECOND] = "harmed beside another member",
    [DAMAGE_FOUND_AT_START] = "damage found at the start",
    [DAMAGE_FOUND_BY_SCRUB] = "damage found by the scrub",
    [DAMAGE_FOUND_IN_USE] = "damage found in use",
    [DAMAGE_OUTVOTED] = "outvoted",
    [DAMAGE_HUNG] = "unfit as hung",
    [DAMAGE_STREAM_ENDED] = "stream ended",
    [DAMAGE_UNFIT_VOTED] = "voted while unfit",
    [DAMAGE_UNFIT_CAMPAIGNED] = "asked for a vote while unfit",
    [DAMAGE_UNFIT_CRASHED] = "crashed while unfit",
    [DAMAGE_DISPUTE_SETTLED] = "dispute settled by an operator",
    [DAMAGE_EDIT_SENT] = "kept from spreading an edit",
    [DAMAGE_DONATED] = "repaired by a leader that takes reports",
    [DAMAGE_SENT_BY_ETCD] = "repaired from etcd's snapshot",
    [DAMAGE_REBUILT] = "repaired from etcd's entries",
    [DAMAGE_MEMBERS_CHANGED] = "repaired across a change of voters",
};

static void note(struct world *world, size_t member, enum damage_count what)
{
    world->damage.counts.of[what]++;
    world_tell(world, "m%zu: %s", member, names[what]);
}

static size_t draw(struct world *world, size_t bound)
{
    return (size_t)rng_below(&world->damage.rng, bound);
}

static int64_t later(struct world *world, int64_t most)
{
    return sim_cluster_now(world->cluster) + 1 + (int64_t)rng_below(&world->damage.rng, (uint64_t)most);
}

static struct sim_member *member_of(const struct world *world, size_t member)
{
    return sim_cluster_member(world->cluster, member);
}

static struct fs *fs_of(const struct world *world, size_t member)
{
    return fs_sim_fs(sim_member_disk(member_of(world, member)));
}

static struct node_status status_of(const struct world *world, size_t member)
{
    struct node_status status;
    node_status(sim_member_node(member_of(world, member)), &status);
    return status;
}

static bool faults_have_ended(const struct world *world)
{
    return world->faults.next == INT64_MAX;
}

static void must(const struct world *world, struct error *error)
{
    if (error != NULL) world_give_up(world, "%s", error->text);
}

/* ---- damage that checksums show ---- */

/* Without the unused pages at the end. Returns false if it has none but those. */
static bool read_pages(struct fs *fs, const char *path, struct buf *content)
{
    static const uint8_t zeros[PAGE];
    error_free(fs_read_file(fs, path, FILE_MAX, content));
    content->size -= content->size % PAGE;
    while (content->size > 0 && memcmp(content->data + content->size - PAGE, zeros, PAGE) == 0)
        content->size -= PAGE;
    return content->size > 0;
}

static void lose_writes(struct world *world, struct buf *content, const struct buf *former)
{
    size_t one_in = 1 + draw(world, 4);
    for (size_t at = 0; at < MIN(content->size, former->size); at += PAGE)
        if (draw(world, one_in) == 0) memcpy(content->data + at, former->data + at, PAGE);
}

/* Most pages of so small a file are free, and most of a page is empty. */
static void spoil_page(struct world *world, struct buf *content, enum damage_count kind)
{
    uint8_t *page = content->data + draw(world, content->size / PAGE) * PAGE;
    size_t used = PAGE;
    while (used > 1 && page[used - 1] == 0) used--;
    size_t at = draw(world, used);

    if (kind == DAMAGE_FLIPPED)
        page[at] ^= (uint8_t)(1 << draw(world, 8));
    else if (kind == DAMAGE_MISDIRECTED)
        memmove(page, content->data + draw(world, content->size / PAGE) * PAGE, PAGE);
    else if (draw(world, 2) == 0)
        memset(page + at - at % FS_SIM_SECTOR, 0, FS_SIM_SECTOR);
    else
        memset(page, 0, PAGE);
}

static bool spoil(struct world *world, size_t member, const char *path, enum damage_count kind)
{
    struct fs *fs = fs_of(world, member);
    struct buf content = {0};
    struct fs_file *file;
    if (kind == DAMAGE_REMOVED) return call_succeeds(fs_remove(fs, path));
    if (!read_pages(fs, path, &content)) {
        buf_deinit(&content);
        return false;
    }

    if (kind == DAMAGE_LOST) lose_writes(world, &content, &world->damage.records[member].former);
    for (size_t left = kind < DAMAGE_LOST ? 1 + draw(world, 4) : 0; left > 0; left--)
        spoil_page(world, &content, kind);

    must(world, fs_open(fs, path, FS_WRITE, &file));
    must(world, kind == DAMAGE_TRUNCATED
                    ? fs_file_truncate(file, draw(world, content.size / FS_SIM_SECTOR) * FS_SIM_SECTOR)
                    : fs_file_pwrite(file, content.data, content.size, 0));
    must(world, fs_file_sync(file));
    must(world, fs_file_close(file));
    buf_deinit(&content);
    return true;
}

/* ---- edits, which checksums do not show ---- */

/* Makes a copy of the newest row that has a value, with another value. */
static struct error *alter_row(const struct bolt_bucket *bucket, struct buf *key, struct buf *row)
{
    struct bolt_cursor cursor;
    struct mvcc_key_value parsed;
    bolt_cursor_init(&cursor, bucket);
    TRY(bolt_cursor_first(&cursor));
    while (cursor.valid) {
        if (mvcc_key_value_parse(cursor.value, &parsed) && parsed.value.size > 0) {
            buf_clear(key);
            buf_clear(row);
            buf_append_bytes(key, cursor.key);
            buf_append_bytes(row, cursor.value);
            row->data[parsed.value.data - cursor.value.data] ^= 1;
        }
        TRY(bolt_cursor_next(&cursor));
    }
    return NULL;
}

static bool edit(struct world *world, size_t member, enum damage_count kind)
{
    static const enum backend_bucket buckets[] = {[DAMAGE_KEY_EDITED] = BUCKET_KEY,
                                                  [DAMAGE_LEASE_ADDED] = BUCKET_LEASE,
                                                  [DAMAGE_USER_ADDED] = BUCKET_AUTH_USERS};
    struct buf key = {0}, row = {0};
    struct old_rows rows;
    struct bolt_bucket meta;
    bool found;
    must(world, old_rows_begin(&rows, sim_member_disk(member_of(world, member)), buckets[kind]));

    if (kind == DAMAGE_KEY_EDITED)
        must(world, alter_row(&rows.bucket, &key, &row));
    else
        buf_append_string(&key, "stranger");
    if (kind == DAMAGE_LEASE_ADDED) lessor_encode_row(&row, (int64_t)be64_get(key.data), HOUR / SECOND, 0);
    if (kind == DAMAGE_USER_ADDED) wire_bytes_field(&row, 1, buf_bytes(&key));

    bool is_edited = row.size > 0;
    if (is_edited) {
        must(world, bolt_put(&rows.bucket, buf_bytes(&key), buf_bytes(&row)));
        must(world, bolt_bucket(rows.tx, BYTES_LITERAL("meta"), &meta, &found));
        must(world, bolt_put(&meta, EDIT_TAG, EDIT_TAG));
    }
    must(world, old_rows_end(&rows));
    buf_deinit(&key);
    buf_deinit(&row);

    world->damage.records[member].is_edited = is_edited;
    world->damage.records[member].edit_may_vanish = is_edited && kind == DAMAGE_KEY_EDITED;
    sim_checker_excuse(world->checker, member, is_edited);
    return is_edited;
}

/* ---- choosing the harm ---- */

static size_t other_suspects(const struct world *world, size_t member)
{
    size_t count = 0;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++)
        count += i != member && world->damage.records[i].is_suspect;
    return count;
}

static bool may_harm(const struct world *world, size_t member)
{
    size_t minority = world->damage.changes_members ? 1 : (world->operator.founders - 1) / 2;
    if (faults_have_ended(world) || operator_has_removed(world, member)) return false;
    if (world->faults.fates[member].may_fail) return false; /* the harm needs a disk that works */
    if (sim_member_lives(member_of(world, member)) == 0) return false;
    return !sim_member_imitates_etcd(member_of(world, member)) && other_suspects(world, member) < minority;
}

static bool harm(struct world *world, size_t member, const char *path, enum damage_count kind)
{
    struct damage_record *record = &world->damage.records[member];
    if (!(kind >= DAMAGE_KEY_EDITED ? edit(world, member, kind) : spoil(world, member, path, kind)))
        return false;
    record->is_suspect = true;
    record->harmed_at_index = sim_model_last_index(sim_checker_model(world->checker));

    note(world, member, kind);
    if (!sim_cluster_is_up(world->cluster, member)) note(world, member, DAMAGE_OF_STOPPED);
    if (record->fitness != NODE_FIT) note(world, member, DAMAGE_OF_UNFIT);
    if (strcmp(path, DATABASE) != 0) note(world, member, DAMAGE_OF_RECEIVED);
    if (other_suspects(world, member) > 0) note(world, member, DAMAGE_OF_SECOND);
    return true;
}

static enum damage_count some_page_damage(struct world *world)
{
    return (enum damage_count)draw(world, DAMAGE_LOST);
}

static void stall(struct world *world, size_t member, int64_t seconds)
{
    world_tell(world, "the database of m%zu hangs for %lld s", member, (long long)seconds);
    sim_member_stall_database(member_of(world, member),
                              sim_cluster_clock(world->cluster, member) + seconds * SECOND);
}

static void harm_somebody(struct world *world)
{
    struct damage *damage = &world->damage;
    size_t count = sim_cluster_members(world->cluster), member = draw(world, count);
    for (size_t tried = 0; tried < count && sim_member_imitates_etcd(member_of(world, member)); tried++)
        member = (member + 1) % count;
    struct damage_record *record = &damage->records[member];
    if (!may_harm(world, member)) return;
    if (draw(world, 12) == 0) {
        stall(world, member, 5 + (int64_t)draw(world, 8));
        return;
    }

    enum damage_count last =
        damage->etcd_one_in == 0 && !record->is_suspect ? DAMAGE_USER_ADDED : DAMAGE_REMOVED;
    if (draw(world, 2) == 0) last = DAMAGE_LOST;
    enum damage_count kind = (enum damage_count)draw(world, last + 1);
    if (kind == DAMAGE_LOST) {
        buf_clear(&record->former);
        /* An edit must not come back after its repair. */
        if (!record->is_edited && read_pages(fs_of(world, member), DATABASE, &record->former))
            record->harm_at = later(world, SECOND);
        return;
    }

    /* A process whose mapped file is truncated dies of SIGBUS. */
    bool needs_stop = kind == DAMAGE_TRUNCATED || kind >= DAMAGE_KEY_EDITED;
    if (needs_stop && sim_cluster_is_up(world->cluster, member)) faults_crash(world, member);
    harm(world, member, DATABASE, kind);
}

static void harm_again(struct world *world, size_t member)
{
    if (world->damage.records[member].former.size > 0)
        harm(world, member, DATABASE, DAMAGE_LOST);
    else if (!harm(world, member, DATABASE ".tmp.rebuild", some_page_damage(world)))
        harm(world, member, DATABASE, some_page_damage(world));
}

/* A repair has begun, or the database `received` has arrived. Returns whether that was harmed. */
static bool disturb(struct world *world, size_t member, const char *received)
{
    struct damage *damage = &world->damage;
    if (!may_harm(world, member) ||
        !plan_begin(world->plan, LINE_DISTURBANCES, damage->disturbances++, &damage->rng))
        return false;

    size_t what = draw(world, 8);
    if (what == 0) {
        world->faults.fates[member].may_fail = true;
        fs_sim_cut_power_after(sim_member_disk(member_of(world, member)),
                               draw(world, received != NULL ? 16 : 60));
    } else if (what == 1) {
        damage->records[member].harm_at = later(world, 2 * SECOND >> draw(world, 9));
    } else if (what == 2 && received != NULL) {
        return harm(world, member, received,
                    draw(world, 4) == 0 ? DAMAGE_TRUNCATED : some_page_damage(world));
    }
    return false;
}

/* ---- watching the members ---- */

static void observe(struct world *world, size_t member)
{
    struct damage_record *record = &world->damage.records[member];
    struct node_status status = status_of(world, member);
    enum node_fitness before = record->fitness;
    if (sim_member_is_busy(member_of(world, member))) return; /* its results are not out yet */
    if (status.fitness == NODE_DIVERGED && status.log_writes_pending == 0) record->knows_of_edit = true;
    if (status.fitness == before) return;

    size_t voters = cluster_voter_count(node_cluster(sim_member_node(member_of(world, member))));
    record->fitness = status.fitness;
    if (before < NODE_DAMAGED) record->unfit_since = sim_cluster_now(world->cluster);
    if (status.fitness == NODE_HUNG) {
        note(world, member, DAMAGE_HUNG);
    } else if (status.fitness != NODE_FIT) {
        const char *evidence = backend_damage(sim_member_backend(member_of(world, member)));
        if (strstr(evidence, "the power is off") != NULL) return; /* a real process would be gone */
        if (!(status.fitness == NODE_DIVERGED ? record->is_edited : record->is_suspect))
            world_give_up(world, "m%zu is %s without a cause: %s", member, node_fitness_name(status.fitness),
                          evidence);
        note(world, member, status.fitness == NODE_DIVERGED ? DAMAGE_OUTVOTED : record->finder);
        world_tell(world, "m%zu says: %s", member, evidence);
        record->voters = voters;
        disturb(world, member, NULL);
    } else if (before != NODE_HUNG) {
        note(world, member, record->source);
        if (voters != record->voters) note(world, member, DAMAGE_MEMBERS_CHANGED);
        record->finder = DAMAGE_FOUND_IN_USE;
    }
}

static void see_sent(struct world *world, size_t member, const struct raft_message *message)
{
    struct damage_record *record = &world->damage.records[member];
    if (message->type == RAFT_SNAP && record->is_edited) {
        note(world, member, DAMAGE_EDIT_SENT);
        record->edit_sent_in_term = message->term;
        record->must_crash = true;
    }
    if (record->fitness == NODE_FIT) return;
    if (message->type == RAFT_VOTE_RESP && !message->reject) note(world, member, DAMAGE_UNFIT_VOTED);
    if (message->type == RAFT_VOTE) note(world, member, DAMAGE_UNFIT_CAMPAIGNED);
    /* It begins to feign an empty log. Unless a snapshot arrives, entries do. */
    if (message->type == RAFT_TIMEOUT_NOW && message->term > status_of(world, member).term)
        record->source = DAMAGE_REBUILT;
}

static void see_received(struct world *world, const struct sim_event *event)
{
    struct damage_record *record = &world->damage.records[event->member];
    uint64_t index = event->message->snapshot->index;
    char *path = snap_database_path(FOLDER, index);
    record->source =
        sim_member_imitates_etcd(member_of(world, event->peer)) ? DAMAGE_SENT_BY_ETCD : DAMAGE_DONATED;
    if (!world->faults.fates[event->member].may_fail && index > record->harmed_image)
        sim_checker_backup(world->checker, event->member, path);
    if (disturb(world, event->member, path)) record->harmed_image = MAX(record->harmed_image, index);
    free(path);
}

void damage_event(struct world *world, const struct sim_event *event)
{
    size_t member = event->member;
    struct damage_record *record = &world->damage.records[member];
    if (!world->damage.is_on) return;

    if (event->kind == SIM_EVENT_RUN) observe(world, member);
    if (event->kind == SIM_EVENT_SEND) see_sent(world, member, event->message);
    if (event->kind == SIM_EVENT_RECEIVE && event->text == NULL) see_received(world, event);
    if (event->kind == SIM_EVENT_CRASH && record->fitness != NODE_FIT)
        note(world, member, DAMAGE_UNFIT_CRASHED);
    if (event->kind != SIM_EVENT_START) return;
    record->fitness = NODE_FIT;
    record->finder = backend_damage(sim_member_backend(member_of(world, member))) != NULL
                         ? DAMAGE_FOUND_AT_START
                         : DAMAGE_FOUND_IN_USE;
}

bool damage_intercept(struct world *world, const struct raft_message *message)
{
    return message->type == RAFT_SNAP &&
           message->term <=
               world->damage.records[sim_cluster_find(world->cluster, message->from)].edit_sent_in_term;
}

static void clear(struct world *world, size_t member)
{
    struct damage_record *record = &world->damage.records[member];
    record->is_suspect = record->is_edited = record->edit_may_vanish = record->knows_of_edit = false;
    sim_checker_excuse(world->checker, member, false);
}

/* After a scrub has found nothing: whether the member is done with all other files and states that it had. */
static bool is_sound(const struct world *world, size_t number)
{
    struct sim_member *member = member_of(world, number);
    struct node_status status = status_of(world, number);
    struct bytes tag;
    bool is_edited = false;
    if (sim_member_is_installing(member) || sim_member_is_reading(member) || sim_member_is_busy(member))
        return false;
    if (status.fitness != NODE_FIT || status.log_writes_pending > 0) return false;
    if (status.applied < world->damage.records[number].harmed_at_index) return false;
    return call_succeeds(backend_get(sim_member_backend(member), BUCKET_META, EDIT_TAG, &is_edited, &tag)) &&
           !is_edited;
}

/* One pass of the server's scrubber. */
static void scrub(struct world *world, size_t member)
{
    struct damage_record *record = &world->damage.records[member];
    struct backend *backend = sim_member_backend(member_of(world, member));
    uint64_t offset = 0, bytes = 0;
    bool passes;
    if (backend == NULL || sim_cluster_is_paused(world->cluster, member) || backend_damage(backend) != NULL)
        return;

    do passes = call_succeeds(backend_scrub(backend, &offset, &bytes));
    while (passes && offset != 0);
    if (!passes) record->finder = DAMAGE_FOUND_BY_SCRUB;
    if (passes && record->is_suspect && is_sound(world, member)) clear(world, member);
}

bool damage_explains(const struct world *world, size_t member, const struct error *error)
{
    if (!world->damage.records[member].is_suspect || !sim_cluster_is_up(world->cluster, member)) return false;
    if (backend_damage(sim_member_backend(member_of(world, member))) != NULL) return true;
    return error_is(error, ERROR_CORRUPT) || fs_size_or_zero(fs_of(world, member), DATABASE) == 0;
}

bool damage_excuses(const struct world *world, size_t member)
{
    return world->damage.records[member].is_edited && !world->damage.records[member].knows_of_edit;
}

void damage_check_answer(const struct world *world, size_t member, int64_t begun_at)
{
    const struct damage_record *record = &world->damage.records[member];
    if (record->fitness >= NODE_DAMAGED && begun_at > record->unfit_since &&
        status_of(world, member).fitness >= NODE_DAMAGED)
        world_give_up(world, "m%zu answers although it is %s", member, node_fitness_name(record->fitness));
}

/* ---- a run ---- */

void damage_init(struct world *world, struct sim_cluster_options *options, struct rng *rng)
{
    static const size_t sizes[] = {3, 3, 3, 3, 3, 3, 3, 4, 5, 5};
    static const uint64_t etcds[] = {0, 0, 0, 1, 2};
    struct damage *damage = &world->damage;
    *damage = (struct damage){.is_on = true, .harm_at = 2 * SECOND};
    damage->changes_members = rng_chance(rng, 1, 3);
    damage->etcd_one_in = etcds[rng_below(rng, sizeof(etcds) / sizeof(etcds[0]))];
    damage->scrub_interval = SECOND / 2 + (int64_t)rng_below(rng, 4 * SECOND);

    options->repairs = true;
    options->members = sizes[rng_below(rng, sizeof(sizes) / sizeof(sizes[0]))];
    if (rng_chance(rng, 1, 2)) return;
    /* Leaders keep entry 1. */
    options->snapshot_count = options->catch_up_entries = 0;
    world->limits.log_memory_bytes = node_limits_default().log_memory_bytes;
    world->limits.replicated_log_bytes = node_limits_default().replicated_log_bytes;
}

void damage_free(struct world *world)
{
    for (size_t i = 0; i < SIM_CLUSTER_MEMBERS_MAX; i++) buf_deinit(&world->damage.records[i].former);
}

void damage_choose_program(struct world *world, size_t member)
{
    bool is_ours = member == 0 || world->damage.records[member].is_suspect;
    if (world->damage.is_on)
        sim_member_set_plain(member_of(world, member), is_ours ? 0 : world->damage.etcd_one_in);
}

int64_t damage_next(const struct world *world)
{
    const struct damage *damage = &world->damage;
    if (!damage->is_on) return INT64_MAX;
    int64_t next = MIN(damage->harm_at, damage->scrub_at);
    for (size_t i = 0; i < SIM_CLUSTER_MEMBERS_MAX; i++)
        if (damage->records[i].harm_at != 0) next = MIN(next, damage->records[i].harm_at);
    return next;
}

/* Only members that have once agreed count, so no majority may be left to outvote an edit. Then an operator follows the warning. */
static void settle_dispute(struct world *world, size_t member)
{
    const struct damage_record *record = &world->damage.records[member];
    if (!record->is_edited || record->fitness != NODE_FIT || !sim_cluster_is_up(world->cluster, member))
        return;
    if (!faults_have_ended(world)) return;

    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        if (i == member || !sim_cluster_is_up(world->cluster, i) || status_of(world, i).has_agreed) continue;
        faults_crash(world, member);
        harm(world, member, DATABASE, DAMAGE_REMOVED);
        note(world, member, DAMAGE_DISPUTE_SETTLED);
        return;
    }
}

void damage_run(struct world *world)
{
    struct damage *damage = &world->damage;
    int64_t now = sim_cluster_now(world->cluster);
    if (!damage->is_on) return;

    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        struct damage_record *record = &damage->records[i];
        if (record->must_crash && sim_cluster_is_up(world->cluster, i)) faults_crash(world, i);
        record->must_crash = false;
        if (damage->scrub_at <= now) {
            scrub(world, i);
            settle_dispute(world, i);
        }
        if (record->harm_at == 0 || record->harm_at > now) continue;
        if (may_harm(world, i)) harm_again(world, i);
        record->harm_at = 0;
        buf_clear(&record->former);
    }
    if (damage->scrub_at <= now) damage->scrub_at = now + damage->scrub_interval;
    if (damage->harm_at > now) return;

    bool made = plan_begin(world->plan, LINE_HARMS, damage->harms++, &damage->rng);
    damage->harm_at = faults_have_ended(world) ? INT64_MAX : later(world, 2 * SECOND);
    if (!made || faults_have_ended(world)) return;
    harm_somebody(world);
    if (damage->changes_members) operator_change(world, &damage->rng);
}

/* ---- the end ---- */

bool damage_is_repaired(const struct world *world)
{
    for (size_t i = 0; world->damage.is_on && i < sim_cluster_members(world->cluster); i++) {
        const struct damage_record *record = &world->damage.records[i];
        if (operator_is_without(world, i)) continue;
        if (record->fitness != NODE_FIT || (record->is_suspect && !record->edit_may_vanish)) return false;
    }
    return true;
}

static struct error *verify_file(struct fs *fs)
{
    struct bolt *bolt;
    TRY(bolt_open(fs, DATABASE, &(const struct bolt_options){.read_only = true}, &bolt));
    struct error *error = bolt_verify(bolt);
    return error_first(error, bolt_close(bolt));
}

/* Raft and the database each have a list of members, and a repair replaces only the latter. */
static void check_members(const struct world *world, size_t member)
{
    struct node *node = sim_member_node(member_of(world, member));
    bool agree = raft_progress_count(node_raft(node)) == cluster_member_count(node_cluster(node));
    for (size_t i = 0; agree && i < raft_progress_count(node_raft(node)); i++) {
        struct raft_progress_status progress = raft_progress_at(node_raft(node), i);
        const struct cluster_member *listed = cluster_member(node_cluster(node), progress.id);
        agree = listed != NULL && listed->is_learner != progress.voter;
    }
    if (!agree) world_give_up(world, "the raft of m%zu has other members than its database", member);
}

void damage_check_end(struct world *world)
{
    for (size_t i = 0; world->damage.is_on && i < sim_cluster_members(world->cluster); i++) {
        if (operator_is_without(world, i)) continue;
        if (world->damage.records[i].fitness != NODE_FIT) world_give_up(world, "m%zu is unfit in the end", i);
        clear(world, i); /* if an edit has not vanished, the last reads and hashes show it */
        must(world, verify_file(fs_of(world, i)));
        check_members(world, i);
    }
}

void damage_print(const struct damage_counts *counts)
{
    if (memcmp(counts, &(const struct damage_counts){0}, sizeof(*counts)) == 0) return;
    for (size_t i = 0; i < DAMAGE_COUNTS; i++)
        printf("%s%s: %llu", i == 0 ? "" : "; ", names[i], (unsigned long long)counts->of[i]);
    printf("\n");
}
