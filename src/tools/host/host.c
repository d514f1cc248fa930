#include "tools/host/host_internal.h"

#include "base/cstring.h"
#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NO_GROUP = 65534, UNTRUSTED_MAX = HOST_MEMBERS_MAX / 2 };

void host_init(struct host *host, const char *root)
{
    *host = (struct host){.root = mem_strdup(root == NULL ? "" : root)};
    for (size_t size = strlen(host->root); size > 0 && host->root[size - 1] == '/';) host->root[--size] = 0;
}

void host_deinit(struct host *host)
{
    for (size_t i = 0; i < host->count; i++) arena_free(host->members[i].arena);
    free(host->root);
    free(host->config_error);
    free(host->denied);
}

static bool share_setting(const struct host_member *a, const struct host_member *b, enum host_setting setting)
{
    return a->settings[setting][0] != 0 && strcmp(a->settings[setting], b->settings[setting]) == 0;
}

static bool is_same(const struct host_member *a, const struct host_member *b)
{
    if (a->pid != 0 && b->pid != 0) return false;
    /* An untrusted process must not pass for the service by copying its flags. */
    if ((a->is_untrusted || b->is_untrusted) && a->user.id != b->user.id) return false;
    return share_setting(a, b, HOST_DATA_DIR) || share_setting(a, b, HOST_CONFIG_FILE) ||
           (a->unit[0] != 0 && strcmp(a->unit, b->unit) == 0) ||
           (share_setting(a, b, HOST_NAME) && share_setting(a, b, HOST_LISTEN_URLS) &&
            a->has_own_network == b->has_own_network);
}

static void fill_if_empty(const char **text, struct arena *arena, const char *other)
{
    if ((*text)[0] == 0) *text = arena_strdup(arena, other);
}

/* Fills the gaps in `known` from another description of the same member. */
static void merge(struct host_member *known, const struct host_member *other)
{
    if (other->last_pid == 0 && string_starts_with(known->origin, "process"))
        known->origin = arena_strdup(known->arena, other->origin);
    /* Prefer the manifest's pattern, which also matches the logs of the pod's earlier containers. */
    if (other->is_pod && other->last_pid == 0) known->log_pattern = "";
    fill_if_empty(&known->log_pattern, known->arena, other->log_pattern);
    fill_if_empty(&known->log_file, known->arena, other->log_file);
    fill_if_empty(&known->output_file, known->arena, other->output_file);
    fill_if_empty(&known->unit, known->arena, other->unit);
    fill_if_empty(&known->run_as, known->arena, other->run_as);
    fill_if_empty(&known->unit_output, known->arena, other->unit_output);
    fill_if_empty(&known->client_cert, known->arena, other->client_cert);
    fill_if_empty(&known->client_key, known->arena, other->client_key);
    known->has_shared_log |= other->has_shared_log;
    known->is_untrusted &= other->is_untrusted;
    known->is_pod |= other->is_pod;
    if (known->last_pid == 0) known->last_pid = other->last_pid;
}

static void add_or_merge(struct host *host, struct host_member *member)
{
    size_t at = 0;
    while (at < host->count && !is_same(&host->members[at], member)) at++;
    if (at < host->count) merge(&host->members[at], member);
    if (at == host->count && at < (member->is_untrusted ? UNTRUSTED_MAX : HOST_MEMBERS_MAX))
        host->members[host->count++] = *member;
    else
        arena_free(member->arena);
}

/* Returns the folder's owner: root if the folder does not exist, and the parent's owner if this user may not
 * examine the folder. */
static struct host_user owner_of(struct arena *arena, const char *folder)
{
    struct stat status;
    char *path = arena_strdup(arena, folder);
    while (stat(path, &status) != 0) {
        char *slash = strrchr(path, '/');
        if (errno != EACCES || slash == NULL) return (struct host_user){0};
        *slash = 0;
    }
    return (struct host_user){.id = status.st_uid, .group = NO_GROUP};
}

void host_add(struct host *host, const struct launch *launch, struct host_member *member)
{
    if (!launch_describe(launch, host, member)) {
        arena_free(member->arena);
        return;
    }
    if (member->pid == 0) member->user = owner_of(member->arena, member->settings[HOST_DATA_DIR]);
    add_or_merge(host, member);
}

struct peer_users host_trusted_users(const struct host *host)
{
    struct peer_users users = {0};
    peer_users_add(&users, 0);
    peer_users_add(&users, getuid());
    peer_users_add(&users, host_sudoer());
    for (size_t i = 0; i < host->count; i++)
        if (!host->members[i].is_untrusted) peer_users_add(&users, host->members[i].user.id);
    return users;
}

enum rank { RANK_RUNS, RANK_UNTRUSTED, RANK_STOPPED, RANK_UNUSED };

/* Returns the member's sort rank. A stopped member without data is probably from an unused package. A pod's manifest
 * always counts as in use. */
static int rank_of(const struct host_member *member)
{
    if (member->pid != 0) return member->is_untrusted ? RANK_UNTRUSTED : RANK_RUNS;
    char *path = mem_printf("%s/member", member->settings[HOST_DATA_DIR]);
    bool has_data = access(path, F_OK) == 0 || errno == EACCES;
    free(path);
    return has_data || member->is_pod ? RANK_STOPPED : RANK_UNUSED;
}

static void sort_members(struct host *host)
{
    struct host_member sorted[HOST_MEMBERS_MAX];
    int ranks[HOST_MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < host->count; i++) ranks[i] = rank_of(&host->members[i]);
    for (int rank = 0; count < host->count; rank++)
        for (size_t i = 0; i < host->count; i++)
            if (ranks[i] == rank) sorted[count++] = host->members[i];
    memcpy(host->members, sorted, count * sizeof(*sorted));
}

/* Reads the manifest of a stopped pod. Only etcd.yaml counts, since other names may be old copies. */
static void read_parked(struct host *host, struct arena *arena)
{
    host_read_manifest(host, arena, host_path(host, arena, HOST_PARKED_MANIFESTS "/etcd.yaml"));
}

static bool has_member_in_use(const struct host *host)
{
    for (size_t i = 0; i < host->count; i++)
        if (!host->members[i].is_untrusted && rank_of(&host->members[i]) != RANK_UNUSED) return true;
    return host->config_error != NULL || host->denied != NULL;
}

void host_scan(struct host *host)
{
    struct host before = *host;
    struct arena *arena = arena_new();
    free(host->denied);
    free(host->config_error);
    *host = (struct host){.root = before.root};

    host_find_processes(host, arena);
    host_find_pods(host, arena, HOST_MANIFESTS);
    host_find_distributions(host, arena);
    host_find_units(host, arena);
    host_find_files(host, arena);
    if (!has_member_in_use(host)) read_parked(host, arena);
    arena_free(arena);

    for (size_t i = 0; i < before.count; i++) {
        before.members[i].pid = 0;
        before.members[i].is_stopped = false;
        if (before.members[i].last_pid != 0)
            add_or_merge(host, &before.members[i]);
        else
            arena_free(before.members[i].arena);
    }
    sort_members(host);
}

void host_add_stopped(struct host *host)
{
    struct arena *arena = arena_new();
    read_parked(host, arena);

    if (getenv("ETCD_DATA_DIR") != NULL || getenv("ETCD_CONFIG_FILE") != NULL) {
        struct launch launch = {.directory = "."};
        struct host_member member = launch_new_member("the environment");
        for (char **variable = environ; *variable != NULL; variable++)
            words_add(&launch.variables, arena, bytes_from_string(*variable));
        host_add(host, &launch, &member);
    }
    arena_free(arena);
}
