#include "rescue/edit.h"

#include "api/message.h"
#include "archive/write/member_archive.h"
#include "auth/store.h"
#include "base/error_combine.h"
#include "base/id.h"
#include "base/text.h"
#include "node/replay.h"
#include "raft/codec.h"
#include "raft/memory_storage.h"
#include "rescue/password_resets.h"
#include "wal/snap.h"

#include <stdlib.h>

#include "raft_internal.pb-c.h"

#define ROOT BYTES_LITERAL("root")

/* Whether the entry adds a learner to a cluster that has one already. Its outcome then depends on
 * --max-learners. */
static bool adds_further_learner(const struct cluster *cluster, const struct raft_entry *entry)
{
    struct raft_conf_change change = {0};
    if (entry->type == RAFT_ENTRY_NORMAL || cluster_voter_count(cluster) == cluster_member_count(cluster))
        return false;
    /* Ignore a decoding error here, because the replay reports it. */
    error_free(raft_decode_conf_change(&change, blob_bytes(entry->data)));
    return change.type == RAFT_CONF_CHANGE_ADD_LEARNER_NODE;
}

/* Whether the entry is committed. If this member is the only voter, its whole log counts as committed. */
static bool is_committed(const struct edit *edit, const struct cluster *cluster,
                         const struct raft_entry *entry)
{
    const struct cluster_member *own = cluster_member(cluster, edit->member.id);
    return entry->index <= edit->hard_state.commit ||
           (own != NULL && !own->is_learner && cluster_voter_count(cluster) == 1);
}

static struct error *apply_entries(struct edit *edit, struct node *node)
{
    const struct raft_entries *entries = &edit->member.recovery.log->entries;
    for (size_t i = 0; i < entries->count; i++) {
        const struct raft_entry *entry = &entries->items[i];
        if (entry->index <= backend_consistent_index(edit->member.backend)) {
            if (entry->index == backend_consistent_index(edit->member.backend)) /* etcd 3.4 stores no term */
                backend_set_consistent(edit->member.backend, entry->index, entry->term);
            continue;
        }
        if (!is_committed(edit, node_cluster(node), entry) || adds_further_learner(node_cluster(node), entry))
            break;
        TRY(node_replay_entry(node, entry));
        if (entry->index > edit->hard_state.commit) edit->hard_state.commit = entry->index;
    }
    return NULL;
}

static struct error *catch_up(struct edit *edit, const struct node_config *config)
{
    struct node *node;
    edit->hard_state = edit->member.recovery.log->hard_state;
    TRY(node_replay_new(config, edit->member.backend, &node));
    struct error *error = apply_entries(edit, node);
    if (error == NULL) edit->cluster = cluster_copy(node_cluster(node));
    node_free(node);
    return error;
}

struct error *edit_open(struct edit *edit, const struct member_options *options,
                        const struct node_config *node)
{
    struct datadir directory;
    bool has_log = false;
    *edit = (struct edit){0};
    datadir_init(&directory, options->data_directory, options->wal_directory);
    struct error *error = wal_exists(options->fs, directory.wal, &has_log);
    if (error == NULL && !has_log)
        error =
            error_new(ERROR_INVALID,
                      "there is no log in %s: is %s a data directory, and does its member use a --wal-dir?",
                      directory.wal, directory.root);
    datadir_deinit(&directory);
    if (error != NULL) return error;
    TRY(member_open(options, &edit->member));
    error = catch_up(edit, node);
    return error == NULL ? NULL : edit_close(edit, error);
}

static struct error *save(struct edit *edit)
{
    edit->member.unsaved.hard_state = edit->hard_state;
    return member_begin(&edit->member);
}

struct error *edit_close(struct edit *edit, struct error *error)
{
    if (error == NULL) error = save(edit);
    cluster_free(edit->cluster);
    return error_first(error, member_close(&edit->member));
}

/* ---- authentication ---- */

/* The change bypasses both the log and the archive. So this records it in a file of its own, and makes the
 * archive begin a new series. */
struct error *edit_root_password(struct edit *edit, struct bytes hash)
{
    struct fs *fs = edit->member.wal_options.fs;
    TRY(password_resets_add(fs, edit->member.directory.member, edit->member.backend, hash));
    char *series_file_path = mem_printf("%s/" MEMBER_ARCHIVE_SERIES_FILE, edit->member.directory.member);
    struct error *error = fs_remove_tree(fs, series_file_path);
    free(series_file_path);
    return error != NULL ? error : fs_sync_directory(fs, edit->member.directory.member);
}

/* Appends an AuthDisable entry to the log. Changing the database's rows would not be enough: a later replay
 * of the log must also turn authentication off, to accept the writes that follow. */
static struct error *log_disabling(struct edit *edit, uint64_t auth_revision)
{
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    Etcdserverpb__AuthDisableRequest disable = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest request = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    struct buf data = {0};
    uint64_t last = raft_memory_storage_last_index(edit->member.recovery.log);
    if (backend_consistent_index(edit->member.backend) < last)
        return error_new(ERROR_INVALID,
                         "a membership change is in progress: start and stop the member first");
    header.username = (char *)(uintptr_t)ROOT.data;
    header.auth_revision = auth_revision;
    request.header = &header;
    request.auth_disable = &disable;
    message_pack(&data, &request.base);
    edit->hard_state.commit = last + 1;
    raft_entries_append_owned(&edit->member.unsaved.entries,
                              (struct raft_entry){.term = edit->hard_state.term,
                                                  .index = last + 1,
                                                  .data = blob_from(buf_bytes(&data))});
    buf_deinit(&data);
    return NULL;
}

struct error *edit_disable_auth(struct edit *edit, bool *was_enabled)
{
    struct auth_store *auth;
    size_t members = cluster_member_count(edit->cluster);
    TRY(auth_store_open(edit->member.backend, &log_discard, &auth));
    const struct auth_identity root = {.user = ROOT, .revision = auth_revision(auth)};
    bool has_root = auth_check_admin(auth, &root) == API_OK;
    *was_enabled = auth_is_enabled(auth);
    auth_store_close(auth);
    if (!*was_enabled) return NULL;
    if (!has_root)
        return error_new(ERROR_INVALID, "the root user is missing: run `etcdutl auth reset-password` first");
    if (members <= 1) return log_disabling(edit, root.revision);
    return error_new(
        ERROR_INVALID,
        "cannot disable authentication offline in a cluster of %zu members: this member would accept "
        "writes that the others reject. Run `etcdutl auth reset-password` here, start this member, and "
        "run `etcdctl --user root auth disable` against it",
        members);
}

/* ---- addresses ---- */

static struct error *find_member(const struct cluster *cluster, const char *name, uint64_t *id)
{
    struct buf names = {0};
    size_t matches = 0;
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_member *member = cluster_member_at(cluster, i);
        buf_printf(&names, "%s%llx ", i > 0 ? ", " : "", (unsigned long long)member->id);
        text_go_quote(&names, bytes_from_string(member->name));
        if (strcmp(member->name, name) != 0) continue;
        *id = member->id;
        matches++;
    }
    bool is_id = matches == 0 && id_parse_member(name, id, NULL) && cluster_member(cluster, *id) != NULL;
    struct error *error = matches == 1 || is_id
                              ? NULL
                              : error_new(ERROR_INVALID, "%s member is called %s; the members are %s",
                                          matches == 0 ? "no" : "more than one", name, buf_string(&names));
    buf_deinit(&names);
    return error;
}

/* Checks that no two members share a peer URL. It runs after all updates, so that members can swap
 * addresses. */
static struct error *check_distinct(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_urls *urls = &cluster_member_at(cluster, i)->peer_urls;
        for (size_t k = 0; k < i; k++)
            for (size_t u = 0; u < urls->count; u++)
                if (cluster_urls_contain(&cluster_member_at(cluster, k)->peer_urls, urls->items[u]))
                    return error_new(ERROR_INVALID, "two members would have the same URL %s", urls->items[u]);
    }
    return NULL;
}

/* Saves a raft snapshot with the new addresses, because a starting member takes them from its snapshot and
 * log (member/membership.h). */
static struct error *save_snapshot(struct edit *edit)
{
    struct member *member = &edit->member;
    const struct snap_options options = {.fs = member->wal_options.fs, .logger = member->wal_options.logger};
    const struct raft_memory_storage *log = member->recovery.log;
    struct raft_snapshot snapshot = {.index = backend_consistent_index(member->backend)};
    struct buf data = {0};
    snapshot.term = snapshot.index == log->compacted_index ? log->compacted_term
                                                           : backend_consistent_term(member->backend);
    cluster_conf_state(edit->cluster, &snapshot.conf_state);
    cluster_v2_snapshot_write(&data, edit->cluster);
    snapshot.data = blob_from(buf_bytes(&data));
    buf_deinit(&data);
    struct error *error = snap_save(&options, member->directory.snap, &snapshot);
    if (error == NULL)
        error = wal_save_snapshot(member->wal, snapshot.index, snapshot.term, &snapshot.conf_state);
    if (error == NULL) error = wal_sync(member->wal);
    raft_snapshot_deinit(&snapshot);
    return error;
}

struct error *edit_peer_urls(struct edit *edit, const struct cluster_initial *moved)
{
    for (size_t i = 0; i < moved->count; i++) {
        struct cluster_change change = {.kind = CLUSTER_UPDATE};
        TRY(find_member(edit->cluster, moved->items[i].name, &change.member.id));
        change.member.name = mem_strdup("");
        cluster_urls_copy(&change.member.peer_urls, &moved->items[i].peer_urls);
        cluster_apply_change(edit->cluster, NULL, &change);
        cluster_change_deinit(&change);
    }
    TRY(check_distinct(edit->cluster));
    TRY(save(edit));
    TRY(save_snapshot(edit));
    return cluster_store(edit->cluster, edit->member.backend);
}
