/* certificate: makes X.509 certificates, for --auto-tls and `etcdutl cert`. Any thread. */
#ifndef TLS_CERTIFICATE_H
#define TLS_CERTIFICATE_H

#include "base/error.h"
#include "base/validity.h"

#include <openssl/x509.h>

enum certificate_kind {
    CERTIFICATE_FOR_AUTO_TLS, /* a server that is its own authority */
    CERTIFICATE_FOR_AUTHORITY,
    CERTIFICATE_FOR_MEMBER, /* a server and a client */
    CERTIFICATE_FOR_CLIENT,
    CERTIFICATE_FOR_LOGIN, /* a client without a common name, which logs in with a password */
};

struct certificate_order {
    enum certificate_kind kind;
    const char *name;
    const char *const *hosts; /* names and addresses */
    size_t host_count;
    time_t since;
    int days; /* days of validity; shortened if the certificate would outlive its issuer */
    EVP_PKEY *key;
    X509 *issuer; /* NULL: the certificate is self-signed */
    EVP_PKEY *issuer_key;
};

/* The caller frees *made, which is NULL after an error. */
struct error *certificate_make(const struct certificate_order *order, X509 **made)
    __attribute__((warn_unused_result));
bool certificate_is_signed_by(X509 *certificate, const X509 *authority);
/* Converts one of a certificate's dates to seconds since 1970; 0: it is malformed. */
int64_t certificate_seconds(const ASN1_TIME *date);
struct validity certificate_validity(const X509 *certificate);

#endif
