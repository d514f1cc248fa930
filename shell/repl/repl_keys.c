/* The interactive shell's \ls, which lists keys, and \history, which shows a key's earlier values. */
#include "shell/repl/repl_internal.h"

#include "accounting/summary.h"
#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/moment.h"
#include "base/text.h"
#include "client/access_query.h"
#include "client/times.h"
#include "net/loop.h"
#include "shell/base/broadcast.h"
#include "shell/base/value_options.h"
#include "shell/present/difference.h"
#include "shell/present/present_lease.h"
#include "shell/present/present_value.h"

#include <string.h>

/* ---- \ls: lists keys one path segment deep, like Tab completion ---- */

#define LONG_COLUMNS "%9s  %10s  %-32s  "

/* Returns the lease's id, with its time if that can be read. */
static const char *lease_cell(struct repl *repl, int64_t id, struct arena *arena)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const Etcdserverpb__LeaseTimeToLiveResponse *lease = NULL;
    if (id == 0) return "-";
    request.id = id;
    if (repl->shell->session_source == NULL)
        client_error_free(
            repl_call(repl, CLIENT_LEASE_TIME_TO_LIVE, &request.base, REPL_TAB_TIMEOUT, arena, &lease));
    return arena_printf(arena, "%016llx %s", (unsigned long long)id,
                        lease != NULL ? present_lease_left(lease->ttl, arena) : "");
}

/* Writes the columns of ls -l before a name. They are empty for a folder that is not a key itself. */
static struct client_error *write_details(struct repl *repl, struct bytes name, struct buf *line)
{
    struct arena *arena = arena_new();
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *found = NULL;
    struct client_error *error = NULL;
    request.key = message_binary(name);
    request.serializable = true;
    if (access_to_prefix(repl_access(repl), name) == ACCESS_TO_ALL ||
        !bytes_ends_with(name, BYTES_LITERAL("/")))
        error = repl_call(repl, CLIENT_RANGE, &request.base, 0, arena, &found);

    if (found == NULL || found->n_kvs == 0) {
        buf_printf(line, LONG_COLUMNS, "-", "-", "-");
    } else {
        const Mvccpb__KeyValue *kv = found->kvs[0];
        struct buf size = {0};
        text_humanize_bytes(&size, kv->value.len);
        buf_printf(line, LONG_COLUMNS, arena_take_text(arena, &size),
                   arena_printf(arena, "%lld", (long long)kv->mod_revision),
                   lease_cell(repl, kv->lease, arena));
    }
    arena_free(arena);
    return error;
}

static struct client_error *print_name_line(struct repl *repl, struct bytes name, bool is_long, bool is_first)
{
    struct buf line = {0};
    if (is_long && is_first) buf_printf(&line, LONG_COLUMNS "KEY\n", "SIZE", "REVISION", "LEASE");
    struct client_error *error = is_long ? write_details(repl, name, &line) : NULL;
    (repl->shell->streams.style.on_terminal ? escape_line : buf_append_bytes)(&line, name);
    buf_append_byte(&line, '\n');
    if (error == NULL) repl_write_out(repl, buf_bytes(&line));
    buf_deinit(&line);
    return error;
}

/* Prints the path segments below the prefix, one page at a time, and adds their number to *count. */
static int list_below(struct repl *repl, struct bytes prefix, bool is_long, size_t *count)
{
    struct arena *arena = arena_new();
    struct buf from = {0};
    struct completions completions = {.is_cut = true};
    struct client_error *error = NULL;
    buf_append_bytes(&from, prefix);
    while (completions.is_cut && error == NULL && repl->output.failure == 0 && !repl_was_interrupted(repl)) {
        arena_reset(arena);
        completions_init(&completions, arena, prefix);
        completions.from = arena_copy(arena, buf_bytes(&from));
        error = repl_add_keys(repl, &completions, 0);
        struct client_error *unread = NULL;
        for (size_t i = 0; i < completions.count && unread == NULL && !repl_was_interrupted(repl); i++)
            unread = print_name_line(repl, completions.words[i], is_long, *count + i == 0);
        if (error == NULL)
            error = unread;
        else
            client_error_free(unread);
        *count += completions.count;
        buf_clear(&from);
        buf_append_bytes(&from, completions.from);
    }

    int status = error != NULL                ? repl_fail_call(repl, error)
                 : repl_was_interrupted(repl) ? repl_fail(repl, "context canceled")
                                              : SHELL_OK;
    buf_deinit(&from);
    arena_free(arena);
    return status;
}

const char *repl_list_arguments(const struct words *words, struct bytes *prefix, bool *is_long)
{
    const struct bytes joined = BYTES_LITERAL("--prefix=");
    *prefix = BYTES_LITERAL("");
    *is_long = false;
    for (size_t i = 1; i < words->count; i++) {
        struct bytes word = words->items[i];
        bool is_joined = bytes_starts_with(word, joined);
        bool is_long_flag = bytes_equal(word, BYTES_LITERAL("-l"));
        *is_long |= is_long_flag;
        if (is_long_flag || bytes_equal(word, BYTES_LITERAL("--prefix"))) continue;
        if (prefix->size > 0 || (!is_joined && word.data[0] == '-'))
            return "ls takes one prefix and no options but -l; get --prefix --keys-only lists all keys below "
                   "it";
        *prefix = is_joined ? bytes_skip(word, joined.size) : word;
    }
    return NULL;
}

int repl_list(struct repl *repl, const struct words *words)
{
    struct bytes typed;
    bool is_long;
    const char *mistake = repl_list_arguments(words, &typed, &is_long);
    if (mistake != NULL) return repl_fail(repl, "%s", mistake);

    const struct access *access = access_query_wait(repl->shell->session, 0);
    enum access_share share = access_to_prefix(access, typed);
    if (share == ACCESS_TO_NONE)
        return repl_fail(repl, "permission denied: %s", access_text(access, repl->arena));

    struct buf folder = {0};
    size_t count = 0;
    int status = SHELL_OK;
    /* As in a file system, `ls /app` means /app/ if there is anything in it. */
    buf_append_bytes(&folder, typed);
    buf_append_byte(&folder, '/');
    if (typed.size > 0 && typed.data[typed.size - 1] != '/')
        status = list_below(repl, buf_bytes(&folder), is_long, &count);
    if (count > 0) share = access_to_prefix(access, buf_bytes(&folder));
    if (status == SHELL_OK && count == 0) status = list_below(repl, typed, is_long, &count);

    if (status == SHELL_OK && share == ACCESS_TO_SOME)
        repl_say(repl, "(%s%s)\n", count == 0 ? "no readable keys: " : "", access_text(access, repl->arena));
    else if (status == SHELL_OK && count == 0)
        repl_say(repl, "(no keys%s)\n",
                 bytes_find_byte(typed, '*') != NULL ? "; wildcards are not supported: leave out the *" : "");
    buf_deinit(&folder);
    return status;
}

/* ---- \history: replays the key's events with a watch from the oldest revision ---- */

enum { HISTORY_BYTES_MAX = 256 * 1024 * 1024 };

struct history {
    struct arena *arena;
    Mvccpb__Event **events; /* oldest first */
    size_t count;
    int64_t compacted; /* revisions up to this one were compacted; 0: none */
};

static void add_event(struct history *history, const Mvccpb__Event *event)
{
    Mvccpb__Event *copy = (Mvccpb__Event *)message_copy(&event->base, history->arena);
    ARRAY_ADD_IN(history->arena, history->events, history->count, copy);
}

/* Watches the key from revision `from`, and collects its events. Stops at `last_change`, or when a progress
 * notification shows that the watch has reached `now`, the newest revision at its start. The headers of
 * events cannot show that: in etcd they contain the store's revision, not the watch's progress. */
static struct client_error *collect_from(struct repl *repl, struct bytes key, int64_t from, int64_t now,
                                         int64_t last_change, struct history *history)
{
    const int64_t poll_interval = 50 * MILLISECOND;
    struct blocking_inbox *inbox = blocking_inbox_new(repl->shell->session);
    const struct client_watch_options options = {.key = key,
                                                 .start_revision = from,
                                                 .reports_catch_up = true};
    blocking_watch(inbox, &options, NULL);

    struct client_error *error = NULL;
    int64_t reached = 0;
    bool ended = false;
    while (!ended && reached < now && arena_footprint(history->arena) < HISTORY_BYTES_MAX) {
        struct blocking_event event;
        enum blocking_wait wait = blocking_next(inbox, client_now() + poll_interval, &event);
        if (wait == BLOCKING_INTERRUPTED || repl_was_interrupted(repl)) ended = true;
        if (wait != BLOCKING_EVENT) continue;
        if (event.kind == CLIENT_EVENT_END) {
            ended = true;
            error = event.error;
            event.error = NULL;
        } else {
            const Etcdserverpb__WatchResponse *response = (const Etcdserverpb__WatchResponse *)event.response;
            if (response->compact_revision != 0) history->compacted = response->compact_revision;
            for (size_t i = 0; i < response->n_events; i++) add_event(history, response->events[i]);
            bool reports = response->n_events == 0 && !response->canceled && !response->created;
            if (reports) reached = now;
            if (response->n_events > 0 && last_change > 0 &&
                response->events[response->n_events - 1]->kv->mod_revision >= last_change)
                reached = now;
        }
        blocking_event_deinit(&event);
    }

    blocking_inbox_free(inbox);
    return error;
}

static struct client_error *collect(struct repl *repl, struct bytes key, struct history *history)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response = NULL;
    request.key = message_binary(key);
    struct client_error *error = repl_call(repl, CLIENT_RANGE, &request.base, 0, history->arena, &response);
    if (error != NULL) return error;

    int64_t now = response->header != NULL ? response->header->revision : 1;
    int64_t last_change = response->n_kvs > 0 ? response->kvs[0]->mod_revision : 0;
    error = collect_from(repl, key, 1, now, last_change, history);
    if (!client_error_is(error, API_ERROR_COMPACTED) || history->compacted == 0) return error;
    client_error_free(error);
    error = collect_from(repl, key, history->compacted, now, last_change, history);

    /* Read the key at the compaction revision, too: that value still exists, though its event may be gone. */
    request.revision = history->compacted;
    struct client_error *ignored = repl_call(repl, CLIENT_RANGE, &request.base, 0, history->arena, &response);
    bool has_oldest =
        ignored == NULL && response->n_kvs > 0 &&
        (history->count == 0 || history->events[0]->kv->mod_revision != response->kvs[0]->mod_revision);
    client_error_free(ignored);
    if (!has_oldest) return error;

    Mvccpb__Event oldest = MVCCPB__EVENT__INIT;
    oldest.kv = response->kvs[0];
    add_event(history, &oldest);
    Mvccpb__Event *last = history->events[history->count - 1];
    memmove(history->events + 1, history->events, (history->count - 1) * sizeof(last));
    history->events[0] = last;
    return error;
}

static bool fits_a_line(const Mvccpb__KeyValue *kv, const struct value_options *options)
{
    enum { WIDTH = 40 };
    if (kv->value.len > WIDTH) return false;
    struct value *value = value_decode(message_bytes(kv->key), message_bytes(kv->value), 0, options);
    bool fits = value_is_as_stored(value) && value_form(value) != VALUE_BINARY &&
                bytes_find_byte(bytes_of(kv->value.data, kv->value.len), '\n') == NULL;
    value_free(value);
    return fits;
}

/* Formats a version of a key as its change from `old`, or as its value if `old` is NULL. */
static void format_version(struct repl *repl, struct buf *line, const Mvccpb__KeyValue *kv,
                           const Mvccpb__KeyValue *old)
{
    enum { WIDTH = 60 };
    const struct value_options options = value_options_of_session(repl->shell);
    const char *arrow = repl->utf8 ? "→" : "->";
    struct bytes value = message_bytes(kv->value);
    if (old == NULL) {
        if (!present_value_summary(line, kv, NULL, &options, arrow))
            repl_format_value(repl, line, value, WIDTH);
    } else if (fits_a_line(kv, &options) && fits_a_line(old, &options)) {
        repl_format_value(repl, line, message_bytes(old->value), WIDTH);
        buf_printf(line, " %s ", arrow);
        repl_format_value(repl, line, value, WIDTH);
    } else {
        buf_append_byte(line, '\n');
        difference_values(line, message_bytes(kv->key), message_bytes(old->value), value, &options, arrow);
        return;
    }
    buf_append_byte(line, '\n');
}

/* Asks who made each change. Only cetcd members know that, and they tell only root; failures are ignored. */
static struct broadcast ask_for_authors(struct repl *repl, const struct history *history)
{
    enum { REVISIONS_ASKED_MAX = 1000 };
    Cetcdpb__AuthorsRequest request = CETCDPB__AUTHORS_REQUEST__INIT;
    if (history->count == 0) return (struct broadcast){0};
    request.revisions = arena_alloc(history->arena, REVISIONS_ASKED_MAX * sizeof(*request.revisions));
    for (size_t i = history->count; i-- > 0 && request.n_revisions < REVISIONS_ASKED_MAX;)
        request.revisions[request.n_revisions++] = history->events[i]->kv->mod_revision;
    const struct broadcast_options options = {.rpc = CLIENT_AUTHORS,
                                              .request = &request.base,
                                              .timeout = SECOND};
    return broadcast_call(repl->shell->session, &options, history->arena);
}

/* Prints an event's text, with its author at the end of the first line. */
static void print_with_author(struct repl *repl, const char *text, const struct broadcast *authors,
                              int64_t revision)
{
    struct buf author = {0}, visible = {0};
    size_t first = strcspn(text, "\n");
    if (summary_write_author(&author, (void *)authors->responses, authors->count, revision)) {
        buf_append_string(&visible, text[first - 1] == ' ' ? "by " : "   by ");
        escape_text(&visible, buf_bytes(&author));
    }
    repl_print(repl, "%.*s%s%s", (int)first, text, buf_string(&visible), text + first);
    buf_deinit(&author);
    buf_deinit(&visible);
}

static void show_event(struct repl *repl, const Mvccpb__Event *event, const Mvccpb__Event *before,
                       struct time_period made, const struct broadcast *authors)
{
    struct buf line = {0};
    const Mvccpb__KeyValue *kv = event->kv;
    bool follows = before != NULL && before->type == MVCCPB__EVENT__EVENT_TYPE__PUT;
    const struct moment_text time = times_period_text(made, clock_wall());
    if (time.text[0] != 0) buf_printf(&line, "%s  ", time.text);
    buf_append_string(&line, "rev ");
    repl_format_number(&line, kv->mod_revision);
    if (event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
        buf_append_string(&line, "  deleted\n");
    } else {
        buf_printf(&line, "  version %lld   ", (long long)kv->version);
        format_version(repl, &line, kv, follows ? before->kv : NULL);
    }
    print_with_author(repl, buf_string(&line), authors, kv->mod_revision);
    buf_deinit(&line);
}

/* Returns when each event was made. */
static const struct time_period *ask_for_times(struct repl *repl, const struct history *history)
{
    int64_t *revisions = arena_alloc(history->arena, (history->count + 1) * sizeof(*revisions));
    struct time_period *times = arena_alloc(history->arena, (history->count + 1) * sizeof(*times));
    for (size_t i = 0; i < history->count; i++) revisions[i] = history->events[i]->kv->mod_revision;
    int64_t timeout = repl->shell->session_source != NULL ? HOUR : SECOND;
    times_of_revisions(repl->shell->session, revisions, history->count, timeout, times);
    times_narrow(repl->shell->session, revisions, history->count, timeout, times);
    return times;
}

int repl_show_history(struct repl *repl, const struct words *words)
{
    struct history history = {.arena = arena_new()};
    struct client_error *error = collect(repl, words->items[1], &history);
    const struct broadcast authors = ask_for_authors(repl, &history);
    const struct time_period *times = ask_for_times(repl, &history);
    for (size_t i = history.count; i-- > 0;)
        show_event(repl, history.events[i], i > 0 ? history.events[i - 1] : NULL, times[i], &authors);
    if (error != NULL)
        repl_fail_call(repl, error);
    else if (history.count == 0)
        repl_print(repl, "(no such key at any retained revision)\n");
    if (history.compacted > 0) {
        struct buf text = {0};
        repl_format_number(&text, history.compacted);
        repl_print(repl, "(history before rev %s has been compacted)\n",
                   arena_take_text(history.arena, &text));
    }
    arena_free(history.arena);
    return error == NULL ? SHELL_OK : SHELL_FAILED;
}
