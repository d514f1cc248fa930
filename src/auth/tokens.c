#include "auth/tokens.h"

#include "base/container.h"
#include "base/crc32c.h"
#include "base/list.h"
#include "base/shares.h"

#include <stdlib.h>

struct token {
    int64_t expires_at;
    size_t size;      /* size of the token */
    size_t user_size; /* size of the user's name, which follows the token */
    TAILQ_ENTRY(token) link;
    struct shares_place place;
    UT_hash_handle hh;
    uint8_t text[];
};

struct auth_tokens {
    int64_t ttl;
    struct token *table;        /* hash table by token */
    TAILQ_HEAD(, token) by_use; /* least recently used first; all have the same TTL */
    struct shares by_user;
};

struct auth_tokens *auth_tokens_new(int64_t ttl)
{
    struct auth_tokens *tokens = mem_zalloc(1, sizeof(*tokens));
    tokens->ttl = ttl;
    TAILQ_INIT(&tokens->by_use);
    return tokens;
}

void auth_tokens_free(struct auth_tokens *tokens)
{
    if (tokens == NULL) return;
    auth_tokens_forget_all(tokens);
    free(tokens);
}

static struct bytes user_of(const struct token *token)
{
    return bytes_of(token->text + token->size, token->user_size);
}

/* Restarts the TTL of a token that is not in `by_use`, and makes it the most recently used one. */
static void touch(struct auth_tokens *tokens, struct token *token, int64_t now)
{
    const uint64_t user = crc32c(0, user_of(token).data, token->user_size);
    token->expires_at = now + tokens->ttl;
    TAILQ_INSERT_TAIL(&tokens->by_use, token, link);
    shares_put(&tokens->by_user, &token->place, &user, 1);
}

static void forget(struct auth_tokens *tokens, struct token *token)
{
    HASH_DELETE(hh, tokens->table, token);
    TAILQ_REMOVE(&tokens->by_use, token, link);
    shares_remove(&token->place);
    free(token);
}

static struct token *find(const struct auth_tokens *tokens, struct bytes text)
{
    struct token *token = NULL;
    HASH_FIND(hh, tokens->table, text.data, text.size, token);
    return token;
}

void auth_tokens_assign(struct auth_tokens *tokens, struct bytes text, struct bytes user, int64_t now)
{
    struct token *token = find(tokens, text);
    if (token != NULL) forget(tokens, token);
    auth_tokens_expire(tokens, now);
    if (auth_tokens_count(tokens) == AUTH_TOKENS_MAX)
        forget(tokens, CONTAINER(shares_heaviest(&tokens->by_user), struct token, place));
    token = mem_zalloc(1, sizeof(*token) + text.size + user.size);
    token->size = text.size;
    token->user_size = user.size;
    bytes_copy(token->text, text);
    bytes_copy(token->text + text.size, user);
    HASH_ADD_KEYPTR(hh, tokens->table, token->text, token->size, token);
    touch(tokens, token, now);
}

bool auth_tokens_use(struct auth_tokens *tokens, struct bytes text, int64_t now, struct bytes *user)
{
    struct token *token = find(tokens, text);
    if (token == NULL || now > token->expires_at) return false;
    TAILQ_REMOVE(&tokens->by_use, token, link);
    touch(tokens, token, now);
    *user = user_of(token);
    return true;
}

void auth_tokens_forget_user(struct auth_tokens *tokens, struct bytes user)
{
    struct token *token, *next;
    for (token = TAILQ_FIRST(&tokens->by_use); token != NULL; token = next) {
        next = TAILQ_NEXT(token, link);
        if (bytes_equal(user_of(token), user)) forget(tokens, token);
    }
}

void auth_tokens_forget_all(struct auth_tokens *tokens)
{
    struct token *token;
    while ((token = TAILQ_FIRST(&tokens->by_use)) != NULL) forget(tokens, token);
}

void auth_tokens_expire(struct auth_tokens *tokens, int64_t now)
{
    struct token *token;
    while ((token = TAILQ_FIRST(&tokens->by_use)) != NULL && now > token->expires_at) forget(tokens, token);
}

size_t auth_tokens_count(const struct auth_tokens *tokens)
{
    return HASH_COUNT(tokens->table);
}

bool auth_token_index(struct bytes token, uint64_t *index)
{
    const uint8_t *dot = bytes_find_byte(token, '.');
    const uint8_t *end = token.data + token.size;
    if (dot == NULL || dot + 1 == end) return false;
    *index = 0;
    for (const uint8_t *at = dot + 1; at < end; at++) {
        if (*at < '0' || *at > '9') return false;
        if (__builtin_mul_overflow(*index, UINT64_C(10), index) ||
            __builtin_add_overflow(*index, (uint64_t)(*at - '0'), index))
            return false;
    }
    return true;
}

const char *auth_token_fault_text(enum auth_token_fault fault)
{
    static const char *const texts[AUTH_TOKEN_FAULTS] = {
        [AUTH_TOKEN_VALID] = "token is valid",
        [AUTH_TOKEN_UNWANTED] = "this member accepts no tokens, because --auth-token is empty",
        [AUTH_TOKEN_NOT_SIMPLE] =
            "token is malformed: not a simple token; all members need the same --auth-token",
        [AUTH_TOKEN_UNKNOWN] =
            "token is unknown or expired; --auth-token-ttl, a restart or a new password ends one",
        [AUTH_TOKEN_NOT_JWT] = "token is malformed: not a JWT; all members need the same --auth-token",
        [AUTH_TOKEN_OTHER_METHOD] = "invalid signing method; all members need the same sign-method",
        [AUTH_TOKEN_BAD_SIGNATURE] = "token signature is invalid; all members need the same key",
        [AUTH_TOKEN_BAD_CLAIMS] =
            "token has invalid claims: it needs username, and numbers for revision and times",
        [AUTH_TOKEN_EXPIRED] = "token is expired; if it is new, compare the members' clocks",
        [AUTH_TOKEN_NOT_YET_VALID] = "token is not valid yet; compare its issuer's clock with this member's",
    };
    return texts[fault];
}
