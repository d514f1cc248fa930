#include "shell/present/present_kv.h"

#include "api/json.h"
#include "api/message.h"
#include "base/arena.h"
#include "shell/present/present_value.h"
#include "shell/present/value_text.h"

static const ProtobufCMessage *header_of(const Etcdserverpb__ResponseHeader *header)
{
    static const Etcdserverpb__ResponseHeader none = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    return header != NULL ? &header->base : &none.base;
}

static void put_simple(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__PutResponse *response = message;
    buf_append_string(target->out, "OK\n");
    if (response->prev_kv != NULL) print_kv_simple(target, response->prev_kv);
}

static void put_fields(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__PutResponse *response = message;
    print_header_fields(target, response->header);
    if (response->prev_kv != NULL) print_kv_fields(target, "Prev", response->prev_kv);
}

const struct presentation present_put = {
    {put_simple, put_fields, print_message_json, print_message_protobuf, NULL},
};

static void get_simple(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__RangeResponse *response = message;
    for (size_t i = 0; i < response->n_kvs; i++) {
        if (i > 0 && target->style.decodes && target->style.value_only)
            buf_append_string(target->out, "---\n");
        print_kv_simple(target, response->kvs[i]);
    }
}

static void get_json(struct print_target *target, const void *message, const void *detail)
{
    const Etcdserverpb__RangeResponse *response = message;
    if (!target->style.decodes) {
        print_message_json(target, message, detail);
        return;
    }
    buf_append_string(target->out, "{\"header\":");
    json_write(target->out, header_of(response->header), JSON_GO);
    buf_append_string(target->out, ",\"kvs\":[");
    for (size_t i = 0; i < response->n_kvs; i++) {
        if (i > 0) buf_append_byte(target->out, ',');
        present_value_json(target, response->kvs[i]);
    }
    buf_printf(target->out, "]%s,\"count\":%lld}\n", response->more ? ",\"more\":true" : "",
               (long long)response->count);
}

static void get_fields(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__RangeResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_kvs; i++) print_kv_fields(target, "", response->kvs[i]);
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

static void get_table(struct print_target *target, const void *message, const void *detail)
{
    static const char *const header[] = {"KEY", "VALUE", "VERSION", "MODIFIED AT", "LEASE"};
    enum { COLUMNS = sizeof(header) / sizeof(header[0]) };
    (void)detail;
    const Etcdserverpb__RangeResponse *response = message;
    struct arena *arena = arena_new();
    const char **cells = arena_alloc(arena, (response->n_kvs + 1) * COLUMNS * sizeof(*cells));
    for (size_t i = 0; i < response->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = response->kvs[i];
        const char **row = cells + i * COLUMNS;
        struct buf key = {0};
        value_format_line(message_bytes(kv->key), &key);
        row[0] = arena_string(arena, buf_bytes(&key));
        buf_deinit(&key);
        row[1] = value_cell(target, arena, kv);
        row[2] = arena_printf(arena, "%lld", (long long)kv->version);
        row[3] = arena_printf(arena, "%lld", (long long)kv->mod_revision);
        row[4] = kv->lease == 0 ? "" : arena_printf(arena, "%llx", (unsigned long long)kv->lease);
    }
    print_table(target, COLUMNS, header, cells, response->n_kvs);
    arena_free(arena);
}

const struct presentation present_get = {
    {get_simple, get_fields, get_json, print_message_protobuf, NULL, get_table},
};

static void del_simple(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__DeleteRangeResponse *response = message;
    buf_printf(target->out, "%lld\n", (long long)response->deleted);
    for (size_t i = 0; i < response->n_prev_kvs; i++) print_kv_simple(target, response->prev_kvs[i]);
}

static void del_fields(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__DeleteRangeResponse *response = message;
    print_header_fields(target, response->header);
    print_field_int(target, "Deleted", response->deleted);
    for (size_t i = 0; i < response->n_prev_kvs; i++) print_kv_fields(target, "Prev", response->prev_kvs[i]);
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
        present_get.by_format[format](target, operation->response_range, NULL);
        break;
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT:
        present_put.by_format[format](target, operation->response_put, NULL);
        break;
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE:
        present_del.by_format[format](target, operation->response_delete_range, NULL);
        break;
    case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN:
    default:
        break;
    }
}

static void txn_simple(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__TxnResponse *response = message;
    buf_append_string(target->out, response->succeeded ? "SUCCESS\n" : "FAILURE\n");
    for (size_t i = 0; i < response->n_responses; i++) {
        buf_append_byte(target->out, '\n');
        print_operation(target, response->responses[i], OUTPUT_SIMPLE);
    }
}

static void txn_fields(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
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

static void watch_simple(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__WatchResponse *response = message;
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        buf_printf(target->out, "%s\n", event_name(event));
        if (event->prev_kv != NULL) print_kv_simple(target, event->prev_kv);
        if (event->kv != NULL) print_kv_simple(target, event->kv);
    }
}

static void watch_fields(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__WatchResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        print_field_raw(target, "Type", event_name(event));
        if (event->prev_kv != NULL) print_kv_fields(target, "Prev", event->prev_kv);
        if (event->kv != NULL) print_kv_fields(target, "", event->kv);
    }
}

static void event_json(struct print_target *target, const Mvccpb__Event *event, enum json_dialect dialect)
{
    if (!target->style.decodes || event->kv == NULL) {
        struct arena *arena = arena_new();
        json_write(target->out, present_masked(target, event, arena), dialect);
        arena_free(arena);
        return;
    }
    buf_printf(target->out, "{\"type\":\"%s\",\"kv\":", event_name(event));
    present_value_json(target, event->kv);
    if (event->prev_kv != NULL) {
        buf_append_string(target->out, ",\"prev_kv\":");
        present_value_json(target, event->prev_kv);
    }
    buf_append_byte(target->out, '}');
}

/* Go's client prints a struct of its own here, with other names and all members present. */
static void watch_json(struct print_target *target, const void *message, const void *detail)
{
    (void)detail;
    const Etcdserverpb__WatchResponse *response = message;
    struct buf *out = target->out;
    buf_append_string(out, "{\"Header\":");
    enum json_dialect dialect = target->style.readable ? JSON_READABLE : JSON_GO;
    json_write(out, header_of(response->header), dialect);
    /* Without a header it is no response of the server, and Go has no list at all. */
    buf_append_string(out, response->header != NULL ? ",\"Events\":[" : ",\"Events\":null");
    for (size_t i = 0; i < response->n_events; i++) {
        if (i > 0) buf_append_byte(out, ',');
        event_json(target, response->events[i], dialect);
    }
    buf_printf(out, "%s,\"CompactRevision\":%lld,\"Canceled\":%s,\"Created\":%s}\n",
               response->header != NULL ? "]" : "", (long long)response->compact_revision,
               response->canceled ? "true" : "false", response->created ? "true" : "false");
}

static void watch_protobuf(struct print_target *target, const void *message, const void *detail)
{
    Etcdserverpb__WatchResponse response = *(const Etcdserverpb__WatchResponse *)message;
    /* etcdctl does not print the fields that only matter for the stream. */
    response.header = (Etcdserverpb__ResponseHeader *)(uintptr_t)header_of(response.header);
    response.watch_id = 0;
    response.fragment = false;
    response.cancel_reason = (char *)(uintptr_t)protobuf_c_empty_string;
    print_message_protobuf(target, &response, detail);
}

const struct presentation present_watch = {
    {watch_simple, watch_fields, watch_json, watch_protobuf, NULL},
};
