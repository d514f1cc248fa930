#include "base/start_command.h"

#include "base/help_text.h"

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

static void print_start_help(FILE *stream, const struct start_command *command)
{
    struct buf flags = {0};
    help_text_flags(help_text_for(&flags, 0), command->flags, NULL);
    fprintf(stream, "Usage:\n  etcd %s start [flags]\n\nFlags:\n%s", command->name, buf_string(&flags));
    buf_deinit(&flags);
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
