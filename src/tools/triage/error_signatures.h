/* error_signatures: classifies error texts and log messages. Errors of the system, etcd and systemd reach triage only
 * as text. error_signatures.def lists the known errors, each with its patterns, its meaning and its remedy. The code
 * and the JSON reports call such a signature a "sign". All other code decides by signs, never by text. Any thread. */
#ifndef TOOLS_TRIAGE_ERROR_SIGNATURES_H
#define TOOLS_TRIAGE_ERROR_SIGNATURES_H

#include "conditions.pb-c.h"

#include <stdbool.h>

/* Where a text was found. The same words can mean different things in two places. */
enum sign_place {
    AT_ENDPOINT = 1 << 0,     /* the error of our own connection or call */
    AT_ENDPOINT_TLS = 1 << 1, /* an AT_ENDPOINT error that is known to come from TLS */
    AT_PEER = 1 << 2,         /* the error of one member's connection to another */
    AT_SYSTEM = 1 << 3,       /* the error of a member's system call */
    AT_END = 1 << 4, /* a member's fatal error that is not from a system call; used together with AT_SYSTEM */
    AT_CALL = 1 << 5,    /* the error with which a member refused a client's call */
    AT_MESSAGE = 1 << 6, /* a warning of a member that runs */
    AT_LINE = 1 << 7,    /* a log line that marks a stage in the life of a member's process */
    AT_UNIT = 1 << 8,    /* systemd's message about what it did to the member's process */
    AT_EXIT = 1 << 9,    /* how the process exited, according to systemd */
    AT_PAST = 1 << 15,   /* a warning that is classified only for the timeline of past events */
    AT_CALLER = 1 << 10, /* why a member has turned a caller away, in its log */
};

/* What following a piece of advice, or running a command, requires or causes. */
enum effect {
    STOPS_MEMBER = 1 << 0, /* stops a running member */
    NEEDS_QUORUM = 1 << 1,
    LOSES_DATA = 1 << 2,      /* discards a member's copy of the data */
    NEEDS_ROOT = 1 << 3,      /* needs etcd's root role */
    NO_START = 1 << 4,        /* the member is not to be started after this remedy */
    NEEDS_ROOM = 1 << 5,      /* needs disk space for a copy of the database */
    CHANGES_CLUSTER = 1 << 6, /* changes the cluster; a command without this flag only reads */
};

enum sign {
    SIGN_NONE,
#define SIGN(name, ...) SIGN_##name,
#include "tools/triage/error_signatures.def"
#undef SIGN
    SIGNS
};

struct sign_entry {
    const char *name;
    unsigned places;
    Cetcdpb__Resource resource;
    unsigned effects; /* the remedy's effects: a set of enum effect */
    const char *patterns, *meaning, *remedy;
};

/* Returns the sign's row of error_signatures.def. The texts of SIGN_NONE are empty. */
const struct sign_entry *sign_entry(enum sign sign) __attribute__((returns_nonnull));
/* Classifies a text. `places` is a set of enum sign_place. Safe with any text. */
enum sign sign_of(unsigned places, const char *text);

/* Returns the sign with this name, or SIGN_NONE. */
enum sign sign_named(const char *name);

/* The collector's error texts for what it finds at a port. Recordings store only these texts. */
#define WORDS_HTTP_STATUS       "HTTP status"
#define WORDS_WAITS             "it runs, and waits for a quorum"
#define WORDS_LACKS_TLS         "the port does not speak TLS"
#define WORDS_WANTS_TLS         "the port wants TLS"
#define WORDS_WANTS_CERTIFICATE WORDS_WANTS_TLS " and a client certificate"

#endif
