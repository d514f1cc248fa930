#include "rescue/startup_repair.h"

#include "backend/backend.h"
#include "base/shell_word.h"
#include "rescue/rescue.h"

#include <errno.h>
#include <stdlib.h>

/* Sets the damaged database aside, and installs the new one. `target` has its links resolved, so a symbolic link
 * survives. */
static struct error *replace(struct fs *fs, const char *built, const char *target)
{
    char *damaged = mem_printf("%s" BACKEND_DAMAGED_SUFFIX, target), *folder = fs_parent(target);
    bool exists = false;
    struct error *error = fs_exists(fs, target, &exists);
    if (error == NULL && exists) error = fs_rename(fs, target, damaged);
    if (error == NULL) error = fs_rename(fs, built, target);
    if (error == NULL) error = fs_sync_directory(fs, folder);
    free(damaged);
    free(folder);
    return error;
}

static struct error *rebuild(const struct member_options *member, const struct rescue_options *options,
                             struct rescue_source *source, bool *is_repaired)
{
    const struct rescue_part *database = &source->parts.items[0];
    char *target = fs_follow_links(member->fs, database->path), *built = mem_printf("%s.tmp.repair", target);
    char *folder = fs_parent(database->path);
    struct rescue_outcome outcome = {0};
    log_warn(member->logger, "the database cannot be used; trying to rebuild it from the log",
             LOG_STRING("path", database->path),
             LOG_STRING("reason", database->detail != NULL ? database->detail : "it is missing"));

    struct error *error = source->database == NULL ? datadir_make_folder(member->fs, folder) : NULL;
    if (error == NULL) error = rescue_build(options, &source, 1, built, &outcome);
    *is_repaired = error == NULL && outcome.is_exact;
    if (*is_repaired) error = replace(member->fs, built, target);
    if (*is_repaired && error == NULL)
        log_warn(member->logger, "rebuilt the database; nothing is lost, but check the disk",
                 LOG_STRING("path", database->path), LOG_UINT("index", outcome.index),
                 LOG_INT("revision", outcome.revision), LOG_UINT("applied-entries", outcome.replayed));
    error_free(fs_remove_tree(member->fs, built));
    rescue_outcome_deinit(&outcome);
    free(folder);
    free(built);
    free(target);
    return error;
}

/* Opens the log to lock it. That keeps other members out even while there is no database to lock. */
static struct error *lock_log(const struct member_options *options, struct member *member)
{
    struct wal_content content = {.thinning = {.up_to = UINT64_MAX, .is_needed = cluster_replays_entry}};
    struct raft_snapshot snapshot = {0};
    bool found = false;
    member->wal_options = (struct wal_options){.fs = options->fs, .logger = &log_discard};
    datadir_init(&member->directory, options->data_directory, options->wal_directory);
    struct error *error = member_find_snapshot(member, &snapshot, &found);
    if (error == NULL)
        error = wal_open(&member->wal_options, member->directory.wal, snapshot.index, snapshot.term,
                         &member->wal, &content);
    wal_content_deinit(&content);
    raft_snapshot_deinit(&snapshot);
    return error;
}

struct error *rescue_repair(const struct member_options *options, const struct node_config *node,
                            uint64_t map_size, bool *is_repaired)
{
    const struct rescue_options rescue = {.fs = options->fs,
                                          .node = member_replay_config(node),
                                          .map_size = map_size,
                                          .is_repair = true};
    struct rescue_source *source = NULL;
    struct member locked = {0};
    *is_repaired = false;
    /* If the log cannot be opened, give up silently: the normal start reports why. */
    if (!call_succeeds(lock_log(options, &locked))) return member_close(&locked);

    struct error *error =
        rescue_source_open(options->fs, options->data_directory, options->wal_directory, NULL, &source);
    if (error == NULL && !source->has_usable_database && source->log_refusal == NULL &&
        source->fence == NULL && !source->lacks_volume && !source->has_old_database)
        error = rebuild(options, &rescue, source, is_repaired);
    rescue_source_free(source);
    error_free(member_close(&locked)); /* an error does not matter: nothing was written to the log */
    return error;
}

struct error *rescue_advise(const struct member_options *options, struct error *error)
{
    struct buf words = {0};
    shell_word_append(&words, options->data_directory);
    if (options->wal_directory[0] != 0) {
        buf_append_string(&words, " --wal-dir ");
        shell_word_append(&words, options->wal_directory);
    }
    struct error *advised = error_new(ERROR_CORRUPT,
                                      "%s. Delete nothing: `etcdutl doctor %s` shows what is intact, and how "
                                      "to replace this member or rescue its data",
                                      error->text, buf_string(&words));
    buf_deinit(&words);
    error_free(error);
    return advised;
}
