/* Arbitrary bytes as the request or response of any RPC, in protobuf and in the gateway's JSON. Nothing may
 * crash, and an accepted message must have the same meaning after it is written and read again, and one canonical
 * encoding. The first byte selects the message and the format. */
#include "api/canonical.h"
#include "api/json.h"
#include "api/message.h"
#include "client/method.h"
#include "tests/fuzz/fuzz.h"

#include <limits.h>

#include "raft_internal.pb-c.h"
#include "rpc.pb-c.h"

/* Requests, responses, and the messages inside raft entries. */
static const ProtobufCMessageDescriptor *descriptor_of(unsigned choice)
{
    choice %= 2 * CLIENT_RPC_COUNT + 1;
    if (choice < CLIENT_RPC_COUNT) return client_method((enum client_rpc)choice)->request;
    if (choice < 2 * CLIENT_RPC_COUNT)
        return client_method((enum client_rpc)(choice - CLIENT_RPC_COUNT))->response;
    return &etcdserverpb__internal_raft_request__descriptor;
}

/* The bytes are odd exactly if they differ from their canonical encoding, which is what protobuf-c writes. */
static void check_canonical(const ProtobufCMessage *message, struct bytes input)
{
    const struct canonical_limits limits = {.depth = UINT_MAX, .fields = UINT64_MAX};
    struct canonical_verdict verdict;
    struct buf canonical = {0}, packed = {0};
    fuzz_must(canonical_check(message->descriptor, input, &limits, &verdict));
    canonical_write(&canonical, message->descriptor, input, NULL);
    FUZZ_CHECK(verdict.is_noncanonical != bytes_equal(input, buf_bytes(&canonical)));
    fuzz_must(canonical_check(message->descriptor, buf_bytes(&canonical), &limits, &verdict));
    FUZZ_CHECK(!verdict.is_noncanonical);
    message_pack(&packed, message);
    FUZZ_CHECK(verdict.has_zero_byte != bytes_equal(buf_bytes(&packed), buf_bytes(&canonical)));
    buf_deinit(&canonical);
    buf_deinit(&packed);
}

/* The text must be exactly one JSON value, whether it is scanned at once or byte by byte. */
static void check_is_value(struct bytes text)
{
    struct json_scanner whole = {0}, bytewise = {0};
    size_t used = 0;
    FUZZ_CHECK(json_scan(&whole, text, &used) == JSON_SCAN_VALUE && used == text.size);
    for (size_t i = 0; i < text.size; i++) {
        enum json_scan wanted = i + 1 == text.size ? JSON_SCAN_VALUE : JSON_SCAN_MORE;
        FUZZ_CHECK(json_scan(&bytewise, bytes_of(text.data + i, 1), &used) == wanted && used == 1);
    }
}

/* Writes the message in every format and reads it back. */
static void check(const ProtobufCMessage *message, struct arena *arena)
{
    struct buf packed = {0}, again = {0}, json = {0}, go = {0};
    message_pack(&packed, message);
    const ProtobufCMessage *copy = message_unpack(message->descriptor, buf_bytes(&packed), arena, NULL);
    FUZZ_CHECK(copy != NULL);
    message_pack(&again, copy);
    FUZZ_CHECK(bytes_equal(buf_bytes(&packed), buf_bytes(&again)));
    json_write(&go, message, JSON_GO);
    check_is_value(buf_bytes(&go));
    json_write(&json, message, JSON_GATEWAY);
    check_is_value(buf_bytes(&json));
    /* JSON does not bring back strings that are not UTF-8 or have a zero byte. */
    if (strstr(buf_string(&json), "\\ufffd") == NULL && strstr(buf_string(&json), "\\u0000") == NULL) {
        copy = json_parse(message->descriptor, buf_bytes(&json), JSON_GATEWAY, arena, NULL, NULL);
        FUZZ_CHECK(copy != NULL);
        buf_clear(&again);
        message_pack(&again, copy);
        FUZZ_CHECK(bytes_equal(buf_bytes(&packed), buf_bytes(&again)));
    }
    buf_deinit(&packed);
    buf_deinit(&again);
    buf_deinit(&json);
    buf_deinit(&go);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct bytes input = bytes_of(data + 1, size - 1);
    const ProtobufCMessageDescriptor *descriptor = descriptor_of(data[0] & 0x7f);
    bool is_json = (data[0] & 0x80) != 0;
    struct arena *arena = arena_new();
    struct error *error = NULL;
    size_t used = 0;
    const ProtobufCMessage *message = is_json
                                          ? json_parse(descriptor, input, JSON_GATEWAY, arena, &used, &error)
                                          : message_borrow(descriptor, input, arena, &error);
    FUZZ_CHECK((message == NULL) == (error != NULL));
    FUZZ_CHECK(used <= input.size);
    if (message != NULL && !is_json) check_canonical(message, input);
    if (message != NULL) check(message, arena);
    error_free(error);
    arena_free(arena);
    return 0;
}

/* Each seed has both formats: a transaction with many kinds of operations, a user with a password, and a
 * watch. */
static void make_seed(size_t kind, struct buf *packed)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    kv.key = message_binary(BYTES_LITERAL("key"));
    kv.mod_revision = INT64_MAX;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = kv.key;
    put.lease = -1;
    Etcdserverpb__RequestOp operation = ETCDSERVERPB__REQUEST_OP__INIT,
                            nested = ETCDSERVERPB__REQUEST_OP__INIT;
    operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    operation.request_put = &put;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    compare.key = kv.key;
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT, txn = inner;
    nested.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    Etcdserverpb__RequestOp *operations[] = {&operation, &nested};
    txn.compare = compares;
    txn.n_compare = 1;
    txn.success = operations;
    txn.n_success = 2;
    Authpb__UserAddOptions user_options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest user = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    char name[] = "na\xc3\xafve \"<user>\"";
    user.name = name;
    user.options = &user_options;
    Etcdserverpb__WatchCreateRequest__FilterType filters[] = {
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE,
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT};
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.filters = filters;
    create.n_filters = 2;
    Etcdserverpb__WatchRequest watch = ETCDSERVERPB__WATCH_REQUEST__INIT;
    watch.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    watch.create_request = &create;
    const struct {
        enum client_rpc rpc;
        const ProtobufCMessage *message;
    } seeds[] = {{CLIENT_TXN, &txn.base}, {CLIENT_USER_ADD, &user.base}, {CLIENT_WATCH, &watch.base}};
    bool as_json = kind % 2 == 1;
    buf_append_byte(packed, (uint8_t)((unsigned)seeds[kind / 2].rpc | (as_json ? 0x80u : 0u)));
    if (as_json)
        json_write(packed, seeds[kind / 2].message, JSON_GATEWAY);
    else
        message_pack(packed, seeds[kind / 2].message);
}

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= 6) return false;
    make_seed(number, out);
    return true;
}
