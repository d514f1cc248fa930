/* tls_files: certificates, keys, trusted authorities and revocation lists, in files that may change at any
 * time.
 *
 * etcd reads the certificate and its key at every handshake, so they can be renewed without a restart. This
 * module does the same, and also for the trusted authorities. It reads a file again if its device, inode, size
 * or timestamps have changed, or if the timestamps are so recent that they could hide a change. A reload that
 * fails is tried again at every handshake. Any thread; all handshakes share one cache.
 */
#ifndef TLS_TLS_FILES_H
#define TLS_TLS_FILES_H

#include "base/error.h"
#include "base/log.h"
#include "base/validity.h"
#include "tls/trust.h"

#include <openssl/ssl.h>

/* Reads a file with at least one certificate. Free this list, and those below, with sk_X509_pop_free. */
struct error *tls_certificates_read(const char *path, STACK_OF(X509) * *certificates)
    __attribute__((warn_unused_result));

/* ---- a certificate with its intermediates and its key ---- */

struct tls_identity_file;

/* Loads a PEM certificate and its key. Errors have Go's texts, such as "open F: no such file or directory" or
 * "tls: private key does not match public key". `connections` describes the connections that use the pair,
 * for log lines; it is borrowed, here and below. */
struct error *tls_identity_open(const char *certificate_file, const char *key_file, bool forbid_common_name,
                                const char *connections, const struct logger *logger,
                                struct tls_identity_file **identity) __attribute__((warn_unused_result));
/* NULL is allowed. */
void tls_identity_free(struct tls_identity_file *identity);
/* Configures a connection with the current certificate. As in etcd, a missing file is an error. If a file
 * cannot be read, or certificate and key do not match, as happens while they are being replaced, the previous pair
 * stays in use and one warning is logged. */
struct error *tls_identity_use(struct tls_identity_file *identity, SSL *connection)
    __attribute__((warn_unused_result));

/* The dates of the current certificate. Reloads a changed file first. */
struct validity tls_identity_validity(struct tls_identity_file *identity);
/* The current certificate, and then its intermediates. */
STACK_OF(X509) * tls_identity_chain(struct tls_identity_file *identity);
/* Returns the current certificate's common name, which the caller frees, or NULL if it has none. */
char *tls_identity_common_name(struct tls_identity_file *identity);
const char *tls_identity_path(const struct tls_identity_file *identity);

/* ---- revoked certificates ---- */

struct tls_crl_file;

/* The file may be in PEM format, with any number of lists, or DER. This function does not read it yet. */
struct tls_crl_file *tls_crl_open(const char *path, const struct logger *logger)
    __attribute__((returns_nonnull, warn_unused_result));
void tls_crl_free(struct tls_crl_file *crl);
/* Returns an error if any of the certificates is revoked, or if the file cannot be read. As in etcd,
 * the lists are trusted: neither their signatures nor their issuers are checked. */
struct error *tls_crl_check(struct tls_crl_file *crl, const STACK_OF(X509) * certificates)
    __attribute__((warn_unused_result));
/* The same for an open connection, and cheap enough to ask for all of them. While the file cannot be read, its last
 * content counts. */
bool tls_crl_has_revoked(struct tls_crl_file *crl, const STACK_OF(X509) * certificates);
/* Parses the lists in a file's content. Used by tls_crl_check and the fuzzer. */
struct error *tls_crl_parse(struct bytes data, STACK_OF(X509_CRL) * *lists)
    __attribute__((warn_unused_result));

/* ---- trusted authorities ---- */

/* The CAs that one kind of connection trusts (trusted_set.h). `identity` is this member's certificate for
 * those connections, or NULL; borrowed. */
struct tls_authorities_file;
struct error *tls_authorities_open(const char *path, struct tls_identity_file *identity,
                                   const char *connections, const struct logger *logger,
                                   struct tls_authorities_file **authorities)
    __attribute__((warn_unused_result));
/* NULL is allowed. */
void tls_authorities_free(struct tls_authorities_file *authorities);
const char *tls_authorities_path(const struct tls_authorities_file *authorities);

/* The next four functions reload changed files, so they may wait for a disk. If the CA file is missing or
 * invalid, the previous CAs stay in use, and a warning is logged. */
void tls_authorities_refresh(struct tls_authorities_file *authorities);
/* Makes a server send the trusted CAs' names to its client. */
void tls_authorities_tell_names(struct tls_authorities_file *authorities, SSL *connection);
/* Returns the dates of the CA that expires first among those in use. Sets *own to the dates of the first to
 * expire among this member's certificate and its intermediates. */
struct validity tls_authorities_validity(struct tls_authorities_file *authorities, struct validity *own);
/* Returns the CAs in the file, in its order, and then those that have left it but are still trusted. Sets
 * *in_file to the number of the former. */
STACK_OF(X509) * tls_authorities_list(struct tls_authorities_file *authorities, int *in_file);

/* The functions below never wait for a disk. */

/* The authorities that may admit this certificate. */
STACK_OF(X509) * tls_authorities_for(struct tls_authorities_file *authorities, const X509 *certificate);
/* Notes that the authority with this trust_id has signed the other side's certificate. */
void tls_authorities_note_use(struct tls_authorities_file *authorities, uint64_t id, const X509 *certificate);
/* Record that a client has connected with a certificate of the CA `id`, and that its connection has ended
 * (dependents.h). */
size_t tls_authorities_arrive(struct tls_authorities_file *authorities, uint64_t id, const char *name,
                              const char *address);
void tls_authorities_leave(struct tls_authorities_file *authorities, size_t ticket);

/* A number that grows whenever tls_authorities_have_retired may have a new answer, for any file. */
uint64_t tls_authorities_retirements(void);
/* Whether to close a connection that the CA `id` has admitted: the certificate shown is no longer trusted,
 * and is not that of a member's stream. A half-written CA file lacks CAs for a moment, so this returns true
 * only when the loss has lasted for two seconds. */
bool tls_authorities_have_retired(struct tls_authorities_file *authorities, uint64_t id,
                                  const STACK_OF(X509) * shown);

/* These implement their namesakes in trust.h. */
void tls_authorities_set_peers(struct tls_authorities_file *authorities, const struct trust_peer *peers,
                               size_t count);
enum trust_reason tls_authorities_reason_for(struct tls_authorities_file *authorities,
                                             const STACK_OF(X509) * shown);
enum trust_reason tls_authorities_describe_kept(struct tls_authorities_file *authorities, struct buf *out);
void tls_authorities_list_dependents(struct tls_authorities_file *authorities, size_t size_max,
                                     struct buf *list);
bool tls_authorities_describe_failure(struct tls_authorities_file *authorities, struct buf *out);

#endif
