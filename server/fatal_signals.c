#include "server/fatal_signals.h"

#include "base/optional_call.h"
#include "fs/fs.h"
#include "server/process/signals.h"
#include "server/recorder/flight_recorder.h"
#include "server/server_internal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { WAIT_STEPS = 100, WAIT_STEP_MS = 5, END_SECONDS = 1 };

static const int fatal_signal_numbers[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGHUP, SIGXCPU};

static struct {
    uv_async_t async;
    atomic_int number; /* the first fatal signal received; 0: none */
    atomic_bool is_own, lacks_memory, is_report_sent;
    atomic_bool is_catching;
    struct sigaction former_bus_action;
} state;

static void report_signal(uv_async_t *async)
{
    int number = state.number;
    struct error *error =
        state.lacks_memory ? error_new(ERROR_OTHER, "out of memory: an allocation has failed")
        : state.is_own     ? error_new(ERROR_OTHER, "it has crashed: %s", strsignal(number))
                           : error_new(ERROR_OTHER, "a signal has ended it: %s", strsignal(number));
    self_monitor_fail(async->data, error);
    LOG_AT(&flight_recorder_unlogged, LOG_FATAL, "the member has failed", LOG_STRING("error", error->text));
    error_free(error);
    state.is_report_sent = true;
    if (!state.is_own) signals_end_by(number);
}

static void restore_defaults(void);

static void on_alarm(int number)
{
    (void)number;
    signals_end_by(state.number);
}

/* Wakes the control loop, which reports the signal. If this thread has crashed, it waits for the report and
 * then faults again without a handler. That makes the kernel log the fault and dump core, even for process 1
 * of a container. For a signal from outside the handler does not wait, because it may have interrupted the
 * control loop itself. */
static void on_signal(int number, siginfo_t *info, void *context)
{
    /* When memory runs out, errno is ENOMEM: base/memory.c then aborts, and jemalloc 5.3 follows a null pointer
     * if it cannot create an arena for a thread's first allocation. */
    int none = 0, cause = errno;
    bool is_own = signals_is_own_fault(number, info);
    (void)context;
    if (atomic_compare_exchange_strong(&state.number, &none, number)) {
        state.is_own = is_own;
        state.lacks_memory = is_own && cause == ENOMEM;
        sigaction(SIGALRM, &(const struct sigaction){.sa_handler = on_alarm}, NULL);
        (void)OPTIONAL_CALL(OPTIONAL_ALARM, (int)alarm(END_SECONDS));
        uv_async_send(&state.async);
    }
    if (is_own) {
        for (int step = 0; step < WAIT_STEPS && !state.is_report_sent; step++) poll(NULL, 0, WAIT_STEP_MS);
        restore_defaults();
    }
    errno = cause;
}

static void restore_defaults(void)
{
    for (size_t i = 0; i < sizeof(fatal_signal_numbers) / sizeof(fatal_signal_numbers[0]); i++) {
        struct sigaction old;
        if (sigaction(fatal_signal_numbers[i], NULL, &old) == 0 && old.sa_sigaction == on_signal)
            (void)signal(fatal_signal_numbers[i], SIG_DFL);
    }
}

static void on_bus_error(int number, siginfo_t *info, void *context)
{
    if (info->si_code == BUS_ADRERR && fs_real_blank_page(info->si_addr)) return;

    bool is_reported = state.is_catching;
    if (is_reported) on_signal(number, info, context);
    if (signals_is_own_fault(number, info)) /* the fault recurs on return, and reaches the former handler */
        sigaction(number, &state.former_bus_action, NULL);
    else if (!is_reported)
        signals_end_by(number);
}

void fatal_signals_zero_unreadable_pages(void)
{
    const struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO | SA_RESTART};
    sigaction(SIGBUS, &action, &state.former_bus_action);
}

void fatal_signals_catch(struct server *server)
{
    uv_async_init(loop_uv(server->control), &state.async, report_signal);
    state.async.data = server;
    state.is_catching = true;
    for (size_t i = 0; i < sizeof(fatal_signal_numbers) / sizeof(fatal_signal_numbers[0]); i++)
        signals_catch(fatal_signal_numbers[i], on_signal);
}

void fatal_signals_release(void)
{
    state.is_catching = false;
    restore_defaults();
    signals_prepare();
    if (state.number != 0) signals_end_by(state.number);
    uv_close((uv_handle_t *)&state.async, NULL);
}
