/* etcdutl: runs one command from the command line. */
#include "shell/offline/etcdutl.h"

#include "backend/backend.h"
#include "base/optional_call.h"
#include "base/secret.h"
#include "base/standard_streams.h"
#include "base/utf8_locale.h"
#include "password/password.h"
#include "rescue/rescue.h"
#include "shell/base/help.h"

#include <errno.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static const struct flag global_flags[] = {
    {"timeout", 0, FLAG_DURATION, "10s",
     "How long to wait while another program has the database open (0: forever)", NULL},
    {"write-out", 'w', FLAG_STRING, "simple", "How to print results: simple, table, fields, json or protobuf",
     "simple fields json protobuf table"},
    {0},
};

static const struct command *const root_children[] = {
    &etcdutl_restore, &etcdutl_snapshot, &etcdutl_doctor,     &etcdutl_rescue, &etcdutl_auth,
    &etcdutl_member,  &etcdutl_cert,     &etcdutl_log,        &etcdutl_hashkv, &etcdutl_defrag,
    &etcdutl_migrate, &command_version,  &command_completion, &command_help,   NULL,
};

static const struct flag root_flags[] = {HELP_VERSION_FLAG, {0}};

static const struct command root = {
    .name = "etcdutl",
    .usage = "[command]",
    .summary = "Works on snapshots and on the data directories of stopped members",
    .flags = root_flags,
    .inherited = global_flags,
    .children = root_children,
};

/* ---- helpers for all commands; more are in etcdutl_common.c ---- */

int etcdutl_misuse(struct shell *shell, const struct invocation *line, const char *format, ...)
{
    struct buf reason = {0}, usage = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&reason, format, arguments);
    va_end(arguments);
    help_usage(&usage, &line->route, shell->arena);
    shell_print_error(shell, "Error: %s\n%s", buf_string(&reason), arena_take_text(shell->arena, &usage));
    return shell_fail(shell, SHELL_FAILED, "%s", arena_take_text(shell->arena, &reason));
}

int etcdutl_require(struct shell *shell, const struct invocation *line, const char *const *flags)
{
    struct buf missing = {0};
    int status = SHELL_OK;
    for (size_t i = 0; flags[i] != NULL; i++)
        if (!flag_changed(&line->flags, flags[i]))
            buf_printf(&missing, "%s\"%s\"", missing.size > 0 ? ", " : "", flags[i]);
    if (missing.size > 0)
        status = etcdutl_misuse(shell, line, "required flag(s) %s not set", buf_string(&missing));
    buf_deinit(&missing);
    return status;
}

struct node_config etcdutl_node_config(void)
{
    struct node_config config = member_offline_config();
    config.hash_password = password_hash_salted;
    return config;
}

/* ---- the manual ---- */

static const struct help_section sections[] = {
    {"EXIT STATUS", ".TP\n.B 0\nsuccess\n.TP\n.B 1\nthe operation failed, or the command line could not be "
                    "parsed\n.TP\n.B 2\ndoctor found something that cannot be used as it is\n.TP\n.B "
                    "4\nunknown output format\n.TP\n.B 128\nbad arguments\n"},
    {"SEE ALSO", ".BR etcd (1),\n.BR etcdctl (1),\n.BR etcdtop (1)\n"},
    {0},
};

static const struct help_manual manual = {
    .root = &root,
    .title = "offline work on etcd's data directories and snapshots",
    .synopsis = "\\fIcommand\\fR [\\fIoptions\\fR] [\\fIarguments\\fR]",
    .description = "works on files, without a server: a data directory must not be in use while it is "
                   "changed. Snapshots are only read. Log messages go to standard error.\n",
    .sections = sections,
};

/* ---- running a line ---- */

static int refuse_name(struct shell *shell, struct bytes name)
{
    struct buf reason = {0};
    command_explain_unknown(&reason, &root, name);
    shell_fail(shell, SHELL_FAILED, "%s", arena_take_text(shell->arena, &reason));
    return shell_fail(shell, SHELL_FAILED, "unknown command \"%s\" for \"etcdutl\"", (const char *)name.data);
}

static int run(struct shell *shell, const struct words *words)
{
    if (words->count == 1 && strcmp(word_string(words, 0), "--help-man") == 0) {
        shell_print(shell, "%s", help_man_page(&manual, shell->arena));
        return SHELL_OK;
    }

    struct invocation line;
    enum command_outcome outcome = command_read(&root, words, NULL, shell->arena, &line);
    if (outcome == COMMAND_UNKNOWN) return refuse_name(shell, line.mistake);
    if (outcome == COMMAND_BAD_FLAG)
        return etcdutl_misuse(shell, &line, "%s", (const char *)line.mistake.data);
    if (outcome == COMMAND_WANTS_HELP) return shell_show_help(shell, &line.route);
    if (line.command != &root || !flag_bool(&line.flags, "version")) return shell_invoke(shell, &line);
    shell_print(shell, "%s", help_version(&root, true, shell->arena));
    return SHELL_OK;
}

int main(int argument_count, char **arguments)
{
    arguments = secret_hide_arguments(argument_count, arguments);
    if (!standard_streams_ensure()) return EXIT_FAILURE;
    optional_call_prepare_threads();
    backend_limit_resident();
    fs_output_enlarge_portions();
    utf8_locale_start();
    struct shell shell;
    shell_init(&shell, shell_standard_streams(), NULL);
    struct words words = words_from(shell.arena, argument_count - 1, arguments + 1);
    int status = run(&shell, &words);
    shell_deinit(&shell);
    return status;
}
