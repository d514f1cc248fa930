/* defragmentation: one defragmentation of the database, from copying the data to closing the old file:
 *
 *     loop thread                 helper thread                   node thread
 *     defragmentation_begin ─▶ backend_defragment ────────────▶ reads move to the new file
 *     done                  ◀─ the old file is closed ◀─────────────┘
 */
#ifndef SERVER_ENGINE_DEFRAGMENTATION_H
#define SERVER_ENGINE_DEFRAGMENTATION_H

#include "net/loop.h"
#include "server/engine/engine.h"

/* The caller must keep this struct until `done` has been called. */
struct defragmentation {
    struct engine *engine;
    struct backend *backend;
    struct loop *loop;           /* loop on which `done` runs */
    const struct logger *logger; /* logs the start and the result */
    /* Called when the defragmentation ends. Takes ownership of `error`, which is NULL on success. */
    void (*done)(struct defragmentation *defragmentation, struct error *error);

    /* Private to defragmentation.c. */
    uv_work_t work;
    struct error *error;
    bool is_fatal;
    struct engine_task replaced;
    struct loop_task moved;
};

/* Starts a defragmentation on the loop's thread. The engine must not stop before `done` has been called. */
void defragmentation_begin(struct defragmentation *defragmentation);

#endif
