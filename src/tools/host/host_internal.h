/* What the files of this folder share: files.c reads below the root, rights.c for a member, launch.c turns a command line into a
 * member, find_*.c look in one kind of place each, address.c and credentials.c serve access.c. */
#ifndef TOOLS_HOST_HOST_INTERNAL_H
#define TOOLS_HOST_HOST_INTERNAL_H

#include "base/flag.h"
#include "base/yaml_document.h"
#include "tools/host/host.h"

#include <openssl/x509.h>

/* ---- files.c ---- */

#define HOST_JOURNAL_TIMEOUT (3 * SECOND)

/* The path below the root. */
const char *host_path(const struct host *host, struct arena *arena, const char *path);
/* The reverse: as the host itself calls it. */
const char *host_plain_path(const struct host *host, const char *path);
/* The path of `name` in the folder of a file; "" if `path` is. */
const char *host_beside(struct arena *arena, const char *path, const char *name);
/* The paths below the root that match the pattern, sorted. */
struct words host_glob(const struct host *host, struct arena *arena, const char *pattern);
/* Opens a regular file for reading, and nothing else: a pipe may wait, and a device may act. -1 with errno set. */
int host_open(const char *path);
/* The content of a regular file, up to a MiB, without a byte order mark. data is NULL with errno set if it
 * cannot be read; otherwise a zero follows it. */
struct bytes host_read(struct arena *arena, const char *path);
/* The same from the result of host_open or host_member_open, which is closed. */
struct bytes host_read_opened(struct arena *arena, int file);
/* Takes such a result, too. Appends the whole lines among the last `most` bytes. Returns 0 or an errno. */
int host_read_tail(int file, size_t most, struct buf *out);
/* NULL with errno set if the file cannot be read or is no YAML. */
const struct document_value *host_read_yaml(struct arena *arena, int file);
/* Why etcd cannot take this file as its --config-file; "": no reason is seen. */
const char *host_config_mistake(struct arena *arena, const char *path, int file);
/* Both accept NULL. NULL and "": there is no such entry. */
const struct document_value *host_yaml_entry(const struct document_value *block, const char *key);
const char *host_yaml_text(const struct document_value *block, const char *key);
/* Call this after a read has failed: notes the path if errno says that root could read it. */
void host_note_denied(struct host *host, const char *path);
/* Appends what journalctl prints with these arguments (NULL terminated). Returns false if it has given up. */
bool host_journal(const struct host *host, const char *const *arguments, int64_t timeout, struct buf *out);
/* Passes that on in parts, while `take` returns true. While journalctl is silent, `take` gets empty parts. */
bool host_journal_stream(const struct host *host, const char *const *arguments, int64_t timeout,
                         bool (*take)(void *context, struct bytes text), void *context);
/* The parts between the separators, without blanks around them and without empty ones. */
struct words host_split(struct arena *arena, struct bytes text, char separator);
const char *host_base_name(const char *path);
bool host_starts_with(const char *text, const char *start);

/* ---- member_log.c ---- */

#define HOST_NO_LOG "cannot find the log: it goes to a terminal or pipe, or only root can locate it"

/* Words the errno of host_member_open. */
const char *host_log_failure(struct arena *arena, const char *path, int failure);

/* ---- rights.c ---- */

/* The user who has called sudo; 0: nobody has. */
uid_t host_sudoer(void);
/* The one way to open a file that a member names. It is host_open with the rights of the member's user, and what is
 * judged is the open file, not its path. errno is EPERM for a file that is not for that user. */
int host_member_open(const struct host_member *member, const char *path);
/* Keeps the result of that open for ever. Returns a path that leads to it, or "". */
const char *host_pin(struct arena *arena, int file);

/* Between these calls, this thread has the rights of the user, if it is root's. They may be nested. */
struct host_loan {
    bool is_made, was_dumpable;
    struct host_user own;
};
struct host_loan host_borrow_rights(const struct host_user *user);
void host_return_rights(struct host_loan *loan);

/* ---- command_line.c ---- */

enum command_syntax {
    SYNTAX_WORDS,   /* quotes and backslashes */
    SYNTAX_SYSTEMD, /* and variables */
    SYNTAX_SHELL,   /* and several commands, with the word ";" between them */
};

/* `variables` has items "NAME=value", of which the last one counts. NULL: not set. */
const char *host_variable(const struct words *variables, const char *name);
void host_split_command(struct arena *arena, const char *text, enum command_syntax syntax,
                        const struct words *variables, struct words *words);
/* Adds the assignments of an environment file. */
void host_read_variables(struct arena *arena, const char *text, struct words *variables);

/* ---- launch.c ---- */

/* How a member is started. */
struct launch {
    struct words arguments, variables;
    struct words variable_files; /* that the command itself reads; they are not in `variables` */
    const char *directory;       /* NULL: not known */
    /* In a container: pairs of a path there and the path on the host, which may be "". */
    bool is_contained;
    struct words mounts;
    const char *process_root; /* "/proc/812/root" below the root; or NULL */
};

/* Whether the file is a server of etcd, by its name. */
bool host_is_server(const char *program);
/* Finds the server in a command, also behind a shell, a program such as nice, or docker run. Returns false if
 * it starts none. */
bool launch_take_command(struct launch *launch, struct arena *arena, const struct words *command);
/* A member with a new arena and nothing else. */
struct host_member launch_new_member(const char *origin);
/* Fills the settings as etcd would read them. Returns false if this is no member. */
bool launch_describe(const struct launch *launch, const struct host *host, struct host_member *member);
/* How the API server of Kubernetes connects to etcd. All zeros: this host has none. Otherwise no text is NULL. */
struct host_api_server {
    struct words endpoints;
    const char *ca, *cert, *key;
    const char *unit; /* "": it is a static pod */
};
struct host_api_server launch_describe_api_server(const struct launch *launch, const struct host *host,
                                                  const struct host_member *service);
/* Whether the setting has its default only because a file is missing or invalid. */
bool host_setting_is_lost(const struct host_member *member, enum host_setting setting);

/* ---- host.c, find_*.c ---- */

/* Takes the member and describes it. If it is known already, this only adds what was not known. */
void host_add(struct host *host, const struct launch *launch, struct host_member *member);
void host_find_processes(struct host *host, struct arena *arena);
void host_read_manifest(struct host *host, struct arena *arena, const char *path);
void host_find_pods(struct host *host, struct arena *arena, const char *folder);
struct host_api_server host_find_api_server(struct host *host, struct arena *arena);
void host_find_distributions(struct host *host, struct arena *arena);
void host_find_units(struct host *host, struct arena *arena);
void host_find_files(struct host *host, struct arena *arena);
/* Reads a unit with its drop-ins. Returns false if it starts no member. `member` gets what concerns its log. */
bool host_read_unit(struct host *host, struct arena *arena, const char *unit, struct launch *launch,
                    struct host_member *member);
/* Whether a process has this in its name. */
bool host_runs(const struct host *host, struct arena *arena, const char *name);
/* Finds the first unit whose name begins so, and whose command has the word `role` unless that is NULL. `launch` gets its whole command and its
 * variables, and `member` its name and what concerns its log. */
void host_find_service(struct host *host, struct arena *arena, const char *start, const char *role,
                       struct launch *launch, struct host_member *member);
/* Finds the process of root that has `name` in its name and `role` as its first argument, and adds its arguments. `member`
 * gets its state, unless it is NULL. */
void host_find_program(struct host *host, struct arena *arena, const char *name, const char *role,
                       struct words *arguments, struct host_member *member);
const char *host_own_name(const struct host *host, struct arena *arena);

/* ---- stored_peers.c ---- */

struct host_stored_peers {
    struct words urls; /* a peer URL of each member, this one included */
    bool is_complete;  /* no part of the history was missing or damaged */
};
/* The members according to the data directory. Nothing is locked. */
struct host_stored_peers host_read_stored_peers(const struct host *host, const struct host_member *member,
                                                struct arena *arena);

/* ---- address.c ---- */

#define HOST_NO_ADDRESS "listens at no address of this host"

struct host_url {
    const char *scheme, *name, *port; /* name: without brackets; for a socket: its path, and port is "" */
    bool is_secure, is_socket;
};

struct host_url host_url_parse(struct arena *arena, const char *text);
const char *host_url_text(struct arena *arena, const struct host_url *url);
bool host_is_wildcard(const char *name);
bool host_is_loopback(const char *name);
/* Whether the name stands for addresses of this host only. It may ask the resolver. */
bool host_is_own(const char *name);
/* Adds this host's name and addresses. */
void host_add_own_names(struct arena *arena, struct words *names);
/* Whether the address is in the network of one of this host's bridges or virtual links. */
bool host_is_attached(const char *address);

/* ---- listener.c ---- */

#define HOST_HIDDEN_PROCESS "a process that this user cannot see"

/* Who has locked the file, other than the process `but`. NULL: nobody is seen to. */
const char *host_find_locker(const struct host *host, struct arena *arena, const char *path, int but);
/* Whether anything listens at the URL in the network of this process, which may have one of its own. */
bool host_is_listened_at(const struct host *host, struct arena *arena, int pid, const struct host_url *url);
/* Who listens at the TCP port of this URL: "process 77 (nginx)", or HOST_HIDDEN_PROCESS. NULL: nobody. */
const char *host_find_listener(const struct host *host, struct arena *arena, const struct host_url *url);

/* ---- credentials.c ---- */

enum { HOST_PAIRS_MAX = 16 };
struct host_pair {
    const char *cert, *key;
};
/* Where a client's certificate may be, the best first. The last is that of kubeadm's API server. */
size_t host_list_pairs(const struct host_member *member, struct arena *arena,
                       struct host_pair pairs[HOST_PAIRS_MAX]);
/* Takes the result of host_open or host_member_open. The caller frees the certificates, which may be none. */
STACK_OF(X509) * host_read_chain(int opened);
enum host_key { HOST_KEY_FITS, HOST_KEY_WRONG, HOST_KEY_ENCRYPTED };
/* Takes such a result, too. */
enum host_key host_check_key(int opened, const X509 *certificate);
/* Whether a client accepts the member's certificate for this name. True if the certificate cannot be read. */
bool host_certificate_names(const struct host_member *member, const char *name);
/* Sets ca, cert and key. Returns a file that is needed but that this user may not read, or NULL. */
const char *host_find_credentials(const struct host_member *member, struct arena *arena,
                                  struct host_access *access);
bool host_wants_certificate(const struct host_member *member);

#endif
