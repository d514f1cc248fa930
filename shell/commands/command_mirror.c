/* make-mirror: copies a prefix to another cluster, then follows its changes. */
#include "api/keys.h"
#include "api/message.h"
#include "api/txn.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/number.h"
#include "client/key_pager.h"
#include "shell/base/progress.h"
#include "shell/base/shell.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"

enum {
    PAGE_SIZE = 1000,
    BATCH_PUTS = 16,
    BATCH_BYTES = 256 * 1024, /* a batch ends with the put that reaches this */
    TTL_MIN = 60,             /* seconds for which keys with a lease outlast an interruption of the mirror */
};
#define REPORT_INTERVAL (30 * SECOND)

static const struct flag mirror_flags[] = {
    PROGRESS_FLAG,
    {"prefix", 0, FLAG_STRING, "", "copy only keys with this prefix", NULL},
    {"rev", 0, FLAG_INT, "0", "skip the initial copy and follow changes from this revision", NULL},
    CLUSTER_AT_FLAG("at", "skip the initial copy and follow changes after this time"),
    {"max-txn-ops", 0, FLAG_UINT, "128", "maximum changes per transaction on the destination", NULL},
    {"dest-prefix", 0, FLAG_STRING, "", "prefix to give the keys at the destination", NULL},
    {"no-dest-prefix", 0, FLAG_BOOL, "false", "drop the prefix at the destination", NULL},
    {"without-leases", 0, FLAG_BOOL, "false", "copy keys without their leases, so that they never expire",
     NULL},
    {"dest-cert", 0, FLAG_STRING, "", "file with the client's TLS certificate for the destination", NULL},
    {"dest-key", 0, FLAG_STRING, "", "file with the client's TLS key for the destination", NULL},
    {"dest-cacert", 0, FLAG_STRING, "", "file with the CA certificates of the destination", NULL},
    {"dest-insecure-transport", 0, FLAG_BOOL, "true", "connect to the destination without TLS", NULL},
    {"dest-user", 0, FLAG_STRING, "",
     "username[:password] at the destination (prompts if the password is omitted)", NULL},
    {"dest-password", 0, FLAG_STRING, "", "password at the destination (then --dest-user is just the name)",
     NULL},
    {0},
};

/* A lease at the destination, shared by all keys whose lease at the source has this TTL. */
struct mirror_lease {
    int64_t ttl, id;
    UT_hash_handle hh;
};

struct mirror {
    struct shell *shell;
    struct blocking_client *destination;
    struct bytes prefix, destination_prefix;
    size_t operations_max;
    uint64_t total;
    int64_t next_report;
    struct arena *arena; /* for one page or one response */
    struct progress progress;
    uint64_t expected; /* number of keys to copy; 0: unknown */
    bool drops_leases;
    struct mirror_lease *leases;     /* by TTL */
    struct blocking_inbox *renewals; /* of these leases */
};

/* The key at the destination, with the first occurrence of the prefix replaced. */
static ProtobufCBinaryData mapped_key(struct mirror *mirror, ProtobufCBinaryData key)
{
    struct buf mapped = {0};
    const uint8_t *at =
        mirror->prefix.size == 0 ? key.data : bytes_find(bytes_of(key.data, key.len), mirror->prefix);
    size_t before = at == NULL ? key.len : (size_t)(at - key.data);
    buf_append(&mapped, key.data, before);
    if (at != NULL || key.len == 0) {
        buf_append_bytes(&mapped, mirror->destination_prefix);
        size_t skipped = before + mirror->prefix.size;
        buf_append(&mapped, key.data + skipped, key.len - skipped);
    }
    return message_binary(arena_take_bytes(mirror->arena, &mapped));
}

static void report(struct mirror *mirror)
{
    if (client_now() < mirror->next_report) return;
    shell_print(mirror->shell, "%llu\n", (unsigned long long)mirror->total);
    mirror->next_report = client_now() + REPORT_INTERVAL;
}

/* ---- Leases ----
 *
 * When a lease ends at the source, the mirror copies the deletion of its keys. The leases at the destination are for
 * when the mirror has stopped: without them, a lock would be held there for ever. */

static struct client_error *grant_lease(struct mirror *mirror, int64_t ttl, struct mirror_lease **lease)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    const Etcdserverpb__LeaseGrantResponse *response;
    request.ttl = ttl;
    struct client_error *error =
        blocking_call(mirror->destination, CLIENT_LEASE_GRANT, &request.base, NULL, mirror->arena, &response);
    if (error != NULL) return error;

    *lease = arena_alloc(mirror->shell->arena, sizeof(**lease));
    **lease = (struct mirror_lease){.ttl = ttl, .id = response->id};
    HASH_ADD(hh, mirror->leases, ttl, sizeof(ttl), *lease);
    blocking_keep_alive(mirror->renewals, response->id, *lease);
    return NULL;
}

/* Sets *id to the lease that the key gets at the destination, or to 0. */
static struct client_error *map_lease(struct mirror *mirror, const Mvccpb__KeyValue *kv, int64_t *id)
{
    *id = 0;
    if (kv->lease == 0 || mirror->drops_leases) return NULL;
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const Etcdserverpb__LeaseTimeToLiveResponse *response;
    request.id = kv->lease;
    struct client_error *error = blocking_call(mirror->shell->client, CLIENT_LEASE_TIME_TO_LIVE,
                                               &request.base, NULL, mirror->arena, &response);
    if (error != NULL) return error;

    int64_t ttl = max_int64(response->grantedttl, TTL_MIN);
    struct mirror_lease *lease;
    HASH_FIND(hh, mirror->leases, &ttl, sizeof(ttl), lease);
    if (lease == NULL) error = grant_lease(mirror, ttl, &lease);
    if (error == NULL) *id = lease->id;
    return error;
}

/* Drains the keep-alive responses, which would pause the renewals when their queue is full. Fails if a lease has ended,
 * because the destination then lacks keys. */
static struct client_error *check_renewals(struct mirror *mirror)
{
    struct blocking_event event;
    while (blocking_next(mirror->renewals, client_now(), &event) == BLOCKING_EVENT) {
        struct mirror_lease *lease = event.tag;
        bool has_stopped = event.kind == CLIENT_EVENT_END;
        bool has_ended = has_stopped && client_error_is(event.error, API_ERROR_LEASE_NOT_FOUND);
        blocking_event_deinit(&event);
        if (has_ended)
            return client_error_from_text(
                "a lease has ended at the destination, along with its keys: start make-mirror again");
        /* A destination that was down has kept its leases. */
        if (has_stopped) blocking_keep_alive(mirror->renewals, lease->id, lease);
    }
    return NULL;
}

/* ---- The copy ---- */

/* Puts that are in flight together, so that the destination syncs its log once for many of them. */
struct batch {
    struct blocking_inbox *replies;
    size_t puts, bytes;
};

static struct client_error *post_put(struct mirror *mirror, struct batch *batch, const Mvccpb__KeyValue *kv)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = mapped_key(mirror, kv->key);
    put.value = kv->value;
    struct client_error *error = map_lease(mirror, kv, &put.lease);
    if (error != NULL) return error;

    blocking_post(batch->replies, CLIENT_PUT, &put.base, NULL, NULL);
    batch->puts++;
    batch->bytes += put.key.len + put.value.len;
    return NULL;
}

/* Waits until all puts of the batch have succeeded, or one has failed. */
static struct client_error *finish_batch(struct mirror *mirror, struct batch *batch)
{
    while (batch->puts > 0) {
        struct blocking_event event;
        if (blocking_next(batch->replies, 0, &event) != BLOCKING_EVENT) return client_error_canceled();
        bool has_ended = event.kind == CLIENT_EVENT_END;
        struct client_error *error = event.error;
        event.error = NULL;
        blocking_event_deinit(&event);
        if (error != NULL) return error;
        if (!has_ended) continue;

        batch->puts--;
        mirror->total++;
        progress_set(&mirror->progress, mirror->total, mirror->expected);
        report(mirror);
    }
    batch->bytes = 0;
    return NULL;
}

static struct client_error *copy_page(struct mirror *mirror, const Etcdserverpb__RangeResponse *page,
                                      bool only_leased)
{
    struct batch batch = {.replies = blocking_inbox_new(mirror->destination)};
    struct client_error *error = NULL;
    for (size_t i = 0; i < page->n_kvs && error == NULL; i++) {
        if (only_leased && page->kvs[i]->lease == 0) continue;
        error = post_put(mirror, &batch, page->kvs[i]);
        bool is_full = batch.puts >= BATCH_PUTS || batch.bytes >= BATCH_BYTES;
        if (error == NULL && is_full) error = finish_batch(mirror, &batch);
    }
    if (error == NULL) error = finish_batch(mirror, &batch);
    blocking_inbox_free(batch.replies);
    return error != NULL ? error : check_renewals(mirror);
}

static struct client_error *copy_keys(struct mirror *mirror, int64_t revision, bool only_leased)
{
    struct bytes range_end = key_prefix_end(mirror->prefix, mirror->shell->arena);
    struct key_pager pager = key_pager_start(mirror->prefix, range_end, revision, PAGE_SIZE);
    struct client_error *error = NULL;
    while (pager.has_more && error == NULL) {
        arena_reset(mirror->arena);
        const Etcdserverpb__RangeResponse *page;
        error = blocking_call(mirror->shell->client, CLIENT_RANGE, &pager.request.base, NULL, mirror->arena,
                              &page);
        if (error != NULL) break;
        if (mirror->expected == 0) mirror->expected = (uint64_t)page->count;
        error = copy_page(mirror, page, only_leased);
        key_pager_advance(&pager, page);
    }
    key_pager_deinit(&pager);
    return error;
}

/* Reads the present revision of the store. */
static struct client_error *find_revision(struct mirror *mirror, int64_t *revision)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(mirror->prefix.size > 0 ? mirror->prefix : BYTES_LITERAL("foo"));
    const Etcdserverpb__RangeResponse *response;
    struct client_error *error =
        blocking_call(mirror->shell->client, CLIENT_RANGE, &request.base, NULL, mirror->arena, &response);
    if (error != NULL) return error;
    *revision = response->header != NULL ? response->header->revision : 0;
    return NULL;
}

/* ---- Following ---- */

static struct client_error *commit(struct mirror *mirror, struct txn_builder *txn)
{
    if (txn->request.n_success == 0) return NULL;
    struct client_error *error =
        blocking_call(mirror->destination, CLIENT_TXN, &txn->request.base, NULL, mirror->arena, NULL);
    *txn = txn_builder_in(mirror->arena);
    return error;
}

/* Applies the changes of one revision in one transaction, as far as the limit allows. */
static struct client_error *apply(struct mirror *mirror, const Etcdserverpb__WatchResponse *response)
{
    struct txn_builder txn = txn_builder_in(mirror->arena);
    int64_t last = 0;
    struct client_error *error = NULL;
    for (size_t i = 0; i < response->n_events && error == NULL; i++) {
        const Mvccpb__Event *event = response->events[i];
        if (event->kv == NULL) continue;
        bool next_revision = last != 0 && event->kv->mod_revision > last;
        if (next_revision || txn.request.n_success >= mirror->operations_max) error = commit(mirror, &txn);
        last = event->kv->mod_revision;
        struct bytes key = message_bytes(mapped_key(mirror, event->kv->key));
        int64_t lease = 0;
        if (error == NULL) error = map_lease(mirror, event->kv, &lease);
        if (event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE)
            txn_delete(&txn, TXN_THEN, key);
        else
            txn_put(&txn, TXN_THEN, key, message_bytes(event->kv->value), lease);
        mirror->total++;
    }
    return error != NULL ? error : commit(mirror, &txn);
}

static struct client_error *follow(struct mirror *mirror, int64_t revision)
{
    const struct client_watch_options options = {
        .key = mirror->prefix.size > 0 ? mirror->prefix : KEY_OPEN_END,
        .range_end = key_prefix_end(mirror->prefix, mirror->shell->arena),
        .start_revision = revision,
        .waits_for_leader = true,
    };
    struct blocking_inbox *inbox = blocking_inbox_new(mirror->shell->client);
    blocking_watch(inbox, &options, NULL);
    struct client_error *error = NULL;
    for (bool more = true; more && error == NULL;) {
        error = check_renewals(mirror);
        if (error != NULL) break;
        struct blocking_event event;
        enum blocking_wait wait = blocking_next(inbox, mirror->next_report, &event);
        report(mirror);
        if (wait == BLOCKING_INTERRUPTED) error = client_error_canceled();
        if (wait != BLOCKING_EVENT) continue;
        arena_reset(mirror->arena);
        more = event.kind == CLIENT_EVENT_MESSAGE;
        if (more)
            error = apply(mirror, (const Etcdserverpb__WatchResponse *)event.response);
        else {
            error = event.error;
            event.error = NULL;
        }
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    return error;
}

/* ---- The command ---- */

static int read_destination_login(struct shell *shell, const struct flag_set *flags,
                                  struct client_options *options)
{
    const char *user = flag_string(flags, "dest-user"), *password = flag_string(flags, "dest-password");
    const char *colon = strchr(user, ':');
    options->user = user[0] != 0 ? user : NULL;
    options->password = password;
    options->token = NULL;
    if (user[0] == 0 || password[0] != 0) return SHELL_OK;
    if (colon != NULL) {
        options->user = arena_string(shell->arena, bytes_of(user, (size_t)(colon - user)));
        options->password = colon + 1;
        return SHELL_OK;
    }
    struct buf secret = {0};
    int status = shell_read_secret(shell, "Destination Password: ", &secret);
    options->password = arena_take_text(shell->arena, &secret);
    return status;
}

static const char *given(const struct flag_set *flags, const char *name)
{
    const char *text = flag_string(flags, name);
    return text[0] != 0 ? text : NULL;
}

static int open_destination(struct shell *shell, const struct invocation *line,
                            struct blocking_client **destination)
{
    const struct flag_set *flags = &line->flags;
    const char *endpoint = word_string(&line->words, 0);
    struct client_options options = shell->options;
    options.endpoints = &endpoint;
    options.endpoint_count = 1;
    options.tls = (struct client_tls_options){
        .enabled = !flag_bool(flags, "dest-insecure-transport"),
        .certificate_file = given(flags, "dest-cert"),
        .key_file = given(flags, "dest-key"),
        .ca_file = given(flags, "dest-cacert"),
    };
    int status = read_destination_login(shell, flags, &options);
    return status == SHELL_OK ? shell_dial(shell, &options, destination) : status;
}

/* Copies the keys and follows them, or only follows them from revision `start` if that is above 1. Keys with a lease are
 * copied in either case, because nobody renews the leases that an earlier mirror gave them. */
static struct client_error *run_mirror(struct mirror *mirror, const struct invocation *line, int64_t start)
{
    bool resumes = start > 1;
    if (resumes && mirror->drops_leases) return follow(mirror, start);

    int64_t now = 0;
    struct client_error *error = find_revision(mirror, &now);
    if (!resumes) progress_begin(&mirror->progress, mirror->shell, line, "copying", PROGRESS_KEYS);
    if (error == NULL) error = copy_keys(mirror, resumes ? min_int64(start, now) : now, resumes);
    progress_end(&mirror->progress);
    return error != NULL ? error : follow(mirror, resumes ? start : now + 1);
}

static int run_make_mirror(struct shell *shell, const struct invocation *line)
{
    const struct flag_set *flags = &line->flags;
    if (flag_string(flags, "dest-prefix")[0] != 0 && flag_bool(flags, "no-dest-prefix"))
        return shell_fail(
            shell, SHELL_BAD_ARGUMENTS,
            "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    struct blocking_client *destination = NULL;
    int status = shell_open(shell, line);
    int64_t revision = 0;
    const struct time_keys keys =
        time_keys_of_prefix(bytes_from_string(flag_string(flags, "prefix")), shell->arena);
    if (status == SHELL_OK) status = time_flag_start_revision(shell, line, shell->client, keys, &revision);
    if (status == SHELL_OK) status = open_destination(shell, line, &destination);
    if (status != SHELL_OK) return status;
    uint64_t limit = flag_uint(flags, "max-txn-ops");
    struct mirror mirror = {
        .shell = shell,
        .destination = destination,
        .prefix = bytes_from_string(flag_string(flags, "prefix")),
        .destination_prefix = bytes_from_string(flag_string(flags, "dest-prefix")),
        .operations_max = limit == 0 ? 1 : (size_t)limit,
        .next_report = client_now() + REPORT_INTERVAL,
        .arena = arena_new(),
        .drops_leases = flag_bool(flags, "without-leases"),
        .renewals = blocking_inbox_new(destination),
    };
    if (!flag_bool(flags, "no-dest-prefix") && mirror.destination_prefix.size == 0)
        mirror.destination_prefix = mirror.prefix;
    struct client_error *error = run_mirror(&mirror, line, revision);
    HASH_CLEAR(hh, mirror.leases);
    blocking_inbox_free(mirror.renewals);
    blocking_free(destination);
    arena_free(mirror.arena);
    if (error == NULL) return shell_fail(shell, SHELL_FAILED, "the watch on the source ended");
    return shell_fail_call(shell, SHELL_FAILED, error);
}

static void refine_mirror(const struct invocation *line, struct command_traits *traits)
{
    const struct flag_set *flags = &line->flags;
    if (flag_changed(flags, "dest-user")) traits->properties |= COMMAND_TAKES_SECRETS;
    traits->logins = flag_changed(flags, "dest-user") && !flag_changed(flags, "dest-password") &&
                     strchr(flag_string(flags, "dest-user"), ':') == NULL;
}

const struct command command_make_mirror = {
    .name = "make-mirror",
    .topic = TOPIC_BACKUP,
    .usage = "[options] <destination>",
    .wrong_count = "make-mirror takes one destination argument",
    .summary = "Copies keys to another cluster, and then every change",
    .examples = "make-mirror --prefix /app/ 10.0.1.1:2379",
    .description =
        "A key with a lease gets a lease of the same TTL, but at least a minute, which is renewed until "
        "the mirror stops. Such keys are also copied at the start with --rev or --at.",
    .flags = mirror_flags,
    .run = run_make_mirror,
    .properties = COMMAND_ENDLESS,
    .refine = refine_mirror,
};
