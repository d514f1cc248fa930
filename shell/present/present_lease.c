#include "shell/present/present_lease.h"

#include "api/message.h"
#include "api/response.h"
#include "base/duration.h"
#include "base/id.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "shell/present/text_table.h"
#include "shell/present/value_text.h"
#include "tools/triage/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Go's client wraps these responses in structs that contain the header's members directly. As protobuf they
 * are just the header. */
static void header_protobuf(struct print_target *target, const void *message)
{
    message_pack(target->out, &response_header(message)->base);
}

/* ---- grant ---- */

static void grant_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseGrantResponse *response = message;
    buf_printf(target->out, "lease %s granted with TTL(%llds)\n", id_of_lease(response->id).text,
               (long long)response->ttl);
}

static void grant_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseGrantResponse *response = message;
    print_header_fields(target, response->header);
    print_field_lease(target, "ID", response->id);
    print_field_int(target, "TTL", response->ttl);
}

static void grant_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseGrantResponse *response = message;
    print_json_open_with_header(target->out, response->header);
    json_add_int(target->out, "ID", response->id);
    json_add_int(target->out, "TTL", response->ttl);
    json_add_go_string(target->out, "Error", response->error);
    json_close_line(target->out, '}');
}

const struct presentation present_lease_grant = {
    {grant_simple, grant_fields, grant_json, header_protobuf, NULL}};

/* ---- revoke ---- */

static void revoke_simple(struct print_target *target, const void *message)
{
    (void)message;
    const struct lease_detail *lease = target->detail;
    buf_printf(target->out, "lease %s revoked\n", id_of_lease(lease->lease).text);
}

const struct presentation present_lease_revoke = {
    {revoke_simple, print_header_only, print_message_json, print_message_protobuf, NULL},
};

/* ---- timetolive ---- */

static void time_to_live_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = message;
    const struct lease_detail *lease = target->detail;
    if (response->ttl < 0 && response->grantedttl == 0) {
        buf_printf(target->out, "lease %s already expired\n", id_of_lease(response->id).text);
        return;
    }
    buf_printf(target->out, "lease %s granted with TTL(%llds), remaining(%llds)",
               id_of_lease(response->id).text, (long long)response->grantedttl, (long long)response->ttl);
    if (lease->keys) {
        buf_append_string(target->out, ", attached keys([");
        for (size_t i = 0; i < response->n_keys; i++) {
            if (i > 0) buf_append_byte(target->out, ' ');
            buf_append_bytes(target->out, message_bytes(response->keys[i]));
        }
        buf_append_string(target->out, "])");
    }
    buf_append_byte(target->out, '\n');
}

static void time_to_live_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = message;
    print_header_fields(target, response->header);
    print_field_lease(target, "ID", response->id);
    print_field_int(target, "TTL", response->ttl);
    print_field_int(target, "GrantedTTL", response->grantedttl);
    for (size_t i = 0; i < response->n_keys; i++)
        print_field_quoted(target, "Key", message_bytes(response->keys[i]));
}

static void time_to_live_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = message;
    struct buf *out = target->out;
    print_json_open_with_header(out, response->header);
    json_add_int(out, "id", response->id);
    json_add_int(out, "ttl", response->ttl);
    json_add_int(out, "granted-ttl", response->grantedttl);
    buf_append_string(json_key(out, "keys"), response->n_keys == 0 ? "null" : "[");
    for (size_t i = 0; i < response->n_keys; i++)
        json_add_base64(out, NULL, message_bytes(response->keys[i]));
    buf_append_string(out, response->n_keys == 0 ? "}\n" : "]}\n");
}

const struct presentation present_lease_time_to_live = {
    {time_to_live_simple, time_to_live_fields, time_to_live_json, header_protobuf, NULL},
};

/* ---- list ---- */

static void list_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseLeasesResponse *response = message;
    buf_printf(target->out, "found %zu leases\n", response->n_leases);
    for (size_t i = 0; i < response->n_leases; i++)
        buf_printf(target->out, "%s\n", id_of_lease(response->leases[i]->id).text);
}

static void list_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseLeasesResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_leases; i++) print_field_lease(target, "ID", response->leases[i]->id);
}

static void list_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseLeasesResponse *response = message;
    print_json_open_with_header(target->out, response->header);
    json_open(target->out, "leases", '[');
    for (size_t i = 0; i < response->n_leases; i++) {
        json_open(target->out, NULL, '{');
        json_add_int(target->out, "id", response->leases[i]->id);
        json_close(target->out, '}');
    }
    buf_append_string(target->out, "]}\n");
}

const struct presentation present_lease_list = {{list_simple, list_fields, list_json, header_protobuf, NULL}};

static const char *seconds_text(int64_t seconds, struct arena *arena)
{
    if (seconds < 0) return "ended";
    struct buf text = {0};
    text_go_duration(&text, seconds * SECOND);
    return arena_take_text(arena, &text);
}

struct id_text present_lease_id(int64_t id)
{
    struct id_text result;
    snprintf(result.text, sizeof(result.text), "%016" PRIx64, (uint64_t)id);
    return result;
}

const char *present_lease_left(int64_t seconds, struct arena *arena)
{
    return seconds < 0 ? "ended" : arena_printf(arena, "%s left", units_age(seconds * SECOND).text);
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

const char *present_lease_keys(const Etcdserverpb__LeaseTimeToLiveResponse *lease, size_t most,
                               struct arena *arena)
{
    if (lease->n_keys == 0) return "no keys";
    struct words keys = {arena_alloc(arena, lease->n_keys * sizeof(*keys.items)), lease->n_keys};
    for (size_t i = 0; i < keys.count; i++) keys.items[i] = message_bytes(lease->keys[i]);
    qsort(keys.items, keys.count, sizeof(*keys.items), compare_keys);
    return value_list_text(&keys, most, arena);
}

const char *present_lease_summary(const Etcdserverpb__LeaseTimeToLiveResponse *lease, struct arena *arena)
{
    return arena_printf(arena, "%s, %s", present_lease_keys(lease, 1, arena),
                        present_lease_left(lease->ttl, arena));
}

struct lease_row {
    int64_t id;
    const Etcdserverpb__LeaseTimeToLiveResponse *lease; /* NULL if it could not be read */
};

static int compare_time_left(const void *first, const void *second)
{
    const struct lease_row *a = first, *b = second;
    int64_t a_left = a->lease != NULL ? a->lease->ttl : INT64_MAX;
    int64_t b_left = b->lease != NULL ? b->lease->ttl : INT64_MAX;
    if (a_left != b_left) return a_left < b_left ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}

static void list_table(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseLeasesResponse *response = message;
    const Etcdserverpb__LeaseTimeToLiveResponse *const *leases = target->detail;
    struct text_table table = TEXT_TABLE("ID", "LEFT", "TTL", "KEYS");
    struct lease_row *rows = arena_alloc(table.arena, (response->n_leases + 1) * sizeof(*rows));
    for (size_t i = 0; i < response->n_leases; i++)
        rows[i] = (struct lease_row){response->leases[i]->id, leases[i]};
    qsort(rows, response->n_leases, sizeof(*rows), compare_time_left);

    for (size_t i = 0; i < response->n_leases; i++) {
        const Etcdserverpb__LeaseTimeToLiveResponse *lease = rows[i].lease;
        text_table_add(&table, id_of_lease(rows[i].id).text);
        text_table_add(&table, lease != NULL ? seconds_text(lease->ttl, table.arena) : "?");
        text_table_add(&table, lease != NULL ? seconds_text(lease->grantedttl, table.arena) : "?");
        text_table_add(&table, lease != NULL ? present_lease_keys(lease, 1, table.arena) : "?");
    }
    text_table_print(&table, target, TEXT_TABLE_BOXED);
}

const struct presentation present_lease_table = {
    {list_table, list_fields, list_json, header_protobuf, list_table}};

/* ---- keep-alive ---- */

static void keep_alive_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = message;
    buf_printf(target->out, "lease %s keepalived with TTL(%lld)\n", id_of_lease(response->id).text,
               (long long)response->ttl);
}

static void keep_alive_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = message;
    print_header_fields(target, response->header);
    print_field_lease(target, "ID", response->id);
    print_field_int(target, "TTL", response->ttl);
}

static void keep_alive_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__LeaseKeepAliveResponse *response = message;
    print_json_open_with_header(target->out, response->header);
    json_add_int(target->out, "ID", response->id);
    json_add_int(target->out, "TTL", response->ttl);
    json_close_line(target->out, '}');
}

const struct presentation present_lease_keep_alive = {
    {keep_alive_simple, keep_alive_fields, keep_alive_json, header_protobuf, NULL},
};
