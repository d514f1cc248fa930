#include "tui/lab/live/links.h"

#include "base/memory.h"
#include "tui/lab/words/words.h"

#include <dirent.h>
#include <errno.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A TCP socket of a member. */
struct link_socket {
    unsigned local, remote; /* port numbers; `remote` is 0 for a listening socket */
    int owner, fd;
};

struct sockets {
    struct link_socket *items;
    size_t count;
};

/* Copies a member's descriptor into this process. *own is -1 if the member has closed it meanwhile. */
static struct error *duplicate_member_fd(const struct process *process, int fd, int *own)
{
    int member = (int)syscall(SYS_pidfd_open, process->pid, 0);
    *own = member < 0 ? -1 : (int)syscall(__NR_pidfd_getfd, member, fd, 0);
    int reason = errno;
    if (member >= 0) close(member);
    if (*own >= 0 || reason == EBADF || reason == ESRCH) return NULL;
    return error_system(reason,
                        "the system does not let the laboratory touch the sockets of %s "
                        "(kernel.yama.ptrace_scope, or a container)",
                        process->name);
}

/* ---- finding the members' sockets ---- */

/* Returns the port at one end of a socket, or 0. */
static unsigned port_of(int fd, bool is_remote)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address = {0};
    socklen_t size = sizeof(address);
    if ((is_remote ? getpeername(fd, &address.any, &size) : getsockname(fd, &address.any, &size)) != 0)
        return 0;
    if (address.any.sa_family == AF_INET) return ntohs(address.v4.sin_port);
    return address.any.sa_family == AF_INET6 ? ntohs(address.v6.sin6_port) : 0;
}

/* Adds the process's sockets to `sockets`. Each socket is asked for its ports directly, because /proc/net/tcp
 * lists the sockets of the whole host, and skips lines while it changes. */
static struct error *find_sockets(const struct process *process, int owner, struct sockets *sockets)
{
    struct error *error = NULL;
    DIR *folder = opendir(lab_printf("/proc/%d/fd", (int)process->pid).text);
    const struct dirent *entry;
    while (error == NULL && folder != NULL && (entry = readdir(folder)) != NULL) {
        struct stat status;
        if (fstatat(dirfd(folder), entry->d_name, &status, 0) != 0 || !S_ISSOCK(status.st_mode)) continue;
        int own, fd = (int)strtol(entry->d_name, NULL, 10);
        error = duplicate_member_fd(process, fd, &own);
        if (own < 0) continue;

        const struct link_socket found = {port_of(own, false), port_of(own, true), owner, fd};
        close(own);
        if (found.local == 0) continue;
        sockets->items = mem_realloc(sockets->items, (sockets->count + 1) * sizeof(found));
        sockets->items[sockets->count++] = found;
    }
    if (folder != NULL) closedir(folder);
    return error;
}

/* Returns the member that owns the other end of the connection, or LAB_NOBODY if no member does. */
static int other_end(const struct sockets *sockets, const struct link_socket *socket)
{
    for (size_t i = 0; i < sockets->count; i++) {
        const struct link_socket *other = &sockets->items[i];
        if (other->local == socket->remote && other->remote == socket->local) return other->owner;
    }
    return LAB_NOBODY;
}

/* ---- dropping packets with a socket filter ---- */

static struct error *set_filter(const struct process *process, int fd, bool drops)
{
    struct sock_filter nothing = {.code = BPF_RET | BPF_K};
    const struct sock_fprog filter = {.len = 1, .filter = &nothing};
    int unused = 0, own;
    TRY(duplicate_member_fd(process, fd, &own));
    if (own < 0) return NULL;

    int result = drops ? setsockopt(own, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter))
                       : setsockopt(own, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof(unused));
    int reason = errno;
    close(own);
    bool was_without = !drops && reason == ENOENT;
    return result == 0 || was_without ? NULL : error_system(reason, "filter a socket of %s", process->name);
}

static struct error *set_socket(const struct process *processes, const struct sockets *sockets,
                                const struct link_socket *socket, bool any,
                                bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX])
{
    const struct process *owner = &processes[socket->owner];
    if (socket->remote == 0)
        return socket->local == owner->peer_port ? set_filter(owner, socket->fd, any) : NULL;
    int other = other_end(sockets, socket);
    if (other == LAB_NOBODY || other == socket->owner) return NULL;
    return set_filter(owner, socket->fd, cut[socket->owner][other]);
}

struct error *links_set(const struct process *processes, size_t count,
                        bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX])
{
    struct sockets sockets = {0};
    struct error *error = NULL;
    bool any = false;
    for (size_t i = 0; i < count && error == NULL; i++) {
        if (process_life(&processes[i]) != LAB_DOWN) error = find_sockets(&processes[i], (int)i, &sockets);
        for (size_t k = 0; k < count; k++) any = any || cut[i][k];
    }
    for (size_t i = 0; i < sockets.count && error == NULL; i++)
        error = set_socket(processes, &sockets, &sockets.items[i], any, cut);
    free(sockets.items);
    return error;
}
