#include "base/private_mode.h"

#include "base/memory.h"
#include "base/optional_call.h"
#include "base/path_call.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

mode_t private_mode_of(mode_t mode)
{
    return mode & ((mode & S_IRWXO) != 0 ? S_IRWXU : S_IRWXU | S_IRWXG);
}

static bool is_open_to_all(const struct stat *status)
{
    return (S_ISREG(status->st_mode) || S_ISDIR(status->st_mode)) && (status->st_mode & S_IRWXO) != 0;
}

void private_mode_restrict(int descriptor)
{
    struct stat status;
    if (fstat(descriptor, &status) == 0 && is_open_to_all(&status))
        (void)OPTIONAL_CALL(OPTIONAL_FCHMOD, fchmod(descriptor, private_mode_of(status.st_mode)));
}

void private_mode_restrict_path(const char *path)
{
    struct stat status;
    if (lstat(path, &status) != 0 || !is_open_to_all(&status)) return;
    int descriptor = path_open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    if (descriptor < 0) return;
    private_mode_restrict(descriptor);
    close(descriptor);
}

void private_mode_restrict_in(const char *folder, const char *pattern)
{
    int descriptor = path_open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (descriptor < 0) return;
    DIR *directory = fdopendir(descriptor);
    if (directory == NULL) {
        close(descriptor);
        return;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (fnmatch(pattern, entry->d_name, FNM_PERIOD) != 0) continue; /* never "." or ".." */
        char *path = mem_printf("%s/%s", folder, entry->d_name);
        private_mode_restrict_path(path);
        free(path);
    }
    closedir(directory);
}
