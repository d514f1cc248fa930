#include "base/standard_streams.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

bool standard_streams_ensure(void)
{
    /* open returns the lowest free number. */
    for (int descriptor = STDIN_FILENO; descriptor <= STDERR_FILENO; descriptor++) {
        if (fcntl(descriptor, F_GETFD) >= 0 || open("/dev/null", O_RDWR) == descriptor) continue;
        perror("standard input, output or error is closed, and /dev/null cannot take its place");
        return false;
    }
    return true;
}
