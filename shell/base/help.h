/* help: text made from the command table: help pages, usage lines, the manual page, completion scripts. */
#ifndef SHELL_BASE_HELP_H
#define SHELL_BASE_HELP_H

#include "base/help_text.h"
#include "shell/base/command.h"

/* The commands that every program has. */
extern const struct command command_version, command_completion, command_help;
/* The groups, with their headings, into which the help divides command_global_flags. The options of the first
 * group also appear on the program's main help page. */
extern const struct help_text_group command_global_groups[];

/* Writes the help page of the last command in `path`. The page of a program itself lists its commands by
 * topic. */
void help_page(struct help_text help, const struct command_path *path, bool is_in_shell, struct arena *arena);
/* Only the global options, as `etcdctl options` prints them. */
void help_global_options(struct buf *out, struct arena *arena);
/* Writes the usage line and the flags. They are shown after a usage error in etcdutl or in an operation of a
 * transaction. */
void help_usage(struct buf *out, const struct command_path *path, struct arena *arena);
/* Returns the output of `version`, or with `with_release` that of `--version`. Only `--version` adds a line
 * with cetcd's release, because scripts expect etcd's two lines from `version`. */
const char *help_version(const struct command *root, bool with_release, struct arena *arena);
/* The entry for `--version` in the flag table of a program's root command. */
#define HELP_VERSION_FLAG                                                                                    \
    {                                                                                                        \
        "version", 0, FLAG_BOOL, "false", "print the version and the release", NULL                          \
    }
/* A section of a manual page that is not generated from the command table, in man(7) markup. */
struct help_section {
    const char *title; /* NULL ends a list */
    const char *text;
};
struct help_manual {
    const struct command *root;
    const char *title;       /* the one-line summary after the program's name in the NAME section */
    const char *synopsis;    /* what follows the program's name in the SYNOPSIS section */
    const char *description; /* the DESCRIPTION section, without its first word, the program's name */
    const struct help_section *sections;
};
/* The texts of etcdctl's manual page. */
extern const struct help_manual command_manual;
const char *help_man_page(const struct help_manual *manual, struct arena *arena);
/* Writes a completion script for bash, zsh, fish or powershell. Returns false for other shells. */
bool help_completion_script(struct buf *out, const struct command *root, const char *shell_name,
                            struct arena *arena);

#endif
