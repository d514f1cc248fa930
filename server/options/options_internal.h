/* Shared by the files of this folder: the rows of the option table, and values before they are stored. */
#ifndef SERVER_OPTIONS_OPTIONS_INTERNAL_H
#define SERVER_OPTIONS_OPTIONS_INTERNAL_H

#include "base/help_text.h"
#include "server/options/options.h"

enum option_type {
    OPTION_STRING,
    OPTION_LIST,          /* strings separated by commas; also a YAML list in the file */
    OPTION_URLS,          /* one or more URLs */
    OPTION_OPTIONAL_URLS, /* URLs or "" */
    OPTION_ORIGINS,       /* URLs or "*" */
    OPTION_CHOICE,        /* one of `choices` */
    OPTION_GATES,
    OPTION_BOOL,
    OPTION_ANYTHING, /* accepts any value, and needs none */
    OPTION_UINT,
    OPTION_UINT32,
    OPTION_INT,
    OPTION_DURATION,
};

enum option_use {
    OPTION_LIVE,           /* sets a field */
    OPTION_RENAMED,        /* an old name of the option `other` */
    OPTION_GATE,           /* sets the feature gate `other` */
    OPTION_IMPLIES,        /* true sets the option `other` to `text`, unless it is set */
    OPTION_REFUSED,        /* any value but the default prevents startup; `text` says why */
    OPTION_WITHOUT_EFFECT, /* any value but the default logs `text`, if it is not NULL */
};

struct option {
    const char *name;
    enum option_type type;
    enum option_use use;
    size_t offset;       /* with OPTION_LIVE: the field's offset in struct options */
    const char *initial; /* the default */
    const char *help;    /* the help text; NULL: not shown in --help */
    const char *file;    /* key in the file, or "block/key"; NULL: same as name; "": not allowed in a file */
    const char *other;
    const char *text;
    const char *choices; /* the values of an OPTION_CHOICE, separated by "|", such as "new|existing" */
    const char *notice;  /* warning to log whenever the option is used; NULL: none */
    bool names_value;    /* the error repeats the invalid value, as in etcd */
    bool is_size;        /* the value is a number of bytes */
    bool is_ours;        /* not in etcd; the help says so */
};

extern const struct option option_table[];
extern const size_t option_count;
extern const struct help_text_group option_groups[];

const struct option *option_find(struct bytes name);

/* One value of any type. Lists and URLs stay strings. */
union option_value {
    const char *string;
    bool boolean;
    uint64_t unsigned_integer;
    int64_t integer;
};

/* Parses a value. On failure, `reason` receives the text that Go's flag package puts after the colon. */
bool option_read(const struct option *option, const char *text, union option_value *value,
                 struct buf *reason);
bool option_is_default(const struct option *option, const char *text);
/* Loads the current value of the field that an OPTION_LIVE row describes. */
void option_load(const struct options *options, const struct option *option, union option_value *value);
void option_store(struct options *options, const struct option *option, union option_value value);
/* The part of options_complete that must be repeated when an option of changeable.h has changed. */
struct error *options_complete_changeable(struct options *options) __attribute__((warn_unused_result));

/* Whether the start-up log shows the option, and its key there. */
bool options_is_logged(const struct option *option);
const char *options_logged_name(const struct option *option);

enum option_source { OPTION_FROM_DEFAULT, OPTION_FROM_FLAG, OPTION_FROM_ENVIRONMENT, OPTION_FROM_FILE };

/* What the user gave for one row of the table. */
struct option_given {
    const char *text;
    enum option_source source;
};

struct option_parser {
    struct options_parsed *parsed;
    struct option_given *given; /* one item for each row of option_table */
};

static inline struct option_given *option_given(struct option_parser *parser, const struct option *option)
{
    return &parser->given[option - option_table];
}

/* Adds a message that the server logs once its log is open. The note's strings must be static or owned by
 * parsed->memory. */
void options_note(struct options_parsed *parsed, struct options_note note);

/* In options_host.c: if the member listens on every address and no URLs to advertise were set, advertises the
 * source address of the default route, and adds a note about it. */
void options_advertise_default_host(struct options_parsed *parsed);

/* Reads the file into parser->given. */
struct error *options_read_file(struct option_parser *parser, const char *path)
    __attribute__((warn_unused_result));

/* Parses "A=true,B=false" into gates[], which must already hold the defaults or earlier values. set[] marks
 * the gates that were named; it may be NULL. */
bool options_gates_read(const char *text, bool gates[OPTIONS_GATE_COUNT], bool set[OPTIONS_GATE_COUNT],
                        struct buf *reason);
void options_gates_default(bool gates[OPTIONS_GATE_COUNT]);
/* Returns OPTIONS_GATE_COUNT for an unknown name. */
enum options_gate options_gate_find(struct bytes name);
/* Returns a static warning if the gate was changed but has no effect, else NULL. */
const char *options_gate_ignored(enum options_gate gate, const bool gates[OPTIONS_GATE_COUNT]);
/* Applies AllAlpha and AllBeta and checks the dependencies between gates. */
struct error *options_gates_complete(bool gates[OPTIONS_GATE_COUNT], const bool set[OPTIONS_GATE_COUNT])
    __attribute__((warn_unused_result));

#endif
