#include "net/lookup.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/thread.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

/* One query to the resolver, shared by all lookups of the same subject. It lives while a thread or a lookup uses it. */
struct question {
    TAILQ_ENTRY(question) link; /* in `unanswered` */
    enum { QUEUED, ASKED, ANSWERED } state;
    lookup_function *function;
    char *subject;
    struct lookup_answer answer;
    LIST_HEAD(, lookup) lookups;
};

struct lookup {
    LIST_ENTRY(lookup) link;
    struct question *question;
    uv_async_t answered;
    void (*done)(void *context, const struct lookup_answer *answer);
    void *context;
};

/* Guards these variables, and the state and the lookups of every question. A thread wakes a loop only while
 * it holds the mutex, so it never touches a lookup that has ended, or its loop. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static TAILQ_HEAD(, question) unanswered = TAILQ_HEAD_INITIALIZER(unanswered);
static size_t thread_count;

/* ---- with the mutex held ---- */

static void free_if_unused(struct question *question)
{
    if (question->state == ASKED || !LIST_EMPTY(&question->lookups)) return;
    if (question->state == QUEUED) TAILQ_REMOVE(&unanswered, question, link);
    if (question->answer.addresses != NULL) freeaddrinfo(question->answer.addresses);
    arena_free(question->answer.arena);
    free(question->subject);
    free(question);
}

static void announce_answer(struct question *question)
{
    TAILQ_REMOVE(&unanswered, question, link);
    question->state = ANSWERED;
    for (struct lookup *one = LIST_FIRST(&question->lookups); one != NULL; one = LIST_NEXT(one, link))
        uv_async_send(&one->answered);
}

static struct question *take_queued(void)
{
    struct question *question = TAILQ_FIRST(&unanswered);
    while (question != NULL && question->state != QUEUED) question = TAILQ_NEXT(question, link);
    if (question != NULL) question->state = ASKED;
    return question;
}

static struct question *find_or_add(lookup_function *function, const char *subject)
{
    for (struct question *one = TAILQ_FIRST(&unanswered); one != NULL; one = TAILQ_NEXT(one, link))
        if (one->function == function && strcmp(one->subject, subject) == 0) return one;
    struct question *question = mem_zalloc(1, sizeof(*question));
    question->state = QUEUED;
    question->function = function;
    question->subject = mem_strdup(subject);
    question->answer.arena = arena_new();
    TAILQ_INSERT_TAIL(&unanswered, question, link);
    return question;
}

static void *thread_main(void *argument);

static void start_thread(struct question *question)
{
    pthread_t thread;
    if (thread_start(&thread, "lookup", thread_main, question) != 0) {
        question->answer.status = EAI_AGAIN;
        announce_answer(question);
        return;
    }
    pthread_detach(thread);
    question->state = ASKED;
    thread_count++;
}

/* ---- on a lookup thread ---- */

/* Resolves an internationalised name. libuv converts it in any locale; without a callback it works synchronously, but
 * still needs a loop. */
static bool find_as_punycode(const char *host, const char *port, const struct addrinfo *hints,
                             struct addrinfo **found)
{
    uv_loop_t loop;
    uv_getaddrinfo_t request;
    if (uv_loop_init(&loop) != 0) return false;
    bool is_found = uv_getaddrinfo(&loop, &request, NULL, host, port, hints) == 0;
    if (is_found) *found = request.addrinfo;
    uv_loop_close(&loop);
    return is_found;
}

int lookup_host(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found)
{
    bool is_ascii = true;
    for (const char *at = host; *at != 0; at++) is_ascii = is_ascii && (unsigned char)*at < 0x80;
    /* Fall back on the unconverted name, which /etc/hosts may list. */
    return !is_ascii && find_as_punycode(host, port, hints, found) ? 0
                                                                   : getaddrinfo(host, port, hints, found);
}

static void *thread_main(void *argument)
{
    for (struct question *question = argument, *next; question != NULL; question = next) {
        question->function(question->subject, &question->answer);
        pthread_mutex_lock(&mutex);
        next = take_queued();
        if (next == NULL) thread_count--;
        announce_answer(question);
        free_if_unused(question);
        pthread_mutex_unlock(&mutex);
    }
    return NULL;
}

/* ---- on the loop ---- */

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void on_answered(uv_async_t *handle)
{
    struct lookup *lookup = handle->data;
    pthread_mutex_lock(&mutex);
    assert(lookup->question->state == ANSWERED);
    pthread_mutex_unlock(&mutex);
    lookup->done(lookup->context, &lookup->question->answer);
    lookup_cancel(lookup);
}

struct lookup *lookup_start(struct loop *loop, lookup_function *function, const char *subject,
                            void (*done)(void *context, const struct lookup_answer *answer), void *context)
{
    struct lookup *lookup = mem_zalloc(1, sizeof(*lookup));
    int status = uv_async_init(loop_uv(loop), &lookup->answered, on_answered);
    assert(status == 0);
    (void)status;
    lookup->answered.data = lookup;
    lookup->done = done;
    lookup->context = context;
    pthread_mutex_lock(&mutex);
    struct question *question = lookup->question = find_or_add(function, subject);
    LIST_INSERT_HEAD(&question->lookups, lookup, link);
    if (question->state == QUEUED && thread_count < LOOKUP_THREADS_MAX) start_thread(question);
    pthread_mutex_unlock(&mutex);
    return lookup;
}

void lookup_cancel(struct lookup *lookup)
{
    if (lookup == NULL) return;
    pthread_mutex_lock(&mutex);
    LIST_REMOVE(lookup, link);
    free_if_unused(lookup->question);
    pthread_mutex_unlock(&mutex);
    uv_close((uv_handle_t *)&lookup->answered, on_closed);
}
