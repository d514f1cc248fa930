#include "tls/self_signed.h"

#include "base/buf.h"
#include "base/iso_time.h"
#include "base/memory.h"
#include "base/permission.h"
#include "tls/certificate.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { DAYS_PER_YEAR = 365, SECONDS_PER_DAY = 24 * 60 * 60 };

/* ---- files ---- */

static struct error *make_directories(const char *path)
{
    char *copy = mem_strdup(path);
    struct error *error = NULL;
    for (char *at = copy + 1; error == NULL; at++) {
        if (*at != '/' && *at != '\0') continue;
        bool last = *at == '\0';
        *at = '\0';
        if (mkdir(copy, 0700) != 0 && errno != EEXIST)
            error = permission_explain(error_system(errno, "mkdir %s", copy), copy, PERMISSION_RENAME);
        if (last) break;
        *at = '/';
    }
    free(copy);
    return error;
}

static struct error *write_all(int descriptor, const char *path, struct bytes data)
{
    while (data.size > 0) {
        ssize_t size = write(descriptor, data.data, data.size);
        if (size < 0 && errno != EINTR) return error_system(errno, "write %s", path);
        if (size > 0) data = bytes_of(data.data + size, data.size - (size_t)size);
    }
    return fsync(descriptor) == 0 ? NULL : error_system(errno, "fsync %s", path);
}

/* Writes to a temporary file and renames it, because an existing file is reused forever. */
static struct error *write_file(const char *path, mode_t mode, BIO *text)
{
    char *data, *unfinished = mem_printf("%s.tmp", path);
    long size = BIO_get_mem_data(text, &data);
    struct error *error = NULL;
    int descriptor = open(unfinished, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode);
    if (descriptor < 0) {
        error = error_system(errno, "open %s", unfinished);
    } else {
        error = write_all(descriptor, unfinished, bytes_of(data, (size_t)size));
        close(descriptor);
    }
    if (error == NULL && rename(unfinished, path) != 0) error = error_system(errno, "rename %s", unfinished);
    free(unfinished);
    return error;
}

static struct error *write_pair(const struct self_signed *files, X509 *certificate, EVP_PKEY *key)
{
    BIO *certificate_text = BIO_new(BIO_s_mem()), *key_text = BIO_new(BIO_s_secmem());
    struct error *error = NULL;
    if (PEM_write_bio_X509(certificate_text, certificate) != 1 ||
        PEM_write_bio_PrivateKey_traditional(key_text, key, NULL, NULL, 0, NULL, NULL) != 1)
        error = error_new(ERROR_OTHER, "cannot encode a certificate");
    if (error == NULL) error = write_file(files->key_file, 0600, key_text);
    if (error == NULL) error = write_file(files->certificate_file, 0644, certificate_text);
    BIO_free(certificate_text);
    BIO_free(key_text);
    return error;
}

static struct error *make_pair(const struct self_signed *files, const char *const *hosts, size_t host_count,
                               unsigned years)
{
    EVP_PKEY *key = EVP_EC_gen("P-521");
    const struct certificate_order order = {.kind = CERTIFICATE_FOR_AUTO_TLS,
                                            .name = "etcd",
                                            .hosts = hosts,
                                            .host_count = host_count,
                                            .since = time(NULL),
                                            .days = (int)(DAYS_PER_YEAR * years),
                                            .key = key};
    X509 *certificate = NULL;
    struct error *error = certificate_make(&order, &certificate);
    if (error == NULL) error = write_pair(files, certificate, key);
    EVP_PKEY_free(key);
    X509_free(certificate);
    ERR_clear_error();
    return error;
}

static void log_created(const struct self_signed *files, unsigned years, const struct logger *logger)
{
    time_t end = time(NULL) + (time_t)years * DAYS_PER_YEAR * SECONDS_PER_DAY;
    const struct iso_time limit = iso_time_of_seconds(end, 0, ISO_UTC);
    log_warn(logger, "automatically generate certificates",
             LOG_STRING("certificate-validity-bound-not-after", limit.text));
    log_info(logger, "created cert file", LOG_STRING("path", files->certificate_file));
    log_info(logger, "created key file", LOG_STRING("path", files->key_file));
}

struct error *self_signed_make(const char *directory, const char *const *hosts, size_t host_count,
                               unsigned years, const struct logger *logger, struct self_signed *made)
{
    if (years == 0)
        return error_new(ERROR_INVALID, "selfSignedCertValidity is invalid,it should be greater than 0");
    TRY(make_directories(directory));
    struct self_signed files = {.certificate_file = mem_printf("%s/cert.pem", directory),
                                .key_file = mem_printf("%s/key.pem", directory)};
    bool there = access(files.certificate_file, F_OK) == 0 && access(files.key_file, F_OK) == 0;
    struct error *error = there ? NULL : make_pair(&files, hosts, host_count, years);
    if (error == NULL) {
        if (!there) log_created(&files, years, logger);
        *made = files;
        return NULL;
    }
    free(files.certificate_file);
    free(files.key_file);
    return error;
}
