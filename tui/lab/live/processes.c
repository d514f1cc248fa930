#include "tui/lab/live/processes.h"
#include "tui/lab/words/words.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 256 };

/* ---- finding the processes ---- */

static size_t read_proc(pid_t pid, const char *what, char *text, size_t size)
{
    int file = open(lab_printf("/proc/%d/%s", (int)pid, what).text, O_RDONLY | O_CLOEXEC);
    ssize_t got = file < 0 ? 0 : read(file, text, size - 1);
    if (file >= 0) close(file);
    text[got > 0 ? got : 0] = 0;
    return got > 0 ? (size_t)got : 0;
}

static void read_link(pid_t pid, const char *what, char *text)
{
    ssize_t got = readlink(lab_printf("/proc/%d/%s", (int)pid, what).text, text, PATH_MAX - 1);
    text[got > 0 ? got : 0] = 0;
}

/* The value of "--name m1" or "--name=m1"; "" if the option is missing. */
static const char *option_of(const struct process *process, const char *name)
{
    const char *at = process->arguments, *end = at + process->arguments_size;
    size_t size = strlen(name);
    for (; at < end; at += strlen(at) + 1) {
        if (strncmp(at, name, size) != 0) continue;
        if (at[size] == '=') return at + size + 1;
        if (at[size] == 0 && at + size + 1 < end) return at + size + 1;
    }
    return "";
}

static bool is_below(const char *path, const char *folder)
{
    size_t size = strlen(folder);
    return strncmp(path, folder, size) == 0 && path[size] == '/';
}

/* Fills `process` from /proc. Returns whether `pid` is an etcd whose data directory is below `folder`. */
static bool read_member(pid_t pid, const char *folder, struct process *process)
{
    char relative[2 * PATH_MAX];
    *process = (struct process){.pid = pid};
    process->arguments_size = read_proc(pid, "cmdline", process->arguments, sizeof(process->arguments));
    const char *data = option_of(process, "--data-dir"), *url = option_of(process, "--advertise-client-urls");
    if (*data == 0 || *url == 0) return false;
    read_link(pid, "exe", process->program);
    read_link(pid, "cwd", process->working_directory);
    read_link(pid, "fd/1", process->log);
    snprintf(relative, sizeof(relative), "%s/%s", *data == '/' ? "" : process->working_directory, data);
    if (realpath(relative, process->data_directory) == NULL) return false;
    snprintf(process->name, sizeof(process->name), "%s", option_of(process, "--name"));
    snprintf(process->client_url, sizeof(process->client_url), "%.*s", (int)strcspn(url, ","), url);
    const char *peers = option_of(process, "--listen-peer-urls"), *port = strrchr(peers, ':');
    process->peer_port = port == NULL ? 0 : (unsigned)strtoul(port + 1, NULL, 10);
    return is_below(process->data_directory, folder);
}

static int by_name(const void *left, const void *right)
{
    return strcmp(((const struct process *)left)->name, ((const struct process *)right)->name);
}

/* Adds the members that are not running. Their names come from the first process's --initial-cluster. */
static void add_missing(struct process *processes, size_t *count)
{
    char names[PROCESS_ARGUMENTS_MAX], *rest = names, *item;
    size_t running = *count;
    snprintf(names, sizeof(names), "%s", option_of(&processes[0], "--initial-cluster"));
    while ((item = strsep(&rest, ",")) != NULL && *count < LAB_MEMBERS_MAX) {
        size_t i = 0;
        item[strcspn(item, "=")] = 0;
        while (i < running && strcmp(processes[i].name, item) != 0) i++;
        if (*item == 0 || i < running) continue;
        processes[*count] = (struct process){.pid = 0};
        snprintf(processes[(*count)++].name, sizeof(processes[0].name), "%s", item);
    }
}

struct error *processes_find(const char *folder, struct process *processes, size_t *count)
{
    char absolute[PATH_MAX];
    if (realpath(folder, absolute) == NULL) return error_system(errno, "open %s", folder);
    DIR *all = opendir("/proc");
    if (all == NULL) return error_system(errno, "open /proc");
    const struct dirent *entry;
    *count = 0;
    while (*count < LAB_MEMBERS_MAX && (entry = readdir(all)) != NULL) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && read_member(pid, absolute, &processes[*count])) ++*count;
    }
    closedir(all);
    if (*count > 0) add_missing(processes, count);
    qsort(processes, *count, sizeof(*processes), by_name);
    if (*count > 0) return NULL;
    return lab_error(ERROR_NOT_FOUND, SAY_NO_PROCESSES, folder);
}

/* ---- signalling and restarting ---- */

enum lab_life process_life(const struct process *process)
{
    char text[512];
    if (process->pid <= 0) return LAB_DOWN;
    read_proc(process->pid, "stat", text, sizeof(text));
    /* In /proc/PID/stat, the state follows the name, which can contain any character. */
    const char *name_end = strrchr(text, ')');
    char state = name_end == NULL || name_end[1] == 0 ? 'X' : name_end[2];
    if (state == 'T' || state == 't') return LAB_FROZEN;
    return state == 'X' || state == 'Z' ? LAB_DOWN : LAB_UP;
}

struct error *process_signal(const struct process *process, int number)
{
    if (process_life(process) != LAB_DOWN && kill(process->pid, number) == 0) return NULL;
    return lab_error(ERROR_NOT_FOUND, SAY_DOES_NOT_RUN, process->name);
}

static void exec_member(const struct process *process)
{
    char *arguments[ARGUMENTS_MAX + 1];
    size_t count = 0;
    const char *end = process->arguments + process->arguments_size;
    for (const char *at = process->arguments; at < end && count < ARGUMENTS_MAX; at += strlen(at) + 1)
        arguments[count++] = (char *)(uintptr_t)at;
    arguments[count] = NULL;
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    signal(SIGINT, SIG_IGN); /* Ctrl-C is meant for the laboratory, not for this member */
    int log = process->log[0] == '/' ? open(process->log, O_WRONLY | O_CREAT | O_APPEND, 0644) : -1;
    if (log < 0) log = open("/dev/null", O_WRONLY);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    if (chdir(process->working_directory) == 0) execv(process->program, arguments);
    _exit(127);
}

struct error *process_start(struct process *process)
{
    if (process->program[0] == 0) return lab_error(ERROR_INVALID, SAY_DID_NOT_RUN, process->name);
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    pid_t child = fork();
    if (child == 0) exec_member(process);
    if (child < 0) return error_system(errno, "fork");
    process->pid = child;
    return NULL;
}
