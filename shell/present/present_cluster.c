#include "shell/present/present_cluster.h"

#include "api/json.h"
#include "api/release.h"
#include "api/response.h"
#include "base/arena.h"
#include "base/arena_text.h"
#include "base/escape.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "shell/present/text_table.h"

/* ---- Cells ---- */

static const char *size_cell(struct text_table *table, int64_t size)
{
    struct buf text = {0};
    text_humanize_bytes(&text, (uint64_t)size);
    return arena_take_text(table->arena, &text);
}

static const char *joined_cell(struct text_table *table, char *const *items, size_t count,
                               const char *between)
{
    return arena_join(table->arena, (const char *const *)items, count, between);
}

static const char *bool_cell(bool value)
{
    return value ? "true" : "false";
}

/* ---- member list ---- */

static void member_rows(struct print_target *target, const void *message)
{
    const Etcdserverpb__MemberListResponse *response = message;
    const uint64_t *leader = target->detail;
    struct text_table table = TEXT_TABLE("ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER");
    for (size_t i = 0; i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        text_table_printf(&table, "%llx", (unsigned long long)member->id);
        text_table_printf(&table, "%s%s", member->name[0] != 0 ? "started" : "unstarted",
                          member->id == *leader ? " (leader)" : "");
        print_name(&(struct print_target){.out = &table.text, .style = target->style}, member->name);
        text_table_end_cell(&table);
        text_table_add(&table, joined_cell(&table, member->peerurls, member->n_peerurls, ","));
        text_table_add(&table, joined_cell(&table, member->clienturls, member->n_clienturls, ","));
        text_table_add(&table, bool_cell(member->islearner));
    }
    text_table_print(&table, target, text_table_layout_for(&target->style));
}

static void member_list_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__MemberListResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        print_field_id(target, "ID", member->id);
        print_field_quoted(target, "Name", bytes_from_string(member->name));
        for (size_t j = 0; j < member->n_peerurls; j++)
            print_field_quoted(target, "PeerURL", bytes_from_string(member->peerurls[j]));
        for (size_t j = 0; j < member->n_clienturls; j++)
            print_field_quoted(target, "ClientURL", bytes_from_string(member->clienturls[j]));
        print_field_bool(target, "IsLearner", member->islearner);
        buf_append_byte(target->out, '\n');
    }
}

static void json_strings(struct buf *out, const char *name, char *const *items, size_t count)
{
    if (count == 0)
        json_add_null(out, name);
    else
        json_add_go_strings(out, name, items, count);
}

/* What the responses of all member commands have in common. */
struct membership {
    const Etcdserverpb__ResponseHeader *header; /* never NULL */
    const Etcdserverpb__Member *added;          /* NULL unless one was added */
    Etcdserverpb__Member *const *members;
    size_t count;
};

static struct membership membership_of(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const ProtobufCFieldDescriptor *added = protobuf_c_message_descriptor_get_field_by_name(type, "member");
    const ProtobufCFieldDescriptor *members =
        protobuf_c_message_descriptor_get_field_by_name(type, "members");
    const char *fields = (const char *)message;
    return (struct membership){
        .header = response_header(message),
        .added = added == NULL ? NULL : *(const Etcdserverpb__Member *const *)(fields + added->offset),
        .members = *(Etcdserverpb__Member *const *const *)(fields + members->offset),
        .count = *(const size_t *)(fields + members->quantifier_offset),
    };
}

static void hex_member_json(struct buf *out, const char *name, const Etcdserverpb__Member *member)
{
    json_open(out, name, '{');
    json_add_hex(out, "ID", member->id);
    if (member->name[0] != 0) json_add_go_string(out, "name", member->name);
    if (member->n_peerurls > 0) json_strings(out, "peerURLs", member->peerurls, member->n_peerurls);
    if (member->n_clienturls > 0) json_strings(out, "clientURLs", member->clienturls, member->n_clienturls);
    if (member->islearner) json_add_bool(out, "isLearner", true);
    json_close(out, '}');
}

/* Opens the response and its header, and adds the ids. */
static void open_hex_header(struct buf *out, const Etcdserverpb__ResponseHeader *header)
{
    json_open(out, NULL, '{');
    json_open(out, "header", '{');
    json_add_hex(out, "cluster_id", header->cluster_id);
    json_add_hex(out, "member_id", header->member_id);
}

/* With --hex, etcdctl 3.7 writes the ids as strings in the responses of all member commands. */
static void members_json(struct print_target *target, const void *message)
{
    if (!target->style.hex || !release_from_environment()->is_later) {
        print_message_json(target, message);
        return;
    }
    struct buf *out = target->out;
    const struct membership response = membership_of(message);
    open_hex_header(out, response.header);
    if (response.header->revision != 0) json_add_int(out, "revision", response.header->revision);
    if (response.header->raft_term != 0) json_add_uint(out, "raft_term", response.header->raft_term);
    json_close(out, '}');
    if (response.added != NULL) hex_member_json(out, "member", response.added);
    json_open(out, "members", '[');
    for (size_t i = 0; i < response.count; i++) hex_member_json(out, NULL, response.members[i]);
    buf_append_string(out, "]}\n");
}

/* With --hex, etcdctl 3.6 writes the ids of a list as strings, and includes empty fields. */
static void member_list_json(struct print_target *target, const void *message)
{
    const Etcdserverpb__MemberListResponse *response = message;
    struct buf *out = target->out;
    if (!target->style.hex || release_from_environment()->is_later) {
        members_json(target, message);
        return;
    }
    const Etcdserverpb__ResponseHeader *header = response_header(message);
    open_hex_header(out, header);
    json_add_uint(out, "raft_term", header->raft_term);
    json_close(out, '}');
    json_open(out, "members", '[');
    for (size_t i = 0; i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        json_open(out, NULL, '{');
        json_add_hex(out, "ID", member->id);
        json_add_go_string(out, "name", member->name);
        json_strings(out, "peerURLs", member->peerurls, member->n_peerurls);
        json_strings(out, "clientURLs", member->clienturls, member->n_clienturls);
        json_close(out, '}');
    }
    buf_append_string(out, "]}\n");
}

const struct presentation present_member_list = {
    {member_rows, member_list_fields, member_list_json, print_message_protobuf, member_rows},
};

/* ---- Changes of members ---- */

/* Appends " (NAME)" if `names`, which may be NULL, has a name for the member. */
static void print_member_name(struct print_target *target, const Etcdserverpb__MemberListResponse *names,
                              uint64_t id)
{
    for (size_t i = 0; names != NULL && i < names->n_members; i++) {
        const Etcdserverpb__Member *member = names->members[i];
        if (member->id != id || member->name[0] == 0) continue;
        buf_append_string(target->out, " (");
        escape_line(target->out, bytes_from_string(member->name));
        buf_append_byte(target->out, ')');
    }
}

static void member_sentence(struct print_target *target, uint64_t member, const char *what,
                            const void *message)
{
    const struct member_detail *detail = target->detail;
    buf_printf(target->out, "Member %16llx", (unsigned long long)member);
    print_member_name(target, detail->names, member);
    buf_printf(target->out, " %s cluster %16llx\n", what,
               (unsigned long long)response_header(message)->cluster_id);
}

/* The settings to start the new member with. */
static void member_settings(struct print_target *target, const Etcdserverpb__MemberAddResponse *response,
                            const struct member_detail *added)
{
    struct buf cluster = {0};
    for (size_t i = 0; i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        const char *name =
            response->member != NULL && member->id == response->member->id ? added->name : member->name;
        for (size_t j = 0; j < member->n_peerurls; j++)
            buf_printf(&cluster, "%s%s=%s", cluster.size > 0 ? "," : "", name, member->peerurls[j]);
    }
    const struct {
        const char *name;
        struct bytes value;
    } settings[] = {
        {"ETCD_NAME", bytes_from_string(added->name)},
        {"ETCD_INITIAL_CLUSTER", buf_bytes(&cluster)},
        {"ETCD_INITIAL_ADVERTISE_PEER_URLS", bytes_from_string(added->peer_urls)},
        {"ETCD_INITIAL_CLUSTER_STATE", bytes_from_string("existing")},
    };
    buf_append_byte(target->out, '\n');
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        buf_printf(target->out, "%s=", settings[i].name);
        text_go_quote(target->out, settings[i].value);
        buf_append_byte(target->out, '\n');
    }
    buf_deinit(&cluster);
}

static void member_add_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__MemberAddResponse *response = message;
    bool learner = response->member != NULL && response->member->islearner;
    member_sentence(target, response->member != NULL ? response->member->id : 0,
                    learner ? "added as learner to" : "added to", message);
    member_settings(target, response, target->detail);
}

static void member_change_simple(struct print_target *target, const void *message)
{
    const struct member_detail *member = target->detail;
    member_sentence(target, member->id, member->change, message);
}

const struct presentation present_member_add = {
    {member_add_simple, NULL, members_json, print_message_protobuf, NULL},
};
const struct presentation present_member_change = {
    {member_change_simple, NULL, members_json, print_message_protobuf, NULL},
};

/* ---- endpoint status ---- */

static const char *const status_header[] = {
    "ENDPOINT",
    "ID",
    "VERSION",
    "STORAGE VERSION",
    "DB SIZE",
    "IN USE",
    "PERCENTAGE NOT IN USE",
    "QUOTA",
    "IS LEADER",
    "IS LEARNER",
    "RAFT TERM",
    "RAFT INDEX",
    "RAFT APPLIED INDEX",
    "ERRORS",
    "DOWNGRADE TARGET VERSION",
    "DOWNGRADE ENABLED",
    NULL,
};
enum { STATUS_COLUMNS = sizeof(status_header) / sizeof(status_header[0]) - 1 };

static const Etcdserverpb__DowngradeInfo no_downgrade = ETCDSERVERPB__DOWNGRADE_INFO__INIT;

static const char *member_cell(struct text_table *table, const Etcdserverpb__MemberListResponse *names,
                               uint64_t id)
{
    struct buf text = {0};
    buf_printf(&text, "%llx", (unsigned long long)id);
    print_member_name(&(struct print_target){.out = &text}, names, id);
    return arena_take_text(table->arena, &text);
}

static void status_row(struct text_table *table, const Etcdserverpb__MemberListResponse *names,
                       const char *endpoint, const Etcdserverpb__StatusResponse *status)
{
    const Etcdserverpb__ResponseHeader *header = response_header(&status->base);
    const Etcdserverpb__DowngradeInfo *downgrade =
        status->downgradeinfo != NULL ? status->downgradeinfo : &no_downgrade;
    int64_t used = status->dbsize > 0 ? status->dbsizeinuse * 100 / status->dbsize : 100;
    const char *const cells[STATUS_COLUMNS] = {
        endpoint,
        member_cell(table, names, header->member_id),
        status->version,
        status->storageversion,
        size_cell(table, status->dbsize),
        size_cell(table, status->dbsizeinuse),
        arena_printf(table->arena, "%lld%%", (long long)(100 - used)),
        size_cell(table, status->dbsizequota),
        bool_cell(status->leader == header->member_id),
        bool_cell(status->islearner),
        arena_printf(table->arena, "%llu", (unsigned long long)status->raftterm),
        arena_printf(table->arena, "%llu", (unsigned long long)status->raftindex),
        arena_printf(table->arena, "%llu", (unsigned long long)status->raftappliedindex),
        joined_cell(table, status->errors, status->n_errors, ", "),
        downgrade->targetversion,
        bool_cell(downgrade->enabled),
    };
    for (size_t i = 0; i < STATUS_COLUMNS; i++) text_table_add(table, cells[i]);
}

static void status_rows(struct print_target *target, const void *message)
{
    const struct endpoint_answers *answers = message;
    struct text_table table = text_table_of(status_header);
    for (size_t i = 0; i < answers->count; i++)
        status_row(&table, target->detail, answers->items[i].endpoint,
                   (const Etcdserverpb__StatusResponse *)answers->items[i].response);
    text_table_print(&table, target, text_table_layout_for(&target->style));
}

static void status_fields_of(struct print_target *target, const char *endpoint,
                             const Etcdserverpb__StatusResponse *status)
{
    const Etcdserverpb__DowngradeInfo *downgrade =
        status->downgradeinfo != NULL ? status->downgradeinfo : &no_downgrade;
    print_header_fields(target, status->header);
    print_field_quoted(target, "Version", bytes_from_string(status->version));
    print_field_quoted(target, "StorageVersion", bytes_from_string(status->storageversion));
    print_field_int(target, "DBSize", status->dbsize);
    print_field_int(target, "DBSizeInUse", status->dbsizeinuse);
    print_field_int(target, "DBSizeQuota", status->dbsizequota);
    print_field_id(target, "Leader", status->leader);
    print_field_bool(target, "IsLearner", status->islearner);
    print_field_uint(target, "RaftIndex", status->raftindex);
    print_field_uint(target, "RaftAppliedIndex", status->raftappliedindex);
    buf_append_string(target->out, "\"Errors\" : [");
    for (size_t i = 0; i < status->n_errors; i++)
        buf_printf(target->out, "%s%s", i > 0 ? " " : "", status->errors[i]);
    buf_append_string(target->out, "]\n");
    print_field_quoted(target, "Endpoint", bytes_from_string(endpoint));
    print_field_quoted(target, "DowngradeTargetVersion", bytes_from_string(downgrade->targetversion));
    print_field_bool(target, "DowngradeEnabled", downgrade->enabled);
    buf_append_byte(target->out, '\n');
}

static void status_fields(struct print_target *target, const void *message)
{
    const struct endpoint_answers *answers = message;
    for (size_t i = 0; i < answers->count; i++)
        status_fields_of(target, answers->items[i].endpoint,
                         (const Etcdserverpb__StatusResponse *)answers->items[i].response);
}

static void answers_json(struct print_target *target, const struct endpoint_answers *answers,
                         const char *name)
{
    struct buf *out = target->out;
    if (answers->count == 0) {
        buf_append_string(out, "null\n");
        return;
    }
    json_open(out, NULL, '[');
    for (size_t i = 0; i < answers->count; i++) {
        json_open(out, NULL, '{');
        json_add_go_string(out, "Endpoint", answers->items[i].endpoint);
        json_write(json_key(out, name), answers->items[i].response, JSON_GO);
        json_close(out, '}');
    }
    buf_append_string(out, "]\n");
}

static void status_json(struct print_target *target, const void *answers)
{
    answers_json(target, answers, "Status");
}

const struct presentation present_endpoint_status = {
    {status_rows, status_fields, status_json, NULL, status_rows},
};

/* ---- endpoint hashkv ---- */

static void hash_rows(struct print_target *target, const void *message)
{
    const struct endpoint_answers *answers = message;
    struct text_table table = TEXT_TABLE("ENDPOINT", "HASH", "HASH REVISION");
    for (size_t i = 0; i < answers->count; i++) {
        const Etcdserverpb__HashKVResponse *response =
            (const Etcdserverpb__HashKVResponse *)answers->items[i].response;
        text_table_add(&table, answers->items[i].endpoint);
        text_table_printf(&table, "%u", response->hash);
        text_table_printf(&table, "%lld", (long long)response->hash_revision);
    }
    text_table_print(&table, target, text_table_layout_for(&target->style));
}

static void hash_fields(struct print_target *target, const void *message)
{
    const struct endpoint_answers *answers = message;
    for (size_t i = 0; i < answers->count; i++) {
        const Etcdserverpb__HashKVResponse *response =
            (const Etcdserverpb__HashKVResponse *)answers->items[i].response;
        print_header_fields(target, response->header);
        print_field_quoted(target, "Endpoint", bytes_from_string(answers->items[i].endpoint));
        print_field_uint(target, "Hash", response->hash);
        print_field_int(target, "HashRevision", response->hash_revision);
        buf_append_byte(target->out, '\n');
    }
}

static void hash_json(struct print_target *target, const void *answers)
{
    answers_json(target, answers, "HashKV");
}

const struct presentation present_endpoint_hash_kv = {{hash_rows, hash_fields, hash_json, NULL, hash_rows}};

/* ---- endpoint health ---- */

/* Writes the healthy endpoints. The command prints the others to the error stream. */
static void health_simple(struct print_target *target, const void *message)
{
    const struct endpoint_healths *healths = message;
    for (size_t i = 0; i < healths->count; i++)
        if (healths->items[i].healthy)
            buf_printf(target->out, "%s is healthy: successfully committed proposal: took = %s\n",
                       healths->items[i].endpoint, healths->items[i].took);
}

static void health_fields(struct print_target *target, const void *message)
{
    const struct endpoint_healths *healths = message;
    for (size_t i = 0; i < healths->count; i++) {
        const struct endpoint_health *health = &healths->items[i];
        print_field_quoted(target, "Endpoint", bytes_from_string(health->endpoint));
        print_field_bool(target, "Health", health->healthy);
        print_field_raw(target, "Took", health->took);
        print_field_raw(target, "Error", health->error);
        buf_append_byte(target->out, '\n');
    }
}

static void health_json(struct print_target *target, const void *message)
{
    const struct endpoint_healths *healths = message;
    struct buf *out = target->out;
    buf_append_byte(out, '[');
    for (size_t i = 0; i < healths->count; i++) {
        const struct endpoint_health *health = &healths->items[i];
        json_open(out, NULL, '{');
        json_add_go_string(out, "endpoint", health->endpoint);
        json_add_bool(out, "health", health->healthy);
        json_add_go_string(out, "took", health->took);
        if (health->error[0] != 0) json_add_go_string(out, "error", health->error);
        json_close(out, '}');
    }
    buf_append_string(out, "]\n");
}

static void health_table(struct print_target *target, const void *message)
{
    const struct endpoint_healths *healths = message;
    struct text_table table = TEXT_TABLE("ENDPOINT", "HEALTH", "TOOK", "ERROR");
    for (size_t i = 0; i < healths->count; i++) {
        text_table_add(&table, healths->items[i].endpoint);
        text_table_add(&table, bool_cell(healths->items[i].healthy));
        text_table_add(&table, healths->items[i].took);
        text_table_add(&table, healths->items[i].error);
    }
    text_table_print(&table, target, TEXT_TABLE_BOXED);
}

const struct presentation present_endpoint_health = {
    {health_simple, health_fields, health_json, NULL, health_table},
};

/* ---- alarm ---- */

static const char *alarm_name(Etcdserverpb__AlarmType alarm)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(&etcdserverpb__alarm_type__descriptor, (int)alarm);
    return value != NULL ? value->name : "UNKNOWN";
}

static void alarm_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__AlarmResponse *response = message;
    for (size_t i = 0; i < response->n_alarms; i++) {
        const Etcdserverpb__AlarmMember *alarm = response->alarms[i];
        buf_printf(target->out, "memberID:%llu", (unsigned long long)alarm->memberid);
        print_member_name(target, target->detail, alarm->memberid);
        buf_printf(target->out, " alarm:%s \n", alarm_name(alarm->alarm));
    }
}

static void alarm_fields(struct print_target *target, const void *message)
{
    const Etcdserverpb__AlarmResponse *response = message;
    print_header_fields(target, response->header);
    for (size_t i = 0; i < response->n_alarms; i++) {
        print_field_id(target, "MemberID", response->alarms[i]->memberid);
        print_field_raw(target, "AlarmType", alarm_name(response->alarms[i]->alarm));
        buf_append_byte(target->out, '\n');
    }
}

const struct presentation present_alarm = {
    {alarm_simple, alarm_fields, print_message_json, print_message_protobuf, NULL},
};

/* ---- move-leader, downgrade ---- */

static void move_leader_simple(struct print_target *target, const void *message)
{
    (void)message;
    const struct move_leader_detail *move = target->detail;
    if (move->names != NULL && move->from == move->to) {
        buf_printf(target->out, "Member %llx", (unsigned long long)move->to);
        print_member_name(target, move->names, move->to);
        buf_append_string(target->out, " is already the leader\n");
        return;
    }
    buf_printf(target->out, "Leadership transferred from %llx", (unsigned long long)move->from);
    print_member_name(target, move->names, move->from);
    buf_printf(target->out, " to %llx", (unsigned long long)move->to);
    print_member_name(target, move->names, move->to);
    buf_append_byte(target->out, '\n');
}

const struct presentation present_move_leader = {
    {move_leader_simple, NULL, print_message_json, print_message_protobuf, NULL},
};

static void downgrade_simple(struct print_target *target, const void *message)
{
    const Etcdserverpb__DowngradeResponse *response = message;
    buf_printf(target->out, "Downgrade %s success, cluster version %s\n", (const char *)target->detail,
               response->version);
}

const struct presentation present_downgrade = {
    {downgrade_simple, NULL, print_message_json, print_message_protobuf, NULL},
};
