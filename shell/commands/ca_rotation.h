/* ca_rotation: derives the next safe step in replacing a certificate authority (CA) from what the members
 * report.
 *
 * The goal is that all members and clients use only the newest CA. The newest CA is chosen separately among
 * the CAs that peer ports trust, and among those that only client ports trust, because a CA for clients must
 * never admit a peer.
 *
 * Issuing (intermediate) CAs below the same root replace each other in the same way, if they have the same
 * name or sign the same kind of certificate: for peers, for client ports or for clients. There is no I/O
 * here. */
#ifndef SHELL_COMMANDS_CA_ROTATION_H
#define SHELL_COMMANDS_CA_ROTATION_H

#include "tls/trust.h"

#include "clients.pb-c.h"

#include <stdbool.h>

/* The steps of a rotation, in order. The cluster's next step is the earliest that any member still needs. */
enum ca_step { CA_UNKNOWN, CA_REPAIR, CA_TRUST, CA_REISSUE, CA_DROP, CA_NONE, CA_STEPS };
enum ca_side { CA_CLIENT, CA_PEER, CA_SIDES };

struct ca_member {
    const char *name;
    const Cetcdpb__Trust *sides[CA_SIDES];
    enum ca_step needs[CA_SIDES]; /* the next step for each port; set by ca_rotation_judge */
};

struct ca_rotation {
    struct ca_member *members; /* the members that have reported their CAs */
    size_t count;
    bool lacks_members;
    /* Comma-separated names or labels of CAs. `kept` (--keep) lists the CAs that stay. `targets` (--to) lists
     * those that count as the newest, whatever their dates. */
    const char *kept, *targets;

    /* The remaining fields are set by ca_rotation_judge. */
    const Cetcdpb__Authority *newest[CA_SIDES]; /* indexed by ca_rotation_side_of; NULL if no CA is in use */
    enum ca_step next;
    size_t done; /* how many members have completed the step `next` */
};

/* The short form of a CA's id, for people. */
struct ca_label {
    char text[9];
};
struct ca_label ca_rotation_label(const Cetcdpb__Authority *authority);

void ca_rotation_judge(struct ca_rotation *rotation);
/* Returns CA_PEER if any member's peer port trusts `authority`, and otherwise CA_CLIENT. */
enum ca_side ca_rotation_side_of(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority);
/* Whether this CA, which a member trusts, is to be dropped. */
bool ca_rotation_is_old(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority);
/* Whether the CA has been removed from the member's CA file, although a certificate still needs it there. */
bool ca_rotation_is_leaving(const Cetcdpb__Authority *authority);
/* Finds the CA with this id among the top-level and the issuing CAs of a port. Returns NULL if the port does
 * not trust it. */
const Cetcdpb__Authority *ca_rotation_find(const Cetcdpb__Trust *trust, uint64_t id);
/* Returns a port's CA number `index`, counting the top-level CAs first and then the issuing CAs. Returns NULL
 * after the last. */
const Cetcdpb__Authority *ca_rotation_at(const Cetcdpb__Trust *trust, size_t index);
/* Whether an existing member and a joining one trust the CAs that signed each other's certificates. Signers
 * that the existing member cannot identify are not checked. */
bool ca_rotation_admits(const Cetcdpb__Trust *member, const struct trust *joiner);

#endif
