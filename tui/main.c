/* etcdtop: a dashboard for etcd clusters. */
#include "base/escape.h"
#include "base/optional_call.h"
#include "base/secret.h"
#include "base/standard_streams.h"
#include "base/utf8_locale.h"
#include "shell/etcdctl.h"
#include "tui/dashboard.h"
#include "tui/lab/program/lab.h"
#include "tui/playback_mode.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { EXIT_USAGE = 2 };

static int run(struct options *options)
{
    int status = 0;
    if (!options->once && (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO))) {
        fprintf(stderr, "etcdtop: this is not a terminal: use --once\n");
        return EXIT_USAGE;
    }
    struct error *error = options->once             ? dashboard_once(options, &status)
                          : options->path_count > 0 ? playback_mode_run_paths(options, &status)
                          : options->replay != NULL ? playback_mode_run(options, &status)
                                                    : dashboard_run(options, &status);
    if (error == NULL) return status;
    escape_printf(stderr, "etcdtop: %s\n", error->text);
    error_free(error);
    return EXIT_USAGE;
}

int main(int count, char **arguments)
{
    /* Under this name, the program is etcdctl: through a link, or as etcdtop's own foreground job. */
    if (count > 0 && strcmp(basename(arguments[0]), "etcdctl") == 0) {
        prctl(PR_SET_NAME, "etcdctl"); /* ps would show "exe" */
        return etcdctl_main(count, arguments);
    }

    arguments = secret_hide_arguments(count, arguments);
    if (!standard_streams_ensure()) return EXIT_FAILURE;
    optional_call_prepare_threads();
    utf8_locale_start();
    if (count > 1 && strcmp(arguments[1], "lab") == 0) return lab_main(count - 2, arguments + 2);
    struct options options;
    enum options_outcome outcome = options_read(&options, count, arguments);
    int status = outcome == OPTIONS_RUN ? run(&options) : outcome == OPTIONS_DONE ? 0 : EXIT_USAGE;
    options_deinit(&options);
    return status;
}
