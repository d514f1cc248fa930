/* auth and member: changes to the data directory of a stopped member (rescue/edit.h). */
#include "base/escape.h"
#include "member/repair.h"
#include "password/password.h"
#include "rescue/edit.h"
#include "rescue/startup_repair.h"
#include "shell/base/operand.h"
#include "shell/offline/etcdutl.h"

#include <unistd.h>

static const struct flag directory_flags[] = {
    {"data-dir", 0, FLAG_STRING, "", "Data directory of the stopped member (required)", NULL},
    {"wal-dir", 0, FLAG_STRING, "", "The member's --wal-dir, if it has one", NULL},
    SOURCE_FLAG("from"),
    {0},
};

typedef struct error *edit_function(struct edit *edit, void *context);

static struct error *restore_file_owner(const struct member_options *options)
{
    struct datadir directory;
    datadir_init(&directory, options->data_directory, options->wal_directory);
    struct error *error = etcdutl_chown_like(directory.member, directory.database);
    if (error == NULL) error = etcdutl_chown_like(directory.wal, directory.database);
    datadir_deinit(&directory);
    return error;
}

static int run_edit(struct shell *shell, const struct invocation *line, edit_function *change, void *context)
{
    const struct member_options options = {
        .data_directory = flag_string(&line->flags, "data-dir"),
        .wal_directory = flag_string(&line->flags, "wal-dir"),
        .fs = fs_real(),
        .logger = &log_discard,
    };
    const struct node_config node = etcdutl_node_config();
    struct etcdutl_lock_wait lock_wait = etcdutl_lock_wait_of(shell, line, options.data_directory);
    struct edit edit;
    struct error *error;
    do error = edit_open(&edit, &options, &node);
    while (etcdutl_wait_for_lock(&lock_wait, &error));
    if (member_is_damage(error)) error = rescue_advise(&options, error);
    if (error == NULL) error = edit_close(&edit, change(&edit, context));
    if (error == NULL) error = restore_file_owner(&options);
    return error == NULL ? SHELL_OK : etcdutl_fail(shell, SHELL_FAILED, error);
}

static int check_line(struct shell *shell, const struct invocation *line, bool takes_words)
{
    if (takes_words != (line->words.count > 0))
        return etcdutl_misuse(shell, line,
                              takes_words ? "give at least one NAME=URL" : "accepts no arguments");
    return etcdutl_require(shell, line, (const char *const[]){"data-dir", NULL});
}

/* ---- auth ---- */

struct new_password {
    struct buf hash;
    size_t members;
};

static struct error *set_password(struct edit *edit, void *context)
{
    struct new_password *password = context;
    password->members = cluster_member_count(edit->cluster);
    return edit_root_password(edit, buf_bytes(&password->hash));
}

static int hash_password(struct shell *shell, struct bytes password, struct buf *hash)
{
    if (password.size == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "empty password: type one, or pipe it in");
    if (password_hash(password, PASSWORD_COST_DEFAULT, hash)) return SHELL_OK;
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s",
                      password.size > PASSWORD_SIZE_MAX ? PASSWORD_TOO_LONG : PASSWORD_HAS_ZERO);
}

static int read_password(struct shell *shell, struct buf *hash)
{
    bool is_typed = isatty(shell->streams.in.descriptor);
    struct buf first = {0}, second = {0};
    int status = shell_read_secret(shell, is_typed ? "New password for root: " : "", &first);
    if (status == SHELL_OK && is_typed) status = shell_read_secret(shell, "Type it again: ", &second);
    if (status == SHELL_OK && is_typed && !bytes_equal(buf_bytes(&first), buf_bytes(&second)))
        status = shell_fail(shell, SHELL_BAD_ARGUMENTS, "the passwords do not match");
    if (status == SHELL_OK) status = hash_password(shell, buf_bytes(&first), hash);
    buf_deinit(&first);
    buf_deinit(&second);
    return status;
}

static int run_reset_password(struct shell *shell, const struct invocation *line)
{
    struct new_password password = {0};
    int status = check_line(shell, line, false);
    if (status == SHELL_OK) status = read_password(shell, &password.hash);
    if (status == SHELL_OK) status = run_edit(shell, line, set_password, &password);
    if (status == SHELL_OK) shell_print(shell, "The root password has been reset.\n");
    if (status == SHELL_OK && password.members > 1)
        shell_print(shell,
                    "Only this member knows it. Start the member, and set the password on all members:\n"
                    "    etcdctl --endpoints THIS_MEMBER --user root user passwd root\n");
    buf_deinit(&password.hash);
    return status;
}

static const struct command reset_password = {
    .name = "reset-password",
    .topic = TOPIC_REPAIR,
    .usage = "--data-dir DIR",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Sets a new root password, typed or from standard input",
    .examples = "auth reset-password --data-dir m1.etcd",
    .flags = directory_flags,
    .operand = OPERAND_SOURCE_DATA_DIR,
    .run = run_reset_password,
};

static struct error *disable(struct edit *edit, void *context)
{
    return edit_disable_auth(edit, context);
}

static int run_disable(struct shell *shell, const struct invocation *line)
{
    bool was_enabled = false;
    int status = check_line(shell, line, false);
    if (status == SHELL_OK) status = run_edit(shell, line, disable, &was_enabled);
    if (status == SHELL_OK)
        shell_print(shell, was_enabled ? "Authentication is off. Users and roles are kept.\n"
                                       : "Authentication was already off.\n");
    return status;
}

static const struct command disable_auth = {
    .name = "disable",
    .topic = TOPIC_REPAIR,
    .usage = "--data-dir DIR",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Turns authentication off in a single-member cluster",
    .examples = "auth disable --data-dir m1.etcd",
    .flags = directory_flags,
    .operand = OPERAND_SOURCE_DATA_DIR,
    .run = run_disable,
};

static const struct command *const auth_children[] = {&disable_auth, &reset_password, NULL};

const struct command etcdutl_auth = {
    .name = "auth",
    .topic = TOPIC_REPAIR,
    .usage = "<subcommand>",
    .summary = "Resets the root password, or turns authentication off",
    .children = auth_children,
};

/* ---- member ---- */

struct move {
    struct cluster_initial moved;
    struct buf members; /* the member list after the change, for printing */
};

static struct error *move_members(struct edit *edit, void *context)
{
    struct move *move = context;
    TRY(edit_peer_urls(edit, &move->moved));
    for (size_t i = 0; i < cluster_member_count(edit->cluster); i++) {
        const struct cluster_member *member = cluster_member_at(edit->cluster, i);
        struct buf urls = {0};
        cluster_urls_join(&urls, &member->peer_urls);
        buf_printf(&move->members, "%llx, %s, %s\n", (unsigned long long)member->id, member->name,
                   buf_string(&urls));
        buf_deinit(&urls);
    }
    return NULL;
}

static int run_update(struct shell *shell, const struct invocation *line)
{
    struct move move = {0};
    struct buf text = {0};
    int status = check_line(shell, line, true);
    if (status != SHELL_OK) return status;
    for (size_t i = 0; i < line->words.count; i++)
        buf_printf(&text, "%s%s", i > 0 ? "," : "", word_string(&line->words, i));
    struct error *error = cluster_initial_parse(buf_string(&text), &move.moved);
    status = error == NULL ? run_edit(shell, line, move_members, &move)
                           : etcdutl_fail(shell, SHELL_BAD_ARGUMENTS, error_wrap(error, "expected NAME=URL"));
    buf_clear(&text);
    escape_text(&text, buf_bytes(&move.members));
    if (status == SHELL_OK)
        shell_print(shell, "%sMake the same change on every member before you start them.\n",
                    buf_string(&text));
    buf_deinit(&text);
    buf_deinit(&move.members);
    cluster_initial_deinit(&move.moved);
    return status;
}

static const struct command update_members = {
    .name = "update",
    .topic = TOPIC_REPAIR,
    .usage = "--data-dir DIR NAME=URL...",
    .summary = "Changes the peer URLs after all members have moved",
    .examples = "member update --data-dir m1.etcd m1=https://10.0.1.1:2380",
    .description = "The list has the same format as --initial-cluster; an id can be used instead of a name.",
    .flags = directory_flags,
    .operand = OPERAND_SOURCE_DATA_DIR,
    .run = run_update,
};

static const struct command *const member_children[] = {&update_members, NULL};

const struct command etcdutl_member = {
    .name = "member",
    .topic = TOPIC_REPAIR,
    .usage = "<subcommand>",
    .summary = "Edits the member list of a stopped member",
    .children = member_children,
};
