/* error: failures as values.
 *
 * A function that can fail returns a `struct error *`. NULL means success. The caller owns any other
 * value, and handles it, frees it, or adds context with error_wrap() and returns it. The text says what
 * was wrong and where; outer layers put theirs in front ("open wal: read segment 3: ..."). Libraries never
 * print errors.
 */
#ifndef BASE_ERROR_H
#define BASE_ERROR_H

#include <stdbool.h>
#include <stddef.h>

/* The kinds that callers distinguish. Most errors are ERROR_OTHER. */
enum error_kind {
    ERROR_OTHER = 0,
    ERROR_NOT_FOUND,
    ERROR_EXISTS,
    ERROR_INVALID,     /* bad input from a user, a peer or a file */
    ERROR_CORRUPT,     /* stored data does not match its checksum or structure */
    ERROR_TORN,        /* a file ends in an incomplete record, as after a crash; may be repairable */
    ERROR_NO_SPACE,    /* ENOSPC, EDQUOT */
    ERROR_IO,          /* any other failed system call */
    ERROR_LOCKED,      /* the file is locked by another process */
    ERROR_LIMIT,       /* an internal limit was exceeded */
    ERROR_UNAVAILABLE, /* could not be reached; retrying may help */
    ERROR_TIMEOUT,
    ERROR_CANCELED,
    ERROR_REFUSED,     /* nothing listens at the address */
    ERROR_UNREACHABLE, /* no way to the host, no answer from it, or no such host */
    ERROR_TLS,         /* one side does not accept the other, or only one speaks TLS */
    ERROR_EXPIRED,     /* the same, as a certificate is out of date */
    ERROR_WOULD_BLOCK, /* the caller has asked not to wait for a disk, and would have to */
    ERROR_FENCED,      /* the member's data do not fit its cluster, so it must take no part in it */
    ERROR_PROXY, /* a proxy is down, or gives no connection to the address; what is there is not known */
};

struct error {
    enum error_kind kind;
    int system; /* errno of the failed system call; 0: none */
    char *text;
};

typedef struct error *error_ptr;

struct error *error_new(enum error_kind kind, const char *format, ...)
    __attribute__((format(printf, 2, 3), returns_nonnull, warn_unused_result));
/* For a failed system call: the kind follows from the errno `system`, the text is "FORMAT: strerror". */
struct error *error_system(int system, const char *format, ...)
    __attribute__((format(printf, 2, 3), returns_nonnull, warn_unused_result));
/* Puts "FORMAT: " in front of the text of `inner`, which must not be NULL, and returns it. */
struct error *error_wrap(struct error *inner, const char *format, ...)
    __attribute__((format(printf, 2, 3), returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void error_free(struct error *error);

/* Frees the error, and returns true if there was none. It is for callers that need no reason for a failure. */
static inline bool call_succeeds(struct error *error)
{
    if (error == NULL) return true;
    error_free(error);
    return false;
}

static inline bool error_is(const struct error *error, enum error_kind kind)
{
    return error != (const struct error *)0 && error->kind == kind;
}

/* Returns from the calling function if `call` returns an error. */
#define TRY(call)                                                                                            \
    do {                                                                                                     \
        struct error *try_error_ = (call);                                                                   \
        if (try_error_ != NULL) return try_error_;                                                           \
    } while (0)

#endif
