/* ca_rotation: derives the next safe step in replacing a certificate authority (CA) from what the members report.
 *
 * The goal is that everybody uses only the newest CA. There is one goal for the CAs that peer ports trust, and one
 * for those that only client ports trust: a clients' CA must never admit a peer.
 *
 * Issuing CAs below the same root replace each other likewise, if they have the same name or serve the same purpose:
 * certificates of peers, of client ports or of clients. Pure. */
#ifndef SHELL_COMMANDS_CA_ROTATION_H
#define SHELL_COMMANDS_CA_ROTATION_H

#include "tls/trust.h"

#include "clients.pb-c.h"

#include <stdbool.h>

/* In their order: the cluster's next step is the first that anybody needs. */
enum ca_step { CA_UNKNOWN, CA_REPAIR, CA_TRUST, CA_REISSUE, CA_DROP, CA_NONE, CA_STEPS };
enum ca_side { CA_CLIENT, CA_PEER, CA_SIDES };

struct ca_member {
    const char *name;
    const Cetcdpb__Trust *sides[CA_SIDES];
    enum ca_step needs[CA_SIDES]; /* a result */
};

struct ca_rotation {
    struct ca_member *members; /* those that have reported */
    size_t count;
    bool lacks_members;
    /* Names or labels, separated by commas: the CAs that stay, and those that count as the newest whatever their dates. */
    const char *kept, *targets;

    /* The results. */
    const Cetcdpb__Authority *newest[CA_SIDES]; /* by ca_rotation_side_of; NULL: no CA is in use */
    enum ca_step next;
    size_t done; /* members that are past that step */
};

/* The short form of a CA's id, for people. */
struct ca_label {
    char text[9];
};
struct ca_label ca_rotation_label(const Cetcdpb__Authority *authority);

void ca_rotation_judge(struct ca_rotation *rotation);
/* CA_PEER if a peer port trusts it. */
enum ca_side ca_rotation_side_of(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority);
/* Whether this CA, which a member trusts, is to be dropped. */
bool ca_rotation_is_old(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority);
/* Whether it has left the CA file, but a certificate needs it there. */
bool ca_rotation_is_leaving(const Cetcdpb__Authority *authority);
/* Finds one of the highest CAs, or an issuing one. NULL: this CA is not trusted. */
const Cetcdpb__Authority *ca_rotation_find(const Cetcdpb__Trust *trust, uint64_t id);
/* The highest CAs, and then the issuing ones; NULL after the last. */
const Cetcdpb__Authority *ca_rotation_at(const Cetcdpb__Trust *trust, size_t index);
/* Whether a member and a new one trust each other's signers, as far as the member knows its own. */
bool ca_rotation_admits(const Cetcdpb__Trust *member, const struct trust *joiner);

#endif
