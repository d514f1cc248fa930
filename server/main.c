/* The main program: parses the configuration, opens the log and runs the server. */
#include "api/release.h"
#include "base/arena.h"
#include "base/log_code.h"
#include "base/memory.h"
#include "base/optional_call.h"
#include "base/permission.h"
#include "base/secret.h"
#include "base/standard_streams.h"
#include "config.h"
#include "server/config_check.h"
#include "server/forwarder/forwarder.h"
#include "server/log/logging.h"
#include "server/maintenance/archiver.h"
#include "server/options/options.h"
#include "server/process/allocator.h"
#include "server/process/descriptors.h"
#include "server/process/signals.h"
#include "server/process/syscall_filter.h"
#include "server/proxy/proxy.h"
#include "server/refused_start.h"
#include "server/server.h"
#include "server/startup.h"

#include <execinfo.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>
#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#endif

extern char **environ;

enum { EXIT_CONFIGURATION = 1, EXIT_USAGE = 2 };

/* Prints etcd's four lines and then our own version. */
static void print_version(const struct options *options)
{
    const char *setting = options->max_cluster_version;
    const struct release *release =
        *setting == '\0' ? release_from_environment() : release_for_setting(setting);
    struct utsname system = {0};
    uname(&system);
    printf("etcd Version: %s\nGit SHA: %s-%s\nGo Version: none (C, %s)\nGo OS/Arch: linux/%s\n%s %s\n",
           release->version, PACKAGE_NAME, PACKAGE_VERSION, __VERSION__, release_architecture(system.machine),
           PACKAGE_NAME, PACKAGE_VERSION);
}

static void print(void (*write)(struct buf *out), FILE *stream)
{
    struct buf text = {0};
    write(&text);
    fputs(buf_string(&text), stream);
    buf_deinit(&text);
}

/* ---- errors before the log is open ---- */

static int refuse_usage(struct error *error)
{
    fprintf(stderr, "%s\n", error->text);
    print(options_usage, stderr);
    error_free(error);
    return EXIT_USAGE;
}

static int refuse(const struct options_parsed *parsed, struct error *error)
{
    const struct logger *logger = &log_discard;
    struct logging_options log = {.outputs = "stderr", .level = LOG_INFO};
    if (parsed->failure == OPTIONS_USAGE) return refuse_usage(error);
    struct error *failure = logging_open(&log, &logger);
    error_free(failure); /* stderr is always open */
    if (parsed->failure == OPTIONS_CONFLICT)
        LOG_AT(logger, LOG_FATAL, error->text, LOG_STRING("environment-variable", parsed->conflict));
    else if (parsed->failure == OPTIONS_ADVERTISE_URLS_UNSET)
        log_warn(logger, "advertise client URLs are not set", LOG_STRING("error", error->text),
                 LOG_CODE(BAD_FLAGS));
    else
        log_warn(logger, "failed to verify flags", LOG_STRING("error", error->text), LOG_CODE(BAD_FLAGS));
    error_free(error);
    return EXIT_CONFIGURATION;
}

/* ---- the first log lines ---- */

/* Logs the command line with passwords masked. */
static void log_arguments(const struct logger *logger, struct arena *memory, int argc, char **argv)
{
    const char **words = arena_alloc(memory, (size_t)argc * sizeof(*words));
    for (int i = 0; i < argc; i++)
        words[i] = secret_mask_word(memory, i > 0 && argv[i - 1][0] == '-' ? argv[i - 1] : "", argv[i]);
    log_info(logger, "Running: ", LOG_STRINGS("args", words, (size_t)argc), LOG_CODE(STARTS));
}

static void log_notes(const struct logger *logger, const struct options_parsed *parsed)
{
    for (size_t i = 0; i < parsed->note_count; i++) {
        const struct options_note *note = &parsed->notes[i];
        struct log_field fields[2];
        size_t count = 0;
        for (size_t k = 0; k < 2; k++)
            if (note->keys[k] != NULL) fields[count++] = LOG_STRING(note->keys[k], note->values[k]);
        log_emit(logger, note->level, __FILE__, __LINE__, note->message, fields, count);
    }
}

static int run(struct options_parsed *parsed, const struct logger *logger, int *signal_number)
{
    bool has_member = false;
    struct server_failure failure = {LOG_FATAL, "the data directory cannot be read"};
    permission_add_own_folder(parsed->options.data_dir);
    permission_add_own_folder(parsed->options.wal_dir);
    permission_add_own_folder(parsed->options.backup_dir);
    struct error *error = startup_inspect_data_dir(parsed->options.data_dir, logger, &has_member);
    if (error == NULL) error = server_run(&parsed->options, logger, has_member, signal_number, &failure);
    if (error == NULL) return 0;
    log_warn(logger, "failed to start", LOG_STRING("error", error->text));
    LOG_AT(logger, failure.level, failure.message, LOG_STRING("error", error->text));
    /* After a failed start, leave threads and sockets to the operating system. */
    _exit(EXIT_CONFIGURATION);
}

/* Like etcd, ends with the signal itself, so that the parent process can see it. */
static void end_by_signal(int number)
{
    if (number == 0 || getpid() == 1) return;
#ifdef __SANITIZE_ADDRESS__
    __lsan_do_leak_check(); /* exit() would do this otherwise */
#endif
    signals_end_by(number);
}

/* Like Go programs, prints a stack trace on SIGQUIT and exits with status 2. Calls only functions that are
 * safe in a signal handler. */
static void on_quit(int number)
{
    static const char text[] = "SIGQUIT: quit\n\n";
    void *frames[64];
    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    backtrace_symbols_fd(frames, backtrace(frames, sizeof(frames) / sizeof(frames[0])), STDERR_FILENO);
    _exit(EXIT_USAGE);
}

static void set_signals(void)
{
    void *frame[1];
    (void)backtrace(frame, 1); /* the first call loads a library, which is not safe in a handler */
    signal(SIGPIPE, SIG_IGN);
    signal(SIGXFSZ, SIG_IGN); /* the write fails instead, so the log can say why the member stops */
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, SIG_IGN);
    signal(SIGQUIT, on_quit);
}

static int start(struct options_parsed *parsed, int argc, char **argv, int *signal_number)
{
    const struct logger *logger = NULL;
    secret_remember(argv);
    struct error *error = options_parse(argc, argv, environ, parsed);
    if (error == NULL && parsed->options.version) {
        print_version(&parsed->options);
        return 0;
    }
    if (error == NULL && parsed->options.help) {
        print(options_usage, stderr);
        print(options_help, stdout);
        return 0;
    }
    if (error == NULL) error = options_complete(parsed);
    if (error == NULL) error = archiver_prepare(&parsed->options);
    if (error == NULL) error = startup_open_log(&parsed->options, &logger);
    if (error != NULL) {
        refused_start_report(argc, argv, environ, secret_mask_error(error)); /* it may quote an option */
        return refuse(parsed, error);
    }
    log_arguments(logger, parsed->memory, argc, argv);
    log_notes(logger, parsed);
    optional_call_try_all(logger);
    syscall_filter_prepare(parsed->options.confine);
    return run(parsed, logger, signal_number);
}

int main(int argc, char **argv)
{
    signals_prepare();
    argv = secret_hide_arguments(argc, argv);
    if (!standard_streams_ensure()) return EXIT_FAILURE;
    optional_call_prepare_threads();
    descriptors_prepare();
    set_signals();
    bool forwards = argc > 1 && strcmp(argv[1], "gateway") == 0;
    if (forwards || (argc > 1 && strcmp(argv[1], "grpc-proxy") == 0)) {
        syscall_filter_prepare(false);
        allocator_start(); /* a member does that once it is confined, because it starts a thread */
        int status = start_command_run(forwards ? &forwarder_command : &proxy_command, argc - 2, argv + 2);
        logging_close();
        return status;
    }
    if (config_check_is_asked(argc, argv)) return config_check_run(argc, argv, environ);
    struct options_parsed parsed;
    int signal_number = 0;
    int status = start(&parsed, argc, argv, &signal_number);
    logging_close();
    options_deinit(&parsed);
    if (status == 0) end_by_signal(signal_number);
    return status;
}
