/* jwt: creates and verifies etcd's signed tokens (--auth-token jwt,...).
 *
 *     base64url({"alg":"RS256","typ":"JWT"})
 *     . base64url({"exp":…,"revision":…,"username":…})
 *     . base64url(signature)
 *
 * libjwt is not used, because the packaged version lacks Ed25519 and RSA-PSS, which etcd supports. The server
 * already depends on OpenSSL and jansson, and the rules must match etcd's exactly: only the configured
 * algorithm, numeric claims, and no expiry unless the token has one.
 *
 * Verifying takes about 50 µs and runs on the loop's thread. Signing with RSA takes milliseconds and runs on
 * a helper thread. A struct jwt is thread-safe once created.
 */
#ifndef SERVER_LOGIN_JWT_H
#define SERVER_LOGIN_JWT_H

#include "auth/tokens.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

struct jwt;

struct jwt_options {
    const char *method; /* such as RS256, PS384, ES512, HS256 or EdDSA */
    /* Paths of PEM files; "": none. For HS256 and similar, the content of private_key is the secret. */
    const char *private_key;
    const char *public_key; /* if set alone, tokens can only be verified */
    int64_t ttl;            /* a token's lifetime, in nanoseconds */
};

/* Reads the keys. Errors have etcd's texts where etcd has one. */
struct error *jwt_new(const struct jwt_options *options, struct jwt **jwt)
    __attribute__((warn_unused_result));
/* NULL is allowed. */
void jwt_free(struct jwt *jwt);

struct jwt_claims {
    struct bytes user;
    uint64_t revision; /* revision of users and roles */
};

/* Checks the token at the time `now`, in seconds since 1970. Allocates the claims in `arena`. */
enum auth_token_fault jwt_verify(const struct jwt *jwt, struct bytes token, int64_t now, struct arena *arena,
                                 struct jwt_claims *claims) __attribute__((warn_unused_result));

/* Whether the key's elliptic curve differs from the one that the signing method requires. etcd starts with
 * such a key, but cannot sign with it. */
bool jwt_has_wrong_curve(const struct jwt *jwt);
bool jwt_can_sign(const struct jwt *jwt);
/* The error if only a public key is configured. */
#define JWT_VERIFY_ONLY "auth: token signing attempted with verify-only key"
/* The error for a user name that is not UTF-8, which JSON cannot hold. etcd instead signs a token for a
 * different name, with U+FFFD in it. */
#define JWT_NAME_IS_NO_TEXT                                                                                  \
    "auth: a signed token cannot hold a user name that is not UTF-8; use another name, or simple tokens"
/* Appends a new token. Returns false on failure. */
bool jwt_sign(const struct jwt *jwt, const struct jwt_claims *claims, int64_t now, struct buf *token)
    __attribute__((warn_unused_result));

#endif
