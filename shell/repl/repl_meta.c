/* The interactive shell's own commands, which begin with a backslash. */
#include "shell/repl/repl_internal.h"

#include "base/duration.h"
#include "base/quantity.h"
#include "base/text.h"
#include "shell/base/advice.h"
#include "shell/base/context.h"
#include "shell/base/value_options.h"
#include "shell/commands/commands.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/undo_journal.h"

#include <string.h>
#include <time.h>

static int help(struct repl *repl, const struct words *words);

/* ---- Settings: \timing, \pager, \secrets, \dry-run, \x and \format ---- */

static int toggle(struct repl *repl, const char *name, bool *value, const struct words *words)
{
    const char *word = words->count > 1 ? word_string(words, 1) : "";
    if (strcmp(word, "on") == 0)
        *value = true;
    else if (strcmp(word, "off") == 0)
        *value = false;
    else
        *value = !*value;
    repl_print(repl, "%s %s\n", name, *value ? "on" : "off");
    return SHELL_OK;
}

static int set_timing(struct repl *repl, const struct words *words)
{
    return toggle(repl, "timing", &repl->timing, words);
}

static int set_pager(struct repl *repl, const struct words *words)
{
    return toggle(repl, "pager", &repl->pager, words);
}

static int set_secrets(struct repl *repl, const struct words *words)
{
    bool shows = flag_bool(&repl->shell->session_flags, "show-secrets");
    struct buf reason = {0};
    int status = toggle(repl, "secrets", &shows, words);
    shell_set_option(repl->shell, "show-secrets", shows ? "true" : "false", &reason);
    buf_deinit(&reason);
    return status;
}

static int set_dry_run(struct repl *repl, const struct words *words)
{
    repl->prompt_time = 0;
    return toggle(repl, "dry run", &repl->is_dry, words);
}

static int set_expanded(struct repl *repl, const struct words *words)
{
    static const char *const names[] = {
        [REPL_EXPANDED_AUTO] = "auto", [REPL_EXPANDED_ON] = "on", [REPL_EXPANDED_OFF] = "off"};
    const char *word = words->count > 1 ? word_string(words, 1) : "";
    if (word[0] == 0)
        repl->expanded = repl->expanded == REPL_EXPANDED_ON ? REPL_EXPANDED_AUTO : REPL_EXPANDED_ON;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(names[i], word) == 0) repl->expanded = i;
    static const char *const meanings[] = {
        [REPL_EXPANDED_AUTO] = "tables that are too wide are shown record by record",
        [REPL_EXPANDED_ON] = "all tables are shown record by record",
        [REPL_EXPANDED_OFF] = "tables are always shown as tables",
    };
    repl_print(repl, "expanded %s: %s\n", names[repl->expanded], meanings[repl->expanded]);
    return SHELL_OK;
}

static int set_format(struct repl *repl, const struct words *words)
{
    struct buf reason = {0};
    if (words->count > 1) shell_set_option(repl->shell, "write-out", word_string(words, 1), &reason);
    repl_print(repl, "format %s\n", flag_string(&repl->shell->session_flags, "write-out"));
    buf_deinit(&reason);
    return SHELL_OK;
}

/* ---- Changing the cluster or the user: \connect, \endpoints and \login ---- */

/* Returns the id of the session's cluster, or 0 if no member answers. */
static uint64_t ask_cluster_id(struct repl *repl)
{
    Etcdserverpb__StatusResponse *response = NULL;
    struct client_error *error = repl_call(repl, CLIENT_STATUS, EMPTY_REQUEST, 0, repl->arena, &response);
    uint64_t id = error == NULL && response->header != NULL ? response->header->cluster_id : 0;
    client_error_free(error);
    return id;
}

/* Once another user has taken over, not even `\connect -` in a script may return to the first user unasked. */
static void forget_first_password(struct repl *repl)
{
    const struct flag_set *first = &repl->first.flags;
    if (strcmp(flag_string(first, "user"), flag_string(&repl->shell->session_flags, "user")) != 0)
        flag_find(first, "password")->string = "";
}

/* Reconnects the session, switching to repl->next_context if that is set. A NULL `endpoints` or `user` keeps
 * the current one. */
static int reconnect(struct repl *repl, const char *endpoints, const char *user)
{
    struct shell *shell = repl->shell;
    struct words options = {0};
    const char *const changes[][2] = {{"context", repl->next_context},
                                      {"endpoints", endpoints},
                                      {"user", user}};
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++)
        if (changes[i][1] != NULL)
            words_add(&options, repl->arena,
                      bytes_from_string(arena_printf(repl->arena, "--%s=%s", changes[i][0], changes[i][1])));

    repl_watch_stop_all(repl, "it used the earlier connection");
    bool has_plan = shell->dry_run != NULL && dry_run_has_changes(shell->dry_run);
    uint64_t cluster = has_plan ? ask_cluster_id(repl) : 0;
    const struct repl_connection before = {shell->session_flags, shell->session_options};
    int status = shell_reconnect(shell, &options);
    repl_prompt_deinit(repl);
    repl->prompt_time = 0;
    if (status != SHELL_OK) return status;
    repl->next_context = NULL;
    if (repl->first.flags.values == NULL) repl->first = before;
    if (repl->depth == 0 && shell->dry_run == NULL) forget_first_password(repl);
    repl->line.route = repl->line.refusal = NULL;
    buf_clear(&repl->route);

    /* A dry run keeps a separate plan for each cluster, so finish this one and begin another. */
    if (has_plan && ask_cluster_id(repl) != cluster) {
        dry_run_end(shell);
        repl_print(repl, "then on %s:\n", blocking_endpoint(shell->session, 0));
        dry_run_begin(shell);
    }
    return SHELL_OK;
}

static void print_connection(struct repl *repl, void (*print)(struct repl *repl, const char *format, ...))
{
    const struct client_options *options = &repl->shell->session_options;
    const char *context = flag_string(&repl->shell->session_flags, "context");
    print(repl, "connected to %s%s%s\n", context[0] != 0 ? context : options->endpoints[0],
          options->user != NULL ? " as " : "", options->user != NULL ? options->user : "");
}

/* Announces a switch of cluster or user to the user and the frontend, if `status` says that it succeeded.
 * Returns `status`. A dry run announces nothing, because it switches back at its end. */
static int announce_switch(struct repl *repl, int status)
{
    if (status != SHELL_OK || repl->frontend->on_switch == NULL || repl->shell->dry_run != NULL)
        return status;

    /* Clear the undo journal. Its own check of the cluster id is not enough, because two clusters may have
     * the same id. */
    undo_journal_forget(repl->shell->journal);
    print_connection(repl, repl_say);
    repl->frontend->on_switch(repl->frontend->context);
    return status;
}

int repl_follow_context(struct repl *repl)
{
    return repl->next_context == NULL ? SHELL_OK : announce_switch(repl, reconnect(repl, NULL, NULL));
}

static int reconnect_from(struct repl *repl, struct repl_connection earlier, const char *user)
{
    struct shell *shell = repl->shell;
    const struct repl_connection present = {shell->session_flags, shell->session_options};
    shell->session_flags = earlier.flags;
    shell->session_options = earlier.options;
    int status = reconnect(repl, NULL, user);
    if (status == SHELL_OK) return status;

    shell->session_flags = present.flags;
    shell->session_options = present.options;
    return status;
}

int repl_return_to(struct repl *repl, struct repl_connection earlier)
{
    repl->next_context = NULL;
    if (repl->shell->session_flags.values == earlier.flags.values) return SHELL_OK;

    /* If switching back fails, tell the frontend which cluster the session has stayed on. */
    int status = reconnect_from(repl, earlier, NULL);
    if (status != SHELL_OK) announce_switch(repl, SHELL_OK);
    return status;
}

/* Returns to the session's first connection. Outside a script file, the password is asked for again. */
static int return_to_first(struct repl *repl)
{
    const char *user = repl->depth == 0 ? repl->first.options.user : NULL;
    if (repl->first.flags.values == NULL) return reconnect(repl, NULL, NULL);

    bool lacks_password =
        repl->first.options.user != NULL && flag_string(&repl->first.flags, "password")[0] == 0;
    if (repl->depth > 0 && lacks_password)
        return repl_fail(repl, "this needs the password of %s: type \\connect - at the prompt",
                         repl->first.options.user);
    return reconnect_from(repl, repl->first, user);
}

static bool names_endpoints(struct repl *repl, const char *name)
{
    struct contexts contexts;
    error_free(contexts_read(&contexts, repl->arena, repl->shell->environment));
    return contexts_find(&contexts, name) == NULL && strchr(name, ':') != NULL;
}

static int connect_to(struct repl *repl, const struct words *words)
{
    const char *name = words->count > 1 ? arena_string(repl->arena, words->items[1]) : "";
    if (name[0] != 0) repl->next_context = NULL;

    int status;
    if (strcmp(name, "-") == 0) {
        status = announce_switch(repl, return_to_first(repl));
    } else if (names_endpoints(repl, name)) {
        /* Unlike \endpoints, drop the user, so that the password is not sent to these endpoints. */
        status = announce_switch(repl, reconnect(repl, name, ""));
    } else {
        if (name[0] != 0) repl->next_context = name;
        status = repl_follow_context(repl);
        if (name[0] != 0) repl->next_context = NULL;
    }

    if (status == SHELL_OK && (name[0] == 0 || repl->frontend->on_switch == NULL))
        print_connection(repl, repl_print);
    return status;
}

static int set_endpoints(struct repl *repl, const struct words *words)
{
    int status = words->count > 1 ? announce_switch(repl, reconnect(repl, word_string(words, 1), NULL))
                                  : repl_follow_context(repl);
    struct blocking_client *client = repl->shell->session;
    for (size_t i = 0; i < blocking_endpoint_count(client); i++)
        repl_print(repl, "%s\n", blocking_endpoint(client, i));
    return status;
}

static int login(struct repl *repl, const struct words *words)
{
    const char *user = flag_string(&repl->shell->session_flags, "user");
    if (words->count < 2) {
        if (user[0] == 0)
            repl_print(repl, "not logged in; \\login USER asks for the password\n");
        else
            repl_print(repl, "logged in as %.*s\n", (int)strcspn(user, ":"), user);
        return SHELL_OK;
    }

    /* Log in at the endpoints of the line's route, which names another member if none of the given endpoints
     * answers. */
    struct repl_connection routed = {repl->shell->session_flags, repl->shell->session_options};
    struct flag_value endpoints = *flag_find(&routed.flags, "endpoints");
    endpoints.changed = false;
    if (repl->line.route != NULL && repl->line.refusal == NULL && routed.options.dial_file == NULL &&
        flag_set_assign(&routed.flags, &endpoints, repl->line.route, NULL)) {
        routed.options.endpoints = endpoints.list;
        routed.options.endpoint_count = endpoints.list_size;
    }
    return announce_switch(repl, reconnect_from(repl, routed, word_string(words, 1)));
}

/* ---- \watch: repeating the last command ---- */

static int watch(struct repl *repl, const struct words *words)
{
    enum { SECONDS_DEFAULT = 2 };
    int64_t every = SECONDS_DEFAULT * SECOND;
    const char *word = words->count > 1 ? word_string(words, 1) : "2";
    bool good = call_succeeds(quantity_parse_duration(word, SECOND, &every)) && every > 0;
    if (!good) return repl_fail(repl, "\\watch takes seconds, or a duration like 500ms");
    if (repl->repeats) return repl_fail(repl, "\\watch cannot repeat itself");
    if (repl->last_line.size == 0)
        return repl_fail(repl, "\\watch repeats the last command, but there is none yet");
    struct buf line = {0};
    buf_append_bytes(&line, buf_bytes(&repl->last_line));
    int status = SHELL_OK;
    const char *shown = repl_without_secret(buf_string(&line), repl->arena);
    bool pager = repl->pager;
    repl->pager = false;
    repl->repeats = true;
    do {
        time_t now = time(NULL);
        struct tm parts;
        char clock[16];
        strftime(clock, sizeof(clock), "%H:%M:%S", localtime_r(&now, &parts));
        repl_print(repl, "-- %s  %s   (Ctrl-C to stop)\n", clock, shown);
        status = repl_run_text(repl, buf_bytes(&line));
    } while (!repl->quits && repl->output.failure == 0 && !repl_was_interrupted(repl) &&
             repl_pause(repl, every));
    repl->repeats = false;
    repl->pager = pager;
    buf_deinit(&line);
    return status;
}

/* ---- The other backslash commands, and their table ---- */

static int run_file(struct repl *repl, const struct words *words)
{
    struct repl_file file = {.is_dry = words->count == 3};
    for (size_t i = 1; i < words->count; i++)
        if (strcmp(word_string(words, i), "--dry-run") != 0) file.path = word_string(words, i);
    return repl_source(repl, &file);
}

static int set_variable(struct repl *repl, const struct words *words)
{
    enum { WIDTH = 100 };
    if (words->count == 3) {
        variables_set(&repl->variables, word_string(words, 1), words->items[2]);
        return SHELL_OK;
    }
    if (repl->variables.first == NULL) repl_say(repl, "(no variables; id=$(lease grant 1h) sets $id)\n");
    for (const struct variable *variable = repl->variables.first; variable != NULL;
         variable = variable->hh.next) {
        struct buf value = {0};
        if (!value_options_of_session(repl->shell).shows_secrets &&
            value_holds_secret(BYTES_EMPTY, buf_bytes(&variable->value)))
            buf_append_string(&value, "(masked; \\secrets on shows it)");
        else
            repl_format_value(repl, &value, buf_bytes(&variable->value), WIDTH);
        if (variable->is_set) repl_print(repl, "%s=%s\n", variable->name, buf_string(&value));
        buf_deinit(&value);
    }
    return SHELL_OK;
}

static int run_command(struct repl *repl, const struct words *words)
{
    struct arena *arena = arena_new();
    struct words renamed = {0};
    words_add(&renamed, arena, bytes_from_string(repl_meta_command(word_string(words, 0))->name));
    /* Insert "--" before a key, since it may begin with a dash. */
    if (repl_meta_argument_kind(word_string(words, 0)) == WORD_KEY)
        words_add(&renamed, arena, BYTES_LITERAL("--"));
    for (size_t i = 1; i < words->count; i++) words_add(&renamed, arena, words->items[i]);
    int status = shell_run(repl->shell, &renamed);
    arena_free(arena);
    return status;
}

static int list_watches(struct repl *repl, const struct words *words)
{
    (void)words;
    repl_watch_list(repl);
    return SHELL_OK;
}

static int stop_watch(struct repl *repl, const struct words *words)
{
    uint64_t number = 0;
    if (!text_parse_uint64(word_string(words, 1), 10, &number, NULL) || number > UINT32_MAX)
        return repl_fail(repl, "\\unwatch needs the number of a watch; \\watches lists them");
    return repl_watch_stop(repl, (unsigned)number);
}

static bool read_exit_code(const struct words *words, int *code)
{
    uint64_t number = 0;
    bool good = text_parse_uint64(word_string(words, 1), 10, &number, NULL) && number <= UINT8_MAX;
    if (good) *code = (int)number;
    return good;
}

static int quit(struct repl *repl, const struct words *words)
{
    if (words->count > 1) read_exit_code(words, &repl->exit_code);
    repl->quits = true;
    return SHELL_OK;
}

static const struct meta {
    const char *name;
    const char *arguments;
    const char *summary;
    int (*run)(struct repl *repl, const struct words *words);
    enum word_kind argument_kind;
    const char *choices;
    const struct command *command; /* the etcdctl command for which this is an alias, or NULL */
} metas[] = {
    {"\\?", "", "this list; help lists etcdctl's commands", help, WORD_TEXT, NULL, NULL},
    {"\\ls", "[-l] [PREFIX]", "list keys one path segment deep (also ls)", repl_list, WORD_KEY, NULL, NULL},
    {"\\history", "KEY", "show every retained value of a key, with what changed", repl_show_history, WORD_KEY,
     NULL, NULL},
    {"\\e", "KEY", "edit a value in $EDITOR, see what changed, put it back (also edit)", run_command,
     WORD_KEY, NULL, &command_edit},
    {"\\undo", "[--dry-run]", "undo the last change to keys (also undo)", run_command, WORD_TEXT, "--dry-run",
     &command_undo},
    {"\\dry-run", "[on|off]", "typed and pasted commands only show what they would change", set_dry_run,
     WORD_TEXT, "on off", NULL},
    {"\\set", "[NAME TEXT]", "list the variables, or set one (also NAME=TEXT, NAME=$(COMMAND))", set_variable,
     WORD_TEXT, NULL, NULL},
    {"\\watch", "[SECONDS]", "repeat the last command at an interval", watch, WORD_TEXT, NULL, NULL},
    {"\\watches", "", "list background watches (started by: watch ... &)", list_watches, WORD_TEXT, NULL,
     NULL},
    {"\\unwatch", "N", "stop a background watch", stop_watch, WORD_TEXT, NULL, NULL},
    {"\\i", "FILE", "run the commands in a file; with --dry-run, show what they would change", run_file,
     WORD_FILE, NULL, NULL},
    {"\\format", "[FORMAT]", "set the output format: simple, fields, json, protobuf or table", set_format,
     WORD_TEXT, "simple fields json protobuf table", NULL},
    {"\\x", "[on|off|auto]", "show tables record by record: always, never, if too wide", set_expanded,
     WORD_TEXT, "on off auto", NULL},
    {"\\pager", "[on|off]", "send long output through $PAGER", set_pager, WORD_TEXT, "on off", NULL},
    {"\\secrets", "[on|off]", "show the values of Kubernetes Secrets instead of masking them", set_secrets,
     WORD_TEXT, "on off", NULL},
    {"\\timing", "[on|off]", "show how long each command took", set_timing, WORD_TEXT, "on off", NULL},
    {"\\connect", "[CONTEXT]", "move to a context or to endpoints; - returns to the first", connect_to,
     WORD_TEXT, NULL, NULL},
    {"\\endpoints", "[LIST]", "show or change the endpoints", set_endpoints, WORD_TEXT, NULL, NULL},
    {"\\login", "[USER]", "log in as another user; prompts for the password", login, WORD_USER, NULL, NULL},
    {"\\q", "[STATUS]", "quit (also exit, Ctrl-D)", quit, WORD_TEXT, NULL, NULL},
};

enum { METAS = sizeof(metas) / sizeof(metas[0]) };

static int help(struct repl *repl, const struct words *words)
{
    if (words->count > 1)
        shell_hint(repl->shell, "the arguments of \\? are ignored; `help COMMAND` explains one command");
    for (size_t i = 0; i < METAS; i++)
        repl_print(repl, "%-11s %-14s %s\n", metas[i].name, metas[i].arguments, metas[i].summary);
    repl_print(
        repl, "\n%s",
        "Commands are chained as in a shell: get a; get b   put a 1 && get a   get --prefix / | less\n"
        "get a > FILE   put a < FILE   watch --prefix / &   'quoted text'   {\"json\": \"needs none\"}\n"
        "id=$(lease grant 1h); put a 1 --lease=$id   txn if value(a) = 1 then del a else get a end\n");
    return SHELL_OK;
}

/* Finds a command by its name or an unambiguous beginning. *matches is the number of names that begin with
 * it. */
static const struct meta *find(const char *name, size_t *matches)
{
    static const char *const aliases[][2] = {{"?", "\\?"}, {"ls", "\\ls"}, {"exit", "\\q"}, {"quit", "\\q"}};
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++)
        if (strcmp(aliases[i][0], name) == 0) name = aliases[i][1];
    const struct meta *found = NULL;
    *matches = 0;
    /* Do not treat another program's command as an abbreviation: psql's \d would match \dry-run and end a dry
     * run. */
    if (name[0] != '\\' || advice_on_foreign_command(bytes_from_string(name)) != NULL) return NULL;
    for (size_t i = 0; i < METAS; i++) {
        if (strcmp(metas[i].name, name) == 0) {
            *matches = 1;
            return &metas[i];
        }
        if (strncmp(metas[i].name, name, strlen(name)) != 0 || name[1] == 0) continue;
        found = &metas[i];
        (*matches)++;
    }
    return *matches == 1 ? found : NULL;
}

const char *repl_meta_name(size_t index)
{
    return index < METAS ? metas[index].name : NULL;
}

const char *repl_meta_full_name(const char *name)
{
    size_t matches;
    const struct meta *meta = find(name, &matches);
    return meta != NULL ? meta->name : "";
}

enum word_kind repl_meta_argument_kind(const char *name)
{
    size_t matches;
    const struct meta *meta = find(name, &matches);
    return meta != NULL ? meta->argument_kind : WORD_TEXT;
}

const struct command *repl_meta_command(const char *name)
{
    size_t matches;
    const struct meta *meta = find(name, &matches);
    return meta != NULL ? meta->command : NULL;
}

const char *repl_meta_choices(const char *name)
{
    size_t matches;
    const struct meta *meta = find(name, &matches);
    return meta != NULL ? meta->choices : NULL;
}

static const char *check_set(const struct words *words)
{
    if (words->count == 1) return NULL;
    if (words->count != 3 || words->items[1].size == 0 ||
        line_name_size(words->items[1]) != words->items[1].size)
        return "a variable takes a name and one value, quoted if it contains spaces: NAME='two words'";
    bool is_option = bytes_starts_with(words->items[1], BYTES_LITERAL("ETCDCTL_")) &&
                     strcmp(word_string(words, 1), "ETCDCTL_API") != 0;
    return is_option ? "this would not change the connection; \\endpoints and \\login do" : NULL;
}

/* Checks the arguments of a backslash command, and returns an error message or NULL. Except for \set, each
 * takes at most one argument, not counting --dry-run. */
static const char *check_arguments(const struct meta *meta, const struct words *words, struct arena *arena)
{
    size_t count = words->count - 1;
    const char *name = word_string(words, 0), *word = count > 0 ? word_string(words, 1) : "";
    bool is_known = count > 0 && strchr(word, '$') == NULL;
    int code = 0;
    if (meta->run == set_variable) return check_set(words);
    for (size_t i = 1; i < words->count && (meta->run == run_file || meta->command == &command_undo); i++)
        if (strcmp(word_string(words, i), "--dry-run") == 0) count--;
    if (meta->run == run_file)
        return count != 1 || words->count > 3 ? "\\i takes a file, and optionally --dry-run" : NULL;
    if (meta->command == &command_undo)
        return count > 0 ? "\\undo reverts one command at a time; its only option is --dry-run" : NULL;
    if (meta->run == repl_list) return repl_list_arguments(words, &(struct bytes){0}, &(bool){false});
    if (meta->run == set_endpoints && count > 1) return "endpoints are separated by commas, without spaces";
    if (meta->run == login && count > 1) return "\\login takes a user, and then asks for the password";
    if (meta->run == quit && is_known && !read_exit_code(words, &code))
        return arena_printf(arena, "%s takes a status from 0 to 255", name);
    if (meta->choices != NULL && is_known && !word_is_listed(meta->choices, bytes_from_string(word), false))
        return arena_printf(arena, "%s takes one of: %s", meta->name, meta->choices);
    bool takes_one = meta->arguments[0] != 0, needs_one = takes_one && meta->arguments[0] != '[';
    if (meta->run == help || (count <= takes_one && count >= needs_one)) return NULL;
    return arena_printf(arena, "%s takes %s; \\? lists the shell's commands", meta->name,
                        takes_one ? meta->arguments : "no arguments");
}

static const char *explain_unknown(const char *name, struct arena *arena)
{
    struct bytes plain = bytes_from_string(name + 1);
    const char *instead = advice_on_foreign_command(bytes_from_string(name));
    if (instead == NULL) instead = advice_on_foreign_command(plain);
    for (size_t i = 0; instead == NULL && command_root.children[i] != NULL; i++)
        if (strcmp(command_root.children[i]->name, name + 1) == 0)
            instead = arena_printf(arena, "%s is typed without a backslash", name + 1);
    for (size_t i = 0; instead == NULL && i < METAS; i++)
        if (plain.size > 2 && advice_is_near(metas[i].name + 1, plain))
            instead = arena_printf(arena, "did you mean %s?", metas[i].name);
    return arena_printf(arena, "there is no %s; %s", name,
                        instead != NULL ? instead : "\\? lists the shell's commands");
}

const char *repl_meta_check(const struct words *words, struct arena *arena)
{
    size_t matches;
    const char *name = word_string(words, 0);
    const struct meta *meta = find(name, &matches);
    if (meta != NULL) return check_arguments(meta, words, arena);
    if (matches == 0) return explain_unknown(name, arena);
    const char *text = arena_printf(arena, "%s could be", name);
    for (size_t i = 0; i < METAS; i++)
        if (strncmp(metas[i].name, name, strlen(name)) == 0)
            text = arena_printf(arena, "%s %s", text, metas[i].name);
    return text;
}

int repl_meta(struct repl *repl, const struct words *words)
{
    struct arena *arena = arena_new();
    /* Check again, because variables have been expanded since the script was checked. */
    const char *mistake = repl_meta_check(words, arena);
    size_t matches;
    const struct meta *meta = find(word_string(words, 0), &matches);
    int status = mistake != NULL || meta == NULL ? repl_fail(repl, "%s", mistake) : meta->run(repl, words);
    arena_free(arena);
    return status;
}
