#include "server/fatal_signals.h"

#include "server/server_internal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { WAIT_STEPS = 100, WAIT_STEP_MS = 5, END_SECONDS = 1 };

static const int numbers[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGHUP, SIGXCPU};

static struct {
    uv_async_t async;
    atomic_int number; /* the first signal; 0: none has come */
    atomic_bool is_own, lacks_memory, is_told;
} state;

static void __attribute__((noreturn)) end_by(int number)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    (void)signal(number, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    (void)raise(number);
    _exit(128 + number); /* the first process of a container ignores its own signals */
}

static void tell(uv_async_t *async)
{
    int number = state.number;
    struct error *error =
        state.lacks_memory ? error_new(ERROR_OTHER, "out of memory: an allocation has failed")
        : state.is_own     ? error_new(ERROR_OTHER, "it has crashed: %s", strsignal(number))
                           : error_new(ERROR_OTHER, "a signal has ended it: %s", strsignal(number));
    vitals_fail(async->data, error);
    error_free(error);
    state.is_told = true;
    if (!state.is_own) end_by(number);
}

static void restore_defaults(void);

static void on_alarm(int number)
{
    (void)number;
    end_by(state.number);
}

/* A signal from outside may interrupt the control loop itself, so only a thread that has failed waits here. That
 * thread then fails again, without a handler. Only so does the kernel log the fault, and dump the core of a
 * container's first process. */
static void on_signal(int number, siginfo_t *info, void *context)
{
    int none = 0, cause = errno; /* base/memory.c aborts with ENOMEM */
    bool is_own = number != SIGHUP && number != SIGXCPU && (info->si_code > 0 || info->si_pid == getpid());
    (void)context;
    if (atomic_compare_exchange_strong(&state.number, &none, number)) {
        state.is_own = is_own;
        state.lacks_memory = is_own && number == SIGABRT && cause == ENOMEM;
        sigaction(SIGALRM, &(const struct sigaction){.sa_handler = on_alarm}, NULL);
        alarm(END_SECONDS);
        uv_async_send(&state.async);
    }
    if (is_own) {
        for (int step = 0; step < WAIT_STEPS && !state.is_told; step++) poll(NULL, 0, WAIT_STEP_MS);
        restore_defaults();
    }
    errno = cause;
}

static void restore_defaults(void)
{
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction old;
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_sigaction == on_signal)
            (void)signal(numbers[i], SIG_DFL);
    }
}

void fatal_signals_catch(struct server *server)
{
    const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    uv_async_init(loop_uv(server->control), &state.async, tell);
    state.async.data = server;
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction old;
        bool is_harmless = getpid() == 1 && (numbers[i] == SIGHUP || numbers[i] == SIGXCPU);
        if (!is_harmless && sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL)
            sigaction(numbers[i], &action, NULL);
    }
}

void fatal_signals_release(void)
{
    restore_defaults();
    if (state.number != 0) end_by(state.number);
    uv_close((uv_handle_t *)&state.async, NULL);
}
