/* backend_fixture: a backend on a simulated disk, for tests of the backend and of the layers above it. */
#ifndef TESTS_BACKEND_FIXTURE_H
#define TESTS_BACKEND_FIXTURE_H

#include "backend/backend.h"
#include "tests/unit/expect.h"

/* A simulated disk cannot map more than it was created for. */
static const struct backend_options small_map = {.initial_map_size = 1 << 26};

/* Commits the active batch if it contains changes. */
static inline void commit(struct backend *backend)
{
    struct backend_batch *batch = backend_seal(backend);
    if (batch == NULL) return;
    must(backend_commit(backend, batch));
    must(backend_committed(backend, batch));
}

static inline struct error *backend_hash(struct backend *backend, uint32_t *hash)
{
    enum { ROWS = 3 }; /* few, so that steps end everywhere */
    struct backend_hash_job *job;
    struct error *error = NULL;
    TRY(backend_hash_begin(backend, &job));
    for (bool done = false; error == NULL && !done;) error = backend_hash_step(job, ROWS, &done);
    *hash = backend_hash_finish(job);
    return error;
}

#endif
