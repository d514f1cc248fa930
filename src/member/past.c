#include "member/past.h"

#include "base/buf.h"
#include "member/image.h"
#include "raft/memory_storage.h"

#include <inttypes.h>
#include <stdlib.h>

#define ORIGIN_HEAD "origin 1\nrevision "
#define FENCED_HEAD "fenced 1\nmember "

enum { FILE_MAX = 8192 };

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
    if (!error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return NULL;
}

/* Takes over `text`. */
static struct error *save(const struct member *member, const char *name, char *text)
{
    struct fs *fs = member->wal_options.fs;
    struct fs_file *file = NULL;
    char *path = path_of(member, name), *temporary = mem_printf("%s.tmp", path);
    struct error *error = fs_open(fs, temporary, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file);
    if (error == NULL) error = fs_file_pwrite(file, text, strlen(text), 0);
    if (error == NULL) error = fs_file_sync(file);
    if (file != NULL) error_free(fs_file_close(file));
    if (error == NULL) error = fs_rename(fs, temporary, path);
    if (error == NULL) error = fs_sync_directory(fs, member->directory.member);
    free(temporary);
    free(path);
    free(text);
    return error;
}

static struct error *forget(const struct member *member, const char *name)
{
    struct fs *fs = member->wal_options.fs;
    char *path = path_of(member, name);
    bool exists = false;
    struct error *error = fs_exists(fs, path, &exists);
    if (error == NULL && exists) error = fs_remove(fs, path);
    if (error == NULL && exists) error = fs_sync_directory(fs, member->directory.member);
    free(path);
    return error;
}

/* ---- origin ---- */

struct error *past_save_origin(const struct member *member)
{
    if (member->recovery.origin == 0) return forget(member, "origin");
    return save(member, "origin", mem_printf(ORIGIN_HEAD "%" PRId64 "\n", member->recovery.origin));
}

struct error *past_read_origin(const struct member *member, int64_t *origin)
{
    struct buf content = {0};
    struct error *error = load(member, "origin", &content);
    if (error == NULL && bytes_starts_with(buf_bytes(&content), BYTES_LITERAL(ORIGIN_HEAD)))
        *origin = strtoll(buf_string(&content) + strlen(ORIGIN_HEAD), NULL, 10);
    buf_deinit(&content);
    return error;
}

struct error *past_load_origin(struct member *member)
{
    int64_t *origin = &member->recovery.origin;
    uint64_t last_term = raft_memory_storage_last_term(member->recovery.log);
    if (last_term == CLUSTER_FIRST_TERM) {
        member->unsaved.has_origin = true;
        return member_newest_revision(member->backend, origin);
    }
    struct error *error = past_read_origin(member, origin);
    /* The log of a restored cluster begins with a snapshot, on every member. */
    if (*origin == 0 && last_term != 0 && member->recovery.snapshot_index == 0) {
        member->unsaved.has_origin = true;
        *origin = 1;
    }
    return error;
}

/* ---- fence ---- */

static struct error *refusal(const struct member *member, const char *reason)
{
    return error_new(
        ERROR_FENCED,
        "member %" PRIx64 " must take no part in cluster %" PRIx64 ": %s. If %s is not its own data "
        "directory, start it with that one. If it is a mere copy of a member that runs elsewhere, only stop "
        "and delete the copy. Otherwise replace it: run \"etcdctl member remove %" PRIx64
        "\" and \"etcdctl member add\" at another member, move %s away, and start it with the settings "
        "that \"member add\" prints",
        member->id, member->cluster_id, reason, member->directory.root, member->id, member->directory.root);
}

struct error *past_fence(const struct member *member, const char *reason)
{
    struct error *result = refusal(member, reason);
    struct error *error = save(member, "fenced",
                               mem_printf(FENCED_HEAD "%" PRIx64 "\ncluster %" PRIx64 "\n%s\n", member->id,
                                          member->cluster_id, reason));
    if (error != NULL)
        result = error_wrap(result, "do not start it again as it is, because it cannot remember this (%s)",
                            error->text);
    error_free(error);
    return result;
}

/* Returns the reason, or NULL if the file is about another member. One that cannot be read counts. */
static const char *find_reason(const struct member *member, const char *text)
{
    static const char cluster[] = "\ncluster ", unknown[] = "the reason cannot be read";
    char *end = NULL;
    if (strncmp(text, FENCED_HEAD, strlen(FENCED_HEAD)) != 0) return unknown;
    uint64_t id = strtoull(text + strlen(FENCED_HEAD), &end, 16);
    if (strncmp(end, cluster, strlen(cluster)) != 0) return unknown;
    uint64_t cluster_id = strtoull(end + strlen(cluster), &end, 16);
    if (*end != '\n') return unknown;
    return id == member->id && cluster_id == member->cluster_id ? end + 1 : NULL;
}

struct error *past_check_fence(const struct member *member)
{
    struct buf content = {0};
    struct error *error = load(member, "fenced", &content);
    const char *reason = error == NULL && content.size > 0 ? find_reason(member, buf_string(&content)) : NULL;
    if (reason != NULL) {
        char *text = mem_printf("%.*s (noted in %s/fenced)", (int)strcspn(reason, "\n"), reason,
                                member->directory.member);
        error = refusal(member, text);
        free(text);
    }
    buf_deinit(&content);
    return error;
}

/* ---- starting ---- */

struct error *past_begin(const struct member *member)
{
    TRY(forget(member, "fenced"));
    return member->unsaved.has_origin ? past_save_origin(member) : NULL;
}
