#include "shell/commands/ca_rotation.h"

#include "base/cstring.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

struct ca_label ca_rotation_label(const Cetcdpb__Authority *authority)
{
    struct ca_label label;
    snprintf(label.text, sizeof(label.text), "%08" PRIx64, authority->id >> 32);
    return label;
}

static bool is_listed(const char *list, const Cetcdpb__Authority *authority)
{
    return list != NULL &&
           (comma_list_has(list, authority->name) || comma_list_has(list, ca_rotation_label(authority).text));
}

const Cetcdpb__Authority *ca_rotation_at(const Cetcdpb__Trust *trust, size_t index)
{
    if (index < trust->n_authorities) return trust->authorities[index];
    index -= trust->n_authorities;
    return index < trust->n_issuing ? trust->issuing[index] : NULL;
}

const Cetcdpb__Authority *ca_rotation_find(const Cetcdpb__Trust *trust, uint64_t id)
{
    const Cetcdpb__Authority *one;
    for (size_t i = 0; (one = ca_rotation_at(trust, i)) != NULL; i++)
        if (one->id == id) return one;
    return NULL;
}

/* Returns the trust report of port number `index`, counting the client and the peer port of each member in
 * turn. */
static const Cetcdpb__Trust *port_at(const struct ca_rotation *rotation, size_t index)
{
    return rotation->members[index / CA_SIDES].sides[index % CA_SIDES];
}

static bool has_in_file(const Cetcdpb__Trust *trust, uint64_t id)
{
    const Cetcdpb__Authority *authority = ca_rotation_find(trust, id);
    return authority != NULL && !authority->is_not_in_file;
}

enum ca_side ca_rotation_side_of(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority)
{
    for (size_t i = 0; i < rotation->count; i++)
        if (ca_rotation_find(rotation->members[i].sides[CA_PEER], authority->id) != NULL) return CA_PEER;
    return CA_CLIENT;
}

enum purpose { FOR_PEERS = 1, FOR_CLIENT_PORTS = 2, FOR_CLIENTS = 4 };

static unsigned purposes_of(const struct ca_rotation *rotation, const Cetcdpb__Authority *issuing)
{
    if (is_listed(rotation->targets, issuing)) return FOR_PEERS | FOR_CLIENT_PORTS | FOR_CLIENTS;
    bool is_of_peers = ca_rotation_side_of(rotation, issuing) == CA_PEER;
    unsigned purposes = is_of_peers ? FOR_PEERS : 0;
    for (size_t i = 0; i < rotation->count; i++) {
        const Cetcdpb__Authority *use = ca_rotation_find(rotation->members[i].sides[CA_CLIENT], issuing->id);
        if (use == NULL) continue;
        if (use->signs_own) purposes |= FOR_CLIENT_PORTS;
        if (use->connections > 0 || (!use->is_not_in_file && !is_of_peers)) purposes |= FOR_CLIENTS;
    }
    return purposes;
}

bool ca_rotation_is_leaving(const Cetcdpb__Authority *authority)
{
    return authority->is_not_in_file && (authority->root == 0 || authority->must_be_known);
}

static const Cetcdpb__Authority *newest_issuing(const struct ca_rotation *rotation,
                                                const Cetcdpb__Authority *issuing)
{
    const Cetcdpb__Authority *newest = NULL;
    unsigned purposes = purposes_of(rotation, issuing);
    for (size_t i = 0; i < rotation->count * CA_SIDES; i++) {
        const Cetcdpb__Trust *trust = port_at(rotation, i);
        for (size_t k = 0; k < trust->n_issuing; k++) {
            const Cetcdpb__Authority *one = trust->issuing[k];
            if (one->root != issuing->root || is_listed(rotation->kept, one) || ca_rotation_is_leaving(one))
                continue;
            if (strcmp(one->name, issuing->name) != 0 && (purposes_of(rotation, one) & purposes) == 0)
                continue;
            if (is_listed(rotation->targets, one)) return one;
            if (newest == NULL || one->since >= newest->since) newest = one;
        }
    }
    return newest;
}

/* Returns the id of the CA that replaces `authority`, or its own id if it stays. Returns 0 if it has been
 * removed from all CA files and no CA has taken its place. */
static uint64_t successor_of(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority)
{
    if (is_listed(rotation->kept, authority)) return authority->id;
    const Cetcdpb__Authority *successor = authority->root != 0
                                              ? newest_issuing(rotation, authority)
                                              : rotation->newest[ca_rotation_side_of(rotation, authority)];
    return successor == NULL ? 0 : successor->id;
}

bool ca_rotation_is_old(const struct ca_rotation *rotation, const Cetcdpb__Authority *authority)
{
    return successor_of(rotation, authority) != authority->id;
}

/* Returns the newest top-level CA for `side`, or NULL. Of two CAs with the same start date, the one that
 * comes later in a CA file counts as newer. */
static const Cetcdpb__Authority *newest_top_level_ca(const struct ca_rotation *rotation, enum ca_side side)
{
    const Cetcdpb__Authority *newest = NULL;
    size_t position = 0;
    for (size_t i = 0; i < rotation->count * CA_SIDES; i++) {
        const Cetcdpb__Trust *trust = port_at(rotation, i);
        for (size_t k = 0; k < trust->n_authorities; k++) {
            const Cetcdpb__Authority *one = trust->authorities[k];
            if (is_listed(rotation->kept, one) || ca_rotation_side_of(rotation, one) != side) continue;
            if (is_listed(rotation->targets, one)) return one;
            if (ca_rotation_is_leaving(one)) continue;
            bool is_newer =
                newest == NULL || (one->since == newest->since ? k > position : one->since > newest->since);
            if (!is_newer) continue;
            newest = one;
            position = k;
        }
    }
    return newest;
}

/* Whether the port with the CAs in `trust` would refuse a certificate that is in use at the port `other`. The
 * two may be the same port. */
static bool would_refuse_certificate(const Cetcdpb__Trust *trust, const Cetcdpb__Trust *other,
                                     enum ca_side side)
{
    for (size_t i = 0; side == CA_PEER && i < other->n_signers; i++) {
        bool is_known = other->signers[i] != 0 || other == trust;
        if (is_known && ca_rotation_find(trust, other->signers[i]) == NULL) return true;
    }
    for (size_t i = 0; i < other->n_authorities; i++)
        if (other->authorities[i]->connections > 0 &&
            ca_rotation_find(trust, other->authorities[i]->id) == NULL)
            return true;
    for (size_t i = 0; i < other->n_issuing; i++) {
        const Cetcdpb__Authority *issuing = other->issuing[i], *known = ca_rotation_find(trust, issuing->id);
        bool is_shown_here = side == CA_PEER || issuing->connections > 0;
        if (is_shown_here && issuing->must_be_known && known == NULL) return true;
    }
    return trust->dropped != NULL && trust->dropped->connections > 0;
}

static bool is_in_use(const Cetcdpb__Trust *trust, const Cetcdpb__Authority *authority)
{
    for (size_t i = 0; i < trust->n_signers; i++)
        if (trust->signers[i] == authority->id) return true;
    return authority->signs_own || authority->connections > 0;
}

static bool is_in_any_file(const struct ca_rotation *rotation, uint64_t id)
{
    for (size_t i = 0; i < rotation->count * CA_SIDES; i++)
        if (has_in_file(port_at(rotation, i), id)) return true;
    return false;
}

/* Returns the step that a port still needs for `authority`, one of the CAs that it trusts. */
static enum ca_step step_needed_for_ca(const struct ca_rotation *rotation, const Cetcdpb__Trust *trust,
                                       const Cetcdpb__Authority *authority)
{
    uint64_t successor = successor_of(rotation, authority);
    /* An issuing CA that is sent along in the certificate chain need not be in any CA file. */
    bool is_only_sent = authority->is_not_in_file && !ca_rotation_is_leaving(authority);
    bool belongs_in_file =
        authority->root == 0 ? successor != 0 : !is_only_sent && is_in_any_file(rotation, successor);
    if (belongs_in_file && !has_in_file(trust, successor)) return CA_TRUST;
    if (successor == authority->id) return CA_NONE;
    if (is_in_use(trust, authority)) return CA_REISSUE;
    return authority->is_not_in_file ? CA_NONE : CA_DROP;
}

static enum ca_step step_needed_by_port(const struct ca_rotation *rotation, const Cetcdpb__Trust *trust,
                                        enum ca_side side)
{
    if (trust->has_too_many) return CA_UNKNOWN;
    if (trust->n_authorities == 0) return CA_NONE;
    for (size_t i = 0; i < rotation->count; i++)
        if (would_refuse_certificate(trust, rotation->members[i].sides[side], side)) return CA_REPAIR;
    if (rotation->newest[side] != NULL && !has_in_file(trust, rotation->newest[side]->id)) return CA_TRUST;

    enum ca_step need = CA_NONE;
    const Cetcdpb__Authority *authority;
    for (size_t i = 0; (authority = ca_rotation_at(trust, i)) != NULL; i++) {
        enum ca_step step = step_needed_for_ca(rotation, trust, authority);
        need = MIN(need, step);
    }
    return need;
}

void ca_rotation_judge(struct ca_rotation *rotation)
{
    rotation->next = rotation->lacks_members ? CA_UNKNOWN : CA_NONE;
    for (enum ca_side side = CA_CLIENT; side < CA_SIDES; side++)
        rotation->newest[side] = newest_top_level_ca(rotation, side);
    for (enum ca_side side = CA_CLIENT; side < CA_SIDES; side++) {
        for (size_t i = 0; i < rotation->count; i++) {
            struct ca_member *member = &rotation->members[i];
            member->needs[side] = step_needed_by_port(rotation, member->sides[side], side);
            rotation->next = MIN(rotation->next, member->needs[side]);
        }
    }

    rotation->done = 0;
    for (size_t i = 0; i < rotation->count; i++)
        rotation->done += MIN(rotation->members[i].needs[CA_CLIENT], rotation->members[i].needs[CA_PEER]) >
                          MIN(rotation->next, CA_DROP);
}

bool ca_rotation_admits(const Cetcdpb__Trust *member, const struct trust *joiner)
{
    for (size_t i = 0; i < member->n_signers; i++) {
        bool is_trusted = member->signers[i] == 0;
        for (size_t k = 0; k < joiner->count; k++)
            is_trusted = is_trusted || joiner->authorities[k].id == member->signers[i];
        if (!is_trusted) return false;
    }
    return member->n_authorities == 0 || ca_rotation_find(member, joiner->signer) != NULL;
}
