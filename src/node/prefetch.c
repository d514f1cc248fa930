/* An entry cannot stop halfway, and all later ones wait for it. So it should find its rows in the page cache: those that
 * it compares, keeps a part of or returns, and the previous values that the guard counts. A dry run looks for these rows
 * and changes nothing (mvcc/kv_dry_run.h). A write gets dry runs at up to four stages:
 *
 *     before it is proposed   on its client's member. Writes to other keys overtake it (write_order.h).
 *     while it is saved       on every member whose cache is cold. Nobody waits, and the disk works meanwhile.
 *     while it is queued      behind an entry that waits for pages, so that a backlog waits once for the disk.
 *     before it is applied    on every member. Later entries wait too, but the node does all its other work.
 *
 * Only the last one is needed; the others make it unlikely to miss. None of them decides anything but when an entry is
 * applied, so members with different caches get the same results.
 *
 * A write that will be refused gets none. Otherwise anybody could have the whole database read, and could tell
 * from the time of the refusal how a compare on a forbidden key came out.
 */
#include "node/prefetch.h"

#include "api/message.h"
#include "base/container.h"
#include "mvcc/kv_dry_run.h"
#include "node/cost.h"
#include "node/page_fetch.h"
#include "node/propose.h"
#include "node/queuing.h"
#include "node/snapshot.h"
#include "node/write_order.h"

#include <sys/param.h>

enum {
    /* The early dry runs may run on an I/O thread. So they skip writes with more rows than this, and stop for
     * this run of the node once they have looked for as many. */
    EARLY_ROWS_MAX = 4096,
    ROWS_PER_ENTRY = 16, /* what decoding an entry counts as, towards that limit */
};

struct node_prefetch {
    uint64_t entry;          /* the index of the entry that is next to be applied */
    unsigned fetches;        /* fetches made for that entry so far */
    uint64_t backlog_cached; /* dry runs have found the pages of the waiting entries up to this index */
};

void node_prefetch_init(struct node *node)
{
    node->prefetch = arena_zalloc(node->parts, sizeof(*node->prefetch));
}

/* The writes that may read rows. */
static const struct kind {
    enum node_field field;
    enum node_operation operation;
    const ProtobufCMessageDescriptor *descriptor;
} kinds[] = {
    {NODE_FIELD_PUT, NODE_PUT, &etcdserverpb__put_request__descriptor},
    {NODE_FIELD_TXN, NODE_TXN, &etcdserverpb__txn_request__descriptor},
    {NODE_FIELD_DELETE_RANGE, NODE_DELETE_RANGE, &etcdserverpb__delete_range_request__descriptor},
    {NODE_FIELD_LEASE_REVOKE, NODE_LEASE_REVOKE, &etcdserverpb__lease_revoke_request__descriptor},
};

static const struct kind *kind_of(uint32_t field)
{
    for (const struct kind *kind = kinds; kind < kinds + sizeof(kinds) / sizeof(kinds[0]); kind++)
        if (kind->field == field) return kind;
    return NULL;
}

bool node_entry_reads_rows(uint32_t field)
{
    return kind_of(field) != NULL;
}

/* ---- the dry run of one write ---- */

static void dry_run_revoke(struct node *node, struct kv_dry_run *dry_run,
                           const Etcdserverpb__LeaseRevokeRequest *request)
{
    struct lessor_keys keys = {0};
    if (dry_run->wants_previous == NULL) return;
    lessor_list_keys(node->lessor, request->id, &keys);
    kv_dry_run_revoke(dry_run, keys.items, keys.count);
    lessor_keys_deinit(&keys);
}

static void dry_run_write(struct node *node, uint32_t field, const void *message, bool answers)
{
    const struct node_guard *guard = node->config.guard;
    struct kv_dry_run dry_run = {.kv = &node->kv, .answers = answers};
    if (guard != NULL && guard->reads_previous(guard->context, BYTES_EMPTY)) {
        dry_run.wants_previous = guard->reads_previous;
        dry_run.context = guard->context;
    }

    if (field == NODE_FIELD_PUT)
        kv_dry_run_put(&dry_run, message);
    else if (field == NODE_FIELD_TXN)
        kv_dry_run_txn(&dry_run, message);
    else if (field == NODE_FIELD_DELETE_RANGE)
        kv_dry_run_delete(&dry_run, message);
    else
        dry_run_revoke(node, &dry_run, message);
}

static bool can_read(const struct node *node)
{
    return !node_is_installing(node) && !node_needs_repair(node);
}

/* ---- before a write is proposed ---- */

/* Under full load with a warm cache, the dry run costs every write more than a rare miss would. */
static bool is_worth_a_dry_run(const struct node *node)
{
    enum { BUSY_PROPOSALS = 8 };
    return node_cache_is_cold(node) || node_waiter_count(node) + node_queued_writes(node) < BUSY_PROPOSALS;
}

bool node_write_waits_for_pages(struct node *node, struct node_request *request)
{
    enum node_field field = node_operation_row(request->operation)->field;
    if (!is_worth_a_dry_run(node) || !node_entry_reads_rows(field) || !can_read(node) ||
        node_rows_of(request) > EARLY_ROWS_MAX || request->node.missed.fetches >= NODE_FETCHES_IN_A_ROW)
        return false;
    if (!node_expects_to_accept(node, request)) return false;

    node_cached_begin(node);
    dry_run_write(node, field, request->message, true);
    if (!node_dry_run_end(node, &request->node.missed)) return false;

    node_keep_turn(node, request);
    return node_waits_for_fetch(node, request);
}

/* ---- before an entry is applied ---- */

enum node_entry_pages node_prefetch_entry(struct node *node, const struct node_application *application)
{
    struct node_prefetch *prefetch = node->prefetch;
    if (prefetch->entry != application->entry->index) prefetch->fetches = 0;
    prefetch->entry = application->entry->index;
    if (prefetch->fetches >= NODE_FETCHES_IN_A_ROW) {
        node->more = node->more || node->run_is_brief;
        return node->run_is_brief ? NODE_PAGES_LATER : NODE_PAGES_TOO_MANY;
    }

    node_cached_begin(node);
    dry_run_write(node, application->view.field, application->message, application->response != NULL);
    if (!node_dry_run_end(node, node_scan_missed(node, NODE_SCAN_ENTRY))) return NODE_PAGES_CACHED;
    prefetch->fetches++;
    return NODE_PAGES_LATER;
}

/* ---- while entries are being saved or wait to be applied ---- */

/* Makes a dry run of an entry that is not next to be applied. Earlier entries may still change which rows it
 * reads, but that causes no miss: the rows that they write are in memory. Returns about how many rows it has
 * looked for. */
static uint64_t prefetch_early(struct node *node, const struct raft_entry *entry)
{
    struct node_entry_view view;
    if (entry->type != RAFT_ENTRY_NORMAL || !node_view_entry(blob_bytes(entry->data), &view)) return 0;
    const struct kind *kind = kind_of(view.field);
    if (kind == NULL) return 0;

    arena_reset(node->arena);
    struct node_request request = {.operation = kind->operation};
    request.message = message_borrow(kind->descriptor, view.message, node->arena, NULL);
    if (request.message == NULL) return 0;
    if (node_entry_refusal(node, view.field, request.message, &view.identity) != API_OK) return 0;

    request.node.demand = node_demand_of(node, &request);
    uint64_t rows = node_rows_of(&request);
    if (rows > EARLY_ROWS_MAX) return 0;
    dry_run_write(node, view.field, request.message, false);
    return rows;
}

/* The consecutive entries that get dry runs at one time. */
struct window {
    uint64_t last; /* the index of the last entry that has had its dry run, or needs none */
    uint64_t rows; /* the rows of the dry runs so far */
};

static bool is_full(const struct window *window)
{
    return window->rows >= EARLY_ROWS_MAX;
}

static void prefetch_entries(struct node *node, const struct raft_entry *entries, size_t count,
                             struct window *window)
{
    if (count == 0 || entries[count - 1].index <= window->last) return;
    for (size_t i = 0; i < count && !is_full(window); i++) {
        if (entries[i].index <= window->last) continue;
        window->rows += ROWS_PER_ENTRY + prefetch_early(node, &entries[i]);
        window->last = entries[i].index;
    }
}

/* Each entry passes through node->log_writes in only one run, so it gets one try. */
static void prefetch_log_writes(struct node *node)
{
    struct window window = {0};
    node_cached_begin(node);
    for (struct mail *mail = node->log_writes.oldest; mail != NULL && !is_full(&window); mail = mail->next) {
        const struct node_log_write *write = CONTAINER(mail, struct node_log_write, mail);
        prefetch_entries(node, write->entries, write->entry_count, &window);
    }
    node_dry_run_end(node, NULL);
}

/* A dry run cannot see below a missing branch page of the database's tree, nor past a compare whose value is
 * missing. So the same entries get dry runs until one misses nothing. */
static void prefetch_backlog(struct node *node)
{
    struct node_prefetch *prefetch = node->prefetch;
    struct window window = {.last = MAX(prefetch->entry, prefetch->backlog_cached)};
    node_cached_begin(node);
    for (const struct node_apply_batch *batch = STAILQ_FIRST(&node->apply_queue);
         batch != NULL && !is_full(&window); batch = STAILQ_NEXT(batch, link))
        prefetch_entries(node, batch->message.entries.items, batch->message.entries.count, &window);
    if (!node_dry_run_end(node, node_scan_missed(node, NODE_SCAN_BACKLOG)))
        prefetch->backlog_cached = window.last;
}

void node_prefetch_ahead(struct node *node)
{
    if (!node_cache_is_cold(node) || !can_read(node)) return;
    if (node_scan_waits(node, NODE_SCAN_ENTRY) && !node_scan_waits(node, NODE_SCAN_BACKLOG))
        prefetch_backlog(node);
    prefetch_log_writes(node);
}
