/* snapshot status, snapshot restore. */
#include "base/json_writer.h"
#include "base/text.h"
#include "member/restore.h"
#include "member/snapshot_file.h"
#include "shell/base/operand.h"
#include "shell/base/progress.h"
#include "shell/base/time_flag.h"
#include "shell/offline/etcdutl.h"
#include "shell/offline/etcdutl_archive.h"
#include "shell/offline/restore_auth.h"
#include "shell/offline/stored_input.h"
#include "shell/present/text_table.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- status ---- */

static void status_row(struct print_target *target, const void *response)
{
    const struct snapshot_status *status = response;
    struct text_table table = TEXT_TABLE("HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "VERSION");
    text_table_printf(&table, "%x", status->hash);
    text_table_printf(&table, "%" PRId64, status->revision);
    text_table_printf(&table, "%" PRIu64, status->keys);
    text_humanize_bytes(&table.text, status->size);
    text_table_end_cell(&table);
    text_table_add(&table, status->version);
    text_table_print(&table, target, text_table_layout_for(&target->style));
}

static void status_json(struct print_target *target, const void *response)
{
    const struct snapshot_status *status = response;
    json_open(target->out, NULL, '{');
    json_add_uint(target->out, "hash", status->hash);
    json_add_int(target->out, "revision", status->revision);
    json_add_uint(target->out, "totalKey", status->keys);
    json_add_uint(target->out, "totalSize", status->size);
    json_add_go_string(target->out, "version", status->version);
    json_close_line(target->out, '}');
}

static void status_fields(struct print_target *target, const void *response)
{
    const struct snapshot_status *status = response;
    print_field_uint(target, "Hash", status->hash);
    print_field_int(target, "Revision", status->revision);
    print_field_uint(target, "Keys", status->keys);
    print_field_uint(target, "Size", status->size);
    print_field_quoted(target, "Version", bytes_from_string(status->version));
}

static const struct presentation present_status = {
    {status_row, status_fields, status_json, NULL, status_row}};

static int run_status(struct shell *shell, const struct invocation *line)
{
    if (line->words.count != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "snapshot status requires exactly one argument");
    int result = shell_set_format(shell, &line->flags);
    if (result != SHELL_OK) return result;
    struct stored_input input;
    struct snapshot_status status;
    const char *path;
    stored_input_init(&input, shell, NULL);
    struct error *error = stored_input_open_word(&input, line);
    if (error == NULL) error = stored_input_as_file(&input, (struct archive_target){0}, &path);
    if (error == NULL) error = snapshot_file_status(input.opened.fs, path, &status);
    stored_input_deinit(&input);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    return shell_show(shell, &present_status, &status, NULL);
}

static const struct flag status_flags[] = {STORED_INPUT_WAL_FLAG,
                                           SOURCE_FLAG("from"),
                                           SOURCE_FLAG("data-dir"),
                                           {0}};

const struct command etcdutl_snapshot_status = {
    .name = "status",
    .usage = "<filename>",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Shows the hash, revision, number of keys and size of a snapshot",
    .examples = "snapshot status backup.db -w table",
    .flags = status_flags,
    .operand = OPERAND_SOURCE_WORD,
    .run = run_status,
};

/* ---- verify ---- */

static void verify_simple(struct print_target *target, const void *response)
{
    const struct snapshot_status *status = response;
    struct buf size = {0};
    text_humanize_bytes(&size, status->size);
    buf_printf(target->out, "%s can be restored: revision %" PRId64 ", %" PRIu64 " keys, %s\n",
               (const char *)target->detail, status->revision, status->keys, buf_string(&size));
    buf_deinit(&size);
}

static const struct presentation present_verified = {
    {verify_simple, status_fields, status_json, NULL, status_row}};

/* Whether the command has a wrong number of arguments. As in etcd, a snapshot file must be the only one;
 * several directories, or --from, are accepted. */
static bool has_wrong_count(const struct invocation *line)
{
    struct stat status;
    if (line->words.count == 1 || flag_changed(&line->flags, "from")) return false;
    return line->words.count == 0 || stat(word_string(&line->words, 0), &status) != 0 ||
           !S_ISDIR(status.st_mode);
}

static int verify_input(struct stored_input *input, const struct invocation *line)
{
    struct shell *shell = input->shell;
    const struct opened *opened = &input->opened;
    if (opened->kind == OPENED_BACKUPS) return etcdutl_verify_archive(shell, line, &opened->place);
    if (flag_changed(&line->flags, "max-age"))
        return shell_fail(shell, SHELL_FAILED, "--max-age needs a directory of backups, and %s is not one",
                          opened->path);

    struct snapshot_status status;
    const char *path;
    struct error *error = stored_input_as_file(input, (struct archive_target){0}, &path);
    bool skip_digest = path != opened->path || flag_bool(&line->flags, "skip-hash-check");
    if (error == NULL && input->is_uncertain)
        error = error_new(ERROR_INVALID, "%s cannot be restored as it is: `etcdutl doctor` shows the way",
                          opened->path);
    if (error == NULL) error = member_verify_snapshot(opened->fs, path, skip_digest);
    if (error == NULL) error = snapshot_file_status(opened->fs, path, &status);
    if (error != NULL) return stored_input_fail(input, error);
    return shell_show(shell, &present_verified, &status,
                      strcmp(opened->path, "-") == 0 ? "standard input" : opened->path);
}

static int run_verify(struct shell *shell, const struct invocation *line)
{
    if (flag_changed(&line->flags, "fetch-command")) {
        const struct archive_place originals = etcdutl_source_directories(shell, line, 0);
        return etcdutl_verify_archive(shell, line, &originals);
    }
    if (has_wrong_count(line))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "snapshot verify requires exactly one argument");

    struct stored_input input;
    stored_input_init(&input, shell, NULL);
    int status = shell_set_format(shell, &line->flags);
    if (status == SHELL_OK) status = etcdutl_open(&input, line, flag_string(&line->flags, "wal-dir"));
    if (status == SHELL_OK) status = verify_input(&input, line);
    stored_input_deinit(&input);
    return status;
}

static const struct flag verify_flags[] = {
    {"accept-doubts", 0, FLAG_BOOL, "false",
     "For a directory: pass although its newest state does not continue an earlier history", NULL},
    {"fetch-command", 0, FLAG_STRING, "",
     "Test-restore the remote copy instead, which this command (run without a shell) fetches into {dir}",
     NULL},
    ETCDUTL_ARCHIVE_FLAG,
    {"max-age", 0, FLAG_DURATION, "0s",
     "For a directory: also test-restore its newest point, and fail if that is older than this", NULL},
    PROGRESS_FLAG,
    {"skip-hash-check", 0, FLAG_BOOL, "false",
     "Do not check the file's SHA-256; a db file copied from a data directory has none", NULL},
    STORED_INPUT_WAL_FLAG,
    {0},
};

static const struct command snapshot_verify = {
    .name = "verify",
    .topic = TOPIC_RESTORE,
    .usage = "<filename> [options]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Checks that a backup can be restored",
    .examples = "snapshot verify backup.db\n"
                "snapshot verify backups --max-age 1h",
    .description =
        "Given a --backup-dir, it reads all its backups and its archive, and lists the times that can be "
        "restored, the gaps, and the damaged files. Damage makes it exit with 1. With --max-age, it also "
        "restores the newest point in $TMPDIR and compares its hash with the cluster's; 2 means too old.",
    .flags = verify_flags,
    .run = run_verify,
};

/* ---- restore ---- */

const struct flag etcdutl_restore_flags[] = {
    {"data-dir", 0, FLAG_STRING, "", "Data directory to create (empty: NAME.etcd)", NULL},
    {"name", 0, FLAG_STRING, "default", "Which member of --initial-cluster this is", NULL},
    {"initial-cluster", 0, FLAG_STRING, "default=http://localhost:2380",
     "All members of the new cluster, as name=URL,name=URL", NULL},
    {"initial-advertise-peer-urls", 0, FLAG_STRING, "http://localhost:2380",
     "URLs at which the other members will reach this one", NULL},
    {"initial-cluster-token", 0, FLAG_STRING, "etcd-cluster",
     "Token that identifies the new cluster; use the same one for all its members", NULL},
    {"bump-revision", 0, FLAG_UINT, "0",
     "Add this to the revision, so that clients never see it go back; needs --mark-compacted. With --from, 0 "
     "keeps the revision",
     NULL},
    {"mark-compacted", 0, FLAG_BOOL, "false",
     "Mark all earlier revisions as compacted, so that watchers start over; needs --bump-revision", NULL},
    ETCDUTL_ARCHIVE_FLAG,
    AT_FLAG("at", "The point in time to restore from an archive"),
    {"rev", 0, FLAG_INT, "0", "The revision to restore from an archive (0: the latest)", NULL},
    ETCDUTL_POINT_FLAG,
    RESTORE_AUTH_FLAG,
    {"dry-run", 0, FLAG_BOOL, "false", "Only show the archive's restore point and what it contains", NULL},
    {"initial-memory-map-size", 0, FLAG_UINT, "10737418240",
     "Bytes of address space to reserve for the database; 0 means the default", NULL},
    PROGRESS_FLAG,
    {"skip-hash-check", 0, FLAG_BOOL, "false",
     "Do not check the file's SHA-256; a db file copied from a data directory has none", NULL},
    {"wal-dir", 0, FLAG_STRING, "",
     "Separate directory for the write-ahead log (empty: inside the data directory)", NULL},
    {0},
};

static int check_bump(struct shell *shell, uint64_t amount, bool mark)
{
    if (amount > 0 && !mark)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--mark-compacted required if --revision-bump > 0");
    if (amount == 0 && mark)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "--mark-compacted specified but --revision-bump is not set");
    return SHELL_OK;
}

/* Changes the owner of the new files to that of their directory, since an empty volume is prepared for the
 * user that the member runs as. */
static struct error *give_to_volume_owners(const struct restore_options *options)
{
    TRY(etcdutl_chown_like(options->data_directory, options->data_directory));
    if (options->wal_directory[0] == 0) return NULL;
    TRY(etcdutl_chown_like(options->wal_directory, options->wal_directory));
    return etcdutl_chown_like(options->wal_directory, options->data_directory);
}

static int restore_input(struct shell *shell, const struct invocation *line, struct restore_options *options)
{
    bool is_dry_run = flag_bool(&line->flags, "dry-run");
    struct stored_input input;
    stored_input_init(&input, shell, is_dry_run ? NULL : options->data_directory);
    int status = etcdutl_restore_input(&input, line, options);
    stored_input_deinit(&input);

    struct error *error = status == SHELL_OK && !is_dry_run ? give_to_volume_owners(options) : NULL;
    return error == NULL ? status : etcdutl_fail(shell, SHELL_FAILED, error);
}

static int run_restore(struct shell *shell, const struct invocation *line)
{
    const struct flag_set *flags = &line->flags;
    if (has_wrong_count(line))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "snapshot restore requires exactly one argument");
    uint64_t amount = flag_find(flags, "bump-revision")->unsigned_integer;
    int result = check_bump(shell, amount, flag_bool(flags, "mark-compacted"));
    if (result != SHELL_OK) return result;
    const char *data = flag_string(flags, "data-dir"), *name = flag_string(flags, "name");
    struct restore_options options = {
        .name = name,
        .data_directory = data[0] != 0 ? data : arena_printf(shell->arena, "%s.etcd", name),
        .wal_directory = flag_string(flags, "wal-dir"),
        .initial_cluster = flag_string(flags, "initial-cluster"),
        .initial_cluster_token = flag_string(flags, "initial-cluster-token"),
        .initial_advertise_peer_urls = flag_string(flags, "initial-advertise-peer-urls"),
        .skip_hash_check = flag_bool(flags, "skip-hash-check"),
        .map_size = flag_find(flags, "initial-memory-map-size")->unsigned_integer,
        .bump_revision = amount,
        .fs = fs_real(),
        .logger = etcdutl_logger(shell),
        .sha1 = etcdutl_sha1,
    };
    return restore_input(shell, line, &options);
}

const struct command etcdutl_snapshot_restore = {
    .name = "restore",
    .topic = TOPIC_RESTORE,
    .usage = "<filename> [options]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Creates the data directory of one new member",
    .examples = "snapshot restore backup.db --data-dir new.etcd",
    .description =
        "The snapshot may be packed or in a directory, and may come from a pipe; - is standard input. With "
        "--from, any point in a continuous archive can be restored: --at, --rev, --point, or else the "
        "latest. The revision is then raised, so that watchers start over. For a whole cluster, `etcdutl "
        "restore` needs none of these options.",
    .flags = etcdutl_restore_flags,
    .run = run_restore,
};

static const struct command *const snapshot_children[] = {&etcdutl_snapshot_restore, &etcdutl_snapshot_status,
                                                          &snapshot_verify,          &etcdutl_snapshot_keep,
                                                          &etcdutl_snapshot_release, NULL};

const struct command etcdutl_snapshot = {
    .name = "snapshot",
    .topic = TOPIC_RESTORE,
    .usage = "<subcommand>",
    .summary = "Manages snapshots, the backups of a cluster",
    .children = snapshot_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
