#include "server/engine/engine.h"

#include "base/background.h"
#include "base/claim.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/error_combine.h"
#include "base/parallel.h"
#include "base/prefetch.h"
#include "base/thread.h"
#include "config.h"

#include "base/json_writer.h"
#include "member/log.h"
#include "member/repair.h"
#include "net/alarm_clock.h"
#include "net/loop.h"
#include "wal/snap.h"
#include "wal/wal_spare.h"

#include <assert.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdlib.h>
#include <time.h>

/* A thread that sleeps while its mailbox is empty. */
struct worker {
    struct engine *engine;
    pthread_t thread;
    struct mailbox mailbox;
    sem_t wake;
};

/* A task for a worker; embed it in a larger struct. */
struct work {
    struct mail mail;
    void (*run)(struct engine *engine, struct work *work);
};

/* A batch on its way to the backend thread and back. */
struct commit {
    struct work work;
    struct engine_task done;
    struct backend_batch *batch;
    struct raft_snapshot snapshot; /* the .snap file to save after the batch; index 0: none */
};

/* A database received from another member, on its way to the backend thread and back. Afterwards `clean_up`
 * frees the node's previous state on the backend thread. */
struct install {
    struct work work, clean_up;
    struct engine_task done;
    uint64_t index; /* the received snapshot's log index; 0: no installation is under way */
    struct node_state *state;
    struct error *damage; /* the corruption that kept `state` from being built, or NULL */
};

/* Log entries from which a damaged database is rebuilt, on their way to the backend thread and back. */
struct rebuild {
    struct work work;
    struct engine_task done;
    const struct node_rebuild *part;
    struct member_rebuild database;
    bool success;
};

/* A request to read database pages that were not in the page cache, on its way to a fetch thread and back. */
struct fetch {
    struct work work;
    struct engine_task done;
    struct node_fetch *pages;
    struct worker worker;
    bool has_thread;
};

/* The next WAL segment, while the segment thread prepares it. */
struct next_segment {
    struct work work;
    struct wal_spare *spare; /* the segment being prepared, or NULL; used by log_job */
    int64_t rested_at;       /* when the segment thread last ended a pause */
    atomic_bool is_made;
};

/* The thread that keeps raft going while a run of the node takes long. */
struct stand_in {
    struct worker worker;
    /* held during a run of the node, except while the node lets the stand-in use raft */
    pthread_mutex_t lock;
    atomic_size_t run;        /* counts the beginnings and ends of the node's runs, so it is odd during one */
    atomic_size_t long_run;   /* the value of `run` during the latest run that took long */
    _Atomic int64_t began;    /* when the latest run began */
    pthread_t runner;         /* the thread of the latest run; guarded by `lock` */
    struct alarm_clock alarm; /* wakes the stand-in to check whether the current run takes long */
    int64_t alarm_at;         /* the time for which `alarm` is set; guarded by `lock` */
    struct mail *held, **end; /* tasks that wait for the next run, oldest first; under `lock` */
    atomic_size_t held_count;
};

/* An I/O loop triggers a run of the node after posting this many tasks, at the latest. */
enum { BATCHED_TASKS_MAX = 128 };

/* Returns the most waiting tasks for which a thread with other duties runs the node itself. The limit is
 * higher on one or two processors, where waking the node thread would only displace the caller or the WAL
 * writer. */
static size_t choose_inline_tasks_max(void)
{
    return parallel_processors() <= 2 ? BATCHED_TASKS_MAX : 16;
}

struct engine {
    struct engine_config config;
    struct node_config node_config;
    char *snap_directory;
    struct node *node;
    struct claim node_claim;  /* only the thread that holds this claim may run the node */
    struct node_ready ready;  /* results of the last run; belongs to the thread that has the claim */
    struct alarm_clock alarm; /* rings on config.loop when the next run is due */
    int64_t alarm_at; /* the time for which `alarm` is set; belongs to the thread that has the claim */
    size_t inline_tasks_max;
    struct backend *backend;
    struct member_log log; /* its WAL is used by log_job */
    struct worker node_worker, backend_worker, segment_worker;
    struct commit commit; /* at most one commit at a time, and none while a database is being installed */
    struct install install;
    struct rebuild rebuild;
    struct fetch fetches[NODE_FETCHES]; /* indexed by node_fetch.number */
    struct stand_in stand_in;
    struct next_segment next_segment;
    struct engine_task log_done; /* passes the writes in `log_written` to the node */
    struct pool_job *log_job;
    struct mailbox log_writes;  /* pending WAL writes: struct node_log_write, linked by .mail */
    struct mailbox log_written; /* the writes from `log_writes`, once they are durable */
    struct engine_task stop_task;
    atomic_bool failed;
    atomic_bool end_workers; /* the threads of run_worker end once their mailboxes are empty */
    bool stopping;           /* node thread; finish pending work and then end */
    bool withdraws, published, removed;
};

static void worker_init(struct worker *worker, struct engine *engine)
{
    worker->engine = engine;
    mailbox_init(&worker->mailbox);
    int failure = sem_init(&worker->wake, 0, 0);
    assert(failure == 0);
    (void)failure;
}

static void worker_wake(struct worker *worker)
{
    sem_post(&worker->wake);
}

static void worker_put(struct worker *worker, struct mail *mail)
{
    if (mailbox_put(&worker->mailbox, mail)) worker_wake(worker);
}

static void worker_join(struct worker *worker)
{
    worker_wake(worker);
    pthread_join(worker->thread, NULL);
}

/* Returns true if the worker was woken. */
static bool worker_sleep(struct worker *worker)
{
    return sem_wait(&worker->wake) == 0;
}

/* Sleeps until the worker is woken (returns true), or until the clock_monotonic() time `until` (returns
 * false). */
static bool worker_sleep_until(struct worker *worker, int64_t until)
{
    struct timespec at = {.tv_sec = until / SECOND, .tv_nsec = until % SECOND};
    return sem_clockwait(&worker->wake, CLOCK_MONOTONIC, &at) == 0;
}

void engine_fail(struct engine *engine, struct error *error)
{
    if (!atomic_exchange(&engine->failed, true)) engine->config.on_failed(engine->config.context, error);
    error_free(error);
}

/* Fails the engine with `error`, unless that is NULL or reports corruption, which the node handles itself.
 * Takes ownership of `error`. */
static void fail_unless_damage(struct engine *engine, struct error *error)
{
    error = error_ignore(ERROR_CORRUPT, error);
    if (error != NULL) engine_fail(engine, error);
}

/* Runs the backend, fetch and segment threads. */
static void *run_worker(void *argument)
{
    struct worker *worker = argument;
    for (;;) {
        /* read before the mailbox, so that no work is missed */
        bool is_ending = atomic_load(&worker->engine->end_workers);
        struct mail *mail = mailbox_take(&worker->mailbox);
        if (mail == NULL) {
            if (is_ending) return NULL;
            worker_sleep(worker);
            continue;
        }
        while (mail != NULL) {
            struct work *work = (struct work *)mail;
            mail = mail->next;
            work->run(worker->engine, work);
        }
    }
}

/* ---- backend thread ---- */

static struct error *write_commit(struct engine *engine)
{
    TRY(backend_commit(engine->backend, engine->commit.batch));
    if (engine->commit.snapshot.index == 0 || !member_is_in_place(engine->config.member)) return NULL;
    return snap_save(&engine->log.snap, engine->snap_directory, &engine->commit.snapshot);
}

static void commit_batch(struct engine *engine, struct work *work)
{
    (void)work;
    struct error *error = atomic_load(&engine->failed) ? NULL : write_commit(engine);
    raft_snapshot_deinit(&engine->commit.snapshot);
    fail_unless_damage(engine, error);
    if (!atomic_load(&engine->failed)) engine_post(engine, &engine->commit.done);
}

static void on_batch_committed(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)task;
    struct backend_batch *batch = engine->commit.batch;
    engine->commit.batch = NULL;
    struct error *error = node_backend_committed(node, batch);
    if (error != NULL) engine_fail(engine, error);
}

static void install_database(struct engine *engine, struct work *work)
{
    (void)work;
    struct install *install = &engine->install;
    if (atomic_load(&engine->failed)) return;
    member_rebuild_abandon(&engine->rebuild.database, engine->config.member);
    struct mvcc_stored_keys *keys;
    struct error *error = member_install(engine->config.member, install->index, &keys);
    if (error == NULL) error = node_state_open(&engine->node_config, engine->backend, keys, &install->state);
    install->damage = error_is(error, ERROR_CORRUPT) ? error : NULL;
    if (error != NULL && install->damage == NULL)
        engine_fail(engine, error);
    else
        engine_post(engine, &install->done);
}

static void free_former_state(struct engine *engine, struct work *work)
{
    (void)work;
    node_state_free(engine->install.state);
    engine->install.state = NULL;
}

static void on_database_installed(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)task;
    if (engine->install.damage != NULL)
        node_install_failed(node, engine->install.damage);
    else
        node_installed(node, engine->install.state);
    error_free(engine->install.damage);
    engine->install.index = 0;
    worker_put(&engine->backend_worker, &engine->install.clean_up.mail);
}

static void rebuild_part(struct engine *engine, struct work *work)
{
    (void)work;
    struct rebuild *rebuild = &engine->rebuild;
    struct error *error =
        member_rebuild(&rebuild->database, engine->config.member, &engine->node_config, rebuild->part);
    rebuild->success = error == NULL;
    fail_unless_damage(engine, error);
    engine_post(engine, &rebuild->done);
}

static void on_part_rebuilt(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)task;
    node_rebuilt(node, engine->rebuild.success);
}

/* ---- fetch threads ---- */

static void fetch_pages(struct engine *engine, struct work *work)
{
    struct fetch *fetch = CONTAINER(work, struct fetch, work);
    struct error *error = backend_fetch(engine->backend, &fetch->pages->pages);
    if (error != NULL)
        engine_fail(engine, error);
    else
        engine_post(engine, &fetch->done);
}

static void on_pages_fetched(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)engine;
    node_fetched(node, CONTAINER(task, struct fetch, done)->pages);
}

/* Passes page reads to the fetch threads, starting those on demand. Only thread 0 exists from the start; it
 * also takes the reads of any thread that cannot be started. */
static void hand_out_fetches(struct engine *engine, struct mail *mail)
{
    while (mail != NULL) {
        struct node_fetch *pages = CONTAINER(mail, struct node_fetch, mail);
        struct fetch *fetch = &engine->fetches[pages->number];
        mail = mail->next;
        fetch->pages = pages;
        if (!fetch->has_thread)
            fetch->has_thread =
                thread_start(&fetch->worker.thread, "etcd-fetch", run_worker, &fetch->worker) == 0;
        worker_put(fetch->has_thread ? &fetch->worker : &engine->fetches[0].worker, &fetch->work.mail);
    }
}

/* ---- node thread ---- */

static void hand_out_log_writes(struct engine *engine, struct mail *mail)
{
    if (mail == NULL) return;
    while (mail != NULL) {
        struct mail *next = mail->next;
        mailbox_put(&engine->log_writes, mail);
        mail = next;
    }
    thread_pool_offer(engine->log_job);
}

static void drop_peer_messages(struct mail *mail)
{
    while (mail != NULL) {
        struct node_peer_message *message = (struct node_peer_message *)mail;
        mail = mail->next;
        raft_message_deinit(&message->message);
        free(message);
    }
}

static void hand_out_peer_messages(struct engine *engine, struct mail *mail)
{
    if (engine->config.on_peer_messages == NULL)
        drop_peer_messages(mail);
    else if (mail != NULL)
        engine->config.on_peer_messages(engine->config.context, mail);
}

/* Opens a view of the database for each snapshot that goes to another member, and passes both to on_snapshot.
 * The view must contain exactly the last commit, so this runs before the next batch is committed. */
static void hand_out_snapshots(struct engine *engine, struct mail *mail)
{
    const struct engine_config *config = &engine->config;
    while (mail != NULL) {
        struct node_peer_message *message = (struct node_peer_message *)mail;
        struct backend_reader reader;
        mail = mail->next;
        struct error *error = backend_read_begin(engine->backend, &reader);
        if (error != NULL) {
            fail_unless_damage(engine, error);
        } else if (config->on_snapshot != NULL) {
            config->on_snapshot(config->context, message, &reader);
            continue;
        } else {
            backend_read_end(&reader);
        }
        node_snapshot_reported(engine->node, message->message.to, false);
        raft_message_deinit(&message->message);
        free(message);
    }
}

static void hand_out_to_backend(struct engine *engine, struct node_ready *ready)
{
    hand_out_snapshots(engine, ready->snapshots);
    if (ready->batch != NULL) {
        assert(engine->commit.batch == NULL && engine->install.index == 0);
        engine->commit.batch = ready->batch;
        if (ready->snapshot_file != NULL) raft_snapshot_copy(&engine->commit.snapshot, ready->snapshot_file);
        worker_put(&engine->backend_worker, &engine->commit.work.mail);
    }
    hand_out_fetches(engine, ready->fetches);
    if (ready->rebuild != NULL) {
        engine->rebuild.part = ready->rebuild;
        worker_put(&engine->backend_worker, &engine->rebuild.work.mail);
    }
    if (ready->install != 0) {
        assert(engine->commit.batch == NULL && engine->install.index == 0);
        engine->install.index = ready->install;
        worker_put(&engine->backend_worker, &engine->install.work.mail);
    }
}

static void hand_out_withdrawal(struct engine *engine, bool withdraws)
{
    if (engine->withdraws == withdraws || engine->config.on_withdrawal == NULL) return;
    engine->withdraws = withdraws;
    engine->config.on_withdrawal(engine->config.context, withdraws);
}

static void hand_out(struct engine *engine, struct node_ready *ready)
{
    const struct engine_config *config = &engine->config;
    hand_out_log_writes(engine, ready->log_writes);
    hand_out_to_backend(engine, ready);
    hand_out_withdrawal(engine, ready->withdraws);
    /* Report a membership change before any reply, because a client might contact other members right after
     * its reply. */
    if (ready->membership_changed && config->on_membership != NULL)
        config->on_membership(config->context, node_cluster(engine->node));
    loop_post_begin();
    /* As in etcd, send watch events before the reply to the write that caused them. */
    for (struct mail *mail = ready->watch_messages; mail != NULL;) {
        struct watch_message *message = (struct watch_message *)mail;
        mail = mail->next;
        config->on_watch(config->context, message);
    }
    for (struct mail *mail = ready->replies; mail != NULL;) {
        struct node_request *request = (struct node_request *)mail;
        mail = mail->next;
        prefetch(mail, sizeof(*request));
        config->on_reply(config->context, request);
    }
    loop_post_end();
    hand_out_peer_messages(engine, ready->peer_messages);
    if (ready->published && !engine->published) {
        engine->published = true;
        config->on_published(config->context);
    }
    if (ready->removed && !engine->removed) {
        engine->removed = true;
        config->on_removed(config->context);
    }
}

/* Whether the last batch has been committed and a database that was being installed is in place. */
static bool is_drained(struct engine *engine)
{
    if (atomic_load(&engine->failed)) return true;
    if (engine->install.index != 0 || atomic_load(&engine->stand_in.held_count) > 0) return false;
    if (engine->commit.batch != NULL || backend_in_flight(engine->backend)) return false;
    /* Nothing more is committed to a database that needs repair. The WAL has those writes. */
    return !fitness_allows(node_fitness(engine->node), MAY_APPLY) ||
           backend_pending_operations(engine->backend) == 0;
}

static uint64_t wall_ms(void)
{
    return (uint64_t)(clock_wall() / MILLISECOND);
}

static void run_tasks(struct engine *engine, struct mail *mail)
{
    while (mail != NULL) {
        struct engine_task *task = (struct engine_task *)mail;
        mail = mail->next;
        task->run(engine, engine->node, task);
    }
}

static void mark_run_boundary(struct stand_in *stand_in)
{
    size_t run = atomic_load_explicit(&stand_in->run, memory_order_relaxed);
    atomic_store_explicit(&stand_in->run, run + 1, memory_order_release);
}

/* Schedules the node's next timed run. The alarm is left alone if its time is unchanged, as is usual under
 * load. */
static void set_alarm(struct engine *engine, int64_t now)
{
    int64_t at = engine->ready.wake_at;
    if (engine->ready.more || (at == engine->alarm_at && at > now)) return;
    engine->alarm_at = at;
    alarm_clock_set(&engine->alarm, at);
}

/* One run of the node, by the thread that has the claim. */
static void run_once(struct engine *engine, struct error *(*run)(struct node *node))
{
    struct node *node = engine->node;
    struct stand_in *stand_in = &engine->stand_in;
    pthread_mutex_lock(&stand_in->lock);
    struct mail *tasks = mailbox_take(&engine->node_worker.mailbox);
    int64_t now = clock_monotonic(); /* no task is newer than this, even if the process pauses */
    atomic_store_explicit(&stand_in->began, now, memory_order_relaxed);
    stand_in->runner = pthread_self();
    mark_run_boundary(stand_in);
    node_tick(node, now, wall_ms());
    run_tasks(engine, stand_in->held);
    stand_in->held = NULL;
    atomic_store_explicit(&stand_in->held_count, 0, memory_order_relaxed);
    run_tasks(engine, tasks);
    struct error *error = atomic_load(&engine->failed) ? NULL : run(node);
    if (error != NULL) engine_fail(engine, error);
    node_collect(node, &engine->ready);
    hand_out(engine, &engine->ready);
    set_alarm(engine, now);
    mark_run_boundary(stand_in);
    pthread_mutex_unlock(&stand_in->lock);
}

static bool run_is_long(struct stand_in *stand_in)
{
    return atomic_load(&stand_in->long_run) == atomic_load(&stand_in->run);
}

/* Yields the CPU between the slices of long work. The kernel often wakes an I/O thread on the node's
 * processor, and would let that thread and its responses wait there for milliseconds. *not_before delays the
 * next yield by more than this one took, so that other programs cannot starve the node. */
static void yield_cpu(int64_t *not_before)
{
    const int64_t least_work = 100 * MICROSECOND;
    int64_t began = clock_monotonic();
    if (began < *not_before) return;
    sched_yield();
    int64_t now = clock_monotonic();
    *not_before = now + (now - began) + least_work;
}

static void *run_node(void *argument)
{
    struct engine *engine = ((struct worker *)argument)->engine;
    int64_t gives_way_at = 0;
    for (;;) {
        size_t seen = claim_count(&engine->node_claim);
        run_once(engine, node_run);
        if (engine->stopping && is_drained(engine)) return NULL;
        if (engine->ready.more) {
            yield_cpu(&gives_way_at);
            continue;
        }
        if (!claim_return(&engine->node_claim, seen)) continue;
        /* sleep until another thread hands over the claim */
        while (!worker_sleep(&engine->node_worker)) continue;
    }
}

static void pass_to_node_thread(struct engine *engine)
{
    claim_pass(&engine->node_claim);
    worker_wake(&engine->node_worker);
}

/* Runs the node once, briefly, on a thread that has the claim but also other duties. Any remaining work is
 * passed to the dedicated node thread. */
static void run_here(struct engine *engine)
{
    size_t seen = claim_count(&engine->node_claim);
    run_once(engine, node_run_briefly);
    bool is_done = !engine->ready.more && !engine->stopping;
    if (!is_done || !claim_return(&engine->node_claim, seen)) pass_to_node_thread(engine);
}

/* Makes sure that the node runs after tasks were posted. An idle node runs on the calling thread if `here` is
 * set and few tasks are waiting, and otherwise on the dedicated node thread. */
static void offer_run(struct engine *engine, bool here)
{
    if (!claim_acquire(&engine->node_claim)) {
        if (run_is_long(&engine->stand_in)) worker_wake(&engine->stand_in.worker);
        return;
    }
    if (here && mailbox_waiting(&engine->node_worker.mailbox) <= engine->inline_tasks_max)
        run_here(engine);
    else
        pass_to_node_thread(engine);
}

static void on_run_due(void *context)
{
    offer_run(context, true);
}

/* ---- stand-in thread ---- */

/* Lets the stand-in use raft while the node does work that may take long. The alarm that wakes the stand-in
 * is postponed before it rings, at most twice per tick, so short runs hardly ever wake that thread. */
static void lend_raft(void *context)
{
    struct stand_in *stand_in = context;
    int64_t tick = stand_in->worker.engine->node_config.tick;
    int64_t began = atomic_load_explicit(&stand_in->began, memory_order_relaxed);
    if (stand_in->alarm_at < began + tick / 2) {
        stand_in->alarm_at = began + tick;
        alarm_clock_set(&stand_in->alarm, stand_in->alarm_at);
    }
    pthread_mutex_unlock(&stand_in->lock);
}

static bool reclaim_raft(void *context)
{
    struct stand_in *stand_in = context;
    pthread_mutex_lock(&stand_in->lock);
    return run_is_long(stand_in);
}

bool engine_task_stands_in(struct engine *engine, struct node *node, struct engine_task *task)
{
    task->run(engine, node, task);
    return true;
}

bool engine_refer(struct engine *engine, struct node_request *request)
{
    if (!node_stand_in_refers(engine->node, request, clock_monotonic())) return false;
    engine->config.on_reply(engine->config.context, request);
    return true;
}

static void hold_task(struct stand_in *stand_in, struct mail *mail)
{
    if (stand_in->held == NULL) stand_in->end = &stand_in->held;
    mail->next = NULL;
    *stand_in->end = mail;
    stand_in->end = &mail->next;
    atomic_fetch_add_explicit(&stand_in->held_count, 1, memory_order_relaxed);
}

/* The processor time of the thread that is in the long run. Needs the stand-in's lock. */
static int64_t runner_time(const struct stand_in *stand_in)
{
    struct timespec time;
    clockid_t clock;
    if (pthread_getcpuclockid(stand_in->runner, &clock) != 0 || clock_gettime(clock, &time) != 0) return 0;
    return time.tv_sec * SECOND + time.tv_nsec;
}

/* Runs one step of raft, with the tasks that the stand-in may run, and holds back the other tasks. Returns
 * when the next step is due. */
static int64_t step_stand_in(struct engine *engine)
{
    struct node_ready ready;
    node_stand_in_begin(engine->node, clock_monotonic());
    node_stand_in_observe_run(engine->node, runner_time(&engine->stand_in));
    for (struct mail *mail = mailbox_take(&engine->node_worker.mailbox); mail != NULL;) {
        struct engine_task *task = (struct engine_task *)mail;
        mail = mail->next;
        if (task->stand_in == NULL || !task->stand_in(engine, engine->node, task))
            hold_task(&engine->stand_in, &task->mail);
    }
    struct error *error = node_stand_in_end(engine->node, &ready);
    if (error != NULL) engine_fail(engine, error);
    hand_out_log_writes(engine, ready.log_writes);
    hand_out_peer_messages(engine, ready.peer_messages);
    hand_out_withdrawal(engine, ready.withdraws);
    return ready.wake_at;
}

/* Keeps raft going until the node's long run has ended. During that run, the lock is free only between
 * lend_raft and reclaim_raft. */
static void stand_in_for_run(struct engine *engine)
{
    struct stand_in *stand_in = &engine->stand_in;
    for (;;) {
        pthread_mutex_lock(&stand_in->lock);
        bool is_needed = run_is_long(stand_in) && !atomic_load(&engine->failed);
        int64_t wake_at = is_needed ? step_stand_in(engine) : 0;
        pthread_mutex_unlock(&stand_in->lock);
        if (!is_needed) return;
        worker_sleep_until(&stand_in->worker, wake_at);
    }
}

static void *run_stand_in(void *argument)
{
    struct engine *engine = ((struct worker *)argument)->engine;
    struct stand_in *stand_in = &engine->stand_in;
    while (!atomic_load(&engine->end_workers)) {
        alarm_clock_wait(&stand_in->alarm);
        size_t run = atomic_load(&stand_in->run);
        int64_t began = atomic_load(&stand_in->began);
        if (run % 2 == 0 || clock_monotonic() < began + engine->node_config.tick / 2) continue;
        atomic_store(&stand_in->long_run, run);
        stand_in_for_run(engine);
    }
    return NULL;
}

/* ---- writing the WAL ---- */

/* Pauses while the next segment is filled with zeros, so that this uses the disk for at most a third of the
 * time. Otherwise, until the segment is complete, it would delay the WAL writes of this member and of other
 * members that share the disk. */
static void leave_disk_to_others(void *context)
{
    struct next_segment *next = context;
    int64_t pause = 2 * (clock_monotonic() - next->rested_at);
    if (pause > SECOND / 10) pause = SECOND / 10;
    nanosleep(&(const struct timespec){.tv_nsec = pause}, NULL);
    next->rested_at = clock_monotonic();
}

static void make_segment(struct engine *engine, struct work *work)
{
    struct next_segment *next = &engine->next_segment;
    (void)work;
    background_thread();
    next->rested_at = clock_monotonic();
    next->spare->rest = leave_disk_to_others;
    next->spare->context = next;
    wal_spare_make(next->spare, &engine->end_workers);
    atomic_store(&next->is_made, true);
}

/* Lets the segment thread make the next segment while the current one is in use. */
static void prepare_next_segment(struct engine *engine)
{
    struct next_segment *next = &engine->next_segment;
    if (next->spare == NULL) {
        next->spare = wal_begin_next(engine->log.wal);
        if (next->spare != NULL) worker_put(&engine->segment_worker, &next->work.mail);
    } else if (atomic_load(&next->is_made)) {
        wal_take_next(engine->log.wal, next->spare);
        next->spare = NULL;
        atomic_store(&next->is_made, false);
    }
}

static void on_log_durable(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)task;
    struct mail *mail = mailbox_take(&engine->log_written);
    while (mail != NULL) {
        struct node_log_write *write = (struct node_log_write *)mail;
        mail = mail->next;
        node_log_persisted(node, write);
    }
}

/* Writes all waiting entries to the WAL with a single sync. If they were few, this thread then runs the node
 * to answer them before it begins the next sync: that is faster than waking two other threads, and more
 * writes share that next sync. */
static void write_log(void *context)
{
    struct engine *engine = context;
    struct mail *writes = mailbox_take(&engine->log_writes);
    if (writes == NULL) return;
    struct error *error = atomic_load(&engine->failed) ? NULL : member_log_write(&engine->log, writes);
    if (error != NULL) engine_fail(engine, error);
    if (atomic_load(&engine->failed)) return; /* acknowledge no more writes */
    prepare_next_segment(engine);
    bool was_empty = false;
    size_t entries = 0;
    while (writes != NULL) {
        struct mail *next = writes->next;
        entries += ((const struct node_log_write *)(const void *)writes)->entry_count;
        was_empty = mailbox_put(&engine->log_written, writes) || was_empty;
        writes = next;
    }
    if (was_empty) {
        mailbox_put(&engine->node_worker.mailbox, &engine->log_done.mail);
        offer_run(engine, entries <= engine->inline_tasks_max);
    }
}

/* ---- life cycle ---- */

static void begin_stop(struct engine *engine, struct node *node, struct engine_task *task)
{
    (void)task;
    engine->stopping = true;
    node_stop(node);
}

void engine_post(struct engine *engine, struct engine_task *task)
{
    mailbox_put(&engine->node_worker.mailbox, &task->mail);
    offer_run(engine, false);
}

void engine_post_and_run(struct engine *engine, struct engine_task *task)
{
    mailbox_put(&engine->node_worker.mailbox, &task->mail);
    offer_run(engine, true);
}

/* Counts the tasks that this thread's I/O loop has posted since it last triggered a run of the node. */
static _Thread_local struct {
    struct loop_deferred at_end;
    struct engine *engine;
    size_t count;
} gathered;

static void offer_gathered(struct loop *loop, bool here)
{
    struct engine *engine = gathered.engine;
    loop_defer_cancel(loop, &gathered.at_end);
    gathered.count = 0;
    if (mailbox_waiting(&engine->node_worker.mailbox) > 0) offer_run(engine, here);
}

static void on_end_of_turn(struct loop *loop, struct loop_deferred *deferred)
{
    (void)deferred;
    offer_gathered(loop, true);
}

void engine_post_from(struct engine *engine, struct loop *loop, struct engine_task *task)
{
    assert(gathered.count == 0 || gathered.engine == engine);
    gathered.engine = engine;
    gathered.at_end.run = on_end_of_turn;
    mailbox_put(&engine->node_worker.mailbox, &task->mail);
    if (++gathered.count >= BATCHED_TASKS_MAX)
        offer_gathered(loop, false);
    else
        loop_defer(loop, &gathered.at_end);
}

size_t engine_waiting(struct engine *engine)
{
    return mailbox_waiting(&engine->node_worker.mailbox) +
           atomic_load_explicit(&engine->stand_in.held_count, memory_order_relaxed);
}

struct node_metrics *engine_node_metrics(struct engine *engine)
{
    return node_metrics(engine->node);
}

const struct fitness *engine_fitness(struct engine *engine)
{
    return node_fitness(engine->node);
}

static void start_thread(struct worker *worker, void *(*run)(void *worker), const char *name)
{
    int failure = thread_start(&worker->thread, name, run, worker);
    if (failure != 0) abort(); /* the system cannot create five threads */
}

static void init_stand_in(struct engine *engine)
{
    struct stand_in *stand_in = &engine->stand_in;
    worker_init(&stand_in->worker, engine);
    pthread_mutex_init(&stand_in->lock, NULL);
    atomic_init(&stand_in->long_run, SIZE_MAX);
    engine->node_config.lend_raft = lend_raft;
    engine->node_config.reclaim_raft = reclaim_raft;
    engine->node_config.stand_in_context = stand_in;
}

struct error *engine_new(const struct engine_config *config, struct engine **result)
{
    struct engine *engine = mem_zalloc(1, sizeof(*engine));
    engine->config = *config;
    engine->node_config = *config->node;
    engine->snap_directory = mem_strdup(config->snap_directory);
    engine->inline_tasks_max = choose_inline_tasks_max();
    engine->backend = config->recovery.backend;
    engine->log = (struct member_log){
        .member = config->member,
        .wal = config->wal,
        .snap = {.fs = config->fs,
                 .logger = config->logger,
                 .metrics = config->snap_metrics,
                 .now = config->node->now,
                 .now_context = config->node->now_context},
        .snap_directory = engine->snap_directory,
    };
    engine->commit.work.run = commit_batch;
    engine->commit.done.run = on_batch_committed;
    engine->install.work.run = install_database;
    engine->install.done.run = on_database_installed;
    engine->install.clean_up.run = free_former_state;
    engine->rebuild.work.run = rebuild_part;
    engine->rebuild.done.run = on_part_rebuilt;
    for (struct fetch *fetch = engine->fetches; fetch < engine->fetches + NODE_FETCHES; fetch++) {
        *fetch = (struct fetch){.work.run = fetch_pages, .done.run = on_pages_fetched};
        worker_init(&fetch->worker, engine);
    }
    engine->log_done = (struct engine_task){.run = on_log_durable, .stand_in = engine_task_stands_in};
    claim_init(&engine->node_claim, true); /* the node thread holds the claim at first */
    mailbox_init(&engine->log_writes);
    mailbox_init(&engine->log_written);
    engine->next_segment.work.run = make_segment;
    worker_init(&engine->node_worker, engine);
    worker_init(&engine->backend_worker, engine);
    worker_init(&engine->segment_worker, engine);
    init_stand_in(engine);
    struct error *error =
        node_new(&engine->node_config, &engine->config.recovery, clock_monotonic(), wall_ms(), &engine->node);
    if (error != NULL) {
        free(engine->snap_directory);
        free(engine);
        return error;
    }
    alarm_clock_init(&engine->stand_in.alarm);
    alarm_clock_init(&engine->alarm);
    alarm_clock_watch(&engine->alarm, loop_uv(engine->config.loop), on_run_due, engine);
    engine->log_job = thread_pool_add(config->pool, &(const struct pool_job_config){.run = write_log,
                                                                                    .context = engine,
                                                                                    .descriptor = -1,
                                                                                    .blocks = true});
    *result = engine;
    return NULL;
}

void engine_start(struct engine *engine)
{
    start_thread(&engine->segment_worker, run_worker, "etcd-segment");
    start_thread(&engine->backend_worker, run_worker, "etcd-backend");
    start_thread(&engine->fetches[0].worker, run_worker, "etcd-fetch");
    engine->fetches[0].has_thread = true;
    start_thread(&engine->stand_in.worker, run_stand_in, "etcd-stand-in");
    start_thread(&engine->node_worker, run_node, "etcd-node");
}

struct error *engine_stop(struct engine *engine)
{
    engine->stop_task.run = begin_stop;
    engine_post(engine, &engine->stop_task);
    pthread_join(engine->node_worker.thread, NULL);
    thread_pool_remove(engine->log_job);
    write_log(engine);
    atomic_store(&engine->end_workers, true);
    worker_join(&engine->backend_worker);
    member_rebuild_abandon(&engine->rebuild.database, engine->config.member);
    for (size_t i = 0; i < NODE_FETCHES; i++)
        if (engine->fetches[i].has_thread) worker_join(&engine->fetches[i].worker);
    alarm_clock_set(&engine->stand_in.alarm, 0);
    worker_join(&engine->stand_in.worker);
    worker_join(&engine->segment_worker);
    if (engine->next_segment.spare != NULL) wal_take_next(engine->log.wal, engine->next_segment.spare);
    struct engine_task last = {0};
    on_log_durable(engine, engine->node, &last);
    return wal_close(engine->log.wal);
}

void engine_leave_loop(struct engine *engine)
{
    alarm_clock_unwatch(&engine->alarm);
}

void engine_free(struct engine *engine)
{
    alarm_clock_deinit(&engine->alarm);
    alarm_clock_deinit(&engine->stand_in.alarm);
    node_free(engine->node);
    sem_destroy(&engine->node_worker.wake);
    sem_destroy(&engine->backend_worker.wake);
    for (size_t i = 0; i < NODE_FETCHES; i++) sem_destroy(&engine->fetches[i].worker.wake);
    sem_destroy(&engine->segment_worker.wake);
    sem_destroy(&engine->stand_in.worker.wake);
    pthread_mutex_destroy(&engine->stand_in.lock);
    free(engine->snap_directory);
    free(engine);
}

void engine_write_version(struct engine *engine, struct buf *out)
{
    int64_t cluster = metric_gauge_read(&engine_node_metrics(engine)->cluster_version);
    int64_t storage = metric_gauge_read(&engine_node_metrics(engine)->storage_version);
    json_open(out, NULL, '{');
    json_add_string(out, "etcdserver", engine->node_config.version);
    if (cluster == 0)
        json_add_string(out, "etcdcluster", "not_decided");
    else
        json_add_format(out, "etcdcluster", "%d.%d.0", (int)(cluster / 1000), (int)(cluster % 1000));
    if (storage == 0)
        json_add_string(out, "storage", "unknown");
    else
        json_add_format(out, "storage", "%d.%d.0", (int)(storage / 1000), (int)(storage % 1000));
    json_close(out, '}');
}
