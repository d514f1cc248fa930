/* whole_file: reads all of a text file or pipe (text_file.h) into memory, up to a limit. Scripts, `import` and `diff`
 * use it, because they check all of their input before they act. */
#ifndef SHELL_BASE_WHOLE_FILE_H
#define SHELL_BASE_WHOLE_FILE_H

#include "base/arena.h"
#include "base/error.h"

/* The limit: 16 GiB, or half of the memory that the process may use if that is less. The other half is for what is parsed
 * from the text. */
uint64_t whole_file_size_max(void);
/* Reads the text into the arena; `path` and `start` are as for text_file_open. Also fails if its lines end in a carriage
 * return alone, and as soon as it is known to exceed the limit. */
struct error *whole_file_read(const char *path, struct bytes start, struct arena *arena, struct bytes *text)
    __attribute__((warn_unused_result));

#endif
