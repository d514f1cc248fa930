#include "net/tls_files.h"

#include "base/buf.h"
#include "base/memory.h"
#include "net/address.h"
#include "net/pem.h"
#include "net/tls_names.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Much larger than any certificate file. Revocation lists can be long. */
enum { FILE_MAX = 64 * 1024 * 1024 };

/* ---- files ---- */

struct stamp {
    dev_t device;
    ino_t inode;
    off_t size;
    struct timespec modified, changed;
};

static struct error *open_failed(const char *path, int system)
{
    char text[128];
    struct error *error =
        error_new(ERROR_NOT_FOUND, "open %s: %s", path, address_error_text(system, text, sizeof(text)));
    error->system = system;
    return error;
}

static struct error *look_at(const char *path, struct stamp *stamp)
{
    struct stat status;
    memset(stamp, 0, sizeof(*stamp));
    if (stat(path, &status) != 0) return open_failed(path, errno);
    stamp->device = status.st_dev;
    stamp->inode = status.st_ino;
    stamp->size = status.st_size;
    stamp->modified = status.st_mtim;
    stamp->changed = status.st_ctim;
    return NULL;
}

static bool same(const struct stamp *a, const struct stamp *b)
{
    return a->device == b->device && a->inode == b->inode && a->size == b->size &&
           a->modified.tv_sec == b->modified.tv_sec && a->modified.tv_nsec == b->modified.tv_nsec &&
           a->changed.tv_sec == b->changed.tv_sec && a->changed.tv_nsec == b->changed.tv_nsec;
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
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return open_failed(path, errno);
    struct error *error = read_descriptor(descriptor, path, out);
    close(descriptor);
    return error;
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
    if (memmem(text.data, text.size, key, sizeof(key) - 1) != NULL)
        return error_new(ERROR_INVALID, "tls: failed to find certificate PEM data in certificate input, but "
                                        "did find a private key; PEM inputs may have been switched");
    return error_new(ERROR_INVALID, "tls: failed to find any PEM data in certificate input (%s)", path);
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

/* Reads all CERTIFICATE blocks. Skips other blocks; a malformed certificate is an error. */
static struct error *read_certificates(struct bytes text, const char *path, STACK_OF(X509) * list)
{
    struct bytes rest = text, type;
    struct buf der = {0};
    struct error *error = NULL;
    while (error == NULL && pem_next_block(&rest, &type, &der))
        if (bytes_equal(type, BYTES_LITERAL(PEM_STRING_X509)) ||
            bytes_equal(type, BYTES_LITERAL(PEM_STRING_X509_OLD)))
            error = add_certificate(buf_bytes(&der), path, list);
    pem_forget(&der);
    ERR_clear_error();
    if (error == NULL && sk_X509_num(list) == 0) error = no_certificate(text, path);
    return error;
}

struct error *tls_authorities_read(const char *path, STACK_OF(X509) * *authorities)
{
    struct buf text = {0};
    struct error *error = read_file(path, &text);
    STACK_OF(X509) *list = sk_X509_new_null();
    if (error == NULL) error = read_certificates(buf_bytes(&text), path, list);
    buf_deinit(&text);
    if (error == NULL)
        *authorities = list;
    else
        sk_X509_pop_free(list, X509_free);
    return error;
}

/* In seconds since 1970. */
static int64_t expiry_of(const X509 *certificate)
{
    struct tm parts = {0};
    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) == 1 ? timegm(&parts) : 0;
}

/* The earliest expiry of all certificates. */
static int64_t first_expiry(const STACK_OF(X509) * certificates)
{
    int64_t first = INT64_MAX;
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        int64_t expiry = expiry_of(sk_X509_value(certificates, i));
        if (expiry < first) first = expiry;
    }
    return first;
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
    char *certificate_file, *key_file;
    bool forbid_common_name;
    const char *connections;
    const struct logger *logger;
    pthread_mutex_t lock;
    struct stamp certificate_stamp, key_stamp;
    X509 *certificate;
    STACK_OF(X509) * chain;
    EVP_PKEY *key;
};

/* Returns the first usable key, or NULL. An encrypted one is not, because nobody could type the
 * passphrase. */
static EVP_PKEY *parse_key(struct bytes text)
{
    struct bytes type;
    struct buf der = {0};
    EVP_PKEY *key = NULL;
    while (key == NULL && pem_next_block(&text, &type, &der)) {
        const uint8_t *at = der.data;
        if (pem_is_private_key(type)) key = d2i_AutoPrivateKey(NULL, &at, (long)der.size);
    }
    pem_forget(&der);
    ERR_clear_error();
    return key;
}

static struct error *read_key(const char *path, EVP_PKEY **key)
{
    struct buf text = {0};
    struct error *error = read_file(path, &text);
    if (error == NULL) {
        *key = parse_key(buf_bytes(&text));
        if (*key == NULL)
            error =
                error_new(ERROR_INVALID, "tls: failed to find a usable private key in key input (%s)", path);
    }
    pem_forget(&text);
    return error;
}

static struct error *check_no_common_name(const X509 *certificate, const char *path)
{
    char *name = tls_names_common(certificate);
    struct error *error =
        name == NULL ? NULL : error_new(ERROR_INVALID, "cert has non empty Common Name (%s): %s", name, path);
    free(name);
    return error;
}

static struct error *read_pair(const struct tls_identity_file *identity, STACK_OF(X509) * *list,
                               EVP_PKEY **key)
{
    TRY(tls_authorities_read(identity->certificate_file, list));
    if (identity->forbid_common_name)
        TRY(check_no_common_name(sk_X509_value(*list, 0), identity->certificate_file));
    TRY(read_key(identity->key_file, key));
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
    struct error *error = read_pair(identity, &list, &key);
    if (error != NULL) {
        sk_X509_pop_free(list, X509_free);
        EVP_PKEY_free(key);
        return error;
    }
    drop_pair(identity);
    identity->certificate = sk_X509_shift(list);
    identity->chain = list;
    identity->key = key;
    return NULL;
}

/* Reloads changed files. Needs the lock. */
static struct error *refresh(struct tls_identity_file *identity)
{
    struct stamp certificate, key;
    TRY(look_at(identity->certificate_file, &certificate));
    TRY(look_at(identity->key_file, &key));
    if (same(&certificate, &identity->certificate_stamp) && same(&key, &identity->key_stamp)) return NULL;
    bool is_first = identity->certificate == NULL;
    struct error *error = load(identity);
    if (error != NULL && is_first) return error;
    if (error == NULL && !is_first)
        log_renewal(identity->logger, "the certificate was renewed; new connections use it",
                    identity->connections, identity->certificate_file, expiry_of(identity->certificate));
    if (error != NULL)
        log_warn(identity->logger, "cannot use the new certificate; keeping the previous one",
                 LOG_STRING("cert-file", identity->certificate_file),
                 LOG_STRING("key-file", identity->key_file), LOG_STRING("error", error->text));
    identity->certificate_stamp = certificate;
    identity->key_stamp = key;
    error_free(error);
    return NULL;
}

struct error *tls_identity_open(const char *certificate_file, const char *key_file, bool forbid_common_name,
                                const char *connections, const struct logger *logger,
                                struct tls_identity_file **out)
{
    struct tls_identity_file *identity = mem_zalloc(1, sizeof(*identity));
    identity->certificate_file = mem_strdup(certificate_file);
    identity->key_file = mem_strdup(key_file);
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
    free(identity->certificate_file);
    free(identity->key_file);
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

int64_t tls_identity_expiry(struct tls_identity_file *identity)
{
    pthread_mutex_lock(&identity->lock);
    error_free(refresh(identity));
    int64_t expiry = expiry_of(identity->certificate);
    pthread_mutex_unlock(&identity->lock);
    return expiry;
}

const char *tls_identity_path(const struct tls_identity_file *identity)
{
    return identity->certificate_file;
}

/* ---- authorities ---- */

struct tls_authorities_file {
    char *path;
    const char *connections;
    const struct logger *logger;
    pthread_mutex_t lock;
    struct stamp stamp;
    X509_STORE *store; /* NULL: not loaded yet */
    STACK_OF(X509_NAME) * names;
    int64_t expiry;
};

static struct error *load_authorities(struct tls_authorities_file *authorities)
{
    STACK_OF(X509) *list = NULL;
    TRY(tls_authorities_read(authorities->path, &list));
    X509_STORE *store = X509_STORE_new();
    STACK_OF(X509_NAME) *names = sk_X509_NAME_new_null();
    assert(store != NULL && names != NULL);
    for (int i = 0; i < sk_X509_num(list); i++) {
        X509_STORE_add_cert(store, sk_X509_value(list, i));
        sk_X509_NAME_push(names, X509_NAME_dup(X509_get_subject_name(sk_X509_value(list, i))));
    }
    X509_STORE_free(authorities->store);
    sk_X509_NAME_pop_free(authorities->names, X509_NAME_free);
    authorities->store = store;
    authorities->names = names;
    authorities->expiry = first_expiry(list);
    sk_X509_pop_free(list, X509_free);
    return NULL;
}

/* Reloads a changed file. Needs the lock. If the file is missing or invalid, keeps the previous authorities
 * and logs one warning. */
static struct error *refresh_authorities(struct tls_authorities_file *authorities)
{
    struct stamp stamp;
    bool is_first = authorities->store == NULL;
    struct error *error = look_at(authorities->path, &stamp);
    if (!is_first && same(&stamp, &authorities->stamp)) {
        error_free(error);
        return NULL;
    }
    if (error == NULL) error = load_authorities(authorities);
    if (is_first && error != NULL) return error;
    authorities->stamp = stamp;
    if (error != NULL)
        log_warn(authorities->logger, "cannot use the new trusted authorities; keeping the previous ones",
                 LOG_STRING("path", authorities->path), LOG_STRING("error", error->text));
    else if (!is_first)
        log_renewal(authorities->logger, "the trusted authorities were renewed; new connections use them",
                    authorities->connections, authorities->path, authorities->expiry);
    error_free(error);
    return NULL;
}

struct error *tls_authorities_open(const char *path, const char *connections, const struct logger *logger,
                                   struct tls_authorities_file **out)
{
    struct tls_authorities_file *authorities = mem_zalloc(1, sizeof(*authorities));
    authorities->path = mem_strdup(path);
    authorities->connections = connections;
    authorities->logger = logger;
    pthread_mutex_init(&authorities->lock, NULL);
    struct error *error = refresh_authorities(authorities);
    if (error == NULL)
        *out = authorities;
    else
        tls_authorities_free(authorities);
    return error;
}

void tls_authorities_free(struct tls_authorities_file *authorities)
{
    if (authorities == NULL) return;
    X509_STORE_free(authorities->store);
    sk_X509_NAME_pop_free(authorities->names, X509_NAME_free);
    pthread_mutex_destroy(&authorities->lock);
    free(authorities->path);
    free(authorities);
}

void tls_authorities_use(struct tls_authorities_file *authorities, SSL *connection, bool tells_names)
{
    pthread_mutex_lock(&authorities->lock);
    (void)refresh_authorities(authorities); /* can fail only on the first load */
    SSL_set1_verify_cert_store(connection, authorities->store);
    if (tells_names) SSL_set_client_CA_list(connection, SSL_dup_CA_list(authorities->names));
    pthread_mutex_unlock(&authorities->lock);
}

int64_t tls_authorities_expiry(struct tls_authorities_file *authorities)
{
    pthread_mutex_lock(&authorities->lock);
    (void)refresh_authorities(authorities);
    int64_t expiry = authorities->expiry;
    pthread_mutex_unlock(&authorities->lock);
    return expiry;
}

const char *tls_authorities_path(const struct tls_authorities_file *authorities)
{
    return authorities->path;
}

/* ---- revoked certificates ---- */

struct tls_crl_file {
    char *path;
    const struct logger *logger;
    pthread_mutex_t lock;
    struct stamp stamp;
    STACK_OF(X509_CRL) * lists;   /* NULL: not loaded yet */
    const ASN1_INTEGER **serials; /* from all lists, sorted */
    size_t serial_count;
};

struct tls_crl_file *tls_crl_open(const char *path, const struct logger *logger)
{
    struct tls_crl_file *crl = mem_zalloc(1, sizeof(*crl));
    crl->path = mem_strdup(path);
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
    free(crl->path);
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
    return error_new(ERROR_INVALID, "x509: malformed crl");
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
        if (count <= 0) continue;
        crl->serials = mem_realloc(crl->serials, (crl->serial_count + (size_t)count) * sizeof(*crl->serials));
        for (int j = 0; j < count; j++)
            crl->serials[crl->serial_count++] =
                X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, j));
    }
    if (crl->serial_count > 0) qsort(crl->serials, crl->serial_count, sizeof(*crl->serials), compare_serials);
}

/* Reloads a changed file. Needs the lock. If the list cannot be read, all certificates are refused. */
static struct error *refresh_lists(struct tls_crl_file *crl)
{
    struct stamp stamp;
    TRY(look_at(crl->path, &stamp));
    if (crl->lists != NULL && same(&stamp, &crl->stamp)) return NULL;
    struct buf text = {0};
    STACK_OF(X509_CRL) *lists = NULL;
    struct error *error = read_file(crl->path, &text);
    if (error == NULL) error = tls_crl_parse(buf_bytes(&text), &lists);
    buf_deinit(&text);
    if (error != NULL) return error;
    if (crl->lists != NULL)
        log_info(crl->logger, "the list of revoked certificates was reloaded", LOG_STRING("path", crl->path));
    sk_X509_CRL_pop_free(crl->lists, X509_CRL_free);
    crl->lists = lists;
    crl->stamp = stamp;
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

struct error *tls_crl_check(struct tls_crl_file *crl, const STACK_OF(X509) * certificates)
{
    pthread_mutex_lock(&crl->lock);
    struct error *error = refresh_lists(crl);
    for (int i = 0; error == NULL && i < sk_X509_num(certificates); i++) {
        const ASN1_INTEGER *serial = X509_get0_serialNumber(sk_X509_value(certificates, i));
        if (crl->serial_count > 0 &&
            bsearch(&serial, crl->serials, crl->serial_count, sizeof(*crl->serials), compare_serials) != NULL)
            error = revoked(serial);
    }
    pthread_mutex_unlock(&crl->lock);
    return error;
}
