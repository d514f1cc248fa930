/* help: text made from the command table: help pages, usage lines, the manual page, completion scripts. */
#ifndef SHELL_BASE_HELP_H
#define SHELL_BASE_HELP_H

#include "base/help_text.h"
#include "shell/base/command.h"

/* The commands that every program has. */
extern const struct command command_version, command_completion, command_help;
/* The headings of command_global_flags. The first group is also on the program's page. */
extern const struct help_text_group command_global_groups[];

/* The help page of the last command in `path`. That of a program lists its commands by job. */
void help_page(struct help_text help, const struct command_path *path, bool is_in_shell, struct arena *arena);
/* Only the global options, as `etcdctl options` prints them. */
void help_global_options(struct buf *out, struct arena *arena);
/* The usage line and the flags, which follow a mistake in etcdutl or in an operation of a transaction. */
void help_usage(struct buf *out, const struct command_path *path, struct arena *arena);
/* The output of `version` and `--version`. Scripts read the two lines of `version`, which are etcd's, so only
 * `--version` adds our own release. */
const char *help_version(const struct command *root, bool with_release, struct arena *arena);
/* The row of `--version` among the flags of a root. */
#define HELP_VERSION_FLAG                                                                                    \
    {                                                                                                        \
        "version", 0, FLAG_BOOL, "false", "print the version and the release", NULL                          \
    }
/* The parts of a manual page that are not in the table, in man(7) markup. */
struct help_section {
    const char *title; /* NULL ends a list */
    const char *text;
};
struct help_manual {
    const struct command *root;
    const char *title;       /* text after the name, on one line */
    const char *synopsis;    /* text after the name */
    const char *description; /* continues the sentence that begins with the name */
    const struct help_section *sections;
};
/* For etcdctl. */
extern const struct help_manual command_manual;
const char *help_man_page(const struct help_manual *manual, struct arena *arena);
/* Writes a completion script for bash, zsh or fish. Returns false for other shells. */
bool help_completion_script(struct buf *out, const struct command *root, const char *shell_name,
                            struct arena *arena);

#endif
