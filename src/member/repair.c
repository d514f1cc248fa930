#include "member/repair.h"

#include "backend/backend.h"
#include "base/memory.h"
#include "member/divergence.h"
#include "member/marker_files.h"
#include "member/offline.h"
#include "mvcc/store.h"
#include "node/replay.h"
#include "wal/snap.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

/* ---- starting with a damaged database ---- */

bool member_is_damage(const struct error *error)
{
    if (error_is(error, ERROR_IO)) return error->system == EIO;
    return error_is(error, ERROR_CORRUPT) || error_is(error, ERROR_TORN) || error_is(error, ERROR_NOT_FOUND);
}

struct error *member_load_damaged(const struct member_options *options, struct member *member,
                                  struct error *error, member_load *load, void *context)
{
    error_free(member_close(member)); /* nothing was written, so an error does not matter */
    if (!member_is_damage(error) || member->fault != MEMBER_FAULT_DATABASE) return error;

    struct member_options without = *options;
    without.database_damage = error->text;
    struct error *failure = load(context, &without);
    if (failure == NULL) {
        error_free(error);
        return NULL;
    }

    error_free(member_close(member));
    if (!member_is_damage(failure)) {
        member->fault = MEMBER_FAULT_OTHER; /* such as a fence, or a full disk */
        error = error_wrap(error, "%s", failure->text);
    }
    error_free(failure);
    return error;
}

/* ---- replacing the database of a running member ---- */

struct error *member_install(const struct member *member, uint64_t index, struct mvcc_stored_keys **keys)
{
    *keys = NULL;
    TRY(marker_set(member, NODE_MARK_AGREED,
                   /* Clear the marker here, because a crash may come before the node's log write that would
                    * clear it. */
                   false));
    char *path = snap_database_path(member->directory.snap, index);
    bool has_diverged = backend_is_preserved(member->backend);
    struct error *error = mvcc_stored_keys_install(member->backend, path, index, keys);
    if (error == NULL && has_diverged)
        /* On an error, the former database is still reported, only without the list of keys. */
        error_free(divergence_list_keys(member));
    if (error_is(error, ERROR_CORRUPT)) error_free(fs_remove(member->wal_options.fs, path));
    free(path);
    return error;
}

/* Closes the database that is being rebuilt, and returns its path as a new string. If the file is left
 * behind, the member's next start removes it. */
static char *close_rebuild(struct member_rebuild *rebuild, const struct member *member)
{
    node_free(rebuild->node);
    /* an error does not matter: each commit has synced the file */
    if (rebuild->backend != NULL) error_free(backend_close(rebuild->backend));
    *rebuild = (struct member_rebuild){0};
    return mem_printf("%s.tmp.rebuild", member->directory.database);
}

void member_rebuild_abandon(struct member_rebuild *rebuild, const struct member *member)
{
    if (rebuild->backend == NULL) return;
    char *path = close_rebuild(rebuild, member);
    error_free(fs_remove(member->wal_options.fs, path));
    free(path);
}

static struct error *begin_rebuild(struct member_rebuild *rebuild, const struct member *member,
                                   const struct node_config *config)
{
    struct fs *fs = member->wal_options.fs;
    const struct node_config replay = member_replay_config(config);
    char *path = close_rebuild(rebuild, member);
    struct error *error = fs_remove_tree(fs, path);
    if (error == NULL) error = backend_open(fs, path, &(const struct backend_options){0}, &rebuild->backend);
    free(path);
    return error != NULL ? error : node_replay_new(&replay, rebuild->backend, &rebuild->node);
}

static struct error *apply(struct member_rebuild *rebuild, const struct raft_entry *entry,
                           const struct node_limits *limits)
{
    struct mvcc_store *store = node_store(rebuild->node);
    int64_t finished;
    TRY(node_replay_entry(rebuild->node, entry));
    while (mvcc_compact_pending(store))
        TRY(mvcc_compact_step(store, (size_t)limits->compaction_rows, &finished));
    return backend_pending_bytes(rebuild->backend) > limits->batch_bytes
               ? backend_commit_active(rebuild->backend)
               : NULL;
}

struct error *member_rebuild(struct member_rebuild *rebuild, const struct member *member,
                             const struct node_config *config, const struct node_rebuild *part)
{
    if (part->entries.items[0].index == 1) TRY(begin_rebuild(rebuild, member, config));
    assert(backend_consistent_index(rebuild->backend) + 1 == part->entries.items[0].index);
    for (size_t i = 0; i < part->entries.count; i++)
        TRY(apply(rebuild, &part->entries.items[i], &config->limits));
    if (backend_consistent_index(rebuild->backend) < part->last) return NULL;

    TRY(backend_commit_active(rebuild->backend));
    const struct snap_options snap = {.fs = member->wal_options.fs, .logger = member->wal_options.logger};
    char *path = close_rebuild(rebuild, member);
    struct error *error = snap_receive_database(&snap, member->directory.snap, path, part->last);
    free(path);
    return error;
}
