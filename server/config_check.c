#include "server/config_check.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/command_line.h"
#include "base/cstring.h"
#include "base/path_call.h"
#include "base/secret.h"
#include "fs/fs.h"
#include "server/maintenance/archiver.h"
#include "server/options/changeable.h"
#include "server/options/options_internal.h"
#include "server/server_internal.h"
#include "server/startup.h"

#include <stdio.h>

enum { ENVIRONMENT_FILE_MAX = 1 << 20 };

static void print_problem(struct config_check *check, const char *level, const char *subject,
                          struct error *error)
{
    if (error == NULL) return;
    const char *text =
        arena_printf(check->arena, "%s: %s", subject, secret_mask_foreign(check->arena, error->text));
    fprintf(stderr, "%s: %s\n", level, arena_escape_line(check->arena, text));
    error_free(error);
}

bool config_check_expect(struct config_check *check, const char *subject, struct error *error)
{
    bool is_good = error == NULL;
    check->errors += !is_good;
    print_problem(check, "Error", subject, error);
    return is_good;
}

void config_check_warn(struct config_check *check, const char *subject, struct error *error)
{
    print_problem(check, "Warning", subject, error);
}

/* ---- reading the options that the member would start with ---- */

static bool is_check_flag(const char *word)
{
    return strcmp(word, "--check-config") == 0 || strcmp(word, "-check-config") == 0;
}

bool config_check_is_asked(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (is_check_flag(argv[i])) return true;
    return false;
}

static struct error *read_environment_file(const char *path, struct arena *arena, struct words *variables)
{
    struct buf content = {0};
    struct error *error = fs_read_file(fs_real(), path, ENVIRONMENT_FILE_MAX, &content);
    size_t size = content.size, first = variables->count;
    const char *text = arena_take_text(arena, &content);
    if (error != NULL) return error;
    if (strlen(text) != size)
        return error_new(ERROR_INVALID, "%s has a zero byte, so systemd rejects it; save it as UTF-8 text",
                         path);

    struct command_line_doubt doubt = command_line_read_variables(arena, text, variables);
    if (doubt.advice != NULL && variables->count == first)
        return error_new(ERROR_INVALID, "%s has no line NAME=VALUE; for YAML, use --config-file", path);
    if (doubt.advice != NULL)
        return error_new(ERROR_INVALID, "%s, line %zu: %s", path, doubt.line, doubt.advice);
    return NULL;
}

/* Builds an environ-style array from `variables`, keeping only the last assignment of each variable. */
static char **environment_of(const struct words *variables, struct arena *arena)
{
    char **list = arena_zalloc(arena, (variables->count + 1) * sizeof(*list)), **end = list;
    for (size_t i = 0; i < variables->count; i++) {
        struct bytes item = variables->items[i];
        const struct words later = {variables->items + i + 1, variables->count - i - 1};
        if (command_line_variable(&later, arena_string(arena, bytes_split(&item, '='))) == NULL)
            *end++ = arena_string(arena, variables->items[i]);
    }
    return list;
}

static struct error *read_options(int argc, char **argv, char **environment, struct arena *arena,
                                  struct options_parsed *parsed)
{
    struct words variables = {0}, arguments = {0};
    for (; *environment != NULL; environment++) words_add(&variables, arena, bytes_from_string(*environment));
    for (int i = 0; i < argc; i++) {
        if (string_starts_with(argv[i], "--env-file="))
            TRY(read_environment_file(strchr(argv[i], '=') + 1, arena, &variables));
        else if (strcmp(argv[i], "--env-file") == 0 && i + 1 < argc)
            TRY(read_environment_file(argv[++i], arena, &variables));
        else if (!is_check_flag(argv[i]))
            words_add(&arguments, arena, bytes_from_string(argv[i]));
    }
    /* as the packaged systemd unit does */
    command_line_split(arena, "$DAEMON_ARGS", SYNTAX_SYSTEMD, &variables, &arguments);

    char **words = arena_zalloc(arena, (arguments.count + 1) * sizeof(*words));
    for (size_t i = 0; i < arguments.count; i++) words[i] = arena_string(arena, arguments.items[i]);
    secret_remember(words);
    TRY(options_parse((int)arguments.count, words, environment_of(&variables, arena), parsed));
    if (parsed->options.help || parsed->options.version)
        return error_new(
            ERROR_INVALID,
            "--check-config takes --env-file FILE and the member's flags; `etcd --help` lists them");

    /* Drop the notes that options_complete adds, which are general advice. The notes so far concern what was
     * typed, such as a misspelled variable. */
    size_t note_count = parsed->note_count;
    struct error *error = options_complete(parsed);
    parsed->note_count = note_count;
    parsed->options.is_dry_run = true;
    return error;
}

/* ---- a dry run of the startup code ---- */

static struct error *dry_run(struct config_check *check)
{
    static struct server server; /* static, because check->server outlives this call */
    const struct options *options = check->options;
    const struct logger *unused;
    server = (struct server){.options = options, .logger = &log_discard, .memory = check->arena};
    check->server = &server;

    path_call_set_router(path_call_dry_run);
    TRY(archiver_prepare(options));
    TRY(startup_open_log(options, &unused));
    TRY(startup_inspect_data_dir(options->data_dir, server.logger, &server.was_initialized));
    return server_dry_run(&server);
}

/* ---- detecting valid values that were probably meant in another unit ---- */

static void check_units(struct config_check *check)
{
    enum { SIZE_PLAUSIBLE = 1024 };
    struct options options = *check->options;
    for (const struct option *option = option_table; option < option_table + option_count; option++) {
        union option_value value = {0};
        if (option->is_size) option_load(&options, option, &value);
        if (value.integer > 0 && value.integer < SIZE_PLAUSIBLE)
            config_check_expect(check, arena_printf(check->arena, "--%s", option->name),
                                error_new(ERROR_INVALID, "it counts bytes; %d MiB are %d", (int)value.integer,
                                          (int)value.integer << 20));
    }

    if (options.auto_compaction_revisions > 0)
        config_check_warn(check, "--auto-compaction-retention",
                          changeable_set(&options, changeable_find("auto-compaction-retention"),
                                         arena_printf(check->arena, "revision:%s",
                                                      options.auto_compaction_retention),
                                         check->arena));
}

int config_check_run(int argc, char **argv, char **environment)
{
    struct options_parsed parsed = {0};
    struct config_check check = {.options = &parsed.options, .arena = arena_new()};
    if (config_check_expect(&check, "options", read_options(argc, argv, environment, check.arena, &parsed)) &&
        config_check_expect(&check, "the start would fail", dry_run(&check))) {
        config_check_certificates(&check);
        check_units(&check);
        config_check_ports(&check);
        config_check_data(&check);
    }
    for (size_t i = 0; i < parsed.note_count; i++) {
        const struct options_note *note = &parsed.notes[i];
        if (note->level >= LOG_WARN)
            config_check_warn(&check, note->keys[0] != NULL ? note->values[0] : "options",
                              error_new(ERROR_INVALID, "%s", note->message));
    }

    if (check.errors == 0)
        printf("The configuration of %s, with its data in %s, is OK\n",
               arena_escape_line(check.arena, parsed.options.name),
               arena_escape_line(check.arena, parsed.options.data_dir));
    options_deinit(&parsed);
    arena_free(check.arena);
    return check.errors > 0;
}
