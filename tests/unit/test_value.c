/* The forms of values, YAML as kubectl writes it, CBOR, changes by field, and the limits. */
#include "base/wire.h"
#include "tests/unit/expect.h"
#include "tools/value/tree.h"
#include "tools/value/value.h"

static const struct value_options usual;

static void expect_shown(struct bytes stored, int columns, enum value_form form, const char *text)
{
    struct buf out = {0};
    struct value *value = value_decode(BYTES_EMPTY, stored, 0, &usual);
    value_write(value, columns, &out);
    assert_int_equal(value_form(value), form);
    if (text != NULL) assert_string_equal(buf_string(&out), text);
    value_free(value);
    buf_deinit(&out);
}

static void values_are_shown_by_their_form(void **state)
{
    (void)state;
    expect_shown(BYTES_EMPTY, 80, VALUE_EMPTY, "");
    expect_shown(BYTES_LITERAL("note: plain\ttext"), 80, VALUE_TEXT, "note: plain\ttext\n");
    expect_shown(BYTES_LITERAL("a: 1\nb: 2\n"), 80, VALUE_YAML, "a: 1\nb: 2\n");
    expect_shown(BYTES_LITERAL("{\"a\":[1, 12345678901234567890,{}] ,\"b\" : \"x{,}\\\"\",\"c\":[]}"), 80,
                 VALUE_JSON,
                 "{\n  \"a\": [\n    1,\n    12345678901234567890,\n    {}\n  ],\n  \"b\": \"x{,}\\\"\",\n  "
                 "\"c\": []\n}\n");
    expect_shown(BYTES_LITERAL("a: 1\n---\na: 2\n"), 80, VALUE_YAML, NULL);
    expect_shown(BYTES_LITERAL("{\"a\":1}\n{\"a\":2}\n"), 80, VALUE_TEXT, NULL);
    expect_shown(BYTES_LITERAL("{\"a\":"), 80, VALUE_TEXT, "{\"a\":\n");
    expect_shown(BYTES_LITERAL("\x00\x01\xff ABCDEF"), 39, VALUE_BINARY,
                 "0000  00 01 ff 20 41 42 43 44  ... ABCD\n0008  45 46                    EF\n");
    expect_shown(BYTES_LITERAL("k8s\0\xff"), 23, VALUE_BINARY,
                 "(a damaged Kubernetes object)\n0000  6b 38 73 00  k8s.\n0004  ff           .\n");
}

static void expect_yaml(const char *json, const char *yaml)
{
    struct buf out = {0};
    json_t *tree = tree_from_json(bytes_from_string(json), &(struct tree_budget){0});
    tree_write_yaml(&out, tree);
    assert_string_equal(buf_string(&out), yaml);
    json_decref(tree);
    buf_deinit(&out);
}

static void yaml_has_the_quotes_and_the_order_of_kubectl(void **state)
{
    static const char *const quoted[] = {"",
                                         "~",
                                         "y",
                                         "Off",
                                         "1",
                                         "-0x1f",
                                         "1_000",
                                         "1e3",
                                         ".5",
                                         "-.inf",
                                         "12:30",
                                         "2001-1-2",
                                         "2001-01-02T03:04:05.5+01:00"};
    static const char *const bare[] = {"yes no", "1.2.3", "100m", "12:60", "2001-02-30",
                                       "1e999",  "0x",    "_1",   "<<"};
    struct buf json = {0}, yaml = {0};
    (void)state;
    for (size_t i = 0; i < sizeof(quoted) / sizeof(quoted[0]); i++) {
        buf_printf(&json, "%s\"%s\"", i == 0 ? "[" : ",", quoted[i]);
        buf_printf(&yaml, "- \"%s\"\n", quoted[i]);
    }
    for (size_t i = 0; i < sizeof(bare) / sizeof(bare[0]); i++) {
        buf_printf(&json, ",\"%s\"", bare[i]);
        buf_printf(&yaml, "- %s\n", bare[i]);
    }
    buf_append_byte(&json, ']');
    expect_yaml(buf_string(&json), buf_string(&yaml));
    expect_yaml("{\"a10\":\"*\",\"a9\":\"a\\n\\n\",\"B\":[],\"aa\":\"x\\n\\n\"}",
                "B: []\na9: |+\n  a\n\na10: '*'\naa: |+\n  x\n\n");
    buf_deinit(&json);
    buf_deinit(&yaml);
}

static void an_integer_beyond_64_bits_leaves_the_others_exact(void **state)
{
    (void)state;
    expect_yaml("[18446744073709552000,9007199254740993,-9223372036854775808,-9223372036854775809000,1.5]",
                "- 1.8446744073709552e+19\n- 9007199254740993\n- -9223372036854775808\n"
                "- -9.223372036854776e+21\n- 1.5\n");
}

#define CBOR(literal) BYTES_LITERAL("\xd9\xd9\xf7" literal)

static void cbor_is_read_whole_or_not_at_all(void **state)
{
    (void)state;
    expect_shown(CBOR("\x9f\x38\x63\xf9\x3e\x00\xfa\x47\xc3\x50\x00\xf5\xf6\x7f\x61x\x61z\xff\xd6\x41z\xff"),
                 80, VALUE_CBOR, "- -100\n- 1.5\n- 100000\n- true\n- null\n- xz\n- eg==\n");
    expect_shown(CBOR("\x83\xf9\x7e\x00\xf9\x7c\x00\xf9\xfc\x00"), 80, VALUE_CBOR,
                 "- NaN\n- Infinity\n- -Infinity\n");
    expect_shown(CBOR("\xa1\x01\x80"), 80, VALUE_CBOR, "\"1\": []\n");
    expect_shown(CBOR("\x9b\xff\xff\xff\xff\xff\xff\xff\xff\x01"), 80, VALUE_BINARY, NULL);
    expect_shown(CBOR("\x01\x01"), 80, VALUE_BINARY, NULL);
}

/* `text` is a part of the YAML. */
static void expect_object(const char *api_version, const char *kind, struct bytes message, const char *text)
{
    struct buf stored = {0}, out = {0};
    buf_append_bytes(&stored, BYTES_LITERAL("k8s\0"));
    size_t mark = wire_message_begin(&stored, 1);
    wire_bytes_field(&stored, 1, bytes_from_string(api_version));
    wire_bytes_field(&stored, 2, bytes_from_string(kind));
    wire_message_end(&stored, mark);
    wire_bytes_field(&stored, 2, message);
    struct value *value = value_decode(BYTES_EMPTY, buf_bytes(&stored), 0, &usual);
    value_write(value, 80, &out);
    if (strstr(buf_string(&out), text) == NULL) fail_msg("%s", buf_string(&out));
    value_free(value);
    buf_deinit(&stored);
    buf_deinit(&out);
}

static void the_rare_encodings_of_kubernetes_are_read(void **state)
{
    (void)state;
    expect_object("v1", "Pod", BYTES_LITERAL("\22\7\162\5\42\3\1\350\7"),
                  "supplementalGroups:\n    - 1\n    - 1000\n");
    expect_object("v1", "Pod", BYTES_LITERAL("\22\6\162\4\42\2\1\350"), "\"4\": Aeg=");
    expect_object("v1", "Pod", BYTES_LITERAL("{\"spec\":{\"nodeName\":\"n1\"}}"), "nodeName: n1\n");
    expect_object("certificates.k8s.io/v1", "CertificateSigningRequest",
                  BYTES_LITERAL("\22\12\62\10\n\1k\22\3\n\1v"), "extra:\n    k:\n    - v\n");
    expect_object("certificates.k8s.io/v1", "CertificateSigningRequest",
                  BYTES_LITERAL("\22\7\62\5\n\1k\22\0"), "extra:\n    k: null\n");
    expect_object("apiextensions.k8s.io/v1beta1", "CustomResourceDefinition",
                  BYTES_LITERAL("\22\15\52\13\n\11\111\0\0\0\0\0\0\370\77"), "maximum: 1.5\n");
}

static void what_is_too_deep_or_too_large_is_not_decoded(void **state)
{
    static const uint8_t fillers[] = {0x81 /* a list of one */, 0x01};
    (void)state;
    for (size_t i = 0; i < sizeof(fillers); i++) {
        struct buf stored = {0}, out = {0};
        buf_append_bytes(&stored, CBOR("\x9f"));
        memset(buf_reserve(&stored, TREE_NODES_MAX), fillers[i], TREE_NODES_MAX);
        stored.size += TREE_NODES_MAX;
        buf_append_string(&stored, "\x01\xff");
        struct value *value = value_decode(BYTES_EMPTY, buf_bytes(&stored), 0, &usual);
        value_write(value, 80, &out);
        assert_true(bytes_starts_with(buf_bytes(&out), BYTES_LITERAL("(too large or too deep to decode)\n")));
        value_free(value);
        buf_deinit(&stored);
        buf_deinit(&out);
    }
}

static void expect_changes(const char *before, const char *after, const char *expected)
{
    const char *specs[] = {before, after};
    struct buf stored[2] = {{0}, {0}}, out = {0};
    struct value *values[2];
    for (size_t i = 0; i < 2; i++) {
        buf_printf(&stored[i],
                   "{\"apiVersion\":\"a/v1\",\"kind\":\"A\",\"metadata\":{\"generation\":%zu},\"s\":%s}", i,
                   specs[i]);
        values[i] = value_decode(BYTES_EMPTY, buf_bytes(&stored[i]), 0, &usual);
    }
    value_write_summary(values[0], values[1], "->", &out);
    assert_string_equal(buf_string(&out), expected);
    for (size_t i = 0; i < 2; i++) {
        value_free(values[i]);
        buf_deinit(&stored[i]);
    }
    buf_deinit(&out);
}

static void changes_name_their_fields(void **state)
{
    (void)state;
    expect_changes("1", "1", "metadata.generation 0 -> 1");
    expect_changes("1", "\"1\"", "s 1 -> \"1\"");
    expect_changes("{\"a b\":\"x\"}", "{\"c\":{\"d\":null}}", "- s.\"a b\" x; + s.c {\"d\":null}");
    expect_changes("[1,2,3]", "[1,9,2,3]", "+ s[1] 9");
    expect_changes("[{\"name\":\"a\",\"v\":1}]", "[{\"name\":\"b\"},{\"name\":\"a\",\"v\":2}]",
                   "s[a].v 1 -> 2; + s[b] {\"name\":\"b\"}");
    expect_changes("[{\"name\":\"a\"},{\"name\":\"b\"}]", "[{\"name\":\"b\"},{\"name\":\"a\"}]",
                   "s[0].name a -> b; s[1].name b -> a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_shown_by_their_form),
        cmocka_unit_test(yaml_has_the_quotes_and_the_order_of_kubectl),
        cmocka_unit_test(an_integer_beyond_64_bits_leaves_the_others_exact),
        cmocka_unit_test(cbor_is_read_whole_or_not_at_all),
        cmocka_unit_test(the_rare_encodings_of_kubernetes_are_read),
        cmocka_unit_test(what_is_too_deep_or_too_large_is_not_decoded),
        cmocka_unit_test(changes_name_their_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
