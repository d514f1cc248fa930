/* Reads the members from a data directory's snapshot and write-ahead log. The database is not needed, and may
 * be damaged. Peer URLs come only from membership changes, so a client cannot inject an address by writing
 * a value. */
#include "tools/host/host_internal.h"

#include "cluster/cluster.h"
#include "raft/codec.h"
#include "wal/snap.h"
#include "wal/wal_record.h"

#include <unistd.h>

enum { SEGMENTS_MAX = 2 }; /* only this many of the newest WAL segments are read, as each takes 0.1 s */

struct replay {
    const struct host_member *member;
    struct arena *arena;
    struct cluster *cluster;
    uint64_t index; /* the last entry applied to `cluster` */
    bool has_gap;
};

static bool read_snapshot(struct replay *replay, const char *path)
{
    struct raft_snapshot snapshot = {0};
    struct bytes content = host_read_opened(replay->arena, host_member_open(replay->member, path));
    bool has_members = false;
    bool is_read = content.data != NULL && call_succeeds(snap_decode(&snapshot, content)) &&
                   call_succeeds(cluster_snapshot_read(replay->cluster, &snapshot, &has_members)) &&
                   has_members;

    if (is_read) replay->index = snapshot.index;
    raft_snapshot_deinit(&snapshot);
    return is_read;
}

static void apply_entry(struct replay *replay, const struct raft_entry *entry)
{
    replay->has_gap |= entry->index > replay->index + 1;
    replay->index = entry->index;
    if (entry->data == NULL) return;
    /* A member publishes its name in a normal entry, which shows that it has started. */
    if (entry->type == RAFT_ENTRY_NORMAL && cluster_replays_entry(entry))
        error_free(cluster_replay_entry(&(struct cluster_replay){.cluster = replay->cluster,
                                                                 .rows = replay->cluster,
                                                                 .logger = &log_discard},
                                        entry));
    if (entry->type != RAFT_ENTRY_CONF_CHANGE) return;

    struct raft_conf_change encoded = {0};
    struct cluster_change change = {0};
    if (call_succeeds(raft_decode_conf_change(&encoded, blob_bytes(entry->data))) &&
        call_succeeds(cluster_change_parse(&encoded, &change)) &&
        cluster_check_change(replay->cluster, &change) == API_OK)
        cluster_apply_change(replay->cluster, NULL, &change);
    cluster_change_deinit(&change);
}

/* Applies the entries after index `after`. Returns whether the segment was read to its end. */
static bool read_segment(struct replay *replay, const char *path, uint64_t after)
{
    struct wal_source source = {.path = path};
    int opened = host_member_open(replay->member, path);
    if (opened < 0) return false;
    bool is_open = call_succeeds(
        fs_open(fs_real(), arena_printf(replay->arena, "/proc/self/fd/%d", opened), FS_READ, &source.file));
    close(opened);
    if (!is_open) return false;

    struct wal_decoder decoder = {.sources = &source, .count = 1};
    struct wal_record record;
    bool is_over = false, has_size = call_succeeds(fs_file_size(source.file, &source.size));
    while (has_size && call_succeeds(wal_decoder_next(&decoder, &record, &is_over)) && !is_over) {
        struct raft_entry entry = {0};
        if (record.type != WAL_ENTRY || !call_succeeds(raft_decode_entry(&entry, record.data))) continue;
        if (entry.index > after) apply_entry(replay, &entry);
        blob_unref(entry.data);
    }

    wal_decoder_deinit(&decoder);
    error_free(fs_file_close(source.file));
    return is_over;
}

/* With two voters, each has every committed entry, so one log proves that the other has never started. With more, this
 * member may only have missed the start. */
static const char *find_unstarted_url(const struct cluster *cluster, struct arena *arena)
{
    if (cluster_voter_count(cluster) != 2) return NULL;
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_member *member = cluster_member_at(cluster, i);
        if (!member->is_learner && !cluster_member_has_started(member) && member->peer_urls.count > 0)
            return arena_strdup(arena, member->peer_urls.items[0]);
    }
    return NULL;
}

struct host_stored_peers host_read_stored_peers(const struct host *host, const struct host_member *member,
                                                struct arena *arena)
{
    const char *data = host_plain_path(host, member->settings[HOST_DATA_DIR]),
               *log = host_plain_path(host, member->settings[HOST_WAL_DIR]);
    struct host_stored_peers peers = {0};
    if (data[0] == 0) return peers;
    if (log[0] == 0) log = arena_printf(arena, "%s/member/wal", data);

    const struct words snapshots = host_glob(host, arena, arena_printf(arena, "%s/member/snap/*.snap", data)),
                       segments = host_glob(host, arena, arena_printf(arena, "%s/*.wal", log));
    struct replay replay = {.member = member,
                            .arena = arena,
                            .cluster =
                                cluster_new(&(struct cluster_options){.max_learners = CLUSTER_MEMBERS_MAX})};
    for (size_t i = snapshots.count; i-- > 0;)
        if (read_snapshot(&replay, word_string(&snapshots, i))) break;

    uint64_t after = replay.index;
    for (size_t i = segments.count > SEGMENTS_MAX ? segments.count - SEGMENTS_MAX : 0; i < segments.count;
         i++)
        if (!read_segment(&replay, word_string(&segments, i), after)) replay.has_gap = true;

    for (size_t i = 0; i < cluster_member_count(replay.cluster); i++) {
        const struct cluster_urls *urls = &cluster_member_at(replay.cluster, i)->peer_urls;
        if (urls->count > 0) words_add(&peers.urls, arena, bytes_from_string(urls->items[0]));
    }
    peers.is_complete = segments.count > 0 && !replay.has_gap;
    if (peers.is_complete) peers.unstarted_url = find_unstarted_url(replay.cluster, arena);
    cluster_free(replay.cluster);
    return peers;
}
