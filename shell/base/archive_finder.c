#include "shell/base/archive_finder.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/time_message.h"
#include "archive/format/series.h"
#include "archive/restore/restore.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/url.h"
#include "client/endpoint.h"
#include "client/times.h"
#include "rules/setting_table.h"
#include "tools/host/host.h"
#include "tools/source/source.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define MEMBER_TIMEOUT (2 * SECOND)
#define RANGE_TIMEOUT  MINUTE
#define CLOCK_TOLERANCE                                                                                      \
    (5 * SECOND) /* the archive and the cluster's answer may come from different members */

enum { SAMPLES_MAX = 16 };

static const Cetcdpb__SettingListRequest setting_list = CETCDPB__SETTING_LIST_REQUEST__INIT;

struct finder {
    const struct archive_search *search;
    struct found_archive *archive;
    struct arena *arena;
    uint64_t cluster;
    enum grpc_code code; /* of the last call that failed */
    bool is_denied;      /* a member has refused to list its settings */
    struct buf places;   /* the directories that were tried, each with why it was of no use */
};

static const void *ask_cluster(struct finder *finder, enum client_rpc rpc, const ProtobufCMessage *request,
                               const char *endpoint)
{
    int64_t timeout = rpc == CLIENT_RANGE ? RANGE_TIMEOUT : MEMBER_TIMEOUT;
    const struct client_call_options options = {.deadline = client_deadline_after(timeout),
                                                .endpoint = endpoint};
    return finder->search->ask(finder->search->context, rpc, request, &options, finder->arena, &finder->code);
}

/* ---- Comparing a series with the cluster ---- */

/* Whether the archive has this key as the cluster had it at `revision`. */
static bool has_same_write(struct finder *finder, ProtobufCBinaryData key, int64_t revision)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *stored = NULL;
    request.key = key;
    client_error_free(
        blocking_call(finder->archive->client, CLIENT_RANGE, &request.base, NULL, finder->arena, &stored));
    request.revision = revision;
    request.serializable = true;
    const Etcdserverpb__RangeResponse *live = ask_cluster(finder, CLIENT_RANGE, &request.base, NULL);
    if (stored == NULL || live == NULL || stored->n_kvs != 1 || live->n_kvs != 1) return false;

    const Mvccpb__KeyValue *a = stored->kvs[0], *b = live->kvs[0];
    bool has_same_revisions = a->mod_revision == b->mod_revision && a->create_revision == b->create_revision;
    return has_same_revisions && bytes_equal(message_bytes(a->value), message_bytes(b->value));
}

/* Compares the cluster's latest surviving writes up to `end`, where the archive ends. Histories that have diverged
 * never rejoin, so they are the same up to a shared write. Sets *shared to its revision, or to 0 if there is none. */
static bool writes_agree(struct finder *finder, int64_t end, int64_t *shared)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = request.range_end = message_binary(KEY_OPEN_END);
    request.max_mod_revision = end;
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD;
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request.limit = SAMPLES_MAX;
    request.keys_only = request.serializable = true;
    const Etcdserverpb__RangeResponse *samples = ask_cluster(finder, CLIENT_RANGE, &request.base, NULL);
    if (samples == NULL && finder->search->key.size > 0) {
        request.key = message_binary(finder->search->key);
        request.range_end = message_binary(finder->search->range_end);
        samples = ask_cluster(finder, CLIENT_RANGE, &request.base, NULL);
    }
    if (samples == NULL || samples->header == NULL) return false;

    for (size_t i = 0; i < samples->n_kvs; i++)
        if (!has_same_write(finder, samples->kvs[i]->key, samples->header->revision)) return false;
    *shared = samples->n_kvs > 0 ? samples->kvs[0]->mod_revision : 0;
    return true;
}

static bool is_before(struct time_period a, struct time_period b)
{
    return a.latest != 0 && a.latest + CLOCK_TOLERANCE < b.earliest;
}

static bool has_cluster_history(struct finder *finder, bool is_newest)
{
    int64_t revision = finder->search->revision, oldest, end, shared = 0;
    source_revisions(finder->archive->source, &oldest, &end);
    if (end < revision || !writes_agree(finder, end, &shared)) return false;

    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    request.revisions = &revision;
    request.n_revisions = 1;
    struct time_period stored = {0};
    struct time_period live =
        time_message_period(ask_cluster(finder, CLIENT_REVISION_TIMES, &request.base, NULL), 0);
    times_of_revisions(finder->archive->client, &revision, 1, HOUR, &stored);
    if (is_before(live, stored) || is_before(stored, live)) return false;

    finder->archive->shared_revision = max_int64(shared, revision);
    bool are_both_dated = live.earliest != 0 && stored.earliest != 0;
    return shared >= revision || (is_newest && are_both_dated);
}

/* ---- Searching a directory ---- */

static struct error *open_series(struct finder *finder, const char *path, bool is_newest)
{
    const char *endpoint = arena_printf(finder->arena, ENDPOINT_FILE "%s", path);
    const struct client_options options = {&endpoint, 1, .dial_file = source_dial, .keep_alive_time = -1};
    struct client_error *no_login = NULL;
    TRY(source_open(path, "", &finder->archive->source));
    TRY(blocking_new(&options, &finder->archive->client, &no_login));
    if (has_cluster_history(finder, is_newest)) return NULL;
    return error_new(ERROR_INVALID, "the files here are not known to have this cluster's history");
}

static struct error *check_series(struct finder *finder, const char *path)
{
    const struct archive_place place = {fs_real(), &path, .count = 1};
    const struct archive_target target = {.revision = finder->search->revision};
    struct archive_restored point;
    struct error *error = archive_locate(&place, target, finder->arena, &point);
    if (!error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return error_new(ERROR_NOT_FOUND, "it lacks this revision");
}

static struct error *search_directory(struct finder *finder, const char *directory)
{
    struct archive_series *series;
    size_t count = 0;
    if (directory[0] != '/') return error_new(ERROR_NOT_FOUND, "relative to its working directory");
    if (access(directory, R_OK | X_OK) != 0) return error_system(errno, "on this host");
    TRY(series_list(fs_real(), directory, finder->arena, &series, &count));

    struct error *error = error_new(ERROR_NOT_FOUND, "this host has no archive of this cluster there");
    bool is_newest = true;
    for (size_t i = count; i > 0 && error != NULL; i--) {
        if (series[i - 1].cluster != finder->cluster) continue;
        error_free(error);
        error = check_series(finder, series[i - 1].path);
        if (error == NULL) error = open_series(finder, series[i - 1].path, is_newest);
        if (error != NULL) found_archive_close(finder->archive);
        is_newest = false;
    }
    return error;
}

/* ---- Finding the directories ---- */

static const char *client_url(const Etcdserverpb__Member *member)
{
    return member->n_clienturls > 0 ? member->clienturls[0] : "";
}

static const char *peer_url(const Etcdserverpb__Member *member)
{
    return member->n_peerurls > 0 ? member->peerurls[0] : "";
}

/* Opens the archive in the member's directory, or adds to finder->places why it cannot. */
static bool try_member(struct finder *finder, const Etcdserverpb__Member *member, const char *directory)
{
    if (directory[0] == 0) return false;
    struct error *error = search_directory(finder, directory);
    if (error == NULL) {
        finder->archive->directory = mem_strdup(directory);
        return true;
    }

    struct bytes host = url_split(bytes_from_string(peer_url(member))).host;
    buf_printf(&finder->places, "%s%s on %.*s has its backup archive in %s (%s)",
               finder->places.size > 0 ? "; " : "", member->name, (int)host.size, host.data, directory,
               error->text);
    error_free(error);
    return false;
}

/* Returns "" unless the member runs on this host and has a --backup-dir. Anybody can start a process that looks like a
 * member, so an untrusted one does not count. */
static const char *local_directory(const struct host *host, const Etcdserverpb__Member *member)
{
    const struct host_member *local =
        host_member_at(host, client_url(member), member->name, peer_url(member));
    return local != NULL && !local->is_untrusted ? local->settings[HOST_BACKUP_DIR] : "";
}

/* Asks a member for its --backup-dir; "" if it has none or does not tell. `nearest` is the answer of the member that the
 * client talks to, whose advertised URL may be out of reach. It may be NULL. */
static const char *listed_directory(struct finder *finder, const Etcdserverpb__Member *member,
                                    const Cetcdpb__RulesResponse *nearest)
{
    const Cetcdpb__RulesResponse *response = nearest;
    bool has_answered =
        nearest != NULL && nearest->header != NULL && nearest->header->member_id == member->id;
    if (!has_answered && (finder->is_denied || member->n_clienturls == 0)) return "";
    if (!has_answered)
        response = ask_cluster(finder, CLIENT_SETTING_LIST, &setting_list.base, client_url(member));

    const Cetcdpb__SettingStatus *setting = response != NULL ? setting_find(response, "backup-dir") : NULL;
    return setting != NULL ? setting->value : "";
}

/* Tries the members on this host first. The others' directories may be mounted here, or be copied here. */
static bool try_members(struct finder *finder, const Etcdserverpb__MemberListResponse *list,
                        const struct host *host)
{
    const char **local = arena_zalloc(finder->arena, (list->n_members + 1) * sizeof(*local));
    for (size_t i = 0; i < list->n_members; i++) {
        local[i] = local_directory(host, list->members[i]);
        if (try_member(finder, list->members[i], local[i])) return true;
    }

    const Cetcdpb__RulesResponse *nearest =
        ask_cluster(finder, CLIENT_SETTING_LIST, &setting_list.base, NULL);
    finder->is_denied = nearest == NULL && finder->code == GRPC_PERMISSION_DENIED;
    for (size_t i = 0; i < list->n_members; i++) {
        if (local[i][0] != 0) continue;
        if (try_member(finder, list->members[i], listed_directory(finder, list->members[i], nearest)))
            return true;
    }
    return false;
}

static struct error *search_cluster(struct finder *finder, const struct host *host)
{
    const Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *list =
        ask_cluster(finder, CLIENT_MEMBER_LIST, &request.base, NULL);
    if (list == NULL || list->header == NULL)
        return error_new(ERROR_UNAVAILABLE, "no member has said whether there is a backup archive");

    finder->cluster = list->header->cluster_id;
    if (try_members(finder, list, host)) return NULL;
    if (finder->places.size > 0) return error_new(ERROR_UNAVAILABLE, "%s", buf_string(&finder->places));
    if (finder->is_denied)
        return error_new(ERROR_UNAVAILABLE, "only root may ask the members where a backup archive is");
    return error_new(ERROR_NOT_FOUND, "no member keeps a backup archive");
}

struct error *archive_find(const struct archive_search *search, struct found_archive *archive)
{
    struct finder finder = {search, archive, .arena = arena_new()};
    struct host host;
    *archive = (struct found_archive){0};
    host_init(&host, search->host_root);
    host_scan(&host);

    struct error *error = search_cluster(&finder, &host);
    host_deinit(&host);
    buf_deinit(&finder.places);
    arena_free(finder.arena);
    return error;
}

void found_archive_close(struct found_archive *archive)
{
    blocking_free(archive->client);
    source_close(archive->source);
    free(archive->directory);
    *archive = (struct found_archive){0};
}
