/* Threads that share loops and other jobs, and the claims by which they share them. */
#include "base/container.h"
#include "base/duration.h"
#include "net/loop.h"
#include "net/thread_pool.h"
#include "net/transport.h"

#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

enum { THREADS = 3, OFFERS = 20000, JOBS = 3 };

/* ---- jobs ---- */

/* `left` counts the work that waits. `done` is no atomic variable: only one thread at a time may change
 * it. */
struct counter {
    struct pool_job *job;
    atomic_size_t left;
    size_t done;
    struct counter *other; /* gets one more piece of work for each that is done */
};

static void add_work(struct counter *counter)
{
    atomic_fetch_add(&counter->left, 1);
    thread_pool_offer(counter->job);
}

static void count(void *context)
{
    struct counter *counter = context;
    size_t found = atomic_exchange(&counter->left, 0);
    counter->done += found;
    for (size_t i = 0; i < found && counter->other != NULL; i++) add_work(counter->other);
}

static void *offer_much(void *context)
{
    struct counter *counters = context;
    for (size_t i = 0; i < OFFERS; i++) add_work(&counters[i % 2]);
    return NULL;
}

/* Work comes from outside for two jobs, and each passes it on to the third, which blocks. */
static void no_offer_is_lost_and_one_thread_at_a_time_does_a_job(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct counter counters[JOBS] = {{.other = &counters[2]}, {.other = &counters[2]}, {0}};
    for (int i = 0; i < JOBS; i++)
        counters[i].job = thread_pool_add(pool, &(const struct pool_job_config){.run = count,
                                                                                .context = &counters[i],
                                                                                .descriptor = -1,
                                                                                .blocks = i == 2});
    assert_null(thread_pool_start(pool, THREADS, "test"));
    pthread_t senders[THREADS];
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&senders[i], NULL, offer_much, counters), 0);
    for (int i = 0; i < THREADS; i++) pthread_join(senders[i], NULL);
    for (int i = 0; i < JOBS; i++) {
        thread_pool_remove(counters[i].job);
        count(&counters[i]); /* the rest is ours */
    }
    assert_int_equal(counters[0].done + counters[1].done, THREADS * OFFERS);
    assert_int_equal(counters[2].done, THREADS * OFFERS);
    thread_pool_stop(pool);
    thread_pool_free(pool);
}

struct waiting {
    struct pool_job *job;
    atomic_int asked[THREADS];
    sem_t answered[THREADS];
};

static void answer(void *context)
{
    struct waiting *waiting = context;
    for (int i = 0; i < THREADS; i++)
        if (atomic_exchange(&waiting->asked[i], 0) != 0) sem_post(&waiting->answered[i]);
}

struct asker {
    struct waiting *waiting;
    int number;
};

static void assert_posted(sem_t *semaphore)
{
    struct timespec limit;
    clock_gettime(CLOCK_MONOTONIC, &limit);
    limit.tv_sec += 60;
    assert_int_equal(sem_clockwait(semaphore, CLOCK_MONOTONIC, &limit), 0);
}

static void *ask_much(void *context)
{
    const struct asker *asker = context;
    for (size_t i = 0; i < OFFERS; i++) {
        atomic_store(&asker->waiting->asked[asker->number], 1);
        thread_pool_offer(asker->waiting->job);
        assert_posted(&asker->waiting->answered[asker->number]);
    }
    return NULL;
}

/* Nobody offers more work until this is done, so a thread must always wake up for it. */
static void work_that_is_waited_for_is_done(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct waiting waiting = {0};
    struct asker askers[THREADS];
    pthread_t threads[THREADS];
    waiting.job = thread_pool_add(pool, &(const struct pool_job_config){.run = answer,
                                                                        .context = &waiting,
                                                                        .descriptor = -1});
    assert_null(thread_pool_start(pool, THREADS, "test"));
    for (int i = 0; i < THREADS; i++) {
        sem_init(&waiting.answered[i], 0, 0);
        askers[i] = (struct asker){&waiting, i};
        assert_int_equal(pthread_create(&threads[i], NULL, ask_much, &askers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    thread_pool_stop(pool);
    thread_pool_free(pool);
    for (int i = 0; i < THREADS; i++) sem_destroy(&waiting.answered[i]);
}

/* ---- loops ---- */

struct slow_disk {
    struct pool_job *job;
    sem_t is_waiting, is_ready;
    struct loop *loop;
    struct loop_task request, answer;
    struct loop_timer timer;
    sem_t is_answered, is_time;
};

static void wait_for_disk(void *context)
{
    struct slow_disk *disk = context;
    sem_post(&disk->is_waiting);
    sem_wait(&disk->is_ready);
    loop_post(disk->loop, &disk->answer);
}

static void on_request(struct loop *loop, struct loop_task *task)
{
    struct slow_disk *disk = CONTAINER(task, struct slow_disk, request);
    assert_true(loop_is_current(loop));
    thread_pool_offer(disk->job);
}

static void on_answer(struct loop *loop, struct loop_task *task)
{
    assert_true(loop_is_current(loop));
    sem_post(&CONTAINER(task, struct slow_disk, answer)->is_answered);
}

static void on_time(struct loop *loop, struct loop_timer *timer)
{
    assert_true(loop_is_current(loop));
    sem_post(&CONTAINER(timer, struct slow_disk, timer)->is_time);
}

static void set_timer(struct loop *loop, struct loop_task *task)
{
    struct slow_disk *disk = CONTAINER(task, struct slow_disk, answer);
    loop_timer_set(loop, &disk->timer, clock_monotonic() + MILLISECOND);
}

/* The thread that ran the loop waits for the disk, so another one must run the loop. */
static void a_slow_disk_does_not_stop_the_loops(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct slow_disk disk = {.loop = loop_new(), .request.run = on_request, .timer.run = on_time};
    sem_t *const semaphores[] = {&disk.is_waiting, &disk.is_ready, &disk.is_answered, &disk.is_time};
    for (int i = 0; i < 4; i++) sem_init(semaphores[i], 0, 0);
    disk.job = thread_pool_add(pool, &(const struct pool_job_config){.run = wait_for_disk,
                                                                     .context = &disk,
                                                                     .descriptor = -1,
                                                                     .blocks = true});
    loop_join_pool(disk.loop, pool, false);
    assert_null(thread_pool_start(pool, 2, "test"));
    for (int round = 0; round < 100; round++) {
        loop_post(disk.loop, &disk.request);
        sem_wait(&disk.is_waiting);
        disk.answer.run = set_timer;
        loop_post(disk.loop, &disk.answer);
        sem_wait(&disk.is_time);
        disk.answer.run = on_answer;
        sem_post(&disk.is_ready);
        sem_wait(&disk.is_answered);
    }
    thread_pool_remove(disk.job);
    thread_pool_stop(pool);
    loop_free(disk.loop);
    thread_pool_free(pool);
    for (int i = 0; i < 4; i++) sem_destroy(semaphores[i]);
}

struct visitor {
    struct loop_timer timer;
    struct loop_task task;
    int socket;
    struct transport *transport;
    sem_t is_read, is_closed;
};

static void on_byte(void *context, struct bytes bytes)
{
    struct visitor *visitor = context;
    assert_int_equal(bytes.size, 1);
    sem_post(&visitor->is_read);
}

static void on_close(void *context, const struct error *error)
{
    struct visitor *visitor = context;
    assert_null(error);
    sem_post(&visitor->is_closed);
}

static const struct transport_handler visitor_handler = {.on_read = on_byte, .on_close = on_close};

static void let_in(struct loop *loop, struct loop_timer *timer)
{
    struct visitor *visitor = CONTAINER(timer, struct visitor, timer);
    visitor->transport = transport_stream_new(loop, visitor->socket);
    transport_set_handler(visitor->transport, &visitor_handler, visitor);
    transport_start(visitor->transport);
}

static void expect_visitor(struct loop *loop, struct loop_task *task)
{
    loop_timer_set(loop, &CONTAINER(task, struct visitor, task)->timer, clock_monotonic() + MILLISECOND);
}

/* epoll learns of a new descriptor only in the loop's next turn, so there must be one. */
static void a_loop_watches_what_its_last_callback_has_opened(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct loop *loop = loop_new();
    loop_join_pool(loop, pool, false);
    assert_null(thread_pool_start(pool, 2, "test"));
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    struct visitor visitor = {.timer.run = let_in, .task.run = expect_visitor, .socket = ends[0]};
    sem_init(&visitor.is_read, 0, 0);
    sem_init(&visitor.is_closed, 0, 0);
    assert_int_equal(write(ends[1], "x", 1), 1);
    loop_post(loop, &visitor.task);
    assert_posted(&visitor.is_read);
    close(ends[1]);
    assert_posted(&visitor.is_closed);
    thread_pool_stop(pool);
    loop_free(loop);
    thread_pool_free(pool);
    sem_destroy(&visitor.is_read);
    sem_destroy(&visitor.is_closed);
}

/* A loop that always has more to do, until its mail says otherwise. */
struct busy {
    struct loop_task begin, end;
    struct loop_deferred work;
    sem_t has_begun, has_ended;
};

static void stay_busy(struct loop *loop, struct loop_deferred *work)
{
    loop_defer_to_next_turn(loop, work);
}

static void begin_work(struct loop *loop, struct loop_task *task)
{
    struct busy *busy = CONTAINER(task, struct busy, begin);
    stay_busy(loop, &busy->work);
    sem_post(&busy->has_begun);
}

static void end_work(struct loop *loop, struct loop_task *task)
{
    struct busy *busy = CONTAINER(task, struct busy, end);
    loop_defer_cancel(loop, &busy->work);
    sem_post(&busy->has_ended);
}

static void a_busy_loop_takes_its_mail(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct loop *loop = loop_new();
    static struct busy busy = {.begin.run = begin_work, .end.run = end_work, .work.run = stay_busy};
    sem_init(&busy.has_begun, 0, 0);
    sem_init(&busy.has_ended, 0, 0);
    loop_join_pool(loop, pool, false);
    assert_null(thread_pool_start(pool, 2, "test"));
    for (int round = 0; round < 100; round++) {
        loop_post(loop, &busy.begin);
        assert_posted(&busy.has_begun);
        loop_post(loop, &busy.end);
        assert_posted(&busy.has_ended);
    }
    thread_pool_stop(pool);
    loop_free(loop);
    thread_pool_free(pool);
    sem_destroy(&busy.has_begun);
    sem_destroy(&busy.has_ended);
}

/* Connections that have input at the same time. Each takes a whole turn to read, and asks for a write to the
 * disk and for deferred work, as a put does. */
enum { SENDERS = 3 };

struct rush {
    struct loop *loop;
    struct loop_task begin;
    struct loop_deferred flush;
    struct pool_job *disk;
    int ends[SENDERS][2];
    size_t read, flushed;
    sem_t is_written, is_closed;
};

static void write_for_rush(void *context)
{
    sem_post(&((struct rush *)context)->is_written);
}

static void flush_rush(struct loop *loop, struct loop_deferred *flush)
{
    (void)loop;
    CONTAINER(flush, struct rush, flush)->flushed++;
}

static void read_slowly(void *context, struct bytes bytes)
{
    struct rush *rush = context;
    (void)bytes;
    assert_int_equal(rush->flushed, rush->read);
    if (rush->read++ > 0) assert_posted(&rush->is_written);
    for (int64_t end = clock_monotonic() + LOOP_TURN_MAX; clock_monotonic() < end;) continue;
    loop_defer(rush->loop, &rush->flush);
    thread_pool_offer(rush->disk);
}

static void leave_rush(void *context, const struct error *error)
{
    (void)error;
    sem_post(&((struct rush *)context)->is_closed);
}

static void begin_rush(struct loop *loop, struct loop_task *task)
{
    static const struct transport_handler handler = {.on_read = read_slowly, .on_close = leave_rush};
    struct rush *rush = CONTAINER(task, struct rush, begin);
    for (size_t i = 0; i < SENDERS; i++) {
        struct transport *transport = transport_stream_new(loop, rush->ends[i][0]);
        transport_set_handler(transport, &handler, rush);
        transport_start(transport);
    }
}

static void responses_and_the_disk_do_not_wait_until_all_connections_are_read(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct rush rush = {.begin.run = begin_rush, .flush.run = flush_rush};
    sem_init(&rush.is_written, 0, 0);
    sem_init(&rush.is_closed, 0, 0);
    rush.disk = thread_pool_add(pool, &(const struct pool_job_config){.run = write_for_rush,
                                                                      .context = &rush,
                                                                      .descriptor = -1,
                                                                      .blocks = true});
    rush.loop = loop_new();
    loop_join_pool(rush.loop, pool, false);
    assert_null(thread_pool_start(pool, 2, "test"));
    for (size_t i = 0; i < SENDERS; i++) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, rush.ends[i]), 0);
        assert_int_equal(write(rush.ends[i][1], "x", 1), 1);
        close(rush.ends[i][1]);
    }
    loop_post(rush.loop, &rush.begin);
    for (size_t i = 0; i < SENDERS; i++) assert_posted(&rush.is_closed);
    thread_pool_stop(pool);
    assert_int_equal(rush.flushed, SENDERS);
    loop_free(rush.loop);
    thread_pool_free(pool);
    sem_destroy(&rush.is_written);
    sem_destroy(&rush.is_closed);
}

/* Two jobs that give each other and themselves more work, until a second thread has joined in. */
struct pair {
    struct pool_job *jobs[2];
    atomic_int threads;
    sem_t is_shared;
};

static void keep_both_busy(void *context)
{
    static _Thread_local bool is_counted;
    struct pair *pair = context;
    if (!is_counted && atomic_fetch_add(&pair->threads, 1) == 1) sem_post(&pair->is_shared);
    is_counted = true;
    for (size_t i = 0; i < 2 && atomic_load(&pair->threads) < 2; i++) thread_pool_offer(pair->jobs[i]);
}

static void one_thread_does_not_keep_two_busy_jobs(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    static struct pair pair;
    const struct pool_job_config config = {.run = keep_both_busy, .context = &pair, .descriptor = -1};
    sem_init(&pair.is_shared, 0, 0);
    for (size_t i = 0; i < 2; i++) pair.jobs[i] = thread_pool_add(pool, &config);
    assert_null(thread_pool_start(pool, THREADS, "test"));
    thread_pool_offer(pair.jobs[0]);
    assert_posted(&pair.is_shared);
    thread_pool_stop(pool);
    thread_pool_free(pool);
    sem_destroy(&pair.is_shared);
}

/* ---- the urgent job ---- */

struct hurry {
    struct pool_job *urgent, *slow, *disk;
    sem_t is_done, may_end;
    pthread_t urgent_thread, disk_thread;
};

static void do_urgent(void *context)
{
    struct hurry *hurry = context;
    hurry->urgent_thread = pthread_self();
    sem_post(&hurry->is_done);
}

static void offer_and_hang(void *context)
{
    struct hurry *hurry = context;
    thread_pool_offer(hurry->urgent);
    sem_wait(&hurry->may_end);
}

static void offer_both(void *context)
{
    struct hurry *hurry = context;
    hurry->disk_thread = pthread_self();
    thread_pool_offer(hurry->slow);
    thread_pool_offer(hurry->urgent);
}

static struct thread_pool *start_hurry(struct hurry *hurry, void (*slow)(void *context))
{
    struct thread_pool *pool = thread_pool_new();
    sem_init(&hurry->is_done, 0, 0);
    sem_init(&hurry->may_end, 0, 0);
    hurry->urgent = thread_pool_add(pool, &(const struct pool_job_config){.run = do_urgent,
                                                                          .context = hurry,
                                                                          .descriptor = -1,
                                                                          .is_urgent = true});
    hurry->slow =
        thread_pool_add(pool,
                        &(const struct pool_job_config){.run = slow, .context = hurry, .descriptor = -1});
    hurry->disk = thread_pool_add(pool, &(const struct pool_job_config){.run = offer_both,
                                                                        .context = hurry,
                                                                        .descriptor = -1,
                                                                        .blocks = true});
    assert_null(thread_pool_start(pool, 3, "test"));
    return pool;
}

static void end_hurry(struct hurry *hurry, struct thread_pool *pool)
{
    sem_post(&hurry->may_end);
    thread_pool_stop(pool);
    thread_pool_free(pool);
    sem_destroy(&hurry->is_done);
    sem_destroy(&hurry->may_end);
}

static void the_urgent_job_does_not_wait_for_the_job_that_has_offered_it_work(void **state)
{
    (void)state;
    struct hurry hurry = {0};
    struct thread_pool *pool = start_hurry(&hurry, offer_and_hang);
    thread_pool_offer(hurry.slow);
    assert_posted(&hurry.is_done);
    end_hurry(&hurry, pool);
}

static void hang(void *context)
{
    sem_wait(&((struct hurry *)context)->may_end);
}

static void after_the_disk_the_same_thread_does_the_urgent_job_first(void **state)
{
    (void)state;
    struct hurry hurry = {0};
    struct thread_pool *pool = start_hurry(&hurry, hang);
    thread_pool_offer(hurry.disk);
    assert_posted(&hurry.is_done);
    assert_true(pthread_equal(hurry.urgent_thread, hurry.disk_thread));
    end_hurry(&hurry, pool);
}

/* A loop whose deferred work is a chain of steps. One of them offers work to the urgent job. */
struct chain_of_steps {
    struct hurry hurry;
    struct loop *loop;
    struct loop_task begin;
    struct loop_deferred offer, wait;
    enum { NO_WAIT, WAIT_QUEUED_BEFORE, WAIT_QUEUED_AFTER } waits;
    pthread_t offering_thread;
    sem_t has_ended;
};

static void wait_for_urgent(struct loop *loop, struct loop_deferred *deferred)
{
    struct chain_of_steps *steps = CONTAINER(deferred, struct chain_of_steps, wait);
    (void)loop;
    assert_posted(&steps->hurry.is_done);
    sem_post(&steps->has_ended);
}

static void offer_urgent(struct loop *loop, struct loop_deferred *deferred)
{
    struct chain_of_steps *steps = CONTAINER(deferred, struct chain_of_steps, offer);
    steps->offering_thread = pthread_self();
    thread_pool_offer(steps->hurry.urgent);
    if (steps->waits == WAIT_QUEUED_AFTER) loop_defer(loop, &steps->wait);
}

/* The next turn's work is queued behind the poll, so the steps are the last work of that turn. */
static void begin_steps(struct loop *loop, struct loop_task *task)
{
    struct chain_of_steps *steps = CONTAINER(task, struct chain_of_steps, begin);
    loop_defer_to_next_turn(loop, &steps->offer);
    if (steps->waits == WAIT_QUEUED_BEFORE) loop_defer_to_next_turn(loop, &steps->wait);
}

static void a_loop_keeps_the_urgent_job_only_if_no_other_work_follows(void **state)
{
    (void)state;
    for (unsigned waits = NO_WAIT; waits <= WAIT_QUEUED_AFTER; waits++) {
        struct chain_of_steps steps = {.loop = loop_new(),
                                       .begin.run = begin_steps,
                                       .offer.run = offer_urgent,
                                       .wait.run = wait_for_urgent,
                                       .waits = waits};
        struct thread_pool *pool = thread_pool_new();
        sem_init(&steps.hurry.is_done, 0, 0);
        sem_init(&steps.has_ended, 0, 0);
        steps.hurry.urgent = thread_pool_add(pool, &(const struct pool_job_config){.run = do_urgent,
                                                                                   .context = &steps.hurry,
                                                                                   .descriptor = -1,
                                                                                   .is_urgent = true});
        loop_join_pool(steps.loop, pool, false);
        assert_null(thread_pool_start(pool, 2, "test"));

        loop_post(steps.loop, &steps.begin);
        assert_posted(waits == NO_WAIT ? &steps.hurry.is_done : &steps.has_ended);
        thread_pool_stop(pool);
        assert_int_equal(pthread_equal(steps.hurry.urgent_thread, steps.offering_thread) != 0,
                         waits == NO_WAIT);

        loop_free(steps.loop);
        thread_pool_free(pool);
        sem_destroy(&steps.hurry.is_done);
        sem_destroy(&steps.has_ended);
    }
}

/* Two jobs that give each other work until the disk has had its turn. */
struct rally {
    struct pool_job *players[2], *disk;
    atomic_size_t strokes;
    atomic_bool is_over;
    sem_t has_ended;
};

static void play(void *context)
{
    struct rally *rally = context;
    size_t stroke = atomic_fetch_add(&rally->strokes, 1);
    if (stroke == 0) thread_pool_offer(rally->disk);
    if (!atomic_load(&rally->is_over)) thread_pool_offer(rally->players[(stroke + 1) % 2]);
}

static void end_rally(void *context)
{
    struct rally *rally = context;
    atomic_store(&rally->is_over, true);
    sem_post(&rally->has_ended);
}

static void jobs_that_give_each_other_work_do_not_starve_the_disk(void **state)
{
    (void)state;
    struct rally rally = {0};
    struct thread_pool *pool = thread_pool_new();
    const struct pool_job_config player = {.run = play, .context = &rally, .descriptor = -1};
    sem_init(&rally.has_ended, 0, 0);
    for (size_t i = 0; i < 2; i++) rally.players[i] = thread_pool_add(pool, &player);
    rally.disk = thread_pool_add(pool, &(const struct pool_job_config){.run = end_rally,
                                                                       .context = &rally,
                                                                       .descriptor = -1,
                                                                       .blocks = true});
    assert_null(thread_pool_start(pool, 3, "test"));

    thread_pool_offer(rally.players[0]);
    assert_posted(&rally.has_ended);
    thread_pool_stop(pool);
    thread_pool_free(pool);
    sem_destroy(&rally.has_ended);
}

static void defer_flush(struct loop *loop, struct loop_task *task)
{
    loop_defer(loop, &CONTAINER(task, struct rush, begin)->flush);
}

static void a_turn_after_the_pool_has_stopped_is_complete(void **state)
{
    (void)state;
    struct thread_pool *pool = thread_pool_new();
    struct rush rush = {.loop = loop_new(), .begin.run = defer_flush, .flush.run = flush_rush};
    loop_join_pool(rush.loop, pool, false);
    assert_null(thread_pool_start(pool, 1, "test"));
    thread_pool_stop(pool);

    loop_post(rush.loop, &rush.begin);
    loop_run_once(rush.loop, 0);
    assert_int_equal(rush.flushed, 1);
    loop_free(rush.loop);
    thread_pool_free(pool);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_offer_is_lost_and_one_thread_at_a_time_does_a_job),
        cmocka_unit_test(work_that_is_waited_for_is_done),
        cmocka_unit_test(a_slow_disk_does_not_stop_the_loops),
        cmocka_unit_test(a_loop_watches_what_its_last_callback_has_opened),
        cmocka_unit_test(a_busy_loop_takes_its_mail),
        cmocka_unit_test(responses_and_the_disk_do_not_wait_until_all_connections_are_read),
        cmocka_unit_test(one_thread_does_not_keep_two_busy_jobs),
        cmocka_unit_test(the_urgent_job_does_not_wait_for_the_job_that_has_offered_it_work),
        cmocka_unit_test(after_the_disk_the_same_thread_does_the_urgent_job_first),
        cmocka_unit_test(a_loop_keeps_the_urgent_job_only_if_no_other_work_follows),
        cmocka_unit_test(jobs_that_give_each_other_work_do_not_starve_the_disk),
        cmocka_unit_test(a_turn_after_the_pool_has_stopped_is_complete),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
