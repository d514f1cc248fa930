/* standard_streams: treats descriptors 0, 1 and 2 as Go programs do. */
#ifndef BASE_STANDARD_STREAMS_H
#define BASE_STANDARD_STREAMS_H

#include <stdbool.h>

/*
 * Opens /dev/null for each standard stream that is closed. Otherwise a file or socket would get that descriptor and
 * receive the program's output. Also lets SIGPIPE end the program only if its output has no reader, and not when a
 * server has closed a connection. Call it first in main. On failure it prints the reason and returns false; the
 * program must then exit.
 */
bool standard_streams_ensure(void) __attribute__((warn_unused_result));

#endif
