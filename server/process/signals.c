#include "server/process/signals.h"

#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_OF_PROCESS_1 = 2 };

void signals_end_by(int number)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    (void)signal(number, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    (void)raise(number);
    _exit(EXIT_OF_PROCESS_1);
}

bool signals_is_own_fault(int number, const siginfo_t *info)
{
    if (number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGXCPU) return false;
    return info->si_code > 0 || info->si_pid == getpid();
}

static void act_by_default(int number, siginfo_t *info, void *context)
{
    (void)context;
    if (!signals_is_own_fault(number, info)) signals_end_by(number);
    (void)signal(number, SIG_DFL); /* the fault repeats, and the kernel dumps core */
}

/* As process 1, installs no handler for SIGXCPU, so that the signal is ignored as in etcd. */
void signals_catch(int number, void (*handler)(int number, siginfo_t *info, void *context))
{
    struct sigaction old;
    if (sigaction(number, NULL, &old) != 0 || (number == SIGXCPU && getpid() == 1)) return;
    if (old.sa_handler == SIG_DFL || old.sa_sigaction == act_by_default)
        sigaction(number,
                  &(const struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO | SA_RESTART},
                  NULL);
}

void signals_prepare(void)
{
    if (getpid() != 1) return;

    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGABRT, SIGSEGV, SIGBUS, SIGILL, SIGFPE};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        signals_catch(numbers[i], act_by_default);

    /* Let the kernel reap children from now on. Then reap any zombies that the container's entry script has
     * left. */
    (void)signal(SIGCHLD, SIG_IGN);
    while (waitpid(-1, NULL, WNOHANG) > 0) continue;
}
