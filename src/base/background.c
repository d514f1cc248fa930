#include "base/background.h"

#include "base/optional_call.h"

#include <stdbool.h>
#include <sys/resource.h>

enum { NICENESS = 5 };

void background_thread(void)
{
    static _Thread_local bool is_background;
    if (is_background) return;
    is_background = true;
    /* On Linux, process id 0 affects only the calling thread. A failure is harmless. */
    (void)OPTIONAL_CALL(OPTIONAL_SETPRIORITY,
                        setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS));
}
