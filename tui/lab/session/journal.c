#include "tui/lab/session/journal.h"

#include "base/cstring.h"
#include "tui/lab/session/run_format.h"

#include <ctype.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#define BOOKMARK_START "# saved at page "

const char *const journal_logs[] = {
    [LAB_LOG_FULL] = "full", [LAB_LOG_PLAIN] = "plain", [LAB_LOG_PAPER] = "paper", NULL};

const char *const journal_behaviours[] = {[LAB_ETCD] = "etcd", [LAB_PAPER] = "paper", NULL};

const char *const journal_quirks[] = {
    [LAB_QUIRK_SOFT_TIMEOUTS] = "soft-timeouts", [LAB_QUIRK_OUTSIDERS_FIRST] = "outsiders-first",
    [LAB_QUIRK_SHORT_SIGHT] = "short-sight",     [LAB_QUIRK_FIRST_FOLLOWER] = "first-follower",
    [LAB_QUIRK_LENIENT_RULES] = "lenient-rules", NULL};

struct lab_string journal_quirks_line(unsigned quirks)
{
    struct buf line = {0};
    buf_append_string(&line, "quirks");
    for (enum lab_quirk i = 0; i < LAB_QUIRKS; i++)
        if (lab_has(quirks, i)) buf_printf(&line, " %s", journal_quirks[i]);
    return lab_string_take(&line);
}

struct lab_string journal_set_jitter(const char *line, bool has_jitter)
{
    const char *time = line + strcspn(line, " ");
    time += strspn(time, " ");
    bool sets_delay = lab_begins_with_name(line, "slow") || lab_begins_with_name(line, "latency");
    if (!sets_delay || *time == 0 || isalpha((unsigned char)*time)) return lab_printf("%s", line);
    return lab_printf("%.*s%s%s", (int)(time - line), line, has_jitter ? "~" : "", time + (*time == '~'));
}

void journal_set_behaviour(struct stage_options *options, enum lab_behaviour behaviour)
{
    options->behaviour = behaviour;
    options->pre_vote = options->check_quorum = behaviour == LAB_ETCD;
    if (behaviour == LAB_ETCD) return;

    options->log = LAB_LOG_PLAIN;
    options->snapshot_count = 0;
    options->quirks = 0;
}

struct stage_options journal_defaults(void)
{
    return (struct stage_options){.seed = 1, .members = 3, .pre_vote = true, .check_quorum = true};
}

static void copy(struct journal *to, const struct journal *from)
{
    memcpy(to, from, offsetof(struct journal, actions) + from->count * sizeof(from->actions[0]));
}

static bool have_same_options(const struct journal *one, const struct journal *other)
{
    const struct stage_options *a = &one->options, *b = &other->options;
    return a->seed == b->seed && a->members == b->members && a->snapshot_count == b->snapshot_count &&
           a->one_by_one == b->one_by_one && a->holds_timers == b->holds_timers && a->log == b->log &&
           a->pre_vote == b->pre_vote && a->behaviour == b->behaviour;
}

static size_t count_same_actions(const struct journal *one, const struct journal *other)
{
    size_t same = 0;
    while (same < one->count && same < other->count &&
           one->actions[same].event == other->actions[same].event &&
           strcmp(one->actions[same].line, other->actions[same].line) == 0)
        same++;
    return same;
}

uint64_t journal_fork_point(const struct journal *one, const struct journal *other)
{
    if (!have_same_options(one, other)) return 0;
    size_t same = count_same_actions(one, other);
    uint64_t here = same < one->count ? one->actions[same].event : UINT64_MAX;
    uint64_t there = same < other->count ? other->actions[same].event : UINT64_MAX;
    return here < there ? here : there;
}

bool journal_begins_with(const struct journal *journal, const struct journal *start)
{
    return have_same_options(journal, start) && count_same_actions(journal, start) == start->count;
}

void history_init(struct history *history)
{
    struct stage_options options = journal_defaults();
    history_begin(history, &options);
}

void history_deinit(struct history *history)
{
    free(history->search.states);
}

void history_begin(struct history *history, const struct stage_options *options)
{
    history->journal.options = *options;
    history->journal.count = 0;
    history->journal.end = 0;
    history->branch = 0;
    history->branch_count = 1;
    history->starts++;
    history->outcomes.timeline++;
}

void history_branch(struct history *history)
{
    copy(&history->branches[history->branch], &history->journal);
    if (history->branch_count == JOURNAL_BRANCHES_MAX) {
        history->branch_count--;
        for (size_t i = 1 + (history->branch == 1); i < history->branch_count; i++)
            copy(&history->branches[i], &history->branches[i + 1]);
    }
    history->branch = history->branch_count++;
}

void history_switch(struct history *history, size_t branch)
{
    copy(&history->branches[history->branch], &history->journal);
    copy(&history->journal, &history->branches[branch]);
    history->branch = branch;
    history->outcomes.timeline++;
}

void history_write(const struct history *history, uint64_t event, struct buf *out)
{
    const struct journal *journal = &history->journal;
    const struct stage_options *options = &journal->options;
    uint64_t at = 0;
    bool is_etcd = options->behaviour == LAB_ETCD;
    buf_printf(out, "members %zu\nseed %" PRIu64 "\nformat %d\n", options->members, options->seed,
               RUN_FORMAT);
    buf_printf(out, "behaviour %s\n", journal_behaviours[options->behaviour]);
    if (options->quirks != 0) buf_printf(out, "%s\n", journal_quirks_line(options->quirks).text);
    if (options->snapshot_count != 0) buf_printf(out, "snapshots %" PRIu64 "\n", options->snapshot_count);
    if (options->one_by_one) buf_append_string(out, "one-by-one on\n");
    if (is_etcd && !options->pre_vote) buf_append_string(out, "extensions off\n");
    if (options->holds_timers) buf_append_string(out, "timers off\n");
    if (is_etcd) buf_printf(out, "log %s\n", journal_logs[options->log]);

    if (history->task[0] != 0) buf_printf(out, "task %s\n", history->task);
    for (size_t page = 0; page < JOURNAL_PAGES_MAX; page++)
        if (history->predictions[page] != 0)
            buf_printf(out, "predicted %zu %u\n", page + 1, history->predictions[page]);

    for (size_t i = 0; i < journal->count && journal->actions[i].event <= event; i++) {
        const struct journal_action *action = &journal->actions[i];
        if (action->event != at) buf_printf(out, "to %" PRIu64 "\n", action->event);
        buf_printf(out, "%s\n", action->line);
        at = action->event;
    }
    if (event != at) buf_printf(out, "to %" PRIu64 "\n", event);
}

bool history_continues(const struct history *history, uint64_t event, const char *text)
{
    static const char to[] = "\nto ";
    uint64_t end = 0;
    for (const char *at = strstr(text, to); at != NULL; at = strstr(at + 1, to))
        end = strtoull(at + strlen(to), NULL, 10);
    struct buf own = {0};
    history_write(history, end, &own);
    const char *mark = strstr(text, BOOKMARK_START);
    bool ends_with_mark = mark != NULL && strcspn(mark, "\n") + 1 >= strlen(mark);
    struct bytes run = bytes_of(text, ends_with_mark ? (size_t)(mark - text) : strlen(text));
    bool continues = end <= event && bytes_starts_with(buf_bytes(&own), run);
    buf_deinit(&own);
    return continues;
}

static const char *find_first_run(const char *text)
{
    for (const char *at = strstr(text, "members "); at != NULL; at = strstr(at + 1, "members ")) {
        char head[128];
        int size = 0;
        snprintf(head, sizeof(head), "%.*s", (int)sizeof(head) - 1, at);
        sscanf(head, "members %*[0-9] seed %*[0-9] format%n", &size);
        const char *line = at;
        while (line > text && line[-1] == ' ') line--;
        if (size > 0 && (line == text || line[-1] == '\n')) return line;
    }
    return NULL;
}

const char *history_find_second_run(const char *text)
{
    const char *first = find_first_run(text);
    return first == NULL ? NULL : find_first_run(first + strcspn(first, "\n"));
}

const char *history_find_last_run(const char *text)
{
    for (const char *next; (next = history_find_second_run(text)) != NULL;) text = next;
    return find_first_run(text);
}

void bookmark_write(const struct bookmark *bookmark, struct buf *out)
{
    buf_printf(out, BOOKMARK_START "%u.%u of %08x %s\n", bookmark->page, bookmark->part, bookmark->checksum,
               bookmark->lesson);
}

const char *bookmark_read(const char *text, struct bookmark *bookmark)
{
    const char *start = history_find_last_run(text),
               *line = strstr(start != NULL ? start : text, BOOKMARK_START);
    int size = 0;
    if (line != NULL && sscanf(line, BOOKMARK_START "%3u.%1u of %8x %n", &bookmark->page, &bookmark->part,
                               &bookmark->checksum, &size) == 3) {
        snprintf(bookmark->lesson, sizeof(bookmark->lesson), "%.*s", (int)strcspn(line + size, "\n"),
                 line + size);
        bookmark->fits_installed = run_format_is_former_lesson(bookmark->checksum);
        return line;
    }
    *bookmark = (struct bookmark){.page = 0};
    return NULL;
}
