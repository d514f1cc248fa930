#include "base/start_command.h"

#include "base/roff.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void print_group_help(FILE *stream, const struct start_command *command)
{
    const char *name = command->name;
    fprintf(stream,
            "Runs the %s\n\nUsage:\n  etcd %s [command]\n\nAvailable Commands:\n"
            "  start       start the %s\n\nFlags:\n  -h, --help   help for %s\n\n"
            "\"etcd %s start --help\" lists the options.\n",
            command->title, name, command->title, name, name);
}

static bool shows_default(const struct flag *flag)
{
    return *flag->initial != '\0' && flag->type != FLAG_BOOL;
}

static void print_start_help(FILE *stream, const struct start_command *command)
{
    int width = 0;
    for (const struct flag *flag = command->flags; flag->name != NULL; flag++)
        if ((int)strlen(flag->name) > width) width = (int)strlen(flag->name);
    fprintf(stream, "Usage:\n  etcd %s start [flags]\n\nFlags:\n", command->name);
    for (const struct flag *flag = command->flags; flag->name != NULL; flag++) {
        fprintf(stream, "      --%-*s  %s", width, flag->name, flag->help);
        if (shows_default(flag)) fprintf(stream, " (default %s)", flag->initial);
        fputc('\n', stream);
    }
    fprintf(stream, "  -h, --%-*s  help for start\n", width, "help");
}

static void print_help(FILE *stream, const struct start_command *command, bool starts)
{
    if (starts)
        print_start_help(stream, command);
    else
        print_group_help(stream, command);
}

int start_command_run(const struct start_command *command, int count, char **arguments)
{
    struct arena *memory = arena_new();
    struct words words = words_from(memory, count, arguments), rest;
    struct flag_set flags;
    struct buf reason = {0};
    int status = EXIT_SUCCESS;

    flag_set_init(&flags, memory, command->flags, "start", NULL);
    enum flag_outcome outcome = flag_set_parse(&flags, &words, &rest, &reason);
    bool starts = rest.count > 0 && strcmp(word_string(&rest, 0), "start") == 0;
    if (outcome == FLAG_PARSED && rest.count > starts) {
        buf_printf(&reason, "unknown command \"%s\"", word_string(&rest, starts));
        outcome = FLAG_MISTAKE;
    }

    if (outcome == FLAG_MISTAKE) {
        fprintf(stderr, "Error: %s\n", buf_string(&reason));
        print_help(stderr, command, starts);
        status = EXIT_FAILURE;
    } else if (outcome == FLAG_HELP || !starts) {
        print_help(stdout, command, starts);
    } else {
        struct error *error = command->run(memory, &flags);
        if (error != NULL) fprintf(stderr, "%s\n", error->text);
        error_free(error);
        status = EXIT_FAILURE;
    }

    buf_deinit(&reason);
    arena_free(memory);
    return status;
}

void start_command_manual(struct buf *out, const struct start_command *command)
{
    static const char *const placeholders[] = {
        [FLAG_BOOL] = "BOOL",    [FLAG_STRING] = "VALUE", [FLAG_STRINGS] = "LIST",     [FLAG_INT] = "NUMBER",
        [FLAG_INT32] = "NUMBER", [FLAG_UINT] = "NUMBER",  [FLAG_DURATION] = "DURATION"};
    struct buf text = {0};
    for (const struct flag *flag = command->flags; flag->name != NULL; flag++) {
        buf_printf(&text, ".TP\n.BI --%s =%s\n", flag->name, placeholders[flag->type]);
        buf_printf(&text, "%c%s.\n", toupper((unsigned char)flag->help[0]), flag->help + 1);
        if (shows_default(flag)) buf_printf(&text, "Default: %s.\n", flag->initial);
    }

    roff_text(out, buf_string(&text));
    buf_deinit(&text);
}
