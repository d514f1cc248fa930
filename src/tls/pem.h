/* pem: finds the blocks of a PEM file as Go does.
 *
 * OpenSSL's reader is stricter about white space and loses the blocks behind a damaged one, so it would not
 * trust all the authorities that etcd finds in the same file. Any thread may call these functions.
 */
#ifndef TLS_PEM_H
#define TLS_PEM_H

#include "base/buf.h"

#include <openssl/evp.h>

/* Decodes the next valid block into `content`, and removes the text up to its end. `type`, such as
 * "CERTIFICATE", points into the text. Returns false if there is no such block. */
bool pem_next_block(struct bytes *text, struct bytes *type, struct buf *content);
/*
 * These two functions return the first usable key, or NULL. They judge a block by its content, because Go programs
 * label blocks freely. A private key is unencrypted PKCS #8, PKCS #1 or SEC 1. A public key is PKIX, PKCS #1 or a
 * certificate.
 */
EVP_PKEY *pem_private_key(struct bytes text);
EVP_PKEY *pem_public_key(struct bytes text);
/* What to append to an error about a file in which nothing was found: "", unless the cause is its encoding or its
 * line ends. */
const char *pem_encoding_remark(struct bytes text);
/* Erases and frees the buffer, so that no key remains in freed memory. */
void pem_forget(struct buf *secret);

#endif
