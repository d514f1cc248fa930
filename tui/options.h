/* options: the command line of etcdtop. */
#ifndef TUI_OPTIONS_H
#define TUI_OPTIONS_H

#include "client/client.h"
#include "shell/base/shell.h"
#include "tools/triage/report/report.h"
#include "tui/app/settings.h"
#include "tui/screen/glyphs.h"
#include "tui/screen/theme.h"

struct options {
    int64_t interval; /* nanoseconds */
    bool once, json, read_only, colour;
    const struct glyphs *glyphs;
    const char *record, *replay; /* paths, or NULL */
    const char **paths;          /* to show in place of a cluster */
    size_t path_count;
    const struct theme *theme;
    struct settings settings;
    struct flag_set flags; /* as they were given */

    /* The present cluster and user; see options_follow. */
    struct client_options client;
    struct shell_found found;

    /* For etcdctl: the global options as words, without the endpoints. The login is in the
     * environment, where process lists do not show it. */
    const char **connection;
    size_t connection_count;
    char **environment;
    struct report_program program;
    struct model_intent intent;
    struct shell shell; /* owns the memory */
    struct arena *arena;
};

enum options_outcome {
    OPTIONS_RUN,
    OPTIONS_DONE,    /* --help or --version was printed */
    OPTIONS_MISTAKE, /* the error was printed to standard error */
};

enum options_outcome options_read(struct options *options, int count, char **arguments)
    __attribute__((warn_unused_result));
/* Takes the cluster and the user to which a session has moved. Its memory is borrowed. */
void options_follow(struct options *options, const struct shell *session);
/* With --read-only, and for stored data. */
bool options_forbid_changes(const struct options *options);
void options_deinit(struct options *options);

#endif
