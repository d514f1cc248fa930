/* The input is the database or the log of a member; its first byte says which. The other file is a valid one that
 * lacks its beginning or a page, so that rows and entries have to be put together. The examination and the rescue may
 * refuse, but must not crash, and must write only a database that a member can open. */
#include "fuzz.h"

#include "base/wire.h"
#include "fs/fs_sim.h"
#include "node/replay.h"
#include "rescue/rescue.h"
#include "wal/wal.h"

enum { ENTRIES = 12, MAP_SIZE = 1 << 22, FILES = 2, PAGE = 4096, PUT_FIELD = 4 };

static const char *const paths[FILES] = {"/d/member/snap/db",
                                         "/d/member/wal/0000000000000000-0000000000000000.wal"};
static const struct backend_options opening = {.initial_map_size = MAP_SIZE, .no_sync = true};
static struct buf valid[FILES];

static struct fs_sim *new_disk(void)
{
    struct fs_sim *sim = fs_sim_new(&(struct fs_sim_options){.seed = 1, .file_size = MAP_SIZE});
    fuzz_must(fs_make_directory(fs_sim_fs(sim), "/d/member/snap"));
    fuzz_must(fs_make_directory(fs_sim_fs(sim), "/d/member/wal"));
    return sim;
}

static struct raft_entry put_entry(uint64_t index)
{
    static const uint8_t value[500] = {1};
    struct buf data = {0};
    size_t mark = wire_message_begin(&data, PUT_FIELD);
    wire_bytes_field(&data, 1, bytes_of(&"abcdefg"[index % 7], 1));
    wire_bytes_field(&data, 2, bytes_of(value, sizeof(value) - index));
    wire_message_end(&data, mark);
    struct raft_entry entry = {.term = 2, .index = index, .data = blob_from(buf_bytes(&data))};
    buf_deinit(&data);
    return entry;
}

static void make_valid_files(void)
{
    struct fs_sim *sim = new_disk();
    const struct wal_options options = {.fs = fs_sim_fs(sim),
                                        .logger = &log_discard,
                                        .segment_size = 2 * PAGE};
    const struct node_config config = member_offline_config();
    struct backend *backend;
    struct node *node;
    struct wal *wal;
    bool must_sync = false;
    fuzz_must(backend_open(options.fs, paths[0], &opening, &backend));
    fuzz_must(node_replay_new(&config, backend, &node));
    fuzz_must(wal_create(&options, "/d/member/wal", BYTES_LITERAL("\x08\x01\x10\x01"), &wal));
    for (uint64_t index = 1; index <= ENTRIES; index++) {
        struct raft_entry entry = put_entry(index);
        fuzz_must(wal_save(wal, &(const struct raft_hard_state){.term = 2, .commit = index}, &entry, 1,
                           &must_sync));
        if (index < ENTRIES) fuzz_must(node_replay_entry(node, &entry));
        if (index % 5 == 0) fuzz_must(backend_commit_active(backend));
        blob_unref(entry.data);
    }
    uint64_t size = backend_size(backend);
    node_free(node);
    fuzz_must(wal_close(wal));
    fuzz_must(backend_close(backend));
    for (size_t i = 0; i < FILES; i++) fuzz_must(fs_read_file(options.fs, paths[i], MAP_SIZE, &valid[i]));
    valid[0].size = (size_t)size;
    fs_sim_free(sim);
}

static void put_file(struct fs *fs, size_t which, struct bytes content, bool has_loss)
{
    static const uint8_t zeros[512];
    struct fs_file *file;
    fuzz_must(fs_open(fs, paths[which], FS_WRITE | FS_CREATE, &file));
    if (content.size > 0) fuzz_must(fs_file_pwrite(file, content.data, content.size, 0));
    if (has_loss) fuzz_must(fs_file_pwrite(file, zeros, sizeof(zeros), which == 0 ? 2 * PAGE : 0));
    fuzz_must(fs_file_close(file));
}

static void check_opens(struct fs *fs)
{
    const struct node_config config = member_offline_config();
    struct backend *backend;
    struct node *node;
    fuzz_must(backend_open(fs, "/rescued", &opening, &backend));
    fuzz_must(node_replay_new(&config, backend, &node));
    node_free(node);
    fuzz_must(backend_close(backend));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > MAP_SIZE / 8) return 0;
    if (valid[0].size == 0) make_valid_files();
    struct fs_sim *sim = new_disk();
    const struct rescue_options options = {.fs = fs_sim_fs(sim),
                                           .node = member_offline_config(),
                                           .map_size = MAP_SIZE};
    struct rescue_source *source;
    struct rescue_outcome outcome = {0};
    size_t which = data[0] % FILES;
    put_file(options.fs, which, bytes_of(data + 1, size - 1), false);
    put_file(options.fs, 1 - which, buf_bytes(&valid[1 - which]), true);
    struct error *error = rescue_source_open(options.fs, "/d", "", NULL, &source);
    if (error == NULL) error = rescue_build(&options, &source, 1, "/rescued", &outcome);
    if (error == NULL) check_opens(options.fs);
    FUZZ_CHECK(error != NULL || !outcome.is_exact || outcome.keys.count == 0);
    error_free(error);
    rescue_outcome_deinit(&outcome);
    rescue_source_free(source);
    fs_sim_free(sim);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= FILES) return false;
    if (valid[0].size == 0) make_valid_files();
    buf_append_byte(out, (uint8_t)number);
    buf_append_bytes(out, buf_bytes(&valid[number]));
    return true;
}
