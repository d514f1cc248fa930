#include "server/accounting/trust_report.h"

#include "api/message.h"
#include "base/array.h"
#include "server/accounting/accounting_internal.h"
#include "server/accounting/connections.h"

enum { CLIENTS_MAX = 20 }; /* the most clients that the report names for each CA */
enum { ISSUING_MAX = 64 };

void trust_report_init(struct accounting *accounting, const struct tls *client, const struct tls *peer,
                       const struct tls *dial)
{
    accounting->trust = (struct trust_report){.tls = {client, peer, dial}};
}

void trust_report_refresh(struct accounting *accounting)
{
    for (size_t use = 0; use < TRUST_USES; use++) {
        const struct trust trust = trust_of(accounting->trust.tls[use]);
        pthread_mutex_lock(&accounting->users);
        accounting->trust.trust[use] = trust;
        pthread_mutex_unlock(&accounting->users);
    }
}

static Cetcdpb__Authority *find_authority(Cetcdpb__Authority *const *list, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (list[i]->id == id) return list[i];
    return NULL;
}

/* Returns the trusted CA at which the certificate chain `path` ends, or NULL if that CA is not in `trust`. */
static const struct trust_authority *anchor_of(const struct trust *trust, const struct trust_path *path)
{
    for (size_t i = 0; i < trust->count; i++)
        if (trust->authorities[i].id == path->anchor) return &trust->authorities[i];
    return NULL;
}

static Cetcdpb__Authority *authority_new(const struct trust_authority *from, struct arena *arena)
{
    Cetcdpb__Authority *authority = (void *)message_new(&cetcdpb__authority__descriptor, arena);
    authority->id = from->id;
    authority->name = caller_printable(bytes_from_string(from->name), arena);
    authority->since = from->since;
    authority->is_not_in_file = from->is_kept;
    return authority;
}

/* Adds an issuing CA to `side`, unless it is listed already, and returns its entry. */
static Cetcdpb__Authority *list_issuing(Cetcdpb__Trust *side, const struct trust_authority *from,
                                        uint64_t root, struct arena *arena)
{
    Cetcdpb__Authority *issuing = find_authority(side->issuing, side->n_issuing, from->id);
    if (issuing != NULL) return issuing;
    issuing = authority_new(from, arena);
    issuing->root = root;
    ARRAY_ADD_IN(arena, side->issuing, side->n_issuing, issuing);
    return issuing;
}

/* Adds to `side` the intermediate CA that issued a certificate in use, and returns its entry. Returns NULL if
 * the chain has no such CA below a trusted root, or if the list is full. */
static Cetcdpb__Authority *issuing_of(Cetcdpb__Trust *side, const struct trust *trust,
                                      const struct trust_path *path, struct arena *arena)
{
    const struct trust_authority *anchor = anchor_of(trust, path);
    if (anchor == NULL || !anchor->can_sign) return NULL;
    if (anchor->id != anchor->root) {
        Cetcdpb__Authority *issuing = list_issuing(side, anchor, anchor->root, arena);
        issuing->must_be_known |= path->sent.id != anchor->id;
        return issuing;
    }

    if (path->sent.id == 0 || path->sent.id == anchor->id) return NULL;
    if (side->n_issuing >= ISSUING_MAX &&
        find_authority(side->issuing, side->n_issuing, path->sent.id) == NULL) {
        side->has_too_many = true;
        return NULL;
    }
    Cetcdpb__Authority *issuing = list_issuing(side, &path->sent, anchor->root, arena);
    issuing->is_not_in_file = true;
    return issuing;
}

static void add_certificate(Cetcdpb__Trust *side, const struct trust *trust, struct arena *arena)
{
    if (trust->count == 0) return;
    if (side->n_signers == 0 || trust->expiry < side->expiry) side->expiry = trust->expiry;
    if (side->n_signers == 0 || side->signers[0] != trust->signer)
        ARRAY_ADD_IN(arena, side->signers, side->n_signers, trust->signer);
    Cetcdpb__Authority *issuing = issuing_of(side, trust, &trust->path, arena);
    if (issuing != NULL) issuing->signs_own = true;
}

static Cetcdpb__Trust *trust_to_message(const struct trust *trust, struct arena *arena)
{
    Cetcdpb__Trust *side = (void *)message_new(&cetcdpb__trust__descriptor, arena);
    side->has_too_many = trust->has_too_many;
    side->reports_issuing = true;
    for (size_t i = 0; i < trust->count; i++) {
        const struct trust_authority *from = &trust->authorities[i];
        if (from->root != from->id) {
            if (from->can_sign && !from->signs_others) list_issuing(side, from, from->root, arena);
        } else if (find_authority(side->authorities, side->n_authorities, from->id) == NULL) {
            ARRAY_ADD_IN(arena, side->authorities, side->n_authorities, authority_new(from, arena));
        }
    }
    add_certificate(side, trust, arena);
    return side;
}

struct census {
    Cetcdpb__Trust *side;
    const struct trust *trust;
    struct arena *arena;
};

static void add_client(Cetcdpb__Authority *authority, const struct caller *caller, struct arena *arena)
{
    if (authority != NULL && authority->connections++ < CLIENTS_MAX)
        ARRAY_ADD_IN(arena, authority->clients, authority->n_clients, caller_to_message(caller, arena));
}

static bool count_client(void *context, const struct connection *connection, const struct caller *caller)
{
    const struct census *census = context;
    Cetcdpb__Trust *side = census->side;
    if (connection->path.anchor == 0) return true;

    const struct trust_authority *anchor = anchor_of(census->trust, &connection->path);
    Cetcdpb__Authority *root =
        anchor == NULL ? NULL : find_authority(side->authorities, side->n_authorities, anchor->root);
    add_client(root != NULL ? root : side->dropped, caller, census->arena);
    add_client(issuing_of(side, census->trust, &connection->path, census->arena), caller, census->arena);
    return true;
}

void trust_report_write(struct accounting *accounting, struct arena *arena,
                        Cetcdpb__ClientListResponse *response)
{
    pthread_mutex_lock(&accounting->users);
    const struct trust_report report = accounting->trust;
    pthread_mutex_unlock(&accounting->users);

    response->peer_trust = trust_to_message(&report.trust[TRUST_OF_PEERS], arena);
    if (response->peer_trust->n_authorities > 0)
        add_certificate(response->peer_trust, &report.trust[TRUST_OF_DIALING], arena);

    struct census census = {.trust = &report.trust[TRUST_OF_CLIENTS], .arena = arena};
    census.side = response->client_trust = trust_to_message(census.trust, arena);
    census.side->dropped = (void *)message_new(&cetcdpb__authority__descriptor, arena);
    if (census.trust->count > 0) connections_review(accounting, count_client, &census);
}
