#include "api/release.h"
#include "base/escape.h"
#include "base/quantity.h"
#include "base/shell_word.h"
#include "config.h"

#include "tui/options.h"

#include "base/text.h"
#include "base/utf8_locale.h"
#include "shell/base/environment.h"
#include "shell/base/help.h"
#include "tools/triage/collect/collect.h"
#include "tui/app/app.h"

#include <stdio.h>
#include <stdlib.h>

extern char **environ;

static const struct flag own_flags[] = {
    {"interval", 'd', FLAG_DURATION, "1s", "time between refreshes (100ms to 1h)", NULL},
    {"once", 0, FLAG_BOOL, "false", "print the diagnosis once; exit status 0 if healthy, 1 if not", NULL},
    {"output", 'o', FLAG_STRING, "text", "format of --once (text, json)", "text json"},
    {"read-only", 0, FLAG_BOOL, "false", "refuse everything that would change the cluster", NULL},
    {"theme", 0, FLAG_STRING, "auto", "colour theme (auto, dark, light, mono, colour-blind)",
     "auto dark light mono colour-blind"},
    {"record", 0, FLAG_STRING, "", "record everything that is shown, except keys and values, to this file",
     NULL},
    {"replay", 0, FLAG_STRING, "", "play back a recording, without connecting to the cluster", NULL},
    {"ascii", 0, FLAG_BOOL, "false", "use only ASCII characters", NULL},
    {"version", 0, FLAG_BOOL, "false", "print the version", NULL},
    {0},
};

static int mistake(const char *what)
{
    escape_printf(stderr, "etcdtop: %s\nTry 'etcdtop --help'.\n", what);
    return OPTIONS_MISTAKE;
}

static void print_help(struct arena *arena)
{
    struct buf out = {0};
    buf_append_string(
        &out, "etcdtop - watch an etcd cluster\n\n"
              "Usage: etcdtop [options]\n"
              "       etcdtop [options] PATH...        the past, from logs, bundles or data directories\n"
              "       etcdtop lab [options] [FILE]     a Raft laboratory: see etcdtop lab --help\n"
              "\nOptions:\n");
    for (const struct flag *flag = own_flags; flag->name != NULL; flag++) {
        char name[64];
        if (flag->shorthand != 0)
            snprintf(name, sizeof(name), "-%c, --%s", flag->shorthand, flag->name);
        else
            snprintf(name, sizeof(name), "    --%s", flag->name);
        buf_printf(&out, "  %-24s %s", name, flag->help);
        if (flag->type != FLAG_BOOL && flag->initial[0] != 0) buf_printf(&out, ", default %s", flag->initial);
        buf_append_byte(&out, '\n');
    }
    buf_append_string(&out,
                      "\nThe same as in etcdctl, with the same ETCDCTL_ variables (but -d is --interval):\n");
    help_global_options(&out, arena);
    fwrite(out.data, 1, out.size, stdout);
    buf_deinit(&out);
}

/* Whether commands get this option as it was given. They get login and endpoints in other ways. */
static bool is_passed_on(const struct options *options, const struct flag *flag)
{
    /* Secure discovery also sets the name that certificates must have, and no other option does. */
    if (strcmp(flag->name, "discovery-srv") == 0) return options->client.tls.server_name != NULL;
    static const char *const others[] = {"user", "password", "auth-jwt-token", "endpoints",
                                         "from", "context",  "local"};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        if (strcmp(flag->name, others[i]) == 0) return false;
    return true;
}

/* The variables of options may be meant for an earlier cluster. */
static bool is_variable_passed_on(const struct options *options, const char *variable)
{
    for (const struct flag *flag = command_global_flags; flag->name != NULL; flag++) {

        const char *name = environment_name(flag, options->arena);
        if (strncmp(variable, name, strlen(name)) == 0 && variable[strlen(name)] == '=') return false;
    }
    return true;
}

/* Copies the environment and adds the login, so that a password that was entered at the start is not
 * requested again. */
static void keep_environment(struct options *options)
{
    static const char user[] = "ETCDCTL_USER=", password[] = "ETCDCTL_PASSWORD=";
    const struct client_options *client = &options->client;
    size_t count = 0, kept = 0;
    while (environ[count] != NULL) count++;
    options->environment = arena_alloc(options->arena, (count + 4) * sizeof(*options->environment));
    for (size_t i = 0; i < count; i++)
        if (is_variable_passed_on(options, environ[i])) options->environment[kept++] = environ[i];
    if (client->user != NULL) {
        options->environment[kept++] = arena_printf(options->arena, "%s%s", user, client->user);
        options->environment[kept++] = arena_printf(options->arena, "%s%s", password, client->password);
    }
    if (client->token != NULL)
        options->environment[kept++] =
            arena_printf(options->arena, "ETCDCTL_AUTH_JWT_TOKEN=%s", client->token);
    options->environment[kept] = NULL;
}

/* Lists are joined by commas. */
static const char *word_of(const struct flag_value *value, struct arena *arena)
{
    struct buf text = {0};
    buf_printf(&text, "--%s=", value->flag->name);
    for (size_t k = 0; value->flag->type == FLAG_STRINGS && k < value->list_size; k++)
        buf_printf(&text, "%s%s", k > 0 ? "," : "", value->list[k]);
    if (value->flag->type != FLAG_STRINGS) flag_value_text(&text, value);

    return arena_take_text(arena, &text);
}

/* Turns the global options that differ from their defaults back into words. */
static void keep_connection(struct options *options, const struct flag_set *flags)
{
    struct flag_set usual;
    flag_set_init(&usual, options->arena, own_flags, "etcdtop",
                  (const struct flag *const[]){command_global_flags, NULL});
    options->connection = arena_alloc(options->arena, (flags->count + 1) * sizeof(*options->connection));
    options->connection_count = 0;

    for (const struct flag *flag = command_global_flags; flag->name != NULL; flag++) {
        if (!is_passed_on(options, flag)) continue;
        const char *word = word_of(flag_find(flags, flag->name), options->arena);
        if (strcmp(word, word_of(flag_find(&usual, flag->name), options->arena)) != 0)
            options->connection[options->connection_count++] = word;
    }
}

/* The others are those of a view's table, such as raft.sort. */
static void check_setting_names(struct settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        const char *name = settings->items[i].name, *part = strchr(name, '.');
        bool is_known = part == NULL ? strcmp(name, "theme") == 0 || strcmp(name, "interval") == 0
                                     : strcmp(part, ".sort") == 0 || strcmp(part, ".columns") == 0;
        if (!is_known) settings_note_problem(settings, "there is no setting %s", name);
    }
}

/* Settings of an earlier run apply unless the command line overrides them. */
static void take_settings(struct options *options, const struct flag_set *flags)
{
    struct settings *settings = &options->settings;
    settings_load(settings);
    check_setting_names(settings);
    const char *interval = settings_get(settings, "interval"), *theme = settings_get(settings, "theme");
    int64_t kept;
    bool is_good = interval != NULL && call_succeeds(quantity_parse_duration(interval, 0, &kept)) &&
                   kept >= APP_INTERVAL_LEAST && kept <= APP_INTERVAL_MOST;
    if (interval != NULL && !is_good)
        settings_note_problem(settings, "the interval %s is not between 100ms and 1h", interval);
    if (is_good && !flag_changed(flags, "interval")) options->interval = kept;
    if (theme != NULL && theme_find(theme) == NULL)
        settings_note_problem(settings, "there is no theme %s", theme);
    if (flag_changed(flags, "theme")) theme = flag_string(flags, "theme");
    options->theme = theme == NULL ? NULL : theme_find(theme);
    if (options->theme == NULL) options->theme = &themes[0];
}

static enum options_outcome take_values(struct options *options, const struct flag_set *flags)
{
    const char *output = flag_string(flags, "output");
    options->interval = flag_int(flags, "interval");
    take_settings(options, flags);
    options->record = flag_changed(flags, "record") ? flag_string(flags, "record") : NULL;
    options->replay = flag_changed(flags, "replay") ? flag_string(flags, "replay") : NULL;
    options->once = flag_bool(flags, "once");
    options->json = strcmp(output, "json") == 0;
    options->read_only = flag_bool(flags, "read-only");
    options->glyphs = flag_bool(flags, "ascii")    ? glyphs_get(true)
                      : utf8_locale_is_announced() ? glyphs_get(false)
                                                   : glyphs_ascii_signs();
    const char *no_colour = getenv("NO_COLOR");
    options->colour = no_colour == NULL || no_colour[0] == 0;
    if (options->interval < APP_INTERVAL_LEAST || options->interval > APP_INTERVAL_MOST)
        return mistake("--interval must be between 100ms and 1h");
    if (options->replay != NULL && (options->record != NULL || options->once))
        return mistake("--replay cannot be combined with --record or --once");
    if (options->record != NULL && options->once) return mistake("--record cannot be combined with --once");
    if (theme_find(flag_string(flags, "theme")) == NULL)
        return mistake("--theme must be auto, dark, light, mono or colour-blind");
    if (!options->json && strcmp(output, "text") != 0) return mistake("--output must be text or json");
    if (flag_changed(flags, "output") && !options->once) return mistake("--output needs --once");
    return OPTIONS_RUN;
}

/* etcdctl fails if both an option and its variable are set. In etcdtop the option wins, so the variable is
 * removed. */
static void drop_shadowed_variables(const struct flag_set *flags, struct arena *arena)
{
    for (size_t i = 0; i < flags->count; i++)
        if (flags->values[i].inherited && flags->values[i].changed)
            unsetenv(environment_name(flags->values[i].flag, arena));
}

/* The user has not typed what was found, so the commands in findings must have it. */
static void keep_program(struct options *options)
{
    const struct client_tls_options *tls = &options->client.tls;
    const char *const files[][2] = {{"cacert", tls->ca_file},
                                    {"cert", tls->certificate_file},
                                    {"key", tls->key_file}};
    struct buf line = {0};
    buf_append_string(&line, "etcdctl");
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (files[i][1] == NULL) continue;
        buf_printf(&line, " --%s=", files[i][0]);
        shell_word_append(&line, files[i][1]);
    }
    const char *name = arena_take_text(options->arena, &line);
    const char *option = options->found.option;
    options->program = (struct report_program){.name = option == NULL ? "etcdctl" : name, .option = option};
}

static void take_connection(struct options *options, const struct client_options *client,
                            const struct flag_set *flags)
{
    options->client = *client;
    /* log lines would disturb the screen; the views show who does not answer */
    options->client.logger = NULL;
    keep_program(options);
    options->intent = collect_intent(flags);
    keep_connection(options, flags);
    keep_environment(options);
}

void options_follow(struct options *options, const struct shell *session)
{
    const char *context = flag_string(&session->session_flags, "context");
    const struct shell *first = &options->shell;
    bool is_at_first = first->found.context == NULL &&
                       strcmp(first->options.endpoints[0], session->session_options.endpoints[0]) == 0;

    options->found = is_at_first ? first->found : (struct shell_found){0};
    if (context[0] != 0)
        options->found = (struct shell_found){.note = arena_printf(options->arena, "context %s", context),
                                              .option = arena_printf(options->arena, "--context=%s", context),
                                              .context = context};
    take_connection(options, &session->session_options, &session->session_flags);
}

bool options_forbid_changes(const struct options *options)
{
    return options->read_only || options->client.dial_file != NULL;
}

/* Opening stored data reads all of them. */
static enum options_outcome announce_stored(struct options *options, const struct flag_set *flags)
{
    const char *path = flag_changed(flags, "from") ? flag_string(flags, "from") : getenv("ETCDCTL_FROM");
    if (path == NULL || path[0] == 0) return OPTIONS_RUN;
    if (options->once || options->record != NULL || options->replay != NULL)
        return mistake("--from cannot be combined with --once, --record or --replay");
    escape_printf(stderr, "Reading %s\n", path);
    return OPTIONS_RUN;
}

static enum options_outcome take_paths(struct options *options, const struct invocation *line)
{
    static const char *const other_sources[] = {"record", "replay", "from", "endpoints", "context", "local"};
    if (options->once) return mistake("--once takes no PATH: use etcdctl diagnose PATH");
    for (size_t i = 0; i < sizeof(other_sources) / sizeof(other_sources[0]); i++)
        if (flag_changed(&line->flags, other_sources[i]))
            return mistake(
                arena_printf(options->arena, "unexpected argument: --%s takes no PATH", other_sources[i]));

    options->intent = (struct model_intent){.far = flag_string(&line->flags, "far-members"),
                                            .standby = flag_string(&line->flags, "standby-members")};
    options->paths = arena_alloc(options->arena, line->words.count * sizeof(*options->paths));
    for (; options->path_count < line->words.count; options->path_count++)
        options->paths[options->path_count] = word_string(&line->words, options->path_count);
    return OPTIONS_RUN;
}

enum options_outcome options_read(struct options *options, int count, char **arguments)
{
    *options = (struct options){.arena = arena_new()};
    shell_init(&options->shell, shell_standard_streams(), environ);
    const struct flag *const inherited[] = {command_global_flags, NULL};
    struct invocation line = {.command = &command_root, .path = "etcdtop"};
    struct buf reason = {0};
    struct words words = words_from(options->arena, count - 1, arguments + 1);
    flag_set_init(&line.flags, options->shell.arena, own_flags, "etcdtop", inherited);
    enum options_outcome outcome = OPTIONS_DONE;
    enum flag_outcome parsed = flag_set_parse(&line.flags, &words, &line.words, &reason);
    if (parsed == FLAG_MISTAKE)
        outcome = mistake(buf_string(&reason));
    else if (parsed == FLAG_HELP)
        print_help(options->arena);
    else if (flag_bool(&line.flags, "version"))
        printf("etcdtop version: %s\nAPI version: %s\n%s release: %s\n", release_from_environment()->version,
               release_from_environment()->api_level, PACKAGE_NAME, PACKAGE_VERSION);
    else
        outcome = take_values(options, &line.flags);
    buf_deinit(&reason);
    if (outcome == OPTIONS_RUN && line.words.count > 0) return take_paths(options, &line);
    if (outcome == OPTIONS_RUN) outcome = announce_stored(options, &line.flags);
    if (outcome != OPTIONS_RUN || options->replay != NULL) return outcome;
    drop_shadowed_variables(&line.flags, options->arena);
    if (shell_prepare(&options->shell, &line) != SHELL_OK) return OPTIONS_MISTAKE;
    options->flags = line.flags;
    options->found = options->shell.found;
    take_connection(options, &options->shell.options, &line.flags);
    return OPTIONS_RUN;
}

void options_deinit(struct options *options)
{
    shell_deinit(&options->shell);
    settings_deinit(&options->settings);
    arena_free(options->arena);
}
