#include "base/thread.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum { NAME_SIZE = 16 };

struct beginning {
    void *(*run)(void *context);
    void *context;
    char name[NAME_SIZE];
};

static void *begin(void *argument)
{
    struct beginning beginning = *(struct beginning *)argument;
    free(argument);
    pthread_setname_np(pthread_self(), beginning.name);
    return beginning.run(beginning.context);
}

int thread_start(pthread_t *thread, const char *name, void *(*run)(void *context), void *context)
{
    if (name == NULL) return pthread_create(thread, NULL, run, context);

    struct beginning *beginning = mem_alloc(sizeof(*beginning));
    *beginning = (struct beginning){.run = run, .context = context};
    snprintf(beginning->name, sizeof(beginning->name), "%s", name);
    int failure = pthread_create(thread, NULL, begin, beginning);
    if (failure != 0) free(beginning);
    return failure;
}
