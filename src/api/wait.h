/* wait: the reasons for which a client's call can wait. A member attributes all the time of its calls to these, and
 * exports the sums as metrics. */
#ifndef API_WAIT_H
#define API_WAIT_H

/* What a call waits for, in the order in which it passes through the member. */
enum wait {
    WAIT_ADMISSION, /* a TLS handshake, the check of a password, or the client's rate limit */
    WAIT_PROCESSOR, /* a free thread, and the work of serving a read */
    WAIT_LOG,       /* the sync of this member's log */
    WAIT_QUORUM,    /* the other members: the network, their logs, or an election */
    WAIT_APPLY,     /* the applying of committed entries, including the call's own */
    WAIT_PAGES,     /* pages of the database that are not in memory */
    WAIT_LOCK,      /* the holder of a lock */
    WAIT_READER,    /* the call's own client, which is not reading what its stream sends */
    WAIT_OTHER,     /* only in the tools: calls are under way, and the metrics do not say why */
    WAITS,
};

/* Returns the wait's name, as used in metric labels and in JSON. */
static inline const char *wait_name(enum wait wait)
{
    static const char *const names[WAITS] = {"admission", "processor", "log",    "quorum", "apply",
                                             "pages",     "lock",      "reader", "other"};
    return names[wait];
}

#define WAIT_METRIC             "etcd_server_wait_seconds_total"
#define WAIT_CALLS_METRIC       "etcd_server_wait_calls_total"
#define WAIT_CONNECTIONS_METRIC "etcd_server_client_connections_total"

#endif
