#include "tui/lab/session/journal.h"

#include "base/cstring.h"
#include "tui/lab/words/words.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define BOOKMARK_START "# saved at page "

const char *const journal_logs[] = {
    [LAB_LOG_FULL] = "full", [LAB_LOG_PLAIN] = "plain", [LAB_LOG_PAPER] = "paper", NULL};

const char *const journal_behaviours[] = {[LAB_ETCD] = "etcd", [LAB_PAPER] = "paper", NULL};

void journal_set_behaviour(struct stage_options *options, enum lab_behaviour behaviour)
{
    options->behaviour = behaviour;
    options->pre_vote = options->check_quorum = behaviour == LAB_ETCD;
    if (behaviour == LAB_ETCD) return;

    options->log = LAB_LOG_PLAIN;
    options->snapshot_count = 0;
    options->has_old_commands = options->has_old_conditions = options->has_old_grading = false;
}

struct stage_options journal_defaults(void)
{
    return (struct stage_options){.seed = 1, .members = 3, .pre_vote = true, .check_quorum = true};
}

int journal_format(const struct stage_options *options)
{
    if (options->behaviour == LAB_PAPER)
        return options->snapshot_count != 0 ? JOURNAL_LOOSE_DELAYS : JOURNAL_TWO_WAY;
    if (options->has_old_commands) return JOURNAL_OLD_COMMANDS;
    if (options->has_old_conditions) return JOURNAL_OLD_CONDITIONS;
    return options->has_old_grading ? JOURNAL_OLD_GRADING : JOURNAL_ONLY_ETCD;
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

static bool sets_delay(const char *line)
{
    return lab_begins_with_name(line, "slow") || lab_begins_with_name(line, "latency");
}

void history_choose_delays(struct history *history)
{
    struct journal *journal = &history->journal;
    for (size_t i = 0; i < journal->count; i++)
        if (sets_delay(journal->actions[i].line)) return;
    journal->has_loose_delays =
        history->wants_loose_delays || journal_format(&journal->options) < JOURNAL_ONLY_ETCD;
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

/* Returns the oldest file format that supports this action. The result may be 0 for an action that needs no
 * recent format. */
static int format_of_action(const char *line)
{
    static const int of_rules[LAB_RULES + 1] = {
#define RULE(id, name, format) format,
#include "tui/lab/frame/rules.def"
#undef RULE
    };
    struct lab_words words;
    lab_words_split(line, &words);
    if (comma_list_has("snapshot,progress,empty-heartbeats", words.command)) return JOURNAL_LOOSE_DELAYS;
    if (comma_list_has("fast-backtracking,mistake", words.command)) return JOURNAL_FORMAT;
    if (comma_list_has("cut,heal,slow", words.command) && strchr(words.rest, '>') != NULL)
        return JOURNAL_ONE_WAY;
    return of_rules[lab_rule_of_action(line)];
}

/* Returns the oldest format that can hold the run up to `event`, so that as many earlier releases as possible
 * can open the file. A run with the semantics of an old format keeps that format's number, because the number
 * selects the semantics. */
static int format_up_to(const struct journal *journal, uint64_t event)
{
    int format = journal_format(&journal->options);
    bool has_delay = false;
    if (format < JOURNAL_ONLY_ETCD) return format;

    for (size_t i = 0; i < journal->count && journal->actions[i].event <= event; i++) {
        format = MAX(format, format_of_action(journal->actions[i].line));
        has_delay |= sets_delay(journal->actions[i].line);
    }
    if (!has_delay) return format;
    return journal->has_loose_delays ? MIN(format, JOURNAL_LOOSE_DELAYS) : JOURNAL_FORMAT;
}

void history_write(const struct history *history, uint64_t event, struct buf *out)
{
    const struct journal *journal = &history->journal;
    const struct stage_options *options = &journal->options;
    uint64_t at = 0;
    int format = format_up_to(journal, event);
    buf_printf(out, "members %zu\nseed %" PRIu64 "\nformat %d\n", options->members, options->seed, format);
    bool is_etcd = options->behaviour == LAB_ETCD;
    bool names_behaviour = format > JOURNAL_ONLY_ETCD;
    if (names_behaviour) buf_printf(out, "behaviour %s\n", journal_behaviours[options->behaviour]);
    if (options->snapshot_count != 0) buf_printf(out, "snapshots %" PRIu64 "\n", options->snapshot_count);
    if (options->one_by_one) buf_append_string(out, "one-by-one on\n");
    if (is_etcd && !options->pre_vote) buf_append_string(out, "extensions off\n");
    if (options->holds_timers) buf_append_string(out, "timers off\n");
    if (is_etcd && (names_behaviour || options->log != LAB_LOG_FULL))
        buf_printf(out, "log %s\n", journal_logs[options->log]);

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

bool history_has_first_format(const char *text)
{
    int size = 0;
    sscanf(text, "members %*[0-9] seed %*[0-9]%n", &size);
    return size > 0 && strstr(text, "\nto ") != NULL && find_first_run(text) == NULL;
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
        return line;
    }
    *bookmark = (struct bookmark){.page = 0};
    return NULL;
}
