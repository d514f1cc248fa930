/* trust: which certificate authorities (CAs) a `struct tls` trusts, and which of them has signed a certificate. That is
 * all one needs to know to replace a CA. Any thread, unless noted. */
#ifndef TLS_TRUST_H
#define TLS_TRUST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tls;
struct transport;
struct x509_st;

enum { TRUST_AUTHORITIES_MAX = 16 };

struct trust_authority {
    uint64_t id;
    uint64_t root; /* the highest trusted CA above it, or its own id */
    int64_t since; /* when it became valid, in seconds since 1970 */
    char name[65];
};

struct trust {
    const char *connections; /* "client", "peer" or "outgoing"; borrowed from the `struct tls` */
    struct trust_authority authorities[TRUST_AUTHORITIES_MAX]; /* in the order of the file */
    size_t count; /* 0: there is no CA file, or it has too many */
    bool has_too_many;
    uint64_t signer; /* the highest trusted CA above our own certificate; 0: none */
    int64_t expiry;  /* of our own certificate */
};

/* These numbers are the values of a metric. */
enum trust_step { TRUST_ONE, TRUST_BOTH, TRUST_REISSUED };

/* Reloads changed files, so it may block. `tls` may be NULL. */
struct trust trust_of(const struct tls *tls);
/* How far the change to the newest CA has come, whose id is stored. */
enum trust_step trust_step(const struct trust *trust, uint64_t *newest);
/* A hash of a CA's name and key, so it stays the same if the CA's life is extended. */
uint64_t trust_id(const struct x509_st *authority);
/* The trusted CA that has signed the other side's certificate; 0: none. On the transport's loop. */
uint64_t trust_signer_of_peer(struct transport *transport);

#endif
