/* slow_sync MILLISECONDS PROGRAM [ARGUMENT...]: becomes the program, whose every fsync and fdatasync first waits that
 * long, as on a slow disk. Unlike strace, this leaves all other system calls alone. It needs Linux 5.5, but not root.
 *
 * In place of MILLISECONDS, an absolute path names a file with two such numbers: for the files of the write-ahead log,
 * and for all others. It may change, even while a sync waits. */
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SYNCS_AT_ONCE = 4, SLICE_MILLISECONDS = 100 };

static int catch_syncs(void)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {.len = sizeof(steps) / sizeof(steps[0]), .filter = steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return -1;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
}

static unsigned long milliseconds_for(const struct seccomp_notif *sync, const char *setting)
{
    FILE *file = setting[0] == '/' ? fopen(setting, "r") : NULL;
    if (file == NULL) return strtoul(setting, NULL, 10);
    char numbers[64], *second, link[64], path[PATH_MAX] = "";
    numbers[fread(numbers, 1, sizeof(numbers) - 1, file)] = 0;
    fclose(file);

    snprintf(link, sizeof(link), "/proc/%u/fd/%d", sync->pid, (int)sync->data.args[0]);
    if (readlink(link, path, sizeof(path) - 1) < 0) perror(link);
    unsigned long for_log = strtoul(numbers, &second, 10);
    return strstr(path, "/member/wal") != NULL ? for_log : strtoul(second, NULL, 10);
}

static void hold(const struct seccomp_notif *sync, const char *setting)
{
    unsigned long waited = 0, wanted;
    while ((wanted = milliseconds_for(sync, setting)) > waited + SLICE_MILLISECONDS) {
        usleep(SLICE_MILLISECONDS * 1000);
        waited += SLICE_MILLISECONDS;
    }
    if (wanted > waited) usleep((useconds_t)(wanted - waited) * 1000);
}

/* Runs in a child, which ends with the program. */
static _Noreturn void delay_syncs(int listener, pid_t parent, const char *setting)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    while (getppid() == parent) {
        struct seccomp_notif sync = {0};
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &sync) != 0) continue;
        hold(&sync, setting);
        struct seccomp_notif_resp go_on = {.id = sync.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &go_on);
    }
    _exit(0);
}

int main(int count, char **words)
{
    if (count < 3) {
        fprintf(stderr, "usage: slow_sync MILLISECONDS PROGRAM [ARGUMENT...]\n");
        return 2;
    }
    int listener = catch_syncs();
    if (listener < 0) {
        perror("slow_sync: seccomp");
        return 1;
    }
    pid_t self = getpid();
    for (int i = 0; i < SYNCS_AT_ONCE; i++)
        if (fork() == 0) delay_syncs(listener, self, words[1]);
    execvp(words[2], words + 2);
    perror(words[2]);
    return 1;
}
