#include "api/json.h"
#include "api/message.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "rpc.pb-c.h"

static struct arena *arena;

static int set_up(void **state)
{
    (void)state;
    arena = arena_new();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    arena_free(arena);
    return 0;
}

static void expect_json(const ProtobufCMessage *message, enum json_dialect dialect, const char *text)
{
    struct buf out = {0};
    json_write(&out, message, dialect);
    assert_string_equal(buf_string(&out), text);
    buf_deinit(&out);
}

static const void *parse(const ProtobufCMessageDescriptor *descriptor, const char *text)
{
    struct error *error = NULL;
    const void *message = json_parse(descriptor, bytes_from_string(text), JSON_GATEWAY, arena, NULL, &error);
    if (message == NULL) fail_msg("%s: %s", text, error->text);
    return message;
}

static void refuse(const ProtobufCMessageDescriptor *descriptor, const char *text, const char *reason)
{
    struct error *error = NULL;
    assert_null(json_parse(descriptor, bytes_from_string(text), JSON_GATEWAY, arena, NULL, &error));
    assert_non_null(error);
    if (strstr(error->text, reason) == NULL) fail_msg("%s: %s", text, error->text);
    error_free(error);
}

static void a_range_response_in_both_dialects(void **state)
{
    (void)state;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    header.cluster_id = 14841639068965178418u;
    header.revision = 2;
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    kv.key = message_binary(BYTES_LITERAL("a"));
    kv.lease = -1;
    Mvccpb__KeyValue *kvs[] = {&kv};
    Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    response.header = &header;
    response.kvs = kvs;
    response.n_kvs = 1;
    response.count = 1;
    expect_json(&response.base, JSON_GATEWAY,
                "{\"header\":{\"cluster_id\":\"14841639068965178418\",\"revision\":\"2\"},"
                "\"kvs\":[{\"key\":\"YQ==\",\"lease\":\"-1\"}],\"count\":\"1\"}");
    expect_json(&response.base, JSON_GO,
                "{\"header\":{\"cluster_id\":14841639068965178418,\"revision\":2},"
                "\"kvs\":[{\"key\":\"YQ==\",\"lease\":-1}],\"count\":1}");
}

static void a_oneof_is_plain_for_the_gateway_and_wrapped_for_go(void **state)
{
    (void)state;
    Etcdserverpb__PutResponse put = ETCDSERVERPB__PUT_RESPONSE__INIT;
    Etcdserverpb__ResponseOp operation = ETCDSERVERPB__RESPONSE_OP__INIT,
                             empty = ETCDSERVERPB__RESPONSE_OP__INIT;
    operation.response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
    operation.response_put = &put;
    Etcdserverpb__ResponseOp *operations[] = {&operation, &empty};
    Etcdserverpb__TxnResponse response = ETCDSERVERPB__TXN_RESPONSE__INIT;
    response.succeeded = 1;
    response.responses = operations;
    response.n_responses = 2;
    expect_json(&response.base, JSON_GATEWAY,
                "{\"succeeded\":true,\"responses\":[{\"response_put\":{}},{}]}");
    expect_json(
        &response.base, JSON_GO,
        "{\"succeeded\":true,\"responses\":[{\"Response\":{\"response_put\":{}}},{\"Response\":null}]}");
}

static void enums_go_by_name_or_number(void **state)
{
    (void)state;
    Etcdserverpb__AlarmMember alarm = ETCDSERVERPB__ALARM_MEMBER__INIT;
    alarm.memberid = 7;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    expect_json(&alarm.base, JSON_GATEWAY, "{\"memberID\":\"7\",\"alarm\":\"NOSPACE\"}");
    expect_json(&alarm.base, JSON_GO, "{\"memberID\":7,\"alarm\":1}");
}

static void strings_are_escaped_for_go_as_html(void **state)
{
    (void)state;
    char name[] = "<a&\"b>";
    Etcdserverpb__Member member = ETCDSERVERPB__MEMBER__INIT;
    member.name = name;
    expect_json(&member.base, JSON_GO, "{\"name\":\"\\u003ca\\u0026\\\"b\\u003e\"}");
    expect_json(&member.base, JSON_GATEWAY, "{\"name\":\"<a&\\\"b>\"}");
}

static void fields_are_read_in_both_spellings(void **state)
{
    (void)state;
    const Etcdserverpb__RangeRequest *request = (const Etcdserverpb__RangeRequest *)
        parse(&etcdserverpb__range_request__descriptor,
              "{\"key\":\"YQ==\",\"rangeEnd\":\"Yg\",\"limit\":\"5\",\"min_mod_revision\":1e1,\"sort_order\":"
              "\"DESCEND\","
              "\"sortTarget\":3,\"serializable\":true,\"nothing\":[1,{}],\"revision\":null}");
    assert_true(bytes_equal(message_bytes(request->key), BYTES_LITERAL("a")));
    assert_true(bytes_equal(message_bytes(request->range_end), BYTES_LITERAL("b")));
    assert_int_equal(request->limit, 5);
    assert_int_equal(request->min_mod_revision, 10);
    assert_int_equal(request->sort_order, ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND);
    assert_int_equal(request->sort_target, ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD);
    assert_true(request->serializable);
}

static void a_txn_is_read_whole(void **state)
{
    (void)state;
    const Etcdserverpb__TxnRequest *request = (const Etcdserverpb__TxnRequest *)parse(
        &etcdserverpb__txn_request__descriptor,
        "{\"compare\":[{\"result\":\"EQUAL\",\"target\":\"VERSION\",\"key\":\"YQ==\",\"version\":\"0\"}],"
        "\"success\":[{\"requestPut\":{\"key\":\"YQ==\",\"value\":\"Yg==\"}},{}]}");
    assert_int_equal(request->n_compare, 1);
    assert_int_equal(request->compare[0]->target_union_case, ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION);
    assert_int_equal(request->n_success, 2);
    assert_int_equal(request->success[0]->request_case, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT);
    assert_int_equal(request->success[1]->request_case, ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET);
    expect_json(&request->base, JSON_GATEWAY,
                "{\"compare\":[{\"key\":\"YQ==\",\"version\":\"0\"}],"
                "\"success\":[{\"request_put\":{\"key\":\"YQ==\",\"value\":\"Yg==\"}},{}]}");
}

static void sixty_four_bit_numbers_keep_every_bit(void **state)
{
    (void)state;
    static const char *const texts[] = {"{\"ID\":18446744073709551615}", "{\"ID\":\"18446744073709551615\"}",
                                        " {\"ID\" : 18446744073709551615 }"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        const Etcdserverpb__MemberRemoveRequest *request =
            (const Etcdserverpb__MemberRemoveRequest *)parse(&etcdserverpb__member_remove_request__descriptor,
                                                             texts[i]);
        assert_true(request->id == UINT64_MAX);
    }
    const Etcdserverpb__LeaseRevokeRequest *revoke =
        (const Etcdserverpb__LeaseRevokeRequest *)parse(&etcdserverpb__lease_revoke_request__descriptor,
                                                        "{\"ID\":-9223372036854775808}");
    assert_true(revoke->id == INT64_MIN);
    /* Digits inside a string are not changed. */
    const Etcdserverpb__AuthUserAddRequest *user =
        (const Etcdserverpb__AuthUserAddRequest *)parse(&etcdserverpb__auth_user_add_request__descriptor,
                                                        "{\"name\":\"a\\\"12345678901234567890\"}");
    assert_string_equal(user->name, "a\"12345678901234567890");
}

static void an_unknown_enum_name_leaves_the_field_unset(void **state)
{
    (void)state;
    const Etcdserverpb__RangeRequest *request =
        (const Etcdserverpb__RangeRequest *)parse(&etcdserverpb__range_request__descriptor,
                                                  "{\"sort_order\":\"SIDEWAYS\"}");
    assert_int_equal(request->sort_order, 0);
    const Etcdserverpb__WatchCreateRequest *create =
        (const Etcdserverpb__WatchCreateRequest *)parse(&etcdserverpb__watch_create_request__descriptor,
                                                        "{\"filters\":[\"NODELETE\",\"NOTHING\",0]}");
    assert_int_equal(create->n_filters, 2);
    assert_int_equal(create->filters[0], 1);
}

static void empty_input_is_an_empty_message(void **state)
{
    (void)state;
    expect_json((const ProtobufCMessage *)parse(&etcdserverpb__range_request__descriptor, ""), JSON_GATEWAY,
                "{}");
    expect_json((const ProtobufCMessage *)parse(&etcdserverpb__range_request__descriptor, " \n"),
                JSON_GATEWAY, "{}");
}

static void bad_input_is_refused_with_its_reason(void **state)
{
    (void)state;
    const ProtobufCMessageDescriptor *range = &etcdserverpb__range_request__descriptor;
    refuse(range, "{\"key\":\"YQ==\",\"key\":\"Yg==\"}", "duplicate field \"key\"");
    refuse(range, "{\"range_end\":\"YQ==\",\"rangeEnd\":\"Yg==\"}", "duplicate field \"rangeEnd\"");
    refuse(range, "{\"limit\":\"abc\"}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":1.5}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":9223372036854775808}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":\" 1\"}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":\"1 \"}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":\"01\"}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":1e19}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":1e-1}", "invalid value for int64 field limit");
    refuse(range, "{\"limit\":{\"a\":1}}", "invalid value for int64 field limit: {");
    refuse(range, "{\"serializable\":1}", "invalid value for bool field serializable");
    refuse(&etcdserverpb__member_remove_request__descriptor, "{\"ID\":-1}",
           "invalid value for uint64 field ID");
    refuse(&etcdserverpb__auth_user_add_request__descriptor, "{\"name\":\"root\\u0000x\"}",
           "invalid value for string field name");
}

/* The expected texts are what etcd 3.5's gateway answered. */
static void errors_are_worded_as_gos(void **state)
{
    (void)state;
    static const struct {
        const ProtobufCMessageDescriptor *descriptor;
        const char *text, *reason;
    } cases[] = {
        {&etcdserverpb__put_request__descriptor, "{\"key\":\"Zm9v\",\"value\":\"YmFy\"", "unexpected EOF"},
        {&etcdserverpb__put_request__descriptor, "{\"key\":\"Zm9v\",\"key\":\"YmFy\"}",
         "proto: (line 1:15): duplicate field \"key\""},
        {&etcdserverpb__put_request__descriptor, "[1]", "proto: syntax error (line 1:1): unexpected token ["},
        {&etcdserverpb__put_request__descriptor, " null",
         "proto: syntax error (line 1:1): unexpected token null"},
        {&etcdserverpb__put_request__descriptor, "{\"key\":5}",
         "proto: (line 1:8): invalid value for bytes field key: 5"},
        {&etcdserverpb__put_request__descriptor, "{\"key\":\"!!\"}",
         "proto: (line 1:8): invalid value for bytes field key: \"!!\""},
        {&etcdserverpb__put_request__descriptor, "{\"lease\":\"x\"}",
         "proto: (line 1:10): invalid value for int64 field lease: \"x\""},
        {&etcdserverpb__put_request__descriptor, "{\"key\":\"Zm9v\",\"prev_kv\":\"true\"}",
         "proto: (line 1:25): invalid value for bool field prevKv: \"true\""},
        {&etcdserverpb__txn_request__descriptor,
         "{\"success\":[{\"request_put\":{\"key\":\"Zm9v\"},\"request_range\":{\"key\":\"Zm9v\"}}]}",
         "proto: (line 1:43): error parsing \"request_range\", oneof etcdserverpb.RequestOp.request is "
         "already "
         "set"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct error *error = NULL;
        assert_null(json_parse(cases[i].descriptor, bytes_from_string(cases[i].text), JSON_GATEWAY, arena,
                               NULL, &error));
        assert_string_equal(error->text, cases[i].reason);
        error_free(error);
    }
}

/* Recorded from etcd 3.5's gateway, without blanks, because protojson varies them. */
static void recorded_answers_are_written_as_they_were(void **state)
{
    (void)state;
    static const struct {
        const ProtobufCMessageDescriptor *descriptor;
        const char *text;
    } cases[] = {
        {&etcdserverpb__range_response__descriptor,
         "{\"header\":{\"cluster_id\":\"3586811377195397337\",\"member_id\":\"7616583982444832909\","
         "\"revision\":"
         "\"2\",\"raft_term\":\"2\"},\"kvs\":[{\"key\":\"Zm9v\",\"create_revision\":\"2\",\"mod_revision\":"
         "\"2\","
         "\"version\":\"1\",\"value\":\"YmFy\"}],\"count\":\"1\"}"},
        {&etcdserverpb__watch_response__descriptor, "{\"header\":{\"cluster_id\":\"3586811377195397337\","
                                                    "\"member_id\":\"7616583982444832909\",\"raft_term\":"
                                                    "\"2\"},\"canceled\":true,\"compact_revision\":\"-1\"}"},
        {&etcdserverpb__watch_response__descriptor,
         "{\"header\":{\"revision\":\"4\",\"raft_term\":\"2\"},\"events\":[{\"kv\":{\"key\":\"Zm9v\","
         "\"create_revision\":\"2\",\"mod_revision\":\"2\",\"version\":\"1\",\"value\":\"YmFy\"}},{\"type\":"
         "\"DELETE\",\"kv\":{\"key\":\"Zm9v\",\"mod_revision\":\"3\"}}]}"},
        {&etcdserverpb__hash_kvresponse__descriptor, "{\"header\":{\"revision\":\"4\",\"raft_term\":\"2\"},"
                                                     "\"hash\":3393245651,\"compact_revision\":\"-1\"}"},
        {&etcdserverpb__alarm_response__descriptor,
         "{\"header\":{\"revision\":\"4\",\"raft_term\":\"2\"},\"alarms\":[{\"memberID\":\"7\",\"alarm\":"
         "\"NOSPACE\"}]}"},
        {&etcdserverpb__status_response__descriptor,
         "{\"version\":\"3.5.16\",\"dbSize\":\"20480\",\"leader\":\"7616583982444832909\",\"raftIndex\":"
         "\"9\","
         "\"raftTerm\":\"2\",\"raftAppliedIndex\":\"9\",\"errors\":[\"memberID:7 alarm:NOSPACE \"],"
         "\"dbSizeInUse\":\"12288\"}"},
        {&etcdserverpb__lease_time_to_live_response__descriptor, "{\"ID\":\"1\",\"TTL\":\"-1\"}"},
        {&etcdserverpb__member_list_response__descriptor,
         "{\"members\":[{\"ID\":\"7616583982444832909\",\"name\":\"default\",\"peerURLs\":[\"http://"
         "127.0.0.1:21380\"],\"clientURLs\":[\"http://127.0.0.1:21379\"]}]}"},
        {&etcdserverpb__txn_response__descriptor,
         "{\"succeeded\":true,\"responses\":[{\"response_put\":{\"header\":{\"revision\":\"8\"}}}]}"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        expect_json(parse(cases[i].descriptor, cases[i].text), JSON_GATEWAY, cases[i].text);
}

static void nesting_is_bounded(void **state)
{
    (void)state;
    struct buf text = {0};
    for (int i = 0; i < 200; i++) buf_append_string(&text, "{\"success\":[{\"request_txn\":");
    buf_append_string(&text, "{}");
    for (int i = 0; i < 200; i++) buf_append_string(&text, "}]}");
    refuse(&etcdserverpb__txn_request__descriptor, buf_string(&text), "exceeded max recursion depth");
    buf_clear(&text);
    for (int i = 0; i <= JSON_DEPTH_MAX; i++) buf_append_string(&text, "[");
    refuse(&etcdserverpb__txn_request__descriptor, buf_string(&text), "exceeded max depth");
    buf_deinit(&text);
}

static void a_request_may_not_have_any_number_of_fields(void **state)
{
    (void)state;
    struct buf text = {0};
    buf_append_string(&text, "{\"success\":[{}");
    for (int i = 0; i < MESSAGE_REQUEST_FIELDS_MAX; i++) buf_append_string(&text, ",{}");
    buf_append_string(&text, "]}");
    refuse(&etcdserverpb__txn_request__descriptor, buf_string(&text), "more than 131072 fields");
    buf_deinit(&text);
}

static void strings_are_decoded_and_checked(void **state)
{
    (void)state;
    const ProtobufCMessageDescriptor *add = &etcdserverpb__auth_user_add_request__descriptor;
    const Etcdserverpb__AuthUserAddRequest *user = (const Etcdserverpb__AuthUserAddRequest *)
        parse(add, "{\"na\\u006de\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e9\\u20ac\\ud83d\\ude00\xc3\xa9\"}");
    assert_string_equal(user->name, "\"\\/\b\f\n\r\t\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\xc3\xa9");
    refuse(add, "{\"name\":\"\\ud83d\"}", "proto: unexpected EOF");
    refuse(add, "{\"name\":\"\\ud83d\",\"x\":1}",
           "proto: syntax error (line 1:9): invalid escape code \"\\\",\\\"x\\\":\" in string");
    refuse(add, "{\"name\":\"\\ude00\\ud83d\"}", "invalid escape code \"\\\\ud83d\" in string");
    refuse(add, "{\n\"name\":\"\xff\"}", "proto: syntax error (line 2:8): invalid UTF-8 in string");
}

static void numbers_may_have_points_and_exponents(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t value;
    } cases[] = {
        {"0", 0},     {"-0", 0},        {"1e2", 100},   {"1.5e1", 15},    {"120e-1", 12}, {"1.0", 1},
        {"0e999", 0}, {"-1E+3", -1000}, {"\"7e0\"", 7}, {"0.00001e5", 1}, {"\"-5\"", -5},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[64];
        snprintf(text, sizeof(text), "{\"limit\":%s}", cases[i].text);
        const Etcdserverpb__RangeRequest *request =
            (const Etcdserverpb__RangeRequest *)parse(&etcdserverpb__range_request__descriptor, text);
        assert_int_equal(request->limit, cases[i].value);
    }
}

static void expect_scan_error(const char *text, const char *reason)
{
    struct json_scanner scanner = {0};
    size_t used = 0;
    enum json_scan result = json_scan(&scanner, bytes_from_string(text), &used);
    if (result == JSON_SCAN_MORE) result = json_scan_end(&scanner);
    if (result != JSON_SCAN_ERROR) fail_msg("%s is accepted", text);
    assert_string_equal(scanner.reason, reason);
}

static void what_is_no_json_is_told_in_gos_words(void **state)
{
    (void)state;
    expect_scan_error("x", "invalid character 'x' looking for beginning of value");
    expect_scan_error("{x", "invalid character 'x' looking for beginning of object key string");
    expect_scan_error("{,", "invalid character ',' looking for beginning of object key string");
    expect_scan_error("{\"a\":1,}", "invalid character '}' looking for beginning of object key string");
    expect_scan_error("{\"a\"}", "invalid character '}' after object key");
    expect_scan_error("{\"a\":1 2", "invalid character '2' after object key:value pair");
    expect_scan_error("[1 \"", "invalid character '\"' after array element");
    expect_scan_error("[1,]", "invalid character ']' looking for beginning of value");
    expect_scan_error("{'a'", "invalid character '\\'' looking for beginning of object key string");
    expect_scan_error("\"\n", "invalid character '\\n' in string literal");
    expect_scan_error("\"\\x", "invalid character 'x' in string escape code");
    expect_scan_error("\"\\u00g", "invalid character 'g' in \\u hexadecimal character escape");
    expect_scan_error("trug", "invalid character 'g' in literal true (expecting 'e')");
    expect_scan_error("-x", "invalid character 'x' in numeric literal");
    expect_scan_error("1.x", "invalid character 'x' after decimal point in numeric literal");
    expect_scan_error("1ex", "invalid character 'x' in exponent of numeric literal");
    expect_scan_error("\xe9", "invalid character '\xc3\xa9' looking for beginning of value");
    expect_scan_error("{", "unexpected EOF");
    expect_scan_error("nul", "unexpected EOF");
    expect_scan_error("1.", "unexpected EOF");
}

static void any_text_is_cut_into_tokens(void **state)
{
    (void)state;
    struct bytes rest = BYTES_LITERAL(" {\"a\\\\\" :[-1e3,nul ],\"\\\"}\":\"\"}\"open\\\"");
    struct buf cut = {0};
    for (struct bytes token; (token = json_token(&rest)).size > 0;)
        buf_printf(&cut, "%.*s|", (int)token.size, (const char *)token.data);
    assert_string_equal(buf_string(&cut), "{|\"a\\\\\"|:|[|-1e3|,|nul|]|,|\"\\\"}\"|:|\"\"|}|\"open\\\"|");
    buf_deinit(&cut);
}

static void a_stream_of_values_is_cut_one_by_one(void **state)
{
    (void)state;
    struct bytes text = BYTES_LITERAL(" {\"a\":\"}\\\"\"} {\"b\":[1,{}]}12 true\"x\"-3e5");
    static const size_t sizes[] = {12, 13, 2, 5, 3, 4};
    struct json_scanner scanner = {0};
    for (size_t i = 0; i < 6; i++) {
        size_t used = 0;
        enum json_scan result = json_scan(&scanner, text, &used);
        if (i == 5) {
            assert_int_equal(result, JSON_SCAN_MORE);
            result = json_scan_end(&scanner);
        }
        assert_int_equal(result, JSON_SCAN_VALUE);
        assert_int_equal(used, sizes[i]);
        text = bytes_of(text.data + used, text.size - used);
    }
    assert_int_equal(json_scan_end(&scanner), JSON_SCAN_MORE);
    size_t used = 0;
    assert_non_null(json_parse(&etcdserverpb__watch_request__descriptor,
                               BYTES_LITERAL("{\"create_request\":{\"key\":\"YQ==\"}} garbage"), JSON_GATEWAY,
                               arena, &used, NULL));
    assert_int_equal(used, 33);
}

static void readable_requests_have_text_for_bytes(void **state)
{
    (void)state;
    const char *text = "{\"key\":\"/a\",\"range_end_base64\":\"/w==\"}", *base64 = "{\"key_base64\":\"/a\"}";
    const ProtobufCMessage *message = json_parse(&etcdserverpb__range_request__descriptor,
                                                 bytes_from_string(text), JSON_READABLE, arena, NULL, NULL);
    assert_non_null(message);
    expect_json(message, JSON_READABLE, text);
    const Etcdserverpb__RangeRequest *range = parse(&etcdserverpb__range_request__descriptor, base64);
    assert_int_equal(range->key.len, 0); /* the unknown field is ignored */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_range_response_in_both_dialects),
        TEST(a_oneof_is_plain_for_the_gateway_and_wrapped_for_go),
        TEST(enums_go_by_name_or_number),
        TEST(strings_are_escaped_for_go_as_html),
        TEST(fields_are_read_in_both_spellings),
        TEST(a_txn_is_read_whole),
        TEST(sixty_four_bit_numbers_keep_every_bit),
        TEST(an_unknown_enum_name_leaves_the_field_unset),
        TEST(empty_input_is_an_empty_message),
        TEST(bad_input_is_refused_with_its_reason),
        TEST(errors_are_worded_as_gos),
        TEST(recorded_answers_are_written_as_they_were),
        TEST(nesting_is_bounded),
        TEST(a_request_may_not_have_any_number_of_fields),
        TEST(strings_are_decoded_and_checked),
        TEST(numbers_may_have_points_and_exponents),
        TEST(what_is_no_json_is_told_in_gos_words),
        TEST(any_text_is_cut_into_tokens),
        TEST(a_stream_of_values_is_cut_one_by_one),
        TEST(readable_requests_have_text_for_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
