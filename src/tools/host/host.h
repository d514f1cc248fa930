/* host: finds the etcd members that run on this host, or are set up to, and how to connect to them.
 *
 * It searches the running processes, the manifests of static pods, the files of distributions such as k3s, systemd's
 * units with their environment files, and etcd's own YAML files. Proxies and gateways are not members. A member
 * found in several places counts once, and the settings of its process take precedence.
 *
 * This program can open all paths in the results: they begin with host.root, and paths inside a container are
 * translated, including those of the sockets on which a member listens. Nothing is written. A host belongs to one
 * thread at a time.
 *
 * Anybody can start a process called etcd, with any flags. So the files that a member names are opened with the
 * privileges of its user (privileges.c), and a process is untrusted unless it belongs to root, the operator, or an
 * installed service. It belongs to a service if it is in the service's control group, or if its user owns the data
 * directory that root's files name.
 */
#ifndef TOOLS_HOST_HOST_H
#define TOOLS_HOST_HOST_H

#include "base/arena.h"
#include "net/peer_user.h"

#include <sys/types.h>

/* The environment variable that names the folder in which the host's files are mounted, as in a debugging
 * container. */
#define HOST_ROOT_VARIABLE "HOST_ROOT"

/* Where the kubelet reads static pods, and where an operator moves a manifest to stop its pod. */
#define HOST_MANIFESTS        "/etc/kubernetes/manifests"
#define HOST_PARKED_MANIFESTS "/etc/kubernetes"

enum { HOST_MEMBERS_MAX = 64, HOST_GROUPS_MAX = 64 };

/* The options of a member that matter here. host_setting_name gives their flags. */
enum host_setting {
    HOST_NAME,
    HOST_DATA_DIR,
    HOST_WAL_DIR,
    HOST_BACKUP_DIR,
    HOST_LISTEN_URLS,
    HOST_HTTP_URLS,
    HOST_METRICS_URLS,
    HOST_ADVERTISE_URLS,
    HOST_PEER_URLS,
    HOST_ADVERTISE_PEER_URLS,
    HOST_INITIAL_CLUSTER,
    HOST_FORCE_NEW_CLUSTER,
    HOST_CERT,
    HOST_KEY,
    HOST_CA,
    HOST_CERT_AUTH,
    HOST_AUTO_TLS,
    HOST_PEER_CERT,
    HOST_PEER_KEY,
    HOST_PEER_CA,
    HOST_CLIENT_CERT,
    HOST_CLIENT_KEY,
    HOST_PEER_CLIENT_CERT,
    HOST_PEER_CLIENT_KEY,
    HOST_LOG_OUTPUTS,
    HOST_CONFIG_FILE,
    HOST_SETTINGS,
};

/* The tool that installed a member (installer.h). */
enum host_installer {
    HOST_BY_HAND,
    HOST_BY_SYSTEMD,
    HOST_BY_MANIFEST,
    HOST_BY_KUBEADM,
    HOST_BY_K3S,
    HOST_BY_RKE2,
    HOST_INSTALLERS
};

struct host_user {
    uid_t id;
    gid_t group, groups[HOST_GROUPS_MAX];
    size_t group_count;
};

/* A member found on this host. Its strings are never NULL; "" means none or unknown. */
struct host_member {
    struct arena *arena;
    const char *origin; /* where it was found: "process 812", or a file */
    const char *settings[HOST_SETTINGS];
    const char *client_cert, *client_key; /* ETCDCTL_CERT and ETCDCTL_KEY in its environment */
    const char *denied;                   /* a settings file that this user may not read */
    const char *config_error;         /* if the member is down: which settings file is missing or invalid */
    const char *unit;                 /* the member's systemd unit */
    const char *run_as;               /* the user, by name or number, that its unit or manifest names */
    const char *log_file;             /* the file named by --log-outputs */
    const char *output_file;          /* the file to which stderr or stdout is redirected */
    const char *unit_output;          /* the file to which the unit redirects the output */
    const char *log_pattern;          /* matches the container's log files; see host_glob */
    const char *program;              /* the process name, as the kernel shows it */
    enum host_installer distribution; /* k3s or RKE2; otherwise HOST_BY_HAND */
    /* the distribution's systemd unit, and its data directory ("" for the default) */
    const char *distribution_unit, *distribution_folder;
    bool is_pod;
    bool uses_variables; /* the member's cluster options come from ETCD_ variables, not from flags */
    bool has_shared_log; /* other programs write to its journal or output, too */
    bool is_frozen;      /* the cgroup freezer has suspended the process */
    bool is_stopped;     /* a signal or a debugger has stopped the process */
    int tracer;          /* the pid of the attached debugger, or 0 */
    int pid;             /* 0 if the member is not running */
    int last_pid;        /* the last pid seen, in this scan or an earlier one */
    bool is_untrusted;
    struct host_user user; /* the owner of the process, or else of the data directory */
    bool has_own_network;  /* the member has its own network namespace */
};

struct host {
    char *root;         /* where the host's files are mounted; "" for / */
    char *denied;       /* a place that may describe a member, but which this user may not read; or NULL */
    char *config_error; /* what is wrong with a manifest that cannot be read; or NULL */
    /* In this order: running, running but untrusted, stopped with data, never used. */
    struct host_member members[HOST_MEMBERS_MAX];
    size_t count;
};

/* `root` may be NULL. Reads nothing yet. */
void host_init(struct host *host, const char *root);
void host_deinit(struct host *host);
/* Finds the members, which takes milliseconds. A member whose process has exited since the last scan stays in the
 * list, as stopped. An etcd.yaml in HOST_PARKED_MANIFESTS counts if no other member is in use. Earlier pointers into
 * the host become invalid. */
void host_scan(struct host *host);
/* Adds stopped members that a scan may miss: one whose etcd.yaml is in HOST_PARKED_MANIFESTS, and one described by
 * this process's own ETCD_ variables, as in a container that runs a tool instead of the server. */
void host_add_stopped(struct host *host);

const char *host_setting_name(enum host_setting setting);
/* Returns the local member that listens at `endpoint` or `peer_url`, or NULL. Either may be "". Unless `name` is "",
 * a match by endpoint must also have that name. May block on a DNS lookup. */
const struct host_member *host_member_at(const struct host *host, const char *endpoint, const char *name,
                                         const char *peer_url);

/* Calls `visit` with the first MiB of each file in `folder`, until it returns false. Files are opened with the
 * privileges of the member's user. Returns NULL, or a message in `arena` on why files were skipped. A missing folder
 * counts as empty. */
typedef bool host_file_fn(void *context, const char *path, struct bytes content);
const char *host_member_read_folder(const struct host_member *member, const char *folder, struct arena *arena,
                                    host_file_fn *visit, void *context);

/* How to connect to a local member. The strings are in the caller's arena; "" means none. */
struct host_access {
    const char *endpoint; /* always an address of this host, or of a container on it */
    const char *ca, *cert, *key;
    const char *note;                 /* tells the user which settings were chosen, or what is missing */
    bool is_complete;                 /* everything needed to connect was found */
    bool is_at_default;               /* a running member listens at the default endpoint */
    const struct host_member *member; /* the chosen member, or NULL; valid until the next scan */
};

/* Chooses the local member to connect to when the user names no endpoint. Returns false if there is no member. Unless
 * `insists` is set, it also returns false if the default endpoint answers without TLS. It may connect to that
 * endpoint to find out, but nowhere else. */
bool host_choose(const struct host *host, const char *default_endpoint, bool insists, struct arena *arena,
                 struct host_access *access);
/* With --listen-client-http-urls, a member's client port serves no metrics. This sets metrics_endpoint for each such
 * local member in a new model. Untrusted members are ignored. */
struct model;
void host_set_metrics_endpoints(const char *root, struct model *model);
/* Call this before the certificates are used. An untrusted member could swap its files, so they are opened now, and
 * the paths are replaced by those of the open descriptors. host_unpinned returns the original name. */
void host_pin_certificates(struct host_access *access, struct arena *arena);
const char *host_unpinned(struct arena *arena, const char *path);

/* Returns the users whose sockets may receive credentials although the operator has not named them: root, the
 * operator (also behind sudo), and the users of the installed members. */
struct peer_users host_trusted_users(const struct host *host);
/* Finds the user who owns the socket at a local endpoint, by connecting without sending. Returns false on failure. */
bool host_find_owner(const char *endpoint, uid_t *user);
/* Whether the URL names this host. May block on a DNS lookup. */
bool host_has_url(const char *url);
/* Whether anything accepts a connection at the URL, on any host, within a second. Nothing is sent. */
bool host_url_accepts(const char *url);

#endif
