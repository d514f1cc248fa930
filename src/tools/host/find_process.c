/* Finds members among the running processes. */
#include "base/cstring.h"
#include "tools/host/host_internal.h"

#include <ctype.h>
#include <dirent.h>
#include <elf.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CONTAINER_ID_SIZE = 64 };

struct process {
    struct host *host;
    struct arena *arena;
    int pid;
};

static const char *file_of(const struct process *process, const char *name)
{
    return arena_printf(process->arena, "%s/proc/%d/%s", process->host->root, process->pid, name);
}

static struct words read_items(struct arena *arena, const char *path)
{
    struct words items = {0};
    for (struct bytes rest = host_read(arena, path); rest.size > 0;)
        words_add(&items, arena, bytes_split(&rest, 0));
    return items;
}

/* ---- Translating a container's mounts to host paths ---- */

struct mount {
    const char *device, *source, *place; /* the folder `source` of the device is mounted at `place` */
};

/* Decodes the octal escapes of mountinfo, such as \040 for a blank. */
static const char *unescape(struct arena *arena, struct bytes field)
{
    char *text = arena_string(arena, field), *to = text;
    for (const char *at = text; *at != 0; at++) {
        bool is_octal = at[0] == '\\' && strspn(at + 1, "01234567") >= 3;
        *to++ = (char)(is_octal ? (at[1] - '0') * 64 + (at[2] - '0') * 8 + at[3] - '0' : *at);
        if (is_octal) at += 3;
    }
    *to = 0;
    return text;
}

static struct mount *read_mounts(struct arena *arena, const char *path, size_t *count)
{
    struct words lines = host_read_lines(arena, path);
    struct mount *mounts = arena_alloc(arena, (lines.count + 1) * sizeof(*mounts));
    *count = 0;
    for (size_t i = 0; i < lines.count; i++) {
        struct words fields = host_split(arena, lines.items[i], ' ');
        if (fields.count < 5) continue;
        mounts[(*count)++] = (struct mount){word_string(&fields, 2), unescape(arena, fields.items[3]),
                                            unescape(arena, fields.items[4])};
    }
    return mounts;
}

/* Returns the host's path for a mount of a container, or "" if the host has not mounted it. */
static const char *place_on_host(struct arena *arena, const struct mount *mount, const struct mount *hosts,
                                 size_t count)
{
    const char *place = "";
    size_t shortest = SIZE_MAX;
    for (size_t i = 0; i < count; i++) {
        size_t size = strcmp(hosts[i].source, "/") == 0 ? 0 : strlen(hosts[i].source);
        if (size >= shortest || strcmp(hosts[i].device, mount->device) != 0) continue;
        if (strncmp(mount->source, hosts[i].source, size) != 0) continue;
        const char *rest = mount->source + size;
        if (*rest != 0 && *rest != '/') continue;
        shortest = size;
        bool is_top = strcmp(hosts[i].place, "/") == 0 && *rest != 0;
        place = arena_printf(arena, "%s%s", is_top ? "" : hosts[i].place, rest);
    }
    return place;
}

/* Maps the process's mounts to paths on the host. Unlike /proc/PID/root, mountinfo is readable by everybody. */
static void find_mounts(const struct process *process, struct launch *launch)
{
    struct arena *arena = process->arena;
    size_t count, host_count;
    const struct mount *own = read_mounts(arena, file_of(process, "mountinfo"), &count);
    /* If host->root is set, this program runs in a container, so the host's mounts are those of init. */
    const char *table = process->host->root[0] == 0 ? "/proc/self/mountinfo" : "/proc/1/mountinfo";
    const struct mount *hosts = read_mounts(arena, host_path(process->host, arena, table), &host_count);

    launch->is_contained = count > 0 && host_count > 0;
    for (size_t i = 0; i < count; i++) {
        words_add(&launch->mounts, arena, bytes_from_string(own[i].place));
        words_add(&launch->mounts, arena,
                  bytes_from_string(place_on_host(arena, &own[i], hosts, host_count)));
    }
}

/* ---- The state of a process ---- */

static bool has_own_network(const struct process *process)
{
    const char *its = host_read_link(process->arena, file_of(process, "ns/net"));
    const char *ours = host_read_link(process->arena, "/proc/self/ns/net");
    if (its[0] != 0 && ours[0] != 0) return strcmp(its, ours) != 0;
    /* Reading ns/net needs privileges. Fall back on net/dev, whose inode differs between namespaces. */
    struct stat a, b;
    return stat(file_of(process, "net/dev"), &a) == 0 && stat("/proc/self/net/dev", &b) == 0 &&
           a.st_ino != b.st_ino;
}

static unsigned long status_number(const char *status, const char *label)
{
    const char *at = strstr(status, label);
    return at == NULL ? 0 : strtoul(at + strlen(label), NULL, 10);
}

/* Replaces `user` with the one who started a setuid program such as sudo, since that user chose its arguments. */
static void find_starter(const struct process *process, struct host_user *user)
{
    unsigned long entry[2], values[AT_SECURE + 1] = {0};
    struct bytes vector = host_read(process->arena, file_of(process, "auxv"));
    for (size_t at = 0; at + sizeof(entry) <= vector.size; at += sizeof(entry)) {
        memcpy(entry, vector.data + at, sizeof(entry));
        if (entry[0] <= AT_SECURE) values[entry[0]] = entry[1];
    }
    if (values[AT_SECURE] != 0 && values[AT_UID] != 0)
        *user = (struct host_user){.id = (uid_t)values[AT_UID], .group = (gid_t)values[AT_GID]};
}

static struct host_user read_user(const struct process *process, const char *status)
{
    struct host_user user = {.id = (uid_t)status_number(status, "\nUid:"),
                             .group = (gid_t)status_number(status, "\nGid:")};
    const char *at = strstr(status, "\nGroups:");
    for (at = at == NULL ? "" : at + strlen("\nGroups:"); user.group_count < HOST_GROUPS_MAX;) {
        at += strspn(at, " \t");
        if (!isdigit((unsigned char)*at)) break;
        user.groups[user.group_count++] = (gid_t)strtoul(at, NULL, 10);
        at += strspn(at, "0123456789");
    }
    find_starter(process, &user);
    return user;
}

/* Derives the process's container or systemd unit from its cgroup path. Returns the unit, or NULL. */
static const char *read_cgroup(const struct process *process, struct host_member *member)
{
    struct words lines = host_read_lines(process->arena, file_of(process, "cgroup"));
    for (size_t i = 0; i < lines.count; i++) {
        const char *line = word_string(&lines, i), *name = path_base_name(line), *path = strchr(line, '/');
        /* Ignore user.slice, where users can give their control groups any name. */
        if (path == NULL || strstr(path, "/user.slice/") != NULL) continue;

        for (const char *at = path; *at != 0; at++) { /* with crun, the id is not the last component */
            if (strspn(at, "0123456789abcdef") != CONTAINER_ID_SIZE) continue;
            member->is_pod = strstr(line, "kubepods") != NULL;
            member->log_pattern = arena_printf(member->arena,
                                               member->is_pod ? "/var/log/containers/*-%.*s.log"
                                                              : "/var/lib/docker/containers/%.*s/*-json.log",
                                               CONTAINER_ID_SIZE, at);
            return NULL;
        }

        if (string_starts_with(path, "/system.slice/") && string_ends_with(name, ".service")) return name;
    }
    return NULL;
}

/* Sets output_file if the descriptor is redirected to a regular file. */
static void find_output_file(const struct process *process, const char *descriptor,
                             struct host_member *member)
{
    const char *link = file_of(process, descriptor), *target = host_read_link(process->arena, link);
    struct stat linked;
    if (target[0] == 0 || stat(link, &linked) != 0 || !S_ISREG(linked.st_mode)) return;
    const char *path = host_path(process->host, member->arena, target);
    member->output_file = host_is_same_file(path, &linked) ? path : arena_strdup(member->arena, link);
}

/* A process frozen by cgroup v2 appears to be sleeping, so cgroup.events is checked, too. */
static bool is_frozen(const struct process *process)
{
    struct arena *arena = process->arena;
    const char *waits_in = host_read_text(arena, file_of(process, "wchan"));
    if (strstr(waits_in, "refrigerator") != NULL || strstr(waits_in, "freezer") != NULL) return true;

    struct words lines = host_read_lines(arena, file_of(process, "cgroup"));
    const char *last = lines.count == 0 ? "" : word_string(&lines, lines.count - 1);
    if (!string_starts_with(last, "0::/") || strstr(last, "/..") != NULL) return false;
    const char *path =
        arena_printf(arena, "%s/sys/fs/cgroup%s/cgroup.events", process->host->root, last + strlen("0::"));
    return status_number(host_read_text(arena, path), "frozen ") == 1;
}

static void read_state(const struct process *process, const char *status, struct host_member *member)
{
    member->pid = member->last_pid = process->pid;
    member->is_stopped = strcasestr(status, "\nState:\tT") != NULL;
    member->tracer = member->is_stopped ? (int)status_number(status, "\nTracerPid:") : 0;
    member->is_frozen = is_frozen(process);
    find_output_file(process, "fd/1", member);
    find_output_file(process, "fd/2", member);
}

static void add_process(const struct process *process, const struct words *command)
{
    struct arena *arena = process->arena;
    const char *status = (const char *)host_read(arena, file_of(process, "status")).data;
    if (status == NULL) return;

    struct host_member member = launch_new_member(arena_printf(arena, "process %d", process->pid));
    const char *directory = host_read_link(arena, file_of(process, "cwd"));
    struct launch launch = {.arguments = {command->items + 1, command->count - 1},
                            .directory = directory[0] != 0 ? directory : NULL,
                            .process_root = file_of(process, "root")};
    struct launch of_unit = {0};
    const char *unit = read_cgroup(process, &member);
    bool is_service = unit != NULL && host_read_unit(process->host, arena, unit, &of_unit, &member);

    const char *environment = file_of(process, "environ");
    launch.variables = read_items(arena, environment);
    if (access(environment, R_OK) != 0 && errno == EACCES) {
        launch.variables = of_unit.variables;
        launch.directory = of_unit.directory;
        if (!is_service && command->count == 1) member.denied = arena_strdup(member.arena, environment);
    } else {
        member.denied = ""; /* the environment already has the values from the unit's files */
    }

    member.user = read_user(process, status);
    member.is_untrusted =
        !is_service && member.user.id != 0 && member.user.id != getuid() && member.user.id != host_sudoer();
    read_state(process, status, &member);
    member.program = arena_printf(member.arena, "%.15s", path_base_name(word_string(command, 0)));
    member.has_own_network = has_own_network(process);
    find_mounts(process, &launch);

    /* Drop a process that has exited meanwhile: it was only partly read, and the last scan has better data. */
    if (read_items(arena, file_of(process, "cmdline")).count > 0)
        host_add(process->host, &launch, &member);
    else
        arena_free(member.arena);
}

/* Returns the pids of the processes whose name contains `text`. It reads only the names, because reading the command
 * line of a stuck process blocks. */
static struct words find_named(const struct host *host, struct arena *arena, const char *text)
{
    struct words pids = {0};
    DIR *folder = opendir(host_path(host, arena, "/proc"));
    if (folder == NULL) return pids;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        if (!isdigit((unsigned char)entry->d_name[0])) continue;
        const char *path = arena_printf(arena, "%s/proc/%s/comm", host->root, entry->d_name);
        if (strstr(host_read_text(arena, path), text) != NULL)
            words_add(&pids, arena, bytes_from_string(entry->d_name));
    }
    closedir(folder);
    return pids;
}

bool host_runs(const struct host *host, struct arena *arena, const char *name)
{
    return find_named(host, arena, name).count > 0;
}

/* Whether the command starts a member. A program with an unusual name, such as etcd-new, counts if it is given
 * --listen-client-urls. */
static bool starts_member(const struct words *command)
{
    if (command->count < 2 || word_string(command, 1)[0] != '-')
        return command->count > 0 && host_is_server(word_string(command, 0));
    for (size_t i = 1; i < command->count; i++) {
        const char *flag = word_string(command, i) + strspn(word_string(command, i), "-");
        if (string_starts_with(flag, host_setting_name(HOST_LISTEN_URLS))) return true;
    }
    return host_is_server(word_string(command, 0));
}

void host_find_processes(struct host *host, struct arena *arena)
{
    struct words pids = find_named(host, arena, "etcd");
    for (size_t i = 0; i < pids.count; i++) {
        const struct process process = {host, arena, (int)strtol(word_string(&pids, i), NULL, 10)};
        struct words command = read_items(arena, file_of(&process, "cmdline"));
        if (starts_member(&command)) add_process(&process, &command);
    }
}

void host_find_program(struct host *host, struct arena *arena, const char *name, const char *role,
                       struct words *arguments, struct host_member *member)
{
    struct words pids = find_named(host, arena, name);
    for (size_t i = 0; i < pids.count; i++) {
        const struct process process = {host, arena, (int)strtol(word_string(&pids, i), NULL, 10)};
        const char *status = (const char *)host_read(arena, file_of(&process, "status")).data;
        if (status == NULL || read_user(&process, status).id != 0) continue;
        struct words command = read_items(arena, file_of(&process, "cmdline"));
        /* A program that sets its process title has its whole command line in argv[0], so split that. */
        if (command.count > 0 && strchr(word_string(&command, 0), ' ') != NULL)
            command = host_split(arena, command.items[0], ' ');
        if (command.count < 2 || strcmp(word_string(&command, 1), role) != 0) continue;
        for (size_t k = 2; k < command.count; k++) words_add(arguments, arena, command.items[k]);
        if (member != NULL) read_state(&process, status, member);
        return;
    }
}
