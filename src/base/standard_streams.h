/* standard_streams: treats descriptors 0, 1 and 2 as Go programs do. */
#ifndef BASE_STANDARD_STREAMS_H
#define BASE_STANDARD_STREAMS_H

#include <stdbool.h>

/* Opens /dev/null for each one that is closed. Otherwise a file or socket would get its number, and with it the
 * program's output. Lets SIGPIPE end the program only if its output has no reader, and not when a server has
 * closed a connection. Call it first in main. If it returns false, it has said why, and the program must end. */
bool standard_streams_ensure(void) __attribute__((warn_unused_result));

#endif
