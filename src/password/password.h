/* password: bcrypt hashes in etcd's format: "$2a$10$", 22 characters of salt and 31 of hash.
 *
 * Hashing is slow on purpose: about 60 ms at cost 10, and twice as long for each further step. Run it on a
 * helper thread. Thread-safe.
 */
#ifndef PASSWORD_PASSWORD_H
#define PASSWORD_PASSWORD_H

#include "base/buf.h"

enum { PASSWORD_COST_MIN = 4, PASSWORD_COST_MAX = 31, PASSWORD_COST_DEFAULT = 10, PASSWORD_SALT_SIZE = 16 };

/* bcrypt would truncate longer passwords. Like Go, we refuse them. */
enum { PASSWORD_SIZE_MAX = 72 };
#define PASSWORD_TOO_LONG "bcrypt: password length exceeds 72 bytes"
/* crypt(3) takes C strings. Unlike Go, we can neither hash nor match a password with a zero byte. */
#define PASSWORD_HAS_ZERO "bcrypt: password contains a zero byte; choose one without"

/* Appends the hash, with a new random salt. Returns false if the password is too long or contains a zero
 * byte. */
bool password_hash(struct bytes password, unsigned cost, struct buf *hash)
    __attribute__((warn_unused_result));
/* Like password_hash, with a given salt and the default cost. Appends nothing on failure. */
void password_hash_salted(struct bytes password, const uint8_t salt[PASSWORD_SALT_SIZE], struct buf *hash);
/* Whether the password matches the hash; false for an invalid hash. Compares in constant time. */
bool password_matches(struct bytes password, struct bytes hash);
/* Takes as long as a comparison with a hash of this cost. */
void password_waste_time(unsigned cost);

/* Appends sixteen random letters, the start of a simple token. */
void password_token_prefix(struct buf *out);

#endif
