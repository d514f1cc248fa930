#include "member/preload.h"

#include "backend/backend.h"
#include "base/error_combine.h"
#include "base/thread.h"

static void *build_index(void *argument)
{
    struct preload *preload = argument;
    if (call_succeeds(mvcc_stored_keys_build(preload->keys))) return NULL;
    mvcc_stored_keys_free(preload->keys);
    preload->keys = NULL;
    return NULL;
}

struct error *preload_begin(struct preload *preload, struct backend *backend)
{
    *preload = (struct preload){0};
    TRY(mvcc_stored_keys_scan(backend, &preload->keys));
    preload->is_running = backend_is_large(backend) &&
                          thread_start(&preload->thread, "etcd-preload", build_index, preload) == 0;
    if (!preload->is_running) build_index(preload);
    return NULL;
}

struct mvcc_stored_keys *preload_end(struct preload *preload)
{
    if (preload->is_running) pthread_join(preload->thread, NULL);
    struct mvcc_stored_keys *keys = preload->keys;
    *preload = (struct preload){0};
    return keys;
}
