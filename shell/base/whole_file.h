/* whole_file: reads all of a text file or pipe (text_file.h) into memory, up to a limit. Scripts, `import` and `diff`
 * use it, because they check all of their input before they act. */
#ifndef SHELL_BASE_WHOLE_FILE_H
#define SHELL_BASE_WHOLE_FILE_H

#include "base/arena.h"
#include "base/error.h"

/* Returns the most bytes that a text and what is parsed from it may take: 16 GiB, or half of the memory that
 * the process may use if that is less. The other half is left for growing arrays, and for the command's
 * work. */
uint64_t whole_file_size_max(void);
/* Returns the error for a file that exceeds `limit`. `what` is the subject of the message: the file's name,
 * or a phrase such as "FILE with its records". */
struct error *whole_file_refuse(const char *what, uint64_t limit)
    __attribute__((returns_nonnull, warn_unused_result));

/* Checks the first lines of a long text, about 1 MiB, before the rest is read. */
typedef struct error *whole_file_check_fn(const char *name, struct bytes lines);
/* Reads the text into the arena; `path` and `start` are as for text_file_open. Also fails if any line is not UTF-8 or
 * ends in a carriage return alone, and as soon as the text is known to exceed the limit. `check` may be NULL. */
struct error *whole_file_read(const char *path, struct bytes start, whole_file_check_fn *check,
                              struct arena *arena, struct bytes *text) __attribute__((warn_unused_result));

#endif
