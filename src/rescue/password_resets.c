#include "rescue/password_resets.h"

#include "auth/store.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/wire.h"

#include <stdlib.h>

#define FILE_NAME "/password-resets"
#define ROOT      BYTES_LITERAL("root")

enum { FILE_SIZE_MAX = 1 << 20 };
/* The fields of authpb.User. */
enum { USER_NAME = 1, USER_PASSWORD = 2, USER_ROLES = 3, USER_OPTIONS = 4 };

/* Finds root's password hash. Returns false if there is no root and authentication is off. A rescue may have lost the
 * user while it is on. */
static bool find_hash(const struct auth_store *auth, struct bytes *hash)
{
    const struct auth_user *root = auth_find_user(auth, ROOT);
    *hash = root != NULL ? root->password : BYTES_EMPTY;
    return root != NULL || auth_is_enabled(auth);
}

/* Writes root's row directly, bypassing the auth store, so that the auth revision stays the same as on the
 * other members. */
static void put_hash(struct backend *backend, const struct auth_store *auth, struct bytes hash)
{
    const struct auth_user *root = auth_find_user(auth, ROOT);
    struct buf row = {0};
    wire_bytes_field(&row, USER_NAME, ROOT);
    wire_bytes_field(&row, USER_PASSWORD, hash);
    for (size_t i = 0; root != NULL && i < root->role_count; i++)
        wire_bytes_field(&row, USER_ROLES, root->roles[i]);
    if (root == NULL) wire_bytes_field(&row, USER_ROLES, ROOT);
    wire_bytes_field(&row, USER_OPTIONS, BYTES_EMPTY);
    backend_put(backend, BUCKET_AUTH_USERS, ROOT, buf_bytes(&row));
    buf_deinit(&row);
}

/* Appends a reset to the file. A line that a crash has cut short is dropped, since its reset was never applied. */
static struct error *append_line(struct fs *fs, const char *folder, struct bytes former, struct bytes hash)
{
    char *path = mem_printf("%s" FILE_NAME, folder);
    struct buf lines = {0};
    struct fs_file *file;
    struct error *error = fs_open(fs, path, FS_WRITE | FS_CREATE, &file);
    if (error == NULL) error = fs_read_file(fs, path, FILE_SIZE_MAX, &lines);
    while (lines.size > 0 && lines.data[lines.size - 1] != '\n') lines.size--;
    buf_append_bytes(&lines, former);
    buf_append_byte(&lines, ' ');
    buf_append_bytes(&lines, hash);
    buf_append_byte(&lines, '\n');
    if (error == NULL) error = fs_file_pwrite(file, lines.data, lines.size, 0);
    if (error == NULL) error = fs_file_sync(file);
    if (file != NULL) error_free(fs_file_close(file));
    buf_deinit(&lines);
    free(path);
    return error != NULL ? error : fs_sync_directory(fs, folder);
}

struct error *password_resets_add(struct fs *fs, const char *folder, struct backend *backend,
                                  struct bytes hash)
{
    struct auth_store *auth;
    struct bytes former;
    TRY(auth_store_open(backend, &log_discard, &auth));
    struct error *error = find_hash(auth, &former)
                              ? append_line(fs, folder, former, hash)
                              : error_new(ERROR_INVALID, "there is no root user, and authentication is off");
    if (error == NULL) put_hash(backend, auth, hash);
    auth_store_close(auth);
    return error;
}

static struct bytes after_resets(struct bytes hash, struct bytes lines)
{
    for (const uint8_t *end; (end = bytes_find_byte(lines, '\n')) != NULL;) {
        size_t size = (size_t)(end - lines.data);
        if (size > hash.size + 1 && bytes_starts_with(lines, hash) && lines.data[hash.size] == ' ')
            hash = bytes_of(lines.data + hash.size + 1, size - hash.size - 1);
        lines = bytes_of(end + 1, lines.size - size - 1);
    }
    return hash;
}

static struct error *repeat(struct backend *backend, struct bytes lines)
{
    struct auth_store *auth;
    struct bytes hash;
    TRY(auth_store_open(backend, &log_discard, &auth));
    if (find_hash(auth, &hash) && !bytes_equal(after_resets(hash, lines), hash))
        put_hash(backend, auth, after_resets(hash, lines));
    auth_store_close(auth);
    return backend_commit_active(backend);
}

struct error *password_resets_repeat(struct fs *fs, const char *folder, const char *path, uint64_t map_size)
{
    char *record = mem_printf("%s" FILE_NAME, folder);
    struct buf lines = {0};
    struct backend *backend = NULL;
    struct error *error = error_ignore(ERROR_NOT_FOUND, fs_read_file(fs, record, FILE_SIZE_MAX, &lines));
    if (error == NULL && lines.size > 0)
        error =
            backend_open(fs, path, &(const struct backend_options){.initial_map_size = map_size}, &backend);
    if (backend != NULL) {
        error = repeat(backend, buf_bytes(&lines));
        error_free(backend_close(backend));
    }
    buf_deinit(&lines);
    free(record);
    return error;
}
