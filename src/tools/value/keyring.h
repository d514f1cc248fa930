/* keyring: decrypts the values that Kubernetes encrypts at rest, with the keys of the API server's
 * EncryptionConfiguration. An encrypted value has this form:
 *
 *     "k8s:enc:" provider ":v1:" name ":" data
 *
 *     aescbc      16 bytes of IV, then AES-CBC with PKCS#7 padding. Nothing authenticates it.
 *     aesgcm      12 bytes of nonce, then AES-GCM and its tag. The etcd key is authenticated, too.
 *     secretbox   24 bytes of nonce, then NaCl's secretbox: a Poly1305 tag and XSalsa20
 *     kms         cannot be opened here: its keys are with a service
 *
 * A keyring never changes, so threads may share it. */
#ifndef TOOLS_VALUE_KEYRING_H
#define TOOLS_VALUE_KEYRING_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

struct keyring;

/* Parses the file of --encryption-provider-config, in YAML or JSON, into `arena`. Errors never quote a key. */
struct error *keyring_parse(struct bytes text, struct arena *arena, const struct keyring **keyring)
    __attribute__((warn_unused_result));
/* Reads and parses an EncryptionConfiguration from a file or a pipe. */
struct error *keyring_load(const char *path, struct arena *arena, const struct keyring **keyring)
    __attribute__((warn_unused_result));

/* The parts of an encrypted value. They point into the value's bytes. */
struct ciphertext {
    struct bytes provider, version, name, data;
};

/* Splits an encrypted value into its parts. Returns false if the value is not encrypted. */
bool ciphertext_parse(struct bytes value, struct ciphertext *parts);

enum keyring_result {
    KEYRING_DECRYPTED,
    KEYRING_NO_KEY,    /* the keyring has no key with this provider and name */
    KEYRING_WRONG_KEY, /* the key does not fit, or the value is damaged */
};

/* Decrypts the value that is stored under the etcd key `key`, and appends the plain text on success. */
enum keyring_result keyring_decrypt(const struct keyring *keyring, struct bytes key,
                                    const struct ciphertext *parts, struct buf *plain);

#endif
