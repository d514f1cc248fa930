/* Internals of TLS:
 *
 *   tls.c            shared settings, and the checks of the other side's certificate
 *   tls_transport.c  one connection: handshake, encryption, closing
 *   tls_chain.c      verifies that a certificate was signed by a trusted authority
 *   tls_address.c    checks that a certificate matches the address of its client
 *   tls_error.c      translates errors to Go's texts
 *   tls_files.c      certificate files that can change at any time
 *   tls_names.c      names in certificates
 *   tls_ciphers.c    names of cipher suites
 */
#ifndef TLS_TLS_INTERNAL_H
#define TLS_TLS_INTERNAL_H

#include "base/log_code.h"
#include "tls/tls.h"
#include "tls/tls_files.h"

#include <pthread.h>
#include <stdatomic.h>

struct tls {
    atomic_size_t references; /* one for the owner and one for each connection */
    enum tls_role role;
    SSL_CTX *context;
    char connections[16];                     /* "client", "peer" or "outgoing"; for log lines */
    struct tls_identity_file *identity;       /* NULL: no certificate */
    struct tls_authorities_file *authorities; /* NULL: the system's authorities */
    pthread_mutex_t system_lock;
    bool has_system;          /* the system's authorities are loaded; protected by the mutex */
    struct tls_crl_file *crl; /* NULL: no revocation list */
    char **allowed_names, **allowed_hostnames;
    size_t allowed_name_count, allowed_hostname_count;
    bool require_certificate, check_address, skip_verify;
    enum tls_alpn alpn;
    enum tls_version minimum, maximum;
    char *server_name;  /* NULL: the host of each server's address */
    char *message;      /* "rejected connection on KIND endpoint" */
    enum log_code code; /* the log code for `message` */
    int64_t handshake_timeout;
    const struct logger *logger;
    struct transport_security security, http1_security;
};

/* The state of a handshake that the callbacks use. */
struct tls_handshake {
    enum tls_alpn alpn;
    char *server_name;     /* client: server to reach; server: name the client asked for, or NULL */
    struct error *refusal; /* why we refuse the connection */
    X509 *certificate;     /* the other side's certificate, if its signatures were valid but we refused it */
    /* What the other side has sent, and the chain from its certificate to a trusted CA; NULL: not verified. */
    STACK_OF(X509) * shown, *chain;
    bool renegotiates; /* the peer has tried to renegotiate */
};

struct transport *tls_transport_new(void *tls, struct transport *inner, const char *server_name);
struct transport *tls_transport_new_http1(void *tls, struct transport *inner, const char *server_name);

/* Creates an SSL object for the handshake, which must outlive it. Returns NULL if out of memory. */
SSL *tls_connection_new(struct tls *tls, struct tls_handshake *handshake);

void tls_handshake_deinit(struct tls_handshake *handshake);
/* The trust_id of the CA that has admitted the other side; 0: none. */
uint64_t tls_handshake_anchor(const struct tls_handshake *handshake);

/* ---- trust.c ---- */

/* Describes how the certificate in `shown` leads to a trusted CA. `chain` is its verified chain, or NULL. */
struct trust_path trust_path_of(const STACK_OF(X509) * chain, const STACK_OF(X509) * shown);

/* ---- tls_error.c ---- */

/* Describes why the last call failed, and clears OpenSSL's error queue. Takes handshake->refusal if it is
 * set. */
struct error *tls_error_take(struct tls_handshake *handshake) __attribute__((returns_nonnull));
/* Describes a verification that failed with an X509_V_ERR_* code. */
struct error *tls_error_verify(int status, const X509 *certificate) __attribute__((returns_nonnull));

/* ---- tls_chain.c ---- */

/* Verifies that a certificate leads to one of `trusted`, or to one of the system's if that is NULL. `role` is our
 * role. Returns X509_V_OK and a new *chain, or an error code with the text in *error. */
int tls_chain_verify(X509_STORE_CTX *verification, STACK_OF(X509) * trusted, enum tls_role role,
                     STACK_OF(X509) * *chain, struct error **error);

/* ---- tls_address.c ---- */

/* Checks that a client's certificate matches its address, such as "127.0.0.1:4711". Returns true if the
 * result is known at once; *error is then NULL if they match. Otherwise returns false, queries DNS on another
 * thread, and calls `done` on the loop, unless tls_address_cancel is called first. */
struct tls_address_check;
bool tls_address_check(struct loop *loop, const X509 *certificate, const char *peer_address,
                       struct error **error, void (*done)(void *context, struct error *error), void *context,
                       struct tls_address_check **check);
void tls_address_cancel(struct tls_address_check *check);

#endif
