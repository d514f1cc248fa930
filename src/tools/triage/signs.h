/* signs: the one classifier of text. Errors of the system, of etcd and of systemd, and the messages that members have
 * logged, reach us as words. signs.def turns them into kinds, and all further code decides by those. Any thread. */
#ifndef TOOLS_TRIAGE_SIGNS_H
#define TOOLS_TRIAGE_SIGNS_H

#include "conditions.pb-c.h"

#include <stdbool.h>

/* Where a text was found. The same words can mean different things in two places. */
enum sign_place {
    AT_ENDPOINT = 1 << 0,     /* the error of our own connection or call */
    AT_ENDPOINT_TLS = 1 << 1, /* the same, if it is known to be one of TLS */
    AT_PEER = 1 << 2,         /* of one member's connection to another */
    AT_SYSTEM = 1 << 3,       /* what the system has refused a member */
    AT_END = 1 << 4,          /* other errors on which a member stops; asked together with AT_SYSTEM */
    AT_CALL = 1 << 5,         /* with which a member has refused a client */
    AT_MESSAGE = 1 << 6,      /* a warning of a member that runs */
    AT_LINE = 1 << 7,         /* a line of a log that marks a step of the run */
    AT_UNIT = 1 << 8,         /* what systemd has done to a run */
    AT_EXIT = 1 << 9,         /* how systemd has seen it end */
    AT_PAST = 1 << 15,        /* a warning that only a timeline reads */
    AT_CALLER = 1 << 10,      /* why a member has turned a caller away, in its log */
};

/* What it means to follow a piece of advice, or to run a command. */
enum effect {
    STOPS_MEMBER = 1 << 0, /* one that runs */
    NEEDS_QUORUM = 1 << 1,
    LOSES_DATA = 1 << 2, /* gives up a member's copy */
    NEEDS_ROOT = 1 << 3, /* the role */
    NO_START = 1 << 4,   /* of a remedy: it is not followed by a start */
    NEEDS_ROOM = 1 << 5, /* on the disk, for a copy of the database */
};

enum sign {
    SIGN_NONE,
#define SIGN(name, ...) SIGN_##name,
#include "tools/triage/signs.def"
#undef SIGN
    SIGNS
};

struct sign_entry {
    const char *name;
    unsigned places;
    Cetcdpb__Resource resource;
    unsigned effects; /* of the remedy */
    const char *patterns, *meaning, *remedy;
};

/* The texts of SIGN_NONE are empty. */
const struct sign_entry *sign_entry(enum sign sign) __attribute__((returns_nonnull));
/* `places` is a set of enum sign_place. Safe with any text. */
enum sign sign_of(unsigned places, const char *text);

/* SIGN_NONE if there is none of that name. */
enum sign sign_named(const char *name);

/* The collector's words for what it has found at a port. Recordings keep nothing else of it. */
#define WORDS_HTTP_STATUS       "HTTP status"
#define WORDS_WAITS             "it runs, and waits for a quorum"
#define WORDS_LACKS_TLS         "the port does not speak TLS"
#define WORDS_WANTS_TLS         "the port wants TLS"
#define WORDS_WANTS_CERTIFICATE WORDS_WANTS_TLS " and a client certificate"

#endif
