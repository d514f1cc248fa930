#include "rescue/state.h"

#include "base/array.h"
#include "base/error_combine.h"
#include "bolt/bolt.h"
#include "bolt/salvage.h"
#include "member/snapshot_file.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    ROOTS_TRIED = 4, /* how many root pages found by scanning, rather than through a meta page, are read */
    BATCH_BYTES = 32 << 20,
};

/* ---- rows ---- */

static struct state_row row_at(struct bytes key, struct bytes value)
{
    return (struct state_row){.data = key.data,
                              .key_size = (uint16_t)key.size,
                              .value_size = (uint32_t)value.size};
}

/* Parses a key row, and returns whether it is plausible. An empty value is valid: a restore that bumps the
 * revision leaves one. */
static bool parse_change(struct bytes key, struct bytes value, struct state_change *change)
{
    const struct mvcc_key_value *fields = &change->key_value;
    if (!mvcc_row_key_parse(key, &change->revision, &change->is_deletion) ||
        !mvcc_key_value_parse(value, &change->key_value))
        return false;
    int64_t main = change->revision.main;
    if (main == 0 || main > MVCC_MAIN_MAX) return false;
    if (value.size == 0) return !change->is_deletion;
    if (fields->key.size == 0 || fields->key.size > MVCC_KEY_MAX) return false;
    if (change->is_deletion) return fields->version == 0;
    return fields->modified == main && fields->created <= main && fields->version > 0 &&
           fields->version <= MVCC_MAIN_MAX;
}

struct state_change state_row_change(const struct state_row *row)
{
    struct state_change change = {0};
    (void)parse_change(state_row_key(row), state_row_value(row), &change);
    return change;
}

struct state_row state_row_of(const struct state_change *change, uint8_t donor, struct arena *arena)
{
    struct mvcc_row_key key = mvcc_row_key_of(change->revision, change->is_deletion);
    size_t size = mvcc_key_value_size(&change->key_value);
    uint8_t *data = arena_alloc(arena, key.size + size);
    bytes_copy(data, bytes_of(key.data, key.size));
    mvcc_key_value_put(data + key.size, &change->key_value);
    return (
        struct state_row){.data = data, .key_size = key.size, .value_size = (uint32_t)size, .donor = donor};
}

static int compare_with_row(const void *key, const void *row)
{
    return bytes_compare(*(const struct bytes *)key, state_row_key(row));
}

const struct state_row *state_find(const struct state_rows *rows, struct bytes key)
{
    if (rows->count == 0) return NULL;
    return bsearch(&key, rows->items, rows->count, sizeof(rows->items[0]), compare_with_row);
}

bool state_revisions_adjoin(struct mvcc_revision after, struct mvcc_revision before)
{
    if (before.main == after.main) return before.sub == after.sub + 1;
    return before.sub == 0 && before.main - 1 == after.main;
}

/* ---- reading a state ---- */

struct reading {
    struct state *state;
    struct arena *arena;
    bool wants_only_meta;
    bool is_listed[BUCKET_COUNT];
    struct mvcc_revision last; /* the revision of the last row read */
    bool is_in_hole;
};

static enum backend_bucket bucket_named(struct bytes name)
{
    enum backend_bucket bucket = 0;
    while (bucket < BUCKET_COUNT && !bytes_equal(name, bytes_from_string(backend_bucket_name(bucket))))
        bucket++;
    return bucket;
}

static void note_fault(struct reading *reading, enum backend_bucket bucket, const char *reason)
{
    struct state *state = reading->state;
    if (state->fault == NULL) state->fault = arena_strdup(reading->arena, reason);
    if (bucket == BUCKET_COUNT) return;
    state->is_incomplete[bucket] = true;
    if (bucket != BUCKET_KEY || reading->is_in_hole) return;
    ARRAY_ADD(state->holes.items, state->holes.count,
              ((struct state_hole){.after = reading->last, .before = STATE_END}));
    reading->is_in_hole = true;
}

static void on_fault(void *context, struct bytes bucket, const char *reason)
{
    note_fault(context, bucket_named(bucket), reason);
}

static bool on_bucket(void *context, struct bytes name)
{
    struct reading *reading = context;
    enum backend_bucket bucket = bucket_named(name);
    if (bucket < BUCKET_COUNT) reading->is_listed[bucket] = true;
    return !reading->wants_only_meta || bucket == BUCKET_META;
}

static void on_row(void *context, struct bytes name, struct bytes key, struct bytes value)
{
    struct reading *reading = context;
    struct state *state = reading->state;
    enum backend_bucket bucket = bucket_named(name);
    struct state_change change;
    if (bucket == BUCKET_COUNT) return;
    if (bucket == BUCKET_KEY) {
        if (!parse_change(key, value, &change) ||
            mvcc_revision_compare(change.revision, reading->last) <= 0) {
            note_fault(reading, bucket, "a row in the key bucket is malformed");
            return;
        }
        if (reading->is_in_hole) state->holes.items[state->holes.count - 1].before = change.revision;
        reading->is_in_hole = false;
        reading->last = change.revision;
    }
    ARRAY_ADD(state->buckets[bucket].items, state->buckets[bucket].count, row_at(key, value));
}

static struct bytes meta_value(const struct state *state, struct bytes name)
{
    const struct state_row *row = state_find(&state->buckets[BUCKET_META], name);
    return row == NULL ? BYTES_EMPTY : state_row_value(row);
}

static uint64_t meta_counter(const struct state *state, struct bytes name)
{
    struct bytes value = meta_value(state, name);
    return value.size == sizeof(uint64_t) ? be64_get(value.data) : 0;
}

static int64_t meta_revision(const struct state *state, struct bytes name)
{
    struct mvcc_revision revision = {0};
    bool is_valid = mvcc_row_key_parse(meta_value(state, name), &revision, NULL);
    return is_valid && revision.main <= MVCC_MAIN_MAX ? revision.main : 0;
}

static void read_positions(struct state *state, int64_t last_row)
{
    int64_t scheduled = meta_revision(state, MVCC_META_SCHEDULED);
    int64_t finished = meta_revision(state, MVCC_META_FINISHED);
    state->index = meta_counter(state, BYTES_LITERAL("consistent_index"));
    state->term = meta_counter(state, BYTES_LITERAL("term"));
    state->compacted = scheduled > finished ? scheduled : finished;
    state->is_compacting = scheduled > finished;
    state->revision = last_row > state->compacted ? last_row : state->compacted;
    if (state->revision == 0) state->revision = 1;
}

static int compare_holes(const void *a, const void *b)
{
    return mvcc_revision_compare(((const struct state_hole *)a)->after,
                                 ((const struct state_hole *)b)->after);
}

/* Adds a hole wherever revisions are missing after the last compaction. Every such revision must have a row,
 * but a stale page may lack some. */
static void find_missing_revisions(struct state *state, struct arena *arena)
{
    const struct state_rows *rows = &state->buckets[BUCKET_KEY];
    const size_t known = state->holes.count;
    const int64_t complete_from = (state->compacted > 1 ? state->compacted : 1) + 1;
    struct state_hole hole = {0};
    for (size_t i = 0; i < rows->count; i++, hole.after = hole.before) {
        (void)mvcc_row_key_parse(state_row_key(&rows->items[i]), &hole.before, NULL);
        if (mvcc_revision_compare(hole.before, (struct mvcc_revision){complete_from, 0}) <= 0) continue;
        if (state_revisions_adjoin(hole.after, hole.before)) continue;
        if (known > 0 && bsearch(&hole, state->holes.items, known, sizeof(hole), compare_holes) != NULL)
            continue;
        if (state->fault == NULL)
            state->fault =
                arena_printf(arena, "rows before revision %" PRId64 " are missing", hole.before.main);
        state->is_incomplete[BUCKET_KEY] = true;
        ARRAY_ADD(state->holes.items, state->holes.count, hole);
    }
    if (state->holes.count > known)
        qsort(state->holes.items, state->holes.count, sizeof(hole), compare_holes);
}

static void read_state(const struct bolt_salvage *salvage, struct bolt_salvage_root root,
                       struct reading reading)
{
    struct state *state = reading.state;
    const struct bolt_salvage_visitor visitor = {on_row, on_fault, on_bucket, &reading};
    *state = (struct state){.has_checksum = root.has_checksum, .checksum = root.checksum};
    uint32_t checksum = bolt_salvage_walk(salvage, root.page, &visitor);
    bool is_new = state->fault == NULL && memchr(reading.is_listed, true, BUCKET_COUNT) == NULL;
    for (enum backend_bucket bucket = 0; bucket < BUCKET_COUNT && !is_new; bucket++)
        if (!reading.is_listed[bucket])
            note_fault(&reading, bucket,
                       arena_printf(reading.arena, "bucket %s is missing", backend_bucket_name(bucket)));
    read_positions(state, reading.last.main);
    if (root.has_checksum) state->proof = checksum == root.checksum ? STATE_PROVEN : STATE_DISPROVEN;
    if (state->proof != STATE_PROVEN) find_missing_revisions(state, reading.arena);
    if (state->proof == STATE_DISPROVEN && state->fault == NULL)
        state->fault = "the checksum of its rows is wrong";
}

bool state_is_whole(const struct state *state)
{
    return state->fault == NULL && (state->proof == STATE_PROVEN || state->is_current);
}

/* ---- reading a file ---- */

struct found_root {
    uint64_t page, index;
};

struct scanning {
    const struct bolt_salvage *salvage;
    struct state_file *file;
    struct arena *arena;
    bool wants_roots;
    struct {
        struct found_root *items;
        size_t count;
    } roots;
};

static void on_loose_row(void *context, struct bytes bucket, struct bytes key, struct bytes value)
{
    struct scanning *scanning = context;
    struct state_change change;
    (void)bucket;
    if (parse_change(key, value, &change))
        ARRAY_ADD(scanning->file->loose.items, scanning->file->loose.count, row_at(key, value));
}

static void on_root(void *context, uint64_t page)
{
    struct scanning *scanning = context;
    struct state state;
    if (!scanning->wants_roots) return;
    read_state(scanning->salvage, (struct bolt_salvage_root){.page = page},
               (struct reading){.state = &state, .arena = scanning->arena, .wants_only_meta = true});
    if (state.index > 0)
        ARRAY_ADD(scanning->roots.items, scanning->roots.count, ((struct found_root){page, state.index}));
    state_deinit(&state);
}

static int newest_root_first(const void *a, const void *b)
{
    uint64_t first = ((const struct found_root *)a)->index, second = ((const struct found_root *)b)->index;
    return (first < second) - (first > second);
}

/* Adds the best state among the root pages that the scan has found. The revision decides, because a restored file still
 * has roots with the former cluster's higher indexes. */
static void add_found_state(struct scanning *scanning)
{
    struct state_file *file = scanning->file;
    struct state best = {0};
    for (size_t i = 0; i < file->state_count; i++)
        if (file->states[i].index > 0 && file->states[i].revision > best.revision)
            best.revision = file->states[i].revision;
    if (scanning->roots.count > 0)
        qsort(scanning->roots.items, scanning->roots.count, sizeof(struct found_root), newest_root_first);
    for (size_t i = 0; i < scanning->roots.count && i < ROOTS_TRIED; i++) {
        struct state state;
        read_state(scanning->salvage, (struct bolt_salvage_root){.page = scanning->roots.items[i].page},
                   (struct reading){.state = &state, .arena = scanning->arena});
        bool is_better = state.revision > best.revision;
        state_deinit(is_better ? &best : &state);
        if (is_better) best = state;
    }
    if (best.index > 0) file->states[file->state_count++] = best;
}

static void read_other_states(const struct bolt_salvage *salvage, struct arena *arena,
                              struct state_file *file)
{
    struct scanning scanning = {.salvage = salvage, .file = file, .arena = arena};
    if (salvage->root_count == 2)
        read_state(salvage, salvage->roots[1],
                   (struct reading){.state = &file->states[file->state_count++], .arena = arena});
    scanning.wants_roots = salvage->root_count < 2 || file->states[0].index == 0;
    bolt_salvage_scan(salvage,
                      &(const struct bolt_salvage_visitor){.row = on_loose_row, .context = &scanning},
                      on_root);
    add_found_state(&scanning);
    free(scanning.roots.items);
}

/* Checks a snapshot's SHA-256. etcd keeps no checksum of rows, so nothing else can verify its snapshots. */
static void check_digest(struct fs *fs, struct state_file *file)
{
    struct state *state = &file->states[0];
    struct error *error = snapshot_file_verify(fs, file->path, false);
    if (error != NULL) file->fault = "its SHA-256 does not match its content";
    if (state->proof == STATE_UNCHECKED) {
        state->proof = error == NULL ? STATE_PROVEN : STATE_DISPROVEN;
        if (state->fault == NULL) state->fault = file->fault;
    }
    error_free(error);
}

struct error *state_file_read(struct fs *fs, const char *path, struct arena *arena, struct state_file *file)
{
    struct bolt_salvage salvage;
    struct state *current = &file->states[0];
    *file = (struct state_file){.path = path};
    TRY(fs_content_open(fs, path, true, &file->content));
    bolt_salvage_init(&salvage, file->content.bytes);
    if (salvage.root_count > 0) {
        read_state(&salvage, salvage.roots[0], (struct reading){.state = current, .arena = arena});
        current->is_current = true;
        file->state_count = 1;
        if (snapshot_file_has_digest(file->content.bytes.size)) check_digest(fs, file);
    }
    if (current->fault != NULL) file->fault = current->fault;
    if (salvage.refusal != NULL) file->fault = salvage.refusal;
    if (file->content.unreadable > 0)
        file->fault =
            arena_printf(arena, "the disk cannot read %" PRIu64 " bytes of it", file->content.unreadable);
    if (salvage.root_count == 1) file->remark = "one of its two meta pages is invalid";
    if (file->fault != NULL || file->remark != NULL) read_other_states(&salvage, arena, file);
    for (size_t i = 0; i < file->state_count; i++) file->states[i].path = path;
    return NULL;
}

void state_file_deinit(struct state_file *file)
{
    for (size_t i = 0; i < file->state_count; i++) state_deinit(&file->states[i]);
    free(file->loose.items);
    fs_content_close(&file->content);
    *file = (struct state_file){0};
}

/* ---- copying, comparing, writing ---- */

void state_copy(struct state *to, const struct state *from)
{
    *to = *from;
    to->holes = (struct state_holes){0};
    for (size_t i = 0; i < from->holes.count; i++)
        ARRAY_ADD(to->holes.items, to->holes.count, from->holes.items[i]);
    for (size_t bucket = 0; bucket < BUCKET_COUNT; bucket++) {
        const struct state_rows *rows = &from->buckets[bucket];
        to->buckets[bucket] = (struct state_rows){0};
        for (size_t i = 0; i < rows->count; i++)
            ARRAY_ADD(to->buckets[bucket].items, to->buckets[bucket].count, rows->items[i]);
    }
}

void state_deinit(struct state *state)
{
    for (size_t bucket = 0; bucket < BUCKET_COUNT; bucket++) free(state->buckets[bucket].items);
    free(state->holes.items);
    *state = (struct state){0};
}

struct state_difference state_compare(const struct state *a, const struct state *b)
{
    const struct state_rows *first = &a->buckets[BUCKET_KEY], *second = &b->buckets[BUCKET_KEY];
    struct state_difference difference = {0};
    for (size_t i = 0, k = 0; i < first->count && k < second->count;) {
        const struct state_row *one = &first->items[i], *other = &second->items[k];
        int order = memcmp(one->data, other->data, MVCC_REVISION_SIZE);
        i += order <= 0;
        k += order >= 0;
        difference.only_in_a += order < 0 && one->key_size == MVCC_REVISION_SIZE;
        difference.only_in_b += order > 0 && other->key_size == MVCC_REVISION_SIZE;
        if (order != 0) continue;
        if (one->key_size != other->key_size || one->value_size != other->value_size)
            difference.foreign++;
        else if (memcmp(one->data, other->data, (size_t)one->key_size + one->value_size) != 0)
            difference.altered++;
    }
    return difference;
}

struct error *state_close_backend(struct backend *backend, struct error *error)
{
    return error_first(error, backend_close(backend));
}

static struct error *write_rows(const struct state *state, struct backend *backend)
{
    for (enum backend_bucket bucket = 0; bucket < BUCKET_COUNT; bucket++) {
        for (size_t i = 0; i < state->buckets[bucket].count; i++) {
            const struct state_row *row = &state->buckets[bucket].items[i];
            assert(state->proof != STATE_PROVEN || i == 0 ||
                   bytes_compare(state_row_key(row - 1), state_row_key(row)) <= 0);
            backend_put(backend, bucket, state_row_key(row), state_row_value(row));
            if (backend_pending_bytes(backend) >= BATCH_BYTES) TRY(backend_commit_active(backend));
        }
    }
    backend_set_consistent(backend, state->index, state->term);
    return backend_commit_active(backend);
}

struct error *state_write(const struct state *state, struct fs *fs, const char *path,
                          const struct backend_options *options)
{
    struct backend *backend;
    TRY(fs_remove_tree(fs, path));
    TRY(backend_open(fs, path, options, &backend));
    return state_close_backend(backend, write_rows(state, backend));
}
