/* host: the members of etcd that run on this host, or are set up to, and how to connect to them.
 *
 * They are found in the running processes, in the manifests of static pods, in the files of distributions such as
 * k3s, in systemd's units with their environment files, and in etcd's own YAML files. Proxies and gateways are
 * not members. The same member in several places counts once, and its process knows best.
 *
 * All paths in the results can be opened by this program: they begin with the root, and those of a container
 * are translated. So are those of sockets among the URLs at which a member listens. Nothing is written. A host
 * belongs to one thread at a time.
 *
 * Anybody can start a process that is called etcd, with any flags. So what a member names is opened with the rights
 * of its user (rights.c), and a process is a stranger's unless it is root's, the operator's, or that of an installed
 * service: it is in the service's control group, or its user owns the data directory that root's files name. */
#ifndef TOOLS_HOST_HOST_H
#define TOOLS_HOST_HOST_H

#include "base/arena.h"
#include "net/peer_user.h"

#include <sys/types.h>

/* The variable that names the folder in which the host's files are mounted, as in a debugging container. */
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

/* What has set a member up (installer.h). */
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

/* No text is NULL; "": none, or not known. */
struct host_member {
    struct arena *arena;
    const char *origin; /* where it was found: "process 812", or a file */
    const char *settings[HOST_SETTINGS];
    const char *client_cert, *client_key; /* named for etcdctl in its environment */
    const char *denied;                   /* a file with its settings that this user may not read */
    const char *mistake;                  /* which such file is missing or invalid, if it does not run */
    const char *unit;                     /* of systemd */
    const char *run_as;                   /* the user, by name or number, that its unit or manifest names */
    const char *log_file;                 /* of --log-outputs */
    const char *output_file;              /* to which stderr or stdout is led */
    const char *unit_output;              /* the file to which its unit leads them */
    const char *log_pattern;              /* of a container's log files, for host_glob */
    const char *program;                  /* as the kernel names it */
    enum host_installer distribution;     /* k3s or RKE2; otherwise HOST_BY_HAND */
    const char *distribution_unit, *distribution_folder; /* the folder only if it is not the usual one */
    bool is_pod;
    bool has_shared_log; /* other programs write to its journal or output, too */
    bool is_frozen;      /* by its control group */
    bool is_stopped;     /* its process, by a signal or a debugger */
    int tracer;          /* the debugger that holds it; 0: none does */
    int pid;             /* 0: it does not run */
    int last_pid;        /* at an earlier scan */
    bool is_strangers;
    struct host_user user; /* of its process, or else the owner of its data directory */
    bool has_own_network;  /* its addresses are those of a container */
};

struct host {
    char *root;    /* "": the real one */
    char *denied;  /* a place that may describe a member, but which this user may not read; or NULL */
    char *mistake; /* what is wrong with a manifest that cannot be read; or NULL */
    struct host_member
        members[HOST_MEMBERS_MAX]; /* running ones first, strangers' behind; then those with data */
    size_t count;
};

/* `root` may be NULL. Reads nothing yet. */
void host_init(struct host *host, const char *root);
void host_deinit(struct host *host);
/* Finds the members, which takes milliseconds. A process of the last scan that has ended stays as a member
 * that does not run. A parked etcd.yaml counts if no other member is in use. Earlier pointers into the host become
 * invalid. */
void host_scan(struct host *host);
/* Adds members that are stopped in ways that may hide them from a scan: that of a parked etcd.yaml, and the one that this
 * process's own ETCD_ variables describe, as in a container that runs a tool instead of the server. */
void host_add_stopped(struct host *host);

const char *host_setting_name(enum host_setting setting);
/* The member that has the port of this endpoint or of this peer URL; NULL: none of this host. Either may be "".
 * Unless `name` is "", only a member of that name counts for the endpoint. It may ask the resolver. */
const struct host_member *host_member_at(const struct host *host, const char *endpoint, const char *name,
                                         const char *peer_url);

/* Passes on the first MiB of each file in a folder that the member names, opened with the rights of its user, while `take`
 * returns true. Returns why some are left out, in the arena, or NULL. A missing folder counts as empty. */
typedef bool host_file_fn(void *context, const char *path, struct bytes content);
const char *host_member_read_folder(const struct host_member *member, const char *folder, struct arena *arena,
                                    host_file_fn *take, void *context);

/* How to connect. Texts are in the arena; "": none. */
struct host_access {
    const char *endpoint; /* always an address of this host, or of a container on it */
    const char *ca, *cert, *key;
    const char *note;                 /* one line that says what was taken, or what is missing */
    bool is_complete;                 /* nothing is missing */
    const struct host_member *member; /* that was chosen, until the next scan; or NULL */
};

/* Chooses the member that a user who names no endpoint means. Returns false if there is none or, unless it
 * `insists`, if the default endpoint answers without TLS. To find that out it may connect there, but nowhere
 * else. */
bool host_choose(const struct host *host, const char *default_endpoint, bool insists, struct arena *arena,
                 struct host_access *access);
/* With --listen-client-http-urls, a member's client port has no metrics. For the endpoints of a new model that lead to such
 * members of this host, this sets where they have them. A stranger's word does not count. */
struct model;
void host_set_metrics_endpoints(const char *root, struct model *model);
/* Call this before the certificates are used. A stranger could swap its files, so they are opened now and stay open,
 * and the paths become those of the descriptors. host_unpinned gives the name of such a file, for people. */
void host_pin_certificates(struct host_access *access, struct arena *arena);
const char *host_unpinned(struct arena *arena, const char *path);

/* Those whose sockets get credentials although the operator has not named them: root, the operator (also behind
 * sudo), and the users of the installed members. */
struct peer_users host_trusted_users(const struct host *host);
/* Connects to the endpoint if it is on this host, and sends nothing. Returns false if no owner is found. */
bool host_find_owner(const char *endpoint, uid_t *user);
/* Whether the URL names this host. It may ask the resolver. */
bool host_has_url(const char *url);
/* Whether anything accepts a connection at the URL, on any host, within a second. Nothing is sent. */
bool host_url_accepts(const char *url);

#endif
