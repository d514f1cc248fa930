#include "tls/pem.h"

#include "base/text.h"
#include "base/utf8_text.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509.h>

void pem_forget(struct buf *secret)
{
    if (secret->capacity > 0) OPENSSL_cleanse(secret->data, secret->capacity);
    buf_deinit(secret);
}

static bool cut_prefix(struct bytes *text, struct bytes prefix)
{
    if (!bytes_starts_with(*text, prefix)) return false;
    *text = bytes_of(text->data + prefix.size, text->size - prefix.size);
    return true;
}

static bool cut_suffix(struct bytes *text, struct bytes suffix)
{
    if (!bytes_ends_with(*text, suffix)) return false;
    text->size -= suffix.size;
    return true;
}

/* Removes the first line, and returns it without a byte order mark and without white space at its end. */
static struct bytes cut_line(struct bytes *text)
{
    struct bytes line = bytes_split(text, '\n');
    (void)utf8_text_begin(&line); /* any line may be the first of a file that was appended */
    while (line.size > 0 && line.data[line.size - 1] <= ' ') line.size--;
    return line;
}

/* Decodes the lines between BEGIN and END. The buffers are sized up front, because reallocating would leave
 * copies of a key in freed memory. */
static bool decode_block(struct bytes lines, struct buf *content)
{
    struct buf digits = {0};
    pem_forget(content);
    buf_reserve(content, lines.size + 1);
    buf_reserve(&digits, lines.size + 1);
    while (lines.size > 0) {
        struct bytes line = cut_line(&lines);
        if (digits.size == 0 && bytes_find_byte(line, ':') != NULL) continue; /* skip a PEM header line */
        for (size_t i = 0; i < line.size; i++)
            if (line.data[i] != ' ' && line.data[i] != '\t' && line.data[i] != '\r')
                buf_append_byte(&digits, line.data[i]);
    }
    bool is_standard = digits.size % 4 == 0 && strpbrk(buf_string(&digits), "-_") == NULL;
    bool is_valid = is_standard && text_parse_base64(buf_bytes(&digits), content);
    pem_forget(&digits);
    return is_valid;
}

bool pem_next_block(struct bytes *text, struct bytes *type, struct buf *content)
{
    const uint8_t *start = NULL; /* just after the BEGIN line of the open block */
    while (text->size > 0) {
        const uint8_t *at = text->data;
        struct bytes line = cut_line(text);
        if (!cut_suffix(&line, BYTES_LITERAL("-----"))) continue;
        if (cut_prefix(&line, BYTES_LITERAL("-----BEGIN "))) {
            *type = line;
            start = text->data;
        } else if (start != NULL && cut_prefix(&line, BYTES_LITERAL("-----END "))) {
            if (bytes_equal(line, *type) && decode_block(bytes_of(start, (size_t)(at - start)), content))
                return true;
            start = NULL;
        }
    }
    return false;
}

const char *pem_encoding_remark(struct bytes text)
{
    if (!utf8_text_begin(&text)) return "; the file " UTF8_TEXT_REFUSAL;
    bool is_pem = bytes_contains(text, "-----BEGIN "); /* DER has carriage returns, too */
    return is_pem && utf8_text_find_bare_cr(text) != NULL ? "; a line " UTF8_TEXT_BARE_CR_REFUSAL : "";
}

/* ---- keys ---- */

/* Moves *at into the next DER item if `enters` is set, or else past it. Returns false if there is no item
 * before `end`. */
static bool pass_item(const uint8_t **at, const uint8_t *end, bool enters)
{
    enum { MALFORMED = 0x80 };
    long size;
    int tag, class;
    if ((ASN1_get_object(at, &size, &tag, &class, end - *at) & MALFORMED) != 0) return false;
    if (!enters) *at += size;
    return true;
}

/* Decodes a key in PKCS #8 version 2 (RFC 5958) by rebuilding it as version 1, with only the algorithm and
 * the private key. Version 2 appends the public key, which Go ignores but OpenSSL before 3.5 refuses. */
static EVP_PKEY *decode_pkcs8_version_2(struct bytes der)
{
    const uint8_t *at = der.data, *end = der.data + der.size;
    if (der.size > INT16_MAX || !pass_item(&at, end, true) || !pass_item(&at, end, false)) return NULL;
    const uint8_t *algorithm = at;
    for (int i = 0; i < 2; i++)
        if (!pass_item(&at, end, false)) return NULL;

    static const uint8_t version[] = {V_ASN1_INTEGER, 1, 0};
    size_t kept = (size_t)(at - algorithm);
    int content_size = (int)(sizeof(version) + kept),
        size = ASN1_object_size(1, content_size, V_ASN1_SEQUENCE);
    struct buf copy = {0};
    uint8_t *out = buf_reserve(&copy, (size_t)size);
    ASN1_put_object(&out, 1, content_size, V_ASN1_SEQUENCE, V_ASN1_UNIVERSAL);
    memcpy(mempcpy(out, version, sizeof(version)), algorithm, kept);

    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &(const uint8_t *){copy.data}, size);
    pem_forget(&copy);
    return key;
}

static EVP_PKEY *decode_private_key(struct bytes der)
{
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &(const uint8_t *){der.data}, (long)der.size);
    return key != NULL ? key : decode_pkcs8_version_2(der);
}

static EVP_PKEY *decode_public_key(struct bytes der)
{
    EVP_PKEY *key = d2i_PUBKEY(NULL, &(const uint8_t *){der.data}, (long)der.size);
    if (key == NULL) key = d2i_PublicKey(EVP_PKEY_RSA, NULL, &(const uint8_t *){der.data}, (long)der.size);
    if (key != NULL) return key;

    X509 *certificate = d2i_X509(NULL, &der.data, (long)der.size);
    if (certificate != NULL) key = X509_get_pubkey(certificate);
    X509_free(certificate);
    return key;
}

static EVP_PKEY *find_key(struct bytes text, EVP_PKEY *(*decode)(struct bytes der))
{
    struct bytes type;
    struct buf der = {0};
    EVP_PKEY *key = NULL;
    while (key == NULL && pem_next_block(&text, &type, &der)) key = decode(buf_bytes(&der));

    pem_forget(&der);
    ERR_clear_error();
    return key;
}

EVP_PKEY *pem_private_key(struct bytes text)
{
    return find_key(text, decode_private_key);
}

EVP_PKEY *pem_public_key(struct bytes text)
{
    return find_key(text, decode_public_key);
}
