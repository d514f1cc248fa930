/* event: classifies a log line as a typed event, such as a start, an election or a slow sync. messages.def maps the
 * known messages of etcd 3.2 to 3.7, and of this server, to their kinds. No other part of the timeline reads the
 * text of a line, except to learn who wrote it (attribution.h). */
#ifndef TOOLS_TRIAGE_PAST_EVENT_H
#define TOOLS_TRIAGE_PAST_EVENT_H

#include "base/log_code.h"
#include "tools/logs/log_line.h"
#include "tools/triage/error_signatures.h"

enum event_kind {
    EVENT_NONE,
    /* The kinds before EVENT_FIRST_REPEATING happen at a single instant. */
    /* a warning or error that matches no known message, and was not logged for a while before */
    EVENT_NEW_ERROR,
    EVENT_STARTS, /* `value` is the seconds since the previous line, or 0 without one */
    EVENT_SERVES,
    EVENT_STOPS,  /* an orderly stop on a signal */
    EVENT_FAILS,  /* a fatal error, logged or sent to a peer */
    EVENT_PANICS, /* a fatal error that was only printed, perhaps without a time */
    EVENT_EXITS,  /* an exit that systemd or the kernel has logged */
    EVENT_LEADER, /* `value` is the term */
    EVENT_TRANSFER,
    EVENT_PEER_UP,
    EVENT_PEER_CLOSES,
    EVENT_MEMBER_ADDED, /* `value` is 1 for a learner */
    EVENT_PROMOTED,
    EVENT_MEMBER_REMOVED,
    EVENT_QUOTA_ENDS,
    EVENT_CORRUPT_ENDS,
    EVENT_UNFIT, /* `sign` says why the member is unfit */
    EVENT_FIT,
    EVENT_LOG_DAMAGED,
    EVENT_RULE_CHANGES,
    EVENT_OVERRIDE,
    /* lists the learners; used only inside the classifier, since before 3.6 no other line says that a new
     * member is a learner */
    EVENT_LEARNERS,
    /* The remaining kinds repeat while a problem lasts, so lines that follow closely merge into one event. */
    EVENT_NO_LEADER,
    EVENT_FIRST_REPEATING = EVENT_NO_LEADER,
    EVENT_CANNOT_JOIN,
    EVENT_DIAL_FAILS,   /* connecting to the peer fails */
    EVENT_PROXY_FAILS,  /* connecting to the proxy for a peer fails */
    EVENT_PEER_SILENT,  /* the peer does not answer in time */
    EVENT_PEER_REFUSES, /* TLS fails, or the peer is not the expected one */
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
    EVENT_RULE_DELAYS,
    EVENT_RULE_REFUSES,
    EVENT_UNHEALTHY,
    EVENT_QUOTA,
    EVENT_CORRUPT,
    EVENT_ERROR,       /* a known error that the member survives */
    EVENT_OTHER_ERROR, /* an unknown message; with a sign, it may have been fatal */
    EVENT_KINDS
};

struct event {
    enum event_kind kind;
    enum log_code code; /* the code of its row in messages.def, even if the line carries no code */
    enum sign sign;     /* the class of the line's error */
    bool is_mild;       /* a delay too short to fail a call or to cause an election */
    bool is_state;      /* logged once, but holds until the peer is up or the alarm is disarmed */
    bool is_loose;      /* its line has no known format, so it may be prose */
    bool is_printed;    /* its line has no time and level of its own */
    bool names_writer;  /* its line has the ID of the member that wrote it */
    int64_t begin, end; /* nanoseconds since 1970. A line about a delay counts from the delay's beginning */
    int64_t idle;       /* the long pauses between the event's lines, summed */
    double value;       /* the longest delay, in seconds */
    uint64_t count;     /* the number of lines merged into the event */
    uint64_t peer_id;   /* the peer that the event is about, or 0 */
    uint64_t line;      /* the number of the line with the longest delay, or else of the first */
    char *quote;        /* the message and error of that line */
    uint32_t topic;     /* for an unknown warning or error: a hash of its words; otherwise 0 */
    uint32_t name;      /* a hash of the name of the traffic rule or setting that it is about; otherwise 0 */
    uint32_t writer;
    uint8_t member, peer; /* member indexes, set by history_close; FACTS_CLUSTER if none or unknown */
};

/* What a line tells about the members' identities. */
enum event_clue { CLUE_NONE, CLUE_OWN_ID, CLUE_SETTINGS, CLUE_PEER_URL };

struct classifier;

struct classifier *classifier_new(void) __attribute__((returns_nonnull, warn_unused_result));
void classifier_free(struct classifier *classifier);
/* Fills in the event, except for its quote and the members. Its kind is EVENT_NONE for most lines. */
enum event_clue classifier_read(struct classifier *classifier, const struct log_line *line,
                                struct event *event);

/* Sets the kind and sign for a message of systemd about a member's unit. */
void event_read_exit(const char *message, struct event *event);
/* Returns a new string with the line's message and error, of bounded length and without passwords. */
char *event_quote(const struct log_line *line) __attribute__((returns_nonnull, warn_unused_result));
/* Returns the next member ID in the text, and moves `*text` behind it; 0: there is none. */
uint64_t event_next_id(const char **text);

#endif
