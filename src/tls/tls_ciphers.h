/* tls_ciphers: translates cipher suites from Go's names, which etcd's --cipher-suites uses. Any thread. */
#ifndef TLS_TLS_CIPHERS_H
#define TLS_TLS_CIPHERS_H

#include "base/buf.h"
#include "base/error.h"

/* The default suites for TLS 1.2: Go's defaults in Go's order of preference. */
extern const char tls_ciphers_default[];
/* The suites of TLS 1.3, which --cipher-suites does not change. */
extern const char tls_ciphers_1_3[];

/* Converts a list such as "TLS_A,TLS_B" (blanks around items are ignored) to OpenSSL's format. The result is
 * "" if the list names only suites of TLS 1.3. An unknown name is an error with etcd's text and the list of
 * valid names. Suites that this OpenSSL does not support are appended to `missing`, separated by commas; it
 * may be NULL. If no suite is left, that is an error. */
struct error *tls_ciphers_translate(const char *names, struct buf *list, struct buf *missing)
    __attribute__((warn_unused_result));

#endif
