/* defrag, hashkv and migrate: commands for a backend that no server has open. */
#include "api/time_message.h"
#include "archive/format/revision_times.h"
#include "backend/backend.h"
#include "base/error_combine.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "member/datadir.h"
#include "member/migrate.h"
#include "mvcc/store.h"
#include "net/loop.h"
#include "shell/base/operand.h"
#include "shell/base/time_flag.h"
#include "shell/offline/etcdutl.h"
#include "shell/offline/stored_input.h"
#include "shell/present/text_table.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static uint64_t now_nanoseconds(void *context)
{
    (void)context;
    return (uint64_t)client_now();
}

static struct error *open_when_unlocked(struct fs *fs, struct etcdutl_lock_wait *lock_wait,
                                        const struct backend_options *options, struct backend **backend)
{
    struct error *error;
    do error = backend_open(fs, lock_wait->path, options, backend);
    while (etcdutl_wait_for_lock(lock_wait, &error));
    return error;
}

/* ---- defrag ---- */

static const struct flag defrag_flags[] = {
    {"data-dir", 0, FLAG_STRING, "", "Data directory of the stopped member (required)", NULL},
    SOURCE_FLAG("from"),
    {0},
};

static struct error *defragment(struct shell *shell, const struct invocation *line, const char *path)
{
    const struct backend_options options = {.logger = etcdutl_logger(shell), .now = now_nanoseconds};
    struct etcdutl_lock_wait lock_wait = etcdutl_lock_wait_of(shell, line, path);
    struct backend *backend;
    bool is_fatal;
    lock_wait.advice = " To defrag a running etcd instance, use `etcdctl defrag` instead.";
    TRY(etcdutl_stat(path));
    TRY(open_when_unlocked(fs_real(), &lock_wait, &options, &backend));
    struct error *error = backend_defragment(backend, &is_fatal);
    return error_first(error, backend_close(backend));
}

static int run_defrag(struct shell *shell, const struct invocation *line)
{
    int status = etcdutl_require(shell, line, (const char *const[]){"data-dir", NULL});
    if (status != SHELL_OK) return status;
    const char *data = flag_string(&line->flags, "data-dir");
    struct datadir directory;
    datadir_init(&directory, data, NULL);
    struct error *error = defragment(shell, line, directory.database);
    if (error != NULL)
        status =
            shell_fail(shell, SHELL_FAILED, "Failed to defragment etcd data[%s] (%s)", data, error->text);
    if (error_is(error, ERROR_LOCKED))
        shell_print_error(shell,
                          "Stop the etcd that has it open, or defragment it online with `etcdctl defrag`.\n");
    if (error_is(error, ERROR_CORRUPT))
        shell_print_error(shell, "Nothing was changed. `etcdutl doctor` shows what can be recovered.\n");
    error_free(error);
    datadir_deinit(&directory);
    return status;
}

const struct command etcdutl_defrag = {
    .name = "defrag",
    .topic = TOPIC_FILES,
    .usage = "",
    .summary = "Returns a stopped member's free space to the disk",
    .examples = "defrag --data-dir m1.etcd",
    .flags = defrag_flags,
    .operand = OPERAND_SOURCE_DATA_DIR,
    .run = run_defrag,
};

/* ---- hashkv ---- */

static const struct flag hashkv_flags[] = {
    {"rev", 0, FLAG_INT, "0", "Highest revision to include (0: the latest)", NULL},
    AT_FLAG("at", "Like --rev, but as a time; for a data directory or an archive"),
    STORED_INPUT_WAL_FLAG,
    SOURCE_FLAG("from"),
    SOURCE_FLAG("data-dir"),
    {0},
};

static void hash_row(struct print_target *target, const void *response)
{
    const struct mvcc_hash *hash = response;
    struct text_table table = TEXT_TABLE("HASH", "HASH REVISION", "COMPACT REVISION");
    text_table_printf(&table, "%u", hash->hash);
    text_table_printf(&table, "%" PRId64, hash->revision);
    text_table_printf(&table, "%" PRId64, hash->compact_revision);
    text_table_print(&table, target, text_table_layout_for(&target->style));
}

static void hash_json(struct print_target *target, const void *response)
{
    const struct mvcc_hash *hash = response;
    json_open(target->out, NULL, '{');
    json_add_uint(target->out, "hash", hash->hash);
    json_add_int(target->out, "hashRevision", hash->revision);
    json_add_int(target->out, "compactRevision", hash->compact_revision);
    json_close_line(target->out, '}');
}

static void hash_fields(struct print_target *target, const void *response)
{
    const struct mvcc_hash *hash = response;
    print_field_uint(target, "Hash", hash->hash);
    print_field_int(target, "Hash revision", hash->revision);
    print_field_int(target, "Compact revision", hash->compact_revision);
}

static const struct presentation present_hash = {{hash_row, hash_fields, hash_json, NULL, hash_row}};

static struct error *hash_store(struct mvcc_store *store, int64_t revision, struct mvcc_hash *hash)
{
    enum { ROWS_PER_STEP = 100000 };
    struct mvcc_hash_job *job = NULL;
    bool done = false;
    switch (mvcc_hash_begin(store, revision, &job)) {
    case MVCC_OK:
        break;
    case MVCC_COMPACTED:
        return error_new(ERROR_INVALID, "mvcc: required revision has been compacted");
    case MVCC_FUTURE_REVISION:
        return error_new(ERROR_INVALID, "mvcc: required revision is a future revision");
    }
    struct error *error = NULL;
    while (error == NULL && !done) error = mvcc_hash_step(job, ROWS_PER_STEP, &done);
    mvcc_hash_finish(job, error == NULL ? hash : NULL);
    return error;
}

static struct time_answer resolve_in_member(struct shell *shell, const struct opened *opened, int64_t time)
{
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    struct revision_times times = {0};
    struct datadir directory = {0};
    char *folder = fs_parent(opened->path);
    if (datadir_find(&directory, opened->fs, opened->member != NULL ? opened->member : folder, NULL))
        revision_times_load(&times, 0, opened->fs,
                            arena_printf(shell->arena, "%s/" REVISION_TIMES_FILE, directory.member));
    datadir_deinit(&directory);
    free(folder);
    request.time = time;
    const struct time_answer answer =
        time_message_answer(revision_times_answer(&times, &request, clock_wall(), shell->arena), time);
    revision_times_deinit(&times);
    return answer;
}

/* Finds the database file to hash, and sets *path. Given a `time`, a backup archive is restored to that time;
 * for any other source, *revision is set to the revision at that time. */
static struct error *find_state(struct stored_input *input, const struct invocation *line, int64_t time,
                                int64_t *revision, const char **path)
{
    const char *name = word_string(&line->words, 0);
    const struct archive_place names = {.directories = &name, .count = 1};
    if (time != 0 && input->opened.kind != OPENED_BACKUPS) {
        const struct time_answer answer = resolve_in_member(input->shell, &input->opened, time);
        const struct archive_bounds bounds = {answer, .lower.position.revision = answer.lower.revision,
                                              .upper.position.revision = answer.upper.revision};
        if (answer.doubt == 0)
            return error_new(ERROR_NOT_FOUND, "%s has no record of the revision at that time: use --rev",
                             input->opened.path);
        if (!time_answer_is_exact(&answer))
            return stored_input_refuse_time(input->shell, line, &names, NULL, &bounds, NULL);
        *revision = answer.lower.revision;
    }
    struct error *error = stored_input_as_file(input, (struct archive_target){.time = time}, path);
    return stored_input_refuse_time(input->shell, line, &names, NULL, &input->bounds, error);
}

static struct error *hash_input(struct stored_input *input, const struct invocation *line, int64_t time,
                                int64_t revision, struct mvcc_hash *hash)
{
    struct shell *shell = input->shell;
    const char *path = NULL;
    TRY(stored_input_open_word(input, line));
    TRY(find_state(input, line, time, &revision, &path));

    struct etcdutl_lock_wait lock_wait = etcdutl_lock_wait_of(shell, line, path);
    const struct backend_options options = {.read_only = true, .logger = etcdutl_logger(shell)};
    struct backend *backend;
    struct mvcc_store *store = NULL;
    TRY(open_when_unlocked(input->opened.fs, &lock_wait, &options, &backend));
    struct error *error = mvcc_open(backend, &(const struct mvcc_options){.logger = NULL}, &store);
    if (error == NULL) error = hash_store(store, revision, hash);
    mvcc_close(store);
    return error_first(error, backend_close(backend));
}

static int run_hashkv(struct shell *shell, const struct invocation *line)
{
    struct mvcc_hash hash;
    if (line->words.count != 1)
        return etcdutl_misuse(shell, line, "accepts 1 arg(s), received %zu", line->words.count);
    int status = shell_set_format(shell, &line->flags);
    int64_t time = 0, revision = 0;
    if (status == SHELL_OK) status = time_flag_read(shell, line, "at", "rev", &time, &revision);
    if (status != SHELL_OK) return status;
    struct stored_input input;
    stored_input_init(&input, shell, NULL);
    struct error *error = hash_input(&input, line, time, revision, &hash);
    stored_input_deinit(&input);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    return shell_show(shell, &present_hash, &hash, NULL);
}

const struct command etcdutl_hashkv = {
    .name = "hashkv",
    .topic = TOPIC_FILES,
    .usage = "<filename>",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Prints a hash of the keys and their history",
    .examples = "hashkv backup.db",
    .flags = hashkv_flags,
    .operand = OPERAND_SOURCE_WORD,
    .run = run_hashkv,
};

/* ---- migrate ---- */

static const struct flag migrate_flags[] = {
    {"data-dir", 0, FLAG_STRING, "", "Data directory of the stopped member (required)", NULL},
    {"force", 0, FLAG_BOOL, "false",
     "Change the version even if the log or this release is incompatible with it; not recommended", NULL},
    {"target-version", 0, FLAG_STRING, "",
     "Version (X.Y) of the etcd that will use the directory; 3.5 or later", NULL},
    SOURCE_FLAG("from"),
    {0},
};

/* Sets `reason` to why "X.Y" is not a version, in Go's words where a part is not a number. */
static void explain_target(struct shell *shell, const char *text, struct buf *reason)
{
    size_t dot = strcspn(text, ".");
    int64_t number;
    if (text_parse_int64(arena_string(shell->arena, bytes_of(text, dot)), 10, &number, reason) &&
        text_parse_int64(text + dot + 1, 10, &number, reason)) {
        text_go_quote(reason, bytes_from_string(text));
        buf_append_string(reason, " is not a valid version");
    }
}

static int parse_target(struct shell *shell, const char *text, struct version *target)
{
    struct buf words = {0};
    text_go_quote(&words, bytes_from_string(text));
    const char *quoted = arena_take_text(shell->arena, &words);
    if (bytes_count(bytes_from_string(text), '.') != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "wrong target version format, expected \"X.Y\", got %s",
                          quoted);
    if (!version_parse_target(bytes_from_string(text), target)) {
        explain_target(shell, text, &words);
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "failed to parse target version: %s",
                          arena_take_text(shell->arena, &words));
    }
    if (version_compare_minor(*target, version_of(3, 5)) >= 0) return SHELL_OK;
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "target version %s not supported. Minimal \"3.5\"", quoted);
}

static int run_migrate(struct shell *shell, const struct invocation *line)
{
    struct version target;
    int status = etcdutl_require(shell, line, (const char *const[]){"data-dir", "target-version", NULL});
    if (status == SHELL_OK)
        status = parse_target(shell, flag_string(&line->flags, "target-version"), &target);
    if (status != SHELL_OK) return status;
    const char *data = flag_string(&line->flags, "data-dir");
    struct etcdutl_lock_wait lock_wait = etcdutl_lock_wait_of(shell, line, data);
    struct error *error;
    do
        error =
            member_migrate(fs_real(), data, target, flag_bool(&line->flags, "force"), etcdutl_logger(shell));
    while (etcdutl_wait_for_lock(&lock_wait, &error));
    return error == NULL ? SHELL_OK : etcdutl_fail(shell, SHELL_FAILED, error);
}

const struct command etcdutl_migrate = {
    .name = "migrate",
    .topic = TOPIC_FILES,
    .usage = "",
    .summary = "Converts a data directory for a newer or older etcd",
    .examples = "migrate --data-dir m1.etcd --target-version 3.5",
    .flags = migrate_flags,
    .operand = OPERAND_SOURCE_DATA_DIR,
    .run = run_migrate,
};
