/* etcdutl: works on data directories and snapshots without a server. etcdctl still has the commands to check
 * and restore snapshots, too. */
#ifndef SHELL_OFFLINE_ETCDUTL_H
#define SHELL_OFFLINE_ETCDUTL_H

#include "shell/base/shell.h"

/* etcdutl_snapshot.c */
extern const struct command etcdutl_snapshot, etcdutl_snapshot_restore, etcdutl_snapshot_status;
extern const struct flag etcdutl_restore_flags[];
/* etcdutl_restore.c */
extern const struct command etcdutl_restore;
/* etcdutl_cert.c */
extern const struct command etcdutl_cert;
/* etcdutl_backend.c */
extern const struct command etcdutl_defrag, etcdutl_hashkv, etcdutl_migrate;
/* etcdutl_rescue.c, etcdutl_edit.c, etcdutl_log.c */
extern const struct command etcdutl_doctor, etcdutl_rescue, etcdutl_auth, etcdutl_member, etcdutl_log;

/* A logger that writes to the shell's error stream in console format: time, level, caller, message and
 * fields, separated by tabs. The memory is in the shell's arena. */
const struct logger *etcdutl_logger(struct shell *shell);

/* Prints `Error: TEXT`, frees the error and returns the code. */
int etcdutl_fail(struct shell *shell, int code, struct error *error);
/* For invalid arguments: prints the error, the usage, and the error again. Returns SHELL_FAILED. */
int etcdutl_misuse(struct shell *shell, const struct invocation *line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns SHELL_OK if all the flags (NULL terminated) were given. Otherwise like etcdutl_misuse. */
int etcdutl_require(struct shell *shell, const struct invocation *line, const char *const *flags);
/* Like shell_set_format, for commands that have only the formats simple and json. */
int etcdutl_set_text_format(struct shell *shell, const struct invocation *line);
/* Checks that `path` exists. Returns NULL, or ERROR_NOT_FOUND with the error of stat(2) worded as in Go. */
struct error *etcdutl_stat(const char *path) __attribute__((warn_unused_result));

/* The state of waiting, for up to --timeout, while a server has the files locked. The user is told about the
 * wait. */
struct etcdutl_lock_wait {
    struct shell *shell;
    const char *path;
    const char *advice;     /* appended to the message about waiting */
    int64_t began, timeout; /* a timeout of 0 means no limit */
    bool told;
};

struct etcdutl_lock_wait etcdutl_lock_wait_of(struct shell *shell, const struct invocation *line,
                                              const char *path);
/* Returns whether to try again after *error. Frees the error if so. */
bool etcdutl_wait_for_lock(struct etcdutl_lock_wait *patience, struct error **error);

/* Returns the node configuration with which offline commands apply the entries of a log (rescue/rescue.h). */
struct node_config etcdutl_node_config(void);

/* Changes the owner of root's files at and below `path` to the owner of `like`, because a server that runs as another
 * user could not use them. Does nothing unless run as root. */
struct error *etcdutl_chown_like(const char *path, const char *like) __attribute__((warn_unused_result));

void etcdutl_sha1(struct bytes data, uint8_t digest[20]);

#endif
