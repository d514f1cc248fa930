/* Shows a seed of the simulator in the laboratory: `make lab SEED=17`, or
 *
 *     sim_lab SEED [SECONDS] [options of etcdtop lab]
 *
 * This is the simulator's own run with its clients and faults (world.h), which can be stepped through
 * forwards and backwards. If the seed fails, the run ends and the laboratory stops at the event before. With
 * SECONDS the run ends there at the latest.
 */
#include "base/duration.h"
#include "tui/lab/program/lab.h"
#include "tui/lab/stage/stage.h"
#include "world.h"

#include <ctype.h>
#include <locale.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>

/* The world runs in its own thread, but only while the laboratory waits for the next event. */
struct show {
    struct plan plan;
    struct plan_observer observer;
    struct stage *stage;
    struct sim_cluster *cluster;
    sem_t go, done;
    bool is_over;
};

static void after_event(void *context, struct sim_cluster *cluster)
{
    struct show *show = context;
    show->cluster = cluster;
    sem_post(&show->done);
    sem_wait(&show->go);
}

static void on_event(void *context, const struct sim_event *event)
{
    struct show *show = context;
    if (show->cluster != NULL) stage_on_event(show->stage, event);
}

/* Renames the simulator's m0 to S1, the name on the screen. */
static void on_text(void *context, const char *text)
{
    struct show *show = context;
    char told[PLAN_TEXT_SIZE];
    size_t size = 0;
    if (show->cluster == NULL) return;
    for (const char *at = text; *at != 0 && size + 1 < sizeof(told); at++) {
        bool is_member =
            *at == 'm' && isdigit((unsigned char)at[1]) && (at == text || !isalnum((unsigned char)at[-1]));
        told[size++] = is_member ? 'S' : *at;
        if (is_member && size + 1 < sizeof(told)) told[size++] = (char)(*++at + 1);
    }
    told[size] = 0;
    stage_note_text(show->stage, told);
}

static void *run(void *context)
{
    struct show *show = context;
    struct totals totals = {0};
    sem_wait(&show->go);
    world_run(&show->plan, &totals);
    show->is_over = true;
    sem_post(&show->done);
    return NULL;
}

static bool step(void *context)
{
    struct show *show = context;
    if (show->is_over) return false;
    sem_post(&show->go);
    sem_wait(&show->done);
    return !show->is_over;
}

static struct sim_cluster *begin(void *context, struct stage *stage)
{
    struct show *show = context;
    pthread_t thread;
    show->stage = stage;
    sem_init(&show->go, 0, 0);
    sem_init(&show->done, 0, 0);
    if (pthread_create(&thread, NULL, run, show) != 0) abort();
    step(show);
    return show->cluster;
}

int main(int count, char **arguments)
{
    static struct show show;
    if (count < 2 || !isdigit((unsigned char)arguments[1][0])) {
        fprintf(stderr, "sim_lab SEED [SECONDS] [options of etcdtop lab]\n");
        return 2;
    }
    bool has_end = count > 2 && isdigit((unsigned char)arguments[2][0]);
    setlocale(LC_CTYPE, "");
    show.observer = (struct plan_observer){on_event, after_event, on_text, &show};
    show.plan = (struct plan){.seed = strtoull(arguments[1], NULL, 10), .observer = &show.observer};
    if (has_end) show.plan.until = strtoll(arguments[2], NULL, 10) * SECOND;
    const struct stage_external_run external = {.seed = show.plan.seed,
                                                .begin = begin,
                                                .step = step,
                                                .context = &show};
    int taken = has_end ? 3 : 2;
    return lab_open(&external, count - taken, arguments + taken);
}
