#include "member/preload.h"

#include "backend/backend.h"
#include "base/thread.h"

static void *read_keys(void *argument)
{
    struct preload *preload = argument;
    error_free(mvcc_stored_keys_read(preload->backend, &preload->keys));
    return NULL;
}

void preload_begin(struct preload *preload, struct backend *backend)
{
    *preload = (struct preload){.backend = backend};
    if (!backend_is_large(backend)) return;
    preload->is_running = thread_start(&preload->thread, "etcd-preload", read_keys, preload) == 0;
}

struct mvcc_stored_keys *preload_end(struct preload *preload)
{
    if (!preload->is_running) return NULL;
    pthread_join(preload->thread, NULL);
    preload->is_running = false;
    return preload->keys;
}
