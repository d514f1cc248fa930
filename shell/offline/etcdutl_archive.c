#include "shell/offline/etcdutl_archive.h"

#include "archive/verify.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/text.h"
#include "shell/base/at.h"
#include "shell/base/progress.h"
#include "shell/offline/etcdutl.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

static bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

/* A data directory is none. Taken for a snapshot, it gets the advice that fits it. */
bool etcdutl_names_archive(const struct invocation *line)
{
    if (flag_changed(&line->flags, "from")) return true;
    if (line->words.count == 0) return false;
    const char *path = word_string(&line->words, 0);
    char *member = mem_printf("%s/member", path);
    bool is_archive = is_directory(path) && !is_directory(member);
    free(member);
    return is_archive;
}

/* --from is cut at commas, but the name of a directory may have some. Moves *next behind the pieces that it takes. */
static const char *take_directory(const struct flag_value *from, size_t *next, struct arena *arena)
{
    const char *first = from->list[(*next)++], *joined = first;
    for (size_t i = *next; i < from->list_size; i++) {
        joined = arena_printf(arena, "%s,%s", joined, from->list[i]);
        if (!is_directory(joined)) continue;
        *next = i + 1;
        return joined;
    }
    return first;
}

static struct archive_place place_of(struct shell *shell, const struct invocation *line)
{
    const struct flag_value *from = flag_find(&line->flags, "from");
    const char **directories =
        arena_alloc(shell->arena, (from->list_size + line->words.count + 1) * sizeof(char *));
    size_t count = 0;
    for (size_t i = 0; i < from->list_size;) directories[count++] = take_directory(from, &i, shell->arena);
    for (size_t i = 0; i < line->words.count; i++) directories[count++] = word_string(&line->words, i);
    return (struct archive_place){fs_real(), directories, count};
}

/* ---- progress ---- */

/* One line for each step in turn. */
struct steps {
    struct shell *shell;
    const struct invocation *line;
    struct progress progress;
    enum archive_step step;
    bool has_begun;
};

/* No script can expect etcd's output from these commands, so they show their progress unless told not to. */
static struct steps steps_of(struct shell *shell, const struct invocation *line)
{
    struct flag_value *flag = flag_find(&line->flags, "progress");
    if (!flag->changed) flag->boolean = true;
    return (struct steps){.shell = shell, .line = line};
}

static void end_steps(struct steps *steps)
{
    if (steps->has_begun) progress_end(&steps->progress);
    steps->has_begun = false;
}

static bool show_step(void *context, enum archive_step step, uint64_t done, uint64_t total)
{
    static const char *const names[] = {
        [ARCHIVE_COPYING] = "copying the base",
        [ARCHIVE_REPLAYING] = "replaying changes",
        [ARCHIVE_COMPACTING] = "checking and compacting",
        [ARCHIVE_VERIFYING] = "verifying",
    };
    struct steps *steps = context;
    if (!steps->has_begun || steps->step != step) {
        end_steps(steps);
        progress_begin(&steps->progress, steps->shell, steps->line, names[step], PROGRESS_BYTES);
    }
    steps->has_begun = true;
    steps->step = step;
    progress_set(&steps->progress, done, total);
    return !steps->shell->interrupted;
}

/* ---- restore ---- */

struct restoring {
    struct archive_restore restore;
    struct archive_restored restored;
    struct steps steps;
};

static struct error *make_database(void *context, const char *path)
{
    struct restoring *restoring = context;
    restoring->restore.output = path;
    struct error *error =
        archive_restore(&restoring->restore, restoring->steps.shell->arena, &restoring->restored);
    end_steps(&restoring->steps);
    return error;
}

/* "10m" and "the last state" mean something else a moment later. */
static void tell_other_members(struct shell *shell, const struct restoring *restoring)
{
    const struct archive_target *target = &restoring->restore.target;
    int64_t time = target->time != 0 ? target->time : restoring->restored.time + MILLISECOND - 1;
    shell_print(shell,
                "All members must get the same state: restore the others from the same files, with %s\n",
                target->revision != 0 || (target->time == 0 && restoring->restored.entries == 0)
                    ? arena_printf(shell->arena, "--rev %" PRId64, restoring->restored.revision)
                    : arena_printf(shell->arena, "--at %s", moment_text(time).text));
}

int etcdutl_restore_archive(struct shell *shell, const struct invocation *line,
                            struct restore_options *options)
{
    struct restoring restoring = {.restore.place = place_of(shell, line), .steps = steps_of(shell, line)};
    struct archive_target *target = &restoring.restore.target;
    const struct archive_restored *restored = &restoring.restored;
    int status = at_read(shell, line, "at", "rev", &target->time, &target->revision);
    if (status != SHELL_OK) return status;
    if (target->revision < 0) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--rev cannot be negative");
    if (restoring.restore.place.count == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--from needs a directory");
    restoring.restore.progress = (struct archive_progress){show_step, &restoring.steps};
    options->snapshot = restoring.restore.place.directories[0];
    options->make_database = make_database;
    options->context = &restoring;
    struct error *error = member_restore(options);
    options->context = NULL;
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    shell_print(shell, "Restored revision %" PRId64 ", the state at %s, from %s and %" PRIu64 " change%s\n",
                restored->revision, moment_text(restored->time).text,
                restored->base != NULL ? restored->base : "the cluster's beginning", restored->entries,
                restored->entries == 1 ? "" : "s");
    for (size_t i = 0; i < restored->note_count; i++)
        shell_print_error(shell, "Note: %s\n", restored->notes[i]);
    if (strchr(options->initial_cluster, ',') != NULL) tell_other_members(shell, &restoring);
    return SHELL_OK;
}

/* ---- verify ---- */

static void report_simple(struct print_target *target, const void *response, const void *detail)
{
    const struct archive_report *report = response;
    (void)detail;
    for (size_t i = 0; i < report->span_count; i++) {
        const struct archive_span *span = &report->spans[i];
        if (i == 0 || span->cluster != span[-1].cluster)
            buf_printf(target->out, "cluster %" PRIx64 "\n", span->cluster);
        if (span->gap_after_time != 0)
            buf_printf(target->out, "  GAP after revision %" PRId64 ", from %s to %s\n",
                       span->gap_after_revision, moment_text(span->gap_after_time).text,
                       moment_text(span->first_time).text);
        buf_printf(target->out,
                   "  revisions %" PRId64 " to %" PRId64 " can be restored, from %s to %s\n    in %s\n",
                   span->first_revision, span->last_revision, moment_text(span->first_time).text,
                   moment_text(span->last_time).text, span->folder);
    }
    for (size_t i = 0; i < report->problem_count; i++)
        buf_printf(target->out, "DAMAGED: %s\n", report->problems[i]);
    buf_printf(target->out,
               "%s (full backups: %zu, bases: %zu, files of changes: %zu, changes: %" PRIu64 ")\n",
               report->problem_count == 0 ? "All files are intact" : "Not all files are intact",
               report->backups, report->bases, report->change_files, report->entries);
}

static void span_json(struct buf *out, const struct archive_span *span)
{
    buf_printf(out,
               "{\"cluster\":\"%" PRIx64 "\",\"firstRevision\":%" PRId64 ",\"lastRevision\":%" PRId64
               ",\"firstTime\":\"%s\",\"lastTime\":\"%s\",",
               span->cluster, span->first_revision, span->last_revision, moment_text(span->first_time).text,
               moment_text(span->last_time).text);
    if (span->gap_after_time != 0)
        buf_printf(out, "\"gapAfterRevision\":%" PRId64 ",\"gapAfterTime\":\"%s\",", span->gap_after_revision,
                   moment_text(span->gap_after_time).text);
    buf_append_string(out, "\"folder\":");
    text_json_quote(out, bytes_from_string(span->folder), true);
    buf_append_byte(out, '}');
}

static void report_json(struct print_target *target, const void *response, const void *detail)
{
    const struct archive_report *report = response;
    (void)detail;
    buf_append_string(target->out, "{\"spans\":[");
    for (size_t i = 0; i < report->span_count; i++) {
        if (i > 0) buf_append_byte(target->out, ',');
        span_json(target->out, &report->spans[i]);
    }
    buf_append_string(target->out, "],\"problems\":[");
    for (size_t i = 0; i < report->problem_count; i++) {
        if (i > 0) buf_append_byte(target->out, ',');
        text_json_quote(target->out, bytes_from_string(report->problems[i]), true);
    }
    buf_printf(target->out, "],\"backups\":%zu,\"bases\":%zu,\"changeFiles\":%zu,\"changes\":%" PRIu64 "}\n",
               report->backups, report->bases, report->change_files, report->entries);
}

static const struct presentation present_report = {
    .by_format = {[OUTPUT_SIMPLE] = report_simple, [OUTPUT_JSON] = report_json}};

int etcdutl_verify_archive(struct shell *shell, const struct invocation *line)
{
    const struct archive_place place = place_of(shell, line);
    struct steps steps = steps_of(shell, line);
    struct archive_report report;
    int status = etcdutl_take_format(shell, line);
    if (status != SHELL_OK) return status;
    struct error *error =
        archive_verify(&place, &(const struct archive_progress){show_step, &steps}, shell->arena, &report);
    end_steps(&steps);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    status = shell_show(shell, &present_report, &report, NULL);
    return status == SHELL_OK && report.problem_count > 0 ? SHELL_FAILED : status;
}
