/* Members of 3.4 and 3.5 also keep the membership and the cluster version in the v2 store, which is a
 * tree of files. The log contains its changes as v2 Requests (etcdserverpb.Request). .snap files
 * contain all of it:
 *
 *     /0/members/<hex id>/raftAttributes    {"peerURLs":["http://.."],"isLearner":true}
 *     /0/members/<hex id>/attributes        {"name":"m1","clientURLs":["http://.."]}
 *     /0/removed_members/<hex id>
 *     /0/version                            3.5.0
 *
 * In a .snap file, each node is an object with "Path" and either "Children" (a directory) or "Value".
 */
#include "base/json_writer.h"
#include "base/text.h"
#include "base/wire.h"
#include "cluster/cluster_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#define MEMBERS    BYTES_LITERAL("/0/members/")
#define REMOVED    BYTES_LITERAL("/0/removed_members/")
#define VERSION    BYTES_LITERAL("/0/version")
#define ATTRIBUTES BYTES_LITERAL("/attributes")
#define RAFT       BYTES_LITERAL("/raftAttributes")

/* Parses <prefix><hex id><rest>. Returns false if `path` does not have this form. */
static bool split_path(struct bytes path, struct bytes prefix, uint64_t *id, struct bytes *rest)
{
    if (!bytes_starts_with(path, prefix)) return false;
    path = bytes_skip(path, prefix.size);
    size_t size = 0;
    while (size < path.size && path.data[size] != '/') size++;
    *rest = bytes_skip(path, size);
    return text_parse_hex(bytes_of(path.data, size), id);
}

/* ---- v2 Requests ---- */

enum {
    REQUEST_ID = 1,
    REQUEST_METHOD = 2,
    REQUEST_PATH = 3,
    REQUEST_VALUE = 4,
};
enum { FIELD_V2 = 2 }; /* field of InternalRaftRequest */

struct request_fields {
    uint64_t id;
    struct bytes method;
    struct bytes path;
    struct bytes value;
};

static bool read_request(struct bytes data, struct request_fields *fields)
{
    struct wire_reader reader = wire_reader_of(data);
    struct wire_field field;
    *fields = (struct request_fields){0};
    while (wire_next(&reader, &field)) {
        if (field.number == REQUEST_ID && field.type == WIRE_VARINT) fields->id = field.value;
        if (field.type != WIRE_LENGTH) continue;
        if (field.number == REQUEST_METHOD) fields->method = field.bytes;
        if (field.number == REQUEST_PATH) fields->path = field.bytes;
        if (field.number == REQUEST_VALUE) fields->value = field.bytes;
    }
    return !reader.failed;
}

/* Field 2 of an InternalRaftRequest is a message, which begins with a field tag. None of these
 * words can be one. */
bool cluster_is_v2_request(struct bytes data)
{
    static const char *const methods[] = {"PUT", "POST", "DELETE", "QGET", "SYNC"};
    struct request_fields fields;
    if (!read_request(data, &fields)) return false;
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
        if (bytes_equal(fields.method, bytes_from_string(methods[i]))) return true;
    return false;
}

bool cluster_find_v2_request(struct bytes data, struct bytes *request)
{
    struct wire_reader reader = wire_reader_of(data);
    struct wire_field field;
    *request = data;
    if (cluster_is_v2_request(data)) return true;
    while (wire_next(&reader, &field)) {
        *request = field.bytes;
        if (field.number == FIELD_V2 && field.type == WIRE_LENGTH) return true;
    }
    return false;
}

void cluster_v2_request_deinit(struct cluster_v2_request *request)
{
    cluster_member_deinit(&request->member);
    *request = (struct cluster_v2_request){0};
}

/* The cluster's own data is below /0. */
static bool writes_keys(const struct request_fields *fields)
{
    return !bytes_starts_with(fields->path, BYTES_LITERAL("/0/")) &&
           (bytes_equal(fields->method, BYTES_LITERAL("PUT")) ||
            bytes_equal(fields->method, BYTES_LITERAL("POST")) ||
            bytes_equal(fields->method, BYTES_LITERAL("DELETE")));
}

struct error *cluster_v2_request_parse(struct bytes data, struct cluster_v2_request *request)
{
    struct request_fields fields;
    struct bytes rest;
    uint64_t id;
    if (!read_request(data, &fields)) return error_new(ERROR_INVALID, "malformed v2 request");
    cluster_v2_request_deinit(request);
    request->kind = writes_keys(&fields) ? CLUSTER_V2_KEYS : CLUSTER_V2_OTHER;
    request->id = fields.id;
    if (!bytes_equal(fields.method, BYTES_LITERAL("PUT"))) return NULL;
    if (bytes_equal(fields.path, VERSION)) {
        request->kind = CLUSTER_V2_VERSION;
        if (version_parse(fields.value, &request->version)) return NULL;
        return error_new(ERROR_INVALID, "v2 request sets an invalid version: %.*s", (int)fields.value.size,
                         (const char *)fields.value.data);
    }
    if (!split_path(fields.path, MEMBERS, &id, &rest) || !bytes_equal(rest, ATTRIBUTES)) return NULL;
    request->kind = CLUSTER_V2_ATTRIBUTES;
    TRY(cluster_parse_member_fields(fields.value, &request->member, NULL));
    request->member.id = id;
    return NULL;
}

static void write_put(struct buf *out, struct bytes path, struct bytes value)
{
    wire_bytes_field(out, REQUEST_METHOD, BYTES_LITERAL("PUT"));
    wire_bytes_field(out, REQUEST_PATH, path);
    wire_bytes_field(out, REQUEST_VALUE, value);
}

void cluster_v2_version_write(struct buf *out, const char *version)
{
    write_put(out, VERSION, bytes_from_string(version));
}

void cluster_v2_attributes_write(struct buf *out, const struct cluster_member *member)
{
    char hex[CLUSTER_HEX_ID_SIZE];
    struct buf path = {0}, value = {0};
    cluster_hex_id(hex, member->id);
    buf_printf(&path, "/0/members/%s/attributes", hex);
    cluster_write_attributes(&value, member);
    write_put(out, buf_bytes(&path), buf_bytes(&value));
    buf_deinit(&path);
    buf_deinit(&value);
}

struct error *cluster_refuse_v2_keys(const char *what)
{
    return error_new(ERROR_INVALID,
                     "detected disallowed %s for stage --v2-deprecation=write-only: it was written by "
                     "clients of the v2 API, which this release does not have; move it to the v3 API with "
                     "etcd 3.5, or discard it with --v2-deprecation=write-only-skip-check",
                     what);
}

/* ---- writing the v2 store ---- */

static void write_file(struct buf *out, const char *directory, const char *name, const char *value)
{
    json_open(out, name, '{');
    json_add_format(out, "Path", "%s/%s", directory, name);
    json_add_go_string(out, "Value", value);
    json_close(out, '}');
}

static void open_directory(struct buf *out, const char *name, const char *path)
{
    json_open(out, name, '{');
    json_add_string(out, "Path", path);
    json_open(out, "Children", '{');
}

static void close_directory(struct buf *out)
{
    json_close(out, '}');
    json_close(out, '}');
}

static void write_member(struct buf *out, const struct cluster_member *member)
{
    char hex[CLUSTER_HEX_ID_SIZE];
    struct buf path = {0}, value = {0};
    cluster_hex_id(hex, member->id);
    buf_printf(&path, "/0/members/%s", hex);

    open_directory(out, hex, buf_string(&path));
    cluster_write_raft_attributes(&value, member);
    write_file(out, buf_string(&path), "raftAttributes", buf_string(&value));
    if (cluster_member_has_started(member) || member->client_urls.count > 0) {
        buf_clear(&value);
        cluster_write_attributes(&value, member);
        write_file(out, buf_string(&path), "attributes", buf_string(&value));
    }
    close_directory(out);
    buf_deinit(&path);
    buf_deinit(&value);
}

static void write_removed(struct buf *out, uint64_t id)
{
    char hex[CLUSTER_HEX_ID_SIZE];
    cluster_hex_id(hex, id);
    write_file(out, "/0/removed_members", hex, "");
}

void cluster_v2_snapshot_write(struct buf *out, const struct cluster *cluster)
{
    json_open(out, NULL, '{');
    open_directory(out, "Root", "/");
    open_directory(out, "0", "/0");
    open_directory(out, "members", "/0/members");
    for (size_t i = 0; i < cluster->count; i++) write_member(out, &cluster->members[i]);
    close_directory(out);

    if (cluster->removed.count > 0) {
        open_directory(out, "removed_members", "/0/removed_members");
        for (size_t i = 0; i < cluster->removed.count; i++) write_removed(out, cluster->removed.items[i]);
        close_directory(out);
    }
    if (cluster->has_version) {
        struct buf text = {0};
        version_format(&text, cluster->version);
        write_file(out, "/0", "version", buf_string(&text));
        buf_deinit(&text);
    }
    close_directory(out); /* /0 */

    open_directory(out, "1", "/1");
    close_directory(out);
    close_directory(out); /* the root */
    json_add_int(out, "CurrentIndex", 3);
    json_add_int(out, "CurrentVersion", 2);
    json_close(out, '}');
}

/* ---- reading the v2 store ---- */

struct v2_reader {
    struct json_reader json;
    struct cluster *cluster; /* NULL: only look for keys */
    struct buf path;         /* path of the current node */
    bool has_keys;
    struct error *error;
};

/* Whether the path belongs to data of clients: keys are below /1, permissions below /2/users and /2/roles.
 * These directories themselves do not count. */
static bool is_client_key(struct bytes path)
{
    size_t depth = 0;
    for (size_t i = 0; i < path.size; i++) {
        if (path.data[i] != '/') continue;
        depth++;
        if (i + 1 < path.size && path.data[i + 1] == '_') return false; /* hidden */
    }
    if (bytes_starts_with(path, BYTES_LITERAL("/0/"))) return false;
    return depth >= (bytes_starts_with(path, BYTES_LITERAL("/2/")) ? 3 : 2);
}

static void take_member(struct v2_reader *reader, uint64_t id, struct bytes file, struct bytes value)
{
    struct cluster_member *member = cluster_find_or_add(reader->cluster, id);
    if (member == NULL || id == 0) {
        reader->error = error_new(ERROR_INVALID, "member %" PRIx64 " is invalid, or there are too many", id);
    } else if (bytes_equal(file, RAFT) || bytes_equal(file, ATTRIBUTES)) {
        reader->error = cluster_parse_member_fields(value, member, NULL);
        member->id = id;
    }
}

/* Handles a node after it was read. */
static void take_node(struct v2_reader *reader, struct bytes value)
{
    struct bytes path = buf_bytes(&reader->path), file;
    uint64_t id;
    if (reader->cluster == NULL || reader->error != NULL || reader->json.failed) return;
    if (split_path(path, MEMBERS, &id, &file)) {
        take_member(reader, id, file, value);
    } else if (split_path(path, REMOVED, &id, &file)) {
        raft_ids_insert(&reader->cluster->removed, id);
    } else if (bytes_equal(path, VERSION)) {
        reader->cluster->has_version = version_parse(value, &reader->cluster->version);
        if (!reader->cluster->has_version)
            reader->error =
                error_new(ERROR_INVALID, "invalid version: %.*s", (int)value.size, (const char *)value.data);
    }
}

static void read_node(struct v2_reader *reader);

/* Reads child nodes; their names extend the path. JSON_READER_DEPTH_MAX limits the recursion. */
static void read_children(struct v2_reader *reader)
{
    struct buf name = {0};
    size_t size = reader->path.size;
    if (!json_enter(&reader->json, '{')) return;
    while (json_next_key(&reader->json, &name)) {
        buf_append_byte(&reader->path, '/');
        buf_append_bytes(&reader->path, buf_bytes(&name));
        read_node(reader);
        reader->path.size = size;
    }
    buf_deinit(&name);
}

static void read_node(struct v2_reader *reader)
{
    struct buf key = {0}, value = {0};
    if (is_client_key(buf_bytes(&reader->path))) reader->has_keys = true;
    if (!json_enter(&reader->json, '{')) return;
    while (json_next_key(&reader->json, &key)) {
        if (bytes_equal(buf_bytes(&key), BYTES_LITERAL("Children")))
            read_children(reader);
        else if (bytes_equal(buf_bytes(&key), BYTES_LITERAL("Value")))
            json_read_string(&reader->json, &value);
        else
            json_skip(&reader->json);
    }
    take_node(reader, buf_bytes(&value));
    buf_deinit(&key);
    buf_deinit(&value);
}

static struct error *check_members(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->members[i].peer_urls.count == 0)
            return error_new(ERROR_INVALID, "member %" PRIx64 " has no peer URLs", cluster->members[i].id);
    return NULL;
}

static void read_store(struct v2_reader *reader)
{
    struct buf key = {0};
    if (!json_enter(&reader->json, '{')) reader->json.failed = true;
    while (json_next_key(&reader->json, &key)) {
        if (bytes_equal(buf_bytes(&key), BYTES_LITERAL("Root")))
            read_node(reader);
        else
            json_skip(&reader->json);
    }
    buf_deinit(&key);
    buf_deinit(&reader->path);
}

bool cluster_v2_snapshot_has_keys(struct bytes json)
{
    struct v2_reader reader = {.json = json_reader_of(json)};
    read_store(&reader);
    return reader.has_keys;
}

struct error *cluster_v2_snapshot_read(struct cluster *cluster, struct bytes json)
{
    struct v2_reader reader = {.json = json_reader_of(json), .cluster = cluster};
    cluster_forget(cluster);
    read_store(&reader);
    if (reader.error == NULL && !json_at_end(&reader.json))
        reader.error = error_new(ERROR_INVALID, "it is not the JSON of a v2 store");
    if (reader.error == NULL) reader.error = check_members(cluster);
    if (reader.error == NULL) return NULL;
    cluster_forget(cluster);
    return error_wrap(reader.error, "v2 store in the snapshot");
}
