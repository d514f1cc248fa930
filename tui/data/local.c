#include "tui/data/local.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/thread.h"
#include "tools/host/survey.h"
#include "tools/triage/collect/collect.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define LOG_PERIOD  (2 * SECOND)
#define DOWN_PERIOD (4 * SECOND)
/* A member that was started by hand leaves no trace, so it must be seen while it runs. */
#define SCAN_PERIOD   MINUTE
#define SURVEY_PERIOD (10 * SECOND)
#define RESCAN_LEAST  (10 * SECOND)

struct local {
    struct local_handler handler;
    uv_async_t *wake;
    bool is_found, is_busy;
    int64_t ended; /* the last reading; 0: none has */
    uint64_t down; /* the sum of the serials that it found down */

    /* These belong to the thread while it runs. */
    struct host host;
    int64_t scanned;
    char *obstacle;
    struct postmortem_subject subjects[MODEL_MEMBERS_MAX];
    struct buf accounts[MODEL_MEMBERS_MAX];
    size_t count, wanted;
    struct buf survey;
    bool wants_survey;
    uint64_t occasion; /* of the last survey */
    int64_t surveyed;
    struct survey_terms terms;
    struct local_log log;

    pthread_mutex_t mutex; /* protects the fields below */
    bool is_reading, is_abandoned;
};

static void destroy(struct local *local)
{
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++) buf_deinit(&local->accounts[i]);
    member_log_deinit(&local->log.log);
    buf_deinit(&local->survey);
    host_deinit(&local->host);
    pthread_mutex_destroy(&local->mutex);
    free(local->obstacle);
    free(local);
}

/* ---- On the thread ---- */

static void read_log(struct local *local)
{
    const struct host_member *members[MODEL_MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < local->count; i++) {
        members[count] = host_member_at(&local->host, local->subjects[i].endpoint, local->subjects[i].name,
                                        local->subjects[i].peer_url);
        count += members[count] != NULL;
    }
    local->log = (struct local_log){.members = count};
    if (count == 0) return;
    local->log.which = local->wanted % count;
    const struct host_member *member = members[local->log.which];
    snprintf(local->log.name, sizeof(local->log.name), "%s", member->settings[HOST_NAME]);
    member_log_read(&local->log.log, &local->host, member);
}

static void *read_host(void *context)
{
    struct local *local = context;
    /* To follow a log, the members need not be searched each time. */
    if (local->scanned == 0 || local->down != 0 || clock_monotonic() - local->scanned >= RESCAN_LEAST) {
        host_scan(&local->host);
        local->scanned = clock_monotonic();
    }
    for (size_t i = 0; i < local->count; i++) {
        buf_clear(&local->accounts[i]);
        postmortem_write(&local->host, &local->subjects[i], local->obstacle, &local->accounts[i]);
    }
    if (local->wanted != SIZE_MAX) read_log(local);
    if (local->wants_survey) {
        buf_clear(&local->survey);
        survey_write(&local->host, local->subjects, local->count, &local->terms, &local->survey);
        local->surveyed = clock_monotonic();
    }
    pthread_mutex_lock(&local->mutex);
    bool is_abandoned = local->is_abandoned;
    local->is_reading = false;
    if (!is_abandoned) uv_async_send(local->wake);
    pthread_mutex_unlock(&local->mutex);
    if (is_abandoned) destroy(local);
    return NULL;
}

/* ---- On the loop's ---- */

static void on_wake(uv_async_t *wake)
{
    struct local *local = wake->data;
    pthread_mutex_lock(&local->mutex); /* makes the thread's results visible */
    pthread_mutex_unlock(&local->mutex);
    for (size_t i = 0; i < local->count; i++)
        if (local->subjects[i].is_silent)
            local->handler.on_account(local->handler.context, local->subjects[i].serial,
                                      buf_bytes(&local->accounts[i]));
    if (local->wants_survey) local->handler.on_account(local->handler.context, 0, buf_bytes(&local->survey));
    if (local->wanted != SIZE_MAX) local->handler.on_log(local->handler.context, &local->log);
    member_log_deinit(&local->log.log);
    local->ended = clock_monotonic();
    local->is_busy = false;
}

struct local *local_new(struct loop *loop, const char *root, const char *obstacle, bool is_found,
                        const struct local_handler *handler)
{
    struct local *local = mem_zalloc(1, sizeof(*local));
    local->handler = *handler;
    local->is_found = is_found;
    local->obstacle = obstacle == NULL ? NULL : mem_strdup(obstacle);
    local->wake = mem_zalloc(1, sizeof(*local->wake));
    uv_async_init(loop_uv(loop), local->wake, on_wake);
    local->wake->data = local;
    host_init(&local->host, root);
    pthread_mutex_init(&local->mutex, NULL);
    return local;
}

static void on_wake_closed(uv_handle_t *handle)
{
    free(handle);
}

void local_free(struct local *local)
{
    if (local == NULL) return;
    uv_async_t *wake = local->wake;
    pthread_mutex_lock(&local->mutex);
    bool is_reading = local->is_reading;
    local->is_abandoned = true;
    pthread_mutex_unlock(&local->mutex);
    uv_close((uv_handle_t *)wake, on_wake_closed);
    if (!is_reading) destroy(local);
}

void local_look(struct local *local, const struct model *model, size_t log)
{
    if (local->is_busy) return;
    uint64_t down = 0;
    local->count = model->member_count;
    for (size_t i = 0; i < local->count; i++) {
        local->subjects[i] = postmortem_subject_of(model, model->members[i]);
        local->subjects[i].is_found = local->is_found;
        if (local->subjects[i].is_silent) down += local->subjects[i].serial;
    }
    int64_t period = log != SIZE_MAX ? LOG_PERIOD : down != 0 ? DOWN_PERIOD : SCAN_PERIOD;
    bool is_news = local->ended == 0 || down != local->down || (log != SIZE_MAX && log != local->wanted);
    uint64_t occasion = survey_occasion(model);
    bool is_old = local->survey.size > 0 && clock_monotonic() - local->surveyed >= SURVEY_PERIOD;
    local->wants_survey = occasion != 0 && (occasion != local->occasion || is_old);
    local->occasion = occasion;
    local->terms = survey_terms_of(model);
    if (!is_news && !local->wants_survey && clock_monotonic() - local->ended < period) return;
    local->down = down;
    local->wanted = log;
    local->is_busy = local->is_reading = true;
    pthread_t thread;
    if (thread_start(&thread, "host-reader", read_host, local) == 0)
        pthread_detach(thread);
    else
        local->is_busy = local->is_reading = false;
}
