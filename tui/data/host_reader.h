/* local: asks this host about its members (tools/host/host.h) while the dashboard runs: why one is down, and what it
 * logs.
 *
 * Files and the journal may be slow, and a broken disk may never answer. So a thread does the reading, for which
 * nobody waits. Handlers are called on the loop's thread. */
#ifndef TUI_DATA_HOST_READER_H
#define TUI_DATA_HOST_READER_H

#include "net/loop.h"
#include "tools/host/member_log.h"
#include "tools/triage/collect/model.h"

struct host_reader;

/* The log of one of the cluster's members on this host. */
struct local_log {
    size_t members, which; /* how many there are, and which this is; with 0 members nothing else is set */
    char name[64];
    struct member_log log;
};

struct host_reader_handler {
    void *context;
    /* The text is that of tools/host/postmortem.h, or with the serial 0 of tools/host/survey.h.
 * Empty: the host has nothing to say about this member. */
    void (*on_report)(void *context, uint64_t serial, struct bytes text);
    void (*on_log)(void *context, struct local_log *log); /* may take the log, and leave it empty */
};

/* `root` and `obstacle` are as for host_init and postmortem_write. They are copied. `is_found`: the endpoint
 * was taken from this host. */
struct host_reader *host_reader_new(struct loop *loop, const char *root, const char *obstacle, bool is_found,
                                    const struct host_reader_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Calls no handler, and does not wait. Accepts NULL. */
void host_reader_free(struct host_reader *reader);
/* Call this often: it begins to read only if that is due. `log` is the number of the wanted log, modulo the
 * number of members; SIZE_MAX: none is wanted. */
void host_reader_poll(struct host_reader *reader, const struct model *model, size_t log);

#endif
