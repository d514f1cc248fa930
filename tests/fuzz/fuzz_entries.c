/* Committed log entries, as a leader or a disk may hand them to a member, so no service has checked them. The input is a list of
 * entries: a byte that selects the kind, a byte for the size, and the message.
 *
 * An entry may be refused, which stops a member. But nothing may crash, and what is applied leaves a database that opens. */
#include "backend/backend.h"
#include "base/wire.h"
#include "fs/fs_sim.h"
#include "member/offline.h"
#include "mvcc/store.h"
#include "node/replay.h"
#include "tests/fuzz/fuzz.h"

static const uint32_t fields[] = {
#define ENTRY(id, field, ...) field,
#include "node/entries.def"
#undef ENTRY
};

enum kind {
#define ENTRY(id, ...) KIND_##id,
#include "node/entries.def"
#undef ENTRY
    KIND_WHOLE, /* the message is the entry itself */
    KIND_CONF_CHANGE,
    KIND_JOINT_CONF_CHANGE,
    KINDS,
};

enum { MAP_SIZE = 1 << 22, ENTRIES_MAX = 40, COMPACTION_ROWS = 100 };

static struct raft_entry entry_of(uint64_t index, enum kind kind, struct bytes message)
{
    struct buf data = {0};
    if (kind < KIND_WHOLE) wire_bytes_field(&data, fields[kind], message);
    struct raft_entry entry = {.term = 2,
                               .index = index,
                               .data = blob_from(kind < KIND_WHOLE ? buf_bytes(&data) : message)};
    if (kind > KIND_WHOLE)
        entry.type = kind == KIND_CONF_CHANGE ? RAFT_ENTRY_CONF_CHANGE : RAFT_ENTRY_CONF_CHANGE_V2;
    buf_deinit(&data);
    return entry;
}

/* Returns false if an entry was refused. */
static bool apply_all(struct node *node, struct bytes input)
{
    struct error *error = NULL;
    int64_t finished = 0;
    for (size_t at = 0, index = 1; at + 2 <= input.size && index <= ENTRIES_MAX && error == NULL; index++) {
        size_t size = input.data[at + 1] < input.size - at - 2 ? input.data[at + 1] : input.size - at - 2;
        struct raft_entry entry =
            entry_of(index, input.data[at] % KINDS, bytes_of(input.data + at + 2, size));
        error = node_replay_entry(node, &entry);
        blob_unref(entry.data);
        at += 2 + size;
    }
    while (error == NULL && mvcc_compact_pending(node_store(node)))
        fuzz_must(mvcc_compact_step(node_store(node), COMPACTION_ROWS, &finished));
    bool is_applied = error == NULL;
    error_free(error);
    return is_applied;
}

static void copy_password(struct bytes password, const uint8_t salt[16], struct buf *hash)
{
    (void)salt;
    buf_append_bytes(hash, password);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = MAP_SIZE});
    struct node_config config = member_offline_config();
    config.pass_over_v2_keys = size % 2 == 0;
    config.hash_password = copy_password;
    int64_t revision = 0;
    /* The second time, it is a start that finds the entries in its log. */
    bool is_applied = true;
    for (int round = 0; round < 2 && is_applied; round++) {
        struct backend *backend;
        struct node *node;
        fuzz_must(backend_open(fs_sim_fs(sim), "/db",
                               &(struct backend_options){.initial_map_size = MAP_SIZE, .no_sync = true},
                               &backend));
        fuzz_must(node_replay_new(&config, backend, &node));
        is_applied = apply_all(node, bytes_of(data, size));
        FUZZ_CHECK(round == 0 || (is_applied && mvcc_revision(node_store(node)) == revision));
        revision = mvcc_revision(node_store(node));
        if (is_applied) fuzz_must(backend_commit_active(backend));
        node_free(node);
        fuzz_must(backend_close(backend));
    }
    fs_sim_free(sim);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    const struct {
        size_t seed;
        enum kind kind;
        struct bytes message;
    } entries[] = {
        {0, KIND_LEASE_GRANT, BYTES_LITERAL("\10\2\20\7")},
        {0, KIND_PUT, BYTES_LITERAL("\n\1a\22\1v\30\7")},
        {0, KIND_TXN, BYTES_LITERAL("\n\3\32\1a\22\7\22\5\n\1b\22\0")},
        {0, KIND_LEASE_CHECKPOINT, BYTES_LITERAL("\n\4\10\7\20\1")},
        {0, KIND_LEASE_REVOKE, BYTES_LITERAL("\10\7")},
        {0, KIND_DELETE_RANGE, BYTES_LITERAL("\n\1a\22\1z")},
        {0, KIND_COMPACTION, BYTES_LITERAL("\10\3")},
        {0, KIND_ALARM, BYTES_LITERAL("\10\1\20\1\30\1")},
        {1, KIND_AUTH_USER_ADD, BYTES_LITERAL("\n\4root\42\4cHc=")},
        {1, KIND_AUTH_USER_CHANGE_PASSWORD, BYTES_LITERAL("\n\4root\22\2pw")},
        {1, KIND_AUTH_USER_GRANT_ROLE, BYTES_LITERAL("\n\4root\22\4root")},
        {1, KIND_AUTH_ROLE_ADD, BYTES_LITERAL("\n\1r")},
        {1, KIND_AUTH_ROLE_GRANT_PERMISSION, BYTES_LITERAL("\n\1r\22\5\10\2\22\1a")},
        {1, KIND_AUTH_ENABLE, BYTES_EMPTY},
        {1, KIND_WHOLE, BYTES_LITERAL("\42\3\n\1a\242\6\12\10\1\22\4root\30\7")}, /* a put of root */
        {2, KIND_CONF_CHANGE, BYTES_LITERAL("\30\1\42\42{\"id\":1,\"peerURLs\":[\"http://a:1\"]}")},
        {2, KIND_CLUSTER_MEMBER_ATTR_SET, BYTES_LITERAL("\10\1\22\3\n\1a")},
        {2, KIND_CLUSTER_VERSION_SET, BYTES_LITERAL("\n\0053.6.0")},
        {2, KIND_DOWNGRADE_INFO_SET, BYTES_LITERAL("\10\1\22\0053.5.0")},
        {2, KIND_WHOLE, BYTES_LITERAL("\22\3PUT\32\12/0/version\42\0053.5.0")},
        {2, KIND_CONF_CHANGE, BYTES_LITERAL("\20\1\30\1")},
    };
    size_t before = out->size;
    for (size_t i = 0; i < sizeof(entries) / sizeof(entries[0]); i++) {
        if (entries[i].seed != number) continue;
        buf_append_byte(out, (uint8_t)entries[i].kind);
        buf_append_byte(out, (uint8_t)entries[i].message.size);
        buf_append_bytes(out, entries[i].message);
    }
    return out->size > before;
}
