#include "tls/tls_files.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/path_call.h"
#include "base/permission.h"
#include "net/address.h"
#include "net/loop.h"
#include "tls/certificate.h"
#include "tls/dependents.h"
#include "tls/pem.h"
#include "tls/tls_chain.h"
#include "tls/tls_names.h"
#include "tls/trusted_set.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Much larger than any certificate file. Revocation lists can be long. */
enum { FILE_MAX = 64 * 1024 * 1024 };

/* The coarsest timestamps of a file system. Within this time, a file can change again without a new stamp. */
enum { STAMP_SECONDS = 2 };

/* ---- files ---- */

/* A file that is read again when it changes. */
struct source {
    char *path;
    struct buf text; /* as it was last read */
    struct stat stamp;
    bool is_settled; /* `text` is current as long as the stamp is the same */
    bool is_loaded;  /* the owner has parsed `text` and uses the result */
    int64_t warned;  /* when the owner has last logged that it cannot; monotonic; 0: never */
};

/* The member would not start with such a file, so the warning is repeated while the file is in use. */
static bool is_warning_due(const struct source *source)
{
    return source->warned == 0 || clock_monotonic() - source->warned >= MINUTE;
}

static struct error *open_failed(const char *path, int system)
{
    char text[128];
    struct error *error =
        error_new(ERROR_NOT_FOUND, "open %s: %s", path, address_error_text(system, text, sizeof(text)));
    error->system = system;
    return permission_explain(error, path, PERMISSION_READ);
}

static bool same(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static struct error *read_descriptor(int descriptor, const char *path, struct buf *out)
{
    for (;;) {
        uint8_t *room = buf_reserve(out, 4096);
        ssize_t size = read(descriptor, room, 4096);
        if (size < 0 && errno == EINTR) continue;
        if (size < 0) return error_system(errno, "read %s", path);
        if (size == 0) return NULL;
        out->size += (size_t)size;
        if (out->size > FILE_MAX) return error_new(ERROR_LIMIT, "read %s: larger than 64 MiB", path);
    }
}

static struct error *read_file(const char *path, struct buf *out)
{
    int descriptor = path_open(path, O_RDONLY | O_CLOEXEC, 0);
    if (descriptor < 0) return open_failed(path, errno);
    struct error *error = read_descriptor(descriptor, path, out);
    close(descriptor);
    return error;
}

/* Brings the text up to date. A failure leaves the stamp as it was, so the next call tries again. */
static struct error *source_refresh(struct source *source)
{
    struct stat stamp;
    struct buf text = {0};
    time_t now = time(NULL);
    if (stat(source->path, &stamp) != 0) return open_failed(source->path, errno);
    if (source->is_settled && same(&stamp, &source->stamp)) return NULL;
    struct error *error = read_file(source->path, &text);
    if (error == NULL) {
        source->stamp = stamp;
        /* A pipe can be read only once. */
        source->is_settled = !S_ISREG(stamp.st_mode) || now - stamp.st_ctim.tv_sec > STAMP_SECONDS;
    }
    if (error != NULL || bytes_equal(buf_bytes(&text), buf_bytes(&source->text))) {
        pem_forget(&text);
        return error;
    }
    pem_forget(&source->text);
    source->text = text;
    source->is_loaded = false;
    source->warned = 0;
    return NULL;
}

static void source_deinit(struct source *source)
{
    pem_forget(&source->text);
    free(source->path);
}

static BIO *memory(struct bytes data)
{
    BIO *bio = BIO_new_mem_buf(data.size == 0 ? "" : (const void *)data.data, (int)data.size);
    assert(bio != NULL);
    return bio;
}

/* ---- certificates ---- */

static struct error *no_certificate(struct bytes text, const char *path)
{
    static const char key[] = "PRIVATE KEY-----";
    if (bytes_find(text, bytes_of(key, sizeof(key) - 1)) != NULL)
        return error_new(ERROR_INVALID, "tls: failed to find certificate PEM data in certificate input, but "
                                        "did find a private key; PEM inputs may have been switched");
    return error_new(ERROR_INVALID, "tls: failed to find any PEM data in certificate input (%s)%s", path,
                     pem_encoding_remark(text));
}

static struct error *add_certificate(struct bytes der, const char *path, STACK_OF(X509) * list)
{
    X509 *certificate = d2i_X509(NULL, &der.data, (long)der.size);
    if (certificate == NULL) return error_new(ERROR_INVALID, "x509: malformed certificate in %s", path);
    /* Makes OpenSSL parse the extensions now, rather than on several threads during the first handshakes. */
    (void)X509_check_purpose(certificate, -1, 0);
    sk_X509_push(list, certificate);
    return NULL;
}

/* etcd trusts an authority under any label. A TRUSTED CERTIFICATE with OpenSSL's restrictions behind it is none. */
static bool is_certificate(struct bytes type, struct bytes der)
{
    if (bytes_equal(type, BYTES_LITERAL(PEM_STRING_X509)) ||
        bytes_equal(type, BYTES_LITERAL(PEM_STRING_X509_OLD)))
        return true;

    const uint8_t *at = der.data;
    X509 *certificate = d2i_X509(NULL, &at, (long)der.size);
    bool is_whole = certificate != NULL && at == der.data + der.size;
    X509_free(certificate);
    return is_whole;
}

/* Parses all certificates. Skips other blocks and those that are not valid PEM, as Go does. A malformed
 * certificate is an error, and so is a file without any. */
static struct error *parse_certificates(const struct source *source, STACK_OF(X509) * *certificates)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    struct bytes text = buf_bytes(&source->text), rest = text, type;
    struct buf der = {0};
    struct error *error = NULL;
    while (error == NULL && pem_next_block(&rest, &type, &der))
        if (is_certificate(type, buf_bytes(&der)))
            error = add_certificate(buf_bytes(&der), source->path, list);
    pem_forget(&der);
    ERR_clear_error();
    if (error == NULL && sk_X509_num(list) == 0) error = no_certificate(text, source->path);
    if (error == NULL)
        *certificates = list;
    else
        sk_X509_pop_free(list, X509_free);
    return error;
}

struct error *tls_certificates_read(const char *path, STACK_OF(X509) * *certificates)
{
    struct source source = {.path = mem_strdup(path)};
    struct error *error = source_refresh(&source);
    if (error == NULL) error = parse_certificates(&source, certificates);
    source_deinit(&source);
    return error;
}

static void log_renewal(const struct logger *logger, const char *message, const char *connections,
                        const char *path, int64_t expiry)
{
    int64_t days = (expiry - (int64_t)time(NULL)) / (24 * 3600);
    log_info(logger, message, LOG_STRING("connections", connections), LOG_STRING("path", path),
             LOG_INT("days-left", days));
}

/* ---- identities ---- */

struct tls_identity_file {
    struct source certificate_file, key_file;
    bool forbid_common_name;
    const char *connections;
    const struct logger *logger;
    pthread_mutex_t lock;
    X509 *certificate;
    STACK_OF(X509) * chain;
    EVP_PKEY *key;
};

static struct error *check_no_common_name(const X509 *certificate, const char *path)
{
    char *name = tls_names_common(certificate);
    struct error *error =
        name == NULL ? NULL : error_new(ERROR_INVALID, "cert has non empty Common Name (%s): %s", name, path);
    free(name);
    return error;
}

static struct error *parse_pair(const struct tls_identity_file *identity, STACK_OF(X509) * *list,
                                EVP_PKEY **key)
{
    TRY(parse_certificates(&identity->certificate_file, list));
    if (identity->forbid_common_name)
        TRY(check_no_common_name(sk_X509_value(*list, 0), identity->certificate_file.path));
    *key = pem_private_key(buf_bytes(&identity->key_file.text));
    if (*key == NULL)
        return error_new(ERROR_INVALID, "tls: failed to find a usable private key in key input (%s)%s",
                         identity->key_file.path, pem_encoding_remark(buf_bytes(&identity->key_file.text)));
    if (X509_check_private_key(sk_X509_value(*list, 0), *key) == 1) return NULL;
    ERR_clear_error();
    return error_new(ERROR_INVALID, "tls: private key does not match public key");
}

static void drop_pair(struct tls_identity_file *identity)
{
    X509_free(identity->certificate);
    sk_X509_pop_free(identity->chain, X509_free);
    EVP_PKEY_free(identity->key);
}

static struct error *load(struct tls_identity_file *identity)
{
    STACK_OF(X509) *list = NULL;
    EVP_PKEY *key = NULL;
    struct error *error = parse_pair(identity, &list, &key);
    if (error != NULL) {
        sk_X509_pop_free(list, X509_free);
        EVP_PKEY_free(key);
        return error;
    }
    if (identity->certificate != NULL)
        log_renewal(identity->logger, "the certificate was renewed; new connections use it",
                    identity->connections, identity->certificate_file.path,
                    certificate_validity(sk_X509_value(list, 0)).ends);
    drop_pair(identity);
    identity->certificate_file.is_loaded = identity->key_file.is_loaded = true;
    identity->certificate = sk_X509_shift(list);
    identity->chain = list;
    identity->key = key;
    return NULL;
}

/* Reloads changed files. Needs the lock. */
static struct error *refresh(struct tls_identity_file *identity)
{
    struct source *certificate = &identity->certificate_file, *key = &identity->key_file;
    struct error *error = source_refresh(certificate);
    if (error == NULL) error = source_refresh(key);
    if (error == NULL && !(certificate->is_loaded && key->is_loaded)) error = load(identity);
    if (error != NULL && (identity->certificate == NULL || error->system == ENOENT)) return error;
    if (error == NULL) {
        certificate->warned = key->warned = 0;
    } else if (is_warning_due(certificate) || is_warning_due(key)) {
        log_warn(identity->logger, "cannot use the new certificate; keeping the previous one",
                 LOG_STRING("cert-file", certificate->path), LOG_STRING("key-file", key->path),
                 LOG_STRING("error", error->text));
        certificate->warned = key->warned = clock_monotonic();
    }
    error_free(error);
    return NULL;
}

struct error *tls_identity_open(const char *certificate_file, const char *key_file, bool forbid_common_name,
                                const char *connections, const struct logger *logger,
                                struct tls_identity_file **out)
{
    struct tls_identity_file *identity = mem_zalloc(1, sizeof(*identity));
    identity->certificate_file.path = mem_strdup(certificate_file);
    identity->key_file.path = mem_strdup(key_file);
    identity->forbid_common_name = forbid_common_name;
    identity->connections = connections;
    identity->logger = logger;
    pthread_mutex_init(&identity->lock, NULL);
    struct error *error = refresh(identity);
    if (error == NULL)
        *out = identity;
    else
        tls_identity_free(identity);
    return error;
}

void tls_identity_free(struct tls_identity_file *identity)
{
    if (identity == NULL) return;
    drop_pair(identity);
    pthread_mutex_destroy(&identity->lock);
    source_deinit(&identity->certificate_file);
    source_deinit(&identity->key_file);
    free(identity);
}

struct error *tls_identity_use(struct tls_identity_file *identity, SSL *connection)
{
    pthread_mutex_lock(&identity->lock);
    struct error *error = refresh(identity);
    if (error == NULL &&
        SSL_use_cert_and_key(connection, identity->certificate, identity->key, identity->chain, 1) != 1)
        error = error_new(ERROR_INVALID, "tls: cannot use the certificate: %s",
                          ERR_reason_error_string(ERR_peek_last_error()));
    pthread_mutex_unlock(&identity->lock);
    return error;
}

struct validity tls_identity_validity(struct tls_identity_file *identity)
{
    pthread_mutex_lock(&identity->lock);
    error_free(refresh(identity));
    struct validity validity = certificate_validity(identity->certificate);
    pthread_mutex_unlock(&identity->lock);
    return validity;
}

STACK_OF(X509) * tls_identity_chain(struct tls_identity_file *identity)
{
    pthread_mutex_lock(&identity->lock);
    error_free(refresh(identity));
    STACK_OF(X509) *chain = X509_chain_up_ref(identity->chain);
    X509_add_cert(chain, identity->certificate, X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_PREPEND);
    pthread_mutex_unlock(&identity->lock);
    return chain;
}

char *tls_identity_common_name(struct tls_identity_file *identity)
{
    pthread_mutex_lock(&identity->lock);
    char *name = tls_names_common(identity->certificate);
    pthread_mutex_unlock(&identity->lock);
    return name;
}

const char *tls_identity_path(const struct tls_identity_file *identity)
{
    return identity->certificate_file.path;
}

/* ---- authorities ---- */

/* A CA must be missing for this long before open connections are closed. */
#define RETIREMENT_DELAY (2 * SECOND)

static atomic_uint_fast64_t retirements;

struct tls_authorities_file {
    const char *connections;
    const struct logger *logger;
    struct tls_identity_file *identity; /* borrowed; may be NULL */

    pthread_mutex_t file_lock; /* held while files are read; take it before `lock` */
    struct source file;

    pthread_mutex_t lock; /* guards the rest */
    struct trusted_inputs inputs;
    struct trusted_set set;
    struct dependents dependents;
    struct error *failure; /* of the last reload */
    int64_t shrunk_at;     /* when the set has lost a CA; 0: open connections have been told. Monotonic */
};

/* Call it when the inputs have changed. Needs the lock. */
static void update_set(struct tls_authorities_file *authorities)
{
    struct trusted_set *set = &authorities->set;
    bool has_kept = set->all != NULL && trusted_set_keeps_any(set);
    if (trusted_set_update(set, &authorities->inputs)) authorities->shrunk_at = clock_monotonic();
    if (has_kept && !trusted_set_keeps_any(set))
        log_info(authorities->logger, "only the CAs in the CA file are trusted again",
                 LOG_STRING("connections", authorities->connections),
                 LOG_STRING("path", authorities->file.path));
}

/* Takes over the own certificate, and the file's CAs unless they are NULL. Needs the lock. */
static void take_files(struct tls_authorities_file *authorities, STACK_OF(X509) * own, STACK_OF(X509) * list)
{
    struct trusted_inputs *inputs = &authorities->inputs;
    bool is_own_new = sk_X509_value(own, 0) != sk_X509_value(inputs->own, 0);
    bool is_renewal = list != NULL && inputs->file != NULL;
    sk_X509_pop_free(inputs->own, X509_free);
    inputs->own = own;
    if (list != NULL) {
        sk_X509_pop_free(inputs->file, X509_free);
        inputs->file = list;
    }

    if (list != NULL || is_own_new) update_set(authorities);
    if (is_renewal)
        log_renewal(authorities->logger, "the trusted authorities were renewed; new connections use them",
                    authorities->connections, authorities->file.path,
                    trusted_set_validity(&authorities->set, time(NULL)).ends);
}

/* Needs both locks. */
static void warn_of_file(struct tls_authorities_file *authorities)
{
    struct source *file = &authorities->file;
    const struct trusted_set *set = &authorities->set;
    int in_file = sk_X509_num(authorities->inputs.file);
    bool lacks_own = trusted_set_keeps_any(set) && set->entries[in_file].reason == TRUST_FOR_OWN;
    if (authorities->failure == NULL && !lacks_own) {
        file->warned = 0;
        return;
    }
    if (!is_warning_due(file)) return;

    file->warned = clock_monotonic();
    if (authorities->failure != NULL)
        log_warn(authorities->logger, "cannot use the new trusted authorities; keeping the previous ones",
                 LOG_STRING("path", file->path), LOG_STRING("error", authorities->failure->text));
    else
        log_warn(authorities->logger,
                 "the CA file has lost the CA of the certificate in use; trusting that until the certificate "
                 "is replaced",
                 LOG_STRING("path", file->path));
}

/* Reads the file if it has changed; otherwise *list stays NULL. Needs the file's lock. */
static struct error *read_authorities(struct source *file, STACK_OF(X509) * *list)
{
    struct error *error = source_refresh(file);
    if (error == NULL && !file->is_loaded) error = parse_certificates(file, list);
    file->is_loaded = error == NULL;
    return error;
}

static STACK_OF(X509) * own_chain(const struct tls_authorities_file *authorities)
{
    return authorities->identity == NULL ? NULL : tls_identity_chain(authorities->identity);
}

void tls_authorities_refresh(struct tls_authorities_file *authorities)
{
    pthread_mutex_lock(&authorities->file_lock);
    STACK_OF(X509) *own = own_chain(authorities), *list = NULL;
    struct error *error = read_authorities(&authorities->file, &list);

    pthread_mutex_lock(&authorities->lock);
    error_free(authorities->failure);
    authorities->failure = error;
    take_files(authorities, own, list);
    warn_of_file(authorities);
    if (authorities->shrunk_at != 0 && clock_monotonic() - authorities->shrunk_at >= RETIREMENT_DELAY) {
        authorities->shrunk_at = 0;
        retirements++;
    }
    pthread_mutex_unlock(&authorities->lock);
    pthread_mutex_unlock(&authorities->file_lock);
}

struct error *tls_authorities_open(const char *path, struct tls_identity_file *identity,
                                   const char *connections, const struct logger *logger,
                                   struct tls_authorities_file **out)
{
    struct tls_authorities_file *authorities = mem_zalloc(1, sizeof(*authorities));
    authorities->file.path = mem_strdup(path);
    authorities->identity = identity;
    authorities->connections = connections;
    authorities->logger = logger;
    pthread_mutex_init(&authorities->file_lock, NULL);
    pthread_mutex_init(&authorities->lock, NULL);

    STACK_OF(X509) *list = NULL;
    struct error *error = read_authorities(&authorities->file, &list);
    if (error != NULL) {
        tls_authorities_free(authorities);
        return error;
    }
    take_files(authorities, own_chain(authorities), list);
    *out = authorities;
    return NULL;
}

static void drop_peers(struct trusted_inputs *inputs)
{
    for (size_t i = 0; i < inputs->peer_count; i++) trust_peer_deinit(&inputs->peers[i]);
    free(inputs->peers);
    inputs->peers = NULL;
    inputs->peer_count = 0;
}

void tls_authorities_free(struct tls_authorities_file *authorities)
{
    if (authorities == NULL) return;
    sk_X509_pop_free(authorities->inputs.file, X509_free);
    sk_X509_pop_free(authorities->inputs.own, X509_free);
    drop_peers(&authorities->inputs);
    trusted_set_deinit(&authorities->set);
    dependents_deinit(&authorities->dependents);
    error_free(authorities->failure);
    pthread_mutex_destroy(&authorities->lock);
    pthread_mutex_destroy(&authorities->file_lock);
    source_deinit(&authorities->file);
    free(authorities);
}

const char *tls_authorities_path(const struct tls_authorities_file *authorities)
{
    return authorities->file.path;
}

STACK_OF(X509) * tls_authorities_list(struct tls_authorities_file *authorities, int *in_file)
{
    tls_authorities_refresh(authorities);
    pthread_mutex_lock(&authorities->lock);
    STACK_OF(X509) *list = X509_chain_up_ref(authorities->set.all);
    *in_file = sk_X509_num(authorities->inputs.file);
    pthread_mutex_unlock(&authorities->lock);
    return list;
}

void tls_authorities_tell_names(struct tls_authorities_file *authorities, SSL *connection)
{
    int in_file = 0;
    STACK_OF(X509) *list = tls_authorities_list(authorities, &in_file);
    for (int i = 0; i < sk_X509_num(list); i++) SSL_add_client_CA(connection, sk_X509_value(list, i));
    sk_X509_pop_free(list, X509_free);
}

struct validity tls_authorities_validity(struct tls_authorities_file *authorities, struct validity *own)
{
    tls_authorities_refresh(authorities);
    pthread_mutex_lock(&authorities->lock);
    struct validity validity = trusted_set_validity(&authorities->set, time(NULL));
    *own = authorities->set.own;
    pthread_mutex_unlock(&authorities->lock);
    return validity;
}

STACK_OF(X509) * tls_authorities_for(struct tls_authorities_file *authorities, const X509 *certificate)
{
    pthread_mutex_lock(&authorities->lock);
    STACK_OF(X509) *list = trusted_set_for(&authorities->set, certificate);
    pthread_mutex_unlock(&authorities->lock);
    return list;
}

void tls_authorities_note_use(struct tls_authorities_file *authorities, uint64_t id, const X509 *certificate)
{
    pthread_mutex_lock(&authorities->lock);
    trusted_set_note_use(&authorities->set, id, certificate_validity(certificate).ends);
    pthread_mutex_unlock(&authorities->lock);
}

size_t tls_authorities_arrive(struct tls_authorities_file *authorities, uint64_t id, const char *name,
                              const char *address)
{
    pthread_mutex_lock(&authorities->lock);
    size_t ticket = dependents_arrive(&authorities->dependents, id, name, address);
    pthread_mutex_unlock(&authorities->lock);
    return ticket;
}

void tls_authorities_leave(struct tls_authorities_file *authorities, size_t ticket)
{
    pthread_mutex_lock(&authorities->lock);
    dependents_leave(&authorities->dependents, ticket);
    pthread_mutex_unlock(&authorities->lock);
}

uint64_t tls_authorities_retirements(void)
{
    return retirements;
}

static bool is_on_stream(const struct trusted_inputs *inputs, const X509 *certificate)
{
    for (size_t i = 0; i < inputs->peer_count; i++) {
        const struct trust_peer *peer = &inputs->peers[i];
        if (peer->use == TRUST_ON_STREAM && X509_cmp(sk_X509_value(peer->shown, 0), certificate) == 0)
            return true;
    }
    return false;
}

bool tls_authorities_have_retired(struct tls_authorities_file *authorities, uint64_t id,
                                  const STACK_OF(X509) * shown)
{
    pthread_mutex_lock(&authorities->lock);
    bool is_in_doubt = authorities->shrunk_at == 0 &&
                       trusted_set_reason(&authorities->set, id) >= TRUST_FOR_ABSENT_PEER &&
                       !is_on_stream(&authorities->inputs, sk_X509_value(shown, 0));
    STACK_OF(X509) *trusted =
        is_in_doubt ? trusted_set_for(&authorities->set, sk_X509_value(shown, 0)) : NULL;
    pthread_mutex_unlock(&authorities->lock);

    /* The certificates may also lead to another CA, such as the root above a removed intermediate one. */
    bool is_retired = is_in_doubt && tls_chain_anchor(shown, trusted) == NULL;
    sk_X509_pop_free(trusted, X509_free);
    return is_retired;
}

static bool has_peers(const struct trusted_inputs *inputs, const struct trust_peer *peers, size_t count)
{
    if (inputs->peer_count != count) return false;
    for (size_t i = 0; i < count; i++)
        if (inputs->peers[i].use != peers[i].use || !trust_peer_equal(&inputs->peers[i], &peers[i]))
            return false;
    return true;
}

void tls_authorities_set_peers(struct tls_authorities_file *authorities, const struct trust_peer *peers,
                               size_t count)
{
    struct trusted_inputs *inputs = &authorities->inputs;
    pthread_mutex_lock(&authorities->lock);
    if (!has_peers(inputs, peers, count)) {
        drop_peers(inputs);
        for (size_t i = 0; i < count; i++)
            ARRAY_ADD(inputs->peers, inputs->peer_count, trust_peer_copy(&peers[i], peers[i].use));
        /* Peers can only hold on to a CA, and never bring one in. */
        if (trusted_set_keeps_any(&authorities->set)) update_set(authorities);
        retirements++; /* a stream may have ended that has kept other connections open */
    }
    pthread_mutex_unlock(&authorities->lock);
}

enum trust_reason tls_authorities_reason_for(struct tls_authorities_file *authorities,
                                             const STACK_OF(X509) * shown)
{
    const struct trusted_set *set = &authorities->set;
    pthread_mutex_lock(&authorities->lock);
    bool needs_more = trusted_set_keeps_any(set) && tls_chain_anchor(shown, authorities->inputs.file) == NULL;
    const X509 *kept = needs_more ? tls_chain_anchor(shown, set->all) : NULL;
    enum trust_reason reason = kept == NULL ? TRUST_IN_FILE : trusted_set_reason(set, trust_id(kept));
    pthread_mutex_unlock(&authorities->lock);
    return reason;
}

enum trust_reason tls_authorities_describe_kept(struct tls_authorities_file *authorities, struct buf *out)
{
    static const char *const needs[] = {[TRUST_FOR_OWN] = "its own certificate",
                                        [TRUST_FOR_PEER] = "another member's certificate",
                                        [TRUST_FOR_ABSENT_PEER] = "a member that is not connected"};
    const struct trusted_set *set = &authorities->set;
    pthread_mutex_lock(&authorities->lock);
    int first = sk_X509_num(authorities->inputs.file);
    for (int i = first; i < sk_X509_num(set->all); i++) {
        const struct trusted_entry *entry = &set->entries[i];
        char *name = tls_names_common(sk_X509_value(set->all, i));
        buf_printf(out, "%sCA %.32s (%08" PRIx64 ") is needed by %s", i == first ? "" : "; ",
                   name == NULL ? "" : name, entry->id >> 32, needs[entry->reason]);
        free(name);
    }
    enum trust_reason strongest = trusted_set_keeps_any(set) ? set->entries[first].reason : TRUST_RETIRED;
    pthread_mutex_unlock(&authorities->lock);
    return strongest;
}

void tls_authorities_list_dependents(struct tls_authorities_file *authorities, size_t size_max,
                                     struct buf *list)
{
    const struct trusted_set *set = &authorities->set;
    pthread_mutex_lock(&authorities->lock);
    for (int i = sk_X509_num(authorities->inputs.file); i < sk_X509_num(set->all); i++)
        dependents_list(&authorities->dependents, set->entries[i].id, size_max, list);
    pthread_mutex_unlock(&authorities->lock);
}

bool tls_authorities_describe_failure(struct tls_authorities_file *authorities, struct buf *out)
{
    pthread_mutex_lock(&authorities->lock);
    bool has_failed = authorities->failure != NULL;
    if (has_failed) buf_append_string(out, authorities->failure->text);
    pthread_mutex_unlock(&authorities->lock);
    return has_failed;
}

/* ---- revoked certificates ---- */

struct tls_crl_file {
    struct source file;
    const struct logger *logger;
    pthread_mutex_t lock;
    STACK_OF(X509_CRL) * lists;   /* NULL: not loaded yet */
    const ASN1_INTEGER **serials; /* from all lists, sorted */
    size_t serial_count;
    int64_t next_look; /* when tls_crl_has_revoked reads the file again */
};

struct tls_crl_file *tls_crl_open(const char *path, const struct logger *logger)
{
    struct tls_crl_file *crl = mem_zalloc(1, sizeof(*crl));
    crl->file.path = mem_strdup(path);
    crl->logger = logger;
    pthread_mutex_init(&crl->lock, NULL);
    return crl;
}

void tls_crl_free(struct tls_crl_file *crl)
{
    if (crl == NULL) return;
    sk_X509_CRL_pop_free(crl->lists, X509_CRL_free);
    pthread_mutex_destroy(&crl->lock);
    free(crl->serials);
    source_deinit(&crl->file);
    free(crl);
}

/* Keeps OpenSSL from asking for a passphrase at the terminal. */
static int no_phrase(char *buffer, int size, int writing, void *context)
{
    (void)buffer;
    (void)size;
    (void)writing;
    (void)context;
    return -1;
}

struct error *tls_crl_parse(struct bytes data, STACK_OF(X509_CRL) * *lists)
{
    STACK_OF(X509_CRL) *found = sk_X509_CRL_new_null();
    BIO *bio = memory(data);
    X509_CRL *list;
    while ((list = PEM_read_bio_X509_CRL(bio, NULL, no_phrase, NULL)) != NULL) sk_X509_CRL_push(found, list);
    /* A PEM file ends with the error "no start line"; any other error means that a list is malformed. */
    bool whole = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    BIO_free(bio);
    if (whole && sk_X509_CRL_num(found) == 0) {
        const unsigned char *at = data.data;
        list = data.size == 0 ? NULL : d2i_X509_CRL(NULL, &at, (long)data.size);
        if (list != NULL) sk_X509_CRL_push(found, list);
    }
    ERR_clear_error();
    if (whole && sk_X509_CRL_num(found) > 0) {
        *lists = found;
        return NULL;
    }
    sk_X509_CRL_pop_free(found, X509_CRL_free);
    return error_new(ERROR_INVALID, "x509: malformed crl%s", pem_encoding_remark(data));
}

static int compare_serials(const void *a, const void *b)
{
    return ASN1_INTEGER_cmp(*(const ASN1_INTEGER *const *)a, *(const ASN1_INTEGER *const *)b);
}

static void gather_serials(struct tls_crl_file *crl)
{
    crl->serial_count = 0;
    for (int i = 0; i < sk_X509_CRL_num(crl->lists); i++) {
        STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(sk_X509_CRL_value(crl->lists, i));
        int count = sk_X509_REVOKED_num(entries);
        for (int j = 0; j < count; j++)
            ARRAY_ADD(crl->serials, crl->serial_count,
                      X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, j)));
    }
    if (crl->serial_count > 0) qsort(crl->serials, crl->serial_count, sizeof(*crl->serials), compare_serials);
}

/* Reloads a changed file. Needs the lock. If the list cannot be read, all certificates are refused. */
static struct error *refresh_lists(struct tls_crl_file *crl)
{
    STACK_OF(X509_CRL) *lists = NULL;
    TRY(source_refresh(&crl->file));
    if (crl->file.is_loaded) return NULL;
    TRY(tls_crl_parse(buf_bytes(&crl->file.text), &lists));
    if (crl->lists != NULL)
        log_info(crl->logger, "the list of revoked certificates was reloaded",
                 LOG_STRING("path", crl->file.path));
    sk_X509_CRL_pop_free(crl->lists, X509_CRL_free);
    crl->lists = lists;
    crl->file.is_loaded = true;
    gather_serials(crl);
    return NULL;
}

static struct error *revoked(const ASN1_INTEGER *serial)
{
    struct buf hex = {0};
    const uint8_t *digits = ASN1_STRING_get0_data(serial);
    int size = ASN1_STRING_length(serial);
    for (int i = 0; i < size; i++) buf_printf(&hex, "%02x", digits[i]);
    struct error *error =
        error_new(ERROR_INVALID, "transport: certificate serial %s revoked", buf_string(&hex));
    buf_deinit(&hex);
    return error;
}

/* Returns NULL if no certificate is revoked. Needs the lock. */
static const ASN1_INTEGER *find_revoked(const struct tls_crl_file *crl, const STACK_OF(X509) * certificates)
{
    for (int i = 0; crl->serial_count > 0 && i < sk_X509_num(certificates); i++) {
        const ASN1_INTEGER *serial = X509_get0_serialNumber(sk_X509_value(certificates, i));
        if (bsearch(&serial, crl->serials, crl->serial_count, sizeof(*crl->serials), compare_serials) != NULL)
            return serial;
    }
    return NULL;
}

bool tls_crl_has_revoked(struct tls_crl_file *crl, const STACK_OF(X509) * certificates)
{
    pthread_mutex_lock(&crl->lock);
    if (clock_monotonic() >= crl->next_look) {
        crl->next_look = clock_monotonic() + SECOND / 2;
        error_free(refresh_lists(crl)); /* the next handshake reports it */
    }
    bool is_revoked = find_revoked(crl, certificates) != NULL;
    pthread_mutex_unlock(&crl->lock);
    return is_revoked;
}

struct error *tls_crl_check(struct tls_crl_file *crl, const STACK_OF(X509) * certificates)
{
    pthread_mutex_lock(&crl->lock);
    struct error *error = refresh_lists(crl);
    const ASN1_INTEGER *serial = error == NULL ? find_revoked(crl, certificates) : NULL;
    if (serial != NULL) error = revoked(serial);
    pthread_mutex_unlock(&crl->lock);
    return error;
}
