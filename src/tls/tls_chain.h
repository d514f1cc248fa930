/* tls_chain: finds the chain of CAs on which a member's own certificate relies, and checks which uses it
 * allows. Reloading, metrics and the tools all ask here, and get the answer from the checks that handshakes
 * use. */
#ifndef TLS_TLS_CHAIN_H
#define TLS_TLS_CHAIN_H

#include "base/validity.h"

#include <openssl/x509.h>
#include <stdbool.h>

/* Returns the chain from the first certificate of `shown` to one of `trusted`, or NULL. It prefers long-lived
 * certificates, takes expired ones if it must, and allows any usage. The items are borrowed: use sk_X509_free. */
STACK_OF(X509) * tls_chain_in_use(const STACK_OF(X509) * shown, const STACK_OF(X509) * trusted);
/* Returns the last certificate of that chain, or NULL. */
X509 *tls_chain_anchor(const STACK_OF(X509) * shown, const STACK_OF(X509) * trusted);
/* Returns the dates of `certificate` together with the intermediate CAs among `others` that lead from it. These are the
 * dates of the one that ends first, but with a later start if one of them is not valid yet. Roots do not count, since
 * whoever verifies the chain has a copy of its own. */
struct validity tls_chain_validity(X509 *certificate, const STACK_OF(X509) * others);

/* What the other side of a connection asks of a certificate. */
struct tls_purpose {
    bool accepts, dials; /* used by the side that accepts (needs serverAuth), or that dials (clientAuth) */
    const char *host;    /* the name or address that is dialed; NULL: any */
};

enum tls_fit { TLS_FITS, TLS_LACKS_USAGE, TLS_LACKS_NAME };

/* Judges the first certificate of `shown` for a purpose. The CAs through which `trusted` accepts it must allow the
 * usages, too. `trusted` may be NULL. Dates, and whether there is such a chain, are not judged. */
enum tls_fit tls_chain_fit(const STACK_OF(X509) * shown, const STACK_OF(X509) * trusted,
                           struct tls_purpose purpose);

#endif
