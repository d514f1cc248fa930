/* error_signs: what the errors at an address say about why no member answers there. One table serves every finding
 * about such an address, whether it is the only endpoint, one of many, or a member's client URL. */
#ifndef TRIAGE_ERROR_SIGNS_H
#define TRIAGE_ERROR_SIGNS_H

#include "triage/model.h"

#define ERROR_SIGN_TLS_VERSIONS                                                                              \
    "protocol version|unsupported versions|tls: handshake failure|insufficient security"
#define ERROR_SIGN_OWN_LIMIT "connect: too many open files"

struct error_sign {
    const char *parts; /* parts of the error, separated by | */
    const char *brief; /* for the top line */
    const char *text;  /* the addresses follow it */
    const char *cause; /* NULL: only the error itself tells it */
    const char *advice;
    bool is_our_check; /* this client refuses the member's certificate, and would get in without that check */
};

/* Whether the error contains one of these parts, which are separated by |. */
bool error_sign_matches(const char *error, const char *signs);
/* The last error at the member's address. If the member answers on an old connection, that of a new one. */
const char *error_sign_words(const struct model_member *member);
/* The same pointer for members with the same fault. Its text is NULL if the errors say no more than the
 * member's `trouble`, which is never so for TLS. */
const struct error_sign *error_sign_of(const struct model_member *member) __attribute__((returns_nonnull));

#endif
