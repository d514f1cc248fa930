#include "base/temporary.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define ADVICE "set TMPDIR to a directory with room for the database"

const char *temporary_folder(void)
{
    const char *chosen = getenv("TMPDIR");
    if (chosen != NULL && chosen[0] != 0) return chosen;

    const char *const folders[] = {"/tmp", "/var/tmp", getenv("XDG_RUNTIME_DIR"), "/dev/shm", getenv("HOME")};
    for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++)
        if (folders[i] != NULL && access(folders[i], W_OK | X_OK) == 0) return folders[i];
    return "/tmp";
}

struct error *temporary_make_scratch(struct arena *arena, const char **folder)
{
    char *path = arena_printf(arena, "%s/etcd-scratch-XXXXXX", temporary_folder());
    *folder = mkdtemp(path);
    return *folder == NULL ? error_system(errno, ADVICE ": create %s", path) : NULL;
}

struct error *temporary_explain(struct error *error)
{
    return error_is(error, ERROR_NO_SPACE) ? error_wrap(error, ADVICE) : error;
}
