/* Removes the rows of compacted revisions a few at a time, and answers the requests that wait for that. */
#include "node/compaction.h"

#include "base/log_code.h"
#include "node/page_fetch.h"
#include "node/persist.h"

struct node_compaction {
    size_t rows;     /* rows visited in the current batch */
    uint64_t began;  /* the start, by node_clock; 0: no compaction is running */
    int64_t next_at; /* when the next batch may begin */
};

void node_compaction_init(struct node *node)
{
    node->compaction = arena_zalloc(node->parts, sizeof(*node->compaction));
}

static void log_compaction(struct node *node, int64_t revision, uint64_t took)
{
    struct mvcc_hash hashes[MVCC_STORED_HASHES_MAX];
    size_t count = mvcc_stored_hashes(node->store, hashes);
    uint64_t size = backend_size(node->backend), in_use = backend_size_in_use(node->backend);
    bool has_hash = count > 0 && hashes[count - 1].revision == revision;
    log_info(node->logger, "finished scheduled compaction", LOG_INT("compact-revision", revision),
             LOG_DURATION("took", took),
             has_hash ? LOG_UINT("hash", hashes[count - 1].hash)
                      : (struct log_field){.kind = LOG_FIELD_ABSENT},
             LOG_UINT("current-db-size-bytes", size), LOG_SIZE("current-db-size", size),
             LOG_UINT("current-db-size-in-use-bytes", in_use), LOG_SIZE("current-db-size-in-use", in_use),
             LOG_CODE(COMPACTS));
}

/* A node that is stopping compacts no further, because the next start resumes the compaction. Nor does a node
 * that serves from a damaged database: it would have to give up its data if a commit met the damage. */
static bool can_compact(const struct node *node)
{
    return !node->stopped && !node_is(node, FITNESS_DATA_DEGRADED) &&
           !node_scan_waits(node, NODE_SCAN_COMPACTION) && mvcc_compact_pending(node->store);
}

static void end_compaction_batch(struct node *node)
{
    node->compaction->rows = 0;
    node->compaction->next_at = node->now + node->config.limits.compaction_pause;
    node->seal_now = true; /* commit after each batch, as etcd does, to free the memory of the deleted rows */
}

/* How many more rows the current batch may visit; at least one. A batch keeps the disk busy with its reads and its
 * commit. So it is smaller while clients need the same disk, and their reads would wait behind it. */
static size_t rows_left_in_batch(const struct node *node)
{
    enum { SHARED_DISK_DIVISOR = 8 };
    size_t limit = node->config.limits.compaction_rows;
    if (node_clients_read_disk(node)) limit /= SHARED_DISK_DIVISOR;
    return limit > node->compaction->rows ? limit - node->compaction->rows : 1;
}

/* Removes a few compacted rows. A batch is spread over several runs, so that requests are answered in between. */
struct error *node_compact_some(struct node *node)
{
    enum { ROWS_PER_RUN = 125 };
    if (!can_compact(node) || node->now < node->compaction->next_at) return NULL;

    int64_t finished = 0;
    uint64_t before = mvcc_compacted_rows(node->store);
    uint64_t began = node_clock(node);
    size_t left = rows_left_in_batch(node);
    size_t rows = left < ROWS_PER_RUN ? left : ROWS_PER_RUN;
    if (node->compaction->began == 0) node->compaction->began = began;

    node_cached_begin(node);
    TRY(node_cached_end(node, mvcc_compact_step(node->store, rows, &finished),
                        node_scan_missed(node, NODE_SCAN_COMPACTION)));
    metric_add(&node->metrics.compacted_keys, mvcc_compacted_rows(node->store) - before);
    metric_observe(&node->metrics.compaction_pause, node_clock(node) - began);
    if (node_scan_waits(node, NODE_SCAN_COMPACTION)) return NULL;

    node->compaction->rows += rows;
    if (rows == left || finished != 0)
        end_compaction_batch(node);
    else
        node->more = true;

    if (finished != 0) {
        log_compaction(node, finished, node_clock(node) - node->compaction->began);
        metric_observe(&node->metrics.compaction_total, node_clock(node) - node->compaction->began);
        node->compaction->began = 0;
        metric_set(&node->metrics.db_compaction_last, (int64_t)(node->wall_ms / 1000));
    }
    return NULL;
}

/* Answers physical compactions once the removal of their rows is committed. */
void node_answer_compactions(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_COMPACTIONS])) != NULL) {
        if (node_is(node, FITNESS_DATA_DEGRADED))
            request->error = API_ERROR_UNFIT;
        else if (mvcc_compact_finished(node->store) < request->node.revision ||
                 !node_is_settled(node, request))
            return;
        node_queue_remove(request);
        node_trace_compaction(node, request);
        node_begin_response(node);
        node_reply(node, request, request->error); /* the result of applying the compaction */
    }
}

int64_t node_compaction_wake_at(const struct node *node)
{
    return can_compact(node) ? node->compaction->next_at : INT64_MAX;
}

void node_restart_compaction(struct node *node)
{
    node->compaction->began = 0;
    node->compaction->next_at = node->now;
}
