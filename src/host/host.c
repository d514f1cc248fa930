#include "host/host_internal.h"

#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

void host_init(struct host *host, const char *root)
{
    *host = (struct host){.root = mem_strdup(root == NULL ? "" : root)};
    for (size_t size = strlen(host->root); size > 0 && host->root[size - 1] == '/';) host->root[--size] = 0;
}

void host_deinit(struct host *host)
{
    for (size_t i = 0; i < host->count; i++) arena_free(host->members[i].arena);
    free(host->root);
    free(host->mistake);
    free(host->denied);
}

static bool share(const struct host_member *a, const struct host_member *b, enum host_setting setting)
{
    return a->settings[setting][0] != 0 && strcmp(a->settings[setting], b->settings[setting]) == 0;
}

static bool is_same(const struct host_member *a, const struct host_member *b)
{
    if (a->pid != 0 && b->pid != 0) return false;
    return share(a, b, HOST_DATA_DIR) || share(a, b, HOST_CONFIG_FILE) ||
           (a->unit[0] != 0 && strcmp(a->unit, b->unit) == 0) ||
           (share(a, b, HOST_NAME) && share(a, b, HOST_LISTEN_URLS) &&
            a->has_own_network == b->has_own_network);
}

static void adopt(const char **text, struct arena *arena, const char *other)
{
    if ((*text)[0] == 0) *text = arena_string(arena, bytes_from_string(other));
}

/* Adds what another account of the same member knows. */
static void merge(struct host_member *known, const struct host_member *other)
{
    if (other->last_pid == 0 && host_starts_with(known->origin, "process") && !known->is_strangers)
        known->origin = arena_string(known->arena, bytes_from_string(other->origin));
    /* The pattern of a pod has the logs of its earlier containers, too. */
    if (other->is_pod && other->last_pid == 0) known->log_pattern = "";
    adopt(&known->log_pattern, known->arena, other->log_pattern);
    adopt(&known->log_file, known->arena, other->log_file);
    adopt(&known->output_file, known->arena, other->output_file);
    adopt(&known->unit, known->arena, other->unit);
    known->is_pod |= other->is_pod;
    if (known->last_pid == 0) known->last_pid = other->last_pid;
}

static void keep(struct host *host, struct host_member *member)
{
    size_t at = 0;
    while (at < host->count && !is_same(&host->members[at], member)) at++;
    if (at < host->count) merge(&host->members[at], member);
    if (at == host->count && at < HOST_MEMBERS_MAX)
        host->members[host->count++] = *member;
    else
        arena_free(member->arena);
}

void host_add(struct host *host, const struct launch *launch, struct host_member *member)
{
    if (launch_describe(launch, host, member))
        keep(host, member);
    else
        arena_free(member->arena);
}

/* A package that is only installed has a unit, but no data. A manifest is there to be run. */
static int rank_of(const struct host_member *member)
{
    if (member->pid != 0) return 0;
    char *path = mem_printf("%s/member", member->settings[HOST_DATA_DIR]);
    bool has_data = access(path, F_OK) == 0 || errno == EACCES;
    free(path);
    return has_data || member->is_pod ? 1 : 2;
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

void host_scan(struct host *host)
{
    struct host before = *host;
    struct arena *arena = arena_new();
    free(host->denied);
    free(host->mistake);
    *host = (struct host){.root = before.root};
    host_find_processes(host, arena);
    host_find_pods(host, arena);
    host_find_k3s(host, arena);
    host_find_units(host, arena);
    host_find_files(host, arena);
    arena_free(arena);
    for (size_t i = 0; i < before.count; i++) {
        before.members[i].pid = 0;
        before.members[i].is_stopped = false;
        if (before.members[i].last_pid != 0)
            keep(host, &before.members[i]);
        else
            arena_free(before.members[i].arena);
    }
    sort_members(host);
}
