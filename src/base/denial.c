#include "base/denial.h"

#include <errno.h>
#include <stddef.h>

static void (*listening)(const char *path, bool is_write);

void denial_listen(void (*listener)(const char *path, bool is_write))
{
    listening = listener;
}

void denial_note(int system, const char *path, bool is_write)
{
    int kept = errno;
    if (system == EACCES && listening != NULL) listening(path, is_write);
    errno = kept;
}
