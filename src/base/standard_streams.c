#include "base/standard_streams.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static void on_broken_pipe(int number)
{
    int saved = errno;
    struct pollfd outputs[] = {{.fd = STDOUT_FILENO}, {.fd = STDERR_FILENO}};
    if (poll(outputs, 2, 0) > 0) {
        (void)signal(number, SIG_DFL);
        (void)raise(number);
    }
    errno = saved;
}

bool standard_streams_ensure(void)
{
    if (signal(SIGPIPE, on_broken_pipe) == SIG_IGN) (void)signal(SIGPIPE, SIG_IGN);
    /* open returns the lowest free number. */
    for (int descriptor = STDIN_FILENO; descriptor <= STDERR_FILENO; descriptor++) {
        if (fcntl(descriptor, F_GETFD) >= 0 || open("/dev/null", O_RDWR) == descriptor) continue;
        perror("standard input, output or error is closed, and /dev/null cannot take its place");
        return false;
    }
    return true;
}
