/* guess: the last resort for lost rows. The entries that made them are still in the log, but the state that
 * they were applied to is gone. A "hole" is a range of revisions whose rows are lost; the surviving rows
 * around it show which entries made them. Each key gets the value that the last of those entries requested,
 * assuming that every transaction succeeded if it could have. */
#include "rescue/mend.h"

#include "api/keys.h"
#include "base/array.h"
#include "base/list.h"

#include <stdlib.h>

enum {
    NEIGHBOURS = 4, /* how many rows after a hole are looked up in the log, to find where the hole ends */
    VISITS_MAX = 200000000, /* the most key visits for all range deletions and lease revocations */
};

struct key {
    struct bytes key;
    const struct state_row *newest; /* the key's newest row, or NULL */
    const struct write *guess;      /* the logged write that is guessed to supersede `newest`; NULL: none */
    /* A logged deletion at this index or later removes the key, even though no tombstone row shows it; 0: the
     * key is not tracked. */
    uint64_t watched_from;
    UT_hash_handle hh;
};

/* The range of log indexes whose entries may have made the rows of a hole. */
struct stretch {
    uint64_t first, last;
    struct mvcc_revision before;
    bool is_compacted;
};

struct guessing {
    const struct mending *mending;
    struct state *state;
    bool is_located;
    struct key *keys;
    struct {
        struct key **items;
        size_t count;
    } watched;
    uint64_t visits;
    int64_t logged_after;  /* the log has the entries of all revisions after this one; 0: unknown */
    size_t next_row;       /* position of the first row after the start of the hole that was handled last */
    uint64_t passed_index; /* the entry that made the row before next_row */
};

static struct key *key_of(struct guessing *guessing, struct bytes name)
{
    struct key *key;
    HASH_FIND(hh, guessing->keys, name.data, name.size, key);
    if (key != NULL) return key;
    key = arena_zalloc(guessing->mending->arena, sizeof(*key));
    key->key = name;
    HASH_ADD_KEYPTR(hh, guessing->keys, name.data, name.size, key);
    return key;
}

static struct state_change newest_of(const struct key *key)
{
    return key->newest == NULL ? (struct state_change){.is_deletion = true} : state_row_change(key->newest);
}

static struct write_span logged_puts_of(const struct guessing *guessing, const struct state_row *row)
{
    const struct state_change change = state_row_change(row);
    if (change.is_deletion) return (struct write_span){0};
    return writes_find_put(guessing->mending->writes, change.key_value.key, change.key_value.value);
}

static void watch(struct guessing *guessing, struct key *key, uint64_t index)
{
    if (key->watched_from == 0) ARRAY_ADD(guessing->watched.items, guessing->watched.count, key);
    key->watched_from = index + 1;
}

/* Finds each key's newest row, and marks the key as guessed if that row came from a donor. If such a row
 * predates the compaction, the key's tombstone may be gone, so the log is watched for its deletion. */
static void read_keys(struct guessing *guessing)
{
    const struct state_rows *rows = &guessing->state->buckets[BUCKET_KEY];
    for (size_t i = 0; i < rows->count; i++) {
        struct bytes name = state_row_change(&rows->items[i]).key_value.key;
        if (name.size > 0) key_of(guessing, name)->newest = &rows->items[i];
        if (guessing->logged_after == 0 &&
            logged_puts_of(guessing, &rows->items[i]).first >= guessing->mending->unbroken_from)
            guessing->logged_after = state_row_change(&rows->items[i]).revision.main;
    }
    for (struct key *key = guessing->keys; key != NULL; key = key->hh.next) {
        if (key->newest->donor == 0) continue;
        loss_tracker_mark(guessing->mending->tracker, key->key, RESCUE_KEY_GUESSED);
        if (newest_of(key).revision.main <= guessing->state->compacted)
            watch(guessing, key, logged_puts_of(guessing, key->newest).last);
    }
}

/* Finds the entries that may have made a hole's rows. Call it for the holes in the order of their revisions. */
static struct stretch find_stretch(struct guessing *guessing, struct state_hole hole)
{
    const struct state_rows *rows = &guessing->state->buckets[BUCKET_KEY];
    for (; guessing->next_row < rows->count; guessing->next_row++) {
        const struct state_row *row = &rows->items[guessing->next_row];
        if (mvcc_revision_compare(state_row_change(row).revision, hole.after) > 0) break;
        uint64_t first = logged_puts_of(guessing, row).first;
        /* `first` is the earliest entry that put this row's value, but the row may be from a later put of the
         * same value. So move passed_index back only if there is just one such entry. */
        if (first > guessing->passed_index || (first != 0 && logged_puts_of(guessing, row).last == first))
            guessing->passed_index = first;
    }

    struct stretch stretch = {.first = guessing->passed_index,
                              .last = guessing->state->index,
                              .before = hole.before,
                              .is_compacted = hole.before.main <= guessing->state->compacted};
    size_t after = guessing->next_row;
    while (after < rows->count &&
           mvcc_revision_compare(state_row_change(&rows->items[after]).revision, hole.before) < 0)
        after++;

    for (size_t i = after, found = 0, tried = 0; i < rows->count && found < NEIGHBOURS; i++) {
        struct write_span span = logged_puts_of(guessing, &rows->items[i]);
        found += span.last != 0;
        if (span.last != 0 && span.last < stretch.last) stretch.last = span.last;
        if (found == 0 && rows->items[i].key_size == MVCC_REVISION_SIZE && ++tried == NEIGHBOURS)
            return (struct stretch){.first = 1}; /* the hole is older than the log */
    }
    return stretch;
}

/* Whether a lost row of this stretch could be the key's newest. */
static bool may_be_lost(const struct key *key, const struct stretch *stretch)
{
    if (stretch == NULL) return false;
    if (key->newest == NULL) return true;
    if (stretch->is_compacted && key->newest->donor == 0) return false;
    return mvcc_revision_compare(newest_of(key).revision, stretch->before) < 0;
}

/* Whether the put must have been refused for lack of its lease: the database does not have the lease, and no
 * later entry has revoked it. */
static bool lacks_lease(const struct guessing *guessing, const struct write *write)
{
    uint8_t id[sizeof(write->lease)];
    be64_put(id, (uint64_t)write->lease);
    return write->kind == WRITE_PUT && write->lease != 0 && !guessing->mending->tracker->has_lost_leases &&
           state_find(&guessing->state->buckets[BUCKET_LEASE], bytes_of(id, sizeof(id))) == NULL &&
           writes_find_revocation(guessing->mending->writes, write->lease) < write->index;
}

static bool is_assumed_applied(const struct guessing *guessing, const struct write *write)
{
    struct key *guarded = NULL;
    if (write->guard != 0)
        HASH_FIND(hh, guessing->keys, write->guard_key.data, write->guard_key.size, guarded);
    if (guarded != NULL && guarded->newest != NULL) {
        const struct state_change newest = newest_of(guarded);
        if (newest.revision.main > write->guard &&
            logged_puts_of(guessing, guarded->newest).last < write->index && !newest.is_deletion)
            return false;
    }

    return write->condition == WRITE_ALWAYS || (write->condition == WRITE_ON_SUCCESS && guessing->is_located);
}

/* Whether the key's newest row may be this put with damaged bytes: the log should have the put of that row,
 * but none matches its value. */
static bool is_altered(const struct guessing *guessing, const struct key *key, const struct write *write)
{
    const struct state_change newest = newest_of(key);
    return guessing->logged_after != 0 && newest.revision.main > guessing->logged_after &&
           !newest.is_deletion && key->newest->donor == 0 && write->condition != WRITE_UNLIKELY &&
           newest.key_value.value.size == write->value.size &&
           logged_puts_of(guessing, key->newest).last == 0;
}

static void consider_put(struct guessing *guessing, const struct write *write, const struct stretch *stretch)
{
    if (write->key.size == 0) return;
    struct key *key = key_of(guessing, write->key);
    const struct state_change newest = newest_of(key);
    if (!newest.is_deletion && bytes_equal(newest.key_value.value, write->value)) {
        key->guess = NULL;
    } else if (!lacks_lease(guessing, write) &&
               (is_altered(guessing, key, write) ||
                (may_be_lost(key, stretch) && is_assumed_applied(guessing, write)))) {
        key->guess = write;
        watch(guessing, key, write->index - 1);
    } else if (may_be_lost(key, stretch) && guessing->is_located) {
        loss_tracker_mark(guessing->mending->tracker, key->key, RESCUE_KEY_OUTDATED);
    }
}

static void consider_key_deletion(struct guessing *guessing, struct key *key, const struct write *write,
                                  const struct stretch *stretch)
{
    if (write->kind == WRITE_DELETE && !key_in_range(key->key, write->key, write->range_end)) return;
    if (write->kind == WRITE_REVOKE &&
        write->lease != (key->guess != NULL ? key->guess->lease : newest_of(key).key_value.lease))
        return;
    bool is_watched = key->watched_from != 0 && write->index >= key->watched_from &&
                      (key->guess != NULL || key->newest == NULL || key->newest->donor != 0);
    if (is_assumed_applied(guessing, write)) {
        if (is_watched || may_be_lost(key, stretch)) key->guess = write;
    } else if (may_be_lost(key, stretch) && guessing->is_located && !newest_of(key).is_deletion) {
        loss_tracker_mark(guessing->mending->tracker, key->key, RESCUE_KEY_OUTDATED);
    }
}

static void consider_deletion(struct guessing *guessing, const struct write *write,
                              const struct stretch *stretch)
{
    if (write->kind == WRITE_DELETE && write->range_end.size == 0) {
        if (write->key.size > 0)
            consider_key_deletion(guessing, key_of(guessing, write->key), write, stretch);
    } else if (stretch != NULL && guessing->is_located) {
        for (struct key *key = guessing->keys; key != NULL && guessing->visits++ < VISITS_MAX;
             key = key->hh.next)
            consider_key_deletion(guessing, key, write, stretch);
    } else {
        for (size_t i = 0; i < guessing->watched.count && guessing->visits++ < VISITS_MAX; i++)
            consider_key_deletion(guessing, guessing->watched.items[i], write, NULL);
    }
}

static void consider_writes(struct guessing *guessing, const struct stretch *stretches, size_t count)
{
    const struct writes *writes = guessing->mending->writes;
    size_t next = 0;
    const struct stretch *last = NULL;
    for (size_t i = 0; i < writes->count && writes->items[i].index <= guessing->state->index; i++) {
        const struct write *write = &writes->items[i];
        for (; next < count && stretches[next].first <= write->index; next++)
            if (stretches[next].last >= write->index) last = &stretches[next];
        const struct stretch *stretch = last != NULL && write->index <= last->last ? last : NULL;
        if (!guessing->is_located && write->index < guessing->mending->unbroken_from) continue;
        if (write->kind == WRITE_PUT) consider_put(guessing, write, stretch);
        if (write->kind == WRITE_DELETE || write->kind == WRITE_REVOKE)
            consider_deletion(guessing, write, stretch);
    }
}

/* Appends a row for each guess, as a further sub-revision of the newest revision. */
static void add_rows(struct guessing *guessing)
{
    struct state_rows *rows = &guessing->state->buckets[BUCKET_KEY], added = {0};
    struct mvcc_revision next = {.main = guessing->state->revision};
    if (rows->count > 0) next.sub = state_row_change(&rows->items[rows->count - 1]).revision.sub + 1;

    for (const struct key *key = guessing->keys; key != NULL; key = key->hh.next) {
        const struct state_change newest = newest_of(key);
        const struct write *write = key->guess;
        if (write == NULL || (write->kind != WRITE_PUT && newest.is_deletion)) continue;
        struct state_change change = {next, write->kind != WRITE_PUT, {.key = key->key}};
        if (!change.is_deletion)
            change.key_value = (struct mvcc_key_value){
                .key = key->key,
                .created = newest.is_deletion ? next.main : newest.key_value.created,
                .modified = next.main,
                .version = newest.key_value.version + 1,
                .value = write->value,
                .lease = write->lease,
            };
        const struct state_row row = state_row_of(&change, UINT8_MAX, guessing->mending->arena);
        ARRAY_ADD(added.items, added.count, row);
        loss_tracker_mark(guessing->mending->tracker, key->key, RESCUE_KEY_GUESSED);
        next.sub++;
    }
    for (size_t i = 0; i < added.count; i++) ARRAY_ADD(rows->items, rows->count, added.items[i]);
    free(added.items);
}

void mend_guess(const struct mending *mending, const struct state_holes *holes, bool is_located,
                struct state *mended)
{
    struct guessing guessing = {.mending = mending, .state = mended, .is_located = is_located};
    struct stretch *stretches = arena_alloc(mending->arena, (holes->count + 1) * sizeof(*stretches));
    read_keys(&guessing);
    for (size_t i = 0; i < holes->count; i++) {
        const struct state_hole hole = holes->items[i];
        stretches[i] = find_stretch(&guessing, hole);
        bool is_logged = stretches[i].first > 0 && stretches[i].first <= stretches[i].last;
        if (is_located && !is_logged && hole.before.main > mended->compacted)
            mending->tracker->outdated_before = hole.before.main;
    }
    consider_writes(&guessing, stretches, holes->count);
    add_rows(&guessing);
    HASH_CLEAR(hh, guessing.keys);
    free(guessing.watched.items);
}
