#include "shell/offline/restore_auth.h"

#include "auth/store.h"
#include "backend/backend.h"
#include "base/arena_text.h"
#include "base/text.h"
#include "tools/source/offline_member.h"

struct user {
    struct bytes name, password;
    struct bytes rights; /* the roles and their permissions, encoded only for comparing */
};

/* The access control of one state, copied into the arena. Zeroed if it could not be read. */
struct access {
    const char *origin;
    bool is_enabled;
    uint64_t auth_revision;
    struct user *users;
    size_t user_count;
};

/* ---- reading ---- */

static struct bytes copy_bytes(struct arena *arena, struct bytes bytes)
{
    return bytes_of(arena_string(arena, bytes), bytes.size);
}

static void append_sized(struct buf *out, struct bytes bytes)
{
    buf_printf(out, "%zu:", bytes.size);
    buf_append_bytes(out, bytes);
}

static struct bytes rights_of(const struct auth_store *store, const struct auth_user *user,
                              struct arena *arena)
{
    struct buf out = {0};
    for (size_t i = 0; i < user->role_count; i++) {
        const struct auth_role *role = auth_find_role(store, user->roles[i]);
        append_sized(&out, user->roles[i]);
        for (size_t k = 0; role != NULL && k < role->permission_count; k++) {
            buf_printf(&out, "%u,", (unsigned)role->permissions[k].type);
            append_sized(&out, role->permissions[k].key);
            append_sized(&out, role->permissions[k].range_end);
        }
    }

    const struct bytes rights = copy_bytes(arena, buf_bytes(&out));
    buf_deinit(&out);
    return rights;
}

static struct access access_of(const struct auth_store *store, const char *origin, struct arena *arena)
{
    size_t count = auth_user_count(store);
    struct user *users = arena_alloc(arena, (count + 1) * sizeof(*users));
    for (size_t i = 0; i < count; i++) {
        const struct auth_user *user = auth_user_at(store, i);
        users[i] = (struct user){copy_bytes(arena, user->name), copy_bytes(arena, user->password),
                                 rights_of(store, user, arena)};
    }
    return (struct access){origin, auth_is_enabled(store), auth_revision(store), users, count};
}

/* Reads only the buckets of authentication, so damage elsewhere in the file does not matter. */
static struct error *read_database(const char *path, const char *origin, struct arena *arena,
                                   struct access *access)
{
    const struct backend_options options = {.verify_later = true, .read_only = true, .logger = &log_discard};
    struct backend *backend;
    struct auth_store *store;
    TRY(backend_open(fs_real(), path, &options, &backend));
    struct error *error = auth_store_open(backend, &log_discard, &store);
    if (error == NULL) {
        *access = access_of(store, origin, arena);
        auth_store_close(store);
    }
    error_free(backend_close(backend));
    return error;
}

/* Reads a data directory with its log, or else its database alone. Returns its revision; 0 if it is damaged. */
static int64_t read_directory(const struct restore_present *present, struct arena *arena,
                              struct access *access)
{
    const char *data = present->data;
    if (data == NULL || data[0] == '\0') return 0;

    const struct opened opened = {unpacked_fs_new((struct unpacked_options){0}), OPENED_MEMBER, data, data,
                                  .wal = present->wal};
    struct offline_member member;
    struct node_status status = {0};
    if (call_succeeds(offline_member_open(&opened, &member))) {
        node_status(member.node, &status);
        *access = access_of(node_auth(member.node), data, arena);
        offline_member_close(&member);
    } else {
        error_free(read_database(arena_printf(arena, "%s/member/snap/db", data), data, arena, access));
    }
    unpacked_fs_free(opened.fs);
    return status.revision;
}

static bool is_uninterrupted(void *shell, enum archive_step step, uint64_t done, uint64_t total)
{
    (void)step;
    (void)done;
    (void)total;
    return !((const struct shell *)shell)->interrupted;
}

/* Builds the newest state of the backups at `path` and reads it, unless it is the restored one, or the data directory
 * has reached its revision. */
static struct error *read_backups(struct shell *shell, const struct archive_place *place, const char *path,
                                  const struct archive_restored *restored, int64_t directory_revision,
                                  struct access *access)
{
    const struct archive_restore restore = {
        *place, {.stops_at_damage = true}, path, ARCHIVE_FOR_READING, .progress = {is_uninterrupted, shell}};
    struct archive_restored newest;
    if (place->count + place->loose_count == 0) return NULL;
    if (!call_succeeds(archive_locate(place, restore.target, shell->arena, &newest))) return NULL;

    bool is_restored = newest.revision == restored->revision && newest.index == restored->index;
    if (is_restored || newest.revision <= directory_revision) return NULL;

    TRY(archive_restore(&restore, shell->arena, &newest));
    struct error *error = read_database(path, "the newest state of the backups", shell->arena, access);
    error_free(fs_remove_tree(fs_real(), path));
    return error;
}

/* ---- comparing ---- */

/* Returns what the restore undoes for this user, or NULL. */
static const char *undone_change(const struct user *user, const struct access *present)
{
    for (const struct user *now = present->users; now < present->users + present->user_count; now++) {
        if (!bytes_equal(now->name, user->name)) continue;
        bool has_same_rights = bytes_equal(now->rights, user->rights);
        if (bytes_equal(now->password, user->password))
            return has_same_rights ? NULL : "gets back former permissions";
        return has_same_rights ? "gets back a former password"
                               : "gets back a former password and former permissions";
    }
    return "was deleted, and comes back";
}

static void print_users(struct shell *shell, const struct access *restored, const struct access *present)
{
    const char *label = "Users";
    if (present->auth_revision <= restored->auth_revision) return;
    for (size_t i = 0; i < restored->user_count; i++) {
        const char *change = undone_change(&restored->users[i], present);
        if (change == NULL) continue;

        struct buf name = {0};
        text_go_quote(&name, restored->users[i].name);
        shell_print(shell, "%-10s%s %s\n", label, arena_take_text(shell->arena, &name), change);
        label = "";
    }
}

struct error *restore_auth_check(struct shell *shell, const struct invocation *line, const char *database,
                                 const struct archive_restored *restored,
                                 const struct restore_present *present)
{
    struct access wanted = {0}, on_host = {0}, archived = {0};
    TRY(read_database(database, database, shell->arena, &wanted));
    int64_t revision = read_directory(present, shell->arena, &on_host);
    struct error *error =
        read_backups(shell, &present->backups, arena_printf(shell->arena, "%s.newest", database), restored,
                     revision, &archived);
    if (error_is(error, ERROR_CANCELED)) return error;
    if (error != NULL)
        shell_print_error(shell,
                          "Warning: cannot tell whether authentication or users have changed since: %s\n",
                          error->text);
    error_free(error);

    print_users(shell, &wanted, archived.auth_revision > on_host.auth_revision ? &archived : &on_host);
    const struct access *now = on_host.is_enabled ? &on_host : &archived;
    if (wanted.is_enabled || !now->is_enabled) return NULL;
    if (!flag_bool(&line->flags, RESTORE_AUTH_OPTION))
        return error_new(
            ERROR_INVALID,
            "authentication is on in %s, but off in the state to restore, so any client could read and "
            "change all keys.\nRestore a later state. Or add --" RESTORE_AUTH_OPTION
            " on every host, and keep clients away until you have enabled authentication again",
            now->origin);
    shell_print(shell, "Warning   this turns authentication off, until you run `etcdctl auth enable`\n");
    return NULL;
}

const char *restore_auth_option(const struct invocation *line)
{
    return flag_bool(&line->flags, RESTORE_AUTH_OPTION) ? " --" RESTORE_AUTH_OPTION : "";
}
