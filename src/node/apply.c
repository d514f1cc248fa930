/* Applies committed entries. Every member does this in the same order and with the same result. An entry's
 * effects and its index go into the same backend batch. After a restart, entries up to the backend's
 * consistent index are not applied again.
 *
 * Alarms are checked before every write: CORRUPT refuses all writes, NOSPACE those that need space. A write
 * that exceeds the quota is carried out but answered with "no space": all members must do the same, and their
 * database sizes differ.
 */
#include "node/node_internal.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "base/wire.h"
#include "node/authorize.h"
#include "node/comparison.h"
#include "node/cost.h"
#include "node/page_fetch.h"
#include "node/persist.h"
#include "node/prefetch.h"
#include "node/propose.h"
#include "node/queuing.h"
#include "node/replay.h"
#include "node/response_limit.h"
#include "node/snapshot.h"
#include "node/stand_in.h"
#include "node/versions.h"

#include "membership.pb-c.h"

#include <assert.h>
#include <stdlib.h>

enum { ENTRIES_PER_RUN = 4096 };

bool node_alarm_active(const struct node *node, int type)
{
    for (size_t i = 0; i < node->alarm_count; i++)
        if (node->alarms[i].type == type) return true;
    return false;
}

/* ---- parsing an entry ---- */

static bool is_payload_field(uint32_t field)
{
    return (field >= 3 && field <= 11) || (field >= 1000 && field <= 1302);
}

static uint64_t view_header(struct bytes header, struct auth_identity *identity)
{
    struct wire_reader reader = wire_reader_of(header);
    struct wire_field field;
    uint64_t id = 0;
    while (wire_next(&reader, &field)) {
        if (field.number == 1 && field.type == WIRE_VARINT) id = field.value;
        if (field.number == 2 && field.type == WIRE_LENGTH) identity->user = field.bytes;
        if (field.number == 3 && field.type == WIRE_VARINT) identity->revision = field.value;
    }
    return id;
}

bool node_view_entry(struct bytes entry, struct node_entry_view *view)
{
    struct wire_reader reader = wire_reader_of(entry);
    struct wire_field field;
    *view = (struct node_entry_view){0};
    while (wire_next(&reader, &field)) {
        if (field.type == WIRE_VARINT && field.number == 1) {
            if (view->id == 0) view->id = field.value;
        } else if (field.type == WIRE_LENGTH && field.number == NODE_FIELD_HEADER) {
            uint64_t id = view_header(field.bytes, &view->identity);
            if (id != 0) view->id = id;
            view->is_header_last = view->field != 0;
        } else if (field.type == WIRE_LENGTH && field.number == NODE_FIELD_V2) {
            view->field = 0; /* a v2 Request, bare (its fields 3 and 4 are strings) or wrapped */
            return true;
        } else if (field.type == WIRE_LENGTH && is_payload_field(field.number) && view->field == 0) {
            view->field = field.number;
            view->message = field.bytes;
        }
    }
    return !reader.failed;
}

/* ---- effects ---- */

static struct error *notify_watches(struct node *node, struct node_application *application)
{
    struct watch_stats before, after;
    if (node->kv.change_count == 0) return NULL;
    watch_hub_stats(node->watches, &before);
    node_waiting_pause(node); /* a watcher that needs an uncached previous value falls behind instead */
    struct error *error = watch_hub_notify(node->watches, node->kv.changes, node->kv.change_count);
    node_waiting_resume(node);
    watch_hub_stats(node->watches, &after);
    application->events = after.events - before.events;
    return error;
}

static struct error *apply_put(struct node *node, struct node_application *application)
{
    const Etcdserverpb__PutRequest *request = application->message;
    struct kv_header header = node_kv_header(node);
    TRY(kv_put(&node->kv, request, &header, application->response, &application->status));
    return notify_watches(node, application);
}

static struct error *apply_delete_range(struct node *node, struct node_application *application)
{
    struct kv_header header = node_kv_header(node);
    TRY(kv_delete_range(&node->kv, application->message, &header, application->response,
                        &application->status));
    return notify_watches(node, application);
}

static struct error *apply_txn(struct node *node, struct node_application *application)
{
    struct kv_header header = node_kv_header(node);
    metric_add(&node->metrics.txns, 1);
    TRY(kv_txn(&node->kv, application->message, &header, application->response, &application->status));
    if (application->waiter != NULL) application->waiter->read_work = node->kv.search_work;
    return notify_watches(node, application);
}

static void respond_with_header(struct node *node, struct node_application *application)
{
    if (application->response != NULL) node_begin_response(node);
}

static struct error *apply_compaction(struct node *node, struct node_application *application)
{
    const Etcdserverpb__CompactionRequest *request = application->message;
    enum mvcc_status status = mvcc_compact_start(node->store, request->revision);
    if (status == MVCC_OK) {
        node->seal_now = true;
    } else {
        application->status = status == MVCC_COMPACTED ? API_ERROR_COMPACTED : API_ERROR_FUTURE_REVISION;
    }
    respond_with_header(node, application);
    return NULL;
}

static struct error *apply_lease_grant(struct node *node, struct node_application *application)
{
    const Etcdserverpb__LeaseGrantRequest *request = application->message;
    int64_t id = application->waiter != NULL ? application->waiter->node.lease : request->id;
    int64_t ttl = 0;
    application->status = lessor_grant(node->lessor, id, request->ttl, node->now, &ttl);
    if (application->status != API_OK) return NULL;
    application->lease = id;
    metric_add(&node->metrics.leases_granted, 1);
    if (ttl > 0 && ttl < INT32_MAX) metric_observe(&node->metrics.lease_ttl, (uint64_t)(ttl * SECOND));
    respond_with_header(node, application);
    if (application->response != NULL) {
        wire_uint_field_nonzero(application->response, 2, (uint64_t)id);
        wire_uint_field_nonzero(application->response, 3, (uint64_t)ttl);
    }
    return NULL;
}

static struct error *apply_lease_revoke(struct node *node, struct node_application *application)
{
    const Etcdserverpb__LeaseRevokeRequest *request = application->message;
    struct lessor_keys keys = {0};
    application->status = lessor_revoke_begin(node->lessor, request->id, &keys);
    if (application->status != API_OK) return NULL;
    /* One transaction deletes the keys, in bytewise order, before the lease itself. All of this is in one
     * backend batch. */
    kv_revoke(&node->kv, keys.items, keys.count);
    lessor_keys_deinit(&keys);
    TRY(notify_watches(node, application));
    lessor_revoke_end(node->lessor, request->id);
    application->lease = request->id;
    metric_add(&node->metrics.leases_revoked, 1);
    respond_with_header(node, application);
    return NULL;
}

static struct error *apply_lease_checkpoint(struct node *node, struct node_application *application)
{
    const Etcdserverpb__LeaseCheckpointRequest *request = application->message;
    struct version version;
    bool persist =
        node->config.lease_checkpoint_persist ||
        (cluster_version(node->cluster, &version) && version_compare_minor(version, version_of(3, 6)) >= 0);
    for (size_t i = 0; i < request->n_checkpoints; i++)
        lessor_checkpoint(node->lessor, request->checkpoints[i]->id, request->checkpoints[i]->remaining_ttl,
                          persist, node->now);
    return NULL;
}

static struct error *apply_alarm(struct node *node, struct node_application *application)
{
    respond_with_header(node, application);
    node_alarm_apply(node, application->message, application->response);
    return NULL;
}

static struct error *apply_cluster_version(struct node *node, struct node_application *application)
{
    const Membershippb__ClusterVersionSetRequest *request = application->message;
    struct version version;
    if (!version_parse(bytes_from_string(request->ver), &version))
        return error_new(ERROR_CORRUPT,
                         "entry %llu sets the cluster version to \"%s\", which is not a version",
                         (unsigned long long)application->entry->index, request->ver);
    return node_set_cluster_version(node, version, application->entry->index);
}

static struct error *apply_member_attributes(struct node *node, struct node_application *application)
{
    const Membershippb__ClusterMemberAttrSetRequest *request = application->message;
    const Membershippb__Attributes *attributes = request->member_attributes;
    if (attributes == NULL)
        return error_new(ERROR_CORRUPT, "entry %llu sets member attributes but has none",
                         (unsigned long long)application->entry->index);
    const struct cluster_urls urls = {.items = attributes->client_urls, .count = attributes->n_client_urls};
    node_set_attributes(node, application->entry, request->member_id, attributes->name, &urls);
    return NULL;
}

static struct error *apply_downgrade(struct node *node, struct node_application *application)
{
    const Membershippb__DowngradeInfoSetRequest *request = application->message;
    struct cluster_downgrade downgrade = {.enabled = request->enabled};
    if (request->enabled && !version_parse(bytes_from_string(request->ver), &downgrade.target))
        return error_new(ERROR_CORRUPT, "entry %llu enables a downgrade to \"%s\", which is not a version",
                         (unsigned long long)application->entry->index, request->ver);
    node_downgrade_changes(node, request->enabled);
    cluster_set_downgrade(node->cluster, node->backend, downgrade);
    node_log_version(node);
    node->membership_changed = true;
    node_check_version_soon(node);
    if (application->response != NULL) node_begin_downgrade_response(node);
    return NULL;
}

/* ---- functions named in entries.def ---- */

static enum api_error permit_anyone(const struct auth_check *check, const void *message)
{
    (void)check, (void)message;
    return API_OK;
}
static enum api_error permit_admin(const struct auth_check *check, const void *message)
{
    (void)message;
    return auth_check_admin(check->store, check->identity);
}
static enum api_error check_put(const struct auth_check *check, const void *message)
{
    return auth_check_put(check, message);
}
static enum api_error check_delete_range(const struct auth_check *check, const void *message)
{
    return auth_check_delete_range(check, message);
}
static enum api_error check_txn(const struct auth_check *check, const void *message)
{
    return auth_check_txn(check, message);
}
static enum api_error check_lease_revoke(const struct auth_check *check, const void *message)
{
    return auth_check_lease(check, ((const Etcdserverpb__LeaseRevokeRequest *)message)->id, AUTH_WRITE);
}

static uint64_t costs_nothing(const void *message)
{
    (void)message;
    return 0;
}
static uint64_t cost_put(const void *message)
{
    return kv_cost_put(message);
}
static uint64_t cost_txn(const void *message)
{
    return kv_cost_txn(message);
}
static uint64_t cost_grant(const void *message)
{
    (void)message;
    return KV_COST_LEASE_GRANT;
}

#define NONE__descriptor (*(const ProtobufCMessageDescriptor *)NULL)

/* A row of entries.def. */
struct entry_kind {
    enum node_field field;
    const char *field_name;
    const char *name;
    const ProtobufCMessageDescriptor *descriptor; /* NULL: `apply` reads the message */
    node_apply_function *apply;
    enum api_error (*check)(const struct auth_check *check, const void *message);
    enum { APPLIED, REFUSED } when_corrupt;
    uint64_t (*cost)(const void *message); /* bytes it counts against the quota */
};

static const struct entry_kind kinds[NODE_APPLY_KINDS] = {
#define ENTRY(id, field_, field_name_, name_, message_, apply_, check_, when_corrupt_, cost_, ...)           \
    [NODE_APPLY_##id] = {                                                                                    \
        .field = field_,                                                                                     \
        .field_name = field_name_,                                                                           \
        .name = #name_,                                                                                      \
        .descriptor = &message_##__descriptor,                                                               \
        .apply = apply_,                                                                                     \
        .check = check_,                                                                                     \
        .when_corrupt = when_corrupt_,                                                                       \
        .cost = cost_,                                                                                       \
    },
#include "node/entries.def"
#undef ENTRY
};

const char *node_apply_name(enum node_apply_kind kind)
{
    return kinds[kind].name;
}

static const struct entry_kind *kind_of(uint32_t field)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
        if (kinds[i].field == field) return &kinds[i];
    return NULL;
}

/* Read requests in the log have no effect; the member that received them answers them. Only etcd 3.0 logged
 * any, and only ranges. */
static bool is_read(uint32_t field)
{
    return field == NODE_FIELD_RANGE;
}

/* ---- one entry ---- */

enum api_error node_alarm_refusal(const struct node *node, enum node_apply_kind kind, uint64_t cost)
{
    if (kinds[kind].when_corrupt == REFUSED && node_alarm_active(node, ETCDSERVERPB__ALARM_TYPE__CORRUPT))
        return API_ERROR_CORRUPT;
    return cost > 0 && node_alarm_active(node, ETCDSERVERPB__ALARM_TYPE__NOSPACE) ? API_ERROR_NO_SPACE
                                                                                  : API_OK;
}

static enum api_error refusal(const struct node *node, const struct entry_kind *kind, const void *message,
                              const struct auth_identity *identity)
{
    const struct auth_check check = {.store = node->auth, .lessor = node->lessor, .identity = identity};
    enum api_error error =
        node_alarm_refusal(node, (enum node_apply_kind)(kind - kinds), kind->cost(message));
    return error != API_OK ? error : kind->check(&check, message);
}

enum api_error node_entry_refusal(const struct node *node, uint32_t field, const void *message,
                                  const struct auth_identity *identity)
{
    return refusal(node, kind_of(field), message, identity);
}

/* Does nothing if application->status refuses the entry. */
static struct error *run_entry(struct node *node, const struct entry_kind *kind,
                               struct node_application *application)
{
    if (application->status != API_OK) return NULL;
    bool room = node_has_room(node, kind->cost(application->message));
    if (application->response != NULL) {
        buf_clear(application->response);
        if (!node_prepare_response(node, application)) application->response = NULL;
    }
    TRY(kind->apply(node, application));
    if (!room && application->status == API_OK) application->status = API_ERROR_NO_SPACE;
    return NULL;
}

static void answer(struct node *node, struct node_application *application)
{
    struct node_request *request = application->waiter;
    if (request == NULL) return;
    request->node.applied = true;
    if (application->view.field == NODE_FIELD_ALARM && request->operation != NODE_ALARM) {
        node_reply(node, request, API_ERROR_NO_SPACE); /* the request waited for the alarm that it caused */
        return;
    }
    if (request->operation == NODE_COMPACT &&
        ((const Etcdserverpb__CompactionRequest *)request->message)->physical &&
        (application->status == API_OK || application->status == API_ERROR_COMPACTED)) {
        request->node.revision = mvcc_compact_revision(node->store);
        request->error = application->status;
        node_work_end(node, request);
        node_queue_put(&node->queues[QUEUE_COMPACTIONS], request);
        return;
    }
    if (application->status == API_OK && !node->config.is_offline &&
        node_sets_password_for_3_4(node, request)) {
        node_work_end(node, request);
        node_queue_put(&node->queues[QUEUE_PASSWORDS], request);
        return;
    }
    const struct buf *response = application->response;
    bool is_deliverable = response != NULL && response->size <= node->config.limits.max_response_bytes;
    if (application->status == API_OK && !is_deliverable)
        node_reply_without_response(node, request);
    else
        node_reply(node, request, application->status);
}

static struct error *decode(struct node *node, const struct entry_kind *kind,
                            struct node_application *application)
{
    struct error *error = NULL;
    if (kind->descriptor == NULL) return NULL;
    const ProtobufCMessage *asked = application->waiter == NULL ? NULL : application->waiter->message;
    if (asked != NULL && asked->descriptor == kind->descriptor) {
        application->message = asked; /* the request from which this entry was encoded */
        return NULL;
    }
    application->message = message_borrow(kind->descriptor, application->view.message, node->arena, &error);
    if (application->message == NULL)
        return error_wrap(error, "entry %llu", (unsigned long long)application->entry->index);
    return NULL;
}

static void tell_observer(struct node *node, const struct entry_kind *kind,
                          const struct node_application *application, int64_t revision_before, uint64_t began)
{
    const struct node_observer *observer = node->config.observer;
    int64_t revision = mvcc_revision(node->store);
    const struct node_guard *guard = node->config.guard;
    if (guard != NULL && revision != revision_before)
        guard->on_changes(guard->context, node, node->kv.changes, node->kv.change_count);
    if (observer == NULL) return;
    observer->on_effect(observer->context, node,
                        &(const struct node_effect){
                            .proposal = application->view.id,
                            .index = application->entry->index,
                            .kind = (enum node_apply_kind)(kind - kinds),
                            .request = application->waiter,
                            .user = application->view.identity.user,
                            .encoded = application->view.message,
                            .lease = application->lease,
                            .status = application->status,
                            .at = (int64_t)began,
                            .revision = revision,
                            .changes = node->kv.changes,
                            .change_count = revision == revision_before ? 0 : node->kv.change_count,
                        });
}

static struct error *carry_out(struct node *node, const struct entry_kind *kind,
                               struct node_application *application)
{
    if (application->waiter != NULL) node_take_waiter(node, application->view.id);
    uint64_t began = node_clock(node);
    int64_t revision = mvcc_revision(node->store);
    TRY(node_strand(node, application->waiter, run_entry(node, kind, application)));
    node_queuing_applied(node, application->view.id);
    node_measure_entry(node, application);
    tell_observer(node, kind, application, revision, began);
    if (application->waiter != NULL) {
        application->waiter->node.began = began;
        node_work_begin(application->waiter, began);
    }
    node_observe(node, &(const struct node_observation){
                           .request = application->waiter,
                           .histogram = &node->metrics.apply[kind - kinds][application->status == API_OK],
                           .began = began,
                           .prefix = "",
                           .field_name = kind->field_name,
                           .id = application->view.id,
                           .message = application->message,
                           .response_size = application->response == NULL ? 0 : application->response->size,
                           .status = application->status,
                       });
    if (application->status == API_ERROR_NO_SPACE &&
        !node_alarm_active(node, ETCDSERVERPB__ALARM_TYPE__NOSPACE))
        node_alarm_no_space(node);
    answer(node, application);
    return NULL;
}

/* Returns ERROR_WOULD_BLOCK, and has changed nothing, if the entry needs a page that is not in the page cache. */
static struct error *prefetch_and_carry_out(struct node *node, const struct entry_kind *kind,
                                            struct node_application *application)
{
    application->waiter = node_find_waiter(node, application->view.id);
    application->response = application->waiter == NULL ? NULL : &node->scratch;
    arena_reset(node->arena);
    TRY(decode(node, kind, application));
    application->status = refusal(node, kind, application->message, &application->view.identity);
    if (application->status != API_OK || node->replays || !node_entry_reads_rows(kind->field))
        return carry_out(node, kind, application);

    enum node_entry_pages pages = node_prefetch_entry(node, application);
    if (pages == NODE_PAGES_LATER) return error_new(ERROR_WOULD_BLOCK, "the entry waits for pages");
    node_waiting_begin(node);
    struct error *error = carry_out(node, kind, application);
    node_waiting_end(node, pages == NODE_PAGES_CACHED);
    return error;
}

struct error *node_apply_unlogged(struct node *node, struct node_request *request)
{
    const struct entry_kind *kind = &kinds[node_operation_row(request->operation)->kind];
    const struct raft_entry entry = {.index = node->applied, .term = node->applied_term};
    struct node_application application = {
        .entry = &entry,
        .view = {.field = kind->field, .message = request->raw},
        .waiter = request,
        .message = request->message,
        .response = &node->scratch,
    };
    arena_reset(node->arena);
    application.status = node_identify_request(node, request, &application.view.identity);
    if (application.status == API_OK)
        application.status = refusal(node, kind, application.message, &application.view.identity);
    TRY(run_entry(node, kind, &application));
    node_reply(node, request, application.status);
    return NULL;
}

/* The stand-in reads the cluster, so raft is not lent for these entries. They are small. */
static bool changes_cluster(enum node_field field)
{
    return field == NODE_FIELD_CLUSTER_VERSION_SET || field == NODE_FIELD_CLUSTER_MEMBER_ATTR_SET ||
           field == NODE_FIELD_DOWNGRADE_INFO_SET;
}

static struct error *apply_request(struct node *node, const struct raft_entry *entry)
{
    struct node_application application = {.entry = entry};
    struct bytes data = blob_bytes(entry->data);
    if (!node_view_entry(data, &application.view) || application.view.field == 0)
        return node_apply_v2_request(node, entry);
    if (is_read(application.view.field)) return NULL;
    const struct entry_kind *kind = kind_of(application.view.field);
    if (kind == NULL)
        return error_new(ERROR_INVALID,
                         "entry %llu has a request (field %u) that this server does not know; it cannot "
                         "continue without it",
                         (unsigned long long)entry->index, application.view.field);
    node_note_entry(node, &application.view, entry->index);
    if (changes_cluster(kind->field)) return prefetch_and_carry_out(node, kind, &application);
    node_lend_raft(node);
    struct error *error = prefetch_and_carry_out(node, kind, &application);
    node_reclaim_raft(node);
    return error;
}

/* Applies the empty entry at the start of a leader's term. From now on this leader may expire leases. It
 * extends them first, because no lease could be renewed during the election. */
static void first_of_term(struct node *node)
{
    int64_t election = node_election_timeout(node);
    if (node->soft.role != RAFT_LEADER) return;
    node_lend_raft(node);
    lessor_promote(node->lessor, election, node->now);
    node_reclaim_raft(node);
}

/* Of the entries that are not applied again, remembers those that another etcd may refuse when it replays
 * the log. */
static void skip_entry(struct node *node, const struct raft_entry *entry)
{
    struct node_entry_view view;
    struct version version;
    if (entry->type != RAFT_ENTRY_NORMAL || entry->data == NULL || entry->data->size == 0) return;
    if (!node_view_entry(blob_bytes(entry->data), &view) || view.field == 0) {
        node_note_v2_entry(node, entry);
        return;
    }
    node_note_entry(node, &view, entry->index);
    if (view.field != NODE_FIELD_CLUSTER_VERSION_SET) return;
    arena_reset(node->arena);
    const Membershippb__ClusterVersionSetRequest *request =
        (const void *)message_unpack(&membershippb__cluster_version_set_request__descriptor, view.message,
                                     node->arena, NULL);
    if (request != NULL && version_parse(bytes_from_string(request->ver), &version))
        node_note_version_entry(node, version, entry->index);
}

/* The backend already contains the effects of entries up to its consistent index, including changes of
 * membership and of raft's configuration (recover.c). */
static struct error *apply_effects(struct node *node, const struct raft_entry *entry)
{
    bool is_empty = entry->data == NULL || entry->data->size == 0;
    if (entry->index > backend_consistent_index(node->backend)) {
        if (entry->type != RAFT_ENTRY_NORMAL)
            TRY(node_apply_conf_change(node, entry));
        else if (!is_empty)
            TRY(apply_request(node, entry));
        backend_set_consistent(node->backend, entry->index, entry->term);
    } else {
        skip_entry(node, entry);
    }
    if (entry->type != RAFT_ENTRY_NORMAL) node_note_member_change(node, entry->index);
    /* A new leader may still be applying earlier terms, and does not know their leases until its own begins. */
    if (entry->type == RAFT_ENTRY_NORMAL && is_empty && entry->term == node->term) first_of_term(node);
    return NULL;
}

static struct error *apply_entry(struct node *node, const struct raft_entry *entry)
{
    assert(entry->index == node->applied + 1);
    TRY(apply_effects(node, entry));
    node->applied = entry->index;
    bool is_new_term = entry->term > node->applied_term;
    if (is_new_term) node_set_applied_term(node, entry->term);
    if (is_new_term && node->config.shortcuts) node_repeat_proposals(node);
    node_snapshot_count_entry(node, entry);
    return NULL;
}

struct error *node_replay_entry(struct node *node, const struct raft_entry *entry)
{
    node->applied = entry->index - 1;
    node->replays = true;
    return apply_entry(node, entry);
}

/* ---- batches ---- */

/* A member that needs a repair still passes over the entries that have no effect, as raft expects after a restart. */
static bool can_apply(const struct node *node)
{
    if (node_needs_repair(node)) return node->applied < node_data_index(node);
    return !node_backend_is_behind(node) && !node_scan_waits(node, NODE_SCAN_ENTRY);
}

static struct error *apply_batch(struct node *node, struct node_apply_batch *batch, size_t *budget)
{
    struct raft_entries *entries = &batch->message.entries;
    while (batch->next<entries->count && * budget> 0 && can_apply(node)) {
        if (!node_may_apply(node, &entries->items[batch->next])) {
            *budget = 0;
            break;
        }
        TRY(apply_entry(node, &entries->items[batch->next]));
        node_record_digest(node);
        batch->next++;
        --*budget;
        node_seal_when_due(node);
    }
    return NULL;
}

struct error *node_apply_some(struct node *node)
{
    size_t budget = ENTRIES_PER_RUN;
    struct node_apply_batch *batch;
    if (node_is_installing(node)) return NULL;
    while ((batch = STAILQ_FIRST(&node->apply_queue)) != NULL) {
        uint64_t began = node_clock(node);
        TRY(error_ignore(ERROR_WOULD_BLOCK, apply_batch(node, batch, &budget)));
        node_queuing_worked(node, (int64_t)(node_clock(node) - began));
        if (batch->next < batch->message.entries.count) {
            /* If the budget is used up, continue after taking inputs. Otherwise the end of a commit or of
             * a fetch wakes the node. */
            node->more = node->more || budget == 0;
            return NULL;
        }
        STAILQ_REMOVE_HEAD(&node->apply_queue, link);
        node_deliver(node, &batch->message.responses);
        raft_message_deinit(&batch->message);
        free(batch);
    }
    return NULL;
}
