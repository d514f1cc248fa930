/* Shared by connections.c, which runs on the I/O loops, and the other files, which run on the node's thread. */
#ifndef SERVER_ACCOUNTING_ACCOUNTING_INTERNAL_H
#define SERVER_ACCOUNTING_ACCOUNTING_INTERNAL_H

#include "accounting/authors.h"
#include "accounting/ledger.h"
#include "accounting/locks.h"
#include "accounting/slow_log.h"
#include "server/accounting/accounting.h"
#include "server/accounting/trust_report.h"
#include "server/conditions/tcp_counters.h"

#include <pthread.h>
#include <stdatomic.h>

struct accounting_loop;

/* A client's connection. Its I/O loop creates the struct, and the node thread frees it on receiving a note
 * with is_last set. */
struct connection {
    /* Used only by the connection's I/O loop. */
    struct grpc_caller shared; /* reference count; held by the transport, each call and each watch stream */
    struct transport_watcher watcher;
    struct transport *transport; /* NULL: closed */
    LIST_ENTRY(connection) link; /* the node thread reads it, so accounting.users guards changes */
    int64_t opened_at, called_at;
    enum api_method_id method;    /* the method of the latest call */
    struct tcp_counters counters; /* the kernel's counters at the last sample */
    struct loop_timer silence;    /* fires to add a placeholder that has made no call to the client list */
    bool is_listed;               /* this placeholder was reported to the node thread for the client list */

    /* The name of the connection's most recent user, guarded by the mutex accounting.users. The array also
     * keeps the I/O loop's fields and the node thread's fields in different cache lines. */
    uint8_t user[CALLER_TEXT_MAX];
    size_t user_size;

    /* Used only by the node's thread. */
    struct ledger_connection *account; /* the connection's statistics; NULL until its first request */
    struct caller *caller;             /* the client to which `account` belongs */
    struct buf token;                  /* cached simple token of the account's user; may be empty */
    bool is_counted;                   /* the handshake has been charged */

    atomic_bool is_killed;
    /* the client was told to reconnect, so connections_review skips this connection */
    atomic_bool is_drained;
    atomic_bool is_surplus; /* connections_review has asked the I/O loop to close this connection */
    /* Set at creation, so any thread may read them. */
    struct accounting_loop *loop;
    struct caller *names; /* address and certificate, but no user or agent */
    const void *identity;
    int64_t handshake_time;
    struct trust_path path; /* the CAs behind the client's certificate */
    bool is_placeholder;    /* represents an accepted connection that has made no call yet */
};

/* A message from an I/O loop to the node's thread. It says that a call has ended, that a connection without
 * calls should appear in the client list, or that a connection is no longer used. */
struct note {
    struct note *next;
    struct connection *connection;
    bool is_last; /* free the connection; the other fields are unset */
    struct accounting_end end;
    struct bytes agent;
    int64_t began, ended;
    uint64_t bytes_in, bytes_out;
};

/* Remembers who made a proposal that no request is waiting for, for example after a timeout. If the slot is
 * reused before the entry is applied, only the user named in the entry is known. */
struct pending_author {
    uint64_t proposal; /* the proposal's id; 0: the slot is free */
    enum api_method_id method;
    struct caller *caller; /* NULL: the member itself is revoking an expired lease */
};

enum { PENDING_AUTHORS_MAX = 1 << 15 };

struct accounting {
    struct node_observer observer;
    struct accounting_loop *loops; /* a list that does not change once the loops run */
    atomic_uint_least64_t socket_count;
    pthread_mutex_t users;
    struct audit *audit; /* NULL: there is no audit log */
    struct trust_report trust;

    /* Used only by the node's thread. */
    struct ledger *ledger;
    struct slow_log *slow_log;
    struct authors *authors;
    struct locks locks;
    size_t slow_streams; /* watch streams whose clients do not keep up, at the last count */
    int64_t ticked_at;
    struct buf scratch;
    struct buf last_alarm;                  /* the encoded request of the last alarm entry */
    struct pending_author *pending_authors; /* indexed by the low bits of the proposal's id */
};

/* ---- accounting.c ---- */

/* Whether the call has certainly had no effect. Any thread. */
bool accounting_end_is_refusal(const struct accounting_end *end);
/* Enters a note from an I/O loop into the tables. `node` is NULL once the node has stopped. */
void accounting_apply_note(struct accounting *accounting, struct node *node, const struct note *note);

/* ---- client_waits.c ---- */

/* Updates the lock queues from an applied entry. `author` is NULL unless a client of this member wrote it. */
void client_waits_apply_changes(struct accounting *accounting, const struct node_effect *effect,
                                struct caller *author);
/* Rebuilds the lock queues from the store, after a start or after installing a snapshot. */
void client_waits_find_locks(struct accounting *accounting, struct node *node);
void client_waits_on_tick(void *context, struct node *node);

/* ---- connections.c ---- */

/* Asks the connection's loop to close it. Node thread. */
void connection_kill(struct connection *connection);
/* Processes the remaining notes, and frees the state of all loops. */
void accounting_free_loops(struct accounting *accounting);

#endif
