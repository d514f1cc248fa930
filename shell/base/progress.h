/* progress: a line on the terminal that shows how far a long operation is.
 *
 * It appears within half a second and disappears at the end. A separate thread draws it, so that the time is
 * updated during a single long call, too. One-shot commands show it only with --progress. It is never shown
 * for files of commands or in pipes.
 *
 *     struct progress progress;
 *     progress_begin(&progress, shell, line, "saving", PROGRESS_BYTES);
 *     ... progress_set(&progress, done, total) ...
 *     progress_end(&progress); */
#ifndef SHELL_BASE_PROGRESS_H
#define SHELL_BASE_PROGRESS_H

#include "shell/base/shell.h"

#include <pthread.h>
#include <semaphore.h>

enum progress_unit { PROGRESS_BYTES, PROGRESS_KEYS, PROGRESS_COUNT };

struct progress {
    struct shell *shell; /* NULL: nothing is shown */
    const char *what;
    enum progress_unit unit;
    int64_t start;
    _Atomic uint64_t done, total; /* total 0: unknown */
    pthread_t thread;
    sem_t ended; /* posted by progress_end */
};

#define PROGRESS_FLAG                                                                                        \
    {                                                                                                        \
        "progress", 0, FLAG_BOOL, "false", "on a terminal, show progress", NULL                              \
    }

/* `what` is a verb such as "saving", and must stay valid until progress_end. Commands without PROGRESS_FLAG show
 * their progress only in the interactive shell. */
void progress_begin(struct progress *progress, struct shell *shell, const struct invocation *line,
                    const char *what, enum progress_unit unit);
/* Updates the numbers shown. Any thread may call it. */
void progress_set(struct progress *progress, uint64_t done, uint64_t total);
void progress_end(struct progress *progress);

/* Writes the line as it is drawn: "saving 12 MB of 40 MB 30% [###### ] 8.1 MB/s". */
void progress_format(struct buf *out, const char *what, enum progress_unit unit, uint64_t done,
                     uint64_t total, int64_t nanoseconds);

#endif
