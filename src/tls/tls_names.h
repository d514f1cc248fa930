/* tls_names: extracts and matches the names in a certificate by the rules of Go's crypto/x509. Error texts
 * also match Go's, because tools look for them.
 *
 * A host matches only subject alternative names, never the common name. An IP address must be among the IP
 * names. Any other host must match a DNS name, whose first label may be "*" to stand for exactly one label.
 * Certificates come from outside, so names may contain any bytes. Pure; any thread.
 */
#ifndef TLS_TLS_NAMES_H
#define TLS_TLS_NAMES_H

#include "base/buf.h"
#include "base/error.h"

struct x509_st; /* OpenSSL's X509 */

/* The subject alternative names that Go uses, as strings. Zero-initialized is empty and valid. */
struct tls_names {
    char **dns;
    size_t dns_count;
    char **ip; /* such as "127.0.0.1" and "::1" */
    size_t ip_count;
};

/* Skips names that are malformed or contain a zero byte. Any thread. */
void tls_names_read(const struct x509_st *certificate, struct tls_names *names);
void tls_names_deinit(struct tls_names *names);

/* Returns NULL if the certificate is valid for `host`, which may be a name or an IP address with or
 * without brackets. Otherwise returns an error such as "x509: certificate is valid for 127.0.0.1, not
 * example.com". */
struct error *tls_names_check(const struct x509_st *certificate, const char *host)
    __attribute__((warn_unused_result));
/* Whether a DNS name in a certificate matches a host. */
bool tls_names_match(struct bytes pattern, struct bytes host);
/* Whether the text is an IP address. */
bool tls_names_is_ip(const char *host);

/* Returns the subject's last common name in UTF-8 as a new string. Returns NULL if it is missing, empty, or
 * contains a zero byte: parts of the program might otherwise disagree about the user's name. */
char *tls_names_common(const struct x509_st *certificate);

#endif
