/* event: what a line of a log says, as a type. messages.def gives each known message of etcd 3.2 to 3.7, and of this
 * server, its kind. No other part of the timeline reads the words of a line, except to learn who wrote it (writers.h). */
#ifndef TOOLS_TRIAGE_PAST_EVENT_H
#define TOOLS_TRIAGE_PAST_EVENT_H

#include "tools/logs/log_line.h"
#include "tools/triage/signs.h"

enum event_kind {
    EVENT_NONE,
    /* Each of these is a moment. */
    EVENT_STARTS, /* `value` is the seconds since the writer's last line before this start; 0: it has none */
    EVENT_SERVES,
    EVENT_STOPS,  /* on a signal */
    EVENT_FAILS,  /* on an error that it has logged, or has told a peer */
    EVENT_PANICS, /* on one that it has printed, perhaps without a time */
    EVENT_EXITS,  /* as systemd or the kernel has seen it */
    EVENT_LEADER, /* `value` is the term */
    EVENT_TRANSFER,
    EVENT_PEER_UP,
    EVENT_PEER_CLOSES,
    EVENT_MEMBER_ADDED,
    EVENT_MEMBER_REMOVED,
    EVENT_QUOTA_ENDS,
    EVENT_CORRUPT_ENDS,
    /* These repeat while a trouble lasts, so lines that follow each other closely are one event. */
    EVENT_NO_LEADER,
    EVENT_FIRST_REPEATING = EVENT_NO_LEADER,
    EVENT_CANNOT_JOIN,
    EVENT_DIAL_FAILS,   /* no connection to the peer comes about */
    EVENT_PROXY_FAILS,  /* the same, at a proxy */
    EVENT_PEER_SILENT,  /* the peer does not answer in time */
    EVENT_PEER_REFUSES, /* TLS fails, or the peer is another one than expected */
    EVENT_REJECTS,      /* TLS fails with a caller; `peer` is the member on the caller's host, if any */
    EVENT_REJECTS_PEER,
    EVENT_REJECTS_CLIENT,
    EVENT_DROPS,
    EVENT_SNAPSHOT_FAILS,
    EVENT_CLOCK_DRIFT,
    EVENT_SLOW_SYNC,
    EVENT_LATE_HEARTBEAT,
    EVENT_DEFRAGMENTS,
    EVENT_COMPACTS,
    EVENT_LARGE_READ,
    EVENT_SLOW_CALL,
    EVENT_FAILED_CALL,
    EVENT_REFUSED_CALL,
    EVENT_UNHEALTHY,
    EVENT_QUOTA,
    EVENT_CORRUPT,
    EVENT_ERROR,       /* a known one, with which the member runs on */
    EVENT_OTHER_ERROR, /* its message is not known. If it has a sign, it may be the member's last words */
    EVENT_KINDS
};

struct event {
    enum event_kind kind;
    enum sign sign;     /* of its error */
    bool is_mild;       /* a delay that is too short to make a call fail or a leader fall */
    bool is_state;      /* it is logged once, and holds until the peer is up or the alarm is disarmed */
    bool is_loose;      /* its line has no known format, so it may be prose */
    bool names_writer;  /* its line has the ID of the member that wrote it */
    int64_t begin, end; /* nanoseconds since 1970. A line about a delay counts from the delay's beginning */
    int64_t idle;       /* of that time: long pauses between its lines */
    double value;       /* the longest delay, in seconds */
    uint64_t count;     /* of lines */
    uint64_t peer_id;   /* 0: it is about no other member */
    uint64_t line;      /* the number of the line with the longest delay, or else of the first */
    char *quote;        /* its message and error */
    uint32_t writer;
    uint8_t member, peer; /* subjects as in facts.h, once all is read; FACTS_CLUSTER: none, or not known */
};

/* What a line tells about the members' identities. */
enum event_clue { CLUE_NONE, CLUE_OWN_ID, CLUE_SETTINGS, CLUE_PEER_URL };

struct classifier;

struct classifier *classifier_new(void) __attribute__((returns_nonnull, warn_unused_result));
void classifier_free(struct classifier *classifier);
/* Fills in the event, except for its quote and the members. Its kind is EVENT_NONE for most lines. */
enum event_clue classifier_read(struct classifier *classifier, const struct log_line *line,
                                struct event *event);

/* Returns a new string with the line's message and error, of bounded length and without passwords. */
char *event_quote(const struct log_line *line) __attribute__((returns_nonnull, warn_unused_result));
/* Returns the next member ID in the text, and moves `*text` behind it; 0: there is none. */
uint64_t event_next_id(const char **text);

#endif
