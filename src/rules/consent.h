/* consent: whether a member accepts a change that does not go through the log: of a rule, a setting or a connection.
 *
 * A member checks permissions against its own users and roles. These are *current* only if a majority has confirmed,
 * after the change arrived, that the member has missed no entry. Otherwise authentication may have been enabled, or a
 * role revoked, without its knowledge. This says what follows for a call; rulebook.h, for what members tell
 * each other.
 */
#ifndef RULES_CONSENT_H
#define RULES_CONSENT_H

#include <stdbool.h>
#include <stdint.h>

/* Identifies a state of the users and roles. `auth enable` does not raise the revision, so it takes both fields. */
struct auth_state {
    bool is_enabled;
    uint64_t revision;
};

/* The caller is an administrator according to this member's users. */
struct consent_call {
    bool is_current;
    bool
        has_authentication; /* according to this member; the caller has then shown a token or a certificate */
    bool has_certificate;   /* a verified one, which needs no user to be checked */
};

enum consent {
    CONSENT_REFUSED,
    CONSENT_PROVISIONAL, /* it may act on this member, but must not spread or destroy anything (rulebook.h) */
    CONSENT_FINAL,
};

enum consent consent_to_call(struct consent_call call);

#endif
