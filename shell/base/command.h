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
    const char *path; /* "lease grant" */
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
    COMMAND_NO_ABBREVIATION =
        8, /* is never abbreviated, so that abbreviations of older commands stay unique */
    COMMAND_FINDS_CLUSTER = 16,    /* without endpoints, it takes the current context or the local member */
    COMMAND_ONLY_READS = 32,       /* changes nothing in a cluster, so etcdtop --read-only allows it */
    COMMAND_TAKES_SECRETS = 64,    /* its words may hold a password, so it stays out of histories */
    COMMAND_NEEDS_TERMINAL = 128,  /* reads what is typed, or runs a program that may */
    COMMAND_IS_LOCAL = 256,        /* does not connect, whatever its options say */
    COMMAND_CHANGES_CLUSTER = 512, /* in a session, the following commands go to the context that it names */
    COMMAND_NEEDS_JOURNAL = 1024,  /* a file with this command must remember its changes */
    COMMAND_ASKS = 2048, /* on a terminal also as a one-shot command, which those of etcd never do */
    COMMAND_LOSES_ABBREVIATION =
        4096, /* etcd 3.6 lacks it, so an abbreviation that also fits another command means that one */
    COMMAND_DEFAULTS_TO_HELP =
        8192, /* a group of etcd's, which without a known command prints its help and succeeds */
    COMMAND_NEEDS_OURS = 16384, /* the original etcd lacks its methods, so the help marks it */
    /* It may wait or work for minutes, and leaves nothing to undo. So it can run beside other commands. */
    COMMAND_TAKES_LONG = 32768,
};

/* What one line does. */
struct command_traits {
    unsigned properties;
    size_t logins;        /* passwords that it asks for to log in, besides that of --user */
    size_t new_passwords; /* lines that it reads for a user's new password */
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
    WORD_PROGRAM, /* and the words after it are the program's */
};

enum { COMMAND_WORDS_MAX = 4 };

/* The jobs by which the help is sorted, in its order. Each top-level command has one. A command in a group has one if
 * it is common enough for a row of its own. */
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
    TOPIC_RESTORE, /* from here on, etcdutl's */
    TOPIC_REPAIR,
    TOPIC_CERTIFICATES,
    TOPIC_FILES,
    TOPIC_OTHER, /* of both */
    COMMAND_TOPICS,
};

/* Where a command reads its prefix or source. operand.h converts the other spellings. */
enum command_operand {
    OPERAND_NONE,
    OPERAND_PREFIX_WORD,
    OPERAND_PREFIX_TARGET, /* the word prefix:KEY */
    OPERAND_SOURCE_WORD,
    OPERAND_SOURCE_FROM,
    OPERAND_SOURCE_DATA_DIR,
};

/* What shell_invoke does with more words than a command's usage line has. */
enum command_surplus {
    SURPLUS_REFUSED,
    SURPLUS_WARNS,       /* etcd or an earlier release ignores them, so scripts may have them */
    SURPLUS_LEFT_TO_RUN, /* which uses them, or refuses them with the text and status that scripts know */
};

struct command {
    const char *name;
    const char
        *usage; /* the usage line after the command's path; it also declares how many words there may be */
    enum command_surplus surplus;
    const char
        *wrong_count; /* the error for more or fewer words than `usage` has, in place of `surplus`; or NULL */
    const char *summary;
    const char *description;      /* further text, or NULL */
    const char *examples;         /* lines without the program's name, and # comments; groups have none */
    const struct flag *flags;     /* own flags, or NULL */
    const struct flag *inherited; /* for groups: flags of all children, or NULL */
    const struct command *const *children; /* for groups; NULL terminated */
    /* Finds what is wrong with the line itself: before `run`, and before a script begins. Returns NULL if nothing is.
     * May be NULL. */
    const char *(*check)(const struct invocation *line);
    int (*run)(struct shell *shell, const struct invocation *line);
    enum command_topic topic;
    enum command_operand operand;
    unsigned properties;
    /* Adjusts the traits that depend on words or flags. May be NULL. */
    void (*refine)(const struct invocation *line, struct command_traits *traits);
    enum word_kind takes[COMMAND_WORDS_MAX]; /* kinds of the positional words, in order */
    size_t range_end;                        /* the index of the word that ends a range of keys; 0: none */
    const char *const *variables; /* that it reads besides those of flags; NULL terminated, or NULL */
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

/* Finds the command that `words` name, starting at `root`. Names can be abbreviated if they stay unique, and
 * flags can stand between them. *rest is set to the words without the names. Returns false if a name is
 * unknown, and stores it in *unknown. */
bool command_find(const struct command *root, const struct words *words, struct arena *arena,
                  struct command_path *path, struct words *rest, struct bytes *unknown);

enum command_outcome { COMMAND_PARSED, COMMAND_WANTS_HELP, COMMAND_BAD_FLAG, COMMAND_UNKNOWN };
/* Finds the command, which may be a group or the root, and parses its flags. `defaults` may be NULL. */
enum command_outcome command_read(const struct command *root, const struct words *words,
                                  const struct flag_set *defaults, struct arena *arena,
                                  struct invocation *line);
/* The same for etcdctl. Returns false, with line->command NULL, unless the words run a command. */
bool command_parse(const struct words *words, struct arena *arena, struct invocation *line);
/* The child with this name, or the only one that it abbreviates. NULL if there is none. */
const struct command *command_child(const struct command *parent, struct bytes name);
/* `unknown command "x" for "etcdctl"` with suggestions. */
void command_explain_unknown(struct buf *out, const struct command *root, struct bytes name);
/* The number of letters in which two names differ (Levenshtein distance, ignoring case). SIZE_MAX for long
 * names. */
size_t command_distance(const char *a, struct bytes b);
/* "lease grant": the names below the root, separated by blanks. */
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
