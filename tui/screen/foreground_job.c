#include "tui/screen/foreground_job.h"

#include "base/memory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

char *foreground_job_find_etcdctl(void)
{
    char own[PATH_MAX];
    ssize_t size = readlink("/proc/self/exe", own, sizeof(own) - 1);
    if (size <= 0) return mem_strdup("etcdctl");
    own[size] = 0;
    char *name = strrchr(own, '/') + 1, *stem = strstr(name, "etcdtop");
    if (stem != NULL) {
        char *renamed = mem_printf("%.*setcdctl%s", (int)(stem - own), own, stem + strlen("etcdtop"));
        if (access(renamed, X_OK) == 0) return renamed;
        free(renamed);
    }
    char *beside = mem_printf("%.*setcdctl", (int)(name - own), own);
    if (access(beside, X_OK) == 0) return beside;
    free(beside);
    return mem_strdup("etcdctl");
}

static void on_job_exit(uv_process_t *process, int64_t status, int signal_number)
{
    struct foreground_job *job = process->data;
    job->is_running = false;
    uv_close((uv_handle_t *)process, NULL);
    job->on_end(job, signal_number != 0 ? 128 + signal_number : (int)status);
}

struct error *foreground_job_start(struct foreground_job *job, struct loop *loop, char **arguments,
                                   char **environment)
{
    uv_stdio_container_t streams[3];
    for (int i = 0; i < 3; i++)
        streams[i] = (uv_stdio_container_t){.flags = UV_INHERIT_FD, .data = {.fd = i}};
    const uv_process_options_t options = {.exit_cb = on_job_exit,
                                          .file = arguments[0],
                                          .args = arguments,
                                          .env = environment,
                                          .stdio_count = 3,
                                          .stdio = streams};
    int failure = uv_spawn(loop_uv(loop), &job->process, &options);
    job->process.data = job;
    job->is_running = failure == 0;
    if (failure == 0) return NULL;
    uv_close((uv_handle_t *)&job->process, NULL);
    return error_new(ERROR_IO, "%s cannot be run: %s", arguments[0], uv_strerror(failure));
}

void foreground_job_signal(struct foreground_job *job, int number)
{
    if (job->is_running) uv_process_kill(&job->process, number);
}
