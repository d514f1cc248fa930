/* trusted_set: the certificate authorities (CAs) that one port trusts, while its CA file changes.
 *
 * etcd reads that file only at its start, so issuers replace it without care for running members. A CA that has left
 * the file is therefore kept while a certificate is known to need it, that is, while the file alone would refuse
 *
 *   - the port's own certificate, or
 *   - the certificate that a connected peer has shown last.
 *
 * A peer that is not connected may or may not still need its old CA. For such a peer, the CA admits only the very
 * certificate that the peer has shown, which a thief of the CA's key cannot make.
 *
 * A CA that nothing needs is retired: it comes back only through the file. One thread at a time. */
#ifndef TLS_TRUSTED_SET_H
#define TLS_TRUSTED_SET_H

#include "base/validity.h"
#include "tls/trust.h"

#include <openssl/x509.h>
#include <stdbool.h>

struct trusted_inputs {
    STACK_OF(X509) * file;
    STACK_OF(X509) * own; /* the own certificate and its intermediates; NULL: there is none */
    struct trust_peer *peers;
    size_t peer_count;
};

struct trusted_entry {
    uint64_t id;
    enum trust_reason reason;
    struct validity validity;
    bool signs_own;
    int64_t used_until;
};

/* Zero-initialised means empty. */
struct trusted_set {
    STACK_OF(X509) * all; /* the trusted CAs, sorted by trust_reason, and then in the order of the file */
    struct trusted_entry *entries; /* one for each of `all` */
    /* the last certificates of absent peers, which a CA kept as TRUST_FOR_ABSENT_PEER still admits */
    STACK_OF(X509) * awaited;
    /* The dates of the first to expire among our own certificate and the intermediates that it needs. */
    struct validity own;
};

/* Rebuilds the set from `inputs`, which are borrowed. Returns whether a certificate that was admitted before
 * may now be refused. */
bool trusted_set_update(struct trusted_set *set, const struct trusted_inputs *inputs);
/* The CAs that may admit this certificate. Free the list with sk_X509_pop_free. */
STACK_OF(X509) * trusted_set_for(const struct trusted_set *set, const X509 *certificate);
/* Why the CA with this trust_id is trusted. */
enum trust_reason trusted_set_reason(const struct trusted_set *set, uint64_t id);
/* Whether any CA is trusted that is not in the file. */
bool trusted_set_keeps_any(const struct trusted_set *set);
/* Notes that the other side has shown a certificate of this CA, which is valid until `ends`. */
void trusted_set_note_use(struct trusted_set *set, uint64_t id, int64_t ends);
/* Returns the dates of the first CA to expire among those in use; if none is, of the last to expire. */
struct validity trusted_set_validity(const struct trusted_set *set, int64_t now);
void trusted_set_deinit(struct trusted_set *set);

#endif
