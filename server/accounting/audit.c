#include "server/accounting/audit.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/escape.h"
#include "base/iso_time.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/wire.h"
#include "mvcc/store.h"
#include "net/loop.h"
#include "node/observer.h"
#include "rules/rule.h"
#include "server/accounting/audit_file.h"

#include <inttypes.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

/* A line lists at most KEYS_MAX keys or KEY_BYTES_MAX bytes of them, and only counts the rest. */
enum { KEYS_MAX = 1000, KEY_BYTES_MAX = 256 << 10, LINE_CAPACITY_KEPT_MAX = 1 << 20 };

static const char *const event_names[AUDIT_EVENTS] = {"change", "read", "refusal"};

struct prefix {
    struct bytes from, end;
    bool is_excluded;
};

/* The JSON arrays and objects of an audit line. Each has its own buffer, so one pass over the request can
 * fill them all. */
enum list {
    LIST_KEYS,
    LIST_KEYS_BASE64,
    LIST_DELETED,
    LIST_DELETED_BASE64,
    LIST_RANGES,
    LIST_LEASES,
    LIST_PEER_URLS,
    LIST_SETTINGS,
    LIST_FIELDS,
    LISTS
};

struct audit {
    struct audit_file *file;
    struct arena *arena;
    bool events[AUDIT_EVENTS];
    struct prefix *prefixes;
    size_t prefix_count;
    bool has_included_prefix;

    uint64_t member_id, first_proposal; /* first_proposal: the first proposal id of this run */
    struct audit_past past;
    struct audit_mark now;
    bool is_stopping, is_forced;

    int64_t second;     /* the second since 1970 for which `opening` was formatted */
    struct buf opening; /* the cached start of a line */
    struct buf line;
    struct buf lists[LISTS]; /* the JSON contents of each list, without its brackets */
    size_t key_count, listed_count, listed_bytes;
};

/* ---- options ---- */

static struct bytes next_item(const char **list)
{
    const char *item = *list + strspn(*list, " \t");
    size_t size = strcspn(item, ",");
    *list = item + size + (item[size] == ',');
    while (size > 0 && (item[size - 1] == ' ' || item[size - 1] == '\t')) size--;
    return bytes_of(item, size);
}

/* Whether `item` is the event's name, in the singular or the plural. */
static bool names_event(struct bytes item, enum audit_event event)
{
    if (item.size > 0 && item.data[item.size - 1] == 's') item.size--;
    return bytes_equal(item, bytes_from_string(event_names[event]));
}

static struct error *parse_events(struct audit *audit, const char *list)
{
    do {
        struct bytes item = next_item(&list);
        enum audit_event event = 0;
        while (event < AUDIT_EVENTS && !names_event(item, event)) event++;
        if (event == AUDIT_EVENTS)
            return error_new(ERROR_INVALID,
                             "--audit-log-events: \"%.*s\" is not one of changes, reads or refusals",
                             (int)item.size, item.data);
        audit->events[event] = true;
    } while (*list != '\0');
    return NULL;
}

static void parse_prefixes(struct audit *audit, const char *list, bool is_excluded)
{
    while (*list != '\0') {
        struct bytes from = arena_copy(audit->arena, next_item(&list));
        if (from.size == 0) continue;
        ARRAY_ADD(audit->prefixes, audit->prefix_count,
                  (struct prefix){from, key_prefix_end(from, audit->arena), is_excluded});
        audit->has_included_prefix = audit->has_included_prefix || !is_excluded;
    }
}

struct error *audit_open(const struct audit_options *options, const struct logger *logger, struct audit **out)
{
    *out = NULL;
    bool is_configured = *options->prefixes != '\0' || *options->excluded_prefixes != '\0' ||
                         strcmp(options->events, "changes") != 0;
    if (*options->path == '\0' && is_configured)
        log_warn(logger, "there is no audit log, because --audit-log-path is not set");
    if (*options->path == '\0') return NULL;

    struct audit *audit = mem_zalloc(1, sizeof(*audit));
    audit->arena = arena_new();
    parse_prefixes(audit, options->prefixes, false);
    parse_prefixes(audit, options->excluded_prefixes, true);
    for (size_t i = 0; i < audit->prefix_count; i++) {
        struct bytes from = audit->prefixes[i].from;
        if (from.data[from.size - 1] == '*')
            log_warn(logger,
                     "an audit log prefix is not a pattern: it matches only keys that contain a literal *",
                     LOG_STRING("prefix", arena_string(audit->arena, from)));
    }

    struct error *error = parse_events(audit, options->events);
    if (error == NULL) error = audit_file_open(options->path, options->rotation, logger, &audit->file);
    if (error == NULL)
        *out = audit;
    else
        audit_close(audit);
    return error;
}

struct error *audit_start(struct audit *audit)
{
    return audit == NULL ? NULL : audit_file_start(audit->file);
}

void audit_close(struct audit *audit)
{
    if (audit == NULL) return;
    audit_file_close(audit->file,
                     audit->is_stopping && audit_wants(audit, AUDIT_CHANGE) ? &audit->now : NULL);
    for (size_t i = 0; i < LISTS; i++) buf_deinit(&audit->lists[i]);
    buf_deinit(&audit->line);
    buf_deinit(&audit->opening);
    free(audit->prefixes);
    arena_free(audit->arena);
    free(audit);
}

void audit_set_member(struct audit *audit, uint64_t id, const char *folder)
{
    audit->member_id = id;
    audit->past = audit_file_read_past(audit->file, folder, id);
}

void audit_set_forced(struct audit *audit)
{
    audit->is_forced = true;
}

void audit_write_metrics(struct metrics_writer *writer, struct audit *audit)
{
    audit_file_write_metrics(writer, audit->file);
}

bool audit_wants(const struct audit *audit, enum audit_event event)
{
    return audit != NULL && audit->events[event];
}

/* ---- filtering ---- */

/* Whether the options include this key. The longest matching prefix decides. */
static bool wants_key(const struct audit *audit, struct bytes key)
{
    const struct prefix *longest = NULL;
    for (size_t i = 0; i < audit->prefix_count; i++) {
        const struct prefix *prefix = &audit->prefixes[i];
        if (bytes_starts_with(key, prefix->from) &&
            (longest == NULL || prefix->from.size >= longest->from.size))
            longest = prefix;
    }
    return longest == NULL ? !audit->has_included_prefix : !longest->is_excluded;
}

/* Whether the prefix options include any key of the range. It is enough to test the range's first key, the
 * start of each included prefix and the end of each excluded prefix. */
static bool wants_range(const struct audit *audit, struct bytes key, struct bytes range_end)
{
    for (size_t i = 0; i < audit->prefix_count; i++) {
        const struct prefix *prefix = &audit->prefixes[i];
        struct bytes border = prefix->is_excluded ? prefix->end : prefix->from;
        if (key_in_range(border, key, range_end) && wants_key(audit, border)) return true;
    }
    return wants_key(audit, key);
}

static bool is_first_field_nonzero(struct bytes request)
{
    struct wire_reader reader = wire_reader_of(request);
    struct wire_field field;
    return wire_next(&reader, &field) && field.number == 1 && field.value != 0;
}

/* Returns the kind of event that a record describes, or AUDIT_EVENTS if it must not be logged. A write that
 * changed keys counts as a change even if it returned an error, which can happen when it exceeds the
 * quota. */
static enum audit_event event_of(const struct audit_record *record)
{
    enum api_audit rule = api_method(record->method)->audit;
    if (record->change_count > 0) return AUDIT_CHANGE;
    if (record->error.size > 0 && !record->is_unconfirmed)
        return record->caller != NULL ? AUDIT_REFUSAL : AUDIT_EVENTS;
    if (rule == API_AUDIT_KEYS || rule == API_AUDIT_READ) return AUDIT_READ;
    if (rule == API_AUDIT_REFUSALS || (rule == API_AUDIT_ACTION && !is_first_field_nonzero(record->request)))
        return AUDIT_EVENTS;
    return AUDIT_CHANGE;
}

/* ---- keys and fields ---- */

/* Adds a client's text like json_add_bytes, and escapes the characters that a terminal would execute. `name` is
 * NULL for an item of a list. */
static void write_bytes(struct buf *out, const char *name, struct bytes bytes)
{
    if (json_add_plain(out, name, bytes)) return;

    struct buf json = {0};
    if (name == NULL)
        json_add_text(&json, NULL, bytes);
    else
        json_add_bytes(&json, name, bytes);
    escape_json(json_key(out, NULL), buf_bytes(&json));
    buf_deinit(&json);
}

static bool reserve_key_slot(struct audit *audit, size_t size)
{
    audit->key_count++;
    if (audit->listed_count == KEYS_MAX || audit->listed_bytes > KEY_BYTES_MAX) return false;
    audit->listed_count++;
    audit->listed_bytes += size;
    return true;
}

/* Adds a key to `list`. A key that is not UTF-8 goes into the base64 list that follows it in the enum. */
static void list_key(struct audit *audit, enum list list, struct bytes key)
{
    if (json_add_plain(&audit->lists[list], NULL, key)) return;
    if (text_is_utf8(key))
        write_bytes(&audit->lists[list], NULL, key);
    else
        json_add_base64(&audit->lists[list + 1], NULL, key);
}

static void list_range(struct audit *audit, struct bytes key, struct bytes range_end)
{
    struct buf *out = &audit->lists[LIST_RANGES];
    json_open(out, NULL, '{');
    write_bytes(out, "key", key);
    write_bytes(out, "range_end", range_end);
    json_close(out, '}');
}

static void list_requested_keys(struct audit *audit, struct bytes key, struct bytes range_end)
{
    if (!reserve_key_slot(audit, key.size + range_end.size)) return;
    if (range_end.size > 0)
        list_range(audit, key, range_end);
    else
        list_key(audit, LIST_KEYS, key);
}

static void list_changes(struct audit *audit, const struct audit_record *record)
{
    for (size_t i = 0; i < record->change_count; i++) {
        const struct mvcc_change *change = &record->changes[i];
        if (!wants_key(audit, change->key) || !reserve_key_slot(audit, change->key.size)) continue;
        list_key(audit, LIST_KEYS, change->key);
        if (change->deleted && record->method == API_METHOD_TXN) list_key(audit, LIST_DELETED, change->key);
    }
}

/* The request fields that a line may show: the name in the .proto file, and the name in the line. */
static const struct {
    const char *field, *name;
    bool is_id;
} allowed_fields[] = {
    {"name", "name", false},
    {"user", "name", false},
    {"role", "role", false},
    {"permType", "permission", false},
    {"TTL", "ttl", false},
    {"revision", "revision", false},
    {"start_revision", "revision", false},
    {"action", "action", false},
    {"alarm", "alarm", false},
    {"isLearner", "learner", false},
    {"peerURLs", "peer_url", false},
    {"target", "target", false},
    {"prefix", "prefix", false},
    {"version", "version", false},
    {"physical", "physical", false},
    {"no_password", "no_password", false},
    {"ignore_value", "ignore_value", false},
    {"ignore_lease", "ignore_lease", false},
    {"milliseconds", "for_milliseconds", false},
    {"ID", "id", true},
    {"memberID", "id", true},
    {"targetID", "id", true},
};

/* Adds a request field to the audit line if allowed_fields lists it. Strings are truncated unless the request
 * made a change, so that a client without permissions cannot produce huge lines. */
static void list_field(struct audit *audit, const struct audit_record *record,
                       const ProtobufCFieldDescriptor *descriptor, const struct wire_field *field)
{
    struct buf *out = &audit->lists[LIST_FIELDS];
    for (size_t i = 0; i < sizeof(allowed_fields) / sizeof(allowed_fields[0]); i++) {
        const char *name = allowed_fields[i].name;
        if (strcmp(descriptor->name, allowed_fields[i].field) != 0) continue;
        const ProtobufCEnumValue *choice =
            descriptor->type == PROTOBUF_C_TYPE_ENUM
                ? protobuf_c_enum_descriptor_get_value(descriptor->descriptor, (int)field->value)
                : NULL;
        if (field->type == WIRE_LENGTH)
            write_bytes(out, name,
                        event_of(record) == AUDIT_CHANGE ? field->bytes : caller_truncate_name(field->bytes));
        else if (choice != NULL)
            write_bytes(out, name, bytes_from_string(choice->name));
        else if (descriptor->type == PROTOBUF_C_TYPE_BOOL)
            json_add_bool(out, name, true);
        else if (allowed_fields[i].is_id)
            json_add_hex(out, name, field->value);
        else
            json_add_int(out, name, (int64_t)field->value);
    }
}

/* Adds a traffic rule to the audit line, in the syntax of the command that sets it. Invalid rules are
 * omitted, which limits the size of the line. */
static void list_rule(struct audit *audit, struct bytes encoded)
{
    struct arena *arena = arena_new();
    const Cetcdpb__Rule *rule = (void *)message_unpack(&cetcdpb__rule__descriptor, encoded, arena, NULL);
    if (rule != NULL && call_succeeds(rule_check(rule))) {
        struct buf words = {0}, *out = &audit->lists[LIST_FIELDS];
        rule_write(&words, rule);
        write_bytes(out, "name", bytes_from_string(rule->name));
        write_bytes(out, "rule", arena_take_bytes(arena, &words));
        if (*rule->reason != '\0') write_bytes(out, "reason", bytes_from_string(rule->reason));
    }
    arena_free(arena);
}

/* Adds a change of a setting to the audit line, but only if the change succeeded: a refused change may be of
 * any size, and may hold a secret. */
static void list_setting(struct audit *audit, const struct audit_record *record, struct bytes encoded)
{
    struct arena *arena = arena_new();
    const Cetcdpb__SettingChange *change =
        (void *)message_unpack(&cetcdpb__setting_change__descriptor, encoded, arena, NULL);
    if (change != NULL && record->error.size == 0) {
        const char *text =
            change->reset ? change->name : arena_printf(arena, "%s=%s", change->name, change->value);
        write_bytes(&audit->lists[LIST_SETTINGS], NULL, bytes_from_string(text));
    }
    arena_free(arena);
}

/* Adds the keys and allowed fields of a message and its nested messages to the line. The recursion is bounded,
 * because the decoder has already limited the nesting depth. A transaction shows only its keys and leases. */
static void list_request(struct audit *audit, const struct audit_record *record,
                         const ProtobufCMessageDescriptor *descriptor, struct bytes message)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    struct bytes key = BYTES_EMPTY, range_end = BYTES_EMPTY;
    for (uint32_t previous = 0; wire_next(&reader, &field); previous = field.number) {
        const ProtobufCFieldDescriptor *about =
            protobuf_c_message_descriptor_get_field(descriptor, field.number);
        if (about == NULL || about->descriptor == &cetcdpb__registers__descriptor) continue;
        if (about->descriptor == &cetcdpb__rule__descriptor)
            list_rule(audit, field.bytes);
        else if (about->descriptor == &cetcdpb__setting_change__descriptor)
            list_setting(audit, record, field.bytes);
        else if (about->type == PROTOBUF_C_TYPE_MESSAGE)
            list_request(audit, record, about->descriptor, field.bytes);
        else if (strcmp(about->name, "key") == 0)
            key = field.bytes;
        else if (strcmp(about->name, "range_end") == 0)
            range_end = field.bytes;
        else if (record->method != API_METHOD_TXN && field.number != previous)
            list_field(audit, record, about, &field);
        if (descriptor == &etcdserverpb__put_request__descriptor && strcmp(about->name, "lease") == 0)
            buf_printf(json_key(&audit->lists[LIST_LEASES], NULL), "\"%016" PRIx64 "\"", field.value);
        if (strcmp(about->name, "peerURLs") == 0 && event_of(record) == AUDIT_CHANGE)
            write_bytes(&audit->lists[LIST_PEER_URLS], NULL, field.bytes);
    }

    if (descriptor == &authpb__permission__descriptor && !is_first_field_nonzero(message))
        /* READ is the default value, which protobuf does not encode. */
        json_add_string(&audit->lists[LIST_FIELDS], "permission", "READ");

    if (key.size + range_end.size == 0) return;
    if (record->change_count > 0) { /* the keys that have changed are listed already */
        bool deletes = descriptor == &etcdserverpb__delete_range_request__descriptor;
        if (deletes && range_end.size > 0 && wants_range(audit, key, range_end))
            list_range(audit, key, range_end);
        return;
    }
    if (api_method(record->method)->audit != API_AUDIT_KEYS || wants_range(audit, key, range_end))
        list_requested_keys(audit, key, range_end);
}

static bool has_changed(const struct audit_record *record, struct bytes key)
{
    for (size_t i = 0; i < record->change_count; i++)
        if (bytes_equal(record->changes[i].key, key)) return true;
    return false;
}

/* Adds to the audit line the keys and ranges that either branch of a transaction reads. Single keys that the
 * transaction changed are skipped. */
static void list_reads(struct audit *audit, const struct audit_record *record,
                       const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            list_reads(audit, record, op->request_txn);
        if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) continue;
        struct bytes key = message_bytes(op->request_range->key),
                     end = message_bytes(op->request_range->range_end);
        if (wants_range(audit, key, end) && (end.size > 0 || !has_changed(record, key)))
            list_requested_keys(audit, key, end);
    }
}

/* ---- formatting an audit line ---- */

/* Begins a line with the time, the member and the event. Formatting a time costs more than the rest of the line, so
 * the first two are cached for a second, and only the microseconds are updated. */
static void begin_line(struct audit *audit, const char *event)
{
    enum { DIGITS = 6 };
    int64_t wall = clock_wall(), microseconds = wall % SECOND / MICROSECOND;
    if (audit->second != wall / SECOND) {
        audit->second = wall / SECOND;
        buf_clear(&audit->opening);
        json_open(&audit->opening, NULL, '{');
        json_add_string(&audit->opening, "ts", iso_time(wall, ISO_ETCD_LOG).text);
        json_add_hex(&audit->opening, "member", audit->member_id);
    }
    uint8_t *point = (uint8_t *)bytes_find_byte(buf_bytes(&audit->opening), '.');
    for (size_t i = DIGITS; i > 0; i--, microseconds /= 10) point[i] = (uint8_t)('0' + microseconds % 10);

    buf_clear(&audit->line);
    buf_append_bytes(&audit->line, buf_bytes(&audit->opening));
    json_add_string(&audit->line, "event", event);
}

static void write_text(struct buf *out, const char *name, struct bytes text)
{
    if (text.size > 0) write_bytes(out, name, text);
}

static void write_lists(struct audit *audit)
{
    static const char *const names[LISTS] = {"keys",   "keys_base64", "deleted",  "deleted_base64", "ranges",
                                             "leases", "peer_urls",   "settings", "request"};
    for (size_t i = 0; i < LISTS; i++) {
        struct buf *list = &audit->lists[i];
        if (list->size == 0) continue;
        json_open(&audit->line, names[i], i == LIST_FIELDS ? '{' : '[');
        buf_append_bytes(&audit->line, buf_bytes(list));
        json_close(&audit->line, i == LIST_FIELDS ? '}' : ']');
    }
    if (audit->key_count > audit->listed_count)
        json_add_uint(&audit->line, "keys_left_out", audit->key_count - audit->listed_count);
}

static void write_line(struct audit *audit, enum audit_event event, const struct audit_record *record)
{
    struct buf *line = &audit->line;
    bool has_expired = record->method == API_METHOD_LEASE_REVOKE && record->caller == NULL;
    begin_line(audit, event_names[event]);
    json_add_string(line, "operation", has_expired ? "LeaseExpire" : api_method(record->method)->name);
    if (record->revision != 0) json_add_int(line, "revision", record->revision);
    if (record->caller != NULL) {
        const struct caller_names *names = &record->caller->names;
        write_text(line, "user", names->user);
        write_text(line, "certificate", names->certificate);
        write_text(line, "address", names->address);
        write_text(line, "agent", names->agent);
    }

    if (record->lease != 0)
        buf_printf(json_key(line, "lease"), "\"%016" PRIx64 "\"", (uint64_t)record->lease);
    write_lists(audit);
    if (record->is_unconfirmed) json_add_bool(line, "unconfirmed", true);
    write_text(line, "error", record->error);
    json_close_line(line, '}');

    int64_t revision = event == AUDIT_CHANGE ? audit->now.revision : 0;
    audit_file_add(audit->file, buf_bytes(line), (struct audit_span){revision, revision});
    if (line->capacity > LINE_CAPACITY_KEPT_MAX) buf_deinit(line);
}

static void clear_lists(struct audit *audit)
{
    for (size_t i = 0; i < LISTS; i++) buf_clear(&audit->lists[i]);
    audit->key_count = audit->listed_count = audit->listed_bytes = 0;
}

/* Writes a separate audit line for the reads of a transaction that also changed keys. Otherwise a client
 * could hide a read by combining it with a write. */
static void add_reads_of_change(struct audit *audit, const struct audit_record *record)
{
    Etcdserverpb__TxnRequest *txn =
        etcdserverpb__txn_request__unpack(NULL, record->request.size, record->request.data);
    if (txn == NULL) return;
    clear_lists(audit);
    list_reads(audit, record, txn);
    if (audit->key_count > 0) write_line(audit, AUDIT_READ, record);
    etcdserverpb__txn_request__free_unpacked(txn, NULL);
}

void audit_add(struct audit *audit, const struct audit_record *record)
{
    enum audit_event event = event_of(record);
    enum api_audit rule = api_method(record->method)->audit;
    if (event == AUDIT_CHANGE && record->method == API_METHOD_TXN && audit_wants(audit, AUDIT_READ))
        add_reads_of_change(audit, record);
    if (event == AUDIT_EVENTS || !audit_wants(audit, event)) return;

    clear_lists(audit);
    list_changes(audit, record);
    if (record->change_count == 0 || rule == API_AUDIT_KEYS)
        list_request(audit, record, api_method(record->method)->request, record->request);

    bool had_keys = record->change_count > 0 || (rule == API_AUDIT_KEYS && record->request.size > 0);
    bool needs_key =
        had_keys ? audit->prefix_count > 0 : rule == API_AUDIT_LEASE && audit->has_included_prefix;
    if (audit->key_count > 0 || !needs_key) write_line(audit, event, record);
}

void audit_drop_refusal(struct audit *audit)
{
    if (audit_wants(audit, AUDIT_REFUSAL)) audit_file_drop(audit->file);
}

/* ---- detecting gaps in the audit log ---- */

/* Logs that changes between two revisions may be missing. Both ends are included, because changes to leases, users
 * and members do not raise the revision. */
static void log_revision_gap(struct audit *audit, int64_t from, int64_t to, const char *reason)
{
    const struct audit_span gap = {from < 1 ? 1 : from < to ? from : to, to};
    if (!audit_wants(audit, AUDIT_CHANGE)) return;
    begin_line(audit, "dropped");
    json_add_int(&audit->line, "lines", gap.to - gap.from);
    json_add_int(&audit->line, "from_revision", gap.from);
    json_add_int(&audit->line, "to_revision", gap.to);
    json_add_string(&audit->line, "reason", reason);
    json_close_line(&audit->line, '}');
    audit_file_add(audit->file, buf_bytes(&audit->line), gap);
}

void audit_note_position(struct audit *audit, const struct node_position *position)
{
    const struct audit_past *past = &audit->past;
    int64_t recorded =
        past->whole.revision > past->last_revision ? past->whole.revision : past->last_revision;
    /* A member that is just joining has served no client, so its first snapshot leaves no gap. */
    bool joins = !past->is_known && audit->now.index == 0;

    if (position->event == NODE_STARTED) audit->first_proposal = position->next_proposal;
    if (position->event == NODE_STARTED && position->index > past->whole.index &&
        position->revision >= past->last_revision)
        log_revision_gap(audit, recorded, position->revision, "start");
    if (position->event == NODE_STARTED && audit->is_forced)
        log_revision_gap(audit, position->revision, position->revision, "force-new-cluster");
    if (position->event == NODE_INSTALLED && !joins)
        log_revision_gap(audit, audit->now.revision, position->revision, "snapshot");

    audit->is_stopping = position->event == NODE_STOPPING;
    audit->now = (struct audit_mark){position->index, position->revision};
}

enum audit_entry_status audit_note_entry(struct audit *audit, uint64_t proposal, uint64_t index,
                                         int64_t revision)
{
    /* Skip entries that an earlier run has audited. After a crash, the entries that the database had not
     * committed are applied a second time. */
    int64_t last = audit->past.last_revision;
    bool is_recorded = index <= audit->past.whole.index || audit->now.revision < last;
    audit->now = (struct audit_mark){index, revision != 0 ? revision : audit->now.revision};
    if (!node_proposal_is_of(proposal, audit->member_id)) return AUDIT_NOT_DUE;
    return proposal >= audit->first_proposal ? AUDIT_DUE
           : is_recorded                     ? AUDIT_NOT_DUE
                                             : AUDIT_DUE_FROM_BEFORE;
}
