/* Decodes a value: removes encryption and compression, detects the format, and masks Secrets. */
#include "tools/value/value_internal.h"

#include "api/json_scan.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8_text.h"
#include "tools/value/keyring.h"
#include "tools/value/kubernetes.h"

#include <ctype.h>
#include <stdlib.h>

#define ZLIB_CONST
#include <zlib.h>

#define GZIP_MAGIC BYTES_LITERAL("\x1f\x8b\x08")

/* ---- removing encryption and compression ---- */

/* Makes a decrypted or decompressed buffer the value's content, and takes ownership of the buffer. */
static void replace_content(struct value *value, struct buf *content)
{
    buf_deinit(&value->unpacked);
    value->unpacked = *content;
    value->content = buf_bytes(content);
    buf_append_string(&value->layers, ", ");
}

/* Decrypts the value, and notes the provider and key in its label. Returns false if the value stays encrypted. */
static bool decrypt(struct value *value, struct bytes key, const struct ciphertext *parts,
                    const struct keyring *keyring)
{
    struct buf plain = {0};
    bool is_kms = bytes_equal(parts->provider, BYTES_LITERAL("kms"));
    enum keyring_result result =
        keyring != NULL ? keyring_decrypt(keyring, key, parts, &plain) : KEYRING_NO_KEY;

    buf_printf(&value->layers, "%s with %.*s", result == KEYRING_DECRYPTED ? "decrypted" : "encrypted",
               (int)parts->provider.size, (const char *)parts->provider.data);
    if (is_kms)
        buf_printf(&value->layers, " %.*s", (int)parts->version.size, (const char *)parts->version.data);
    buf_printf(&value->layers, ", %s %.*s", is_kms ? "provider" : "key", (int)parts->name.size,
               (const char *)parts->name.data);

    if (result == KEYRING_DECRYPTED) {
        replace_content(value, &plain);
        return true;
    }
    buf_deinit(&plain);
    value->remark = is_kms                     ? "only the key management service (KMS) can decrypt it"
                    : keyring == NULL          ? "--encryption-config FILE decrypts it"
                    : result == KEYRING_NO_KEY ? "the encryption configuration has no such key"
                                               : "the configured key of this name does not decrypt it";
    return false;
}

/* Removes one layer of gzip. Returns false if the data are damaged or too large. */
static bool gunzip(struct value *value)
{
    enum { CHUNK = 64 * 1024, ONLY_GZIP = 16 };
    struct buf plain = {0};
    z_stream stream = {.next_in = value->content.data, .avail_in = (uInt)value->content.size};
    int status = inflateInit2(&stream, MAX_WBITS + ONLY_GZIP);

    while (status == Z_OK && plain.size <= VALUE_UNPACKED_MAX) {
        stream.next_out = buf_reserve(&plain, CHUNK);
        stream.avail_out = CHUNK;
        status = inflate(&stream, Z_NO_FLUSH);
        plain.size += CHUNK - stream.avail_out;
        if (status == Z_STREAM_END && stream.avail_in > 0)
            status = inflateReset(&stream); /* gzip streams may be concatenated */
    }
    inflateEnd(&stream);

    if (status != Z_STREAM_END || plain.size > VALUE_UNPACKED_MAX) {
        value->remark = plain.size > VALUE_UNPACKED_MAX ? "gzip data larger than 16 MiB" : "damaged gzip";
        value->has_packed_secret = kubernetes_may_be_secret(buf_bytes(&plain));
        buf_deinit(&plain);
        return false;
    }

    buf_append_string(&value->layers, "gzip");
    replace_content(value, &plain);
    return true;
}

static void note_damage(struct value *value, const char *remark)
{
    value->is_damaged = true;
    value->remark = remark;
}

/* Removes the API server's compression frame. */
static void unframe(struct value *value)
{
    struct buf plain = {0};
    const char *fault = kubernetes_unframe(value->content, &plain);
    if (fault == NULL) {
        buf_append_string(&value->layers, "compressed");
        replace_content(value, &plain);
        return;
    }
    note_damage(value, fault);
    value->has_packed_secret = kubernetes_may_be_secret(buf_bytes(&plain));
    buf_deinit(&plain);
}

static void decompress(struct value *value)
{
    if (bytes_starts_with(value->content, KUBERNETES_FRAME_MAGIC)) unframe(value);
    for (int layers = 0; bytes_starts_with(value->content, GZIP_MAGIC); layers++) {
        if (layers == VALUE_GZIP_LAYERS_MAX) value->remark = "too many layers of gzip";
        if (layers == VALUE_GZIP_LAYERS_MAX || !gunzip(value)) return;
    }
}

/* ---- text ---- */

static bool is_json(struct bytes text)
{
    struct json_scanner scanner = {0};
    size_t used = 0;
    text = json_skip_blanks(text);
    if (text.size == 0 || (text.data[0] != '{' && text.data[0] != '[')) return false;
    return json_scan(&scanner, text, &used) == JSON_SCAN_VALUE &&
           json_skip_blanks(bytes_skip(text, used)).size == 0;
}

/* Parses a YAML mapping or list, or returns NULL. A single line such as "note: hello" counts as plain text. */
static json_t *yaml_of(struct bytes text, bool *is_whole)
{
    json_t *tree = NULL;
    if (memchr(text.data, '\n', text.size - 1) != NULL) error_free(tree_from_yaml(text, &tree, is_whole));
    if (json_is_object(tree) || json_is_array(tree)) return tree;
    json_decref(tree);
    return NULL;
}

/* Classifies text as JSON, YAML or plain. Only a Kubernetes object in JSON, or a single Secret, gets a tree; other
 * text is shown as it was written. */
static void read_text(struct value *value, struct tree_budget *budget)
{
    struct bytes text = value->content;
    (void)utf8_text_begin(&text);
    bool json = is_json(text), is_whole = json;
    json_t *tree = !json                                   ? yaml_of(value->content, &is_whole)
                   : kubernetes_mentions_api_version(text) ? tree_from_json(text, budget)
                                                           : NULL;
    value->form = json ? VALUE_JSON : tree != NULL ? VALUE_YAML : VALUE_TEXT;
    if (json) value->content = text;
    bool has_metadata = json_is_object(json_object_get(tree, "metadata"));
    if ((is_whole && kubernetes_is_secret(tree)) || (json && has_metadata && kubernetes_is_object(tree)))
        value->tree = tree;
    else
        json_decref(tree);
}

/* ---- detecting the format ---- */

/* Whether the bytes begin as an API server writes an object in JSON, but are no valid JSON. */
static bool is_broken_json_object(struct bytes bytes)
{
    bool begins_like_object =
        bytes_starts_with(bytes, BYTES_LITERAL("{\"apiVersion\":\"")) ||
        (bytes_starts_with(bytes, BYTES_LITERAL("{\"kind\":\"")) && kubernetes_mentions_api_version(bytes));
    return begins_like_object && json_scan(&(struct json_scanner){0}, bytes, &(size_t){0}) != JSON_SCAN_VALUE;
}

/* Whether the content, which read_content has just decoded, is a Kubernetes object with a malformed part. */
static bool is_malformed_object(const struct value *value, const struct tree_budget *budget)
{
    if (budget->has_malformed_part) return true;
    if (value->tree != NULL || value->form == VALUE_JSON) return false;
    if (bytes_starts_with(value->content, TREE_CBOR_MAGIC))
        return kubernetes_mentions_api_version(value->content);
    return bytes_starts_with(value->content, KUBERNETES_MAGIC) || is_broken_json_object(value->content);
}

static void read_content(struct value *value)
{
    struct tree_budget budget = {0};
    if (value->content.size == 0) {
        value->form = VALUE_EMPTY;
    } else if (tree_is_printable(value->content)) {
        read_text(value, &budget);
    } else if (bytes_starts_with(value->content, KUBERNETES_MAGIC)) {
        value->tree = kubernetes_from_protobuf(value->content, &budget);
        value->form = VALUE_BINARY;
    } else {
        bool is_cbor = bytes_starts_with(value->content, TREE_CBOR_MAGIC);
        value->tree =
            is_cbor ? tree_from_cbor(value->content, &budget) : tree_from_protobuf(value->content, &budget);
        value->form = value->tree == NULL ? VALUE_BINARY : is_cbor ? VALUE_CBOR : VALUE_PROTOBUF;
    }

    if (budget.is_exceeded)
        value->remark = "too large or too deep to decode";
    else if (is_malformed_object(value, &budget))
        note_damage(value, "a damaged Kubernetes object");
    if (kubernetes_is_object(value->tree)) value->form = VALUE_KUBERNETES;
}

/* ---- Secrets within a value ---- */

/* Limits of the search for Secrets in base64 text, such as a ConfigMap's binaryData or a Helm release. */
enum { BASE64_LENGTH_MIN = 40, NESTING_MAX = 6 };

struct search {
    int depth;
    size_t unpacked; /* bytes decompressed so far */
};

static bool contains_secret(const struct value *value, struct search *search);

/* Whether base64 text decodes to a value with a Secret. Text beyond the search's limits counts as a Secret. */
static bool is_packed_secret(struct search *search, struct bytes base64)
{
    struct value *inner = mem_zalloc(1, sizeof(*inner));
    struct buf bytes = {0};
    bool is_secret = text_parse_base64(base64, &bytes) &&
                     (search->depth == NESTING_MAX || search->unpacked > VALUE_UNPACKED_MAX);
    inner->content = buf_bytes(&bytes);

    if (!is_secret && bytes.size > 0) {
        decompress(inner);
        search->unpacked += inner->remark != NULL ? VALUE_UNPACKED_MAX / NESTING_MAX : inner->unpacked.size;
        if (!value_is_plain(BYTES_EMPTY, inner->content)) read_content(inner);
        search->depth++;
        is_secret = contains_secret(inner, search);
        search->depth--;
    }

    buf_deinit(&bytes);
    value_free(inner);
    return is_secret;
}

static bool has_packed_secret(void *context, struct bytes text)
{
    for (size_t start = 0, end = 0; start < text.size; start = ++end) {
        /* Skip the letter of an escape such as \n. */
        if (start > 0 && text.data[start - 1] == '\\') end = ++start;
        while (end < text.size && (isalnum(text.data[end]) || text.data[end] == '+' || text.data[end] == '/'))
            end++;
        if (end - start >= BASE64_LENGTH_MIN &&
            is_packed_secret(context, bytes_of(text.data + start, end - start)))
            return true;
    }
    return false;
}

static bool contains_secret(const struct value *value, struct search *search)
{
    if (value->has_packed_secret) return true;
    if (value->form == VALUE_KUBERNETES)
        return kubernetes_contains_secret(value->tree,
                                          &(const struct kubernetes_unpacker){has_packed_secret, search});
    bool may_pack = search->depth > 0 || kubernetes_mentions_api_version(value->content);
    return kubernetes_may_be_secret(value->content) ||
           (may_pack && has_packed_secret(search, value->content));
}

static void mask_and_fold(struct value *value, struct bytes key, const struct value_options *options)
{
    if (value->form == VALUE_KUBERNETES && !options->shows_managed_fields)
        value->folded = kubernetes_take_managed_fields(value->tree);
    bool masks = !options->shows_secrets && value->form != VALUE_EMPTY;
    bool is_secret = kubernetes_is_secret(value->tree);
    /* In a damaged Secret, the sensitive data may be in any field. */
    if (masks && is_secret && !value->is_damaged) {
        value->shown = kubernetes_mask(value->tree);
    } else if (masks && (is_secret || kubernetes_is_key_of_secret(key) ||
                         contains_secret(value, &(struct search){0}))) {
        value->form = VALUE_MASKED;
    } else {
        value->shown = json_incref(value->tree);
    }
}

struct value *value_decode(struct bytes key, struct bytes stored, int64_t revision,
                           const struct value_options *options)
{
    struct value *value = mem_zalloc(1, sizeof(*value));
    struct ciphertext parts;
    value->content = stored;
    if (ciphertext_parse(stored, &parts) && !decrypt(value, key, &parts, options->keyring)) {
        value->form = VALUE_ENCRYPTED;
        return value;
    }

    decompress(value);
    read_content(value);
    if (value->form == VALUE_KUBERNETES) kubernetes_complete(value->tree, revision);
    mask_and_fold(value, key, options);
    return value;
}

void value_free(struct value *value)
{
    if (value == NULL) return;
    json_decref(value->tree);
    json_decref(value->shown);
    json_decref(value->folded);
    buf_deinit(&value->unpacked);
    buf_deinit(&value->layers);
    free(value);
}

bool value_is_plain(struct bytes key, struct bytes stored)
{
    const struct bytes magics[] = {BYTES_LITERAL("k8s"), KUBERNETES_FRAME_MAGIC, GZIP_MAGIC, TREE_CBOR_MAGIC};
    for (size_t i = 0; i < ARRAY_COUNT(magics); i++)
        if (bytes_starts_with(stored, magics[i])) return false;
    return !kubernetes_mentions_api_version(stored) && !kubernetes_is_key_of_secret(key);
}

bool value_holds_secret(struct bytes key, struct bytes stored)
{
    if (value_is_plain(key, stored)) return false;
    struct value *value = value_decode(key, stored, 0, &(const struct value_options){0});
    bool is_masked = value_is_masked(value);
    value_free(value);
    return is_masked;
}

bool value_holds_damage(struct bytes key, struct bytes stored, const struct keyring *keyring)
{
    if (value_is_plain(key, stored)) return false;
    struct value *value =
        value_decode(key, stored, 0,
                     &(const struct value_options){.shows_secrets = true, .keyring = keyring});
    bool is_damaged = value->is_damaged;
    value_free(value);
    return is_damaged;
}

bool value_is_damaged(const struct value *value)
{
    return value->is_damaged;
}

bool value_is_unpacked(const struct value *value)
{
    return value->layers.size > 0 && value->form != VALUE_ENCRYPTED;
}

enum value_form value_form(const struct value *value)
{
    return value->form;
}

bool value_is_as_stored(const struct value *value)
{
    return value->form <= VALUE_BINARY && value->layers.size == 0 && !value->is_damaged;
}

bool value_is_masked(const struct value *value)
{
    return value->form == VALUE_MASKED || value->shown != value->tree;
}
