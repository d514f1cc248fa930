/* context: chooses the cluster for a command line without endpoints. That is either a named context, or the member on
 * this host (tools/host/host.h).
 *
 * Contexts are kept in $XDG_CONFIG_HOME/etcdctl/contexts.yaml, or below ~/.config:
 *
 *     version: 1
 *     current: prod
 *     contexts:
 *       prod:
 *         endpoints: https://10.0.0.1:2379,https://10.0.0.2:2379
 *         cacert: /home/me/prod/ca.crt
 *         far-members: tokyo-1,tokyo-2
 *
 * A context's entries are etcdctl's global options. Passwords and tokens are never stored. */
#ifndef SHELL_BASE_CONTEXT_H
#define SHELL_BASE_CONTEXT_H

#include "base/error.h"
#include "base/flag.h"

struct client_options;
struct shell;
struct invocation;

enum { CONTEXTS_MAX = 1000 };

/* The global options that a context can store. */
enum context_option {
    CONTEXT_ENDPOINTS,
    CONTEXT_CACERT,
    CONTEXT_CERT,
    CONTEXT_KEY,
    CONTEXT_USER,
    CONTEXT_INSECURE_TRANSPORT,
    CONTEXT_SKIP_VERIFY,
    CONTEXT_DISCOVERY,
    CONTEXT_DISCOVERY_NAME,
    CONTEXT_FAR_MEMBERS,
    CONTEXT_STANDBY_MEMBERS,
    CONTEXT_OPTIONS,
};

extern const char *const context_options[CONTEXT_OPTIONS];

struct context {
    const char *name;
    const char *values[CONTEXT_OPTIONS]; /* the value of each option; NULL means the option's default */
};

/* Whether the context has endpoints, or a domain for DNS discovery. */
bool context_names_cluster(const struct context *context);

/* The contents of contexts.yaml, allocated in the caller's arena. */
struct contexts {
    const char *path;      /* NULL if HOME is not set */
    const char *current;   /* the name of the current context, or "" */
    struct context *items; /* has room for one more context */
    size_t count;
    bool is_whole; /* all of the file was read, or there is none; otherwise contexts_write refuses */
};

/* Reads contexts.yaml. A missing file counts as empty. */
struct error *contexts_read(struct contexts *contexts, struct arena *arena, char **environment)
    __attribute__((warn_unused_result));
struct error *contexts_write(const struct contexts *contexts) __attribute__((warn_unused_result));
/* Returns NULL if no context has this name. */
struct context *contexts_find(const struct contexts *contexts, const char *name);
/* Returns the error for an unknown context, which lists the known ones. */
struct error *contexts_not_found(const struct contexts *contexts, const char *name)
    __attribute__((returns_nonnull, warn_unused_result));

/* Sets the connection options that --context or --local stand for, and sets shell->found. Options typed on
 * the command line are kept. Given neither flag and no endpoints, a command with COMMAND_FINDS_CLUSTER uses
 * the current context, or else the local member. Returns SHELL_OK, or an exit code after printing the
 * error. */
int context_apply(struct shell *shell, const struct invocation *line) __attribute__((warn_unused_result));
/* Keeps passwords and tokens away from untrusted local processes when an endpoint was discovered, on this
 * host or in the member list, instead of being named by the user. Credentials may go to endpoints that the
 * user named; any other local socket must belong to one of host_trusted_users.
 *
 * Fails if the discovered endpoint is untrusted, and sets options->recipients for later connections. A
 * one-shot command that the original etcdctl also has is guarded only with --local. */
int context_guard(struct shell *shell, const struct invocation *line, struct client_options *options)
    __attribute__((warn_unused_result));

#endif
