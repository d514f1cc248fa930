/* certificates: creates authorities and certificates for tests. */
#ifndef TESTS_UNIT_CERTIFICATES_H
#define TESTS_UNIT_CERTIFICATES_H

#include <openssl/x509.h>

enum { CERTIFICATES_DAY = 24 * 60 * 60 };

struct authority {
    X509 *certificate;
    EVP_PKEY *key;
    long serial; /* serial number of the last certificate */
};

struct certificate_request {
    const char *name;         /* common name; NULL: none */
    const char *alternatives; /* "DNS:a,IP:127.0.0.1"; NULL: the certificate has no such extension */
    long starts, ends;        /* in seconds from now; both 0: valid from an hour ago until tomorrow */
};

void authority_init(struct authority *authority, const char *name);
void authority_deinit(struct authority *authority);
/* Issues a certificate. *key receives its private key, unless `key` is NULL. */
X509 *authority_issue(struct authority *authority, const struct certificate_request *request, EVP_PKEY **key);
/* Issues a certificate and writes it and its key to PEM files. */
void authority_issue_files(struct authority *authority, const struct certificate_request *request,
                           const char *certificate_file, const char *key_file);
void authority_write(const struct authority *authority, const char *path);
/* Writes a revocation list with one serial number. */
void authority_revoke(const struct authority *authority, long serial, const char *path, int pem);

#endif
