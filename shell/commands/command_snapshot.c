/* snapshot: saves a snapshot of the backend to a file. */
#include "archive/format/rows.h"
#include "base/arena_text.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/text.h"
#include "fs/fs.h"
#include "fs/output_file.h"
#include "fs/space.h"
#include "member/snapshot_file.h"
#include "shell/base/environment.h"
#include "shell/base/progress.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"
#include "shell/commands/read_barrier.h"
#include "shell/offline/etcdutl.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <unistd.h>

/* The stream contains the database and then its SHA-256 checksum, which stays in the file. A database
 * consists of whole pages of at least this size, so the remainder shows whether the checksum is present. */
enum {
    CHECKSUM_SIZE = 32,
    SECTOR_SIZE = 512,
};

/* How long the stream may be silent before the command logs what it is waiting for: SILENCE_FIRST until the
 * first warning, and SILENCE_AGAIN between further ones. */
#define SILENCE_FIRST (3 * SECOND)
#define SILENCE_AGAIN (30 * SECOND)

#define KEPT_SUFFIX ".highest-revision"

enum { WRITE_SIZE = 256 * 1024 };

struct download {
    bool allows_stale;
    int64_t acknowledged; /* the revision that the snapshot must have reached; 0: unknown */
    struct output_file file;
    uint64_t size;               /* bytes received so far */
    bool is_output;              /* the file is the standard output */
    EVP_MD_CTX *digest;          /* SHA-256 of everything except the last CHECKSUM_SIZE bytes */
    uint8_t tail[CHECKSUM_SIZE]; /* the last bytes received so far */
    size_t tail_size;
    char *version; /* the server's version from the first message; NULL: it reports none */
    struct progress progress;
};

/* Updates the digest with everything except the last CHECKSUM_SIZE bytes received. */
static void digest_chunk(struct download *download, struct bytes chunk)
{
    if (chunk.size == 0) return;
    size_t all = download->tail_size + chunk.size, due = all > CHECKSUM_SIZE ? all - CHECKSUM_SIZE : 0;
    size_t of_tail = due < download->tail_size ? due : download->tail_size, of_chunk = due - of_tail;
    EVP_DigestUpdate(download->digest, download->tail, of_tail);
    EVP_DigestUpdate(download->digest, chunk.data, of_chunk);
    memmove(download->tail, download->tail + of_tail, download->tail_size - of_tail);
    memcpy(download->tail + download->tail_size - of_tail, chunk.data + of_chunk, chunk.size - of_chunk);
    download->tail_size = all - due;
}

/* Fails if the target's disk has no room for `size` bytes. A member may use the same disk, so it must not
 * fill up. */
static struct error *require_space(const struct download *download, uint64_t size)
{
    if (download->file.part == NULL) return NULL;
    char *folder = fs_parent(download->file.part);
    struct error *error = space_require(fs_real(), folder, size, 0);
    free(folder);
    return error;
}

static struct error *save_chunk(struct download *download, const Etcdserverpb__SnapshotResponse *response)
{
    struct bytes chunk = bytes_of(response->blob.data, response->blob.len);
    if (download->version == NULL && response->version[0] != 0) download->version = strdup(response->version);
    digest_chunk(download, chunk);
    if (download->size == 0) TRY(require_space(download, chunk.size + response->remaining_bytes));
    TRY(output_file_put(&download->file, chunk));
    download->size += chunk.size;
    progress_set(&download->progress, download->size, download->size + response->remaining_bytes);
    return NULL;
}

static struct error *check_download(struct download *download)
{
    if (download->size % SECTOR_SIZE != CHECKSUM_SIZE)
        return error_new(ERROR_CORRUPT, "sha256 checksum not found [bytes: %llu]",
                         (unsigned long long)download->size);
    uint8_t computed[EVP_MAX_MD_SIZE];
    EVP_DigestFinal_ex(download->digest, computed, NULL);
    if (memcmp(computed, download->tail, CHECKSUM_SIZE) != 0)
        return error_new(ERROR_CORRUPT, "the snapshot's sha256 checksum does not match its content");
    return NULL;
}

static void log_wait(struct shell *shell, const struct download *download, const char *endpoint,
                     const char *reason)
{
    const struct log_field fields[] = {
        LOG_STRING("endpoint", endpoint != NULL ? endpoint : blocking_endpoint(shell->client, 0)),
        LOG_SIZE("received", download->size),
        LOG_STRING("reason", reason),
    };
    shell_log(shell, LOG_WARN, "still waiting for the snapshot; --command-timeout sets a limit", fields, 3);
}

/* Returns why the member has not answered a Status call by the deadline, or NULL if it has. */
static const char *why_unanswered(struct shell *shell, const char *endpoint, int64_t deadline)
{
    const struct client_call_options options = {.deadline = deadline, .endpoint = endpoint};
    struct client_error *error =
        blocking_call(shell->client, CLIENT_STATUS, EMPTY_REQUEST, &options, shell->arena, NULL);
    const char *reason = NULL;
    if (error != NULL && error->local)
        reason =
            arena_strdup(shell->arena, error->cause != NULL ? error->cause : "the member does not answer");
    client_error_free(error);
    return reason;
}

/* Logs why no data arrives. The stream waits for a connection without reporting errors, so make a short
 * call to the same member to learn the reason. */
static void explain_silence(struct shell *shell, const struct download *download, const char *endpoint)
{
    const char *reason = why_unanswered(shell, endpoint, client_deadline_after(SECOND));
    log_wait(shell, download, endpoint, reason != NULL ? reason : "the member answers, but sends no data");
}

/* Like etcd's command, this one waits for a member that is not up yet, for as long as the options allow. */
static struct error *wait_for_member(struct shell *shell, const struct download *download,
                                     const struct client_call_options *options)
{
    for (int64_t silence = SILENCE_FIRST;; silence = SILENCE_AGAIN) {
        int64_t deadline = client_deadline_after(silence);
        bool is_last = options->deadline != 0 && options->deadline <= deadline;
        const char *reason = why_unanswered(shell, options->endpoint, is_last ? options->deadline : deadline);
        if (reason == NULL) return NULL;
        if (shell->interrupted) return error_new(ERROR_CANCELED, "context canceled");
        if (is_last) return error_new(ERROR_TIMEOUT, "context deadline exceeded: %s", reason);
        log_wait(shell, download, options->endpoint, reason);
    }
}

/* Takes ownership of `reason`. */
static struct error *refuse_stale(struct error *reason)
{
    struct error *error = error_new(
        ERROR_UNAVAILABLE,
        "the member cannot confirm that it has all acknowledged writes (%s). Save the snapshot at another "
        "member. If the cluster has lost its quorum, add --allow-stale, or set " ALLOW_STALE_VARIABLE
        "=true, to save what this member has",
        reason->text);
    error_free(reason);
    return error;
}

/* A member sends a snapshot of whatever it has, even if it has long been cut off. So first let it catch up. */
static struct error *wait_until_current(struct shell *shell, struct download *download,
                                        const struct client_call_options *options)
{
    if (download->allows_stale || shell->source != NULL) return NULL;
    TRY(wait_for_member(shell, download, options));
    struct error *error = read_barrier_wait(shell, options->endpoint, &download->acknowledged);
    return error_is(error, ERROR_UNAVAILABLE) ? refuse_stale(error) : error;
}

/* Returns the revision of the snapshot at `path`, or 0 if there is none. Links and planted files do not count. */
static int64_t revision_of_file(const char *path)
{
    struct destination place;
    struct changes_mark mark;
    if (!call_succeeds(destination_find(&place, path, false))) return 0;
    bool is_file = place.occupant == OCCUPANT_TRUSTED && S_ISREG(place.status.st_mode);
    destination_deinit(&place);
    return is_file && call_succeeds(rows_read_file_mark(fs_real(), path, &mark)) ? mark.position.revision : 0;
}

/* Sets the snapshot that `file` will replace aside, if it has a higher revision. Otherwise the next scheduled backup of
 * a cluster that has lost its data would destroy the last good one. */
static struct error *keep_higher_snapshot(struct shell *shell, const struct output_file *file,
                                          int64_t revision)
{
    const struct destination *place = &file->destination;
    int64_t earlier = revision_of_file(place->path);
    if (earlier <= revision) return NULL;

    const char *kept = arena_printf(shell->arena, "%s" KEPT_SUFFIX, place->path);
    int64_t highest = revision_of_file(kept);
    if (earlier > highest) {
        /* The new file is made durable first, so that a full disk leaves the earlier one in its place. The rename is
         * made durable before the new file takes the name. */
        TRY(output_file_sync(file->stream, file->part));
        if (renameat(place->folder, place->name, place->folder, path_base_name(kept)) != 0)
            return error_system(errno, "rename %s to %s", place->path, kept);
        TRY(output_file_sync(file->stream, file->part));
        highest = earlier;
    }
    shell_print_error(shell,
                      "Warning: %s had revision %" PRId64 ", but the new snapshot has only %" PRId64
                      ". The snapshot of revision %" PRId64 " is kept as %s\n",
                      place->path, earlier, revision, highest, kept);
    return NULL;
}

/* Checks the revision of a complete temporary file, because a proxy may have passed the two calls to different members.
 * Then removes the deleted values from it. The file is named by its descriptor, which nobody else can redirect. */
static struct error *finish_file(struct shell *shell, const struct download *download)
{
    if (download->file.part == NULL) return NULL;
    if (fflush(download->file.stream) != 0) return error_system(errno, "write %s", download->file.part);
    const char *path = arena_printf(shell->arena, "/proc/self/fd/%d", fileno(download->file.stream));

    struct changes_mark mark;
    if (!call_succeeds(rows_read_file_mark(fs_real(), path, &mark)))
        return NULL; /* `snapshot verify` says why */
    if (mark.position.revision < download->acknowledged)
        return refuse_stale(error_new(ERROR_UNAVAILABLE,
                                      "its snapshot has revision %" PRId64 ", not %" PRId64,
                                      mark.position.revision, download->acknowledged));
    TRY(snapshot_file_clear_free_pages(fs_real(), path));
    return keep_higher_snapshot(shell, &download->file, mark.position.revision);
}

/* Waits for the next event of the stream, and logs a warning during long silences. Returns false after an
 * interrupt. */
static bool next_event(struct shell *shell, const struct download *download, const char *endpoint,
                       struct blocking_inbox *inbox, struct blocking_event *event)
{
    for (int64_t silence = SILENCE_FIRST;; silence = SILENCE_AGAIN) {
        enum blocking_wait result = blocking_next(inbox, client_deadline_after(silence), event);
        if (result != BLOCKING_TIMEOUT) return result == BLOCKING_EVENT;
        explain_silence(shell, download, endpoint);
    }
}

static struct error *receive(struct shell *shell, struct download *download,
                             const struct client_call_options *options)
{
    const Etcdserverpb__SnapshotRequest request = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    struct blocking_inbox *inbox = blocking_inbox_new(shell->client);
    blocking_stream(inbox, CLIENT_SNAPSHOT, &request.base, options, NULL);
    struct error *error = NULL;
    for (bool more = true; more && error == NULL;) {
        struct blocking_event event;
        if (!next_event(shell, download, options->endpoint, inbox, &event)) {
            error = error_new(ERROR_CANCELED, "context canceled");
            break;
        }
        more = event.kind == CLIENT_EVENT_MESSAGE;
        if (more)
            error = save_chunk(download, (const Etcdserverpb__SnapshotResponse *)event.response);
        else if (event.error != NULL) {
            error = client_error_convert(event.error, ERROR_OTHER);
            event.error = NULL;
        }
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    return error == NULL ? check_download(download) : error;
}

static int fail(struct shell *shell, struct error *error)
{
    return shell_status_of(shell, SHELL_INTERRUPTED, error);
}

static int save(struct shell *shell, const char *path, const struct client_call_options *options,
                struct download *download)
{
    struct error *error = output_file_open(&download->file, path, OUTPUT_FILE_PRIVATE | OUTPUT_FILE_OF_NAME);
    if (error != NULL && error->system == 0) return fail(shell, error);
    if (error != NULL) {
        /* Word the error like etcd, which names its temporary file PATH.part. */
        const char *part = error->system == EISDIR ? path : arena_printf(shell->arena, "%s.part", path);
        const char *why = strerror(error->system);
        error_free(error);
        return shell_fail(shell, SHELL_INTERRUPTED, "could not open %s (open %s: %c%s)", part, part,
                          tolower((unsigned char)why[0]), why + 1);
    }
    const struct log_field created = LOG_STRING("path", download->file.part);
    if (download->file.part != NULL) shell_log(shell, LOG_INFO, "created temporary db file", &created, 1);
    /* With its own small buffer, stdio would make two system calls for each message. */
    if (download->file.part != NULL)
        (void)setvbuf(download->file.stream, arena_alloc(shell->arena, WRITE_SIZE), _IOFBF, WRITE_SIZE);
    download->is_output = download->file.is_output;
    error = wait_until_current(shell, download, options);
    if (error == NULL) error = receive(shell, download, options);
    if (error == NULL) error = finish_file(shell, download);
    error = output_file_close(&download->file, error);
    if (error != NULL) return fail(shell, error);
    const struct log_field fields[] = {LOG_SIZE("size", download->size), LOG_STRING("path", path)};
    shell_log(shell, LOG_INFO, "saved", fields, 2);
    return SHELL_OK;
}

static int refuse_endpoints(struct shell *shell, const struct flag_value *endpoints)
{
    shell_hint(shell, "with several endpoints, add --any-endpoint, which picks one");
    return shell_fail(shell, SHELL_INTERRUPTED,
                      "snapshot must be requested to one selected node, not multiple [%s]",
                      arena_join(shell->arena, endpoints->list, endpoints->list_size, " "));
}

/* Selects the member to ask: a reachable follower that votes and has applied the most. One without a leader is the
 * last resort. NULL after the error was printed. */
static const char *pick_endpoint(struct shell *shell, const struct flag_value *endpoints)
{
    const char *best = NULL;
    uint64_t best_rank = 0;
    for (size_t i = 0; i < endpoints->list_size; i++) {
        const Etcdserverpb__StatusResponse *status;
        struct client_error *error =
            shell_call(shell, CLIENT_STATUS, EMPTY_REQUEST, SHELL_BOUNDED, endpoints->list[i], &status);
        client_error_free(error);
        if (error != NULL) continue;
        bool leads = status->header != NULL && status->header->member_id == status->leader;
        uint64_t rank = 1 + 2 * status->raftappliedindex + (leads ? 0 : 1);
        if (status->leader != 0) rank |= UINT64_C(1) << 63;
        if (status->islearner || rank <= best_rank) continue;
        best = endpoints->list[i];
        best_rank = rank;
    }
    if (best == NULL)
        shell_fail(shell, SHELL_INTERRUPTED, "none of the endpoints can provide a snapshot now");
    else
        shell_print_error(shell, "saving the snapshot of %s\n", best);
    return best;
}

/* The option also has a variable, for tools whose command line cannot be changed. */
static bool allows_stale(struct shell *shell, const struct invocation *line)
{
    const char *text = environment_get(shell->environment, ALLOW_STALE_VARIABLE);
    bool is_set = false;
    if (text == NULL || flag_changed(&line->flags, "allow-stale"))
        return flag_bool(&line->flags, "allow-stale");
    return text_parse_bool(text, &is_set, NULL) && is_set;
}

static const struct flag save_flags[] = {
    {"allow-stale", 0, FLAG_BOOL, "false",
     "without a quorum, save what the member has, which may lack acknowledged writes "
     "(also " ALLOW_STALE_VARIABLE ")",
     NULL},
    {"any-endpoint", 0, FLAG_BOOL, "false", "if there are several endpoints, pick one instead of failing",
     NULL},
    PROGRESS_FLAG,
    {0},
};

static int run_save(struct shell *shell, const struct invocation *line)
{
    const char *path = word_string(&line->words, 0);
    if (strcmp(path, "-") == 0) {
        if (isatty(STDOUT_FILENO))
            return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                              "cannot write a snapshot to a terminal: name a file, or pipe the output");
        path = "/dev/stdout";
    }
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    const struct flag_value *endpoints = flag_find(&line->flags, "endpoints");
    struct client_call_options options = {0};
    if (endpoints->list_size > 1) {
        bool picks = shell->streams.manner != SHELL_ONE_SHOT || flag_bool(&line->flags, "any-endpoint");
        if (!picks) return refuse_endpoints(shell, endpoints);
        options.endpoint = pick_endpoint(shell, endpoints);
        if (options.endpoint == NULL) return SHELL_INTERRUPTED;
    }
    struct download download = {.allows_stale = allows_stale(shell, line), .digest = EVP_MD_CTX_new()};
    EVP_DigestInit_ex(download.digest, EVP_sha256(), NULL);
    /* Large databases take long, so there is no time limit unless one was given. */
    if (flag_changed(&line->flags, "command-timeout"))
        options.deadline = client_deadline_after(shell->command_timeout);
    progress_begin(&download.progress, shell, line, "saving", PROGRESS_BYTES);
    status = save(shell, path, &options, &download);
    progress_end(&download.progress);
    bool tells = status == SHELL_OK && !download.is_output;
    if (tells) shell_print(shell, "Snapshot saved at %s\n", path);
    if (tells && download.version != NULL) shell_print(shell, "Server version %s\n", download.version);
    EVP_MD_CTX_free(download.digest);
    free(download.version);
    return status;
}

static const struct command snapshot_save = {
    .name = "save",
    .topic = TOPIC_BACKUP,
    .usage = "<filename>",
    .wrong_count = "snapshot save expects one argument <filename>",
    .summary = "Backs up the cluster to a file, from one member",
    .examples = "snapshot save backup.db",
    .description = "The snapshot has every write that was acknowledged before the command began. With - as "
                   "the file, it goes to standard output. `etcdutl snapshot verify` "
                   "checks the file, and `etcdutl restore` restores it.",
    .flags = save_flags,
    .run = run_save,
    .takes = {WORD_FILE},
    .properties = COMMAND_ONLY_READS | COMMAND_TAKES_LONG};

/* ---- deprecated subcommands, which have moved to etcdutl ---- */

static int run_status(struct shell *shell, const struct invocation *line)
{
    shell_print_error(shell, "Deprecated: Use `etcdutl snapshot status` instead.\n\n");
    return etcdutl_snapshot_status.run(shell, line);
}

static const struct command snapshot_status = {
    .name = "status",
    .usage = "<filename>",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Deprecated alias of etcdutl snapshot status",
    .examples = "snapshot status backup.db",
    .operand = OPERAND_SOURCE_WORD,
    .run = run_status,
    .takes = {WORD_FILE},
    .properties = COMMAND_ONLY_READS | COMMAND_LOSES_ABBREVIATION,
};

static int run_restore(struct shell *shell, const struct invocation *line)
{
    shell_print_error(shell, "Deprecated: Use `etcdutl snapshot restore` instead.\n\n");
    return etcdutl_snapshot_restore.run(shell, line);
}

static const struct command snapshot_restore = {
    .name = "restore",
    .usage = "<filename> [options]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Deprecated alias of etcdutl snapshot restore",
    .examples = "snapshot restore backup.db --data-dir new.etcd",
    .flags = etcdutl_restore_flags,
    .run = run_restore,
    .takes = {WORD_FILE},
};

static const struct command *const snapshot_children[] = {&snapshot_save, &snapshot_restore, &snapshot_status,
                                                          NULL};

const struct command command_snapshot = {
    .name = "snapshot",
    .topic = TOPIC_BACKUP,
    .usage = "<subcommand>",
    .summary = "Manages snapshots, the backups of a cluster",
    .children = snapshot_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
