#include "rescue/mend.h"

#include "api/version.h"
#include "base/array.h"
#include "base/list.h"
#include "bolt/salvage.h"

#include <assert.h>
#include <stdlib.h>

/* The most repairs that are tried, because each may match the 32-bit checksum by chance. */
enum { TRIALS_MAX = 4096 };

static struct mvcc_revision revision_of(const struct state_row *row)
{
    struct mvcc_revision revision = {0};
    (void)mvcc_row_key_parse(state_row_key(row), &revision, NULL);
    return revision;
}

/* ---- taking rows from donors ---- */

static int compare_rows(const void *a, const void *b)
{
    const struct state_row *first = a, *second = b;
    int order = bytes_compare(state_row_key(first), state_row_key(second));
    return order != 0 ? order : first->donor - second->donor;
}

/* Sorts the rows and removes duplicates, keeping the most trusted donor's row. Compares only the first
 * `significant` bytes of the keys; 0: all. */
static void sort_and_deduplicate(struct state_rows *rows, size_t significant)
{
    size_t kept = 0;
    if (rows->count == 0) return;
    qsort(rows->items, rows->count, sizeof(rows->items[0]), compare_rows);
    for (size_t i = 1; i < rows->count; i++) {
        struct state_row *last = &rows->items[kept];
        const struct state_row *row = &rows->items[i];
        bool is_same = significant > 0 ? memcmp(last->data, row->data, significant) == 0
                                       : bytes_equal(state_row_key(last), state_row_key(row));
        if (!is_same)
            rows->items[++kept] = *row;
        else if (row->donor < last->donor)
            *last = *row;
    }
    rows->count = kept + 1;
}

static uint8_t rank_of(size_t donor)
{
    return donor < UINT8_MAX ? (uint8_t)(donor + 1) : UINT8_MAX;
}

static int compare_with_hole(const void *key, const void *item)
{
    const struct mvcc_revision *revision = key;
    const struct state_hole *hole = item;
    if (mvcc_revision_compare(*revision, hole->after) <= 0) return -1;
    return mvcc_revision_compare(*revision, hole->before) >= 0;
}

static void borrow_keys(const struct mending *mending, const struct state_holes *holes,
                        struct state_rows *rows)
{
    for (size_t i = 0; i < mending->donor_count && holes->count > 0; i++) {
        const struct state_rows *lent = mending->donors[i].keys;
        for (size_t k = 0; k < lent->count; k++) {
            struct state_row row = lent->items[k];
            struct mvcc_revision revision = revision_of(&row);
            row.donor = rank_of(i);
            if (bsearch(&revision, holes->items, holes->count, sizeof(holes->items[0]), compare_with_hole))
                ARRAY_ADD(rows->items, rows->count, row);
        }
    }
    sort_and_deduplicate(rows, MVCC_REVISION_SIZE);
}

static void borrow_bucket(const struct mending *mending, enum backend_bucket bucket, struct state_rows *rows)
{
    for (size_t i = 0; i < mending->donor_count; i++) {
        const struct state *donor = mending->donors[i].state;
        if (donor == NULL || donor->is_incomplete[bucket]) continue;
        for (size_t k = 0; k < donor->buckets[bucket].count; k++) {
            struct state_row row = donor->buckets[bucket].items[k];
            row.donor = rank_of(i);
            ARRAY_ADD(rows->items, rows->count, row);
        }
        sort_and_deduplicate(rows, 0);
        return;
    }
}

struct seen_key {
    struct bytes key;
    UT_hash_handle hh;
};

/* Repeats the compaction. Up to the compacted revision, it keeps only each key's newest row, and drops the
 * tombstones before that revision. */
static void drop_compacted(struct state *state)
{
    struct state_rows *rows = &state->buckets[BUCKET_KEY];
    struct arena *arena = arena_new();
    struct seen_key *keys = NULL, *seen;
    size_t first = rows->count;

    for (size_t i = rows->count; i > 0; i--) {
        const struct state_row row = rows->items[i - 1];
        const struct state_change change = state_row_change(&row);
        const struct bytes key = change.key_value.key;
        bool is_removed = false;
        if (change.revision.main <= state->compacted && key.size > 0) {
            HASH_FIND(hh, keys, key.data, key.size, seen);
            is_removed = seen != NULL || (change.is_deletion && change.revision.main < state->compacted &&
                                          !state->is_compacting);
            if (seen == NULL) {
                seen = arena_zalloc(arena, sizeof(*seen));
                HASH_ADD_KEYPTR(hh, keys, key.data, key.size, seen);
            }
        }
        if (row.donor == 0 || !is_removed) rows->items[--first] = row;
    }

    rows->count -= first;
    if (first > 0) memmove(rows->items, rows->items + first, rows->count * sizeof(rows->items[0]));
    HASH_CLEAR(hh, keys);
    arena_free(arena);
}

/* ---- matching the checksum ---- */

static uint32_t checksum_of(const struct state_row *row)
{
    return bolt_salvage_row_checksum(state_row_key(row), state_row_value(row));
}

struct proof {
    const struct mending *mending;
    struct state *state;
    uint32_t checksum_difference; /* the checksum minus the sum of the rows; 0: they match */
    size_t trials;
};

static void add_up(struct proof *proof)
{
    proof->checksum_difference = proof->state->checksum;
    for (enum backend_bucket bucket = 0; bucket < BUCKET_COUNT; bucket++) {
        const struct state_rows *rows = &proof->state->buckets[bucket];
        proof->checksum_difference -=
            bolt_salvage_bucket_checksum(bytes_from_string(backend_bucket_name(bucket)));
        for (size_t i = 0; i < rows->count; i++) proof->checksum_difference -= checksum_of(&rows->items[i]);
    }
}

/* Tries to match the checksum by dropping donated rows from the end. Free pages may hold rows of an
 * unfinished commit. */
static void try_dropping_last_rows(struct proof *proof)
{
    struct state_rows *rows = &proof->state->buckets[BUCKET_KEY];
    uint32_t checksum_difference = proof->checksum_difference;
    size_t count = rows->count;
    while (checksum_difference != 0 && count > 0 && rows->items[count - 1].donor != 0 &&
           proof->trials++ < TRIALS_MAX)
        checksum_difference += checksum_of(&rows->items[--count]);
    if (checksum_difference != 0) return;
    rows->count = count;
    proof->checksum_difference = 0;
}

static bool may_try(const struct proof *proof)
{
    return proof->checksum_difference != 0 && proof->trials < TRIALS_MAX;
}

/* Replaces a row by `copy` if that makes the checksum match. */
static void try_copy(struct proof *proof, struct state_rows *rows, const struct state_row *copy)
{
    const struct state_row *own = state_find(rows, state_row_key(copy));
    if (own == NULL || bytes_equal(state_row_value(own), state_row_value(copy))) return;
    proof->trials++;
    if (checksum_of(copy) - checksum_of(own) != proof->checksum_difference) return;
    rows->items[own - rows->items] = *copy;
    proof->checksum_difference = 0;
}

static void try_copies(struct proof *proof, const struct mend_donor *donor)
{
    for (enum backend_bucket bucket = 0; bucket < BUCKET_COUNT; bucket++) {
        if (bucket != BUCKET_KEY && donor->state == NULL) continue;
        const struct state_rows *copies = bucket == BUCKET_KEY ? donor->keys : &donor->state->buckets[bucket];
        for (size_t i = 0; i < copies->count && may_try(proof); i++)
            try_copy(proof, &proof->state->buckets[bucket], &copies->items[i]);
    }
}

/* Tries to repair a row from the log. Candidates are puts whose key and value have the row's sizes, and match
 * in either key or value. */
static void try_logged_value(struct proof *proof, const struct state_row *row)
{
    const struct writes *writes = proof->mending->writes;
    struct state_change change = state_row_change(row);
    const struct mvcc_key_value own = change.key_value;
    for (size_t i = 0; i < writes->count && may_try(proof); i++) {
        const struct write *write = &writes->items[i];
        if (write->kind != WRITE_PUT || write->value.size != own.value.size ||
            write->key.size != own.key.size)
            continue;
        if (!bytes_equal(write->key, own.key) && !bytes_equal(write->value, own.value)) continue;
        change.key_value.key = write->key;
        change.key_value.value = write->value;
        const struct state_row copy = state_row_of(&change, 0, proof->mending->arena);
        try_copy(proof, &proof->state->buckets[BUCKET_KEY], &copy);
    }
}

static bool is_in_log(const struct writes *writes, const struct state_row *row)
{
    const struct mvcc_key_value own = state_row_change(row).key_value;
    return writes_find_put(writes, own.key, own.value).last != 0;
}

/* Tries to repair each row that matches no logged put, newest first. Stops after UNLOGGED_MAX such rows,
 * since the rest are probably older than the log. */
static void try_logged_values(struct proof *proof)
{
    enum { UNLOGGED_MAX = 64 };
    const struct state_rows *rows = &proof->state->buckets[BUCKET_KEY];
    for (size_t i = rows->count, unlogged = 0; i > 0 && unlogged < UNLOGGED_MAX && may_try(proof); i--) {
        const struct state_row *row = &rows->items[i - 1];
        if (row->key_size == MVCC_TOMBSTONE_SIZE || is_in_log(proof->mending->writes, row)) continue;
        unlogged++;
        try_logged_value(proof, row);
    }
}

static bool prove(const struct mending *mending, struct state *state)
{
    struct proof proof = {.mending = mending, .state = state};
    if (!state->has_checksum) return false;
    add_up(&proof);
    try_dropping_last_rows(&proof);
    proof.trials = 0;
    for (size_t i = 0; i < mending->donor_count; i++) try_copies(&proof, &mending->donors[i]);
    try_logged_values(&proof);
    return proof.checksum_difference == 0;
}

/* ---- recording the losses if the checksum does not match ---- */

static void add_loss(const struct mending *mending, enum rescue_loss_kind kind, struct state_hole hole)
{
    uint64_t first = hole.after.main < 2 ? 2 : (uint64_t)hole.after.main;
    uint64_t last = (uint64_t)(hole.before.main - (hole.before.sub == 0));
    loss_tracker_add_loss(mending->tracker, kind, first,
                          hole.before.main == STATE_END.main ? 0
                          : last < first                     ? first
                                                             : last);
}

/* Appends to `open` the parts of a hole that donors have not filled, and records them as losses. *at is the
 * position of the first row after earlier holes. */
static void find_open_parts(const struct mending *mending, const struct state *state, struct state_hole hole,
                            size_t *at, struct state_holes *open)
{
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    const size_t known = open->count;
    struct state_hole part = {.after = hole.after};
    bool is_refilled = false;
    while (*at < rows->count && mvcc_revision_compare(revision_of(&rows->items[*at]), hole.after) <= 0) ++*at;
    for (;; ++*at, part.after = part.before, is_refilled = true) {
        part.before = *at < rows->count ? revision_of(&rows->items[*at]) : STATE_END;
        bool is_closed =
            *at < rows->count ? state_revisions_adjoin(part.after, part.before) : mending->is_end_donated;
        bool continues = open->count > known && part.before.main <= state->compacted;
        if (continues)
            open->items[open->count - 1].before = part.before;
        else if (!is_closed || (!is_refilled && mvcc_revision_compare(part.before, hole.before) >= 0))
            ARRAY_ADD(open->items, open->count, part);
        if (mvcc_revision_compare(part.before, hole.before) >= 0) break;
    }
    if (is_refilled) add_loss(mending, RESCUE_REFILLED_REVISIONS, hole);
    for (size_t i = known; i < open->count; i++) add_loss(mending, RESCUE_LOST_REVISIONS, open->items[i]);
}

static void keep_only_version(struct state_rows *rows, struct bytes name)
{
    const struct state_row *row = state_find(rows, name);
    struct version version;
    bool is_valid = row != NULL && version_parse(state_row_value(row), &version) && version.major == 3 &&
                    version_compare_minor(version, version_of(3, 7)) <= 0;
    if (is_valid) rows->items[0] = *row;
    rows->count = is_valid;
}

/* Drops alarms, members and compaction marks. They may be damaged too, and the new cluster does not need them. */
static void drop_cluster_rows(struct state *state)
{
    state->buckets[BUCKET_ALARM].count = 0;
    state->buckets[BUCKET_MEMBERS].count = 0;
    state->buckets[BUCKET_MEMBERS_REMOVED].count = 0;
    keep_only_version(&state->buckets[BUCKET_CLUSTER], BYTES_LITERAL("clusterVersion"));
    keep_only_version(&state->buckets[BUCKET_META], BYTES_LITERAL("storageVersion"));
}

static void guess_and_record_losses(const struct mending *mending, bool is_located, struct state *mended)
{
    const struct state *damaged = mending->damaged;
    const bool *is_incomplete = damaged->is_incomplete;
    struct state_holes open = {0};
    size_t at = 0;
    mending->tracker->is_unverified = true;
    if (is_incomplete[BUCKET_LEASE] || damaged->caveat != NULL) mending->tracker->has_lost_leases = true;

    for (size_t i = 0; i < damaged->holes.count; i++)
        find_open_parts(mending, mended, damaged->holes.items[i], &at, &open);
    if (!is_located) ARRAY_ADD(open.items, open.count, ((struct state_hole){.before = STATE_END}));
    mend_guess(mending, &open, is_located, mended);
    free(open.items);

    bool had_alarms = is_incomplete[BUCKET_ALARM] || mended->buckets[BUCKET_ALARM].count > 0;
    drop_cluster_rows(mended);
    if (!is_located)
        loss_tracker_note(
            mending->tracker,
            "Something in %s differs from what was written, but its checksum cannot tell what. Any key, "
            "lease or user may be wrong or missing.",
            damaged->path);

    bool has_lost_users =
        is_incomplete[BUCKET_AUTH] || is_incomplete[BUCKET_AUTH_USERS] || is_incomplete[BUCKET_AUTH_ROLES];
    if (had_alarms || has_lost_users) mending->tracker->has_lost_rules = true;
    mending->tracker->has_true_revisions =
        damaged->holes.count == 0 && !has_lost_users && !mending->tracker->has_lost_leases;
    if (has_lost_users)
        loss_tracker_note(mending->tracker,
                          "Users and roles are damaged. They may be missing or out of date, and "
                          "authentication may be off: check them before you let clients in.");
}

void mend_state(const struct mending *mending, struct state *mended)
{
    const struct state *damaged = mending->damaged;
    struct state_rows *rows = &mended->buckets[BUCKET_KEY];
    bool is_located =
        damaged->proof != STATE_DISPROVEN || memchr(damaged->is_incomplete, true, BUCKET_COUNT) != NULL;
    /* If only the checksum shows damage, suspect the newest rows: a stale last page leaves no other trace. */
    struct state_hole end = {.after = {damaged->compacted, INT64_MAX}, .before = STATE_END};
    state_copy(mended, damaged);
    borrow_keys(mending, is_located ? &damaged->holes : &(const struct state_holes){&end, 1}, rows);
    drop_compacted(mended);
    for (enum backend_bucket bucket = 0; bucket < BUCKET_COUNT; bucket++)
        if (bucket != BUCKET_KEY && damaged->is_incomplete[bucket])
            borrow_bucket(mending, bucket, &mended->buckets[bucket]);
    mended->proof = prove(mending, mended) ? STATE_PROVEN : STATE_DISPROVEN;
    int64_t last = rows->count == 0 ? 0 : revision_of(&rows->items[rows->count - 1]).main;
    if (last > mended->revision) mended->revision = last;
    assert(mended->index == damaged->index && mended->revision >= damaged->revision);
    if (mended->proof != STATE_PROVEN) guess_and_record_losses(mending, is_located, mended);
}
