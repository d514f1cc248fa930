/* Functions that the file commands of etcdutl and etcdctl share. */
#include "base/duration.h"
#include "base/iso_time.h"
#include "base/optional_call.h"
#include "base/text.h"
#include "shell/offline/etcdutl.h"

#include <errno.h>
#include <fts.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LOCK_RETRY        (50 * MILLISECOND)
#define LOCK_NOTICE_DELAY SECOND

static void emit(void *context, const struct log_record *record)
{
    struct shell *shell = context;
    struct buf line = {0};
    buf_append_string(&line, iso_time_of_seconds(time(NULL), 0, ISO_LOCAL).text);
    buf_printf(&line, "\t%s\t%s:%d\t%s", log_level_name(record->level), log_record_file(record), record->line,
               record->message);
    const char *between = "\t{";
    for (size_t i = 0; i < record->field_count; i++) {
        if (record->fields[i].kind == LOG_FIELD_ABSENT) continue;
        buf_append_string(&line, between);
        text_json_quote(&line, bytes_from_string(record->fields[i].key), false);
        buf_append_string(&line, ": ");
        log_field_write(&line, &record->fields[i], ", ");
        between = ", ";
    }
    buf_append_string(&line, between[0] == ',' ? "}\n" : "\n");
    shell->streams.err.write(shell->streams.err.context, buf_bytes(&line));
    buf_deinit(&line);
}

const struct logger *etcdutl_logger(struct shell *shell)
{
    struct logger *logger = arena_alloc(shell->arena, sizeof(*logger));
    *logger = (struct logger){.level = LOG_INFO, .emit = emit, .context = shell};
    return logger;
}

int etcdutl_fail(struct shell *shell, int code, struct error *error)
{
    const char *hint = error_is(error, ERROR_LOCKED) ? " (stop the etcd that has it open)" : "";
    shell_fail(shell, code, "%s%s", error->text, hint);
    error_free(error);
    return code;
}

int etcdutl_set_text_format(struct shell *shell, const struct invocation *line)
{
    int status = shell_set_format(shell, &line->flags);
    if (status != SHELL_OK || shell->style.format == OUTPUT_SIMPLE || shell->style.format == OUTPUT_JSON)
        return status;
    return shell_fail(shell, SHELL_BAD_FEATURE, "%s not supported as output format; use simple or json",
                      output_format_name(shell->style.format));
}

struct error *etcdutl_stat(const char *path)
{
    struct stat status;
    if (stat(path, &status) == 0) return NULL;
    if (errno == ENOENT) return error_new(ERROR_NOT_FOUND, "stat %s: no such file or directory", path);
    return error_system(errno, "stat %s", path);
}

struct etcdutl_lock_wait etcdutl_lock_wait_of(struct shell *shell, const struct invocation *line,
                                              const char *path)
{
    return (struct etcdutl_lock_wait){
        .shell = shell,
        .path = path,
        .advice = "",
        .began = client_now(),
        .timeout = flag_find(&line->flags, "timeout")->integer,
    };
}

bool etcdutl_wait_for_lock(struct etcdutl_lock_wait *patience, struct error **error)
{
    int64_t waited = client_now() - patience->began;
    if (!error_is(*error, ERROR_LOCKED)) return false;
    if (patience->timeout != 0 && waited >= patience->timeout) {
        error_free(*error);
        *error = error_new(ERROR_LOCKED, "timeout while waiting for the lock on %s", patience->path);
        return false;
    }
    if (!patience->told && waited >= LOCK_NOTICE_DELAY) {
        struct buf quoted = {0};
        text_go_quote(&quoted, bytes_from_string(patience->path));
        shell_print_error(patience->shell, "waiting for etcd to close and release its lock on %s.%s\n",
                          buf_string(&quoted), patience->advice);
        buf_deinit(&quoted);
        patience->told = true;
    }
    if (!shell_sleep(patience->shell, LOCK_RETRY)) return false;
    error_free(*error);
    return true;
}

struct error *etcdutl_chown_like(const char *path, const char *like)
{
    struct stat owner;
    if (geteuid() != 0 || stat(like, &owner) != 0 || owner.st_uid == 0) return NULL;
    char *roots[] = {(char *)(uintptr_t)path, NULL};
    FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    if (tree == NULL) return error_system(errno, "open %s", path);
    struct error *error = NULL;
    for (const FTSENT *entry; error == NULL && (entry = fts_read(tree)) != NULL;) {
        bool is_ours =
            (entry->fts_info == FTS_F || entry->fts_info == FTS_DP) && entry->fts_statp->st_uid == 0;
        if (!is_ours || strcmp(entry->fts_name, "lost+found") == 0) continue;
        if (OPTIONAL_CALL(OPTIONAL_LCHOWN, lchown(entry->fts_path, owner.st_uid, owner.st_gid)) != 0)
            error = error_system(errno, "give %s to the owner of %s", entry->fts_path, like);
    }
    fts_close(tree);
    return error;
}

void etcdutl_sha1(struct bytes data, uint8_t digest[20])
{
    SHA1(data.data, data.size, digest);
}
