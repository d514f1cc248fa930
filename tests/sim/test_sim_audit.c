/* The audit log is complete, or says where it is not. Three simulated members run the server's accounting, and clients
 * write without waiting. Members stall, are partitioned, catch up by snapshots, stop, are killed and lose power;
 * requests time out, and leases expire.
 *
 *     test_sim_audit                        a fixed set of seeds
 *     test_sim_audit FIRST COUNT            other seeds
 *
 * Each change that any member applies must in the end have a line with its argument, or lie in a gap of the member that
 * has proposed it. Without kills and snapshots there must be no gap, and no change of keys may ever have two lines.
 * This file stands in for audit_file.c: lines reach the disk at random times, and a kill loses the others.
 */
#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/wire.h"
#include "mvcc/store.h"
#include "server/accounting/accounting_internal.h"
#include "server/accounting/audit_file.h"
#include "sim/sim_cluster.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

enum { DEFAULT_SEEDS = 30, MEMBERS = 3, STEPS = 400, CHANGES_MAX = 8192, NAME_SIZE = 40 };

#define REQUIRE(condition, ...)                                                                              \
    do {                                                                                                     \
        if (condition) break;                                                                                \
        fprintf(stderr, "seed %llu: ", (unsigned long long)world.seed);                                      \
        fprintf(stderr, __VA_ARGS__);                                                                        \
        abort();                                                                                             \
    } while (false)

struct audit_file {
    json_t *written, *waiting;
    struct audit_past past;
};

struct place {
    uint64_t id;
    struct audit_file file;
    struct audit *audit;
    struct accounting *accounting;
    struct connection *connection;
};

/* What an entry has done, and a text that its line must have. */
struct change {
    uint64_t proposal;
    int64_t revision;
    bool is_of_keys;
    char argument[NAME_SIZE];
};

struct call {
    struct node_request request;
    struct arena *arena;
};

static struct {
    uint64_t seed;
    struct rng rng;
    struct sim_cluster *cluster;
    struct place places[MEMBERS];
    struct node_observer observers[MEMBERS];
    struct change changes[CHANGES_MAX]; /* by the index of the entry */
    bool is_gentle;                     /* no kills and no snapshots */
    int serial;
} world;

static struct {
    uint64_t changes, in_gaps, without_address, given_up, installs;
} totals;

static void must(struct error *error)
{
    REQUIRE(error == NULL, "%s\n", error->text);
}

/* ---- the file ---- */

static int64_t number_in(const json_t *line, const char *name)
{
    return json_integer_value(json_object_get(line, name));
}

struct error *audit_file_open(const char *path, const char *rotation, const struct logger *logger,
                              struct audit_file **file)
{
    (void)rotation, (void)logger;
    *file = &world.places[path[0] - '0'].file;
    return NULL;
}

struct error *audit_file_start(struct audit_file *file)
{
    (void)file;
    return NULL;
}

static void write_some(struct audit_file *file, size_t count)
{
    for (; count > 0 && json_array_size(file->waiting) > 0; count--) {
        json_t *line = json_array_get(file->waiting, 0);
        int64_t revision = number_in(line, "revision") + number_in(line, "to_revision");
        if (revision != 0) file->past.last_revision = revision;
        json_array_append(file->written, line);
        json_array_remove(file->waiting, 0);
    }
}

void audit_file_close(struct audit_file *file, const struct audit_mark *end)
{
    if (end != NULL) {
        write_some(file, SIZE_MAX);
        file->past.whole = *end;
    }
    json_array_clear(file->waiting);
}

struct audit_past audit_file_read_past(struct audit_file *file, const char *folder, uint64_t member_id)
{
    (void)folder, (void)member_id;
    struct audit_past past = file->past;
    file->past.is_known = true;
    return past;
}

void audit_file_add(struct audit_file *file, struct bytes line, struct audit_span revisions)
{
    json_t *parsed = json_loadb((const char *)line.data, line.size, JSON_REJECT_DUPLICATES, NULL);
    REQUIRE(parsed != NULL && revisions.to > 0, "a bad line: %.*s", (int)line.size, line.data);
    json_array_append_new(file->waiting, parsed);
}

void audit_file_drop(struct audit_file *file)
{
    (void)file;
}

void audit_file_write_metrics(struct metrics_writer *writer, struct audit_file *file)
{
    (void)writer, (void)file;
}

/* ---- members ---- */

static void note_change(const struct node_effect *effect)
{
    bool is_named = effect->kind == NODE_APPLY_AUTH_ROLE_ADD;
    if (effect->status != API_OK || (effect->change_count == 0 && effect->lease == 0 && !is_named)) return;
    REQUIRE(effect->index < CHANGES_MAX, "too many entries\n");
    struct change *change = &world.changes[effect->index];
    *change = (struct change){effect->proposal, effect->revision, effect->change_count > 0, ""};
    /* A role's name follows the tag and the length of its field. */
    struct bytes name = change->is_of_keys ? effect->changes[0].key
                        : is_named         ? bytes_of(effect->encoded.data + 2, effect->encoded.size - 2)
                                           : BYTES_EMPTY;
    if (name.size > 0)
        snprintf(change->argument, NAME_SIZE, "\"%.*s\"", (int)name.size, name.data);
    else
        snprintf(change->argument, NAME_SIZE, "\"%016llx\"", (unsigned long long)effect->lease);
}

static void on_effect(void *context, struct node *node, const struct node_effect *effect)
{
    note_change(effect);
    accounting_observer(context)->on_effect(context, node, effect);
}

/* The first call of each run. From then on the node talks to the accounting. */
static void on_start(void *context, struct node *node, const struct node_position *position)
{
    struct place *place = context;
    struct node_observer *observer = &world.observers[place - world.places];
    const char path[] = {(char)('0' + (place - world.places)), 0};
    place->id = position->next_proposal >> 48;
    struct audit_options options = {
        .path = path, .rotation = "", .events = "changes", .prefixes = "", .excluded_prefixes = ""};
    must(audit_open(&options, &log_discard, &place->audit));
    audit_set_member(place->audit, place->id, "");
    place->accounting = accounting_new(place->id, place->audit);
    place->connection = mem_zalloc(1, sizeof(*place->connection));
    place->connection->names = caller_new(&(struct caller_names){.address = BYTES_LITERAL("10.0.0.7:1")});
    *observer = *accounting_observer(place->accounting);
    observer->on_effect = on_effect;
    observer->on_position(observer->context, node, position);
}

static void start(size_t member)
{
    world.observers[member] =
        (struct node_observer){.on_position = on_start, .context = &world.places[member]};
    must(sim_cluster_start(world.cluster, member));
}

static void end(size_t member, bool is_orderly)
{
    struct place *place = &world.places[member];
    sim_cluster_resume(world.cluster, member);
    if (is_orderly)
        must(sim_cluster_stop(world.cluster, member));
    else if (rng_chance(&world.rng, 1, 2))
        sim_cluster_kill(world.cluster, member);
    else
        sim_cluster_crash(world.cluster, member, FS_SIM_RANDOM);
    accounting_apply_note(place->accounting, NULL,
                          &(struct note){.connection = place->connection, .is_last = true});
    accounting_free(place->accounting);
    /* The simulator stops the node of a killed member to get its requests back. A process would not get that far. */
    struct audit_file kept = place->file;
    if (!is_orderly) json_array_clear(place->file.waiting);
    audit_close(place->audit);
    if (!is_orderly) place->file = kept;
}

/* ---- clients ---- */

static void on_reply(void *context, size_t member, struct node_request *request)
{
    struct call *call = (struct call *)request;
    (void)context, (void)member;
    totals.given_up += request->error != API_OK && request->node.id != 0 && !request->node.applied;
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
    arena_free(call->arena);
    free(call);
}

static void on_watch(void *context, size_t member, struct watch_message *message)
{
    (void)context, (void)member, (void)message;
}

/* Each request names something new, and a put may join one of the last leases. */
static void ask(size_t member)
{
    static const struct {
        enum node_operation operation;
        enum api_method_id method;
    } kinds[] = {{NODE_PUT, API_METHOD_PUT},
                 {NODE_PUT, API_METHOD_PUT},
                 {NODE_DELETE_RANGE, API_METHOD_DELETE_RANGE},
                 {NODE_LEASE_GRANT, API_METHOD_LEASE_GRANT},
                 {NODE_LEASE_REVOKE, API_METHOD_LEASE_REVOKE},
                 {NODE_ROLE_ADD, API_METHOD_ROLE_ADD}};
    size_t kind = rng_below(&world.rng, sizeof(kinds) / sizeof(kinds[0]));
    enum api_method_id method = kinds[kind].method;
    struct call *call = mem_zalloc(1, sizeof(*call));
    call->arena = arena_new();
    int serial = ++world.serial,
        recent = serial - (int)rng_below(&world.rng, serial < 8 ? (uint64_t)serial : 8);
    char *name = arena_printf(call->arena, "n%d", method == API_METHOD_DELETE_RANGE ? recent : serial);
    struct buf raw = {0};
    if (method == API_METHOD_LEASE_GRANT) wire_uint_field(&raw, 1, 3);
    if (method == API_METHOD_LEASE_GRANT) wire_uint_field(&raw, 2, (uint64_t)serial);
    if (method == API_METHOD_LEASE_REVOKE) wire_uint_field(&raw, 1, (uint64_t)recent);
    if (raw.size == 0) wire_bytes_field(&raw, 1, bytes_from_string(name));
    if (kind == 0) wire_uint_field(&raw, 3, (uint64_t)recent);
    call->request = (struct node_request){
        .operation = kinds[kind].operation,
        .raw = arena_copy(call->arena, buf_bytes(&raw)),
        .identity.origin = {.connection = world.places[member].connection, .method = method},
    };
    buf_deinit(&raw);
    call->request.message = message_unpack(api_method(method)->request, call->request.raw, call->arena, NULL);
    sim_cluster_submit(world.cluster, member, &call->request);
}

/* ---- a run ---- */

static void pass(int64_t time)
{
    for (int64_t until = sim_cluster_now(world.cluster) + time; sim_cluster_step(world.cluster, until);) {
    }
}

static void partition(size_t member, bool is_deaf, bool is_mute)
{
    for (size_t other = 0; other < MEMBERS; other++) {
        if (other == member) continue;
        sim_network_link(sim_cluster_network(world.cluster), other, member)->cut = is_deaf;
        sim_network_link(sim_cluster_network(world.cluster), member, other)->cut = is_mute;
    }
}

static void recover(size_t member)
{
    if (!sim_cluster_is_up(world.cluster, member)) start(member);
    sim_cluster_resume(world.cluster, member);
    partition(member, false, false);
}

static void disturb(size_t member)
{
    uint64_t what = rng_below(&world.rng, 12);
    if (what > 4 || !sim_cluster_is_up(world.cluster, member))
        recover(member);
    else if (what == 0 && !sim_cluster_is_paused(world.cluster, member))
        sim_cluster_pause(world.cluster, member, false);
    else if (what < 3)
        partition(member, true, what == 1);
    else
        end(member, what == 3 || world.is_gentle);
}

static void step(void)
{
    size_t member = rng_below(&world.rng, MEMBERS);
    for (uint64_t i = rng_below(&world.rng, 4); i > 0 && sim_cluster_is_up(world.cluster, member); i--)
        ask(member);
    pass((int64_t)rng_below(&world.rng, rng_chance(&world.rng, 1, 10) ? 3 * SECOND : 10 * MILLISECOND));
    if (rng_chance(&world.rng, 1, 4)) disturb(member);
    write_some(&world.places[rng_below(&world.rng, MEMBERS)].file, rng_below(&world.rng, 8));
    /* As if tens of thousands of clients had given up since. */
    for (size_t i = 0;
         sim_cluster_is_up(world.cluster, member) && world.serial % 64 == 0 && i < PENDING_AUTHORS_MAX; i++)
        world.places[member].accounting->pending_authors[i].proposal = 0;
}

static void check(const struct change *change)
{
    size_t lines = 0, gaps = 0;
    for (const struct place *place = world.places; place < world.places + MEMBERS; place++) {
        for (size_t i = 0; i < json_array_size(place->file.written); i++) {
            const json_t *line = json_array_get(place->file.written, i);
            REQUIRE(!world.is_gentle || number_in(line, "to_revision") == 0, "a gap without a cause\n");
            gaps += node_proposal_is_of(change->proposal, place->id) &&
                    number_in(line, "from_revision") <= change->revision &&
                    change->revision <= number_in(line, "to_revision");
            if (number_in(line, "revision") != change->revision) continue;
            char *text = json_dumps(line, 0);
            bool fits = strstr(text, change->argument) != NULL &&
                        change->is_of_keys == (json_object_get(line, "keys") != NULL);
            lines += fits;
            totals.without_address += fits && json_object_get(line, "address") == NULL;
            free(text);
        }
    }
    REQUIRE(lines + gaps > 0, "nothing tells of %s at revision %lld\n", change->argument,
            (long long)change->revision);
    REQUIRE(lines < 2 || !change->is_of_keys, "revision %lld has %zu lines\n", (long long)change->revision,
            lines);
    totals.changes++;
    totals.in_gaps += lines == 0;
}

static void run_seed(uint64_t seed)
{
    memset(&world, 0, sizeof(world));
    world.seed = seed;
    world.is_gentle = seed % 3 == 0;
    rng_init(&world.rng, seed);
    world.cluster = sim_cluster_new(&(const struct sim_cluster_options){
        .seed = seed,
        .members = MEMBERS,
        .link = {.delay = MILLISECOND / 2, .jitter = MILLISECOND},
        .snapshot_count = world.is_gentle ? 0 : 20,
        .catch_up_entries = world.is_gentle ? 0 : 5,
        .wal_segment_size = 1 << 16,
        .shortcuts = seed % 2 == 0,
        .logger = &log_discard,
        .observers = world.observers,
        .on_reply = on_reply,
        .on_watch = on_watch,
    });
    for (size_t i = 0; i < MEMBERS; i++) {
        world.places[i].file = (struct audit_file){.written = json_array(), .waiting = json_array()};
        start(i);
    }
    pass(5 * SECOND);
    for (int i = 0; i < STEPS; i++) step();
    for (size_t i = 0; i < MEMBERS; i++) recover(i);
    pass(30 * SECOND);
    for (size_t i = 0; i < MEMBERS; i++) end(i, true);
    for (size_t i = 0; i < CHANGES_MAX; i++)
        if (world.changes[i].proposal != 0) check(&world.changes[i]);
    totals.installs += sim_cluster_installs(world.cluster);
    sim_cluster_free(world.cluster);
    for (size_t i = 0; i < MEMBERS; i++) {
        json_decref(world.places[i].file.written);
        json_decref(world.places[i].file.waiting);
    }
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : argc > 1 ? 1 : DEFAULT_SEEDS;
    for (uint64_t seed = first; seed < first + count; seed++) run_seed(seed);
    printf("%llu seeds: %llu changes, %llu only in gaps, %llu without an address; %llu calls given up, %llu "
           "snapshots\n",
           (unsigned long long)count, (unsigned long long)totals.changes, (unsigned long long)totals.in_gaps,
           (unsigned long long)totals.without_address, (unsigned long long)totals.given_up,
           (unsigned long long)totals.installs);
    REQUIRE(argc > 1 || (totals.in_gaps > 0 && totals.given_up > 0 && totals.installs > 0),
            "the faults are too weak\n");
    return 0;
}
