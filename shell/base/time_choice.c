#include "shell/base/time_choice.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/moment.h"
#include "base/number.h"
#include "client/endpoint.h"
#include "client/key_pager.h"
#include "shell/base/command_text.h"

#include <assert.h>
#include <inttypes.h>

#include "rpc.pb-c.h"

enum { PAGE_KEYS = 10000 };

/* The longest time spent on counting the differing keys for the error message. A shorter call timeout takes
 * precedence. */
#define COUNTING_TIMEOUT (30 * SECOND)

/* ---- counting the keys that differ ---- */

/* Reads the names of the keys at one revision, in order. */
struct key_cursor {
    struct blocking_client *client;
    struct client_call_options options;
    struct key_pager pager;
    struct arena *arena;
    const Etcdserverpb__RangeResponse *page; /* NULL: a call has failed */
    size_t next;
};

static void read_page(struct key_cursor *cursor)
{
    arena_reset(cursor->arena);
    client_error_free(blocking_call(cursor->client, CLIENT_RANGE, &cursor->pager.request.base,
                                    &cursor->options, cursor->arena, &cursor->page));
    if (cursor->page != NULL) key_pager_advance(&cursor->pager, cursor->page);
    cursor->next = 0;
}

static struct key_cursor open_cursor(struct blocking_client *client, struct time_keys keys, int64_t revision,
                                     int64_t deadline)
{
    struct key_cursor cursor = {client,
                                {.deadline = deadline},
                                key_pager_start(keys.key, keys.key.size > 0 ? keys.range_end : KEY_OPEN_END,
                                                revision, PAGE_KEYS),
                                .arena = arena_new()};
    cursor.pager.request.keys_only = cursor.pager.request.serializable = true;
    read_page(&cursor);
    return cursor;
}

static void close_cursor(struct key_cursor *cursor)
{
    key_pager_deinit(&cursor->pager);
    arena_free(cursor->arena);
}

/* Returns the key at the cursor, or NULL at the end. */
static const Mvccpb__KeyValue *peek(struct key_cursor *cursor)
{
    if (cursor->page != NULL && cursor->next == cursor->page->n_kvs && cursor->pager.has_more)
        read_page(cursor);
    return cursor->page != NULL && cursor->next < cursor->page->n_kvs ? cursor->page->kvs[cursor->next]
                                                                      : NULL;
}

struct differences {
    uint64_t count;
    bool is_complete; /* false after a compaction, without the permission, or when the time is up */
};

static struct differences count_differing_keys(const struct times_source *source,
                                               const struct time_choice *choice)
{
    int64_t deadline = client_deadline_after(
        source->timeout > 0 ? min_int64(source->timeout, COUNTING_TIMEOUT) : COUNTING_TIMEOUT);
    struct key_cursor lower =
                          open_cursor(source->client, choice->keys, choice->answer.lower.revision, deadline),
                      upper =
                          open_cursor(source->client, choice->keys, choice->answer.upper.revision, deadline);
    struct differences found = {0};
    for (;;) {
        const Mvccpb__KeyValue *a = peek(&lower), *b = peek(&upper);
        found.is_complete = lower.page != NULL && upper.page != NULL;
        if ((a == NULL && b == NULL) || !found.is_complete) break;
        int order = a == NULL   ? 1
                    : b == NULL ? -1
                                : bytes_compare(message_bytes(a->key), message_bytes(b->key));
        found.count += order != 0 || a->mod_revision != b->mod_revision;
        lower.next += order <= 0;
        upper.next += order >= 0;
    }

    close_cursor(&lower);
    close_cursor(&upper);
    return found;
}

static void write_differences(const struct time_choice *choice, struct buf *out)
{
    struct differences found = {0};
    for (size_t i = 0; i < choice->source_count && !found.is_complete && found.count == 0; i++)
        found = count_differing_keys(&choice->sources[i], choice);
    if (found.is_complete || found.count > 0)
        buf_printf(out, "%s%" PRIu64 " %s between them:", found.is_complete ? "" : "At least ", found.count,
                   found.count == 1 ? "key differs" : "keys differ");
    else
        buf_append_string(out, "Their keys could not be compared:");
}

/* ---- suggesting a command line for each bound ---- */

void time_choice_write_command(struct shell *shell, const struct invocation *line, const char *time_flag,
                               struct time_option option, struct buf *out)
{
    /* Parse the typed words again, because the environment, a context and the command itself have changed the
     * flags of `line` by now. */
    struct invocation offer;
    const struct command *root = line->route.steps[0];
    enum command_outcome outcome = command_read(root, &line->typed, NULL, shell->arena, &offer);
    assert(outcome == COMMAND_PARSED);
    flag_find(&offer.flags, time_flag)->changed = false;
    bool is_set = flag_set_assign(&offer.flags, flag_find(&offer.flags, option.flag), option.value, NULL);
    assert(is_set);

    /* Write the command for bash only in one-shot mode. A root command without a name parses lines that
     * another command reads from its input, and those are not for bash. */
    bool is_for_bash = shell->streams.manner == SHELL_ONE_SHOT && root->name[0] != 0;
    buf_append_string(out, "\n    ");
    command_text_append(out, &offer, is_for_bash ? COMMAND_FOR_BASH : COMMAND_FOR_SESSION);
}

/* ---- the text of the error ---- */

/* Whether all sources of the answer are files, and none is a live cluster. */
static bool all_sources_are_files(const struct time_choice *choice)
{
    for (size_t i = 0; i < choice->source_count; i++)
        if (!bytes_starts_with(bytes_from_string(blocking_endpoint(choice->sources[i].client, 0)),
                               BYTES_LITERAL(ENDPOINT_FILE)))
            return false;
    return true;
}

static bool is_future(const struct time_answer *answer, int64_t now)
{
    return answer->doubt == TIME_AFTER_END && answer->time > now;
}

static void write_reason(const struct time_choice *choice, struct buf *out)
{
    const struct time_answer *answer = &choice->answer;
    bool of_files = all_sources_are_files(choice);
    if (is_future(answer, choice->now)) {
        buf_printf(out, "%s is in the future: %s clock shows %s", moment_text(answer->time).text,
                   of_files ? "this host's" : "the member's", moment_text(choice->now).text);
        return;
    }

    buf_printf(out, "the revision at %s is not known: ", moment_text(answer->time).text);
    switch (answer->doubt) {
    case TIME_BEFORE_START:
        buf_printf(out, "the %s have kept times since %s", of_files ? "files" : "members",
                   moment_text(answer->upper.time + MILLISECOND).text); /* rounded up */
        break;
    case TIME_AFTER_END:
        buf_printf(out, of_files ? "the files end at %s" : "no member that answers has had a leader since %s",
                   moment_text(answer->lower.time).text);
        break;
    case TIME_NOT_RECORDED:
        buf_append_string(out, "the changes of that time are not in the files");
        break;
    case TIME_WRONG_CLOCK:
        buf_append_string(out, "a clock was wrong about that time");
        break;
    default:
        buf_printf(out, "%s the cluster then, or the exact times were not kept",
                   of_files ? "the writer of the files was not following"
                            : "no member that answers was following");
    }
}

static bool has_other_members(const struct times_source *source, struct arena *arena)
{
    const struct client_call_options options = {.deadline = client_deadline_after(source->timeout)};
    const Etcdserverpb__MemberListResponse *list = NULL;
    client_error_free(
        blocking_call(source->client, CLIENT_MEMBER_LIST, EMPTY_REQUEST, &options, arena, &list));
    return list != NULL && list->n_members > 1;
}

struct error *time_choice_refuse(struct shell *shell, const struct invocation *line,
                                 const struct time_choice *choice)
{
    const struct time_bound bounds[2] = {choice->answer.lower, choice->answer.upper};
    bool has_both = bounds[0].revision != 0 && bounds[1].revision != 0;
    struct buf text = {0};
    write_reason(choice, &text);
    buf_append_string(&text, has_both ? "\nChoose one of the states around it. " : "\nThe nearest state is:");
    if (has_both) write_differences(choice, &text);

    for (size_t i = 0; i < 2; i++) {
        if (bounds[i].revision == 0) continue;
        buf_printf(&text, "\n  revision %" PRId64 ", as of %s", bounds[i].revision,
                   moment_text(bounds[i].time).text);
        time_choice_write_command(shell, line, choice->time_flag, choice->options[i], &text);
    }
    if (has_both && choice->source_count > 0 && all_sources_are_files(choice) &&
        has_other_members(&choice->sources[0], shell->arena))
        buf_append_string(&text, "\nThe directory of another member may know the time.");
    if (choice->answer.doubt == TIME_BEFORE_START && !all_sources_are_files(choice))
        buf_append_string(
            &text, "\nBackups may reach further back: get, export, diff and revert read them with --from.");
    return error_new(ERROR_NOT_FOUND, "%s", arena_take_text(shell->arena, &text));
}
