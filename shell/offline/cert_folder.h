/* cert_folder: the folder in which `etcdutl cert` keeps a cluster's certificate authority (CA) and what it has issued.
 *
 *     ca.crt          all CAs that the cluster trusts
 *     ca.key          the key of the one that signs
 *     next-ca.key     during a rotation, that of the CA which will sign
 *     old-ca.key      later in it, that of the CA which used to sign
 *     retired-ID.*    the certificate and key of a CA that was dropped
 *     NAME/           a holder, that is, a member or a client: tls.crt, tls.key, a copy of ca.crt, and cert_setup.h's files
 *
 * These files are the whole state. Each is replaced atomically, so an interrupted step can be repeated. */
#ifndef SHELL_OFFLINE_CERT_FOLDER_H
#define SHELL_OFFLINE_CERT_FOLDER_H

#include "shell/offline/cert_setup.h"

#include <openssl/x509.h>

/* What a holder's certificate said when the folder was opened. Its hosts are in no particular order. */
struct cert_issued {
    struct cert_holder holder;
    const char *common_name; /* NULL: it has none */
    bool is_current;         /* the certificate is signed by the current CA */
};

/* An open certificate folder. Before cert_folder_open, set the first four fields, and zero the others. */
struct cert_folder {
    struct arena *arena;
    const char *path;
    int days;               /* how many days the holders' new certificates are valid */
    bool omits_common_name; /* leave the common name out of the certificates of new clients */

    /* the CA's expiry time, if it cut a new certificate's validity short; otherwise 0 */
    int64_t validity_cut_at;
    int lock;
    STACK_OF(X509) * trusted;
    struct cert_authority {
        EVP_PKEY *key;     /* NULL if the key file does not exist */
        X509 *certificate; /* borrowed from `trusted`; NULL if ca.crt has no certificate for `key` */
    } current, next, old;
    struct cert_issued *issued;
    size_t issued_count;
};

/* Locks and reads the folder. With `creates`, the folder must be new or empty, and a CA is created in it.
 * Call cert_folder_close even after an error. */
struct error *cert_folder_open(struct cert_folder *folder, bool creates) __attribute__((warn_unused_result));
void cert_folder_close(struct cert_folder *folder);

/* Returns the certificate issued to the holder `name`, or NULL. */
const struct cert_issued *cert_folder_find(const struct cert_folder *folder, const char *name);
/* Makes or replaces a holder's certificate, for exactly these hosts. */
struct error *cert_folder_issue(struct cert_folder *folder, const struct cert_holder *holder,
                                bool wants_new_key) __attribute__((warn_unused_result));

/* The three steps of a CA rotation, in order. Each fails if it is called out of order. */
struct error *cert_folder_trust(struct cert_folder *folder) __attribute__((warn_unused_result));
struct error *cert_folder_reissue(struct cert_folder *folder) __attribute__((warn_unused_result));
struct error *cert_folder_drop(struct cert_folder *folder) __attribute__((warn_unused_result));

#endif
