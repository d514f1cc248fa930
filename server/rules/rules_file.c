/* Keeps the rulebook in DATA-DIR/member/rules. A thread of libuv's pool replaces the file after each change. If that
 * fails, it is tried again every second. */
#include "server/rules/rules_internal.h"

#include "base/container.h"
#include "base/memory.h"
#include "fs/output_file.h"

#include <assert.h>
#include <stdlib.h>

void rules_file_load(struct rules *rules, const struct member *member)
{
    struct rules_file *file = &rules->file;
    file->member = member;
    file->path = mem_printf("%s/rules", member->directory.member);
    struct error *error = fs_read_file(fs_real(), file->path, REGISTERS_BYTES_MAX, &file->content);
    if (error == NULL)
        error = rulebook_read_file(&rules->book, buf_bytes(&file->content), clock_monotonic(), clock_wall());
    file->saved_version = rulebook_version(&rules->book);
    if (error == NULL || error->kind == ERROR_NOT_FOUND) {
        error_free(error);
        return;
    }

    file->problem =
        error_new(error->kind,
                  "%s was ignored (%s); if no other member has the rules, set them again or delete the file",
                  file->path, error->text);
    log_warn(rules->config.logger, "failed to read the rules", LOG_STRING("error", file->problem->text));
    error_free(error);
}

static void write_file(uv_work_t *work)
{
    struct rules_file *file = CONTAINER(work, struct rules_file, work);
    file->error = member_require_in_place(file->member);
    if (file->error == NULL)
        file->error = output_file_write(file->path, OUTPUT_FILE_OF_NAME, buf_bytes(&file->content));
}

static void on_written(uv_work_t *work, int status)
{
    struct rules *rules = CONTAINER(work, struct rules, file.work);
    struct rules_file *file = &rules->file;
    (void)status;
    if (file->error != NULL) {
        file->error =
            error_wrap(file->error, "the rules are in force, but a restart would lose their last change");
        if (file->retry_at == 0)
            log_warn(rules->config.logger, "failed to save the rules",
                     LOG_STRING("error", file->error->text));
    }
    file->retry_at = file->error == NULL ? 0 : clock_monotonic() + SECOND;
    file->is_writing = false;

    pthread_mutex_lock(&rules->lock);
    error_free(file->problem);
    file->problem = file->error;
    if (file->error == NULL) file->saved_version = file->version;
    pthread_mutex_unlock(&rules->lock);
}

/* Encodes the rulebook into file->content. Returns false, and does nothing, if the file is up to date. */
static bool encode(struct rules *rules)
{
    struct rules_file *file = &rules->file;
    pthread_mutex_lock(&rules->lock);
    file->version = rulebook_version(&rules->book);
    bool is_due = file->version != file->saved_version;
    if (is_due) rulebook_encode_file(&rules->book, clock_monotonic(), clock_wall(), &file->content);
    pthread_mutex_unlock(&rules->lock);
    return is_due;
}

bool rules_file_save(struct rules *rules)
{
    struct rules_file *file = &rules->file;
    if (file->is_writing || clock_monotonic() < file->retry_at) return false;
    if (!encode(rules)) return true;
    file->is_writing = true;
    int failure = uv_queue_work(loop_uv(rules->config.loop), &file->work, write_file, on_written);
    assert(failure == 0);
    return false;
}

void rules_file_close(struct rules *rules)
{
    struct rules_file *file = &rules->file;
    while (file->is_writing) loop_run_once(rules->config.loop, 10 * MILLISECOND);
    if (encode(rules)) {
        write_file(&file->work);
        on_written(&file->work, 0);
    }
    buf_deinit(&file->content);
    error_free(file->problem);
    free(file->path);
}
