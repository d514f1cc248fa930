/* flag: command line flags, described in tables and parsed like Go's pflag.
 *
 * Each flag is a row in a table, which is used for parsing, help, completion and the manual page. A flag set
 * combines the tables that apply to a command (its own, its group's and the global one) and has a value for
 * each row. Flags may appear anywhere among the words; `--` ends them.
 *
 * Values are in the arena that was passed at creation. Names are borrowed from the tables. Reading a flag
 * that is not in the set, or with the wrong type, fails an assertion.
 */
#ifndef BASE_FLAG_H
#define BASE_FLAG_H

#include "base/arena.h"
#include "base/buf.h"

enum flag_type {
    FLAG_BOOL,
    FLAG_STRING,
    FLAG_STRINGS, /* comma-separated; the first use replaces the default, later ones append */
    FLAG_INT,     /* signed, 64 bits */
    FLAG_INT32,   /* signed, 32 bits */
    FLAG_UINT,
    FLAG_DURATION, /* nanoseconds */
};

struct flag {
    const char *name; /* NULL marks the end of a table */
    char shorthand;   /* 0: none */
    enum flag_type type;
    const char *initial; /* default value, as typed and as shown in the help; "": empty string */
    const char *help;
    const char *choices; /* values for completion, separated by blanks; may be NULL */
};

enum { FLAG_LIST_MAX = 1000 };

struct flag_value {
    const struct flag *flag;
    bool inherited; /* from the group's or the global table; can also be set by an environment variable */
    bool changed;   /* set on the command line */
    bool boolean;
    int64_t integer; /* also for durations */
    uint64_t unsigned_integer;
    const char *string;
    const char **list;
    size_t list_size;
};

/* Words of a command line. Each is followed by a zero byte, so .data can be used as a C string. */
struct words {
    struct bytes *items;
    size_t count;
};

struct flag_set {
    struct arena *arena;
    struct flag_value *values;
    size_t count;
    /* Whether `--` has ended the flags, and the words after it. These are also the last of the positional words. */
    bool has_separator;
    struct words separated;
    /* After flag_set_parse has failed: the name of an unknown flag, or the flag whose value is invalid. */
    const char *unknown;
    const struct flag *unread;
};

enum flag_outcome {
    FLAG_PARSED,
    FLAG_HELP,    /* -h or --help was given */
    FLAG_MISTAKE, /* `reason` is the text for "Error: ..." */
};

/* `own` is the command's table. `inherited` is a NULL-terminated array with the tables of its parents; it may
 * be NULL. If no table has a help flag, one is added. */
void flag_set_init(struct flag_set *set, struct arena *arena, const struct flag *own,
                   const char *command_name, const struct flag *const *inherited);
/* Uses the values in `from` as new defaults for flags with the same name. They do not count as changed. */
void flag_set_take_defaults(struct flag_set *set, const struct flag_set *from);
/* Parses `words`. Words that are not flags are stored in *rest, which is in the arena. */
enum flag_outcome flag_set_parse(struct flag_set *set, const struct words *words, struct words *rest,
                                 struct buf *reason) __attribute__((warn_unused_result));
/* Sets a value from text, as if it had been typed. Returns false and the reason if it is invalid. */
bool flag_set_assign(struct flag_set *set, struct flag_value *value, const char *text, struct buf *reason);

/* These return NULL if there is no such flag. */
struct flag_value *flag_find(const struct flag_set *set, const char *name);
struct flag_value *flag_find_shorthand(const struct flag_set *set, char shorthand);
bool flag_changed(const struct flag_set *set, const char *name);
bool flag_bool(const struct flag_set *set, const char *name);
const char *flag_string(const struct flag_set *set, const char *name);
/* Returns the value of an integer or duration flag. */
int64_t flag_int(const struct flag_set *set, const char *name);
uint64_t flag_uint(const struct flag_set *set, const char *name);
/* Formats the value like Go: "5s", "[a,b]". */
void flag_value_text(struct buf *out, const struct flag_value *value);

/* Appends a copy of a word. The copy is in the arena. */
void words_add(struct words *words, struct arena *arena, struct bytes word);
/* Converts a C array. The words are borrowed; the new array is in the arena. */
struct words words_from(struct arena *arena, int count, char **arguments);
static inline const char *word_string(const struct words *words, size_t index)
{
    return (const char *)words->items[index].data;
}

#endif
