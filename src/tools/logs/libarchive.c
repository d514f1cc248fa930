/* configure defines LIBARCHIVE_SONAME if the library is a shared one. Otherwise, the program contains it. */
#include "tools/logs/libarchive.h"

#ifdef LIBARCHIVE_SONAME

#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>

static struct libarchive functions;
static bool is_loaded;

static void *find(void *library, const char *name)
{
    void *function = dlsym(library, name);
    if (function == NULL) is_loaded = false;
    return function;
}

static void load(void)
{
    void *library = dlopen(LIBARCHIVE_SONAME, RTLD_NOW);
    if (library == NULL) return;

    is_loaded = true;
#define FUNCTION(name) functions.name = find(library, "archive_" #name);
#include "tools/logs/libarchive.def"
}

const struct libarchive *libarchive(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return is_loaded ? &functions : NULL;
}

#else

const struct libarchive *libarchive(void)
{
    static const struct libarchive functions = {
#define FUNCTION(name) .name = archive_##name,
#include "tools/logs/libarchive.def"
    };
    return &functions;
}

#endif
