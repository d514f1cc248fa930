/* Damages data directories whose history is known, and follows the doctor's verdict.
 *
 * A simulated member makes the history: puts, transactions, deletions, leases, users, compactions and restarts, in
 * a cluster whose log is whole, was shortened, or began with a restore. Each draw damages a copy of its files once
 * or twice. Then
 *
 *   - files that were not touched must be called intact, and nothing may be changed;
 *   - a member that is said to start or to repair itself must do so, also after a power failure in the repair,
 *     and serve a state that the cluster had;
 *   - the rescued member must serve; each key must be right or listed, and an exact result right in every field;
 *   - a key's last value must be there if a page of the database or a record of the log with it is untouched.
 *     The exception is a key whose last request had a condition that can no longer be decided, because
 *     entries, revisions or leases are lost; these are listed and counted.
 *
 * test_rescue COUNT makes so many draws, and test_rescue COUNT FIRST begins with another one.
 */
#include "api/message.h"
#include "backend/backend.h"
#include "base/array.h"
#include "base/cstring.h"
#include "bolt/bolt.h"
#include "bolt/page.h"
#include "member/repair.h"
#include "member/restore.h"
#include "rescue/rescue.h"
#include "rescue/startup_repair.h"
#include "sim/sim_member.h"
#include "wal/wal_record.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

enum {
    KEYS = 48,
    DRAWS_PER_HISTORY = 10,
    DEFAULT_DRAWS = 120,
    PAGE = 4096,
    MARK_SIZE = 12,
    MAP_SIZE = 1 << 24
};

#define DIRECTORY "/member" /* sim_member's */
#define DATABASE  DIRECTORY "/member/snap/db"
#define PEER_URL  "http://m:2380"

static uint64_t draw_number;
static struct buf story; /* of the draw, for a failure */

static void __attribute__((noreturn, format(printf, 1, 2))) fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "draw %" PRIu64 " (%s): ", draw_number, buf_string(&story));
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    _Exit(1);
}

static void must(struct error *error)
{
    if (error != NULL) fail("%s", error->text);
}

/* ---- files ---- */

struct file {
    char *path;
    struct buf content;
    bool is_missing;
};

struct files {
    struct file *items;
    size_t count;
};

static void read_folder(struct fs *fs, const char *folder, struct files *files)
{
    char **names;
    size_t count;
    must(fs_list(fs, folder, &names, &count));
    for (size_t i = 0; i < count; i++) {
        struct file file = {.path = mem_printf("%s/%s", folder, names[i])};
        if (strcmp(names[i], "wal") == 0 || strcmp(names[i], "snap") == 0) {
            read_folder(fs, file.path, files);
            free(file.path);
            continue;
        }
        must(fs_read_file(fs, file.path, MAP_SIZE, &file.content));
        ARRAY_ADD(files->items, files->count, file);
    }
    fs_names_free(names, count);
}

static void files_copy(struct files *to, const struct files *from)
{
    for (size_t i = 0; i < from->count; i++) {
        struct file file = {.path = mem_strdup(from->items[i].path)};
        buf_append_bytes(&file.content, buf_bytes(&from->items[i].content));
        ARRAY_ADD(to->items, to->count, file);
    }
}

static void files_deinit(struct files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        free(files->items[i].path);
        buf_deinit(&files->items[i].content);
    }
    free(files->items);
    *files = (struct files){0};
}

static struct file *files_find(const struct files *files, const char *path)
{
    for (size_t i = 0; i < files->count; i++)
        if (strcmp(files->items[i].path, path) == 0) return &files->items[i];
    return NULL;
}

static void write_file(struct fs *fs, const char *path, struct bytes content)
{
    struct fs_file *file;
    must(fs_open(fs, path, FS_WRITE | FS_CREATE, &file));
    if (content.size > 0) must(fs_file_pwrite(file, content.data, content.size, 0));
    must(fs_file_close(file));
}

/* ---- a member and its client ---- */

struct value {
    char mark[MARK_SIZE]; /* the beginning of the value, which no other has; "": the key does not exist */
    uint32_t hash;
    int64_t lease, created, modified, version;
};

struct moment {
    uint64_t index;
    int64_t revision;
    size_t leases;
    uint64_t auth_revision;
    struct value values[KEYS];
    size_t strangers; /* keys that nobody has written */
};

struct client {
    struct fs_sim *disk;
    struct sim_member *member;
    int64_t now;
    bool is_answered;
};

static void on_reply(void *context, struct node_request *request)
{
    ((struct client *)context)->is_answered = true;
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
}

static void client_init(struct client *client, uint64_t seed, uint64_t segment_size)
{
    const struct sim_member_options options = {.seed = seed,
                                               .name = "m",
                                               .initial_cluster = "m=" PEER_URL,
                                               .peer_urls = PEER_URL,
                                               .snapshot_count = 25,
                                               .wal_segment_size = segment_size,
                                               .backend_batch_limit = 12,
                                               .logger = &log_discard,
                                               .on_reply = on_reply,
                                               .context = client};
    *client = (struct client){
        .disk = fs_sim_new(&(const struct fs_sim_options){.seed = seed, .file_size = 1 << 27})};
    client->member = sim_member_new(&options, client->disk);
}

static void client_deinit(struct client *client)
{
    if (sim_member_is_up(client->member)) sim_member_kill(client->member);
    sim_member_free(client->member);
    fs_sim_free(client->disk);
}

static enum api_error call(struct client *client, enum node_operation operation,
                           const ProtobufCMessage *message)
{
    struct buf raw = {0};
    message_pack(&raw, message);
    struct node_request request = {.operation = operation,
                                   .message = message,
                                   .raw = buf_bytes(&raw),
                                   .internal = true};
    client->is_answered = false;
    sim_member_submit(client->member, &request);
    while (!client->is_answered) {
        int64_t next = sim_member_next(client->member);
        if (next > client->now) client->now = next;
        must(sim_member_run(client->member, client->now));
    }
    buf_deinit(&raw);
    return request.error;
}

static struct bytes key_name(size_t key)
{
    static char names[KEYS + 1][8];
    snprintf(names[key], sizeof(names[key]), "key/%02u", (unsigned)(key % 100));
    return bytes_from_string(names[key]);
}

static void observe(struct client *client, struct moment *moment)
{
    struct node_status status;
    struct mvcc_store *store = node_store(sim_member_node(client->member));
    node_status(sim_member_node(client->member), &status);
    *moment = (struct moment){.index = status.applied,
                              .revision = status.revision,
                              .leases = status.leases,
                              .auth_revision = status.auth_revision};
    moment->strangers =
        mvcc_index_count(mvcc_index(store), &(const struct mvcc_span){BYTES_LITERAL("\0"), .open = true},
                         INT64_MAX);
    for (size_t key = 0; key < KEYS; key++) {
        struct mvcc_entry entry;
        struct mvcc_key_value row;
        struct bytes encoded;
        bool found;
        must(mvcc_get(store, key_name(key), INT64_MAX, &found, &entry, &encoded));
        if (!found || !mvcc_key_value_parse(encoded, &row)) continue;
        struct value *value = &moment->values[key];
        *value = (struct value){"?",          row_checksum(row.key, row.value, false),
                                row.lease,    row.created,
                                row.modified, row.version};
        if (row.value.size >= MARK_SIZE) memcpy(value->mark, row.value.data, MARK_SIZE - 1);
        moment->strangers--;
    }
}

/* Waits until the member has applied its whole log. */
static void serve(struct client *client, struct moment *moment)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(key_name(0));
    for (int tries = 0; call(client, NODE_RANGE, &range.base) != API_OK; tries++)
        if (tries == 3) fail("the member does not serve");
    observe(client, moment);
}

/* ---- histories ---- */

enum style { WHOLE_LOG, SHORTENED_LOG, RESTORED, STYLES };

struct past {
    struct rng rng;
    enum style style;
    struct client client;
    uint64_t segment_size;
    struct {
        struct moment *items;
        size_t count;
    } moments;
    struct files files, older;
    struct buf backup;
    unsigned values;
    int64_t leases;
    int64_t former_revisions[KEYS];
    /* The last request for the key had a condition. Without the state that it met, the log does not hold the answer. */
    bool is_conditional[KEYS];
};

static const struct moment *last_moment(const struct past *past)
{
    return &past->moments.items[past->moments.count - 1];
}

static void remember(struct past *past)
{
    struct moment moment;
    observe(&past->client, &moment);
    for (size_t key = 0; key < KEYS && past->moments.count > 0; key++)
        if (moment.values[key].modified != last_moment(past)->values[key].modified)
            past->former_revisions[key] = last_moment(past)->values[key].modified;
    ARRAY_ADD(past->moments.items, past->moments.count, moment);
}

static Etcdserverpb__PutRequest draw_put(struct past *past, size_t key, struct arena *arena)
{
    static const size_t sizes[] = {20, 20, 60, 200, 200, 700, 700, 5000};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    size_t size = sizes[rng_below(&past->rng, sizeof(sizes) / sizeof(sizes[0]))];
    char *value = arena_alloc(arena, size);
    memset(value, '.', size);
    memcpy(value, arena_printf(arena, "value%06u", ++past->values), MARK_SIZE - 1);
    put.key = message_binary(key_name(key));
    put.value = message_binary(bytes_of(value, size));
    if (past->leases > 0 && rng_chance(&past->rng, 1, 6))
        put.lease = past->leases - (int64_t)rng_below(&past->rng, 2);
    past->is_conditional[key] = put.lease != 0;
    return put;
}

/* As Kubernetes does it, but with two keys, and at times with an old revision. */
static void draw_txn(struct past *past, size_t key, struct arena *arena)
{
    Etcdserverpb__PutRequest puts[] = {draw_put(past, key, arena), draw_put(past, key + 1, arena)};
    Etcdserverpb__RequestOp operations[2], *success[] = {&operations[0], &operations[1]};
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    for (size_t i = 0; i < 2; i++) {
        etcdserverpb__request_op__init(&operations[i]);
        operations[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        operations[i].request_put = &puts[i];
    }
    compare.key = puts[0].key;
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision =
        rng_chance(&past->rng, 1, 5) ? past->former_revisions[key] : last_moment(past)->values[key].modified;
    past->is_conditional[key] = past->is_conditional[key + 1] = true;
    txn.n_compare = 1;
    txn.compare = compares;
    txn.n_success = 1 + rng_below(&past->rng, 2);
    txn.success = success;
    (void)call(&past->client, NODE_TXN, &txn.base);
}

static void draw_other(struct past *past, struct arena *arena)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    Etcdserverpb__AuthRoleAddRequest role = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    uint64_t kind = rng_below(&past->rng, 8);
    if (kind < 3) {
        grant.id = ++past->leases;
        grant.ttl = 100000;
        (void)call(&past->client, NODE_LEASE_GRANT, &grant.base);
    } else if (kind < 5) {
        revoke.id = 1 + (int64_t)rng_below(&past->rng, (uint64_t)past->leases + 1);
        (void)call(&past->client, NODE_LEASE_REVOKE, &revoke.base);
    } else if (kind < 6) {
        compaction.revision = 1 + (int64_t)rng_below(&past->rng, (uint64_t)last_moment(past)->revision);
        (void)call(&past->client, NODE_COMPACT, &compaction.base);
    } else {
        role.name = arena_printf(arena, "role%u", past->values);
        (void)call(&past->client, NODE_ROLE_ADD, &role.base);
    }
}

static void draw_request(struct past *past)
{
    struct arena *arena = arena_new();
    size_t key = rng_below(&past->rng, KEYS - 2);
    uint64_t kind = rng_below(&past->rng, 100);
    if (kind < 55) {
        Etcdserverpb__PutRequest put = draw_put(past, key, arena);
        (void)call(&past->client, NODE_PUT, &put.base);
    } else if (kind < 80) {
        draw_txn(past, key, arena);
    } else if (kind < 90) {
        Etcdserverpb__DeleteRangeRequest delete = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
        delete.key = message_binary(key_name(key));
        if (kind < 83) delete.range_end = message_binary(key_name(key + 3));
        (void)call(&past->client, NODE_DELETE_RANGE, &delete.base);
    } else {
        draw_other(past, arena);
    }
    arena_free(arena);
    remember(past);
}

static void start(struct past *past)
{
    struct moment moment;
    must(sim_member_start(past->client.member, past->client.now));
    serve(&past->client, &moment);
    remember(past);
}

static struct error *append_chunk(void *context, struct bytes chunk)
{
    buf_append_bytes(context, chunk);
    return NULL;
}

static void save_backup(struct past *past)
{
    struct backend_reader reader;
    buf_clear(&past->backup);
    must(backend_read_begin(sim_member_backend(past->client.member), &reader));
    must(bolt_write_to(reader.tx, append_chunk, &past->backup));
    backend_read_end(&reader);
}

static void restore(struct past *past)
{
    struct client former;
    client_init(&former, 1, past->segment_size);
    must(sim_member_stop(past->client.member, past->client.now));
    sim_member_swap_disks(past->client.member, former.member);
    struct fs_sim *fresh = former.disk;
    former.disk = past->client.disk;
    past->client.disk = fresh;
    must(sim_member_start(former.member, 0));
    must(sim_member_restore(past->client.member, former.member));
    client_deinit(&former);
    /* Its first segment is as large as a real one. */
    struct fs_file *segment;
    must(fs_open(fs_sim_fs(fresh), DIRECTORY "/member/wal/0000000000000000-0000000000000000.wal", FS_WRITE,
                 &segment));
    must(fs_file_truncate(segment, past->segment_size));
    must(fs_file_close(segment));
    past->moments.count = 0;
    start(past);
}

static void live(struct past *past, uint64_t requests)
{
    for (uint64_t i = 0; i < requests; i++) {
        draw_request(past);
        if (!rng_chance(&past->rng, 1, 80)) continue;
        sim_member_kill(past->client.member);
        start(past);
    }
    if (past->style == SHORTENED_LOG) must(sim_member_purge(past->client.member));
}

static void past_init(struct past *past, uint64_t seed)
{
    *past = (struct past){.style = (enum style)(seed % STYLES)};
    rng_init(&past->rng, seed);
    past->segment_size = past->style == SHORTENED_LOG ? 24000 : 60000;
    client_init(&past->client, seed, past->segment_size);
    start(past);
    live(past, 20 + rng_below(&past->rng, 60));
    if (past->style == RESTORED) restore(past);
    live(past, 10 + rng_below(&past->rng, 60));
    save_backup(past);
    live(past, rng_below(&past->rng, 30));
    read_folder(fs_sim_fs(past->client.disk), DIRECTORY "/member", &past->older);
    live(past, 5 + rng_below(&past->rng, 50));
    if (rng_chance(&past->rng, 1, 2))
        must(sim_member_stop(past->client.member, past->client.now));
    else
        sim_member_kill(past->client.member);
    read_folder(fs_sim_fs(past->client.disk), DIRECTORY "/member", &past->files);
}

static void past_deinit(struct past *past)
{
    client_deinit(&past->client);
    free(past->moments.items);
    files_deinit(&past->files);
    files_deinit(&past->older);
    buf_deinit(&past->backup);
}

/* ---- damage ---- */

enum damage {
    ZEROED_PAGE,
    ZEROED_SECTOR,
    FLIPPED_BIT,
    NOISE,
    STALE_PAGE,
    CUT_FILE,
    MISSING_FILE,
    OLDER_FILE,
    DAMAGES
};

struct draw {
    struct rng rng;
    const struct past *past;
    struct files files;
    bool has_backup;
    bool is_database_touched, is_log_touched;
    bool has_lost_leases;
    bool may_hide_end; /* the log may have lost its end without a trace */
    struct client client;
};

static size_t used_size(const struct buf *content)
{
    size_t size = content->size;
    while (size > 0 && content->data[size - 1] == 0) size--;
    return size;
}

/* Half of all damage is to the database, most of the rest to the log. */
static struct file *choose_file(struct draw *draw)
{
    uint64_t kind = rng_below(&draw->rng, 10);
    if (kind < 5) return files_find(&draw->files, DATABASE);
    for (;;) {
        struct file *file = &draw->files.items[rng_below(&draw->rng, draw->files.count)];
        if (string_ends_with(file->path, kind < 9 ? ".wal" : ".snap")) return file;
    }
}

static void overwrite(struct draw *draw, struct file *file, enum damage damage, size_t offset)
{
    const struct file *older = files_find(&draw->past->older, file->path);
    size_t unit = damage == ZEROED_SECTOR || damage == NOISE ? WAL_SECTOR : PAGE;
    for (size_t at = offset / unit * unit; at < (offset / unit + 1) * unit && at < file->content.size; at++) {
        bool has_older = damage == STALE_PAGE && older != NULL && at < older->content.size;
        file->content.data[at] = has_older         ? older->content.data[at]
                                 : damage == NOISE ? (uint8_t)rng_next(&draw->rng)
                                                   : 0;
    }
}

static void damage_once(struct draw *draw)
{
    static const char *const names[] = {"a zeroed page", "a zeroed sector", "a flipped bit", "noise",
                                        "a stale page",  "a cut",           "missing",       "an older copy"};
    struct file *file = choose_file(draw);
    const struct file *older = files_find(&draw->past->older, file->path);
    enum damage damage = (enum damage)rng_below(&draw->rng, DAMAGES);
    if (used_size(&file->content) == 0) return;
    size_t offset = rng_below(&draw->rng, used_size(&file->content));
    for (int tries = 0; damage == FLIPPED_BIT && file->content.data[offset] == 0 && tries < 3; tries++)
        offset = rng_below(&draw->rng, used_size(&file->content));
    if (damage == FLIPPED_BIT) {
        file->content.data[offset] ^= (uint8_t)(1 << rng_below(&draw->rng, 8));
    } else if (damage == CUT_FILE) {
        file->content.size = rng_chance(&draw->rng, 1, 2) ? offset : offset / PAGE * PAGE;
    } else if (damage == MISSING_FILE || (damage == OLDER_FILE && older == NULL)) {
        file->is_missing = true;
    } else if (damage == OLDER_FILE) {
        buf_clear(&file->content);
        buf_append_bytes(&file->content, buf_bytes(&older->content));
    } else {
        overwrite(draw, file, damage, offset);
    }
    bool is_log = string_ends_with(file->path, ".wal");
    draw->is_database_touched |= strcmp(file->path, DATABASE) == 0;
    draw->is_log_touched |= strcmp(file->path, DATABASE) != 0;
    draw->may_hide_end |= is_log && damage != FLIPPED_BIT && damage != NOISE && damage != CUT_FILE;
    buf_printf(&story, "; %s: %s at %zu", strrchr(file->path, '/') + 1, names[damage], offset);
}

/* Makes it a database as etcd writes it. */
static void remove_checksums(struct file *database)
{
    for (uint64_t page = 0; page < 2 && (page + 1) * PAGE <= database->content.size; page++) {
        struct meta meta;
        if (meta_decode(database->content.data + page * PAGE, &meta) != NULL) continue;
        meta.sequence = 0;
        meta_encode(database->content.data + page * PAGE, page, &meta);
    }
    buf_append_string(&story, "; no checksums");
}

static void install(struct draw *draw)
{
    client_init(&draw->client, draw_number, draw->past->segment_size);
    struct fs *fs = fs_sim_fs(draw->client.disk);
    must(fs_make_directory(fs, DIRECTORY "/member/wal"));
    must(fs_make_directory(fs, DIRECTORY "/member/snap"));
    for (size_t i = 0; i < draw->files.count; i++)
        if (!draw->files.items[i].is_missing)
            write_file(fs, draw->files.items[i].path, buf_bytes(&draw->files.items[i].content));
    write_file(fs, "/backup.db", buf_bytes(&draw->past->backup));
}

/* ---- what was still held ---- */

static bool is_untouched(const struct draw *draw, const struct file *original, size_t from, size_t size)
{
    const struct file *file = files_find(&draw->files, original->path);
    return !file->is_missing && from + size <= file->content.size &&
           memcmp(file->content.data + from, original->content.data + from, size) == 0;
}

/* The size of the page, with its overflow, or of the record at this offset; 0 at the end. */
static size_t unit_at(const struct file *file, size_t offset)
{
    if (offset + PAGE_HEADER_SIZE > file->content.size) return 0;
    const uint8_t *at = file->content.data + offset;
    if (strcmp(file->path, DATABASE) == 0)
        return load64(at) == offset / PAGE && load16(at + 8) == PAGE_LEAF
                   ? (load32(at + 12) + 1) * (size_t)PAGE
                   : PAGE;
    size_t body = (size_t)(load64(at) & WAL_FRAME_SIZE_MASK);
    return body == 0 ? 0 : WAL_FRAME_HEADER + (body + 7) / 8 * 8;
}

static bool is_held(const struct draw *draw, const struct value *value)
{
    for (size_t i = 0; i < draw->past->files.count; i++) {
        const struct file *file = &draw->past->files.items[i];
        bool is_database = strcmp(file->path, DATABASE) == 0;
        if (!is_database && !string_ends_with(file->path, ".wal")) continue;
        for (size_t at = 0, size; (size = unit_at(file, at)) > 0 && at + size <= file->content.size;
             at += size)
            if ((!is_database || load64(file->content.data + at) == at / PAGE) &&
                memmem(file->content.data + at, size, value->mark, MARK_SIZE - 1) != NULL &&
                is_untouched(draw, file, at, size))
                return true;
    }
    return false;
}

/* ---- judging ---- */

static struct {
    uint64_t verdicts[RESCUE_FENCED + 1], hopeless, exact, listed, wrong_but_listed, held, undecided;
} counts;

static const struct moment *moment_at(const struct past *past, uint64_t index)
{
    size_t at = past->moments.count - 1;
    while (at > 0 && past->moments.items[at].index > index) at--;
    return &past->moments.items[at];
}

static bool have_same_value(const struct value *a, const struct value *b)
{
    return strcmp(a->mark, b->mark) == 0 && a->hash == b->hash && a->lease == b->lease;
}

static void expect_exactly(const char *who, const struct moment *found, const struct moment *true_one)
{
    for (size_t key = 0; key < KEYS; key++) {
        const struct value *a = &found->values[key], *b = &true_one->values[key];
        if (!have_same_value(a, b) || a->created != b->created || a->modified != b->modified ||
            a->version != b->version)
            fail("%s has key %zu as \"%s\" of revision %" PRId64 ", not \"%s\" of %" PRId64, who, key,
                 a->mark, a->modified, b->mark, b->modified);
    }
    if (found->strangers > 0 || found->leases != true_one->leases ||
        found->auth_revision != true_one->auth_revision)
        fail("%s has other keys, leases or roles", who);
}

static bool is_listed(const struct rescue_outcome *outcome, size_t key)
{
    for (size_t i = 0; i < outcome->keys.count; i++)
        if (bytes_equal(outcome->keys.items[i].key, key_name(key))) return true;
    return false;
}

/* A key that no file names any more can only be listed by its revision. */
static bool is_in_loss(const struct rescue_outcome *outcome, const struct value *value)
{
    for (size_t i = 0; i < outcome->losses.count; i++) {
        const struct rescue_loss *loss = &outcome->losses.items[i];
        uint64_t revision = (uint64_t)value->modified;
        if (loss->kind == RESCUE_LOST_ENTRIES ||
            (loss->first <= revision && (loss->last == 0 || revision <= loss->last)))
            return true;
    }
    return false;
}

static void expect_right_or_listed(const struct draw *draw, const struct rescue_outcome *outcome,
                                   const struct moment *found)
{
    const struct moment *then = moment_at(draw->past, outcome->index), *last = last_moment(draw->past);
    for (size_t key = 0; key < KEYS; key++) {
        const struct value *value = &found->values[key];
        if (have_same_value(value, &then->values[key]) || have_same_value(value, &last->values[key]))
            continue;
        counts.wrong_but_listed++;
        if (!is_listed(outcome, key) && (value->mark[0] != 0 || !is_in_loss(outcome, &then->values[key])))
            fail("key %zu is \"%s\", not \"%s\", and is not listed", key, value->mark,
                 then->values[key].mark);
    }
    counts.listed += outcome->keys.count;
}

static void expect_nothing_lost(const struct draw *draw, const struct moment *found, bool has_losses)
{
    const struct moment *last = last_moment(draw->past);
    for (size_t key = 0; key < KEYS; key++) {
        if (last->values[key].mark[0] == 0 || !is_held(draw, &last->values[key])) continue;
        counts.held++;
        if (have_same_value(&found->values[key], &last->values[key])) continue;
        counts.undecided++;
        if (!draw->past->is_conditional[key] || !has_losses)
            fail("key %zu is \"%s\", although \"%s\" of revision %" PRId64 " was still there", key,
                 found->values[key].mark, last->values[key].mark, last->values[key].modified);
    }
}

static void sha1(struct bytes data, uint8_t digest[20])
{
    SHA1(data.data, data.size, digest);
}

static struct rescue_options options_for(struct draw *draw, bool is_trial)
{
    return (struct rescue_options){.fs = fs_sim_fs(draw->client.disk),
                                   .node = member_offline_config(),
                                   .map_size = MAP_SIZE,
                                   .is_trial = is_trial};
}

static bool forbid_changes(void *context, enum fs_sim_operation operation, const char *path)
{
    (void)context, (void)operation;
    if (string_starts_with(path, DIRECTORY "/") || strcmp(path, "/backup.db") == 0)
        fail("%s is changed", path);
    return true;
}

struct rescuing {
    struct draw *draw;
    struct rescue_source *sources[2];
    struct rescue_outcome outcome;
    struct restore_options restore;
};

static struct error *make_database(void *context, const char *path)
{
    struct rescuing *rescuing = context;
    const struct rescue_options options = options_for(rescuing->draw, false);
    TRY(rescue_build(&options, rescuing->sources, 1 + rescuing->draw->has_backup, path, &rescuing->outcome));
    if (!rescuing->outcome.is_exact || !rescuing->outcome.is_latest)
        rescuing->restore.bump_revision = 1000000;
    return NULL;
}

static void check_rescued(struct draw *draw, const struct rescue_outcome *outcome, const struct moment *found)
{
    const struct moment *last = last_moment(draw->past);
    buf_printf(&story, "; rescued up to entry %" PRIu64 " of %" PRIu64 ", %" PRIu64 " applied",
               outcome->index, last->index, outcome->replayed);
    for (size_t i = 0; i < outcome->losses.count; i++)
        buf_printf(&story, ", loss of kind %d from %" PRIu64 " to %" PRIu64, outcome->losses.items[i].kind,
                   outcome->losses.items[i].first, outcome->losses.items[i].last);
    bool is_log_enough = draw->past->style == WHOLE_LOG && !draw->is_log_touched;
    if (is_log_enough && !(outcome->is_exact && outcome->is_latest))
        fail("the log is whole, but the result is not");
    if (outcome->is_exact && outcome->keys.count > 0) fail("an exact result lists keys");
    if (outcome->is_exact)
        expect_exactly("the rescued member", found, moment_at(draw->past, outcome->index));
    else
        expect_right_or_listed(draw, outcome, found);
    if (found->revision < last->revision && !draw->may_hide_end) fail("the revision has gone back");
    expect_nothing_lost(draw, found, outcome->losses.count > 0 || draw->has_lost_leases);
    counts.exact += outcome->is_exact;
}

static void check_rescue(struct draw *draw, const struct rescue_outcome *promised)
{
    struct fs *fs = fs_sim_fs(draw->client.disk);
    struct moment found;
    struct rescuing rescuing = {.draw = draw,
                                .restore = {.snapshot = DIRECTORY,
                                            .make_database = make_database,
                                            .context = &rescuing,
                                            .name = "m",
                                            .data_directory = "/rescued",
                                            .wal_directory = "",
                                            .initial_cluster = "m=" PEER_URL,
                                            .initial_cluster_token = "rescued",
                                            .initial_advertise_peer_urls = PEER_URL,
                                            .map_size = MAP_SIZE,
                                            .fs = fs,
                                            .logger = &log_discard,
                                            .sha1 = sha1}};
    must(rescue_source_open(fs, DIRECTORY, "", NULL, &rescuing.sources[0]));
    must(rescue_source_open(fs, "/backup.db", "", NULL, &rescuing.sources[1]));
    must(member_restore(&rescuing.restore));
    rescue_source_free(rescuing.sources[0]);
    rescue_source_free(rescuing.sources[1]);
    const struct rescue_outcome *outcome = &rescuing.outcome;
    if (!draw->has_backup &&
        (outcome->revision != promised->revision || outcome->key_count != promised->key_count ||
         outcome->is_exact != promised->is_exact || outcome->keys.count != promised->keys.count))
        fail("the rescue differs from its trial");
    fs_sim_set_hook(draw->client.disk, NULL, NULL);
    must(fs_remove_tree(fs, DIRECTORY));
    must(fs_rename(fs, "/rescued", DIRECTORY));
    struct fs_file *segment; /* reading 64 MB of zeros takes long */
    must(fs_open(fs, DIRECTORY "/member/wal/0000000000000000-0000000000000000.wal", FS_WRITE, &segment));
    must(fs_file_truncate(segment, draw->past->segment_size));
    must(fs_file_close(segment));
    must(sim_member_start(draw->client.member, 0));
    serve(&draw->client, &found);
    check_rescued(draw, outcome, &found);
    rescue_outcome_deinit(&rescuing.outcome);
}

/* Does what the server does. Returns whether the member runs. */
static bool start_or_repair(struct draw *draw, bool may_lose_power)
{
    const struct member_options member = {.data_directory = DIRECTORY,
                                          .wal_directory = "",
                                          .fs = fs_sim_fs(draw->client.disk),
                                          .logger = &log_discard};
    const struct node_config node = member_offline_config();
    bool is_repaired = false;
    struct error *error = sim_member_start(draw->client.member, 0);
    if (error == NULL) return true;
    if (!member_is_damage(error)) fail("the refusal would not name the doctor: %s", error->text);
    error_free(error);
    if (may_lose_power) {
        fs_sim_crash(draw->client.disk, FS_SIM_KEEP_ALL);
        fs_sim_cut_power_after(draw->client.disk, rng_below(&draw->rng, 24));
    }
    error_free(rescue_repair(&member, &node, MAP_SIZE, &is_repaired));
    if (may_lose_power) {
        fs_sim_crash(draw->client.disk, FS_SIM_RANDOM);
        return start_or_repair(draw, false);
    }
    if (is_repaired) must(sim_member_start(draw->client.member, 0));
    return is_repaired;
}

static void check_start(struct draw *draw, enum rescue_verdict verdict, const struct rescue_outcome *promised)
{
    struct moment found;
    bool runs = start_or_repair(draw, rng_chance(&draw->rng, 1, 2));
    if (verdict == RESCUE_NEEDED) return; /* damage that a start does not notice is still damage */
    if (!runs) fail("the member does not start");
    serve(&draw->client, &found);
    if (!draw->may_hide_end && promised->is_latest)
        expect_exactly("the member", &found, last_moment(draw->past));
    for (size_t i = draw->past->moments.count; i > 0; i--) {
        const struct moment *moment = &draw->past->moments.items[i - 1];
        if (moment->revision != found.revision || moment->leases != found.leases ||
            moment->auth_revision != found.auth_revision)
            continue;
        expect_exactly("the member", &found, moment);
        return;
    }
    fail("the member serves a state that the cluster never had");
}

static void check_parts(const struct draw *draw, const struct rescue_source *source,
                        enum rescue_verdict verdict)
{
    for (size_t i = 0; i < source->parts.count; i++) {
        const struct rescue_part *part = &source->parts.items[i];
        bool is_touched = part->kind == RESCUE_DATABASE ? draw->is_database_touched : draw->is_log_touched;
        if (part->condition != RESCUE_INTACT && !is_touched)
            fail("%s is called damaged: %s", part->path, part->detail);
        if (part->kind == RESCUE_DATABASE && !is_touched &&
            part->revision != moment_at(draw->past, part->index)->revision)
            fail("the database does not reach revision %" PRId64, part->revision);
    }
    bool is_log_enough = draw->past->style == WHOLE_LOG && !draw->is_log_touched;
    if (verdict == RESCUE_NEEDED && is_log_enough && !source->hides_damage && !source->has_usable_database &&
        !source->has_old_database)
        fail("the member could repair itself");
}

static void check_draw(struct draw *draw)
{
    struct rescue_source *source;
    struct rescue_outcome promised;
    install(draw);
    const struct rescue_options options = options_for(draw, true);
    fs_sim_set_hook(draw->client.disk, forbid_changes, NULL);
    struct error *error = rescue_source_open(options.fs, DIRECTORY, "", NULL, &source);
    promised = (struct rescue_outcome){0};
    if (error == NULL) error = rescue_build(&options, &source, 1, "/trial", &promised);
    if (error_is(error, ERROR_NOT_FOUND)) {
        counts.hopeless++;
        error_free(error);
        expect_nothing_lost(draw, &(const struct moment){0}, true);
    } else {
        must(error);
        enum rescue_verdict verdict = rescue_judge(source, &promised);
        counts.verdicts[verdict]++;
        draw->has_lost_leases =
            source->database != NULL && source->database->states[0].is_incomplete[BUCKET_LEASE];
        check_parts(draw, source, verdict);
        check_rescue(draw, &promised);
        rescue_source_free(source);
        source = NULL;
        client_deinit(&draw->client);
        install(draw);
        check_start(draw, verdict, &promised);
    }
    rescue_source_free(source);
    rescue_outcome_deinit(&promised);
    client_deinit(&draw->client);
}

static void make_draw(const struct past *past)
{
    static const char *const styles[] = {"a whole log", "a shortened log", "restored"};
    struct draw draw = {.past = past};
    rng_init(&draw.rng, ~draw_number);
    files_copy(&draw.files, &past->files);
    draw.has_backup = rng_chance(&draw.rng, 1, 4);
    buf_printf(&story, "%s%s", styles[past->style], draw.has_backup ? " and a backup" : "");
    damage_once(&draw);
    if (rng_chance(&draw.rng, 2, 5)) damage_once(&draw);
    /* Without a checksum, only a whole log can show every kind of damage. */
    bool can_be_shown = !draw.is_database_touched || (past->style == WHOLE_LOG && !draw.is_log_touched);
    if (can_be_shown && rng_chance(&draw.rng, 1, 4)) remove_checksums(files_find(&draw.files, DATABASE));
    check_draw(&draw);
    files_deinit(&draw.files);
}

/* The disk fails to read the file as a whole, and then both meta pages. */
static void check_unreadable_blocks(const struct past *past)
{
    struct draw draw = {.past = past, .files = past->files};
    struct rescue_source *source;
    struct rescue_outcome outcome;
    install(&draw);
    const struct rescue_options options = options_for(&draw, true);
    fs_sim_add_fault(draw.client.disk,
                     &(const struct fs_sim_fault){FS_SIM_READ, DATABASE, .times = 3, .system = EIO});
    must(rescue_source_open(options.fs, DIRECTORY, "", NULL, &source));
    must(rescue_build(&options, &source, 1, "/trial", &outcome));
    if (strstr(source->parts.items[0].detail, "cannot read 8192 bytes") == NULL)
        fail("%s", source->parts.items[0].detail);
    if (!outcome.is_exact || outcome.revision != last_moment(past)->revision)
        fail("unreadable blocks cost keys");
    rescue_outcome_deinit(&outcome);
    rescue_source_free(source);
    client_deinit(&draw.client);
}

int main(int count, char **arguments)
{
    uint64_t draws = count > 1 ? strtoull(arguments[1], NULL, 10) : DEFAULT_DRAWS;
    uint64_t first = count > 2 ? strtoull(arguments[2], NULL, 10) : 0;
    struct past past;
    for (draw_number = first; draw_number < first + draws; draw_number++) {
        buf_clear(&story);
        if (draw_number == first || draw_number % DRAWS_PER_HISTORY == 0)
            past_init(&past, draw_number / DRAWS_PER_HISTORY);
        if (draw_number == 0) check_unreadable_blocks(&past);
        make_draw(&past);
        if (draw_number + 1 == first + draws || (draw_number + 1) % DRAWS_PER_HISTORY == 0)
            past_deinit(&past);
    }
    printf("%" PRIu64 " draws: %" PRIu64 " members start, %" PRIu64 " repair themselves, %" PRIu64
           " need a rescue, %" PRIu64 " have nothing left; %" PRIu64
           " rescues are exact, the others list %" PRIu64 " keys, and %" PRIu64
           " keys are wrong or missing\n",
           draws, counts.verdicts[RESCUE_USABLE], counts.verdicts[RESCUE_REPAIRABLE],
           counts.verdicts[RESCUE_NEEDED], counts.hopeless, counts.exact, counts.listed,
           counts.wrong_but_listed);
    printf("of %" PRIu64 " values that were still in a file, %" PRIu64
           " were not taken: a condition came out otherwise\n",
           counts.held, counts.undecided);
    if (draws >= DEFAULT_DRAWS && counts.undecided * 100 > counts.held)
        fail("too many conditions came out otherwise");
    buf_deinit(&story);
    return 0;
}
