/* audit: decides which requests go into the audit log, and formats their lines of JSON. The audit column of
 * api/methods.def classifies each method, audit_file.h writes the lines, and doc/audit.md describes them for users.
 * Node thread only, unless noted.
 *
 * A line shows only a request's keys and the fields that allowed_fields in audit.c lists. So no value or password
 * can get into it, whatever fields requests may gain.
 *
 * When a member applies an entry, it logs the entry only if it was the proposer. The proposal id shows this, even
 * after a restart. If a snapshot skips entries, or a crash loses the last lines, the member writes a line that
 * marks those revisions as a gap. tests/sim/test_sim_audit.c checks this. */
#ifndef SERVER_ACCOUNTING_AUDIT_H
#define SERVER_ACCOUNTING_AUDIT_H

#include "accounting/caller.h"
#include "api/method.h"
#include "base/error.h"
#include "base/log.h"

struct audit;
struct metrics_writer;
struct mvcc_change;
struct node_position;

/* The options --audit-log-*. Lists are separated by commas. */
struct audit_options {
    const char *path, *rotation;
    const char *events;
    const char *prefixes, *excluded_prefixes;
};

/* Checks the options and opens the file. Sets *audit to NULL if no path is configured. */
struct error *audit_open(const struct audit_options *options, const struct logger *logger,
                         struct audit **audit) __attribute__((warn_unused_result));
/* Starts the thread that writes the file. `audit` may be NULL. */
struct error *audit_start(struct audit *audit) __attribute__((warn_unused_result));
/* Stops the writer thread and frees `audit`, which may be NULL. */
void audit_close(struct audit *audit);
/* Sets the member's id, and reads how far earlier runs have logged. `folder` is DATA-DIR/member. */
void audit_set_member(struct audit *audit, uint64_t id, const char *folder);
/* Has --force-new-cluster logged as a gap, because it removes members without a request. */
void audit_set_forced(struct audit *audit);
/* Writes the counters of written and dropped lines. Any thread. */
void audit_write_metrics(struct metrics_writer *writer, struct audit *audit);

enum audit_event { AUDIT_CHANGE, AUDIT_READ, AUDIT_REFUSAL, AUDIT_EVENTS };

struct audit_record {
    enum api_method_id method;
    const struct caller *caller; /* NULL: the member itself, as when a lease expires */
    struct bytes request;        /* the method's request, encoded and checked */
    struct bytes error;          /* empty: the request succeeded */
    bool is_unconfirmed;         /* the call has failed, but may take effect all the same */
    int64_t revision;            /* the store's revision afterwards; 0: not shown */
    int64_t lease;               /* the lease that was granted or revoked; 0: none */
    const struct mvcc_change *changes;
    size_t change_count;
};

/* Reports that the node has started, installed a snapshot or is stopping. Logs a gap if entries were skipped. */
void audit_note_position(struct audit *audit, const struct node_position *position);

enum audit_entry_status {
    AUDIT_NOT_DUE, /* another member has proposed the entry, or an earlier run has recorded it */
    AUDIT_DUE,
    AUDIT_DUE_FROM_BEFORE, /* this member proposed the entry before its last restart */
};
/* Returns whether this member must log an entry. Call it for every applied entry. `revision` is the store's
 * revision after the entry, or 0 if the entry left it unchanged. */
enum audit_entry_status audit_note_entry(struct audit *audit, uint64_t proposal, uint64_t index,
                                         int64_t revision);

/* Whether --audit-log-events includes this event. `audit` may be NULL. */
bool audit_wants(const struct audit *audit, enum audit_event event);
/* Writes an audit line for the record, unless the --audit-log-* options filter it out. */
void audit_add(struct audit *audit, const struct audit_record *record);
/* Counts a refused request as a dropped audit line, if refusals are being audited. Any thread; `audit` may be
 * NULL. */
void audit_drop_refusal(struct audit *audit);

#endif
