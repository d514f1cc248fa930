/* Stores the request headers and checks them before a call starts, in grpc-go's order and with its texts. */
#include "base/array.h"
#include "base/text.h"
#include "grpc/grpc_internal.h"
#include "net/connection_slots.h"

#include <assert.h>

static const struct bytes grpc_type = BYTES_LITERAL("application/grpc");

static void metadata_add(struct grpc_call *call, struct bytes key, struct bytes value)
{
    ARRAY_RESERVE(call->metadata, call->metadata_capacity, call->metadata_count + 1);
    call->metadata[call->metadata_count++] = (struct grpc_metadata){.key = key, .value = value};
}

static struct bytes keep(struct grpc_call *call, struct bytes bytes)
{
    return arena_copy(grpc_call_arena(call), bytes);
}

static void keep_error(struct grpc_call *call, struct buf *text)
{
    if (call->header_error.size == 0) call->header_error = keep(call, buf_bytes(text));
}

/* ---- one function per known header ---- */

static void on_path(struct grpc_call *call, struct bytes value)
{
    call->method = server_find_method(call->server, value, &call->method_index);
    if (call->method == NULL || call->connection->router != NULL) call->path = keep(call, value);
}

static void on_method(struct grpc_call *call, struct bytes value)
{
    call->is_post = bytes_equal(value, BYTES_LITERAL("POST"));
    if (!call->is_post || call->connection->router != NULL) call->http_method = keep(call, value);
}

static void on_authority(struct grpc_call *call, struct bytes value)
{
    metadata_add(call, BYTES_LITERAL(":authority"), keep(call, value));
}

static void on_content_type(struct grpc_call *call, struct bytes value)
{
    call->content_type_seen = true;
    call->content_type_valid = bytes_starts_with(value, grpc_type) &&
                               (value.size == grpc_type.size || value.data[grpc_type.size] == '+' ||
                                value.data[grpc_type.size] == ';');
    /* The usual type needs no copy. */
    call->content_type = bytes_equal(value, grpc_type) ? grpc_type : keep(call, value);
    metadata_add(call, BYTES_LITERAL("content-type"), call->content_type);
}

static void on_agent(struct grpc_call *call, struct bytes value)
{
    call->agent = keep(call, value);
    metadata_add(call, BYTES_LITERAL("user-agent"), call->agent);
}

static void on_timeout(struct grpc_call *call, struct bytes value)
{
    struct buf reason = {0};
    int64_t timeout;
    if (grpc_timeout_parse(value, &timeout, &reason)) {
        call->deadline = timeout > INT64_MAX - call->started ? INT64_MAX : call->started + timeout;
    } else {
        struct buf text = {0};
        buf_append_string(&text, "malformed grpc-timeout: ");
        buf_append_bytes(&text, buf_bytes(&reason));
        keep_error(call, &text);
        buf_deinit(&text);
    }
    buf_deinit(&reason);
}

static void on_encoding(struct grpc_call *call, struct bytes value)
{
    if (value.size == 0 || bytes_equal(value, BYTES_LITERAL("identity"))) {
        call->encoding = ENCODING_IDENTITY;
    } else if (bytes_equal(value, BYTES_LITERAL("gzip"))) {
        call->encoding = ENCODING_GZIP;
    } else {
        call->encoding = ENCODING_UNKNOWN;
        call->encoding_name = keep(call, value);
    }
}

static void ignore(struct grpc_call *call, struct bytes value)
{
    (void)call;
    (void)value;
}

enum pseudo_header { REGULAR = 0, METHOD = 1, SCHEME = 2, PATH = 4, AUTHORITY = 8 };

struct known_header {
    struct bytes name;
    enum pseudo_header pseudo;
    void (*take)(struct grpc_call *call, struct bytes value); /* NULL: forbidden in HTTP/2 */
};

static const struct known_header known_headers[] = {
    {BYTES_LITERAL(":path"), PATH, on_path},
    {BYTES_LITERAL(":method"), METHOD, on_method},
    {BYTES_LITERAL(":scheme"), SCHEME, ignore},
    {BYTES_LITERAL(":authority"), AUTHORITY, on_authority},
    {BYTES_LITERAL("content-type"), REGULAR, on_content_type},
    {BYTES_LITERAL("te"), REGULAR, ignore},
    {BYTES_LITERAL("user-agent"), REGULAR, on_agent},
    {BYTES_LITERAL("grpc-timeout"), REGULAR, on_timeout},
    {BYTES_LITERAL("grpc-encoding"), REGULAR, on_encoding},
    {BYTES_LITERAL("grpc-accept-encoding"), REGULAR, ignore},
    {BYTES_LITERAL("grpc-message-type"), REGULAR, ignore},
    {BYTES_LITERAL("grpc-status"), REGULAR, ignore},
    {BYTES_LITERAL("grpc-message"), REGULAR, ignore},
    {BYTES_LITERAL("connection"), REGULAR, NULL},
    {BYTES_LITERAL("keep-alive"), REGULAR, NULL},
    {BYTES_LITERAL("proxy-connection"), REGULAR, NULL},
    {BYTES_LITERAL("transfer-encoding"), REGULAR, NULL},
    {BYTES_LITERAL("upgrade"), REGULAR, NULL},
};

/* Size and last byte tell nearly all names apart, without a call of memcmp. Unrolled, they are constants. */
static const struct known_header *find_header(struct bytes name)
{
#pragma GCC unroll 32
    for (size_t i = 0; i < sizeof(known_headers) / sizeof(known_headers[0]); i++) {
        struct bytes known = known_headers[i].name;
        if (known.size == name.size && known.data[known.size - 1] == name.data[known.size - 1] &&
            bytes_equal(known, name))
            return &known_headers[i];
    }
    return NULL;
}

/* Returns the position that Go's decoder reports for invalid base64. */
static size_t base64_fault(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool good = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '+' ||
                    c == '/';
        if (!good) return i;
    }
    return text.size;
}

static void binary_header(struct grpc_call *call, struct bytes key, struct bytes value)
{
    struct buf decoded = {0};
    if (text_parse_base64(value, &decoded)) {
        metadata_add(call, key, keep(call, buf_bytes(&decoded)));
    } else {
        struct buf text = {0};
        buf_append_string(&text, "malformed binary metadata ");
        text_go_quote(&text, value);
        buf_append_string(&text, " in header ");
        text_go_quote(&text, key);
        buf_printf(&text, ": illegal base64 data at input byte %zu", base64_fault(value));
        keep_error(call, &text);
        buf_deinit(&text);
    }
    buf_deinit(&decoded);
}

static bool other_header(struct grpc_call *call, struct bytes name, struct bytes value)
{
    if (nghttp2_check_header_name(name.data, name.size) == 0 || name.data[0] == ':') return false;
    struct bytes key = keep(call, name);
    if (name.size > 4 && memcmp(name.data + name.size - 4, "-bin", 4) == 0)
        binary_header(call, key, value);
    else
        metadata_add(call, key, keep(call, value));
    return true;
}

bool request_header(struct grpc_call *call, struct bytes name, struct bytes value)
{
    const struct known_header *known = find_header(name);
    if (nghttp2_check_header_value(value.data, value.size) == 0) return false;
    if (known == NULL || known->pseudo == REGULAR)
        call->regular_header_seen = true;
    else if (call->regular_header_seen || (call->pseudo_headers_seen & known->pseudo) != 0)
        return false;
    if (known == NULL) return other_header(call, name, value);
    if (known->take == NULL) return false;
    call->pseudo_headers_seen |= (uint8_t)known->pseudo;
    known->take(call, value);
    return true;
}

bool request_has_pseudo_headers(const struct grpc_call *call)
{
    return (call->pseudo_headers_seen & (METHOD | SCHEME | PATH)) == (METHOD | SCHEME | PATH);
}

static void refuse_quoted(struct grpc_call *call, int http_status, enum grpc_code code, const char *before,
                          struct bytes quoted, const char *after)
{
    struct buf text = {0};
    buf_append_string(&text, before);
    text_go_quote(&text, quoted);
    buf_append_string(&text, after);
    call_refuse(call, http_status, code, buf_bytes(&text));
    buf_deinit(&text);
}

/* Returns true if the request can become a call; otherwise it has been answered with an error. */
static bool request_acceptable(struct grpc_call *call)
{
    if (!call->content_type_valid) {
        refuse_quoted(call, 415, GRPC_INVALID_ARGUMENT, "invalid gRPC request content-type ",
                      call->content_type, "");
        return false;
    }
    if (call->header_error.size > 0) {
        call_refuse(call, 400, GRPC_INTERNAL, call->header_error);
        return false;
    }
    if (!call->is_post) {
        refuse_quoted(call, 405, GRPC_INTERNAL, "Received a HEADERS frame with :method ", call->http_method,
                      " which should be POST");
        return false;
    }
    if (call->method == NULL) {
        struct buf text = {0};
        server_unknown_method(call->server, call->path, &text);
        call_refuse(call, 200, GRPC_UNIMPLEMENTED, buf_bytes(&text));
        buf_deinit(&text);
        return false;
    }
    if (call->encoding == ENCODING_UNKNOWN) {
        refuse_quoted(call, 200, GRPC_UNIMPLEMENTED, "grpc: Decompressor is not installed for grpc-encoding ",
                      call->encoding_name, "");
        return false;
    }
    return true;
}

void request_headers_done(struct grpc_call *call)
{
    if (!call->content_type_valid && call->connection->router != NULL) {
        http2_exchange_begin(call);
    } else if (request_acceptable(call)) {
        connection_slot_note_request(call->connection->transport, grpc_call_agent(call),
                                     bytes_from_string(call->method->name));
        call_begin(call);
    }
}
