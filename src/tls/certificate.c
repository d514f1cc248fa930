#include "tls/certificate.h"

#include "tls/tls_names.h"

#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

enum { SERIAL_BYTES = 16 };

/* For each kind of certificate: the subject field that holds its name, and its extensions in OpenSSL's
 * notation. NULL leaves an extension out. */
static const struct profile {
    const char *field, *usage, *purposes, *constraints, *key_id, *issuer_id;
} profiles[] = {
    [CERTIFICATE_FOR_AUTO_TLS] = {"O", "critical,digitalSignature,keyEncipherment,keyCertSign", "serverAuth",
                                  "critical,CA:TRUE", NULL, NULL},
    [CERTIFICATE_FOR_AUTHORITY] = {"CN", "critical,keyCertSign,cRLSign", NULL, "critical,CA:TRUE", "hash",
                                   NULL},
    [CERTIFICATE_FOR_MEMBER] = {"CN", "critical,digitalSignature", "serverAuth,clientAuth", "CA:FALSE",
                                "hash", "keyid,issuer"},
    [CERTIFICATE_FOR_CLIENT] = {"CN", "critical,digitalSignature", "clientAuth", "CA:FALSE", "hash",
                                "keyid,issuer"},
    [CERTIFICATE_FOR_LOGIN] = {"OU", "critical,digitalSignature", "clientAuth", "CA:FALSE", "hash",
                               "keyid,issuer"},
};

static bool set_serial(X509 *certificate)
{
    uint8_t random[SERIAL_BYTES];
    if (RAND_bytes(random, sizeof(random)) != 1) return false;
    random[0] &= 0x7f; /* a positive number of at most 128 bits */
    BIGNUM *number = BN_bin2bn(random, sizeof(random), NULL);
    bool ok = number != NULL && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;
    BN_free(number);
    return ok;
}

static bool add_extension(X509 *certificate, X509 *issuer, int kind, const char *value)
{
    if (value == NULL) return true;
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    bool ok = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

static bool add_name(GENERAL_NAMES *names, const char *host)
{
    bool is_ip = tls_names_is_ip(host);
    GENERAL_NAME *name = GENERAL_NAME_new();
    ASN1_OCTET_STRING *value = is_ip ? a2i_IPADDRESS(host) : ASN1_IA5STRING_new();
    if (name == NULL || value == NULL || (!is_ip && ASN1_STRING_set(value, host, -1) != 1)) {
        GENERAL_NAME_free(name);
        ASN1_STRING_free(value);
        return false;
    }
    GENERAL_NAME_set0_value(name, is_ip ? GEN_IPADD : GEN_DNS, value);
    return sk_GENERAL_NAME_push(names, name) > 0;
}

static bool add_hosts(X509 *certificate, const char *const *hosts, size_t count)
{
    GENERAL_NAMES *names = sk_GENERAL_NAME_new_null();
    bool ok = names != NULL;
    for (size_t i = 0; ok && i < count; i++) ok = add_name(names, hosts[i]);
    ok = ok && (count == 0 || X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0) == 1);
    GENERAL_NAMES_free(names);
    return ok;
}

static bool set_expiry(X509 *certificate, const struct certificate_order *order)
{
    const ASN1_TIME *end = ASN1_TIME_adj(X509_getm_notAfter(certificate), order->since, order->days, 0);
    if (end == NULL || order->issuer == NULL) return end != NULL;
    const ASN1_TIME *limit = X509_get0_notAfter(order->issuer);
    return ASN1_TIME_compare(end, limit) <= 0 || X509_set1_notAfter(certificate, limit) == 1;
}

static bool set_subject(X509 *certificate, const char *field, const char *text)
{
    X509_NAME *name = X509_NAME_new();
    bool is_set =
        name != NULL &&
        X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, (const unsigned char *)text, -1, -1, 0) == 1 &&
        X509_set_subject_name(certificate, name) == 1;
    X509_NAME_free(name);
    return is_set;
}

static bool fill(X509 *certificate, const struct certificate_order *order)
{
    const struct profile *profile = &profiles[order->kind];
    X509 *issuer = order->issuer != NULL ? order->issuer : certificate;
    return X509_set_version(certificate, X509_VERSION_3) == 1 && set_serial(certificate) &&
           ASN1_TIME_set(X509_getm_notBefore(certificate), order->since) != NULL &&
           set_expiry(certificate, order) && set_subject(certificate, profile->field, order->name) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
           X509_set_pubkey(certificate, order->key) == 1 &&
           add_extension(certificate, issuer, NID_key_usage, profile->usage) &&
           add_extension(certificate, issuer, NID_ext_key_usage, profile->purposes) &&
           add_extension(certificate, issuer, NID_basic_constraints, profile->constraints) &&
           add_extension(certificate, issuer, NID_subject_key_identifier, profile->key_id) &&
           add_extension(certificate, issuer, NID_authority_key_identifier, profile->issuer_id) &&
           add_hosts(certificate, order->hosts, order->host_count);
}

struct error *certificate_make(const struct certificate_order *order, X509 **made)
{
    EVP_PKEY *signer = order->issuer != NULL ? order->issuer_key : order->key;
    const EVP_MD *digest =
        order->kind == CERTIFICATE_FOR_AUTO_TLS ? EVP_sha512() : NULL; /* NULL: the key's default */
    *made = X509_new();
    if (*made != NULL && order->key != NULL && fill(*made, order) && X509_sign(*made, signer, digest) > 0)
        return NULL;

    struct error *error = error_new(ERROR_OTHER, "cannot make a certificate: %s",
                                    ERR_reason_error_string(ERR_peek_last_error()));
    ERR_clear_error();
    X509_free(*made);
    *made = NULL;
    return error;
}

bool certificate_is_signed_by(X509 *certificate, const X509 *authority)
{
    bool is_signed =
        X509_NAME_cmp(X509_get_subject_name(authority), X509_get_issuer_name(certificate)) == 0 &&
        X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
    ERR_clear_error();
    return is_signed;
}

int64_t certificate_seconds(const ASN1_TIME *date)
{
    struct tm parts = {0};
    return ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : 0;
}

struct validity certificate_validity(const X509 *certificate)
{
    return (struct validity){certificate_seconds(X509_get0_notBefore(certificate)),
                             certificate_seconds(X509_get0_notAfter(certificate))};
}
