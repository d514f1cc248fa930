/* The actions of the keys view that add, edit, revert, rename and delete keys. Each runs an etcdctl command, so that it
 * can be undone, and takes effect only if the keys are still as the user has seen them. */
#include "tui/views/keys_internal.h"

#include "tools/triage/units.h"
#include "tui/views/field.h"

#include <inttypes.h>

enum { SHOWN_KEY_BYTES_MAX = 120 };

static void begin_change(struct keys_view *keys, struct bytes key, bool is_prefix)
{
    deletion_clear(&keys->deletion);
    buf_clear(&keys->unsaved_edit);
    keys->change_revision = keys->detail.now.mod_revision;
    keys->changes_prefix = is_prefix;
    buf_clear(&keys->change_key);
    buf_append_bytes(&keys->change_key, key);
}

/* Formats a key for a question or a message, and cuts it if it is long. */
static const char *key_text(struct app *app, struct bytes key)
{
    const char *text = value_line_text(key, app_scratch(app));
    return app_format(app, "%.*s%s", SHOWN_KEY_BYTES_MAX, text,
                      strlen(text) > SHOWN_KEY_BYTES_MAX ? "..." : "");
}

/* Formats the key that is being changed. */
static const char *shown_key(const struct keys_view *keys)
{
    return key_text(keys->view.app, buf_bytes(&keys->change_key));
}

static void run_transaction(struct app *app, const char *text, struct app_job job)
{
    job.line = "txn";
    job.input = bytes_from_string(text);
    job.is_for_programs = true; /* the view has already asked for confirmation */
    app_run(app, &job);
}

/* Selects the changed key after the command, even if it was not added because it already existed. */
static void select_changed(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    (void)app;
    if (outcome->status == 0) keys_show(view, buf_bytes(&keys_of(view)->change_key));
}

/* ---- reasons why an action is unavailable ---- */

const char *keys_why_no_row(const struct view *view)
{
    return keys_selected_node((const struct keys_view *)view) != NULL ? NULL : "no key is selected";
}

/* Returns why the selected row has no value to act on, or NULL. A value that is still being read counts as
 * available, because the action waits for it (keys_defers). */
const char *keys_why_no_value(const struct view *view)
{
    const struct key_detail *detail = &((const struct keys_view *)view)->detail;
    if (detail->state == KEY_DETAIL_NONE)
        return keys_why_no_row(view) != NULL ? keys_why_no_row(view)
                                             : "a prefix has no value; select one of its keys";
    if (detail->state == KEY_DETAIL_GONE)
        return detail->revision != 0 ? "this key did not exist then"
                                     : "this key does not exist; @ goes back in time";
    return detail->state == KEY_DETAIL_WAITING && detail->failure != NULL ? "the key cannot be read" : NULL;
}

const char *keys_why_not_edit(const struct view *view)
{
    bool is_masked = ((const struct keys_view *)view)->lines.is_masked;
    return is_masked ? "that would show the Secret; V reveals it first" : keys_why_no_value(view);
}

const char *keys_why_not_delete(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    size_t marked = keyspace_marked(keys->keyspace, NULL, 0);
    if (marked > KEYS_MARKED_MAX) return "more rows are marked than one transaction can delete";
    if (marked > 0) return NULL;
    return keys->detail.state == KEY_DETAIL_NONE ? keys_why_no_row(view) : keys_why_no_value(view);
}

const char *keys_why_not_revert(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    const struct key_detail *detail = &keys->detail;
    if (keys_has_found_deleted(keys)) return NULL;
    if (keys_may_search_deleted(keys)) return "Enter looks among the deleted keys first";
    if (detail->state == KEY_DETAIL_NONE)
        return keys_shows_past(keys) ? keys_why_no_row(view) : "select a key; / also finds a deleted one";

    bool exists_now = detail->state == KEY_DETAIL_THERE && detail->has_present && detail->present.version > 0;
    if (exists_now && keys->version == 0 && !key_detail_has_changed(detail)) return "it has this value now";
    return keys_why_no_value(view);
}

/* ---- Adding ---- */

enum { NEW_KEY, NEW_VALUE, NEW_TTL, NEW_FIELDS };

static const char *exists_text(const struct keys_view *keys)
{
    return app_format(keys->view.app, "%s already exists; e edits it", shown_key(keys));
}

static void on_added(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    struct keys_view *keys = keys_of(view);
    for (size_t i = 0; i < NEW_FIELDS && outcome->status == 0; i++) buf_clear(&keys->unsaved[i]);
    select_changed(view, app, outcome);

    /* Only now is it certain that no key has the lease. After another failure, it is left to expire. */
    if (outcome->comparisons_failed && keys->new_lease != 0)
        app_run(app,
                &(struct app_job){.line = app_format(app, "lease revoke %" PRIx64, (uint64_t)keys->new_lease),
                                  .done = exists_text(keys),
                                  .is_for_programs = true});
}

/* Whether a transaction can check that the new key does not exist. That needs the permission to read it. */
static bool can_check_absence(const struct keys_view *keys)
{
    return access_covers(&app_model(keys->view.app)->access, buf_bytes(&keys->change_key), BYTES_EMPTY);
}

static void put_new_key(struct keys_view *keys, struct app *app)
{
    const char *key = field_quoted(app, buf_bytes(&keys->change_key)), *name = shown_key(keys);
    const char *guard = can_check_absence(keys) ? app_format(app, "create(%s) = \"0\"\n", key) : "";
    const char *lease =
        keys->new_lease != 0 ? app_format(app, " --lease=%" PRIx64, (uint64_t)keys->new_lease) : "";
    run_transaction(app,
                    app_format(app, "%s\nput%s -- %s %s\n\n\n", guard, lease, key,
                               field_quoted(app, field_bytes(app, buf_string(&keys->unsaved[NEW_VALUE])))),
                    (struct app_job){.title = app_format(app, "add %s", name),
                                     .done = app_format(app, "added %s", name),
                                     .conflict = exists_text(keys),
                                     .retry = "a has your text",
                                     .then = on_added});
}

static void on_granted(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    struct keys_view *keys = keys_of(view);
    keys->new_lease = field_granted_lease(app, outcome);
    if (keys->new_lease != 0) put_new_key(keys, app);
}

/* A transaction cannot grant a lease, so a key with a TTL takes two commands. */
static void store_new_key(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    int64_t ttl = field_seconds(buf_bytes(&keys->unsaved[NEW_TTL]));
    keys->new_lease = 0;
    if (ttl == 0)
        put_new_key(keys, app);
    else
        app_run(app, &(struct app_job){.line = app_format(app, "lease grant %" PRId64, ttl),
                                       .is_for_programs = true,
                                       .retry = "a has your text",
                                       .then = on_granted});
}

static void add(struct view *view, struct app *app, const char *const *answers)
{
    struct keys_view *keys = keys_of(view);
    begin_change(keys, field_bytes(app, answers[0]), false);
    for (size_t i = 0; i < NEW_FIELDS; i++) buf_append_string(&keys->unsaved[i], answers[i]);
    if (can_check_absence(keys))
        store_new_key(view, app);
    else
        app_ask(app, store_new_key, "you may not read %s, so it may exist. Write it anyway?",
                shown_key(keys));
}

void keys_add(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct key_node *node = keys_selected_node(keys);
    if (node == NULL || !node->is_directory)
        node = node != NULL ? node->parent : keyspace_root(keys->keyspace);
    struct bytes key = buf_bytes(&keys->unsaved[NEW_KEY]);

    const struct app_field fields[] = {{.label = "new key",
                                        .text = key.size > 0 ? key : field_text(app, key_node_path(node)),
                                        .style = FIELD_PATH,
                                        .takes = WORD_KEY,
                                        .check = value_check_line},
                                       {.label = "value",
                                        .hint = FIELD_QUOTES_HINT " Down adds a TTL.",
                                        .text = buf_bytes(&keys->unsaved[NEW_VALUE]),
                                        .may_be_empty = true,
                                        .takes_lines = true,
                                        .check = value_check_line},
                                       {.label = "TTL",
                                        .hint =
                                            "The key is deleted after this time: 60, 10m, 1h. Empty: never.",
                                        .text = buf_bytes(&keys->unsaved[NEW_TTL]),
                                        .may_be_empty = true,
                                        .is_optional = true,
                                        .check = field_check_seconds}};
    app_prompt(app, fields, NEW_FIELDS, add);
    for (size_t i = 0; i < NEW_FIELDS; i++) buf_clear(&keys->unsaved[i]);
}

/* ---- Editing ---- */

/* Discards the typed value after the edit. If the edit failed, keeps it for a retry, because a command that could
 * not start has not saved the text. */
static void on_edited(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    (void)app;
    if (outcome->status == 0 || outcome->is_declined) buf_clear(&keys_of(view)->unsaved_edit);
}

/* Runs `edit`, which shows a diff and asks for confirmation. If `typed` is NULL, it opens the user's editor. */
static void edit(struct keys_view *keys, struct app *app, const char *typed)
{
    const char *key = field_quoted(app, buf_bytes(&keys->change_key)), *value = "";
    const char *secrets = keys->revealed.size > 0 || keys->values.shows_secrets ? " --show-secrets" : "";
    if (typed != NULL)
        value = app_format(app, " --mod-revision=%" PRId64 " --value %s", keys->change_revision,
                           field_quoted(app, field_bytes(app, typed)));

    app_run(app, &(struct app_job){.line = app_format(app, "edit%s%s -- %s", secrets, value, key),
                                   .title = app_format(app, "edit %s", shown_key(keys)),
                                   .shows_secret = keys->revealed.size > 0,
                                   .retry = typed != NULL ? "e has your text" : NULL,
                                   .then = on_edited});
}

/* Refuses a value with a zero byte, because the value is passed as an option of the command. */
static const char *check_value(struct bytes answer)
{
    struct buf value = {0};
    bool has_zero = value_parse_line(answer, &value) && bytes_contains_byte(buf_bytes(&value), 0);
    buf_deinit(&value);
    return has_zero ? "a NUL byte needs :put or an editor" : value_check_line(answer);
}

static void submit_value(struct view *view, struct app *app, const char *const *answers)
{
    buf_append_string(&keys_of(view)->unsaved_edit, answers[0]);
    edit(keys_of(view), app, answers[0]);
}

/* Whether a value can be edited in the bottom line. JSON that is too long to be seen there as a whole is better
 * indented, in an editor. */
static bool fits_prompt(struct bytes value)
{
    enum { LINE_MOST = 1024, JSON_LINE_MOST = 72 };
    if (value.size > LINE_MOST || bytes_contains_byte(value, '\n') || bytes_contains_byte(value, 0))
        return false;
    if (value.size <= JSON_LINE_MOST) return true;

    struct value *decoded = value_decode(BYTES_EMPTY, value, 0, &(struct value_options){0});
    bool is_json = value_form(decoded) == VALUE_JSON;
    value_free(decoded);
    return !is_json;
}

void keys_edit(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    if (keys_defers(keys, 'e')) return;

    struct bytes value = buf_bytes(&keys->detail.now.value);
    struct bytes line = field_text(app, value);
    if (keys->unsaved_edit.size > 0 &&
        bytes_equal(buf_bytes(&keys->change_key), buf_bytes(&keys->detail.key)))
        line = arena_take_bytes(app_scratch(app), &keys->unsaved_edit);
    else
        begin_change(keys, buf_bytes(&keys->detail.key), false);

    /* A user without $EDITOR may not know vi, so a value of one line is edited in a prompt. */
    if (app_has_editor(app) || !fits_prompt(value))
        edit(keys, app, NULL);
    else
        app_prompt(app,
                   &(struct app_field){.label = "value",
                                       .hint = "Set $EDITOR to edit in your own editor.",
                                       .text = line,
                                       .style = FIELD_TEXT,
                                       .may_be_empty = true,
                                       .takes_lines = true,
                                       .check = check_value},
                   1, submit_value);
}

/* ---- Reverting ---- */

static const char *check_revision(struct bytes answer)
{
    return app_parse_revision(answer) > 0 ? NULL : "type one of the revisions in the history";
}

static void revert(struct view *view, struct app *app, const char *const *answers)
{
    app_restore(app, buf_bytes(&keys_of(view)->change_key), false,
                app_parse_revision(bytes_from_string(answers[0])));
}

void keys_revert(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_detail *detail = &keys->detail;
    if (keys_has_found_deleted(keys)) {
        app_restore(app, buf_bytes(&keys->deleted.key), false, keys->deleted.revision - 1);
        return;
    }
    if (keys_defers(keys, 'b')) return;
    if (keys_shows_past(keys) && detail->state == KEY_DETAIL_NONE) {
        app_restore(app, key_node_path(keys_selected_node(keys)), true, keys->changes.revision);
        return;
    }
    if (keys_shows_past(keys)) {
        app_restore(app, buf_bytes(&detail->key), false, key_detail_version(detail, keys->version)->held_at);
        return;
    }

    struct unit_text before =
        units_grouped(keys->version > 0           ? detail->history[keys->version - 1].mod_revision
                      : detail->history_count > 0 ? detail->history[0].mod_revision
                                                  : detail->now.mod_revision - 1);
    key_detail_want_history(detail, keys->with_history = true);
    begin_change(keys, buf_bytes(&detail->key), false);
    app_prompt(app,
               &(struct app_field){.label = "restore the value of revision",
                                   .text = bytes_from_string(before.text),
                                   .check = check_revision},
               1, revert);
}

/* ---- Renaming and duplicating ---- */

/* Runs `mv` or `cp`. Both show what they would overwrite, and ask for confirmation. */
static void transfer(struct keys_view *keys, struct app *app, const char *command, const char *typed)
{
    struct bytes target = field_bytes(app, typed);
    const char *line = app_format(app, "%s%s -- %s %s", command, keys->changes_prefix ? " --prefix" : "",
                                  field_quoted(app, buf_bytes(&keys->change_key)), field_quoted(app, target));
    begin_change(keys, target, keys->changes_prefix);
    app_run(app, &(struct app_job){.line = line, .then = keys->changes_prefix ? NULL : select_changed});
}

static void move_to_name(struct view *view, struct app *app, const char *const *answers)
{
    transfer(keys_of(view), app, "mv", answers[0]);
}

static void copy_to_name(struct view *view, struct app *app, const char *const *answers)
{
    transfer(keys_of(view), app, "cp", answers[0]);
}

static void ask_for_name(struct keys_view *keys, struct app *app, const char *label,
                         void (*done)(struct view *view, struct app *app, const char *const *answers))
{
    const struct key_node *node = keys_selected_node(keys);
    begin_change(keys, key_node_path(node), node->is_directory);
    app_prompt(app,
               &(struct app_field){.label = label,
                                   .text = field_text(app, key_node_path(node)),
                                   .style = FIELD_PATH,
                                   .takes = WORD_KEY,
                                   .check = value_check_line},
               1, done);
}

void keys_rename(struct view *view, struct app *app)
{
    ask_for_name(keys_of(view), app, "new name", move_to_name);
}

void keys_duplicate(struct view *view, struct app *app)
{
    ask_for_name(keys_of(view), app, "name of the duplicate", copy_to_name);
}

/* ---- Exporting ---- */

const char *keys_why_not_export(const struct view *view)
{
    const struct key_node *nodes[KEYS_MARKED_MAX];
    size_t marked = keyspace_marked(((const struct keys_view *)view)->keyspace, nodes, KEYS_MARKED_MAX);
    if (keys_shows_past((const struct keys_view *)view))
        return "it exports the present keys; z returns to now";
    if (marked > KEYS_MARKED_MAX) return "too many rows are marked; export their prefix";
    for (size_t i = 0; marked > 1 && i < marked; i++)
        if (nodes[i]->is_directory) return "it takes one prefix, or several keys";
    return marked > 0 ? NULL : keys_why_no_row(view);
}

static void export_to_file(struct view *view, struct app *app, const char *const *answers)
{
    struct keys_view *keys = keys_of(view);
    if (app_file_exists(app, answers[0])) {
        app_message(app, MODEL_WARNING, "not done: %s already exists", answers[0]);
        return;
    }

    const char *line = app_format(app, "export --output %s %s", field_word(app, answers[0]),
                                  buf_string(&keys->export_operands));
    if (app_run(app, &(struct app_job){.line = line, .done = app_format(app, "exported to %s", answers[0])}))
        keyspace_unmark_all(keys->keyspace);
}

void keys_export(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct key_node *nodes[KEYS_MARKED_MAX];
    size_t count = keyspace_marked(keys->keyspace, nodes, KEYS_MARKED_MAX);
    if (count == 0) nodes[count++] = keys_selected_node(keys);

    buf_clear(&keys->export_operands);
    buf_append_string(&keys->export_operands, nodes[0]->is_directory ? "--prefix --" : "--exact --");
    for (size_t i = 0; i < count; i++)
        buf_printf(&keys->export_operands, " %s", field_quoted(app, key_node_path(nodes[i])));

    const char *what = count > 1 ? app_format(app, "%zu keys", count)
                                 : value_line_text(key_node_path(nodes[0]), app_scratch(app));
    app_prompt(app,
               &(struct app_field){.label = app_format(app, "export %.*s to file", SHOWN_KEY_BYTES_MAX, what),
                                   .text = BYTES_LITERAL("keys.json")},
               1, export_to_file);
}

/* ---- Deleting ---- */

static void delete_key(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const char *key = field_quoted(app, buf_bytes(&keys->change_key));
    run_transaction(app,
                    app_format(app, "mod(%s) = \"%" PRId64 "\"\n\ndel -- %s\n\n\n", key,
                               keys->change_revision, key),
                    (struct app_job){.title = app_format(app, "delete %s", shown_key(keys)),
                                     .done = app_format(app, "deleted %s", shown_key(keys)),
                                     .conflict = "the key was changed in the meantime"});
}

static void delete_counted(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct buf text = {0};
    const char *what = app_format(app, "%s %s", units_grouped(keys->deletion.keys).text,
                                  keys->deletion.keys == 1 ? "key" : "keys");
    deletion_write(&keys->deletion, &text);
    keyspace_unmark_all(keys->keyspace);
    run_transaction(app, buf_string(&text),
                    (struct app_job){.title = app_format(app, "delete %s", what),
                                     .done = app_format(app, "deleted %s", what),
                                     .conflict = "keys were added in the meantime"});
    buf_deinit(&text);
}

/* Names the first keys and prefixes of a deletion: "a, b, c and 4 more". */
static const char *name_ranges(struct app *app, const struct deletion *deletion)
{
    enum { NAMED_MAX = 3 };
    const char *names = "";
    for (size_t i = 0; i < deletion->count; i++) {
        if (i == NAMED_MAX) return app_format(app, "%s and %zu more", names, deletion->count - i);
        const char *separator = i + 1 < deletion->count ? ", " : " and ";
        names = app_format(app, "%s%s%s", names, i > 0 ? separator : "",
                           key_text(app, buf_bytes(&deletion->ranges[i].key)));
    }
    return names;
}

static void ask_to_delete_counted(struct keys_view *keys, struct app *app)
{
    int64_t number = keys->deletion.keys;
    if (number == 0) {
        app_message(app, MODEL_NOTE, "these keys have already been deleted");
        keys->view.type->reload(&keys->view, app);
    } else if (keys->deletes_marked) {
        app_ask_number(app, delete_counted, number,
                       app_format(app, "delete %s (%s %s)?", name_ranges(app, &keys->deletion),
                                  units_grouped(number).text, number == 1 ? "key" : "keys"));
    } else if (number == 1) {
        app_ask(app, delete_counted, "delete the only key with prefix %s?", shown_key(keys));
    } else {
        app_ask_number(app, delete_counted, number,
                       app_format(app, "delete ALL %s keys with prefix %s?", units_grouped(number).text,
                                  shown_key(keys)));
    }
}

void keys_handle_count(struct keys_view *keys, const struct key_answer *answer)
{
    enum deletion_state state = deletion_answer(&keys->deletion, answer);
    if (state == DELETION_FAILED)
        app_message(keys->view.app, MODEL_ALERT, "not done: the keys cannot be counted: %s", answer->error);
    if (state == DELETION_COUNTED && app_may_ask(keys->view.app, &keys->view))
        ask_to_delete_counted(keys, keys->view.app);
}

/* Starts counting the keys under the marked rows or, if none is marked, under the selected row. keys_handle_count
 * then asks for confirmation. */
static void count_to_delete(struct keys_view *keys, struct app *app)
{
    const struct key_node *nodes[KEYS_MARKED_MAX];
    size_t count = keyspace_marked(keys->keyspace, nodes, KEYS_MARKED_MAX);
    keys->deletes_marked = count > 0;
    if (count == 0) nodes[count++] = keys_selected_node(keys);
    begin_change(keys, key_node_path(nodes[0]), nodes[0]->is_directory);
    for (size_t i = 0; i < count; i++)
        deletion_add(&keys->deletion, key_node_path(nodes[i]), nodes[i]->is_directory);
    app_message(app, MODEL_NOTE, "counting the keys");
}

void keys_delete(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    if (keyspace_marked(keys->keyspace, NULL, 0) > 0 || keys->detail.state == KEY_DETAIL_NONE) {
        count_to_delete(keys, app);
    } else if (!keys_defers(keys, 'x')) {
        begin_change(keys, buf_bytes(&keys->detail.key), false);
        app_ask(app, delete_key, "delete %s?", shown_key(keys));
    }
}
