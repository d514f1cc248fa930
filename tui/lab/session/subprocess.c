#include "tui/lab/session/subprocess.h"

#include "base/array.h"
#include "base/duration.h"
#include "tui/lab/words/words.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

void *subprocess_share(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert(memory != MAP_FAILED);
    return memory;
}

void subprocess_unshare(void *memory, size_t size)
{
    munmap(memory, size);
}

/* The child's main loop. The parent sends one byte to request a call, and gets it back when the call has returned. */
static void become_subprocess(const struct subprocess *subprocess, int channel, int errors)
{
    static const int signals[] = {SIGTERM, SIGHUP, SIGWINCH, SIGCONT, SIGTSTP, SIGABRT};
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++) signal(signals[i], SIG_DFL);
    signal(SIGINT, SIG_IGN); /* Ctrl-C is handled by the parent */
    if (subprocess->end == NULL) prctl(PR_SET_PDEATHSIG, SIGKILL);
    int nowhere = open("/dev/null", O_RDWR);
    if (nowhere >= 0) {
        dup2(nowhere, STDIN_FILENO);
        dup2(nowhere, STDOUT_FILENO);
    }
    dup2(errors, STDERR_FILENO);
    for (char byte; read(channel, &byte, 1) == 1;) {
        subprocess->run(subprocess->context);
        if (send(channel, &byte, 1, MSG_NOSIGNAL) != 1) break;
    }
    if (subprocess->end != NULL) subprocess->end(subprocess->context);
    _exit(0);
}

static struct error *start(struct subprocess *subprocess)
{
    int channel[2], errors[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) != 0)
        return error_system(errno, "socketpair");
    if (pipe2(errors, O_CLOEXEC | O_NONBLOCK) != 0) {
        struct error *error = error_system(errno, "pipe");
        close(channel[0]);
        close(channel[1]);
        return error;
    }

    fflush(stdout);
    pid_t process = fork();
    if (process == 0) {
        close(channel[0]);
        become_subprocess(subprocess, channel[1], errors[1]);
    }

    struct error *error = process < 0 ? error_system(errno, "fork") : NULL;
    close(channel[1]);
    close(errors[1]);
    if (error != NULL) {
        close(channel[0]);
        close(errors[0]);
        return error;
    }

    subprocess->process = process;
    subprocess->channel = channel[0];
    subprocess->errors = errors[0];
    return NULL;
}

/* Makes an error from the last line on the child's stderr, where a failed assertion would be. */
static struct error *failure_message(const struct subprocess *subprocess)
{
    static char said[1 << 16];
    const char *words = lab_text(SAY_PROCESS_ENDED);
    ssize_t got = read(subprocess->errors, said, sizeof(said) - 1);
    said[got > 0 ? got : 0] = 0;
    for (char *rest = said, *line; (line = strsep(&rest, "\n")) != NULL;)
        if (*line != 0) words = line;
    return error_new(ERROR_CORRUPT, "%s", words);
}

struct error *subprocess_call(struct subprocess *subprocess, int64_t timeout)
{
    char byte = 0;
    if (subprocess->process == 0) TRY(start(subprocess));
    if (send(subprocess->channel, &byte, 1, MSG_NOSIGNAL) != 1) return failure_message(subprocess);
    struct pollfd ready = {.fd = subprocess->channel, .events = POLLIN};
    int result;
    do result = poll(&ready, 1, (int)(timeout / MILLISECOND));
    while (result < 0 && errno == EINTR);
    if (result == 0) return lab_error(ERROR_TIMEOUT, SAY_NO_ANSWER, LAB_NUMBER(timeout / SECOND));
    return read(subprocess->channel, &byte, 1) == 1 ? NULL : failure_message(subprocess);
}

/* Waits up to two seconds for the process to exit. */
static bool wait_for_exit(pid_t process)
{
    const struct timespec pause = {.tv_nsec = 10 * MILLISECOND};
    for (int i = 0; i < 200; i++) {
        if (waitpid(process, NULL, WNOHANG) != 0) return true;
        nanosleep(&pause, NULL);
    }
    return false;
}

void subprocess_stop(struct subprocess *subprocess)
{
    if (subprocess->process == 0) return;
    close(subprocess->channel);
    if (subprocess->end == NULL || !wait_for_exit(subprocess->process)) {
        kill(subprocess->process, SIGKILL);
        waitpid(subprocess->process, NULL, 0);
    }
    close(subprocess->errors);
    subprocess->process = 0;
}
