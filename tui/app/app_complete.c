/* Tab completion for the command line and for input fields. It offers commands, flags, views, members, leases, users,
 * roles and keys. Names that the model lacks are requested from the cluster, and completed when they arrive. */
#include "tui/app/app_internal.h"

#include "api/message.h"
#include "base/text.h"
#include "shell/base/command.h"
#include "shell/base/completions.h"
#include "shell/repl/repl_session.h"
#include "tui/screen/candidates.h"

#include <inttypes.h>

const char *app_word(struct app *app, struct bytes word)
{
    struct buf quoted = {0}, out = {0};
    text_go_quote(&quoted, word);
    bool is_plain =
        word.size > 0 && quoted.size == word.size + 2 && strpbrk(buf_string(&quoted), " ';|<>&#$`{[") == NULL;
    if (is_plain) buf_append_bytes(&out, word);

    /* Escape $ and the backtick: even in quotes, they would begin a variable or a command. */
    for (size_t i = 0; !is_plain && i < quoted.size; i++)
        buf_printf(&out, quoted.data[i] == '$' || quoted.data[i] == '`' ? "\\x%02x" : "%c", quoted.data[i]);
    buf_deinit(&quoted);
    return arena_take_text(app->scratch, &out);
}

/* Returns the text before the cursor, and sets *partial to its last word, which is to be completed. */
static struct bytes before_cursor(const struct app *app, struct bytes *partial)
{
    struct bytes before = bytes_of(app->prompt.text.data, app->prompt.cursor);
    size_t start = before.size;
    while (start > 0 && before.data[start - 1] != ' ') start--;
    *partial = start == before.size ? BYTES_EMPTY : bytes_skip(before, start);
    return before;
}

static void apply_candidates(struct app *app, struct candidates *candidates, bool is_open)
{
    struct buf addition = {0};
    candidates_finish(candidates, &addition);
    if ((is_open || app->prompt_use == USE_FIELD) && candidates->count == 1) addition.size--;
    prompt_insert(&app->prompt, buf_bytes(&addition));
    app_prompt_changed(app);
    buf_deinit(&addition);

    const struct completeness *completeness = &app->completion.completeness;
    if (completeness->state == COMPLETENESS_COMPLETE && candidates->count > 0) return;
    if (candidates->choices->size > 0) buf_append_string(candidates->choices, "  ");
    completeness_write(completeness, candidates->choices);
}

static void offer_choices(struct app *app, struct candidates *candidates, const char *choices)
{
    for (const char *at = choices; at != NULL && *at != 0; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        candidates_offer(candidates, arena_string(app->scratch, bytes_of(at, size)));
        at += size;
    }
}

/* Offers the subcommands of a command. For the first word of a line, if no command matches, offers the names of
 * views and etcdtop's own commands instead. */
static void offer_names(struct candidates *candidates, const struct command *command)
{
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++)
        candidates_offer(candidates, command->children[i]->name);
    if (command != &command_root || candidates->count > 0) return;
    for (size_t i = 0; i < VIEW_COUNT; i++)
        if (!view_types[i]->is_unlisted) candidates_offer(candidates, view_types[i]->name);
    candidates_offer(candidates, "theme");
    candidates_offer(candidates, "picture");
    if (candidates->count == 0) candidates_offer(candidates, "login");
    for (size_t i = 0; repl_meta_name(i) != NULL; i++) candidates_offer(candidates, repl_meta_name(i));
}

/* Offers the members' ids and names. The list of choices shows each id with its name. */
static void offer_members(struct app *app, struct candidates *candidates, const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        size_t before = candidates->count;
        if (!member->listed) continue;
        candidates_offer(candidates, app_format(app, "%" PRIx64, member->id));
        if (candidates->count > before && member->name[0] != 0)
            buf_printf(candidates->choices, " (%s)", member->name);
        if (candidates->count == before) candidates_offer(candidates, member->name);
    }
}

/* Prepares the next read of keys or leases. Returns false if none is needed. */
static bool prepare_read(struct app *app)
{
    struct completion *completion = &app->completion;
    if (completion->kind == KEY_REQUEST_CALL)
        return lease_offers_next_read(&completion->leases, &app->model->access, &completion->next);
    return completions_want_keys(completion->keys, &app->model->access, &completion->next.range);
}

static void offer_kind(struct app *app, struct candidates *candidates, const struct next_word *next)
{
    const struct model *model = app->model;
    enum word_kind kind = completions_wider_kind(next->kind);
    if (kind == WORD_MEMBER) offer_members(app, candidates, model);
    if (kind == WORD_PERMISSION) offer_choices(app, candidates, "read write readwrite");
    if (kind == WORD_COMMAND) offer_names(candidates, &command_root);
    if (kind == WORD_MEMBER) app->completion.completeness = view_members_completeness(NULL, model);
    if (kind != WORD_KEY && kind != WORD_LEASE && kind != WORD_USER && kind != WORD_ROLE) return;

    struct completion *completion = &app->completion;
    completion->kind = kind == WORD_KEY     ? KEY_REQUEST_LIST
                       : kind == WORD_LEASE ? KEY_REQUEST_CALL
                       : kind == WORD_USER  ? KEY_REQUEST_USERS
                                            : KEY_REQUEST_ROLES;
    arena_free(completion->arena);
    completion->arena = arena_new();
    completion->keys = arena_alloc(completion->arena, sizeof(*completion->keys));
    completions_init(completion->keys, completion->arena, arena_copy(completion->arena, candidates->partial));
    completions_narrow_keys(completion->keys, next);
    completion->leases = (struct lease_offers){.found = completion->keys};
    completion->is_due = (kind != WORD_KEY && kind != WORD_LEASE) || prepare_read(app);
    completion->completeness = completion->is_due
                                   ? completeness_reading(0, "names")
                                   : completeness_of_prefix(&model->access, candidates->partial);
}

static void offer_flags(struct app *app, struct candidates *candidates, const struct flag_set *flags)
{
    for (size_t i = 0; i < flags->count; i++)
        candidates_offer(candidates, app_format(app, "--%s", flags->values[i].flag->name));
}

static void offer(struct app *app, struct candidates *candidates, const struct words *words)
{
    if (words->count == 1 && strcmp(word_string(words, 0), "theme") == 0)
        for (const struct theme *theme = themes; theme->name != NULL; theme++)
            candidates_offer(candidates, theme->name);
    if (words->count == 1 && script_is_builtin(words)) {
        offer_choices(app, candidates, repl_meta_choices(word_string(words, 0)));
        offer_kind(app, candidates,
                   &(struct next_word){.kind = repl_meta_argument_kind(word_string(words, 0))});
    }

    struct next_word next = completions_next_word(words, candidates->partial, app->scratch);
    if (next.value_of != NULL) {
        candidates->partial = bytes_skip(candidates->partial, completions_value_offset(candidates->partial));
        offer_choices(app, candidates, next.value_of->choices);
    }
    if (next.flags != NULL) offer_flags(app, candidates, next.flags);
    if (next.child_of != NULL) offer_names(candidates, next.child_of);
    offer_kind(app, candidates, &next);
}

void app_complete(struct app *app)
{
    struct candidates candidates = {.choices = &app->prompt.choices};
    struct bytes before = before_cursor(app, &candidates.partial);
    struct words words = {0};
    bool in_file = false;
    buf_clear(candidates.choices);
    buf_clear(&app->completion.before);
    buf_append_bytes(&app->completion.before, before);
    app->completion.completeness = completeness_complete();
    app->completion.id++; /* drops the answer for an earlier Tab */
    app->prompt.is_suggested = false;
    if (app->prompt_use == USE_FIELD)
        offer_kind(app, &candidates, &(struct next_word){.kind = app->form.fields[app->form.at].takes});
    else if (line_words_before(bytes_of(before.data, before.size - candidates.partial.size), app->scratch,
                               &words, &in_file) &&
             !in_file)
        offer(app, &candidates, &words);
    apply_candidates(app, &candidates, false);
}

/* ---- Fetching names from the cluster ---- */

bool app_complete_request(struct app *app, struct key_request *request)
{
    struct completion *completion = &app->completion;
    if (!completion->is_due) return false;
    completion->is_due = false;

    *request = (struct key_request){.id = ++completion->id, .kind = completion->kind};
    if (completion->kind == KEY_REQUEST_LIST) {
        request->key = message_bytes(completion->next.range.key);
        request->range_end = message_bytes(completion->next.range.range_end);
        request->limit = completion->next.range.limit;
    } else if (completion->kind == KEY_REQUEST_CALL) {
        request->method = completion->next.method;
        request->message = &completion->next.message;
    }
    return true;
}

/* Offers the name as a completion, unless it would need quotes. */
static void offer_plain(struct app *app, struct candidates *candidates, struct bytes name)
{
    const char *word = app_word(app, name);
    if (strlen(word) == name.size) candidates_offer(candidates, word);
}

static bool needs_next_page(struct app *app, const struct key_answer *answer)
{
    struct completion *completion = &app->completion;
    Etcdserverpb__RangeResponse page = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    page.kvs = (Mvccpb__KeyValue **)(uintptr_t)answer->kvs;
    page.n_kvs = answer->kv_count;
    page.more = answer->more;
    completions_add_page(completion->keys, &page);
    completion->is_due = prepare_read(app);
    return completion->is_due;
}

static bool needs_next_lease(struct app *app, const struct key_answer *answer)
{
    struct completion *completion = &app->completion;
    lease_offers_add(&completion->leases, answer->message);
    completion->is_due = prepare_read(app);
    return completion->is_due;
}

/* Offers the fetched keys or leases. Returns whether the last one ends in a slash, so that no blank may follow it. */
static bool offer_keys(struct app *app, struct candidates *candidates, const struct completions *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        size_t before = candidates->count;
        offer_plain(app, candidates, keys->words[i]);
        if (candidates->count > before && keys->extras[i].note != NULL)
            buf_printf(candidates->choices, " (%s)", keys->extras[i].note);
    }
    if (keys->is_cut || candidates->count < keys->count) {
        if (candidates->count == 0) buf_append_bytes(&candidates->common, candidates->partial);
        if (candidates->common.size > keys->common.size) candidates->common.size = keys->common.size;
        buf_printf(candidates->choices, "%s%s", candidates->count > 0 ? "  and " : "",
                   keys->is_cut ? "more" : "keys that need quotes");
        candidates->count += 2; /* a single candidate must not look like a unique match */
    }

    struct bytes last = keys->count > 0 ? keys->words[keys->count - 1] : BYTES_EMPTY;
    return last.size > 0 && last.data[last.size - 1] == '/';
}

void app_complete_answer(struct app *app, const struct key_answer *answer)
{
    struct candidates candidates = {.choices = &app->prompt.choices};
    bool is_wanted = app->mode == MODE_PROMPT &&
                     (app->prompt_use == USE_COMMAND || app->prompt_use == USE_FIELD) &&
                     answer->id == app->completion.id &&
                     bytes_equal(before_cursor(app, &candidates.partial), buf_bytes(&app->completion.before));
    bool is_of_keys = answer->kind == KEY_REQUEST_LIST;
    if (!is_wanted || (is_of_keys && answer->error == NULL && needs_next_page(app, answer))) return;
    bool is_of_leases = answer->kind == KEY_REQUEST_CALL;
    if (is_of_leases && needs_next_lease(app, answer)) return;
    candidates.partial = app->completion.keys->typed;

    /* The menu will ask about the selected row, which other answers may have freed since the last frame. */
    if (app->width > 0) app_layout(app);
    buf_clear(candidates.choices);
    bool has_leases =
        is_of_leases && app->completion.keys->count > 0; /* even if one could not be described */
    if (answer->error != NULL && !has_leases) {
        app->completion.completeness = answer->is_refused
                                           ? completeness_refused("%s", answer->error)
                                           : completeness_stopped("Tab tries again", "%s", answer->error);
        apply_candidates(app, &candidates, false);
        return;
    }
    const Etcdserverpb__AuthUserListResponse *users = (const void *)answer->message;
    const Etcdserverpb__AuthRoleListResponse *roles = (const void *)answer->message;
    for (size_t i = 0; answer->kind == KEY_REQUEST_USERS && i < users->n_users; i++)
        offer_plain(app, &candidates, bytes_from_string(users->users[i]));
    for (size_t i = 0; answer->kind == KEY_REQUEST_ROLES && i < roles->n_roles; i++)
        offer_plain(app, &candidates, bytes_from_string(roles->roles[i]));
    app->completion.completeness = is_of_keys
                                       ? completeness_of_prefix(&app->model->access, candidates.partial)
                                       : completeness_complete();
    apply_candidates(app, &candidates,
                     (is_of_keys || is_of_leases) && offer_keys(app, &candidates, app->completion.keys));
}
