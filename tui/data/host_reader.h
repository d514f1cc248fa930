/* host_reader: inspects the members on etcdtop's own host (tools/host/host.h), to read their logs and to explain why
 * one is down.
 *
 * Files and the journal may be slow, and a broken disk may never answer. So a detached thread does the reading, and
 * nobody waits for it. Handlers are called on the event loop's thread. */
#ifndef TUI_DATA_HOST_READER_H
#define TUI_DATA_HOST_READER_H

#include "net/loop.h"
#include "tools/host/member_log.h"
#include "tools/triage/collect/model.h"

struct host_reader;

/* The log of one of the cluster's members on this host. */
struct local_log {
    /* The number of members on this host. With no members, nothing else is set. */
    size_t members;
    char name[64];
    struct member_log log;
};

struct host_reader_handler {
    void *context;
    /* Delivers a report on why a member is down (tools/host/postmortem.h) or, with the serial 0, on the host itself
     * (tools/host/survey.h). The text is empty if nothing was found. */
    void (*on_report)(void *context, uint64_t serial, struct bytes text);
    /* Delivers the requested log. The handler may take ownership of the content, and must then leave the log empty. */
    void (*on_log)(void *context, struct local_log *log);
};

/* `root` is passed to host_init and `obstacle` to postmortem_write; both are copied. `is_found` says that the
 * endpoint was discovered on this host instead of given by the user. */
struct host_reader *host_reader_new(struct loop *loop, const char *root, const char *obstacle, bool is_found,
                                    const struct host_reader_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the reader without waiting for its thread. No handler is called afterwards. Accepts NULL. */
void host_reader_free(struct host_reader *reader);
/* Starts a reading if one is due; call it often. `log` is the index of the local member whose log is wanted, modulo
 * their number, or SIZE_MAX for none. */
void host_reader_poll(struct host_reader *reader, const struct model *model, size_t log);

#endif
