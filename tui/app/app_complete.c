/* Tab on the command line and in fields: commands, flags and views, and the members, leases, users, roles and keys that
 * exist. What the model lacks is requested, and completed when the answer arrives. */
#include "tui/app/app_internal.h"

#include "api/message.h"
#include "base/text.h"
#include "shell/base/command.h"
#include "shell/commands/txn_grammar.h"
#include "tui/screen/candidates.h"

#include <inttypes.h>

enum { KEYS_ASKED = 200 };

void app_append_word(struct buf *line, struct bytes word)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, word);
    bool is_plain =
        word.size > 0 && quoted.size == word.size + 2 && strpbrk(buf_string(&quoted), " '") == NULL;
    buf_append_bytes(line, is_plain ? word : buf_bytes(&quoted));
    buf_deinit(&quoted);
}

/* The text before the cursor, of which the last word is the partial one. */
static struct bytes before_cursor(const struct app *app, struct bytes *partial)
{
    struct bytes before = bytes_of(app->prompt.text.data, app->prompt.cursor);
    size_t start = before.size;
    while (start > 0 && before.data[start - 1] != ' ') start--;
    *partial = start == before.size ? BYTES_EMPTY : bytes_of(before.data + start, before.size - start);
    return before;
}

static void finish(struct app *app, struct candidates *candidates, bool is_open)
{
    struct buf addition = {0};
    candidates_finish(candidates, &addition);
    if ((is_open || app->prompt_use == USE_FIELD) && candidates->count == 1) addition.size--;
    prompt_insert(&app->prompt, buf_bytes(&addition));
    app_prompt_changed(app);
    buf_deinit(&addition);
}

static void offer_choices(struct candidates *candidates, struct arena *arena, const char *choices)
{
    for (const char *at = choices; at != NULL && *at != 0; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        candidates_offer(candidates, arena_string(arena, bytes_of(at, size)));
        at += size;
    }
}

/* Offers the subcommands of a command. At the beginning of a line, offers the views, too, unless a command
 * begins in the same way. */
static void offer_names(struct candidates *candidates, const struct command *command)
{
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++)
        candidates_offer(candidates, command->children[i]->name);
    if (command != &command_root || candidates->count > 0) return;
    for (size_t i = 0; i < VIEW_COUNT; i++)
        if (!view_types[i]->is_unlisted) candidates_offer(candidates, view_types[i]->name);
    candidates_offer(candidates, "theme");
    candidates_offer(candidates, "picture");
}

/* The choices show each id with its member's name. */
static void offer_members(struct candidates *candidates, struct arena *arena, const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        size_t before = candidates->count;
        if (!member->listed) continue;
        candidates_offer(candidates, arena_printf(arena, "%" PRIx64, member->id));
        if (candidates->count > before && member->name[0] != 0)
            buf_printf(candidates->choices, " (%s)", member->name);
        if (candidates->count == before) candidates_offer(candidates, member->name);
    }
}

static void offer_kind(struct app *app, struct candidates *candidates, struct arena *arena,
                       enum word_kind kind)
{
    const struct model *model = app->model;
    if (kind == WORD_MEMBER) offer_members(candidates, arena, model);
    if (kind == WORD_PERMISSION) offer_choices(candidates, arena, "read write readwrite");
    if (kind == WORD_COMMAND) offer_names(candidates, &command_root);
    for (size_t i = 0; kind == WORD_LEASE && i < model->lease_id_count; i++)
        candidates_offer(candidates, arena_printf(arena, "%016" PRIx64, (uint64_t)model->lease_ids[i]));
    if (kind != WORD_KEY && kind != WORD_USER && kind != WORD_ROLE) return;
    struct completion *completion = &app->completion;
    completion->kind = kind == WORD_KEY    ? KEY_REQUEST_LIST
                       : kind == WORD_USER ? KEY_REQUEST_USERS
                                           : KEY_REQUEST_ROLES;
    completion->is_due = true;
}

static void offer_value(struct app *app, struct candidates *candidates, struct arena *arena,
                        const struct flag *flag)
{
    offer_choices(candidates, arena, flag->choices);
    if (strcmp(flag->name, "lease") == 0) offer_kind(app, candidates, arena, WORD_LEASE);
}

static void offer_flags(struct app *app, struct candidates *candidates, struct arena *arena,
                        const struct flag_set *flags)
{
    for (size_t i = 0; i < flags->count; i++) {
        const struct flag *flag = flags->values[i].flag;
        struct bytes start = bytes_from_string(arena_printf(arena, "--%s=", flag->name)),
                     typed = candidates->partial;
        if (bytes_starts_with(typed, start)) {
            candidates->partial = bytes_of(typed.data + start.size, typed.size - start.size);
            offer_value(app, candidates, arena, flag);
            return;
        }
        candidates_offer(candidates, arena_printf(arena, "--%s", flag->name));
    }
}

static void offer(struct app *app, struct candidates *candidates, struct arena *arena,
                  const struct words *words)
{
    struct command_path path;
    struct words rest, positional;
    struct flag_set flags;
    struct bytes unknown;
    if (words->count == 1 && strcmp(word_string(words, 0), "theme") == 0)
        for (const struct theme *theme = themes; theme->name != NULL; theme++)
            candidates_offer(candidates, theme->name);
    if (!command_find(&command_root, words, arena, &path, &rest, &unknown)) return;
    const struct command *command = command_of(&path);
    command_flags(&path, arena, true, &flags);
    const char *last = rest.count == 0 ? "" : word_string(&rest, rest.count - 1);
    const struct flag_value *open = last[0] != '-' || last[1] == 0 ? NULL
                                    : last[1] == '-'               ? flag_find(&flags, last + 2)
                                    : last[2] == 0                 ? flag_find_shorthand(&flags, last[1])
                                                                   : NULL;
    struct buf reason = {0};
    if (open != NULL && open->flag->type != FLAG_BOOL)
        offer_value(app, candidates, arena, open->flag);
    else if (bytes_starts_with(candidates->partial, BYTES_LITERAL("-")))
        offer_flags(app, candidates, arena, &flags);
    else if (command->children != NULL)
        offer_names(candidates, command);
    else if (flag_set_parse(&flags, &rest, &positional, &reason) == FLAG_PARSED &&
             positional.count < COMMAND_WORDS_MAX)
        offer_kind(app, candidates, arena, command->takes[positional.count]);
    buf_deinit(&reason);
}

void app_complete(struct app *app)
{
    struct arena *arena = arena_new();
    struct candidates candidates = {.choices = &app->prompt.choices};
    struct bytes before = before_cursor(app, &candidates.partial);
    struct words words = {0};
    buf_clear(candidates.choices);
    buf_clear(&app->completion.before);
    buf_append_bytes(&app->completion.before, before);
    app->prompt.is_suggested = false;
    if (app->prompt_use == USE_FIELD)
        offer_kind(app, &candidates, arena, app->form.fields[app->form.at].takes);
    else if (txn_split_words(bytes_of(before.data, before.size - candidates.partial.size), arena, &words))
        offer(app, &candidates, arena, &words);
    finish(app, &candidates, false);
    arena_free(arena);
}

/* ---- What the cluster is asked for ---- */

bool app_complete_request(struct app *app, struct key_request *request)
{
    struct completion *completion = &app->completion;
    struct bytes partial;
    if (!completion->is_due) return false;
    completion->is_due = false;
    (void)before_cursor(app, &partial);
    buf_clear(&completion->range_end);
    key_request_prefix_end(partial, &completion->range_end);
    *request = (struct key_request){.id = ++completion->id,
                                    .kind = completion->kind,
                                    .key = partial.size == 0 ? bytes_of("", 1) : partial,
                                    .range_end = buf_bytes(&completion->range_end),
                                    .limit = KEYS_ASKED};
    return true;
}

/* A name that needs quotes is not offered. */
static void offer_plain(struct candidates *candidates, struct bytes name)
{
    struct buf word = {0};
    app_append_word(&word, name);
    if (word.size == name.size) candidates_offer(candidates, buf_string(&word));
    buf_deinit(&word);
}

/* Offers keys up to their next slash. Returns whether the last one goes on. */
static bool offer_keys(struct candidates *candidates, const struct key_answer *answer)
{
    struct bytes last = BYTES_EMPTY;
    size_t known = candidates->partial.size;
    for (size_t i = 0; i < answer->kv_count; i++) {
        struct bytes key = message_bytes(answer->kvs[i]->key);
        const uint8_t *slash = key.size > known ? memchr(key.data + known, '/', key.size - known) : NULL;
        if (slash != NULL) key.size = (size_t)(slash + 1 - key.data);
        if (!bytes_equal(key, last)) offer_plain(candidates, key);
        last = key;
    }
    /* The keys that were not listed may go on in any way. */
    if (answer->more && candidates->count > 0) {
        candidates->common.size = known;
        candidates->count++;
        buf_append_string(candidates->choices, "  and more");
    }
    return last.size > 0 && last.data[last.size - 1] == '/';
}

void app_complete_answer(struct app *app, const struct key_answer *answer)
{
    struct candidates candidates = {.choices = &app->prompt.choices};
    bool is_wanted = app->mode == MODE_PROMPT &&
                     (app->prompt_use == USE_COMMAND || app->prompt_use == USE_FIELD) &&
                     answer->id == app->completion.id &&
                     bytes_equal(before_cursor(app, &candidates.partial), buf_bytes(&app->completion.before));
    if (!is_wanted) return;
    buf_clear(candidates.choices);
    if (answer->error != NULL) {
        buf_append_string(candidates.choices, answer->error);
        return;
    }
    const Etcdserverpb__AuthUserListResponse *users = (const void *)answer->message;
    const Etcdserverpb__AuthRoleListResponse *roles = (const void *)answer->message;
    for (size_t i = 0; answer->kind == KEY_REQUEST_USERS && i < users->n_users; i++)
        offer_plain(&candidates, bytes_from_string(users->users[i]));
    for (size_t i = 0; answer->kind == KEY_REQUEST_ROLES && i < roles->n_roles; i++)
        offer_plain(&candidates, bytes_from_string(roles->roles[i]));
    finish(app, &candidates, answer->kind == KEY_REQUEST_LIST && offer_keys(&candidates, answer));
}
