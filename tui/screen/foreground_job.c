#include "tui/screen/foreground_job.h"

#include <sys/auxv.h>
#include <unistd.h>

/* The path of this executable. /proc/self/exe works even after the file has been replaced or deleted. */
static const char *own_program(void)
{
    static const char link[] = "/proc/self/exe";
    return access(link, X_OK) == 0 ? link : (const char *)getauxval(AT_EXECFN);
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
                                          .file = arguments[0][0] == '/' ? arguments[0] : own_program(),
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
