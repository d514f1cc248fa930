#include "archive/restore/trial_restore.h"

#include "archive/restore/restore.h"
#include "base/background.h"
#include "base/detached_thread.h"
#include "base/memory.h"
#include "fs/space.h"
#include "member/restore.h"

#include <stdlib.h>

struct trial_restore {
    struct trial_restore_config config;
    struct arena *arena;
    struct error *result;
    struct detached_thread detached;
};

static void free_trial(void *context)
{
    struct trial_restore *trial = context;
    error_free(trial->result);
    arena_free(trial->arena);
    free(trial);
}

static bool is_canceled(struct trial_restore *trial)
{
    return detached_sleep(&trial->detached, 0);
}

static bool should_continue(void *context, enum archive_step step, uint64_t done, uint64_t total)
{
    struct trial_restore *trial = context;
    (void)step, (void)done, (void)total;
    return call_succeeds(space_require(trial->config.fs, trial->config.series, 0, trial->config.reserve)) &&
           !is_canceled(trial);
}

static struct error *verify_without_restoring(struct trial_restore *trial, const struct archive_place *place,
                                              struct archive_restored *restored)
{
    TRY(archive_locate(place, (struct archive_target){0}, trial->arena, restored));
    struct error *error =
        restored->base == NULL ? NULL : member_verify_snapshot(place->fs, restored->base, false);
    return error == NULL ? NULL : error_wrap(error, "%s", restored->base);
}

static struct error *run_trial_restore(struct trial_restore *trial)
{
    const struct trial_restore_config *config = &trial->config;
    const struct archive_restore restore = {
        .place = {config->fs, &config->series, .count = 1},
        .output = config->scratch,
        .purpose = ARCHIVE_FOR_TRIAL,
        .progress = {should_continue, trial},
    };
    struct archive_restored restored = {0};
    struct error *error = NULL;
    if (config->scratch != NULL) {
        error = archive_restore(&restore, trial->arena, &restored);
        error_free(fs_remove(config->fs, config->scratch));
    }
    if (config->scratch == NULL || error_is(error, ERROR_CANCELED) || error_is(error, ERROR_NO_SPACE)) {
        if (is_canceled(trial)) return error;
        error_free(error);
        error = verify_without_restoring(trial, &restore.place, &restored);
    }
    const char *damage = archive_find_note(&restored.notes, ARCHIVE_DOUBT_DAMAGE);
    return error != NULL || damage == NULL ? error : error_new(ERROR_CORRUPT, "%s", damage);
}

static void run(void *context)
{
    struct trial_restore *trial = context;
    background_thread();
    trial->result = run_trial_restore(trial);
}

struct trial_restore *trial_restore_begin(const struct trial_restore_config *config)
{
    struct trial_restore *trial = mem_zalloc(1, sizeof(*trial));
    trial->config = *config;
    trial->arena = arena_new();
    trial->config.series = arena_strdup(trial->arena, config->series);
    if (config->scratch != NULL) trial->config.scratch = arena_strdup(trial->arena, config->scratch);
    detached_init(&trial->detached, free_trial, trial);

    struct error *error =
        config->is_inline ? run_trial_restore(trial) : detached_start(&trial->detached, "etcd-trial", run);
    if (error != NULL) trial->result = error;
    return trial;
}

bool trial_restore_take_result(struct trial_restore *trial, struct error **result)
{
    if (!detached_wait(&trial->detached, 0)) return false;
    *result = trial->result;
    trial->result = NULL;
    detached_release(&trial->detached);
    return true;
}

void trial_restore_abandon(struct trial_restore *trial)
{
    if (trial == NULL) return;
    detached_stop(&trial->detached);
    detached_release(&trial->detached);
}
