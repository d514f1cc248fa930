/* self_signed: generates certificates for --auto-tls and --peer-auto-tls like etcd's: ECDSA on P-521,
 * self-signed, for the hosts that are listened on. They provide encryption but no authentication. Any thread;
 * blocks on files. */
#ifndef TLS_SELF_SIGNED_H
#define TLS_SELF_SIGNED_H

#include "base/error.h"
#include "base/log.h"

#include <stddef.h>

struct self_signed {
    char *certificate_file, *key_file; /* DIRECTORY/cert.pem and key.pem; free() both */
};

/* Creates the certificate and its key, unless both files exist; existing files are used regardless of their
 * age. Creates the directory (mode 0700) and its parents if needed. `hosts` are names and addresses without
 * ports. */
struct error *self_signed_make(const char *directory, const char *const *hosts, size_t host_count,
                               unsigned years, const struct logger *logger, struct self_signed *made)
    __attribute__((warn_unused_result));

#endif
