/* Settings shared by all connections of one kind, and the checks of the other side's certificate. */
#include "tls/tls_internal.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "net/early_probe.h"
#include "tls/tls_ciphers.h"
#include "tls/tls_names.h"

#include <assert.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_HANDSHAKE_TIMEOUT (10 * SECOND)

enum { VERSIONS_SHOWN = 8, PROTOCOLS_SHOWN = 16 };

static const unsigned char protocol_h2[] = {2, 'h', '2'};
static const unsigned char protocols_http1[] = "\x08http/1.1\x0b" EARLY_WORD;
static const unsigned char protocols_early_h2[] = "\x02h2\x0b" EARLY_WORD;
static_assert(sizeof(EARLY_WORD) == 0x0b + 1, "each protocol follows its length");

bool tls_version_parse(const char *text, enum tls_version *version)
{
    static const char *const names[] = {
        [TLS_VERSION_DEFAULT] = "", [TLS_VERSION_1_2] = "TLS1.2", [TLS_VERSION_1_3] = "TLS1.3"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(text, names[i]) != 0) continue;
        *version = (enum tls_version)i;
        return true;
    }
    return false;
}

static int version_number(enum tls_version version, int otherwise)
{
    return version == TLS_VERSION_1_2   ? TLS1_2_VERSION
           : version == TLS_VERSION_1_3 ? TLS1_3_VERSION
                                        : otherwise;
}

static struct tls_handshake *handshake_of(SSL *connection)
{
    return SSL_get_app_data(connection);
}

static void refuse(struct tls_handshake *handshake, struct error *error)
{
    if (error->kind != ERROR_EXPIRED) error->kind = ERROR_TLS;
    handshake->refusal = error_first(handshake->refusal, error);
}

/* ---- the client's first message ---- */

/* Reads the next 16-bit number. */
static bool next_number(struct bytes *rest, unsigned *number)
{
    if (rest->size < 2) return false;
    *number = (unsigned)rest->data[0] << 8 | rest->data[1];
    *rest = bytes_of(rest->data + 2, rest->size - 2);
    return true;
}

static bool fits(const struct tls *tls, unsigned version)
{
    return (int)version >= version_number(tls->minimum, TLS1_2_VERSION) &&
           (int)version <= version_number(tls->maximum, TLS1_3_VERSION);
}

/* OpenSSL would only report "unsupported protocol"; like Go, the error lists the versions that were
 * offered. */
static bool offers_version(const struct tls *tls, SSL *connection, struct buf *shown)
{
    const unsigned char *data;
    size_t size, count = 0;
    unsigned number;
    if (SSL_client_hello_get0_ext(connection, TLSEXT_TYPE_supported_versions, &data, &size) == 1) {
        struct bytes rest = size < 1 ? BYTES_EMPTY : bytes_of(data + 1, size - 1);
        while (next_number(&rest, &number)) {
            if (fits(tls, number)) return true;
            if (count++ < VERSIONS_SHOWN) buf_printf(shown, "%s%x", shown->size == 0 ? "" : " ", number);
        }
        return false;
    }
    number = SSL_client_hello_get0_legacy_version(connection);
    /* Such a client also supports all older versions. */
    if (number > TLS1_2_VERSION) number = TLS1_2_VERSION;
    for (; number >= TLS1_VERSION; number--) {
        if (fits(tls, number)) return true;
        buf_printf(shown, "%s%x", shown->size == 0 ? "" : " ", number);
    }
    return false;
}

static int on_client_hello(SSL *connection, int *alert, void *context)
{
    const struct tls *tls = context;
    struct buf shown = {0};
    bool ok = offers_version(tls, connection, &shown);
    if (!ok) {
        refuse(handshake_of(connection),
               error_new(ERROR_INVALID, "tls: client offered only unsupported versions: [%s]",
                         buf_string(&shown)));
        *alert = SSL_AD_PROTOCOL_VERSION;
    }
    buf_deinit(&shown);
    return ok ? SSL_CLIENT_HELLO_SUCCESS : SSL_CLIENT_HELLO_ERROR;
}

static int on_server_name(SSL *connection, int *alert, void *context)
{
    (void)alert;
    (void)context;
    struct tls_handshake *handshake = handshake_of(connection);
    const char *name = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
    if (name != NULL && handshake->server_name == NULL) handshake->server_name = mem_strdup(name);
    return SSL_TLSEXT_ERR_OK;
}

static int no_protocol(SSL *connection, const unsigned char *offered, unsigned size)
{
    struct buf shown = {0};
    unsigned count = 0;
    for (unsigned at = 0; at < size && at + 1 + offered[at] <= size && count < PROTOCOLS_SHOWN;
         at += 1u + offered[at], count++)
        buf_printf(&shown, "%s%.*s", count == 0 ? "" : " ", offered[at], (const char *)offered + at + 1);
    refuse(handshake_of(connection),
           error_new(ERROR_INVALID, "tls: client requested unsupported application protocols ([%s])",
                     buf_string(&shown)));
    buf_deinit(&shown);
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

static bool is_offered(const unsigned char *offered, unsigned size, const char *name)
{
    size_t length = strlen(name);
    for (unsigned at = 0; at < size && at + 1 + offered[at] <= size; at += 1u + offered[at])
        if (offered[at] == length && memcmp(offered + at + 1, name, length) == 0) return true;
    return false;
}

/* Selects h2 on ports that serve it. HTTP/1.1 works everywhere but is never selected by name, as in Go;
 * clients that offer only http/1.1 expect that. */
static int on_protocols(SSL *connection, const unsigned char **chosen, unsigned char *chosen_size,
                        const unsigned char *offered, unsigned size, void *context)
{
    (void)context;
    bool h2 = is_offered(offered, size, "h2");
    if (h2 && handshake_of(connection)->alpn == TLS_ALPN_H2) {
        *chosen = protocol_h2 + 1;
        *chosen_size = sizeof(protocol_h2) - 1;
        return SSL_TLSEXT_ERR_OK;
    }
    if (h2 || is_offered(offered, size, "http/1.1")) return SSL_TLSEXT_ERR_NOACK;
    return no_protocol(connection, offered, size);
}

/* ---- certificates ---- */

static int on_certificate_wanted(SSL *connection, void *context)
{
    const struct tls *tls = context;
    bool serves = tls->role == TLS_SERVER;
    if (tls->identity == NULL) return 1;
    struct error *error = tls_identity_use(tls->identity, connection);
    if (error == NULL) return 1;
    const char *message =
        error_is(error, ERROR_NOT_FOUND)
            ? (serves ? "failed to find peer cert files" : "failed to find client cert files")
            : (serves ? "failed to create peer certificate" : "failed to create client certificate");
    log_warn(tls->logger, message, LOG_STRING("error", error->text));
    refuse(handshake_of(connection), error);
    return 0;
}

static bool is_allowed(const struct tls *tls, const X509 *certificate)
{
    if (tls->allowed_name_count == 0 && tls->allowed_hostname_count == 0) return true;
    bool allowed = false;
    char *name = tls->allowed_name_count == 0 ? NULL : tls_names_common(certificate);
    for (size_t i = 0; name != NULL && !allowed && i < tls->allowed_name_count; i++)
        allowed = strcmp(name, tls->allowed_names[i]) == 0;
    free(name);
    for (size_t i = 0; !allowed && i < tls->allowed_hostname_count; i++)
        allowed = call_succeeds(tls_names_check(certificate, tls->allowed_hostnames[i]));
    return allowed;
}

/* Checks a certificate whose chain of signatures is valid. Returns the X509_V_ERR_* code that leads to the
 * right alert. */
static int check_certificate(const struct tls *tls, struct tls_handshake *handshake, X509 *certificate,
                             const STACK_OF(X509) * shown)
{
    struct error *error = NULL;
    int status = X509_V_ERR_CERT_REJECTED; /* sends the alert "bad certificate" */
    if (tls->role == TLS_CLIENT && !tls->skip_verify) {
        error = tls_names_check(certificate, handshake->server_name);
        if (error != NULL) error = error_wrap(error, "tls: failed to verify certificate");
    }
    if (error == NULL && !is_allowed(tls, certificate))
        error = error_new(ERROR_INVALID, "client certificate authentication failed");
    if (error == NULL && tls->crl != NULL) {
        error = tls_crl_check(tls->crl, shown);
        status = X509_V_ERR_CERT_REVOKED;
    }
    if (error == NULL) return X509_V_OK;
    refuse(handshake, error);
    if (handshake->certificate == NULL && X509_up_ref(certificate) == 1) handshake->certificate = certificate;
    return status;
}

/* Returns the code for the alert. Go's server distinguishes unknown authorities and expired certificates; its
 * client always sends "bad certificate". */
static int alert_for(const struct tls *tls, int status)
{
    if (tls->role == TLS_CLIENT) return X509_V_ERR_CERT_REJECTED;
    switch (status) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        return status;
    default:
        return X509_V_ERR_CERT_REJECTED;
    }
}

/* Uses the CAs of this moment, because the other side decides how long a handshake takes. */
static int verify_chain(const struct tls *tls, X509_STORE_CTX *verification, struct tls_handshake *handshake,
                        struct error **error)
{
    assert(handshake->chain == NULL);
    X509 *certificate = X509_STORE_CTX_get0_cert(verification);
    STACK_OF(X509) *trusted =
        tls->authorities == NULL ? NULL : tls_authorities_for(tls->authorities, certificate);
    int status = tls_chain_verify(verification, trusted, tls->role, &handshake->chain, error);
    if (status == X509_V_OK)
        handshake->shown = X509_chain_up_ref(X509_STORE_CTX_get0_untrusted(verification));
    sk_X509_pop_free(trusted, X509_free);
    return status;
}

static int on_verify(X509_STORE_CTX *verification, void *context)
{
    const struct tls *tls = context;
    SSL *connection = X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_handshake *handshake = handshake_of(connection);
    X509 *certificate = X509_STORE_CTX_get0_cert(verification);
    struct error *error = NULL;
    int status = tls->skip_verify ? X509_V_OK : verify_chain(tls, verification, handshake, &error);
    if (status != X509_V_OK) {
        refuse(handshake, error);
        status = alert_for(tls, status);
    } else {
        status = check_certificate(tls, handshake, certificate, X509_STORE_CTX_get0_untrusted(verification));
    }
    if (status == X509_V_OK && tls->authorities != NULL)
        tls_authorities_note_use(tls->authorities, tls_handshake_anchor(handshake), certificate);
    X509_STORE_CTX_set_error(verification, status);
    return status == X509_V_OK;
}

/* ---- setup ---- */

/* OpenSSL answers an attempt to renegotiate with a warning and continues. We note it and close the
 * connection. */
static void on_event(const SSL *connection, int where, int value)
{
    if (where == SSL_CB_WRITE_ALERT && (value & 0xff) == SSL_AD_NO_RENEGOTIATION) {
        struct tls_handshake *handshake = SSL_get_app_data(connection);
        handshake->renegotiates = true;
    }
}

static void split(const char *list, char ***items, size_t *count)
{
    while (list != NULL && *list != '\0') {
        size_t size = strcspn(list, ",");
        if (size > 0) ARRAY_ADD(*items, *count, mem_printf("%.*s", (int)size, list));
        list += size + (list[size] == ',');
    }
}

/* OpenSSL looks where the distribution that compiled it keeps them, which need not be this system's: a
 * release has OpenSSL linked in. Then the first of these files serves, as it does for etcd. */
static void trust_system(SSL_CTX *context)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* openSUSE */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL */
        "/etc/ssl/cert.pem",
    };
    bool found =
        SSL_CTX_set_default_verify_paths(context) == 1 &&
        (access(X509_get_default_cert_dir(), R_OK) == 0 || getenv(X509_get_default_cert_file_env()) != NULL ||
         getenv(X509_get_default_cert_dir_env()) != NULL);
    for (size_t i = 0; !found && i < sizeof(files) / sizeof(files[0]); i++)
        found = SSL_CTX_load_verify_locations(context, files[i], NULL) == 1;
    ERR_clear_error();
}

/* To decode the system's authorities takes as long as the rest of a small member's start, and most members
 * never need them. So they are loaded for the first connection, and for the next if that found none. */
static void trust_system_once(struct tls *tls)
{
    pthread_mutex_lock(&tls->system_lock);
    if (!tls->has_system) {
        trust_system(tls->context);
        STACK_OF(X509) *loaded = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls->context));
        tls->has_system = sk_X509_num(loaded) > 0;
        sk_X509_pop_free(loaded, X509_free);
    }
    pthread_mutex_unlock(&tls->system_lock);
}

/* A list with only suites of TLS 1.3 allows none of TLS 1.2. OpenSSL refuses an empty list, so the version
 * is switched off. */
static struct error *leave_out_1_2(struct tls *tls)
{
    if (tls->maximum == TLS_VERSION_1_2)
        return error_new(ERROR_INVALID, "all cipher suites are for TLS 1.3, which --tls-max-version forbids; "
                                        "add a TLS 1.2 suite, or allow TLS 1.3");
    tls->minimum = TLS_VERSION_1_3;
    return NULL;
}

static struct error *set_ciphers(struct tls *tls, const char *names)
{
    struct buf list = {0}, missing = {0};
    struct error *error = string_is_set(names) ? tls_ciphers_translate(names, &list, &missing) : NULL;
    if (error == NULL && string_is_set(names) && list.size == 0) error = leave_out_1_2(tls);
    if (error == NULL) {
        const char *text = list.size > 0 ? buf_string(&list) : tls_ciphers_default;
        int ok = SSL_CTX_set_cipher_list(tls->context, text) &&
                 SSL_CTX_set_ciphersuites(tls->context, tls_ciphers_1_3);
        assert(ok == 1);
        (void)ok;
    }
    if (error == NULL && missing.size > 0)
        log_warn(tls->logger, "skipping cipher suites that this OpenSSL does not support",
                 LOG_STRING("cipher-suites", buf_string(&missing)));
    buf_deinit(&list);
    buf_deinit(&missing);
    return error;
}

static void set_callbacks(struct tls *tls)
{
    SSL_CTX *context = tls->context;
    SSL_CTX_set_cert_cb(context, on_certificate_wanted, tls);
    SSL_CTX_set_cert_verify_callback(context, on_verify, tls);
    if (tls->role == TLS_CLIENT) {
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
        return;
    }
    SSL_CTX_set_verify(context,
                       tls->require_certificate ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                                                : SSL_VERIFY_NONE,
                       NULL);
    SSL_CTX_set_client_hello_cb(context, on_client_hello, tls);
    SSL_CTX_set_tlsext_servername_callback(context, on_server_name);
    SSL_CTX_set_alpn_select_cb(context, on_protocols, NULL);
}

static void set_protocol(struct tls *tls)
{
    SSL_CTX *context = tls->context;
    SSL_CTX_set_min_proto_version(context, version_number(tls->minimum, TLS1_2_VERSION));
    SSL_CTX_set_max_proto_version(context, version_number(tls->maximum, TLS1_3_VERSION));
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                                  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_info_callback(context, on_event);
}

/* Such a list must not be taken for none, which admits everybody. */
static bool names_nobody(const char *list)
{
    return string_is_set(list) && list[strspn(list, ",")] == '\0';
}

/* As in etcd, these settings alone do not make a server ask for certificates. */
static void warn_of_unused_checks(const struct tls *tls, const struct tls_config *config)
{
    if (config->role != TLS_SERVER || config->require_certificate) return;
    if (string_is_set(config->allowed_names) || string_is_set(config->allowed_hostnames) ||
        string_is_set(config->crl_file))
        log_warn(tls->logger,
                 "allowed names and revocation lists have no effect unless a certificate is required; set a "
                 "trusted CA file",
                 LOG_STRING("connections", tls->connections));
}

static struct error *set_up(struct tls *tls, const struct tls_config *config)
{
    tls->context = SSL_CTX_new(config->role == TLS_SERVER ? TLS_server_method() : TLS_client_method());
    if (tls->context == NULL) return error_new(ERROR_OTHER, "out of memory for TLS");
    if (string_is_set(config->certificate_file) != string_is_set(config->key_file))
        return error_new(ERROR_INVALID, "KeyFile and CertFile must both be present[key: %s, cert: %s]",
                         string_is_set(config->key_file) ? config->key_file : "",
                         string_is_set(config->certificate_file) ? config->certificate_file : "");
    if (config->role == TLS_SERVER && !string_is_set(config->certificate_file))
        return error_new(ERROR_INVALID, "KeyFile and CertFile are not presented");
    if (names_nobody(config->allowed_names) || names_nobody(config->allowed_hostnames))
        return error_new(ERROR_INVALID, "the list of allowed common names or host names contains only "
                                        "commas; list the names that may connect");
    TRY(set_ciphers(tls, config->cipher_suites));
    set_protocol(tls);
    set_callbacks(tls);
    warn_of_unused_checks(tls, config);
    if (string_is_set(config->certificate_file))
        TRY(tls_identity_open(config->certificate_file, config->key_file, config->forbid_common_name,
                              tls->connections, tls->logger, &tls->identity));
    if (string_is_set(config->crl_file)) tls->crl = tls_crl_open(config->crl_file, tls->logger);
    if (!string_is_set(config->authorities_file)) return NULL;
    return tls_authorities_open(config->authorities_file, tls->identity, tls->connections, tls->logger,
                                &tls->authorities);
}

struct error *tls_new(const struct tls_config *config, struct tls **out)
{
    struct tls *tls = mem_zalloc(1, sizeof(*tls));
    tls->role = config->role;
    snprintf(tls->connections, sizeof(tls->connections), "%s",
             config->role == TLS_CLIENT || config->kind == NULL ? "outgoing" : config->kind);
    tls->require_certificate = config->require_certificate;
    tls->check_address = config->check_address;
    tls->skip_verify = config->skip_verify;
    tls->alpn = config->role == TLS_SERVER ? TLS_ALPN_H2 : config->alpn;
    tls->minimum = config->minimum;
    tls->maximum = config->maximum;
    tls->server_name = string_is_set(config->server_name) ? mem_strdup(config->server_name) : NULL;
    const char *kind = config->kind == NULL ? "client" : config->kind;
    tls->message = mem_printf("rejected connection on %s endpoint", kind);
    tls->code = strcmp(kind, "peer") == 0 ? LOG_CODE_REJECTS_PEER : LOG_CODE_REJECTS_CLIENT;
    tls->handshake_timeout =
        config->handshake_timeout != 0 ? config->handshake_timeout : DEFAULT_HANDSHAKE_TIMEOUT;
    tls->logger = config->logger == NULL ? &log_discard : config->logger;
    tls->security = (struct transport_security){.secure = tls_transport_new, .context = tls};
    tls->http1_security = (struct transport_security){.secure = tls_transport_new_http1, .context = tls};
    atomic_init(&tls->references, 1);
    pthread_mutex_init(&tls->system_lock, NULL);
    split(config->allowed_names, &tls->allowed_names, &tls->allowed_name_count);
    split(config->allowed_hostnames, &tls->allowed_hostnames, &tls->allowed_hostname_count);
    struct error *error = set_up(tls, config);
    if (error == NULL)
        *out = tls;
    else
        tls_free(tls);
    return error;
}

static void free_list(char **list, size_t count)
{
    for (size_t i = 0; i < count; i++) free(list[i]);
    free(list);
}

void tls_free(struct tls *tls)
{
    if (tls == NULL || atomic_fetch_sub(&tls->references, 1) > 1) return;
    SSL_CTX_free(tls->context);
    pthread_mutex_destroy(&tls->system_lock);
    tls_identity_free(tls->identity);
    tls_authorities_free(tls->authorities);
    tls_crl_free(tls->crl);
    free_list(tls->allowed_names, tls->allowed_name_count);
    free_list(tls->allowed_hostnames, tls->allowed_hostname_count);
    free(tls->server_name);
    free(tls->message);
    free(tls);
}

const struct transport_security *tls_security(const struct tls *tls)
{
    return &tls->security;
}

const struct transport_security *tls_http1_security(const struct tls *tls)
{
    return &tls->http1_security;
}

SSL *tls_connection_new(struct tls *tls, struct tls_handshake *handshake)
{
    bool verifies = !tls->skip_verify && (tls->role == TLS_CLIENT || tls->require_certificate);
    if (verifies && tls->authorities == NULL) trust_system_once(tls);
    SSL *connection = SSL_new(tls->context);
    if (connection == NULL) return NULL;
    SSL_set_app_data(connection, handshake);
    if (tls->role == TLS_SERVER) {
        if (tls->authorities != NULL) tls_authorities_tell_names(tls->authorities, connection);
        SSL_set_accept_state(connection);
    } else {
        tls_refresh(tls);
        SSL_set_connect_state(connection);
        if (!tls_names_is_ip(handshake->server_name))
            SSL_set_tlsext_host_name(connection, handshake->server_name);
        if (handshake->alpn == TLS_ALPN_H2) SSL_set_alpn_protos(connection, protocol_h2, sizeof(protocol_h2));
        if (handshake->alpn == TLS_ALPN_EARLY_H2)
            SSL_set_alpn_protos(connection, protocols_early_h2, sizeof(protocols_early_h2) - 1);
        if (handshake->alpn == TLS_ALPN_HTTP1)
            SSL_set_alpn_protos(connection, protocols_http1, sizeof(protocols_http1) - 1);
    }
    return connection;
}

void tls_handshake_deinit(struct tls_handshake *handshake)
{
    free(handshake->server_name);
    error_free(handshake->refusal);
    X509_free(handshake->certificate);
    sk_X509_pop_free(handshake->shown, X509_free);
    sk_X509_pop_free(handshake->chain, X509_free);
}

uint64_t tls_handshake_anchor(const struct tls_handshake *handshake)
{
    const STACK_OF(X509) *chain = handshake->chain;
    return chain == NULL ? 0 : trust_id(sk_X509_value(chain, sk_X509_num(chain) - 1));
}

/* The side that fails first has the reason; the other would only get an alert. */
static struct error *shake_hands(SSL *const sides[2], struct tls_handshake handshakes[2])
{
    enum { TURNS_MAX = 1000 }; /* a long chain takes several for each flight */
    BIO *ends[2];
    if (sides[0] == NULL || sides[1] == NULL || BIO_new_bio_pair(&ends[0], 0, &ends[1], 0) != 1)
        return error_new(ERROR_LIMIT, "tls: out of memory");
    for (size_t i = 0; i < 2; i++) SSL_set_bio(sides[i], ends[i], ends[i]);
    for (size_t turn = 0; turn < TURNS_MAX; turn++) {
        ERR_clear_error();
        int result = SSL_do_handshake(sides[turn % 2]), status = SSL_get_error(sides[turn % 2], result);
        if (result != 1 && status != SSL_ERROR_WANT_READ && status != SSL_ERROR_WANT_WRITE)
            return tls_error_take(&handshakes[turn % 2]);
        if (SSL_is_init_finished(sides[0]) && SSL_is_init_finished(sides[1])) return NULL;
    }
    return error_new(ERROR_TLS, "tls: the handshake does not complete");
}

struct error *tls_test_handshake(struct tls *client, struct tls *server, const char *host)
{
    struct tls_handshake handshakes[2] = {{.alpn = client->alpn,
                                           .server_name = mem_strdup(
                                               client->server_name != NULL ? client->server_name : host)},
                                          {.alpn = server->alpn}};
    SSL *const sides[2] = {tls_connection_new(client, &handshakes[0]),
                           tls_connection_new(server, &handshakes[1])};
    struct error *error = shake_hands(sides, handshakes);
    for (size_t i = 0; i < 2; i++) {
        SSL_free(sides[i]);
        tls_handshake_deinit(&handshakes[i]);
    }
    return error;
}

char *tls_own_common_name(const struct tls *tls)
{
    return tls->identity == NULL ? NULL : tls_identity_common_name(tls->identity);
}

void tls_refresh(const struct tls *tls)
{
    if (tls->authorities != NULL) tls_authorities_refresh(tls->authorities);
}

void tls_visit_files(const struct tls *tls, tls_visit_file *visit, void *context)
{
    struct validity own = tls->identity != NULL ? tls_identity_validity(tls->identity) : (struct validity){0};
    if (tls->authorities != NULL)
        visit(context, tls_authorities_path(tls->authorities),
              tls_authorities_validity(tls->authorities, &own));
    if (tls->identity != NULL) visit(context, tls_identity_path(tls->identity), own);
}
