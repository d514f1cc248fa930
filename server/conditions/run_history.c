#include "server/conditions/run_history.h"

#include "api/message.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FILE_SIZE = 2048 };

static void write_file(const struct run_history *runs)
{
    char text[FILE_SIZE];
    size_t used = (size_t)snprintf(text, sizeof(text), "1\n");
    for (const struct run *run = runs->rows; run < runs->rows + runs->count; run++)
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%lld %lld %d %.*s\n", run->started,
                                 run->oom_kills, (int)run->end, (int)strcspn(run->error, "\n"), run->error);
    memset(text + used, '\n', sizeof(text) - used);
    int file = open(runs->path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
    if (file < 0) return;
    (void)!write(file, text, sizeof(text));
    close(file);
}

static bool parse_run(const char *line, struct run *run)
{
    char *at = NULL;
    run->started = strtoll(line, &at, 10);
    run->oom_kills = strtoll(at, &at, 10);
    long end = strtol(at, &at, 10);
    if (run->started <= 0 || *at != ' ' || end < 0 || end > CETCDPB__RUN__END__OUT_OF_MEMORY) return false;
    run->end = (Cetcdpb__Run__End)end;
    snprintf(run->error, sizeof(run->error), "%s", at + 1);
    return true;
}

static void read_file(struct run_history *runs)
{
    char text[FILE_SIZE + 1] = "", *rest = text;
    int file = open(runs->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) return;
    (void)!read(file, text, FILE_SIZE);
    close(file);
    if (strcmp(strsep(&rest, "\n"), "1") != 0) return;
    while (rest != NULL && runs->count < RUNS_MAX && parse_run(strsep(&rest, "\n"), &runs->rows[runs->count]))
        runs->count++;
}

void run_history_begin(struct run_history *runs, const char *folder, int64_t started, long long oom_kills)
{
    *runs = (struct run_history){.rows = {{.started = started, .oom_kills = oom_kills}}, .count = 1};
    snprintf(runs->path, sizeof(runs->path), "%s/runs", folder);
    read_file(runs);
    struct run *last = &runs->rows[1];
    if (runs->count > 1 && last->end == CETCDPB__RUN__END__KILLED && oom_kills > last->oom_kills)
        last->end = CETCDPB__RUN__END__OUT_OF_MEMORY;
    write_file(runs);
}

/* Modifies a copy of `runs`, because another thread may be reading the original for a report. */
void run_history_end(const struct run_history *runs, const char *error)
{
    if (runs->path[0] == 0) return;
    struct run_history ended = *runs;
    ended.rows[0].end = error == NULL ? CETCDPB__RUN__END__STOPPED : CETCDPB__RUN__END__FAILED;
    snprintf(ended.rows[0].error, sizeof(ended.rows[0].error), "%s", error == NULL ? "" : error);
    write_file(&ended);
}

void run_history_report(const struct run_history *runs, Cetcdpb__Report *report, struct arena *arena)
{
    report->runs = arena_alloc(arena, RUNS_MAX * sizeof(Cetcdpb__Run *));
    for (size_t i = 1; i < runs->count; i++) {
        Cetcdpb__Run *run = (Cetcdpb__Run *)message_new(&cetcdpb__run__descriptor, arena);
        run->started = runs->rows[i].started;
        run->end = runs->rows[i].end;
        run->error = arena_strdup(arena, runs->rows[i].error);
        report->runs[report->n_runs++] = run;
    }
}
