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
    const struct sigaction broken = {.sa_handler = on_broken_pipe, .sa_flags = SA_RESTART};
    sigaction(SIGPIPE, &broken, NULL); /* install the handler even if SIGPIPE was ignored, as under systemd */
    /* open returns the lowest free descriptor, so /dev/null takes the place of the closed stream. */
    for (int descriptor = STDIN_FILENO; descriptor <= STDERR_FILENO; descriptor++) {
        if (fcntl(descriptor, F_GETFD) >= 0 || open("/dev/null", O_RDWR) == descriptor) continue;
        perror("standard input, output or error is closed, and cannot be redirected to /dev/null");
        return false;
    }
    return true;
}
