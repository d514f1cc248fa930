#include "shell/repl/repl_pager.h"

#include "base/clock.h"
#include "base/memory.h"
#include "base/thread.h"
#include "shell/base/program.h"
#include "shell/repl/repl_internal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HOLD_TIME (200 * MILLISECOND)

struct repl_pager {
    const char *program;
    pthread_t thread;

    pthread_mutex_t mutex; /* protects the fields below, and the terminal */
    pthread_cond_t changed;
    struct coloured held;
    int64_t held_until;
    FILE *input; /* the pipe to the pager program; NULL if that is not running */
    bool has_colours, shows_progress, is_bypassed, is_closing;
};

/* ---- Writing ---- */

/* Colours the JSON values that fill whole lines. */
static void paint_json(struct coloured *text)
{
    enum { PAINTED_MAX = 4 * 1024 * 1024 };
    size_t size = text->text.size <= PAINTED_MAX ? text->text.size : 0;
    for (size_t at = 0; at < size; at++) {
        if (text->colours.data[at] == COLOUR_PLAIN) at = coloured_paint_json(text, at);
        while (at < size && text->text.data[at] != '\n') at++;
    }
}

bool repl_pager_write(FILE *file, struct coloured *text, bool has_colours)
{
    struct buf shown = {0};
    if (has_colours) paint_json(text);
    colour_write(&shown, text, has_colours);
    bool is_written =
        (shown.size == 0 || fwrite(shown.data, 1, shown.size, file) == shown.size) && fflush(file) == 0;
    buf_deinit(&shown);
    return is_written;
}

/* ---- Running the pager program. These functions are called with the mutex held. ---- */

/* The number of rows that the text takes on the terminal. */
static size_t rows_of(struct bytes text, size_t columns)
{
    size_t rows = 0, width = 0;
    for (size_t i = 0; i < text.size; i++) {
        width++;
        if (text.data[i] != '\n' && width <= columns) continue;
        rows++;
        width = text.data[i] == '\n' ? 0 : 1;
    }
    return rows;
}

static bool is_longer_than_screen(const struct coloured *text)
{
    struct buf visible = {0};
    colour_write(&visible, text, false);
    size_t columns = repl_columns() > 0 ? repl_columns() : 80;
    bool is_longer = rows_of(buf_bytes(&visible), columns) + 1 > repl_rows();
    buf_deinit(&visible);
    return is_longer;
}

/* Whether the program is a less that shows colours. Other pagers may print colour codes as text. So may
 * busybox's less, which is recognised by its lack of -V. */
static bool shows_colours(const char *program)
{
    /* NOLINTNEXTLINE(cert-env33-c): the user's own pager */
    return strcmp(program, "less") == 0 && system("less -V </dev/null >/dev/null 2>&1") == 0;
}

static void start_program(struct repl_pager *pager)
{
    pager->has_colours = colour_is_wanted(STDOUT_FILENO) && shows_colours(pager->program);
    /* Default to the same options for less as git does, so that a short text stays on the screen. */
    char *line =
        mem_printf("export LESS=\"${LESS-FRX}\"; %s", pager->has_colours ? "less -R" : pager->program);
    pager->input = popen(line, "we"); /* NOLINT(cert-env33-c): the user's own pager */
    free(line);
}

static void draw_progress(struct repl_pager *pager, struct bytes line)
{
    const struct shell_sink sink = shell_standard_streams().progress;
    if (sink.write != NULL && (line.size > 0 || pager->shows_progress)) sink.write(sink.context, line);
    pager->shows_progress = line.size > 0;
}

/* Writes the buffered text to the pager or the terminal. Write errors are ignored, because the user may quit
 * the pager before the end. */
static void show_held(struct repl_pager *pager, bool may_page)
{
    if (pager->held.text.size == 0) return;
    draw_progress(pager, BYTES_EMPTY);
    if (may_page && pager->input == NULL && is_longer_than_screen(&pager->held)) start_program(pager);

    if (pager->input != NULL)
        (void)repl_pager_write(pager->input, &pager->held, pager->has_colours);
    else
        (void)repl_pager_write(stdout, &pager->held, colour_is_wanted(STDOUT_FILENO));
    coloured_clear(&pager->held);
}

static void end_program(struct repl_pager *pager)
{
    if (pager->input != NULL) pclose(pager->input);
    pager->input = NULL;
}

/* ---- Buffering the output ---- */

static void *show_when_due(void *context)
{
    struct repl_pager *pager = context;
    pthread_mutex_lock(&pager->mutex);
    while (!pager->is_closing) {
        const struct timespec until = {pager->held_until / SECOND, pager->held_until % SECOND};
        if (pager->held.text.size == 0)
            pthread_cond_wait(&pager->changed, &pager->mutex);
        else if (clock_read(CLOCK_MONOTONIC) < pager->held_until)
            pthread_cond_timedwait(&pager->changed, &pager->mutex, &until);
        else
            show_held(pager, true);
    }
    pthread_mutex_unlock(&pager->mutex);
    return NULL;
}

static void pager_free(struct repl_pager *pager)
{
    pthread_mutex_destroy(&pager->mutex);
    pthread_cond_destroy(&pager->changed);
    coloured_deinit(&pager->held);
    free(pager);
}

struct repl_pager *repl_pager_open(void)
{
    const char *program = getenv("PAGER");
    if (program == NULL || program[0] == 0) program = program_exists("less") ? "less" : NULL;
    if (program == NULL) return NULL;

    struct repl_pager *pager = mem_zalloc(1, sizeof(*pager));
    pthread_condattr_t attributes;
    pager->program = program;
    pthread_mutex_init(&pager->mutex, NULL);
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&pager->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    if (thread_start(&pager->thread, "pager", show_when_due, pager) == 0) return pager;

    pager_free(pager);
    return NULL;
}

void repl_pager_close(struct repl_pager *pager)
{
    if (pager == NULL) return;
    pthread_mutex_lock(&pager->mutex);
    pager->is_closing = true;
    pthread_cond_signal(&pager->changed);
    pthread_mutex_unlock(&pager->mutex);
    pthread_join(pager->thread, NULL);

    show_held(pager, true);
    end_program(pager);
    pager_free(pager);
}

void repl_pager_add(struct repl_pager *pager, enum colour colour, struct bytes text)
{
    pthread_mutex_lock(&pager->mutex);
    if (pager->held.text.size == 0) {
        pager->held_until = clock_read(CLOCK_MONOTONIC) + HOLD_TIME;
        pthread_cond_signal(&pager->changed);
    }
    coloured_add(&pager->held, colour, text);
    if (pager->is_bypassed) show_held(pager, false);
    pthread_mutex_unlock(&pager->mutex);
}

static void release(struct repl_pager *pager, bool bypasses)
{
    if (pager == NULL) return;
    pthread_mutex_lock(&pager->mutex);
    show_held(pager, false);
    end_program(pager);
    pager->is_bypassed |= bypasses;
    pthread_mutex_unlock(&pager->mutex);
}

void repl_pager_release(struct repl_pager *pager)
{
    release(pager, false);
}

void repl_pager_bypass(struct repl_pager *pager)
{
    release(pager, true);
}

void repl_pager_show_progress(struct repl_pager *pager, struct bytes line)
{
    pthread_mutex_lock(&pager->mutex);
    if (pager->input == NULL) draw_progress(pager, line);
    pthread_mutex_unlock(&pager->mutex);
}
