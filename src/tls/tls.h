/* tls: encrypted connections with OpenSSL, on top of any other transport.
 *
 * A `struct tls` holds the settings that all connections of one kind share: our certificate, the trusted
 * authorities, versions and cipher suites. tls_security() provides what transport.h needs to turn a plain
 * transport into a secure one. One `struct tls` can serve any number of loops.
 *
 * The files with the certificate, its key, the trusted authorities and the revocation list are checked for
 * changes at each handshake (tls_files.h). Decisions and error texts match etcd, that is, Go's crypto/tls.
 *
 * When a CA is retired (trusted_set.h), the connections that it has admitted are closed within a few seconds, except
 * those of other members (TRUST_ON_STREAM). For that, the owner must have the files looked at about once a second, by
 * tls_refresh or tls_visit_files.
 *
 * Handshakes: the server allocates state only when the first byte arrives, so a silent connection costs no
 * more than a plain one. Only a few CPU-intensive steps run per turn of the loop, so that a flood of handshakes does not
 * delay open connections. Hosts, and the programs of a host (net/connection_slots.h), take turns at these steps.
 * Each handshake must finish within handshake_timeout.
 * Sessions are never resumed or renegotiated, so every connection passes every check.
 *
 * A refused connection logs one line, "rejected connection on KIND endpoint", with the address and the
 * reason. The peer receives an alert with the reason if the protocol has one.
 *
 * Memory: about 14 KiB per connection. Record buffers exist only while a record is being processed.
 */
#ifndef TLS_TLS_H
#define TLS_TLS_H

#include "base/error.h"
#include "base/log.h"
#include "net/transport.h"

struct tls;

enum tls_role { TLS_SERVER, TLS_CLIENT };
enum tls_version { TLS_VERSION_DEFAULT, TLS_VERSION_1_2, TLS_VERSION_1_3 };
enum tls_alpn {
    TLS_ALPN_NONE,
    TLS_ALPN_H2,       /* server: selects h2 if offered; client: requires h2 */
    TLS_ALPN_HTTP1,    /* client: offers http/1.1 and EARLY_WORD (net/early_probe.h), and requires neither */
    TLS_ALPN_EARLY_H2, /* client: offers h2 and EARLY_WORD */
};

/* Strings are copied. NULL and "" both mean none. Lists are separated by commas. */
struct tls_config {
    enum tls_role role;
    const char *certificate_file; /* PEM, followed by intermediate certificates; required for a server */
    const char *key_file;
    const char *authorities_file; /* PEM: trusted CA certificates; none: the system's */
    const char *crl_file;         /* server: revoked certificates */
    /* our own certificate is unusable if it has a common name, also after a renewal */
    bool forbid_common_name;
    bool require_certificate;  /* server: require a client certificate signed by a trusted authority */
    bool check_address;        /* server: the names in the client's certificate must match its address */
    bool skip_verify;          /* client: accept any certificate */
    const char *server_name;   /* client: name expected of every server, instead of the host of its address */
    const char *allowed_names; /* common names accepted in the other side's certificate */
    const char *allowed_hostnames;     /* the other side's certificate must match one of these host names */
    enum tls_version minimum, maximum; /* defaults: 1.2 and the newest */
    const char *cipher_suites;         /* for TLS 1.2, by Go's names (tls_ciphers.h); none: Go's defaults */
    enum tls_alpn alpn;                /* client; a server's is chosen for each connection, by grpc/port.h */
    const char *kind;                  /* "client" or "peer", for log messages */
    int64_t handshake_timeout;         /* ns; 0: 10 s */
    const struct logger *logger;       /* borrowed; NULL: log_discard */
};

/* Reads the files. Error texts match etcd's. Any thread. */
struct error *tls_new(const struct tls_config *config, struct tls **tls) __attribute__((warn_unused_result));
/* Open connections continue. NULL is allowed. Any thread. The linker sees another name, because OpenSSL has a
 * function tls_free as well, which matters when it is linked statically. */
void tls_free(struct tls *tls) __asm__("net_tls_free");
/* Borrowed from `tls`. Any thread. */
const struct transport_security *tls_security(const struct tls *tls) __attribute__((returns_nonnull));
/* Like tls_security but with TLS_ALPN_HTTP1, for connections that use HTTP/1. A server then never selects h2. */
const struct transport_security *tls_http1_security(const struct tls *tls) __attribute__((returns_nonnull));

/* Converts "", "TLS1.2" or "TLS1.3"; returns false for any other text. "" means TLS_VERSION_DEFAULT. */
bool tls_version_parse(const char *text, enum tls_version *version);

/* Makes a handshake between `client` and `server` in memory, with their files as they are now, and returns
 * why it fails. The client wants to reach `host`. The client's address is not checked. Any thread. */
struct error *tls_test_handshake(struct tls *client, struct tls *server, const char *host)
    __attribute__((warn_unused_result));

/* Reloads the CA file, and with it the own certificate, if they have changed. Any thread. */
void tls_refresh(const struct tls *tls);
/* Visits the certificate files in use. `validity` is that of the first certificate to expire among those in the
 * file that are in use. Changed files are reloaded first. Any thread. */
typedef void tls_visit_file(void *context, const char *path, struct validity validity);
void tls_visit_files(const struct tls *tls, tls_visit_file *visit, void *context);
/* The common name of our own certificate, or NULL. The caller frees it. */
char *tls_own_common_name(const struct tls *tls);

#endif
