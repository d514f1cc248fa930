/* Compares a configuration with its data directory. The running member may change the files meanwhile, so a
 * failure to read them is only a warning. */
#include "server/config_check.h"

#include "api/message.h"
#include "base/cstring.h"
#include "base/path_call.h"
#include "base/permission.h"
#include "bolt/bolt.h"
#include "cluster/cluster.h"
#include "fs/files.h"
#include "member/buckets.h"
#include "member/datadir.h"
#include "net/loop.h"
#include "server/options/changeable.h"
#include "server/server_internal.h"
#include "server/settings/overrides.h"
#include "wal/wal_record.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <unistd.h>

#include "etcdserver.pb-c.h"

enum { NEW_DATABASE_BYTES = 32 << 10 };

/* Checks that the member could write in `folder`. Startup creates a missing folder, so in that case the
 * nearest existing parent is checked. */
static struct error *check_writable(const char *folder, struct arena *arena)
{
    char *path = arena_strdup(arena, folder);
    if (*path == '\0') return NULL;
    while (path_call_dry_run(&(struct path_call){.operation = PATH_MKDIR,
                                                 .path = arena_printf(arena, "%s/.probe", path)}) != 0) {
        if (errno != ENOENT || strcmp(path, ".") == 0)
            return permission_explain(error_system(errno, "write in %s", path), path, PERMISSION_WRITE);
        path = arena_strdup(arena, dirname(path));
    }
    return NULL;
}

/* Returns the member id and cluster id that begin every WAL segment in `folder`, or NULL if they cannot be
 * read. */
static const Etcdserverpb__Metadata *read_ids(const char *folder, struct arena *arena)
{
    struct wal_source source = {0};
    struct fs_listing files;
    error_free(fs_list_in(fs_real(), folder, arena, &files));
    for (size_t i = 0; i < files.count; i++)
        if (string_ends_with(files.names[i], ".wal")) source.path = arena_strdup(arena, files.paths[i]);
    if (source.path == NULL || !call_succeeds(fs_open(fs_real(), source.path, FS_READ, &source.file)))
        return NULL;

    struct wal_decoder decoder = {.sources = &source, .count = 1};
    struct wal_record record;
    const void *ids = NULL;
    bool is_over = false;
    error_free(fs_file_size(source.file, &source.size));
    while (ids == NULL && call_succeeds(wal_decoder_next(&decoder, &record, &is_over)) && !is_over)
        if (record.type == WAL_METADATA)
            ids = message_unpack(&etcdserverpb__metadata__descriptor, record.data, arena, NULL);
    wal_decoder_deinit(&decoder);
    error_free(fs_file_close(source.file));
    return ids;
}

struct database {
    const char *owner_id;
    struct cluster_member owner;
    uint64_t size;
};

static struct error *read_database(const struct backend_reader *reader, void *context)
{
    struct database *database = context;
    struct bolt_bucket members;
    struct bytes json;
    bool found;
    database->size = bolt_size(reader->tx);
    TRY(bolt_bucket(reader->tx, BYTES_LITERAL("members"), &members, &found));
    if (found) TRY(bolt_get(&members, bytes_from_string(database->owner_id), &json, &found));
    return found ? cluster_member_parse(json, &database->owner)
                 : error_new(ERROR_NOT_FOUND,
                             "it does not list its member %s, which is very new or was removed",
                             database->owner_id);
}

static void check_owner(struct config_check *check, const struct cluster_member *owner)
{
    const struct options *options = check->options;
    if (!string_is_set(owner->name) || owner->peer_urls.count == 0) return;
    bool has_name = strcmp(owner->name, options->name) == 0;
    bool has_url = comma_list_has(options->initial_advertise_peer_urls, owner->peer_urls.items[0]);
    if (has_name && has_url) return;

    struct error *error =
        error_new(ERROR_INVALID, "%s belongs to %s at %s, but this configuration is for %s at %s",
                  options->data_dir, owner->name, owner->peer_urls.items[0], options->name,
                  options->initial_advertise_peer_urls);
    if (has_name || has_url) /* a member may be renamed or moved */
        config_check_warn(check, "--data-dir", error);
    else
        config_check_expect(check, "--data-dir", error);
}

/* Returns the options with the stored overrides (`etcdctl config set`) applied. Prints a warning for each
 * override, whether it takes effect or is ignored. */
static struct options with_overrides(struct config_check *check, const char *folder,
                                     const Etcdserverpb__Metadata *ids)
{
    struct overrides *overrides = overrides_new(check->options, &log_discard);
    struct registers registers = {.cluster_id = ids->clusterid};
    Cetcdpb__RulesResponse list = CETCDPB__RULES_RESPONSE__INIT;
    struct buf file = {0};
    if (call_succeeds(fs_read_file(fs_real(), arena_printf(check->arena, "%s/rules", folder),
                                   REGISTERS_BYTES_MAX, &file)))
        config_check_warn(check, "the file of rules and overrides",
                          registers_merge_file(&registers, buf_bytes(&file), clock_monotonic(),
                                               clock_wall()));
    overrides_mark_edits(overrides, &registers, ids->nodeid);
    overrides_read(overrides, &registers);
    overrides_apply(overrides);
    error_free(overrides_list(overrides, &(Cetcdpb__SettingListRequest){0}, 0, &list, check->arena));

    for (size_t i = 0; i < list.n_settings; i++) {
        const Cetcdpb__SettingStatus *status = list.settings[i];
        if (*status->ignored != '\0')
            config_check_warn(check, status->name, error_new(ERROR_OTHER, "%s", status->ignored));
        else if (status->source == CETCDPB__SETTING_STATUS__SOURCE__OVERRIDE)
            config_check_warn(check, status->name,
                              error_new(ERROR_OTHER, "`config set` has overridden it with %s",
                                        status->value));
    }
    struct options current = overrides_current(overrides);
    overrides_free(overrides);
    registers_deinit(&registers);
    buf_deinit(&file);
    return current;
}

void config_check_data(struct config_check *check)
{
    struct options options = *check->options;
    if (options.force_new_cluster)
        config_check_warn(check, "--force-new-cluster",
                          error_new(ERROR_INVALID,
                                    member_would_ignore_force(fs_real(), options.data_dir, options.wal_dir)
                                        ? "it was left in place, so a start ignores it"
                                        : "a start removes all other members"));
    config_check_expect(check, "--backup-dir", check_writable(options.backup_dir, check->arena));
    config_check_expect(check, "--wal-dir", check_writable(options.wal_dir, check->arena));
    if (!config_check_expect(check, "--data-dir", check_writable(options.data_dir, check->arena))) return;

    struct datadir datadir;
    struct database database = {.size = NEW_DATABASE_BYTES};
    datadir_init(&datadir, options.data_dir, options.wal_dir);
    const Etcdserverpb__Metadata *ids = read_ids(datadir.wal, check->arena);
    if (ids != NULL) {
        database.owner_id = arena_printf(check->arena, "%" PRIx64, ids->nodeid);
        config_check_warn(check, datadir.database,
                          buckets_read_file(fs_real(), datadir.database, read_database, &database));
        check_owner(check, &database.owner);
        options = with_overrides(check, datadir.member, ids);
    } else if (access(datadir.database, F_OK) == 0) {
        config_check_expect(check, "--wal-dir",
                            error_new(ERROR_NOT_FOUND, "there is a database, but no readable log in %s",
                                      datadir.wal));
    } else if (check->server->running_at != NULL) {
        config_check_expect(
            check, "--data-dir",
            error_new(
                ERROR_NOT_FOUND,
                "%s holds no member, but one seems to run at %s; to move its data, stop it and copy them",
                options.data_dir, check->server->running_at));
    } else {
        config_check_warn(check, "--data-dir",
                          error_new(ERROR_NOT_FOUND,
                                    "%s holds no member, so a new one would start without data",
                                    options.data_dir));
    }

    config_check_expect(check, "--quota-backend-bytes", changeable_check_quota(&options, database.size));
    cluster_member_deinit(&database.owner);
    datadir_deinit(&datadir);
}
