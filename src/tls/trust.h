/* trust: which certificate authorities (CAs) a `struct tls` trusts, and which of them has signed a certificate. That is
 * all one needs to know to replace a CA. Any thread, unless noted. */
#ifndef TLS_TRUST_H
#define TLS_TRUST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct stack_st_X509;
struct tls;
struct transport;
struct x509_st;

enum { TRUST_AUTHORITIES_MAX = 16 };

/* Why a CA is trusted, from the strongest reason to none. trusted_set.h has the rules. */
enum trust_reason { TRUST_IN_FILE, TRUST_FOR_OWN, TRUST_FOR_PEER, TRUST_FOR_ABSENT_PEER, TRUST_RETIRED };

struct trust_authority {
    uint64_t id;
    uint64_t root; /* the id of the highest trusted CA above this one, or its own id */
    int64_t since; /* when the CA became valid, in seconds since 1970 */
    char name[65];
    bool is_kept;      /* the CA has left the file, but is still trusted */
    bool signs_others; /* the CA has signed another trusted CA */
    bool can_sign; /* this is an unexpired CA, rather than a single certificate that is trusted directly */
};

/* How a certificate leads to a trusted CA. */
struct trust_path {
    /* id of the first trusted CA above the certificate; 0: there is none, or no certificate */
    uint64_t anchor;
    /* the certificate's issuer, if it was sent along, with only id, since and name set; else zero */
    struct trust_authority sent;
};

struct trust {
    const char *connections; /* "client", "peer" or "outgoing"; borrowed from the `struct tls` */
    struct trust_authority authorities[TRUST_AUTHORITIES_MAX]; /* in the order of the file */
    size_t count; /* 0: there is no CA file, or it has too many */
    bool has_too_many;
    uint64_t signer;        /* the highest trusted CA above our own certificate; 0: none */
    struct trust_path path; /* how our own certificate leads to a trusted CA */
    int64_t expiry;         /* when our own certificate expires, in seconds since 1970 */
};

/* The stages of replacing a CA: one root is trusted; several are; our own certificate is from the newest of
 * them. These numbers are the values of a metric. */
enum trust_step { TRUST_ONE, TRUST_BOTH, TRUST_REISSUED };

/* Reloads changed files, so it may block. `tls` may be NULL. */
struct trust trust_of(const struct tls *tls);
/* Returns how far the change to the newest root CA has come, and sets *newest to that CA's id. */
enum trust_step trust_step(const struct trust *trust, uint64_t *newest);
/* A hash of a CA's name and key, so it stays the same if the CA's life is extended. */
uint64_t trust_id(const struct x509_st *authority);
/* How the other side's certificate leads to a trusted CA. Call it on the transport's loop. */
struct trust_path trust_path_of_peer(struct transport *transport);

/* ---- CAs that have left the file. These functions never wait for a disk, and `tls` may be NULL. ---- */

enum trust_use {
    TRUST_OF_ABSENT,    /* the newest known certificate of a peer that is not connected */
    TRUST_OF_CONNECTED, /* the newest known certificate of a connected peer */
    /* the certificate of an open peer stream: it keeps no CA trusted, but its connections stay open */
    TRUST_ON_STREAM,
};

/* What is known about the certificate of another member. Zero-initialised means nothing. */
struct trust_peer {
    struct stack_st_X509 *shown; /* the certificate with its intermediates */
    enum trust_use use;
};

/* Sets peer->shown to the certificates that the other side of this transport has shown, if they have led to a
 * trusted CA. Call it on the transport's loop; the transport may be NULL. */
void trust_peer_note(struct trust_peer *peer, struct transport *transport);
/* `peer` must have a certificate. Deinitialise the copy. */
struct trust_peer trust_peer_copy(const struct trust_peer *peer, enum trust_use use);
/* Whether both have the same certificate and intermediates. */
bool trust_peer_equal(const struct trust_peer *a, const struct trust_peer *b);
/* Frees the certificates, and zeroes `peer`. */
void trust_peer_deinit(struct trust_peer *peer);
/* Sets the peers for whose certificates a CA that has left the file stays trusted. They are copied. */
void trust_set_peers(const struct tls *tls, const struct trust_peer *peers, size_t count);
/* If this peer needs a CA that has left the file, returns why that CA is still trusted; otherwise
 * TRUST_IN_FILE. */
enum trust_reason trust_reason_for(const struct tls *tls, const struct trust_peer *peer);
/* Appends which CAs are still trusted although they have left the file, and why. Returns the strongest of
 * their reasons; TRUST_RETIRED: there is no such CA. */
enum trust_reason trust_describe_kept(const struct tls *tls, struct buf *out);
/* Appends to `list` the clients that depend on CAs that have left the file (dependents.h). */
void trust_list_dependents(const struct tls *tls, size_t size_max, struct buf *list);
/* Appends why the CA file could not be loaded when it was last looked at. Returns false if it could. */
bool trust_describe_failure(const struct tls *tls, struct buf *out);

#endif
