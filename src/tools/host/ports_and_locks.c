/* Finds the process that listens at a port or has locked a file, as ss -ltnp and lslocks do. */
#include "tools/host/host_internal.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { FIELD_ADDRESS = 1, FIELD_STATE = 3, FIELD_INODE = 9 };

#define STATE_LISTEN "0A"

/* Formats an address like /proc/net/tcp, as 32-bit hexadecimal words. Returns "" if `name` is no address. */
static const char *kernel_address(struct arena *arena, const char *name)
{
    uint32_t words[4];
    if (inet_pton(AF_INET, strcmp(name, "localhost") == 0 ? "127.0.0.1" : name, words) == 1)
        return arena_printf(arena, "%08X", words[0]);
    if (inet_pton(AF_INET6, name, words) != 1) return "";
    return arena_printf(arena, "%08X%08X%08X%08X", words[0], words[1], words[2], words[3]);
}

/* Returns the inode of the listening socket, or NULL. */
static const char *find_socket(const struct host *host, struct arena *arena, const char *table,
                               const struct host_url *url)
{
    struct words lines = host_read_lines(arena, host_path(host, arena, table));
    const char *wanted = kernel_address(arena, url->name);
    for (size_t i = 0; i < lines.count; i++) {
        struct words fields = host_split(arena, lines.items[i], ' ');
        if (fields.count <= FIELD_INODE || strcmp(word_string(&fields, FIELD_STATE), STATE_LISTEN) != 0)
            continue;
        const char *address = word_string(&fields, FIELD_ADDRESS), *colon = strchr(address, ':');
        if (colon == NULL || strtol(colon + 1, NULL, 16) != strtol(url->port, NULL, 10)) continue;
        bool is_there = host_is_wildcard(url->name) || address + strspn(address, "0") == colon ||
                        bytes_equal(bytes_between(address, colon), bytes_from_string(wanted));
        if (is_there) return word_string(&fields, FIELD_INODE);
    }
    return NULL;
}

static const char *name_process(const struct host *host, struct arena *arena, long pid)
{
    const char *path = arena_printf(arena, "%s/proc/%ld/comm", host->root, pid);
    struct words name = host_read_lines(arena, path);
    return arena_printf(arena, "process %ld (%s)", pid, name.count > 0 ? word_string(&name, 0) : "?");
}

bool host_is_listened_at(const struct host *host, struct arena *arena, int pid, const struct host_url *url)
{
    return !url->is_socket &&
           (find_socket(host, arena, arena_printf(arena, "/proc/%d/net/tcp", pid), url) != NULL ||
            find_socket(host, arena, arena_printf(arena, "/proc/%d/net/tcp6", pid), url) != NULL);
}

const char *host_find_listener(const struct host *host, struct arena *arena, const struct host_url *url)
{
    const char *inode = find_socket(host, arena, "/proc/net/tcp", url);
    if (inode == NULL) inode = find_socket(host, arena, "/proc/net/tcp6", url);
    if (inode == NULL) return NULL;

    const char *wanted = arena_printf(arena, "socket:[%s]", inode);
    struct words links = host_glob(host, arena, "/proc/[0-9]*/fd/*");
    for (size_t i = 0; i < links.count; i++) {
        if (strcmp(host_read_link(arena, word_string(&links, i)), wanted) != 0) continue;
        long pid = strtol(word_string(&links, i) + strlen(host->root) + strlen("/proc/"), NULL, 10);
        return name_process(host, arena, pid);
    }
    return HOST_HIDDEN_PROCESS;
}

/* Returns the pids that hold a flock on this inode, or on any file if `inode` is 0. /proc/locks lists a lock as
 * "1: FLOCK ADVISORY WRITE PID MAJOR:MINOR:INODE ...". The line of a waiting process has an extra "->", and so does
 * not match. */
static struct words lock_holders(const struct host *host, struct arena *arena, ino_t inode)
{
    enum { KIND = 1, PID = 4, FILE_ID = 5 };
    struct words pids = {0}, lines = host_read_lines(arena, host_path(host, arena, "/proc/locks"));
    for (size_t i = 0; i < lines.count; i++) {
        struct words fields = host_split(arena, lines.items[i], ' ');
        if (fields.count <= FILE_ID || strcmp(word_string(&fields, KIND), "FLOCK") != 0) continue;
        const char *colon = strrchr(word_string(&fields, FILE_ID), ':');
        if (inode == 0 || (colon != NULL && strtoull(colon + 1, NULL, 10) == inode))
            words_add(&pids, arena, fields.items[PID]);
    }
    return pids;
}

bool host_holds_lock(const struct host *host, struct arena *arena, int pid)
{
    const struct words pids = lock_holders(host, arena, 0);
    return host_has_word(&pids, arena_printf(arena, "%d", pid));
}

/* On some file systems, the device number in /proc/locks differs from stat's. So only the inode is compared, and a
 * match is confirmed through the process's open files. */
const char *host_find_locker(const struct host *host, struct arena *arena, const char *path, int but)
{
    struct stat file;
    if (stat(path, &file) != 0) return NULL;

    const struct words pids = lock_holders(host, arena, file.st_ino);
    for (size_t i = 0; i < pids.count; i++) {
        long pid = strtol(word_string(&pids, i), NULL, 10);
        if (pid == but) continue;
        struct words links = host_glob(host, arena, arena_printf(arena, "/proc/%ld/fd/*", pid));
        for (size_t k = 0; k < links.count; k++)
            if (host_is_same_file(word_string(&links, k), &file)) return name_process(host, arena, pid);
    }
    return NULL;
}
