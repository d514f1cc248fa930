#include "tui/data/host_reader.h"

#include "base/detached_thread.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tools/host/survey.h"
#include "tools/triage/collect/collect.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define LOG_PERIOD  (2 * SECOND)
#define DOWN_PERIOD (4 * SECOND)
/* How often the host is scanned while all members are up. A member that was started by hand must be found while it
 * runs, because it leaves no trace once it has died. */
#define SCAN_PERIOD         MINUTE
#define SURVEY_PERIOD       (10 * SECOND)
#define RESCAN_INTERVAL_MIN (10 * SECOND)

struct host_reader {
    struct host_reader_handler handler;
    struct detached_thread thread;
    uv_async_t *wake;
    bool is_found, is_busy;
    int64_t ended; /* when the last reading ended; 0: never */
    uint64_t down; /* the sum of the serials of the members that were down, to notice a change */

    /* The reading thread owns these fields while it runs. */
    struct host host;
    int64_t scanned;
    char *obstacle;
    struct postmortem_subject subjects[MODEL_MEMBERS_MAX];
    struct buf reports[MODEL_MEMBERS_MAX];
    size_t count, wanted;
    struct buf survey;
    bool wants_survey;
    uint64_t fingerprint; /* what survey_fingerprint last returned; a change triggers a survey */
    int64_t surveyed;
    struct survey_options survey_options;
    struct local_log log;
};

static void destroy(void *context)
{
    struct host_reader *reader = context;
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++) buf_deinit(&reader->reports[i]);
    member_log_deinit(&reader->log.log);
    buf_deinit(&reader->survey);
    host_deinit(&reader->host);
    free(reader->obstacle);
    free(reader);
}

/* ---- On the reading thread ---- */

static void read_log(struct host_reader *reader)
{
    const struct host_member *members[MODEL_MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < reader->count; i++) {
        members[count] = host_member_at(&reader->host, reader->subjects[i].endpoint, reader->subjects[i].name,
                                        reader->subjects[i].peer_url);
        count += members[count] != NULL;
    }
    reader->log = (struct local_log){.members = count};
    if (count == 0) return;
    const struct host_member *member = members[reader->wanted % count];
    snprintf(reader->log.name, sizeof(reader->log.name), "%s", member->settings[HOST_NAME]);
    member_log_read(&reader->log.log, &reader->host, member);
}

static void read_host(void *context)
{
    struct host_reader *reader = context;
    /* While all members are up, scan for them only now and then, and not each time that a log is read. */
    if (reader->scanned == 0 || reader->down != 0 ||
        clock_monotonic() - reader->scanned >= RESCAN_INTERVAL_MIN) {
        host_scan(&reader->host);
        reader->scanned = clock_monotonic();
    }

    for (size_t i = 0; i < reader->count; i++) {
        buf_clear(&reader->reports[i]);
        postmortem_write(&reader->host, &reader->subjects[i], reader->obstacle, &reader->reports[i]);
    }
    if (reader->wanted != SIZE_MAX) read_log(reader);
    if (reader->wants_survey) {
        buf_clear(&reader->survey);
        survey_write(&reader->host, reader->subjects, reader->count, &reader->survey_options,
                     &reader->survey);
        reader->surveyed = clock_monotonic();
    }

    if (!detached_enter(&reader->thread)) return;
    uv_async_send(reader->wake);
    detached_leave(&reader->thread);
}

/* ---- On the event loop's thread ---- */

static void on_wake(uv_async_t *wake)
{
    struct host_reader *reader = wake->data;
    pthread_mutex_lock(&reader->thread.mutex); /* makes the thread's results visible */
    pthread_mutex_unlock(&reader->thread.mutex);
    for (size_t i = 0; i < reader->count; i++)
        if (reader->subjects[i].is_silent)
            reader->handler.on_report(reader->handler.context, reader->subjects[i].serial,
                                      buf_bytes(&reader->reports[i]));
    if (reader->wants_survey)
        reader->handler.on_report(reader->handler.context, 0, buf_bytes(&reader->survey));
    if (reader->wanted != SIZE_MAX) reader->handler.on_log(reader->handler.context, &reader->log);
    member_log_deinit(&reader->log.log);
    reader->ended = clock_monotonic();
    reader->is_busy = false;
}

struct host_reader *host_reader_new(struct loop *loop, const char *root, const char *obstacle, bool is_found,
                                    const struct host_reader_handler *handler)
{
    struct host_reader *reader = mem_zalloc(1, sizeof(*reader));
    reader->handler = *handler;
    reader->is_found = is_found;
    reader->obstacle = obstacle == NULL ? NULL : mem_strdup(obstacle);
    reader->wake = mem_zalloc(1, sizeof(*reader->wake));
    uv_async_init(loop_uv(loop), reader->wake, on_wake);
    reader->wake->data = reader;
    host_init(&reader->host, root);
    detached_init(&reader->thread, destroy, reader);
    return reader;
}

static void on_wake_closed(uv_handle_t *handle)
{
    free(handle);
}

void host_reader_free(struct host_reader *reader)
{
    if (reader == NULL) return;
    uv_async_t *wake = reader->wake;
    detached_release(&reader->thread);
    uv_close((uv_handle_t *)wake, on_wake_closed);
}

void host_reader_poll(struct host_reader *reader, const struct model *model, size_t log)
{
    /* Wait briefly for the previous thread, which may still be exiting after its results were delivered. */
    if (reader->is_busy || !detached_wait(&reader->thread, SECOND / 10)) return;

    uint64_t down = 0;
    reader->count = model->member_count;
    for (size_t i = 0; i < reader->count; i++) {
        reader->subjects[i] = postmortem_subject_of(model, model->members[i]);
        reader->subjects[i].is_found = reader->is_found;
        if (reader->subjects[i].is_silent) down += reader->subjects[i].serial;
    }

    int64_t period = log != SIZE_MAX ? LOG_PERIOD : down != 0 ? DOWN_PERIOD : SCAN_PERIOD;
    bool has_changed =
        reader->ended == 0 || down != reader->down || (log != SIZE_MAX && log != reader->wanted);
    uint64_t fingerprint = survey_fingerprint(model);
    bool is_old = reader->survey.size > 0 && clock_monotonic() - reader->surveyed >= SURVEY_PERIOD;
    reader->wants_survey = fingerprint != 0 && (fingerprint != reader->fingerprint || is_old);
    reader->fingerprint = fingerprint;
    reader->survey_options = survey_options_of(model);
    if (!has_changed && !reader->wants_survey && clock_monotonic() - reader->ended < period) return;

    reader->down = down;
    reader->wanted = log;
    struct error *error = detached_start(&reader->thread, "host-reader", read_host);
    reader->is_busy = error == NULL;
    error_free(error);
}
