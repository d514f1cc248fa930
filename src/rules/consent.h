/* consent: whether a member accepts a change that does not go through the log: of a rule, a setting or a connection.
 *
 * A member checks permissions against its own users and roles. These are *current* only if a majority has confirmed,
 * after the change arrived, that the member has missed no entry. Otherwise authentication may have been enabled, or a
 * role revoked, without its knowledge. These pure functions say what follows from that.
 */
#ifndef RULES_CONSENT_H
#define RULES_CONSENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Identifies a state of the users and roles. `auth enable` does not raise the revision, so it takes both fields. */
struct auth_state {
    bool is_enabled;
    uint64_t revision;
};

/* ---- a client's change ---- */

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

/* ---- another member's changes ----
 *
 * A member that follows the above sends only changes with final consent, and marks its copy as *checked*. 0.6.0 and
 * 0.7.0 send whatever they have accepted, and so does a member that has just started on a file of theirs. */

/* An unchecked copy with changes has arrived. */
struct consent_news {
    bool is_current, has_authentication; /* of this member */
    /* The sender has been connected, fit and with authentication since before it can have accepted the changes. */
    bool is_sender_in_step;
    size_t voters;
    size_t unchecked_voters; /* those connected now that send unchecked copies, with the sender */
    size_t checking_voters;  /* the other connected ones that have rules, with this member */
};

enum consent_verdict {
    CONSENT_WAIT, /* ignore the copy; it will be sent again */
    CONSENT_TAKE,
    CONSENT_OVERRULE, /* undo the changes at the sender, too (registers_overrule) */
};

enum consent_verdict consent_to_news(struct consent_news news);

#endif
