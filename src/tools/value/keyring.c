#include "tools/value/keyring.h"

#include "base/array.h"
#include "base/text.h"
#include "tools/value/kubernetes.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <sodium.h>
#include <stdio.h>

/* ---- ciphers ---- */

enum { AES_BLOCK = 16, GCM_NONCE = 12, GCM_TAG = 16, SECRETBOX_KEY = crypto_secretbox_KEYBYTES };

/* Decrypts with AES in `mode`, "CBC" or "GCM", and appends the result to `plain`. `tag` is empty for CBC. */
static bool decrypt(const char *mode, struct bytes secret, const uint8_t *iv, struct bytes text,
                    struct bytes tag, struct bytes authenticated, struct buf *plain)
{
    char name[32];
    snprintf(name, sizeof(name), "AES-%zu-%s", secret.size * 8, mode);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    uint8_t *at = buf_reserve(plain, text.size + AES_BLOCK);
    int size = 0, last = 0;

    bool is_ok = cipher != NULL && EVP_DecryptInit(cipher, EVP_get_cipherbyname(name), secret.data, iv) == 1;
    if (is_ok && tag.size > 0)
        is_ok = EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, (int)tag.size,
                                    (void *)(uintptr_t)tag.data) == 1 &&
                EVP_DecryptUpdate(cipher, NULL, &size, authenticated.data, (int)authenticated.size) == 1;
    is_ok = is_ok && EVP_DecryptUpdate(cipher, at, &size, text.data, (int)text.size) == 1 &&
            EVP_DecryptFinal_ex(cipher, at + size, &last) == 1;
    if (is_ok) plain->size += (size_t)size + (size_t)last;

    EVP_CIPHER_CTX_free(cipher);
    ERR_clear_error();
    return is_ok;
}

/* Decrypts aescbc. One wrong key in 256 still gives valid padding, so the result must also be printable or begin like
 * a Kubernetes object. */
static bool open_cbc(struct bytes secret, struct bytes key, struct bytes data, struct buf *plain)
{
    (void)key;
    size_t start = plain->size;
    if (data.size <= AES_BLOCK ||
        !decrypt("CBC", secret, data.data, bytes_skip(data, AES_BLOCK), BYTES_EMPTY, BYTES_EMPTY, plain))
        return false;
    struct bytes text = bytes_of(plain->data + start, plain->size - start);
    if (bytes_starts_with(text, KUBERNETES_MAGIC) || bytes_starts_with(text, KUBERNETES_FRAME_MAGIC) ||
        bytes_starts_with(text, TREE_CBOR_MAGIC) || tree_is_printable(text))
        return true;
    plain->size = start;
    return false;
}

static bool open_gcm(struct bytes secret, struct bytes key, struct bytes data, struct buf *plain)
{
    if (data.size < GCM_NONCE + GCM_TAG) return false;
    struct bytes text = bytes_of(data.data + GCM_NONCE, data.size - GCM_NONCE - GCM_TAG);
    return decrypt("GCM", secret, data.data, text, bytes_of(text.data + text.size, GCM_TAG), key, plain);
}

static bool open_box(struct bytes secret, struct bytes key, struct bytes data, struct buf *plain)
{
    (void)key;
    enum { NONCE = crypto_secretbox_NONCEBYTES, TAG = crypto_secretbox_MACBYTES };
    /* sodium_init must precede any other use of libsodium. Any thread may call it, and more than once. */
    if (data.size < NONCE + TAG || sodium_init() < 0) return false;

    size_t boxed = data.size - NONCE;
    uint8_t *at = buf_reserve(plain, boxed);
    if (crypto_secretbox_open_easy(at, data.data + NONCE, boxed, data.data, secret.data) != 0) return false;
    plain->size += boxed - TAG;
    return true;
}

static const struct provider {
    const char *name;
    bool (*open)(struct bytes secret, struct bytes key, struct bytes data, struct buf *plain);
    size_t min_key_size; /* the shortest key, in bytes; longer ones go up to 32 in steps of 8 */
} providers[] = {{"aescbc", open_cbc, 16}, {"aesgcm", open_gcm, 16}, {"secretbox", open_box, SECRETBOX_KEY}};

/* ---- the configuration ---- */

struct keyring {
    const struct provider *provider; /* NULL: the end of the list */
    struct bytes name, secret;
    const struct keyring *next;
};

static struct error *add_key(const struct provider *provider, const json_t *key, struct arena *arena,
                             const struct keyring **keyring)
{
    const json_t *named = json_object_get(key, "name");
    struct buf name = {0}, encoded = {0}, secret = {0};
    if (json_is_number(named)) tree_write_literal(&name, named);
    buf_append_bytes(&name, tree_text(named));
    struct bytes text = tree_text(json_object_get(key, "secret"));
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] != '\n' && text.data[i] != '\r') buf_append_byte(&encoded, text.data[i]);

    struct error *error = NULL;
    if (!text_parse_base64(buf_bytes(&encoded), &secret))
        error = error_new(ERROR_INVALID, "the secret of the %s key \"%s\" is not base64", provider->name,
                          buf_string(&name));
    else if (secret.size < provider->min_key_size || secret.size > SECRETBOX_KEY || secret.size % 8 != 0)
        error = error_new(ERROR_INVALID, "the secret of the %s key \"%s\" has %zu bytes instead of %s",
                          provider->name, buf_string(&name), secret.size,
                          provider->min_key_size == SECRETBOX_KEY ? "32" : "16, 24 or 32");

    struct keyring *added = arena_alloc(arena, sizeof(*added));
    *added = (struct keyring){provider, arena_take_bytes(arena, &name), arena_take_bytes(arena, &secret),
                              *keyring};
    *keyring = added;

    buf_deinit(&encoded);
    return error;
}

static struct error *add_providers(const json_t *list, struct arena *arena, const struct keyring **keyring)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        for (size_t p = 0; p < ARRAY_COUNT(providers); p++) {
            const json_t *keys =
                json_object_get(json_object_get(json_array_get(list, i), providers[p].name), "keys");
            for (size_t k = 0; k < json_array_size(keys); k++)
                TRY(add_key(&providers[p], json_array_get(keys, k), arena, keyring));
        }
    return NULL;
}

struct error *keyring_parse(struct bytes text, struct arena *arena, const struct keyring **keyring)
{
    json_t *tree = NULL;
    bool is_whole;
    TRY(tree_from_yaml(text, &tree, &is_whole));

    const json_t *resources = json_object_get(tree, "resources");
    struct error *error = NULL;
    const struct keyring *keys = arena_zalloc(arena, sizeof(*keys));
    if (!json_is_array(resources))
        error = error_new(ERROR_INVALID, "it has no list \"resources\": give the EncryptionConfiguration "
                                         "that kube-apiserver uses as --encryption-provider-config");
    for (size_t i = 0; error == NULL && i < json_array_size(resources); i++)
        error = add_providers(json_object_get(json_array_get(resources, i), "providers"), arena, &keys);
    json_decref(tree);
    if (error == NULL) *keyring = keys;
    return error;
}

struct error *keyring_load(const char *path, struct arena *arena, const struct keyring **keyring)
{
    enum { FILE_MAX = 1024 * 1024 };
    FILE *file = fopen(path, "re");
    if (file == NULL) return error_system(errno, "encryption configuration %s", path);

    struct buf text = {0};
    text.size = fread(buf_reserve(&text, FILE_MAX + 1), 1, FILE_MAX + 1, file);
    struct error *error = ferror(file)           ? error_system(errno, "read")
                          : text.size > FILE_MAX ? error_new(ERROR_LIMIT, "it is larger than 1 MiB")
                                                 : keyring_parse(buf_bytes(&text), arena, keyring);
    fclose(file);
    buf_deinit(&text);
    return error == NULL ? NULL : error_wrap(error, "encryption configuration %s", path);
}

/* ---- values ---- */

/* Moves the text before the next colon from *rest to *part. Returns false if there is no colon, or the text
 * is unprintable. */
static bool next_part(struct bytes *rest, struct bytes *part)
{
    if (!bytes_contains_byte(*rest, ':')) return false;
    *part = bytes_split(rest, ':');
    return tree_is_printable(*part);
}

bool ciphertext_parse(struct bytes value, struct ciphertext *parts)
{
    const struct bytes magic = BYTES_LITERAL("k8s:enc:");
    if (!bytes_starts_with(value, magic)) return false;
    parts->data = bytes_skip(value, magic.size);
    return next_part(&parts->data, &parts->provider) && next_part(&parts->data, &parts->version) &&
           next_part(&parts->data, &parts->name);
}

enum keyring_result keyring_decrypt(const struct keyring *keyring, struct bytes key,
                                    const struct ciphertext *parts, struct buf *plain)
{
    enum keyring_result result = KEYRING_NO_KEY;
    /* Try every key whose name is a prefix of "name:data". A name may contain colons, and several resources may have
     * different keys with the same name. */
    struct bytes rest = bytes_of(parts->name.data, parts->name.size + 1 + parts->data.size);
    for (; keyring->provider != NULL; keyring = keyring->next) {
        size_t size = keyring->name.size;
        if (!bytes_equal(parts->provider, bytes_from_string(keyring->provider->name))) continue;
        if (rest.size <= size || !bytes_starts_with(rest, keyring->name) || rest.data[size] != ':') continue;
        if (keyring->provider->open(keyring->secret, key, bytes_skip(rest, size + 1), plain))
            return KEYRING_DECRYPTED;
        result = KEYRING_WRONG_KEY;
    }
    return result;
}
