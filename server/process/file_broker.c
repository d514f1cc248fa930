#include "server/process/file_broker.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/child.h"
#include "base/memory.h"
#include "base/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* A message to the broker. It carries a socket on which the broker answers with 0, an errno or NOT_ALLOWED, and with
 * the descriptor of the file if it opened one. */
struct request {
    struct path_call call; /* its pointers are not valid in the other process */
    char path[PATH_MAX], to[PATH_MAX];
    int answer;
};

enum { NOT_ALLOWED = -1 };

static struct {
    char **prefixes;
    size_t count;
    char working_folder[PATH_MAX];
    int socket;
    pid_t process;
} broker = {.socket = -1};

/* ---- checking paths against the allowed prefixes ---- */

/* Returns the absolute path without "//" and "/./", as a new string. It does not touch the file system. */
static char *normalize(const char *path)
{
    char *whole = mem_printf("%s/%s", path[0] == '/' ? "" : broker.working_folder, path), *end = whole;
    for (const char *at = whole; *at != 0; at++) {
        bool follows_slash = end > whole && end[-1] == '/';
        if (!follows_slash || (*at != '/' && strncmp(at, "./", 2) != 0)) *end++ = *at;
    }
    *end = 0;
    return whole;
}

const char *file_broker_allow(const char *prefix)
{
    if (broker.count == 0) (void)!getcwd(broker.working_folder, sizeof(broker.working_folder));
    ARRAY_ADD(broker.prefixes, broker.count, normalize(prefix));
    return broker.prefixes[broker.count - 1];
}

static bool is_allowed(const char *given, bool makes_folder)
{
    char *path = normalize(given),
         *as_folder = mem_printf("%s%s", path, path[strlen(path) - 1] == '/' ? "" : "/");
    bool allowed = false;
    for (size_t i = 0; i < broker.count && !allowed; i++) {
        size_t size = strlen(broker.prefixes[i]);
        allowed = strncmp(path, broker.prefixes[i], size) == 0
                      ? strstr(as_folder + size - 1, "/../") == NULL
                      : makes_folder && strncmp(broker.prefixes[i], as_folder, strlen(as_folder)) == 0;
    }
    free(as_folder);
    free(path);
    return allowed;
}

bool file_broker_covers(const struct path_call *call)
{
    return broker.count > 0 && is_allowed(call->path, call->operation == PATH_MKDIR) &&
           (call->operation != PATH_RENAME || is_allowed(call->to, false));
}

/* ---- messages ---- */

union attachment {
    struct cmsghdr header;
    char room[CMSG_SPACE(sizeof(int))];
};

/* Sends a message, and attaches `descriptor` unless that is -1. */
static bool send_with(int socket, void *data, size_t size, int descriptor)
{
    union attachment attachment = {.room = {0}};
    struct msghdr message = {.msg_iov = &(struct iovec){data, size}, .msg_iovlen = 1};
    if (descriptor >= 0) {
        attachment.header =
            (struct cmsghdr){CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(attachment.room + CMSG_LEN(0), &descriptor, sizeof(int));
        message.msg_control = &attachment;
        message.msg_controllen = sizeof(attachment);
    }
    return TEMP_FAILURE_RETRY(sendmsg(socket, &message, MSG_NOSIGNAL)) == (ssize_t)size;
}

static bool receive_with(int socket, void *data, size_t size, int *descriptor)
{
    union attachment attachment = {.room = {0}};
    struct msghdr message = {.msg_iov = &(struct iovec){data, size},
                             .msg_iovlen = 1,
                             .msg_control = &attachment,
                             .msg_controllen = sizeof(attachment)};
    ssize_t received = TEMP_FAILURE_RETRY(recvmsg(socket, &message, MSG_CMSG_CLOEXEC));
    *descriptor = -1;
    if (received >= 0 && CMSG_FIRSTHDR(&message) != NULL)
        memcpy(descriptor, attachment.room + CMSG_LEN(0), sizeof(int));
    return received == (ssize_t)size;
}

/* ---- in the broker process ---- */

static void *answer(void *context)
{
    struct request *request = context;
    struct path_call call = request->call;
    request->path[PATH_MAX - 1] = request->to[PATH_MAX - 1] = 0;
    call.path = request->path;
    call.to = request->to;
    call.flags |= O_NOCTTY;
    call.mode &= ACCESSPERMS;

    int status = NOT_ALLOWED, file = -1;
    if (file_broker_covers(&call)) {
        int result = path_call_make(&call);
        status = result < 0 ? errno : 0;
        if (call.operation == PATH_OPEN) file = result;
    }

    send_with(request->answer, &status, sizeof(status), file);
    if (file >= 0) close(file);
    close(request->answer);
    free(request);
    return NULL;
}

static void serve(int socket, void *context)
{
    (void)context;
    for (struct request next; receive_with(socket, &next, sizeof(next), &next.answer);) {
        pthread_t thread;
        struct request *request = mem_dup(&next, sizeof(next));
        if (thread_start(&thread, NULL, answer, request) == 0)
            pthread_detach(thread);
        else
            answer(request);
    }
}

struct error *file_broker_start(void)
{
    return broker.count == 0 ? NULL : child_start("etcd-files", serve, NULL, &broker.socket, &broker.process);
}

/* ---- in the server process ---- */

/* Receives the broker's answer, then waits for the socket to close. By then the broker has closed its own
 * descriptor of the file, which could otherwise keep a file lock held. */
static bool await_answer(int socket, int *status, int *file)
{
    char nothing;
    return receive_with(socket, status, sizeof(*status), file) &&
           TEMP_FAILURE_RETRY(recv(socket, &nothing, 1, 0)) == 0;
}

bool file_broker_ask(const struct path_call *call, int *result)
{
    struct request request = {.call = {call->operation, .flags = call->flags, .mode = call->mode}};
    int ends[2], status = NOT_ALLOWED, file = -1;
    if (broker.socket < 0 || strlen(call->path) >= PATH_MAX || strlen(call->to) >= PATH_MAX) return false;
    memcpy(request.path, call->path, strlen(call->path));
    memcpy(request.to, call->to, strlen(call->to));

    *result = -1;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return true;
    bool is_sent = send_with(broker.socket, &request, sizeof(request), ends[1]);
    close(ends[1]);
    bool is_answered = is_sent && await_answer(ends[0], &status, &file);
    close(ends[0]);
    waitpid(broker.process, NULL, WNOHANG); /* reap the broker if it was killed; a spare takes over */

    /* No answer means that the broker was killed. Fail instead of retrying, because the operation may have
     * taken effect. */
    if (is_sent && !is_answered && status == NOT_ALLOWED) status = EIO;
    if (status == 0) *result = call->operation == PATH_OPEN ? file : 0;
    /* EMFILE applies if the file was opened, but no descriptor was free to receive it. */
    errno = status > 0 ? status : EMFILE;
    return status != NOT_ALLOWED;
}
