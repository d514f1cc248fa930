/* Verifies that a certificate was signed by a trusted authority. It follows the rules of Go's crypto/x509,
 * because every certificate that etcd accepts must be accepted here.
 *
 * OpenSSL uses the first authority with a matching name and gives up if that fails, and it treats a
 * certificate with the same name as its authority as self-signed. Go tries all candidates. This matters
 * during a change of authorities: two may have the same name, an expired one may still be listed next to its
 * successor, or an intermediate may be signed by both the old and the new root.
 *
 * The permitted use of a certificate depends only on its extended key usage. Like Go, we check keyUsage only
 * for authorities.
 */
#include "tls/tls_internal.h"

#include "base/buf.h"
#include "base/memory.h"
#include "tls/certificate.h"
#include "tls/tls_chain.h"
#include "tls/tls_names.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <time.h>

/* CHECKS_MAX limits how many signatures are verified for one certificate; Go has the same limit. */
enum { CHECKS_MAX = 100, CHAIN_MAX = 16 }; /* CHAIN_MAX does not count the root */

/* Like Go, accept RSA keys of 1024 bits and more. */
enum { SECURITY_BITS_LEAST = 80 };

struct search {
    X509_STORE_CTX *verification; /* supplies the trusted certificates; if NULL, `trusted` does */
    STACK_OF(X509) * trusted;
    bool ignores_dates;
    const STACK_OF(X509) * shown; /* certificates sent by the other side, in any order */
    uint32_t usage;
    int checks;
    X509 *chain[CHAIN_MAX + 1]; /* starting with the certificate to verify; borrowed */
    size_t length;
    int refusal; /* why the first complete chain was rejected; X509_V_OK: none found */
    char *hint;  /* the first authority with a matching name, and why it was not accepted */
};

/* A malformed date, for which OpenSSL's comparison gives -2, makes a certificate invalid. */
static bool has_expired(const X509 *certificate)
{
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), time(NULL)) <= 0;
}

static bool is_current(const X509 *certificate)
{
    int start = ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), time(NULL));
    return (start == -1 || start == 0) && !has_expired(certificate);
}

static bool may_sign(X509 *authority)
{
    enum { VERSION_3 = 2 };
    uint32_t flags = X509_get_extension_flags(authority);
    bool is_limited = (flags & EXFLAG_BCONS) != 0;
    if ((flags & EXFLAG_INVALID) != 0) return false;
    if (is_limited ? (flags & EXFLAG_CA) == 0 : X509_get_version(authority) == VERSION_3) return false;
    return (X509_get_key_usage(authority) & KU_KEY_CERT_SIGN) != 0; /* a missing extension allows all */
}

/* MD5 and SHA-1 signatures can be forged. */
static bool is_signed_weakly(X509 *certificate)
{
    int bits = 0;
    return X509_get_signature_info(certificate, NULL, NULL, &bits, NULL) != 1 || bits < SECURITY_BITS_LEAST;
}

static void note_hint(struct search *search, const X509 *authority, const char *why)
{
    if (search->hint != NULL) return;
    char *name = tls_names_common(authority);
    search->hint = mem_printf(" (possibly because of \"%s\" while trying to verify candidate authority "
                              "certificate \"%s\")",
                              why, name == NULL ? "" : name);
    free(name);
}

/* Whether `authority` signed the last certificate of the chain and may do so. */
static bool is_issuer(struct search *search, X509 *authority)
{
    X509 *last = search->chain[search->length - 1];
    const char *why = NULL;
    if (X509_NAME_cmp(X509_get_subject_name(authority), X509_get_issuer_name(last)) != 0) return false;
    for (size_t i = 0; i < search->length; i++)
        if (X509_cmp(search->chain[i], authority) == 0) return false;
    if (search->checks++ >= CHECKS_MAX) return false;
    if (!may_sign(authority))
        why = "x509: invalid signature: parent certificate cannot sign this kind of certificate";
    else if (is_signed_weakly(last))
        why = "x509: cannot verify signature: insecure algorithm";
    else if (!certificate_is_signed_by(last, authority))
        why = "x509: the signature does not match its key";
    else if (!search->ignores_dates && !is_current(authority))
        why = "x509: certificate has expired or is not yet valid";
    if (why != NULL) note_hint(search, authority, why);
    return why == NULL;
}

static bool may_be_used(uint32_t usage, X509 *certificate)
{
    uint32_t usages = X509_get_extended_key_usage(certificate); /* a missing extension allows all */
    return (usages & (usage | XKU_ANYEKU)) != 0;
}

/* ---- checks of a complete chain ---- */

/* Checks the authority's name constraints against all certificates below it. */
static int check_names(const struct search *search, size_t authority)
{
    NAME_CONSTRAINTS *limits = X509_get_ext_d2i(search->chain[authority], NID_name_constraints, NULL, NULL);
    int status = X509_V_OK;
    for (size_t i = 0; limits != NULL && i < authority && status == X509_V_OK; i++)
        status = NAME_CONSTRAINTS_check(search->chain[i], limits);
    NAME_CONSTRAINTS_free(limits);
    return status;
}

static int check_chain_certificate(const struct search *search, size_t at)
{
    X509 *certificate = search->chain[at];
    uint32_t flags = X509_get_extension_flags(certificate);
    long below = X509_get_pathlen(certificate); /* maximum number of intermediates below it; -1: no limit */
    if ((flags & EXFLAG_INVALID) != 0) return X509_V_ERR_INVALID_EXTENSION;
    if ((flags & (EXFLAG_CRITICAL | EXFLAG_PROXY)) != 0) return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
    if (!may_be_used(search->usage, certificate)) return X509_V_ERR_INVALID_PURPOSE;
    if (EVP_PKEY_get_security_bits(X509_get0_pubkey(certificate)) < SECURITY_BITS_LEAST)
        return at == 0 ? X509_V_ERR_EE_KEY_TOO_SMALL : X509_V_ERR_CA_KEY_TOO_SMALL;
    if (at > 0 && below >= 0 && at - 1 > (size_t)below) return X509_V_ERR_PATH_LENGTH_EXCEEDED;
    return check_names(search, at);
}

/* Accepts or rejects a chain that ends at a trusted certificate. If rejected, the search continues. */
static bool accept_chain(struct search *search)
{
    int status = X509_V_OK;
    for (size_t i = 0; i < search->length && status == X509_V_OK; i++)
        status = check_chain_certificate(search, i);
    ERR_clear_error();
    if (status != X509_V_OK && search->refusal == X509_V_OK) search->refusal = status;
    return status == X509_V_OK;
}

/* ---- the search for a chain to a trusted root ---- */

static STACK_OF(X509) * candidates(const struct search *search, const X509_NAME *name)
{
    return search->verification == NULL ? X509_chain_up_ref(search->trusted)
                                        : X509_STORE_CTX_get1_certs(search->verification, name);
}

static bool is_trusted(struct search *search, X509 *certificate)
{
    STACK_OF(X509) *trusted = candidates(search, X509_get_subject_name(certificate));
    bool found = false;
    for (int i = 0; i < sk_X509_num(trusted) && !found; i++)
        found = X509_cmp(sk_X509_value(trusted, i), certificate) == 0;
    sk_X509_pop_free(trusted, X509_free);
    return found;
}

static bool ends_at_root(struct search *search)
{
    const X509 *last = search->chain[search->length - 1];
    STACK_OF(X509) *trusted = candidates(search, X509_get_issuer_name(last));
    bool found = false;
    for (int i = 0; i < sk_X509_num(trusted) && !found; i++) {
        X509 *root = sk_X509_value(trusted, i);
        if (!is_issuer(search, root)) continue;
        search->chain[search->length++] = root;
        found = accept_chain(search);
        if (!found) search->length--;
    }
    sk_X509_pop_free(trusted, X509_free);
    return found;
}

/* Extends the chain depth-first with the peer's intermediates, and returns true once it is valid up to a
 * trusted root. CHAIN_MAX limits the recursion, and CHECKS_MAX the work. */
static bool extend(struct search *search)
{
    if (ends_at_root(search)) return true;
    for (int i = 0; i < sk_X509_num(search->shown) && search->length < CHAIN_MAX; i++) {
        X509 *between = sk_X509_value(search->shown, i);
        if (!is_issuer(search, between) || (X509_get_extension_flags(between) & EXFLAG_CA) == 0) continue;
        search->chain[search->length++] = between;
        if (extend(search)) return true;
        search->length--;
    }
    return false;
}

int tls_chain_verify(X509_STORE_CTX *verification, STACK_OF(X509) * trusted, enum tls_role role,
                     STACK_OF(X509) * *chain, struct error **error)
{
    X509 *certificate = X509_STORE_CTX_get0_cert(verification);
    struct search search = {
        .verification = trusted == NULL ? verification : NULL,
        .trusted = trusted,
        .shown = X509_STORE_CTX_get0_untrusted(verification),
        .usage = role == TLS_SERVER ? XKU_SSL_CLIENT : XKU_SSL_SERVER,
        .chain = {certificate},
        .length = 1,
    };

    int status;
    if (!is_current(certificate))
        status = has_expired(certificate) ? X509_V_ERR_CERT_HAS_EXPIRED : X509_V_ERR_CERT_NOT_YET_VALID;
    else if (is_trusted(&search, certificate) ? accept_chain(&search) : extend(&search))
        status = X509_V_OK;
    else
        status = search.refusal != X509_V_OK ? search.refusal : X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;

    if (status != X509_V_OK) *error = tls_error_verify(status, certificate);
    if (status == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY && search.hint != NULL) {
        struct error *plain = *error;
        *error = error_new(ERROR_INVALID, "%s%s", plain->text, search.hint);
        error_free(plain);
    }
    *chain = status == X509_V_OK ? sk_X509_new_null() : NULL;
    for (size_t i = 0; *chain != NULL && i < search.length; i++)
        X509_add_cert(*chain, search.chain[i], X509_ADD_FLAG_UP_REF);
    free(search.hint);
    return status;
}

static int compare_expiries(const X509 *const *a, const X509 *const *b)
{
    return ASN1_TIME_compare(X509_get0_notAfter(*b), X509_get0_notAfter(*a));
}

static STACK_OF(X509) * longest_lived_first(const STACK_OF(X509) * list)
{
    STACK_OF(X509) *sorted = sk_X509_dup(list);
    (void)sk_X509_set_cmp_func(sorted, compare_expiries);
    sk_X509_sort(sorted);
    return sorted;
}

STACK_OF(X509) * tls_chain_in_use(const STACK_OF(X509) * shown, const STACK_OF(X509) * trusted)
{
    if (sk_X509_num(shown) <= 0 || sk_X509_num(trusted) <= 0) return NULL;
    STACK_OF(X509) *between = longest_lived_first(shown), *roots = longest_lived_first(trusted),
                   *chain = NULL;
    for (int attempt = 0; attempt < 2 && chain == NULL; attempt++) {
        struct search search = {.trusted = roots,
                                .ignores_dates = attempt > 0,
                                .shown = between,
                                .usage = UINT32_MAX,
                                .chain = {sk_X509_value(shown, 0)},
                                .length = 1};
        if (is_trusted(&search, search.chain[0]) || extend(&search)) chain = sk_X509_new_null();
        for (size_t i = 0; chain != NULL && i < search.length; i++) sk_X509_push(chain, search.chain[i]);
        free(search.hint);
    }
    sk_X509_free(between);
    sk_X509_free(roots);
    return chain;
}

X509 *tls_chain_anchor(const STACK_OF(X509) * shown, const STACK_OF(X509) * trusted)
{
    STACK_OF(X509) *chain = tls_chain_in_use(shown, trusted);
    X509 *anchor = sk_X509_pop(chain);
    sk_X509_free(chain);
    return anchor;
}

static X509 *intermediate_above(struct search *search)
{
    for (int i = 0; i < sk_X509_num(search->shown); i++) {
        X509 *candidate = sk_X509_value(search->shown, i);
        if (is_issuer(search, candidate) && !certificate_is_signed_by(candidate, candidate)) return candidate;
    }
    return NULL;
}

struct validity tls_chain_validity(X509 *certificate, const STACK_OF(X509) * others)
{
    struct validity validity = certificate_validity(certificate);
    if (sk_X509_num(others) <= 0) return validity;

    STACK_OF(X509) *sorted = longest_lived_first(others);
    struct search search = {.shown = sorted, .chain = {certificate}, .length = 1};
    int64_t latest_start = validity.begins;
    while (search.length < CHAIN_MAX) {
        /* A CA that is out of date does no harm while a valid copy is sent, too. */
        search.ignores_dates = false;
        X509 *next = intermediate_above(&search);
        search.ignores_dates = true;
        if (next == NULL) next = intermediate_above(&search);
        if (next == NULL) break;

        search.chain[search.length++] = next;
        const struct validity between = certificate_validity(next);
        if (between.ends < validity.ends) validity = between;
        if (between.begins > latest_start) latest_start = between.begins;
    }
    free(search.hint);
    sk_X509_free(sorted);

    if (latest_start > time(NULL)) validity.begins = latest_start;
    return validity;
}

static bool allows(struct tls_purpose purpose, X509 *certificate)
{
    return (!purpose.accepts || may_be_used(XKU_SSL_SERVER, certificate)) &&
           (!purpose.dials || may_be_used(XKU_SSL_CLIENT, certificate));
}

enum tls_fit tls_chain_fit(const STACK_OF(X509) * shown, const STACK_OF(X509) * trusted,
                           struct tls_purpose purpose)
{
    X509 *certificate = sk_X509_value(shown, 0);
    STACK_OF(X509) *chain = tls_chain_in_use(shown, trusted);
    bool is_allowed = certificate != NULL && allows(purpose, certificate);
    for (int i = 1; i < sk_X509_num(chain); i++) is_allowed &= allows(purpose, sk_X509_value(chain, i));
    sk_X509_free(chain);

    if (!is_allowed) return TLS_LACKS_USAGE;
    return purpose.host == NULL || call_succeeds(tls_names_check(certificate, purpose.host)) ? TLS_FITS
                                                                                             : TLS_LACKS_NAME;
}
