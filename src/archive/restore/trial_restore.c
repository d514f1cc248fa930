#include "archive/restore/trial_restore.h"

#include "archive/restore/restore.h"
#include "base/background.h"
#include "base/memory.h"
#include "base/thread.h"
#include "fs/space.h"
#include "member/restore.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { RUNNING, ENDED, ABANDONED };

struct trial_restore {
    struct trial_restore_config config;
    struct arena *arena;
    struct error *result;
    /* Both the thread and its owner may change the state. The second to do so frees the trial. */
    atomic_int state;
};

static void free_trial(struct trial_restore *trial)
{
    error_free(trial->result);
    arena_free(trial->arena);
    free(trial);
}

static bool goes_on(void *context, enum archive_step step, uint64_t done, uint64_t total)
{
    const struct trial_restore *trial = context;
    (void)step, (void)done, (void)total;
    return call_succeeds(space_require(trial->config.fs, trial->config.series, 0, trial->config.reserve)) &&
           atomic_load(&trial->state) == RUNNING;
}

static struct error *only_read(struct trial_restore *trial, const struct archive_place *place,
                               struct archive_restored *restored)
{
    TRY(archive_locate(place, (struct archive_target){0}, trial->arena, restored));
    struct error *error =
        restored->base == NULL ? NULL : member_verify_snapshot(place->fs, restored->base, false);
    return error == NULL ? NULL : error_wrap(error, "%s", restored->base);
}

static struct error *prove(struct trial_restore *trial)
{
    const struct trial_restore_config *config = &trial->config;
    const struct archive_restore restore = {
        .place = {config->fs, &config->series, 1},
        .output = config->scratch,
        .purpose = ARCHIVE_FOR_TRIAL,
        .progress = {goes_on, trial},
    };
    struct archive_restored restored = {0};
    struct error *error = NULL;
    if (config->scratch != NULL) {
        error = archive_restore(&restore, trial->arena, &restored);
        error_free(fs_remove(config->fs, config->scratch));
    }
    if (config->scratch == NULL || error_is(error, ERROR_CANCELED) || error_is(error, ERROR_NO_SPACE)) {
        if (atomic_load(&trial->state) != RUNNING) return error;
        error_free(error);
        error = only_read(trial, &restore.place, &restored);
    }
    const char *damage = archive_find_note(&restored.notes, ARCHIVE_DOUBT_DAMAGE);
    return error != NULL || damage == NULL ? error : error_new(ERROR_CORRUPT, "%s", damage);
}

static void *run(void *context)
{
    struct trial_restore *trial = context;
    background_thread();
    trial->result = prove(trial);
    if (atomic_exchange(&trial->state, ENDED) == ABANDONED) free_trial(trial);
    return NULL;
}

struct trial_restore *trial_restore_begin(const struct trial_restore_config *config)
{
    struct trial_restore *trial = mem_zalloc(1, sizeof(*trial));
    pthread_t thread;
    trial->config = *config;
    trial->arena = arena_new();
    trial->config.series = arena_printf(trial->arena, "%s", config->series);
    if (config->scratch != NULL) trial->config.scratch = arena_printf(trial->arena, "%s", config->scratch);
    int failure = config->is_inline ? 0 : thread_start(&thread, "etcd-trial", run, trial);
    if (!config->is_inline && failure == 0) {
        pthread_detach(thread);
        return trial;
    }
    trial->result = failure != 0 ? error_system(failure, "start a thread") : prove(trial);
    atomic_store(&trial->state, ENDED);
    return trial;
}

bool trial_restore_take_result(struct trial_restore *trial, struct error **result)
{
    if (atomic_load(&trial->state) != ENDED) return false;
    *result = trial->result;
    trial->result = NULL;
    free_trial(trial);
    return true;
}

void trial_restore_abandon(struct trial_restore *trial)
{
    if (trial != NULL && atomic_exchange(&trial->state, ABANDONED) == ENDED) free_trial(trial);
}
