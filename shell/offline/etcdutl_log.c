/* log: prints the entries of a write-ahead log, also of a damaged one. Passwords and tokens are never printed. */
#include "api/json.h"
#include "api/message.h"
#include "base/escape.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "member/datadir.h"
#include "raft/codec.h"
#include "rescue/salvaged_log.h"
#include "shell/offline/etcdutl.h"
#include "shell/offline/stored_input.h"

#include "raft_internal.pb-c.h"
#include "shell/base/operand.h"

#include <inttypes.h>

static const struct flag log_flags[] = {
    {"from", 0, FLAG_STRING, "0", "Index of the first entry to print; without a directory, the directory",
     NULL},
    {"to", 0, FLAG_UINT, "0", "Index of the last entry to print (0: the newest)", NULL},
    {"values", 0, FLAG_BOOL, "false", "Print values, not only their sizes", NULL},
    STORED_INPUT_WAL_FLAG,
    SOURCE_FLAG("data-dir"),
    {0},
};

/* A log entry, decoded for printing. */
struct decoded {
    const char *kind;
    const char *user; /* the user who made the request, or "" */
    struct buf json;  /* the request's fields, as a JSON object */
};

/* ---- hiding secrets and values ---- */

static bool is_secret(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_STRING &&
           (strcasestr(field->name, "password") != NULL || strcasestr(field->name, "token") != NULL);
}

static void hide_secrets_and_values(ProtobufCMessage *message, bool shows_values, struct arena *arena)
{
    for (unsigned i = 0; message != NULL && i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        void *at = (uint8_t *)message + field->offset;
        const void *quantifier = (const uint8_t *)message + field->quantifier_offset;
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && *(const uint32_t *)quantifier != field->id)
            continue;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            for (size_t k = 0; field->type == PROTOBUF_C_TYPE_MESSAGE && k < *(const size_t *)quantifier; k++)
                hide_secrets_and_values((*(ProtobufCMessage ***)at)[k], shows_values, arena);
        } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            hide_secrets_and_values(*(ProtobufCMessage **)at, shows_values, arena);
        } else if (is_secret(field) && **(char **)at != 0) {
            *(const char **)at = "(hidden)";
        } else if (!shows_values && field->type == PROTOBUF_C_TYPE_BYTES &&
                   strcmp(field->name, "value") == 0) {
            ProtobufCBinaryData *value = at;
            *value = message_binary(bytes_from_string(arena_printf(arena, "(%zu bytes)", value->len)));
        }
    }
}

/* ---- decoding each kind of entry ---- */

static void decode_member_change(struct bytes data, struct decoded *decoded)
{
    static const char *const kinds[] = {[CLUSTER_ADD] = "member_add",
                                        [CLUSTER_ADD_LEARNER] = "member_add_learner",
                                        [CLUSTER_PROMOTE] = "member_promote",
                                        [CLUSTER_REMOVE] = "member_remove",
                                        [CLUSTER_UPDATE] = "member_update"};
    struct raft_conf_change conf_change = {0};
    struct cluster_change change = {0};
    struct error *error = raft_decode_conf_change(&conf_change, data);
    if (error == NULL) error = cluster_change_parse(&conf_change, &change);
    if (error == NULL) {
        struct buf urls = {0};
        cluster_urls_join(&urls, &change.member.peer_urls);
        decoded->kind = kinds[change.kind];
        json_open(&decoded->json, NULL, '{');
        json_add_hex(&decoded->json, "id", change.member.id);
        if (urls.size > 0) json_add_text(&decoded->json, "peerURLs", buf_bytes(&urls));
        json_close(&decoded->json, '}');
        buf_deinit(&urls);
    }
    error_free(error);
    cluster_change_deinit(&change);
}

/* Decodes a v2 request. Shows values only for cluster metadata (/0/), because the others may be passwords. */
static void decode_v2_request(struct bytes data, struct arena *arena, struct decoded *decoded)
{
    Etcdserverpb__Request *request =
        (void *)message_unpack(&etcdserverpb__request__descriptor, data, arena, NULL);
    if (request == NULL) return;
    decoded->kind = "v2";
    if (request->path == NULL || strncmp(request->path, "/0/", 3) != 0) request->val = NULL;
    json_open(&decoded->json, NULL, '{');
    json_add_string(&decoded->json, "path", request->path == NULL ? "" : request->path);
    if (request->val != NULL) json_add_string(&decoded->json, "value", request->val);
    json_close(&decoded->json, '}');
}

static void decode_request(struct bytes data, bool shows_values, struct arena *arena, struct decoded *decoded)
{
    const ProtobufCMessageDescriptor *descriptor = &etcdserverpb__internal_raft_request__descriptor;
    Etcdserverpb__InternalRaftRequest *request = (void *)message_unpack(descriptor, data, arena, NULL);
    if (request == NULL) return;
    if (request->header != NULL) decoded->user = request->header->username;
    request->header = NULL;
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        ProtobufCMessage *message = *(ProtobufCMessage **)(void *)((uint8_t *)request + field->offset);
        if (message == NULL) continue;
        decoded->kind = field->name;
        hide_secrets_and_values(message, shows_values, arena);
        json_write(&decoded->json, message, JSON_READABLE);
        return;
    }
}

static void decode_entry(const struct salvaged_entry *entry, bool shows_values, struct arena *arena,
                         struct decoded *decoded)
{
    struct bytes v2;
    decoded->kind = "unknown";
    decoded->user = "";
    buf_clear(&decoded->json);
    if (entry->type != RAFT_ENTRY_NORMAL)
        decode_member_change(entry->data, decoded);
    else if (entry->data.size == 0)
        decoded->kind = "new_leader";
    else if (cluster_find_v2_request(entry->data, &v2))
        decode_v2_request(v2, arena, decoded);
    else
        decode_request(entry->data, shows_values, arena, decoded);
    if (decoded->json.size == 0) buf_append_string(&decoded->json, "{}");
}

/* ---- printing ---- */

static void format_entry(struct buf *out, const struct salvaged_entry *entry, struct decoded *decoded,
                         bool is_committed, bool as_json)
{
    if (as_json) {
        json_open(out, NULL, '{');
        json_add_uint(out, "index", entry->index);
        json_add_uint(out, "term", entry->term);
        json_add_bool(out, "committed", is_committed);
        json_add_bool(out, "checked", entry->is_sure);
        json_add_string(out, "user", decoded->user);
        json_add_string(out, "kind", decoded->kind);
        buf_append_bytes(json_key(out, "request"), buf_bytes(&decoded->json));
        json_close_line(out, '}');
        return;
    }

    buf_printf(out, "%8" PRIu64 " %5" PRIu64 "  %s", entry->index, entry->term, decoded->kind);
    if (strcmp(buf_string(&decoded->json), "{}") != 0) {
        buf_append_byte(out, ' ');
        escape_text(out, buf_bytes(&decoded->json));
    }

    if (decoded->user[0] != 0) {
        buf_append_string(out, " by ");
        text_go_quote(out, bytes_from_string(decoded->user));
    }
    buf_printf(out, "%s%s\n", is_committed ? "" : " (not known to be committed)",
               entry->is_sure ? "" : " (doubtful)");
}

static struct error *print_entries(struct shell *shell, const struct flag_set *flags, uint64_t first_index,
                                   const struct salvaged_entries *entries)
{
    bool as_json = shell->style.format == OUTPUT_JSON;
    uint64_t last = flag_uint(flags, "to") == 0 ? UINT64_MAX : flag_uint(flags, "to");
    size_t first = salvaged_position(entries, first_index);
    struct arena *arena = arena_new();
    struct decoded decoded = {0};
    struct buf out = {0};
    struct error *error = NULL;
    if (!as_json) shell_print(shell, "%8s %5s  %s\n", "INDEX", "TERM", "REQUEST");

    for (size_t at = first; error == NULL && at < entries->count && entries->items[at].index <= last; at++) {
        const struct salvaged_entry *entry = &entries->items[at];
        if (at > first && entry->index != entry[-1].index + 1)
            shell_print_error(shell, "entries %" PRIu64 " to %" PRIu64 " are not in the log\n",
                              entry[-1].index + 1, entry->index - 1);
        arena_reset(arena);
        buf_clear(&out);
        decode_entry(entry, flag_bool(flags, "values"), arena, &decoded);
        format_entry(&out, entry, &decoded, entry->index <= entries->commit, as_json);
        error = shell_print_checked(shell, buf_bytes(&out));
    }

    buf_deinit(&out);
    buf_deinit(&decoded.json);
    arena_free(arena);
    return error;
}

static struct error *read_log(struct stored_input *input, const struct invocation *line,
                              struct salvaged_log *log)
{
    TRY(stored_input_open_word(input, line));
    const struct opened *opened = &input->opened;
    const char *path = opened->path, *wal = opened->wal;
    struct datadir directory = {0};
    if (unpacked_fs_stat(opened->fs, path, &(struct stat){0}) != 0) return etcdutl_stat(path);
    if (opened->member != NULL && datadir_find(&directory, opened->fs, opened->member, wal))
        wal = arena_strdup(input->shell->arena, directory.wal);
    datadir_deinit(&directory);

    if (wal[0] != '\0') TRY(salvaged_log_read(opened->fs, wal, input->shell->arena, log));
    if (log->has_segments) return NULL;
    return error_new(ERROR_NOT_FOUND,
                     "there is no log in %s: name a data directory, or the member's --wal-dir", path);
}

static int run_log(struct shell *shell, const struct invocation *line)
{
    struct salvaged_log log = {0};
    if (line->words.count != 1)
        return etcdutl_misuse(shell, line, "accepts 1 arg(s), received %zu", line->words.count);
    uint64_t first_index;
    if (!text_parse_uint64(flag_string(&line->flags, "from"), 0, &first_index, NULL))
        return etcdutl_misuse(shell, line, "beside a directory, --from takes the index of an entry");
    int status = etcdutl_set_text_format(shell, line);
    if (status != SHELL_OK) return status;
    struct stored_input input;
    stored_input_init(&input, shell, NULL);
    struct error *error = read_log(&input, line, &log);
    if (error == NULL) error = print_entries(shell, &line->flags, first_index, &log.entries);
    if (error == NULL && log.fault != NULL)
        shell_print_error(shell, "the log is incomplete: %s\n", log.fault);
    salvaged_log_deinit(&log);
    stored_input_deinit(&input);
    return error == NULL ? SHELL_OK : etcdutl_fail(shell, SHELL_FAILED, error);
}

const struct command etcdutl_log = {
    .name = "log",
    .topic = TOPIC_FILES,
    .usage = "<directory> [options]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Prints the entries of a member's write-ahead log",
    .examples = "log m1.etcd --values",
    .description = "An entry is a request; it may have been rejected when it was applied. With -w json, each "
                   "is one line of JSON.",
    .flags = log_flags,
    .operand = OPERAND_SOURCE_WORD,
    .run = run_log,
};
