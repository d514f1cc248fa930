/* Arbitrary bytes as a value, and as an encryption configuration. Nothing may crash, a label is one line, the
 * JSON is valid, and the quick look agrees with the decoding. Each value is also compared with a seed. */
#include "api/json_scan.h"
#include "base/wire.h"
#include "tests/fuzz/fuzz.h"
#include "tools/value/keyring.h"
#include "tools/value/object.h"
#include "tools/value/value.h"

static const char configuration[] =
    "resources:\n- providers:\n  - aescbc: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}\n"
    "  - aesgcm: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}\n"
    "  - secretbox: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}\n";

static void check_json(const struct value *value)
{
    struct buf json = {0};
    struct json_scanner scanner = {0};
    size_t used = 0;
    value_write_json(value, &json);
    enum json_scan result = json_scan(&scanner, buf_bytes(&json), &used);
    FUZZ_CHECK(used == json.size &&
               (result == JSON_SCAN_VALUE || json_scan_end(&scanner) == JSON_SCAN_VALUE));
    buf_deinit(&json);
}

/* Reserving addresses a second time changes nothing. */
static void check_object(struct bytes input, const struct keyring *keyring, struct arena *arena)
{
    struct words addresses = object_read(BYTES_LITERAL("/registry/a/b/c"), input, keyring, arena).addresses;
    words_add(&addresses, arena, BYTES_LITERAL(":30080"));
    words_add(&addresses, arena, BYTES_LITERAL("10.0.1.7"));
    struct bytes reserved = object_reserve(input, &addresses, arena);
    FUZZ_CHECK(bytes_equal(reserved, object_reserve(reserved, &addresses, arena)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct arena *arena = arena_new();
    struct value_options options = {.shows_secrets = size % 4 == 1, .shows_managed_fields = size % 3 == 0};
    error_free(keyring_parse(input, arena, &options.keyring));
    if (size > 0 && data[0] == 'k')
        fuzz_must(keyring_parse(bytes_from_string(configuration), arena, &options.keyring));
    struct buf text = {0}, seed = {0};
    struct value *value = value_decode(BYTES_LITERAL("/key"), input, 7, &options);
    value_write_label(value, &text);
    FUZZ_CHECK(text.size > 0 && memchr(text.data, '\n', text.size) == NULL);
    value_write(value, 80, &text);
    check_json(value);
    check_object(input, options.keyring, arena);
    if (value_is_plain(BYTES_LITERAL("/key"), input)) FUZZ_CHECK(!value_is_masked(value));
    for (size_t number = 0; number < 3; number++) {
        buf_clear(&seed);
        fuzz_seed(number, &seed);
        struct value *other = value_decode(BYTES_EMPTY, buf_bytes(&seed), 0, &options);
        value_write_summary(other, value, "->", &text);
        value_free(other);
    }
    value_free(value);
    buf_deinit(&text);
    buf_deinit(&seed);
    arena_free(arena);
    return 0;
}

static void wrap(struct buf *out, const char *kind, struct bytes raw)
{
    buf_append_bytes(out, BYTES_LITERAL("k8s\0"));
    size_t mark = wire_message_begin(out, 1);
    wire_bytes_field(out, 1, BYTES_LITERAL("v1"));
    wire_bytes_field(out, 2, bytes_from_string(kind));
    wire_message_end(out, mark);
    wire_bytes_field(out, 2, raw);
}

/* A name, a uid, a time, and managed fields with JSON in them. */
#define METADATA "\x0a\x19\x0a\x01n\x2a\x01u\x42\x02\x08\x01\x8a\x01\x0c\x0a\x01m\x3a\x07\x0a\x05[1.5]"

bool fuzz_seed(size_t number, struct buf *out)
{
    const struct bytes others[] = {
        BYTES_LITERAL("{\"kind\":\"CustomResourceDefinition\",\"apiVersion\":\"apiextensions.k8s.io/"
                      "v1beta1\",\"metadata\":{\"uid\":\"u\"},"
                      "\"spec\":{\"versions\":[{\"name\":\"a\"}],\"validation\":{},"
                      "\"additionalPrinterColumns\":[{\"JSONPath\":1e9}]}}"),
        BYTES_LITERAL(
            "apiVersion: v1\nkind: Secret\nmetadata: {annotations: {applied: x}}\ndata:\n  a: |\n    YQ==\n"),
        BYTES_LITERAL("\xd9\xd9\xf7\xa2\x41x\x9f\x01\xf9\x3e\x00\xff\x61y\xd6\x5f\x41z\xff"),
        BYTES_LITERAL("\x1f\x8b\x08\0\0\0\0\0\x02\x03\xab\xae\x05\0\x43\xbf\xa6\xa3\x02\0\0\0"),
        BYTES_LITERAL("k8s:enc:aescbc:v1:k:0123456789abcdef0123456789abcdef"),
        BYTES_LITERAL("k8s:enc:aesgcm:v1:k:0123456789abcdef0123456789abcdef"),
        BYTES_LITERAL("k8s:enc:secretbox:v1:k:0123456789abcdef0123456789abcdef0123456789"),
        BYTES_LITERAL(METADATA),
        BYTES_LITERAL("k8s\0\x12\x10\x12\01330000-32767\x1a\x01\x05"),
        BYTES_LITERAL("k8s\0\x12\x10\x12\01310.0.0.0/16\x1a\x01\x05"),
        bytes_from_string(configuration),
    };
    if (number == 0) wrap(out, "Secret", BYTES_LITERAL(METADATA "\x12\x06\x0a\x01k\x12\x01v"));
    if (number == 1)
        wrap(out, "Service", BYTES_LITERAL(METADATA "\x12\x0b\x0a\x09\x0a\x01p\x22\x04\x08\x00\x10\x50"));
    if (number >= 2 + sizeof(others) / sizeof(others[0])) return false;
    if (number >= 2) buf_append_bytes(out, others[number - 2]);
    return true;
}
