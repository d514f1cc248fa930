/* Internal interfaces of the search for local members (host.h).
 *
 * Each find_*.c searches one kind of place for a command line, and member_settings.c derives a member's settings
 * from it. choose_endpoint.c then decides how to connect, using address.c and credentials.c. Files are read through
 * files.c, or through privileges.c if a member has named them.
 */
#ifndef TOOLS_HOST_HOST_INTERNAL_H
#define TOOLS_HOST_HOST_INTERNAL_H

#include "base/command_line.h"
#include "base/yaml_document.h"
#include "tools/host/host.h"
#include "tools/triage/collect/host_report.h"

#include <openssl/x509.h>
#include <sys/stat.h>

/* ---- files.c ---- */

#define HOST_JOURNAL_TIMEOUT (3 * SECOND)

/* Prefixes an absolute path with host->root. */
const char *host_path(const struct host *host, struct arena *arena, const char *path);
/* Removes host->root from a path, which gives the path as the host itself sees it. */
const char *host_plain_path(const struct host *host, const char *path);
/* Returns the path of `name` in the same folder as `path`, or "" if `path` is "". */
const char *host_beside(struct arena *arena, const char *path, const char *name);
/* The paths below the root that match the pattern, sorted. */
struct words host_glob(const struct host *host, struct arena *arena, const char *pattern);
/* Opens a regular file for reading, or returns -1 with errno set. Opening a pipe could block, and opening a device
 * could have side effects, so both are refused. */
int host_open(const char *path);
/* Reads up to 1 MiB of a regular file, and strips a byte order mark. The result is NUL-terminated. On failure, its
 * `data` is NULL and errno is set. */
struct bytes host_read(struct arena *arena, const char *path);
/* Like host_read, for a result of host_open or host_member_open. Closes the file. */
struct bytes host_read_opened(struct arena *arena, int file);
/* Like host_read, but returns a C string, which is "" on failure. */
const char *host_read_text(struct arena *arena, const char *path);
/* Returns the trimmed, non-empty lines of a file; none on failure. */
struct words host_read_lines(struct arena *arena, const char *path);
/* Appends the rest of an open file, stopping after about `most` bytes, and closes it. Returns 0 or an errno. */
int host_read_rest(int file, size_t most, struct buf *out);
/* Returns the target of a symbolic link, or "" if the path is no link or may not be read. */
const char *host_read_link(struct arena *arena, const char *path);
/* Whether `path`, which may be NULL, leads to the file with this status. */
bool host_is_same_file(const char *path, const struct stat *wanted);
/* Parses an open YAML file and closes it. Returns NULL with errno set if it is unreadable or invalid. */
const struct document_value *host_read_yaml(struct arena *arena, int file);
/* Returns why etcd would reject this file as its --config-file, or "" if it looks valid. */
const char *host_config_error(struct arena *arena, const char *path, int file);
/* Looks up a key in a YAML mapping, which may be NULL. Returns NULL if the key is missing. */
const struct document_value *host_yaml_entry(const struct document_value *block, const char *key);
/* Like host_yaml_entry, but returns the text of a scalar, or else "". */
const char *host_yaml_text(const struct document_value *block, const char *key);
/* Call this after a failed read. If errno is EACCES, it records the path in host->denied. */
void host_note_denied(struct host *host, const char *path);
/* Runs journalctl with the NULL-terminated `arguments`, and passes its output to `on_text` until that returns false.
 * While journalctl is silent, `on_text` is called periodically with empty text. Returns false if the output is
 * incomplete. */
bool host_journal(const struct host *host, const char *const *arguments, int64_t timeout,
                  bool (*on_text)(void *context, struct bytes text), void *context);
/* Splits the text at the separator, trims each part, and drops the empty ones. */
struct words host_split(struct arena *arena, struct bytes text, char separator);
bool host_has_word(const struct words *words, const char *word);

/* ---- privileges.c ---- */

/* Turns an errno from host_member_open into a message for the user. */
const char *host_log_failure(struct arena *arena, const char *path, int failure);

/* Returns the user who ran this program through sudo, or 0. */
uid_t host_sudoer(void);
/* Opens a file that a member names, like host_open but with the privileges of the member's user. Use nothing else
 * for such files. The checks apply to the open file, not to its path. errno is EPERM if that user may not read it. */
int host_member_open(const struct host_member *member, const char *path);
/* Keeps a descriptor open for the life of the process. Returns its path in /proc/self/fd, or "". */
const char *host_pin(struct arena *arena, int file);

/* host_drop_privileges gives a thread that runs as root only the privileges of `user`, until it calls
 * host_restore_privileges with this saved state. The calls may be nested. */
struct host_saved_user {
    bool is_switched, was_dumpable;
    struct host_user own;
};
struct host_saved_user host_drop_privileges(const struct host_user *user);
void host_restore_privileges(struct host_saved_user *saved);

/* ---- command_line.c ---- */

/* The arguments, environment and file system view with which a program is started. */
struct launch {
    struct words arguments, variables;
    struct words variable_files; /* environment files that the command reads; not yet in `variables` */
    const char *directory;       /* the working directory; NULL if unknown */
    /* If the member runs in a container, `mounts` has pairs: a path inside, and the path on the host or "". */
    bool is_contained;
    struct words mounts;
    const char *process_root; /* such as "/proc/812/root", prefixed with host->root; or NULL */
};

/* Whether the program's name is that of an etcd server. */
bool host_is_server(const char *program);
/* Finds the etcd server in a command line, even if a shell, a wrapper such as nice, or docker run starts it. Returns
 * false if the command starts no server. */
bool launch_parse_command(struct launch *launch, struct arena *arena, const struct words *command);

/* ---- member_settings.c ---- */

/* Returns an empty member with its own arena. `origin` says where the member was found. */
struct host_member launch_new_member(const char *origin);
/* Fills in the member's settings as etcd would read them. Returns false if `launch` does not start a member. */
bool launch_describe(const struct launch *launch, const struct host *host, struct host_member *member);
/* How the API server of Kubernetes connects to etcd. All zeros if this host has no API server. Otherwise no text is
 * NULL. */
struct host_api_server {
    struct words endpoints;
    const char *ca, *cert, *key;
    const char *unit; /* the systemd unit; "" for a static pod */
};
struct host_api_server launch_describe_api_server(const struct launch *launch, const struct host *host,
                                                  const struct host_member *service);
/* Returns the items of a setting that is a comma-separated list. */
struct words host_setting_list(const struct host_member *member, enum host_setting setting,
                               struct arena *arena);
/* Whether the setting has its default only because a file is missing or invalid. */
bool host_setting_is_lost(const struct host_member *member, enum host_setting setting);

/* ---- host.c, find_*.c ---- */

/* Takes ownership of `member`, fills in its settings from `launch`, and adds it or merges it with a known one. */
void host_add(struct host *host, const struct launch *launch, struct host_member *member);

/* The functions below each search one kind of place, and pass what they find to host_add. */
void host_find_processes(struct host *host, struct arena *arena);
void host_read_manifest(struct host *host, struct arena *arena, const char *path);
void host_find_pods(struct host *host, struct arena *arena, const char *folder);
void host_find_distributions(struct host *host, struct arena *arena);
void host_find_units(struct host *host, struct arena *arena);
void host_find_files(struct host *host, struct arena *arena);

/* Reads the etcd flags of Kubernetes' API server from its manifest or its unit. */
struct host_api_server host_find_api_server(const struct host *host, struct arena *arena);
/* Reads a unit with its drop-ins. Returns false if it starts no member. `member` gets the log's location. */
bool host_read_unit(struct host *host, struct arena *arena, const char *unit, struct launch *launch,
                    struct host_member *member);
/* Whether any running process has `name` in its name. */
bool host_runs(const struct host *host, struct arena *arena, const char *name);
/* Finds the first unit whose name begins with `start`, and whose command has the word `role` unless that is NULL.
 * `launch` gets the unit's command and variables, and `member` the unit's name and the log's location. */
void host_find_service(struct host *host, struct arena *arena, const char *start, const char *role,
                       struct launch *launch, struct host_member *member);
/* Finds a process owned by root that has `name` in its name and `role` as its first argument. Appends its other
 * arguments to `arguments`. Stores the process's state in `member`, which may be NULL. */
void host_find_program(struct host *host, struct arena *arena, const char *name, const char *role,
                       struct words *arguments, struct host_member *member);
/* Returns the host name. If host->root is set, /etc/hostname below it takes precedence. */
const char *host_own_name(const struct host *host, struct arena *arena);

/* ---- stored_peers.c ---- */

struct host_stored_peers {
    struct words urls; /* a peer URL of each member, this one included */
    /* The peer URL of the second of two voters, if it was added and has never started; otherwise NULL. */
    const char *unstarted_url;
    bool is_complete; /* no part of the WAL was missing or damaged */
};
/* Reads the cluster's members from a member's data directory, without locking it. */
struct host_stored_peers host_read_stored_peers(const struct host *host, const struct host_member *member,
                                                struct arena *arena);

/* ---- address.c ---- */

struct host_url {
    /* `name` has no brackets. For a Unix socket it is the path, and `port` is "". */
    const char *scheme, *name, *port;
    bool is_secure, is_socket;
};

struct host_url host_url_parse(struct arena *arena, const char *text);
const char *host_url_text(struct arena *arena, const struct host_url *url);
bool host_is_wildcard(const char *name);
bool host_is_loopback(const char *name);
/* Whether the name stands for addresses of this host only. May block on a DNS lookup. */
bool host_is_own(const char *name);
/* Adds this host's name and addresses. */
void host_add_own_names(struct arena *arena, struct words *names);
/* Whether the address is in the network of one of this host's bridges or virtual links. */
bool host_is_container_address(const char *address);

/* ---- ports_and_locks.c ---- */

#define HOST_HIDDEN_PROCESS "a process that this user cannot see"

/* Whether the process holds a flock on any file. */
bool host_holds_lock(const struct host *host, struct arena *arena, int pid);
/* Describes the process that has locked the file, ignoring the pid `but`. Returns NULL if none is visible. */
const char *host_find_locker(const struct host *host, struct arena *arena, const char *path, int but);
/* Whether anything listens at the URL in the network namespace of process `pid`. */
bool host_is_listened_at(const struct host *host, struct arena *arena, int pid, const struct host_url *url);
/* Describes the process that listens at the URL's TCP port, as "process 77 (nginx)" or HOST_HIDDEN_PROCESS. Returns
 * NULL if the port is free. */
const char *host_find_listener(const struct host *host, struct arena *arena, const struct host_url *url);

/* ---- credentials.c ---- */

enum { HOST_PAIRS_MAX = 16 };
struct host_pair {
    const char *cert, *key;
};
/* Lists the candidates for a client certificate and key, best first. The last is that of kubeadm's API server. */
size_t host_list_pairs(const struct host_member *member, struct arena *arena,
                       struct host_pair pairs[HOST_PAIRS_MAX]);
/* Reads the PEM certificates from a host_open result and closes it. The caller frees the stack, even if empty. */
STACK_OF(X509) * host_read_chain(int opened);
/* Checks whether the private key in a host_open result matches the certificate, and closes the file. An encrypted key
 * gives CERTIFICATE_NOT_CHECKED. */
enum certificate_state host_check_key(int opened, const X509 *certificate);
/* Whether a client accepts the member's certificate for this name. True if the certificate cannot be read. */
bool host_certificate_covers(const struct host_member *member, const char *name);
/* Fills in access->ca, cert and key. Returns a file that is needed but that this user may not read, or NULL. */
const char *host_find_credentials(const struct host *host, const struct host_member *member,
                                  struct arena *arena, struct host_access *access);
/* Whether the member requires a certificate from its clients. */
bool host_wants_certificate(const struct host_member *member);

#endif
