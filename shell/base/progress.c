#include "shell/base/progress.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/text.h"
#include "base/thread.h"

#include <signal.h>
#include <time.h>

static void append_amount(struct buf *out, enum progress_unit unit, uint64_t amount)
{
    if (unit == PROGRESS_BYTES)
        text_humanize_bytes(out, amount);
    else
        buf_printf(out, "%llu", (unsigned long long)amount);
}

void progress_format(struct buf *out, const char *what, enum progress_unit unit, uint64_t done,
                     uint64_t total, int64_t nanoseconds)
{
    enum { BAR = 20 };
    const char *noun = unit == PROGRESS_KEYS ? " keys" : "";
    buf_append_string(out, what);
    if (done > 0 || total > 0) {
        buf_append_string(out, "  ");
        append_amount(out, unit, done);
    }
    if (total > 0) {
        uint64_t share = done >= total ? 100 : (uint64_t)((double)done * 100 / (double)total);
        buf_append_string(out, " of ");
        append_amount(out, unit, total);
        buf_printf(out, "%s  %3llu%%  [", noun, (unsigned long long)share);
        for (uint64_t i = 0; i < BAR; i++) buf_append_byte(out, i < share * BAR / 100 ? '#' : ' ');
        buf_append_byte(out, ']');
    } else if (done > 0) {
        buf_append_string(out, noun);
    }
    if (nanoseconds >= SECOND && done > 0) {
        buf_append_string(out, "  ");
        append_amount(out, unit, (uint64_t)((double)done * (double)SECOND / (double)nanoseconds));
        buf_append_string(out, "/s");
    }
    buf_printf(out, "  %lld s", (long long)(nanoseconds / SECOND));
}

static void show(const struct progress *progress, const char *line)
{
    const struct shell_sink *sink = &progress->shell->streams.progress;
    sink->write(sink->context, bytes_from_string(line));
}

/* Waits for at most `nanoseconds`. Returns whether the work has ended. */
static bool wait_for_end(struct progress *progress, int64_t nanoseconds)
{
    int64_t until = clock_read(CLOCK_REALTIME) + nanoseconds;
    return sem_timedwait(&progress->ended, &(struct timespec){until / SECOND, until % SECOND}) == 0;
}

static void *draw(void *context)
{
    struct progress *progress = context;
    if (wait_for_end(progress, 400 * MILLISECOND)) return NULL;
    do {
        struct buf line = {0};
        progress_format(&line, progress->what, progress->unit, progress->done, progress->total,
                        client_now() - progress->start);
        show(progress, buf_string(&line));
        buf_deinit(&line);
    } while (!wait_for_end(progress, 200 * MILLISECOND));
    show(progress, "");
    return NULL;
}

void progress_begin(struct progress *progress, struct shell *shell, const struct invocation *line,
                    const char *what, enum progress_unit unit)
{
    *progress = (struct progress){.what = what, .unit = unit, .start = client_now()};
    const struct flag_value *flag = flag_find(&line->flags, "progress");
    bool wanted = shell->streams.manner == SHELL_INTERACTIVE || (flag != NULL && flag->boolean);
    if (!wanted || shell->streams.progress.write == NULL) return;
    progress->shell = shell;
    sem_init(&progress->ended, 0, 0);

    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (thread_start(&progress->thread, "progress", draw, progress) != 0) progress->shell = NULL;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void progress_set(struct progress *progress, uint64_t done, uint64_t total)
{
    progress->done = done;
    progress->total = total;
}

void progress_end(struct progress *progress)
{
    if (progress->shell == NULL) return;
    sem_post(&progress->ended);
    pthread_join(progress->thread, NULL);
    sem_destroy(&progress->ended);
    progress->shell = NULL;
}
