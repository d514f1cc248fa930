/* cert_setup: parses the members and clients ("holders") for which `etcdutl cert` issues certificates, and
 * writes the files that configure them. These files go into the holder's directory below `folder`
 * (cert_folder.h). */
#ifndef SHELL_OFFLINE_CERT_SETUP_H
#define SHELL_OFFLINE_CERT_SETUP_H

#include "base/arena.h"
#include "base/error.h"
#include "tls/trust.h"

/* The common name in every member's certificate, by which members recognize each other as peers. */
#define CERT_MEMBER_NAME "etcd-member"

enum { CERT_FILE_MAX = 1 << 20 };

struct cert_holder {
    const char *name;
    const char **hosts; /* a member's host names and addresses; the first is used in its URLs */
    size_t host_count;  /* 0 for a client */
};

/* Parses "USER" or "MEMBER=HOST,HOST...". A member also gets localhost and 127.0.0.1. */
struct error *cert_holder_parse(const char *word, struct arena *arena, struct cert_holder *holder)
    __attribute__((warn_unused_result));
/* Whether two names or addresses are the same, however they are spelled. */
bool cert_host_equal(const char *one, const char *other);
bool cert_holder_has_host(const struct cert_holder *holder, const char *host);
/* Adds a copy of `host` to the holder's hosts, unless it is already there. */
void cert_holder_add_host(struct cert_holder *holder, const char *host, struct arena *arena);

/* Writes a member's etcd.env for the systemd unit, or a client's etcdctl.env for a shell. For a new cluster,
 * `founders` lists all its holders. If `count` is 0, the holder is configured for an existing cluster. */
struct error *cert_setup_environment(const char *folder, const struct cert_holder *holder,
                                     const struct cert_holder *founders, size_t count, struct arena *arena)
    __attribute__((warn_unused_result));
/* Updates the URLs in the member's etcd.env if its first host has changed. Other settings stay. */
struct error *cert_setup_move(const char *folder, const struct cert_holder *member, struct arena *arena)
    __attribute__((warn_unused_result));
/* Writes install.sh, which contains a member's other files and puts them in place on its host. */
struct error *cert_setup_installer(const char *folder, const char *member, struct arena *arena)
    __attribute__((warn_unused_result));

/* Returns an error unless the member has an etcd.env with exactly these peer URLs. */
struct error *cert_setup_check_joiner(const char *folder, const char *member, const char *peer_urls,
                                      struct arena *arena) __attribute__((warn_unused_result));
/* Reads from the member's files which CAs it would trust, and which CA signed its certificate. */
struct error *cert_setup_read_trust(const char *folder, const char *member, struct arena *arena,
                                    struct trust *trust) __attribute__((warn_unused_result));
/* Writes join.sh: like install.sh, but it also refuses a host with old data, and configures the member to
 * join `cluster`, a value for --initial-cluster. */
struct error *cert_setup_joiner(const char *folder, const char *member, const char *cluster,
                                struct arena *arena) __attribute__((warn_unused_result));
const char *cert_setup_joiner_path(const char *folder, const char *member, struct arena *arena);

#endif
