/* command: the table of etcdctl's commands.
 *
 * Each command is one `const struct command` in the file of its group. The table joins them into a tree:
 * root, groups, commands. Parsing, help, completion, the manual page, the interactive shell and the
 * dashboard's command line all use this table.
 *
 * The run function of a command receives everything it needs and returns an exit code (enum shell_exit, or
 * the status of a program that it ran). It never ends the process and keeps no state between calls. */
#ifndef SHELL_BASE_COMMAND_H
#define SHELL_BASE_COMMAND_H

#include "base/flag.h"

struct shell;
struct command;

enum { COMMAND_DEPTH_MAX = 3 };

/* The path from the root (at [0]) to a command. */
struct command_path {
    const struct command *steps[COMMAND_DEPTH_MAX];
    size_t depth; /* at least 1 */
};

/* One parsed command line. It is valid as long as the arena of the shell's current command. */
struct invocation {
    const struct command *command;
    const char *path; /* the command's full name, such as "lease grant" */
    struct flag_set flags;
    struct words words; /* positional arguments */
    struct words typed; /* the whole line, without the program */
    struct command_path route;
    struct bytes mistake; /* the unknown name, or what is wrong with a flag; ends with a zero byte */
};

enum command_property {
    COMMAND_ENDLESS = 1,          /* runs until interrupted */
    COMMAND_HANDLES_SIGNALS = 2,  /* cleans up when interrupted; other commands simply end with the process */
    COMMAND_SUPPORTS_DRY_RUN = 4, /* writes only through shell_call or a plan, so a dry run may run it */
    COMMAND_FINDS_CLUSTER = 16, /* if no endpoints are given, uses the current context or the local member */
    COMMAND_ONLY_READS = 32,    /* changes nothing in a cluster, so etcdtop --read-only allows it */
    COMMAND_TAKES_SECRETS = 64, /* its words may hold a password, so it stays out of histories */
    COMMAND_NEEDS_TERMINAL = 128, /* reads from the terminal, or runs a program that may */
    COMMAND_IS_LOCAL = 256,       /* does not connect, whatever its options say */
    /* in a session, later commands go to the context that this command names */
    COMMAND_CHANGES_CLUSTER = 512,
    /* a script with this command must record its changes, so that they can be undone */
    COMMAND_NEEDS_JOURNAL = 1024,
    /* Asks for confirmation on a terminal even as a one-shot command, which etcd's own commands never do. */
    COMMAND_ASKS = 2048,
    /* The command is not in etcd 3.6, so an abbreviation that also fits another command means that other
     * command. */
    COMMAND_LOSES_ABBREVIATION = 4096,
    COMMAND_DEFAULTS_TO_HELP =
        8192, /* A command group of etcd: without a known subcommand, it prints its help and succeeds. */
    COMMAND_NEEDS_OURS = 16384, /* needs methods that the original etcd lacks, so the help marks it */
    /* The command may wait or work for minutes, and leaves nothing to undo. So it can run beside other
     * commands. */
    COMMAND_TAKES_LONG = 32768,
};

/* The properties and password prompts of one command line, given its words and flags. */
struct command_traits {
    unsigned properties;
    size_t logins;        /* passwords that the line asks for to log in, besides that of --user */
    size_t new_passwords; /* input lines that are read for a user's new password */
};

/* Returns the command's traits, as modified by the line's words and flags. With --dry-run, any command only reads. */
struct command_traits invocation_traits(const struct invocation *line);

/* What a positional word names. Completion offers the existing ones. */
enum word_kind {
    WORD_TEXT, /* anything */
    WORD_KEY,
    WORD_MEMBER,
    WORD_LEASE,
    WORD_USER,
    WORD_ROLE,
    WORD_PERMISSION,
    WORD_FILE,
    WORD_COMMAND,
    WORD_VALUE,
    WORD_TTL,
    WORD_REVISION,
    WORD_PROGRAM, /* a program to run; the words after it are its arguments */
    WORD_LEARNER,
    WORD_VOTER,
    WORD_HELD_ROLE, /* a role of the user that the first word names */
    WORD_GRANT,     /* the key or range end of a permission of the role that the first word names */
};

enum { COMMAND_WORDS_MAX = 4 };

/* The topics by which the help is sorted, in their order. Each top-level command has a topic. A command in a
 * group has one if it is common enough for a row of its own. */
enum command_topic {
    TOPIC_NONE,
    TOPIC_KEYS,
    TOPIC_TROUBLE,
    TOPIC_PAST,
    TOPIC_BACKUP,
    TOPIC_SPACE,
    TOPIC_CLIENTS,
    TOPIC_MEMBERS,
    TOPIC_ACCESS,
    TOPIC_LEASES,
    TOPIC_RESTORE, /* this topic and the following ones are etcdutl's */
    TOPIC_REPAIR,
    TOPIC_CERTIFICATES,
    TOPIC_FILES,
    TOPIC_OTHER, /* for both etcdctl and etcdutl */
    COMMAND_TOPICS,
};

/* Which word or flag gives a command its prefix or source. operand.h converts the other spellings to that
 * one. */
enum command_operand {
    OPERAND_NONE,
    OPERAND_PREFIX_WORD,
    OPERAND_PREFIX_TARGET, /* a positional word of the form prefix:KEY */
    OPERAND_SOURCE_WORD,
    OPERAND_SOURCE_FROM,
    OPERAND_SOURCE_DATA_DIR,
};

/* What shell_invoke does with more words than a command's usage line has. */
enum command_surplus {
    SURPLUS_REFUSED,
    /* passes them to `run`, which uses them, or refuses them with the text and status that scripts know */
    SURPLUS_LEFT_TO_RUN,
};

struct command {
    const char *name;
    const char
        *usage; /* the usage line after the command's path; it also declares how many words there may be */
    enum command_surplus surplus;
    const char
        *wrong_count; /* the error for more or fewer words than `usage` has, in place of `surplus`; or NULL */
    const char *summary;
    const char *description;  /* further text, or NULL */
    const char *examples;     /* example lines without the program's name, and # comments; groups have none */
    const struct flag *flags; /* own flags, or NULL */
    const struct flag *inherited;          /* for groups: flags of all children, or NULL */
    const struct command *const *children; /* for groups; NULL terminated */
    /* Validates the line itself, before `run` and before a script begins. Returns an error text, or NULL if
     * the line is valid. May be NULL. */
    const char *(*check)(const struct invocation *line);
    int (*run)(struct shell *shell, const struct invocation *line);
    enum command_topic topic;
    enum command_operand operand;
    unsigned properties;
    /* Adjusts the traits that depend on words or flags. May be NULL. */
    void (*refine)(const struct invocation *line, struct command_traits *traits);
    enum word_kind takes[COMMAND_WORDS_MAX]; /* kinds of the positional words, in order */
    size_t range_end;                        /* the index of the word that ends a range of keys; 0: none */
    /* Environment variables that the command reads besides those of its flags; NULL terminated, or NULL. */
    const char *const *variables;
};

/* "etcdctl" with all its commands. */
extern const struct command command_root;
/* The flags that every command accepts. */
extern const struct flag command_global_flags[];
/* "etcdctl" with only put, get and del, and without global flags: the syntax of one operation in a
 * transaction. */
extern const struct command command_transaction_root;

static inline const struct command *command_of(const struct command_path *path)
{
    return path->steps[path->depth - 1];
}

/* Finds the command that `words` name, starting at `root`. The names of etcd's commands can be abbreviated, and
 * flags can stand between them. *rest is set to the words without the names. Returns false if a name is
 * unknown, and stores it in *unknown. */
bool command_find(const struct command *root, const struct words *words, struct arena *arena,
                  struct command_path *path, struct words *rest, struct bytes *unknown);

enum command_outcome { COMMAND_PARSED, COMMAND_WANTS_HELP, COMMAND_BAD_FLAG, COMMAND_UNKNOWN };
/* Finds the command, which may be a group or the root, and parses its flags. `defaults` may be NULL. */
enum command_outcome command_read(const struct command *root, const struct words *words,
                                  const struct flag_set *defaults, struct arena *arena,
                                  struct invocation *line);
/* Like command_read, for etcdctl's commands. Returns false, with line->command NULL, unless the words run a
 * command. */
bool command_parse(const struct words *words, struct arena *arena, struct invocation *line);
/* Whether the original etcdctl or etcdutl also has this child of `parent`. */
bool command_is_of_etcd(const struct command *parent, const struct command *child);
/* The child with this name, or the only command of etcd that it abbreviates. NULL if there is none. Our own commands
 * cannot be abbreviated, so a new one never makes an abbreviation ambiguous. */
const struct command *command_child(const struct command *parent, struct bytes name);
/* Writes `unknown command "x" for "etcdctl"`, with suggestions. */
void command_explain_unknown(struct buf *out, const struct command *root, struct bytes name);
/* The number of letters in which two names differ (Levenshtein distance, ignoring case). SIZE_MAX for long
 * names. */
size_t command_distance(const char *a, struct bytes b);
/* Returns the names below the root, separated by blanks, such as "lease grant". */
const char *command_path_text(const struct command_path *path, struct arena *arena);
/* The numbers of positional words that the command's usage line asks for and allows. */
size_t command_words_least(const struct command *command);
size_t command_words_most(const struct command *command);
/* All flags that apply to the command, with or without the global ones. */
void command_flags(const struct command_path *path, struct arena *arena, bool globals, struct flag_set *set);
/* The flags of the program itself, including the global ones. */
struct flag_set command_root_flags(const struct command *root, struct arena *arena);

typedef void command_visit_fn(void *context, const struct command_path *path);
/* Calls `visit` for each command, but not for groups, in the order of the table. */
void command_visit(const struct command *root, command_visit_fn *visit, void *context);
void command_visit_below(const struct command_path *path, command_visit_fn *visit, void *context);

#endif
