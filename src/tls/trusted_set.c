#include "tls/trusted_set.h"

#include "base/memory.h"
#include "tls/certificate.h"
#include "tls/tls_chain.h"

#include <stdlib.h>

/* Of several copies of a CA, finds the one that lasts longest. */
static struct trusted_entry *find(const struct trusted_set *set, uint64_t id)
{
    struct trusted_entry *best = NULL;
    for (int i = 0; i < sk_X509_num(set->all); i++)
        if (set->entries[i].id == id && (best == NULL || set->entries[i].validity.ends > best->validity.ends))
            best = &set->entries[i];
    return best;
}

static void add(struct trusted_set *set, X509 *authority, enum trust_reason reason)
{
    set->entries[sk_X509_num(set->all)] =
        (struct trusted_entry){trust_id(authority), reason, .validity = certificate_validity(authority)};
    X509_add_cert(set->all, authority, X509_ADD_FLAG_UP_REF);
}

/* If the CAs in `file` would refuse the certificate `shown`, copies the CA that it needs from `before` into
 * `set`. Returns whether there is such a CA. */
static bool keep_for(struct trusted_set *set, const struct trusted_set *before, const STACK_OF(X509) * file,
                     const STACK_OF(X509) * shown, enum trust_reason reason)
{
    if (tls_chain_anchor(shown, file) != NULL) return false;
    X509 *needed = tls_chain_anchor(shown, before->all);
    if (needed != NULL && find(set, trust_id(needed)) == NULL) add(set, needed, reason);
    return needed != NULL;
}

static void follow_own_chain(struct trusted_set *set, const STACK_OF(X509) * own)
{
    STACK_OF(X509) *chain = tls_chain_in_use(own, set->all);
    if (chain != NULL) find(set, trust_id(sk_X509_pop(chain)))->signs_own = true;
    set->own = certificate_validity(sk_X509_value(own, 0));
    for (int i = 1; i < sk_X509_num(chain); i++) {
        const struct validity between = certificate_validity(sk_X509_value(chain, i));
        if (between.ends < set->own.ends) set->own = between;
    }
    sk_X509_free(chain);
}

static bool is_of_absent_peer(const struct trusted_set *set, const X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(set->awaited); i++)
        if (X509_cmp(sk_X509_value(set->awaited, i), certificate) == 0) return true;
    return false;
}

static bool has_shrunk(const struct trusted_set *set, const struct trusted_set *before)
{
    for (int i = 0; i < sk_X509_num(before->all); i++) {
        enum trust_reason reason = trusted_set_reason(set, before->entries[i].id);
        if (reason >= TRUST_FOR_ABSENT_PEER && reason > before->entries[i].reason) return true;
    }
    for (int i = 0; i < sk_X509_num(before->awaited); i++)
        if (!is_of_absent_peer(set, sk_X509_value(before->awaited, i))) return true;
    return false;
}

bool trusted_set_update(struct trusted_set *set, const struct trusted_inputs *inputs)
{
    struct trusted_set before = *set;
    size_t room = (size_t)sk_X509_num(inputs->file) + 1 + inputs->peer_count;
    *set = (struct trusted_set){.all = sk_X509_new_null(),
                                .entries = mem_zalloc(room, sizeof(*set->entries)),
                                .awaited = sk_X509_new_null()};
    for (int i = 0; i < sk_X509_num(inputs->file); i++)
        add(set, sk_X509_value(inputs->file, i), TRUST_IN_FILE);

    keep_for(set, &before, inputs->file, inputs->own, TRUST_FOR_OWN);
    for (size_t i = 0; i < inputs->peer_count; i++)
        if (inputs->peers[i].use == TRUST_OF_CONNECTED)
            keep_for(set, &before, inputs->file, inputs->peers[i].shown, TRUST_FOR_PEER);
    for (size_t i = 0; i < inputs->peer_count; i++) {
        const struct trust_peer *peer = &inputs->peers[i];
        if (peer->use == TRUST_OF_ABSENT &&
            keep_for(set, &before, inputs->file, peer->shown, TRUST_FOR_ABSENT_PEER))
            X509_add_cert(set->awaited, sk_X509_value(peer->shown, 0), X509_ADD_FLAG_UP_REF);
    }

    for (int i = 0; i < sk_X509_num(before.all); i++)
        trusted_set_note_use(set, before.entries[i].id, before.entries[i].used_until);
    if (inputs->own != NULL) follow_own_chain(set, inputs->own);
    bool is_smaller = has_shrunk(set, &before);
    trusted_set_deinit(&before);
    return is_smaller;
}

STACK_OF(X509) * trusted_set_for(const struct trusted_set *set, const X509 *certificate)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    enum trust_reason weakest = is_of_absent_peer(set, certificate) ? TRUST_FOR_ABSENT_PEER : TRUST_FOR_PEER;
    for (int i = 0; i < sk_X509_num(set->all) && set->entries[i].reason <= weakest; i++)
        X509_add_cert(list, sk_X509_value(set->all, i), X509_ADD_FLAG_UP_REF);
    return list;
}

enum trust_reason trusted_set_reason(const struct trusted_set *set, uint64_t id)
{
    const struct trusted_entry *entry = find(set, id);
    return entry == NULL ? TRUST_RETIRED : entry->reason;
}

bool trusted_set_keeps_any(const struct trusted_set *set)
{
    return set->entries[sk_X509_num(set->all) - 1].reason != TRUST_IN_FILE;
}

void trusted_set_note_use(struct trusted_set *set, uint64_t id, int64_t ends)
{
    struct trusted_entry *entry = find(set, id);
    if (entry != NULL && ends > entry->used_until) entry->used_until = ends;
}

struct validity trusted_set_validity(const struct trusted_set *set, int64_t now)
{
    struct validity first = {0}, last = {0};
    for (int i = 0; i < sk_X509_num(set->all); i++) {
        const struct trusted_entry *entry = &set->entries[i];
        bool is_used = entry->signs_own || entry->used_until > now;
        if (is_used && (first.ends == 0 || entry->validity.ends < first.ends)) first = entry->validity;
        if (entry->validity.ends > last.ends) last = entry->validity;
    }
    return first.ends != 0 ? first : last;
}

void trusted_set_deinit(struct trusted_set *set)
{
    sk_X509_pop_free(set->all, X509_free);
    sk_X509_pop_free(set->awaited, X509_free);
    free(set->entries);
}
