/* consent: whether a member accepts a change that does not go through the log: of a rule, a setting or a
 * connection.
 *
 * A member checks permissions against its own users and roles. These are *current* only if a majority has
 * confirmed, after the change arrived, that the member has missed no entry. Otherwise authentication may have
 * been enabled, or a role revoked, without its knowledge. This module decides what that means for a client's
 * call; rulebook.h does so for the changes that members pass on to each other. */
#ifndef RULES_CONSENT_H
#define RULES_CONSENT_H

#include <stdbool.h>
#include <stdint.h>

/* Identifies a state of the users and roles. `auth enable` does not raise the revision, so it takes both fields. */
struct auth_state {
    bool is_enabled;
    uint64_t revision;
};

/* What is known about a call whose caller is an administrator according to this member's users. */
struct consent_call {
    bool is_current;
    /* this member has authentication enabled, so the caller has shown a token or a certificate */
    bool has_authentication;
    /* the caller has a verified certificate, which is checked without the list of users */
    bool has_certificate;
};

enum consent {
    CONSENT_REFUSED,
    /* the change may act on this member, but must not spread or destroy anything (rulebook.h) */
    CONSENT_PROVISIONAL,
    CONSENT_FINAL,
};

enum consent consent_to_call(struct consent_call call);

#endif
