/* installed: finds the lessons and the WebAssembly module that come with the laboratory. Both are embedded in the
 * program. An installed folder of lessons takes precedence, so that a teacher can change them. */
#ifndef TUI_LAB_INSTALLED_H
#define TUI_LAB_INSTALLED_H

#include "base/buf.h"
#include "base/error.h"

#include <limits.h>
#include <stddef.h>

enum { INSTALLED_LESSONS_MAX = 100 };

struct installed_lessons {
    char folder[PATH_MAX];
    char files[INSTALLED_LESSONS_MAX][NAME_MAX + 1]; /* sorted: "01-election.lesson" */
    size_t count;
};

void installed_lessons(struct installed_lessons *lessons);
/* Appends the content of a lesson file. `path` is FOLDER/FILE from installed_lessons, or any other file. */
struct error *installed_read(const char *path, struct buf *text) __attribute__((warn_unused_result));
/* The laboratory as WebAssembly. Empty if it was not built. */
struct bytes installed_web_assembly(void);

#endif
