/* A whole member on a simulated disk, with its accounting and audit log, gets a sequence of requests. The input is a list of
 * steps: a byte that selects a method or an event, a byte for the size of the request, and the request.
 *
 * Nothing may crash, every request comes back, and the member starts again after a kill. Each line of the audit log is JSON. */
#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "server/accounting/accounting_internal.h"
#include "server/accounting/audit_file.h"
#include "sim/sim_cluster.h"
#include "tests/fuzz/fuzz.h"

#include <jansson.h>

#define ASKS(name)                                                                                           \
    {                                                                                                        \
        API_METHOD_##name, NODE_##name                                                                       \
    }
static const struct {
    enum api_method_id method;
    enum node_operation operation;
} methods[] = {
    ASKS(PUT),
    ASKS(RANGE),
    ASKS(DELETE_RANGE),
    ASKS(TXN),
    ASKS(COMPACT),
    ASKS(LEASE_GRANT),
    ASKS(LEASE_REVOKE),
    ASKS(LEASE_KEEP_ALIVE),
    ASKS(LEASE_TIME_TO_LIVE),
    ASKS(LEASE_LEASES),
    ASKS(USER_ADD),
    ASKS(USER_GRANT_ROLE),
    ASKS(AUTH_ENABLE),
    ASKS(AUTH_DISABLE),
    ASKS(AUTH_STATUS),
    ASKS(USER_GET),
    ASKS(USER_LIST),
    ASKS(USER_DELETE),
    ASKS(USER_REVOKE_ROLE),
    ASKS(ROLE_ADD),
    ASKS(ROLE_GET),
    ASKS(ROLE_LIST),
    ASKS(ROLE_DELETE),
    ASKS(ROLE_GRANT_PERMISSION),
    ASKS(ROLE_REVOKE_PERMISSION),
    ASKS(ALARM),
    ASKS(STATUS),
    ASKS(HASH),
    ASKS(HASH_KV),
    ASKS(USAGE),
    ASKS(MEMBER_LIST),
    ASKS(MEMBER_UPDATE),
    ASKS(MOVE_LEADER),
};
enum {
    METHODS = sizeof(methods) / sizeof(methods[0]),
    WAIT = METHODS,
    KILL,
    CHOICES,
    AS_OTHER = 0x80,
    STEPS_MAX = 40
};

static struct {
    struct sim_cluster *cluster;
    struct arena *arena;
    size_t waiting;
} world;

/* ---- in place of audit_file.c ---- */

struct error *audit_file_open(const char *path, const char *rotation, const struct logger *logger,
                              struct audit_file **file)
{
    (void)path, (void)rotation, (void)logger;
    *file = NULL;
    return NULL;
}

struct error *audit_file_start(struct audit_file *file)
{
    (void)file;
    return NULL;
}

void audit_file_close(struct audit_file *file, const struct audit_mark *end)
{
    (void)file, (void)end;
}

struct audit_past audit_file_read_past(struct audit_file *file, const char *folder, uint64_t member_id)
{
    (void)file, (void)folder, (void)member_id;
    return (struct audit_past){0};
}

void audit_file_add(struct audit_file *file, struct bytes line, struct audit_span revisions)
{
    (void)file, (void)revisions;
    json_t *parsed =
        json_loadb((const char *)line.data, line.size, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);
    if (parsed == NULL) fwrite(line.data, 1, line.size, stderr);
    FUZZ_CHECK(parsed != NULL && memchr(line.data, '\n', line.size) == line.data + line.size - 1);
    json_decref(parsed);
}

void audit_file_drop(struct audit_file *file)
{
    (void)file;
}

void audit_file_write_metrics(struct metrics_writer *writer, struct audit_file *file)
{
    (void)writer, (void)file;
}

/* ---- the member ---- */

static void on_reply(void *context, size_t member, struct node_request *request)
{
    (void)context, (void)member;
    world.waiting--;
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
}

static void pass(int64_t time)
{
    for (int64_t until = sim_cluster_now(world.cluster) + time; sim_cluster_step(world.cluster, until);) {
    }
    FUZZ_CHECK(sim_cluster_is_up(world.cluster, 0));
}

static uint8_t kind_of_step(uint8_t choice)
{
    return (uint8_t)(choice % AS_OTHER % CHOICES);
}

static void ask(uint8_t choice, struct bytes raw, struct connection *connection)
{
    size_t row = kind_of_step(choice);
    const void *message = message_borrow_request(api_method(methods[row].method)->request, &raw,
                                                 (struct message_lender){0}, world.arena, NULL);
    if (message == NULL) return;
    struct node_request *request = arena_alloc(world.arena, sizeof(*request));
    *request = (struct node_request){
        .operation = methods[row].operation,
        .message = message,
        .raw = raw,
        .identity = {.kind = NODE_IDENTITY_CERTIFICATE,
                     .text = (choice & AS_OTHER) != 0 ? BYTES_LITERAL("u") : BYTES_LITERAL("root"),
                     .origin = {.connection = connection, .method = methods[row].method}},
    };
    world.waiting++;
    sim_cluster_submit(world.cluster, 0, request);
    pass(2 * MILLISECOND);
}

static void play(struct bytes input, struct connection *connection)
{
    fuzz_must(sim_cluster_start(world.cluster, 0));
    pass(2 * SECOND);
    for (size_t at = 0, steps = 0; at + 2 <= input.size && steps < STEPS_MAX; steps++) {
        uint8_t choice = input.data[at], kind = kind_of_step(choice);
        size_t size = input.data[at + 1] < input.size - at - 2 ? input.data[at + 1] : input.size - at - 2;
        if (kind == KILL) {
            sim_cluster_kill(world.cluster, 0);
            fuzz_must(sim_cluster_start(world.cluster, 0));
        }
        if (kind < METHODS)
            ask(choice, bytes_of(input.data + at + 2, size), connection);
        else
            pass(2 * SECOND);
        at += 2 + size;
    }
    pass(100 * MILLISECOND);
    fuzz_must(sim_cluster_stop(world.cluster, 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct audit *audit;
    struct audit_options options = {.path = "-",
                                    .rotation = "",
                                    .events = "changes,reads,refusals",
                                    .prefixes = "",
                                    .excluded_prefixes = size % 2 == 0 ? "" : "b"};
    fuzz_must(audit_open(&options, &log_discard, &audit));
    audit_set_member(audit, 1, "");
    struct accounting *accounting = accounting_new(1, audit);
    struct connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->names = caller_new(&(struct caller_names){.address = BYTES_LITERAL("10.0.0.7:1")});
    world.arena = arena_new();
    world.cluster =
        sim_cluster_new(&(const struct sim_cluster_options){.seed = 1,
                                                            .members = 1,
                                                            .snapshot_count = 10,
                                                            .wal_segment_size = 1 << 14,
                                                            .logger = &log_discard,
                                                            .observers = accounting_observer(accounting),
                                                            .on_reply = on_reply});
    play(bytes_of(data, size), connection);
    FUZZ_CHECK(world.waiting == 0);
    sim_cluster_free(world.cluster);
    accounting_apply_note(accounting, NULL, &(struct note){.connection = connection, .is_last = true});
    accounting_free(accounting);
    audit_close(audit);
    arena_free(world.arena);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    const struct bytes seeds[] = {
        /* grant, put with the lease, range, transaction, wait, compact, kill, delete, hash */
        BYTES_LITERAL("\5\4\10\2\20\7"
                      "\0\10\n\1a\22\1v\30\7"
                      "\1\6\n\1a\22\1z"
                      "\3\16\n\3\32\1a\22\7\22\5\n\1b\22\0"
                      "\41\0"
                      "\4\2\10\2"
                      "\42\0"
                      "\2\6\n\1a\22\1z"
                      "\34\2\10\3"),
        /* users, a role and its permission; then a put of the other user, and a kill */
        BYTES_LITERAL("\12\12\n\4root\32\2\10\1"
                      "\13\14\n\4root\22\4root"
                      "\12\7\n\1u\32\2\10\1"
                      "\23\3\n\1r"
                      "\27\12\n\1r\22\5\10\2\22\1a"
                      "\13\6\n\1u\22\1r"
                      "\14\0"
                      "\200\3\n\1a"
                      "\200\3\n\1b"
                      "\42\0"
                      "\17\3\n\1u"),
        /* an alarm, a put under it, usage and status */
        BYTES_LITERAL("\31\6\10\1\20\1\30\1"
                      "\0\3\n\1a"
                      "\35\0"
                      "\32\0"),
    };
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_bytes(out, seeds[number]);
    return true;
}
