#include "tui/lab/live/links.h"

#include "tui/lab/words/words.h"

#include <dirent.h>
#include <errno.h>
#include <linux/filter.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SOCKETS_MAX = 4096, STATE_LISTEN = 10 };

/* A TCP socket of a member. */
struct link_socket {
    unsigned local, remote, state;
    unsigned long inode;
    int owner, fd;
};

struct sockets {
    struct link_socket items[SOCKETS_MAX];
    size_t count;
};

/* ---- finding the members' sockets ---- */

/* Reads all sockets of the system. Their owners are determined later. */
static void read_table(pid_t pid, const char *name, struct sockets *sockets)
{
    char line[512];
    FILE *file = fopen(lab_printf("/proc/%d/net/%s", (int)pid, name).text, "re");
    while (file != NULL && sockets->count < SOCKETS_MAX && fgets(line, sizeof(line), file) != NULL) {
        struct link_socket *found = &sockets->items[sockets->count];
        *found = (struct link_socket){.owner = LAB_NOBODY};
        if (sscanf(line, "%*d: %*[0-9A-F]:%x %*[0-9A-F]:%x %x %*s %*s %*s %*u %*u %lu", &found->local,
                   &found->remote, &found->state, &found->inode) == 4)
            sockets->count++;
    }
    if (file != NULL) fclose(file);
}

static void claim(const struct process *process, int owner, struct sockets *sockets)
{
    char target[64];
    DIR *folder = opendir(lab_printf("/proc/%d/fd", (int)process->pid).text);
    const struct dirent *entry;
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        unsigned long inode;
        ssize_t size = readlinkat(dirfd(folder), entry->d_name, target, sizeof(target) - 1);
        target[size > 0 ? size : 0] = 0;
        if (sscanf(target, "socket:[%lu]", &inode) != 1) continue;
        for (size_t i = 0; i < sockets->count; i++) {
            if (sockets->items[i].inode != inode) continue;
            sockets->items[i].owner = owner;
            sockets->items[i].fd = (int)strtol(entry->d_name, NULL, 10);
        }
    }
    if (folder != NULL) closedir(folder);
}

/* The member at the other end; LAB_NOBODY: not a member. */
static int other_end(const struct sockets *sockets, const struct link_socket *socket)
{
    for (size_t i = 0; i < sockets->count; i++) {
        const struct link_socket *other = &sockets->items[i];
        if (other->local == socket->remote && other->remote == socket->local && other->owner != LAB_NOBODY)
            return other->owner;
    }
    return LAB_NOBODY;
}

/* ---- the filter ---- */

static struct error *set_filter(const struct process *process, int fd, bool drops)
{
    struct sock_filter nothing = {.code = BPF_RET | BPF_K};
    const struct sock_fprog filter = {.len = 1, .filter = &nothing};
    int unused = 0, member = (int)syscall(SYS_pidfd_open, process->pid, 0);
    int own = member < 0 ? -1 : (int)syscall(__NR_pidfd_getfd, member, fd, 0);
    int reason = errno;
    if (member >= 0) close(member);
    /* The process may have closed the socket meanwhile. */
    if (own < 0 && (reason == EBADF || reason == ESRCH)) return NULL;
    if (own < 0)
        return error_system(reason,
                            "the system does not let the laboratory touch the sockets of %s "
                            "(kernel.yama.ptrace_scope, or a container)",
                            process->name);

    int result = drops ? setsockopt(own, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter))
                       : setsockopt(own, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof(unused));
    reason = errno;
    close(own);
    bool was_without = !drops && reason == ENOENT;
    return result == 0 || was_without ? NULL : error_system(reason, "filter a socket of %s", process->name);
}

static struct error *set_socket(const struct process *processes, const struct sockets *sockets,
                                const struct link_socket *socket, bool any,
                                bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX])
{
    const struct process *owner = &processes[socket->owner];
    if (socket->state == STATE_LISTEN)
        return socket->local == owner->peer_port ? set_filter(owner, socket->fd, any) : NULL;
    int other = other_end(sockets, socket);
    if (other == LAB_NOBODY || other == socket->owner) return NULL;
    return set_filter(owner, socket->fd, cut[socket->owner][other]);
}

struct error *links_set(const struct process *processes, size_t count,
                        bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX])
{
    static struct sockets sockets;
    struct error *error = NULL;
    bool any = false;
    sockets.count = 0;
    for (size_t i = 0; i < count && sockets.count == 0; i++) {
        if (process_life(&processes[i]) == LAB_DOWN) continue;
        read_table(processes[i].pid, "tcp", &sockets);
        read_table(processes[i].pid, "tcp6", &sockets);
    }
    for (size_t i = 0; i < count; i++) {
        if (process_life(&processes[i]) != LAB_DOWN) claim(&processes[i], (int)i, &sockets);
        for (size_t k = 0; k < count; k++) any = any || cut[i][k];
    }
    for (size_t i = 0; i < sockets.count && error == NULL; i++)
        if (sockets.items[i].owner != LAB_NOBODY)
            error = set_socket(processes, &sockets, &sockets.items[i], any, cut);
    return error;
}
