#include "shell/present/present_kv.h"

#include "api/json.h"
#include "api/message.h"
#include "api/release.h"
#include "api/response.h"
#include "base/arena.h"
#include "base/json_writer.h"
#include "shell/present/present_value.h"
#include "shell/present/text_table.h"
#include "shell/present/value_text.h"

static void put_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__PutResponse *response = message;
    buf_append_string(target->out, "OK\n");
    if (response->prev_kv != NULL) print_kv_simple(target, response->prev_kv);
}

static void put_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__PutResponse *response = message;
    print_header_fields(target, response->header);
    if (response->prev_kv != NULL) print_kv_fields(target, KV_PREVIOUS, response->prev_kv);
}

const struct presentation present_put = {
    {put_simple, put_fields, print_message_json, print_message_protobuf, NULL},
};

static void get_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__RangeResponse *response = message;
    for (size_t i = 0; i < response->n_kvs; i++) {
        if (i > 0 && target->style.decodes && target->style.value_only)
            buf_append_string(target->out, "---\n");
        print_kv_simple(target, response->kvs[i]);
    }
}

static void get_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__RangeResponse *response = message;
    if (!target->style.decodes) {
        print_message_json(target, message);
        return;
    }
    json_open(target->out, NULL, '{');
    json_write(json_key(target->out, "header"), &response_header(message)->base, JSON_GO);
    json_open(target->out, "kvs", '[');
    for (size_t i = 0; i < response->n_kvs; i++) present_value_json(target, NULL, response->kvs[i]);
    json_close(target->out, ']');
    if (response->more) json_add_bool(target->out, "more", true);
    json_add_int(target->out, "count", response->count);
    json_close_line(target->out, '}');
}

static void get_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__RangeResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_kvs; i++) print_kv_fields(target, KV_CURRENT, response->kvs[i]);
    print_field_bool(target, "More", response->more);
    print_field_int(target, "Count", response->count);
}

/* The value on one line of a table: its text, its kind or its size. */
static const char *value_cell(const struct print_target *target, struct arena *arena,
                              const Mvccpb__KeyValue *kv)
{
    enum { LONGEST = 60 };
    struct buf cell = {0};
    struct value *value =
        value_decode(message_bytes(kv->key), message_bytes(kv->value), 0, &target->style.values);
    if (!value_is_as_stored(value))
        value_write_label(value, &cell);
    else if (value_form(value) == VALUE_BINARY)
        buf_printf(&cell, "%zu bytes", kv->value.len);
    else
        value_format_line(message_bytes(kv->value), &cell);
    value_free(value);
    size_t size = cell.size < LONGEST ? cell.size : LONGEST;
    while (size < cell.size && size > 0 && (cell.data[size] & 0xc0) == 0x80) size--;
    const char *text =
        arena_printf(arena, "%.*s%s", (int)size, buf_string(&cell), size < cell.size ? "..." : "");
    buf_deinit(&cell);
    return text;
}

static void get_table(struct print_target *target, const void *message)
{
    const Etcdserverpb__RangeResponse *response = message;
    struct text_table table = TEXT_TABLE("KEY", "VALUE", "VERSION", "MODIFIED AT", "LEASE");
    for (size_t i = 0; i < response->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = response->kvs[i];
        text_table_add(&table, value_line_text(message_bytes(kv->key), table.arena));
        text_table_add(&table, value_cell(target, table.arena, kv));
        text_table_printf(&table, "%lld", (long long)kv->version);
        text_table_printf(&table, "%lld", (long long)kv->mod_revision);
        if (kv->lease != 0) buf_printf(&table.text, "%llx", (unsigned long long)kv->lease);
        text_table_end_cell(&table);
    }
    text_table_print(&table, target, TEXT_TABLE_BOXED);
}

const struct presentation present_get = {
    {get_simple, get_fields, get_json, print_message_protobuf, NULL, get_table},
};

static void del_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__DeleteRangeResponse *response = message;
    buf_printf(target->out, "%lld\n", (long long)response->deleted);
    for (size_t i = 0; i < response->n_prev_kvs; i++) print_kv_simple(target, response->prev_kvs[i]);
}

static void del_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__DeleteRangeResponse *response = message;
    print_header_fields(target, response->header);
    print_field_int(target, "Deleted", response->deleted);
    for (size_t i = 0; i < response->n_prev_kvs; i++)
        print_kv_fields(target, KV_PREVIOUS, response->prev_kvs[i]);
}

const struct presentation present_del = {
    {del_simple, del_fields, print_message_json, print_message_protobuf, NULL},
};

/* ---- txn: each operation's answer in its own form ---- */

static void print_operation(struct print_target *target, const Etcdserverpb__ResponseOp *operation,
                            enum output_format format)
{
    switch (operation->response_case) {
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE:
        present_get.by_format[format](target, operation->response_range);
        break;
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT:
        present_put.by_format[format](target, operation->response_put);
        break;
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE:
        present_del.by_format[format](target, operation->response_delete_range);
        break;
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN:
    default:
        break;
    }
}

static void txn_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__TxnResponse *response = message;
    buf_append_string(target->out, response->succeeded ? "SUCCESS\n" : "FAILURE\n");
    for (size_t i = 0; i < response->n_responses; i++) {
        buf_append_byte(target->out, '\n');
        print_operation(target, response->responses[i], OUTPUT_SIMPLE);
    }
}

static void txn_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__TxnResponse *response = message;
    print_header_fields(target, response->header);
    print_field_bool(target, "Succeeded", response->succeeded);
    for (size_t i = 0; i < response->n_responses; i++)
        print_operation(target, response->responses[i], OUTPUT_FIELDS);
}

const struct presentation present_txn = {
    {txn_simple, txn_fields, print_message_json, print_message_protobuf, NULL},
};

/* ---- watch ---- */

static const char *event_name(const Mvccpb__Event *event)
{
    return event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? "DELETE" : "PUT";
}

static void watch_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__WatchResponse *response = message;
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        buf_printf(target->out, "%s\n", event_name(event));
        if (event->prev_kv != NULL) print_kv_simple(target, event->prev_kv);
        if (event->kv != NULL) print_kv_simple(target, event->kv);
    }
}

static void watch_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__WatchResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        print_field_raw(target, "Type", event_name(event));
        if (event->prev_kv != NULL) print_kv_fields(target, KV_PREVIOUS, event->prev_kv);
        if (event->kv != NULL) print_kv_fields(target, KV_CURRENT, event->kv);
    }
}

static void event_json(struct print_target *target, const Mvccpb__Event *event, enum json_dialect dialect)
{
    if (!target->style.decodes || event->kv == NULL) {
        struct arena *arena = arena_new();
        json_write(json_key(target->out, NULL), present_masked(target, event, arena), dialect);
        arena_free(arena);
        return;
    }
    json_open(target->out, NULL, '{');
    json_add_string(target->out, "type", event_name(event));
    present_value_json(target, "kv", event->kv);
    if (event->prev_kv != NULL) present_value_json(target, "prev_kv", event->prev_kv);
    json_close(target->out, '}');
}

/* Go's client prints a struct of its own here, with other names and all members present. */
static void watch_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__WatchResponse *response = message;
    struct buf *out = target->out;
    json_open(out, NULL, '{');
    enum json_dialect dialect = target->style.readable ? JSON_READABLE : JSON_GO;
    json_write(json_key(out, "Header"), &response_header(message)->base, dialect);
    /* Go has no list at all if the response is not the server's, and since 3.7 if it has no events. */
    bool is_later = release_from_environment()->is_later;
    bool has_list = is_later ? response->n_events > 0 : response->header != NULL;
    buf_append_string(json_key(out, "Events"), has_list ? "[" : "null");
    for (size_t i = 0; i < response->n_events; i++) event_json(target, response->events[i], dialect);
    if (has_list) json_close(out, ']');
    json_add_int(out, "CompactRevision", response->compact_revision);
    json_add_bool(out, "Canceled", response->canceled);
    json_add_bool(out, "Created", response->created);
    if (is_later) json_add_go_string(out, "CancelReason", response->cancel_reason);
    json_close_line(out, '}');
}

static void watch_protobuf(struct print_target *target, const void *message)
{
    Etcdserverpb__WatchResponse response = *(const Etcdserverpb__WatchResponse *)message;
    /* etcdctl does not print the fields that only matter for the stream. */
    response.header = (Etcdserverpb__ResponseHeader *)(uintptr_t)response_header(message);
    response.watch_id = 0;
    response.fragment = false;
    response.cancel_reason = (char *)(uintptr_t)protobuf_c_empty_string;
    print_message_protobuf(target, &response);
}

const struct presentation present_watch = {
    {watch_simple, watch_fields, watch_json, watch_protobuf, NULL},
};
