#include "tui/app/run.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/secret.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    OUTPUT_MAX = 8 * 1024 * 1024,
    OUTPUT_KEPT = 128 * 1024, /* bytes of output that an ended run is cut down to, once another run starts */
};

/* ---- One run ---- */

static const char *copy_or_null(struct arena *arena, const char *text)
{
    return text == NULL ? NULL : arena_strdup(arena, text);
}

static struct run *run_new(const struct app_job *job, uint64_t number)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    *run = (struct run){.number = number, .job = *job, .arena = arena_new()};
    const char **texts[] = {&run->job.line, &run->job.title, &run->job.done, &run->job.conflict,
                            &run->job.retry};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        *texts[i] = copy_or_null(run->arena, *texts[i]);
    run->job.input = arena_copy(run->arena, job->input);
    return run;
}

static void run_free(struct run *run)
{
    buf_deinit(&run->bash);
    buf_deinit(&run->output);
    buf_deinit(&run->progress);
    arena_free(run->steps_arena);
    arena_free(run->arena);
    free(run);
}

/* Keeps the last `size` bytes, from the start of a line if there is one. */
static void shorten_output(struct run *run, size_t size)
{
    struct bytes tail = bytes_skip(buf_bytes(&run->output), run->output.size - size);
    const uint8_t *newline = memchr(tail.data, '\n', tail.size - 1);
    if (newline != NULL) tail = bytes_skip(tail, (size_t)(newline + 1 - tail.data));

    struct buf shorter = {0};
    buf_append_string(&shorter, "(earlier output is not kept)\n");
    buf_append_bytes(&shorter, tail);
    buf_deinit(&run->output);
    run->output = shorter;
    run->answered_at = 0;
}

void run_add_output(struct run *run, struct bytes text)
{
    buf_append_bytes(&run->output, text);
    if (run->output.size > OUTPUT_MAX) shorten_output(run, OUTPUT_MAX / 2);
}

void run_conceal(struct run *run)
{
    if (run->job.is_typed) run->job.title = SECRET_MASK;
    buf_clear(&run->bash);
    buf_clear(&run->output);
    buf_append_string(&run->output, "(not kept, because it may have a secret)\n");
    run->answered_at = 0;
}

void run_set_steps(struct run *run, const struct shell_steps *steps)
{
    struct arena *arena = arena_new();
    const char **titles = arena_alloc(arena, steps->count * sizeof(*titles));
    for (size_t i = 0; i < steps->count; i++) titles[i] = arena_strdup(arena, steps->titles[i]);
    run->steps =
        (struct shell_steps){titles, steps->count, steps->current, copy_or_null(arena, steps->detail),
                             copy_or_null(arena, steps->settings)};
    arena_free(run->steps_arena);
    run->steps_arena = arena;
}

struct bytes run_last_lines(const struct run *run, size_t count)
{
    const uint8_t *text = run->output.data;
    size_t end = run->output.size;
    while (end > 0 && text[end - 1] == '\n') end--;
    if (end == 0 || count == 0) return BYTES_EMPTY;

    size_t start = end;
    for (; start > 0; start--)
        if (text[start - 1] == '\n' && --count == 0) break;
    return bytes_of(text + start, end - start);
}

struct unit_text run_elapsed_text(const struct run *run)
{
    struct unit_text result;
    int seconds = (int)(run->elapsed / SECOND);
    if (seconds < 3600)
        snprintf(result.text, sizeof(result.text), "%d:%02d", seconds / 60, seconds % 60);
    else
        snprintf(result.text, sizeof(result.text), "%d:%02d:%02d", seconds / 3600, seconds / 60 % 60,
                 seconds % 60);
    return result;
}

/* ---- The log ---- */

void run_log_deinit(struct run_log *log)
{
    for (size_t i = 0; i < log->count; i++) run_free(log->items[i]);
    log->count = 0;
}

static void drop_oldest_ended(struct run_log *log)
{
    size_t at = 0;
    while (at < log->count && log->items[at]->state == RUN_ACTIVE) at++;
    assert(at < log->count && "fewer runs may be active than the log has room for");
    run_free(log->items[at]);
    log->count--;
    memmove(&log->items[at], &log->items[at + 1], (log->count - at) * sizeof(log->items[0]));
}

struct run *run_log_add(struct run_log *log, const struct app_job *job)
{
    struct run *run = run_new(job, ++log->last_number);
    if (log->count == RUNS_MAX) drop_oldest_ended(log);
    for (size_t i = 0; i < log->count; i++) {
        struct run *older = log->items[i];
        if (older->state != RUN_ACTIVE && older->output.size > 2 * OUTPUT_KEPT)
            shorten_output(older, OUTPUT_KEPT);
    }
    log->items[log->count++] = run;
    return run;
}

struct run *run_log_find(const struct run_log *log, uint64_t number)
{
    for (size_t i = 0; i < log->count; i++)
        if (log->items[i]->number == number) return log->items[i];
    return NULL;
}

size_t run_log_count_active(const struct run_log *log)
{
    size_t count = 0;
    for (size_t i = 0; i < log->count; i++) count += log->items[i]->state == RUN_ACTIVE;
    return count;
}
