#include "tls/trust.h"

#include "tls/certificate.h"
#include "tls/tls_chain.h"
#include "tls/tls_internal.h"
#include "tls/tls_names.h"

#include <openssl/x509v3.h>
#include <stdlib.h>

enum { DEPTH_MAX = 10 };

uint64_t trust_id(const X509 *authority)
{
    uint8_t key[EVP_MAX_MD_SIZE] = {0}, name[EVP_MAX_MD_SIZE] = {0};
    uint64_t id = 0;
    X509_pubkey_digest(authority, EVP_sha256(), key, NULL);
    X509_NAME_digest(X509_get_subject_name(authority), EVP_sha256(), name, NULL);
    for (size_t i = 0; i < sizeof(id); i++) id = id << 8 | (uint8_t)(key[i] ^ name[i]);
    return id;
}

static X509 *issuer_among(const STACK_OF(X509) * list, X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(list); i++)
        if (certificate_is_signed_by(certificate, sk_X509_value(list, i))) return sk_X509_value(list, i);
    return NULL;
}

/* Returns the id of the highest trusted CA above a trusted one, or 0 for NULL. */
static uint64_t root_of(X509 *authority, const STACK_OF(X509) * trusted)
{
    for (int depth = 0; authority != NULL && depth < DEPTH_MAX && X509_self_signed(authority, 0) != 1;
         depth++) {
        X509 *issuer = issuer_among(trusted, authority);
        if (issuer == NULL) break;
        authority = issuer;
    }
    return authority == NULL ? 0 : trust_id(authority);
}

static struct trust_authority describe(X509 *certificate)
{
    bool has_expired = certificate_validity(certificate).ends < time(NULL);
    struct trust_authority authority = {.id = trust_id(certificate),
                                        .since = certificate_seconds(X509_get0_notBefore(certificate)),
                                        .can_sign = X509_check_ca(certificate) != 0 && !has_expired};
    char *name = tls_names_common(certificate);
    snprintf(authority.name, sizeof(authority.name), "%s", name == NULL ? "" : name);
    free(name);
    return authority;
}

struct trust_path trust_path_of(const STACK_OF(X509) * chain, const STACK_OF(X509) * shown)
{
    if (chain == NULL) return (struct trust_path){0};
    struct trust_path path = {.anchor = trust_id(sk_X509_value(chain, sk_X509_num(chain) - 1))};
    for (int i = 1; sk_X509_num(chain) > 1 && i < sk_X509_num(shown); i++)
        if (trust_id(sk_X509_value(shown, i)) == trust_id(sk_X509_value(chain, 1)))
            path.sent = describe(sk_X509_value(chain, 1));
    return path;
}

static bool signs_others(const X509 *authority, const STACK_OF(X509) * trusted)
{
    for (int i = 0; i < sk_X509_num(trusted); i++) {
        X509 *other = sk_X509_value(trusted, i);
        if (trust_id(other) != trust_id(authority) && certificate_is_signed_by(other, authority)) return true;
    }
    return false;
}

struct trust trust_of(const struct tls *tls)
{
    if (tls == NULL || tls->authorities == NULL || tls->identity == NULL) return (struct trust){0};
    int in_file = 0;
    STACK_OF(X509) *trusted = tls_authorities_list(tls->authorities, &in_file);
    STACK_OF(X509) *own = tls_identity_chain(tls->identity), *chain = tls_chain_in_use(own, trusted);
    struct trust trust = {.connections = tls->connections,
                          .has_too_many = sk_X509_num(trusted) > TRUST_AUTHORITIES_MAX,
                          .signer = root_of(sk_X509_value(chain, sk_X509_num(chain) - 1), trusted),
                          .path = trust_path_of(chain, own),
                          .expiry = certificate_seconds(X509_get0_notAfter(sk_X509_value(own, 0)))};

    for (int i = 0; !trust.has_too_many && i < sk_X509_num(trusted); i++) {
        X509 *certificate = sk_X509_value(trusted, i);
        struct trust_authority *authority = &trust.authorities[trust.count++];
        *authority = describe(certificate);
        authority->root = root_of(certificate, trusted);
        authority->is_kept = i >= in_file;
        authority->signs_others = signs_others(certificate, trusted);
    }
    sk_X509_free(chain);
    sk_X509_pop_free(trusted, X509_free);
    sk_X509_pop_free(own, X509_free);
    return trust;
}

enum trust_step trust_step(const struct trust *trust, uint64_t *newest)
{
    int64_t since = INT64_MIN;
    bool has_several = false;
    *newest = 0;
    for (size_t i = 0; i < trust->count; i++) {
        const struct trust_authority *authority = &trust->authorities[i];
        has_several |= authority->root != trust->authorities[0].root;
        if (authority->root != authority->id || authority->since < since) continue;
        since = authority->since;
        *newest = authority->id;
    }
    if (!has_several) return TRUST_ONE;
    return trust->signer == *newest ? TRUST_REISSUED : TRUST_BOTH;
}

/* ---- CAs that have left the file ---- */

static bool has_file(const struct tls *tls)
{
    return tls != NULL && tls->authorities != NULL;
}

struct trust_peer trust_peer_copy(const struct trust_peer *peer, enum trust_use use)
{
    return (struct trust_peer){X509_chain_up_ref(peer->shown), use};
}

bool trust_peer_equal(const struct trust_peer *a, const struct trust_peer *b)
{
    if (a->shown == NULL || sk_X509_num(a->shown) != sk_X509_num(b->shown)) return false;
    for (int i = 0; i < sk_X509_num(a->shown); i++)
        if (X509_cmp(sk_X509_value(a->shown, i), sk_X509_value(b->shown, i)) != 0) return false;
    return true;
}

void trust_peer_deinit(struct trust_peer *peer)
{
    sk_X509_pop_free(peer->shown, X509_free);
    *peer = (struct trust_peer){0};
}

void trust_set_peers(const struct tls *tls, const struct trust_peer *peers, size_t count)
{
    if (has_file(tls)) tls_authorities_set_peers(tls->authorities, peers, count);
}

enum trust_reason trust_reason_for(const struct tls *tls, const struct trust_peer *peer)
{
    if (!has_file(tls) || peer->shown == NULL) return TRUST_IN_FILE;
    return tls_authorities_reason_for(tls->authorities, peer->shown);
}

enum trust_reason trust_describe_kept(const struct tls *tls, struct buf *out)
{
    return has_file(tls) ? tls_authorities_describe_kept(tls->authorities, out) : TRUST_RETIRED;
}

void trust_list_dependents(const struct tls *tls, size_t size_max, struct buf *list)
{
    if (has_file(tls)) tls_authorities_list_dependents(tls->authorities, size_max, list);
}

bool trust_describe_failure(const struct tls *tls, struct buf *out)
{
    return has_file(tls) && tls_authorities_describe_failure(tls->authorities, out);
}
