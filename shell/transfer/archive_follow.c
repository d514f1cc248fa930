#include "shell/transfer/archive_follow.h"

#include "api/message.h"
#include "archive/ship/shipper.h"
#include "archive/write/client_archive.h"
#include "archive/write/live_keys.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/moment.h"
#include "client/key_pager.h"
#include "client/times.h"
#include "member/datadir.h"
#include "net/loop.h"
#include "shell/transfer/metrics_port.h"

#include <inttypes.h>
#include <limits.h>
#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

struct follower {
    struct shell *shell;
    struct arena *arena; /* for responses */
    struct blocking_inbox *inbox;
    struct archive_health health;
    /* remembers the archive's series between runs; path is NULL without a home directory */
    struct series_memory_file memory_file;
    struct shipper *shipper;
    pthread_mutex_t mutex;
    struct buf shipping_log; /* log lines from the shipper's thread, for the main thread to print */
};

/* ---- the calls that client_archive makes to the cluster ---- */

/* Converts a client error, which may be NULL, and frees it. */
static struct error *error_of(struct client_error *failure)
{
    bool is_compacted = client_error_is(failure, API_ERROR_COMPACTED);
    return client_error_convert(failure, is_compacted ? ERROR_NOT_FOUND : ERROR_UNAVAILABLE);
}

/* Makes one call. The response is valid until the next call. */
static struct error *call(struct follower *follower, enum client_rpc rpc, const ProtobufCMessage *request,
                          void *response)
{
    const struct client_call_options options = {.deadline =
                                                    client_deadline_after(follower->shell->command_timeout)};
    arena_reset(follower->arena);
    return error_of(
        blocking_call(follower->shell->client, rpc, request, &options, follower->arena, response));
}

static void read_clocks(void *context, int64_t *monotonic, int64_t *time)
{
    (void)context;
    *monotonic = clock_monotonic();
    *time = clock_wall();
}

static struct error *poll_at(void *context, int64_t at, int64_t *revision, uint64_t *cluster)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response;
    request.key = message_binary(BYTES_LITERAL("\0"));
    request.count_only = true;
    request.revision = at;
    TRY(call(context, CLIENT_RANGE, &request.base, &response));
    if (response->header == NULL || response->header->revision < 1)
        return error_new(ERROR_INVALID, "the response has no revision");
    *revision = response->header->revision;
    *cluster = response->header->cluster_id;
    return NULL;
}

static struct error *status(void *context, uint64_t *size, uint64_t *raft_index)
{
    const Etcdserverpb__StatusResponse *response;
    TRY(call(context, CLIENT_STATUS, EMPTY_REQUEST, &response));
    *size = response->dbsize > 0 ? (uint64_t)response->dbsize : 0;
    *raft_index = response->raftindex;
    return NULL;
}

static struct error *hash(void *context, int64_t revision, struct changes_checksum *checksum)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    const Etcdserverpb__HashKVResponse *response;
    request.revision = revision;
    TRY(call(context, CLIENT_HASH_KV, &request.base, &response));
    *checksum =
        (struct changes_checksum){{revision,
                                   response->compact_revision > 0 ? (uint64_t)response->compact_revision : 0},
                                  response->hash};
    return NULL;
}

static struct error *hash_keys(void *context, int64_t revision, uint32_t *sum)
{
    enum { KEYS_PER_PAGE = 500 };
    struct key_pager pager = key_pager_start(BYTES_EMPTY, bytes_of("", 1), revision, KEYS_PER_PAGE);
    struct error *error = NULL;
    *sum = 0;
    while (pager.has_more) {
        const Etcdserverpb__RangeResponse *page;
        error = call(context, CLIENT_RANGE, &pager.request.base, &page);
        if (error != NULL && !error_is(error, ERROR_NOT_FOUND) && pager.request.limit > 1) {
            /* Retry with fewer keys: the page may be larger than the cluster allows. */
            error_free(error);
            pager.request.limit = (pager.request.limit + 7) / 8;
            continue;
        }
        if (error != NULL || page->n_kvs == 0) break;

        for (size_t i = 0; i < page->n_kvs; i++) {
            const Mvccpb__KeyValue *kv = page->kvs[i];
            *sum += live_keys_hash(&(const struct mvcc_key_value){message_bytes(kv->key), kv->create_revision,
                                                                  kv->mod_revision, kv->version,
                                                                  message_bytes(kv->value), kv->lease});
        }
        key_pager_advance(&pager, page);
    }

    key_pager_deinit(&pager);
    return error;
}

static struct error *lease_ttl(void *context, int64_t id, int64_t *ttl)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const Etcdserverpb__LeaseTimeToLiveResponse *response;
    request.id = id;
    TRY(call(context, CLIENT_LEASE_TIME_TO_LIVE, &request.base, &response));
    *ttl = response->grantedttl;
    return NULL;
}

static struct error *list_leases(void *context, struct arena *arena, int64_t **ids, size_t *count)
{
    const Etcdserverpb__LeaseLeasesResponse *response;
    TRY(call(context, CLIENT_LEASE_LEASES, EMPTY_REQUEST, &response));
    *ids = arena_alloc(arena, (response->n_leases + 1) * sizeof(**ids));
    for (*count = 0; *count < response->n_leases; ++*count) (*ids)[*count] = response->leases[*count]->id;
    return NULL;
}

static struct error *auth_status(void *context, uint64_t *revision, bool *is_enabled)
{
    struct follower *follower = context;
    const Etcdserverpb__AuthStatusResponse *response =
        blocking_auth_status(follower->shell->client, follower->shell->command_timeout, follower->arena);
    *is_enabled = response != NULL && response->enabled;
    *revision = response != NULL ? response->authrevision : 0;
    return response != NULL ? NULL
                            : error_new(ERROR_UNAVAILABLE, "the status of authentication is not known");
}

static void times_of(void *context, const int64_t *revisions, size_t count, int64_t *times)
{
    const struct shell *shell = ((struct follower *)context)->shell;
    struct time_period *periods = mem_alloc((count + 1) * sizeof(*periods));
    times_of_revisions(shell->client, revisions, count, shell->command_timeout, periods);
    for (size_t i = 0; i < count; i++) times[i] = time_period_is_precise(periods[i]) ? periods[i].latest : 0;
    free(periods);
}

/* ---- streams ---- */

static void watch(void *context, int64_t from)
{
    const struct client_watch_options options = {.range_end = BYTES_LITERAL("\0"),
                                                 .start_revision = from,
                                                 .fragment = true,
                                                 .ends_with_stream = true};
    blocking_watch(((struct follower *)context)->inbox, &options, NULL);
}

static void snapshot(void *context)
{
    const Etcdserverpb__SnapshotRequest request = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    blocking_stream(((struct follower *)context)->inbox, CLIENT_SNAPSHOT, &request.base, NULL, context);
}

static void hang_up(void *context)
{
    struct follower *follower = context;
    blocking_inbox_free(follower->inbox);
    follower->inbox = blocking_inbox_new(follower->shell->client);
}

static void dispatch_event(struct client_archive *follow, const struct blocking_event *event)
{
    bool is_snapshot = event->tag != NULL;
    if (event->kind != CLIENT_EVENT_MESSAGE)
        (is_snapshot ? client_archive_end_snapshot
                     : client_archive_end_watch)(follow, error_of(client_error_copy(event->error)));
    else if (is_snapshot)
        client_archive_write_snapshot(follow,
                                      message_bytes(
                                          ((const Etcdserverpb__SnapshotResponse *)event->response)->blob));
    else
        client_archive_add_events(follow, (const void *)event->response);
}

/* ---- Messages and metrics ---- */

/* Prints a message with the time. After an interrupt, calls are expected to fail, so nothing is printed. */
static void log_message(void *context, const char *text)
{
    struct shell *shell = ((struct follower *)context)->shell;
    if (!shell->interrupted) shell_print_error(shell, "%s %s\n", moment_text(clock_wall()).text, text);
}

/* Makes the path absolute, and drops needless slashes and dots. Unlike realpath, it needs no existing directory. */
static const char *normalized_absolute_path(const char *path, struct arena *arena)
{
    char current[PATH_MAX], *rest;
    struct buf plain = {0};
    bool is_relative = path[0] != '/' && getcwd(current, sizeof(current)) != NULL;
    char *whole = arena_printf(arena, "%s/%s", is_relative ? current : "", path);
    for (const char *name = strtok_r(whole, "/", &rest); name != NULL; name = strtok_r(NULL, "/", &rest))
        if (strcmp(name, ".") != 0) buf_printf(&plain, "/%s", name);
    return arena_take_text(arena, &plain);
}

/* Returns the file that remembers the series of this backup directory between runs. It is in the user's state
 * directory, and named by a hash of the backup directory's path. */
static struct series_memory_file find_memory_file(const char *directory, struct arena *arena)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (state == NULL || state[0] != '/')
        state = home != NULL && home[0] == '/' ? arena_printf(arena, "%s/.local/state", home) : NULL;
    if (state == NULL) return (struct series_memory_file){0};

    const char *path = normalized_absolute_path(directory, arena);
    return (struct series_memory_file){arena_printf(arena, "%s/etcdctl/follow-%08" PRIx32, state,
                                                    crc32c(0, path, strlen(path))),
                                       .directory = path};
}

/* Saves the state of the series for the next run. Errors are ignored: without the file, the next start merely
 * cannot warn if the series has been lost. */
static void save_series_memory(void *context, const struct series_memory *memory)
{
    const struct series_memory_file *file = &((struct follower *)context)->memory_file;
    if (file->path == NULL) return;
    char *folder = fs_parent(file->path);
    error_free(datadir_make_folder(fs_real(), folder));
    error_free(series_memory_write(file, memory));
    free(folder);
}

static void log_shipping(void *context, const char *trouble)
{
    struct follower *follower = context;
    pthread_mutex_lock(&follower->mutex);
    buf_printf(&follower->shipping_log, "%s %s%s\n", moment_text(clock_wall()).text,
               trouble == NULL ? "shipping resumed" : "failed to ship, and will try again: ",
               trouble == NULL ? "" : trouble);
    pthread_mutex_unlock(&follower->mutex);
}

static void print_shipping_log(struct follower *follower)
{
    pthread_mutex_lock(&follower->mutex);
    if (follower->shipping_log.size > 0)
        shell_print_error(follower->shell, "%s", buf_string(&follower->shipping_log));
    buf_deinit(&follower->shipping_log);
    pthread_mutex_unlock(&follower->mutex);
}

static void write_metrics(void *context, struct metrics_writer *writer)
{
    struct follower *follower = context;
    health_write_metrics(&follower->health, true, clock_monotonic(), (struct health_backups){.age = INFINITY},
                         writer);
    shipper_write_metrics(follower->shipper, writer);
}

/* ---- The main loop ---- */

static struct error *run(struct follower *follower, struct client_archive *follow)
{
    for (int64_t next_step = 0; !follower->shell->interrupted;) {
        struct blocking_event event;
        if (clock_monotonic() >= next_step) {
            TRY(client_archive_step(follow));
            print_shipping_log(follower);
            next_step = clock_monotonic() + CLIENT_ARCHIVE_INTERVAL;
        }
        enum blocking_wait wait = blocking_next(follower->inbox, next_step, &event);
        if (wait == BLOCKING_INTERRUPTED) break;
        if (wait != BLOCKING_EVENT) continue;
        dispatch_event(follow, &event);
        blocking_event_deinit(&event);
    }
    return NULL;
}

static struct error *follow_cluster(struct follower *follower, const struct archive_follow_options *options)
{
    struct series_memory memory = {0};
    if (follower->memory_file.path != NULL) memory = series_memory_read(&follower->memory_file);
    struct client_archive *follow = client_archive_new(&(const struct client_archive_config){
        .writer = {fs_real(), options->directory,
                   .file_age = options->policy.awaits_shipping ? options->ship_interval : 0},
        .retention = options->policy,
        .cluster = {read_clocks, poll_at, status, hash, hash_keys, lease_ttl, list_leases, auth_status,
                    times_of, watch, snapshot, hang_up, save_series_memory, log_message, follower},
        .health = &follower->health,
        .memory = memory,
        .seed = (uint64_t)(clock_wall() ^ clock_monotonic()),
    });
    follower->inbox = blocking_inbox_new(follower->shell->client);
    struct error *error = run(follower, follow);
    client_archive_stop(follow);
    client_archive_free(follow);
    blocking_inbox_free(follower->inbox);
    if (!follower->shell->interrupted) return error;
    error_free(error);
    return NULL;
}

struct error *archive_follow(struct shell *shell, const struct archive_follow_options *options)
{
    struct follower follower = {.shell = shell, .arena = arena_new(), .mutex = PTHREAD_MUTEX_INITIALIZER};
    struct metrics_port *port = NULL;
    struct error *error = NULL;
    follower.memory_file = find_memory_file(options->directory, shell->arena);
    metric_set(&follower.health.fresh_at, clock_monotonic());
    if (options->ship_command != NULL)
        error = shipper_new(options->ship_command, options->directory, log_shipping, &follower,
                            &follower.shipper);
    if (error == NULL && *options->metrics_address != '\0')
        error = metrics_port_open(options->metrics_address, write_metrics, &follower, &port);
    if (error == NULL) error = follow_cluster(&follower, options);
    metrics_port_close(port);
    shipper_free(follower.shipper);
    print_shipping_log(&follower);
    arena_free(follower.arena);
    return error;
}
