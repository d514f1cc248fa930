/* denial: lets a program learn of files that the kernel has refused it, so that it can tell its own confinement from the
 * file's permissions. Both end in EACCES. */
#ifndef BASE_DENIAL_H
#define BASE_DENIAL_H

#include <stdbool.h>

/* Call it before other threads run. The listener is called on any thread, and must take no lock. */
void denial_listen(void (*listener)(const char *path, bool is_write));
/* Call it with the errno of a failure to open or create a file. Keeps errno. */
void denial_note(int system, const char *path, bool is_write);

#endif
