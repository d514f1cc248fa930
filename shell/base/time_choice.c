#include "shell/base/time_choice.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/moment.h"
#include "client/endpoint.h"

#include <inttypes.h>

#include "rpc.pb-c.h"

enum { PAGE_KEYS = 10000 };

/* ---- counting the keys that differ ---- */

/* Reads the names of all keys at one revision, in order. */
struct key_cursor {
    const struct time_choice *choice;
    int64_t revision;
    struct arena *arena;
    const Etcdserverpb__RangeResponse *page; /* NULL: a call has failed */
    size_t next;
};

static void read_page(struct key_cursor *cursor, struct bytes from)
{
    const struct client_call_options options = {.deadline = client_deadline_after(cursor->choice->timeout)};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(from);
    request.range_end = message_binary(KEY_OPEN_END);
    request.revision = cursor->revision;
    request.limit = PAGE_KEYS;
    request.keys_only = request.serializable = true;

    struct client_error *error = blocking_call(cursor->choice->client, CLIENT_RANGE, &request.base, &options,
                                               cursor->arena, &cursor->page);
    if (error != NULL) cursor->page = NULL;
    client_error_free(error);
    cursor->next = 0;
}

/* Returns the key at the cursor, or NULL at the end. */
static const Mvccpb__KeyValue *peek(struct key_cursor *cursor)
{
    const Etcdserverpb__RangeResponse *page = cursor->page;
    if (page != NULL && page->more && page->n_kvs > 0 && cursor->next == page->n_kvs) {
        struct buf from = {0};
        buf_append_bytes(&from, message_bytes(page->kvs[page->n_kvs - 1]->key));
        buf_append_byte(&from, 0);
        arena_reset(cursor->arena);
        read_page(cursor, buf_bytes(&from));
        buf_deinit(&from);
    }
    return cursor->page != NULL && cursor->next < cursor->page->n_kvs ? cursor->page->kvs[cursor->next]
                                                                      : NULL;
}

/* Returns false if a bound cannot be read, as after a compaction or without the permission. */
static bool count_differences(const struct time_choice *choice, uint64_t *count)
{
    struct key_cursor lower = {choice, choice->answer.lower.revision, .arena = arena_new()},
                      upper = {choice, choice->answer.upper.revision, .arena = arena_new()};
    read_page(&lower, KEY_OPEN_END);
    read_page(&upper, KEY_OPEN_END);

    for (*count = 0;;) {
        const Mvccpb__KeyValue *a = peek(&lower), *b = peek(&upper);
        if ((a == NULL && b == NULL) || lower.page == NULL || upper.page == NULL) break;
        int order = a == NULL   ? 1
                    : b == NULL ? -1
                                : bytes_compare(message_bytes(a->key), message_bytes(b->key));
        *count += order != 0 || a->mod_revision != b->mod_revision;
        lower.next += order <= 0;
        upper.next += order >= 0;
    }

    bool is_read = lower.page != NULL && upper.page != NULL;
    arena_free(lower.arena);
    arena_free(upper.arena);
    return is_read;
}

/* ---- the command line ---- */

/* If words[*i] is this flag, returns its value, and moves *i to the last word that it takes. */
static const char *take_flag(const struct words *words, size_t *i, const char *name)
{
    const char *word = word_string(words, *i);
    size_t size = strlen(name);
    if (strncmp(word, "--", 2) != 0 || strncmp(word + 2, name, size) != 0) return NULL;
    if (word[2 + size] == '=') return word + 3 + size;
    return word[2 + size] == '\0' && *i + 1 < words->count ? word_string(words, ++*i) : NULL;
}

/* Passwords are left out, so the command asks for them. */
static void write_command(struct shell *shell, const struct invocation *line,
                          const struct time_choice *choice, const char *option, struct buf *out)
{
    const struct words *words = &line->typed;
    size_t flags_end = words->count - (line->flags.has_separator ? line->flags.separated.count : 0);
    buf_append_string(out, "\n   ");
    if (shell->streams.manner == SHELL_ONE_SHOT) buf_printf(out, " %s", choice->program);

    for (size_t i = 0; i < words->count; i++) {
        const char *word = word_string(words, i);
        if (i < flags_end && take_flag(words, &i, "password") != NULL) continue;
        const char *user = i < flags_end ? take_flag(words, &i, "user") : NULL;
        if (user != NULL)
            word = arena_printf(shell->arena, "--user=%.*s", (int)strcspn(user, ":"), user);
        else if (i < flags_end && take_flag(words, &i, choice->time_flag) != NULL)
            word = option;
        buf_append_byte(out, ' ');
        shell_word_append(out, word);
    }
}

/* ---- the text ---- */

static bool is_stored(const struct time_choice *choice)
{
    return choice->client == NULL ||
           bytes_starts_with(bytes_from_string(blocking_endpoint(choice->client, 0)),
                             BYTES_LITERAL(ENDPOINT_FILE));
}

static void write_reason(const struct time_choice *choice, struct buf *out)
{
    const struct time_answer *answer = &choice->answer;
    bool of_files = is_stored(choice);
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

static bool has_other_members(const struct time_choice *choice, struct arena *arena)
{
    const struct client_call_options options = {.deadline = client_deadline_after(choice->timeout)};
    const Etcdserverpb__MemberListResponse *list = NULL;
    client_error_free(
        blocking_call(choice->client, CLIENT_MEMBER_LIST, EMPTY_REQUEST, &options, arena, &list));
    return list != NULL && list->n_members > 1;
}

struct error *time_choice_refuse(struct shell *shell, const struct invocation *line,
                                 const struct time_choice *choice)
{
    const struct time_bound bounds[2] = {choice->answer.lower, choice->answer.upper};
    bool has_both = bounds[0].revision != 0 && bounds[1].revision != 0;
    struct buf text = {0};
    uint64_t count = 0;
    buf_printf(&text, "the revision at %s is not known: ", moment_text(choice->answer.time).text);
    write_reason(choice, &text);

    if (!has_both)
        buf_append_string(&text, "\nThe nearest state is:");
    else if (choice->client != NULL && count_differences(choice, &count))
        buf_printf(&text, "\nChoose one of the states around it. %" PRIu64 " %s between them:", count,
                   count == 1 ? "key differs" : "keys differ");
    else
        buf_append_string(&text, "\nChoose one of the states around it. Their keys could not be compared:");

    for (size_t i = 0; i < 2; i++) {
        if (bounds[i].revision == 0) continue;
        buf_printf(&text, "\n  revision %" PRId64 ", as of %s", bounds[i].revision,
                   moment_text(bounds[i].time).text);
        write_command(shell, line, choice, choice->options[i], &text);
    }
    if (has_both && choice->client != NULL && is_stored(choice) && has_other_members(choice, shell->arena))
        buf_append_string(&text, "\nThe directory of another member may know the time.");
    return error_new(ERROR_NOT_FOUND, "%s", arena_take_text(shell->arena, &text));
}
