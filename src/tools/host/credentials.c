/* Finds the certificates with which a client on this host connects to a member.
 *
 * It tries only the member's own certificates and those that installers create for clients, never other users' files
 * in the same folder. A certificate is chosen only if the member would accept it.
 */
#include "tools/host/host_internal.h"

#include "base/array.h"
#include "base/text.h"
#include "tls/pem.h"
#include "tls/tls_chain.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <unistd.h>

/* Opens a certificate or key. Privileges are dropped only for untrusted members, because an installer's client keys
 * are often readable only by root. The keys are never shown, only used to connect to their member. */
static int open_credential(const struct host_member *member, const char *path)
{
    return member->is_untrusted ? host_member_open(member, path) : host_open(path);
}

static bool is_readable(const struct host_member *member, const char *path)
{
    int file = open_credential(member, path);
    return file >= 0 && close(file) == 0;
}

STACK_OF(X509) * host_read_chain(int opened)
{
    struct arena *arena = arena_new();
    struct bytes text = host_read_opened(arena, opened), type;
    struct buf der = {0};
    STACK_OF(X509) *chain = sk_X509_new_null();
    while (pem_next_block(&text, &type, &der)) {
        X509 *next = d2i_X509(NULL, &(const uint8_t *){der.data}, (long)der.size);
        if (next == NULL && bytes_equal(type, BYTES_LITERAL("CERTIFICATE"))) break;
        if (next != NULL) sk_X509_push(chain, next);
    }
    pem_forget(&der);
    arena_free(arena);
    ERR_clear_error();
    return chain;
}

static STACK_OF(X509) * read_chain(const struct host_member *member, const char *path)
{
    return host_read_chain(open_credential(member, path));
}

static void free_chain(STACK_OF(X509) * chain)
{
    sk_X509_pop_free(chain, X509_free);
}

enum certificate_state host_check_key(int opened, const X509 *certificate)
{
    struct arena *arena = arena_new();
    struct bytes text = host_read_opened(arena, opened);
    EVP_PKEY *key = pem_private_key(text);
    bool fits = key != NULL && certificate != NULL && X509_check_private_key(certificate, key) == 1;
    bool is_encrypted = key == NULL && bytes_contains(text, "ENCRYPTED");

    EVP_PKEY_free(key);
    if (text.data != NULL) OPENSSL_cleanse((void *)(uintptr_t)text.data, text.size);
    arena_free(arena);
    ERR_clear_error();
    return fits ? CERTIFICATE_GOOD : is_encrypted ? CERTIFICATE_NOT_CHECKED : CERTIFICATE_WRONG_KEY;
}

static bool has_key(const struct host_member *member, struct host_pair pair)
{
    STACK_OF(X509) *chain = read_chain(member, pair.cert);
    enum certificate_state state = host_check_key(open_credential(member, pair.key), sk_X509_value(chain, 0));
    free_chain(chain);
    return state == CERTIFICATE_GOOD;
}

static bool has_certificate(const struct host_member *member, const char *path)
{
    STACK_OF(X509) *chain = read_chain(member, path);
    bool has_one = sk_X509_num(chain) > 0;
    free_chain(chain);
    return has_one;
}

enum fit { FIT_NOT, FIT_BUT_EXPIRED, FIT_WELL };

static bool verifies(X509_STORE *store, STACK_OF(X509) * chain, unsigned long flags)
{
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    bool is_good = X509_STORE_CTX_init(context, store, sk_X509_value(chain, 0), chain) == 1;
    if (is_good) X509_STORE_CTX_set_flags(context, flags | X509_V_FLAG_PARTIAL_CHAIN);
    is_good = is_good && X509_verify_cert(context) == 1;
    X509_STORE_CTX_free(context);
    return is_good;
}

/* Verifies a certificate against the CAs for a purpose. */
static enum fit fit_of(const struct host_member *member, const char *certificate, const char *authorities,
                       struct tls_purpose purpose)
{
    STACK_OF(X509) *chain = read_chain(member, certificate), *trusted = read_chain(member, authorities);
    X509_STORE *store = X509_STORE_new();
    for (int i = 0; i < sk_X509_num(trusted); i++) X509_STORE_add_cert(store, sk_X509_value(trusted, i));

    bool allows_use = tls_chain_fit(chain, trusted, purpose) == TLS_FITS;
    enum fit fit = !allows_use                                         ? FIT_NOT
                   : verifies(store, chain, 0)                         ? FIT_WELL
                   : verifies(store, chain, X509_V_FLAG_NO_CHECK_TIME) ? FIT_BUT_EXPIRED
                                                                       : FIT_NOT;

    X509_STORE_free(store);
    free_chain(chain);
    free_chain(trusted);
    ERR_clear_error();
    return fit;
}

static bool is_true(const char *text)
{
    bool value;
    return text_parse_bool(text, &value, NULL) && value;
}

static bool is_denied(const char *path)
{
    return access(path, R_OK) != 0 && errno == EACCES;
}

static const char *server_certificate(const struct host_member *member)
{
    if (member->settings[HOST_CERT][0] != 0 || !is_true(member->settings[HOST_AUTO_TLS]))
        return member->settings[HOST_CERT];
    return arena_printf(member->arena, "%s/fixtures/client/cert.pem", member->settings[HOST_DATA_DIR]);
}

bool host_certificate_covers(const struct host_member *member, const char *name)
{
    STACK_OF(X509) *chain = read_chain(member, server_certificate(member));
    bool names = tls_chain_fit(chain, NULL, (struct tls_purpose){.host = name}) != TLS_LACKS_NAME;
    free_chain(chain);
    return names;
}

bool host_wants_certificate(const struct host_member *member)
{
    return is_true(member->settings[HOST_CERT_AUTH]) || member->settings[HOST_CA][0] != 0;
}

/* Returns the CA file that verifies the member's certificate, or "" for the system's. Clients may have another CA. */
static const char *find_authority(const struct host_member *member, struct arena *arena, const char **denied)
{
    const char *own = server_certificate(member);
    const char *const candidates[] = {member->settings[HOST_CA], member->settings[HOST_PEER_CA],
                                      host_beside(arena, own, "ca.crt"), host_beside(arena, own, "ca.pem"),
                                      host_beside(arena, own, "server-ca.crt")};
    if (is_denied(own) && is_readable(member, candidates[0])) return candidates[0];
    for (size_t i = 0; i < ARRAY_COUNT(candidates); i++)
        if (fit_of(member, own, candidates[i], (struct tls_purpose){.accepts = true}) != FIT_NOT)
            return candidates[i];
    if (is_denied(candidates[0]) || is_denied(own)) {
        *denied = is_denied(candidates[0]) ? candidates[0] : own;
        return "";
    }
    /* If no CA is found, trust the member's certificate itself, since it comes from the local disk. */
    if (has_certificate(member, own)) return own;
    return has_certificate(member, candidates[0]) ? candidates[0] : "";
}

size_t host_list_pairs(const struct host_member *member, struct arena *arena,
                       struct host_pair pairs[HOST_PAIRS_MAX])
{
    /* The file names used by kubeadm, k3s, RKE2, and the guides for cfssl and openssl. */
    static const struct host_pair names[] = {{"healthcheck-client.crt", "healthcheck-client.key"},
                                             {"client.crt", "client.key"},
                                             {"client.pem", "client-key.pem"},
                                             {"client.pem", "client.key"},
                                             {"etcd-client.crt", "etcd-client.key"},
                                             {"etcd-client.pem", "etcd-client-key.pem"}};

    const char *const *settings = member->settings;
    size_t count = 0;
    pairs[count++] = (struct host_pair){member->client_cert, member->client_key};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        pairs[count++] = (struct host_pair){host_beside(arena, settings[HOST_CERT], names[i].cert),
                                            host_beside(arena, settings[HOST_KEY], names[i].key)};

    pairs[count++] = (struct host_pair){settings[HOST_CERT], settings[HOST_KEY]};
    pairs[count++] = (struct host_pair){settings[HOST_PEER_CERT], settings[HOST_PEER_KEY]};

    const char *slash = strrchr(settings[HOST_CERT], '/');
    const char *folder = slash == NULL ? "" : arena_string(arena, bytes_between(settings[HOST_CERT], slash));
    pairs[count++] = (struct host_pair){host_beside(arena, folder, "apiserver-etcd-client.crt"),
                                        host_beside(arena, folder, "apiserver-etcd-client.key")};
    return count;
}

const char *host_find_credentials(const struct host *host, const struct host_member *member,
                                  struct arena *arena, struct host_access *found)
{
    const char *denied = NULL, *denied_key = NULL, *authority = member->settings[HOST_CA];
    found->ca = find_authority(member, arena, &denied);
    if (!host_wants_certificate(member)) return denied;

    struct host_pair pairs[HOST_PAIRS_MAX];
    size_t count = host_list_pairs(member, arena, pairs);
    const struct host_api_server api_server = host_find_api_server(host, arena);
    if (api_server.cert != NULL) pairs[count++] = (struct host_pair){api_server.cert, api_server.key};

    enum fit best = FIT_NOT;
    for (size_t i = 0; i < count && best != FIT_WELL; i++) {
        enum fit fit = fit_of(member, pairs[i].cert, authority, (struct tls_purpose){.dials = true});
        if (fit <= best) continue;
        if (denied_key == NULL && is_denied(pairs[i].key)) denied_key = pairs[i].key;
        if (!has_key(member, pairs[i])) continue;
        best = fit;
        found->cert = pairs[i].cert;
        found->key = pairs[i].key;
    }

    if (best != FIT_NOT || denied != NULL) return denied;
    if (denied_key != NULL) return denied_key;
    if (is_denied(authority)) return authority;
    return is_denied(member->settings[HOST_CERT]) ? member->settings[HOST_CERT] : NULL;
}

void host_pin_certificates(struct host_access *access, struct arena *arena)
{
    const char **paths[] = {&access->ca, &access->cert, &access->key};
    if (access->member == NULL || !access->member->is_untrusted) return;
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++)
        *paths[i] = host_pin(arena, host_member_open(access->member, *paths[i]));
}
