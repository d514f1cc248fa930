/* commands: the entries of the command table, each defined in the file of its group. */
#ifndef SHELL_COMMANDS_COMMANDS_H
#define SHELL_COMMANDS_COMMANDS_H

#include "shell/base/help.h"
#include "shell/base/shell.h"

/* command_kv.c */
extern const struct command command_put, command_get, command_del, command_compaction;
/* Before a range is deleted, shows how many keys it has, and asks the user. Returns whether to go on. `when`
 * is appended to the question, such as " if the comparisons hold". */
bool command_confirm_deletion(struct shell *shell, const Etcdserverpb__DeleteRangeRequest *request,
                              const char *when);
/* command_txn.c, command_watch.c, command_lease.c */
extern const struct command command_txn, command_watch, command_lease;
/* command_endpoint.c, command_member.c, command_maintenance.c, command_snapshot.c */
extern const struct command command_endpoint, command_member, command_alarm, command_defrag,
    command_move_leader, command_downgrade, command_snapshot;
/* command_lock.c, command_mirror.c, command_check.c */
extern const struct command command_lock, command_elect, command_make_mirror, command_check;
/* command_export.c, command_import.c, command_diff.c */
extern const struct command command_export, command_import, command_diff;
/* command_du.c */
extern const struct command command_du;
/* command_client.c */
extern const struct command command_client, command_slow_log;
/* command_config.c */
extern const struct command command_config;
/* command_cert.c */
extern const struct command command_cert;
/* command_rule.c */
extern const struct command command_rule;
/* command_copy.c, command_revert.c */
extern const struct command command_cp, command_mv, command_revert;
/* command_edit.c, command_undo.c */
extern const struct command command_edit, command_undo;
/* command_diagnose.c */
extern const struct command command_diagnose, command_bundle;
/* command_backup.c */
extern const struct command command_backup;
/* command_context.c */
extern const struct command command_context;
/* command_auth.c */
extern const struct command command_auth, command_user, command_role;
/* command_information.c */
extern const struct command command_options;

#endif
