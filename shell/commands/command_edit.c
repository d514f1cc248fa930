/* edit: changes a value in the user's editor. */
#include "api/json_scan.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/temporary.h"
#include "shell/base/environment.h"
#include "shell/base/program.h"
#include "shell/commands/commands.h"
#include "shell/present/difference.h"
#include "shell/transfer/key_reader.h"
#include "shell/transfer/plan.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <yaml.h>

/* ---- Formats that an edit can break ---- */

/* check_json and check_yaml return the syntax error, or NULL. */
static const char *check_json(struct bytes text, struct arena *arena)
{
    json_error_t error;
    json_t *parsed = json_loadb(text.size > 0 ? (const char *)text.data : "", text.size,
                                JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, &error);
    if (parsed == NULL)
        return arena_printf(arena, "line %d, column %d: %s", error.line, error.column, error.text);
    json_decref(parsed);
    return NULL;
}

static const char *check_yaml(struct bytes text, struct arena *arena)
{
    yaml_parser_t parser;
    if (text.size == 0 || !yaml_parser_initialize(&parser)) return NULL;
    yaml_parser_set_input_string(&parser, text.data, text.size);
    yaml_event_t event;
    bool is_whole = false;
    while (!is_whole && yaml_parser_parse(&parser, &event)) {
        is_whole = event.type == YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
    }
    const char *mistake = is_whole
                              ? NULL
                              : arena_printf(arena, "line %zu, column %zu: %s", parser.problem_mark.line + 1,
                                             parser.problem_mark.column + 1, parser.problem);
    yaml_parser_delete(&parser);
    return mistake;
}

struct format {
    const char *name;
    const char *extension; /* of the temporary file, for the editor's syntax highlighting */
    const char *(*check)(struct bytes text, struct arena *arena);
};

static const struct format json = {"JSON", ".json", check_json}, yaml = {"YAML", ".yaml", check_yaml},
                           plain = {"text", "", NULL};

/* Detects the format of the stored value. Returns NULL if it is not text. */
static const struct format *format_of(const struct record *record, struct arena *arena)
{
    if (record == NULL) return &plain;
    if (check_json(record->value, arena) == NULL) return &json;
    struct value *value =
        value_decode(record->key, record->value, 0, &(struct value_options){.shows_secrets = true});
    enum value_form form = value_form(value);
    bool is_text = form < VALUE_BINARY && !value_is_unpacked(value);
    value_free(value);
    if (!is_text) return NULL;
    return form == VALUE_YAML && check_yaml(record->value, arena) == NULL ? &yaml : &plain;
}

/* ---- Line endings ---- */

/* The line ending at the end of the text: CR LF, LF, CR, or none. */
static struct bytes final_ending(struct bytes text)
{
    static const char *const endings[] = {"\r\n", "\n", "\r"};
    for (size_t i = 0; i < ARRAY_COUNT(endings); i++)
        if (bytes_ends_with(text, bytes_from_string(endings[i]))) return bytes_from_string(endings[i]);
    return BYTES_EMPTY;
}

/* Editors end the last line of a file, in the style of its other lines. Returns the ending that an editor has added
 * to `text`, which began as the value `old`. */
static struct bytes added_ending(struct bytes old, struct bytes text)
{
    if (bytes_ends_with(old, BYTES_LITERAL("\n"))) return BYTES_EMPTY;
    struct bytes ending = final_ending(text);
    bool is_old_ended_by_cr = bytes_ends_with(old, BYTES_LITERAL("\r"));

    if (bytes_equal(ending, BYTES_LITERAL("\r"))) {
        bool has_cr_lines = bytes_find_byte(old, '\r') != NULL && bytes_find_byte(old, '\n') == NULL;
        return has_cr_lines && !is_old_ended_by_cr ? ending : BYTES_EMPTY;
    }
    bool is_cr_of_value = is_old_ended_by_cr && !bytes_ends_with(text, BYTES_LITERAL("\r\r\n"));
    return ending.size > 0 && is_cr_of_value ? bytes_from_string("\n") : ending;
}

/* ---- JSON that is stored on one line ---- */

/* Where a program has put blanks into its JSON. Such a value is indented for the editor, and gets the same spacing
 * again afterwards. */
struct spacing {
    bool after_colon, after_comma;
    struct bytes ending;
};

static struct bytes join_json(struct bytes text, struct spacing spacing, struct arena *arena)
{
    struct buf line = {0};
    for (struct bytes token; (token = json_token(&text)).size > 0;) {
        buf_append_bytes(&line, token);
        if (token.data[0] == ':' && spacing.after_colon) buf_append_byte(&line, ' ');
        if (token.data[0] == ',' && spacing.after_comma) buf_append_byte(&line, ' ');
    }
    buf_append_bytes(&line, spacing.ending);
    return arena_take_bytes(arena, &line);
}

/* Returns the spacing that reproduces this valid JSON byte for byte. Returns NULL if there is none, as for JSON that
 * somebody has laid out by hand. */
static const struct spacing *spacing_of(struct bytes text, struct arena *arena)
{
    static const struct spacing usual[] = {{.after_colon = false},
                                           {.after_colon = true, .after_comma = true},
                                           {.after_colon = true},
                                           {.after_comma = true}};
    struct spacing *spacing = arena_alloc(arena, sizeof(*spacing));
    for (size_t i = 0; i < ARRAY_COUNT(usual); i++) {
        *spacing = usual[i];
        spacing->ending = final_ending(text);
        if (bytes_equal(join_json(text, *spacing, arena), text)) return spacing;
    }
    return NULL;
}

/* ---- The temporary file and the editor ---- */

struct edit {
    struct shell *shell;
    const struct record *before; /* NULL: the key is new */
    struct record after;
    const struct format *format;
    const struct spacing *spacing; /* of the stored JSON; NULL: the file has the bytes as they are stored */
    char *path;                    /* the temporary file; NULL until it is created */
    bool
        is_final; /* retrying with another value is pointless: a permission is missing, or the lease has ended */
};

static int fail_call(struct edit *edit, struct error *error)
{
    edit->is_final = edit->shell->denied != NULL;
    return shell_fail_error(edit->shell, SHELL_FAILED, error);
}

static struct bytes old_value(const struct edit *edit)
{
    return edit->before != NULL ? edit->before->value : BYTES_EMPTY;
}

/* Broken JSON stays as it was typed, because its tokens cannot be told apart. */
static bool is_indented_in_file(const struct edit *edit)
{
    return edit->spacing != NULL && check_json(edit->after.value, edit->shell->arena) == NULL;
}

static struct bytes text_for_file(const struct edit *edit)
{
    struct buf text = {0};
    if (is_indented_in_file(edit)) {
        value_write_indented(edit->after.value, &text);
        buf_append_byte(&text, '\n');
    } else {
        /* An ending that belongs to the new value is doubled, because read_file removes one. */
        buf_append_bytes(&text, edit->after.value);
        buf_append_bytes(&text, added_ending(old_value(edit), edit->after.value));
    }
    return arena_take_bytes(edit->shell->arena, &text);
}

static struct error *write_file(struct edit *edit)
{
    const char *folder = environment_get(edit->shell->environment, "TMPDIR");
    edit->path = arena_printf(edit->shell->arena, "%s/etcdctl-XXXXXX%s",
                              string_is_set(folder) ? folder : temporary_folder(), edit->format->extension);
    int descriptor = mkstemps(edit->path, (int)strlen(edit->format->extension));
    if (descriptor < 0)
        return error_system(errno, "create %s (set TMPDIR to choose the directory)", edit->path);
    struct bytes value = text_for_file(edit);
    errno = ENOSPC;
    int failure =
        value.size == 0 || write(descriptor, value.data, value.size) == (ssize_t)value.size ? 0 : errno;
    close(descriptor);
    if (failure != 0) unlink(edit->path);
    return failure == 0 ? NULL : error_system(failure, "write %s", edit->path);
}

static struct error *read_file(struct edit *edit, const char *path)
{
    enum { CHUNK = 64 * 1024 };
    FILE *file = fopen(path, "re");
    if (file == NULL) return error_system(errno, "read %s", path);
    struct buf text = {0};
    while (!feof(file) && !ferror(file)) text.size += fread(buf_reserve(&text, CHUNK), 1, CHUNK, file);
    struct error *error = ferror(file) ? error_system(errno, "read %s", path) : NULL;
    fclose(file);
    text.size -= added_ending(old_value(edit), buf_bytes(&text)).size;
    edit->after.value = arena_take_bytes(edit->shell->arena, &text);
    if (is_indented_in_file(edit))
        edit->after.value = join_json(edit->after.value, *edit->spacing, edit->shell->arena);
    return error;
}

static const char *editor_of(const struct shell *shell)
{
    const char *program = environment_get(shell->environment, "VISUAL");
    if (!string_is_set(program)) program = environment_get(shell->environment, "EDITOR");
    if (string_is_set(program)) return program;
    if (program_exists("vi")) return "vi";
    return program_exists("nano") ? "nano" : program_exists("busybox") ? "busybox vi" : "vi";
}

static struct error *run_editor(struct edit *edit)
{
    const struct shell_streams *streams = &edit->shell->streams;
    struct buf line = {0};
    buf_printf(&line, "%s '", editor_of(edit->shell));
    for (const char *at = edit->path; *at != 0; at++)
        buf_append_bytes(&line, *at == '\'' ? BYTES_LITERAL("'\\''") : bytes_of(at, 1));
    buf_append_byte(&line, '\'');
    bool succeeded = streams->run_editor != NULL
                         ? streams->run_editor(streams->context, buf_string(&line))
                         : system(buf_string(&line)) == 0; /* NOLINT(cert-env33-c): the user's own editor */
    buf_deinit(&line);
    if (succeeded) return read_file(edit, edit->path);
    error_free(read_file(edit, edit->path));
    return error_new(ERROR_OTHER,
                     "the editor (%s) failed, so nothing was written; set $EDITOR to use another",
                     editor_of(edit->shell));
}

/* ---- Confirming and storing the edited value ---- */

static bool is_changed(const struct edit *edit)
{
    return !bytes_equal(edit->after.value, old_value(edit));
}

/* Whether the edit would store a damaged Kubernetes object, or replace an object by bytes that are unrecognizable. */
static bool damages_object(const struct edit *edit)
{
    const struct value_options options = {.shows_secrets = true,
                                          .keyring = edit->shell->style.values.keyring};
    struct value *before = value_decode(edit->after.key, old_value(edit), 0, &options);
    struct value *after = value_decode(edit->after.key, edit->after.value, 0, &options);
    enum value_form was = value_form(before), is = value_form(after);
    bool was_object = was == VALUE_KUBERNETES || was == VALUE_ENCRYPTED || value_is_damaged(before);
    bool is_readable = is == VALUE_KUBERNETES || is == VALUE_JSON || is == VALUE_YAML;
    bool damages = value_is_damaged(after) || (was_object && !is_readable);
    value_free(before);
    value_free(after);
    return damages;
}

/* Shows the changes, warns of a syntax error, and asks whether to store the value. Sets *is_broken if the
 * value is no longer valid JSON or YAML. */
static bool confirm(struct edit *edit, bool may_reopen, bool *is_broken)
{
    struct shell *shell = edit->shell;
    if (damages_object(edit)) {
        *is_broken = false;
        shell_fail(
            shell, SHELL_FAILED,
            "the result is a damaged Kubernetes object, so nothing was written; if it is intended, use put");
        return false;
    }

    struct plan plan = plan_of(shell);
    plan_add(&plan, edit->after.key, edit->before, &edit->after);
    if (shell->streams.confirm != NULL) plan_show(&plan, SIZE_MAX);
    const char *mistake =
        edit->format->check != NULL ? edit->format->check(edit->after.value, shell->arena) : NULL;
    *is_broken = mistake != NULL;
    if (mistake == NULL) return shell_confirm(shell, "Put the new value?");
    shell_print_error(shell, "Warning: this is no longer valid %s: %s\n", edit->format->name, mistake);
    return shell_confirm(shell, "%sPut the broken %s?",
                         may_reopen ? "Answer no to return to the editor. " : "", edit->format->name);
}

static struct error *read_key(struct edit *edit, const struct record **record)
{
    struct records found = {0};
    TRY(plan_read(edit->shell, edit->after.key, BYTES_EMPTY, &found));
    *record = found.count > 0 ? found.items : NULL;
    return NULL;
}

static void show_version(struct edit *edit, const char *heading, struct bytes value)
{
    struct buf lines = {0}, text = {0};
    if (bytes_equal(old_value(edit), value))
        buf_append_string(&lines, "the value that you opened\n");
    else
        difference_values(&lines, edit->after.key, old_value(edit), value, &edit->shell->style.values, "->");
    difference_indent(&text, buf_bytes(&lines), 2);
    shell_print_error(edit->shell, "%s:\n%s", heading, buf_string(&text));
    buf_deinit(&lines);
    buf_deinit(&text);
}

/* Reports that someone else changed the key during the edit, and shows both versions. A retry then compares
 * against `now`, the key's current state, which the user has just seen. */
static int report_conflict(struct edit *edit, const struct record *now)
{
    struct shell *shell = edit->shell;
    if (now != NULL)
        show_version(edit,
                     arena_printf(shell->arena, "Their version, revision %lld", (long long)now->mod_revision),
                     now->value);
    else
        shell_print_error(shell, "Their version:\n  the key is deleted\n");
    show_version(edit, "Your version", edit->after.value);

    edit->before = now;
    if (now != NULL) edit->after.lease = now->lease;
    return shell_fail(shell, SHELL_FAILED,
                      "someone else %s the key while you were editing: nothing was written",
                      now != NULL ? "changed" : "deleted");
}

static int store_value(struct edit *edit)
{
    struct shell *shell = edit->shell;
    struct plan plan = plan_of(shell);
    const struct plan_change *change = plan_add(&plan, edit->after.key, edit->before, &edit->after);
    const struct record *now = NULL;

    /* If the key has been deleted meanwhile, its lease may have expired, so check the lease first. */
    struct error *error = edit->before == NULL ? plan_check_leases(&plan) : NULL;
    if (error == NULL) error = plan_apply(&plan);
    if (error == NULL && change->state == PLAN_CONFLICT) error = read_key(edit, &now);
    if (error != NULL) return fail_call(edit, error);
    if (change->state == PLAN_CONFLICT) return report_conflict(edit, now);

    if (change->state == PLAN_LEASE_ENDED) {
        edit->is_final = true;
        return shell_fail(shell, SHELL_FAILED, "the key's lease has ended, so nothing was written");
    }

    shell_print(shell, "OK\n");
    return SHELL_OK;
}

static int leave_unchanged(struct edit *edit)
{
    shell_print(edit->shell, "not changed\n");
    return SHELL_OK;
}

/* Runs the editor. If the user declines to store invalid JSON or YAML, the editor reopens, until it exits without
 * changes. */
static int edit_file(struct edit *edit)
{
    for (bool may_reopen = true, is_broken = true; may_reopen && is_broken && !edit->shell->interrupted;) {
        struct bytes last = edit->after.value;
        struct error *error = run_editor(edit);
        if (error != NULL) return shell_fail_error(edit->shell, SHELL_FAILED, error);
        if (!is_changed(edit)) return leave_unchanged(edit);
        may_reopen = !bytes_equal(last, edit->after.value);
        if (confirm(edit, may_reopen, &is_broken)) return store_value(edit);
    }
    return SHELL_FAILED;
}

/* Reads the key, and checks that it may be edited. */
static int open_key(struct edit *edit, const struct invocation *line)
{
    struct shell *shell = edit->shell;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct error *error = read_key(edit, &edit->before);
    if (error != NULL) return fail_call(edit, error);

    if (!shell->style.values.shows_secrets && value_holds_secret(edit->after.key, old_value(edit)))
        return shell_fail(shell, SHELL_FAILED, "editing would show the Secret: %s allows it",
                          shell->streams.follows_context ? "\\secrets on" : "--show-secrets");
    if (value_holds_damage(edit->after.key, old_value(edit), shell->style.values.keyring))
        shell_print_error(shell, "Warning: the value is a damaged Kubernetes object\n");
    const struct format *format = format_of(edit->before, shell->arena);
    if (format == NULL &&
        !shell_confirm(shell, "The value is not text, and an editor may damage it. Edit it?"))
        return SHELL_FAILED;

    if (format != NULL) edit->format = format;
    if (edit->before != NULL) edit->after.lease = edit->before->lease;
    return SHELL_OK;
}

static int edit_in_editor(struct edit *edit, const struct invocation *line)
{
    int status = open_key(edit, line);
    edit->after.value = old_value(edit);
    if (status != SHELL_OK) return status;
    if (edit->format == &json) edit->spacing = spacing_of(old_value(edit), edit->shell->arena);

    struct error *error =
        flag_changed(&line->flags, "resume") ? read_file(edit, flag_string(&line->flags, "resume")) : NULL;
    if (error == NULL) error = write_file(edit);
    if (error == NULL) return edit_file(edit);

    edit->after.value = old_value(edit);
    return shell_fail_error(edit->shell, SHELL_FAILED, error);
}

/* ---- Storing a value from --value, without an editor ---- */

/* Fails if the key has changed since revision `opened`, which the user was editing. */
static int check_revision(struct edit *edit, int64_t opened)
{
    const struct record *now = edit->before;
    if (opened == (now != NULL ? now->mod_revision : 0)) return SHELL_OK;

    /* Read the value that the user started from, as the base for both diffs. If it has been compacted, both
     * versions are shown in full. */
    struct records then = {0};
    if (opened > 0)
        error_free(keys_read_range(plan_client(edit->shell), edit->after.key, BYTES_EMPTY, opened, SIZE_MAX,
                                   edit->shell->arena, &then));
    edit->before = then.count > 0 ? then.items : NULL;
    if (edit->before != NULL) edit->after.lease = edit->before->lease;
    return report_conflict(edit, now);
}

/* Lets the user edit the value again after a failure. Returns false if the user cancels, cannot be asked, or
 * would fail anyway. */
static bool ask_again(struct edit *edit)
{
    struct shell *shell = edit->shell;
    if (shell->streams.ask == NULL || shell->interrupted || edit->is_final) return false;

    struct buf text = {0};
    buf_append_bytes(&text, edit->after.value);
    bool goes_on = shell->streams.ask(shell->streams.context, SHELL_ASKS_VALUE, "your value", &text);
    if (goes_on) edit->after.value = arena_copy(shell->arena, buf_bytes(&text));
    buf_deinit(&text);
    return goes_on;
}

static int edit_value(struct edit *edit, const struct invocation *line)
{
    edit->after.value = bytes_from_string(flag_string(&line->flags, "value"));
    int status;
    while ((status = open_key(edit, line)) != SHELL_OK)
        if (!ask_again(edit)) return status;

    if (flag_changed(&line->flags, "mod-revision"))
        status = check_revision(edit, flag_int(&line->flags, "mod-revision"));
    while (status == SHELL_OK || ask_again(edit)) {
        bool is_broken;
        if (!is_changed(edit)) return leave_unchanged(edit);
        if (!confirm(edit, false, &is_broken)) return SHELL_FAILED;
        status = store_value(edit);
        if (status == SHELL_OK) break;
    }
    return status;
}

/* ---- The command ---- */

static void save_unsent_text(struct edit *edit)
{
    struct error *error = edit->path == NULL ? write_file(edit) : NULL;
    /* --resume would create the key anew, without a lease. */
    bool was_leased_and_deleted = edit->before == NULL && edit->after.lease != 0;
    if (error == NULL && was_leased_and_deleted)
        shell_print_error(edit->shell,
                          "Your text is saved in %s\n(the key had the lease %llx; put KEY --lease=ID < FILE "
                          "creates it again)\n",
                          edit->path, (unsigned long long)edit->after.lease);
    else if (error == NULL)
        shell_print_error(edit->shell, "Your text is saved in %s\n(edit KEY --resume FILE opens it again)\n",
                          edit->path);
    else
        shell_print_error(edit->shell, "Your text cannot be saved (%s). It was:\n%s\n", error->text,
                          arena_string(edit->shell->arena, edit->after.value));
    error_free(error);
}

/* A Secret is left in a file only if the user asks for that. */
static bool may_save_text(struct edit *edit)
{
    struct shell *shell = edit->shell;
    if (!value_holds_secret(edit->after.key, edit->after.value)) return true;
    if (shell->streams.confirm != NULL &&
        shell_confirm(shell, "Your text is a Secret. Save it in a file for --resume?"))
        return true;
    shell_print_error(shell, "Your text is a Secret, so it was not saved in a file\n");
    return false;
}

static int run_edit(struct shell *shell, const struct invocation *line)
{
    struct edit edit = {.shell = shell, .after = {.key = line->words.items[0]}, .format = &plain};
    int status = flag_changed(&line->flags, "value") ? edit_value(&edit, line) : edit_in_editor(&edit, line);
    bool is_argument = flag_changed(&line->flags, "value") && shell->streams.manner == SHELL_ONE_SHOT;
    if (status != SHELL_OK && is_changed(&edit) && !is_argument && may_save_text(&edit))
        save_unsent_text(&edit);
    else if (edit.path != NULL)
        unlink(edit.path);
    return status;
}

static const char *check_edit(const struct invocation *line)
{
    bool has_value = flag_changed(&line->flags, "value");
    if (has_value && flag_changed(&line->flags, "resume")) return "give --value or --resume, not both";
    if (!has_value && flag_changed(&line->flags, "mod-revision")) return "--mod-revision needs --value";
    return line->words.count == 1 && line->words.items[0].size > 0 ? NULL : "edit takes one key";
}

static const struct flag edit_flags[] = {
    {"value", 0, FLAG_STRING, "", "use this text instead of opening the editor", NULL},
    {"mod-revision", 0, FLAG_INT, "0",
     "with --value: write only if the key is still at this revision; 0 means that it does not exist", NULL},
    {"resume", 0, FLAG_STRING, "", "open the text that a failed edit has saved in this file", NULL},
    {0},
};

const struct command command_edit = {
    .name = "edit",
    .topic = TOPIC_KEYS,
    .usage = "[options] <key>",
    .summary = "Edits or creates a value in $VISUAL or $EDITOR",
    .examples = "edit /app/config",
    .description = "On a terminal it shows what changed and asks for confirmation. It warns if JSON or YAML "
                   "no longer parses, and writes no damaged Kubernetes object. The key keeps its lease. If "
                   "someone else has changed it in the "
                   "meantime, nothing is written: both versions are shown, and your text is saved in a file.",
    .flags = edit_flags,
    .check = check_edit,
    .run = run_edit,
    .properties = COMMAND_ASKS | COMMAND_HANDLES_SIGNALS,
    .takes = {WORD_KEY},
};
