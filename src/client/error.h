/* error: describes why a call failed. NULL means success.
 *
 * A known error of etcd is identified by its text, because servers of different releases send the same text
 * with different codes.
 */
#ifndef CLIENT_ERROR_H
#define CLIENT_ERROR_H

#include "api/errors.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

struct client_error {
    enum grpc_code code;  /* never GRPC_OK */
    enum api_error known; /* API_OK: not a known error of etcd */
    bool local;           /* produced by this client: the deadline passed, or the call was canceled */
    bool bare;            /* print only the message */
    char *message;        /* as received, such as "etcdserver: ..." */
    char *cause;          /* the underlying reason, such as a failed connection; NULL: unknown */
    enum error_kind cause_kind;
};

struct client_error *client_error_new(enum grpc_code code, struct bytes message)
    __attribute__((returns_nonnull, warn_unused_result));
/* Parses an error such as "rpc error: code = PermissionDenied desc = ..." from a watch's cancel_reason. A
 * plain message gets the code FailedPrecondition. The error prints exactly as `text`. */
struct client_error *client_error_from_text(const char *text)
    __attribute__((returns_nonnull, warn_unused_result));
/* The call's deadline has passed. Prints as "context deadline exceeded". */
struct client_error *client_error_deadline(void) __attribute__((returns_nonnull, warn_unused_result));
/* The deadline passed while there was no connection. Prints as "context deadline exceeded: CAUSE". */
struct client_error *client_error_unreachable(enum error_kind kind, const char *cause)
    __attribute__((returns_nonnull, warn_unused_result));
/* The call was canceled on this side. Prints as "context canceled". */
struct client_error *client_error_canceled(void) __attribute__((returns_nonnull, warn_unused_result));
struct client_error *client_error_copy(const struct client_error *error) __attribute__((warn_unused_result));
/* NULL is allowed. */
void client_error_free(struct client_error *error);

/* Formats the error like etcdctl: known errors of etcd and errors of this client as their text, others as
 * "rpc error: code = Unavailable desc = ...". */
void client_error_format(struct buf *out, const struct client_error *error);
/* Returns the formatted error as a string in the arena, and frees the error. */
const char *client_error_take_text(struct client_error *error, struct arena *arena);
/* Returns a plain error with the formatted text, and frees the client's error. NULL stays NULL. */
struct error *client_error_convert(struct client_error *error, enum error_kind kind)
    __attribute__((warn_unused_result));

/* Whether the login is missing or not valid. NULL is allowed, here and below. */
bool client_error_is_of_login(const struct client_error *error);
/* Whether the call failed because of who made it: the same, or the user lacks a permission. */
bool client_error_is_refusal(const struct client_error *error);

static inline bool client_error_is(const struct client_error *error, enum api_error known)
{
    return error != NULL && error->known == known;
}

#endif
