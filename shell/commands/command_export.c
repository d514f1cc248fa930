/* export: writes the keys below a prefix at one revision as text for people and programs. */
#include "fs/output_file.h"
#include "shell/base/operand.h"
#include "shell/base/progress.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/present/value_text.h"
#include "shell/transfer/key_reader.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

static const struct flag export_flags[] = {
    IMPLIED_PREFIX_FLAG,
    {"exact", 0, FLAG_BOOL, "false",
     "treat the arguments as exact keys, which must exist, instead of a prefix", NULL},
    {"format", 0, FLAG_STRING, "json", "json (one object per line) or yaml", "json yaml"},
    {"output", 'o', FLAG_STRING, "", "write to this file instead of standard output", NULL},
    {"force", 0, FLAG_BOOL, "false", "replace the file of --output even if there are no keys", NULL},
    {"rev", 0, FLAG_INT, "0", "the keys as they were at this revision (0: now)", NULL},
    CLUSTER_AT_FLAG("at", "the keys as they were at this time"),
    {"revisions", 0, FLAG_BOOL, "false", "also write each key's version and revisions", NULL},
    DECODE_FLAG,
    PROGRESS_FLAG,
    {0},
};

struct target {
    struct shell *shell;
    int descriptor; /* the --output file; -1 means the shell's output */
    struct buf text;
    /* where the keys are read; the first read fixes the revision for all later ones */
    struct key_reader_origin origin;
    struct record_writer writer;
    struct words damaged; /* the keys of the Kubernetes objects that --decode has found damaged */
};

/* How much text is gathered before it is written. Standard output waits longer, so that a smaller export writes nothing
 * at all if the cluster fails. That protects `import --prune` even behind a filter that drops the field `more`. */
enum { FLUSH_THRESHOLD = 256 * 1024, PIPE_FLUSH_THRESHOLD = 32 * 1024 * 1024 };

/* Whether the exported keys go to the terminal, where a progress line would garble them. */
static bool is_on_terminal(const struct target *target)
{
    const struct shell *shell = target->shell;
    if (target->descriptor >= 0) return false;
    return shell->streams.manner == SHELL_INTERACTIVE ? shell->style.on_terminal : isatty(STDOUT_FILENO) == 1;
}

/* Returns as much of the text as a pipe takes whole or not at all. Unless that is all of it, it ends within a line. So
 * an export that is killed leaves a truncated record, which no reader takes for a shorter export. */
static struct bytes next_piece(struct bytes text)
{
    if (text.size <= PIPE_BUF) return text;
    size_t size = PIPE_BUF;
    if (text.data[size - 1] == '\n') size--;
    if (text.data[size] == '\n') size--;
    return bytes_of(text.data, size);
}

static struct error *write_piece(const struct target *target, struct bytes left)
{
    if (target->descriptor < 0) return shell_print_checked(target->shell, left);
    while (left.size > 0) {
        ssize_t size = write(target->descriptor, left.data, left.size);
        if (size < 0 && errno == EINTR && !target->shell->interrupted) continue;
        if (size < 0) return error_system(errno, "write");
        left = bytes_skip(left, (size_t)size);
    }
    return NULL;
}

static struct error *flush(struct target *target)
{
    bool is_for_screen = is_on_terminal(target); /* where a piece must not end within a character */
    for (struct bytes left = buf_bytes(&target->text); left.size > 0;) {
        struct bytes piece = is_for_screen ? left : next_piece(left);
        TRY(write_piece(target, piece));
        left = bytes_skip(left, piece.size);
    }
    buf_clear(&target->text);
    return NULL;
}

/* Appends one record to the output. On the interactive shell's terminal, Kubernetes Secrets are masked even
 * without --decode. */
static void write_record(struct target *target, struct record record)
{
    const struct output_style *style = &target->shell->style;
    bool masks = style->on_terminal && target->descriptor < 0 && !style->values.shows_secrets;
    struct value *value = NULL;
    if (style->decodes || (masks && value_holds_secret(record.key, record.value)))
        value = value_decode(record.key, record.value, record.mod_revision, &style->values);
    if (value != NULL && !value_is_as_stored(value)) record.decoded = value;
    if (style->decodes && value_is_damaged(value))
        words_add(&target->damaged, target->shell->arena, arena_copy(target->shell->arena, record.key));
    record_writer_add(&target->writer, &record, &target->text);
    value_free(value);
}

static struct error *export_keys(struct target *target, struct progress *progress)
{
    bool may_be_piped = target->descriptor < 0 && !is_on_terminal(target);
    size_t threshold = may_be_piped ? PIPE_FLUSH_THRESHOLD : FLUSH_THRESHOLD;
    struct key_reader *reader = NULL;
    struct record record;
    struct error *error = key_reader_open(&target->origin, &reader);
    while (error == NULL && (error = key_reader_next(reader, &record)) == NULL && record.key.data != NULL) {
        if (target->writer.total == 0) target->writer.total = key_reader_count(reader);
        write_record(target, record);
        if (target->text.size >= threshold) error = flush(target);
        if (error == NULL && target->shell->interrupted)
            error = error_new(ERROR_CANCELED, "context canceled");
        progress_set(progress, target->writer.count, target->writer.total);
    }
    if (error == NULL) target->origin.revision = key_reader_revision(reader);
    if (error == NULL && target->origin.range_end != NULL && key_reader_count(reader) == 0)
        error = error_new(ERROR_NOT_FOUND, "there is no key %s", (const char *)target->origin.prefix.data);
    key_reader_close(reader);
    return error;
}

static struct error *export_all(struct target *target, const struct invocation *line)
{
    struct progress progress = {0};
    struct error *error = NULL;
    if (!is_on_terminal(target)) progress_begin(&progress, target->shell, line, "exporting", PROGRESS_KEYS);
    for (size_t i = 0; error == NULL && (i == 0 || i < line->words.count); i++) {
        target->origin.prefix = i < line->words.count ? line->words.items[i] : BYTES_LITERAL("");
        error = export_keys(target, &progress);
    }
    progress_end(&progress);
    if (error != NULL) return error;
    record_writer_finish(&target->writer, &target->text);
    return flush(target);
}

/* Whether closing the file would replace an earlier one that is not empty. */
static bool replaces_content(const struct output_file *file)
{
    const struct destination *place = &file->destination;
    return file->part != NULL && place->occupant == OCCUPANT_TRUSTED && place->status.st_size > 0;
}

static struct error *export_to_output(struct target *target, const struct invocation *line)
{
    const char *path = flag_string(&line->flags, "output");
    if (path[0] == 0) {
        TRY(export_all(target, line));
        return target->shell->streams.manner == SHELL_ONE_SHOT ? output_file_sync(stdout, NULL) : NULL;
    }
    struct output_file file;
    TRY(output_file_open(&file, path, OUTPUT_FILE_PRIVATE));
    target->descriptor = fileno(file.stream);
    struct error *error = export_all(target, line);

    bool would_erase = target->writer.count == 0 && replaces_content(&file);
    if (error == NULL && would_erase && !flag_bool(&line->flags, "force"))
        error = error_new(ERROR_EXISTS,
                          "there are no keys to export, so %s was left unchanged. Check the prefix and the "
                          "endpoints; to empty the file, add --force",
                          path);
    return output_file_close(&file, error);
}

static const char *check_export(const struct invocation *line)
{
    if (flag_bool(&line->flags, "exact") && flag_bool(&line->flags, "prefix"))
        return "export takes either --prefix or --exact";
    if (flag_bool(&line->flags, "exact"))
        return line->words.count == 0 ? "export --exact needs one or more keys" : NULL;
    return line->words.count > 1 ? "export takes one prefix, or none for all keys; --exact takes single keys"
                                 : NULL;
}

static int run_export(struct shell *shell, const struct invocation *line)
{
    const char *format = flag_string(&line->flags, "format");
    if (strcmp(format, "json") != 0 && strcmp(format, "yaml") != 0)
        return shell_fail(shell, SHELL_BAD_FEATURE, "unknown format %s: use json or yaml", format);
    int status = shell_open(shell, line);
    int64_t revision = 0;
    struct time_keys keys =
        time_keys_of_prefix(line->words.count > 0 ? line->words.items[0] : BYTES_EMPTY, shell->arena);
    if (flag_bool(&line->flags, "exact")) keys.range_end = BYTES_EMPTY;
    if (status == SHELL_OK) status = time_flag_read_past(shell, line, keys, &revision);
    if (status != SHELL_OK) return status;

    static const struct bytes single_key = {NULL, 0};
    struct target target = {.shell = shell, .descriptor = -1};
    target.origin = (struct key_reader_origin){
        .range_end = flag_bool(&line->flags, "exact") ? &single_key : NULL,
        .bulk = {shell->client, shell->command_timeout},
        .revision = revision,
        .leases = true,
    };
    target.writer = (struct record_writer){
        .form = strcmp(format, "yaml") == 0 ? RECORD_YAML : RECORD_JSON,
        .has_revisions = flag_bool(&line->flags, "revisions"),
        .total = flag_bool(&line->flags, "exact") ? line->words.count : 0,
    };
    struct error *error = export_to_output(&target, line);
    buf_deinit(&target.text);

    if (error != NULL && error->system != EPIPE) return shell_fail_error(shell, SHELL_FAILED, error);
    if (error == NULL)
        shell_print_error(shell, "%llu key%s of revision %lld\n", (unsigned long long)target.writer.count,
                          target.writer.count == 1 ? "" : "s", (long long)target.origin.revision);
    status = error == NULL ? SHELL_OK : SHELL_FAILED;
    error_free(error);
    for (size_t i = 0; i < target.damaged.count; i++)
        status = shell_fail(shell, SHELL_FAILED, "%s is damaged",
                            value_line_text(target.damaged.items[i], shell->arena));
    return status;
}

const struct command command_export = {
    .name = "export",
    .topic = TOPIC_BACKUP,
    .usage = "[options] [prefix | --exact key ...]",
    .summary = "Writes the keys of one revision as JSON lines or YAML",
    .examples = "export --prefix /app/ -o app.json\n"
                "export --prefix /app/ --from backup.db --format yaml",
    .description =
        "Text is written as text, anything else in base64 (key_base64, value_base64). Keys that have a lease "
        "come with its id and how long it was granted for. In JSON, the fields count and more show whether "
        "the export is complete. --output replaces an "
        "earlier file only when the export is complete and has keys. With --decode, encoded values get the "
        "fields form "
        "and decoded. These are for reading only: import rejects them.",
    .flags = export_flags,
    .check = check_export,
    .operand = OPERAND_PREFIX_WORD,
    .run = run_export,
    .takes = {WORD_KEY},
    .properties = COMMAND_ONLY_READS | COMMAND_TAKES_LONG,
};
