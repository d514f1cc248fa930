/* tokens: the simple tokens of users who have logged in.
 *
 * A token is created on every member when the entry of a login is applied. It has the form "PREFIX.INDEX":
 * sixteen random letters, chosen by the member that received the login, and the index of the entry before it.
 * A member forgets a token if it is not used there for the TTL, if the user's password changes, if the user
 * is deleted, or if authentication is disabled.
 *
 * Tokens are kept in memory only, so a restart ends them. Installing a snapshot does too, because an entry
 * that was skipped may have ended them; etcd keeps them in this case. A token has no revision: its user is
 * checked with the current permissions.
 *
 * Times are in nanoseconds of the node's clock. Only one thread at a time may use the tokens.
 */
#ifndef AUTH_TOKENS_H
#define AUTH_TOKENS_H

#include "base/bytes.h"

struct auth_tokens;

/* Why a simple or signed token is refused. Only the log tells; the client gets the same error for all. */
enum auth_token_fault {
    AUTH_TOKEN_VALID,
    AUTH_TOKEN_UNWANTED,
    AUTH_TOKEN_NOT_SIMPLE,
    AUTH_TOKEN_UNKNOWN,
    AUTH_TOKEN_NOT_JWT,
    AUTH_TOKEN_OTHER_METHOD,
    AUTH_TOKEN_BAD_SIGNATURE,
    AUTH_TOKEN_BAD_CLAIMS,
    AUTH_TOKEN_EXPIRED,
    AUTH_TOKEN_NOT_YET_VALID,
    AUTH_TOKEN_FAULTS,
};

const char *auth_token_fault_text(enum auth_token_fault fault);

/* Maximum number of tokens. Beyond it, the user with the most tokens loses the least recently used one. */
enum { AUTH_TOKENS_MAX = 1 << 17 };

struct auth_tokens *auth_tokens_new(int64_t ttl) __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void auth_tokens_free(struct auth_tokens *tokens);

/* Adds a token for this user. Both are copied. If the token already exists, because an entry is applied
 * again, it now belongs to this user. */
void auth_tokens_assign(struct auth_tokens *tokens, struct bytes token, struct bytes user, int64_t now);
/* Finds the user of a token and restarts its TTL. *user is borrowed until the next call of another function.
 * Returns false if the token is unknown or has expired. */
bool auth_tokens_use(struct auth_tokens *tokens, struct bytes token, int64_t now, struct bytes *user);
void auth_tokens_forget_user(struct auth_tokens *tokens, struct bytes user);
void auth_tokens_forget_all(struct auth_tokens *tokens);
/* Removes expired tokens. */
void auth_tokens_expire(struct auth_tokens *tokens, int64_t now);
size_t auth_tokens_count(const struct auth_tokens *tokens);

/* The index in a token. A member that has not applied the entry after this index cannot know the token yet.
 * Returns false if `token` does not have the form of a simple token. */
bool auth_token_index(struct bytes token, uint64_t *index);

#endif
