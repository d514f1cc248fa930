/* Recognizes and describes decoded Kubernetes objects, and finds and masks the Secrets in them. */
#include "tools/value/kubernetes.h"

#include "base/array.h"

#include <ctype.h>
#include <inttypes.h>

/* Looks for "apiVersion" in UTF-16 of either byte order, in which PowerShell writes manifests. */
static bool mentions_api_version_in_utf16(struct bytes text)
{
    const struct bytes name = BYTES_LITERAL("a\0p\0i\0V\0e\0r\0s\0i\0o\0n");
    return bytes_find(text, name) != NULL;
}

bool kubernetes_mentions_api_version(struct bytes text)
{
    return bytes_contains(text, "apiVersion") || mentions_api_version_in_utf16(text);
}

bool kubernetes_is_object(const json_t *tree)
{
    return json_is_string(json_object_get(tree, "apiVersion")) &&
           json_is_string(json_object_get(tree, "kind"));
}

static bool has_type(const json_t *object, const char *api_version, const char *kind)
{
    return tree_is(json_object_get(object, "apiVersion"), api_version) &&
           tree_is(json_object_get(object, "kind"), kind);
}

void kubernetes_describe(struct buf *out, const json_t *object)
{
    const json_t *metadata = json_object_get(object, "metadata");
    struct bytes name = tree_text(json_object_get(metadata, "name"));
    struct bytes space = tree_text(json_object_get(metadata, "namespace"));
    buf_append_bytes(out, tree_text(json_object_get(object, "kind")));
    buf_append_byte(out, ' ');
    buf_append_bytes(out, tree_text(json_object_get(object, "apiVersion")));
    if (name.size == 0) return;
    buf_append_byte(out, ' ');
    buf_append_bytes(out, space);
    if (space.size > 0) buf_append_byte(out, '/');
    buf_append_bytes(out, name);
}

/* Removes a member from a JSON object and returns it; NULL if there is none. */
static json_t *take(json_t *object, const char *name)
{
    json_t *member = json_incref(json_object_get(object, name));
    json_object_del(object, name);
    return member;
}

json_t *kubernetes_take_managed_fields(json_t *object)
{
    json_t *metadata = json_object_get(object, "metadata");
    return json_is_array(json_object_get(metadata, "managedFields")) ? take(metadata, "managedFields") : NULL;
}

/* ---- definitions of custom resources ---- */

static void rename_paths(json_t *columns)
{
    for (size_t i = 0; i < json_array_size(columns); i++)
        json_object_set_new(json_array_get(columns, i), "jsonPath",
                            take(json_array_get(columns, i), "JSONPath"));
}

/* Converts a CustomResourceDefinition from v1beta1 to v1. v1beta1 stores once the fields that all versions of the
 * resource share; v1 repeats them in each version. */
static void convert_definition(json_t *definition)
{
    enum { VERSIONS_MAX = 32 }; /* limits the output: each version repeats the shared fields */
    static const char *const shared[][2] = {{"validation", "schema"},
                                            {"subresources", "subresources"},
                                            {"additionalPrinterColumns", "additionalPrinterColumns"},
                                            {"selectableFields", "selectableFields"}};
    json_t *spec = json_object_get(definition, "spec"), *versions = json_object_get(spec, "versions");
    if (json_array_size(versions) == 0 || json_array_size(versions) > VERSIONS_MAX) return;

    for (size_t i = 0; i < ARRAY_COUNT(shared); i++) {
        json_t *member = take(spec, shared[i][0]);
        for (size_t k = 0; member != NULL && k < json_array_size(versions); k++)
            json_object_set(json_array_get(versions, k), shared[i][1], member);
        json_decref(member);
    }
    for (size_t k = 0; k < json_array_size(versions); k++)
        rename_paths(json_object_get(json_array_get(versions, k), "additionalPrinterColumns"));

    json_object_del(spec, "version");
    if (json_is_false(json_object_get(spec, "preserveUnknownFields")))
        json_object_del(spec, "preserveUnknownFields");

    json_t *conversion = json_object_get(spec, "conversion"), *webhook = json_object();
    json_object_set_new(webhook, "clientConfig", take(conversion, "webhookClientConfig"));
    json_object_set_new(webhook, "conversionReviewVersions", take(conversion, "conversionReviewVersions"));
    if (json_object_size(webhook) > 0) json_object_set(conversion, "webhook", webhook);
    json_decref(webhook);
    json_object_set_new(definition, "apiVersion", json_string("apiextensions.k8s.io/v1"));
}

void kubernetes_complete(json_t *object, int64_t revision)
{
    json_t *metadata = json_object_get(object, "metadata");
    /* An object without a uid was not stored by an API server, and stays as it is. */
    if (json_object_get(metadata, "uid") == NULL) return;
    if (revision > 0 && json_object_get(metadata, "resourceVersion") == NULL)
        json_object_set_new(metadata, "resourceVersion", json_sprintf("%" PRId64, revision));
    if (has_type(object, "apiextensions.k8s.io/v1beta1", "CustomResourceDefinition"))
        convert_definition(object);
}

/* ---- Secrets ---- */

bool kubernetes_is_secret(const json_t *object)
{
    return has_type(object, "v1", "Secret");
}

/* Whether a string contains a Secret, as kubectl's copy of an object in an annotation may. Only parsing the string
 * tells a Secret from a reference to one. JSON nested within that JSON is not parsed, which bounds the work;
 * `unpacker` is NULL at that level. */
static bool text_has_secret(struct bytes text, const struct kubernetes_unpacker *unpacker)
{
    if (unpacker != NULL && unpacker->finds(unpacker->context, text)) return true;
    if (!kubernetes_may_be_secret(text)) return false;
    json_t *tree = unpacker != NULL ? tree_from_json(text, &(struct tree_budget){0}) : NULL;
    bool has = tree == NULL || kubernetes_contains_secret(tree, NULL);
    json_decref(tree);
    return has;
}

bool kubernetes_contains_secret(json_t *tree, const struct kubernetes_unpacker *unpacker)
{
    const json_t *kind = json_object_get(tree, "kind");
    if (json_is_string(tree)) return text_has_secret(tree_text(tree), unpacker);
    /* Ignore CustomResourceDefinitions, which may quote Secrets as examples. */
    if (tree_is(kind, "CustomResourceDefinition")) return false;
    if (tree_is(kind, "SecretList")) return true; /* the items of a list have no kind of their own */
    /* A mere reference to a Secret has no data. In an unknown apiVersion, the data appear as field "2". */
    if (tree_is(kind, "Secret") &&
        (json_object_get(tree, "data") != NULL || json_object_get(tree, "stringData") != NULL ||
         json_object_get(tree, "2") != NULL))
        return true;

    for (size_t i = 0; i < json_array_size(tree); i++)
        if (kubernetes_contains_secret(json_array_get(tree, i), unpacker)) return true;
    for (void *at = json_object_iter(tree); at != NULL; at = json_object_iter_next(tree, at))
        if (kubernetes_contains_secret(json_object_iter_value(at), unpacker)) return true;
    return false;
}

bool kubernetes_is_key_of_secret(struct bytes key)
{
    return bytes_contains(key, "/registry/secrets/") || bytes_contains(key, "/kubernetes.io/secrets/");
}

/* Whether JSON or YAML text appears to contain `name: word`. If `word` is "", any value matches. */
static bool has_field(struct bytes text, const char *name, const char *word)
{
    static const char filler[] = WHITE_SPACE "\"'\\";
    size_t size = strlen(word);
    struct bytes rest = text;
    for (const uint8_t *at; (at = bytes_find(rest, bytes_from_string(name))) != NULL;) {
        bool begins_name = at == text.data || !isalnum(at[-1]) || (at > text.data + 1 && at[-2] == '\\');
        rest = bytes_trim_start(bytes_between(at + strlen(name), text.data + text.size), filler);
        if (!begins_name || !bytes_starts_with(rest, BYTES_LITERAL(":"))) continue;
        if (size == 0) return true;
        rest = bytes_trim_start(bytes_skip(rest, 1), filler);
        bool matches = bytes_starts_with(rest, bytes_from_string(word));
        if (matches && (rest.size == size || !isalnum(rest.data[size]))) return true;
    }
    return false;
}

static bool has_fields_of_secret(struct bytes text)
{
    return kubernetes_mentions_api_version(text) &&
           (has_field(text, "kind", "Secret") || has_field(text, "kind", "SecretList")) &&
           (has_field(text, "data", "") || has_field(text, "stringData", ""));
}

bool kubernetes_may_be_secret(struct bytes value)
{
    enum { TYPE_END = 64 }; /* in protobuf, the kind lies within this many bytes from the start */
    if (bytes_starts_with(value, TREE_CBOR_MAGIC)) return bytes_contains(value, "kindFSecret");
    if (bytes_starts_with(value, KUBERNETES_MAGIC))
        return bytes_contains(bytes_of(value.data, value.size < TYPE_END ? value.size : TYPE_END),
                              "\x06Secret");
    if (!mentions_api_version_in_utf16(value)) return has_fields_of_secret(value);

    struct buf ascii = {0};
    for (size_t i = 0; i < value.size; i++)
        if (value.data[i] != 0) buf_append_byte(&ascii, value.data[i]);
    bool may_be = has_fields_of_secret(buf_bytes(&ascii));
    buf_deinit(&ascii);
    return may_be;
}

static json_t *mask_of(const json_t *content, bool is_base64)
{
    struct bytes text = tree_text(content);
    if (!json_is_string(content)) return json_string("(masked)");
    size_t size = is_base64 ? bytes_trim_end(text, "=").size * 3 / 4 : text.size;
    return json_sprintf("(masked, %zu byte%s)", size, size == 1 ? "" : "s");
}

/* Whether an annotation may hold a copy of the Secret. Tools such as kubectl store the last applied object in an
 * annotation, sometimes compressed. */
static bool may_hold_secret_copy(struct bytes name, const json_t *content)
{
    return bytes_contains(name, "applied") || bytes_contains(name, "/original") ||
           bytes_contains(name, "token-secret.value") || bytes_contains(tree_text(content), "\"data\"") ||
           bytes_contains(tree_text(content), "\"stringData\"") ||
           kubernetes_may_be_secret(tree_text(content));
}

enum part { DATA, STRING_DATA, ANNOTATIONS };

static void mask_members(json_t *parent, const char *name, enum part part)
{
    json_t *members = json_object_get(parent, name), *content;
    const char *key;
    size_t size;
    if (members == NULL || json_is_null(members)) return;
    json_t *masked = json_is_object(members) ? json_object() : mask_of(members, false);
    json_object_keylen_foreach(members, key, size, content)
    {
        bool hides = part != ANNOTATIONS || may_hold_secret_copy(bytes_of(key, size), content);
        tree_set(masked, bytes_of(key, size), hides ? mask_of(content, part == DATA) : json_incref(content));
    }
    json_object_set_new(parent, name, masked);
}

json_t *kubernetes_mask(json_t *secret)
{
    json_t *copy = json_object(), *content;
    const char *name;
    size_t size;
    /* Fields that the schema lacks are named by number. They may hold anything, so they are masked. */
    json_object_keylen_foreach(secret, name, size, content)
    {
        tree_set(copy, bytes_of(name, size),
                 isdigit((unsigned char)name[0]) ? mask_of(content, false) : json_copy(content));
    }
    mask_members(copy, "data", DATA);
    mask_members(copy, "stringData", STRING_DATA);
    mask_members(json_object_get(copy, "metadata"), "annotations", ANNOTATIONS);
    return copy;
}
