#include "member/marker_files.h"

#include "backend/backend.h"
#include "base/buf.h"
#include "base/crc32c.h"
#include "base/error_combine.h"
#include "bolt/bolt.h"
#include "fs/files.h"
#include "member/image.h"
#include "raft/memory_storage.h"

#include <inttypes.h>
#include <stdlib.h>

#define ORIGIN_HEAD    "origin 1\nrevision "
#define RESTORED_HEAD  "restored 1\nrevision "
#define REPLACES       "\nreplaces"
#define UNTIL_HEALED   "until healed\n"
#define UNTIL_REPLACED "until replaced\n"
/* In a version 1 fence file, a reason with this prefix means that the member is merely behind. */
#define BEHIND_IN_VERSION_1 "it has lost entries that it had acknowledged"

enum { FILE_MAX = 8192, NO_ORIGIN_FILE = -1 };

static char *path_of(const struct member *member, const char *name)
{
    return mem_printf("%s/%s", member->directory.member, name);
}

/* Leaves `content` empty if the file is missing. */
static struct error *load(const struct member *member, const char *name, struct buf *content)
{
    char *path = path_of(member, name);
    struct error *error = fs_read_file(member->wal_options.fs, path, FILE_MAX, content);
    free(path);
    return error_ignore(ERROR_NOT_FOUND, error);
}

/* Atomically replaces a file in the folder "member" with `text`, and frees `text`. */
static struct error *save(const struct member *member, const char *name, char *text)
{
    struct fs *fs = member->wal_options.fs;
    char *path = path_of(member, name), *temporary = mem_printf("%s.tmp", path);
    struct error *error = fs_write_file(fs, temporary, FS_CREATE | FS_TRUNCATE, bytes_from_string(text));
    if (error == NULL) error = fs_rename(fs, temporary, path);
    if (error == NULL) error = fs_sync_directory(fs, member->directory.member);
    free(temporary);
    free(path);
    free(text);
    return error;
}

static struct error *remove_marker(const struct member *member, const char *name)
{
    struct fs *fs = member->wal_options.fs;
    char *path = path_of(member, name);
    bool exists = false;
    struct error *error = fs_exists(fs, path, &exists);
    if (error == NULL && exists)
        error = error_ignore(ERROR_NOT_FOUND, fs_remove(fs, path)); /* another thread may have removed it */
    if (error == NULL && exists) error = fs_sync_directory(fs, member->directory.member);
    free(path);
    return error;
}

/* ---- restored ---- */

struct error *marker_save_restore(const struct member *member, const struct restore_marker *restore)
{
    struct buf ids = {0};
    for (size_t i = 0; i < restore->replaced_count; i++) buf_printf(&ids, " %" PRIx64, restore->replaced[i]);
    char *text = mem_printf(RESTORED_HEAD "%" PRId64 REPLACES "%s\n", restore->revision, buf_string(&ids));
    buf_deinit(&ids);
    return save(member, "restored", text);
}

struct restore_marker marker_read_restore(const struct member *member)
{
    struct restore_marker restore = {0};
    struct buf content = {0};
    error_free(load(member, "restored", &content));

    const char *at = strstr(buf_string(&content), REPLACES);
    if (at != NULL && bytes_starts_with(buf_bytes(&content), BYTES_LITERAL(RESTORED_HEAD))) {
        restore.revision = strtoll(buf_string(&content) + strlen(RESTORED_HEAD), NULL, 10);
        at += strlen(REPLACES);
        for (char *end; *at == ' ' && restore.replaced_count < MARKER_REPLACED_MAX; at = end)
            restore.replaced[restore.replaced_count++] = strtoull(at + 1, &end, 16);
    }
    buf_deinit(&content);
    return restore;
}

/* ---- markers without content ---- */

struct error *marker_exists(const struct member *member, const char *name, bool *exists)
{
    char *path = path_of(member, name);
    struct error *error = fs_exists(member->wal_options.fs, path, exists);
    free(path);
    return error;
}

struct error *marker_put(const struct member *member, const char *name, bool exists)
{
    return exists ? save(member, name, mem_printf("%s 1\n", name)) : remove_marker(member, name);
}

/* ---- origin ---- */

struct error *marker_save_origin(const struct member *member)
{
    return save(member, "origin", mem_printf(ORIGIN_HEAD "%" PRId64 "\n", member->recovery.origin));
}

struct error *marker_read_origin(const struct member *member, int64_t *origin)
{
    struct buf content = {0};
    struct error *error = load(member, "origin", &content);
    if (error == NULL && bytes_starts_with(buf_bytes(&content), BYTES_LITERAL(ORIGIN_HEAD)))
        *origin = strtoll(buf_string(&content) + strlen(ORIGIN_HEAD), NULL, 10);
    buf_deinit(&content);
    return error;
}

/* Whether the member has seen a term that another member began, but has no entry from a leader yet. False for
 * a restored member, because only the others can tell whether its snapshot fits the cluster. */
static bool has_only_heard_others(const struct member *member)
{
    const struct raft_memory_storage *log = member->recovery.log;
    return raft_memory_storage_last_term(log) <= CLUSTER_FIRST_TERM && member->recovery.snapshot_index == 0 &&
           log->hard_state.term > CLUSTER_FIRST_TERM && log->hard_state.vote != member->id;
}

struct error *marker_load_origin(struct member *member)
{
    struct node_recovery *recovery = &member->recovery;
    int64_t saved = NO_ORIGIN_FILE;
    TRY(marker_read_origin(member, &saved));
    recovery->may_be_published = saved == NO_ORIGIN_FILE && has_only_heard_others(member);

    uint64_t last_term = raft_memory_storage_last_term(recovery->log);
    if (last_term == CLUSTER_FIRST_TERM && backend_damage(member->backend) == NULL) {
        /* Do not save the origin if may_be_published is set: the next start must also find no file, to decide
         * the same. */
        member->unsaved.has_origin = !recovery->may_be_published;
        return member_newest_revision(member->backend, &recovery->origin);
    }

    if (saved != NO_ORIGIN_FILE) recovery->origin = saved;
    /* A log that begins without a snapshot means origin 1, because the log of a restored cluster begins with
     * a snapshot on every member. */
    if (recovery->origin == 0 && last_term != 0 && recovery->snapshot_index == 0) {
        member->unsaved.has_origin = true;
        recovery->origin = 1;
    }
    return NULL;
}

/* ---- fence ---- */

static struct error *fenced_error(const struct member *member, const char *reason)
{
    return error_new(
        ERROR_FENCED,
        "member %" PRIx64 " must take no part in cluster %" PRIx64
        ": %s. If %s is not its own data directory, start it with that one. If it is just a copy of a member "
        "that runs elsewhere, simply stop and delete the copy. Otherwise move %s aside, and start it with "
        "--initial-cluster-state=existing and all members in --initial-cluster: it gets the data from the "
        "others once they have a leader, or all of them are running. If members are permanently lost and no "
        "quorum is left, \"etcdutl doctor\" on the remaining data directories shows what to do next",
        member->id, member->cluster_id, reason, member->directory.root, member->directory.root);
}

static struct error *save_fence(const struct member *member, const char *until, const char *reason)
{
    return save(member, "fenced",
                mem_printf("fenced 2\nmember %" PRIx64 "\ncluster %" PRIx64 "\n%s%s\n", member->id,
                           member->cluster_id, until, reason));
}

struct error *marker_raise_fence(const struct member *member)
{
    return save_fence(member, UNTIL_HEALED, "it has lost its log, or the end of it");
}

struct error *marker_lift_fence(const struct member *member)
{
    return remove_marker(member, "fenced");
}

struct error *marker_fence(const struct member *member, const char *reason)
{
    struct error *result = fenced_error(member, reason);
    struct error *error = save_fence(member, UNTIL_REPLACED, reason);
    if (error != NULL)
        result =
            error_wrap(result, "do not start it again as it is, because it could not record this state (%s)",
                       error->text);
    error_free(error);
    return result;
}

static bool skip(const char **text, const char *start)
{
    if (strncmp(*text, start, strlen(start)) != 0) return false;
    *text += strlen(start);
    return true;
}

static bool skip_id(const char **text, const char *name, uint64_t *id)
{
    char *end = NULL;
    if (!skip(text, name)) return false;
    *id = strtoull(*text, &end, 16);
    *text = end;
    return skip(text, "\n");
}

struct fence {
    enum { FENCE_NONE, FENCE_UNTIL_HEALED, FENCE_UNTIL_REPLACED } kind;
    const char *reason;
};

/* A malformed file gives the strictest fence: until the member is replaced. */
static struct fence parse_fence(const struct member *member, const char *text)
{
    const struct fence unreadable = {FENCE_UNTIL_REPLACED, "the reason cannot be read"};
    uint64_t id = 0, cluster_id = 0;
    bool is_version_1 = skip(&text, "fenced 1\n");
    if (!is_version_1 && !skip(&text, "fenced 2\n")) return unreadable;
    if (!skip_id(&text, "member ", &id) || !skip_id(&text, "cluster ", &cluster_id)) return unreadable;
    if (id != member->id || cluster_id != member->cluster_id) return (struct fence){FENCE_NONE, text};
    if (skip(&text, is_version_1 ? BEHIND_IN_VERSION_1 : UNTIL_HEALED))
        return (struct fence){FENCE_UNTIL_HEALED, text};
    if (!is_version_1 && !skip(&text, UNTIL_REPLACED)) return unreadable;
    return (struct fence){FENCE_UNTIL_REPLACED, text};
}

struct error *marker_load_fence(struct member *member, uint64_t last_term)
{
    struct buf content = {0};
    struct fence fence = {FENCE_NONE, NULL};
    struct error *error = load(member, "fenced", &content);
    if (error == NULL && content.size > 0) fence = parse_fence(member, buf_string(&content));
    /* A freshly restored member has acknowledged nothing with its data, so it needs no fence. */
    if (fence.kind != FENCE_NONE && last_term <= CLUSTER_FIRST_TERM)
        fence.kind = member->recovery.snapshot_index > 0 ? FENCE_NONE : FENCE_UNTIL_HEALED;
    member->recovery.is_fenced = fence.kind == FENCE_UNTIL_HEALED;
    if (fence.kind == FENCE_UNTIL_REPLACED) {
        char *text = mem_printf("%.*s (noted in %s/fenced)", (int)strcspn(fence.reason, "\n"), fence.reason,
                                member->directory.member);
        error = fenced_error(member, text);
        free(text);
    }
    buf_deinit(&content);
    return error;
}

/* ---- founding ---- */

/* Returns a number that identifies a committed entry with data, or 0 if the log has no such entry at `index`. */
static uint64_t fingerprint_at(const struct raft_memory_storage *log, uint64_t index)
{
    uint64_t position = index - log->compacted_index - 1;
    if (position >= log->entries.count || index > log->hard_state.commit) return 0;

    const struct raft_entry *entry = &log->entries.items[position];
    struct bytes data = blob_bytes(entry->data);
    if (entry->type != RAFT_ENTRY_NORMAL || data.size == 0) return 0;
    return entry->term << 32 | crc32c(0, data.data, data.size);
}

static struct log_witness find_witness(const struct raft_memory_storage *log)
{
    for (uint64_t index = log->compacted_index + log->entries.count; index > log->compacted_index; index--) {
        uint64_t fingerprint = fingerprint_at(log, index);
        if (fingerprint != 0) return (struct log_witness){index, fingerprint};
    }
    return (struct log_witness){0};
}

/* Another program may have replaced the log, and left the file. The node checks a real founding against the log's
 * beginning, but cannot check NODE_FOUNDING_EARLY. */
static bool fits_log(const struct raft_memory_storage *log, uint64_t founding, struct log_witness witness)
{
    bool has_beginning = log->compacted_term <= CLUSTER_FIRST_TERM;
    if (founding != NODE_FOUNDING_EARLY || !has_beginning) return true;
    return witness.index != 0 && fingerprint_at(log, witness.index) == witness.fingerprint;
}

struct error *marker_save_founding(const struct member *member, uint64_t founding)
{
    return save(member, "founding",
                mem_printf("founding 1\nmember %" PRIx64 "\ncluster %" PRIx64 "\nindex %" PRIx64
                           "\nentry %" PRIx64 "\nvalue %" PRIx64 "\n",
                           member->id, member->cluster_id, member->witness.index, member->witness.fingerprint,
                           founding));
}

static uint64_t parse_founding(const struct member *member, const char *text)
{
    uint64_t id = 0, cluster_id = 0, founding = 0;
    struct log_witness witness = {0};
    bool is_whole = skip(&text, "founding 1\n") && skip_id(&text, "member ", &id) &&
                    skip_id(&text, "cluster ", &cluster_id) && skip_id(&text, "index ", &witness.index) &&
                    skip_id(&text, "entry ", &witness.fingerprint) && skip_id(&text, "value ", &founding);
    bool is_own = id == member->id && cluster_id == member->cluster_id;
    bool applies = is_whole && is_own && fits_log(member->recovery.log, founding, witness);
    return applies ? founding : NODE_FOUNDING_UNTOLD;
}

struct error *marker_load_founding(struct member *member)
{
    if (raft_memory_storage_last_term(member->recovery.log) <= CLUSTER_FIRST_TERM) return NULL;

    struct buf content = {0};
    struct error *error = load(member, "founding", &content);
    member->witness = find_witness(member->recovery.log);
    member->recovery.founding = parse_founding(member, buf_string(&content));
    buf_deinit(&content);
    return error;
}

/* ---- starting ---- */

static const char *const mark_names[NODE_MARKS] = {[NODE_MARK_DIVERGED] = "diverged",
                                                   [NODE_MARK_COPIED] = "copied",
                                                   [NODE_MARK_AGREED] = "agreed",
                                                   [NODE_MARK_DISPUTED] = "disputed"};

struct error *marker_set(const struct member *member, enum node_mark mark, bool is_set)
{
    return marker_put(member, mark_names[mark], is_set);
}

struct error *marker_load_marks(struct member *member)
{
    for (enum node_mark mark = 0; mark < NODE_MARKS; mark++)
        TRY(marker_exists(member, mark_names[mark], &member->recovery.marks[mark]));
    return NULL;
}

void marker_check_agreement(struct member *member)
{
    struct backend_reader reader = {0};
    uint32_t checksum;
    if (!call_succeeds(backend_read_begin(member->backend, &reader)) ||
        !bolt_rows_checksum(reader.tx, &checksum))
        member->recovery.marks[NODE_MARK_AGREED] = false;
    backend_read_end(&reader);
}

struct error *marker_begin(const struct member *member)
{
    for (enum node_mark mark = 0; mark < NODE_MARKS; mark++)
        if (!member->recovery.marks[mark]) TRY(marker_set(member, mark, false));
    if (!member->recovery.is_fenced) TRY(marker_lift_fence(member));
    if (member->recovery.founding == NODE_FOUNDING_UNTOLD) TRY(remove_marker(member, "founding"));
    return member->unsaved.has_origin ? marker_save_origin(member) : NULL;
}
