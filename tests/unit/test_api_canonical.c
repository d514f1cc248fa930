#include "api/canonical.h"
#include "api/message.h"
#include "api/method.h"
#include "base/rng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft_internal.pb-c.h"
#include "rpc.pb-c.h"

static struct bytes note_kept(void *is_kept, struct bytes bytes)
{
    *(bool *)is_kept = true;
    return bytes;
}

/* `sent` must decode to `canonical`, and be copied only if it differs from that. */
static void expect_canonical(const ProtobufCMessageDescriptor *descriptor, struct bytes sent,
                             struct bytes canonical)
{
    struct arena *arena = arena_new();
    struct buf packed = {0};
    struct bytes bytes = sent;
    const ProtobufCMessage *message = message_unpack_request(descriptor, &bytes, arena, NULL);
    assert_non_null(message);
    assert_true(bytes_equal(bytes, canonical));
    if (bytes_equal(sent, canonical)) assert_ptr_equal(bytes.data, sent.data);
    message_pack(&packed, message);
    assert_true(bytes_equal(buf_bytes(&packed), canonical));

    buf_clear(&packed);
    bool is_kept = false;
    bytes = sent;
    message_pack(&packed, message_borrow_request(descriptor, &bytes,
                                                 (struct message_lender){note_kept, &is_kept}, arena, NULL));
    assert_int_equal(is_kept, bytes_equal(sent, canonical));
    assert_true(bytes_equal(buf_bytes(&packed), canonical));
    buf_deinit(&packed);
    arena_free(arena);
}

#define MEANS(type, sent, canonical)                                                                         \
    expect_canonical(&etcdserverpb__##type##__descriptor, BYTES_LITERAL(sent), BYTES_LITERAL(canonical))

static void odd_encodings_mean_what_they_mean_to_etcd(void **state)
{
    (void)state;
    /* sent twice: a key, a permission, a member of a oneof, two members of a oneof */
    MEANS(put_request, "\x0a\x01j\x0a\x01k", "\x0a\x01k");
    MEANS(auth_role_grant_permission_request, "\x12\x05\x08\x01\x12\x01k\x12\x02\x08\x00",
          "\x12\x03\x12\x01k");
    MEANS(request_op, "\x12\x03\x0a\x01k\x12\x03\x12\x01v", "\x12\x03\x12\x01v");
    MEANS(compare, "\x3a\x01v\x20\x00", "\x20\x00");
    /* etcd would delete all keys from k on if it found this in the log */
    MEANS(delete_range_request, "\x0a\x01k\x12\x00", "\x0a\x01k");
    /* bits beyond the type: of a bool, an enum, a field number, a varint */
    MEANS(put_request, "\x20\x80\x80\x80\x80\x10", "\x20\x01");
    MEANS(alarm_request, "\x08\x81\x80\x80\x80\x10", "\x08\x01");
    MEANS(alarm_request, "\x08\xff\xff\xff\xff\x0f", "\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01");
    MEANS(put_request, "\x8a\x80\x80\x80\x80\x01\x01k", "\x0a\x01k");
    MEANS(put_request, "\x20\x80\x80\x80\x80\x80\x80\x80\x80\x80\x7e", "");
    /* a group with what looks like a key in it */
    MEANS(put_request, "\x0a\x01k\x7b\x0a\x01j\x7b\x7c\x7c", "\x0a\x01k");
    /* a packed number that reaches beyond its field */
    MEANS(watch_create_request, "\x2a\x01\x81\x00\x30\x01", "\x2a\x01\x01\x30\x01");
}

static void fields_of_entries_are_found_among_unknown_ones(void **state)
{
    (void)state;
    struct bytes entry = BYTES_LITERAL("\x0a\x01u\x7b\x0a\x01g\x7c\x80\x80\x80\x80\x20\x00\x12\x01r");
    assert_true(bytes_equal(canonical_field(entry, 1), BYTES_LITERAL("u")));
    assert_true(bytes_equal(canonical_field(entry, 2), BYTES_LITERAL("r")));
}

/* ---- random messages, each written in its canonical encoding and in one with liberties ---- */

struct writer {
    struct rng rng;
    unsigned one_in; /* the chance of each liberty */
};

struct encodings {
    struct buf canonical, odd;
};

static void encodings_deinit(struct encodings *encodings)
{
    buf_deinit(&encodings->canonical);
    buf_deinit(&encodings->odd);
}

static struct bytes tail_of(struct bytes bytes, size_t start)
{
    return start == 0 ? bytes : bytes_of(bytes.data + start, bytes.size - start);
}

static bool dares(struct writer *writer)
{
    return rng_below(&writer->rng, writer->one_in) == 0;
}

static void odd_varint(struct writer *writer, struct buf *out, uint64_t value)
{
    size_t size = wire_varint_size(value);
    if (dares(writer)) size += rng_below(&writer->rng, WIRE_VARINT_MAX - size + 1);
    for (size_t i = 1; i < size; i++, value >>= 7) buf_append_byte(out, (uint8_t)(value | 0x80));
    buf_append_byte(out, (uint8_t)(value | (size == WIRE_VARINT_MAX && dares(writer) ? 0x7e : 0)));
}

static void odd_tag(struct writer *writer, struct buf *out, uint64_t number, unsigned type)
{
    odd_varint(writer, out, (number | (uint64_t)dares(writer) << 32) << 3 | type);
}

static void odd_bytes(struct writer *writer, struct buf *out, uint32_t number, struct bytes value)
{
    odd_tag(writer, out, number, WIRE_LENGTH);
    odd_varint(writer, out, value.size);
    buf_append_bytes(out, value);
}

static void draw_number(struct writer *writer, const ProtobufCFieldDescriptor *field, struct encodings *out)
{
    static const int64_t values[] = {0, 0, 1, 2, 127, 128, -1, INT32_MAX, INT32_MIN};
    uint64_t value = (uint64_t)values[rng_below(&writer->rng, sizeof(values) / sizeof(values[0]))];
    uint64_t odd = value;
    if (field->type == PROTOBUF_C_TYPE_BOOL) value = value != 0;
    if (field->type == PROTOBUF_C_TYPE_UINT32) value = (uint32_t)value;
    if (field->type == PROTOBUF_C_TYPE_ENUM) odd ^= (uint64_t)1 << 40;
    wire_varint(&out->canonical, value);
    odd_varint(writer, &out->odd, dares(writer) ? odd : value);
}

static void draw_message(struct writer *writer, const ProtobufCMessageDescriptor *descriptor, unsigned depth,
                         struct encodings *out, size_t *cut);

/* Appends one occurrence of a field. */
static void draw_value(struct writer *writer, const ProtobufCFieldDescriptor *field, unsigned depth,
                       struct encodings *out)
{
    bool is_single =
        field->label != PROTOBUF_C_LABEL_REPEATED && !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF);
    bool omits_default = is_single && field->label == PROTOBUF_C_LABEL_NONE;
    struct encodings value = {0};
    size_t cut = 0;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        draw_message(writer, field->descriptor, depth + 1, &value, &cut);
        wire_bytes_field(&out->canonical, field->id, buf_bytes(&value.canonical));
        if (!is_single || !dares(writer)) cut = 0;
        if (cut > 0) odd_bytes(writer, &out->odd, field->id, bytes_of(value.odd.data, cut));
        odd_bytes(writer, &out->odd, field->id, tail_of(buf_bytes(&value.odd), cut));
    } else if (field->type == PROTOBUF_C_TYPE_BYTES || field->type == PROTOBUF_C_TYPE_STRING) {
        struct bytes text = bytes_of("k\xff\x08\x01", rng_below(&writer->rng, 5));
        bool is_omitted = omits_default && text.size == 0, has_decoy = is_single && dares(writer);
        if (!is_omitted) wire_bytes_field(&out->canonical, field->id, text);
        if (has_decoy) odd_bytes(writer, &out->odd, field->id, BYTES_LITERAL("decoy"));
        if (!is_omitted || has_decoy || dares(writer)) odd_bytes(writer, &out->odd, field->id, text);
    } else {
        draw_number(writer, field, &value);
        bool is_omitted = omits_default && value.canonical.data[0] == 0,
             has_decoy = is_single && dares(writer);
        if (!is_omitted) wire_tag(&out->canonical, field->id, WIRE_VARINT);
        if (!is_omitted) buf_append_bytes(&out->canonical, buf_bytes(&value.canonical));
        if (has_decoy) wire_uint_field(&out->odd, field->id, 5);
        if (!is_omitted || has_decoy || dares(writer)) {
            odd_tag(writer, &out->odd, field->id, WIRE_VARINT);
            buf_append_bytes(&out->odd, buf_bytes(&value.odd));
        }
    }
    encodings_deinit(&value);
}

static void draw_packed(struct writer *writer, const ProtobufCFieldDescriptor *field, struct encodings *out)
{
    struct encodings numbers = {0};
    for (uint64_t count = rng_below(&writer->rng, 4); count > 0; count--) {
        if (numbers.odd.size == 0 && dares(writer)) {
            odd_tag(writer, &numbers.odd, field->id, WIRE_VARINT);
            draw_number(writer, field, &numbers);
            buf_append_bytes(&out->odd, buf_bytes(&numbers.odd));
            buf_clear(&numbers.odd);
        } else {
            draw_number(writer, field, &numbers);
        }
    }
    wire_bytes_field_nonempty(&out->canonical, field->id, buf_bytes(&numbers.canonical));
    if (numbers.odd.size > 0 || dares(writer))
        odd_bytes(writer, &out->odd, field->id, buf_bytes(&numbers.odd));
    encodings_deinit(&numbers);
}

/* Of the members of a oneof, only the last one drawn is in the canonical encoding. Sets *cut to a boundary
 * between fields of the odd one. */
static void draw_message(struct writer *writer, const ProtobufCMessageDescriptor *descriptor, unsigned depth,
                         struct encodings *out, size_t *cut)
{
    size_t oneof = SIZE_MAX; /* where its member begins */
    struct buf late = {0};   /* fields that are sent after all others */
    for (unsigned i = 0; i < descriptor->n_fields && depth < 6; i++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
        bool is_in_oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
        if (rng_below(&writer->rng, 3) == 0 || (is_in_oneof && oneof != SIZE_MAX && !dares(writer))) continue;
        if (is_in_oneof && oneof == SIZE_MAX) oneof = out->canonical.size;
        if (is_in_oneof) out->canonical.size = oneof;
        *cut = out->odd.size;
        if (field->flags & PROTOBUF_C_FIELD_FLAG_PACKED)
            draw_packed(writer, field, out);
        else
            draw_value(writer, field, depth, out);
        if (field->label == PROTOBUF_C_LABEL_REPEATED && !(field->flags & PROTOBUF_C_FIELD_FLAG_PACKED))
            draw_value(writer, field, depth, out);
        if (!is_in_oneof && dares(writer)) {
            buf_append_bytes(&late, tail_of(buf_bytes(&out->odd), *cut));
            out->odd.size = *cut;
        }
        if (dares(writer)) odd_bytes(writer, &out->odd, 60, BYTES_LITERAL("unknown"));
        if (dares(writer))
            buf_append_bytes(&out->odd, BYTES_LITERAL("\xe3\x03\x08\x01\x0d"
                                                      "four"
                                                      "\xe4\x03"));
    }
    buf_append_bytes(&out->odd, buf_bytes(&late));
    buf_deinit(&late);
}

static void all_encodings_of_a_message_have_the_same_canonical_one(void **state)
{
    (void)state;
    enum { SEEDS = 200 * (API_METHOD_COUNT + 1) };
    unsigned odd = 0;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        unsigned method = seed % (API_METHOD_COUNT + 1);
        const ProtobufCMessageDescriptor *descriptor = &etcdserverpb__internal_raft_request__descriptor;
        if (method < API_METHOD_COUNT) descriptor = api_method((enum api_method_id)method)->request;
        struct writer writer;
        struct encodings encodings = {0};
        size_t cut = 0;
        rng_init(&writer.rng, seed);
        writer.one_in = 2u << rng_below(&writer.rng, 6);
        draw_message(&writer, descriptor, 0, &encodings, &cut);
        expect_canonical(descriptor, buf_bytes(&encodings.odd), buf_bytes(&encodings.canonical));
        expect_canonical(descriptor, buf_bytes(&encodings.canonical), buf_bytes(&encodings.canonical));
        odd += !bytes_equal(buf_bytes(&encodings.odd), buf_bytes(&encodings.canonical));
        encodings_deinit(&encodings);
    }
    assert_true(odd > SEEDS / 5);
}

static void a_borrowed_transaction_points_into_its_input(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    const struct bytes sent = BYTES_LITERAL("\x12\x08\x12\x06\x0a\x01k\x12\x01v");
    const Etcdserverpb__TxnRequest *txn =
        (const void *)message_borrow(&etcdserverpb__txn_request__descriptor, sent, arena, NULL);
    assert_ptr_equal(txn->success[0]->request_put->value.data, &sent.data[sent.size - 1]);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_borrowed_transaction_points_into_its_input),
        cmocka_unit_test(odd_encodings_mean_what_they_mean_to_etcd),
        cmocka_unit_test(fields_of_entries_are_found_among_unknown_ones),
        cmocka_unit_test(all_encodings_of_a_message_have_the_same_canonical_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
