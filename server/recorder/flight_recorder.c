#include "server/recorder/flight_recorder.h"

#include "base/memory.h"
#include "base/thread.h"
#include "flight/chunk.h"
#include "flight/token_bucket.h"
#include "net/loop.h"
#include "server/recorder/log_events.h"

#include <stdlib.h>

#define FLUSH_TIMEOUT (500 * MILLISECOND)
#define EVENT_PERIOD  (3 * SECOND) /* after a burst, record one event per topic per period */

enum { EVENTS_BURST = 40, SAMPLE_BYTES_MAX = 8 << 20, EVENT_BYTES_MAX = 2 << 20, THINNED_SAMPLES = 30 };

/* A queued sample or event, allocated in its own arena. */
struct item {
    struct flight_entry entry;
    struct arena *arena;
    size_t size;
    STAILQ_ENTRY(item) link;
};

static struct {
    pthread_mutex_t mutex; /* never held while the disk is used */
    pthread_cond_t has_work, has_worked;
    const struct logger *log;
    struct logger logger;
    pthread_t thread;
    bool is_open, has_thread;
    int64_t busy_since; /* when the current write or read began; 0: the thread is idle */
    STAILQ_HEAD(, item) items;
    size_t sample_bytes, event_bytes;
    TAILQ_HEAD(, flight_recorder_read) reads;
    struct flight_recorder_read *reading; /* the read in progress; NULL if it was canceled */
    struct topic_buckets topics;
    _Atomic int64_t clock_ahead;
} state = {.mutex = PTHREAD_MUTEX_INITIALIZER,
           .has_work = PTHREAD_COND_INITIALIZER,
           .has_worked = PTHREAD_COND_INITIALIZER,
           .items = STAILQ_HEAD_INITIALIZER(state.items),
           .reads = TAILQ_HEAD_INITIALIZER(state.reads)};

/* ---- the queue ---- */

static size_t *queued_bytes_of(const struct item *item)
{
    return item->entry.sample != NULL ? &state.sample_bytes : &state.event_bytes;
}

static bool has_room(const struct flight_entry *entry)
{
    if (entry->sample == NULL) return state.event_bytes < EVENT_BYTES_MAX;
    return state.sample_bytes <
           (entry->number % THINNED_SAMPLES == 0 ? SAMPLE_BYTES_MAX : SAMPLE_BYTES_MAX / 2);
}

void flight_recorder_add(const struct flight_entry *entry, struct arena *arena)
{
    struct item *item = arena_alloc(arena, sizeof(*item));
    *item = (struct item){.entry = *entry, .arena = arena, .size = arena_footprint(arena)};

    pthread_mutex_lock(&state.mutex);
    bool is_taken = state.is_open && has_room(entry);
    if (is_taken) {
        *queued_bytes_of(item) += item->size;
        STAILQ_INSERT_TAIL(&state.items, item, link);
    }
    pthread_mutex_unlock(&state.mutex);

    if (is_taken)
        pthread_cond_signal(&state.has_work);
    else
        arena_free(arena);
}

static struct item *take_item(void)
{
    struct item *item = STAILQ_FIRST(&state.items);
    STAILQ_REMOVE_HEAD(&state.items, link);
    *queued_bytes_of(item) -= item->size;
    return item;
}

/* Waits up to FLUSH_TIMEOUT until the queue is written or, if the recorder is closed, until its thread has
 * ended. The caller holds the mutex. */
static void await_thread(void)
{
    int64_t end = (state.busy_since != 0 ? state.busy_since : clock_monotonic()) + FLUSH_TIMEOUT;
    const struct timespec deadline = {.tv_sec = end / SECOND, .tv_nsec = end % SECOND};
    while (state.has_thread && (!state.is_open || state.busy_since != 0 || !STAILQ_EMPTY(&state.items)))
        if (pthread_cond_clockwait(&state.has_worked, &state.mutex, CLOCK_MONOTONIC, &deadline) != 0) return;
}

bool flight_recorder_read(struct flight_recorder_read *read)
{
    pthread_mutex_lock(&state.mutex);
    bool is_on = state.is_open && state.has_thread;
    read->response = NULL;
    if (is_on) TAILQ_INSERT_TAIL(&state.reads, read, link);
    pthread_mutex_unlock(&state.mutex);
    pthread_cond_signal(&state.has_work);
    return is_on;
}

bool flight_recorder_cancel_read(struct flight_recorder_read *read)
{
    pthread_mutex_lock(&state.mutex);
    bool is_waiting = read->response == NULL;
    if (is_waiting) TAILQ_REMOVE(&state.reads, read, link);
    if (state.reading == read) state.reading = NULL;
    pthread_mutex_unlock(&state.mutex);
    return is_waiting;
}

/* ---- the recorder's thread, which holds the mutex except between begin_work and end_work ---- */

static void begin_work(void)
{
    state.busy_since = clock_monotonic();
    pthread_mutex_unlock(&state.mutex);
}

static void end_work(void)
{
    pthread_mutex_lock(&state.mutex);
    state.busy_since = 0;
    pthread_cond_broadcast(&state.has_worked);
}

static void write_item(struct flight_writer *writer)
{
    struct item *item = take_item();
    begin_work();
    flight_writer_add(writer, &item->entry);
    arena_free(item->arena);
    end_work();
}

static void serve_read(struct flight_writer *writer)
{
    state.reading = TAILQ_FIRST(&state.reads);
    const Cetcdpb__FlightReadRequest request = state.reading->request;
    begin_work();
    struct arena *arena = arena_new();
    Cetcdpb__FlightReadResponse *response = flight_writer_read(writer, &request, arena);
    end_work();

    struct flight_recorder_read *read = state.reading;
    state.reading = NULL;
    if (read == NULL) {
        arena_free(arena);
        return;
    }
    TAILQ_REMOVE(&state.reads, read, link);
    read->response = response;
    read->arena = arena;
    read->done(read);
}

/* Logs a write failure at level info, because it does not affect the member's service. */
static void log_write_problem(const struct error *problem)
{
    begin_work();
    log_info(state.log, "the flight recorder cannot write, and will keep trying",
             LOG_STRING("error", problem->text));
    end_work();
}

static void *run(void *writer)
{
    bool has_logged_problem = false;
    pthread_mutex_lock(&state.mutex);
    while (state.is_open || !STAILQ_EMPTY(&state.items)) {
        if (!STAILQ_EMPTY(&state.items)) {
            write_item(writer);
        } else if (!TAILQ_EMPTY(&state.reads)) {
            serve_read(writer);
        } else if (!has_logged_problem && flight_writer_problem(writer) != NULL) {
            log_write_problem(flight_writer_problem(writer));
            has_logged_problem = true;
        } else {
            pthread_cond_wait(&state.has_work, &state.mutex);
        }
    }

    begin_work();
    flight_writer_free(writer);
    end_work();
    state.has_thread = false;
    pthread_mutex_unlock(&state.mutex);
    return NULL;
}

/* ---- recording log events ---- */

void flight_recorder_set_clock_ahead(int64_t ahead)
{
    state.clock_ahead = ahead;
}

/* Returns whether the topic's rate limit allows another event. Sets *repeated to the number of the topic's
 * events dropped since the last recorded one. */
static bool admit(uint32_t topic, uint64_t *repeated)
{
    pthread_mutex_lock(&state.mutex);
    struct topic_bucket *row = token_bucket_of_topic(&state.topics, topic, clock_monotonic(), EVENT_PERIOD);
    bool is_admitted = state.is_open && row->bucket.spent < EVENTS_BURST;
    *repeated = row->refused;
    row->refused = is_admitted ? 0 : row->refused + 1;
    row->bucket.spent += is_admitted;
    pthread_mutex_unlock(&state.mutex);
    return is_admitted;
}

static void emit_unlogged(void *context, const struct log_record *record)
{
    (void)context;
    if (!log_events_wants(record)) return;
    struct flight_entry entry = {.wall = clock_wall() - state.clock_ahead,
                                 .number = log_events_topic(record)};
    uint64_t repeated;
    if (!admit(entry.number, &repeated)) return;

    struct arena *arena = arena_new_sized(512);
    entry.event = log_events_convert(record, repeated, arena);
    flight_recorder_add(&entry, arena);
    if (record->level < LOG_FATAL) return;

    pthread_mutex_lock(&state.mutex);
    await_thread();
    pthread_mutex_unlock(&state.mutex);
}

const struct logger flight_recorder_unlogged = {.level = LOG_INFO, .emit = emit_unlogged};

static void emit(void *context, const struct log_record *record)
{
    if (log_wants(state.log, record->level)) state.log->emit(state.log->context, record);
    emit_unlogged(context, record);
}

/* ---- life cycle ---- */

const struct logger *flight_recorder_open(const struct logger *log)
{
    state.is_open = true;
    state.log = log;
    state.logger = (struct logger){.level = log->level < LOG_INFO ? log->level : LOG_INFO,
                                   .changing_level = log->changing_level,
                                   .name = log->name,
                                   .emit = emit};
    return &state.logger;
}

bool flight_recorder_start(const char *member_folder, const Cetcdpb__FlightHead *head)
{
    char *folder = mem_printf("%s/" FLIGHT_FOLDER, member_folder);
    struct flight_writer *writer = flight_writer_new(fs_real(), folder, head);
    free(folder);

    pthread_mutex_lock(&state.mutex);
    bool runs = state.is_open && thread_start(&state.thread, "etcd-recorder", run, writer) == 0;
    state.has_thread = state.is_open = runs;
    pthread_mutex_unlock(&state.mutex);
    if (!runs) flight_writer_free(writer);
    return runs;
}

void flight_recorder_close(void)
{
    pthread_mutex_lock(&state.mutex);
    bool had_thread = state.has_thread;
    state.is_open = false;
    pthread_cond_signal(&state.has_work);
    await_thread();
    bool is_stuck = state.has_thread;
    while (!is_stuck && !STAILQ_EMPTY(&state.items)) arena_free(take_item()->arena);
    pthread_mutex_unlock(&state.mutex);

    if (is_stuck)
        pthread_detach(state.thread);
    else if (had_thread)
        pthread_join(state.thread, NULL);
}
