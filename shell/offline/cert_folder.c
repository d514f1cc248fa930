#include "shell/offline/cert_folder.h"

#include "base/array.h"
#include "base/iso_time.h"
#include "fs/files.h"
#include "fs/output_file.h"
#include "tls/certificate.h"
#include "tls/pem.h"
#include "tls/tls_files.h"
#include "tls/tls_names.h"
#include "tls/trust.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/pem.h>
#include <sys/file.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

/* Certificates are backdated by CLOCK_ALLOWANCE seconds, for hosts whose clocks are behind. */
enum { AUTHORITY_DAYS = 3650, CLOCK_ALLOWANCE = 3600 };

#define PATH(folder, format, ...) arena_printf((folder)->arena, "%s/" format, (folder)->path, ##__VA_ARGS__)

/* ---- files ---- */

/* Leaves *key NULL if the file does not exist. */
static struct error *read_key(const char *path, EVP_PKEY **key)
{
    if (access(path, F_OK) != 0 && errno == ENOENT) return NULL;
    struct buf text = {0};
    struct error *error = fs_read_file(fs_real(), path, CERT_FILE_MAX, &text);
    if (error == NULL) *key = pem_private_key(buf_bytes(&text));
    pem_forget(&text);
    return error != NULL || *key != NULL
               ? error
               : error_new(ERROR_INVALID, "%s has no unencrypted private key in PEM format", path);
}

/* Writes the PEM text in `text` to `path`, or fails if `is_encoded` is false. Frees `text`. */
static struct error *write_pem(const char *path, unsigned flags, BIO *text, bool is_encoded)
{
    char *data = NULL;
    long size = BIO_get_mem_data(text, &data);
    struct error *error = is_encoded ? output_file_write(path, flags, bytes_of(data, (size_t)size))
                                     : error_new(ERROR_OTHER, "cannot encode %s", path);
    BIO_free(text);
    return error;
}

static struct error *write_key(const char *path, unsigned flags, const EVP_PKEY *key)
{
    BIO *text = BIO_new(BIO_s_secmem());
    return write_pem(path, flags, text, PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) == 1);
}

/* Writes the certificate as PEM, followed by `issuer` (may be NULL) if that is an intermediate CA. */
static struct error *write_certificate(const char *path, const X509 *certificate, X509 *issuer)
{
    BIO *text = BIO_new(BIO_s_mem());
    bool is_encoded = PEM_write_bio_X509(text, certificate) == 1;
    if (issuer != NULL && X509_self_signed(issuer, 0) != 1)
        is_encoded &= PEM_write_bio_X509(text, issuer) == 1;
    return write_pem(path, OUTPUT_FILE_PRIVATE, text, is_encoded);
}

static struct error *write_trusted(const struct cert_folder *folder, const char *path)
{
    BIO *text = BIO_new(BIO_s_mem());
    bool is_encoded = true;
    for (int i = 0; i < sk_X509_num(folder->trusted); i++)
        is_encoded &= PEM_write_bio_X509(text, sk_X509_value(folder->trusted, i)) == 1;
    return write_pem(path, OUTPUT_FILE_PRIVATE, text, is_encoded);
}

static struct error *make_key(const char *path, unsigned flags, EVP_PKEY **key)
{
    *key = EVP_EC_gen("P-256");
    return *key == NULL ? error_new(ERROR_OTHER, "cannot make %s", path) : write_key(path, flags, *key);
}

/* ---- authorities ---- */

static struct error *read_authority(struct cert_folder *folder, const char *path,
                                    struct cert_authority *authority)
{
    TRY(read_key(path, &authority->key));
    for (int i = 0; authority->key != NULL && i < sk_X509_num(folder->trusted); i++) {
        X509 *certificate = sk_X509_value(folder->trusted, i);
        if (X509_check_private_key(certificate, authority->key) == 1) authority->certificate = certificate;
    }
    return NULL;
}

static struct error *make_authority(struct cert_folder *folder, const char *path,
                                    struct cert_authority *authority)
{
    if (authority->key == NULL) TRY(make_key(path, OUTPUT_FILE_FIRST, &authority->key));
    time_t now = time(NULL);
    struct certificate_order order = {
        .kind = CERTIFICATE_FOR_AUTHORITY,
        .name = arena_printf(folder->arena, "etcd-ca-%s", iso_time_of_seconds(now, 0, ISO_BASIC).text),
        .since = now - CLOCK_ALLOWANCE,
        .days = AUTHORITY_DAYS,
        .key = authority->key,
    };
    /* Never date the new CA before the current one, because `cert status` recognizes the new CA by its start
     * date. */
    if (folder->current.certificate != NULL)
        order.since = MAX(order.since, certificate_seconds(X509_get0_notBefore(folder->current.certificate)));

    TRY(certificate_make(&order, &authority->certificate));
    sk_X509_push(folder->trusted, authority->certificate);
    return write_trusted(folder, PATH(folder, "ca.crt"));
}

/* ---- opening ---- */

/* Adds the certificate in the subdirectory `name` to folder->issued. Skips an entry that has no tls.crt. */
static struct error *read_issued(struct cert_folder *folder, const char *name)
{
    const char *path = PATH(folder, "%s/tls.crt", name);
    STACK_OF(X509) *chain = NULL;
    if (access(path, F_OK) != 0 && errno != EACCES) return NULL;
    TRY(tls_certificates_read(path, &chain));
    X509 *certificate = sk_X509_value(chain, 0);
    char *common_name = tls_names_common(certificate);
    struct cert_issued issued = {.holder.name = name,
                                 .common_name =
                                     common_name == NULL ? NULL : arena_strdup(folder->arena, common_name),
                                 .is_current =
                                     certificate_is_signed_by(certificate, folder->current.certificate)};

    struct tls_names hosts = {0};
    tls_names_read(certificate, &hosts);
    for (size_t i = 0; i < hosts.dns_count; i++)
        cert_holder_add_host(&issued.holder, hosts.dns[i], folder->arena);
    for (size_t i = 0; i < hosts.ip_count; i++)
        cert_holder_add_host(&issued.holder, hosts.ip[i], folder->arena);
    tls_names_deinit(&hosts);
    free(common_name);
    sk_X509_pop_free(chain, X509_free);
    if (issued.common_name == NULL && issued.holder.host_count > 0)
        return error_new(ERROR_INVALID, "%s has no common name; move its directory away", path);
    ARRAY_ADD_IN(folder->arena, folder->issued, folder->issued_count, issued);
    return NULL;
}

struct error *cert_folder_open(struct cert_folder *folder, bool creates)
{
    const char *key = PATH(folder, "ca.key");
    if (creates) output_file_make_folders(key);
    folder->lock = open(folder->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder->lock < 0)
        return error_system(errno, "cannot %s the directory %s", creates ? "make" : "open", folder->path);
    if (flock(folder->lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return error_new(ERROR_LOCKED, "another command is changing %s; try again", folder->path);

    struct fs_listing entries;
    TRY(fs_list_in(fs_real(), folder->path, folder->arena, &entries));
    if (creates && entries.count > 0)
        return error_new(ERROR_EXISTS,
                         "%s is not empty: name a new directory, or use `cert add` or `cert renew`",
                         folder->path);
    if (creates) {
        folder->trusted = sk_X509_new_null();
        return make_authority(folder, key, &folder->current);
    }

    if (access(key, F_OK) != 0)
        return error_system(errno, "name the directory that `cert init` has made: %s", key);
    TRY(tls_certificates_read(PATH(folder, "ca.crt"), &folder->trusted));
    TRY(read_authority(folder, key, &folder->current));
    if (folder->current.certificate == NULL)
        return error_new(ERROR_INVALID, "%s fits no certificate in ca.crt beside it", key);
    for (size_t i = 0; i < entries.count; i++) TRY(read_issued(folder, entries.names[i]));
    TRY(read_authority(folder, PATH(folder, "next-ca.key"), &folder->next));
    return read_authority(folder, PATH(folder, "old-ca.key"), &folder->old);
}

void cert_folder_close(struct cert_folder *folder)
{
    EVP_PKEY_free(folder->current.key);
    EVP_PKEY_free(folder->next.key);
    EVP_PKEY_free(folder->old.key);
    sk_X509_pop_free(folder->trusted, X509_free);
    if (folder->lock >= 0) close(folder->lock);
}

/* ---- issuing certificates to holders (members and clients) ---- */

const struct cert_issued *cert_folder_find(const struct cert_folder *folder, const char *name)
{
    for (size_t i = 0; i < folder->issued_count; i++)
        if (strcmp(folder->issued[i].holder.name, name) == 0) return &folder->issued[i];
    return NULL;
}

/* Refreshes the holder's derived files: its copy of ca.crt and, for a member, install.sh. */
static struct error *refresh_holder_files(struct cert_folder *folder, const struct cert_holder *holder)
{
    TRY(write_trusted(folder, PATH(folder, "%s/ca.crt", holder->name)));
    return holder->host_count == 0 ? NULL : cert_setup_installer(folder->path, holder->name, folder->arena);
}

struct error *cert_folder_issue(struct cert_folder *folder, const struct cert_holder *holder,
                                bool wants_new_key)
{
    const struct cert_issued *before = cert_folder_find(folder, holder->name);
    const char *usual_name = holder->host_count > 0 ? CERT_MEMBER_NAME : holder->name;
    bool is_named = before != NULL ? before->common_name != NULL : !folder->omits_common_name;
    struct certificate_order order = {
        .kind = holder->host_count > 0 ? CERTIFICATE_FOR_MEMBER
                : is_named             ? CERTIFICATE_FOR_CLIENT
                                       : CERTIFICATE_FOR_LOGIN,
        .name = before != NULL && is_named ? before->common_name : usual_name,
        .hosts = holder->hosts,
        .host_count = holder->host_count,
        .since = time(NULL) - CLOCK_ALLOWANCE,
        .days = folder->days,
        .issuer = folder->current.certificate,
        .issuer_key = folder->current.key,
    };
    if (certificate_validity(order.issuer).ends <= time(NULL))
        return error_new(ERROR_EXPIRED, "the CA in %s has expired; replace it with `cert rotate`",
                         folder->path);

    const char *key = PATH(folder, "%s/tls.key", holder->name);
    X509 *certificate = NULL;
    output_file_make_folders(key);
    struct error *error = wants_new_key ? NULL : read_key(key, &order.key);
    if (error == NULL && order.key == NULL) error = make_key(key, OUTPUT_FILE_PRIVATE, &order.key);
    if (error == NULL) error = certificate_make(&order, &certificate);
    if (error == NULL)
        error = write_certificate(PATH(folder, "%s/tls.crt", holder->name), certificate, order.issuer);
    if (error == NULL &&
        ASN1_TIME_compare(X509_get0_notAfter(certificate), X509_get0_notAfter(order.issuer)) == 0)
        folder->validity_cut_at = certificate_validity(certificate).ends;
    X509_free(certificate);
    EVP_PKEY_free(order.key);
    return error != NULL ? error : refresh_holder_files(folder, holder);
}

/* ---- rotation ---- */

static struct error *refresh_all_holder_files(struct cert_folder *folder)
{
    for (size_t i = 0; i < folder->issued_count; i++)
        TRY(refresh_holder_files(folder, &folder->issued[i].holder));
    return NULL;
}

static struct error *step_order_error(const char *step)
{
    return error_new(ERROR_INVALID, "the step `%s` must come first; the order is trust, reissue, drop", step);
}

struct error *cert_folder_trust(struct cert_folder *folder)
{
    if (folder->old.key != NULL)
        return error_new(ERROR_INVALID, "a rotation is under way; the step `drop` ends it");
    if (folder->next.certificate == NULL)
        TRY(make_authority(folder, PATH(folder, "next-ca.key"), &folder->next));
    return refresh_all_holder_files(folder);
}

struct error *cert_folder_reissue(struct cert_folder *folder)
{
    if (folder->next.certificate == NULL && folder->old.key == NULL) return step_order_error("trust");
    if (folder->next.certificate != NULL) {
        if (folder->old.certificate != folder->current.certificate)
            TRY(write_key(PATH(folder, "old-ca.key"), OUTPUT_FILE_FIRST, folder->current.key));
        TRY(fs_rename(fs_real(), PATH(folder, "next-ca.key"), PATH(folder, "ca.key")));
        TRY(fs_sync_directory(fs_real(), folder->path));
        EVP_PKEY_free(folder->current.key);
        folder->current = folder->next;
        folder->next = (struct cert_authority){0};
    }

    for (size_t i = 0; i < folder->issued_count; i++)
        TRY(cert_folder_issue(folder, &folder->issued[i].holder, false));
    return NULL;
}

struct error *cert_folder_drop(struct cert_folder *folder)
{
    if (folder->next.key != NULL || folder->old.certificate == folder->current.certificate)
        return step_order_error("reissue");
    if (folder->old.key == NULL) return step_order_error("trust");
    for (size_t i = 0; i < folder->issued_count; i++)
        if (!folder->issued[i].is_current)
            return error_wrap(step_order_error("reissue"), "%s has a certificate of another CA",
                              folder->issued[i].holder.name);

    X509 *old = folder->old.certificate;
    if (old != NULL) {
        TRY(write_certificate(PATH(folder, "retired-%016" PRIx64 ".crt", trust_id(old)), old, NULL));
        TRY(write_key(PATH(folder, "retired-%016" PRIx64 ".key", trust_id(old)), OUTPUT_FILE_PRIVATE,
                      folder->old.key));
        X509_free(sk_X509_delete_ptr(folder->trusted, old));
        folder->old.certificate = NULL;
        TRY(write_trusted(folder, PATH(folder, "ca.crt")));
    }
    TRY(refresh_all_holder_files(folder));
    return fs_remove(fs_real(), PATH(folder, "old-ca.key"));
}
