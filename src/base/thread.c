#include "base/thread.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAME_SIZE = 16 };

struct thread_launch {
    void *(*run)(void *context);
    void *context;
    char name[NAME_SIZE];
};

static void *begin(void *argument)
{
    struct thread_launch launch = *(struct thread_launch *)argument;
    free(argument);
    pthread_setname_np(pthread_self(), launch.name);
    return launch.run(launch.context);
}

int thread_start(pthread_t *thread, const char *name, void *(*run)(void *context), void *context)
{
    if (name == NULL) return pthread_create(thread, NULL, run, context);

    struct thread_launch *launch = mem_alloc(sizeof(*launch));
    *launch = (struct thread_launch){.run = run, .context = context};
    snprintf(launch->name, sizeof(launch->name), "%s", name);
    int failure = pthread_create(thread, NULL, begin, launch);
    if (failure != 0) free(launch);
    return failure;
}
